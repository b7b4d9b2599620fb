/*
 * Define a store's indexes, and mark the rows of the keys that change.
 */
#include "storage/index/indexes.h"

#include "base/memory.h"
#include "storage/index/index_state.h"

#include <stdlib.h>

enum { PAUSE_TICKS_MAX = 128 };

/* ---- the hooks ---- */

/* The walk of follow.c will add the row, once there is memory. */
static void
mark_whole(struct index *index, uint32_t slot, uint64_t hash)
{
    index->whole_count += !index_has_slot(&index->whole, slot);
    index->whole.words[slot / 64] |= UINT64_C(1) << slot % 64;
    if (slot == index->walk_slot)
        index->walk_hash = min_u64(index->walk_hash, hash);
    index->lacks_memory = index->is_resting = true;
}

static void
note_change(struct index *index, uint32_t slot, uint64_t hash, bool is_document)
{
    struct row_table *table = &index->table;
    struct row *row;

    lock_take(&table->lock);
    row = row_table_find(table, slot, hash);
    if (row != NULL) {
        row_table_mark(table, row, is_document ? ROW_DUE : ROW_GONE);
    } else if (is_document && !row_table_add(table, slot, hash)) {
        mark_whole(index, slot, hash);
    }
    lock_drop(&table->lock);
    if (row != NULL || is_document) index_wake(index);
}

static const struct prefix_entry *
first_prefix(const struct store *store, const struct object *object)
{
    if (object_db(object) != 0) return NULL;
    return prefix_table_find(indexes_of(store)->prefixes, object_key(object));
}

static void
changed(struct store *store, uint32_t slot, uint64_t hash,
        const struct object *object, bool is_removed)
{
    const struct prefix_entry *entry = first_prefix(store, object);

    for (; entry != NULL; entry = entry->shorter)
        note_change(entry->index, slot, hash,
                    !is_removed &&
                        key_reader_is_document(entry->index->schema, object));
}

/* No scan has to find an evicted key, so the next write can have its row. */
static uint64_t
evicted(struct store *store, uint32_t slot, uint64_t hash,
        const struct object *object)
{
    const struct prefix_entry *entry = first_prefix(store, object);
    uint64_t bytes = 0;

    for (; entry != NULL; entry = entry->shorter) {
        struct index *at = entry->index;
        struct row *row;

        if (!key_reader_is_document(at->schema, object)) continue;
        lock_take(&at->table.lock);
        row = row_table_find(&at->table, slot, hash);
        if (row != NULL) {
            bytes += row_table_charge(&at->table, row);
            row_table_mark(&at->table, row, ROW_FREE);
        }
        lock_drop(&at->table.lock);
        index_wake(at);
    }
    return bytes;
}

static void
free_all(struct store *store)
{
    struct indexes *all = indexes_of(store);

    indexes_define(store, NULL, 0);
    while (all->dropped != NULL) {
        struct index *next = all->dropped->next_dropped;
        uint32_t budget = UINT32_MAX;

        if (follow_free_index(all->dropped, &budget)) all->dropped = next;
    }
    follow_free_prefixes(all->retired);
    follow_free_prefixes(all->expiring);
    row_draft_trim(&all->drafter, 0);
    store->index_hook = NULL;
    mem_free(all);
}

/* ---- definitions ---- */

/* Return NULL if the encoding is invalid. */
static struct index *
new_index(struct indexes *all, struct bytes encoding)
{
    struct schema *schema = schema_decode(encoding);
    struct store *store = all->store;
    struct index *index;

    if (schema == NULL) return NULL;
    index = mem_must_zero(sizeof(*index));
    index->schema = schema;
    index->all = all;
    row_table_init(&index->table, store, schema);
    index->reader.store = store;
    index->reader.schema = schema;
    index->reader.visit = follow_visit;
    index->reader.context = index;
    for (uint32_t slot = 0; slot < store->slot_count; slot++)
        index->whole.words[slot / 64] |= UINT64_C(1) << slot % 64;
    index->whole_count = store->slot_count;
    return index;
}

/* Sort a copy of the encodings, and leave out repetitions. */
static struct bytes *
sort_encodings(const struct bytes *encodings, uint32_t *count)
{
    struct bytes *sorted = mem_must_array(NULL, *count + 1, sizeof(*sorted));
    uint32_t kept = 0;

    for (uint32_t i = 0; i < *count; i++)
        sorted[i] = encodings[i];
    qsort(sorted, *count, sizeof(*sorted), words_compare);
    for (uint32_t i = 0; i < *count; i++)
        if (kept == 0 || !bytes_equal(sorted[kept - 1], sorted[i]))
            sorted[kept++] = sorted[i];
    *count = kept;
    return sorted;
}

/* Drop the indexes that are not listed, mark the encodings of the others, and
 * collect those in `kept`. Return their number. */
