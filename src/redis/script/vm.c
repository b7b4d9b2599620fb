/*
 * Three things meter a job: the instruction hook, the allocator and vm_work()
 * in our own C functions. All lead to pace(), which pauses by the cycle counter
 * or, where that is off, by a count.
 */
#include "redis/script/vm.h"

#include "base/err.h"
#include "base/memory.h"
#include "base/ticks.h"

#include <stdarg.h>
#include <stdio.h>

enum {
    HOOK_INSTRUCTIONS = 500,
    /* With a large heap, one instruction can take milliseconds. */
    LARGE_HEAP_BYTES = 4 << 20,
    LARGE_HEAP_INSTRUCTIONS = 20,
    HOST_STEP_BYTES = 1 << 20,
    FUEL = 1000,
    PAUSE_US = 1000,
    PAUSE_PACES = 200,
    CLASS_BYTES = 16,
    SMALL_BYTES = CLASS_BYTES * VM_SIZE_CLASSES,
#ifdef KULA_JEMALLOC
    SPARE_BYTES_MAX = 512 << 10,
#else
    SPARE_BYTES_MAX = 0, /* sanitizers must see every free */
#endif
    SCRATCH_KEEP_BYTES = 64 << 10,
    SOURCE_PIECE_BYTES = 1024,
};

/* ---- stopping ---- */

void
vm_escape(struct vm *vm, enum vm_stop stop)
{
    if (vm->stop == VM_RUNNING) vm->stop = stop;
    vm->is_broken = true;
    _longjmp(vm->escape, 1);
}

static void
stop_job(struct vm *vm, enum vm_stop stop)
{
    if (!vm->defers_stop) vm_escape(vm, stop);
    if (vm->stop == VM_RUNNING) vm->stop = stop;
    if (vm->input.size > 0) {
        /* A string of this state, which no script will see again. */
        memset((char *)(uintptr_t)vm->input.data, 0, vm->input.size);
        vm->input.size = 0;
    }
    vm->is_broken = true;
}

void
vm_end_deferral(struct vm *vm)
{
    vm->defers_stop = false;
    vm->input.size = 0;
    if (vm->is_broken) vm_escape(vm, vm->stop);
}

static bool
is_pause_due(struct vm *vm)
{
    uint64_t ticks = ticks_now();

    if (ticks == 0) return ++vm->paces % PAUSE_PACES == 0;
    if (vm->pause_ticks == 0)
        vm->pause_ticks = ticks + (uint64_t)(ticks_per_us * PAUSE_US);
    return ticks >= vm->pause_ticks;
}

void
vm_pace(struct vm *vm)
{
    enum vm_stop stop = vm->stop;

    vm->fuel = FUEL;
    if (stop == VM_RUNNING && is_pause_due(vm)) {
        stop = vm->job.pause(vm->job.self);
        vm->pause_ticks = 0;
    }
    if (stop != VM_RUNNING) stop_job(vm, stop);
}

static void
on_instructions(lua_State *lua, lua_Debug *event)
{
    struct vm *vm = vm_of(lua);
    int interval = vm->bytes > LARGE_HEAP_BYTES ? LARGE_HEAP_INSTRUCTIONS
                                                : HOOK_INSTRUCTIONS;

    (void)event;
    if (lua_gethookcount(lua) != interval)
        (void)lua_sethook(lua, on_instructions, LUA_MASKCOUNT, interval);
    if (UNLIKELY(vm->bytes > vm->collect_bytes)) vm_collect(lua);
    vm_pace(vm);
}

/* ---- memory ---- */

/* Garbage counts until it is collected, so that starts halfway to the limit. */
static void
ask_host(struct vm *vm, size_t more)
{
    uint64_t room = vm->job.room(vm->job.self, vm->bytes, more);

    vm->unasked_bytes = 0;
    vm->has_asked_host = true;
    if (vm->bytes + more > room) stop_job(vm, VM_HOST_IS_FULL);
    vm->collect_bytes =
        min_u64(vm->collect_bytes, (vm->bytes + more + room) / 2);
}

static NOINLINE void
require_large(struct vm *vm, size_t more)
{
    size_t limit = vm->job.memory_limit;

    /* Large jobs of one worker share twice the limit. */
    if (more > limit || vm->bytes + more > limit ||
        (*vm->group_bytes + more > 2 * limit &&
         vm->bytes + more > limit / 16)) {
        stop_job(vm, VM_OUT_OF_MEMORY);
    } else if (vm->job.room != NULL &&
               (vm->unasked_bytes += more) >= HOST_STEP_BYTES) {
        ask_host(vm, more);
    }
}

