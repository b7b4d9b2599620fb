#include "cluster/replication/host/carrier.h"

#include "cluster/replication/host/directory.h"
#include "cluster/replication/host/execution.h"

enum {
    SPREAD_WORKERS = 3,
    HOME_MS = 2000,
    MOVE_MS = 100,        /* between two moves of one channel */
    BULK_BYTES = 1 << 20, /* of entries, which are not worth sending twice */
};

static void
restart(struct sets *sets, struct sets_peer *peer, struct sets_link link)
{
    peer->link = link;
    peer->told = 0;
    rset_table_link_reset(sets->table, peer->node);
    guard_note_due(sets);
}

void
carrier_recall(struct sets *sets, struct sets_peer *peer)
{
    peer->home_until_ms = sets->time.now_ms + HOME_MS;
    if (peer->link.is_moved) restart(sets, peer, (struct sets_link){0});
}

void
carrier_send(struct sets *sets, uint16_t node, struct bytes message)
{
    struct sets_peer *peer = directory_peer(sets, node);

    carrier_recall(sets, peer);
    peer->message_ms = INT64_MAX;
    rset_table_send(sets->table, node, message);
}

static bool
may_move(const struct sets *sets, const struct sets_peer *peer)
{
    return sets->was_calm && !sets->is_stopping &&
           sets->time.now_ms >= peer->home_until_ms && peer->message_ms == 0 &&
           rset_table_in_transit(sets->table, peer->node) < BULK_BYTES;
}

bool
carrier_accept(struct sets *sets, struct sets_peer *peer, uint32_t worker)
{
    if (!may_move(sets, peer)) return false;
    restart(sets, peer, (struct sets_link){(uint8_t)worker, true});
    peer->moved_ms = sets->time.now_ms;
    peer->move = CARRIER_MOVED;
    return true;
}

void
carrier_note_frame(struct sets_peer *peer, uint32_t worker)
{
    peer->receiver = (uint8_t)worker;
    if (peer->move == CARRIER_MOVED) peer->move = CARRIER_ANSWERED;
}

/* Each stream gets to send, or slow commands on all workers would starve it. */
static void
take_over(struct sets *sets, struct sets_peer *peer, uint32_t worker)
{
    const struct sets_links *links = &sets->config.links;
    uint32_t workers = sets->config.workers;
    uint64_t slow = execution_slow_workers(sets);
    bool is_held_up = (slow >> peer->link.worker | slow >> peer->receiver) & 1;
    bool is_own = !peer->link.is_moved && workers >= SPREAD_WORKERS &&
                  worker == 1 + (peer - sets->peers) % (workers - 1);

    if (!(is_held_up || is_own) || peer->move != CARRIER_SETTLED ||
        sets->time.now_ms < peer->moved_ms + MOVE_MS || !may_move(sets, peer) ||
        !links->choose(links->context, worker, peer->node))
        return;
    (void)carrier_accept(sets, peer, worker);
    if (!is_held_up) return;
    sets->status.takeovers++;
    links->send(links->context, peer->link, peer->node, FRAME_CARRIER, NULL, 0);
}

/* A new stream would overtake the message, which nobody sends again. */
static void
confirm_message(const struct sets *sets, struct sets_peer *peer)
{
    const struct sets_links *links = &sets->config.links;

    if (peer->message_ms == INT64_MAX) {
        if (rset_table_unsent(sets->table, peer->node) == 0)
            peer->message_ms = sets->time.now_ms;
    } else if (sets->time.now_ms >= peer->home_until_ms &&
               links->confirm_home(links->context, peer->node,
                                   peer->message_ms)) {
        peer->message_ms = 0;
    }
}

size_t
carrier_open(struct sets *sets, struct sets_peer *peer, uint32_t worker)
{
    const struct sets_links *links = &sets->config.links;
    size_t unsent;

    if (worker == 0 && links->renew_home(links->context, peer->node))
        restart(sets, peer, (struct sets_link){0});
    if (worker == 0 && peer->message_ms != 0) confirm_message(sets, peer);
    if (sets->config.workers > 1) take_over(sets, peer, worker);
    if (peer->link.worker != worker) return SIZE_MAX;
    if (peer->move == CARRIER_ANSWERED) peer->move = CARRIER_SETTLED;
    unsent = links->unsent(links->context, peer->link, peer->node);
    if (unsent == SIZE_MAX && peer->link.is_moved) carrier_recall(sets, peer);
    return unsent;
}
