/*
 * The hand visits all entries about once a minute, and compresses the values
 * that stayed cold since its last visit. While memory is tight it compresses
 * all but the hot share. After one such lap nothing is left to gain, because
 * new values are then compressed on arrival. It also renews outdated
 * encodings (encoder.h).
 */
#include "storage/store/compression/compressor.h"

#include "base/lock_order.h"
#include "storage/object/codec.h"
#include "storage/store/compression/compression.h"
#include "storage/store/compression/encoder.h"
#include "storage/store/compression/flood.h"
#include "storage/store/compression/postponed.h"
#include "storage/store/compression/training.h"
#include "storage/store/counts.h"
#include "storage/store/eviction/heat.h"
#include "storage/store/eviction/slabs.h"
#include "storage/store/lookup.h"
#include "storage/store/reclaim.h"
#include "storage/store/slot.h"

enum {
    LAP_TICKS = 600,
    TICK_ENTRIES_MIN = 256,
    TICK_BYTES = 1024 * 1024, /* some milliseconds */
    TICK_TRIES = 512,
    STEP_ENTRIES = 128,
    STEP_BYTES = 16 * 1024,
    STEP_POSTPONED = 32,
    VAIN_FAILURES = 256, /* in a row; then one value in VAIN_SHARE is tried */
    VAIN_SHARE = 16,
    VAIN_BYTES = 256 * 1024, /* a hurried step is too short to judge by */
    LOCK_BUCKETS = 8,
    LOCK_BYTES = 256 * 1024,
    ENTRY_COST = 16, /* of looking at an entry or slot, in bytes compressed */
};

/* Lower the entry's heat. Return true if it was cold already. */
static bool
has_stayed_cold(struct place place)
{
    uint32_t heat = place_heat(place);

    if (heat == HEAT_WRITTEN) {
        place_set_heat(place, HEAT_MAIN);
        return false;
    }
    if (heat == HEAT_FRESH || (heat > HEAT_MAIN && heat <= HEAT_TOP)) {
        place_set_heat(place, heat == HEAT_FRESH ? HEAT_AGED : heat - 1);
        return false;
    }
    return heat == HEAT_AGED || heat == HEAT_MAIN;
}

static void
compress(struct store *store, struct found *found, struct compressor_pass *pass)
{
    size_t size = object_value(place_object(found->place)).size;

    if (compression_compress(store, found)) {
        store->compression.failures = 0;
        pass->saved_bytes +=
            size - min_u64(size, object_value(place_object(found->place)).size);
    } else {
        pass->tries++; /* a failure recurs in every lap, so it counts twice */
    }
}

/* Values that never shrink would be tried in every lap. A lap that eviction
 * waits for must try all, and small values fail until there is a dictionary. */
static bool
backs_off(struct store *store, const struct object *object)
{
    uint64_t failures = ++store->compression.failures;

    return failures > VAIN_FAILURES && failures % VAIN_SHARE != 0 &&
           !compressor_is_due(store) &&
           !training_wants(store, object, object_value(object));
}

static void
visit_entry(struct store *store, struct found *found,
            struct compressor_pass *pass)
{
    /* Eviction ranks by heat, so only the passing of time may lower it. */
    bool is_cold = !pass->is_hurried && has_stayed_cold(found->place);
    const struct object *object = place_object(found->place);
    size_t size = object_value(object).size;

    pass->entries++;
    /* In a flood, most values are evicted before the hand's second visit. */
    if (codec_is_used(object) && encoder_is_outdated(store, object) &&
        (is_cold || !flood_is_on(store))) {
        pass->tries++;
        pass->tried_bytes += codec_value_bytes(object);
        compress(store, found, pass);
        return;
    }
    if (!plain_is_compressible(store, object)) return;
    if (!is_cold && !pass->is_hurried && !plain_is_tight(store, 0)) {
        plain_require_lap(store);
        return;
    }
    if (plain_may_stay(store, found->place, (int64_t)size)) {
        if (compression_would_pay(store, object))
            plain_charge(store, slot_index(store, found->slot), (int64_t)size);
    } else if (backs_off(store, object)) {
        return;
    } else {
        compress(store, found, pass);
    }
    pass->tries++;
    pass->tried_bytes += size;
}

static uint32_t
shape_of(const struct table *table)
{
    return table != NULL ? (uint32_t)table->depth << 16 | table->bucket_count
                         : 0;
}

/* Visit some buckets. Return false if a slow command has the slot. */
static bool
advance(struct store *store, struct compressor_pass *pass)
{
    struct hand *hand = &store->compression.hand;
    uint64_t end_bytes = pass->tried_bytes + LOCK_BYTES;
    uint32_t at = hand->slot;
    struct slot *slot = &store->slots[at];
    struct table *table;

    if (!store_visit_slot(store, at)) return false;
    pass->entries++;
    /* A resize can move entries that the hand has yet to visit behind it. */
    if (compressor_is_due(store) && hand->table < slot_table_count(slot) &&
        shape_of(slot_table(slot, hand->table)) !=
            store->compression.hand_shape)
        hand->bucket = 0;
    if (hand->table == 0 && hand->bucket == 0)
        plain_charge(store, at, INT64_MIN); /* it is counted again */
    for (uint32_t n = 0; (table = slot_hand_table(slot, hand)) != NULL &&
                         n < LOCK_BUCKETS && pass->tried_bytes < end_bytes;
         n++, hand->bucket++) {
        table_prefetch_objects(table, hand->bucket);
        for (uint32_t i = 0; i < BUCKET_ENTRIES; i++) {
            struct found found = {
                slot, table, {&table->buckets[hand->bucket], i}, 0, false};

            if (found.place.bucket->entry[i] != 0)
                visit_entry(store, &found, pass);
        }
    }
    store->compression.hand_shape = shape_of(table);
    if (table == NULL) {
        slot_hand_next(store, hand);
        if (store->compression.unswept_slots > 0)
            store->compression.unswept_slots--;
    }
    store_unlock(store, at);
    return true;
}

