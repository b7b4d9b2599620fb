#include "cluster/diagnosis/diagnosis.h"

#include "base/buf.h"
#include "support/case.h"
#include "system/admin/health.h"

#include <stdio.h>

enum { NODES_MAX = 8, SLOTS = 64 };

/* Nodes have one token each, at equal distances. With four nodes and three
 * copies, each quarter of the slots lacks a different node. */
struct bed {
    struct ring_replicas replicas;
    struct diagnosis_member members[NODES_MAX];
    struct diagnosis_input input;
    uint16_t primaries[SLOTS];
    char report[2048];
    json_t *findings; /* if not NULL, receives them as in KULA.STATUS */
};

/* One letter per node: its rack. Upper case is a second data centre, and '-' is
 * a spare. */
static void
bed_init(struct bed *bed, const char *racks)
{
    uint32_t i;

    *bed = (struct bed){.replicas.count = 3};
    for (i = 0; racks[i] != '\0'; i++) {
        bed->members[i] = (struct diagnosis_member){.number = i + 1,
                                                    .dc = racks[i] < 'a',
                                                    .rack = {racks[i]},
                                                    .is_self = i == 0,
                                                    .is_spare = racks[i] == '-',
                                                    .is_reachable = true};
        (void)snprintf(bed->members[i].name, DIAGNOSIS_NAME_BYTES, "c%u", i);
    }
    bed->input = (struct diagnosis_input){
        .replicas = &bed->replicas,
        .primaries = bed->primaries,
        .members = bed->members,
        .member_count = i,
        .quorums = {.r = 2, .w = 2, .is_conditional_safe = true}};
}

static void
fail(struct bed *bed, uint32_t index)
{
    bed->members[index].is_reachable = false;
    bed->members[index].is_failed = true;
}

static void
take(void *self, const struct finding *finding)
{
    struct bed *bed = self;
    size_t used = strlen(bed->report);

    (void)snprintf(bed->report + used, sizeof(bed->report) - used, "%s%s%s\n",
                   finding->text, finding->command[0] != '\0' ? " " : "",
                   finding->command);
    if (bed->findings == NULL) return;
    json_array_append_new(
        bed->findings,
        json_pack("{s:s,s:s,s:s,s:s%,s:i}", "kind", finding_kind(finding->code),
                  "code", finding_name(finding->code), "text", finding->text,
                  "summary", finding->text, finding->summary_size, "slots",
                  (int)finding->slots));
}

static const char *
diagnose(struct bed *bed)
{
    struct ring_member placed[NODES_MAX];
    uint16_t tokens[NODES_MAX];
    uint32_t count = 0, i;
    struct ring_map *map;

    while (bed->members[count].number != 0 && !bed->members[count].is_spare)
        count++;
    for (i = 0; i < count; i++) {
        const struct diagnosis_member *member = &bed->members[i];

        tokens[i] = (uint16_t)(i * SLOTS / count);
        placed[i] = (struct ring_member){.number = member->number,
                                         .dc = member->dc,
                                         .rack = (uint64_t)member->rack[0],
                                         .status = RING_NORMAL,
                                         .tokens = &tokens[i],
                                         .token_count = 1};
    }
    bed->input.map = map = ring_map_new(placed, count, &bed->replicas, SLOTS);
    for (i = 0; i < count; i++)
        bed->members[i].slots = ring_map_owned(map, i + 1);
    bed->report[0] = '\0';
    diagnosis_run(&bed->input, &(struct diagnosis_sink){take, bed});
    ring_map_free(map);
    return bed->report;
}

static void
expect(struct bed *bed, const char *part)
{
    cr_assert(strstr(diagnose(bed), part) != NULL, "'%s' is not in:\n%s", part,
              bed->report);
}

CASE(diagnosis, a_loading_node_is_awaited_and_never_removed)
{
    struct bed bed;

    bed_init(&bed, "abcde");
    bed.members[4].is_reachable = false;
    bed.members[4].is_loading = bed.members[4].is_calling = true;
    expect(&bed, "keys.\nWait for c4 to finish loading.\n");
    fail(&bed, 3);
    expect(&bed,
           "\nRestart c3, or restore the network. If it is lost for good, "
           "remove it");
    cr_assert(strstr(bed.report, "c4") == NULL);
}

