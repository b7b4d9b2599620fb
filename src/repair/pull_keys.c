/*
 * An answer is read three times: for its slots, to check it, and to merge it.
 */
#include "repair/pull_keys.h"

#include "persist/journal.h"
#include "repair/pull_serve.h"
#include "repair/slot_locks.h"
#include "store/cold_collection.h"
#include "store/collection_changes.h"

enum { RETRIES_MAX = 32 };

/* One key of an answer. */
struct entry {
    struct store_key key;
    struct record record, changes;
    struct stamp tenure, changes_tenure;
    bool has_changes;
};

/* Return the version from which the key's collection is to be continued; stamp
 * 0 if there is none. The slot is locked. */
static struct stamp
base_of(struct keeper *keeper, const struct pulled_key *key, uint64_t *overlay)
{
    struct store_sight sight;

    *overlay = 0;
    if (key->step == SNAPSHOT_STAGED) {
        *overlay = overlay_version(&key->copy);
        return key->copy.stamp;
    }
    if (!store_look(keeper->replica->store, &key->key, keeper->wall_ms,
                    &sight) ||
        !record_is_collection(&sight.record))
        return STAMP_NEVER;
    if (sight.record.source != NULL)
        *overlay = overlay_version(sight.record.source);
    return sight.record.stamp;
}

void
pull_keys_ask(struct keeper *keeper, const struct pull *pull, struct buf *out)
{
    struct store *store = keeper->replica->store;
    uint32_t i;

    wire_put_u8(out, PULL_KEYS);
    wire_put_varint(out, pull->key_count);
    for (i = 0; i < pull->key_count; i++) {
        const struct pulled_key *key = pull->keys[i];
        struct stamp base;
        uint64_t overlay;

        store_lock(store, key->key.slot);
        base = base_of(keeper, key, &overlay);
        store_unlock(store, key->key.slot);
        wire_put_u16(out, (uint16_t)key->key.slot);
        wire_put_u64(out, key->key.hash);
        wire_put_u64(out, base.bits);
        wire_put_u64(out, overlay);
    }
}

/* Return false at the end, or if it is malformed. The reader is then bad. */
static bool
read_entry(struct store *store, struct wire_reader *reader, struct entry *out)
{
    struct record *record = &out->record;
    struct wire_reader ahead;

    if (reader->at == reader->end) return false;
    out->tenure.bits = wire_u64(reader);
    if (!record_read(reader, record) ||
        (record->kind != RECORD_VALUE && record->kind != RECORD_TOMBSTONE)) {
        reader->is_bad = true;
        return false;
    }
    out->key = store_key(store, record->db, record->key);
    ahead = *reader;
    out->changes_tenure.bits = wire_u64(&ahead);
    out->has_changes = record->is_header &&
                       record_read(&ahead, &out->changes) &&
                       out->changes.kind == RECORD_CHANGES;
    if (out->has_changes) *reader = ahead;
    return true;
}

/* ---- the entries' slots are locked ---- */

/* Return false for a key of the group that this node must not keep. */
static bool
is_kept(struct keeper *keeper, const struct pull *pull,
        const struct entry *entry)
{
    return pull_may_store(keeper, entry->key.slot) &&
           !pull_may_be_purged(keeper, pull, &entry->key, entry->record.stamp);
}

static bool
needs_value(struct keeper *keeper, const struct pull *pull,
            const struct entry *entry)
{
    struct origin origin = pull_origin(pull, &entry->key, entry->tenure);

    return replica_needs_value(keeper->replica, &origin, &entry->key,
                               &entry->record, keeper->wall_ms);
}

/* Return true if the answer and the staged snapshot lead to the header's value.
 */
static bool
is_complete(struct keeper *keeper, const struct pulled_key *key,
            const struct entry *entry)
{
    struct stamp base;

    if (key->step == SNAPSHOT_STAGED)
        return entry->has_changes ||
               key->copy.stamp.bits == entry->record.stamp.bits;
    return entry->has_changes &&
           collection_changes_fit(keeper->replica->store, &entry->key,
                                  entry->changes.value, &base) == CHANGES_FIT;
}

/* Return RESULT_DONE if the entry can be merged. Otherwise prepare the request
 * that completes it. */
