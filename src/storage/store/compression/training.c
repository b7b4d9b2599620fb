/*
 * Intervals count the bytes that were tried, not time. So a bulk load retrains
 * as early as a trickle does, and training stays a small part of the work.
 */
#include "storage/store/compression/training.h"

#include "base/memory.h"
#include "storage/object/codec.h"
#include "storage/store/compression/drift.h"
#include "storage/store/compression/plain.h"
#include "storage/store/compression/sample.h"

enum {
    NEW_BYTES = 384 * 1024, /* in a sample */
    CARRIED_BYTES = 448 * 1024,
    FORCED_VALUES = 12,
    GAIN_SHARE = 20, /* that a new dictionary must save */
    ROUTINE_BYTES_MIN = 2 * 1024 * 1024,
    ROUTINE_BYTES_MAX = 128 * 1024 * 1024,
    DRIFT_COST_BYTES = 16 * 1024 * 1024, /* earn one training after drift */
    DRIFT_BURST = 16,
    LAP_BYTES = 256 * 1024 * 1024,
    FLUSH_REST_TICKS = 100,
    REPLACE_TICKS = 600, /* for which a retired dictionary may stay current */
    RETIRED_MAX = 8,
    SIZE_CLASSES = 21,
    MISSES_VAIN = 3 * DRIFT_WINDOW, /* so that drift is noticed first */
    HIT_WORTH = 16,                 /* misses */
    MISSES_MAX = MISSES_VAIN + 4 * HIT_WORTH,
    PROBE_SHARE = 64,
    LZ4_VAIN = 16,
    LZ4_HIT_WORTH = 4,
    LZ4_PROBE_SHARE = 16,
};

static_assert(CODEC_VALUE_MAX >> SIZE_CLASSES == 0, "a class for each size");

enum phase { PHASE_SAMPLING, PHASE_TRAINING, PHASE_WATCHING };

/* Hashes that shrink say nothing about random strings of their size. */
enum kind { KIND_STRING, KIND_COLLECTION, KINDS };

/* What has lately become of the values of one size class and kind. */
struct outcomes {
    _Atomic uint32_t misses;     /* of the dictionary */
    _Atomic uint32_t lz4_misses; /* LZ4 alone was not enough */
    _Atomic bool has_shrunk;
};

struct training {
    void (*wake)(void *self);
    void *self;
    _Atomic uint64_t flushed; /* sources */
    _Atomic bool is_waiting;  /* for training_run() */
    bool is_forced;
    /* The rest changes under the lock. */
    _Atomic bool is_urgent;
    _Atomic uint32_t phase, ticks;
    struct outcomes classes[SIZE_CLASSES][KINDS];
    struct sample sample; /* in PHASE_TRAINING, the trainer's alone */
    struct lock lock;
    struct drift drift;
    bool has_drifted, has_dictionary;
    uint64_t watched_bytes, routine_bytes, debt_bytes;
    uint32_t rest_ticks, retired_ticks;
};

void
training_start(struct store *store, void (*wake)(void *self), void *self)
{
    struct training *training = mem_must_zero(sizeof(*training));

    ASSERT(store->compression.training == NULL);
    training->wake = wake;
    training->self = self;
    training->is_urgent = true;
    training->routine_bytes = ROUTINE_BYTES_MIN;
    store->compression.training = training;
    store->compression.dictionaries = dictionaries_new();
    store->compression.least_bytes =
        min_u64(store->compression.least_bytes, CODEC_DICTIONARY_VALUE_MIN);
}

void
training_force(struct store *store)
{
    store->compression.training->is_forced = true;
}

void
training_free(struct store *store)
{
    if (store->compression.training == NULL) return;
    sample_clear(&store->compression.training->sample);
    mem_free(store->compression.training);
    dictionaries_free(store->compression.dictionaries);
}

struct dictionary_counts
training_counts(const struct store *store)
{
    return store->compression.training != NULL
               ? dictionaries_count(store->compression.dictionaries)
               : (struct dictionary_counts){0};
}

static bool
has_free_number(const struct store *store)
{
    return training_counts(store).kept < DICTIONARY_NUMBERS - 1;
}

/* ---- training ---- */

/* A retired dictionary is no rival, since it has to go anyway. */
static bool
is_better(struct store *store, const struct dictionary *candidate)
{
    const struct sample *sample = &store->compression.training->sample;
    struct dictionaries *all = store->compression.dictionaries;
    uint32_t current = dictionaries_hold_current(all);
    uint64_t before = sample_measure(sample, all,
                                     dictionaries_is_retired(all, current)
                                         ? NULL
                                         : dictionaries_get(all, current));

    dictionaries_refer(all, current, -1);
    return sample_measure(sample, all, candidate) <
           before - before / GAIN_SHARE;
}

