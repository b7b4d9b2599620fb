/*
 * Traffic stays high until the ring has promoted all spares, then low until it
 * has retired them, and so on.
 */
#include "ctl/demo_traffic.h"

#include "ctl/events.h"
#include "ctl/peer.h"
#include "ctl/value.h"
#include "system/os/process/clock.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { KEYS = 10000, LOW_OPS = 100, BURST_MS = 1000 };

/* The high rate is halfway between needing the last spare and exceeding it. */
static uint32_t
rate_of(const struct demo_traffic *traffic)
{
    if (!traffic->is_high) return LOW_OPS;
    return (traffic->members + DEMO_SPARES) * DEMO_HIGH_OPS - DEMO_HIGH_OPS / 2;
}

static void
send_requests(struct demo_traffic *traffic, struct peer *peer, uint64_t count)
{
    uint64_t i;
    void *reply;

    for (i = 0; i < count; i++) {
        if (redisAppendCommand(peer->context, "SET demo:%u value",
                               traffic->next_key++ % KEYS) != REDIS_OK)
            return;
    }
    for (i = 0; i < count && redisGetReply(peer->context, &reply) == REDIS_OK;
         i++)
        freeReplyObject(reply);
}

/* Follow the ring, as Sentinel clients on many hosts would. */
static void
spread_requests(struct demo_traffic *traffic, const struct ctl *ctl)
{
    redisReply *topology =
        peer_try(ctl, 2, (const char *[]){"KULA.TOPOLOGY", "STATUS"});
    const redisReply *nodes = value_find(topology, "nodes");
    int64_t now_ms = clock_mono_ms();
    uint64_t count = min_u64((uint64_t)(now_ms - traffic->sent_ms), BURST_MS) *
                     rate_of(traffic) / 1000;
    uint64_t owners = 0;

    traffic->sent_ms = now_ms;
    for (size_t i = 0; i < value_count(nodes); i++)
        owners += value_int(value_at(nodes, i), "slots") > 0;
    for (size_t i = 0; owners > 0 && i < value_count(nodes); i++) {
        const redisReply *node = value_at(nodes, i);
        const char *colon = strrchr(value_text(node, "address"), ':');
        struct peer peer;

        if (colon == NULL || value_int(node, "slots") == 0) continue;
        if (peer_open(&peer, ctl, ctl->host,
                      (uint16_t)strtoul(colon + 1, NULL, 10), BURST_MS))
            send_requests(traffic, &peer, count / owners);
        peer_close(&peer);
    }
    freeReplyObject(topology);
}

static void
write_new_events(struct demo_traffic *traffic, const redisReply *events,
                 struct buf *out)
{
    size_t i;

    for (i = 0; i < value_count(events); i++) {
        const char *id = value_text(value_at(events, i), "id");

        if (strcmp(id, traffic->last_event) <= 0 ||
            value_is(value_at(events, i), "source", "gossip"))
            continue;
        (void)snprintf(traffic->last_event, sizeof(traffic->last_event), "%s",
                       id);
        events_write_line(value_at(events, i), out);
    }
}

static void
turn_if_scaled(struct demo_traffic *traffic, const redisReply *state,
               struct buf *out)
{
    uint32_t goal = traffic->members + (traffic->is_high ? DEMO_SPARES : 0);

    if (value_int(state, "nodes") != goal) return;
    traffic->is_high = !traffic->is_high;
    buf_must_printf(
        out, "\n%u nodes are in use. Traffic %s to %u requests/s.\n", goal,
        traffic->is_high ? "rises" : "falls", rate_of(traffic));
}

void
demo_traffic_step(struct demo_traffic *traffic, const struct ctl *ctl)
{
    redisReply *events = NULL, *state = NULL;
    struct buf out = {0};
    struct peer peer;

    if (peer_open_first(&peer, ctl))
        events = peer_call(&peer, 1, (const char *[]){"KULA.EVENTS"});
    if (events != NULL)
        state = peer_call(&peer, 1, (const char *[]){"KULA.SCALE"});
    if (state != NULL) {
        write_new_events(traffic, events, &out);
        turn_if_scaled(traffic, state, &out);
        spread_requests(traffic, ctl);
    }
    if (ctl->is_json) out.used = 0;
    ctl_print(&out);
    freeReplyObject(events);
    freeReplyObject(state);
    peer_close(&peer);
}
