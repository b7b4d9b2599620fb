/*
 * cache.h - a node's scripts by digest. Thread-safe.
 *
 * Scripts that came from EVAL are evicted first, least recently used first.
 * Those from SCRIPT LOAD go only if they alone exceed the size limit.
 */
#ifndef REDIS_SCRIPT_CACHE_H
#define REDIS_SCRIPT_CACHE_H

#include "base/dlist.h"
#include "base/hash_index.h"
#include "base/lock.h"
#include "redis/script/sha1.h"

enum { CACHE_EVALED_MAX = 500 };

/* How a script came to be cached. */
struct script_origin {
    uint64_t stamp; /* Unix milliseconds; see script_cache.floor */
    bool is_loaded; /* by SCRIPT LOAD */
};

/* Reference-counted. */
struct script {
    struct sha1 sha1;
    struct bytes source;
    uint32_t flags;  /* enum script_flag */
    uint64_t serial; /* names the compiled function in an interpreter */
    _Atomic uint32_t references;
    /* Under the cache's lock. */
    struct script_origin origin;
    struct hash_link link;
    struct dlist order;
};

struct script_cache {
    struct lock lock;
    struct hash_index index;
    struct dlist orders[2]; /* by is_loaded; least recently used first */
    size_t evaled_count, bytes;
    uint64_t floor; /* scripts up to this stamp have been flushed */
    uint64_t evictions;
    _Atomic uint64_t serial;
    _Atomic uint64_t removals; /* by eviction or flush */
};

void cache_init(struct script_cache *cache);
void cache_deinit(struct script_cache *cache);

/* Return a script that is not cached yet, or NULL if memory runs out. */
struct script *cache_new_script(struct script_cache *cache, struct sha1 sha1,
                                struct bytes source, uint32_t flags);
void cache_release(struct script *script); /* NULL is fine */

/* Return a new reference, or NULL. `origin` may be NULL. */
struct script *cache_find(struct script_cache *cache, const struct sha1 *sha1,
                          struct script_origin *origin);
/* The origin of a script that is added now. */
struct script_origin cache_origin(struct script_cache *cache, bool is_loaded,
                                  int64_t wall_ms);
/* Add the script, or renew the one with its digest. The caller keeps its
 * reference. Return false if it has been flushed. */
bool cache_add(struct script_cache *cache, struct script *script,
               struct script_origin origin, size_t bytes_limit);
/* Raise the floor and remove the scripts below it, or all of them. */
void cache_flush(struct script_cache *cache, uint64_t floor, bool removes_all);

#endif
