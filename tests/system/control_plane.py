"""A private Kubernetes control plane on loopback, and helm and kubectl for it.

It has etcd, kube-apiserver and the StatefulSet controller. kubelet.py runs the
pods. No process inherits the environment, so none can find another cluster.
"""

import json
import secrets
import ssl
import subprocess
import urllib.request

from certificates import Authority, openssl
from conda_forge import find_programs
from harness import run, wait_for
from ports import free_port

PROGRAMS = ("helm", "kubectl", "etcd", "kube-apiserver",
            "kube-controller-manager", "kube-scheduler")
PACKAGES = ("kubernetes-helm", "kubernetes-client", "kubernetes-server", "etcd")
LOOPBACK = "127.0.0.1"
SERVICE_NETWORK, API_SERVICE = "10.0.0.0/24", "10.0.0.1"


class ControlPlane:
    def __init__(self, root, address=LOOPBACK):
        """Give another address only in a private network."""
        self.root, self.address = root, address
        self.env = {"PATH": find_programs("kubernetes", PROGRAMS, PACKAGES),
                    "HOME": str(root), "KUBECONFIG": str(root / "kubeconfig")}
        self.port = free_port(3)
        self.url = f"https://{address}:{self.port}"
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

    def start(self, controllers="statefulset,root-ca-cert-publisher"):
        cert, key = self.authority.issue(
            "api", hosts=f"IP:{self.address},IP:{API_SERVICE}")
        # A Service cannot lead to a loopback address.
        reconciler = "none" if self.address == LOOPBACK else "lease"
        self._write_credentials()
        etcd, peer = (f"http://127.0.0.1:{self.port + i}" for i in (1, 2))
        self._spawn("etcd", "--data-dir=etcd", f"--listen-client-urls={etcd}",
                    f"--advertise-client-urls={etcd}",
                    f"--listen-peer-urls={peer}",
                    f"--initial-advertise-peer-urls={peer}",
                    f"--initial-cluster=default={peer}",
                    "--heartbeat-interval=10", "--election-timeout=100")
        self._spawn("kube-apiserver", f"--etcd-servers={etcd}",
                    f"--bind-address={self.address}",
                    f"--secure-port={self.port}",
                    f"--advertise-address={self.address}",
                    f"--endpoint-reconciler-type={reconciler}",
                    "--kubelet-preferred-address-types=InternalIP",
                    "--disable-admission-plugins=TaintNodesByCondition",
                    f"--service-cluster-ip-range={SERVICE_NETWORK}",
                    f"--tls-cert-file={cert}",
                    f"--tls-private-key-file={key}",
                    "--token-auth-file=tokens", "--authorization-mode=RBAC",
                    f"--service-account-issuer={self.url}",
                    "--service-account-key-file=accounts.key",
                    "--service-account-signing-key-file=accounts.key")
        wait_for(self._is_ready, "the API server")
        self._spawn("kube-controller-manager", "--kubeconfig=kubeconfig",
                    "--secure-port=0", "--leader-elect=false",
                    f"--root-ca-file={self.authority.cert}",
                    f"--flex-volume-plugin-dir={self.root}/plugins",
                    f"--controllers={controllers}")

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
