"""The ring of install.md on loopback: TLS, users, a log and four threads.

utils/bench/guide_ring.py gets its ring file from `kula-ctl init`, and
utils/bench/values.py has values for it."""

import contextlib
import os
import signal
from unittest import mock

from admin_port import AdminPort
from guide_ring import Files
from harness import CRASH, CTL, Node, Ring
from ports import free_port


class ProductionNode(Node):
    """client(), call() and ctl() log in as the administrator.

    `directives` override the ring's, from the next start or reload."""

    def __init__(self, directory, options, files):
        super().__init__(directory, options)
        self.files, self.config = files, directory.with_suffix(".conf")
        self.directives = {**files.ports(self.port, free_port),
                           "dir": f'"{directory}"', "bus-port": self.bus_port}
        self.sentinel_port = self.directives.get("sentinel-port")
        self.admin = AdminPort(self, files.tls, self.directives["admin-port"])
        self.tls_options = \
            {"ssl": True, "ssl_ca_certs": files.ca} if files.tls else {}
        self.client_options = {**self.tls_options,
                               "password": files.passwords["admin"]}
        self.ctl_options = files.cli_options()

    def _write_config(self):
        self.files.write(self.config, self.server, self.directives)

    def command_line(self):
        self._write_config()
        return [self.server, self.config, *self.options]

    def reload(self):
        self._write_config()
        self.process.send_signal(signal.SIGHUP)

    def app(self, **options):
        """Return a client of the guide's user for applications."""
        return self.client(username="app",
                           password=self.files.passwords["app"], **options)


class ProductionRing(Ring):
    """`directives` override the guide's; see guide_ring.Directives."""

    def __init__(self, folder, directives=(), tls=True, relay=False):
        self.files = Files(folder, CTL, tls)
        self.files.directives.update(directives)
        if relay:  # it reads who is calling
            self.files.directives["tls-cluster"] = "no"
        super().__init__(lambda *options: ProductionNode(
            folder / f"node{len(self.seeds)}", options, self.files), [], relay)


@contextlib.contextmanager
def production_ring(folder, count=3, directives=(), **more):
    """Yield an unstarted ProductionRing, and remove its processes."""
    ring = ProductionRing(folder, directives, **more)
    # redis-py would parse all the system's CAs for each connection.
    with mock.patch.dict(os.environ, SSL_CERT_FILE=os.devnull):
        try:
            ring.add(count)
            yield ring
        finally:
            for each in *ring, ring:
                each.close()
    for node in ring:
        assert not CRASH.search(node.log()), node.log()
