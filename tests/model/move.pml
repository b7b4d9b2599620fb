/*
 * One slot moves from S = {A,B,C} to T = {B,C,D}, and back to a new set of
 * {A,B,C}. The layout may also remove A and B by force while they still run.
 *
 * A set's log is [adoption] writes... [seal]. It only grows; set.pml covers the
 * elections. A member is `at` some index of it, and an entry commits when two
 * members have it. A node's `data` has a bit for each write that it holds.
 */
#define A 0
#define B 1
#define C 2
#define D 3
#define SETS 3
#define WRITES 3
#define LENGTH (WRITES + 2)

#define ADOPTION 254
#define SEAL 255

#define BIT(n) (1 << (n))
#define n _pid
#define IS_MEMBER(set, node) ((set) == 1 -> (node) != A : (node) != D)
#define ENTRY(set, i) logs[(set) * (LENGTH + 1) + (i)]
#define AT(set, node) at[(set) * 4 + (node)]
#define IS_SEALED(set) (ENTRY(set, length[set]) == SEAL)

byte logs[SETS * (LENGTH + 1)], length[SETS], commit[SETS];
byte at[SETS * 4];
byte data[4];

byte layout;    /* the set that the agreed layout wants */
bool is_forced; /* the agreed removal of A and B replaces the seal of S */
bool has_stopped; /* C has stopped S, and reported what it holds */

byte writes, committed; /* `committed` leaves out what only A and B agreed on */
byte earlier[SETS];     /* the writes that sets before this one have logged */

hidden byte i, k, holders;

inline advance(set)
{
    AT(set, n)++;
    if
    :: ENTRY(set, AT(set, n)) < ADOPTION ->
        data[n] = data[n] | BIT(ENTRY(set, AT(set, n)))
    :: else
    fi;
    holders = 0;
    for (k : 0 .. 3) {
        holders = holders + (IS_MEMBER(set, k) && AT(set, k) >= AT(set, n))
    }
    for (i : 1 .. AT(set, n)) {
        if
        :: holders >= 2 && ENTRY(set, i) < ADOPTION &&
           (!is_forced || set > 0 || AT(0, C) >= i) ->
            committed = committed | BIT(ENTRY(set, i))
        :: else
        fi
    }
    commit[set] = (holders >= 2 && AT(set, n) > commit[set] -> AT(set, n)
                                                            : commit[set])
}

inline append(set, entry)
{
    length[set]++;
    ENTRY(set, length[set]) = entry;
    advance(set)
}

/* A forced removal leaves only C's copy of S, which may lack committed writes.
 */
inline force()
{
    is_forced = true;
    layout = 1;
    committed = committed & data[C]
}

inline write(set)
{
    writes++;
    for (i : set + 1 .. SETS - 1) {
        earlier[i] = earlier[i] | BIT(writes)
    }
    append(set, writes)
}

#define IS_REMOVED(node) (is_forced && (node) < C)
#define TAKES_PART(set) \
    (IS_MEMBER(set, n) && (set == 0 || !IS_REMOVED(n)) && !REFUSES(set))
#define IS_AT_END(set) (AT(set, n) == length[set])

#ifdef SURVIVOR_GOES_ON
#define REFUSES(set) false
#else
#define REFUSES(set) (set == 0 && n == C && has_stopped)
#endif

/* The slot's last state in a set is known, and the node has it. */
#ifdef ADOPT_BEFORE_SEAL
#define HAS_ENDED(set) (layout > set)
#else
#define HAS_ENDED(set) \
    (set == 0 && is_forced -> has_stopped \
                            : IS_SEALED(set) && commit[set] == length[set])
#endif
#define HOLDS_END(set) \
    (set == 0 && is_forced -> n == C : IS_MEMBER(set, n) && IS_AT_END(set))

#ifdef ADOPT_WITHOUT_DATA
#define MAY_ACKNOWLEDGE(set) true
#else
#define MAY_ACKNOWLEDGE(set) (AT(set, n) > 0 || HOLDS_END(set - 1))
#endif

