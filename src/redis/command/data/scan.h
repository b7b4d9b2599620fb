/*
 * scan.h - arguments and reply of SCAN, HSCAN, SSCAN and ZSCAN.
 */
#ifndef REDIS_COMMAND_DATA_SCAN_H
#define REDIS_COMMAND_DATA_SCAN_H

#include "redis/command/command.h"

struct scan_options {
    struct bytes pattern, type;
    bool has_pattern, has_type, has_slot, omits_values;
    int64_t count, slot;
};

/* Return false if the text is no cursor. */
bool scan_read_cursor(struct bytes text, uint64_t *cursor);
/* Both reply with an error when they return false. */
bool scan_parse_cursor(struct cmd_call *call, uint32_t at, uint64_t *cursor);
/* `at` is the index of the first option: 2 for SCAN, which alone takes TYPE. */
bool scan_parse_options(struct cmd_call *call, uint32_t at,
                        struct scan_options *options);
bool scan_matches(const struct scan_options *options, struct bytes name);
/* The same for a key, whose type must match too. */
bool scan_matches_key(const struct scan_options *options,
                      const struct object *object);
/* Complete a reply whose `count` items were written from `place` on. */
void scan_finish_reply(struct reply *reply, size_t place, uint64_t cursor,
                       int64_t count);

#endif
