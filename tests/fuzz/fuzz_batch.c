/*
 * The reply and the arguments of a batch. An input is read as both; its
 * arguments are separated by spaces.
 */
#include "redis/command/cmd_batch.h"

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
        ASSERT(bytes < reply.size);
    }
}

static void
read_request(struct bytes text)
{
    struct bytes args[ARGS_MAX] = {BYTES_LIT("kula.batch"), {text.data, 0}};
    struct cmd_batch batch;
    uint32_t last = 1;

    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == ' ' && last + 1 < ARGS_MAX) {
            args[++last] = bytes_of(text.data + i + 1, 0);
        } else {
            args[last].size++;
        }
    }
    if (!cmd_batch_read(&batch, args, last + 1)) return;
    for (uint32_t i = 0; i < batch.count; i++) {
        const struct cmd_batch_command *command = &batch.commands[i];

        ASSERT(command->spec->batching != CMD_BATCHING_NEVER &&
               command->first_arg > 0);
        ASSERT(command->first_arg + command->arg_count <= (int)last);
        if (command->order & CMD_BATCH_EARLY)
            ASSERT(args[command->first_arg + command->arg_count].size == 8);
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
