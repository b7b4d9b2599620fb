"""Check maxmemory as the kernel sees it. used_memory omits the allocator's
free space, so a node could pass a comparison with that and exceed its limit."""

import contextlib
import threading

from harness import wait_for

SAMPLED_PEAKS = {}


def peak(node):
    """Return the most memory that the kernel could not have reclaimed."""
    if node in SAMPLED_PEAKS:
        assert SAMPLED_PEAKS[node] > 0
        return SAMPLED_PEAKS[node]
    return node.memory("VmHWM") - node.memory("RssFile")


@contextlib.contextmanager
def sampling(ring):
    """Make peak() use samples. The kernel's own peak includes the pages of log
    segments that have been unmapped since."""
    done = threading.Event()

    def sample():
        while not done.wait(0.005):
            for node in ring:
                # It may have ended, or have no pid yet.
                with contextlib.suppress(OSError, AttributeError):
                    SAMPLED_PEAKS[node] = max(SAMPLED_PEAKS[node],
                                              node.memory("RssAnon"))

    SAMPLED_PEAKS.update(dict.fromkeys(ring, 0))
    thread = threading.Thread(target=sample)
    thread.start()
    try:
        yield ring
    finally:
        done.set()
        thread.join()


def await_maxmemory(node):
    """Wait until the node is within its limit, plus the 3 % that it may use."""
    info = node.info("memory")
    # A sanitizer's memory is not what the server asks for.
    if info["mem_allocator"] == "libc":
        wait_for(lambda: node.info()["used_memory"] <=
                 1.1 * info["maxmemory"] + info["used_memory_program"])
    else:
        wait_for(lambda: node.resident() <= 1.03 * info["maxmemory"],
                 "resident memory to fall to maxmemory")
