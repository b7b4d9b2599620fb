#include "repair/oneway/apply.h"

#include "base/err.h"
#include "ring/slot.h"

/* A bitmap of slots, with a bit in `used` for each word that is initialized. */
struct slot_set {
    uint64_t used[SLOT_COUNT / 64 / 64];
    uint64_t words[SLOT_COUNT / 64];
};

static void
add_slot(struct slot_set *set, uint32_t slot)
{
    uint32_t word = slot / 64;

    if (!(set->used[word / 64] >> word % 64 & 1)) set->words[word] = 0;
    set->used[word / 64] |= UINT64_C(1) << word % 64;
    set->words[word] |= UINT64_C(1) << slot % 64;
}

/* In ascending order. */
static void
visit_slots(const struct slot_set *set, struct store *store,
            void (*visit)(struct store *store, uint32_t slot))
{
    for (uint32_t i = 0; i < ARRAY_LEN(set->used); i++) {
        for (uint64_t used = set->used[i]; used != 0; used &= used - 1) {
            uint32_t word = 64 * i + (uint32_t)__builtin_ctzll(used);

            for (uint64_t bits = set->words[word]; bits != 0; bits &= bits - 1)
                visit(store, 64 * word + (uint32_t)__builtin_ctzll(bits));
        }
    }
}

static bool
apply_item(struct store *store, const struct change_item *item,
           struct staging *staging, int64_t wall_ms)
{
    if (staging != NULL) staging_note(staging, item);
    return changes_apply(store, item, wall_ms);
}

static int
apply_only_item(struct store *store, const struct change_item *item,
                struct staging *staging, int64_t wall_ms)
{
    bool is_applied;

    store_lock(store, item->key.slot);
    is_applied = apply_item(store, item, staging, wall_ms);
    store_unlock(store, item->key.slot);
    return is_applied ? ERR_OK : ERR_STATE;
}

/* Several items are decoded twice, because all their slots are locked first. */
int
repair_apply(const struct repair_scope *scope, struct bytes changes,
             struct staging *staging, int64_t wall_ms)
{
    struct wire_reader reader = wire_reader(changes);
    struct change_item item;
    struct slot_set slots;
    int error = ERR_OK;

    memset(slots.used, 0, sizeof(slots.used));
    for (bool is_first = true; !wire_is_done(&reader); is_first = false) {
        if (!changes_read(&reader, scope->store, &item) ||
            !scope_has(scope, item.key.slot))
            return ERR_SYNTAX;
        if (is_first && wire_is_done(&reader))
            return apply_only_item(scope->store, &item, staging, wall_ms);
        add_slot(&slots, item.key.slot);
    }
    visit_slots(&slots, scope->store, store_lock);
    reader = wire_reader(changes);
    while (!wire_is_done(&reader) &&
           changes_read(&reader, scope->store, &item)) {
        if (!apply_item(scope->store, &item, staging, wall_ms))
            error = ERR_STATE;
    }
    visit_slots(&slots, scope->store, store_unlock);
    return error;
}
