/*
 * differ.h - find the keys that differ between the ring and the source.
 */
#ifndef CTL_MIGRATE_DIFFER_H
#define CTL_MIGRATE_DIFFER_H

#include "ctl/migrate/source_read.h"

struct difference {
    struct key_name key;
    uint32_t index; /* among the keys of differ_values() */
    const char *reason;
    bool is_unsupported;  /* copying the key cannot help */
    uint64_t fingerprint; /* changes with the source's value */
};

struct differ {
    struct pipeline *ring;
    struct source *source;
    struct source *target;  /* optional: is read in place of the ring */
    bool covers_deliveries; /* a replica's can differ from its primary's */
    void (*report)(void *context, const struct difference *difference);
    void *context;
    uint64_t elsewhere; /* keys that belong to other nodes of a cluster */
};

/* Both are fetch_key_visitors. */

/* Read each key on both sides. A key that cannot be read is reported, or is a
 * failure. */
bool differ_values(void *differ, const struct key_name *keys, uint32_t count);
/* Report those of the keys that only the ring has. */
bool differ_extra_keys(void *differ, const struct key_name *keys,
                       uint32_t count);

#endif
