/*
 * Dictionaries, on values that shrink with nothing else.
 */
#include "base/err.h"
#include "base/memory.h"
#include "ring.h"
#include "storage/object/codec.h"
#include "storage/persist/journal.h"
#include "storage/persist/recovery.h"
#include "storage/store/compression/compression.h"
#include "storage/store/compression/flood.h"
#include "storage/store/compression/training.h"
#include "storage/store/entry_copy.h"
#include "storage/store/overwrite.h"
#include "storage/store/replicate.h"
#include "storage/store/state.h"
#include "support/disk.h"
#include "support/plain.h"
#include "system/os/threads/chore.h"

#include <pthread.h>

enum {
    SLOTS = 64,
    WORDS = 100,
    KIND_VALUES = 6000,
    SOME = 1200,      /* values, enough for a dictionary */
    RANDOM = 1000000, /* values from here on have nothing in common */
    LIMIT = 10 * 1024 * 1024,
    WRITERS = 3,
};

static struct plain tally;

#define CHECK(condition) PLAIN_CHECK(&tally, condition, "in %s", __func__)

static struct bytes
text_of(uint32_t number, uint64_t out[WORDS])
{
    struct rng own = {number}, kind = {~(uint64_t)(number / KIND_VALUES)};

    for (uint32_t i = 0; i < WORDS; i++)
        out[i] = rng_next(i % 10 == 0 || number >= RANDOM ? &own : &kind);
    return bytes_of(out, WORDS * sizeof(*out));
}

static struct store_key
numbered_key(const struct store *store, const uint32_t *number)
{
    return store_key(store, *number % 2, bytes_of(number, sizeof(*number)));
}

static bool
writes(struct store *store, uint32_t first, uint32_t count)
{
    uint64_t text[WORDS];
    int err = ERR_OK;

    for (uint32_t i = first; i < first + count && err == ERR_OK; i++) {
        struct store_key key = numbered_key(store, &i);

        if (store_make_room(store, sizeof(text), WALL) != ERR_OK) return false;
        store_lock(store, key.slot);
        err = store_put_plain(store, &key, text_of(i, text), WALL);
        store_unlock(store, key.slot);
    }
    return err == ERR_OK;
}

/* Abort if a value is wrong. */
static uint32_t
count_readable(struct store *store, uint32_t first, uint32_t count)
{
    uint64_t text[WORDS];
    uint32_t readable = 0;

    for (uint32_t i = first; i < first + count; i++) {
        struct store_key key = numbered_key(store, &i);
        const struct object *object;

        store_lock(store, key.slot);
        object = store_get(store, &key, STORE_NO_TOUCH, WALL);
        if (object != NULL && object_is_readable(object)) {
            ASSERT(bytes_equal(object_value(object), text_of(i, text)));
            readable++;
        }
        store_unlock(store, key.slot);
    }
    return readable;
}

static const struct object *
stored(struct store *store, uint32_t number)
{
    struct store_key key = numbered_key(store, &number);

    return store_get(store, &key, STORE_HEAD | STORE_NO_TOUCH, WALL);
}

static void
tick(struct store *store, uint32_t times)
{
    while (times-- > 0)
        (void)store_tick(store, 0, 100, WALL);
}

static struct store *
learner(uint64_t limit)
{
    struct store *store = ring_store(SLOTS, 1);

    store_compress_cold(store, true);
    store_limit(store, limit, POLICY_NOEVICTION);
    training_start(store, NULL, NULL);
    return store;
}

/* It compresses on arrival. */
static struct store *
tight_learner(void)
{
    struct store *store = learner(100 * (uint64_t)LIMIT);

    compression_expect(store, 51 * (uint64_t)LIMIT);
    return store;
}

/* A dictionary that stays has a leaked reference. */
static void
finish(struct store *store)
{
    CHECK(store_ok(store));
    store_flush(store, -1, false, WALL);
    tick(store, 110);
    CHECK(training_counts(store).kept == 0);
    CHECK(store->compression.saved_bytes == 0);
    store_free(store);
    CHECK(mem_live_count() == 0);
}

static void
changing_kinds_fit_without_a_tick(void)
{
    struct store *store = learner(LIMIT);

    CHECK(writes(store, 0, 6 * KIND_VALUES));
    CHECK(count_readable(store, 0, 6 * KIND_VALUES) == 6 * KIND_VALUES);
    finish(store);
}

/* Write values that LZ4 halves, and the dictionary shrinks to a tenth. Return
 * how many of them have only LZ4. */
