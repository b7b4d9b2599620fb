"""Run Podman in a private machine, and build the Dockerfile with it."""

import functools
import os

from debian_root import NO_OPTIMISATION, Root, check
from private_machine import Machine

SETTINGS = """
[engine]
cgroup_manager = "cgroupfs"
compat_api_enforce_docker_hub = false
events_logger = "file"
runtime = "runc"
[network]
network_backend = "netavark"
network_config_dir = "/run/networks"
"""
# Podman leaves the timing of health checks to systemd.
CHECK_HEALTH = """while sleep 2; do
    podman ps --quiet | xargs -r -n 1 podman healthcheck run
done"""
IMAGE = "localhost/kula:latest"


def configure(machine):
    (machine.root / "containers.conf").write_text(SETTINGS)
    machine.env["CONTAINERS_CONF"] = str(machine.root / "containers.conf")


def serve_docker_api(machine):
    machine.env["DOCKER_HOST"] = "unix:///run/podman.sock"
    machine.spawn("podman", "system", "service", "--time=0",
                  machine.env["DOCKER_HOST"])
    machine.spawn("sh", "-c", CHECK_HEALTH)


def import_base(machine):
    """debootstrap makes the base images, so that no registry is needed."""
    base, archive = Root(machine.root / "base"), machine.root / "base.tar"

    def import_as(name):
        check("tar", "-C", base.path, "-cf", archive, ".")
        machine.run("podman", "import", archive, f"localhost/{name}")

    base.bootstrap("trixie")
    import_as("debian:13-slim")
    base.add_toolchain("gcc").write(*NO_OPTIMISATION)
    import_as("gcc:16-trixie")
    base.remove()
    archive.unlink()


def build_image(machine, archive):
    Root(machine.root).add_sources("/sources")
    machine.run("podman", "build", "--pull-never", "--network=host",
                "-f", "sources/utils/container/Dockerfile", "-t", IMAGE,
                "--build-arg", "BUILD=" + os.getenv("KULA_IMAGE_BUILD", "all"),
                "sources", online=True)
    machine.run("podman", "save", "-o", archive, IMAGE)


@functools.cache
def image_archive(folder):
    """Return the file that KULA_IMAGE names, or else build it in `folder`."""
    if "KULA_IMAGE" in os.environ:
        return os.path.abspath(os.environ["KULA_IMAGE"])
    (folder / "image").mkdir(exist_ok=True)
    with Machine(folder / "image") as machine:
        configure(machine)
        import_base(machine)
        build_image(machine, "image.tar")
    return machine.root / "image.tar"
