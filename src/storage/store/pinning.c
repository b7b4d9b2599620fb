#include "storage/store/pinning.h"

#include "ring/slot.h"
#include "storage/store/databases.h"
#include "storage/store/lookup.h"
#include "storage/store/moving.h"
#include "storage/store/overwrite.h"

struct visit {
    struct store *store;
    uint32_t dbs;
    enum rehoming how;
    int64_t wall_ms;
    uint32_t flipped;
    struct buf record;
    /* Called with all slots locked. Return false to stop. */
    bool (*call)(struct visit *visit, uint32_t slot, uint64_t hash);
};

/* High databases cannot be pinned, and share one bit. */
static uint32_t
db_bit(uint32_t db)
{
    return 1u << min_u64(db, STORE_LOW_DBS);
}

static bool
visit_table(struct visit *visit, uint32_t slot, const struct buf *hashes)
{
    const uint64_t *all = (const void *)hashes->data;

    for (size_t i = 0; i < hashes->used / sizeof(*all); i++) {
        struct found found = lookup_by_hash(visit->store, slot, all[i]);

        if (found.place.bucket != NULL &&
            (visit->dbs & db_bit(object_db(place_object(found.place)))) &&
            !visit->call(visit, slot, all[i]))
            return false;
    }
    return true;
}

static uint32_t
occupying_dbs(const struct store *store, uint32_t slot)
{
    uint32_t dbs = db_bit(0);

    for (uint32_t db = 1; db < STORE_LOW_DBS; db++)
        dbs |= databases_occupies(store, slot, db) ? db_bit(db) : 0;
    return dbs;
}

static bool
visit_all(struct visit *visit)
{
    enum movers which =
        visit->how == REHOME_COPY ? MOVERS_LEAVING : MOVERS_STRAY;
    struct store *store = visit->store;
    struct buf hashes = {0};
    bool goes_on = true;
    uint64_t from = 0;

    for (uint32_t slot = 0; slot < store->slot_count && goes_on;
         slot += from == 0) {
        if (!(visit->dbs &
              (occupying_dbs(store, slot) | db_bit(STORE_LOW_DBS))))
            continue;
        (void)store_list_movers(store, slot, &from, which, &hashes);
        goes_on = visit_table(visit, slot, &hashes);
    }
    buf_deinit(&hashes);
    buf_deinit(&visit->record);
    return goes_on;
}

/* The record is encoded first, because it borrows from the old entry. */
static bool
copy_entry(struct visit *visit, uint32_t slot, uint64_t hash)
{
    struct store *store = visit->store;
    struct wire_reader reader;
    struct record record;
    struct store_key key;

    if (!overwrite_export(store, slot, hash, &record)) return false;
    visit->record.used = 0;
    record_write(&visit->record, &record);
    reader = wire_reader(buf_bytes(&visit->record));
    if (!record_read(&reader, &record)) return false;
    key = store_key(store, record.db, record.key);
    if (visit->how == REHOME_COPY) {
        key.slot = lookup_slot_by(store, &lookup_placement(store)->next, key.db,
                                  key.name);
    } else if (store_newest(store, &key).bits >=
               max_u64(record.stamp.bits, record.expire_stamp.bits)) {
        return true;
    }
    return overwrite_key(store, &key, &record, 0);
}

/* The log has the new entry before the old one's removal. */
static bool
rehome_entry(struct visit *visit, uint32_t slot, uint64_t hash)
{
    if (visit->how != REHOME_DROP && !copy_entry(visit, slot, hash))
        return false;
    if (visit->how != REHOME_COPY) overwrite_remove(visit->store, slot, hash);
    return true;
}

static bool
rehome(struct store *store, uint32_t dbs, enum rehoming how)
{
    return visit_all(&(struct visit){
        .store = store, .dbs = dbs, .how = how, .call = rehome_entry});
}

bool
store_rehome(struct store *store, enum rehoming how)
{
    bool is_done;

    store_lock_all(store);
    is_done = rehome(store, UINT32_MAX, how);
    store_unlock_all(store);
    return is_done;
}

bool
store_pin(struct store *store, uint32_t dbs, enum rehoming how)
{
    uint32_t old;
    bool is_done;

    if (dbs == store_pinned_dbs(store) && atomic_load(&store->misplaced) == 0)
        return true;
    store_lock_all(store);
    old = atomic_exchange(&store->pinned, dbs);
    is_done =
        rehome(store, (old ^ dbs) | atomic_exchange(&store->misplaced, 0), how);
    if (!is_done) {
        atomic_store(&store->pinned, old);
        (void)rehome(store, old ^ dbs, how);
    }
    store_unlock_all(store);
    return is_done;
}

static bool
note_flipped(struct visit *visit, uint32_t slot, uint64_t hash)
{
    struct store *store = visit->store;
    const struct object *object =
        place_object(lookup_by_hash(store, slot, hash).place);
    uint32_t db = object_db(object);

    if (db < STORE_LOW_DBS && !store_hides(store, object, visit->wall_ms) &&
        ((store_pinned_dbs(store) >> db & 1) ||
         slot == (slot_of_database(db) & (store->slot_count - 1))))
        visit->flipped |= 1u << db;
    return true;
}

uint32_t
store_misplaced_dbs(struct store *store, int64_t wall_ms)
{
    struct visit visit = {.store = store,
                          .dbs = atomic_load(&store->misplaced),
                          .wall_ms = wall_ms,
                          .call = note_flipped};

    if (visit.dbs == 0) return 0;
    store_lock_all(store);
    (void)visit_all(&visit);
    store_unlock_all(store);
    return visit.flipped;
}

static bool
stop(struct visit *visit, uint32_t slot, uint64_t hash)
{
    (void)visit, (void)slot, (void)hash;
    return false;
}

bool
store_has_strays(struct store *store)
{
    struct visit visit = {.store = store,
                          .dbs = atomic_exchange(&store->misplaced, 0),
                          .call = stop};
    bool has_none;

    if (visit.dbs == 0) return false;
    store_lock_all(store);
    has_none = visit_all(&visit);
    store_unlock_all(store);
    return !has_none;
}

bool
store_key_as_logged(struct store *store, struct store_key *key, uint32_t slot)
{
    if (LIKELY(key->slot == slot)) return true;
    if (!slot_may_hold(slot, store->slot_count, key->db, key->name))
        return false;
    atomic_fetch_or(&store->misplaced, db_bit(key->db));
    key->slot = slot;
    return true;
}
