/*
 * Messages are delivered only between nodes with the same layout:
 *
 *     u8 11 ASK | u64 round | [u8 2 GATHER] or [u8 3 SHARE | summary]
 *     u8 12 READY | u64 round | varint keys | varint bytes |
 *           varint the largest key's bytes | u8 1 has strays + 2 has anchor |
 *           the largest key's anchor (ring/key_rules.c) | [report]
 *     u8 13 CHANGE | a rule_change (ring/placement.h), for the leader
 *
 * store/watch.c encodes reports and summaries.
 */
#include "cluster/topology/mover.h"

#include "base/memory.h"
#include "cluster/topology/key_rules/rule_slices.h"
#include "cluster/topology/plan.h"
#include "cluster/topology/vote.h"
#include "storage/store/watch.h"

#include <stdarg.h>
#include <stdio.h>

enum {
    RESEND_MS = 50,
    RESEND_LARGE_MS = 1000,     /* in rounds with a report or a summary */
    RETRY_MS = 1000,            /* after a failure while CLEANING */
    SURVEY_MS = 10 * 60 * 1000, /* for the round of PENDING */
    HOLD_ROUND_MS = 5000,
    REQUEST_MS = 30 * 1000, /* until the change must have begun */
    CLEANING_MS = 5000,     /* then a request no longer waits for its end */
    SLICE_GAP_MS = 20,      /* lets other requests in */
    SLICES_LEAST = 16,      /* for a rule of colocation-max-keys */
    LEARNED_SLICES = 3,     /* what a new rule may move, in about a second */
};

/* The previous release reads the anchor only if its flag is set. */
enum { READY_STRAYS = 1, READY_ANCHOR = 2 };

static const uint8_t PENDING_STEPS[] = {MOVER_ROUND, MOVER_PROPOSE};
static const uint8_t HOLDING_STEPS[] = {MOVER_ROUND, MOVER_COPY, MOVER_GATHER,
                                        MOVER_SHARE, MOVER_PROPOSE};
/* The first drop needs no absent member. The second follows any late copy. */
static const uint8_t CLEANING_STEPS[] = {MOVER_DROP, MOVER_ROUND, MOVER_DROP,
                                         MOVER_ROUND, MOVER_PROPOSE};
static const uint8_t RESCUE_STEPS[] = {MOVER_ROUND, MOVER_RESCUE,
                                       MOVER_ROUND, MOVER_DROP,
                                       MOVER_ROUND, MOVER_PROPOSE};
static const uint8_t GIVE_UP_STEPS[] = {MOVER_PROPOSE};

#define LAST_STEP(steps) (&(steps)[sizeof(steps) - 1])

static bool
is_round(const uint8_t *step)
{
    return step != NULL && *step >= MOVER_ROUND && *step <= MOVER_SHARE;
}

static const struct placement *
placement_of(const struct mover *mover)
{
    const struct layout *layout = members_layout(mover->members);

    return layout != NULL ? layout->placement : NULL;
}

static enum placement_phase
phase_of(const struct mover *mover)
{
    const struct placement *placement = placement_of(mover);

    return placement != NULL ? placement->phase : PLACEMENT_STABLE;
}

/* Nothing that was learned under one layout counts under the next. */
static void
notice_layout(struct mover *mover)
{
    if (mover->epoch == members_epoch(mover->members)) return;
    mover->epoch = members_epoch(mover->members);
    memset(&mover->probe, 0, sizeof(mover->probe));
    memset(&mover->lead, 0, sizeof(mover->lead));
}

/* Return a member that is not up, or RING_NOBODY. */
static uint32_t
find_absent(const struct mover *mover)
{
    const struct layout *layout = members_layout(mover->members);

    for (uint32_t i = 0; layout != NULL && i < layout->count; i++) {
        if (!plan_is_up(mover->members, layout->members[i].number))
            return layout->members[i].number;
    }
    return RING_NOBODY;
}

/* ---- Messages ---- */

