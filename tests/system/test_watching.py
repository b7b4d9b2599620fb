"""Monitoring is answered while a slow command holds a slot.

The rows are the server's commands without keys, and the admin port's routes.
The slow command outlasts the test, so a row that waits for its slot hangs.
"""

import contextlib
import select
import time
from pathlib import Path

import pytest

import resp
from admin_port import start_with_admin
from harness import TIMEOUT, pairs, wait_for
from ports import free_port

WORKERS = 4
KEY = "{slow}set"

# What follows the command's name in each case. A HELP needs no entry.
WATCHING = {
    **dict.fromkeys("""
        ping time lastsave role dbsize lolwut hello client|getname
        client|getredir client|id client|info client|trackinginfo
        memory|doctor memory|malloc-stats memory|stats module|list
        slowlog|get slowlog|len latency|doctor latency|histogram
        latency|latest hotkeys|get cluster|info cluster|links cluster|myid
        cluster|myshardid cluster|nodes cluster|shards cluster|slots
        command|count command|docs command|info command|list kula.hints
        kula.hotkeys kula.nodes kula.prefixmemory kula.quorum kula.view
        kula.status kula.events kula.feature kula.jobs kula.safetostop
        kula.scale function|dump function|list function|stats ft._list
        pubsub|channels pubsub|shardchannels pubsub|numsub
        pubsub|shardnumsub pubsub|numpat acl|cat acl|list acl|log acl|users
        acl|whoami
        """.split(), [""]),
    "info": ["", "everything", "keyspace"],
    "echo": ["text"],
    "auth": ["default anything"],
    "select": ["0"],
    "client|setname": ["exporter"],
    "client|setinfo": ["lib-name exporter"],
    "config|get": ["*"],
    "commandlog|get": ["10 slow"],
    "commandlog|len": ["slow"],
    "latency|graph": ["command"],
    "latency|history": ["command"],
    "cluster|keyslot": [KEY],
    "cluster|count-failure-reports": ["{id}"],
    "cluster|replicas": ["{id}"],
    "cluster|slaves": ["{id}"],
    "cluster|slot-stats": ["slotsrange 0 16383", "orderby key-count"],
    "command|getkeys": ["get a"],
    "command|getkeysandflags": ["get a"],
    "script|exists": ["0" * 40],
    "script|show": ["0" * 40],
    "acl|getuser": ["default"],
    "acl|dryrun": ["default get a"],
    "kula.order": ["default"],
    "kula.ring": [""],
    "kula.repair": ["status"],
    "kula.topology": ["status"],
    "kula.colocate": ["list"],
    "kula.config": ["list"],
    "kula.database": ["list"],
    "kula.prefix": ["list"],
}

# Cases whose proper reply here is an error.
REFUSED = {"cluster|count-failure-reports", "cluster|links",
           "latency|graph", "script|show"}

NOT_WATCHING = {
    "reads keys or their names": """
        randomkey keys scan clusterscan cluster|countkeysinslot
        cluster|getkeysinslot kula.local kula.version ft.search ft.info""",
    "asks every worker, so it waits for the slow one's turn": "client|list",
    "changes or copies data": """
        flushdb flushall swapdb multi exec discard unwatch wait waitaof save
        bgsave bgrewriteaof sync psync replconf kula.backup debug publish
        ft.create ft.dropindex""",
    "changes the connection": """
        quit reset readonly readwrite asking monitor subscribe psubscribe
        unsubscribe punsubscribe client|caching client|capa
        client|import-source client|maint_notifications client|no-evict
        client|no-touch client|reply client|tracking script|debug""",
    "administers the server": """
        shutdown replicaof slaveof client|kill client|pause client|unblock
        client|unpause config|resetstat config|rewrite config|set
        memory|purge commandlog|reset slowlog|reset latency|reset
        hotkeys|start hotkeys|stop hotkeys|reset module|load module|loadex
        module|unload cluster|addslots cluster|addslotsrange
        cluster|bumpepoch cluster|delslots cluster|delslotsrange
        cluster|failover cluster|flushslots cluster|forget cluster|meet
        cluster|replicate cluster|reset cluster|saveconfig
        cluster|set-config-epoch cluster|setslot script|flush script|kill
        script|load function|delete function|flush function|kill
        function|load function|restore acl|deluser acl|genpass acl|load
        acl|save acl|setuser""",
}
NOT_WATCHING_ROUTES = {"/api/v1/key": "reads a key"}


