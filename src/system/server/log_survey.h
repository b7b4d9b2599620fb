/*
 * log_survey.h - check the data directory before the commit log is loaded.
 */
#ifndef SYSTEM_SERVER_LOG_SURVEY_H
#define SYSTEM_SERVER_LOG_SURVEY_H

#include "system/os/disk/log_disk.h"

struct log_survey {
    const struct manifest *manifest; /* owned by the disk */
    uint32_t lost_segments;
    uint64_t last_id; /* of all listed segments, lost ones included */
};

/* Report lost segments. If the node has replicas, also set aside the segments
 * before the last loss, because they may hold keys that were deleted in it.
 * An error has been logged and must end the start. */
WARN_UNUSED int log_survey_segments(struct log_disk *disk, bool has_replicas,
                                    struct log_survey *survey);

/* Warn about RDB and AOF files in the data directory or its subdirectory
 * `name`; "." is the directory itself. `loaded` is exempt and may be NULL.
 * Return true if it has Kula segments. */
bool log_survey_directory(int dir_fd, const char *name, const char *loaded);

#endif
