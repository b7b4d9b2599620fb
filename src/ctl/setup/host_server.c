#include "ctl/setup/host_server.h"

#include "system/os/process/child.h"
#include "system/server/config_file.h"

#include <fcntl.h>
#include <limits.h>
#include <sys/mman.h>
#include <unistd.h>

/* Exit code 1 is for an address that is not up yet, which may pass. */
enum { EXIT_BAD_CONFIG = 2, MESSAGES_MAX = 4096 };

const char *
host_server_program(char *out, size_t room)
{
    static const char name[] = "kula-server";
    ssize_t size = readlink("/proc/self/exe", out, room - sizeof(name));
    char *slash;

    out[size > 0 ? size : 0] = '\0';
    slash = strrchr(out, '/');
    if (slash != NULL) {
        memcpy(slash + 1, name, sizeof(name));
        if (access(out, X_OK) == 0) return out;
    }
    return memcpy(out, name, sizeof(name));
}

static bool
is_refused(int input, int output, const char *dir)
{
    char program[PATH_MAX];
    const char *args[] = {"kula-server",    "-", "--dir", dir,
                          "--check-config", NULL};
    const struct child server = {
        .program = host_server_program(program, sizeof(program)),
        .args = args,
        .fds = {input, output, output}};

    return child_run(&server) == EXIT_BAD_CONFIG;
}

bool
host_server_accepts(struct bytes config, const char *dir, struct buf *messages)
{
    int input = memfd_create("config", MFD_CLOEXEC);
    int output = memfd_create("messages", MFD_CLOEXEC);
    bool is_bad =
        input >= 0 && output >= 0 &&
        pwrite(input, config.data, config.size, 0) == (ssize_t)config.size &&
        is_refused(input, output, dir);
    char text[MESSAGES_MAX];
    ssize_t size = is_bad ? pread(output, text, sizeof(text), 0) : 0;

    if (size > 0) buf_must_add(messages, text, (size_t)size);
    if (input >= 0) (void)close(input);
    if (output >= 0) (void)close(output);
    return !is_bad;
}

void
host_server_load(const char *path, struct settings *settings)
{
    struct options options = {.files = &path, .file_count = 1};
    struct buf problems = {0};

    (void)config_file_load_all(settings, &options, NULL, &problems);
    buf_deinit(&problems);
}