#ifdef DROP_AFTER_SEAL
#define MAY_DROP(set) HAS_ENDED(set)
#else
#define MAY_DROP(set) (commit[set + 1] > 0)
#endif

#define CURRENT (length[2] > 0 -> 2 : (length[1] > 0 -> 1 : 0))

inline check()
{
    /* A member that has the adoption could be elected with it. So it holds all
     * that earlier sets have committed, and they commit nothing later. */
    for (k : 0 .. 3) {
        assert(!IS_MEMBER(CURRENT, k) || AT(CURRENT, k) == 0 ||
               (committed & earlier[CURRENT] & ~data[k]) == 0)
    }
    /* Without force, a committed write is always on two nodes. */
    for (i : 1 .. writes) {
        holders = 0;
        for (k : 0 .. 3) {
            holders = holders + (!IS_REMOVED(k) && (data[k] & BIT(i)) != 0)
        }
        assert(!(committed & BIT(i)) || holders >= 2 - is_forced)
    }
#ifdef REACH_END
    assert(!(commit[2] > 1 && committed == (BIT(1) | BIT(2) | BIT(3)) &&
             earlier[1] == BIT(1) && earlier[2] == (BIT(1) | BIT(2))));
#endif
#ifdef REACH_END_BY_FORCE
    assert(!(is_forced && commit[1] > 1 && (committed & earlier[1]) != 0))
#endif
}

#define STEP(guard) :: d_step { guard ->
#define DONE ; check(); skip }

#define STEPS_IN(set) \
    STEP(TAKES_PART(set) && IS_AT_END(set) && !IS_SEALED(set) && \
         (set == 0 || length[set] > 0) && writes < WRITES) \
        write(set) DONE \
    STEP(TAKES_PART(set) && !IS_AT_END(set) && \
         (set == 0 || MAY_ACKNOWLEDGE(set))) \
        advance(set) DONE

#define MOVE_FROM(set) \
    STEP(n == 0 && layout == set && !is_forced && \
         (set == 0 || commit[set] > 0)) \
        layout++ DONE \
    STEP(TAKES_PART(set) && IS_AT_END(set) && !IS_SEALED(set) && layout > set) \
        append(set, SEAL) DONE \
    STEP(TAKES_PART(set + 1) && length[set + 1] == 0 && HAS_ENDED(set) && \
         HOLDS_END(set)) \
        begin(set + 1); \
        append(set + 1, ADOPTION) DONE \
    STEP(IS_MEMBER(set, n) && !IS_MEMBER(set + 1, n) && CURRENT <= set + 1 && \
         layout <= set + 1 && !is_forced && MAY_DROP(set)) \
        data[n] = 0 DONE

/* A member without the earlier set's end is repaired from one that has adopted.
 */
#define REPAIR(set, source) \
    STEP(TAKES_PART(set) && AT(set, n) == 0 && AT(set, source) > 0 && \
         length[set] > 0 && CURRENT == set) \
        data[n] = data[source]; \
        AT(set, n) = AT(set, source) - 1; \
        advance(set) DONE

inline begin(set)
{
#ifdef IDENTITY_WITHOUT_EPOCH
    /* A was away, and takes the third set for the first. */
    AT(set, A) = (set == 2 && AT(0, A) > 0 -> 1 : 0);
#endif
    skip
}

active [4] proctype node()
{
    do
    STEPS_IN(0)
    STEPS_IN(1)
    STEPS_IN(2)
    MOVE_FROM(0)
    MOVE_FROM(1)
    REPAIR(1, B)
    REPAIR(1, C)
    REPAIR(1, D)
    REPAIR(2, A)
    REPAIR(2, B)
    REPAIR(2, C)
    STEP(n == 0 && !is_forced && length[1] == 0) force() DONE
    STEP(n == C && is_forced) has_stopped = true DONE
    od
}
