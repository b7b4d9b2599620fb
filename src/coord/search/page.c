/*
 * page.c - merge sorted lists of hits. They come from other nodes, so a
 * malformed one must do no harm.
 */
#include "coord/search/page.h"

#include "redis/command/search/search_reply.h"
#include "storage/query/match.h"
#include "storage/query/tally.h"

#include <stdlib.h>

#define MALFORMED "ERR malformed reply from another node"

/* The rest of one primary's reply. */
struct source {
    struct wire_reader reader;
    struct search_hit next;
    bool has_next;
};

struct merge {
    const struct query *query;
    struct source *sources;
    uint32_t count;
    uint64_t total, malformed;
};

/* One more than the limit shows that a clamped k has cut the result. */
uint32_t
page_wanted(const struct search *search)
{
    const struct query *query = search->query;

    if (query->has_knn)
        return query->k + (query->is_clamped && query->k == QUERY_RESULTS_MAX);
    return query->count == 0 ? 0 : query->offset + query->count + search->spare;
}

static int
compare_hits(const void *left, const void *right)
{
    const struct page_hit *a = left, *b = right;

    return match_compare(a->query, a->hit.sort, a->hit.key, b->hit.sort,
                         b->hit.key);
}

static int
compare_keys(const void *left, const void *right)
{
    const struct page_hit *a = left, *b = right;

    return bytes_compare(a->hit.key, b->hit.key);
}

static void
sort_hits(struct buf *hits)
{
    if (page_count(hits) > 1)
        qsort(hits->data, page_count(hits), sizeof(struct page_hit),
              compare_hits);
}

/* In the order of scan_result(). */
static bool
precedes(const struct query *query, const struct search_hit *a,
         const struct search_hit *b)
{
    int order;

    if (!query->has_knn)
        return match_compare(query, a->sort, a->key, b->sort, b->key) < 0;
    order = (a->distance.size == 0) - (b->distance.size == 0);
    if (order == 0) order = bytes_compare(a->distance, b->distance);
    return (order != 0 ? order : bytes_compare(a->key, b->key)) < 0;
}

/* Move the replies to the page. Return false if they exceed the budget. */
static bool
merge_begin(struct coord *coord, struct search *search, struct parts *parts,
            struct merge *merge)
{
    uint64_t bytes = 0;

    *merge = (struct merge){
        .query = search->query,
        .sources = mem_must_array(NULL, parts->count, sizeof(struct source)),
        .count = parts->count};
    for (uint32_t i = 0; i < parts->count; i++) {
        struct buf *reply = &parts->part[i].reply;
        struct source *source = &merge->sources[i];

        source->reader = wire_reader(buf_rest(reply, 1));
        merge->total += wire_u64(&source->reader);
        merge->malformed += wire_u64(&source->reader);
        source->has_next = search_read_hit(&source->reader, &source->next);
        bytes += reply->used;
        buf_must_add(&search->page.replies, reply, sizeof(*reply));
        *reply = (struct buf){0};
    }
    return search_reserve(coord, &search->page, bytes);
}

/* Skip some hits, and append those up to `end`. Return false without memory. */
static bool
merge_into(struct merge *merge, uint64_t skipped, uint64_t end, struct buf *out)
{
    for (uint64_t at = 0; at < end; at++) {
        struct source *best = NULL, *last = merge->sources + merge->count;

        for (struct source *source = merge->sources; source < last; source++) {
            if (source->has_next &&
                (best == NULL ||
                 precedes(merge->query, &source->next, &best->next)))
                best = source;
        }
        if (best == NULL) break;
        if (at >= skipped &&
            buf_add(out, &(struct page_hit){best->next, merge->query},
                    sizeof(struct page_hit)) != ERR_OK)
            return false;
        best->has_next = search_read_hit(&best->reader, &best->next);
    }
    return true;
}

static const char *
merge_end(struct merge *merge, bool fits)
{
    bool is_bad = false;

    for (uint32_t i = 0; i < merge->count; i++)
        is_bad |= merge->sources[i].reader.is_bad;
    mem_free(merge->sources);
    if (is_bad) return MALFORMED;
    return fits ? NULL : SEARCH_TOO_LARGE;
}

