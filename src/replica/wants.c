/*
 * The table is short and usually empty, so it is an array in order of arrival.
 */
#include "replica/wants.h"

#include "base/memory.h"

struct entry {
    struct want want;
    int64_t due_ms;
    bool is_reference, is_taken, is_copying, is_renewed;
};

struct wants {
    struct lock lock;
    struct entry *entries; /* owned */
    _Atomic uint32_t count, waiting;
    uint32_t room;
    uint64_t next_id;
    _Atomic int64_t failed_ms[256]; /* by slot, folded */
};

struct wants *
wants_new(void)
{
    return mem_must_zero(sizeof(struct wants));
}

void
wants_free(struct wants *wants)
{
    uint32_t i;

    for (i = 0; i < wants->count; i++)
        buf_deinit(&wants->entries[i].want.record);
    mem_free(wants->entries);
    mem_free(wants);
}

static _Atomic int64_t *
failure_of(struct wants *wants, uint32_t slot)
{
    return &wants->failed_ms[slot % ARRAY_LEN(wants->failed_ms)];
}

static struct entry *
find_or_add(struct wants *wants, uint32_t from, const struct store_key *key,
            int64_t wall_ms)
{
    uint32_t i;

    for (i = 0; i < wants->count; i++) {
        struct entry *entry = &wants->entries[i];

        if (entry->want.hash == key->hash && entry->want.from == from)
            return entry;
    }
    if (wants->count == WANTS_MAX) return NULL;
    if (wants->count == wants->room) {
        wants->room = 2 * wants->room + 8;
        wants->entries =
            mem_must_array(wants->entries, wants->room, sizeof(struct entry));
    }
    wants->entries[i] = (struct entry){.want = {.id = ++wants->next_id,
                                                .from = from,
                                                .slot = key->slot,
                                                .hash = key->hash},
                                       .due_ms = wall_ms + WANT_DELAY_MS};
    wants->count++;
    wants->waiting++;
    return &wants->entries[i];
}

void
wants_add(struct replica *replica, uint32_t from, const struct store_key *key,
          const struct record *header, struct stamp tenure, bool is_adopted,
          int64_t wall_ms)
{
    struct wants *wants = replica->wants;
    struct entry *entry;
    bool was_idle;

    lock_take(&wants->lock);
    was_idle = wants->waiting == 0;
    entry = find_or_add(wants, from, key, wall_ms);
    if (entry == NULL) {
        *failure_of(wants, key->slot) = wall_ms;
    } else {
        entry->want.record.used = 0;
        record_write(&entry->want.record, header);
        entry->want.tenure = tenure;
        entry->want.forgotten = store_forgotten(replica->store, key->slot);
        entry->want.is_adopted |= is_adopted;
        entry->is_reference = header->kind == RECORD_REFERENCE;
        entry->is_renewed = entry->is_taken;
    }
    if (was_idle && wants->waiting > 0) atomic_fetch_add(&replica->wanted, 1);
    lock_drop(&wants->lock);
}

bool
wants_is_copying(struct replica *replica, uint64_t hash)
{
    struct wants *wants = replica->wants;
    bool is = false;
    uint32_t i;

    if (wants->count == 0) return false;
    lock_take(&wants->lock);
    for (i = 0; i < wants->count && !is; i++)
        is =
            wants->entries[i].is_copying && wants->entries[i].want.hash == hash;
    lock_drop(&wants->lock);
    return is;
}

bool
wants_are_pending(struct replica *replica, uint32_t from, uint32_t slot)
{
    struct wants *wants = replica->wants;
    bool is = false;
    uint32_t i;

    if (wants->count == 0) return false;
    lock_take(&wants->lock);
    for (i = 0; i < wants->count && !is; i++) {
        is = wants->entries[i].want.slot == slot &&
             wants->entries[i].want.from == from;
    }
    lock_drop(&wants->lock);
    return is;
}

bool
wants_have_failed(struct replica *replica, uint32_t slot, int64_t wall_ms)
{
    int64_t failed_ms = *failure_of(replica->wants, slot);

    return failed_ms != 0 && wall_ms - failed_ms < WANT_FAILED_MS &&
           failed_ms - wall_ms < WANT_FAILED_MS;
}

bool
wants_are_waiting(const struct replica *replica)
{
    return replica->wants->waiting > 0;
}

static bool
is_being_fetched(const struct wants *wants, uint64_t hash)
{
    uint32_t i;

    for (i = 0; i < wants->count; i++) {
        if (wants->entries[i].is_taken && wants->entries[i].want.hash == hash)
            return true;
    }
    return false;
}

bool
wants_take(struct replica *replica, bool is_reference, int64_t wall_ms,
           struct want *out)
{
    struct wants *wants = replica->wants;
    struct entry *entry = NULL;
    uint32_t i;

    if (wants->waiting == 0) return false;
    lock_take(&wants->lock);
    for (i = 0; i < wants->count && entry == NULL; i++) {
        int64_t left_ms = wants->entries[i].due_ms - wall_ms;

        /* more than the delay is left if the clock was set back */
        if (!wants->entries[i].is_taken &&
            wants->entries[i].is_reference == is_reference &&
            (left_ms <= 0 || left_ms > 2 * WANT_DELAY_MS) &&
            !is_being_fetched(wants, wants->entries[i].want.hash)) {
            entry = &wants->entries[i];
        }
    }
    if (entry != NULL) {
        entry->is_taken = true;
        wants->waiting--;
        *out = entry->want;
        entry->want.record = (struct buf){0};
    }
    lock_drop(&wants->lock);
    return entry != NULL;
}

static struct entry *
find(struct wants *wants, uint64_t id)
{
    struct entry *entry = wants->entries;

    while (entry->want.id != id)
        entry++;
    return entry;
}

void
wants_set_copying(struct replica *replica, uint64_t id, bool is_copying)
{
    lock_take(&replica->wants->lock);
    find(replica->wants, id)->is_copying = is_copying;
    lock_drop(&replica->wants->lock);
}

void
wants_finish(struct replica *replica, uint64_t id, bool has_failed,
             int64_t wall_ms)
{
    struct wants *wants = replica->wants;
    struct entry *entry;

    lock_take(&wants->lock);
    entry = find(wants, id);
    if (has_failed) *failure_of(wants, entry->want.slot) = wall_ms;
    if (entry->is_renewed && !has_failed) {
        entry->is_taken = entry->is_copying = entry->is_renewed = false;
        wants->waiting++;
    } else {
        buf_deinit(&entry->want.record);
        wants->count--;
        memmove(entry, entry + 1,
                (size_t)(wants->entries + wants->count - entry) *
                    sizeof(*entry));
    }
    lock_drop(&wants->lock);
}
