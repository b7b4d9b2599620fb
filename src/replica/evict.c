/*
 * The slot's primary evicts and sends EVICT to the other owners. Each of them
 * raises evicted-through to the version's stamp. An owner that acknowledged a
 * version thus has it, a newer one, or an evicted-through that covers it. Three
 * rules keep that true wherever the slot goes:
 *
 * 1. If a filled copy lacks a version at or below its evicted-through, the
 *    version counts as evicted, unless the primary still has it. The copy
 *    refuses it, and tells others to drop it. An older tombstone changes
 *    nothing: it may have come back after the eviction.
 * 2. Evicted-through is part of the slot's digest. Copies that differ only in
 *    it are compared, which passes it on.
 * 3. A comparison completes a tenure or settles a copy only if rule 1 applied
 *    from its start. A third node could otherwise slip a version in.
 *
 * So an older version of an evicted key does not return to a full tenure. The
 * price is that a key can go although nobody evicted it: while tenures change,
 * or when one secondary took a write that another missed. Under a volatile
 * policy, rule 1 therefore spares keys without an expiry.
 */
#include "replica/evict.h"

#include "base/hash.h"
#include "replica/replica.h"
#include "replica/tenure_history.h"

enum { PREFETCH_KEYS = 16 };

static bool
is_spared(const struct replica *replica, const struct record *record)
{
    return store_evicts_volatile(replica->store) &&
           (!record->has_expiry || record->expire_ms == 0);
}

bool
replica_is_filled(const struct replica *replica, uint32_t slot)
{
    const struct slot_state *state = &replica->slots[slot];

    return state->is_settled || state->is_kept || state->is_caught_up;
}

uint64_t
replica_digest(const struct replica *replica, uint32_t slot)
{
    uint64_t digest = store_digest(replica->store, slot);
    struct stamp evicted = store_evicted(replica->store, slot);

    if (evicted.bits == 0 || !atomic_load(&replica->has_collections))
        return digest;
    return digest ^ hash_mix(slot + 1, evicted.bits);
}

/* A former owner gets no new writes. If its evicted-through kept rising, it
 * would report them as evicted. */
static bool
is_frozen(const struct replica *replica, uint32_t slot)
{
    const struct ring_list *list = ring_map_list(replica_map(replica), slot);

    return !ring_list_owns(list, replica->self) &&
           list->pending != replica->self;
}

bool
replica_drop_evicted(struct replica *replica, uint32_t slot, uint64_t hash,
                     struct stamp newest, struct stamp evicted, int64_t wall_ms)
{
    const struct slot_state *state = &replica->slots[slot];
    struct record here;
    struct store_key key;

    ASSERT(slot < replica->slot_count);
    if (evicted.bits == 0 || newest.bits > evicted.bits) return false;
    if (state->tenure == TENURE_HELD) return false;
    if (!store_head_of(replica->store, slot, hash, wall_ms, &here) ||
        is_spared(replica, &here))
        return false;
    /* raise evicted-through no further than this key needs */
    key = store_key(replica->store, here.db, here.key);
    newest.bits = min_u64(newest.bits, store_newest(replica->store, &key).bits);
    return store_evict(replica->store, slot, hash, newest, wall_ms);
}

/* Return the promiser of this node's OPEN tenure that wrote the newest evicted
 * version and has been the only primary since, or RING_NOBODY. It made that
 * eviction itself, so this node has missed whatever it still offers. */
static uint32_t
predecessor(const struct replica *replica, uint32_t slot)
{
    const struct slot_state *state = &replica->slots[slot];
    struct stamp evicted = store_evicted(replica->store, slot);
    uint32_t writer = stamp_node(evicted), i;
    uint64_t since;

    if (state->tenure != TENURE_OPEN) return RING_NOBODY;
    since = max_u64(replica_tenure_of(replica, slot, evicted).bits,
                    replica_short_of(replica, slot, evicted).bits);
    if (since <= state->full_dropped.bits) return RING_NOBODY;
    for (i = 0; i < TENURES_KEPT && state->full[i].bits > since; i++) {
        if (stamp_node(state->full[i]) != writer &&
            state->full[i].bits != state->promised.bits)
            return RING_NOBODY;
    }
    for (i = 0; i < state->promiser_count; i++) {
        if (state->promisers[i] == writer) return writer;
    }
    return RING_NOBODY;
}

/* Return true if a version that the member still has was not evicted. */
static bool
is_authority(const struct replica *replica, uint32_t slot, uint32_t number)
{
    const struct slot_state *state = &replica->slots[slot];
    struct stamp latest = {max_u64(state->full[0].bits, state->few[0].bits)};

    if (number == RING_NOBODY) return false;
    if (state->tenure != TENURE_NONE)
        return number == predecessor(replica, slot);
    return number == state->promised_to || number == stamp_node(latest);
}

static bool
lacks(const struct replica *replica, const struct store_key *key,
      const struct record *record)
{
    struct record here;

    return !store_head_of(replica->store, key->slot, key->hash, 0, &here) ||
           (here.kind == RECORD_TOMBSTONE &&
            here.stamp.bits < record->stamp.bits);
}

