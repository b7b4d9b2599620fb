/*
 * The JSON commands that write.
 */
#include "base/compare.h"
#include "redis/command/data.h"
#include "redis/command/data/arguments.h"
#include "redis/command/data/json_call.h"
#include "redis/command/txn/nest.h"
#include "storage/types/json/parse.h"

#include <stdlib.h>

#define NOT_AT_ROOT "ERR new objects must be created at the root"

/* ---- JSON.SET, JSON.MSET, JSON.MERGE ---- */

enum condition { ALWAYS, IF_ABSENT, IF_PRESENT };
enum outcome { FAILED, SKIPPED, STORED };

static const char *
replace_one(struct json_call *json, const struct doc_node *node,
            struct doc_value *result)
{
    *result = json_call_value(json, 0);
    doc_replace(json->writable, node->rank, result);
    return NULL;
}

static const char *
merge_one(struct json_call *json, const struct doc_node *node,
          struct doc_value *result)
{
    *result = json_call_value(json, 0);
    doc_merge(json->writable, node->rank, result);
    return NULL;
}

static const char *
add_one(struct json_call *json, const struct doc_node *node,
        struct doc_value *result)
{
    *result = json_call_value(json, 0);
    doc_add_member(json->writable, &node->value, json->name, result);
    return NULL;
}

static const struct json_change replacement = {.kinds = JSON_ANY,
                                               .adds_values = true,
                                               .drops_values = true,
                                               .apply = replace_one},
                                merger = {.kinds = JSON_ANY,
                                          .adds_values = true,
                                          .drops_values = true,
                                          .apply = merge_one};

static enum outcome
fail(struct json_call *json, const char *error)
{
    reply_error(json->call->reply, error);
    return FAILED;
}

/* The path matches nothing. Its last name can be added to an object. */
static enum outcome
add_member(struct json_call *json)
{
    static const struct json_change change = {.kinds = 1 << DOC_OBJECT,
                                              .adds_values = true,
                                              .adds_level = true,
                                              .apply = add_one};
    const struct jsonpath_node *last = jsonpath_take_last(&json->path);

    if (last == NULL) return fail(json, "ERR wrong static path");
    if (last->kind == JSONPATH_INDEX)
        return fail(json, "ERR array index out of range");
    if (!doc_is_valid_name(last->text))
        return fail(json, "ERR a member name must be UTF-8 without zero bytes");
    json->name = last->text;
    if (!json_call_select(json)) return FAILED;
    if (json_call_count(json) == 0 ||
        json_call_match(json, 0).value.kind != DOC_OBJECT)
        return SKIPPED;
    return json_call_apply(json, &change) ? STORED : FAILED;
}

/* The parsed argument becomes the key's value, without being copied. */
static void
replace_document(struct json_call *json, uint32_t at)
{
    struct store_key key = cmd_key(json->call, at);
    struct collection *doc = cmd_open_new(json->call, &key, TYPE_JSON, false);

    collection_copy(doc, &json->values);
    collection_set_expiry(doc, json->doc->expire_ms);
}

/* Arguments `at` and the next two are a key, a path and a value. */
static enum outcome
store(struct json_call *json, uint32_t at, const struct json_change *change,
      enum condition condition, bool is_alone)
{
    struct doc_value value;
    bool is_root, is_absent;

    if (!json_call_open(json, at) || !json_call_path(json, at + 1) ||
        !json_call_values(json, at + 2, 1))
        return FAILED;
    if (!is_alone) cmd_expect_large_change(json->call, json->doc);
    value = json_call_value(json, 0);
    is_root = jsonpath_is_root(&json->path);
    is_absent = json_call_is_absent(json);
    if (is_absent && condition == IF_PRESENT) return SKIPPED;
    if (is_absent && !is_root) return fail(json, NOT_AT_ROOT);
    if (!is_absent && !json_call_select(json)) return FAILED;
    if (!is_absent && json_call_count(json) == 0) {
        if (change == &merger && value.kind == DOC_NULL) return STORED;
        return condition == IF_PRESENT ? SKIPPED : add_member(json);
    }
    if (!is_absent && condition == IF_ABSENT) return SKIPPED;
    if (is_alone && is_root && (is_absent || change == &replacement)) {
        replace_document(json, at);
    } else if (is_absent) {
        doc_add_root(json->writable, &value);
    } else if (!json_call_apply(json, change)) {
        return FAILED;
    }
    return STORED;
}

