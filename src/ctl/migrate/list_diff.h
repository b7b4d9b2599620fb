/*
 * list_diff.h - the commands that turn the list of a shadow into another.
 */
#ifndef CTL_MIGRATE_LIST_DIFF_H
#define CTL_MIGRATE_LIST_DIFF_H

#include "ctl/migrate/edit.h"

/* A list's elements. Zeroed memory has none. */
struct list_values {
    struct buf texts, ends;
};

void list_values_add(struct list_values *values, struct bytes value);
void list_values_deinit(struct list_values *values);

/* `values` are those of `next`. Cancels the edit if it would be slow. */
void list_diff(struct edit *edit, const struct shadow *old,
               const struct shadow *next, const struct list_values *values);
/* For a list that has changed only at its ends. It now has `length` elements,
 * and `head` and `tail` are replies to LRANGE. Fill in `next`, or return false
 * and queue nothing unless they fit the old list in exactly one way. */
bool list_diff_ends(struct edit *edit, const struct shadow *old, size_t length,
                    const redisReply *head, const redisReply *tail,
                    struct shadow *next);

#endif
