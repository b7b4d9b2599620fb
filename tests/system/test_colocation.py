"""Co-location rules on real nodes: kula-ctl, learning, restarts, snapshots."""

import json
import os
import shutil
import threading

import pytest
import redis
from admin_port import basic, start_with_admin
from harness import pairs, wait_for
from ports import free_port

KEYS = {f"q:{number}": str(number) for number in range(2000)}
ADD_JOB = """
local id = redis.call('INCR', KEYS[1])
redis.call('HSET', ARGV[1] .. id, 'data', 'x')
return redis.call('LPUSH', KEYS[2], id)"""


def rules(node):
    report = json.loads(node.ctl("colocate", "--json").stdout)
    return {rule["prefix"]: rule["kind"] for rule in report["rules"]}


def slot(node, key):
    return pairs(node.call("KULA.RING", "KEY", key))["slot"]


def has_all_keys(node):
    return node.client().mget(list(KEYS)) == list(KEYS.values())


@pytest.mark.ci
def test_rules_are_added_learned_and_deleted(make_ring):
    ring = make_ring(4)
    admin = start_with_admin(ring)[0]
    client = ring[1].client()
    client.mset(KEYS)
    assert ring[0].ctl("colocate").stdout == "No co-location rules.\n"
    added = ring[2].ctl("colocate", "add", "q:")
    assert added.stdout.splitlines()[1].split()[:3] == [
        "q:", "manual", str(slot(ring[3], "q:7"))]
    assert has_all_keys(ring[3]) and client.dbsize() == len(KEYS)
    assert ring[0].ctl("colocate", "del", "other:").returncode == 1
    assert "(1 for colocate)" in ring[0].ctl("--help").stdout
    assert ring[0].ctl("colocate", "add").returncode == 2

    def add_jobs():
        for _ in range(50):
            client.eval(ADD_JOB, 2, "mail:id", "mail:wait", "mail:job:")
        return rules(ring[0]).get("mail:") == "learned"

    wait_for(add_jobs, "a learned rule")
    assert ring[0].ctl("colocate", "del", "q:").returncode == 0
    assert slot(ring[1], "q:1") != slot(ring[1], "q:2")
    assert has_all_keys(ring[0])
    assert client.llen("mail:wait") == int(client.get("mail:id"))
    assert [rule["kind"] for rule in admin.api("colocation")["colocation"][
        "rules"]] == ["learned", "excluded"]

    # Key names need a login on the admin port.
    def events(*login):
        return admin.request("/api/v1/events", *login).body

    wait_for(lambda: "mail:" in events(), "the event")
    client.config_set("requirepass", "pw")
    wait_for(lambda: admin.status("/api/v1/colocation") == 401, "a password")
    assert admin.status("/api/v1/events") == 401
    assert "mail:" in events(basic("default", "pw"))


def learn(node, queues, rule):
    def add_jobs():
        pipe = node.client().pipeline(transaction=False)
        for queue in queues:
            pipe.eval(ADD_JOB, 2, queue + "id", queue + "wait", queue)
        pipe.execute()
        return rules(node).get(rule) == "learned"

    wait_for(add_jobs, f"the rule {rule}")


def is_spread(node, prefix):
    return slot(node, prefix + "1") != slot(node, prefix + "2")


def add_backlog(node, queue, count, size):
    pipe = node.client().pipeline(transaction=False)
    for number in range(count):
        pipe.hset(f"{queue}late{number}", "data", os.urandom(size))
    pipe.execute()


@pytest.mark.ci
def test_a_pattern_gathers_queues_and_no_cache(start_ring):
    node = start_ring(4)[0]
    client = node.client()
    old, new = ({f"app:{name}:{key}": "v" for key in KEYS}
                for name in ("old", "new"))
    client.mset(old)
    learn(node, [f"app:t{number}:" for number in range(30)] * 4, "app:*:")
    assert not is_spread(node, "app:other:") and is_spread(node, "app:old:")
    client.mset(new)
    wait_for(lambda: is_spread(node, "app:new:"), "a spread cache")
    assert not is_spread(node, "app:t1:")
    assert set(client.mget([*old, *new])) == {"v"}
    assert client.llen("app:t1:wait") == int(client.get("app:t1:id"))


@pytest.mark.full
def test_one_tenant_outgrows_a_pattern_alone(start_ring):
    ring = start_ring(4, "--colocation-max-keys", 4000, "--appendonly", "yes")
    node = ring[0]
    learn(node, [f"app:t{number}:" for number in range(30)] * 4, "app:*:")
    add_backlog(node, "app:t1:", 6000, 1)
    wait_for(lambda: rules(node).get("app:t1:") == "too-large", "an exception")
    node.kill()
    node.start()
    ring.wait_healthy()
    assert rules(node) == {"app:*:": "learned", "app:t1:": "too-large"}
    assert node.call("EXISTS", *(f"app:t1:late{number}"
                                 for number in range(6000))) == 6000


