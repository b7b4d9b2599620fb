#include "cluster/diagnosis/advice.h"

enum { NAMES_LISTED = 6 };

static struct datum
findings_of(const struct verdict_node *node)
{
    return datum_find(node->answer, "findings");
}

static bool
reports(const struct verdict_node *node, const char *text)
{
    struct datum findings = findings_of(node);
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
           !strcmp(kind, "setup");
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

        if (!reports(node, text))
            others +=
                findings_of(node).value != NULL &&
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
                   const struct verdict_node *node, const char *text)
{
    while (node > input->nodes)
        if (reports(--node, text)) return true;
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
        for (i = 0; i < datum_count(findings_of(node)); i++) {
            struct datum finding = datum_at(findings_of(node), i);
            const char *text = datum_text(finding, "text");

            if (!datum_is(finding, "kind", kind) ||
                (is_from_all && is_reported_before(input, node, text)))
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

/* A node that answers is not lost, so its removal is never advised. */
static void
put_fix(const struct verdict_input *input, const struct advice_sink *sink)
{
    struct buf line = {0};
    uint32_t count = 0, i;

    for (i = 0; i < input->count; i++) {
        const struct verdict_node *node = &input->nodes[i];

        if (node->answer.value == NULL || datum_int(node->row, "number") == 0 ||
            datum_is(node->row, "health", "up"))
            continue;
        buf_must_printf(&line, "%s%s",
                        count++ > 0 ? ", "
                                    : "Running, but not heard by the "
                                      "node that was asked: ",
                        verdict_label(input, node->row).text);
    }
    if (count == 0) {
        put_kind(input, sink, "fix", false);
        return;
    }
    buf_must_printf(&line, ". Wait if a node is starting; otherwise restore "
                           "the network between the bus ports.");
    sink->take(sink->self, "fix", buf_bytes(&line), "", NULL);
    buf_deinit(&line);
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
