/*
 * sort_keys.h - the keys that SORT's BY and GET patterns name.
 *
 * Keys are made and prefetched in batches, so that SORT waits for memory once
 * per batch instead of three times per key.
 */
#ifndef REDIS_COMMAND_DATA_SORT_KEYS_H
#define REDIS_COMMAND_DATA_SORT_KEYS_H

#include "redis/command/command.h"

/* "#", "prefix*suffix", "prefix*suffix->field", or text that names no key. */
struct sort_pattern {
    struct bytes prefix, suffix;
    struct bytes field; /* empty for a string */
    bool has_star, is_element;
};

/* The result borrows from the text. */
struct sort_pattern sort_keys_parse(struct bytes text);

/* Yields a key for each item and, within it, each pattern that has a star. */
struct sort_pass {
    const struct cmd_call *call;
    const struct sort_pattern *patterns;
    uint32_t pattern_count;
    struct bytes (*element_at)(const void *items, size_t at);
    const void *items;
    size_t item_count;
};

enum { SORT_KEYS_BATCH = 32 };

/* Zero it before its first pass. */
struct sort_keys {
    struct sort_pass pass;
    size_t item; /* with `pattern`, where the next batch begins */
    uint32_t pattern;
    uint32_t taken, count;
    struct store_key batch[SORT_KEYS_BATCH];
    struct buf names;
};

void sort_keys_begin(struct sort_keys *keys, struct sort_pass pass);
/* A key must be left. Its name is valid until the next call. Return false for
 * lack of memory, which cannot happen when a pass is repeated. */
bool sort_keys_next(struct sort_keys *keys, struct store_key *key);
void sort_keys_deinit(struct sort_keys *keys);

#endif
