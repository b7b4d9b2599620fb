/*
 * transitions.h - the failures, returns and joins that this node has seen.
 *
 * They are kept in memory, apart from the ring's replicated events, so that a
 * flapping node cannot push the operators' changes out of that history.
 */
#ifndef ADMIN_TRANSITIONS_H
#define ADMIN_TRANSITIONS_H

#include "admin/document.h"

enum { TRANSITIONS_MAX = 200 };

/* Zeroed memory has seen nothing. */
struct transitions {
    json_t *states; /* owned; by node id */
    json_t *events; /* owned; {time_ms, action, number}, oldest first */
};

void transitions_deinit(struct transitions *transitions);
/* Compare the rows of KULA.NODES with those of the last call. */
void transitions_note(struct transitions *transitions, const json_t *rows,
                      int64_t wall_ms);
/* Return a new reference to the events. */
json_t *transitions_events(const struct transitions *transitions);

#endif
