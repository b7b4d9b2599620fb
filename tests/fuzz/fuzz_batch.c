/*
 * The reply and the arguments of a batch. An input is read as both; its
 * arguments are separated by spaces.
 */
#include "command/cmd_batch.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { ARGS_MAX = 300 };

static void
read_reply(struct bytes reply)
{
    struct cmd_batch_result results[CMD_BATCH_MAX];

    for (uint32_t count = 1; count <= CMD_BATCH_MAX; count++) {
        uint64_t bytes = 0;

        if (!cmd_batch_read_results(reply, count, results)) continue;
        for (uint32_t i = 0; i < count; i++)
            bytes += results[i].bytes;
        ASSERT(bytes >= count && bytes < reply.size);
    }
}

static void
read_request(struct bytes text)
{
    struct bytes args[ARGS_MAX] = {BYTES_LIT("kula.batch"), {text.data, 0}};
    struct cmd_batch_reader reader;
    uint32_t last = 1, commands = 0;
    struct cmd_call call;

    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == ' ' && last + 1 < ARGS_MAX) {
            args[++last] = bytes_of(text.data + i + 1, 0);
        } else {
            args[last].size++;
        }
    }
    reader = cmd_batch_open(args, last + 1);
    while (cmd_batch_next(&reader, &call)) {
        commands++;
        ASSERT(commands <= CMD_BATCH_MAX && call.spec->key_first == 1);
        ASSERT(call.args > args && call.args + call.arg_count <= args + last);
    }
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (cmd_count() == 0) cmd_table_init();
    read_reply(bytes_of(data, size));
    read_request(bytes_of(data, size));
    return 0;
}
