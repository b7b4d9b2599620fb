#include "node/services/backup/backup.h"

#include "base/err.h"
#include "base/memory.h"
#include "base/number.h"
#include "cluster/replication/host/access.h"
#include "cluster/replication/host/forks/peer_writes.h"
#include "cluster/replication/host/pause.h"
#include "node/services/backup/ring_state.h"
#include "node/services/service/api.h"
#include "node/services/service/control.h"
#include "redis/command/acl/check.h"
#include "redis/command/server/save.h"
#include "storage/log/room.h"
#include "storage/store/moving.h"
#include "storage/store/replicate.h"

#include <errno.h>

enum {
    PAUSE_MAX_MS = 3000, /* if kula-ctl stalls */
    READ_BYTES = 256 * 1024,
};

enum backup_state { BACKUP_BEGUN, BACKUP_LINKING, BACKUP_CUT, BACKUP_FAILED };

struct backup {
    struct worker *_Atomic worker; /* of the connection; NULL: no backup */
    /* Only that worker uses the rest. */
    const struct session *owner; /* NULL: it has gone; the backup is ending */
    enum backup_state state;
    bool has_paused;
    const struct log *log; /* while LINKING */
    uint64_t snapshots;    /* of that log, before this one */
    int error;             /* with FAILED, an errno */
};

static struct backup *
state_of(const struct node *node)
{
    return node_state(node, SERVICE_BACKUP);
}

static struct node *
node_of(const struct cmd_call *call)
{
    return worker_node(worker_of_call(call));
}

/* ---- The replica sets ---- */

/* Return NULL if this node has all keys by itself. */
static struct sets *
enter_sets(const struct worker *worker)
{
    const struct node *node = worker_node(worker);

    if (node_ring(node) == NULL || !ring_is_active(node_ring(node)))
        return NULL;
    sets_enter(ring_sets(node_ring(node)),
               (struct sets_time){worker_env(worker)->now_ms,
                                  worker_env(worker)->wall_ms});
    guard_exclude(ring_sets(node_ring(node)));
    return ring_sets(node_ring(node));
}

static void
leave_sets(struct sets *sets)
{
    if (sets != NULL) sets_leave(sets);
}

/* Return the log if it has all keys. */
static struct log *
complete_log(const struct cmd_shared *shared)
{
    struct log *log = atomic_load(&shared->log);

    return atomic_load(&shared->log_facts.is_partial) ? NULL : log;
}

/* While a co-location rule changes, a key can be in two slots. */
static void
reply_slots(struct cmd_call *call, const struct sets *sets,
            void (*add)(const struct sets *sets, uint8_t *slots))
{
    const struct placement *placement = store_placement(call->store);
    uint64_t epoch = sets != NULL ? atomic_load(&sets->status.epoch) : 0;
    struct log *log = complete_log(call->env->shared);
    uint8_t slots[SLOT_COUNT / 8];

    memset(slots, sets == NULL ? 0xff : 0, sizeof(slots));
    if (sets != NULL &&
        (placement == NULL || placement->phase == PLACEMENT_STABLE))
        add(sets, slots);
    reply_map(call->reply, 11);
    reply_bulk_str(call->reply, "slots");
    reply_bulk(call->reply, bytes_of(slots, sizeof(slots)));
    control_put_int(call->reply, "layout",
                    epoch << 20 | (store_switches(call->store) & 0xfffff));
    control_put_int(call->reply, "has_log", log != NULL);
    control_put_int(call->reply, "is_drained",
                    sets == NULL || sets_are_drained(sets));
    /* The search is too slow for a pause. */
    control_put_int(call->reply, "has_undelivered",
                    sets != NULL && !state_of(node_of(call))->has_paused &&
                        peer_writes_are_undelivered(sets));
    control_put_int(call->reply, "in_ring", sets != NULL);
    control_put_int(call->reply, "has_stubs", store_has_stubs(call->store));
    control_put_int(call->reply, "has_rules", true);
    control_put_int(call->reply, "has_indexes", true);
    control_put_int(call->reply, "has_settings", true);
    control_put_int(call->reply, "time_ms", (uint64_t)call->env->wall_ms);
}

