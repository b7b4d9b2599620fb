/*
 * Every bound on memory and traffic has two values: a strict one to add copies,
 * and a wider one to keep them. So a steady ring changes at most once.
 */
#include "cluster/topology/copies.h"

#include "cluster/topology/crowding.h"
#include "cluster/topology/gauges.h"

#include <math.h>
#include <stdio.h>

enum {
    SPREAD_PERCENT = 50,      /* of a node's room, to add copies */
    SPREAD_MARK_PERCENT = 80, /* likewise, of scale-memory-high */
    BUSY_PERCENT = 70,        /* of SCALE_CPU, to divide for the traffic */
    BUSY_SECONDS = 60,
    IDLE_COMMANDS = 5, /* per second, below which CPU has other causes */
    ADVISED_COMMANDS = 200,
    LASTING_MS = 10 * 1000,
    DOUBLINGS_MAX = 9,
    FORGIVEN_MS = 3600 * 1000,
};

/* Values of scale_forecast_gain(). */
#define DIVIDE_GAIN 0.8
#define ADVISED_GAIN 1.2

#define CPU_WEIGHT 0.3 /* of the newest second */

struct candidate {
    uint64_t dc, rack;
    double weight;
    const uint64_t *gauges; /* NULL: it is down, or has not reported */
};

struct survey {
    struct candidate nodes[RING_OWNERS_MAX]; /* the first ones */
    uint32_t count;
    bool has_ranges;
    bool is_keeping;   /* the target has more than three copies already */
    bool is_spreading; /* the last completed placement has not */
    bool was_full, wants_one_log;
    uint32_t divided_among; /* the owners of the ring, if it is divided now */
    double data_bytes;      /* of one copy of all slots */
    double memory_percent; /* SCALE_MEMORY of the fullest node with that copy */
};

/* ---- the facts ---- */

static const uint64_t *
gauges_of(const struct members *members, uint32_t number)
{
    struct member_view view;

    if (!members_by_number(members, number, &view) ||
        view.health != MEMBER_UP ||
        !(view.extras->gauges[GAUGE_FLAGS] & FLAG_VALID))
        return NULL;
    return view.extras->gauges;
}

/* Count the slots of the node's replica sets. A lone node has no sets. */
static uint32_t
slots_of(const struct layout *layout, uint32_t number)
{
    uint32_t slots = 0;

    if (layout->sets == NULL) return layout->slot_count;
    for (uint32_t i = 0; i < layout->sets->count; i++) {
        if (ring_set_member_index(&layout->sets->sets[i], number) >= 0)
            slots += layout->sets->sets[i].slot_count;
    }
    return slots;
}

static uint32_t
count_owners(const struct layout *layout)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < layout->count; i++)
        count += layout->members[i].target.token_count > 0;
    return count;
}

bool
copies_are_divided(const struct layout *layout)
{
    return layout != NULL &&
           count_owners(layout) > ring_replicas_total(&layout->replicas);
}

void
copies_observe(struct copies_traffic *traffic, const struct members *members)
{
    const struct layout *layout = members_layout(members);
    uint64_t peak = 0;

    if (layout == NULL) return;
    scale_forecast_fade(&traffic->demand);
    for (uint32_t i = 0; i < layout->count; i++) {
        const uint64_t *gauges = gauges_of(members, layout->members[i].number);

        if (gauges == NULL) continue;
        scale_forecast_add(&traffic->demand, gauges[SCALE_OPS],
                           gauges_unpack_traffic(gauges[GAUGE_TRAFFIC]).mix);
        /* Catching up is load too, but it ends without a division. */
        if (layout->members[i].is_active && (gauges[GAUGE_FLAGS] & FLAG_SYNCED))
            peak = max_u64(peak, gauges[SCALE_CPU]);
    }
    traffic->cpu += CPU_WEIGHT * ((double)peak - traffic->cpu);
    traffic->busy_s = traffic->cpu > BUSY_PERCENT ? traffic->busy_s + 1 : 0;
}

static void
add_candidate(struct survey *survey, const struct members *members,
              const struct layout_member *member)
{
    if (survey->count++ >= RING_OWNERS_MAX) return;
    survey->nodes[survey->count - 1] =
        (struct candidate){member->dc, member->rack, member->target.weight,
                           gauges_of(members, member->number)};
}

