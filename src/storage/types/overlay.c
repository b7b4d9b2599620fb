/*
 * A mark is a pair: u8 0 and the name, or u8 1 for the expiry time, and then
 * its u64 stamp. The pair's flag says that it is unfenced.
 */
#include "storage/types/overlay.h"

#include "storage/types/type_ops.h"

struct summary
overlay_summary(const struct collection *collection)
{
    const struct overlay *overlay = collection->overlay;
    struct summary summary = {.type = collection->type,
                              .stamp = collection->stamp,
                              .base = collection->stamp,
                              .horizon = collection->horizon};

    if (overlay == NULL) return summary;
    summary.base = overlay->base;
    summary.floor = overlay->floor;
    summary.newest_mark = overlay->newest;
    summary.digest = overlay->digest;
    return summary;
}

uint64_t
overlay_version(const struct collection *collection)
{
    const struct overlay *overlay = collection->overlay;

    if (LIKELY(overlay == NULL)) return 0;
    if (overlay->base.bits == collection->stamp.bits &&
        overlay->floor.bits == 0) {
        return overlay->digest;
    }
    return overlay->digest ^ hash_mix(overlay->base.bits, overlay->floor.bits);
}

struct overlay *
overlay_ensure(struct collection *collection)
{
    struct overlay *overlay = collection->overlay;

    if (overlay != NULL) return overlay;
    overlay = pool_take(collection->pool, sizeof(*overlay));
    overlay->marks = tree_empty(TREE_PAIRS, TREE_LEAF_SORTED);
    overlay->base = overlay->unmarked = collection->stamp;
    collection->overlay = overlay;
    return overlay;
}

/* ---- marks ---- */

void
overlay_decode(struct bytes entry, struct mark *out)
{
    struct tree_pair pair = tree_pair(entry);

    out->of.is_expiry = pair.key.data[0] != 0;
    out->of.name = layout_after(pair.key, 1);
    out->stamp.bits = bytes_little(pair.value.data, 8);
    out->is_unfenced = pair.flag;
}

static bool
locate(const struct overlay *overlay, struct mark_name of,
       struct tree_cursor *cursor, struct mark *out)
{
    struct tree_key key = {{(char)of.is_expiry}, 1, of.name};

    if (overlay == NULL || !tree_find(&overlay->marks, &key, cursor))
        return false;
    overlay_decode(tree_entry(cursor), out);
    return true;
}

/* Add a mark to the digest, or take it out. The hash has no key, because a
 * backup may be restored into another ring. */
static void
count_mark(struct overlay *overlay, const struct mark *mark, int32_t sign)
{
    if (!mark->is_unfenced) return;
    overlay->digest ^= hash_mix(hash_plain(mark->of.name) + mark->of.is_expiry,
                                mark->stamp.bits);
    overlay->unfenced_count += (uint32_t)sign;
}

void
overlay_put(struct collection *collection, const struct mark *mark)
{
    struct overlay *overlay = overlay_ensure(collection);
    char lead[TREE_PAIR_LEAD_MAX], tag = (char)mark->of.is_expiry, stamp[8];
    const struct bytes parts[] = {
        tree_pair_lead(lead, 1 + mark->of.name.size, mark->is_unfenced),
        {&tag, 1},
        mark->of.name,
        {stamp, 8},
    };
    struct tree_cursor cursor;
    struct mark old;

    if (locate(overlay, mark->of, &cursor, &old)) {
        count_mark(overlay, &old, -1);
        tree_remove(&overlay->marks, collection->pool, &cursor, 1);
        (void)locate(overlay, mark->of, &cursor, &old);
    }
    bytes_put_little(stamp, mark->stamp.bits, 8);
    if (!tree_insert(&overlay->marks, collection->pool, &cursor, parts, 4)) {
        collection->has_failed = true;
        return;
    }
    count_mark(overlay, mark, 1);
    layout_count_shields(collection);
    overlay->newest.bits = max_u64(overlay->newest.bits, mark->stamp.bits);
}

/* A shield also wins a tie. An unfenced mark does not, because one command may
 * write a name twice. */
static bool
admits(const struct collection *collection, struct mark_name of,
       struct stamp stamp)
{
    const struct overlay *overlay = collection->overlay;
    struct tree_cursor cursor;
    struct mark mark;

    if (stamp.bits <= collection->horizon.bits) return false;
    if (overlay != NULL && stamp.bits <= overlay->floor.bits) return false;
    if (!locate(overlay, of, &cursor, &mark)) return true;
    return mark.stamp.bits < stamp.bits + mark.is_unfenced;
}

bool
overlay_admits(const struct collection *collection, struct mark_name of)
{
    const struct change *change = collection->change;

    return change->mode != CHANGE_UNFENCED ||
           admits(collection, of, change->stamp);
}

bool
overlay_note(struct collection *collection, struct mark_name of)
{
    const struct change *change = collection->change;
    struct mark mark = {of, change->stamp, change->mode == CHANGE_UNFENCED};
    struct tree_cursor cursor;
    struct mark old;

    if (change->mode == CHANGE_FENCED || change->mode == CHANGE_UNSHIELDED) {
        if (!locate(collection->overlay, of, &cursor, &old) || !old.is_unfenced)
            return false;
        mark.stamp = old.stamp; /* so that the overlay can become obsolete */
    }
    overlay_put(collection, &mark);
    return true;
}

