"""Run the pods of one namespace as plain processes (see containers.py).

This stands in for the scheduler, the kubelet, volumes and DNS. It follows the
kubelet's order at a pod's end: the preStop hook, SIGTERM, the pod's deletion.
"""

import base64
import contextlib
import os
import re
import signal
import threading
import traceback
import urllib.error

HOSTS = 3


class Kubelet(threading.Thread):
    """`pods` has the running Containers by pod name, `ended` the earlier ones.
    The pods named in `down` are not restarted after they exit, and those in
    `unprobed` never become ready. `images` has the folder of the programs of
    each image that is not this build."""

    def __init__(self, plane, engine, namespace):
        super().__init__()
        self.plane, self.engine, self.namespace = plane, engine, namespace
        self.base = f"/api/v1/namespaces/{namespace}"
        self.pods, self.ended, self.down = {}, [], set()
        self.unprobed, self.images = set(), {}
        self.done = threading.Event()
        self.failure = None

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.done.set()
        self.join()
        for container in self.pods.values():
            self._end_hook(container)
        assert not self.failure, self.failure

    def run(self):
        try:
            while not self.done.wait(0.15):
                for pod in self._get("pods")["items"]:
                    self._sync(pod)
        except Exception:
            self.failure = traceback.format_exc()

    def _get(self, path):
        return self.plane.api("GET", f"{self.base}/{path}")

    def _secret(self, name):
        return {key: base64.b64decode(value).decode() for key, value
                in self._get(f"secrets/{name}")["data"].items()}

    def _sync(self, pod):
        name = pod["metadata"]["name"]
        if "nodeName" not in pod["spec"]:
            host = int(re.sub(r".*\D", "", name) or 0) % HOSTS
            self.plane.api("POST", f"{self.base}/pods/{name}/binding", {
                "metadata": {"name": name}, "target": {"name": f"host{host}"}})
        elif name not in self.pods:
            try:
                self._create(pod)
            except urllib.error.HTTPError as error:
                # As in a kubelet, a pod waits for its ConfigMaps and Secrets.
                if error.code != 404:
                    raise
        elif "deletionTimestamp" in pod["metadata"]:
            self._terminate(pod, self.pods[name])
        else:
            self._report(pod, self.pods[name])

    def _variable(self, pod, row):
        source = row.get("valueFrom", {})
        if "fieldRef" in source:
            part, field = source["fieldRef"]["fieldPath"].split(".")
            return pod[part][field]
        if "secretKeyRef" in source:
            reference = source["secretKeyRef"]
            return self._secret(reference["name"])[reference["key"]]
        return row["value"].replace("$$", "$")

    def _files(self, pod, volume):
        """Return the files of a volume, or of one source of a projected one."""
        if "projected" in volume:
            return {name: text for source in volume["projected"]["sources"]
                    for name, text in self._files(pod, source).items()}
        if "serviceAccountToken" in volume:
            account = pod["spec"]["serviceAccountName"]
            reply = self.plane.api(
                "POST", f"{self.base}/serviceaccounts/{account}/token",
                {"spec": {}})
            return {volume["serviceAccountToken"]["path"]:
                    reply["status"]["token"]}
        if "secret" in volume:
            source = volume["secret"]
            files = self._secret(source["secretName"])
        elif "configMap" in volume:
            source = volume["configMap"]
            files = self._get(f"configmaps/{source['name']}")["data"]
        else:
            return {}
        if "items" not in source:
            return files
        return {row["path"]: files[row["key"]] for row in source["items"]}

    def _names(self, pod):
        """Return the pod's names in DNS, from the Services that select it."""
        labels, names = pod["metadata"]["labels"], []
        for service in self._get("services")["items"]:
            name, spec = service["metadata"]["name"], service["spec"]
            if not spec["selector"].items() <= labels.items():
                continue
            names.append(f"{name}.{self.namespace}.svc.cluster.local")
            if name == pod["spec"].get("subdomain"):
                assert spec["publishNotReadyAddresses"]
                names.append(f"{pod['spec']['hostname']}.{names[-1]}")
        return names

    def _create(self, pod):
        spec, = pod["spec"]["containers"]
        volumes = {row["name"]: row for row in pod["spec"].get("volumes", [])}
        files = {name: self._files(pod, row) for name, row in volumes.items()}
        env = {row["name"]: self._variable(pod, row) for row in spec["env"]}
        if env.get("KULA_URL", "").startswith("rediss://127.0.0.1"):
            # No certificate has the address that stands for a pod's loopback.
            env.setdefault("KULA_SNI", "localhost")
        container = self.engine.create(*self._names(pod))
        container.env = {**env, "KUBERNETES_SERVICE_HOST": "127.0.0.1",
                         "KUBERNETES_SERVICE_PORT": str(self.plane.port)}
        if folder := self.images.get(spec["image"]):
            container.env["PATH"] = f"{folder}:{self.engine.env['PATH']}"
        for mount in spec.get("volumeMounts", []):
            volume, path = volumes[mount["name"]], mount["mountPath"]
            (container.root / path[1:]).mkdir(parents=True, exist_ok=True)
            if "persistentVolumeClaim" in volume:
                assert path == spec["workingDir"]
                container.data = (self.engine.root /
                                  volume["persistentVolumeClaim"]["claimName"])
                container.data.mkdir(exist_ok=True)
            for name, text in files[mount["name"]].items():
                container.mount(
                    f"{path}/{name}",
                    container.localize(text) if "configMap" in volume else text,
                    volume.get("secret", {}).get("defaultMode", 0o644))
        container.command = [
            re.sub(r"\$\((\w+)\)", lambda m: env.get(m[1], m[0]), word)
            for word in spec["command"] + spec.get("args", [])]
        container.hook, container.is_signalled = None, False
        container.start()
        # A pod starts before DNS knows it.
        self.engine.publish_names()
        self.pods[pod["metadata"]["name"]] = container

    def _report(self, pod, container):
        name, code = pod["metadata"]["name"], container.process.poll()
        spec, = pod["spec"]["containers"]
        phase, is_ready = "Running", False
        if code is not None and pod["spec"]["restartPolicy"] == "Never":
            phase = "Failed" if code else "Succeeded"
        elif code is not None and name not in self.down:
            container.start()
        elif "readinessProbe" in spec and name not in self.unprobed:
            is_ready = passes(container, spec, "readinessProbe")
        status = {"phase": phase, "conditions": [
            {"type": "Ready", "status": str(is_ready)}]}
        if status != getattr(container, "status", None):
            container.status = status
            self.plane.api("PATCH", f"{self.base}/pods/{name}/status",
                           {"status": status})

    def _end_hook(self, container):
        if container.hook and container.hook.poll() is None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(container.hook.pid, signal.SIGKILL)
            container.hook.wait()

    def _terminate(self, pod, container):
        spec, = pod["spec"]["containers"]
        name = pod["metadata"]["name"]
        if container.process.poll() is not None:
            self._end_hook(container)
            container.names = ()
            self.engine.publish_names()
            self.ended.append(self.pods.pop(name))
            self.plane.api("DELETE",
                           f"{self.base}/pods/{name}?gracePeriodSeconds=0")
        elif not container.hook:
            container.hook = container.spawn(
                spec["lifecycle"]["preStop"]["exec"]["command"])
        elif container.hook.poll() is not None and not container.is_signalled:
            container.is_signalled = True
            container.process.terminate()


def passes(container, spec, probe):
    request = spec[probe]["httpGet"]
    port, = (row["containerPort"] for row in spec["ports"]
             if row["name"] == request["port"])
    return container.answers(request["path"], port,
                             scheme=request["scheme"].lower())
