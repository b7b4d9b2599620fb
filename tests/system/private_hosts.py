"""Give a server its own hosts file, through nss_wrapper."""

import ctypes.util

import pytest

from harness import run

# nss_wrapper reloads the file without a lock. Two threads that look up a name
# at that moment corrupt its lists, and the process crashes or hangs.
ONE_AT_A_TIME = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <pthread.h>

int getaddrinfo(const char *host, const char *service,
                const struct addrinfo *hints, struct addrinfo **found) {
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    __typeof__(getaddrinfo) *next = dlsym(RTLD_NEXT, "getaddrinfo");
    int code;

    pthread_mutex_lock(&mutex);
    code = next(host, service, hints, found);
    pthread_mutex_unlock(&mutex);
    return code;
}
"""


def hosts_preload(folder):
    """Return the LD_PRELOAD that makes NSS_WRAPPER_HOSTS work, or skip."""
    library = ctypes.util.find_library("nss_wrapper")
    if not library:
        pytest.skip("nss_wrapper is not installed")
    shim = folder / "one_lookup.so"
    if not shim.exists():
        built = run("cc", "-shared", "-fPIC", "-xc", "-", "-o", shim,
                    input=ONE_AT_A_TIME)
        assert built.returncode == 0, built.stderr
    return f"{shim}:{library}"