/* Gauges lag behind a change, so only a divided ring extrapolates from them. */
static void
measure_data(struct survey *survey, const struct members *members,
             const struct layout *layout)
{
    double bytes = 0, copies = 0;

    for (uint32_t i = 0; i < layout->count; i++) {
        uint32_t number = layout->members[i].number;
        const uint64_t *gauges = gauges_of(members, number);
        double share = (double)slots_of(layout, number) / layout->slot_count;

        if (gauges == NULL || share <= 0) continue;
        if (survey->is_keeping) share = 1;
        survey->wants_one_log |=
            (gauges[GAUGE_FLAGS] & FLAG_WANTS_ONE_LOG) != 0;
        survey->was_full |= (gauges[GAUGE_FLAGS] & FLAG_HAS_EVICTED) != 0;
        survey->data_bytes =
            fmax(survey->data_bytes, (double)gauges[GAUGE_HELD]);
        survey->memory_percent =
            fmax(survey->memory_percent, (double)gauges[SCALE_MEMORY] / share);
        if (!(gauges[GAUGE_FLAGS] & FLAG_SYNCED)) continue;
        bytes += (double)gauges[GAUGE_HELD];
        copies += share;
    }
    if (copies > 0)
        survey->data_bytes = fmax(survey->data_bytes, bytes / copies);
}

static struct survey
take_survey(const struct members *members, const struct layout *layout)
{
    struct survey survey = {
        .has_ranges = layout_has_ranges(layout),
        .is_keeping = layout->replicas.count > RING_AUTO_COPIES,
        .is_spreading = layout->replicas.count <= RING_AUTO_COPIES ||
                        layout->prior_replicas.count <= RING_AUTO_COPIES};

    for (uint32_t i = 0; i < layout->count; i++) {
        if (layout->members[i].target.token_count > 0)
            add_candidate(&survey, members, &layout->members[i]);
    }
    if (copies_are_divided(members_layout(members)))
        survey.divided_among = count_owners(members_layout(members));
    /* The autoscaler also asks about a ring with one node fewer. */
    if (survey.count <= RING_OWNERS_MAX + 1)
        measure_data(&survey, members, layout);
    return survey;
}

/* ---- the rules ---- */

static uint32_t
count_in_rack(const struct survey *survey, uint64_t rack)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < survey->count; i++)
        count += survey->nodes[i].rack == rack;
    return count;
}

/* A rack with half of the nodes takes the quorum with it. That is no loss if it
 * would also hold two of every slot's three copies. */
static bool
suits_racks(const struct survey *survey)
{
    for (uint32_t i = 0; i < survey->count; i++) {
        uint32_t inside = count_in_rack(survey, survey->nodes[i].rack);
        uint32_t outside = survey->count - inside;

        if (inside < outside) continue;
        for (uint32_t k = 0; k < survey->count; k++) {
            if (count_in_rack(survey, survey->nodes[k].rack) < outside)
                return false; /* there is a third rack */
        }
        return inside >= 2 * outside;
    }
    return true;
}

static enum copies_reason
judge_shape(const struct survey *survey)
{
    if (survey->count <= RING_AUTO_COPIES) return COPIES_FEW_NODES;
    if (survey->count > RING_OWNERS_MAX) return COPIES_MANY_NODES;
    if (!survey->has_ranges) return COPIES_TOKENS;
    for (uint32_t i = 1; i < survey->count; i++) {
        if (survey->nodes[i].dc != survey->nodes[0].dc)
            return COPIES_DATACENTERS;
        if (islessgreater(survey->nodes[i].weight, survey->nodes[0].weight))
            return COPIES_WEIGHTS;
    }
    return suits_racks(survey) ? COPIES_EVERYWHERE : COPIES_RACKS;
}

