/*
 * Eviction among the nodes of a ring. Only a slot's primary evicts its keys,
 * and logs that as an entry (replication/host/upkeep.h).
 *
 * One node always reaches its limit first. If it evicted alone, its own slots
 * would drain while copies filled its memory. So it asks the other primaries to
 * evict the same fraction of their keys in the slots that it shares with them.
 * They subtract what they have just evicted for other reasons. All primaries
 * thus evict at the pace of the owner with the least memory.
 *
 * EVICT payload: varint bytes | varint slots that they are spread over
 */
#include "node/evict.h"

#include "base/log_line.h"
#include "bus/wire.h"
#include "cluster/replication/host/sets.h"
#include "node/links/bus.h"
#include "node/overfull.h"
#include "node/services/service/api.h"
#include "node/storage/backpressure.h"
#include "storage/log/room.h"
#include "storage/persist/nominees.h"
#include "storage/store/eviction/pressure.h"
#include "storage/store/reclaim.h"

enum {
    UNSENT_MOST = LINK_OUT_HARD / 2, /* above any backlog of entries */
    STEP_KEYS = 64,                  /* evicted for one member in one step */
    ASK_SHARE = 256,         /* ask once this part of maxmemory is due ... */
    ASK_BYTES = 1024 * 1024, /* ... or this much */
    ASK_AGAIN_MS = 20,       /* while a shortage lasts */
    DEBT_SHARE = 8,   /* at most this part of the data is owed to one member */
    DEFER_SHARE = 16, /* a node that leads less of its keys defers eviction */
    CENSUS_MS = 250,
    CENSUS_SLOTS = 1024, /* in one step */
    ANSWER_MS = 2000,    /* until an EVICT_KEYS frame counts as lost */
    DELAY_MS = 1000,     /* a request to delay writes lasts so long ... */
    RENEW_MS = 200,      /* ... and is repeated so often */
    GOSSIP_TICKS = 30,   /* until all members' flags reflect a new policy */
};

/* A member that owns slots together with this node, or this node itself. */
struct fellow {
    uint32_t shared; /* slots that it owns and this node leads */
    uint32_t led;    /* slots that it leads and this node owns */
    uint64_t keys;   /* unprotected, in the slots that it leads */
    uint64_t debt;   /* bytes to evict for it */
    uint64_t credit; /* bytes recently evicted in `shared` without its asking */
};

/* The same figures, while a census is under way. */
struct tally {
    uint32_t shared, led;
    uint64_t keys;
};

struct evictions {
    /* By member: the bytes that it asks to have evicted from each shared slot.
     */
    _Atomic uint64_t asked_each[RING_NUMBERS];
    _Atomic bool has_debt;
    _Atomic uint64_t lists_answered;              /* EVICT_KEYS frames */
    _Atomic int64_t delay_until_ms[RING_NUMBERS]; /* by the member that asks */
    _Atomic bool has_delays;
    _Atomic uint32_t stale_ticks; /* while FLAG_OVERFULL is not believed */
    /* worker 0 */
    struct backpressure pressure;
    int64_t renew_ms;                    /* 0: this node asks for no delay */
    struct fellow fellows[RING_NUMBERS]; /* by member number */
    uint32_t fellow_end;                 /* above the highest number in use */
    uint64_t keys;                       /* the sum over all fellows */
    struct tally tallies[RING_NUMBERS];
    uint32_t uncounted; /* slots; 0: no census is under way */
    int64_t census_due_ms, ask_due_ms, answer_due_ms;
    uint64_t lists_sent;
    uint64_t unmatched_bytes; /* evicted here since the others were asked */
    uint64_t short_bytes;     /* the shortage that they were asked to cover */
    int64_t warned_limit;     /* the last maxmemory that was too low */
};

static struct evictions *
state_of(const struct ring *ring)
{
    return node_state(ring_node(ring), SERVICE_EVICT);
}

/* The store's hook: any worker, with the slot locked. */
static bool
may_evict(void *self, uint32_t slot)
{
    const struct ring *ring = self;

    return !ring_shared(ring)->doubts_limit &&
           sets_may_evict(ring_sets(ring), slot);
}

/* ---- asking, and being asked ---- */

struct share {
    struct ring *ring;
    uint32_t number; /* who asks */
};

static bool
is_shared(void *self, uint32_t slot)
{
    const struct share *share = self;

    return ring_list_owns(
        ring_map_list(ring_view_map(ring_view(share->ring)), slot),
        share->number);
}

