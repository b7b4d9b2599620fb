"""Sentinel clients that never ask again follow a ring that scales."""

import pytest

from sentinels import Wire, enable_sentinel, master_of, wait_agreed


@pytest.mark.full
def test_only_misplaced_sentinel_clients_are_closed(make_ring):
    ring = make_ring(4, "--autoscale", "yes", "--scale-cooldown", 9000)
    ring[3].options += ["--ring-role", "spare"]
    enable_sentinel(*ring)
    ring.start()

    def connect(port, source, command="GET"):
        wire = Wire(port, source)
        wire.call(command, "key")
        return wire

    sources = [f"127.0.3.{n}" for n in range(1, 61)]
    wait_agreed(ring[:3])
    masters = {source: master_of(ring[0], source)[1] for source in sources}
    plain = {source: connect(masters[source], source) for source in sources}
    kept = [connect(masters[source], source, "WATCH") for source in sources]
    kept += [connect(ring[0].port, f"127.0.4.{n}") for n in range(1, 20)]
    ring[0].call("KULA.TOPOLOGY", "APPLY", "PROMOTE", ring[3].id())
    wait_agreed(ring)
    moved = [plain.pop(source) for source in sources
             if master_of(ring[0], source)[1] == ring[3].port]
    assert moved and all(wire.is_closed() for wire in moved)
    assert all(wire.call("GET", "key") is None
               for wire in [*kept, *plain.values()])
