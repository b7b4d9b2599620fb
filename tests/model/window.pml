/*
 * Windows over two replica sets: HOLD, ORDER, RUN, and recovery by ASK.
 *
 * Keys 0 and 1 are in set 0, and keys 2 and 3 in set 1. Windows 0 and 1 belong
 * to one connection, and window 2 to another node. The sets' logs are taken as
 * given. A step is the arrival of a message, so each can be late by any time.
 *
 * The judge assumes no instant for a command. It collects what must precede
 * what, and asserts that there is no cycle. README has the rules.
 */
#ifndef KEYS0
#define KEYS0 5 /* a bit for each key that window 0 writes */
#endif
#ifndef KEYS1
#define KEYS1 10
#endif
#ifndef KEYS2
#define KEYS2 9
#endif
#ifndef WATCHED
#define WATCHED 0 /* the keys that window 2 watches, and only reads */
#endif
#ifndef ABROAD
#define ABROAD 0 /* a bit for each window that names the second ordering set */
#endif
#ifndef LONE
#define LONE 0 /* commands of one key, one after the other; up to 2 */
#endif
#ifndef PLACES
#define PLACES 0 /* requests that write both keys of set 0; up to 2 */
#endif
#ifndef LOCKED
#define LOCKED 0 /* the keys of a two-phase commit: one in each set */
#endif

/* Commands are numbered: three windows, two places, two lone ones, and the
 * two-phase commit. */
#define WINDOWS 7
#define FIRST_PLACE 3
#define FIRST_LONE 5
#define TRANSACTION 7

#define BIT(n) (1 << (n))
#define IF(condition, value) ((condition) -> (value) : 0)
#define IN_SET(s) (3 << 2 * (s))
#define WRITES(w) (w == 0 -> KEYS0 : (w == 1 -> KEYS1 : KEYS2))
#define READS(w) IF(w == 2, WATCHED)
#define KEYS(w) (WRITES(w) | READS(w))
#define SETS(w) (IF(KEYS(w) & 3, 1) | IF(KEYS(w) & 12, 2))
/* The windows and places that write, or use, one of the keys. */
#define WRITERS(keys) (IF(KEYS0 & (keys), 1) | IF(KEYS1 & (keys), 2) | \
                       IF(KEYS2 & (keys), 4) | IF(3 & (keys), 24))
#define USERS(keys) (WRITERS(keys) | IF(WATCHED & (keys), 4))
/* The windows with the same ordering set. */
#define PEERS(w) (ABROAD & BIT(w) -> ABROAD : WINDOWS & ~ABROAD)

/* ---- The judge ---- */

byte ancestors[8], writers[4], users[4], answered;
hidden byte i, bits, reads, writes;

inline follow(command, earlier)
{
    bits = earlier;
    for (i : 0 .. 7) { bits = bits | IF(bits & BIT(i), ancestors[i]) }
    assert(!(bits & BIT(command)));
    for (i : 0 .. 7) {
        ancestors[i] = ancestors[i] |
                       IF(i == command || ancestors[i] & BIT(command), bits)
    }
    skip
}

/* It uses the keys in `reads` and `writes`. */
inline execute(command)
{
    bits = 0;
    for (i : 0 .. 3) {
        bits = bits | IF(writes & BIT(i), users[i]) |
               IF(reads & BIT(i), writers[i]);
        writers[i] = writers[i] | IF(writes & BIT(i), BIT(command));
        users[i] = users[i] | IF((reads | writes) & BIT(i), BIT(command))
    }
    follow(command, bits)
}

inline write(command, keys)
{
    reads = 0;
    writes = keys;
    execute(command)
}

/* ---- State. Unless it says otherwise, a byte has a bit for each command. */

#define IDLE 0
#define HOLDING 1
#define ORDERING 2
#define RUNNING 3
#define DROPPING 4

byte phase[3];   /* of a window's coordinator */
byte granted[3]; /* the sets that have answered its HOLD with yes */
byte named[3];   /* the tenure for its ORDER */
bool is_dead;    /* the coordinator of windows 0 and 1 */

