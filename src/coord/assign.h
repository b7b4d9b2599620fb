/*
 * assign.h - divide the slots among nodes for KEYS, DBSIZE and RANDOMKEY.
 *
 * Nodes disagree about primaries during a restart or a partition. The
 * coordinator therefore names the slots that each node must read:
 *
 *     SCAN slots <bitmap> kula.count | kula.random | kula.keys <pattern>
 *
 * Slot n is bit n % 8 of byte n / 8. The request is a form of SCAN because
 * older nodes answer it with an error, whereas an unknown command breaks their
 * link. The coordinator then repeats the request without the first three words,
 * and each node reads the slots that it believes it leads.
 */
#ifndef COORD_ASSIGN_H
#define COORD_ASSIGN_H

#include "coord/inside.h"

enum { ASSIGN_ARGS = 3 }; /* words before the inner command */

/* Choose the owner that reads a slot. Returns this node if no other can. */
uint32_t assign_reader(struct coord *coord, uint32_t slot);
/* Write the leading words of a request to `args`, with no slot assigned. */
void assign_begin(struct buf *args, uint32_t slot_count);
/* Assign a slot. The bitmap must still be the last word in `args`. */
void assign_add(struct buf *args, uint32_t slot_count, uint32_t slot);
bool assign_has(struct bytes bitmap, uint32_t slot);
/* Return true if a SCAN call is such a request, and was sent by a node. */
bool assign_is_request(const struct coord *coord, const struct cmd_call *call);
/* Return true if the reply comes from a node that predates these requests. */
bool assign_is_unsupported(struct bytes reply);

#endif
