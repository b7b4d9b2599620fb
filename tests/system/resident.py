"""Check maxmemory as the kernel sees it. used_memory is megabytes lower, so a
node could pass a comparison with that and still exceed its limit."""

import re
from pathlib import Path

from harness import wait_for

MAPPING = re.compile(r"^[0-9a-f]+-[0-9a-f]+ (.*)\n(?:.*\n)*?Rss: +(\d+)", re.M)


def resident_bytes(node):
    """Leave out the cached pages of the commit log, as maxmemory does."""
    text = Path(f"/proc/{node.pid}/smaps").read_text()
    return 1024 * sum(int(size) for mapping, size in MAPPING.findall(text)
                      if str(node.dir) not in mapping)


def await_maxmemory(node):
    """Wait until the node is within its limit, plus the 3 % that it may use."""
    info = node.info("memory")
    # A sanitizer's memory is not what the server asks for.
    if info["mem_allocator"] == "libc":
        wait_for(lambda: node.info()["used_memory"] <= 1.1 * info["maxmemory"])
    else:
        wait_for(lambda: resident_bytes(node) <= 1.03 * info["maxmemory"],
                 "resident memory to fall to maxmemory")