byte held[2], ran[2];
byte offered[2];      /* the set has answered this HOLD */
byte admitted[2];     /* by place: the windows that it lets join */
byte locks;           /* the keys of a prepare */
byte watched_writers; /* of the watched keys, at the WATCH */

/* The ordering sets. Only the first has a failover. */
byte logged, committed, forgotten;
byte earlier[3];  /* the records that were in the log before this one */
byte previous[6]; /* by window and set: the piece that its RUN names */
byte tenure;
byte denied;  /* in the primary's memory */
byte deposed; /* what the former primary has in its log */

/* One ASK of each set. */
#define LOGGED 1
#define ANSWERED 2
byte asking[2], listed[2], unlisted[2];

#define VERSIONS (IF(WATCHED & 1, writers[0]) | IF(WATCHED & 2, writers[1]) | \
                  IF(WATCHED & 4, writers[2]) | IF(WATCHED & 8, writers[3]))
#ifdef PASS_WATCH
#define IS_WATCHED(s, keys) false
#else
#define IS_WATCHED(s, keys) (held[s] & 4 && WATCHED & (keys))
#endif

/* ---- A coordinator, and its ORDER ---- */

#define IS_ALIVE(w) (w == 2 || !is_dead)
#define TENURE(w) IF(!(ABROAD & BIT(w)), tenure)

#ifdef JOIN_BEFORE_ORDERED
#define MAY_START(w) (w != 1 || phase[0] != IDLE)
#else
#define MAY_START(w) (w != 1 || phase[0] == RUNNING)
#endif
#ifdef ORDER_BEFORE_HELD
#define MAY_ORDER(w) true
#else
#define MAY_ORDER(w) (granted[w] == SETS(w))
#endif
#ifdef ANY_TENURE
#define IS_FENCED(w) (denied & BIT(w))
#else
#define IS_FENCED(w) (denied & BIT(w) || named[w] != TENURE(w))
#endif
#ifdef RUN_BEFORE_COMMIT
#define IS_ORDERED(w) (logged & BIT(w))
#else
#define IS_ORDERED(w) (committed & BIT(w))
#endif
#if defined(DROP_IN_DOUBT)
#define IS_REFUSED(w) true
#elif defined(REFUSE_BEFORE_COMMIT)
#define IS_REFUSED(w) (!(logged & BIT(w)) && IS_FENCED(w) || \
                       named[w] > 0 && !(deposed & BIT(w)))
#else
#define IS_REFUSED(w) (!(logged & BIT(w)) && IS_FENCED(w))
#endif
#define HAS_RUN(w) (IF(ran[0] & BIT(w), 1) | IF(ran[1] & BIT(w), 2))
#ifdef FORGET_AT_ONCE
#define MAY_FORGET(w) (committed & BIT(w))
#else
#define MAY_FORGET(w) (HAS_RUN(w) == SETS(w))
#endif

inline note_previous(w, s)
{
    bits = earlier[w] & USERS(IN_SET(s));
    previous[2 * w + s] = bits & ~(IF(bits & 1, earlier[0]) |
                                   IF(bits & 2, earlier[1]) |
                                   IF(bits & 4, earlier[2]))
}

