"""Servers whose folder outlives them, and tests that get such a folder."""

import os
import shutil
import subprocess
import sys
import tempfile

sys.dont_write_bytecode = True

import hostile_peer as peer
from cases import reported
from hostile_peer import check
from ports import free_port

FAULTS = ("Sanitizer", "runtime error", "crash report", "ssertion")


class Life:
    """One life of a server."""

    def __init__(self, folder, *options, wait=True):
        self.folder, self.port = folder, free_port()
        self.path = os.path.join(folder, "log")
        with open(self.path, "wb") as log:
            self.process = subprocess.Popen(
                [peer.SERVER, "--port", str(self.port), "--bind", "127.0.0.1",
                 "--dir", folder, "--save", "", *map(str, options)],
                stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT)
        peer.servers.append(self)
        if wait:
            self.wait_ready()

    def wait_ready(self):
        peer.wait_until(lambda: "Ready to accept" in self.log()
                        or self.process.poll() is not None)
        if self.process.poll() is not None:
            raise RuntimeError("no start: " + self.log())
        peer.wait_until(self.is_serving)

    def is_serving(self):
        with self.client() as client:
            return not client("PING").startswith(b"-LOADING")

    def log(self):
        with open(self.path, errors="replace") as file:
            return file.read()

    def client(self):
        return peer.Client(self.port)

    def end(self, number):
        """Its exit status, by this signal."""
        self.process.send_signal(number)
        code = self.process.wait(peer.HANG)
        self.forget()
        return code

    def forget(self):
        """It has ended."""
        peer.servers.remove(self)
        log = self.log()
        check(not any(word in log for word in FAULTS),
              "no server reports a fault", log[:6000])


def run(tests):
    """Those that the command line names, or all."""
    wanted = sys.argv[1:]
    for test in tests:
        if wanted and test.__name__ not in wanted:
            continue
        folder = tempfile.mkdtemp(prefix="kula-disk-")
        try:
            with reported(test.__name__, lambda: peer.failed):
                test(folder)
        except (RuntimeError, EOFError, OSError,
                subprocess.TimeoutExpired) as problem:
            check(False, test.__name__, repr(problem))
        finally:
            peer.end_servers()
            shutil.rmtree(folder, ignore_errors=True)
    peer.finish()
