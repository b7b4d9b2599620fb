#include "node/services/colocation/rule_census.h"

#include "base/hash.h"
#include "ring/slot.h"
#include "storage/store/replicate.h"

enum {
    STRIDE = 10125, /* odd, and spreads any number of steps over all slots */
    FORECAST_SLOTS = 4096,
    FORECAST_KEYS = 16384,
    SAMPLES_LEAST = 16, /* fewer say too little about a group */
    SEARCH_SLOTS = 512,
    SEARCH_KEYS = 2048,
};

static void
grow(struct group_size *size, const struct key_sample *sample)
{
    size->keys += sample->keys;
    size->bytes += sample->bytes;
}

static void
count_sample(void *context, const struct key_sample *sample)
{
    struct rule_census *census = context;
    struct bytes name = sample->name;
    size_t size = key_rules_match(census->rules, name);
    struct key_group *group;
    uint64_t hash;

    census->visited++;
    if (size == 0 || slot_tag(name).size != name.size ||
        slot_db_is_pinned(census->rules->pinned, sample->db) ||
        (census->ignored != NULL && key_rules_match(census->ignored, name) > 0))
        return;
    hash = hash_plain(bytes_of(name.data, size));
    group = &census->groups[hash % CENSUS_GROUPS];
    if (group->votes == 0) {
        *group = (struct key_group){
            .hash = hash,
            .pattern = key_rules_find_pattern(census->rules,
                                              bytes_of(name.data, size)),
            .rule.size = size <= KEY_RULE_BYTES ? (uint8_t)size : 0};
        memcpy(group->rule.prefix, name.data, group->rule.size);
    } else if (group->hash != hash) {
        group->votes--;
        return;
    }
    group->votes++;
    group->samples++;
    grow(&group->all, sample);
    if (sample->is_string || sample->has_expiry) grow(&group->cached, sample);
}

bool
rule_census_add(struct rule_census *census, struct store *store, uint32_t slot)
{
    if (!store_try_lock(store, slot)) return false;
    store_sample_slot(store, slot, count_sample, census);
    store_unlock(store, slot);
    return true;
}

static uint32_t
slot_at(const struct store *store, uint64_t step)
{
    return (uint32_t)(step * STRIDE % store_slot_count(store));
}

static void
scale(struct group_size *size, double factor)
{
    size->keys = (uint64_t)((double)size->keys * factor);
    size->bytes = (uint64_t)((double)size->bytes * factor);
}

void
rule_census_forecast(struct rule_census *census, struct store *store,
                     uint32_t held)
{
    uint32_t slots = store_slot_count(store), steps = 0;
    double factor;

    while (steps < min_u64(slots, FORECAST_SLOTS) &&
           census->visited < FORECAST_KEYS)
        (void)rule_census_add(census, store, slot_at(store, steps++));
    factor = (double)slots * slots / (double)max_u64((uint64_t)steps * held, 1);
    for (uint32_t i = 0; i < CENSUS_GROUPS; i++) {
        struct key_group *group = &census->groups[i];

        if (group->samples < SAMPLES_LEAST) continue;
        scale(&group->all, factor);
        scale(&group->cached, factor);
    }
}

void
rule_census_add_fullest(struct rule_census *census, struct store *store,
                        uint32_t held, uint64_t seed)
{
    uint64_t slots = store_slot_count(store), first = hash_mix(seed, 0);
    uint64_t steps = min_u64(slots, SEARCH_SLOTS), sum = 0, mean;
    uint64_t entries[SEARCH_SLOTS] = {0};

    for (uint32_t i = 0; i < steps; i++) {
        uint32_t slot = slot_at(store, first + i);

        if (!store_try_lock(store, slot)) continue;
        sum += entries[i] = store_slot_entries(store, slot);
        store_unlock(store, slot);
    }
    mean = sum * slots / max_u64(steps * held, 1);
    for (uint32_t i = 0; i < steps && census->visited < SEARCH_KEYS; i++) {
        if (entries[i] >= SAMPLES_LEAST + 2 * mean)
            (void)rule_census_add(census, store, slot_at(store, first + i));
    }
}
