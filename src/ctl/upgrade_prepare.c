/*
 * upgrade prepare: stop a ring of release 0.1 with all its data on disk. It
 * uses only commands of that release.
 *
 * The next release merges the copies, which can undo a deletion that one of
 * them has missed. So the ring must be healthy after its last write.
 */
#include "ctl/upgrade_prepare.h"

#include "base/memory.h"
#include "ctl/gather.h"
#include "ctl/status/status.h"
#include "ctl/wait.h"

#include <stdio.h>

enum {
    LEVEL_ORDERED = 4,
    SETTLE_MS = 20000, /* for the last writes to reach all copies */
    STOP_MS = 120000,
};

/* It ends by itself if kula-ctl is killed. */
#define PAUSE_MS "60000"

struct preparation {
    const struct ctl *ctl;
    struct gather gather;
};

/* --force skips nodes that are down. */
static bool
is_skipped(const struct preparation *work, const struct gathered *node)
{
    return work->ctl->is_forced && !value_bool(node->row, "reachable") &&
           !node->is_first;
}

static int
report_node(const struct preparation *work, const struct gathered *node,
            int code, const char *why)
{
    return ctl_fail(work->ctl, code, "node %lld (%s): %s",
                    (long long)node->number, node->address, why);
}

static int
tell_all(struct preparation *work, int count, const char **words)
{
    for (uint32_t i = 0; i < work->gather.count; i++) {
        struct gathered *node = &work->gather.nodes[i];

        if (is_skipped(work, node)) continue;
        gather_ask(node, work->ctl, count, words);
        if (node->answer == NULL)
            return report_node(work, node, node->code, node->error);
    }
    return CTL_OK;
}

static int
await_health(const struct ctl *ctl, int64_t wait_ms)
{
    int64_t deadline_ms = wait_now_ms() + wait_ms, due_ms = 0;
    char problem[CTL_ERROR_MAX];

    while (!status_is_healthy(ctl, problem) && !ctl->is_forced) {
        wait_explain(&due_ms, "%s", problem);
        if (!wait_pause(deadline_ms))
            return ctl_fail(ctl, CTL_REFUSED,
                            "the ring is not healthy, so no node was stopped: "
                            "%s. With --force, deleted keys may return",
                            problem);
    }
    return CTL_OK;
}

/* A node begins to fill a new log a moment after CONFIG SET, so INFO is not
 * conclusive until the count of rewrites has reached *rewrites. BGREWRITEAOF
 * raises it also where the disk tier has had a log all along. */
static int
start_log(const struct preparation *work, struct gathered *node,
          int64_t *rewrites)
{
    if (value_info_int(node->answer, "aof_enabled") != 0) return CTL_OK;
    *rewrites = value_info_int(node->answer, "aof_rewrites") + 1;
    gather_ask(node, work->ctl, 4,
               (const char *[]){"CONFIG", "SET", "appendonly", "yes"});
    if (node->answer == NULL)
        return report_node(work, node, node->code, node->error);
    /* It is refused if the rewrite has begun. */
    gather_ask(node, work->ctl, 1, (const char *[]){"BGREWRITEAOF"});
    return CTL_OK;
}

/* The time depends on the amount of data, so it has no limit. */
static int
await_log(const struct preparation *work, struct gathered *node,
          int64_t rewrites)
{
    for (int64_t due_ms = 0;; (void)wait_pause(INT64_MAX)) {
        const redisReply *info;

        gather_ask(node, work->ctl, 2, (const char *[]){"INFO", "persistence"});
        info = node->answer;
        if (info == NULL)
            return report_node(work, node, node->code, node->error);
        if (value_info_int(info, "aof_enabled") == 0 ||
            !bytes_equal(value_info(info, "aof_last_write_status"),
                         BYTES_LIT("ok")))
            return report_node(work, node, CTL_REFUSED,
                               "cannot write its commit log, so no node was "
                               "stopped; check its disk");
        if (value_info_int(info, "aof_rewrites") >= rewrites &&
            value_info_int(info, "aof_rewrite_in_progress") == 0)
            return CTL_OK;
        wait_explain(&due_ms, "%s is writing its commit log", node->address);
    }
}

static int
write_logs(struct preparation *work)
{
    struct gather *gather = &work->gather;
    int64_t *rewrites = mem_must_zero(gather->count * sizeof(*rewrites));
    int code = tell_all(work, 2, (const char *[]){"INFO", "persistence"});

    for (uint32_t i = 0; code == CTL_OK && i < gather->count; i++) {
        if (!is_skipped(work, &gather->nodes[i]))
            code = start_log(work, &gather->nodes[i], &rewrites[i]);
    }
    for (uint32_t i = 0; code == CTL_OK && i < gather->count; i++) {
        if (!is_skipped(work, &gather->nodes[i]))
            code = await_log(work, &gather->nodes[i], rewrites[i]);
    }
    mem_free(rewrites);
    return code;
}

