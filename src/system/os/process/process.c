#include "system/os/process/process.h"

#include "base/err.h"
#include "base/hash.h"
#include "base/log_line.h"
#include "system/os/disk/log_file.h"
#include "system/os/disk/small_file.h"
#include "system/os/process/cgroup.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <unistd.h>

enum { FILE_ROOM = 4096 };

static int
write_small(const char *path, const char *text)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    bool is_ok;

    if (fd < 0) return ERR_SYSTEM;
    is_ok = write(fd, text, strlen(text)) == (ssize_t)strlen(text);
    return close(fd) == 0 && is_ok ? ERR_OK : ERR_SYSTEM;
}

static uint64_t
time_us(struct timeval time)
{
    return (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_usec;
}

/* Opening the file costs more than reading it. */
static bool
read_statm(char text[FILE_ROOM])
{
    static int fd = -1;
    ssize_t size;

    if (fd < 0) fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
    size = fd >= 0 ? pread(fd, text, FILE_ROOM - 1, 0) : 0;
    if (size > 0) text[size] = '\0';
    return size > 0;
}

void
process_use(struct process_use *use)
{
    struct rusage usage;
    char text[FILE_ROOM];
    unsigned long long total, resident, shared;

    memset(use, 0, sizeof(*use));
    if (getrusage(RUSAGE_SELF, &usage) == 0) {
        use->user_us = time_us(usage.ru_utime);
        use->sys_us = time_us(usage.ru_stime);
    }
    if (read_statm(text) &&
        sscanf(text, "%llu %llu %llu", &total, &resident, &shared) == 3) {
        use->rss_bytes = resident * (uint64_t)sysconf(_SC_PAGESIZE);
        use->file_bytes = shared * (uint64_t)sysconf(_SC_PAGESIZE);
    }
}

uint64_t
process_thread_queued_us(void)
{
    char text[64];

    if (!small_file_peek("/proc/thread-self/schedstat", text, sizeof(text)))
        return 0;
    return strtoull(text + strcspn(text, " "), NULL, 10) / 1000;
}

uint64_t
process_memory_total(void)
{
    long pages = sysconf(_SC_PHYS_PAGES), size = sysconf(_SC_PAGESIZE);

    return pages > 0 && size > 0 ? (uint64_t)pages * (uint64_t)size : 0;
}

static struct cgroup_limits
own_cgroup(void)
{
    return cgroup_read("/proc/self/cgroup", "/sys/fs/cgroup");
}

static uint64_t
resource_limit(unsigned resource)
{
    struct rlimit limit;

    return getrlimit(resource, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY
               ? limit.rlim_cur
               : UINT64_MAX;
}

/* The kernel enforces CommitLimit only with vm.overcommit_memory=2. */
static uint64_t
commit_limit(void)
{
    static const char field[] = "\nCommitLimit:";
    char text[FILE_ROOM];
    const char *line;
    uint64_t kib;

    if (!small_file_peek("/proc/sys/vm/overcommit_memory", text, FILE_ROOM) ||
        text[0] != '2' || !small_file_peek("/proc/meminfo", text, FILE_ROOM))
        return UINT64_MAX;
    line = strstr(text, field);
    kib = line != NULL ? strtoull(line + strlen(field), NULL, 10) : 0;
    return kib > 0 ? kib * 1024 : UINT64_MAX;
}

static uint64_t
writable_limit(void)
{
    return min_u64(commit_limit(), resource_limit(RLIMIT_DATA));
}

uint64_t
process_memory_limit(void)
{
    return min_u64(min_u64(process_memory_total(), own_cgroup().memory_bytes),
                   min_u64(writable_limit(), resource_limit(RLIMIT_AS)));
}

/* These limits count what is mapped, not what is resident. The slabs and the
 * allocator each keep their largest extent, so the two can take twice the
 * memory in use when the sizes of values change. */
static uint64_t
usable_part(uint64_t limit, uint64_t fixed_bytes)
{
    if (limit == UINT64_MAX) return limit;
    return (limit - min_u64(fixed_bytes, limit / 2)) / 2;
}

uint64_t
process_memory_mappable(uint32_t workers, uint64_t file_bytes)
{
    enum { OTHER_THREADS = 8, STACK_BYTES = 8 << 20 };
    uint64_t stacks = (uint64_t)(workers + OTHER_THREADS) * STACK_BYTES;

    return min_u64(usable_part(writable_limit(), stacks),
                   usable_part(resource_limit(RLIMIT_AS), stacks + file_bytes));
}

uint32_t
process_core_count(void)
{
    cpu_set_t set;
    int count;

    if (sched_getaffinity(0, sizeof(set), &set) != 0) return 1;
    count = CPU_COUNT(&set);
    return count > 0 ? (uint32_t)min_u64((uint64_t)count, own_cgroup().cores)
                     : 1;
}

void
process_os_name(char *out, size_t room)
{
    struct utsname name;

    if (uname(&name) != 0) {
        (void)snprintf(out, room, "unknown");
        return;
    }
    (void)snprintf(out, room, "%s %s %s", name.sysname, name.release,
                   name.machine);
}

uint64_t
process_boot_id(void)
{
    char text[FILE_ROOM];
    uint64_t hash = 0;

    if (!small_file_peek("/proc/sys/kernel/random/boot_id", text, FILE_ROOM))
        return 0;
    for (const char *at = text; *at != '\0'; at++)
        hash = hash_mix(hash, (uint8_t)*at) | 1;
    return hash;
}

void
process_random(void *out, size_t size)
{
    char *at = out;

    while (size > 0) {
        ssize_t got = getrandom(at, size, 0);

        if (got < 0 && errno == EINTR) continue;
        ASSERT(got > 0);
        at += got;
        size -= (size_t)got;
    }
}

uint64_t
process_raise_files(uint64_t want)
{
    struct rlimit limit;
    uint64_t step;

    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return 1024;
    if (limit.rlim_cur >= want) return limit.rlim_cur;
    /* Root may raise the hard limit; others get as far as it goes. */
    for (step = want; step > limit.rlim_cur; step -= min_u64(step, 16)) {
        struct rlimit next = {step, max_u64(step, limit.rlim_max)};

        if (setrlimit(RLIMIT_NOFILE, &next) == 0) return step;
        if (limit.rlim_max < step) step = limit.rlim_max + 16;
    }
    return limit.rlim_cur;
}

/* What this process had when it was first changed; NO_SCORE: it was not. */
enum { NO_SCORE = INT32_MIN };
static _Atomic int32_t oom_base = NO_SCORE;

int
process_oom_score(int64_t score, bool is_relative)
{
    char text[FILE_ROOM];

    if (atomic_load(&oom_base) == NO_SCORE) {
        bool is_read =
            small_file_peek("/proc/self/oom_score_adj", text, FILE_ROOM);

        atomic_store(&oom_base, is_read ? (int32_t)strtol(text, NULL, 10) : 0);
    }
    if (is_relative) score += atomic_load(&oom_base);
    if (score > 1000) score = 1000;
    if (score < -1000) score = -1000;
    (void)snprintf(text, sizeof(text), "%lld", (long long)score);
    return write_small("/proc/self/oom_score_adj", text);
}

int
process_reset_oom_score(void)
{
    if (atomic_load(&oom_base) == NO_SCORE) return ERR_OK;
    return process_oom_score(0, true);
}

int
process_hide_memory(void)
{
    return write_small("/proc/self/coredump_filter", "0");
}

int
process_disable_thp(void)
{
    return prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0) == 0 ? ERR_OK : ERR_SYSTEM;
}

/* Wait for the child's byte or its end. A child that exits with an error has
 * reported the cause itself. */
static NORETURN void
await_child(int fd, pid_t child)
{
    unsigned char status;
    char cause[64] = "stopped";
    ssize_t got;
    int how = 0;

    do {
        got = read(fd, &status, 1);
    } while (got < 0 && errno == EINTR);
    if (got == 1) _exit(status);
    if (waitpid(child, &how, 0) != child) how = 0;
    if (WIFEXITED(how) && WEXITSTATUS(how) != 0) _exit(WEXITSTATUS(how));
    if (WIFSIGNALED(how)) {
        (void)snprintf(cause, sizeof(cause), "was killed by signal %d (%s)",
                       WTERMSIG(how), strsignal(WTERMSIG(how)));
    }
    log_line(LOG_LEVEL_WARNING, "Kula %s before it was ready", cause);
    if (!log_file_is(STDERR_FILENO))
        fprintf(stderr, "Kula %s before it was ready\n", cause);
    _exit(1);
}

int
process_daemonize(void)
{
    int ends[2];
    pid_t child;

    if (pipe2(ends, O_CLOEXEC) < 0) return ERR_SYSTEM;
    child = fork();
    if (child < 0) {
        (void)close(ends[0]);
        (void)close(ends[1]);
        return ERR_SYSTEM;
    }
    if (child > 0) {
        (void)close(ends[1]);
        await_child(ends[0], child);
    }
    (void)close(ends[0]);
    (void)setsid();
    return ends[1];
}

int
process_init(void)
{
    int fd;

    (void)signal(SIGXFSZ, SIG_IGN);
    for (fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        /* open() returns the lowest free descriptor. */
        if (fcntl(fd, F_GETFD) < 0 && open("/dev/null", O_RDWR) != fd)
            return ERR_SYSTEM;
    }
    return ERR_OK;
}

void
process_leave_terminal(void)
{
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);

    if (null < 0) return;
    (void)dup2(null, STDIN_FILENO);
    (void)dup2(null, STDOUT_FILENO);
    (void)dup2(null, STDERR_FILENO);
    if (null > STDERR_FILENO) (void)close(null);
}

