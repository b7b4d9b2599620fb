"""TLS for clients, kula-ctl and the bus."""

import contextlib
import json
import os
import resource
import selectors
import shutil
import signal
import socket
import ssl
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from certificates import NEW_KEY, Identity, openssl
from harness import CTL, SERVER, TIMEOUT, run, wait_for
from ports import free_port
from steady_load import SteadyLoad

LOOPS = pytest.mark.parametrize("loop", ["epoll", "io_uring"])


@pytest.fixture(autouse=True)
def no_system_certificates(monkeypatch):
    """redis-py would load them all for each connection."""
    monkeypatch.setenv("SSL_CERT_FILE", os.devnull)


@pytest.fixture(scope="module")
def expired(authority):
    return authority.issue("expired", days=0)


@pytest.fixture
def start_secure(make_node, authority):
    def start(*options, loop="io_uring", **popen_options):
        return authority.secure(make_node(*options)).start(
            env={**os.environ, "KULA_LOOP": loop}, **popen_options)
    return start


def plain(port):
    return socket.create_connection(("127.0.0.1", port), TIMEOUT)


def connect(port, context, **options):
    return context.wrap_socket(plain(port), server_hostname="127.0.0.1",
                               **options)


def read_to_end(connection):
    data = bytearray()
    with contextlib.suppress(ConnectionResetError):
        while chunk := connection.recv(1 << 16):
            data += chunk
    return data


def when_readable(call):
    while True:
        try:
            return call()
        except ssl.SSLWantReadError:
            yield selectors.EVENT_READ


def visit(connection):
    """Shake hands and PING without blocking. Yield to wait for input."""
    yield from when_readable(connection.do_handshake)
    connection.sendall(b"PING\r\n")
    reply = yield from when_readable(connection.recv)
    if not reply or reply.startswith(b"-ERR max number of clients"):
        raise ConnectionError(reply)
    assert reply == b"+PONG\r\n"


def ping(connection):
    connection.sendall(b"PING\r\n")
    return connection.recv(100)


def served_name(node, authority):
    with connect(node.port, authority.context(authority.user)) as connection:
        return connection.getpeercert()["subject"][0][0][1]


def links(node):
    info = node.info("tls")
    return info["bus_links_tls"], info["bus_links_plain"]


class ManualClient:
    """A TLS client that decides where its ciphertext is cut."""

    def __init__(self, port, context):
        self.socket = plain(port)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input, self.output = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = context.wrap_bio(self.input, self.output,
                                    server_hostname="127.0.0.1")
        self._pump(self.tls.do_handshake)

    def _pump(self, step):
        while True:
            try:
                return step()
            except ssl.SSLWantReadError:
                self.socket.sendall(self.output.read())
                data = self.socket.recv(1 << 16)
                assert data, "the server closed the connection"
                self.input.write(data)

    def seal(self, data):
        """Return the ciphertext; at first it includes the handshake's end."""
        self.tls.write(data)
        return self.output.read()

    def read(self, size):
        data = b""
        while len(data) < size:
            data += self._pump(lambda: self.tls.read(size - len(data)))
        return data


# ---- clients ----

@pytest.mark.ci
@LOOPS
@pytest.mark.sanitize
def test_concurrent_clients_with_all_value_sizes(start_secure, loop):
    node = start_secure("--io-threads", 1, loop=loop)

    def work(number):
        client = node.client(decode_responses=False)
        for size in [1, 100, 8000, 12000, 16384, 70000] * 5 + [3 << 20]:
            value = os.urandom(size)
            pipeline = client.pipeline(transaction=False).set(number, value)
            assert pipeline.get(number).get(number).execute() == \
                [True, value, value]

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(work, range(8)))


