/*
 * cmd_batch.h - consecutive commands of a pipeline, as one internal command.
 *
 *     KULA.BATCH    arguments of every command ... index      (all write)
 *     KULA.BATCH_RO arguments of every command ... index      (all read)
 *
 *     index: u8 least enum write_class | u8 argument count of each command
 *     reply: their replies | (varint bytes | varint time) of each |
 *            u16 bytes of those pairs | u8 0
 *
 * Each command has one key. A batch runs whole, or sets call->is_spanning and
 * changes nothing. Its commands must then run one by one.
 */
#ifndef COMMAND_CMD_BATCH_H
#define COMMAND_CMD_BATCH_H

#include "command/command.h"

enum { CMD_BATCH_MAX = 64 };

struct cmd_batch_index {
    uint32_t count;
    uint8_t bytes[1 + CMD_BATCH_MAX];
};

/* For cmd_spec.is_batchable. */
bool cmd_batch_takes_row(const struct cmd_spec *row);
/* Return true if a batch can hold this call. */
bool cmd_batch_takes(const struct cmd_call *call);
const struct cmd_spec *cmd_batch_spec(bool is_write);
/* Add a command to an index that is not full. */
void cmd_batch_add(struct cmd_batch_index *index, const struct cmd_call *call);

struct cmd_batch_reader {
    const struct bytes *args, *end;
    struct bytes counts;
};

struct cmd_batch_reader cmd_batch_open(const struct bytes *args,
                                       uint32_t arg_count);
/* Set the spec and arguments of `call`. Return false after the last command, or
 * at a malformed one. */
bool cmd_batch_next(struct cmd_batch_reader *reader, struct cmd_call *call);

struct cmd_batch_result {
    uint32_t bytes;
    uint32_t spent; /* in CALL_STATS_UNITS_PER_US */
};

/* Return false unless this is the reply of a batch of `count` commands. */
bool cmd_batch_read_results(struct bytes reply, uint32_t count,
                            struct cmd_batch_result *results);

#endif
