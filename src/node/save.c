#include "node/save.h"

#include "base/log_line.h"
#include "command/save.h"
#include "command/save_rules.h"
#include "config/choices.h"
#include "node/admin/control.h"
#include "node/inside.h"

enum stop_request {
    NO_STOP,
    STOP_IF_SAVED,
    STOP_ANYWAY,
    STOP_DECIDED, /* too late for SHUTDOWN ABORT */
};

bool
save_was_in_ring(const struct node *node)
{
    return node->ring != NULL && members_count(node->ring->members) > 1;
}

bool
save_is_in_ring(const struct node *node)
{
    return node->ring != NULL && atomic_load(&node->ring->is_active);
}

static bool
move(struct saving *saving, int from, enum stop_request to)
{
    return atomic_compare_exchange_strong(&saving->stop, &from, (int)to);
}

/* ---- requests ---- */

bool
save_is_stopping(const struct node *node)
{
    return atomic_load(&node->saving.stop) != NO_STOP;
}

bool
save_before_stop(struct node *node, int64_t options)
{
    const struct cmd_shared *shared = &node->shared;

    /* While loading, the store has only a part of the last snapshot. */
    if ((options & SHUTDOWN_NOSAVE) || atomic_load(&shared->is_loading) ||
        !(options & SHUTDOWN_SAVE ? save_rules_can_apply
                                  : save_rules_apply)(shared))
        return false;
    if (move(&node->saving, NO_STOP, STOP_IF_SAVED))
        log_line(LOG_LEVEL_NOTICE, "Saving a snapshot before stopping");
    if (options & SHUTDOWN_FORCE)
        (void)move(&node->saving, STOP_IF_SAVED, STOP_ANYWAY);
    return true;
}

void
save_wait_command(struct cmd_call *call)
{
    inside_session(call)->waits_for_save = true;
    call->client->flags |= CLIENT_WAITING;
    inside_worker(call)->saver_count++;
}

void
save_stop_command(struct cmd_call *call)
{
    bool must_be_safe = false;
    int64_t options = 0;
    uint32_t i;

    for (i = 1; i < call->arg_count; i++) {
        if (cmd_arg_is(call, i, "save")) options |= SHUTDOWN_SAVE;
        if (cmd_arg_is(call, i, "nosave")) options |= SHUTDOWN_NOSAVE;
        if (cmd_arg_is(call, i, "force")) options |= SHUTDOWN_FORCE;
        must_be_safe |= cmd_arg_is(call, i, "safe");
    }
    if (must_be_safe && !(options & SHUTDOWN_FORCE) &&
        save_is_in_ring(inside_worker(call)->node) &&
        !control_check_safe(call)) {
        call->client->flags &= ~(uint32_t)CLIENT_CLOSE;
        return;
    }
    if (!save_before_stop(inside_worker(call)->node, options)) {
        stop_command(call);
        return;
    }
    inside_session(call)->waits_for_stop = true;
    save_wait_command(call);
}

void
save_abort_command(struct cmd_call *call)
{
    struct saving *saving = &inside_worker(call)->node->saving;

    if (move(saving, STOP_IF_SAVED, NO_STOP) ||
        move(saving, STOP_ANYWAY, NO_STOP)) {
        reply_ok(call->reply);
    } else {
        stop_abort_command(call);
    }
}

static void
answer_savers(struct worker *worker)
{
    const struct cmd_shared *shared = &worker->node->shared;
    struct session *session;

    for (session = worker->first; session != NULL; session = session->next) {
        const char *reply = "-ERR Errors trying to SHUTDOWN. Check logs.\r\n";

        if (!session->waits_for_save) continue;
        if (session->waits_for_stop) {
            if (save_is_stopping(worker->node)) continue;
            session->client.flags &= ~(uint32_t)CLIENT_CLOSE;
        } else if (save_state(shared) != SAVE_NONE) {
            continue;
        } else {
            reply = atomic_load(&shared->log_facts.save_failed) ||
                            atomic_load(&shared->log_facts.wants_cancel)
                        ? "-ERR Errors while saving, see the log file\r\n"
                        : "+OK\r\n";
        }
        session->waits_for_save = session->waits_for_stop = false;
        worker->saver_count--;
        session_finish(session, worker->env, bytes_str(reply));
        inside_wake(worker, session);
    }
}

