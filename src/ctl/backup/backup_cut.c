#include "ctl/backup/backup_cut.h"

#include "base/memory.h"
#include "ctl/migrate/pipeline.h"
#include "ctl/wait.h"
#include "system/os/process/clock.h"

#include <stdarg.h>
#include <stdio.h>

enum {
    QUIET_MS = 1500,   /* until a pause is given up */
    POLL_US = 500,     /* during a pause */
    BETWEEN_MS = 1000, /* two pauses, besides four times the last */
    PING_MS = 400,
    FILES_MS = 60 * 1000,  /* for a reply that needs the disk */
    TURN_MS = 3600 * 1000, /* behind other backups, without --wait */
};

/* ---- One node ---- */

bool
cut_is_open(const struct cut_node *node)
{
    return node->peer.context != NULL || node->relay != NULL;
}

static void
close_node(struct cut_node *node)
{
    peer_close(&node->peer);
    node->relay = NULL;
}

static uint16_t
relay_number(const struct cut_node *node)
{
    return node->member->is_first ? RELAY_SELF : (uint16_t)node->member->number;
}

/* As peer_receive(). */
static redisReply *
receive(struct cut_node *node)
{
    redisReply *reply;

    if (node->relay == NULL) return peer_receive(&node->peer);
    reply = relay_receive(node->relay, relay_number(node), node->timeout_ms);
    if (reply != NULL) return reply;
    close_node(node);
    node->peer = (struct peer){.code = CTL_TIMED_OUT, .error = "no answer"};
    return NULL;
}

void
cut_send(struct cut_node *node, const char *format, ...)
{
    char words[RELAY_LINE_BYTES], line[sizeof(words) + 16];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(words, sizeof(words), format, arguments);
    va_end(arguments);
    if (node->relay != NULL) {
        relay_send(node->relay, relay_number(node), words);
        return;
    }
    (void)snprintf(line, sizeof(line), "KULA.BACKUP %s\r\n", words);
    peer_send(&node->peer, bytes_str(line));
    peer_flush(&node->peer);
}

static bool
fail_on(const struct cut *cut, const struct cut_node *node,
        const redisReply *reply)
{
    const char *text = reply == NULL                      ? node->peer.error
                       : reply->type == REDIS_REPLY_ERROR ? reply->str
                                                          : "unexpected reply";
    int code = reply == NULL ? node->peer.code : peer_code_of(text);

    if (code == CTL_OK) code = CTL_NO_CONNECTION;
    if (reply != NULL && code != CTL_NO_AUTH) code = CTL_REFUSED;
    return failure_set(cut->failure, code, "%s: %s", node->member->address,
                       text);
}

redisReply *
cut_receive(const struct cut *cut, struct cut_node *node, int type)
{
    redisReply *reply = receive(node);

    if (reply != NULL && reply->type == type) return reply;
    (void)fail_on(cut, node, reply);
    freeReplyObject(reply);
    close_node(node);
    return NULL;
}

void
cut_release(const struct cut *cut, struct cut_node *node)
{
    if (!cut->is_for_export) {
        cut_send(node, "END");
        freeReplyObject(receive(node));
    }
    close_node(node);
}

/* A lost connection is reported when its node is needed. A relay has its own
 * heartbeat. */
void
cut_keep_alive(struct cut *cut, const struct cut_node *busy)
{
    if (cut->relay != NULL || wait_now_ms() < cut->next_ping_ms) return;
    for (uint32_t i = 0; i < cut->members.count; i++) {
        struct cut_node *node = &cut->nodes[i];

        if (node == busy) continue;
        cut_send(node, "FILES");
        freeReplyObject(receive(node));
    }
    cut->next_ping_ms = wait_now_ms() + PING_MS;
}

/* ---- Rounds ---- */

static bool
hinder(struct cut *cut, const char *text)
{
    cut->obstacle = text;
    return false;
}

static void
leave_out(const struct cut *cut, struct cut_node *node, const char *why)
{
    meter_note("going on without node %lld: %s",
               (long long)node->member->number, why);
    /* A relay has no connection to close. */
    if (cut->relay != NULL) relay_send(cut->relay, relay_number(node), "END");
    close_node(node);
}

/* Return false if the node's slots have changed, or it could not do its part.
 */
