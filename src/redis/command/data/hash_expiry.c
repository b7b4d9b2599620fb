/*
 * Hash commands with a FIELDS list: field expiry, HGETEX, HSETEX and HGETDEL.
 * They came with Redis 7.4; replies and errors follow Redis 8. The options
 * NX and XX of HSETEX are those of Valkey 9.
 */
#include "base/err.h"
#include "redis/command/data.h"
#include "redis/command/data/elements.h"
#include "redis/command/notify.h"

enum field_status {
    FIELD_MISSING = -2,
    FIELD_PERSISTENT = -1,
    FIELD_SKIPPED = 0,
    FIELD_UPDATED = 1,
    FIELD_DELETED = 2,
};

/* ---- changes ---- */

/* An absolute time of 0 is returned as 1, because 0 means "never". */
static bool
expiry_arg(struct cmd_call *call, uint32_t at, enum data_expiry kind,
           int64_t *at_ms)
{
    int64_t unit_ms = kind == DATA_EX || kind == DATA_EXAT ? 1000 : 1;
    int64_t base_ms = kind == DATA_EX || kind == DATA_PX ? call->wall_ms : 0;
    int64_t value;

    if (!cmd_int_arg(call, at, &value)) return false;
    if (value < 0)
        return arguments_fail(call, "ERR invalid expire time, must be >= 0");
    if (value > (FIELD_EXPIRY_MAX_MS - base_ms) / unit_ms) {
        data_bad_expire_time(call);
        return false;
    }
    *at_ms = base_ms + value * unit_ms;
    if (*at_ms == 0) *at_ms = 1;
    return true;
}

/* Write the field, or delete it if its expiry has passed. */
static enum field_status
put_field(struct cmd_call *call, struct collection *hash,
          const struct element *field, bool is_renewal, const char *event)
{
    if (field->expire_ms != 0 && data_has_passed(call, field->expire_ms)) {
        if (collection_remove(hash, field->name)) {
            store_count_expired_fields(call->store, 1);
            notify_event(call, EVENTS_HASH, "hdel", &call->key);
        }
        return FIELD_DELETED;
    }
    if (is_renewal)
        collection_renew(hash, field);
    else
        (void)collection_put(hash, field);
    if (event != NULL) notify_event(call, EVENTS_HASH, event, &call->key);
    return FIELD_UPDATED;
}

/* Changing an expiry rewrites the field, from a copy of its value. Reserve the
 * scratch buffer for the largest one, so that nothing fails halfway. */
static bool
reserve_copies(struct cmd_call *call, const struct collection *hash,
               uint32_t first, uint32_t count)
{
    struct element field;
    size_t largest = 0;
    uint32_t at;

    for (at = first; at < first + count; at++) {
        if (collection_find(hash, call->args[at], &field))
            largest = (size_t)max_u64(largest, field.value.size);
    }
    call->env->scratch.used = 0;
    if (buf_reserve(&call->env->scratch, largest) == ERR_OK) return true;
    data_no_memory(call);
    return false;
}

static enum field_status
set_expiry(struct cmd_call *call, struct collection *hash, struct bytes name,
           const struct element *old, int64_t expire_ms)
{
    struct buf *copy = &call->env->scratch;
    struct element field = {.name = name, .expire_ms = expire_ms};

    copy->used = 0;
    buf_must_add(copy, old->value.data, old->value.size);
    field.value = buf_bytes(copy);
    return put_field(call, hash, &field, true,
                     expire_ms != 0 ? "hexpire" : "hpersist");
}

/* ---- HEXPIRE, HPEXPIRE, HEXPIREAT, HPEXPIREAT ---- */

enum condition { ALWAYS, IF_NONE, IF_ANY, IF_LATER, IF_EARLIER };

struct expire_request {
    int64_t expire_ms;
    enum condition condition;
    uint32_t first, count; /* the fields; first is 0 until FIELDS is seen */
};

static enum condition
condition_of(struct bytes word)
{
    if (bytes_is_nocase(word, "nx")) return IF_NONE;
    if (bytes_is_nocase(word, "xx")) return IF_ANY;
    if (bytes_is_nocase(word, "gt")) return IF_LATER;
    if (bytes_is_nocase(word, "lt")) return IF_EARLIER;
    return ALWAYS;
}

