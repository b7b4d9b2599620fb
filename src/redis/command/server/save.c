/*
 * SAVE, BGSAVE, BGREWRITEAOF: what they mean in Redis, without a fork. A save
 * is a copy of the log as it is at that moment, by links to its segments; the
 * log's thread makes it.
 */
#include "redis/command/server/save.h"

#include "base/err.h"
#include "base/number.h"
#include "redis/command/server/admin.h"
#include "storage/log/room.h"

static bool
claim(struct log_facts *facts, int64_t now_ms)
{
    int state = SAVE_NONE;

    if (!atomic_compare_exchange_strong(&facts->save_state, &state, SAVE_ASKED))
        return false;
    atomic_store(&facts->save_began_ms, now_ms);
    atomic_store(&facts->wants_cancel, false);
    return true;
}

bool
save_schedule(struct cmd_shared *shared, int64_t now_ms)
{
    if (!claim(&shared->log_facts, now_ms)) return false;
    atomic_store(&shared->log_facts.save_state, SAVE_WAITS);
    return true;
}

bool
save_begin(struct cmd_shared *shared, struct log *log)
{
    struct log_facts *facts = &shared->log_facts;
    struct log_stats stats;

    if (atomic_load(&facts->wants_cancel)) return false;
    atomic_store(&facts->was_flushed, false);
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
    atomic_store(&facts->wants_cancel, false);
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
    bool is_on_demand = atomic_load(&facts->is_on_demand);

    if (log == NULL && !is_on_demand) {
        reply_error(call->reply, no_log);
        return false;
    }
    if (!is_on_demand && log_refuses_save(log)) {
        reply_error(call->reply,
                    "ERR a snapshot would leave too little disk space for the "
                    "commit log; use kula-ctl backup, or enlarge the disk");
        return false;
    }
    if (!claim(facts, call->env->now_ms)) {
        reply_error(call->reply, "ERR Background save already in progress");
        return false;
    }
    call->env->shared->host->retire_rdb(call);
    if (is_on_demand) {
        atomic_store(&facts->save_state, SAVE_WAITS);
        return true;
    }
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

/* Worker 0 drops a save that WAITS. One that RUNS only makes links. */
static void
cancel_save(struct cmd_call *call)
{
    enum save_state state = save_state(call->env->shared);

    if (state == SAVE_WAITS) {
        atomic_store(&call->env->shared->log_facts.wants_cancel, true);
        reply_status(call->reply, "Background saving cancelled");
    } else if (state == SAVE_RUNS) {
        reply_error(call->reply, "ERR Background saving is about to end and "
                                 "can no longer be cancelled");
    } else {
        reply_error(call->reply, "ERR Background saving is currently not in "
                                 "progress or scheduled");
    }
}

/* BGSAVE [SCHEDULE | CANCEL] */
void
admin_bgsave(struct cmd_call *call)
{
    bool may_wait = call->arg_count == 2 && cmd_arg_is(call, 1, "schedule");
    const struct log_facts *facts = &call->env->shared->log_facts;

    if (call->arg_count == 2 && cmd_arg_is(call, 1, "cancel")) {
        cancel_save(call);
    } else if (call->arg_count > 1 && !may_wait) {
        admin_syntax_error(call);
    } else if (ask_save(call, may_wait || call->is_in_exec)) {
        reply_status(call->reply,
                     call->is_in_exec || (atomic_load(&facts->is_partial) &&
                                          !atomic_load(&facts->is_on_demand))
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

    if (log_of(call) == NULL || atomic_load(&facts->is_on_demand)) {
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

/* WAITAOF numlocal numreplicas timeout */
void
admin_waitaof(struct cmd_call *call)
{
    const struct cmd_env *env = call->env;
    int64_t local, replicas, timeout_ms;

    if (!cmd_int_arg(call, 1, &local)) return;
    if (local < 0 || local > 1) {
        reply_error(call->reply,
                    "ERR value is out of range, value must between 0 and 1");
    } else if (!number_parse_int(call->args[2], &replicas) || replicas < 0) {
        reply_error(call->reply, "ERR value is out of range, must be positive");
    } else if (!number_parse_int(call->args[3], &timeout_ms)) {
        reply_error(call->reply,
                    "ERR timeout is not an integer or out of range");
    } else if (timeout_ms < 0) {
        reply_error(call->reply, "ERR timeout is negative");
    } else if (timeout_ms > INT64_MAX - env->wall_ms) {
        reply_error(call->reply, "ERR timeout is out of range");
    } else if (local > 0 &&
               settings_int(env->shared->settings, SETTING_APPENDONLY) == 0) {
        reply_error(call->reply, "ERR WAITAOF cannot be used when numlocal is "
                                 "set but appendonly is disabled.");
    } else if (call->is_in_script) {
        reply_array(call->reply, 2);
        reply_int(call->reply, 0);
        reply_int(call->reply, 0);
    } else {
        env->shared->host->wait_for_sync(
            call, local > 0 && !call->is_in_exec,
            timeout_ms > 0 ? env->now_ms + timeout_ms : INT64_MAX);
    }
}
