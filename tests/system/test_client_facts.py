"""Facts that clients read from INFO, HELLO and XINFO."""

from harness import pairs, wait_for
from sentinels import Wire


def test_info_and_hello_list_the_modules(start_node):
    node = start_node()
    wire = Wire(node.port)
    assert [row["name"] for row in node.info()["modules"]] == [
        "ReJSON", "bf", "search"]
    assert pairs(wire.call("HELLO"))["modules"] == wire.call("MODULE", "LIST")


def test_lag_is_never_negative(start_node):
    call = Wire(start_node().port).call
    for number in (1, 2, 3):
        call("XADD", "s", number, "a", "b")
    for command, read in (("XGROUP CREATE s g 1 ENTRIESREAD 100", 3),
                          ("XREADGROUP GROUP g c COUNT 1 STREAMS s >", 4),
                          ("XGROUP SETID s g 2 ENTRIESREAD 50", 3)):
        call(*command.split())
        group = pairs(call("XINFO", "GROUPS", "s")[0])
        assert (group["entries-read"], group["lag"]) == (read, 0)


def test_expired_fields_are_counted(start_node):
    node = start_node()
    for key, ttl, fields in ("some", 1, "ab"), ("all", 1, "abc"), (0, 0, "a"):
        node.call("HSET", key, *"a1b2c3")
        node.call("HPEXPIRE", key, ttl, "FIELDS", len(fields), *fields)
    wait_for(lambda: node.info()["expired_subkeys"] == 6)
    node.call("CONFIG", "RESETSTAT")
    assert node.info()["expired_subkeys"] == 0
