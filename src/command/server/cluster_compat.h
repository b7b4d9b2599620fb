/*
 * cluster_compat.h - workarounds for cluster clients that mishandle MOVED.
 *
 * Clients are recognized by how they behave, so others can be mistaken for
 * them. Without cluster-aliases, that costs only a forwarded command.
 */
#ifndef COMMAND_SERVER_CLUSTER_COMPAT_H
#define COMMAND_SERVER_CLUSTER_COMPAT_H

#include "command/command.h"
#include "member/member.h"

/* Call this for every command of a cluster client. */
void cluster_compat_note(const struct cmd_call *call);

/* Return true, once after each change, if a command with keys should be
 * redirected to this node's alias. */
bool cluster_compat_reloads(const struct cmd_call *call);
/* Return false to serve a command whose slot has another master. */
bool cluster_compat_redirects(const struct cmd_call *call, uint32_t slot);

/* Return true if this CLUSTER SLOTS should list aliases as replicas. */
bool cluster_compat_lists_aliases(const struct cmd_call *call);

/* Replace the host with another spelling of it. Return false, and leave it
 * unchanged, if there is none. */
bool cluster_compat_alias(char host[MEMBER_ADDRESS_MAX + 1]);

/* valkey-glide gives an address one role, and every cluster port is a master.
 * So its replicas are at their ordinary ports. Return true if CLUSTER SLOTS
 * should list them. */
bool cluster_compat_lists_replicas(const struct cmd_call *call);
/* A cluster command has come over another port. If its client gets replicas,
 * make the connection a cluster client of a replica. */
void cluster_compat_adopt(const struct cmd_call *call);

#endif
