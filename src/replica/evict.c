/*
 * The slot's primary evicts and sends EVICT to the other owners. Each of them
 * raises evicted-through to the version's stamp. If a settled owner lacks a
 * version at or below its evicted-through, the version counts as evicted,
 * unless the primary still has it. The primary refuses such a version, also
 * while it renews its tenure.
 *
 * So an older version of an evicted key never returns. The price is that a key
 * can go although nobody evicted it: while tenures change, or when one
 * secondary took a write that another missed. Under a volatile policy, the rule
 * therefore spares keys without an expiry.
 */
#include "replica/evict.h"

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
replica_drop_evicted(struct replica *replica, uint32_t slot, uint64_t hash,
                     struct stamp newest, struct stamp evicted, int64_t wall_ms)
{
    const struct slot_state *state = &replica->slots[slot];
    struct record here;

    ASSERT(slot < replica->slot_count);
    if (evicted.bits == 0 || newest.bits > evicted.bits) return false;
    if (state->tenure == TENURE_HELD) return false;
    if (store_head_of(replica->store, slot, hash, wall_ms, &here) &&
        is_spared(replica, &here))
        return false;
    return store_evict(replica->store, slot, hash, newest, wall_ms);
}

/* Return true if the slot's newest evicted version is this node's, no other
 * node has had a tenure since, and the record is no later primary's. This node
 * cannot have missed the record, even if its tenure is being renewed. */
static bool
has_led_since(const struct replica *replica, uint32_t slot,
              struct stamp evicted, struct stamp written)
{
    struct stamp tenure = replica_tenure_of(replica, slot, evicted);

    return stamp_node(evicted) == replica->self && tenure.bits != 0 &&
           replica_is_sole_since(replica, slot, tenure) &&
           (stamp_node(written) == replica->self || written.bits < tenure.bits);
}

bool
replica_was_evicted(const struct replica *replica, const struct store_key *key,
                    const struct record *record)
{
    const struct slot_state *state = &replica->slots[key->slot];
    struct stamp evicted = store_evicted(replica->store, key->slot);

    if (evicted.bits == 0 || !state->is_settled ||
        record->kind == RECORD_TOMBSTONE || record->stamp.bits > evicted.bits ||
        (record->has_expiry && record->expire_stamp.bits > evicted.bits)) {
        return false;
    }
    return !is_spared(replica, record) &&
           store_version(replica->store, key) == 0 &&
           (state->tenure == TENURE_HELD ||
            has_led_since(replica, key->slot, evicted, record->stamp));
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

void
replica_learn_evicted(struct replica *replica, uint32_t slot,
                      struct stamp evicted, int64_t wall_ms)
{
    ASSERT(slot < replica->slot_count);
    if (evicted.bits == 0) return;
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
