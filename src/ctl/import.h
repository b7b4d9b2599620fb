/*
 * import.h - the state of `kula-ctl import`, shared by its kinds of source.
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
    bool owns_ring; /* all its keys come from the source */
    bool uses_scan;
    struct key_report skipped;
    struct loader loader;
    /* of --follow */
    uint64_t commands, recopied, resumptions, snapshots;
    int64_t offset;
    bool is_link_down; /* of the source to its primary, at the cut-over */
    uint64_t passes, repaired; /* of comparisons, with SCAN */
};

/* Both return false after setting the failure. */

/* Copy a running Redis as its replica. If it refuses that and the method is
 * METHOD_AUTO, only set uses_scan. */
bool follow_run(struct import *import, struct source *source);
/* Copy it as an ordinary client. */
bool scan_import_run(struct import *import, struct source *source);

#endif
