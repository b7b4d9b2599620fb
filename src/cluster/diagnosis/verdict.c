/*
 * Is the ring healthy? Every node is asked for its own view of itself and of
 * the others; whatever one of them finds wrong is a problem.
 *
 * Healthy: all members are up, normal, answer and reach each other; every slot
 * has all the copies it can have, none waits for a newcomer; no copy is
 * unsettled, no slot dirty, no hint kept; all have the same map, and take
 * writes. A sick node or a wrong clock or certificate makes it DEGRADED, which
 * is no problem: scripts that wait for all copies must be able to go on and
 * replace that node.
 */
#include "cluster/diagnosis/verdict.h"

#include "base/memory.h"
#include "cluster/diagnosis/matcher.h"
#include "cluster/diagnosis/reported.h"

#include <stdio.h>

struct judge {
    const struct verdict_input *input;
    struct verdict verdict;
};

/* The words are copied. */
static void
add(struct judge *judge, struct problem problem)
{
    struct verdict *verdict = &judge->verdict;

    for (size_t i = 0; i < ARRAY_LEN(problem.words); i++) {
        if (problem.words[i].size == 0) continue;
        problem.copies[i] =
            mem_must_text(problem.words[i].data, problem.words[i].size);
        problem.words[i].data = problem.copies[i];
    }
    verdict->problems = mem_must_array(
        verdict->problems, verdict->problem_count + 1, sizeof(problem));
    verdict->problems[verdict->problem_count++] = problem;
}

/* Add a problem that has no figures, and at most one word. */
static void
add_plain(struct judge *judge, enum problem_code code,
          const struct verdict_node *node, const char *word)
{
    add(judge, (struct problem){
                   .code = code, .node = node, .words = {bytes_str(word)}});
}

struct datum
verdict_own_row(const struct verdict_node *node)
{
    struct datum rows = datum_find(node->answer, "nodes");
    size_t i;

    for (i = 0; i < datum_count(rows); i++) {
        if (datum_bool(datum_at(rows, i), "self")) return datum_at(rows, i);
    }
    return node->row;
}

bool
verdict_is_loading(const struct verdict_node *node)
{
    return datum_bool(verdict_own_row(node), "loading");
}

bool
verdict_is_silent(const struct verdict_node *node)
{
    return !node->is_heard && !verdict_is_loading(node) &&
           (!datum_is(node->row, "health", "up") ||
            !datum_bool(node->row, "reachable"));
}

/* Return true if a certificate keeps the node that gave this answer from that
 * row. A handshake also fails with a node that is frozen or dead. */
static bool
fails_tls_with(struct datum answer, struct datum row)
{
    struct datum findings = datum_find(answer, "findings");

    for (size_t i = 0; i < datum_count(findings); i++) {
        struct reported reported = reported_finding(datum_at(findings, i));

        if (reported.code == FINDING_PEER_CERTIFICATE &&
            reported_cannot_dial(&reported, row))
            return true;
    }
    return false;
}

bool
verdict_is_cut_off_by_tls(const struct verdict_input *input,
                          const struct verdict_node *node)
{
    if (datum_bool(node->row, "self") || datum_bool(node->row, "reachable"))
        return false;
    return (!node->is_heard && matcher_is_expiry(node->error)) ||
           fails_tls_with(input->status, node->row);
}

bool
verdict_is_blind(const struct verdict_input *input)
{
    return datum_bool(input->status, "loading") &&
           verdict_is_loading(&(struct verdict_node){
               .row = {input->status.reader, NULL}, .answer = input->status});
}

const char *
verdict_role(const struct verdict_input *input, const struct verdict_node *node)
{
    struct datum row =
        datum_node(input->topology, datum_int(node->row, "number"));

    if (row.value == NULL || verdict_is_blind(input)) return "member";
    return datum_text(row, "role");
}

bool
verdict_is_normal(const struct verdict_text *state)
{
    return !strcmp(state->text, "UP") || !strcmp(state->text, "SPARE");
}

