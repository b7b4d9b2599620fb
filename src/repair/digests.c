#include "repair/digests.h"

#include "replica/evict.h"
#include "replica/slot_groups.h"

/* A round asks for the copy, or (no stamp) something else. */
static void
note_asked(struct replica *replica, uint32_t slot, struct stamp learn)
{
    struct slot_state *state = &replica->slots[slot];

    if (learn.bits == 0) {
        state->is_to_tell = true;
        atomic_store(&replica->is_to_tell, true);
        return;
    }
    store_learn(replica->store, slot, learn);
    if (!state->is_doubtful && learn.bits > state->compared.bits)
        state->compared = learn;
}

uint64_t
digests_root(struct replica *replica, const struct ring_map *map,
             uint32_t asker, uint32_t other, struct stamp learn)
{
    uint64_t fold = 0;
    uint32_t slot;

    for (slot = 0; slot < replica->slot_count; slot++) {
        const struct ring_list *list = ring_map_list(map, slot);

        if (!digests_in_root(list, asker, other)) continue;
        store_lock(replica->store, slot);
        note_asked(replica, slot, learn);
        fold ^= slots_mix(slot, replica_digest(replica, slot));
        store_unlock(replica->store, slot);
    }
    return fold;
}

static void
digests_group(struct replica *replica, const struct ring_map *map,
              const struct group *group, uint64_t digest, struct stamp learn,
              struct buf *out)
{
    uint64_t digests[GROUP_SLOTS], fold = 0;
    struct mask settled = {{0}}, filling = {{0}};
    uint32_t slot, count = 0, i;

    for (slot = group_first(group); slot != UINT32_MAX;
         slot = group_next(group, slot + 1)) {
        store_lock(replica->store, slot);
        note_asked(replica, slot, learn);
        digests[count] = replica_digest(replica, slot);
        /* equal to nobody's: who asks is to hear it (RANGE_NO_COPY) */
        if (!replica_has_slot(replica, map, slot))
            digests[count] = ~digests[count];
        switch (replica_worth(replica, map, slot)) {
        case WORTH_SETTLED: mask_set(&settled, slot); break;
        case WORTH_FILLING: mask_set(&filling, slot); break;
        case WORTH_PARTIAL:
            mask_set(&settled, slot);
            mask_set(&filling, slot);
            break;
        case WORTH_NONE: break;
        }
        store_unlock(replica->store, slot);
        fold ^= slots_mix(slot, digests[count++]);
    }
    if (fold == digest && mask_equal(&settled, &group->mask) &&
        mask_count(&filling) == 0) {
        wire_put_u8(out, DIGESTS_EQUAL_SETTLED);
        return;
    }
    wire_put_u8(out, fold == digest ? DIGESTS_EQUAL : DIGESTS_DIFFER);
    slots_put_mask(out, &settled);
    slots_put_mask(out, &filling);
    for (i = 0; fold != digest && i < count; i++) {
        wire_put_u64(out, digests[i]);
    }
}

static bool
answer_groups(struct replica *replica, struct wire_reader *reader,
              struct stamp learn, struct buf *out)
{
    const struct ring_map *map = replica_map(replica);
    uint32_t count, i, after = 0;

    if (!slots_read_count(reader, replica->slot_count, &count)) return false;
    wire_put_u8(out, DIGESTS_GROUPS);
    wire_put_varint(out, count);
    for (i = 0; i < count; i++) {
        struct group group;
        uint64_t digest;

        if (!slots_read_group(reader, replica->slot_count, &after, &group)) {
            return false;
        }
        digest = wire_u64(reader);
        if (reader->is_bad) return false;
        if (slots_lists(map, &group) != group.lists) {
            wire_put_u8(out, DIGESTS_LISTS_DIFFER);
        } else {
            digests_group(replica, map, &group, digest, learn, out);
        }
    }
    return wire_is_done(reader);
}

bool
digests_answer(struct replica *replica, uint32_t from, struct bytes payload,
               struct buf *out)
{
    const struct ring_map *map = replica_map(replica);
    struct wire_reader reader = wire_reader(payload);
    uint32_t form = wire_u8(&reader);
    struct stamp learn = {wire_u64(&reader)};
    uint64_t map_hash, digest;

    if (form == DIGESTS_GROUPS) {
        return answer_groups(replica, &reader, learn, out);
    }
    map_hash = wire_u64(&reader);
    digest = wire_u64(&reader);
    if (form != DIGESTS_ROOT || !wire_is_done(&reader)) return false;
    wire_put_u8(out, DIGESTS_ROOT);
    if (map_hash != ring_map_hash(map)) {
        wire_put_u8(out, DIGESTS_LISTS_DIFFER);
    } else {
        bool is_equal =
            digests_root(replica, map, from, replica->self, learn) == digest;

        wire_put_u8(out, is_equal ? DIGESTS_EQUAL : DIGESTS_DIFFER);
    }
    return true;
}
