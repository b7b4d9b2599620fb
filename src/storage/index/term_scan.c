/*
 * term_scan.c - look up a query's terms once for each group.
 *
 * A scan that matches skips the plain blocks whose terms rule out a match. One
 * that counts skips all plain blocks, and takes their counts from the lists and
 * the summaries.
 */
#include "storage/index/term_scan.h"

#include "base/err.h"
#include "base/memory.h"
#include "storage/query/tally.h"

enum {
    LOCK_COST = 20000, /* under one lock of a group, and one more term */
    GROUP_COST = 300,
    LOOKUP_COST = 100,
    BLOCK_COST = 20,
    NODE_COST = 10,
    HIT_COST = 10,
    POSTING_COST = 2,
};

bool
term_scan_init(struct term_scan *scan, struct query *query, bool counts)
{
    struct term_list wanted = query->choice.wanted;

    scan->query = query;
    scan->counts = counts;
    if (!query->reads_terms) return true;
    scan->row_words = wanted.count / 64 + 1;
    scan->has_found = true;
    scan->lanes = mem_try(query->node_count * sizeof(uint64_t));
    scan->found = mem_try(GROUP_BLOCKS * scan->row_words * sizeof(uint64_t));
    scan->tallies = mem_try((wanted.count + 1) * sizeof(uint32_t));
    if (scan->lanes == NULL || scan->found == NULL || scan->tallies == NULL)
        return false;
    for (uint32_t i = 0; i < query->node_count; i++) {
        struct term_list own = query_terms(query, &query->nodes[i]);
        struct term_list rest = wanted;

        scan->lanes[i] = 0;
        for (; terms_align(&own, &rest); terms_skip(&own, 1))
            scan->lanes[i] |= row_bit((wanted.count - rest.count) % TERM_LANES);
    }
    return true;
}

void
term_scan_deinit(struct term_scan *scan)
{
    mem_free(scan->lanes);
    mem_free(scan->found);
    mem_free(scan->tallies);
    buf_deinit(&scan->hits);
    buf_deinit(&scan->entries);
}

static size_t
lane_count(const struct term_scan *scan)
{
    return min_u64(scan->query->choice.wanted.count, TERM_LANES);
}

/* ---- choosing blocks ---- */

static void
enter_group(struct term_scan *scan, struct row_group *group, uint32_t top)
{
    scan->group = group;
    scan->top = top;
    scan->next_term = 0;
    scan->needs_plan = group != NULL;
}

void
term_scan_open(struct term_scan *scan, const struct row_view *view,
               uint64_t scope)
{
    scan->scope = scope;
    scan->clock = view->clock;
    scan->skipped = (struct row_totals){0};
    if (view->newest != NULL && scan->query->reads_terms)
        enter_group(scan, view->newest->group, view->newest->number + 1);
}

static void
combine(struct block_set *set, const struct block_set *other, bool is_union)
{
    for (uint32_t i = 0; i < BLOCK_SET_WORDS; i++)
        set->words[i] = is_union ? set->words[i] | other->words[i]
                                 : set->words[i] & other->words[i];
}

/* Return the blocks whose terms may allow the node to match. */
static struct block_set
blocks_for(const struct term_scan *scan, uint32_t index)
{
    const struct query_node *nodes = scan->query->nodes, *node = &nodes[index];
    bool is_union = node->kind == QUERY_OR || node->kind == QUERY_TERMS;
    struct block_set set;

    memset(&set, is_union ? 0 : 0xff, sizeof(set));
    if (node->kind == QUERY_NOT || node->kind == QUERY_OPTIONAL) return set;
    ROWS_FOR(lane, scan->lanes[index])
        combine(&set, &scan->lane_blocks[lane], is_union);
    for (uint32_t at = node->first; at != 0; at = nodes[at].next) {
        struct block_set own = blocks_for(scan, at);

        combine(&set, &own, is_union);
    }
    return set;
}

