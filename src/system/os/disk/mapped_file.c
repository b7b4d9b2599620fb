#include "system/os/disk/mapped_file.h"

#include <errno.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>

struct copy {
    sigjmp_buf failed;
    uintptr_t to;
    size_t size;
};

/* A signal handler can reach only global state. */
static thread_local struct copy *volatile active_copy;
static struct sigaction previous_action;
static bool (*fault_callback)(void *self, const char *address);
static void *fault_self;

static void
on_bus_error(int number, siginfo_t *info, void *context)
{
    struct copy *copy = active_copy;
    int saved_errno = errno;

    if (info->si_code == BUS_ADRERR) {
        if (copy != NULL && (uintptr_t)info->si_addr - copy->to < copy->size)
            siglongjmp(copy->failed, 1);
        if (fault_callback != NULL &&
            fault_callback(fault_self, info->si_addr)) {
            errno = saved_errno;
            return;
        }
    }
    (void)signal(number, SIG_DFL);
    if (previous_action.sa_flags & SA_SIGINFO)
        previous_action.sa_sigaction(number, info, context);
    (void)raise(number);
}

/* SA_NODEFER leaves the signal mask alone, so sigsetjmp() need not save it,
 * which would cost a system call per copy. */
static void
install_handler(void)
{
    struct sigaction action = {.sa_sigaction = on_bus_error,
                               .sa_flags = SA_SIGINFO | SA_NODEFER};

    (void)sigemptyset(&action.sa_mask);
    (void)sigaction(SIGBUS, &action, &previous_action);
}

void
mapped_file_init(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    (void)pthread_once(&once, install_handler);
}

bool
mapped_file_copy(char *to, struct bytes head, struct bytes body)
{
    struct copy copy;

    copy.to = (uintptr_t)to;
    copy.size = head.size + body.size;
    if (sigsetjmp(copy.failed, 0) != 0) {
        active_copy = NULL;
        return false;
    }
    active_copy = &copy;
    atomic_signal_fence(memory_order_seq_cst);
    if (body.size > 0) memcpy(to + head.size, body.data, body.size);
    atomic_signal_fence(memory_order_seq_cst);
    memcpy(to, head.data, head.size);
    atomic_signal_fence(memory_order_seq_cst);
    active_copy = NULL;
    return true;
}

void
mapped_file_on_fault(bool (*recover)(void *self, const char *address),
                     void *self)
{
    fault_self = self;
    fault_callback = recover;
}
