/*
 * The keys are in one hash table, and each group has a list of its keys. When
 * two groups meet, the smaller one joins the larger.
 */
#include "replica/uncommitted.h"

#include "base/memory.h"
#include "pubsub/hash_index.h"

enum { SWEEP_MS = 1000 };

struct key_group {
    struct grouped_key *first;
    uint32_t count;
    uint32_t seen; /* scratch for one call; otherwise 0 */
};

struct grouped_key {
    struct hash_link link; /* must be first */
    struct key_group *group;
    struct grouped_key *next, **from;
    struct stamp written;   /* by its last multi-key write */
    struct stamp committed; /* versions up to this may travel alone */
    int64_t until_ms;
    uint32_t slot;
    bool is_seen; /* scratch for one call; otherwise false */
};

struct uncommitted {
    struct lock lock;
    struct hash_index keys;
    int64_t swept_ms; /* worker 0 only */
};

/* ---- keys and groups; the table is locked ---- */

static struct grouped_key *
find(const struct replica *replica, const struct key_version *key)
{
    struct hash_link *link =
        hash_index_first(&replica->uncommitted->keys, key->hash);

    while (link != NULL && ((struct grouped_key *)link)->slot != key->slot)
        link = hash_index_next(link);
    return (struct grouped_key *)link;
}

static void
enter_group(struct grouped_key *key, struct key_group *group)
{
    key->group = group;
    key->next = group->first;
    key->from = &group->first;
    if (key->next != NULL) key->next->from = &key->next;
    group->first = key;
    group->count++;
}

/* The group is freed with its last key. */
static void
leave_group(struct grouped_key *key)
{
    *key->from = key->next;
    if (key->next != NULL) key->next->from = key->from;
    if (--key->group->count == 0) mem_free(key->group);
}

static struct key_group *
unite(struct key_group *one, struct key_group *other)
{
    struct key_group *larger = one->count >= other->count ? one : other;
    struct grouped_key *key = (larger == one ? other : one)->first, *next;

    for (; key != NULL; key = next) {
        next = key->next;
        leave_group(key);
        enter_group(key, larger);
    }
    return larger;
}

static struct grouped_key *
create(struct replica *replica, const struct key_version *version,
       struct key_group *group, int64_t wall_ms)
{
    struct grouped_key *key = mem_must(sizeof(*key));

    *key = (struct grouped_key){.committed = version->previous,
                                .until_ms = wall_ms + UNCOMMITTED_IDLE_MS,
                                .slot = version->slot};
    enter_group(key, group != NULL ? group : mem_must_zero(sizeof(*group)));
    hash_index_add(&replica->uncommitted->keys, &key->link, version->hash);
    atomic_fetch_add_explicit(&replica->under_way[key->slot].uncommitted, 1,
                              memory_order_relaxed);
    return key;
}

static void
destroy(struct uncommitted *all, struct grouped_key *key)
{
    hash_index_remove(&all->keys, &key->link);
    leave_group(key);
    mem_free(key);
}

static void
drop(struct replica *replica, struct grouped_key *key)
{
    atomic_fetch_sub_explicit(&replica->under_way[key->slot].uncommitted, 1,
                              memory_order_relaxed);
    destroy(replica->uncommitted, key);
}

/* ---- the interface ---- */

struct uncommitted *
uncommitted_new(void)
{
    return mem_must_zero(sizeof(struct uncommitted));
}

void
uncommitted_free(struct uncommitted *all)
{
    size_t i;

    for (i = 0; i < all->keys.bucket_count; i++) {
        while (all->keys.count > 0 && all->keys.buckets[i] != NULL)
            destroy(all, (struct grouped_key *)all->keys.buckets[i]);
    }
    mem_free(all);
}

/* A withheld key is kept until `until_ms` at the latest. */
static bool
withholds(struct replica *replica, struct key_version version, int64_t until_ms)
{
    struct grouped_key *key;
    bool is_withheld;

    if (!uncommitted_any(replica, version.slot)) return false;
    lock_take(&replica->uncommitted->lock);
    key = find(replica, &version);
    is_withheld = key != NULL && version.newest.bits > key->committed.bits;
    if (is_withheld && until_ms < key->until_ms) key->until_ms = until_ms;
    lock_drop(&replica->uncommitted->lock);
    return is_withheld;
}

bool
uncommitted_is_withheld(struct replica *replica, struct key_version key)
{
    return withholds(replica, key, INT64_MAX);
}

void
uncommitted_add(struct replica *replica, const struct key_version *keys,
                uint32_t count, int64_t wall_ms)
{
    struct uncommitted *all = replica->uncommitted;
    struct key_group *group = NULL;
    uint32_t i;

    lock_take(&all->lock);
    if (all->keys.count + count > UNCOMMITTED_KEYS_MAX) count = 0;
    for (i = 0; i < count; i++) {
        struct grouped_key *key = find(replica, &keys[i]);

        if (key == NULL) key = create(replica, &keys[i], group, wall_ms);
        key->written = keys[i].newest;
        group = group == NULL || group == key->group ? key->group
                                                     : unite(group, key->group);
    }
    lock_drop(&all->lock);
}

