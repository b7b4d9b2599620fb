/*
 * Values that only some owners keep. If a prefix has fewer copies than the
 * ring, the owners after the first n replace a value by a stub:
 *
 *     | header | key | u32 value bytes | u32 checksum | [vector]
 *
 * A stub has the complete version, so tenures, quorums, anti-entropy and expiry
 * treat it like the value. A record of the same version restores the value.
 * Reads are served by another owner. A node with a log keeps its values.
 */
#include "store/state.h"

#include "store/entry.h"
#include "store/heat.h"
#include "store/lookup.h"
#include "store/replicate.h"
#include "store/rules.h"
#include "store/slot.h"
#include "store/store.h"
#include "store/table.h"

/* Its slot would be locked for too long. */
enum { SLOT_MOST = 50 * 1000 };

/* How many owners keep the value; 0: all. So it is where writes are kept side
 * by side, as these have to be looked at. */
static uint32_t
copies_of(const struct store *store, const struct object *object)
{
    uint32_t rules = rules_for_key(store, object_key(object));
    bool keeps_siblings =
        atomic_load_explicit(&store->keeps_siblings, memory_order_relaxed);

    if (rules & (STORE_RULE_LWW | STORE_RULE_SIBLINGS))
        keeps_siblings = rules & STORE_RULE_SIBLINGS;
    return keeps_siblings ? 0 : rules >> STORE_RULE_COPIES_SHIFT;
}

typedef bool look_at_entry(void *context, struct found *found);

/* Calls it for all entries of a locked slot until it says false. */
static void
for_entries(struct store *store, uint32_t slot_at, look_at_entry *look,
            void *context)
{
    struct slot *slot = &store->slots[slot_at];
    uint32_t at, b, i;

    for (at = 0; slot->used > 0 && at < slot_table_count(slot);) {
        struct table *table = slot_table(slot, at);

        for (b = 0; b < table->bucket_count; b++) {
            for (i = 0; i < BUCKET_ENTRIES; i++) {
                struct found found = {
                    slot, table, {&table->buckets[b], i}, 0, false};

                if (found.place.bucket->entry[i] == 0) continue;
                if (!look(context, &found)) return;
            }
        }
        at = slot_next_table(slot, table, at);
    }
}

/* ---- too many ---- */

struct thinning {
    struct store *store;
    uint32_t place, least, count;
};

/* What is read here stays while it is: a turn without a read cools it down. */
static bool
is_cold(struct place place)
{
    uint32_t heat = heat_of(place);

    if (heat <= HEAT_MAIN) return true;
    place_set_heat(place, heat - 1);
    return false;
}

static bool
thin(void *context, struct found *found)
{
    struct thinning *thinning = context;
    struct store *store = thinning->store;
    struct object *object;
    uint32_t copies, stub[2];

    if (heat_of(found->place) > HEAT_TOP) return true;
    object = place_object(found->place);
    if (object_location(object) != LOCATION_MEMORY ||
        object_is_counter(object) || object_is_collection(object) ||
        (object->flags & OBJECT_SIBLINGS) ||
        object_value(object).size < thinning->least) {
        return true;
    }
    copies = copies_of(store, object);
    if (copies == 0 || copies > thinning->place || !is_cold(found->place))
        return true;
    stub[0] = (uint32_t)object_value(object).size;
    stub[1] = object->check;
    if (entry_convert(store, found, FORM_EXTERNAL,
                      bytes_of(stub, sizeof(stub))) != NULL) {
        thinning->count++;
    }
    return true;
}

uint32_t
store_thin(struct store *store, uint32_t slot, uint32_t place, uint32_t least)
{
    struct thinning thinning = {store, place, least, 0};

    if (store->tier != NULL || store->observer != NULL ||
        store->slots[slot].used > SLOT_MOST) {
        return 0;
    }
    for_entries(store, slot, thin, &thinning);
    return thinning.count;
}

/* ---- too few ---- */

bool
store_has_stubs(const struct store *store)
{
    return atomic_load_explicit(&store->stub_count, memory_order_relaxed) > 0;
}

struct lacking {
    struct store *store;
    uint32_t place;
    int64_t wall_ms;
    uint64_t *hashes;
    uint32_t room, count;
};

static bool
note_lacking(void *context, struct found *found)
{
    struct lacking *lacking = context;
    const struct object *object;
    uint32_t copies;

    if (heat_of(found->place) != HEAT_EXTERNAL) return true;
    object = place_object(found->place);
    if (!object_is_stub(object) ||
        object_is_expired(object, lacking->wall_ms)) {
        return true;
    }
    copies = copies_of(lacking->store, object);
    if (copies != 0 && copies <= lacking->place) return true;
    lacking->hashes[lacking->count++] =
        lookup_object_hash(lacking->store, object);
    return lacking->count < lacking->room;
}

uint32_t
store_lacking(struct store *store, uint32_t slot, uint32_t place,
              int64_t wall_ms, uint64_t *hashes, uint32_t room)
{
    struct lacking lacking = {store, place, wall_ms, hashes, room, 0};

    if (store->ring != NULL && store->ring->slots[slot].stubs > 0)
        for_entries(store, slot, note_lacking, &lacking);
    return lacking.count;
}

bool
store_is_stub(struct store *store, const struct store_key *key)
{
    struct found found = lookup_key(store, key);

    return found.place.bucket != NULL &&
           object_is_stub(place_object(found.place));
}

bool
store_lose(struct store *store, uint32_t slot, uint64_t hash, int64_t wall_ms)
{
    struct found found = lookup_by_hash(store, slot, hash);
    struct store_key key = {.hash = hash, .slot = slot};
    const struct object *object;
    struct buf name = {0};

    if (found.place.bucket == NULL) return false;
    object = place_object(found.place);
    if (!object_is_stub(object) || object_is_expired(object, wall_ms))
        return false;
    buf_must_add(&name, object_key(object).data, object_key(object).size);
    key.db = object_db(object);
    key.name = buf_bytes(&name); /* the object is about to go */
    (void)store_delete(store, &key, wall_ms);
    buf_deinit(&name);
    return true;
}
