/*
 * Random changes are made to a collection and to a plain array. The two must
 * agree, and so must every copy that is derived from the collection: by change
 * sets, from an image, and as a snapshot.
 */
#include "base/rng.h"
#include "storage/types/change_set.h"
#include "storage/types/image.h"
#include "support/case.h"
#include "support/fault.h"
#include "support/scaled.h"

#include <stdio.h>

enum { ROWS_MAX = 6000, TEXT_MAX = 80 * 1024, NOW_MS = 1000000 };

/* Names and values are generated from their numbers. */
struct row {
    uint32_t name, value;
    int32_t score;
    int64_t expire_ms;
};

struct rows {
    uint32_t count;
    struct row at[ROWS_MAX]; /* hashes and sets: in order of name */
};

struct model {
    enum value_type type;
    uint32_t names;
    bool has_large; /* some entries are larger than a leaf */
    struct rng rng;
    struct hash_key hash_key;
    struct pool pool;
    struct collection primary, replica, lagging, snapshot;
    struct rows rows, snapshot_rows;
    uint64_t stamps;
    uint32_t most;
};

static uint32_t
roll(struct model *model, uint32_t bound)
{
    return (uint32_t)rng_below(&model->rng, bound);
}

/* Texts sort as their numbers do. Number 0 is the empty text. */
static struct bytes
text_of(const struct model *model, uint32_t number, char room[TEXT_MAX])
{
    size_t size = 6 + number % 13;

    if (number % 17 == 0) size = 60 + number % 200;
    if (model->has_large && number % 53 == 0) size = 900 + number % 5000;
    if (model->has_large && number % 997 == 0) size = TEXT_MAX;
    memset(room, 'a' + (int)(number % 26), size);
    (void)snprintf(room, 7, "%06u", number);
    return bytes_of(room, number == 0 ? 0 : size);
}

static struct element
element_of(const struct model *model, const struct row *row)
{
    static char name[TEXT_MAX], value[TEXT_MAX];
    enum value_type type = model->type;
    bool has_value = type != TYPE_SET && type != TYPE_ZSET;

    return (struct element){
        .name = text_of(model, type == TYPE_LIST ? 0 : row->name, name),
        .value = text_of(model, has_value ? row->value : 0, value),
        .score = row->score,
        .expire_ms = row->expire_ms,
    };
}

static bool
is_same(const struct model *model, const struct element *a,
        const struct element *b)
{
    enum value_type type = model->type;

    if (type != TYPE_LIST && !bytes_equal(a->name, b->name)) return false;
    if (type == TYPE_ZSET) return a->score == b->score;
    if (type == TYPE_HASH && a->expire_ms != b->expire_ms) return false;
    return type == TYPE_SET || bytes_equal(a->value, b->value);
}

static bool
is_visible(const struct row *row)
{
    return row->expire_ms == 0 || row->expire_ms >= NOW_MS;
}

/* ---- changes ---- */

static void
rows_remove(struct rows *rows, uint32_t rank, uint32_t count)
{
    rows->count -= count;
    memmove(&rows->at[rank], &rows->at[rank + count],
            (rows->count - rank) * sizeof(struct row));
}

static void
rows_insert(struct rows *rows, uint32_t rank, const struct row *row)
{
    memmove(&rows->at[rank + 1], &rows->at[rank],
            (rows->count++ - rank) * sizeof(struct row));
    rows->at[rank] = *row;
}

static uint32_t
rows_find(const struct rows *rows, uint32_t name)
{
    uint32_t i = 0;

    while (i < rows->count && rows->at[i].name != name)
        i++;
    return i;
}

static struct row
any_row(struct model *model)
{
    struct row row = {.name = roll(model, model->names),
                      .value = roll(model, 3000)};

    if (model->type == TYPE_ZSET) row.score = (int32_t)roll(model, 200) - 100;
    if (model->type == TYPE_HASH && model->has_large && roll(model, 8) == 0)
        row.expire_ms = NOW_MS - 20 + roll(model, 400);
    return row;
}

static void
put(struct model *model)
{
    struct rows *rows = &model->rows;
    struct row row = any_row(model);
    struct element element = element_of(model, &row);
    uint32_t rank = rows_find(rows, row.name);
    bool is_new = rank == rows->count || !is_visible(&rows->at[rank]);

    cr_assert(is_new ==
              (collection_put(&model->primary, &element) == PUT_ADDED));
    if (rank < rows->count) rows_remove(rows, rank, 1);
    for (rank = 0; rank < rows->count; rank++) {
        const struct row *at = &rows->at[rank];

        if (at->score != row.score ? at->score > row.score
                                   : at->name > row.name)
            break;
    }
    rows_insert(rows, rank, &row);
}