bool
replica_refuses_evicted(const struct replica *replica, uint32_t from,
                        const struct store_key *key,
                        const struct record *record)
{
    struct stamp evicted = store_evicted(replica->store, key->slot);

    if (evicted.bits == 0 || !replica_is_filled(replica, key->slot) ||
        record->kind == RECORD_TOMBSTONE || record->stamp.bits > evicted.bits ||
        (record->has_expiry && record->expire_stamp.bits > evicted.bits)) {
        return false;
    }
    return !is_spared(replica, record) && lacks(replica, key, record) &&
           !is_authority(replica, key->slot, from);
}

bool
replica_may_adopt_evicted(const struct replica *replica, uint32_t slot,
                          uint64_t hash, struct stamp newest, int64_t wall_ms)
{
    struct stamp evicted = store_evicted(replica->store, slot);
    struct record here;
    struct store_key key;

    /* a later primary may have written the key and evicted it again */
    if (evicted.bits > newest.bits && stamp_node(evicted) != stamp_node(newest))
        return false;
    if (!store_head_of(replica->store, slot, hash, wall_ms, &here)) return true;
    key = store_key(replica->store, here.db, here.key);
    return store_newest(replica->store, &key).bits <= newest.bits &&
           (here.kind == RECORD_TOMBSTONE || !is_spared(replica, &here));
}

struct stamp
replica_evicted(const struct replica *replica, uint32_t slot)
{
    const struct slot_state *state = &replica->slots[slot];

    ASSERT(slot < replica->slot_count);
    /* while its tenure is OPEN, what it lacks may be what it has missed */
    if (!state->is_settled || state->tenure == TENURE_OPEN) return STAMP_NEVER;
    return store_evicted(replica->store, slot);
}

struct stamp
replica_evicted_in_repair(const struct replica *replica, uint32_t slot)
{
    if (!atomic_load(&replica->has_collections))
        return replica_evicted(replica, slot);
    if (!replica_is_filled(replica, slot) ||
        predecessor(replica, slot) != RING_NOBODY)
        return STAMP_NEVER;
    return store_evicted(replica->store, slot);
}

void
replica_learn_evicted(struct replica *replica, uint32_t slot,
                      struct stamp evicted, int64_t wall_ms)
{
    ASSERT(slot < replica->slot_count);
    if (evicted.bits == 0 || is_frozen(replica, slot)) return;
    if (stamp_wall_ms(evicted) > wall_ms + FAR_AHEAD_MS) return;
    store_raise_evicted(replica->store, slot, evicted);
}

/* A tenure can pass between two other owners without this node's promise. It
 * only hears of that with the slot's next write. The slot is locked. */
static bool
is_led_by(const struct replica *replica, uint32_t slot, uint32_t number)
{
    const struct slot_state *state = &replica->slots[slot];
    const struct ring_map *map = replica_map(replica);

    return state->promised_to == number ||
           (state->tenure == TENURE_NONE && map != NULL &&
            replica_primary(replica, ring_map_list(map, slot)) == number);
}

/* Evicted keys are cold. Overlap the cache misses of the next few. */
static void
prefetch_keys(const struct replica *replica, struct wire_reader reader)
{
    struct store_key keys[PREFETCH_KEYS] = {0};
    uint32_t count, i;

    for (count = 0; count < PREFETCH_KEYS; count++) {
        keys[count].slot = wire_u16(&reader);
        keys[count].hash = wire_u64(&reader);
        (void)wire_u64(&reader);
        if (reader.is_bad || keys[count].slot >= replica->slot_count) break;
        store_prefetch_slot(replica->store, &keys[count]);
        __builtin_prefetch(&replica->slots[keys[count].slot]);
    }
    for (i = 0; i < count; i++)
        store_prefetch_bucket(replica->store, &keys[i]);
    for (i = 0; i < count; i++)
        store_prefetch_object(replica->store, &keys[i]);
}

static bool
take_keys(struct replica *replica, uint32_t from, struct wire_reader *reader,
          int64_t wall_ms)
{
    uint64_t count = wire_varint(reader), i;

    for (i = 0; i < count && !reader->is_bad; i++) {
        uint32_t slot = wire_u16(reader);
        uint64_t hash = wire_u64(reader);
        struct stamp newest = {wire_u64(reader)};

        if (reader->is_bad || slot >= replica->slot_count) return false;
        if (i % PREFETCH_KEYS == 0) prefetch_keys(replica, *reader);
        if (stamp_wall_ms(newest) > wall_ms + FAR_AHEAD_MS) continue;
        store_lock(replica->store, slot);
        if (is_led_by(replica, slot, from)) {
            (void)store_evict(replica->store, slot, hash, newest, wall_ms);
        }
        store_unlock(replica->store, slot);
    }
    return !reader->is_bad;
}

bool
replica_take_evict(struct replica *replica, uint32_t from, struct bytes payload,
                   int64_t wall_ms)
{
    struct wire_reader reader = wire_reader(payload);

    if (!take_keys(replica, from, &reader, wall_ms)) return false;
    if (reader.at < reader.end) {
        uint64_t bytes = wire_varint(&reader), slots = wire_varint(&reader);

        if (reader.is_bad || slots == 0 || slots > replica->slot_count)
            return false;
        bytes = min_u64(bytes, UINT32_MAX);
        atomic_fetch_add(&replica->evict_each[from],
                         (bytes + slots - 1) / slots);
        atomic_store(&replica->has_evict_requests, true);
    }
    return wire_is_done(&reader);
}
