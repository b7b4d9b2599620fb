#include "storage/store/collections/field_expiry.h"

#include "storage/store/collections/collection_view.h"
#include "storage/store/index_hook.h"
#include "storage/store/lookup.h"
#include "storage/store/observer.h"
#include "storage/store/order.h"
#include "storage/store/replicate.h"
#include "storage/store/slot.h"
#include "storage/types/type_ops.h"

/* A primary that has run so long after a field's time will not announce it: it
 * knew no subscriber then. */
enum { UNANNOUNCED_MS = 30 * 1000 };

static int64_t
start_ms(uint32_t tick)
{
    return STAMP_EPOCH_MS + (int64_t)tick * EXPIRE_TICK_MS;
}

void
store_confirm_time(struct store *store, int64_t wall_ms)
{
    atomic_store(&store->ring->confirmed_ms, wall_ms);
}

/* Fields that expired before this time may be freed. The hash's last write
 * counts like a confirmation: no earlier command can follow it in the log, and
 * repair replaces a version that a fork has written. */
static int64_t
purge_ms(const struct store *store, uint32_t slot,
         const struct collection *hash, uint32_t now)
{
    int64_t peer_ms, log_ms, confirmed_ms;

    if (store->ring == NULL) return start_ms(now);
    peer_ms = atomic_load(&store->ring->confirmed_ms);
    log_ms = order_confirmed_ms(store, slot);
    if (log_ms < 0) return 0;
    if (log_ms < stamp_wall_ms(hash->stamp))
        log_ms = stamp_wall_ms(hash->stamp);
    confirmed_ms = (peer_ms < log_ms ? peer_ms : log_ms) - store->ring->skew_ms;
    if (confirmed_ms < 0) return 0;
    return confirmed_ms < start_ms(now) ? confirmed_ms : start_ms(now);
}

/* Return the earliest expiry time that has not been reported, or 0. */
static int64_t
next_ms(const struct collection *hash)
{
    return hash_next_expiry_ms(hash, start_ms(hash->reported_tick));
}

void
field_expiry_note(struct store *store, uint32_t slot, struct table *table,
                  struct collection *hash)
{
    uint32_t now = atomic_load(&store->expire_now);

    /* It is new here, or the clock was set back. */
    if (hash->reported_tick == 0 || hash->reported_tick > now)
        hash->reported_tick = now;
    table->has_field_expiry = true;
    slot_note_expiry(store, slot, table, hash_next_expiry_ms(hash, 0));
}

static void
report(struct store *store, uint32_t slot, const struct object *object,
       uint32_t now)
{
    struct collection *hash = object_indirect(object).collection;
    int64_t due_ms = next_ms(hash);

    if (due_ms == 0 || expire_tick(due_ms) >= now) return;
    listener_lost(store, LOSS_FIELDS, slot, object);
    hash->reported_tick = now;
}

uint32_t
field_expiry_first_tick(struct store *store, const struct store_key *lost)
{
    struct store_key key = store_key(store, lost->db, lost->name);
    struct found found;

    key.slot = lost->slot;
    found = lookup_key(store, &key);
    if (found.place.bucket == NULL) return EXPIRE_NEVER;
    return expire_tick(
        next_ms(object_indirect(place_object(found.place)).collection));
}

void
field_expiry_before_copy(struct store *store, const struct store_key *key)
{
    struct found found = lookup_key(store, key);
    const struct object *object =
        found.place.bucket != NULL ? place_object(found.place) : NULL;

    if (object != NULL && object_is_indirect(object) &&
        field_expiry_is_used(object_indirect(object).collection))
        report(store, key->slot, object, atomic_load(&store->expire_now));
}

uint32_t
field_expiry_visit(struct store *store, uint32_t slot, struct object *object,
                   uint32_t now, struct store_announced announced,
                   uint32_t *allowance)
{
    struct collection *hash;
    uint32_t through = now;
    int64_t due_ms, free_ms;
    uint64_t freed;

    if (!object_is_indirect(object)) return EXPIRE_NEVER;
    hash = object_indirect(object).collection;
    if (!field_expiry_is_used(hash)) return EXPIRE_NEVER;
    if (lookup_is_switching(store, slot, object)) return now;
    free_ms = purge_ms(store, slot, hash, now);
    if (announced.follows) {
        through = (uint32_t)min_u64(
            now,
            max_u64(announced.tick, expire_tick(free_ms - UNANNOUNCED_MS)));
        if (free_ms > start_ms(through)) free_ms = start_ms(through);
    }
    /* The listener gets those that have been announced apart from the rest. */
    if (announced.tick < through) report(store, slot, object, announced.tick);
    report(store, slot, object, through);
    freed = hash_purge_expired(hash, free_ms, *allowance);
    store_count_expired_fields(store, freed);
    *allowance -= (uint32_t)freed;
    collection_view_refresh(object, hash);
    if (freed > 0 && index_hook_is_on(store)) {
        struct store_key key = lookup_key_of(store, slot, object);

        index_hook_changed(store, &key, object);
    }
    if (hash->index.count == 0) store->needs_tidying[slot] = true;
    /* the last field goes with the key */
    due_ms = hash->elements.count > 1 ? hash_next_expiry_ms(hash, 0) : 0;
    return due_ms != 0 ? expire_tick(due_ms) : EXPIRE_NEVER;
}

void
field_expiry_before_removal(const struct store *store,
                            const struct store_key *key,
                            const struct collection *hash)
{
    int64_t due_ms = next_ms(hash);

    if (due_ms != 0 && due_ms < hash->now_ms)
        store_report_loss(store, LOSS_FIELDS, key);
}