static void
remove_name(struct model *model)
{
    struct rows *rows = &model->rows;
    struct row row = any_row(model);
    uint32_t rank = rows_find(rows, row.name);
    bool is_there = rank < rows->count;

    cr_assert(
        collection_remove(&model->primary, element_of(model, &row).name) ==
        (is_there && is_visible(&rows->at[rank])));
    if (is_there) rows_remove(rows, rank, 1);
}

/* The ends are chosen as often as all other places together. */
static uint32_t
any_rank(struct model *model, uint32_t last)
{
    return roll(model, 2) == 0 ? roll(model, 2) * last : roll(model, last + 1);
}

static void
remove_range(struct model *model, uint32_t most)
{
    struct rows *rows = &model->rows;
    uint32_t count = (uint32_t)min_u64(1 + roll(model, most), rows->count);
    uint32_t rank = any_rank(model, rows->count - count);

    collection_remove_range(&model->primary, rank, count);
    rows_remove(rows, rank, count);
}

static void
change_list(struct model *model)
{
    struct rows *rows = &model->rows;
    struct row row = any_row(model);
    struct bytes value = element_of(model, &row).value;
    uint32_t rank = any_rank(model, rows->count);

    if (rank < rows->count && roll(model, 8) == 0) {
        collection_set(&model->primary, rank, value);
        rows->at[rank] = row;
    } else if (rows->count < model->names) {
        collection_insert(&model->primary, rank, value);
        rows_insert(rows, rank, &row);
    }
}

static void
change_element(struct model *model, bool is_growing)
{
    bool has_ranks = model->type != TYPE_HASH && model->type != TYPE_SET;

    if (roll(model, 10) < (is_growing ? 9u : 1u)) {
        (model->type == TYPE_LIST ? change_list : put)(model);
    } else if (model->type == TYPE_LIST || (has_ranks && roll(model, 2) == 0)) {
        remove_range(model, roll(model, 400) == 0 ? model->names / 4 + 1 : 2);
    } else {
        remove_name(model);
    }
}

static void
apply_all(struct collection *collection, struct bytes sets)
{
    struct wire_reader reader = wire_reader(sets);
    struct change_set set;

    while (reader.at < reader.end) {
        cr_assert(change_set_read(&reader, &set));
        cr_assert(change_set_fits(&set, collection));
        cr_assert(change_set_apply(&set, collection, STAMP_NEVER));
    }
}

static void
run_command(struct model *model, bool is_growing)
{
    struct buf ops = {0};
    struct change change = {.stamp = {++model->stamps}, .ops = &ops};
    uint32_t count = 1 + roll(model, 8);

    change_set_begin(&model->primary, &change);
    while (count-- > 0)
        change_element(model, is_growing);
    if (change_set_end(&model->primary, STAMP_NEVER)) {
        apply_all(&model->replica, buf_bytes(&ops));
    }
    if (model->rows.count > model->most) model->most = model->rows.count;
    buf_deinit(&ops);
}

/* ---- checks ---- */

struct visit {
    const struct model *model;
    const struct rows *rows;
    uint32_t rank, step, count;
};

static bool
visit_in_order(void *context, const struct element *element)
{
    struct visit *visit = context;
    struct element expected =
        element_of(visit->model, &visit->rows->at[visit->rank]);

    if (!is_same(visit->model, element, &expected)) return false;
    visit->rank += visit->step;
    visit->count++;
    return true;
}

static bool
visit_any(void *context, const struct element *element)
{
    (void)element;
    ((struct visit *)context)->count++;
    return true;
}

static void
check_order(struct model *model, const struct collection *collection,
            const struct rows *rows)
{
    struct visit forwards = {model, rows, 0, 1, 0};
    struct visit backwards = {model, rows, rows->count - 1, UINT32_MAX, 0};
    uint32_t rank = roll(model, rows->count);
    struct element element, expected;

    collection_walk(collection, 0, UINT64_MAX, false, visit_in_order,
                    &forwards);
    collection_walk(collection, rows->count - 1, UINT64_MAX, true,
                    visit_in_order, &backwards);
    cr_assert(forwards.count == rows->count && backwards.count == rows->count);
    expected = element_of(model, &rows->at[rank]);
    cr_assert(collection_at(collection, rank, &element));
    cr_assert(is_same(model, &element, &expected));
    if (model->type == TYPE_LIST) return;
    cr_assert(
        collection_rank(collection,
                        model->type == TYPE_ZSET ? BY_SCORE_AND_NAME : BY_NAME,
                        &expected, true) == rank + 1);
}

