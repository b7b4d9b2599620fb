/*
 * The verbs for maintenance: primaries, safe-to-stop and upgrade.
 */
#include "base/feature_level.h"
#include "cluster/diagnosis/matcher.h"
#include "ctl/gather.h"
#include "ctl/wait.h"

#include <stdio.h>

static bool
may_lead(const struct ctl *ctl, struct gathered *node)
{
    const redisReply *runs;

    gather_ask(node, ctl, 1, (const char *[]){"KULA.RING"});
    runs = value_find(node->answer, "primaries");
    for (size_t i = 0; i < value_count(runs); i++) {
        const redisReply *run = value_at(runs, i);

        if (value_count(run) > 2 && value_at(run, 2)->integer == node->number)
            return true;
    }
    return runs == NULL;
}

static int
set_primaries(const struct ctl *ctl, struct gathered *node, bool is_off)
{
    const char *words[] = {"KULA.TOPOLOGY", "PRIMARIES", ctl->words[0],
                           value_text(node->row, "id")};
    int64_t deadline_ms = wait_now_ms() + ctl->wait_ms, due_ms = 0;
    long long number = (long long)node->number;
    int code = peer_request(ctl, 4, words, NULL);
    struct buf out = {0};
    struct json json;

    if (code != CTL_OK) return code;
    while (is_off && ctl->wait_ms >= 0 && may_lead(ctl, node)) {
        const char *state =
            node->answer == NULL ? "does not answer" : "is still a primary";

        wait_explain(&due_ms, "node %lld %s", number, state);
        if (!wait_pause(deadline_ms))
            return ctl_fail(ctl, CTL_TIMED_OUT,
                            "the setting is stored, but node %lld %s; "
                            "see 'kula-ctl status'",
                            number, state);
    }
    if (ctl->is_json) {
        json_begin(&json, &out, "primaries");
        json_bool(&json, "ok", true);
        json_int(&json, "number", number);
        json_text(&json, "primaries", ctl->words[0]);
        json_finish(&json);
    } else if (is_off) {
        buf_must_printf(&out,
                        "Node %lld gives up its primaries until 'kula-ctl "
                        "primaries on %lld'.\n",
                        number, number);
    } else {
        buf_must_printf(&out, "Node %lld can be a primary again.\n", number);
    }
    ctl_print(&out);
    return CTL_OK;
}

int
primaries_run(struct ctl *ctl)
{
    const char *action = ctl->word_count == 2 ? ctl->words[0] : "";
    bool is_off = strcmp(action, "off") == 0;
    struct gather gather;
    int code;

    if (!is_off && strcmp(action, "on") != 0) return ctl_usage(ctl);
    if (gather_run(&gather, ctl, 0, NULL)) {
        struct gathered *node = gather_find(&gather, ctl, ctl->words[1]);

        code = node != NULL ? set_primaries(ctl, node, is_off) : CTL_USAGE;
    } else {
        code = ctl_fail(ctl, gather.code, "%s", gather.error);
    }
    gather_deinit(&gather);
    return code;
}

static int
print_verdict(const struct ctl *ctl, const struct gathered *node, bool is_safe,
              const redisReply *reasons)
{
    struct buf out = {0};
    struct json json;

    if (ctl->is_json) {
        json_begin(&json, &out, "safe-to-stop");
        json_bool(&json, "ok", is_safe);
        json_bool(&json, "safe", is_safe);
        json_int(&json, "reserved_s", is_safe ? ctl->reserve_s : 0);
        json_int(&json, "number", node->number);
        json_text(&json, "address", node->address);
        gather_json_strings(&json, "reasons", reasons);
        json_finish(&json);
    } else {
        buf_must_printf(&out, "%s to stop node %lld (%s)\n",
                        is_safe ? "SAFE" : "NOT SAFE", (long long)node->number,
                        node->address);
        gather_put_strings(reasons, &out);
        if (is_safe && ctl->reserve_s > 0)
            buf_must_printf(&out, "Reserved: stop it within %lld s.\n",
                            (long long)ctl->reserve_s);
    }
    ctl_print(&out);
    if (is_safe) return CTL_OK;
    return ctl->wait_ms >= 0 ? CTL_TIMED_OUT : CTL_NEGATIVE;
}

