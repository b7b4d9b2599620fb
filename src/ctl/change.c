/*
 * The verbs that change membership or placement. The server plans and checks
 * each change; every verb takes the same steps:
 *
 *     plan -> confirm -> propose -> majority agrees -> data moves (--wait)
 */
#include "base/memory.h"
#include "ctl/progress.h"
#include "ctl/table.h"
#include "ctl/wait.h"
#include "ring/slot.h"

#include <stdio.h>

enum {
    AGREEMENT_MS = 30 * 1000, /* the server gives up sooner */
    DETECTION_MS = 30 * 1000, /* ten times the default node-timeout-ms */
};

/* The first `nodes` words name nodes, and the first `drained` of those give
 * their data to others. */
static const struct syntax {
    const char *verb;
    uint32_t words_min, words_max, nodes, drained;
} syntaxes[] = {
    {"leave", 1, UINT32_MAX, UINT32_MAX, UINT32_MAX},
    {"remove", 1, UINT32_MAX, UINT32_MAX, 0},
    {"promote", 1, UINT32_MAX, UINT32_MAX, 0},
    {"retire", 1, UINT32_MAX, UINT32_MAX, UINT32_MAX},
    {"replace", 2, 2, 2, 1},
    {"weight", 2, 2, 1, 0},
    {"replicas", 1, 1, 0, 0},
    {"jobs", 1, 1, 0, 0},
    {"rebalance", 0, 0, 0, 0},
};

enum outcome { PLANNED, STARTED, FINISHED, TIMED_OUT, CANCELLED, DRAINED };

static const struct {
    const char *name, *text;
    int code;
} outcomes[] = {
    [PLANNED] = {"planned", "Dry run: nothing changed.", CTL_OK},
    [STARTED] = {"started", "Started. Follow it with 'kula-ctl jobs --wait'.",
                 CTL_OK},
    [FINISHED] = {"finished", "Finished.", CTL_OK},
    [TIMED_OUT] = {"running",
                   "Still running. Follow it with 'kula-ctl jobs --wait'.",
                   CTL_TIMED_OUT},
    [CANCELLED] = {"cancelled", "The change was cancelled.", CTL_CANCELLED},
    [DRAINED] = {"drained",
                 "The slots have moved, but a leaving node is down. It has no "
                 "slots, and is still a member.\nIt leaves when it returns. If "
                 "it is lost for good, use 'kula-ctl remove'.",
                 CTL_TIMED_OUT},
};

struct change {
    struct ctl *ctl;
    struct gather members;
    const char **command; /* owned array */
    int command_count;
    redisReply *plan; /* owned */
    enum outcome outcome;
};

/* ---- output ---- */

static void
put_weight(struct table *table, const redisReply *node)
{
    const char *before = value_text(node, "weight_before");

    if (value_is(node, "weight_after", before) ||
        value_bool(node, "is_removed"))
        table_put(table, TABLE_PLAIN, "%s", before[0] != '\0' ? before : "-");
    else
        table_put(table, TABLE_PLAIN, "%s -> %s", before,
                  value_text(node, "weight_after"));
}

static void
print_plan(const struct change *change)
{
    static const char *const heads[] = {">NODE",     "NAME",   "ADDRESS",
                                        ">OWNS NOW", ">AFTER", "WEIGHT"};
    const redisReply *plan = change->plan, *nodes = value_find(plan, "nodes");
    const redisReply *warnings = value_find(plan, "warnings");
    struct buf out = {0};
    struct table table;
    size_t i;

    buf_must_printf(&out, "Plan: %s\n\n", value_text(plan, "description"));
    table_init(&table, heads, ARRAY_LEN(heads), change->ctl->has_color);
    for (i = 0; i < value_count(nodes); i++) {
        const redisReply *node = value_at(nodes, i);

        table_put(&table, TABLE_PLAIN, "%lld",
                  (long long)value_int(node, "number"));
        table_put(&table, TABLE_PLAIN, "%s",
                  value_is(node, "name", "") ? "-" : value_text(node, "name"));
        table_put(&table, TABLE_PLAIN, "%s", value_text(node, "address"));
        table_put(
            &table, TABLE_PLAIN, "%s",
            table_share(value_int(node, "slots_before"), SLOT_COUNT).text);
        if (value_bool(node, "is_removed")) {
            table_put(&table, TABLE_BAD, "removed");
        } else {
            table_put(
                &table, TABLE_PLAIN, "%s",
                table_share(value_int(node, "slots_after"), SLOT_COUNT).text);
        }
        put_weight(&table, node);
    }
    table_write(&table, &out);
    table_discard(&table);
    buf_must_printf(&out, "\nTo move: %lld slot copies, about %s\n",
                    (long long)value_int(plan, "slots_to_move"),
                    table_size(value_int(plan, "bytes_to_move")).text);
    if (value_int(plan, "sets_after") > 0) {
        buf_must_printf(&out, "Replica sets: %lld now, %lld after\n",
                        (long long)value_int(plan, "sets_before"),
                        (long long)value_int(plan, "sets_after"));
    }
    for (i = 0; i < value_count(warnings); i++) {
        const char *text = value_at(warnings, i)->str;

        if (text != NULL) buf_must_printf(&out, "Warning: %s.\n", text);
    }
    if (change->ctl->is_forced)
        buf_must_printf(&out, "Warning: --force can lose data.\n");
    if (change->ctl->is_forced &&
        (strcmp(change->ctl->verb->name, "remove") == 0 ||
         strcmp(change->ctl->verb->name, "replace") == 0))
        buf_must_printf(
            &out,
            "Warning: first make sure that the lost nodes are stopped.\n");
    ctl_print(&out);
}

