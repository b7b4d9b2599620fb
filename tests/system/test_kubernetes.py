"""The Helm chart on a real kubelet, with containerd and the cluster's DNS.

`make check-container` runs this file. test_containers.py says what it needs.
"""

import json
import os
import re
import shutil
import time

import pytest
import redis

import podman
from harness import CTL, TIMEOUT, TOP, wait_for
from private_machine import Machine
from real_cluster import CTR, add_variant, running_cluster
from releases import LATEST, old_chart, old_server
from writers import Writers

pytestmark = [pytest.mark.full, pytest.mark.skipif(
    os.geteuid() != 0 or not all(map(
        shutil.which, ("podman", "debootstrap", "containerd"))),
    reason="needs root, podman, debootstrap and containerd")]
CHART = TOP / "utils/helm/kula"
MANUAL = (TOP / "utils/docs/reference/kubernetes.md").read_text()
BLOCKS = re.findall(r"```sh\n(.*?)```", MANUAL, re.S)
PATIENCE = 5 * TIMEOUT
# Six pods must fit on a host with two cores.
USUAL = ("image.repository=localhost/kula,resources.requests.cpu=100m,"
         "podLabels.app=ring")
BACKUP = "backup.enabled=true,backup.existingClaim=safe"


class Cluster:
    """The release `kula` in the namespace `prod`."""

    def __init__(self, machine, plane):
        self.machine, self.plane, self.folder = machine, plane, machine.root
        (self.folder / "utils").symlink_to(TOP / "utils")
        plane.env["PATH"] = f"{CTL.parent}:{plane.env['PATH']}"
        plane.create_namespace("prod")
        self("kubectl config set-context test --namespace=prod")

    def __call__(self, script, **options):
        """Run shell commands that must succeed, and return their output."""
        print(time.strftime("%T"), "$", script, flush=True)
        return self.plane.run("bash", "-eo", "pipefail", "-c", script,
                              cwd=self.folder, timeout=2 * PATIENCE, **options)

    def attempt(self, script):
        return self.plane.attempt("sh", "-c", script, cwd=self.folder)

    def follow(self, words, **replacements):
        """Run the manual's block of commands that contains `words`."""
        script, = (block for block in BLOCKS if words in block)
        for old, new in replacements.items():
            script = script.replace(old, new)
        return self(script)

    def wait_for(self, condition, what):
        """Each poll starts programs, so leave the CPU to the pods."""
        return wait_for(lambda: condition() or time.sleep(1), what, PATIENCE)

    def status(self, options=""):
        result = self.attempt("kubectl exec -i kula-0 -- kula-ctl status "
                              f"--json {options}")
        return json.loads(result.stdout or "{}")

    def wait_healthy(self, count=3):
        def is_whole():
            status = self.status(f"--nodes {count}")
            return status.get("healthy") and status["replicas"] == count

        self("kubectl rollout status statefulset/kula")
        self.wait_for(is_whole, "a healthy ring with a copy on every node")

    def upgrade(self, options, count=3, chart=CHART):
        self(f"helm upgrade --install kula {chart} {options}")
        self.wait_healthy(count)

    def pods(self):
        pods = self.plane.api("GET", "/api/v1/namespaces/prod/pods")["items"]
        return {pod["metadata"]["name"]: pod for pod in pods}

    def container(self, name):
        status = self.pods().get(name, {}).get("status", {})
        return status.get("containerStatuses", [{}])[0]

    def lose(self, *names):
        """End pods as the loss of their hosts would: they say no goodbye."""
        for name in names:
            container = self.container(name)["containerID"]
            self.machine.run(*CTR, "task", "kill", "--signal=SIGSTOP",
                             container.removeprefix("containerd://"))
        self.delete(names, "--grace-period=1")

    def delete(self, names, options=""):
        """kubectl's own wait can miss a pod that is replaced at once."""
        old = {self.container(name)["containerID"] for name in names}
        self(f"kubectl delete pod --wait=false {options} {' '.join(names)}")
        self.wait_for(lambda: all(
            row.get("started") and row["containerID"] not in old
            for row in map(self.container, names)), "the new pods")

    def client(self, **options):
        service = self.plane.api("GET", "/api/v1/namespaces/prod/services/kula")
        return redis.Redis(service["spec"]["clusterIP"], socket_timeout=20,
                           **options)

    def back_up(self):
        self("kubectl create -f -", input=json.dumps({
            "apiVersion": "v1", "kind": "PersistentVolumeClaim",
            "metadata": {"name": "safe"},
            "spec": {"accessModes": ["ReadWriteOnce"],
                     "resources": {"requests": {"storage": "1Gi"}}}}))
        self("kubectl create job now --from=cronjob/kula && kubectl wait "
             f"job/now --for=condition=Complete --timeout={PATIENCE}s")
        return int(re.search(r"Backed up ([\d,]+) keys", self(
            "kubectl logs job/now"))[1].replace(",", ""))


