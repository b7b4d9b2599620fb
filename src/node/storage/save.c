#include "node/storage/save.h"

#include "base/log_line.h"
#include "config/choices.h"
#include "node/services/service/api.h"
#include "node/services/service/control.h"
#include "node/stop.h"
#include "node/storage/saving.h"
#include "redis/command/server/save.h"
#include "redis/command/server/save_rules.h"
#include "storage/log/room.h"

enum stop_request {
    NO_STOP,
    STOP_IF_SAVED,
    STOP_ANYWAY,
    STOP_DECIDED, /* too late for SHUTDOWN ABORT */
};

/* One worker's sessions that wait for a save. */
struct savers {
    uint32_t count;
};

static struct savers *
savers_of(const struct worker *worker)
{
    return worker_state(worker, SERVICE_SAVE);
}

static bool
move(struct saving *saving, int from, enum stop_request to)
{
    return atomic_compare_exchange_strong(&saving->stop, &from, (int)to);
}

/* ---- requests ---- */

void
save_note_error(struct node *node, int error)
{
    atomic_store(&saving_of(node)->error, error);
}

int
save_error(const struct node *node)
{
    return atomic_load(&saving_of(node)->error);
}

/* Return true if a stop saves to the commit log, not to a snapshot. */
static bool
saves_to_log(const struct node *node)
{
    return save_is_in_ring(node) || saving_has_appendonly(node);
}

bool
save_is_stopping(const struct node *node)
{
    return atomic_load(&saving_of(node)->stop) != NO_STOP;
}

static bool
must_save(const struct node *node, int64_t options)
{
    const struct cmd_shared *shared = node_shared(node);

    /* While loading, the store has only a part of the last snapshot. */
    if ((options & SHUTDOWN_NOSAVE) || atomic_load(&shared->is_loading))
        return false;
    if (save_is_log_useless(node) && !(options & SHUTDOWN_SAVE)) return false;
    /* A log that was just turned on still lacks keys. */
    if (saving_has_appendonly(node))
        return atomic_load(&shared->log_facts.is_partial);
    if (save_is_in_ring(node)) {
        return ((options & SHUTDOWN_SAVE) || saving_has_rules(node)) &&
               atomic_load(&shared->log_facts.can_open);
    }
    return options & SHUTDOWN_SAVE ? save_rules_can_apply(shared)
                                   : save_rules_apply(shared);
}

bool
save_before_stop(struct node *node, int64_t options)
{
    bool is_needed = must_save(node, options);

    if ((options & SHUTDOWN_SAVE) && save_is_in_ring(node) &&
        (is_needed || saving_has_appendonly(node)))
        atomic_store(&saving_of(node)->is_stop_with_save, true);
    if (!is_needed) return false;
    if (move(saving_of(node), NO_STOP, STOP_IF_SAVED))
        log_line(LOG_LEVEL_NOTICE,
                 saves_to_log(node) ? "Writing the commit log before stopping"
                                    : "Saving a snapshot before stopping");
    if (options & SHUTDOWN_FORCE)
        (void)move(saving_of(node), STOP_IF_SAVED, STOP_ANYWAY);
    return true;
}

void
save_wait_command(struct cmd_call *call)
{
    session_of_call(call)->waits_for_save = true;
    call->client->flags |= CLIENT_WAITING;
    savers_of(worker_of_call(call))->count++;
}

/* While the log is being read, it has all that there is. */
static bool
can_save(const struct node *node, int64_t options)
{
    return atomic_load(&node_shared(node)->loading.is_on) ||
           save_rules_can_apply(node_shared(node)) ||
           must_save(node, options) || saving_has_whole_log(node);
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
    if ((options & SHUTDOWN_SAVE) && !(options & SHUTDOWN_FORCE) &&
        !can_save(worker_node(worker_of_call(call)), options)) {
        call->client->flags &= ~(uint32_t)CLIENT_CLOSE;
        reply_error(call->reply, "ERR Errors trying to SHUTDOWN. Check logs.");
        return;
    }
    if (must_be_safe && !(options & SHUTDOWN_FORCE) &&
        save_is_in_ring(worker_node(worker_of_call(call))) &&
        !control_check_safe(call)) {
        call->client->flags &= ~(uint32_t)CLIENT_CLOSE;
        return;
    }
    if (!save_before_stop(worker_node(worker_of_call(call)), options)) {
        stop_command(call);
        return;
    }
    session_of_call(call)->waits_for_stop = true;
    save_wait_command(call);
}

void
save_abort_command(struct cmd_call *call)
{
    struct saving *saving = saving_of(worker_node(worker_of_call(call)));

    if (move(saving, STOP_IF_SAVED, NO_STOP) ||
        move(saving, STOP_ANYWAY, NO_STOP)) {
        reply_ok(call->reply);
    } else {
        stop_abort_command(call);
    }
    if (!save_is_stopping(worker_node(worker_of_call(call))) &&
        !node_is_stopping(worker_node(worker_of_call(call))))
        atomic_store(&saving->is_stop_with_save, false);
}

