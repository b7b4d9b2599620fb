/*
 * scripts.h - a node's scripting engine.
 */
#ifndef REDIS_SCRIPT_SCRIPTS_H
#define REDIS_SCRIPT_SCRIPTS_H

#include "cluster/member/catalog.h"
#include "redis/command/command.h"

/* Set shared->scripts and shared->scripting. The catalog is borrowed. */
void scripts_init(struct cmd_shared *shared, struct catalog *catalog);
/* No script may be running. */
void scripts_deinit(struct cmd_shared *shared);
/* Call on each worker with every tick. */
void scripts_tick(const struct cmd_env *env);

/* Load a library before the workers run, as FUNCTION LOAD REPLACE would. On
 * failure, `error` gets the error reply. The caller saves the catalog. */
bool fcall_preload(struct cmd_env *env, struct bytes source,
                   struct reply *error);

#endif
