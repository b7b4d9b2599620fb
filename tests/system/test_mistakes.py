"""Make the usual mistakes of a first day. Status and the log must name them."""

import json
import os
import socket

import pytest
import redis

from harness import SERVER, run, wait_for
from ports import free_port

full = pytest.mark.full


def status(node):
    return json.loads(node.ctl("status", "--json").stdout)


def reports(node, *parts, at=None):
    """Wait for a finding with all parts, which node `at` must also log."""
    def find():
        rows = status(node).get("findings", [])
        print(rows)
        return next((row for row in rows
                     if all(part in row["text"] for part in parts)), None)

    finding = wait_for(find, f"a finding with {parts}")
    wait_for(lambda: parts[-1] in (at or node).log(), "the log line")
    return finding


def verdict(node):
    result = node.ctl("status")
    return result.stdout.split(":")[0], result.returncode


def set_seeds(node, *addresses):
    del node.options[node.options.index("--ring-seeds"):]
    if addresses:
        node.options += ["--ring-seeds", *addresses]


@pytest.mark.ci
@pytest.mark.parametrize("directive, cause", [
    ("ring-secret", "it has another secret"),
    ("requirepass", "it has another secret"),
    ("ring-name", "it has another ring-name"),
])
def test_nodes_disagree(make_ring, directive, cause):
    ring = make_ring(2)
    for node in ring:
        value = f"sixteen-bytes-or-more-{node.port}"
        node.options += [f"--{directive}", value]
        if directive == "requirepass":
            node.ctl_options = ["-a", value]
        node.start(wait=False)
    reports(ring[0], ring.seeds[1], cause)
    result = ring[0].ctl("status")
    assert result.returncode == 1
    assert cause in result.stdout and "upgrade" not in result.stdout
    assert "slots" not in result.stdout


@full
def test_bad_seeds(make_node, start_node):
    """A client port, a port without a listener, and one that drops packets."""
    client_port, closed = start_node().port, free_port()
    with socket.create_server(("127.0.0.1", free_port()), backlog=0) as clogged:
        address = clogged.getsockname()
        with socket.create_connection(address):
            node = make_node()
            node.options += ["--ring-seeds", *(f"127.0.0.1:{port}" for port in (
                node.bus_port, client_port, closed, address[1]))]
            node.start(wait=False)
            reports(node, f":{closed}: the connection is refused")
            reports(node, f":{address[1]}: there is no answer")
            reports(node, f":{client_port}: ", "the client port plus 10000")
            reports(node, "this node reaches 1 of 4")
    assert node.log().count("the connection is refused") == 1


@full
def test_bootstrap_expect(make_node):
    node = make_node("--bootstrap-expect", 3).start(wait=False)
    reports(node, "requires 3 nodes, and this node has found 1")


@full
def test_seed_name_does_not_resolve(make_node):
    """A label of over 63 bytes fails without a query to any DNS server."""
    name = "x" * 64 + ".invalid"
    reports(make_node("--ring-seeds", f"{name}:16379").start(wait=False),
            name, "its name does not resolve")


@pytest.mark.parametrize("seed, more, code, is_named", [
    ("192.0.2.1:16379", [], 1, True),
    ("192.0.2.1:16379", ["--announce-address", "192.0.2.2"], 0, True),
    ("192.0.2.1:16379", ["--bus-bind", "*", "--ring-secret", "s" * 16], 0,
     False),
    ("127.0.0.2:16379", [], 0, False),
    ("localhost:16379", [], 0, False),
])
def test_check_config_with_a_loopback_bus(tmp_path, seed, more, code, is_named):
    result = run(SERVER, "--check-config", "--dir", tmp_path,
                 "--ring-seeds", seed, *more)
    assert result.returncode == code, result.stderr
    assert ("only on loopback" in result.stderr) == is_named


@full
def test_bus_bind_misses_the_own_seed(make_node):
    node = make_node("--announce-address", "127.0.0.9")
    node.options += ["--ring-seeds", f"127.0.0.9:{node.bus_port}",
                     f"127.0.0.1:{free_port()}"]
    reports(node.start(wait=False), "127.0.0.9", "this node's own address")


def test_misspelt_setting(start_node):
    result = start_node().ctl("config", "set", "maxmemroy", "1gb")
    assert result.returncode != 0
    assert "did you mean 'maxmemory'?" in result.stderr


@full
def test_running_peer_needs_no_restart(make_ring):
    ring = make_ring(3, "--appendonly", "yes")
    ring.start()
    ring[2].kill()
    ring[2].options += ["--bus-bind", "127.0.0.9",
                        "--announce-address", "127.0.0.1"]
    ring[2].start(wait=False)
    wait_for(lambda: "Restore the network from" in ring[0].ctl("status").stdout)