static void
check(struct model *model, struct collection *collection,
      const struct rows *rows)
{
    struct visit all = {0};
    uint32_t visible = 0, i;
    uint64_t cursor = 0;

    collection->now_ms = NOW_MS;
    cr_assert(tree_ok(&collection->elements, collection->is_hashed) &&
              tree_ok(&collection->index, true));
    for (i = 0; i < rows->count; i++) {
        struct element element, expected = element_of(model, &rows->at[i]);
        bool is_found = model->type == TYPE_LIST ||
                        collection_find(collection, expected.name, &element);

        visible += is_found;
        if (model->type == TYPE_LIST) continue;
        if (is_found != is_visible(&rows->at[i]) ||
            (is_found && !is_same(model, &element, &expected)))
            cr_fatal("element %u", rows->at[i].name);
    }
    cr_assert(eq(u64, collection_count(collection), visible));
    if (model->type >= TYPE_ZSET && visible > 0)
        check_order(model, collection, rows);
    if (!type_is_map(model->type)) return;
    do {
        cursor = collection_scan(collection, cursor, 7, visit_any, &all);
    } while (cursor != 0);
    cr_assert(eq(u32, all.count, visible));
}

/* Replace `to` by way of an image in small pieces. */
static void
copy_by_image(struct model *model, struct collection *to)
{
    enum image_progress progress = IMAGE_MORE;
    struct wire_reader reader;
    struct summary summary;
    struct buf piece = {0};
    uint64_t position = 0;

    layout_deinit(to);
    image_write_header(&model->primary, &piece);
    reader = wire_reader(buf_bytes(&piece));
    cr_assert(image_read_header(&reader, &model->pool, to, &summary));
    while (progress == IMAGE_MORE) {
        piece.used = 0;
        progress = image_write(&model->primary, &position, 3000, &piece);
        cr_assert(change_set_run(to, buf_bytes(&piece)));
    }
    cr_assert(progress == IMAGE_DONE);
    cr_assert(model->rows.count == 0 || image_is_complete(to, &summary));
    buf_deinit(&piece);
}

static void
check_inline(struct model *model)
{
    char lead[IMAGE_INLINE_LEAD_MAX];
    struct collection borrower;
    struct buf value = {0};
    struct bytes parts[2];
    struct leaf leaf;

    if (!image_fits_inline(&model->primary)) return;
    image_inline(&model->primary, lead, parts);
    buf_must_add(&value, parts[0].data, parts[0].size);
    buf_must_add(&value, parts[1].data, parts[1].size);
    cr_assert(image_inline_ok(model->type, buf_bytes(&value)));
    layout_init(&borrower, &model->pool, model->type);
    image_borrow(&borrower, &leaf, buf_bytes(&value));
    check(model, &borrower, &model->rows);
    collection_remove_range(&borrower, 0, 1);
    cr_assert(
        bytes_equal(layout_after(buf_bytes(&value), parts[0].size), parts[1]));
    layout_deinit(&borrower);
    buf_deinit(&value);
}

static void
check_all(struct model *model)
{
    check(model, &model->primary, &model->rows);
    check(model, &model->replica, &model->rows);
    check(model, &model->lagging, &model->rows);
    check(model, &model->snapshot, &model->snapshot_rows);
    check_inline(model);
    layout_deinit(&model->snapshot);
    layout_share(&model->snapshot, &model->primary);
    model->snapshot_rows = model->rows;
}

/* ---- runs ---- */

static struct model *
model_new(enum value_type type, uint32_t names, bool has_large)
{
    struct model *model = mem_must_zero(sizeof(*model));
    const uint8_t seed[32] = {7};

    model->type = type;
    model->names = names;
    model->has_large = has_large;
    model->rng.state = type * 100000u + names;
    hash_key_init(&model->hash_key, seed);
    pool_init(&model->pool, &model->hash_key);
    layout_init(&model->primary, &model->pool, type);
    model->primary.stamp.bits = model->stamps = 1;
    layout_share(&model->replica, &model->primary);
    layout_share(&model->lagging, &model->primary);
    layout_share(&model->snapshot, &model->primary);
    model->primary.now_ms = NOW_MS;
    return model;
}

