#include "coord/scatter/wait_track.h"

#include "coord/op.h"

struct client *
wait_track_client(const struct asker *asker)
{
    while (asker->parent != NULL)
        asker = &asker->parent->asker;
    return asker->client;
}

void
wait_track_note_slot(struct client_wrote *wrote, uint32_t slot)
{
    if (wrote->is_more_slots) return;
    for (uint32_t i = 0; i < wrote->slot_count; i++) {
        if (wrote->slots[i] == slot) return;
    }
    if (wrote->slot_count == CLIENT_WROTE_MAX) {
        wrote->is_more_slots = true;
    } else {
        wrote->slots[wrote->slot_count++] = (uint16_t)slot;
    }
}

void
wait_track_note(const struct op *op)
{
    struct client *client = wait_track_client(&op->asker);
    struct client_wrote *wrote;

    if (client == NULL) return;
    wrote = &client->wrote;
    if (op->touched_count == 0) wrote->is_more_slots = true; /* FLUSHALL */
    for (uint32_t i = 0; i < op->touched_count && !wrote->is_more_slots; i++)
        wait_track_note_slot(wrote, op->touched[i].slot);
}

void
wait_track_note_item(const struct queue_item *item)
{
    struct client *client = item->queue->client;

    for (uint32_t i = 0;
         client != NULL && !client->wrote.is_more_slots && i < item->key_count;
         i++)
        wait_track_note_slot(&client->wrote, item->keys[i].slot);
}