@LOOPS
@pytest.mark.sanitize
def test_records_cut_anywhere(start_secure, authority, loop):
    node = start_secure("--io-threads", 1, loop=loop)
    context = authority.context(authority.user)
    clients = [ManualClient(node.port, context) for _ in range(4)]
    other = node.client()
    for size, cut in [(5, 3), (5, 5), (5, -1), (16000, 6), (16000, -1),
                      (40000, 17000)]:
        value = b"v" * size
        requests = [client.seal(b"ECHO %s\r\n" % value) for client in clients]
        for part in slice(cut), slice(cut, None):
            # The server finds all sockets readable at once, and batches them.
            node.pause()
            for client, request in zip(clients, requests):
                client.socket.sendall(request[part])
            node.resume()
            assert other.ping()
        reply = b"$%d\r\n%s\r\n" % (size, value)
        assert [client.read(len(reply)) for client in clients] == [reply] * 4


@LOOPS
def test_slow_reader_gets_every_reply(start_secure, authority, loop):
    node = start_secure(loop=loop)
    node.call("SET", "key", "v" * 100000)
    with connect(node.port, authority.context(authority.user)) as connection:
        connection.sendall(b"GET key\r\n" * 200 + b"QUIT\r\n")
        wait_for(lambda: any(int(client["omem"]) > 0
                             for client in node.client().client_list()))
        assert read_to_end(connection) == \
            b"$100000\r\n%s\r\n" % (b"v" * 100000) * 200 + b"+OK\r\n"


@pytest.mark.sanitize
def test_damaged_record_closes_only_its_connection(start_secure, authority):
    node = start_secure()
    client = ManualClient(node.port, authority.context(authority.user))
    request = client.seal(b"SET key value\r\n")
    client.socket.sendall(request[:-1] + bytes([request[-1] ^ 1]))
    with pytest.raises(ssl.SSLError, match="BAD_RECORD_MAC"):
        client.read(1)
    assert node.call("GET", "key") is None


def test_blocked_client_that_leaves_takes_nothing(start_secure, authority):
    node = start_secure()
    with connect(node.port, authority.context(authority.user)) as connection:
        connection.sendall(b"BLPOP jobs 0\r\n")
        wait_for(lambda: node.info()["blocked_clients"] == 1)
        connection.unwrap()
    node.call("RPUSH", "jobs", "job")
    assert node.call("LLEN", "jobs") == 1


@pytest.mark.sanitize
@pytest.mark.parametrize("port", ["port", "bus_port"])
def test_bad_certificates_are_refused(start_secure, authority, stranger,
                                      expired, port):
    node = start_secure("--tls-cluster", "yes")
    port = getattr(node, port)
    for identity, alert in [(expired, "CERTIFICATE_EXPIRED"),
                            (stranger.user, "UNKNOWN_CA"),
                            (None, "CERTIFICATE_REQUIRED")]:
        with pytest.raises(ssl.SSLError, match=alert):
            connect(port, authority.context(identity)).recv(1)
    with plain(port) as connection:
        connection.sendall(b"Ku\x01\x01 PING\r\n")
        assert read_to_end(connection) == b""
    wait_for(lambda: node.info("tls")["tls_failures"] == 4)
    assert "failed: certificate has expired" in node.log()
    with connect(port, authority.context(authority.user)) as connection:
        assert ping(connection)


def test_client_certificates_can_be_optional(start_secure, authority,
                                             stranger):
    node = start_secure("--tls-cluster", "yes")
    for mode in "optional", "no":
        node.call("CONFIG SET", "tls-auth-clients", mode)
        assert ping(connect(node.port, authority.context(None))) == \
            b"+PONG\r\n"
        with pytest.raises(ssl.SSLError, match="CERTIFICATE_REQUIRED"):
            connect(node.bus_port, authority.context(None)).recv(1)
    node.call("CONFIG SET", "tls-auth-clients", "optional")
    with pytest.raises(ssl.SSLError, match="UNKNOWN_CA"):
        connect(node.port, authority.context(stranger.user)).recv(1)


