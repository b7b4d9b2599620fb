"""The files of the production ring: that of `kula-ctl init`, on loopback.

bench.start_production_ring() and tests/system/production_ring.py start it.
"""

import functools
import re
import ssl
import subprocess
from collections.abc import Callable, Mapping
from pathlib import Path

NAME = "shop"
LOOPBACK = "127.0.0.1"
THREADS = 4
# A list repeats its directive, and an empty one omits it.
Directives = Mapping[str, object]


def lines_of(directives: Directives) -> list[str]:
    return [f"{name} {value}\n" for name, values in directives.items()
            for value in (values if isinstance(values, list) else [values])]


@functools.cache
def knows(server: Path | str, directive: str) -> bool:
    return "unknown directive" not in subprocess.run(
        [server, f"--{directive}", "", "--check-config"], text=True,
        capture_output=True, check=False).stderr


class Files:
    """What all nodes share: the CA, `passwords` and `directives`.

    The caller gives each node its seeds and its rack."""

    def __init__(self, folder: Path, ctl: Path | str, tls: bool = True) -> None:
        subprocess.run([ctl, "init", NAME, LOOPBACK], cwd=folder,
                       stdout=subprocess.DEVNULL, check=True)
        self.folder, self.name = folder, NAME
        self.has_ring_file = True
        self.ca = folder / NAME / "ca.crt"
        text = (folder / NAME / "ring").read_text()
        self.pem = text[text.index("-----BEGIN"):]
        found: dict[str, list[str]] = {}
        for name, value in re.findall(r"^(\w\S*) (.*)", text, re.MULTILINE):
            if name not in ("ring-seeds", "bus-port") and \
                    (tls or "tls" not in name):
                found.setdefault(name, []).append(
                    LOOPBACK if name.endswith("bind") else value)
        self.directives: dict[str, object] = {
            **found, "bind": LOOPBACK, "io-threads": THREADS}
        self.passwords = {"admin": found["requirepass"][0], **{
            file.stem: file.read_text().strip()
            for file in (folder / NAME).glob("*.password")}}
        self.tls = ssl.create_default_context(cafile=self.ca) if tls else None

    def certificate_files(self) -> Directives:
        """Return the TLS directives of a server that reads no ring file."""
        # tests/support/relay.py stands at 127.0.1.N.
        hosts = [LOOPBACK, *(f"127.0.1.{n}" for n in range(1, 17))]
        if not (self.folder / "node.crt").exists():
            subprocess.run(
                "openssl req -x509 -newkey ec -pkeyopt group:P-256 -nodes "
                "-days 30 -subj /CN=node -keyout node.key -out node.crt "
                f"-CA {NAME}/ca.crt -CAkey {NAME}/ring -addext "
                "basicConstraints=CA:FALSE -addext "
                f"subjectAltName=IP:{',IP:'.join(hosts)}".split(),
                cwd=self.folder, capture_output=True, check=True)
        return {"tls-cert-file": f'"{self.folder}/node.crt"',
                "tls-key-file": f'"{self.folder}/node.key"',
                "tls-ca-cert-file": f'"{self.ca}"'}

    def ports(self, port: int, free_port: Callable[[], int]) -> dict[str, int]:
        """Choose all ports of a node whose clients connect to `port`."""
        others = {name: free_port() for name, value in self.directives.items()
                  if name.endswith("-port") and name != "tls-port" and value}
        return {**others, "tls-port" if self.tls else "port": port}

    def cli_options(self, user: str = "admin") -> list[str]:
        """For kula-ctl and redis-cli."""
        return [*(["--tls", "--cacert", str(self.ca)] if self.tls else []),
                *(["--user", user] if user != "admin" else []),
                "-a", self.passwords[user]]

    def write(self, file: Path, server: Path | str, own: Directives) -> None:
        """Write one node's kula.conf, in which `own` overrides `directives`.

        The latter go into the ring file. Once an older server takes part, all
        nodes get certificate files instead, and the directives they know."""
        self.has_ring_file &= knows(server, "ring-file")
        if not knows(server, "auth-fallback-user"):
            self.directives.pop("auth-fallback-user", None)
        if self.has_ring_file:
            # Another node may be reading it.
            ring, new = self.folder / "ring", self.folder / "ring.new"
            new.touch(0o600)
            new.write_text("".join(lines_of(self.directives)) + self.pem)
            new.replace(ring)
            lines = lines_of({"ring-file": f'"{ring}"', **own})
        else:
            every = {**(self.certificate_files() if self.tls else {}),
                     **self.directives, **own}
            lines = lines_of({name: value for name, value in every.items()
                              if knows(server, name)})
        file.write_text("".join(lines))
