/*
 * Letters for this node's workers are collected during a turn and posted as one
 * message each, so that waking many clients does not fill an inbox.
 */
#include "node/services/service/mail.h"

#include "base/err.h"
#include "node/services/service/api.h"

enum { HEAD_BYTES_MAX = 2 + 10, BAG_BYTES_MAX = 64 << 20 };

/* One worker's letters to the workers of its own node. */
struct mailbag {
    struct buf letters[64];
    uint64_t filled;     /* a bit per worker */
    struct link *source; /* of the letters that are being read, or NULL */
};

static struct mailbag *
bag_of(const struct worker *worker)
{
    return worker_state(worker, SERVICE_MAIL);
}

uint16_t
mail_own_node(const struct worker *worker)
{
    const struct ring *ring = worker_ring(worker);

    return ring != NULL ? (uint16_t)ring_view(ring)->self : 0;
}

static void
put_letter(struct buf *out, uint8_t to, enum mail_kind kind,
           struct bytes payload)
{
    wire_put_u8(out, to);
    wire_put_u8(out, (uint8_t)kind);
    wire_put_bytes(out, payload);
}

static bool
send_here(struct worker *worker, uint8_t to, enum mail_kind kind,
          struct bytes payload)
{
    struct buf *letters;

    if (to == MAIL_ANY_WORKER) to = (uint8_t)worker_index(worker);
    if (to >= node_worker_count(worker_node(worker))) return false;
    letters = &bag_of(worker)->letters[to];
    if (letters->used > BAG_BYTES_MAX ||
        buf_reserve(letters, HEAD_BYTES_MAX + payload.size) != ERR_OK)
        return false;
    put_letter(letters, to, kind, payload);
    bag_of(worker)->filled |= UINT64_C(1) << to;
    return true;
}

static struct link *
usable_link(struct worker *worker, uint32_t node, size_t backlog_max)
{
    const struct ring *ring = worker_ring(worker);
    struct link *link;

    if (ring == NULL || node >= RING_NUMBERS ||
        !(ring_view_health(ring_view(ring), node) & PEER_REACHABLE))
        return NULL;
    link = bus_link_to(worker, node);
    return link != NULL && link_unsent(link) - link->handed_over < backlog_max
               ? link
               : NULL;
}

static void
send_on(struct worker *worker, struct link *link, uint8_t to,
        enum mail_kind kind, struct bytes payload)
{
    size_t place = link_begin(link, &(struct frame){.type = FRAME_MAIL},
                              worker_env(worker)->wall_ms);

    put_letter(&link->out, to, kind, payload);
    link_end(link, place, false, worker_env(worker)->now_ms);
    bus_wake(worker, link);
}

bool
mail_send(struct worker *worker, struct mail_address to, enum mail_kind kind,
          struct bytes payload)
{
    struct link *link;

    if (to.node == mail_own_node(worker))
        return send_here(worker, to.worker, kind, payload);
    /* An answer is sent only once, and matters most when clients fill the link.
     */
    link = usable_link(worker, to.node,
                       kind == MAIL_ANSWER ? LINK_OUT_HARD / 2 : LINK_OUT_SOFT);
    if (link == NULL) return false;
    send_on(worker, link, to.worker, kind, payload);
    return true;
}

void
mail_set_source(struct worker *worker, struct link *link)
{
    bag_of(worker)->source = link;
}

bool
mail_answer_directly(struct worker *worker, struct mail_address to,
                     enum mail_kind kind, struct bytes payload)
{
    struct link *link = bag_of(worker)->source;

    if (link == NULL || link->state != LINK_OPEN ||
        link_unsent(link) - link->handed_over >= LINK_OUT_HARD / 2)
        return mail_send(worker, to, kind, payload);
    send_on(worker, link, to.worker, kind, payload);
    return true;
}

void
mail_flush(struct worker *worker, struct buf *own)
{
    struct mailbag *bag = bag_of(worker);

    *own = (struct buf){0};
    while (bag->filled != 0) {
        uint32_t to = (uint32_t)__builtin_ctzll(bag->filled);
        struct buf letters = bag->letters[to];

        bag->filled &= bag->filled - 1;
        bag->letters[to] = (struct buf){0};
        if (to == worker_index(worker)) {
            *own = letters;
            continue;
        }
        worker_post_letters(worker, to, letters);
    }
}

bool
mail_next(struct worker *worker, struct wire_reader *letters,
          struct letter *letter)
{
    for (;;) {
        uint8_t to = wire_u8(letters);

        letter->kind = (enum mail_kind)wire_u8(letters);
        letter->payload = wire_bytes(letters);
        if (letters->is_bad) return false;
        if (to == worker_index(worker) || to == MAIL_ANY_WORKER) return true;
        (void)send_here(worker, to, letter->kind, letter->payload);
    }
}

bool
mail_is_waiting(const struct worker *worker)
{
    return bag_of(worker)->filled != 0;
}

static void
release(struct node *node)
{
    for (uint32_t i = 0; i < node_worker_count(node); i++) {
        for (uint32_t to = 0; to < node_worker_count(node); to++)
            buf_deinit(&bag_of(node_worker(node, i))->letters[to]);
    }
}

const struct service mail_service = {
    .id = SERVICE_MAIL,
    .worker_bytes = sizeof(struct mailbag),
    .release = release,
};
