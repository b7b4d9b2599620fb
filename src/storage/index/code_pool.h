/*
 * code_pool.h - dense pages for the codes of an index's first vector field.
 *
 * The codes are most of a row. In the allocator, those of evicted keys would
 * leave gaps that free no page, and eviction would go on. Here they can move.
 * The table's lock guards a pool, and a row's block the content of its entry.
 */
#ifndef STORAGE_INDEX_CODE_POOL_H
#define STORAGE_INDEX_CODE_POOL_H

#include "base/dlist.h"

enum { CODE_PAGE_ENTRIES_MAX = 64 };

struct code_page {
    struct dlist link;       /* while it has a free entry */
    struct code_page *older; /* never changes */
    uint64_t used;
    struct row *owners[CODE_PAGE_ENTRIES_MAX];
    char codes[]; /* all coarse ones, and then all fine ones */
};

struct code_entry {
    struct code_page *page; /* NULL: none */
    uint32_t at;
    bool has_coarse;
};

struct code_pool {
    size_t coarse_bytes, fine_bytes; /* multiples of 8 */
    uint32_t capacity;               /* of a page */
    struct code_page *newest;
    struct dlist open;
    uint64_t used, spare; /* entries */
};

void code_pool_init(struct code_pool *pool, size_t coarse_bytes,
                    size_t fine_bytes);
/* Return the memory that an entry takes. */
size_t code_pool_entry_bytes(const struct code_pool *pool);
/* The entry has no page if memory is lacking. */
struct code_entry code_pool_take(struct code_pool *pool, struct row *owner);
void code_pool_give(struct code_pool *pool, struct code_entry entry);
/* If too many entries are free, remove a page and return it. The others have
 * space for its entries. The caller moves those, and calls mem_free(). */
struct code_page *code_pool_shrink(struct code_pool *pool);

static inline void *
code_pool_coarse(const struct code_pool *pool, struct code_entry entry)
{
    return entry.page->codes + entry.at * pool->coarse_bytes;
}

static inline char *
code_pool_fine(const struct code_pool *pool, struct code_entry entry)
{
    /* Every entry has a page with codes. */
    /* NOLINTNEXTLINE(clang-analyzer-core.NullPointerArithm) */
    return entry.page->codes + pool->capacity * pool->coarse_bytes +
           entry.at * pool->fine_bytes;
}

#endif
