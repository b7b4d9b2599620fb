#include "redis/command/data/json_call.h"

#include "base/compare.h"
#include "redis/command/data.h"
#include "redis/command/data/arguments.h"
#include "redis/command/txn/nest.h"
#include "storage/store/collections/collection_merge.h"
#include "storage/types/json/parse.h"

#include <stdlib.h>

enum {
    MEMORY_MIN = 16 * 1024 * 1024,
    QUOTED_BYTES_MAX = 128,
    /* A change of a row with a longer name or argument may fail. */
    SMALL_CHANGE_BYTES = 8 * 1024,
    /* A command that adds less does not draw on the budget. */
    SMALL_GROWTH_BYTES = 256 * 1024,
    /* A change set is copied on its way to the log and the followers. */
    CHANGE_SET_COPIES = 3,
    VALUE_BYTES_PER_STEP = 256,
    STEPS_PER_ADDED_STEP = 4,
};

const char json_call_too_complex[] =
    "ERR the path needs too much work or matches too many values";
const char json_call_too_long[] = "ERR the reply would be too long";
static const char no_memory[] =
    "OOM the JSON value needs more memory than maxmemory allows";

/* The most for one value or reply. Unlike the budget, it is the same in every
 * run of a transaction. */
static uint64_t
memory_max(const struct cmd_call *call)
{
    uint64_t limit = nest_limits_of(call).maxmemory;

    return limit > 0 ? max_u64(limit / 2, MEMORY_MIN) : UINT64_MAX;
}

static size_t
reply_max(const struct cmd_call *call)
{
    return min_u64(memory_max(call), STORE_VALUE_MAX);
}

void
json_call_run(struct cmd_call *call, void (*handler)(struct json_call *json))
{
    struct json_call json = {
        .call = call, .reply_end = call->reply->out.used + reply_max(call)};

    layout_init(&json.values, store_pool(call->store), TYPE_JSON);
    handler(&json);
    effects_release(call, json.change_bytes);
    jsonpath_deinit(&json.path);
    layout_deinit(&json.values);
    buf_deinit(&json.matches);
    buf_deinit(&json.paths);
    buf_deinit(&json.text);
    buf_deinit(&json.dropped);
    buf_deinit(&json.parents);
    buf_deinit(&json.results);
}

/* ---- arguments ---- */

bool
json_call_integers(struct json_call *json, uint32_t at)
{
    uint32_t i;

    for (i = 0; i < ARRAY_LEN(json->numbers) && at + i < json->call->arg_count;
         i++) {
        if (!cmd_int_arg(json->call, at + i, &json->numbers[i])) return false;
    }
    return true;
}

bool
json_call_path(struct json_call *json, uint32_t at)
{
    struct cmd_call *call = json->call;
    const char *error;

    json->path_text = at < call->arg_count ? call->args[at] : BYTES_LIT(".");
    jsonpath_deinit(&json->path);
    error = jsonpath_parse(&json->path, json->path_text, json->values.pool);
    if (error != NULL)
        reply_errorf(call->reply, "ERR invalid path at offset %zu: %s",
                     json->path.error_at, error);
    if (!nest_limits_of(call).has_old_rules)
        json->path.pattern_steps = &json->pattern_steps;
    else if (error == NULL && json->path.has_blanks)
        return arguments_fail(call, "ERR invalid path: unexpected blank");
    return error == NULL;
}

static bool
reserve_for_parser(void *context, uint64_t bytes)
{
    struct json_call *json = context;

    return effects_begin_parse(json->call, bytes, &json->parser_bytes);
}

bool
json_call_values(struct json_call *json, uint32_t at, uint32_t count)
{
    struct cmd_call *call = json->call;
    struct doc_parser parser = {.memory_max = memory_max(call),
                                .reserve = reserve_for_parser,
                                .context = json};
    uint32_t i;

    layout_deinit(&json->values);
    for (i = at; i < at + count; i++) {
        enum doc_parse_result result;

        if (call->args[i].size > DOC_BYTES_MAX)
            return arguments_fail(call, "ERR " DOC_TOO_LARGE);
        result = doc_parse(&parser, call->args[i], &json->values);
        effects_end_parse(call, json->parser_bytes);
        json->parser_bytes = 0;
        if (result == DOC_NO_MEMORY) return arguments_fail(call, no_memory);
        if (result == DOC_INVALID) {
            reply_errorf(call->reply, "ERR %s", parser.error);
            return false;
        }
    }
    json->value_count = count;
    json->value_depth = parser.depth;
    return true;
}

struct doc_value
json_call_value(const struct json_call *json, uint32_t index)
{
    return doc_at(&json->values, index).value;
}

