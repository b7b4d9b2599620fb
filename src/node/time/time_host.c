#include "node/time/time_host.h"

#include "base/memory.h"
#include "bus/busy.h"
#include "cluster/replication/host/sets.h"
#include "node/inside.h"
#include "node/time/clock_frame.h"
#include "redis/command/clock.h"
#include "storage/store/stamp_time.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    PERIOD_MS = 1000,
    DELAY_MS = 100, /* a round trip may double, and grow by this much */
    MAP_WAIT_MS = 3000,
    CEILING_NEAR_MS = 2, /* as a clean stop leaves it */
};

/* ---- Starting ---- */

/* What names this run was minted just above the ceiling. That is too low if the
 * ceiling is from a backup, or if an earlier member had this number. This
 * unlocks all slots. */
static void
renew_run_locked(struct worker *worker)
{
    struct ring *ring = worker->node->ring;
    struct store *store = ring->view->store;
    const struct cmd_env *env = worker->env;

    stamp_time_cap(store, 0);
    store_set_node(store, ring->view->self, ring_life_ms(ring, env->wall_ms));
    store_unlock_all(store);
    sets_renew_run(ring->sets, (struct sets_time){env->now_ms, env->wall_ms});
}

static void
renew_run(struct worker *worker)
{
    store_lock_all(worker->node->ring->view->store);
    renew_run_locked(worker);
}

/* A new founder may yet join an older ring, where stamps from a fast clock
 * would become everybody's lead. Only a write mints a stamp far above the cap.
 */
static bool
is_unused_founder(const struct ring *ring)
{
    return ring->past.bits == 0 && ring->seed_count > 0 && !ring->is_active &&
           stamp_wall_ms(store_noted(ring->view->store)) <
               STAMP_EPOCH_MS + CEILING_AHEAD_MS &&
           ring_key_count(ring) == 0;
}

static bool
is_capped(const struct ring *ring)
{
    return stamp_time_ms(ring->view->store, INT64_MAX) != INT64_MAX;
}

/* Stamps from before the time was known may be far ahead of it. */
static void
note_first_time(struct worker *worker)
{
    struct ring *ring = worker->node->ring;
    struct ring_clock *clock = &ring->time.clock;
    int64_t now_ms = worker->env->now_ms;
    struct stamp top = {
        max_u64(ring->past.bits, store_noted(ring->view->store).bits)};
    int64_t stamp_ms = stamp_wall_ms(top) - CEILING_AHEAD_MS;

    if (stamp_ms > now_ms + clock->offset_ms + clock->skew_ms)
        ring_clock_raise_stamps(clock, stamp_ms, now_ms);
    ring_time_publish(worker);
    retired_note_turns(worker->node, ring->time.turns);
    if (clock->offset_ms != clock->host_offset_ms) ring_rouse_all(worker);
}

/* restart.c has waited for the ceiling by the host's clock. If that was wrong,
 * the wait goes on here, also for workers whose turn still has the old time. */
static bool
may_be_ready(const struct worker *worker)
{
    const struct ring *ring = worker->node->ring;
    const struct ring_time *time = &ring->time;
    const struct cmd_env *env = worker->env;

    if (time->clock.source == TIME_UNSET || worker_is_reading(worker))
        return false;
    if (time->clock.offset_ms == time->clock.host_offset_ms) return true;
    return retired_have_turned(worker->node, time->turns) &&
           (env->now_ms - time->started_ms >= CEILING_AHEAD_MS ||
            env->wall_ms + time->lead_ms + CEILING_NEAR_MS >=
                stamp_wall_ms(ring->past));
}

static void
advance_start(struct worker *worker)
{
    struct ring *ring = worker->node->ring;
    struct ring_time *time = &ring->time;

    if (may_be_ready(worker)) {
        if (!is_unused_founder(ring)) renew_run(worker);
        time->is_ready = true;
        ring->is_changed = true;
    } else if (!time->is_late && time->late_ms != 0 &&
               worker->env->now_ms >= time->late_ms) {
        time->is_late = true;
        ring->is_changed = true;
    }
}

static bool
is_only_member(struct ring *ring)
{
    bool is_only;

    lock_take(&ring->lock);
    is_only = members_is_alone(ring->members) ||
              (ring->seed_count == 0 && members_count(ring->members) == 1);
    lock_drop(&ring->lock);
    return is_only;
}

