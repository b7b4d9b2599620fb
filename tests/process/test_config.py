#!/usr/bin/env python3
"""Configuration of a real server: files, includes, stdin, the command line,
refusals, CONFIG REWRITE. Needs nothing but Python; redis-server's names are
compared where it is installed."""

import contextlib
import os
import shutil
import subprocess
import sys

sys.dont_write_bytecode = True

import resp  # noqa: E402
from cases import skip  # noqa: E402
from script import SERVER, Node, check, new_folder, run_in_folders  # noqa: E402
from ports import free_port  # noqa: E402

STOCK = "/etc/redis/redis.conf"


class Client(resp.Client):
    def from_bulk(self, data):
        return data.decode()

    def config(self, pattern="*"):
        flat = self("CONFIG", "GET", pattern)
        return dict(zip(flat[::2], flat[1::2]))


class Server(Node):
    client_class = Client

    def command_line(self):
        return [self.server, *self.options]


@contextlib.contextmanager
def served(folder, *args, program=SERVER, text="", port=None):
    """Yield a client. `text` is standard input; `port` is set in a file."""
    server = Server(*args, program=program, port=port)
    if not port:
        server.options += ["--port", server.port]
    with open(write(new_folder(), "stdin", text)) as stdin:
        server.start(cwd=folder, stdin=stdin)
    with server.client() as client:
        yield client
    server.end()


def write(folder, name, text):
    path = os.path.join(folder, name)
    with open(path, "w") as file:
        file.write(text)
    return path


def refusal(folder, *args, text=None):
    """Output of a start that must not succeed."""
    done = subprocess.run([SERVER, *args], cwd=folder, input=text or "",
                          capture_output=True, text=True, timeout=90)
    check(done.returncode == 2,
          f"start with {args} stops", done.returncode)
    return done.stdout + done.stderr


def test_stock(folder):
    """Debian's file, unedited; what must differ stands on the command line."""
    if not os.access(STOCK, os.R_OK):
        skip(f"{STOCK} is not installed")
    with served(folder, STOCK, "--dir", folder, "--daemonize", "no",
                "--pidfile", "", "--logfile", "") as client:
        check(client("PING") == "+PONG", "PING under Debian's redis.conf")
        check(client.config("bind")["bind"] == "127.0.0.1 -::1", "its bind")
        limits = client.config("client-output-buffer-limit")
        check(limits["client-output-buffer-limit"].startswith("normal 0 0 0"),
              "its output limits", limits)


def test_refusals(folder):
    path = write(folder, "typo.conf", "# x\nmaxmemry 1gb\nport 99999\n")
    out = refusal(folder, path)
    check(f"{path}:2: " in out and "did you mean 'maxmemory'?" in out,
          "a typo is told with file, line and suggestion", out)
    check(f"{path}:3: " in out and "between 0 and 65535" in out,
          "all problems are told at once", out)
    for line in ("socket-mark-id 1", "mptcp yes"):
        path = write(folder, "later.conf", line + "\n")
        out = refusal(folder, path)
        check(f"{path}:1: " in out and "not supported yet" in out, line, out)
    out = refusal(folder, write(folder, "c.conf", "cluster-enabled yes\n"))
    check("set cluster-client-port" in out, "cluster-enabled", out)
    out = refusal(folder, write(folder, "slave.conf", "slaveof 1.2.3.4 1\n"))
    check("is not supported" in out, "slaveof", out)
    out = refusal(folder, os.path.join(folder, "missing.conf"))
    check("missing.conf" in out, "a missing file is named", out)
    out = refusal(folder, "--timeout", "x")
    check("command line:1: " in out, "a bad value on the command line", out)
    out = refusal(folder, "-", text="foo 1\n")
    check("stdin:1: " in out, "a bad line on stdin", out)


