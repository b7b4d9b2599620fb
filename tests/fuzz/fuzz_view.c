/*
 * Whatever other nodes answer, the merged reply is one RESP value, and the
 * lines of INFO keyspace are whole. A '|' separates the nodes' parts.
 */
#include "redis/command/server/info/key_census.h"
#include "redis/command/server/ring/view_merge.h"
#include "redis/resp/count.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
check_merge(enum cmd_view view, struct bytes input)
{
    struct bytes parts[8];
    struct reply reply;
    uint32_t count = 0;

    for (size_t from = 0, at = 0; at <= input.size; at++) {
        if (count == ARRAY_LEN(parts)) break;
        if (at < input.size && input.data[at] != '|') continue;
        parts[count++] = bytes_of(input.data + from, at - from);
        from = at + 1;
    }
    reply_init(&reply);
    reply.proto = (uint8_t)(2 + input.size % 2);
    view_merge(view, parts, count, &reply);
    ASSERT(resp_count(buf_bytes(&reply.out)) == 1);
    reply_deinit(&reply);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = size > 0 ? bytes_of(data, size) : BYTES_LIT("");
    struct buf lines = {0};

    check_merge(CMD_VIEW_SUM, input);
    check_merge(CMD_VIEW_LOG, input);
    check_merge(CMD_VIEW_HOT_KEYS, input);
    check_merge(CMD_VIEW_CHANGE, input);
    key_census_print(input, 64, &lines);
    ASSERT(lines.used == 0 || lines.data[lines.used - 1] == '\n');
    buf_deinit(&lines);
    return 0;
}
