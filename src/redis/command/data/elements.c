#include "redis/command/data/elements.h"

#include "base/memory.h"
#include "base/number.h"
#include "storage/types/layout.h"

#include <stdlib.h>

enum { /* the sizes up to which Redis uses its compact encodings */
       INTEGER_SET_MAX = 512,
       COMPACT_MAX = 128,
};

/* ---- replies ---- */

struct element_writer
elements_begin_array(struct reply *reply, uint32_t parts, uint64_t count)
{
    bool is_pair = (parts & (parts - 1)) != 0;
    bool is_nested = is_pair && reply->proto == 3;

    reply_array(reply, (int64_t)(is_pair && !is_nested ? 2 * count : count));
    return (struct element_writer){reply, parts, is_nested};
}

bool
elements_write(void *context, const struct element *element)
{
    const struct element_writer *writer = context;
    struct reply *reply = writer->reply;

    if (writer->is_nested) reply_array(reply, 2);
    if (writer->parts & SHOW_NAME) reply_bulk(reply, element->name);
    if (writer->parts & SHOW_VALUE) reply_bulk(reply, element->value);
    if (writer->parts & SHOW_SCORE) reply_double(reply, element->score);
    return !reply->is_broken;
}

/* ---- small sets of integers ---- */

struct integer_set {
    struct integer {
        int64_t value;
        struct bytes name;
    } items[INTEGER_SET_MAX];
    size_t count;
};

static bool
add_integer(void *context, const struct element *element)
{
    struct integer_set *set = context;
    struct integer *item = &set->items[set->count];

    if (!number_parse_int(element->name, &item->value)) return false;
    item->name = element->name;
    set->count++;
    return true;
}

static int
compare_integers(const void *a, const void *b)
{
    const struct integer *one = a, *two = b;

    return (one->value > two->value) - (one->value < two->value);
}

/* Return false unless the collection is a small set of integers. */
static bool
read_integers(const struct collection *collection, struct integer_set *set)
{
    uint64_t count = collection_count(collection);

    if (collection_type(collection) != TYPE_SET || count > INTEGER_SET_MAX)
        return false;
    set->count = 0;
    collection_walk(collection, 0, count, false, add_integer, set);
    return set->count == count;
}

void
elements_walk_all(const struct collection *collection, element_visitor *visit,
                  void *context)
{
    struct integer_set set;
    size_t i;

    if (!read_integers(collection, &set)) {
        collection_walk(collection, 0, collection_count(collection), false,
                        visit, context);
        return;
    }
    qsort(set.items, set.count, sizeof(*set.items), compare_integers);
    for (i = 0; i < set.count; i++) {
        if (!visit(context, &(struct element){.name = set.items[i].name}))
            break;
    }
}

bool
elements_are_few(const struct collection *collection)
{
    struct integer_set set;

    return collection_count(collection) <= COMPACT_MAX ||
           read_integers(collection, &set);
}

void
elements_order_integers(struct member_list *list)
{
    struct integer_set set;
    size_t i;

    if (list->count > INTEGER_SET_MAX) return;
    set.count = 0;
    for (i = 0; i < list->count; i++) {
        if (!add_integer(&set, &(struct element){.name = list->items[i].name}))
            return;
    }
    qsort(set.items, set.count, sizeof(*set.items), compare_integers);
    for (i = 0; i < list->count; i++)
        list->items[i].name = set.items[i].name;
}

/* ---- lists ---- */

void *
elements_grow(const struct cmd_call *call, void *items, size_t count,
              size_t *capacity, size_t item_size)
{
    size_t wanted = (size_t)max_u64(64, 2 * count);

    /* Both growing and qsort() copy the array. */
    if (!effects_borrow(call, 2 * item_size)) return NULL;
    if (count < *capacity) return items;
    items = mem_try_resize(items, wanted * item_size);
    if (items != NULL) *capacity = wanted;
    return items;
}

bool
elements_gather(void *context, const struct element *element)
{
    struct member_list *list = context;
    struct member *items = elements_grow(list->call, list->items, list->count,
                                         &list->capacity, sizeof(*items));

    if (items == NULL) {
        list->has_failed = true;
        return false;
    }
    list->items = items;
    items[list->count++] = (struct member){element->name, element->score};
    return true;
}

enum { STORED_OVERHEAD = 8 };

bool
elements_store(const struct cmd_call *call, struct collection *result,
               struct bytes text, double score)
{
    enum value_type type = collection_type(result);
    size_t bytes = text.size + STORED_OVERHEAD;

    /* A sorted set has each member in its index too. */
    if (!effects_borrow_value(call, bytes) ||
        (type == TYPE_ZSET && !effects_borrow(call, bytes))) {
        result->has_failed = true;
    } else if (type == TYPE_LIST) {
        collection_insert(result, collection_count(result), text);
    } else {
        (void)elements_put_score(result, text, type == TYPE_SET ? 0 : score);
    }
    return !collection_has_failed(result);
}

/* A repeated member must not be charged. A short one is charged after it has
 * been added, which saves a lookup. */
bool
elements_store_once(const struct cmd_call *call, struct collection *set,
                    struct bytes name)
{
    enum { SHORT_BYTES = 4096 };
    struct element known;

    if (name.size > SHORT_BYTES)
        return collection_find(set, name, &known) ||
               elements_store(call, set, name, 0);
    if (elements_put_score(set, name, 0) == PUT_ADDED &&
        !effects_borrow_value(call, name.size + STORED_OVERHEAD))
        set->has_failed = true;
    return !collection_has_failed(set);
}

/* ---- shared handlers ---- */

void
elements_run_count(struct cmd_call *call, enum value_type type)
{
    const struct collection *collection = cmd_open_read(call, &call->key, type);

    if (collection != NULL)
        reply_int(call->reply, (int64_t)collection_count(collection));
}

void
elements_run_exists(struct cmd_call *call, enum value_type type)
{
    const struct collection *collection = cmd_open_read(call, &call->key, type);
    struct element found;

    if (collection == NULL) return;
    reply_int(call->reply, collection_find(collection, call->args[2], &found));
}

void
elements_run_remove(struct cmd_call *call, enum value_type type)
{
    struct collection *collection = cmd_open_write(call, &call->key, type);
    int64_t removed = 0;
    uint32_t at;

    if (collection == NULL) return;
    for (at = 2; at < call->arg_count; at++)
        removed += collection_remove(collection, call->args[at]);
    reply_int(call->reply, removed);
}
