/*
 * slot.h - which of the 16384 slots a key belongs to.
 *
 * CRC16 (XMODEM) of the key, or of its {hash tag}, modulo the slot count: the
 * Redis Cluster specification. The slot is the unit of ownership, locking,
 * hash tables, digests, transfer and repair.
 */
#ifndef RING_SLOT_H
#define RING_SLOT_H

#include "base/bytes.h"

enum { SLOT_COUNT = 16384 };

uint16_t slot_crc16(struct bytes data);
/* The part of the key that is hashed: between the first '{' and the next '}'
 * if something is there, else all of it. */
struct bytes slot_tag(struct bytes key);
/* 0 .. SLOT_COUNT - 1 */
uint32_t slot_of(struct bytes key);

/* Return true if a bitmap of pinned databases has this one. */
static inline bool
slot_db_is_pinned(uint32_t pinned, uint32_t db)
{
    return db < 32 && (pinned >> db & 1);
}

/* The slot of all keys of a pinned database. This is a format. */
static inline uint32_t
slot_of_database(uint32_t db)
{
    return (db * 1021 + 511) % SLOT_COUNT;
}

/* Return true if some rule could put the key into this one of `slot_count`. */
bool slot_may_hold(uint32_t slot, uint32_t slot_count, uint32_t db,
                   struct bytes key);

#endif
