#include "cluster/diagnosis/headline.h"

#include "base/memory.h"
#include "cluster/diagnosis/advice.h"
#include "cluster/diagnosis/matcher.h"
#include "cluster/diagnosis/reported.h"

enum { NAMES_LISTED = 6 };

/* Some nodes of the input, to be named in a sentence. */
struct group {
    struct datum rows[NAMES_LISTED];
    uint32_t count; /* can exceed the rows */
};

static void
group_add(struct group *group, const struct verdict_node *node)
{
    if (group->count < NAMES_LISTED) group->rows[group->count] = node->row;
    group->count++;
}

/* Append "nodes 2 and 3", or their names. */
static void
put_group(const struct group *group, struct buf *out)
{
    uint32_t listed = (uint32_t)min_u64(group->count, NAMES_LISTED);
    bool has_names = group->count == 1;

    for (uint32_t i = 0; i < listed; i++)
        has_names |= !datum_is(group->rows[i], "name", "") ||
                     datum_int(group->rows[i], "number") == 0;
    if (!has_names) buf_must_printf(out, "nodes ");
    for (uint32_t i = 0; i < listed; i++) {
        if (i > 0) buf_must_printf(out, i + 1 == group->count ? " and " : ", ");
        if (has_names)
            buf_must_printf(out, "%s", verdict_name(group->rows[i]).text);
        else
            buf_must_printf(out, "%lld",
                            (long long)datum_int(group->rows[i], "number"));
    }
    if (listed < group->count)
        buf_must_printf(out, " and %u more", group->count - listed);
}

/* ---- the problems, grouped by cause ---- */

/* That a connection to a dead node fails is no further fact. */
static bool
is_implied(const struct problem *problem)
{
    return problem->code == PROBLEM_NO_ANSWER &&
           !datum_is(problem->node->row, "health", "up");
}

/* Write a problem, together with the later ones that are like it. */
static void
put_line(const struct verdict_input *input, const struct verdict *verdict,
         uint32_t first, bool *is_done, struct buf *out)
{
    struct problem line = verdict->problems[first];
    enum problem_subject subject = PROBLEM_OF_SEVERAL;
    struct group group = {0};

    for (uint32_t i = first; i < verdict->problem_count; i++) {
        const struct problem *one = &verdict->problems[i];

        if (is_done[i] || !problem_is_like(one, &line)) continue;
        is_done[i] = true;
        group_add(&group, one->node);
        if (one->count != line.count) subject = PROBLEM_OF_UNEQUAL;
        if (one->count > line.count) line.count = one->count;
    }
    if (group.count < 2) {
        verdict_put_problem(input, &line, out);
    } else {
        put_group(&group, out);
        problem_put_predicate(&line, subject, out);
    }
    buf_must_add(out, "", 1);
}

static void
put_lines(const struct verdict_input *input, const struct verdict *verdict,
          struct headline *headline)
{
    bool *is_done = mem_must_zero(verdict->problem_count * sizeof(*is_done));

    for (uint32_t i = 0; i < verdict->problem_count; i++)
        is_done[i] = is_implied(&verdict->problems[i]);
    for (uint32_t i = 0; i < verdict->problem_count; i++) {
        if (is_done[i]) continue;
        put_line(input, verdict, i, is_done, &headline->lines);
        headline->line_count++;
    }
    mem_free(is_done);
}

/* ---- the headline ---- */

enum weight {
    WEIGHT_NONE,
    WEIGHT_WORKING,
    WEIGHT_UNSAID, /* commands may fail, but the cause says it best */
    WEIGHT_FLUSH,
    WEIGHT_MISSES,
    WEIGHT_KEYS, /* and more, by classes and slots */
};

/* Return how bad the impact is that a finding describes. */
static int64_t
weight_of(struct datum finding)
{
    enum finding_code code = reported_finding(finding).code;
    size_t classes = datum_count(datum_find(finding, "failing"));

    if (code == FINDING_NOTHING_FAILS) return WEIGHT_WORKING;
    if (code == FINDING_FLUSH_FAILS || code == FINDING_SEARCH_FAILS)
        return WEIGHT_FLUSH;
    if (code == FINDING_VALUES_MISSING) return WEIGHT_MISSES;
    if (code == FINDING_COPY_UNWRITABLE ||
        datum_is(finding, "kind", "unusable"))
        return WEIGHT_UNSAID;
    if (datum_is(finding, "kind", "full")) return WEIGHT_KEYS;
    if (!datum_is(finding, "kind", "failing")) return WEIGHT_NONE;
    if (classes == 0) return WEIGHT_UNSAID;
    return WEIGHT_KEYS + (int64_t)classes * datum_int(finding, "slots");
}

static struct datum
worst_finding(const struct verdict_input *input)
{
    struct datum worst = {input->status.reader, NULL};

    for (uint32_t i = 0; i < input->count; i++) {
        struct datum findings = datum_find(input->nodes[i].answer, "findings");

        for (size_t k = 0; k < datum_count(findings); k++)
            if (weight_of(datum_at(findings, k)) > weight_of(worst))
                worst = datum_at(findings, k);
    }
    return worst;
}

/* In a partition, commands fail only on one side. */
static void
put_side(const struct verdict_input *input, struct datum finding,
         struct buf *out)
{
    struct group group = {0};
    bool has_others = false;

    for (uint32_t i = 0; i < input->count; i++) {
        const struct verdict_node *node = &input->nodes[i];

        if (advice_is_reported(node, finding))
            group_add(&group, node);
        else if (node->answer.value != NULL)
            has_others |= !datum_bool(node->answer, "loading");
    }
    if (!has_others) return;
    buf_must_printf(out, " at ");
    put_group(&group, out);
}

/* Append the worst finding's summary as a phrase. */
static void
put_impact(const struct verdict_input *input, struct buf *out)
{
    struct datum finding = worst_finding(input);
    struct bytes summary = reported_finding(finding).summary;

    if (summary.size < 2 || weight_of(finding) == WEIGHT_UNSAID) return;
    buf_must_add(out, summary.data, summary.size);
    if (summary.data[1] >= 'a') out->data[0] |= 'a' - 'A';
    if (datum_is(finding, "kind", "failing")) put_side(input, finding, out);
    buf_must_printf(out, "; ");
}

static void
put_cause(const struct verdict_input *input, struct headline *headline)
{
    struct group silent = {0};

    for (uint32_t i = 0; i < input->count; i++)
        if (verdict_is_silent(&input->nodes[i]) &&
            !matcher_is_expiry(input->nodes[i].error))
            group_add(&silent, &input->nodes[i]);
    if (silent.count > 1) {
        put_group(&silent, &headline->text);
        buf_must_printf(&headline->text, " do not answer");
        return;
    }
    buf_must_printf(&headline->text, "%s", headline->lines.data);
    headline->quotes_line = true;
    if (headline->line_count > 1)
        buf_must_printf(&headline->text, " (and %u more)",
                        headline->line_count - 1);
}

struct headline
headline_make(const struct verdict_input *input, const struct verdict *verdict)
{
    struct headline headline = {0};

    if (verdict->problem_count > 0) {
        put_lines(input, verdict, &headline);
        put_impact(input, &headline.text);
        put_cause(input, &headline);
    }
    buf_must_add(&headline.text, "", 1);
    return headline;
}

void
headline_deinit(struct headline *headline)
{
    buf_deinit(&headline->text);
    buf_deinit(&headline->lines);
}
