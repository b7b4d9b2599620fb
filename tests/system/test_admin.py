"""The admin port: metrics, health checks, JSON, access rules and limits."""

import concurrent.futures
import contextlib
import json
import re
import socket
import ssl
from urllib.parse import quote

import pytest
import redis

from admin_port import AdminPort, basic, start_with_admin
from guide_ring import Files
from harness import CTL, SERVER, TIMEOUT, TOP, pairs, run, wait_for

PASSWORD = "s3:cr\u00e9t"
MAX_CONNECTIONS = 64


@pytest.fixture
def start_admin(make_node):
    def start(*options, wait=True):
        admin = AdminPort(make_node(*options))
        admin.node.start(wait)
        return admin
    return start


def connect(admin):
    return socket.create_connection(("127.0.0.1", admin.port), TIMEOUT)


def read_until_closed(connection):
    data = b""
    with contextlib.suppress(ConnectionError):
        while chunk := connection.recv(65536):
            data += chunk
    return data


def exchange(admin, request):
    with connect(admin) as connection:
        with contextlib.suppress(ConnectionError):
            connection.sendall(request)
        return read_until_closed(connection)


def names_of(samples):
    return {re.sub(r"(_bucket)?{.*", "", series) for series in samples}


@pytest.mark.sanitize
def test_metrics_equal_info_and_a_scrape_is_not_traffic(start_admin):
    admin = start_admin("--ring-name", "a.b")
    client = admin.node.client()
    client.set("key", "value", ex=1000)
    client.mget("key", "missing", "key")
    with pytest.raises(redis.ResponseError):
        client.lpop("key")
    admin.metrics()
    samples = admin.metrics()
    info = client.info("everything")
    for series, expected in {
        "redis_up": 1,
        "redis_keyspace_hits_total": 2,
        "redis_keyspace_misses_total": 1,
        "redis_commands_processed_total": info["total_commands_processed"],
        "redis_memory_max_bytes": info["maxmemory"],
        'redis_db_keys_expiring{db="db0"}': 1,
        'redis_commands_total{cmd="mget"}': 1,
        'redis_commands_latencies_usec_bucket{cmd="mget",le="+Inf"}': 1,
        'redis_commands_latencies_usec_sum{cmd="mget"}':
            info["cmdstat_mget"]["usec"],
        'redis_errors_total{err="WRONGTYPE"}': 1,
        'kula_node_state{peer="1",state="up",phase="normal"}': 1,
        'kula_ring_info{ring="a.b",node="1",quorum_mode="sloppy"}': 1,
        "kula_accepts_writes": 1,
        "kula_ring_owned_ratio": 1,
    }.items():
        assert samples[series] == expected, series
    assert "cmdstat_info" not in info
    response = admin.request(
        "/metrics", {"Accept": "application/openmetrics-text;version=1.0.0"})
    assert "openmetrics" in response.getheader("Content-Type")
    assert "# TYPE redis_errors counter\nredis_errors_total{" in response.body
    assert response.body.endswith("\n# EOF\n")
    client.config_set("maxmemory", 1)
    wait_for(lambda: admin.metrics()["kula_accepts_writes"] == 0)


