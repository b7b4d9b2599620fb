/*
 * data.h - what the commands over strings, bitmaps, keys and expiry share.
 *
 * These commands only read arguments and change the store; slots are locked
 * by cmd_run, counters of hits and misses by cmd_read and data_read_quietly.
 */
#ifndef REDIS_COMMAND_DATA_H
#define REDIS_COMMAND_DATA_H

#include "base/err.h"
#include "redis/command/families.h"

/* Handlers with a file of their own. */
void data_lcs(struct cmd_call *call);
void data_bitfield(struct cmd_call *call);
void data_bitfield_ro(struct cmd_call *call);

void data_syntax_error(struct cmd_call *call);
/* The store had no memory for a write: -OOM. */
void data_no_memory(struct cmd_call *call);
void data_bad_expire_time(struct cmd_call *call);
void data_wrong_type(struct cmd_call *call);
void data_number_error(struct cmd_call *call);
void data_option_error(struct cmd_call *call, struct bytes option);

/* False and -OOM: its value could not be unpacked. Who asks for values asks
 * this first, or data_is_text(). */
bool data_is_whole(struct cmd_call *call, const struct object *object);
/* True if clients may treat the object as a string, else -WRONGTYPE or -OOM. */
bool data_is_text(struct cmd_call *call, const struct object *object);
/* Notes that a command unpacked the value to write parts of it, and wrote
 * nothing: only OBJECT ENCODING tells. */
void data_mark_raw(struct cmd_call *call);
/* Return true if setting this expiry time deletes the key or field instead. */
static inline bool
data_has_passed(const struct cmd_call *call, int64_t at_ms)
{
    return at_ms <= call->wall_ms &&
           at_ms <= store_expiry_clock(call->store, call->wall_ms);
}

/* As cmd_read, but never warms the key: EXISTS, TTL, TYPE, OBJECT. */
struct object *data_read_quietly(struct cmd_call *call,
                                 const struct store_key *key);

/* The longest value that a command may build. */
int64_t data_max_bytes(const struct cmd_call *call);
/* Return a setting that shapes a value. It can differ between nodes, so the
 * command then cannot run on a copy of its key (txn/trial.h). */
int64_t data_setting(const struct cmd_call *call, enum setting setting);
/* False and an error if `size` bytes at `offset` would be longer. */
bool data_fits(struct cmd_call *call, int64_t offset, size_t size);

/* A database number, or the errors of COPY and MOVE and false. */
bool data_db_arg(struct cmd_call *call, uint32_t at, uint32_t *db);

enum data_expiry {            /* the four ways to write an expiry */
                   DATA_EX,   /* seconds from now */
                   DATA_PX,   /* milliseconds from now */
                   DATA_EXAT, /* Unix seconds */
                   DATA_PXAT, /* Unix milliseconds */
};

/* For SET and its kin, which take positive times only; *at_ms may be past. */
bool data_expiry_arg(struct cmd_call *call, struct bytes arg,
                     enum data_expiry kind, int64_t *at_ms);
/* Two relative indexes (negative: from the end) into `size` units, clipped;
 * false if nothing is left. */
bool data_clip_range(int64_t *first, int64_t *last, int64_t size);
/* Gives a scratch buffer's memory back if a call made it huge. */
void data_trim_scratch(struct cmd_call *call);

/* store_set_expiry() for call->key. Return false after replying with an error.
 */
bool data_set_expiry(struct cmd_call *call, int64_t expire_ms);

/* Delete the key and return true if it existed. With marks_absent_deletes an
 * absent key gets a tombstone too, because the other side of a network
 * partition may hold a value. */
bool data_delete(struct cmd_call *call, const struct store_key *key);

#endif
