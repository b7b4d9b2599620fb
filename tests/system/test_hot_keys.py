"""Hot keys in kula-ctl top and on the admin port."""

import json

import pytest
import redis

from admin_port import AdminPort, basic
from harness import wait_for

HOSTILE = b'\x1b[2J"<b>\n\xff'


def test_top_adds_up_all_nodes(make_ring):
    ring = make_ring(2)
    admin = AdminPort(ring[0])
    ring.start()
    assert ring[0].ctl("top").stdout == "No key stands out.\n"

    def top():
        for node in ring:
            pipeline = node.client().pipeline(transaction=False)
            for _ in range(50):
                pipeline.get("hot").get("hot").get("hot").set(HOSTILE, 1)
            pipeline.execute()
        keys = json.loads(ring[1].ctl("top", "--json").stdout)["keys"]
        return ([(key["key_bytes"], key["nodes"]) for key in keys]
                == [(3, 2), (len(HOSTILE), 2)] and keys)

    read, written = wait_for(top, "both keys at both nodes")
    assert read["key"] == "hot"
    assert read["reads_per_s"] > read["writes_per_s"] == 0
    assert written["writes_per_s"] > written["reads_per_s"] == 0
    wait_for(lambda: top() and ring[0].ctl("top").stdout.endswith(
        r'"\x1b[2J\"<b>\x0a\xff"' + "\n"), "the escaped name")
    assert len(ring[0].ctl("top", 1).stdout.splitlines()) == 2
    assert ring[0].ctl("top", 0).returncode == 2
    wait_for(lambda: top() and ["hot", "hot"] == [
        node["hotkeys"][0]["key"] for node in admin.api("hotkeys")["nodes"]])
    ring[1].kill()
    partial = ring[0].ctl("top")
    assert partial.returncode == 5 and "does not answer" in partial.stdout


def test_names_need_an_administrator(make_node):
    admin = AdminPort(make_node())
    node = admin.node.start()
    node.call("ACL", "SETUSER", "app", "on", ">pw", "~*", "+@all", "-@admin")
    with pytest.raises(redis.exceptions.NoPermissionError):
        node.client(username="app", password="pw").execute_command(
            "KULA.HOTKEYS")
    assert admin.status("/api/v1/hotkeys", basic("app", "pw")) == 403
    assert admin.status("/api/v1/hotkeys") == 200
