/*
 * Merge the answers of a transaction's steps into the replies of its commands.
 */
#include "coord/txn/cross_plan.h"

#include "base/number.h"

static void
note_error(struct cross *cross, const struct cmd_spec *spec, struct bytes error)
{
    struct cmd_env *env = cross->coord->env;

    metric_add(&env->stats[spec->index].failed, 1);
    metric_add(&env->metrics.error_replies, 1);
    error_stats_note(&env->errors, error);
}

static void
merge_split(const struct cross *cross, const struct cross_result *result,
            struct reply *reply)
{
    const struct cross_step *steps = &cross_steps(cross)[result->first_step];
    const size_t lead = sizeof("*1\r\n") - 1;
    int64_t sum = 0, one;
    uint32_t i;

    if (result->spec->merge == CMD_MERGE_BY_KEY)
        reply_array(reply, result->steps);
    for (i = 0; i < result->steps; i++) {
        struct bytes part = extent_bytes(&cross->answers, steps[i].reply);

        if (part.size < lead) continue;
        if (result->spec->merge == CMD_MERGE_BY_KEY) {
            reply_raw(reply, bytes_of(part.data + lead, part.size - lead));
        } else if (number_parse_int(bytes_of(part.data + 1, part.size - 3),
                                    &one)) {
            sum += one;
        }
    }
    if (result->spec->merge == CMD_MERGE_SUM) reply_int(reply, sum);
    if (result->spec->merge == CMD_MERGE_OK) reply_ok(reply);
}

static void
put_result(struct cross *cross, const struct cross_result *result,
           struct reply *reply)
{
    struct cross_step *steps = &cross_steps(cross)[result->first_step];
    struct bytes text = extent_bytes(&cross->answers, steps[0].reply);
    bool is_error = false;
    uint32_t i;

    for (i = 0; i < result->steps; i++) {
        struct bytes part = extent_bytes(&cross->answers, steps[i].reply);

        (void)cross_keep(cross, &cross->outbox,
                         extent_bytes(&cross->answers, steps[i].outbox));
        if (is_error || part.size == 0 || part.data[0] != '-') continue;
        is_error = true;
        text = part;
    }
    for (i = 0; i < result->steps && is_error; i++)
        steps[i].is_overwrite = false;
    if (is_error && !result->is_deferred && steps[0].site != CROSS_NOWHERE)
        note_error(cross, result->spec, text);
    if (result->is_split && !is_error) {
        merge_split(cross, result, reply);
    } else {
        reply_raw(reply, text);
    }
}

/* Steps that wrote nothing are not needed again. */
static void
drop_last_reads(struct cross *cross)
{
    while (cross->steps.used > 0) {
        const struct cross_step *last =
            &cross_steps(cross)[cross_step_count(cross) - 1];

        if (last->is_write) break;
        if (last->args.at + last->args.size + last->imports.size ==
            cross->log.used)
            cross->log.used = last->args.at;
        cross->step_keys.used = last->first_key * sizeof(uint32_t);
        cross->steps.used -= sizeof(*last);
    }
    if (cross->first_pending > cross_step_count(cross))
        cross->first_pending = cross_step_count(cross);
}

void
cross_reply(struct cross *cross, struct reply *reply)
{
    uint32_t i;

    for (i = 0; i < CROSS_COUNT(cross_result, cross->results) &&
                cross_is_running(cross);
         i++)
        put_result(cross, &CROSS_ITEMS(cross_result, cross->results)[i], reply);
    cross->results.used = cross->answers.used = 0;
    drop_last_reads(cross);
}
