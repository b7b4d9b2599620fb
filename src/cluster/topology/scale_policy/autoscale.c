/*
 *   NONE --high, a spare is up: promote it--> NONE
 *   NONE --high, no spare: scale-out hook--> LAUNCH --joined or failed--> NONE
 *   NONE --low: retire or leave--> DRAIN --spare again, or cancelled--> NONE
 *                                  DRAIN --removed: scale-in hook--> NONE
 *                                  DRAIN --down: postpone its release--> NONE
 *   NONE --a postponed node is removed--> DRAIN
 *
 * The scale-in hook runs only for a node that the ring has removed, so it never
 * stops a machine that still owns data. The leader claims the hook in the task
 * before it runs it, and only a reported failure frees the claim. So a change
 * of leader never repeats the hook. All timers are local and start when this
 * node sees a transition, so clock skew has no effect.
 *
 * Growth for the sake of CPU is a trial, which is replicated with the task:
 *
 *   GROWING --all nodes added--> CHECKING --relief after two windows--> NONE
 *                                CHECKING --no relief--> UNDOING --> REJECTED
 *
 * While REJECTED holds, only a step of at least twice the size is tried.
 */
#include "cluster/topology/scale_policy/autoscale.h"

#include "base/hash.h"
#include "cluster/topology/scale_policy/scale_forecast.h"
#include "ring/map.h"

#include <math.h>
#include <stdarg.h>
#include <stdio.h>

