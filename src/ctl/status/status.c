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
#include "ctl/status/status.h"

#include "ctl/gather.h"
#include "ctl/json.h"
#include "ctl/status/status_dc.h"
#include "ctl/status/status_findings.h"
#include "ctl/status/status_vitals.h"
#include "ctl/table.h"
#include "ctl/wait.h"

#include <stdarg.h>
#include <stdio.h>

struct status {
    const struct ctl *ctl;
    struct gather gather;
    redisReply *topology, *feature; /* owned; NULL from an older node */
    struct buf problems;            /* each ends with a zero byte */
    uint32_t problem_count;
    bool is_outside; /* see gather_is_outside() */
};

static void problem(struct status *status, const char *format, ...)
    PRINTF_LIKE(2, 3);

static void
problem(struct status *status, const char *format, ...)
{
    char text[CTL_ERROR_MAX];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    buf_must_add(&status->problems, text, strlen(text) + 1);
    status->problem_count++;
}

/* What a node says of itself, or else what the first one knows of it. */
static const redisReply *
own_row(const struct gathered *node)
{
    const redisReply *rows = value_find(node->answer, "nodes");
    size_t i;

    for (i = 0; i < value_count(rows); i++) {
        if (value_bool(rows->element[i], "self")) return rows->element[i];
    }
    return node->row;
}

/* From outside the ring's network, the first node vouches for the others. */
static bool
is_heard(const struct status *status, const struct gathered *node)
{
    return node->answer != NULL ||
           (status->is_outside && value_bool(node->row, "reachable"));
}

/* member, spare, joining, leaving or retiring */
static const char *
role_of(const struct status *status, const struct gathered *node)
{
    const redisReply *row = value_node(status->topology, node->number);

    return row != NULL ? value_text(row, "role") : "member";
}

static bool
is_normal(const struct table_text *state)
{
    return !strcmp(state->text, "UP") || !strcmp(state->text, "SPARE");
}

/* "UP", or what is the matter. */
static struct table_text
state_of(const struct status *status, const struct gathered *node)
{
    const char *name = value_text(node->row, "health");
    struct table_text out;
    size_t i;

    if (value_is(node->row, "health", "up")) {
        name = value_text(own_row(node), "phase");
        if (!strcmp(name, "normal"))
            name = is_heard(status, node) ? "up" : "silent";
        if (is_heard(status, node) && strcmp(name, "fresh") != 0 &&
            strcmp(role_of(status, node), "member") != 0)
            name = role_of(status, node);
    }
    (void)snprintf(out.text, sizeof(out.text), "%s", name);
    for (i = 0; out.text[i] != '\0'; i++) {
        if (out.text[i] >= 'a' && out.text[i] <= 'z')
            out.text[i] = (char)(out.text[i] - 'a' + 'A');
    }
    return out;
}

/* ---- what is wrong ---- */

#define LABEL(node) (status_findings_label((node)->row).text)

static void
check_state(struct status *status, const struct gathered *node)
{
    struct table_text state = state_of(status, node);

    if (!is_heard(status, node) &&
        strstr(node->error, "hostname mismatch") != NULL) {
        problem(status,
                "%s (%s) runs, but its TLS certificate does not cover that "
                "host. Reissue it with the host, and send the server SIGHUP",
                LABEL(node), node->address);
        return;
    }
    /* on probation it has all its copies, and serves them */
    if (!is_normal(&state) && strcmp(state.text, "PROBATION") != 0) {
        problem(status, "%s (%s) is %s", LABEL(node), node->address,
                state.text);
    }
    if (!is_heard(status, node))
        problem(status, "%s: %s", LABEL(node), node->error);
    if (value_is(node->answer, "standing", "twin")) {
        problem(status,
                "%s: another node has its id (a copied data "
                "directory?); this one refuses requests",
                LABEL(node));
    } else if (value_bool(node->answer, "loading")) {
        problem(status, "%s is loading: it is not yet in a ring", LABEL(node));
    } else if (value_is(node->answer, "standing", "cut-off")) {
        problem(status, "%s has not reached any other node since it started",
                LABEL(node));
    } else if (value_int(node->answer, "moves_restored_keys") != 0) {
        problem(status,
                "%s is moving restored keys to their slots; a write to one of "
                "them would replace it",
                LABEL(node));
    }
}

