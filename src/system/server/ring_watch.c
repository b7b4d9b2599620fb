#include "system/server/ring_watch.h"

#include "base/err.h"
#include "base/memory.h"
#include "config/settings.h"
#include "system/os/disk/small_file.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>

enum { POLL_MS = 1000 };

/* Return false for a pipe, whose next read would block. */
static bool
read_digest(const char *path, char digest[RING_FILE_DIGEST_ROOM])
{
    struct buf text = {0}, problems = {0};
    struct ring_file file = {0};
    char why[SMALL_FILE_WHY];
    struct stat status;

    if (stat(path, &status) == 0 && !S_ISREG(status.st_mode)) return false;
    if (small_file_load(AT_FDCWD, path, RING_FILE_BYTES_MAX, &text, why) ==
        ERR_OK)
        (void)ring_file_split(&file, path, buf_bytes(&text), &problems);
    memcpy(digest, file.digest, RING_FILE_DIGEST_ROOM);
    ring_file_deinit(&file);
    buf_deinit(&text);
    buf_deinit(&problems);
    return true;
}

bool
ring_watch_poll(struct ring_watch *watch, const struct settings *settings,
                const char *directory, int64_t now_ms)
{
    char path[PATH_MAX], digest[RING_FILE_DIGEST_ROOM], *name;
    bool is_steady;

    if (now_ms - watch->polled_ms < POLL_MS || ring_file_of(settings) == NULL ||
        settings_int(settings, SETTING_RING_FILE_AUTO_RELOAD) == 0)
        return false;
    watch->polled_ms = now_ms;
    if (!watch->has_begun) ring_file_digest(settings, watch->handled);
    watch->has_begun = true;
    name = settings_text(settings, SETTING_RING_FILE);
    (void)snprintf(path, sizeof(path), "%s%s%s",
                   name[0] != '/' ? directory : "", name[0] != '/' ? "/" : "",
                   name);
    mem_free(name);
    if (!read_digest(path, digest)) return false;
    /* Two reads must agree, because a file may be half written. */
    is_steady = strcmp(digest, watch->polled) == 0;
    memcpy(watch->polled, digest, sizeof(digest));
    if (!is_steady || strcmp(digest, watch->handled) == 0) return false;
    memcpy(watch->handled, digest, sizeof(digest));
    return true;
}
