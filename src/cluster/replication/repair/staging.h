/*
 * staging.h - a large value that arrives in chunks. The key keeps its old value
 * until the new one is complete.
 *
 * A collection is a snapshot. The change sets of later entries wait here, and
 * are applied to it before it is stored.
 */
#ifndef CLUSTER_REPLICATION_REPAIR_STAGING_H
#define CLUSTER_REPLICATION_REPAIR_STAGING_H

#include "cluster/replication/repair/changes.h"
#include "cluster/replication/repair/protocol.h"
#include "storage/types/overlay.h"

enum staging_state { STAGING_NONE, STAGING_IMAGE, STAGING_COMPLETE };

/* Zero it before its first use. */
struct staging {
    struct buf string;
    enum staging_state state; /* of the collection */
    struct buf name;
    struct store_key key;
    struct stamp floor; /* of its database when the snapshot was taken */
    struct collection collection;
    struct summary summary;
    uint64_t image_bytes;
    struct buf changes;
    size_t changes_applied; /* bytes */
};

/* Discard the value. Its remaining chunks are ignored. */
void staging_clear(struct staging *staging);

/* These take a piece after its first byte, and return false if it is malformed.
 * A value that cannot be stored is discarded; the next pass finds its key. */
bool staging_add_string(struct staging *staging, struct wire_reader *piece);
bool staging_end_string(struct staging *staging,
                        const struct repair_scope *scope,
                        struct wire_reader *piece);
bool staging_begin_image(struct staging *staging,
                         const struct repair_scope *scope,
                         struct wire_reader *piece);
void staging_add_image(struct staging *staging, struct bytes operations);
/* Apply some waiting change sets. Return false while more remain. */
bool staging_end_image(struct staging *staging, struct store *store);

/* Call for each item of an entry. */
void staging_note(struct staging *staging, const struct change_item *item);

#endif
