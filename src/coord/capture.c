#include "coord/capture.h"

#include "command/packed.h"
#include "replica/deposed.h"
#include "replica/uncommitted.h"
#include "store/revocable.h"
#include "types/image.h"

#include <stdlib.h>

/* A larger new value is announced by its header and fetched in pieces. */
#define WHOLE_BYTES_MAX (UINT64_C(512) * 1024 * 1024)

/* Mergeable increments, overwrites and deletions count wherever they arrive, so
 * the keys beside them must not be discarded either. */
static bool
is_revocable(const struct cmd_call *call)
{
    if (call->key_count <= 1 && !(call->spec->flags & CMD_NESTS)) return false;
    return write_class_of(call->spec, call->args, call->arg_count) ==
               WRITE_CONDITIONAL ||
           (call->spec->run == packed_run && !packed_has_increment(call));
}

void
capture_begin(struct coord *coord, const struct cmd_call *call)
{
    const struct replica *replica = coord->replica;
    struct write_context *context = &coord->exec.context;
    struct quorum quorum = coord->exec.quorum;
    bool has_ring_w = quorum.w >= atomic_load_explicit(&replica->write_quorum,
                                                       memory_order_relaxed);

    context->mode = has_ring_w ? CHANGE_FENCED : CHANGE_UNFENCED;
    if (has_ring_w &&
        UNLIKELY(coord->exec.lacks_owners ||
                 atomic_load_explicit(&replica->may_be_partitioned,
                                      memory_order_relaxed))) {
        context->mode = CHANGE_MARKED;
    }
    context->may_be_fenced = !has_ring_w;
    coord->exec.may_revoke =
        has_ring_w &&
        atomic_load_explicit(&replica->has_collections, memory_order_relaxed);
    context->is_revocable = coord->exec.may_revoke && is_revocable(call);
    context->protects_sequences = false;
    coord->exec.is_sorted = false;
}

/* Such a write would otherwise spread a part of the one before it. */
static bool
builds_on_revocable(struct coord *coord, const struct store_key *key)
{
    const struct key_version version = {.slot = key->slot,
                                        .hash = key->hash,
                                        .newest =
                                            store_newest(coord->store, key)};

    return uncommitted_is_withheld(coord->replica, version) &&
           revocable_is(coord->store, key);
}

void
capture_attach(struct coord *coord, const struct store_key *key)
{
    struct write_context *context = &coord->exec.context;

    if (UNLIKELY(coord->exec.is_short)) {
        context->mode = CHANGE_UNFENCED;
        context->may_be_fenced = context->is_revocable = false;
        context->protects_sequences = atomic_load_explicit(
            &coord->replica->is_conditional_safe, memory_order_relaxed);
    } else if (uncommitted_any(coord->replica, key->slot) &&
               coord->exec.may_revoke && !context->is_revocable) {
        context->is_revocable = builds_on_revocable(coord, key);
    }
    store_set_write_context(coord->store, key->slot, context);
}

void
capture_note_tenure(struct coord *coord, struct touched *touched)
{
    struct slot_state *state = &coord->replica->slots[touched->slot];

    touched->is_held = state->tenure == TENURE_HELD && !state->is_short;
    touched->is_first_held =
        touched->is_held && state->completed.bits < state->promised.bits;
    if (!state->is_short) deposed_note_write(state);
}

void
capture_note_accepted(struct coord *coord, const struct op *op)
{
    uint32_t i;

    for (i = 0; i < op->touched_count; i++) {
        const struct touched *touched = &op->touched[i];

        if (LIKELY(!touched->is_first_held)) continue;
        store_lock(coord->store, touched->slot);
        deposed_note_completed(coord->replica, touched->slot, touched->tenure,
                               coord_wall(coord));
        store_unlock(coord->store, touched->slot);
    }
}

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
    struct write_context *context = &exec->context;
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
gather_changes(struct coord *coord, uint64_t hash)
{
    const struct write_context *context = &coord->exec.context;
    uint32_t first = first_change(&coord->exec, hash), end, i;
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
capture_record(struct coord *coord, struct touched *touched,
               struct record *record)
{
    enum value_type type = record->source != NULL
                               ? collection_type(record->source)
                               : record_inline_type(record);
    bool is_unfenced = coord->exec.context.mode == CHANGE_UNFENCED;
    struct bytes changes = gather_changes(coord, touched->hash);

    /* a stand-in can keep a map's unfenced changes, but only a whole sequence
     */
    if (changes.size == 0 ||
        (is_unfenced && coord->exec.lacks_owners && !type_is_map(type))) {
        record->is_header = record->source != NULL &&
                            image_bytes(record->source) > WHOLE_BYTES_MAX;
        touched->needs_base = record->is_header;
        return;
    }
    touched->needs_base = !is_unfenced || !type_is_map(type);
    touched->is_delta = true;
    coord->exec.has_long_delta |=
        record->is_header && coord->exec.context.count > 1;
    record_begin(record, RECORD_CHANGES, record->db, record->key,
                 record->stamp);
    record->value = changes;
}