@pytest.mark.ci
def test_ring_reports_follow_a_crash(make_ring):
    ring = make_ring(4, "--appendonly", "yes", "--node-timeout-ms", 2000,
                     "--slowlog-log-slower-than", 0)
    admin = start_with_admin(ring)[0]
    client = ring[0].client()
    key = b"<b>\0\xff &"
    client.set(key, "value")
    found = admin.api(f"key?name={quote(key)}")
    assert found["placement"]["owners"] == pairs(
        client.execute_command("KULA.RING", "KEY", key))["owners"]
    wait_for(lambda: sorted(found["placement"]["owners"]) == [
        node["number"] for node in admin.api(f"key?name={quote(key)}")["nodes"]
        if node["copy"]["kind"] == "string"], "the three copies")
    assert ["SET", "<b>\0\\xff &", "value"] in [
        entry["command"] for node in admin.api("slowlog")["nodes"]
        for entry in node["slowlog"]]
    assert admin.metrics()[
        'kula_request_duration_seconds_count{op="write"}'] == 1
    wait_for(lambda: sorted(
        node["info"]["server"]["tcp_port"]
        for node in admin.api("overview")["nodes"]) == sorted(
            node.port for node in ring), "an answer from every node")

    ring[3].kill()
    wait_for(lambda: admin.metrics()['kula_ring_nodes{state="down"}'] == 1)
    for i in range(100):
        client.set(i, "value")
    assert len(admin.api("jobs")["nodes"]) == 3
    assert admin.metrics()["kula_copies_reachable"] == 2
    assert admin.metrics()['redis_commands_total{cmd="set"}'] == 101
    assert "kula_hints_pending" not in names_of(admin.metrics())

    # Some keys now lack a quorum of owners, so this node stands in.
    ring[2].kill()
    wait_for(lambda: all(client.set(i, "value") for i in range(100))
             and "kula_hints_pending" in names_of(admin.metrics()), "hints")

    # Every row of the table has a source, which a renamed field would break.
    with pytest.raises(redis.ResponseError):
        client.execute_command("NOSUCH")
    table = set(re.findall(r'{"(\w+)",', (
        TOP / "src/system/admin/metric_table.c").read_text()))
    # These need TLS, a transfer or a feeder; see below, test_console.py and
    # test_feeders.py.
    assert table - names_of(admin.metrics()) <= {
        "kula_tls_cert_expiry_timestamp_seconds", "kula_job_progress_ratio",
        "kula_job_eta_seconds", "kula_fed_slots"}
    ring[0].stop()


def test_certificate_expiry(make_node, authority):
    admin = AdminPort(authority.secure(make_node("--tls-auth-clients", "no")))
    admin.node.start()
    end = run("openssl", "x509", "-noout", "-enddate", "-in",
              authority.node.cert).stdout.strip().split("=")[1]
    expiry = wait_for(lambda: admin.metrics().get(
        "kula_tls_cert_expiry_timestamp_seconds"))
    assert abs(expiry - ssl.cert_time_to_seconds(end)) < 2


@pytest.mark.sanitize
def test_every_listed_path_answers_without_a_ring(start_admin):
    admin = start_admin("--port", 0, "--unixsocket", "socket",
                        "--requirepass", PASSWORD, wait=False)
    login = basic("default", PASSWORD)
    wait_for(lambda: admin.status("/readyz") == 200)
    paths = admin.api("", login)["paths"]
    assert len(paths) >= 10
    for path in paths:
        name = path.split("/")[-1]
        body = admin.api(f"{name}?name=", login)
        assert (body["schema"], body["ok"]) == (f"kula.{name}/1", True)
    assert "\nkula_ring_members 1\n" in admin.request("/metrics", login).body
    admin.node.stop()


@pytest.mark.full
def test_not_ready_until_the_ring_is_found(make_ring):
    ring = make_ring(3)
    admin = AdminPort(ring[0])
    ring[0].start(wait=False)
    wait_for(lambda: admin.status("/healthz") == 200)
    response = admin.request("/readyz")
    assert (response.status, response.body) == (503, "loading\n")
    assert admin.metrics()["redis_loading_dump_file"] == 1
    assert "copy" not in admin.api("key?name=a")["nodes"][0]
    ring.start()
    wait_for(lambda: admin.status("/readyz") == 200)
    ring[1].kill()
    ring[2].kill()
    wait_for(lambda: admin.request("/readyz").body == "no quorum\n")
    assert admin.status("/healthz") == 200