static enum copies_reason
judge_memory(const struct survey *survey, const struct copies_load *load)
{
    double percent = survey->is_keeping ? CROWDED_PERCENT : SPREAD_PERCENT;
    double mark = (double)load->memory_high *
                  (survey->is_keeping ? 100 : SPREAD_MARK_PERCENT) / 100;
    bool has_absent = false;

    if (load->is_crowded || (mark > 0 && survey->memory_percent > mark))
        return COPIES_MEMORY;
    for (uint32_t i = 0; i < survey->count; i++) {
        const uint64_t *gauges = survey->nodes[i].gauges;

        has_absent |= gauges == NULL;
        if (gauges == NULL) continue;
        if (gauges[GAUGE_ROOM] == 0) return COPIES_NO_LIMIT;
        if (survey->data_bytes * 100 > (double)gauges[GAUGE_ROOM] * percent)
            return COPIES_MEMORY;
    }
    if (survey->was_full && !survey->is_keeping && !load->forgets_evictions)
        return COPIES_WAS_FULL;
    /* The change would wait for it. */
    return has_absent && survey->is_spreading ? COPIES_ABSENT
                                              : COPIES_EVERYWHERE;
}

/* A division weakens guarantees, so one log must be proven too slow first. */
static bool
needs_more_primaries(const struct survey *survey,
                     const struct copies_traffic *traffic)
{
    double gain = scale_forecast_gain(&traffic->demand, survey->count);
    double divided_cpu = traffic->cpu * survey->divided_among / survey->count;

    if (scale_forecast_commands(&traffic->demand) < IDLE_COMMANDS) return false;
    if (survey->divided_among > 0)
        return gain < 1 && 2 * divided_cpu > gain * BUSY_PERCENT;
    return gain < DIVIDE_GAIN && traffic->busy_s >= BUSY_SECONDS &&
           !survey->wants_one_log;
}

static enum copies_reason
judge(const struct survey *survey, const struct copies_load *load)
{
    enum copies_reason reason = judge_shape(survey);

    if (reason != COPIES_EVERYWHERE) return reason;
    if (load->needs_three) return COPIES_QUORUMS;
    reason = judge_memory(survey, load);
    if (reason == COPIES_EVERYWHERE &&
        needs_more_primaries(survey, &load->traffic))
        return COPIES_WRITES;
    return reason;
}

struct copies_choice
copies_choose(const struct members *members, const struct layout *draft,
              const struct copies_load *load)
{
    struct survey survey = take_survey(members, draft);
    enum copies_reason reason = judge(&survey, load);

    return (struct copies_choice){
        reason == COPIES_EVERYWHERE ? survey.count : RING_AUTO_COPIES, reason};
}

bool
copies_would_help(const struct members *members, const struct layout *layout,
                  const struct copies_load *load)
{
    struct copies_choice choice;

    if (layout->replicas.is_auto || layout->replicas.dc_count > 0 ||
        layout->replicas.count != RING_AUTO_COPIES ||
        scale_forecast_commands(&load->traffic.demand) < ADVISED_COMMANDS)
        return false;
    choice = copies_choose(members, layout, load);
    return choice.reason == COPIES_EVERYWHERE &&
           scale_forecast_gain(&load->traffic.demand, choice.count) >=
               ADVISED_GAIN;
}

/* A node that a hook starts is assumed to be like one of the smallest rack. */
static void
add_unknown(struct survey *survey)
{
    struct candidate like = survey->nodes[0];

    for (uint32_t i = 1; i < survey->count; i++) {
        if (count_in_rack(survey, survey->nodes[i].rack) <
            count_in_rack(survey, like.rack))
            like = survey->nodes[i];
    }
    survey->nodes[survey->count++] = like;
}

bool
copies_lack_one_node(const struct members *members, const struct layout *layout,
                     const struct copies_load *load)
{
    struct survey survey;

    if (layout == NULL || !layout->replicas.is_auto) return false;
    survey = take_survey(members, layout);
    if (survey.count >= RING_OWNERS_MAX || judge_shape(&survey) != COPIES_RACKS)
        return false;
    add_unknown(&survey);
    return judge(&survey, load) == COPIES_EVERYWHERE;
}

