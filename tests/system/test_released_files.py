"""The files of releases 0.2 to 2.0 open whole. level4_data.py to
level13_data.py and stopped_rings_data.py describe them."""

import json

import pytest

import level6_data
import level7_data
import level8_data
import level9_data
import level10_data
import level11_data
import level12_data
import level13_data
import stopped_rings_data
from divided import await_no_holds, total
from harness import wait_for
from level4_data import (HINTED, check_keys, check_rules,
                         check_users_and_functions)
from level5_data import OPTIONS, TIER_OPTIONS, check_more, check_tier
from releases import (FLOOR_LEVEL, HIGHEST_LEVEL, finalize, level, restore,
                      restore_ring, unpacked)
from test_level_floor import force_the_raise
from test_placement import await_one_set_each, change, set_sizes
from test_search_definitions import has_search, set_search, without_bus

EARLIER_LEVELS = pytest.mark.parametrize("old", range(4, HIGHEST_LEVEL))
EVERY_LEVEL = pytest.mark.parametrize("old", range(4, HIGHEST_LEVEL + 1))
# These share the data and the folders of level4_data.py.
LARGE_FIXTURES = pytest.mark.parametrize("old", range(4, 11))


def only_level(*numbers):
    return pytest.mark.parametrize("old", numbers)


def check(node, old, has_rules=True):
    if data := {11: level11_data, 12: level12_data, 13: level13_data}.get(old):
        data.check(node, unpacked(f"level{old}"))
        return
    replies = unpacked(f"level{old}") / "replies/keys.json"
    check_keys(node, json.loads(replies.read_text()))
    check_users_and_functions(node)
    if old > 4:
        check_more(node, has_rules)


@LARGE_FIXTURES
def test_ring_with_undelivered_hints(make_ring, old):
    ring = make_ring(5, "--appendonly", "yes", *OPTIONS,
                     *["--read-quorum", 3] * (old >= 6))
    restore_ring(ring, f"level{old}")
    client = ring.start()[4].client()
    wait_for(lambda: client.mget(list(HINTED)) == list(HINTED.values()))
    for node in ring:
        check_rules(node)
        info = node.info()
        assert info["log_lost_segments"] == info["log_damaged_bytes"] == 0
    check(ring[2], old)
    if old >= 6:
        level6_data.check_settings(ring[0])
    finalize(ring)


@EARLIER_LEVELS
def test_single_node_is_at_the_floor_until_it_is_finalized(make_node, old):
    node = make_node(*OPTIONS)
    restore(node, f"level{old}", "saved")
    check_rules(node.start())
    assert f"\nversion {FLOOR_LEVEL}\n" in (node.dir / "kula.node").read_text()
    finalize([node.restart()])
    node.kill()
    assert f"\nversion {HIGHEST_LEVEL}\n" in (
        node.dir / "kula.node").read_text()
    assert level(node.start()) == HIGHEST_LEVEL
    check(node, old)


@pytest.mark.sanitize
@LARGE_FIXTURES
def test_snapshot_of_a_log(make_node, old):
    node = make_node("--appendonly", "yes", *OPTIONS)
    restore(node, f"level{old}", "snapshot")
    check(node.start(), old, has_rules=False)


@EVERY_LEVEL
def test_backup(start_node, old):
    node = start_node(*OPTIONS)
    result = node.ctl("restore", unpacked(f"level{old}") / "backup")
    assert result.returncode == 0, result.stderr
    check(node, old)
    if old >= 9:
        level9_data.check_compression_rule(node)


@only_level(5)
def test_disk_tier(make_node, old):
    node = make_node(*TIER_OPTIONS)
    restore(node, f"level{old}", "tier")
    check_tier(node.start())
    finalize([node])
    check_tier(node.restart())


@only_level(6, 7, 8, 9, 10)
def test_disk_tier_with_changed_collections(make_node, old):
    node = make_node(*TIER_OPTIONS)
    restore(node, f"level{old}", "tier")
    level6_data.check_tier(node.start())
    finalize([node])
    level6_data.check_tier(node.restart())


@pytest.mark.full
@only_level(6)
def test_ring_whose_rule_was_ending_in_slices(make_ring, old):
    ring = make_ring(4, *level6_data.SPREADING_OPTIONS)
    restore_ring(ring, f"level{old}", "spreading")
    # The slices wait for the last node, and only its file has the policy.
    for node in ring[:3]:
        node.start(wait=False)
    force_the_raise(ring[0])
    wait_for(lambda: ring[0].call("MGET", *level6_data.RULED))
    level6_data.check_spreading_keys(ring[0])
    spread = level6_data.count_spread(ring[0])
    assert 10 < spread < 90
    ring[3].options += level6_data.FILE_RULE
    ring.start()
    # Hundreds of slices sync the disk in turn, so only a stall is a failure.
    for slots in range(spread, 96):
        wait_for(lambda: level6_data.count_spread(ring[0]) > slots,
                 f"more than {slots} slots")
    for node in ring:
        level6_data.check_spreading_keys(node)
        info = node.info()
        assert info["log_lost_segments"] == info["log_damaged_bytes"] == 0
    finalize(ring)


@only_level(7)
def test_ring_with_automatic_copies(make_ring, old):
    ring = make_ring(4, *level7_data.AUTO_OPTIONS)
    restore_ring(ring, f"level{old}", "auto")
    for node in ring.start():
        level7_data.check_auto(node)
    finalize(ring)