/* ---- worker 0 ---- */

/* A ring member must not load a snapshot: it may have keys that were deleted
 * later, and whose tombstones the other owners have purged. */
static void
note_ring(struct node *node)
{
    struct cmd_shared *shared = &node->shared;

    if (!save_is_in_ring(node)) return;
    atomic_store(&shared->log_facts.is_reloaded, false);
    if (node->saving.has_warned || !save_rules_exist(shared->settings) ||
        settings_int(shared->settings, SETTING_APPENDONLY) != 0)
        return;
    node->saving.has_warned = true;
    log_line(LOG_LEVEL_WARNING,
             "save has no effect in a ring: all data is lost if its nodes stop "
             "together. Set appendonly yes on every node to keep it");
}

static void
advance_stop(struct worker *worker)
{
    struct node *node = worker->node;
    struct saving *saving = &node->saving;
    struct log_facts *facts = &node->shared.log_facts;
    int request = atomic_load(&saving->stop);
    bool is_saved = !atomic_load(&facts->save_failed);

    if (request == NO_STOP || request == STOP_DECIDED) {
        saving->is_for_stop = false;
    } else if (!saving->is_for_stop) {
        saving->is_for_stop = true;
        /* one that is under way will do */
        (void)save_schedule(&node->shared, worker->env->now_ms);
    } else if (save_state(&node->shared) != SAVE_NONE) {
        return;
    } else if (is_saved || request == STOP_ANYWAY) {
        if (!move(saving, request, STOP_DECIDED)) return;
        atomic_store(&facts->saves_at_exit, is_saved);
        (void)worker_stop(worker, false);
    } else if (move(saving, request, NO_STOP)) {
        saving->is_for_stop = false;
        log_line(LOG_LEVEL_WARNING,
                 "Not stopping, because the data could not be saved. To stop "
                 "anyway, use SHUTDOWN NOSAVE");
    }
}

static void
fail_for_lack_of_log(struct worker *worker)
{
    struct backup *backup = &worker->node->backup;

    if (save_state(worker->env->shared) == SAVE_WAITS)
        save_end(worker->env, false);
    if (atomic_exchange(&backup->wants_log, false))
        atomic_store(&backup->lacks_log, true);
}

/* Have a log exactly while a save or a backup needs one. */
static void
provide_log(struct worker *worker)
{
    const struct node_effects *effects = &worker->node->effects;
    struct cmd_shared *shared = &worker->node->shared;
    const struct log_facts *facts = &shared->log_facts;
    struct log *log = atomic_load(&shared->log);
    bool is_for_backup = atomic_load(&worker->node->backup.wants_log);
    bool is_waiting = save_state(shared) == SAVE_WAITS || is_for_backup;
    struct log_stats stats;

    if (log == NULL) {
        if (is_waiting && (!atomic_load(&facts->can_open) ||
                           !effects->open_save_log(effects->self)))
            fail_for_lack_of_log(worker);
        return;
    }
    if (!atomic_load(&facts->is_on_demand)) return;
    log_stats(log, &stats);
    if (is_waiting && stats.lacks_room) fail_for_lack_of_log(worker);
    if (save_state(shared) == SAVE_NONE && !is_for_backup &&
        !atomic_load(&facts->saves_at_exit))
        effects->close_save_log(effects->self);
}

void
save_tick(struct worker *worker)
{
    struct cmd_shared *shared = &worker->node->shared;

    if (worker->index == 0) {
        note_ring(worker->node);
        advance_stop(worker);
        if (save_is_stopping(worker->node))
            atomic_store(&shared->log_facts.wants_cancel, false);
        /* This is no failure, which would make the node refuse writes. */
        if (save_state(shared) == SAVE_WAITS &&
            atomic_load(&shared->log_facts.wants_cancel))
            atomic_store(&shared->log_facts.save_state, SAVE_NONE);
        if (save_state(shared) == SAVE_NONE &&
            !save_is_stopping(worker->node) &&
            !atomic_load(&shared->is_loading) &&
            save_rules_are_due(worker->env))
            (void)save_schedule(shared, worker->env->now_ms);
        provide_log(worker);
    }
    if (UNLIKELY(worker->saver_count > 0)) answer_savers(worker);
}
