/*
 * log_replay.h - one thread of a commit log's load. It applies the frames of
 * its slots to the store, and reports the damage that it meets.
 */
#ifndef SYSTEM_SERVER_LOG_REPLAY_H
#define SYSTEM_SERVER_LOG_REPLAY_H

#include "storage/persist/recovery.h"
#include "system/server/log_segments.h"

#include <pthread.h>

enum {
    BATCH = 64,
    SCAN_SHARE = 10, /* of the progress, for find_prefix */
};

/* One thread's share. */
struct part {
    struct log_load *all;
    struct recovery load;
    struct log_reader reader;
    struct log_frame frames[BATCH];
    uint32_t frame_count;
    bool is_short;       /* they are of a footer */
    uint64_t done_bytes; /* in the segments before */
    uint64_t unwatched_bytes;
    size_t released;                /* offset of the last release of pages */
    _Atomic uint64_t applied_bytes; /* its position in the whole log */
    uint64_t allowed_bytes; /* how far it may go without a look at the others */
    uint64_t said_percent;
    int64_t said_ms;
    pthread_t thread;
};

/* The thread's main function. Its argument is its struct part. */
void *log_replay_thread(void *argument);
/* For recovery.make_room. */
void log_replay_make_room(struct store *store);
/* After all threads: log the total damage, if not all of it had its own line.
 */
void log_replay_report_sum(struct log_load *load);

#endif
