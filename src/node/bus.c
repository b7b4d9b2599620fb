/*
 * The links of one worker: opening, frames in, silence, losing.
 *
 *   frame type   16 .. 31   coord/ of this worker
 *                32 .. 47   the replica sets, and eviction
 *                48 .. 63   members, under the ring's lock
 *
 * coord/ knows a link from the moment that it is open, its peer has a number
 * and, where we have dialled, has said READY (bus_announce), until it is lost.
 * A link is lost when it breaks, for whatever reason; it is freed when the loop
 * says that its connection is gone.
 *
 * A link that breaks, or owes a sign of life for LINK_SILENT_MS, makes its peer
 * unreachable for the whole node at once. Worker 0's own link makes it
 * reachable again, by something that was heard on it since.
 */
#include "node/inside.h"

#include "base/memory.h"
#include "coord/coord.h"
#include "node/busy.h"
#include "node/feature.h"
#include "node/sets_host.h"

#include <stdio.h>
#include <string.h>

static struct bus_link *
of_link(struct link *link)
{
    return (struct bus_link *)(void *)link;
}

_Static_assert(offsetof(struct bus_link, link) == 0, "see of_link");

/* ---- life ---- */

static void
copy_address(char to[BUS_ADDRESS_MAX], const char *from)
{
    size_t size = strlen(from);

    if (size >= BUS_ADDRESS_MAX) size = BUS_ADDRESS_MAX - 1;
    memcpy(to, from, size);
    to[size] = '\0';
}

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
    copy_address(link->address, address);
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
static void
end_greeting(struct worker *worker, struct bus_link *link)
{
    if (!link->is_greeting) return;
    link->is_greeting = false;
    worker->bus->greeting_count--;
}

/* Everybody forgets it; the loop still has it. */
static void
lose(struct worker *worker, struct bus_link *link)
{
    bool was_good = link->open_ms > 0 &&
                    worker->env->now_ms - link->open_ms > BUS_BACKOFF_MAX_MS;

    if (link->is_lost) return;
    link->is_lost = true;
    end_greeting(worker, link);
    unannounce(worker, link);
    if (link->is_counted) {
        ring_enter(worker, NULL);
        members_unlinked(worker->node->ring->members, &link->link.peer,
                         &link->link.peer_life);
        ring_leave(worker);
    }
    if (link->peer != NULL) {
        if (link->peer->answered == link) link->peer->answered = NULL;
        if (link->peer->sets_link == link) link->peer->sets_link = NULL;
        if (link->peer->dial.link == link)
            bus_dial_later(worker, &link->peer->dial, was_good);
        if (link->open_ms > 0 && !link->is_surplus && !link->is_tentative) {
            atomic_fetch_add(&worker->node->ring->links_lost, 1);
            ring_unreachable(worker, link->peer);
        }
    }
    if (link->seed != NULL && link->seed->dial.link == link)
        bus_dial_later(worker, &link->seed->dial, was_good);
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
    ring_enter(worker, NULL);
    members_seed_is_self(ring->members,
                         (uint32_t)(link->seed - worker->bus->seeds));
    ring_leave(worker);
}

static void
be_twin(struct worker *worker, const struct bus_link *link)
{
    ring_enter(worker, NULL);
    members_be_twin(worker->node->ring->members, link->address);
    ring_leave(worker);
}

/* Its peer was one of two, and ends. */
static void
note_yielded(struct worker *worker, const struct link *link)
{
    ring_enter(worker, NULL);
    members_yielded(worker->node->ring->members, &link->peer, &link->peer_life,
                    link->peer_wall_ms);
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
    ring_log_refusal(worker->node->ring, link);
    atomic_fetch_add(&worker->node->ring->refusals, 1);
    /* whoever has not proved itself may say what it likes */
    if (base->refusal == LINK_REFUSED_TWIN && base->was_refused_by_peer &&
        link->open_ms > 0) {
        be_twin(worker, link);
    }
}

/* After anything that may have broken it or written to it. */
static void
look_at(struct worker *worker, struct bus_link *link)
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
    look_at(worker, link);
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
    ring_enter(worker, NULL);
    is_known = members_find(worker->node->ring->members, id, &view);
    (void)snprintf(reason, sizeof(reason),
                   "%s (a copied data directory?): %s, at %.80s:%u",
                   link_refusal_text(refusal), hex,
                   is_known ? view.facts->host : "?",
                   is_known ? view.facts->bus_port : 0u);
    ring_leave(worker);
    link_refuse(&link->link, refusal, reason, worker->env->wall_ms);
    look_at(worker, link);
}