static void
reply_outcome(const struct json_call *json, enum outcome outcome)
{
    if (outcome == STORED) reply_ok(json->call->reply);
    if (outcome == SKIPPED) reply_null(json->call->reply);
}

static void
set(struct json_call *json)
{
    struct cmd_call *call = json->call;
    enum condition condition = ALWAYS;

    if (call->arg_count == 5 && cmd_arg_is(call, 4, "nx")) {
        condition = IF_ABSENT;
    } else if (call->arg_count == 5 && cmd_arg_is(call, 4, "xx")) {
        condition = IF_PRESENT;
    } else if (call->arg_count > 4) {
        data_syntax_error(call);
        return;
    }
    reply_outcome(json, store(json, 1, &replacement, condition, true));
}

static void
merge(struct json_call *json)
{
    reply_outcome(json, store(json, 1, &merger, ALWAYS, true));
}

static void
set_many(struct json_call *json)
{
    struct cmd_call *call = json->call;
    uint32_t at;

    if (call->arg_count % 3 != 1) {
        (void)arguments_arity_error(call);
        return;
    }
    for (at = 1; at < call->arg_count; at += 3) {
        if (store(json, at, &replacement, ALWAYS, call->arg_count == 4) ==
            FAILED) {
            cmd_roll_back(call);
            return;
        }
    }
    reply_ok(call->reply);
}

/* ---- JSON.DEL, JSON.CLEAR ---- */

/* Note the containers that go, and the parent of each value. */
static const char *
remove_one(struct json_call *json, const struct doc_node *node,
           struct doc_value *result)
{
    (void)result;
    if (buf_add(&json->parents, &node->parent, sizeof(node->parent)) !=
            ERR_OK ||
        (json_call_count(json) > 1 &&
         doc_survey(&node->value, &json->dropped) == UINT64_MAX))
        json->writable->has_failed = true;
    doc_remove(json->writable, (struct doc_span){node->rank, 1});
    return NULL;
}

/* A value within another removed one does not count. */
static int64_t
count_removed(const struct json_call *json)
{
    size_t gone = json->dropped.used / sizeof(uint64_t), at;
    int64_t count = 0;

    if (gone > 0)
        qsort(json->dropped.data, gone, sizeof(uint64_t), compare_u64);
    for (at = 0; at < json->parents.used; at += sizeof(uint64_t))
        count +=
            gone == 0 || bsearch(json->parents.data + at, json->dropped.data,
                                 gone, sizeof(uint64_t), compare_u64) == NULL;
    return count;
}

static bool
is_emptied(const struct json_call *json)
{
    struct doc_value root = doc_at(json->doc, 0).value;

    return json_call_count(json) > 0 && doc_span_of(&root).count == 0 &&
           !nest_limits_of(json->call).has_old_rules;
}

/* The key goes with the root, or with the root's last child. */
static void
forget(struct json_call *json)
{
    static const struct json_change change = {
        .kinds = JSON_ANY, .drops_values = true, .apply = remove_one};
    struct cmd_call *call = json->call;

    if (!json_call_path(json, 2) || !json_call_open(json, 1)) return;
    if (json_call_is_absent(json)) {
        reply_int(call->reply, 0);
    } else if (jsonpath_is_root(&json->path)) {
        /* The open edit must not outlive its collection. */
        if (cmd_commit(call, call->reply->out.used))
            reply_int(call->reply, data_delete(call, &call->key));
    } else if (json_call_select(json) && json_call_apply(json, &change)) {
        if (is_emptied(json)) {
            if (!cmd_commit(call, call->reply->out.used)) return;
            (void)data_delete(call, &call->key);
        }
        reply_int(call->reply, count_removed(json));
    }
}

