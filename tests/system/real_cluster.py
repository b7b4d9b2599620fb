"""A Kubernetes cluster of one host, in a private machine.

It adds containerd, kubelet, kube-proxy and CoreDNS to control_plane.py. They
change no parameter of the real host's kernel, and ask for no protection from
its OOM killer.
"""

import contextlib
import json
import re
import shutil
import tarfile

import podman
from conda_forge import find_programs
from control_plane import SERVICE_NETWORK, ControlPlane
from harness import run, wait_for
from private_machine import ADDRESS

PAUSE = "localhost/pause:latest"
SOCKET = "/run/containerd/containerd.sock"
CTR = "ctr", "--address", SOCKET, "--namespace=k8s.io"
CONTAINERD = """version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{pause}"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {{bin_dir = "/usr/lib/cni", conf_dir = "{root}/cni"}}
"""
NETWORK = {"cniVersion": "0.4.0", "name": "pods", "type": "ptp",
           "ipam": {"type": "host-local", "subnet": "10.1.0.0/24",
                    "routes": [{"dst": "0.0.0.0/0"}]}}
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    "containerRuntimeEndpoint": f"unix://{SOCKET}",
    "authentication": {"anonymous": {"enabled": True}},
    "authorization": {"mode": "AlwaysAllow"},
    "clusterDNS": [ADDRESS], "clusterDomain": "cluster.local", "resolvConf": "",
    "oomScoreAdj": 0, "maxOpenFiles": 4096, "failSwapOn": False,
    "evictionHard": {"memory.available": "100Mi"},
    "syncFrequency": "10s",  # for changed Secrets; usually a minute
    "imageGCHighThresholdPercent": 100, "volumePluginDir": "/run/plugins"}
# The kubelet sets these, and no namespace confines them. So it gets copies.
KERNEL_PARAMETERS = """
for name in kernel/panic kernel/panic_on_oops kernel/keys/root_maxkeys \\
    kernel/keys/root_maxbytes vm/overcommit_memory vm/panic_on_oom; do
    cat /proc/sys/$name >/run/${name##*/}
    mount --bind /run/${name##*/} /proc/sys/$name
done"""
# Answers are cached for as long as in a cluster from kubeadm.
COREFILE = """. {
    kubernetes cluster.local {
        kubeconfig kubeconfig test
        ttl 30
    }
    cache 30
}
"""


def start_containerd(machine, image):
    root = machine.root
    (root / "cni").mkdir()
    (root / "cni/pods.conf").write_text(json.dumps(NETWORK))
    (root / "containerd.toml").write_text(
        CONTAINERD.format(pause=PAUSE, root=root))
    machine.spawn("containerd", "--config=containerd.toml")
    with tarfile.open(root / "init.tar", "w", dereference=True) as archive:
        archive.add(shutil.which("catatonit"), "init")
    podman.configure(machine)
    machine.run("podman", "import", '--change=ENTRYPOINT ["/init", "-P"]',
                "init.tar", PAUSE)
    machine.run("podman", "save", "-o", "pause.tar", PAUSE)
    wait_for(lambda: machine.attempt(*CTR, "version").returncode == 0)
    for archive in "pause.tar", image:
        machine.run(*CTR, "images", "import", archive)


def add_variant(machine, image, tag, programs):
    """Give containerd a copy of the image that has other programs."""
    name, folder = podman.IMAGE.replace("latest", tag), machine.root / tag
    folder.mkdir()
    for program in programs:
        shutil.copy(program, folder)
        # The image's Debian may have another version of hiredis than the host.
        for library in re.findall(r"=> (\S*/libhiredis\S*)",
                                  run("ldd", program).stdout):
            shutil.copy(library, folder)
    (folder / "Dockerfile").write_text(
        f"FROM {podman.IMAGE}\nCOPY kula-* /usr/bin/\n"
        "COPY libhiredis* /usr/lib/\n")
    machine.run("podman", "load", "-i", image)
    machine.run("podman", "build", "--pull-never", "-t", name, folder)
    machine.run("podman", "save", "-o", f"{tag}.tar", name)
    machine.run(*CTR, "images", "import", f"{tag}.tar")


def start_host(machine):
    (machine.root / "kubelet.json").write_text(json.dumps(KUBELET))
    (machine.root / "Corefile").write_text(COREFILE)
    machine.run("sh", "-ec", KERNEL_PARAMETERS)
    machine.run("hostname", "host")
    machine.run("ip", "route", "add", SERVICE_NETWORK, "dev", "host")
    machine.spawn("kubelet", "--kubeconfig=kubeconfig", "--config=kubelet.json",
                  f"--node-ip={ADDRESS}")
    machine.spawn("kube-proxy", "--kubeconfig=kubeconfig", "--oom-score-adj=0",
                  "--conntrack-max-per-core=0", "--masquerade-all")
    machine.spawn("coredns")


def add_volume(machine, plane, name):
    machine.run("mkdir", f"/var/lib/{name}")
    plane.api("POST", "/api/v1/persistentvolumes", {
        "metadata": {"name": name},
        "spec": {"capacity": {"storage": "10Gi"},
                 "accessModes": ["ReadWriteOnce"],
                 "local": {"path": f"/var/lib/{name}"},
                 "nodeAffinity": {"required": {"nodeSelectorTerms": [{
                     "matchExpressions": [{"key": "kubernetes.io/hostname",
                                           "operator": "Exists"}]}]}}}})


@contextlib.contextmanager
def running_cluster(machine, image, volumes):
    """Yield the ControlPlane, with this thread in the machine's network."""
    machine.env["PATH"] = find_programs(
        "kubelet", ["kubelet", "kube-proxy", "coredns"],
        ["kubernetes-node", "coredns"])
    plane = ControlPlane(machine.root, ADDRESS)
    with machine.network(), contextlib.closing(plane):
        start_containerd(machine, image)
        plane.start(controllers="*")
        plane.start_scheduler()
        start_host(machine)
        for i in range(volumes):
            add_volume(machine, plane, f"volume{i}")
        wait_for(lambda: " Ready " in plane.run("kubectl", "get", "nodes"),
                 f"the kubelet; see the logs in {machine.root}")
        yield plane
