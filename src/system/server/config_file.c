#include "system/server/config_file.h"

#include "base/err.h"
#include "base/memory.h"
#include "system/os/disk/new_file.h"
#include "system/os/disk/small_file.h"
#include "system/server/ring_loader.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* A failure sets errno. */
static int
read_file(const char *path, struct buf *text)
{
    char why[SMALL_FILE_WHY];
    int err = small_file_load(AT_FDCWD, path, CONFIG_FILE_BYTES_MAX, text, why);

    return err == ERR_UNKNOWN ? ERR_SYSTEM : err;
}

static settings_include include_files;

/* Return a copy of `name` that starts at the directory of a reload, if any. */
static char *
locate(const struct config_reread *reread, struct bytes name, bool is_pattern)
{
    const char *directory = reread != NULL ? reread->directory : NULL;
    struct buf path = {0};

    if (directory != NULL && name.size > 0 && name.data[0] != '/') {
        for (; *directory != '\0'; directory++) {
            if (is_pattern && strchr("*?[\\", *directory) != NULL)
                buf_must_add(&path, "\\", 1);
            buf_must_add(&path, directory, 1);
        }
        buf_must_add(&path, "/", 1);
    }
    buf_must_add(&path, name.data, name.size);
    buf_must_add(&path, "", 1);
    return path.data;
}

static bool
can_read_twice(const char *path)
{
    struct stat status;

    return strcmp(path, "-") != 0 &&
           (stat(path, &status) != 0 || S_ISREG(status.st_mode));
}

static uint32_t
load(struct settings *settings, const char *path, uint32_t depth,
     struct config_reread *reread, struct buf *problems)
{
    bool is_stdin = depth == 0 && strcmp(path, "-") == 0;
    const char *name = is_stdin ? "stdin" : path;
    struct buf text = {0};
    uint32_t count = 1;
    int err;

    if (reread != NULL && !can_read_twice(path)) {
        reread->has_met_pipe = true;
        reread->is_pipe_first |= problems->used == 0;
        buf_must_printf(problems, "%s: not a regular file\n", name);
        return 1;
    }
    err = is_stdin ? small_file_read(STDIN_FILENO, CONFIG_FILE_BYTES_MAX, &text)
                   : read_file(path, &text);
    if (err == ERR_OK && depth == SETTINGS_RING_FILE) {
        struct authority *authority =
            ring_loader_load(settings, name, buf_bytes(&text), problems);

        count = authority == NULL;
        authority_free(authority);
    } else if (err == ERR_OK) {
        count = settings_load(settings, name, buf_bytes(&text), depth,
                              include_files, reread, problems);
    } else {
        buf_must_printf(problems, "%s: can't be read: %s\n", name,
                        strerror(errno));
    }
    buf_deinit(&text);
    return count;
}

/* A pattern may match nothing; a plain name must be there. */
static uint32_t
include_files(void *context, struct bytes pattern, struct settings *settings,
              struct buf *problems, uint32_t depth)
{
    char *name = mem_must_text(pattern.data, pattern.size);
    bool is_pattern =
        depth != SETTINGS_RING_FILE && strpbrk(name, "*?[") != NULL;
    char *path = locate(context, pattern, is_pattern);
    uint32_t count = 0;
    glob_t found;
    size_t i;

    mem_free(name);
    if (!is_pattern) {
        count = load(settings, path, depth, context, problems);
    } else if (glob(path, 0, NULL, &found) == 0) {
        for (i = 0; i < found.gl_pathc; i++) {
            count +=
                load(settings, found.gl_pathv[i], depth, context, problems);
        }
        globfree(&found);
    }
    mem_free(path);
    return count;
}

static uint32_t
load_arguments(struct settings *settings, const char *const *args,
               uint32_t count, struct config_reread *reread,
               struct buf *problems)
{
    struct buf lines = {0};
    uint32_t found = 1;

    if (settings_from_arguments(args, count, &lines) == ERR_OK) {
        found = settings_load(settings, "command line", buf_bytes(&lines), 0,
                              include_files, reread, problems);
    } else {
        buf_must_printf(problems,
                        "command line: '%s': a directive begins with --\n",
                        args[0]);
    }
    buf_deinit(&lines);
    return found;
}

