/*
 * SORT and SORT_RO. Their BY and GET patterns read keys that the command does
 * not name; it claims them through command/txn/nested.h.
 */
#include "redis/command/data/sort.h"

#include "base/err.h"
#include "base/memory.h"
#include "base/number.h"
#include "redis/command/data.h"
#include "redis/command/data/elements.h"
#include "redis/command/txn/nested.h"

#include <math.h>
#include <stdlib.h>

struct sort_options {
    uint32_t end;             /* of the client's arguments */
    uint32_t by, store;       /* argument indexes; 0: not given */
    uint32_t first_get, gets; /* index of the first GET; their number */
    int64_t offset, limit;
    bool is_descending, is_alpha;
    bool keeps_order; /* BY without a "*" */
};

struct item {
    struct bytes element; /* borrowed from the source */
    union {
        double number;
        struct bytes text; /* with ALPHA; data is NULL if the key is missing */
    } weight;
    size_t position; /* in the source */
};

struct sort {
    struct cmd_call *call;
    struct sort_options options;
    enum value_type type;
    struct item *items;
    size_t count, capacity;
    struct buf key;     /* a pattern with an element filled in */
    struct buf weights; /* copies of ALPHA weights */
    char digits[OBJECT_TEXT_ROOM];
    bool is_out_of_memory, has_bad_number;
    bool has_replied; /* a lookup failed and wrote its error */
};

/* ---- arguments ---- */

/* Return the first "*" before any zero byte, or NULL. */
static const char *
find_star(struct bytes pattern)
{
    if (pattern.size == 0) return NULL;
    return memchr(pattern.data, '*', strnlen(pattern.data, pattern.size));
}

/* Return how many values follow this option. */
static uint32_t
values_of(struct bytes option)
{
    if (bytes_is_nocase(option, "limit")) return 2;
    return bytes_is_nocase(option, "by") || bytes_is_nocase(option, "get") ||
           bytes_is_nocase(option, "store");
}

static void
read_named_option(const struct bytes *args, uint32_t at,
                  struct sort_options *options)
{
    bool has_star = find_star(args[at + 1]) != NULL;

    if (bytes_is_nocase(args[at], "store")) {
        options->store = at + 1;
        return;
    }
    if (bytes_is_nocase(args[at], "by")) {
        options->by = at + 1;
        options->keeps_order |= !has_star;
    } else if (options->gets++ == 0) {
        options->first_get = at;
    }
}

/* Return NULL or an error. Routing uses this too, so it needs no call. */
static const char *
parse_options(const struct bytes *args, uint32_t end, bool may_store,
              struct sort_options *options)
{
    static const char syntax_error[] = "ERR syntax error";
    uint32_t at, values;

    *options = (struct sort_options){.end = end, .limit = -1};
    for (at = 2; at < end; at += 1 + values) {
        values = values_of(args[at]);
        if (at + values >= end) return syntax_error;
        if (values == 2) {
            if (!number_parse_int(args[at + 1], &options->offset) ||
                !number_parse_int(args[at + 2], &options->limit)) {
                return "ERR value is not an integer or out of range";
            }
        } else if (values == 1) {
            read_named_option(args, at, options);
            if (options->store != 0 && !may_store) return syntax_error;
        } else if (bytes_is_nocase(args[at], "alpha")) {
            options->is_alpha = true;
        } else {
            options->is_descending = bytes_is_nocase(args[at], "desc");
            if (!options->is_descending && !bytes_is_nocase(args[at], "asc"))
                return syntax_error;
        }
    }
    return NULL;
}

static int32_t
find_sort_keys(const struct bytes *args, uint32_t count, uint32_t *at)
{
    struct sort_options options;

    (void)parse_options(args, count, true, &options);
    at[0] = 1;
    at[1] = options.store;
    return options.store != 0 ? 2 : 1;
}

static int32_t
find_source_key(const struct bytes *args, uint32_t count, uint32_t *at)
{
    (void)args;
    (void)count;
    at[0] = 1;
    return 1;
}