@pytest.mark.sanitize
def test_beyond_loopback_needs_the_password(start_admin):
    admin = start_admin("--admin-bind", "*")
    for path in ("/healthz", "/readyz"):
        assert admin.status(path, {"Host": "kula.example"}) == 200
    # AUTH accepts any password while none is set.
    assert admin.status("/metrics", basic("default", "any")) == 403
    admin.node.call("CONFIG", "SET", "requirepass", PASSWORD)
    for path in ("/", "/main.js"):  # the sign-in form
        assert admin.status(path) == 200
        assert admin.status(path, basic("default", "outdated")) == 200
    for path in ("/api/v1/", "/api/v1/history", "/metrics", "/api/v1/info",
                 "/unknown"):
        response = admin.request(path)
        assert response.status == 401
        assert response.getheader("WWW-Authenticate").startswith("Basic ")
        for headers in (basic("default", ""), basic("default", PASSWORD + "x"),
                        basic("other", PASSWORD), {"Authorization": "Basic ="},
                        {"Authorization": "Bearer wrong"},
                        {"Authorization": "Digest x"}):
            assert admin.status(path, headers) == 401, (path, headers)
    for headers in (basic("default", PASSWORD), basic("", PASSWORD),
                    {"Authorization": f"bearer {PASSWORD}".encode()}):
        for path in ("/", "/metrics", "/api/v1/slowlog"):
            assert admin.status(path, {"Host": "db.example", **headers}) == 200
    assert admin.api("info", basic("", PASSWORD))[
        "info"]["stats"]["acl_access_denied_auth"] == 20


def test_info_has_every_module(start_admin):
    modules = start_admin().api("info")["info"]["modules"]
    assert modules["ReJSON"]["ver"] == modules["bf"]["ver"] == 20600


def test_acl_rules_hold(start_admin, tmp_path):
    admin = start_admin("--admin-bind", "*")
    rules = Files(tmp_path, CTL).directives["user"][-1].split()[3:]
    admin.node.call("ACL", "SETUSER", "metrics", "on", ">PASSWORD", *rules)
    user = basic("metrics", "PASSWORD")
    assert "\nkula_ring_members 1\n" in admin.request("/metrics", user).body
    for path in ("/api/v1/slowlog", "/api/v1/key?name=a"):
        assert admin.status(path, user) == 403
    admin.node.call("ACL", "SETUSER", "metrics", "+@all", "~a")
    assert admin.status("/api/v1/key?name=a", user) == 200
    assert admin.status("/api/v1/key?name=b", user) == 403
    admin.node.call("ACL", "SETUSER", "metrics", "off")
    assert admin.status("/metrics", user) == 401


def data_paths(admin, login=None):
    return ["/metrics", *(path + "?name=a" * path.endswith("key")
                          for path in admin.api("", login)["paths"])]


def test_loopback_needs_a_login_if_clients_do(start_admin):
    admin, login = start_admin(), basic("default", PASSWORD)
    paths = ["/api/v1/", *data_paths(admin)]
    admin.node.call("CONFIG", "SET", "requirepass", PASSWORD)
    for path in ("/", "/healthz", "/readyz"):
        assert admin.status(path) == 200
    for path in paths:
        response = admin.request(path)
        assert response.status == 401
        assert response.getheader("WWW-Authenticate").startswith("Basic ")
        unprompted = admin.request(path, {"X-Requested-With": "fetch"})
        assert unprompted.status == 401
        assert unprompted.getheader("WWW-Authenticate").startswith("Bearer ")
        assert json.loads(response.body)["error"].startswith("NOAUTH")
        assert admin.status(path, basic("default", PASSWORD)) == 200
    assert admin.status("/metrics", basic("default", "wrong")) == 401
    admin.node.client(password=PASSWORD).execute_command(
        "ACL SETUSER nobody on >pw")
    # Its refusals are no replies to clients.
    before = admin.api("info", login)["info"]
    assert admin.status("/api/v1/slowlog") == 401
    assert admin.status("/metrics", basic("nobody", "pw")) == 403
    after = admin.api("info", login)["info"]
    assert after["errorstats"] == before["errorstats"]
    assert after["stats"]["total_error_replies"] == \
        before["stats"]["total_error_replies"]


