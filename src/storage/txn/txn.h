/*
 * txn.h - the collections that one command has open.
 *
 * A command's changes to collections take effect together when it ends, or not
 * at all if memory ran out. The keys' slots stay locked until then. A worker
 * reuses one zeroed struct txn for all its commands.
 */
#ifndef STORAGE_TXN_TXN_H
#define STORAGE_TXN_TXN_H

#include "storage/store/store.h"
#include "storage/types/collection.h"

struct collection_edit;
struct txn_read;

struct txn {
    bool is_open;
    /* Owned. Elements are allocated singly, since handles point into them. */
    struct collection_edit **edits;
    struct txn_read **reads;
    uint32_t edit_count, edit_room, read_count, read_room;
};

void txn_deinit(struct txn *txn);

/* Return the key's collection if it is already open for writing, else NULL. */
struct collection *txn_find(const struct txn *txn, const struct store_key *key);
/* `object` is the key's readable collection, or NULL to read an empty one. */
const struct collection *txn_read(struct txn *txn, struct store *store,
                                  const struct store_key *key,
                                  const struct object *object,
                                  enum value_type type, int64_t wall_ms);
/* Return an edit, which the caller must begin at once. */
struct collection_edit *txn_add_edit(struct txn *txn);

/* Commit all edits and close all collections. Return false if they were rolled
 * back for lack of memory. */
WARN_UNUSED bool txn_commit(struct txn *txn, struct store *store);

#endif