def test_loopback_bus(make_node):
    """0.0.0.0 is no loopback address, but leads nowhere else."""
    node = make_node("--ring-seeds", f"0.0.0.0:{free_port()}")
    reports(node.start(wait=False), "only on loopback", "Set bus-bind")


@full
def test_majority_founds_beside_a_seed_that_cannot_call_out(make_ring):
    ring = make_ring(3)
    set_seeds(ring[0], ring.seeds[0],
              *(f"127.0.0.1:{free_port()}" for _ in range(2)))
    ring.start()


@full
def test_port_closed_towards_a_new_node(start_ring):
    ring = start_ring(2)
    new, = ring.add()
    set_seeds(new, *ring.seeds[:2])
    new.options += ["--announce-address", "127.0.0.9", "--node-name", "new",
                    "--bind", "127.0.0.1", "127.0.0.9"]
    new.start(wait=False)
    reports(ring[0], f"to new at 127.0.0.9:{new.bus_port}",
            "connects in the other direction")
    reports(new, "none has connected to it")


@full
def test_announced_name_does_not_resolve(start_ring):
    """The firewall must not get the blame. No DNS server sees this name."""
    ring = start_ring(2)
    new, = ring.add()
    set_seeds(new, *ring.seeds[:2])
    new.options += ["--announce-address", "x" * 64 + ".invalid"]
    new.start(wait=False)
    assert "firewall" not in reports(
        ring[0], "its name does not resolve. That node runs")["text"]


@full
def test_dead_member_and_its_return(start_ring):
    ring = start_ring(3)
    ring[2].kill()
    reports(ring[0], ring.seeds[2], "the connection is refused")
    assert ring[0].ctl("status").stdout.count("Cannot connect") == 1
    ring.start()
    wait_for(lambda: status(ring[0])["findings"] == [])


def test_second_ring(make_ring):
    ring = make_ring(2)
    for node in ring:
        set_seeds(node)
        node.options += ["--appendonly", "yes"]
        node.start()
        wait_for(lambda: node.call("SET", "key", node.port))
    ring[1].options += ["--ring-seeds", *ring.seeds]
    ring[1].restart()
    assert reports(ring[1], ring.seeds[0], "another ring")["kind"] == "unusable"
    assert verdict(ring[1]) == ("NOT HEALTHY", 1)
    # The clients of the ring that is only called are not affected.
    reports(ring[0], "A node of another ring")
    assert verdict(ring[0]) == ("HEALTHY", 0)
    ring[0].kill()
    wait_for(lambda: verdict(ring[1]) == ("HEALTHY", 0))


def test_another_rings_secret_leaves_that_ring_healthy(make_node, start_node):
    member = start_node("--ring-secret", "the-secret-of-production")
    stray = make_node("--ring-secret", "the-secret-of-staging",
                      "--ring-seeds", f"127.0.0.1:{member.bus_port}")
    reports(stray.start(wait=False), "it has another secret")
    assert verdict(member) == ("HEALTHY", 0)
    assert status(member)["findings"] == []


@pytest.mark.ci
@pytest.mark.parametrize("has_sentinel",
                         [True, pytest.param(False, marks=full)])
def test_certificate_misses_a_node(make_ring, authority, has_sentinel):
    ring = make_ring(2)
    for node in ring:
        authority.secure(node)
        if has_sentinel:
            node.options += ["--sentinel-port", free_port()]
    ring[1].options += ["--client-announce-address", "127.0.0.2"]
    ring.start()
    if not has_sentinel:
        assert all(row["text"].startswith("Losing one node")
                   for row in status(ring[0])["findings"])
        return
    reports(ring[0], "certificate does not cover 127.0.0.2", at=ring[1])
    assert verdict(ring[0]) == ("DEGRADED", 0)
    assert "does not cover" not in ring[0].log()
    both = authority.issue("both", hosts="IP:127.0.0.1,IP:127.0.0.2")
    ring[1].here("CONFIG", "SET", "tls-cert-file", str(both.cert),
                 "tls-key-file", str(both.key))
    wait_for(lambda: verdict(ring[0]) == ("HEALTHY", 0))


@full
@pytest.mark.parametrize("is_foreign", [True, False])
def test_bus_tls_differs(make_ring, authority, stranger, is_foreign):
    ring = make_ring(2)
    ring[0].options += ["--tls-cluster", "yes", *authority.server_options()]
    if is_foreign:
        ring[1].options += ["--tls-cluster", "yes", *stranger.server_options()]
    for node in ring:
        node.start(wait=False)
    reports(ring[0], "TLS fails (" + (
        "self-signed" if is_foreign else "the peer does not use TLS"))
    reports(ring[1], "the same tls-cluster")


