/*
 * scatter_gather.h - STEP_PARTS: run an operation's parts as operations of
 * their own, and merge their replies. parts.h lists the kinds.
 */
#ifndef COORD_SCATTER_SCATTER_GATHER_H
#define COORD_SCATTER_SCATTER_GATHER_H

#include "coord/scatter/parts.h"
#include "coord/state.h"

/* Return true if a part can start now. A SCAN that has found nothing so far
 * gets another step here. */
bool scatter_gather_has_next(struct coord *coord, struct op *op);
/* Start that part. The outcome is the part's. */
WARN_UNUSED struct outcome scatter_gather_start_next(struct coord *coord,
                                                     struct op *op);
/* Hand a finished part's reply to its parent. The outcome is the parent's. */
WARN_UNUSED struct outcome scatter_gather_collect(struct op *parent,
                                                  uint32_t at,
                                                  struct bytes reply,
                                                  uint32_t spent);
/* The same for a part that is an item, and free that. Without a reply, it
 * starts again with an op of its own. */
WARN_UNUSED struct outcome scatter_gather_end_item(struct coord *coord,
                                                   struct queue_item *item,
                                                   struct bytes reply,
                                                   uint32_t spent);
/* All parts have finished: reply, fail, or wait for another round. */
WARN_UNUSED struct outcome scatter_gather_join(struct coord *coord,
                                               struct op *op);

#endif
