/*
 * Hints are logged as the entries of a series, which the log treats as a set
 * without checkpoints. An entry is a message (replication/hints/message.h):
 * COPY has cells to merge, and TAKEN drops the slot that its id names.
 *
 * To free old segments, or after a missed entry, a new series begins. All hints
 * are copied into it piece by piece, and then the older series are forgotten.
 * Cells merge, so recovery just replays every series that remains.
 */
#include "cluster/replication/host/forks/hint_log.h"

#include "cluster/replication/host/durable.h"
#include "cluster/replication/host/guard.h"
#include "storage/persist/set_format.h"
#include "storage/store/overwrite.h"

enum {
    PIECE_BYTES = 16 * 1024,
    TURN_PIECES = 16,
    LISTED = 128,
    STEP_BYTES = 1024, /* for the marks around a piece */
    SPACE_MS = 10,
    /* Recovery keeps a series in memory, so its dead entries are limited. */
    DEAD_BYTES = 4 << 20,
};

static size_t
series_count(const struct hint_log *log)
{
    return log->series.used / sizeof(struct logged_set *);
}

static struct logged_set *
series_at(const struct hint_log *log, size_t index)
{
    return ((struct logged_set **)(void *)log->series.data)[index];
}

/* ---- Appending ---- */

static void
open_series(struct sets *sets)
{
    struct hint_log *log = &sets->sloppy.log;
    struct logged_set *series =
        set_log_open(sets->durable->set_log, SET_HINTS_FIRST + ++log->number);

    buf_must_add(&log->series, &series, sizeof(struct logged_set *));
    log->is_open = true;
    log->entries = log->bytes = 0;
}

static void
append(struct sets *sets, const struct cells_message *message)
{
    struct hint_log *log = &sets->sloppy.log;
    struct buf entry = {0};

    if (sets->durable == NULL || sets->durable->recovery != NULL) return;
    if (!log->is_open) open_series(sets);
    cells_message_write(message, &entry);
    durable_begin(sets);
    set_log_append(series_at(log, series_count(log) - 1),
                   (struct position){.index = ++log->entries},
                   buf_bytes(&entry));
    log->bytes += entry.used;
    buf_deinit(&entry);
}

void
hint_log_append(struct sets *sets, const struct cells_message *message)
{
    /* The next tick counts them. Until then it must not seem to have none. */
    if (sets->status.hint_count == 0) sets->status.hint_count = 1;
    append(sets, &(struct cells_message){.kind = CELLS_COPY,
                                         .copies = message->copies,
                                         .since = message->since,
                                         .cells = message->cells});
}

bool
hint_log_join(struct sets *sets, const struct cells_message *message,
              uint64_t term)
{
    struct sloppy *sloppy = &sets->sloppy;
    struct store *store =
        hint_store_open(&sloppy->hint_store, sets->config.store);
    struct wire_reader reader = wire_reader(message->cells);
    bool is_joined = true, has_changed = false;
    struct cell cell;

    sloppy->hints.store = store;
    sloppy->has_old_hints |= message->since.bits == SINCE_EVER.bits;
    delivery_require(&sloppy->hints, message->copies);
    while (!wire_is_done(&reader) && cell_read(&reader, store, &cell)) {
        uint32_t slot = cell.key.slot;
        uint64_t digest, tombstones;

        store_lock(store, slot);
        digest = store_digest(store, slot);
        tombstones = store_tombstone_digest(store, slot);
        is_joined &=
            cell_join(store, &cell, message->since, sets->time.wall_ms);
        has_changed |= digest != store_digest(store, slot) ||
                       tombstones != store_tombstone_digest(store, slot);
        store_unlock(store, slot);
        delivery_note(&sloppy->hints, slot, term);
        sets->status.hints_taken++;
    }
    if (has_changed) hint_log_append(sets, message);
    return is_joined;
}

void
hint_log_drop(struct sets *sets, uint32_t slot)
{
    struct store *store = sets->sloppy.hints.store;

    store_lock(store, slot);
    store_forget_slot(store, slot);
    store_unlock(store, slot);
    append(sets, &(struct cells_message){.kind = CELLS_TAKEN, .id = slot});
}

/* ---- Writing the hints again ---- */

static void
begin_copy(struct sets *sets)
{
    struct hint_log *log = &sets->sloppy.log;

    log->is_open = false;
    log->is_copying = true;
    log->outdated = series_count(log);
    log->slot = 0;
    log->hash = 0;
    guard_note_due(sets);
}

void
hint_log_serve(struct sets *sets, uint64_t below_id)
{
    const struct hint_log *log = &sets->sloppy.log;

    for (size_t i = log->outdated; i < series_count(log); i++) {
        if (!set_log_is_wanted(series_at(log, i), below_id)) continue;
        begin_copy(sets);
        return;
    }
}

/* Add cells from *hash on, and set it to where the slot goes on, or to 0. */
static void
list_slot(struct store *store, uint32_t slot, uint64_t *hash, struct buf *cells)
{
    struct store_entry entries[LISTED];
    uint32_t count;

    store_lock(store, slot);
    if (*hash == 0) cell_export_floors(store, slot, SINCE_EVER, cells);
    count = store_entries(store, slot, *hash, LISTED, entries, hash);
    for (uint32_t i = 0; i < count; i++) {
        bool is_in_memory;

        if (i > 0 && cells->used >= PIECE_BYTES &&
            entries[i].hash != entries[i - 1].hash) {
            *hash = entries[i].hash;
            break;
        }
        is_in_memory =
            cell_export(store, slot, entries[i].hash, SINCE_EVER, cells);
        ASSERT(is_in_memory);
    }
    store_unlock(store, slot);
}