static void
model_free(struct model *model)
{
    layout_deinit(&model->primary);
    layout_deinit(&model->replica);
    layout_deinit(&model->lagging);
    layout_deinit(&model->snapshot);
    while (tree_sweep(&model->pool, 16))
        ;
    cr_assert(eq(u64, pool_bytes(&model->pool), 0));
    pool_deinit(&model->pool);
    mem_free(model);
}

/* The collection grows to most of its names and shrinks again, `waves` times.
 */
static void
run(enum value_type type, uint32_t names, bool has_large, uint32_t waves)
{
    struct model *model = model_new(type, names, has_large);
    uint32_t phase = names / 3 + 4, i;

    for (i = 0; i < 2 * phase * waves; i++) {
        bool is_checked = roll(model, phase / 8 + 1) == 0;

        run_command(model, i / phase % 2 == 0);
        if (is_checked) copy_by_image(model, &model->lagging);
        if (is_checked) check_all(model);
    }
    cr_assert(model->most > names / 3, "%u", model->most);
    model_free(model);
}

static void
run_sizes(enum value_type type)
{
    uint32_t times = is_full_run() ? 10 : 1;

    run(type, 12, false, times * SCALED(40, 10));
    run(type, 200, false, times * SCALED(6, 2));
    run(type, 60, true, times * SCALED(10, 2));
    run(type, SCALED(ROWS_MAX, 1500), true, times);
}

CASE(model, a_hash_and_its_copies_match_an_array)
{
    run_sizes(TYPE_HASH);
}

CASE(model, a_set_and_its_copies_match_an_array)
{
    run_sizes(TYPE_SET);
}

CASE(model, a_sorted_set_and_its_copies_match_an_array)
{
    run_sizes(TYPE_ZSET);
}

CASE(model, a_list_and_its_copies_match_an_array)
{
    run_sizes(TYPE_LIST);
}

CASE(model, a_stream_and_its_copies_match_an_array)
{
    run_sizes(TYPE_STREAM);
}

CASE(model, a_patched_string_and_its_copies_match_an_array)
{
    enum { SIZE = 20000 };
    struct model *model = model_new(TYPE_BYTES, 0, false);
    static char expected[SIZE + 500], before[SIZE + 500], text[TEXT_MAX];
    size_t size = 0;
    uint32_t i;

    for (i = 0; i < 300; i++) {
        struct buf ops = {0};
        struct change change = {.stamp = {++model->stamps}, .ops = &ops};
        struct bytes patch = text_of(model, 1 + roll(model, 3000), text);
        uint32_t offset = roll(model, 1 + i * (SIZE / 300));
        struct bytes old = bytes_of(memcpy(before, expected, size), size);

        layout_deinit(&model->snapshot);
        layout_share(&model->snapshot, &model->primary);
        change_set_begin(&model->primary, &change);
        collection_patch(&model->primary, 0, offset, patch);
        cr_assert(change_set_end(&model->primary, STAMP_NEVER));
        cr_assert(ops.used < patch.size + 30);
        apply_all(&model->replica, buf_bytes(&ops));
        copy_by_image(model, &model->lagging);
        memcpy(expected + offset, patch.data, patch.size);
        size = max_u64(size, offset + patch.size);
        cr_assert(bytes_equal(collection_bytes(&model->snapshot), old));
        cr_assert(bytes_equal(collection_bytes(&model->replica),
                              bytes_of(expected, size)));
        cr_assert(bytes_equal(collection_bytes(&model->lagging),
                              bytes_of(expected, size)));
        buf_deinit(&ops);
    }
    model_free(model);
}

static bool
note_name(void *context, const struct element *element)
{
    bool *is_seen = context;

    is_seen[element->name.size > 0 ? strtol(element->name.data, NULL, 10) : 0] =
        true;
    return true;
}

CASE(model, a_scan_returns_every_element_that_stays_throughout)
{
    enum { NAMES = 1500 };
    struct model *model = model_new(TYPE_ZSET, NAMES, false);
    bool is_seen[NAMES] = {0};
    uint32_t stays[NAMES] = {0}, calls = 0, kept = 0, i;
    uint64_t cursor = 0;

    for (i = 0; i < 300; i++)
        run_command(model, true);
    do {
        /* Cursors are valid on every owner. */
        cursor =
            collection_scan(calls++ % 2 ? &model->primary : &model->replica,
                            cursor, 20, note_name, is_seen);
        for (i = 0; i < model->rows.count; i++)
            stays[model->rows.at[i].name]++;
        run_command(model, true);
    } while (cursor != 0);
    for (i = 0; i < NAMES; i++) {
        kept += stays[i] == calls;
        cr_assert(is_seen[i] || stays[i] < calls, "%u", i);
    }
    cr_assert(kept > 500 && calls > 20);
    model_free(model);
}

