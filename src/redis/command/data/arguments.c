#include "redis/command/data/arguments.h"

#include "base/number.h"

bool
arguments_fail(struct cmd_call *call, const char *error)
{
    reply_error(call->reply, error);
    return false;
}

bool
arguments_syntax_error(struct cmd_call *call)
{
    return arguments_fail(call, "ERR syntax error");
}

bool
arguments_arity_error(struct cmd_call *call)
{
    reply_errorf(call->reply, "ERR wrong number of arguments for '%s' command",
                 call->spec->name);
    return false;
}

bool
arguments_int_between(struct cmd_call *call, uint32_t at, int64_t least,
                      int64_t most, const char *error, int64_t *value)
{
    bool is_integer = number_parse_int(call->args[at], value);

    if (is_integer && *value >= least && *value <= most) return true;
    if (error != NULL) return arguments_fail(call, error);
    if (!is_integer) return cmd_int_arg(call, at, value);
    reply_errorf(call->reply,
                 "ERR value is out of range, value must between %lld and %lld",
                 (long long)least, (long long)most);
    return false;
}

bool
arguments_count(struct cmd_call *call, uint32_t at, int64_t *count)
{
    return arguments_int_between(call, at, 0, INT64_MAX,
                                 "ERR value is out of range, must be positive",
                                 count);
}

bool
arguments_double(struct cmd_call *call, uint32_t at, const char *error,
                 double *value)
{
    if (number_parse_double(call->args[at], value)) return true;
    return arguments_fail(
        call, error != NULL ? error : "ERR value is not a valid float");
}

struct rank_range
arguments_rank_range(int64_t start, int64_t stop, uint64_t size)
{
    int64_t count = (int64_t)size;

    if (start < 0) start = start < -count ? 0 : start + count;
    if (stop < 0) stop += count;
    if (stop >= count) stop = count - 1;
    if (start > stop) return (struct rank_range){0, 0};
    return (struct rank_range){(uint64_t)start, (uint64_t)(stop - start + 1)};
}

bool
arguments_multi_pop(struct cmd_call *call, uint32_t at, const char *first_end,
                    const char *second_end, struct multi_pop *pop)
{
    int64_t keys;

    if (!arguments_int_between(call, at, 1, INT64_MAX,
                               "ERR numkeys should be greater than 0", &keys)) {
        return false;
    }
    if (keys >= (int64_t)call->arg_count - at - 1)
        return arguments_syntax_error(call);
    *pop = (struct multi_pop){
        .first_key = at + 1, .key_count = (uint32_t)keys, .count = 1};
    at += pop->key_count + 1;
    pop->is_second_end = cmd_arg_is(call, at, second_end);
    if (!pop->is_second_end && !cmd_arg_is(call, at, first_end))
        return arguments_syntax_error(call);
    at++;
    if (at + 1 < call->arg_count && cmd_arg_is(call, at, "count")) {
        if (!arguments_int_between(call, at + 1, 1, INT64_MAX,
                                   "ERR count should be greater than 0",
                                   &pop->count)) {
            return false;
        }
        at += 2;
    }
    return at == call->arg_count || arguments_syntax_error(call);
}

static int32_t
counted_keys(const struct bytes *args, uint32_t count, uint32_t number_at,
             uint32_t *at)
{
    int64_t keys;
    uint32_t i;

    if (number_at >= count || !number_parse_int(args[number_at], &keys) ||
        keys < 1 || keys >= count - number_at) {
        return -1;
    }
    for (i = 0; i < keys; i++)
        at[i] = number_at + 1 + i;
    return (int32_t)keys;
}

int32_t
arguments_keys_counted_at_1(const struct bytes *args, uint32_t count,
                            uint32_t *at)
{
    return counted_keys(args, count, 1, at);
}

int32_t
arguments_keys_counted_at_2(const struct bytes *args, uint32_t count,
                            uint32_t *at)
{
    return counted_keys(args, count, 2, at);
}

int32_t
arguments_keys_stored(const struct bytes *args, uint32_t count, uint32_t *at)
{
    int32_t sources = counted_keys(args, count, 2, at + 1);

    at[0] = 1;
    return sources < 0 ? 1 : sources + 1;
}
