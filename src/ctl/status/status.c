/*
 * The verb status: ask every node, and print the verdict of diagnosis/.
 */
#include "base/memory.h"
#include "cluster/diagnosis/headline.h"
#include "cluster/diagnosis/reported.h"
#include "ctl/gather.h"
#include "ctl/json.h"
#include "ctl/status/status_dc.h"
#include "ctl/status/status_findings.h"
#include "ctl/status/status_vitals.h"
#include "ctl/table.h"
#include "ctl/wait.h"

#include <stdio.h>

struct status {
    const struct ctl *ctl;
    struct ctl detour; /* what `ctl` points to, if the contacted node loads */
    struct gather gather;
    redisReply *topology, *feature; /* owned; NULL if it did not answer */
    struct verdict_input input;     /* owns its array of nodes */
    struct verdict verdict;
    struct headline headline;
    bool is_outside; /* see gather_is_outside() */
};

static const struct verdict_node *
judged(const struct status *status, const struct gathered *node)
{
    return &status->input.nodes[node - status->gather.nodes];
}

static const redisReply *
own_row(const struct gathered *node)
{
    const struct verdict_node known = {.row = value_datum(node->row),
                                       .answer = value_datum(node->answer)};

    return verdict_own_row(&known).value;
}

/* ---- text ---- */

