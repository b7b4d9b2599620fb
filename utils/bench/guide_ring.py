"""The files of the production ring: the ring of install.md, on loopback.

bench.start_production_ring() and tests/system/production_ring.py start it.
"""

import re
import secrets
import ssl
import subprocess
from collections.abc import Callable, Mapping
from pathlib import Path

GUIDE = Path(__file__).resolve().parents[1] / "docs/install.md"
LOOPBACK = "127.0.0.1"
THREADS = 4
# They describe the guide's hosts. The caller gives each node seeds and a rack.
OF_HOSTS = ("ring-seeds", "include")
# A list repeats its directive, and an empty one omits it.
Directives = Mapping[str, object]


def read_guide(text: str) -> dict[str, list[str]]:
    """Return the values of each directive in the guide's kula.conf."""
    block = re.search(r"^cat >\S*kula\.conf <<EOF\n(.*?)^EOF$", text,
                      re.MULTILINE | re.DOTALL)
    if not block:
        raise ValueError("the guide writes no kula.conf")
    directives: dict[str, list[str]] = {}
    for name, value in re.findall(r"^(\w\S*) (.*)", block[1], re.MULTILINE):
        if name not in OF_HOSTS:
            directives.setdefault(name, []).append(value)
    return directives


class Files:
    """What all nodes share: certificates, `passwords` and `directives`."""

    def __init__(self, folder: Path, tls: bool = True,
                 guide: Path = GUIDE) -> None:
        self.folder, self.ca = folder, folder / "ca.crt"
        self.passwords: dict[str, str] = {}
        found = read_guide(guide.read_text())
        self.name = found["ring-name"][0]
        self.directives: dict[str, object] = {
            name: [self._localize(name, value) for value in values]
            for name, values in found.items() if tls or "tls" not in name}
        self.directives.update({"bind": LOOPBACK, "io-threads": THREADS})
        self.tls = self._make_certificates() if tls else None

    def _localize(self, name: str, value: str) -> str:
        if name.endswith("bind"):
            return LOOPBACK
        value = re.sub(r"\$\(openssl rand -hex (\d+)\)",
                       lambda match: secrets.token_hex(int(match[1])), value)
        value = re.sub(r"\$\(cat (\w+)\.password\)",
                       lambda match: self.passwords.setdefault(
                           match[1], secrets.token_hex(24)), value)
        if value.startswith("/etc/kula/"):
            return f'"{self.folder / Path(value).name}"'
        if re.search(r"\$|^/|\d+(\.\d+){3}", value):
            raise ValueError(f"cannot adapt the guide's {name} to loopback")
        return value

    def _make_certificates(self) -> ssl.SSLContext:
        # tests/support/relay.py stands at 127.0.1.N.
        hosts = [LOOPBACK, *(f"127.0.1.{n}" for n in range(1, 17))]
        for name, more in (
                ("ca", "-addext keyUsage=keyCertSign"),
                ("node", "-CA ca.crt -CAkey ca.key -addext basicConstraints="
                 "CA:FALSE -addext subjectAltName=IP:" + ",IP:".join(hosts))):
            subprocess.run(
                "openssl req -x509 -newkey ec -pkeyopt group:P-256 -nodes "
                f"-days 30 -subj /CN={name} -keyout {name}.key -out {name}.crt "
                f"{more}".split(),
                cwd=self.folder, capture_output=True, check=True)
        return ssl.create_default_context(cafile=self.ca)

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

    def lines(self, own: Directives) -> list[str]:
        return [f"{name} {value}\n"
                for name, values in {**self.directives, **own}.items()
                for value in (values if isinstance(values, list) else [values])]

    def write(self, file: Path, server: Path | str,
              own: Directives) -> list[str]:
        """Write one node's kula.conf, in which `own` overrides `directives`.

        Omit the lines that `server` does not know, and return them."""
        lines = self.lines(own)
        file.write_text("".join(lines))
        problems = subprocess.run([server, file, "--check-config"], text=True,
                                  capture_output=True, check=False).stderr
        unknown = [lines[int(number) - 1] for number in
                   re.findall(r":(\d+): .*unknown directive", problems)]
        file.write_text("".join(line for line in lines if line not in unknown))
        return unknown
