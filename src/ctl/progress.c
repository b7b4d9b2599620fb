/*
 * A job is the transfer into one node. Its percentage counts slots. The bytes
 * left, and so the ETA, are estimated from the slots received so far.
 */
#include "ctl/progress.h"

#include "ctl/table.h"
#include "ctl/wait.h"

#include <stdio.h>
#include <unistd.h>

enum { BAR_WIDTH = 12, LINE_INTERVAL_MS = 2000 };

static bool
is_running(const redisReply *job)
{
    return value_int(job, "slots_left") > 0;
}

static int64_t
percent_of(const redisReply *job)
{
    int64_t done = value_int(job, "slots_done");

    return done > 0 ? 100 * done / (done + value_int(job, "slots_left")) : 0;
}

/* Seconds, or -1 if unknown. */
static int64_t
eta_of(const redisReply *job)
{
    int64_t rate = value_int(job, "bytes_per_s");
    int64_t left = value_int(job, "bytes_left");

    return rate > 0 && left > 0 ? left / rate + 1 : -1;
}

/* Such a node knows of no change, so its idleness means nothing. A node that
 * restarts without its directory gets there in the middle of a change. */
static bool
lacks_ring(const struct progress *progress)
{
    return value_bool(progress->gather.status, "loading") &&
           value_int(progress->topology, "epoch") == 0;
}

bool
progress_is_busy(const struct progress *progress)
{
    uint32_t i;

    for (i = 0; i < progress->gather.count; i++)
        if (is_running(progress->gather.nodes[i].answer)) return true;
    return value_bool(progress->topology, "busy") || lacks_ring(progress);
}

static void
write_job(const struct gathered *node, bool has_bar, struct buf *out)
{
    const redisReply *job = node->answer;
    int64_t percent = percent_of(job), eta = eta_of(job), i;

    buf_must_printf(out, "node %lld (%s) %s ", (long long)node->number,
                    node->address, value_text(job, "kind"));
    if (has_bar) {
        buf_must_printf(out, "[");
        for (i = 1; i <= BAR_WIDTH; i++)
            buf_must_add(out, i * 100 <= percent * BAR_WIDTH ? "#" : ".", 1);
        buf_must_printf(out, "] ");
    }
    buf_must_printf(out, "%2lld%%  %s  %s/s  ETA %s\n", (long long)percent,
                    table_size(value_int(job, "bytes")).text,
                    table_size(value_int(job, "bytes_per_s")).text,
                    eta >= 0 ? table_age(eta).text : "-");
}

/* Only the leader knows. */
static const char *
find_awaited(const struct progress *progress)
{
    for (uint32_t i = 0; i < progress->gather.count; i++) {
        const redisReply *job = progress->gather.nodes[i].answer;

        if (!value_is(job, "waits_for", ""))
            return value_text(job, "waits_for");
    }
    return "";
}

void
progress_write(const struct progress *progress, bool has_bars, struct buf *out)
{
    const char *change = value_text(progress->topology, "description");
    const char *awaited = find_awaited(progress);
    int64_t limit = 0;
    uint32_t i;

    if (!progress_is_busy(progress))
        buf_must_printf(out, "No transfers are running.\n");
    if (lacks_ring(progress))
        buf_must_printf(out, "The contacted node has not found its ring.\n");
    if (value_bool(progress->topology, "busy")) {
        buf_must_printf(
            out, "%s: %lld slot copies left\n",
            change[0] != '\0' ? change : "join",
            (long long)value_int(progress->topology, "slots_to_move"));
    }
    for (i = 0; i < progress->gather.count; i++) {
        const struct gathered *node = &progress->gather.nodes[i];

        if (is_running(node->answer)) write_job(node, has_bars, out);
        if (node->is_first)
            limit = value_int(node->answer, "limit_bytes_per_s");
    }
    if (awaited[0] != '\0') buf_must_printf(out, "Waiting for %s.\n", awaited);
    if (limit > 0)
        buf_must_printf(out, "Throttle: %s/s per node\n",
                        table_size(limit).text);
    gather_put_missing(&progress->gather, out);
}

