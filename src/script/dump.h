/*
 * dump.h - the payload of FUNCTION DUMP. It is Redis's, so libraries can move
 * in both directions.
 *
 *     libraries | u16 RDB version | u64 CRC-64 (Jones) of the bytes before
 *     library   u8 245 | RDB string, plain or compressed with LZF
 */
#ifndef SCRIPT_DUMP_H
#define SCRIPT_DUMP_H

#include "bus/wire.h"

void dump_put_library(struct buf *payload, struct bytes source);
void dump_finish(struct buf *payload);

/* Return false if the checksum is wrong. */
bool dump_open(struct bytes payload, struct wire_reader *reader);
/* Replace `source` by the next library's. Return false at the end; the payload
 * is malformed if reader->is_bad. */
bool dump_next(struct wire_reader *reader, struct buf *source);

#endif
