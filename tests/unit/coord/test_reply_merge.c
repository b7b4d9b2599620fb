/* Merging the replies of a command's parts. */
#include "coord/scatter/reply_merge.h"
#include "support/case.h"

static struct parts *
parts_with(enum join join, const char *first, const char *second)
{
    struct parts *parts = parts_new(join, 2);

    buf_must_add(&parts_add(parts, 1)->reply, first, strlen(first));
    buf_must_add(&parts_add(parts, 2)->reply, second, strlen(second));
    return parts;
}

/* Free the parts. `expected` is NULL if the merge must fail. */
static bool
merges_to(struct parts *parts, const char *expected)
{
    struct buf out = {0};
    bool is_right = reply_merge(parts, 0, &out)
                        ? expected != NULL &&
                              bytes_equal(buf_bytes(&out), bytes_str(expected))
                        : expected == NULL;

    buf_deinit(&out);
    parts_free(parts);
    return is_right;
}

CASE(reply_merge, numbers)
{
    cr_expect(merges_to(parts_with(JOIN_SUM, ":2\r\n", ":40\r\n"), ":42\r\n"));
    cr_expect(merges_to(parts_with(JOIN_LEAST, ":2\r\n", ":1\r\n"), ":1\r\n"));
    cr_expect(
        merges_to(parts_with(JOIN_LEAST, ":2\r\n", "-ERR\r\n"), ":0\r\n"));
}

CASE(reply_merge, values_keep_key_order_and_truncated_ones_are_null)
{
    static const uint16_t part_of[] = {1, 0, 1, 0};
    struct parts *parts = parts_with(JOIN_VALUES, "*2\r\n$1\r\na\r\n$9\r\nx",
                                     "*2\r\n$3\r\nb\r\n\r\n$-1\r\n");

    parts->key_count = ARRAY_LEN(part_of);
    parts->part_of = mem_must(sizeof(part_of));
    memcpy(parts->part_of, part_of, sizeof(part_of));
    cr_expect(
        merges_to(parts, "*4\r\n$3\r\nb\r\n\r\n$1\r\na\r\n$-1\r\n$-1\r\n"));
}

CASE(reply_merge, broadcast_replies_count_their_slots)
{
    struct parts *parts = parts_with(JOIN_KEYS, "*2\r\n:3\r\n*1\r\n$1\r\na\r\n",
                                     "*2\r\n:4\r\n*1\r\n$1\r\nb\r\n");

    cr_expect(eq(i64, reply_merge_served(parts), 7));
    cr_expect(merges_to(parts, "*2\r\n$1\r\na\r\n$1\r\nb\r\n"));
    parts = parts_with(JOIN_COUNT, "*2\r\n:3\r\n:1\r\n", "*2\r\n:4");
    cr_expect(eq(i64, reply_merge_served(parts), -1));
    parts_free(parts);
}

CASE(reply_merge, no_key_is_an_answer_only_if_every_node_gave_it)
{
    const char *silent = PARTS_UNANSWERED.data;

    cr_expect(merges_to(parts_with(JOIN_ANY, "$-1\r\n", "$-1\r\n"), "$-1\r\n"));
    cr_expect(merges_to(parts_with(JOIN_ANY, "$-1\r\n", silent), NULL));
    cr_expect(
        merges_to(parts_with(JOIN_ANY, silent, "$1\r\nk\r\n"), "$1\r\nk\r\n"));
}

CASE(reply_merge, a_failed_write_may_have_run_unless_all_parts_deny_it)
{
    struct parts *parts = parts_with(JOIN_OK, "-NOQUORUM a\r\n", "-OOM b\r\n");

    cr_expect(reply_merge_failed_part(parts) == &parts->part[0]);
    cr_expect(not(reply_merge_may_have_run(parts)));
    parts_free(parts);
    parts = parts_with(JOIN_OK, "-NOQUORUM a\r\n", "-UNCERTAIN b\r\n");
    cr_expect(reply_merge_may_have_run(parts));
    parts_free(parts);
}

CASE(reply_merge, a_scan_goes_on_only_after_an_empty_step)
{
    struct bytes cursor;

    cr_assert(reply_merge_is_empty_scan(BYTES_LIT("*2\r\n$2\r\n17\r\n*0\r\n"),
                                        &cursor));
    cr_expect(bytes_equal(cursor, BYTES_LIT("17")));
    cr_expect(not(reply_merge_is_empty_scan(
        BYTES_LIT("*2\r\n$1\r\n0\r\n*0\r\n"), &cursor)));
    /* its only key is named "*0" */
    cr_expect(not(reply_merge_is_empty_scan(
        BYTES_LIT("*2\r\n$2\r\n17\r\n*1\r\n$2\r\n*0\r\n"), &cursor)));
}