/* The problem is the finding's first sentence; its remedy is printed below. */
static void
check_usable(struct status *status, const struct gathered *node)
{
    const char *text = status_findings_unusable(node), *end;

    if (text == NULL) return;
    end = strstr(text, ". ");
    problem(status, "%s: %.*s", LABEL(node),
            (int)(end != NULL ? (size_t)(end - text) : strlen(text)), text);
}

static void
check_room(struct status *status, const struct gathered *node)
{
    const char *why = value_text(node->answer, "refuses_writes");

    if (why[0] == '\0') return;
    problem(status, "%s (%s) refuses writes: %s%s", LABEL(node), node->address,
            why, strstr(why, "max") != NULL ? " is reached" : "");
}

static void
check_figures(struct status *status, const struct gathered *node)
{
    static const struct {
        const char *name, *text;
    } rows[] = {
        {"unsettled", "slots not settled"},
        {"dirty_slots", "dirty slots"},
        {"hints", "hints waiting for delivery"},
    };
    size_t i;

    if (value_bool(node->answer, "loading")) return;
    for (i = 0; i < ARRAY_LEN(rows); i++) {
        int64_t value = value_int(own_row(node), rows[i].name);

        if (value == 0) continue;
        problem(status, "%s (%s): %lld %s", LABEL(node), node->address,
                (long long)value, rows[i].text);
    }
}

static void
check_partial(struct status *status, const struct gathered *node)
{
    const redisReply *rows = value_find(node->answer, "nodes");
    long long slots = (long long)value_int(node->answer, "partial_slots");
    struct buf down = {0}, numbers = {0};
    size_t i;

    for (i = 0; slots > 0 && i < value_count(rows); i++) {
        if (!value_is(rows->element[i], "health", "down")) continue;
        buf_must_printf(&down, "%s%s", down.used > 0 ? ", " : "",
                        status_findings_label(rows->element[i]).text);
        buf_must_printf(&numbers, " %lld",
                        (long long)value_int(rows->element[i], "number"));
    }
    if (down.used > 0) {
        problem(status,
                "%s may lack writes: safe conditional writes to %lld "
                "slots can be refused until %.*s returns or is removed "
                "with `kula-ctl remove%.*s --force`",
                LABEL(node), slots, (int)down.used, down.data,
                (int)numbers.used, numbers.data);
    }
    buf_deinit(&numbers);
    buf_deinit(&down);
}

/* What one node evicts for another would refuse. An older one does not say. */
static void
check_policy(struct status *status, const struct gathered *node)
{
    const char *ours = value_text(status->gather.status, "maxmemory_policy");
    const char *its = value_text(node->answer, "maxmemory_policy");

    if (its[0] == '\0' || ours[0] == '\0') return;
    if (strcmp(its, ours) != 0)
        problem(status, "%s has another maxmemory-policy: %s", LABEL(node),
                its);
    if (value_int(status->gather.status, "eviction_rules_digest") !=
        value_int(node->answer, "eviction_rules_digest"))
        problem(status,
                "%s has other eviction rules; compare KULA.PREFIX LIST and "
                "KULA.DATABASE LIST",
                LABEL(node));
}

/* Nodes with different homes forward writes to each other. */
static void
check_home(struct status *status, const struct gathered *node)
{
    const redisReply *first = status->gather.status;

    if (value_find(first, "scope") == NULL ||
        value_find(node->answer, "scope") == NULL ||
        value_bool(first, "loading") || value_bool(node->answer, "loading"))
        return;
    if (!value_is(node->answer, "scope", value_text(first, "scope")) ||
        !value_is(node->answer, "home_datacenter",
                  value_text(first, "home_datacenter"))) {
        problem(status, "%s has another scope or home-datacenter", LABEL(node));
    }
}

static void
check_datacenter(struct status *status, const struct gathered *node)
{
    if (!value_bool(node->answer, "outside_replicas")) return;
    problem(status,
            "%s (%s) gets no slots: replicas does not name its data "
            "centre '%s'",
            LABEL(node), node->address,
            value_text(own_row(node), "datacenter"));
}

