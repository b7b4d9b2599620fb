/*
 * history.h - an hour of the whole ring's load, for the console's charts.
 */
#ifndef SYSTEM_ADMIN_HISTORY_H
#define SYSTEM_ADMIN_HISTORY_H

#include "system/admin/document.h"

enum { HISTORY_SPAN_MS = 3600 * 1000, HISTORY_POINTS = 400 };

struct history;

struct history *history_new(void);
void history_free(struct history *history); /* NULL is fine */

/*
 * Add a point from document_answers() of REPORT_BRIEF_INFO. Latency is taken
 * from REPORT_LATENCY where a node has sent that, otherwise from its
 * coordinators. A node adds to the rates only if it was in the previous answers
 * too, in the same process run.
 */
void history_add(struct history *history, const json_t *nodes, int64_t wall_ms);
/* Return the last hour's points, oldest first. An unknown figure is absent. */
json_t *history_points(const struct history *history, int64_t wall_ms);

#endif
