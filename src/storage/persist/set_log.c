/*
 * One lock guards the bookkeeping of all sets. It is never held while a frame
 * is encoded or copied.
 */
#include "storage/persist/set_log.h"

#include "base/lock.h"
#include "base/memory.h"
#include "storage/log/order.h"
#include "storage/persist/set_format.h"

#include <string.h>

/* Beyond this many, a record replaces the newest, which is reported later. */
enum { UNSYNCED_MAX = 256 };

struct unsynced {
    uint64_t until; /* a position of the log; UINT64_MAX in an open step */
    struct set_synced state;
};

struct logged_set {
    struct set_log *owner;
    struct set_synced last; /* including what is not synced */
    /* Under the owner's lock: */
    size_t at;          /* in owner->all */
    uint64_t needed_id; /* recovery needs the segments from this one on */
    uint64_t debts;     /* records missed since the last checkpoint */
    struct buf unsynced;
    struct logged_set *next_unsynced;
};

struct set_log {
    struct log *log;
    struct lock lock;
    struct logged_set **all; /* owned, as are the sets */
    size_t count, room;
    struct logged_set *unsynced; /* the sets that have such records */
    bool is_in_step;
};

/* ---- opening and closing ---- */

static struct logged_set *
add_set(struct set_log *sets, uint64_t id, uint64_t place)
{
    struct logged_set *set = mem_must_zero(sizeof(*set));

    set->owner = sets;
    set->last.id = id;
    set->needed_id = place >> 32;
    if (sets->count == sets->room) {
        sets->room = 2 * sets->room + 16;
        sets->all =
            mem_must_array(sets->all, sets->room, sizeof(struct logged_set *));
    }
    set->at = sets->count++;
    sets->all[set->at] = set;
    return set;
}

static struct unsynced *
last_unsynced(const struct logged_set *set)
{
    return (struct unsynced *)(void *)(set->unsynced.data +
                                       set->unsynced.used) -
           1;
}

static void
add_unsynced(struct logged_set *set, uint64_t until)
{
    const struct unsynced record = {until, set->last};

    if (set->unsynced.used == 0) {
        set->next_unsynced = set->owner->unsynced;
        set->owner->unsynced = set;
    } else if (set->unsynced.used == UNSYNCED_MAX * sizeof(record) ||
               last_unsynced(set)->until == UINT64_MAX) {
        set->unsynced.used -= sizeof(record);
    }
    buf_must_add(&set->unsynced, &record, sizeof(record));
}

struct set_log *
set_log_new(struct log *log, struct set_recovery *recovery)
{
    struct set_log *sets = mem_must_zero(sizeof(*sets));
    size_t i;

    sets->log = log;
    log_keep_order(log, &recovery->prefix);
    for (i = 0; i < recovery->count + recovery->hint_count; i++) {
        struct recovered_set *found = &recovery->sets[i];

        found->logged = add_set(sets, found->id, found->place);
        found->logged->last.position = found->position;
        add_unsynced(found->logged, 0);
    }
    return sets;
}

static void
free_set(struct logged_set *set)
{
    buf_deinit(&set->unsynced);
    mem_free(set);
}

void
set_log_abandon(struct set_log *sets)
{
    for (size_t i = 0; i < sets->count; i++) {
        log_repay(sets->log, sets->all[i]->debts);
        sets->all[i]->debts = 0;
    }
}

void
set_log_free(struct set_log *sets)
{
    size_t i;

    if (sets == NULL) return;
    for (i = 0; i < sets->count; i++)
        free_set(sets->all[i]);
    mem_free(sets->all);
    mem_free(sets);
}

struct logged_set *
set_log_open(struct set_log *sets, uint64_t id)
{
    uint64_t place = log_here(sets->log);
    struct logged_set *set;

    lock_take(&sets->lock);
    set = add_set(sets, id, place);
    lock_drop(&sets->lock);
    return set;
}

/* ---- appending ---- */

/* Return false if the log has missed the record. */
static bool
append(struct logged_set *set, enum set_record_kind kind, struct bytes data)
{
    const struct set_record record = {kind, set->last.id, set->last.position,
                                      data};
    struct set_log *sets = set->owner;
    struct buf rows = {0};
    const struct log_frame frame = set_format_write(&rows, &record);
    struct log_receipt receipt = log_append_or_owe(sets->log, &frame);
    uint64_t repaid = 0;

    buf_deinit(&rows);
    lock_take(&sets->lock);
    if (receipt.place == 0) {
        set->debts++;
    } else if (kind != SET_RECORD_ENTRY) {
        set->needed_id = receipt.place >> 32;
        repaid = set->debts;
        set->debts = 0;
    }
    add_unsynced(set, sets->is_in_step ? UINT64_MAX : receipt.until);
    lock_drop(&sets->lock);
    if (repaid > 0) log_repay(sets->log, repaid);
    return receipt.place != 0;
}

