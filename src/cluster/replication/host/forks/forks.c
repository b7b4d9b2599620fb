#include "cluster/replication/host/forks/forks.h"

#include "base/timing.h"
#include "cluster/replication/host/directory.h"
#include "cluster/replication/host/durable.h"
#include "cluster/replication/host/forks/check.h"
#include "cluster/replication/host/forks/hint_log.h"
#include "cluster/replication/host/forks/locked_cells.h"
#include "cluster/replication/host/forks/own_writes.h"
#include "cluster/replication/host/forks/peer_writes.h"
#include "cluster/replication/host/forks/urgent.h"
#include "cluster/replication/host/guard.h"
#include "cluster/replication/host/local_set.h"
#include "cluster/replication/host/upkeep.h"
#include "cluster/replication/repair/changes.h"
#include "storage/store/eviction/policy.h"
#include "storage/store/merge/receipts.h"
#include "storage/store/merge/resets.h"
#include "storage/store/merge/traces.h"
#include "storage/store/moving.h"

struct waiting_answer {
    struct cells_message question; /* without its cells */
    struct buf locked;             /* those that the sender must keep */
    uint16_t node;
    struct rset_ticket ticket; /* index 0: it waits for no commit */
    uint64_t run, log_position;
    int64_t until_ms;
};

void
forks_begin(struct local_set *local)
{
    struct rset_info info = rset_info(local->log);

    durable_begin(local->sets);
    local->has_changed = local->has_provisional = true;
    if (info.has_tenure) {
        rset_withhold(local->log, true, info.tenure);
    } else {
        rset_fork(local->log);
        local->sets->peer_writes.is_recovered = false;
    }
    guard_note_due(local->sets);
}

void
forks_note(struct sets *sets, uint32_t slot, uint64_t term)
{
    delivery_note(&sets->sloppy.keys, slot, term);
    sets->status.has_undelivered = true;
}

uint64_t
forks_log_position(struct sets *sets)
{
    guard_commit(sets);
    return sets->durable != NULL ? sets->durable->awaited : 0;
}

bool
forks_is_logged(const struct sets *sets, uint64_t log_position)
{
    return sets->durable == NULL || sets->durable->synced >= log_position;
}

/* ---- Answers ---- */

static void
send_answer(struct sets *sets, uint16_t node, uint64_t id, enum cells_kind kind)
{
    sets->sloppy.keys_host.links.send(
        sets, node, &(struct cells_message){.kind = kind, .id = id});
}

/* The answer takes over `locked`. */
static void
answer_later(struct sets *sets, uint16_t node,
             const struct cells_message *question,
             const struct local_set *committer, struct buf locked)
{
    struct waiting_answer answer = {
        .question = *question,
        .locked = locked,
        .node = node,
        .log_position = forks_log_position(sets),
        .until_ms = sets->time.now_ms + HANDOFF_ANSWER_MS,
    };

    answer.question.cells = bytes_of(NULL, 0);
    if (committer != NULL) {
        struct rset_info info = rset_info(committer->log);

        answer.run = committer->run;
        answer.ticket = (struct rset_ticket){info.repairs, info.position.index};
    }
    buf_must_add(&sets->sloppy.answers, &answer, sizeof(answer));
}

/* A batch waits for its commit only so that its sender slows down. */
static enum rset_outcome
outcome_of(const struct sets *sets, const struct waiting_answer *answer)
{
    const struct set_view *view = sets_view(sets, answer->question.set);
    const struct local_set *local = view != NULL ? view->local : NULL;
    uint64_t copies = 0;

    if (!forks_is_logged(sets, answer->log_position)) return RSET_PENDING;
    if (answer->ticket.index == 0) return RSET_COMMITTED;
    if (local == NULL || local->run != answer->run ||
        rset_info(local->log).tenure != answer->question.term)
        return RSET_SUPERSEDED;
    if (answer->question.kind == CELLS_BATCH &&
        rset_outage(local->log).acting == local->self)
        return RSET_COMMITTED;
    if (answer->question.kind == CELLS_CONFIRM)
        copies = min_u64(answer->question.copies, ring_set_voters(local->set));
    return rset_outcome(local->log, answer->ticket, (uint32_t)copies);
}

static void
send_taken(struct sets *sets, const struct waiting_answer *answer)
{
    struct cells_message message = answer->question;

    CHECK_RULES(forks_check_taken(sets, &answer->question, answer->ticket,
                                  answer->log_position));
    message.kind = CELLS_TAKEN;
    message.cells = buf_bytes(&answer->locked);
    sets->sloppy.keys_host.links.send(sets, answer->node, &message);
}

