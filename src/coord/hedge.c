/*
 * An answer is late if it is among the peer's slowest one in 128. That quantile
 * is estimated without samples: `late` rises by an eighth for each slower
 * answer and falls by a 1024th for each other one. It starts at the largest of
 * the first few. (Ma, Muthukrishnan and Sandler, "Frugal Streaming for
 * Estimating Quantiles", 2013, with proportional steps.)
 *
 * HEDGE_READS reads earn one hedge, so that hedging does not add a third to the
 * load of a ring that is slow from overload. After LAST_MS a read hedges in any
 * case.
 */
#include "coord/hedge.h"

#include "coord/coord_link.h"
#include "coord/state.h"

enum {
    LATE_MOST_MS = 50,
    LAST_MS = 250,
    LATE_UNIT = 1024, /* per ms */
    HEDGE_READS = 32,
    HEDGES_SAVED = 16,
    PROBE_MS = 1000,
    WARM = 16, /* answers needed before the estimate is used */
};

static uint32_t
late_ms(const struct pace *pace)
{
    uint32_t ms = pace->late / LATE_UNIT + 1;

    if (ms < HEDGE_LEAST_MS) return HEDGE_LEAST_MS;
    return ms < LATE_MOST_MS ? ms : LATE_MOST_MS;
}

static void
note(struct pace *pace, int64_t took_ms)
{
    int64_t took = took_ms * LATE_UNIT, late = pace->late;

    if (pace->warm < WARM) {
        pace->warm++;
        if (took > late) late = took;
    } else if (took > late) {
        late += late / 8;
    } else {
        late -= late / (pace->is_probe ? 4 : 1024);
    }
    if (late < LATE_UNIT) late = LATE_UNIT;
    if (late > LATE_MOST_MS * LATE_UNIT) late = LATE_MOST_MS * LATE_UNIT;
    pace->late = (uint32_t)late;
    pace->is_probe = false;
}

void
hedge_init(struct coord *coord)
{
    coord->hedges = HEDGE_READS * HEDGES_SAVED;
    coord->hedge_ms = INT64_MAX;
}

void
hedge_link_open(struct coord_link *to)
{
    to->versions.late = to->requests.late = LATE_UNIT;
}

uint32_t
hedge_late_ms(const struct coord *coord, const struct pace *pace)
{
    if (coord_now(coord) - pace->asked_ms >= PROBE_MS) return HEDGE_LEAST_MS;
    return late_ms(pace);
}

/* Return the time at which the answer is late. */
static int64_t
note_asked(struct pace *pace, int64_t now_ms)
{
    if (now_ms - pace->asked_ms >= PROBE_MS) pace->is_probe = true;
    pace->asked_ms = now_ms;
    return now_ms + (pace->warm < WARM ? LATE_MOST_MS : (int64_t)late_ms(pace));
}

void
hedge_asked(struct coord *coord, struct op_hedge *hedge, struct pace *pace)
{
    int64_t due_ms = note_asked(pace, coord_now(coord));

    hedge->asked_ms = coord_now(coord);
    if (hedge->extra != RING_NOBODY) return; /* hedge only once */
    if (coord->hedges < HEDGE_READS * HEDGES_SAVED) coord->hedges++;
    hedge->late_ms = due_ms;
    if (due_ms < coord->hedge_ms) coord->hedge_ms = due_ms;
}

void
hedge_asked_too(const struct coord *coord, struct op_hedge *hedge,
                struct pace *pace)
{
    int64_t due_ms = note_asked(pace, coord_now(coord));

    if (due_ms > hedge->late_ms) hedge->late_ms = due_ms;
}

void
hedge_answered(struct coord *coord, const struct op_hedge *hedge,
               struct link *link, struct pace *pace)
{
    if (hedge->extra == RING_NOBODY) {
        note(pace, coord_now(coord) - hedge->asked_ms);
    } else if (hedge->extra == coord_link_of(link)->number) {
        stat_add(&coord->stats.hedged_wins);
    }
}

bool
hedge_is_allowed(struct coord *coord, const struct op *op,
                 struct op_hedge *hedge)
{
    int64_t last_ms = hedge->asked_ms + LAST_MS;
    uint32_t i;

    hedge->late_ms = INT64_MAX;
    for (i = 0; i < op->asked_count; i++) {
        struct coord_link *to = coord_link_of(op->asked[i]);

        note(op->step == STEP_FORWARDED ? &to->requests : &to->versions,
             coord_now(coord) - hedge->asked_ms);
    }
    if (coord->hedges >= HEDGE_READS || coord_now(coord) >= last_ms)
        return true;
    hedge->late_ms = last_ms;
    if (last_ms < coord->hedge_ms) coord->hedge_ms = last_ms;
    return false;
}

void
hedge_spend(struct coord *coord)
{
    coord->hedges -= (uint32_t)min_u64(coord->hedges, HEDGE_READS);
    stat_add(&coord->stats.hedged_reads);
}
