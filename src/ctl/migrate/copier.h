/*
 * copier.h - copy the current values of named keys from the source to the ring.
 */
#ifndef CTL_MIGRATE_COPIER_H
#define CTL_MIGRATE_COPIER_H

#include "ctl/migrate/loader.h"
#include "ctl/migrate/source_read.h"

struct copier {
    struct source *source;
    struct loader *loader;
    bool deletes; /* a key that is absent or left out is deleted in the ring */
    rdb_visitor *observe; /* optional; also sees what is copied */
    void *context;
};

/* Copy at most FETCH_KEYS_MAX keys; loader_flush() must follow. `spans` is as
 * for source_fetch(). Returns false after setting the failure. */
bool copier_run(const struct copier *copier, const struct key_name *keys,
                uint32_t count, struct source_span *spans);

#endif
