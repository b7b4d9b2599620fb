"""With default settings, reads in a divided ring are in order and atomic."""

import functools
import random
import time

import pytest

from divided import (await_no_holds, connect, delayed, in_zones, is_error,
                     led_keys, mset, multi, near_and_far, placed_keys,
                     relayed_ring, repeating, total)

FULL = pytest.mark.full
ROUNDS = 30


@pytest.fixture(scope="module", params=[
    pytest.param((6,), marks=pytest.mark.ci, id="6"),
    pytest.param((4,), marks=FULL, id="4"),
    pytest.param((6, "--quorum-mode", "strict"), marks=FULL, id="6 strict")])
def ring(request, tmp_path_factory):
    with relayed_ring(tmp_path_factory.mktemp("series"),
                      *request.param) as ring:
        yield ring


def race(ring, writes, reads, check):
    """Pass the replies of `reads` at node 0 to `check`, while another node gets
    the pipelines of writes(1), writes(2) and so on."""
    writer, reader = connect(ring[2]), connect(ring[0])

    def write(number):
        for commands in writes(number):
            assert not any(map(is_error, writer.many(commands)))

    write(1)
    with repeating(lambda number: write(number + 1),
                   lambda _: check(*reader.many(reads))) as await_steps:
        await_steps(ROUNDS)


def slow_reads(ring):
    """Delay the reads that node 0 sends to the other node of its zone."""
    return delayed(ring, ring[:1], ring[3:4], 0.012)


def test_mget_sees_all_of_an_mset_or_none(common_ring):
    keys = list(led_keys(common_ring).values())

    def check(values):
        assert len(set(values)) == 1

    race(common_ring, lambda number: [[mset(keys, number)]], [("MGET", *keys)],
         check)


def last_number(reply):
    return last_number(reply[-1]) if isinstance(reply, list) else int(reply)


# A write of a number, and a read whose last reply ends with it.
KINDS = {
    "GET": (("SET",), lambda key: [("GET", key)]),
    "HGETALL": (("HSET", "field"), lambda key: [("HGETALL", key)]),
    "MULTI": (("SET",), lambda key: multi(("GET", key))),
    "EVAL_RO": (("SET",), lambda key: [
        ("EVAL_RO", "return redis.call('GET', KEYS[1])", 1, key)]),
}


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("flag_is", ["near", "far"])
def test_who_has_read_the_flag_finds_the_data(ring, kind, flag_is):
    (verb, *field), read = KINDS[kind]
    (near,), (far,) = near_and_far(ring, ring[0])
    flag, data = (near, far) if flag_is == "near" else (far, near)

    def check(*replies):
        middle = len(replies) // 2
        assert last_number(replies[-1]) >= last_number(replies[middle - 1])

    with slow_reads(ring):
        race(ring, lambda number: [[(verb, key, *field, number)]
                                   for key in (data, flag)],
             read(flag) + read(data), check)


def test_reads_of_several_keys_see_one_state(ring):
    (near,), (far,) = near_and_far(ring, ring[0])

    def move(number):
        source, target = (near, far) if number % 2 else (far, near)
        return [multi(("DEL", source), ("SET", target, number))]

    def check(values, exists, touched):
        assert values.count(None) == 1 and exists == touched == ":1"

    with slow_reads(ring):
        race(ring, move, [(verb, near, far)
                          for verb in ("MGET", "EXISTS", "TOUCH")], check)


@pytest.mark.parametrize("options", [(), ("BLOCK", 500)],
                         ids=["at once", "BLOCK"])
def test_xread_sees_both_streams_at_one_time(ring, options):
    (near,), (far,) = near_and_far(ring, ring[0])

    def add(number):
        return [multi(*(("XADD", key, "MAXLEN", 1, f"{number}-1", "field", 1)
                        for key in (near, far)))]

    def check(streams):
        assert len(streams) == 2 and streams[0][1] == streams[1][1]

    with slow_reads(ring):
        race(ring, add, [("XREAD", *options, "STREAMS", near, far, 0, 0)],
             check)


def test_blpop_takes_from_the_first_list_that_has_a_job(ring):
    (low,), (high,) = near_and_far(ring, ring[0])
    taken = set()

    def refill(number):
        time.sleep(0.02)
        return [multi(("DEL", high, low), ("RPUSH", high, number),
                      ("RPUSH", low, number))]

    def check(*replies):
        for key, job in filter(None, replies):
            if key.decode() == high:
                taken.add(job)
            assert job in taken

    with slow_reads(ring):
        race(ring, refill, [("BLPOP", high, low, 0.1)] * 2, check)
    assert taken


def test_keys_with_one_expiry_vanish_together(ring):
    (near,), (far,) = near_and_far(ring, ring[0])
    reader, writer = connect(ring[0]), connect(ring[2])
    with slow_reads(ring):
        for _ in range(8):
            end = int(time.time() * 1000) + 200
            writer.many(multi(*(("SET", key, 1, "PXAT", end)
                                for key in (near, far))))
            while (values := reader("MGET", near, far)) != [None, None]:
                assert values == [b"1", b"1"]


def test_reads_without_writers_take_no_window(ring):
    near, far = near_and_far(ring, ring[0], 8)
    keys = [key for pair in zip(far, near) for key in pair]
    reader = connect(ring[0])
    assert ring[2].call(*mset(keys, 1))
    await_no_holds(ring)

    def read():
        assert reader.many([("GET", key) for key in keys]) == [b"1"] * 16
        assert reader("MGET", *keys) == [b"1"] * 16

    read()  # The node learns the holders' commits.
    windows, repeats = total(ring, "windows"), total(ring, "series_repeats")
    for _ in range(ROUNDS):
        read()
    assert total(ring, "windows") == windows
    # A lease may begin or end meanwhile.
    assert total(ring, "series_repeats") - repeats < ROUNDS


@FULL
def test_reads_of_hot_keys_finish_beside_many_writers(make_ring):
    ring = in_zones(make_ring(6)).start()
    keys = [key for key, _, _ in placed_keys(ring, 100)]
    weights = [1 / rank for rank in range(1, len(keys) + 1)]

    def write(client, dice, _):
        client.many([("INCR", key) for key in dice.choices(keys, weights, k=8)])

    def read(client, dice, _):
        some = dice.choices(keys, weights, k=20)
        first, *later = client.many([("MGET", *some),
                                     *(("GET", key) for key in some)])
        for before, after in zip(first, later, strict=True):
            assert int(before or 0) <= int(after or 0)

    with repeating(*(
            functools.partial(step, connect(node), random.Random(index))
            for index, node in enumerate(ring)
            for step in (write, write, read))) as await_steps:
        await_steps(40)
    await_no_holds(ring)
