#include "redis/command/attempt.h"

#include "redis/command/families.h"
#include "redis/command/supply.h"

enum { NOTICE_TAG = '!', NOTICE_BYTES = 23 };
enum { NOTICE_READY = 1, NOTICE_HAS_RETRY = 2, NOTICE_HAS_KEY = 4 };

void
attempt_deinit(struct attempt *attempt)
{
    if (attempt->refused.room > 0) buf_deinit(&attempt->refused);
    if (attempt->rewrites.room > 0) buf_deinit(&attempt->rewrites);
}

bool
attempt_is_move(const struct cmd_spec *spec)
{
    return spec->key_first == 1 && spec->key_last == 2;
}

bool
attempt_is_gathering(const struct cmd_spec *spec)
{
    return strcmp(spec->group, "stream") == 0;
}

/* Several streams need attempts even without BLOCK, as they may have no common
 * owner. A group named "block" or "streams" gives a harmless true. */
bool
attempt_is_needed(const struct cmd_spec *spec, const struct bytes *args,
                  uint32_t arg_count)
{
    uint32_t at;

    if (!attempt_is_gathering(spec)) return true;
    for (at = 1; at < arg_count; at++) {
        if (bytes_is_nocase(args[at], "block")) return true;
        if (bytes_is_nocase(args[at], "streams")) return arg_count - at > 3;
    }
    return false;
}

/* ---- the client's node ---- */

const struct cmd_spec *
attempt_wrap(const struct attempt *attempt, const struct cmd_spec *spec,
             char header[ATTEMPT_HEADER_BYTES], struct bytes *args)
{
    bytes_put_little(header, attempt->flags, 1);
    bytes_put_little(header + 1, attempt->id.node, 2);
    bytes_put_little(header + 3, attempt->id.worker, 1);
    bytes_put_little(header + 4, attempt->id.serial, 8);
    bytes_put_little(header + 12, attempt->ticket, 8);
    bytes_put_little(header + 20, attempt->takes, 1);
    args[0] = spec->flags & CMD_WRITE ? BYTES_LIT("kula.attempt")
                                      : BYTES_LIT("kula.attempt_ro");
    args[1] = bytes_of(header, ATTEMPT_HEADER_BYTES);
    return cmd_find(args, ATTEMPT_PREFIX_ARGS);
}

bool
attempt_read_notice(struct bytes reply, struct notice *notice)
{
    struct wire_reader reader = wire_reader(reply);
    uint8_t flags;

    if (wire_u8(&reader) != NOTICE_TAG) return false;
    notice->node = wire_u16(&reader);
    notice->ticket = wire_u64(&reader);
    notice->timeout_ms = (int64_t)min_u64(wire_u64(&reader), INT64_MAX);
    flags = wire_u8(&reader);
    notice->is_ready = (flags & NOTICE_READY) != 0;
    notice->retry_ms = flags & NOTICE_HAS_RETRY ? wire_u16(&reader) : 0;
    notice->ready_key = flags & NOTICE_HAS_KEY ? wire_u8(&reader) : 0;
    notice->rewrites = wire_rest(&reader);
    return true;
}

bool
attempt_next_rewrite(struct wire_reader *rewrites, uint32_t *at,
                     struct bytes *value)
{
    *at = wire_u32(rewrites);
    *value = wire_bytes(rewrites);
    return !rewrites->is_bad;
}

/* ---- the node that runs it ---- */

/* One key's part of a malformed command can be shorter than its row allows. The
 * handlers that find their own keys check the rest, and have the right error.
 */
static int32_t
fewest_args(const struct cmd_spec *spec)
{
    return spec->find_keys != NULL ? 4 : spec->args_min;
}

