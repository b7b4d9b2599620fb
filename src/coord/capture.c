#include "coord/capture.h"

#include "types/image.h"

#include <stdlib.h>

/* A larger new value is announced by its header and fetched in pieces. */
#define WHOLE_BYTES_MAX (UINT64_C(512) * 1024 * 1024)

static int
compare_changes(const void *left, const void *right)
{
    const struct captured_change *a = left, *b = right;

    if (a->hash != b->hash) return a->hash < b->hash ? -1 : 1;
    return (a->offset > b->offset) - (a->offset < b->offset);
}

/* Return the position of the key's first change, or of a later key's. */
static uint32_t
first_change(struct execution *exec, uint64_t hash)
{
    struct write_context *context = &exec->coord->ordered.context;
    uint32_t low = 0, high = context->count;

    if (!exec->is_sorted && high > 1)
        qsort(context->changes, high, sizeof(*context->changes),
              compare_changes);
    exec->is_sorted = true;
    while (low < high) {
        uint32_t middle = (low + high) / 2;

        if (context->changes[middle].hash < hash) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* Return an empty result if the key got a whole new value at some point. */
static struct bytes
gather_changes(struct execution *exec, uint64_t hash)
{
    struct coord *coord = exec->coord;
    const struct write_context *context = &coord->ordered.context;
    uint32_t first = first_change(exec, hash), end, i;
    const struct captured_change *changes = context->changes;

    for (end = first; end < context->count && changes[end].hash == hash;
         end++) {
        if (changes[end].size == 0) return bytes_of(NULL, 0);
    }
    if (end == first + 1)
        return bytes_of(context->bytes.data + changes[first].offset,
                        changes[first].size);
    coord->scratch.used = 0;
    for (i = first; i < end; i++) {
        buf_must_add(&coord->scratch, context->bytes.data + changes[i].offset,
                     changes[i].size);
    }
    return buf_bytes(&coord->scratch);
}

void
capture_record(struct execution *exec, uint64_t hash, struct record *record)
{
    struct bytes changes = gather_changes(exec, hash);

    if (changes.size == 0) {
        record->is_header = record->source != NULL &&
                            image_bytes(record->source) > WHOLE_BYTES_MAX;
        return;
    }
    record_begin(record, RECORD_CHANGES, record->db, record->key,
                 record->stamp);
    record->value = changes;
}
