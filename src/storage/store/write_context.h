/*
 * write_context.h - what the coordinator tells the store about a command.
 *
 * A context is attached to each slot that the command writes, while the slots
 * are locked. Without one, writes are fenced and nothing is captured.
 */
#ifndef STORAGE_STORE_WRITE_CONTEXT_H
#define STORAGE_STORE_WRITE_CONTEXT_H

#include "storage/store/store.h"
#include "storage/types/layout.h"

/* A change set of one key. With size 0, the key got a whole new collection. */
struct captured_change {
    uint64_t hash;
    size_t offset, size; /* in write_context.bytes */
    bool is_copy;        /* size is 0, and a captured_copy is at the offset */
    bool is_piece;       /* of a preload (preload.h); `hash` is its slot */
    bool is_sent;        /* for replication/repair/copied.c */
};

/* A large collection has got a second key, as by RENAME. */
struct captured_copy {
    struct store_key source, target;
    struct stamp source_stamp, target_stamp;
    uint64_t source_version, target_version;
    uint64_t preload;    /* that has the same elements, or 0 */
    struct bytes header; /* of the target's image */
};

struct write_context {
    enum change_mode mode; /* for hashes, sets and sorted sets */
    /* A list, stream or edited string does not merge, so its expiry must not be
     * changed by a provisional write. */
    bool protects_sequences;
    /* The receiver cannot ask for a base that it lacks. A plain string may have
     * been written just now, so its first edit is captured as a whole value. */
    bool is_self_contained;
    bool is_provisional;             /* see stamp_is_provisional() */
    bool is_numbered;                /* only with is_provisional */
    struct captured_change *changes; /* owned; in the order they were made */
    uint32_t count, room;
    struct buf bytes;
};

/* The store must be in a ring, and the slot locked. NULL detaches. */
void store_set_write_context(struct store *store, uint32_t slot,
                             struct write_context *context);
void write_context_capture(struct write_context *context, uint64_t hash,
                           struct bytes change_set);
/* Call right after `target` was committed as a copy of `source`. */
void write_context_note_copy(struct store *store,
                             const struct store_key *source,
                             const struct store_key *target);
void write_context_note_piece(struct store *store, uint32_t slot,
                              struct bytes piece);
/* The result borrows from the context. */
struct captured_copy write_context_copy(const struct write_context *context,
                                        const struct captured_change *change);
/* A position among the captured changes; zero if the slot has no context. */
struct context_mark {
    struct write_context *context;
    uint32_t count;
};
struct context_mark write_context_mark(const struct store *store,
                                       uint32_t slot);
/* Drop the changes that were captured since. */
void write_context_discard(struct context_mark mark);
/* Return the memory of the changes that the slot's context has captured. */
size_t write_context_bytes(const struct store *store, uint32_t slot);
/* Drop the captured changes. */
void write_context_reset(struct write_context *context);
void write_context_deinit(struct write_context *context);

#endif
