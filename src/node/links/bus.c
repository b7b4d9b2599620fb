/*
 * The links of one worker: admitting a peer, writing, and losing a link.
 *
 * coord/ knows a link from the moment that it is open, its peer has a number
 * and, where we have dialled, has said READY (bus_announce), until it is lost.
 * A link is lost when it breaks, for whatever reason; it is freed when the loop
 * says that its connection is gone.
 */
#include "node/links/bus.h"

#include "base/memory.h"
#include "coord/coord.h"
#include "node/inside.h"
#include "node/messages/monitor_gaps.h"
#include "redis/pubsub/hub.h"

#include <stdio.h>
#include <string.h>

/* ---- life ---- */

struct bus_link *
bus_link_new(struct worker *worker, bool is_caller,
             const struct node_id *expected, const char *address)
{
    const struct node_effects *effects = &worker->node->effects;
    struct bus *bus = worker->bus;
    struct bus_link *link = mem_must_zero(sizeof(*link));
    uint8_t nonce[LINK_NONCE_BYTES];

    effects->random(effects->self, nonce, sizeof(nonce));
    link_init(&link->link, &worker->node->ring->link, is_caller, expected,
              nonce, worker->env->now_ms);
    link->link.owner = link;
    link->made_ms = worker->env->now_ms;
    (void)snprintf(link->address, sizeof(link->address), "%s", address);
    link->next = bus->links;
    if (bus->links != NULL) bus->links->prev = link;
    bus->links = link;
    return link;
}

/* coord/ forgets it; what it does meanwhile is not to be asked of this link. */
static void
unannounce(struct worker *worker, struct bus_link *link)
{
    if (link->number == 0) return;
    link->number = 0;
    coord_link_lost(worker->coord, &link->link);
}

/* Who has called has proved itself, or is gone. */
void
bus_end_greeting(struct worker *worker, struct bus_link *link)
{
    if (!link->is_greeting) return;
    link->is_greeting = false;
    worker->bus->greeting_count--;
}

void
bus_dial_later(struct worker *worker, struct bus_dial *dial, bool was_good)
{
    int64_t backoff_ms = was_good ? 0 : dial->backoff_ms;

    dial->link = NULL;
    if (backoff_ms < BUS_BACKOFF_MS) backoff_ms = BUS_BACKOFF_MS;
    dial->next_ms = worker->env->now_ms + backoff_ms;
    dial->backoff_ms = backoff_ms * 2;
    if (dial->backoff_ms > BUS_BACKOFF_MAX_MS)
        dial->backoff_ms = BUS_BACKOFF_MAX_MS;
    if (dial->next_ms < worker->bus->wake_ms)
        worker->bus->wake_ms = dial->next_ms;
}

static void
redial(struct worker *worker, struct bus_dial *dial,
       const struct bus_link *link)
{
    int64_t now_ms = worker->env->now_ms;

    if (dial->link != link) return;
    if (link->open_ms == 0)
        dial_fault_note_link(&dial->fault, link, now_ms);
    else
        dial->fault = (struct dial_fault){.has_worked = true};
    bus_dial_later(worker, dial,
                   link->open_ms > 0 &&
                       now_ms - link->open_ms > BUS_BACKOFF_MAX_MS);
}

/* Everybody forgets it; the loop still has it. */
static void
lose(struct worker *worker, struct bus_link *link)
{
    if (link->is_lost) return;
    link->is_lost = true;
    bus_end_greeting(worker, link);
    unannounce(worker, link);
    if (link->is_counted) {
        ring_enter(worker);
        members_unlinked(worker->node->ring->members, &link->link.peer,
                         &link->link.peer_life);
        ring_leave(worker);
    }
    if (link->peer != NULL) {
        if (link->peer->answered == link) link->peer->answered = NULL;
        if (link->peer->moved_link == link) link->peer->moved_link = NULL;
        if (link->peer->sets_link == link) link->peer->sets_link = NULL;
        redial(worker, &link->peer->dial, link);
        if (link->open_ms > 0 && !link->is_surplus && !link->is_tentative) {
            atomic_fetch_add(&worker->node->ring->failures.links_lost, 1);
            if (!link->is_silent)
                hub_note_reset(worker->node->shared.hub, link->peer->number,
                               worker->env->now_ms);
            monitor_gaps(worker)->of[link->peer->number] = true;
            ring_unreachable(worker, link->peer);
        }
    }
    if (link->seed != NULL) redial(worker, &link->seed->dial, link);
}

