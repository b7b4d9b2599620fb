#include "mix.h"

#include <stdlib.h>

enum { WEIGHT_MAX = 1000000 };

bool
mix_add(struct mix *mix, const char *text, bool is_read)
{
    struct mix_request *request = &mix->requests[mix->count];
    char *words;
    unsigned long weight = strtoul(text, &words, 10);

    if (words == text) weight = 1;
    if (mix->count == MIX_REQUESTS_MAX || weight == 0 || weight > WEIGHT_MAX ||
        !wire_parse_template(&request->words, words))
        return false;
    request->weight = (uint32_t)weight;
    request->is_read = is_read;
    mix->total_weight += request->weight;
    mix->count++;
    return true;
}

const struct mix_request *
mix_draw(const struct mix *mix, struct keys *keys)
{
    const struct mix_request *request = mix->requests;
    uint32_t point = mix->count > 1 ? keys_random(keys, mix->total_weight) : 0;

    for (; point >= request->weight; request++)
        point -= request->weight;
    return request;
}

size_t
mix_request_bytes(const struct mix *mix, size_t value_bytes)
{
    size_t most = WIRE_REQUEST_BYTES_MAX + value_bytes;
    uint32_t i;

    for (i = 0; i <= mix->count; i++) {
        size_t bytes = wire_template_bytes(
            i < mix->count ? &mix->requests[i].words : &mix->refill,
            value_bytes);

        if (bytes > most) most = bytes;
    }
    return most;
}
