/*
 * autoscale.h - the autoscaler's state machine. Every node steps it, so that
 * any of them can take over, but only the leader acts.
 */
#ifndef CLUSTER_TOPOLOGY_SCALE_POLICY_AUTOSCALE_H
#define CLUSTER_TOPOLOGY_SCALE_POLICY_AUTOSCALE_H

#include "cluster/topology/scale_policy/scale_task.h"

enum { AUTOSCALE_STATE_BYTES = 400 };

enum autoscale_change {
    AUTOSCALE_PROMOTE, /* a spare becomes an owner */
    AUTOSCALE_RETIRE,  /* an owner drains and becomes a spare */
    AUTOSCALE_LEAVE,   /* an owner drains and is removed */
    AUTOSCALE_CANCEL,  /* a draining owner stays */
};

struct autoscale_effects {
    /* Propose a change to the ring. Return NULL, or why it is refused. */
    const char *(*propose)(void *self, enum autoscale_change change,
                           const uint32_t *numbers, uint32_t count,
                           const char *reason);
    /* Start a hook. autoscale_hook_ended must follow, after this step. */
    void (*run_hook)(void *self, enum scale_direction direction,
                     struct bytes input);
    /* Replicate the task. Later steps receive it as `task`. */
    void (*save)(void *self, struct bytes task);
    void (*event)(void *self, const char *action, const char *text);
    void *self;
};

/* Initialize `effects` and zero the rest. */
struct autoscale {
    struct autoscale_effects effects;
    struct scale_policy policy;
    struct scale_task task;
    int64_t task_since_ms, trial_since_ms;
    const char *trial_obstacle;        /* at this node's last check, or NULL */
    int64_t undo_due_ms;               /* the next attempt after a refusal */
    enum scale_direction running_hook; /* SCALE_STAY: none on this node */
    bool
        has_claimed; /* this run has claimed the scale-in hook and not run it */
    uint64_t reported;                 /* hash of the last repeatable event */
    char state[AUTOSCALE_STATE_BYTES]; /* what it is doing, for operators */
};

/* Call about once a second, with the newest task that any node saved. */
void autoscale_step(struct autoscale *scaler, const struct scale_view *view,
                    struct bytes task);
/* `error` is "" if the hook succeeded. */
void autoscale_hook_ended(struct autoscale *scaler, const char *error);

#endif
