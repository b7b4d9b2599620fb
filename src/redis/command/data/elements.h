/*
 * elements.h - reply with elements of hashes, sets and sorted sets, and gather
 * them in a temporary list.
 */
#ifndef REDIS_COMMAND_DATA_ELEMENTS_H
#define REDIS_COMMAND_DATA_ELEMENTS_H

#include "redis/command/collections.h"
#include "redis/command/data/arguments.h"

enum element_part { SHOW_NAME = 1, SHOW_VALUE = 2, SHOW_SCORE = 4 };

struct element_writer {
    struct reply *reply;
    uint32_t parts; /* enum element_part */
    bool is_nested; /* write each pair as an array of two */
};

/* Write the header of an array of `count` elements. RESP3 nests pairs. */
struct element_writer elements_begin_array(struct reply *reply, uint32_t parts,
                                           uint64_t count);
/* The context is a struct element_writer. Stops when the reply is too large. */
element_visitor elements_write;

/* Visit a whole collection. A small set of integers is visited in ascending
 * order, as in Redis. */
void elements_walk_all(const struct collection *collection,
                       element_visitor *visit, void *context);
/* True if a scan returns the collection in one call, as Redis does. */
bool elements_are_few(const struct collection *collection);

/* Add or update a member of a sorted set. */
static inline enum put_outcome
elements_put_score(struct collection *zset, struct bytes name, double score)
{
    struct element element = {.name = name, .score = score == 0 ? 0 : score};

    return collection_put(zset, &element);
}

struct member {
    struct bytes name; /* borrowed from a collection */
    double score;
};

/* Zero it and set `call`. */
struct member_list {
    const struct cmd_call *call;
    struct member *items;
    size_t count, capacity;
    bool has_failed; /* out of memory */
};

/* Append a name and score. The context is a struct member_list. */
element_visitor elements_gather;
/* Sort the list if it is a small set of integers. */
void elements_order_integers(struct member_list *list);

/* Make space for item number `count` of an array. Return the array, or NULL if
 * out of memory, in which case the old one stays valid. The caller must call
 * effects_repay(). */
void *elements_grow(const struct cmd_call *call, void *items, size_t count,
                    size_t *capacity, size_t item_size);

/* Add a member or list element to a collection from cmd_open_new(). If the
 * budget lacks its memory, return false; the command then fails with OOM. The
 * caller must call effects_repay(). */
bool elements_store(const struct cmd_call *call, struct collection *result,
                    struct bytes text, double score);
/* The same for a set that may have the member already. */
bool elements_store_once(const struct cmd_call *call, struct collection *set,
                         struct bytes name);

/* Handlers that the three types share: HLEN, HEXISTS, HDEL and their like. */
void elements_run_count(struct cmd_call *call, enum value_type type);
void elements_run_exists(struct cmd_call *call, enum value_type type);
void elements_run_remove(struct cmd_call *call, enum value_type type);

#endif
