"""A private Kubernetes control plane on loopback, and helm and kubectl for it.

It has etcd, kube-apiserver and the StatefulSet controller. kubelet.py runs the
pods. No process inherits the environment, so none can find another cluster.
"""

import json
import os
import secrets
import shutil
import ssl
import subprocess
import urllib.request
from pathlib import Path

import pytest

from certificates import Authority, openssl
from harness import SERVER, run, wait_for
from ports import free_port

PROGRAMS = ("helm", "kubectl", "etcd", "kube-apiserver",
            "kube-controller-manager", "kube-scheduler")
PACKAGES = ("kubernetes-helm", "kubernetes-client", "kubernetes-server", "etcd")


def find_programs():
    """Return a PATH with PROGRAMS, which micromamba installs if necessary."""
    prefix = Path(os.environ.get("KULA_TOP_BUILDDIR", SERVER.parents[1]),
                  "tests/logs/kubernetes").resolve()
    path = f"{os.environ['PATH']}:{prefix}/bin"

    def find_missing():
        return [name for name in PROGRAMS if not shutil.which(name, path=path)]

    why = "micromamba is not installed either"
    if find_missing() and shutil.which("micromamba"):
        why = run("micromamba", "create", "-y", "-q", "-p", prefix, "-c",
                  "conda-forge", *PACKAGES, timeout=600).stderr[-200:]
    if find_missing():
        pytest.skip(f"needs {', '.join(find_missing())}; {why}")
    return path


class ControlPlane:
    def __init__(self, root):
        self.root = root
        self.env = {"PATH": find_programs(), "HOME": str(root),
                    "KUBECONFIG": str(root / "kubeconfig")}
        self.port = free_port(3)
        self.url = f"https://127.0.0.1:{self.port}"
        self.token = secrets.token_hex(16)
        self.authority = Authority(root)
        self.http = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(
                context=ssl.create_default_context(cafile=self.authority.cert)))
        self.processes = []

    def _spawn(self, program, *options):
        with (self.root / f"{program}.log").open("w") as log:
            self.processes.append(subprocess.Popen(
                [program, *options], env=self.env, cwd=self.root, stdout=log,
                stderr=log))

    def _write_credentials(self):
        openssl("genrsa", "-out", self.root / "accounts.key", 2048)
        (self.root / "tokens").write_text(
            f"{self.token},admin,admin,system:masters\n")
        (self.root / "kubeconfig").touch(0o600)
        (self.root / "kubeconfig").write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {
                "server": self.url,
                "certificate-authority": str(self.authority.cert)}}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {
                "cluster": "test", "user": "test"}}]}))

    def start(self):
        self._write_credentials()
        etcd, peer = (f"http://127.0.0.1:{self.port + i}" for i in (1, 2))
        self._spawn("etcd", "--data-dir=etcd", f"--listen-client-urls={etcd}",
                    f"--advertise-client-urls={etcd}",
                    f"--listen-peer-urls={peer}",
                    f"--initial-advertise-peer-urls={peer}",
                    f"--initial-cluster=default={peer}",
                    "--heartbeat-interval=10", "--election-timeout=100")
        self._spawn("kube-apiserver", f"--etcd-servers={etcd}",
                    "--bind-address=127.0.0.1", f"--secure-port={self.port}",
                    "--advertise-address=127.0.0.1",
                    "--endpoint-reconciler-type=none",
                    "--disable-admission-plugins=TaintNodesByCondition",
                    "--service-cluster-ip-range=10.0.0.0/24",
                    f"--tls-cert-file={self.authority.node.cert}",
                    f"--tls-private-key-file={self.authority.node.key}",
                    "--token-auth-file=tokens", "--authorization-mode=RBAC",
                    f"--service-account-issuer={self.url}",
                    "--service-account-key-file=accounts.key",
                    "--service-account-signing-key-file=accounts.key")
        wait_for(self._is_ready, "the API server")
        self._spawn("kube-controller-manager", "--kubeconfig=kubeconfig",
                    "--secure-port=0", "--leader-elect=false",
                    f"--root-ca-file={self.authority.cert}",
                    "--controllers=statefulset,root-ca-cert-publisher")

    def start_scheduler(self):
        """Do not use it with kubelet.py, which binds pods to hosts itself."""
        self._spawn("kube-scheduler", "--kubeconfig=kubeconfig",
                    "--secure-port=0", "--leader-elect=false")

    def _is_ready(self):
        assert all(process.poll() is None for process in self.processes), \
            f"see the logs in {self.root}"
        try:
            return self.request("GET", "/readyz") == b"ok"
        except OSError:
            return False

    def close(self):
        for process in reversed(self.processes):
            process.kill()
            process.wait()

    def request(self, method, path, body=None):
        kind = "merge-patch+json" if method == "PATCH" else "json"
        request = urllib.request.Request(
            self.url + path, body and json.dumps(body).encode(), method=method,
            headers={"Authorization": f"Bearer {self.token}",
                     "Content-Type": f"application/{kind}"})
        with self.http.open(request, timeout=60) as response:
            return response.read()

    def api(self, method, path, body=None):
        return json.loads(self.request(method, path, body))

    def attempt(self, *command, **options):
        """Run helm or kubectl and return the CompletedProcess."""
        return run(*command, env=self.env, **options)

    def run(self, *command, **options):
        """The same, but require success and return the output."""
        result = self.attempt(*command, **options)
        assert result.returncode == 0, result.stdout + result.stderr
        return result.stdout

    def create_namespace(self, name):
        """Create a namespace with the strictest Pod Security Standard."""
        self.api("POST", "/api/v1/namespaces", {"metadata": {
            "name": name, "labels": {
                f"pod-security.kubernetes.io/{mode}": "restricted"
                for mode in ("enforce", "warn")}}})