static int
print_safety(const struct ctl *ctl, const struct gathered *node)
{
    return print_verdict(ctl, node, value_bool(node->answer, "safe"),
                         value_find(node->answer, "reasons"));
}

static int
report_no_answer(const struct ctl *ctl, const struct gathered *node)
{
    return ctl_fail(ctl, node->code, "node %lld: %s", (long long)node->number,
                    node->error);
}

static int
release_permit(const struct ctl *ctl, struct gathered *node)
{
    struct buf out = {0};
    struct json json;

    gather_ask(node, ctl, 2, (const char *[]){"KULA.SAFETOSTOP", "RELEASE"});
    if (node->answer == NULL) return report_no_answer(ctl, node);
    if (ctl->is_json) {
        json_begin(&json, &out, "safe-to-stop");
        json_bool(&json, "ok", true);
        json_int(&json, "number", node->number);
        json_text(&json, "address", node->address);
        json_finish(&json);
    } else {
        buf_must_printf(&out, "Node %lld (%s) holds no permit now.\n",
                        (long long)node->number, node->address);
    }
    ctl_print(&out);
    return CTL_OK;
}

/* Return CTL_OK if the node says that it could restart with its files. */
static int
check_files(const struct ctl *ctl, struct gathered *node, int64_t deadline_ms)
{
    for (int64_t due_ms = 0;;) {
        gather_ask(node, ctl, 2, (const char *[]){"KULA.SAFETOSTOP", "FILES"});
        if (node->answer != NULL) break;
        wait_explain(&due_ms, "%s", node->error);
        if (!wait_pause(deadline_ms)) return report_no_answer(ctl, node);
    }
    if (value_bool(node->answer, "safe")) return CTL_OK;
    /* Waiting repairs no file, and the node must not take the permit. */
    (void)print_safety(ctl, node);
    return CTL_NEGATIVE;
}

/* A node that serves only TLS shows the expiry by failing the handshake. */
static bool
has_expired_certificate(const struct ctl *ctl, struct gathered *node)
{
    gather_ask(node, ctl, 2, (const char *[]){"INFO", "tls"});
    if (node->answer == NULL) return matcher_is_expiry(node->error);
    return value_info_int(node->answer, "tls_cert_expires_in_seconds") < 0;
}

/* Open links outlive a certificate, so the node cannot tell that its peers
 * would fail new ones. Print the verdict, and return true, if some would. */
static bool
refuse_for_peers(const struct ctl *ctl, struct gather *gather,
                 struct gathered *node)
{
    redisReply reason = {.type = REDIS_REPLY_STRING}, *first = &reason;
    redisReply reasons = {
        .type = REDIS_REPLY_ARRAY, .elements = 1, .element = &first};
    struct buf text = {0};

    gather_ask(node, ctl, 2, (const char *[]){"INFO", "tls"});
    if (value_info_int(node->answer, "bus_links_tls") == 0) return false;
    for (uint32_t i = 0; i < gather->count; i++) {
        struct gathered *peer = &gather->nodes[i];

        if (peer == node ||
            !(peer->is_first || value_bool(peer->row, "reachable")) ||
            !has_expired_certificate(ctl, peer))
            continue;
        buf_must_printf(&text, "%s node %lld (%s)",
                        text.used > 0 ? "," : "it could not link again with",
                        (long long)peer->number, peer->address);
    }
    if (text.used == 0) return false;
    buf_must_printf(&text, ": a TLS certificate or its CA has expired there. "
                           "Replace the files, and send those servers SIGHUP");
    reason.len = text.used;
    buf_must_add(&text, "", 1);
    reason.str = text.data;
    (void)print_verdict(ctl, node, false, &reasons);
    buf_deinit(&text);
    return true;
}

static int
check_safety(const struct ctl *ctl, struct gather *gather,
             struct gathered *node)
{
    int64_t deadline_ms = wait_now_ms() + ctl->wait_ms;
    /* A round that is pending at the deadline is given time to end. */
    int64_t pending_ms = deadline_ms + ctl->timeout_ms, due_ms = 0;
    char seconds[24];
    const char *words[] = {"KULA.SAFETOSTOP", "RESERVE", seconds};
    int code = ctl->is_forced ? CTL_OK : check_files(ctl, node, deadline_ms);

