/*
 * The list of commits in front of a series' reads, and of their reply. An input
 * is read as a reply. Without its first byte, it is also read as a request.
 */
#include "coord/reads/proof.h"
#include "fuzz/lone_worker.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A holder answers any list with the same sets, which the asker can read. */
static void
answer(struct coord *coord, struct wire_reader in)
{
    struct bytes list = proof_take_list(coord, &in);
    size_t size = 3 + list.size;
    char *reply = mem_must_zero(size);

    proof_put_commits(coord, list, reply + 1);
    for (size_t at = 0; at < list.size; at += PROOF_SET_BYTES)
        ASSERT(memcmp(reply + 3 + at, list.data + at, 8) == 0);
    in = wire_reader(bytes_of(reply, size));
    ASSERT(!proof_take_commits(coord, &in) && wire_is_done(&in) && !in.is_bad);
    mem_free(reply);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct coord *coord = lone_worker()->coordinator->self;
    struct wire_reader reply = wire_reader(bytes_of(data, size)), list = reply;

    (void)proof_take_commits(coord, &reply);
    (void)wire_u8(&list);
    answer(coord, list);
    ASSERT(coord->reads.knowledge_count <= 1U << RING_SET_INDEX_BITS);
    return 0;
}
