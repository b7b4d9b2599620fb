/*
 * Counters are kept per thread (one cache line each, written by their thread
 * alone) and summed by whoever asks, so counting costs no shared cache line.
 */
#include "base/memory.h"

#include "base/thread_cache.h"

#include "base/fiber.h"

#include <stdatomic.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include <malloc.h>
#ifdef KULA_JEMALLOC
#include <jemalloc/jemalloc.h>
#endif

enum {
    COUNTERS_MAX = 256, /* further threads share the last */
    HUGE_PAGE = 2 << 20,
    PAGE_BYTES_MAX = 64 * 1024,
    ROUGH_BYTES = 256 * 1024, /* of each thread, missing from rough_bytes */
};

struct counter {
    alignas(64) _Atomic int64_t bytes;
    _Atomic int64_t blocks;
};

static struct counter counters[COUNTERS_MAX];
static _Atomic uint32_t counter_next;
static thread_local struct counter *mine;
/* A sum that is known at all times, so that no peak goes unseen. */
static _Atomic int64_t rough_bytes, rough_peak;
static thread_local int64_t unreported_bytes;
static _Atomic int64_t unused_region_bytes;
static mem_fault *_Atomic fault_hook;

#ifdef KULA_JEMALLOC
/* Pages unused for a second go back: maxmemory speaks of resident memory. */
const char *malloc_conf = "dirty_decay_ms:1000,muzzy_decay_ms:0";
#endif

static NOINLINE struct counter *
counter_claim(void)
{
    uint32_t index =
        atomic_fetch_add_explicit(&counter_next, 1, memory_order_relaxed);

    mine = &counters[index < COUNTERS_MAX ? index : COUNTERS_MAX - 1];
    return mine;
}

/* A locked addition costs about as much as the allocation itself. */
static inline void
add(_Atomic int64_t *total, int64_t amount, bool is_shared)
{
    if (UNLIKELY(is_shared)) {
        atomic_fetch_add_explicit(total, amount, memory_order_relaxed);
    } else {
        amount += atomic_load_explicit(total, memory_order_relaxed);
        atomic_store_explicit(total, amount, memory_order_relaxed);
    }
}

static NOINLINE void
report(void)
{
    int64_t now =
        unreported_bytes + atomic_fetch_add(&rough_bytes, unreported_bytes);

    unreported_bytes = 0;
    if (now > atomic_load(&rough_peak)) atomic_store(&rough_peak, now);
}

static USES_THREAD_LOCAL void
count(int64_t bytes, int64_t blocks)
{
    struct counter *counter = mine != NULL ? mine : counter_claim();
    bool is_shared = counter == &counters[COUNTERS_MAX - 1];

    add(&counter->bytes, bytes, is_shared);
    add(&counter->blocks, blocks, is_shared);
    unreported_bytes += bytes;
    if (UNLIKELY(unreported_bytes > ROUGH_BYTES ||
                 unreported_bytes < -ROUGH_BYTES))
        report();
}

static void *
counted(void *block)
{
    if (block != NULL) count((int64_t)malloc_usable_size(block), 1);
    return block;
}

static NORETURN void
out_of_memory(size_t size)
{
    fprintf(stderr, "out of memory: %zu bytes asked for\n", size);
    abort();
}

void
mem_set_fault(mem_fault *fault)
{
    atomic_store(&fault_hook, fault);
}

static inline bool
must_fail(size_t size)
{
    mem_fault *fault = atomic_load_explicit(&fault_hook, memory_order_relaxed);

    return UNLIKELY(fault != NULL) && fault(size);
}

void *
mem_try(size_t size)
{
    ASSERT(size > 0);
    if (must_fail(size)) return NULL;
    return counted(malloc(size));
}

void *
mem_must(size_t size)
{
    void *block;

    ASSERT(size > 0);
    block = counted(malloc(size));
    if (block == NULL) out_of_memory(size);
    return block;
}

void *
mem_must_zero(size_t size)
{
    void *block;

    ASSERT(size > 0);
    /* unlike memset, calloc does not make unused pages resident */
    block = counted(calloc(1, size));
    if (block == NULL) out_of_memory(size);
    return block;
}

static void *
resize(void *old, size_t size)
{
    int64_t before = old != NULL ? (int64_t)malloc_usable_size(old) : 0;
    void *block;

    ASSERT(size > 0);
    /* Most buffers never grow, and only malloc has a fast path. */
    block = old != NULL ? realloc(old, size) : malloc(size);
    if (block == NULL) return NULL;
    count((int64_t)malloc_usable_size(block) - before, old != NULL ? 0 : 1);
    return block;
}

void *
mem_try_resize(void *old, size_t size)
{
    return must_fail(size) ? NULL : resize(old, size);
}

void *
mem_must_array(void *old, size_t number, size_t size)
{
    size_t total;
    void *block;

    if (ckd_mul(&total, number, size)) out_of_memory(SIZE_MAX);
    block = resize(old, total > 0 ? total : 1);
    if (block == NULL) out_of_memory(total);
    return block;
}

void *
mem_try_aligned(size_t size, size_t align)
{
    void *block = NULL;

    ASSERT(size > 0 && align >= sizeof(void *) && (align & (align - 1)) == 0);
    if (must_fail(size)) return NULL;
    if (posix_memalign(&block, align, size) != 0) return NULL;
    return counted(block);
}

