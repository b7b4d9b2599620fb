#include "cluster/topology/racks.h"

enum racks_edit
racks_compare(const struct members *members, const struct layout_member *member)
{
    struct member_view view;

    if (!members_by_number(members, member->number, &view)) return RACKS_SAME;
    if (member->dc != ring_name_hash(bytes_str(view.facts->dc)))
        return RACKS_OTHER_DATACENTER;
    return member->rack != ring_name_hash(bytes_str(view.facts->rack))
               ? RACKS_OTHER_RACK
               : RACKS_SAME;
}

void
racks_adopt(const struct members *members, struct layout *draft, bool all)
{
    for (uint32_t i = 0; i < draft->count; i++) {
        struct layout_member *member = &draft->members[i];
        struct member_view view;

        if ((all || !member->is_active) &&
            racks_compare(members, member) == RACKS_OTHER_RACK &&
            members_by_number(members, member->number, &view))
            member->rack = ring_name_hash(bytes_str(view.facts->rack));
    }
}

void
racks_describe(const struct members *members, struct buf *text)
{
    const struct layout *layout = members_layout(members);
    const char *before = " with the new rack of node";

    for (uint32_t i = 0; layout != NULL && i < layout->count; i++) {
        const struct layout_member *member = &layout->members[i];

        if (!member->is_active ||
            racks_compare(members, member) != RACKS_OTHER_RACK)
            continue;
        buf_must_printf(text, "%s %u", before, member->number);
        before = ",";
    }
}

static bool
is_same_rack(const struct members *members, uint32_t a, uint32_t b)
{
    struct member_view one, other;

    return members_by_number(members, a, &one) &&
           members_by_number(members, b, &other) &&
           strcmp(one.facts->dc, other.facts->dc) == 0 &&
           strcmp(one.facts->rack, other.facts->rack) == 0;
}

bool
racks_find_sharing(const struct members *members, const struct ring_map *map,
                   uint32_t number, bool shares[RING_NUMBERS])
{
    for (uint32_t slot = 0; slot < ring_map_slot_count(map);
         slot += ring_map_run(map, slot)) {
        const struct ring_list *list = ring_map_target(map, slot);
        uint32_t first = RING_NOBODY;

        for (uint32_t i = 0; i < list->count; i++) {
            if (!is_same_rack(members, number, list->owners[i])) continue;
            if (first == RING_NOBODY)
                first = list->owners[i];
            else
                shares[first] = shares[list->owners[i]] = true;
        }
    }
    return shares[number];
}
