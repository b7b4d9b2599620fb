#include "ctl/setup/remote.h"

#include "config/line.h"
#include "ctl/setup/scripts.h"
#include "system/os/process/child.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#define MARK "== kula deploy ==\n"

enum { OUTPUT_BYTES_MAX = 8 * 1024 * 1024, QUOTE_BYTES_MAX = 1000 };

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

/* Return the exit status, or -1. */
static int
run_ssh(const struct remote_call *call, const int fds[3])
{
    const char *args[] = {"sh",
                          "-c",
                          script_remote,
                          "kula-ctl",
                          call->destination,
                          call->script,
                          call->arguments,
                          NULL};
    const struct child shell = {
        .program = "/bin/sh",
        .args = args,
        .fds = {fds[0], fds[1], call->shows_errors ? STDERR_FILENO : fds[2]}};

    return child_run(&shell);
}

static const char *
find(struct bytes text, const char *words)
{
    return memmem(text.data, text.size, words, strlen(words));
}

/* Drop what came before the script's own output. Return false without a mark.
 */
static bool
skip_mark(struct bytes *text)
{
    const char *mark = find(*text, MARK);
    size_t size;

    if (mark == NULL) return false;
    size = (size_t)(mark - text->data) + strlen(MARK);
    *text = bytes_of(text->data + size, text->size - size);
    return true;
}

/* A long banner comes first, and the cause last. */
static void
quote(struct bytes text, struct buf *error)
{
    text = line_trim(text);
    if (text.size > 0 && error->used > 0) buf_must_add(error, " ", 1);
    if (text.size > QUOTE_BYTES_MAX) {
        buf_must_printf(error, "...");
        text =
            bytes_of(text.data + text.size - QUOTE_BYTES_MAX, QUOTE_BYTES_MAX);
    }
    remote_put_text(text, error);
}

/* ssh, the login or sudo has not started the script. */
static void
explain_refusal(const struct remote_call *call, int status,
                struct bytes printed, struct bytes errors, struct buf *error)
{
    if (status == 0) buf_must_printf(error, "the login runs no commands.");
    /* A forced command might echo the input, which is secret. */
    if (call->input.size == 0) quote(printed, error);
    quote(errors, error);
    /* The second wording is that of sudo-rs. */
    if (find(errors, "a password is required") != NULL ||
        find(errors, "interactive authentication is required") != NULL)
        buf_must_printf(error,
                        " (deploy cannot give sudo a password, because its "
                        "input carries the ring file. Allow sudo without one, "
                        "or set KULA_SSH='ssh -l root')");
}

static bool
take_result(const struct remote_call *call, int status, const int fds[3],
            struct buf *out, struct buf *error)
{
    struct buf streams[2] = {0};
    struct bytes printed, errors;
    bool has_started;

    take_output(fds[1], &streams[0]);
    take_output(fds[2], &streams[1]);
    printed = buf_bytes(&streams[0]);
    errors = buf_bytes(&streams[1]);
    has_started = skip_mark(&printed);
    if (has_started) {
        /* The script's standard output is never quoted: it has secrets. */
        buf_must_add(out, printed.data, printed.size);
        (void)skip_mark(&errors);
        if (status != 0) quote(errors, error);
    } else {
        explain_refusal(call, status, printed, errors, error);
    }
    if (status != 0 && error->used == 0)
        buf_must_printf(error, "exit status %d", status);
    buf_deinit(&streams[0]);
    buf_deinit(&streams[1]);
    return has_started && status == 0;
}

bool
remote_run(const struct remote_call *call, struct buf *out, struct buf *error)
{
    int fds[3] = {memfd_create("input", MFD_CLOEXEC), open_output(),
                  open_output()};
    struct bytes input = call->input;
    int status = -1;
    bool is_done;

    ASSERT(remote_is_destination(call->destination));
    ASSERT(error->used == 0);
    buf_must_reserve(out, 1);
    if (fds[0] >= 0 && fds[1] >= 0 && fds[2] >= 0 &&
        (input.size == 0 ||
         pwrite(fds[0], input.data, input.size, 0) == (ssize_t)input.size))
        status = run_ssh(call, fds);
    if (status < 0)
        buf_must_printf(error, "cannot run ssh: %s", strerror(errno));
    is_done = status >= 0 && take_result(call, status, fds, out, error);
    for (size_t i = 0; i < ARRAY_LEN(fds); i++) {
        if (fds[i] >= 0) (void)close(fds[i]);
    }
    return is_done;
}