static uint32_t
count_documents(struct term_scan *scan, uint64_t hash, struct block_set blocks)
{
    uint64_t rows[GROUP_BLOCKS];
    uint32_t count = 0, top = GROUP_BLOCKS;

    combine(&blocks, &scan->plain, false);
    if (!block_set_below(&blocks, &top)) return 0;
    memset(rows, 0, sizeof(rows));
    scan->cost += POSTING_COST * term_map_rows(&scan->group->map, hash, rows);
    BLOCKS_FOR(number, &blocks)
        count += (uint32_t)__builtin_popcountll(
            rows[number] & scan->group->members[number].summary.rows);
    return count;
}

static void
look_up(struct term_scan *scan, uint32_t term)
{
    uint64_t hash = scan->query->choice.wanted.entries[term];
    struct block_set blocks = {0};

    term_map_blocks(&scan->group->map, hash, &blocks);
    combine(&scan->lane_blocks[term % TERM_LANES], &blocks, true);
    scan->cost += LOOKUP_COST;
    BLOCKS_FOR(number, &blocks) {
        scan->found[number * scan->row_words + term / 64] |= row_bit(term % 64);
        scan->has_found = true;
        scan->cost += BLOCK_COST;
    }
    if (scan->counts) scan->tallies[term] = count_documents(scan, hash, blocks);
}

static void
begin_plan(struct term_scan *scan)
{
    size_t words = scan->has_found ? GROUP_BLOCKS * scan->row_words : 0;

    memset(scan->found, 0, words * sizeof(uint64_t));
    memset(scan->lane_blocks, 0, lane_count(scan) * sizeof(struct block_set));
    scan->has_found = false;
    scan->cost += GROUP_COST + words;
}

static void
choose_blocks(struct term_scan *scan, bool may_skip)
{
    struct query *query = scan->query;
    struct block_set skipped = {0};

    if (may_skip && !scan->counts) {
        skipped = blocks_for(scan, query->root);
        skipped = block_set_without(scan->plain, &skipped);
        scan->cost += (uint64_t)query->node_count * NODE_COST;
    } else if (may_skip && query->pattern_count == 0 &&
               scan->version == scan->group->version) {
        skipped = scan->plain;
        for (uint32_t i = 0; i < query->choice.wanted.count; i++)
            tally_count_term(query, i, scan->tallies[i]);
    }
    row_group_add_totals(scan->group, &skipped, &scan->skipped);
    memset(&scan->chosen, 0xff, sizeof(scan->chosen));
    scan->chosen = block_set_without(scan->chosen, &skipped);
    for (uint32_t number = scan->top; block_set_below(&scan->chosen, &number);)
        scan->blocks[number] = scan->group->members[number].block;
    scan->needs_plan = false;
}

/* `next` is the view's block just below `above`. It may have been retired, and
 * its number reused. That cannot be so below a block that is skipped. */
static struct row_block *
descend(struct term_scan *scan, uint32_t above, struct row_block *next)
{
    uint32_t number = above;

    if (block_set_below(&scan->chosen, &number))
        return number + 1 == above ? next : scan->blocks[number];
    next = scan->group->older_block;
    enter_group(scan, scan->group->older, GROUP_BLOCKS);
    return next;
}

struct row_block *
term_scan_plan(struct term_scan *scan, struct row_block *block, int64_t now_ms,
               bool may_skip)
{
    uint32_t count = scan->query->choice.wanted.count;
    struct row_group *group = scan->group;
    struct block_set plain;
    uint64_t most;

    if (scan->next_term == 0) begin_plan(scan);
    most = scan->cost + LOCK_COST;
    lock_take(&group->lock);
    plain = row_group_plain(group, scan->scope, scan->clock, now_ms);
    /* All terms must be counted in the same blocks. */
    if (scan->next_term == 0 || !scan->counts) {
        scan->plain = plain;
        scan->version = group->version;
    }
    while (scan->next_term < count && scan->cost < most)
        look_up(scan, scan->next_term++);
    if (scan->next_term == count) choose_blocks(scan, may_skip);
    lock_drop(&group->lock);
    return scan->needs_plan ? block : descend(scan, scan->top, block);
}