@pytest.mark.parametrize("rule", ["off", "-@all", ">own"])
def test_loopback_has_the_rights_of_the_default_user(start_admin, rule):
    admin = start_admin("--user", "app", "on", ">pw", "~*", "+@all")
    admin.node.call("ACL", "SETUSER", "default", rule)
    for path in data_paths(admin, basic("app", "pw")):
        assert admin.status(path) == 401, path
        assert admin.status(path, basic("app", "pw")) == 200, path


@pytest.mark.parametrize("guard", ["certificate", "unixsocket", "rename"])
def test_a_password_stands_in_for_other_guards(make_node, authority, guard):
    node = make_node("--user", "app", "on", ">pw", "~*", "+@all", *{
        "unixsocket": ["--port", 0, "--unixsocket", "socket"],
        "rename": ["--rename-command", "INFO", "hidden"]}.get(guard, []))
    admin = AdminPort(
        authority.secure(node) if guard == "certificate" else node)
    node.start(wait=False)
    wait_for(lambda: admin.status("/readyz") == 200)
    for path in "/metrics", "/api/v1/info", "/api/v1/history":
        assert admin.status(path) == 401
        refusal = admin.request(path, basic("default", "any"))
        assert refusal.status == 403 and "set requirepass" in refusal.body
        assert admin.status(path, basic("app", "pw")) == 200
    if guard == "certificate":
        node.call("CONFIG", "SET", "tls-auth-clients", "optional")
        assert admin.status("/metrics") == 200


@pytest.mark.sanitize
def test_foreign_host_is_refused_on_loopback(start_admin):
    # Two names of one address share a listener.
    admin = start_admin("--admin-bind", "127.0.0.1", "localhost")
    for host in ("localhost", "LocalHost:1", "127.0.0.1:80", "[::1]:9121"):
        assert admin.status("/metrics", {"Host": host}) == 200, host
    for host in ("rebound.example", "localhost.example:80", "192.0.2.1", "[",
                 "127.0.0.1.example", "x" * 1000):
        for path in ("/", "/api/v1/slowlog"):
            assert admin.status(path, {"Host": host}) == 403, host


def test_console_is_embedded_whole(start_admin):
    admin = start_admin()
    for source in (TOP / "src/system/admin/console").iterdir():
        response = admin.request(f"/{source.name}")
        assert response.body == source.read_text()
        assert "default-src 'none'" in response.getheader(
            "Content-Security-Policy")
    assert admin.request("/").body == admin.request("/index.html").body
    assert f"http://{admin.address}/" in admin.node.log()


@pytest.mark.sanitize
def test_bad_requests(start_admin):
    admin = start_admin()
    for path, status in (("/../etc/passwd", 404), ("/api/v1/none", 404),
                         ("/api/v1/key", 400), ("/api/v1/key?a=b", 400)):
        assert admin.status(path) == status, path
    for method in ("POST", "PUT", "DELETE"):
        assert admin.request("/metrics", method=method).status == 405
    head = exchange(admin, b"HEAD /metrics HTTP/1.0\r\n\r\n")
    assert head.startswith(b"HTTP/1.0 200") and head.endswith(b"\r\n\r\n")
    for request in (b"\0\xff\r\n\r\n", b"*1\r\n$4\r\nPING\r\n",
                    b"GET /" + b"a" * 20000,
                    b"GET / HTTP/1.1\r\n" + b"A: b\r\n" * 10000,
                    b"GET / HTTP/1.1\r\nContent-Length: 99999\r\n\r\n"):
        assert b" 200 " not in exchange(admin, request)
    flood = exchange(admin, b"GET /metrics HTTP/1.1\r\n\r\n" * 100000)
    assert flood.count(b" 200 ") < 100000
    assert admin.status("/metrics") == 200
    admin.node.stop()


@pytest.mark.sanitize
def test_a_response_outlasts_a_half_close(start_admin):
    with connect(start_admin()) as connection:
        connection.sendall(b"GET /metrics HTTP/1.0\r\n\r\n")
        connection.shutdown(socket.SHUT_WR)
        head, _, body = read_until_closed(connection).partition(b"\r\n\r\n")
    assert len(body) > 16384
    assert b"Content-Length: %d" % len(body) in head.split(b"\r\n")


