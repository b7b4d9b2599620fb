#include "store/pinning.h"

#include "ring/slot.h"
#include "store/flush.h"
#include "store/lookup.h"
#include "store/observer.h"

struct survey {
    struct store *store;
    uint32_t slot, dbs;
    uint32_t *live; /* receives databases; NULL: drop the entries instead */
    int64_t wall_ms;
};

static bool
goes(const void *context, const struct object *object)
{
    const struct survey *survey = context;
    uint32_t db = object_db(object);

    if (!(survey->dbs >> db & 1) ||
        lookup_slot(survey->store, db, object_key(object)) == survey->slot)
        return false;
    if (survey->live == NULL) {
        observer_remove(survey->store, survey->slot, object, false);
    } else if (!object_is_hidden(object, survey->wall_ms)) {
        *survey->live |= 1u << db;
    }
    return survey->live == NULL;
}

/* All slots must be locked. */
static void
visit_misplaced(struct survey *survey)
{
    struct store *store = survey->store;

    for (; survey->slot < store->slot_count; survey->slot++) {
        if (survey->dbs & (store->dbs[survey->slot] | 1u))
            flush_matching(store, &store->slots[survey->slot], goes, survey,
                           survey->wall_ms);
    }
}

void
store_pin(struct store *store, uint32_t dbs, int64_t wall_ms)
{
    struct survey survey = {.store = store, .wall_ms = wall_ms};
    uint32_t changed;

    if (dbs == store_pinned_dbs(store) && atomic_load(&store->misplaced) == 0)
        return;
    store_lock_all(store);
    changed = atomic_exchange(&store->pinned, dbs) ^ dbs;
    store->repinned |= changed;
    survey.dbs = changed | atomic_exchange(&store->misplaced, 0);
    visit_misplaced(&survey);
    store_unlock_all(store);
}

uint32_t
store_misplaced_dbs(struct store *store, int64_t wall_ms)
{
    uint32_t live = 0;
    struct survey survey = {.store = store,
                            .dbs = atomic_load(&store->misplaced),
                            .live = &live,
                            .wall_ms = wall_ms};

    if (survey.dbs == 0) return 0;
    store_lock_all(store);
    visit_misplaced(&survey);
    store_unlock_all(store);
    return live;
}

bool
store_key_as_logged(struct store *store, struct store_key *key, uint32_t slot)
{
    uint32_t mask = store->slot_count - 1;

    if (LIKELY(key->slot == slot)) return true;
    if (slot != (slot_of(key->name) & mask) &&
        slot != (slot_of_database(key->db) & mask))
        return false;
    atomic_fetch_or(&store->misplaced, 1u << key->db);
    key->slot = slot;
    return true;
}