uint32_t
copies_by_size(const struct members *members, const struct copies_load *load)
{
    const struct layout *layout = members_layout(members);
    struct survey survey;
    uint32_t sizes = 0;

    if (layout == NULL) return 0;
    survey = take_survey(members, layout);
    if (survey.count > RING_OWNERS_MAX + 1) return 0;
    for (uint32_t i = 0; i < layout->count; i++) {
        const struct layout_member *spare = &layout->members[i];

        if (!spare->is_active && gauges_of(members, spare->number) != NULL)
            add_candidate(&survey, members, spare);
    }
    while (survey.count < RING_OWNERS_MAX)
        add_unknown(&survey);
    for (survey.count = RING_OWNERS_MAX; survey.count > 0; survey.count--) {
        if (judge(&survey, load) == COPIES_EVERYWHERE)
            sizes |= 1U << survey.count;
    }
    return sizes;
}

const char *
copies_explain(enum copies_reason reason)
{
    static const char *const texts[] = {
        [COPIES_EVERYWHERE] = "a copy on every node, because the data fits",
        [COPIES_FEW_NODES] = "three copies, because there is no fourth node",
        [COPIES_MANY_NODES] =
            "three copies, because there are over eight nodes",
        [COPIES_TOKENS] = "three copies, until 'kula-ctl rebalance' has run",
        [COPIES_DATACENTERS] = "three copies, because of a second data centre",
        [COPIES_WEIGHTS] = "three copies, because the nodes' weights differ",
        [COPIES_RACKS] =
            "three copies, because one rack has at least half of the nodes",
        [COPIES_QUORUMS] =
            "three copies, because a setting pairs a quorum of 3 with 1",
        [COPIES_ABSENT] = "three copies, because a node is down",
        [COPIES_NO_LIMIT] = "three copies, because a node has no maxmemory",
        [COPIES_MEMORY] =
            "three copies, because a node has too little memory for all data",
        [COPIES_WAS_FULL] = "three copies, because the cache has been full",
        [COPIES_WRITES] = "three copies, because writes need more primaries",
    };

    return texts[reason];
}

static void
add_clause(char *text, size_t size, const char *clause)
{
    size_t used = strlen(text);

    (void)snprintf(text + used, size - used, "%s%s", used > 0 ? "; " : "",
                   clause);
}

static void
add_losses(uint32_t bits, char *text, size_t size)
{
    static const char *const losses[] = {
        "MSET is not atomic without multi-key-isolation yes",
        "pipelines can reorder without pipeline-order strict"};

    for (size_t i = 0; i < ARRAY_LEN(losses); i++)
        if (bits >> i & 1) add_clause(text, size, losses[i]);
}

void
copies_add_losses(const struct layout *layout, const struct copies_load *load,
                  char *text, size_t size)
{
    if (layout->replicas.is_auto && copies_are_divided(layout))
        add_losses(load->losses, text, size);
}

/* Any other number of copies is not the default, and so is a decision. */
void
copies_add_division(const struct layout *layout, const struct copies_load *load,
                    char *text, size_t size)
{
    bool has_advice = text[0] != '\0';

    if (!copies_are_divided(layout) || layout->replicas.is_auto ||
        layout->replicas.dc_count > 0 ||
        layout->replicas.count != RING_AUTO_COPIES || load->losses == 0)
        return;
    add_clause(text, size, "the keys are divided among the nodes");
    add_losses(load->losses, text, size);
    if (!has_advice && count_owners(layout) <= RING_OWNERS_MAX)
        add_clause(text, size,
                   "'kula-ctl replicas auto' keeps every key on every node "
                   "instead, if memory and racks allow");
}

/* ---- the pace ---- */

/* Adding copies transfers all data. Each division doubles the wait for that, so
 * a ring with periodic bursts comes to rest. */
bool
copies_are_due(struct copies_pace *pace, uint32_t count, uint32_t chosen,
               int64_t now_ms)
{
    if (count != pace->count) {
        if (count == RING_AUTO_COPIES && pace->count > count) {
            if (now_ms - pace->changed_ms > FORGIVEN_MS) pace->divisions = 0;
            if (pace->divisions < DOUBLINGS_MAX) pace->divisions++;
        }
        pace->count = count;
        pace->changed_ms = pace->agreed_ms = now_ms;
    }
    if (chosen == count) pace->agreed_ms = now_ms;
    return now_ms - pace->agreed_ms >=
           (int64_t)LASTING_MS << (chosen > count ? pace->divisions : 0);
}
