/*
 * cmd_batch.h - commands of any clients in one replica set, as one internal
 * command.
 *
 *     KULA.BATCH    arguments of every command ... index      (is logged)
 *     KULA.BATCH_RO arguments of every command ... index      (all read)
 *
 *     index: u8 least enum write_class, plus CMD_BATCH_DIVISIBLE |
 *            (u8 argument count | u8 further askers of a read) of each command
 *     reply: their replies | (varint bytes | varint time) of each |
 *            u16 bytes of those pairs | u8 0, or CMD_BATCH_PARTIAL
 *
 * A command that cannot run now is skipped. Its reply has 0 bytes, and an enum
 * cmd_batch_fate in place of the time. So are all later commands
 * on its slots. If nothing can run, it ends as CMD_SPANNING instead.
 *
 * From level 13, KULA.BATCH_RO may have CMD_BATCH_PROVES. Its index then ends
 * with the i64 Unix ms at which to read. coord/one_set/read.h has the proofs.
 *
 * KULA.BATCH has an enum cmd_batch_order in place of the further askers.
 *
 * A read with CMD_BATCH_EARLY has one more argument than its count says: the
 * u64 cmd_batch_version() that its client's node has read. If that still holds,
 * it does not run, and its reply is CMD_BATCH_UNCHANGED.
 */
#ifndef REDIS_COMMAND_CMD_BATCH_H
#define REDIS_COMMAND_CMD_BATCH_H

#include "redis/command/command.h"

enum {
    CMD_BATCH_MAX = 255,
    /* Every copy logs a read's reply. Up to this size, that costs less than the
     * round trips in which the read would wait for its client's writes. */
    CMD_BATCH_LOGGED_READ_MAX = 64 * 1024,
    CMD_BATCH_DIVISIBLE = 0x80, /* a batch without it is refused */
    CMD_BATCH_PROVES = 0x40,
    CMD_BATCH_PARTIAL = 1,
    /* For the further askers: there are none, and the read is skipped if the
     * previous one is. */
    CMD_BATCH_READ_DEPENDS = 255,
};

#define CMD_BATCH_UNCHANGED BYTES_LIT("=")

enum cmd_batch_order {
    CMD_BATCH_NEW_CLIENT = 1, /* the previous command is another client's */
    CMD_BATCH_DEPENDS = 2,    /* skip it if an earlier one of its client is */
    CMD_BATCH_EARLY = 4,
    CMD_BATCH_CHECK_ONLY = 8, /* if its version has changed, skip it */
};

enum cmd_batch_fate {
    CMD_BATCH_RUN = 0,
    CMD_BATCH_ALONE = 1, /* it needs a request of its own */
    CMD_BATCH_LATER = 2, /* only an earlier command was in its way */
};

/* The batch that a worker has last located: cmd_env.batch. */
struct cmd_batch {
    uint32_t count;
    bool has_reads;
    struct cmd_batch_command {
        const struct cmd_spec *spec;
        uint16_t first_arg, first_key;
        uint8_t arg_count, key_count;
        uint8_t repeats; /* in KULA.BATCH_RO */
        uint8_t order;   /* enum cmd_batch_order */
        uint8_t fate;    /* enum cmd_batch_fate */
    } commands[CMD_BATCH_MAX];
};

/* The phases of short commits share a batch only with each other. */
static inline bool
cmd_batch_has_phases(const struct cmd_batch *batch)
{
    return batch->commands[0].spec->route == CMD_ROUTE_COMMIT;
}

/* For the columns of struct cmd_spec. */
bool cmd_batch_is_repeatable(const struct cmd_spec *row);
enum cmd_batching cmd_batch_class_of(const struct cmd_spec *row);
/* Return true if a batch can hold this call. */
bool cmd_batch_takes(const struct cmd_call *call);
struct bytes cmd_batch_name(bool is_write);

/* Return the number of commands, or 0 if the index is malformed. */
uint32_t cmd_batch_count(struct bytes index);
/* Return true, with its time, if the batch has CMD_BATCH_PROVES. */
bool cmd_batch_proves(const struct cmd_call *call, int64_t *wall_ms);
/* Return false if the batch is malformed, or has an unknown command. */
WARN_UNUSED bool cmd_batch_read(struct cmd_batch *batch,
                                const struct bytes *args, uint32_t arg_count);
/* The same into cmd_env.batch, and locate all keys. Call it before the batch
 * runs: cmd_locate() looks only at its first command. */
WARN_UNUSED bool cmd_batch_locate(struct cmd_call *call);
/* Make `one`, a copy of a located batch's call, that of one of its commands. */
void cmd_batch_focus(struct cmd_call *one, const struct cmd_call *call,
                     uint32_t at);

/* Skip the commands of a located KULA.BATCH that would have to wait, or that
 * `allows` rejects, and remove their keys from the call. No slot is locked.
 * Return false if the batch cannot run at all. */
bool cmd_batch_screen(struct cmd_call *call,
                      bool (*allows)(void *self, const struct cmd_call *one),
                      void *self);
/* Sum up the locked keys of a read, so that on any copy an equal version means
 * equal contents. Return false if time alone can change those. */
bool cmd_batch_version(const struct cmd_call *read, uint64_t *version);
/* The handlers of KULA.BATCH and KULA.BATCH_RO. */
void cmd_batch_run_writes(struct cmd_call *call);
void cmd_batch_run_reads(struct cmd_call *call);
/* Count the further askers of a read that has just run. `hits` and `misses` are
 * the keyspace counters from before it. */
void cmd_batch_count_repeats(struct metrics *metrics, uint32_t repeats,
                             uint64_t hits, uint64_t misses);
/* The same, and also towards its key's frequency. It locks the slot. */
void cmd_batch_repeat(struct cmd_call *one, uint32_t repeats, uint64_t hits,
                      uint64_t misses);

struct cmd_batch_result {
    uint32_t at, bytes;
    uint32_t spent; /* in CALL_STATS_UNITS_PER_US */
};

/* Return false unless this is the reply of a batch of `count` commands. */
bool cmd_batch_read_results(struct bytes reply, uint32_t count,
                            struct cmd_batch_result *results);

#endif
