#include "coord/scatter/primary_slots.h"

#include "cluster/replication/host/sets.h"
#include "coord/route.h"

static struct primary_slots *
find(const struct buf *list, uint32_t number)
{
    struct primary_slots *all = (void *)list->data;

    for (size_t i = 0; i < list->used / sizeof(*all); i++) {
        if (all[i].number == number) return &all[i];
    }
    return NULL;
}

/* The counter rises after a change, so a list of the moment between the two is
 * not kept. */
static void
refresh(struct coord *coord)
{
    uint64_t changes = sets_status(coord->ordered.sets)->changes;
    struct buf *list = &coord->primaries;

    if (list->used > 0 && changes == coord->primaries_changes) return;
    coord->primaries_changes = changes;
    list->used = 0;
    for (uint32_t slot = 0; slot < coord->view->slot_count; slot++) {
        uint32_t number = route_primary(coord, slot);
        struct primary_slots *primary;

        while ((primary = find(list, number)) == NULL)
            buf_must_add(list, &(struct primary_slots){.number = number},
                         sizeof(*primary));
        primary->slots.words[slot / 64] |= UINT64_C(1) << slot % 64;
        primary->count++;
    }
}

const struct primary_slots *
primary_slots_all(struct coord *coord, uint32_t *count)
{
    refresh(coord);
    *count = (uint32_t)(coord->primaries.used / sizeof(struct primary_slots));
    return (const void *)coord->primaries.data;
}

const struct primary_slots *
primary_slots_own(struct coord *coord)
{
    static const struct primary_slots none = {0};
    const struct primary_slots *own;

    refresh(coord);
    own = find(&coord->primaries, coord_self(coord));
    return own != NULL ? own : &none;
}

bool
primary_slots_are_current(const struct coord *coord)
{
    return coord->primaries_changes ==
           sets_status(coord->ordered.sets)->changes;
}

uint32_t
primary_slots_write(const struct primary_slots *primary, struct store_span span,
                    uint8_t out[SLOT_COUNT / 8])
{
    uint32_t first = (uint32_t)(span.cursor >> 32), count = 0;

    memset(out, 0, SLOT_COUNT / 8);
    for (uint32_t at = first / 64; at * 64 < span.end; at++) {
        uint64_t word = primary->slots.words[at];

        if (at == first / 64) word &= UINT64_MAX << first % 64;
        if (at == span.end / 64) word &= ~(UINT64_MAX << span.end % 64);
        if (span.skipped != NULL) word &= ~span.skipped[at];
        count += (uint32_t)__builtin_popcountll(word);
        for (uint32_t i = 0; i < 8; i++)
            out[8 * at + i] = (uint8_t)(word >> 8 * i);
    }
    return count;
}
