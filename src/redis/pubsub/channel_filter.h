/*
 * channel_filter.h - a set of channels in a fixed size, for the debts that a
 * node saves (debts.c). It can say whether a subscriber's channel or pattern
 * may match a member. It errs only towards yes.
 *
 * Each level is a Bloom filter of the names' first bytes, and a match needs all
 * levels. Many programs use a new channel for each job. Those fill the levels
 * of long prefixes, while the short ones still tell "job:1234" from "control".
 *
 * The bytes are stored in a file and sent between nodes.
 */
#ifndef REDIS_PUBSUB_CHANNEL_FILTER_H
#define REDIS_PUBSUB_CHANNEL_FILTER_H

#include "base/buf.h"

enum { CHANNEL_FILTER_LEVELS = 8, CHANNEL_FILTER_LEVEL_BYTES = 256 };

/* All zeros is the empty set, and all ones has every channel. */
struct channel_filter {
    uint8_t levels[CHANNEL_FILTER_LEVELS][CHANNEL_FILTER_LEVEL_BYTES];
};

/* With `is_prefix`, `name` is only the literal start of a pattern. Return true
 * if the filter has changed. Each level changes for about 64 names, and then
 * matches everything. */
bool channel_filter_add(struct channel_filter *filter, struct bytes name,
                        bool is_prefix);
/* An empty prefix always matches. */
bool channel_filter_has(const struct channel_filter *filter, struct bytes name,
                        bool is_prefix);

#endif