static bool
take_reply(struct cut *cut, struct cut_node *node, const redisReply *reply)
{
    struct bytes slots = value_bytes(value_find(reply, "slots"));
    bool is_same;

    if (slots.size != sizeof(node->slots)) {
        memset(node->slots, 0, sizeof(node->slots));
        node->slot_count = 0;
        if (value_is_error(reply, "TRYAGAIN "))
            return hinder(cut, "a node's log could not take a snapshot");
        if (reply != NULL && !value_is_error(reply, "LOADING ") &&
            !(cut->members.count > 1 &&
              value_is_error(reply, "ERR cannot write the log")))
            return fail_on(cut, node, reply);
        leave_out(cut, node, reply != NULL ? reply->str : node->peer.error);
        return hinder(cut, "a node stopped answering");
    }
    is_same = memcmp(node->slots, slots.data, slots.size) == 0;
    memcpy(node->slots, slots.data, slots.size);
    node->slot_count = 0;
    for (size_t i = 0; i < slots.size; i++)
        node->slot_count += (uint32_t)__builtin_popcount(node->slots[i]);
    node->layout = value_int(reply, "layout");
    node->time_ms = value_int(reply, "time_ms");
    node->has_log = value_bool(reply, "has_log");
    node->is_drained = value_bool(reply, "is_drained");
    node->has_undelivered = value_bool(reply, "has_undelivered");
    node->is_in_ring = value_bool(reply, "in_ring");
    node->has_stubs = value_bool(reply, "has_stubs");
    node->has_settings = value_bool(reply, "has_settings");
    return is_same || hinder(cut, "a primary changed, or the pause timed out");
}

/* Return true if all replies were as in the round before. */
static bool
ask_all(struct cut *cut, const char *subcommand)
{
    bool is_same = true;

    for (uint32_t i = 0; i < cut->members.count; i++) {
        struct cut_node *node = &cut->nodes[i];

        node->was_asked = cut_is_open(node);
        cut_send(node, "%s", subcommand);
    }
    for (uint32_t i = 0; i < cut->members.count; i++) {
        struct cut_node *node = &cut->nodes[i];
        redisReply *reply;

        if (!node->was_asked) continue;
        reply = receive(node);
        is_same &= take_reply(cut, node, reply);
        freeReplyObject(reply);
    }
    return is_same;
}

/* Return true if each slot is at exactly one node, in one layout. */
static bool
has_all_slots(const struct cut *cut)
{
    uint8_t seen[SLOT_COUNT / 8] = {0};
    uint32_t total = 0;
    int64_t layout = 0;

    for (uint32_t i = 0; i < cut->members.count; i++) {
        const struct cut_node *node = &cut->nodes[i];

        if (node->slot_count == 0) continue;
        if (total > 0 && node->layout != layout) return false;
        layout = node->layout;
        total += node->slot_count;
        for (size_t at = 0; at < sizeof(seen); at++) {
            if (seen[at] & node->slots[at]) return false;
            seen[at] |= node->slots[at];
        }
    }
    return total == SLOT_COUNT;
}

/* ---- Attempts ---- */

static uint32_t
count_writing(const struct cut *cut)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < cut->members.count; i++)
        count += cut_is_open(&cut->nodes[i]) && !cut->nodes[i].has_log;
    return count;
}

static bool
are_drained(const struct cut *cut)
{
    for (uint32_t i = 0; i < cut->members.count; i++) {
        if (cut_is_open(&cut->nodes[i]) && !cut->nodes[i].is_drained)
            return false;
    }
    return true;
}

static bool
have_delivered(const struct cut *cut)
{
    for (uint32_t i = 0; i < cut->members.count; i++) {
        if (cut_is_open(&cut->nodes[i]) && cut->nodes[i].has_undelivered)
            return false;
    }
    return true;
}

static bool
repeat(struct cut *cut, const char *subcommand,
       bool (*is_done)(const struct cut *cut), int64_t until_ms)
{
    for (;;) {
        (void)ask_all(cut, subcommand);
        if (cut->failure->code != CTL_OK) return false;
        if (is_done(cut)) return true;
        if (wait_now_ms() >= until_ms)
            return hinder(cut, "open transactions did not end in time");
        clock_rest(POLL_US);
    }
}

/* Set *next_ms to the earliest time for another pause. */
static bool
pause_and_cut(struct cut *cut, int64_t *next_ms)
{
    int64_t began_ms = wait_now_ms(), took_ms;
    bool is_cut = repeat(cut, "DRAIN", are_drained, began_ms + QUIET_MS) &&
                  repeat(cut, "PAUSE", has_all_slots, began_ms + QUIET_MS) &&
                  ask_all(cut, "CUT");

    if (is_cut) {
        is_cut =
            ask_all(cut, "RESUME") && has_all_slots(cut) && are_drained(cut);
    } else {
        const char *obstacle = cut->obstacle;

        (void)ask_all(cut, "RESUME");
        cut->obstacle = obstacle;
    }
    took_ms = wait_now_ms() - began_ms;
    if (took_ms > cut->paused_ms) cut->paused_ms = took_ms;
    *next_ms = wait_now_ms() + BETWEEN_MS + 4 * took_ms;
    return is_cut;
}

