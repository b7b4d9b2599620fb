/*
 * Find settings that contradict each other, and users that differ from the
 * ring file.
 */
#include "node/reports/mistake_list.h"

#include "base/err.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "config/choices.h"
#include "redis/command/acl/users.h"
#include "redis/command/command.h"
#include "redis/command/server/save_rules.h"

#include <inttypes.h>

void
setting_mistakes_check_quorums(struct mistakes *all,
                               const struct settings *settings,
                               const struct ring_replicas *replicas)
{
    static const enum setting ids[] = {
        SETTING_READ_QUORUM, SETTING_WRITE_QUORUM, SETTING_SLOPPY_QUORUM};
    uint32_t copies =
        replicas->is_auto ? RING_AUTO_COPIES : ring_replicas_total(replicas);

    for (size_t i = 0; i < ARRAY_LEN(ids); i++) {
        if (settings_is_set(settings, ids[i]) &&
            settings_int(settings, ids[i]) > copies)
            mistake_add(all, FINDING_QUORUM_EXCEEDS_COPIES,
                        "%s %" PRId64
                        " exceeds the number of copies, so it acts as %u.%s",
                        settings_name(ids[i]), settings_int(settings, ids[i]),
                        copies,
                        ids[i] == SETTING_SLOPPY_QUORUM
                            ? " To require most nodes, set it to majority."
                            : "");
    }
    if (settings_int(settings, SETTING_SLOPPY_QUORUM) != 0 &&
        settings_int(settings, SETTING_QUORUM_MODE) == QUORUM_STRICT)
        mistake_add(
            all, FINDING_SLOPPY_QUORUM_UNUSED,
            "With quorum-mode strict, sloppy-quorum applies only to prefixes "
            "and connections that choose sloppy mode.");
    if (settings_int(settings, SETTING_REPLACE_LOST_MAJORITY) &&
        settings_int(settings, SETTING_APPENDONLY))
        mistake_add(
            all, FINDING_RECOVERY_UNUSED,
            "replace-lost-majority is ignored with a commit log, because an "
            "empty node may only lack its volume.%s",
            save_rules_way_out(settings));
}

void
setting_mistakes_check_limits(struct mistakes *all,
                              const struct settings *settings)
{
    enum { TIER_MB_MIN = 32 }; /* segments cannot shrink with a lower limit */
    static const enum setting pairs[][2] = {
        {SETTING_SCALE_CPU_LOW, SETTING_SCALE_CPU_HIGH},
        {SETTING_SCALE_OPS_LOW, SETTING_SCALE_OPS_HIGH},
        {SETTING_SCALE_MEMORY_LOW, SETTING_SCALE_MEMORY_HIGH},
        {SETTING_SCALE_MIN_NODES, SETTING_SCALE_MAX_NODES},
        {SETTING_HINTS_MAX_BYTES, SETTING_MAXMEMORY}};
    int64_t tier = settings_int(settings, SETTING_DISK_MAX_BYTES);
    int64_t capacity = (int64_t)disk_limit_capacity(settings);

    for (size_t i = 0; i < ARRAY_LEN(pairs); i++) {
        int64_t low = settings_int(settings, pairs[i][0]);
        int64_t high = settings_int(settings, pairs[i][1]);

        if (high != 0 && low > high)
            mistake_add(all, FINDING_LIMITS_CONTRADICT,
                        "%s %" PRId64 " should not exceed %s %" PRId64 ".",
                        settings_name(pairs[i][0]), low,
                        settings_name(pairs[i][1]), high);
    }
    if (tier > 0 && tier >> 20 < TIER_MB_MIN)
        mistake_add(
            all, FINDING_TIER_TOO_SMALL,
            "disk-max-bytes is below %dmb, which leaves compaction little "
            "space, so writes may be refused. Raise it well above maxmemory.",
            TIER_MB_MIN);
    else if (tier > 0 && capacity < settings_int(settings, SETTING_MAXMEMORY))
        mistake_add(
            all, FINDING_TIER_TOO_SMALL,
            "disk-max-bytes limits all data, including that in memory, to "
            "%" PRId64 " MiB, which is less than maxmemory. Raise it well "
            "above maxmemory.",
            capacity >> 20);
}

/* A reload applies only the lines that were edited, so it repairs nothing. */
void
setting_mistakes_check_users(struct mistakes *all)
{
    struct cmd_shared *shared = worker_shared(all->worker);
    struct buf names = {0};

    if (!mistake_has_ring_file(all) || atomic_load(&shared->is_loading)) return;
    users_name_overridden(&shared->users, &names);
    if (names.used > 0)
        mistake_add(
            all, FINDING_USERS_DIFFER,
            "These users are not as the ring file defines them: %.*s. A "
            "restore, an ACL command or another node's file has changed them, "
            "and a reload does not undo that. If all nodes have the current "
            "file, rotate those users' passwords to put their lines in force.",
            (int)min_u64(names.used, 300), names.data);
    buf_deinit(&names);
}

void
mistakes_warn(const struct settings *settings)
{
    struct mistakes *all = mem_must_zero(sizeof(*all));
    char *text = settings_text(settings, SETTING_REPLICAS);
    struct ring_replicas replicas;

    if (ring_replicas_parse(bytes_str(text), &replicas) == ERR_OK)
        setting_mistakes_check_quorums(all, settings, &replicas);
    setting_mistakes_check_limits(all, settings);
    for (uint32_t i = 0; i < all->found.count; i++)
        log_line(LOG_LEVEL_WARNING, "%s", all->found.items[i].text);
    mem_free(text);
    mem_free(all);
}
