"""Give one process a wrong time of day. The machine's clock stays as it is."""

import os
import struct
import subprocess

SOURCE = """
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
static volatile int64_t *seconds;
__attribute__((constructor)) static void init(void) {
    int fd = open(getenv("FAKE_CLOCK_FILE"), O_RDONLY);
    seconds = mmap(0, sizeof(*seconds), PROT_READ, MAP_SHARED, fd, 0);
    if (seconds == MAP_FAILED) abort();
    close(fd);
}
int clock_gettime(clockid_t id, struct timespec *now) {
    int result = syscall(SYS_clock_gettime, id, now);
    if (seconds && (id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE))
        now->tv_sec += *seconds;
    return result;
}
time_t time(time_t *out) { /* OpenSSL's clock */
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (out) *out = now.tv_sec;
    return now.tv_sec;
}
"""


class FakeClock:
    """Start a process with env=clock.env, and call set() at any time."""

    def __init__(self, folder, name="clock"):
        library = folder / "fake_clock.so"
        if not library.exists():
            subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o",
                            library], input=SOURCE, text=True, check=True)
        self.path = folder / f"{name}.offset"
        self.path.write_bytes(bytes(8))
        self.env = dict(os.environ, LD_PRELOAD=str(library),
                        FAKE_CLOCK_FILE=str(self.path))

    def set(self, seconds):
        """Put the clock this many seconds ahead of the machine's."""
        with self.path.open("r+b") as file:  # truncating would break the map
            file.write(struct.pack("q", seconds))