@full
def test_certificate_expires_in_service(make_node, authority):
    identity = authority.issue_brief("brief", seconds=10)
    node = make_node("--tls-port", free_port(),
                     *authority.server_options(identity)).start()
    reports(node, "has expired")
    assert verdict(node) == ("DEGRADED", 0)


@pytest.mark.ci
def test_two_nodes_announce_one_address(make_ring):
    ring = make_ring(2, "--client-announce-address", "cache.example",
                     "--role-announce-port", 7000)
    for node in ring:
        node.options += ["--role-port", free_port()]
    ring.start()
    reports(ring[0], "cache.example:7000", "role-announce-port")
    assert verdict(ring[0]) == ("HEALTHY", 0)


@full
def test_full_disk(make_node):
    node = make_node("--appendonly", "yes")
    if run("mount", "-t", "tmpfs", "-o", "size=40m", "tmpfs",
           node.dir).returncode != 0:
        pytest.skip("cannot mount a small file system")
    try:
        client = node.start().client()
        with pytest.raises(redis.ResponseError, match="No space left"):
            for key in range(1000):
                client.set(key, os.urandom(500000))
        wait_for(lambda: "Repair its disk, or free space on it" in
                 node.ctl("status").stdout)
        assert verdict(node) == ("NOT HEALTHY", 1)
        wait_for(lambda: "No space left" in node.log())
    finally:
        node.close()
        run("umount", "-l", node.dir)


@pytest.mark.parametrize("options, warning", [
    ("--maxmemory 60mb --disk-max-bytes 32mb", "less than maxmemory"),
    ("--maxmemory 60mb --disk-max-bytes 64mb", "less than maxmemory"),
    ("--disk-max-bytes 3mb", "disk-max-bytes is below 32mb"),
    ("--scale-cpu-low 80", "should not exceed scale-cpu-high 70"),
    ("--scale-min-nodes 20", "should not exceed scale-max-nodes 16"),
    ("--sloppy-quorum 5", "sloppy-quorum 5 exceeds"),
    ("--sloppy-quorum 1 --quorum-mode strict", "sloppy-quorum applies only"),
    ("--sloppy-quorum 1", ""),
    ("--sloppy-quorum majority", ""),
    ("--replace-lost-majority yes --appendonly yes", "is ignored with"),
    ("--write-quorum 4", "write-quorum 4 exceeds"),
    ("--replicas dc1:3 dc2:3 --write-quorum 4 --scale-cpu-high 0", ""),
    ("--replicas 1 --maxmemory 60mb --disk-max-bytes 1gb", "")])
def test_check_config_compares_settings(tmp_path, options, warning):
    result = run(SERVER, "--check-config", *options.split(), cwd=tmp_path)
    assert result.returncode == 0
    assert warning in result.stderr if warning else not result.stderr


@pytest.mark.ci
def test_status_compares_the_running_settings(start_node):
    node = start_node("--maxmemory", "60mb", "--disk-max-bytes", "100mb")
    node.call("CONFIG", "SET", "maxmemory", "200mb", "read-quorum", 5)
    reports(node, "disk-max-bytes limits all data")
    reports(node, "read-quorum 5 exceeds", "acts as 3")
    node.call("CONFIG", "SET", "maxmemory", "60mb", "read-quorum", 3)
    wait_for(lambda: status(node)["findings"] == [])


@pytest.mark.sanitize
@pytest.mark.parametrize("rules, message", [
    ("on allkey", "'allkey': Syntax error"),
    ("on >my hush ~*", "word 5: Syntax error"),
    ("on mypass", "word 4: Syntax error"),
    ("on # for the shop", "word 4: a comment needs a line of its own")])
def test_a_bad_acl_rule_is_pointed_out(tmp_path, rules, message):
    (tmp_path / "acl").write_text(f"user app {rules}\n")
    result = run(SERVER, "--check-config", "--aclfile", "acl", cwd=tmp_path)
    assert f"acl:1: {message}\n" in result.stderr


@pytest.mark.parametrize("name", ["ring-secret", "logfile"])
def test_a_value_that_looks_like_a_comment(tmp_path, name):
    for value, warns in ("#todo", True), ('"#todo"', False), ("a#todo", False):
        (tmp_path / "conf").write_text(f"{name} {value}\n")
        result = run(SERVER, "conf", "--check-config", cwd=tmp_path)
        assert result.returncode == 0 and "todo" not in result.stderr
        assert (f"value of {name}, not a comment" in result.stderr) == warns
