"""The package's maintainer scripts, run by dpkg in a scratch root.

The packages hold only kula.conf and the unit, so nothing is compiled. The root
is an overlay on this machine's, in a mount namespace, and its changes stay in
memory. test_package.py has the whole package under systemd.
"""

import configparser
import shutil

import pytest

from harness import CTL, TOP, run
from releases import LATEST

MAKEFILE = """install:
\tinstall -D -m 644 utils/kula.conf $(DESTDIR)/etc/kula/kula.conf
\tinstall -D -m 644 utils/kula-server.service.in \\
\t    $(DESTDIR)$(systemdsystemunitdir)/kula-server.service
\tinstall -D COPYING $(DESTDIR)/usr/share/doc/kula/COPYING
"""
SOURCES = "COPYING", "utils/debian", "utils/kula.conf", \
    "utils/kula-server.service.in"
OVERLAY = """
mount -t tmpfs tmpfs scratch
mkdir scratch/upper scratch/work scratch/root
mount -t overlay -o lowerdir=/,upperdir=scratch/upper,workdir=scratch/work \\
    overlay scratch/root
root=$PWD/scratch/root
mount -t tmpfs tmpfs "$root/run"
mount --bind /dev "$root/dev"
"""
HELPERS = """
etc=$root/etc/kula
in_root() { chroot "$root" "$@" </dev/null; }
install() {
    cp "$1"/kula_*.deb "$root/run/kula.deb"
    in_root dpkg --refuse-confold --refuse-confdef --install /run/kula.deb
}
join() { "$0" join zone-a --into "$etc" <shop/ring; }
in_root dpkg --purge kula
rm -rf "$etc"
"""


def check(*command, **options):
    done = run(*command, **options)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.fixture(scope="module")
def packages(tmp_path_factory):
    """A folder with the packages previous, this and next, and a ring."""
    folder = tmp_path_factory.mktemp("packages")
    (folder / "scratch").mkdir()
    if not shutil.which("dh") or run("unshare", "--mount", "sh", "-ec", OVERLAY,
                                     cwd=folder).returncode != 0:
        pytest.skip("needs root, debhelper and overlayfs")
    if run("git", "archive", "-o", folder / "previous.tar", LATEST, *SOURCES,
           cwd=TOP).returncode != 0:
        pytest.skip(f"needs commit {LATEST}")
    check("tar", "cf", folder / "this.tar", *SOURCES, "utils/no-run-path",
          cwd=TOP)
    shutil.copy(folder / "this.tar", folder / "next.tar")
    for version, name in enumerate(["previous", "this", "next"]):
        shutil.unpack_archive(folder / f"{name}.tar", folder / name)
        (folder / name / "Makefile").write_text(MAKEFILE)
        (folder / name / "src").mkdir()
        for program in "kula-server", "kula-ctl":  # inspected, but not packed
            (folder / name / "src" / program).symlink_to(shutil.which("true"))
        with (folder / name / "utils/kula.conf").open("a") as sample:
            sample.write(f"# The sample of {name}.\n")
        check("utils/debian/build", version, cwd=folder / name)
    check(CTL, "init", "shop", "127.0.0.1", cwd=folder)
    return folder


def in_scratch_root(folder, script):
    check("unshare", "--mount", "sh", "-exc", OVERLAY + HELPERS + script, CTL,
          cwd=folder)


@pytest.mark.full
@pytest.mark.parametrize("steps", [
    "this next", "previous this previous this next"])
def test_upgrades_keep_the_hosts_files_and_a_purge_does_not(packages, steps):
    first, *later = steps.split()
    in_scratch_root(packages, f"""
        install {first}
        grep "sample of {first}" "$etc/kula.conf"
        [ "$(in_root stat -c %U:%a /etc/kula/kula.conf)" = kula:640 ]
        join
        cp -a "$etc" scratch/before
        for package in {" ".join(later)}; do
            install $package
            diff -r scratch/before "$etc"
        done
        in_root dpkg --remove kula
        diff -r scratch/before "$etc"
        install next
        diff -r scratch/before "$etc"
        mkdir -p "$root/var/lib/kula"
        touch "$root/var/lib/kula/kula.node"
        in_root dpkg --purge kula
        [ ! -e "$etc" ]
        [ -e "$root/var/lib/kula/kula.node" ]""")


@pytest.mark.full
def test_a_purge_keeps_the_operators_own_files(packages):
    in_scratch_root(packages, """
        install previous
        install this
        cmp previous/utils/kula.conf "$etc/kula.conf"
        touch "$etc/node.crt"
        in_root dpkg --purge kula
        [ "$(ls "$etc")" = node.crt ]""")


def test_the_unit_never_stops_retrying():
    unit = configparser.ConfigParser(strict=False, interpolation=None)
    unit.read(TOP / "utils/kula-server.service.in")
    assert unit["Unit"]["StartLimitIntervalSec"] == "0"
    assert int(unit["Service"]["RestartSec"]) >= 1
