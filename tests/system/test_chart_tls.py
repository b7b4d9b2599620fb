"""The chart's probes and ServiceMonitor use the admin port's protocol."""

import json
import re

import pytest

from conda_forge import find_programs
from harness import TOP, run

pytestmark = pytest.mark.full


def render(has_tls, config, is_monitored=True):
    values = {"tls": {"enabled": has_tls}, "config": config,
              "monitoring": {"serviceMonitor": is_monitored}}
    path = find_programs("helm", ["helm"], ["kubernetes-helm"])
    return run("helm", "template", "kula", TOP / "utils/helm/kula", "-f", "-",
               input=json.dumps(values), env={"PATH": path})


@pytest.mark.parametrize("has_tls, config, is_https", [
    (False, "", False), (True, "", True), (True, "# admin-tls no", True),
    (False, 'admin-tls no\r\n  Admin-TLS "YES"\r\n', True)])
def test_all_use_one_protocol(has_tls, config, is_https):
    text = render(has_tls, config).stdout
    assert re.findall(r'--admin-tls\s+- "(\w+)"', text) == [
        "yes" if is_https else "no"]
    assert re.findall(r'"scheme":"(\w+)"', text) == [
        "HTTPS" if is_https else "HTTP"] * 3
    assert ("scheme: https" in text) == is_https
    assert ('{name: "kula-tls", key: ca.crt}' in text) == has_tls


def test_with_tls_no_password_goes_over_http():
    assert "password over HTTP" in render(True, "admin-tls no").stderr
    assert '"scheme":"HTTP"' in render(True, "admin-tls no", False).stdout


def test_a_large_log_has_time_to_open():
    text = render(False, "").stdout
    probe = json.loads(re.search("startupProbe: (.*)", text)[1])
    assert probe["periodSeconds"] * probe["failureThreshold"] >= 15 * 60
