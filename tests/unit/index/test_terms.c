/*
 * The maps of terms: a word's cost follows its documents, its counts are exact
 * in several groups, and dead postings neither match nor pile up. A cost is the
 * budget that a scan spends, so no clock is read.
 */
#include "bus/wire.h"
#include "indexed.h"
#include "storage/query/tally.h"
#include "support/case.h"

enum { MANY = 40000, MB = 1024 * 1024 }; /* documents, in three groups */

struct library {
    struct store *store;
    struct schema *schema;
};

struct outcome {
    uint64_t total, cost;
    uint64_t documents, length; /* with a tally; `total` is then its sum */
};

static struct library
library_new(void)
{
    struct library library = {make_store(64, true),
                              schema_of("PREFIX 1 d: SCHEMA t TAG x TEXT")};

    indexes_define(library.store, &library.schema->encoding, 1);
    follow_all(library.store);
    return library;
}

static void
library_free(struct library *library)
{
    cr_assert(rows_ok(library->store));
    store_free(library->store);
    schema_free(library->schema);
}

static struct store_key
key_at(const struct library *library, uint32_t number, char name[NAME_BYTES])
{
    (void)snprintf(name, NAME_BYTES, "d:%u", number);
    return store_key(library->store, 0, bytes_str(name));
}

static void
put_words(struct library *library, uint32_t number, const char *text)
{
    char name[NAME_BYTES], tag[NAME_BYTES];
    struct store_key key = key_at(library, number, name);
    struct collection_edit edit;
    struct collection *hash;

    cr_assert(store_make_room(library->store, strlen(text), WALL) == ERR_OK);
    hash = edit_begin(&edit, library->store, &key, TYPE_HASH, WALL);
    (void)snprintf(tag, sizeof(tag), "t%u", number / 5);
    put_field(hash, "t", bytes_str(tag), 0);
    put_field(hash, "x", bytes_str(text), 0);
    edit_commit(&edit, library->store);
}

/* Each has two words, and every fourth is "kept". */
static void
put_many(struct library *library, uint32_t first, uint32_t end)
{
    for (uint32_t i = first; i < end; i++)
        put_words(library, i,
                  i < 5 && i % 4 > 0 ? "common rare"
                  : i % 4 == 0       ? "common kept"
                                     : "common lost");
    follow_all(library->store);
}

static struct scan_request
request_for(const struct library *library, const char *text, bool counts)
{
    static const float vector[1];

    return (struct scan_request){
        .store = library->store,
        .query = query_of(library->store, library->schema, text, "", vector, 1),
        .counts = counts};
}

static struct outcome
finish(const struct scan_request *request, struct scan *scan)
{
    uint32_t budget = UINT32_MAX;
    struct outcome outcome = {0};
    struct buf tally = {0};

    cr_assert(scan_step(scan, &budget, WALL) == INDEX_DONE &&
              scan_failure(scan) == SCAN_OK);
    outcome.cost = UINT32_MAX - budget;
    outcome.total = scan_total(scan);
    if (request->counts) {
        struct wire_reader in;

        tally_write(request->query, &tally);
        in = wire_reader(buf_bytes(&tally));
        outcome.documents = wire_u64(&in);
        outcome.length = wire_u64(&in);
        while (!wire_is_done(&in))
            outcome.total += wire_u64(&in);
    }
    buf_deinit(&tally);
    scan_free(scan);
    query_free(request->query);
    return outcome;
}

static struct outcome
search(const struct library *library, const char *text, bool counts,
       const struct slot_bitmap *slots)
{
    struct scan_request request = request_for(library, text, counts);

    request.slots = slots;
    return finish(&request, scan_begin(&request));
}

/* The first search after a write has to look at its block. */
static uint64_t
ranked_cost(const struct library *library, const char *text,
            const struct slot_bitmap *slots)
{
    (void)search(library, text, false, slots);
    return search(library, text, true, slots).cost +
           search(library, text, false, slots).cost;
}

CASE(terms, a_word_costs_what_its_documents_do)
{
    static const struct slot_bitmap half = {{UINT32_MAX}};
    struct library library = library_new();
    uint64_t small;

    put_many(&library, 0, MANY / 10);
    small = ranked_cost(&library, "rare", NULL);
    put_many(&library, MANY / 10, MANY);
    cr_assert(search(&library, "rare", false, NULL).total == 3);
    cr_assert(ranked_cost(&library, "rare", NULL) < 2 * small);
    cr_assert(ranked_cost(&library, "rare", &half) < 2 * small);
    cr_assert(ranked_cost(&library, "@t:{t7}", NULL) < 2 * small);
    cr_assert(ranked_cost(&library, "@t:{t7} common", NULL) < 5 * MANY);
    cr_assert(search(&library, "@t:{t7} common", true, NULL).total == 5 + MANY);
    library_free(&library);
}

