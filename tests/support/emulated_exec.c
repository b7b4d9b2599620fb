/*
 * Criterion starts its own program again for each case. Under qemu-user that
 * needs a binfmt_misc rule for the whole machine. This library, preloaded into
 * the program, runs it through KULA_EMULATOR instead.
 */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { ARGUMENTS_MAX = 64 };

/* Native children cannot load this library. QEMU_SET_ENV gives it to the
 * others.
 */
__attribute__((constructor)) static void
forget_preload(void)
{
    (void)unsetenv("LD_PRELOAD");
}

int
execve(const char *path, char *const argv[], char *const envp[])
{
    char self[PATH_MAX] = "";
    const char *arguments[ARGUMENTS_MAX] = {getenv("KULA_EMULATOR"), "-0",
                                            argv[0], self};
    size_t count = 4;

    if (arguments[0] == NULL ||
        readlink("/proc/self/exe", self, sizeof(self) - 1) < 0 ||
        (strcmp(path, self) != 0 && strcmp(path, "/proc/self/exe") != 0))
        return (int)syscall(SYS_execve, path, argv, envp);
    while (*++argv != NULL) {
        if (count == ARGUMENTS_MAX - 1) {
            errno = E2BIG;
            return -1;
        }
        arguments[count++] = *argv;
    }
    return (int)syscall(SYS_execve, arguments[0], arguments, envp);
}
