"""kula-ctl import from a Redis master that real Sentinels manage."""

import contextlib
import json
import signal
import subprocess
import threading

import pytest
import redis
from redis.sentinel import Sentinel

from harness import CTL, TIMEOUT, run, wait_for
from ports import free_port
from redis_peer import contents
from test_follow import follow  # noqa: F401

NAME, PASSWORD, SENTINEL_PASSWORD = "shop", "of-the-data", "of-the-sentinels"


class Group:
    """A master, its replicas and their Sentinels. Only SENTINEL FAILOVER starts
    a failover, so a busy machine causes none."""

    def __init__(self, start_redis, replicas, sentinels, password):
        options = "--masterauth", PASSWORD
        self.master = start_redis(*options, password=PASSWORD)
        self.replicas = [
            start_redis(*options, "--replicaof", "127.0.0.1", self.master.port,
                        "--replica-priority", 0 if index else 1,
                        password=PASSWORD) for index in range(replicas)]
        for replica in self.replicas:
            wait_for(lambda: b"link_status:up" in replica.call("INFO"))
        self.sentinels = [start_redis(start=False, password=password)
                          for _ in range(sentinels)]
        for sentinel in self.sentinels:
            config = sentinel.dir / "sentinel.conf"
            config.write_text(f"""
                port {sentinel.port}
                bind 127.0.0.1
                dir {sentinel.dir}
                logfile log
                requirepass "{password or ''}"
                sentinel monitor {NAME} 127.0.0.1 {self.master.port} 2
                sentinel auth-pass {NAME} {PASSWORD}
                sentinel down-after-milliseconds {NAME} 600000
            """)
            sentinel.command[1:] = config, "--sentinel"
            sentinel.start()
        for sentinel in self.sentinels:
            wait_for(lambda: len(sentinel.call("SENTINEL", "SENTINELS", NAME))
                     == sentinels - 1, "the Sentinels to meet")
        self.url = self.sentinels[0].url

    def fail_over(self):
        """The last Sentinel leads, which is not the one of the URL."""
        def promoted():
            port = int(leader.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME",
                                   NAME)[1])
            return next((one for one in self.replicas if one.port == port), 0)

        leader = self.sentinels[-1]
        wait_for(lambda: leader.call("SENTINEL", "FAILOVER", NAME))
        self.master = wait_for(promoted, "a replica to be promoted")
        self.replicas.remove(self.master)


@pytest.fixture
def start_group(start_redis, monkeypatch):
    def start(replicas=0, sentinels=1, password=None):
        monkeypatch.setenv("KULA_SOURCE_AUTH", PASSWORD)
        monkeypatch.setenv("KULA_SENTINEL_AUTH", password or "")
        return Group(start_redis, replicas, sentinels, password)

    return start


class Application:
    """Writes numbered keys, and repeats a write until it is acknowledged."""

    def __init__(self, ports):
        self.acknowledged = 0
        self.use_sentinels(ports)

    def use_sentinels(self, ports):
        self.client = Sentinel(
            [("127.0.0.1", port) for port in ports],
            sentinel_kwargs={"password": SENTINEL_PASSWORD}
        ).master_for(NAME, password=PASSWORD, socket_timeout=TIMEOUT)

    def write(self, stop):
        while not stop.wait(0.002):
            with contextlib.suppress(redis.ConnectionError):
                self.client.set(f"key:{self.acknowledged}", self.acknowledged)
                self.acknowledged += 1

    @contextlib.contextmanager
    def writing(self):
        stop = threading.Event()
        thread = threading.Thread(target=self.write, args=[stop])
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join()

    def await_writes(self):
        goal = self.acknowledged + 200
        wait_for(lambda: self.acknowledged >= goal, "the application's writes")


@pytest.mark.full
def test_kula_replaces_sentinel_under_a_writing_client(
        start_group, make_ring, follow, monkeypatch):  # noqa: F811
    group = start_group(2, 3, SENTINEL_PASSWORD)
    application = Application([one.port for one in group.sentinels])
    with application.writing():
        directives = json.loads(run(CTL, "import", group.url, "--dry-run",
                                    "--json").stdout)["directives"]
        ring = make_ring(3)
        ports = [free_port() for _ in ring]
        for node, port in zip(ring, ports):
            values = {"<the Sentinels' password>": SENTINEL_PASSWORD,
                      "<the master's password>": PASSWORD,
                      str(group.sentinels[0].port): port, "9379": free_port()}
            for name, value in (line.split(" ", 1) for line in directives):
                node.options += [f"--{name}", values.get(value, value)]
            node.client_options = {"password": PASSWORD}
        monkeypatch.setenv("REDISCLI_AUTH", PASSWORD)
        follower = follow(ring.start()[0], group, NAME)
        application.await_writes()

        # Redis waits for its replicas, so the source itself loses no write.
        group.master.process.terminate()
        group.master.process.wait(TIMEOUT)
        group.sentinels[0].close()
        group.fail_over()
        application.await_writes()
    report = follower.cut_over()
    assert (report["failovers"], report["directives"]) == (1, [])

    application.use_sentinels(ports)
    for server in group.master, *group.replicas, *group.sentinels:
        server.close()
    with application.writing():
        application.await_writes()
    numbers = range(application.acknowledged)
    assert ring[2].call("MGET", *(f"key:{n}" for n in numbers)) == \
        list(map(str, numbers))