void
forks_answer(struct sets *sets)
{
    struct buf *waiting = &sets->sloppy.answers;
    struct waiting_answer *all = (void *)waiting->data;
    size_t kept = 0;

    if (waiting->used == 0 || durable_is_saving(sets)) return;
    for (size_t i = 0; i < waiting->used / sizeof(*all); i++) {
        enum rset_outcome outcome = outcome_of(sets, &all[i]);

        if (outcome == RSET_PENDING && sets->time.now_ms < all[i].until_ms) {
            all[kept++] = all[i];
            continue;
        }
        if (outcome == RSET_COMMITTED) {
            send_taken(sets, &all[i]);
        } else {
            send_answer(sets, all[i].node, all[i].question.id, CELLS_REFUSED);
        }
        buf_deinit(&all[i].locked);
    }
    waiting->used = kept * sizeof(*all);
}

void
forks_free_answers(struct sets *sets)
{
    struct waiting_answer *all = (void *)sets->sloppy.answers.data;

    for (size_t i = 0; i < sets->sloppy.answers.used / sizeof(*all); i++)
        buf_deinit(&all[i].locked);
    buf_deinit(&sets->sloppy.answers);
}

/* ---- Taking cells ---- */

static bool
has_all_slots(const struct local_set *local, struct bytes cells)
{
    const struct sets *sets = local->sets;
    const struct ring_sets *table =
        generation_view(&sets->present, local->set->id) != NULL
            ? sets->present.table
            : sets->before.table;
    struct wire_reader reader = wire_reader(cells);
    struct cell cell;

    while (!wire_is_done(&reader) &&
           cell_read(&reader, sets->config.store, &cell)) {
        if (ring_sets_of_slot(table, cell.key.slot) != local->set) return false;
    }
    return true;
}

/* A cell that can never merge would block its sender's deliveries for ever. Its
 * age proves nothing, since the ring may have been stopped. So it goes only
 * after joins have kept failing for minutes. */
static bool
gives_up(struct sets *sets, const struct cell *cell, struct stamp since)
{
    enum { PAUSE_MS = 60 * 1000, PATIENCE_MS = 5 * 60 * 1000 };
    struct sloppy *sloppy = &sets->sloppy;
    int64_t now_ms = sets->time.now_ms;

    if (now_ms >= sloppy->failing_until_ms) sloppy->failing_since_ms = now_ms;
    sloppy->failing_until_ms = now_ms + PAUSE_MS;
    return now_ms - sloppy->failing_since_ms >= PATIENCE_MS &&
           cell_give_up(
               sets->config.store, cell, since,
               stamp_next(STAMP_NEVER, sets_stamp_ms(sets) - PATIENCE_MS, 0));
}

/* Join one cell into the keys, and add the result to `entry` unless that is
 * NULL. */
static bool
join_cell(struct local_set *local, const struct cell *cell, struct stamp since,
          struct buf *entry)
{
    struct sets *sets = local->sets;
    struct store *store = sets->config.store;
    uint32_t slot = cell->key.slot;
    bool is_floor = cell->record.kind == RECORD_FLOOR, is_joined;
    bool has_changed;
    uint64_t digest, tombstones, receipt;

    CHECK_RULES(forks_check_write(sets, local, slot));
    store_lock(store, slot);
    digest = store_digest(store, slot);
    tombstones = store_tombstone_digest(store, slot);
    is_joined = (entry != NULL ? cell_join_at_primary : cell_join)(
        store, cell, since, sets->time.wall_ms);
    if (!is_joined && entry != NULL) is_joined = gives_up(sets, cell, since);
    has_changed = digest != store_digest(store, slot) ||
                  tombstones != store_tombstone_digest(store, slot);
    /* Clients that track the key may not have heard of the write itself. */
    if (has_changed)
        store_report_loss(store, is_floor ? LOSS_FLOOR_REPAIRED : LOSS_REPAIRED,
                          &cell->key);
    if (entry != NULL && has_changed) {
        if (is_floor) {
            record_write(entry, &cell->record);
        } else if (!changes_put_key(entry, store, slot, cell->key.hash)) {
            local->is_damaged = true;
        }
    }
    if (!is_floor && since.bits != SINCE_EVER.bits &&
        receipts_add(store, &cell->key, cell_newest(cell), &receipt) &&
        entry != NULL)
        local->is_damaged |= !changes_put_key(entry, store, slot, receipt);
    store_unlock(store, slot);
    return is_joined;
}

