/*
 * direct_read.h - a quorum read in one round trip from a node that is no owner.
 *
 * The node sends READ to one owner and PEEK to another, the witness. Each names
 * the version that it has. If they are equal, that version is on two owners and
 * the reply stands. Otherwise the read is forwarded as an ordinary REQUEST,
 * which repairs the difference. The op is in STEP_FORWARDED throughout.
 *
 * READ has the payload of REQUEST (frames.h). An owner that cannot answer it at
 * once treats it as a REQUEST, and its reply needs no witness.
 * PEEK payload (the frame has the list hash): varint slot | u64 key hash
 * PEEK_ANSWER payload: u64 version, or nothing if the witness cannot tell
 *
 * These frames need feature level 3.
 */
#ifndef COORD_DIRECT_READ_H
#define COORD_DIRECT_READ_H

#include "coord/state.h"

/* Return the link of a witness for a read that any owner may answer, and that
 * goes to `reader`. Return NULL if the read cannot be direct. */
struct link *direct_read_witness(const struct coord *coord,
                                 const struct cmd_call *call,
                                 const struct op *op, uint32_t reader);
/* Send PEEK, after READ. */
void direct_read_ask(struct coord *coord, struct op *op, struct link *witness);
/* Handle the text of REPLY_UNCONFIRMED. */
WARN_UNUSED struct outcome direct_read_reply(struct op *op, struct link *link,
                                             struct bytes text);
/* Handle PEEK_ANSWER. */
WARN_UNUSED struct outcome direct_read_answer(struct coord *coord,
                                              struct link *link,
                                              const struct frame *frame);
/* Answer a peer's PEEK. */
void direct_read_serve(struct coord *coord, struct link *link,
                       const struct frame *frame);

#endif
