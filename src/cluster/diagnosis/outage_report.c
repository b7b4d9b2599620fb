#include "cluster/diagnosis/outage_report.h"

static const struct {
    const char *name, *text;
    const char *unmerged; /* while INCR and SADD need a quorum; NULL: text */
} classes[IMPACT_CLASSES] = {
    {"reads", "reads", NULL},
    {"blind-writes", "plain writes (SET, DEL, INCR)",
     "plain writes (SET, DEL)"},
    {"mergeable-writes", "updates (HSET, SADD, ZADD, EXPIRE)",
     "updates (HSET, EXPIRE)"},
    {"conditional-writes", "conditional writes (SET NX, lists, scripts)",
     "conditional writes (SET NX, INCR, SADD, lists, scripts)"},
    {"listing", "KEYS, DBSIZE", NULL},
    {"flush", "FLUSHDB and FLUSHALL", NULL},
};

const char *
diagnosis_class_name(enum impact_class which)
{
    return classes[which].name;
}

/* ---- consequences ---- */

static const char *
class_text(const struct writer *writer, enum impact_class which)
{
    const struct impact_quorums *quorums = &writer->input->quorums;

    if (!quorums->is_conditional_safe || quorums->merges_claims ||
        classes[which].unmerged == NULL)
        return classes[which].text;
    /* A W above the majority can stop the others, while INCR uses a stand-in.
     */
    return which == IMPACT_CONDITIONAL_WRITES &&
                   quorums->w > ring_map_copies(writer->input->map) / 2 + 1
               ? classes[which].text
               : classes[which].unmerged;
}

static void
say_classes(struct writer *writer, uint32_t failing)
{
    uint32_t count = (uint32_t)__builtin_popcount(failing), said = 0, i;

    if ((failing & WRITES) == WRITES) {
        writer_say(writer, failing == WRITES ? "Writes" : "Reads and writes");
        return;
    }
    for (i = 0; i < IMPACT_KEYED_CLASSES; i++) {
        if (!(failing >> i & 1)) continue;
        writer_say_separator(writer, said++, count);
        writer_say(writer, class_text(writer, i));
    }
    writer->text.data[0] = (char)(writer->text.data[0] - 'a' + 'A');
}

/* Classes that fail on equally many slots share a sentence. */
static void
report_failures(struct writer *writer, const struct impact *impact)
{
    uint32_t done = 0, i, k;

    for (i = 0; i < IMPACT_KEYED_CLASSES; i++) {
        uint32_t slots = impact->failing[i], failing = 0;

        if (slots == 0 || (done >> i & 1)) continue;
        for (k = i; k < IMPACT_KEYED_CLASSES; k++)
            failing |= (uint32_t)(impact->failing[k] == slots) << k;
        done |= failing;
        say_classes(writer, failing);
        writer_say(writer, " fail on ");
        writer_say_share(writer, slots);
        writer_end_summary(writer);
        writer_say(writer, ".");
        writer_emit(writer, FINDING_COMMANDS_FAIL, failing, slots);
    }
    if (writer->input->has_indexes && impact->leaderless > 0) {
        writer_say(writer, "All searches fail");
        writer_end_summary(writer);
        writer_say(writer, ", because they need every slot.");
        writer_emit(writer, FINDING_SEARCH_FAILS, 0,
                    ring_map_slot_count(writer->input->map));
    }
    /* The next finding explains why everything fails. */
    if (impact->failing[IMPACT_FLUSH] == 0 || writer->input->quorums.bars_reads)
        return;
    done = 1U << IMPACT_FLUSH;
    if (impact->failing[IMPACT_LISTING] > 0) {
        done |= 1U << IMPACT_LISTING;
        buf_must_printf(&writer->text, "%s, ", classes[IMPACT_LISTING].text);
    }
    buf_must_printf(&writer->text, "%s fail", classes[IMPACT_FLUSH].text);
    writer_end_summary(writer);
    writer_say(writer, ".");
    writer_emit(writer, FINDING_FLUSH_FAILS, done,
                ring_map_slot_count(writer->input->map));
}

