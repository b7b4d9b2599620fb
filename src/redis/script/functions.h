/*
 * functions.h - function libraries as catalog records, and an index of them.
 *
 * A record's name is the library's. Its value lists what loading the library
 * registers, so that a node need not run Lua to index it:
 *
 *     bytes source | functions
 *     function   bytes name | u8 flags | u8 1 if described | bytes description
 */
#ifndef REDIS_SCRIPT_FUNCTIONS_H
#define REDIS_SCRIPT_FUNCTIONS_H

#include "bus/wire.h"
#include "cluster/member/catalog.h"

struct function {
    struct bytes name, description;
    bool has_description;
    uint32_t flags; /* enum script_flag */
    struct catalog_record *library;
};

void functions_encode(struct buf *value, const struct function *function);
/* Return a library's source, and a reader for functions_next(). */
struct bytes functions_open(struct bytes value, struct wire_reader *reader);
bool functions_next(struct wire_reader *reader, struct function *function);

/* A snapshot of the catalog. Zeroed memory is an empty one. */
struct function_index {
    struct catalog_record **libraries; /* by name */
    size_t library_count, bytes;
    struct function *functions; /* by name, ignoring case */
    size_t function_count;
};

/* If a partition let two libraries take one name, the newer library has it. */
void functions_build(struct function_index *index, struct catalog *catalog);
void functions_deinit(struct function_index *index);
/* Return NULL if there is none. */
const struct function *functions_find(const struct function_index *index,
                                      struct bytes name);
const struct catalog_record *
functions_find_library(const struct function_index *index, struct bytes name);

#endif
