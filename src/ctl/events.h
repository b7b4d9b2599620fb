/*
 * events.h - print the reply of KULA.EVENTS.
 */
#ifndef CTL_EVENTS_H
#define CTL_EVENTS_H

#include "base/buf.h"

#include <hiredis/hiredis.h>

/* Append one event as a line of text. */
void events_write_line(const redisReply *event, struct buf *out);

#endif
