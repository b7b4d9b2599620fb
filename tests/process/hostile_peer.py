"""For tests of one server: its memory and descriptors are watched, a
well-behaved client runs beside it, and its sockets can be flooded."""

import contextlib
import resource
import select
import threading
import time

import resp
import script
from script import HANG, wait_until


class Client(resp.Client):
    """Integers are int. Statuses and errors are bytes, such as b"+OK"."""

    def from_line(self, line):
        return int(line[1:]) if line[:1] == b":" else line


class Server(script.Server):
    """Takes no snapshots, and must start if it is waited for."""

    client_class = Client

    def __init__(self, *options, **more):
        super().__init__("--bind", "127.0.0.1", "--save", "", *options, **more)

    def wait_ready(self):
        super().wait_ready()
        assert self.is_running(), f"the server exited:\n{self.log()}"

    def warm_up(self, *auth):
        """All threads have served somebody, and nobody is connected."""
        clients = [self.client() for _ in range(8)]
        for client in clients:
            if auth:
                client(*auth)
            client("PING")
        opened = self.descriptors() - len(clients)
        drop_all(clients)
        wait_until(lambda: self.descriptors() <= opened)

    def reports(self):
        """Lines of the log that no healthy server writes."""
        words = ("Sanitizer", "runtime error", "crash", "ssertion", "BUG")
        return [line for line in self.log().splitlines()
                if any(word in line for word in words)]


class Neighbour(threading.Thread):
    """A well-behaved client: what it writes it reads again, on several
    connections at once and now and then on a new one."""

    def __init__(self, server, *auth):
        super().__init__(daemon=True)
        self.server = server
        self.auth = auth
        self.connections = 3
        self.renews = True
        self.rounds = 0
        self.slowest = 0.0
        self.error = None
        self.is_done = False
        self.start()

    def connect(self):
        client = self.server.client()
        if self.auth:
            client(*self.auth)
        return client

    def serve(self, client, number):
        key, value = f"neighbour:{number}", f"{self.rounds}"
        begin = time.monotonic()
        replies = [client("SET", key, value), client("GET", key)]
        self.slowest = max(self.slowest, time.monotonic() - begin)
        if replies != [b"+OK", value.encode()]:
            raise ValueError(f"wrong replies {replies}")

    def run(self):
        clients = []
        try:
            clients = [self.connect() for _ in range(self.connections)]
            while not self.is_done:
                for number, client in enumerate(clients):
                    self.serve(client, number)
                if self.renews and self.rounds % 16 == 0:
                    clients[0].drop()
                    clients[0] = self.connect()
                self.rounds += 1
                time.sleep(0.003)
        except Exception as error:  # told by whoever started the thread
            self.error = repr(error)
        for client in clients:
            client.drop()

    def wait(self, rounds):
        """Until it was served so many times more; False: not served."""
        until = self.rounds + rounds
        return wait_until(lambda: self.rounds >= until or self.error) and \
            self.error is None

    def stop(self):
        self.is_done = True
        self.join(2 * HANG)


class Sampler(threading.Thread):
    """Reads the server's resident memory all the time."""

    def __init__(self, server):
        super().__init__(daemon=True)
        self.server = server
        self.peak = 0
        self.is_done = False
        self.start()

    def run(self):
        with contextlib.suppress(OSError):  # the server has exited
            while not self.is_done:
                self.peak = max(self.peak, self.server.memory())
                time.sleep(0.005)

    def stop(self):
        self.is_done = True
        self.join()


def flood(clients, data, neighbour, most=None, patience=0.25):
    """
    Sends `data` again and again to all clients and reads nothing, until the
    server has stopped reading all of them (for `patience` seconds nothing moves
    while the neighbour is served on), has closed them, or `most` bytes have gone
    to each. Returns the bytes sent to each and the set of those that were
    closed.
    """
    sent = [0] * len(clients)
    closed = set()
    by_fd = {client.sock.fileno(): i for i, client in enumerate(clients)}
    poll = select.poll()
    for client in clients:
        client.sock.setblocking(False)
        poll.register(client.sock, select.POLLOUT)
    view = memoryview(data)
    left = len(clients)
    since, rounds = time.monotonic(), neighbour.rounds
    while left > 0 and neighbour.error is None:
        ready = poll.poll(20)
        for fd, _ in ready:
            i = by_fd[fd]
            try:
                sent[i] += clients[i].sock.send(view[sent[i] % len(data):])
                done = most is not None and sent[i] >= most
            except BlockingIOError:
                done = False
            except OSError:
                closed.add(i)
                done = True
            if done:
                poll.unregister(fd)
                left -= 1
        if ready:
            since, rounds = time.monotonic(), neighbour.rounds
        elif neighbour.rounds > rounds + 10 and \
                time.monotonic() > since + patience:
            break
    for client in clients:
        client.sock.settimeout(HANG)
    return sent, closed


def drop_all(clients):
    for client in clients:
        client.drop()


def raise_descriptor_limit():
    """Descriptors that this process may open."""
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard == resource.RLIM_INFINITY or hard > 65536:
        hard = 65536
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    return hard
