"""The archive of `make archive` runs in a root that has nothing else."""

import os
import shlex
import shutil
import tarfile
from pathlib import Path

import pytest

from harness import SERVER, TIMEOUT, TOP, run

NOBODY = 65534
HOSTS = ["one.kula.test", "two.kula.test", "three.kula.test"]
ENTER = """#!/bin/sh
exec unshare --mount sh -ec 'root=$1; shift
mount --rbind /proc "$root/proc"
mount --bind /dev/null "$root/dev/null"
exec chroot --userspec={user}:{user} "$root" "$@"' sh {root} {program} "$@"
"""
SCRIPT = "return redis.call('SET', KEYS[1], cjson.encode{bit.bor(1, 2)})"
pytestmark = pytest.mark.full


def succeed(*command, **options):
    result = run(*command, **options)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


@pytest.fixture
def root(tmp_path):
    if (os.getuid() != 0 or not shutil.which("dpkg-query")
            or run("unshare", "--mount", "true").returncode != 0):
        pytest.skip("needs Debian, root and mount namespaces")
    archive = succeed(TOP / "utils/archive/build", "test", tmp_path,
                      cwd=SERVER.parents[1]).strip()
    root = tmp_path / "root"
    for folder in "any place", "proc", "dev", "etc", "data":
        (root / folder).mkdir(parents=True)
    (root / "dev/null").touch()
    (root / "etc/hosts").write_text(f"127.0.0.1 {' '.join(HOSTS)}\n")
    succeed("tar", "-xf", archive, "--strip-components=1", "-C",
            root / "any place")
    yield root
    shutil.rmtree(root)


def inside(root, name):
    path = root.with_name(name)
    path.write_text(ENTER.format(user=NOBODY, root=shlex.quote(str(root)),
                                 program=f"'/any place/bin/{name}'"))
    path.chmod(0o755)
    return path


def check_licences(top):
    folder = top / "share/licences"
    rows = [line.split("\t") for line in
            (folder / "README").read_text().splitlines() if "\t" in line]
    assert {row[0] for row in rows} == {
        "xxhash.h", "libzstd.a", *(path.name for path in top.glob("lib/*.so*"))}
    assert all((folder / row[1]).stat().st_size > 0 for row in rows)


@pytest.mark.release
def test_ring_in_an_empty_root(root, make_node, start_node, authority):
    check_licences(root / "any place")
    identity = authority.issue("archive", hosts=",".join(
        ["IP:127.0.0.1", *(f"DNS:{host}" for host in HOSTS)]))
    for name, path in zip(("cert", "key", "ca"), (*identity, authority.cert)):
        shutil.copy(path, root / "data" / name)
    server = inside(root, "kula-server")
    nodes = [authority.secure(make_node(server=server)) for _ in HOSTS]
    seeds = [f"{host}:{node.bus_port}" for host, node in zip(HOSTS, nodes)]
    for host, node in zip(HOSTS, nodes):
        (root / "data" / host).mkdir()
        node.options += [
            "--dir", f"/data/{host}", "--appendonly", "yes",
            "--tls-cert-file", "/data/cert", "--tls-key-file", "/data/key",
            "--tls-ca-cert-file", "/data/ca", "--tls-cluster", "yes",
            "--announce-address", host, "--ring-seeds", *seeds,
            "--ring-secret", "hush" * 8, "--quorum-timeout-ms", 10000]
    succeed("chown", "-R", NOBODY, root / "data")
    for node in nodes:
        node.start(wait=False)
    ctl = (inside(root, "kula-ctl"), "-h", HOSTS[0], "-p", nodes[0].port,
           "--tls", "--cacert", "/data/ca", "--cert", "/data/cert",
           "--key", "/data/key")
    assert HOSTS[2] in succeed(*ctl, "status", "--nodes", 3,
                               f"--wait={TIMEOUT}")

    process = Path(f"/proc/{nodes[0].process.pid}")
    assert f"Uid:\t{NOBODY}" in (process / "status").read_text()
    assert (process / "comm").read_text() == "kula-server\n"
    assert "hush" not in (process / "cmdline").read_text()
    nodes[1].call("EVAL", SCRIPT, 1, "key")
    # For this, the server has to find and start kula-ctl.
    succeed("redis-cli", "-p", nodes[2].port, *authority.cli_options(),
            "--rdb", root / "data/dump.rdb")
    assert b"[3]" in (root / "data/dump.rdb").read_bytes()
    succeed(*ctl, "backup", "/data/backup", f"--wait={TIMEOUT}")
    for node in nodes:
        node.stop()
    outside = start_node()
    assert outside.ctl("restore", root / "data/backup").returncode == 0
    assert outside.call("GET", "key") == "[3]"


def test_archive_is_reproducible(tmp_path):
    if not shutil.which("dpkg-query"):
        pytest.skip("needs Debian")
    sums = []
    for mask, zone in (0o022, "UTC"), (0o077, "Asia/Tokyo"):
        folder = tmp_path / str(mask)
        folder.mkdir()
        archive = succeed(TOP / "utils/archive/build", "test", folder,
                          cwd=SERVER.parents[1], umask=mask,
                          env={**os.environ, "TZ": zone}).strip()
        succeed("sha256sum", "-c", f"{archive}.sha256", cwd=folder)
        sums.append(Path(f"{archive}.sha256").read_text())
    assert sums[0] == sums[1]
    with tarfile.open(archive) as files:
        assert len({member.mtime for member in files}) == 1