static void
report_minority(struct writer *writer)
{
    writer_say(writer, "This node reaches fewer than half of the owners");
    writer_end_summary(writer);
    writer_say(writer,
               "; for a cache that must always answer, set sloppy-quorum 1.");
    writer_emit(writer, FINDING_IN_MINORITY, 0,
                ring_map_slot_count(writer->input->map));
}

static bool
may_have_values(const struct diagnosis_input *input,
                const struct diagnosis_member *member)
{
    (void)input;
    return !member->is_reachable && !member->is_down && member->slots > 0;
}

/* What some prefix rules suffer, beyond what all keys do. */
struct rules_impact {
    uint32_t count, slots, failing;
};

static void
emit_rules(struct writer *writer, enum finding_code code,
           const struct rules_impact *rules, const char *rest)
{
    writer_end_summary(writer);
    writer_say(writer, rest);
    buf_must_printf(&writer->command, "kula-ctl prefixes");
    writer_emit(writer, code, rules->failing, rules->slots);
}

static void
report_stricter_rules(struct writer *writer, const struct rules_impact *rules)
{
    say_classes(writer, rules->failing);
    if (rules->count > 1)
        buf_must_printf(&writer->text,
                        " fail under %u stricter prefix rules, at worst",
                        rules->count);
    writer_say(writer, rules->count > 1 ? " on " : " fail on ");
    writer_say_share(writer, rules->slots);
    if (rules->count == 1) writer_say(writer, " under 1 stricter prefix rule");
    emit_rules(writer, FINDING_RULES_FAIL, rules, ". See:");
}

static void
report_missing_values(struct writer *writer, const struct rules_impact *rules)
{
    writer_say(writer, rules->count > 1 ? "Values are missing for up to "
                                        : "Values are missing for ");
    writer_say_share(writer, rules->slots);
    buf_must_printf(&writer->text, " under %u prefix rule%s with fewer copies",
                    rules->count, rules->count > 1 ? "s" : "");
    emit_rules(writer, FINDING_VALUES_MISSING, rules,
               ". Reads of them are misses. Strict reads, and writes that need "
               "the old value, time out. See:");
}

/* The prefixes are users' data, which KULA.STATUS does not show. Return true if
 * any rule fares worse than the ring's quorums. */
static bool
report_rules(struct writer *writer, const enum impact_state *states,
             const struct impact *usual)
{
    const struct diagnosis_input *input = writer->input;
    struct rules_impact stricter = {0}, missing = {0};

    for (uint32_t i = 0; i < input->rule_count; i++) {
        struct impact_quorums rule = input->rules[i];
        struct impact impact =
            impact_measure(input->map, input->primaries, states, &rule);
        uint32_t unread = impact.failing[IMPACT_READS], worse = 0;

        /* A sloppy read misses if only DOWN members can have the value. */
        if (rule.holders != 0 && !rule.is_strict &&
            writer_count_members(input, may_have_values) == 0) {
            rule.holders = 0;
            impact =
                impact_measure(input->map, input->primaries, states, &rule);
            unread -= impact.failing[IMPACT_READS];
            missing.count += unread > 0;
            missing.slots = (uint32_t)max_u64(missing.slots, unread);
        }
        for (uint32_t k = 0; k < IMPACT_KEYED_CLASSES; k++)
            worse |= (uint32_t)(impact.failing[k] > usual->failing[k]) << k;
        if (worse == 0) continue;
        stricter.count++;
        stricter.failing |= worse;
        stricter.slots = (uint32_t)max_u64(stricter.slots, impact.affected);
    }
    if (stricter.count > 0) report_stricter_rules(writer, &stricter);
    if (missing.count > 0) report_missing_values(writer, &missing);
    return stricter.count + missing.count > 0;
}

