/*
 * Lazy and active expiry. Active expiry scans the slots' dense array of times,
 * and then only the tables in which something is due.
 */
#include "storage/store/expire.h"

#include "base/err.h"
#include "storage/store/collections/field_expiry.h"
#include "storage/store/entry.h"
#include "storage/store/horizon.h"
#include "storage/store/lookup.h"
#include "storage/store/merge/join.h"
#include "storage/store/merge/merge.h"
#include "storage/store/observer.h"
#include "storage/store/order.h"
#include "storage/store/reclaim.h"
#include "storage/store/shed.h"
#include "storage/store/slot.h"
#include "storage/store/store.h"
#include "storage/store/table.h"
#include "storage/store/tombstone.h"

enum {
    DROP_COST = 8,    /* dropping one takes as long as looking at so many */
    FIELDS_MIN = 64,  /* freed in a table, even if the budget is spent */
    FIELDS_EACH = 4,  /* and in each further hash of that table */
    WORTH_SHARE = 10, /* if more of what was looked at had expired, there is
                       * much to be gained by going on */
};

struct expiry {
    uint32_t budget; /* entries */
    uint32_t looked, dropped;
    int64_t wall_ms;   /* in a ring, less the clock skew */
    int64_t prompt_ms; /* the present slot's keys are dropped up to here */
    bool is_paced;
};

/* Replace an expired value by a tombstone, or remove it if none is needed. */
static void
end_expired(struct store *store, struct found *found, struct object *object,
            uint64_t hash, int64_t wall_ms)
{
    struct bytes name = object_key(object);
    struct store_key key = {.hash = hash, .db = object_db(object)};
    bool is_counter = object_is_counter(object);
    int64_t added_until_ms = is_counter ? object_expiry_ms(object) : 0;
    struct buf copy = {0};
    struct tail tail;

    key.slot = slot_index(store, found->slot);
    listener_lost(store, LOSS_EXPIRED, key.slot, object);
    order_note_dropped(store, key.slot, hash, DROP_EXPIRED);
    if (object->flags & OBJECT_SIBLINGS) {
        if (!merge_prune_siblings(store, found, hash, true))
            entry_unlink(store, found, place_object(found->place), hash,
                         wall_ms);
        return;
    }
    if (store->ring == NULL ||
        horizon_try_purge(store, key.slot, object_newest(object),
                          added_until_ms, wall_ms) ||
        shed_judge(store, key.slot, object) == SHED_DROP ||
        buf_add(&copy, name.data, name.size) != ERR_OK) {
        entry_unlink(store, found, object, hash, wall_ms);
        return;
    }
    key.name = buf_bytes(&copy); /* the object is about to go */
    found->tag = hash_tag(hash, found->table->depth);
    tombstone_put(store, found, &key, cells_tombstone_stamp(object),
                  entry_tail(object, &tail), true);
    buf_deinit(&copy);
}

void
expire_on_access(struct store *store, struct found *found,
                 struct object *object, uint64_t hash, int64_t wall_ms)
{
    if (atomic_load(&store->is_expiry_paused) || order_of_store(store) != NULL)
        return;
    if (store->ring != NULL) {
        if (object->flags & OBJECT_TOMBSTONE) return;
        if (!object_is_expired(object, wall_ms - store->ring->skew_ms)) return;
    }
    end_expired(store, found, object, hash, wall_ms);
    slot_shrink_table(store, found->table);
    atomic_fetch_add_explicit(&store->expired, 1, memory_order_relaxed);
}

/* A hash with expiring fields waits, so that its events keep their order. */
static bool
is_due(const struct object *object, const struct expiry *expiry)
{
    return object_is_expired(object, expiry->wall_ms) ||
           (object_is_expired(object, expiry->prompt_ms) &&
            !(object_is_indirect(object) &&
              field_expiry_is_used(object_indirect(object).collection)));
}

/* Return the first tick that is not due. Prompt expiry includes the present
 * one, and so may visit a table several times for it. */
