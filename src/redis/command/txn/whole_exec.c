#include "redis/command/txn/whole_exec.h"

#include "redis/command/data.h"
#include "redis/command/txn/expansion.h"

#define AFTER_FLUSH_TEXT                                                       \
    "OOM the transaction exceeded 'maxmemory' after a flush; its commands up " \
    "to that flush took effect, and the later ones did not"

/* One multiplier takes no more than it would outside a transaction. */
bool
whole_exec_needs_undo(const struct cmd_call *call, uint32_t multipliers)
{
    return multipliers > 1 || expansion_may_refuse(call);
}

void
whole_exec_begin(struct whole_exec *exec, const struct cmd_call *call,
                 bool can_undo)
{
    effects_begin(call, false);
    exec->can_undo = can_undo;
    if (LIKELY(!can_undo)) {
        call->env->effects.limit = SIZE_MAX;
        return;
    }
    *exec = (struct whole_exec){.can_undo = true,
                                .reply_start = call->reply->out.used,
                                .errors = call->reply->errors};
    savepoint_begin(&exec->point, call, true);
}

static bool
save_keys(struct saved_keys *saved, struct cmd_call *inner)
{
    const struct store_key *keys;
    uint32_t count;

    if (!cmd_locate(inner, false)) return false;
    keys = cmd_located_keys(inner, &count);
    for (uint32_t i = 0; i < count; i++) {
        if (!saved_keys_has(saved, &keys[i]) &&
            !saved_keys_save(saved, inner->store, &keys[i], COPY_TO_UNDO))
            return false;
    }
    return true;
}

/* The limit does not start again, because a flush may free nothing. */
static void
run_flush(struct whole_exec *exec, struct cmd_call *inner)
{
    const struct buf *out = &inner->reply->out;
    size_t start = out->used;

    cmd_run_locked(inner);
    if (out->used > start && out->data[start] == '-') return;
    exec->has_flushed = true;
    saved_keys_clear(&exec->point.keys);
    savepoint_begin(&exec->point, inner, true);
}

void
whole_exec_run_saved(struct whole_exec *exec, struct cmd_call *inner)
{
    struct effects *effects = &inner->env->effects;

    if (effects->has_refused) return;
    if (!(inner->spec->flags & CMD_WRITE)) {
        cmd_run_locked(inner);
    } else if (cmd_is_over_all_keys(inner->spec)) {
        run_flush(exec, inner);
    } else {
        effects->has_refused = !save_keys(&exec->point.keys, inner);
        if (!effects->has_refused) cmd_run_locked(inner);
    }
}

bool
whole_exec_end(struct whole_exec *exec, struct cmd_call *call)
{
    bool has_refused = call->env->effects.has_refused;

    if (LIKELY(!exec->can_undo)) return true;
    if (has_refused) {
        savepoint_restore(&exec->point, call);
        call->reply->out.used = exec->reply_start;
        call->reply->errors = exec->errors;
        call->reply->is_broken = false;
        if (exec->has_flushed) {
            reply_error(call->reply, AFTER_FLUSH_TEXT);
        } else {
            data_no_memory(call);
        }
    }
    saved_keys_deinit(&exec->point.keys);
    return !has_refused;
}
