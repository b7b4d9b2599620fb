/*
 *   NONE --high, a spare is up: promote it--> NONE
 *   NONE --high, no spare: scale-out hook--> LAUNCH --joined or failed--> NONE
 *   NONE --low: retire or leave--> DRAIN --spare again, or cancelled--> NONE
 *                                  DRAIN --removed: scale-in hook--> NONE
 *
 * The scale-in hook runs only for a node that the ring has removed, so it never
 * stops a machine that still owns data. The leader claims the hook in the task
 * before it runs it, and only a reported failure frees the claim. So a change
 * of leader never repeats the hook. All timers are local and start when this
 * node sees a transition, so clock skew has no effect.
 */
#include "topology/autoscale.h"

#include "base/hash.h"

#include <stdarg.h>
#include <stdio.h>

enum {
    RETRY_MS = 5000, /* least base of the backoff after failures */
    DOUBLINGS_MAX = 6,
    STOP_ATTEMPTS = 3,
    AGREEMENT_MS = 15000, /* until a proposed drain must be visible here */
};

static void set_state(struct autoscale *scaler, const char *format, ...)
    PRINTF_LIKE(2, 3);

static void
set_state(struct autoscale *scaler, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(scaler->state, sizeof(scaler->state), format, args);
    va_end(args);
}

/* Record the state text as an event. */
static void
report(const struct autoscale *scaler, const char *action)
{
    scaler->effects.event(scaler->effects.self, action, scaler->state);
}

static bool
is_leader(const struct autoscale *scaler, const struct scale_view *view)
{
    return scaler->policy.leader == view->self;
}

/* For outcomes that recur at every step and would flood the history. */
static void
report_once(struct autoscale *scaler, const struct scale_view *view,
            const char *action, const char *outcome)
{
    uint64_t hash = hash_plain(bytes_str(outcome));

    set_state(scaler, "%s; %s", scaler->policy.reason, outcome);
    if (!is_leader(scaler, view) || scaler->reported == hash) return;
    scaler->reported = hash;
    report(scaler, action);
}

static void
adopt_task(struct autoscale *scaler, const struct scale_task *task)
{
    const struct scale_task *old = &scaler->task;

    if (task->kind != old->kind || task->failures != old->failures ||
        task->runner != old->runner || task->node.number != old->node.number)
        scaler->task_since_ms = scaler->policy.changed_ms =
            scaler->policy.observed_ms;
    scaler->task = *task;
}

static void
save_task(struct autoscale *scaler, const struct scale_task *task)
{
    struct buf text = {0};

    adopt_task(scaler, task);
    scale_task_print(task, &text);
    scaler->effects.save(scaler->effects.self, buf_bytes(&text));
    buf_deinit(&text);
}

static void
finish_task(struct autoscale *scaler)
{
    save_task(scaler, &(struct scale_task){.kind = SCALE_TASK_NONE});
}

static void
fail_task(struct autoscale *scaler)
{
    struct scale_task task = scaler->task;

    report(scaler, "failed");
    task.runner = 0;
    if (task.failures < DOUBLINGS_MAX) task.failures++;
    if (task.kind == SCALE_TASK_LAUNCH) {
        task.kind = SCALE_TASK_NONE;
    } else if (task.failures >= STOP_ATTEMPTS) {
        task = (struct scale_task){.kind = SCALE_TASK_NONE};
    }
    save_task(scaler, &task);
}

static void
run_hook(struct autoscale *scaler, const struct scale_view *view,
         enum scale_direction direction, const char *reason)
{
    struct buf input = {0};

    scale_task_json(&scaler->task, &scaler->policy, view, reason, &input);
    scaler->running_hook = direction;
    scaler->effects.run_hook(scaler->effects.self, direction,
                             buf_bytes(&input));
    buf_deinit(&input);
}

void
autoscale_hook_ended(struct autoscale *scaler, const char *error)
{
    const struct scale_task *task = &scaler->task;
    bool is_out = scaler->running_hook == SCALE_OUT;

    scaler->running_hook = SCALE_HOLD;
    /* Another leader may have finished the task meanwhile. */
    if (task->kind != (is_out ? SCALE_TASK_LAUNCH : SCALE_TASK_DRAIN)) return;
    if (is_out) {
        if (error[0] == '\0') return;
        set_state(scaler, "scale-out-command %s", error);
        fail_task(scaler);
    } else if (error[0] != '\0') {
        set_state(scaler, "scale-in-command for node %u (attempt %u of %d) %s",
                  task->node.number, task->failures + 1, STOP_ATTEMPTS, error);
        fail_task(scaler);
    } else {
        set_state(scaler, "scale-in-command released node %u (%s:%u)",
                  task->node.number, task->node.host, task->node.port);
        report(scaler, "released");
        finish_task(scaler);
    }
}