/* Return the row of the wrapped command, or NULL if anything is malformed. */
static const struct cmd_spec *
unwrap(const struct bytes *args, uint32_t arg_count, struct attempt *attempt)
{
    struct wire_reader header = wire_reader(args[1]);
    int32_t count = (int32_t)(arg_count - ATTEMPT_PREFIX_ARGS);
    const struct cmd_spec *spec =
        cmd_find(args + ATTEMPT_PREFIX_ARGS, (uint32_t)count);
    bool may_write = bytes_is_nocase(args[0], "kula.attempt");

    *attempt = (struct attempt){.flags = wire_u8(&header)};
    attempt->id.node = wire_u16(&header);
    attempt->id.worker = wire_u8(&header);
    attempt->id.serial = wire_u64(&header);
    attempt->ticket = wire_u64(&header);
    attempt->takes = wire_u8(&header);
    if (!wire_is_done(&header) || attempt->ticket > INT64_MAX || spec == NULL ||
        !(spec->flags & CMD_BLOCKING) ||
        ((spec->flags & CMD_WRITE) && !may_write) ||
        count < fewest_args(spec) ||
        (spec->args_max != CMD_ARGS_ANY && count > spec->args_max))
        return NULL;
    return spec;
}

bool
attempt_is_grouped(const struct cmd_call *call)
{
    const struct cmd_spec *spec;
    struct attempt attempt;

    if (!(call->spec->flags & CMD_ATTEMPT)) return false;
    spec = unwrap(call->args, call->arg_count, &attempt);
    if (spec == NULL || attempt_is_move(spec) ||
        (attempt.flags & ATTEMPT_UNLISTED))
        return false;
    for (uint32_t i = 1; i < call->key_count; i++) {
        if (call->keys[i].slot != call->keys[0].slot) return true;
    }
    return false;
}

bool
attempt_prefers_primary(const struct cmd_call *call)
{
    struct attempt attempt;

    if (unwrap(call->args, call->arg_count, &attempt) == NULL) return false;
    for (uint32_t at = ATTEMPT_PREFIX_ARGS; at < call->arg_count; at++) {
        if (bytes_equal(call->args[at], BYTES_LIT("$"))) return true;
    }
    return (attempt.flags & ATTEMPT_PROBE) != 0;
}

enum attempt_role
attempt_role_of(const struct cmd_call *call)
{
    struct attempt attempt;
    const struct cmd_spec *spec = unwrap(call->args, call->arg_count, &attempt);
    bool is_bundled = (attempt.flags & ATTEMPT_BUNDLED) != 0;

    if (spec == NULL || !(spec->flags & CMD_WRITE) || attempt_is_move(spec))
        return ATTEMPT_OTHER;
    if (attempt_is_gathering(spec))
        return is_bundled ? ATTEMPT_NEEDS_GROUPS : ATTEMPT_DELIVERS;
    return is_bundled && (attempt.flags & ATTEMPT_WATCHES)
               ? ATTEMPT_NEEDS_ABSENCE
               : ATTEMPT_POPS;
}

/* The last GROUP counts. Its other options have only numbers for values. */
static struct bytes
group_of(const struct cmd_call *call)
{
    struct bytes group = {0};

    for (uint32_t at = ATTEMPT_PREFIX_ARGS; at + 2 < call->key_args[0]; at++) {
        if (!cmd_arg_is(call, at, "group")) continue;
        group = call->args[at + 1];
        at += 2;
    }
    return group;
}

bool
attempt_has_its_needs(const struct cmd_call *call)
{
    enum attempt_role role = attempt_role_of(call);

    if (role != ATTEMPT_NEEDS_GROUPS && role != ATTEMPT_NEEDS_ABSENCE)
        return true;
    for (uint32_t i = 0; i < call->key_count; i++) {
        const struct store_key *key = &call->keys[i];

        if (role == ATTEMPT_NEEDS_ABSENCE
                ? store_live_version(call->store, key, call->wall_ms) != 0
                : !supply_has_group(call->store, key, group_of(call),
                                    call->wall_ms))
            return false;
    }
    return true;
}