const char *
sort_refuse_patterns(const struct cmd_call *call)
{
    const struct bytes *args = call->args;
    uint32_t at;

    for (at = 2; at + 1 < call->arg_count; at += 1 + values_of(args[at])) {
        if (bytes_is_nocase(args[at], "by") && find_star(args[at + 1]) != NULL)
            return "ERR BY option of SORT denied due to insufficient ACL "
                   "permissions.";
        if (bytes_is_nocase(args[at], "get"))
            return "ERR GET option of SORT denied due to insufficient ACL "
                   "permissions.";
    }
    return NULL;
}

/* ---- patterns ---- */

/* Fill in "prefix*suffix" or "prefix*suffix->field" and claim the key. Return
 * false if there is no key to read. A string has an empty *field. */
static bool
claim(struct sort *sort, struct bytes pattern, struct bytes element,
      struct store_key *key, struct bytes *field)
{
    const char *star = find_star(pattern), *end, *arrow;
    struct buf *name = &sort->key;
    size_t rest;

    if (star == NULL) return false;
    end = pattern.data + pattern.size;
    rest = (size_t)(end - star) - 1;
    arrow = memmem(star + 1, strnlen(star + 1, rest), "->", 2);
    *field = BYTES_LIT("");
    if (arrow != NULL && arrow + 2 < end && arrow[2] != '\0') {
        *field = bytes_of(arrow + 2, (size_t)(end - arrow) - 2);
        rest = (size_t)(arrow - star) - 1;
    }
    name->used = 0;
    if (buf_reserve(name, pattern.size + element.size) != ERR_OK) {
        sort->is_out_of_memory = true;
        return false;
    }
    buf_must_add(name, pattern.data, (size_t)(star - pattern.data));
    buf_must_add(name, element.data, element.size);
    buf_must_add(name, star + 1, rest);
    *key =
        store_key(sort->call->store, sort->call->client->db, buf_bytes(name));
    return nested_claim(sort->call, key);
}

/* Return the readable string or hash that the pattern names, or NULL. */
static const struct object *
find_object(struct sort *sort, struct bytes pattern, struct bytes element,
            struct store_key *key, struct bytes *field)
{
    struct cmd_call *call = sort->call;
    const struct object *object;

    if (sort->has_replied || !claim(sort, pattern, element, key, field))
        return NULL;
    object = cmd_peek(call, key);
    if (object == NULL ||
        object_type(object) != (field->size > 0 ? TYPE_HASH : TYPE_STRING)) {
        return NULL;
    }
    sort->has_replied = !data_is_whole(call, object);
    return sort->has_replied ? NULL : object;
}

/* Return false if there is no value. It is valid until the next lookup. */
static bool
look_up(struct sort *sort, struct bytes pattern, struct bytes element,
        struct bytes *value)
{
    const struct collection *hash;
    const struct object *object;
    struct element found;
    struct store_key key;
    struct bytes field;

    *value = element;
    if (bytes_equal(pattern, BYTES_LIT("#"))) return true;
    object = find_object(sort, pattern, element, &key, &field);
    if (object == NULL) return false;
    if (field.size == 0) {
        *value = object_text(object, sort->digits);
        return true;
    }
    hash = cmd_open_read(sort->call, &key, TYPE_HASH);
    if (hash == NULL || !collection_find(hash, field, &found)) return false;
    *value = found.value;
    return true;
}

/* ---- sorting ---- */

static bool
add_item(void *context, const struct element *element)
{
    struct sort *sort = context;
    struct item *items = elements_grow(sort->call, sort->items, sort->count,
                                       &sort->capacity, sizeof(*items));

    if (items == NULL) {
        sort->is_out_of_memory = true;
        return false;
    }
    sort->items = items;
    items[sort->count] = (struct item){
        .element = sort->type == TYPE_LIST ? element->value : element->name,
        .position = sort->count};
    sort->count++;
    return true;
}

static bool
has_failed(const struct sort *sort)
{
    return sort->is_out_of_memory || sort->has_replied;
}

/* Empty text counts as 0, but an overflow is an error. */
static bool
parse_weight(struct bytes text, double *weight)
{
    return number_parse_double(text, weight) ||
           (number_parse_double_loosely(text, weight) && !isinf(*weight));
}

