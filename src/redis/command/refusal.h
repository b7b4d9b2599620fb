/*
 * refusal.h - tell the status why this node refuses writes, without a command
 * that tries one. gates.c has the code, because it has the checks.
 */
#ifndef REDIS_COMMAND_REFUSAL_H
#define REDIS_COMMAND_REFUSAL_H

#include "cluster/diagnosis/finding.h"

struct cmd_env;

struct write_refusal {
    enum refusal code;
    const char *text; /* for people; NULL with REFUSAL_NONE */
};

struct write_refusal refusal_find(const struct cmd_env *env);

#endif
