/*
 * The status decides by codes, never by texts.
 */
#include "cluster/diagnosis/finding.h"
#include "support/case.h"
#include "system/admin/health.h"

/* Return the console's overview when node 2 is down, and node 1 reports this
 * finding, which is consumed. */
static json_t *
judge(json_t *finding)
{
    json_t *overview = json_pack(
        "{s:{s:i,s:[o],s:[{s:i,s:b,s:s,s:s},{s:i,s:s,s:s,s:i}]}}", "status",
        "partial_slots", 5, "findings", finding, "nodes", "number", 1, "self",
        true, "health", "up", "phase", "normal", "number", 2, "health", "down",
        "host", "::1", "bus_port", 16380);

    cr_assert(overview != NULL);
    health_add(overview);
    return overview;
}

static bool
says(json_t *finding, const char *field, const char *part)
{
    json_t *overview = judge(finding);
    char *text =
        json_dumps(json_object_get(json_object_get(overview, "health"), field),
                   JSON_ENCODE_ANY);
    bool is_found = strstr(text, part) != NULL;
    json_free_t release;

    json_get_alloc_funcs(NULL, &release);
    release(text);
    json_decref(overview);
    return is_found;
}

static json_t *
coded(enum finding_code code, const char *text)
{
    return json_pack("{s:s,s:s,s:s,s:s,s:s}", "kind", finding_kind(code),
                     "code", finding_name(code), "text", text, "summary",
                     "Summary", "address", "[::1]:16380");
}

CASE(codes, no_wording_makes_the_status_advise_removing_a_running_node)
{
    const char *misleading = "TLS fails (certificate has expired).";

    cr_assert(!says(coded(FINDING_PEER_CERTIFICATE, "Reworded."), "problems",
                    "--force"));
    cr_assert(says(coded(FINDING_PEER_CERTIFICATE, "Reworded."), "findings",
                   "correct-certificates"));
    cr_assert(
        says(coded(FINDING_CANNOT_CONNECT, misleading), "problems", "--force"));
}

CASE(codes, the_headline_is_chosen_by_code)
{
    cr_assert(says(coded(FINDING_NOTHING_FAILS, "Reworded."), "headline",
                   "summary; "));
    cr_assert(
        says(coded(FINDING_MEMORY_FULL, "Reworded."), "headline", "summary; "));
    cr_assert(says(coded(FINDING_VALUES_MISSING, "Reworded."), "headline",
                   "summary; "));
    cr_assert(!says(coded(FINDING_COPY_UNWRITABLE, "Writes fail."), "headline",
                    "summary"));
}

CASE(codes, a_newer_release_keeps_its_code)
{
    json_t *finding = coded(FINDING_LINE_REFUSED, "Something new.");

    json_object_set_new(finding, "code", json_string("not-yet-invented"));
    cr_assert(says(finding, "findings", "not-yet-invented"));
}

CASE(codes, a_refusal_is_judged_by_its_code)
{
    json_t *overview = json_pack(
        "{s:{s:s,s:s,s:[{s:i,s:b,s:s,s:s}]}}", "status", "refuses_writes",
        "Reworded", "refusal_code", "memory", "nodes", "number", 1, "self",
        true, "health", "up", "phase", "normal");
    const char *headline;

    health_add(overview);
    cr_assert_eq(
        json_unpack(overview, "{s:{s:s}}", "health", "headline", &headline), 0);
    cr_assert(strstr(headline, "Reworded is reached") != NULL, "%s", headline);
    json_decref(overview);
}

static json_t *
failing(json_t *finding, const char *class_name)
{
    json_object_set_new(finding, "slots", json_integer(1));
    json_object_set_new(finding, "failing", json_pack("[s]", class_name));
    return finding;
}

/* Return the number of lines for the findings of two nodes. */
static size_t
count_merged(json_t *first, json_t *second)
{
    json_t *overview =
        json_pack("{s:{s:[o],s:[{s:i,s:b,s:s},{s:i,s:s}]},s:[{s:i,s:{s:[o]}}]}",
                  "status", "findings", first, "nodes", "number", 1, "self",
                  true, "health", "up", "number", 2, "health", "up", "nodes",
                  "number", 2, "status", "findings", second);
    size_t count;

    health_add(overview);
    count = json_array_size(
        json_object_get(json_object_get(overview, "health"), "findings"));
    json_decref(overview);
    return count;
}

CASE(codes, one_outage_in_two_wordings_is_one_line)
{
    const char *old = "Reads fail on all keys.";

    cr_assert_eq(
        count_merged(
            failing(coded(FINDING_COMMANDS_FAIL, "Reworded."), "reads"),
            failing(coded(FINDING_COMMANDS_FAIL, old), "reads")),
        1);
    cr_assert_eq(
        count_merged(
            failing(coded(FINDING_COMMANDS_FAIL, "Reworded."), "blind-writes"),
            failing(coded(FINDING_COMMANDS_FAIL, old), "reads")),
        2);
    cr_assert_eq(count_merged(coded(FINDING_LINE_REFUSED, "One line."),
                              coded(FINDING_LINE_REFUSED, "Another line.")),
                 2);
}

CASE(codes, each_has_a_name_of_its_own)
{
#define CHECK_NAME(id, name, kind) finding_find(name) == FINDING_##id,
    const bool is_found[] = {FINDING_CODES(CHECK_NAME)};

    for (size_t i = 0; i < ARRAY_LEN(is_found); i++)
        cr_assert(is_found[i], "%s", finding_name((enum finding_code)i));
}
