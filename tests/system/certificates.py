"""Make test certificates with the openssl command."""

import datetime
import ssl
from collections import namedtuple

from harness import run

Identity = namedtuple("Identity", "cert key")
NEW_KEY = "-newkey ec -pkeyopt ec_paramgen_curve:prime256v1".split()


def openssl(*arguments):
    result = run("openssl", *arguments)
    assert result.returncode == 0, result.stderr


class Authority:
    """A CA in its own directory. `node` and `user` are certificates of it."""

    def __init__(self, directory):
        self.dir = directory
        self.cert, self.key = directory / "ca.crt", directory / "ca.key"
        openssl("req", "-x509", *NEW_KEY, "-noenc", "-days", 2,
                "-subj", f"/CN={directory.name}",
                "-addext", "keyUsage=keyCertSign",
                "-keyout", self.key, "-out", self.cert)
        self.node, self.user = self.issue("node"), self.issue("user")

    def issue(self, name, days=1, password=None, usage=None,
              hosts="IP:127.0.0.1"):
        """With days=0, the certificate has already expired."""
        cert, key, request = (self.dir / f"{name}.{suffix}"
                              for suffix in ("crt", "key", "csr"))
        options = ["-passout", f"pass:{password}"] if password else ["-noenc"]
        if usage:
            options += ["-addext", f"extendedKeyUsage={usage}"]
        openssl("req", *NEW_KEY, *options, "-subj", f"/CN={name}",
                "-addext", f"subjectAltName={hosts}",
                "-keyout", key, "-out", request)
        openssl("x509", "-req", "-in", request, "-CA", self.cert,
                "-CAkey", self.key, "-copy_extensions", "copy",
                "-days", days, "-out", cert)
        return Identity(cert, key)

    def issue_brief(self, name, seconds):
        """Issue a certificate that expires in a few seconds."""
        identity = self.issue(name)
        index, config = self.dir / f"{name}.index", self.dir / f"{name}.cnf"
        index.write_text("")
        config.write_text(
            f"[ca]\ndefault_ca=own\n[own]\ndatabase={index}\n"
            f"new_certs_dir={self.dir}\nrand_serial=yes\ndefault_md=sha256\n"
            "copy_extensions=copy\npolicy=any\n[any]\ncommonName=supplied\n")
        end = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(
            seconds=seconds)
        openssl("ca", "-batch", "-config", config,
                "-cert", self.cert, "-keyfile", self.key,
                "-enddate", end.strftime("%y%m%d%H%M%SZ"),
                "-in", self.dir / f"{name}.csr", "-out", identity.cert)
        return identity

    def server_options(self, identity=None):
        cert, key = identity or self.node
        return ["--tls-cert-file", cert, "--tls-key-file", key,
                "--tls-ca-cert-file", self.cert]

    def cli_options(self, identity=None):
        """For redis-cli and kula-ctl."""
        cert, key = identity or self.user
        return ["--tls", "--cacert", self.cert, "--cert", cert, "--key", key]

    def context(self, identity):
        """A client context that trusts this CA. `identity` may be None."""
        context = ssl.create_default_context(cafile=self.cert)
        if identity:
            context.load_cert_chain(*identity)
        return context

    def secure(self, node):
        """Make an unstarted Node, and its clients, use only TLS."""
        node.options = ["--port", 0, "--tls-port", node.port,
                        *self.server_options(), *node.options]
        node.ctl_options = self.cli_options()
        node.client_options = {"ssl": True, "ssl_ca_certs": self.cert,
                               "ssl_certfile": self.user.cert,
                               "ssl_keyfile": self.user.key}
        return node
