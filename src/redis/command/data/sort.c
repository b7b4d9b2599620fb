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
#include "redis/command/data/sort_keys.h"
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
    struct sort_pattern by, *gets;
    struct sort_keys keys;
    struct buf weights; /* copies of ALPHA weights */
    char digits[OBJECT_TEXT_ROOM];
    bool is_out_of_memory, has_bad_number;
    bool has_replied; /* a lookup failed and wrote its error */
    bool has_claimed; /* all keys, and none can have left memory since */
};

/* ---- arguments ---- */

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
    bool has_star = sort_keys_parse(args[at + 1]).has_star;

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
        if (bytes_is_nocase(args[at], "by") &&
            sort_keys_parse(args[at + 1]).has_star)
            return "ERR BY option of SORT denied due to insufficient ACL "
                   "permissions.";
        if (bytes_is_nocase(args[at], "get"))
            return "ERR GET option of SORT denied due to insufficient ACL "
                   "permissions.";
    }
    return NULL;
}

/* ---- patterns ---- */

static struct bytes
element_at(const void *items, size_t at)
{
    return ((const struct item *)items)[at].element;
}

/* Begin a pass in which each item is looked up with each pattern, in order. */
static void
begin_lookups(struct sort *sort, const struct sort_pattern *patterns,
              uint32_t count)
{
    sort_keys_begin(&sort->keys, (struct sort_pass){.call = sort->call,
                                                    .patterns = patterns,
                                                    .pattern_count = count,
                                                    .element_at = element_at,
                                                    .items = sort->items,
                                                    .item_count = sort->count});
}

/* Claim the pass's next key, which has this pattern. Return its readable string
 * or hash, or NULL. */
static const struct object *
next_object(struct sort *sort, const struct sort_pattern *pattern,
            struct store_key *key)
{
    struct cmd_call *call = sort->call;
    const struct object *object;

    if (sort->has_replied || sort->is_out_of_memory || !pattern->has_star)
        return NULL;
    sort->is_out_of_memory = !sort_keys_next(&sort->keys, key);
    if (sort->is_out_of_memory ||
        !(sort->has_claimed || nested_claim(call, key)))
        return NULL;
    object = cmd_peek(call, key);
    if (object == NULL ||
        object_type(object) !=
            (pattern->field.size > 0 ? TYPE_HASH : TYPE_STRING))
        return NULL;
    sort->has_replied = !data_is_whole(call, object);
    return sort->has_replied ? NULL : object;
}

/* Return false if there is no value. It is valid until the next lookup. */
static bool
look_up(struct sort *sort, const struct sort_pattern *pattern,
        struct bytes element, struct bytes *value)
{
    const struct collection *hash;
    const struct object *object;
    struct bytes field = pattern->field;
    struct element found;
    struct store_key key;

    *value = element;
    if (pattern->is_element) return true;
    object = next_object(sort, pattern, &key);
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

