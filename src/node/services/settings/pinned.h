/*
 * pinned.h - the ring-wide setting pinned-databases (store/pinning.h).
 *
 * All nodes must agree on it. kula.conf supplies the value when a ring is
 * founded, and the ring's line passes it on: no line means that no database is
 * pinned. Once the layout has a placement, only that counts.
 */
#ifndef NODE_SERVICES_SETTINGS_PINNED_H
#define NODE_SERVICES_SETTINGS_PINNED_H

#include "base/lock.h"
#include "config/settings.h"
#include "node/services/service/service.h"

/* Call after the log is loaded. A node that is alone keeps whichever databases
 * its keys show to be pinned, so that a snapshot can be restored without the
 * setting. */
void pinned_after_load(struct node *node);
/* Apply the ring's line. Call without locks. */
void pinned_refresh(struct worker *worker);
/* Make CONFIG GET show the value that is in force. */
void pinned_show(struct node *node, uint32_t dbs);
/* Write the ring's line. Call between ring_enter and ring_leave. */
bool pinned_publish(struct worker *worker, uint32_t dbs);

/* Return true if a change needs no vote. */
bool pinned_is_alone(struct worker *worker);
/* Make such a change. Return false if the keys could not be moved. */
bool pinned_set_alone(struct worker *worker, uint32_t dbs);
bool pinned_parse(struct bytes value, uint32_t *dbs,
                  char why[SETTING_WHY_BYTES]);

extern const struct service pinned_service;

#endif
