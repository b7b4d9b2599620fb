/*
 * Bits are set lazily and never cleared singly: the filter is rebuilt after
 * NOTED_MAX commands. A multi-key command matches every slot until then.
 */
#include "coord/client_slots.h"

#include "base/memory.h"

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
    bool is_wide; /* an op names several keys or none */
    uint64_t slots[SLOT_COUNT / 64];
};

static void
note_new(struct client_slots *queue, const struct client *client)
{
    const struct op *op = queue->last != NULL ? queue->last->next : client->ops;

    for (; op != NULL; op = op->next) {
        uint32_t slot = op->touched->slot;

        queue->last = op;
        queue->noted++;
        if (op->spec->key_shape == CMD_KEYS_ONE && op->touched_count == 1) {
            queue->slots[slot / 64] |= UINT64_C(1) << slot % 64;
        } else {
            queue->is_wide = true;
        }
    }
}

bool
client_slots_may_have(struct client *client, uint32_t slot)
{
    struct client_slots *queue = client->op_slots;

    if (client->op_count < SHORT) return client->op_count > 0;
    if (queue == NULL) {
        queue = client->op_slots = mem_must_zero(sizeof(*queue));
    } else if (queue->noted >= NOTED_MAX) {
        memset(queue, 0, sizeof(*queue));
    }
    note_new(queue, client);
    return queue->is_wide || (queue->slots[slot / 64] >> slot % 64 & 1);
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
