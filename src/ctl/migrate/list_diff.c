/*
 * The lists are walked together. After a difference, the walk resumes at the
 * nearest run of equal elements. That is not always the shortest edit, but it
 * is always a right one.
 */
#include "ctl/migrate/list_diff.h"

#include "base/hash.h"
#include "base/memory.h"
#include "system/os/process/process.h"

#include <stdlib.h>

enum {
    RUN = 8,
    INNER_CHANGES_MAX = 512, /* each can take the server linear time */
};

struct run {
    uint64_t hash;
    size_t at;
};

struct diff {
    struct edit *edit;
    const uint64_t *old, *next;
    size_t old_count, next_count;
    const struct list_values *values;
    struct run *runs; /* of the old list, sorted */
    size_t run_count, inner_changes;
    char mark[16]; /* stands in for an element, to name it by position */
};

/* So many old elements give way to so many new ones. */
struct hunk {
    size_t removed, added;
};

void
list_values_add(struct list_values *values, struct bytes value)
{
    buf_must_add(&values->texts, value.data, value.size);
    buf_must_add(&values->ends, &values->texts.used, sizeof(size_t));
}

void
list_values_deinit(struct list_values *values)
{
    buf_deinit(&values->texts);
    buf_deinit(&values->ends);
}

/* ---- whole lists ---- */

static struct bytes
value_of(const struct diff *diff, size_t at)
{
    const size_t *ends = (void *)diff->values->ends.data;
    size_t start = at > 0 ? ends[at - 1] : 0;

    return bytes_of(buf_rest(&diff->values->texts, start).data,
                    ends[at] - start);
}

static uint64_t
hash_run(const uint64_t *first)
{
    return hash_plain(bytes_of(first, RUN * sizeof(*first)));
}

static int
compare_runs(const void *left, const void *right)
{
    const struct run *a = left, *b = right;

    if (a->hash != b->hash) return a->hash < b->hash ? -1 : 1;
    return (a->at > b->at) - (a->at < b->at);
}

static void
index_runs(struct diff *diff)
{
    diff->run_count = diff->old_count < RUN ? 0 : diff->old_count - RUN + 1;
    diff->runs = mem_must_array(NULL, diff->run_count + 1, sizeof(struct run));
    for (size_t at = 0; at < diff->run_count; at++)
        diff->runs[at] = (struct run){hash_run(diff->old + at), at};
    qsort(diff->runs, diff->run_count, sizeof(struct run), compare_runs);
}

