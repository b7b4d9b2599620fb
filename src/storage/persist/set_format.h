/*
 * set_format.h - the records of replica sets in the commit log.
 *
 * A record is the last row of a GROUP frame (journal_format.h) that has flag 1.
 * Its slot is LOG_ANY_SLOT, so
 * the store's recovery and compaction pass over it. Its payload is
 *
 *    u64 set | u64 tenure | varint index | data
 *
 *   64  ENTRY       data is the entry's header
 *   65  CHECKPOINT  data is the blob; it replaces the set's earlier records
 *   66  FORGET      the set's earlier records no longer count
 */
#ifndef STORAGE_PERSIST_SET_FORMAT_H
#define STORAGE_PERSIST_SET_FORMAT_H

#include "base/buf.h"
#include "storage/log/frame.h"
#include "storage/version/position.h"

/* Ids from here on name no replica set, but a series of hints
 * (replication/host/README). */
#define SET_HINTS_FIRST (UINT64_C(1) << 63)

enum set_record_kind {
    SET_RECORD_ENTRY = 64,
    SET_RECORD_CHECKPOINT,
    SET_RECORD_FORGET,
};

struct set_record {
    enum set_record_kind kind;
    uint64_t set;
    struct position position;
    struct bytes data; /* borrowed */
};

/* Add the record to `rows`, and return the frame, which borrows them. */
struct log_frame set_format_write(struct buf *rows,
                                  const struct set_record *record);

/* Return true if the frame claims to hold a record. */
bool set_format_has_record(const struct log_frame *frame);
/* Read the record of such a frame, or of one row. Return false if there is
 * none, or if it is malformed. */
bool set_format_read(const struct log_frame *frame, struct set_record *record);
bool set_format_read_row(const struct log_frame *row,
                         struct set_record *record);

#endif
