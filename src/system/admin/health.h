/*
 * health.h - the ring's verdict in the overview (diagnosis/verdict.h).
 */
#ifndef SYSTEM_ADMIN_HEALTH_H
#define SYSTEM_ADMIN_HEALTH_H

#include <jansson.h>

/* Add `health`, and reduce the `status` of each of `nodes` to its `findings`.
 */
void health_add(json_t *overview);

#endif
