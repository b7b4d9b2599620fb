/*
 * The JSON commands that only read.
 */
#include "redis/command/data.h"
#include "redis/command/data/arguments.h"
#include "redis/command/data/json_call.h"
#include "redis/command/server/admin.h"

#include <inttypes.h>
#include <stdlib.h>

enum { ROW_BYTES = 8, ESCAPE_BYTES = 6, SMALL_TEXT_BYTES = 256 * 1024 };

/* ---- JSON.GET, JSON.MGET ---- */

/* A single value is the first match, and there must be one. */
static void
print_matches(const struct json_call *json, struct doc_printer *printer,
              bool is_single)
{
    uint32_t count = is_single ? 1 : json_call_count(json), i;

    /* The reply copies the text. The document itself can always be read. */
    printer->bytes_max = min_u64(
        printer->bytes_max,
        max_u64(effects_available(json->call) / 2,
                SMALL_TEXT_BYTES + ESCAPE_BYTES * json->doc->elements.bytes));
    if (!is_single) doc_print_open(printer, DOC_ARRAY);
    for (i = 0; i < count && !printer->has_failed; i++) {
        struct doc_value value = json_call_match(json, i).value;

        if (!is_single) doc_print_child(printer, NULL);
        doc_print(printer, &value);
    }
    if (!is_single) doc_print_close(printer, DOC_ARRAY);
}

/* Without a format after it, "format" is a legacy path. */
static bool
is_format(const struct cmd_call *call, uint32_t at, const char *format)
{
    return at + 1 < call->arg_count && cmd_arg_is(call, at, "format") &&
           cmd_arg_is(call, at + 1, format);
}

/* Return the index of the first path from `at` on, or at least arg_count. */
static uint32_t
skip_options(const struct cmd_call *call, uint32_t at,
             struct doc_printer *printer)
{
    for (; at < call->arg_count; at++) {
        struct bytes *option;

        if (cmd_arg_is(call, at, "noescape")) continue;
        if (is_format(call, at, "string")) {
            at++;
            continue;
        }
        if (cmd_arg_is(call, at, "indent")) {
            option = &printer->indent;
        } else if (cmd_arg_is(call, at, "newline")) {
            option = &printer->newline;
        } else if (cmd_arg_is(call, at, "space")) {
            option = &printer->space;
        } else {
            break;
        }
        if (++at < call->arg_count) *option = call->args[at];
    }
    return at;
}

struct path_use {
    struct bytes text;
    bool is_printed;
};

static int
compare_paths(const void *a, const void *b)
{
    return bytes_compare(((const struct path_use *)a)->text,
                         ((const struct path_use *)b)->text);
}

/* Fill json->paths for is_repeat(). Replies on failure. */
static bool
sort_paths(struct json_call *json, uint32_t count)
{
    struct cmd_call *call = json->call;
    struct doc_printer ignored;
    uint32_t at = 1;

    while ((at = skip_options(call, at + 1, &ignored)) < call->arg_count) {
        struct path_use use = {.text = call->args[at]};

        if (is_format(call, at, "expand") || is_format(call, at, "expand1") ||
            is_format(call, at, "strings"))
            return arguments_fail(call, "ERR only FORMAT STRING is supported");
        if (buf_add(&json->paths, &use, sizeof(use)) != ERR_OK) {
            data_no_memory(call);
            return false;
        }
    }
    qsort(json->paths.data, count, sizeof(struct path_use), compare_paths);
    return true;
}

/* Equal paths find the same element. */
static bool
is_repeat(const struct json_call *json, uint32_t at)
{
    struct path_use key = {.text = json->call->args[at]};
    struct path_use *use =
        bsearch(&key, json->paths.data, json->paths.used / sizeof(key),
                sizeof(key), compare_paths);

    ASSERT(use != NULL);
    if (use->is_printed) return true;
    use->is_printed = true;
    return false;
}