def test_protocols_ciphers_and_sessions(start_secure, authority):
    node = start_secure()
    context = authority.context(authority.user)

    def open_one(**options):
        connection = connect(node.port, context, **options)
        assert ping(connection) == b"+PONG\r\n"
        return connection

    assert open_one(session=open_one().session).session_reused
    node.call("CONFIG SET", "tls-session-caching", "no",
              "tls-ciphersuites", "TLS_CHACHA20_POLY1305_SHA256")
    assert not open_one(session=open_one().session).session_reused
    assert open_one().cipher()[:2] == ("TLS_CHACHA20_POLY1305_SHA256",
                                       "TLSv1.3")
    first = "ECDHE-ECDSA-CHACHA20-POLY1305"
    second = "ECDHE-ECDSA-AES256-GCM-SHA384"
    node.call("CONFIG SET", "tls-protocols", "TLSv1.2",
              "tls-ciphers", f"{first}:{second}")
    assert open_one().cipher()[:2] == (second, "TLSv1.2")
    node.call("CONFIG SET", "tls-prefer-server-ciphers", "yes")
    assert open_one().cipher()[0] == first


def test_refusal_is_sent_over_tls(start_secure, authority):
    node = start_secure()
    node.client().config_set("maxclients", 1)
    assert read_to_end(connect(node.port, authority.context(authority.user))) \
        == b"-ERR max number of clients reached\r\n"


def few_descriptors(count=256):
    resource.setrlimit(resource.RLIMIT_NOFILE, (count, count))


@pytest.mark.ci
@pytest.mark.parametrize("start", [b"", b"\x16\x03"])
def test_silent_connections_lock_nobody_out(start_secure, authority, start):
    node = start_secure("--io-threads", 1, preexec_fn=few_descriptors)
    idle = [plain(node.port) for _ in range(200)]
    for connection in idle:
        connection.sendall(start)
    with connect(node.port, authority.context(authority.user)) as connection:
        assert ping(connection) == b"+PONG\r\n"
    assert read_to_end(idle[0]) == b""
    assert "too many unfinished handshakes" in node.log()
    node.stop()


@pytest.mark.full
def test_idle_connections_leave_the_memory_to_keys(start_secure, authority):
    """Other overhead counts against maxmemory after half a minute.

    The keys take 19 MB, and the program with the clients' share about 21. The
    connections add 24, so the limit lies midway between the two outcomes."""
    client = start_secure("--maxmemory", "52mb").client()
    port = client.connection.port
    for number in range(450):
        client.mset({f"{number}:{i}": os.urandom(4000) for i in range(10)})
    context = authority.context(authority.user)
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(50) as pool:
        for idle in pool.map(lambda _: connect(port, context), range(900)):
            assert ping(stack.enter_context(idle)) == b"+PONG\r\n"
        for _ in range(35):
            time.sleep(1)
            assert client.set("key", "value")