struct verdict_text
verdict_state(const struct verdict_input *input,
              const struct verdict_node *node)
{
    const char *name = datum_text(node->row, "health");
    struct verdict_text out;
    size_t i;

    if (datum_is(node->row, "health", "up")) {
        name = datum_text(verdict_own_row(node), "phase");
        if (!strcmp(name, "normal")) name = node->is_heard ? "up" : "silent";
        if (node->is_heard && strcmp(name, "fresh") != 0 &&
            strcmp(verdict_role(input, node), "member") != 0)
            name = verdict_role(input, node);
    }
    (void)snprintf(out.text, sizeof(out.text), "%s", name);
    for (i = 0; out.text[i] != '\0'; i++) {
        if (out.text[i] >= 'a' && out.text[i] <= 'z')
            out.text[i] = (char)(out.text[i] - 'a' + 'A');
    }
    return out;
}

static bool
has_only_address(struct datum row)
{
    return datum_is(row, "name", "") && datum_int(row, "number") == 0;
}

struct verdict_text
verdict_name(struct datum row)
{
    struct verdict_text name;

    if (has_only_address(row))
        (void)snprintf(name.text, sizeof(name.text), "%.255s:%lld",
                       datum_text(row, "host"),
                       (long long)datum_int(row, "port"));
    else if (datum_is(row, "name", ""))
        (void)snprintf(name.text, sizeof(name.text), "node %lld",
                       (long long)datum_int(row, "number"));
    else
        (void)snprintf(name.text, sizeof(name.text), "%.64s",
                       datum_text(row, "name"));
    return name;
}

/* Its node-name, "node 3" or "a new node", followed by " (HOST:PORT)". */
static struct verdict_text
verdict_place(const struct verdict_input *input, struct datum row)
{
    const struct verdict_text unnamed = {"a new node"};
    struct verdict_text place =
        has_only_address(row) ? unnamed : verdict_name(row);
    const char *host = datum_text(row, "host");
    size_t used = strlen(place.text);

    (void)snprintf(place.text + used, sizeof(place.text) - used, " (%s:%lld)",
                   host[0] != '\0' ? host : input->host,
                   (long long)datum_int(row, "port"));
    return place;
}

struct verdict_text
verdict_label(const struct verdict_input *input, struct datum row)
{
    return datum_is(row, "name", "") ? verdict_place(input, row)
                                     : verdict_name(row);
}

void
verdict_put_problem(const struct verdict_input *input,
                    const struct problem *problem, struct buf *out)
{
    if (problem->node != NULL)
        buf_must_printf(out, "%s",
                        problem_shows_address(problem->code)
                            ? verdict_place(input, problem->node->row).text
                            : verdict_label(input, problem->node->row).text);
    problem_put_predicate(problem, PROBLEM_OF_ONE, out);
}

/* ---- what is wrong ---- */

static void
check_state(struct judge *judge, const struct verdict_node *node)
{
    struct verdict_text state = verdict_state(judge->input, node);

    if (verdict_is_loading(node)) {
        add(judge, (struct problem){.code = PROBLEM_LOADING,
                                    .node = node,
                                    .figures = {datum_int(verdict_own_row(node),
                                                          "loaded_percent")}});
        return;
    }
    /* Its row is then from the first node's last run. */
    if (verdict_is_blind(judge->input) && node->is_heard &&
        node->answer.value == NULL)
        return;
    if (!node->is_heard && matcher_is_wrong_host(node->error)) {
        add_plain(judge, PROBLEM_CERTIFICATE_LACKS_HOST, node, "");
        return;
    }
    if (!node->is_heard && matcher_is_expiry(node->error)) {
        add_plain(judge, PROBLEM_CERTIFICATE_EXPIRED, node, "");
        return;
    }
    /* on probation it has all its copies, and serves them */
    if (!verdict_is_normal(&state) && strcmp(state.text, "PROBATION") != 0)
        add_plain(judge, PROBLEM_NOT_UP, node, state.text);
    if (!node->is_heard)
        add_plain(judge,
                  node->is_displaced ? PROBLEM_OTHER_NODE_ANSWERS
                                     : PROBLEM_NO_ANSWER,
                  node, node->error);
    if (datum_is(node->answer, "standing", "twin"))
        add_plain(judge, PROBLEM_TWIN, node, "");
    else if (datum_bool(node->answer, "loading"))
        add_plain(judge, PROBLEM_NOT_IN_RING, node, "");
    else if (datum_is(node->answer, "standing", "cut-off"))
        add_plain(judge, PROBLEM_CUT_OFF, node, "");
    else if (datum_int(node->answer, "moves_restored_keys") != 0)
        add_plain(judge, PROBLEM_MOVING_RESTORED_KEYS, node, "");
}