static void
resume(struct backup *backup, struct sets *sets)
{
    if (sets != NULL) sets_resume(sets);
    backup->has_paused = false;
}

/* ---- The snapshot ---- */

static void
end_linking(struct node *node, enum backup_state state)
{
    node_effects(node)->backup->divert(node_effects(node)->backup_self, false);
    state_of(node)->state = state;
    atomic_store(&node_shared(node)->log_facts.save_state, SAVE_NONE);
}

/* The log makes one snapshot at a time, so this excludes SAVE meanwhile. */
static bool
begin_linking(struct node *node)
{
    struct backup *backup = state_of(node);
    struct log *log = complete_log(node_shared(node));
    struct log_stats stats;
    int none = SAVE_NONE;

    if (log == NULL || save_is_stopping(node) ||
        !atomic_compare_exchange_strong(
            &node_shared(node)->log_facts.save_state, &none, SAVE_ASKED))
        return false;
    log_stats(log, &stats);
    node_effects(node)->backup->divert(node_effects(node)->backup_self, true);
    if (log_snapshot(log) != ERR_OK) {
        end_linking(node, BACKUP_BEGUN);
        return false;
    }
    log_note_backup(log, true);
    backup->log = log;
    backup->snapshots = stats.snapshots;
    backup->state = BACKUP_LINKING;
    return true;
}

static void
look_at_links(struct node *node)
{
    struct backup *backup = state_of(node);
    struct log *log = atomic_load(&node_shared(node)->log);
    struct log_stats stats = {.snapshot_error = ECANCELED};

    if (backup->state != BACKUP_LINKING) return;
    if (log == backup->log) log_stats(log, &stats);
    if (stats.is_snapshotting) return;
    backup->error = stats.snapshot_error;
    end_linking(node, stats.snapshots > backup->snapshots ? BACKUP_CUT
                                                          : BACKUP_FAILED);
}

/* ---- Beginning and ending ---- */

static void
backup_tick(struct worker *worker)
{
    struct node *node = worker_node(worker);
    struct backup *backup = state_of(node);
    struct log *log = atomic_load(&node_shared(node)->log);

    if (LIKELY(atomic_load(&backup->worker) != worker)) return;
    look_at_links(node);
    if (backup->owner != NULL || backup->state == BACKUP_LINKING) return;
    if (!node_effects(node)->backup->remove(node_effects(node)->backup_self))
        return;
    if (log != NULL) log_note_backup(log, false);
    backup->state = BACKUP_BEGUN;
    atomic_store(&save_log_request(node)->is_open, false);
    atomic_store(&backup->worker, NULL);
}

bool
backup_is_owner(const struct worker *worker, const struct session *session)
{
    const struct backup *backup = state_of(worker_node(worker));

    return atomic_load(&backup->worker) == worker && backup->owner == session;
}

void
backup_forget(struct worker *worker, const struct session *session)
{
    struct sets *sets;

    if (LIKELY(!backup_is_owner(worker, session))) return;
    sets = enter_sets(worker);
    resume(state_of(worker_node(worker)), sets);
    leave_sets(sets);
    state_of(worker_node(worker))->owner = NULL;
    backup_tick(worker);
}

static bool
claim(struct cmd_call *call)
{
    struct worker *worker = worker_of_call(call), *nobody = NULL;
    struct backup *backup = state_of(worker_node(worker));

    if (backup_is_owner(worker, session_of_call(call))) return true;
    if (!atomic_compare_exchange_strong(&backup->worker, &nobody, worker))
        return false;
    backup->owner = session_of_call(call);
    atomic_store(&save_log_request(worker_node(worker))->has_failed, false);
    return true;
}

/* ---- Subcommands ---- */

