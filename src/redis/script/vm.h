/*
 * vm.h - a Lua state whose memory and time are metered.
 *
 * A state runs one job at a time. The job can therefore be paused or ended
 * anywhere: between instructions, in a C function or in the allocator. Ending
 * it jumps past every pcall and coroutine, and the state is then only freed.
 */
#ifndef REDIS_SCRIPT_VM_H
#define REDIS_SCRIPT_VM_H

#include "base/buf.h"

#include <lauxlib.h>
#include <lua.h>
#include <setjmp.h>

enum vm_stop {
    VM_RUNNING,
    VM_ABANDONED, /* see NESTED_ABANDON */
    VM_KILLED,
    VM_TIMED_OUT,
    VM_OUT_OF_MEMORY,
    VM_HOST_IS_FULL, /* see vm_job.room */
};

/* Slots of the registry. luaL_ref is not used. */
enum vm_slot {
    VM_GLOBALS = 1, /* the table behind _G */
    VM_ERROR_HANDLER,
    VM_JSON,
    VM_SCRIPTS,
    VM_LIBRARIES,
    VM_REGISTERED, /* the functions of the library that is loading */
    VM_KEYS_NAME,
    VM_ARGV_NAME,
};

struct vm_job {
    size_t memory_limit;
    uint32_t depth_limit; /* of nested tables */
    uint64_t seed;        /* for math.random */
    /* Called about once a millisecond. It may suspend the stack. */
    enum vm_stop (*pause)(void *self);
    /* Optional. Return how large a state of `bytes` may become on this host.
     * Called after about each megabyte that a large state allocates. */
    uint64_t (*room)(void *self, size_t bytes, size_t more);
    void *self;
};

enum { VM_SIZE_CLASSES = 16 };

struct vm {
    lua_State *lua;
    struct vm_job job;
    enum vm_stop stop;
    bool is_running;
    bool is_broken; /* a job was ended; the state cannot be used again */
    /* Library code that owns memory is running, so it must not be jumped out
     * of. If the job stops, `input` is blanked to make the code fail soon. */
    bool defers_stop;
    struct bytes input;
    uint32_t json_depth; /* cjson has its defaults and this depth; 0: not */
    uint64_t random_state;
    struct buf scratch; /* used as a stack by the libraries */
    size_t bytes;
    size_t small_bytes;   /* up to this size, no limit applies */
    size_t unasked_bytes; /* allocated since job.room was called */
    bool has_asked_host;  /* in this job */
    size_t collect_bytes; /* above this, collect all garbage */
    size_t *group_bytes;  /* of all states of the worker */
    int64_t fuel;         /* work left until the clock is read */
    uint32_t paces;
    uint64_t pause_ticks;
    void *spare[VM_SIZE_CLASSES]; /* lists of freed small blocks */
    size_t spare_bytes;
    jmp_buf escape;
};

/* Return a state without libraries, or NULL if memory runs out. */
struct vm *vm_new(size_t *group_bytes);
void vm_free(struct vm *vm);

static inline struct vm *
vm_of(lua_State *lua)
{
    void *vm;

    (void)lua_getallocf(lua, &vm);
    return vm;
}

/* Begin a job, which consists of calls of vm_run(). */
void vm_begin(struct vm *vm, const struct vm_job *job);
/* Call body(lua, self) on an empty stack. It must raise no error outside of
 * lua_pcall. Return false if the job has stopped; vm->stop says why. */
bool vm_run(struct vm *vm, void (*body)(lua_State *lua, void *self),
            void *self);

/* ---- inside vm_run ---- */

NORETURN void vm_escape(struct vm *vm, enum vm_stop stop);
/* End a section with defers_stop. */
void vm_end_deferral(struct vm *vm);
void vm_pace(struct vm *vm);

/* Account for C code that took as long as `units` Lua instructions. */
static inline void
vm_work(struct vm *vm, size_t units)
{
    vm->fuel -= (int64_t)units;
    if (UNLIKELY(vm->fuel < 0)) vm_pace(vm);
}

/* The same for one step that may scan any value, such as a comparison. */
static inline void
vm_step(struct vm *vm)
{
    vm_work(vm, 4 + (vm->bytes >> 14));
}

/* Stop the job unless it may allocate `more` bytes. */
void vm_require(struct vm *vm, size_t more);
/* Grow vm->scratch by `more` bytes. Return them, valid until the next call. */
char *vm_extend(struct vm *vm, size_t more);
void vm_append(struct vm *vm, const void *data, size_t size);
/* Move the scratch bytes from `start` on to the stack, as a string. */
void vm_push_scratch(lua_State *lua, size_t start);
/* Collect all garbage, pausing as needed. */
void vm_collect(lua_State *lua);
/* Push the compiled source and return true, or push the error message. */
bool vm_compile(lua_State *lua, struct bytes source, const char *chunk_name);

/* Raise an error. Unlike luaL_error, it is known not to return. */
NORETURN void vm_error(lua_State *lua, const char *format, ...)
    PRINTF_LIKE(2, 3);

static inline struct bytes
vm_to_bytes(lua_State *lua, int index)
{
    struct bytes text;

    text.data = lua_tolstring(lua, index, &text.size);
    return text;
}

static inline struct bytes
vm_check_bytes(lua_State *lua, int index)
{
    struct bytes text;

    text.data = luaL_checklstring(lua, index, &text.size);
    return text;
}

static inline void
vm_push_bytes(lua_State *lua, struct bytes text)
{
    lua_pushlstring(lua, text.size > 0 ? text.data : "", text.size);
}

/* Truncate. NaN and numbers out of range give INT64_MIN, as in Redis. */
static inline int64_t
vm_truncate(double number)
{
    return __builtin_fabs(number) < 0x1p63 ? (int64_t)number : INT64_MIN;
}

#endif
