/*
 * arguments.h - argument parsing that the data types share.
 *
 * A function that takes a call replies with Redis's error when it returns
 * false. `error` is the whole error text; NULL selects the usual one.
 */
#ifndef REDIS_COMMAND_DATA_ARGUMENTS_H
#define REDIS_COMMAND_DATA_ARGUMENTS_H

#include "redis/command/command.h"

/* Reply with the error and return false. */
bool arguments_fail(struct cmd_call *call, const char *error);
bool arguments_syntax_error(struct cmd_call *call);
bool arguments_arity_error(struct cmd_call *call);

/* Parse an integer from `least` to `most`. */
bool arguments_int_between(struct cmd_call *call, uint32_t at, int64_t least,
                           int64_t most, const char *error, int64_t *value);
/* Parse the count of a pop, which may be 0. */
bool arguments_count(struct cmd_call *call, uint32_t at, int64_t *count);
bool arguments_double(struct cmd_call *call, uint32_t at, const char *error,
                      double *value);

struct rank_range {
    uint64_t first, count;
};

/* Clip inclusive indexes to `size` elements, as LRANGE and ZRANGE do. Negative
 * indexes count from the end. An empty range starts at 0. */
struct rank_range arguments_rank_range(int64_t start, int64_t stop,
                                       uint64_t size);

/* "numkeys key [key ...] <end | end> [COUNT count]" of LMPOP and ZMPOP. */
struct multi_pop {
    uint32_t first_key, key_count;
    bool is_second_end;
    int64_t count;
};

/* `at` is the index of numkeys. The names of the ends are in lower case. */
bool arguments_multi_pop(struct cmd_call *call, uint32_t at,
                         const char *first_end, const char *second_end,
                         struct multi_pop *pop);

/* For cmd_spec.find_keys: keys that follow their number, which is argument 1
 * or 2. The last also takes argument 1 as a destination key. */
int32_t arguments_keys_counted_at_1(const struct bytes *args, uint32_t count,
                                    uint32_t *at);
int32_t arguments_keys_counted_at_2(const struct bytes *args, uint32_t count,
                                    uint32_t *at);
int32_t arguments_keys_stored(const struct bytes *args, uint32_t count,
                              uint32_t *at);

#endif