static bool
is_met(const struct expire_request *request, int64_t old_ms)
{
    switch (request->condition) {
    case ALWAYS: break;
    case IF_NONE: return old_ms == 0;
    case IF_ANY: return old_ms != 0;
    case IF_LATER: return old_ms != 0 && request->expire_ms > old_ms;
    case IF_EARLIER: return old_ms == 0 || request->expire_ms < old_ms;
    }
    return true;
}

static bool
unknown_argument(struct cmd_call *call, uint32_t at)
{
    reply_errorf(call->reply, "ERR unknown argument: %.*s",
                 (int)min_u64(call->args[at].size, 512), call->args[at].data);
    return false;
}

/* Parse the list whose FIELDS is argument `at`. A field takes `width` words. */
static bool
parse_fields(struct cmd_call *call, uint32_t at, uint32_t width,
             const char *count_error, struct expire_request *request)
{
    int64_t count;

    if (request->first != 0) {
        return arguments_fail(call,
                              "ERR FIELDS keyword specified multiple times");
    }
    if (at + 1 == call->arg_count) return arguments_arity_error(call);
    if (!arguments_int_between(call, at + 1, 1, INT32_MAX, count_error, &count))
        return false;
    request->first = at + 2;
    if (count * width > call->arg_count - request->first)
        return arguments_fail(call, "ERR wrong number of arguments");
    request->count = (uint32_t)count;
    return true;
}

static bool
parse_expire(struct cmd_call *call, struct expire_request *request)
{
    uint32_t conditions = 0, at; /* a bit set */

    for (at = 3; at < call->arg_count; at++) {
        if (!cmd_arg_is(call, at, "fields")) {
            request->condition = condition_of(call->args[at]);
            if (request->condition == ALWAYS) return unknown_argument(call, at);
            conditions |= 1u << request->condition;
            continue;
        }
        if (request->first == 0 && at + 2 >= call->arg_count) {
            return arguments_fail(call, "ERR FIELDS requires at least "
                                        "numfields and one field argument");
        }
        if (!parse_fields(call, at, 1,
                          "ERR Parameter `numFields` should be greater than 0",
                          request)) {
            return false;
        }
        at += 1 + request->count;
    }
    if (request->first == 0)
        return arguments_fail(call, "ERR missing FIELDS argument");
    if ((conditions & (conditions - 1)) != 0)
        return arguments_fail(call, "ERR Multiple condition flags specified");
    return true;
}

static void
expire_fields(struct cmd_call *call, enum data_expiry kind)
{
    struct collection *hash = cmd_open_write(call, &call->key, TYPE_HASH);
    struct expire_request request = {0};
    uint32_t at;

    if (hash == NULL || !expiry_arg(call, 2, kind, &request.expire_ms) ||
        !parse_expire(call, &request) ||
        !reserve_copies(call, hash, request.first, request.count)) {
        return;
    }
    reply_array(call->reply, request.count);
    for (at = request.first; at < request.first + request.count; at++) {
        enum field_status status = FIELD_SKIPPED;
        struct element old;

        if (!collection_find(hash, call->args[at], &old)) {
            status = FIELD_MISSING;
        } else if (is_met(&request, old.expire_ms)) {
            status =
                set_expiry(call, hash, call->args[at], &old, request.expire_ms);
        }
        reply_int(call->reply, status);
    }
    data_trim_scratch(call);
}

static void
run_hexpire(struct cmd_call *call)
{
    expire_fields(call, DATA_EX);
}

static void
run_hpexpire(struct cmd_call *call)
{
    expire_fields(call, DATA_PX);
}

static void
run_hexpireat(struct cmd_call *call)
{
    expire_fields(call, DATA_EXAT);
}

static void
run_hpexpireat(struct cmd_call *call)
{
    expire_fields(call, DATA_PXAT);
}

/* ---- commands of the form "key FIELDS numfields field ..." ---- */

enum { FIRST_FIELD = 4 };

static bool
check_plain_fields(struct cmd_call *call)
{
    int64_t count;

    if (!cmd_arg_is(call, 2, "fields")) {
        return arguments_fail(call, "ERR Mandatory argument FIELDS is missing "
                                    "or not at the right position");
    }
    if (!arguments_int_between(
            call, 3, 1, INT64_MAX,
            "ERR Number of fields must be a positive integer", &count)) {
        return false;
    }
    return count == call->arg_count - FIRST_FIELD ||
           arguments_fail(call, "ERR The `numfields` parameter must match the "
                                "number of arguments");
}

