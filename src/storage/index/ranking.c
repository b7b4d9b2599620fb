/*
 * A rank is eight bytes of the sort value or key. It decides most comparisons
 * within the heap's array, without a cache miss for the result.
 */
#include "storage/index/ranking.h"

#include "base/memory.h"
#include "storage/query/match.h"
#include "storage/store/state.h"

#include <math.h>

enum { SORT_COST = 200 };

struct ranked_copy {
    uint64_t hash;
    double distance;
    size_t content_size;
    uint32_t key_size, sort_size;
    uint16_t slot;
    char bytes[]; /* key, sort value and content */
};

/* ---- ranks ---- */

static uint64_t
leading_bytes(struct bytes text, size_t skipped)
{
    char bytes[8] = {0};

    if (text.size > skipped)
        memcpy(bytes, text.data + skipped, min_u64(text.size - skipped, 8));
    return __builtin_bswap64(bytes_little(bytes, 8));
}

static uint64_t
rank_of_sort(struct bytes sort, bool is_descending)
{
    if (sort.size == 0) return UINT64_MAX;
    return is_descending ? ~leading_bytes(sort, 0) : leading_bytes(sort, 0);
}

uint64_t
ranking_of_distance(const struct query *query, double distance)
{
    char bytes[8];

    return rank_of_sort(match_sort_number(bytes, distance),
                        query->is_descending && !query->has_knn);
}

/* This undoes match_sort_number(). A missing vector's rank gives NaN. */
double
ranking_farthest(const struct ranking *ranking)
{
    const uint64_t sign = UINT64_C(1) << 63;
    double distance;
    uint64_t bits;

    if (!ranking_is_full(ranking) || ranking->count == 0) return HUGE_VAL;
    bits = ranking->items[0].rank;
    bits = bits & sign ? bits ^ sign : ~bits;
    memcpy(&distance, &bits, sizeof(distance));
    return distance;
}

uint64_t
ranking_of(const struct query *query, const struct scan_result *result)
{
    const struct schema *schema = query->schema;

    if (query->has_knn) return ranking_of_distance(query, result->distance);
    if (query->order != QUERY_BY_KEY)
        return rank_of_sort(result->sort, query->is_descending);
    return leading_bytes(
        result->key, schema->prefix_count == 1 ? schema->prefixes[0].size : 0);
}

/* ---- the heap ---- */

static struct scan_result
result_of(const struct ranked_copy *copy)
{
    const char *sort = copy->bytes + copy->key_size;

    return (struct scan_result){
        .key = bytes_of(copy->bytes, copy->key_size),
        .sort = bytes_of(sort, copy->sort_size),
        .content = bytes_of(sort + copy->sort_size, copy->content_size),
        .distance = copy->distance,
    };
}

static bool
wins_tie(const struct query *query, const struct scan_result *one,
         const struct ranked_copy *copy)
{
    struct scan_result other = result_of(copy);

    if (query->has_knn || query->order == QUERY_BY_KEY)
        return bytes_compare(one->key, other.key) < 0;
    return match_compare(query, one->sort, one->key, other.sort, other.key) < 0;
}

static inline bool
is_better(const struct ranking *ranking, struct ranked one, struct ranked other)
{
    struct scan_result result;

    if (LIKELY(one.rank != other.rank)) return one.rank < other.rank;
    result = result_of(one.copy);
    return wins_tie(ranking->query, &result, other.copy);
}

static void
sift_up(struct ranking *ranking, size_t at, struct ranked item)
{
    struct ranked *items = ranking->items;

    for (; at > 0 && is_better(ranking, items[(at - 1) / 2], item);
         at = (at - 1) / 2)
        items[at] = items[(at - 1) / 2];
    items[at] = item;
}

/* The hole sinks to a leaf first, which halves the comparisons (Floyd). */
static void
replace_top(struct ranking *ranking, size_t count, struct ranked item)
{
    struct ranked *items = ranking->items;
    size_t at = 0;

    for (size_t child; (child = 2 * at + 1) < count; at = child) {
        if (child + 1 < count)
            child += is_better(ranking, items[child], items[child + 1]);
        items[at] = items[child];
    }
    sift_up(ranking, at, item);
}

