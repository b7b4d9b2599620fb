#include "redis/command/txn/span.h"

#include "base/number.h"
#include "redis/command/attempt.h"

/* Return the positive number of the call's last option, or 0. */
static uint64_t
last_option(const struct cmd_call *call, const char *name)
{
    int64_t number;

    return cmd_arg_is(call, call->arg_count - 2, name) &&
                   number_parse_int(call->args[call->arg_count - 1], &number) &&
                   number > 0
               ? (uint64_t)number
               : 0;
}

struct key_use
span_key_use(const struct cmd_call *call, uint32_t at)
{
    struct key_use use = {.is_written = (call->spec->flags & CMD_WRITE) != 0};
    const struct cmd_spec *spec = call->spec;

    if (spec->flags & CMD_ATTEMPT)
        spec = cmd_find(call->args + ATTEMPT_PREFIX_ARGS,
                        call->arg_count - ATTEMPT_PREFIX_ARGS);
    if (spec == NULL) return use;
    switch (spec->span) {
    case CMD_SPAN_EACH:
    case CMD_SPAN_WHOLE: break;
    case CMD_SPAN_SELECT_FIRST:
    case CMD_SPAN_STORE_FIRST: use.is_written &= at == 0; break;
    case CMD_SPAN_SELECT_SECOND:
    case CMD_SPAN_STORE_SECOND: use.is_written &= at == 1; break;
    case CMD_SPAN_RENAME:
        use.is_source = at == 0;
        use.range.ends = at > 0;
        break;
    case CMD_SPAN_MOVE:
        use.is_source = at == 0;
        use.range.ends = 1;
        use.range.member = call->args[call->arg_count - 1];
        break;
    case CMD_SPAN_POP:
        use.range.ends = max_u64(1, last_option(call, "count"));
        break;
    case CMD_SPAN_EXISTS: use.range.ends = 1; break;
    }
    return use;
}

bool
span_selects(const struct cmd_spec *spec, uint32_t key_count, uint32_t *at)
{
    *at = spec->span == CMD_SPAN_SELECT_SECOND;
    return key_count > 1 && (*at == 1 || spec->span == CMD_SPAN_SELECT_FIRST);
}

/* SINTER, ZDIFF and their like, also with STORE or CARD. */
enum span_bound
span_bound_of(const struct cmd_spec *spec)
{
    if (spec->name[0] != 's' && spec->name[0] != 'z') return SPAN_UNBOUNDED;
    if (strncmp(spec->name + 1, "inter", strlen("inter")) == 0)
        return SPAN_WITHIN_EACH;
    return strncmp(spec->name + 1, "diff", strlen("diff")) == 0
               ? SPAN_WITHIN_FIRST
               : SPAN_UNBOUNDED;
}

uint64_t
span_count_limit(const struct cmd_call *call, uint32_t key_count)
{
    return strcmp(call->spec->name + 1, "intercard") == 0 &&
                   call->arg_count >= key_count + 4
               ? last_option(call, "limit")
               : 0;
}
