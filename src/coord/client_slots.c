/*
 * Bits are set lazily and never cleared singly: the filter is rebuilt after
 * NOTED_MAX commands. A command whose keys may change matches every slot until
 * then.
 */
#include "coord/client_slots.h"

#include "base/memory.h"
#include "coord/batch_state.h"

enum {
#ifdef KULA_CHECKED
    SHORT = 1, /* the simulator's pipelines are short */
#else
    SHORT = 32, /* a shorter queue is as quick to walk */
#endif
    NOTED_MAX = 2048, /* twice a client's limit of ops */
};

struct client_slots {
    const struct op *last; /* the last op noted, or NULL */
    uint32_t noted;
    bool is_wide; /* an op may concern any slot */
    uint64_t slots[SLOT_COUNT / 64];
};

static void
note_slot(struct client_slots *queue, uint32_t slot)
{
    queue->slots[slot / 64] |= UINT64_C(1) << slot % 64;
}

static void
note_new(struct client_slots *queue, const struct client *client,
         const struct op *own)
{
    const struct op *op = queue->last != NULL ? queue->last->next : client->ops;

    for (; op != NULL && op != own; op = op->next) {
        uint32_t i;

        queue->last = op;
        queue->noted += op->command_count;
        if (op->is_pipeline) {
            for (i = 0; i < op->command_count; i++)
                note_slot(queue, pipeline_items(op)[i].slot);
        } else if (!op_has_fixed_slots(op)) {
            queue->is_wide = true;
            continue;
        }
        for (i = 0; i < op->touched_count; i++)
            note_slot(queue, op->touched[i].slot);
    }
}

bool
client_slots_may_have(struct client *client, uint32_t slot,
                      const struct op *own)
{
    struct client_slots *queue = client->op_slots;

    if (client->op_count < SHORT) return client->op_count > 0;
    if (queue == NULL) {
        queue = client->op_slots = mem_must_zero(sizeof(*queue));
    } else if (queue->noted >= NOTED_MAX) {
        memset(queue, 0, sizeof(*queue));
    }
    note_new(queue, client, own);
    return queue->is_wide || (queue->slots[slot / 64] >> slot % 64 & 1);
}

bool
client_slots_add(struct client *client, uint32_t slot)
{
    bool may_have = client_slots_may_have(client, slot, NULL);

    if (client->op_slots != NULL) {
        note_slot(client->op_slots, slot);
        client->op_slots->noted++;
    }
    return may_have;
}

void
client_slots_leave(struct client *client, const struct op *op)
{
    struct client_slots *queue = client->op_slots;

    if (queue == NULL) return;
    if (queue->last == op) queue->last = NULL;
    if (client->ops != NULL) return;
    mem_free(queue);
    client->op_slots = NULL;
}