/* bytes * part / whole, without overflow. */
static uint64_t
scaled(uint64_t bytes, uint64_t part, uint64_t whole)
{
    if (whole == 0) return 0;
    return (uint64_t)((double)bytes * (double)part / (double)whole);
}

/* The slot is locked. */
static void
count_slot(struct ring *ring, uint32_t slot, const struct ring_list *list)
{
    struct evictions *evictions = state_of(ring);
    const struct ring_view *view = ring_view(ring);
    uint32_t primary, keys, i;
    bool is_led;

    is_led = may_evict(ring, slot);
    keys = store_slot_candidates(view->store, slot);
    primary = is_led ? view->self : ring_primary(ring, slot);
    if (primary == view->self && !is_led) return;
    evictions->tallies[primary].led++;
    evictions->tallies[primary].keys += keys;
    for (i = 0; i < list->count; i++) {
        evictions->tallies[list->owners[i]].shared += is_led;
        if (list->owners[i] >= evictions->fellow_end)
            evictions->fellow_end = list->owners[i] + 1u;
    }
}

static void
end_census(struct evictions *evictions, const struct ring_view *view)
{
    evictions->keys = 0;
    for (uint32_t i = 0; i < evictions->fellow_end; i++) {
        evictions->fellows[i].shared = evictions->tallies[i].shared;
        evictions->fellows[i].led = evictions->tallies[i].led;
        evictions->fellows[i].keys = evictions->tallies[i].keys;
        evictions->keys += evictions->tallies[i].keys;
    }
    store_share_eviction(view->store,
                         evictions->fellows[view->self].keys < evictions->keys);
    store_defer_eviction(view->store,
                         evictions->fellows[view->self].keys * DEFER_SHARE <
                             evictions->keys);
}

/* Go on with any census, for up to so many slots. */
static void
count_slots(struct ring *ring, uint32_t count)
{
    struct evictions *evictions = state_of(ring);
    const struct ring_view *view = ring_view(ring);
    const struct ring_map *map = ring_view_map(view);
    bool may_wait = true;

    /* Locking every slot would free all flushed keys in one turn. */
    if (store_is_reclaiming(view->store)) evictions->uncounted = 0;
    if (evictions->uncounted == 0) return;
    for (; count > 0 && evictions->uncounted > 0; count--) {
        uint32_t i = view->slot_count - evictions->uncounted--;
        const struct ring_list *list = ring_map_list(map, i);

        if (!ring_list_owns(list, view->self)) continue;
        if ((may_wait ? store_visit_slot : store_try_lock)(view->store, i)) {
            count_slot(ring, i, list);
            store_unlock(view->store, i);
        } else {
            may_wait = false; /* a slow command may have many slots */
        }
    }
    if (evictions->uncounted == 0) end_census(evictions, view);
}

/* Have the steps count who leads how many of this node's keys, unless that was
 * just done. Until they have, the last figures apply. */
static void
begin_census(struct worker *worker)
{
    const struct ring *ring = worker_ring(worker);
    struct evictions *evictions = state_of(ring);

    if (worker_env(worker)->now_ms < evictions->census_due_ms ||
        evictions->uncounted > 0 || store_is_reclaiming(ring_view(ring)->store))
        return;
    evictions->census_due_ms = worker_env(worker)->now_ms + CENSUS_MS;
    evictions->uncounted = ring_view(ring)->slot_count;
    memset(evictions->tallies, 0, evictions->fellow_end * sizeof(struct tally));
    worker_request_steps(worker);
}

/* Evicting for one member also frees memory on the slots' other owners. */
static void
credit_others(struct ring *ring, uint32_t number, uint64_t bytes)
{
    struct evictions *evictions = state_of(ring);
    uint32_t self = ring_view(ring)->self, i;

    for (i = 1; i < evictions->fellow_end; i++) {
        struct fellow *fellow = &evictions->fellows[i];

        if (i == number || i == self) continue;
        fellow->credit +=
            scaled(bytes, fellow->shared, evictions->fellows[self].led);
    }
}

static bool
send_request(struct worker *worker, uint32_t number, uint8_t type,
             struct bytes payload)
{
    struct link *link = bus_link_to(worker, number);

    if (link == NULL || link_unsent(link) > UNSENT_MOST ||
        worker_shared(worker)->doubts_limit)
        return false;
    bus_write(worker, link->owner,
              &(struct frame){.type = type, .payload = payload}, false);
    return true;
}