static uint32_t
flood_ticks(struct store *store, uint32_t *next, uint32_t ticks,
            bool is_saturated)
{
    enum { TICK_VALUES = 500 };
    uint32_t cheap = 0;

    for (uint32_t i = 0; i < ticks * TICK_VALUES; i++, ++*next) {
        struct store_key key = numbered_key(store, next);
        uint64_t text[2 * WORDS] = {0};

        (void)text_of(*next % KIND_VALUES, text);
        ASSERT(store_make_room(store, sizeof(text), WALL) == ERR_OK);
        store_lock(store, key.slot);
        ASSERT(store_put_plain(store, &key, bytes_of(text, sizeof(text)),
                               WALL) == ERR_OK);
        store_unlock(store, key.slot);
        cheap += codec_is_used(stored(store, *next)) &&
                 codec_dictionary(stored(store, *next)) == 0;
        if ((i + 1) % TICK_VALUES > 0) continue;
        flood_tick(store, is_saturated);
        tick(store, 1);
    }
    return cheap;
}

static uint32_t
count_lz4(struct store *store, uint32_t end)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < end; i++) {
        const struct object *object = stored(store, i);

        count += object != NULL && codec_is_used(object) &&
                 codec_dictionary(object) == 0;
    }
    return count;
}

static void
only_a_saturated_and_full_cache_uses_lz4(bool ends_with_refusal)
{
    struct store *store = learner(LIMIT / 2);
    uint32_t next = 0;

    store_limit(store, LIMIT / 2, POLICY_ALLKEYS_LRU);
    (void)flood_ticks(store, &next, 10, false); /* it gets a dictionary */
    CHECK(flood_ticks(store, &next, 5, true) == 0 && store->evicted == 0);
    while (store->evicted == 0)
        CHECK(flood_ticks(store, &next, 1, false) == 0);
    CHECK(flood_ticks(store, &next, 3, false) == 0);
    CHECK(flood_ticks(store, &next, 5, true) >= 1500);
    CHECK(count_lz4(store, next) > 100);
    if (ends_with_refusal) {
        store_limit(store, LIMIT / 2, POLICY_NOEVICTION);
        CHECK(!writes(store, RANDOM, LIMIT));
    } else {
        (void)flood_ticks(store, &next, 10, false);
        CHECK(flood_ticks(store, &next, 1, false) == 0);
        tick(store, 200);
    }
    CHECK(count_lz4(store, next) == 0);
    finish(store);
}

static void
an_owner_lends_only_spare_memory_to_a_flood(void)
{
    struct store *store = learner(LIMIT);
    uint32_t next = 0, cheap = 0;
    uint64_t evicted;

    store_limit(store, LIMIT, POLICY_ALLKEYS_LRU);
    compression_expect(store, LIMIT / 2);
    (void)flood_ticks(store, &next, 4, false);
    for (uint32_t i = 0; i < 3; i++) {
        store_count_drops(store, 0, 10); /* a refill, beside few evictions */
        CHECK(flood_ticks(store, &next, 1, true) == 0);
    }
    for (uint32_t i = 0; i < 15; i++) {
        store_count_drops(store, 0, 500);
        cheap += flood_ticks(store, &next, 1, false);
    }
    CHECK(cheap >= 1000 && flood_ticks(store, &next, 1, false) == 0);
    for (evicted = store->evicted; store->evicted == evicted;)
        CHECK(writes(store, RANDOM + next++, 1));
    CHECK(count_lz4(store, next) == 0);
    finish(store);
}

/* Each kind leaves one value, in a store that is above 7/8 of its limit. */
static void
old_values_do_not_use_up_the_numbers(void)
{
    enum { VALUES = 100, KINDS = 2 * DICTIONARY_NUMBERS };
    struct store *store = tight_learner();

    compression_expect(store, 90 * (uint64_t)LIMIT);
    training_force(store);
    for (uint32_t kind = 0; kind < KINDS; kind++) {
        uint32_t first = kind * KIND_VALUES;

        CHECK(writes(store, first, VALUES));
        for (uint32_t i = first; i < first + VALUES - 1; i++) {
            struct store_key key = numbered_key(store, &i);

            CHECK(store_delete(store, &key, WALL));
        }
        tick(store, 20);
    }
    CHECK(training_counts(store).added >= KINDS);
    CHECK(training_counts(store).kept < DICTIONARY_NUMBERS * 3 / 4);
    finish(store);
}

static void
saved_memory_returns_to_the_system(void)
{
    struct store *store = learner(0);

    CHECK(writes(store, 0, 2 * KIND_VALUES));
    CHECK(training_counts(store).added == 0);
    tick(store, 200);
    CHECK(heap_taken_bytes(store->heap) + heap_idle_bytes(store->heap) <
          LIMIT * 6 / 10);
    finish(store);
}

