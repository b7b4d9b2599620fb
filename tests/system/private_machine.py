"""Namespaces in which a container runtime can act as if it owned the machine.

They have their own network, processes, mounts and control groups, and an empty
/run and /var/lib. So a runtime finds none of the host's, its firewall stays
inside, and everything that it starts ends with process 1. No route leads out.
"""

import contextlib
import ctypes
import os
import subprocess
from pathlib import Path

from debian_root import ENVIRONMENT, TIMEOUT
from harness import run, wait_for

ADDRESS = "192.0.2.1"
CGROUPS = Path("/sys/fs/cgroup")
IS_CGROUP2 = (CGROUPS / "cgroup.controllers").exists()
SET_UP = f"""
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /dev/shm
for name in lib log cache; do mkdir $name; mount --bind $name /var/$name; done
for name in kernel vm; do mount --bind -r /proc/sys/$name /proc/sys/$name; done
groups=$(grep ' /sys/fs/cgroup' /proc/mounts)
umount --lazy /sys
mount -t sysfs sysfs /sys
echo "$groups" | while read -r source target kind options _; do
    mkdir -p "$target"
    mount -t "$kind" -o "$options,rw" "$source" "$target"
done
mount --make-rshared /
ip link set lo up
ip link add host type bridge
ip address add {ADDRESS}/24 dev host
ip link set host up
echo ready
exec catatonit -- cat
"""


def parent_cgroups():
    """Return the group to nest in, for each hierarchy. In version 2, a group
    that has processes cannot give limits to its children."""
    if IS_CGROUP2:
        return [CGROUPS]
    rows = (line.split(":", 2) for line in
            Path("/proc/self/cgroup").read_text().splitlines())
    groups = (CGROUPS / (name.removeprefix("name=") or "unified") / path[1:]
              for _, name, path in rows)
    return [group for group in groups if group.exists()]


def remove_abandoned_groups(parent):
    """A killed test leaves its groups. The kernel keeps any that is in use."""
    for group in parent.glob("kula-test-*"):
        if not Path("/proc", group.name.split("-")[2]).exists():
            run("find", group, "-type", "d", "-delete")


def join_network(file):
    assert ctypes.CDLL(None).setns(file.fileno(), 0) == 0


class Machine:
    def __init__(self, root):
        self.root = root
        self.env = {**ENVIRONMENT, "PATH": os.environ["PATH"],
                    "HOME": str(root)}
        self.groups = [group / f"kula-test-{os.getpid()}-{root.name}"
                       for group in parent_cgroups()]
        self.leaves = self.groups
        self.daemons = []

    def __enter__(self):
        for group in self.groups:
            remove_abandoned_groups(group.parent)
            group.mkdir()
            for name in "cpuset.cpus", "cpuset.mems":
                if (group / name).exists() and (group.parent / name).exists():
                    (group / name).write_text((group.parent / name).read_text())
            # Otherwise the whole group has the weight of a single process.
            if (group / "cpu.shares").exists():
                (group / "cpu.shares").write_text(str(1024 * os.cpu_count()))
        self.holder = subprocess.Popen(
            self._in_groups("unshare", "--net", "--mount", "--cgroup", "--uts",
                            "--ipc", "--pid", "--kill-child", "--mount-proc",
                            "sh", "-ec", SET_UP),
            cwd=self.root, env=self.env, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE)
        if self.holder.stdout.readline() != b"ready\n":
            self.__exit__()
            raise AssertionError("cannot set up the namespaces")
        self.pid = int(run("pgrep", "-P", self.holder.pid).stdout)
        if IS_CGROUP2:
            self._move_to_leaf(*self.groups)
        return self

    def _move_to_leaf(self, group):
        self.leaves = [group / "init"]
        (group / "init").mkdir()
        while pids := (group / "cgroup.procs").read_text().split():
            (group / "init/cgroup.procs").write_text(pids[0])

    def __exit__(self, *_):
        self.holder.communicate()
        for daemon in self.daemons:
            daemon.wait()
        for group in self.groups:
            wait_for(lambda: run("find", group, "-type", "d",
                                 "-delete").returncode == 0)
        run("rm", "-rf", "--one-file-system", self.root / "lib")

    def _in_groups(self, *command):
        moves = "".join(f"echo $$ >'{group}/cgroup.procs'; "
                        for group in self.leaves)
        return ["sh", "-ec", moves + 'exec "$@"', "sh", *map(str, command)]

    def _inside(self, command, online=False):
        return self._in_groups(
            "nsenter", "--target", self.pid, "--mount", "--cgroup", "--uts",
            "--ipc", "--pid", *([] if online else ["--net"]),
            "env", "--chdir", self.root, *command)

    def attempt(self, *command, online=False, **options):
        """Run a program. If `online`, it has the host's network."""
        return run(*self._inside(command, online), env=self.env,
                   **{"timeout": TIMEOUT, **options})

    def run(self, *command, **options):
        """The same, but require success and return the output."""
        result = self.attempt(*command, **options)
        assert result.returncode == 0, result.stdout + result.stderr
        return result.stdout

    def spawn(self, *command):
        with (self.root / f"{command[0]}.log").open("a") as log:
            self.daemons.append(subprocess.Popen(
                self._inside(command), env=self.env, stdin=subprocess.DEVNULL,
                stdout=log, stderr=log))

    @contextlib.contextmanager
    def network(self):
        """Put this thread, and what it starts, into the machine's network."""
        with open("/proc/thread-self/ns/net") as outer, \
                open(f"/proc/{self.pid}/ns/net") as inner:
            join_network(inner)
            try:
                yield
            finally:
                join_network(outer)
