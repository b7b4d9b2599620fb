#include "cluster/diagnosis/headline.h"

#include "base/ascii.h"
#include "base/memory.h"
#include "base/number.h"
#include "cluster/diagnosis/advice.h"

enum { NAMES_LISTED = 6 };

/* Some nodes of the input, to be named in a sentence. */
struct group {
    struct datum rows[NAMES_LISTED];
    uint32_t count; /* can exceed the rows */
};

static void
group_add(struct group *group, const struct verdict_node *node)
{
    if (group->count < NAMES_LISTED) group->rows[group->count] = node->row;
    group->count++;
}

/* Append "nodes 2 and 3", or their names. */
static void
put_group(const struct group *group, struct buf *out)
{
    uint32_t listed = (uint32_t)min_u64(group->count, NAMES_LISTED);
    bool has_names = group->count == 1;

    for (uint32_t i = 0; i < listed; i++)
        has_names |= !datum_is(group->rows[i], "name", "");
    if (!has_names) buf_must_printf(out, "nodes ");
    for (uint32_t i = 0; i < listed; i++) {
        if (i > 0) buf_must_printf(out, i + 1 == group->count ? " and " : ", ");
        if (has_names)
            buf_must_printf(out, "%s", verdict_name(group->rows[i]).text);
        else
            buf_must_printf(out, "%lld",
                            (long long)datum_int(group->rows[i], "number"));
    }
    if (listed < group->count)
        buf_must_printf(out, " and %u more", group->count - listed);
}

/* ---- the problems, grouped by cause ---- */

/* A problem such as "node 2 (HOST:PORT): 17 dirty slots", taken apart. */
struct parts {
    const char *whole;
    const struct verdict_node *node; /* NULL: it is about the ring */
    int64_t figure;                  /* 0: none */
    const char *rest;                /* after both */
    bool is_done;
};

static bool
take_subject(struct parts *parts, struct verdict_text subject)
{
    size_t size = strlen(subject.text);

    if (strncmp(parts->whole, subject.text, size) != 0 ||
        (parts->whole[size] != ' ' && parts->whole[size] != ':'))
        return false;
    parts->rest = parts->whole + size;
    return true;
}

static struct parts
take_apart(const struct verdict_input *input, const char *text)
{
    struct parts parts = {.whole = text, .rest = text};
    size_t digits;

    for (uint32_t i = 0; i < input->count && parts.node == NULL; i++) {
        if (take_subject(&parts, verdict_place(input, input->nodes[i].row)) ||
            take_subject(&parts, verdict_label(input, input->nodes[i].row)))
            parts.node = &input->nodes[i];
    }
    if (parts.node == NULL) return parts;
    if (!ascii_starts_with(bytes_str(parts.rest), ": ")) return parts;
    /* That a connection to a dead node fails is no further fact. */
    parts.is_done = !datum_is(parts.node->row, "health", "up") &&
                    strcmp(parts.rest + 2, parts.node->error) == 0 &&
                    strstr(parts.rest, "another node") == NULL;
    digits = strspn(parts.rest + 2, "0123456789");
    if (parts.rest[2 + digits] == ' ' &&
        number_parse_int(bytes_of(parts.rest + 2, digits), &parts.figure))
        parts.rest += 2 + digits;
    return parts;
}

static void
put_plural(const char *rest, struct buf *out)
{
    static const char *const verbs[][2] = {
        {" is loading its ", " are loading their "},
        {" is ", " are "},
        {" has ", " have "},
        {" sees ", " see "},
        {" gets ", " get "},
        {" refuses ", " refuse "},
        {" runs, but its ", " run, but their "}};

    for (size_t i = 0; i < ARRAY_LEN(verbs); i++) {
        if (!ascii_starts_with(bytes_str(rest), verbs[i][0])) continue;
        buf_must_printf(out, "%s", verbs[i][1]);
        rest += strlen(verbs[i][0]);
        break;
    }
    buf_must_printf(out, "%s", rest);
}

/* Write the first problem, together with the later ones that are like it. */
static void
put_line(struct parts *first, const struct parts *end, struct buf *out)
{
    struct group group = {0};
    int64_t most = first->figure;
    bool are_equal = true;

    for (struct parts *one = first; first->node != NULL && one < end; one++) {
        if (one->node == NULL || one->is_done ||
            strcmp(one->rest, first->rest) != 0)
            continue;
        one->is_done = true;
        group_add(&group, one->node);
        are_equal &= one->figure == first->figure;
        if (one->figure > most) most = one->figure;
    }
    if (group.count < 2) {
        buf_must_printf(out, "%s", first->whole);
    } else {
        put_group(&group, out);
        if (most > 0)
            buf_must_printf(out, ": %s%lld", are_equal ? "" : "up to ",
                            (long long)most);
        put_plural(first->rest, out);
    }
    buf_must_add(out, "", 1);
}

static void
put_lines(const struct verdict_input *input, const struct verdict *verdict,
          struct headline *headline)
{
    uint32_t count = verdict->problem_count;
    struct parts *all = mem_must_array(NULL, count, sizeof(*all));
    const char *text = verdict->problems.data;