static void
report_margin(struct writer *writer, const struct impact *impact,
              bool has_failures)
{
    if (impact->affected > 0) {
        if (impact->failing[IMPACT_BLIND_WRITES] > 0) return;
        say_classes(writer, 1U << IMPACT_BLIND_WRITES);
        writer_say(writer, " still work on all keys.");
        writer_emit(writer, FINDING_PLAIN_WRITES_WORK, 0,
                    ring_map_slot_count(writer->input->map));
        return;
    }
    writer_say(writer,
               has_failures ? "No other command fails" : "No command fails");
    writer_end_summary(writer);
    if (impact->degraded > 0) {
        writer_say(writer, ", but ");
        writer_say_share(writer, impact->degraded);
        writer_say(writer, " have an unreachable copy");
    }
    if (impact->degraded > 0 && impact->at_risk > 0) {
        writer_say(writer, ". One more failure could stop commands on ");
        writer_say_share(writer, impact->at_risk);
    }
    writer_say(writer, ".");
    writer_emit(writer,
                has_failures ? FINDING_NOTHING_ELSE_FAILS
                             : FINDING_NOTHING_FAILS,
                0, impact->degraded);
}

/* ---- remedies ---- */

static bool
is_unreachable(const struct diagnosis_input *input,
               const struct diagnosis_member *member)
{
    (void)input;
    return !member->is_reachable && !member->is_loading;
}

static bool
is_loading(const struct diagnosis_input *input,
           const struct diagnosis_member *member)
{
    (void)input;
    return member->is_loading;
}

static bool
is_one_way(const struct diagnosis_input *input,
           const struct diagnosis_member *member)
{
    return is_unreachable(input, member) && !member->is_failed &&
           member->is_calling;
}

static bool
is_failed(const struct diagnosis_input *input,
          const struct diagnosis_member *member)
{
    (void)input;
    return member->is_failed;
}

static bool
is_failed_owner(const struct diagnosis_input *input,
                const struct diagnosis_member *member)
{
    (void)input;
    return member->is_failed && !member->is_spare;
}

/* Return true if too few live owners are left to hold a failed one's copies. */
static bool
is_indispensable(const struct diagnosis_input *input,
                 const struct diagnosis_member *member)
{
    const struct ring_replicas *replicas = input->replicas;
    uint32_t wanted = replicas->dc_count == 0 ? replicas->count : 0;
    uint32_t live = 0, i;

    if (!is_failed_owner(input, member)) return false;
    if (replicas->is_auto) wanted = RING_AUTO_COPIES;
    for (i = 0; i < replicas->dc_count; i++)
        if (replicas->dcs[i].dc == member->dc) wanted = replicas->dcs[i].count;
    for (i = 0; i < input->member_count; i++) {
        const struct diagnosis_member *other = &input->members[i];

        live += !other->is_failed && other->slots > 0 &&
                share_copies(input, member, other);
    }
    return live < wanted;
}

/* Return the fewest nodes that can have an acknowledged write. */
static uint32_t
fewest_copies(const struct diagnosis_input *input)
{
    uint64_t fewest = UINT32_MAX;

    for (uint32_t i = 0; i <= input->rule_count; i++) {
        const struct impact_quorums *rule =
            i < input->rule_count ? &input->rules[i] : &input->quorums;

        fewest = min_u64(fewest, rule->w);
        if (rule->sloppy_w != 0) fewest = min_u64(fewest, rule->sloppy_w);
        if (rule->holders != 0) fewest = min_u64(fewest, rule->holders);
    }
    return (uint32_t)fewest;
}

/* A frozen or cut-off node looks like a stopped one, but still has its memory.
 * Whether it also has a commit log is not known here. */
static void
recommend_return(struct writer *writer, bool lacks_a_copy)
{
    uint32_t count = writer_count_members(writer->input, is_unreachable);

    if (count + lacks_a_copy < fewest_copies(writer->input)) {
        writer_say(writer, "Restart ");
        writer_say_names(writer, is_unreachable);
        writer_say(writer, ", or restore the network.");
        return;
    }
    writer_say(writer, "Start ");
    writer_say_names(writer, is_unreachable);
    writer_say(writer,
               count == 1
                   ? " if it has stopped. Otherwise resume it, or restore the "
                     "network. It may have"
                   : " if they have stopped. Otherwise resume them, or restore "
                     "the network. They may have");
    writer_say(writer, " the last copies of some writes, which a restart loses "
                       "without a commit log.");
}

