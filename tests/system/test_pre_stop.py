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


def run_hook(folder, stand_ins, **env):
    if not shutil.which("jq"):
        pytest.skip("jq is not installed")
    for name, text in {**STAND_INS, **stand_ins}.items():
        (folder / name).write_text(f"#!/bin/sh\n{text}\n")
        (folder / name).chmod(0o755)
    for path in (TOP / "utils/helm/kula/files").iterdir():
        (folder / path.name).write_text(path.read_text().replace(
            "/etc/kula", ".").replace("/run/kula/api", "."))
    (folder / "now").write_text("0")
    (folder / "token").touch()
    return run("sh", "pre-stop.sh", 0, 60, cwd=folder, env={
        "PATH": f"{folder}:{os.environ['PATH']}", "POD_NAME": "kula-0",
        "POD_NAMESPACE": "test", "KUBERNETES_SERVICE_HOST": "127.0.0.1",
        "KUBERNETES_SERVICE_PORT": "0", **env})


@pytest.mark.full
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
    hook = run_hook(tmp_path, {}, HTTP=str(http), CODE=str(code),
                    STATUS=json.dumps(status))
    assert outcome in hook.stdout.splitlines()[-1], hook.stdout + hook.stderr


@pytest.mark.full
@pytest.mark.parametrize("health, verbs", [("down", ["remove 5", "leave"]),
                                           ("up", ["leave"])])
def test_a_silent_surplus_pod_delays_the_leaving(tmp_path, health, verbs):
    """kula-4 never answers. From the second round, it has this `health`."""
    for name, state in ("status0", "up"), ("status1", health):
        (tmp_path / name).write_text(json.dumps({"replicas": 3, "nodes": [
            {"name": f"kula-{i}", "number": i + 1, "role": "member",
             "self": i == 3, "answers": i < 4,
             "health": state if i == 4 else "up"} for i in range(5)]}))
    hook = run_hook(tmp_path, {
        "sleep": "now=$(cat now); echo $((now + 15 * $1)) >now",
        "curl": """printf '{"spec": {"replicas": 3}}200'""",
        "kula-ctl": """case $1 in
            remove) echo $1 $2 >>verbs ;;
            leave) echo $1 >>verbs; echo 99 >now ;;
            *) cat status$(($(cat now) > 0)) ;;
            esac"""}, POD_NAME="kula-3")
    assert (tmp_path / "verbs").read_text().splitlines() == verbs, hook


def test_maxclients_is_not_a_wrong_password(start_node):
    node = start_node("--requirepass", "secret")
    node.client(password="secret").config_set("maxclients", 1)
    assert node.ctl("-a", "secret", "status").returncode in (1, 3)
