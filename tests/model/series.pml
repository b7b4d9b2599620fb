/*
 * A connection's reads go out together, and each is judged by its answers.
 *
 * Each of four keys has a replica set of its own. The connection's node holds
 * key 0, one peer holds keys 1 and 2, and another key 3. A write takes effect at
 * one instant, and its keys are busy from then until each holder has the value.
 *
 * Time counts the writes, and a value is the time of its write. Every read needs
 * a time at which all its values were current. That time must not precede the
 * sending, or the time of the read before. README has the rules.
 */
#ifndef COMMANDS
#define COMMANDS 2
#endif
#ifndef WRITES
#define WRITES 2
#endif
#define ROUNDS 2 /* and then a read waits at its holder, or joins a window */

#define BIT(n) (1 << (n))
#define IF(condition, value) ((condition) -> (value) : 0)
#define LOCAL 0
#define KEYS_AT(h) (h == LOCAL -> 1 : (h == 1 -> 6 : 8))
#define HOLDER_OF(k) ((k + 1) / 2)
/* Sets of holders are bits, too. */
#define HOLDERS(keys) (IF(keys & 1, 1) | IF(keys & 6, 2) | IF(keys & 8, 4))

hidden byte k, n, at, wanted;

/* ---- Writes, and the holders' copies ---- */

byte present;
byte written[WRITES + 1]; /* the keys of each write */
byte latest[4];           /* the true values */
byte value[4];            /* at the holder */
byte entry[4];            /* the key's last entry there */
byte commit[4];           /* of its set */
byte busy;                /* keys */
byte held;                /* the keys of a window that is not ordered yet */
byte renewed;             /* keys whose set has a new id */
byte lapsed;              /* the keys of a holder that has no lease */
bool has_lapsed;
bool is_expired; /* the time of an expiry that all keys share has come */

inline write(keys)
{
    present++;
    written[present] = keys;
    busy = busy | keys & ~lapsed;
    for (k : 0 .. 3) { latest[k] = (keys & BIT(k) -> present : latest[k]) }
    skip
}

/* A write to two sets first commits a hold in each. */
inline hold(keys)
{
    held = keys;
    busy = busy | keys;
    for (k : 0 .. 3) {
        if
        :: keys & BIT(k) -> commit[k]++; entry[k] = commit[k]
        :: else
        fi
    }
    skip
}

inline learn(key)
{
    busy = busy & ~BIT(key);
    value[key] = latest[key];
    commit[key]++;
#ifdef RUN_KEEPS_ENTRY
    entry[key] = (written[latest[key]] == BIT(key) -> commit[key] : entry[key])
#else
    entry[key] = commit[key]
#endif
}

#define MAY_WRITE(keys) (present + (held != 0) < WRITES && !(busy & keys))

proctype writers()
{
    do
    :: d_step { MAY_WRITE(1) -> write(1) }
    :: d_step { MAY_WRITE(2) -> write(2) }
    :: d_step { MAY_WRITE(4) -> write(4) }
    :: d_step { MAY_WRITE(8) -> write(8) }
#ifdef PAIRS
    :: d_step { held == 0 && MAY_WRITE(3) -> hold(3) }
    :: d_step { held == 0 && MAY_WRITE(10) -> hold(10) }
    :: d_step { held != 0 -> write(held); held = 0 }
#endif
    :: d_step { busy & ~held & 1 -> learn(0) }
    :: d_step { busy & ~held & 2 -> learn(1) }
    :: d_step { busy & ~held & 4 -> learn(2) }
    :: d_step { busy & ~held & 8 -> learn(3) }
#ifdef LAPSES
    :: d_step { !has_lapsed && !(busy & 1) -> has_lapsed = true; lapsed = 1 }
    :: d_step { !has_lapsed && !(busy & 6) -> has_lapsed = true; lapsed = 6 }
    /* A repair brings the values without their entries. */
    :: d_step {
        lapsed != 0 ->
        for (k : 0 .. 3) {
            if
            :: lapsed & BIT(k) && value[k] != latest[k] ->
                value[k] = latest[k];
                commit[k]++;
#ifndef REPAIR_WITHOUT_FLOOR
                entry[k] = commit[k]
#endif
            :: else
            fi
        }
        lapsed = 0
    }
#endif
#ifdef GENERATIONS
    :: d_step {
        renewed == 0 && busy == 0 ->
        renewed = 15;
        for (k : 0 .. 3) { entry[k] = 0; commit[k] = 0 }
        skip
    }
#endif
#ifdef EXPIRY
    :: d_step { !is_expired -> is_expired = true }
#endif
    od
}

