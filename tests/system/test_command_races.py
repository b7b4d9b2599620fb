"""Race every command of several keys against a writer, on six nodes.

The writer is a transaction that reads three keys, and then replaces them all.
A single node gives the outcomes of the two possible orders. The ring, which
has the keys in different replica sets, must give one of those.
"""

import functools
import itertools
import random
import time

import pytest

from divided import (at_once, connect, delayed, is_error, led_keys, multi,
                     relayed_ring)

SCRIPT = "return {redis.call('GET', KEYS[1]), redis.call('GET', KEYS[2])}"
SWAP = ("local a, b = redis.call('GET', KEYS[1]), redis.call('GET', KEYS[2]) "
        "redis.call('SET', KEYS[1], b or '') "
        "redis.call('SET', KEYS[2], a or '')")
LIBRARY = f"""#!lua name=races
redis.register_function('swap', function(KEYS) {SWAP} end)
redis.register_function{{function_name='look', flags={{'no-writes'}},
                        callback=function(KEYS) {SCRIPT} end}}"""


def scored(members):
    return [word for member in members for word in (member, member)]


# For each type: fill a key with some numbers, and read all of it.
TYPES = {
    "string": (lambda key, ns: [("SET", key, "".join(map(str, ns)))], "GET"),
    "list": (lambda key, ns: [("RPUSH", key, *ns)], "LRANGE 0 -1"),
    "set": (lambda key, ns: [("SADD", key, *ns)], "SMEMBERS"),
    "zset": (lambda key, ns: [("ZADD", key, *scored(ns))],
             "ZRANGE 0 -1 WITHSCORES"),
    "geo": (lambda key, ns: [("GEOADD", key, n, n, n) for n in ns],
            "ZRANGE 0 -1"),
    "hll": (lambda key, ns: [("PFADD", key, *ns)], "GET"),
    "json": (lambda key, ns: [("JSON.SET", key, "$", ns[0])], "JSON.GET"),
    "stream": (lambda key, ns: [
        *(("XADD", key, f"{n}-1", "field", n) for n in ns),
        ("XGROUP", "CREATE", key, "group", 0)], "XINFO-GROUPS"),
    # SORT finds B through an empty element.
    "pointer": (lambda key, ns: [("RPUSH", key, *[""] * ns[0])], "LLEN"),
}

# A, B and C stand for the keys, and have the type under which they are listed.
COMMANDS = {
    "string": [
        "MGET A B", "MSET A x B x", "MSETNX A x C x", "MSETEX 2 A x B x XX",
        "LCS A B", "BITOP XOR C A B", "DEL A B", "UNLINK A B", "EXISTS A B",
        "TOUCH A B", "RENAME A B", "RENAMENX A B", "COPY A B REPLACE",
        "EVAL SWAP 2 A B", "EVAL_RO SCRIPT 2 A B", "EVALSHA SWAP_SHA 2 A B",
        "EVALSHA_RO SCRIPT_SHA 2 A B", "FCALL swap 2 A B",
        "FCALL_RO look 2 A B"],
    "list": [
        "BLPOP A B 0.05", "BRPOP A B 0.05", "LMPOP 2 A B LEFT",
        "BLMPOP 0.05 2 A B LEFT", "LMOVE A B LEFT RIGHT", "RPOPLPUSH A B",
        "BLMOVE A B LEFT RIGHT 0.05", "BRPOPLPUSH A B 0.05", "SORT A STORE C"],
    "set": [
        "SUNION A B", "SINTER A B", "SDIFF A B", "SINTERCARD 2 A B",
        "SUNIONSTORE C A B", "SINTERSTORE C A B", "SDIFFSTORE C A B",
        "SMOVE A B 9"],
    "zset": [
        "ZUNION 2 A B", "ZINTER 2 A B", "ZDIFF 2 A B", "ZINTERCARD 2 A B",
        "ZUNIONSTORE C 2 A B", "ZINTERSTORE C 2 A B", "ZDIFFSTORE C 2 A B",
        "ZRANGESTORE C A 0 -1", "ZMPOP 2 A B MIN", "BZMPOP 0.05 2 A B MIN",
        "BZPOPMIN A B 0.05", "BZPOPMAX A B 0.05"],
    "geo": [
        "GEORADIUS A 0 0 9000 km STORE C",
        "GEORADIUSBYMEMBER A 9 9000 km STORE C",
        "GEOSEARCHSTORE C A FROMLONLAT 0 0 BYRADIUS 9000 km"],
    "hll": ["PFCOUNT A B", "PFMERGE C A B"],
    "json": ["JSON.MGET A B $", "JSON.MSET A $ 0 B $ 0"],
    "stream": ["XREAD STREAMS A B 0 0",
               "XREADGROUP GROUP group reader STREAMS A B > >"],
    "pointer string string": ["SORT_RO A BY nosort GET B*"],
}
NOT_RACED = {
    "SSUBSCRIBE", "SUNSUBSCRIBE",  # name channels
    "MIGRATE",  # needs another server
    "WATCH",  # may abort in either order; see exact_swarm and test_windows.py
}

