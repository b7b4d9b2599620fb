/*
 * A SCAN runs while a co-location rule ends in slices.
 *
 * Key k leaves the rule's slot for slot k. Each slice is one change of
 * placement.pml, so it is a single step here. README has the rules.
 */
#define SLOTS 6

byte rule; /* its slot */
byte done; /* lower keys have moved */
byte era;  /* the switches that restart a scan */

#define SLOT_OF(k) (k < done -> k : rule)
#ifdef ONE_PASS
#define NEEDS_TWO_PASSES false
#else
#define NEEDS_TWO_PASSES (done > 0 && done < SLOTS)
#endif

proctype leader()
{
    do
    :: d_step {
        done < SLOTS ->
        done++;
#if defined(EACH_SLICE_RESTARTS)
        era++
#elif !defined(LAST_SLICE_CONTINUES)
        era = (done == SLOTS)
#endif
    }
    od
}

proctype scan()
{
    byte at, own_era, seen, steps, k;
    bit is_second;

    do
    :: d_step {
        at < SLOTS ->
        if
        :: own_era != era -> own_era = era; at = 0; is_second = 0
        :: else
        fi;
        for (k : 0 .. SLOTS - 1) {
            seen = seen | ((SLOT_OF(k) == at) << k)
        }
        at++;
        steps++;
        if
        :: at == SLOTS && !is_second && NEEDS_TWO_PASSES -> at = 0; is_second = 1
        :: else
        fi;
        assert(steps <= 3 * SLOTS);
        assert(at < SLOTS || seen == (1 << SLOTS) - 1)
    }
    od
}

init
{
    select(rule : 0 .. SLOTS - 1);
    run leader();
    run scan()
}
