#include "storage/persist/coalesce.h"

#include "base/err.h"
#include "base/memory.h"
#include "storage/persist/journal_format.h"

#include <stdlib.h>

/* An OBJECT frame. Of those with one hash and epoch, only the last is needed.
 */
struct version {
    uint64_t hash;
    uint32_t epoch; /* frames of other kinds in its slot before it */
    bool is_replaced;
    size_t at, size;
};

static int
by_position(const void *left, const void *right)
{
    const struct version *a = left, *b = right;

    return (a->at > b->at) - (a->at < b->at);
}

static int
by_key(const void *left, const void *right)
{
    const struct version *a = left, *b = right;

    if (a->hash != b->hash) return a->hash < b->hash ? -1 : 1;
    return by_position(left, right);
}

static bool
list_versions(const struct store *store, const struct buf *frames, size_t from,
              struct buf *versions)
{
    uint32_t *epochs = mem_must_zero(store_slot_count(store) * sizeof(*epochs));
    struct journal_reader reader = {buf_rest(frames, from)};
    struct journal_image image;
    struct log_frame frame;
    bool is_fine = true;

    while (is_fine && reader.rest.size > 0 && journal_next(&reader, &frame)) {
        size_t end = frames->used - reader.rest.size;

        if (frame.kind == JOURNAL_OBJECT &&
            journal_image(frame.payload, &image)) {
            const struct version version = {
                .hash = store_key(store, image.db, image.key).hash,
                .epoch = epochs[frame.slot],
                .at = from,
                .size = end - from};

            is_fine = buf_add(versions, &version, sizeof(version)) == ERR_OK;
        } else {
            epochs[frame.slot]++;
        }
        from = end;
    }
    mem_free(epochs);
    return is_fine;
}

static void
remove_replaced(struct buf *frames, const struct version *all, size_t count)
{
    size_t read = all->at, written = read, i;

    for (i = 0; i <= count; i++) {
        size_t end = i < count ? all[i].at : frames->used;

        if (i < count && !all[i].is_replaced) continue;
        memmove(frames->data + written, frames->data + read, end - read);
        written += end - read;
        read = i < count ? end + all[i].size : end;
    }
    frames->used = written;
}

void
coalesce_frames(const struct store *store, struct buf *frames, size_t from)
{
    struct buf versions = {0};
    bool is_listed = list_versions(store, frames, from, &versions);
    struct version *all = (void *)versions.data;
    size_t count = versions.used / sizeof(*all), i;

    if (is_listed && count > 1) {
        qsort(all, count, sizeof(*all), by_key);
        for (i = 0; i + 1 < count; i++)
            all[i].is_replaced = all[i].hash == all[i + 1].hash &&
                                 all[i].epoch == all[i + 1].epoch;
        qsort(all, count, sizeof(*all), by_position);
        remove_replaced(frames, all, count);
    }
    buf_deinit(&versions);
}

bool
coalesce_replaces(const struct log_frame *frame, struct bytes frames)
{
    struct journal_reader reader = {frames};
    struct journal_image old, new;
    struct log_frame first;

    return frame->kind == JOURNAL_OBJECT && journal_next(&reader, &first) &&
           first.kind == JOURNAL_OBJECT && first.slot == frame->slot &&
           journal_image(first.payload, &old) &&
           journal_image(frame->payload, &new) &&
           old.db == new.db &&bytes_equal(old.key, new.key);
}