void
uncommitted_commit(struct replica *replica, const struct key_version *keys,
                   uint32_t count, int64_t wall_ms)
{
    uint32_t i;

    lock_take(&replica->uncommitted->lock);
    for (i = 0; i < count; i++) {
        struct grouped_key *key = find(replica, &keys[i]);

        if (key == NULL) continue;
        if (keys[i].newest.bits >= key->written.bits) {
            drop(replica, key);
        } else if (keys[i].newest.bits > key->committed.bits) {
            key->committed = keys[i].newest;
            key->until_ms = wall_ms + UNCOMMITTED_IDLE_MS;
        }
    }
    lock_drop(&replica->uncommitted->lock);
}

/* Mark the keys, and count them in their groups. Return how many other keys
 * those groups have. */
static uint32_t
mark(struct replica *replica, const struct key_version *keys, uint32_t count)
{
    uint32_t others = 0, i;

    for (i = 0; i < count; i++) {
        struct grouped_key *key = find(replica, &keys[i]);

        if (key == NULL || key->is_seen) continue;
        key->is_seen = true;
        if (key->group->seen++ == 0) others += key->group->count;
        others--;
    }
    return others;
}

static void
unmark(struct replica *replica, const struct key_version *keys, uint32_t count)
{
    uint32_t i;

    for (i = 0; i < count; i++) {
        struct grouped_key *key = find(replica, &keys[i]);

        if (key == NULL) continue;
        key->is_seen = false;
        key->group->seen = 0;
    }
}

bool
uncommitted_is_closed(struct replica *replica, const struct key_version *keys,
                      uint32_t count)
{
    uint32_t others;

    lock_take(&replica->uncommitted->lock);
    others = mark(replica, keys, count);
    unmark(replica, keys, count);
    lock_drop(&replica->uncommitted->lock);
    return others == 0;
}

/* Write the unmarked keys of the marked groups behind the `count` keys. */
static void
list_others(struct replica *replica, struct key_version *keys, uint32_t count)
{
    struct key_version *out = keys + count;
    uint32_t i;

    for (i = 0; i < count; i++) {
        struct grouped_key *key = find(replica, &keys[i]);

        if (key == NULL || key->group->seen == 0) continue;
        key->group->seen = 0;
        for (key = key->group->first; key != NULL; key = key->next) {
            if (key->is_seen) continue;
            *out++ =
                (struct key_version){.slot = key->slot, .hash = key->link.hash};
        }
    }
}

bool
uncommitted_close(struct replica *replica, struct key_version **keys,
                  uint32_t *count, uint32_t most)
{
    uint32_t total;

    lock_take(&replica->uncommitted->lock);
    total = *count + mark(replica, *keys, *count);
    if (total > *count && total <= most) {
        *keys = mem_must_array(*keys, total, sizeof(**keys));
        list_others(replica, *keys, *count);
    }
    unmark(replica, *keys, *count);
    lock_drop(&replica->uncommitted->lock);
    if (total > most) return false;
    *count = total;
    return true;
}

void
uncommitted_dissolve(struct replica *replica, const struct key_version *keys,
                     uint32_t count)
{
    uint32_t i;

    lock_take(&replica->uncommitted->lock);
    for (i = 0; i < count; i++) {
        struct grouped_key *key = find(replica, &keys[i]), *next;

        for (key = key != NULL ? key->group->first : NULL; key != NULL;
             key = next) {
            next = key->next;
            drop(replica, key);
        }
    }
    lock_drop(&replica->uncommitted->lock);
}

void
uncommitted_sweep(struct replica *replica, int64_t wall_ms)
{
    struct uncommitted *all = replica->uncommitted;
    size_t i;

    if (wall_ms >= all->swept_ms && wall_ms < all->swept_ms + SWEEP_MS) return;
    all->swept_ms = wall_ms;
    lock_take(&all->lock);
    for (i = 0; i < all->keys.bucket_count; i++) {
        struct hash_link *link, *next;

        for (link = all->keys.buckets[i]; link != NULL; link = next) {
            struct grouped_key *key = (struct grouped_key *)link;
            struct stamp repaired = store_repaired(replica->store, key->slot);

            next = link->next;
            if (wall_ms >= key->until_ms || key->written.bits <= repaired.bits)
                drop(replica, key);
        }
    }
    lock_drop(&all->lock);
}

void
uncommitted_withhold(struct replica *replica, uint32_t slot, uint64_t hash,
                     int64_t wall_ms, struct record *record)
{
    const struct store_key key = {
        .name = record->key, .hash = hash, .slot = slot, .db = record->db};
    struct store_sight sight;

    if (uncommitted_any(replica, slot) &&
        store_look(replica->store, &key, wall_ms, &sight) &&
        withholds(replica,
                  (struct key_version){
                      .slot = slot, .hash = hash, .newest = sight.newest},
                  wall_ms + UNCOMMITTED_ASKED_MS)) {
        record_begin(record, RECORD_REFERENCE, key.db, key.name, sight.newest);
        record->before = sight.version;
    }
}