void
set_log_append(struct logged_set *set, struct position position,
               struct bytes header)
{
    ASSERT(position.index == set->last.position.index + 1);
    ASSERT(position.tenure >= set->last.position.tenure);
    set->last.position = position;
    (void)append(set, SET_RECORD_ENTRY, header);
}

void
set_log_begin_step(struct set_log *sets)
{
    sets->is_in_step = true;
    log_begin_step(sets->log);
}

void
set_log_end_step(struct set_log *sets)
{
    struct logged_set *set;
    uint64_t until;

    log_end_step(sets->log);
    until = log_position(sets->log);
    lock_take(&sets->lock);
    sets->is_in_step = false;
    for (set = sets->unsynced; set != NULL; set = set->next_unsynced)
        last_unsynced(set)->until = min_u64(last_unsynced(set)->until, until);
    lock_drop(&sets->lock);
}

uint64_t
set_log_checkpoint(struct logged_set *set, struct position position,
                   struct bytes blob)
{
    set->last.position = position;
    set->last.checkpoint++;
    (void)append(set, SET_RECORD_CHECKPOINT, blob);
    log_force_sync(set->owner->log);
    return set->last.checkpoint;
}

bool
set_log_forget(struct logged_set *set)
{
    struct set_log *sets = set->owner;
    struct logged_set **link = &sets->unsynced;

    if (!append(set, SET_RECORD_FORGET, bytes_of(NULL, 0))) return false;
    lock_take(&sets->lock);
    while (*link != NULL && *link != set)
        link = &(*link)->next_unsynced;
    if (*link != NULL) *link = set->next_unsynced;
    sets->all[set->at] = sets->all[--sets->count];
    sets->all[set->at]->at = set->at;
    lock_drop(&sets->lock);
    free_set(set);
    return true;
}

/* ---- what the owner of the sets asks ---- */

/* Drop the records that are synced, and get the last of them. */
static bool
advance(struct logged_set *set, uint64_t synced, struct set_synced *out)
{
    struct unsynced *records = (void *)set->unsynced.data;
    size_t count = set->unsynced.used / sizeof(*records), done = 0;

    while (done < count && records[done].until <= synced)
        done++;
    if (done == 0) return false;
    *out = records[done - 1].state;
    set->unsynced.used -= done * sizeof(*records);
    memmove(records, records + done, set->unsynced.used);
    return true;
}

uint32_t
set_log_take_synced(struct set_log *sets, struct set_synced *out, uint32_t room)
{
    struct logged_set **link = &sets->unsynced;
    uint64_t synced = log_synced(sets->log);
    uint32_t count = 0;

    if (!log_has_started(sets->log)) return 0;
    lock_take(&sets->lock);
    while (*link != NULL && count < room) {
        struct logged_set *set = *link;

        count += advance(set, synced, &out[count]);
        if (set->unsynced.used > 0) {
            link = &set->next_unsynced;
        } else {
            *link = set->next_unsynced;
            buf_deinit(&set->unsynced);
        }
    }
    lock_drop(&sets->lock);
    return count;
}

static bool
is_wanted(const struct logged_set *set, uint64_t below_id)
{
    return set->debts > 0 || set->needed_id < below_id;
}

bool
set_log_is_wanted(const struct logged_set *set, uint64_t below_id)
{
    bool result;

    lock_take(&set->owner->lock);
    result = is_wanted(set, below_id);
    lock_drop(&set->owner->lock);
    return result;
}

uint32_t
set_log_wanted(struct set_log *sets, uint64_t below_id, uint64_t *ids,
               uint32_t room)
{
    uint32_t count = 0;
    size_t i;

    ASSERT(room > 0);
    lock_take(&sets->lock);
    for (i = 0; i < sets->count && count < room; i++) {
        const struct logged_set *set = sets->all[i];

        if (is_wanted(set, below_id)) ids[count++] = set->last.id;
    }
    lock_drop(&sets->lock);
    return count;
}
