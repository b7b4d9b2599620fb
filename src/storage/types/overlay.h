/*
 * overlay.h - merge concurrent writes to a hash, set or sorted set.
 *
 * Writes in the log are totally ordered, so of two copies the one with
 * the later *base* wins whole, as for a string. A healthy ring needs nothing
 * else, and stores no stamp per element.
 *
 * An *unfenced* write is a provisional one. It leaves
 * a mark with its stamp for each name. When two copies meet, the winner absorbs
 * the loser's unfenced marks, name by name, if they are newer than its own. The
 * loser's elements tell whether a mark is a put or a removal.
 *
 * While other owners may be writing, fenced writes leave marks too. These
 * *shields* only keep older unfenced writes out. They are not part of the
 * version, so each node drops them when it likes. Unfenced marks are dropped by
 * the primary, in a change set, once all owners have them.
 */
#ifndef STORAGE_TYPES_OVERLAY_H
#define STORAGE_TYPES_OVERLAY_H

#include "storage/types/layout.h"

/* What a mark refers to: an element, or the key's expiry time. */
struct mark_name {
    struct bytes name;
    bool is_expiry;
};

struct mark {
    struct mark_name of;
    struct stamp stamp;
    bool is_unfenced;
};

/* What merging needs to know of a value, which may be of any type. */
struct summary {
    enum value_type type;
    struct stamp stamp, base, floor, horizon;
    struct stamp newest_mark;
    uint64_t digest;
};

struct summary overlay_summary(const struct collection *collection);
/* The overlay's part of the key's version; 0 if it has only shields. */
uint64_t overlay_version(const struct collection *collection);
/* Create an empty overlay if there is none. */
struct overlay *overlay_ensure(struct collection *collection);

/* Return false if the change in progress loses to a mark on this name. */
bool overlay_admits(const struct collection *collection, struct mark_name of);
/* Record that the change in progress wrote this name. Return true if that
 * changed the overlay. */
bool overlay_note(struct collection *collection, struct mark_name of);
void overlay_put(struct collection *collection, const struct mark *mark);
void overlay_decode(struct bytes entry, struct mark *out);

/* Return true if nothing in the overlay is newer than `through`. */
bool overlay_is_obsolete(const struct collection *collection,
                         struct stamp through);
/* Drop the overlay, keeping the elements. */
void overlay_fold(struct collection *collection);
/* Look at `count` marks and drop the shields up to `through`. */
void overlay_sweep(struct collection *collection, struct stamp through,
                   uint32_t count);

/* Apply a concurrent deletion of the key: keep only what was written later.
 * This is ignored if later writes have no marks. Return true on a change. */
bool overlay_clear(struct collection *collection, struct stamp floor);
/* Apply the loser's floor and unfenced writes. Return true on a change. */
bool overlay_absorb(struct collection *winner, const struct collection *loser);
/* The same, without the writes that stamp_is_withheld() accepts. */
bool overlay_absorb_except(struct collection *winner,
                           const struct collection *loser,
                           struct stamp withheld);

#endif
