/*
 * datum.h - read a node's reply, whichever library has parsed it.
 *
 * kula-ctl has hiredis's replies, and the admin port has Jansson's values.
 * Whatever is absent, or of another type, reads as 0, "" or absent.
 */
#ifndef CLUSTER_DIAGNOSIS_DATUM_H
#define CLUSTER_DIAGNOSIS_DATUM_H

#include "base/bytes.h"

/* Each function accepts NULL, and a value of any type. */
struct datum_reader {
    const void *(*find)(const void *map, const char *name);
    const void *(*at)(const void *array, size_t index);
    size_t (*count)(const void *array);
    int64_t (*number)(const void *value); /* also of a boolean */
    const char *(*text)(const void *value);
};

struct datum {
    const struct datum_reader *reader;
    const void *value; /* borrowed; NULL: absent */
};

static inline struct datum
datum_find(struct datum map, const char *name)
{
    return (struct datum){map.reader, map.reader->find(map.value, name)};
}

static inline struct datum
datum_at(struct datum array, size_t index)
{
    return (struct datum){array.reader, array.reader->at(array.value, index)};
}

static inline size_t
datum_count(struct datum array)
{
    return array.reader->count(array.value);
}

static inline int64_t
datum_int(struct datum map, const char *name)
{
    return map.reader->number(datum_find(map, name).value);
}

static inline bool
datum_bool(struct datum map, const char *name)
{
    return datum_int(map, name) != 0;
}

static inline const char *
datum_text(struct datum map, const char *name)
{
    return map.reader->text(datum_find(map, name).value);
}

static inline bool
datum_is(struct datum map, const char *name, const char *text)
{
    return strcmp(datum_text(map, name), text) == 0;
}

/* The element of the map's "nodes" that has this number. */
static inline struct datum
datum_node(struct datum map, int64_t number)
{
    struct datum rows = datum_find(map, "nodes");
    size_t i = 0;

    while (i < datum_count(rows) &&
           datum_int(datum_at(rows, i), "number") != number)
        i++;
    return datum_at(rows, i);
}

#endif