@pytest.mark.full
@pytest.mark.parametrize("threads", [1, 2])
@pytest.mark.alone
def test_a_storm_of_connections_is_served(start_secure, authority, threads):
    """More clients than descriptors have said hello when the server wakes.
    Of two workers, one is slow to take those that the other has accepted."""
    node = start_secure("--io-threads", threads, "--tls-auth-clients", "no",
                        "--enable-debug-command", "yes",
                        preexec_fn=lambda: few_descriptors(128))
    # A full server closes clients that are silent for two seconds. Without
    # certificates to check or show, they keep up with it more easily.
    context = authority.context(None)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    sleeper = connect(node.port, context)
    assert ping(sleeper) == b"+PONG\r\n"
    node.process.send_signal(signal.SIGSTOP)
    sleeper.sendall(b"DEBUG SLEEP 0.3\r\n")
    storm = [connect(node.port, context, do_handshake_on_connect=False)
             for _ in range(300)]
    with selectors.DefaultSelector() as waiting:
        for connection in storm:
            connection.setblocking(False)
            steps = visit(connection)
            waiting.register(connection, next(steps), steps)
        node.process.send_signal(signal.SIGCONT)
        polled, unanswered, errors = time.monotonic(), {}, []
        while waiting.get_map():
            previous, polled = polled, time.monotonic()
            ready = waiting.select(TIMEOUT)
            assert ready, f"{len(waiting.get_map())} clients are not served"
            # Waiting for the server is not the clients' silence.
            previous += time.monotonic() - polled
            polled = time.monotonic()
            for key, _ in ready:
                try:
                    more, error = next(key.data, None), None
                except OSError as closed:
                    more, error = None, closed
                unanswered[key.fd] = max(unanswered.get(key.fd, 0),
                                         time.monotonic() - previous)
                # A client that this loop has starved may be closed.
                if error and unanswered[key.fd] <= 1:
                    errors.append(error)
                if not more:
                    waiting.unregister(key.fileobj).fileobj.close()
    assert sleeper.recv() == b"+OK\r\n"
    # So few descriptors leave a maxclients of about 40. More clients than that
    # can finish their handshakes before this loop closes one.
    assert len(errors) <= node.info("stats")["rejected_connections"], errors
    assert "cannot accept a connection" not in node.log()
    node.stop()


@pytest.mark.full
def test_handshake_times_out(start_secure):
    node = start_secure()
    with plain(node.port) as connection:
        connection.sendall(b"\x16\x03")
        assert read_to_end(connection) == b""
    assert "the handshake timed out" in node.log()


# ---- configuration ----

def test_bad_configuration_stops_the_start(authority, stranger, expired,
                                           tmp_path):
    locked = authority.issue("locked", password="secret")
    server_only = authority.issue("server", usage="serverAuth")
    hashed = tmp_path / "trusted"
    hashed.mkdir()
    shutil.copy(authority.cert, hashed)
    openssl("rehash", hashed)

    def check(identity, *options):
        result = run(SERVER, "--check-config", "--tls-port", free_port(),
                     *authority.server_options(identity), *options)
        assert result.returncode == (2 if result.stderr else 0)
        return result.stderr

    good, bus = authority.node, ["--tls-cluster", "yes"]
    assert "tls-key-file" in check(good, "--tls-key-file", "")
    assert "tls-ca-cert-file" in check(good, "--tls-ca-cert-file", "")
    assert "No such file" in check(Identity("missing", good.key))
    assert "private key" in check(Identity(good.cert, stranger.node.key))
    assert "has expired" in check(expired)
    assert "private key" in check(locked)
    assert "invalid protocols" in check(good, "--tls-protocols", "SSLv3")
    assert "invalid ciphers" in check(good, "--tls-ciphers", "none")
    assert "DH parameters" in check(good, "--tls-dh-params-file", good.cert)
    assert "issuer" in check(stranger.node, *bus)
    assert "unusable client certificate" in check(server_only, *bus)
    assert not check(server_only, *bus,
                     "--tls-client-cert-file", locked.cert,
                     "--tls-client-key-file", locked.key,
                     "--tls-client-key-file-pass", "secret")
    assert not check(locked, "--tls-key-file-pass", "secret")
    assert not check(good, *bus, "--tls-ca-cert-file", "",
                     "--dir", tmp_path, "--tls-ca-cert-dir", "trusted")