static void
run_begin(struct cmd_call *call, struct backup *backup)
{
    const struct log *log = atomic_load(&call->env->shared->log);
    struct sets *sets;

    (void)backup;
    if (log != NULL && log_error(log) != 0) {
        reply_errorf(call->reply, "ERR cannot write the log for a backup: %s",
                     log_error_text(log));
        return;
    }
    if (atomic_load(&save_log_request(node_of(call))->has_failed)) {
        reply_error(call->reply, "ERR cannot write the log for a backup: the "
                                 "data directory is full or not writable");
        return;
    }
    atomic_store(&save_log_request(node_of(call))->is_open, true);
    sets = enter_sets(worker_of_call(call));
    reply_slots(call, sets, sets_add_led_slots);
    leave_sets(sets);
}

static void
run_drain(struct cmd_call *call, struct backup *backup)
{
    struct sets *sets = enter_sets(worker_of_call(call));

    if (sets != NULL && !backup->has_paused)
        sets_drain(sets, call->env->now_ms + PAUSE_MAX_MS);
    backup->has_paused = true;
    reply_slots(call, sets, sets_add_led_slots);
    leave_sets(sets);
}

static void
run_pause(struct cmd_call *call, struct backup *backup)
{
    struct sets *sets = enter_sets(worker_of_call(call));

    (void)backup;
    if (sets != NULL) sets_pause(sets);
    reply_slots(call, sets, sets_add_quiet_slots);
    leave_sets(sets);
}

/* With either lock, no command is partly in the log. */
static void
run_cut(struct cmd_call *call, struct backup *backup)
{
    struct worker *worker = worker_of_call(call);
    struct sets *sets = enter_sets(worker);
    bool is_cut;

    if (sets == NULL) store_lock_all(call->store);
    is_cut =
        backup->state != BACKUP_LINKING && begin_linking(worker_node(worker));
    if (sets == NULL) store_unlock_all(call->store);
    if (is_cut) {
        reply_slots(call, sets, sets_add_quiet_slots);
    } else {
        reply_error(call->reply, "TRYAGAIN the log cannot take a snapshot now");
    }
    leave_sets(sets);
}

static void
run_resume(struct cmd_call *call, struct backup *backup)
{
    struct sets *sets = enter_sets(worker_of_call(call));

    reply_slots(call, sets, sets_add_quiet_slots);
    resume(backup, sets);
    leave_sets(sets);
}

/* Return false after replying with an error. */
static bool
check_snapshot(struct cmd_call *call, const struct backup *backup, int error)
{
    if (backup->state == BACKUP_FAILED) error = backup->error;
    if (backup->state == BACKUP_LINKING) {
        reply_error(call->reply, "TRYAGAIN the snapshot is not complete yet");
    } else if (backup->state == BACKUP_BEGUN) {
        reply_error(call->reply, "ERR KULA.BACKUP CUT must come first");
    } else if (backup->state == BACKUP_FAILED || error != 0) {
        reply_errorf(call->reply, "ERR the backup's snapshot: %s",
                     node_effects(node_of(call))->backup->describe(error));
    } else {
        return true;
    }
    return false;
}

static void
run_files(struct cmd_call *call, struct backup *backup)
{
    const struct node_effects *effects = node_effects(node_of(call));
    struct buf list = {0};

    if (check_snapshot(call, backup, 0) &&
        check_snapshot(call, backup,
                       effects->backup->list(effects->backup_self, &list))) {
        atomic_store(&save_log_request(node_of(call))->is_open, false);
        reply_array(call->reply, (int64_t)(list.used / 8));
        for (size_t at = 0; at < list.used; at += 8)
            reply_int(call->reply, (int64_t)bytes_little(list.data + at, 8));
    }
    buf_deinit(&list);
}

static void
run_read(struct cmd_call *call, struct backup *backup)
{
    const struct node_effects *effects = node_effects(node_of(call));
    struct buf part = {0};
    int64_t id, offset;

    if (!number_parse_int(call->args[2], &id) || id < 0 ||
        !number_parse_int(call->args[3], &offset) || offset < 0) {
        reply_error(call->reply, "ERR value is out of range, must be positive");
        return;
    }
    if (!check_snapshot(call, backup, 0)) return;
    part = (struct buf){.data = mem_must(READ_BYTES), .room = READ_BYTES};
    if (check_snapshot(call, backup,
                       effects->backup->read(effects->backup_self, (uint64_t)id,
                                             (uint64_t)offset, &part)))
        reply_bulk(call->reply, buf_bytes(&part));
    buf_deinit(&part);
}