enum {
    RETRY_MS = 5000, /* least base of the backoff after failures */
    DOUBLINGS_MAX = 6,
    STOP_ATTEMPTS = 3,
    AGREEMENT_MS = 15000,  /* until a proposed drain must be visible here */
    RELIEF_PERCENT = 10,   /* of an even division's, to keep a step */
    CHANGE_PERCENT = 150,  /* of a cost, from which the traffic is another */
    UNDO_WINDOWS = 15,     /* for which a refused undo is retried */
    REJECTED_PERIODS = 60, /* of a window and a cool-down */
    DOUBTED_PERIODS = 6,   /* likewise, if the load may just have fallen */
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

/* For outcomes that recur at every step and would flood the history.
 * Those with the same `key` count as one. */
static void
report_once_as(struct autoscale *scaler, const struct scale_view *view,
               const char *action, const char *outcome, const char *key)
{
    uint64_t hash = hash_plain(bytes_str(key));

    set_state(scaler, "%s; %s", scaler->policy.reason, outcome);
    if (!is_leader(scaler, view) || scaler->reported == hash) return;
    scaler->reported = hash;
    report(scaler, action);
}

static void
report_once(struct autoscale *scaler, const struct scale_view *view,
            const char *action, const char *outcome)
{
    report_once_as(scaler, view, action, outcome, outcome);
}

static void
adopt_task(struct autoscale *scaler, const struct scale_task *task)
{
    const struct scale_task *old = &scaler->task;

    if (task->kind != old->kind || task->failures != old->failures ||
        task->runner != old->runner || task->node.number != old->node.number)
        scaler->task_since_ms = scaler->policy.changed_ms =
            scaler->policy.observed_ms;
    if (task->trial.phase != old->trial.phase)
        scaler->trial_since_ms = scaler->policy.observed_ms;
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

/* Return a task that has only what outlasts the present one. */
static struct scale_task
next_task(const struct autoscale *scaler, enum scale_task_kind kind)
{
    return (struct scale_task){.kind = kind,
                               .trial = scaler->task.trial,
                               .postponed = scaler->task.postponed};
}

static void
finish_task(struct autoscale *scaler)
{
    struct scale_task task = next_task(scaler, SCALE_TASK_NONE);

    save_task(scaler, &task);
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
        task = next_task(scaler, SCALE_TASK_NONE);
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

    scaler->running_hook = SCALE_STAY;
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
                  scaler->policy.newest % RING_NUMBERS);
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

/* A new node may have taken the name or address of one that was down. The hook
 * would then stop that node. Return true if the task ends for that reason. */
static bool
spare_successor(struct autoscale *scaler, const struct scale_view *view)
{
    const struct scale_identity *old = &scaler->task.node;

    for (uint32_t i = 0; i < view->node_count; i++) {
        const struct scale_identity *new = &view->nodes[i].identity;
        bool has_name = old->name[0] != '\0' && !strcmp(new->name, old->name);
        bool has_address = old->host[0] != '\0' && new->port == old->port &&
                           !strcmp(new->host, old->host);

        if (view->nodes[i].role == SCALE_REMOVED ||
            new->number == old->number || !(has_name || has_address))
            continue;
        set_state(scaler,
                  "node %u has the name or address of node %u, so "
                  "scale-in-command does not run; check for a leftover machine",
                  new->number, old->number);
        report(scaler, "failed");
        finish_task(scaler);
        return true;
    }
    return false;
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
        if (spare_successor(scaler, view)) return;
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
postpone_release(struct autoscale *scaler)
{
    struct scale_task task = next_task(scaler, SCALE_TASK_NONE);

    if (task.postponed.count == SCALE_POSTPONED_MAX) return;
    task.postponed.nodes[task.postponed.count++] = scaler->task.node;
    set_state(scaler,
              "node %u was down when its drain ended; scale-in-command runs "
              "once it has left or is removed",
              scaler->task.node.number);
    report(scaler, "postponed");
    save_task(scaler, &task);
}

/* Return true if a postponed node has become the task. follow_drain() then
 * releases it, unless it has stayed in the ring. A leader that has just been
 * cut off or stalled may have an outdated list. */
static bool
resume_release(struct autoscale *scaler, const struct scale_view *view)
{
    struct scale_task task = next_task(scaler, SCALE_TASK_DRAIN);
    struct scale_postponed *postponed = &task.postponed;

    if (!is_leader(scaler, view) || view->is_changing ||
        view->now_ms - scaler->policy.unstable_ms <=
            2 * view->config.node_timeout_ms)
        return false;
    for (uint32_t i = 0; i < postponed->count; i++) {
        const struct scale_node *node =
            scale_policy_node(view, postponed->nodes[i].number);

        if (node != NULL && node->role == SCALE_DRAINED) continue;
        task.node = postponed->nodes[i];
        postponed->nodes[i] = postponed->nodes[--postponed->count];
        save_task(scaler, &task);
        return true;
    }
    return false;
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
                scaler->effects.self, AUTOSCALE_CANCEL, &number, 1,
                "the remaining nodes are almost full");
    } else if (role == SCALE_DRAINED) {
        postpone_release(scaler);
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

/* This and the next two return true if this node has started the change. */
static bool
propose(struct autoscale *scaler, const struct scale_view *view,
        enum autoscale_change change, const uint32_t *numbers, uint32_t count)
{
    static const char *const verbs[] = {"promote spare", "retire",
                                        "drain and release"};
    char step[64], more[24] = "";
    const char *refusal;

    if (count > 1)
        (void)snprintf(more, sizeof(more), " and %u more", count - 1);
    (void)snprintf(step, sizeof(step), "%s node %u%s", verbs[change],
                   numbers[0], more);
    if (!may_act(scaler, view, step)) return false;
    refusal = scaler->effects.propose(scaler->effects.self, change, numbers,
                                      count, scaler->policy.reason);
    /* Planning is costly, so even a refusal waits for another window. */
    scaler->policy.trend_since_ms = view->now_ms;
    if (refusal != NULL) {
        report_once(scaler, view, "blocked", refusal);
        return false;
    }
    scaler->policy.changed_ms = view->now_ms;
    report(scaler, change == AUTOSCALE_PROMOTE ? "scale-out" : "scale-in");
    if (change != AUTOSCALE_PROMOTE) {
        struct scale_task task = next_task(scaler, SCALE_TASK_DRAIN);

        task.node = scale_policy_node(view, numbers[0])->identity;
        save_task(scaler, &task);
    }
    return true;
}

/* Spares change together. A hook starts or stops one node at a time. */
static bool
add_nodes(struct autoscale *scaler, const struct scale_view *view,
          uint32_t most)
{
    const struct scale_policy *policy = &scaler->policy;
    uint32_t spares[SCALE_STEP_MAX];
    uint32_t count = scale_policy_spares(view, SCALE_SPARE, most, spares);
    struct scale_task task = {.kind = SCALE_TASK_LAUNCH,
                              .failures = scaler->task.failures,
                              .node.number = policy->newest,
                              .trial = scaler->task.trial,
                              .postponed = scaler->task.postponed};
    uint64_t backoff_ms = max_u64((uint64_t)view->config.cooldown_ms, RETRY_MS)
                          << min_u64(task.failures, DOUBLINGS_MAX);
    int64_t left_ms =
        scaler->task_since_ms + (int64_t)backoff_ms / 2 - view->now_ms;

    if (policy->owners + most > view->config.max_nodes) {
        report_once(scaler, view, "blocked", "scale-max-nodes is reached");
    } else if (count > 0) {
        return propose(scaler, view, AUTOSCALE_PROMOTE, spares, count);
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
        return true;
    }
    return false;
}

static bool
drain_nodes(struct autoscale *scaler, const struct scale_view *view,
            uint32_t most)
{
    const char *refusal = "a node is down or not in sync";
    const struct scale_node *node = NULL;
    uint32_t spares[SCALE_STEP_MAX];
    uint32_t count = scale_policy_spares(view, SCALE_OWNER, most, spares);

    if (scaler->policy.is_healthy &&
        scaler->task.postponed.count < SCALE_POSTPONED_MAX)
        node = scale_policy_surplus(view, scaler->policy.leader,
                                    scaler->task.trial.phase == TRIAL_UNDOING,
                                    &refusal);
    if (node == NULL) {
        report_once(scaler, view, "blocked", refusal);
        return false;
    }
    if (count > 1)
        return propose(scaler, view, AUTOSCALE_RETIRE, spares, count);
    return propose(scaler, view,
                   node->load.started_as_spare ? AUTOSCALE_RETIRE
                                               : AUTOSCALE_LEAVE,
                   &node->identity.number, 1);
}

/* ---- trials ---- */

/* As scale_trial.cost. It also rises if a saturated node serves less. */
static double
present_cost(const struct scale_policy *policy)
{
    if (policy->commands < 1) return 0;
    return fmin(UINT32_MAX,
                policy->readings[SCALE_CPU].peak * 1e7 / policy->commands);
}

static void
set_phase(struct autoscale *scaler, enum scale_phase phase)
{
    struct scale_task task = scaler->task;

    task.trial.phase = phase;
    save_task(scaler, &task);
}

static bool
is_rejected(const struct autoscale *scaler, const struct scale_view *view)
{
    const struct scale_trial *trial = &scaler->task.trial;
    double cost = present_cost(&scaler->policy);
    int64_t age_ms = view->now_ms - scaler->trial_since_ms;
    int64_t period_ms = view->config.window_ms + view->config.cooldown_ms;

    if (trial->phase != TRIAL_REJECTED || trial->from != scaler->policy.owners)
        return false;
    if (trial->cost == 0) return age_ms < DOUBTED_PERIODS * period_ms;
    return age_ms < REJECTED_PERIODS * period_ms &&
           fmax(cost, trial->cost) * 100 <
               fmin(cost, trial->cost) * CHANGE_PERCENT;
}

static void
begin_trial(struct autoscale *scaler, const struct scale_view *view)
{
    const struct scale_policy *policy = &scaler->policy;
    struct scale_trial *trial = &scaler->task.trial;
    uint32_t least =
        is_rejected(scaler, view) ? 2 * (trial->to - trial->from) : 1;
    uint32_t step = scale_forecast_step(policy, least);
    bool is_possible =
        step != 0 && policy->owners + step <= view->config.max_nodes &&
        (step <= policy->spares ||
         scale_policy_node(view, policy->leader)->load.has_out_hook);
    char advice[SCALE_ADVICE_BYTES];

    if (least > 1 && scaler->trial_obstacle != NULL) {
        report_once(scaler, view, "blocked", scaler->trial_obstacle);
    } else if (is_possible || step == 1) {
        if (!add_nodes(scaler, view, step)) return;
        trial->from = policy->owners;
        trial->to = policy->owners + step;
        trial->cost = (uint32_t)present_cost(policy);
        set_phase(scaler, TRIAL_GROWING);
    } else if (least > 1) {
        (void)snprintf(
            advice, sizeof(advice),
            "growing to %u nodes did not help; give the nodes more cores",
            trial->to);
        report_once(scaler, view, "blocked", advice);
    } else {
        scale_forecast_advise(policy, 1, advice);
        report_once_as(scaler, view, "blocked", advice, "forecast");
    }
}

static void
judge_trial(struct autoscale *scaler, const struct scale_view *view)
{
    const struct scale_policy *policy = &scaler->policy;
    struct scale_trial *trial = &scaler->task.trial;
    double percent = 100 * present_cost(policy) / trial->cost;
    double even_relief = 1 - (double)trial->from / policy->owners;
    bool has_helped = 100 - percent >= RELIEF_PERCENT * even_relief;

    set_state(scaler,
              "the busiest of %u nodes needs %.0f%% of the CPU per command of "
              "the busiest of %u; the step %s",
              policy->owners, percent, trial->from,
              has_helped ? "is kept" : "did not help");
    report(scaler, "checked");
    /* Some show only while a new node is idle, and defeat any larger step. */
    scaler->trial_obstacle = policy->obstacle;
    /* A command also costs more at a lower load. The old size then suffices,
     * but the comparison says little about the next peak. */
    if (policy->readings[SCALE_CPU].peak <=
        (double)view->config.high[SCALE_CPU])
        trial->cost = 0;
    set_phase(scaler, has_helped ? TRIAL_NONE : TRIAL_UNDOING);
}

/* Return false to give up, and keep the nodes. */
static bool
undo_trial(struct autoscale *scaler, const struct scale_view *view)
{
    struct scale_policy *policy = &scaler->policy;
    uint32_t from = scaler->task.trial.from;
    double high = (double)view->config.high[SCALE_MEMORY];

    (void)snprintf(policy->reason, sizeof(policy->reason),
                   "growing from %u nodes did not relieve the busiest one",
                   from);
    if (from < view->config.min_nodes ||
        (high != 0 &&
         policy->readings[SCALE_MEMORY].peak * policy->owners > high * from)) {
        report_once(scaler, view, "blocked",
                    "memory or scale-min-nodes now needs the new nodes");
        return false;
    }
    if (view->now_ms < scaler->undo_due_ms ||
        drain_nodes(scaler, view, policy->owners - from))
        return true;
    scaler->undo_due_ms = view->now_ms + view->config.window_ms;
    if (view->now_ms - policy->changed_ms <
        UNDO_WINDOWS * view->config.window_ms + AGREEMENT_MS)
        return true;
    report_once(scaler, view, "failed", "the new nodes could not be drained");
    return false;
}

/* The leader's part, at a size above `from` and up to `to`. */
static void
advance_trial(struct autoscale *scaler, const struct scale_view *view)
{
    struct scale_policy *policy = &scaler->policy;
    struct scale_trial *trial = &scaler->task.trial;

    if (trial->phase == TRIAL_GROWING) {
        (void)snprintf(policy->reason, sizeof(policy->reason),
                       "the load needs %u nodes", trial->to);
        if (policy->owners < trial->to && scaler->task.failures == 0 &&
            add_nodes(scaler, view, trial->to - policy->owners))
            return;
        trial->to = policy->owners;
        set_phase(scaler, trial->cost > 0 ? TRIAL_CHECKING : TRIAL_NONE);
    } else if (trial->phase == TRIAL_UNDOING) {
        if (!undo_trial(scaler, view)) set_phase(scaler, TRIAL_NONE);
    } else if (view->now_ms - policy->changed_ms >=
                   2 * view->config.window_ms &&
               view->now_ms - policy->unhealthy_ms >=
                   2 * view->config.window_ms) {
        judge_trial(scaler, view);
    }
}

/* Return true if a trial postpones other decisions. */
static bool
follow_trial(struct autoscale *scaler, const struct scale_view *view)
{
    const struct scale_policy *policy = &scaler->policy;
    const struct scale_trial *trial = &scaler->task.trial;
    int64_t calm_ms = view->now_ms - policy->changed_ms;

    if (trial->phase == TRIAL_NONE || trial->phase == TRIAL_REJECTED ||
        view->is_changing || policy->leader == 0)
        return false;
    /* An outage distorts the check, and may itself call for more nodes. */
    if (!policy->is_healthy &&
        calm_ms > 2 * view->config.window_ms + AGREEMENT_MS)
        return false;
    set_state(scaler, "waiting to %s the step from %u to %u nodes",
              trial->phase == TRIAL_UNDOING ? "undo" : "check", trial->from,
              trial->to);
    if (!is_leader(scaler, view) || calm_ms < RETRY_MS) return true;
    if (!view->config.is_enabled || view->config.is_dry_run ||
        policy->owners > trial->to) {
        set_phase(scaler, TRIAL_NONE);
    } else if (policy->owners <= trial->from) {
        set_phase(scaler,
                  trial->phase == TRIAL_UNDOING ? TRIAL_REJECTED : TRIAL_NONE);
    } else if (policy->is_healthy) {
        advance_trial(scaler, view);
    }
    return true;
}

/* A node that an operator starts joins without a plan that could warn. */
static void
warn_of_growth(struct autoscale *scaler, const struct scale_view *view,
               const struct scale_policy *before)
{
    uint32_t owners = scaler->policy.owners;

    if (!is_leader(scaler, view) || owners <= before->owners ||
        owners <= view->config.copies ||
        scaler->task.trial.phase == TRIAL_GROWING ||
        !scale_forecast_hurts(before, owners - before->owners))
        return;
    scale_forecast_advise(before, owners - before->owners, scaler->state);
    report(scaler, "warning");
}

/* ---- deciding ---- */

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
    } else if (policy->trend == SCALE_STAY) {
        set_state(scaler, "no change is needed");
    } else if (window_ms > 0 || cooldown_ms > 0) {
        bool is_window = window_ms > cooldown_ms;

        set_state(scaler, "%s; %s ends in %lld s", policy->reason,
                  is_window ? "scale-window" : "scale-cooldown",
                  (long long)((is_window ? window_ms : cooldown_ms) + 999) /
                      1000);
    } else if (policy->trend == SCALE_IN) {
        (void)drain_nodes(scaler, view, 1);
    } else if (policy->obstacle != NULL) {
        report_once(scaler, view, "blocked", policy->obstacle);
    } else if (policy->is_for_cpu) {
        begin_trial(scaler, view);
    } else {
        (void)add_nodes(scaler, view, 1);
    }
}

void
autoscale_step(struct autoscale *scaler, const struct scale_view *view,
               struct bytes task)
{
    struct scale_task shared = scale_task_parse(task);
    struct scale_policy before = scaler->policy;

    scale_policy_observe(&scaler->policy, view);
    adopt_task(scaler, &shared);
    warn_of_growth(scaler, view, &before);
    if (scaler->policy.trend == SCALE_STAY) scaler->reported = 0;
    if (scaler->running_hook != SCALE_STAY) {
        set_state(scaler, "running scale-%s-command",
                  scaler->running_hook == SCALE_OUT ? "out" : "in");
    } else if (shared.kind == SCALE_TASK_LAUNCH) {
        follow_launch(scaler, view);
    } else if (shared.kind == SCALE_TASK_DRAIN && shared.runner != 0) {
        follow_release(scaler, view);
    } else if (shared.kind == SCALE_TASK_DRAIN) {
        follow_drain(scaler, view);
    } else if (!resume_release(scaler, view) && !follow_trial(scaler, view)) {
        decide(scaler, view);
    }
}