static bool
take_ready(struct mover *mover, uint32_t from, struct wire_reader *reader)
{
    uint64_t round = wire_u64(reader), keys = wire_varint(reader);
    uint64_t bytes = wire_varint(reader), largest = wire_varint(reader);
    uint8_t flags = wire_u8(reader);
    struct key_anchor anchor = key_anchor_decode(reader);

    if (reader->is_bad) return false;
    if (!is_round(mover->lead.step) || round != mover->lead.serial ||
        mover->lead.has_answered[from])
        return true;
    if (*mover->lead.step == MOVER_GATHER
            ? !watch_take_report(mover->store, wire_rest(reader))
            : !wire_is_done(reader))
        return false;
    mover->lead.has_answered[from] = true;
    mover->lead.census.keys += keys;
    mover->lead.census.bytes += bytes;
    if (largest > mover->lead.census.largest)
        mover->lead.census.largest_key = anchor;
    mover->lead.census.largest = max_u64(mover->lead.census.largest, largest);
    mover->lead.census.has_strays |= flags & READY_STRAYS;
    return true;
}

static void
send_ready(struct mover *mover)
{
    struct buf out = {0};

    wire_put_u8(&out, MOVER_READY);
    wire_put_u64(&out, mover->probe.round);
    wire_put_varint(&out, mover->probe.census.keys);
    wire_put_varint(&out, mover->probe.census.bytes);
    wire_put_varint(&out, mover->probe.census.largest);
    wire_put_u8(&out, (mover->probe.census.has_strays ? READY_STRAYS : 0) |
                          READY_ANCHOR);
    key_anchor_encode(mover->probe.census.largest_key, &out);
    if (mover->probe.gathers) watch_write_report(mover->store, &out);
    if (mover->probe.asker == members_self_number(mover->members)) {
        struct wire_reader reader = wire_reader(buf_rest(&out, 1));

        (void)take_ready(mover, mover->probe.asker, &reader);
    } else {
        members_tell(mover->members, mover->probe.asker, buf_bytes(&out));
    }
    buf_deinit(&out);
}

static bool
take_ask(struct mover *mover, uint32_t from, struct wire_reader *reader)
{
    uint64_t round = wire_u64(reader);
    uint8_t step = wire_is_done(reader) ? MOVER_ROUND : wire_u8(reader);

    if (!is_round(&step) ||
        (step == MOVER_SHARE
             ? !watch_take_summary(mover->store, wire_rest(reader))
             : !wire_is_done(reader)))
        return false;
    if (phase_of(mover) == PLACEMENT_STABLE) return true;
    if (round != mover->probe.round) mover->probe.is_answered = false;
    mover->probe.round = round;
    mover->probe.asker = from;
    mover->probe.gathers = step == MOVER_GATHER;
    if (mover->probe.is_answered) send_ready(mover);
    return true;
}

bool
mover_receive(struct mover *mover, uint32_t from, struct bytes message)
{
    struct wire_reader reader = wire_reader(message);
    uint8_t type = wire_u8(&reader);
    struct rule_change change;

    notice_layout(mover);
    if (type == MOVER_READY) return take_ready(mover, from, &reader);
    if (type == MOVER_CHANGE) {
        rule_change_decode(&reader, &change);
        if (!wire_is_done(&reader)) return false;
        /* An operator's request goes before the ring's own. */
        if (mover->lead.wanted.id == 0 || change.verb < RULE_LEARN)
            mover->lead.wanted = change;
        return true;
    }
    return type == MOVER_ASK && take_ask(mover, from, &reader);
}

static void
tell(struct mover *mover, uint32_t to, const struct buf *message)
{
    if (to == members_self_number(mover->members)) {
        (void)mover_receive(mover, to, buf_bytes(message));
    } else {
        members_tell(mover->members, to, buf_bytes(message));
    }
}

uint64_t
mover_probe(const struct mover *mover)
{
    return mover->epoch == members_epoch(mover->members) &&
                   !mover->probe.is_answered
               ? mover->probe.round
               : 0;
}

void
mover_confirm(struct mover *mover, uint64_t round,
              const struct mover_census *census)
{
    if (round == 0 || round != mover_probe(mover) ||
        !members_has_saved_layout(mover->members))
        return;
    mover->probe.is_answered = true;
    mover->probe.census = *census;
    send_ready(mover);
}

/* ---- The leader's steps ---- */

static void
begin_step(struct mover *mover, const uint8_t *step)
{
    mover->lead.step = step;
    mover->lead.serial = rng_next(&mover->rng) | 1;
    mover->lead.began_ms = mover->lead.next_ms = mover->input.now_ms;
    if (!is_round(step)) return;
    memset(mover->lead.has_answered, 0, sizeof(mover->lead.has_answered));
    mover->lead.census = (struct mover_census){0};
}