static void
run_end(struct cmd_call *call, struct backup *backup)
{
    /* A backup that fails closes its connection instead. */
    if (backup->state == BACKUP_CUT)
        vitals_note_backup(node_of(call), call->wall_ms);
    backup_forget(worker_of_call(call), backup->owner);
    reply_ok(call->reply);
}

static const struct subcommand {
    const char *name;
    uint32_t arg_count;
    void (*run)(struct cmd_call *call, struct backup *backup);
    void (*describe)(struct cmd_call *call); /* instead of `run` */
} subcommands[] = {
    {"begin", 2, .run = run_begin},
    {"drain", 2, .run = run_drain},
    {"pause", 2, .run = run_pause},
    {"cut", 2, .run = run_cut},
    {"resume", 2, .run = run_resume},
    {"files", 2, .run = run_files},
    {"read", 4, .run = run_read},
    {"end", 2, .run = run_end},
    {"users", 2, .describe = ring_state_users},
    {"rules", 2, .describe = ring_state_rules},
    {"settings", 2, .describe = ring_state_settings},
    {"user", 3, .describe = ring_state_user},
    {"indexes", 2, .describe = ring_state_indexes},
    {"libraries", 2, .describe = ring_state_libraries},
};

static bool
may_run(const struct client *client, const char *name, const char *subcommand)
{
    const struct bytes words[] = {bytes_str(name), bytes_str(subcommand)};

    return check_command(client->user, client->db, cmd_find(words, 2), words, 2)
               .result == CHECK_ALLOWED;
}

/* A backup has every key, and the users' password hashes. */
static bool
may_see_all(const struct client *client)
{
    const struct bytes words[] = {BYTES_LIT("kula.backup"), BYTES_LIT("begin")};

    return !(client->flags & CLIENT_RESTRICTED) ||
           (check_whole_read(client->user, words, 2) &&
            may_run(client, "acl", "list") &&
            may_run(client, "kula.backup", "begin"));
}

bool
backup_admit(struct cmd_call *call)
{
    if (!may_see_all(call->client)) {
        reply_error(call->reply, "NOPERM a backup needs access to all keys, "
                                 "and to ACL LIST and KULA.BACKUP");
    } else if (node_effects(node_of(call))->backup == NULL) {
        reply_error(call->reply, "ERR this server has no data directory");
    } else if (atomic_load(&call->env->shared->is_loading)) {
        reply_error(call->reply, "LOADING this node is still starting");
    } else {
        return true;
    }
    return false;
}

void
backup_command(struct cmd_call *call)
{
    struct worker *worker = worker_of_call(call);
    const struct subcommand *found = NULL;

    for (size_t i = 0; i < ARRAY_LEN(subcommands); i++) {
        if (cmd_arg_is(call, 1, subcommands[i].name) &&
            call->arg_count == subcommands[i].arg_count)
            found = &subcommands[i];
    }
    if (found == NULL) {
        reply_error(call->reply, "ERR syntax error");
    } else if (!backup_admit(call)) {
        return;
    } else if (found->run == run_begin && !claim(call)) {
        reply_error(call->reply, BACKUP_BUSY);
    } else if (found->describe == ring_state_user ||
               found->describe == ring_state_libraries) {
        found->describe(call);
    } else if (!backup_is_owner(worker, session_of_call(call))) {
        reply_error(call->reply, "ERR KULA.BACKUP BEGIN must come first");
    } else {
        look_at_links(worker_node(worker));
        if (found->run != NULL)
            found->run(call, state_of(worker_node(worker)));
        else
            found->describe(call);
    }
}

bool
backup_is_running(const struct node *node)
{
    return atomic_load(&state_of(node)->worker) != NULL;
}

const struct service backup_service = {
    .id = SERVICE_BACKUP,
    .node_bytes = sizeof(struct backup),
    .tick = backup_tick,
};
