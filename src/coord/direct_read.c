/*
 * Both owners are settled, and both have the asker's owner list. One of them
 * therefore has every write that was acknowledged before the read began.
 */
#include "coord/direct_read.h"

#include "bus/wire.h"
#include "coord/coord_link.h"
#include "coord/hedge.h"
#include "coord/op.h"
#include "coord/outcome.h"
#include "coord/quorum.h"
#include "replica/contested.h"

enum { VERSION_BYTES = 8 };

struct link *
direct_read_witness(const struct coord *coord, const struct cmd_call *call,
                    const struct op *op, uint32_t reader)
{
    const struct ring_list *list;
    struct link *best = NULL;
    uint32_t best_ms = 0, i;
    struct quorum quorum;

    if (op->touched_count != 1 || !op_has_fixed_slots(op) ||
        op_has(op, OP_NOT_DIRECT | OP_READ_AT_PRIMARY | OP_READ_ELSEWHERE) ||
        atomic_load(&coord->env->shared->lacks_collections))
        return NULL;
    list = ring_map_list(replica_map(coord->replica), op->touched->slot);
    quorum = quorum_of_call(coord, call);
    if (replica_cut(quorum.r, list) != 2 || quorum.scope > SCOPE_ALL)
        return NULL;
    for (i = 0; i < list->count; i++) {
        uint32_t number = list->owners[i], ms;
        uint32_t health = replica_health(coord->replica, number);
        struct link *link;

        if (number == reader || number == coord->replica->self ||
            (health & (PEER_REACHABLE | PEER_RETURNING)) != PEER_REACHABLE)
            continue;
        link = coord_link_to(coord, number);
        if (link == NULL) continue;
        ms = hedge_late_ms(coord, &coord_link_of(link)->requests);
        if (best != NULL && 2 * ms >= best_ms) continue;
        best = link;
        best_ms = ms;
    }
    return best;
}

void
direct_read_ask(struct coord *coord, struct op *op, struct link *witness)
{
    const struct touched *touched = op->touched;
    struct frame frame = {
        .type = FRAME_PEEK,
        .request_id = op->id,
        .list_hash =
            ring_map_list(replica_map(coord->replica), touched->slot)->hash,
    };
    size_t place = link_begin(witness, &frame, coord_wall(coord));

    wire_put_varint(&witness->out, touched->slot);
    wire_put_u64(&witness->out, touched->hash);
    link_end(witness, place, true, coord_now(coord));
    coord->effects.wake(coord->effects.self, witness);
    op->asked[op->asked_count++] = witness;
    op_forward(op)->is_direct = true;
    hedge_asked_too(coord, &op_forward(op)->hedge,
                    &coord_link_of(witness)->requests);
}

static struct outcome
give_up(struct op *op)
{
    op_mark(op, OP_NOT_DIRECT);
    return outcome_of(op, OUTCOME_RUN_AGAIN);
}

static struct outcome
note_version(struct op *op, const char *encoded)
{
    struct op_forward *forward = op_forward(op);
    uint64_t version = bytes_little(encoded, VERSION_BYTES);

    if (!forward->has_version) {
        forward->has_version = true;
        forward->version = version;
        return outcome_none();
    }
    return version == forward->version ? outcome_of(op, OUTCOME_DONE)
                                       : give_up(op);
}

struct outcome
direct_read_reply(struct op *op, struct link *link, struct bytes text)
{
    if (!op_forward(op)->is_direct || text.size <= VERSION_BYTES) {
        link_break(link, "malformed REPLY frame");
        return outcome_of(op, OUTCOME_FAILED);
    }
    text.size -= VERSION_BYTES;
    op_set_reply(op, text);
    return note_version(op, text.data + text.size);
}

struct outcome
direct_read_answer(struct coord *coord, struct link *link,
                   const struct frame *frame)
{
    struct op *op = op_find(coord, frame->request_id);

    if (op == NULL || op->step != STEP_FORWARDED ||
        !op_forward(op)->is_direct || !op_forget_asked(op, link))
        return outcome_none();
    hedge_answered(coord, &op_forward(op)->hedge, link,
                   &coord_link_of(link)->requests);
    if (frame->payload.size != VERSION_BYTES) return give_up(op);
    return note_version(op, frame->payload.data);
}

void
direct_read_serve(struct coord *coord, struct link *link,
                  const struct frame *frame)
{
    const struct ring_map *map = replica_map(coord->replica);
    struct wire_reader reader = wire_reader(frame->payload);
    uint64_t slot = wire_varint(&reader), hash = wire_u64(&reader);
    struct frame answer = {.type = FRAME_PEEK_ANSWER,
                           .request_id = frame->request_id};
    const struct ring_list *list;
    size_t place;

    if (!wire_is_done(&reader) || slot >= coord->replica->slot_count) {
        link_break(link, "malformed PEEK frame");
        return;
    }
    list = map != NULL ? ring_map_list(map, (uint32_t)slot) : NULL;
    place = link_begin(link, &answer, coord_wall(coord));
    store_lock(coord->store, (uint32_t)slot);
    if (list != NULL && list->hash == frame->list_hash &&
        ring_list_owns(list, coord->replica->self) &&
        replica_is_settled(coord->replica, (uint32_t)slot) &&
        !contested_may_be(coord->replica, coord_wall(coord))) {
        replica_note_shown(coord->replica, (uint32_t)slot);
        wire_put_u64(&link->out,
                     store_read_version(coord->store, (uint32_t)slot, hash));
    }
    store_unlock(coord->store, (uint32_t)slot);
    link_end(link, place, false, coord_now(coord));
    coord->effects.wake(coord->effects.self, link);
}