static void PRINTF_LIKE(2, 3)
    give_up(struct mover *mover, const char *format, ...)
{
    const struct placement *placement = placement_of(mover);
    va_list args;

    ASSERT(placement != NULL && placement_has_next(placement));
    va_start(args, format);
    (void)vsnprintf(mover->lead.failure, sizeof(mover->lead.failure), format,
                    args);
    va_end(args);
    begin_step(mover, GIVE_UP_STEPS);
}

static void
begin_phase(struct mover *mover)
{
    const struct placement *placement = placement_of(mover);
    bool is_driver;

    ASSERT(placement != NULL);
    is_driver = placement->driver == mover->driver &&
                mover->driver_epoch == mover->epoch;
    if (placement->phase == PLACEMENT_PENDING) {
        begin_step(mover, PENDING_STEPS);
    } else if (placement->phase == PLACEMENT_CLEANING) {
        begin_step(mover, placement->change.verb == RULE_RESCUE
                              ? RESCUE_STEPS
                              : CLEANING_STEPS);
    } else if (is_driver) {
        mover->driver_epoch = 0; /* it copies at most once */
        begin_step(mover, HOLDING_STEPS);
    } else {
        give_up(mover, "the ring's leader or members changed meanwhile");
    }
}

enum mover_step
mover_step(const struct mover *mover, uint64_t *serial)
{
    *serial = mover->lead.serial;
    if (mover->epoch != members_epoch(mover->members) ||
        mover->lead.step == NULL || mover->input.now_ms < mover->lead.began_ms)
        return MOVER_IDLE;
    return (enum mover_step) * mover->lead.step;
}

void
mover_end_step(struct mover *mover, uint64_t serial, const char *failure)
{
    uint64_t present;
    enum mover_step step = mover_step(mover, &present);

    if (step == MOVER_IDLE || serial != present) return;
    ASSERT(step == MOVER_COPY || step == MOVER_RESCUE || step == MOVER_DROP);
    ASSERT((step == MOVER_COPY) == (phase_of(mover) == PLACEMENT_HOLDING));
    if (failure == NULL) {
        begin_step(mover, mover->lead.step + 1);
    } else if (step == MOVER_COPY) {
        give_up(mover, "%s", failure);
        mover->lead.backs_off = true;
    } else {
        begin_step(mover, mover->lead.step);
        mover->lead.began_ms += RETRY_MS;
    }
}

/* Return a member that has not answered, or RING_NOBODY. */
static uint32_t
ask_members(struct mover *mover)
{
    const struct layout *layout = members_layout(mover->members);
    bool is_due = mover->input.now_ms >= mover->lead.next_ms;
    uint32_t missing = RING_NOBODY;
    uint8_t step = *mover->lead.step;
    struct buf out = {0};

    if (is_due) {
        mover->lead.next_ms =
            mover->input.now_ms +
            (step == MOVER_ROUND ? RESEND_MS : RESEND_LARGE_MS);
        wire_put_u8(&out, MOVER_ASK);
        wire_put_u64(&out, mover->lead.serial);
        if (step != MOVER_ROUND) wire_put_u8(&out, step);
        if (step == MOVER_SHARE) watch_write_summary(mover->store, &out);
    }
    for (uint32_t i = 0; i < layout->count; i++) {
        uint32_t number = layout->members[i].number;

        if (mover->lead.has_answered[number]) continue;
        missing = number;
        if (is_due && plan_is_up(mover->members, number))
            tell(mover, number, &out);
    }
    buf_deinit(&out);
    return missing;
}

static void
run_round(struct mover *mover)
{
    uint32_t missing = ask_members(mover), absent = find_absent(mover);
    enum placement_phase phase = phase_of(mover);
    int64_t most_ms = phase == PLACEMENT_PENDING ? SURVEY_MS : HOLD_ROUND_MS;

    /* Commands wait, so this does not wait for the failure detector. */
    if (phase == PLACEMENT_HOLDING && absent == RING_NOBODY)
        absent = mover->input.unreachable;
    if (missing == RING_NOBODY) {
        begin_step(mover, mover->lead.step + 1);
    } else if (phase == PLACEMENT_CLEANING) {
        return;
    } else if (absent != RING_NOBODY) {
        give_up(mover, "node %u is not up", absent);
    } else if (mover->input.is_busy) {
        give_up(mover, "the ring's members are changing");
    } else if (mover->input.now_ms - mover->lead.began_ms > most_ms) {
        give_up(mover, "node %u did not get ready in time", missing);
    }
}

