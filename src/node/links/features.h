/*
 * features.h - the FEATURES frame, which opens each link.
 */
#ifndef NODE_LINKS_FEATURES_H
#define NODE_LINKS_FEATURES_H

#include "node/services/service/service.h"

struct bus_link;

/* Announce the supported feature level, the versions of this node's users, and
 * the ring's pause. This must be the first frame on an open link, and may be
 * repeated. */
void features_send(struct worker *worker, struct bus_link *link);
void features_take(struct worker *worker, struct bus_link *link,
                   const struct frame *frame);
/* Return false, and refuse the link, if its peer is too old for the ring.
 * Any peer will do if this node `may_yield` to that peer's ring. */
bool features_admit(struct worker *worker, struct bus_link *link,
                    bool may_yield);
/* A CLIENT PAUSE or UNPAUSE for the whole ring has run here. */
void features_note_pause(struct worker *worker);

extern const struct service features_service;

#endif
