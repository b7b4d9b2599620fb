/*
 * A placement that decodes takes its own change and survives a round trip. The
 * same bytes also serve as a key, and as the reply of a step in a move.
 */
#include "base/memory.h"
#include "cluster/topology/key_rules/key_transfer.h"
#include "cluster/topology/key_rules/rule_plan.h"
#include "ring/slot.h"

enum { SLOTS = 2 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
take_as_reply(struct bytes input)
{
    /* One set with node 1 and both slots (ring/README). */
    struct ring_sets *table = ring_sets_decode(
        BYTES_LIT("\1\0\0\0\0\0\0\0\0\1\1\1\1\0\1\2\0"), SLOTS);
    struct key_transfer *transfer;
    struct bytes args[KEY_TRANSFER_ARGS];

    ASSERT(table != NULL);
    transfer = key_transfer_new(MOVE_READ_LEAVING, 1, table);
    for (uint32_t i = 0; i < 4 && key_transfer_next(transfer, args); i++)
        key_transfer_reply(transfer, input);
    key_transfer_free(transfer);
    ring_sets_free(table);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_of(data, size);
    struct placement *placement = placement_decode(input), *copy;
    struct buf out = {0};
    const char *why;

    take_as_reply(input);
    if (placement == NULL) return 0;
    (void)rule_plan_apply(&placement->rules, &placement->change, 0, &why);
    rule_plan_describe(placement, &out);
    out.used = 0;
    placement_encode(placement, &out);
    copy = placement_decode(buf_bytes(&out));
    ASSERT(copy != NULL);
    for (size_t at = 0; at < size && at < 256; at++) {
        struct bytes key = bytes_of(data + at, size - at);
        uint32_t slot = key_rules_slot(&copy->rules, 0, key);

        ASSERT(slot == key_rules_slot(&placement->rules, 0, key));
        ASSERT(slot_may_hold(slot, SLOT_COUNT, 0, key));
    }
    buf_deinit(&out);
    mem_free(copy);
    mem_free(placement);
    return 0;
}