CASE(terms, counts_follow_the_slots_and_expiry)
{
    static const struct slot_bitmap half = {{UINT32_MAX}};
    struct library library = library_new();
    uint64_t counts[2] = {0};

    put_many(&library, 0, MANY / 2);
    for (uint32_t i = 0; i < MANY / 2; i++) {
        char name[NAME_BYTES];
        struct store_key key = key_at(&library, i, name);

        if (i % 100 == 0) {
            cr_assert(store_get(library.store, &key, STORE_TOUCH, WALL) !=
                      NULL);
            (void)!store_set_expiry(library.store, &key, WALL - 1, WALL - 9);
        } else {
            counts[0]++;
            counts[1] += index_has_slot(&half, key.slot);
        }
    }
    follow_all(library.store);
    for (uint32_t round = 0; round < 4; round++) {
        uint64_t count = counts[round / 2];
        struct scan_request request = request_for(&library, "common", true);
        struct outcome late;
        struct scan *scan;
        uint32_t budget = UINT32_MAX;

        /* The summaries are made while no key has expired. */
        request.slots = round < 2 ? NULL : &half;
        scan = scan_begin(&request);
        cr_assert(scan_step(scan, &budget, WALL - 5) == INDEX_DONE);
        cr_assert(finish(&request, scan).total > count);
        late = search(&library, "common", true, request.slots);
        cr_assert(late.total == count && late.documents == count &&
                  late.length == 2 * count);
    }
    library_free(&library);
}

/* The deletions retire whole groups, and the new keys reuse their numbers. */
CASE(terms, paused_scans_meet_each_document_once_while_rows_move)
{
    enum { SCANS = 16, EACH = MANY / SCANS };
    struct library library = library_new();
    struct scan_request requests[SCANS];
    struct scan *scans[SCANS];

    put_many(&library, 0, MANY);
    for (uint32_t n = 0; n < SCANS; n++) {
        uint32_t budget = 3000 + 4000 * n;

        cr_assert(search(&library, "kept", n % 2, NULL).total == MANY / 4);
        requests[n] = request_for(&library, "kept", n % 2);
        scans[n] = scan_begin(&requests[n]);
        (void)scan_step(scans[n], &budget, WALL);
        for (uint32_t i = n * EACH; i < (n + 1) * EACH; i++) {
            char name[NAME_BYTES];
            struct store_key key = key_at(&library, i, name);

            if (i % 4 > 0) cr_assert(store_delete(library.store, &key, WALL));
            if (i % 200 == 0) put_words(&library, i, "kept again");
        }
        follow_all(library.store);
    }
    for (uint32_t i = MANY; i < MANY + MANY / 4; i++)
        put_words(&library, i, "new");
    follow_all(library.store);
    cr_assert(search(&library, "new", false, NULL).total == MANY / 4);
    for (uint32_t n = 0; n < SCANS; n++)
        cr_assert(finish(&requests[n], scans[n]).total == MANY / 4, "%u", n);
    library_free(&library);
}

/* Its dead postings are too few to cause a rebuild before generations wrap. */
CASE(terms, a_row_that_is_rewritten_often_never_regains_a_word)
{
    struct library library = library_new();

    put_many(&library, 0, MANY / 2);
    put_words(&library, 0, "first");
    follow_all(library.store);
    for (uint32_t i = 0; i < 2100; i++) {
        put_words(&library, 0, i % 2 ? "odd" : "even");
        follow_all(library.store);
        cr_assert(stats_of(library.store).pending_keys == 0);
        cr_assert(search(&library, "first", false, NULL).total == 0, "%u", i);
    }
    cr_assert(search(&library, "odd", true, NULL).total == 1);
    library_free(&library);
}

CASE(terms, a_full_cache_of_texts_stays_level)
{
    uint64_t least = UINT64_MAX, most = 0, heap = mem_live_bytes();
    struct library library = library_new();
    struct rng rng = {1};
    struct buf text = {0};

    store_limit(library.store, 4 * MB, POLICY_ALLKEYS_LRU);
    for (uint32_t i = 0; i < 12000; i++) {
        uint64_t keys = store_count(library.store, 0);

        text.used = 0;
        for (uint32_t n = 0; n < 60; n++)
            buf_must_printf(&text, "w%u ", (unsigned)rng_below(&rng, 2000));
        buf_must_printf(&text, "all once%u only%u%c", i, i, 0);
        put_words(&library, i, text.data);
        if (i % 20 == 0) follow_all(library.store);
        if (i < 6000 || i % 100 > 0) continue;
        least = min_u64(least, keys);
        most = max_u64(most, keys);
        cr_assert(mem_live_bytes() - heap < 5 * MB);
        cr_assert(search(&library, "all", true, NULL).total ==
                  store_count(library.store, 0));
    }
    cr_assert(least > most - most / 16, "%d to %d keys", (int)least, (int)most);
    cr_assert(stats_of(library.store).bytes < most * (200 + 64 * 6));
    buf_deinit(&text);
    library_free(&library);
}
