/* Large hashes, groups of keys and wants for them, for tests of pulls. */
#ifndef UNIT_REPAIR_GROUPS_H
#define UNIT_REPAIR_GROUPS_H

#include "replica/merge.h"
#include "replica/tenure_history.h"
#include "replica/uncommitted.h"
#include "unit/store/collections.h"

enum { FIELD_BYTES = 1000 };

/* Write `count` fields of a hash, from number `first` on, in one change. */
static inline void
put_fields(struct store *store, const char *name, uint32_t first,
           uint32_t count, int64_t wall_ms)
{
    struct store_key key = make_key(store, 0, name);
    struct collection_edit edit;
    struct collection *hash;
    char value[FIELD_BYTES];

    store_lock(store, key.slot);
    hash = edit_begin(&edit, store, &key, TYPE_HASH, wall_ms);
    for (uint32_t i = first; i < first + count; i++) {
        const struct element field = {.name = bytes_of(&i, sizeof(i)),
                                      .value = bytes_of(value, sizeof(value))};

        memset(value, (uint8_t)i, sizeof(value));
        (void)collection_put(hash, &field);
    }
    edit_commit(&edit, store);
    store_unlock(store, key.slot);
}

/* Its stamp is 0 if the key is absent. */
static inline struct key_version
version_of(struct replica *replica, const char *name, int64_t wall_ms)
{
    struct store_key key = make_key(replica->store, 0, name);
    struct key_version version = {.slot = key.slot, .hash = key.hash};
    struct store_sight sight;

    store_lock(replica->store, key.slot);
    if (store_look(replica->store, &key, wall_ms, &sight))
        version.newest = sight.newest;
    store_unlock(replica->store, key.slot);
    version.previous.bits = version.newest.bits - 1;
    return version;
}

/* Treat the last writes of two keys as one uncommitted write. */
static inline void
group_keys(struct replica *replica, const char *one, const char *other,
           int64_t wall_ms)
{
    const struct key_version keys[] = {version_of(replica, one, wall_ms),
                                       version_of(replica, other, wall_ms)};

    uncommitted_add(replica, keys, 2, wall_ms);
}

/* Return the record that a repair sends for the key. It borrows `bytes`. */
static inline struct record
export_key(struct replica *replica, const char *name, int64_t wall_ms,
           struct buf *bytes)
{
    struct store_key key = make_key(replica->store, 0, name);
    struct wire_reader reader;
    struct record record;

    bytes->used = 0;
    store_lock(replica->store, key.slot);
    if (!store_record_of(replica->store, key.slot, key.hash, wall_ms, &record))
        abort();
    uncommitted_withhold(replica, key.slot, key.hash, wall_ms, &record);
    record_write(bytes, &record);
    store_unlock(replica->store, key.slot);
    reader = wire_reader(buf_bytes(bytes));
    if (!record_read(&reader, &record)) abort();
    return record;
}

/* Merge that record at `to`. STORE_PENDING means that it wants the value. */
static inline enum store_outcome
offer_key(struct replica *from, struct replica *to, const char *name,
          int64_t wall_ms)
{
    struct buf bytes = {0};
    struct record record = export_key(from, name, wall_ms, &bytes);
    struct store_key key = key_of(to->store, &record);
    struct origin origin = {.from = from->self};
    enum store_outcome outcome;

    store_lock(from->store, key.slot);
    origin.tenure = replica_tenure_of(from, key.slot, record.stamp);
    store_unlock(from->store, key.slot);
    store_lock(to->store, key.slot);
    outcome = replica_merge_from(to, &origin, &key, &record, wall_ms, NULL);
    store_unlock(to->store, key.slot);
    buf_deinit(&bytes);
    return outcome;
}

#endif