/* Times are rounded up to `unit_ms`. */
static void
reply_expiries(struct cmd_call *call, int64_t base_ms, int64_t unit_ms)
{
    const struct collection *hash = cmd_open_read(call, &call->key, TYPE_HASH);
    struct element field;
    uint32_t at;

    if (hash == NULL || !check_plain_fields(call)) return;
    reply_array(call->reply, call->arg_count - FIRST_FIELD);
    for (at = FIRST_FIELD; at < call->arg_count; at++) {
        if (!collection_find(hash, call->args[at], &field)) {
            reply_int(call->reply, FIELD_MISSING);
        } else if (field.expire_ms == 0) {
            reply_int(call->reply, FIELD_PERSISTENT);
        } else {
            reply_int(call->reply,
                      (field.expire_ms - base_ms + unit_ms - 1) / unit_ms);
        }
    }
}

static void
run_httl(struct cmd_call *call)
{
    reply_expiries(call, call->wall_ms, 1000);
}

static void
run_hpttl(struct cmd_call *call)
{
    reply_expiries(call, call->wall_ms, 1);
}

static void
run_hexpiretime(struct cmd_call *call)
{
    reply_expiries(call, 0, 1000);
}

static void
run_hpexpiretime(struct cmd_call *call)
{
    reply_expiries(call, 0, 1);
}

static void
run_hpersist(struct cmd_call *call)
{
    struct collection *hash = cmd_open_write(call, &call->key, TYPE_HASH);
    uint32_t count = call->arg_count - FIRST_FIELD, at;
    struct element old;

    if (hash == NULL || !check_plain_fields(call) ||
        !reserve_copies(call, hash, FIRST_FIELD, count)) {
        return;
    }
    reply_array(call->reply, count);
    for (at = FIRST_FIELD; at < call->arg_count; at++) {
        enum field_status status = FIELD_PERSISTENT;

        if (!collection_find(hash, call->args[at], &old)) {
            status = FIELD_MISSING;
        } else if (old.expire_ms != 0) {
            status = set_expiry(call, hash, call->args[at], &old, 0);
        }
        reply_int(call->reply, status);
    }
    data_trim_scratch(call);
}

static void
run_hgetdel(struct cmd_call *call)
{
    struct collection *hash = cmd_open_write(call, &call->key, TYPE_HASH);
    struct element field;
    uint32_t at;

    if (hash == NULL || !check_plain_fields(call)) return;
    reply_array(call->reply, call->arg_count - FIRST_FIELD);
    for (at = FIRST_FIELD; at < call->arg_count; at++) {
        if (collection_find(hash, call->args[at], &field)) {
            reply_bulk(call->reply, field.value);
        } else {
            reply_null(call->reply);
        }
        (void)collection_remove(hash, call->args[at]);
    }
}

/* ---- HGETEX and HSETEX ---- */

struct access_request {
    struct expire_request fields; /* its condition is FNX or FXX */
    bool is_set;                  /* HSETEX */
    bool has_expiry_option;       /* with expire_ms 0: PERSIST or KEEPTTL */
    bool needs_key, needs_no_key; /* XX and NX */
};

/* Parse an expiry option. Return how many words it takes, or 0 after an error.
 */
static uint32_t
parse_expiry_option(struct cmd_call *call, uint32_t at,
                    struct access_request *request)
{
    static const char *const names[] = {[DATA_EX] = "ex",
                                        [DATA_PX] = "px",
                                        [DATA_EXAT] = "exat",
                                        [DATA_PXAT] = "pxat"};
    bool is_flag =
        cmd_arg_is(call, at, request->is_set ? "keepttl" : "persist");
    uint32_t kind = 0;

    while (kind < ARRAY_LEN(names) && !cmd_arg_is(call, at, names[kind]))
        kind++;
    if (kind == ARRAY_LEN(names) && !is_flag) return unknown_argument(call, at);
    if (request->has_expiry_option) {
        reply_errorf(call->reply,
                     "ERR Only one of EX, PX, EXAT, PXAT or %s arguments can "
                     "be specified",
                     request->is_set ? "KEEPTTL" : "PERSIST");
        return 0;
    }
    request->has_expiry_option = true;
    if (is_flag) return 1;
    if (at + 1 == call->arg_count)
        return arguments_fail(call, "ERR missing expire time");
    return expiry_arg(call, at + 1, (enum data_expiry)kind,
                      &request->fields.expire_ms)
               ? 2
               : 0;
}