/* A node that still runs would go on taking writes that the ring never gets. */
static void
say_stop_first(struct writer *writer, uint32_t count)
{
    writer_say(writer, count == 1 ? "make sure that it is stopped. Then "
                                  : "make sure that they are stopped. Then ");
}

/* Write a `replace` command if a live spare can succeed a failed owner. */
static bool
recommend_spare(struct writer *writer, bool is_forced)
{
    const struct diagnosis_input *input = writer->input;
    const struct diagnosis_member *end = input->members + input->member_count;
    const struct diagnosis_member *old, *spare;

    for (old = input->members; old < end; old++) {
        if (!is_failed_owner(input, old) || old->slots == 0) continue;
        for (spare = input->members; spare < end; spare++) {
            if (!spare->is_spare || !spare->is_reachable ||
                !share_copies(input, old, spare))
                continue;
            writer_say(writer, " If ");
            writer_say_name(writer, old);
            writer_say(writer, " is lost for good, ");
            if (is_forced) say_stop_first(writer, 1);
            writer_say(writer, "replace it with a spare");
            buf_must_printf(&writer->command, "kula-ctl replace");
            writer_add_argument(writer, old);
            writer_add_argument(writer, spare);
            return true;
        }
    }
    return false;
}

static void
write_removal(struct writer *writer)
{
    const struct diagnosis_input *input = writer->input;

    buf_must_printf(&writer->command, "kula-ctl remove");
    for (uint32_t i = 0; i < input->member_count; i++)
        if (input->members[i].is_failed)
            writer_add_argument(writer, &input->members[i]);
}

static bool
is_in_lost_datacenter(const struct diagnosis_input *input,
                      const struct diagnosis_member *member)
{
    for (uint32_t i = 0; i < input->member_count; i++) {
        if (!input->members[i].is_failed &&
            share_copies(input, member, &input->members[i]))
            return false;
    }
    return member->slots > 0;
}

static void
recommend_takeover(struct writer *writer)
{
    writer_say(writer,
               " To take over from the lost data centre, make sure that its "
               "nodes are stopped. Then remove them, which loses the data "
               "that no live node has:");
    write_removal(writer);
    buf_must_printf(&writer->command, " --force");
}

static void
recommend_removal(struct writer *writer, bool lacks_a_copy)
{
    const struct diagnosis_input *input = writer->input;
    uint32_t failed = writer_count_members(input, is_failed);
    uint32_t missing =
        writer_count_members(input, is_failed_owner) + lacks_a_copy;
    bool has_majority = 2 * failed < input->member_count;
    bool is_forced =
        !has_majority || (missing > 1 && missing >= input->quorums.w);

    if (!has_majority || !recommend_spare(writer, is_forced)) {
        writer_say(writer, failed == 1 ? " If it is lost for good, "
                                       : " If they are lost for good, ");
        if (has_majority && writer_count_members(input, is_indispensable) > 0) {
            writer_say(writer, failed == 1 ? "start an empty node with its"
                                           : "start empty nodes with the same");
            writer_say(writer, " node-name or address.");
            return;
        }
        if (is_forced) say_stop_first(writer, failed);
        writer_say(writer, failed == 1 ? "remove it" : "remove them");
        write_removal(writer);
    }
    if (is_forced) {
        writer_say(writer, ", which loses the data that no live node has");
        buf_must_printf(&writer->command, " --force");
    }
    writer_say(writer, ":");
}

static bool
is_replaced(const struct diagnosis_input *input,
            const struct diagnosis_member *member)
{
    (void)input;
    return member->is_failed && member->has_heir;
}

/* With a majority, the heirs would take over by themselves. */
static bool
are_heirs_stuck(const struct diagnosis_input *input, uint32_t unreachable)
{
    return writer_count_members(input, is_replaced) == unreachable &&
           2 * unreachable >= input->member_count;
}