static const char *
clear_one(struct json_call *json, const struct doc_node *node,
          struct doc_value *result)
{
    struct doc_value zero = doc_integer(0);
    int64_t steps = 1;

    if (doc_is_container(&node->value)) {
        if (doc_span_of(&node->value).count == 0) return NULL;
        *result = (struct doc_value){.kind = node->value.kind};
    } else {
        if (doc_equal(&node->value, &zero, &steps)) return NULL;
        *result = zero;
    }
    doc_replace(json->writable, node->rank, result);
    json->numbers[0]++;
    return NULL;
}

static void
clear(struct json_call *json)
{
    static const struct json_change change = {
        .kinds = JSON_NUMBERS | 1 << DOC_ARRAY | 1 << DOC_OBJECT,
        .drops_values = true,
        .apply = clear_one};
    const struct doc_value *last;

    if (json_call_path(json, 2) && json_call_write(json, &change, &last))
        reply_int(json->call->reply, json->numbers[0]);
}

/* ---- changes with a result for each match ---- */

/* A result of the kind DOC_ARRAY is a popped element. Its ID holds the offset
 * and the size of its JSON in json->text. */
static void
reply_result(struct json_call *json, const struct doc_value *result)
{
    struct reply *reply = json->call->reply;

    if (result->kind == DOC_INTEGER) {
        reply_int(reply, result->integer);
    } else if (result->kind == DOC_UNSIGNED) {
        reply_double(reply, (double)result->large);
    } else if (result->kind == DOC_DOUBLE) {
        reply_double(reply, result->real);
    } else if (result->kind == DOC_ARRAY) {
        reply_bulk(reply, bytes_of(json->text.data + (result->id >> 32),
                                   (uint32_t)result->id));
    } else {
        reply_null(reply);
    }
}

static void
reply_results(struct json_call *json)
{
    uint32_t count = json_call_count(json), i;

    reply_array(json->call->reply, count);
    for (i = 0; i < count; i++)
        reply_result(json, json_call_result(json, i));
}

static void
write_and_reply(struct json_call *json, const struct json_change *change)
{
    const struct doc_value *last;

    if (!json_call_write(json, change, &last)) return;
    if (last != NULL) {
        reply_result(json, last);
    } else {
        reply_results(json);
    }
}

static const char *
calculate_one(struct json_call *json, const struct doc_node *node,
              struct doc_value *result)
{
    struct doc_value operand = json_call_value(json, 0);

    if (!doc_calculate((enum doc_operator)json->numbers[0], &node->value,
                       &operand, result))
        return result->kind == DOC_DOUBLE ? "ERR result is not a number"
                                          : "ERR numeric overflow";
    doc_replace(json->writable, node->rank, result);
    return NULL;
}

/* RESP2 gets JSON text. RESP3 always gets an array of numbers. */
static void
calculate(struct json_call *json, enum doc_operator operation)
{
    struct reply *reply = json->call->reply;
    struct json_change change = {.kinds = JSON_NUMBERS,
                                 .wrong_kind =
                                     reply->proto == 3 ? NULL : JSON_NOT_NUMBER,
                                 .apply = calculate_one};
    struct doc_printer printer = {.out = &json->text, .bytes_max = SIZE_MAX};
    const struct doc_value *last;
    struct doc_value operand;
    uint32_t i;

    if (!json_call_path(json, 2) || !json_call_values(json, 3, 1)) return;
    operand = json_call_value(json, 0);
    json->numbers[0] = operation;
    if (!doc_is_number(&operand)) {
        reply_error(reply, "ERR bad input number");
        return;
    }
    if (!json_call_write(json, &change, &last)) return;
    if (reply->proto == 3) {
        reply_results(json);
        return;
    }
    if (last != NULL) {
        doc_print(&printer, last);
    } else {
        doc_print_open(&printer, DOC_ARRAY);
        for (i = 0; i < json_call_count(json); i++) {
            doc_print_child(&printer, NULL);
            doc_print(&printer, json_call_result(json, i));
        }
        doc_print_close(&printer, DOC_ARRAY);
    }
    reply->is_broken |= printer.has_failed;
    reply_bulk(reply, buf_bytes(&json->text));
}

