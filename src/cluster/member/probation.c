/*
 * Probation: a node that comes and goes is no primary until it has been steady.
 *
 *            third time in five minutes          steady for the term
 *     STEADY -------------------------> PROBATION -----------------> STEADY
 *                                        |     ^
 *                                        +-----+ once more: the term anew
 *
 * Each of its comings and goings moves the primaries of a share of all slots
 * away and back, with requests that wait or fail. On probation it stores and
 * serves copies like any other, but the primaries stay where they are.
 *
 * The node itself notices, and says so by its facts: so all have one opinion,
 * and it needs no vote. It was away when
 *
 *     it was started       (the saved file knows of the times before)
 *     it stood still       its tick comes late: paused, swapped out, overloaded
 *     it was cut off       more than half of the others that aren't DOWN became
 *                          unreachable, and more than half of those in its own
 *                          data centre; in a ring of two nobody can tell who
 *     it was taken for DOWN
 *
 * So is one that can take no writes, as its disk is full (members_hinder):
 * until it has been able to for the term. The same holds for a sick node
 * (sickness.h).
 *
 * A node that has no link to a live member is on probation for as long as that
 * lasts. Otherwise both ends of the broken link would act as primary of the
 * same slots, and one could only relay its writes. This way
 * an owner that reaches both of them takes over.
 *
 * All that within node-timeout-ms is one time. The term is half a minute; each
 * probation that comes before a steady hour has passed doubles it, up to 16
 * minutes. Of the saved times only the distances count: wall time may jump.
 */
#include "cluster/member/inside.h"

#include "base/timing.h"

enum {
    STILL_MS = 1000,
    WINDOW_MS = 5 * 60 * 1000,
    LEVEL_MAX = 5, /* doublings of the term */
    FORGIVEN_MS = 60 * 60 * 1000,
};

static int64_t
term_ms(const struct probation *probation)
{
    return (int64_t)PROBATION_TERM_MS << (probation->level - 1);
}

static bool
serves_term(const struct members *members)
{
    return members->self->facts.is_on_probation &&
           !members->probation.is_for_link;
}

static void
set_probation(struct members *members, bool is_on)
{
    members->self->facts.is_on_probation = is_on;
    members->probation.is_for_link = false;
    if (!is_on) members->self->condition.cause = SICK_NONE;
    members_own_changed(members);
}

static void
begin(struct members *members, const char *what)
{
    struct probation *probation = &members->probation;

    if (probation->level <= LEVEL_MAX) probation->level++;
    members_log(members,
                "members: this node was unavailable %u times in %lld s (now it "
                "%s): on probation, not a primary until stable for %lld s",
                (unsigned)PROBATION_TIMES,
                (long long)(members->now_ms - probation->times_ms[0]) / 1000,
                what, (long long)term_ms(probation) / 1000);
    set_probation(members, true);
}

void
probation_away(struct members *members, const char *what)
{
    struct probation *probation = &members->probation;
    int64_t *times_ms = probation->times_ms, now_ms = members->now_ms;
    int64_t last_ms = times_ms[PROBATION_TIMES - 1];

    probation->steady_ms = now_ms;
    if (probation->count > 0 && now_ms - last_ms < members->timeout_ms) return;
    if (probation->count > 0 && now_ms - last_ms >= FORGIVEN_MS)
        probation->level = serves_term(members) ? 1 : 0;
    memmove(times_ms, times_ms + 1, (PROBATION_TIMES - 1) * sizeof(*times_ms));
    times_ms[PROBATION_TIMES - 1] = now_ms;
    if (probation->count < PROBATION_TIMES) probation->count++;
    saved_soon(members);
    if (serves_term(members)) return;
    if (probation->count == PROBATION_TIMES &&
        now_ms - times_ms[0] <= WINDOW_MS)
        begin(members, what);
}

/* The loss of another data centre is not this node's outage, however large. */
static bool
is_cut_off(const struct members *members)
{
    uint32_t i, others = 0, lost = 0, local = 0, local_lost = 0;

    for (i = 1; i < members->number_end; i++) {
        const struct member *row = members->by_number[i];

        if (row == NULL || row == members->self || !rows_is_live(row) ||
            row->is_down)
            continue;
        others++;
        lost += row->is_unreached;
        if (strcmp(row->facts.dc, members->self->facts.dc) != 0) continue;
        local++;
        local_lost += row->is_unreached;
    }
    return others > 1 && lost * 2 > others &&
           (local == 0 || local_lost * 2 > local);
}

void
members_hinder(struct members *members, bool is_hindered)
{
    struct probation *probation = &members->probation;

    members_step_begin(members);
    probation->is_hindered = is_hindered;
    probation->steady_ms = members->now_ms;
    if (is_hindered && !serves_term(members)) {
        if (probation->level == 0) probation->level = 1;
        members_log(members,
                    "members: this node is stopping or its disk accepts no "
                    "writes: on probation, not a primary");
        set_probation(members, true);
    }
    members_step_end(members);
}

/* Some nodes are sick only as primaries. The doubling term limits how often
 * they try again. */