/* How it sees the others: only what the state column doesn't say already. */
static void
check_view(struct status *status, const struct gathered *node)
{
    const redisReply *rows = value_find(node->answer, "nodes");
    const redisReply *first = status->gather.status;
    size_t i;

    /* A node that has not joined has neither data links nor a map. */
    if (value_is(own_row(node), "phase", "fresh")) return;
    for (i = 0; i < value_count(rows); i++) {
        const redisReply *row = rows->element[i];
        const redisReply *known = value_node(first, value_int(row, "number"));
        struct status_label other = status_findings_label(row);

        if (value_bool(row, "self") || value_is(row, "health", "removed") ||
            value_is(row, "phase", "fresh"))
            continue;
        if (!value_is(row, "health", "up") &&
            !value_is(known, "health", value_text(row, "health")) &&
            !node->is_first) {
            problem(status, "%s sees %s as %s", LABEL(node), other.text,
                    value_text(row, "health"));
        } else if (value_is(row, "health", "up") &&
                   !value_bool(row, "reachable")) {
            problem(status, "%s can't reach %s (bus address %s port %lld)",
                    LABEL(node), other.text, value_text(row, "host"),
                    (long long)value_int(row, "bus_port"));
        }
    }
    if (node->answer != NULL && strcmp(value_text(node->answer, "map_hash"),
                                       value_text(first, "map_hash")) != 0) {
        problem(status, "%s has a different ring map", LABEL(node));
    }
}

static void
check_ring(struct status *status)
{
    const redisReply *first = status->gather.status;
    long long pending = (long long)value_int(first, "pending");
    int64_t wanted = value_int(first, "copies_wanted");
    int64_t least = value_int(first, "copies_least");
    int64_t members = status->gather.count;

    if (status->ctl->nodes > 0 && members != status->ctl->nodes) {
        problem(status, "there are %lld nodes, not %lld", (long long)members,
                (long long)status->ctl->nodes);
    }
    if (pending > 0) {
        problem(status, "%lld slots are moving; see 'kula-ctl jobs'", pending);
    } else if (value_bool(status->topology, "busy")) {
        problem(status, "a change is in progress; see 'kula-ctl jobs'");
    }
    if (!status_dc_home_exists(&status->gather)) {
        problem(status, "no node is in the home data centre %s",
                value_text(first, "home_datacenter"));
    }
    if (least < wanted && !value_bool(first, "loading")) {
        problem(status, "some slots have %lld cop%s, not %lld",
                (long long)least, least == 1 ? "y" : "ies", (long long)wanted);
    }
}

static void
check_majority(struct status *status)
{
    uint32_t i, members = 0, up = 0;

    for (i = 0; i < status->gather.count; i++) {
        const struct gathered *node = &status->gather.nodes[i];

        if (node->number == 0) continue; /* not yet a member */
        members++;
        if (value_is(node->row, "health", "up")) up++;
    }
    if (members == 0 || 2 * up > members) return;
    problem(status,
            "no majority (%u of %u members up), so no node can join or leave; "
            "see \"Recover from a lost majority\" in reference/membership.md",
            up, members);
}

static void
check(struct status *status)
{
    uint32_t i;

    for (i = 0; i < status->gather.count; i++)
        check_usable(status, &status->gather.nodes[i]);
    for (i = 0; i < status->gather.count; i++)
        check_state(status, &status->gather.nodes[i]);
    check_ring(status);
    check_majority(status);
    for (i = 0; i < status->gather.count; i++) {
        check_room(status, &status->gather.nodes[i]);
        check_figures(status, &status->gather.nodes[i]);
        check_partial(status, &status->gather.nodes[i]);
        check_policy(status, &status->gather.nodes[i]);
        check_home(status, &status->gather.nodes[i]);
        check_datacenter(status, &status->gather.nodes[i]);
        check_view(status, &status->gather.nodes[i]);
    }
}

/* ---- text ---- */

