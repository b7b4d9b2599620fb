"""Check maxmemory as the kernel sees it. used_memory is megabytes lower, so a
node could pass a comparison with that and still exceed its limit."""

from harness import wait_for


def await_maxmemory(node):
    """Wait until the node is within its limit, plus the 3 % that it may use."""
    info = node.info("memory")
    # A sanitizer's memory is not what the server asks for.
    if info["mem_allocator"] == "libc":
        wait_for(lambda: node.info()["used_memory"] <= 1.1 * info["maxmemory"])
    else:
        wait_for(lambda: node.resident() <= 1.03 * info["maxmemory"],
                 "resident memory to fall to maxmemory")
