/*
 * inspect.h - describe commit-log frames without a store, for offline tools.
 */
#ifndef STORAGE_PERSIST_INSPECT_H
#define STORAGE_PERSIST_INSPECT_H

#include "storage/persist/journal_format.h"

struct frame_summary {
    uint8_t kind;
    uint16_t slot;
    bool has_key, has_value;
    uint32_t db;        /* of the key */
    struct bytes key;   /* borrowed */
    struct stamp stamp; /* STAMP_NEVER: none */
};

/* Call `fn` for the frame and, if it is a group, for each frame in it. Return
 * false if anything is malformed. The payload may be damaged or truncated, so a
 * key is reported only if it belongs to the frame's slot. */
bool inspect_frame(const struct log_frame *frame,
                   void (*fn)(void *self, const struct frame_summary *summary),
                   void *self);

#endif
