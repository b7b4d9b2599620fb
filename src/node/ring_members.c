/*
 * Hosts the membership state machine. Any worker steps it, under the ring lock.
 * What it sends goes over that worker's links, or by letter to worker 0.
 */
#include "node/inside.h"

#include "base/memory.h"
#include "node/links/features.h"
#include "node/services/settings/primaries.h"
#include "node/stop.h"

#include <string.h>

/* A ring of one that has a key does not give itself up, nor does who has no
 * ring yet, and keys from its log, join one. Under the lock, before whatever
 * may lead to that. */
static void
note_first_write(struct ring *ring)
{
    if (ring->has_wrote) return;
    if (!atomic_load(&ring->view->is_alone) &&
        members_has_ring(ring->members)) {
        return;
    }
    if (ring_key_count(ring) == 0) return;
    ring->has_wrote = true;
    members_wrote(ring->members);
}

void
ring_member_frame(struct worker *worker, struct bus_link *link,
                  const struct frame *frame)
{
    struct ring *ring = worker->node->ring;
    bool has_others =
        ring_view_map(ring->view) != NULL && !ring->view->is_alone;

    /* An empty one-node ring may still yield to an older ring that it meets. */
    if (!features_admit(worker, link,
                        !has_others && frame->type != FRAME_CLAIM &&
                            link->number == 0))
        return;
    if (link->peer != NULL) {
        if (frame->type == FRAME_GOSSIP || frame->type == FRAME_GOSSIP_ANSWER)
            link->peer->gossip_ms = worker->env->now_ms;
        if (!link->peer->is_up) worker->bus->wake_ms = worker->env->now_ms;
    }
    ring_enter(worker);
    worker->node->ring->answering = link;
    note_first_write(ring);
    members_frame(ring->members, &link->link.peer, frame, worker->env->now_ms,
                  worker->env->wall_ms);
    ring_leave(worker);
}

static void
write_letter(struct ring *ring, const struct node_id *to,
             const struct frame *frame)
{
    struct ring_letter *letter;

    if (ring->letter_count == RING_LETTERS_MAX) return; /* may be lost */
    letter = mem_must_zero(sizeof(*letter));
    letter->to = *to;
    bus_keep(&letter->kept, frame);
    if (ring->last_letter != NULL) ring->last_letter->next = letter;
    if (ring->last_letter == NULL) ring->letters = letter;
    ring->last_letter = letter;
    ring->letter_count++;
}

static void
letter_free(struct ring_letter *letter)
{
    buf_deinit(&letter->kept.payload);
    mem_free(letter);
}

void
ring_members_send_letters(struct worker *worker)
{
    struct ring *ring = worker->node->ring;
    struct ring_letter *letter;

    /* This runs in every turn. The writer of a letter rouses this worker. */
    if (LIKELY(ring->letter_count == 0)) return;
    ring_enter(worker);
    letter = ring->letters;
    ring->letters = ring->last_letter = NULL;
    ring->letter_count = 0;
    ring_leave(worker);
    while (letter != NULL) {
        struct ring_letter *next = letter->next;
        struct frame frame = {.type = letter->kept.type,
                              .request_id = letter->kept.request_id,
                              .payload = buf_bytes(&letter->kept.payload)};

        if (frame.type != 0) (void)bus_send(worker, &letter->to, 0, &frame);
        letter_free(letter);
        letter = next;
    }
}

static void
member_send(void *self, const struct node_id *to, uint32_t seed,
            const struct frame *frame)
{
    struct ring *ring = self;
    struct worker *worker = ring->running;
    struct bus_link *link = ring->answering;

    if (worker == NULL) return; /* while members_new runs */
    if (to != NULL && bus_is_open(link) &&
        node_id_equal(&link->link.peer, to)) {
        bus_write(worker, link, frame, false);
        return;
    }
    if (bus_send(worker, to, seed, frame) || worker->index == 0) return;
    if (to != NULL) write_letter(ring, to, frame);
}

static void
member_changed(void *self)
{
    struct ring *ring = self;

    atomic_store(&ring->is_changed, true);
}

static bool
member_save(void *self, struct bytes bytes)
{
    const struct node_effects *effects = &((struct ring *)self)->node->effects;

    return effects->save(effects->self, NODE_FILE_MEMBERS, bytes);
}

static void
member_save_later(void *self, struct bytes bytes)
{
    const struct node_effects *effects = &((struct ring *)self)->node->effects;

    effects->save_members_later(effects->self, bytes);
}

static void
member_log(void *self, const char *line)
{
    ring_log(self, line);
}

/* Nobody talks to this node about keys before it has heard this. */
static void
member_was_down(void *self)
{
    struct ring *ring = self;
    struct member_view view;

    if (atomic_load(&ring->view->is_alone)) return;
    if (members_find(ring->members, &ring->link.self, &view) &&
        view.facts->phase == MEMBER_NORMAL)
        members_set_phase(ring->members, MEMBER_RETURNING);
}

void
ring_members_start(struct ring *ring, const struct node_config *node_config)
{
    const struct member_config *config = &node_config->ring->member;
    struct member_effects effects = {
        member_send,
        member_changed,
        member_save,
        member_log,
        member_was_down,
        ring,
        node_config->effects.save_members_later != NULL ? member_save_later
                                                        : NULL};
    uint32_t i;

    ring->seed_count = config->seed_count;
    for (i = 0; i < config->seed_count; i++) {
        memcpy(ring->seeds[i].host, config->seeds[i].host,
               sizeof(ring->seeds[i].host));
        ring->seeds[i].port = config->seeds[i].port;
    }
    ring->replicas = config->replicas;
    ring->members = members_new(config, &effects, node_config->ring->now_ms,
                                node_config->store.wall_ms);
    ring->is_first_run = !members_has_ring(ring->members);
    ring->link.life = members_life(ring->members);
    ring->link.started_ms = node_config->ring->now_ms;
}

void
ring_members_end(struct ring *ring)
{
    members_free(ring->members);
    while (ring->letters != NULL) {
        struct ring_letter *next = ring->letters->next;

        letter_free(ring->letters);
        ring->letters = next;
    }
}

void
ring_members_tick(struct worker *worker)
{
    struct ring *ring = worker->node->ring;
    bool is_removed;

    ring_enter(worker);
    note_first_write(ring);
    /* A node that yields must do so before it is ready: clients would stay. */
    if (ring_view_health(ring->view, ring->view->self) &
        (PEER_RETURNING | PEER_JOINING))
        primaries_apply(ring);
    members_tick(ring->members, worker->env->now_ms, worker->env->wall_ms);
    is_removed = members_self_is_removed(ring->members);
    ring_leave(worker);
    if (is_removed) stop_removed(worker);
}
