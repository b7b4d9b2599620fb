/*
 * only-home-votes: six owners in two data centres, of which some are electors.
 * A change of the setting or the home seals the set and starts its successor.
 *
 * set.pml covers late messages. Here every rule reads the owners' present
 * states, but owners learn of a tenure one by one, so primaries can be rivals.
 *
 * A log has a bit for the one write, and one for the seal. Tenures 1 and 2 are
 * the first set's. Its successor starts from BASE, and has the later ones.
 */
#define EAST 7
#define WEST 56
#define ALL 63

#ifndef FROM
#define FROM EAST /* the first set's electors */
#endif
#ifndef TO
#define TO 0 /* its successor's; 0: there is no change */
#endif
#ifndef W
#define W 2 /* copies that the reply waits for */
#endif
#ifndef LOSSES
#define LOSSES 1 /* restarts without data; fewer than W */
#endif
#ifndef RIVALS
#define RIVALS 1 /* the first set may have a second tenure */
#endif
#define Q 2
#define BASE 3

#define WRITE 1
#define SEAL 2

#define FOLLOWER 0
#define CANDIDATE 1
#define PRIMARY 2

/* An owner is one number, so that those of a data centre can be sorted. */
#define RESTARTED 2048 /* it may have run the successor before */
#define STATE(lost, role, promise, position) \
    (owner[n] & RESTARTED | (lost) << 10 | (role) << 8 | (promise) << 5 | \
     (position))
#define LOG(i) (owner[i] & 3)
#define TENURE(i) (owner[i] >> 2 & 7)
#define POSITION(i) (owner[i] & 31)
#define PROMISE(i) (owner[i] >> 5 & 7)
#define ROLE(i) (owner[i] >> 8 & 3)
#define LOST(i) (owner[i] >> 10 & 1)
#define IS_NEW(i) (PROMISE(i) >= BASE)

#define HAS(group, i) ((group) >> (i) & 1)
#define COUNT(group) (bits[(group) & 7] + bits[(group) >> 3])
#ifdef SWITCH_IN_PLACE
#define ELECTORS(tenure) ((tenure) >= 2 -> TO : FROM)
#else
#define ELECTORS(tenure) ((tenure) >= BASE -> TO : FROM)
#endif
#define ELECTION(tenure) (COUNT(ELECTORS(tenure)) - Q + 1)

#ifdef AWAY_COMMITS
#define COMMITTERS(i) ALL
#elif defined(NEW_HOME_COMMITS_SEAL)
#define COMMITTERS(i) (LOG(i) & SEAL -> TO : ELECTORS(PROMISE(i)))
#else
#define COMMITTERS(i) ELECTORS(PROMISE(i))
#endif
#ifdef AWAY_VOTES
#define VOTERS(tenure) ALL
#else
#define VOTERS(tenure) ELECTORS(tenure)
#endif
#ifdef AWAY_CONFIRMS_RECOVERY
#define CONFIRMERS(tenure) ALL
#else
#define CONFIRMERS(tenure) ELECTORS(tenure)
#endif
#ifdef AWAY_CONFIRMS_READ
#define ANSWERERS(tenure) ALL
#else
#define ANSWERERS(tenure) ELECTORS(tenure)
#endif
#ifdef LAST_RESORT_AT_HOME
#define EVERYONE FROM
#else
#define EVERYONE ALL
#endif

#ifdef RESTART_LOOKS_NEW
#define IS_DOUBTED 0
#else
#define IS_DOUBTED (owner[n] >= RESTARTED)
#endif

short owner[6];
byte stood; /* a bit for each tenure that has had its candidate */
byte losses, acknowledged; /* the tenure in which the write was */
byte sealed; /* the position at which a seal first committed */
bool is_written, is_announced;

hidden byte bits[8] = {0, 1, 1, 2, 1, 2, 2, 3};
hidden byte i, k, promised, earlier, behind, reliable, has_write, has_log;
hidden short swapped;

/* Find groups of owners as they compare with owner `me`. */
inline survey(me)
{
    promised = 0;
    earlier = 0;
    behind = 0;
    reliable = 0;
    has_write = 0;
    has_log = 0;
    for (k : 0 .. 5) {
        promised = promised | (PROMISE(k) == PROMISE(me)) << k;
        earlier = earlier | (PROMISE(k) <= PROMISE(me)) << k;
        behind = behind | (POSITION(k) <= POSITION(me)) << k;
        reliable = reliable | (!LOST(k) && IS_NEW(k) == IS_NEW(me)) << k;
        has_write = has_write |
                    (TENURE(k) == PROMISE(me) && (LOG(k) & WRITE)) << k;
        has_log = has_log | (POSITION(k) == POSITION(me)) << k
    }
}

inline commit(me)
{
    has_log = has_log & promised & reliable;
    has_write = has_write & promised & reliable;
    if
    :: COUNT(has_log & COMMITTERS(me)) >= Q ->
        sealed = (sealed == 0 && (LOG(me) & SEAL) -> POSITION(me) : sealed);
        is_announced = is_announced || IS_NEW(me)
    :: else
    fi;
    if
    :: acknowledged == 0 && COUNT(has_write & COMMITTERS(me)) >= Q &&
       COUNT(has_write) >= W ->
        acknowledged = PROMISE(me)
    :: else
    fi
}