enum { LONG_NAME_BYTES = 200 };

static struct element
long_member(uint32_t number, double score)
{
    static char name[LONG_NAME_BYTES];

    (void)snprintf(name, sizeof(name), "%010u", number);
    return (struct element){.name = bytes_of(name, sizeof(name)),
                            .score = score};
}

static void
put_long(struct collection *set, uint32_t number, double score)
{
    struct element member = long_member(number, score);

    (void)collection_put(set, &member);
}

/* Return -1 if the member is absent. */
static double
score_of_long(const struct collection *set, uint32_t number)
{
    struct element found, member = long_member(number, 0);

    if (!collection_find(set, member.name, &found)) return -1;
    cr_assert(bytes_equal(found.name, member.name));
    return found.score;
}

CASE(model, a_sorted_set_stores_a_long_member_once)
{
    enum { MEMBERS = 2000 };
    struct model *model = model_new(TYPE_ZSET, 0, false);

    for (uint32_t i = 0; i < MEMBERS; i++)
        put_long(&model->primary, i, i);
    cr_assert(
        lt(u64, pool_bytes(&model->pool), MEMBERS * LONG_NAME_BYTES * 4 / 3));
    model_free(model);
}

/* Scores are few enough for ties to begin and end all the time. */
CASE(model, long_members_are_found_as_their_scores_tie_and_part)
{
    enum { MEMBERS = 300, SCORES = 600 };
    struct model *model = model_new(TYPE_ZSET, 0, false);
    struct collection *set = &model->primary;
    double scores[MEMBERS];

    for (uint32_t i = 0; i < MEMBERS; i++)
        scores[i] = -1;
    for (uint32_t step = 1; step <= 20 * MEMBERS; step++) {
        uint32_t number = roll(model, MEMBERS);
        bool is_seen[MEMBERS] = {0};
        uint64_t cursor = 0;

        scores[number] = roll(model, 3) == 0 ? -1.0 : roll(model, SCORES);
        if (scores[number] < 0) {
            (void)collection_remove(set, long_member(number, 0).name);
        } else {
            put_long(set, number, scores[number]);
        }
        if (step % 50 != 0) continue;
        do {
            cursor = collection_scan(set, cursor, 7, note_name, is_seen);
        } while (cursor != 0);
        for (uint32_t i = 0; i < MEMBERS; i++) {
            if (score_of_long(set, i) != scores[i] ||
                is_seen[i] != (scores[i] >= 0))
                cr_fatal("member %u at step %u", i, step);
        }
        cr_assert(tree_ok(&set->index, true) &&
                  set->index.count == set->elements.count);
    }
    model_free(model);
}

/* Hashes have 32 bits, so some 80,000 names include such a pair. */
static void
find_same_hashes(const struct collection *set, uint32_t pair[2])
{
    enum { PLACES = 1 << 20 };
    uint32_t(*table)[2] = mem_must_zero(PLACES * sizeof(*table));

    for (pair[0] = 0, pair[1] = 1000; pair[0] == 0;) {
        struct tree_key key =
            layout_hashed_key(set, long_member(++pair[1], 0).name);
        uint32_t hash = (uint32_t)bytes_little(key.head, 4);
        uint32_t *place = table[hash % PLACES];

        if (place[0] == hash) pair[0] = place[1];
        place[0] = hash;
        place[1] = pair[1];
    }
    mem_free(table);
}

CASE(model, long_members_with_the_same_hash_stay_apart)
{
    struct model *model = model_new(TYPE_ZSET, 0, false);
    struct collection *set = &model->primary;
    uint32_t pair[2];

    find_same_hashes(set, pair);
    for (uint32_t i = 0; i < 100; i++)
        put_long(set, i, i);
    put_long(set, pair[0], 500);
    cr_assert(score_of_long(set, pair[1]) == -1);
    put_long(set, pair[1], 600);
    cr_assert(score_of_long(set, pair[0]) == 500);
    cr_assert(score_of_long(set, pair[1]) == 600);
    put_long(set, pair[1], 500);
    cr_assert(collection_remove(set, long_member(pair[0], 0).name));
    cr_assert(score_of_long(set, pair[0]) == -1);
    cr_assert(score_of_long(set, pair[1]) == 500);
    cr_assert(eq(u32, set->index.count, 101));
    model_free(model);
}

