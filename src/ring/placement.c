/*
 * The encodings:
 *
 *     change      u64 id | u8 verb | bytes prefix | u8 kind |
 *                 u16 pinned databases | bytes reason
 *     placement   u8 phase | u32 switches | u64 driver | change |
 *                 bytes failure | rules | while there are any, the next rules |
 *                 [u32 slices | the spread of each of those rules]
 *
 * The part in brackets is absent until a rule has ended in slices.
 */
#include "ring/placement.h"

#include "base/memory.h"

const char *
placement_phase_name(enum placement_phase phase)
{
    static const char *const names[PLACEMENT_PHASES] = {"stable", "pending",
                                                        "holding", "cleaning"};

    return names[phase];
}

struct placement *
placement_copy(const struct placement *placement)
{
    return memcpy(mem_must(sizeof(*placement)), placement, sizeof(*placement));
}

static void
read_text(struct wire_reader *reader, char out[PLACEMENT_TEXT_BYTES])
{
    struct bytes text = wire_bytes(reader);

    reader->is_bad |= text.size >= PLACEMENT_TEXT_BYTES;
    for (size_t i = 0; i < text.size && !reader->is_bad; i++) {
        reader->is_bad = text.data[i] < ' ' || text.data[i] > '~';
        out[i] = text.data[i];
    }
}

void
rule_change_encode(const struct rule_change *change, struct buf *out)
{
    wire_put_u64(out, change->id);
    wire_put_u8(out, change->verb);
    wire_put_bytes(out, key_rule_prefix(&change->rule));
    wire_put_u8(out, change->rule.kind);
    wire_put_u16(out, (uint16_t)change->pinned);
    wire_put_bytes(out, bytes_str(change->reason));
}

static bool
is_valid(const struct rule_change *change, struct bytes prefix)
{
    if (change->verb >= RULE_VERBS || change->rule.kind >= KEY_RULE_KINDS)
        return false;
    if (change->verb == RULE_PIN || change->verb == RULE_RESCUE)
        return prefix.size == 0;
    if (change->verb == RULE_LEARN && !key_rule_is_learned(&change->rule))
        return false;
    return key_rule_check(prefix) == NULL;
}

void
rule_change_decode(struct wire_reader *reader, struct rule_change *change)
{
    struct bytes prefix;

    *change = (struct rule_change){.id = wire_u64(reader)};
    change->verb = wire_u8(reader);
    prefix = wire_bytes(reader);
    change->rule.kind = wire_u8(reader);
    change->pinned = wire_u16(reader);
    read_text(reader, change->reason);
    reader->is_bad |= !is_valid(change, prefix);
    if (reader->is_bad || prefix.size == 0) return;
    change->rule.size = (uint8_t)prefix.size;
    memcpy(change->rule.prefix, prefix.data, prefix.size);
}

void
placement_encode(const struct placement *placement, struct buf *out)
{
    wire_put_u8(out, placement->phase);
    wire_put_u32(out, placement->switches);
    wire_put_u64(out, placement->driver);
    rule_change_encode(&placement->change, out);
    wire_put_bytes(out, bytes_str(placement->failure));
    key_rules_encode(&placement->rules, out);
    if (placement_has_next(placement)) key_rules_encode(&placement->next, out);
    if (placement->slices == 0 && placement->rules.anchor_count == 0 &&
        !key_rules_are_spreading(&placement->rules))
        return;
    wire_put_u32(out, placement->slices);
    key_rules_encode_spread(&placement->rules, out);
    if (placement_has_next(placement))
        key_rules_encode_spread(&placement->next, out);
}

struct placement *
placement_decode(struct bytes bytes)
{
    struct placement *placement = mem_must_zero(sizeof(*placement));
    struct wire_reader reader = wire_reader(bytes);

    placement->phase = wire_u8(&reader);
    placement->switches = wire_u32(&reader);
    placement->driver = wire_u64(&reader);
    rule_change_decode(&reader, &placement->change);
    read_text(&reader, placement->failure);
    key_rules_decode(&reader, &placement->rules);
    if (placement_has_next(placement))
        key_rules_decode(&reader, &placement->next);
    if (!wire_is_done(&reader)) {
        placement->slices = wire_u32(&reader);
        key_rules_decode_spread(&reader, &placement->rules);
        if (placement_has_next(placement))
            key_rules_decode_spread(&reader, &placement->next);
    }
    if (wire_is_done(&reader) && placement->phase < PLACEMENT_PHASES)
        return placement;
    mem_free(placement);
    return NULL;
}
