/*
 * The copy replaces this node's entry while the slot is locked and the log is
 * muted, like an import in branch.c.
 */
#include "redis/command/txn/trial.h"

#include "redis/command/notify.h"
#include "redis/command/outbox.h"
#include "storage/object/codec.h"
#include "storage/persist/journal.h"
#include "storage/store/entry_copy.h"
#include "storage/store/excerpt.h"

/* A small command can ask for a huge value, as SETRANGE does. Above this size
 * it fails here, and so runs at the primary. */
enum { VALUE_BYTES_MAX = 64 * 1024 };

bool
trial_write_copy(struct store *store, const struct store_key *key,
                 int64_t wall_ms, struct buf *out)
{
    const struct object *object =
        store_get(store, key, STORE_NO_TOUCH | STORE_HEAD, wall_ms);
    size_t start = out->used;

    if (object != NULL && (object_is_external(object) ||
                           object_stored_type(object) == TYPE_BYTES ||
                           codec_plain_bytes(object) > TRIAL_BYTES_MAX))
        return false;
    if (excerpt_write(store, key, &(struct excerpt_range){0}, wall_ms, out) &&
        out->used - start <= TRIAL_BYTES_MAX)
        return true;
    out->used = start;
    return false;
}

/* A copy has neither a version nor its value's encoding, which the KULA.*
 * commands and subcommands such as OBJECT ENCODING show. */
static bool
is_suitable(const struct cmd_call *call)
{
    const struct cmd_spec *spec = call->spec;
    size_t bytes = 0;

    for (uint32_t i = 0; i < call->arg_count; i++)
        bytes += call->args[i].size + 1;
    return bytes <= TRIAL_BYTES_MAX && spec->parent == NULL &&
           !(spec->flags & (CMD_RANDOM | CMD_ANY_KEYS | CMD_OTHER_DB)) &&
           strncmp(spec->name, "kula.", strlen("kula.")) != 0;
}

static uint64_t
lower_limit(uint64_t limit)
{
    return limit > 0 ? min_u64(limit, VALUE_BYTES_MAX) : VALUE_BYTES_MAX;
}

static bool
run_on_copy(struct cmd_call call, const struct store_key *key,
            struct nest_limits limits, struct buf *copy)
{
    struct nest nest = {.limits = &limits};
    size_t outbox = outbox_mark(call.env);

    if (!excerpt_put(call.store, key, buf_bytes(copy), call.wall_ms))
        return false;
    limits.maxmemory = lower_limit(limits.maxmemory);
    limits.bulk_bytes = lower_limit(limits.bulk_bytes);
    call.nest = &nest;
    call.all_locked = true;
    cmd_run_located(&call);
    notify_sift(call.env, outbox, NULL);
    if (call.reply->errors > 0 || call.reply->is_broken ||
        nest.has_read_setting)
        return false;
    if (!(call.spec->flags & CMD_WRITE)) return true;
    copy->used = 0;
    return trial_write_copy(call.store, key, call.wall_ms, copy);
}

/* A dry run has an empty copy of any key, whatever this node's replica holds.
 */
static bool
is_cheap_to_set_aside(struct store *store, const struct store_key *key)
{
    const struct object *object =
        store_get(store, key, STORE_NO_TOUCH | STORE_HEAD, 0);

    return object == NULL ||
           (codec_is_used(object) ? codec_plain_bytes(object)
                                  : object_bytes(object)) <= VALUE_BYTES_MAX;
}

bool
trial_run(const struct cmd_call *call, const struct nest_limits *limits,
          struct buf *copy)
{
    struct store *store = call->store;
    struct entry_copy real = {0};
    uint32_t count;
    const struct store_key *key = cmd_located_keys(call, &count);
    bool is_done = false;

    ASSERT(count == 1);
    /* Never wait for the disk, or for a slow command on this node's replica. */
    if (!is_suitable(call) ||
        excerpt_has_expired(buf_bytes(copy), call->wall_ms) ||
        store_external_count(store) > 0 || !store_try_lock(store, key->slot))
        return false;
    if (is_cheap_to_set_aside(store, key) &&
        entry_copy_set_aside(&real, store, key)) {
        journal_mute(store, key->slot, true);
        is_done = run_on_copy(*call, key, *limits, copy);
        entry_copy_put_back(&real, store, key);
        journal_mute(store, key->slot, false);
    }
    store_unlock(store, key->slot);
    entry_copy_deinit(&real);
    return is_done;
}