/* ---- The next layout ---- */

static void
end_with(struct placement *placement, enum placement_phase phase)
{
    placement->phase = (uint8_t)phase;
    placement->driver = 0;
    memset(&placement->next, 0, sizeof(placement->next));
}

/* A key moves in one piece, of which every node on its way has copies. */
static bool
has_too_large_a_key(const struct mover *mover, struct placement *placement)
{
    uint64_t largest = mover->lead.census.largest;
    uint64_t most = placement->change.verb != RULE_LEARN
                        ? mover->input.limits.manual_key_bytes
                        : mover->input.limits.key_bytes;

    if (largest <= most) return false;
    (void)snprintf(placement->failure, sizeof(placement->failure),
                   "a key has %llu KB, and at most %llu KB can be moved",
                   (unsigned long long)largest / 1024,
                   (unsigned long long)most / 1024);
    return true;
}

/* A new rule gets half the limit, so that it is not undone at once. */
static bool
is_too_large(const struct mover *mover, const struct layout *layout)
{
    struct placement *placement = layout->placement;
    struct rule_limits limits =
        rule_limits_of(mover->input.limits, placement->change.rule.kind);
    uint64_t copies = layout->sets->sets[0].member_count;
    uint64_t keys = mover->lead.census.keys / copies;
    uint64_t bytes = mover->lead.census.bytes / copies;
    bool fits = keys <= limits.keys / 2 && bytes <= limits.bytes / 2;

    if (placement->change.verb != RULE_LEARN ||
        (fits && keys / LEARNED_SLICES <= SLICE_KEYS &&
         bytes / LEARNED_SLICES <= SLICE_BYTES))
        return false;
    (void)snprintf(placement->failure, sizeof(placement->failure),
                   "its %llu keys of %llu KB are too many %s",
                   (unsigned long long)keys, (unsigned long long)bytes / 1024,
                   fits ? "to move at once" : "for one slot");
    return true;
}

static bool
is_divided(const struct mover *mover, const struct layout *layout)
{
    const struct mover_census *census = &mover->lead.census;
    const struct rule_limits *limits = &mover->input.limits;
    uint64_t copies = layout->sets->sets[0].member_count;
    struct slice_load load = {.keys = census->keys / copies,
                              .bytes = census->bytes / copies};

    load.bytes -= min_u64(load.bytes, census->largest);
    if (census->largest > limits->manual_key_bytes &&
        census->largest_key.hash != 0)
        load.immovable = &census->largest_key;
    return rule_slices_divide(layout->placement, load,
                              min_u64(SLICE_KEYS, limits->keys / SLICES_LEAST));
}

/* CLEANING would drop the strays of a snapshot, so they are rescued first. The
 * node that wanted another change asks again. */
static void
leave_pending(struct mover *mover, struct layout *next)
{
    struct placement *placement = next->placement;

    if (mover->lead.census.has_strays) {
        if (placement->change.verb != RULE_RESCUE)
            placement->change = (struct rule_change){.id = mover->lead.serial,
                                                     .verb = RULE_RESCUE};
        end_with(placement, PLACEMENT_CLEANING);
    } else if (placement->change.verb == RULE_RESCUE ||
               is_divided(mover, next)) {
        end_with(placement, PLACEMENT_STABLE);
    } else if (has_too_large_a_key(mover, placement) ||
               is_too_large(mover, next)) {
        rule_plan_back_off(&placement->rules, &placement->change,
                           mover->input.wall_ms);
        end_with(placement, PLACEMENT_STABLE);
    } else {
        placement->phase = PLACEMENT_HOLDING;
        placement->driver = mover->driver = mover->lead.serial;
        mover->driver_epoch = next->epoch;
    }
}

