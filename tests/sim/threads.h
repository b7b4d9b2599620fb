/*
 * threads.h - interleave the workers of a node, as threads would.
 *
 * A worker can be suspended at lock_yield(), and is at a contended lock. Its
 * events then wait, while its node's other workers and the network go on. A
 * deadlock aborts the run. Only one world at a time can have threads.
 */
#ifndef SIM_THREADS_H
#define SIM_THREADS_H

#include "sim/sim.h"

enum { SIM_GO_ON = -1 };

/* Return for how many ms the worker stops at this yield point, or SIM_GO_ON.
 * `lock_order` is the worker's. */
typedef int64_t sim_schedule(void *context, uint32_t node, uint32_t worker);

/* Return the workers per node for a seed of --threads: two to four. */
uint32_t sim_threads_of_seed(uint64_t seed);
/* Interleave from now on. With a NULL `schedule`, the seed decides. */
void sim_interleave(struct sim *sim, sim_schedule *schedule, void *context);
bool sim_has_threads(const struct sim *sim);
bool sim_is_suspended(const struct sim *sim, uint32_t node, uint32_t worker);
bool sim_is_locked(struct sim *sim, uint32_t node, uint32_t slot);
/* Let the node's suspended workers complete their turns at once, worker 0 last.
 */
void sim_finish_turns(struct sim *sim, uint32_t node);
/* Run until some write has been suspended in its execution, or for a second. */
void sim_await_write(struct sim *sim);

/* ---- For the simulator's own files. All work without threads too. ---- */

struct event;

void threads_free(struct sim *sim);
/* Run `loop` until it returns without having been suspended. */
void threads_drive(struct sim *sim, void (*loop)(void *sim));
/* Between these calls, the loop acts as the worker. */
void threads_enter(struct sim *sim, uint32_t node, uint32_t worker);
void threads_leave(struct sim *sim);
/* Return true if the worker has been suspended since threads_enter(). Another
 * loop has then taken over, and this one must end the turn and return. */
bool threads_is_detached(const struct sim *sim);
/* Take over an event of a suspended worker, until its turn ends. */
void threads_defer(struct sim *sim, const struct event *event);
/* Carry out EVENT_RESUME or EVENT_WATCHDOG. */
void threads_event(struct sim *sim, const struct event *event);

#endif
