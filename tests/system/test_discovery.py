"""Seed names, bootstrap-expect, and the addresses that nodes bind."""

import os
import socket

import pytest
import redis

from admin_port import AdminPort
from harness import TIMEOUT, pairs, wait_for
from private_hosts import hosts_preload


class Hosts:
    """A private hosts file for one server, served by nss_wrapper."""

    def __init__(self, node, name):
        self.name = name
        self.path = node.dir.with_suffix(".hosts")
        self.version = 0
        self.env = dict(os.environ, LD_PRELOAD=hosts_preload(node.dir.parent),
                        NSS_WRAPPER_HOSTS=str(self.path))

    def publish(self, addresses):
        draft = self.path.with_suffix(".new")
        draft.write_text("".join(f"{a} {self.name}\n" for a in addresses))
        self.version += 1
        os.utime(draft, (self.version, self.version))
        draft.replace(self.path)
        return self


@pytest.fixture
def ipv6():
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("no IPv6 loopback")


def make_pods(make_node, *options):
    """Return three nodes with one port, one seed name and three addresses."""
    pods = [make_node(*options) for _ in range(3)]
    for pod in pods:
        pod.port = pods[0].port
        pod.hosts = Hosts(pod, "cache.test")
        pod.options += ["--ring-seeds", f"cache.test:{pods[0].bus_port}"]
    return pods, assign_addresses(pods, "127.0.25")


def assign_addresses(pods, network):
    for index, pod in enumerate(pods):
        pod.host = f"{network}.{index + 1}"
        pod.options += ["--bus-bind", pod.host]
    return [pod.host for pod in pods]


def assert_one_ring(nodes):
    status = nodes[0].ctl("status", "--nodes", len(nodes), f"--wait={TIMEOUT}")
    assert status.returncode == 0, status.stdout + status.stderr
    assert sum(node.log().count("founded ring") for node in nodes) == 1


@pytest.mark.ci
def test_one_seed_name_gives_one_ring(make_node):
    pods, addresses = make_pods(make_node)
    for index, pod in enumerate(pods):
        pod.hosts.publish(addresses[index:] + addresses[:index])
        pod.start(wait=False, env=pod.hosts.env)
    assert_one_ring(pods)


@pytest.mark.ci
def test_bootstrap_expect_waits_for_dns(make_node):
    pods, addresses = make_pods(make_node, "--bootstrap-expect", 3)
    for pod in pods:
        pod.start(wait=False, env=pod.hosts.publish([pod.host]).env)
    for pod in pods:
        wait_for(lambda: "found 1 of the 3 nodes" in pod.log())
        wait_for(lambda: pod.info()["role"] == "unavailable")
        with pytest.raises(redis.BusyLoadingError):
            pod.call("SET", "key", "value")
    for pod in pods:
        pod.hosts.publish(addresses)
    assert_one_ring(pods)


@pytest.mark.full
def test_ring_reunites_after_every_address_changes(make_node):
    pods, addresses = make_pods(make_node, "--bootstrap-expect", 3)
    for pod in pods:
        pod.start(wait=False, env=pod.hosts.publish(addresses).env)
    assert_one_ring(pods)
    for pod in pods:
        pod.stop()
    addresses = assign_addresses(pods, "127.0.26")
    for pod in pods:
        pod.start(wait=False, env=pod.hosts.env)
    for pod in pods:
        wait_for(pod.info)
    for pod in pods:
        pod.hosts.publish(addresses)
    assert_one_ring(pods)


@pytest.mark.ci
def test_dual_stack_seed_names_with_an_ipv4_bus(make_node):
    nodes = [make_node() for _ in range(2)]
    seeds = [f"localhost:{node.bus_port}" for node in nodes]
    for node in nodes:
        node.options += ["--ring-seeds", *seeds]
        hosts = Hosts(node, "localhost").publish(["::1", "127.0.0.1"])
        node.start(wait=False, env=hosts.env)
    assert_one_ring(nodes)


@pytest.mark.ci
@pytest.mark.parametrize("more", [[], ["127.0.0.1"], ["*"]])
def test_bind_uses_every_address_of_a_name(make_node, ipv6, more):
    node = make_node("--bind", "localhost", *more, "--bus-bind", "localhost")
    node.start(env=Hosts(node, "localhost").publish(["::1", "127.0.0.1"]).env)
    for host in "::1", "127.0.0.1":
        for port in node.port, node.bus_port:
            socket.create_connection((host, port)).close()


@pytest.mark.parametrize("word", ["::", "::0", "::1", "*", "127.0.0.2"])
def test_bus_listens_on_the_announced_address(start_node, ipv6, word):
    node = start_node("--bus-bind", word, "--ring-secret", os.urandom(9).hex())
    host = pairs(node.call("KULA.NODES")[0])["host"]
    assert host not in ("::", "::0", "0.0.0.0")
    socket.create_connection((host, node.bus_port)).close()


def test_bind_source_addr(make_node):
    with socket.create_server(("127.0.0.1", 0)) as seed:
        def next_source():
            connection, (host, _) = seed.accept()
            connection.close()
            return host

        seed.settimeout(TIMEOUT)
        node = make_node("--bind-source-addr", "127.0.0.7", "--ring-seeds",
                         f"127.0.0.1:{seed.getsockname()[1]}")
        node.start(wait=False)
        assert next_source() == "127.0.0.7"
        wait_for(lambda: node.here("CONFIG", "SET", "bind-source-addr",
                                   "127.0.0.8"))
        wait_for(lambda: next_source() == "127.0.0.8")
        node.here("CONFIG", "SET", "bind-source-addr", "")
        wait_for(lambda: next_source() == "127.0.0.1")


@pytest.mark.ci
def test_a_node_is_not_ready_while_dns_has_its_old_address(make_node):
    first, second, moved = nodes = [make_node() for _ in range(3)]
    moved.options += ["--announce-address", "pod.test",
                      "--bus-bind", "127.0.26.1"]
    admin = AdminPort(moved)
    for node in nodes:
        node.options += ["--ring-seeds", f"127.0.0.1:{first.bus_port}",
                         "--quorum-timeout-ms", 10000,
                         "--ring-secret", "s" * 32]
        node.hosts = Hosts(node, "pod.test").publish(["127.0.26.1"])
        node.start(wait=False, env=node.hosts.env)

    def reaches_all(node):
        status = pairs(node.call("KULA.STATUS"))
        return status["copies_least"] == 3 and not status["loading"]

    wait_for(lambda: all(map(reaches_all, nodes)))
    moved.stop()
    moved.options += ["--bus-bind", "127.0.26.2"]
    moved.start(wait=False, env=moved.hosts.env)
    wait_for(lambda: reaches_all(moved))
    for peer in first, second:
        assert admin.status("/readyz") == 503
        assert moved.ctl("ready").returncode == 1
        peer.hosts.publish(["127.0.26.2"])
        wait_for(lambda: reaches_all(peer))
    wait_for(lambda: admin.status("/readyz") == 200)
    assert moved.call("SET", "key", "value")
