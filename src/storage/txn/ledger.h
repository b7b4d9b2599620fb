/*
 * ledger.h - the open transactions of one replica set.
 *
 * Every copy of the set has the same ledger, because only notes in the set's
 * log change it. A note adds or removes one record:
 *
 *     u8 enum ledger_kind | u64 transaction | unless it removes:
 *     varint slot | u8 copies | bytes sets | bytes keys | bytes head |
 *     bytes commands
 *
 *     sets   each: u64 id
 *     keys   each: u16 slot | u64 hash
 *
 * README describes the protocol. The caller provides the lock.
 */
#ifndef STORAGE_TXN_LEDGER_H
#define STORAGE_TXN_LEDGER_H

#include "base/buf.h"
#include "base/chain.h"
#include "base/hash_index.h"

#include <stdatomic.h>

enum ledger_kind {
    LEDGER_REMOVAL,
    LEDGER_PREPARE, /* its keys are locked; `sets` has the one that decides */
    LEDGER_OUTCOME, /* it has committed; `sets` may still have prepares */
};

enum { LEDGER_SET_BYTES = 8, LEDGER_KEY_BYTES = 10 };
enum { FLUSH_LOCK_HASH = 0 }; /* the key of a prepare that holds for a flush */

struct ledger_note {
    enum ledger_kind kind;
    uint64_t transaction;
    uint32_t slot;  /* one that it leases while its coordinator lives */
    uint8_t copies; /* its W */
    struct bytes sets, keys;
    /* See txn/branch_format.h. An outcome has at most the flags. */
    struct bytes head, commands;
};

struct ledger_lock {
    struct hash_link by_key;
    const struct ledger_record *record;
};

struct ledger_record {
    struct ledger_note note; /* borrows from this record */
    struct hash_link by_id;
    struct chain in_ledger;
    size_t bytes;
    /* Only this copy knows these. */
    int64_t since_ms;
    int64_t resolve_ms;    /* not before then; INT64_MAX: that is under way */
    int64_t unanswered_ms; /* of a flush: ASK has failed since then, or 0 */
    bool is_settled;       /* of an outcome: no prepare is left */
    struct ledger_lock locks[];
};

enum { LEDGER_CLAIMS = 256 };

/* What the ledgers of a node have in common. */
struct ledger_totals {
    _Atomic uint32_t records, prepares; /* may be read without the lock */
    size_t bytes;
    uint32_t slot_count;
    _Atomic uint32_t *locks; /* by slot; may be read without the lock */
    /* For coord/txn/key_locks.c. The bitmaps are of workers. */
    uint64_t waiting_workers;
    _Atomic uint64_t woken_workers;
    struct ledger_claim {
        uint64_t hash;
        int64_t until_ms;
    } claims[LEDGER_CLAIMS];
};

struct ledger {
    struct ledger_totals *totals;
    struct chain records;
    struct hash_index by_id, by_key;
    uint32_t prepares;
    size_t bytes;
};

void ledger_init(struct ledger *ledger, struct ledger_totals *totals);
void ledger_clear(struct ledger *ledger);

void ledger_note_write(struct buf *out, const struct ledger_note *note);
void ledger_key_write(struct buf *out, uint32_t slot, uint64_t hash);
/* Apply a sequence of notes. Return false at the first that is malformed. */
WARN_UNUSED bool ledger_take(struct ledger *ledger, struct bytes notes,
                             int64_t now_ms);
/* Write the notes that make an empty ledger equal to this one. */
void ledger_write(const struct ledger *ledger, struct buf *out);

/* Mark an outcome as settled. Such outcomes come first in an iteration. */
void ledger_settle(struct ledger *ledger, struct ledger_record *record);
/* Write the notes that remove them. */
void ledger_write_removals(const struct ledger *ledger, struct buf *out);

/* These return NULL if there is none. */
struct ledger_record *ledger_find(const struct ledger *ledger,
                                  uint64_t transaction);
/* The prepare that has locked a key. */
const struct ledger_record *ledger_holder(const struct ledger *ledger,
                                          uint64_t key_hash);
/* Iterate from NULL. */
struct ledger_record *ledger_next(const struct ledger *ledger,
                                  const struct ledger_record *record);

static inline uint32_t
ledger_set_count(const struct ledger_note *note)
{
    return (uint32_t)(note->sets.size / LEDGER_SET_BYTES);
}

static inline uint64_t
ledger_set_at(const struct ledger_note *note, size_t at)
{
    return bytes_little(note->sets.data + at * LEDGER_SET_BYTES,
                        LEDGER_SET_BYTES);
}

#endif
