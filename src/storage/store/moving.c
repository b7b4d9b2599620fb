#include "storage/store/moving.h"

#include "base/compare.h"
#include "storage/object/codec.h"
#include "storage/store/lookup.h"
#include "storage/store/slot.h"

#include <stdlib.h>

enum {
    /* One large collection cannot be spread anyway. */
    COUNTED_BYTES_MAX = 1 << 20,
    /* Cursors stay below 2^53, for clients that keep them in a double. */
    CURSOR_TAG_SHIFT = 46,
    CURSOR_TAGS = 127,
};

const struct placement *
store_placement(const struct store *store)
{
    return lookup_placement(store);
}

void
store_set_placement(struct store *store, const struct placement *placement)
{
    const struct placement *old = lookup_placement(store);
    bool is_stable = placement->phase == PLACEMENT_STABLE;
    /* A request that is sent again has the same id, but may move other keys. */
    bool is_new = old == NULL || placement->phase == PLACEMENT_PENDING ||
                  old->change.id != placement->change.id ||
                  old->phase == PLACEMENT_STABLE;

    store_lock_all(store);
    atomic_store(&store->placement, placement);
    atomic_store(&store->pinned, placement->rules.pinned);
    store->is_moving = !is_stable;
    for (uint32_t i = 0; i < store->slot_count && (is_stable || is_new); i++)
        atomic_store_explicit(&store->movers[i],
                              is_stable ? MOVERS_NONE : MOVERS_UNKNOWN,
                              memory_order_relaxed);
    store_unlock_all(store);
}

bool
store_is_switching(const struct store *store)
{
    const struct placement *placement = lookup_placement(store);

    return placement != NULL && placement->phase == PLACEMENT_HOLDING;
}

uint32_t
store_switches(const struct store *store)
{
    const struct placement *placement = lookup_placement(store);

    return placement != NULL ? placement->switches : 0;
}

bool
store_key_is_leaving(const struct store *store, const struct store_key *key)
{
    const struct placement *placement = lookup_placement(store);

    if (placement == NULL)
        return lookup_slot(store, key->db, key->name) != key->slot;
    return lookup_slot_by(store, &placement->rules, key->db, key->name) !=
               key->slot ||
           (placement->phase == PLACEMENT_HOLDING &&
            lookup_slot_by(store, &placement->next, key->db, key->name) !=
                key->slot);
}

bool
store_is_stray(const struct store *store, uint32_t slot, uint32_t db,
               struct bytes name)
{
    return lookup_placement(store) != NULL &&
           lookup_slot(store, db, name) != slot;
}

bool
store_may_have_movers(const struct store *store, uint32_t slot)
{
    return atomic_load_explicit(&store->movers[slot], memory_order_relaxed) !=
           MOVERS_NONE;
}

/* ---- Walking a slot ---- */

struct walk {
    struct store *store;
    uint32_t slot, db;
    uint64_t from;
    enum movers which;
    struct buf *hashes;
    struct survey *survey;
    void (*visit)(void *context, const struct key_sample *sample);
    void *context;
};

static uint32_t
visit_table(struct walk *walk, uint64_t *from,
            void (*visit)(void *context, struct object *object))
{
    const struct table *table =
        slot_table_of(&walk->store->slots[walk->slot], *from);

    walk->from = *from;
    table_visit_tags(table, 0, 0x10000, visit, walk);
    *from = (*from | UINT64_MAX >> table->depth) + 1;
    return table->used;
}

static void
weigh(struct survey *survey, const struct object *object)
{
    uint64_t bytes = codec_plain_bytes(object) + object_external_bytes(object);

    if (object->flags & OBJECT_TOMBSTONE) return;
    survey->keys++;
    survey->bytes += bytes;
    survey->largest = max_u64(survey->largest, bytes);
}

static void
survey_entry(void *context, struct object *object)
{
    const struct walk *walk = context;
    struct store *store = walk->store;
    uint64_t largest = walk->survey->largest;

    if (!lookup_is_mover(store, walk->slot, object_db(object),
                         object_key(object)))
        return;
    store->movers[walk->slot] = MOVERS_SOME;
    walk->survey->has_strays |= lookup_is_stray(store, walk->slot, object);
    weigh(walk->survey, object);
    if (walk->survey->largest > largest)
        walk->survey->largest_key = key_rules_anchor(
            &lookup_placement(store)->rules, object_key(object));
}

/* Return the only slot that can have movers, or SLOT_COUNT. */
static uint32_t
only_source(const struct store *store, const struct survey *survey)
{
    const struct placement *placement = lookup_placement(store);
    struct bytes prefix = key_rule_prefix(&placement->rules.spread.rule);

    return survey->has_no_strays && placement->phase == PLACEMENT_PENDING &&
                   placement_is_slice(placement) && !key_rule_is_pattern(prefix)
               ? slot_crc16(prefix) % store->slot_count
               : SLOT_COUNT;
}

