/*
 * op_outbox.h - hold a command's outbox until the command has taken effect.
 *
 * Events and invalidations are sent from the node that executed the command,
 * when it has W copies. Messages travel back with the reply and are sent from
 * the client's node, in the order of its commands. The asking node also gets
 * its invalidations that way, so that they reach the client with the reply.
 *
 * With op_set.publishes_in_log, messages leave with the events instead, and the
 * reply waits for them. See "Order" in pubsub/README.
 *
 * An OUTBOX frame precedes the REPLY with the same request id. Its payload is
 * items (pubsub/item.h).
 *
 * A loading node cannot send messages. So an empty DELEGATE frame precedes the
 * REQUEST for its script. The receiver then sends the messages, and its reply
 * waits for them.
 */
#ifndef COORD_OP_OUTBOX_H
#define COORD_OP_OUTBOX_H

#include "coord/state.h"
#include "redis/pubsub/lanes.h"

/* Return what the call's entry stores as its reply. From level 13, a script's
 * or transaction's reply follows the channels on which it has published:
 *
 *     u8 0xfe | bytes: an ITEM_GAP for each channel | reply
 *
 * The result may lie in `scratch`, which starts empty. The caller frees it. */
struct bytes op_outbox_logged_reply(const struct cmd_call *call,
                                    struct bytes reply, struct buf *scratch);
/* An earlier attempt has run. Its messages and events may be on their way, or
 * lost, and the log does not have them. Return the reply within `logged`. */
struct bytes op_outbox_rejoin(struct coord *coord, struct op *op,
                              const struct cmd_call *call,
                              const struct local_set *local,
                              struct bytes logged);
/* After op_outbox_finish(), with publishes_in_log or OP_DELEGATED: return true
 * if the reply may leave. `receipt` starts as zero, and is kept between calls.
 */
bool op_outbox_has_arrived(struct coord *coord, struct op *op,
                           struct hub_receipt *receipt);
/* The items are lost without memory. */
void op_outbox_add(struct op *op, struct bytes items);
/* The op's entry is being appended, under the locks of the sets and its slots.
 */
void op_outbox_reserve(const struct execution *exec);
/* The execution does not count, or is in doubt. Only its invalidations are
 * kept. If it has an entry, the subscribers of the rest are disconnected. */
void op_outbox_void(struct op *op);
/* If tracking has just begun, mark the open writes as having run before. Call
 * before a write executes, or it would be marked too. */
void op_outbox_note_tracking(struct coord *coord);
/* Make tracking clients flush when the op ends, whatever its result. */
void op_outbox_flush(struct op *op);
/* The op ends. Call it before the reply is passed on. */
void op_outbox_finish(struct coord *coord, struct op *op);
/* Send the op's messages: its client has the reply, or has gone. */
void op_outbox_publish(struct coord *coord, struct op *op);
/* If the op has ended, drop the messages: its client's later ones may have
 * left. */
void op_outbox_frame(struct coord *coord, struct op *op, bool has_ended,
                     struct bytes items);
/* Invalidations may have been lost with the link to this node. */
void op_outbox_link_lost(struct coord *coord, uint32_t number);
/* Make tracking clients flush for writes that ran before they were known. */
void op_outbox_turn(struct coord *coord);

#endif