/* KNN chooses by distance. Only then do SORTBY and LIMIT apply. */
static void
order_nearest(struct page *page, const struct query *query)
{
    struct buf *all = &page->candidates;
    size_t skipped = min_u64(query->offset, page_count(all));

    page->total = page_count(all);
    sort_hits(all);
    if (skipped == 0) return;
    all->used -= skipped * sizeof(struct page_hit);
    memmove(all->data, page_hits(all) + skipped, all->used);
}

const char *
page_take_tallies(struct search *search, const struct parts *parts)
{
    struct query *query = search->query;

    if (!tally_reset(query)) return SEARCH_TOO_LARGE;
    for (uint32_t i = 0; i < parts->count; i++)
        if (!tally_add(query, buf_rest(&parts->part[i].reply, 1)))
            return MALFORMED;
    if (query->words.has_failed) return SEARCH_TOO_LARGE;
    tally_write(query, &search->tally);
    tally_free(query);
    return NULL;
}

const char *
page_take_listing(struct coord *coord, struct search *search,
                  struct parts *parts)
{
    const struct query *query = search->query;
    struct page *page = &search->page;
    uint32_t wanted = page_wanted(search);
    struct merge merge;
    bool fits = merge_begin(coord, search, parts, &merge) &&
                merge_into(&merge, query->has_knn ? 0 : query->offset, wanted,
                           &page->candidates);
    const char *failure = merge_end(&merge, fits);

    if (failure != NULL) return failure;
    page->total = merge.total;
    page->malformed = merge.malformed;
    page->is_cut = merge.total > wanted;
    if (query->has_knn) order_nearest(page, query);
    if (query->is_clamped && page->total > QUERY_RESULTS_MAX)
        return "ERR a search returns at most 1000000 results; lower its LIMIT "
               "or k";
    if (search->reads) {
        page->hits = page->candidates;
        page->hits.used = min_u64(page_count(&page->hits), query->count) *
                          sizeof(struct page_hit);
        page->candidates = (struct buf){0};
    }
    return NULL;
}

/* A neighbour whose vector has changed may no longer be among the nearest. Drop
 * it, so that they are listed again. */
static void
drop_moved(struct page *page, size_t asked)
{
    struct page_hit *listed = page_hits(&page->candidates);
    struct page_hit *hits = page_hits(&page->hits);
    size_t kept = 0;

    if (asked > 1) qsort(listed, asked, sizeof(*listed), compare_keys);
    for (size_t i = 0; i < page_count(&page->hits); i++) {
        const struct page_hit *old =
            bsearch(&hits[i], listed, asked, sizeof(*listed), compare_keys);

        if (old != NULL && bytes_equal(old->hit.distance, hits[i].hit.distance))
            hits[kept++] = hits[i];
    }
    page->hits.used = kept * sizeof(*hits);
}

const char *
page_take_fetched(struct coord *coord, struct search *search,
                  struct parts *parts)
{
    struct page *page = &search->page;
    size_t asked = page_lacks(search), before = page_count(&page->hits);
    struct merge merge;
    bool fits = merge_begin(coord, search, parts, &merge) &&
                merge_into(&merge, 0, asked, &page->hits);

    if (search->query->has_knn) drop_moved(page, asked);
    page->used += asked;
    page->total -=
        min_u64(page->total, before + asked - page_count(&page->hits));
    return merge_end(&merge, fits);
}

/* The successor of a nearest neighbour is not among the candidates. */
size_t
page_lacks(const struct search *search)
{
    const struct page *page = &search->page;

    if (search->query->has_knn && page->used > 0) return 0;
    return min_u64(search->query->count - page_count(&page->hits),
                   page_count(&page->candidates) - page->used);
}

bool
page_is_short(const struct search *search)
{
    const struct page *page = &search->page;
    size_t count = page_count(&page->hits);

    return count < page->used &&
           (search->query->has_knn ||
            (page->is_cut && count < search->query->count));
}

/* A document's sort value may have changed since the listing. */
void
page_reply(struct search *search, struct reply *reply)
{
    struct buf *hits = &search->page.hits;

    if (!search->reads) sort_hits(hits);
    search_reply_begin(reply, search->query, search->page.total,
                       page_count(hits));
    for (size_t i = 0; i < page_count(hits); i++)
        search_reply_result(reply, search->query, page_hits(hits)[i].hit.key,
                            page_hits(hits)[i].hit.content);
    search_reply_end(reply);
}
