"""Follow the installation instructions on a minimal Debian 12 and 13.

A developer's machine hides missing packages. So each test starts from its own
copy of a debootstrap system, and has only the toolchain and what its commands
install. It needs root, micromamba and a Debian mirror. `make check-debian` runs
this file.
"""

import os
import platform
import re
import shutil
from pathlib import Path

import pytest

from debian_root import NO_OPTIMISATION, Root, check
from harness import TOP, free_port, run
from ports import FIRST, LAST
from releases import CLEAR_UNIONS, LATEST
from test_docs import code_blocks

pytestmark = pytest.mark.full
# The other test programs use the same libraries as this one.
PROGRAM = "tests/unit/config/test_config"
# Together these use every package of the default run, except clang-tidy.
TESTS = """
    unit/config/test_config process/test_config process/test_process
    run-clients-ring system/test_admin
    system/test_applications system/test_discovery system/test_health
    system/test_syscall_errors system/test_tooling
    lint/layers lint/cycles
""".split()
# These compare with Redis 7.0 and clang-format 14, which Debian 13 lacks.
DEBIAN_12_TESTS = ["run-differ-events", "lint/format"]
# Any other reason to skip a test means that a package is missing.
HARMLESS_SKIP = re.compile("IPv6|io_uring|file system")
BUILD = """deps/install --yes --group build,deb
autoreconf -fi
./configure
make -j"$(nproc)" deb
"""
INSTALL = """install="apt-get install -y --no-install-recommends"
apt-get update
$install /root/kula.deb
kula-server --version
kula-ctl --version
$install iproute2 redis-tools systemd-sysv udev linux-image-cloud-amd64
"""
UNIT = """[Service]
Type=exec
ExecStart=/root/package_guest
StandardOutput=tty
TTYPath=/dev/ttyS0
"""


@pytest.fixture(scope="module", params=["bookworm", "trixie"])
def new_root(request, tmp_path_factory):
    """new_root() returns a fresh minimal system."""
    if os.geteuid() != 0 or not shutil.which("debootstrap"):
        pytest.skip("needs root and debootstrap")
    folder = tmp_path_factory.mktemp("debian")
    roots = [Root(folder / "minimal")]

    def make():
        roots.append(roots[0].copy(folder / f"copy{len(roots)}"))
        return roots[-1]

    try:
        roots[0].bootstrap(request.param).write(*NO_OPTIMISATION)
        yield make
    finally:
        for root in roots:
            root.remove()


def boot(root):
    """Run package_guest, and return the serial console's output.

    With -icount, a busy guest's clock advances by 1 ns per instruction, so
    its timeouts do not depend on the share of the host's CPU that it gets."""
    for script in "package_guest", "package_guest_hosts":
        shutil.copy(TOP / "tests/system" / script, root.file("/root"))
    root.write("/root/manual",
               code_blocks("install.md", "Run under systemd", "bash")[0])
    root.write("/etc/systemd/system/guest.service", UNIT)
    kernel, = root.path.glob("boot/vmlinuz-*")
    initrd, = root.path.glob("boot/initrd.img-*")
    disk = root.path.with_suffix(".img")
    try:
        check("mke2fs", "-q", "-t", "ext4", "-d", root.path, disk, "4G")
        return check(
            "qemu-system-x86_64", "-cpu", "max", "-m", 2048, "-nographic",
            "-icount", "shift=0", "-no-reboot", "-nic", "none",
            "-kernel", kernel, "-initrd", initrd,
            "-drive", f"file={disk},format=raw,if=virtio", "-append",
            "root=/dev/vda rw quiet panic=-1 console=ttyS0 "
            "systemd.unit=guest.service")
    finally:
        disk.unlink(missing_ok=True)


@pytest.mark.skipif(
    platform.machine() != "x86_64" or not shutil.which("qemu-system-x86_64"),
    reason="needs amd64 and qemu-system-x86_64")
def test_package_runs_a_ring_under_systemd(new_root):
    """apt must find the libraries from the package's own dependencies."""
    builder, root = new_root().add_toolchain("gcc"), new_root()
    builder.add_sources("/kula")
    if run("git", "-c", "safe.directory=*", "-C", TOP, "archive", "--prefix",
           "previous/", "-o", builder.file("/old.tar"), LATEST).returncode != 0:
        pytest.skip(f"needs commit {LATEST}")
    builder.run("tar xf old.tar")
    for name, compiler in ("kula", "gcc"), ("previous", f"gcc {CLEAR_UNIONS}"):
        builder.run(BUILD, f"/{name}", CC=compiler)
        package, = builder.path.glob(f"{name}/kula_*.deb")
        shutil.copy(package, root.file(f"/root/{name}.deb"))
    root.run(INSTALL, DEBIAN_FRONTEND="noninteractive")
    output = boot(root)
    assert "\npackage test: passed" in output, output


@pytest.fixture(scope="module")
def clone(new_root):
    """A system with the sources in /kula. utils/test installs all that
    utils/start does, so it can follow it in the same system."""
    root = new_root().add_toolchain("gcc", "node")
    root.add_sources("/kula")
    return root


def test_start_command(clone):
    port = free_port(3)
    clone.run(f"""utils/start --port {port} --admin-port 0 --sentinel-port 0 \
            --role-port 0
        src/kula-ctl -p {port} status --wait --nodes 3
        redis-cli -p {port} set greeting hello
        redis-cli -p {port + 2} get greeting >/root/reply
        utils/stop""", "/kula")
    assert clone.file("/root/reply").read_text() == "hello\n"


def share_npm_settings(root):
    """Let npm reach its registry in the same way as on the host."""
    if not shutil.which("npm"):
        return
    settings = f"registry={check('npm', 'config', 'get', 'registry')}"
    authorities = Path(check("npm", "config", "get", "cafile").strip())
    if authorities.is_file():
        root.write("/root/npm.pem", authorities.read_text())
        settings += "cafile=/root/npm.pem\n"
    root.write("/root/.npmrc", settings)


def test_test_command(clone):
    share_npm_settings(clone)
    is_12 = clone.file("/etc/debian_version").read_text().startswith("12.")
    tests = TESTS + (DEBIAN_12_TESTS if is_12 else [])
    clone.run("utils/test --ci", "/kula", KULA_ONLY="|".join(tests), CI="true",
              MAKEFLAGS=f"check_PROGRAMS={PROGRAM}",
              KULA_TEST_PORTS=f"{FIRST}-{LAST}")
    results = clone.file("/kula/build/test.results").read_text().splitlines()
    assert not [line for line in results if line.startswith("skipped")
                and not HARMLESS_SKIP.search(line)]
    for test in tests:
        assert any(line.startswith("passed") and test in line
                   for line in results), test
