"""Small file systems for the data directories of test nodes."""

import contextlib
import os

import pytest

from harness import run, wait_for

MIB = 1 << 20


@contextlib.contextmanager
def small_disks(nodes, mib):
    """Mount one for each node, which has not started, or skip the test."""
    with contextlib.ExitStack() as stack:
        for node in nodes:
            node.dir.mkdir(exist_ok=True)
            if run("mount", "-t", "tmpfs", "-o", f"size={mib}m", "tmpfs",
                   node.dir).returncode != 0:
                pytest.skip("cannot mount a small file system")
            stack.callback(run, "umount", "--lazy", node.dir)
        yield


def take_space(node, size):
    """Grow another program's file on the node's disk."""
    with open(node.dir / "other", "ab") as file:
        if size > 0:
            os.posix_fallocate(file.fileno(), file.tell(), size)


def leave_free(node, size):
    """Make another program's file leave at most so many bytes of the disk."""
    def take_the_rest():
        disk = os.statvfs(node.dir)
        take_space(node, disk.f_bavail * disk.f_frsize - size)
        return True

    wait_for(take_the_rest, errors=OSError)  # the node may take some first


def status_text(node):
    """Return the output of `kula-ctl status` without its line breaks."""
    return " ".join(node.ctl("status").stdout.split())
