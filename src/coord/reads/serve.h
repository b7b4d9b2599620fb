/*
 * serve.h - answer another node's READS from this node's leased copies.
 */
#ifndef COORD_READS_SERVE_H
#define COORD_READS_SERVE_H

#include "coord/state.h"

/* A malformed frame breaks the link. */
void read_serve(struct coord *coord, struct link *link,
                const struct frame *frame);

#endif
