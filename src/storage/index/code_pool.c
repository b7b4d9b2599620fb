/*
 * code_pool.c - hand out the entries of pages, and take sparse pages back.
 */
#include "storage/index/code_pool.h"

#include "base/memory.h"

enum { PAGE_BYTES_MAX = 256 * 1024, SPARE_SHARE = 32 };

static size_t
page_bytes(const struct code_pool *pool)
{
    return sizeof(struct code_page) +
           pool->capacity * (pool->coarse_bytes + pool->fine_bytes);
}

void
code_pool_init(struct code_pool *pool, size_t coarse_bytes, size_t fine_bytes)
{
    size_t each = coarse_bytes + fine_bytes;

    *pool =
        (struct code_pool){.coarse_bytes = coarse_bytes,
                           .fine_bytes = fine_bytes,
                           .capacity = (uint32_t)min_u64(
                               PAGE_BYTES_MAX / each, CODE_PAGE_ENTRIES_MAX)};
    dlist_init(&pool->open);
    while (pool->capacity > 1 &&
           mem_good_size(page_bytes(pool)) - page_bytes(pool) >= each)
        pool->capacity--;
}

size_t
code_pool_entry_bytes(const struct code_pool *pool)
{
    return page_bytes(pool) / pool->capacity;
}

static uint32_t
spare_in(const struct code_pool *pool, const struct code_page *page)
{
    return pool->capacity - (uint32_t)__builtin_popcountll(page->used);
}

struct code_entry
code_pool_take(struct code_pool *pool, struct row *owner)
{
    struct code_page *page;
    uint32_t at;

    if (pool->spare == 0) {
        page = mem_try(page_bytes(pool));
        if (page == NULL) return (struct code_entry){0};
        *page = (struct code_page){.older = pool->newest};
        dlist_init(&page->link);
        dlist_append(&pool->open, &page->link);
        pool->newest = page;
        pool->spare = pool->capacity;
    }
    page = CONTAINER_OF(pool->open.next, struct code_page, link);
    at = (uint32_t)__builtin_ctzll(~page->used);
    page->used |= UINT64_C(1) << at;
    page->owners[at] = owner;
    if (spare_in(pool, page) == 0) dlist_remove(&page->link);
    pool->spare--;
    pool->used++;
    return (struct code_entry){page, at, false};
}

void
code_pool_give(struct code_pool *pool, struct code_entry entry)
{
    if (spare_in(pool, entry.page) == 0)
        dlist_append(&pool->open, &entry.page->link);
    entry.page->used &= ~(UINT64_C(1) << entry.at);
    pool->spare++;
    pool->used--;
}

struct code_page *
code_pool_shrink(struct code_pool *pool)
{
    struct code_page *page = pool->newest;

    if (page == NULL || pool->spare < pool->capacity + pool->used / SPARE_SHARE)
        return NULL;
    if (spare_in(pool, page) > 0) dlist_remove(&page->link);
    pool->spare -= spare_in(pool, page);
    pool->used -= pool->capacity - spare_in(pool, page);
    pool->newest = page->older;
    return page;
}