static void
adopt(struct store *store, struct dictionary *dictionary)
{
    struct training *training = store->compression.training;

    dictionaries_add(store->compression.dictionaries, dictionary);
    /* A few megabytes were compressed badly meanwhile. In a large store, that
     * is not worth making writers hurry the hand. */
    if (!training->has_dictionary || heap_taken_bytes(store->heap) < LAP_BYTES)
        plain_require_lap(store);
    training->has_dictionary = true;
    training->drift = (struct drift){0};
    for (uint32_t i = 0; i < SIZE_CLASSES * KINDS; i++)
        training->classes[i / KINDS][i % KINDS].misses = 0;
}

void
training_run(struct store *store)
{
    struct training *training = store->compression.training;
    struct dictionary *candidate = NULL;
    bool is_adopted;

    if (!atomic_exchange(&training->is_waiting, false)) return;
    ASSERT(training->phase == PHASE_TRAINING);
    if (has_free_number(store)) candidate = sample_train(&training->sample);
    is_adopted = candidate != NULL &&
                 (training->is_forced || is_better(store, candidate));
    if (!is_adopted) dictionary_free(candidate);
    if (training->is_forced || (!is_adopted && !training_has_use(store))) {
        sample_clear(&training->sample);
    } else {
        sample_carry_over(&training->sample, CARRIED_BYTES);
    }
    lock_take(&training->lock);
    if (is_adopted) adopt(store, candidate);
    training->is_urgent = false;
    training->phase = PHASE_WATCHING;
    lock_drop(&training->lock);
}

bool
training_is_pending(const struct store *store)
{
    const struct training *training = store->compression.training;

    return training != NULL && training->phase == PHASE_TRAINING;
}

/* ---- values ---- */

bool
training_has_use(const struct store *store)
{
    const struct training *training = store->compression.training;

    return training != NULL &&
           (training->phase == PHASE_SAMPLING ||
            dictionaries_current(store->compression.dictionaries) != 0);
}

static enum kind
kind_of(const struct object *object)
{
    return object_is_collection(object) ? KIND_COLLECTION : KIND_STRING;
}

static struct outcomes *
outcomes_of(struct training *training, struct bytes value, enum kind kind)
{
    return &training->classes[63 - __builtin_clzll(value.size | 1)][kind];
}

/* Dice without shared state, which fall differently in each lap. */
static bool
is_probe(const struct training *training, const struct object *object,
         struct bytes value, uint32_t share)
{
    uint64_t key_end;

    memcpy(&key_end, value.data - sizeof(key_end), sizeof(key_end));
    return hash_mix(key_end, object->stamp.bits + training->ticks) % share == 0;
}

/* Release 0.8 tried a value whenever the other kind shrank. A log that it has
 * filled must fit again. */
static bool
is_tried_for_loader(const struct store *store, const struct object *object,
                    struct bytes value)
{
    const struct outcomes *other = outcomes_of(
        store->compression.training, value,
        kind_of(object) == KIND_STRING ? KIND_COLLECTION : KIND_STRING);

    return store->compression.expected_bytes > 0 && other->has_shrunk &&
           other->misses < MISSES_VAIN;
}

bool
training_wants(const struct store *store, const struct object *object,
               struct bytes value)
{
    struct training *training = store->compression.training;

    if (training == NULL) return false;
    return outcomes_of(training, value, kind_of(object))->misses <
               MISSES_VAIN ||
           training->phase == PHASE_SAMPLING ||
           is_probe(training, object, value, PROBE_SHARE) ||
           is_tried_for_loader(store, object, value);
}

bool
training_expects_lz4(const struct store *store, const struct object *object)
{
    struct training *training = store->compression.training;
    struct bytes value = object_value(object);

    return outcomes_of(training, value, kind_of(object))->lz4_misses <
               LZ4_VAIN ||
           is_probe(training, object, value, LZ4_PROBE_SHARE);
}

/* Threads may race here, and lose a count. */
static void
count_outcome(_Atomic uint32_t *misses, bool is_hit, uint32_t hit_worth,
              uint32_t most)
{
    uint32_t before = *misses;
    uint32_t after = (uint32_t)(is_hit ? before - min_u64(before, hit_worth)
                                       : min_u64(before + 1, most));

    if (after != before) *misses = after;
}

void
training_note_lz4(struct store *store, const struct object *object,
                  bool is_enough)
{
    count_outcome(&outcomes_of(store->compression.training,
                               object_value(object), kind_of(object))
                       ->lz4_misses,
                  is_enough, LZ4_HIT_WORTH, 2 * LZ4_VAIN);
}

bool
training_is_urgent(const struct store *store)
{
    return store->compression.training->is_urgent;
}

static uint64_t
source_of(uint32_t db)
{
    return UINT64_C(1) << db % 64;
}

