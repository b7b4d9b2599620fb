#include "coord/reads/proof.h"

#include "cluster/replication/host/read_leases.h"

void
proof_grow(struct coord *coord, uint32_t index)
{
    struct reads *reads = &coord->reads;

    reads->knowledge =
        mem_must_array(reads->knowledge, index + 1, sizeof(*reads->knowledge));
    while (reads->knowledge_count <= index)
        reads->knowledge[reads->knowledge_count++] = (struct set_knowledge){0};
}

void
proof_learn(struct coord *coord, uint64_t set, uint64_t commit)
{
    struct set_knowledge *known = proof_knowledge(coord, set);

    if (commit == 0 || set < known->set ||
        (set == known->set && commit < known->commit))
        return;
    known->set = set;
    known->commit = commit;
}

bool
proof_take_commits(struct coord *coord, struct wire_reader *in)
{
    bool has_lasted = wire_u8(in) != 0;

    for (uint32_t left = wire_u16(in); left > 0 && !in->is_bad; left--) {
        uint64_t set = wire_u64(in);

        proof_learn(coord, set, wire_u64(in));
    }
    return has_lasted;
}

struct bytes
proof_take_list(struct coord *coord, struct wire_reader *in)
{
    struct bytes list = wire_take(in, (size_t)wire_u16(in) * PROOF_SET_BYTES);
    uint64_t frame = ++coord->reads.served_frames;

    for (size_t at = 0; at < list.size; at += PROOF_SET_BYTES) {
        uint64_t set = bytes_little(list.data + at, 8);
        struct set_knowledge *known = proof_knowledge(coord, set);

        known->asked_in = frame;
        known->asked_set = set;
        known->asked_commit = bytes_little(list.data + at + 8, 8);
    }
    return list;
}

void
proof_put_commits(const struct coord *coord, struct bytes list, char *out)
{
    const struct sets *sets = coord->ordered.sets;

    bytes_put_little(out, list.size / PROOF_SET_BYTES, 2);
    for (size_t at = 0; at < list.size; at += PROOF_SET_BYTES) {
        uint64_t set = bytes_little(list.data + at, 8), commit = 0;

        if (ring_set_index(set) < sets_status(sets)->total) {
            const struct shown_lease *lease = read_leases_of(sets, set);
            uint32_t serial = lease->serial;

            commit = lease->commit;
            /* Another thread may just have begun the next generation. */
            if (!(serial & 1) || lease->id != set || lease->serial != serial)
                commit = 0;
        }
        bytes_put_little(out + 2 + at, set, 8);
        bytes_put_little(out + 2 + at + 8, commit, 8);
    }
}
