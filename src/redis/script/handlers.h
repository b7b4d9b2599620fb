/*
 * handlers.h - the members of struct scripting (command/scripting.h).
 */
#ifndef REDIS_SCRIPT_HANDLERS_H
#define REDIS_SCRIPT_HANDLERS_H

#include "base/bytes.h"

struct cmd_call;
struct cmd_env;

/* eval.c */
void eval_source(struct cmd_call *call);
void eval_digest(struct cmd_call *call);
void eval_exists(struct cmd_call *call);
void eval_flush(struct cmd_call *call);
void eval_load(struct cmd_call *call);
void eval_show(struct cmd_call *call);
/* Return a script's enum script_flag bits, or 0 if it is invalid or unknown. */
uint32_t eval_source_flags(struct bytes source);
uint32_t eval_digest_flags(const struct cmd_env *env, struct bytes digest);

/* fcall.c */
void fcall_call(struct cmd_call *call);
void fcall_delete(struct cmd_call *call);
void fcall_dump(struct cmd_call *call);
void fcall_flush(struct cmd_call *call);
void fcall_list(struct cmd_call *call);
void fcall_load(struct cmd_call *call);
void fcall_restore(struct cmd_call *call);
void fcall_stats(struct cmd_call *call);

#endif
