/*
 * analysis.h - tell from a script's source that it cannot write.
 *
 * That holds if it calls only reading commands, names each by a literal, and
 * has no other way to the `redis` table. Comments and strings count as code, so
 * any doubt means that it may write.
 */
#ifndef REDIS_SCRIPT_ANALYSIS_H
#define REDIS_SCRIPT_ANALYSIS_H

#include "base/bytes.h"

/* Return the flags, with SCRIPT_ONLY_READS if a script without a shebang cannot
 * write. */
uint32_t analysis_add_flags(struct bytes source, uint32_t flags);

#endif