static void
write_json(const struct change *change, struct buf *out)
{
    static const char *const numbers[] = {"replicas_before", "replicas_after",
                                          "slots_to_move",   "bytes_to_move",
                                          "sets_before",     "sets_after"};
    const redisReply *nodes = value_find(change->plan, "nodes");
    struct json json;
    size_t i;

    json_begin(&json, out, change->ctl->verb->name);
    json_bool(&json, "ok", outcomes[change->outcome].code == CTL_OK);
    json_text(&json, "state", outcomes[change->outcome].name);
    json_text(&json, "description", value_text(change->plan, "description"));
    for (i = 0; i < ARRAY_LEN(numbers); i++)
        json_int(&json, numbers[i], value_int(change->plan, numbers[i]));
    gather_json_strings(&json, "warnings",
                        value_find(change->plan, "warnings"));
    json_open(&json, "nodes", '[');
    for (i = 0; i < value_count(nodes); i++) {
        const redisReply *node = value_at(nodes, i);

        json_open(&json, NULL, '{');
        json_int(&json, "number", value_int(node, "number"));
        json_text(&json, "name", value_text(node, "name"));
        json_text(&json, "address", value_text(node, "address"));
        json_int(&json, "slots_before", value_int(node, "slots_before"));
        json_int(&json, "slots_after", value_int(node, "slots_after"));
        json_decimal(&json, "weight_before", value_text(node, "weight_before"));
        json_decimal(&json, "weight_after", value_text(node, "weight_after"));
        json_bool(&json, "removed", value_bool(node, "is_removed"));
        json_close(&json, '}');
    }
    json_close(&json, ']');
    json_finish(&json);
}

static int
print_outcome(const struct change *change)
{
    struct buf out = {0};

    if (change->ctl->is_json) {
        write_json(change, &out);
    } else {
        buf_must_printf(&out, "%s\n", outcomes[change->outcome].text);
    }
    ctl_print(&out);
    return outcomes[change->outcome].code;
}

/* ---- steps ---- */

/* The server refuses to drain a node that is silent but still counts as up.
 * Wait until that node answers again, or its failure is detected. */
static void
await_detection(const struct ctl *ctl, struct gathered *old)
{
    int64_t deadline_ms = wait_now_ms() + DETECTION_MS, due_ms = 0;

    if (!value_is(old->row, "health", "up")) return;
    /* If the host has frozen, the links notice that before this times out. */
    gather_ask(old, ctl, 1, (const char *[]){"PING"});
    for (;;) {
        redisReply *status = peer_try(ctl, 1, (const char *[]){"KULA.STATUS"});
        const redisReply *row = value_node(status, old->number);
        bool is_silent =
            value_is(row, "health", "up") && !value_bool(row, "reachable");

        freeReplyObject(status);
        if (!is_silent || !wait_pause(deadline_ms)) return;
        wait_explain(&due_ms, "node %lld does not answer, but is not DOWN yet",
                     (long long)old->number);
    }
}

/* Nodes are sent as ids, because a name or address can pass to another node
 * while the operator reads the plan. */
static int
make_plan(struct change *change, const struct syntax *syntax)
{
    const struct ctl *ctl = change->ctl;
    const char **words =
        mem_must_array(NULL, ctl->word_count + 4, sizeof(*words));
    int count = 0;
    uint32_t i;

    change->command = words;
    if (!gather_run(&change->members, ctl, 0, NULL))
        return ctl_fail(ctl, change->members.code, "%s", change->members.error);
    words[count++] = "KULA.TOPOLOGY";
    words[count++] = "PLAN";
    if (ctl->is_forced) words[count++] = "FORCE";
    /* In "jobs cancel", the second word names the change. */
    if (strcmp(syntax->verb, "jobs") != 0) words[count++] = syntax->verb;
    for (i = 0; i < ctl->word_count; i++) {
        struct gathered *node = NULL;

        if (i < syntax->nodes) {
            node = gather_find(&change->members, ctl, ctl->words[i]);
            if (node == NULL) return CTL_USAGE;
            if (i < syntax->drained) await_detection(ctl, node);
        }
        words[count++] =
            node != NULL ? value_text(node->row, "id") : ctl->words[i];
    }
    change->command_count = count;
    return peer_request(ctl, count, words, &change->plan);
}

