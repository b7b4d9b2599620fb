/*
 * KULA.SAFETOSTOP: would every key keep its quorums, and every acknowledged
 * write its copies, if this node stopped now? The answer reserves nothing, and
 * uses the ring's R, W and scope.
 */
#include "node/control.h"
#include "node/inside.h"
#include "repair/held.h"
#include "replica/datacenters.h"
#include "replica/give.h"

#include <inttypes.h>
#include <stdio.h>

enum { REASONS_MAX = 8, REASON_BYTES = 160 };

struct reasons {
    char texts[REASONS_MAX][REASON_BYTES];
    uint32_t count;
};

static void
add(struct reasons *reasons, uint64_t amount, const char *text)
{
    if (amount == 0 || reasons->count == REASONS_MAX) return;
    (void)snprintf(reasons->texts[reasons->count++], REASON_BYTES,
                   "%" PRIu64 " %s", amount, text);
}

static bool
is_serving(const struct ring *ring, uint32_t number)
{
    return keeper_may_inherit(ring->replica, number) &&
           health_is_linked(ring, number);
}

/* Return true if the other owners can read, write and elect a primary. Sets
 * *absent to an owner that does not serve, if there is one. */
static bool
keeps_quorum(const struct ring *ring, const struct ring_list *list,
             uint32_t *absent)
{
    const struct replica *replica = ring->replica;
    uint32_t w = replica_w(replica, list), r = replica_r(replica, list);
    uint32_t serving = 0, others, i;

    for (i = 0; i < list->count; i++) {
        if (list->owners[i] == replica->self) continue;
        if (is_serving(ring, list->owners[i]))
            serving |= 1u << i;
        else
            *absent = list->owners[i];
    }
    others = (uint32_t)__builtin_popcount(serving);
    if (others < w || others < r) return false;
    if (atomic_load(&replica->scope) == SCOPE_EACH &&
        replica_each_lacking(replica, list, r > w ? r : w, serving) != 0)
        return false;
    return !atomic_load(&replica->is_strict) ||
           others >= replica_overlap(list->count, w);
}

static void
check_slots(const struct ring *ring, const struct ring_map *map,
            struct reasons *reasons)
{
    uint32_t self = ring->replica->self, absent = RING_NOBODY;
    uint32_t lost = 0, moving = 0, slot;
    char text[128] =
        "slots would lose their quorum: they have too few other owners";

    for (slot = 0; slot < ring_map_slot_count(map); slot++) {
        const struct ring_list *list = ring_map_list(map, slot);
        bool is_owner = ring_list_owns(list, self);

        lost += is_owner && !keeps_quorum(ring, list, &absent);
        moving +=
            is_owner ? list->pending != RING_NOBODY : list->pending == self;
    }
    if (absent != RING_NOBODY)
        (void)snprintf(text, sizeof(text),
                       "slots would lose their quorum: node %u is unreachable, "
                       "stopping or still catching up",
                       absent);
    add(reasons, lost, text);
    add(reasons, moving, "slots of this node are moving to a new owner");
}

void
control_safetostop(struct cmd_call *call)
{
    const struct ring *ring = inside_worker(call)->node->ring;
    const struct ring_map *map = replica_map(ring->replica);
    struct reasons reasons = {0};
    uint32_t i;

    if (call->arg_count != 1) {
        reply_error(call->reply, "ERR KULA.SAFETOSTOP takes no arguments");
        return;
    }
    if (map == NULL) {
        reasons = (struct reasons){{"this node is still starting"}, 1};
    } else {
        check_slots(ring, map, &reasons);
        add(&reasons, held_hint_count(ring->replica),
            "hints on this node are not delivered yet");
    }
    reply_map(call->reply, 2);
    reply_bulk_str(call->reply, "safe");
    reply_int(call->reply, reasons.count == 0);
    reply_bulk_str(call->reply, "reasons");
    reply_array(call->reply, reasons.count);
    for (i = 0; i < reasons.count; i++)
        reply_bulk_str(call->reply, reasons.texts[i]);
}