/* Return false if the log has no space for the next piece yet. */
static bool
copy_piece(struct sets *sets)
{
    const struct delivery *hints = &sets->sloppy.hints;
    struct hint_log *log = &sets->sloppy.log;
    uint32_t slot_count = store_slot_count(sets->config.store),
             slot = log->slot;
    uint64_t hash = log->hash;
    struct buf cells = {0};
    bool fits;

    while (slot < slot_count && cells.used < PIECE_BYTES) {
        if (delivery_is_clean(hints, slot)) {
            hash = 0;
        } else {
            list_slot(hints->store, slot, &hash, &cells);
        }
        slot += hash == 0;
    }
    fits = log_has_room(sets->durable->log, cells.used + STEP_BYTES);
    if (fits && cells.used > 0) {
        hint_log_append(
            sets, &(struct cells_message){.copies = hints->copies,
                                          .since = sets->sloppy.has_old_hints
                                                       ? SINCE_EVER
                                                       : STAMP_NEVER,
                                          .cells = buf_bytes(&cells)});
    }
    if (fits) {
        log->slot = slot;
        log->hash = hash;
    }
    buf_deinit(&cells);
    return fits;
}

/* The oldest goes first, or a crash could bring dropped hints back. */
static bool
forget_outdated(struct sets *sets)
{
    struct hint_log *log = &sets->sloppy.log;

    for (; log->outdated > 0; log->outdated--) {
        durable_begin(sets);
        if (!log_has_room(sets->durable->log, STEP_BYTES) ||
            !set_log_forget(series_at(log, 0)))
            return false;
        log->series.used -= sizeof(struct logged_set *);
        memmove(log->series.data,
                log->series.data + sizeof(struct logged_set *),
                log->series.used);
    }
    return true;
}

static bool
is_mostly_dead(const struct sets *sets)
{
    const struct sloppy *sloppy = &sets->sloppy;

    return series_count(&sloppy->log) > 0 &&
           (sloppy->hints.unclean_count == 0 ||
            sloppy->log.bytes > DEAD_BYTES + 2 * sloppy->log.copied_bytes);
}

int64_t
hint_log_advance(struct sets *sets)
{
    struct hint_log *log = &sets->sloppy.log;
    int64_t now_ms = sets->time.now_ms;

    if (sets->durable == NULL || sets->durable->recovery != NULL)
        return INT64_MAX;
    if (!log->is_copying && is_mostly_dead(sets)) begin_copy(sets);
    if (!log->is_copying) return INT64_MAX;
    if (now_ms < log->resume_ms) return log->resume_ms;
    log->resume_ms = now_ms + SPACE_MS;
    for (uint32_t i = 0; log->slot < store_slot_count(sets->config.store);
         i++) {
        if (i == TURN_PIECES) return log->resume_ms = now_ms + 1;
        if (log_is_congested(sets->durable->log) || !copy_piece(sets))
            return log->resume_ms;
    }
    if (!forget_outdated(sets)) return log->resume_ms;
    log->is_copying = false;
    log->copied_bytes = log->is_open ? log->bytes : 0;
    return INT64_MAX;
}

/* ---- Opening and recovery ---- */

void
hint_log_open(struct sets *sets)
{
    const struct set_recovery *recovery = sets->durable->recovery;
    struct hint_log *log = &sets->sloppy.log;

    for (size_t i = 0; i < recovery->hint_count; i++) {
        const struct recovered_set *series =
            &recovery->sets[recovery->count + i];

        buf_must_add(&log->series, &series->logged,
                     sizeof(struct logged_set *));
        log->number = series->id - SET_HINTS_FIRST;
    }
    if (recovery->hint_count > 0 || sets->sloppy.hints.unclean_count > 0)
        begin_copy(sets);
}

void
hint_log_close(struct sets *sets)
{
    buf_deinit(&sets->sloppy.log.series);
    sets->sloppy.log = (struct hint_log){0};
}

/* A damaged log may lack any entry. Each of the others still merges. */
static void
replay(struct sets *sets, struct bytes entries)
{
    struct wire_reader reader = wire_reader(entries);
    struct cells_message message;
    struct position position;
    struct bytes entry;

    while (set_recovery_next_entry(&reader, &position, &entry)) {
        if (!cells_message_read(entry, sets->config.store, &message)) continue;
        if (message.kind == CELLS_COPY) {
            (void)hint_log_join(sets, &message, 0);
        } else if (sets->sloppy.hints.store != NULL &&
                   message.id < store_slot_count(sets->config.store)) {
            hint_log_drop(sets, (uint32_t)message.id);
        }
    }
}

void
hint_log_recover(struct sets *sets)
{
    const struct set_recovery *recovery =
        sets->durable != NULL ? sets->durable->recovery : NULL;

    for (size_t i = 0; recovery != NULL && i < recovery->hint_count; i++)
        replay(sets, buf_bytes(&recovery->sets[recovery->count + i].entries));
}
