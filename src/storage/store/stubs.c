/*
 * If a prefix has fewer copies than the ring, the owners after the first n
 * replace a value by a stub:
 *
 *     | header | key | u32 value bytes | u32 checksum | [vector]
 *
 * A stub has the complete version, so digests, expiry and WATCH treat it like
 * the value. replication/host/README says who keeps, fetches and deletes what.
 */
#include "storage/store/stubs.h"

#include "storage/object/codec.h"
#include "storage/store/entry.h"
#include "storage/store/eviction/heat.h"
#include "storage/store/fetch.h"
#include "storage/store/lookup.h"
#include "storage/store/observer.h"
#include "storage/store/overwrite.h"
#include "storage/store/rules.h"
#include "storage/store/slot.h"
#include "storage/store/table.h"

/* All owners keep the values of a key that can have siblings. */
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

static bool
is_simple_string(const struct object *object)
{
    return !object_is_counter(object) && !object_is_collection(object) &&
           !(object->flags & (OBJECT_SIBLINGS | OBJECT_TOMBSTONE));
}

static struct lean_value
describe(const struct store *store, uint32_t slot, const struct object *object,
         uint32_t copies)
{
    return (struct lean_value){
        .id = {lookup_object_hash(store, object), object->stamp, slot},
        .bytes = object_is_external(object)
                     ? object_external_bytes(object)
                     : (uint32_t)codec_value_bytes(object),
        .copies = copies,
        .is_stub = object_is_stub(object),
    };
}

bool
store_has_stubs(const struct store *store)
{
    return atomic_load_explicit(&store->stub_count, memory_order_relaxed) > 0;
}

bool
store_is_stub(struct store *store, const struct store_key *key)
{
    struct found found = lookup_key(store, key);

    return found.place.bucket != NULL &&
           object_is_stub(place_object(found.place));
}

bool
stubs_are_allowed(const struct store *store)
{
    return store->tier == NULL && store->observer == NULL;
}

uint32_t
stubs_in_slot(const struct store *store, uint32_t slot)
{
    return store->ring->slots[slot].stubs;
}

/* ---- Finding ---- */

/* Each scan cools a value down, so it stays while it is read more often. */
static bool
is_cold(struct place place)
{
    uint32_t heat = heat_of(place);

    if (heat <= HEAT_MAIN) return true;
    place_set_heat(place, heat - 1);
    return false;
}

static void
scan_entry(const struct store *store, uint32_t slot, struct place place,
           const struct stub_scan *scan)
{
    const struct object *object = place_object(place);
    bool may_thin = scan->rank > 0 && stubs_are_allowed(store), is_stub,
         is_kept;
    struct lean_value value;
    uint32_t copies;

    if (heat_of(place) != HEAT_EXTERNAL &&
        (heat_of(place) == HEAT_TOMBSTONE || !may_thin))
        return;
    is_stub = object_is_stub(object);
    if (!is_stub && (!may_thin || !is_simple_string(object) ||
                     codec_value_bytes(object) < scan->least))
        return;
    copies = copies_of(store, object);
    is_kept = copies == 0 || scan->rank < copies;
    if (is_kept != is_stub || object_is_expired(object, scan->wall_ms) ||
        (!is_stub && !is_cold(place)))
        return;
    value = describe(store, slot, object, copies);
    scan->visit(scan->context, &value);
}

uint32_t
stubs_scan(struct store *store, uint32_t slot, uint64_t *cursor,
           const struct stub_scan *scan)
{
    const struct table *table;
    uint64_t from = *cursor;

    *cursor = 0;
    if (store->slots[slot].used == 0) return 0;
    table = slot_table_of(&store->slots[slot], from);
    if (table->depth > 0) *cursor = (from | UINT64_MAX >> table->depth) + 1;
    for (uint32_t b = 0; b < table->bucket_count; b++) {
        for (uint32_t i = 0; i < BUCKET_ENTRIES; i++) {
            if (table->buckets[b].entry[i] != 0)
                scan_entry(store, slot, (struct place){&table->buckets[b], i},
                           scan);
        }
    }
    return table->used;
}

bool
stubs_describe(struct store *store, const struct store_key *key,
               int64_t wall_ms, struct lean_value *out)
{
    struct found found = lookup_key(store, key);
    const struct object *object;

    if (found.place.bucket == NULL) return false;
    object = place_object(found.place);
    if (!is_simple_string(object) || object_is_expired(object, wall_ms))
        return false;
    *out = describe(store, key->slot, object, copies_of(store, object));
    return out->is_stub || out->copies != 0;
}

static enum value_state
find(struct store *store, struct value_id id, struct found *found)
{
    const struct object *object;

    *found = lookup_by_hash(store, id.slot, id.hash);
    if (found->place.bucket == NULL) return VALUE_NO_KEY;
    object = place_object(found->place);
    if (object->stamp.bits != id.stamp.bits || !is_simple_string(object))
        return VALUE_OTHER;
    return object_is_stub(object) ? VALUE_STUB : VALUE_HERE;
}

enum value_state
stubs_find(struct store *store, struct value_id id, struct bytes *value)
{
    struct found found;
    enum value_state state = find(store, id, &found);
    const struct object *object;

    if (state != VALUE_HERE || value == NULL) return state;
    object = fetch_to_read(store, &found);
    if (object == NULL) return VALUE_OTHER;
    *value = object_value(object);
    return VALUE_HERE;
}

/* ---- Changing ---- */

bool
stubs_thin(struct store *store, struct value_id id)
{
    const struct object *object;
    struct found found;
    uint32_t stub[2];

    if (!stubs_are_allowed(store) || find(store, id, &found) != VALUE_HERE)
        return false;
    object = place_object(found.place);
    stub[0] = (uint32_t)codec_value_bytes(object);
    stub[1] = object->check;
    return stub[0] > 0 && entry_convert(store, &found, FORM_EXTERNAL,
                                        bytes_of(stub, sizeof(stub))) != NULL;
}

bool
stubs_fill(struct store *store, struct value_id id, struct bytes value)
{
    struct record record;
    struct found found;

    if (find(store, id, &found) != VALUE_STUB) return false;
    record_begin(&record, RECORD_VALUE, 0, bytes_of(NULL, 0), id.stamp);
    record.value = value;
    return fetch_from_record(store, &found, &record) != NULL;
}

bool
stubs_lose(struct store *store, struct value_id id)
{
    struct store_key key = {.hash = id.hash, .slot = id.slot};
    const struct object *object;
    struct buf name = {0};
    struct record record;
    struct found found;
    bool is_lost;

    if (find(store, id, &found) != VALUE_STUB) return false;
    object = place_object(found.place);
    buf_must_reserve(&name, object_key(object).size + 1);
    buf_must_add(&name, object_key(object).data, object_key(object).size);
    key.db = object_db(object);
    key.name = buf_bytes(&name);
    record_begin(&record, RECORD_TOMBSTONE, key.db, key.name, id.stamp);
    is_lost = overwrite_key(store, &key, &record, 0);
    buf_deinit(&name);
    return is_lost;
}