/* Add the keys of these hashes to `entry`, unless that is NULL. */
static void
put_keys(struct local_set *local, uint32_t slot, const struct buf *changed,
         struct buf *entry)
{
    const uint64_t *hashes = (const void *)changed->data;

    for (size_t i = 0; entry != NULL && i < changed->used / sizeof(*hashes);
         i++)
        local->is_damaged |=
            !changes_put_key(entry, local->sets->config.store, slot, hashes[i]);
}

/* Followers must get the counters that outlive a flush before its floor. */
static bool
join_flush(struct local_set *local, const struct cell *floor,
           struct stamp since, struct buf *entry)
{
    struct store *store = local->sets->config.store;
    struct buf changed = {0};
    bool is_ok = true;

    if (entry != NULL && since.bits != SINCE_EVER.bits) {
        store_lock(store, floor->key.slot);
        is_ok = resets_spare_slot(store, &floor->record,
                                  local->sets->time.wall_ms, &changed);
        put_keys(local, floor->key.slot, &changed, entry);
        store_unlock(store, floor->key.slot);
        buf_deinit(&changed);
    }
    return is_ok && join_cell(local, floor, since, entry);
}

/* evicted-through then keeps out late copies of the older writes. */
static void
put_marker(struct local_set *local, const struct record *floor,
           struct stamp since, struct buf *entry)
{
    struct store *store = local->sets->config.store;
    struct buf changed = {0};

    store_lock(store, floor->slot);
    traces_put_marker(store, store, floor, since, local->sets->time.wall_ms,
                      &changed);
    store_raise_evicted(store, floor->slot, floor->stamp);
    put_keys(local, floor->slot, &changed, entry);
    if (entry != NULL) changes_put_stamps(entry, store, floor->slot);
    store_unlock(store, floor->slot);
    buf_deinit(&changed);
}

/* The sender has evicted under its own policy, and has not seen these keys. */
static bool
join_evictions(struct local_set *local, const struct cell *floor,
               struct stamp since, struct buf *entry)
{
    struct store *store = local->sets->config.store;
    bool is_admitted, is_joined = true;
    struct buf tombstones = {0};
    struct wire_reader reader;
    struct record record = floor->record;
    struct cell cell;

    record.slot = floor->key.slot;
    store_lock(store, floor->key.slot);
    is_admitted = traces_admit_floor(store, &record, &tombstones);
    store_unlock(store, floor->key.slot);
    reader = wire_reader(buf_bytes(&tombstones));
    while (!wire_is_done(&reader) && cell_read(&reader, store, &cell))
        is_joined &= join_cell(local, &cell, since, entry);
    buf_deinit(&tombstones);
    if (is_joined && !is_admitted) put_marker(local, &record, since, entry);
    return is_joined && (!is_admitted || join_cell(local, floor, since, entry));
}

/* The cells of locked keys go to `locked` instead. */
static bool
join_into_keys(struct local_set *local, const struct cells_message *message,
               uint64_t term, struct buf *locked)
{
    struct sets *sets = local->sets;
    struct buf *entry =
        rset_info(local->log).has_tenure ? &sets->changes : NULL;
    struct wire_reader reader = wire_reader(message->cells);
    bool is_joined = true;
    struct cell cell;

    forks_begin(local);
    delivery_require(&sets->sloppy.keys, message->copies);
    sets->changes.used = 0;
    wire_put_u8(&sets->changes, 0);
    while (!wire_is_done(&reader) &&
           cell_read(&reader, sets->config.store, &cell)) {
        forks_note(sets, cell.key.slot, term); /* its delivery ends the fork */
        if (locked_cells_refuse(local, &cell, message->since)) {
            cell_write(locked, cell.oldest, &cell.record);
            continue;
        }
        if (traces_is_floor(&cell.record)) {
            is_joined &= join_evictions(local, &cell, message->since, entry);
        } else if (cell.record.kind == RECORD_FLOOR) {
            is_joined &= join_flush(local, &cell, message->since, entry);
        } else {
            is_joined &= join_cell(local, &cell, message->since, entry);
        }
    }
    if (entry != NULL && entry->used > 1)
        (void)local_set_append(local, NULL, bytes_of(NULL, 0),
                               buf_bytes(entry));
    return is_joined;
}

static void
take_hints(struct sets *sets, uint16_t node,
           const struct cells_message *message, uint64_t term)
{
    if (hint_log_join(sets, message, term)) {
        answer_later(sets, node, message, NULL, (struct buf){0});
    } else {
        send_answer(sets, node, message->id, CELLS_LACKING);
    }
}

