#include "ring/half.h"

static void
add_owner(struct half_count *count, struct half_owner owner)
{
    count->owners++;
    count->on_side += owner.is_on_side;
    if (count->rack_count > ARRAY_LEN(count->racks)) return;
    for (uint32_t i = 0; i < count->rack_count; i++) {
        struct half_owner *rack = &count->racks[i];

        if (rack->dc != owner.dc || rack->rack != owner.rack) continue;
        rack->is_on_side &= owner.is_on_side;
        return;
    }
    if (count->rack_count < ARRAY_LEN(count->racks))
        count->racks[count->rack_count] = owner;
    count->rack_count++;
}

void
half_add(struct half *half, struct half_owner owner)
{
    add_owner(&half->ring, owner);
    if (owner.dc == half->dc) add_owner(&half->local, owner);
}

static bool
has_half(const struct half_count *count)
{
    if (count->rack_count == 2 &&
        (count->racks[0].is_on_side || count->racks[1].is_on_side))
        return true;
    return count->on_side > 0 && 2 * count->on_side >= count->owners;
}

bool
half_is_met(const struct half *half)
{
    return has_half(&half->local) || has_half(&half->ring);
}