CASE(model, a_queue_of_constant_length_uses_constant_memory)
{
    struct model *model = model_new(TYPE_LIST, 0, false);
    uint64_t early = 0;
    uint32_t i;

    for (i = 0; i < 100000; i++) {
        collection_insert(&model->primary, min_u64(i, 1000),
                          BYTES_LIT("a job of some size"));
        if (i >= 1000) collection_remove_range(&model->primary, 0, 1);
        if (i < 5000) early = max_u64(early, pool_bytes(&model->pool));
    }
    cr_assert(le(u64, pool_bytes(&model->pool), early));
    model_free(model);
}

/* Return how often the list's memory changed. */
static uint32_t
push_many(struct model *model, bool is_left, size_t size, uint32_t count)
{
    static const char value[4000];
    struct collection *list = &model->primary;
    uint32_t changes = 0;

    while (count-- > 0) {
        uint64_t before = pool_bytes(&model->pool);

        collection_insert(list, is_left ? 0 : list->elements.count,
                          bytes_of(value, size));
        changes += pool_bytes(&model->pool) != before;
    }
    return changes;
}

CASE(model, a_long_list_allocates_each_leaf_once_and_leaves_no_gaps)
{
    for (int is_left = 0; is_left < 2; is_left++) {
        struct model *model = model_new(TYPE_LIST, 0, false);
        const struct tree *tree = &model->primary.elements;

        (void)push_many(model, is_left, 100, 2000);
        cr_assert(lt(u32, push_many(model, is_left, 100, 2000), 2000 / 20));
        /* Some large elements end a leaf that has only just begun. */
        for (uint32_t i = 0; i < 200; i++) {
            (void)push_many(model, is_left, 100, 20 + i % 40);
            (void)push_many(model, is_left, 4000, 1);
        }
        cr_assert(tree_ok(tree, false));
        cr_assert(lt(u64, pool_bytes(&model->pool), tree->bytes * 9 / 8));
        model_free(model);
    }
}

/* As for a move or a transaction, which must be able to roll back. */
CASE(model, writes_with_snapshots_leave_no_growing_garbage)
{
    enum { LENGTH = 20000 };
    struct model *model = model_new(TYPE_LIST, 0, false);
    struct collection *list = &model->primary, undo;
    uint64_t before;
    uint32_t i;

    for (i = 0; i < LENGTH; i++)
        collection_insert(list, i, BYTES_LIT("a job of some size"));
    cr_assert(list->elements.root->height > 1);
    before = pool_bytes(&model->pool);
    for (i = 0; i < 2000; i++) {
        layout_share(&undo, list);
        collection_remove_range(list, 0, 1);
        collection_insert(list, LENGTH - 1, BYTES_LIT("a job of some size"));
        layout_deinit(&undo);
    }
    cr_assert(le(u64, pool_bytes(&model->pool), before + before / 8));
    model_free(model);
}

/* The caller takes no snapshot for a small put. */
CASE(model, a_small_put_that_ties_with_a_huge_member_cannot_fail)
{
    static char name[1 << 20];
    struct model *model = model_new(TYPE_ZSET, 0, false);
    struct collection *set = &model->primary;

    for (size_t size = 1024; size <= sizeof(name); size *= 2) {
        struct element huge = {.name = bytes_of(name, size),
                               .score = (double)size};

        (void)collection_put(set, &huge);
        fault_begin(1);
        put_long(set, (uint32_t)size, huge.score);
        (void)fault_end();
        cr_assert(not(collection_has_failed(set)));
        cr_assert(collection_find(set, bytes_of(name, size), &huge));
    }
    model_free(model);
}

CASE(model, a_put_without_memory_leaves_the_snapshot_whole)
{
    struct model *model = model_new(TYPE_HASH, 400, true);
    struct element large;
    uint64_t n = 0;
    bool has_failed;
    uint32_t i;

    for (i = 0; i < 100; i++)
        run_command(model, true);
    large = element_of(model, &(struct row){997, 997, 0, 0});
    do {
        struct collection copy;

        layout_share(&copy, &model->primary);
        fault_begin(++n);
        (void)collection_put(&copy, &large);
        has_failed = fault_end();
        cr_assert(collection_has_failed(&copy) == has_failed);
        layout_deinit(&copy);
    } while (has_failed);
    cr_assert(n > 1);
    check(model, &model->primary, &model->rows);
    model_free(model);
}