static void
check_states(struct judge *judge, bool of_absent)
{
    for (uint32_t i = 0; i < judge->input->count; i++) {
        const struct verdict_node *node = &judge->input->nodes[i];

        if ((!node->is_heard || verdict_is_loading(node)) == of_absent)
            check_state(judge, node);
    }
}

typedef bool finding_test(struct datum finding);

static bool
is_unusable(struct datum finding)
{
    return datum_is(finding, "kind", "unusable");
}

static bool
is_stuck_transaction(struct datum finding)
{
    return reported_finding(finding).code == FINDING_TRANSACTIONS_STUCK;
}

/* The problem quotes the finding's summary; its remedy is printed below. */
static void
check_finding(struct judge *judge, const struct verdict_node *node,
              finding_test *test, enum problem_code code)
{
    struct datum findings = datum_find(node->answer, "findings");

    for (size_t i = 0; i < datum_count(findings); i++) {
        struct datum finding = datum_at(findings, i);

        if (!test(finding)) continue;
        add(judge,
            (struct problem){.code = code,
                             .node = node,
                             .words = {reported_finding(finding).summary}});
        return;
    }
}

static void
check_room(struct judge *judge, const struct verdict_node *node)
{
    enum refusal refusal = reported_refusal(node->answer);
    bool is_limit = refusal == REFUSAL_MEMORY || refusal == REFUSAL_TIER;

    if (refusal == REFUSAL_NONE) return;
    add_plain(judge, is_limit ? PROBLEM_LIMIT_REACHED : PROBLEM_REFUSES_WRITES,
              node, datum_text(node->answer, "refuses_writes"));
}

static void
check_figures(struct judge *judge, const struct verdict_node *node)
{
    static const struct {
        const char *name;
        enum problem_code code;
    } rows[] = {
        {"unsettled", PROBLEM_UNSETTLED},
        {"dirty_slots", PROBLEM_DIRTY_SLOTS},
        {"hints", PROBLEM_HINTS},
    };
    size_t i;

    if (datum_bool(node->answer, "loading")) return;
    for (i = 0; i < ARRAY_LEN(rows); i++) {
        int64_t value = datum_int(verdict_own_row(node), rows[i].name);

        if (value == 0) continue;
        add(judge, (struct problem){
                       .code = rows[i].code, .node = node, .count = value});
    }
}

static bool
is_number_cut_off_by_tls(const struct verdict_input *input, int64_t number)
{
    for (uint32_t i = 0; i < input->count; i++) {
        if (datum_int(input->nodes[i].row, "number") == number)
            return verdict_is_cut_off_by_tls(input, &input->nodes[i]);
    }
    return false;
}

/* A node that fails at TLS is running, so its removal is not advised. */
static void
check_partial(struct judge *judge, const struct verdict_node *node)
{
    struct datum rows = datum_find(node->answer, "nodes");
    int64_t slots = datum_int(node->answer, "partial_slots");
    struct buf down = {0}, numbers = {0};
    size_t i;

    for (i = 0; slots > 0 && i < datum_count(rows); i++) {
        if (!datum_is(datum_at(rows, i), "health", "down") ||
            fails_tls_with(node->answer, datum_at(rows, i)) ||
            is_number_cut_off_by_tls(judge->input,
                                     datum_int(datum_at(rows, i), "number")))
            continue;
        buf_must_printf(&down, "%s%s", down.used > 0 ? ", " : "",
                        verdict_label(judge->input, datum_at(rows, i)).text);
        buf_must_printf(&numbers, " %lld",
                        (long long)datum_int(datum_at(rows, i), "number"));
    }
    if (down.used > 0) {
        add(judge,
            (struct problem){.code = PROBLEM_MAY_LACK_WRITES,
                             .node = node,
                             .figures = {slots},
                             .words = {buf_bytes(&down), buf_bytes(&numbers)}});
    }
    buf_deinit(&numbers);
    buf_deinit(&down);
}

