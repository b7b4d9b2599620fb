/*
 * Any string may be taken for a sketch. If it is well formed, both encodings
 * give the same count, and raising a register changes only that register.
 */
#include "storage/types/hll.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
check_registers(struct bytes sketch, const uint8_t *expected)
{
    uint8_t registers[HLL_REGISTERS] = {0};
    int64_t count;

    ASSERT(hll_merge(registers, sketch) && hll_count(sketch, &count));
    ASSERT(memcmp(registers, expected, HLL_REGISTERS) == 0);
    ASSERT(count >= 0 && count == hll_estimate(expected));
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t registers[HLL_REGISTERS] = {0};
    struct bytes input = bytes_of(data, size);
    struct buf sketch = {0};
    struct hll_register to;
    enum hll_result result;
    int64_t count;
    bool is_valid;

    if (!hll_is_sketch(input)) return 0;
    is_valid = hll_merge(registers, input);
    ASSERT(hll_count(input, &count) == is_valid);
    /* The unused bytes of the header choose the register. */
    to.index = (uint32_t)bytes_little(input.data + 5, 2) % HLL_REGISTERS;
    to.value = data[7] % 51 + 1;
    buf_must_add(&sketch, data, size);
    result = hll_raise(&sketch, to, 64);
    if (is_valid) {
        ASSERT((result == HLL_CHANGED) == (registers[to.index] < to.value));
        if (result == HLL_CHANGED) registers[to.index] = to.value;
        check_registers(buf_bytes(&sketch), registers);
        ASSERT(hll_make_dense(&sketch) != HLL_CORRUPT);
        check_registers(buf_bytes(&sketch), registers);
    }
    buf_deinit(&sketch);
    return 0;
}
