/*
 * rule_review.h - proposes learned co-location rules, and their end.
 */
#ifndef NODE_SERVICES_COLOCATION_RULE_REVIEW_H
#define NODE_SERVICES_COLOCATION_RULE_REVIEW_H

#include "node/services/service/service.h"

extern const struct service rule_review_service;

#endif