def rows_without_keys(table):
    for name, _, _, first_key, *_, key_specs, subcommands in table:
        if subcommands:
            yield from rows_without_keys(subcommands)
        elif first_key == ":0" and not key_specs:
            yield name.decode()


def cases_of(node):
    """Return each case's row and words. Fail if a row is not listed."""
    with resp.Client(node.connect()) as client:
        rows = set(rows_without_keys(client("COMMAND")))
    cases = {row: [""] for row in sorted(rows) if row.endswith("|help")}
    cases.update(WATCHING)
    excused = " ".join(NOT_WATCHING.values()).split()
    assert sorted([*cases, *excused]) == sorted(rows)
    return [(row, row.split("|") + tail.split())
            for row in cases for tail in cases[row]]


def test_every_command_without_keys_has_a_case_or_a_reason(start_node):
    assert cases_of(start_node())


def cpu_by_thread(node):
    """In seconds, by thread id."""
    return {int(task.name):
            int((task / "schedstat").read_text().split()[0]) / 1e9
            for task in Path(f"/proc/{node.pid}/task").iterdir()}


def thread_of(node, client, work=("SSCAN", KEY, 0, "MATCH", "*aaaaab")):
    before = cpu_by_thread(node)
    client(*work)
    after = cpu_by_thread(node)
    return max(before, key=lambda tid: after.get(tid, 0) - before[tid])


def hold_slot(node, clients, *first):
    """Run the commands `first`. Start a match of many minutes, and return its
    client.

    It runs on the last worker, which the admin port prefers."""
    clients[0]("SADD", KEY, "a" * 1_000_000)
    clients[0]("EXPIRE", KEY, 3600)  # INFO looks for such keys
    clients[0].many(first)
    threads = {thread_of(node, client): client for client in clients}
    slow = threads[max(threads)]
    before = sum(cpu_by_thread(node).values())
    slow.send("SSCAN", KEY, 0, "MATCH", "*" + "a" * 500_000 + "b")
    wait_for(lambda: sum(cpu_by_thread(node).values()) > before + 0.4)
    return slow


def is_primary(node):
    members = map(pairs, node.call("KULA.NODES"))
    own = next(member for member in members if member["self"])
    return pairs(node.call("KULA.RING", "KEY", KEY))["primary"] == own["number"]


def sweep_commands(node, cases):
    errors = {}
    # Each connection has another worker, and so other links to the peers.
    for view in "node", *["ring"] * WORKERS:
        with resp.Client(node.connect()) as plain, resp.Client(resp.connect(
                (node.host, node.cluster_port), TIMEOUT)) as cluster:
            assert plain("KULA.VIEW", view) == "+OK"
            node_id = cluster("CLUSTER", "MYID").decode()
            for row, words in cases:
                print(view, *words)  # names the row that hangs
                client = cluster if row.startswith("cluster|") else plain
                reply = client(*(w.replace("{id}", node_id) for w in words))
                if str(reply).startswith("-"):
                    errors[row] = reply
    assert set(errors) == REFUSED & {row for row, _ in cases}, errors


def sweep_routes(admin):
    paths = admin.api("")["paths"]
    assert set(NOT_WATCHING_ROUTES) <= set(paths)
    assert admin.status("/readyz") in (200, 503)
    for path in "/healthz", "/metrics", *paths:
        if path not in NOT_WATCHING_ROUTES:
            assert admin.status(path) == 200, path


@pytest.mark.parametrize("count", [pytest.param(1, marks=pytest.mark.ci),
                                   pytest.param(3, marks=pytest.mark.full),
                                   pytest.param(5, marks=pytest.mark.full)])
