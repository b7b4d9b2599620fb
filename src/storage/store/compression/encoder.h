/*
 * encoder.h - choose between LZ4, the dictionary and no compression.
 */
#ifndef STORAGE_STORE_COMPRESSION_ENCODER_H
#define STORAGE_STORE_COMPRESSION_ENCODER_H

#include "storage/object/object.h"

struct store;

struct encoded {
    char *data;
    size_t size;         /* 0: the value does not shrink enough */
    uint32_t dictionary; /* a reference, or 0 */
    char small[16 * 1024];
};

enum encoder_purpose {
    ENCODE_TO_MEASURE, /* training does not see the value */
    ENCODE_TO_STORE,
    ENCODE_AGAIN, /* it is known to shrink */
};

/* Encode a plain value. The result needs encoder_release(). */
void encoder_encode(struct store *store, const struct object *object,
                    enum encoder_purpose purpose, struct encoded *out);
void encoder_release(struct store *store, struct encoded *encoded);

/* For a compressed object: return true if its dictionary is retired. */
bool encoder_is_retired(const struct store *store, const struct object *object);
/* The same, or if the current dictionary is likely to do better. */
bool encoder_is_outdated(const struct store *store,
                         const struct object *object);

#endif
