/*
 * mix.h - the commands that kula-load sends in place of GET and SET.
 */
#ifndef BENCH_MIX_H
#define BENCH_MIX_H

#include "keys.h"
#include "wire.h"

enum { MIX_REQUESTS_MAX = 16 };

/* A zeroed one is empty. */
struct mix {
    uint32_t count, total_weight;
    struct mix_request {
        struct wire_template words;
        uint32_t weight;
        bool is_read; /* its reply counts as a hit or a miss */
    } requests[MIX_REQUESTS_MAX];
    struct wire_template refill; /* sent after a miss, if it has words */
};

/* Add "[WEIGHT] WORDS". Return false if it is invalid or the mix is full. */
bool mix_add(struct mix *mix, const char *text, bool is_read);
/* Choose a request by weight. The mix is not empty. */
const struct mix_request *mix_draw(const struct mix *mix, struct keys *keys);
/* Return a size that fits each of its requests, and a GET or SET. */
size_t mix_request_bytes(const struct mix *mix, size_t value_bytes);

#endif
