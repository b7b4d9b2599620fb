/*
 * The event loop runs on a fiber. A worker that is suspended keeps that fiber,
 * and the loop starts again on another. So a turn that runs whole costs no
 * switch.
 *
 * Oracles and the log's thread are never suspended. If one of them needs a
 * lock, the workers run ahead until it is free.
 */
#include "sim/threads.h"

#include "base/fiber.h"
#include "base/lock.h"
#include "base/lock_order.h"
#include "base/memory.h"
#include "bus/busy.h"
#include "sim/inside.h"
#include "storage/store/counts.h"
#include "storage/store/state.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    GIVE_UP_MS = 2, /* as lock_take_soon() */
    SHORT_MS = 4,
    LONG_MS = 500,
    REST_MS = 1500, /* at most, between a node's long suspensions */
    AWAIT_MS = 1000,
};

struct thread {
    uint32_t node, worker;
    struct fiber *fiber; /* from its first suspension to the end of the turn */
    const struct lock *awaited;
    bool may_give_up;
    struct lock_order held;
    uint32_t resumptions, turns; /* outdate EVENT_RESUME and EVENT_WATCHDOG */
    struct busy_turn turn;
    struct buf deferred; /* of struct event */
};

struct threads {
    struct sim *sim;
    sim_schedule *schedule;
    void *context;
    struct rng rng;
    uint32_t one_in; /* of a command's yield points suspends it */
    int64_t rested_ms[SIM_NODES_MAX];
    bool is_hurried, awaits_write;
    struct thread all[SIM_NODES_MAX][WORKERS_MAX];
    struct thread *running; /* NULL: no worker */
    struct fiber *loop, *spares[SIM_NODES_MAX * WORKERS_MAX + 1];
    uint32_t spare_count;
};

/* What each side of a switch keeps for itself. */
struct locals {
    struct lock_order order;
    bool has_slept;
    struct sim_turn turn;
    struct thread *running;
    struct counts_pending counts; /* large, so only set if it has a store */
};

static struct threads *hooked;

/* ---- Switching ---- */

static void
take_locals(struct threads *threads, struct locals *locals)
{
    locals->order = lock_order;
    locals->has_slept = lock_has_slept;
    locals->turn = threads->sim->turn;
    locals->running = threads->running;
    locals->counts.store = NULL;
    if (counts_pending.store != NULL) {
        locals->counts = counts_pending;
        counts_pending = (struct counts_pending){0};
    }
    lock_order = (struct lock_order){0};
    lock_has_slept = threads->sim->turn.is_open = false;
    threads->running = NULL;
}

static void
restore_locals(struct threads *threads, const struct locals *locals)
{
    lock_order = locals->order;
    lock_has_slept = locals->has_slept;
    threads->sim->turn = locals->turn;
    threads->sim->turn.at_ms = threads->sim->now_ms;
    threads->running = locals->running;
    if (locals->counts.store != NULL) {
        ASSERT(counts_pending.store == NULL);
        counts_pending = locals->counts;
    }
}

static void
push(struct sim *sim, const struct thread *thread, enum event_type type,
     int64_t in_ms)
{
    inside_push(sim, (struct event){.at_ms = sim->now_ms + in_ms,
                                    .type = type,
                                    .node = thread->node,
                                    .worker = thread->worker,
                                    .serial = type == EVENT_RESUME
                                                  ? thread->resumptions
                                                  : thread->turns});
}

static bool
is_blocked(const struct thread *thread)
{
    return thread->awaited != NULL && !thread->may_give_up &&
           lock_is_taken(thread->awaited);
}

static void
report_deadlock(const struct threads *threads)
{
    printf("  deadlock at %lld ms\n", (long long)threads->sim->now_ms);
    for (uint32_t node = 0; node < SIM_NODES_MAX; node++) {
        for (uint32_t i = 0; i < WORKERS_MAX; i++) {
            const struct thread *thread = &threads->all[node][i];

            if (is_blocked(thread))
                printf("node %u, worker %u, sets_hold %u: waits for %p\n", node,
                       i, thread->held.sets, (const void *)thread->awaited);
        }
    }
    (void)fflush(stdout);
    abort();
}

/* An idle worker holds no lock, so one of the others must be able to go on. */
static void
wake_waiters(struct threads *threads, uint32_t node)
{
    uint32_t suspended = 0, blocked = 0;

    for (uint32_t i = 0; i < WORKERS_MAX; i++) {
        struct thread *thread = &threads->all[node][i];

        suspended += thread->fiber != NULL;
        blocked += is_blocked(thread);
        if (thread->awaited == NULL || lock_is_taken(thread->awaited)) continue;
        thread->awaited = NULL;
        push(threads->sim, thread, EVENT_RESUME, 0);
    }
    if (blocked > 0 && blocked == suspended && !threads->is_hurried)
        report_deadlock(threads);
}