static enum pull_result
check_entry(struct keeper *keeper, struct pull *pull, const struct entry *entry)
{
    struct pulled_key *key = pull_find_key(pull, entry->key.hash);
    uint64_t overlay;

    if (!is_kept(keeper, pull, entry))
        return key == pull->keys[0] ? RESULT_FAILED : RESULT_DONE;
    if (!entry->record.is_header || !needs_value(keeper, pull, entry))
        return RESULT_DONE;
    if (entry->has_changes && cold_defer(keeper->replica->store, &entry->key))
        return RESULT_FAILED;
    if (key == NULL) {
        key = pull_add_key(pull, &entry->key);
        if (key == NULL) return RESULT_FAILED;
        if (base_of(keeper, key, &overlay).bits != 0) return RESULT_MORE;
    } else if (is_complete(keeper, key, entry)) {
        return RESULT_DONE;
    } else if (entry->has_changes) { /* it has changed here meanwhile */
        return RESULT_MORE;
    }
    if (key->step != SNAPSHOT_NONE) return RESULT_FAILED;
    key->step = SNAPSHOT_DUE;
    return RESULT_MORE;
}

static bool
merge_record(struct keeper *keeper, const struct pull *pull,
             const struct store_key *key, const struct record *record,
             struct stamp tenure)
{
    struct origin origin = pull_origin(pull, key, tenure);
    enum store_outcome outcome = replica_merge_from(
        keeper->replica, &origin, key, record, keeper->wall_ms, NULL);

    pull_note_merged(keeper, key->slot, outcome);
    return outcome != STORE_FULL && outcome != STORE_LACKING;
}

/* Return false if the value could not be stored. */
static bool
merge_entry(struct keeper *keeper, struct pull *pull, const struct entry *entry)
{
    struct pulled_key *key = pull_find_key(pull, entry->key.hash);

    if (!is_kept(keeper, pull, entry)) return true;
    if (!entry->record.is_header)
        return merge_record(keeper, pull, &entry->key, &entry->record,
                            entry->tenure);
    if (key == NULL || !needs_value(keeper, pull, entry)) return true;
    if (key->step == SNAPSHOT_STAGED &&
        pull_merge_copy(keeper, pull, key) == STORE_FULL)
        return false;
    return !entry->has_changes ||
           merge_record(keeper, pull, &entry->key, &entry->changes,
                        entry->changes_tenure);
}

static enum pull_result
check_all(struct keeper *keeper, struct pull *pull, struct bytes entries)
{
    struct wire_reader reader = wire_reader(entries);
    enum pull_result result = RESULT_DONE;
    struct entry entry;

    while (result != RESULT_FAILED &&
           read_entry(keeper->replica->store, &reader, &entry)) {
        enum pull_result one = check_entry(keeper, pull, &entry);

        if (one != RESULT_DONE) result = one;
    }
    return result;
}

static bool
merge_all(struct keeper *keeper, struct pull *pull, struct bytes entries,
          const struct slot_locks *locks)
{
    struct store *store = keeper->replica->store;
    struct wire_reader reader = wire_reader(entries);
    struct entry entry;
    bool is_fine = true;

    journal_group_begin(store, locks->locked, locks->locked_count);
    while (read_entry(store, &reader, &entry))
        is_fine &= merge_entry(keeper, pull, &entry);
    journal_group_end(store, locks->locked, locks->locked_count);
    return is_fine;
}

/* An absent key was evicted or handed over. Comparing again tells which, so
 * PULL_ABSENT fails like any other answer. */
enum pull_result
pull_keys_answer(struct keeper *keeper, struct pull *pull, struct bytes payload)
{
    struct store *store = keeper->replica->store;
    struct wire_reader reader = wire_reader(payload);
    uint8_t form = wire_u8(&reader), has_more = wire_u8(&reader);
    struct bytes entries = wire_rest(&reader);
    uint64_t received = keeper->status.keys_received;
    struct slot_locks locks = {0};
    enum pull_result result;
    struct entry entry;

    if (form != PULL_KEYS || entries.size == 0 ||
        replica_is_disk_full(keeper->replica))
        return RESULT_FAILED;
    for (reader = wire_reader(entries); read_entry(store, &reader, &entry);)
        slot_locks_add(&locks, entry.key.slot);
    if (reader.is_bad) return RESULT_FAILED;
    slot_locks_take(&locks, store);
    result = check_all(keeper, pull, entries);
    if (result == RESULT_DONE && !merge_all(keeper, pull, entries, &locks))
        result = RESULT_FAILED;
    slot_locks_drop(&locks, store);
    if (result == RESULT_DONE && has_more) result = RESULT_MORE;
    pull->retries += keeper->status.keys_received == received;
    return result == RESULT_MORE && pull->retries > RETRIES_MAX ? RESULT_FAILED
                                                                : result;
}
