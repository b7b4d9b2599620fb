/*
 * A larger ring divides the work, but also has more of it: fewer keys are
 * local, and a request's slots fall into more replica sets. The forecast counts
 * the messages that the sampled requests need at each size, and scales the
 * measured CPU by their ratio. The measured run time of one-slot requests only
 * divides.
 *
 * Batching and value sizes are ignored, so autoscale.c checks each step.
 */
#include "topology/scale_forecast.h"

#include <math.h>
#include <stdio.h>

/* Relative to reading and answering a client's request. */
#define MESSAGE_WORK 0.5 /* a request between nodes, at each end */
#define KEY_WORK 0.1

#define WORTHWHILE 0.25 /* of the relief that an even division would give */
#define HARMFUL 1.05
#define IDLE_COMMANDS 100

/* The expected number of sets that hold so many random slots. */
static double
sets_reached(double slots, double sets)
{
    return sets * (1 - pow(1 - 1 / sets, slots));
}

/* These return the busiest node's work for one request to the ring. */
static double
read_work(double slots, double nodes, double copies)
{
    double remote = sets_reached(slots, nodes) * (1 - copies / nodes);

    return (1 + slots * KEY_WORK + remote * 2 * MESSAGE_WORK) / nodes;
}

static double
write_work(double slots, double nodes, double copies)
{
    double messages = (1 - 1 / nodes) + (copies - 1); /* for each entry */
    /* Each set logs a prepare and an outcome, unless it is the only one. */
    double entries = 2 * sets_reached(slots, nodes) - pow(nodes, 1 - slots);

    if (nodes <= copies) /* one primary */
        return 1 / nodes + slots * KEY_WORK + messages * MESSAGE_WORK;
    return (1 + slots * copies * KEY_WORK +
            entries * messages * 2 * MESSAGE_WORK) /
           nodes;
}

/* The busiest node's part of the present traffic. */
struct burden {
    double work;      /* only its ratios have a meaning */
    double execution; /* on the scale of SCALE_CPU */
};

static struct burden
burden_at(const struct scale_view *view, double nodes)
{
    double copies = fmin(view->config.copies, nodes);
    struct burden sum = {.work = 1 / nodes};

    for (uint32_t i = 0; i < view->node_count; i++) {
        const struct scale_load *load = &view->nodes[i].load;
        struct scale_mix mix = load->traffic.mix;
        double writes = (double)mix.writes / SCALE_MIX_WHOLE;
        double gathers = (double)mix.gathers / SCALE_MIX_WHOLE;
        double transactions = (double)mix.transactions / SCALE_MIX_WHOLE;
        double reads = fmax(0, 1 - writes - gathers - transactions);
        double undivided = nodes <= copies ? writes : 0;
        double work = 1 / nodes;

        if (!view->nodes[i].is_up) continue;
        if (mix.gather_slots != 0 && mix.transaction_slots != 0)
            work =
                reads * read_work(1, nodes, copies) +
                writes * write_work(1, nodes, copies) +
                gathers * read_work(mix.gather_slots, nodes, copies) +
                transactions * write_work(mix.transaction_slots, nodes, copies);
        sum.work += work * (double)load->signals[SCALE_OPS];
        /* Run time includes pauses, such as a CPU quota's. It must not hide
         * the cost of splitting a request. */
        sum.execution += load->traffic.execution *
                         (undivided + (reads + writes - undivided) / nodes);
    }
    return sum;
}

static double
cpu_at(const struct scale_view *view, double nodes, struct burden now,
       double peak)
{
    struct burden then = peak > 0 ? burden_at(view, nodes) : now;
    double executing = fmin(peak, now.execution);
    double cpu = (peak - executing) * then.work / now.work;

    if (executing > 0) cpu += executing * then.execution / now.execution;
    return cpu;
}

void
scale_forecast_update(struct scale_policy *policy,
                      const struct scale_view *view, double weight)
{
    double owners = fmax(1, policy->owners), peak = 0, commands = 0;
    double fewest = fmax(1, view->config.min_nodes);
    struct burden now = burden_at(view, owners);

    for (uint32_t i = 0; i < view->node_count; i++) {
        const struct scale_node *node = &view->nodes[i];

        if (node->is_up) commands += (double)node->load.signals[SCALE_OPS];
        if (scale_policy_is_live_owner(node))
            peak = fmax(peak, (double)node->load.signals[SCALE_CPU]);
    }
    policy->commands += weight * (commands - policy->commands);
    policy->smallest +=
        weight * (cpu_at(view, fewest, now, peak) - policy->smallest);
    for (uint32_t added = 0; added <= SCALE_STEP_MAX; added++) {
        double cpu = cpu_at(view, owners + added, now, peak);

        policy->forecast[added] += weight * (cpu - policy->forecast[added]);
    }
}

static double
ratio(const struct scale_policy *policy, uint32_t added)
{
    ASSERT(added <= SCALE_STEP_MAX);
    return policy->forecast[0] > 0
               ? policy->forecast[added] / policy->forecast[0]
               : 1;
}

uint32_t
scale_forecast_step(const struct scale_policy *policy, uint32_t least)
{
    for (uint32_t added = least; added <= SCALE_STEP_MAX; added++) {
        if (1 - ratio(policy, added) >=
            WORTHWHILE * added / (policy->owners + added))
            return added;
    }
    return 0;
}

bool
scale_forecast_hurts(const struct scale_policy *policy, uint32_t added)
{
    return added <= SCALE_STEP_MAX && policy->commands >= IDLE_COMMANDS &&
           policy->forecast[0] >= 1 && ratio(policy, added) > HARMFUL;
}

void
scale_forecast_advise(const struct scale_policy *policy, uint32_t added,
                      char text[SCALE_ADVICE_BYTES])
{
    uint32_t step = scale_forecast_step(policy, added + 1);
    char other[40] = "";

    if (step != 0)
        (void)snprintf(other, sizeof(other), ", or grow to %u nodes",
                       policy->owners + step);
    (void)snprintf(
        text, SCALE_ADVICE_BYTES,
        "with this traffic, the busiest of %u nodes needs about %.1f times the "
        "CPU of the busiest of %u; give the nodes more cores%s",
        policy->owners + added, ratio(policy, added), policy->owners, other);
}