static void
increment(struct json_call *json)
{
    calculate(json, DOC_ADD);
}

static void
multiply(struct json_call *json)
{
    calculate(json, DOC_MULTIPLY);
}

static void
power(struct json_call *json)
{
    calculate(json, DOC_POWER);
}

static const char *
toggle_one(struct json_call *json, const struct doc_node *node,
           struct doc_value *result)
{
    bool is_true = node->value.kind == DOC_FALSE;

    doc_replace(json->writable, node->rank,
                &(struct doc_value){.kind = is_true ? DOC_TRUE : DOC_FALSE});
    *result = doc_integer(is_true);
    return NULL;
}

static void
toggle(struct json_call *json)
{
    static const struct json_change change = {.kinds = 1 << DOC_FALSE |
                                                       1 << DOC_TRUE,
                                              .wrong_kind = JSON_NOT_BOOLEAN,
                                              .apply = toggle_one};
    const struct doc_value *last;

    if (!json_call_path(json, 2) || !json_call_write(json, &change, &last))
        return;
    if (last != NULL) {
        reply_bulk_str(json->call->reply, last->integer ? "true" : "false");
    } else {
        reply_results(json);
    }
}

static const char *
extend_one(struct json_call *json, const struct doc_node *node,
           struct doc_value *result)
{
    struct bytes text = json_call_value(json, 0).text;

    *result = doc_integer((int64_t)(node->value.text.size + text.size));
    doc_append_text(json->writable, node->rank, text);
    return NULL;
}

static void
string_append(struct json_call *json)
{
    static const struct json_change change = {.kinds = 1 << DOC_STRING,
                                              .wrong_kind = JSON_NOT_STRING,
                                              .apply = extend_one};
    uint32_t count = json->call->arg_count;

    if (!json_call_path(json, count == 4 ? 2 : count) ||
        !json_call_values(json, count - 1, 1))
        return;
    if (json_call_value(json, 0).kind == DOC_STRING) {
        write_and_reply(json, &change);
    } else {
        reply_error(json->call->reply, "ERR the value is not a JSON string");
    }
}

/* ---- arrays ---- */

static const char *
insert_at(struct json_call *json, const struct doc_value *array, int64_t index,
          struct doc_value *result)
{
    int64_t count = doc_span_of(array).count;
    uint32_t i;

    if (index < 0) index += count;
    if (index < 0 || index > count) return "ERR index out of bounds";
    for (i = 0; i < json->value_count && !json->doc->has_failed; i++) {
        struct doc_value value = json_call_value(json, i);

        doc_insert(json->writable, array, (uint64_t)index + i, &value);
    }
    *result = doc_integer(count + json->value_count);
    return NULL;
}

static const char *
insert_one(struct json_call *json, const struct doc_node *node,
           struct doc_value *result)
{
    return insert_at(json, &node->value, json->numbers[0], result);
}

static const char *
append_one(struct json_call *json, const struct doc_node *node,
           struct doc_value *result)
{
    return insert_at(json, &node->value, doc_span_of(&node->value).count,
                     result);
}

static void
add_elements(struct json_call *json, bool has_index)
{
    struct json_change change = {.kinds = 1 << DOC_ARRAY,
                                 .wrong_kind = JSON_NOT_ARRAY,
                                 .adds_values = true,
                                 .adds_level = true,
                                 .apply = has_index ? insert_one : append_one};
    uint32_t first = has_index ? 4 : 3;

    if ((!has_index || cmd_int_arg(json->call, 3, &json->numbers[0])) &&
        json_call_path(json, 2) &&
        json_call_values(json, first, json->call->arg_count - first))
        write_and_reply(json, &change);
}

static void
array_append(struct json_call *json)
{
    add_elements(json, false);
}

static void
array_insert(struct json_call *json)
{
    add_elements(json, true);
}