/* Time that the nodes spend on writing their logs does not count. */
static bool
try_until_cut(struct cut *cut)
{
    int64_t deadline_ms = pipeline_deadline_ms(cut->ctl), next_ms = 0;

    do {
        uint32_t writing;

        (void)ask_all(cut, "BEGIN");
        writing = count_writing(cut);
        if (cut->failure->code != CTL_OK) return false;
        if (writing > 0) {
            meter_show(cut->meter, "waiting for %u nodes to write a snapshot",
                       writing);
            deadline_ms = pipeline_deadline_ms(cut->ctl);
            (void)wait_pause(INT64_MAX);
            continue;
        }
        if (!has_all_slots(cut)) {
            (void)hinder(cut, "some slots have no primary that answers, or are "
                              "being moved; see kula-ctl status");
        } else if (!have_delivered(cut)) {
            (void)hinder(cut, "a node has not delivered the writes of an "
                              "outage; see kula-ctl status");
        } else if (wait_now_ms() >= next_ms && pause_and_cut(cut, &next_ms)) {
            return true;
        }
        meter_show(cut->meter, "waiting for a consistent snapshot");
        if (!wait_pause(deadline_ms))
            (void)failure_set(cut->failure, CTL_TIMED_OUT,
                              "no consistent snapshot: %s", cut->obstacle);
    } while (cut->failure->code == CTL_OK);
    return false;
}

/* ---- The whole ---- */

static bool
list_nodes(struct cut *cut)
{
    if (cut->relay != NULL) {
        cut->members.status = relay_ask(cut->relay, "STATUS", cut->failure);
        if (cut->members.status == NULL) return false;
        gather_list_nodes(&cut->members, cut->ctl);
    } else if (!gather_run(&cut->members, cut->ctl, 0, NULL)) {
        return failure_set(cut->failure, cut->members.code, "%s",
                           cut->members.error);
    }
    cut->nodes = mem_must_zero((cut->members.count + 1) * sizeof(*cut->nodes));
    return true;
}

/* Return false if the node is left out. It is tried only once. */
static bool
open_node(struct cut *cut, struct cut_node *node)
{
    if (node->member != NULL) return false;
    node->member = &cut->members.nodes[node - cut->nodes];
    node->relay = cut->relay;
    node->timeout_ms = cut->ctl->timeout_ms;
    if (cut->relay != NULL || gather_open(&node->peer, cut->ctl, node->member))
        return true;
    if (node->peer.code == CTL_NO_AUTH) return fail_on(cut, node, NULL);
    leave_out(cut, node, node->peer.error);
    return false;
}

/* Every backup claims the nodes in the order of their numbers, so no two wait
 * for each other. Each round starts at the first, to keep its connection open.
 */
static bool
claim_all(struct cut *cut)
{
    int64_t deadline_ms = cut->ctl->wait_ms >= 0 ? wait_deadline_ms(cut->ctl)
                                                 : wait_now_ms() + TURN_MS;
    uint32_t next = 0;

    while (next < cut->members.count && cut->failure->code == CTL_OK) {
        struct cut_node *node = &cut->nodes[next++];
        redisReply *reply;

        if (!cut_is_open(node) && !open_node(cut, node)) continue;
        cut_send(node, "BEGIN");
        reply = receive(node);
        if (value_is_error(reply, "BUSY ") && wait_pause(deadline_ms)) {
            meter_show(cut->meter, "waiting for another backup");
            next = 0;
        } else {
            (void)take_reply(cut, node, reply);
        }
        freeReplyObject(reply);
    }
    return cut->failure->code == CTL_OK;
}

/* The links need a sync of the log's last segment. */
static bool
list_files(struct cut *cut, struct cut_node *node)
{
    node->timeout_ms += FILES_MS;
    if (node->peer.context != NULL)
        peer_set_timeout(&node->peer, node->timeout_ms);
    for (;;) {
        cut_send(node, "FILES");
        node->files = receive(node);
        if (!value_is_error(node->files, "TRYAGAIN ")) break;
        freeReplyObject(node->files);
        meter_show(cut->meter, "waiting for the disk of %s",
                   node->member->address);
        cut_keep_alive(cut, node);
        clock_rest(20 * POLL_US);
    }
    return value_count(node->files) > 0 || fail_on(cut, node, node->files);
}

bool
cut_take(struct cut *cut)
{
    if (!list_nodes(cut) || !claim_all(cut)) return false;
    cut->obstacle = "the pause timed out";
    if (!try_until_cut(cut)) return false;
    for (uint32_t i = 0; i < cut->members.count; i++) {
        struct cut_node *node = &cut->nodes[i];

        if ((cut_is_open(node) || node->slot_count > 0) &&
            !list_files(cut, node))
            return false;
    }
    return true;
}

/* Replies may be outstanding after a failure, and closing ends it too. */
void
cut_deinit(struct cut *cut)
{
    for (uint32_t i = 0; cut->nodes != NULL && i < cut->members.count; i++) {
        if (cut->failure->code == CTL_OK) cut_release(cut, &cut->nodes[i]);
        peer_close(&cut->nodes[i].peer);
        freeReplyObject(cut->nodes[i].files);
    }
    mem_free(cut->nodes);
    gather_deinit(&cut->members);
}
