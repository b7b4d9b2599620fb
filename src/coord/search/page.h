/*
 * page.h - merge the primaries' results into the page that a client asked for.
 *
 * A listing gives the candidates. If it came without content, the first of them
 * are fetched, and each one that no longer matches gives way to the next.
 */
#ifndef COORD_SEARCH_PAGE_H
#define COORD_SEARCH_PAGE_H

#include "coord/scatter/parts.h"
#include "coord/search/format.h"
#include "coord/search/state.h"

struct page_hit {
    struct search_hit hit;
    const struct query *query; /* for qsort() */
};

static inline size_t
page_count(const struct buf *hits)
{
    return hits->used / sizeof(struct page_hit);
}

static inline struct page_hit *
page_hits(const struct buf *hits)
{
    return (void *)hits->data;
}

/* Return how many of its best matches each primary lists. */
uint32_t page_wanted(const struct search *search);

/* These take the parts' replies, which all begin with SEARCH_TAG. They return
 * an error text, or NULL. */
const char *page_take_tallies(struct search *search, const struct parts *parts);
const char *page_take_listing(struct coord *coord, struct search *search,
                              struct parts *parts);
const char *page_take_fetched(struct coord *coord, struct search *search,
                              struct parts *parts);

/* Return how many candidates to fetch next. */
size_t page_lacks(const struct search *search);
/* Return true if candidates have stopped matching, and only another listing can
 * replace them. */
bool page_is_short(const struct search *search);
/* Write the reply of FT.SEARCH. */
void page_reply(struct search *search, struct reply *reply);

#endif
