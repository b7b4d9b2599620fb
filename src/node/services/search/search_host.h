/*
 * search_host.h - run search in a node: keep the store's indexes equal to the
 * ring's definitions, and give rows and searches their steps.
 */
#ifndef NODE_SERVICES_SEARCH_SEARCH_HOST_H
#define NODE_SERVICES_SEARCH_SEARCH_HOST_H

#include "node/services/service/service.h"

/* Apply any change of the catalog or of the setting `search`. Any thread. */
void search_host_follow(struct node *node);
/* Return true if some slots lacked their rows at the last tick. */
bool search_host_is_indexing(const struct node *node);
/* Have coord_resume() called in one of the next steps. */
void search_host_resume(struct worker *worker, uint64_t op_id);

extern const struct service search_host_service;

#endif