/* ---- following a task ---- */

static void
follow_launch(struct autoscale *scaler, const struct scale_view *view)
{
    int64_t limit_ms = 2 * view->config.hook_timeout_ms;

    set_state(scaler, "waiting for the new node to join");
    if (!is_leader(scaler, view)) return;
    if (scaler->policy.newest > scaler->task.node.number) {
        set_state(scaler, "node %u joined after scale-out-command",
                  scaler->policy.newest);
        report(scaler, "launched");
        finish_task(scaler);
    } else if (view->now_ms - scaler->task_since_ms > limit_ms) {
        set_state(scaler, "no node joined within %lld s of scale-out-command",
                  (long long)(limit_ms / 1000));
        fail_task(scaler);
    }
}

static void
claim_release(struct autoscale *scaler, const struct scale_view *view)
{
    struct scale_task task = scaler->task;

    task.runner = view->self;
    scaler->has_claimed = true;
    save_task(scaler, &task);
}

/* A claim has reached a majority, and won against any rival, once its owner has
 * heard a majority for longer than it takes to notice a partition. */
static void
follow_release(struct autoscale *scaler, const struct scale_view *view)
{
    const struct scale_task *task = &scaler->task;
    int64_t spread_ms = 2 * view->config.node_timeout_ms;
    int64_t waited_ms = view->now_ms - scaler->task_since_ms;

    set_state(scaler, "node %u runs scale-in-command for node %u", task->runner,
              task->node.number);
    if (waited_ms <= spread_ms ||
        view->now_ms - scaler->policy.unstable_ms <= spread_ms)
        return;
    if (task->runner == view->self && scaler->has_claimed) {
        scaler->has_claimed = false;
        run_hook(scaler, view, SCALE_IN, "the node was drained and removed");
    } else if (is_leader(scaler, view) &&
               waited_ms >
                   spread_ms + view->config.hook_timeout_ms + AGREEMENT_MS) {
        set_state(scaler,
                  "node %u reported no result of scale-in-command for node %u "
                  "(%s:%u); check for a leftover machine",
                  task->runner, task->node.number, task->node.host,
                  task->node.port);
        report(scaler, "failed");
        finish_task(scaler);
    }
}

static void
follow_drain(struct autoscale *scaler, const struct scale_view *view)
{
    uint32_t number = scaler->task.node.number;
    const struct scale_node *node = scale_policy_node(view, number);
    const struct scale_node *self = scale_policy_node(view, view->self);
    enum scale_role role = node != NULL ? node->role : SCALE_OWNER;
    int64_t waited_ms = view->now_ms - scaler->task_since_ms;

    set_state(scaler,
              role == SCALE_REMOVED
                  ? "waiting to run scale-in-command for node %u"
                  : "draining node %u",
              number);
    if (!is_leader(scaler, view)) return;
    if (view->is_changing) {
        if (role == SCALE_OWNER && !scale_policy_fits(view, number, 1))
            (void)scaler->effects.propose(
                scaler->effects.self, AUTOSCALE_CANCEL, number,
                "the remaining nodes are almost full");
    } else if (role != SCALE_REMOVED) {
        if (role == SCALE_SPARE || waited_ms > AGREEMENT_MS)
            finish_task(scaler);
    } else if (waited_ms < (int64_t)scaler->task.failures * RETRY_MS) {
        return;
    } else if (self->load.has_in_hook) {
        claim_release(scaler, view);
    } else {
        autoscale_hook_ended(scaler, "is not set on any live node");
    }
}

/* ---- starting a task ---- */

/* Return true if this node is to carry out `step` now. */
static bool
may_act(struct autoscale *scaler, const struct scale_view *view,
        const char *step)
{
    char outcome[SCALE_TEXT_BYTES];

    if (view->config.is_dry_run) {
        (void)snprintf(outcome, sizeof(outcome), "would %.100s", step);
        report_once(scaler, view, "dry-run", outcome);
        return false;
    }
    set_state(scaler, "%s; %s", scaler->policy.reason, step);
    return is_leader(scaler, view);
}

static void
propose(struct autoscale *scaler, const struct scale_view *view,
        enum autoscale_change change, const struct scale_node *node)
{
    static const char *const verbs[] = {"promote spare", "retire",
                                        "drain and release"};
    char step[64];
    const char *refusal;

