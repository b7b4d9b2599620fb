/*
 * patch.h - update the copies of large collections by sending what has changed.
 */
#ifndef CTL_MIGRATE_PATCH_H
#define CTL_MIGRATE_PATCH_H

#include "ctl/migrate/shadow.h"
#include "ctl/migrate/source_read.h"

struct patcher {
    struct source *source;
    struct pipeline *ring; /* must be empty */
    struct shadows *shadows;
    struct key_list *assumed; /* gets the lists to read whole later */
    bool reads_ends; /* the keys were only pushed to, popped or trimmed */
};

/* Patch at most FETCH_KEYS_MAX keys. Add those that have to be copied whole to
 * `rest`. Returns false after setting the failure. */
bool patch_keys(const struct patcher *patcher, const struct key_name *keys,
                uint32_t count, struct key_list *rest);

#endif
