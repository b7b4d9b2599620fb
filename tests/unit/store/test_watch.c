/* WATCH of absent keys, and the table of removals behind it. */
#include "base/memory.h"
#include "base/rng.h"
#include "ring.h"
#include "storage/store/entry.h"
#include "storage/store/entry_copy.h"
#include "storage/store/lookup.h"
#include "storage/store/merge/provisional.h"
#include "storage/store/removals.h"
#include "storage/store/watch.h"
#include "support/case.h"

#include <stdio.h>

static void
create_and_delete(struct store *store, const char *name)
{
    struct store_key key = make_key(store, 0, name);

    put_text(store, name, "v", WALL);
    cr_assert(store_delete(store, &key, WALL));
}

static void
overflow_the_table(struct store *store)
{
    char name[16];

    for (uint32_t i = 0; i < 30000; i++) {
        (void)snprintf(name, sizeof(name), "%u", i);
        create_and_delete(store, name);
    }
}

CASE(watch, only_the_watched_key_counts_however_many_others_go)
{
    struct store *store = make_store(1, true);
    struct store_key key = make_key(store, 0, "k");
    struct watch_token token = store_watch_token(store, &key, WALL);

    overflow_the_table(store);
    cr_expect(!store_has_changed(store, &key, token, WALL));
    create_and_delete(store, "k");
    overflow_the_table(store);
    (void)store_watch_token(store, &key, WALL);
    cr_expect(store_has_changed(store, &key, token, WALL));
    store_free(store);
}

CASE(watch, a_write_that_is_undone_is_no_change)
{
    struct store *store = make_store(1, true);
    struct store_key key = make_key(store, 0, "k");
    struct watch_token token = store_watch_token(store, &key, WALL);
    struct entry_copy copy = {0};

    for (int is_written = 0; is_written < 2; is_written++) {
        create_and_delete(store, is_written ? "k" : "other");
        cr_assert(entry_copy_make(&copy, store, &key, COPY_TO_UNDO));
        create_and_delete(store, "k");
        entry_copy_put(&copy, store, &key);
        cr_expect(store_has_changed(store, &key, token, WALL) == is_written);
    }
    entry_copy_deinit(&copy);
    store_free(store);
}

CASE(watch, a_token_works_in_any_year)
{
    const int64_t year_ms = INT64_C(365) * 86400 * 1000;
    struct store *store = make_store(1, true);
    struct store_key key = make_key(store, 0, "k");

    for (int64_t wall = WALL; wall < WALL + 60 * year_ms; wall += year_ms) {
        struct watch_token token = store_watch_token(store, &key, wall);

        cr_assert(!store_has_changed(store, &key, token, wall));
        put_text(store, "k", "v", wall);
        cr_assert(store_delete(store, &key, wall));
        cr_assert(store_has_changed(store, &key, token, wall));
    }
    store_free(store);
}

/* All keys share a bucket. */
CASE(watch, no_answer_is_too_low_in_full_or_merged_tables)
{
    enum { TABLES = 2, SLOTS = 4, KEYS = 6 };
    struct removals *tables[] = {removals_new(SLOTS), removals_new(SLOTS)};
    struct removals *merged = removals_new(SLOTS);
    uint64_t last[TABLES][SLOTS][KEYS] = {0};
    struct buf bytes = {0};
    struct rng rng = {1};

    for (uint32_t step = 0; step < 3000; step++) {
        uint32_t slot = (uint32_t)rng_below(&rng, SLOTS);
        uint64_t key = rng_below(&rng, KEYS), hash = (key + 1) << 40;
        uint64_t stamp = step + rng_below(&rng, 50);
        uint64_t *known = &last[step % TABLES][slot][key];
        struct removals *table = tables[step % TABLES];

        cr_assert(removals_last(table, slot, hash) >= *known);
        cr_assert(removals_last_merged(merged, slot, hash) >= *known);
        cr_assert(removals_last_merged(merged, REMOVALS_ANY_SLOT, hash) >=
                  *known);
        if (rng_below(&rng, 3) == 0) {
            removals_pin(table, slot, hash);
        } else {
            removals_add(table, slot, hash, stamp);
            *known = max_u64(*known, stamp);
        }
        bytes.used = 0;
        removals_encode(table, &bytes);
        cr_assert(removals_merge(merged, buf_bytes(&bytes)));
    }
    cr_expect(!removals_merge(merged, bytes_of(bytes.data, bytes.used - 1)));
    buf_deinit(&bytes);
    mem_free(tables[0]);
    mem_free(tables[1]);
    mem_free(merged);
}

