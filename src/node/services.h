/*
 * services.h - run the table of services (service/service.h).
 */
#ifndef NODE_SERVICES_H
#define NODE_SERVICES_H

#include "node/services/service/service.h"

/* In the order of a node's life. */
void services_allocate(struct node *node, const struct node_config *config);
void services_start(struct node *node, const struct node_config *config);
void services_tick(struct worker *worker);
void services_slice(struct worker *worker); /* ends a turn while steps wait */
int64_t services_deadline_ms(const struct worker *worker);
void services_deliver(struct worker *worker, const struct letter *letter);
void services_stop(struct worker *worker);
void services_release(struct node *node);
void services_free(struct node *node);

void services_info(struct cmd_call *call); /* see cmd_host */

#endif
