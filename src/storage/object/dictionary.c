/*
 * The only user of zstd. Its advanced interface is needed for frames without a
 * magic number, for counted memory, and for training in a single pass. That
 * interface may change in any version, so configure links zstd statically.
 */
#include "storage/object/dictionary.h"

#include "base/lock.h"
#include "base/memory.h"
#include "storage/object/checksum.h"

#define ZDICT_STATIC_LINKING_ONLY
#define ZSTD_STATIC_LINKING_ONLY
#include <zdict.h>
#include <zstd.h>

enum {
    LEVEL = 1,
    CONTENT_BYTES = 64 * 1024,
    SAMPLE_TIMES = 8,     /* the size of the content, at least */
    RAW_BYTES = 8 * 1024, /* a sample up to this size is its own dictionary */
    CODERS = 64,
    FEW = 4,          /* dictionaries, which are not worth merging */
    MINOR_SHARE = 16, /* of all references */
};

struct dictionary {
    ZSTD_CDict *encoder; /* both borrow the content */
    ZSTD_DDict *decoder;
    char *content;
    size_t size;
    uint64_t sources;
    uint32_t check;
    bool is_damaged;
};

/* Working memory of about 200 KB, allocated at its first use. */
struct coder {
    alignas(64) struct lock lock;
    ZSTD_CCtx *encoder;
    ZSTD_DCtx *decoder;
};

struct dictionaries {
    struct coder coders[CODERS];
    _Atomic int64_t references[DICTIONARY_NUMBERS];
    struct dictionary *_Atomic by_number[DICTIONARY_NUMBERS];
    _Atomic bool is_retired[DICTIONARY_NUMBERS];
    _Atomic uint64_t added, damaged;
    _Atomic uint32_t current;
    uint32_t ticks;
};

/* zstd's needs are bounded, and lack of memory must not look like damage. */
static void *
allocate(void *unused, size_t size)
{
    (void)unused;
    return mem_must(size);
}

static void
release(void *unused, void *block)
{
    (void)unused;
    mem_free(block);
}

static const ZSTD_customMem MEMORY = {allocate, release, NULL};

/* ---- one dictionary ---- */

static uint32_t
check_of(const struct dictionary *dictionary)
{
    return checksum_of(bytes_of(dictionary->content, dictionary->size));
}

static bool
prepare(struct dictionary *made, ZSTD_dictContentType_e type)
{
    ZSTD_compressionParameters params = ZSTD_getCParams(LEVEL, 0, made->size);

    /* The level's own table misses much of a dictionary. Fewer and longer
     * matches also decode faster. */
    if (type == ZSTD_dct_fullDict) {
        params.hashLog = 15;
        params.minMatch = 7;
    }
    made->check = check_of(made);
    made->encoder = ZSTD_createCDict_advanced(
        made->content, made->size, ZSTD_dlm_byRef, type, params, MEMORY);
    made->decoder = ZSTD_createDDict_advanced(made->content, made->size,
                                              ZSTD_dlm_byRef, type, MEMORY);
    return made->encoder != NULL && made->decoder != NULL;
}

struct dictionary *
dictionary_train(struct bytes values, const size_t *sizes, uint32_t count,
                 uint64_t sources)
{
    const ZDICT_fastCover_params_t params = {
        .k = 512, .d = 8, .f = 17, .zParams.compressionLevel = LEVEL};
    struct dictionary *made = mem_must_zero(sizeof(*made));
    bool is_raw = values.size <= RAW_BYTES;

    made->sources = sources;
    if (is_raw) {
        made->content = mem_must_text(values.data, values.size);
        made->size = values.size;
    } else {
        size_t most = min_u64(values.size / SAMPLE_TIMES, CONTENT_BYTES);

        made->content = mem_must(most);
        made->size = ZDICT_trainFromBuffer_fastCover(
            made->content, most, values.data, sizes, count, params);
    }
    if (!ZSTD_isError(made->size) &&
        prepare(made, is_raw ? ZSTD_dct_rawContent : ZSTD_dct_fullDict))
        return made;
    dictionary_free(made);
    return NULL;
}

