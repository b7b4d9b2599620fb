/*
 * scale_task.h - the scaling step in progress, and the input of its hook.
 *
 * The task is replicated, so a new leader finishes it instead of starting a
 * second machine or leaving a drained one running. Its text form is
 *
 *     KIND,FAILURES,RUNNER,NUMBER,PORT,BUS_PORT,HOST,NAME[,PHASE,FROM,TO,COST]
 *
 * Then ;NUMBER,PORT,BUS_PORT,HOST,NAME follows for each postponed
 * release. As one text, a node is never both there and in the task.
 */
#ifndef CLUSTER_TOPOLOGY_SCALE_POLICY_SCALE_TASK_H
#define CLUSTER_TOPOLOGY_SCALE_POLICY_SCALE_TASK_H

#include "base/buf.h"
#include "cluster/topology/scale_policy/scale_policy.h"

enum scale_task_kind {
    SCALE_TASK_NONE,
    SCALE_TASK_LAUNCH, /* wait for a node with a number above node.number */
    SCALE_TASK_DRAIN, /* wait until `node` is a spare, or removed and stopped */
};

enum scale_phase {
    TRIAL_NONE,
    TRIAL_GROWING,
    TRIAL_CHECKING,
    TRIAL_UNDOING,
    TRIAL_REJECTED,
};

/* A growth that must prove to relieve the CPU. It spans several tasks. */
struct scale_trial {
    enum scale_phase phase;
    uint32_t from, to; /* owners */
    uint32_t cost; /* at `from`: the busiest node's ns per command of the ring;
                      0: unknown */
};

enum { SCALE_POSTPONED_MAX = 8 };

/* Nodes that were down when their drain ended. Each becomes a task again once
 * it is removed. */
struct scale_postponed {
    uint32_t count;
    struct scale_identity nodes[SCALE_POSTPONED_MAX];
};

struct scale_task {
    enum scale_task_kind kind;
    uint32_t failures; /* of the hook, in a row */
    uint32_t runner;   /* the node that has claimed the scale-in hook, or 0 */
    struct scale_identity node;
    struct scale_trial trial;
    struct scale_postponed postponed;
};

void scale_task_print(const struct scale_task *task, struct buf *out);
/* Malformed text yields the empty task. */
struct scale_task scale_task_parse(struct bytes text);
/* Append the JSON line for the task's hook. It is shorter than 4096 bytes. */
void scale_task_json(const struct scale_task *task,
                     const struct scale_policy *policy,
                     const struct scale_view *view, const char *reason,
                     struct buf *out);

#endif
