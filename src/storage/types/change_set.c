/*
 * A replica runs the operations through the same functions as the primary did,
 * with the same mode and stamp, so both end with the same marks.
 */
#include "storage/types/change_set.h"

#include "storage/types/operation.h"

enum {
    FLAG_MODE = 0x03,
    FLAG_RENEWAL = 0x04, /* it had another meaning in logs of release 0.1 */
    FLAG_FOLDS = 0x08,
    FLAG_OVERLAY = 0x10,
    FLAG_TYPE_SHIFT = 5,
    PATCHES_AHEAD = 12,
    SWEEP_MARKS = 4, /* looked at in each marked change */
};

static size_t
header_bytes(uint8_t flags)
{
    return (flags & FLAG_OVERLAY ? 29u : 21u) + (flags >> FLAG_TYPE_SHIFT == 0);
}

void
change_set_begin(struct collection *collection, struct change *change)
{
    bool is_unfenced = change->mode == CHANGE_UNFENCED;
    uint64_t version = is_unfenced ? 0 : overlay_version(collection);
    struct stamp base = collection->stamp;
    uint32_t flags = change->mode;

    collection->change = change;
    change->is_changed = false;
    change->operation_count = change->renewal_count = 0;
    if (change->ops == NULL) return;
    if (is_unfenced && collection->overlay != NULL)
        base = collection->overlay->base;
    flags |= (version != 0 ? FLAG_OVERLAY : 0u) |
             type_short_code(collection->type) << FLAG_TYPE_SHIFT;
    wire_put_u8(change->ops, (uint8_t)flags);
    if (flags >> FLAG_TYPE_SHIFT == 0)
        wire_put_u8(change->ops, collection->type);
    wire_put_u64(change->ops, base.bits);
    if (version != 0) wire_put_u64(change->ops, version);
    wire_put_u64(change->ops, change->stamp.bits);
    wire_put_u32(change->ops, 0);
}

static void
advance(struct collection *collection, const struct change *change, bool folds,
        struct stamp through)
{
    bool is_unshielded = change->mode == CHANGE_UNSHIELDED;
    struct overlay *overlay = is_unshielded && collection->elements.count == 0
                                  ? overlay_ensure(collection)
                                  : collection->overlay;

    collection->stamp.bits =
        max_u64(collection->stamp.bits, change->stamp.bits);
    if (change->mode == CHANGE_UNFENCED) return;
    if (LIKELY(overlay == NULL)) return;
    overlay->base = change->stamp;
    if (change->mode == CHANGE_FENCED) overlay->unmarked = change->stamp;
    /* just below its stamp, so that emptying the map does not delete it */
    if (is_unshielded) overlay->unmarked.bits = change->stamp.bits - 1;
    if (folds) overlay_fold(collection);
    overlay_sweep(collection, through, SWEEP_MARKS);
}

bool
change_set_end(struct collection *collection, struct stamp through)
{
    const struct change *change = collection->change;
    bool folds = change->mode == CHANGE_FENCED &&
                 overlay_is_obsolete(collection, through);
    struct buf *ops = change->ops;
    size_t header;

    collection->change = NULL;
    if (!change->is_changed) return false;
    advance(collection, change, folds, through);
    if (ops == NULL) return true;
    header = header_bytes((uint8_t)ops->data[0]);
    if (folds) ops->data[0] |= FLAG_FOLDS;
    bytes_put_little(ops->data + header - 4, ops->used - header, 4);
    return true;
}

bool
change_set_mark_renewal(struct change *change)
{
    if (change->ops == NULL || change->renewal_count < change->operation_count)
        return false;
    change->ops->data[0] |= FLAG_RENEWAL;
    return true;
}

