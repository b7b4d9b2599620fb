/*
 * analysis.h - tell from a script's source what it cannot do.
 *
 * That needs a script that names each command by a literal, and has no other
 * way to the `redis` table. Comments and strings count as code, so any doubt
 * means that it may do anything.
 */
#ifndef REDIS_SCRIPT_ANALYSIS_H
#define REDIS_SCRIPT_ANALYSIS_H

#include "base/bytes.h"

/* Return the flags, with SCRIPT_ONLY_READS if a script without a shebang cannot
 * write. */
uint32_t analysis_add_flags(struct bytes source, uint32_t flags);
/* Return true for a short script without loops or functions, whose commands
 * each have one key from KEYS. It can run in a window, where nothing may stop
 * it. */
bool analysis_is_plain(struct bytes source);

#endif