void
bus_link_free(struct worker *worker, struct bus_link *link)
{
    lose(worker, link);
    if (link->prev != NULL) link->prev->next = link->next;
    if (link->prev == NULL) worker->bus->links = link->next;
    if (link->next != NULL) link->next->prev = link->prev;
    link_deinit(&link->link);
    mem_free(link);
}

/* ---- refusals ---- */

/* A seed is this node itself, as it has proved. */
static void
note_own_seed(struct worker *worker, struct bus_link *link)
{
    struct ring *ring = worker->node->ring;

    if (link->seed == NULL || link->link.was_refused_by_peer) return;
    link->seed->is_self = true;
    ring_enter(worker);
    members_seed_is_self(ring->members,
                         (uint32_t)(link->seed - worker->bus->seeds));
    ring_leave(worker);
}

static void
be_twin(struct worker *worker, const struct bus_link *link)
{
    ring_enter(worker);
    members_be_twin(worker->node->ring->members, link->address);
    ring_leave(worker);
}

/* Its peer was one of two, and ends. */
static void
note_yielded(struct worker *worker, const struct link *link)
{
    int64_t heard_ms = link->peer_wall_ms + link->skew_ms - link->own_wall_ms;

    ring_enter(worker);
    members_yielded(worker->node->ring->members, &link->peer, &link->peer_life,
                    heard_ms);
    ring_leave(worker);
}

static void
on_refused(struct worker *worker, struct bus_link *link)
{
    const struct link *base = &link->link;

    if (base->refusal == LINK_REFUSED_YIELDS) {
        if (!base->was_refused_by_peer) return; /* this node has said so */
        if (link->open_ms > 0) note_yielded(worker, base);
    }

    if (base->refusal == LINK_REFUSED_SELF &&
        node_life_compare(&base->peer_life, &base->ring->life) == 0) {
        if (base->is_caller) note_own_seed(worker, link);
        return;
    }
    /* A partition times out every handshake. link_mistakes.c reports it. */
    if (base->refusal != LINK_REFUSED_TIME)
        ring_log_refusal(worker->node->ring, link);
    atomic_fetch_add(&worker->node->ring->failures.refusals, 1);
    /* whoever has not proved itself may say what it likes */
    if (base->refusal == LINK_REFUSED_TWIN && base->was_refused_by_peer &&
        link->open_ms > 0) {
        be_twin(worker, link);
    }
}

/* After anything that may have broken it or written to it. */
void
bus_look_at(struct worker *worker, struct bus_link *link)
{
    if (link->link.state == LINK_BROKEN) {
        if (!link->is_lost) {
            if (link->link.refusal != LINK_REFUSED_NONE)
                on_refused(worker, link);
            lose(worker, link);
            bus_wake(worker, &link->link);
        }
    } else if (link_unsent(&link->link) > 0) {
        bus_wake(worker, &link->link);
    }
}

void
bus_break(struct worker *worker, struct bus_link *link, const char *reason)
{
    if (link->link.state != LINK_BROKEN) link_break(&link->link, reason);
    bus_look_at(worker, link);
}

void
bus_wake(struct worker *worker, struct link *link)
{
    const struct node_effects *effects = &worker->node->effects;

    effects->bus_wake(effects->self, worker->index, link);
}

/* ---- writing ---- */

void
bus_write(struct worker *worker, struct bus_link *link,
          const struct frame *frame, bool is_asking)
{
    struct cmd_env *env = worker->env;
    struct frame copy = *frame;
    size_t place = link_begin(&link->link, &copy, env->wall_ms);

    buf_must_add(&link->link.out, frame->payload.data, frame->payload.size);
    link_end(&link->link, place, is_asking, env->now_ms);
    bus_wake(worker, &link->link);
}

/*
 * Two nodes have dialled each other; both talk over what the one with the
 * lesser id has dialled, as far as it came to this worker: one connection is
 * read and written with half the system calls that two want.
 */
static struct bus_link *
common_link(const struct bus_peer *peer)
{
    struct bus_link *link = peer->answered;

    if (!peer->is_lesser || !bus_is_open(link) || link->is_silent ||
        link->number != peer->number)
        return NULL;
    return link;
}