static size_t
bytes_in(const struct ranked_copy *copy)
{
    return (size_t)copy->key_size + copy->sort_size + copy->content_size;
}

static void
free_copy(struct ranking *ranking, struct ranked_copy *copy)
{
    ranking->bytes -= bytes_in(copy);
    mem_free(copy);
}

static char *
append(char *out, struct bytes bytes)
{
    if (bytes.size > 0) memcpy(out, bytes.data, bytes.size);
    return out + bytes.size;
}

static struct ranked_copy *
copy_of(const struct candidate *candidate)
{
    const struct scan_result *result = &candidate->result;
    struct ranked_copy *copy =
        mem_try(sizeof(*copy) + result->key.size + result->sort.size +
                result->content.size);

    if (copy == NULL) return NULL;
    *copy = (struct ranked_copy){.hash = candidate->hash,
                                 .distance = result->distance,
                                 .content_size = result->content.size,
                                 .key_size = (uint32_t)result->key.size,
                                 .sort_size = (uint32_t)result->sort.size,
                                 .slot = (uint16_t)candidate->slot};
    (void)append(append(append(copy->bytes, result->key), result->sort),
                 result->content);
    return copy;
}

static bool
grow(struct ranking *ranking)
{
    uint64_t room = min_u64(2 * (uint64_t)ranking->room + 16, ranking->limit);
    struct ranked *items =
        mem_try_resize(ranking->items, room * sizeof(*items));

    if (items == NULL) return false;
    ranking->items = items;
    ranking->room = (uint32_t)room;
    return true;
}

bool
ranking_takes(const struct ranking *ranking, const struct candidate *candidate)
{
    if (!ranking_may_take(ranking, candidate->rank)) return false;
    return !ranking_is_full(ranking) ||
           candidate->rank < ranking->items[0].rank ||
           wins_tie(ranking->query, &candidate->result, ranking->items[0].copy);
}

bool
ranking_add(struct ranking *ranking, const struct candidate *candidate)
{
    struct ranked item = {.rank = candidate->rank};

    if (!ranking_is_full(ranking) && ranking->count == ranking->room &&
        !grow(ranking))
        return false;
    item.copy = copy_of(candidate);
    if (item.copy == NULL) return false;
    ranking->bytes += bytes_in(item.copy);
    if (ranking_is_full(ranking)) {
        free_copy(ranking, ranking->items[0].copy);
        replace_top(ranking, ranking->count, item);
    } else {
        sift_up(ranking, ranking->count++, item);
    }
    return true;
}

struct candidate
ranking_at(const struct ranking *ranking, uint32_t at)
{
    struct ranked item = ranking->items[at];

    return (struct candidate){item.rank, item.copy->hash, item.copy->slot,
                              result_of(item.copy)};
}

void
ranking_drop_worst(struct ranking *ranking)
{
    free_copy(ranking, ranking->items[0].copy);
    if (--ranking->count > 0)
        replace_top(ranking, ranking->count, ranking->items[ranking->count]);
}

bool
ranking_sort(struct ranking *ranking, uint32_t *budget)
{
    for (; ranking->sorted + 1 < ranking->count; ranking->sorted++) {
        size_t last = ranking->count - ranking->sorted - 1;
        struct ranked item = ranking->items[last];

        if (*budget == 0) return false;
        ranking->items[last] = ranking->items[0];
        replace_top(ranking, last, item);
        budget_spend(budget, SORT_COST);
    }
    return true;
}

void
ranking_clear(struct ranking *ranking)
{
    for (uint32_t i = 0; i < ranking->count; i++)
        mem_free(ranking->items[i].copy);
    mem_free(ranking->items);
    *ranking =
        (struct ranking){.query = ranking->query, .limit = ranking->limit};
}