/* slabs_gather() tolerates free cells, since writes reuse them. Those that cold
 * values leave behind may never be used again. */
static bool
gather(struct store *store, struct compressor_pass *pass)
{
    if (pass->saved_bytes == 0 || !slabs_empty_one(store)) return false;
    pass->saved_bytes -= min_u64(pass->saved_bytes, HEAP_SLAB_BYTES / 2);
    return true;
}

void
compressor_tick(struct store *store)
{
    store->compression.pass = (struct compressor_pass){0};
    store->compression.allowance = sweep_allowance(
        store, SWEEP_COMPRESSION,
        plain_is_compressing(store)
            ? (store->slot_count + store_count_all(store)) / LAP_TICKS +
                  TICK_ENTRIES_MIN
            : 0);
}

bool
compressor_step(struct store *store)
{
    struct compression *compression = &store->compression;
    struct compressor_pass *pass = &compression->pass, before = *pass;
    bool has_more = true;

    if (compression->allowance == 0 || !plain_is_compressing(store))
        return false;
    lock_take(&store->evictor.lock);
    while (pass->entries < before.entries + STEP_ENTRIES &&
           pass->tried_bytes < before.tried_bytes + STEP_BYTES) {
        if (pass->entries < compression->allowance &&
            pass->tries < TICK_TRIES && pass->tried_bytes < TICK_BYTES &&
            advance(store, pass))
            continue;
        has_more = gather(store, pass);
        break;
    }
    lock_drop(&store->evictor.lock);
    if (!has_more) compression->allowance = 0;
    return has_more;
}

uint64_t
compressor_hurry(struct store *store, uint64_t budget)
{
    struct compression *compression = &store->compression;
    struct compressor_pass pass = {.is_hurried = true};

    while (compressor_is_due(store) &&
           pass.tried_bytes + pass.entries * ENTRY_COST < budget &&
           advance(store, &pass)) {
    }
    compression->vain_bytes = pass.saved_bytes == 0 && compressor_is_due(store)
                                  ? compression->vain_bytes + budget
                                  : 0;
    compression->is_in_vain = compression->vain_bytes >= VAIN_BYTES;
    return pass.saved_bytes;
}

/* The slot is locked. The key may have become hot, or got another value. */
static void
compress_postponed(struct store *store, struct postponed_value value)
{
    struct found found;
    int64_t size;

    /* Flushed entries are no longer counted, and must not be replaced. */
    if (store->dbs[value.slot].has_flushed || !plain_is_compressing(store)) {
        plain_require_lap(store);
        return;
    }
    found = lookup_by_hash(store, value.slot, value.hash);
    if (found.place.bucket == NULL) return;
    size = (int64_t)object_value(place_object(found.place)).size;
    if (plain_is_compressible(store, place_object(found.place)) &&
        plain_may_stay(store, found.place, size)) {
        plain_charge(store, value.slot, size);
        return;
    }
    (void)compression_compress(store, &found);
}

bool
store_compress_postponed(struct store *store)
{
    struct postponed_value values[STEP_POSTPONED];
    uint32_t count;
    bool has_busy_slot = false;

    if (LIKELY(postponed_bytes(store) == 0)) return false;
    ASSERT(lock_order.sets == SETS_MODE_NONE);
    count = postponed_take(store, values, STEP_POSTPONED, STEP_BYTES);
    for (uint32_t i = 0; i < count; i++) {
        if (store_try_lock_lazily(store, values[i].slot)) {
            compress_postponed(store, values[i]);
            store_unlock(store, values[i].slot);
            continue;
        }
        has_busy_slot = true;
        if (!postponed_add(store, values[i])) plain_require_lap(store);
    }
    return postponed_bytes(store) > 0 && !has_busy_slot;
}

void
compressor_note_full(struct store *store, bool can_evict)
{
    struct compression *compression = &store->compression;

    if (flood_note_full(store, can_evict)) plain_require_lap(store);
    if (compression->hot_share == HOT_SHARE_REVOKED) {
        if (can_evict && store->evicted != compression->evicted_at_revoking)
            compression->hot_share = HOT_SHARE_KEPT;
    } else if (compression->hot_share == HOT_SHARE_LENT || !can_evict) {
        compression->hot_share = HOT_SHARE_REVOKED;
        compression->evicted_at_revoking = store->evicted;
        if (compression->hot_bytes > 0) plain_require_lap(store);
    }
}

void
compressor_note_space(struct store *store)
{
    store->compression.hot_share = HOT_SHARE_LENT;
    store->compression.wanted_bytes = 0;
}