/* A member that hears no clock needs its map to answer NOQUORUM. */
bool
time_host_allows_map(struct worker *worker, bool is_cut_off)
{
    struct ring *ring = worker->node->ring;
    struct ring_time *time = &ring->time;

    if (time->is_ready) {
        if (is_capped(ring) && !is_only_member(ring)) renew_run(worker);
        return true;
    }
    if (time->late_ms == 0) time->late_ms = worker->env->now_ms + MAP_WAIT_MS;
    time->is_late |= is_cut_off;
    return time->is_late;
}

void
time_host_forget(struct worker *worker)
{
    struct ring_time *time = &worker->node->ring->time;

    time->clock.source = TIME_UNSET;
    time->clock.guess_ms = time->late_ms = 0;
    time->is_ready = time->is_late = time->is_single = false;
}

/* ---- Deciding ---- */

static void
add_voter(const struct worker *worker, const struct bus_link *link,
          struct clock_poll *poll)
{
    poll->members++;
    if (bus_is_open(link) &&
        ring_clock_counts(&worker->node->ring->time.clock, &link->clock.sample,
                          worker->env->now_ms))
        poll->samples[poll->count++] = link->clock.sample;
}

static void
add_members(const struct worker *worker, struct clock_poll *poll)
{
    for (uint32_t i = 0; i < worker->bus->peer_count; i++) {
        const struct bus_peer *peer = worker->bus->peers[i];

        if (peer->number != 0 && !peer->is_gone)
            add_voter(worker, peer->dial.link, poll);
    }
}

static bool
is_seed_link(const struct bus_link *link)
{
    return bus_is_open(link) && link->seed != NULL &&
           (link->peer == NULL || !link->peer->is_gone);
}

/* A founder asks its seeds, which are about to join it. One node can have
 * several of their addresses. */
static void
add_seeds(const struct worker *worker, struct clock_poll *poll)
{
    for (const struct bus_link *link = worker->bus->links; link != NULL;
         link = link->next) {
        bool counts = is_seed_link(link);

        for (const struct bus_link *other = link->next; counts && other != NULL;
             other = other->next)
            counts = !is_seed_link(other) ||
                     !node_id_equal(&other->link.peer, &link->link.peer);
        if (counts) add_voter(worker, link, poll);
    }
}

static size_t
count_links(const struct bus *bus)
{
    size_t count = 0;

    for (const struct bus_link *link = bus->links; link != NULL;
         link = link->next)
        count++;
    return count;
}

static void
decide(struct worker *worker)
{
    struct ring *ring = worker->node->ring;
    struct ring_time *time = &ring->time;
    bool is_only = is_only_member(ring);
    struct clock_poll poll = {
        .samples = mem_must_array(NULL, count_links(worker->bus) + 1,
                                  sizeof(struct clock_sample)),
        .members = 1,
        .serves_alone =
            time->is_late && (is_only || ring_view_least_w(ring->view) == 1 ||
                              ring->majority == 1)};

    (is_only ? add_seeds : add_members)(worker, &poll);
    time->is_single = is_only && poll.members == 1;
    if (is_only || poll.members > 1)
        ring_clock_decide(&time->clock, poll, worker->env->now_ms);
    mem_free(poll.samples);
}

static void
log_correction(struct ring *ring)
{
    const struct ring_clock *clock = &ring->time.clock;
    int64_t ms = clock->host_offset_ms - clock->offset_ms;
    char line[160];

    if (ring->time.is_corrected && ms == 0) {
        ring->time.is_corrected = false;
        ring_log(ring, "time: this host's clock agrees with the ring's again");
    } else if (!ring->time.is_corrected &&
               !ring_clock_is_near(ms, 0, clock->skew_ms)) {
        ring->time.is_corrected = true;
        (void)snprintf(line, sizeof(line),
                       "time: this host's clock is %" PRId64
                       " ms %s the ring's time, and is ignored; check NTP",
                       ms < 0 ? -ms : ms, ms > 0 ? "ahead of" : "behind");
        ring_log(ring, line);
    }
}

void
time_host_update(struct worker *worker)
{
    struct ring *ring = worker->node->ring;
    struct ring_time *time = &ring->time;
    bool was_unset = time->clock.source == TIME_UNSET;

    ring_time_note_host(worker);
    decide(worker);
    /* It may be outvoted before it joins, and has no stamps to go on from. */
    if (time->is_ready && ring->view->is_alone && is_unused_founder(ring))
        time->clock.lead_stamp_ms = 0;
    if (was_unset && time->clock.source != TIME_UNSET)
        note_first_time(worker);
    else
        ring_time_publish(worker);
    log_correction(ring);
    if (!time->is_ready)
        advance_start(worker);
    else if (is_capped(ring) && !is_unused_founder(ring) &&
             store_try_lock_all(ring->view->store)) /* clients are served now */
        renew_run_locked(worker);
    for (struct bus_link *link = worker->bus->links; link != NULL;
         link = link->next)
        time_host_ask(worker, link);
}