/* A node that leaves exits, and could not report the outcome. */
static void
contact_remaining_node(struct change *change)
{
    int64_t first = value_int(change->members.status, "number");
    uint32_t i;

    if (!value_bool(value_node(change->plan, first), "is_removed")) return;
    for (i = 0; i < change->members.count; i++) {
        struct gathered *node = &change->members.nodes[i];

        if (value_bool(value_node(change->plan, node->number), "is_removed"))
            continue;
        gather_ask(node, change->ctl, 1, (const char *[]){"PING"});
        if (node->answer == NULL) continue;
        gather_contact(change->ctl, node);
        return;
    }
}

/* Only the node that proposed the change knows the outcome. */
static int
await_agreement(struct peer *proposer, const struct ctl *ctl)
{
    int64_t deadline_ms = wait_now_ms() + AGREEMENT_MS, due_ms = 0;
    redisReply *status = NULL;
    int code;

    do {
        wait_explain(&due_ms, "the nodes have not agreed on the change");
        freeReplyObject(status);
        status = NULL;
        code = peer_request_on(proposer, ctl, 2,
                               (const char *[]){"KULA.TOPOLOGY", "STATUS"},
                               &status);
    } while (value_is(status, "proposal", "pending") &&
             wait_pause(deadline_ms));
    if (value_is(status, "proposal", "failed")) {
        code = ctl_fail(ctl, CTL_REFUSED, "%s", value_text(status, "error"));
    } else if (code == CTL_OK && !value_is(status, "proposal", "agreed")) {
        code = ctl_fail(ctl, CTL_TIMED_OUT,
                        "the outcome is unknown; check 'kula-ctl events'");
    }
    freeReplyObject(status);
    return code;
}

/* Return true if the idle ring still has a node that was to go, or has the
 * placement from before the change. */
static bool
was_cancelled(const redisReply *plan, const redisReply *topology)
{
    const redisReply *nodes = value_find(plan, "nodes");
    bool is_as_before = true, is_as_planned = true;
    size_t i;

    for (i = 0; i < value_count(nodes); i++) {
        const redisReply *node = value_at(nodes, i);
        const redisReply *now = value_node(topology, value_int(node, "number"));

        if (value_bool(node, "is_removed") && value_int(now, "slots") > 0)
            return true;
        is_as_before &=
            value_int(now, "slots") == value_int(node, "slots_before");
        is_as_planned &=
            value_int(now, "slots") == value_int(node, "slots_after");
    }
    return is_as_before && !is_as_planned;
}

/* Return true if a node that was to go is still leaving the idle ring. */
static bool
has_leaver(const redisReply *plan, const redisReply *topology)
{
    const redisReply *nodes = value_find(plan, "nodes");

    for (size_t i = 0; i < value_count(nodes); i++) {
        const redisReply *node = value_at(nodes, i);
        const redisReply *now = value_node(topology, value_int(node, "number"));

        if (value_bool(node, "is_removed") && value_is(now, "role", "leaving"))
            return true;
    }
    return false;
}

static int
await_transfers(struct change *change)
{
    struct progress progress;
    int code = progress_follow(&progress, change->ctl);

    change->outcome = progress_is_busy(&progress) ? TIMED_OUT
                      : was_cancelled(change->plan, progress.topology)
                          ? CANCELLED
                      : has_leaver(change->plan, progress.topology) ? DRAINED
                                                                    : FINISHED;
    progress_deinit(&progress);
    return code;
}

static int
apply(struct change *change)
{
    struct ctl *ctl = change->ctl;
    struct peer proposer = {0};
    int code = ctl_confirm(
        ctl, ctl->is_forced ? "A forced change can lose data. Apply this plan?"
                            : "Apply this plan?");

    if (code != CTL_OK) return code;
    contact_remaining_node(change);
    change->command[1] = "APPLY";
    change->outcome = STARTED;
    code = peer_request_on(&proposer, ctl, change->command_count,
                           change->command, NULL);
    if (code == CTL_OK) code = await_agreement(&proposer, ctl);
    peer_close(&proposer);
    if (code == CTL_OK && ctl->wait_ms >= 0) code = await_transfers(change);
    return code;
}

int
change_run(struct ctl *ctl)
{
    const struct syntax *syntax = syntaxes;
    struct change change = {.ctl = ctl};
    int code;

    while (strcmp(syntax->verb, ctl->verb->name) != 0) {
        syntax++;
        ASSERT(syntax < syntaxes + ARRAY_LEN(syntaxes));
    }
    if (ctl->word_count < syntax->words_min ||
        ctl->word_count > syntax->words_max)
        return ctl_usage(ctl);
    code = make_plan(&change, syntax);
    if (code == CTL_OK && !ctl->is_json) print_plan(&change);
    if (code == CTL_OK && !ctl->is_dry_run) code = apply(&change);
    if (code == CTL_OK) code = print_outcome(&change);
    gather_deinit(&change.members);
    freeReplyObject(change.plan);
    mem_free(change.command);
    return code;
}
