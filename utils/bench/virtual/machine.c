#include "machine.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { STUCK_SECONDS = 20 };

struct machine *
machine_open(const char *path)
{
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    void *memory = MAP_FAILED;

    if (fd < 0) return NULL;
    if (ftruncate(fd, sizeof(struct machine)) == 0)
        memory = mmap(NULL, sizeof(struct machine), PROT_READ | PROT_WRITE,
                      MAP_SHARED, fd, 0);
    (void)close(fd);
    return memory == MAP_FAILED ? NULL : memory;
}

bool
machine_init(struct machine *machine, int server_count, bool has_fixed_costs)
{
    struct timespec wall, monotonic;

    if (server_count < 1 || server_count >= MACHINE_CORES) return false;
    machine->server_count = server_count;
    machine->has_fixed_costs = has_fixed_costs;
    (void)clock_gettime(CLOCK_REALTIME, &wall);
    (void)clock_gettime(CLOCK_MONOTONIC, &monotonic);
    machine->wall_offset = (int64_t)(wall.tv_sec - monotonic.tv_sec) * SECOND;
    return true;
}

static bool
await_turn(struct machine *machine, int core)
{
    const struct timespec patience = {STUCK_SECONDS, 0};
    _Atomic int *may_run = &machine->cores[core].may_run;

    while (!atomic_exchange(may_run, 0)) {
        uint64_t switches = machine->switches;

        if (syscall(SYS_futex, may_run, FUTEX_WAIT, 0,
                    core == MACHINE_CLIENT ? &patience : NULL) != 0 &&
            errno == ETIMEDOUT && machine->switches == switches)
            return false;
    }
    return true;
}

void
machine_join(struct machine *machine, int core)
{
    assert(core != MACHINE_CLIENT && core <= machine->server_count);
    machine->joined_count++;
    (void)await_turn(machine, core);
}

bool
machine_is_complete(const struct machine *machine)
{
    return machine->joined_count == machine->server_count;
}

void
machine_wake(struct machine *machine, int core, int64_t at)
{
    machine->cores[core].wake_at = MIN(machine->cores[core].wake_at, at);
}

void
machine_wake_servers(struct machine *machine, int64_t at)
{
    for (int core = 1; core <= machine->server_count; core++)
        machine_wake(machine, core, at);
}

static int64_t
next_turn(const struct core *core)
{
    return MAX(core->clock, core->wake_at);
}

/* Nothing that a core sends arrives within NETWORK_DELAY. So the running core
 * may get that far ahead, and the client that far behind. Both save switches.
 */
static int
choose_core(const struct machine *machine, int running)
{
    int64_t earliest = machine->cores[MACHINE_CLIENT].wake_at + NETWORK_DELAY;
    int chosen = MACHINE_CLIENT;

    if (running != MACHINE_CLIENT &&
        next_turn(&machine->cores[running]) < earliest) {
        earliest = next_turn(&machine->cores[running]) - NETWORK_DELAY;
        chosen = running;
    }
    for (int core = 1; core <= machine->server_count; core++) {
        if (next_turn(&machine->cores[core]) >= earliest) continue;
        earliest = next_turn(&machine->cores[core]);
        chosen = core;
    }
    return chosen;
}

bool
machine_wait(struct machine *machine, int core, int64_t until)
{
    struct core *own = &machine->cores[core];
    int next;

    own->wake_at = until;
    next = choose_core(machine, core);
    if (next != core) {
        machine->switches++;
        machine->cores[next].may_run = 1;
        (void)syscall(SYS_futex, &machine->cores[next].may_run, FUTEX_WAKE, 1);
        if (!await_turn(machine, core)) return false;
    }
    own->clock = next_turn(own);
    return true;
}

bool
machine_pass(struct machine *machine, int64_t duration)
{
    int64_t latest = 0;

    assert(machine_is_complete(machine));
    for (int core = 0; core <= machine->server_count; core++)
        latest = MAX(latest, machine->cores[core].clock);
    /* The servers start together, however long each took to join. */
    if (machine->switches == 0) {
        for (int core = 1; core <= machine->server_count; core++)
            machine->cores[core].clock = roundup(latest, SECOND);
        latest = roundup(latest, SECOND);
    }
    machine_wake_servers(machine, latest);
    return machine_wait(machine, MACHINE_CLIENT, latest + duration);
}

bool
machine_measure(struct machine *machine, bool is_on)
{
    /* Followers still work after the last reply. */
    if (!machine_pass(machine, MILLISECOND)) return false;
    if (is_on) {
        machine->packets = 0;
        for (int core = 1; core <= machine->server_count; core++)
            machine->cores[core].busy = 0;
    }
    machine->is_measuring = is_on;
    return machine_pass(machine, 0);
}

int64_t
machine_packets(const struct machine *machine)
{
    return machine->packets;
}

int64_t
machine_busy(const struct machine *machine, int core)
{
    return machine->cores[core].busy;
}
