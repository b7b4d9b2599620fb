/*
 * idle_times.h - collect the other owners' reads when OBJECT IDLETIME needs
 * them.
 *
 * A read only marks the key in its own node's copy. The
 * first IDLETIME waits at its client's node, which tells all others. Each node
 * then fetches the marks of the nodes that share slots with it. These also
 * report their further reads (replication/host/reads.h) while the questions go
 * on, which is until a minute after the last IDLETIME. So the command itself
 * needs only one copy, in a pipeline, a transaction or a script.
 *
 * Reports can be dropped, so the marks are fetched again and again meanwhile.
 *
 * The wait only improves the answer. An owner whose marks are missing counts as
 * having read every key when it was last heard of.
 *
 *     letter     u16 node | u8 kind | u8 flags | body
 *     QUESTION   u32 serial | u64 period | u32 cursor
 *     ANSWER     u32 serial | u64 period | u32 next cursor | u64 uptime in ms |
 *                marks (store/read_marks.h)
 *     NOTICE     no body
 *
 * A period is a time of unbroken reports. A question that names another one is
 * answered from cursor 0. Letters can be lost. Worker 0 handles them all.
 */
#ifndef NODE_IDLE_TIMES_H
#define NODE_IDLE_TIMES_H

#include "node/services/service/service.h"

/* See await_key_use in struct cmd_host. */
bool idle_times_await(struct cmd_call *call);
/* Return true while postponed commands must go on waiting. */
bool idle_times_postpone(const struct worker *worker);

extern const struct service idle_times_service;

#endif
