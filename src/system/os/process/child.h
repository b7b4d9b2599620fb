/*
 * child.h - start another program, for the server and for kula-ctl.
 *
 * It uses posix_spawn, which does not copy page tables. So a start is cheap
 * however much memory the caller holds.
 */
#ifndef SYSTEM_OS_PROCESS_CHILD_H
#define SYSTEM_OS_PROCESS_CHILD_H

#include "base/base.h"

#include <sys/types.h>

enum { CHILD_DEV_NULL = -1 };

struct child {
    const char *program;     /* a path, or a name to look up in PATH */
    const char *const *args; /* starts with its name, and ends with NULL */
    int fds[3];              /* its standard input, output and error */
    const char *dir;         /* its working directory; NULL: see dir_fd */
    int dir_fd;              /* likewise; 0: the caller's */
    bool is_detached; /* has its own process group, and default signals */
};

/* Return 0 or an errno. The caller waits for the process. */
int child_start(const struct child *child, pid_t *pid);
/* Start it and wait. Return its exit status, 128 plus the signal that killed
 * it, or -1 with errno. */
int child_run(const struct child *child);

#endif
