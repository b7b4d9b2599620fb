#include "system/server/acl_file.h"

#include "base/err.h"
#include "base/memory.h"
#include "redis/command/acl/user_file.h"
#include "system/os/disk/small_file.h"
#include "system/server/config_file.h"

#include <errno.h>

const char *
acl_file_read(const struct settings *settings, int dir_fd, struct buf *text)
{
    char *path = settings_text(settings, SETTING_ACLFILE), why[SMALL_FILE_WHY];
    int err = small_file_load(dir_fd, path, USER_FILE_BYTES_MAX, text, why);
    int code = err == ERR_LIMIT ? EFBIG : errno;

    mem_free(path);
    return err == ERR_OK ? NULL : strerror(code);
}

const char *
acl_file_write(const struct settings *settings, struct bytes text)
{
    char *path = settings_text(settings, SETTING_ACLFILE);
    const char *error =
        config_file_replace(path, text) == ERR_OK ? NULL : strerror(errno);

    mem_free(path);
    return error;
}

uint32_t
acl_file_load(const struct settings *settings, const struct settings *lines,
              int dir_fd, struct user_list *users, struct buf *problems)
{
    struct buf text = {0};
    const char *error, *place;
    struct bytes line;
    size_t cursor = 0;
    uint32_t count = 1;

    if (settings_text_is(settings, SETTING_ACLFILE, BYTES_LIT("")))
        return user_file_read_directives(lines, users, problems);
    error = settings_next_user(lines, &cursor, &place, &line)
                ? "cannot be combined with `user` lines; move them to the file"
                : acl_file_read(settings, dir_fd, &text);
    if (error == NULL) {
        count = user_file_read(settings, buf_bytes(&text), users, problems);
    } else {
        buf_must_printf(problems, "aclfile '");
        settings_show(settings, SETTING_ACLFILE, problems);
        buf_must_printf(problems, "': %s\n", error);
    }
    buf_deinit(&text);
    return count;
}