/* An index outside the array stands for its nearer end. */
static const char *
pop_one(struct json_call *json, const struct doc_node *node,
        struct doc_value *result)
{
    struct doc_printer printer = json_call_printer(json);
    struct doc_span span = doc_span_of(&node->value);
    int64_t index = json->numbers[0];
    size_t start = json->text.used;
    struct doc_node element;

    if (span.count == 0) return NULL;
    if (index < 0) index += span.count;
    if (index < 0) index = 0;
    element = doc_at(json->doc,
                     span.first + min_u64((uint64_t)index, span.count - 1));
    doc_print(&printer, &element.value);
    if (printer.has_failed) return json_call_too_long;
    result->kind = DOC_ARRAY;
    result->id = (uint64_t)start << 32 | (json->text.used - start);
    doc_remove(json->writable, (struct doc_span){element.rank, 1});
    return NULL;
}

static const char *
trim_one(struct json_call *json, const struct doc_node *node,
         struct doc_value *result)
{
    struct doc_span span = doc_span_of(&node->value);
    struct rank_range kept =
        arguments_rank_range(json->numbers[0], json->numbers[1], span.count);
    uint32_t end = (uint32_t)(kept.first + kept.count);

    doc_remove(json->writable,
               (struct doc_span){span.first + end, span.count - end});
    doc_remove(json->writable,
               (struct doc_span){span.first, (uint32_t)kept.first});
    *result = doc_integer((int64_t)kept.count);
    return NULL;
}

static void
shorten(struct json_call *json, json_applier *apply)
{
    struct json_change change = {.kinds = 1 << DOC_ARRAY,
                                 .wrong_kind = JSON_NOT_ARRAY,
                                 .drops_values = true,
                                 .apply = apply};

    if (json_call_integers(json, 3) && json_call_path(json, 2))
        write_and_reply(json, &change);
}

static void
array_pop(struct json_call *json)
{
    json->numbers[0] = -1;
    shorten(json, pop_one);
}

static void
array_trim(struct json_call *json)
{
    shorten(json, trim_one);
}

JSON_HANDLER(set)
JSON_HANDLER(set_many)
JSON_HANDLER(merge)
JSON_HANDLER(forget)
JSON_HANDLER(clear)
JSON_HANDLER(increment)
JSON_HANDLER(multiply)
JSON_HANDLER(power)
JSON_HANDLER(toggle)
JSON_HANDLER(string_append)
JSON_HANDLER(array_append)
JSON_HANDLER(array_insert)
JSON_HANDLER(array_pop)
JSON_HANDLER(array_trim)

