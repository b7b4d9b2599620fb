/*
 * sort.h - SORT, for ACL checks.
 */
#ifndef REDIS_COMMAND_DATA_SORT_H
#define REDIS_COMMAND_DATA_SORT_H

#include "redis/command/command.h"

/* Return the error of a SORT or SORT_RO for a user that may not read every key,
 * or NULL if the call has neither a BY pattern nor GET. */
const char *sort_refuse_patterns(const struct cmd_call *call);
/* Return true if the call is a valid SORT without STORE. */
bool sort_only_reads(const struct cmd_call *call);

#endif