bool
store_survey(struct store *store, struct survey *survey, uint32_t budget)
{
    struct walk walk = {.store = store, .survey = survey};
    uint32_t only = only_source(store, survey);

    while (survey->slot < store->slot_count && budget > 0 &&
           store_try_lock(store, survey->slot)) {
        walk.slot = survey->slot;
        budget--;
        if (only == SLOT_COUNT || only == walk.slot)
            budget_spend(&budget,
                         visit_table(&walk, &survey->hash, survey_entry));
        if (survey->hash == 0 && store->movers[walk.slot] == MOVERS_UNKNOWN)
            store->movers[walk.slot] = MOVERS_NONE;
        survey->slot += survey->hash == 0;
        store_unlock(store, walk.slot);
    }
    return survey->slot == store->slot_count;
}

static void
sample_entry(void *context, struct object *object)
{
    const struct walk *walk = context;
    uint32_t depth = slot_table_of(&walk->store->slots[walk->slot], 0)->depth;
    struct survey size = {0};

    weigh(&size, object);
    if (size.keys == 0) return;
    walk->visit(walk->context,
                &(struct key_sample){
                    .name = object_key(object),
                    .db = object_db(object),
                    .keys = size.keys << depth,
                    .bytes = min_u64(size.bytes, COUNTED_BYTES_MAX) << depth,
                    .is_string = !object_is_collection(object),
                    .has_expiry = object_expiry_ms(object) != 0});
}

void
store_sample_slot(struct store *store, uint32_t slot,
                  void (*visit)(void *context, const struct key_sample *sample),
                  void *context)
{
    struct walk walk = {
        .store = store, .slot = slot, .visit = visit, .context = context};
    uint64_t from = 0;

    (void)visit_table(&walk, &from, sample_entry);
}

static void
weigh_if_stray(void *context, struct object *object)
{
    const struct walk *walk = context;

    if (object_db(object) == walk->db &&
        lookup_is_stray(walk->store, walk->slot, object))
        weigh(walk->survey, object);
}

uint32_t
store_count_strays(struct store *store, uint32_t slot, uint32_t db)
{
    struct survey survey = {0};
    struct walk walk = {
        .store = store, .slot = slot, .db = db, .survey = &survey};

    if (!store_may_have_movers(store, slot)) return 0;
    do {
        (void)visit_table(&walk, &survey.hash, weigh_if_stray);
    } while (survey.hash != 0);
    return (uint32_t)survey.keys;
}

static void
list_entry(void *context, struct object *object)
{
    const struct walk *walk = context;
    struct bytes name = object_key(object);
    uint32_t db = object_db(object);
    bool is_stray = lookup_slot(walk->store, db, name) != walk->slot;
    uint64_t hash;

    if (walk->which == MOVERS_STRAY
            ? !is_stray
            : is_stray || !lookup_is_mover(walk->store, walk->slot, db, name))
        return;
    hash = lookup_hash(walk->store, db, name);
    if (hash >= walk->from) buf_must_add(walk->hashes, &hash, sizeof(hash));
}

uint32_t
store_list_movers(struct store *store, uint32_t slot, uint64_t *from,
                  enum movers which, struct buf *hashes)
{
    struct walk walk = {
        .store = store, .slot = slot, .which = which, .hashes = hashes};
    uint32_t seen;

    hashes->used = 0;
    seen = visit_table(&walk, from, list_entry);
    if (hashes->used > sizeof(uint64_t))
        qsort(hashes->data, hashes->used / sizeof(uint64_t), sizeof(uint64_t),
              compare_u64);
    return seen;
}

/* ---- Cursors ---- */

static uint64_t
cursor_tag(const struct placement *placement, bool is_second_pass)
{
    if (placement == NULL || placement->switches == 0) return 0;
    return 1 + (placement->switches - placement->slices +
                (is_second_pass ? CURSOR_TAGS / 2 : 0)) %
                   CURSOR_TAGS;
}

static bool
needs_two_passes(const struct placement *placement)
{
    return placement != NULL && placement->rules.spread.done > 0;
}

static bool
is_in_second_pass(const struct placement *placement, uint64_t cursor)
{
    return needs_two_passes(placement) &&
           cursor >> CURSOR_TAG_SHIFT == cursor_tag(placement, true);
}

uint64_t
store_scan_cursor(const struct store *store, uint64_t previous,
                  uint64_t position)
{
    const struct placement *placement = lookup_placement(store);
    bool is_second = is_in_second_pass(placement, previous);

    if (position == 0 && (is_second || !needs_two_passes(placement))) return 0;
    return position | cursor_tag(placement, is_second || position == 0)
                          << CURSOR_TAG_SHIFT;
}

uint64_t
store_scan_position(const struct store *store, uint64_t cursor)
{
    const struct placement *placement = lookup_placement(store);
    uint64_t tag = cursor_tag(placement, is_in_second_pass(placement, cursor));
    uint64_t own = cursor >> CURSOR_TAG_SHIFT;

    if (tag == 0 || own > CURSOR_TAGS) return cursor;
    return own == tag ? cursor ^ tag << CURSOR_TAG_SHIFT : 0;
}