bool
json_call_open(struct json_call *json, uint32_t at)
{
    struct cmd_call *call = json->call;
    struct store_key key = cmd_key(call, at);

    if (call->spec->flags & CMD_WRITE) {
        json->doc = json->writable = cmd_open_write(call, &key, TYPE_JSON);
    } else {
        json->doc = cmd_open_read(call, &key, TYPE_JSON);
    }
    if (json->doc == NULL) return false;
    json->steps = jsonpath_steps(json->doc);
    json->pattern_steps = jsonpath_pattern_steps(json->doc);
    return true;
}

bool
json_call_is_absent(const struct json_call *json)
{
    return collection_count(json->doc) == 0;
}

bool
json_call_select(struct json_call *json)
{
    return jsonpath_select(&json->path, json->doc, &json->steps,
                           &json->matches) ||
           arguments_fail(json->call, json_call_too_complex);
}

uint32_t
json_call_count(const struct json_call *json)
{
    return (uint32_t)(json->matches.used / sizeof(struct jsonpath_match));
}

static struct jsonpath_match
match_at(const struct json_call *json, uint32_t index)
{
    return ((const struct jsonpath_match *)(void *)json->matches.data)[index];
}

struct doc_node
json_call_match(const struct json_call *json, uint32_t index)
{
    return doc_at(json->doc, match_at(json, index).rank);
}

struct doc_printer
json_call_printer(struct json_call *json)
{
    return (struct doc_printer){.out = &json->text,
                                .bytes_max = reply_max(json->call)};
}

void
json_call_path_error(struct json_call *json, const char *problem)
{
    struct bytes text = json->path_text;
    const char *lead = "";

    if (json->path.is_legacy) lead = text.data[0] == '.' ? "$" : "$.";
    if (jsonpath_is_root(&json->path) && json->path.is_legacy) text.size = 0;
    reply_errorf(json->call->reply, "ERR Path '%s%.*s' %s", lead,
                 (int)min_u64(text.size, QUOTED_BYTES_MAX), text.data, problem);
}

/* ---- reading ---- */

static bool
has_kind(uint32_t kinds, const struct doc_value *value)
{
    return kinds >> value->kind & 1;
}

bool
json_call_may_reply(const struct json_call *json)
{
    const struct reply *reply = json->call->reply;

    return json->steps >= 0 && !reply->is_broken &&
           reply->out.used <= json->reply_end;
}

void
json_call_reply_each(struct json_call *json, const struct json_read *read)
{
    struct reply *reply = json->call->reply;
    bool is_legacy = json->path.is_legacy;
    size_t start = reply->out.used;
    uint32_t count, i;

    if (!json_call_select(json)) return;
    count = json_call_count(json);
    if (!is_legacy) {
        reply_array(reply, count);
    } else if (count > 0) {
        count = 1;
    } else if (read->allows_absent_legacy_path) {
        reply_null(reply);
    } else {
        json_call_path_error(json, "does not exist");
    }
    for (i = 0; i < count && json_call_may_reply(json); i++) {
        struct doc_value value = json_call_match(json, i).value;

        if (has_kind(read->kinds, &value)) {
            read->reply(json, &value);
        } else if (is_legacy) {
            json_call_path_error(json, read->wrong_kind);
        } else {
            reply_null(reply);
        }
    }
    if (json_call_may_reply(json) || reply->is_broken) return;
    reply->out.used = start;
    reply_error(reply,
                json->steps < 0 ? json_call_too_complex : json_call_too_long);
}

void
json_call_read(struct json_call *json, const struct json_read *read)
{
    if (!json_call_open(json, 1)) return;
    if (!json_call_is_absent(json)) {
        json_call_reply_each(json, read);
    } else if (read->allows_absent_key) {
        reply_null(json->call->reply);
    } else {
        reply_error(json->call->reply, JSON_NO_KEY);
    }
}

/* ---- writing ---- */

static struct doc_value *
result_at(const struct json_call *json, uint32_t index)
{
    return (struct doc_value *)(void *)json->results.data + index;
}

const struct doc_value *
json_call_result(const struct json_call *json, uint32_t index)
{
    return result_at(json, index);
}

/* Return true if the change writes a few short rows, and so cannot fail half
 * way. It then needs no snapshot. */
static bool
is_small(const struct json_call *json, const struct json_change *change)
{
    const struct tree *rows = &json->doc->elements;
    struct doc_node node;

    if (json_call_count(json) > 1 || json->value_depth > 0 ||
        json->values.elements.bytes + json->path_text.size >
            SMALL_CHANGE_BYTES ||
        rows->bytes > DOC_BYTES_MAX / 2 || rows->count > DOC_ROWS_MAX / 2)
        return false;
    node = json_call_match(json, 0);
    return node.name.size <= SMALL_CHANGE_BYTES &&
           !(change->drops_values && doc_is_container(&node.value));
}

