#include "ctl/status/status_findings.h"

#include "cluster/diagnosis/advice.h"
#include "cluster/diagnosis/finding.h"
#include "ctl/status/status_refusals.h"
#include "ctl/status/status_ring_files.h"
#include "ctl/status/status_settings.h"
#include "ctl/table.h"

enum { DEFAULT_PORT = 6379, LINE_WIDTH = 80 };

/* Either `text` or `json` is NULL. */
struct output {
    const struct gather *gather;
    const struct ctl *ctl;
    struct buf *text;
    struct json *json;
};

struct verdict_text
status_findings_label(const redisReply *row)
{
    return verdict_name(value_datum(row));
}

/* Aim a command at the node that was asked, so that it can be pasted. */
static void
put_command(const struct ctl *ctl, const char *command, struct buf *out)
{
    const char *arguments = strchr(command, ' ');

    if (arguments == NULL) return;
    buf_must_printf(out, "kula-ctl");
    if (ctl->ring != NULL)
        buf_must_printf(
            out, strchr(ctl->ring, ' ') != NULL ? " --ring '%s'" : " --ring %s",
            ctl->ring);
    if (ctl->socket_path != NULL) {
        buf_must_printf(out, " -s %s", ctl->socket_path);
    } else if (ctl->ring != NULL || ctl->ring_authority == NULL) {
        /* An address would turn off the host's own ring file. */
        if (strcmp(ctl->host, "127.0.0.1") != 0)
            buf_must_printf(out, " -h %s", ctl->host);
        if (ctl->port != DEFAULT_PORT)
            buf_must_printf(out, " -p %u", ctl->port);
    }
    buf_must_printf(out, "%s", arguments);
}

/* A text that is too long for one line gets a line for each sentence. */
static void
put_sentences(struct bytes text, struct buf *out)
{
    for (size_t i = 0; i < text.size; i++) {
        if (text.size > LINE_WIDTH && i > 0 && i + 1 < text.size &&
            memcmp(text.data + i - 1, ". ", 2) == 0 &&
            text.data[i + 1] >= 'A' && text.data[i + 1] <= 'Z')
            buf_must_add(out, "\n ", 2);
        buf_must_add(out, text.data + i, 1);
    }
}

static void
put(void *self, const struct advice *advice)
{
    const struct output *output = self;
    const char *kind = advice->kind;
    bool is_bad = !strcmp(kind, "failing") || !strcmp(kind, "full") ||
                  !strcmp(kind, "unusable");
    bool has_color = is_bad && output->ctl->has_color;
    struct buf line = {0};

    put_command(output->ctl, advice->command, &line);
    if (output->json != NULL) {
        json_open(output->json, NULL, '{');
        json_text(output->json, "kind", kind);
        json_text(output->json, "code", advice->code);
        json_bytes(output->json, "text", advice->text);
        json_bytes(output->json, "command", buf_bytes(&line));
        json_int(output->json, "slots", value_int(advice->finding, "slots"));
        gather_json_strings(output->json, "failing",
                            value_find(advice->finding, "failing"));
        json_open(output->json, "nodes", '[');
        for (size_t i = 0; i < advice->node_count; i++)
            json_int(output->json, NULL, advice->nodes[i]);
        json_close(output->json, ']');
        json_close(output->json, '}');
    } else {
        buf_must_printf(output->text, "%s%s",
                        !strcmp(kind, "warning") ? "Warning: "
                        : !strcmp(kind, "note")  ? "Note: "
                                                 : "",
                        table_paint(TABLE_BAD, has_color));
        put_sentences(advice->text, output->text);
        buf_must_printf(output->text, "%s\n",
                        table_paint(TABLE_PLAIN, has_color));
        if (line.used > 0)
            buf_must_printf(output->text, "    %.*s\n", (int)line.used,
                            line.data);
    }
    buf_deinit(&line);
}

static void
put_settings(struct output *output)
{
    struct buf text = {0};

    status_settings_check(output->gather, output->ctl, &text);
    if (text.used > 0)
        put(output,
            &(struct advice){.kind = finding_kind(FINDING_SETTINGS_DIFFER),
                             .code = finding_name(FINDING_SETTINGS_DIFFER),
                             .text = buf_bytes(&text),
                             .command = "kula-ctl config diff"});
    buf_deinit(&text);
}

/* A node's users differ from its file while others have another file. The
 * advice to rotate their passwords would then be wrong. */
static void
put_unless_about_users(void *output, const struct advice *advice)
{
    if (finding_find(advice->code) != FINDING_USERS_DIFFER) put(output, advice);
}

static void
put_all(const struct verdict_input *input, struct output *output)
{
    struct status_ring_files files =
        status_ring_files_check(output->gather, output->ctl);

    advice_report(input,
                  &(struct advice_sink){
                      files.is_mixed ? put_unless_about_users : put, output});
    if (files.count > 0)
        put(output,
            &(struct advice){.kind = finding_kind(FINDING_RING_FILES_DIFFER),
                             .code = finding_name(FINDING_RING_FILES_DIFFER),
                             .nodes = files.nodes,
                             .node_count = files.count,
                             .text = buf_bytes(&files.warning),
                             .command = ""});
    status_ring_files_deinit(&files);
    put_settings(output);
}

static void
put_refusal(void *output, struct bytes text)
{
    put(output, &(struct advice){.kind = finding_kind(FINDING_COMMANDS_REFUSED),
                                 .code = finding_name(FINDING_COMMANDS_REFUSED),
                                 .text = text,
                                 .command = ""});
}

static void
put_notes(const struct verdict_input *input, struct output *output)
{
    advice_report_notes(input, &(struct advice_sink){put, output});
    status_refusals_report(output->gather, output->ctl, put_refusal, output);
}

void
status_findings_write_text(const struct verdict_input *input,
                           const struct gather *gather, const struct ctl *ctl,
                           struct buf *out)
{
    put_all(input, &(struct output){gather, ctl, out, NULL});
}

void
status_findings_write_notes(const struct verdict_input *input,
                            const struct gather *gather, const struct ctl *ctl,
                            struct buf *out)
{
    put_notes(input, &(struct output){gather, ctl, out, NULL});
}

void
status_findings_write_json(const struct verdict_input *input,
                           const struct gather *gather, const struct ctl *ctl,
                           struct json *json)
{
    struct output output = {gather, ctl, NULL, json};

    json_open(json, "findings", '[');
    put_all(input, &output);
    json_close(json, ']');
    json_open(json, "notes", '[');
    put_notes(input, &output);
    json_close(json, ']');
}
