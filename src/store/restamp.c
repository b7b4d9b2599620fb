#include "store/restamp.h"

#include "base/err.h"
#include "store/causality.h"
#include "store/clock.h"
#include "store/collection_edit.h"
#include "store/entry.h"
#include "store/fetch.h"
#include "store/lookup.h"

static int
restamp_collection(struct store *store, const struct store_key *key,
                   const struct object *object, int64_t wall_ms)
{
    struct collection_edit edit = {.has_undo = false};
    bool is_stored;

    (void)collection_edit_begin(&edit, store, key, object,
                                object_stored_type(object), false, wall_ms);
    edit.change.is_changed = true;
    is_stored = collection_edit_commit(&edit, store);
    collection_edit_deinit(&edit);
    return is_stored ? ERR_OK : ERR_MEMORY;
}

int
store_restamp(struct store *store, const struct store_key *key, int64_t wall_ms)
{
    struct found found = lookup_key(store, key);
    struct object *object =
        found.place.bucket != NULL ? place_object(found.place) : NULL;
    struct draft draft = {.is_tombstone = true};
    char scratch[OBJECT_TEXT_ROOM];
    struct bytes text;
    struct tail seen;

    if (object != NULL && !object_is_expired(object, wall_ms)) {
        if (!object_is_readable(object)) object = fetch_object(store, &found);
        if (object == NULL) return ERR_MEMORY;
        if (object_is_collection(object))
            return restamp_collection(store, key, object, wall_ms);
        draft = entry_draft(object, &text, &seen);
        text = object_text(object, scratch);
        draft.form = FORM_PLAIN;
        draft.value_bytes = text.size;
    }
    draft.stamp = draft.expire_stamp = clock_mint(store, found.slot, wall_ms);
    draft.tail = causality_of_write(store, &found, wall_ms, &seen);
    object = entry_put(store, &found, key, &draft);
    if (object == NULL) return ERR_MEMORY;
    entry_seal(store, &found, key, object);
    return ERR_OK;
}