def test_watching_never_waits_for_data(make_ring, count):
    ring = make_ring(count, "--io-threads", WORKERS)
    for node in ring:
        node.cluster_port = free_port()
        node.options += ["--cluster-client-port", node.cluster_port]
    admin = next(admin for admin in start_with_admin(ring)
                 if count == 1 or is_primary(admin.node))
    node, node_id, cases = admin.node, admin.node.id(), cases_of(admin.node)
    if count == 1:
        node.call("PUBSUB", "NUMPAT")  # the first one waits for worker 0
    else:
        # These need word from the other nodes, whose links may end at the slow
        # worker. PUBSUB then waits for it, and SCRIPT for the quorum timeout.
        cases = [case for case in cases
                 if not case[0].startswith(("pubsub|", "script|"))]
    with contextlib.ExitStack() as stack:
        stack.callback(node.kill)
        clients = [stack.enter_context(resp.Client(node.connect()))
                   for _ in range(2 * WORKERS)]
        slow = hold_slot(node, clients)
        # Their questions reach each worker of the node, and must not stop it.
        for other in ring:
            for _ in range(WORKERS if other is not node else 0):
                assert "redis_version" in other.client().info()
        sweep_commands(node, cases)
        sweep_routes(admin)
        assert node_id[:8] in node.ctl("status", "--json").stdout
        assert not select.select([slow.sock], [], [], 0)[0]


@pytest.mark.ci
@pytest.mark.parametrize("has_ring", [False, True])
def test_background_work_passes_a_slow_command(start_node, start_ring,
                                               has_ring):
    options = "--io-threads", WORKERS
    node = start_ring(1, *options)[0] if has_ring else start_node(*options)
    with contextlib.ExitStack() as stack:
        stack.callback(node.kill)
        clients = [stack.enter_context(resp.Client(node.connect()))
                   for _ in range(2 * WORKERS)]
        # The pause holds back expiry, which reaches "a" after the slow slot.
        slow = hold_slot(node, clients, ("SET", "{slow}brief", 1, "PX", 50),
                         ("SET", "a", 1, "PX", 50),
                         ("CLIENT", "PAUSE", 3_600_000, "WRITE"))
        node.call("CLIENT", "UNPAUSE")
        wait_for(lambda: node.info("stats")["expired_keys"] > 0)
        assert not select.select([slow.sock], [], [], 0)[0]


@pytest.mark.ci
def test_a_new_founder_passes_a_slow_command(make_ring):
    """The tick after its first write needs all slots."""
    node = make_ring(1, "--io-threads", WORKERS).start()[0]
    with contextlib.ExitStack() as stack:
        stack.callback(node.kill)
        clients = [stack.enter_context(resp.Client(node.connect()))
                   for _ in range(2 * WORKERS)]
        work = "EVAL_RO", "for i = 1, 1e6 do end", 0
        slow = max(clients, key=lambda client: thread_of(node, client, work))
        before = sum(cpu_by_thread(node).values())
        slow.send("SADD", KEY, "a" * 1_000_000)
        slow.send("SSCAN", KEY, 0, "MATCH", "*" + "a" * 500_000 + "b")
        wait_for(lambda: sum(cpu_by_thread(node).values()) > before + 0.4)
        node.call("SET", "a", 1, "PX", 50)
        wait_for(lambda: node.info("stats")["expired_keys"] > 0)


def read_echoes(watcher, count):
    while count:
        line = watcher.reply()
        assert isinstance(line, str) and line.startswith("+"), line
        count -= '"ECHO"' in line


@pytest.mark.full
@pytest.mark.alone  # a starved peer leaves a real gap
def test_the_end_of_one_monitor_does_not_close_the_next(start_ring):
    """The peers report its expired subscription as a gap. Busy workers delay
    that report, unless it takes the link of the new monitor's request."""
    ring = start_ring(3, "--io-threads", WORKERS)
    work = "EVAL_RO", "for i = 1, 1e6 do end", 0
    slow = "EVAL_RO", "for i = 1, 2e7 do end", 0
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(resp.Client(ring[0].connect()))
                   for _ in range(2 * WORKERS)]
        workers = {thread_of(ring[0], each, work): each for each in clients}
        for watcher in workers.values():
            time.sleep(4)  # the last subscription expires
            others = [each for each in workers.values() if each is not watcher]
            for client in others:
                client.send(*slow)
            assert watcher("MONITOR") == "+OK"
            for client in others:
                client.reply()
            for node in ring:
                node.call("ECHO", "seen")
            read_echoes(watcher, len(ring))
            watcher.send("RESET")
            while watcher.reply() != "+RESET":
                pass