CASE(diagnosis, follows_a_ring_down_to_its_last_node)
{
    struct bed bed;

    bed_init(&bed, "abcd");
    cr_assert_str_eq(diagnose(&bed), "");
    fail(&bed, 3);
    cr_assert_str_eq(
        diagnose(&bed),
        "No command fails, but 75.0% of the keys have an unreachable copy. "
        "One more failure could stop commands on 50.0% of the keys.\n"
        "Restart c3, or restore the network. If it is lost for good, remove "
        "it: kula-ctl remove c3\n");
    fail(&bed, 2);
    expect(
        &bed,
        "Conditional writes (SET NX, INCR, SADD, lists, scripts) fail on 50.0% "
        "of the keys.\nFLUSHDB and FLUSHALL fail.\nPlain");
    bed.input.has_indexes = true;
    expect(&bed, "keys.\nAll searches fail, because they need every slot.\n");
    bed.input.has_indexes = false;
    expect(&bed, "make sure that they are stopped. Then remove them, which "
                 "loses the data that no live node has: "
                 "kula-ctl remove c2 c3 --force\n");
    bed.input.quorums.is_strict = true;
    expect(&bed, "Reads and writes fail on 50.0% of the keys.");
    bed.input.quorums.is_strict = false;
    fail(&bed, 1);
    expect(&bed, "Reads and writes fail on all keys.\nKEYS, DBSIZE, FLUSHDB");
}

CASE(diagnosis, a_restarted_owner_cannot_elect_without_the_absent_one)
{
    struct bed bed;

    bed_init(&bed, "abcd");
    fail(&bed, 3);
    bed.members[2].is_returning = true;
    expect(&bed, "Conditional writes (SET NX, INCR, SADD, lists, scripts) fail "
                 "on 50.0%");
    expect(&bed, "kula-ctl remove c3 --force\n");
    bed.input.quorums.is_strict = true;
    expect(&bed, "Reads and writes fail on 50.0% of the keys.");
}

CASE(diagnosis, advises_no_restart_that_could_lose_the_last_copies)
{
    const struct impact_quorums one_copy = {.r = 2, .w = 2, .holders = 1};
    struct bed bed;

    bed_init(&bed, "abcd");
    fail(&bed, 3);
    expect(&bed, "\nRestart c3,");
    bed.members[2].is_reachable = false;
    expect(&bed, "\nStart c2 and c3 if they have stopped. Otherwise resume "
                 "them, or restore the network. They may have the last copies");
    cr_assert(strstr(bed.report, "Restart") == NULL);
    bed.members[2].is_reachable = bed.members[2].is_returning = true;
    expect(&bed, "\nStart c3 if it has stopped.");
    bed.members[2].is_returning = false;
    bed.input.quorums.sloppy_w = 1;
    expect(&bed, "\nStart c3 if it has stopped.");
    bed.input.quorums.sloppy_w = 2;
    bed.input.rules = &one_copy;
    bed.input.rule_count = 1;
    expect(&bed, "\nStart c3 if it has stopped.");
}

CASE(diagnosis, advises_no_removal_that_would_be_refused)
{
    struct bed bed;

    bed_init(&bed, "abc");
    bed.members[2].is_reachable = false;
    expect(&bed, "Restart c2, or restore the network.\n");
    fail(&bed, 2);
    expect(&bed, "start an empty node with its node-name or address.\n");
    bed_init(&bed, "abc-");
    fail(&bed, 2);
    expect(&bed, "kula-ctl replace c2 c3\n");
    bed_init(&bed, "abc-");
    fail(&bed, 3);
    expect(&bed, "No command fails.\n");
    expect(&bed, "kula-ctl remove c3\n");
}

CASE(diagnosis, uses_the_number_if_the_name_would_mislead)
{
    static const char *const names[] = {"", "2", "c0", "-x", "a;b", "\033[m"};
    struct bed bed;
    size_t i;

    for (i = 0; i < ARRAY_LEN(names); i++) {
        bed_init(&bed, "abcd");
        fail(&bed, 3);
        (void)snprintf(bed.members[3].name, DIAGNOSIS_NAME_BYTES, "%s",
                       names[i]);
        expect(&bed, "Restart node 4,");
        expect(&bed, "kula-ctl remove 4\n");
    }
}

CASE(diagnosis, knows_prefix_rules)
{
    struct impact_quorums rule;
    struct bed bed;

    bed_init(&bed, "abcd");
    fail(&bed, 3);
    rule = bed.input.quorums;
    bed.input.rules = &rule;
    bed.input.rule_count = 1;
    expect(&bed, "No command fails");
    rule.holders = 1;
    expect(&bed, "Reads fail on 25.0% of the keys under 1 stricter prefix");
    rule.holders = 0;
    rule.r = 3;
    expect(&bed, "No command fails");
    rule.is_strict = true;
    expect(&bed, "Reads fail on 75.0% of the keys under 1 stricter prefix");
    expect(&bed, "No other command fails");
}

