#include "redis/script/interpreter.h"

#include "base/memory.h"
#include "redis/script/sandbox.h"

enum {
    IDLE_MS = 10 * 1000,
    RESIDENT_BYTES = 4 << 20, /* the last interpreter stays if it is smaller */
    BUFFER_KEEP_BYTES = 64 << 10,
};

static void
free_interpreter(struct interpreter *interpreter)
{
    vm_free(interpreter->vm);
    buf_deinit(&interpreter->nested_reply);
    reply_deinit(&interpreter->result);
    mem_free(interpreter);
}

static enum vm_stop
never_stop(void *self)
{
    (void)self;
    return VM_RUNNING;
}

static void
install(lua_State *lua, void *self)
{
    (void)self;
    sandbox_install(lua);
}

static struct interpreter *
new_interpreter(struct script_worker *worker, const struct vm_job *job)
{
    struct interpreter *interpreter = mem_must_zero(sizeof(*interpreter));
    struct vm_job setup = *job;

    setup.pause = never_stop;
    reply_init(&interpreter->result);
    interpreter->vm = vm_new(&worker->lua_bytes);
    if (interpreter->vm != NULL) {
        vm_begin(interpreter->vm, &setup);
        if (vm_run(interpreter->vm, install, NULL)) return interpreter;
    }
    free_interpreter(interpreter);
    return NULL;
}

struct interpreter *
interpreter_take(struct script_worker *worker, const struct vm_job *job)
{
    struct interpreter *interpreter = worker->idle;

    if (LIKELY(interpreter != NULL)) {
        worker->idle = interpreter->next;
    } else {
        interpreter = new_interpreter(worker, job);
    }
    if (interpreter != NULL) vm_begin(interpreter->vm, job);
    return interpreter;
}

static void
publish_size(struct script_worker *worker)
{
    atomic_store_explicit(&worker->published_lua_bytes, worker->lua_bytes,
                          memory_order_relaxed);
}

void
interpreter_give(struct script_worker *worker, struct interpreter *interpreter,
                 int64_t now_ms)
{
    const struct vm *vm = interpreter->vm;
    size_t limit = vm->job.memory_limit;

    if (UNLIKELY(vm->is_broken || vm->bytes > limit / 4 ||
                 worker->lua_bytes > limit)) {
        free_interpreter(interpreter);
        publish_size(worker);
        return;
    }
    if (UNLIKELY(interpreter->nested_reply.room > BUFFER_KEEP_BYTES))
        buf_deinit(&interpreter->nested_reply);
    if (UNLIKELY(interpreter->result.out.room > BUFFER_KEEP_BYTES)) {
        reply_deinit(&interpreter->result);
        reply_init(&interpreter->result);
    }
    interpreter->used_ms = now_ms;
    interpreter->next = worker->idle;
    worker->idle = interpreter;
    publish_size(worker);
}

static void
free_from(struct script_worker *worker, struct interpreter **link)
{
    while (*link != NULL) {
        struct interpreter *interpreter = *link;

        *link = interpreter->next;
        free_interpreter(interpreter);
    }
    publish_size(worker);
}

void
interpreter_trim(struct script_worker *worker, int64_t now_ms)
{
    struct interpreter **link = &worker->idle;

    if (*link != NULL && (*link)->vm->bytes < RESIDENT_BYTES)
        link = &(*link)->next;
    while (*link != NULL && now_ms - (*link)->used_ms < IDLE_MS)
        link = &(*link)->next;
    free_from(worker, link);
}

void
interpreter_clear(struct script_worker *worker)
{
    free_from(worker, &worker->idle);
}