/* Several paths give an object with a member for each distinct one. */
static void
get(struct json_call *json)
{
    struct cmd_call *call = json->call;
    struct doc_printer printer = json_call_printer(json), ignored;
    uint32_t count = 0, at = 1;
    bool is_legacy = true;

    for (; (at = skip_options(call, at + 1, &printer)) < call->arg_count;
         count++)
        is_legacy &= jsonpath_is_legacy(call->args[at]);
    if (at > call->arg_count) {
        data_syntax_error(call);
        return;
    }
    if (count > 1 && !sort_paths(json, count)) return;
    if (!json_call_open(json, 1)) return;
    if (json_call_is_absent(json)) {
        reply_null(call->reply);
        return;
    }
    if (count > 1) doc_print_open(&printer, DOC_OBJECT);
    at = skip_options(call, 2, &ignored);
    do {
        if (count > 1 && is_repeat(json, at)) continue;
        if (!json_call_path(json, at) || !json_call_select(json)) return;
        if (is_legacy && json_call_count(json) == 0) {
            json_call_path_error(json, "does not exist");
            return;
        }
        if (count > 1) doc_print_child(&printer, &json->path_text);
        print_matches(json, &printer, is_legacy);
    } while ((at = skip_options(call, at + 1, &ignored)) < call->arg_count);
    if (count > 1) doc_print_close(&printer, DOC_OBJECT);
    if (printer.has_failed) {
        reply_error(call->reply, json_call_too_long);
    } else {
        reply_bulk(call->reply, buf_bytes(&json->text));
    }
}

/* A key of another type gives null. */
static bool
get_one_of_many(struct json_call *json, uint32_t at)
{
    struct cmd_call *call = json->call;
    struct doc_printer printer = json_call_printer(json);
    struct store_key key = cmd_key(call, at);
    enum value_type type = TYPE_JSON;

    (void)cmd_key_type(call, &key, &type);
    json->matches.used = json->text.used = 0;
    if (type == TYPE_JSON && !json_call_open(json, at)) return false;
    if (type == TYPE_JSON && !json_call_is_absent(json)) {
        if (!json_call_select(json)) return false;
        if (!json->path.is_legacy || json_call_count(json) > 0)
            print_matches(json, &printer, json->path.is_legacy);
    }
    if (printer.has_failed || !json_call_may_reply(json))
        return arguments_fail(call, json_call_too_long);
    if (json->text.used > 0) {
        reply_bulk(call->reply, buf_bytes(&json->text));
    } else {
        reply_null(call->reply);
    }
    return true;
}

static void
get_many(struct json_call *json)
{
    struct reply *reply = json->call->reply;
    uint32_t last = json->call->arg_count - 1, at;
    size_t start = reply_defer(reply);

    if (!json_call_path(json, last)) return;
    for (at = 1; at < last; at++) {
        size_t end = reply->out.used;

        if (get_one_of_many(json, at)) continue;
        if (reply->is_broken) return;
        /* Only the error remains. */
        memmove(reply->out.data + start, reply->out.data + end,
                reply->out.used - end);
        reply->out.used -= end - start;
        reply->last_error = start;
        return;
    }
    reply_set_array(reply, start, last - 1);
}

/* ---- facts about each match ---- */

static void
reply_type(struct json_call *json, const struct doc_value *value)
{
    static const char *const names[] = {"null",    "boolean", "boolean",
                                        "integer", "integer", "number",
                                        "string",  "array",   "object"};

    reply_bulk_str(json->call->reply, names[value->kind]);
}

static void
type(struct json_call *json)
{
    static const struct json_read read = {.kinds = JSON_ANY,
                                          .allows_absent_legacy_path = true,
                                          .reply = reply_type};
    struct reply *reply = json->call->reply;
    uint32_t errors = reply->errors;
    size_t start = reply_defer(reply);

    if (!json_call_path(json, 2) || !json_call_open(json, 1)) return;
    if (json_call_is_absent(json)) {
        reply_null(reply);
    } else {
        json_call_reply_each(json, &read);
    }
    if (reply->proto == 3 && reply->errors == errors)
        reply_set_array(reply, start, 1);
}

static void
reply_length(struct json_call *json, const struct doc_value *value)
{
    reply_int(json->call->reply, value->kind == DOC_STRING
                                     ? (int64_t)value->text.size
                                     : doc_span_of(value).count);
}

static void
reply_names(struct json_call *json, const struct doc_value *object)
{
    struct doc_children children;
    struct doc_node node;

    reply_array(json->call->reply, doc_span_of(object).count);
    doc_children_open(&children, object);
    while (doc_children_next(&children, &node))
        reply_bulk(json->call->reply, node.name);
}

/* Only a legacy path allows an absent key. */
static void
describe(struct json_call *json, enum doc_kind kind, const char *wrong_kind,
         void (*reply)(struct json_call *json, const struct doc_value *value))
{
    if (!json_call_path(json, 2)) return;
    json_call_read(json, &(struct json_read){
                             .kinds = 1u << kind,
                             .wrong_kind = wrong_kind,
                             .allows_absent_key = json->path.is_legacy,
                             .allows_absent_legacy_path = kind == DOC_OBJECT,
                             .reply = reply});
}

