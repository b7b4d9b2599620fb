/*
 * protocol.h - the pieces of a repair, and the digests that both ends compute.
 */
#ifndef CLUSTER_REPLICATION_REPAIR_PROTOCOL_H
#define CLUSTER_REPLICATION_REPAIR_PROTOCOL_H

#include "cluster/replication/repair/counts.h"
#include "storage/store/replicate.h"

enum {
    FANOUT = 64,                /* digests, entries or keys in one piece */
    SPAN = FANOUT * FANOUT,     /* slots or entries that one piece covers */
    WINDOW = 32,                /* unanswered requests of a node */
    WINDOW_MAX = 256,           /* of one repair, from a distant primary */
    CHUNK_BYTES = 32 * 1024,    /* a larger value travels in chunks */
    LISTING_ENTRIES = 2 * SPAN, /* that the follower reads for one piece */
};

/* The first byte of a piece. */
enum piece_kind {
    /* Requests from the follower, from coarse to fine. A slot is given by its
     * index in the set's list. All but the last have the same fields:
     * varint index | u64 first hash | u64 last hash. */
    ASK_GROUPS,  /* a digest for each FANOUT slots from there */
    ASK_SLOTS,   /* a digest for each slot from there */
    ASK_SPAN,    /* one digest for up to SPAN entries */
    ASK_RANGES,  /* up to FANOUT digests for them */
    ASK_ENTRIES, /* up to FANOUT entries */
    ASK_VALUES,  /* the same whole, if they are small; the follower has none */
    ASK_KEYS,    /* (varint index | u64 hash)* */
    ASK_KINDS,

    /* Other pieces from the follower. They have no fields. */
    TELL_BEHIND = ASK_KINDS, /* repeat PIECE_IMAGE_END */
    TELL_TAKEN,              /* the collection is stored or discarded */
    TELL_EQUAL,              /* end the repair */

    /* From the primary. It answers requests in order. */
    PIECE_START = 0x20, /* u64 digest of the list of slots */
    PIECE_DIGESTS,      /* u64* */
    PIECE_RANGES,       /* bytes changes | (u64 last hash | u64 digest)* */
    PIECE_ENTRIES,      /* u64 last hash | (u64 hash | u64 version)* */
    PIECE_KEYS,         /* changes; more follows for this request */
    PIECE_KEYS_END,     /* changes */
    PIECE_STRING,       /* varint offset | bytes of the value */
    PIECE_STRING_END,   /* its record, with an empty value */
    PIECE_IMAGE_BEGIN,  /* a collection's record, with only the header */
    PIECE_IMAGE,        /* operations */
    PIECE_IMAGE_END,
    PIECE_VALUES, /* u64 last hash | u8 count | changes */
};

/* What is repaired. */
struct repair_scope {
    struct store *store;
    const uint32_t *slots; /* ascending; borrowed */
    uint32_t slot_count;
    struct repair_counts *counts; /* borrowed */
    /* Optional, by slot. repair_apply() stores `entry` for those it changes. */
    _Atomic uint64_t *last_entries;
    uint64_t entry;
};

/* The way to the other end. */
struct repair_link {
    /* Return false if the repair was abandoned. */
    bool (*send)(void *context, uint32_t to, struct bytes piece);
    void *context;
    uint32_t to;
};

/* Hashes from `first` through `last` in the slot with this index. */
struct hash_range {
    uint32_t index;
    uint64_t first, last;
};

bool scope_has(const struct repair_scope *scope, uint32_t slot);
uint64_t scope_list_digest(const struct repair_scope *scope);
/* Compute the answer to ASK_GROUPS or ASK_SLOTS, and return its length. */
uint32_t scope_digests(const struct repair_scope *scope, enum piece_kind ask,
                       uint32_t index, uint64_t out[FANOUT]);
/* List the range's entries by hash and return their number. If they exceed
 * `room`, shorten the range. A tombstone never has the version of its expired
 * value. The slot must be locked. */
uint32_t scope_entries(const struct repair_scope *scope,
                       struct hash_range *range, uint32_t room,
                       struct store_entry *out);
uint64_t scope_entries_digest(const struct store_entry *entries,
                              uint32_t count);

#endif
