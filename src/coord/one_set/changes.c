#include "coord/one_set/changes.h"

#include "base/err.h"
#include "cluster/replication/host/execution.h"
#include "cluster/replication/host/lean/lean_retained.h"
#include "cluster/replication/repair/changes.h"
#include "cluster/replication/repair/copied.h"
#include "coord/state.h"
#include "redis/command/gates.h"
#include "storage/store/eviction/policy.h"
#include "storage/store/merge/receipts.h"
#include "storage/types/image.h"

#include <stdlib.h>

/* ---- Choose the record that replicates a changed collection ---- */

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

/* Turn the key's record into its change sets if other owners can apply those,
 * and into the whole value otherwise. The result may borrow coord->scratch. */
static void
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

/* ---- The changed keys ---- */

enum {
    RECORD_EXTRA_BYTES = 128, /* usually enough for all other fields */
    LARGE_CHANGES = 1 << 20,
    CHANGES_MAX = 513 << 20, /* enough for the largest string */
};

static size_t
written_count(const struct ordered *ordered)
{
    return ordered->written.used / sizeof(struct written_key);
}

/* Return the key's cell in ordered->written_index, which is 0 if it is new. */
static ALWAYS_INLINE uint32_t *
index_cell(const struct ordered *ordered, const struct store_key *keys,
           const struct store_key *key)
{
    const struct written_key *all = (void *)ordered->written.data;
    uint32_t *cells = (void *)ordered->written_index.data;
    size_t mask = ordered->written_index.used / sizeof(*cells) - 1;

    for (size_t i = key->hash & mask;; i = (i + 1) & mask) {
        if (cells[i] == 0 || (all[cells[i] - 1].hash == key->hash &&
                              keys[all[cells[i] - 1].at].slot == key->slot))
            return &cells[i];
    }
}

/* Rebuild the index, so that `count` keys fill at most half of it. */
static void
size_index(struct ordered *ordered, const struct store_key *keys, size_t count)
{
    const struct written_key *all = (void *)ordered->written.data;
    struct buf *index = &ordered->written_index;
    size_t size = 2 * sizeof(uint32_t);

    while (size < 2 * count * sizeof(uint32_t))
        size *= 2;
    index->used = 0;
    buf_must_reserve(index, size);
    memset(index->data, 0, size);
    index->used = size;
    for (uint32_t i = 0; i < written_count(ordered); i++)
        *index_cell(ordered, keys, &keys[all[i].at]) = i + 1;
}

/* A batch may name one key many times. Only its first mention counts. */
static void
note_key(struct execution *exec, const struct store_key *keys, uint32_t at)
{
    struct coord *coord = exec->coord;
    struct written_key written = {.hash = keys[at].hash, .at = at};
    uint32_t *cell = index_cell(&coord->ordered, keys, &keys[at]);

    if (*cell != 0) return;
    *cell = (uint32_t)written_count(&coord->ordered) + 1;
    written.version =
        store_versions(exec->store, &keys[at], &written.string_stamp);
    buf_must_add(&coord->ordered.written, &written, sizeof(written));
    if (UNLIKELY(atomic_load_explicit(&coord->view->is_lean,
                                      memory_order_relaxed)) &&
        exec->store == coord->store) {
        bool was_taken = execution_lock(exec->sets);

        lean_retain(exec->sets->lean, &keys[at]);
        execution_unlock(exec->sets, was_taken);
    }
    store_set_write_context(exec->store, keys[at].slot,
                            &coord->ordered.context);
}

void
write_changes_begin(struct execution *exec, const struct cmd_call *call,
                    bool is_provisional)
{
    struct coord *coord = exec->coord;
    const struct ring_view *view = coord->view;
    bool has_rivals =
        is_provisional || coord_now(coord) >= view->watched_until_ms ||
        atomic_load_explicit(&sets_status(exec->sets)->may_have_forks,
                             memory_order_relaxed);
    struct write_context *context = &coord->ordered.context;
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);

    if (context->count > 0) write_context_reset(context);
    context->mode = has_rivals ? CHANGE_MARKED : CHANGE_FENCED;
    if (is_provisional) context->mode = CHANGE_UNFENCED;
    context->is_provisional = is_provisional;
    context->is_numbered = exec->standins.needed > 0 || exec->is_after_holds;
    context->protects_sequences =
        is_provisional && atomic_load(&view->is_conditional_safe);
    call->env->marks_absent_deletes =
        has_rivals && (call->store != coord->store || exec->is_after_holds ||
                       !atomic_load(&view->has_pressure) ||
                       (is_provisional && policy_evicts_all(coord->store)));
    exec->store = call->store;
    context->is_self_contained = true;
    exec->is_sorted = false;
    exec->is_oversized = false;
    coord->ordered.written.used = 0;
    size_index(&coord->ordered, keys, count);
    for (uint32_t i = 0; i < count; i++)
        note_key(exec, keys, i);
}

void
write_changes_extend(struct execution *exec, const struct cmd_call *call)
{
    struct ordered *ordered = &exec->coord->ordered;
    size_t count = written_count(ordered) + 1;

    if (ordered->written_index.used < 2 * count * sizeof(uint32_t))
        size_index(ordered, call->keys, count);
    note_key(exec, call->keys, call->key_count - 1);
}