def test_idle_connections_cannot_lock_others_out(start_admin):
    admin = start_admin()
    with contextlib.ExitStack() as stack:
        idle = [stack.enter_context(connect(admin))
                for _ in range(3 * MAX_CONNECTIONS)]
        assert admin.status("/metrics") == 200
        for connection in idle:
            connection.setblocking(False)

        def is_open(connection):
            try:
                return connection.recv(1) != b""
            except BlockingIOError:
                return True
        wait_for(lambda: sum(map(is_open, idle)) < MAX_CONNECTIONS)
        admin.node.stop()


@pytest.mark.sanitize
def test_concurrent_and_abandoned_requests(start_admin):
    admin = start_admin()
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        assert set(pool.map(admin.status, ["/metrics"] * 24)) == {200}
    for _ in range(100):
        with connect(admin) as connection:
            connection.sendall(b"GET /api/v1/overview HTTP/1.1\r\n\r\n")
    assert admin.status("/healthz") == 200
    admin.node.stop()


@pytest.mark.full
def test_trickling_request_is_cut_off(start_admin):
    with connect(start_admin()) as connection:
        def is_cut_off():
            try:
                connection.sendall(b"a")
            except ConnectionError:
                return True
        connection.sendall(b"GET /")
        wait_for(is_cut_off)


def test_port_problems_stop_the_start(start_admin, make_node):
    admin = start_admin()
    second = make_node("--admin-port", admin.port).start(wait=False)
    assert second.process.wait(TIMEOUT) == 1
    assert "(admin-port, admin-bind)" in second.log()
    result = run(SERVER, "--port", admin.port, "--admin-port", admin.port,
                 "--check-config")
    assert result.returncode == 2 and "must differ" in result.stderr


@pytest.mark.sanitize
def test_tls(make_node, authority, stranger):
    """It needs neither tls-port nor a CA, and asks for no certificate."""
    cert, key = authority.node
    admin = AdminPort(make_node("--tls-cert-file", cert, "--tls-key-file", key,
                                "--admin-bind", "*", "--requirepass", PASSWORD),
                      authority.context(None))
    admin.node.start()
    assert "https://" in admin.node.log()
    assert admin.status("/healthz") == 200
    assert admin.status("/metrics") == 401
    assert admin.api("info", basic("default", PASSWORD))["ok"]
    with connect(admin) as plain, contextlib.suppress(ConnectionError):
        plain.sendall(b"GET /healthz HTTP/1.0\r\n\r\n")
        assert b"HTTP" not in plain.recv(100)
    with contextlib.ExitStack() as stack:
        for _ in range(2 * MAX_CONNECTIONS):
            stack.enter_context(connect(admin)).sendall(b"\x16\x03")
        assert admin.status("/healthz") == 200
    admin.node.client(password=PASSWORD).execute_command(
        "CONFIG", "SET", "tls-cert-file", str(stranger.node.cert),
        "tls-key-file", str(stranger.node.key))
    admin.tls = stranger.context(None)
    assert admin.status("/healthz") == 200
    admin.node.stop()
    result = run(SERVER, "--admin-port", admin.port, "--admin-tls", "yes",
                 "--check-config")
    assert result.returncode == 2 and "needs tls-cert-file" in result.stderr


def test_disk_and_last_backup(start_admin, tmp_path):
    admin = start_admin()

    def ring_info():
        return admin.api("overview")["nodes"][0]["info"]["ring"]

    wait_for(lambda: ring_info()["dir_total_bytes"])
    assert 0 < ring_info()["dir_free_bytes"] <= ring_info()["dir_total_bytes"]
    assert ring_info()["last_backup_time"] == 0
    began = admin.node.call("TIME")[0]
    assert admin.node.ctl("backup", tmp_path / "backup.rdb").returncode == 0
    assert ring_info()["last_backup_time"] >= began