void
vm_require(struct vm *vm, size_t more)
{
    if (UNLIKELY(more > vm->small_bytes || vm->bytes + more > vm->small_bytes))
        require_large(vm, more);
}

static bool
crosses(size_t bytes, size_t more, size_t threshold)
{
    return bytes <= threshold && bytes + more > threshold;
}

static inline void
charge(struct vm *vm, size_t more)
{
    vm_work(vm, 8 + more / 16);
    vm_require(vm, more);
    if (UNLIKELY(crosses(vm->bytes, more, vm->collect_bytes) ||
                 crosses(vm->bytes, more, LARGE_HEAP_BYTES)))
        (void)lua_sethook(vm->lua, on_instructions, LUA_MASKCOUNT, 1);
}

static inline void
account(struct vm *vm, size_t before, size_t after)
{
    vm->bytes += after - before;
    *vm->group_bytes += after - before;
}

static inline size_t
class_of(size_t size)
{
    return (size - 1) / CLASS_BYTES;
}

static inline void *
take_block(struct vm *vm, size_t size)
{
    size_t class = class_of(size);
    void **block;

    if (size > SMALL_BYTES || SPARE_BYTES_MAX == 0) return mem_try(size);
    block = vm->spare[class];
    if (block == NULL) return mem_try((class + 1) * CLASS_BYTES);
    vm->spare[class] = *block;
    vm->spare_bytes -= (class + 1) * CLASS_BYTES;
    return block;
}

static inline void
give_block(struct vm *vm, void *block, size_t size)
{
    size_t class = class_of(size);
    size_t spare_bytes = vm->spare_bytes + (class + 1) * CLASS_BYTES;

    if (size > SMALL_BYTES || spare_bytes > SPARE_BYTES_MAX) {
        mem_free(block);
        return;
    }
    *(void **)block = vm->spare[class];
    vm->spare[class] = block;
    vm->spare_bytes = spare_bytes;
}

static void *
move_block(struct vm *vm, void *old, size_t old_size, size_t size)
{
    void *block;

    if (old_size > SMALL_BYTES && size > SMALL_BYTES) {
        block = mem_try_resize(old, size);
    } else if ((block = take_block(vm, size)) != NULL) {
        memcpy(block, old, min_u64(old_size, size));
        give_block(vm, old, old_size);
    }
    return block == NULL && size <= old_size ? old : block;
}

/* Never returns NULL to a job. Lua would raise an error, which a script can
 * catch, and which ends the process if it hits a suspended coroutine. */
static void *
allocate(void *self, void *old, size_t old_size, size_t size)
{
    struct vm *vm = self;
    void *block = NULL;

    if (size == 0) {
        if (old != NULL) give_block(vm, old, old_size);
    } else {
        if (size > old_size && vm->is_running) charge(vm, size - old_size);
        block = old == NULL ? take_block(vm, size)
                            : move_block(vm, old, old_size, size);
        if (UNLIKELY(block == NULL)) {
            if (vm->is_running) vm_escape(vm, VM_OUT_OF_MEMORY);
            return NULL;
        }
    }
    account(vm, old_size, size);
    return block;
}

static void
plan_collection(struct vm *vm)
{
    vm->collect_bytes = vm->bytes / 2 + vm->job.memory_limit / 2;
}

void
vm_collect(lua_State *lua)
{
    enum { STEP_KB = 64 };
    struct vm *vm = vm_of(lua);
    int cycles = 0;

    /* The cycle in progress misses what became garbage after it began. */
    while (cycles < 2) {
        cycles += lua_gc(lua, LUA_GCSTEP, STEP_KB);
        vm_pace(vm);
    }
    plan_collection(vm);
}

char *
vm_extend(struct vm *vm, size_t more)
{
    struct buf *scratch = &vm->scratch;
    size_t room = scratch->room;

    if (UNLIKELY(room - scratch->used <= more)) {
        charge(vm, max_u64(more, room));
        if (buf_reserve(scratch, more + 1) != ERR_OK)
            vm_escape(vm, VM_OUT_OF_MEMORY);
        account(vm, room, scratch->room);
    }
    scratch->used += more;
    return scratch->data + scratch->used - more;
}

