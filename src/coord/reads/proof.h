/*
 * proof.h - show that a value was committed before its read was sent.
 *
 * A worker remembers the commit that it has last heard of for each set. A key
 * whose last entry is not beyond that has had its value since then. A frame
 * with reads of a series (../series/README) has these in front of it:
 *
 *     PROVEN_READS   i64 Unix ms | u16 count | each: u64 set | u64 commit
 *     its REPLY      u8 1 if the leases have lasted | the same list, with the
 *                    holder's commits
 */
#ifndef COORD_READS_PROOF_H
#define COORD_READS_PROOF_H

#include "coord/coord_link.h"

enum { PROOF_SET_BYTES = 16 };

void proof_grow(struct coord *coord, uint32_t index);

static inline struct set_knowledge *
proof_knowledge(struct coord *coord, uint64_t set)
{
    uint32_t index = ring_set_index(set);

    if (UNLIKELY(index >= coord->reads.knowledge_count))
        proof_grow(coord, index);
    return &coord->reads.knowledge[index];
}

/* ---- At the client's node ---- */

/* Return 0 if no commit of the set is known. */
static inline uint64_t
proof_known_commit(struct coord *coord, uint64_t set)
{
    const struct set_knowledge *known = proof_knowledge(coord, set);

    return known->set == set ? known->commit : 0;
}

void proof_learn(struct coord *coord, uint64_t set, uint64_t commit);

/* Add a set to the list of the link's open frame. */
static inline void
proof_list_set(struct coord *coord, struct link_reads *reads, uint64_t set)
{
    struct set_knowledge *known = proof_knowledge(coord, set);

    if (known->listed_in == reads->frame_serial) return;
    known->listed_in = reads->frame_serial;
    wire_put_u64(&reads->frame_sets, set);
    wire_put_u64(&reads->frame_sets, known->set == set ? known->commit : 0);
}

/* Read the front of a REPLY. Return true if the leases have lasted. */
bool proof_take_commits(struct coord *coord, struct wire_reader *in);

/* ---- At a holder ---- */

/* Take the list of a frame. */
struct bytes proof_take_list(struct coord *coord, struct wire_reader *in);
/* Write the list again, with this node's commits, at `out`. */
void proof_put_commits(const struct coord *coord, struct bytes list, char *out);

/* Return true if the present frame's asker had heard of this entry's commit. */
static inline bool
proof_is_old(struct coord *coord, uint64_t set, uint64_t entry)
{
    const struct set_knowledge *known = proof_knowledge(coord, set);

    return known->asked_in == coord->reads.served_frames &&
           known->asked_set == set && known->asked_commit != 0 &&
           entry <= known->asked_commit;
}

/* Return true if a read may run at its series' time instead of this node's. */
static inline bool
proof_accepts_time(const struct coord *coord, int64_t wall_ms)
{
    enum { DIFFERENCE_MS = 1000 };

    return wall_ms > coord_wall(coord) - DIFFERENCE_MS &&
           wall_ms < coord_wall(coord) + DIFFERENCE_MS;
}

#endif
