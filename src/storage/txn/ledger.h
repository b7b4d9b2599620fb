/*
 * ledger.h - the open transactions and windows of one replica set.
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
 * In a hold, the top two bits of that u16 give the key's access:
 *
 *     00  does anything      11  does nothing, and forbids anything
 *     10  only reads         01  has `does | forbids << 3` in place of the slot
 *
 * README and coord/windows/README describe the protocols. The caller provides
 * the lock.
 */
#ifndef STORAGE_TXN_LEDGER_H
#define STORAGE_TXN_LEDGER_H

#include "base/buf.h"
#include "base/dlist.h"
#include "base/hash_index.h"

#include <stdatomic.h>

enum ledger_kind {
    LEDGER_REMOVAL,
    LEDGER_PREPARE, /* its keys are locked; `sets` has the one that decides */
    LEDGER_OUTCOME, /* it has committed; `sets` may still have prepares */
    /* From level 13. The first two are holds: several can have one key. `sets`
     * has their ordering set, and `copies` is 1 if W exceeds the commit. */
    LEDGER_PIECE, /* one set's commands of a window */
    LEDGER_PLACE, /* of a request that waits for older holds */
    LEDGER_ORDER, /* a window is ordered; `sets` may still have its pieces */
};

enum ledger_effect {
    LEDGER_CHANGES = 1, /* every write has this one */
    LEDGER_CREATES = 2,
    LEDGER_REMOVES = 4, /* the key, or a consumer group of it */
    LEDGER_ANY_EFFECT = 7,
};

/* The effects that a hold may have on a key, and those that others must not. */
struct ledger_access {
    uint8_t does, forbids;
};

enum { LEDGER_SET_BYTES = 8, LEDGER_KEY_BYTES = 10 };
enum { FLUSH_LOCK_HASH = 0 }; /* the key of a prepare that locks for a flush */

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
    struct ledger_record *record; /* NULL: an earlier lock has its key */
    /* In a hold. */
    struct ledger_access access;
    uint8_t notices;     /* the effects that it must be ordered with */
    bool is_overwritten; /* when last looked at: by a later sloppy write */
};

struct ledger_record {
    struct ledger_note note; /* borrows from this record */
    struct hash_link by_id;
    struct dlist in_ledger;
    size_t bytes;
    /* Only this copy knows these. */
    uint64_t serial; /* larger in younger records */
    /* Of a piece: the serials of the last question about its order, and of the
     * last that found none. UINT64_MAX: it needs no further one. */
    uint64_t asked, unordered;
    int64_t since_ms;
    int64_t resolve_ms;    /* not before then; INT64_MAX: that is under way */
    int64_t unanswered_ms; /* of a flush: ASK has failed since then, or 0 */
    int64_t passed_ms;     /* of a hold: Unix time of the last to pass it */
    bool is_settled; /* of an outcome or order: nothing depends on it now */
    bool is_running; /* of a piece: a worker executes it */
    bool is_awaited; /* its order is asked for at once */
    struct ledger_lock locks[];
};

enum { LEDGER_CLAIMS = 256, LEDGER_FILTER = 32768 };

/* How many holds have a key with this remainder of its hash. */
struct ledger_count {
    _Atomic uint32_t holds, writers;
};

/* What the ledgers of a node have in common. */
struct ledger_totals {
    /* The atomic fields may be read without the lock. */
    _Atomic uint32_t records, prepares, holds;
    _Atomic uint32_t held_keys;
    struct ledger_count *_Atomic filter; /* owned; NULL before any hold */
    uint64_t serial;                     /* of the youngest record */
    size_t bytes;
    uint32_t slot_count;
    _Atomic uint32_t *locks; /* by slot: its prepared and watched keys */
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
    struct dlist records;
    struct hash_index by_id, by_key, by_held_key;
    uint32_t prepares, holds;
    size_t bytes;
};

void ledger_init(struct ledger *ledger, struct ledger_totals *totals);
void ledger_clear(struct ledger *ledger);

void ledger_note_write(struct buf *out, const struct ledger_note *note);
void ledger_key_write(struct buf *out, uint32_t slot, uint64_t hash);
void ledger_hold_write(struct buf *out, uint32_t slot, uint64_t hash,
                       struct ledger_access access);
/* Apply a sequence of notes. Return false at the first that is malformed. */
WARN_UNUSED bool ledger_take(struct ledger *ledger, struct bytes notes,
                             int64_t now_ms);
/* Write the notes that make an empty ledger equal to this one. */
void ledger_write(const struct ledger *ledger, struct buf *out);

/* Mark an outcome or order as settled. Those come first in an iteration. */
void ledger_settle(struct ledger *ledger, struct ledger_record *record);
/* Write the notes that remove them. */
void ledger_write_removals(const struct ledger *ledger, struct buf *out);

/* These return NULL if there is none. */
struct ledger_record *ledger_find(const struct ledger *ledger,
                                  uint64_t transaction);
/* The prepare that has locked a key. */
const struct ledger_record *ledger_holder(const struct ledger *ledger,
                                          uint64_t key_hash);
/* Iterate from NULL over the holds of a key, in no particular order. */
struct ledger_lock *ledger_next_hold(const struct ledger *ledger,
                                     uint64_t key_hash,
                                     const struct ledger_lock *lock);
/* Iterate from NULL, oldest first or last. */
struct ledger_record *ledger_next(const struct ledger *ledger,
                                  const struct ledger_record *record);
struct ledger_record *ledger_previous(const struct ledger *ledger,
                                      const struct ledger_record *record);

static inline bool
ledger_is_hold(const struct ledger_note *note)
{
    return note->kind == LEDGER_PIECE || note->kind == LEDGER_PLACE;
}

/* Return false if no hold keeps out a read or write of the key. This needs no
 * lock. */
static inline bool
ledger_may_hold(const struct ledger_totals *totals, uint64_t key_hash,
                bool is_write)
{
    const struct ledger_count *count;

    if (LIKELY(totals->holds == 0)) return false;
    count = &totals->filter[key_hash % LEDGER_FILTER];
    return (is_write ? count->holds : count->writers) != 0;
}

/* Return true if no set of this node has a prepare or hold. */
static inline bool
ledger_locks_nothing(const struct ledger_totals *totals)
{
    return LIKELY((totals->prepares | totals->holds) == 0);
}

/* Return the Unix time of a piece, which its head begins with. It never runs at
 * an earlier one. */
static inline int64_t
ledger_piece_ms(const struct ledger_note *note)
{
    return note->head.size >= 8 ? (int64_t)bytes_little(note->head.data, 8) : 0;
}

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
