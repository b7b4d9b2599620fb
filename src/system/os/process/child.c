/*
 * Translate struct child into posix_spawn's attributes and file actions.
 */
#include "system/os/process/child.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

static void
detach(posix_spawnattr_t *attributes)
{
    sigset_t signals;

    (void)sigemptyset(&signals);
    (void)posix_spawnattr_setsigmask(attributes, &signals);
    (void)sigfillset(&signals);
    (void)posix_spawnattr_setsigdefault(attributes, &signals);
    (void)posix_spawnattr_setflags(attributes, POSIX_SPAWN_SETPGROUP |
                                                   POSIX_SPAWN_SETSIGMASK |
                                                   POSIX_SPAWN_SETSIGDEF);
}

static int
add_actions(const struct child *child, posix_spawn_file_actions_t *files)
{
    int error = 0;

    if (child->dir != NULL) {
        error = posix_spawn_file_actions_addchdir_np(files, child->dir);
    } else if (child->dir_fd != 0) {
        error = posix_spawn_file_actions_addfchdir_np(files, child->dir_fd);
    }
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO && error == 0; fd++) {
        if (child->fds[fd] == CHILD_DEV_NULL) {
            error = posix_spawn_file_actions_addopen(files, fd, "/dev/null",
                                                     O_RDWR, 0);
        } else {
            error = posix_spawn_file_actions_adddup2(files, child->fds[fd], fd);
        }
    }
    return error;
}

int
child_start(const struct child *child, pid_t *pid)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    int error;

    /* If the caller inherited SIG_IGN, the exit status would be discarded. */
    (void)signal(SIGCHLD, SIG_DFL);
    /* On Linux these only clear the structures. */
    (void)posix_spawnattr_init(&attributes);
    (void)posix_spawn_file_actions_init(&files);
    if (child->is_detached) detach(&attributes);
    error = add_actions(child, &files);
    if (error == 0)
        error = posix_spawnp(pid, child->program, &files, &attributes,
                             (char *const *)(uintptr_t)child->args, environ);
    (void)posix_spawn_file_actions_destroy(&files);
    (void)posix_spawnattr_destroy(&attributes);
    return error;
}

int
child_run(const struct child *child)
{
    pid_t pid = 0;
    int status = 0;

    errno = child_start(child, &pid);
    if (errno != 0) return -1;
    while (waitpid(pid, &status, 0) < 0) {
        if (errno != EINTR) return -1;
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}
