#include "cluster/diagnosis/advice.h"

#include "cluster/diagnosis/finding.h"

#include <stdio.h>

enum { NAMES_LISTED = 6 };

static struct datum
findings_of(const struct verdict_node *node, const char *kind)
{
    return datum_find(node->answer,
                      finding_is_note(kind) ? "notes" : "findings");
}

bool
advice_is_reported(const struct verdict_node *node, const char *kind,
                   const char *text)
{
    struct datum findings = findings_of(node, kind);
    size_t i;

    for (i = 0; i < datum_count(findings); i++)
        if (datum_is(datum_at(findings, i), "text", text)) return true;
    return false;
}

/* A node that is loading has only these. */
static bool
is_of_setup(const char *kind)
{
    return !strcmp(kind, "unusable") || !strcmp(kind, "certificate") ||
           !strcmp(kind, "setup") || finding_is_note(kind);
}

/* Append "At a, b: " unless every node that has findings reports this one. */
static void
put_viewpoint(const struct verdict_input *input, const char *kind,
              const char *text, struct buf *out)
{
    uint32_t count = 0, others = 0, i;
    size_t start = out->used;

    for (i = 0; i < input->count; i++) {
        const struct verdict_node *node = &input->nodes[i];

        if (!advice_is_reported(node, kind, text))
            others +=
                findings_of(node, kind).value != NULL &&
                (is_of_setup(kind) || !datum_bool(node->answer, "loading"));
        else if (count++ < NAMES_LISTED)
            buf_must_printf(out, "%s%s", count == 1 ? "At " : ", ",
                            verdict_label(input, node->row).text);
    }
    if (count > NAMES_LISTED)
        buf_must_printf(out, " and %u more", count - NAMES_LISTED);
    buf_must_printf(out, ": ");
    if (others == 0) out->used = start;
}

static bool
is_reported_before(const struct verdict_input *input,
                   const struct verdict_node *node, const char *kind,
                   const char *text)
{
    while (node > input->nodes)
        if (advice_is_reported(--node, kind, text)) return true;
    return false;
}

static uint32_t
count_silent(const struct verdict_input *input)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < input->count; i++)
        count += verdict_is_silent(&input->nodes[i]);
    return count;
}

/* A node of release 0.7, or one that a loading node has not called, takes that
 * node's closed bus port for a mistake. And if several nodes are not running,
 * the fix names them all in one line. */
static bool
is_explained_otherwise(const struct verdict_input *input, const char *text)
{
    static const char start[] = "Cannot connect to ";
    char address[sizeof(struct verdict_text)];

    if (strncmp(text, start, strlen(start)) != 0) return false;
    for (uint32_t i = 0; i < input->count; i++) {
        struct datum row = input->nodes[i].row;
        const char *host = datum_text(row, "host");

        (void)snprintf(
            address, sizeof(address),
            strchr(host, ':') != NULL ? " at [%s]:%lld:" : " at %s:%lld:", host,
            (long long)datum_int(row, "bus_port"));
        if (strstr(text, address) != NULL)
            return verdict_is_loading(&input->nodes[i]) ||
                   (verdict_is_silent(&input->nodes[i]) &&
                    strstr(text, "refused. Start that node") != NULL &&
                    count_silent(input) > 1);
    }
    return false;
}

/* Write one kind of finding: of all nodes, or only of the first. */
static void
put_kind(const struct verdict_input *input, const struct advice_sink *sink,
         const char *kind, bool is_from_all)
{
    const struct verdict_node *node;
    struct buf line = {0};
    size_t i;

    for (node = input->nodes; node < input->nodes + input->count; node++) {
        if (!is_from_all && !datum_bool(node->row, "self")) continue;
        for (i = 0; i < datum_count(findings_of(node, kind)); i++) {
            struct datum finding = datum_at(findings_of(node, kind), i);
            const char *text = datum_text(finding, "text");

            if (!datum_is(finding, "kind", kind) ||
                is_explained_otherwise(input, text) ||
                (is_from_all && is_reported_before(input, node, kind, text)))
                continue;
            line.used = 0;
            if (is_from_all && strcmp(kind, "full") != 0 &&
                strcmp(kind, "sick") != 0)
                put_viewpoint(input, kind, text, &line);
            buf_must_printf(&line, "%s", text);
            sink->take(sink->self, kind, buf_bytes(&line),
                       datum_text(finding, "command"), finding.value);
        }
    }
    buf_deinit(&line);
}

typedef bool node_test(const struct verdict_input *input,
                       const struct verdict_node *node);

static bool
is_running_unheard(const struct verdict_input *input,
                   const struct verdict_node *node)
{
    (void)input;
    return node->answer.value != NULL && datum_int(node->row, "number") != 0 &&
           !datum_is(node->row, "health", "up") && !verdict_is_loading(node);
}

static bool
is_loading_unheard(const struct verdict_input *input,
                   const struct verdict_node *node)
{
    (void)input;
    return verdict_is_loading(node) && !datum_bool(node->row, "loading");
}

/* Write a fix about the nodes that pass the test. Return false if none does. */
static bool
put_about(const struct verdict_input *input, const struct advice_sink *sink,
          node_test *test, const char *before, const char *after)
{
    struct buf line = {0};

    for (uint32_t i = 0; i < input->count; i++) {
        if (test(input, &input->nodes[i]))
            buf_must_printf(&line, "%s%s", line.used > 0 ? ", " : before,
                            verdict_label(input, input->nodes[i].row).text);
    }
    if (line.used == 0) return false;
    buf_must_printf(&line, "%s", after);
    sink->take(sink->self, "fix", buf_bytes(&line), "", NULL);
    buf_deinit(&line);
    return true;
}

/* A node that answers is not lost, so its removal is never advised. */
static void
put_fix(const struct verdict_input *input, const struct advice_sink *sink)
{
    if (verdict_is_blind(input)) {
        if (input->count > 1)
            sink->take(sink->self, "fix",
                       BYTES_LIT("A loading node does not know the ring's "
                                 "state. Wait, or ask a node that has loaded."),
                       "", NULL);
    } else if (!put_about(input, sink, verdict_is_cut_off_by_tls,
                          "Running, but cut off by TLS: ",
                          ". Correct the certificates, and send their servers "
                          "SIGHUP.") &&
               !put_about(input, sink, is_running_unheard,
                          "Running, but not heard by the node that was asked: ",
                          ". Wait if a node is starting; otherwise restore the "
                          "network between the bus ports.") &&
               !put_about(input, sink, is_loading_unheard, "Wait for ",
                          " to finish loading.")) {
        put_kind(input, sink, "fix", false);
    }
}

void
advice_report(const struct verdict_input *input, const struct advice_sink *sink)
{
    put_kind(input, sink, "unusable", true);
    put_kind(input, sink, "certificate", true);
    put_kind(input, sink, "failing", true);
    put_kind(input, sink, "full", true);
    put_kind(input, sink, "working", true);
    put_kind(input, sink, "setup", true);
    put_fix(input, sink);
    put_kind(input, sink, "sick", true);
    put_kind(input, sink, "clock", false);
    put_kind(input, sink, "warning", false);
}

void
advice_report_notes(const struct verdict_input *input,
                    const struct advice_sink *sink)
{
    put_kind(input, sink, "note", true);
}
