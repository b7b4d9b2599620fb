/*
 * control.h - the commands that manage the ring
 * (command/server/ring/kula_control.c).
 */
#ifndef NODE_SERVICES_SERVICE_CONTROL_H
#define NODE_SERVICES_SERVICE_CONTROL_H

#include "redis/resp/reply.h"

struct cmd_call;

/* Implements cmd_host.control. */
void control_run(struct cmd_call *call);

/* Each handler writes one reply. It runs on any worker with no lock held. The
 * node has a ring, but may still be loading. */
void control_colocate(struct cmd_call *call);
void control_config(struct cmd_call *call);
void control_events(struct cmd_call *call);
void control_feature(struct cmd_call *call);
void control_jobs(struct cmd_call *call);
void control_safetostop(struct cmd_call *call);
void control_scale(struct cmd_call *call);
void control_topology(struct cmd_call *call);

/* For SHUTDOWN SAFE: return true if KULA.SAFETOSTOP would, or reply with an
 * error. The node has a ring. */
bool control_check_safe(struct cmd_call *call);

/* Write one field of a map. */
static inline void
control_put_int(struct reply *reply, const char *name, uint64_t value)
{
    reply_bulk_str(reply, name);
    reply_int(reply, (int64_t)value);
}

static inline void
control_put_text(struct reply *reply, const char *name, const char *text)
{
    reply_bulk_str(reply, name);
    reply_bulk_str(reply, text);
}

#endif
