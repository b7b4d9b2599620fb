"""The Helm chart, installed through a real API server on loopback.

The real StatefulSet controller creates and deletes the pods. kubelet.py runs
their command lines, probes and hooks as plain processes.
"""

import contextlib
import itertools
import json
import os
import re
import shutil
import signal

import pytest
import redis

from containers import running_engine
from control_plane import ControlPlane
from harness import CTL, TIMEOUT, TOP, pairs, run, wait_for
from kubelet import HOSTS, Kubelet, passes
from releases import HIGHEST_LEVEL, LATEST, level, old_chart, old_server
from steady_load import SteadyLoad

pytestmark = pytest.mark.full
soak = pytest.mark.skipif(not os.environ.get("KULA_LONG"),
                          reason="needs utils/test soak")
CHART = TOP / "utils/helm/kula"
AS_IN_A_CLUSTER = "--api-versions", "v1/Service"
KEYS = {f"key:{i}": f"value:{i}" for i in range(2000)}
# A busy test machine must not look like a failure.
QUICK = {"preStopDelaySeconds": 0,
         "config": "io-threads 1\nquorum-timeout-ms 10000\n"}
OTHER_CONTAINER = {"image": "other", "securityContext": {
    "allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}}
EVERYTHING = {
    "tls": {"enabled": True, "authClients": True}, "rack": "zone",
    "autoscaling": {"enabled": True},
    "persistence": {"storageClass": "fast", "annotations": {"a": "claim"}},
    "image": {"tag": 20270105, "pullSecrets": [{"name": "registry"}]},
    "spread": {"zones": "DoNotSchedule"},
    "service": {"type": "LoadBalancer", "annotations": {"a": "b"},
                "nodePort": 30379, "loadBalancerSourceRanges": ["10.0.0.0/8"]},
    "serviceAccount": {"annotations": {"a": "account"}},
    "initContainers": [{"name": "first", **OTHER_CONTAINER}],
    "sidecars": [{"name": "exporter", "ports": [{"containerPort": 9121}],
                  **OTHER_CONTAINER}],
    "networkPolicy": {"clients": [{"podSelector": {}}],
                      "monitors": [{"namespaceSelector": {}}]},
    "monitoring": {
        "serviceMonitor": True, "labels": {"release": "prometheus"},
        "rules": (TOP / "utils/monitoring/alerts.yml").read_text(),
        "dashboard": (TOP / "utils/monitoring/dashboard.json").read_text()},
    "podLabels": {"a": "b"}, "podAnnotations": {"a": "b"},
    "nodeSelector": {"a": "b"}, "tolerations": [{"operator": "Exists"}],
    "affinity": {"podAntiAffinity": {}},
    "fullnameOverride": "n" * 52, "nameOverride": "store",
    "commonLabels": {"team": "shop", "release": "other"},
    "cluster": {"enabled": True, "replicaReads": True},
    "auth": {"usersSecret": "users"},
    "backup": {"enabled": True, "existingClaim": "backups"},
    "livenessProbe": {"tcpSocket": {"port": "client"}},
    "readinessProbe": {"periodSeconds": 1},
    "startupProbe": {"failureThreshold": 60},
    "extraEnv": [{"name": "TZ", "value": "UTC"}],
    "extraEnvFrom": [{"secretRef": {"name": "source"}}],
    "extraVolumes": [{"name": "dumps", "emptyDir": {}}],
    "extraVolumeMounts": [{"name": "dumps", "mountPath": "/dumps"}],
    "priorityClassName": "system-cluster-critical"}
RING_FILE = {"ringSecret": "shop", "monitoring": {"serviceMonitor": True},
             "backup": {"enabled": True, "existingClaim": "backups"}}
LEAST = {
    "replicaCount": 1, "copies": 1, "persistence": {"enabled": False},
    "auth": {"enabled": False, "existingSecret": "mine"},
    "podDisruptionBudget": {"enabled": False}, "sentinel": {"enabled": False},
    "networkPolicy": {"enabled": False}}


def define_monitoring_kind(plane, kind):
    """The operator's own schemas are not available, so accept any fields."""
    plural, group = f"{kind.lower()}s", "monitoring.coreos.com"
    path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
    plane.api("POST", path, {
        "metadata": {"name": f"{plural}.{group}"},
        "spec": {"group": group, "scope": "Namespaced",
                 "names": {"kind": kind, "plural": plural},
                 "versions": [{
                     "name": "v1", "served": True, "storage": True,
                     "schema": {"openAPIV3Schema": {
                         "type": "object",
                         "x-kubernetes-preserve-unknown-fields": True}}}]}})


@pytest.fixture(scope="module")
def plane(tmp_path_factory):
    plane = ControlPlane(tmp_path_factory.mktemp("plane"))
    try:
        plane.start()
        for kind in "ServiceMonitor", "PrometheusRule":
            define_monitoring_kind(plane, kind)
        for i in range(HOSTS):
            plane.api("POST", "/api/v1/nodes", {"metadata": {
                "name": f"host{i}",
                "labels": {"topology.kubernetes.io/zone": f"zone{i}"}}})
        yield plane
    finally:
        plane.close()


class Release:
    def __init__(self, kubelet):
        self.kubelet = kubelet

    def run(self, program, *arguments, **options):
        return self.kubelet.plane.run(program, "-n", self.kubelet.namespace,
                                      *arguments, **options)

    def apply(self, chart=CHART, **values):
        self.run("helm", "upgrade", "--install", "kula", chart, "-f", "-",
                 input=json.dumps({**QUICK, **values}))

    def add_ring_file(self):
        """Create the Secret `shop`, and return its folder."""
        folder = self.kubelet.engine.root / "shop"
        run(CTL, "init", "shop", "--kubernetes",
            f"kula.{self.kubelet.namespace}", cwd=folder.parent, check=True)
        self.run("kubectl", "create", "secret", "generic", "shop",
                 f"--from-file={folder}")
        return folder

    def scale(self, count):
        """Use the scale subresource, as an autoscaler does."""
        self.run("kubectl", "scale", "statefulset/kula", f"--replicas={count}")

    def back_up(self):
        """Run the CronJob's pod, and return its exit code."""
        job = json.loads(self.run(
            "kubectl", "get", "cronjob/kula", "-o",
            "jsonpath={.spec.jobTemplate.spec.template}"))
        job["metadata"]["name"] = "backup"
        self.kubelet.plane.api("POST", f"{self.kubelet.base}/pods", job)
        self.wait_for(lambda: "backup" in self.kubelet.pods)
        return self.kubelet.pods["backup"].process.wait(TIMEOUT)

    def wait_for(self, condition):
        wait_for(lambda: self.kubelet.failure or condition())
        assert not self.kubelet.failure, self.kubelet.failure

    def wait_healthy(self, count):
        """Return the pods once they are the ring's only members."""
        names = [f"kula-{i}" for i in range(count)]
        self.wait_for(lambda: set(self.kubelet.pods) == set(names))
        pods = [self.kubelet.pods[name] for name in names]
        status = pods[0].run("kula-ctl", "status", "--nodes", str(count),
                             f"--wait={TIMEOUT}")
        assert status.returncode == 0, status.stdout + status.stderr
        return pods


@pytest.fixture
def release(plane, tmp_path):
    for program in "curl", "jq", "redis-cli":
        if not shutil.which(program):
            pytest.skip(f"{program} is not installed")
    namespace = tmp_path.name.replace("_", "-").lower()
    plane.create_namespace(namespace)
    with running_engine(tmp_path) as engine:
        with Kubelet(plane, engine, namespace) as kubelet:
            yield Release(kubelet)


def read_keys(pod):
    return dict(zip(KEYS, pod.client().mget(list(KEYS))))


@pytest.mark.parametrize("name, values, kinds", [
    ("usual", {}, {"PodDisruptionBudget", "NetworkPolicy", "Secret"}),
    ("everything", EVERYTHING, {"HorizontalPodAutoscaler", "ServiceMonitor",
                                "PrometheusRule", "ClusterRole", "CronJob"}),
    ("ring-file", RING_FILE, {"ServiceMonitor", "CronJob", "Secret"}),
    ("least", LEAST, set())], ids=["usual", "everything", "ring-file", "least"])
def test_lint_and_the_api_server_accept_it(plane, name, values, kinds):
    given = {"input": json.dumps(values)}
    plane.run("helm", "lint", "--strict", CHART, "-f", "-", **given)
    rendered = plane.run("helm", "template", "cache", *AS_IN_A_CLUSTER,
                         CHART, "-n", name, "-f", "-", **given)
    plane.create_namespace(name)
    created = plane.run("kubectl", "create", "--validate=strict", "-f", "-",
                        "--warnings-as-errors", "-o", "jsonpath={.kind} ",
                        input=rendered)
    assert {*created.split()} >= kinds | {"StatefulSet", "Service", "Pod"}


@pytest.mark.parametrize("setting, message", [
    ("replicaCount=2", "2 pods cannot hold 3 copies"),
    ("replicas=5", "replicas"),
    ("eviction.databases.1=never", "eviction"),
    ("ringSecret=shop,auth.password=mine", "remove the values auth"),
    ("ringSecret=shop,auth.enabled=false", "remove the values auth"),
    ("ringSecret=shop,tls.existingSecret=mine", "remove the values auth"),
    ("backup.enabled=true", "needs backup.existingClaim"),
    ("auth.enabled=false,monitoring.serviceMonitor=true", "needs auth")])
def test_bad_values_are_refused(plane, setting, message):
    result = plane.attempt("helm", "template", CHART, "--set", setting)
    assert result.returncode != 0 and message in result.stderr


def test_further_containers_annotations_and_ports(plane):
    def read(kind, path):
        return plane.run("kubectl", "-n", "further", "get", kind,
                         EVERYTHING["fullnameOverride"], "-o",
                         f"jsonpath={{{path}}}").split()

    plane.create_namespace("further")
    plane.run("helm", "install", "kula", CHART, "-n", "further", "-f", "-",
              input=json.dumps({**EVERYTHING, "service": {
                  **EVERYTHING["service"], "nodePort": 30380}}))
    assert read("sts", "..containers[*].name") == ["kula", "exporter"]
    assert read("sts", "..initContainers[*].name") == ["first"]
    assert read("sts", "..volumeClaimTemplates..annotations.a") == ["claim"]
    assert read("serviceaccount", "..annotations.a") == ["account"]
    assert read("service", "..ports[?(@.port==6379)].nodePort") == ["30380"]
    assert read("service", "..loadBalancerSourceRanges[*]") == ["10.0.0.0/8"]
    assert read("networkpolicy", "..ingress[2]..port") == ["8379", "9121"]


def conf_of(text):
    """Return kula.conf from a rendered chart."""
    return re.search(r"  kula.conf: \|\n((?:    .*\n)*)", text)[1]


class Installer:
    """It installs releases whose pods never run."""

    def __init__(self, plane, tmp_path):
        self.plane = plane
        self.namespace = tmp_path.name.replace("_", "-").lower()
        plane.create_namespace(self.namespace)

    def attempt(self, *options, chart=CHART):
        return self.plane.attempt("helm", "upgrade", "--install", "kula", chart,
                                  "-n", self.namespace, *options)

    def apply(self, *options, chart=CHART):
        """Return the release's kula.conf."""
        result = self.attempt(*options, chart=chart)
        assert result.returncode == 0, result.stderr
        path = f"/api/v1/namespaces/{self.namespace}/configmaps/kula"
        return self.plane.api("GET", path)["data"]["kula.conf"]


@pytest.fixture
def installer(plane, tmp_path):
    return Installer(plane, tmp_path)


def test_a_node_view_of_the_last_chart_is_not_dropped(installer, tmp_path):
    installer.apply("--set", "serverView=node", chart=old_chart(tmp_path))
    assert "to config" in installer.attempt("--reuse-values").stderr
    assert "server-view node" in installer.apply(
        "--reuse-values", "--set", "config=server-view node,serverView=")


@pytest.mark.parametrize("values", [
    "config=maxclients 99", "persistence.enabled=false,auth.enabled=false",
    "tls.enabled=true,auth.usersSecret=users,cluster.enabled=true,copies=3,"
    "eviction.prefixes.bull=noeviction,sentinel.enabled=false"])
def test_an_upgrade_from_the_last_chart_keeps_kula_conf(installer, tmp_path,
                                                        values):
    """That includes the eviction policy, and the line that loads the log."""
    old = old_chart(tmp_path)
    conf = installer.apply("--set", values, chart=old)
    assert "maxmemory-policy allkeys-lru" in conf
    wanted = conf.replace("server-view ring\nquorum-error-disconnect all\n",
                          "").replace("appendonly no", 'save ""')
    for options in ["--reuse-values"], ["--set", values]:
        assert installer.apply(*options) == wanted
    assert installer.apply("--set", f"{values},recommendedSettings=true",
                           chart=old) == conf


@pytest.mark.parametrize("first, second, message", [
    ("shop", "", "installed with ringSecret"), ("", "shop", "cannot be added")])
def test_a_release_cannot_gain_or_lose_its_ring_file(installer, first, second,
                                                     message):
    conf = installer.apply("--set", f"ringSecret={first}")
    assert message in installer.attempt("--set", f"ringSecret={second}").stderr
    assert installer.apply("--reuse-values") == conf


@pytest.mark.parametrize("values, wanted", [
    ("maxmemoryPolicy=allkeys-lru", "evicts keys (allkeys-lru)"),
    ("config=maxmemory-policy allkeys-lfu", "evicts keys (allkeys-lfu)"),
    ("service.type=NodePort", "also exposes the Sentinel port"),
    ("service.type=LoadBalancer,sentinel.enabled=false", "get service kula"),
    ("ringSecret=absent", "WARNING: The pods cannot start"),
    ("resources.limits.memory=1.5Gi", "WARNING: The memory request"),
    ("resources.limits.memory=2147483648", "WARNING: The memory request"),
    ("resources.limits.memory=1024Mi", "refuses writes"),
    ("rack=zone,replicaCount=4", "WARNING: In three zones")])
def test_the_notes(installer, values, wanted):
    notes = installer.attempt("--set", values).stdout
    assert wanted in notes and notes.count("WARNING") == wanted.count("WARNING")


@pytest.mark.parametrize("space, options, wanted", [
    (None, [], "refuses writes"), (None, ["--cache"], "evicts keys"),
    ("other", [], "WARNING: The ring file does not name")])
def test_the_notes_read_the_ring_file(plane, installer, tmp_path, space,
                                      options, wanted):
    run(CTL, "init", "shop", "--kubernetes",
        f"kula.{space or installer.namespace}", *options, cwd=tmp_path,
        check=True)
    plane.run("kubectl", "-n", installer.namespace, "create", "secret",
              "generic", "shop", f"--from-file={tmp_path}/shop")
    notes = installer.attempt("--set", "ringSecret=shop").stdout
    assert wanted in notes and notes.count("WARNING") == wanted.count("WARNING")


def test_an_upgrade_turns_tls_off_only_without_pods(plane, installer, tmp_path):
    installer.apply("--set", "tls.enabled=true", chart=old_chart(tmp_path))
    for options in ("--set=image.tag=2",
                    "--reuse-values --set=tls.enabled=false"):
        assert "turn TLS off" in installer.attempt(*options.split()).stderr
    assert "tls-port" in installer.apply("--reuse-values")
    installer.apply("--set", "replicaCount=0")
    assert "tls-port" not in installer.apply("--set", "replicaCount=3")


@pytest.mark.parametrize("tag", ["1", "20270105"])
def test_reused_values_keep_a_numeric_tag_and_empty_keys(plane, installer,
                                                         tmp_path, tag):
    def read_image():
        return plane.run("kubectl", "-n", installer.namespace, "get",
                         "sts/kula", "-o", "jsonpath={..image}")

    values = tmp_path / "values.yaml"
    values.write_text("tls:\nauth:\n  password:\npodLabels:\nrack:\n")
    installer.apply("--set", f"image.tag={tag}", chart=old_chart(tmp_path))
    conf = installer.apply("--reuse-values", "-f", values)
    assert installer.apply("--reuse-values", "--set", "replicaCount=5") == conf
    assert read_image() == f"kula:{tag}"

    values.write_text("image: {tag: 2.0}")
    assert "in quotes" in installer.attempt("-f", values).stderr
    installer.apply("--reuse-values", "--set-string", "image.tag=2.0")
    assert read_image() == "kula:2.0"


@pytest.mark.parametrize("word", ["1234567", "no"])
def test_the_api_server_gets_names_and_labels_as_text(plane, word):
    """The second word is quoted in the values, and must stay so."""
    typed = word if word.isdigit() else f'"{word}"'
    values = """
        nameOverride: WORD
        commonLabels: {build: WORD}
        podLabels: {canary: true}
        podAnnotations: {prometheus.io/port: 8379, absent: }
        nodeSelector: {pool: WORD}
        tolerations: [{key: pool, value: WORD}]
        extraEnv: [{name: BUILD, value: WORD}]
        priorityClassName: WORD
        image: {tag: WORD, pullSecrets: [WORD]}
        auth: {existingSecret: WORD, usersSecret: WORD}
        tls: {enabled: true, existingSecret: WORD}
        persistence: {storageClass: WORD, size: 10737418240}
        service: {annotations: {timeout: 3600}}
        backup: {enabled: true, existingClaim: WORD}
        monitoring: {serviceMonitor: true, labels: {team: WORD}}
        """.replace("WORD", typed)
    space = f"text-{word}"
    plane.create_namespace(space)
    plane.run("helm", "install", "kula", CHART, "-n", space, "-f", "-", "--set",
              "fullnameOverride=on", input=values)
    found = plane.run("kubectl", "-n", space, "get", "sts/on", "-o", (
        "jsonpath={..secretName} {..storageClassName} {..priorityClassName} "
        "{..imagePullSecrets[0].name} {..nodeSelector.pool} "
        "{..tolerations[0].value} {.metadata.labels.build}"))
    assert found.split() == [word] * 9


@pytest.mark.parametrize("rack, is_labelled", [("host", True), ("zone", False)])
def test_findings_say_that_racks_are_hosts(plane, rack, is_labelled):
    rendered = plane.run("helm", "template", CHART, "--set",
                         f"monitoring.serviceMonitor=true,rack={rack}")
    assert ("targetLabel: rack_kind" in rendered) == is_labelled


@pytest.mark.parametrize("values, is_on", [
    ({}, False), ({"enabled": False}, True),
    ({"enabled": False, "replaceLostMajority": None}, True),
    ({"enabled": False, "replaceLostMajority": False}, False)])
def test_pods_without_volumes_replace_a_lost_majority(plane, values, is_on):
    rendered = plane.run("helm", "template", CHART, "-f", "-",
                         input=json.dumps({"persistence": values}))
    assert ("REPLACE_LOST_MAJORITY=true" in rendered) == is_on


def test_the_scheduler_spreads_pods_with_and_without_zones(tmp_path):
    def place(name, zones):
        """Return the hosts of three pods. The first hosts are the emptiest."""
        for i, zone in enumerate(zones):
            labels = {"kubernetes.io/hostname": f"{name}{i}", "pool": name}
            if zone:
                labels["topology.kubernetes.io/zone"] = zone
            size = 256 // 4 ** i
            plane.api("POST", "/api/v1/nodes", {
                "metadata": {"name": f"{name}{i}", "labels": labels},
                "status": {"allocatable": {
                    "cpu": str(size), "memory": f"{size}Gi", "pods": "100"}}})
        plane.create_namespace(name)
        plane.run("helm", "install", "kula", CHART, "-n", name, "--set",
                  f"persistence.enabled=false,nodeSelector.pool={name}")

        def hosts():
            pods = plane.api("GET", f"/api/v1/namespaces/{name}/pods")["items"]
            bound = [pod["spec"].get("nodeName") for pod in pods]
            return len(bound) == 3 and all(bound) and sorted(bound)

        return wait_for(hosts, "the scheduler")

    with contextlib.closing(ControlPlane(tmp_path)) as plane:
        plane.start()
        plane.start_scheduler()
        assert place("bare", [None] * 3) == ["bare0", "bare1", "bare2"]
        assert place("zoned", "aabc")[1:] == ["zoned2", "zoned3"]


@pytest.mark.parametrize("version, wanted, values", [
    ("1.30.0", "true", []), ("1.31.0", "true", ["PreferClose"]),
    ("1.34.0", "true", ["PreferSameZone"]), ("1.34.0", "false", [])])
def test_the_service_prefers_the_clients_zone(plane, version, wanted, values):
    rendered = plane.run("helm", "template", CHART, "--kube-version", version,
                         "--set", f"service.preferSameZone={wanted}",
                         *AS_IN_A_CLUSTER)
    assert re.findall(r"trafficDistribution: (\w+)", rendered) == values


def test_without_a_cluster_the_service_suits_older_ones(plane):
    rendered = plane.run("helm", "template", CHART, "--kube-version", "1.34.0")
    assert "trafficDistribution: PreferClose" in rendered


def test_the_users_affinity_is_kept(plane):
    field = "preferredDuringSchedulingIgnoredDuringExecution"
    own = {"nodeAffinity": {field: []}, "podAntiAffinity": {field: [
        {"weight": 1, "podAffinityTerm": {"topologyKey": "shelf"}}]}}
    rendered = plane.run("helm", "template", CHART, "-f", "-", "-s",
                         "templates/statefulset.yaml",
                         input=json.dumps({"affinity": own}))
    merged = json.loads(re.search(r" affinity: (.*)", rendered)[1])
    added = merged["podAntiAffinity"][field].pop()["podAffinityTerm"]
    assert merged == own and added["topologyKey"] == "kubernetes.io/hostname"


def test_aliases_get_their_own_names_and_keep_an_earlier_one(plane, tmp_path):
    def install(values):
        (tmp_path / "Chart.yaml").write_text(json.dumps({
            "apiVersion": "v2", "name": "app", "version": "1.0.0",
            "dependencies": [{"name": "kula", "version": "*", "alias": alias}
                             for alias in values]}))
        plane.run("helm", "upgrade", "--install", "shop", tmp_path, "-n",
                  "aliases", "-f", "-", input=json.dumps(values))
        sets = plane.api("GET", "/apis/apps/v1/namespaces/aliases/statefulsets")
        return {row["metadata"]["name"]:
                row["spec"]["selector"]["matchLabels"]["app.kubernetes.io/name"]
                for row in sets["items"]}

    shutil.copytree(CHART, tmp_path / "charts/kula")
    plane.create_namespace("aliases")
    install({"cache": {"nameOverride": "kula"}})
    assert install({"cache": {}, "queue": {}}) == {"shop-kula": "kula",
                                                   "shop-queue": "queue"}


@pytest.mark.parametrize("old, values, policies", [
    ("maxclients 99", {}, []),
    ("maxmemory-policy allkeys-lru", {}, ["allkeys-lru"]),
    ("maxclients 99", {"maxmemoryPolicy": "allkeys-lfu"}, ["allkeys-lfu"])],
    ids=["none", "usual", "chosen"])
def test_an_upgrade_keeps_the_eviction_policy(plane, request, old, values,
                                              policies):
    """The chart of 0.2 wrote no policy if `config` had none."""
    name = f"policy-{request.node.callspec.id}"
    plane.create_namespace(name)
    plane.api("POST", f"/api/v1/namespaces/{name}/configmaps", {
        "metadata": {"name": "kula"},
        "data": {"kula.conf": f"port 6379\n{old}\n"}})
    rendered = plane.run(
        "helm", "template", "kula", CHART, "-n", name, "--dry-run=server",
        "--is-upgrade", "-f", "-", input=json.dumps({**QUICK, **values}))
    assert re.findall(r"maxmemory-policy (\S+)", conf_of(rendered)) == policies


@pytest.mark.parametrize("name, old, copies, is_auto", [
    ("new", None, "", True), ("fixed", None, 3, False),
    ("upgraded", "FOUNDERS=3", "", False), ("asked", "", "auto", True),
    ("kept", "AUTO_COPIES=true", "", True)])
def test_only_a_new_ring_gets_auto_copies(plane, name, old, copies, is_auto):
    plane.create_namespace(name)
    if old is not None:
        plane.api("POST", f"/api/v1/namespaces/{name}/configmaps", {
            "metadata": {"name": "kula"}, "data": {"values.sh": old}})
    rendered = plane.run(
        "helm", "template", "kula", CHART, "-n", name, "--dry-run=server",
        "--is-upgrade", "-f", "-", input=json.dumps({"copies": copies}))
    assert ("AUTO_COPIES=true" in rendered) == is_auto


@pytest.mark.parametrize("omits", [False, True])
@pytest.mark.parametrize("side", ["client", "server"])
def test_helm_keeps_the_autoscalers_count(plane, side, omits):
    name = f"count-{side}-{omits:d}"
    path = f"/apis/apps/v1/namespaces/{name}/statefulsets/kula"
    flags = ["-n", name]
    if "--server-side" in plane.run("helm", "upgrade", "--help"):  # Helm 4
        flags.append(f"--server-side={json.dumps(side == 'server')}")

    def upgrade(run, **values):
        return run("helm", "upgrade", "--install", "kula", CHART, *flags,
                   "-f", "-", input=json.dumps({"autoscaling": {
                       "enabled": True, "omitReplicas": omits, **values}}))

    def count():
        return plane.api("GET", path)["spec"]["replicas"]

    plane.create_namespace(name)
    upgrade(plane.run)
    assert count() == (1 if omits else 3)
    plane.api("PATCH", f"{path}/scale", {"spec": {"replicas": 8}})
    upgrade(plane.run, minReplicas=9)
    assert count() == 8
    if omits:
        plane.run("helm", "rollback", "kula", "1", *flags)
    else:
        assert "new release" in upgrade(plane.attempt, omitReplicas=True).stderr
    upgrade(plane.run, omitReplicas=False)
    assert count() == 8


def test_an_autoscaler_grows_a_release_without_a_count(release):
    release.apply(autoscaling={"enabled": True, "omitReplicas": True})
    release.wait_for(lambda: "kula-0" in release.kubelet.pods)
    wait_for(lambda: release.kubelet.pods["kula-0"].call("INFO", "server"))
    release.scale(3)
    pods = release.wait_healthy(3)
    assert pods[0].client().mset(KEYS) and read_keys(pods[2]) == KEYS


def test_users_cluster_port_policy_and_backup(release):
    api, base = release.kubelet.plane.api, release.kubelet.base
    api("POST", f"{base}/secrets", {
        "metadata": {"name": "users"},
        "stringData": {"users.acl": "user app on >secret ~* +@all\n"}})
    release.apply(replicaCount=1, copies=1, cluster={"enabled": True},
                  auth={"usersSecret": "users"},
                  backup={"enabled": True, "existingClaim": "safe", "keep": 2})
    pod, = release.wait_healthy(1)
    address = pod.address, pod.engine.ports[7379]
    with pytest.raises(redis.AuthenticationError):
        redis.Redis(*address).get("key")
    client = redis.Redis(*address, username="app", password="secret")
    assert client.set("key", "saved") and client.info()["cluster_enabled"]
    assert client.info()["maxmemory_policy"] == "noeviction"
    assert (pod.root / pod.env["TMPDIR"][1:]).is_dir(), "a volume is mounted"

    volume = pod.engine.root / "safe"
    for name in "20010101T000000Z", "20020101T000000Z", "lost+found":
        (volume / name).mkdir(parents=True)
    assert release.back_up() == 0
    old, new, _ = sorted(volume.iterdir())
    assert old.name == "20020101T000000Z"
    assert b"saved" in (new / "backup.rdb").read_bytes()


def test_a_ring_file_with_an_older_folder(release):
    """In an old folder, each password file ends with a newline."""
    folder = release.add_ring_file()
    api, base = release.kubelet.plane.api, release.kubelet.base
    api("PATCH", f"{base}/secrets/shop", {"stringData": {
        "backup.password": (folder / "backup.password").read_text() + "\n"}})
    release.apply(**RING_FILE, replicaCount=1, copies=1)
    pod, = release.wait_healthy(1)
    assert pod.run("kula-ctl", "config", "get", "maxmemory-policy",
                   "--json").stdout.count("noeviction")
    release.run("helm", "test", "kula")
    assert release.back_up() == 0


def test_a_pod_of_the_last_release_can_restart(release):
    """It sees the new ConfigMap, but has its old image and environment."""
    old = old_server(LATEST)
    release.apply(cluster={"enabled": True, "replicaReads": True},
                  persistence={"enabled": False})
    pod = release.wait_healthy(3)[0]
    assert pod.client().config_get("role-port") == {
        "role-port": str(pod.engine.ports[9379])}
    assert "yes" in pod.client().config_get("replace-lost-majority").values()
    pod.env = {name: pod.env[name] for name in (
        "POD_NAME", "HOST_NAME", "RACK_KIND", "REDISCLI_AUTH")}
    pod.env["PATH"] = f"{old.parent}:{os.environ['PATH']}"
    result = pod.run(*pod.command, "--check-config")
    assert result.returncode == 0, result.stderr


def test_an_upgrade_and_a_rollback_lose_no_write(release, tmp_path):
    def write():
        """Pods come and go, so each write looks for one."""
        key = next(numbers)
        with contextlib.suppress(redis.RedisError, KeyError):
            release.kubelet.pods[f"kula-{key % 3}"].call("SET", key, 1)
            written.append(key)

    def await_rollout(old_pods, version):
        wait_for(lambda: write() or release.kubelet.failure
                 or {*old_pods} <= {*release.kubelet.ended}, "new pods",
                 5 * TIMEOUT)
        pods = release.wait_healthy(3)
        for pod in pods:
            assert pod.call("INFO")["kula_version"].startswith(version)
            assert pod.call("INFO")["maxmemory_policy"] == "allkeys-lru"
            assert pod.call("EXISTS", *written) == len(written)
        return pods

    numbers, written = itertools.count(), []
    release.kubelet.images["kula:old"] = old_server(LATEST).parent
    release.apply(old_chart(tmp_path), image={"tag": "old"})
    pods = release.wait_healthy(3)
    release.apply()
    pods = await_rollout(pods, "2.")
    release.run("helm", "rollback", "kula")
    pods = await_rollout(pods, "1.")
    release.apply()
    pod = await_rollout(pods, "2.")[0]
    result = pod.run("kula-ctl", "upgrade", "finalize", "--yes")
    assert result.returncode == 0, result.stdout + result.stderr
    assert level(pod) == HIGHEST_LEVEL
    assert pod.call("EXISTS", *written) == len(written) > 0


@pytest.mark.release
def test_the_replica_count_grows_and_shrinks_the_ring(release):
    release.apply()
    first = release.wait_healthy(3)
    assert first[0].client().mset(KEYS)
    sentinel = redis.Redis(first[0].address, first[0].engine.ports[26379])
    master = wait_for(lambda: sentinel.sentinel_masters()["mymaster"])
    assert any(master["ip"] in pod.names for pod in first)
    with SteadyLoad(first) as load:
        load.wait_for_progress()
        release.wait_for(lambda: pairs(
            first[0].call("KULA.TOPOLOGY", "STATUS"))["epoch"] > 1)
        release.apply(replicaCount=7)
        grown = release.wait_healthy(7)
        status = grown[0].run("kula-ctl", "status", "--json").stdout
        assert all(node["keys"] for node in json.loads(status)["nodes"])
        release.scale(3)
        assert release.wait_healthy(3) == first
        load.wait_for_progress()
    assert load.errors == [] and load.wrong == []
    load.check_data(first[0])
    assert read_keys(first[1]) == KEYS
    assert all((pod.data / "kula.removed").exists() for pod in grown[3:])

    # A pod within the count restarts as the same member.
    release.run("kubectl", "delete", "pod/kula-1", "--wait=false")
    release.wait_for(lambda: first[1] in release.kubelet.ended)
    assert "Reserved" in first[1].log()
    assert not (first[1].data / "kula.removed").exists()
    release.run("helm", "test", "kula")


@soak
def test_new_pods_wait_for_silent_old_ones(release):
    # The stand-in's probe of a stopped process would hold up the other pods.
    release.kubelet.unprobed = {"kula-0", "kula-1", "kula-2"}
    release.apply()
    old = release.wait_healthy(3)
    for pod in old:
        pod.process.send_signal(signal.SIGSTOP)
    release.apply(replicaCount=7)
    release.wait_for(lambda: len(release.kubelet.pods) == 7)
    for pod in set(release.kubelet.pods.values()) - set(old):
        wait_for(lambda: pod.log().count("no ring yet") > 1 or
                 re.search("(founded|joining) ring", pod.log()))
        assert "founded ring" not in pod.log()
    for pod in old:
        pod.process.send_signal(signal.SIGCONT)
    release.wait_healthy(7)


@soak
def test_a_refused_autoscaling_step_is_undone(release):
    release.apply(autoscaling={"enabled": True, "minReplicas": 4})
    pods = release.wait_healthy(4)
    release.kubelet.down.add("kula-1")
    pods[1].process.kill()
    wait_for(lambda: pods[0].call("INFO", "ring")["ring_nodes_down"])
    release.scale(3)
    release.wait_for(lambda: "raising the replica count" in pods[3].log())
    wait_for(lambda: release.run("kubectl", "get", "statefulset/kula", "-o",
                                 "jsonpath={.spec.replicas}") == "4")
    release.kubelet.down.clear()
    release.wait_for(lambda: pods[3] in release.kubelet.ended)
    assert "Reserved" in pods[3].log()
    release.wait_healthy(4)


@soak
def test_a_dead_surplus_pod_and_reused_volumes(release):
    release.apply(replicaCount=5)
    pods = release.wait_healthy(5)
    assert pods[0].client().mset(KEYS)
    release.kubelet.down.add("kula-4")
    pods[4].process.kill()
    release.scale(3)
    assert read_keys(release.wait_healthy(3)[0]) == KEYS

    # One node left by itself. The other learns of its removal when it starts.
    release.kubelet.down.clear()
    release.scale(5)
    for old, new in zip(pods[3:], release.wait_healthy(5)[3:]):
        assert new.data == old.data and "emptying" in new.log()
        assert read_keys(new) == KEYS

    release.scale(0)
    release.wait_for(lambda: not release.kubelet.pods)
    release.scale(5)
    assert read_keys(release.wait_healthy(5)[0]) == KEYS


@soak
def test_one_pod_without_a_password_and_an_autoscalers_count(release):
    values = {"copies": 1, "auth": {"enabled": False},
              "autoscaling": {"enabled": True, "minReplicas": 1}}
    release.apply(**values)
    assert release.wait_healthy(1)[0].client().mset(KEYS)
    release.scale(2)
    pods = release.wait_healthy(2)
    release.apply(**values)
    assert release.run("kubectl", "get", "statefulset/kula", "-o",
                       "jsonpath={.spec.replicas}") == "2"
    release.scale(1)
    assert release.wait_healthy(1) == pods[:1] and read_keys(pods[0]) == KEYS


@soak
def test_pods_without_volumes_that_end_together_take_turns(release):
    release.apply(persistence={"enabled": False}, rack="zone",
                  tls={"enabled": True, "authClients": True},
                  auth={"password": "a \"pass\" $word\\ 'é'"})

    def connect():
        pods = release.wait_healthy(3)
        tls = pods[0].root / "run/kula/tls"
        pods[0].client_options = {
            "ssl": True, "ssl_ca_certs": tls / "ca.crt",
            "ssl_certfile": tls / "tls.crt", "ssl_keyfile": tls / "tls.key"}
        return pods[0]

    pod = connect()
    assert pod.client().mset(KEYS)
    assert pod.client().config_get("rack") == {"rack": "zone0"}
    spec, = json.loads(release.run("kubectl", "get", "pod/kula-0", "-o",
                                   "json"))["spec"]["containers"]
    assert passes(pod, spec, "livenessProbe")
    assert passes(pod, spec, "readinessProbe")
    release.run("kubectl", "delete", "pods", "--all", "--wait=false")
    release.wait_for(lambda: len(release.kubelet.ended) == 3)
    assert read_keys(connect()) == KEYS
    assert all("Reserved" in old.log() for old in release.kubelet.ended)
    release.run("helm", "test", "kula")