/* ---- The series ---- */

byte keys_of[COMMANDS];
byte first;      /* read that has no reply yet */
byte sent;       /* reads before this have run their local parts */
byte rounds;     /* in which `first` has not stood */
bool is_open;    /* a round */
byte anchor;     /* its holder; 0: no read is behind */
byte earliest;      /* the earliest time for the next reply */
byte known;      /* keys whose sets are in the frames' list */
byte bound[4];   /* the commits in that list */
byte generation; /* its `renewed` */
bool expiry;     /* the series' time */

/* By read. All but `seen` and `noted` have a bit for each holder. */
byte seen[4 * COMMANDS];
byte noted[COMMANDS]; /* the local set's commit, and its id */
byte done[COMMANDS], fresh[COMMANDS], failed[COMMANDS], late[COMMANDS];
byte saw_expiry[COMMANDS];

#ifdef IGNORE_SET_ID
#define SET_ID 0
#else
#define SET_ID renewed
#endif
#ifdef LIST_AT_ANSWER
#define BOUND(k) commit[k]
#else
#define BOUND(k) bound[k]
#endif
#ifdef BUSY_HAS_VALUE
#define BUSY 0
#else
#define BUSY busy
#endif
#ifdef LEASE_AT_ARRIVAL
#define UNLEASED(h) IF(h == LOCAL, lapsed)
#else
#define UNLEASED(h) lapsed
#endif
#ifdef OWN_TIME
#define TIME is_expired
#else
#define TIME expiry
#endif

inline run_part(r, h)
{
    wanted = keys_of[r] & KEYS_AT(h);
    done[r] = done[r] | BIT(h);
    if
    :: wanted & (BUSY | UNLEASED(h)) -> failed[r] = failed[r] | BIT(h)
    :: else ->
        saw_expiry[r] = saw_expiry[r] | IF(wanted && TIME, BIT(h));
        for (k : 0 .. 3) {
            if
            :: wanted & BIT(k) ->
                seen[4 * r + k] = value[k];
                fresh[r] = fresh[r] |
                           IF(h != LOCAL && (!(known & BIT(k)) ||
                                             generation != SET_ID ||
                                             entry[k] > BOUND(k)), BIT(h))
            :: else
            fi
        }
        skip
    fi
}

inline forget(r)
{
    for (k : 0 .. 3) { seen[4 * r + k] = 0 }
    noted[r] = 0;
    done[r] = 0;
    fresh[r] = 0;
    failed[r] = 0;
    late[r] = 0;
    saw_expiry[r] = 0
}

#define IS_DUE(r, h) (r >= first && r < sent && \
                      HOLDERS(keys_of[r]) & ~done[r] & BIT(h))
#ifdef PARTS_IN_ANY_ORDER
#define HAS_TURN(r, h) true
#else
#define HAS_TURN(r, h) (!IS_DUE(0, h) || r == 0 || late[0] & BIT(h)) && \
                       (r < 2 || !IS_DUE(r - 1, h) || late[r - 1] & BIT(h))
#endif

/* A part is out of turn if it is postponed, or shares an earlier reply. */
proctype part(byte r, h)
{
    do
    :: d_step {
        IS_DUE(r, h) && (late[r] & BIT(h) || HAS_TURN(r, h)) -> run_part(r, h)
    }
#ifdef LATE
    :: d_step { IS_DUE(r, h) && late[r] == 0 -> late[r] = BIT(h) }
#endif
    od
}

#define REMOTE (HOLDERS(keys_of[first]) & ~BIT(LOCAL))
#define STAMP (commit[0] + 16 * (SET_ID & 1))
#if defined(NO_RECHECK)
#define HOLDS true
#else
#ifdef RECHECK_WITHOUT_LEASE
#define DOUBTED busy
#else
#define DOUBTED (busy | lapsed)
#endif
#define HOLDS (!(keys_of[first] & 1) || \
               !(DOUBTED & 1) && (SET_ID & 1) == noted[first] / 16 && \
               entry[0] <= noted[first] % 16)