static void
put_verdict(const struct status *status, struct buf *out)
{
    const redisReply *first = status->gather.status;
    const char *name = value_text(first, "name");
    long long least = (long long)value_int(first, "copies_least");
    bool is_healthy = status->problem_count == 0, has_color;
    bool is_well = is_healthy && !status_findings_are_degraded(&status->gather);

    has_color = status->ctl->has_color;
    buf_must_printf(out, "%s%s%s: ",
                    table_paint(is_well ? TABLE_GOOD : TABLE_BAD, has_color),
                    is_well      ? "HEALTHY"
                    : is_healthy ? "DEGRADED"
                                 : "NOT HEALTHY",
                    table_paint(TABLE_PLAIN, has_color));
    if (!is_healthy) {
        buf_must_printf(out, "%s", status->problems.data);
        if (status->problem_count > 1)
            buf_must_printf(out, " (and %u more)", status->problem_count - 1);
    } else if (value_bool(first, "enabled")) {
        buf_must_printf(out, "ring %s, %u node%s, %lld cop%s of each slot",
                        name, status->gather.count,
                        status->gather.count == 1 ? "" : "s", least,
                        least == 1 ? "y" : "ies");
    } else {
        buf_must_printf(out, "a node without a ring");
    }
    buf_must_add(out, "\n", 1);
}

static void
put_quorums(const struct status *status, struct buf *out)
{
    const redisReply *first = status->gather.status;
    long long least = (long long)value_int(first, "copies_least");
    long long most = (long long)value_int(first, "copies_most");

    buf_must_printf(out, "Reachable copies of each key: %lld", least);
    if (least != most) buf_must_printf(out, " to %lld", most);
    buf_must_printf(out, " of %lld. Read quorum %lld, write quorum %lld, %s.\n",
                    (long long)value_int(first, "replicas"),
                    (long long)value_int(first, "read_quorum"),
                    (long long)value_int(first, "write_quorum"),
                    value_text(first, "quorum_mode"));
    if (value_text(first, "replicas_note")[0] != '\0')
        buf_must_printf(out, "Replicas (%s): %s.\n",
                        value_text(first, "replicas_mode"),
                        value_text(first, "replicas_note"));
    /* A node without a ring has no level yet. */
    if (!value_bool(first, "loading") &&
        value_int(status->feature, "level") <
            value_int(status->feature, "supported"))
        buf_must_printf(
            out,
            "An upgrade is not finalized; see 'kula-ctl upgrade status'\n");
}

static void
put_number(struct table *table, int64_t value, bool is_good_at_zero)
{
    table_put(table, is_good_at_zero && value != 0 ? TABLE_BAD : TABLE_PLAIN,
              "%lld", (long long)value);
}

static struct table_text
limit_of(const struct gathered *node)
{
    int64_t most = value_int(node->answer, "max_memory_bytes");

    return most > 0 ? table_size(most) : (struct table_text){"-"};
}

static bool
has_names(const struct status *status)
{
    uint32_t i;

    for (i = 0; i < status->gather.count; i++)
        if (!value_is(status->gather.nodes[i].row, "name", "")) return true;
    return false;
}

static void
put_row(const struct status *status, const struct gathered *node,
        struct table *table)
{
    const redisReply *row = own_row(node);
    struct table_text state = state_of(status, node);
    int64_t slots = value_int(status->gather.status, "slots");
    int64_t owns = value_int(node->row, "owns");
    int64_t unsettled = value_int(row, "unsettled");
    bool is_down = !is_heard(status, node);

    table_put(table, TABLE_PLAIN, "%lld", (long long)node->number);
    table_put(table, TABLE_PLAIN, "%s", node->address);
    table_put(table, !is_normal(&state) ? TABLE_BAD : TABLE_GOOD, "%s",
              state.text);
    table_put(table, TABLE_PLAIN, "%s", value_text(row, "rack"));
    table_put(table, TABLE_PLAIN, "%s", table_share(owns, slots).text);
    if (is_down) {
        table_put(table, TABLE_PLAIN, "-");
    } else {
        table_put(table, unsettled > 0 ? TABLE_BAD : TABLE_PLAIN, "%s",
                  table_share(owns - unsettled, owns).text);
    }
    put_number(table, value_int(row, "keys"), false);
    table_put(table, TABLE_PLAIN, "%s",
              table_size(value_int(row, "memory_bytes")).text);
    table_put(table, TABLE_PLAIN, "%s", limit_of(node).text);
    put_number(table, is_down ? 0 : value_int(row, "ops_per_s"), false);
    put_number(table, value_int(row, "hints"), true);
    put_number(table, value_int(row, "dirty_slots"), true);
    table_put(table, TABLE_PLAIN, "%s", value_text(row, "version"));
    table_put(table, TABLE_PLAIN, "%s",
              is_down ? "-" : table_age(value_int(row, "age_s")).text);
    if (has_names(status))
        table_put(table, TABLE_PLAIN, "%s",
                  value_is(row, "name", "") ? "-" : value_text(row, "name"));
    if (status_dc_has_several(&status->gather))
        table_put(table, TABLE_PLAIN, "%s", value_text(row, "datacenter"));
}

