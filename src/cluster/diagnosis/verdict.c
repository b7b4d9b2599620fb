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

#include <stdarg.h>
#include <stdio.h>

enum { PROBLEM_BYTES = 1024 };

struct judge {
    const struct verdict_input *input;
    struct verdict verdict;
};

static void problem(struct judge *judge, const char *format, ...)
    PRINTF_LIKE(2, 3);

static void
problem(struct judge *judge, const char *format, ...)
{
    char text[PROBLEM_BYTES];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    buf_must_add(&judge->verdict.problems, text, strlen(text) + 1);
    judge->verdict.problem_count++;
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

bool
verdict_is_expiry(const char *error)
{
    return error != NULL && strstr(error, "certificate has expired") != NULL;
}

/* Return true if a certificate keeps the node that gave this answer from that
 * row. A handshake also fails with a node that is frozen or dead. */
static bool
fails_tls_with(struct datum answer, struct datum row)
{
    struct datum findings = datum_find(answer, "findings");
    const char *host = datum_text(row, "host");
    struct verdict_text part;

    (void)snprintf(part.text, sizeof(part.text),
                   strchr(host, ':') != NULL ? " at [%s]:%lld: TLS fails ("
                                             : " at %s:%lld: TLS fails (",
                   host, (long long)datum_int(row, "bus_port"));
    for (size_t i = 0; i < datum_count(findings); i++) {
        const char *at =
            strstr(datum_text(datum_at(findings, i), "text"), part.text);
        const char *word = at != NULL ? strstr(at, "certificate") : NULL;

        if (word != NULL && word < at + strcspn(at, ")")) return true;
    }
    return false;
}

bool
verdict_is_cut_off_by_tls(const struct verdict_input *input,
                          const struct verdict_node *node)
{
    if (datum_bool(node->row, "self") || datum_bool(node->row, "reachable"))
        return false;
    return (!node->is_heard && verdict_is_expiry(node->error)) ||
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

struct verdict_text
verdict_name(struct datum row)
{
    struct verdict_text name;

    if (datum_is(row, "name", ""))
        (void)snprintf(name.text, sizeof(name.text), "node %lld",
                       (long long)datum_int(row, "number"));
    else
        (void)snprintf(name.text, sizeof(name.text), "%.64s",
                       datum_text(row, "name"));
    return name;
}

struct verdict_text
verdict_place(const struct verdict_input *input, struct datum row)
{
    struct verdict_text place = verdict_name(row);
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

/* ---- what is wrong ---- */

#define PLACE(node) (verdict_place(judge->input, (node)->row).text)
#define LABEL(node) (verdict_label(judge->input, (node)->row).text)

static void
check_state(struct judge *judge, const struct verdict_node *node)
{
    struct verdict_text state = verdict_state(judge->input, node);

    if (verdict_is_loading(node)) {
        problem(judge, "%s is loading its data: %lld%%", PLACE(node),
                (long long)datum_int(verdict_own_row(node), "loaded_percent"));
        return;
    }
    /* Its row is then from the first node's last run. */
    if (verdict_is_blind(judge->input) && node->is_heard &&
        node->answer.value == NULL)
        return;
    if (!node->is_heard && strstr(node->error, "hostname mismatch") != NULL) {
        problem(judge,
                "%s runs, but its TLS certificate does not cover that "
                "host. Reissue it with the host, and send the server SIGHUP",
                PLACE(node));
        return;
    }
    if (!node->is_heard && verdict_is_expiry(node->error)) {
        problem(judge,
                "%s runs, but its TLS certificate has expired. Replace the "
                "files, and send the server SIGHUP",
                PLACE(node));
        return;
    }
    /* on probation it has all its copies, and serves them */
    if (!verdict_is_normal(&state) && strcmp(state.text, "PROBATION") != 0) {
        problem(judge, "%s is %s", PLACE(node), state.text);
    }
    if (!node->is_heard) problem(judge, "%s: %s", LABEL(node), node->error);
    if (datum_is(node->answer, "standing", "twin")) {
        problem(judge,
                "%s: another node has its id (a copied data "
                "directory?); this one refuses requests",
                LABEL(node));
    } else if (datum_bool(node->answer, "loading")) {
        problem(judge, "%s is loading: it is not yet in a ring", LABEL(node));
    } else if (datum_is(node->answer, "standing", "cut-off")) {
        problem(judge, "%s has not reached any other node since it started",
                LABEL(node));
    } else if (datum_int(node->answer, "moves_restored_keys") != 0) {
        problem(judge,
                "%s is moving restored keys to their slots; a write to one of "
                "them would replace it",
                LABEL(node));
    }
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

/* The other "failing" findings are estimates for an outage, and count slots. */
static bool
is_stuck_transaction(struct datum finding)
{
    return datum_is(finding, "kind", "failing") &&
           datum_int(finding, "slots") == 0;
}

static const char *
first_finding(const struct verdict_node *node, finding_test *test)
{
    struct datum findings = datum_find(node->answer, "findings");

    for (size_t i = 0; i < datum_count(findings); i++) {
        if (test(datum_at(findings, i)))
            return datum_text(datum_at(findings, i), "text");
    }
    return NULL;
}

/* The problem is the finding's first sentence; its remedy is printed below. */
static void
check_finding(struct judge *judge, const struct verdict_node *node,
              finding_test *test)
{
    const char *text = first_finding(node, test), *end;

    if (text == NULL) return;
    end = strstr(text, ". ");
    problem(judge, "%s: %.*s", LABEL(node),
            (int)(end != NULL ? (size_t)(end - text) : strlen(text)), text);
}

static void
check_room(struct judge *judge, const struct verdict_node *node)
{
    const char *why = datum_text(node->answer, "refuses_writes");

    if (why[0] == '\0') return;
    problem(judge, "%s refuses writes: %s%s", PLACE(node), why,
            strstr(why, "max") != NULL ? " is reached" : "");
}

static void
check_figures(struct judge *judge, const struct verdict_node *node)
{
    static const struct {
        const char *name, *text;
    } rows[] = {
        {"unsettled", "slots not settled"},
        {"dirty_slots", "dirty slots"},
        {"hints", "hints waiting for delivery"},
    };
    size_t i;

    if (datum_bool(node->answer, "loading")) return;
    for (i = 0; i < ARRAY_LEN(rows); i++) {
        int64_t value = datum_int(verdict_own_row(node), rows[i].name);

        if (value == 0) continue;
        problem(judge, "%s: %lld %s", PLACE(node), (long long)value,
                rows[i].text);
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
    long long slots = (long long)datum_int(node->answer, "partial_slots");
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
        problem(judge,
                "%s may lack writes: safe conditional writes to %lld "
                "slots can be refused until %.*s returns, or is stopped and "
                "then removed "
                "with `kula-ctl remove%.*s --force`",
                LABEL(node), slots, (int)down.used, down.data,
                (int)numbers.used, numbers.data);
    }
    buf_deinit(&numbers);
    buf_deinit(&down);
}

/* What one node evicts for another would refuse. An older one does not say. */
static void
check_policy(struct judge *judge, const struct verdict_node *node)
{
    const char *ours = datum_text(judge->input->status, "maxmemory_policy");
    const char *its = datum_text(node->answer, "maxmemory_policy");

    if (its[0] == '\0' || ours[0] == '\0') return;
    if (strcmp(its, ours) != 0)
        problem(judge,
                "%s has another maxmemory-policy: %s; give all nodes the same "
                "one and reload them, or use 'kula-ctl config set'",
                LABEL(node), its);
    if (datum_int(judge->input->status, "eviction_rules_digest") !=
        datum_int(node->answer, "eviction_rules_digest"))
        problem(judge,
                "%s has other eviction rules; compare KULA.PREFIX LIST and "
                "KULA.DATABASE LIST",
                LABEL(node));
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
        problem(judge, "%s has another scope or home-datacenter", LABEL(node));
    }
}

static void
check_datacenter(struct judge *judge, const struct verdict_node *node)
{
    if (!datum_bool(node->answer, "outside_replicas")) return;
    problem(judge,
            "%s gets no slots: replicas does not name its data "
            "centre '%s'",
            PLACE(node), datum_text(verdict_own_row(node), "datacenter"));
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
            problem(judge, "%s sees %s as %s", LABEL(node), other.text,
                    datum_text(row, "health"));
        } else if (datum_is(row, "health", "up") &&
                   !datum_bool(row, "reachable")) {
            problem(judge, "%s can't reach %s (bus address %s port %lld)",
                    LABEL(node), other.text, datum_text(row, "host"),
                    (long long)datum_int(row, "bus_port"));
        }
    }
    if (node->answer.value != NULL &&
        strcmp(datum_text(node->answer, "map_hash"),
               datum_text(first, "map_hash")) != 0) {
        problem(judge, "%s has a different ring map", LABEL(node));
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
    long long pending = (long long)datum_int(first, "pending");
    int64_t wanted = datum_int(first, "copies_wanted");
    int64_t least = datum_int(first, "copies_least");
    int64_t members = judge->input->count;

    if (judge->input->expected_count > 0 &&
        members != judge->input->expected_count) {
        problem(judge, "there are %lld nodes, not %lld", (long long)members,
                (long long)judge->input->expected_count);
    }
    if (pending > 0) {
        problem(judge, "%lld slots are moving; see 'kula-ctl jobs'", pending);
    } else if (datum_bool(judge->input->topology, "busy")) {
        problem(judge, "a change is in progress; see 'kula-ctl jobs'");
    }
    if (!home_exists(first)) {
        problem(judge, "no node is in the home data centre %s",
                datum_text(first, "home_datacenter"));
    }
    if (least < wanted && !datum_bool(first, "loading")) {
        problem(judge, "some slots have %lld cop%s, not %lld", (long long)least,
                least == 1 ? "y" : "ies", (long long)wanted);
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
    problem(judge,
            "no majority (%u of %u members up), so no node can join or leave; "
            "see \"Recover from a lost majority\" in reference/membership.md",
            up, members);
}

static void
check(struct judge *judge)
{
    uint32_t i;

    for (i = 0; i < judge->input->count; i++)
        check_finding(judge, &judge->input->nodes[i], is_unusable);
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
            check_finding(&judge, &input->nodes[i], is_stuck_transaction);
        judge.verdict.is_degraded |= reports_degradation(&input->nodes[i]);
    }
    return judge.verdict;
}

const char *
verdict_word(const struct verdict *verdict)
{
    if (verdict->problem_count > 0) return "NOT HEALTHY";
    return verdict->is_degraded ? "DEGRADED" : "HEALTHY";
}
