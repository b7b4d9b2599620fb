"""Reserve loopback ports for test servers.

Ports come from below the kernel's ephemeral range, or from
KULA_TEST_PORTS=FIRST-LAST. Each has its bus port free as well. A reservation
keeps concurrent tests off a port while its server starts or restarts."""

import collections
import os
import random
import socket

BUS_ABOVE = 10000
FIRST, LAST = map(int, os.environ.get("KULA_TEST_PORTS",
                                      "13000-19999").split("-"))
# Abstract Unix sockets, which vanish with the process. The oldest lapse.
reservations = collections.deque()
MAX_RESERVATIONS = 64
dice = random.Random()


def is_free(port):
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def reserve(port):
    lock = socket.socket(socket.AF_UNIX)
    try:
        lock.bind(f"\0kula-test-port-{port}")
    except OSError:
        lock.close()
        return False
    reservations.append(lock)
    if len(reservations) > MAX_RESERVATIONS:
        reservations.popleft().close()
    return True


def free_port(count=1):
    """Reserve `count` consecutive ports and return the first."""
    for _ in range(10000):
        first = dice.randint(FIRST, LAST - count + 1)
        if all(reserve(port) and is_free(port) and is_free(port + BUS_ABOVE)
               for port in range(first, first + count)):
            return first
    raise OSError(f"no free port between {FIRST} and {LAST}")
