/*
 * join_lines.h - compare the ring with the directives that count only when a
 * node joins, and name the verb that would apply them.
 */
#ifndef NODE_SERVICES_SETTINGS_JOIN_LINES_H
#define NODE_SERVICES_SETTINGS_JOIN_LINES_H

#include "node/services/settings/overrides.h"

/* Return true if the report covers this directive, so a restart is no help. */
bool join_lines_cover(const struct node *node, enum setting id);
/* Return true if the report would name this line. Takes the ring lock. */
bool join_lines_differ(struct node *node, enum setting id,
                       const struct file_value *line);
/* On worker 0. Takes the ring lock. */
void join_lines_report(struct node *node,
                       const struct file_value files[SETTING_COUNT],
                       const struct diagnosis_sink *sink);

#endif
