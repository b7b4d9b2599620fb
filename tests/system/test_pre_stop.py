"""When the chart's preStop hook gives up, with stand-ins for what it calls."""

import json
import os
import shutil

import pytest

from harness import TOP, run

STATUS = {"replicas": 3, "nodes": [
    {"name": f"kula-{i}", "number": i + 1, "role": "member", "self": i == 0}
    for i in range(3)]}
# An empty pod, whose predecessor is still a member.
EMPTY = {"replicas": 3, "nodes": [
    *({**row, "self": False} for row in STATUS["nodes"]),
    {"name": "kula-0", "number": 0, "role": "fresh", "self": True}]}
WAITED = "the grace period is over"
# No permit is ever granted. Each sleep advances the clock by 20 s.
STAND_INS = {
    "date": "cat now",
    "sleep": "now=$(cat now); echo $((now + 20)) >now",
    "curl": 'case "$*" in *http_code*) printf $HTTP; esac; exit 22',
    "kula-ctl": '[ $1 != safe-to-stop ] || exit 1; echo "$STATUS"; exit $CODE',
}


@pytest.mark.full
@pytest.mark.skipif(not shutil.which("jq"), reason="jq is not installed")
@pytest.mark.parametrize("http, code, status, outcome", [
    (503, 1, STATUS, WAITED),
    (503, 1, EMPTY, "no other node depends"),
    (503, 1, {**EMPTY, "nodes": EMPTY["nodes"][:3]}, WAITED),
    (404, 1, STATUS, "stopping without a permit"),
    (503, 3, {"error": "Connection reset by peer"}, WAITED),
    (503, 3, {"error": "Connection refused"}, "not running"),
    (503, 4, {"error": "WRONGPASS"}, "cannot log in")])
def test_only_a_lasting_cause_ends_the_wait(tmp_path, http, code, status,
                                            outcome):
    for name, text in STAND_INS.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
    for path in (TOP / "utils/helm/kula/files").iterdir():
        (tmp_path / path.name).write_text(path.read_text().replace(
            "/etc/kula", ".").replace("/run/kula/api", "."))
    (tmp_path / "now").write_text("0")
    (tmp_path / "token").touch()
    hook = run("sh", "pre-stop.sh", 0, 60, cwd=tmp_path, env={
        "PATH": f"{tmp_path}:{os.environ['PATH']}", "HTTP": str(http),
        "CODE": str(code), "STATUS": json.dumps(status), "POD_NAME": "kula-0",
        "POD_NAMESPACE": "test", "KUBERNETES_SERVICE_HOST": "127.0.0.1",
        "KUBERNETES_SERVICE_PORT": "0"})
    assert outcome in hook.stdout.splitlines()[-1], hook.stdout + hook.stderr


def test_maxclients_is_not_a_wrong_password(start_node):
    node = start_node("--requirepass", "secret")
    node.client(password="secret").config_set("maxclients", 1)
    assert node.ctl("-a", "secret", "status").returncode in (1, 3)