CASE(diagnosis, counts_each_data_centre_if_the_scope_says_so)
{
    struct bed bed;

    bed_init(&bed, "abAB");
    bed.replicas =
        (struct ring_replicas){.dc_count = 2, .dcs = {{0, 2}, {1, 2}}};
    fail(&bed, 3);
    expect(&bed, "No command fails");
    expect(&bed, "start an empty node");
    bed.input.quorums.is_per_datacenter = true;
    expect(&bed, "Reads and writes fail on all keys.");
}

CASE(diagnosis, half_of_the_owners_keep_a_primary_but_elect_none)
{
    struct bed bed;

    bed_init(&bed, "abAB");
    bed.replicas =
        (struct ring_replicas){.dc_count = 2, .dcs = {{0, 2}, {1, 2}}};
    fail(&bed, 2);
    fail(&bed, 3);
    expect(&bed, "Conditional writes (SET NX, INCR, SADD, lists, scripts) fail "
                 "on all keys");
    for (uint32_t slot = 0; slot < SLOTS; slot++)
        bed.primaries[slot] = slot < SLOTS / 4 ? 3 : 2;
    expect(&bed, "scripts) fail on 25.0% of the keys");
    for (uint32_t slot = 0; slot < SLOTS / 4; slot++)
        bed.primaries[slot] = 1;
    expect(&bed, "No command fails");
}

CASE(diagnosis, names_the_takeover_even_to_a_majority)
{
    struct bed bed;

    bed_init(&bed, "abcAB");
    bed.replicas =
        (struct ring_replicas){.dc_count = 2, .dcs = {{0, 2}, {1, 2}}};
    fail(&bed, 3);
    fail(&bed, 4);
    expect(&bed, "kula-ctl remove c3 c4 --force");
}

CASE(diagnosis, warns_of_the_defaults_of_older_rings)
{
    struct bed bed;

    bed_init(&bed, "abcde");
    bed.input.quorums.is_conditional_safe = false;
    cr_assert_str_eq(diagnose(&bed), ""); /* the operator wrote `available` */
    bed.input.is_conditional_auto = true;
    expect(&bed, "kula-ctl config set conditional-writes safe");
    bed.replicas.count = 5;
    expect(&bed, "kula-ctl config set read-quorum 3 write-quorum 3");
}

CASE(diagnosis, warns_only_of_racks_that_limit_the_ring)
{
    static const char *const even[] = {"abc",    "aab",  "aaaaa", "aabbcc",
                                       "aabbbb", "abcd", "abc-",  "aabcd"};
    struct bed bed;
    size_t i;

    for (i = 0; i < ARRAY_LEN(even); i++) {
        bed_init(&bed, even[i]);
        cr_assert(strstr(diagnose(&bed), "uneven") == NULL, "%s: %s", even[i],
                  bed.report);
    }
    bed_init(&bed, "aabbc");
    expect(&bed, "c4 is alone in its rack and holds every key");
    expect(&bed, "Add a node to rack c.");
    bed_init(&bed, "abcc");
    expect(&bed, "Add a node to each of the racks a and b.");
}

CASE(diagnosis, names_the_ways_out_of_uneven_racks)
{
    struct bed bed;

    bed_init(&bed, "abac-");
    bed.members[4].dc = 0;
    cr_assert(strstr(diagnose(&bed), "kula-ctl") == NULL, "%s", bed.report);
    bed.input.lacks_one_node = true;
    expect(&bed, "One more node there restores a copy on every node. Or undo "
                 "the division with 'kula-ctl retire 3'.\n");
    bed.members[4].rack[0] = 'a';
    expect(&bed, "retire 3'.\n");
    bed.members[4].rack[0] = 'c';
    expect(&bed, "Rack c already has a spare: kula-ctl promote c4\n");
}

CASE(diagnosis, names_the_limit_of_a_full_node)
{
    struct bed bed;

    bed_init(&bed, "abcd");
    bed.input.refusal = REFUSAL_MEMORY;
    expect(&bed, "can fail on 75.0% of the keys, because c0 has reached");
    expect(&bed, "kula-ctl config set maxmemory SIZE\n");
    bed.input.refusal = REFUSAL_TIER;
    expect(&bed, "restart it with a higher limit.\n");
    bed.input.refusal = REFUSAL_DISK;
    expect(&bed, "c0 cannot write its commit log");
    expect(&bed, "On 75.0% of the keys, writes fail if they need this node's");
}

