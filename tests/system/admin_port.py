"""Requests to a test node's admin port."""

import base64
import http.client
import json
import re

from harness import TIMEOUT
from ports import free_port


def basic(user, password):
    token = base64.b64encode(f"{user}:{password}".encode()).decode()
    return {"Authorization": f"Basic {token}"}


class AdminPort:
    """Give a node that has not started an admin port.

    With the SSLContext `tls`, it uses HTTPS. `port` is one that it has already.
    """

    def __init__(self, node, tls=None, port=None):
        self.node = node
        self.tls = tls
        self.port = port or free_port()
        self.address = f"127.0.0.1:{self.port}"
        if port:
            return
        node.options += ["--admin-port", self.port]
        if tls:
            node.options += ["--admin-tls", "yes"]

    def request(self, path, headers=None, method="GET"):
        """Return the response, with its text in `body`."""
        connection = http.client.HTTPSConnection(
            self.address, timeout=TIMEOUT, context=self.tls
        ) if self.tls else http.client.HTTPConnection(
            self.address, timeout=TIMEOUT)
        try:
            connection.request(method, path, headers=headers or {})
            response = connection.getresponse()
            response.body = response.read().decode()
            return response
        finally:
            connection.close()

    def status(self, path, headers=None):
        return self.request(path, headers).status

    def api(self, name, headers=None):
        response = self.request(f"/api/v1/{name}", headers)
        assert response.status == 200, response.body
        return json.loads(response.body)

    def metrics(self):
        """Return the samples by series, such as 'a{b="c"}'."""
        response = self.request("/metrics")
        assert response.status == 200, response.body
        samples = re.findall(r"^([^#].*) (\S+)$", response.body, re.M)
        assert len(samples) == len(dict(samples)), "a series is repeated"
        return {series: float(value) for series, value in samples}


def start_with_admin(ring):
    """Start a ring from make_ring, and return its nodes' admin ports."""
    ports = [AdminPort(node) for node in ring]
    ring.start()
    return ports
