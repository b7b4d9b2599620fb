#include "store/field_expiry.h"

#include "store/observer.h"
#include "store/slot.h"
#include "types/type_ops.h"

/* Return the earliest expiry time that has not been reported, or 0. */
static int64_t
next_ms(const struct collection *hash)
{
    return hash_next_expiry_ms(
        hash, STAMP_EPOCH_MS + (int64_t)hash->reported_tick * EXPIRE_TICK_MS);
}

void
field_expiry_note(struct store *store, uint32_t slot, struct table *table,
                  struct collection *hash)
{
    uint32_t now = atomic_load(&store->expire_now);
    int64_t due_ms;

    /* It is new here, or the clock was set back. */
    if (hash->reported_tick == 0 || hash->reported_tick > now)
        hash->reported_tick = now;
    due_ms = next_ms(hash);
    if (due_ms == 0) return;
    table->has_field_expiry = true;
    slot_note_expiry(store, slot, table, due_ms);
}

uint32_t
field_expiry_visit(struct store *store, uint32_t slot,
                   const struct object *object, uint32_t now)
{
    struct collection *hash;
    int64_t due_ms;

    if (!object_is_indirect(object)) return EXPIRE_NEVER;
    hash = object_indirect(object).collection;
    if (!field_expiry_is_used(hash)) return EXPIRE_NEVER;
    due_ms = next_ms(hash);
    if (due_ms != 0 && expire_tick(due_ms) < now) {
        listener_lost(store, LOSS_FIELDS, slot, object);
        hash->reported_tick = now;
        due_ms = next_ms(hash);
    }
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
