/*
 * events.h - the ring's history of membership changes and scaling decisions.
 */
#ifndef NODE_SERVICES_SETTINGS_EVENTS_H
#define NODE_SERVICES_SETTINGS_EVENTS_H

#include "base/base.h"

struct worker;

enum { EVENTS_MAX = 64, EVENT_TEXT_BYTES = 320 };

enum event_source {
    EVENT_OPERATOR,
    EVENT_SELF_HEALING,
    EVENT_AUTOSCALE,
    EVENT_LEARNING
};

/*
 * Log an event and replicate it to all members, so only one node should record
 * it. `action` is one word, such as "leave". The text gives subject and reason.
 * Call on any worker, between ring_enter and ring_leave.
 */
void events_record(struct worker *worker, enum event_source source,
                   const char *action, const char *format, ...)
    PRINTF_LIKE(4, 5);
/* Note the members' failures, returns and joins, for this node's list only. */
void events_tick(struct worker *worker);

#endif