/* Its peer has this node's own id. */
static void
meet_twin(struct worker *worker, struct bus_link *link)
{
    struct members *members = worker->node->ring->members;
    bool yields;

    link->is_surplus = true;
    ring_enter(worker, NULL);
    yields = members_meet_own(members, &link->link.peer_life, link->address);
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
    ring_enter(worker, NULL);
    meeting =
        members_meet(ring->members, &link->link.peer, &link->link.peer_life,
                     link->made_ms, env->now_ms, &link->is_counted, &ping);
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
        worker->bus->is_active && (link->is_ready || !is_caller);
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

static void
be_ready(struct worker *worker, struct bus_link *link)
{
    if (!link->link.is_caller || link->is_lost) return;
    link->is_ready = true;
    bus_announce(worker, link);
    worker->bus->wake_ms = worker->env->now_ms; /* to be judged at once */
}

/* A seed has answered. False: its member has a link already. */
static bool
take_seed(struct worker *worker, struct bus_link *link)
{
    struct bus_seed *seed = link->seed;
    struct bus_peer *peer = bus_find(worker->bus, &link->link.peer);
    struct bus_link *other;

    seed->is_known = true;
    seed->id = link->link.peer;
    if (peer == NULL) return true; /* until the members know it */
    other = peer->dial.link;
    bus_dial_later(worker, &seed->dial, true);
    if (bus_is_open(other)) {
        bus_send_kept(worker, other, &seed->dial.kept);
        link->is_surplus = true;
        bus_break(worker, link, "linked already");
        return false;
    }
    peer->dial.link = link;
    link->peer = peer;
    if (other != NULL) {
        other->is_surplus = true;
        bus_break(worker, other, "linked already");
    }
    return true;
}

static void
on_open(void *self, struct link *base)
{
    struct worker *worker = self;
    struct bus_link *link = of_link(base);

    link->open_ms = worker->env->now_ms;
    end_greeting(worker, link);
    if (!bus_meet(worker, link)) return;
    if (link->seed != NULL && !take_seed(worker, link)) return;
    feature_announce(worker, link);
    if (link->seed != NULL) {
        bus_send_kept(worker, link, &link->seed->dial.kept);
    } else if (!base->is_caller) {
        link->peer = bus_find(worker->bus, &base->peer);
        link->is_tentative = true;
    }
    bus_announce(worker, link);
    if ((link->peer == NULL || link->peer->number == 0) &&
        !inside_is_reading(worker)) {
        ring_exchange(worker, link, &base->peer);
    }
    if (link->peer != NULL && base->is_caller)
        bus_send_kept(worker, link, &link->peer->dial.kept);
    if (link->peer != NULL && !base->is_caller) {
        atomic_fetch_add(&worker->node->ring->calls[link->peer->number], 1);
        ring_raise(worker);
    }
    worker->bus->wake_ms = worker->env->now_ms;
}

/* ---- frames ---- */

/* Nobody takes this node for one that is there: it only asks. Of the ring's
 * news it hears once it can answer. */
static void
on_frame_reading(struct worker *worker, struct bus_link *link,
                 const struct frame *frame)
{
    if (frame->type == FRAME_READY) {
        be_ready(worker, link);
    } else if ((frame->type == FRAME_REPLY || frame->type == FRAME_OUTBOX ||
                frame->type == FRAME_MONITOR) &&
               link->number != 0) {
        coord_frame(worker->coord, &link->link, frame);
    }
}

static void
on_frame(void *self, struct link *base, const struct frame *frame)
{
    struct worker *worker = self;
    struct bus_link *link = of_link(base);

    if (UNLIKELY(link->is_tentative)) {
        link->is_tentative = false;
        if (link->peer != NULL) link->peer->answered = link;
    }
    if (UNLIKELY(frame->type == FRAME_FEATURES)) {
        feature_frame(worker, link, frame);
        return;
    }
    if (UNLIKELY(frame->type == FRAME_CLOSING || frame->type == FRAME_CLOSED)) {
        stop_frame(worker, link, frame->type);
        return;
    }
    if (frame->type == FRAME_SETS || frame->type == FRAME_PRIMARIES) {
        sets_host_frame(worker, link, frame);
        return;
    }
    if (UNLIKELY(inside_is_reading(worker))) {
        on_frame_reading(worker, link, frame);
        return;
    }
    if (frame->type == FRAME_BUSY) {
        busy_peer_heard(worker, base);
        return;
    }
    if (frame->type == FRAME_MAIL) {
        if (link->number != 0) blocked_read_mail(worker, frame->payload);
        return;
    }
    if (frame->type >= 48 && frame->type < 64) {
        ring_member_frame(worker, link, frame);
        return;
    }
    if (frame->type == FRAME_READY) {
        be_ready(worker, link);
        return;
    }
    if (link->number == 0) return; /* not one of ours yet, or no more */
    if (frame->type == FRAME_FEED) {
        messages_frame(worker, link, frame);
    } else if ((frame->type >= 16 && frame->type < 32) ||
               frame->type == FRAME_OUTBOX) {
        coord_frame(worker->coord, base, frame);
    } else if (frame->type == FRAME_EVICT &&
               !evict_frame(worker->node->ring, link->number, frame->payload)) {
        link_break(base, "malformed EVICT frame");
    }
}

static void
on_batch(void *self, struct link *base, const struct frame *parts,
         uint32_t count)
{
    struct worker *worker = self;

    if (of_link(base)->number != 0 && !inside_is_reading(worker))
        coord_expect(worker->coord, parts, count);
}

/* ---- events ---- */

/* The newest are in front. */
static void
break_oldest_greeting(struct worker *worker)
{
    struct bus_link *link, *oldest = NULL;

    for (link = worker->bus->links; link != NULL; link = link->next)
        if (link->is_greeting) oldest = link;
    ASSERT(oldest != NULL);
    bus_break(worker, oldest, "too many unauthenticated connections");
}

struct link *
worker_bus_accept(struct worker *worker, const char *address, bool is_loopback)
{
    struct ring *ring = worker->node->ring;
    struct bus_link *link;

    if (ring == NULL || atomic_load(&ring->is_twin)) return NULL;
    if (inside_is_reading(worker)) return NULL;
    if (ring->link.secret_bytes == 0 && !is_loopback) return NULL;
    /* members prove themselves at once: strangers are not to keep them out */
    if (worker->bus->greeting_count == BUS_GREETINGS_MAX)
        break_oldest_greeting(worker);
    link = bus_link_new(worker, false, NULL, address);
    link->is_greeting = true;
    worker->bus->greeting_count++;
    return &link->link;
}

void
worker_bus_connected(struct worker *worker, struct link *link)
{
    of_link(link)->made_ms = worker->env->now_ms; /* nobody knew its nonce */
    if (link->state != LINK_BROKEN)
        link_start(link, worker->env->now_ms, worker->env->wall_ms);
    look_at(worker, of_link(link));
}

/* The PONG that members have asked for. */
static void
note_pong(struct worker *worker, struct bus_link *link)
{
    struct link *base = &link->link;

    if (!(base->ponged_id & LINK_PING_OWN)) return;
    ring_enter(worker, NULL);
    members_shown(worker->node->ring->members, &base->peer, &base->peer_life,
                  base->ponged_id);
    ring_leave(worker);
    base->ponged_id = 0;
}

/* What is heard on worker 0's own link ends the doubt that another raised. */
static void
note_heard(struct worker *worker, const struct bus_link *link)
{
    struct bus_peer *peer = link->peer;

    if (peer == NULL || peer->is_up || peer->dial.link != link) return;
    peer->is_doubted = false;
    worker->bus->wake_ms = worker->env->now_ms; /* to be judged at once */
}

/* On a slow link, PINGs and answers wait behind a set's entries. If that broke
 * the link, the same entries would start again on the next one. So part of a
 * frame is a sign of life, and earns the sender one. */
static void
note_progress(struct worker *worker, struct link *link, int64_t before_ms)
{
    enum { EVERY_MS = LINK_PING_MS / 2 };
    struct frame frame = {.type = FRAME_PROGRESS};
    int64_t now_ms = worker->env->now_ms;
    size_t place;

    if (link->patient_ms < now_ms) link->patient_ms = now_ms;
    if (before_ms / EVERY_MS == now_ms / EVERY_MS) return;
    place = link_begin(link, &frame, worker->env->wall_ms);
    link_end(link, place, false, now_ms);
}

void
worker_bus_input(struct worker *worker, struct link *link, struct bytes bytes)
{
    struct link_events events = {on_open, on_frame, on_batch, worker};
    struct cmd_env *env = worker->env;
    uint64_t signs = link->signs;
    int64_t heard_ms = link->heard_ms;

    link_input(link, &events, bytes, env->now_ms, env->wall_ms);
    if (link->in.used > 0 && link->state == LINK_OPEN)
        note_progress(worker, link, heard_ms);
    note_pong(worker, of_link(link));
    look_at(worker, of_link(link));
    if (link->signs == signs) return;
    if (worker->index == 0) note_heard(worker, of_link(link));
}

void
worker_bus_closed(struct worker *worker, struct link *link)
{
    bus_link_free(worker, of_link(link));
}

/* ---- time ---- */

/* Who has just returned would else be taken for what it was before. */
static bool
is_known(struct worker *worker, const struct link *link)
{
    struct ring *ring = worker->node->ring;
    bool is;

    ring_enter(worker, NULL);
    is = members_knows(ring->members, &link->peer, &link->peer_life);
    ring_leave(worker);
    return is && !atomic_load(&ring->is_changed); /* and replica->health too */
}

/* Worker 0: its own link to this peer says how things are. Before anything
 * about keys is said over a new link, each side hears what the other thinks of
 * it. */
static void
judge(struct worker *worker, struct bus_peer *peer)
{
    const struct replica *replica = worker->node->ring->replica;
    struct bus_link *link = peer->dial.link;
    bool is_set;

    if (peer->number == 0) return;
    is_set = (replica_health(replica, peer->number) & PEER_REACHABLE) != 0;
    if (!is_set && peer->is_up) { /* another link spoke: ask this one */
        peer->is_up = false;
        peer->is_doubted = true;
        if (bus_is_open(link)) {
            struct frame ping = {.type = FRAME_PING};

            bus_write(worker, link, &ping, true);
        }
    }
    if (is_set || peer->is_gone || !bus_is_open(link) || link->number == 0 ||
        link->is_silent || link->peer_close != CLOSE_NONE) {
        return;
    }
    if (peer->is_doubted) return;
    if ((replica_health(replica, peer->number) & PEER_DOWN) ||
        peer->gossip_ms < link->open_ms) {
        ring_exchange(worker, link, &peer->id);
        return;
    }
    if (!is_known(worker, &link->link)) return; /* it follows the gossip */
    peer->is_up = true;
    ring_reachable(worker, peer);
}

static void
check_silence(struct worker *worker, struct bus_link *link)
{
    int64_t silent_ms = link_silence_ms(&link->link, worker->env->now_ms);
    int64_t limit_ms = LINK_SILENT_MS + link->link.grace_ms;

    if (silent_ms < limit_ms) {
        int64_t then_ms = worker->env->now_ms + limit_ms - silent_ms;

        link->is_silent = false;
        if (silent_ms > 0 && then_ms < worker->bus->wake_ms)
            worker->bus->wake_ms = then_ms;
        return;
    }
    if (!link->is_silent && link->peer != NULL)
        ring_unreachable(worker, link->peer);
    link->is_silent = true;
    if (silent_ms >= BUS_DEAD_MS + link->link.grace_ms)
        bus_break(worker, link, "silent");
}

void
bus_check(struct worker *worker)
{
    struct bus *bus = worker->bus;
    int64_t now_ms = worker->env->now_ms, since_ms = now_ms - bus->checked_ms;
    bool was_stalled = bus->checked_ms > 0 && since_ms > BUS_STALL_MS;
    struct bus_link *link;
    uint32_t i;

    if (since_ms < BUS_CHECK_MS && now_ms < bus->wake_ms) return;
    bus->checked_ms = now_ms;
    bus->wake_ms = INT64_MAX;
    for (link = bus->links; link != NULL; link = link->next) {
        if (link->link.state == LINK_OPEN && !was_stalled)
            check_silence(worker, link);
    }
    if (worker->index == 0 && !inside_is_reading(worker)) {
        for (i = 0; i < bus->peer_count; i++)
            judge(worker, bus->peers[i]);
    }
    health_update(worker);
    bus_dial_due(worker);
}

/* Links that the removed peer dialled stay, so that it hears of its removal. */
static void
drop_removed(struct worker *worker, struct bus_link *link)
{
    bus_announce(worker, link);
    if (link->number == 0 && link->link.is_caller)
        link_break(&link->link, "the ring removed this node");
}

/* LINK_SILENT_MS suits the default timeouts. It grows in proportion if both are
 * raised, or a slow node would stop being a primary although requests may wait.
 */
static int64_t
grace_ms(const struct ring *ring)
{
    int64_t limit_ms = (int64_t)min_u64(
        (uint64_t)upkeep_setting(ring, SETTING_QUORUM_TIMEOUT_MS) * 2 / 5,
        (uint64_t)upkeep_setting(ring, SETTING_NODE_TIMEOUT_MS) * 2 / 15);

    return limit_ms > LINK_SILENT_MS ? limit_ms - LINK_SILENT_MS : 0;
}

void
bus_tick(struct worker *worker)
{
    struct cmd_env *env = worker->env;
    int64_t grace = grace_ms(worker->node->ring);
    struct bus_link *link;

    for (link = worker->bus->links; link != NULL; link = link->next) {
        if (link->link.state == LINK_BROKEN) continue;
        link->link.grace_ms = grace;
        link_tick(&link->link, env->now_ms, env->wall_ms);
        if (bus_is_open(link) && link->peer != NULL && link->peer->is_gone)
            drop_removed(worker, link);
        look_at(worker, link);
    }
    if (inside_is_reading(worker))
        health_update(worker); /* bus_check may not run meanwhile */
    else if (worker->index == 0)
        discovery_tick(worker);
}

/* coord/ may have broken a link since the last look. */
void
bus_turn_end(struct worker *worker)
{
    for (struct bus_link *link = worker->bus->links; link != NULL;
         link = link->next) {
        if (link->link.state == LINK_BROKEN && !link->is_lost)
            look_at(worker, link);
    }
}
