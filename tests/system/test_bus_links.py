"""A forwarded command runs on the worker that has its link."""

import contextlib
import re
import socket
from pathlib import Path

from harness import wait_for


def find_epoll(node, link):
    """Return the node's epoll descriptor that watches its end of `link`."""
    process = Path(f"/proc/{node.process.pid}")
    host, port = link.getsockname()
    caller = f"{socket.inet_aton(host)[::-1].hex()}:{port:04x}".upper()
    rows = map(str.split, (process / "net/tcp").read_text().splitlines())
    inodes = [int(row[9]) for row in rows if row[2] == caller]
    for path in process.glob("fdinfo/*"):
        with contextlib.suppress(OSError):
            watched = re.findall(r"^tfd:.* ino:(\w+)", path.read_text(), re.M)
            if any(int(inode, 16) in inodes for inode in watched):
                return path.name
    return None


def test_each_hosts_links_reach_both_workers(start_node):
    node = start_node("--io-threads", 2)
    workers = {"127.0.0.2": set(), "127.0.0.3": set()}
    with contextlib.ExitStack() as stack:
        # If only the totals counted, each of these hosts would get one worker.
        for host in [*workers] * 2:
            link = stack.enter_context(socket.create_connection(
                ("127.0.0.1", node.bus_port), source_address=(host, 0)))
            workers[host].add(wait_for(lambda: find_epoll(node, link)))
    assert [len(used) for used in workers.values()] == [2, 2]