/* Return true after reporting an argument that was not meant as a file. The
 * next ones are then its values, which may be secret. */
static bool
is_mistaken(const char *name, const char *path, struct buf *problems)
{
    int size = (int)strcspn(name, " =");
    bool has_dash = name[0] == '-' && name[1] != '\0';
    const char *word = name + has_dash;
    int id = settings_find(bytes_of(word, (size_t)size - has_dash));

    if ((id < 0 && !has_dash) || access(path, F_OK) == 0) return false;
    if (id >= 0) {
        buf_must_printf(problems, "command line: '%.*s': write --%s\n", size,
                        name, settings_name((enum setting)id));
    } else {
        buf_must_printf(problems,
                        "command line: '%.2s': no such option; write FILE or "
                        "--DIRECTIVE VALUE, as in --port 7000\n",
                        name);
    }
    return true;
}

uint32_t
config_file_load_all(struct settings *settings, const struct options *options,
                     struct config_reread *reread, struct buf *problems)
{
    uint32_t count = 0, i;

    for (i = 0; i < options->file_count; i++) {
        const char *name = options->files[i];
        char *path = locate(strcmp(name, "-") != 0 ? reread : NULL,
                            bytes_str(name), false);
        bool is_file = !is_mistaken(name, path, problems);

        count += is_file ? load(settings, path, 0, reread, problems) : 1;
        mem_free(path);
        if (!is_file) break;
    }
    if (options->directive_count > 0) {
        count += load_arguments(settings, options->directives,
                                options->directive_count, reread, problems);
    }
    return count;
}

static const char *
error_text(int code)
{
    switch (code) {
    case EACCES: return "Rewriting config file: Permission denied";
    case EPERM: return "Rewriting config file: Operation not permitted";
    case EROFS: return "Rewriting config file: Read-only file system";
    case ENOSPC: return "Rewriting config file: No space left on device";
    case EDQUOT: return "Rewriting config file: Disk quota exceeded";
    case ENOENT: return "Rewriting config file: No such file or directory";
    case EFBIG: return "Rewriting config file: File too large";
    case ENOMEM: return "Rewriting config file: Cannot allocate memory";
    default: return "Rewriting config file: Input/output error";
    }
}

/* Keeps the mode, and the owner where the system lets us. */
static bool
write_new(int fd, const char *path, struct bytes text)
{
    struct stat old;
    mode_t mode = 0644;

    if (stat(path, &old) == 0) {
        mode = old.st_mode & 07777;
        if (fchown(fd, old.st_uid, old.st_gid) != 0) mode &= 0777;
    }
    return fchmod(fd, mode) == 0 && new_file_fill(fd, text);
}

int
config_file_replace(const char *path, struct bytes text)
{
    char real[PATH_MAX], temporary[PATH_MAX];
    bool is_replaced;
    int fd, saved_errno;

    if (realpath(path, real) != NULL) path = real;
    fd = new_file_create_beside(path, temporary);
    if (fd < 0) return ERR_SYSTEM;
    is_replaced = write_new(fd, path, text) &&
                  new_file_publish(AT_FDCWD, temporary, path);
    saved_errno = errno;
    (void)close(fd);
    if (!is_replaced) (void)unlink(temporary);
    errno = saved_errno;
    return is_replaced ? ERR_OK : ERR_SYSTEM;
}

const char *
config_file_rewrite(const struct settings *settings, const char *path)
{
    struct buf old = {0}, text = {0};
    const char *failed = NULL;
    char *real;

    if (path == NULL || strcmp(path, "-") == 0) {
        return "The server is running without a config file";
    }
    /* One that was removed meanwhile is made anew. */
    real = realpath(path, NULL);
    if (real != NULL && read_file(real, &old) != ERR_OK) {
        failed = error_text(errno);
    } else {
        settings_rewrite(settings, buf_bytes(&old), &text);
        if (config_file_replace(path, buf_bytes(&text)) != ERR_OK) {
            failed = error_text(errno);
        }
    }
    free(real);
    buf_deinit(&old);
    buf_deinit(&text);
    return failed;
}