proctype window(byte w)
{
    do
    :: d_step {
        IS_ALIVE(w) && phase[w] == IDLE && MAY_START(w) ->
        phase[w] = HOLDING;
        named[w] = TENURE(w);
        watched_writers = (w == 2 -> VERSIONS : watched_writers);
        follow(w, answered | (w == 1))
    }
    :: d_step {
        IS_ALIVE(w) && phase[w] == HOLDING && MAY_ORDER(w) ->
#ifdef TENURE_AT_ORDER
        named[w] = TENURE(w);
#endif
        phase[w] = ORDERING
    }
    :: d_step {
        IS_ALIVE(w) && phase[w] == ORDERING && !(logged & BIT(w)) &&
        !IS_FENCED(w) ->
        earlier[w] = logged & ~forgotten & PEERS(w);
        logged = logged | BIT(w);
        note_previous(w, 0);
        note_previous(w, 1)
#ifndef FAILOVER
        ; committed = logged
#endif
    }
    :: d_step {
        logged & ~committed & BIT(w) && !(earlier[w] & ~committed) ->
        committed = committed | BIT(w)
    }
    /* SET and MSET are answered now. A later reply would only allow less. */
    :: d_step {
        IS_ALIVE(w) && phase[w] == ORDERING && IS_ORDERED(w) ->
        phase[w] = RUNNING;
        named[w] = 0;
        answered = answered | BIT(w)
    }
    /* A set has refused its HOLD, or the ordering set its ORDER. */
    :: d_step {
        IS_ALIVE(w) &&
        (phase[w] == HOLDING &&
         (IF(offered[0] & BIT(w), 1) | IF(offered[1] & BIT(w), 2)) != granted[w] ||
         phase[w] == ORDERING && IS_REFUSED(w)) ->
        phase[w] = DROPPING;
        named[w] = 0
    }
#ifdef ASKS
    :: d_step {
        committed & ~forgotten & BIT(w) && MAY_FORGET(w) ->
        forgotten = forgotten | BIT(w)
    }
#endif
    od
}

/* ---- A set's piece of a window ---- */

#define OWN (KEYS(w) & IN_SET(s))
#ifdef SHARE_KEYS
#define HAS_RIVAL false
#else
#define HAS_RIVAL (held[s] & USERS(OWN) & WINDOWS & ~PEERS(w))
#endif
#define IS_BARRED(p) (held[s] & BIT(FIRST_PLACE + p) && !(admitted[p] & BIT(w)))
#ifdef HOLD_OVER_LOCK
#define IS_LOCKED false
#else
#define IS_LOCKED (locks & OWN)
#endif
#ifdef WATCH_OVER_WRITER
#define HAS_WRITER false
#else
#define HAS_WRITER (held[s] & WINDOWS & WRITERS(READS(w) & OWN))
#endif
#ifdef WRITER_OVER_WATCH
#define MEETS_WATCH false
#else
#define MEETS_WATCH (held[s] & 4 && WATCHED & OWN & WRITES(w))
#endif
#define HAS_CHANGED (READS(w) & OWN && VERSIONS != watched_writers)
#ifdef RUN_IN_ANY_ORDER
#define AWAITED 0
#else
#define AWAITED previous[2 * w + s]
#endif

proctype piece(byte w, s)
{
    do
    :: d_step {
        phase[w] != IDLE && phase[w] != DROPPING && IS_ALIVE(w) &&
        !(offered[s] & BIT(w)) ->
        offered[s] = offered[s] | BIT(w);
        if
        :: HAS_RIVAL || IS_BARRED(0) || IS_BARRED(1) || IS_LOCKED ||
           HAS_WRITER || MEETS_WATCH || HAS_CHANGED
        :: else ->
            held[s] = held[s] | BIT(w);
            granted[w] = granted[w] | BIT(s)
        fi
    }
    /* RUN, or the answer to an ASK, which lists the pieces in their order. */
    :: d_step {
        held[s] & BIT(w) &&
        (IS_ALIVE(w) && phase[w] == RUNNING && !(held[s] & AWAITED) ||
         asking[s] == ANSWERED && listed[s] & BIT(w) &&
         !(held[s] & listed[s] & earlier[w])) ->
        assert(!HAS_CHANGED);
        held[s] = held[s] & ~BIT(w);
        ran[s] = ran[s] | BIT(w);
        reads = READS(w) & OWN;
        writes = WRITES(w) & OWN;
        execute(w)
    }
    /* An empty RUN, or a denial. */
    :: d_step {
        held[s] & BIT(w) &&
        (IS_ALIVE(w) && phase[w] == DROPPING ||
#ifdef HELD_BEFORE_COMMIT
         tenure > 0 || /* the set's new primary lacks the hold */
#endif
#ifdef DENY_YOUNGER
         asking[s] == ANSWERED && !(listed[s] & BIT(w)) ||
#endif
         asking[s] == ANSWERED && unlisted[s] & BIT(w)) ->
        held[s] = held[s] & ~BIT(w)
    }
    od
}

