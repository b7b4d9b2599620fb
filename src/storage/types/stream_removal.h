/*
 * stream_removal.h - remove a stream's entries with regard to its groups.
 *
 * A group refers to an entry that it has not delivered yet, or that is pending.
 */
#ifndef STORAGE_TYPES_STREAM_REMOVAL_H
#define STORAGE_TYPES_STREAM_REMOVAL_H

#include "storage/types/stream_group.h"

enum stream_policy {
    STREAM_KEEP_REFERENCES, /* a removed entry stays pending */
    STREAM_DELETE_REFERENCES,
    STREAM_ONLY_ACKNOWLEDGED, /* an entry with references is not removed */
};

bool stream_is_referenced(const struct stream *stream, struct stream_id id);
/* Remove the ID from the pending entries of every group. */
void stream_remove_references(struct stream *stream, struct stream_id id);
/* As stream_trim(). Only STREAM_KEEP_REFERENCES is ever approximate, but the
 * limit holds for all. */
uint64_t stream_trim_by_policy(struct stream *stream,
                               const struct stream_trim *trim,
                               enum stream_policy policy);

#endif