static void
answer_savers(struct worker *worker)
{
    const struct cmd_shared *shared = worker_shared(worker);
    struct session *session;

    for (session = worker_sessions(worker); session != NULL;
         session = session->next) {
        const char *reply = "-ERR Errors trying to SHUTDOWN. Check logs.\r\n";

        if (!session->waits_for_save) continue;
        if (session->waits_for_stop) {
            if (save_is_stopping(worker_node(worker))) continue;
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
        savers_of(worker)->count--;
        session_finish(session, worker_env(worker), bytes_str(reply));
        worker_wake(worker, session);
    }
}

/* ---- worker 0 ---- */

/* Return true while a stop waits for the save, or for the log. */
static bool
is_saving_for_stop(const struct node *node)
{
    const struct log *log = atomic_load(&node_shared(node)->log);

    if (save_state(node_shared(node)) != SAVE_NONE) return true;
    return saving_has_appendonly(node) && log != NULL && log_error(log) == 0 &&
           !log_refuses_large(log) && !saving_has_whole_log(node);
}

static void
advance_stop(struct worker *worker)
{
    struct node *node = worker_node(worker);
    struct saving *saving = saving_of(node);
    struct log_facts *facts = &node_shared(node)->log_facts;
    int request = atomic_load(&saving->stop);
    bool has_log = saves_to_log(node);
    bool is_saved = has_log ? saving_has_whole_log(node)
                            : !atomic_load(&facts->save_failed);

    if (request == NO_STOP || request == STOP_DECIDED) {
        saving->is_for_stop = false;
    } else if (!saving->is_for_stop) {
        saving->is_for_stop = true;
        /* one that is under way will do */
        if (!has_log)
            (void)save_schedule(node_shared(node), worker_env(worker)->now_ms);
    } else if (is_saving_for_stop(node)) {
        return;
    } else if (is_saved || request == STOP_ANYWAY) {
        if (!move(saving, request, STOP_DECIDED)) return;
        atomic_store(&facts->saves_at_exit, is_saved && !has_log);
        (void)worker_stop(worker, false);
    } else if (move(saving, request, NO_STOP)) {
        saving->is_for_stop = false;
        atomic_store(&saving->is_stop_with_save, false);
        log_line(LOG_LEVEL_WARNING,
                 "Not stopping, because the data could not be saved. To stop "
                 "anyway, use SHUTDOWN NOSAVE");
    }
}

static void
fail_for_lack_of_log(struct worker *worker)
{
    struct log_request *request = save_log_request(worker_node(worker));

    if (save_state(worker_shared(worker)) == SAVE_WAITS)
        save_end(worker_env(worker), false);
    if (atomic_exchange(&request->is_open, false))
        atomic_store(&request->has_failed, true);
}

/* Have a log exactly while a save or a backup needs one. */
static void
provide_log(struct worker *worker)
{
    const struct node_effects *effects = node_effects(worker_node(worker));
    struct cmd_shared *shared = worker_shared(worker);
    const struct log_facts *facts = &shared->log_facts;
    struct log *log = atomic_load(&shared->log);
    bool is_for_backup =
        atomic_load(&save_log_request(worker_node(worker))->is_open);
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
    if (is_waiting && (stats.lacks_room || log_refuses_large(log)))
        fail_for_lack_of_log(worker);
    if (save_state(shared) == SAVE_NONE && !is_for_backup &&
        !atomic_load(&facts->saves_at_exit))
        effects->close_save_log(effects->self);
}

static void
save_tick(struct worker *worker)
{
    struct cmd_shared *shared = worker_shared(worker);

    if (worker_index(worker) == 0) {
        implied_log_tick(worker);
        advance_stop(worker);
        if (save_is_stopping(worker_node(worker)))
            atomic_store(&shared->log_facts.wants_cancel, false);
        /* This is no failure, which would make the node refuse writes. */
        if (save_state(shared) == SAVE_WAITS &&
            atomic_load(&shared->log_facts.wants_cancel))
            atomic_store(&shared->log_facts.save_state, SAVE_NONE);
        if (save_state(shared) == SAVE_NONE &&
            !save_is_stopping(worker_node(worker)) &&
            !atomic_load(&shared->is_loading) &&
            save_rules_are_due(worker_env(worker)))
            (void)save_schedule(shared, worker_env(worker)->now_ms);
        provide_log(worker);
    }
    if (UNLIKELY(savers_of(worker)->count > 0)) answer_savers(worker);
}

struct log_request *
save_log_request(const struct node *node)
{
    return &saving_of(node)->request;
}

void
save_forget(struct worker *worker, const struct session *session)
{
    if (session->waits_for_save) savers_of(worker)->count--;
}

const struct service save_service = {
    .id = SERVICE_SAVE,
    .node_bytes = sizeof(struct saving),
    .worker_bytes = sizeof(struct savers),
    .tick = save_tick,
};
