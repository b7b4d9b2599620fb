#include "cluster/replication/repair/staging.h"

#include "base/err.h"
#include "storage/store/collections/collection_merge.h"
#include "storage/types/change_set.h"
#include "storage/types/image.h"

/* Waiting change sets may take this, plus twice the image received so far. */
enum { CHANGES_BYTES_MIN = 4 * 1024 * 1024 };

void
staging_clear(struct staging *staging)
{
    if (staging->state != STAGING_NONE) layout_deinit(&staging->collection);
    buf_deinit(&staging->string);
    buf_deinit(&staging->name);
    buf_deinit(&staging->changes);
    *staging = (struct staging){.state = STAGING_NONE};
}

static bool
read_value(const struct repair_scope *scope, struct wire_reader *piece,
           struct change_item *item)
{
    return changes_read(piece, scope->store, item) && wire_is_done(piece) &&
           item->kind == ITEM_RECORD && item->record.kind == RECORD_VALUE &&
           scope_has(scope, item->key.slot);
}

/* ---- strings ---- */

bool
staging_add_string(struct staging *staging, struct wire_reader *piece)
{
    uint64_t offset = wire_varint(piece);
    struct bytes chunk = wire_rest(piece);

    if (piece->is_bad || offset > STORE_VALUE_MAX ||
        chunk.size > STORE_VALUE_MAX - offset)
        return false;
    if (offset == 0) staging_clear(staging);
    if (offset != staging->string.used ||
        buf_add(&staging->string, chunk.data, chunk.size) != ERR_OK)
        staging_clear(staging);
    return true;
}

bool
staging_end_string(struct staging *staging, const struct repair_scope *scope,
                   struct wire_reader *piece)
{
    struct change_item item;

    if (!read_value(scope, piece, &item) ||
        !record_is_plain_string(&item.record))
        return false;
    if (staging->string.used > 0) {
        item.record.value = buf_bytes(&staging->string);
        store_lock(scope->store, item.key.slot);
        (void)!changes_apply(scope->store, &item, 0);
        store_unlock(scope->store, item.key.slot);
    }
    staging_clear(staging);
    return true;
}

/* ---- collections ---- */

bool
staging_begin_image(struct staging *staging, const struct repair_scope *scope,
                    struct wire_reader *piece)
{
    struct wire_reader header;
    struct change_item item;

    staging_clear(staging);
    if (!read_value(scope, piece, &item) || !item.record.is_header)
        return false;
    header = wire_reader(item.record.value);
    staging->state = STAGING_IMAGE;
    if (!image_read_header(&header, store_pool(scope->store),
                           &staging->collection, &staging->summary)) {
        staging_clear(staging);
        return false;
    }
    buf_must_add(&staging->name, item.key.name.data, item.key.name.size);
    staging->key = item.key;
    staging->key.name =
        item.key.name.size > 0 ? buf_bytes(&staging->name) : bytes_str("");
    store_lock(scope->store, item.key.slot);
    staging->floor = store_floor(scope->store, item.key.slot, item.key.db);
    store_unlock(scope->store, item.key.slot);
    return true;
}

void
staging_add_image(struct staging *staging, struct bytes operations)
{
    staging->image_bytes += operations.size;
    if (staging->state != STAGING_IMAGE ||
        !change_set_run(&staging->collection, operations))
        staging_clear(staging);
}

/* Apply about `budget` bytes of change sets. */
static void
catch_up(struct staging *staging, size_t budget)
{
    struct wire_reader reader =
        wire_reader(buf_rest(&staging->changes, staging->changes_applied));
    size_t end = staging->changes_applied + budget;
    struct change_set set;

    while (staging->changes_applied < end && !wire_is_done(&reader)) {
        if (!change_set_read(&reader, &set) ||
            !change_set_fits(&set, &staging->collection) ||
            !change_set_apply(&set, &staging->collection, STAMP_NEVER)) {
            staging_clear(staging);
            return;
        }
        staging->changes_applied += set.whole.size;
    }
    if (wire_is_done(&reader))
        staging->changes.used = staging->changes_applied = 0;
}

bool
staging_end_image(struct staging *staging, struct store *store)
{
    const struct store_key *key = &staging->key;

    if (staging->state == STAGING_IMAGE &&
        image_is_complete(&staging->collection, &staging->summary))
        staging->state = STAGING_COMPLETE;
    if (staging->state == STAGING_COMPLETE) catch_up(staging, CHUNK_BYTES);
    if (staging->state == STAGING_COMPLETE) {
        if (staging->changes.used > 0) return false;
        store_lock(store, key->slot);
        if (store_floor(store, key->slot, key->db).bits == staging->floor.bits)
            (void)!overwrite_collection(store, key, &staging->collection);
        store_unlock(store, key->slot);
    }
    staging_clear(staging);
    return true;
}

/* Anything but a change set replaces the key, so the snapshot is obsolete. A
 * complete snapshot catches up faster than change sets arrive. */
void
staging_note(struct staging *staging, const struct change_item *item)
{
    const struct bytes *sets = &item->record.value;

    if (staging->state == STAGING_NONE || !item->is_of_key ||
        item->key.hash != staging->key.hash)
        return;
    if (item->kind != ITEM_RECORD || item->record.kind != RECORD_CHANGES ||
        staging->changes.used > CHANGES_BYTES_MIN + 2 * staging->image_bytes ||
        buf_add(&staging->changes, sets->data, sets->size) != ERR_OK) {
        staging_clear(staging);
    } else if (staging->state == STAGING_COMPLETE) {
        catch_up(staging, 8 * sets->size);
    }
}