struct row_block *
term_scan_next(struct term_scan *scan, const struct row_block *block)
{
    if (!scan->query->reads_terms) return block->older;
    return descend(scan, block->number, block->older);
}

/* ---- the terms of rows ---- */

static void
read_hits(struct term_scan *scan, uint64_t hash, uint32_t place, uint32_t count)
{
    lock_take(&scan->group->lock);
    if (!term_map_read(&scan->group->map, hash, place, place + count,
                       &scan->hits))
        scan->query->words.has_failed = true;
    lock_drop(&scan->group->lock);
    scan->cost += LOOKUP_COST;
}

static struct term_hit *
hits_of(const struct term_scan *scan, size_t *count)
{
    *count = scan->hits.used / sizeof(struct term_hit);
    return (void *)scan->hits.data;
}

/* A counting sort by row, which keeps the order of the terms. */
static void
sort_hits(struct term_scan *scan)
{
    size_t count;
    const struct term_hit *hits = hits_of(scan, &count);
    uint32_t *starts = scan->starts;
    uint64_t *entries;

    if (count == 0) return;
    if (count > UINT32_MAX ||
        buf_reserve(&scan->entries, count * sizeof(*entries)) != ERR_OK) {
        scan->query->words.has_failed = true;
        return;
    }
    entries = (void *)scan->entries.data;
    memset(starts, 0, sizeof(scan->starts));
    for (size_t i = 0; i < count; i++)
        starts[hits[i].place % BLOCK_ROWS_MAX + 2]++;
    for (uint32_t at = 2; at <= BLOCK_ROWS_MAX; at++)
        starts[at] += starts[at - 1];
    for (size_t i = 0; i < count; i++)
        entries[starts[hits[i].place % BLOCK_ROWS_MAX + 1]++] = hits[i].entry;
    scan->entries.used = count * sizeof(*entries);
    scan->cost += count * HIT_COST;
}

void
term_scan_read(struct term_scan *scan, const struct row_block *block,
               uint32_t first, uint32_t count)
{
    const uint64_t *wanted = scan->query->choice.wanted.entries;
    size_t done = 0, end;

    scan->hits.used = scan->entries.used = 0;
    memset(scan->lane_rows, 0, lane_count(scan) * sizeof(uint64_t));
    for (size_t word = 0; word < scan->row_words; word++) {
        ROWS_FOR(lane, scan->found[block->number * scan->row_words + word]) {
            const struct term_hit *hits;
            uint64_t rows = 0;

            read_hits(scan, wanted[word * 64 + lane],
                      row_place(block->number, first), count);
            for (hits = hits_of(scan, &end); done < end; done++)
                rows |= row_bit(hits[done].place % BLOCK_ROWS_MAX);
            scan->lane_rows[lane] |= rows;
        }
    }
    scan->cost += scan->row_words;
    sort_hits(scan);
}

uint64_t
term_scan_rows(const struct term_scan *scan, const struct query_node *leaf)
{
    bool is_union = leaf->kind == QUERY_TERMS;
    uint64_t rows = is_union ? 0 : UINT64_MAX;

    if (leaf->term_count == 0) return rows;
    ROWS_FOR(lane, scan->lanes[leaf - scan->query->nodes])
        rows = is_union ? rows | scan->lane_rows[lane]
                        : rows & scan->lane_rows[lane];
    return rows;
}

struct term_list
term_scan_find(struct term_scan *scan, const struct row_block *block,
               uint64_t at, uint64_t hash)
{
    const struct term_hit *hits;
    size_t count;

    scan->hits.used = 0;
    read_hits(scan, hash, row_place(block->number, at), 1);
    hits = hits_of(scan, &count);
    /* The entries replace the hits, which are larger. */
    for (size_t i = 0; i < count; i++)
        memmove(scan->hits.data + i * sizeof(hash), &hits[i].entry,
                sizeof(hash));
    return (struct term_list){(const void *)hits, (uint32_t)count};
}
