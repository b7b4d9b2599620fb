"""A ring of native and emulated nodes. `make check-emulated` runs this."""

import os
import shlex

import pytest

from harness import SERVER, run, wait_for
from redis_peer import contents, fill

EMULATOR = os.environ.get("KULA_EMULATOR")
pytestmark = pytest.mark.skipif(not EMULATOR, reason="needs a cross build")
SCRIPT = """return cjson.encode{bit.tohex(-1), struct.unpack('b', '\\255'),
    cmsgpack.unpack(cmsgpack.pack(-0.1)), redis.call('STRLEN', KEYS[1])}"""


def emulated(folder, name):
    program = f"{os.environ['KULA_TOP_BUILDDIR']}/src/{name}"
    path = folder / name
    path.write_text(
        f'#!/bin/sh\nexec {shlex.join([EMULATOR, program])} "$@"\n')
    path.chmod(0o755)
    return path


def state(node):
    """contents() knows neither documents nor filters, so they are apart."""
    call = node.client(db=2).execute_command
    return (contents(node), node.call("EVAL", SCRIPT, 1, "string:2"),
            node.call("FCALL", "answer", 0), call("JSON.GET", "document"),
            call("BF.MEXISTS", "filter", *range(100), b"\xff\x80"))


def test_mixed_ring(make_ring, start_node, tmp_path):
    foreign = emulated(tmp_path, "kula-server")
    ring = make_ring(3, "--appendonly", "yes")
    ring[1].server = foreign
    ring.start()
    assert ring[0].info()["os"] != ring[1].info()["os"]
    fill(ring[1], 200, field_expiry=True, functions=True)
    call = ring[1].client(db=2).execute_command
    call("JSON.SET", "document", "$", '{"é": [0.1, -1, 1e300]}')
    call("BF.MADD", "filter", *range(50), b"\xff\x80")
    for node in ring:
        for key in range(20):
            node.call("INCRBYFLOAT", f"sum:é{key}", 0.25)
    assert ring[0].call("GET", "sum:é0") == "0.75"
    wanted = wait_for(lambda: state(ring[0]))
    assert state(ring[1]) == wanted

    # Each architecture loads the other's files.
    for node in ring:
        node.stop()
        node.server = SERVER if node.server == foreign else foreign
    ring.start()
    saved = run(emulated(tmp_path, "kula-ctl"), "-p", ring[0].port, "backup",
                tmp_path / "backup")
    assert saved.returncode == 0, saved.stderr
    ring[1].kill()
    assert wait_for(lambda: state(ring[0])) == wanted
    assert wait_for(lambda: ring[2].call("SET", "later", 1))

    native = start_node()
    assert native.ctl("restore", tmp_path / "backup").returncode == 0
    assert state(native) == wanted
