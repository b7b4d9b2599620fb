/*
 * import.h - the state of `kula-ctl import`, shared by its two kinds of source.
 */
#ifndef CTL_IMPORT_H
#define CTL_IMPORT_H

#include "ctl/loader.h"
#include "ctl/meter.h"
#include "ctl/source.h"

struct import {
    const struct ctl *ctl;
    struct failure failure;
    struct meter meter;
    struct pipeline ring; /* not opened for --dry-run */
    bool was_empty;
    struct key_report skipped;
    struct loader loader;
    /* of --follow */
    uint64_t commands, recopied, resumptions, snapshots;
    int64_t offset;
};

/* Copy a running Redis. Returns false after setting the failure. */
bool follow_run(struct import *import, struct source *source);

#endif
