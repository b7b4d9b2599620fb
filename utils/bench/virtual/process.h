/*
 * process.h - a process on a virtual core: its turns and its clock.
 *
 * The library is loaded with LD_PRELOAD. VIRTUAL_MACHINE names the shared file,
 * and VIRTUAL_CORE the core. A server must have one level-triggered epoll loop.
 * Its other threads see the virtual clock, but run and sleep in real time.
 */
#ifndef BENCH_PROCESS_H
#define BENCH_PROCESS_H

#include "machine.h"

#if __has_include(<valgrind/callgrind.h>)
#include <valgrind/callgrind.h>
#else
#define CALLGRIND_START_INSTRUMENTATION
#define CALLGRIND_TOGGLE_COLLECT
#define CALLGRIND_ZERO_STATS
#define CALLGRIND_DUMP_STATS
#endif

/* These are global because the C library's functions take no context. */
extern struct machine *process_machine;
extern int process_core;
extern thread_local bool process_is_loop; /* this thread takes the turns */

/* Make the calling thread the server's loop, and wait for its first turn. */
void process_join(void);

/* Return the loop's time. */
int64_t process_now(void);

/* Advance a server's clock if the machine has fixed costs. */
void process_charge(int64_t cost);

/* Set the clock, which takes back the cost of the library's own work. */
void process_set_clock(int64_t time);

/* End the turn. The next starts at `until`, or when bytes arrive. */
void process_wait(int64_t until);

/* kula-load looks this up, and calls it around the measured requests. */
void process_measure(bool is_on);

[[noreturn]] void process_fail(const char *reason);

#endif
