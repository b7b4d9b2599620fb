/*
 * recorder.h - observe the ring in the background, so that a console that has
 * just been opened can show the past. Only the admin thread uses it.
 */
#ifndef SYSTEM_ADMIN_RECORDER_H
#define SYSTEM_ADMIN_RECORDER_H

#include "system/admin/document.h"
#include "system/os/loop/loop.h"

#include <event2/event.h>

struct recorder;

struct recorder *recorder_new(struct event_base *base, struct loops *loops);
/* The node must not deliver anything afterwards. NULL is fine. */
void recorder_free(struct recorder *recorder);

/* Returns a new reference: {interval_ms, points} of history.h. */
json_t *recorder_history(const struct recorder *recorder);

#endif