static void *
new_region(size_t size)
{
    void *region = NULL;

    if (posix_memalign(&region, HUGE_PAGE, size) != 0) return NULL;
    (void)madvise(region, size, MADV_HUGEPAGE);
    unused_region_bytes += (int64_t)malloc_usable_size(region);
    count(0, 1);
    return region;
}

void *
mem_try_region(size_t size)
{
    return must_fail(size) ? NULL : new_region(size);
}

void *
mem_must_region(size_t size)
{
    void *region = new_region(size);

    if (region == NULL) out_of_memory(size);
    return region;
}

void
mem_count_region(int64_t bytes)
{
    unused_region_bytes -= bytes;
    count(bytes, 0);
}

void
mem_free_region(void *region)
{
    unused_region_bytes -= (int64_t)malloc_usable_size(region);
    count(0, -1);
    free(region);
}

void *
mem_try_table(size_t size)
{
    void *table;

    if (size < HUGE_PAGE / 4) return mem_try_aligned(size, 64);
    size = (size + HUGE_PAGE - 1) & ~(size_t)(HUGE_PAGE - 1);
    table = mem_try_aligned(size, HUGE_PAGE);
    if (table != NULL) (void)madvise(table, size, MADV_HUGEPAGE);
    return table;
}

void
mem_forget_pages(void *start, size_t size)
{
    (void)madvise(start, size, MADV_DONTNEED);
}

void
mem_clear(void *start, size_t size)
{
    size_t head = min_u64(-(uintptr_t)start % PAGE_BYTES_MAX, size);
    size_t pages = (size - head) / PAGE_BYTES_MAX * PAGE_BYTES_MAX;
    char *rest = (char *)start + head;

    if (pages > 0 && madvise(rest, pages, MADV_DONTNEED) != 0) pages = 0;
    memset(start, 0, head);
    memset(rest + pages, 0, size - head - pages);
}

void
mem_fill_pages(void *start, size_t size, bool may)
{
    (void)madvise(start, size, may ? MADV_HUGEPAGE : MADV_NOHUGEPAGE);
}

char *
mem_must_text(const char *data, size_t size)
{
    char *text = mem_must(size + 1);

    if (size > 0) memcpy(text, data, size);
    text[size] = '\0';
    return text;
}

void
mem_free(void *block)
{
    if (block == NULL) return;
    count(-(int64_t)malloc_usable_size(block), -1);
    free(block);
}

size_t
mem_room(const void *block)
{
    union {
        const void *in;
        void *out;
    } cast = {.in = block};

    return malloc_usable_size(cast.out);
}

size_t
mem_good_size(size_t size)
{
#ifdef KULA_JEMALLOC
    return nallocx(size, 0);
#else
    return (size + 15) & ~(size_t)15;
#endif
}

static int64_t
sum(bool of_bytes)
{
    int64_t total = 0;
    uint32_t i;

    for (i = 0; i < COUNTERS_MAX; i++) {
        total += of_bytes ? atomic_load_explicit(&counters[i].bytes,
                                                 memory_order_relaxed)
                          : atomic_load_explicit(&counters[i].blocks,
                                                 memory_order_relaxed);
    }
    return total > 0 ? total : 0;
}

uint64_t
mem_live_bytes(void)
{
    return (uint64_t)sum(true);
}

uint64_t
mem_live_count(void)
{
    return (uint64_t)sum(false);
}

uint64_t
mem_take_fall(void)
{
    int64_t now = atomic_load(&rough_bytes);
    int64_t peak = atomic_exchange(&rough_peak, now);

    return peak > now ? (uint64_t)(peak - now) : 0;
}

#ifdef KULA_JEMALLOC
/* The allocator takes all of a region for allocated and resident. */
static uint64_t
fact(const char *name)
{
    size_t value = 0, size = sizeof(value);

    if (mallctl(name, &value, &size, NULL, 0) != 0) return 0;
    return value - min_u64(value, (uint64_t)unused_region_bytes);
}

void
mem_facts(struct mem_facts *facts)
{
    uint64_t epoch = 1;

    (void)mallctl("epoch", NULL, NULL, &epoch, sizeof(epoch));
    facts->allocated_bytes = fact("stats.allocated");
    facts->active_bytes = fact("stats.active");
    facts->resident_bytes = fact("stats.resident");
}

void
mem_purge(void)
{
    /* 4096 is jemalloc's MALLCTL_ARENAS_ALL. */
    (void)mallctl("arena.4096.purge", NULL, NULL, NULL, 0);
}

void
mem_decay(void)
{
    (void)mallctl("arena.4096.decay", NULL, NULL, NULL, 0);
}

const char *
mem_allocator_name(void)
{
    return "jemalloc-5";
}
#else
void
mem_facts(struct mem_facts *facts)
{
    memset(facts, 0, sizeof(*facts));
}

void
mem_purge(void)
{
}

void
mem_decay(void)
{
}

const char *
mem_allocator_name(void)
{
    return "libc";
}
#endif

void
mem_flush_thread(void)
{
#ifdef KULA_JEMALLOC
    (void)mallctl("thread.tcache.flush", NULL, NULL, NULL, 0);
#endif
}
