"""The chart takes values as people type them, or says what to change."""

import json
import re
import shutil

import pytest

from conda_forge import find_programs
from harness import TOP, run

pytestmark = pytest.mark.full
CHART = TOP / "utils/helm/kula"
# With these, nearly every value shows in the output, and nothing is random.
BASE = {"auth": {"existingSecret": "mine"}, "autoscaling": {"enabled": True},
        "backup": {"enabled": True, "existingClaim": "safe"}}
REMOVABLE = {"resources", "podSecurityContext"}


def render(values, *options, chart=CHART):
    path = find_programs("helm", ["helm"], ["kubernetes-helm"])
    return run("helm", "template", "kula", chart, "-f", "-", *options,
               input=values, env={"PATH": path})


@pytest.fixture(scope="module")
def defaults(tmp_path_factory):
    """Return values.yaml, as Helm reads it."""
    chart = tmp_path_factory.mktemp("chart")
    for name in "Chart.yaml", "values.yaml":
        shutil.copy(CHART / name, chart)
    (chart / "templates").mkdir()
    (chart / "templates/all.yaml").write_text("{{ toJson .Values }}")
    return json.loads(re.search("{.*", render("", chart=chart).stdout)[0])


def output_of(values):
    done = render(json.dumps(values))
    assert done.returncode == 0, done.stderr
    return re.sub(r'(ring-secret|password): ".+"', r"\1", done.stdout)


def emptied(values, depth):
    """Leave every key at that depth empty, except those that this removes."""
    return {key: emptied(value, depth - 1) if depth else None
            for key, value in values.items() if key not in REMOVABLE
            and (not depth or isinstance(value, dict))}


@pytest.mark.parametrize("depth, given", [
    (0, {}), (1, {}), (1, BASE), (1, {"persistence": {"enabled": False}})])
def test_an_empty_key_has_its_default(defaults, depth, given):
    values = emptied(defaults, depth)
    for section, fields in given.items():
        values[section].update(fields)
    assert output_of(values) == output_of(given)


def test_an_empty_key_removes_a_structure_of_kubernetes():
    assert "fsGroup" in output_of({}) and '"1Gi"' in output_of({})
    text = output_of(dict.fromkeys(REMOVABLE))
    assert "fsGroup" not in text and '"1Gi"' not in text


@pytest.mark.parametrize("tag", ["20270105", "100", '"2.0"', "1.2.3", "v2"])
def test_a_tag_arrives_as_typed(tag):
    text = render(f"image:\r\n  tag: {tag}\r\n").stdout
    assert {*re.findall('image: "kula:(.*)"', text)} == {tag.strip('"')}


@pytest.mark.parametrize("values, message", [
    ("image: {tag: 2.0}", "image.tag is text"),
    ("image: {tag: 2027.10}", "image.tag is text"),
    ("image: {tag: 1234e56}", "image.tag is text"),
    ("image: {tag: 20270105120000123456}", "image.tag is text"),
    ("image: {tag: ''}", "image.tag is empty"),
    ("auth: {password: 0123456}", "auth.password is text"),
    ("podLabels: {version: 1.10}", "podLabels.version is text"),
    ("podAnnotations: {prometheus: {io/port: 1}}", "a dot in a key"),
    ("extraEnv: [{name: A, value: 0.50}]", "extraEnv is text")])
def test_what_yaml_may_have_changed_is_refused(values, message):
    done = render(values)
    assert done.returncode != 0 and message in done.stderr


@pytest.mark.parametrize("line", [
    "requirepass 271828", "requirepass \"'271828\"", "ring-secret 271828",
    "maxclients 9\r\n  USER app on >271828 ~* +@all",
    "user app on '>271828 x'", f"user app on #271828{'0' * 58}",
    '"tls-key-file-pass"\t"271828"', "scale-out-command 'grow 271828'"])
def test_a_secret_in_config_is_refused_and_not_shown(line):
    done = render(json.dumps({"config": line}))
    assert done.returncode != 0 and "config has a password" in done.stderr
    assert "271828" not in done.stdout + done.stderr


@pytest.mark.parametrize("line", [
    "# requirepass x", 'requirepass ""', "user guest on nopass ~* +get",
    "ring-secret-file /run/mine/secret", "include /run/mine/users.conf"])
def test_config_without_a_secret_is_taken(line):
    assert f"    {line}\n" in output_of({"config": line})