/* The buffer may move, so a text weight only gets its size here. */
static void
weigh(struct sort *sort, struct item *item)
{
    const struct sort_options *options = &sort->options;
    struct bytes value = item->element;

    if (options->by != 0 &&
        !look_up(sort, sort->call->args[options->by], item->element, &value)) {
        return;
    }
    if (!options->is_alpha) {
        sort->has_bad_number |= !parse_weight(value, &item->weight.number);
        return;
    }
    item->weight.text = value.size > 0 ? value : BYTES_LIT("");
    if (options->by != 0 &&
        (!effects_borrow(sort->call, 2 * value.size) ||
         buf_add(&sort->weights, value.data, value.size) != ERR_OK)) {
        sort->is_out_of_memory = true;
    }
}

static void
point_at_copies(struct sort *sort)
{
    size_t used = 0, i;

    for (i = 0; i < sort->count; i++) {
        struct bytes *text = &sort->items[i].weight.text;

        if (text->size > 0) text->data = sort->weights.data + used;
        used += text->size;
    }
}

static int
compare_numbers(const void *a, const void *b)
{
    const struct item *one = a, *two = b;

    if (one->weight.number != two->weight.number)
        return one->weight.number < two->weight.number ? -1 : 1;
    return bytes_compare(one->element, two->element);
}

static int
compare_texts(const void *a, const void *b)
{
    const struct item *one = a, *two = b;
    struct bytes left = one->weight.text, right = two->weight.text;
    int order = left.data == NULL || right.data == NULL
                    ? (left.data != NULL) - (right.data != NULL)
                    : bytes_compare(left, right);

    if (order != 0) return order;
    return (one->position > two->position) - (one->position < two->position);
}

static void
reverse(struct item *items, size_t count)
{
    size_t i;

    for (i = 0; i < count / 2; i++) {
        struct item item = items[i];

        items[i] = items[count - 1 - i];
        items[count - 1 - i] = item;
    }
}

static void
order_items(struct sort *sort)
{
    const struct sort_options *options = &sort->options;
    size_t i;

    for (i = 0; i < sort->count && !has_failed(sort); i++) {
        weigh(sort, &sort->items[i]);
        /* Equal texts keep their order, also after the reversal below. */
        if (options->is_descending) sort->items[i].position = sort->count - i;
    }
    if (sort->count == 0 || has_failed(sort)) return;
    if (options->is_alpha && options->by != 0) point_at_copies(sort);
    qsort(sort->items, sort->count, sizeof(*sort->items),
          options->is_alpha ? compare_texts : compare_numbers);
    if (options->is_descending) reverse(sort->items, sort->count);
}

/* Leave only the result in sort->items. */
static void
select_items(struct sort *sort, const struct collection *source)
{
    struct sort_options *options = &sort->options;
    uint64_t size = collection_count(source);
    uint64_t first =
        options->offset > 0 ? min_u64((uint64_t)options->offset, size) : 0;
    uint64_t count = min_u64((uint64_t)options->limit, size - first);

    if (options->keeps_order && sort->type != TYPE_SET) {
        if (count == 0) return;
        collection_walk(source,
                        options->is_descending ? size - 1 - first : first,
                        count, options->is_descending, add_item, sort);
        return;
    }
    /* A set has no order, so Redis sorts it where the result may be stored. */
    if (options->keeps_order &&
        (options->store != 0 || sort->call->is_in_script)) {
        options->keeps_order = false;
        options->is_alpha = true;
        options->by = 0;
    }
    elements_walk_all(source, add_item, sort);
    if (!options->keeps_order) order_items(sort);
    sort->count = has_failed(sort) ? 0 : (size_t)count;
    if (sort->count > 0)
        memmove(sort->items, sort->items + first, count * sizeof(*sort->items));
}

/* ---- output ---- */

/* Return the index of the next GET pattern at or after option *at, or 0. */
static uint32_t
next_get(const struct sort *sort, uint32_t *at)
{
    while (*at != 0 && *at < sort->options.end) {
        uint32_t option = *at;

        *at += 1 + values_of(sort->call->args[option]);
        if (cmd_arg_is(sort->call, option, "get")) return option + 1;
    }
    return 0;
}