static void
begin_sample(struct training *training, bool is_urgent)
{
    training->has_drifted = false;
    training->watched_bytes = 0;
    training->is_urgent = is_urgent;
    training->phase = PHASE_SAMPLING;
}

static void
watch(struct training *training, const struct object *object, size_t encoded)
{
    struct bytes value = object_value(object);
    struct outcomes *outcomes = outcomes_of(training, value, kind_of(object));
    uint64_t bytes = min_u64(value.size, SAMPLE_PIECE_BYTES);

    count_outcome(&outcomes->misses, encoded > 0, HIT_WORTH, MISSES_MAX);
    if (encoded > 0 && !outcomes->has_shrunk) outcomes->has_shrunk = true;
    training->watched_bytes += bytes;
    training->debt_bytes -= min_u64(training->debt_bytes, bytes);
    training->has_drifted |=
        drift_note(&training->drift, value, encoded > 0 ? encoded : value.size);
    if (training->has_drifted &&
        training->debt_bytes / DRIFT_COST_BYTES < DRIFT_BURST) {
        training->debt_bytes += DRIFT_COST_BYTES;
        begin_sample(training, true);
    } else if (training->watched_bytes >= training->routine_bytes) {
        training->routine_bytes =
            min_u64(2 * training->routine_bytes, ROUTINE_BYTES_MAX);
        begin_sample(training, false);
    } else if (training->is_forced) {
        begin_sample(training, training->ticks % 4 == 0);
    }
}

/* A replay has no hand to make up for a late dictionary. Above maxmemory, keys
 * would be evicted meanwhile. */
static bool
cannot_wait(const struct store *store)
{
    uint64_t max_bytes = store->evictor.goal_bytes;

    return training_is_urgent(store) && max_bytes > 0 &&
           plain_used_bytes(store) > max_bytes;
}

void
training_note(struct store *store, const struct object *object, size_t encoded)
{
    struct training *training = store->compression.training;
    struct sample *sample = &training->sample;
    bool is_complete = false;

    if (!lock_try(&training->lock)) return; /* any other value will do */
    if (training->phase == PHASE_WATCHING) {
        watch(training, object, encoded);
    } else if (training->phase == PHASE_SAMPLING) {
        sample_add(sample, object_value(object), source_of(object_db(object)));
        is_complete = training->is_forced ? sample->new_count >= FORCED_VALUES
                                          : sample->new_bytes >= NEW_BYTES;
        if (is_complete) training->phase = PHASE_TRAINING;
    }
    lock_drop(&training->lock);
    if (!is_complete) return;
    training->is_waiting = true;
    if (training->wake == NULL || cannot_wait(store)) {
        training_run(store);
    } else {
        training->wake(training->self);
    }
}

/* ---- flushes and damage ---- */

void
training_note_flush(struct store *store, int32_t db)
{
    struct training *training = store->compression.training;
    uint64_t sources =
        db >= 0 && db < STORE_DBS ? source_of((uint32_t)db) : UINT64_MAX;

    if (training != NULL && (training->flushed & sources) != sources)
        training->flushed |= sources;
}

/* Frequent flushes are taken together, or they would use up the numbers. */
static void
forget_flushed(struct store *store)
{
    struct training *training = store->compression.training;
    uint64_t sources;

    budget_spend(&training->rest_ticks, 1);
    if (training->flushed == 0 || training->rest_ticks > 0 ||
        training_counts(store).retired >= RETIRED_MAX ||
        !has_free_number(store))
        return;
    sources = atomic_exchange(&training->flushed, 0);
    dictionaries_retire_sources(store->compression.dictionaries, sources);
    if (!(training->sample.sources & sources)) return;
    sample_clear(&training->sample);
    training->rest_ticks = FLUSH_REST_TICKS;
    training->routine_bytes = ROUTINE_BYTES_MIN;
    begin_sample(training, true);
}

/* After a flush, the current dictionary serves until it is replaced, so that
 * the other databases keep fitting. They may be too small for a sample. */
static void
replace_retired(struct training *training, struct dictionaries *all)
{
    uint32_t current = dictionaries_current(all);

    if (!dictionaries_is_retired(all, current)) {
        training->retired_ticks = 0;
    } else if (++training->retired_ticks >= REPLACE_TICKS) {
        dictionaries_withdraw(all, current);
    }
    if (current == 0 && training->has_dictionary) {
        training->has_dictionary = false;
        begin_sample(training, true);
    }
}

void
training_tick(struct store *store)
{
    struct training *training = store->compression.training;

    if (training == NULL) return;
    lock_take(&training->lock);
    training->ticks++;
    if (training->phase != PHASE_TRAINING) {
        forget_flushed(store);
        replace_retired(training, store->compression.dictionaries);
    }
    dictionaries_tick(store->compression.dictionaries);
    lock_drop(&training->lock);
}
