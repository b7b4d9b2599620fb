/*
 * busy.h - time limits, and the runs that SCRIPT KILL can reach.
 */
#ifndef REDIS_SCRIPT_BUSY_H
#define REDIS_SCRIPT_BUSY_H

#include "redis/script/state.h"
#include "redis/script/vm.h"

enum {
    BUSY_AFTER_MS = 100,
    BUSY_LOAD_MS = 500, /* for loading, which cannot pause */
};

/* vm_job.pause for a run inside a command with CMD_NESTS, and for any other. */
enum vm_stop busy_pause(void *run);
enum vm_stop busy_check_load(void *run);
/* Call when a run ends. */
void busy_end(struct run *run);

/* Return true if some writes of the run can no longer be undone. */
bool busy_has_committed(const struct run *run);

#define BUSY_SPARED (UINT64_C(1) << 32)

/* Stop the node's busy scripts or functions. Return how many, plus BUSY_SPARED
 * for each that goes on because it has committed. */
uint64_t busy_kill(struct scripts *scripts, bool functions);
uint64_t busy_count(struct scripts *scripts);
/* Write the running_script of FUNCTION STATS. */
void busy_describe_function(struct scripts *scripts, struct reply *reply);

#endif
