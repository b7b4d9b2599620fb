/*
 * Encode and decode a table of replica sets. The README gives the format. A
 * table has exactly one encoding, and the decoder accepts no other.
 */
#include "ring/set_table.h"

#include "bus/wire.h"

enum { MASKS = 1 << RING_OWNERS_MAX }; /* values of a mask of members */

static bool
continues_run(const struct ring_sets *table, uint32_t slot)
{
    return table->of_slot[slot] == table->of_slot[slot - 1];
}

void
ring_sets_encode(const struct ring_sets *table, struct buf *out)
{
    uint32_t first = 0;

    wire_put_varint(out, table->epoch);
    wire_put_u64(out, table->rules.home_dc);
    wire_put_varint(out,
                    table->rules.write_quorum +
                        (table->rules.only_home_votes ? RING_OWNERS_MAX : 0));
    wire_put_varint(out, table->count);
    for (uint32_t i = 0; i < table->count; i++) {
        const struct ring_set *set = &table->sets[i];
        uint64_t masks = (uint64_t)set->away * MASKS + set->learners;

        wire_put_varint(out, set->member_count);
        wire_put_varint(out, set->quorum);
        wire_put_varint(out, masks * RING_OWNERS_MAX + set->preferred);
        for (uint32_t j = 0; j < set->member_count; j++)
            wire_put_varint(out, set->members[j]);
    }
    for (uint32_t slot = 1; slot <= table->slot_count; slot++) {
        if (slot < table->slot_count && continues_run(table, slot)) continue;
        wire_put_varint(out, slot - first);
        wire_put_varint(out, table->of_slot[first]);
        first = slot;
    }
}

/* A number out of range marks the reader as bad, and reads as `low`. */
static uint64_t
read_in_range(struct wire_reader *reader, uint64_t low, uint64_t high)
{
    uint64_t number = wire_varint(reader);

    if (number >= low && number <= high) return number;
    reader->is_bad = true;
    return low;
}

static void
read_set(struct wire_reader *reader, struct ring_set *set)
{
    uint64_t number = RING_NOBODY, roles, everyone;

    set->member_count = (uint8_t)read_in_range(reader, 1, RING_OWNERS_MAX);
    everyone = (1U << set->member_count) - 1;
    set->quorum = (uint8_t)read_in_range(reader, 1, RING_OWNERS_MAX);
    roles = read_in_range(reader, 0, everyone * MASKS * RING_OWNERS_MAX - 1);
    set->away = (uint8_t)(roles / RING_OWNERS_MAX / MASKS);
    set->learners = (uint8_t)(roles / RING_OWNERS_MAX % MASKS);
    set->preferred = (uint8_t)(roles % RING_OWNERS_MAX);
    reader->is_bad |= set->preferred >= set->member_count ||
                      (uint64_t)(set->learners | set->away) >= everyone ||
                      set->quorum > ring_set_electors(set) / 2 + 1;
    for (uint32_t i = 0; i < set->member_count; i++) {
        number = read_in_range(reader, number + 1, RING_NUMBERS - 1);
        set->members[i] = (uint16_t)number;
    }
}

static void
read_slots(struct wire_reader *reader, struct ring_sets *table)
{
    uint32_t slot = 0;

    while (slot < table->slot_count && !reader->is_bad) {
        uint32_t first = slot;
        uint64_t length = read_in_range(reader, 1, table->slot_count - slot);
        uint64_t index = read_in_range(reader, 0, table->count - 1);

        for (; slot < first + length; slot++) {
            table->of_slot[slot] = (uint16_t)index;
        }
        if (first > 0 && continues_run(table, first)) reader->is_bad = true;
    }
}

static bool
has_empty_set(const struct ring_sets *table)
{
    for (uint32_t i = 0; i < table->count; i++) {
        if (table->sets[i].slot_count == 0) return true;
    }
    return false;
}

struct ring_sets *
ring_sets_decode(struct bytes bytes, uint32_t slot_count)
{
    struct wire_reader reader = wire_reader(bytes);
    uint64_t epoch = read_in_range(&reader, 1, SET_TABLE_EPOCH_MAX);
    struct ring_set_rules rules = {.home_dc = wire_u64(&reader)};
    uint64_t w = read_in_range(
        &reader, 1, (rules.home_dc != 0 ? 2UL : 1UL) * RING_OWNERS_MAX);
    struct ring_sets *table;

    rules.only_home_votes = w > RING_OWNERS_MAX;
    rules.write_quorum = (uint32_t)((w - 1) % RING_OWNERS_MAX + 1);
    table = set_table_new(slot_count,
                          (uint32_t)read_in_range(&reader, 1, slot_count));
    table->epoch = epoch;
    table->rules = rules;
    for (uint32_t i = 0; i < table->count && !reader.is_bad; i++)
        read_set(&reader, &table->sets[i]);
    read_slots(&reader, table);
    if (wire_is_done(&reader)) {
        set_table_index(table);
        if (!has_empty_set(table)) return table;
    }
    ring_sets_free(table);
    return NULL;
}
