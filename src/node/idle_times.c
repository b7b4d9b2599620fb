#include "node/idle_times.h"

#include "base/hash.h"
#include "base/memory.h"
#include "node/links/bus.h"
#include "node/services/service/api.h"
#include "node/services/service/mail.h"
#include "redis/command/txn/nested.h"
#include "storage/store/read_marks.h"

enum {
    DEMAND_MS = 60 * 1000,  /* after a client's last command */
    SERVICE_MS = 10 * 1000, /* after a peer's last letter */
    TRUST_MS = SERVICE_MS - 1000,
    RENEW_MS = 2000,
    RETRY_MS = 20,
    REPEAT_MS = 50,     /* between steps of later fetches, over all peers */
    WAIT_MS = 2000,     /* of a command, at most */
    HANDOVER_MS = 1000, /* for a former owner to learn of the new map */
};

enum kind { QUESTION, ANSWER, NOTICE };
enum { FLAG_DEMAND = 1, FLAG_COMPLETE = 2 };

struct peer {
    uint64_t shared, next_shared; /* hashes of the common slots; 0: none */
    uint64_t period;
    uint32_t cursor, serial;
    uint32_t repeat; /* the cursor of later fetches */
    int64_t asked_ms, due_ms, trusted_until_ms;
    int64_t started_ms, heard_ms;
    uint8_t flags; /* of its last letter */
};

struct idle_times {
    _Atomic int64_t demand_until_ms;
    _Atomic int64_t open_ms; /* commands wait until then */
    /* The rest is worker 0's. */
    struct peer *peers; /* owned; by node number */
    uint32_t peer_count;
    uint64_t map_hash, period;
    int64_t started_ms, handed_over_ms, fetch_until_ms, report_until_ms;
    uint8_t flags;
};

static struct idle_times *
state_of(const struct node *node)
{
    return node_state(node, SERVICE_IDLE_TIMES);
}

/* Valid until the next call. */
static struct peer *
peer_of(struct idle_times *times, uint32_t node)
{
    if (node >= times->peer_count)
        times->peers =
            mem_must_array(times->peers, node + 1, sizeof(struct peer));
    while (times->peer_count <= node)
        times->peers[times->peer_count++] = (struct peer){0};
    return &times->peers[node];
}

static struct buf
begin_letter(const struct worker *worker, enum kind kind, uint8_t flags)
{
    struct buf letter = {0};

    wire_put_u16(&letter, mail_own_node(worker));
    wire_put_u8(&letter, (uint8_t)kind);
    wire_put_u8(&letter, flags);
    return letter;
}

/* Frees the letter. */
static bool
post(struct worker *worker, uint32_t node, struct buf letter)
{
    bool is_sent = mail_send(worker, (struct mail_address){(uint16_t)node, 0},
                             MAIL_IDLE_TIMES, buf_bytes(&letter));

    buf_deinit(&letter);
    return is_sent;
}

/* ---- commands ---- */

bool
idle_times_postpone(const struct worker *worker)
{
    const struct idle_times *times = state_of(worker_node(worker));

    return worker_env(worker)->now_ms < times->open_ms &&
           worker_env(worker)->now_ms < times->demand_until_ms;
}

/* The turn does not change if the nest cannot suspend its script. */
static void
suspend_script(struct worker *worker, struct cmd_call *call)
{
    uint64_t turns;

    do {
        turns = worker_turns(worker);
    } while (nested_wait(call) == NESTED_DONE &&
             turns != worker_turns(worker) && idle_times_postpone(worker));
}

bool
idle_times_await(struct cmd_call *call)
{
    struct worker *worker = worker_of_call(call);
    _Atomic int64_t *until_ms = &state_of(worker_node(worker))->demand_until_ms;
    int64_t now_ms = call->env->now_ms;

    if (worker_bus(worker) == NULL) return false;
    if (atomic_exchange(until_ms, now_ms + DEMAND_MS) <= now_ms)
        (void)post(worker, mail_own_node(worker),
                   begin_letter(worker, NOTICE, 0));
    if (!idle_times_postpone(worker)) return false;
    if (call->nest != NULL) {
        suspend_script(worker, call);
        return false;
    }
    /* The node's own calls have no session. */
    if (worker_running(worker) == NULL ||
        call->client != &worker_running(worker)->client)
        return false;
    worker_postpone(worker, worker_running(worker));
    cmd_defer(call, CMD_FETCHING);
    return true;
}

/* ---- fetching ---- */

/* A node that gives up a slot drops its marks with the keys. */
static void
follow_map(struct worker *worker, const struct ring_map *map)
{
    struct idle_times *times = state_of(worker_node(worker));
    uint32_t self = mail_own_node(worker), slots = ring_map_slot_count(map);

    for (uint32_t slot = 0; slot < slots; slot++) {
        const struct ring_list *list = ring_map_list(map, slot);

        if (!ring_list_owns(list, self)) continue;
        for (uint32_t i = 0; i < list->count; i++)
            peer_of(times, list->owners[i])->next_shared += hash_mix(slot, 1);
    }
    for (uint32_t node = 0; node < times->peer_count; node++) {
        struct peer *peer = &times->peers[node];

        if (peer->shared != peer->next_shared) {
            if (peer->shared != 0 || (node == self && times->map_hash != 0))
                times->handed_over_ms =
                    worker_env(worker)->now_ms + HANDOVER_MS;
            *peer = (struct peer){.shared = peer->next_shared,
                                  .serial = peer->serial + 1,
                                  .heard_ms = worker_env(worker)->now_ms};
        }
        peer->next_shared = 0;
    }
    times->map_hash = ring_map_hash(map);
}

