/* A log that is cut off anywhere gives the store as it was at that moment. */
#include "journal_world.h"

/* What the slots were when the log had come to this place. */
struct moment {
    uint64_t id, at;
    uint64_t digests[SLOTS], evicted[SLOTS], forgotten[SLOTS];
};

struct history {
    struct world world;
    struct moment *moments; /* owned */
    uint32_t count, next;   /* next: to be compared */
};

static void
remember(struct history *history)
{
    const struct segment *segment = history->world.log->current;
    struct moment *moment = &history->moments[history->count++];
    uint32_t i;

    moment->id = segment->id;
    moment->at = segment->used;
    for (i = 0; i < SLOTS; i++) {
        moment->digests[i] = store_digest(history->world.store, i);
        moment->evicted[i] = store_evicted(history->world.store, i).bits;
        moment->forgotten[i] = store_forgotten(history->world.store, i).bits;
    }
}

/* All moments before this place are what has been loaded until now. */
static void
compare_moments(struct history *history, const struct store *store, uint64_t id,
                uint64_t at)
{
    for (; history->next < history->count; history->next++) {
        const struct moment *moment = &history->moments[history->next];
        uint32_t i;

        if (moment->id > id || (moment->id == id && moment->at > at)) return;
        for (i = 0; i < SLOTS; i++) {
            cr_assert(store_digest(store, i) == moment->digests[i],
                      "slot %u after %u changes", i, history->next);
            cr_assert(store_evicted(store, i).bits == moment->evicted[i]);
            cr_assert(store_forgotten(store, i).bits == moment->forgotten[i]);
        }
    }
}

/* The frames of the segments from `first` on. */
static struct store *
load_from(struct history *history, uint64_t first, bool is_compared)
{
    struct world *world = &history->world;
    struct store *store = world_make_like(world);
    struct recovery load = {.parts = 1};
    uint32_t i;

    for (i = 0; i < world->disk->count; i++) {
        const struct disk_file *file = &world->disk->files[i];
        struct log_reader reader;
        struct log_frame frame;
        struct log_range range;
        bool is_hurt;

        if (file->id < first) continue;
        cr_assert(log_reader_init(&reader, bytes_of(file->memory, file->bytes),
                                  &is_hurt) == ERR_OK);
        while (log_reader_next(&reader, &frame, &range) == LOG_READ_FRAME) {
            if (is_compared)
                compare_moments(history, store, file->id, reader.frame_at);
            recovery_apply(store, &load, &reader, &frame, world->wall_ms);
        }
    }
    cr_assert(load.unknown == 0);
    recovery_deinit(&load);
    return store;
}

/* The log is cut at each frame; and from the front, as far as it may be. */
static void
live_moments(uint32_t kind)
{
    struct history history = {0};
    struct world *world = &history.world;
    struct store *store;
    uint32_t i;

    world_begin(world, kind | NO_TROUBLE);
    history.moments = mem_must(STEPS * sizeof(struct moment));
    world->disk->errors[LOG_TASK_REMOVE] = EIO;
    for (i = 0; i < STEPS; i++) {
        world_change(world);
        remember(&history);
        world_look_after(world);
    }
    cr_assert(world->missed == 0 && world->rewritten > 2);
    store = load_from(&history, 0, true);
    cr_assert(history.next > STEPS / 2);
    world_compare(world, store);
    store_free(store);
    store = load_from(&history, world->log->remove_below, false);
    world_compare(world, store);
    store_free(store);
    mem_free(history.moments);
    world_end(world);
}

CASE(journal, what_is_cut_off_leaves_a_store_alone_as_it_was_then)
{
    live_moments(ALONE);
}

CASE(journal, what_is_cut_off_leaves_a_store_in_a_ring_as_it_was_then)
{
    live_moments(RING | SIBLINGS);
}

CASE(journal, what_is_cut_off_leaves_collections_as_they_were_then)
{
    live_moments(RING | COLLECTIONS);
}