/* This may run on a script's fiber, which then stops with its worker's. */
static void
suspend(struct threads *threads, struct thread *thread)
{
    struct sim *sim = threads->sim;
    struct locals locals;

    take_locals(threads, &locals);
    if (thread->fiber == NULL) {
        thread->fiber = threads->loop;
        thread->turn =
            (struct busy_turn){sim->now_ms, sim_wall_ms(sim, thread->node)};
        push(sim, thread, EVENT_WATCHDOG, BUSY_ROUND_MS);
    }
    thread->held = locals.order;
    wake_waiters(threads, thread->node);
    fiber_yield(thread->fiber);
    restore_locals(threads, &locals);
}

static void
end_turn(struct threads *threads, struct thread *thread)
{
    struct event *events = (void *)thread->deferred.data;

    threads->spares[threads->spare_count++] = thread->fiber;
    thread->fiber = NULL;
    thread->turns++;
    for (size_t i = 0; i < thread->deferred.used / sizeof(*events); i++) {
        events[i].at_ms = threads->sim->now_ms;
        inside_push_again(threads->sim, events[i]);
    }
    buf_deinit(&thread->deferred);
    wake_waiters(threads, thread->node);
}

static void
resume(struct threads *threads, struct thread *thread)
{
    struct locals locals;

    take_locals(threads, &locals);
    thread->resumptions++;
    thread->awaited = NULL;
    if (fiber_resume(thread->fiber)) end_turn(threads, thread);
    restore_locals(threads, &locals);
}

/* Run the node's suspended workers as far as they get. Return true if none is
 * left. The caller may hold a lock, so the others try again later. */
static bool
hurry(struct threads *threads, uint32_t node)
{
    struct thread *all = threads->all[node];
    bool has_run = true, is_idle = true;

    threads->is_hurried = true;
    while (has_run) {
        has_run = false;
        for (uint32_t i = WORKERS_MAX; i-- > 0;) {
            if (all[i].fiber == NULL || is_blocked(&all[i])) continue;
            resume(threads, &all[i]);
            has_run = true;
        }
    }
    threads->is_hurried = false;
    for (uint32_t i = 0; i < WORKERS_MAX; i++) {
        if (all[i].fiber == NULL) continue;
        push(threads->sim, &all[i], EVENT_RESUME, 0);
        is_idle = false;
    }
    return is_idle;
}

/* ---- Scheduling ---- */

/* Mostly commands are slow, but the kernel can stop a thread anywhere. */
static int64_t
by_seed(void *context, uint32_t node, uint32_t worker)
{
    struct threads *threads = context;
    struct rng *rng = &threads->rng;
    bool is_executing = lock_order.sets == SETS_MODE_EXECUTING;
    int64_t ms, now_ms = threads->sim->now_ms;

    (void)worker;
    if (threads->awaits_write && lock_order.is_writing &&
        rng_below(rng, 8) == 0) {
        threads->awaits_write = false;
        return LONG_MS;
    }
    if (rng_below(rng, threads->one_in * (is_executing ? 1 : 16)) != 0)
        return SIM_GO_ON;
    if (rng_below(rng, 2) == 0) return 0;
    if (now_ms < threads->rested_ms[node] ||
        rng_below(rng, is_executing ? 16 : 256) != 0)
        return 1 + (int64_t)rng_below(rng, SHORT_MS);
    ms = 1 + (int64_t)rng_below(rng, LONG_MS >> rng_below(rng, 4));
    threads->rested_ms[node] =
        now_ms + 2 * ms + (int64_t)rng_below(rng, REST_MS);
    return ms;
}

static void
free_lock(struct threads *threads, const struct lock *lock)
{
    for (uint32_t i = 0; i < SIM_NODES_MAX && lock_is_taken(lock); i++)
        (void)hurry(threads, i);
    if (lock_is_taken(lock)) report_deadlock(threads);
}

static void
on_lock(const struct lock *awaited, bool may_give_up)
{
    struct threads *threads = hooked;
    struct thread *thread = threads->running;
    int64_t ms = GIVE_UP_MS;

    if (thread == NULL) {
        if (awaited != NULL && !may_give_up) free_lock(threads, awaited);
        return;
    }
    if (awaited == NULL) {
        if (threads->is_hurried) return;
        ms = threads->schedule(threads->context, thread->node, thread->worker);
        if (ms == SIM_GO_ON) return;
    }
    thread->awaited = awaited;
    thread->may_give_up = may_give_up;
    if (!is_blocked(thread)) push(threads->sim, thread, EVENT_RESUME, ms);
    if (threads->sim->is_noisy && ms > SHORT_MS)
        printf("%8lld ms  node %u: worker %u stops for %lld ms, sets_hold %u\n",
               (long long)threads->sim->now_ms, thread->node, thread->worker,
               (long long)ms, lock_order.sets);
    suspend(threads, thread);
}

