"""Certificates expire while the links that they opened stay up."""

import signal

import pytest

from harness import TIMEOUT, wait_for

pytestmark = pytest.mark.full


def install(client, identity):
    client.execute_command("KULA.VIEW", "NODE")
    client.execute_command("CONFIG", "SET", "tls-cert-file", str(identity.cert),
                           "tls-key-file", str(identity.key))


def start(make_ring, authority, is_tls_only):
    """Return a ring whose first two nodes have certificates about to expire."""
    ring = make_ring(3, "--tls-cluster", "yes", "--io-threads", 1)
    for node in ring:
        if is_tls_only:
            authority.secure(node)
        else:
            node.options += authority.server_options()
    ring.start()
    assert ring[2].ctl("safe-to-stop", f"--wait={TIMEOUT}").returncode == 0
    clients = [node.client() for node in ring[:2]]
    for client in clients:
        client.ping()
    brief = authority.issue_brief("brief", seconds=6)
    for client in clients:
        install(client, brief)
    wait_for(lambda: all(client.info("tls")["tls_cert_expires_in_seconds"] < 0
                         for client in clients))
    return ring, clients


@pytest.mark.parametrize("is_tls_only", [False, True])
def test_a_node_that_could_not_link_again_must_not_stop(make_ring, authority,
                                                        is_tls_only):
    ring, clients = start(make_ring, authority, is_tls_only)
    for options in [], ["--reserve", "--force"]:
        done = ring[2].ctl("safe-to-stop", *options)
        assert done.returncode == 1 and "NOT SAFE" in done.stdout
        for part in "expired", "SIGHUP", *(f":{n.port})" for n in ring[:2]):
            assert part in done.stdout
    if is_tls_only:
        headline = ring[2].ctl("status").stdout.splitlines()[0]
        assert "certificate has expired" in headline

    ring[2].stop()
    ring[2].start(wait=False)
    wait_for(lambda: "TLS fails" in ring[2].log())
    wait_for(lambda: "cut off by TLS" in ring[2].ctl("status").stdout)
    said = ring[2].ctl("status").stdout
    assert "--force" not in said and "do not answer" not in said

    for client in clients:
        install(client, authority.node)
    ring.wait_healthy()
    assert ring[2].ctl("safe-to-stop", f"--wait={TIMEOUT}").returncode == 0


def test_a_frozen_node_is_not_blamed_on_its_certificate(make_ring, authority):
    ring = make_ring(3, "--tls-cluster", "yes", *authority.server_options())
    ring.start()
    ring[2].process.send_signal(signal.SIGSTOP)
    try:
        wait_for(lambda: "TLS fails (the handshake timed out)" in ring[0].log())
        assert "cut off by TLS" not in ring[0].ctl("status").stdout
    finally:
        ring[2].process.send_signal(signal.SIGCONT)