static uint32_t
drop_unlisted(struct indexes *all, const struct bytes *sorted, uint32_t count,
              bool *exists, struct index **kept)
{
    uint32_t kept_count = 0;
    struct index *index;

    for (struct index *_Atomic *link = &all->first; (index = *link) != NULL;) {
        const struct bytes *found =
            bsearch(&index->schema->encoding, sorted, count, sizeof(*sorted),
                    words_compare);

        if (found != NULL) {
            exists[found - sorted] = true;
            kept[kept_count++] = index;
            link = &index->next;
            continue;
        }
        *link = index->next;
        index->is_dropped = true;
        index->next_dropped = all->dropped;
        all->dropped = index;
    }
    return kept_count;
}

static void
replace_prefixes(struct indexes *all, struct index *const *wanted,
                 uint32_t count)
{
    struct prefix_table *old = all->prefixes;

    all->prefixes = count > 0 ? prefix_table_new(wanted, count) : NULL;
    all->store->has_indexes = count > 0;
    if (old == NULL) return;
    old->next_retired = all->retired;
    all->retired = old;
    all->has_work = true;
}

static void
redefine(struct indexes *all, const struct bytes *sorted, uint32_t count)
{
    const struct index *dropped = all->dropped;
    struct index **wanted =
        mem_must_array(NULL, count + 1, sizeof(struct index *));
    bool *exists = mem_must_zero(count + 1);
    uint32_t kept = drop_unlisted(all, sorted, count, exists, wanted);
    uint32_t total = kept;

    for (uint32_t i = 0; i < count; i++) {
        if (exists[i]) continue;
        wanted[total] = new_index(all, sorted[i]);
        total += wanted[total] != NULL;
    }
    if (total > kept || all->dropped != dropped)
        replace_prefixes(all, wanted, total);
    /* Only now may a walk begin. It must not pass a write without hooks. */
    for (uint32_t i = kept; i < total; i++) {
        wanted[i]->next = all->first;
        all->first = wanted[i];
        index_wake(wanted[i]);
    }
    mem_free(exists);
    mem_free(wanted);
}

void
indexes_define(struct store *store, const struct bytes *encodings,
               uint32_t count)
{
    struct indexes *all = indexes_of(store);
    struct bytes *sorted;

    if (all == NULL) {
        if (count == 0) return;
        all = mem_must_zero(sizeof(*all));
        all->hook = (struct index_hook){changed, evicted, free_all};
        all->store = store;
        store->index_hook = &all->hook;
    }
    sorted = sort_encodings(encodings, &count);
    lock_take(&all->lock);
    redefine(all, sorted, count);
    lock_drop(&all->lock);
    mem_free(sorted);
}

/* ---- upkeep ---- */

static void
tick_index(struct index *index)
{
    index->is_resting = false;
    if (index->table.counts[ROW_TAKEN] == 0) {
        index->pause_ticks = index->waited_ticks = 0;
    } else if (index->waited_ticks++ >= index->pause_ticks) {
        index->waited_ticks = 0;
        index->pause_ticks =
            (uint32_t)min_u64(2 * index->pause_ticks + 1, PAUSE_TICKS_MAX);
        index->must_retry = true;
    }
    if (index->must_retry || index->whole_count > 0) index_wake(index);
}

void
indexes_tick(struct store *store)
{
    struct indexes *all = indexes_of(store);

    if (all == NULL) return;
    lock_take(&all->lock);
    for (struct index *index = all->first; index; index = index->next) {
        lock_take(&index->table.lock);
        tick_index(index);
        lock_drop(&index->table.lock);
    }
    if (all->dropped != NULL) all->has_work = true;
    lock_drop(&all->lock);
}

static void
add_stats(struct index_stats *stats, const struct index *index)
{
    const uint64_t *counts = index->table.counts;

    stats->indexes++;
    stats->rows += row_table_count(&index->table) - counts[ROW_GONE];
    stats->bytes += index->table.bytes;
    stats->pending_keys +=
        counts[ROW_GONE] + counts[ROW_DUE] + counts[ROW_TAKEN];
    if (index->lacks_memory) {
        stats->unindexed_slots += index->whole_count;
    } else {
        stats->pending_slots += max_u64(index->whole_count, index->backlog > 0);
    }
}

struct index_stats
indexes_stats(const struct store *store, struct bytes encoding)
{
    struct indexes *all = indexes_of(store);
    struct index_stats stats = {0};

    if (all == NULL) return stats;
    lock_take(&all->lock);
    for (struct index *index = all->first; index; index = index->next) {
        if (encoding.size > 0 &&
            !bytes_equal(index->schema->encoding, encoding))
            continue;
        lock_take(&index->table.lock);
        add_stats(&stats, index);
        lock_drop(&index->table.lock);
    }
    lock_drop(&all->lock);
    return stats;
}
