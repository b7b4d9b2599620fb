#include "system/server/secret.h"

#include "base/err.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "config/text_file.h"
#include "system/os/disk/small_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>

enum { FILE_BYTES_MAX = 64 * LINK_SECRET_MAX }; /* with final line endings */

static const char TOO_LONG[] = "the secret has more than 1024 bytes";

/* Return NULL on success, or the cause. */
static const char *
read_file(int dir_fd, const char *path, struct buf *secret)
{
    char unused[SMALL_FILE_WHY];
    int err = small_file_load(dir_fd, path, FILE_BYTES_MAX, secret, unused);

    if (err != ERR_OK) return err == ERR_LIMIT ? TOO_LONG : strerror(errno);
    while (secret->used > 0 && (secret->data[secret->used - 1] == '\n' ||
                                secret->data[secret->used - 1] == '\r'))
        secret->used--;
    if (secret->used == 0) return "the file is empty";
    return secret->used > LINK_SECRET_MAX ? TOO_LONG : NULL;
}

static bool
is_pipe(int dir_fd, const char *path)
{
    struct stat status;

    return fstatat(dir_fd, path, &status, 0) == 0 && S_ISFIFO(status.st_mode);
}

static bool
read_secret(const struct settings *settings, int dir_fd, bool skips_pipe,
            struct buf *secret, char why[SECRET_WHY_BYTES])
{
    char *path = settings_text(settings, SETTING_RING_SECRET_FILE);

    why[0] = '\0';
    settings_show(settings, SETTING_RING_SECRET, secret);
    if (secret->used > 0 && path[0] != '\0') {
        (void)snprintf(
            why, SECRET_WHY_BYTES,
            "ring-secret and ring-secret-file are both set; remove one");
    } else if (secret->used > LINK_SECRET_MAX) {
        (void)snprintf(why, SECRET_WHY_BYTES, "ring-secret: %s", TOO_LONG);
    } else if (path[0] != '\0' && !(skips_pipe && is_pipe(dir_fd, path))) {
        const char *cause = read_file(dir_fd, path, secret);

        if (cause != NULL)
            (void)snprintf(why, SECRET_WHY_BYTES,
                           "ring-secret-file '%.300s': %s", path, cause);
    }
    mem_free(path);
    return why[0] == '\0';
}

bool
secret_peek(const struct settings *settings, int dir_fd, struct buf *secret,
            char why[SECRET_WHY_BYTES])
{
    return read_secret(settings, dir_fd, true, secret, why);
}

bool
secret_is_configured(const struct settings *settings)
{
    return !settings_is_default(settings, SETTING_RING_SECRET) ||
           !settings_is_default(settings, SETTING_RING_SECRET_FILE);
}

/* These are not errors, because a secret may be any bytes. */
static void
warn_about_file(const char *path, struct bytes secret)
{
    char buffer[LINK_SECRET_MAX];
    struct bytes normal = text_file_normalize(secret, buffer);
    const char *oddity = text_file_is_wide(secret)
                             ? "UTF-16 text"
                             : text_file_confusable(normal);
    struct stat status;

    /* systemd and Kubernetes give a service its secrets with mode 0440. */
    if (stat(path, &status) == 0 && (status.st_mode & 037) != 0) {
        log_line(LOG_LEVEL_WARNING,
                 "ring-secret-file '%s' can be read by others (mode %03o): "
                 "chmod 600 it",
                 path, (unsigned)(status.st_mode & 0777));
    }
    if (normal.size == 0) oddity = "only blanks or a byte order mark";
    if (oddity != NULL) {
        log_line(LOG_LEVEL_WARNING,
                 "ring-secret-file '%s' appears to contain %s; only nodes "
                 "with the same bytes in their secret can connect",
                 path, oddity);
    } else if (!bytes_equal(normal, secret)) {
        log_line(LOG_LEVEL_NOTICE,
                 "ring-secret-file '%s' has a byte order mark, blanks or CR "
                 "line endings. They are ignored",
                 path);
    }
}

int
secret_load(struct link_ring *link, const struct settings *settings)
{
    char *path = settings_text(settings, SETTING_RING_SECRET_FILE);
    char why[SECRET_WHY_BYTES];
    struct buf secret = {0};
    bool is_ok = read_secret(settings, AT_FDCWD, false, &secret, why);

    if (!is_ok) {
        log_line(LOG_LEVEL_WARNING, "cannot start: %s", why);
    } else if (secret.used > 0) {
        memcpy(link->secret, secret.data, secret.used);
        link->secret_bytes = (uint32_t)secret.used;
        if (path[0] != '\0') warn_about_file(path, buf_bytes(&secret));
    }
    buf_deinit(&secret);
    mem_free(path);
    return is_ok ? ERR_OK : ERR_STATE;
}