/* The cells of locked keys become this node's hints. */
static bool
join_or_keep(struct local_set *local, struct cells_message message)
{
    struct buf locked = {0};
    bool is_joined = join_into_keys(local, &message, message.term, &locked);

    message.cells = buf_bytes(&locked);
    if (locked.used > 0)
        is_joined &= hint_log_join(local->sets, &message, message.term);
    buf_deinit(&locked);
    return is_joined;
}

/* An owner that follows a primary, or has no keys, is only a stand-in. */
static void
take_copy(struct sets *sets, uint16_t node, const struct cells_message *message)
{
    const struct set_view *view = generation_view(&sets->present, message->set);
    struct local_set *local = view != NULL ? view->local : NULL;
    struct rset_outage outage = {.acting = RSET_NO_OWNER};

    if (local != NULL) outage = rset_outage(local->log);
    if (outage.acting == RSET_NO_OWNER || outage.holder != RSET_NO_OWNER ||
        !outage.has_keys || !has_all_slots(local, message->cells)) {
        if (sets->disk == RSET_DISK_FREE &&
            forks_make_room(sets, message->cells.size)) {
            take_hints(sets, node, message, message->term);
        } else {
            send_answer(sets, node, message->id, CELLS_REFUSED);
        }
    } else if (join_or_keep(local, *message)) {
        answer_later(sets, node, message, NULL, (struct buf){0});
    } else {
        send_answer(sets, node, message->id, CELLS_LACKING);
    }
}

static void
take_others_hints(struct sets *sets, uint16_t node,
                  const struct cells_message *message)
{
    if (sets->disk == RSET_DISK_FREE &&
        hint_store_fits(&sets->sloppy.hint_store, message->cells.size)) {
        take_hints(sets, node, message, message->term);
    } else {
        send_answer(sets, node, message->id, CELLS_LACKING);
    }
}

/* Cells become hints in two cases. A fork keeps its own if its primary has
 * sealed the set, whatever their size. An owner that acts without keys keeps
 * other nodes' hints. */
static void
take_batch(struct local_set *local, uint16_t node,
           const struct cells_message *message)
{
    struct sets *sets = local->sets;
    struct rset_info info = rset_info(local->log);
    struct rset_outage outage = rset_outage(local->log);
    bool is_primary = info.has_tenure && info.tenure == message->term;
    bool is_acting = !info.has_tenure && local->acting_term != 0 &&
                     local->acting_term == message->term &&
                     outage.acting == local->self;
    struct buf locked = {0};

    if (is_primary && !outage.may_append) {
        send_answer(sets, node, message->id, CELLS_SEALED);
    } else if (node == sets->self && local->sealed_term == message->term) {
        take_hints(sets, node, message, 0);
    } else if (is_acting && !outage.has_keys) {
        take_others_hints(sets, node, message);
    } else if ((is_primary || is_acting) &&
               has_all_slots(local, message->cells) &&
               join_into_keys(local, message, 0, &locked)) {
        answer_later(sets, node, message, is_primary ? local : NULL, locked);
    } else {
        buf_deinit(&locked);
        send_answer(sets, node, message->id, CELLS_REFUSED);
    }
}

static void
take_question(struct sets *sets, uint16_t node,
              const struct cells_message *message)
{
    const struct set_view *view = sets_view(sets, message->set);
    struct local_set *local = view != NULL ? view->local : NULL;

    if (local != NULL && message->kind == CELLS_BATCH) {
        take_batch(local, node, message);
    } else if (view != NULL && message->kind == CELLS_BATCH &&
               view->interim.term != 0 && view->interim.term == message->term) {
        take_others_hints(sets, node, message);
    } else if (local != NULL && rset_info(local->log).is_whole &&
               rset_info(local->log).position.tenure == message->term) {
        answer_later(sets, node, message, local, (struct buf){0});
    } else {
        send_answer(sets, node, message->id, CELLS_REFUSED);
    }
}

/* Cells that come back become hints, past their limit. So they keep W copies
 * while this node's keys are repaired. */
static void
take_answer(struct sets *sets, struct cells_message *answer)
{
    struct sloppy *sloppy = &sets->sloppy;

    if (answer->cells.size > 0) {
        if (!hint_log_join(sets, answer, 0)) answer->kind = CELLS_LACKING;
        sloppy->hints.survey_ms = sets->time.now_ms + LOCKED_CELLS_RETRY_MS;
    }
    delivery_answer(&sloppy->keys, answer, sets->time.now_ms);
    delivery_answer(&sloppy->hints, answer, sets->time.now_ms);
    urgent_answer(sets, answer);
}

