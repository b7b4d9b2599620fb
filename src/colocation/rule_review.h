/*
 * rule_review.h - proposes learned co-location rules, and their end.
 */
#ifndef COLOCATION_RULE_REVIEW_H
#define COLOCATION_RULE_REVIEW_H

#include "service/service.h"

extern const struct service rule_review_service;

#endif
