/*
 * machine.h - the state that processes on virtual cores share, and its
 * scheduler.
 *
 * One process runs at a time, so the state needs no lock. Each has its own
 * clock, and the one that is furthest behind runs next. Core 0 is the client's.
 * Time stands still unless the client waits. All times are in nanoseconds.
 */
#ifndef BENCH_MACHINE_H
#define BENCH_MACHINE_H

#include "network.h"

#include <stdint.h>

enum { MACHINE_CLIENT = 0, MACHINE_CORES = 65 };
enum { MILLISECOND = 1000 * 1000, SECOND = 1000 * MILLISECOND };

struct core {
    _Atomic int64_t clock;
    int64_t wake_at;
    _Atomic int may_run; /* a futex */
    int64_t busy;        /* during the last measurement */
};

struct machine {
    int server_count;
    bool has_fixed_costs; /* clocks advance by I/O, not by CPU time */
    bool is_measuring;
    int64_t wall_offset; /* of the wall clock from the monotonic one */
    _Atomic int joined_count;
    _Atomic uint64_t switches;
    int64_t packets; /* between servers, during the last measurement */
    struct core cores[MACHINE_CORES];
    struct network network;
};

/* Map the file, which is created if necessary. Return NULL on failure. */
struct machine *machine_open(const char *path);
bool machine_init(struct machine *machine, int server_count,
                  bool has_fixed_costs);

/* Add a server whose clock is set, and wait for its first turn. */
void machine_join(struct machine *machine, int core);
bool machine_is_complete(const struct machine *machine);

/* Have a core, or every server, run at `at` or earlier. */
void machine_wake(struct machine *machine, int core, int64_t at);
void machine_wake_servers(struct machine *machine, int64_t at);

/* Run the other cores until `until`, or until this one is woken. Return false
 * to the client if a server has died or hangs. */
bool machine_wait(struct machine *machine, int core, int64_t until);

/* For the client: give every server a turn, and let `duration` pass. All
 * servers must have joined. Return as machine_wait(). */
bool machine_pass(struct machine *machine, int64_t duration);

/* For the client: start or end a measurement. Return as machine_wait(). */
bool machine_measure(struct machine *machine, bool is_on);
int64_t machine_packets(const struct machine *machine);
int64_t machine_busy(const struct machine *machine, int core);

#endif
