/*
 * save.h - a snapshot of the log, from being asked for to its end.
 *
 *   NONE --SAVE, BGSAVE--> ASKED --> RUNS --> NONE
 *                            |        ^
 *                            +--> WAITS: the log lacks something, or has no
 *                                        room to begin with, at the moment
 *
 * Who has taken it to ASKED begins it; WAITS and RUNS are looked after by
 * worker 0 (node/storage/). On a node without a log every save WAITS,
 * while node/storage/save.c opens one for it and all keys are written there.
 */
#ifndef REDIS_COMMAND_SERVER_SAVE_H
#define REDIS_COMMAND_SERVER_SAVE_H

#include "redis/command/command.h"

enum save_state { SAVE_NONE, SAVE_ASKED, SAVE_WAITS, SAVE_RUNS };

static inline enum save_state
save_state(const struct cmd_shared *shared)
{
    return (enum save_state)atomic_load(&shared->log_facts.save_state);
}

/* Go from NONE to WAITS. Return false if a save is under way. */
bool save_schedule(struct cmd_shared *shared, int64_t now_ms);
/* Begins what is ASKED or WAITS: it RUNS. False: not now; log_error() may say
 * why. */
bool save_begin(struct cmd_shared *shared, struct log *log);
void save_end(const struct cmd_env *env, bool has_come);

#endif
