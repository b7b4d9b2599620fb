#include "cluster/replication/hints/copies.h"

#include "base/dlist.h"
#include "base/memory.h"

enum {
    OVERDUE_MS = 300,
    UNSENT_MAX = 4 << 20, /* for a copy that no reply waits for */
};

struct shipment *
shipment_new(struct hash_index *all, const struct copy_plan *plan,
             const struct cells_message *message, struct buf *cells,
             struct store *store)
{
    struct shipment *shipment = mem_must_zero(sizeof(*shipment));

    ASSERT(plan->count <= COPY_NODES_MAX);
    shipment->plan = *plan;
    shipment->cells = *cells;
    *cells = (struct buf){0};
    shipment->message = *message;
    shipment->message.cells = buf_bytes(&shipment->cells);
    shipment->store = store;
    hash_index_add(all, &shipment->by_id, message->id);
    return shipment;
}

void
shipment_free(struct hash_index *all, struct shipment *shipment)
{
    hash_index_remove(all, &shipment->by_id);
    buf_deinit(&shipment->cells);
    mem_free(shipment);
}

void
shipment_free_all(struct hash_index *all)
{
    for (size_t i = 0; all->count > 0;) {
        struct hash_link *link = all->buckets[i % all->bucket_count];

        if (link == NULL) {
            i++;
        } else {
            shipment_free(all, CONTAINER_OF(link, struct shipment, by_id));
        }
    }
}

/* An overdue copy may be lost. It is sent again, and to a further node. */
bool
shipment_advance(struct shipment *shipment, const struct cells_links *links,
                 int64_t now_ms)
{
    const struct copy_plan *plan = &shipment->plan;
    uint32_t expected = (uint32_t)__builtin_popcount(shipment->taken);
    bool is_first = shipment->asked == 0;
    bool is_overdue = !is_first && now_ms - shipment->asked_ms > OVERDUE_MS;

    if (!is_first && expected >= plan->needed) return true;
    if (is_first || is_overdue) shipment->asked_ms = now_ms;
    for (uint32_t i = 0; i < plan->count; i++) {
        size_t unsent = links->unsent(links->context, plan->nodes[i]);
        bool is_due;

        if (unsent == SIZE_MAX ||
            ((shipment->taken | shipment->refused) >> i & 1))
            continue;
        if (shipment->asked >> i & 1) {
            is_due = is_overdue && unsent == 0;
            expected += !is_overdue;
        } else {
            is_due = expected < plan->needed ||
                     (is_first && i < plan->wanted && unsent < UNSENT_MAX);
            expected += is_due;
        }
        if (!is_due) continue;
        shipment->asked |= 1U << i;
        links->send(links->context, plan->nodes[i], &shipment->message);
    }
    return plan->needed == 0;
}

/* Replace change sets by all provisional cells of their keys. */
static bool
resend_whole(const struct shipment *shipment, uint16_t node,
             const struct cells_links *links)
{
    struct cells_message message = shipment->message;
    struct wire_reader reader = wire_reader(message.cells);
    struct store *store = shipment->store;
    struct buf cells = {0};
    bool is_complete = true;
    struct cell cell;

    while (!wire_is_done(&reader) && cell_read(&reader, store, &cell)) {
        size_t used = cells.used;

        if (cell.record.kind != RECORD_CHANGES) {
            cell_write(&cells, cell.oldest, &cell.record);
            continue;
        }
        store_lock(store, cell.key.slot);
        is_complete &= cell_export(store, cell.key.slot, cell.key.hash,
                                   STAMP_NEVER, &cells) &&
                       cells.used > used;
        store_unlock(store, cell.key.slot);
    }
    message.cells = buf_bytes(&cells);
    if (is_complete) links->send(links->context, node, &message);
    buf_deinit(&cells);
    return is_complete;
}

bool
shipment_answer(struct hash_index *all, uint16_t node,
                const struct cells_message *answer,
                const struct cells_links *links)
{
    struct hash_link *link = hash_index_first(all, answer->id);
    struct shipment *shipment;

    if (link == NULL) return false;
    shipment = CONTAINER_OF(link, struct shipment, by_id);
    for (uint32_t i = 0; i < shipment->plan.count; i++) {
        uint32_t bit = 1U << i;

        if (shipment->plan.nodes[i] != node) continue;
        if (answer->kind == CELLS_TAKEN) {
            shipment->taken |= bit;
        } else if (answer->kind == CELLS_LACKING && !(shipment->resent & bit) &&
                   shipment->store != NULL &&
                   resend_whole(shipment, node, links)) {
            shipment->resent |= bit;
        } else {
            shipment->refused |= bit;
        }
    }
    return true;
}