@pytest.mark.full
def test_a_backlog_keeps_its_rule_while_its_owners_have_memory(start_ring):
    ring = start_ring(4, "--colocation-max-keys", 1000)  # and so 2 MB
    node = ring[0]
    for prefix in "mail:", "page:":
        learn(node, [prefix] * 40, prefix)
    add_backlog(node, "mail:", 300, 10_000)
    node.client().mset({f"page:/{n}": os.urandom(10_000) for n in range(300)})
    wait_for(lambda: is_spread(node, "page:"), "a spread cache")
    learn(node, ["later:"] * 40, "later:")
    assert rules(node)["mail:"] == "learned"
    for each in ring:
        each.call("CONFIG", "SET", "maxmemory-policy", "noeviction")
        each.call("CONFIG", "SET", "maxmemory", "4mb")
    wait_for(lambda: rules(node)["mail:"] != "learned", "the rule's end")


def test_a_single_node_takes_no_rules(start_node):
    with pytest.raises(redis.ResponseError, match="single node|not part"):
        start_node().call("KULA.COLOCATE", "ADD", "q:")


@pytest.mark.full
def test_the_cluster_port_forwards_colocated_keys(make_ring):
    ring = make_ring(4)
    for node in ring:
        node.options += ["--cluster-client-port", free_port()]
    ring.start()
    client = redis.Redis(port=ring[0].options[-1], decode_responses=True)
    before = client.execute_command("CLUSTER KEYSLOT", "q:1")
    ring[0].client().mset(KEYS)

    def is_redirected():
        try:
            [client.get(key) for key in list(KEYS)[:200]]
        except redis.ResponseError as error:
            return "MOVED" in str(error)
        return False

    wait_for(is_redirected, "MOVED")
    ring[1].call("KULA.COLOCATE", "ADD", "q:")
    assert [client.get(key) for key in KEYS] == list(KEYS.values())
    assert client.execute_command("CLUSTER KEYSLOT", "q:1") == before


@pytest.mark.full
def test_nodes_are_killed_while_keys_move(start_ring):
    ring = start_ring(5, "--appendonly", "yes")
    ring[0].client().mset(KEYS)
    counts, stop = [], threading.Event()

    def count():
        client = ring[4].client()
        while not stop.is_set():
            counts.append(client.incr("q:count"))

    def change(verb):
        try:
            ring[4].call("KULA.COLOCATE", verb, "q:")
        except redis.ResponseError as error:
            print(error)

    def phase(node):
        return pairs(node.call("KULA.COLOCATE"))["phase"]

    counter = threading.Thread(target=count)
    counter.start()
    try:
        for number, wanted in enumerate(["holding", "cleaning"] * 4):
            victim = ring[number // 2]
            changer = threading.Thread(target=change, args=(
                "DEL" if rules(victim).get("q:") == "manual" else "ADD",))
            changer.start()
            while changer.is_alive() and phase(victim) != wanted:
                pass
            victim.kill()
            victim.start()
            changer.join()
            ring.wait_healthy()
            wait_for(lambda: all(phase(node) == "stable" for node in ring))
            assert has_all_keys(victim)
        assert counter.is_alive()
    finally:
        stop.set()
        counter.join()
    assert counts == list(range(1, len(counts) + 1))
    assert ring[0].client().dbsize() == len(KEYS) + 1


@pytest.mark.full
def test_snapshots_from_under_other_rules_keep_their_keys(start_ring):
    ring = start_ring(4, "--appendonly", "yes")
    ring[0].client().mset(KEYS)
    for verb in "ADD", "DEL":
        for node in ring:
            node.call("SAVE")
        ring[0].call("KULA.COLOCATE", verb, "q:")
        for node in ring:
            node.kill()
        for node in ring:
            shutil.rmtree(node.dir / "appendonlydir")
            shutil.copytree(node.dir / "snapshot", node.dir / "appendonlydir")
        ring.start()
        assert ring[0].ctl("status", "--wait").returncode == 0
        assert has_all_keys(ring[1])
        wait_for(lambda: all(pairs(node.call("KULA.COLOCATE"))["phase"] ==
                             "stable" for node in ring))
        assert ring[2].client().dbsize() == len(KEYS)
    assert "restored keys" in ring[0].ctl("events").stdout
