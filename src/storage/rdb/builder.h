/*
 * builder.h - add the items of a value to a collection.
 *
 * Adding the same items again changes nothing, except in a list. A MODULE item
 * needs an empty collection.
 */
#ifndef STORAGE_RDB_BUILDER_H
#define STORAGE_RDB_BUILDER_H

#include "storage/rdb/item.h"

struct rdb_builder {
    struct collection *collection;
    int64_t wall_ms; /* hash fields that have expired by then are left out */
    bool is_new;     /* the collection was empty: a repeated name is an error */
    const char *error;      /* NULL after a failure means that memory ran out */
    uint64_t element_count; /* seen, including those left out */
    struct stream stream;
    uint32_t group, consumer; /* the handles of the last ones */
    struct buf scratch;
};

void rdb_builder_init(struct rdb_builder *builder,
                      struct collection *collection, int64_t wall_ms);
void rdb_builder_deinit(struct rdb_builder *builder);
/* An rdb_visitor. The value must have the collection's type. */
bool rdb_builder_add(void *builder, const struct rdb_item *item);

#endif
