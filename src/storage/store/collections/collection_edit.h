/*
 * collection_edit.h - change a key's collection for a command.
 *
 * An edit is begun, changed through types/collection.h, and then committed or
 * rolled back. The key's slot stays locked throughout.
 */
#ifndef STORAGE_STORE_COLLECTIONS_COLLECTION_EDIT_H
#define STORAGE_STORE_COLLECTIONS_COLLECTION_EDIT_H

#include "storage/store/collections/collection_view.h"

enum edit_kind {
    EDIT_CREATE,  /* the key is absent */
    EDIT_CHANGE,  /* it has a collection, or a string that becomes TYPE_BYTES */
    EDIT_REPLACE, /* its old value stays readable until the commit */
};

/* Zero it before its first use. It can be reused, and must not be moved. */
struct collection_edit {
    struct collection_view view;
    struct store_key key; /* its name is borrowed */
    enum edit_kind kind;
    struct change change;
    struct buf operations;
    struct collection undo;
    bool has_undo;
    bool is_busy;         /* the key was changed a moment ago */
    struct stamp started; /* the key's stamp at the start */
    int64_t wall_ms;
};

/* `live` is the key's readable object of this type, or NULL. Changes that fit
 * in a few kilobytes cannot fail, so they skip the snapshot: pass `may_fail` if
 * the command has large arguments or copies elements from another key. */
struct collection *
collection_edit_begin(struct collection_edit *edit, struct store *store,
                      const struct store_key *key, const struct object *live,
                      enum value_type type, bool may_fail, int64_t wall_ms);
/* Take the snapshot after all, unless something has been changed already. */
void collection_edit_keep_undo(struct collection_edit *edit);
struct collection *collection_edit_replace(struct collection_edit *edit,
                                           struct store *store,
                                           const struct store_key *key,
                                           enum value_type type,
                                           int64_t wall_ms);
/* If the commit would end a form that can be compressed, return the value's new
 * size, and otherwise 0. Shields do not count: they have their own budget. */
uint64_t collection_edit_expansion(const struct collection_edit *edit);
/* The same for store_set_expiry() on a key that exists. */
uint64_t collection_edit_expiry_expansion(struct store *store,
                                          const struct store_key *key);
/* Return false without memory; the edit is then rolled back. An edit whose key
 * was deleted or overwritten in the meantime is dropped. */
WARN_UNUSED bool collection_edit_commit(struct collection_edit *edit,
                                        struct store *store);
void collection_edit_roll_back(struct collection_edit *edit,
                               struct store *store);
void collection_edit_deinit(struct collection_edit *edit);

#endif
