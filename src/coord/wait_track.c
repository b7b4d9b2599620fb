/*
 * A connection remembers CLIENT_WROTE_MAX slots and as many links. Beyond that
 * it only notes that there were more.
 */
#include "coord/wait_track.h"

#include "coord/coord_link.h"
#include "coord/op.h"

struct client *
wait_track_client(const struct asker *asker)
{
    while (asker->parent != NULL)
        asker = &asker->parent->asker;
    return asker->client;
}

static struct op *
root_of(struct op *op)
{
    while (op->asker.parent != NULL)
        op = op->asker.parent;
    return op;
}

static void
note_slot(struct client_wrote *wrote, uint32_t slot, uint8_t link)
{
    uint32_t i;

    for (i = 0; i < wrote->slot_count && wrote->slots[i] != slot; i++)
        ;
    if (i == CLIENT_WROTE_MAX) {
        wrote->is_more_slots = true;
        return;
    }
    if (i == wrote->slot_count) wrote->ran_by[wrote->slot_count++] = 0;
    wrote->slots[i] = (uint16_t)slot;
    wrote->ran_by[i] |= link;
}

/* Return the link's bit, or 0 if there are too many links. */
static uint8_t
note_link(struct client_wrote *wrote, uint64_t serial)
{
    uint32_t i;

    for (i = 0; i < wrote->link_count && wrote->links[i] != serial; i++)
        ;
    if (i == CLIENT_WROTE_MAX) {
        wrote->is_more_links = true;
        return 0;
    }
    if (i == wrote->link_count) wrote->links[wrote->link_count++] = serial;
    return (uint8_t)(1u << i);
}

void
wait_track_note(struct op *op, const struct link *link, bool is_elsewhere,
                int64_t wall_ms)
{
    struct client *client = wait_track_client(&op->asker);
    struct client_wrote *wrote;
    uint8_t bit = 0;
    uint32_t i;

    if (client == NULL) {
        if (link != NULL) op_mark(root_of(op), OP_PASSED_ON);
        return;
    }
    wrote = &client->wrote;
    wrote->wall_ms = wall_ms;
    if (is_elsewhere)
        wrote->is_more_links = true; /* at unknown nodes */
    else
        bit = note_link(wrote, link != NULL ? coord_link_of(link)->serial : 0);
    if (op->touched_count == 0) wrote->is_more_slots = true; /* FLUSHALL */
    for (i = 0; i < op->touched_count && !wrote->is_more_slots; i++)
        note_slot(wrote, op->touched[i].slot, bit);
}