def test_certificates_reload(start_secure, authority, expired, tmp_path):
    node = start_secure()
    old = node.client()
    assert old.ping()
    live = Identity(tmp_path / "live.crt", tmp_path / "live.key")

    def install(identity):
        for source, target in zip(identity, live):
            shutil.copy(source, target)

    def use(identity):
        node.call("CONFIG SET", "tls-cert-file", str(identity.cert),
                  "tls-key-file", str(identity.key))

    for bad in expired, Identity(authority.user.cert, authority.node.key):
        with pytest.raises(redis.ResponseError, match="Unable to update TLS"):
            use(bad)
    assert old.config_get("tls-cert-file") == \
        {"tls-cert-file": str(authority.node.cert)}
    assert served_name(node, authority) == "node"
    install(authority.issue("second"))
    use(live)
    assert served_name(node, authority) == "second"

    install(expired)
    node.process.send_signal(signal.SIGHUP)
    wait_for(lambda: "TLS certificates not loaded" in node.log())
    assert served_name(node, authority) == "second"
    assert "configuration reloaded" in node.log()
    install(authority.issue("third", days=2))
    node.process.send_signal(signal.SIGHUP)
    wait_for(lambda: served_name(node, authority) == "third")
    wait_for(lambda: node.info("tls")["tls_cert_expires_in_seconds"] > 86400)

    install(authority.node)
    old.config_set("tls-auto-reload-interval", 1)
    wait_for(lambda: served_name(node, authority) == "node")


def certify(directory, name, days, issuer=None):
    """Make a certificate that may also sign others."""
    made = Identity(directory / f"{name}.crt", directory / f"{name}.key")
    openssl("req", "-x509", *NEW_KEY, "-noenc", "-days", days,
            "-subj", f"/CN={name}", "-keyout", made.key, "-out", made.cert,
            "-addext", "keyUsage=keyCertSign,digitalSignature",
            *(["-CA", issuer.cert, "-CAkey", issuer.key] if issuer else []))
    return made


def test_expiry_covers_the_certificates_in_use(make_node, tmp_path):
    root, clients, unused = (certify(tmp_path, *facts) for facts in [
        ("root", 50), ("clients", 20), ("unused", 5)])
    renewed = Identity(tmp_path / "renewed.crt", root.key)
    openssl("req", "-x509", "-key", root.key, "-days", 70, "-subj", "/CN=root",
            "-out", renewed.cert)
    middle = certify(tmp_path, "middle", 30, root)
    direct, indirect = (certify(tmp_path, name, 90, issuer) for name, issuer
                        in [("direct", root), ("indirect", middle)])
    port = free_port()
    node = make_node("--tls-port", port, "--tls-cert-file", "chain",
                     "--tls-key-file", "key", "--tls-ca-cert-file", "trusted")

    def days_left():
        return round(node.info("tls")["tls_cert_expires_in_seconds"] / 86400)

    for chain, trusted, days in [
            ([direct], [root], 50),
            ([indirect, middle], [root], 30),
            ([direct, root], [root, renewed], 70),
            ([direct], [unused, clients], 20),
            ([direct], [unused, clients, root], 50)]:
        shutil.copy(chain[0].key, node.dir / "key")
        for name, parts in ("chain", chain), ("trusted", trusted):
            (node.dir / name).write_text(
                "".join(part.cert.read_text() for part in parts))
        if node.is_running():
            node.process.send_signal(signal.SIGHUP)
        else:
            node.start()
        wait_for(lambda: days_left() == days, f"{days} days")

    context = ssl.create_default_context(cafile=root.cert)
    context.check_hostname = False
    context.load_cert_chain(*certify(tmp_path, "app", 1, clients))
    with connect(port, context) as connection:
        assert ping(connection) == b"+PONG\r\n"
    wait_for(lambda: days_left() == 20, "the CA of the client")


def test_tls_replication_needs_a_bus_certificate_only_in_a_ring(
        start_secure, make_node, authority):
    server_only = authority.issue("server only", usage="serverAuth")
    options = "--tls-replication", "yes"
    unfit = *options, *authority.server_options(server_only)
    assert "cannot form a ring" in start_secure(*unfit).log()
    check = run(SERVER, "--check-config", *unfit,
                "--ring-seeds", f"127.0.0.1:{free_port()}")
    assert "unusable client certificate" in check.stderr

    first = start_secure(*options)
    start_secure(*options, "--ring-seeds", f"127.0.0.1:{first.bus_port}")
    wait_for(lambda: links(first)[0] > 0)
    with pytest.raises(redis.ResponseError, match="Unable to update TLS"):
        first.here("CONFIG SET", "tls-cert-file", str(server_only.cert),
                   "tls-key-file", str(server_only.key))