CASE(diagnosis, names_the_clock_that_differs_from_most)
{
    struct bed bed;

    bed_init(&bed, "abc");
    bed.input.clock_skew_max_ms = 500;
    for (uint32_t i = 0; i < 3; i++)
        bed.members[i].has_clock = true;
    bed.members[1].clock_offset_ms = 400;
    cr_assert_str_eq(diagnose(&bed), "");
    bed.members[2].clock_offset_ms = -400;
    expect(&bed, "The clock of c2 is 0.40 s behind that of c0.");
    bed.members[1].clock_offset_ms = bed.members[2].clock_offset_ms = -120000;
    expect(&bed, "The clock of c0 is 120.00 s ahead of that of c1.");
    cr_assert(strstr(bed.report, "c2") == NULL);
    bed.members[2].has_clock = false;
    expect(&bed, "The clock of c1 is 120.00 s behind that of c0.");
    bed.input.ring_offset_ms = -120000;
    expect(&bed, "The clock of c0 is 120.00 s ahead of that of c1.");
}

CASE(diagnosis, removes_by_number_when_a_majority_came_back_empty)
{
    struct bed bed;

    bed_init(&bed, "abc");
    fail(&bed, 1);
    fail(&bed, 2);
    bed.members[1].has_heir = true;
    expect(&bed, "kula-ctl remove 2 c2 --force");
    bed.members[2].has_heir = true;
    expect(&bed, "c1 and c2 came back without data");
    expect(&bed, "make sure that the old members are stopped");
    expect(&bed, "kula-ctl remove 2 3 --force");
}

/* Judge a status in which nothing is wrong but the bed's findings. */
static void
expect_verdict(struct bed *bed, const char *verdict, const char *reason)
{
    const char *word, *text;
    json_t *overview;

    bed->findings = json_array();
    (void)diagnose(bed);
    overview = json_pack("{s:{s:o,s:[{s:i,s:b,s:s,s:s}]}}", "status",
                         "findings", bed->findings, "nodes", "number", 1,
                         "self", 1, "health", "up", "phase", "normal");
    bed->findings = NULL;
    health_add(overview);
    cr_assert_eq(json_unpack(overview, "{s:{s:s,s:s}}", "health", "verdict",
                             &word, "reason", &text),
                 0);
    cr_assert_str_eq(word, verdict);
    cr_assert(strstr(text, reason) != NULL, "%s", text);
    json_decref(overview);
}

CASE(diagnosis, of_the_failures_only_a_stuck_transaction_decides_the_verdict)
{
    struct bed bed;

    bed_init(&bed, "abc");
    expect_verdict(&bed, "HEALTHY", "");
    bed.input.stuck_transactions = 1;
    expect_verdict(&bed, "NOT HEALTHY",
                   "1 prepared transaction or hold is stuck");
    bed.members[1].is_reachable = bed.members[2].is_reachable = false;
    expect_verdict(&bed, "NOT HEALTHY",
                   "1 prepared transaction or hold is stuck");
    bed.input.stuck_transactions = 0;
    expect(&bed, "fail on all keys");
    expect_verdict(&bed, "HEALTHY", "");
}

CASE(diagnosis, warns_if_one_node_or_one_of_two_racks_is_vital)
{
    static const char *const sound[] = {"a",    "aaa",   "aaaaa", "aabbcc",
                                        "abcd", "aabcd", "abc-"};
    struct bed bed;

    for (size_t i = 0; i < ARRAY_LEN(sound); i++) {
        bed_init(&bed, sound[i]);
        cr_assert_str_eq(diagnose(&bed), "");
    }
    bed.input.quorums.w = 3;
    expect(&bed, "Losing one node would stop some commands on all keys.");
    bed_init(&bed, "ab-");
    expect(&bed, "Losing one node");
    bed_init(&bed, "aab");
    cr_assert_str_eq(
        diagnose(&bed),
        "Losing rack a would stop some commands on all keys. Put a node in a "
        "third rack; with a disk tier, it can be small.\n");
}