static uint32_t
count_wanted(struct store *store)
{
    uint32_t wanted = 0;

    for (uint32_t i = RANDOM; i < RANDOM + SOME; i++)
        wanted += training_wants(store, stored(store, i),
                                 object_value(stored(store, i)));
    return wanted;
}

static void
random_values_are_only_probed(void)
{
    struct store *store = tight_learner();

    CHECK(writes(store, RANDOM, 2 * SOME));
    CHECK(count_wanted(store) > 0 && count_wanted(store) < SOME / 20);
    CHECK(training_counts(store).added == 0);
    for (uint32_t i = 0; i < 40 && training_counts(store).added == 0; i++)
        CHECK(writes(store, 0, KIND_VALUES));
    CHECK(training_counts(store).added > 0);
    finish(store);
}

static uint32_t
forbid(const void *self, struct bytes name)
{
    (void)self;
    (void)name;
    return STORE_RULE_UNCOMPRESSED;
}

static void
hashes_that_shrink_do_not_keep_random_strings_tried(void)
{
    struct store *store = tight_learner();
    uint64_t copy[2 * WORDS];
    struct object *hash = (void *)copy;

    CHECK(writes(store, RANDOM, 2 * SOME));
    memcpy(copy, stored(store, RANDOM), object_bytes(stored(store, RANDOM)));
    hash->flags |= FORM_INLINE;
    for (uint32_t i = 0; i < 10; i++)
        training_note(store, hash, sizeof(copy) / 3);
    CHECK(count_wanted(store) == SOME); /* by a loader, as in release 0.8 */
    compression_expect(store, 0);
    CHECK(count_wanted(store) < SOME / 20);
    finish(store);
}

static void
lz4_is_tried_first_only_where_it_suffices(void)
{
    struct store *store = tight_learner();
    uint32_t expected = 0;

    CHECK(writes(store, RANDOM, SOME));
    CHECK(training_expects_lz4(store, stored(store, RANDOM)));
    for (uint32_t i = RANDOM; i < RANDOM + SOME; i++) {
        expected += training_expects_lz4(store, stored(store, i));
        training_note_lz4(store, stored(store, i), false);
    }
    CHECK(expected > SOME / 32 && expected < SOME / 8);
    for (uint32_t i = 0; i < 8; i++)
        training_note_lz4(store, stored(store, RANDOM), true);
    CHECK(training_expects_lz4(store, stored(store, RANDOM)));
    finish(store);
}

static void
nothing_is_learned_without_permission(void)
{
    struct store *store = tight_learner();

    store_compress_cold(store, false);
    CHECK(writes(store, 0, SOME));
    store_compress_cold(store, true);
    store_set_rules(store, &(struct store_rules){forbid, NULL});
    CHECK(writes(store, 0, SOME));
    tick(store, 20);
    CHECK(training_counts(store).added == 0);
    finish(store);
}

static void
a_flush_replaces_what_was_learned_from_it(void)
{
    struct store *store = tight_learner();

    CHECK(writes(store, 0, 2 * SOME));
    store_flush(store, 2, false, WALL);
    tick(store, 30);
    CHECK(training_counts(store).added == 1);
    store_flush(store, 1, false, WALL);
    tick(store, 30);
    CHECK(training_counts(store).added == 2 &&
          training_counts(store).kept == 1);
    CHECK(count_readable(store, 0, 2 * SOME) == SOME);
    CHECK(codec_is_used(stored(store, 0)));
    finish(store);
}

static void
an_undo_copy_keeps_its_dictionary(void)
{
    struct store *store = tight_learner();
    uint32_t number = SOME - 1;
    struct store_key key = numbered_key(store, &number);
    struct entry_copy copy = {0};

    CHECK(writes(store, 0, SOME) && codec_is_used(stored(store, number)));
    CHECK(entry_copy_make(&copy, store, &key, COPY_TO_RESTORE));
    dictionaries_withdraw(store->compression.dictionaries, 1);
    tick(store, 30);
    entry_copy_put(&copy, store, &key);
    entry_copy_deinit(&copy);
    CHECK(count_readable(store, number, 1) == 1);
    finish(store);
}

static void
damage_gives_no_wrong_value(bool is_read_first)
{
    struct store *store = tight_learner();
    uint32_t readable;

    CHECK(writes(store, 0, SOME));
    if (!is_read_first) tick(store, 30);
    dictionaries_damage(store->compression.dictionaries);
    if (is_read_first) {
        CHECK(count_readable(store, SOME - 1, 1) == 0);
    } else {
        tick(store, DICTIONARY_NUMBERS);
    }
    CHECK(dictionaries_current(store->compression.dictionaries) == 0);
    readable = count_readable(store, 0, SOME);
    for (uint32_t slot = 0; slot < SLOTS; slot++)
        (void)store_scrub_slot(store, slot, NULL);
    CHECK(store_count(store, 0) + store_count(store, 1) == readable);
    tick(store, 1);
    CHECK(training_counts(store).damaged == 1);
    CHECK(writes(store, 0, SOME) && codec_is_used(stored(store, SOME - 1)));
    CHECK(count_readable(store, 0, SOME) == SOME);
    finish(store);
}

