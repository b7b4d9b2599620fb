"""SORT with patterns reads keys that it does not name."""

import threading

from harness import wait_for

IDS = [str(number) for number in range(200)]


def queue_sort(pipe, sign):
    """Rewrite every weight, then sort by them without waiting in between."""
    for number in IDS:
        pipe.set(f"weight:{number}", sign * int(number))
    pipe.sort("ids", by="weight:*", get="user:*->name", start=0, num=2)


def test_sort_sees_pipelined_writes_through_any_node(start_ring):
    ring = start_ring(3)
    pipe = ring[0].client().pipeline(transaction=False)
    pipe.sadd("ids", *IDS)
    for number in IDS:
        pipe.hset(f"user:{number}", "name", f"n{number}")
    pipe.execute()
    for node in range(3):
        for sign, expected in ((1, ["n0", "n1"]), (-1, ["n199", "n198"])):
            pipe = ring[node].client().pipeline(transaction=False)
            queue_sort(pipe, sign)
            pipe.set("weight:100", -1000)  # must not overtake the SORT
            assert pipe.execute()[-2] == expected

    client = ring[1].client()
    client.connection.send_packed_command(client.connection.pack_commands([
        *(("SET", f"weight:{number}", number) for number in IDS),
        ("MULTI",), ("SORT", "ids", "BY", "weight:*", "LIMIT", 0, 2),
        ("EXEC",)]))
    replies = [client.connection.read_response() for _ in range(len(IDS) + 3)]
    assert replies[-1] == [["0", "1"]]

    assert client.sort("ids", by="weight:*", desc=True, store="out") == len(IDS)
    assert ring[2].client().sort("out", by="nosort") == IDS[::-1]


def test_sort_is_isolated_from_other_threads(start_node):
    node = start_node("--io-threads", "2")
    node.call("SADD", "ids", *IDS)
    done = threading.Event()

    def write(client):
        value = 0
        while not done.is_set():
            value += 1
            client.mset({f"value:{number}": value for number in IDS})

    writers = [threading.Thread(target=write, args=(node.client(),))
               for _ in range(2)]
    for writer in writers:
        writer.start()
    try:
        wait_for(lambda: node.call("EXISTS", "value:0"))
        client = node.client()
        for _ in range(100):
            assert len(set(client.sort("ids", get="value:*"))) == 1
    finally:
        done.set()
        for writer in writers:
            writer.join()