static int32_t
find_keys(const struct bytes *args, uint32_t arg_count, uint32_t *at)
{
    struct attempt attempt;
    const struct cmd_spec *spec = unwrap(args, arg_count, &attempt);
    int32_t count, i;

    if (spec == NULL) return -1;
    count = cmd_keys(spec, args + ATTEMPT_PREFIX_ARGS,
                     arg_count - ATTEMPT_PREFIX_ARGS, at);
    if (attempt_is_move(spec) && (attempt.flags & ATTEMPT_PROBE)) count = 1;
    for (i = 0; i < count; i++)
        at[i] += ATTEMPT_PREFIX_ARGS;
    return count;
}

static void
reply_notice(struct reply *reply, const struct notice *notice)
{
    if (!reply_room(reply, NOTICE_BYTES + notice->rewrites.size)) return;
    wire_put_u8(&reply->out, NOTICE_TAG);
    wire_put_u16(&reply->out, notice->node);
    wire_put_u64(&reply->out, notice->ticket);
    wire_put_u64(&reply->out, (uint64_t)notice->timeout_ms);
    wire_put_u8(&reply->out,
                (notice->is_ready ? NOTICE_READY : 0) |
                    (notice->retry_ms != 0 ? NOTICE_HAS_RETRY : 0) |
                    (notice->ready_key != 0 ? NOTICE_HAS_KEY : 0));
    if (notice->retry_ms != 0) wire_put_u16(&reply->out, notice->retry_ms);
    if (notice->ready_key != 0) wire_put_u8(&reply->out, notice->ready_key);
    wire_put_raw(&reply->out, notice->rewrites);
}

static void
shift_keys(struct cmd_call *call, int32_t by)
{
    uint32_t *args = call->env->keys.args;

    /* In a window, other commands' keys may come first. */
    if (call->is_in_batch) args += call->key_args - args;
    for (uint32_t i = 0; i < call->key_count; i++)
        args[i] += (uint32_t)by;
}

static void
run_attempt(struct cmd_call *call)
{
    size_t start = call->reply->out.used;
    struct cmd_call inner = *call;
    struct attempt attempt;

    inner.spec = unwrap(call->args, call->arg_count, &attempt);
    if (inner.spec == NULL) {
        reply_error(call->reply, "ERR malformed request from another node");
        return;
    }
    if ((attempt.flags & ATTEMPT_BUNDLED) && !call->is_in_batch) {
        reply_error(call->reply, ATTEMPT_UNBUNDLED);
        return;
    }
    inner.args += ATTEMPT_PREFIX_ARGS;
    inner.arg_count -= ATTEMPT_PREFIX_ARGS;
    inner.attempt = &attempt;
    shift_keys(call, -ATTEMPT_PREFIX_ARGS);
    inner.spec->run(&inner);
    shift_keys(call, ATTEMPT_PREFIX_ARGS);
    if (attempt.is_blocked) {
        call->reply->out.used = start;
        reply_notice(call->reply, &attempt.notice);
    }
    attempt_deinit(&attempt);
}

enum {
    ATTEMPT_FLAGS = CMD_INTERNAL | CMD_MOVABLEKEYS | CMD_NOSCRIPT |
                    CMD_SKIP_MONITOR | CMD_ATTEMPT
};

/* clang-format off */
const struct cmd_spec cmd_attempt_table[] = {
    {.name = "kula.attempt", .group = "generic",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | ATTEMPT_FLAGS,
     .find_keys = find_keys,
     .span = CMD_SPAN_MOVE,
     .run = run_attempt, .acl = "write slow", .since = "1.0.0",
     .complexity = "that of the command",
     .summary = "Runs a blocking write for a waiting client.",
     .syntax = "header command [argument [argument ...]]"},
    {.name = "kula.attempt_ro", .group = "generic",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | ATTEMPT_FLAGS,
     .find_keys = find_keys,
     .run = run_attempt, .acl = "read slow", .since = "1.0.0",
     .complexity = "that of the command",
     .summary = "Runs a blocking read for a waiting client.",
     .syntax = "header command [argument [argument ...]]"},
    {.name = NULL},
};
/* clang-format on */