    if (options->by != 0 && !look_up(sort, &sort->by, item->element, &value))
        return;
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

struct item_heap {
    struct item *items;
    size_t count;
    int (*compare)(const void *a, const void *b);
    int sign; /* -1 for DESC */
};

static bool
comes_later(const struct item_heap *heap, const struct item *one,
            const struct item *two)
{
    int order = heap->compare(one, two);

    return heap->sign > 0 ? order > 0 : order < 0;
}

/* Put the item at this position or below. The last of the result is on top. */
static void
sift_down(const struct item_heap *heap, size_t at, struct item item)
{
    struct item *items = heap->items;

    for (size_t child; (child = 2 * at + 1) < heap->count; at = child) {
        child += child + 1 < heap->count &&
                 comes_later(heap, &items[child + 1], &items[child]);
        if (!comes_later(heap, &items[child], &item)) break;
        items[at] = items[child];
    }
    items[at] = item;
}

/* Replace the heap's items by those of all `count` that come first. */
static void
keep_first(const struct item_heap *heap, size_t count)
{
    for (size_t i = heap->count / 2; i-- > 0;)
        sift_down(heap, i, heap->items[i]);
    for (size_t i = heap->count; i < count; i++) {
        if (comes_later(heap, &heap->items[0], &heap->items[i]))
            sift_down(heap, 0, heap->items[i]);
    }
}

/* Put the `wanted` first items in order, and perhaps no others. */
static void
order_items(struct sort *sort, size_t wanted)
{
    enum { HEAP_SHARE = 4 }; /* of the items; for more, qsort() is as fast */
    const struct sort_options *options = &sort->options;
    struct item_heap heap = {sort->items, sort->count,
                             options->is_alpha ? compare_texts
                                               : compare_numbers,
                             options->is_descending ? -1 : 1};

    if (options->by != 0) {
        sort->by = sort_keys_parse(sort->call->args[options->by]);
        begin_lookups(sort, &sort->by, 1);
    }
    for (size_t i = 0; i < sort->count && !has_failed(sort); i++) {
        weigh(sort, &sort->items[i]);
        /* Equal texts keep their order, also after the reversal below. */
        if (options->is_descending) sort->items[i].position = sort->count - i;
    }
    if (sort->count == 0 || wanted == 0 || has_failed(sort)) return;
    if (options->is_alpha && options->by != 0) point_at_copies(sort);
    if (wanted <= sort->count / HEAP_SHARE) {
        heap.count = wanted;
        keep_first(&heap, sort->count);
    }
    qsort(heap.items, heap.count, sizeof(*heap.items), heap.compare);
    if (options->is_descending) reverse(heap.items, heap.count);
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
    if (!options->keeps_order) order_items(sort, (size_t)(first + count));
    sort->count = has_failed(sort) ? 0 : (size_t)count;
    if (sort->count > 0)
        memmove(sort->items, sort->items + first, count * sizeof(*sort->items));
}

/* ---- output ---- */

static bool
parse_gets(struct sort *sort)
{
    const struct cmd_call *call = sort->call;
    uint32_t count = 0;

    sort->gets = mem_try(sort->options.gets * sizeof(*sort->gets));
    if (sort->gets == NULL) return false;
    for (uint32_t at = sort->options.first_get; at < sort->options.end;
         at += 1 + values_of(call->args[at])) {
        if (cmd_arg_is(call, at, "get"))
            sort->gets[count++] = sort_keys_parse(call->args[at + 1]);
    }
    return true;
}

/* Claim and load the values, so that the output cannot fail halfway. */
static void
prepare_gets(struct sort *sort)
{
    struct store_key key;

    if (sort->options.gets == 0 || has_failed(sort)) return;
    sort->is_out_of_memory = !parse_gets(sort);
    if (sort->is_out_of_memory) return;
    begin_lookups(sort, sort->gets, sort->options.gets);
    for (size_t i = 0; i < sort->count; i++) {
        for (uint32_t k = 0; k < sort->options.gets; k++)
            (void)next_object(sort, &sort->gets[k], &key);
    }
    sort->has_claimed = store_external_count(sort->call->store) == 0;
    begin_lookups(sort, sort->gets, sort->options.gets);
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
        struct bytes element = sort->items[i].element;

        if (sort->options.gets == 0) emit(sort, list, &element);
        for (uint32_t k = 0; k < sort->options.gets; k++) {
            emit(sort, list,
                 look_up(sort, &sort->gets[k], element, &value) ? &value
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
    sort_keys_deinit(&sort.keys);
    mem_free(sort.gets);
    buf_deinit(&sort.weights);
    mem_free(sort.items);
    effects_repay(call);
}

bool
sort_only_reads(const struct cmd_call *call)
{
    struct sort_options options;

    return call->spec->run == run_sort &&
           parse_options(call->args, call->arg_count, false, &options) == NULL;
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
