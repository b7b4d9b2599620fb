/*
 * config set and config unset. One node publishes the change; the others are
 * polled until they have applied it.
 */
#include "ctl/config.h"

#include "base/memory.h"
#include "config/derived.h"
#include "ctl/gather.h"
#include "ctl/wait.h"

#include <stdio.h>

struct request {
    const char **words;
    uint32_t count, width; /* width: words per setting */
    redisReply *published; /* KULA.CONFIG LIST right after the change */
};

static bool
has_applied(const struct request *request, const struct gathered *node)
{
    uint32_t i;

    for (i = 1; i < request->count; i += request->width) {
        int id = settings_find(bytes_str(request->words[i]));
        const char *name =
            id >= 0 ? settings_name((enum setting)id) : request->words[i];
        const redisReply *row = value_find(node->answer, name);
        const redisReply *sent = value_find(request->published, name);

        if (row == NULL ||
            value_int(row, "version") < value_int(sent, "version"))
            return false;
        if (value_find(row, "ring_value") != NULL &&
            !value_is(row, "value", value_text(row, "ring_value")))
            return false;
    }
    return true;
}

/* Return true once a majority, and every reachable node, has the change. */
static bool
is_confirmed(const struct request *request, const struct gather *gather)
{
    uint32_t applied = 0, i;

    for (i = 0; i < gather->count; i++) {
        if (has_applied(request, &gather->nodes[i])) {
            applied++;
        } else if (value_bool(gather->nodes[i].row, "reachable")) {
            return false;
        }
    }
    return 2 * applied > gather->count;
}

static void
write_json(const struct ctl *ctl, const struct request *request,
           const struct gather *gather, struct buf *out)
{
    struct json json;
    uint32_t i;

    json_begin(&json, out, ctl->verb->name);
    json_bool(&json, "ok", is_confirmed(request, gather));
    json_open(&json, "nodes", '[');
    for (i = 0; i < gather->count; i++) {
        gather_json_lead(&json, &gather->nodes[i]);
        json_bool(&json, "applied", has_applied(request, &gather->nodes[i]));
        json_close(&json, '}');
    }
    json_close(&json, ']');
    json_finish(&json);
}

/* Only the quorums return to their defaults at once. */
static bool
needs_restart(const struct request *request)
{
    for (uint32_t i = 1; request->width == 1 && i < request->count; i++) {
        int id = settings_find(bytes_str(request->words[i]));

        if (id < 0 || !settings_can_derive((enum setting)id)) return true;
    }
    return false;
}

static void
write_text(const struct request *request, const struct gather *gather,
           struct buf *out)
{
    uint32_t applied = 0, i;

    for (i = 0; i < gather->count; i++) {
        const struct gathered *node = &gather->nodes[i];

        if (has_applied(request, node)) {
            applied++;
            continue;
        }
        buf_must_printf(out, "node %lld (%s) has not confirmed: %s\n",
                        (long long)node->number, node->address,
                        !value_bool(node->row, "reachable")
                            ? "it gets the change when it is reachable again"
                        : node->answer == NULL ? node->error
                                               : "see its log");
    }
    buf_must_printf(out, "Applied on %u of %u nodes.%s\n", applied,
                    gather->count,
                    needs_restart(request)
                        ? " Each keeps its current value until it restarts or "
                          "reloads."
                        : "");
}

static int
confirm(const struct ctl *ctl, const struct request *request)
{
    const char *list[] = {"KULA.CONFIG", "LIST"};
    int64_t deadline_ms = wait_now_ms() + ctl->timeout_ms;
    struct gather gather;
    struct buf out = {0};
    int code;

    while (gather_run(&gather, ctl, 2, list) &&
           !is_confirmed(request, &gather) && wait_pause(deadline_ms))
        gather_deinit(&gather);
    code = is_confirmed(request, &gather) ? CTL_OK : CTL_TIMED_OUT;
    if (gather.code != CTL_OK) {
        code = ctl_fail(ctl, gather.code, "%s", gather.error);
    } else if (ctl->is_json) {
        write_json(ctl, request, &gather, &out);
    } else {
        write_text(request, &gather, &out);
    }
    ctl_print(&out);
    gather_deinit(&gather);
    return code;
}

/* The node decides what is unknown, because it may be of a later release. */
static void
suggest_names(const struct request *request)
{
    for (uint32_t i = 1; i < request->count; i += request->width) {
        struct bytes name = bytes_str(request->words[i]);
        const char *meant = settings_suggest(name);

        if (settings_find(name) < 0 && meant != NULL)
            (void)fprintf(stderr, "kula-ctl: did you mean '%s'?\n", meant);
    }
}

int
config_change(struct ctl *ctl, uint32_t count, const char **words)
{
    struct request request = {words, count, !strcmp(words[0], "set") ? 2 : 1,
                              NULL};
    struct peer publisher = {0};
    const char **command;
    int code;

    if (count < 2 || (count - 1) % request.width != 0) return ctl_usage(ctl);
    command = mem_must_array(NULL, count + 1, sizeof(*command));
    command[0] = "KULA.CONFIG";
    memcpy(command + 1, words, count * sizeof(*command));
    code = peer_request_on(&publisher, ctl, (int)count + 1, command, NULL);
    if (code != CTL_OK && !ctl->is_json) suggest_names(&request);
    command[1] = "LIST";
    if (code == CTL_OK)
        code = peer_request_on(&publisher, ctl, 2, command, &request.published);
    peer_close(&publisher);
    if (code == CTL_OK) code = confirm(ctl, &request);
    freeReplyObject(request.published);
    mem_free(command);
    return code;
}
