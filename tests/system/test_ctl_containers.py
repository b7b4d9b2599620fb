"""What containers need from kula-ctl: ready, permits and the environment."""

import json
import os

import pytest

from harness import CTL, TIMEOUT, run, wait_for

WAIT = f"--wait={TIMEOUT}"


@pytest.mark.full
def test_one_permit_at_a_time_and_readiness_of_survivors(start_ring):
    first, second, third = start_ring(3, "--quorum-mode", "strict")
    granted = first.ctl("safe-to-stop", "--reserve=600", WAIT, "--json")
    assert json.loads(granted.stdout)["reserved_s"] == 600
    refused = second.ctl("safe-to-stop", "--reserve")
    assert refused.returncode == 1 and "holds or is acquiring" in refused.stdout
    assert second.ctl("safe-to-stop").returncode == 0
    assert first.ctl("safe-to-stop", "--release").returncode == 0
    assert "Reserved" in second.ctl("safe-to-stop", "--reserve", WAIT).stdout
    for words in "--reserve=0", "--reserve 2", "--reserve --release":
        assert first.ctl("safe-to-stop", *words.split()).returncode == 2

    second.stop()
    assert first.ctl("safe-to-stop", "--reserve").returncode == 1
    assert first.ctl("ready", WAIT).stdout == "READY\n"
    assert second.ctl("ready").returncode == 3
    third.kill()
    wait_for(lambda: "no quorum" in first.ctl("ready").stderr)
    assert first.ctl("ready").returncode == 1


def test_a_node_without_its_ring_is_not_ready(make_ring):
    node = make_ring(3)[0].start(wait=False)
    wait_for(lambda: "has not found its ring" in node.ctl("ready").stderr)
    assert node.ctl("ready", "--wait=0").returncode == 5


@pytest.mark.ci
def test_tls_options_from_the_environment(make_node, authority, stranger):
    node = authority.secure(make_node()).start()
    usual = {"KULA_URL": f"rediss://{node.host}:{node.port}",
             "KULA_CACERT": authority.cert, "KULA_CERT": authority.user.cert,
             "KULA_KEY": authority.user.key}

    def code(*words, **changes):
        environment = {**os.environ, **usual, **changes}
        return run(CTL, *words, env=environment).returncode

    assert code("ready") == code("ring", "--key", "k") == 0
    assert code("ready", KULA_SNI="another") == 3
    assert code("ready", KULA_CACERT=stranger.cert) == 3
    assert code("ready", "--cacert", authority.cert,
                KULA_CACERT=stranger.cert) == 0
    assert code("ready", KULA_KEY="") == 2
    # The other server does not get the ring's CA and certificate.
    assert code("compare", usual["KULA_URL"]) == 3
