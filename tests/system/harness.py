"""The servers of tests/process/servers.py, with redis-py as their client.

conftest.py has the fixtures."""

import contextlib
import functools
import re

import redis

import servers
from ports import BUS_ABOVE, free_port  # noqa: F401
from redis_py import PLAIN
from servers import CTL, SERVER, TIMEOUT, TOP, Ring, pairs, run  # noqa: F401

CRASH = re.compile("Sanitizer|: runtime error: |crash report")
NOT_YET = (ConnectionError, redis.RedisError)

wait_for = functools.partial(servers.wait_for, errors=NOT_YET)


class Node(servers.Server):
    start_errors = NOT_YET

    def __init__(self, directory, options, server=SERVER):
        super().__init__(directory, options, server)
        self.clients, self.client_options = [], {}

    def _answers(self):
        assert self.is_running(), f"the server exited:\n{self.log()}"
        try:
            return self.call("PING")
        except redis.AuthenticationError:
            return True

    def client(self, **options):
        """Return a redis-py client with one connection. Replies are str."""
        defaults = {"socket_timeout": TIMEOUT, "decode_responses": True,
                    "single_connection_client": True, **PLAIN,
                    **self.client_options}
        self.clients.append(
            redis.Redis(self.host, self.port, **{**defaults, **options}))
        return self.clients[-1]

    def tool(self, **options):
        """Return a client as kula-ctl has one. Its server commands cover only
        this node, and it gets quorum errors in place of a close."""
        client = self.client(**options)
        client.execute_command("KULA.VIEW", "NODE")
        return client

    def call(self, *command):
        """Run one command on a new connection. Error replies raise."""
        return self._call_once(self.client(), command)

    def here(self, *command):
        return self._call_once(self.tool(), command)

    def _call_once(self, client, command):
        try:
            return client.execute_command(*command)
        finally:
            self.clients.remove(client)
            client.connection_pool.disconnect()

    def info(self, section="everything"):
        return self.call("INFO", section)

    def id(self):
        members = map(pairs, self.call("KULA.NODES"))
        return next(member["id"] for member in members if member["self"])

    def close(self):
        super().close()
        for client in self.clients:
            client.connection_pool.disconnect()


@contextlib.contextmanager
def lasting_ring(folder, count, *options, relay=False):
    """Yield an unstarted Ring, for a fixture that outlives one test."""
    ring = Ring(lambda *more: Node(folder / f"node{len(ring)}", more), options,
                relay)
    ring.add(count)
    try:
        yield ring
    finally:
        for node in ring:
            node.close()
        ring.close()
    for node in ring:
        assert not CRASH.search(node.log()), node.log()