struct link *
bus_data_link(const struct bus_peer *peer)
{
    struct bus_link *link = common_link(peer);

    if (link == NULL) link = peer->dial.link;
    if (!bus_is_open(link) || link->number != peer->number ||
        link->peer_close != CLOSE_NONE)
        return NULL;
    return &link->link;
}

struct link *
bus_link_to(struct worker *worker, uint32_t number)
{
    struct bus_peer *peer =
        number < RING_NUMBERS ? worker->bus->by_number[number] : NULL;
    struct link *link;

    if (peer == NULL) return NULL;
    link = bus_data_link(peer);
    if (link != NULL) return link;
    if (!peer->is_wanted) {
        peer->is_wanted = true;
        worker->bus->wake_ms = worker->env->now_ms; /* dial in this turn */
    }
    return NULL;
}

/* ---- opening ---- */

static void
refuse_twin(struct worker *worker, struct bus_link *link,
            enum link_refusal refusal)
{
    const struct node_id *id = &link->link.peer;
    char hex[NODE_ID_HEX], reason[LINK_REASON_MAX + 1];
    struct member_view view;
    bool is_known;

    node_id_hex(id, hex);
    ring_enter(worker);
    is_known = members_find(worker->node->ring->members, id, &view);
    (void)snprintf(reason, sizeof(reason),
                   "%s (a copied data directory?): %s, at %.80s:%u",
                   link_refusal_text(refusal), hex,
                   is_known ? view.facts->host : "?",
                   is_known ? view.facts->bus_port : 0u);
    ring_leave(worker);
    link_refuse(&link->link, refusal, reason, worker->env->wall_ms);
    bus_look_at(worker, link);
}

/* Its peer has this node's own id. */
static void
meet_twin(struct worker *worker, struct bus_link *link)
{
    struct members *members = worker->node->ring->members;
    bool yields;

    link->is_surplus = true;
    ring_enter(worker);
    yields = members_meet_own(members, &link->link.peer_life,
                              link->link.peer_started_ms -
                                  link->link.ring->started_ms,
                              link->address);
    ring_leave(worker);
    if (yields)
        bus_break(worker, link, "another node has this id");
    else
        refuse_twin(worker, link, LINK_REFUSED_SELF);
}

bool
bus_meet(struct worker *worker, struct bus_link *link)
{
    struct ring *ring = worker->node->ring;
    struct cmd_env *env = worker->env;
    enum member_meeting meeting;
    uint64_t ping;

    if (node_id_equal(&link->link.peer, &ring->link.self)) {
        meet_twin(worker, link);
        return false;
    }
    ring_enter(worker);
    meeting =
        members_meet(ring->members, &link->link.peer, &link->link.peer_life,
                     link->link.peer_started_ms, link->made_ms, env->now_ms,
                     &link->is_counted, &ping);
    ring_leave(worker);
    if (meeting == MEMBER_WELCOME) {
        if (ping == 0) return true;
        link_ping(&link->link, ping, env->now_ms, env->wall_ms);
        bus_wake(worker, &link->link);
        return true;
    }
    /* says nothing of the one that we have dialled there */
    link->is_surplus = link->peer == NULL || link->peer->dial.link != link;
    if (meeting == MEMBER_TWIN)
        refuse_twin(worker, link, LINK_REFUSED_TWIN);
    else
        bus_break(worker, link, "another process with this node id is known");
    return false;
}

void
bus_announce(struct worker *worker, struct bus_link *link)
{
    static const struct frame ready = {.type = FRAME_READY};
    const struct bus_peer *peer = link->peer;
    bool is_caller = link->link.is_caller;
    bool is_one_of_us =
        worker->bus->is_active &&
        (is_caller ? link->is_ready : worker->node->ring->time.is_ready);
    uint32_t number =
        is_one_of_us && peer != NULL && !peer->is_gone ? peer->number : 0;

    if (number == link->number) return;
    if (peer != NULL && peer->is_gone) {
        /* A node that has left still has requests of its clients in flight. */
        if (link->removed_ms == 0) link->removed_ms = worker->env->now_ms;
        if (worker->env->now_ms < link->removed_ms + BUS_DEAD_MS) return;
    }
    unannounce(worker, link);
    link->number = number;
    if (number == 0) return;
    coord_link_open(worker->coord, &link->link, number);
    if (!is_caller) bus_write(worker, link, &ready, false);
}
