/*
 * set_recovery.h - read the positions of replica sets back from the commit log.
 *
 *   1. Scan all segments into `prefix`, and finish it (log/prefix.h).
 *   2. Read them again. Pass each intact frame to set_recovery_read(), on one
 *      thread. Pass it to recovery_apply() only if the prefix keeps it.
 *   3. Call set_recovery_finish(), and then set_log_new().
 */
#ifndef STORAGE_PERSIST_SET_RECOVERY_H
#define STORAGE_PERSIST_SET_RECOVERY_H

#include "bus/wire.h"
#include "storage/log/prefix.h"
#include "storage/version/position.h"

struct recovered_set {
    uint64_t id;
    /* Unless the loss is LOG_LOSS_DAMAGE, the store is exactly at this
     * position, or is under a repair that the checkpoint announces. */
    struct position position;
    /* Every recovery reports a loss again until the set's next checkpoint,
     * whose blob must therefore remember it. */
    enum log_loss loss;
    bool has_checkpoint;
    struct position checkpoint; /* the last one */
    struct buf blob;
    struct buf entries;        /* after it; see set_recovery_next_entry() */
    uint64_t place;            /* of the checkpoint, or of the first entry */
    struct logged_set *logged; /* set by set_log_new() */
};

/* Start with zeros in all but prefix.boot. */
struct set_recovery {
    struct log_prefix prefix;
    struct recovered_set *sets; /* owned; ascending by id */
    size_t count, room;
    size_t hint_count; /* series of hints, which follow the sets */
    /* Of any set, also one that is not listed because its records are lost. */
    enum log_loss loss;
    /* The segments below this one are copies of the files that were written.
     * The caller sets it. */
    uint64_t copied_below;
};

void set_recovery_deinit(struct set_recovery *recovery);

/* Take note of the frame that `reader` has just returned. Return true if the
 * prefix keeps it. */
bool set_recovery_read(struct set_recovery *recovery,
                       const struct log_reader *reader,
                       const struct log_frame *frame);
/* The same for a row in the footer of segment `id`, which the prefix keeps. */
void set_recovery_read_row(struct set_recovery *recovery, uint64_t id,
                           const struct log_frame *row);
void set_recovery_finish(struct set_recovery *recovery);

/* Return NULL if the log knows nothing of the set. */
const struct recovered_set *
set_recovery_find(const struct set_recovery *recovery, uint64_t id);
/* Iterate over wire_reader(buf_bytes(&set->entries)), in position order. The
 * header is borrowed. Return false at the end. */
bool set_recovery_next_entry(struct wire_reader *entries,
                             struct position *position, struct bytes *header);

#endif