def test_places(folder):
    """Files, includes, several files, stdin, and the last one wins."""
    os.mkdir(os.path.join(folder, "conf.d"))
    write(folder, "conf.d/1.conf", "timeout 11\nslowlog-max-len 11\n")
    write(folder, "conf.d/2.conf", "timeout 12\n")
    main = write(folder, "main.conf", "timeout 1\nmaxclients 77\n"
                 "include conf.d/*.conf\ninclude none/*.conf\nhz 20\n")
    more = write(folder, "more.conf", "maxclients 78\n")
    with served(folder, main, more, "--maxmemory", "100mb", "--save", "",
                "--requirepass", "") as client:
        seen = client.config()
        check(seen["timeout"] == "12", "the last include", seen["timeout"])
        check(seen["slowlog-max-len"] == "11", "the first include")
        check(seen["maxclients"] == "78", "the second file")
        check(seen["hz"] == "20", "a line after an include")
        check(seen["maxmemory"] == "104857600", "the command line")
        check(seen["save"] == "", "an empty value on the command line")
    with served(folder, "-", text="timeout 5\n") as client:
        check(client.config("timeout") == {"timeout": "5"}, "stdin")
        reply = client("CONFIG", "REWRITE")
        check(reply == "-ERR The server is running without a config file",
              "no file to rewrite", reply)


def test_rewrite(folder):
    port = free_port()
    path = write(folder, "kula.conf", f"# mine\nport {port}\ntimeout 1\n"
                 "# last\n")
    os.chmod(path, 0o640)
    with served(folder, path, port=port) as client:
        check(client("CONFIG", "SET", "timeout", "9") == "+OK", "CONFIG SET")
        client("CONFIG", "SET", "maxmemory", "5mb")
        reply = client("CONFIG", "REWRITE")
        check(reply == "+OK", "CONFIG REWRITE", reply)
    with open(path) as file:
        text = file.read()
    check(text.startswith(f"# mine\nport {port}\ntimeout 9\n# last\n"),
          "comments and order stay", text)
    check("\nmaxmemory 5mb\n" in text, "new lines come last", text)
    check(os.stat(path).st_mode & 0o777 == 0o640, "the mode stays")
    left = [name for name in os.listdir(folder) if name.startswith("kula.conf.")]
    check(not left, "no temporary file stays", left)
    with served(folder, path, port=port) as client:
        check(client.config("timeout") == {"timeout": "9"},
              "the new file is read")


def test_directory(folder):
    """A data directory that is none is refused in Redis's words."""
    write(folder, "file", "")
    os.mkdir(os.path.join(folder, "data"))
    failed = "-ERR CONFIG SET failed (possibly related to argument 'dir') - "
    programs = [SERVER, shutil.which("redis-server")]
    for program in filter(None, programs):
        with served(folder, "--enable-protected-configs", "yes", "--save", "",
                    program=program) as client:
            for pairs, why in ((("dir", "/missing"), "No such file or directory"),
                               (("dir", ""), "No such file or directory"),
                               (("dir", "file"), "Not a directory"),
                               (("timeout", "7", "dir", "/missing"),
                                "No such file or directory")):
                reply = client("CONFIG", "SET", *pairs)
                check(reply == failed + why, f"{program} SET {pairs}", reply)
            seen = client.config()
            check(seen["dir"] == folder and seen["timeout"] == "0",
                  f"{program}: nothing has changed", seen["dir"])
            reply = client("CONFIG", "SET", "dir", "data")
            check(reply == "+OK", f"{program}: a directory is taken", reply)
            seen = client.config("dir")["dir"]
            check(seen == os.path.join(folder, "data"), f"{program} dir", seen)


def test_names(folder):
    """CONFIG GET * has each name that redis-server has, with its default."""
    program = shutil.which("redis-server")
    if program is None:
        skip("redis-server is not installed")
    with served(folder) as client:
        ours = client.config()
    # Kula would refuse the dump.rdb that Redis saves when it stops.
    with served(folder, "--save", "", program=program) as client:
        theirs = client.config()
        is_newer = "redis_version:7.0." not in client("INFO", "server")
    missing = sorted(set(theirs) - set(ours))
    if is_newer:
        # Names from after 7.0 are not listed, but a file may contain them.
        text = "".join(f'{name} "{theirs[name]}"\n' for name in missing)
        with served(folder, "-", text=text) as client:
            check(client("PING") == "+PONG", "names of a newer Redis", missing)
    else:
        check(not missing, "names that redis-server has", missing)
    # ours by intent, of this machine, or of this run
    differs = {"cluster-node-timeout", "disable-thp", "save",
               "syslog-ident", "port", "io-threads", "maxmemory"}
    for name in sorted(set(theirs) & set(ours) - differs):
        check(ours[name] == theirs[name], f"default of {name}",
              f"{ours[name]!r}, not {theirs[name]!r}")


run_in_folders((test_stock, test_refusals, test_places, test_rewrite,
                test_directory, test_names))
