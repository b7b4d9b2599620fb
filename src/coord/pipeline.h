/*
 * pipeline.h - one op for consecutive commands of a client.
 *
 * A command with one key needs only a small item in that op, if it can join a
 * batch at once. The replies leave together. If a batch returns anything else
 * than a reply, the pipeline expands into an op for each command.
 */
#ifndef COORD_PIPELINE_H
#define COORD_PIPELINE_H

#include "coord/state.h"

/* Return true if the located call of a client has become an item. */
bool pipeline_take(struct coord *coord, struct cmd_call *call);
/* Return true if that was the last reply of the member's pipeline. */
bool pipeline_put_reply(const struct batch_member *member, struct bytes reply);
/* Put an op in place of each item without a reply. The pipeline keeps the items
 * before the first of them, and is complete. */
void pipeline_expand(struct coord *coord, struct op *op);
/* Append the replies of a complete pipeline. */
void pipeline_collect(const struct op *op, struct buf *out);

#endif
