/*
 * save_rules.h - the directive `save`.
 *
 * The rules apply to a node that would load its snapshot at the next start: one
 * that is alone and has no appendonly. In a ring they turn on the log
 * (node/storage/save.h).
 */
#ifndef REDIS_COMMAND_SERVER_SAVE_RULES_H
#define REDIS_COMMAND_SERVER_SAVE_RULES_H

#include "redis/command/command.h"

bool save_rules_exist(const struct settings *settings);
/* Return true if the rules ask for a log in a ring. The default ones yield to
 * an explicit appendonly. */
bool save_rules_imply_log(const struct settings *settings);
/* Return a sentence, after a space, that names save "" if that alone would end
 * the use of the disk. Otherwise return "". */
const char *save_rules_way_out(const struct settings *settings);
/* Return true if a snapshot is what the next start would load. */
bool save_rules_can_apply(const struct cmd_shared *shared);
bool save_rules_apply(const struct cmd_shared *shared);
/* Return true if the rules apply and one of them asks for a save now. */
bool save_rules_are_due(const struct cmd_env *env);
/* Return true if the rules apply and the last save has failed. */
bool save_rules_have_failed(const struct cmd_shared *shared);

#endif