static uint32_t
end_tick(const struct expiry *expiry)
{
    return expire_tick(expiry->prompt_ms) +
           (expiry->prompt_ms > expiry->wall_ms);
}

/* Drops what has expired; returns the time of the next expiry. */
static uint32_t
expire_table(struct store *store, struct slot *slot, struct table *table,
             struct expiry *expiry)
{
    int64_t wall_ms = expiry->wall_ms;
    uint32_t next = EXPIRE_NEVER, b, i;
    uint32_t used = table->used, dropped = 0;
    bool may_drop = order_may_drop(store, slot_index(store, slot));

    for (b = 0; b < table->bucket_count; b++) {
        table_prefetch_objects(table, b);
        for (i = 0; i < BUCKET_ENTRIES; i++) {
            struct found found = {
                slot, table, {&table->buckets[b], i}, 0, false};
            struct object *object;
            uint32_t tick;
            uint64_t hash;

            if (!place_has_expiry(found.place)) continue;
            object = place_object(found.place);
            if (may_drop && is_due(object, expiry) &&
                !lookup_is_switching(store, slot_index(store, slot), object) &&
                !order_delays_expiry(
                    store, hash = lookup_object_hash(store, object))) {
                end_expired(store, &found, object, hash, wall_ms);
                dropped++;
                /* a sibling may stand there now, with an expiry of its own */
                if (!place_has_expiry(found.place)) continue;
                object = place_object(found.place);
            }
            tick = expire_tick(object_expiry_ms(object));
            if (tick < next) next = tick;
        }
    }
    if (dropped > 0) {
        slot_shrink_table(store, table);
        atomic_fetch_add_explicit(&store->expired, dropped,
                                  memory_order_relaxed);
    }
    expiry->looked += used;
    expiry->dropped += dropped;
    budget_spend(&expiry->budget, used + dropped * DROP_COST);
    return next;
}

/* Frees expired hash fields; returns the time of the next expiry of one. */
static uint32_t
expire_fields(struct store *store, uint32_t at, struct table *table,
              uint32_t now, struct expiry *expiry)
{
    uint32_t allowed = FIELDS_MIN + expiry->budget / DROP_COST, freed = 0;
    uint32_t next = EXPIRE_NEVER, b, i;
    struct store_announced announced = {0};

    if (expiry->is_paced)
        announced = store->listener.announced(store->listener.self, at);
    for (b = 0; b < table->bucket_count; b++) {
        for (i = 0; i < BUCKET_ENTRIES; i++) {
            uint64_t entry = table->buckets[b].entry[i];
            uint32_t share, left, tick;

            if (entry == 0) continue;
            share = left =
                freed + FIELDS_EACH < allowed ? allowed - freed : FIELDS_EACH;
            tick = field_expiry_visit(store, at, entry_object(entry), now,
                                      announced, &left);
            freed += share - left;
            if (tick < next) next = tick;
        }
    }
    expiry->dropped += freed;
    budget_spend(&expiry->budget, freed * DROP_COST);
    table->has_field_expiry = next != EXPIRE_NEVER;
    return next;
}

/* Expire what is due in a slot's tables, starting at the index `from`. Return
 * false if the budget ended first. The next call then starts after the last
 * table that had a turn, so one with a huge hash cannot starve the others. */
static bool
expire_slot(struct store *store, uint32_t at, uint32_t from, uint32_t now,
            struct expiry *expiry)
{
    struct slot *slot = &store->slots[at];
    uint32_t count = slot_table_count(slot), next = EXPIRE_NEVER, i;
    uint32_t end = end_tick(expiry);

    for (i = 0; i < count; i++) {
        struct table *table = slot_table(slot, i);

        if (i >= from && table->expire_at < end) {
            if (expiry->budget == 0) {
                store->expire_table = i;
                return false;
            }
            table->expire_at = expire_table(store, slot, table, expiry);
            if (table->has_field_expiry) {
                table->expire_at = (uint32_t)min_u64(
                    table->expire_at,
                    expire_fields(store, at, table, now, expiry));
            }
            if (table->expire_at < now && expiry->budget == 0) {
                store->expire_table = i + 1;
                return false;
            }
        }
        if (table->expire_at < next) next = table->expire_at;
    }
    atomic_store_explicit(&store->expire_at[at], next, memory_order_relaxed);
    return true;
}

