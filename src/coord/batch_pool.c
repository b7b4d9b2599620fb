#include "coord/batch_pool.h"

enum { SPARES_MAX = 64, SPARE_MS = 100, ARGS_BYTES = 4096 };

static struct set_batch *
take_spare(struct coord *coord)
{
    struct set_batch *batch = coord->spare_batches;

    coord->spare_batches = batch->next;
    coord->spare_count--;
    return batch;
}

/* All but those for a single member have one size. */
struct set_batch *
batch_pool_take(struct coord *coord, uint32_t room)
{
    struct set_batch *batch;
    struct buf args = {0};

    if (room > 1 && coord->spare_count > 0) {
        batch = take_spare(coord);
        args = batch->args;
        args.used = 0;
        PREFETCH_WRITE(args.data);
        PREFETCH_WRITE(coord->spare_batches);
    } else {
        batch = mem_must(sizeof(*batch) + (room > 1 ? CMD_BATCH_MAX : 1) *
                                              sizeof(*batch->members));
    }
    if (room > 1) buf_must_reserve(&args, ARGS_BYTES);
    *batch = (struct set_batch){.room = room, .args = args};
    return batch;
}

void
batch_pool_give(struct coord *coord, struct set_batch *batch)
{
    if (batch->room == 1 || coord->spare_count == SPARES_MAX) {
        batch_destroy(batch);
        return;
    }
    if (batch->args.room > ARGS_BYTES) buf_deinit(&batch->args);
    batch->next = coord->spare_batches;
    coord->spare_batches = batch;
    coord->spare_count++;
    coord->spares_until_ms = coord_now(coord) + SPARE_MS;
}

void
batch_pool_clear(struct coord *coord)
{
    while (coord->spare_count > 0)
        batch_destroy(take_spare(coord));
}
