"""Make a minimal Debian system in a folder and run commands in it.

Each command has its own mount and process namespaces, so its mounts and its
daemons end with it. No folder of the host is mounted inside.
"""

import os
import shutil
import subprocess

import pytest

from harness import TOP, run

# Seconds after which an installation or a build counts as a hang.
TIMEOUT = 3000
# The last shell stays as process 1, to reap the daemons of the command.
ENTER = """
mount --bind "$1" "$1"
cd "$1"
mount -t proc proc proc
mount -t sysfs -o ro sysfs sys
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
mount -t tmpfs tmpfs dev/shm
pivot_root . mnt
umount --lazy /mnt
cd "$2"
sh -ec "$3"
exit
"""
# Every configure script reads this file after its arguments. Optimisation takes
# most of a build's time and needs no further package. Without it, gcc gives
# false warnings.
NO_OPTIMISATION = "/usr/local/etc/config.site", "CFLAGS='-O0 -w'\n"
ENVIRONMENT = {
    "PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    "HOME": "/root",
}


def check(*command, **options):
    """Run a program that must succeed, and return its output."""
    result = run(*command, timeout=TIMEOUT, **options)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


class Root:
    def __init__(self, path):
        self.path = path

    def bootstrap(self, suite):
        """Install the essential packages and apt, without package lists."""
        check("unshare", "--mount", "--pid", "--kill-child", "--mount-proc",
              "debootstrap", "--variant=minbase", suite, self.path)
        # An installed Debian has this source, and 12 has clang 22 only there.
        mirror = self.file("/etc/apt/sources.list").read_text().split()[1]
        self.write("/etc/apt/sources.list.d/security.list",
                   f"deb {mirror}-security {suite}-security main\n")
        self.write("/etc/apt/apt.conf.d/90host", check(
            "apt-config", "dump", "--no-empty", "Acquire::http",
            "Acquire::Check-Date", "Acquire::Check-Valid-Until"))
        self.write("/etc/dpkg/dpkg.cfg.d/no-sync", "force-unsafe-io\n")
        self.write("/etc/hosts", "127.0.0.1 localhost\n")
        self.run("apt-get clean; rm -r /var/lib/apt/lists/*")
        return self

    def add_toolchain(self, *parts):
        """Install GCC or Node.js with the host's micromamba."""
        if not shutil.which("micromamba"):
            pytest.skip("needs micromamba")
        check(TOP / "deps/toolchain", "/usr/local", *parts,
              env={**os.environ, "DESTDIR": self.path})
        return self

    def copy(self, path):
        check("cp", "-a", self.path, path)
        return Root(path)

    def remove(self):
        check("rm", "-rf", "--one-file-system", self.path)

    def file(self, name):
        """Return the host's path of a file that is named from the inside."""
        return self.path / name.lstrip("/")

    def write(self, name, text):
        self.file(name).parent.mkdir(parents=True, exist_ok=True)
        self.file(name).write_text(text)

    def add_sources(self, folder):
        """Copy the source tree without anything that a build has made."""
        if (TOP / ".git").exists():
            names = check("git", "-c", "safe.directory=*", "-C", TOP,
                          "ls-files", "--cached", "--others",
                          "--exclude-standard")
        else:
            names = (TOP / "MANIFEST").read_text()
        for name in names.splitlines():
            if os.path.lexists(TOP / name):
                target = self.file(folder) / name
                target.parent.mkdir(parents=True, exist_ok=True)
                shutil.copy2(TOP / name, target, follow_symlinks=False)

    def run(self, script, folder="/", **environment):
        """Run a shell script that must succeed. Its output goes to ours."""
        status = subprocess.run(
            ["unshare", "--mount", "--pid", "--kill-child", "sh", "-ec", ENTER,
             "sh", self.path, folder, script], stdin=subprocess.DEVNULL,
            env={**ENVIRONMENT, **environment}, timeout=TIMEOUT).returncode
        assert status == 0, f"exit status {status}: {script}"