/* A provisional write must reach W nodes as cells, so it cannot be omitted. */
static bool
reserve(struct execution *exec, const struct record *record)
{
    bool may_omit = !exec->coord->ordered.context.is_provisional;
    uint64_t size = record->key.size + record->siblings.size +
                    RECORD_EXTRA_BYTES +
                    (record->kind == RECORD_VALUE && record->source != NULL
                         ? image_bytes(record->source)
                         : record->value.size);
    bool fits = !(may_omit &&
                  (record->is_header ||
                   exec->coord->ordered.changes.used + size > CHANGES_MAX)) &&
                buf_reserve(&exec->coord->ordered.changes, size) == ERR_OK;

    exec->is_oversized |= !fits && may_omit;
    return fits;
}

/* A provisional write goes to nodes that may lack the value. */
static bool
has_only_new_expiry(const struct execution *exec, const struct store_key *key,
                    const struct record *record,
                    const struct written_key *before)
{
    struct stamp stamp;

    if (record->kind != RECORD_VALUE || !record->has_expiry ||
        record->stamp.bits != before->string_stamp.bits ||
        exec->coord->ordered.context.is_provisional)
        return false;
    (void)store_versions(exec->store, key, &stamp);
    return stamp.bits == before->string_stamp.bits;
}

/* At time 0 nothing has expired, so the key is exported as it is stored. */
static bool
put_key(struct execution *exec, const struct store_key *key,
        const struct written_key *before)
{
    struct buf *out = &exec->coord->ordered.changes;
    struct store_sight sight;
    bool exists = store_look(exec->store, key, 0, &sight);

    if ((exists ? sight.version : 0) == before->version) return true;
    if (exists && has_only_new_expiry(exec, key, &sight.record, before)) {
        sight.record.kind = RECORD_EXPIRY;
        sight.record.before = before->version;
        sight.record.value = bytes_of(NULL, 0);
        sight.record.lacks_value = false;
    }
    if (!exists || sight.record.lacks_value)
        return changes_put_key(out, exec->store, key->slot, key->hash);
    if (record_is_collection(&sight.record))
        capture_record(exec, key->hash, &sight.record);
    if (!reserve(exec, &sight.record)) return false;
    changes_put_record(out, exec->store, key->slot, &sight.record);
    return true;
}

static NOINLINE bool
put_receipt(struct execution *exec, const struct store_key *key,
            const struct written_key *before)
{
    struct store *store = exec->store;
    uint64_t hash;

    return store_version(store, key) == before->version ||
           !receipts_add(store, key, store_newest(store, key), &hash) ||
           changes_put_key(&exec->coord->ordered.changes, store, key->slot,
                           hash);
}

struct written_keys {
    struct ordered *ordered;
    const struct store_key *keys;
};

static uint64_t *
version_before(void *self, const struct store_key *key)
{
    const struct written_keys *written = self;
    struct written_key *all = (void *)written->ordered->written.data;
    uint32_t cell = *index_cell(written->ordered, written->keys, key);

    return cell != 0 ? &all[cell - 1].version : NULL;
}

/* A buffer that grew in steps would leave a copy in the allocator's freed
 * pages. Make space for the keys from `first` on, if that is possible. */
static NOINLINE void
reserve_rest(struct execution *exec, const struct store_key *keys, size_t first)
{
    struct ordered *ordered = &exec->coord->ordered;
    const struct written_key *written = (void *)ordered->written.data;
    uint64_t bytes = ordered->context.bytes.used;

    for (size_t i = first; i < written_count(ordered); i++) {
        struct store_sight sight;

        if (store_look(exec->store, &keys[written[i].at], 0, &sight) &&
            sight.version != written[i].version)
            bytes += sight.record.key.size + sight.record.value.size +
                     RECORD_EXTRA_BYTES;
    }
    if (buf_reserve(&ordered->changes, min_u64(bytes, CHANGES_MAX)) != ERR_OK)
        return; /* reserve() reports it */
}

bool
write_changes_end(struct execution *exec, const struct cmd_call *call)
{
    struct coord *coord = exec->coord;
    struct written_key *written = (void *)coord->ordered.written.data;
    size_t count = written_count(&coord->ordered);
    uint32_t key_count;
    const struct store_key *keys = cmd_located_keys(call, &key_count);
    size_t large_bytes = LARGE_CHANGES;
    bool is_complete = true;

    coord->ordered.changes.used = 0;
    wire_put_u8(&coord->ordered.changes, 0);
    if (coord->ordered.context.count > 0)
        copied_write(&coord->ordered.changes, &coord->ordered.context,
                     &(struct copied_keys){
                         exec->store, version_before,
                         &(struct written_keys){&coord->ordered, keys}});
    for (size_t i = 0; i < count; i++) {
        const struct store_key *key = &keys[written[i].at];

        if (UNLIKELY(coord->ordered.changes.used > large_bytes)) {
            reserve_rest(exec, keys, i);
            large_bytes = SIZE_MAX;
        }
        store_set_write_context(exec->store, key->slot, NULL);
        is_complete &= put_key(exec, key, &written[i]);
        if (UNLIKELY(coord->ordered.context.is_provisional))
            is_complete &= put_receipt(exec, key, &written[i]);
    }
    if (coord->ordered.changes.used == 1) coord->ordered.changes.used = 0;
    return is_complete;
}

bool
write_changes_admit(struct cmd_call *call)
{
    bool is_admitted =
        cmd_route_is_branch(call->spec->route) ||
        ((!(call->spec->flags & CMD_DENYOOM) || cmd_check_room(call)) &&
         cmd_check_log(call));

    if (call->spec->flags & CMD_ANY_KEYS) (void)gates_has_room(call);
    return is_admitted;
}
