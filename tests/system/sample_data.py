"""Keys of every type and form, and a way to compare them between servers.

tests/golden/level3.tar.xz holds fill() followed by change(). Do not alter what
they write.
"""

FAR_MS = 4102444800000  # the year 2100
SIZES = {"small": 3, "medium": 300, "large": 6000}
KINDS = ("hash", "set", "zset", "list", "stream", "bytes")
KEYS = [f"{kind}:{size}" for kind in KINDS for size in SIZES]


def add(pipe, key, numbers):
    """Add one element per number to the key, whose name gives its type."""
    kind = key.split(":")[0]
    texts = {number: f"element-{number:012}" for number in numbers}
    if kind == "hash":
        pipe.hset(key, mapping={text: n for n, text in texts.items()})
    elif kind == "set":
        pipe.sadd(key, *texts.values())
    elif kind == "zset":
        pipe.zadd(key, {text: n % 7 / 2 for n, text in texts.items()})
    elif kind == "list":
        pipe.rpush(key, *texts.values())
    elif kind == "bytes":
        pipe.append(key, "".join(texts.values()))
    else:
        for number, text in texts.items():
            pipe.xadd(key, {"field": text}, id=f"{number + 1}-1")


def fill(client):
    pipe = client.pipeline(transaction=False)
    for key in KEYS:
        add(pipe, key, range(SIZES[key.split(":")[1]]))
        if key.endswith("medium"):
            pipe.pexpireat(key, FAR_MS)
    pipe.execute_command("HPEXPIREAT", "hash:large", FAR_MS, "FIELDS", 1,
                         "element-000000000001")
    pipe.xgroup_create("stream:medium", "group", "0")
    pipe.xreadgroup("group", "consumer", {"stream:medium": ">"}, count=5)
    pipe.execute()


def change(client, step=0):
    """Add to and remove from every key. Each call needs a higher step."""
    pipe = client.pipeline(transaction=False)
    text = f"element-{step:012}"
    for key in KEYS:
        add(pipe, key, range(10000 + 2 * step, 10002 + 2 * step))
    for size in SIZES:
        pipe.hdel(f"hash:{size}", text)
        pipe.srem(f"set:{size}", text)
        pipe.zpopmin(f"zset:{size}")
        pipe.lpop(f"list:{size}")
        pipe.xdel(f"stream:{size}", f"{step + 1}-1")
        pipe.setrange(f"bytes:{size}", step, "x")
    pipe.execute()


def dump(client):
    readers = {
        "hash": client.hgetall,
        "set": client.smembers,
        "zset": lambda key: client.zrange(key, 0, -1, withscores=True),
        "list": lambda key: client.lrange(key, 0, -1),
        "stream": client.xrange,
        "bytes": client.get,
    }
    result = {key: (readers[key.split(":")[0]](key),
                    client.execute_command("PEXPIRETIME", key))
              for key in KEYS}
    result["pending"] = client.xpending("stream:medium", "group")
    result["field expiry"] = client.execute_command(
        "HPEXPIRETIME", "hash:large", "FIELDS", 1, "element-000000000001")
    return result
