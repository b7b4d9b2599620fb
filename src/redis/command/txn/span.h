/*
 * span.h - what a command needs of each of its keys when they have different
 * primaries. The command table's `span` column says it.
 *
 * The command runs at the primary of each key that it may write, on excerpts of
 * the other keys. Every such run gives the same reply.
 */
#ifndef REDIS_COMMAND_TXN_SPAN_H
#define REDIS_COMMAND_TXN_SPAN_H

#include "redis/command/command.h"
#include "storage/store/excerpt.h"

struct key_use {
    bool is_written;
    bool is_source; /* it loses what the other keys get */
    struct excerpt_range range;
};

/* Describe key number `at` of a call whose keys are located. */
struct key_use span_key_use(const struct cmd_call *call, uint32_t at);
/* Return true if the command stores a selection, in key number *at. It may then
 * run at its largest source instead, so that only the result travels. */
bool span_selects(const struct cmd_spec *spec, uint32_t key_count,
                  uint32_t *at);

/* Which source has every member of the result. */
enum span_bound { SPAN_UNBOUNDED, SPAN_WITHIN_EACH, SPAN_WITHIN_FIRST };

enum { SPAN_FILTERED_KEYS_MAX = 128 }; /* of a command with filtered sources */

enum span_bound span_bound_of(const struct cmd_spec *spec);
/* Return the LIMIT of a SINTERCARD or ZINTERCARD with so many keys, or 0. */
uint64_t span_count_limit(const struct cmd_call *call, uint32_t key_count);
/* Return the size of a source that has `count` members here. It is larger if
 * the call runs on a filtered excerpt. branch.c defines it. */
uint64_t span_source_size(const struct cmd_call *call, struct bytes name,
                          uint64_t count);

#endif
