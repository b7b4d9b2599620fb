/*
 * Runs the commands whose replies make up one node's part of an observation.
 */
#include "node/services/service/api.h"
#include "redis/command/refusal.h"

#include "config/renames.h"
#include "node/reports/findings.h"
#include "node/reports/observe.h"
#include "node/services/service/own_call.h"
#include "redis/command/server/info/key_census.h"

enum { WORDS_MAX = 9 };

static const struct report {
    enum observe_report bit;
    const char *name;
    const char *words[WORDS_MAX];
    bool takes_key; /* as the last argument */
} reports[] = {
    {REPORT_INFO, "info", {"info", "everything"}, false},
    {REPORT_BRIEF_INFO,
     "info",
     {"info", "server", "clients", "memory", "stats", "errorstats", "ring",
      "cpu", "persistence"},
     false},
    {REPORT_STATUS, "status", {"kula.status"}, false},
    {REPORT_BRIEF_STATUS, "status", {"kula.status", "brief"}, false},
    {REPORT_MAP, "ring", {"kula.ring"}, false},
    {REPORT_HINTS, "hints", {"kula.hints"}, false},
    {REPORT_REPAIR, "repair", {"kula.repair", "status"}, false},
    {REPORT_JOBS, "jobs", {"kula.jobs"}, false},
    {REPORT_EVENTS, "events", {"kula.events"}, false},
    {REPORT_SCALE, "scale", {"kula.scale"}, false},
    {REPORT_TOPOLOGY, "topology", {"kula.topology", "status"}, false},
    {REPORT_LATENCY, "latency", {"latency", "histogram"}, false},
    {REPORT_SLOWLOG, "slowlog", {"slowlog", "get", "25"}, false},
    {REPORT_SLOWLOG_LENGTH, "slowlog_length", {"slowlog", "len"}, false},
    {REPORT_PLACEMENT, "placement", {"kula.ring", "key"}, true},
    {REPORT_COPY, "copy", {"kula.version"}, true},
    {REPORT_HOT_KEYS, "hotkeys", {"kula.hotkeys", "50"}, false},
    {REPORT_PREFIX_MEMORY, "prefixmemory", {"kula.prefixmemory"}, false},
    {REPORT_MEMBERS, "members", {"kula.nodes"}, false},
    {REPORT_COLOCATION, "colocation", {"kula.colocate", "list"}, false},
};

bool
observe_is_renamed(const struct settings *settings, uint32_t wanted)
{
    const struct renames *renames = renames_of(settings);

    for (size_t i = 0; renames != NULL && i < ARRAY_LEN(reports); i++) {
        struct bytes name = bytes_str(reports[i].words[0]);

        if ((wanted & reports[i].bit) && !renames_resolve(renames, &name))
            return true;
    }
    return false;
}

static bool
run_report(struct worker *worker, struct client *client,
           const struct report *report, struct bytes key, struct reply *reply)
{
    struct bytes args[WORDS_MAX + 1];
    uint32_t count;

    for (count = 0; count < WORDS_MAX && report->words[count] != NULL; count++)
        args[count] = bytes_str(report->words[count]);
    if (report->takes_key) args[count++] = key.size > 0 ? key : BYTES_LIT("");
    reply_bulk_str(reply, report->name);
    return own_call_run(worker, client, args, count, reply);
}

static bool
is_denial(struct bytes error)
{
    return error.size > 9 && (memcmp(error.data, "-NOAUTH ", 8) == 0 ||
                              memcmp(error.data, "-NOPERM ", 8) == 0);
}

/* Append a map of the wanted reports to `out`. If the client is denied one of
 * them, append the error text instead and return false. */
bool
observe_run_reports(struct worker *worker, struct client *client,
                    uint32_t wanted, struct bytes key, struct buf *out)
{
    struct bytes error = {0};
    struct reply reply;
    int64_t count = 0;
    size_t i;

    reply_init(&reply);
    reply.proto = 3;
    for (i = 0; i < ARRAY_LEN(reports) && !is_denial(error); i++) {
        size_t start = reply.out.used;

        error.size = 0;
        if (!(wanted & reports[i].bit)) continue;
        if (run_report(worker, client, &reports[i], key, &reply)) {
            count++;
        } else {
            error = buf_rest(&reply.out, reply.last_error);
            reply.out.used = start;
        }
    }
    /* No command has this. Its route also asks for INFO, and so checks that
     * permission. */
    if ((wanted & REPORT_CENSUS) && !is_denial(error)) {
        reply_bulk_str(&reply, "census");
        key_census_reply(worker_env(worker), &reply);
        count++;
    }
    if (is_denial(error)) {
        buf_must_add(out, error.data + 1, error.size - 3);
        count = -1;
    } else {
        reply_set_map(&reply, 0, count);
        wire_put_raw(out, buf_bytes(&reply.out));
    }
    reply_deinit(&reply);
    return count >= 0;
}

void
observe_answer(struct worker *worker, struct bytes question, struct buf *answer)
{
    struct wire_reader reader = wire_reader(question);
    uint32_t wanted = wire_u32(&reader);
    struct bytes key = wire_rest(&reader);

    /* Full lists from all nodes would grow with the square of their number. */
    if (wanted & REPORT_STATUS)
        wanted = (wanted ^ REPORT_STATUS) | REPORT_BRIEF_STATUS;
    if (!reader.is_bad)
        (void)observe_run_reports(worker, NULL, wanted, key, answer);
}
