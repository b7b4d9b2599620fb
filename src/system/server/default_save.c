#include "system/server/default_save.h"

#include "cluster/diagnosis/diagnosis.h"
#include "node/storage/save.h"
#include "redis/command/server/save.h"
#include "system/os/disk/snapshot_dir.h"
#include "system/server/rdb_load.h"

#include <unistd.h>

static void
set_default(struct settings *settings, const char *rules)
{
    if (!settings_is_set(settings, SETTING_SAVE))
        (void)!settings_compute(settings, SETTING_SAVE, bytes_str(rules));
}

enum default_save
default_save_begin(struct settings *settings, int dir_fd)
{
    if (faccessat(dir_fd, RDB_LOAD_ORIGIN, F_OK, 0) != 0)
        return DEFAULT_SAVE_NONE;
    set_default(settings, "3600 1 300 100 60 10000");
    return DEFAULT_SAVE_ALONE;
}

void
default_save_tick(enum default_save *state, struct node *node, int dir_fd)
{
    if (*state != DEFAULT_SAVE_ALONE || !save_is_in_ring(node) ||
        save_state(node_shared(node)) != SAVE_NONE)
        return;
    *state = DEFAULT_SAVE_ENDED;
    set_default(node_shared(node)->settings, "");
    /* The snapshot would be outdated if the node were ever alone again. */
    (void)unlinkat(dir_fd, SNAPSHOT "/" SNAPSHOT_AUTOLOAD, 0);
}

void
default_save_report(enum default_save state, const struct settings *settings,
                    const struct diagnosis_sink *sink)
{
    static const struct finding finding = {
        .code = FINDING_DEFAULT_SAVE_ENDED,
        .text = "Redis's default save rules ended when this node got a peer, "
                "so the keys are in memory only. Configure appendonly yes on "
                "every node and reload them, or save \"\" to accept that.",
        .command = ""};

    if (settings_is_set(settings, SETTING_SAVE) ||
        settings_int(settings, SETTING_APPENDONLY) != 0)
        return;
    if (state == DEFAULT_SAVE_ENDED)
        sink->take(sink->self, &finding);
    else if (state == DEFAULT_SAVE_NONE &&
             !settings_is_set(settings, SETTING_APPENDONLY))
        finding_report(sink, FINDING_MEMORY_ONLY, "",
                       "The keys are only in memory, so a restart of all nodes "
                       "loses them. Configure appendonly yes to keep them, or "
                       "appendonly no to accept that.");
}