/* ---- dropping marks ---- */

bool
overlay_is_obsolete(const struct collection *collection, struct stamp through)
{
    return collection->overlay != NULL &&
           collection->overlay->newest.bits <= through.bits;
}

void
overlay_fold(struct collection *collection)
{
    if (collection->overlay == NULL) return;
    collection->horizon.bits =
        max_u64(collection->horizon.bits, collection->overlay->newest.bits);
    layout_drop_overlay(collection);
}

void
overlay_sweep(struct collection *collection, struct stamp through,
              uint32_t count)
{
    struct overlay *overlay = collection->overlay;
    struct tree_cursor cursor;
    struct mark mark;

    for (; count > 0 && overlay != NULL && overlay->marks.count > 0; count--) {
        if (overlay->hand >= overlay->marks.count) overlay->hand = 0;
        tree_seek(&overlay->marks, overlay->hand, &cursor);
        overlay_decode(tree_entry(&cursor), &mark);
        if (mark.is_unfenced || mark.stamp.bits > through.bits) {
            overlay->hand++;
            continue;
        }
        /* The horizon takes over from the shield, but must not cover an
         * unfenced mark that is still part of the version. */
        if (overlay->unfenced_count > 0) return;
        collection->horizon.bits =
            max_u64(collection->horizon.bits, mark.stamp.bits);
        tree_remove(&overlay->marks, collection->pool, &cursor, 1);
        layout_count_shields(collection);
    }
}

/* ---- merging ---- */

/* Give `to` the mark, and the state that its name has in `from`. */
static void
copy_marked(struct collection *to, const struct collection *from,
            const struct mark *mark)
{
    const struct type_ops *ops = type_ops_of(to);
    struct element element;

    if (mark->of.is_expiry) {
        to->expire_ms = from->expire_ms;
    } else if (ops->find(from, mark->of.name, &element)) {
        (void)ops->put(to, &element);
    } else {
        (void)ops->remove(to, mark->of.name);
    }
    overlay_put(to, mark);
    to->stamp.bits = max_u64(to->stamp.bits, mark->stamp.bits);
}

static void
mark_at(const struct overlay *overlay, struct tree_cursor *cursor,
        uint32_t rank, struct mark *out)
{
    if (rank == 0) {
        tree_seek(&overlay->marks, 0, cursor);
    } else {
        tree_step(cursor, false);
    }
    overlay_decode(tree_entry(cursor), out);
}

bool
overlay_clear(struct collection *collection, struct stamp floor)
{
    const struct overlay *old = collection->overlay;
    struct stamp unmarked = old != NULL ? old->unmarked : collection->stamp;
    struct tree_cursor cursor;
    struct overlay *overlay;
    struct collection kept;
    struct mark mark;
    uint32_t i;

    if (floor.bits <= unmarked.bits || floor.bits <= collection->horizon.bits ||
        (old != NULL && floor.bits <= old->floor.bits)) {
        return false;
    }
    layout_init(&kept, collection->pool, collection->type);
    kept.stamp.bits = max_u64(collection->stamp.bits, floor.bits);
    kept.horizon = collection->horizon;
    overlay = overlay_ensure(&kept);
    /* as in a map that was created after the deletion */
    overlay->base.bits = max_u64(
        old != NULL ? old->base.bits : collection->stamp.bits, floor.bits);
    overlay->unmarked = unmarked;
    overlay->floor = overlay->newest = floor;
    for (i = 0; old != NULL && i < old->marks.count; i++) {
        mark_at(old, &cursor, i, &mark);
        if (mark.stamp.bits > floor.bits) copy_marked(&kept, collection, &mark);
    }
    layout_deinit(collection);
    *collection = kept;
    return true;
}

static bool
has_mark(const struct collection *collection, const struct mark *mark)
{
    struct tree_cursor cursor;
    struct mark own;

    return locate(collection->overlay, mark->of, &cursor, &own) &&
           own.stamp.bits == mark->stamp.bits;
}

bool
overlay_absorb(struct collection *winner, const struct collection *loser)
{
    return overlay_absorb_except(winner, loser, STAMP_NEVER);
}

bool
overlay_absorb_except(struct collection *winner, const struct collection *loser,
                      struct stamp withheld)
{
    const struct overlay *overlay = loser->overlay;
    struct tree_cursor cursor;
    struct mark mark;
    bool is_changed;
    uint32_t i;

    if (overlay == NULL) return false;
    is_changed = overlay_clear(winner, overlay->floor);
    if (overlay->unfenced_count == 0 ||
        (winner->overlay != NULL &&
         winner->overlay->digest == overlay->digest)) {
        return is_changed;
    }
    for (i = 0; i < overlay->marks.count; i++) {
        mark_at(overlay, &cursor, i, &mark);
        if (!mark.is_unfenced || stamp_is_withheld(mark.stamp, withheld) ||
            !admits(winner, mark.of, mark.stamp) || has_mark(winner, &mark)) {
            continue;
        }
        (void)overlay_ensure(winner); /* before the stamp moves */
        copy_marked(winner, loser, &mark);
        is_changed = true;
    }
    return is_changed;
}