CASE(watch, a_late_tombstone_does_not_hide_a_write)
{
    struct store *store = ring_store(1, 1);
    struct store_key key = make_key(store, 0, "k");
    struct draft late = {
        .is_tombstone = true,
        .stamp = stamp_marked(stamp_next(STAMP_NEVER, WALL - 10, 2), true)};
    struct entry_copy copy = {0};
    struct watch_token token;
    struct found found;

    put_text(store, "other", "v", WALL);
    token = store_watch_token(store, &key, WALL);
    create_and_delete(store, "k");
    found = lookup_key(store, &key);
    entry_drop(store, &found, place_object(found.place), key.hash, WALL);
    found = lookup_key(store, &key);
    entry_seal(store, &found, &key, entry_put(store, &found, &key, &late));
    cr_expect(store_has_changed(store, &key, token, WALL));
    cr_assert(entry_copy_make(&copy, store, &key, COPY_TO_UNDO));
    create_and_delete(store, "k");
    entry_copy_put(&copy, store, &key);
    cr_expect(store_has_changed(store, &key, token, WALL));
    entry_copy_deinit(&copy);
    store_free(store);
}

CASE(watch, a_repair_may_skip_a_write_that_was_flushed)
{
    struct store *store = ring_store(1, 1);
    struct store_key key = make_key(store, 0, "k");
    struct watch_token token = store_watch_token(store, &key, WALL);

    store_raise_floor(store, 0, 0, stamp_next(STAMP_NEVER, WALL + 1, 2), WALL);
    watch_note_repair(store, 0);
    cr_expect(store_has_changed(store, &key, token, WALL));
    token = store_watch_token(store, &key, WALL);
    cr_expect(!store_has_changed(store, &key, token, WALL));
    store_free(store);
}

/* Each renewal has its own millisecond, or its stamp could look provisional. */
CASE(watch, renewing_a_tombstone_is_no_change_and_hides_none)
{
    enum { NOTHING, DELETED, EXPIRED, FLUSHED, LATE, KINDS };

    for (int kind = NOTHING; kind < KINDS; kind++) {
        struct store *store = ring_store(1, 1);
        struct store_key key = make_key(store, 0, "k");
        struct cell late = {
            .oldest = stamp_marked(stamp_next(STAMP_NEVER, WALL + 1, 2), true),
            .key = key};
        struct watch_token token;

        create_and_delete(store, "k");
        token = store_watch_token(store, &key, WALL);
        cr_assert(!store_delete(store, &key, WALL + 1));
        if (kind == DELETED) create_and_delete(store, "k");
        if (kind == EXPIRED || kind == FLUSHED) put_text(store, "k", "v", WALL);
        if (kind == EXPIRED)
            cr_assert(store_set_expiry(store, &key, WALL + 1, WALL) == ERR_OK);
        if (kind == FLUSHED) store_flush(store, -1, false, WALL);
        cr_assert(!store_delete(store, &key, WALL + 5));
        record_begin(&late.record, RECORD_VALUE, 0, key.name, late.oldest);
        late.record.value = BYTES_LIT("v");
        if (kind == LATE)
            cr_assert(
                cell_join_at_primary(store, &late, STAMP_NEVER, WALL + 5));
        cr_assert(!store_delete(store, &key, WALL + 6));
        cr_expect(store_has_changed(store, &key, token, WALL + 6) ==
                      (kind != NOTHING),
                  "kind %d", kind);
        store_free(store);
    }
}
