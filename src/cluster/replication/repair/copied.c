#include "cluster/replication/repair/copied.h"

#include "base/err.h"
#include "cluster/replication/repair/changes.h"
#include "storage/types/change_set.h"

enum {
    COPIES_MAX = 256, /* in one entry; each visits all earlier changes */
    CAPTURED_BYTES_MAX = 256 << 20,
    ITEMS_EXTRA_BYTES = 256,
};

/* Collect the change sets before `end` that turn the source's `version` into
 * the one that was copied. Return false if there are none such. */
static bool
gather(const struct write_context *context, uint32_t end,
       const struct captured_copy *copy, uint64_t version, struct buf *sets)
{
    struct wire_reader last = wire_reader(BYTES_LIT(""));
    struct change_set set;

    for (uint32_t i = 0; i < end; i++) {
        const struct captured_change *change = &context->changes[i];
        const char *data = context->bytes.data + change->offset;

        if (change->hash != copy->source.hash || change->is_sent) continue;
        if (change->size == 0 || buf_add(sets, data, change->size) != ERR_OK)
            return false;
        last = wire_reader(bytes_of(data, change->size));
    }
    if (sets->used == 0) return version == copy->source_version;
    return change_set_read(&last, &set) &&
           set.stamp.bits == copy->source_stamp.bits;
}

static bool
put_items(struct buf *out, const struct store *store,
          const struct captured_copy *copy, struct bytes sets)
{
    const struct store_key *from = &copy->source, *to = &copy->target;
    const struct copy_source source = {from->slot, from->hash,
                                       copy->source_version};
    struct record record;

    if (buf_reserve(out, sets.size + from->name.size + to->name.size +
                             ITEMS_EXTRA_BYTES) != ERR_OK)
        return false;
    record_begin(&record, RECORD_CHANGES, from->db, from->name,
                 copy->source_stamp);
    record.value = sets;
    if (sets.size > 0) changes_put_record(out, store, from->slot, &record);
    record_begin(&record, RECORD_VALUE, to->db, to->name, copy->target_stamp);
    record.form = FORM_INDIRECT;
    record.is_header = true;
    record.value = copy->header;
    changes_put_copy(out, &source, to->slot, &record);
    return true;
}

static void
write_copy(struct buf *out, struct write_context *context, uint32_t at,
           const struct copied_keys *keys)
{
    struct captured_copy copy =
        write_context_copy(context, &context->changes[at]);
    uint64_t *source = keys->version_of(keys->self, &copy.source);
    uint64_t *target = keys->version_of(keys->self, &copy.target);
    struct buf sets = {0};

    if (copy.preload != 0) {
        copy.source.slot = copy.target.slot;
        copy.source.hash = copy.preload;
        copy.source_version = 0;
        source = &copy.source_version;
    }
    /* A target that is as before shows that the command was undone. */
    if (source != NULL && target != NULL &&
        *target != store_version(keys->store, &copy.target) &&
        gather(context, at, &copy, *source, &sets) &&
        put_items(out, keys->store, &copy, buf_bytes(&sets))) {
        *source = copy.source_version;
        *target = copy.target_version;
        for (uint32_t i = 0; i <= at; i++) {
            struct captured_change *change = &context->changes[i];

            change->is_sent |= change->hash == copy.source.hash ||
                               change->hash == copy.target.hash;
        }
    }
    buf_deinit(&sets);
}

/* A provisional write goes to nodes that may lack the source. */
void
copied_write(struct buf *out, struct write_context *context,
             const struct copied_keys *keys)
{
    uint32_t copies = 0, kept = 0;

    if (context->is_provisional || context->bytes.used > CAPTURED_BYTES_MAX)
        return;
    for (uint32_t i = 0; i < context->count && copies < COPIES_MAX; i++) {
        struct captured_change *change = &context->changes[i];

        if (LIKELY(!change->is_copy && !change->is_piece)) continue;
        if (change->is_copy) {
            write_copy(out, context, i, keys);
        } else if (change->size > 0) {
            changes_put_piece(
                out, (uint32_t)change->hash,
                bytes_of(context->bytes.data + change->offset, change->size));
        }
        change->is_sent |= change->is_piece;
        copies++;
    }
    if (LIKELY(copies == 0)) return;
    for (uint32_t i = 0; i < context->count; i++) {
        if (!context->changes[i].is_sent)
            context->changes[kept++] = context->changes[i];
    }
    context->count = kept;
    if (kept == 0) write_context_reset(context);
}
