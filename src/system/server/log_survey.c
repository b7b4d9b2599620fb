#include "system/server/log_survey.h"

#include "base/err.h"
#include "base/log_line.h"
#include "system/os/disk/log_manifest.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <string.h>
#include <unistd.h>

enum { LINES_MAX = 20 };

/* Return the id of the last lost segment, or 0. */
static uint64_t
report_losses(const struct manifest *manifest, struct log_survey *survey)
{
    char name[LOG_DISK_NAME_ROOM];
    uint64_t last_lost = 0;
    uint32_t i;

    for (i = 0; i < manifest->count; i++) {
        const struct manifest_entry *entry = &manifest->entries[i];

        survey->last_id = entry->id;
        if (entry->state == MANIFEST_PRESENT) continue;
        last_lost = entry->id;
        if (survey->lost_segments++ >= LINES_MAX) continue;
        log_disk_name(entry->id, name);
        log_line(LOG_LEVEL_WARNING, "Commit log segment %s is %s", name,
                 manifest_state_name(entry->state));
    }
    return last_lost;
}

int
log_survey_segments(struct log_disk *disk, bool has_replicas,
                    struct log_survey *survey)
{
    bool is_valid;
    uint64_t last_lost;

    *survey = (struct log_survey){.manifest = log_disk_check(disk, &is_valid)};
    last_lost = report_losses(survey->manifest, survey);
    if (!is_valid) {
        log_line(LOG_LEVEL_WARNING,
                 "%s is damaged or unreadable; rebuilding it without checking "
                 "for missing segments",
                 LOG_MANIFEST_FILE);
    }
    if (last_lost == 0) return ERR_OK;
    if (!has_replicas) {
        log_line(LOG_LEVEL_WARNING,
                 "The commit log lost %u segment(s) and this node has no "
                 "replicas: keys may be absent or outdated, and deleted keys "
                 "may be back. Restore the files and restart, or run "
                 "BGREWRITEAOF to accept the data",
                 survey->lost_segments);
        return ERR_OK;
    }
    if (log_disk_retire(disk, last_lost) != ERR_OK) {
        log_line(
            LOG_LEVEL_WARNING,
            "cannot start: cannot rename the segments before the lost one: %s",
            strerror(errno));
        return ERR_SYSTEM;
    }
    log_line(LOG_LEVEL_WARNING,
             "The commit log lost %u segment(s); repairing from the other "
             "owners. Any older segments were renamed to *%s because they may "
             "hold deleted keys; remove them when the ring is HEALTHY",
             survey->lost_segments, LOG_DISK_STALE);
    return ERR_OK;
}

static bool
is_redis_file(const char *name)
{
    return fnmatch("*.rdb", name, 0) == 0 || fnmatch("*.aof", name, 0) == 0;
}

bool
log_survey_directory(int dir_fd, const char *name, const char *loaded)
{
    int fd = openat(dir_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;
    const struct dirent *entry;
    bool has_segments = false;
    uint32_t lines = 0;

    if (dir == NULL) {
        if (fd >= 0) (void)close(fd);
        return false;
    }
    while ((entry = readdir(dir)) != NULL) {
        if (fnmatch("kula.*.log", entry->d_name, 0) == 0) has_segments = true;
        if (loaded != NULL && !strcmp(entry->d_name, loaded)) continue;
        if (!is_redis_file(entry->d_name) || lines++ >= LINES_MAX) continue;
        log_line(LOG_LEVEL_WARNING,
                 "Ignoring Redis data file '%s/%s': only a new single node "
                 "loads dump.rdb, and Kula does not read AOF files. To bring "
                 "in keys, use kula-ctl import",
                 name, entry->d_name);
    }
    (void)closedir(dir);
    return has_segments;
}
