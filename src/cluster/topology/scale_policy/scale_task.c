/*
 * Hosts and names come from peers. Characters that no valid host or name
 * contains are replaced, so they need no escaping in JSON or in a hook's shell.
 */
#include "cluster/topology/scale_policy/scale_task.h"

#include "base/number.h"

enum { SEEDS_MAX = 5 };

static void
put_name(struct buf *out, const char *name)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyz0123456789"
                                  "ABCDEFGHIJKLMNOPQRSTUVWXYZ-_.:%";

    for (; *name != '\0'; name++)
        buf_must_add(out, strchr(allowed, *name) != NULL ? name : "_", 1);
}

static void
put_identity(struct buf *out, const struct scale_identity *node)
{
    buf_must_printf(out, "%u,%u,%u,", node->number, node->port, node->bus_port);
    put_name(out, node->host);
    buf_must_add(out, ",", 1);
    put_name(out, node->name);
}

void
scale_task_print(const struct scale_task *task, struct buf *out)
{
    buf_must_printf(out, "%d,%u,%u,", (int)task->kind, task->failures,
                    task->runner);
    put_identity(out, &task->node);
    if (task->trial.phase != TRIAL_NONE)
        buf_must_printf(out, ",%d,%u,%u,%u", (int)task->trial.phase,
                        task->trial.from, task->trial.to, task->trial.cost);
    for (uint32_t i = 0; i < task->postponed.count; i++) {
        buf_must_add(out, ";", 1);
        put_identity(out, &task->postponed.nodes[i]);
    }
}

/* Consume one field and its comma. */
static bool
take_text(struct bytes *text, char *out, size_t room)
{
    size_t size = 0;

    while (text->size > 0) {
        char next = text->data[0];

        *text = bytes_of(text->data + 1, text->size - 1);
        if (next == ',') break;
        if (size + 1 == room) return false;
        out[size++] = next;
    }
    out[size] = '\0';
    return true;
}

static bool
take_up_to(struct bytes *text, uint32_t most, uint32_t *out)
{
    char digits[NUMBER_INT_ROOM];
    int64_t value;

    if (!take_text(text, digits, sizeof(digits)) ||
        !number_parse_int(bytes_str(digits), &value) || value < 0 ||
        value > most)
        return false;
    *out = (uint32_t)value;
    return true;
}

static bool
take_number(struct bytes *text, uint32_t *out)
{
    return take_up_to(text, UINT16_MAX, out);
}

static bool
take_identity(struct bytes *text, struct scale_identity *node)
{
    return take_up_to(text, UINT32_MAX, &node->number) &&
           take_number(text, &node->port) &&
           take_number(text, &node->bus_port) &&
           take_text(text, node->host, sizeof(node->host)) &&
           take_text(text, node->name, sizeof(node->name));
}

/* Consume the text up to a semicolon, and return it. */
static struct bytes
take_part(struct bytes *text)
{
    struct bytes part = bytes_of(text->data, 0);

    while (text->size > 0) {
        char next = text->data[0];

        *text = bytes_of(text->data + 1, text->size - 1);
        if (next == ';') break;
        part.size++;
    }
    return part;
}

static struct scale_trial
parse_trial(struct bytes text)
{
    struct scale_trial trial;
    uint32_t phase;

    if (!take_up_to(&text, TRIAL_REJECTED, &phase) ||
        !take_number(&text, &trial.from) ||
        !take_up_to(&text, trial.from + SCALE_STEP_MAX, &trial.to) ||
        trial.to <= trial.from || !take_up_to(&text, UINT32_MAX, &trial.cost))
        return (struct scale_trial){0};
    trial.phase = (enum scale_phase)phase;
    return trial;
}

struct scale_task
scale_task_parse(struct bytes text)
{
    struct scale_task task = {0};
    struct scale_postponed *postponed = &task.postponed;
    struct bytes part = take_part(&text);
    uint32_t kind;

    if (!take_number(&part, &kind) || kind > SCALE_TASK_DRAIN ||
        !take_number(&part, &task.failures) ||
        !take_number(&part, &task.runner) || !take_identity(&part, &task.node))
        return (struct scale_task){0};
    task.kind = (enum scale_task_kind)kind;
    task.trial = parse_trial(part);
    while (text.size > 0 && postponed->count < SCALE_POSTPONED_MAX) {
        part = take_part(&text);
        if (take_identity(&part, &postponed->nodes[postponed->count]))
            postponed->count++;
    }
    return task;
}

static void
put_seeds(const struct scale_view *view, struct buf *out)
{
    uint32_t count = 0, i;

    buf_must_printf(out, ",\"seeds\":[");
    for (i = 0; i < view->node_count && count < SEEDS_MAX; i++) {
        const struct scale_node *node = &view->nodes[i];
        bool is_ipv6 = strchr(node->identity.host, ':') != NULL;

        if (node->role != SCALE_OWNER || !node->is_up) continue;
        buf_must_printf(out, "%s\"%s", count++ > 0 ? "," : "",
                        is_ipv6 ? "[" : "");
        put_name(out, node->identity.host);
        buf_must_printf(out, "%s:%u\"", is_ipv6 ? "]" : "",
                        node->identity.bus_port);
    }
    buf_must_printf(out, "]");
}

void
scale_task_json(const struct scale_task *task,
                const struct scale_policy *policy,
                const struct scale_view *view, const char *reason,
                struct buf *out)
{
    bool is_out = task->kind == SCALE_TASK_LAUNCH;

    buf_must_printf(out,
                    "{\"schema\":\"kula.scale-hook/1\",\"action\":\"%s\","
                    "\"reason\":\"%s\",\"desired_nodes\":%u,\"ring\":\"",
                    is_out ? "scale-out" : "scale-in", reason,
                    policy->owners + is_out);
    put_name(out, view->ring_name);
    buf_must_printf(
        out, "\",\"load\":{\"cpu\":%.0f,\"ops\":%.0f,\"memory\":%.0f}",
        policy->readings[SCALE_CPU].mean, policy->readings[SCALE_OPS].mean,
        policy->readings[SCALE_MEMORY].mean);
    put_seeds(view, out);
    if (!is_out) {
        buf_must_printf(out, ",\"node\":{\"number\":%u,\"port\":%u,\"host\":\"",
                        task->node.number, task->node.port);
        put_name(out, task->node.host);
        buf_must_printf(out, "\",\"name\":\"");
        put_name(out, task->node.name);
        buf_must_printf(out, "\"}");
    }
    buf_must_printf(out, "}\n");
}
