/*
 * flush_survey.h - find out whether a flush may skip its empty slots.
 *
 *     kula.delivered    1 if all the node's provisional writes have committed
 *
 * An empty slot needs a floor only against provisional writes that arrive
 * later. A node keeps such a write until it has committed. So if every member
 * answers 1, the primaries have all writes from before the flush began.
 */
#ifndef COORD_SCATTER_FLUSH_SURVEY_H
#define COORD_SCATTER_FLUSH_SURVEY_H

#include "coord/outcome.h"
#include "coord/scatter/parts.h"
#include "coord/state.h"

/* Return a question for each member, or NULL if one cannot answer. */
struct parts *flush_survey_parts(const struct coord *coord);
bool flush_survey_is_clear(const struct parts *parts);
struct outcome flush_survey_serve(struct coord *coord, struct routing *routing,
                                  struct cmd_call *call);

#endif
