#include "ctl/setup/remote.h"

#include "config/line.h"
#include "system/os/process/child.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

/* Without these, a dead host would hold up the others for minutes. */
#define SSH "ssh -T -o ConnectTimeout=10 -o ServerAliveInterval=15"
#define AS_ROOT                                                                \
    "test \"$(id -u)\" = 0 || exec sudo -n sh -ec \"$0\"; exec sh -ec \"$0\""
/* Without these, kula-ctl uses the host's own ring file and node. */
#define CLEAN_ENVIRONMENT "unset KULA_RING KULA_URL REDISCLI_AUTH; "

enum { OUTPUT_BYTES_MAX = 8 * 1024 * 1024 };

bool
remote_is_destination(const char *word)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyz0123456789"
                                  "ABCDEFGHIJKLMNOPQRSTUVWXYZ.-_:@/%";

    return word[0] != '\0' && word[0] != '-' &&
           word[strspn(word, allowed)] == '\0';
}

void
remote_put_text(struct bytes text, struct buf *out)
{
    text = line_trim(text);
    for (size_t i = 0; i < text.size; i++) {
        unsigned char c = (unsigned char)text.data[i];

        if (c != '\r')
            buf_must_add(out, c < ' ' || c > '~' ? " " : text.data + i, 1);
    }
}

/* A pipe would stay open in an ssh that ControlPersist leaves behind. The seal
 * limits what a host can send. */
static int
open_output(void)
{
    int fd = memfd_create("output", MFD_CLOEXEC | MFD_ALLOW_SEALING);

    if (fd < 0 || (ftruncate(fd, OUTPUT_BYTES_MAX) == 0 &&
                   fcntl(fd, F_ADD_SEALS, F_SEAL_GROW) == 0))
        return fd;
    (void)close(fd);
    return -1;
}

static void
take_output(int fd, struct buf *out)
{
    off_t size = lseek(fd, 0, SEEK_CUR);

    buf_must_reserve(out, size > 0 ? (size_t)size : 1);
    if (size > 0 && pread(fd, out->data + out->used, (size_t)size, 0) == size)
        out->used += (size_t)size;
}

/* Return the exit status, or -1. As in git, a shell reads KULA_SSH. */
static int
run_ssh(const struct remote_call *call, const int fds[3])
{
    const char *program = getenv("KULA_SSH");
    struct buf local = {0}, command = {0};
    struct child shell = {
        .program = "/bin/sh",
        .fds = {fds[0], fds[1], call->shows_errors ? STDERR_FILENO : fds[2]}};
    int status;

    buf_must_printf(&local, "%s \"$@\"%c",
                    program != NULL && program[0] != '\0' ? program : SSH, 0);
    buf_must_printf(&command, "sh -c '%s' '" CLEAN_ENVIRONMENT "%s'%c", AS_ROOT,
                    call->script, 0);
    shell.args = (const char *[]){"sh",         "-c", local.data,
                                  "sh",         "--", call->destination,
                                  command.data, NULL};
    status = child_run(&shell);
    buf_deinit(&local);
    buf_deinit(&command);
    return status;
}

static void
explain(int status, int errors_fd, struct buf *error)
{
    struct buf said = {0};

    take_output(errors_fd, &said);
    remote_put_text(buf_bytes(&said), error);
    if (said.used == 0) buf_must_printf(error, "exit status %d", status);
    if (memmem(said.data, said.used, "sudo", strlen("sudo")) != NULL)
        buf_must_printf(error,
                        " (deploy cannot give sudo a password, because its "
                        "input carries the ring file. Allow sudo without one, "
                        "or set KULA_SSH='ssh -l root')");
    buf_deinit(&said);
}

bool
remote_run(const struct remote_call *call, struct buf *out, struct buf *error)
{
    int fds[3] = {memfd_create("input", MFD_CLOEXEC), open_output(),
                  open_output()};
    struct bytes input = call->input;
    int status = -1;

    ASSERT(remote_is_destination(call->destination));
    ASSERT(strpbrk(call->script, "'\\\n!") == NULL);
    if (fds[0] >= 0 && fds[1] >= 0 && fds[2] >= 0 &&
        (input.size == 0 ||
         pwrite(fds[0], input.data, input.size, 0) == (ssize_t)input.size))
        status = run_ssh(call, fds);
    if (status < 0)
        buf_must_printf(error, "cannot run ssh: %s", strerror(errno));
    if (status > 0) explain(status, fds[2], error);
    take_output(fds[1], out);
    for (size_t i = 0; i < ARRAY_LEN(fds); i++) {
        if (fds[i] >= 0) (void)close(fds[i]);
    }
    return status == 0;
}
