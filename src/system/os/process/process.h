/*
 * process.h - what the server asks of the system about and for itself: limits,
 * memory, the background, its supervisor. Linux.
 */
#ifndef SYSTEM_OS_PROCESS_PROCESS_H
#define SYSTEM_OS_PROCESS_PROCESS_H

#include "base/base.h"

struct process_use {
    uint64_t rss_bytes;
    uint64_t file_bytes; /* of these, what files hold: the program, the log */
    uint64_t user_us, sys_us;
};

/*
 * Call first in main(). Opens /dev/null on closed standard descriptors, so that
 * messages cannot end up in a data file or socket. Ignores SIGXFSZ, so that a
 * write beyond `ulimit -f` fails with EFBIG and can be reported.
 */
WARN_UNUSED int process_init(void);

/* Resident memory and CPU time so far. For one thread, after daemonizing. */
void process_use(struct process_use *use);
/* Return how long this thread has waited for a core so far, or 0 if the kernel
 * does not say. */
uint64_t process_thread_queued_us(void);
/* The least of RAM, this control group's limit, RLIMIT_AS, RLIMIT_DATA and,
 * under strict overcommit, CommitLimit. */
uint64_t process_memory_limit(void);
/* Return the resident memory that surely fits the last three, beside the stacks
 * and `file_bytes` of mapped files. UINT64_MAX: there is no such limit. */
uint64_t process_memory_mappable(uint32_t workers, uint64_t file_bytes);
uint64_t process_memory_total(void);          /* RAM */
uint32_t process_core_count(void);            /* by affinity and CPU quota */
void process_os_name(char *out, size_t room); /* "Linux 6.1.0 x86_64" */
/* Return a hash of the kernel's boot id, or 0 if it is unknown. */
uint64_t process_boot_id(void);
/* Fills `out` from the kernel's generator; aborts if there is none. */
void process_random(void *out, size_t size);

/* Raises the limit of open descriptors to `want` or as near as it gets;
 * returns the limit then. */
uint64_t process_raise_files(uint64_t want);
WARN_UNUSED int process_oom_score(int64_t score, bool is_relative);
/* As it was before the first of these. */
WARN_UNUSED int process_reset_oom_score(void);
/* Leave all memory out of core dumps, also of those that go to a program. */
WARN_UNUSED int process_hide_memory(void);
WARN_UNUSED int process_disable_thp(void);

/*
 * Into the background. The parent stays until the child reports, then exits
 * with its status, so `kula-server --daemonize yes && ...` means something.
 * The parent reports a child that is killed or stopped before that.
 * Returns in the child alone: the descriptor to report to, or ERR_SYSTEM in
 * the parent.
 */
int process_daemonize(void);
/* Standard input, output and error lead nowhere from now on. */
void process_leave_terminal(void);
/* Lets the parent exit with 0. */
void process_daemon_ready(int report_fd);
WARN_UNUSED int process_write_pid_file(const char *path);

/* True if a service manager listens (NOTIFY_SOCKET). */
bool process_is_supervised_by_systemd(void);
/* Tells it: "READY=1\nSTATUS=..."; silently nothing if there is none. */
void process_notify(const char *state);
/* Upstart's way: the process stops itself until it is continued. */
bool process_is_supervised_by_upstart(void);
void process_upstart_stop(void);

#endif