static void
write_text(const struct status *status, struct buf *out)
{
    const char *heads[TABLE_COLUMNS_MAX] = {
        ">NODE", "ADDRESS", "STATE",  "RACK",   ">OWNS",  ">SETTLED", ">KEYS",
        ">MEM",  ">OF",     ">OPS/S", ">HINTS", ">DIRTY", "VERSION",  ">AGE"};
    const char *at = status->problems.data;
    struct table table;
    uint32_t columns = 0, i;

    /* Optional columns come last, so that the others keep their positions. */
    while (heads[columns] != NULL)
        columns++;
    if (has_names(status)) heads[columns++] = "NAME";
    if (status_dc_has_several(&status->gather)) heads[columns++] = "DATACENTER";
    put_verdict(status, out);
    status_findings_write_text(&status->gather, status->ctl, out);
    put_quorums(status, out);
    if (status->is_outside)
        buf_must_printf(out, "Only the contacted node can be reached from "
                             "here, so this is its view.\n"
                             "To check the others' limits and settings too, "
                             "run status in the ring's network.\n");
    table_init(&table, heads, columns, status->ctl->has_color);
    for (i = 0; i < status->gather.count; i++)
        put_row(status, &status->gather.nodes[i], &table);
    buf_must_add(out, "\n", 1);
    table_write(&table, out);
    table_discard(&table);
    status_dc_write_text(&status->gather, status->ctl->has_color, out);
    if (status->gather.count > 1) {
        buf_must_add(out, "\n", 1);
        status_vitals_write_text(&status->gather, status->ctl->has_color, out);
    }
    if (status->problem_count > 1) {
        buf_must_add(out, "\n", 1);
        for (i = 0; i < status->problem_count; i++) {
            buf_must_printf(out, "- %s\n", at);
            at += strlen(at) + 1;
        }
    }
}

/* ---- JSON ---- */

static void
json_node(const struct status *status, const struct gathered *node,
          struct json *json)
{
    static const char *const numbers[] = {
        "unsettled",    "hints",     "dirty_slots", "keys",
        "memory_bytes", "ops_per_s", "age_s",
    };
    const redisReply *row = own_row(node);
    size_t i;

    json_open(json, NULL, '{');
    json_int(json, "number", node->number);
    json_text(json, "id", value_text(row, "id"));
    json_text(json, "address", node->address);
    json_text(json, "state", state_of(status, node).text);
    json_text(json, "name", value_text(row, "name"));
    json_text(json, "role", role_of(status, node));
    json_text(json, "health", value_text(node->row, "health"));
    json_text(json, "phase", value_text(row, "phase"));
    json_bool(json, "answers", node->answer != NULL);
    if (node->answer == NULL) json_text(json, "error", node->error);
    json_text(json, "datacenter", value_text(row, "datacenter"));
    json_text(json, "rack", value_text(row, "rack"));
    json_int(json, "owns", value_int(node->row, "owns"));
    json_int(json, "first", value_int(node->row, "first"));
    json_int(json, "pending", value_int(node->row, "pending"));
    for (i = 0; i < ARRAY_LEN(numbers); i++)
        json_int(json, numbers[i], value_int(row, numbers[i]));
    json_int(json, "max_memory_bytes",
             value_int(node->answer, "max_memory_bytes"));
    json_text(json, "refuses_writes",
              value_text(node->answer, "refuses_writes"));
    json_text(json, "version", value_text(row, "version"));
    status_vitals_write_json(node, json);
    json_close(json, '}');
}

