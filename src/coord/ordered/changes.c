#include "coord/ordered/changes.h"

#include "command/branch_format.h"
#include "coord/capture.h"
#include "coord/state.h"
#include "repair/oneway/changes.h"
#include "sets/local_set.h"

#include <stdlib.h>

static void
note_key(struct coord *coord, const struct store_key *keys, uint32_t at)
{
    const struct written_key written = {
        keys[at].hash, store_version(coord->store, &keys[at]), at};

    buf_must_add(&coord->ordered.written, &written, sizeof(written));
    store_set_write_context(coord->store, keys[at].slot, &coord->exec.context);
}

void
write_changes_begin(struct coord *coord, const struct cmd_call *call)
{
    struct write_context *context = &coord->exec.context;
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);

    if (context->count > 0) write_context_reset(context);
    context->mode = CHANGE_FENCED;
    context->is_self_contained = true;
    coord->exec.is_sorted = false;
    coord->ordered.written.used = 0;
    for (uint32_t i = 0; i < count; i++)
        note_key(coord, keys, i);
}

void
write_changes_extend(struct coord *coord, const struct cmd_call *call)
{
    note_key(coord, call->keys, call->key_count - 1);
}

/* A key that is named again comes after its first mention. */
static int
compare_keys(const void *left, const void *right)
{
    const struct written_key *a = left, *b = right;

    if (a->hash != b->hash) return a->hash < b->hash ? -1 : 1;
    return (a->at > b->at) - (a->at < b->at);
}

static uint8_t
flags_of(const struct cmd_call *call)
{
    return call->spec->route == CMD_ROUTE_COMMIT &&
                   (call->args[1].data[0] & BRANCH_ONE_OF_MANY)
               ? LOCAL_SET_ONE_OF_MANY
               : 0;
}

/* At time 0 nothing has expired, so the key is exported as it is stored. */
static bool
put_key(struct coord *coord, const struct cmd_call *call,
        const struct store_key *key, uint64_t before)
{
    struct buf *out = &coord->ordered.changes;
    struct touched touched = {.hash = key->hash};
    struct store_sight sight;
    bool exists = store_look(coord->store, key, 0, &sight);

    if ((exists ? sight.version : 0) == before) return true;
    if (out->used == 0) wire_put_u8(out, flags_of(call));
    if (!exists || sight.record.lacks_value)
        return changes_put_key(out, coord->store, key->slot, key->hash);
    if (record_is_collection(&sight.record))
        capture_record(coord, &touched, &sight.record);
    record_write(out, &sight.record);
    return true;
}

bool
write_changes_end(struct coord *coord, const struct cmd_call *call)
{
    struct written_key *written = (void *)coord->ordered.written.data;
    size_t count = coord->ordered.written.used / sizeof(*written);
    uint32_t key_count;
    const struct store_key *keys = cmd_located_keys(call, &key_count);
    bool is_complete = true;

    coord->ordered.changes.used = 0;
    if (count > 1) qsort(written, count, sizeof(*written), compare_keys);
    for (size_t i = 0; i < count; i++) {
        const struct store_key *key = &keys[written[i].at];

        store_set_write_context(coord->store, key->slot, NULL);
        if (i == 0 || written[i - 1].hash != key->hash ||
            keys[written[i - 1].at].slot != key->slot)
            is_complete &= put_key(coord, call, key, written[i].version);
    }
    return is_complete;
}
