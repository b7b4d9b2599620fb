#include "storage/txn/saved_keys.h"

#include "base/memory.h"

enum { COPIES_KEPT = 32 };

void
saved_keys_deinit(struct saved_keys *saved)
{
    uint32_t i;

    for (i = 0; i < saved->room; i++)
        entry_copy_deinit(&saved->copies[i]);
    mem_free(saved->copies);
    key_set_deinit(&saved->set);
    *saved = (struct saved_keys){0};
}

void
saved_keys_clear(struct saved_keys *saved)
{
    uint32_t i;

    for (i = 0; i < saved->set.count; i++)
        entry_copy_drop(&saved->copies[i]);
    key_set_clear(&saved->set);
    if (UNLIKELY(saved->room > COPIES_KEPT)) saved_keys_deinit(saved);
}

static bool
reserve(struct saved_keys *saved)
{
    uint32_t room = saved->room > 0 ? 2 * saved->room : 4;
    struct entry_copy *copies;

    if (saved->set.count < saved->room) return true;
    copies = mem_try_resize(saved->copies, room * sizeof(*copies));
    if (copies == NULL) return false;
    memset(copies + saved->room, 0, (room - saved->room) * sizeof(*copies));
    saved->copies = copies;
    saved->room = room;
    return true;
}

bool
saved_keys_save(struct saved_keys *saved, struct store *store,
                const struct store_key *key, enum copy_purpose purpose)
{
    uint32_t at = key_set_find(&saved->set, key);
    struct entry_copy *copy;

    if (at != KEY_SET_NONE)
        return entry_copy_make(&saved->copies[at], store, key, purpose);
    if (!reserve(saved)) return false;
    copy = &saved->copies[saved->set.count];
    if (!entry_copy_make(copy, store, key, purpose)) return false;
    if (key_set_add(&saved->set, key) != KEY_SET_NONE) return true;
    entry_copy_drop(copy);
    return false;
}

bool
saved_keys_stage(struct saved_keys *saved, struct store *store,
                 const struct store_key *key, const struct entry_copy *real)
{
    bool is_new = !saved_keys_has(saved, key);
    struct entry_copy *copy;

    if (!saved_keys_save(saved, store, key, COPY_TO_RESTORE)) return false;
    copy = &saved->copies[key_set_find(&saved->set, key)];
    if (!is_new) saved->staged_bytes -= copy->staged_bytes;
    copy->staged_bytes = entry_copy_bytes(copy, real);
    saved->staged_bytes += copy->staged_bytes;
    saved->staged_largest = max_u64(saved->staged_largest, copy->staged_bytes);
    return true;
}

void
saved_keys_put(struct saved_keys *saved, struct store *store,
               const struct store_key *key)
{
    uint32_t at = key_set_find(&saved->set, key);

    if (at != KEY_SET_NONE) entry_copy_put(&saved->copies[at], store, key);
}

void
saved_keys_restore(struct saved_keys *saved, struct store *store)
{
    uint32_t i;

    for (i = saved->set.count; i > 0; i--)
        entry_copy_put(&saved->copies[i - 1], store, &saved->set.keys[i - 1]);
    saved_keys_clear(saved);
}
