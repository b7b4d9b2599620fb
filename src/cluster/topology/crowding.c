#include "cluster/topology/crowding.h"

enum {
    REQUEST_MS = 700,
    PATIENCE_MS = 3000, /* beyond the time that it takes to notice a failure */
};

enum crowding_level
crowding_level_of(struct crowding_memory memory)
{
    uint64_t percent = memory.room_bytes / 100;

    if (memory.room_bytes == 0 ||
        memory.held_bytes <= percent * CROWDED_PERCENT)
        return CROWDING_NONE;
    return memory.held_bytes <= percent * CROWDING_FULL_PERCENT ? CROWDING_HIGH
                                                                : CROWDING_FULL;
}

enum crowding_level
crowding_step(struct crowding *crowding, const struct crowding_input *input)
{
    enum crowding_level level =
        input->has_surplus ? crowding_level_of(input->memory) : CROWDING_NONE;
    int64_t since_ms = input->now_ms - input->node_timeout_ms - PATIENCE_MS;

    /* Once writes have resumed, their own deletes must not stop them again. */
    if (!crowding->is_full || input->epoch != crowding->epoch ||
        (input->is_freeing && crowding->progress_ms >= since_ms &&
         input->memory.held_bytes < crowding->held_bytes))
        crowding->progress_ms = input->now_ms;
    crowding->epoch = input->epoch;
    crowding->held_bytes = input->memory.held_bytes;
    /* Keys that expire during a delay must not restart the patience. */
    if (level != CROWDING_HIGH) crowding->is_full = level == CROWDING_FULL;
    if (level == CROWDING_FULL && crowding->progress_ms < since_ms)
        level = CROWDING_HIGH;
    crowding_note(crowding, level, input->now_ms);
    return level;
}

void
crowding_note(struct crowding *crowding, enum crowding_level level,
              int64_t now_ms)
{
    if (level >= CROWDING_HIGH) crowding->high_until_ms = now_ms + REQUEST_MS;
    if (level >= CROWDING_FULL) crowding->full_until_ms = now_ms + REQUEST_MS;
}

enum crowding_level
crowding_of_ring(const struct crowding *crowding, int64_t now_ms)
{
    if (now_ms < crowding->full_until_ms) return CROWDING_FULL;
    return now_ms < crowding->high_until_ms ? CROWDING_HIGH : CROWDING_NONE;
}