/* What one node evicts for another would refuse. */
static void
check_policy(struct judge *judge, const struct verdict_node *node)
{
    const char *ours = datum_text(judge->input->status, "maxmemory_policy");
    const char *its = datum_text(node->answer, "maxmemory_policy");

    if (its[0] == '\0' || ours[0] == '\0') return;
    if (strcmp(its, ours) != 0)
        add_plain(judge, PROBLEM_POLICY_DIFFERS, node, its);
    if (datum_int(judge->input->status, "eviction_rules_digest") !=
        datum_int(node->answer, "eviction_rules_digest"))
        add_plain(judge, PROBLEM_EVICTION_RULES_DIFFER, node, "");
}

/* Nodes with different homes forward writes to each other. */
static void
check_home(struct judge *judge, const struct verdict_node *node)
{
    struct datum first = judge->input->status;

    if (datum_find(first, "scope").value == NULL ||
        datum_find(node->answer, "scope").value == NULL ||
        datum_bool(first, "loading") || datum_bool(node->answer, "loading"))
        return;
    if (!datum_is(node->answer, "scope", datum_text(first, "scope")) ||
        !datum_is(node->answer, "home_datacenter",
                  datum_text(first, "home_datacenter"))) {
        add_plain(judge, PROBLEM_HOME_DIFFERS, node, "");
    }
}

static void
check_datacenter(struct judge *judge, const struct verdict_node *node)
{
    if (!datum_bool(node->answer, "outside_replicas")) return;
    add_plain(judge, PROBLEM_OUTSIDE_REPLICAS, node,
              datum_text(verdict_own_row(node), "datacenter"));
}

static bool
is_number_loading(const struct verdict_input *input, int64_t number)
{
    for (uint32_t i = 0; i < input->count; i++) {
        if (datum_int(input->nodes[i].row, "number") == number)
            return verdict_is_loading(&input->nodes[i]);
    }
    return false;
}

/* How it sees the others: only what the state column doesn't say already. */
static void
check_view(struct judge *judge, const struct verdict_node *node)
{
    struct datum rows = datum_find(node->answer, "nodes");
    struct datum first = judge->input->status;
    size_t i;

    /* A node that has not joined has neither data links nor a map. */
    if (datum_is(verdict_own_row(node), "phase", "fresh")) return;
    for (i = 0; i < datum_count(rows); i++) {
        struct datum row = datum_at(rows, i);
        struct datum known = datum_node(first, datum_int(row, "number"));
        struct verdict_text other = verdict_label(judge->input, row);

        if (datum_bool(row, "self") || datum_is(row, "health", "removed") ||
            datum_is(row, "phase", "fresh"))
            continue;
        if (!datum_bool(row, "reachable") &&
            is_number_loading(judge->input, datum_int(row, "number")))
            continue;
        if (!datum_is(row, "health", "up") &&
            !datum_is(known, "health", datum_text(row, "health")) &&
            !datum_bool(node->row, "self")) {
            add(judge, (struct problem){
                           .code = PROBLEM_VIEW_DIFFERS,
                           .node = node,
                           .words = {bytes_str(other.text),
                                     bytes_str(datum_text(row, "health"))}});
        } else if (datum_is(row, "health", "up") &&
                   !datum_bool(row, "reachable")) {
            add(judge, (struct problem){
                           .code = PROBLEM_CANNOT_REACH,
                           .node = node,
                           .figures = {datum_int(row, "bus_port")},
                           .words = {bytes_str(other.text),
                                     bytes_str(datum_text(row, "host"))}});
        }
    }
    if (node->answer.value != NULL &&
        strcmp(datum_text(node->answer, "map_hash"),
               datum_text(first, "map_hash")) != 0) {
        add_plain(judge, PROBLEM_MAP_DIFFERS, node, "");
    }
}

static bool
home_exists(struct datum status)
{
    const char *home = datum_text(status, "home_datacenter");
    struct datum rows = datum_find(status, "datacenters");

    for (size_t i = 0; i < datum_count(rows); i++)
        if (datum_is(datum_at(rows, i), "name", home)) return true;
    return home[0] == '\0';
}

