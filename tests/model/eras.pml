/*
 * One node number passes from holder to holder, while a member with an old
 * layout and the number's earlier holders still run.
 *
 * Layouts form one history, so a vote is a single step. Any node may learn any
 * of them, late or never. README has the rules.
 */
#define LAYOUTS 7
#define HOLDERS 3
#define NONE 255

/* What each layout says of the number. */
byte era[LAYOUTS], entry[LAYOUTS] = NONE, owner[LAYOUTS] = NONE;
bit removed[LAYOUTS];
byte last;

byte claim[HOLDERS] = NONE; /* the era of each holder's record */
byte has[HOLDERS];          /* its layout */
bit exited[HOLDERS], condemned[HOLDERS]; /* condemned: gossiped as REMOVED */
byte count, promised = NONE; /* the voters' promise in the present era */
byte stale;                  /* the layout of a member that lags */
byte writer = NONE;          /* whose write the horizon has not passed */

#ifdef REMOVAL_OF_ANY_ERA
#define WAS_REMOVED(l, e) removed[l]
#else
#define WAS_REMOVED(l, e) (removed[l] && e < era[l])
#endif
#define KNOWS(l, e)                                                            \
    (entry[l] != NONE -> entry[l] == e : (e == era[l] || WAS_REMOVED(l, e)))
#define COUNTS(l, h) (KNOWS(l, claim[h]) && !removed[l])

#ifdef FREE_AT_ONCE
#define HORIZON_PASSED true
#else
#define HORIZON_PASSED (writer == NONE)
#endif

#ifdef GRANT_ANY_ERA
#define IS_GRANTED(h) true
#else
#define IS_GRANTED(h) (era[has[h]] == era[last])
#endif
#ifdef TAKE_LOWER_ERA
#define IS_TAKEN(h) true
#else
#define IS_TAKEN(h) (era[has[h]] >= era[last])
#endif

inline next(e, in, who, out)
{
    era[last + 1] = e;
    entry[last + 1] = in;
    owner[last + 1] = who;
    removed[last + 1] = out;
    last++
}

/* A frame of holder h reaches a current member, and earns it the layout. */
inline meet(h)
{
#ifdef TRUST_EPOCH
    if
    :: has[h] == last -> assert(COUNTS(last, h))
    :: else
    fi;
#endif
    if
    :: COUNTS(last, h) ->
        assert(owner[last] == h || (owner[last] == NONE && promised == h));
        writer = (owner[last] == h -> h : writer)
    :: else -> exited[h] = 1
    fi;
    has[h] = last
}

active proctype ring()
{
    byte h;

    do
    :: h = (h + 1) % HOLDERS
    :: d_step { /* a claim, from a node whose layout may be old */
        h == count && count < HOLDERS && promised == NONE &&
        entry[last] == NONE && !removed[last] && IS_GRANTED(h) ->
        claim[h] = era[has[h]];
        promised = h;
        count++;
        assert(KNOWS(last, claim[h]))
    }
    :: d_step { h == count && has[h] < last -> has[h]++ }
    :: d_step { /* admit */
        last + 1 < LAYOUTS && h < count && entry[last] == NONE &&
        COUNTS(last, h) ->
        assert(writer == NONE);
        next(era[last], claim[h], h, 0)
    }
    :: d_step { /* remove */
        last + 1 < LAYOUTS && entry[last] != NONE ->
        next(era[last], NONE, NONE, 1)
    }
    :: writer = NONE
    :: d_step { /* the next era frees this number, or only others */
        last + 1 < LAYOUTS && (!removed[last] || HORIZON_PASSED) ->
        next(era[last] + 1, entry[last], owner[last], 0);
        promised = NONE
    }
    :: d_step { /* it keeps a removal that the leader had not noted */
        last + 1 < LAYOUTS && removed[last] ->
        next(era[last] + 1, NONE, NONE, 1);
        promised = NONE
    }
    :: d_step { h < count -> meet(h) }
    :: d_step { stale < last -> stale++ }
    :: d_step { /* the member that lags gets a holder's record */
        h < count && KNOWS(stale, claim[h]) && removed[stale] ->
        condemned[h] = 1
    }
    :: d_step { /* a forgotten holder's forced recovery has the highest epoch */
        h < count && !KNOWS(last, claim[h]) && !exited[h] && IS_TAKEN(h) ->
        assert(false)
    }
    :: d_step {
        h == owner[last] ->
        assert(!condemned[h] && !exited[h]);
#ifdef REACH_END
        assert(h == 0 || !exited[0])
#endif
    }
    od
}
