#include "command/data/string_patch.h"

#include "command/collections.h"
#include "command/data.h"

enum { IN_PLACE_BYTES_MIN = 4096 };

static bool
is_edited_in_place(struct cmd_call *call, const struct store_key *key,
                   const struct object *object)
{
    if (object == NULL) return false;
    return object_is_indirect(object) ||
           (object_value(object).size >= IN_PLACE_BYTES_MIN &&
            store_may_edit_in_place(call->store, key, object));
}

bool
string_patch_begin(struct cmd_call *call, const struct store_key *key,
                   const struct object *object, size_t size,
                   struct string_patch *patch)
{
    char scratch[OBJECT_TEXT_ROOM];
    size_t had = object != NULL ? object_text(object, scratch).size : 0;

    *patch = (struct string_patch){.key = *key};
    if (!is_edited_in_place(call, key, object)) {
        size = max_u64(size, had);
        if (store_edit(call->store, key, size, call->wall_ms, &patch->value) !=
            ERR_OK) {
            data_no_memory(call);
            return false;
        }
        patch->text = bytes_of(patch->value, size);
        return true;
    }
    patch->collection = cmd_open_write(call, key, TYPE_BYTES);
    if (patch->collection == NULL) return false;
    if (size > had)
        collection_patch(patch->collection, 0, (uint32_t)size, BYTES_LIT(""));
    patch->text = collection_bytes(patch->collection);
    if (!collection_has_failed(patch->collection)) return true;
    data_no_memory(call);
    return false;
}

void
string_patch_write(struct string_patch *patch, size_t offset,
                   struct bytes bytes)
{
    if (patch->collection != NULL) {
        collection_patch(patch->collection, 0, (uint32_t)offset, bytes);
        patch->text = collection_bytes(patch->collection);
    } else if (bytes.size > 0) {
        memcpy(patch->value + offset, bytes.data, bytes.size);
    }
}

void
string_patch_end(struct cmd_call *call, struct string_patch *patch)
{
    if (patch->collection == NULL) store_edit_done(call->store, &patch->key);
}

bool
string_patch_once(struct cmd_call *call, const struct store_key *key,
                  const struct object *object, size_t offset,
                  struct bytes bytes)
{
    struct string_patch patch;

    /* one operation grows and writes, so a failure leaves nothing behind */
    if (!string_patch_begin(
            call, key, object,
            is_edited_in_place(call, key, object) ? 0 : offset + bytes.size,
            &patch)) {
        return false;
    }
    string_patch_write(&patch, offset, bytes);
    string_patch_end(call, &patch);
    return true;
}
