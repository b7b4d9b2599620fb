/*
 * room.h - the space that the log may use, and when its writers wait.
 */
#ifndef STORAGE_LOG_ROOM_H
#define STORAGE_LOG_ROOM_H

#include "storage/log/log.h"

void log_wait_for_peer(struct log *log, bool is_waiting);
/* Return true if clients' writes must wait, for this log or for a peer's. */
bool log_delays_writes(const struct log *log);
/* For a log that is opened to take a snapshot. While its rewrite runs, writers
 * wait whenever they have appended more than half of the `rewritten` bytes.
 * That bounds the snapshot's size and duration. Call it in each turn. */
void log_pace_writers(struct log *log, bool is_rewriting, uint64_t rewritten);
bool log_awaits_rewrite(const struct log *log);
/* Return true while a writer that cannot stop at once should pause: the next
 * segment is being made, or too much is unsynced. No compaction is awaited. */
bool log_is_pressed(struct log *log);

/* Make writers wait for compaction while the files exceed `bytes`, which starts
 * as log_config's wait_bytes. Pass 0 while compaction cannot get below it. */
void log_wait_above(struct log *log, uint64_t bytes);
bool log_awaits_compaction(const struct log *log);

/* Return the live bytes that an estimate lacks. They show when an unbroken lap
 * of compaction copies more than `goal_bytes`, and count until the estimate
 * falls. Call it in each tick. */
uint64_t log_hidden_bytes(struct log *log, uint64_t live_bytes,
                          uint64_t goal_bytes, bool is_compacting);

/* Return true for a few seconds after the disk has refused a large segment. */
bool log_refuses_large(const struct log *log);

/* The largest write that a client may make. The log itself takes any. */
void log_set_write_max(struct log *log, uint64_t bytes);
uint64_t log_write_max(const struct log *log);

/* For the log's thread, between tasks: no file of the log changes size then. */
void log_note_free(struct log *log, uint64_t free_bytes,
                   uint64_t file_system_bytes);
/* Return the log's files plus the free space beside them; 0 if unknown. */
uint64_t log_disk_bytes(const struct log *log);
/* Return what that would be without any other file; 0 if unknown. */
uint64_t log_file_system_bytes(const struct log *log);
uint64_t log_segment_size(const struct log *log);

/* The bytes of the segments in dir/snapshot. */
struct snapshot_space {
    uint64_t shared; /* also in the log, but compaction cannot free them */
    uint64_t own;    /* the next snapshot frees them */
};

void log_note_snapshot(struct log *log, struct snapshot_space space);
struct snapshot_space log_snapshot_space(const struct log *log);

/* Whether a new snapshot would leave the log too little of the disk. */
void log_set_refuses_save(struct log *log, bool refuses);
bool log_refuses_save(const struct log *log);

/* Return true if a frame was missed, and only waits for its segment. */
bool log_is_catching_up(const struct log *log);

/* Like log_switch_segment(), but if the next segment is late, the switch is
 * made when it comes. No later segment has a lower number than the result. */
uint64_t log_switch_soon(struct log *log);

/* The log is about to be closed and deleted, so what is unsynced need not be
 * written. Nobody may append any more. */
void log_discard(struct log *log);

/* Call it when a backup has linked the closed segments, and when it ends. */
void log_note_backup(struct log *log, bool has_links);
bool log_backup_pins_oldest(struct log *log);

#endif