static struct layout *
next_phase(struct mover *mover)
{
    struct layout *next = layout_copy(members_layout(mover->members));
    struct placement *placement = next->placement;

    next->epoch++;
    if (mover->lead.failure[0] != '\0') {
        memcpy(placement->failure, mover->lead.failure, PLACEMENT_TEXT_BYTES);
        if (mover->lead.backs_off ||
            rule_change_spreads(&placement->change, &placement->rules))
            rule_plan_back_off(&placement->rules, &placement->change,
                               mover->input.wall_ms);
        end_with(placement, placement->phase == PLACEMENT_PENDING
                                ? PLACEMENT_STABLE
                                : PLACEMENT_CLEANING);
    } else if (placement->phase == PLACEMENT_PENDING) {
        leave_pending(mover, next);
    } else if (placement->phase == PLACEMENT_HOLDING) {
        ASSERT(placement->driver == mover->driver &&
               mover->lead.step == LAST_STEP(HOLDING_STEPS));
        placement->slices += placement_is_slice(placement);
        placement->rules = placement->next;
        placement->switches++;
        end_with(placement, PLACEMENT_CLEANING);
    } else {
        end_with(placement, PLACEMENT_STABLE);
    }
    return next;
}

/* Return the PENDING placement that the change leads to, or NULL. */
static struct placement *
plan(const struct mover *mover, const struct rule_change *change,
     const char **why)
{
    const struct placement *old = placement_of(mover);
    struct placement *placement = mem_must_zero(sizeof(*placement));

    placement->phase = PLACEMENT_PENDING;
    placement->change = *change;
    placement->rules.pinned = mover->input.pinned;
    if (old != NULL) {
        placement->switches = old->switches;
        placement->slices = old->slices;
        placement->rules = old->rules;
    }
    placement->next = placement->rules;
    *why = NULL;
    if (rule_plan_apply(&placement->next, change, mover->input.wall_ms, why) ==
        RULE_PLAN_CHANGES)
        return placement;
    mem_free(placement);
    return NULL;
}

static bool
may_begin(const struct mover *mover)
{
    const struct layout *layout = members_layout(mover->members);

    return layout != NULL && layout->sets != NULL && !mover->input.is_busy &&
           phase_of(mover) == PLACEMENT_STABLE;
}

static bool
has_next_slice(const struct mover *mover, struct rule_change *change)
{
    const struct placement *placement = placement_of(mover);

    return placement != NULL && find_absent(mover) == RING_NOBODY &&
           rule_slices_next(placement, mover->input.wall_ms, change);
}

static struct layout *
first_phase(struct mover *mover)
{
    struct placement *placement = NULL;
    struct layout *next;
    const char *why;

    if (mover->lead.wanted.id == 0 &&
        mover->input.now_ms - mover->changed_ms >= SLICE_GAP_MS &&
        has_next_slice(mover, &mover->lead.wanted))
        mover->lead.wanted.id = rng_next(&mover->rng) | 1;
    if (mover->lead.wanted.id != 0 && may_begin(mover) &&
        find_absent(mover) == RING_NOBODY)
        placement = plan(mover, &mover->lead.wanted, &why);
    if (placement == NULL) return NULL;
    next = layout_copy(members_layout(mover->members));
    next->epoch++;
    mem_free(next->placement);
    next->placement = placement;
    return next;
}

static struct layout *
lead(struct mover *mover, bool may_propose)
{
    if (phase_of(mover) == PLACEMENT_STABLE)
        return may_propose ? first_phase(mover) : NULL;
    if (mover->lead.step == NULL) begin_phase(mover);
    if (is_round(mover->lead.step)) run_round(mover);
    return *mover->lead.step == MOVER_PROPOSE && may_propose ? next_phase(mover)
                                                             : NULL;
}

/* ---- This node's request ---- */

void
mover_request(struct mover *mover, const struct rule_change *change,
              int64_t now_ms)
{
    memset(&mover->request, 0, sizeof(mover->request));
    mover->request.change = *change;
    mover->request.change.id = rng_next(&mover->rng) | 1;
    mover->request.outcome = MOVER_WAITING;
    mover->request.since_ms = now_ms;
}

static void
conclude(struct mover *mover, enum mover_outcome outcome, const char *why)
{
    mover->request.outcome = outcome;
    (void)snprintf(mover->request.why, sizeof(mover->request.why), "%s", why);
}

