#include "ctl/status/status_findings.h"

#include "ctl/status/status_settings.h"
#include "ctl/table.h"

#include <stdio.h>

enum { DEFAULT_PORT = 6379, NAMES_LISTED = 6 };

/* Either `text` or `json` is NULL. */
struct output {
    const struct gather *gather;
    const struct ctl *ctl;
    struct buf *text;
    struct json *json;
};

struct status_label
status_findings_label(const redisReply *row)
{
    struct status_label label;

    if (value_is(row, "name", ""))
        (void)snprintf(label.text, sizeof(label.text), "node %lld",
                       (long long)value_int(row, "number"));
    else
        (void)snprintf(label.text, sizeof(label.text), "%s",
                       value_text(row, "name"));
    return label;
}

static const redisReply *
findings_of(const struct gathered *node)
{
    return value_find(node->answer, "findings");
}

static bool
reports(const struct gathered *node, const char *text)
{
    const redisReply *findings = findings_of(node);
    size_t i;

    for (i = 0; i < value_count(findings); i++)
        if (value_is(value_at(findings, i), "text", text)) return true;
    return false;
}

/* A node that is loading has only these. */
static bool
is_of_setup(const char *kind)
{
    return !strcmp(kind, "unusable") || !strcmp(kind, "certificate") ||
           !strcmp(kind, "setup");
}

/* Append "At a, b: " unless every node that has findings reports this one. */
static void
put_viewpoint(const struct gather *gather, const char *kind, const char *text,
              struct buf *out)
{
    uint32_t count = 0, others = 0, i;
    size_t start = out->used;

    for (i = 0; i < gather->count; i++) {
        const struct gathered *node = &gather->nodes[i];

        if (!reports(node, text))
            others +=
                findings_of(node) != NULL &&
                (is_of_setup(kind) || !value_bool(node->answer, "loading"));
        else if (count++ < NAMES_LISTED)
            buf_must_printf(out, "%s%s", count == 1 ? "At " : ", ",
                            status_findings_label(node->row).text);
    }
    if (count > NAMES_LISTED)
        buf_must_printf(out, " and %u more", count - NAMES_LISTED);
    buf_must_printf(out, ": ");
    if (others == 0) out->used = start;
}

/* Aim a command at the node that was asked, so that it can be pasted. */
static void
put_command(const struct ctl *ctl, const char *command, struct buf *out)
{
    const char *arguments = strchr(command, ' ');

    if (arguments == NULL) return;
    buf_must_printf(out, "kula-ctl");
    if (ctl->socket_path != NULL) {
        buf_must_printf(out, " -s %s", ctl->socket_path);
    } else {
        if (strcmp(ctl->host, "127.0.0.1") != 0)
            buf_must_printf(out, " -h %s", ctl->host);
        if (ctl->port != DEFAULT_PORT)
            buf_must_printf(out, " -p %u", ctl->port);
    }
    buf_must_printf(out, "%s", arguments);
}

/* `finding` supplies the figures, and may be NULL. */
static void
put(const struct output *output, const char *kind, struct bytes text,
    const char *command, const redisReply *finding)
{
    bool is_bad = !strcmp(kind, "failing") || !strcmp(kind, "full") ||
                  !strcmp(kind, "unusable");
    bool has_color = is_bad && output->ctl->has_color;
    struct buf line = {0};

    put_command(output->ctl, command, &line);
    if (output->json != NULL) {
        json_open(output->json, NULL, '{');
        json_text(output->json, "kind", kind);
        json_bytes(output->json, "text", text);
        json_bytes(output->json, "command", buf_bytes(&line));
        json_int(output->json, "slots", value_int(finding, "slots"));
        gather_json_strings(output->json, "failing",
                            value_find(finding, "failing"));
        json_close(output->json, '}');
    } else {
        buf_must_printf(output->text, "%s%s%.*s%s\n",
                        !strcmp(kind, "warning") ? "Warning: " : "",
                        table_paint(TABLE_BAD, has_color), (int)text.size,
                        text.data, table_paint(TABLE_PLAIN, has_color));
        if (line.used > 0)
            buf_must_printf(output->text, "    %.*s\n", (int)line.used,
                            line.data);
    }
    buf_deinit(&line);
}

