/*
 * A table of replica sets that decodes has no other encoding. Its successor can
 * be derived and decoded.
 */
#include "ring/sets.h"

enum { SLOTS = 64 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct ring_sets *
successor(const struct ring_sets *table)
{
    static const uint16_t tokens[] = {3, 20, 37, 54};
    struct ring_member members[ARRAY_LEN(tokens)];
    struct ring_sets *next;
    struct ring_map *map;

    for (uint32_t i = 0; i < ARRAY_LEN(tokens); i++) {
        members[i] = (struct ring_member){.number = i + 1,
                                          .dc = 1 + i % 2,
                                          .status = RING_NORMAL,
                                          .tokens = &tokens[i],
                                          .token_count = 1};
    }
    map = ring_map_agreed(members, ARRAY_LEN(members),
                          &(struct ring_replicas){.count = 3}, SLOTS, NULL,
                          table->epoch + 1);
    next = ring_sets_next(table, map, table->rules, table->epoch + 1);
    ring_map_free(map);
    return next;
}

static void
check_successor(const struct ring_sets *table)
{
    struct ring_sets *next = successor(table), *copy;
    struct buf encoded = {0};

    if (next == NULL) return;
    ring_sets_encode(next, &encoded);
    copy = ring_sets_decode(buf_bytes(&encoded), SLOTS);
    ASSERT(copy != NULL);
    ring_sets_free(copy);
    buf_deinit(&encoded);
    ring_sets_free(next);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct ring_sets *table = ring_sets_decode(bytes_of(data, size), SLOTS);
    struct buf encoded = {0};

    if (table == NULL) return 0;
    ring_sets_encode(table, &encoded);
    ASSERT(encoded.used == size && memcmp(encoded.data, data, size) == 0);
    check_successor(table);
    buf_deinit(&encoded);
    ring_sets_free(table);
    return 0;
}
