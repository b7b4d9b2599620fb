/*
 * The ring's event history.
 */
#include "node/events.h"

#include "node/inside.h"

#include <stdarg.h>
#include <stdio.h>

static const char *const sources[] = {"operator", "self-healing", "autoscale"};

void
events_record(struct worker *worker, enum event_source source,
              const char *action, const char *format, ...)
{
    char text[EVENT_TEXT_BYTES], line[EVENT_TEXT_BYTES + 64];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    (void)snprintf(line, sizeof(line), "%s: %s: %s", sources[source], action,
                   text);
    ring_log(worker->node->ring, line);
}
