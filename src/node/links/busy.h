/*
 * busy.h - peers that are in a long turn. node.h has worker_was_busy.
 */
#ifndef NODE_LINKS_BUSY_H
#define NODE_LINKS_BUSY_H

struct link;
struct worker;

/* A BUSY frame has arrived on the link. */
void busy_peer_heard(struct worker *worker, const struct link *link);

#endif