static const char *
apply_one(struct json_call *json, const struct json_change *change,
          uint32_t index)
{
    struct doc_node node = json_call_match(json, index);
    const char *error;

    if (!has_kind(change->kinds, &node.value)) return NULL;
    if (change->adds_values &&
        match_at(json, index).depth + change->adds_level + json->value_depth >
            DOC_DEPTH_MAX)
        return "ERR " DOC_TOO_DEEP;
    error = change->apply(json, &node, result_at(json, index));
    if (error == NULL && doc_is_too_large(json->doc))
        return "ERR " DOC_TOO_LARGE;
    /* cppcheck-suppress returnDanglingLifetime ; errors are static */
    return error;
}

static int64_t
steps_to_copy(const struct collection *doc)
{
    return (int64_t)(doc->elements.count +
                     doc->elements.bytes / VALUE_BYTES_PER_STEP);
}

static size_t
change_set_bytes(const struct collection *doc)
{
    return doc->change->ops != NULL ? doc->change->ops->used : 0;
}

/* Many matches multiply the work and memory of the arguments. Work that makes
 * the document grow is limited by memory alone. */
static const char *
apply_one_of_many(struct json_call *json, const struct json_change *change,
                  uint32_t index)
{
    int64_t size = steps_to_copy(json->doc);
    uint64_t had = json->doc->elements.bytes;
    size_t logged = change_set_bytes(json->doc);
    const char *error = apply_one(json, change, index);

    if (error != NULL || !(json->call->spec->flags & CMD_DENYOOM)) return error;
    logged = CHANGE_SET_COPIES * (change_set_bytes(json->doc) - logged);
    json->grown_bytes += logged + max_u64(json->doc->elements.bytes, had) - had;
    if (json->grown_bytes > SMALL_GROWTH_BYTES) {
        if (!effects_reserve(json->call, logged, true)) return no_memory;
        json->change_bytes += logged;
    }
    if (!change->drops_values || nest_limits_of(json->call).has_old_rules)
        return NULL;
    size = steps_to_copy(json->doc) - size;
    if (size > 0) json->steps += STEPS_PER_ADDED_STEP * size;
    json->steps -= steps_to_copy(&json->values);
    return json->steps < 0 ? json_call_too_complex : NULL;
}

/* Each entry of `order` is a rank, and below it the index of its match. */
static const char *
apply_in_order(struct json_call *json, const struct json_change *change,
               uint64_t *order)
{
    uint64_t before = layout_memory(json->doc), limit = memory_max(json->call);
    uint32_t count = json_call_count(json), i;
    const char *error = NULL;

    for (i = 0; i < count; i++) {
        order[i] = (uint64_t)match_at(json, i).rank << 32 | i;
        *result_at(json, i) = (struct doc_value){.kind = DOC_NULL};
    }
    qsort(order, count, sizeof(*order), compare_u64);
    for (i = count; i > 0 && error == NULL && !json->doc->has_failed; i--) {
        uint32_t index = (uint32_t)order[i - 1];

        if (i < count && order[i] >> 32 == order[i - 1] >> 32) {
            *result_at(json, index) = *result_at(json, (uint32_t)order[i]);
            continue;
        }
        error =
            (count > 1 ? apply_one_of_many : apply_one)(json, change, index);
        if (count > 1 &&
            max_u64(layout_memory(json->doc), before) - before > limit)
            error = no_memory;
    }
    return error;
}

bool
json_call_apply(struct json_call *json, const struct json_change *change)
{
    size_t count = json_call_count(json);
    const char *error = no_memory;

    if (count == 0) return true;
    if (!is_small(json, change)) cmd_expect_large_change(json->call, json->doc);
    /* The order follows the results. */
    if (buf_reserve(&json->results, count * (sizeof(struct doc_value) +
                                             sizeof(uint64_t))) == ERR_OK)
        error = apply_in_order(json, change,
                               (void *)result_at(json, (uint32_t)count));
    if (error == NULL && !json->doc->has_failed) return true;
    cmd_roll_back(json->call);
    if (error != NULL) return arguments_fail(json->call, error);
    data_no_memory(json->call);
    return false;
}

bool
json_call_write(struct json_call *json, const struct json_change *change,
                const struct doc_value **last)
{
    uint32_t end;

    *last = NULL;
    if (!json_call_open(json, 1)) return false;
    if (json_call_is_absent(json))
        return arguments_fail(json->call, JSON_NO_KEY);
    if (!json_call_select(json)) return false;
    if (!json->path.is_legacy || change->wrong_kind == NULL)
        return json_call_apply(json, change);
    for (end = json_call_count(json); end > 0; end--) {
        struct doc_value value = json_call_match(json, end - 1).value;

        if (!has_kind(change->kinds, &value)) continue;
        if (!json_call_apply(json, change)) return false;
        *last = result_at(json, end - 1);
        return true;
    }
    json_call_path_error(json, change->wrong_kind);
    return false;
}