static bool
parse_access(struct cmd_call *call, struct access_request *request)
{
    struct expire_request *fields = &request->fields;
    uint32_t width = request->is_set ? 2 : 1, at, taken;

    for (at = 2; at < call->arg_count; at += taken) {
        bool is_fnx = cmd_arg_is(call, at, "fnx");

        if (cmd_arg_is(call, at, "fields")) {
            if (!parse_fields(call, at, width, "ERR invalid number of fields",
                              fields)) {
                return false;
            }
            taken = 2 + fields->count * width;
        } else if (request->is_set && (is_fnx || cmd_arg_is(call, at, "fxx"))) {
            if (fields->condition != ALWAYS) {
                return arguments_fail(call, "ERR Only one of FXX or FNX "
                                            "arguments can be specified");
            }
            fields->condition = is_fnx ? IF_NONE : IF_ANY;
            taken = 1;
        } else if (request->is_set &&
                   (cmd_arg_is(call, at, "nx") || cmd_arg_is(call, at, "xx"))) {
            request->needs_key |= cmd_arg_is(call, at, "xx");
            request->needs_no_key |= cmd_arg_is(call, at, "nx");
            if (request->needs_key && request->needs_no_key)
                return arguments_syntax_error(call);
            taken = 1;
        } else {
            taken = parse_expiry_option(call, at, request);
            if (taken == 0) return false;
        }
    }
    return fields->first != 0 ||
           arguments_fail(call, "ERR missing FIELDS argument");
}

static void
run_hgetex(struct cmd_call *call)
{
    struct collection *hash = cmd_open_write(call, &call->key, TYPE_HASH);
    struct access_request request = {.is_set = false};
    const struct expire_request *fields = &request.fields;
    struct element old;
    uint32_t at;

    if (hash == NULL || !parse_access(call, &request) ||
        !reserve_copies(call, hash, fields->first, fields->count)) {
        return;
    }
    reply_array(call->reply, fields->count);
    for (at = fields->first; at < fields->first + fields->count; at++) {
        if (!collection_find(hash, call->args[at], &old)) {
            reply_null(call->reply);
            continue;
        }
        reply_bulk(call->reply, old.value);
        if (request.has_expiry_option && old.expire_ms != fields->expire_ms)
            (void)set_expiry(call, hash, call->args[at], &old,
                             fields->expire_ms);
    }
    data_trim_scratch(call);
}

static void
run_hsetex(struct cmd_call *call)
{
    struct access_request request = {.is_set = true};
    const struct expire_request *fields = &request.fields;
    struct collection *hash;
    struct element old;
    uint32_t at, end;
    bool keeps_expiry;

    if (!parse_access(call, &request)) return;
    hash = cmd_open_write(call, &call->key, TYPE_HASH);
    if (hash == NULL) return;
    if (collection_count(hash) > 0 ? request.needs_no_key : request.needs_key) {
        reply_int(call->reply, 0);
        return;
    }
    end = fields->first + 2 * fields->count;
    for (at = fields->first; fields->condition != ALWAYS && at < end; at += 2) {
        if (collection_find(hash, call->args[at], &old) !=
            (fields->condition == IF_ANY)) {
            reply_int(call->reply, 0);
            return;
        }
    }
    keeps_expiry = request.has_expiry_option && fields->expire_ms == 0;
    for (at = fields->first; at < end; at += 2) {
        struct element field = {.name = call->args[at],
                                .value = call->args[at + 1],
                                .expire_ms = fields->expire_ms};

        if (keeps_expiry && collection_find(hash, field.name, &old))
            field.expire_ms = old.expire_ms;
        (void)put_field(call, hash, &field, false,
                        fields->expire_ms != 0 ? "hexpire" : NULL);
    }
    reply_int(call->reply, 1);
}