/* Ask each other primary to evict `bytes` for every `keys` that it leads. */
static void
ask_others(struct worker *worker, uint64_t bytes, uint64_t keys)
{
    const struct ring *ring = worker_ring(worker);
    struct buf *out = &worker_bus(worker)->scratch;
    uint32_t i;

    for (i = 1; i < state_of(ring)->fellow_end; i++) {
        const struct fellow *fellow = &state_of(ring)->fellows[i];

        if (fellow->keys == 0 || i == ring_view(ring)->self) continue;
        out->used = 0;
        wire_put_varint(out, scaled(bytes, fellow->keys, keys));
        wire_put_varint(out, fellow->led);
        (void)send_request(worker, i, FRAME_EVICT, buf_bytes(out));
    }
}

/* Have the other primaries match what this node evicted for itself. */
static void
share_evictions(struct worker *worker, const struct store_pressure *pressure)
{
    struct ring *ring = worker_ring(worker);
    struct evictions *evictions = state_of(ring);
    uint32_t self = ring_view(ring)->self;
    uint64_t own;

    begin_census(worker);
    own = max_u64(evictions->fellows[self].keys, evictions->keys / DEFER_SHARE);
    credit_others(ring, self, pressure->evicted_bytes);
    evictions->unmatched_bytes += pressure->evicted_bytes;
    if (scaled(evictions->unmatched_bytes, evictions->keys, own) <
        min_u64(pressure->max_bytes / ASK_SHARE, ASK_BYTES))
        return;
    ask_others(worker, evictions->unmatched_bytes, own);
    evictions->unmatched_bytes = 0;
}

/* Divide a shortage among all primaries, this node included. Between repeated
 * requests, only its growth is asked for. */
static void
share_shortage(struct worker *worker, uint64_t short_bytes)
{
    struct ring *ring = worker_ring(worker);
    struct evictions *evictions = state_of(ring);
    struct fellow *own = &evictions->fellows[ring_view(ring)->self];
    uint64_t bytes = short_bytes;

    if (worker_env(worker)->now_ms < evictions->ask_due_ms) {
        bytes -= min_u64(bytes, evictions->short_bytes);
    } else if (bytes > 0) {
        evictions->ask_due_ms = worker_env(worker)->now_ms + ASK_AGAIN_MS;
    }
    evictions->short_bytes = short_bytes;
    if (bytes == 0) return;
    begin_census(worker);
    ask_others(worker, bytes, evictions->keys);
    own->debt += scaled(bytes, own->keys, evictions->keys);
    atomic_store(&evictions->has_debt, true);
}

/* Evict one step of what a member has asked for. */
static void
pay_debt(struct worker *worker, uint32_t number, uint64_t data_bytes)
{
    struct ring *ring = worker_ring(worker);
    struct evictions *evictions = state_of(ring);
    struct fellow *fellow = &evictions->fellows[number];
    struct share share = {ring, number};
    uint64_t each = atomic_exchange(&evictions->asked_each[number], 0);
    uint64_t due = fellow->debt + each * fellow->shared;
    uint64_t covered = min_u64(due, fellow->credit), step, done;

    fellow->credit -= covered;
    due = min_u64(due - covered, data_bytes / DEBT_SHARE);
    step = min_u64(due, scaled(data_bytes, STEP_KEYS, evictions->keys));
    fellow->debt = 0;
    if (step == 0) return;
    done = store_evict_bytes(ring_view(ring)->store, step, is_shared, &share,
                             worker_env(worker)->wall_ms);
    credit_others(ring, number, done);
    if (done >= due) {
        fellow->credit += done - due;
    } else if (done >= step) { /* otherwise nothing is left to evict */
        fellow->debt = due - done;
        atomic_store(&evictions->has_debt, true);
    }
}

static void
pay_debts(struct worker *worker)
{
    struct ring *ring = worker_ring(worker);
    struct store_stats stats;
    uint32_t i;

    atomic_store(&state_of(ring)->has_debt, false);
    store_stats(ring_view(ring)->store, &stats);
    for (i = 1; i < state_of(ring)->fellow_end; i++)
        pay_debt(worker, i, stats.object_bytes);
}

/* ---- events ---- */

bool
evict_frame(struct ring *ring, uint32_t from, struct bytes payload)
{
    struct wire_reader reader = wire_reader(payload);
    uint64_t bytes = min_u64(wire_varint(&reader), UINT32_MAX);
    uint64_t slots = wire_varint(&reader);

    if (!wire_is_done(&reader) || slots == 0 ||
        slots > ring_view(ring)->slot_count)
        return false;
    atomic_fetch_add(&state_of(ring)->asked_each[from],
                     (bytes + slots - 1) / slots);
    atomic_store(&state_of(ring)->has_debt, true);
    return true;
}