# The numbers in A, B and C. Any mixture of two states gives another reply.
OLD, NEW = ([1, 2, 9], [1, 3, 9], [7]), ([4, 5, 9], [4, 6, 9], [8])
# The keys that exist before the writer, and after it.
CHANGES = [("ABC", "ABC"), ("A", "B"), ("B", "AB"), ("BC", "A")]


def has_several_keys(info):
    _, _, flags, first, last, _, _, _, specs, _ = info
    return len(specs) > 1 or first != last or "+movablekeys" in flags


def test_the_races_cover_the_command_table(start_node):
    table = {info[0].decode().upper()
             for info in connect(start_node())("COMMAND")
             if has_several_keys(info)}
    raced = {line.split()[0] for lines in COMMANDS.values() for line in lines}
    assert table == raced | NOT_RACED


def in_order(reply):
    """A set's members come in any order."""
    if not isinstance(reply, list):
        return reply
    if all(isinstance(member, bytes) for member in reply):
        return sorted(reply)
    return [in_order(each) for each in reply]


def lettered(reply, keys):
    """Name the keys A, B and C, so that races on other keys compare."""
    if isinstance(reply, list):
        return [lettered(each, keys) for each in reply]
    for letter, key in zip("ABC", keys):
        if reply == key.encode():
            return letter.encode()
        if is_error(reply):
            reply = reply.replace(key, letter)
    return reply


class Race:
    def __init__(self, types, line, keys, change, words):
        names = dict(zip("ABC", keys))
        self.keys, self.types = keys, (types.split() * 3)[:3]
        self.command = [{**words, **names, "B*": f"{names['B']}*"}.get(w, w)
                        for w in line.split()]
        self.reset = multi(*self._fill(OLD, change[0]))
        self.writer = multi(*self._reads(), *self._fill(NEW, change[1]))

    def _fill(self, state, existing):
        yield "DEL", *self.keys
        for name, key, kind, numbers in zip("ABC", self.keys, self.types,
                                            state):
            if name in existing:
                yield from TYPES[kind][0](key, numbers)

    def _reads(self):
        for key, kind in zip(self.keys, self.types):
            verb, *rest = TYPES[kind][1].split()
            yield *verb.split("-"), key, *rest

    def outcome(self, client, run):
        """`run` returns the replies of the command and of the writer."""
        client.many(self.reset)
        reply, written = run()
        outcome = [reply, written[-1], client.many(multi(*self._reads()))[-1]]
        outcome = lettered(outcome, self.keys)
        return in_order(outcome) if self.types[0] == "set" else outcome

    def serial_outcomes(self, client):
        def writer_first():
            written = client.many(self.writer)
            return client(*self.command), written

        return [self.outcome(client, writer_first), self.outcome(
            client, lambda: (client(*self.command), client.many(self.writer)))]


def load_scripts(node):
    node.call("FUNCTION", "LOAD", LIBRARY)
    words = {"SWAP": SWAP, "SCRIPT": SCRIPT}
    return words | {f"{name}_SHA": node.client().script_load(text)
                    for name, text in words.items()}


@pytest.fixture(scope="module")
def ring(tmp_path_factory):
    with relayed_ring(tmp_path_factory.mktemp("races"), 6) as ring:
        yield ring, load_scripts(ring[0])


def after(seconds, job, *arguments):
    time.sleep(max(0, seconds))
    return job(*arguments)


@pytest.mark.full
@pytest.mark.parametrize("types", COMMANDS)
def test_each_result_is_one_that_a_single_server_gives(ring, start_node, types):
    ring, words = ring
    single = start_node()
    load_scripts(single)
    tags = list(led_keys(ring).values())

    def wrong_outcomes(line):
        dice, reference = random.Random(line), connect(single)
        clients, wrong = [connect(node) for node in ring], []
        for change, repeat in itertools.product(CHANGES, range(8)):
            keys = [tag + line.split()[0] for tag in dice.sample(tags, 3)]
            race = Race(types, line, keys, change, words)
            if repeat == 0:
                allowed = race.serial_outcomes(reference)
            racer, writer = dice.sample(clients, 2)
            # The writer takes effect some round trips after it is sent.
            lag = dice.uniform(-0.01, 0.05)
            outcome = race.outcome(racer, lambda: at_once(
                lambda: after(lag, racer, *race.command),
                lambda: after(-lag, writer.many, race.writer)))
            if outcome not in allowed:
                wrong.append(f"{change}: {outcome} is not in {allowed}")
        return wrong

    with delayed(ring, ring[:3], ring[3:], 0.004):
        results = at_once(*(functools.partial(wrong_outcomes, line)
                            for line in COMMANDS[types]))
    wrong = [f"{line} with {each[0]}"
             for line, each in zip(COMMANDS[types], results) if each]
    if wrong:
        pytest.fail("\n".join(wrong), pytrace=False)