void
vm_append(struct vm *vm, const void *data, size_t size)
{
    if (size > 0) memcpy(vm_extend(vm, size), data, size);
}

static void
release_scratch(struct vm *vm)
{
    account(vm, vm->scratch.room, 0);
    buf_deinit(&vm->scratch);
}

void
vm_push_scratch(lua_State *lua, size_t start)
{
    struct vm *vm = vm_of(lua);

    vm_push_bytes(lua, buf_rest(&vm->scratch, start));
    vm->scratch.used = start;
    if (start == 0 && vm->scratch.room > SCRATCH_KEEP_BYTES)
        release_scratch(vm);
}

/* ---- states and jobs ---- */

static int
on_panic(lua_State *lua)
{
    vm_escape(vm_of(lua), VM_OUT_OF_MEMORY);
}

struct vm *
vm_new(size_t *group_bytes)
{
    struct vm *vm = mem_must_zero(sizeof(*vm));

    vm->group_bytes = group_bytes;
    vm->lua = lua_newstate(allocate, vm);
    if (vm->lua == NULL) {
        vm_free(vm);
        return NULL;
    }
    (void)lua_atpanic(vm->lua, on_panic);
    return vm;
}

void
vm_free(struct vm *vm)
{
    size_t i;

    if (vm == NULL) return;
    if (vm->lua != NULL) lua_close(vm->lua);
    release_scratch(vm);
    account(vm, vm->bytes, 0);
    for (i = 0; i < VM_SIZE_CLASSES; i++) {
        while (vm->spare[i] != NULL) {
            void **block = vm->spare[i];

            vm->spare[i] = *block;
            mem_free(block);
        }
    }
    mem_free(vm);
}

void
vm_begin(struct vm *vm, const struct vm_job *job)
{
    ASSERT(!vm->is_broken);
    vm->job = *job;
    vm->stop = VM_RUNNING;
    vm->random_state = job->seed;
    vm->fuel = FUEL;
    vm->paces = 0;
    vm->small_bytes =
        min_u64(job->memory_limit / 16, vm->bytes + HOST_STEP_BYTES);
    vm->has_asked_host = false;
    vm->pause_ticks = 0;
    plan_collection(vm);
    (void)lua_sethook(vm->lua, on_instructions, LUA_MASKCOUNT,
                      HOOK_INSTRUCTIONS);
}

bool
vm_run(struct vm *vm, void (*body)(lua_State *lua, void *self), void *self)
{
    if (vm->stop != VM_RUNNING) return false;
    vm->is_running = true;
    if (_setjmp(vm->escape) == 0) {
        body(vm->lua, self);
        lua_settop(vm->lua, 0);
    }
    vm->is_running = false;
    vm->scratch.used = 0;
    if (UNLIKELY(vm->scratch.room > SCRATCH_KEEP_BYTES)) release_scratch(vm);
    return vm->stop == VM_RUNNING;
}

/* ---- compiling ---- */

static const char *
read_source(lua_State *lua, void *self, size_t *size)
{
    struct vm *vm = vm_of(lua);
    struct bytes *rest = self;
    const char *piece = rest->data;

    vm_pace(vm);
    *size = vm->is_broken ? 0 : min_u64(rest->size, SOURCE_PIECE_BYTES);
    if (*size == 0) return NULL;
    *rest = bytes_of(piece + *size, rest->size - *size);
    return piece;
}

bool
vm_compile(lua_State *lua, struct bytes source, const char *chunk_name)
{
    struct vm *vm = vm_of(lua);
    int status;

    if (source.size > 0 && source.data[0] == LUA_SIGNATURE[0]) {
        /* Bytecode is not verified. Report what the parser would. */
        lua_pushfstring(lua, "%s:1: unexpected symbol near 'char(27)'",
                        chunk_name + 1);
        return false;
    }
    /* The parser does not protect its copy of the name from the collector.
     * Strings are interned, so this is the same object. */
    lua_pushstring(lua, chunk_name);
    vm->defers_stop = true;
    status = lua_load(lua, read_source, &source, chunk_name);
    vm_end_deferral(vm);
    lua_remove(lua, -2);
    return status == 0;
}

void
vm_error(lua_State *lua, const char *format, ...)
{
    char message[256];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(message, sizeof(message), format, arguments);
    va_end(arguments);
    (void)luaL_error(lua, "%s", message);
    unreachable();
}