/* ---- Recovery ---- */

inline ask(s, peers, log)
{
    listed[s] = (log) & ~forgotten & (peers) & USERS(IN_SET(s));
    unlisted[s] = held[s] & (peers) & ~listed[s];
#ifndef FORGET_DENIAL
    /* A worker's highest denied window also stands for its earlier ones. */
    denied = denied | unlisted[s] | IF(unlisted[s] & 2, 1 & (peers));
#endif
    asking[s] = (listed[s] & ~committed -> LOGGED : ANSWERED)
}

/* No timer matters: a set may ask at any time. An entry with nothing before it
 * commits at once, since one that is lost was never there. */
proctype recovery(byte s)
{
    do
    :: d_step {
        asking[s] == 0 && held[s] & WINDOWS & ~ABROAD ->
        ask(s, WINDOWS & ~ABROAD, logged)
    }
    :: d_step { asking[s] == 0 && held[s] & ABROAD -> ask(s, ABROAD, logged) }
#ifdef DENY_BEFORE_COMMIT
    :: d_step {
        asking[s] == 0 && held[s] & WINDOWS && tenure > 0 ->
        ask(s, WINDOWS, deposed)
    }
#endif
    :: d_step {
        asking[s] == LOGGED && !(listed[s] & ~committed) -> asking[s] = ANSWERED
    }
    :: d_step {
        asking[s] == ANSWERED && !(held[s] & (listed[s] | unlisted[s])) ->
        asking[s] = 0;
        listed[s] = 0;
        unlisted[s] = 0
    }
    od
}

proctype faults()
{
    do
    :: d_step { !is_dead -> is_dead = true }
#ifdef FAILOVER
    :: d_step {
        tenure == 0 ->
        tenure++;
#if defined(DENY_BEFORE_COMMIT) || defined(REFUSE_BEFORE_COMMIT)
        deposed = logged;
#endif
        logged = committed | logged & ABROAD;
        denied = denied & ABROAD;
        for (i : 0 .. 1) {
            if
            :: asking[i] == LOGGED -> asking[i] = 0; listed[i] = 0; unlisted[i] = 0
            :: else
            fi
        }
        skip
    }
#endif
    od
}

/* ---- Commands outside windows ---- */

#ifdef IGNORE_HOLDS
#define FOUND 0
#else
#define FOUND (held[key / 2] & (is_write -> USERS(BIT(key)) : WRITERS(BIT(key))))
#endif

/* With PEEKS, a waiting command may learn once which windows are not ordered. */
#ifdef PASS_ORDERED
#define UNORDERED WINDOWS
#else
#define UNORDERED (WINDOWS & ~logged)
#endif

inline peek(passable)
{
    if
    :: d_step { found & UNORDERED & passable -> found = found & ~(UNORDERED & passable) }
    :: skip
    fi
}

/* It waits for the records that it found, and passes younger ones. */
proctype lone()
{
    byte command = FIRST_LONE, key, found;
    bool is_write;

    do
    :: atomic {
        command < FIRST_LONE + LONE ->
        if :: key = 0 :: key = 1 :: key = 2 :: key = 3 fi;
        if :: is_write = true :: WATCHED != 0 -> is_write = false fi;
        d_step { found = FOUND; follow(command, answered) }
    }
#ifdef PEEKS
    peek(WINDOWS);
#endif
    d_step {
        !(held[key / 2] & found) && !(locks & BIT(key)) &&
        !(is_write && IS_WATCHED(key / 2, BIT(key))) ->
        reads = BIT(key);
        writes = IF(is_write, reads);
        execute(command);
        answered = answered | BIT(command);
        command++;
        key = 0;
        found = 0;
        is_write = false
    }
    od
}