void
process_daemon_ready(int report_fd)
{
    unsigned char status = 0;

    if (write(report_fd, &status, 1) < 0) errno = 0; /* the parent was killed */
    (void)close(report_fd);
}

int
process_write_pid_file(const char *path)
{
    char text[32];

    (void)snprintf(text, sizeof(text), "%d\n", (int)getpid());
    return write_small(path, text);
}

bool
process_is_supervised_by_systemd(void)
{
    return getenv("NOTIFY_SOCKET") != NULL;
}

void
process_notify(const char *state)
{
    const char *path = getenv("NOTIFY_SOCKET");
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    size_t size;
    int fd;

    if (path == NULL || (path[0] != '/' && path[0] != '@')) return;
    size = strlen(path);
    if (size < 2 || size >= sizeof(address.sun_path)) return;
    memcpy(address.sun_path, path, size);
    if (path[0] == '@') address.sun_path[0] = '\0'; /* the abstract kind */
    fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return;
    (void)sendto(fd, state, strlen(state), MSG_NOSIGNAL,
                 (const struct sockaddr *)&address,
                 (socklen_t)(offsetof(struct sockaddr_un, sun_path) + size));
    (void)close(fd);
}

bool
process_is_supervised_by_upstart(void)
{
    return getenv("UPSTART_JOB") != NULL;
}

void
process_upstart_stop(void)
{
    (void)unsetenv("UPSTART_JOB");
    (void)raise(SIGSTOP);
}