/* Claim and load the values, so that the output cannot fail halfway. */
static void
prepare_gets(struct sort *sort)
{
    struct store_key key;
    struct bytes field;
    size_t i;

    for (i = 0; i < sort->count; i++) {
        uint32_t at = sort->options.first_get, pattern;

        while ((pattern = next_get(sort, &at)) != 0) {
            (void)find_object(sort, sort->call->args[pattern],
                              sort->items[i].element, &key, &field);
        }
    }
}

/* Append to the list, or without one to the reply. NULL is a missing value. */
static void
emit(struct sort *sort, struct collection *list, const struct bytes *value)
{
    if (list != NULL) {
        (void)elements_store(sort->call, list,
                             value != NULL ? *value : BYTES_LIT(""), 0);
    } else if (value != NULL) {
        reply_bulk(sort->call->reply, *value);
    } else {
        reply_null(sort->call->reply);
    }
}

static void
output(struct sort *sort)
{
    struct cmd_call *call = sort->call;
    uint64_t total = sort->count * max_u64(sort->options.gets, 1);
    struct collection *list = NULL;
    struct bytes value;
    size_t i;

    if (sort->options.store != 0) {
        struct store_key key = cmd_key(call, sort->options.store);

        list = cmd_open_new(call, &key, TYPE_LIST, false);
        if (list == NULL) return;
        reply_int(call->reply, (int64_t)total);
    } else {
        reply_array(call->reply, (int64_t)total);
    }
    for (i = 0; i < sort->count && !call->reply->is_broken; i++) {
        uint32_t at = sort->options.first_get, pattern;
        struct bytes element = sort->items[i].element;

        if (at == 0) emit(sort, list, &element);
        while ((pattern = next_get(sort, &at)) != 0) {
            emit(sort, list,
                 look_up(sort, call->args[pattern], element, &value) ? &value
                                                                     : NULL);
        }
    }
}

static void
sort_collection(struct sort *sort, const struct collection *source)
{
    select_items(sort, source);
    prepare_gets(sort);
    if (sort->has_replied || nested_is_abandoned(sort->call)) return;
    if (sort->is_out_of_memory) {
        data_no_memory(sort->call);
    } else if (sort->has_bad_number) {
        reply_error(sort->call->reply,
                    "ERR One or more scores can't be converted into double");
    } else {
        output(sort);
    }
}

static void
run_sort(struct cmd_call *call)
{
    struct sort sort = {.call = call};
    const struct collection *source;
    const char *error =
        parse_options(call->args, call->arg_count,
                      (call->spec->flags & CMD_WRITE) != 0, &sort.options);

    if (error != NULL) {
        reply_error(call->reply, error);
        return;
    }
    if (!cmd_key_type(call, &call->key, &sort.type) ||
        (sort.type != TYPE_SET && sort.type != TYPE_ZSET)) {
        sort.type = TYPE_LIST;
    }
    source = cmd_open_read(call, &call->key, sort.type);
    if (source == NULL) return;
    sort_collection(&sort, source);
    buf_deinit(&sort.key);
    buf_deinit(&sort.weights);
    mem_free(sort.items);
    effects_repay(call);
}

/* clang-format off */
const struct cmd_spec cmd_sort_table[] = {
    {.name = "sort", .group = "generic",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_DENYOOM | CMD_MOVABLEKEYS | CMD_CLAIMS,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .find_keys = find_sort_keys,
     .span = CMD_SPAN_STORE_SECOND,
     .run = run_sort, .acl = "write set sortedset list slow dangerous",
     .since = "1.0.0",
     .complexity = "O(N log N)",
     .summary = "Sorts a list, set or sorted set, and can store the result.",
     .syntax = "key [BY pattern] [LIMIT offset count] "
               "[GET pattern [GET pattern ...]] [ASC | DESC] [ALPHA] "
               "[STORE destination]"},
    {.name = "sort_ro", .group = "generic",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_READONLY | CMD_MOVABLEKEYS | CMD_CLAIMS,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .find_keys = find_source_key,
     .run = run_sort, .acl = "read set sortedset list slow dangerous",
     .since = "7.0.0",
     .complexity = "O(N log N)",
     .summary = "Returns the elements of a list, set or sorted set in order.",
     .syntax = "key [BY pattern] [LIMIT offset count] "
               "[GET pattern [GET pattern ...]] [ASC | DESC] [ALPHA]"},
    {.name = NULL},
};
/* clang-format on */