/* The ordering sets of the pieces and places that a new place finds. */
#define ALLOWED(p) (held[0] & BIT(FIRST_PLACE + p) -> admitted[p] : WINDOWS)
#define COMMON (ALLOWED(0) & ALLOWED(1) & \
                (held[0] & ABROAD -> ABROAD : WINDOWS) & \
                (held[0] & WINDOWS & ~ABROAD -> ~ABROAD : WINDOWS))

/* Likewise, but later commands on either key find its place. */
proctype place(byte p)
{
    byte found;

    atomic {
        d_step {
            !(locks & 3) ->
            follow(FIRST_PLACE + p, answered);
            found = held[0];
#if defined(PLACE_TAKES_ANY)
            admitted[p] = WINDOWS;
#elif defined(MIXED_PLACE_TAKES_ONE)
            admitted[p] = (COMMON == 0 -> WINDOWS & ~ABROAD : COMMON);
#else
            admitted[p] = COMMON;
#endif
#ifndef WAIT_WITHOUT_PLACE
            held[0] = held[0] | BIT(FIRST_PLACE + p)
#endif
        }
        /* With nothing in its way, it needs no place. */
        if
        :: found == 0 -> goto finish
        :: else
        fi
    }
#ifdef PEEKS
    peek(admitted[p]);
#endif
    atomic {
        !(held[0] & found) && !IS_WATCHED(0, 3) ->
finish:
        skip;
        d_step {
            write(FIRST_PLACE + p, 3);
            answered = answered | BIT(FIRST_PLACE + p);
            held[0] = held[0] & ~BIT(FIRST_PLACE + p);
            admitted[p] = 0;
            found = 0
        }
    }
}

#ifdef LOCK_OVER_HOLD
#define MAY_LOCK(s) true
#else
#define MAY_LOCK(s) ((held[s] & USERS(LOCKED & IN_SET(s))) == 0)
#endif

/* Its lock in set 1 only lasts for the step that decides. */
proctype transaction()
{
    d_step { follow(TRANSACTION, answered) }
    d_step { MAY_LOCK(0) -> locks = LOCKED & IN_SET(0) }
    if
    :: d_step {
        MAY_LOCK(1) ->
        write(TRANSACTION, LOCKED & IN_SET(1));
        answered = answered | BIT(TRANSACTION)
    }
        d_step { write(TRANSACTION, locks); locks = 0 }
    :: d_step { !MAY_LOCK(1) -> locks = 0 }
    fi
}

/* ---- The end ---- */

#define IS_WHOLE(w) (HAS_RUN(w) == (HAS_RUN(w) || answered & BIT(w) -> SETS(w) : 0))
#define OTHERS ((BIT(PLACES) - 1) << FIRST_PLACE | (BIT(LONE) - 1) << FIRST_LONE)

init
{
    byte w;

    atomic {
        for (w : 0 .. 2) {
            if :: KEYS(w) != 0 -> run window(w) :: else fi;
            if :: KEYS(w) & IN_SET(0) -> run piece(w, 0) :: else fi;
            if :: KEYS(w) & IN_SET(1) -> run piece(w, 1) :: else fi
        }
        if :: PLACES > 0 -> run place(0) :: else fi;
        if :: PLACES > 1 -> run place(1) :: else fi;
        if :: LONE > 0 -> run lone() :: else fi;
        if :: LOCKED != 0 -> run transaction() :: else fi;
#ifdef ASKS
        run faults();
#ifndef NEVER_ASK
        run recovery(0);
        run recovery(1)
#endif
#endif
    }
    timeout;
    assert(held[0] == 0 && held[1] == 0 && (answered & OTHERS) == OTHERS);
    assert(IS_WHOLE(0) && IS_WHOLE(1) && IS_WHOLE(2));
    assert(HAS_RUN(1) == 0 || HAS_RUN(0) != 0);
#ifdef REACH_END
    assert(HAS_RUN(0) != SETS(0) || HAS_RUN(1) != SETS(1) || HAS_RUN(2) != SETS(2))
#endif
}