    (void)snprintf(seconds, sizeof(seconds), "%lld", (long long)ctl->reserve_s);
    if (code != CTL_OK) return code;
    if (refuse_for_peers(ctl, gather, node)) return CTL_NEGATIVE;
    do {
        const redisReply *reasons;

        gather_ask(node, ctl, ctl->reserve_s > 0 ? 3 : 1, words);
        reasons = value_find(node->answer, "reasons");
        if (node->answer == NULL) wait_explain(&due_ms, "%s", node->error);
        if (value_count(reasons) > 0 && value_at(reasons, 0)->str != NULL)
            wait_explain(&due_ms, "%s", value_at(reasons, 0)->str);
    } while (!value_bool(node->answer, "safe") &&
             wait_pause(value_bool(node->answer, "pending") ? pending_ms
                                                            : deadline_ms));
    return node->answer != NULL ? print_safety(ctl, node)
                                : report_no_answer(ctl, node);
}

int
safe_to_stop_run(struct ctl *ctl)
{
    struct gathered *node;
    struct gather gather;
    int code;

    if (ctl->word_count > 1 || (ctl->is_release && ctl->reserve_s > 0))
        return ctl_usage(ctl);
    if (gather_run(&gather, ctl, 0, NULL)) {
        node = gather_find(&gather, ctl,
                           ctl->word_count > 0 ? ctl->words[0] : NULL);
        code = node == NULL      ? CTL_USAGE
               : ctl->is_release ? release_permit(ctl, node)
                                 : check_safety(ctl, &gather, node);
    } else {
        code = ctl_fail(ctl, gather.code, "%s", gather.error);
    }
    gather_deinit(&gather);
    return code;
}

static void
print_level(const struct ctl *ctl, const redisReply *state, bool is_ok)
{
    const redisReply *blockers = value_find(state, "blockers");
    long long level = (long long)value_int(state, "level");
    long long supported = (long long)value_int(state, "supported");
    struct buf out = {0};
    struct json json;

    if (ctl->is_json) {
        json_begin(&json, &out, "upgrade");
        json_bool(&json, "ok", is_ok);
        json_int(&json, "level", level);
        json_int(&json, "supported", supported);
        gather_json_strings(&json, "blockers", blockers);
        json_finish(&json);
    } else if (level >= supported) {
        buf_must_printf(&out, "Feature level %lld: up to date.\n", level);
        if (supported < FEATURE_LEVEL_MAX)
            buf_must_printf(&out,
                            "But the nodes run an older release than kula-ctl. "
                            "For level %d, restart them with the new one.\n",
                            FEATURE_LEVEL_MAX);
    } else {
        buf_must_printf(&out, "Feature level %lld of %lld: %s\n", level,
                        supported,
                        value_count(blockers) > 0
                            ? "it cannot be raised yet."
                            : "ready for 'kula-ctl upgrade finalize'.");
        gather_put_strings(blockers, &out);
        if (level < FEATURE_LEVEL_FLOOR && value_count(blockers) > 0)
            buf_must_printf(&out, "If those members are stopped for good, run "
                                  "'kula-ctl upgrade unblock'.\n");
    }
    ctl_print(&out);
}

/* Wait until every node that answers has the level. */
static int
await_level(const struct ctl *ctl, int64_t level)
{
    int64_t deadline_ms = wait_now_ms() + ctl->timeout_ms;

    do {
        struct gather gather;
        bool is_raised =
            gather_run(&gather, ctl, 1, (const char *[]){"KULA.FEATURE"});
        uint32_t i;

        for (i = 0; i < gather.count; i++) {
            const redisReply *state = gather.nodes[i].answer;

            is_raised &= state == NULL || value_int(state, "level") >= level;
        }
        gather_deinit(&gather);
        if (is_raised) return CTL_OK;
    } while (wait_pause(deadline_ms));
    return ctl_fail(
        ctl, CTL_TIMED_OUT,
        "some nodes have not confirmed the new level; see their logs");
}