static void
check_ring(struct judge *judge)
{
    struct datum first = judge->input->status;
    int64_t pending = datum_int(first, "pending");
    int64_t wanted = datum_int(first, "copies_wanted");
    int64_t least = datum_int(first, "copies_least");
    int64_t members = judge->input->count;

    if (judge->input->expected_count > 0 &&
        members != judge->input->expected_count) {
        add(judge, (struct problem){
                       .code = PROBLEM_NODE_COUNT,
                       .figures = {members, judge->input->expected_count}});
    }
    if (pending > 0) {
        add(judge, (struct problem){.code = PROBLEM_SLOTS_MOVING,
                                    .figures = {pending}});
    } else if (datum_bool(judge->input->topology, "busy")) {
        add_plain(judge, PROBLEM_CHANGE_RUNNING, NULL, "");
    }
    if (!home_exists(first)) {
        add_plain(judge, PROBLEM_HOME_EMPTY, NULL,
                  datum_text(first, "home_datacenter"));
    }
    if (least < wanted && !datum_bool(first, "loading")) {
        add(judge, (struct problem){
                       .code = PROBLEM_FEW_COPIES,
                       .figures = {least, wanted},
                       .words = {bytes_str(least == 1 ? "copy" : "copies")}});
    }
}

static void
check_majority(struct judge *judge)
{
    uint32_t i, members = 0, up = 0;

    for (i = 0; i < judge->input->count; i++) {
        const struct verdict_node *node = &judge->input->nodes[i];

        if (datum_int(node->row, "number") == 0)
            continue; /* not yet a member */
        members++;
        up += datum_is(node->row, "health", "up") || verdict_is_loading(node);
    }
    if (members == 0 || 2 * up > members) return;
    add(judge, (struct problem){.code = PROBLEM_NO_MAJORITY,
                                .figures = {up, members}});
}

static void
check(struct judge *judge)
{
    uint32_t i;

    for (i = 0; i < judge->input->count; i++)
        check_finding(judge, &judge->input->nodes[i], is_unusable,
                      PROBLEM_UNUSABLE);
    check_states(judge, true); /* the others' states often follow from these */
    check_states(judge, false);
    if (verdict_is_blind(judge->input)) return;
    check_ring(judge);
    check_majority(judge);
    for (i = 0; i < judge->input->count; i++) {
        if (verdict_is_loading(&judge->input->nodes[i])) continue;
        check_room(judge, &judge->input->nodes[i]);
        check_figures(judge, &judge->input->nodes[i]);
        check_partial(judge, &judge->input->nodes[i]);
        check_policy(judge, &judge->input->nodes[i]);
        check_home(judge, &judge->input->nodes[i]);
        check_datacenter(judge, &judge->input->nodes[i]);
        check_view(judge, &judge->input->nodes[i]);
    }
}

bool
verdict_degrades(const char *kind)
{
    return !strcmp(kind, "sick") || !strcmp(kind, "certificate") ||
           !strcmp(kind, "clock");
}

/* Clocks are shown only as the first node sees them. */
static bool
reports_degradation(const struct verdict_node *node)
{
    struct datum findings = datum_find(node->answer, "findings");

    for (size_t i = 0; i < datum_count(findings); i++) {
        const char *kind = datum_text(datum_at(findings, i), "kind");

        if (verdict_degrades(kind) &&
            (strcmp(kind, "clock") != 0 || datum_bool(node->row, "self")))
            return true;
    }
    return false;
}

struct verdict
verdict_judge(const struct verdict_input *input)
{
    struct judge judge = {.input = input};

    check(&judge);
    for (uint32_t i = 0; i < input->count; i++) {
        /* A stuck transaction fails commands although all nodes are up. */
        if (judge.verdict.problem_count == 0)
            check_finding(&judge, &input->nodes[i], is_stuck_transaction,
                          PROBLEM_TRANSACTIONS_STUCK);
        judge.verdict.is_degraded |= reports_degradation(&input->nodes[i]);
    }
    return judge.verdict;
}

void
verdict_deinit(struct verdict *verdict)
{
    for (uint32_t i = 0; i < verdict->problem_count; i++) {
        mem_free(verdict->problems[i].copies[0]);
        mem_free(verdict->problems[i].copies[1]);
    }
    mem_free(verdict->problems);
}

const char *
verdict_word(const struct verdict *verdict)
{
    if (verdict->problem_count > 0) return "NOT HEALTHY";
    return verdict->is_degraded ? "DEGRADED" : "HEALTHY";
}