static void
put_verdict(const struct status *status, struct buf *out)
{
    const redisReply *first = status->gather.status;
    const char *name = value_text(first, "name");
    long long least = (long long)value_int(first, "copies_least");
    bool is_healthy = status->verdict.problem_count == 0, has_color;
    bool is_well = is_healthy && !status->verdict.is_degraded;

    has_color = status->ctl->has_color;
    buf_must_printf(
        out,
        "%s%s%s: ", table_paint(is_well ? TABLE_GOOD : TABLE_BAD, has_color),
        verdict_word(&status->verdict), table_paint(TABLE_PLAIN, has_color));
    if (!is_healthy) {
        buf_must_printf(out, "%s", status->headline.text.data);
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

/* The note's first clause is the choice, and each other one a consequence. */
static void
put_replicas(const redisReply *first, struct buf *out)
{
    const char *note = value_text(first, "replicas_note"), *end;

    if (note[0] == '\0') return;
    buf_must_printf(out, "Replicas (%s): ", value_text(first, "replicas_mode"));
    for (; (end = strstr(note, "; ")) != NULL; note = end + 2)
        buf_must_printf(out, "%.*s;\n  ", (int)(end - note), note);
    buf_must_printf(out, "%s.\n", note);
}

static bool
is_upgrade_pending(const struct status *status)
{
    /* A node without a ring has no level yet. */
    return !value_bool(status->gather.status, "loading") &&
           value_int(status->feature, "level") <
               value_int(status->feature, "supported");
}

static void
put_quorums(const struct status *status, struct buf *out)
{
    const redisReply *first = status->gather.status;
    long long least = (long long)value_int(first, "copies_least");
    long long most = (long long)value_int(first, "copies_most");
    uint64_t copies = (uint64_t)value_int(first, "replicas");

    /* What is configured only applies once the node has peers. */
    if (status->gather.count == 1 && most == 1) copies = 1;
    buf_must_printf(out, "Reachable copies of each key: %lld", least);
    if (least != most) buf_must_printf(out, " to %lld", most);
    buf_must_printf(
        out, " of %lld. Read quorum %lld, write quorum %lld, %s.\n",
        (long long)copies,
        (long long)min_u64(copies, (uint64_t)value_int(first, "read_quorum")),
        (long long)min_u64(copies, (uint64_t)value_int(first, "write_quorum")),
        value_text(first, "quorum_mode"));
    put_replicas(first, out);
    if (is_upgrade_pending(status))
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

/* Such a probation is intended, and does not end. */
static bool
yields_for_size(const struct status *status, const struct gathered *node)
{
    struct verdict_text state =
        verdict_state(&status->input, judged(status, node));

    return value_bool(node->answer, "small") &&
           strcmp(state.text, "PROBATION") == 0;
}

static void
put_small_nodes(const struct status *status, struct buf *out)
{
    for (uint32_t i = 0; i < status->gather.count; i++) {
        const struct gathered *node = &status->gather.nodes[i];

        if (!yields_for_size(status, node)) continue;
        buf_must_printf(out,
                        "\nNode %lld stays on probation because it is small: "
                        "it has a disk tier and under a\nquarter of its peers' "
                        "maxmemory. It is a primary only if no other can be.\n",
                        (long long)node->number);
    }
}

/* A node whose log refuses writes gets none, and cannot tell what it lacks. */
static bool
misses_writes(const struct status *status, const struct gathered *node)
{
    return status->gather.count > 1 &&
           reported_refusal(value_datum(node->answer)) == REFUSAL_DISK;
}

static void
put_row(const struct status *status, const struct gathered *node,
        struct table *table)
{
    const redisReply *row = own_row(node);
    bool is_loading = verdict_is_loading(judged(status, node));
    bool is_blind = verdict_is_blind(&status->input);
    static const struct verdict_text loading = {"LOADING"};
    struct verdict_text state =
        is_loading ? loading
                   : verdict_state(&status->input, judged(status, node));
    int64_t slots = value_int(status->gather.status, "slots");
    int64_t owns = value_int(node->row, "owns");
    int64_t unsettled = value_int(row, "unsettled");
    bool is_down = !judged(status, node)->is_heard;
    bool is_normal = verdict_is_normal(&state) || yields_for_size(status, node);

    table_put(table, TABLE_PLAIN, "%lld", (long long)node->number);
    table_put(table, TABLE_PLAIN, "%s", node->address);
    table_put(table, is_normal ? TABLE_GOOD : TABLE_BAD, "%s", state.text);
    table_put(table, TABLE_PLAIN, "%s", value_text(row, "rack"));
    table_put(table, TABLE_PLAIN, "%s",
              is_blind ? "-" : table_share(owns, slots).text);
    if (is_down || is_loading || is_blind || misses_writes(status, node)) {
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

/* A single problem is in the headline already, unless that names only the
 * nodes that do not answer. */
static void
put_problems(const struct headline *headline, struct buf *out)
{
    enum { LINES_MAX = 12 };
    const char *at = headline->lines.data;
    uint32_t count = headline->line_count;

    if (count == 0 || (count == 1 && headline->quotes_line)) return;
    buf_must_add(out, "\n", 1);
    for (uint32_t i = 0; i < count && i < LINES_MAX; i++, at += strlen(at) + 1)
        buf_must_printf(out, "- %s\n", at);
    if (count > LINES_MAX)
        buf_must_printf(out, "And %u more; --json lists all.\n",
                        count - LINES_MAX);
}

static void
write_text(const struct status *status, struct buf *out)
{
    const char *heads[TABLE_COLUMNS_MAX] = {
        ">NODE", "ADDRESS", "STATE",  "RACK",   ">OWNS",  ">SETTLED", ">KEYS",
        ">MEM",  ">OF",     ">OPS/S", ">HINTS", ">DIRTY", "VERSION",  ">AGE"};
    struct table table;
    uint32_t columns = 0, i;

    /* Optional columns come last, so that the others keep their positions. */
    while (heads[columns] != NULL)
        columns++;
    if (has_names(status)) heads[columns++] = "NAME";
    if (status_dc_has_several(&status->gather)) heads[columns++] = "DATACENTER";
    put_verdict(status, out);
    status_findings_write_text(&status->input, &status->gather, status->ctl,
                               out);
    if (!verdict_is_blind(&status->input)) put_quorums(status, out);
    status_findings_write_notes(&status->input, &status->gather, status->ctl,
                                out);
    if (status->ctl == &status->detour)
        buf_must_printf(
            out,
            "The contacted node is loading, so this is node %lld's view.\n",
            (long long)value_int(status->gather.status, "number"));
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
    put_small_nodes(status, out);
    status_dc_write_text(&status->gather, status->ctl->has_color, out);
    if (status->gather.count > 1) {
        buf_must_add(out, "\n", 1);
        status_vitals_write_text(&status->gather, status->ctl->has_color, out);
    }
    put_problems(&status->headline, out);
}

/* ---- JSON ---- */

static void
json_node(const struct status *status, const struct gathered *node,
          struct json *json)
{
    static const char *const numbers[] = {
        "unsettled",    "hints",     "dirty_slots", "keys",
        "memory_bytes", "ops_per_s", "age_s",       "loaded_percent",
    };
    const redisReply *row = own_row(node);
    size_t i;

    json_open(json, NULL, '{');
    json_int(json, "number", node->number);
    json_text(json, "id", value_text(row, "id"));
    json_text(json, "address", node->address);
    json_text(json, "state",
              verdict_state(&status->input, judged(status, node)).text);
    json_text(json, "name", value_text(row, "name"));
    json_text(json, "role", verdict_role(&status->input, judged(status, node)));
    json_text(json, "health", value_text(node->row, "health"));
    json_text(json, "phase", value_text(row, "phase"));
    json_bool(json, "loading", verdict_is_loading(judged(status, node)));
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
    json_text(
        json, "refusal_code",
        finding_refusal_name(reported_refusal(value_datum(node->answer))));
    json_text(json, "version", value_text(row, "version"));
    json_text(json, "ring_file", value_text(row, "ring_file"));
    status_vitals_write_json(node, json);
    json_close(json, '}');
}

/* `problems` has always held strings, so the codes have an array beside it. */
static void
json_problems(const struct status *status, struct json *json)
{
    const struct verdict *verdict = &status->verdict;
    struct buf text = {0};

    json_open(json, "problems", '[');
    for (uint32_t i = 0; i < verdict->problem_count; i++) {
        text.used = 0;
        verdict_put_problem(&status->input, &verdict->problems[i], &text);
        json_bytes(json, NULL, buf_bytes(&text));
    }
    json_close(json, ']');
    buf_deinit(&text);
    json_open(json, "problem_codes", '[');
    for (uint32_t i = 0; i < verdict->problem_count; i++) {
        const struct problem *problem = &verdict->problems[i];

        json_open(json, NULL, '{');
        json_text(json, "code", problem_name(problem->code));
        json_open(json, "nodes", '[');
        if (problem->node != NULL)
            json_int(json, NULL, datum_int(problem->node->row, "number"));
        json_close(json, ']');
        json_close(json, '}');
    }
    json_close(json, ']');
}

static void
write_json(const struct status *status, struct buf *out)
{
    static const char *const numbers[] = {
        "slots",         "replicas",     "read_quorum", "write_quorum",
        "copies_wanted", "copies_least", "copies_most", "pending",
    };
    const redisReply *first = status->gather.status;
    struct json json;
    uint32_t i;

    json_begin(&json, out, "status");
    json_bool(&json, "ok", status->verdict.problem_count == 0);
    json_bool(&json, "healthy", status->verdict.problem_count == 0);
    json_bool(&json, "degraded", status->verdict.is_degraded);
    json_bool(&json, "single_view", status->is_outside);
    json_bool(&json, "upgrade_pending", is_upgrade_pending(status));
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
    json_text(&json, "headline", status->headline.text.data);
    json_problems(status, &json);
    status_findings_write_json(&status->input, &status->gather, status->ctl,
                               &json);
    status_vitals_write_suspects(&status->gather, &json);
    json_open(&json, "nodes", '[');
    for (i = 0; i < status->gather.count; i++)
        json_node(status, &status->gather.nodes[i], &json);
    json_close(&json, ']');
    json_finish(&json);
}

/* ---- once, or until it is healthy ---- */

/* A node that lost its directory answers at the old member's address. Return
 * true if that was so. */
static bool
discard_foreign_answer(struct gathered *node)
{
    if (value_is(node->row, "health", "up") ||
        value_is(own_row(node), "id", value_text(node->row, "id")))
        return false;
    freeReplyObject(node->answer);
    node->answer = NULL;
    (void)snprintf(node->error, sizeof(node->error),
                   "another node answers at its address");
    return true;
}

/* From outside the ring's network, the first node vouches for the others. */
static void
judge(struct status *status)
{
    const struct gather *gather = &status->gather;

    status->input = (struct verdict_input){
        .status = value_datum(gather->status),
        .topology = value_datum(status->topology),
        .host = status->ctl->host,
        .nodes = mem_must_array(NULL, gather->count + 1,
                                sizeof(struct verdict_node)),
        .count = gather->count,
        .expected_count = status->ctl->nodes};
    for (uint32_t i = 0; i < gather->count; i++) {
        struct gathered *node = &gather->nodes[i];
        bool is_displaced = discard_foreign_answer(node);

        status->input.nodes[i] = (struct verdict_node){
            .row = value_datum(node->row),
            .answer = value_datum(node->answer),
            .is_heard =
                node->answer != NULL ||
                (status->is_outside && value_bool(node->row, "reachable")),
            .is_displaced = is_displaced,
            .error = node->error};
    }
    status->verdict = verdict_judge(&status->input);
    status->headline = headline_make(&status->input, &status->verdict);
}

/* Return a member that knows the ring's state, if the first one does not. */
static const struct gathered *
find_serving_node(const struct gather *gather)
{
    const struct gathered *found = NULL;

    for (uint32_t i = 0; i < gather->count; i++) {
        const struct gathered *node = &gather->nodes[i];

        if (node->is_first && !value_bool(node->row, "loading")) return NULL;
        if (found == NULL && !node->is_first && node->answer != NULL &&
            !value_bool(node->answer, "loading") &&
            value_is(own_row(node), "id", value_text(node->row, "id")))
            found = node;
    }
    return found;
}

static bool
gather_status(struct status *status)
{
    const char *words[] = {"KULA.STATUS"};
    const struct gathered *serving;

    if (!gather_run(&status->gather, status->ctl, 1, words)) return false;
    serving = find_serving_node(&status->gather);
    if (serving == NULL) return true;
    status->detour = *status->ctl;
    status->ctl = &status->detour;
    gather_contact(&status->detour, serving);
    gather_deinit(&status->gather);
    return gather_run(&status->gather, status->ctl, 1, words);
}

static int
look(struct status *status, const struct ctl *ctl)
{
    *status = (struct status){.ctl = ctl};
    if (!gather_status(status)) return status->gather.code;
    ctl = status->ctl;
    status->is_outside =
        status->gather.missing > 0 && gather_is_outside(&status->gather, ctl);
    status->topology =
        peer_try(ctl, 2, (const char *[]){"KULA.TOPOLOGY", "STATUS"});
    status->feature = peer_try(ctl, 1, (const char *[]){"KULA.FEATURE"});
    judge(status);
    return status->verdict.problem_count == 0 ? CTL_OK : CTL_NEGATIVE;
}

static void
status_deinit(struct status *status)
{
    gather_deinit(&status->gather);
    mem_free(status->input.nodes);
    freeReplyObject(status->topology);
    freeReplyObject(status->feature);
    verdict_deinit(&status->verdict);
    headline_deinit(&status->headline);
}

static void
copy_first_problem(const struct status *status, char first[CTL_ERROR_MAX])
{
    struct buf text = {0};

    if (status->verdict.problem_count > 0)
        verdict_put_problem(&status->input, status->verdict.problems, &text);
    buf_must_add(&text, "", 1);
    (void)snprintf(first, CTL_ERROR_MAX, "%s",
                   text.used > 1 ? text.data : status->gather.error);
    buf_deinit(&text);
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
    int64_t end_ms = wait_now_ms() + ctl->wait_ms, due_ms = 0;
    struct status status;
    struct buf out = {0};
    int code = look(&status, ctl);

    while (ctl->wait_ms >= 0 && may_change(code) && wait_pause(end_ms)) {
        char first[CTL_ERROR_MAX];

        copy_first_problem(&status, first);
        wait_explain(&due_ms, "%s", first);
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