/* clang-format off */
const struct cmd_spec cmd_json_write_table[] = {
    {.name = "json.set", .group = "json",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_set, .acl = "write slow json",
     .key_spec = "RW update", .since = "1.0.0",
     .complexity = "O(M) for values of size M",
     .summary = "Sets the values at a path, or creates a document.",
     .syntax = "key path value [NX | XX]"},
    {.name = "json.mset", .group = "json",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 1, .key_last = -1, .key_step = 3,
     .span = CMD_SPAN_EACH, .merge = CMD_MERGE_OK,
     .run = run_set_many, .acl = "write slow json",
     .key_spec = "RW update", .since = "2.6.0",
     .complexity = "O(M) for values of size M",
     .summary = "Sets paths in several documents atomically.",
     .syntax = "key path value [key path value ...]"},
    {.name = "json.merge", .group = "json",
     .args_min = 4, .args_max = 4,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_merge, .acl = "write slow json",
     .key_spec = "RW update", .since = "2.6.0",
     .complexity = "O(M) for values of size M",
     .summary = "Applies a merge patch to the values at a path.",
     .syntax = "key path value"},
    {.name = "json.del", .group = "json",
     .args_min = 2, .args_max = 3,
     .flags = CMD_WRITE,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_forget, .acl = "write slow json",
     .key_spec = "RW delete", .since = "1.0.0",
     .complexity = "O(M) for values of size M",
     .summary = "Removes the values at a path.",
     .syntax = "key [path]"},
    {.name = "json.forget", .group = "json",
     .args_min = 2, .args_max = 3,
     .flags = CMD_WRITE,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_forget, .acl = "write slow json",
     .key_spec = "RW delete", .since = "1.0.0",
     .complexity = "O(M) for values of size M",
     .summary = "Another name for JSON.DEL.",
     .syntax = "key [path]"},
    {.name = "json.clear", .group = "json",
     .args_min = 2, .args_max = 3,
     .flags = CMD_WRITE,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_clear, .acl = "write slow json",
     .key_spec = "RW delete", .since = "2.0.0",
     .complexity = "O(M) for values of size M",
     .summary = "Empties the containers and zeroes the numbers at a path.",
     .syntax = "key [path]"},
    {.name = "json.numincrby", .group = "json",
     .args_min = 4, .args_max = 4,
     .flags = CMD_WRITE,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_increment, .acl = "write slow json",
     .key_spec = "RW access update", .since = "1.0.0",
     .complexity = "O(log N) for each match",
     .summary = "Adds to the numbers at a path.",
     .syntax = "key path value"},
    {.name = "json.nummultby", .group = "json",
     .args_min = 4, .args_max = 4,
     .flags = CMD_WRITE,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_multiply, .acl = "write slow json",
     .key_spec = "RW access update", .since = "1.0.0",
     .complexity = "O(log N) for each match",
     .summary = "Multiplies the numbers at a path.",
     .syntax = "key path value"},
    {.name = "json.numpowby", .group = "json",
     .args_min = 4, .args_max = 4,
     .flags = CMD_WRITE,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_power, .acl = "write slow json",
     .key_spec = "RW access update", .since = "1.0.0",
     .complexity = "O(log N) for each match",
     .summary = "Raises the numbers at a path to a power.",
     .syntax = "key path value"},
    {.name = "json.toggle", .group = "json",
     .args_min = 2, .args_max = 3,
     .flags = CMD_WRITE,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_toggle, .acl = "write slow json",
     .key_spec = "RW access update", .since = "2.0.0",
     .complexity = "O(log N) for each match",
     .summary = "Negates the booleans at a path.",
     .syntax = "key [path]"},
    {.name = "json.strappend", .group = "json",
     .args_min = 3, .args_max = 4,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_string_append, .acl = "write slow json",
     .key_spec = "RW insert", .since = "1.0.0",
     .complexity = "O(log N) for each match",
     .summary = "Appends to the strings at a path.",
     .syntax = "key [path] value"},
    {.name = "json.arrappend", .group = "json",
     .args_min = 4, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_array_append, .acl = "write slow json",
     .key_spec = "RW insert", .since = "1.0.0",
     .complexity = "O(M) for values of size M",
     .summary = "Appends values to the arrays at a path.",
     .syntax = "key path value [value ...]"},
    {.name = "json.arrinsert", .group = "json",
     .args_min = 5, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_array_insert, .acl = "write slow json",
     .key_spec = "RW insert", .since = "1.0.0",
     .complexity = "O(M) for values of size M",
     .summary = "Inserts values into the arrays at a path.",
     .syntax = "key path index value [value ...]"},
    {.name = "json.arrpop", .group = "json",
     .args_min = 2, .args_max = 4,
     .flags = CMD_WRITE,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_array_pop, .acl = "write slow json",
     .key_spec = "RW access delete", .since = "1.0.0",
     .complexity = "O(M) for values of size M",
     .summary = "Removes and returns an element of the arrays at a path.",
     .syntax = "key [path [index]]"},
    {.name = "json.arrtrim", .group = "json",
     .args_min = 5, .args_max = 5,
     .flags = CMD_WRITE,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_array_trim, .acl = "write slow json",
     .key_spec = "RW delete", .since = "1.0.0",
     .complexity = "O(M) for removed values of size M",
     .summary = "Keeps only a range of the arrays at a path.",
     .syntax = "key path start stop"},
    {.name = NULL},
};
/* clang-format on */
