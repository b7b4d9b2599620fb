#include "redis/script/cache.h"

#include "base/memory.h"
#include "redis/script/analysis.h"
#include "redis/script/shebang.h"

void
cache_init(struct script_cache *cache)
{
    memset(cache, 0, sizeof(*cache));
    dlist_init(&cache->orders[false]);
    dlist_init(&cache->orders[true]);
}

void
cache_deinit(struct script_cache *cache)
{
    cache_flush(cache, 0, true);
}

struct script *
cache_new_script(struct script_cache *cache, struct sha1 sha1,
                 struct bytes source, uint32_t flags)
{
    struct script *script = mem_try(sizeof(*script) + source.size);

    if (script == NULL) return NULL;
    *script = (struct script){
        .sha1 = sha1,
        .source = bytes_of(script + 1, source.size),
        .flags = analysis_add_flags(source, flags) |
                 (analysis_is_plain(source) ? SCRIPT_IS_PLAIN : 0),
        .serial = atomic_fetch_add(&cache->serial, 1) + 1,
        .references = 1,
    };
    if (source.size > 0) memcpy(script + 1, source.data, source.size);
    return script;
}

void
cache_release(struct script *script)
{
    if (script != NULL && atomic_fetch_sub(&script->references, 1) == 1)
        mem_free(script);
}

static uint64_t
hash_of(const struct sha1 *sha1)
{
    uint64_t hash = bytes_little(sha1->digits, 8) * 0x9e3779b97f4a7c15u;

    return hash ^ hash >> 32;
}

static struct script *
find(const struct script_cache *cache, const struct sha1 *sha1)
{
    struct hash_link *link = hash_index_first(&cache->index, hash_of(sha1));

    for (; link != NULL; link = hash_index_next(link)) {
        struct script *script = CONTAINER_OF(link, struct script, link);

        if (memcmp(&script->sha1, sha1, sizeof(*sha1)) == 0) return script;
    }
    return NULL;
}

static void
touch(struct script_cache *cache, struct script *script)
{
    struct dlist *order = &cache->orders[script->origin.is_loaded];

    if (order->prev == &script->order) return;
    dlist_remove(&script->order);
    dlist_append(order, &script->order);
}

struct script *
cache_find(struct script_cache *cache, const struct sha1 *sha1,
           struct script_origin *origin)
{
    struct script *script;

    lock_take(&cache->lock);
    script = find(cache, sha1);
    if (script != NULL) {
        touch(cache, script);
        atomic_fetch_add_explicit(&script->references, 1, memory_order_relaxed);
        if (origin != NULL) *origin = script->origin;
    }
    lock_drop(&cache->lock);
    return script;
}

static void
remove_script(struct script_cache *cache, struct dlist *order)
{
    struct script *script = CONTAINER_OF(order, struct script, order);

    dlist_remove(order);
    hash_index_remove(&cache->index, &script->link);
    cache->evaled_count -= !script->origin.is_loaded;
    cache->bytes -= sizeof(*script) + script->source.size;
    atomic_fetch_add(&cache->removals, 1);
    cache_release(script);
}

/* The newest script stays, whatever its size. */
static void
evict(struct script_cache *cache, const struct script *newest,
      size_t bytes_limit)
{
    size_t i;

    for (i = 0; i < ARRAY_LEN(cache->orders); i++) {
        struct dlist *order = &cache->orders[i], *next = order->next;

        while (next != order && next != &newest->order &&
               (cache->bytes > bytes_limit ||
                cache->evaled_count > CACHE_EVALED_MAX)) {
            struct dlist *oldest = next;

            next = next->next;
            remove_script(cache, oldest);
            cache->evictions++;
        }
    }
}

struct script_origin
cache_origin(struct script_cache *cache, bool is_loaded, int64_t wall_ms)
{
    uint64_t stamp;

    lock_take(&cache->lock);
    stamp = max_u64((uint64_t)wall_ms, cache->floor + 1);
    lock_drop(&cache->lock);
    return (struct script_origin){stamp, is_loaded};
}

bool
cache_add(struct script_cache *cache, struct script *script,
          struct script_origin origin, size_t bytes_limit)
{
    struct script *cached;

    lock_take(&cache->lock);
    if (origin.stamp <= cache->floor) {
        lock_drop(&cache->lock);
        return false;
    }
    cached = find(cache, &script->sha1);
    if (cached == NULL) {
        cached = script;
        atomic_fetch_add(&script->references, 1);
        script->origin = (struct script_origin){0};
        dlist_init(&script->order);
        hash_index_add(&cache->index, &script->link, hash_of(&script->sha1));
        cache->bytes += sizeof(*script) + script->source.size;
        cache->evaled_count++;
    }
    cache->evaled_count -= origin.is_loaded && !cached->origin.is_loaded;
    cached->origin.is_loaded |= origin.is_loaded;
    cached->origin.stamp = max_u64(cached->origin.stamp, origin.stamp);
    touch(cache, cached);
    evict(cache, cached, bytes_limit);
    lock_drop(&cache->lock);
    return true;
}

void
cache_flush(struct script_cache *cache, uint64_t floor, bool removes_all)
{
    size_t i;

    lock_take(&cache->lock);
    for (i = 0; i < 2 && (removes_all || floor > cache->floor); i++) {
        struct dlist *head = &cache->orders[i], *order, *next;

        for (order = head->next; order != head; order = next) {
            next = order->next;
            if (removes_all ||
                CONTAINER_OF(order, struct script, order)->origin.stamp <=
                    floor)
                remove_script(cache, order);
        }
    }
    cache->floor = max_u64(cache->floor, floor);
    lock_drop(&cache->lock);
}
