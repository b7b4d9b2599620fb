#include "redis/command/data/string_patch.h"

#include "redis/command/collections.h"
#include "redis/command/data.h"

enum { IN_PLACE_BYTES_MIN = 4096, IN_PLACE_PADDING_MIN = 64 * 1024 };

static size_t
size_of(const struct object *object)
{
    char scratch[OBJECT_TEXT_ROOM];

    return object != NULL ? object_text(object, scratch).size : 0;
}

/* The string is about to be padded with zeros up to `padded`. */
static bool
is_edited_in_place(struct cmd_call *call, const struct store_key *key,
                   const struct object *object, size_t padded)
{
    return (object != NULL && object_is_indirect(object)) ||
           ((size_of(object) >= IN_PLACE_BYTES_MIN ||
             padded >= IN_PLACE_PADDING_MIN) &&
            store_may_edit_in_place(call->store, key, object));
}

static bool
begin(struct cmd_call *call, const struct store_key *key, size_t had,
      size_t size, bool is_in_place, struct string_patch *patch)
{
    *patch = (struct string_patch){.key = *key};
    if (!is_in_place) {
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

bool
string_patch_begin(struct cmd_call *call, const struct store_key *key,
                   const struct object *object, size_t size,
                   struct string_patch *patch)
{
    return begin(call, key, size_of(object), size,
                 is_edited_in_place(call, key, object, size), patch);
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
    bool is_in_place = is_edited_in_place(call, key, object, offset);
    struct string_patch patch;

    /* one operation grows and writes, so a failure leaves nothing behind */
    if (!begin(call, key, size_of(object),
               is_in_place ? 0 : offset + bytes.size, is_in_place, &patch))
        return false;
    string_patch_write(&patch, offset, bytes);
    string_patch_end(call, &patch);
    return true;
}