# ---- kula-ctl and the bus ----

def test_ctl(start_secure, authority, stranger):
    node = start_secure()

    def ctl(*arguments, **options):
        return run(CTL, "-p", node.port, *arguments, **options)

    cert, key = authority.user
    mine = ["--cert", cert, "--key", key]
    assert ctl("status", "--cacert", authority.cert, "--key", key, "--cert",
               cert, "-u", f"rediss://127.0.0.1:{node.port}").returncode == 0
    assert "slot 14687" in ctl("--tls", "--insecure", *mine,
                               "ring", "--key", "mykey").stdout
    system = {"env": {**os.environ, "SSL_CERT_FILE": str(authority.cert)}}
    assert ctl("--tls", *mine, "status", **system).returncode == 0
    for result, message in [
            (ctl("--tls", *mine, "--sni", "other", "status", **system),
             "hostname mismatch"),
            (ctl(*stranger.cli_options(), "status"), "self-signed"),
            (ctl("--tls", "--insecure", "status"), "certificate required"),
            (ctl(*authority.cli_options(stranger.user), "status"),
             "unknown ca"),
            (ctl("status"), "if this is a TLS port, use --tls")]:
        assert result.returncode == 3 and message in result.stderr


@pytest.mark.full
def test_ctl_checks_host_names(make_ring, authority):
    def serve(node, name, hosts):
        cert, key = authority.issue(name, hosts=hosts)
        node.here("CONFIG", "SET", "tls-cert-file", str(cert),
                  "tls-key-file", str(key))

    def mismatches(*options):
        result = run(CTL, *authority.cli_options(), "-p", ring[0].port,
                     *options, "hints")
        count = (result.stdout + result.stderr).count("hostname mismatch")
        assert count > 0 or result.returncode == 0, result.stderr
        return count

    ring = make_ring(2)
    for node, address in zip(ring, ["127.0.0.2", "127.0.0.3"]):
        authority.secure(node)
        node.options += ["--bind", node.host, address,
                         "--bus-bind", node.host, address,
                         "--announce-address", address]
        node.client_options["ssl_check_hostname"] = False
        node.ctl_options.append("--no-host-check")
    ring.start()
    assert mismatches("-h", "127.0.0.2") == 1
    assert mismatches("-h", "127.0.0.2", "--no-host-check") == 0

    serve(ring[0], "own2", "IP:127.0.0.2")
    assert mismatches() == 1, "the other node's is checked"
    ring[0].ctl_options.remove("--no-host-check")
    assert "Reissue" in ring[0].ctl("status").stdout.splitlines()[0]
    serve(ring[1], "own3", "IP:127.0.0.3")
    assert mismatches() == mismatches("-h", "127.0.0.2") == 0
    assert mismatches("--sni", "cache.test") == 1

    for node in ring:
        serve(node, "common", "DNS:cache.test")
    assert mismatches("-h", "127.0.0.2") == 1
    assert mismatches("-h", "127.0.0.2", "--sni", "cache.test") == 0


def test_import_over_tls(start_secure, start_redis, authority):
    port = free_port()
    source = start_redis("--tls-port", port, *authority.server_options())
    value = os.urandom(1 << 20).hex()
    source.call("MSET", "small", 1, "large", value)
    node = start_secure()
    result = node.ctl("import", f"rediss://127.0.0.1:{port}")
    assert result.returncode == 0, result.stderr
    assert node.call("MGET", "small", "large") == ["1", value]


