/*
 * The stack is as large as a thread's, and takes memory only where it is used.
 * The sanitizers are told of every switch.
 */
#undef _FORTIFY_SOURCE /* its longjmp() refuses another stack */

#include "base/fiber.h"

#include "base/memory.h"

#include <setjmp.h>
#include <string.h>
#include <sys/mman.h>
#include <ucontext.h>

#if defined(__has_feature)
#define HAS_FEATURE(name) __has_feature(name)
#else
#define HAS_FEATURE(name) 0
#endif

#if defined(__SANITIZE_ADDRESS__) || HAS_FEATURE(address_sanitizer)
#define WITH_ASAN 1
#include <sanitizer/asan_interface.h>
#elif defined(__SANITIZE_THREAD__) || HAS_FEATURE(thread_sanitizer)
#define WITH_TSAN 1
#include <sanitizer/tsan_interface.h>
#elif !defined(__CET__) && !defined(__ARM_FEATURE_GCS_DEFAULT)
/* swapcontext() makes a system call, but only it can switch shadow stacks. */
#define WITH_JUMPS 1
#endif

enum { STACK_BYTES = 8 << 20, GUARD_BYTES = 64 << 10 };

struct context {
    bool has_jump;
    jmp_buf jump;
    ucontext_t registers;
    const void *stack;
    size_t stack_bytes;
    void *sanitizer;
};

struct fiber {
    struct context own, caller;
    char *mapping;
    void (*run)(void *);
    void *argument;
};

static void
arrive(struct context *at, struct context *from)
{
#ifdef WITH_ASAN
    __sanitizer_finish_switch_fiber(at->sanitizer, &from->stack,
                                    &from->stack_bytes);
#else
    (void)at;
    (void)from;
#endif
}

static void
switch_context(struct context *from, struct context *to)
{
#ifdef WITH_ASAN
    /* AddressSanitizer warns of swapcontext(), even with annotations. */
    volatile bool has_left = false;

    __sanitizer_start_switch_fiber(&from->sanitizer, to->stack,
                                   to->stack_bytes);
    (void)getcontext(&from->registers);
    if (!has_left) {
        has_left = true;
        (void)setcontext(&to->registers);
    }
#elif defined(WITH_JUMPS)
    from->has_jump = true;
    if (_setjmp(from->jump) == 0) {
        if (to->has_jump) _longjmp(to->jump, 1);
        (void)setcontext(&to->registers);
    }
#else
#ifdef WITH_TSAN
    from->sanitizer = __tsan_get_current_fiber();
    __tsan_switch_to_fiber(to->sanitizer, 0);
#endif
    (void)swapcontext(&from->registers, &to->registers);
#endif
    arrive(from, to);
}

/* makecontext() passes only integers. */
static void
fiber_main(unsigned high, unsigned low)
{
    uintptr_t address = (uintptr_t)((uint64_t)high << 32 | low);
    struct fiber *fiber;

    memcpy((void *)&fiber, &address, sizeof(address));
    arrive(&fiber->own, &fiber->caller);
    for (;;) {
        ASSERT(fiber->run != NULL);
        fiber->run(fiber->argument);
        fiber->run = NULL;
        fiber_yield(fiber);
    }
}

static NOINLINE void
make_context(struct fiber *fiber)
{
    ucontext_t *registers = &fiber->own.registers;
    uint64_t address = (uintptr_t)fiber;

    (void)getcontext(registers);
    registers->uc_stack.ss_sp = fiber->mapping + GUARD_BYTES;
    registers->uc_stack.ss_size = STACK_BYTES - GUARD_BYTES;
    registers->uc_link = NULL;
    fiber->own.stack = registers->uc_stack.ss_sp;
    fiber->own.stack_bytes = registers->uc_stack.ss_size;
    makecontext(registers, (void (*)(void))fiber_main, 2,
                (unsigned)(address >> 32), (unsigned)address);
#ifdef WITH_TSAN
    fiber->own.sanitizer = __tsan_create_fiber(0);
#endif
}

struct fiber *
fiber_new(void)
{
    char *mapping =
        mmap(NULL, STACK_BYTES, PROT_READ | PROT_WRITE,
             MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
    struct fiber *fiber;

    if (mapping == MAP_FAILED) return NULL;
    if (mprotect(mapping, GUARD_BYTES, PROT_NONE) != 0) {
        (void)munmap(mapping, STACK_BYTES);
        return NULL;
    }
    (void)madvise(mapping, STACK_BYTES, MADV_NOHUGEPAGE);
    fiber = mem_must_zero(sizeof(*fiber));
    fiber->mapping = mapping;
    make_context(fiber);
    return fiber;
}

void
fiber_free(struct fiber *fiber)
{
    if (fiber == NULL) return;
    ASSERT(fiber->run == NULL);
#ifdef WITH_ASAN
    ASAN_UNPOISON_MEMORY_REGION(fiber->mapping + STACK_BYTES - GUARD_BYTES,
                                GUARD_BYTES); /* the frames that never end */
#elif defined(WITH_TSAN)
    __tsan_destroy_fiber(fiber->own.sanitizer);
#endif
    (void)munmap(fiber->mapping, STACK_BYTES);
    mem_free(fiber);
}

void
fiber_prepare(struct fiber *fiber, void (*run)(void *), void *argument)
{
    ASSERT(fiber->run == NULL);
    fiber->run = run;
    fiber->argument = argument;
}

bool
fiber_resume(struct fiber *fiber)
{
    ASSERT(fiber->run != NULL);
    switch_context(&fiber->caller, &fiber->own);
    return fiber->run == NULL;
}

void
fiber_yield(struct fiber *fiber)
{
    switch_context(&fiber->own, &fiber->caller);
}
