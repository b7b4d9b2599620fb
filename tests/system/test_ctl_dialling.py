"""kula-ctl reaches servers behind DNS names, and with TLS settings of their
own."""

import os
import socket
import ssl
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import CTL, TIMEOUT, run
from private_hosts import hosts_preload

SILENT_DNS = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <unistd.h>

int getaddrinfo(const char *host, const char *service,
                const struct addrinfo *hints, struct addrinfo **found) {
    __typeof__(getaddrinfo) *next = dlsym(RTLD_NEXT, "getaddrinfo");

    while (!(hints->ai_flags & AI_NUMERICHOST)) pause();
    return next(host, service, hints, found);
}
"""


def test_each_address_of_a_name_is_tried(start_node, tmp_path):
    node, hosts = start_node(), tmp_path / "hosts"
    hosts.write_text("".join(f"{address} cache.test\n" for address in
                             ("127.0.0.2", "127.0.0.3", node.host)))
    # The first refuses. The second has a full backlog, so it never answers.
    with socket.create_server(("127.0.0.3", node.port), backlog=0) as silent, \
            socket.create_connection(silent.getsockname()):
        result = run(CTL, "-h", "cache.test", "-p", node.port, "--timeout",
                     TIMEOUT, "ready",
                     env=dict(os.environ, LD_PRELOAD=hosts_preload(tmp_path),
                              NSS_WRAPPER_HOSTS=str(hosts)))
    assert result.returncode == 0, result.stdout + result.stderr


def test_the_timeout_includes_the_lookup(tmp_path):
    shim = tmp_path / "silent_dns.so"
    run("cc", "-shared", "-fPIC", "-xc", "-", "-o", shim, input=SILENT_DNS,
        check=True)
    result = run(CTL, "-h", "cache.test", "--timeout", 0.2, "status",
                 env=dict(os.environ, LD_PRELOAD=str(shim)))
    assert result.returncode == 3
    assert "no answer from DNS in time" in result.stderr


def name_sent_by(authority, client):
    """Run client(port) against a TLS server that hangs up."""
    context, seen = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), []
    context.load_cert_chain(authority.user.cert, authority.user.key)
    context.sni_callback = lambda _, name, __: seen.append(name)
    with ThreadPoolExecutor() as pool, \
            socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(TIMEOUT)
        pool.submit(client, listener.getsockname()[1])
        context.wrap_socket(listener.accept()[0], server_side=True).close()
    return seen[0]


@pytest.mark.parametrize("host, options, sent", [
    ("localhost", [], "localhost"), ("127.0.0.1", [], None),
    ("localhost", ["--sni", "other"], "other")])
def test_the_server_name_is_sent(authority, host, options, sent):
    assert sent == name_sent_by(authority, lambda port: run(
        CTL, "--tls", "--insecure", "-h", host, "-p", port, *options, "ready"))


@pytest.mark.ci
def test_a_ring_and_a_source_have_their_own_tls(make_node, authority, stranger):
    ring = authority.secure(make_node()).start()
    source = stranger.secure(make_node()).start()
    source.call("SET", "key", "value")
    url = f"rediss://127.0.0.1:{source.port}"
    identity = {"KULA_SOURCE_CERT": stranger.user.cert,
                "KULA_SOURCE_KEY": stranger.user.key}

    def code(*arguments, **variables):
        return run(CTL, *arguments, env={
            **os.environ, "KULA_URL": f"rediss://127.0.0.1:{ring.port}",
            "KULA_CACERT": authority.cert, "KULA_CERT": authority.user.cert,
            "KULA_KEY": authority.user.key, **identity, **variables}).returncode

    assert code("import", url) == 3
    # SSL_CERT_FILE replaces the system's CAs.
    assert code("import", url, SSL_CERT_FILE=stranger.cert) == 0
    assert ring.call("GET", "key") == "value"
    own = {"KULA_SOURCE_CACERT": stranger.cert}
    assert code("--cacert", authority.cert, "compare", url, **own) == 0
    assert "another" == name_sent_by(stranger, lambda port: code(
        "compare", f"rediss://127.0.0.1:{port}", KULA_SOURCE_SNI="another",
        **own))
    source.call("FLUSHALL")
    assert code("export", url, **own) == 0
    assert source.call("GET", "key") == "value"