    (void)snprintf(step, sizeof(step), "%s node %u", verbs[change],
                   node->identity.number);
    if (!may_act(scaler, view, step)) return;
    refusal =
        scaler->effects.propose(scaler->effects.self, change,
                                node->identity.number, scaler->policy.reason);
    /* Planning is costly, so even a refusal waits for another window. */
    scaler->policy.trend_since_ms = view->now_ms;
    if (refusal != NULL) {
        report_once(scaler, view, "blocked", refusal);
        return;
    }
    scaler->policy.changed_ms = view->now_ms;
    report(scaler, change == AUTOSCALE_PROMOTE ? "scale-out" : "scale-in");
    if (change != AUTOSCALE_PROMOTE)
        save_task(scaler, &(struct scale_task){.kind = SCALE_TASK_DRAIN,
                                               .node = node->identity});
}

static void
scale_out(struct autoscale *scaler, const struct scale_view *view)
{
    const struct scale_policy *policy = &scaler->policy;
    const struct scale_node *spare = scale_policy_spare(view);
    struct scale_task task = {.kind = SCALE_TASK_LAUNCH,
                              .failures = scaler->task.failures,
                              .node.number = policy->newest};
    uint64_t backoff_ms = max_u64((uint64_t)view->config.cooldown_ms, RETRY_MS)
                          << min_u64(task.failures, DOUBLINGS_MAX);
    int64_t left_ms =
        scaler->task_since_ms + (int64_t)backoff_ms / 2 - view->now_ms;

    if (policy->obstacle != NULL) {
        report_once(scaler, view, "blocked", policy->obstacle);
    } else if (policy->owners >= view->config.max_nodes) {
        report_once(scaler, view, "blocked", "scale-max-nodes is reached");
    } else if (spare != NULL) {
        propose(scaler, view, AUTOSCALE_PROMOTE, spare);
    } else if (!scale_policy_node(view, policy->leader)->load.has_out_hook) {
        report_once(scaler, view, "blocked",
                    "no spare is up and scale-out-command is not set");
    } else if (task.failures > 0 && left_ms > 0) {
        set_state(scaler, "scale-out-command failed; next attempt in %lld s",
                  (long long)(left_ms + 999) / 1000);
    } else if (may_act(scaler, view, "run scale-out-command")) {
        report(scaler, "scale-out");
        save_task(scaler, &task);
        run_hook(scaler, view, SCALE_OUT, policy->reason);
    }
}

static void
scale_in(struct autoscale *scaler, const struct scale_view *view)
{
    const char *refusal = "a node is down or not in sync";
    const struct scale_node *node = NULL;

    if (scaler->policy.is_healthy)
        node = scale_policy_surplus(view, scaler->policy.leader, &refusal);
    if (node == NULL) {
        report_once(scaler, view, "blocked", refusal);
    } else {
        propose(scaler, view,
                node->load.started_as_spare ? AUTOSCALE_RETIRE
                                            : AUTOSCALE_LEAVE,
                node);
    }
}

static void
decide(struct autoscale *scaler, const struct scale_view *view)
{
    const struct scale_policy *policy = &scaler->policy;
    int64_t window_ms =
        policy->trend_since_ms + view->config.window_ms - view->now_ms;
    int64_t cooldown_ms =
        policy->changed_ms + view->config.cooldown_ms - view->now_ms;

    if (!view->config.is_enabled) {
        set_state(scaler, "disabled");
    } else if (policy->leader == 0) {
        set_state(scaler, "waiting for a majority of the members");
    } else if (view->is_changing) {
        set_state(scaler, "waiting for a membership change to finish");
    } else if (policy->trend == SCALE_HOLD) {
        set_state(scaler, "no change is needed");
    } else if (window_ms > 0 || cooldown_ms > 0) {
        bool is_window = window_ms > cooldown_ms;

        set_state(scaler, "%s; %s ends in %lld s", policy->reason,
                  is_window ? "scale-window" : "scale-cooldown",
                  (long long)((is_window ? window_ms : cooldown_ms) + 999) /
                      1000);
    } else if (policy->trend == SCALE_OUT) {
        scale_out(scaler, view);
    } else {
        scale_in(scaler, view);
    }
}

void
autoscale_step(struct autoscale *scaler, const struct scale_view *view,
               struct bytes task)
{
    struct scale_task shared = scale_task_parse(task);

    scale_policy_observe(&scaler->policy, view);
    adopt_task(scaler, &shared);
    if (scaler->policy.trend == SCALE_HOLD) scaler->reported = 0;
    if (scaler->running_hook != SCALE_HOLD) {
        set_state(scaler, "running scale-%s-command",
                  scaler->running_hook == SCALE_OUT ? "out" : "in");
    } else if (shared.kind == SCALE_TASK_LAUNCH) {
        follow_launch(scaler, view);
    } else if (shared.kind == SCALE_TASK_DRAIN && shared.runner != 0) {
        follow_release(scaler, view);
    } else if (shared.kind == SCALE_TASK_DRAIN) {
        follow_drain(scaler, view);
    } else {
        decide(scaler, view);
    }
}
