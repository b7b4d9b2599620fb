/*
 * state.h - what the op of a search keeps between its steps.
 */
#ifndef COORD_SEARCH_STATE_H
#define COORD_SEARCH_STATE_H

#include "coord/search/own_copy.h"
#include "coord/state.h"
#include "storage/index/scan.h"

/* A full node still has room for a search of this size. */
enum { SEARCH_SMALL_BYTES = 1 << 20 };

/* What a client's command has just waited for. */
enum search_stage {
    SEARCH_IDLE,
    SEARCH_PROBING, /* whether the ring can be reached, for an unknown name */
    SEARCH_COUNTING,
    SEARCH_LISTING,
    SEARCH_FETCHING,
    SEARCH_DELETING,
    SEARCH_RESTING,    /* between two batches of DD */
    SEARCH_PUBLISHING, /* a change of the definitions */
    SEARCH_AWAITING_MEMORY,
};

/* The merged results; see page.h. */
struct page {
    uint64_t total, malformed;
    bool is_cut;           /* more matches follow the last candidate */
    struct buf candidates; /* struct page_hit, from the query's offset on */
    size_t used;           /* so many have been fetched or deleted */
    struct buf hits;       /* struct page_hit, with their content */
    struct buf replies;    /* struct buf; all hits point into them */
    uint64_t reserved;     /* of the temporary budget */
    uint64_t needed;       /* of that, in all, if it was refused */
};

/* One node's part; see serve.h. */
struct share {
    struct slot_bitmap slots;
    uint64_t mark;     /* leadership_mark() before the proof */
    int64_t proven_ms; /* 0: not yet */
    uint64_t changes;  /* to the ring and its definitions, at the last check */
    struct copy_history history;
    struct copy_commit commit;
    bool is_follower; /* it scans for its own client, and has no `mark` */
    bool is_cancelled;
    bool is_tried; /* ahead of its turn, and it was not quick */
    uint64_t trial_cost;
    bool may_be_large;  /* it alone may grow beyond SEARCH_SMALL_BYTES */
    struct scan *scan;  /* NULL while it is queued */
    struct bytes *args; /* those of the op, and then the keys */
};

struct search {
    struct schema *schema;
    uint64_t schema_hash;
    struct query *query;
    uint64_t query_reserved;    /* of the temporary budget */
    enum query_dialect dialect; /* the default, for all rounds */
    struct share *share; /* NULL in a client's command, which has the rest */

    enum search_stage stage;
    bool wants_arrays;  /* even in RESP3 */
    bool reads;         /* the listing brings the content */
    bool has_caught_up; /* with the peers' definitions */
    bool needs_primary; /* this node's copy has failed it */
    uint32_t spare;     /* candidates listed beyond the page */
    uint32_t misses;    /* listings whose candidates were too few */
    uint32_t failures;  /* of consecutive rounds */
    int64_t failed_ms;  /* when the first of those failed */
    int64_t began_ms, timeout_ms;
    struct buf tally; /* of the whole index, as it is sent */
    uint64_t
        awaited; /* bytes of the temporary budget, before it starts again */
    struct page page;
    struct copy_proof proof; /* zero if the primaries scan */
};

/* Return the op's search, which is new at the first call. */
struct search *search_of(struct coord *coord, struct op *op);
void search_free(struct coord *coord, struct op *op);
/* Free the page, and leave an empty one. */
void search_clear_page(struct coord *coord, struct search *search);

/* Return the hash of the schema that this node has for a name, or 0. */
uint64_t search_find_hash(const struct coord *coord, struct bytes name);
/* Forget the schema and query, and decode the name's present schema. Return
 * false if there is none. Without memory, search->schema is NULL. */
bool search_load_schema(const struct coord *coord, struct search *search,
                        struct bytes name);

/* Parse the query with search->dialect, and charge it to the temporary budget.
 * Return false on an error. */
bool search_parse(const struct coord *coord, struct search *search,
                  const struct bytes *args, uint32_t count,
                  struct query_error *error);
void search_drop_query(const struct coord *coord, struct search *search);

/* Return how many bytes of results a search may hold, once other commands have
 * returned their part of the budget. */
uint64_t search_bytes_max(const struct coord *coord);
/* Return true if the budget lacks the bytes only because others hold it. */
bool search_must_wait(const struct coord *coord, uint64_t bytes);
/* Charge more bytes to the page. Return false if the budget lacks them. */
bool search_reserve(const struct coord *coord, struct page *page,
                    uint64_t bytes);

static inline bool
search_uses_own_copy(const struct search *search)
{
    return search->proof.history.set != 0;
}

/* Return true if somebody waits for the op's reply. */
static inline bool
search_has_asker(const struct op *op)
{
    return op->asker.client != NULL || op->asker.link != NULL ||
           op->asker.parent != NULL;
}

#endif