static void
string_length(struct json_call *json)
{
    describe(json, DOC_STRING, JSON_NOT_STRING, reply_length);
}

static void
array_length(struct json_call *json)
{
    describe(json, DOC_ARRAY, JSON_NOT_ARRAY, reply_length);
}

static void
object_length(struct json_call *json)
{
    describe(json, DOC_OBJECT, JSON_NOT_OBJECT, reply_length);
}

static void
object_names(struct json_call *json)
{
    describe(json, DOC_OBJECT, JSON_NOT_OBJECT, reply_names);
}

/* The end is exclusive, and 0 stands for the array's length. A start beyond the
 * end of the array is its last element. As in Redis, 3 does not find 3.0. */
static void
reply_index(struct json_call *json, const struct doc_value *array)
{
    struct doc_value wanted = json_call_value(json, 0);
    struct doc_span span = doc_span_of(array);
    int64_t count = span.count, at = json->numbers[0], end = json->numbers[1];

    if (at < 0) at += count;
    if (at >= count) at = count - 1;
    if (at < 0) at = 0;
    if (end <= 0) end += count;
    if (end > count) end = count;
    for (; at < end && json->steps >= 0; at++) {
        struct doc_node node = doc_at(json->doc, span.first + (uint64_t)at);

        if (doc_equal(&node.value, &wanted, &json->steps) &&
            node.value.kind == wanted.kind)
            break;
    }
    reply_int(json->call->reply, at < end ? at : -1);
}

static void
array_index(struct json_call *json)
{
    static const struct json_read read = {.kinds = 1 << DOC_ARRAY,
                                          .wrong_kind = JSON_NOT_ARRAY,
                                          .reply = reply_index};

    if (json_call_integers(json, 4) && json_call_path(json, 2) &&
        json_call_values(json, 3, 1))
        json_call_read(json, &read);
}

static void
reply_resp(struct json_call *json, const struct doc_value *value)
{
    struct reply *reply = json->call->reply;
    bool is_object = value->kind == DOC_OBJECT;
    struct doc_children children;
    struct doc_node node;

    switch (value->kind) {
    case DOC_NULL: reply_null(reply); return;
    case DOC_FALSE: reply_status(reply, "false"); return;
    case DOC_TRUE: reply_status(reply, "true"); return;
    case DOC_INTEGER: reply_int(reply, value->integer); return;
    case DOC_UNSIGNED: reply_bulkf(reply, "%" PRIu64, value->large); return;
    case DOC_DOUBLE: reply_double(reply, value->real); return;
    case DOC_STRING: reply_bulk(reply, value->text); return;
    case DOC_ARRAY:
    case DOC_OBJECT: break;
    }
    reply_array(reply, 1 + (int64_t)doc_span_of(value).count * (1 + is_object));
    reply_status(reply, is_object ? "{" : "[");
    doc_children_open(&children, value);
    while (json_call_may_reply(json) && doc_children_next(&children, &node)) {
        if (is_object) reply_bulk(reply, node.name);
        reply_resp(json, &node.value);
    }
}

static void
resp(struct json_call *json)
{
    static const struct json_read read = {
        .kinds = JSON_ANY, .allows_absent_key = true, .reply = reply_resp};

    if (json_call_path(json, 2)) json_call_read(json, &read);
}

static void
reply_memory(struct json_call *json, const struct doc_value *value)
{
    uint64_t bytes = value->kind == DOC_STRING ? value->text.size : 0;

    json->text.used = 0;
    if (doc_is_container(value)) {
        bytes = min_u64(doc_survey(value, &json->text), UINT32_MAX);
        json->steps -= (int64_t)(bytes / ROW_BYTES);
    }
    reply_int(json->call->reply, (int64_t)bytes + ROW_BYTES);
}

static void
memory(struct json_call *json)
{
    static const struct json_read read = {.kinds = JSON_ANY,
                                          .reply = reply_memory};

    if (!json_call_path(json, 3) || !json_call_open(json, 2)) return;
    if (!json_call_is_absent(json)) {
        json_call_reply_each(json, &read);
    } else if (json->path.is_legacy) {
        reply_int(json->call->reply, 0);
    } else {
        reply_array(json->call->reply, 0);
    }
}

JSON_HANDLER(get)
JSON_HANDLER(get_many)
JSON_HANDLER(type)
JSON_HANDLER(string_length)
JSON_HANDLER(array_length)
JSON_HANDLER(object_length)
JSON_HANDLER(object_names)
JSON_HANDLER(array_index)
JSON_HANDLER(resp)
JSON_HANDLER(memory)