static bool
is_reported_before(const struct gather *gather, const struct gathered *node,
                   const char *text)
{
    while (node > gather->nodes)
        if (reports(--node, text)) return true;
    return false;
}

/* Write one kind of finding: of all nodes, or only of the first. */
static void
put_kind(const struct output *output, const char *kind, bool is_from_all)
{
    const struct gather *gather = output->gather;
    const struct gathered *node;
    struct buf line = {0};
    size_t i;

    for (node = gather->nodes; node < gather->nodes + gather->count; node++) {
        if (!is_from_all && !node->is_first) continue;
        for (i = 0; i < value_count(findings_of(node)); i++) {
            const redisReply *finding = value_at(findings_of(node), i);
            const char *text = value_text(finding, "text");

            if (!value_is(finding, "kind", kind) ||
                (is_from_all && is_reported_before(gather, node, text)))
                continue;
            line.used = 0;
            if (is_from_all && strcmp(kind, "full") != 0 &&
                strcmp(kind, "sick") != 0)
                put_viewpoint(gather, kind, text, &line);
            buf_must_printf(&line, "%s", text);
            put(output, kind, buf_bytes(&line), value_text(finding, "command"),
                finding);
        }
    }
    buf_deinit(&line);
}

/* A node that answers kula-ctl is not lost, so its removal is never advised. */
static void
put_fix(const struct output *output)
{
    const struct gather *gather = output->gather;
    struct buf line = {0};
    uint32_t count = 0, i;

    for (i = 0; i < gather->count; i++) {
        const struct gathered *node = &gather->nodes[i];

        if (node->answer == NULL || node->number == 0 ||
            value_is(node->row, "health", "up"))
            continue;
        buf_must_printf(&line, "%s%s",
                        count++ > 0 ? ", "
                                    : "Running, but not heard by the "
                                      "node that was asked: ",
                        status_findings_label(node->row).text);
    }
    if (count == 0) {
        put_kind(output, "fix", false);
        return;
    }
    buf_must_printf(&line, ". Wait if a node is starting; otherwise restore "
                           "the network between the bus ports.");
    put(output, "fix", buf_bytes(&line), "", NULL);
    buf_deinit(&line);
}

static void
put_settings(const struct output *output)
{
    struct buf text = {0};

    status_settings_check(output->gather, output->ctl, &text);
    if (text.used > 0)
        put(output, "warning", buf_bytes(&text), "kula-ctl config diff", NULL);
    buf_deinit(&text);
}

static void
put_all(const struct output *output)
{
    put_kind(output, "unusable", true);
    put_kind(output, "certificate", true);
    put_kind(output, "failing", true);
    put_kind(output, "full", true);
    put_kind(output, "working", true);
    put_kind(output, "setup", true);
    put_fix(output);
    put_kind(output, "sick", true);
    put_kind(output, "clock", false);
    put_kind(output, "warning", false);
    put_settings(output);
}

const char *
status_findings_unusable(const struct gathered *node)
{
    for (size_t i = 0; i < value_count(findings_of(node)); i++) {
        const redisReply *finding = value_at(findings_of(node), i);

        if (value_is(finding, "kind", "unusable"))
            return value_text(finding, "text");
    }
    return NULL;
}

bool
status_findings_are_degraded(const struct gather *gather)
{
    for (uint32_t i = 0; i < gather->count; i++) {
        const redisReply *findings = findings_of(&gather->nodes[i]);

        for (size_t k = 0; k < value_count(findings); k++) {
            const redisReply *finding = value_at(findings, k);

            if (value_is(finding, "kind", "sick") ||
                value_is(finding, "kind", "certificate") ||
                (value_is(finding, "kind", "clock") &&
                 gather->nodes[i].is_first))
                return true;
        }
    }
    return false;
}

void
status_findings_write_text(const struct gather *gather, const struct ctl *ctl,
                           struct buf *out)
{
    put_all(&(struct output){gather, ctl, out, NULL});
}

void
status_findings_write_json(const struct gather *gather, const struct ctl *ctl,
                           struct json *json)
{
    json_open(json, "findings", '[');
    put_all(&(struct output){gather, ctl, NULL, json});
    json_close(json, ']');
}
