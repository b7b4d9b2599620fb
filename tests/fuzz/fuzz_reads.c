/*
 * The frame READS and its answer. An input is read as both.
 */
#include "coord/reads/format.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
read_requests(struct wire_reader in)
{
    struct bytes args[UINT8_MAX];
    struct read_request read;

    while (read_take_request(&in, &read, args)) {
        struct buf again = {0};

        for (uint32_t i = 0; i < read.arg_count; i++)
            wire_put_bytes(&again, read.args[i]);
        ASSERT(bytes_equal(buf_bytes(&again), read.wire));
        buf_deinit(&again);
    }
}

static void
read_answers(struct wire_reader in)
{
    struct read_answer answer;
    char head[READ_ANSWER_BYTES];

    for (const char *at = in.at; read_take_answer(&in, &answer); at = in.at) {
        read_put_answer(head, &answer);
        ASSERT(memcmp(head, at, sizeof(head)) == 0);
        ASSERT(at + sizeof(head) + answer.reply.size == in.at);
    }
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    read_requests(wire_reader(bytes_of(data, size)));
    read_answers(wire_reader(bytes_of(data, size)));
    return 0;
}