static bool
has_marks_of(const struct peer *peer, int64_t now_ms)
{
    return peer->cursor == READ_MARKS_END && now_ms < peer->trusted_until_ms;
}

static void
ask(struct worker *worker, uint32_t node, struct peer *peer)
{
    struct buf letter =
        begin_letter(worker, QUESTION, state_of(worker_node(worker))->flags);

    wire_put_u32(&letter, ++peer->serial);
    wire_put_u64(&letter, peer->period);
    wire_put_u32(&letter,
                 peer->cursor == READ_MARKS_END ? peer->repeat : peer->cursor);
    peer->asked_ms = worker_env(worker)->now_ms;
    if (post(worker, node, letter)) peer->due_ms = peer->asked_ms + RENEW_MS;
}

/* Return the last time at which the peer may have read a key unnoticed. */
static int64_t
review_peer(struct peer *peer, uint32_t health, int64_t now_ms)
{
    if (!(health & PEER_REACHABLE)) { /* its reports are being lost */
        peer->period = peer->cursor = peer->flags = 0;
        peer->due_ms = 0;
        peer->serial++;
        if (health & (PEER_SILENT | PEER_DOWN)) return peer->heard_ms;
    }
    peer->heard_ms = now_ms;
    return has_marks_of(peer, now_ms) ? peer->started_ms : INT64_MAX;
}

/* Tell the store what it lacks. Return true if nothing more can be fetched. */
static bool
review_owners(struct worker *worker)
{
    struct idle_times *times = state_of(worker_node(worker));
    int64_t now_ms = worker_env(worker)->now_ms,
            unseen_ms = times->handed_over_ms;
    bool is_complete = true;

    for (uint32_t node = 0; node < times->peer_count; node++) {
        struct peer *peer = &times->peers[node];
        uint32_t health =
            ring_view_health(ring_view(worker_ring(worker)), node);
        int64_t read_ms = review_peer(peer, health, now_ms);

        if (peer->shared == 0 || node == mail_own_node(worker)) continue;
        if (read_ms > unseen_ms) unseen_ms = read_ms;
        is_complete &= read_ms != INT64_MAX || !(health & PEER_REACHABLE);
    }
    read_marks_set_sharing(worker_shared(worker)->store,
                           now_ms < times->report_until_ms, unseen_ms);
    return is_complete;
}

/* Return true if all reachable nodes have their marks. `raised` has the flags
 * that are new. */
static bool
write_to_peers(struct worker *worker, uint32_t raised)
{
    struct idle_times *times = state_of(worker_node(worker));
    int64_t now_ms = worker_env(worker)->now_ms;
    bool has_demand = times->flags & FLAG_DEMAND, are_complete = true;

    for (uint32_t i = 0; i < worker_peer_count(worker); i++) {
        uint32_t node = worker_peer(worker, i).number;
        struct peer *peer = peer_of(times, node);

        if (node == 0 || worker_peer(worker, i).is_gone ||
            !(ring_view_health(ring_view(worker_ring(worker)), node) &
              PEER_REACHABLE))
            continue;
        if (raised & FLAG_DEMAND) {
            peer->flags &= FLAG_DEMAND;
            peer->due_ms = 0;
        }
        if (now_ms >= peer->due_ms &&
            (has_demand ||
             (peer->shared != 0 && now_ms < times->fetch_until_ms))) {
            ask(worker, node, peer);
        } else if ((raised & FLAG_COMPLETE) && (peer->flags & FLAG_DEMAND)) {
            (void)post(worker, node,
                       begin_letter(worker, NOTICE, times->flags));
        }
        are_complete &= has_demand && (peer->flags & FLAG_COMPLETE);
    }
    return are_complete;
}

static void
idle_times_tick(struct worker *worker)
{
    struct idle_times *times = state_of(worker_node(worker));
    const struct ring_map *map;
    int64_t now_ms = worker_env(worker)->now_ms;
    uint32_t before = times->flags;

    if (worker_ring(worker) == NULL) return;
    map = ring_view_map(ring_view(worker_ring(worker)));
    if (times->started_ms == 0) times->started_ms = now_ms;
    if (map != NULL && ring_map_hash(map) != times->map_hash)
        follow_map(worker, map);
    times->flags = (now_ms < times->demand_until_ms ? FLAG_DEMAND : 0) |
                   (review_owners(worker) ? FLAG_COMPLETE : 0);
    if (write_to_peers(worker, times->flags & ~before) &&
        (times->flags & FLAG_COMPLETE)) {
        times->open_ms = 0;
    } else if (!(times->flags & FLAG_DEMAND)) {
        times->open_ms = INT64_MAX;
    } else if (times->open_ms == 0 || times->open_ms == INT64_MAX) {
        times->open_ms = now_ms + WAIT_MS;
    }
}