/* ---- Sampling ---- */

void
time_host_ask(struct worker *worker, struct bus_link *link)
{
    const struct cmd_env *env = worker->env;
    struct clock_probe *probe = &link->clock;

    if (worker->index != 0 || !bus_is_open(link) || !link->link.is_caller ||
        probe->is_waiting ||
        (env->now_ms - probe->sample.asked_ms < PERIOD_MS &&
         ring_clock_counts(&worker->node->ring->time.clock, &probe->sample,
                           env->now_ms)))
        return;
    probe->is_waiting = true;
    probe->asked_ms = env->now_ms;
    bus_write(worker, link, &(struct frame){.type = FRAME_CLOCK}, false);
}

static void
report_skew(struct ring *ring, uint32_t number, int64_t ms)
{
    int64_t limit_ms = ring->time.clock.skew_ms;
    int64_t before_ms =
        atomic_exchange(&ring->round_trips[number].clock_offset_ms, ms);
    char line[160];

    if (ring_clock_is_near(ms, 0, limit_ms) ||
        !ring_clock_is_near(before_ms, 0, limit_ms))
        return;
    (void)snprintf(line, sizeof(line),
                   "bus: the clock of node %u is %" PRId64 " ms %s this "
                   "node's, which exceeds clock-skew-max-ms; check NTP",
                   number, ms < 0 ? -ms : ms, ms > 0 ? "ahead of" : "behind");
    ring_log(ring, line);
}

/* Return how long this turn has lasted, or 0 if the time may have stepped. */
static int64_t
turn_age_ms(struct worker *worker)
{
    int64_t ms = cmd_clock_read(worker->env) - worker->env->wall_ms;

    return ms < BUSY_STUCK_MS ? ms : 0;
}

/* One delayed answer would agree with almost any clock, so it is asked again.
 * On a link that stays slow, the next one counts. */
static void
take_report(struct worker *worker, struct bus_link *link,
            const struct clock_report *report)
{
    struct ring *ring = worker->node->ring;
    struct ring_clock *clock = &ring->time.clock;
    struct clock_probe *probe = &link->clock;
    int64_t now_ms = worker->env->now_ms + turn_age_ms(worker);
    int64_t usual_ms = 2 * probe->trip_ms + DELAY_MS;
    bool is_member = link->peer != NULL && link->peer->number != 0;
    bool had_sample;

    probe->is_waiting = false;
    probe->trip_ms = now_ms - probe->asked_ms;
    ring_time_note_host(worker);
    /* A starting node may not know its peers' numbers yet. */
    if (is_member || !ring->time.is_ready)
        ring_clock_raise_stamps(clock, report->stamp_ms, now_ms);
    if (probe->trip_ms > usual_ms || probe->asked_ms < clock->since_ms) {
        time_host_ask(worker, link);
        return;
    }
    had_sample = ring_clock_counts(clock, &probe->sample, now_ms);
    probe->sample = (struct clock_sample){*report, probe->asked_ms, now_ms};
    if (is_member)
        report_skew(ring, link->peer->number,
                    ring_clock_host_skew_ms(clock, &probe->sample));
    if (!had_sample) time_host_update(worker);
}

static void
answer(struct worker *worker, struct bus_link *link)
{
    struct ring_time *time = &worker->node->ring->time;
    int64_t age_ms = turn_age_ms(worker);
    struct frame frame = {.type = FRAME_CLOCK};
    struct clock_report report;
    struct buf payload = {0};

    lock_take(&time->lock);
    report = ring_clock_report(&time->published, worker->env->now_ms + age_ms);
    report.host_ms = worker->env->host_ms + age_ms;
    if (time->offset_ms == RING_TIME_NONE) report.ring_ms = report.host_ms;
    lock_drop(&time->lock);
    clock_frame_write(&report, &payload);
    frame.payload = buf_bytes(&payload);
    bus_write(worker, link, &frame, false);
    buf_deinit(&payload);
}

void
time_host_frame(struct worker *worker, struct bus_link *link,
                const struct frame *frame)
{
    struct clock_report report;

    if (frame->payload.size == 0)
        answer(worker, link);
    else if (!clock_frame_read(frame->payload, &report))
        link_break(&link->link, "malformed CLOCK frame");
    else if (link->clock.is_waiting)
        take_report(worker, link, &report);
}