void
dictionary_free(struct dictionary *dictionary)
{
    if (dictionary == NULL) return;
    (void)ZSTD_freeCDict(dictionary->encoder);
    (void)ZSTD_freeDDict(dictionary->decoder);
    mem_free(dictionary->content);
    mem_free(dictionary);
}

/* ---- encoding and decoding ---- */

/* Threads that collide move apart, and so keep a coder in their own caches. */
static struct coder *
take_coder(struct dictionaries *all)
{
    static thread_local uint32_t last;

    for (uint32_t i = 0; i < CODERS; i++, last = (last + 1) % CODERS) {
        if (lock_try(&all->coders[last].lock)) return &all->coders[last];
    }
    lock_take(&all->coders[last].lock);
    return &all->coders[last];
}

/* zstd 1.5.4 misreads a magicless frame that begins like a magic number. Ours
 * cannot: without an ID, a size or a checksum, the first byte is zero. */
static ZSTD_CCtx *
new_encoder(void)
{
    ZSTD_CCtx *encoder = ZSTD_createCCtx_advanced(MEMORY);

    (void)ZSTD_CCtx_setParameter(encoder, ZSTD_c_compressionLevel, LEVEL);
    (void)ZSTD_CCtx_setParameter(encoder, ZSTD_c_format,
                                 ZSTD_f_zstd1_magicless);
    (void)ZSTD_CCtx_setParameter(encoder, ZSTD_c_dictIDFlag, 0);
    (void)ZSTD_CCtx_setParameter(encoder, ZSTD_c_contentSizeFlag, 0);
    return encoder;
}

size_t
dictionaries_encode(struct dictionaries *all,
                    const struct dictionary *dictionary, struct bytes value,
                    char *out, size_t capacity)
{
    struct coder *coder = take_coder(all);
    size_t size;

    if (coder->encoder == NULL) coder->encoder = new_encoder();
    /* After a failure, it would refuse another dictionary. */
    (void)ZSTD_CCtx_reset(coder->encoder, ZSTD_reset_session_only);
    size = ZSTD_CCtx_refCDict(coder->encoder, dictionary->encoder);
    if (!ZSTD_isError(size))
        size = ZSTD_compress2(coder->encoder, out, capacity, value.data,
                              value.size);
    lock_drop(&coder->lock);
    return ZSTD_isError(size) ? 0 : size;
}

bool
dictionaries_decode(struct dictionaries *all, uint32_t number,
                    struct bytes encoded, char *out, size_t size)
{
    const struct dictionary *dictionary = dictionaries_get(all, number);
    struct coder *coder;
    size_t got;

    if (dictionary == NULL) return false;
    coder = take_coder(all);
    if (coder->decoder == NULL) {
        coder->decoder = ZSTD_createDCtx_advanced(MEMORY);
        (void)ZSTD_DCtx_setParameter(coder->decoder, ZSTD_d_format,
                                     ZSTD_f_zstd1_magicless);
    }
    got = ZSTD_decompress_usingDDict(coder->decoder, out, size, encoded.data,
                                     encoded.size, dictionary->decoder);
    lock_drop(&coder->lock);
    return got == size;
}

/* ---- generations ---- */

struct dictionaries *
dictionaries_new(void)
{
    struct dictionaries *all = mem_try_aligned(sizeof(*all), 64);

    ASSERT(all != NULL);
    memset((void *)all, 0, sizeof(*all));
    return all;
}

void
dictionaries_free(struct dictionaries *all)
{
    for (uint32_t i = 0; i < CODERS; i++) {
        (void)ZSTD_freeCCtx(all->coders[i].encoder);
        (void)ZSTD_freeDCtx(all->coders[i].decoder);
    }
    for (uint32_t number = 1; number < DICTIONARY_NUMBERS; number++)
        dictionary_free(all->by_number[number]);
    mem_free(all);
}

uint32_t
dictionaries_current(const struct dictionaries *all)
{
    return all->current;
}