bool
evict_is_waiting(const struct ring *ring)
{
    return atomic_load(&state_of(ring)->has_debt);
}

void
evict_ship(struct worker *worker)
{
    struct ring *ring = worker_ring(worker);
    struct store_pressure pressure;

    if (!ring_is_joined(ring) || ring_view_map(ring_view(ring)) == NULL) return;
    if (UNLIKELY(atomic_load(&state_of(ring)->stale_ticks) > 0))
        atomic_store(&worker_shared(worker)->has_overfull_slots, false);
    if (UNLIKELY(worker_shared(worker)->awaits_division)) return;
    pressure =
        store_relieve(ring_view(ring)->store, worker_env(worker)->wall_ms);
    if (pressure.evicted_bytes > 0) share_evictions(worker, &pressure);
    share_shortage(worker, pressure.short_bytes);
    if (evict_is_waiting(ring)) worker_request_steps(worker);
}

static bool
may_count(const struct worker *worker)
{
    const struct ring *ring = worker_ring(worker);

    return ring_is_joined(ring) && ring_view_map(ring_view(ring)) != NULL &&
           !worker_shared(worker)->awaits_division;
}

/* Debts are paid by fresh figures, so a census comes first. */
static bool
evict_step(struct worker *worker)
{
    struct ring *ring = worker_ring(worker);

    if (!may_count(worker)) return false;
    if (evict_is_waiting(ring)) begin_census(worker);
    count_slots(ring, CENSUS_SLOTS);
    if (state_of(ring)->uncounted > 0) return true;
    if (evict_is_waiting(ring)) pay_debts(worker);
    return evict_is_waiting(ring);
}

void
evict_second(struct worker *worker)
{
    if (may_count(worker)) begin_census(worker);
}

/* Two workers may race here. Worker 0 then corrects it in its next turn. */
static bool
apply_delays(struct worker *worker)
{
    const struct evictions *evictions = state_of(worker_ring(worker));
    struct log *log = atomic_load(&worker_shared(worker)->log);
    bool has_any = false;

    for (uint32_t i = 1; i < RING_NUMBERS && !has_any; i++)
        has_any = evictions->delay_until_ms[i] > worker_env(worker)->now_ms;
    if (log != NULL) log_wait_for_peer(log, has_any);
    return has_any;
}

static bool
take_delay(struct worker *worker, uint32_t from, uint8_t is_on)
{
    struct evictions *evictions = state_of(worker_ring(worker));

    if (is_on > 1) return false;
    evictions->delay_until_ms[from] =
        is_on ? worker_env(worker)->now_ms + DELAY_MS : 0;
    (void)apply_delays(worker);
    evictions->has_delays = true;
    return true;
}

void
evict_pace_writes(struct worker *worker, struct log *log, bool is_behind)
{
    const struct ring *ring = worker_ring(worker);
    struct evictions *evictions = state_of(ring);
    int64_t now_ms = worker_env(worker)->now_ms;
    struct log_stats stats;
    uint8_t is_on;

    if (UNLIKELY(evictions->has_delays)) {
        evictions->has_delays = false;
        if (apply_delays(worker)) evictions->has_delays = true;
    }
    if (LIKELY(!is_behind && evictions->pressure.state == BACKPRESSURE_OFF))
        return;
    log_stats(log, &stats);
    is_on = backpressure_step(&evictions->pressure, is_behind, &stats, now_ms);
    if (is_on ? now_ms < evictions->renew_ms : evictions->renew_ms == 0) return;
    evictions->renew_ms = is_on ? now_ms + RENEW_MS : 0;
    for (uint32_t i = 1; ring_is_joined(ring) && i < RING_NUMBERS; i++) {
        if (i != ring_view(ring)->self)
            (void)send_request(worker, i, FRAME_EVICT_KEYS,
                               bytes_of(&is_on, 1));
    }
}

bool
evict_keys_frame(struct worker *worker, struct bus_link *link,
                 struct bytes payload)
{
    struct frame answer = {.type = FRAME_EVICT_KEYS,
                           .payload = bytes_of("", 0)};

    if (payload.size == 0) {
        atomic_fetch_add(&state_of(worker_ring(worker))->lists_answered, 1);
        return true;
    }
    if (payload.size == 1)
        return take_delay(worker, link->number, (uint8_t)payload.data[0]);
    if (!nominees_evict(worker_shared(worker)->store, payload,
                        worker_env(worker)->wall_ms))
        return false;
    bus_write(worker, link, &answer, false);
    return true;
}

