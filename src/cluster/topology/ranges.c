#include "cluster/topology/ranges.h"

#include "base/memory.h"

/* The capacity doubles whenever the count is a power of two. */
static void
append(uint16_t **tokens, uint32_t *count, uint32_t slot)
{
    if ((*count & (*count - 1)) == 0) {
        *tokens = mem_must_array(*tokens, max_u64(1, 2 * (uint64_t)*count),
                                 sizeof(**tokens));
    }
    (*tokens)[(*count)++] = (uint16_t)slot;
}

void
ranges_admit(struct layout_member *member)
{
    append(&member->target.tokens, &member->target.token_count, 0);
    member->is_active = true;
}

/* Slot 0 is a range of its own. A member without slots has its token there,
 * because it would be a spare without one. */
static void
write_tokens(struct layout *draft, const struct ring_list *lists)
{
    uint16_t index[RING_NUMBERS] = {0};

    for (uint32_t i = 0; i < draft->count; i++) {
        struct layout_share *share = &draft->members[i].target;

        index[draft->members[i].number] = (uint16_t)i;
        share->has_ranges = share->token_count > 0;
        share->token_count = share->led_count = 0;
    }
    for (uint32_t slot = 0; slot < draft->slot_count; slot++) {
        const struct ring_list *list = &lists[slot];

        if (slot > 0 && slot + 1 < draft->slot_count &&
            memcmp(list->owners, list[1].owners, sizeof(list->owners)) == 0)
            continue;
        for (uint32_t i = 0; i < list->count; i++) {
            struct layout_share *share =
                &draft->members[index[list->owners[i]]].target;

            append(&share->tokens, &share->token_count, slot);
            if (i == 0) append(&share->led, &share->led_count, slot);
        }
    }
    for (uint32_t i = 0; i < draft->count; i++) {
        struct layout_member *member = &draft->members[i];

        if (member->target.has_ranges && member->target.token_count == 0)
            ranges_admit(member);
    }
}

void
ranges_place(struct layout *draft, const struct ranges_input *input)
{
    struct copyset_node *nodes =
        mem_must_array(NULL, draft->count + 1, sizeof(*nodes));
    struct copyset_request request = {.nodes = nodes,
                                      .replicas = &draft->replicas,
                                      .home_dc = input->home_dc,
                                      .before = input->before,
                                      .aim = input->aim};
    struct ring_list *lists;

    for (uint32_t i = 0; i < draft->count; i++) {
        const struct layout_member *member = &draft->members[i];

        if (member->target.token_count == 0) continue;
        nodes[request.count++] = (struct copyset_node){
            member->number, member->dc, member->rack, member->target.weight,
            input->is_down != NULL && input->is_down[member->number]};
    }
    lists = copysets_place(&request);
    write_tokens(draft, lists);
    mem_free(lists);
    mem_free(nodes);
}

bool
ranges_are_intact(const struct layout *draft, const struct ring_map *map)
{
    uint8_t *claims = mem_must_zero(draft->slot_count);
    bool is_intact = true;

    for (uint32_t i = 0; i < draft->count; i++) {
        const struct layout_member *member = &draft->members[i];

        for (uint32_t k = 0; k < member->target.token_count; k++) {
            uint32_t slot = member->target.tokens[k];

            claims[slot] += ring_map_will_own(map, slot, member->number);
        }
    }
    for (uint32_t slot = 0; slot < draft->slot_count; slot++)
        is_intact &= claims[slot] == 0 || claims[slot] == ring_map_copies(map);
    mem_free(claims);
    return is_intact;
}
