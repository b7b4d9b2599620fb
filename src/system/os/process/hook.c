/*
 * The input is written before the child starts, so a command that never reads
 * it cannot block the server.
 */
#include "system/os/process/hook.h"

#include "system/os/process/child.h"
#include "system/os/process/clock.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

enum { READ_BYTES = 4096, READS_PER_POLL = 64 };

/* This function and the next return 0 or an errno. */
static int
spawn_redirected(pid_t *pid, const char *command, int input, int output)
{
    const char *args[] = {"sh", "-c", command, NULL};
    const struct child shell = {.program = "/bin/sh",
                                .args = args,
                                .fds = {input, output, output},
                                .dir = "/",
                                .is_detached = true};

    return child_start(&shell, pid);
}

static int
spawn_piped(struct hook *hook, const char *command, struct bytes input)
{
    int in[2], out[2], error;

    if (input.size > PIPE_BUF) return E2BIG;
    if (pipe2(in, O_CLOEXEC) < 0) return errno;
    if (write(in[1], input.data, input.size) < 0 || pipe2(out, O_CLOEXEC) < 0) {
        error = errno;
    } else {
        (void)fcntl(out[0], F_SETFL, O_NONBLOCK);
        hook->output_fd = out[0];
        error = spawn_redirected(&hook->pid, command, in[0], out[1]);
        (void)close(out[1]);
        if (error != 0) (void)close(out[0]);
    }
    (void)close(in[0]);
    (void)close(in[1]);
    return error;
}

void
hook_start(struct hook *hook, const char *command, struct bytes input,
           int64_t timeout_ms)
{
    int error;

    ASSERT(hook->pid == 0);
    *hook = (struct hook){.deadline_ms = clock_mono_ms() + timeout_ms};
    error = spawn_piped(hook, command, input);
    if (error == 0) return;
    hook->pid = 0;
    (void)snprintf(hook->result, sizeof(hook->result), "could not start: %s",
                   strerror(error));
}

static void
read_output(struct hook *hook)
{
    char text[HOOK_OUTPUT_BYTES + READ_BYTES];
    uint32_t i;

    for (i = 0; i < READS_PER_POLL; i++) {
        size_t size = hook->output_size;
        ssize_t got = read(hook->output_fd, text + size, READ_BYTES);

        if (got <= 0) return;
        memcpy(text, hook->output, size);
        size += (size_t)got;
        hook->output_size = min_u64(size, HOOK_OUTPUT_BYTES);
        memcpy(hook->output, text + size - hook->output_size,
               hook->output_size);
    }
}

static void
describe_failure(struct hook *hook, int status)
{
    char cause[48] = "timed out and was killed";
    int size = (int)hook->output_size;

    if (WIFEXITED(status)) {
        (void)snprintf(cause, sizeof(cause), "exited with status %d",
                       WEXITSTATUS(status));
    } else if (!hook->has_timed_out) {
        (void)snprintf(cause, sizeof(cause), "was killed by signal %d",
                       WTERMSIG(status));
    }
    while (size > 0 && hook->output[size - 1] == '\n')
        size--;
    (void)snprintf(hook->result, sizeof(hook->result), "%s%s%.*s", cause,
                   size > 0 ? ": " : "", size, hook->output);
}

const char *
hook_poll(struct hook *hook)
{
    int status = 0;
    bool has_ended;

    if (hook->pid == 0) return hook->result;
    has_ended = waitpid(hook->pid, &status, WNOHANG) == hook->pid;
    read_output(hook);
    if (!has_ended) {
        hook->has_timed_out = clock_mono_ms() >= hook->deadline_ms;
        if (hook->has_timed_out) (void)kill(-hook->pid, SIGKILL);
        return NULL;
    }
    (void)close(hook->output_fd);
    hook->pid = 0;
    if (status != 0) describe_failure(hook, status);
    return hook->result;
}

void
hook_deinit(struct hook *hook)
{
    if (hook->pid == 0) return;
    (void)kill(-hook->pid, SIGKILL);
    (void)close(hook->output_fd);
    hook->pid = 0;
}