bool
evict_awaits_answer(struct worker *worker)
{
    const struct evictions *evictions = state_of(worker_ring(worker));

    return worker_env(worker)->now_ms < evictions->answer_due_ms &&
           atomic_load(&evictions->lists_answered) < evictions->lists_sent;
}

void
evict_ask_for_keys(struct worker *worker, struct bytes nominees)
{
    struct ring *ring = worker_ring(worker);
    struct buf *out = &worker_bus(worker)->scratch;

    if (!ring_is_joined(ring) || ring_view_map(ring_view(ring)) == NULL) return;
    begin_census(worker);
    count_slots(ring, UINT32_MAX);
    if (!evict_awaits_answer(worker)) /* discount lost and late answers */
        state_of(ring)->lists_sent = state_of(ring)->lists_answered;
    state_of(ring)->answer_due_ms = worker_env(worker)->now_ms + ANSWER_MS;
    for (uint32_t i = 1; i < state_of(ring)->fellow_end; i++) {
        struct wire_reader reader = wire_reader(nominees);
        struct store_key key;

        /* The census may predate the news of who leads. */
        if (i == ring_view(ring)->self) continue;
        out->used = 0;
        while (nominees_next(&reader, &key)) {
            if (ring_primary(ring, key.slot) == i) nominees_put(out, &key);
        }
        if (out->used > 0 &&
            send_request(worker, i, FRAME_EVICT_KEYS, buf_bytes(out)))
            state_of(ring)->lists_sent++;
    }
}

bool
evict_ask_for_bytes(struct worker *worker, uint64_t bytes)
{
    struct ring *ring = worker_ring(worker);
    const struct evictions *evictions = state_of(ring);

    if (!ring_is_joined(ring) || ring_view_map(ring_view(ring)) == NULL)
        return false;
    begin_census(worker);
    count_slots(ring, UINT32_MAX);
    ask_others(worker, bytes, evictions->keys);
    return evictions->keys > evictions->fellows[ring_view(ring)->self].keys;
}

static void
warn_of_low_limit(struct ring *ring)
{
    const struct store *store = ring_shared(ring)->store;
    int64_t limit = ring_setting(ring, SETTING_MAXMEMORY);
    int64_t overhead = store_used_bytes(store) - store_data_bytes(store);

    if (limit == 0 || limit > overhead || limit == state_of(ring)->warned_limit)
        return;
    state_of(ring)->warned_limit = limit;
    log_line(LOG_LEVEL_WARNING,
             "maxmemory is %lld bytes, but this node uses %lld MiB apart from "
             "its keys, so writes get OOM; raise maxmemory",
             (long long)limit, (long long)(overhead >> 20) + 1);
}

void
evict_note_new_policy(struct node *node)
{
    if (node_ring(node) == NULL) return;
    atomic_store(&state_of(node_ring(node))->stale_ticks, GOSSIP_TICKS);
    atomic_store(&node_shared(node)->has_overfull_slots, false);
}

void
evict_note_ring_limit(struct worker *worker, int64_t old_bytes)
{
    int64_t bytes =
        settings_int(worker_shared(worker)->settings, SETTING_MAXMEMORY);

    if (old_bytes > 0 && (bytes == 0 || bytes > old_bytes))
        evict_note_new_policy(worker_node(worker));
}

static void
evict_tick(struct worker *worker)
{
    struct evictions *evictions = state_of(worker_ring(worker));
    uint32_t i;

    for (i = 1; i < evictions->fellow_end; i++)
        evictions->fellows[i].credit /= 2;
    /* A division may meet a lowered limit without any eviction. */
    if (!worker_shared(worker)->awaits_division)
        store_step_limit(worker_shared(worker)->store);
    warn_of_low_limit(worker_ring(worker));
    if (atomic_load(&evictions->stale_ticks) > 0)
        atomic_fetch_sub(&evictions->stale_ticks, 1);
    /* A refusal ends as soon as the news has arrived. */
    if (atomic_load(&worker_shared(worker)->has_overfull_slots))
        overfull_second(worker);
}

/* ---- life ---- */

void
evict_join(struct ring *ring)
{
    struct store_evict_hooks hooks = {may_evict, ring};

    store_set_evict_hooks(ring_shared(ring)->store, &hooks);
}

static int64_t
deadline_ms(const struct worker *worker)
{
    return evict_is_waiting(worker_ring(worker))
               ? worker_env(worker)->now_ms + 1
               : INT64_MAX;
}

const struct service evict_service = {
    .id = SERVICE_EVICT,
    .node_bytes = sizeof(struct evictions),
    .tick = evict_tick,
    .step = evict_step,
    .deadline_ms = deadline_ms,
};
