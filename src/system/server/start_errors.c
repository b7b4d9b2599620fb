/*
 * The state is global because it belongs to the sink for log lines. It needs no
 * heap, so it can report a lack of memory.
 */
#include "system/server/start_errors.h"

#include "base/err.h"
#include "base/lock.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "system/os/disk/log_file.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { KEPT_LINES = 8, LINE_BYTES = 1024 };

static struct {
    struct lock lock;
    int fd; /* the original standard error; -1 outside the start */
    uint64_t count;
    char lines[KEPT_LINES][LINE_BYTES]; /* a ring buffer */
} kept = {.fd = -1};

static void
keep(const char *text, bool is_logged)
{
    lock_take(&kept.lock);
    if (kept.fd >= 0 && !(is_logged && log_file_is(kept.fd))) {
        (void)snprintf(kept.lines[kept.count++ % KEPT_LINES], LINE_BYTES, "%s",
                       text);
    }
    lock_drop(&kept.lock);
}

void
start_errors_begin(void)
{
    kept.fd = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    log_watch_warnings(keep);
}

void
start_errors_end(bool has_failed)
{
    uint64_t i;

    log_watch_warnings(NULL);
    lock_take(&kept.lock);
    if (kept.fd >= 0) {
        for (i = kept.count - min_u64(kept.count, KEPT_LINES);
             has_failed && i < kept.count; i++)
            (void)dprintf(kept.fd, "%s\n", kept.lines[i % KEPT_LINES]);
        (void)close(kept.fd);
        kept.fd = -1;
    }
    lock_drop(&kept.lock);
}

/* A problem has the form "PLACE 'VALUE': CAUSE", or has no value. */
static void
log_problem(const char *line)
{
    const char *value = strstr(line, " '"), *cause = NULL, *at = value;

    while (at != NULL && (at = strstr(at + 1, "': ")) != NULL)
        cause = at;
    if (cause == NULL) {
        log_line(LOG_LEVEL_WARNING, "cannot start: %s", line);
    } else {
        log_line(LOG_LEVEL_WARNING, "cannot start: %.*s '...%s",
                 (int)(value - line), line, cause);
    }
}

static bool
open_log(const struct settings *settings)
{
    char *dir = settings_text(settings, SETTING_DIR);
    char *path = settings_text(settings, SETTING_LOGFILE);
    const struct log_file_config config = {.path = path};
    bool is_open = path[0] != '\0' &&
                   (path[0] == '/' || dir[0] == '\0' || chdir(dir) == 0) &&
                   log_file_open(&config) == ERR_OK;

    mem_free(path);
    mem_free(dir);
    return is_open;
}

void
start_errors_log_config(const struct settings *settings, struct bytes problems)
{
    char *text, *rest, *line;

    if (!open_log(settings) || log_file_is(STDERR_FILENO)) return;
    rest = text = mem_must_text(problems.data, problems.size);
    while ((line = strtok_r(rest, "\n", &rest)) != NULL)
        log_problem(line);
    mem_free(text);
}
