/* Commands over several nodes, and the merging of their replies. */
#include "cluster.h"
#include "coord/reply_merge.h"

CASE(parts, a_split_command_has_one_part_per_node)
{
    const char *a, *b;

    cluster_begin(5);
    a = cluster_key(1);
    b = cluster_key(4);
    cr_expect(
        cluster_send(2, "MSET %s 1 %s 2 {%s}x 3", a, b, a)->parts->count == 2);
    cluster_send(2, "MGET %s {%s}y %s", b, a, a);
    cluster_send(2, "DEL %s %s {%s}y", a, b, b);
    cluster_run(20);
    EXPECT_TEXT(cluster_replies(2), "+OK *3 $1 2 $-1 $1 1 :2");
    cluster_send(2, "MSET %s 1 %s", a, b);
    EXPECT_PREFIX(2, "-ERR wrong number of arguments for 'mset'");
    cluster_end();
}

CASE(parts, a_write_of_which_one_part_fails_is_uncertain)
{
    cluster_begin(3);
    cluster_send(1, "MSET %s 1 %s 2", cluster_key(1), cluster_key(2));
    cluster_break(1, 2);
    cluster_deliver_all();
    EXPECT_PREFIX(1, "-UNCERTAIN");
    cluster_end();
}

CASE(parts, other_commands_borrow_tenures_and_run_in_one_place)
{
    cluster_begin(3);
    cr_expect(
        cluster_send(1, "MSETNX %s 1 %s 2", cluster_key(1), cluster_key(2))
            ->step == STEP_BORROWING);
    cluster_deliver(1, 2);
    cr_expect(cluster_send(2, "APPEND %s 0", cluster_key(2))->step ==
              STEP_RETRY);
    cluster_run(20);
    EXPECT_TEXT(cluster_replies(1), ":1");
    EXPECT_TEXT(cluster_replies(2), ":2");
    cr_expect(coord_is_idle(cluster_coord(1)) &&
              coord_is_idle(cluster_coord(2)));
    cluster_end();
}

static void
lower_feature_level(uint32_t number)
{
    cluster_coord(number)->env->shared->lacks_collections = true;
}

CASE(parts, below_level_3_keys_need_a_common_owner)
{
    cluster_begin(6);
    lower_feature_level(1);
    cluster_send(1, "RENAME %s %s", cluster_key(1), cluster_key(4));
    EXPECT_PREFIX(1, "-ERR the keys of this command have different owners");
    cluster_end();
}

CASE(parts, below_level_3_a_transaction_runs_in_sequence)
{
    struct op *op;

    cluster_begin(5);
    lower_feature_level(1);
    cluster_send(1, "MULTI");
    cluster_send(1, "SET %s a", cluster_key(1));
    cluster_send(1, "SELECT 1");
    cluster_send(1, "MGET %s %s", cluster_key(1), cluster_key(4));
    EXPECT_TEXT(cluster_replies(1), "+OK +QUEUED +QUEUED +QUEUED");
    op = cluster_send(1, "EXEC");
    cr_expect(op->parts->count == 3 && op->parts->next == 1);
    cluster_run(20);
    EXPECT_TEXT(cluster_replies(1), "*3 +OK +OK *2 $-1 $-1");
    cluster_end();
}

CASE(parts, keyspace_commands_reach_every_slot_once)
{
    cluster_begin(5);
    cluster_send(1, "MSET %s 1 %s 2", cluster_key(2), cluster_key(5));
    cluster_send(1, "DBSIZE");
    cluster_run(20);
    EXPECT_TEXT(cluster_replies(1), "+OK :2");
    cluster_send(1, "FLUSHALL");
    cluster_run(20);
    cluster_send(1, "SET {%s}x 1", cluster_key(2));
    cluster_run(20);
    EXPECT_TEXT(cluster_replies(1), "+OK +OK");
    cluster_send(1, "KEYS *");
    cluster_run(20);
    EXPECT_PREFIX(1, "*1 $");
    cluster_send(1, "SCAN 0 MATCH none");
    cluster_run(20);
    EXPECT_TEXT(cluster_replies(1), "*2 $1 0 *0");
    cluster_end();
}

/* ---- merging ---- */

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
