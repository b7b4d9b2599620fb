#include "cluster/diagnosis/advice.h"

#include "cluster/diagnosis/reported.h"

enum { NAMES_LISTED = 6 };

static struct datum
findings_of(const struct verdict_node *node, const char *kind)
{
    return datum_find(node->answer,
                      finding_is_note(kind) ? "notes" : "findings");
}

static bool
has_same_classes(struct datum one, struct datum other)
{
    one = datum_find(one, "failing");
    other = datum_find(other, "failing");
    if (datum_count(one) != datum_count(other)) return false;
    for (size_t i = 0; i < datum_count(one); i++) {
        if (strcmp(one.reader->text(datum_at(one, i).value),
                   other.reader->text(datum_at(other, i).value)) != 0)
            return false;
    }
    return true;
}

/* Two releases may word one outage differently, which must not look like a
 * partition. Other findings quote values that only their texts have. */
static bool
is_same(struct datum one, struct datum other)
{
    if (!datum_is(one, "kind", "failing") || datum_int(one, "slots") == 0)
        return datum_is(other, "text", datum_text(one, "text"));
    return datum_is(other, "code", datum_text(one, "code")) &&
           datum_int(one, "slots") == datum_int(other, "slots") &&
           has_same_classes(one, other);
}

bool
advice_is_reported(const struct verdict_node *node, struct datum finding)
{
    struct datum findings = findings_of(node, datum_text(finding, "kind"));

    for (size_t i = 0; i < datum_count(findings); i++)
        if (is_same(finding, datum_at(findings, i))) return true;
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
put_viewpoint(const struct verdict_input *input, struct datum finding,
              struct buf *out)
{
    const char *kind = datum_text(finding, "kind");
    uint32_t count = 0, others = 0, i;
    size_t start = out->used;

    for (i = 0; i < input->count; i++) {
        const struct verdict_node *node = &input->nodes[i];

        if (!advice_is_reported(node, finding))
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
                   const struct verdict_node *node, struct datum finding)
{
    while (node > input->nodes)
        if (advice_is_reported(--node, finding)) return true;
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

/* A node that a loading node has not called takes that
 * node's closed bus port for a mistake. And if several nodes are not running,
 * the fix names them all in one line. */
static bool
is_explained_otherwise(const struct verdict_input *input, struct datum finding)
{
    struct reported reported = reported_finding(finding);

    for (uint32_t i = 0; i < input->count; i++) {
        if (reported_cannot_dial(&reported, input->nodes[i].row))
            return verdict_is_loading(&input->nodes[i]) ||
                   (verdict_is_silent(&input->nodes[i]) &&
                    reported.code == FINDING_PEER_NOT_LISTENING &&
                    count_silent(input) > 1);
    }
    return false;
}

static void
add_number(struct buf *numbers, int64_t number)
{
    buf_must_add(numbers, &(uint32_t){(uint32_t)number}, sizeof(uint32_t));
}

/* Pass the advice on with these nodes, and free them. */
static void
give(const struct advice_sink *sink, struct advice advice, struct buf *numbers)
{
    advice.nodes = (const void *)numbers->data;
    advice.node_count = numbers->used / sizeof(*advice.nodes);
    sink->take(sink->self, &advice);
    buf_deinit(numbers);
}

static void
put_finding(const struct verdict_input *input, const struct advice_sink *sink,
            struct datum finding, struct bytes line)
{
    const char *kind = datum_text(finding, "kind");
    struct datum named = datum_find(finding, "nodes");
    struct reported reported = reported_finding(finding);
    bool is_implied = datum_count(named) == 0 && is_of_setup(kind);
    struct buf numbers = {0};

    for (size_t i = 0; i < datum_count(named); i++)
        add_number(&numbers, named.reader->number(datum_at(named, i).value));
    for (uint32_t i = 0; is_implied && i < input->count; i++) {
        if (reported.address.size > 0
                ? reported_cannot_dial(&reported, input->nodes[i].row)
                : advice_is_reported(&input->nodes[i], finding))
            add_number(&numbers, datum_int(input->nodes[i].row, "number"));
    }
    give(sink,
         (struct advice){.kind = kind,
                         .code = datum_text(finding, "code"),
                         .text = line,
                         .command = datum_text(finding, "command"),
                         .finding = finding.value},
         &numbers);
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

            if (!datum_is(finding, "kind", kind) ||
                is_explained_otherwise(input, finding) ||
                (is_from_all && is_reported_before(input, node, finding)))
                continue;
            line.used = 0;
            if (is_from_all && strcmp(kind, "full") != 0 &&
                strcmp(kind, "sick") != 0)
                put_viewpoint(input, finding, &line);
            buf_must_printf(&line, "%s", datum_text(finding, "text"));
            put_finding(input, sink, finding, buf_bytes(&line));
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

static struct advice
own_advice(enum finding_code code, struct bytes text)
{
    return (struct advice){.kind = finding_kind(code),
                           .code = finding_name(code),
                           .text = text,
                           .command = ""};
}

/* Write a fix about the nodes that pass the test. Return false if none does. */
static bool
put_about(const struct verdict_input *input, const struct advice_sink *sink,
          node_test *test, enum finding_code code, const char *before,
          const char *after)
{
    struct buf line = {0}, numbers = {0};

    for (uint32_t i = 0; i < input->count; i++) {
        if (!test(input, &input->nodes[i])) continue;
        buf_must_printf(&line, "%s%s", line.used > 0 ? ", " : before,
                        verdict_label(input, input->nodes[i].row).text);
        add_number(&numbers, datum_int(input->nodes[i].row, "number"));
    }
    if (line.used == 0) return false;
    buf_must_printf(&line, "%s", after);
    give(sink, own_advice(code, buf_bytes(&line)), &numbers);
    buf_deinit(&line);
    return true;
}

/* Only the survivors know that the ring will replace its lost majority. Return
 * false if no node says so. */
static bool
put_recovery(const struct verdict_input *input, const struct advice_sink *sink)
{
    for (uint32_t i = 0; i < input->count; i++) {
        struct datum findings = findings_of(&input->nodes[i], "fix");

        for (size_t k = 0; k < datum_count(findings); k++) {
            struct datum finding = datum_at(findings, k);

            if (reported_finding(finding).code != FINDING_AWAIT_RECOVERY)
                continue;
            put_finding(input, sink, finding,
                        bytes_str(datum_text(finding, "text")));
            return true;
        }
    }
    return false;
}

/* A node that answers is not lost, so its removal is never advised. */
static void
put_fix(const struct verdict_input *input, const struct advice_sink *sink)
{
    if (verdict_is_blind(input)) {
        if (input->count > 1)
            give(sink,
                 own_advice(
                     FINDING_ASK_LOADED_NODE,
                     BYTES_LIT("A loading node does not know the ring's "
                               "state. Wait, or ask a node that has loaded.")),
                 &(struct buf){0});
    } else if (!put_about(input, sink, verdict_is_cut_off_by_tls,
                          FINDING_CORRECT_CERTIFICATES,
                          "Running, but cut off by TLS: ",
                          ". Deploy the current ring file to any host that "
                          "lacks it. With your own CA, correct the "
                          "certificates, and send their servers SIGHUP.") &&
               !put_about(input, sink, is_running_unheard,
                          FINDING_RESTORE_NETWORK,
                          "Running, but not heard by the node that was asked: ",
                          ". Wait if a node is starting; otherwise restore the "
                          "network between the bus ports.") &&
               !put_about(input, sink, is_loading_unheard,
                          FINDING_AWAIT_LOADING, "Wait for ",
                          " to finish loading.") &&
               !put_recovery(input, sink)) {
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
