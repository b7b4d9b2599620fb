/*
 * SAVE, BGSAVE, BGREWRITEAOF: what they mean in Redis, without a fork. A save
 * is a copy of the log as it is at that moment, by links to its segments; the
 * log's thread makes it.
 */
#include "command/save.h"

#include "base/err.h"
#include "command/admin.h"

bool
save_begin(struct cmd_shared *shared, struct log *log)
{
    struct log_facts *facts = &shared->log_facts;
    struct log_stats stats;

    log_stats(log, &stats);
    atomic_store(&facts->saves_before, stats.snapshots);
    atomic_store(&facts->saving_bytes, stats.bytes);
    atomic_store(&facts->saving_changes, store_changes(shared->store));
    if (atomic_load(&facts->is_partial) || log_snapshot(log) != ERR_OK)
        return false;
    atomic_store(&facts->save_state, SAVE_RUNS);
    return true;
}

void
save_end(const struct cmd_env *env, bool has_come)
{
    struct cmd_shared *shared = env->shared;
    struct log_facts *facts = &shared->log_facts;

    atomic_store(&facts->save_failed, !has_come);
    atomic_store(&facts->save_took_ms,
                 env->now_ms - atomic_load(&facts->save_began_ms));
    if (has_come) {
        atomic_fetch_add(&facts->saves, 1);
        atomic_store(&facts->saved_bytes, atomic_load(&facts->saving_bytes));
        atomic_store(&facts->saved_changes,
                     atomic_load(&facts->saving_changes));
        atomic_store(&shared->last_save_s, env->wall_ms / 1000);
    }
    atomic_store(&facts->save_state, SAVE_NONE);
}

static struct log *
log_of(const struct cmd_call *call)
{
    return atomic_load_explicit(&call->env->shared->log, memory_order_acquire);
}

static const char no_log[] =
    "ERR nothing to save: there is no log (appendonly no)";

/* As Redis says while it writes an AOF. */
static const char busy[] =
    "ERR Another child process is active (AOF?): can't BGSAVE right now. Use "
    "BGSAVE SCHEDULE in order to schedule a BGSAVE whenever possible.";

/* False: it was refused, and replied. */
static bool
ask_save(struct cmd_call *call, bool may_wait)
{
    struct log_facts *facts = &call->env->shared->log_facts;
    struct log *log = log_of(call);
    int state = SAVE_NONE;

    if (log == NULL) {
        reply_error(call->reply, no_log);
        return false;
    }
    if (!atomic_compare_exchange_strong(&facts->save_state, &state,
                                        SAVE_ASKED)) {
        reply_error(call->reply, "ERR Background save already in progress");
        return false;
    }
    atomic_store(&facts->save_began_ms, call->env->now_ms);
    if (atomic_load(&facts->is_partial) && !may_wait) {
        reply_error(call->reply, busy);
    } else if (save_begin(call->env->shared, log)) {
        return true;
    } else if (log_error(log) != 0) {
        reply_errorf(call->reply, "ERR can't save now: %s",
                     log_error_text(log));
    } else {
        atomic_store(&facts->save_state, SAVE_WAITS);
        return true;
    }
    atomic_store(&facts->save_state, SAVE_NONE);
    return false;
}

/* SAVE: replied when it is done. */
void
admin_save(struct cmd_call *call)
{
    if (ask_save(call, true)) call->env->shared->host->wait_for_save(call);
}

/* BGSAVE [SCHEDULE] */
void
admin_bgsave(struct cmd_call *call)
{
    bool may_wait = call->arg_count == 2 && cmd_arg_is(call, 1, "schedule");
    const struct log_facts *facts = &call->env->shared->log_facts;

    if (call->arg_count > 1 && !may_wait) {
        admin_syntax_error(call);
    } else if (ask_save(call, may_wait || call->is_in_exec)) {
        reply_status(call->reply,
                     call->is_in_exec || atomic_load(&facts->is_partial)
                         ? "Background saving scheduled"
                         : "Background saving started");
    }
}

/* BGREWRITEAOF: one at a time; one that waits for a save may be asked for
 * again.
 */
void
admin_bgrewriteaof(struct cmd_call *call)
{
    struct log_facts *facts = &call->env->shared->log_facts;
    bool waits = call->is_in_exec || save_state(call->env->shared) != SAVE_NONE;

    if (log_of(call) == NULL) {
        reply_error(call->reply, no_log);
    } else if (atomic_load(&facts->is_rewriting) ||
               (atomic_exchange(&facts->wants_rewrite, true) && !waits)) {
        reply_error(call->reply, "ERR Background append only file rewriting "
                                 "already in progress");
    } else {
        reply_status(call->reply,
                     waits ? "Background append only file rewriting scheduled"
                           : "Background append only file rewriting started");
    }
}