void
members_set_sickness(struct members *members, enum sickness_cause cause)
{
    struct probation *probation = &members->probation;
    int64_t now_ms = members->now_ms;

    if (cause == SICK_NONE) return;
    members_step_begin(members);
    if (!serves_term(members)) {
        if (probation->sick_ms == 0 ||
            now_ms - probation->sick_ms >= FORGIVEN_MS)
            probation->level = 0;
        if (probation->level <= LEVEL_MAX) probation->level++;
        set_probation(members, true);
    }
    if (members->self->condition.cause != cause)
        members_log(members,
                    "members: this node %s: on probation, not a primary until "
                    "stable for %lld s",
                    sickness_text(cause), (long long)term_ms(probation) / 1000);
    members->self->condition.cause = cause;
    probation->steady_ms = probation->sick_ms = now_ms;
    members_step_end(members);
}

/* Return the number of a member whose heartbeat still arrives through others
 * long after the link to it failed, or 0. */
static uint32_t
find_broken_link(struct members *members)
{
    uint32_t found = 0, i;

    for (i = 1; i < members->number_end; i++) {
        struct member *row = members->by_number[i];

        if (row == NULL || !rows_is_live(row)) continue;
        if (!row->is_unreached || row->is_down || row->suspect_ms != 0) {
            row->unlinked_ms = 0;
        } else if (row->unlinked_ms == 0) {
            row->unlinked_ms = members->now_ms;
        } else if (row->pulse->heard_ms >
                   row->unlinked_ms + members->timeout_ms * 2 / 3) {
            found = i;
        } else if (members->now_ms >
                   row->pulse->heard_ms + 2 * (int64_t)MEMBER_GOSSIP_MS) {
            /* It is away. If it returns, its heartbeat may precede its link. */
            row->unlinked_ms = members->now_ms;
        }
    }
    return found;
}

static void
watch_links(struct members *members)
{
    uint32_t number = find_broken_link(members);

    if (number != 0 && !members->self->facts.is_on_probation) {
        members_log(members,
                    "members: node %u is alive but unreachable from here; this "
                    "node yields its primaries. Check the network",
                    number);
        set_probation(members, true);
        members->probation.is_for_link = true;
    } else if (members->probation.yields_until != NULL) {
        if (members->self->facts.is_on_probation) return;
        members_log(members, "members: on probation, not a primary until %s",
                    members->probation.yields_until);
        set_probation(members, true);
        members->probation.is_for_link = true;
    } else if (number == 0 && members->probation.is_for_link) {
        set_probation(members, false);
    }
}

void
members_yield(struct members *members, const char *until)
{
    members->probation.yields_until = until;
}

void
members_was_busy(struct members *members, int64_t busy_ms)
{
    members->busy_ms += busy_ms;
}

void
probation_tick(struct members *members)
{
    struct probation *probation = &members->probation;
    bool is_cut = is_cut_off(members);

    if (members->self->number == 0) return;
    if (members->now_ms - members->ticked_ms - members->busy_ms >
        MEMBER_TICK_MS + STILL_MS)
        probation_away(members, "stood still");
    if (is_cut && !probation->is_cut) probation_away(members, "was cut off");
    if (is_cut || probation->is_hindered)
        probation->steady_ms = members->now_ms;
    probation->is_cut = is_cut;
    watch_links(members);
    if (!serves_term(members)) return;
    if (members->now_ms - probation->steady_ms < term_ms(probation)) return;
    if (probation->yields_until != NULL) {
        /* A small node yields for good, but is not sick for good. */
        members->self->condition.cause = SICK_NONE;
        probation->is_for_link = true;
        saved_soon(members);
        return;
    }
    members_log(
        members,
        "members: this node has been stable for %lld s: no longer on probation",
        (long long)term_ms(probation) / 1000);
    set_probation(members, false);
}

/* ---- over lives ---- */

void
probation_put(const struct members *members, struct buf *out)
{
    const struct probation *probation = &members->probation;
    uint32_t i;

    wire_put_u64(out, (uint64_t)members->wall_ms);
    wire_put_u8(out,
                (uint8_t)(probation->level | (serves_term(members) ? 128 : 0)));
    wire_put_u8(out, (uint8_t)probation->count);
    for (i = PROBATION_TIMES - probation->count; i < PROBATION_TIMES; i++)
        wire_put_varint(out,
                        (uint64_t)(members->now_ms - probation->times_ms[i]));
}

bool
probation_read(struct members *members, struct wire_reader *reader)
{
    struct probation *probation = &members->probation;
    int64_t passed_ms = members->wall_ms - (int64_t)wire_u64(reader);
    uint32_t bits = wire_u8(reader), count = wire_u8(reader), i;

    if (reader->is_bad || count > PROBATION_TIMES) return false;
    if ((bits & 127) > LEVEL_MAX + 1 || bits == 128) return false;
    if (passed_ms < 0) passed_ms = 0;
    if (passed_ms > FORGIVEN_MS) passed_ms = FORGIVEN_MS;
    probation->level = bits & 127;
    probation->count = count;
    members->self->facts.is_on_probation = (bits & 128) != 0;
    for (i = PROBATION_TIMES - count; i < PROBATION_TIMES; i++) {
        uint64_t ago_ms = wire_varint(reader);

        if (ago_ms > FORGIVEN_MS) ago_ms = FORGIVEN_MS;
        probation->times_ms[i] = members->now_ms - (int64_t)ago_ms - passed_ms;
    }
    return !reader->is_bad;
}