CASE(diagnosis, names_the_owner_that_limits_the_ring)
{
    struct bed bed;

    bed_init(&bed, "abc");
    bed.members[0].capacity_mb = 600;
    bed.members[1].capacity_mb = 590;
    bed.members[2].capacity_mb = 9000;
    cr_assert_str_eq(diagnose(&bed), "");
    bed.members[2].capacity_mb = 48;
    expect(&bed, "The smallest owner limits the ring: c2 is full at 48 MB");
}

CASE(diagnosis, advises_a_weight_only_where_it_moves_keys)
{
    struct bed bed;

    bed_init(&bed, "abcabc");
    for (uint32_t i = 0; i < 6; i++)
        bed.members[i].capacity_mb = i < 3 ? 4096 : 16384;
    expect(&bed, "in proportion to its size: kula-ctl weight c");
    for (uint32_t i = 0; i < 6; i++)
        bed.members[i].capacity_mb = i % 3 == 0 ? 4096 : 16384;
    expect(&bed, "Raise its maxmemory, or its disk-max-bytes.\n");
}

CASE(diagnosis, a_forced_replacement_needs_the_node_stopped)
{
    struct bed bed;

    bed_init(&bed, "abcde-");
    fail(&bed, 3);
    expect(&bed, "If c3 is lost for good, replace it with a spare:");
    fail(&bed, 4);
    expect(&bed, "make sure that it is stopped. Then replace it with a spare");
}

CASE(diagnosis, with_w_1_the_primary_reads_for_all_owners)
{
    struct bed bed;

    bed_init(&bed, "abc");
    bed.input.quorums = (struct impact_quorums){.r = 3, .w = 1};
    for (uint32_t slot = 0; slot < SLOTS; slot++)
        bed.primaries[slot] = 1;
    fail(&bed, 2);
    expect(&bed, "No command fails");
    bed.input.quorums.w = 2;
    expect(&bed, "Reads fail on all keys.");
    bed.input.quorums.w = 1;
    for (uint32_t slot = 0; slot < SLOTS; slot++)
        bed.primaries[slot] = 3;
    expect(&bed, "Reads fail on all keys.");
}

CASE(diagnosis, the_values_of_a_down_holder_are_missing)
{
    struct impact_quorums rule = {
        .r = 2, .w = 2, .holders = 1, .is_conditional_safe = true};
    struct bed bed;

    bed_init(&bed, "abc");
    bed.input.rules = &rule;
    bed.input.rule_count = 1;
    fail(&bed, 2);
    expect(&bed, "Reads fail on 3"); /* it is only SUSPECT */
    bed.members[2].is_down = true;
    expect(&bed, "Values are missing for 3");
    cr_assert(strstr(bed.report, "Reads fail") == NULL, "%s", bed.report);
    rule.is_strict = true;
    expect(&bed, "Reads fail on 3");
    cr_assert(strstr(bed.report, "missing") == NULL, "%s", bed.report);
}

CASE(diagnosis, a_member_table_that_fills_up_gets_a_warning)
{
    struct bed bed;

    bed_init(&bed, "abc");
    bed.input.row_limit = 4000;
    bed.input.row_count = 2999;
    cr_assert_str_eq(diagnose(&bed), "");
    bed.input.row_count++;
    expect(&bed, "take 3000 of the member table's 4000 rows");
}

static json_t *
make_row(int number, const char *health, int hints)
{
    return json_pack("{s:i,s:b,s:s,s:b,s:s,s:i}", "number", number, "self",
                     number == 1, "health", health, "reachable",
                     strcmp(health, "up") == 0, "phase", "normal", "hints",
                     hints);
}

CASE(diagnosis, the_console_gets_one_line_for_each_cause)
{
    json_t *overview = json_pack(
        "{s:{s:[o,o,o,o,o]},s:[{s:i,s:{}},{s:i,s:{}}]}", "status", "nodes",
        make_row(1, "up", 7), make_row(2, "down", 0), make_row(3, "up", 9),
        make_row(4, "down", 0), make_row(5, "up", 0), "nodes", "number", 3,
        "status", "number", 5, "status");
    const char *headline, *down, *hints;

    health_add(overview);
    cr_assert_eq(json_unpack(overview, "{s:{s:s,s:[ss!]}}", "health",
                             "headline", &headline, "causes", &down, &hints),
                 0);
    cr_assert_str_eq(headline, "nodes 2 and 4 do not answer");
    cr_assert_str_eq(down, "nodes 2 and 4 are DOWN");
    cr_assert_str_eq(hints,
                     "nodes 1 and 3: up to 9 hints waiting for delivery");
    json_decref(overview);
}
