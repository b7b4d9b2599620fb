#include "node/reports/unsaved.h"

#include "cluster/diagnosis/finding.h"
#include "node/services/service/api.h"
#include "node/storage/save.h"
#include "redis/command/server/save_rules.h"

#define LOST "The keys are only in memory, so a restart of all nodes loses them"

static void
report_obstacle(enum save_obstacle obstacle, const struct diagnosis_sink *sink)
{
    switch (obstacle) {
    case SAVE_UNHINDERED: break;
    case SAVE_READ_ONLY:
        finding_report(sink, FINDING_CANNOT_SAVE, "",
                       LOST ": the data directory is not writable. Correct "
                            "that and restart, or set save \"\" to accept it.");
        break;
    case SAVE_NO_LINKS:
        finding_report(sink, FINDING_CANNOT_SAVE, "",
                       LOST ": the data directory has no hard links. Set "
                            "appendonly yes, or save \"\" to accept it.");
        break;
    case SAVE_RESERVED_NAME:
        finding_report(sink, FINDING_CANNOT_SAVE, "",
                       LOST ": snapshots need the directory that "
                            "appenddirname names. Choose another name.");
        break;
    case SAVE_LOG_DECLINED:
        finding_report(sink, FINDING_MEMORY_ONLY, "",
                       LOST ". Remove appendonly no to keep them, or set save "
                            "\"\" to accept that.");
        break;
    case SAVE_FEWER_COPIES:
        finding_report(sink, FINDING_PREFIX_PREVENTS_LOG, "",
                       LOST ": a prefix has a lower N, which a commit log "
                            "would undo. Remove that N or set appendonly yes "
                            "to keep them, or set save \"\" to accept that.");
        break;
    }
}

void
unsaved_report(const struct node *node, const struct diagnosis_sink *sink)
{
    const struct cmd_shared *shared = node_shared(node);

    if (save_rules_exist(shared->settings) &&
        settings_int(shared->settings, SETTING_APPENDONLY) == 0)
        report_obstacle(save_obstacle(node), sink);
    if (save_is_disk_slow(node))
        finding_report(sink, FINDING_DISK_TOO_SLOW, "",
                       "Writers wait for the commit log, because its disk is "
                       "too slow. Use a faster disk.%s",
                       save_rules_way_out(shared->settings));
}