/* Return the first run with this hash from this position on, or NULL. */
static const struct run *
find_run(const struct diff *diff, struct run wanted)
{
    size_t low = 0, high = diff->run_count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (compare_runs(&diff->runs[middle], &wanted) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low < diff->run_count && diff->runs[low].hash == wanted.hash
               ? &diff->runs[low]
               : NULL;
}

static struct hunk
find_hunk(const struct diff *diff, size_t old_at, size_t at)
{
    struct hunk best = {diff->old_count - old_at, diff->next_count - at};

    for (size_t added = 0; added < best.removed + best.added &&
                           at + added + RUN <= diff->next_count;
         added++) {
        const struct run *run = find_run(
            diff, (struct run){hash_run(diff->next + at + added), old_at});

        if (run != NULL && diff->old[run->at] == diff->next[at + added] &&
            run->at - old_at + added < best.removed + best.added)
            best = (struct hunk){run->at - old_at, added};
    }
    return best;
}

static void
edit_inside(struct diff *diff, size_t at, struct hunk hunk)
{
    struct bytes mark = bytes_of(diff->mark, sizeof(diff->mark));
    struct edit *edit = diff->edit;
    size_t i;

    diff->inner_changes += max_u64(hunk.removed, hunk.added);
    if (diff->inner_changes > INNER_CHANGES_MAX) edit_cancel(edit);
    for (i = 0; i < hunk.removed; i++)
        EDIT(edit, "LSET", EDIT_INT(at + i),
             i < hunk.added ? value_of(diff, at + i) : mark);
    if (hunk.removed > hunk.added)
        EDIT(edit, "LREM", EDIT_INT(hunk.removed - hunk.added), mark);
    if (hunk.removed >= hunk.added) return;
    EDIT(edit, "LSET", EDIT_INT(at + i), mark);
    for (; i < hunk.added; i++)
        EDIT(edit, "LINSERT", BYTES_LIT("BEFORE"), mark,
             value_of(diff, at + i));
    EDIT(edit, "LSET", EDIT_INT(at + i), value_of(diff, at + i));
}

/* The copy has the new list's elements before `at`, and then old ones. */
static void
edit_hunk(struct diff *diff, size_t at, struct hunk hunk)
{
    bool is_last = at + hunk.added == diff->next_count;
    struct edit *edit = diff->edit;

    if (at == 0 && is_last) {
        edit_cancel(edit);
    } else if (at == 0) {
        if (hunk.removed > 0)
            EDIT(edit, "LTRIM", EDIT_INT(hunk.removed), EDIT_INT(-1));
        while (hunk.added > 0)
            EDIT(edit, "LPUSH", value_of(diff, --hunk.added));
    } else if (is_last) {
        if (hunk.removed > 0)
            EDIT(edit, "LTRIM", EDIT_INT(0), EDIT_INT(at - 1));
        for (; at < diff->next_count; at++)
            EDIT(edit, "RPUSH", value_of(diff, at));
    } else {
        edit_inside(diff, at, hunk);
    }
}

void
list_diff(struct edit *edit, const struct shadow *old,
          const struct shadow *next, const struct list_values *values)
{
    struct diff diff = {.edit = edit,
                        .old = (void *)old->parts.data,
                        .next = (void *)next->parts.data,
                        .old_count = old->length,
                        .next_count = next->length,
                        .values = values};
    size_t old_at = 0, at = 0;

    process_random(diff.mark, sizeof(diff.mark));
    index_runs(&diff);
    while (edit->is_open && (old_at < old->length || at < next->length)) {
        struct hunk step = {1, 1};

        if (old_at == old->length || at == next->length ||
            diff.old[old_at] != diff.next[at]) {
            step = find_hunk(&diff, old_at, at);
            edit_hunk(&diff, at, step);
        }
        old_at += step.removed;
        at += step.added;
    }
    mem_free(diff.runs);
}

/* ---- the ends of a list ---- */

static uint64_t
hash_at(const redisReply *range, size_t at)
{
    return hash_plain(value_bytes(value_at(range, at)));
}

/* Return where the elements between the ranges start in the old list, or 0. */
static size_t
find_middle(const struct shadow *old, size_t count, const redisReply *head,
            const redisReply *tail)
{
    const uint64_t *hashes = (void *)old->parts.data;
    uint64_t before[RUN], after[RUN];
    size_t found = 0;

    for (size_t i = 0; i < RUN; i++) {
        before[i] = hash_at(head, value_count(head) - RUN + i);
        after[i] = hash_at(tail, i);
    }
    for (size_t at = RUN; at + count + RUN <= old->length; at++) {
        if (memcmp(hashes + at - RUN, before, sizeof(before)) != 0 ||
            memcmp(hashes + at + count, after, sizeof(after)) != 0)
            continue;
        if (found != 0) return 0;
        found = at;
    }
    return found;
}

static void
add_hashes(struct shadow *shadow, const redisReply *range)
{
    for (size_t i = 0; i < value_count(range); i++)
        buf_must_add(&shadow->parts, &(uint64_t){hash_at(range, i)},
                     sizeof(uint64_t));
}

bool
list_diff_ends(struct edit *edit, const struct shadow *old, size_t length,
               const redisReply *head, const redisReply *tail,
               struct shadow *next)
{
    size_t heads = value_count(head), tails = value_count(tail), at = 0;
    const uint64_t *hashes = (void *)old->parts.data;
    size_t first, end;

    if (heads < RUN || tails < RUN || length < heads + tails ||
        length - heads - tails > old->length)
        return false;
    first = find_middle(old, length - heads - tails, head, tail);
    if (first == 0) return false;
    end = first + length - heads - tails;
    *next = (struct shadow){.type = TYPE_LIST,
                            .is_usable = true,
                            .is_assumed = true,
                            .length = length,
                            .bytes = old->bytes / old->length * length};
    buf_must_reserve(&next->parts, length * sizeof(*hashes));
    add_hashes(next, head);
    buf_must_add(&next->parts, hashes + first, (end - first) * sizeof(*hashes));
    add_hashes(next, tail);

    while (heads > 0 && first > 0 &&
           hashes[first - 1] == hash_at(head, heads - 1)) {
        heads--;
        first--;
    }
    while (at < tails && end < old->length &&
           hashes[end] == hash_at(tail, at)) {
        at++;
        end++;
    }
    if (end - first < old->length)
        EDIT(edit, "LTRIM", EDIT_INT(first), EDIT_INT(end - 1));
    while (heads > 0)
        EDIT(edit, "LPUSH", value_bytes(value_at(head, --heads)));
    for (; at < tails; at++)
        EDIT(edit, "RPUSH", value_bytes(value_at(tail, at)));
    return true;
}
