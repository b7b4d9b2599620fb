#include "system/server/backup_child.h"

#include "base/memory.h"
#include "system/os/process/child.h"
#include "system/server/log_setup.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define PROGRAM "kula-ctl"

struct backup_child {
    pid_t pid;
    int fds[BACKUP_CHANNELS];
};

static int
spawn(pid_t *pid, int dir_fd, bool is_functions_only,
      const int fds[BACKUP_CHANNELS])
{
    const char *args[] = {PROGRAM, "backup", ".",
                          is_functions_only ? "--relay-functions" : "--relay",
                          NULL};
    char path[PATH_MAX + sizeof(PROGRAM)] = "";
    const struct child child = {
        .program = path,
        .args = args,
        .fds = {fds[BACKUP_COMMANDS], fds[BACKUP_OUTPUT], CHILD_DEV_NULL},
        .dir_fd = dir_fd,
        .is_detached = true};

    if (readlink("/proc/self/exe", path, PATH_MAX) < 0) return errno;
    memcpy(basename(path), PROGRAM, sizeof(PROGRAM));
    return child_start(&child, pid);
}

static void
close_all(const int fds[BACKUP_CHANNELS])
{
    for (int i = 0; i < BACKUP_CHANNELS; i++) {
        if (fds[i] >= 0) (void)close(fds[i]);
    }
}

int
backup_child_start(void *setup, bool is_functions_only,
                   struct backup_child **out)
{
    struct backup_child child = {0};
    int theirs[BACKUP_CHANNELS], error = 0;

    for (int i = 0; i < BACKUP_CHANNELS; i++) {
        int pair[2];

        if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0) {
            error = errno;
            pair[0] = pair[1] = -1;
        }
        child.fds[i] = pair[0];
        theirs[i] = pair[1];
    }
    if (error == 0)
        error = spawn(&child.pid, ((struct log_setup *)setup)->dir_fd,
                      is_functions_only, theirs);
    close_all(theirs);
    if (error != 0) {
        close_all(child.fds);
        return error;
    }
    *out = mem_must(sizeof(child));
    **out = child;
    return 0;
}

bool
backup_child_read(struct backup_child *child, enum backup_channel channel,
                  struct buf *out)
{
    ssize_t size = recv(child->fds[channel], out->data + out->used,
                        out->room - out->used, MSG_DONTWAIT);

    if (size < 0) return errno == EAGAIN || errno == EINTR;
    out->used += (size_t)size;
    return size > 0;
}

size_t
backup_child_write(struct backup_child *child, struct bytes data)
{
    ssize_t size = send(child->fds[BACKUP_COMMANDS], data.data, data.size,
                        MSG_DONTWAIT | MSG_NOSIGNAL);

    return size > 0 ? (size_t)size : 0;
}

static void *
reap(void *pid)
{
    while (waitpid((pid_t)(intptr_t)pid, NULL, 0) < 0 && errno == EINTR)
        continue;
    return NULL;
}

/* Its exit frees large files, which can take long. */
void
backup_child_stop(struct backup_child *child)
{
    void *pid = (void *)(intptr_t)child->pid;
    pthread_t thread;

    (void)kill(child->pid, SIGKILL);
    close_all(child->fds);
    mem_free(child);
    if (pthread_create(&thread, NULL, reap, pid) == 0) {
        (void)pthread_detach(thread);
    } else {
        (void)reap(pid);
    }
}