static void
replay(void *store, const struct log_reader *reader,
       const struct log_frame *frame)
{
    recovery_apply(store, &(struct recovery){.parts = 1}, reader, frame, WALL);
}

static void
the_log_needs_no_dictionary(void)
{
    struct store *store = tight_learner(), *other = ring_store(SLOTS, 1);
    struct disk *disk = disk_new(1);
    struct log *log = disk_log(disk, 1024 * 1024, LOG_SYNC_EVERYSEC);
    uint32_t number = SOME - 1;
    struct store_key key = numbered_key(store, &number);

    CHECK(writes(store, 0, SOME) && codec_is_used(stored(store, number)));
    CHECK(compression_unlogged_bytes(store) == compression_saved_bytes(store));
    (void)disk_work(disk, log, 100000);
    journal_attach(store, log);
    overwrite_log_remains(store, key.slot, key.hash);
    journal_attach(store, NULL);
    recovery_begin(other, 1);
    disk_read(disk, &(struct disk_found){0}, replay, other);
    recovery_end(other);
    CHECK(count_readable(other, number, 1) == 1);
    store_free(other);
    log_free(log);
    disk_free(disk);
    finish(store);
}

/* ---- threads ---- */

struct race {
    struct store *store;
    uint64_t dictionaries; /* after which it ends */
    _Atomic uint32_t next, running;
};

static void *
rewrite(void *self)
{
    enum { BATCH = 20, KEYS = 200, KIND_BATCHES = 100, KINDS = 100 };
    struct race *race = self;

    while (training_counts(race->store).added < race->dictionaries) {
        uint32_t at = race->next++;
        uint32_t first =
            at / KIND_BATCHES % KINDS * KIND_VALUES + at * BATCH % KEYS;

        ASSERT(writes(race->store, first, BATCH));
        ASSERT(count_readable(race->store, first, BATCH) == BATCH);
    }
    race->running--;
    return NULL;
}

static void
train(void *store)
{
    training_run(store);
}

static void
wake(void *chore)
{
    chore_ask(chore);
}

static void
threads_write_while_dictionaries_change(bool is_forced)
{
    struct store *store = make_store(SLOTS, false);
    struct chore *trainer = chore_new(train, store);
    struct race race = {store, is_forced ? 2 * DICTIONARY_NUMBERS : 4, 0,
                        WRITERS};
    pthread_t threads[WRITERS];

    compression_force(store);
    training_start(store, wake, trainer);
    if (is_forced) training_force(store);
    for (uint32_t i = 0; i < WRITERS; i++)
        ASSERT(pthread_create(&threads[i], NULL, rewrite, &race) == 0);
    while (race.running > 0)
        tick(store, 1);
    for (uint32_t i = 0; i < WRITERS; i++)
        (void)pthread_join(threads[i], NULL);
    chore_free(trainer);
    finish(store);
}

int
main(void)
{
    PLAIN_CASE(&tally, changing_kinds_fit_without_a_tick());
    PLAIN_CASE(&tally, old_values_do_not_use_up_the_numbers());
    PLAIN_CASE(&tally, saved_memory_returns_to_the_system());
    PLAIN_CASE(&tally, random_values_are_only_probed());
    PLAIN_CASE(&tally, hashes_that_shrink_do_not_keep_random_strings_tried());
    PLAIN_CASE(&tally, lz4_is_tried_first_only_where_it_suffices());
    PLAIN_CASE(&tally, only_a_saturated_and_full_cache_uses_lz4(false));
    PLAIN_CASE(&tally, only_a_saturated_and_full_cache_uses_lz4(true));
    PLAIN_CASE(&tally, an_owner_lends_only_spare_memory_to_a_flood());
    PLAIN_CASE(&tally, nothing_is_learned_without_permission());
    PLAIN_CASE(&tally, a_flush_replaces_what_was_learned_from_it());
    PLAIN_CASE(&tally, an_undo_copy_keeps_its_dictionary());
    PLAIN_CASE(&tally, damage_gives_no_wrong_value(true));
    PLAIN_CASE(&tally, damage_gives_no_wrong_value(false));
    PLAIN_CASE(&tally, the_log_needs_no_dictionary());
    PLAIN_CASE(&tally, threads_write_while_dictionaries_change(false));
    PLAIN_CASE(&tally, threads_write_while_dictionaries_change(true));
    return plain_end(&tally);
}
