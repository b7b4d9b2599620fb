/*
 * run.h - compile and execute Lua for a command.
 *
 * The steps of a run return false once it has failed. They write to the
 * interpreter's buffer, and run_end() passes that on as the command's reply.
 */
#ifndef REDIS_SCRIPT_RUN_H
#define REDIS_SCRIPT_RUN_H

#include "redis/script/state.h"

/* Check the numkeys argument. On failure, reply and return false. */
bool run_parse_key_count(struct cmd_call *call, const char *not_a_number,
                         uint32_t *key_count);

/* Set run->call, and for execution also name, flags, key_count and is_function.
 * On failure, reply and return false; there is no run_end() then. */
bool run_begin(struct run *run);
/* Reply with the result or the error, if there is one. */
void run_end(struct run *run);

bool run_compile_script(struct run *run, const struct script *script);
/* Compiles the script if need be. */
void run_script(struct run *run, const struct script *script);
/* Run a library's top level, and append its functions to `value`. */
bool run_inspect_library(struct run *run, struct bytes source,
                         struct buf *value);
/* Call run->name. Loads the library if need be. */
void run_function(struct run *run, const struct catalog_record *library);

#endif