static void
recommend_heirs(struct writer *writer)
{
    writer_say(writer, "The ring has no majority, because ");
    writer_say_names(writer, is_replaced);
    writer_say(
        writer,
        " came back without data and cannot join. Restore the data "
        "directories. If they are lost for good, make sure that the old "
        "members are stopped. Then remove them, which loses the data that no "
        "live node has:");
    write_removal(writer);
    buf_must_printf(&writer->command, " --force");
}

static void
announce_recovery(struct writer *writer)
{
    writer_say(writer, "Empty nodes have taken the places of ");
    writer_say_names(writer, is_failed);
    writer_say(writer,
               ". After ten node timeouts without a majority, the ring admits "
               "them by itself. That loses the data that no live node has. "
               "Wait:");
    buf_must_printf(&writer->command, "kula-ctl status --wait");
}

/* A removed node stays in the map until its copies have been rebuilt. */
static bool
has_removed_owner(const struct diagnosis_input *input)
{
    bool is_member[RING_NUMBERS] = {0};
    uint32_t slot, i;

    for (i = 0; i < input->member_count; i++)
        is_member[input->members[i].number] = true;
    for (slot = 0; slot < ring_map_slot_count(input->map);
         slot += ring_map_run(input->map, slot)) {
        const struct ring_list *list = ring_map_list(input->map, slot);

        for (i = 0; i < list->count; i++)
            if (!is_member[list->owners[i]]) return true;
    }
    return false;
}

void
outage_report(struct writer *writer)
{
    const struct diagnosis_input *input = writer->input;
    uint32_t unreachable = writer_count_members(input, is_unreachable), i;
    uint32_t loading = writer_count_members(input, is_loading);
    bool is_rebuilding = has_removed_owner(input), has_failures;
    bool have_failed = writer_count_members(input, is_failed) == unreachable;
    bool may_lack_data = false;
    enum impact_state states[RING_NUMBERS] = {0};
    enum finding_code fix = FINDING_RESTART_NODES;
    struct impact impact;

    if (unreachable == 0 && loading == 0 && !is_rebuilding) return;
    for (i = 0; i < input->member_count; i++) {
        const struct diagnosis_member *member = &input->members[i];

        if (!member->is_reachable) continue;
        states[member->number] =
            member->is_returning ? IMPACT_RETURNING : IMPACT_UP;
        may_lack_data |= member->is_returning;
    }
    impact =
        impact_measure(input->map, input->primaries, states, &input->quorums);
    report_failures(writer, &impact);
    if (input->quorums.bars_writes) report_minority(writer);
    has_failures = report_rules(writer, states, &impact);
    report_margin(writer, &impact,
                  has_failures || input->refusal != REFUSAL_NONE);
    if (unreachable == 0 && loading > 0) {
        fix = FINDING_AWAIT_LOADING;
        writer_say(writer, "Wait for ");
        writer_say_names(writer, is_loading);
        writer_say(writer, " to finish loading.");
    } else if (unreachable == 0) {
        fix = FINDING_AWAIT_REBUILD;
        writer_say(writer,
                   "The ring is rebuilding a removed node's copies. Wait:");
        buf_must_printf(&writer->command, "kula-ctl jobs --wait");
    } else if (input->will_recover && have_failed) {
        fix = FINDING_AWAIT_RECOVERY;
        announce_recovery(writer);
    } else if (are_heirs_stuck(input, unreachable)) {
        fix = FINDING_RESTORE_MAJORITY;
        recommend_heirs(writer);
    } else if (writer_count_members(input, is_one_way) == unreachable) {
        fix = FINDING_RESTORE_NETWORK;
        writer_say(writer, "Restore the network from this node to ");
        writer_say_names(writer, is_one_way);
        writer_say(writer, ". Connections in the other direction are open.");
    } else {
        recommend_return(writer, is_rebuilding || may_lack_data);
        if (have_failed && impact.affected > 0 &&
            writer_count_members(input, is_in_lost_datacenter) > 0)
            recommend_takeover(writer);
        else if (have_failed)
            recommend_removal(writer, is_rebuilding || (may_lack_data &&
                                                        impact.affected > 0));
    }
    writer_emit(writer, fix, 0, impact.degraded);
}
