"""Memory by key prefix, in kula-ctl and on the admin port."""

import json

from admin_port import basic, start_with_admin
from harness import wait_for

HOSTILE = b'\x1b[2J"<b>\n\xff:'


def test_prefixes_add_up_and_stay_text(make_ring):
    ring = make_ring(2)
    admin = start_with_admin(ring)[0]
    client = ring[0].client()
    client.mset({f"app:cart:{i}": "x" * 1000 for i in range(50)})
    client.set(HOSTILE + b"1", "x" * 9000)

    def complete():
        report = json.loads(ring[1].ctl("memory", "--json").stdout)
        return report["complete"] and report["keys"] == 102 and report

    rows = {row["prefix"]: row for row in wait_for(complete)["prefixes"]}
    assert rows["app:cart:"]["parent"] == "app:"
    assert rows["app:"]["keys"] == 100 and rows["app:"]["bytes"] > 100000
    lines = ring[0].ctl("memory").stdout.splitlines()
    assert [line.split()[-1] for line in lines[1:4]] == [
        '"app:"', '"app:cart:"', r'"\x1b[2J\"<b>\x0a\xff:"']
    assert [node["prefixmemory"]["keys"]
            for node in admin.api("prefixmemory")["nodes"]] == [51, 51]

    for node in ring:
        node.call("ACL", "SETUSER", "app", "on", ">pw", "+@all", "-@admin")
    assert admin.status("/api/v1/prefixmemory", basic("app", "pw")) == 403
    assert admin.status("/api/v1/history", basic("app", "pw")) == 200
    ring[0].call("ACL", "SETUSER", "app", "-info")
    assert admin.status("/api/v1/history", basic("app", "pw")) == 403
