/*
 * Decide whether the save rules need a commit log (save.h), and watch whether
 * the disk can keep up with it.
 */
#include "node/storage/saving.h"

#include "cluster/replication/host/sets.h"
#include "node/storage/disk_limit.h"
#include "redis/command/server/save_rules.h"
#include "storage/log/room.h"

enum { ASK_AGAIN_MS = 5000 };
/* A disk is slow once writers have waited for three seconds, with short gaps.
 */
enum { WAIT_WEIGHT = 2, SLOW_SCORE = 60, SLOW_SCORE_MAX = 100 };

bool
save_was_in_ring(const struct node *node)
{
    return node_ring(node) != NULL &&
           members_count(ring_members(node_ring(node))) > 1;
}

bool
save_is_in_ring(const struct node *node)
{
    return node_ring(node) != NULL && ring_is_active(node_ring(node));
}

bool
saving_has_appendonly(const struct node *node)
{
    return settings_int(node_shared(node)->settings, SETTING_APPENDONLY) != 0;
}

void
save_begin_with_log(struct node *node)
{
    saving_of(node)->began_with_log = true;
    atomic_store(&saving_of(node)->is_recovering, true);
    atomic_store(&saving_of(node)->needed_log, true);
}

void
save_begin_empty(struct node *node)
{
    atomic_store(&saving_of(node)->is_refilling, true);
}

void
save_limit_directory(struct node *node, enum save_obstacle obstacle)
{
    saving_of(node)->directory = obstacle;
}

enum save_obstacle
save_obstacle(const struct node *node)
{
    const struct settings *settings = node_shared(node)->settings;
    const struct saving *saving = saving_of(node);
    bool is_chosen = settings_is_set(settings, SETTING_SAVE);
    bool is_in_ring = save_is_in_ring(node);

    /* A read-only directory cannot record that its log is out of date. A later
     * run would take that log for intact, without the writes of this one. */
    if (saving->directory == SAVE_READ_ONLY && saving->began_with_log &&
        save_was_in_ring(node))
        return SAVE_UNHINDERED;
    /* Only snapshots need links, so a log that was asked for is kept. */
    if (saving->directory != SAVE_UNHINDERED &&
        (saving->directory != SAVE_NO_LINKS ||
         !(saving->began_with_log || (is_in_ring && is_chosen))))
        return saving->directory;
    if (!is_in_ring || is_chosen) return SAVE_UNHINDERED;
    if (!save_rules_imply_log(settings)) return SAVE_LOG_DECLINED;
    return atomic_load(&saving->has_fewer_copies) ? SAVE_FEWER_COPIES
                                                  : SAVE_UNHINDERED;
}

bool
saving_has_rules(const struct node *node)
{
    return atomic_load(&node_shared(node)->log_facts.can_open) &&
           save_rules_exist(node_shared(node)->settings) &&
           save_obstacle(node) == SAVE_UNHINDERED;
}

/* A single node keeps the log that it began with, unless it is told to take
 * snapshots and can. */
static bool
keeps_first_log(const struct node *node)
{
    const struct saving *saving = saving_of(node);

    return saving->began_with_log &&
           (saving->directory == SAVE_NO_LINKS ||
            !settings_is_set(node_shared(node)->settings, SETTING_APPENDONLY));
}

bool
save_needs_log(const struct node *node)
{
    const struct saving *saving = saving_of(node);

    return atomic_load(&saving->is_stop_with_save) ||
           atomic_load(&saving->is_recovering) ||
           ((save_is_in_ring(node) || keeps_first_log(node)) &&
            saving_has_rules(node));
}

bool
save_needed_log(const struct node *node)
{
    return atomic_load(&saving_of(node)->needed_log);
}

bool
save_is_log_useless(const struct node *node)
{
    return atomic_load(&saving_of(node)->lacks_space) &&
           settings_is_computed(node_shared(node)->settings,
                                SETTING_APPENDONLY);
}

bool
save_is_disk_slow(const struct node *node)
{
    return saving_of(node)->is_disk_slow;
}