/* An owner that lacks the write gets no two answers that let it read. Only a
 * follower may be stale, if it is away or if all owners vote. */
inline check_read(me)
{
    assert(LOST(me) || LOG(me) != 0 ||
           (ROLE(me) != PRIMARY && (ELECTORS(PROMISE(me)) == ALL ||
                                    !HAS(ELECTORS(PROMISE(me)), me))) ||
           COUNT(reliable & behind & ANSWERERS(PROMISE(me)) &
                 (ROLE(me) == PRIMARY -> earlier : ALL)) < 2)
}

inline order(a, b)
{
    if
    :: owner[a] > owner[b] ->
        swapped = owner[a];
        owner[a] = owner[b];
        owner[b] = swapped
    :: else
    fi
}

inline react()
{
    for (i : 0 .. 5) {
        if
        :: ROLE(i) == PRIMARY -> survey(i); commit(i)
        :: else
        fi
    }
    /* Every later tenure has the acknowledged write, and reads see it. */
    for (i : 0 .. 5) {
        if
        :: acknowledged != 0 && !(LOG(i) & WRITE) ->
            assert(TENURE(i) <= acknowledged);
            survey(i);
            check_read(i)
        :: else
        fi
    }
#ifdef REACH_END
    assert(!(acknowledged != 0 && losses == LOSSES && HAS(stood, 2) == RIVALS &&
             (TO == 0 || is_announced)));
#endif
    order(0, 1); order(1, 2); order(0, 1);
    order(3, 4); order(4, 5); order(3, 4)
}

#define n _pid
#define OWN PROMISE(n)
#define NEXT (IS_NEW(n) -> BASE + 1 : 2)
/* Of equal owners in a data centre, only the first takes steps. */
#define STEP(guard) \
    :: d_step { (n % 3 == 0 || owner[n] != owner[n - 1]) && (guard) ->
#define DONE ; react(); skip }

/* An owner joins the successor without a seal once that has committed. */
#define HEARS(p) \
    (p != n && ROLE(p) != FOLLOWER && \
     (IS_NEW(p) == IS_NEW(n) || IS_NEW(p) && (is_announced || LOST(n))))

#define STEPS_WITH_OWNER(p) \
    STEP(HEARS(p) && PROMISE(p) > OWN) \
        owner[n] = STATE(LOST(n) || IS_DOUBTED && IS_NEW(p) != IS_NEW(n), \
                         FOLLOWER, PROMISE(p), POSITION(n)) DONE \
    STEP(ROLE(p) == PRIMARY && PROMISE(p) == OWN && POSITION(p) > POSITION(n)) \
        owner[n] = STATE(LOST(n), FOLLOWER, OWN, POSITION(p)) DONE \
    STEP(LOST(n) && ROLE(p) == PRIMARY && PROMISE(p) == OWN && \
         POSITION(p) == POSITION(n)) \
        recover() DONE

inline recover()
{
    survey(n);
    if
    :: COUNT(earlier & reliable & CONFIRMERS(OWN)) >= ELECTION(OWN) ||
       (earlier & EVERYONE) == EVERYONE ->
        owner[n] = STATE(0, FOLLOWER, OWN, POSITION(n))
    :: else
    fi
}

/* As a last resort, all have promised, and none has a better copy. */
inline try_to_win()
{
    survey(n);
    if
    :: (!LOST(n) &&
        COUNT(promised & reliable & behind & VOTERS(OWN)) >= ELECTION(OWN)) ||
       (promised & behind & EVERYONE) == EVERYONE ->
        owner[n] = STATE(0, PRIMARY, OWN, OWN << 2 | LOG(n))
    :: else
    fi
}

active [6] proctype copy()
{
    do
    /* All follow the first primary, which may be in either data centre. */
    STEP(stood == 0)
        for (i : 0 .. 5) {
            owner[i] = STATE(0, (i == n -> PRIMARY : FOLLOWER), 1, 1 << 2)
        }
        stood = 2 DONE

    STEPS_WITH_OWNER(0)
    STEPS_WITH_OWNER(1)
    STEPS_WITH_OWNER(2)
    STEPS_WITH_OWNER(3)
    STEPS_WITH_OWNER(4)
    STEPS_WITH_OWNER(5)

    STEP(stood != 0 && !HAS(stood, NEXT) && !LOST(n) && (RIVALS || IS_NEW(n)))
        stood = stood | 1 << NEXT;
        owner[n] = STATE(0, CANDIDATE, NEXT, POSITION(n)) DONE
    STEP(ROLE(n) == CANDIDATE) try_to_win() DONE

    STEP(ROLE(n) == PRIMARY && !is_written && LOG(n) == 0)
        is_written = true;
        owner[n] = owner[n] | WRITE DONE
    STEP(stood != 0 && losses < LOSSES)
        losses++;
        owner[n] = STATE(1, FOLLOWER, 0, 0) | (sealed != 0 -> RESTARTED : 0) DONE

    STEP(TO != 0 && ROLE(n) == PRIMARY && !IS_NEW(n) && !(LOG(n) & SEAL))
        owner[n] = owner[n] | SEAL DONE
    STEP(sealed != 0 && POSITION(n) >= sealed && (LOG(n) & SEAL) && !LOST(n))
        owner[n] = STATE(IS_DOUBTED, FOLLOWER, BASE,
                         BASE << 2 | LOG(n) & WRITE) DONE
    od
}
