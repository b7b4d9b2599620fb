/*
 * A larger ring divides the work, but also has more of it: fewer keys are
 * local, and a request's slots fall into more replica sets. The forecast counts
 * the messages that the sampled requests need at each size, and scales the
 * measured CPU by their ratio. The measured run time of one-slot requests only
 * divides.
 *
 * Batching and value sizes are ignored, so autoscale.c checks each step.
 */
#include "cluster/topology/scale_policy/scale_forecast.h"

#include "ring/map.h"

#include <math.h>
#include <stdio.h>

/* Relative to reading and answering a client's request. */
#define MESSAGE_WORK 0.5 /* a request between nodes, at each end */
#define KEY_WORK 0.1
/* A single log has large batches, and encodes them once. So a follower beyond
 * the second costs its primary only this part of a message. */
#define FURTHER_COPY 0.15
#define DEMAND_WEIGHT 0.3 /* of the newest second */

#define WORTHWHILE 0.25 /* of the relief that an even division would give */
#define HARMFUL 1.05
#define IDLE_COMMANDS 100

/* The expected number of sets that hold so many random slots. */
static double
sets_reached(double slots, double sets)
{
    return sets * (1 - pow(1 - 1 / sets, slots));
}

/* The messages of the only primary for one write. */
static double
one_set_messages(double nodes)
{
    double further = fmax(0, nodes - RING_AUTO_COPIES);

    return (1 - 1 / nodes) + (nodes - 1 - further) + further * FURTHER_COPY;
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
        return 1 / nodes + slots * KEY_WORK +
               one_set_messages(nodes) * MESSAGE_WORK;
    return (1 + slots * copies * KEY_WORK +
            entries * messages * 2 * MESSAGE_WORK) /
           nodes;
}

/* ---- three copies, or one on every node ---- */

void
scale_forecast_fade(struct scale_demand *demand)
{
    const double kept = 1 - DEMAND_WEIGHT;

    *demand = (struct scale_demand){
        demand->reads * kept,        demand->writes * kept,
        demand->gathers * kept,      demand->transactions * kept,
        demand->gather_slots * kept, demand->transaction_slots * kept};
}

void
scale_forecast_add(struct scale_demand *demand, uint64_t ops,
                   struct scale_mix mix)
{
    double part = DEMAND_WEIGHT * (double)ops / SCALE_MIX_WHOLE;

    if (mix.gather_slots == 0 || mix.transaction_slots == 0) return;
    demand->reads += part * fmax(0, SCALE_MIX_WHOLE - mix.writes - mix.gathers -
                                        mix.transactions);
    demand->writes += part * mix.writes;
    demand->gathers += part * mix.gathers;
    demand->transactions += part * mix.transactions;
    demand->gather_slots += part * mix.gathers * mix.gather_slots;
    demand->transaction_slots +=
        part * mix.transactions * mix.transaction_slots;
}

double
scale_forecast_commands(const struct scale_demand *demand)
{
    return demand->reads + demand->writes + demand->gathers +
           demand->transactions;
}

static double
all_read_work(const struct scale_demand *demand, double nodes, double copies)
{
    double slots =
        demand->gathers > 0 ? demand->gather_slots / demand->gathers : 1;

    return demand->reads * read_work(1, nodes, copies) +
           demand->gathers * read_work(slots, nodes, copies);
}

static double
all_write_work(const struct scale_demand *demand, double nodes, double copies)
{
    double slots = demand->transactions > 0
                       ? demand->transaction_slots / demand->transactions
                       : 1;

    return demand->writes * write_work(1, nodes, copies) +
           demand->transactions * write_work(slots, nodes, copies);
}

/* Any node with a copy serves reads. So one set is limited by its primary's
 * writes or by the mean work of all nodes, whichever is more. */
double
scale_forecast_gain(const struct scale_demand *demand, uint32_t nodes)
{
    double divided = all_read_work(demand, nodes, RING_AUTO_COPIES) +
                     all_write_work(demand, nodes, RING_AUTO_COPIES);
    double mean = all_read_work(demand, nodes, nodes) +
                  (demand->writes + demand->transaction_slots) * KEY_WORK +
                  (demand->writes + demand->transactions) *
                      (1 + one_set_messages(nodes) * 2 * MESSAGE_WORK) / nodes;
    double whole = fmax(mean, all_write_work(demand, nodes, nodes));

    return whole > 0 ? divided / whole : 1;
}

/* ---- other ring sizes ---- */

static double
copies_at(const struct scale_config *config, uint32_t nodes)
{
    if (!config->is_auto) return fmin(config->copies, nodes);
    if (nodes <= RING_OWNERS_MAX && (config->undivided_sizes >> nodes & 1))
        return nodes;
    return fmin(RING_AUTO_COPIES, nodes);
}

/* The busiest node's part of the present traffic. */
struct burden {
    double work;      /* only its ratios have a meaning */
    double execution; /* on the scale of SCALE_CPU */
};

static struct burden
burden_at(const struct scale_view *view, double nodes, double copies)
{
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
    struct burden then =
        peak > 0
            ? burden_at(view, nodes, copies_at(&view->config, (uint32_t)nodes))
            : now;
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
    struct burden now =
        burden_at(view, owners, fmin(view->config.copies, owners));

    for (uint32_t i = 0; i < view->node_count; i++) {
        const struct scale_node *node = &view->nodes[i];

        if (node->is_up) commands += (double)node->load.signals[SCALE_OPS];
        if (scale_policy_is_live_owner(node))
            peak = fmax(peak, (double)node->load.signals[SCALE_CPU]);
    }
    policy->commands += weight * (commands - policy->commands);
    policy->smallest +=
        weight * (cpu_at(view, fewest, now, peak) - policy->smallest);
    policy->fewer +=
        weight * (cpu_at(view, fmax(1, owners - 1), now, peak) - policy->fewer);
    policy->could_copy =
        !view->config.is_auto && view->config.copies == RING_AUTO_COPIES &&
        policy->owners < RING_OWNERS_MAX &&
        view->config.undivided_sizes >> (policy->owners + 1) != 0;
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
        "CPU of the busiest of %u; give the nodes more cores%s%s",
        policy->owners + added, ratio(policy, added), policy->owners, other,
        policy->could_copy ? ", or run 'kula-ctl replicas auto'" : "");
}
