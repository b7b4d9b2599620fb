#include "system/admin/health.h"

#include "base/memory.h"
#include "cluster/diagnosis/advice.h"
#include "cluster/diagnosis/finding.h"
#include "cluster/diagnosis/headline.h"
#include "system/admin/document.h"

#include <stdlib.h>

static const void *
read_field(const void *map, const char *name)
{
    return json_object_get(map, name);
}

static const void *
read_element(const void *array, size_t index)
{
    return json_array_get(array, index);
}

static size_t
read_count(const void *array)
{
    return json_array_size(array);
}

static int64_t
read_number(const void *value)
{
    return json_is_true((const json_t *)value) ? 1 : json_integer_value(value);
}

static const char *
read_text(const void *value)
{
    const char *text = json_string_value(value);

    return text != NULL ? text : "";
}

static const struct datum_reader reader = {read_field, read_element, read_count,
                                           read_number, read_text};

static int
by_number(const void *one, const void *other)
{
    int64_t a = datum_int(((const struct verdict_node *)one)->row, "number");
    int64_t b = datum_int(((const struct verdict_node *)other)->row, "number");

    return (a > b) - (a < b);
}

/* The caller frees the nodes. A node without a number cannot be asked, and a
 * loading node asks nobody. */
static struct verdict_input
read_input(struct datum overview)
{
    struct verdict_input input = {.status = datum_find(overview, "status"),
                                  .topology = datum_find(overview, "topology"),
                                  .host = "localhost"};
    struct datum rows = datum_find(input.status, "nodes");

    input.nodes =
        mem_must_array(NULL, datum_count(rows) + 1, sizeof(*input.nodes));
    for (size_t i = 0; i < datum_count(rows); i++) {
        struct verdict_node node = {.row = datum_at(rows, i),
                                    .answer = {&reader, NULL},
                                    .error = "no answer over the bus"};
        int64_t number = datum_int(node.row, "number");

        if (datum_is(node.row, "health", "removed")) continue;
        if (datum_bool(node.row, "self"))
            node.answer = input.status;
        else if (number != 0)
            node.answer = datum_find(datum_node(overview, number), "status");
        node.is_heard = node.answer.value != NULL || number == 0 ||
                        verdict_is_blind(&input);
        input.nodes[input.count++] = node;
    }
    qsort(input.nodes, input.count, sizeof(*input.nodes), by_number);
    return input;
}

static void
add_finding(void *health, const struct advice *advice)
{
    if (verdict_degrades(advice->kind) &&
        json_string_length(json_object_get(health, "reason")) == 0)
        (void)json_object_set_new(health, "reason",
                                  document_text(advice->text));
    (void)json_array_append_new(
        json_object_get(health,
                        finding_is_note(advice->kind) ? "notes" : "findings"),
        json_pack("{s:s,s:o,s:o,s:s}", "kind", advice->kind, "code",
                  document_text(bytes_str(advice->code)), "text",
                  document_text(advice->text), "command", advice->command));
}

static json_t *
make_lines(const char *at, uint32_t count)
{
    json_t *lines = json_array();

    for (uint32_t i = 0; i < count; i++, at += strlen(at) + 1)
        (void)json_array_append_new(lines, document_text(bytes_str(at)));
    return lines;
}

static json_t *
make_problem(const struct verdict_input *input, const struct problem *problem)
{
    struct buf text = {0};
    json_t *value;

    verdict_put_problem(input, problem, &text);
    value = document_text(buf_bytes(&text));
    buf_deinit(&text);
    return value;
}

static json_t *
make_health(const struct verdict_input *input)
{
    struct verdict verdict = verdict_judge(input);
    struct headline headline = headline_make(input, &verdict);
    json_t *health = json_pack(
        "{s:s,s:o,s:o,s:[],s:o,s:[],s:[]}", "verdict", verdict_word(&verdict),
        "reason",
        verdict.problem_count > 0 ? make_problem(input, verdict.problems)
                                  : json_string(""),
        "headline", document_text(bytes_str(headline.text.data)), "problems",
        "causes", make_lines(headline.lines.data, headline.line_count),
        "findings", "notes");

    headline_deinit(&headline);
    for (uint32_t i = 0; i < verdict.problem_count; i++)
        (void)json_array_append_new(json_object_get(health, "problems"),
                                    make_problem(input, &verdict.problems[i]));
    advice_report(input, &(struct advice_sink){add_finding, health});
    advice_report_notes(input, &(struct advice_sink){add_finding, health});
    verdict_deinit(&verdict);
    return health;
}

void
health_add(json_t *overview)
{
    struct verdict_input input = read_input((struct datum){&reader, overview});
    json_t *nodes = json_object_get(overview, "nodes");

    (void)json_object_set_new(overview, "health", make_health(&input));
    mem_free(input.nodes);
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        json_t *node = json_array_get(nodes, i);

        (void)json_object_set(
            node, "findings",
            json_object_get(json_object_get(node, "status"), "findings"));
        (void)json_object_del(node, "status");
    }
}
