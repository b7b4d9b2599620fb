/*
 * state.c - the memory of a search, and its definition.
 */
#include "coord/search/state.h"

#include "base/hash.h"
#include "redis/command/search/definitions.h"

struct search *
search_of(struct coord *coord, struct op *op)
{
    if (op->search == NULL) {
        op->search = mem_must_zero(sizeof(*op->search));
        op->search->began_ms = coord_now(coord);
    }
    return op->search;
}

void
search_clear_page(struct coord *coord, struct search *search)
{
    struct page *page = &search->page;
    struct buf *replies = (void *)page->replies.data;

    for (size_t i = 0; i < page->replies.used / sizeof(*replies); i++)
        buf_deinit(&replies[i]);
    buf_deinit(&page->replies);
    buf_deinit(&page->candidates);
    buf_deinit(&page->hits);
    effects_release(&(struct cmd_call){.env = coord->env}, page->reserved);
    *page = (struct page){0};
}

void
search_free(struct coord *coord, struct op *op)
{
    struct search *search = op->search;

    if (search->share != NULL) {
        scan_free(search->share->scan);
        mem_free(search->share->args);
        mem_free(search->share);
    }
    search_clear_page(coord, search);
    query_free(search->query);
    schema_free(search->schema);
    mem_free(search);
    op->search = NULL;
}

static struct catalog_record *
find_record(const struct coord *coord, struct bytes name)
{
    const struct cmd_shared *shared = coord->env->shared;

    return cmd_has_search(shared) ? definitions_find(shared, name) : NULL;
}

static uint64_t
hash_of(const struct catalog_record *record)
{
    return hash_plain(definitions_encoding(record)) | 1;
}

uint64_t
search_find_hash(const struct coord *coord, struct bytes name)
{
    struct catalog_record *record = find_record(coord, name);
    uint64_t hash;

    if (record == NULL) return 0;
    hash = hash_of(record);
    catalog_release(record);
    return hash;
}

bool
search_load_schema(const struct coord *coord, struct search *search,
                   struct bytes name)
{
    struct catalog_record *record = find_record(coord, name);

    query_free(search->query);
    schema_free(search->schema);
    search->query = NULL;
    search->schema = NULL;
    search->schema_hash = 0;
    if (record == NULL) return false;
    search->schema = schema_decode(definitions_encoding(record));
    search->schema_hash = hash_of(record);
    catalog_release(record);
    return true;
}

static uint64_t
available_bytes(const struct coord *coord)
{
    const struct cmd_call call = {.env = coord->env, .store = coord->store};

    return min_u64(max_u64(effects_available(&call), SEARCH_SMALL_BYTES),
                   REPLY_MOST);
}

uint64_t
search_bytes_max(const struct coord *coord)
{
    const struct cmd_shared *shared = coord->env->shared;
    uint64_t held, available;

    do { /* other workers reserve meanwhile */
        held = atomic_load(&shared->reserved_bytes);
        available = available_bytes(coord);
    } while (held != atomic_load(&shared->reserved_bytes));
    return min_u64(available + held, REPLY_MOST);
}

bool
search_must_wait(const struct coord *coord, uint64_t bytes)
{
    return bytes >= available_bytes(coord) && bytes < search_bytes_max(coord);
}

bool
search_reserve(const struct coord *coord, struct page *page, uint64_t bytes)
{
    const struct cmd_call call = {.env = coord->env, .store = coord->store};

    if (bytes <= SEARCH_SMALL_BYTES) return true;
    if (effects_reserve(&call, bytes, false)) {
        page->reserved += bytes;
    } else if (bytes >= available_bytes(coord)) { /* or else it is small */
        page->needed = page->reserved + bytes;
    }
    return page->needed == 0;
}
