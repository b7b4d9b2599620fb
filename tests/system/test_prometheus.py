"""The alert rules and the dashboard, against a real Prometheus."""

import json
import re
import shutil
import subprocess
import urllib.parse
import urllib.request

import pytest
import redis

from admin_port import AdminPort, start_with_admin
from harness import TIMEOUT, TOP, run, wait_for
from ports import free_port
from test_docs import code_blocks

MONITORING = TOP / "utils/monitoring"
needs_prometheus = pytest.mark.skipif(
    not shutil.which("promtool"), reason="prometheus is not installed")


def promtool(*arguments, **options):
    result = run("promtool", *arguments, **options)
    assert result.returncode == 0, result.stdout + result.stderr


@pytest.mark.parametrize("name", ["monitoring/alerts.yml",
                                  "monitoring/dashboard.json",
                                  "docs/reference/monitoring.md"])
def test_only_existing_metrics_are_named(name):
    table = set(re.findall(r'{"(\w+)",', (
        TOP / "src/system/admin/metric_table.c").read_text()))
    used = set(re.findall(r"\b((?:kula|redis)_\w+?)(?:_bucket)?\b",
                          (TOP / "utils" / name).read_text()))
    assert used and used - table <= {"redis_exporter"}


@pytest.mark.full
@needs_prometheus
def test_every_alert_has_a_passing_test():
    promtool("check", "rules", MONITORING / "alerts.yml")
    promtool("test", "rules", MONITORING / "alerts_test.yml")
    tests = (MONITORING / "alerts_test.yml").read_text()
    alerts = re.findall(r"- alert: (\w+)",
                        (MONITORING / "alerts.yml").read_text())
    tested = re.findall(r"- alertname: (\w+)", tests)
    assert alerts and set(alerts) == set(tested)


@pytest.mark.full
@needs_prometheus
def test_promtool_accepts_the_metrics(make_node):
    admin = AdminPort(make_node("--appendonly", "yes"))
    client = admin.node.start().client()
    client.set("key", "value")
    client.config_get("port")
    for prefix in ('A"B', "A\\B"):
        with pytest.raises(redis.ResponseError):
            client.eval("return redis.error_reply(ARGV[1])", 0, f"{prefix} x")
    text = admin.request("/metrics").body
    assert 'err="A\\"B"' in text and 'err="A\\\\B"' in text
    promtool("check", "metrics", input=text)


@pytest.fixture
def start_prometheus(tmp_path):
    """Start one with the manual's configuration; return its query function."""
    address = f"127.0.0.1:{free_port()}"
    processes = []

    def query(expression):
        url = f"http://{address}/api/v1/query?" + urllib.parse.urlencode(
            {"query": expression})
        try:
            with urllib.request.urlopen(url, timeout=TIMEOUT) as response:
                return json.load(response)["data"]["result"]
        except OSError as error:
            assert getattr(error, "code", None) != 400, expression
            return []

    def start(targets, password):
        config, = code_blocks("reference/monitoring.md", "Prometheus", "yaml")
        config = re.sub(r"targets: .*", f"targets: {targets}", config)
        config = config.replace("/usr/share/kula/monitoring", str(MONITORING))
        config = config.replace("/etc/prometheus", str(tmp_path))
        (tmp_path / "kula.password").write_text(password)
        (tmp_path / "prometheus.yml").write_text(
            "global: {scrape_interval: 1s, evaluation_interval: 1s}\n" + config)
        processes.append(subprocess.Popen(
            ["prometheus", "--config.file=prometheus.yml", "--log.level=warn",
             "--storage.tsdb.path=tsdb", f"--web.listen-address={address}"],
            cwd=tmp_path))
        return query

    yield start
    for process in processes:
        process.kill()
        process.wait()


@pytest.mark.full
@needs_prometheus
def test_prometheus_scrapes_a_ring(make_ring, start_prometheus):
    ring = make_ring(3, "--appendonly", "yes", "--admin-bind", "*")
    admins = start_with_admin(ring)
    client = ring[0].client()
    client.set("key", "value")
    with pytest.raises(redis.ResponseError):
        client.execute_command("NOSUCH")
    ring[0].call("CONFIG", "SET", "requirepass", "secret")
    query = start_prometheus([admin.address for admin in admins], "secret")
    wait_for(lambda: len(query("up == 1")) == 3, "three targets")
    wait_for(lambda: query("sum(redis_db_keys) == 3"), "three copies")

    dashboard = json.loads((MONITORING / "dashboard.json").read_text())
    for panel in dashboard["panels"]:
        for target in panel["targets"]:
            expression = target["expr"].replace("$job", "kula").replace(
                "$__rate_interval", "1m")
            wait_for(lambda: query(expression), f"data for {expression}")

    assert query('ALERTS{alertname="KulaNodeDown"}') == []
    ring[2].kill()
    for alert in ("KulaNodeDown", "KulaScrapeFailing", "KulaUnderReplicated"):
        wait_for(lambda: query(f'ALERTS{{alertname="{alert}"}}'), alert)
