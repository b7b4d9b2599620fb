"""Install the Debian package on a clean Debian 12, and boot that system.

It needs root and a Debian mirror. package_guest has the checks.
"""

import os
import platform
import shutil
from pathlib import Path

import pytest

from harness import SERVER, TOP, run
from test_docs import code_blocks

pytestmark = pytest.mark.full
BUILD = SERVER.parents[1]
TOOLS = ("dh", "debootstrap", "mke2fs", "qemu-system-x86_64")
INSTALL = """export DEBIAN_FRONTEND=noninteractive
install="apt-get install -y --no-install-recommends"
apt-get update
$install /root/kula.deb
kula-server --version
kula-ctl --version
$install redis-tools systemd-sysv udev linux-image-cloud-amd64
"""
UNIT = """[Service]
Type=exec
ExecStart=/root/package_guest
StandardOutput=tty
TTYPath=/dev/ttyS0
"""


def check(*command):
    result = run(*command, timeout=1200)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


def install_system(root, package):
    """apt must find the libraries from the package's own dependencies."""
    # The mounts of debootstrap end with its namespace, even if it is killed.
    check("unshare", "--mount", "debootstrap", "--variant=minbase", "bookworm",
          root)
    (root / "etc/apt/apt.conf.d/90host").write_text(
        check("apt-config", "dump", "--no-empty", "Acquire::http",
              "Acquire::Check-Date", "Acquire::Check-Valid-Until"))
    shutil.copy(package, root / "root/kula.deb")
    check("chroot", root, "env", "-u", "TMPDIR", "sh", "-ec", INSTALL)


def boot(root, image):
    """Run package_guest, and return the serial console's output."""
    shutil.copy(TOP / "tests/system/package_guest", root / "root")
    (root / "root/manual").write_text(
        code_blocks("deployment.md", "Run under systemd", "sh")[0])
    (root / "etc/systemd/system/guest.service").write_text(UNIT)
    check("mke2fs", "-q", "-t", "ext4", "-d", root, image, "4G")
    kernel, = root.glob("boot/vmlinuz-*")
    initrd, = root.glob("boot/initrd.img-*")
    return check(
        "qemu-system-x86_64", "-cpu", "max", "-m", 2048, "-nographic",
        "-no-reboot", "-nic", "none", "-kernel", kernel, "-initrd", initrd,
        "-drive", f"file={image},format=raw,if=virtio", "-append",
        "root=/dev/vda rw quiet panic=-1 console=ttyS0 "
        "systemd.unit=guest.service")


def test_package_runs_a_ring_under_systemd(tmp_path):
    if (os.geteuid() != 0 or platform.machine() != "x86_64"
            or "bookworm" not in Path("/etc/os-release").read_text()
            or not all(map(shutil.which, TOOLS))):
        pytest.skip(f"needs root on Debian 12 for amd64, and {TOOLS}")
    package = Path(check("make", "-s", "--no-print-directory", "-C", BUILD,
                         "deb").splitlines()[-1])
    root, image = tmp_path / "root", tmp_path / "disk.img"
    try:
        install_system(root, package)
        output = boot(root, image)
    finally:
        run("rm", "-rf", "--one-file-system", root, image)
    assert "\npackage test: passed" in output, output