/* clang-format off */
const struct cmd_spec cmd_json_read_table[] = {
    {.name = "json.get", .group = "json",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_get, .acl = "read slow json",
     .key_spec = "RO access", .since = "1.0.0",
     .complexity = "O(M) for values of size M",
     .summary = "Returns the values at one or more paths as JSON text.",
     .syntax = "key [INDENT indent] [NEWLINE newline] [SPACE space] [path "
               "[path ...]]"},
    {.name = "json.mget", .group = "json",
     .args_min = 3, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = -2, .key_step = 1,
     .span = CMD_SPAN_EACH, .merge = CMD_MERGE_BY_KEY,
     .run = run_get_many, .acl = "read slow json",
     .key_spec = "RO access", .since = "1.0.0",
     .complexity = "O(M) for values of size M",
     .summary = "Returns the values at a path in several documents.",
     .syntax = "key [key ...] path"},
    {.name = "json.type", .group = "json",
     .args_min = 2, .args_max = 3,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_type, .acl = "read slow json",
     .key_spec = "RO access", .since = "1.0.0",
     .complexity = "O(log N) for each match",
     .summary = "Returns the types of the values at a path.",
     .syntax = "key [path]"},
    {.name = "json.strlen", .group = "json",
     .args_min = 2, .args_max = 3,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_string_length, .acl = "read slow json",
     .key_spec = "RO access", .since = "1.0.0",
     .complexity = "O(log N) for each match",
     .summary = "Returns the lengths of the strings at a path, in bytes.",
     .syntax = "key [path]"},
    {.name = "json.arrlen", .group = "json",
     .args_min = 2, .args_max = 3,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_array_length, .acl = "read slow json",
     .key_spec = "RO access", .since = "1.0.0",
     .complexity = "O(log N) for each match",
     .summary = "Returns the lengths of the arrays at a path.",
     .syntax = "key [path]"},
    {.name = "json.objlen", .group = "json",
     .args_min = 2, .args_max = 3,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_object_length, .acl = "read slow json",
     .key_spec = "RO access", .since = "1.0.0",
     .complexity = "O(log N) for each match",
     .summary = "Counts the members of the objects at a path.",
     .syntax = "key [path]"},
    {.name = "json.objkeys", .group = "json",
     .args_min = 2, .args_max = 3,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_object_names, .acl = "read slow json",
     .key_spec = "RO access", .since = "1.0.0",
     .complexity = "O(M) for M members",
     .summary = "Returns the member names of the objects at a path.",
     .syntax = "key [path]"},
    {.name = "json.arrindex", .group = "json",
     .args_min = 4, .args_max = 6,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_array_index, .acl = "read slow json",
     .key_spec = "RO access", .since = "1.0.0",
     .complexity = "O(M) for values of size M",
     .summary = "Finds a value in the arrays at a path.",
     .syntax = "key path value [start [stop]]"},
    {.name = "json.resp", .group = "json",
     .args_min = 2, .args_max = 3,
     .flags = CMD_READONLY,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_resp, .acl = "read slow json",
     .key_spec = "RO access", .since = "1.0.0",
     .complexity = "O(M) for values of size M",
     .summary = "Returns the values at a path as nested replies.",
     .syntax = "key [path]"},
    {.name = "json.debug", .group = "json",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_SUBCOMMANDS,
     .run = admin_container, .acl = "slow json",
     .since = "1.0.0",
     .complexity = "Depends on the subcommand",
     .summary = "Reports on the inside of a document.",
     .syntax = "subcommand [key [path]]"},
    {.name = "json.debug|memory", .group = "json",
     .args_min = 3, .args_max = 4,
     .flags = CMD_READONLY,
     .key_first = 2, .key_last = 2, .key_step = 1,
     .run = run_memory, .acl = "read slow json",
     .key_spec = "RO", .since = "1.0.0",
     .complexity = "O(M) for values of size M",
     .summary = "Estimates the bytes that the values at a path take.",
     .syntax = "key [path]"},
    {.name = "json.debug|help", .group = "json",
     .args_min = 2, .args_max = 2,
     .flags = CMD_LOADING | CMD_STALE,
     .run = admin_help, .acl = "slow json",
     .since = "1.0.0",
     .complexity = "O(1)",
     .summary = "Lists the subcommands."},
    {.name = NULL},
};
/* clang-format on */
