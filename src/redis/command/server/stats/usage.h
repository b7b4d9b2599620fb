/*
 * usage.h - execution time and traffic by key and by slot, for HOTKEYS and
 * CLUSTER SLOT-STATS.
 *
 * While either is on, each worker sets the limits of the slow log and of
 * COMMANDLOG to 0 (struct cmd_limits). Every command then takes their slow
 * paths, which report it here. Otherwise this costs a command nothing.
 *
 * A command counts on the node that its client asked. Zeroed memory is a valid
 * struct usage.
 */
#ifndef REDIS_COMMAND_SERVER_STATS_USAGE_H
#define REDIS_COMMAND_SERVER_STATS_USAGE_H

#include "redis/command/server/stats/hot_keys.h"
#include "ring/slot.h"

enum usage_metric { USAGE_CPU_NS, USAGE_BYTES_IN, USAGE_BYTES_OUT };
enum { USAGE_METRICS = USAGE_BYTES_OUT + 1 };

/* One metric of a HOTKEYS run. */
struct usage_tally {
    bool is_wanted;
    uint64_t all;      /* of all commands */
    uint64_t selected; /* of those in the selected slots */
    uint64_t sampled;  /* of those among them that `keys` has seen */
    struct hot_keys keys;
};

struct usage_times {
    int64_t now_ms;
    uint64_t user_us, system_us; /* of the process */
};

/* From HOTKEYS START to the next one, or to HOTKEYS RESET. */
struct usage_run {
    int64_t key_count, sample_ratio, duration_s; /* a duration of 0: no limit */
    bool has_slots;
    uint64_t slots[SLOT_COUNT / 64];
    int64_t start_wall_ms;
    struct usage_times start, end;
    struct usage_tally cpu, net; /* in nanoseconds and bytes */
};

struct usage_slots {
    _Atomic uint64_t amounts[SLOT_COUNT * USAGE_METRICS];
};

struct usage {
    struct lock lock;        /* of `run`, and for changing the other two */
    struct usage_run *run;   /* owned; NULL: none */
    _Atomic bool is_running; /* `run` has not ended */
    struct usage_slots *_Atomic slots; /* owned; NULL until needed */
};

struct cmd_env;

void usage_deinit(struct usage *usage);
/* Return true if commands must be reported. End a run whose time is up. */
bool usage_is_wanted(const struct cmd_env *env);
/* The call may be one that the gates refused. */
void usage_note(const struct cmd_call *call, enum usage_metric metric,
                uint64_t amount);

uint64_t usage_of_slot(const struct usage *usage, uint32_t slot,
                       enum usage_metric metric);
void usage_reset_slots(struct usage *usage);

struct usage_times usage_times(const struct cmd_env *env);
/* End the run, with the lock held. Return false if none is running. */
bool usage_stop(const struct cmd_env *env);

static inline bool
usage_run_has_slot(const struct usage_run *run, uint32_t slot)
{
    return !run->has_slots || (run->slots[slot / 64] >> slot % 64 & 1);
}

#endif