bool
change_set_read(struct wire_reader *reader, struct change_set *out)
{
    const char *start = reader->at;
    uint8_t flags = wire_u8(reader);

    out->type = flags >> FLAG_TYPE_SHIFT;
    if (out->type == 0) out->type = wire_u8(reader);
    out->mode = flags & FLAG_MODE;
    out->folds = flags & FLAG_FOLDS;
    out->is_renewal = flags & FLAG_RENEWAL;
    out->base.bits = wire_u64(reader);
    out->overlay_version = flags & FLAG_OVERLAY ? wire_u64(reader) : 0;
    out->stamp.bits = wire_u64(reader);
    out->operations = wire_take(reader, wire_u32(reader));
    if (reader->is_bad) return false;
    out->whole = bytes_of(start, (size_t)(reader->at - start));
    if (!type_is_map(out->type) && out->mode != CHANGE_FENCED) return false;
    return out->type >= TYPE_HASH && out->type <= TYPE_BLOOM &&
           type_short_code(out->type) == flags >> FLAG_TYPE_SHIFT &&
           out->base.bits < out->stamp.bits && out->stamp.bits >> 63 == 0;
}

bool
change_set_fits(const struct change_set *set,
                const struct collection *collection)
{
    const struct overlay *overlay = collection->overlay;

    if (set->type != collection->type) return false;
    if (set->mode == CHANGE_UNFENCED) {
        return set->base.bits <=
               (overlay != NULL ? overlay->base : collection->stamp).bits;
    }
    return set->base.bits == collection->stamp.bits &&
           set->overlay_version == overlay_version(collection);
}

static bool
run_one(struct collection *collection, const struct operation *operation)
{
    const struct element *element = &operation->element;

    switch (operation->code) {
    case OPERATION_PUT: (void)collection_put(collection, element); break;
    case OPERATION_REMOVE:
        (void)collection_remove(collection, element->name);
        break;
    case OPERATION_REMOVE_RANGE:
        collection_remove_range(collection, operation->rank, operation->count);
        break;
    case OPERATION_INSERT:
        collection_insert(collection, operation->rank, element->value);
        break;
    case OPERATION_SET:
        collection_set(collection, operation->rank, element->value);
        break;
    case OPERATION_PATCH:
        collection_patch(collection, operation->rank,
                         (uint32_t)operation->count, element->value);
        break;
    case OPERATION_EXPIRE:
        collection_set_expiry(collection, element->expire_ms);
        break;
    case OPERATION_MARK:
        if (collection->change != NULL ||
            operation->mark.stamp.bits > collection->stamp.bits) {
            return false;
        }
        overlay_put(collection, &operation->mark);
        break;
    }
    return !collection->has_failed;
}

/* A filter's patches go to random leaves, so several are fetched at once. They
 * change no rank, so the operation after them can be read early too. */
static bool
prefetch_patch(const struct collection *collection,
               const struct operation *operation)
{
    struct tree_cursor cursor;

    if (collection->type != TYPE_BLOOM || operation->code != OPERATION_PATCH)
        return false;
    tree_seek(&collection->elements, operation->rank, &cursor);
    PREFETCH(cursor.leaf);
    return true;
}

bool
change_set_run(struct collection *collection, struct bytes operations)
{
    struct wire_reader reader = wire_reader(operations);
    struct operation batch[PATCHES_AHEAD];

    while (reader.at < reader.end) {
        size_t count = 0;

        do {
            if (!operation_read(&reader, collection, &batch[count]))
                return false;
        } while (prefetch_patch(collection, &batch[count++]) &&
                 count < PATCHES_AHEAD && reader.at < reader.end);
        for (size_t i = 0; i < count; i++) {
            if (!run_one(collection, &batch[i])) return false;
        }
    }
    return true;
}

bool
change_set_apply(const struct change_set *set, struct collection *collection,
                 struct stamp through)
{
    struct change change = {.mode = set->mode, .stamp = set->stamp};
    bool is_fine;

    collection->change = &change;
    collection->now_ms = 0;
    is_fine = change_set_run(collection, set->operations);
    collection->change = NULL;
    if (is_fine && (change.is_changed || set->mode != CHANGE_UNFENCED))
        advance(collection, &change, set->folds, through);
    return is_fine;
}
