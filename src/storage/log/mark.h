/*
 * mark.h - the MARK frames of an ordered log. Payloads are little endian.
 *
 *   u64 boot | u64 synced | u64 base | u8 loss
 *
 * The marks of a step have no payload, and one with LOG_MARK_MISSING may have
 * none. An END frame can carry that flag too. The payload of LOG_MARK_COPIED is
 * the u64 place of a frame.
 */
#ifndef STORAGE_LOG_MARK_H
#define STORAGE_LOG_MARK_H

#include "storage/log/frame.h"

enum {
    LOG_MARK_BYTES = 25,
    /* Flags of the frame. */
    LOG_MARK_MISSING = 1,   /* a missed frame has not been made up for yet */
    LOG_MARK_START = 2,     /* precedes all data of a process run */
    LOG_MARK_STOP = 4,      /* follows all data of a process run */
    LOG_MARK_COPIED = 8,    /* a frame that was written as OPEN is complete */
    LOG_MARK_BEGIN = 16,    /* recovery keeps later frames only with ... */
    LOG_MARK_COMMIT = 32,   /* ... this mark */
    LOG_MARK_UNFILLED = 64, /* with STOP: the log never got all the keys */
};

/* What a recovery may lack, in ascending order of severity. */
enum log_loss {
    LOG_LOSS_NONE,
    LOG_LOSS_UNSYNCED, /* the last frames, none of them below log_synced() */
    LOG_LOSS_DAMAGE,   /* any frame: what is left may not be a prefix */
};

struct log_mark {
    uint64_t boot; /* identifies the machine's boot; 0: unknown */
    /* The log is durable below this place. In a START, the frames from there up
     * to the mark are void. */
    uint64_t synced;
    uint64_t base;      /* frames before this mark replace the segments below */
    enum log_loss loss; /* in a START: the result of that run's recovery */
};

void log_mark_write(const struct log_mark *mark, char out[LOG_MARK_BYTES]);
bool log_mark_read(struct bytes payload, struct log_mark *mark);

#endif