@pytest.mark.ci
@pytest.mark.sanitize
def test_ring_with_only_tls(make_ring, authority):
    ring = make_ring(3, "--tls-replication", "yes")
    for node in ring:
        authority.secure(node)
    ring.start()
    value = os.urandom(4 << 20).hex()
    ring[0].call("SET", "large", value)
    for node in ring:
        assert node.call("GET", "large") == value
        wait_for(lambda: links(node)[0] > 0)
        assert links(node)[1] == 0
    # Handshakes go on in the turns that serve only other nodes.
    context = authority.context(authority.user)
    with SteadyLoad(ring):
        for _ in range(20):
            with connect(ring[0].port, context) as connection:
                assert ping(connection) == b"+PONG\r\n"


def test_node_does_not_join_a_foreign_peer(make_node, authority, stranger):
    seed = stranger.secure(make_node("--tls-cluster", "optional")).start()
    node = authority.secure(make_node(
        "--tls-cluster", "optional",
        "--ring-seeds", f"127.0.0.1:{seed.bus_port}")).start(wait=False)
    wait_for(lambda: "failed: self-signed certificate" in node.log())
    assert len(seed.call("KULA.NODES")) == 1


def test_running_ring_moves_to_tls(start_ring, authority):
    ring = start_ring(3, *authority.server_options())
    with SteadyLoad(ring) as load:
        for mode in "optional", "yes":
            for node in ring:
                load.wait_for_progress()
                node.here("CONFIG SET", "tls-cluster", mode)
            wait_for(lambda: all(links(node)[1] == 0 for node in ring))
        load.wait_for_progress()
    assert (load.errors, load.wrong) == ([], [])
    load.check_data(ring[0])
    for node in ring:
        assert links(node)[0] > 0 and node.info("tls")["tls_failures"] == 0
    outsider, = ring.add()
    outsider.start(wait=False)
    wait_for(lambda: "the peer does not use TLS" in ring[0].log())
    assert len(ring[0].call("KULA.NODES")) == 3


@pytest.mark.full
def test_ring_moves_to_tls_by_restarts(start_ring, authority):
    ring = start_ring(3)
    with SteadyLoad(ring) as load:
        for node in ring:
            node.options += [*authority.server_options(), "--tls-cluster",
                             "optional", "--tls-port", free_port()]
            load.restart(node)
            ring.wait_healthy()
        for node in ring:
            node.here("CONFIG SET", "tls-cluster", "yes")
        load.wait_for_progress()
    assert [e for e in load.errors if "LOADING" not in e] == load.wrong == []
    port = ring[0].info("tls")["tls_port"]
    status = CTL, "-p", port, *authority.cli_options(), "status", "--json"
    wait_for(lambda: run(*status).returncode == 0,
             "gossip to bring the last node's TLS port")
    assert len(json.loads(run(*status).stdout)["nodes"]) == 3


@pytest.mark.full
def test_plain_links_end_when_tls_is_required(start_ring, authority):
    ring = start_ring(2, *authority.server_options())
    wait_for(lambda: links(ring[0])[1] > 0)
    ring[0].here("CONFIG SET", "tls-cluster", "yes")
    wait_for(lambda: links(ring[0]) == links(ring[1]) == (0, 0))


@pytest.mark.full
def test_ring_moves_to_tls_by_reload(make_ring, authority, tmp_path):
    """The procedure in security.md."""
    config = tmp_path / "tls.conf"
    config.touch()
    ring = make_ring(2, "--include", config).start()
    cert, key = authority.node
    for mode in "optional", "yes":
        config.write_text(
            f"tls-cert-file {cert}\ntls-key-file {key}\n"
            f"tls-ca-cert-file {authority.cert}\ntls-cluster {mode}\n")
        for node in ring:
            node.process.send_signal(signal.SIGHUP)
            wait_for(lambda: node.call("CONFIG", "GET", "tls-cluster")[1]
                     == mode)
        wait_for(lambda: all(links(node)[1] == 0 for node in ring))
    ring[0].call("SET", "key", "value")
    assert ring[1].call("GET", "key") == "value" and links(ring[1])[0] > 0