bool
saving_has_whole_log(const struct node *node)
{
    const struct log_facts *facts = &node_shared(node)->log_facts;
    const struct log *log = atomic_load(&node_shared(node)->log);

    return saving_has_appendonly(node) && log != NULL && log_error(log) == 0 &&
           !atomic_load(&facts->is_on_demand) &&
           !atomic_load(&facts->is_partial);
}

/* Until then, the log may be all that the ring has of some keys. */
static bool
has_recovered(const struct node *node)
{
    const struct sets_status *status;

    if (atomic_load(&node_shared(node)->is_loading)) return false;
    if (!save_is_in_ring(node)) return true;
    status = sets_status(ring_sets(node_ring(node)));
    return status->total > 0 && status->map_epoch > 0 && status->unsettled == 0;
}

/* Follow how the node's first sync goes, and how fast its disk is. */
static void
watch_log(struct node *node)
{
    const struct cmd_shared *shared = node_shared(node);
    struct saving *saving = saving_of(node);
    const struct log *log = atomic_load(&shared->log);
    bool is_kept = log != NULL && !atomic_load(&shared->log_facts.is_on_demand);
    bool is_full = is_kept && (!log_may_write(log) || !log_may_grow(log));

    /* A full log would keep the node from recovering for ever. */
    if (atomic_load(&saving->is_recovering) &&
        (has_recovered(node) || (is_full && save_is_in_ring(node))))
        atomic_store(&saving->is_recovering, false);
    if (atomic_load(&saving->is_refilling)) {
        if (!is_full && has_recovered(node)) {
            atomic_store(&saving->is_refilling, false);
            atomic_store(&saving->lacks_space, false);
        } else if (is_full ||
                   (is_kept && disk_limit_warning(node, UINT64_MAX) != NULL)) {
            /* An operator may roll back as soon as the status warns. */
            atomic_store(&saving->lacks_space, true);
        }
    }
    /* A disk tier is meant to run at the speed of its disk. */
    if (is_kept && !is_full && log_is_behind(log) &&
        settings_int(shared->settings, SETTING_DISK_MAX_BYTES) == 0) {
        saving->wait_score =
            (uint32_t)min_u64(saving->wait_score + WAIT_WEIGHT, SLOW_SCORE_MAX);
    } else if (saving->wait_score > 0) {
        saving->wait_score--;
    }
    saving->is_disk_slow =
        saving->wait_score >= (saving->is_disk_slow ? 1 : SLOW_SCORE);
}

static bool
has_fewer_copies(struct ring *ring)
{
    const struct prefixes *prefixes = atomic_load(&ring_shared(ring)->prefixes);
    uint32_t copies;

    if (prefixes == NULL || !atomic_load(&ring_view(ring)->is_lean))
        return false;
    lock_take(ring_lock(ring));
    copies = ring_replicas_total(ring_replicas(ring));
    lock_drop(ring_lock(ring));
    for (uint32_t i = 0; i < prefixes->count; i++) {
        if (prefixes->rules[i].copies != 0 &&
            prefixes->rules[i].copies < copies)
            return true;
    }
    return false;
}

void
implied_log_tick(struct worker *worker)
{
    struct node *node = worker_node(worker);
    struct saving *saving = saving_of(node);
    bool needs_log, has_joined = false;

    if (save_is_in_ring(node)) {
        has_joined =
            atomic_exchange(&node_shared(node)->log_facts.is_reloaded, false);
        atomic_store(&saving->has_fewer_copies,
                     has_fewer_copies(node_ring(node)));
    }
    watch_log(node);
    if (atomic_load(&node_shared(node)->loading.is_on)) return;
    needs_log = save_needs_log(node);
    if (!has_joined && needs_log == atomic_load(&saving->needed_log) &&
        (!needs_log || saving_has_appendonly(node) ||
         worker_env(worker)->now_ms < saving->ask_again_ms))
        return;
    atomic_store(&saving->needed_log, needs_log);
    saving->ask_again_ms = worker_env(worker)->now_ms + ASK_AGAIN_MS;
    node_effects(node)->config_changed(node_effects(node)->self, SETTING_SAVE);
}
