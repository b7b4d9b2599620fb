/*
 * primaries.h - keep primaries off a node at an operator's request.
 *
 * Call both functions between ring_enter and ring_leave.
 */
#ifndef NODE_SERVICES_SETTINGS_PRIMARIES_H
#define NODE_SERVICES_SETTINGS_PRIMARIES_H

#include "base/base.h"

struct ring;
struct worker;

/* Record the request for a member. Return NULL, or a static error reply. */
const char *primaries_set(struct worker *worker, uint32_t number, bool is_off);
/* Follow the request for this node. Call at least once a second. */
void primaries_apply(struct ring *ring);

#endif