@pytest.fixture
def image(tmp_path_factory):
    return podman.image_archive(tmp_path_factory.getbasetemp())


@pytest.fixture
def cluster(image, tmp_path):
    with Machine(tmp_path) as machine, \
            running_cluster(machine, image, volumes=7) as plane:
        cluster = Cluster(machine, plane)
        yield cluster
        for words in ("get events", "logs --prefix --tail=60 -l app=ring",
                      "exec kula-0 -- kula-ctl status"):
            print(cluster.attempt(f"kubectl {words} 2>&1").stdout)


class Application:
    """It has its own copy of the password and the CA, as a deployment does."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.take_files()

    def take_files(self):
        folder = self.cluster.folder
        self.options = {
            "username": "app", "ssl": True,
            "password": (folder / "shop/app.password").read_text(),
            "ssl_ca_certs": shutil.copy(folder / "shop/ca.crt",
                                        folder / f"{time.time_ns()}.crt")}

    def connect(self, **options):
        return self.cluster.client(**{**self.options, **options})


def update_secret(cluster):
    def is_loaded():
        status = cluster.status("--ring - <shop/ring")
        return status.get("healthy") and "ring-files-differ" not in {
            row["code"] for row in status["findings"]}

    cluster.follow("kubectl replace")
    cluster.wait_for(is_loaded, "the new ring file at all pods")


def rotate(cluster, app, user):
    old = app.options
    cluster(f"kula-ctl rekey shop {user}")
    update_secret(cluster)
    if not user:
        cluster("kubectl rollout restart statefulset/kula")
        cluster.wait_healthy()
    assert app.connect().ping()
    app.take_files()
    cluster("kula-ctl rekey shop --finish --force")
    update_secret(cluster)
    with pytest.raises(redis.RedisError, match="invalid username-password"):
        app.connect(password=old["password"]).ping()


def test_a_ring_file_through_its_life(cluster):
    cluster.follow("--kubernetes", **{
        "--set-string image.repository=REGISTRY/kula,image.tag=1":
            f"--set {USUAL},{BACKUP}"})
    cluster.wait_healthy()
    cluster("helm test kula")
    status = cluster.status()
    assert not status["findings"] and not status["notes"]
    app = Application(cluster)
    assert app.connect().info()["maxmemory_policy"] == "noeviction"
    assert "kula_available 1" in cluster(
        "kubectl exec kula-0 -- curl -fsSk https://localhost:8379/metrics "
        "-u metrics:$(cat shop/metrics.password)")
    writers = Writers({"one": app.connect, "two": app.connect}, batch=20)
    with writers.running():
        cluster("kula-ctl adduser shop billing")
        update_secret(cluster)
        assert app.connect(username="billing", password=cluster(
            "cat shop/billing.password")).ping()
        rotate(cluster, app, "app")
        writers.wait_for_progress()
        assert writers.errors == []
        rotate(cluster, app, "")
        assert not cluster.status()["findings"]
        for count in 6, 3:
            writers.wait_for_progress()
            cluster.upgrade(f"--reuse-values --set replicaCount={count}", count)
        written = sum(map(len, writers.acknowledged.values()))
        assert cluster.back_up() >= written
        cluster.delete(["kula-0", "kula-1", "kula-2"])
        cluster.wait_healthy()
        writers.wait_for_progress()
        cluster.lose("kula-0", "kula-1", "kula-2")
        cluster.wait_healthy()
    writers.check(app.connect())
    print(sum(map(len, writers.acknowledged.values())), "writes; errors:",
          *sorted({*writers.errors}), sep="\n")


def test_a_plain_release_a_wrong_line_and_a_restore(cluster):
    cluster.upgrade(f"--set {USUAL},{BACKUP},auth.password=secret")
    cluster("helm test kula")
    client = cluster.client(password="secret")
    assert round(client.info()["maxmemory"] / 2**30, 2) == 0.8
    assert client.config_get("server-view") == {"server-view": "ring"}
    with Writers({"plain": lambda: client}).running() as writers:
        cluster(f"helm upgrade kula {CHART} --reuse-values --set config=typo")
        cluster.wait_for(
            lambda: cluster.container("kula-2").get("restartCount"),
            "a pod that fails")
        cluster.wait_for(lambda: "typo" in cluster(
            "kubectl exec kula-0 -- cat /etc/kula/kula.conf"), "the ConfigMap")
        cluster("kubectl exec kula-0 -- sh -c 'kill 1'")
        cluster.wait_for(lambda: (row := cluster.container("kula-0"))["ready"]
                         and row["restartCount"], "the older pod's restart")
        writers.wait_for_progress()
        cluster("helm rollback kula")
        cluster.wait_healthy()
        # The test's volumes cannot grow, so the claims are left as they are.
        before = cluster.container("kula-0")
        cluster.follow("--cascade=orphan", **{"kubectl patch": "echo"})
        cluster.wait_healthy()
        assert cluster.container("kula-0") == before
    writers.check(client)

    count = cluster.back_up()
    assert client.dbsize() == count and client.flushall()
    folder = re.search(r"\d{8}T\d{6}Z", cluster.follow("create job restore"))[0]
    cluster.follow("kula-ctl restore", **{"20270131T030004Z": folder})
    writers.check(client)


def test_a_cache_without_volumes_heals_itself(cluster):
    def heal(since):
        def serves():
            try:
                return client.set("probe", "new")
            except redis.RedisError:
                return False

        cluster.wait_for(serves, "a write")
        print(f"It serves again after {time.monotonic() - since:.0f} s.")
        cluster.wait_healthy()

    cluster("kula-ctl init shop --cache --kubernetes kula.prod && "
            "kubectl create secret generic shop --from-file=shop")
    cluster.upgrade(f"--set {USUAL},ringSecret=shop,persistence.enabled=false")
    client = Application(cluster).connect()
    assert client.pipeline(False).set("page", "old").wait(
        2, 10000).execute() == [True, 2]
    began = time.monotonic()
    cluster.lose("kula-1", "kula-2")
    heal(began)
    assert client.get("page") is None  # the survivor may have missed a DEL

    # The survivor goes once the others know its ring, or while it admits them.
    for name, text in ("kula-0", "joining ring"), ("kula-2", "(forced)"):
        cluster.lose("kula-0", "kula-1")
        cluster.wait_for(lambda: text in cluster(f"kubectl logs {name}"), text)
        began = time.monotonic()
        cluster.lose("kula-2")
        heal(began)


@pytest.fixture
def previous(tmp_path_factory):
    """Prepare it before `cluster` enters a network without a way out."""
    server = old_server(LATEST)
    return (old_chart(tmp_path_factory.mktemp("chart")),
            [server, server.with_name("kula-ctl")])


def test_a_release_of_the_previous_chart(previous, cluster, image):
    def read_settings():
        return client.config_get("appendonly", "maxmemory-policy",
                                 "proc-title-template")

    chart, programs = previous
    add_variant(cluster.machine, image, "old", programs)
    values = (f"--set {USUAL},auth.password=secret "
              "--set 'config=proc-title-template $(POD_NAME)$$'")
    cluster.upgrade(f"{values} --set image.tag=old", chart=chart)
    client = cluster.client(password="secret")
    settings = read_settings()
    old_version = client.info()["kula_version"]
    with Writers({"plain": lambda: client}).running() as writers:
        for used, options, is_old in (
                (CHART, "--reuse-values", True), (chart, values, False),
                (CHART, values, False)):
            cluster.upgrade(options, chart=used)
            writers.wait_for_progress()
            assert read_settings() == settings
            assert (client.info()["kula_version"] == old_version) == is_old
        cluster("kubectl exec kula-0 -- kula-ctl upgrade finalize --yes")
    writers.check(client)