/* Every tick asks, and mostly no slot is due. */
static bool
is_any_due(const struct store *store, uint32_t now)
{
    const _Atomic uint32_t *at = store->expire_at;
    const _Atomic uint32_t *end = at + store->slot_count;

    while (at < end && atomic_load_explicit(at, memory_order_relaxed) >= now)
        at++;
    return at < end;
}

static bool
expire_due(struct store *store, uint32_t budget, int64_t wall_ms)
{
    struct expiry expiry = {.budget = budget, .wall_ms = wall_ms};
    const struct store_listener *listener = &store->listener;
    bool is_paced =
        listener->is_paced != NULL && listener->is_paced(listener->self);
    uint32_t from = store->expire_table, now, end, i;
    bool has_skipped = false;

    if (atomic_load(&store->is_expiry_paused) ||
        expiry_clock(store, wall_ms) != wall_ms)
        return false;
    if (store->ring != NULL) expiry.wall_ms -= store->ring->skew_ms;
    now = expire_tick(expiry.wall_ms);
    atomic_store(&store->expire_now, now);
    expiry.is_paced = is_paced;
    expiry.prompt_ms = is_paced ? wall_ms : expiry.wall_ms;
    end = end_tick(&expiry);
    if (from == 0 && !is_any_due(store, end)) {
        atomic_store(&store->expire_swept, now);
        return false;
    }

    /* The first slot may be entered in the middle, so it also comes last. */
    for (i = 0; i < store->slot_count + (from > 0); i++) {
        uint32_t at = (store->expire_hand + i) & (store->slot_count - 1);
        uint32_t due =
            atomic_load_explicit(&store->expire_at[at], memory_order_relaxed);
        enum store_pace pace;
        bool is_leased, is_done;

        if (due >= end) continue;
        pace = is_paced ? listener->pace(listener->self, at) : PACE_LATE;
        expiry.prompt_ms = pace == PACE_PROMPT ? wall_ms : expiry.wall_ms;
        if (due >= end_tick(&expiry)) continue;
        if (pace == PACE_WAIT || !store_visit_slot(store, at)) {
            has_skipped = true;
            continue;
        }
        is_leased = store_is_leased(store, at);
        has_skipped |= is_leased;
        is_done = is_leased ||
                  expire_slot(store, at, i == 0 ? from : 0, now, &expiry);
        order_unlock(store, at);
        if (!is_done) {
            store->expire_hand = at;
            return expiry.dropped > expiry.looked / WORTH_SHARE;
        }
    }
    store->expire_table = 0;
    if (!has_skipped) atomic_store(&store->expire_swept, now);
    return false;
}

bool
store_expire(struct store *store, uint32_t budget, int64_t wall_ms)
{
    const struct store_order *order = order_begin(store);
    bool has_more =
        !store_has_marked_slots(store) && expire_due(store, budget, wall_ms);

    order_end(order);
    return has_more;
}

uint32_t
store_expiry_tick(const struct store *store)
{
    return atomic_load(&store->expire_now);
}

uint32_t
store_swept_tick(const struct store *store)
{
    return atomic_load(&store->expire_swept);
}

void
store_pause_expiry(struct store *store, bool is_paused)
{
    atomic_store(&store->is_expiry_paused, is_paused);
}

void
store_keep_expired(struct store *store, bool keeps, int64_t wall_ms)
{
    if (keeps == (atomic_load(&store->kept_through_ms) == INT64_MAX)) return;
    if (keeps) atomic_store(&store->kept_after_ms, wall_ms);
    atomic_store(&store->kept_through_ms, keeps ? INT64_MAX : wall_ms);
}

int64_t
store_expiry_clock(const struct store *store, int64_t wall_ms)
{
    return expiry_clock(store, wall_ms);
}