/* A node of an older release considers its ring up to date. If another node
 * supports more, replace *state by that node's, and return true. */
static bool
take_newer_state(const struct ctl *ctl, redisReply **state)
{
    int64_t supported = value_int(*state, "supported");
    struct gather gather;

    if (supported >= FEATURE_LEVEL_MAX) return false;
    if (gather_run(&gather, ctl, 1, (const char *[]){"KULA.FEATURE"})) {
        for (uint32_t i = 0; i < gather.count; i++) {
            if (value_int(gather.nodes[i].answer, "supported") <= supported)
                continue;
            freeReplyObject(*state);
            *state = gather.nodes[i].answer;
            gather.nodes[i].answer = NULL;
        }
    }
    gather_deinit(&gather);
    return value_int(*state, "supported") > supported;
}

/* Raise the level to `level`, which `state` offers. */
static int
raise_level(const struct ctl *ctl, const redisReply *state, int64_t level,
            bool is_unblock)
{
    const char *words[] = {"KULA.FEATURE", is_unblock ? "UNBLOCK" : "RAISE",
                           "FORCE"};
    const redisReply *blockers = value_find(state, "blockers");
    redisReply *latest = NULL;
    struct buf skipped = {0};
    int code;

    gather_put_strings(blockers, &skipped);
    if (skipped.used > 0)
        fprintf(stderr,
                "Warning: this skips members that are down. Make sure that "
                "they are stopped:\none that is only cut off can lose "
                "writes.\n%.*s",
                (int)skipped.used, skipped.data);
    buf_deinit(&skipped);
    code = ctl_confirm(ctl, "Raise the feature level? Older versions can "
                            "then no longer run in this ring.");
    /* A ring may reach the floor by itself while the operator reads. RAISE
     * would then go one level further, which ends the way back. */
    if (code == CTL_OK) code = peer_request(ctl, 1, words, &latest);
    if (code == CTL_OK && value_int(latest, "level") < level)
        code = peer_request(ctl, is_unblock || !ctl->is_forced ? 2 : 3, words,
                            NULL);
    freeReplyObject(latest);
    return code == CTL_OK ? await_level(ctl, level) : code;
}

int
upgrade_run(struct ctl *ctl)
{
    const char *action = ctl->word_count > 0 ? ctl->words[0] : "status";
    const char *words[] = {"KULA.FEATURE"};
    bool is_unblock = !strcmp(action, "unblock");
    bool raises = is_unblock || !strcmp(action, "finalize"), is_old, is_blocked;
    redisReply *state = NULL;
    int64_t level;
    int code;

    if (ctl->word_count > 1 || (!raises && strcmp(action, "status") != 0))
        return ctl_usage(ctl);
    code = peer_request(ctl, 1, words, &state);
    is_old = code == CTL_OK && take_newer_state(ctl, &state);
    level = is_unblock ? FEATURE_LEVEL_FLOOR : value_int(state, "supported");
    raises &= code == CTL_OK && value_int(state, "level") < level;
    is_blocked = raises && !is_unblock && (is_old || !ctl->is_forced) &&
                 value_count(value_find(state, "blockers")) > 0;
    if (raises && !is_blocked && !ctl->is_dry_run) {
        code = raise_level(ctl, state, level, is_unblock);
        freeReplyObject(state);
        state = NULL;
        if (is_unblock && code == CTL_REFUSED)
            fprintf(stderr, "Run this at the node that waits.\n");
        /* The state would name the blockers of the next level. */
        if (is_unblock && code == CTL_OK && !ctl->is_json) {
            printf("Raised the ring to feature level %d.\n",
                   FEATURE_LEVEL_FLOOR);
            return CTL_OK;
        }
        if (code == CTL_OK) code = peer_request(ctl, 1, words, &state);
        if (code == CTL_OK) (void)take_newer_state(ctl, &state);
    }
    if (code == CTL_OK) print_level(ctl, state, !is_blocked);
    freeReplyObject(state);
    return is_blocked ? CTL_REFUSED : code;
}