@pytest.mark.ci
@only_level(8, 9, 10)
def test_log_that_fits_only_with_a_dictionary(make_node, old):
    node = make_node(*level8_data.FULL_OPTIONS)
    restore(node, f"level{old}", "full")
    level8_data.check_full(node.start())
    assert node.call("SET", "more", "data")
    finalize([node])
    level8_data.check_full(node.restart())


@only_level(8)
def test_ring_without_logs_keeps_its_users_and_settings(make_ring, old):
    ring = make_ring(3)
    restore_ring(ring, f"level{old}", "cache")
    assert all(map(level8_data.has_cache_settings, ring.start()))
    finalize(ring)
    ring[0].call("SET", "key", "value")
    reader = ring[1].client(username="reader", password="secret")
    assert reader.get("key") == "value"


@only_level(9, 10)
def test_ring_whose_scripts_published(make_ring, old):
    ring = make_ring(3, "--appendonly", "yes")
    restore_ring(ring, f"level{old}", "messages")
    for node in ring.start():
        level9_data.check_messages(node)
    finalize(ring)


@only_level(9, 10)
def test_node_that_began_with_dump_rdb(make_node, old):
    node = make_node()
    restore(node, f"level{old}", "imported")
    level9_data.check_imported(node.start())
    finalize([node])
    level9_data.check_imported(node.restart())


@only_level(10)
def test_ring_that_was_raised_once_before(make_ring, old):
    ring = make_ring(3, "--appendonly", "yes")
    restore_ring(ring, f"level{old}", "raised").start()
    finalize(ring)
    for node in ring:
        level10_data.check_raised(node)


@only_level(11)
def test_ring_whose_last_node_wrote_alone(make_ring, old):
    ring = make_ring(3, *level11_data.RING_OPTIONS)
    for node in restore_ring(ring, f"level{old}").start():
        level11_data.check_ring(node)
        check(node, old)
        info = node.info()
        assert info["log_lost_segments"] == info["log_damaged_bytes"] == 0
    finalize(ring)
    assert ring[1].call("INCRBY", "forked-counter", 1) == 13


@only_level(12)
def test_ring_in_its_second_era(make_ring, old):
    ring = make_ring(3, *level12_data.RING_OPTIONS)
    for node in restore_ring(ring, f"level{old}").start():
        level12_data.check_ring(node)
        check(node, old)
        info = node.info()
        assert info["log_lost_segments"] == info["log_damaged_bytes"] == 0
    finalize(ring)
    assert ring[1].call("INCR", "restarts") == 10


@only_level(13)
def test_single_node_of_this_release(make_node, old):
    node = make_node()
    restore(node, f"level{old}", "saved")
    assert level(node.start()) == old
    check(node, old)


@pytest.mark.ci
@only_level(13)
def test_ring_that_was_killed_within_windows(make_ring, old):
    ring = restore_ring(make_ring(level13_data.NODES), f"level{old}")
    written = level13_data.keys_in_logs(node.dir for node in ring)
    assert "counter" in written and not written >= {*level13_data.ORDERED}
    for node in ring.start():
        level13_data.check_ring(node)
        check(node, old)
        info = node.info()
        assert info["log_lost_segments"] == info["log_damaged_bytes"] == 0
    await_no_holds(ring)
    assert total(ring, "window_denials") > 0


@pytest.mark.ci
@pytest.mark.parametrize("commit", stopped_rings_data.COMMITS)
def test_stopped_ring_of_three(make_ring, commit):
    ring = make_ring(3, *stopped_rings_data.OPTIONS)
    for node in restore_ring(ring, "stopped-rings", commit).start():
        assert level(node) == FLOOR_LEVEL
        stopped_rings_data.check(node, unpacked("stopped-rings") / commit)
        info = node.info()
        assert info["log_lost_segments"] == info["log_damaged_bytes"] == 0
        assert info["conditional_writes_safe"] == 1
    assert ring[1].call("INCR", "counter") == 31


@pytest.mark.full
@only_level(4)
def test_ring_keeps_its_tokens_until_it_is_rebalanced(make_ring, old):
    ring = make_ring(5, "--appendonly", "yes", *OPTIONS)
    restore_ring(ring, f"level{old}").start()
    assert len(set_sizes(ring[0])) == 10
    change(ring[0], "rebalance")
    await_one_set_each(ring)
    check(ring[2], old)


@only_level(11)
def test_search_waits_for_the_operator_of_an_old_node(make_node, old):
    node = make_node()
    restore(node, f"level{old}", "saved")
    assert not has_search(node.start())
    finalize([node])
    assert not has_search(node) and not has_search(node.restart())
    set_search(node, "yes")
    assert has_search(node.restart())


@only_level(11, 12)
def test_node_without_a_bus_remembers_whether_it_had_search(make_node, tmp_path,
                                                            old):
    node = without_bus(make_node, tmp_path)
    restore(node, f"level{old}", "saved")
    for _ in range(2):
        assert has_search(node.restart()) == (old == 12)
        assert node.call("GET", "counter") == "30"


@pytest.mark.ci
@only_level(11)
def test_new_member_of_an_old_ring_has_no_search(make_ring, old):
    ring = make_ring(3, *level11_data.RING_OPTIONS)
    restore_ring(ring, f"level{old}").start().add()
    assert not any(map(has_search, ring.start()))
    set_search(ring[1], "yes")
    wait_for(lambda: all(map(has_search, ring)))


@only_level(5)
def test_snapshot_with_the_tail_of_an_older_one(start_node, old):
    node = start_node()
    result = node.ctl("restore", unpacked(f"level{old}") / "nightly/dump.rdb")
    assert result.returncode == 0, result.stderr
    assert node.call("MGET", *range(100)) == [
        f"value{n}" if n < 50 else None for n in range(100)]
