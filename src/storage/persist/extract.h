/*
 * extract.h - turn a snapshot's log into RDB items, outside a server.
 *
 * First choose the frames of some slots from each segment. Then replay them
 * into a private store, and visit its keys. To bound memory, the caller may
 * divide the frames among several stores. Each needs all frames of its keys,
 * and the frames without a key of their slots, in their original order.
 */
#ifndef STORAGE_PERSIST_EXTRACT_H
#define STORAGE_PERSIST_EXTRACT_H

#include "ring/slot.h"
#include "storage/log/prefix.h"
#include "storage/persist/recovery.h"
#include "storage/rdb/item.h"

enum extract_result {
    EXTRACT_OK,
    EXTRACT_STOPPED, /* a visitor returned false */
    EXTRACT_DAMAGED,
    EXTRACT_NO_MEMORY,
};

/* Visit the frames that `prefix` keeps, if the bitmap has their slot. Groups
 * are taken apart. `file` is a whole segment. */
enum extract_result
extract_frames(const struct log_prefix *prefix, uint64_t id, struct bytes file,
               const uint8_t slots[SLOT_COUNT / 8],
               bool (*visit)(void *context, const struct log_frame *frame),
               void *context);
/* Get a hash of such a frame's key. Return false if it has none. */
bool extract_key_hash(const struct log_frame *frame, uint64_t *hash);

struct extract {
    struct store *store;
    struct recovery recovery;
    int64_t wall_ms; /* keys that have expired by then are left out */
    uint64_t slots[SLOT_COUNT / 64]; /* that have had a frame */
};

struct extract_visitor {
    /* Sees each live key first, and returns false to leave it out. It must do
     * so for a stub. */
    bool (*wants)(void *context, const struct object *object);
    rdb_visitor *visit;
    void *context;
};

void extract_init(struct extract *extract, bool is_of_ring, int64_t wall_ms);
void extract_deinit(struct extract *extract);
void extract_apply(struct extract *extract, const struct log_frame *frame);
/* Call once, after the last frame. */
enum extract_result extract_keys(struct extract *extract,
                                 const struct extract_visitor *visitor);

#endif
