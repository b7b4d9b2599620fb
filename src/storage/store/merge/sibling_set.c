#include "storage/store/merge/sibling_set.h"

#include "storage/store/merge/join.h"

#include <string.h>

void
sibling_set_add(struct sibling_set *set, const struct cells *cells)
{
    ASSERT(set->count < ARRAY_LEN(set->all) && cells->kind != CELLS_NUMBER);
    set->all[set->count++] = *cells;
}

void
sibling_set_add_encoded(struct sibling_set *set, struct bytes encoded)
{
    struct wire_reader reader = wire_reader(encoded);
    struct cells cells;

    while (reader.at < reader.end && siblings_read(&reader, &cells))
        sibling_set_add(set, &cells);
}

static void
remove_at(struct sibling_set *set, uint32_t at)
{
    set->count--;
    memmove(&set->all[at], &set->all[at + 1],
            (set->count - at) * sizeof(set->all[0]));
}

/* Of one write that came twice one stays: what differs is its expiry, that it
 * has expired in one place, or, a fault, its value. */
static void
unite(struct sibling_set *set, uint32_t keep, uint32_t other)
{
    struct cells *a = &set->all[keep];
    const struct cells *b = &set->all[other];
    struct cells later = *a;

    if (b->has_expiry &&
        (!a->has_expiry || b->expire_stamp.bits > a->expire_stamp.bits ||
         (b->expire_stamp.bits == a->expire_stamp.bits &&
          b->expire_ms > a->expire_ms))) {
        later = *b;
    }
    if (cells_compare(a, b) < 0) *a = *b;
    a->has_expiry = later.has_expiry;
    a->expire_ms = later.expire_ms;
    a->expire_stamp = later.expire_stamp;
    remove_at(set, other);
}

/* Somebody who has seen it has written. */
static bool
is_seen(const struct sibling_set *set, uint32_t at)
{
    uint32_t i;

    for (i = 0; i < set->count; i++) {
        if (set->all[i].stamp.bits > set->all[at].stamp.bits &&
            vector_covers(set->all[i].stamp, set->all[i].vector,
                          set->all[at].stamp)) {
            return true;
        }
    }
    return false;
}

static bool
is_before(const struct cells *a, const struct cells *b)
{
    if (a->kind != b->kind) return a->kind == CELLS_TEXT;
    return a->stamp.bits > b->stamp.bits;
}

static void
sort(struct sibling_set *set)
{
    uint32_t i, k;

    for (i = 1; i < set->count; i++) {
        struct cells cells = set->all[i];

        for (k = i; k > 0 && is_before(&cells, &set->all[k - 1]); k--)
            set->all[k] = set->all[k - 1];
        set->all[k] = cells;
    }
}

static uint32_t
cut(struct sibling_set *set)
{
    uint32_t had = set->count, keep = 1;
    size_t bytes = 0;

    while (keep < set->count && keep < SIBLINGS_MAX) {
        bytes += siblings_encoded_bytes(&set->all[keep]);
        if (bytes > SIBLINGS_BYTES_MAX) break;
        keep++;
    }
    if (keep < set->count) set->count = keep;
    return had - set->count;
}

uint32_t
sibling_set_normalize(struct sibling_set *set, struct stamp floor)
{
    bool seen[2 * SIBLINGS_MAX];
    uint32_t i, k, count = 0;

    for (i = 0; i < set->count; i++) {
        for (k = set->count - 1; k > i; k--) {
            if (set->all[i].stamp.bits == set->all[k].stamp.bits)
                unite(set, i, k);
        }
    }
    for (i = 0; i < set->count; i++)
        seen[i] = set->all[i].stamp.bits <= floor.bits || is_seen(set, i);
    for (i = 0; i < set->count; i++) {
        if (!seen[i]) set->all[count++] = set->all[i];
    }
    set->count = count;
    sort(set);
    return cut(set);
}

bool
sibling_set_equal(const struct sibling_set *a, const struct sibling_set *b)
{
    uint32_t i;

    if (a->count != b->count) return false;
    for (i = 0; i < a->count; i++) {
        const struct cells *x = &a->all[i], *y = &b->all[i];

        if (x->stamp.bits != y->stamp.bits || cells_compare(x, y) != 0 ||
            x->has_expiry != y->has_expiry || x->expire_ms != y->expire_ms ||
            x->expire_stamp.bits != y->expire_stamp.bits) {
            return false;
        }
    }
    return true;
}

void
sibling_set_encode(const struct sibling_set *set, struct buf *out)
{
    uint32_t i;

    for (i = 1; i < set->count; i++)
        siblings_write(out, &set->all[i]);
}