/* ---- For tests ---- */

uint32_t
sim_threads_of_seed(uint64_t seed)
{
    struct rng rng = {seed ^ 0x776f726b657273};

    return 2 + (uint32_t)rng_below(&rng, WORKERS_MAX - 1);
}

void
sim_interleave(struct sim *sim, sim_schedule *schedule, void *context)
{
    struct threads *threads = sim->threads;

    ASSERT(hooked == threads && sim->net != NULL && !sim->is_running);
    if (threads == NULL) {
        hooked = sim->threads = threads = mem_must_zero(sizeof(*threads));
        threads->sim = sim;
        threads->rng.state = ~sim->config.seed;
        threads->one_in = 8U << rng_below(&threads->rng, 3);
        lock_scheduler = on_lock;
    }
    threads->schedule = schedule != NULL ? schedule : by_seed;
    threads->context = schedule != NULL ? context : threads;
}

bool
sim_has_threads(const struct sim *sim)
{
    return sim->threads != NULL;
}

bool
sim_is_suspended(const struct sim *sim, uint32_t node, uint32_t worker)
{
    return sim->threads != NULL &&
           sim->threads->all[node][worker].fiber != NULL;
}

bool
sim_is_locked(struct sim *sim, uint32_t node, uint32_t slot)
{
    return lock_is_taken(&sim_store(sim, node)->slots[slot].lock);
}

void
sim_finish_turns(struct sim *sim, uint32_t node)
{
    if (sim->threads != NULL && !hurry(sim->threads, node))
        report_deadlock(sim->threads);
}

void
sim_await_write(struct sim *sim)
{
    sim->threads->awaits_write = true;
    for (uint32_t i = 0; i < AWAIT_MS && sim->threads->awaits_write; i++)
        (void)sim_run_for(sim, 1);
    sim->threads->awaits_write = false;
}

/* ---- For the loop ---- */

void
threads_free(struct sim *sim)
{
    struct threads *threads = sim->threads;

    if (threads == NULL) return;
    while (threads->spare_count > 0)
        fiber_free(threads->spares[--threads->spare_count]);
    mem_free(threads);
    hooked = sim->threads = NULL;
    lock_scheduler = NULL;
}

void
threads_drive(struct sim *sim, void (*loop)(void *sim))
{
    struct threads *threads = sim->threads;

    if (threads == NULL) {
        loop(sim);
        return;
    }
    ASSERT(threads->loop == NULL);
    do {
        threads->loop = threads->spare_count > 0
                            ? threads->spares[--threads->spare_count]
                            : fiber_new();
        ASSERT(threads->loop != NULL);
        fiber_prepare(threads->loop, loop, sim);
    } while (!fiber_resume(threads->loop));
    threads->spares[threads->spare_count++] = threads->loop;
    threads->loop = NULL;
}

static uint64_t
read_wall_us(void *node)
{
    const struct thread *thread = hooked->running;

    (void)node;
    return thread != NULL
               ? (uint64_t)sim_wall_ms(hooked->sim, thread->node) * 1000
               : 0;
}

void
threads_enter(struct sim *sim, uint32_t node, uint32_t worker)
{
    struct thread *thread;

    if (sim->threads == NULL) return;
    thread = sim->threads->running = &sim->threads->all[node][worker];
    ASSERT(thread->fiber == NULL);
    thread->node = node;
    thread->worker = worker;
    if (sim_is_up(sim, node))
        node_shared(sim_node(sim, node))->read_wall_us = read_wall_us;
}

void
threads_leave(struct sim *sim)
{
    ASSERT(lock_order.sets == SETS_MODE_NONE);
    if (sim->threads != NULL) sim->threads->running = NULL;
}

bool
threads_is_detached(const struct sim *sim)
{
    return sim->threads != NULL && sim->threads->running->fiber != NULL;
}

void
threads_defer(struct sim *sim, const struct event *event)
{
    buf_must_add(&sim->threads->all[event->node][event->worker].deferred, event,
                 sizeof(*event));
}

void
threads_event(struct sim *sim, const struct event *event)
{
    struct thread *thread = &sim->threads->all[event->node][event->worker];

    if (event->type == EVENT_RESUME) {
        if (event->serial == thread->resumptions) resume(sim->threads, thread);
    } else if (event->serial == thread->turns) {
        net_answer_busy(sim, event->node, 1U << event->worker, thread->turn);
        sim->nodes[event->node].workers[event->worker].busy_ms += BUSY_ROUND_MS;
        push(sim, thread, EVENT_WATCHDOG, BUSY_ROUND_MS);
    }
}