static void
write_json(const struct status *status, struct buf *out)
{
    static const char *const numbers[] = {
        "slots",         "replicas",     "read_quorum", "write_quorum",
        "copies_wanted", "copies_least", "copies_most", "pending",
    };
    const redisReply *first = status->gather.status;
    const char *at = status->problems.data;
    struct json json;
    uint32_t i;

    json_begin(&json, out, "status");
    json_bool(&json, "ok", status->problem_count == 0);
    json_bool(&json, "healthy", status->problem_count == 0);
    json_bool(&json, "degraded", status_findings_are_degraded(&status->gather));
    json_bool(&json, "single_view", status->is_outside);
    json_text(&json, "ring", value_text(first, "name"));
    json_bool(&json, "enabled", value_bool(first, "enabled"));
    for (i = 0; i < ARRAY_LEN(numbers); i++)
        json_int(&json, numbers[i], value_int(first, numbers[i]));
    json_text(&json, "replicas_mode",
              value_is(first, "replicas_mode", "auto") ? "auto" : "fixed");
    json_text(&json, "replicas_note", value_text(first, "replicas_note"));
    json_text(&json, "quorum_mode", value_text(first, "quorum_mode"));
    json_text(&json, "map_hash", value_text(first, "map_hash"));
    status_dc_write_json(&status->gather, &json);
    json_open(&json, "problems", '[');
    for (i = 0; i < status->problem_count; i++) {
        json_text(&json, NULL, at);
        at += strlen(at) + 1;
    }
    json_close(&json, ']');
    status_findings_write_json(&status->gather, status->ctl, &json);
    status_vitals_write_suspects(&status->gather, &json);
    json_open(&json, "nodes", '[');
    for (i = 0; i < status->gather.count; i++)
        json_node(status, &status->gather.nodes[i], &json);
    json_close(&json, ']');
    json_finish(&json);
}

/* ---- once, or until it is healthy ---- */

/* A node that lost its directory answers at the old member's address. */
static void
discard_foreign_answers(struct gather *gather)
{
    for (uint32_t i = 0; i < gather->count; i++) {
        struct gathered *node = &gather->nodes[i];

        if (value_is(node->row, "health", "up") ||
            value_is(own_row(node), "id", value_text(node->row, "id")))
            continue;
        freeReplyObject(node->answer);
        node->answer = NULL;
        (void)snprintf(node->error, sizeof(node->error),
                       "another node answers at its address");
    }
}

static int
look(struct status *status, const struct ctl *ctl)
{
    *status = (struct status){.ctl = ctl};
    if (!gather_run(&status->gather, ctl, 1, (const char *[]){"KULA.STATUS"}))
        return status->gather.code;
    status->is_outside =
        status->gather.missing > 0 && gather_is_outside(&status->gather, ctl);
    discard_foreign_answers(&status->gather);
    status->topology =
        peer_try(ctl, 2, (const char *[]){"KULA.TOPOLOGY", "STATUS"});
    status->feature = peer_try(ctl, 1, (const char *[]){"KULA.FEATURE"});
    check(status);
    return status->problem_count == 0 ? CTL_OK : CTL_NEGATIVE;
}

static void
status_deinit(struct status *status)
{
    gather_deinit(&status->gather);
    freeReplyObject(status->topology);
    freeReplyObject(status->feature);
    buf_deinit(&status->problems);
}

bool
status_is_healthy(const struct ctl *ctl, char first[CTL_ERROR_MAX])
{
    struct status status;
    int code = look(&status, ctl);

    (void)snprintf(first, CTL_ERROR_MAX, "%s",
                   status.problem_count > 0 ? status.problems.data
                                            : status.gather.error);
    status_deinit(&status);
    return code == CTL_OK;
}

/* A password will not become right by waiting. */
static bool
may_change(int code)
{
    return code != CTL_OK && code != CTL_NO_AUTH;
}

int
status_run(struct ctl *ctl)
{
    int64_t end_ms = wait_now_ms() + ctl->wait_ms;
    struct status status;
    struct buf out = {0};
    int code = look(&status, ctl);

    while (ctl->wait_ms >= 0 && may_change(code) && wait_pause(end_ms)) {
        status_deinit(&status);
        code = look(&status, ctl);
    }
    if (status.gather.code != CTL_OK) {
        code = ctl_fail(ctl, code, "%s", status.gather.error);
    } else {
        if (ctl->is_json) {
            write_json(&status, &out);
        } else {
            write_text(&status, &out);
        }
        ctl_print(&out);
        if (ctl->wait_ms >= 0 && code == CTL_NEGATIVE) code = CTL_TIMED_OUT;
    }
    status_deinit(&status);
    return code;
}