static void
send_request(struct mover *mover)
{
    struct placement *placement;
    struct buf out = {0};
    const char *why;

    placement = plan(mover, &mover->request.change, &why);
    if (placement == NULL) {
        conclude(mover, why != NULL ? MOVER_FAILED : MOVER_DONE,
                 why != NULL ? why : "");
    } else if (mover->input.leader != RING_NOBODY) {
        wire_put_u8(&out, MOVER_CHANGE);
        rule_change_encode(&mover->request.change, &out);
        tell(mover, mover->input.leader, &out);
        buf_deinit(&out);
    }
    mem_free(placement);
}

/* Return true while the leader carries out the request in slices. It must not
 * be sent again: a DELETE after the last slice would remove the entry that is
 * left. */
static bool
follow_slices(struct mover *mover, const struct placement *placement)
{
    const struct key_spread *spread = &placement->rules.spread;
    struct rule_change *change = &mover->request.change;

    if (!rule_change_spreads(change, &placement->rules)) return false;
    mover->request.has_ended |=
        placement->change.id == change->id
            ? !placement_has_next(placement)
            : spread->is_deleted && spread->failures == 0;
    if (!mover->request.has_ended) return false;
    if (rule_change_spreads(&placement->change, &placement->rules))
        change->id = placement->change.id;
    mover->request.since_ms = mover->input.now_ms;
    if (spread->failures > 0 || find_absent(mover) != RING_NOBODY)
        conclude(mover, MOVER_UNKNOWN,
                 "some keys have not moved yet; the ring keeps trying");
    return true;
}

/* Every member confirms CLEANING, so this one cannot miss it. */
static void
follow_request(struct mover *mover)
{
    const struct placement *placement = placement_of(mover);
    bool is_own =
        placement != NULL && placement->change.id == mover->request.change.id;
    int64_t now_ms = mover->input.now_ms;

    if (placement != NULL && follow_slices(mover, placement)) return;
    if (is_own && !placement_has_next(placement) && !mover->request.has_ended) {
        mover->request.has_ended = true;
        mover->request.since_ms = now_ms;
        memcpy(mover->request.why, placement->failure, PLACEMENT_TEXT_BYTES);
    }
    if (mover->request.has_ended) {
        if (!is_own || placement->phase == PLACEMENT_STABLE ||
            now_ms - mover->request.since_ms > CLEANING_MS)
            mover->request.outcome =
                mover->request.why[0] != '\0' ? MOVER_FAILED : MOVER_DONE;
    } else if (is_own) {
        if (!vote_has_majority(mover->members))
            conclude(mover, MOVER_UNKNOWN, "no majority of the ring answers");
    } else if (find_absent(mover) != RING_NOBODY) {
        conclude(mover,
                 mover->request.next_ms == 0 ? MOVER_FAILED : MOVER_UNKNOWN,
                 "every node of the ring must be up");
    } else if (now_ms - mover->request.since_ms > REQUEST_MS) {
        conclude(mover,
                 mover->request.next_ms == 0 ? MOVER_FAILED : MOVER_UNKNOWN,
                 "the ring is busy with another change");
    } else if (may_begin(mover) && now_ms >= mover->request.next_ms) {
        mover->request.next_ms = now_ms + RESEND_MS;
        send_request(mover);
    }
}

struct layout *
mover_run(struct mover *mover, const struct mover_input *input,
          bool may_propose)
{
    struct layout *next = NULL;

    mover->input = *input;
    notice_layout(mover);
    if (phase_of(mover) != PLACEMENT_STABLE) mover->changed_ms = input->now_ms;
    if (mover->request.outcome == MOVER_WAITING) follow_request(mover);
    if (input->leader == members_self_number(mover->members)) {
        next = lead(mover, may_propose);
    } else {
        mover->lead.step = NULL;
        mover->lead.failure[0] = '\0';
        mover->lead.backs_off = false;
    }
    mover->lead.wanted.id = 0; /* its node sends it again */
    return next;
}

bool
mover_is_active(const struct mover *mover)
{
    struct rule_change slice;

    return has_next_slice(mover, &slice) ||
           phase_of(mover) != PLACEMENT_STABLE || mover->lead.wanted.id != 0 ||
           mover->request.outcome == MOVER_WAITING;
}
