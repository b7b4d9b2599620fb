/*
 * learning.h - find the prefixes that are worth a co-location rule.
 *
 * Transactions that keep meeting on one key run one after the other anyway, so
 * one slot costs them no parallelism. Their rule is the longest prefix of all
 * their keys that ends in a delimiter. One such hot key must be a list, sorted
 * set or stream, which rules out caches with counters or tag sets. A queue has
 * several hot keys. With just one, the rule is only tentative.
 *
 * Two more kinds of rule are guesses, which may match unrelated keys. A pattern
 * such as bull:*: stands for many queues whose hot keys have the same suffixes.
 * A word without a delimiter joins keys such as queues and queue:default.
 */
#ifndef CLUSTER_TOPOLOGY_KEY_RULES_LEARNING_H
#define CLUSTER_TOPOLOGY_KEY_RULES_LEARNING_H

#include "ring/placement.h"
#include "storage/store/store.h"

struct learning;

struct learning *learning_new(void);
void learning_free(struct learning *learning); /* accepts NULL */

/* Note the distinct keys of a transaction that has written across sets.
 * `ordered` has a bit for each of the first 64 that is a list, sorted set or
 * stream. */
void learning_note(struct learning *learning, const struct store_key *keys,
                   uint32_t count, uint64_t ordered, int64_t now_ms);
/* Return true and fill *change if a prefix has qualified. Its count then starts
 * again. */
bool learning_take(struct learning *learning, int64_t now_ms,
                   struct rule_change *change);
/* Return true for a pattern or a word. */
bool learning_is_guess(const struct key_rule *rule);

#endif