    for (uint32_t i = 0; i < count; i++, text += strlen(text) + 1)
        all[i] = take_apart(input, text);
    for (uint32_t i = 0; i < count; i++) {
        if (all[i].is_done) continue;
        put_line(&all[i], all + count, &headline->lines);
        headline->line_count++;
    }
    mem_free(all);
}

/* ---- the headline ---- */

enum weight {
    WEIGHT_NONE,
    WEIGHT_WORKING,
    WEIGHT_UNSAID, /* commands may fail, but the cause says it best */
    WEIGHT_FLUSH,
    WEIGHT_KEYS, /* and more, by classes and slots */
};

/* Return how bad the impact is that a finding describes. */
static int64_t
weight_of(struct datum finding)
{
    struct bytes text = bytes_str(datum_text(finding, "text"));
    struct datum classes = datum_find(finding, "failing");
    const char *first = classes.reader->text(datum_at(classes, 0).value);

    if (datum_is(finding, "kind", "working"))
        return ascii_starts_with(text, "No command") ? WEIGHT_WORKING
                                                     : WEIGHT_NONE;
    /* A full disk that only costs one copy is described in other words. */
    if (datum_is(finding, "kind", "full"))
        return ascii_starts_with(text, "Writes") ? WEIGHT_KEYS : WEIGHT_UNSAID;
    if (datum_is(finding, "kind", "unusable")) return WEIGHT_UNSAID;
    if (!datum_is(finding, "kind", "failing")) return WEIGHT_NONE;
    if (datum_count(classes) == 0) return WEIGHT_UNSAID;
    if (!strcmp(first, "listing") || !strcmp(first, "flush"))
        return WEIGHT_FLUSH;
    return WEIGHT_KEYS +
           (int64_t)datum_count(classes) * datum_int(finding, "slots");
}

static struct datum
worst_finding(const struct verdict_input *input)
{
    struct datum worst = {input->status.reader, NULL};

    for (uint32_t i = 0; i < input->count; i++) {
        struct datum findings = datum_find(input->nodes[i].answer, "findings");

        for (size_t k = 0; k < datum_count(findings); k++)
            if (weight_of(datum_at(findings, k)) > weight_of(worst))
                worst = datum_at(findings, k);
    }
    return worst;
}

/* In a partition, commands fail only on one side. */
static void
put_side(const struct verdict_input *input, const char *text, struct buf *out)
{
    struct group group = {0};
    bool has_others = false;

    for (uint32_t i = 0; i < input->count; i++) {
        const struct verdict_node *node = &input->nodes[i];

        if (advice_is_reported(node, "failing", text))
            group_add(&group, node);
        else if (node->answer.value != NULL)
            has_others |= !datum_bool(node->answer, "loading");
    }
    if (!has_others) return;
    buf_must_printf(out, " at ");
    put_group(&group, out);
}

/* Append the worst finding up to its first stop or clause, as a phrase. */
static void
put_impact(const struct verdict_input *input, struct buf *out)
{
    static const char *const ends[] = {". ", ", but ", ", because "};
    struct datum finding = worst_finding(input);
    const char *text = datum_text(finding, "text");
    size_t size = strlen(text);

    if (size < 2 || weight_of(finding) == WEIGHT_UNSAID) return;
    size--;
    for (size_t i = 0; i < ARRAY_LEN(ends); i++) {
        const char *end = strstr(text, ends[i]);

        if (end != NULL) size = min_u64(size, (size_t)(end - text));
    }
    buf_must_add(out, text, size);
    if (size > 0 && text[1] >= 'a') out->data[0] |= 'a' - 'A';
    if (datum_is(finding, "kind", "failing")) put_side(input, text, out);
    buf_must_printf(out, "; ");
}

static void
put_cause(const struct verdict_input *input, struct headline *headline)
{
    struct group silent = {0};

    for (uint32_t i = 0; i < input->count; i++)
        if (verdict_is_silent(&input->nodes[i]) &&
            !verdict_is_expiry(input->nodes[i].error))
            group_add(&silent, &input->nodes[i]);
    if (silent.count > 1) {
        put_group(&silent, &headline->text);
        buf_must_printf(&headline->text, " do not answer");
        return;
    }
    buf_must_printf(&headline->text, "%s", headline->lines.data);
    if (headline->line_count > 1)
        buf_must_printf(&headline->text, " (and %u more)",
                        headline->line_count - 1);
}

struct headline
headline_make(const struct verdict_input *input, const struct verdict *verdict)
{
    struct headline headline = {0};

    if (verdict->problem_count > 0) {
        put_lines(input, verdict, &headline);
        put_impact(input, &headline.text);
        put_cause(input, &headline);
    }
    buf_must_add(&headline.text, "", 1);
    return headline;
}

void
headline_deinit(struct headline *headline)
{
    buf_deinit(&headline->text);
    buf_deinit(&headline->lines);
}
