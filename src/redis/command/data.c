#include "redis/command/data.h"

#include "redis/command/gates.h"
#include "redis/command/notify.h"
#include "redis/command/txn/expansion.h"
#include "storage/store/collections/collection_edit.h"
#include "storage/store/replicate.h"
#include "storage/store/watch.h"

#include "base/number.h"
#include "redis/command/key_locks.h"
#include "redis/command/txn/nest.h"

#include <stdckdint.h>

enum { SCRATCH_KEPT = 1024 * 1024 /* bytes a scratch buffer may keep */ };

void
data_syntax_error(struct cmd_call *call)
{
    reply_error(call->reply, "ERR syntax error");
}

void
data_no_memory(struct cmd_call *call)
{
    struct gates_oom oom = gates_oom(call);

    reply_error(call->reply, oom.text);
}

void
data_bad_expire_time(struct cmd_call *call)
{
    reply_errorf(call->reply, "ERR invalid expire time in '%s' command",
                 call->spec->name);
}

void
data_number_error(struct cmd_call *call)
{
    reply_error(call->reply, "ERR value is not an integer or out of range");
}

void
data_option_error(struct cmd_call *call, struct bytes option)
{
    int size = option.size < INT32_MAX ? (int)option.size : INT32_MAX;

    reply_errorf(call->reply, "ERR Unsupported option %.*s", size, option.data);
}

bool
data_is_whole(struct cmd_call *call, const struct object *object)
{
    if (object_is_readable(object)) return true;
    data_no_memory(call);
    return false;
}

void
data_wrong_type(struct cmd_call *call)
{
    reply_error(
        call->reply,
        "WRONGTYPE Operation against a key holding the wrong kind of value");
}

bool
data_is_text(struct cmd_call *call, const struct object *object)
{
    if (object_type(object) == TYPE_STRING) return data_is_whole(call, object);
    data_wrong_type(call);
    return false;
}

void
data_mark_raw(struct cmd_call *call)
{
    /* What the command has read may be a decoded copy. */
    struct object *object = store_get(
        call->store, &call->key, STORE_NO_TOUCH | STORE_HEAD, call->wall_ms);

    object->flags = (uint16_t)(object->flags | OBJECT_RAW);
}

struct object *
data_read_quietly(struct cmd_call *call, const struct store_key *key)
{
    struct metrics *metrics = &call->env->metrics;
    enum store_touch touch = call->spec->flags & CMD_HEAD
                                 ? STORE_NO_TOUCH | STORE_HEAD
                                 : STORE_NO_TOUCH;
    struct object *object = store_get(call->store, key, touch, call->wall_ms);

    if (UNLIKELY(call->env->limits.has_read_rules) &&
        cmd_hides_kept(call, object))
        object = NULL;
    metric_add(object != NULL ? &metrics->keyspace_hits
                              : &metrics->keyspace_misses,
               1);
    /* OBJECT, a container, reports no miss. */
    if (object == NULL && call->spec->parent == NULL) notify_miss(call, key);
    return object;
}

int64_t
data_setting(const struct cmd_call *call, enum setting setting)
{
    if (call->nest != NULL) call->nest->has_read_setting = true;
    return settings_int(call->env->shared->settings, setting);
}

int64_t
data_max_bytes(const struct cmd_call *call)
{
    return (int64_t)min_u64(nest_limits_of(call).bulk_bytes, STORE_VALUE_MAX);
}

bool
data_fits(struct cmd_call *call, int64_t offset, size_t size)
{
    int64_t most = data_max_bytes(call);

    ASSERT(offset >= 0);
    if (offset <= most && size <= (uint64_t)(most - offset)) return true;
    reply_error(call->reply, "ERR string exceeds maximum allowed size "
                             "(proto-max-bulk-len)");
    return false;
}

bool
data_db_arg(struct cmd_call *call, uint32_t at, uint32_t *db)
{
    int64_t value;

    if (!cmd_int_arg(call, at, &value)) return false;
    if (value < INT32_MIN || value > INT32_MAX) {
        reply_errorf(call->reply,
                     "ERR value is out of range, value must between %d and %d",
                     INT32_MIN, INT32_MAX);
        return false;
    }
    if (key_locks_db_arg(call, call->args[at]) == STORE_DBS) {
        reply_error(call->reply, "ERR DB index is out of range");
        return false;
    }
    *db = (uint32_t)value;
    return true;
}

bool
data_expiry_arg(struct cmd_call *call, struct bytes arg, enum data_expiry kind,
                int64_t *at_ms)
{
    bool is_seconds = kind == DATA_EX || kind == DATA_EXAT;
    bool is_relative = kind == DATA_EX || kind == DATA_PX;
    int64_t value;

    if (!number_parse_int(arg, &value)) {
        data_number_error(call);
        return false;
    }
    if (value <= 0 || (is_seconds && value > INT64_MAX / 1000)) {
        data_bad_expire_time(call);
        return false;
    }
    if (is_seconds) value *= 1000;
    if (is_relative && ckd_add(&value, value, call->wall_ms)) {
        data_bad_expire_time(call);
        return false;
    }
    *at_ms = value;
    return true;
}

bool
data_clip_range(int64_t *first, int64_t *last, int64_t size)
{
    if (*first < 0) *first += size;
    if (*last < 0) *last += size;
    if (*first < 0) *first = 0;
    if (*last < 0) *last = 0;
    if (*last >= size) *last = size - 1;
    return *first <= *last && size > 0;
}

void
data_trim_scratch(struct cmd_call *call)
{
    if (call->env->scratch.room > SCRATCH_KEPT) buf_deinit(&call->env->scratch);
}

bool
data_set_expiry(struct cmd_call *call, int64_t expire_ms)
{
    uint64_t bytes = collection_edit_expiry_expansion(call->store, &call->key);
    int err = bytes > 0 && !expansion_admit(call, &call->key, bytes)
                  ? ERR_MEMORY
                  : store_set_expiry(call->store, &call->key, expire_ms,
                                     call->wall_ms);

    if (err == ERR_STATE) {
        reply_error(call->reply,
                    "NOQUORUM changing the expiry of this type needs "
                    "a majority of its owners");
    } else if (err != ERR_OK) {
        data_no_memory(call);
    }
    return err == ERR_OK;
}

bool
data_delete(struct cmd_call *call, const struct store_key *key)
{
    struct record tombstone;

    if (store_delete(call->store, key, call->wall_ms)) return true;
    if (call->env->marks_absent_deletes &&
        store_version(call->store, key) == 0) {
        record_begin(&tombstone, RECORD_TOMBSTONE, key->db, key->name,
                     store_mint(call->store, key->slot, call->wall_ms));
        (void)store_merge(call->store, key, &tombstone, call->wall_ms, NULL);
        watch_note_noop(call->store, key, STAMP_NEVER, tombstone.stamp);
    }
    return false;
}
