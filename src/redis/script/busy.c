#include "redis/script/busy.h"

#include "base/log_line.h"
#include "base/ticks.h"
#include "redis/command/txn/nest.h"
#include "redis/command/txn/nested.h"

/* The turn's time stands still unless the run gives way, so the cycle counter
 * is read too. Where that is off, a pause counts as a millisecond. */
static int64_t
measure(struct run *run)
{
    int64_t now_ms = run->call->env->now_ms;
    uint64_t ticks = ticks_now(), counted_ms = run->pauses;

    if (run->pauses++ == 0) {
        run->start_ms = now_ms;
        run->start_ticks = ticks;
    }
    if (ticks != 0 && ticks >= run->start_ticks)
        counted_ms = (uint64_t)((double)(ticks - run->start_ticks) /
                                ticks_per_us / 1000);
    return (int64_t)max_u64(counted_ms, (uint64_t)(now_ms - run->start_ms));
}

static void
become_busy(struct run *run)
{
    struct scripts *scripts = run->call->env->shared->scripts;

    run->is_busy = true;
    lock_take(&scripts->busy_lock);
    dlist_append(&scripts->busy, &run->busy_link);
    lock_drop(&scripts->busy_lock);
}

void
busy_end(struct run *run)
{
    struct scripts *scripts = run->call->env->shared->scripts;

    if (LIKELY(!run->is_busy)) return;
    lock_take(&scripts->busy_lock);
    dlist_remove(&run->busy_link);
    lock_drop(&scripts->busy_lock);
}

bool
busy_has_committed(const struct run *run)
{
    return run->call->nest != NULL && run->call->nest->has_committed;
}

/* It may have committed a step since the KILL came. */
static bool
is_killed(const struct run *run)
{
    return atomic_load(&run->is_killed) && !busy_has_committed(run);
}

enum vm_stop
busy_pause(void *self)
{
    struct run *run = self;
    const struct settings *settings = run->call->env->shared->settings;
    int64_t limit_ms = settings_int(settings, SETTING_SCRIPT_TIME_LIMIT);
    int64_t warn_ms = settings_int(settings, SETTING_BUSY_REPLY_THRESHOLD);
    int64_t elapsed_ms = measure(run);

    atomic_store(&run->elapsed_ms, elapsed_ms);
    atomic_store(&run->worker->published_lua_bytes, run->worker->lua_bytes);
    if (limit_ms > 0 && elapsed_ms >= limit_ms) return VM_TIMED_OUT;
    if (!run->is_logged && warn_ms > 0 && elapsed_ms >= warn_ms) {
        run->is_logged = true;
        log_line(LOG_LEVEL_WARNING,
                 "Slow script detected: %.*s has run for %lld ms and holds its "
                 "keys; %s KILL stops it",
                 (int)run->name.size, run->name.data, (long long)elapsed_ms,
                 run->is_function ? "FUNCTION" : "SCRIPT");
    }
    if (!run->is_busy && (elapsed_ms >= BUSY_AFTER_MS || run->is_logged))
        become_busy(run);
    if (is_killed(run)) return VM_KILLED;
    if (nested_pause(run->call) == NESTED_ABANDON) return VM_ABANDONED;
    return is_killed(run) ? VM_KILLED : VM_RUNNING;
}

enum vm_stop
busy_check_load(void *run)
{
    return measure(run) >= BUSY_LOAD_MS ? VM_TIMED_OUT : VM_RUNNING;
}

static struct run *
run_at(struct dlist *link)
{
    return CONTAINER_OF(link, struct run, busy_link);
}

uint64_t
busy_kill(struct scripts *scripts, bool functions)
{
    struct dlist *link;
    uint64_t count = 0;

    lock_take(&scripts->busy_lock);
    for (link = scripts->busy.next; link != &scripts->busy; link = link->next) {
        if (run_at(link)->is_function != functions) continue;
        if (busy_has_committed(run_at(link))) {
            count += BUSY_SPARED;
        } else {
            atomic_store(&run_at(link)->is_killed, true);
            count++;
        }
    }
    lock_drop(&scripts->busy_lock);
    return count;
}

uint64_t
busy_count(struct scripts *scripts)
{
    const struct dlist *link;
    uint64_t count = 0;

    lock_take(&scripts->busy_lock);
    for (link = scripts->busy.next; link != &scripts->busy; link = link->next)
        count++;
    lock_drop(&scripts->busy_lock);
    return count;
}

static void
describe(const struct run *run, struct reply *reply)
{
    uint32_t i;

    reply_map(reply, 3);
    reply_bulk_str(reply, "name");
    reply_bulk(reply, run->name);
    reply_bulk_str(reply, "command");
    reply_array(reply, run->call->arg_count);
    for (i = 0; i < run->call->arg_count; i++)
        reply_bulk(reply, run->call->args[i]);
    reply_bulk_str(reply, "duration_ms");
    reply_int(reply, atomic_load(&run->elapsed_ms));
}

void
busy_describe_function(struct scripts *scripts, struct reply *reply)
{
    struct dlist *link;

    lock_take(&scripts->busy_lock);
    link = scripts->busy.next;
    while (link != &scripts->busy && !run_at(link)->is_function)
        link = link->next;
    if (link == &scripts->busy) {
        reply_null(reply);
    } else {
        describe(run_at(link), reply);
    }
    lock_drop(&scripts->busy_lock);
}
