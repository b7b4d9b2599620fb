/*
 * import.h - the state of `kula-ctl import`, shared by its kinds of source.
 *
 * `export URL` is an import with the roles reversed: the source is the ring of
 * the command line, and `ring` writes to the target.
 */
#ifndef CTL_MIGRATE_IMPORT_H
#define CTL_MIGRATE_IMPORT_H

#include "ctl/migrate/carry_over.h"
#include "ctl/migrate/index_copy.h"
#include "ctl/migrate/loader.h"
#include "ctl/migrate/meter.h"
#include "ctl/migrate/source.h"

/* A format for the reason. */
#define IMPORT_NO_CUT_OVER                                                     \
    "no cut-over, because %s; the ring may lack the master's latest writes"

struct import {
    const struct ctl *ctl;
    struct failure failure;
    struct meter meter;
    struct pipeline ring;  /* not opened for --dry-run */
    struct source *target; /* of an export, for reading; else NULL */
    bool was_empty;
    bool owns_ring; /* all its keys come from the source */
    bool uses_scan;
    bool is_inexact; /* the source changed during a scan that does not follow */
    int64_t evictions;           /* at the destination, during the copy */
    bool are_evictions_unknown;  /* it refuses INFO, or has lost a count */
    struct buf evictions_before; /* a count for each of its processes */
    struct key_report skipped;
    struct key_report extra; /* keys that only an export's target has */
    bool is_extra_unknown;   /* the target refused the search */
    struct loader loader;
    struct carry_over settings;
    struct index_copy indexes;
    const struct source *source; /* NULL for a file */
    struct buf directives; /* that the ring lacks for the source's Sentinels */
    /* of --follow */
    bool
        is_unconfirmed; /* Sentinels watch the source, but the URL names none */
    uint64_t commands, recopied, resumptions, snapshots;
    int64_t offset;
    bool is_link_down; /* of the source to its primary, at the cut-over */
    int64_t link_deadline_ms;  /* of the wait for that link */
    uint64_t passes, repaired; /* of comparisons, with SCAN */
};

/* Run `export URL`, and return the exit code. */
int import_run_reversed(const struct ctl *ctl);
void import_deinit(struct import *import);
/* Print the result, and return the exit code. */
int import_report(const struct import *import);

/* Call these before and after the copy, to set the fields about evictions. */
void import_count_evictions(struct import *import);
void import_note_evictions(struct import *import);

/* Return a number that changes when the source is written or saved, or 0 if
 * its INFO does not tell. */
uint64_t import_mark_changes(const struct source *source);
/* Return true if the cut-over must wait for another quiet second, because the
 * source's link to its primary is down or has just come back. */
bool import_awaits_link(struct import *import, bool is_down);

/* The others return false after setting the failure. */

/* Connect, and set was_empty. */
bool import_open_ring(struct import *import);
/* Read a whole RDB file, and show the progress of a restore. */
bool import_read_backup(struct import *import, const char *path,
                        rdb_visitor *visit, void *context);

/* Copy a running Redis as its replica. If it refuses that and the method is
 * METHOD_AUTO, only set uses_scan. */
bool follow_run(struct import *import, struct source *source);
/* Copy it as an ordinary client. */
bool scan_import_run(struct import *import, struct source *source);

#endif
