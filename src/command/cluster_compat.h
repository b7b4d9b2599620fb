/*
 * cluster_compat.h - workarounds for cluster clients that mishandle MOVED.
 *
 * Clients are recognized by how they behave, so others can be mistaken for
 * them. Without cluster-aliases, that costs only a forwarded command.
 */
#ifndef COMMAND_CLUSTER_COMPAT_H
#define COMMAND_CLUSTER_COMPAT_H

#include "command/command.h"
#include "member/member.h"

enum cluster_compat_action {
    CLUSTER_COMPAT_SERVE,  /* do not redirect the command */
    CLUSTER_COMPAT_MOVED,  /* redirect it to the slot's master */
    CLUSTER_COMPAT_RELOAD, /* redirect it to this node's alias, if it has one */
};

/* Call this for every command of a cluster client. */
void cluster_compat_note(const struct cmd_call *call);

/* Decide about a command whose slot has another master. */
enum cluster_compat_action cluster_compat_decide(const struct cmd_call *call,
                                                 uint32_t slot);

/* Return true if this CLUSTER SLOTS should list aliases as replicas. */
bool cluster_compat_lists_aliases(const struct cmd_call *call);

/* Replace the host with another spelling of it. Return false, and leave it
 * unchanged, if there is none. */
bool cluster_compat_alias(char host[MEMBER_ADDRESS_MAX + 1]);

#endif