/* ---- letters ---- */

/* Reports begin before the marks are read, so that no read falls between. */
static void
on_question(struct worker *worker, uint32_t node, struct wire_reader *reader)
{
    struct idle_times *times = state_of(worker_node(worker));
    int64_t now_ms = worker_env(worker)->now_ms;
    uint32_t serial = wire_u32(reader);
    uint64_t period = wire_u64(reader);
    uint32_t cursor = wire_u32(reader);
    const struct ring_map *map = ring_view_map(ring_view(worker_ring(worker)));
    struct buf marks = {0}, letter;

    if (reader->is_bad) return;
    if (now_ms >= times->report_until_ms)
        times->period =
            hash_mix(times->period, (uint64_t)worker_env(worker)->wall_ms);
    times->report_until_ms = now_ms + SERVICE_MS;
    idle_times_tick(worker);
    if (period != times->period) cursor = 0;
    /* A node that is starting has served no read. */
    if (map == NULL || worker_is_reading(worker)) cursor = READ_MARKS_END;
    cursor = read_marks_write(worker_shared(worker)->store, cursor, map, node,
                              &marks);
    letter = begin_letter(worker, ANSWER, times->flags);
    wire_put_u32(&letter, serial);
    wire_put_u64(&letter, times->period);
    wire_put_u32(&letter, cursor);
    wire_put_u64(&letter, (uint64_t)(now_ms - times->started_ms));
    wire_put_raw(&letter, buf_bytes(&marks));
    buf_deinit(&marks);
    (void)post(worker, node, letter);
}

/* Reports are dropped in a burst of reads, at a locked slot and in a failover.
 * So the fetch repeats slowly. */
static void
merge_again(struct worker *worker, struct peer *peer, uint32_t next,
            struct bytes marks)
{
    struct store *store = worker_shared(worker)->store;
    uint64_t pause_ms = (uint64_t)REPEAT_MS * worker_peer_count(worker);

    if (!read_marks_are_in_step(store, marks)) return;
    if (read_marks_merge(store, marks)) peer->repeat = next;
    if (peer->repeat == READ_MARKS_END) {
        peer->repeat = 0;
    } else if (pause_ms < RENEW_MS) {
        peer->due_ms = peer->asked_ms + (int64_t)pause_ms;
    }
}

static void
on_answer(struct worker *worker, struct peer *peer, struct wire_reader *reader)
{
    int64_t now_ms = worker_env(worker)->now_ms;
    uint32_t serial = wire_u32(reader);
    uint64_t period = wire_u64(reader);
    uint32_t next = wire_u32(reader);
    uint64_t uptime_ms = wire_u64(reader);

    if (reader->is_bad || serial != peer->serial) return;
    if (period != peer->period) {
        peer->period = period;
        peer->cursor = 0;
    }
    peer->started_ms = now_ms - (int64_t)min_u64(uptime_ms, (uint64_t)now_ms);
    peer->trusted_until_ms = peer->asked_ms + TRUST_MS;
    /* Keys count as used when loading ends. */
    if (peer->shared == 0 || worker_is_reading(worker)) {
        peer->cursor = READ_MARKS_END;
    } else if (peer->cursor == READ_MARKS_END) {
        merge_again(worker, peer, next, wire_rest(reader));
    } else if (next > peer->cursor &&
               read_marks_merge(worker_shared(worker)->store,
                                wire_rest(reader))) {
        peer->cursor = next;
        if (next != READ_MARKS_END) peer->due_ms = now_ms;
    } else {
        peer->due_ms = now_ms + RETRY_MS;
    }
}

static void
idle_times_on_letter(struct worker *worker, const struct letter *letter)
{
    struct idle_times *times = state_of(worker_node(worker));
    struct wire_reader reader = wire_reader(letter->payload);
    uint32_t node = wire_u16(&reader), kind = wire_u8(&reader);
    uint8_t flags = wire_u8(&reader);

    if (reader.is_bad || node >= RING_NUMBERS || worker_index(worker) != 0 ||
        worker_bus(worker) == NULL)
        return;
    peer_of(times, node)->flags = flags;
    if (flags & FLAG_DEMAND)
        times->fetch_until_ms = worker_env(worker)->now_ms + SERVICE_MS;
    if (kind == QUESTION) {
        on_question(worker, node, &reader);
        return;
    }
    if (kind == ANSWER) on_answer(worker, peer_of(times, node), &reader);
    idle_times_tick(worker);
}

static void
release(struct node *node)
{
    mem_free(state_of(node)->peers);
}

const struct service idle_times_service = {
    .id = SERVICE_IDLE_TIMES,
    .node_bytes = sizeof(struct idle_times),
    .tick = idle_times_tick,
    .mail = {MAIL_IDLE_TIMES},
    .letter = idle_times_on_letter,
    .release = release,
};
