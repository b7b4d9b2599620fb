/*
 * rule_review.h - proposes learned co-location rules, and their end.
 */
#ifndef NODE_COLOCATION_RULE_REVIEW_H
#define NODE_COLOCATION_RULE_REVIEW_H

struct worker;

/* Each worker offers what its coordinator has learned. Worker 0 also weighs
 * some of the keys that learned rules have gathered on this node. */
void rule_review_tick(struct worker *worker);

#endif
