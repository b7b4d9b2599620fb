/*
 * entry_copy.h - set a key's entry aside and put it back exactly as it was.
 *
 * Transactions use this to undo changes and to stage them. Putting a copy back
 * is not logged. The key's slot must be locked.
 */
#ifndef STORAGE_STORE_ENTRY_COPY_H
#define STORAGE_STORE_ENTRY_COPY_H

#include "storage/store/store.h"
#include "storage/types/layout.h"

enum copy_purpose {
    /* It is dropped or put back before the slot is unlocked. */
    COPY_TO_UNDO,
    /* It is certain to be put back. */
    COPY_TO_RESTORE,
};

/* Zero it before its first use. It can be reused, and moved. */
struct entry_copy {
    struct buf image; /* of the object; empty: the key had no entry */
    struct collection collection; /* a snapshot, if is_indirect */
    struct buf *patches;          /* owned; see struct blob */
    /* Set while the image has a reference to one of them. */
    struct dictionaries *dictionaries;
    struct stamp removed;  /* of the slot */
    uint64_t last_removal; /* of the key; see removals.h */
    int64_t edited_ms;     /* last_edit.h; 0: the stamp tells */
    size_t staged_bytes;   /* see saved_keys_stage() */
    uint8_t heat, use;     /* see entry_copy_set_aside() */
    bool is_indirect;
};

/* Takes O(1) for an indirect collection. Return false without memory. */
WARN_UNUSED bool entry_copy_make(struct entry_copy *copy, struct store *store,
                                 const struct store_key *key,
                                 enum copy_purpose purpose);
/* Replace the key's entry by the copy, which is then empty. */
void entry_copy_put(struct entry_copy *copy, struct store *store,
                    const struct store_key *key);
/* These two enclose changes that must leave no trace in the key's heat or in
 * store_changes(). Otherwise they are as above, with COPY_TO_RESTORE. */
WARN_UNUSED bool entry_copy_set_aside(struct entry_copy *copy,
                                      struct store *store,
                                      const struct store_key *key);
void entry_copy_put_back(struct entry_copy *copy, struct store *store,
                         const struct store_key *key);
/* Return the memory that the copy takes beside `base`, an earlier copy of the
 * same key. A collection is taken to share all of that one's elements. */
size_t entry_copy_bytes(const struct entry_copy *copy,
                        const struct entry_copy *base);
/* Empty the copy. Needs no lock unless it was made with COPY_TO_UNDO. */
void entry_copy_drop(struct entry_copy *copy);
void entry_copy_deinit(struct entry_copy *copy);

#endif