def test_the_master_and_the_directives(start_group, start_node, monkeypatch):
    group, node = start_group(), start_node()
    sentinel = group.sentinels[0]
    group.master.call("SET", "key", "value")
    result = node.ctl("import", f"127.0.0.1:{sentinel.port}")
    assert result.stdout.splitlines()[2:] == [
        f"    sentinel-port {sentinel.port}", "    role-port 9379",
        "    sentinel-master-names mymaster shop",
        "    requirepass <the master's password>",
        "A password directive is needed only if clients log in without an ACL "
        "user's name."], result.stderr
    assert PASSWORD not in result.stdout + result.stderr
    assert "EQUAL" in node.ctl("compare", group.url, NAME).stdout

    def refusal(code, *words):
        result = node.ctl(*words)
        assert result.returncode == code, result.stderr
        return result.stderr

    sentinel.call("SENTINEL", "MONITOR", "jobs", "127.0.0.1", free_port(), 2)
    for words in [], ["shpo"]:
        message = refusal(2, "import", group.url, *words)
        assert "name one of its masters" in message and "jobs" in message
    assert "not a Sentinel" in refusal(2, "import", group.master.url, NAME)
    monkeypatch.delenv("KULA_SOURCE_AUTH")
    assert "name one of its masters" in refusal(2, "export", group.url)
    assert "the master's password" in refusal(4, "import", group.url, NAME)
    sentinel.call("ACL", "SETUSER", "default", ">other")
    assert "KULA_SENTINEL_AUTH" in refusal(4, "import", group.url, NAME)


@pytest.mark.full
def test_a_frozen_master_is_left(start_group, start_node, follow):  # noqa: F811
    group, node = start_group(2), start_node()
    # The other replica cannot follow, so the failover never ends formally.
    group.replicas[1].call("CONFIG", "SET", "masterauth", "wrong")
    group.replicas[1].call("CLIENT", "KILL", "TYPE", "master")
    group.master.call("RPUSH", "list", "before")
    wait_for(lambda: group.replicas[0].call("EXISTS", "list"))
    follower = follow(node, group)
    group.master.process.send_signal(signal.SIGSTOP)
    group.fail_over()
    group.master.call("RPUSH", "list", "after")
    assert follower.cut_over()["failovers"] == 1
    assert node.call("LRANGE", "list", 0, -1) == ["before", "after"]


@pytest.mark.full
@pytest.mark.parametrize("has_own_keys", [False, True])
def test_writes_that_the_failover_discards(start_group, start_node,
                                           follow, has_own_keys):  # noqa: F811
    group, node = start_group(1), start_node()
    if has_own_keys:
        node.call("SET", "own", 1)
    follower = follow(node, group, "--yes")
    group.replicas[0].call("CONFIG", "SET", "masterauth", "wrong")
    group.replicas[0].call("CLIENT", "KILL", "TYPE", "master")
    group.master.call("SET", "discarded", 1)
    wait_for(lambda: node.call("GET", "discarded"))
    group.fail_over()
    group.master.call("SET", "new", 1)
    if has_own_keys:
        assert "left as it is" in follower.result(8)["error"]
        assert node.call("GET", "own") == "1"
    else:
        assert follower.cut_over()["snapshots"] == 2
        assert contents(node) == contents(group.master)


@pytest.mark.full
def test_no_cut_over_without_most_sentinels(start_group, start_node,
                                            follow):  # noqa: F811
    group = start_group(0, 3)
    follower = follow(start_node(), group, "--wait=3")
    for sentinel in group.sentinels[1:]:
        sentinel.close()
    assert "most Sentinels do not answer" in follower.cut_over(8)["error"]
    follow(start_node(), group, "--force").cut_over()


@pytest.mark.full
def test_a_failover_that_cannot_be_followed(start_group, start_node,
                                            follow):  # noqa: F811
    group = start_group(1)
    wait_for(lambda: group.master.call("PUBSUB", "CHANNELS"))
    direct = follow(start_node(), group.master)
    direct.wait_for("a failover could go unnoticed").cut_over()
    follower = follow(start_node(), group, "--method", "scan")
    group.fail_over()
    assert "failed over" in follower.cut_over(8)["error"]


def test_both_ways_as_a_restricted_user(start_group, start_node, monkeypatch):
    group, node = start_group(password=SENTINEL_PASSWORD), start_node()
    address = f"127.0.0.1:{group.sentinels[0].port}"
    group.sentinels[0].call(
        "ACL", "SETUSER", "client", "on", f">{SENTINEL_PASSWORD}", "+role",
        "+sentinel|master", "+sentinel|get-master-addr-by-name",
        "+sentinel|sentinels")
    monkeypatch.setenv("KULA_SENTINEL_USER", "client")
    for words in [address, NAME], [f"redis://{address}"]:
        group.master.call("SET", "key", "of redis")
        done = node.ctl("import", *words, "--yes")
        assert node.call("GETSET", "key", "of kula") == "of redis", done.stderr
        done = node.ctl("export", *words, "--yes")
        assert done.returncode == 0, done.stderr
        assert group.master.call("GET", "key") == b"of kula"
    assert f"masters: {NAME}" in node.ctl("export", address, "shpo").stderr
    assert node.ctl("export", "dump.rdb", NAME).returncode == 2


@pytest.mark.full
def test_an_export_notices_a_failover(start_group, start_node, tmp_path):
    group, node = start_group(1), start_node()
    log = tmp_path / "export.log"
    with log.open("w") as output, subprocess.Popen(
            [CTL, "-p", str(node.port), "export", group.url, NAME, "--follow"],
            stderr=output) as export:
        try:
            wait_for(lambda: "To cut over" in log.read_text())
            group.fail_over()
            node.call("SET", "key", "value")
            export.send_signal(signal.SIGINT)
            assert export.wait(TIMEOUT) == 8, log.read_text()
        finally:
            export.kill()
    wait_for(lambda: node.ctl("export", group.url, "--yes").returncode == 0)
    assert group.master.call("GET", "key") == b"value"