#endif
#ifdef LATE_ANCHORS
#define MAY_ANCHOR true
#else
#define MAY_ANCHOR (late[first] == 0)
#endif
#ifdef LATE_FOLLOWS
#define MAY_FOLLOW true
#else
#define MAY_FOLLOW (late[first] == 0)
#endif
#ifdef ANY_HOLDER_FOLLOWS
#define IS_AT_ANCHOR (REMOTE != 6)
#else
#define IS_AT_ANCHOR !(REMOTE & ~BIT(anchor))
#endif
#ifdef SEVERAL_PARTS_STAND
#define HAS_ONE_PART true
#else
#define HAS_ONE_PART (REMOTE != 6)
#endif
#define STANDS (failed[first] == 0 && \
    (anchor != 0 -> HOLDS && IS_AT_ANCHOR && MAY_FOLLOW : \
     fresh[first] == 0 || HOLDS && HAS_ONE_PART && MAY_ANCHOR))

inline reply()
{
    at = earliest;
    for (k : 0 .. 3) {
        at = (seen[4 * first + k] > at -> seen[4 * first + k] : at)
    }
    for (n : 1 .. at) {
        for (k : 0 .. 3) {
            assert(!(keys_of[first] & written[n] & BIT(k)) ||
                   seen[4 * first + k] >= n)
        }
    }
    assert(saw_expiry[first] == 0 || saw_expiry[first] == HOLDERS(keys_of[first]));
    earliest = at;
    forget(first);
    keys_of[first] = 0;
    first++;
    rounds = 0
}

proctype connection()
{
    byte r;

    atomic {
        earliest = present;
        for (r : 0 .. COMMANDS - 1) {
            if
            :: keys_of[r] = 1
            :: keys_of[r] = 2
            :: keys_of[r] = 8
#ifdef SEVERAL
            :: keys_of[r] = 3
            :: keys_of[r] = 6
            :: keys_of[r] = 10
#else
            :: keys_of[r] = 4
#endif
            fi
        }
        r = 0
    }
    do
    /* The list has a holder's commits, or nothing that is recent enough. */
    :: atomic {
        !is_open && first < COMMANDS && rounds < ROUNDS ->
        if :: known = 0 :: known = 6 :: known = 8 :: known = 14 fi;
        d_step {
            for (k : 0 .. 3) { bound[k] = IF(known & BIT(k), commit[k]) }
            generation = SET_ID;
            expiry = is_expired;
            sent = first;
            is_open = true
        }
    }
    :: d_step {
        is_open && sent < COMMANDS ->
        if
        :: done[sent] == 0 ->
            noted[sent] = IF(keys_of[sent] & 1, STAMP);
            run_part(sent, LOCAL)
        :: else
        fi;
        sent++
    }
    :: d_step {
        is_open && sent == COMMANDS && first < COMMANDS &&
        !(REMOTE & ~done[first]) ->
        if
        :: STANDS ->
#ifndef NOTHING_IS_BEHIND
            anchor = (anchor == 0 && fresh[first] != 0 -> REMOTE / 2 % 3 : anchor);
#endif
#ifdef REACH_END
            assert(anchor == 0 || first < COMMANDS - 1 || earliest == 0);
#endif
            reply()
        :: else ->
#ifdef REPEAT_ALONE
            forget(first);
#else
            for (n : first .. COMMANDS - 1) { forget(n) }
#endif
            for (k : 0 .. 3) { bound[k] = 0 }
            known = 0;
            anchor = 0;
            sent = 0;
            rounds++;
            is_open = false
        fi
    }
    /* The fallback is exact by itself; see window.pml. */
    :: d_step {
        rounds == ROUNDS ->
        for (k : 0 .. 3) {
            seen[4 * first + k] = IF(keys_of[first] & BIT(k), latest[k])
        }
        reply()
    }
    od
}

init
{
    byte r;

    atomic {
        run writers();
        run connection();
        for (r : 0 .. COMMANDS - 1) { run part(r, 1); run part(r, 2) }
    }
    timeout;
    assert(first == COMMANDS)
}