void
progress_json(const struct progress *progress, struct json *json)
{
    static const char *const numbers[] = {
        "slots_done", "slots_left",        "bytes", "bytes_left", "bytes_per_s",
        "elapsed_ms", "limit_bytes_per_s",
    };
    uint32_t i, k;

    json_bool(json, "busy", progress_is_busy(progress));
    json_text(json, "waits_for", find_awaited(progress));
    json_open(json, "jobs", '[');
    for (i = 0; i < progress->gather.count; i++) {
        const redisReply *job = progress->gather.nodes[i].answer;

        if (!is_running(job)) continue;
        gather_json_lead(json, &progress->gather.nodes[i]);
        json_text(json, "kind", value_text(job, "kind"));
        json_int(json, "percent", percent_of(job));
        for (k = 0; k < ARRAY_LEN(numbers); k++)
            json_int(json, numbers[k], value_int(job, numbers[k]));
        if (eta_of(job) >= 0) json_int(json, "eta_s", eta_of(job));
        json_close(json, '}');
    }
    json_close(json, ']');
}

static bool
query(struct progress *progress, const struct ctl *ctl)
{
    progress->topology =
        peer_try(ctl, 2, (const char *[]){"KULA.TOPOLOGY", "STATUS"});
    return gather_run(&progress->gather, ctl, 1,
                      (const char *[]){"KULA.JOBS"}) &&
           progress->topology != NULL;
}

int
progress_read(struct progress *progress, const struct ctl *ctl)
{
    if (query(progress, ctl)) return CTL_OK;
    if (progress->gather.code != CTL_OK)
        return ctl_fail(ctl, progress->gather.code, "%s",
                        progress->gather.error);
    /* Ask again, to report the node's own error. */
    return peer_request(ctl, 2, (const char *[]){"KULA.TOPOLOGY", "STATUS"},
                        &progress->topology);
}

void
progress_deinit(struct progress *progress)
{
    gather_deinit(&progress->gather);
    freeReplyObject(progress->topology);
}

/* Query again, through any of the known nodes. */
static int
refresh(struct progress *progress, struct ctl *ctl)
{
    struct progress next;
    uint32_t i;

    for (i = 0; !query(&next, ctl); i++) {
        progress_deinit(&next);
        if (i == progress->gather.count)
            return ctl_fail(ctl, CTL_NO_CONNECTION, "no node answers any more");
        gather_contact(ctl, &progress->gather.nodes[i]);
    }
    progress_deinit(progress);
    *progress = next;
    return CTL_OK;
}

/* Replace the last `lines` lines on a terminal. Returns the new line count.
 * Wrapping is turned off meanwhile, because it would falsify that count. */
static uint32_t
redraw(FILE *file, uint32_t lines, struct bytes text)
{
    size_t i;

    if (lines > 0) fprintf(file, "\033[%uA\033[J", lines);
    fprintf(file, "\033[?7l%.*s\033[?7h", (int)text.size, text.data);
    for (lines = 0, i = 0; i < text.size; i++)
        lines += text.data[i] == '\n';
    return lines;
}

int
progress_follow(struct progress *progress, struct ctl *ctl)
{
    FILE *file = ctl->is_json ? stderr : stdout;
    bool is_terminal = isatty(fileno(file));
    int64_t deadline_ms = wait_deadline_ms(ctl), print_ms = 0;
    int code = progress_read(progress, ctl);
    uint32_t lines = 0;

    wait_detach_on_interrupt();
    while (code == CTL_OK && progress_is_busy(progress)) {
        struct buf text = {0};

        progress_write(progress, is_terminal, &text);
        if (is_terminal) {
            lines = redraw(file, lines, buf_bytes(&text));
        } else if (wait_now_ms() >= print_ms) {
            (void)fwrite(text.data, 1, text.used, file);
            print_ms = wait_now_ms() + LINE_INTERVAL_MS;
        }
        (void)fflush(file);
        buf_deinit(&text);
        if (!wait_pause(deadline_ms)) break;
        code = refresh(progress, ctl);
    }
    if (is_terminal && code == CTL_OK) (void)redraw(file, lines, bytes_str(""));
    return code;
}