/* clang-format off */
const struct cmd_spec cmd_hash_expiry_table[] = {
    {.name = "hexpire", .group = "hash",
     .args_min = 6, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_hexpire, .acl = "write hash fast",
     .key_spec = "RW update", .since = "7.4.0",
     .complexity = "O(log N) per field",
     .summary = "Sets the time to live of fields, in seconds.",
     .syntax = "key seconds [NX | XX | GT | LT] FIELDS numfields field [field"
               " ...]"},
    {.name = "hpexpire", .group = "hash",
     .args_min = 6, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_hpexpire, .acl = "write hash fast",
     .key_spec = "RW update", .since = "7.4.0",
     .complexity = "O(log N) per field",
     .summary = "Sets the time to live of fields, in milliseconds.",
     .syntax = "key milliseconds [NX | XX | GT | LT] FIELDS numfields field "
               "[field ...]"},
    {.name = "hexpireat", .group = "hash",
     .args_min = 6, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_hexpireat, .acl = "write hash fast",
     .key_spec = "RW update", .since = "7.4.0",
     .complexity = "O(log N) per field",
     .summary = "Makes fields expire at a Unix time in seconds.",
     .syntax = "key unix-time-seconds [NX | XX | GT | LT] FIELDS numfields "
               "field [field ...]"},
    {.name = "hpexpireat", .group = "hash",
     .args_min = 6, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_hpexpireat, .acl = "write hash fast",
     .key_spec = "RW update", .since = "7.4.0",
     .complexity = "O(log N) per field",
     .summary = "Makes fields expire at a Unix time in milliseconds.",
     .syntax = "key unix-time-milliseconds [NX | XX | GT | LT] FIELDS "
               "numfields field [field ...]"},
    {.name = "httl", .group = "hash",
     .args_min = 5, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_httl, .acl = "read hash fast",
     .tips = "nondeterministic_output",
     .key_spec = "RO access", .since = "7.4.0",
     .complexity = "O(log N) per field",
     .summary = "Returns the time to live of fields, in seconds.",
     .syntax = "key FIELDS numfields field [field ...]"},
    {.name = "hpttl", .group = "hash",
     .args_min = 5, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_hpttl, .acl = "read hash fast",
     .tips = "nondeterministic_output",
     .key_spec = "RO access", .since = "7.4.0",
     .complexity = "O(log N) per field",
     .summary = "Returns the time to live of fields, in milliseconds.",
     .syntax = "key FIELDS numfields field [field ...]"},
    {.name = "hexpiretime", .group = "hash",
     .args_min = 5, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_hexpiretime, .acl = "read hash fast",
     .key_spec = "RO access", .since = "7.4.0",
     .complexity = "O(log N) per field",
     .summary = "Returns when fields expire, in Unix seconds.",
     .syntax = "key FIELDS numfields field [field ...]"},
    {.name = "hpexpiretime", .group = "hash",
     .args_min = 5, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_hpexpiretime, .acl = "read hash fast",
     .key_spec = "RO access", .since = "7.4.0",
     .complexity = "O(log N) per field",
     .summary = "Returns when fields expire, in Unix milliseconds.",
     .syntax = "key FIELDS numfields field [field ...]"},
    {.name = "hpersist", .group = "hash",
     .args_min = 5, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_hpersist, .acl = "write hash fast",
     .key_spec = "RW update", .since = "7.4.0",
     .complexity = "O(log N) per field",
     .summary = "Removes the expiry of fields.",
     .syntax = "key FIELDS numfields field [field ...]"},
    {.name = "hgetdel", .group = "hash",
     .args_min = 5, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_hgetdel, .acl = "write hash fast",
     .key_spec = "RW access delete", .since = "8.0.0",
     .complexity = "O(log N) per field",
     .summary = "Returns the values of fields and deletes them.",
     .syntax = "key FIELDS numfields field [field ...]"},
    {.name = "hgetex", .group = "hash",
     .args_min = 5, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_hgetex, .acl = "write hash fast",
     .since = "8.0.0",
     .complexity = "O(log N) per field",
     .summary = "Returns the values of fields and can change their expiry.",
     .syntax = "key [EX seconds | PX milliseconds | EXAT unix-time-seconds | "
               "PXAT unix-time-milliseconds | PERSIST] FIELDS numfields field"
               " [field ...]"},
    {.name = "hsetex", .group = "hash",
     .args_min = 6, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_hsetex, .acl = "write hash fast",
     .key_spec = "RW update", .since = "8.0.0",
     .complexity = "O(log N) per field",
     .summary = "Sets fields and their expiry.",
     .syntax = "key [NX | XX] [FNX | FXX] [EX seconds | PX milliseconds | EXAT "
               "unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL] "
               "FIELDS numfields <field value [field value ...]>"},
    {.name = NULL},
};
/* clang-format on */
