/*
 * value_type.h - the data types that a key can hold.
 */
#ifndef STORAGE_OBJECT_VALUE_TYPE_H
#define STORAGE_OBJECT_VALUE_TYPE_H

/* The numbers are part of the log and bus formats. */
enum value_type {
    TYPE_STRING = 0, /* not a collection */
    TYPE_HASH = 1,
    TYPE_SET = 2,
    TYPE_ZSET = 3,
    TYPE_LIST = 4,
    TYPE_STREAM = 5,
    TYPE_BYTES = 6, /* a large string that is edited in place */
    TYPE_JSON = 7,
    TYPE_BLOOM = 8,
};

enum { VALUE_TYPE_COUNT = TYPE_BLOOM + 1 };

/* The name that TYPE replies with. */
static inline const char *
value_type_name(enum value_type type)
{
    static const char *const names[] = {"string", "hash",      "set",
                                        "zset",   "list",      "stream",
                                        "string", "ReJSON-RL", "MBbloom--"};

    return names[type];
}

#endif
