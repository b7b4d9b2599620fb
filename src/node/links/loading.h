/*
 * loading.h - tells the members that this node is reading its log, and how far
 * it is. They would otherwise take it for dead, or its closed bus port for a
 * mistake.
 *
 * The payload of FRAME_LOADING is a varint: the part that has been read, in
 * thousandths. Further bytes are ignored.
 */
#ifndef NODE_LINKS_LOADING_H
#define NODE_LINKS_LOADING_H

#include "node/links/bus.h"

/* Return how much of its log or snapshot the node has read, of MEMBER_LOADED.
 */
uint32_t loading_progress(const struct node *node);
/* In each tick of worker 0, while it reads. */
void loading_announce(struct worker *worker);
/* Any worker: a peer has sent FRAME_LOADING. */
void loading_frame(struct worker *worker, struct link *link,
                   const struct frame *frame);

#endif