/* A node that stops closes the connection instead of answering. */
static int
await_stop(const struct preparation *work, const struct gathered *node,
           struct peer *peer)
{
    int64_t deadline_ms = wait_now_ms() + STOP_MS, due_ms = 0;

    while (peer->context != NULL) {
        redisReply *reply = peer_poll(peer, 1000);

        if (reply != NULL) {
            int code = report_node(work, node, CTL_REFUSED,
                                   reply->str != NULL ? reply->str : "");

            freeReplyObject(reply);
            return code;
        }
        if (wait_now_ms() > deadline_ms)
            return report_node(work, node, CTL_TIMED_OUT, "has not stopped");
        wait_explain(&due_ms, "%s is stopping", node->address);
    }
    return CTL_OK;
}

/* All connections are made first, so that either all nodes stop or none. */
static int
stop_all(const struct preparation *work)
{
    const struct gather *gather = &work->gather;
    struct peer *peers = mem_must_zero(gather->count * sizeof(*peers));
    int code = CTL_OK;

    for (uint32_t i = 0; code == CTL_OK && i < gather->count; i++) {
        const struct gathered *node = &gather->nodes[i];

        if (!is_skipped(work, node) && !gather_open(&peers[i], work->ctl, node))
            code = report_node(work, node, peers[i].code, peers[i].error);
    }
    for (uint32_t i = 0; code == CTL_OK && i < gather->count; i++) {
        if (peers[i].context == NULL) continue;
        peer_send(&peers[i],
                  BYTES_LIT("*2\r\n$8\r\nSHUTDOWN\r\n$6\r\nNOSAVE\r\n"));
        peer_flush(&peers[i]);
    }
    for (uint32_t i = 0; i < gather->count; i++) {
        if (code == CTL_OK)
            code = await_stop(work, &gather->nodes[i], &peers[i]);
        peer_close(&peers[i]);
    }
    mem_free(peers);
    return code;
}

static int
pause_and_stop(struct preparation *work)
{
    int code = tell_all(work, 4,
                        (const char *[]){"CLIENT", "PAUSE", PAUSE_MS, "WRITE"});

    if (code == CTL_OK) code = await_health(work->ctl, SETTLE_MS);
    if (code == CTL_OK) code = stop_all(work);
    for (uint32_t i = 0; code != CTL_OK && i < work->gather.count; i++)
        gather_ask(&work->gather.nodes[i], work->ctl, 2,
                   (const char *[]){"CLIENT", "UNPAUSE"});
    return code;
}

static void
print_result(const struct preparation *work)
{
    const struct ctl *ctl = work->ctl;
    struct buf out = {0};
    uint32_t count = 0;
    struct json json;

    for (uint32_t i = 0; i < work->gather.count; i++)
        count += !is_skipped(work, &work->gather.nodes[i]);
    if (ctl->is_json) {
        json_begin(&json, &out, "upgrade");
        json_bool(&json, "ok", true);
        json_bool(&json, "dry_run", ctl->is_dry_run);
        json_int(&json, "stopped", count);
        json_finish(&json);
    } else {
        buf_must_printf(
            &out,
            ctl->is_dry_run
                ? "Would write the commit logs and stop %u of %u nodes.\n"
                : "Wrote the commit logs and stopped %u of %u nodes. Start the "
                  "new kula-server on every node.\n",
            count, work->gather.count);
    }
    ctl_print(&out);
}

static int
prepare(struct preparation *work)
{
    const struct ctl *ctl = work->ctl;
    redisReply *feature = peer_try(ctl, 1, (const char *[]){"KULA.FEATURE"});
    int64_t level = value_int(feature, "level");
    int code;

    freeReplyObject(feature);
    if (level >= LEVEL_ORDERED)
        return ctl_fail(ctl, CTL_REFUSED,
                        "this ring needs no preparation; restart its nodes one "
                        "at a time");
    code = await_health(ctl, ctl->wait_ms);
    if (code != CTL_OK || ctl->is_dry_run) return code;
    code = ctl_confirm(ctl, "Write all data to disk and stop the whole ring?");
    if (code == CTL_OK) code = write_logs(work);
    return code == CTL_OK ? pause_and_stop(work) : code;
}

int
upgrade_prepare_run(const struct ctl *ctl)
{
    struct preparation work = {.ctl = ctl};
    int code = gather_run(&work.gather, ctl, 0, NULL)
                   ? prepare(&work)
                   : ctl_fail(ctl, work.gather.code, "%s", work.gather.error);

    if (code == CTL_OK) print_result(&work);
    gather_deinit(&work.gather);
    return code;
}