/* The tick reads `current` and then the references. This does the opposite, so
 * one of the two sees the other. */
uint32_t
dictionaries_hold_current(struct dictionaries *all)
{
    for (;;) {
        uint32_t number = all->current;

        dictionaries_refer(all, number, 1);
        if (all->current == number) return number;
        dictionaries_refer(all, number, -1);
    }
}

void
dictionaries_refer(struct dictionaries *all, uint32_t number, int64_t change)
{
    if (number != 0 && all != NULL) all->references[number] += change;
}

const struct dictionary *
dictionaries_get(const struct dictionaries *all, uint32_t number)
{
    return all->by_number[number];
}

uint64_t
dictionaries_references(const struct dictionaries *all, uint32_t number)
{
    return (uint64_t)all->references[number];
}

bool
dictionaries_is_retired(const struct dictionaries *all, uint32_t number)
{
    return all->is_retired[number];
}

void
dictionaries_withdraw(struct dictionaries *all, uint32_t number)
{
    if (number == 0) return;
    all->is_retired[number] = true;
    (void)atomic_compare_exchange_strong(&all->current, &number, 0);
}

struct dictionary_counts
dictionaries_count(const struct dictionaries *all)
{
    struct dictionary_counts counts = {.added = all->added,
                                       .damaged = all->damaged};

    for (uint32_t number = 1; number < DICTIONARY_NUMBERS; number++) {
        if (all->by_number[number] == NULL) continue;
        counts.kept++;
        counts.retired += all->is_retired[number];
    }
    return counts;
}

void
dictionaries_add(struct dictionaries *all, struct dictionary *dictionary)
{
    uint32_t number = 1;

    while (number < DICTIONARY_NUMBERS && all->by_number[number] != NULL)
        number++;
    ASSERT(number < DICTIONARY_NUMBERS);
    all->is_retired[number] = false;
    all->by_number[number] = dictionary;
    all->current = number;
    all->added++;
}

void
dictionaries_retire_sources(struct dictionaries *all, uint64_t sources)
{
    for (uint32_t number = 1; number < DICTIONARY_NUMBERS; number++) {
        const struct dictionary *dictionary = all->by_number[number];

        if (dictionary != NULL && (dictionary->sources & sources))
            all->is_retired[number] = true;
    }
}

static void
check_for_damage(struct dictionaries *all, uint32_t number)
{
    struct dictionary *dictionary = all->by_number[number];

    if (dictionary == NULL || dictionary->is_damaged ||
        check_of(dictionary) == dictionary->check)
        return;
    dictionary->is_damaged = true;
    all->damaged++;
    dictionaries_withdraw(all, number);
}

/* A dictionary with many values stays, because it suits them best. */
static void
retire_least_used(struct dictionaries *all)
{
    uint32_t count = 0, least = 0;
    int64_t total = 0;

    for (uint32_t number = 1; number < DICTIONARY_NUMBERS; number++) {
        if (all->by_number[number] == NULL || all->is_retired[number]) continue;
        count++;
        total += all->references[number];
        if (number != all->current &&
            (least == 0 || all->references[number] < all->references[least]))
            least = number;
    }
    if (count > FEW && all->references[least] <= total / MINOR_SHARE)
        all->is_retired[least] = true;
}

void
dictionaries_tick(struct dictionaries *all)
{
    check_for_damage(all, all->ticks++ % DICTIONARY_NUMBERS);
    for (uint32_t number = 1; number < DICTIONARY_NUMBERS; number++) {
        if (all->by_number[number] == NULL) continue;
        if (all->is_retired[number] && all->references[number] == 0)
            dictionaries_withdraw(all, number);
        if (number == all->current || all->references[number] != 0) continue;
        check_for_damage(all, number);
        dictionary_free(atomic_exchange(&all->by_number[number], NULL));
    }
    retire_least_used(all);
}

void
dictionaries_damage(struct dictionaries *all)
{
    struct dictionary *dictionary = all->by_number[all->current];

    for (size_t i = 0; i < dictionary->size; i++)
        dictionary->content[i] ^= 1;
}