/* The sender may have switched to rules that give such a key another slot. */
static bool
has_held_keys(const struct store *store, struct bytes cells)
{
    struct wire_reader reader = wire_reader(cells);
    struct cell cell;

    while (store_is_switching(store) && !wire_is_done(&reader) &&
           cell_read(&reader, store, &cell)) {
        if (cell.record.kind != RECORD_FLOOR &&
            store_key_is_leaving(store, &cell.key))
            return true;
    }
    return false;
}

bool
forks_receive(struct sets *sets, uint16_t node, struct bytes bytes)
{
    struct sloppy *sloppy = &sets->sloppy;
    struct cells_message message;

    if (!cells_message_read(bytes, sets->config.store, &message)) return false;
    if (sets->present.table == NULL) return true;
    if (message.cells.size > 0 && message.since.bits < sloppy->since.bits)
        sloppy->since = message.since;
    if (message.kind == CELLS_HURRY) {
        urgent_ask(sets, node, &message);
    } else if (message.kind == CELLS_HURRIED) {
        own_writes_answer(sets, node, &message);
        peer_writes_answer(sets, node, &message);
    } else if (has_held_keys(sets->config.store, message.cells)) {
        if (message.kind < CELLS_TAKEN)
            send_answer(sets, node, message.id, CELLS_REFUSED);
    } else if (message.kind == CELLS_COPY) {
        take_copy(sets, node, &message);
    } else if (message.kind <= CELLS_CONFIRM) {
        take_question(sets, node, &message);
    } else if (!shipment_answer(&sloppy->shipments, node, &message,
                                &sloppy->keys_host.links)) {
        take_answer(sets, &message);
    } else if (message.kind == CELLS_REFUSED) {
        directory_peer(sets, node)->full_ms = sets->time.now_ms;
    }
    return true;
}

/* ---- Memory ---- */

/* A hint is only a spare copy if a reachable owner has it among its keys. Its
 * trace would evict that key too. */
static bool
needs_traces(void *context, uint32_t slot)
{
    const struct sets *sets = context;
    const struct set_view *view = sets_slot_view(sets, slot);
    uint64_t term = view->primary != RING_NOBODY ? view->tenure : 0;

    if (set_view_acting(view) != RING_NOBODY)
        term = view->is_blind ? 0 : view->acting_term;
    return !delivery_has_arrived(&sets->sloppy.hints, slot, term);
}

bool
forks_make_room(struct sets *sets, size_t bytes)
{
    const struct hint_eviction eviction = {
        needs_traces, sets, &sets->sloppy.hints, sets->time.wall_ms};

    return hint_store_make_room(&sets->sloppy.hint_store, sets->config.store,
                                bytes, &eviction);
}

/* Return the number of entries that it may have visited. */
static uint32_t
fold_slot(struct local_set *local, uint32_t slot, uint64_t kept)
{
    struct cells_message message = {.since = local->sets->sloppy.since};
    struct store *store = local->sets->config.store;
    struct buf cells = {0};
    struct record floor;
    uint32_t visited = 0;

    store_lock(store, slot);
    if (store_slot_tombstones(store, slot) > kept &&
        !store_is_leased(store, slot)) {
        visited = store_slot_entries(store, slot);
        if (traces_find_floor(store, store, slot, message.since, kept, &floor))
            cell_write(&cells, floor.stamp, &floor);
    }
    store_unlock(store, slot);
    message.cells = buf_bytes(&cells);
    if (cells.used > 0) (void)join_or_keep(local, message);
    buf_deinit(&cells);
    return visited;
}

void
forks_fold_tombstones(struct sets *sets)
{
    enum { TICK_ENTRIES = 100 * 1000 };
    const struct store *store = sets->config.store;
    uint32_t slot_count = store_slot_count(store);
    uint64_t visited = 0, kept;

    if (sets->sloppy.keys.unclean_count == 0 || !policy_has_allkeys(store) ||
        !traces_are_too_many(store, &kept))
        return;
    guard_exclude(sets);
    for (uint32_t i = 0; i < slot_count && visited < TICK_ENTRIES; i++) {
        uint32_t slot = sets->sloppy.fold_slot++ % slot_count;
        struct local_set *local = sets_upkeep_fork_of(sets, slot);

        if (local != NULL && sets->ledgers.locks[slot] == 0)
            visited += fold_slot(local, slot, kept);
    }
}
