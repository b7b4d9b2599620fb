#!/usr/bin/env python3
"""kula-ctl against real servers: a node alone, a ring of three, one of them
killed; exit codes, texts, JSON. Also the commands KULA.* that it uses.
Needs nothing but Python. Exit 77 where kula-ctl was not built."""

import calendar
import http.client
import json
import os
import re
import signal
import socket
import subprocess
import sys
import time

sys.dont_write_bytecode = True

import cases  # noqa: E402
import resp  # noqa: E402
from ports import free_port, is_free  # noqa: E402
from script import (HANG, SANITIZED, Server, check, new_folder,  # noqa: E402
                    pairs, run_tests, wait_until)
from servers import CTL, TOP  # noqa: E402

VERBS = ("status", "ring", "nodes", "hints", "repair", "disk", "log",
         "version", "help")
GOLDEN = TOP / "tests/golden"


def ctl(*args, env=None, seconds=90):
    environment = {name: value for name, value in os.environ.items()
                   if name not in ("KULA_URL", "REDISCLI_AUTH")}
    environment.update(env or {})
    done = subprocess.run([CTL, *map(str, args)], env=environment,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, timeout=seconds)
    return done.returncode, done.stdout.decode(), done.stderr.decode()


def ctl_json(*args, **more):
    code, out, err = ctl("--json", *args, **more)
    try:
        return code, json.loads(out)
    except ValueError as problem:
        check(False, f"{args} prints JSON", (problem, out, err))
        return code, {}


class Node(Server):
    def __init__(self, port, ports, *options, dir=None):
        seeds = [f"127.0.0.1:{p + 10000}" for p in ports]
        super().__init__("--bind", "127.0.0.1", "--ring-name", "test-ctl",
                         "--enable-debug-command", "local",
                         *(["--ring-seeds", *seeds] if seeds else []),
                         *options, port=port, dir=dir, wait=False)


def start_ring(count):
    ports = [free_port() for _ in range(count)]
    return [Node(port, ports, "--rack", f"r{i}", "--io-threads", 2,
                 "--quorum-timeout-ms", 10000)
            for i, port in enumerate(ports)]


def stop_all(nodes):
    for node in nodes:
        node.end()


# ---- without a server -------------------------------------------------------

def test_usage():
    for args in ((), ("nonsense",), ("--nonsense", "status"), ("-p", "0"),
                 ("-p", "x", "status"), ("-p",), ("--color=red", "status"),
                 ("repair",), ("repair", "now"), ("demo", "0"), ("demo", "x"),
                 ("help", "nonsense"), ("--json=1", "status"),
                 ("-u", "http://x", "status"), ("--timeout", "-1", "status"),
                 ("log",), ("log", "check"), ("log", "mend", "x"),
                 ("status", "--wait", "5")):
        code, out, err = ctl(*args)
        check(code == 2 and err.startswith("kula-ctl: ") and not out,
              f"usage error: {args}", (code, out, err))
    code, report = ctl_json("nonsense")
    check(code == 2 and report.get("ok") is False and report.get("error"),
          "a usage error in JSON", report)


def test_help():
    for args in (("help",), ("--help",), ("help", "status"),
                 ("status", "--help")):
        code, out, err = ctl(*args)
        check(code == 0 and "status" in out and not err, f"{args}", (out, err))
    code, out, _ = ctl("help")
    check(all(f"  {verb} " in out for verb in VERBS), "all verbs", out)
    check("Exit codes" in out, "exit codes are in the help", out)
    code, report = ctl_json("help")
    check(code == 0 and report.get("schema") == "kula-ctl.help/1", "JSON help",
          report)
    code, out, _ = ctl("--version")
    check(code == 0 and out.startswith("kula-ctl "), "--version", out)


def test_nobody_there():
    port = free_port()
    for verb in (["status"], ["ring"], ["ring", "--key", "k"], ["nodes"],
                 ["hints"], ["repair", "status"], ["version"]):
        code, _, err = ctl("-p", port, *verb)
        check(code == 3, f"{verb}: cannot connect", (code, err))
        code, report = ctl_json("-p", port, *verb)
        check(code == 3 and report.get("ok") is False and report.get("error"),
              f"{verb}: cannot connect, JSON", report)
        check(report.get("schema") == f"kula-ctl.{verb[0]}/1", "schema", report)
    code, _, err = ctl("-s", "/nonexistent/socket", "status")
    check(code == 3, "no such socket", (code, err))


def test_no_answer():
    with socket.socket() as listener:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listener.bind(("127.0.0.1", free_port()))
        listener.listen(8)
        port = listener.getsockname()[1]
        code, _, err = ctl("-p", port, "--timeout", "0.3", "status")
        check(code == 5, "a server that never answers: timed out", (code, err))


# ---- files of a log ----------------------------------------------------------

def write_file(folder, name, data):
    path = os.path.join(folder, name)
    with open(path, "wb") as file:
        file.write(data)
    return path


def golden_segments():
    """Their bytes: in the files they are hex, with comments."""
    for name in sorted(os.listdir(GOLDEN)):
        if not name.startswith("log-"):
            continue
        with open(os.path.join(GOLDEN, name), encoding="ascii") as file:
            text = "".join(line.split("#")[0] for line in file)
        yield name, bytes.fromhex(text)


def check_log(*paths):
    code, report = ctl_json("log", "check", *paths)
    return code, report.get("segments", [])


def look_at_copies(name, data, senseless):
    """Each with one wrong bit, or cut: every one is known for what it is, and
    what is said of it lies in it."""
    folder = new_folder()
    offsets = range(1, len(data), 7)
    flipped = [write_file(folder, f"flip-{at}", data[:at] +
                          bytes([data[at] ^ 1 << at % 8]) + data[at + 1:])
               for at in offsets]
    cut = [write_file(folder, f"cut-{at}", data[:at]) for at in offsets]
    code, (whole, *segments) = check_log(
        write_file(folder, "whole", data), *flipped, *cut)
    check(code == 7 and len(segments) == 2 * len(offsets), f"{name}: all copies",
          (code, len(segments)))
    check(not whole["damages"] and whole["ended"] and
          whole["senseless"] == senseless, f"{name}: whole", whole)
    for at, segment in zip(offsets, segments):
        if at == whole["bytes"] - 2 and data[at] == 1 << at % 8:
            # END is now a checksum followed by zeros, like a torn write.
            at -= 8
        hits = [one for one in segment["damages"]
                if one["at"] <= at < one["at"] + one["bytes"]]
        check(len(hits) == len(segment["damages"]) == 1 and
              whole["frames"] - segment["frames"] <= (1 if at >= 64 else 0) and
              (at < whole["bytes"] or hits[0]["kind"] == "footer"),
              f"{name}: a wrong bit at {at} costs no more than its frame",
              segment)
    for at, segment in zip(offsets, segments[len(offsets):]):
        check(segment["state"] in ("strange", "headless") if at < 64 else
              segment["ended"] == (at >= whole["bytes"]), f"{name}: cut at {at}",
              segment)
        check(all(one["at"] + one["bytes"] <= at
                  for one in segment["damages"]), "damage lies in the file",
              segment)


def test_golden_logs():
    found = 0
    for name, data in golden_segments():
        found += 1
        code, segments = check_log(write_file(new_folder(), name, data))
        check(code == (1 if segments[0]["senseless"] else 0) and
              segments[0]["number"] == data[16] and segments[0]["version"] == 1,
              f"{name}: whole (the frames of some are no journal)",
              (code, segments))
        look_at_copies(name, data, segments[0]["senseless"])
    check(found > 0, "there are golden segments")


def write_log(node):
    client = node.client()
    for i in range(40):
        client("SET", f"key:{i}", "v" * i)
    client("SET", "big", "x" * 1000, "EX", 1000)
    client("PERSIST", "big")
    client("MSET", "a", 1, "b", 2, "key:1", 3)
    client("SELECT", 3)
    client("SET", 'a "b"\n', "v")
    client("DEL", "a", "key:7")
    client("FLUSHDB")


def test_log_check():
    node = Node(free_port(), [], "--appendonly", "yes")
    wait_until(lambda: ctl("-p", node.port, "status")[0] == 0)
    write_log(node)
    check(node.client()("SAVE") == "+OK", "SAVE")
    code, out, err = ctl("log", "check", os.path.join(node.dir, "snapshot"))
    check(code == 0 and out.startswith("WHOLE") and not err, "as text",
          (code, out, err))
    node.end(signal.SIGKILL)
    folder = os.path.join(node.dir, "appendonlydir")
    code, segments = check_log(folder)
    first = segments[0]
    check(code == 0 and first["ended"] and first["keys"] == 44 and
          first["databases"] == [0, 3] and first["senseless"] == 0,
          "what a log holds", (code, first))
    check(all(first["kinds"][kind] > 0
              for kind in ("object", "expiry", "group", "wipe")),
          "frames by kind", first)
    stamp = time.strptime(first["newest"], "%Y-%m-%dT%H:%M:%SZ")
    check(first["oldest"] <= first["newest"] and
          abs(calendar.timegm(stamp) - time.time()) < 600, "its times", first)
    code, out, _ = ctl("log", "check", "--keys", folder)
    check(code == 0 and len(out.splitlines()) == 44 and
          '3 "a \\"b\\"\\x0a"' in out.splitlines(), "its keys", out)
    code, report = ctl_json("log", "check", "--keys", folder)
    check(code == 0 and {"db": 3, "key": 'a "b"\n'} in report["key_list"] and
          len(report["key_list"]) == report["keys"] == 44, "in JSON", report)
    with open(first["file"], "rb") as file:
        data = file.read()
    look_at_copies("a real one", data, 0)
    at = data.index(b"key:12")
    path = write_file(new_folder(), "damaged",
                      data[:at + 8] + b"?" + data[at + 9:])
    code, out, _ = ctl("log", "check", path)
    check(code == 7 and 'object "key:12"' in out and out.startswith("DAMAGED"),
          "it is told whose value is lost", out)


def segment_with_footer():
    """Return its bytes, and the offset of the footer."""
    node = Node(free_port(), [], "--appendonly", "yes",
                "--disk-max-bytes", "64mb")
    wait_until(lambda: ctl("-p", node.port, "status")[0] == 0)
    client = node.client()
    for i in range(400):
        client("SET", f"{i:0200}", "v" * 2000)
    node.end()
    _, segments = check_log(os.path.join(node.dir, "appendonlydir"))
    with open(segments[0]["file"], "rb") as file:
        data = file.read()
    check(data[-32:-24] == b"KULAFOOT", "the segment has a footer")
    return data, segments[0]["bytes"]


def test_unfinished_footer():
    page = 4096
    data, start = segment_with_footer()
    folder = new_folder()

    def damages(copies):
        paths = [write_file(folder, str(i), copy)
                 for i, copy in enumerate(copies)]
        code, segments = check_log(*paths)
        return code, [[one["kind"] for one in each["damages"]]
                      for each in segments]

    def preallocated(written):
        return written + bytes(2 * page - len(written) % page)

    def flipped(copy, at):
        return copy[:at] + bytes([copy[at] ^ 4]) + copy[at + 1:]

    # A kill comes between two writes, or at a page boundary within one.
    second = start + 16 + int.from_bytes(data[start + 8:start + 12], "little")
    ends = [second, second + 16, len(data) - 32,
            *range(start - start % page + page, len(data), page)]
    killed = [data[:end] for end in ends]
    killed += [preallocated(copy) for copy in killed + [data]]
    found = damages(killed)
    check(found == (0, [[]] * len(killed)), "a kill leaves no damage", found)
    damaged = [flipped(preallocated(data[:second + page]), start + 2),
               flipped(preallocated(data[:second + page]), start + 100),
               flipped(preallocated(data), len(data) - 10),
               flipped(data, start + 100), flipped(data, len(data) - 10),
               preallocated(data[:start] + b"?" * 5),
               data[:ends[-1] - 1],
               data[:-32] + bytes(32 + (len(data) % page == 0))]
    found = damages(damaged)
    check(found == (7, [["footer"]] * len(damaged)), "damage is reported", found)


def test_no_log():
    empty = new_folder()
    for path in (os.path.join(empty, "none"), empty):
        code, out, err = ctl("log", "check", path)
        check(code == 6 and not out and path in err, "nothing to read",
              (code, out, err))
    path = write_file(empty, "stranger", b"REDIS0011" * 100)
    code, segments = check_log(path)
    check(code == 7 and segments[0]["state"] == "strange", "not a log", segments)
    path = write_file(empty, "unused", bytes(10000))
    code, segments = check_log(path)
    check(code == 0 and segments[0]["state"] == "unused", "made ahead", segments)


# ---- a node alone -----------------------------------------------------------

def test_alone():
    path = os.path.join(new_folder(), "socket")
    port = free_port()
    node = Node(port, [], "--unixsocket", path)
    code, out, err = ctl("-p", port, "status", "--wait=60")
    check(code == 0 and out.startswith("HEALTHY"), "a node alone is healthy",
          (code, out, err))
    code, out, err = ctl("-s", path, "status")
    check(code == 0 and out.startswith("HEALTHY"), "by its socket",
          (code, out, err))
    code, out, err = ctl("status", env={"KULA_URL": f"redis://127.0.0.1:{port}"})
    check(code == 0, "by KULA_URL", (code, out, err))
    code, out, _ = ctl("-p", port, "status", "--nodes", 3)
    check(code == 1 and "1 nodes, not 3" in out, "fewer nodes than expected",
          out)
    code, out, _ = ctl("-p", port, "status", "--nodes", 3, "--wait=0.5")
    check(code == 5, "--wait ends", (code, out))
    check("\033[" not in out, "no color in a pipe", out)
    code, out, _ = ctl("-p", port, "--color=always", "status")
    check("\033[" in out, "color when asked for", out)
    for words in (["status"], ["ring"], ["nodes"], ["hints"], ["disk"],
                  ["repair", "status"], ["ring", "--key", "k"], ["version"]):
        code, out, err = ctl("-p", port, *words)
        check(code == 0 and out, f"{words}", (code, out, err))
        code, report = ctl_json("-p", port, *words)
        check(code == 0 and report.get("ok") is True, f"{words}", report)
    check(node.client()("CONFIG", "SET", "maxmemory", "1mb") == "+OK", "1 MB")
    code, out, _ = ctl("-p", port, "status")
    check(code == 1 and "refuses writes: maxmemory is reached" in out,
          "a node that is full", out)
    node.end()


def test_password():
    port = free_port()
    node = Node(port, [], "--requirepass", "secret")
    wait_until(lambda: ctl("-p", port, "-a", "secret", "status")[0] == 0)
    check(ctl("-p", port, "status")[0] == 4, "no password")
    check(ctl("-p", port, "-a", "wrong", "status")[0] == 4, "a wrong password")
    check(ctl("-p", port, "status", env={"REDISCLI_AUTH": "secret"})[0] == 0,
          "the password from the environment")
    check(ctl("-u", f"redis://default:s%65cret@127.0.0.1:{port}",
              "status")[0] == 0, "the password from a URL")
    check(ctl("-p", port, "--user", "nobody", "--pass", "secret",
              "status")[0] == 4, "a wrong user")
    code, report = ctl_json("-p", port, "status")
    check(code == 4 and report.get("ok") is False, "JSON", report)
    node.end()


def test_disk():
    port = free_port()
    node = Node(port, [], "--disk-max-bytes", "1gb", "--save", "")
    wait_until(lambda: ctl("-p", port, "status")[0] == 0)
    client = node.client()

    def disk():
        code, report = ctl_json("-p", port, "disk")
        check(code == 0 and report["ok"], "disk", report)
        return report["nodes"][0]

    told = disk()
    check(told["log"] is False and told["max_bytes"] == 1 << 30,
          "values may go to disk, and nothing is kept", told)
    check(" values " in ctl("-p", port, "disk")[1], "as a table")
    client("CONFIG", "SET", "appendonly", "yes")
    client("CONFIG", "SET", "appendfsync", "always")
    client("SET", "a", "x" * 100_000)
    check(client("SAVE") == "+OK", "SAVE")
    told = disk()
    check(told["log"] is True and told["policy"] == "always" and
          told["snapshots"] == 1 and told["snapshot_bytes"] > 100_000 and
          told["bytes"] >= told["live_bytes"] > 100_000 and
          told["segments"] > 1 and told["last_sync_age_ms"] >= 0 and
          told["write_amplification"] >= 1 and not told["disk_error"],
          "a log", told)
    check(abs(told["snapshot_time"] - time.time()) < 60, "when", told)
    check(" always " in ctl("-p", port, "disk")[1], "as a table")
    node.end()


def test_local_copies():
    port = free_port()
    node = Node(port, [])
    wait_until(lambda: ctl("-p", port, "status")[0] == 0)
    client = node.client()
    check(client("KULA.LOCAL", "k") is None, "nothing is held")
    client("SET", "k", "value")
    value, stamp, kind, expiry = client("KULA.LOCAL", "k")
    check((value, kind, expiry) == (b"value", b"string", ":0"), "a string",
          (value, kind, expiry))
    check(int(stamp) > 0, "its stamp", stamp)
    client("SET", "k", "other", "PX", 100000)
    value, later, kind, expiry = client("KULA.LOCAL", "k")
    check(int(later) > int(stamp), "a later stamp", (stamp, later))
    check(abs(int(expiry[1:]) / 1000 - time.time() - 100) < 50, "its expiry",
          expiry)
    client("INCRBY", "n", 7)
    value, _, kind, _ = client("KULA.LOCAL", "n")
    check((value, kind) == (b"7", b"counter"), "a counter", (value, kind))
    facts = pairs(client("KULA.VERSION", "k"))
    check(facts["stamp"] == later and facts["kind"] == b"string", "its version",
          facts)
    check(client("KULA.RING", "SLOT", 16384).startswith("-ERR"), "no such slot")
    check(client("KULA.RING", "NONSENSE").startswith("-ERR"), "a wrong word")
    check(client("MULTI") == "+OK" and
          client("KULA.LOCAL", "k").startswith("-ERR"), "not inside MULTI")
    client("DISCARD")
    check(client("DEBUG", "KULA-FLIP", "k") == "+OK", "damage")
    check(client("DEBUG", "KULA-DROP", "k") == "+OK", "loss")
    check(client("KULA.LOCAL", "k") is None, "it is lost")
    check(client("DEBUG", "KULA-DROP", "k").startswith("-ERR"), "lost already")
    info = client("INFO", "ring").decode()
    check("# Ring" in info and "ring_enabled:" in info, "INFO ring", info)
    check("# Ring" not in client("INFO").decode(), "not in plain INFO")
    node.end()


# ---- a ring of three --------------------------------------------------------

def look_at_all_verbs(port):
    code, out, err = ctl("-p", port, "status", "--wait=60")
    lines = out.splitlines()
    check(code == 0 and lines and lines[0].startswith("HEALTHY: ring test-ctl,"
                                                      " 3 nodes, 3 copies"),
          "the verdict", (code, out, err))
    check("each key: 3 of 3. Read quorum 2, write quorum 2" in out, "copies",
          out)
    check(out.count(" UP ") == 3 and out.split("\n\n")[1].count("100.0%") == 6,
          "three nodes own and vouch for all slots", out)
    code, report = ctl_json("-p", port, "status", "--wait=60")
    check(code == 0 and report["ok"] and report["healthy"] and
          report["ring"] == "test-ctl" and not report["problems"], "status",
          report)
    check(sorted(n["number"] for n in report["nodes"]) == [1, 2, 3], "numbers",
          report)
    check(sum(n["first"] for n in report["nodes"]) == report["slots"] == 16384,
          "each slot has one first owner", report)
    code, report = ctl_json("-p", port, "ring")
    covered = sum(r["to"] - r["from"] + 1 for r in report["ranges"])
    check(code == 0 and covered == 16384, "ranges cover all slots", covered)
    check(all(sorted(r["owners"]) == [1, 2, 3] and r["pending"] == 0
              for r in report["ranges"]), "three owners each")
    code, report = ctl_json("-p", port, "nodes")
    check(code == 0 and len(report["nodes"]) == 3 and
          sum(n["self"] for n in report["nodes"]) == 1, "nodes", report)
    check(all(n["reachable"] and n["phase"] == "normal" and n["health"] == "up"
              for n in report["nodes"]), "all are there", report)
    code, report = ctl_json("-p", port, "hints")
    check(code == 0 and report["total"] == 0, "no hints", report)
    code, report = ctl_json("-p", port, "repair", "status")
    check(code == 0 and len(report["nodes"]) == 3 and
          all(n["answers"] for n in report["nodes"]), "repair", report)
    for words in (["ring"], ["nodes"], ["hints"], ["repair", "status"]):
        code, out, err = ctl("-p", port, *words)
        check(code == 0 and out, f"{words} as text", (code, out, err))


def look_at_quorums(nodes):
    first, last = nodes[0].client(), nodes[2].client()
    check(last("KULA.PREFIX", "SET", "session:", "w", 3, "r", 1) == "+OK",
          "a prefix")
    check(last("KULA.PREFIX", "SET", "a \n\xe9", "mode", "strict", "n", 3) ==
          "+OK", "a strange prefix")
    check(first("KULA.PREFIX", "SET", "x", "n", 9, "w", 1).startswith("-ERR n"),
          "too many copies")

    def listed():
        code, report = ctl_json("-p", nodes[1].port, "prefixes")
        return code == 0 and report["prefixes"] == [
            {"prefix": "session:", "n": 0, "r": 1, "w": 3, "mode": "",
             "conflict": "", "compression": "", "conditional_writes": "",
             "scope": "", "maxmemory_policy": ""},
            {"prefix": "a \n\xe9", "n": 3, "r": 0, "w": 0, "mode": "strict",
             "conflict": "", "compression": "", "conditional_writes": "",
             "scope": "", "maxmemory_policy": ""}]

    check(wait_until(listed), "all nodes know the prefixes",
          ctl("-p", nodes[1].port, "prefixes"))
    code, out, _ = ctl("-p", nodes[0].port, "prefixes")
    check(code == 0 and "session:  -  1  3  -" in out, "as a table", out)
    check(first("KULA.PREFIX", "DEL", "a \n\xe9") == "+OK", "DEL")
    check(first("KULA.QUORUM", "W", 3, "MODE", "strict") == "+OK", "QUORUM")
    check(first("SET", "q", "v") == "+OK" and first("WAIT", 2, 5000) == ":2",
          "WAIT", first("WAIT", 2, 5000))
    check(pairs(first("KULA.QUORUM"))["mode"] == b"strict", "it is kept")
    check(first("RESET") == "+RESET" and
          pairs(first("KULA.QUORUM"))["own"] == [], "RESET")


def look_at_copies_of_values(nodes):
    """One owner keeps the value, and all serve it."""
    clients = [node.client() for node in nodes]
    check(clients[0]("KULA.PREFIX", "SET", "page:", "n", 1) == "+OK", "n 1")
    keys = [f"page:{i}" for i in range(50)]
    for key in keys:
        check(clients[1]("SET", key, key * 100) == "+OK", "SET")

    def is_thin():
        held = [client("KULA.LOCAL", key)[2] for client in clients
                for key in keys]
        return held.count(b"stub") == 100

    check(wait_until(is_thin, 60), "two of three let each value go",
          clients[0]("KULA.LOCAL", keys[0]))
    for client in clients:
        check([client("GET", key) for key in keys] ==
              [(key * 100).encode() for key in keys], "all serve all")
    code, out, _ = ctl("-p", nodes[0].port, "status", "--wait=60")
    check(code == 0, "and the ring is healthy", out)
    code, report = ctl_json("-p", nodes[1].port, "ring", "--key", keys[0])
    check(code == 0 and report["agree"], "and the copies agree", report)


def look_at_a_key(nodes):
    key = 'a "key" \\ with\ttab and \u00fc'
    client = nodes[0].client()
    check(client("SET", key, "value") == "+OK", "SET")
    check(nodes[2].client()("GET", key) == b"value", "GET elsewhere")

    def agree():
        code, report = ctl_json("-p", nodes[1].port, "ring", "--key", key)
        return code == 0 and report["agree"] and report["key"] == key and \
            [c["kind"] for c in report["copies"]] == ["string"] * 3

    check(wait_until(agree), "three copies of a key agree",
          ctl("-p", nodes[1].port, "ring", "--key", key))
    held = [node.client()("KULA.LOCAL", key) for node in nodes]
    check(held[0] == held[1] == held[2] and held[0][0] == b"value",
          "each node holds the same", held)

    def differ():  # again, if the comparison has mended it meanwhile
        nodes[1].client()("DEBUG", "KULA-FLIP", key)
        code, report = ctl_json("-p", nodes[0].port, "ring", "--key", key)
        return code == 1 and report["ok"] is False and not report["agree"]

    check(wait_until(differ), "a damaged copy shows")


def test_ring():
    if SANITIZED:
        cases.full_only()
    nodes = start_ring(3)
    code, out, err = ctl("-p", nodes[0].port, "status", "--wait=60", "--nodes",
                         3, seconds=120)
    check(code == 0, "a ring of three comes up", (code, out, err))
    if code != 0:
        stop_all(nodes)
        return
    for node in nodes:
        check(ctl("-p", node.port, "status", "--wait=60")[0] == 0,
              "each node says so")
    look_at_all_verbs(nodes[1].port)
    look_at_a_key(nodes)
    look_at_quorums(nodes)
    look_at_copies_of_values(nodes)
    numbers = {n["port"]: n["number"]
               for n in ctl_json("-p", nodes[0].port, "nodes")[1]["nodes"]}
    nodes[2].end(signal.SIGKILL)
    dead = f"127.0.0.1:{nodes[2].port}"
    code, out, err = ctl("-p", nodes[0].port, "status")
    check(code == 1 and out.startswith("NOT HEALTHY") and
          f"node {numbers[nodes[2].port]} ({dead})" in out,
          "a killed node is named at once", (code, out, err))

    def is_down():
        report = ctl_json("-p", nodes[0].port, "status")[1]
        return any(n["state"] == "DOWN" and n["address"] == dead
                   for n in report["nodes"])

    check(wait_until(is_down, 90), "it is DOWN soon")
    code, out, _ = ctl("-p", nodes[0].port, "status")
    check(code == 1 and f"({dead}) is DOWN" in out.splitlines()[0],
          "the verdict says so", out)
    # "session:" needs three copies; "page:" keeps each value on one node.
    check("\nWrites fail on all keys under 1 stricter prefix rule." in out and
          "\nValues are missing for " in out and
          " under 1 prefix rule with fewer copies." in out and
          "\nNo other command fails, but all keys" in out and
          "\nStart node " in out, "consequence and remedy", out)
    code, report = ctl_json("-p", nodes[0].port, "hints")
    check(code == 5 and report["ok"] is False, "hints: one does not answer",
          report)
    check(ctl("-p", nodes[0].port, "repair", "status")[0] == 5,
          "repair status: one does not answer")
    check(ctl("-p", nodes[0].port, "ring", "--key", "k")[0] == 5,
          "ring --key: one copy does not answer")
    check(nodes[0].client()("SET", "k", "v") == "+OK",
          "two nodes are enough for a write")
    # On a busy machine, a node's own stalls extend a wait to 30 timeouts.
    # Either may be the primary, which must refuse before the other gives up.
    for node in nodes[:2]:
        check(node.here("CONFIG", "SET", "quorum-timeout-ms", 1000) == "+OK",
              "a shorter timeout")
    reply = nodes[0].here("SET", "session:k", "v")
    check(reply.startswith("-NOQUORUM"), "but not where a prefix wants three",
          reply)
    nodes[2] = Node(nodes[2].port, [node.port for node in nodes], "--rack",
                    "r2", dir=nodes[2].dir)
    code, out, err = ctl("-p", nodes[0].port, "status", "--wait=60", "--nodes",
                         3, seconds=120)
    check(code == 0, "it returns, and the ring is healthy again",
          (code, out, err))
    stop_all(nodes)


def test_datacenters():
    """Two copies in a, two in b, which has one node; c is to have none."""
    if SANITIZED:
        cases.full_only()
    ports = [free_port() for _ in range(4)]
    nodes = [Node(port, ports, "--replicas", "b:2 a:2" if place == "b" else
                  "a:2 b:2", "--datacenter", place)
             for port, place in zip(ports, "aabc")]

    def has_one_problem(port=ports[0], count=4, copies=3):
        out = ctl("-p", port, "status", "--nodes", count)[1]
        return f"each key: {copies} of 4." in out and re.match(
            r"NOT HEALTHY: .* does not name its data centre 'c'\n", out)

    check(wait_until(has_one_problem, 60), "as many copies as there can be",
          ctl("-p", ports[0], "status"))
    check(nodes[3].client()("SET", "k", "v") == "+OK" and
          nodes[2].client()("GET", "k") == b"v", "all nodes serve it")
    more = free_port()
    odd = Node(more, ports, "--replicas", "a:2", "--datacenter", "b")
    for port in ports[0], more:
        check(wait_until(lambda: has_one_problem(port, 5, 4), 60),
              "the ring's copy count overrides that of a new node",
              ctl("-p", port, "status"))
    stop_all([odd, *nodes])


def test_demo():
    if SANITIZED:
        cases.full_only()
    port = free_port(6)  # three nodes and their consoles
    env = dict(os.environ, TMPDIR=new_folder())
    demo = subprocess.Popen([CTL, "--json", "demo", "3", "-p", str(port)],
                            env=env, stdout=subprocess.PIPE,
                            stderr=subprocess.PIPE)
    line = demo.stdout.readline().decode()
    try:
        report = json.loads(line)
        check(len(report["nodes"]) == 3 and os.path.isdir(report["dir"]),
              "three nodes", report)
        first, last = (report["nodes"][i]["port"] for i in (0, 2))
        check(first == port, "-p chooses the first port", report)
        one, other = (resp.Client(resp.connect(("127.0.0.1", each), HANG))
                      for each in (first, last))
        check(one("SET", "hello", "world") == "+OK", "SET")
        check(other("GET", "hello") == b"world", "GET elsewhere")
        for node in report["nodes"]:
            console = http.client.HTTPConnection("127.0.0.1",
                                                 node["admin_port"])
            console.request("GET", "/")
            check(b"<title>Kula" in console.getresponse().read(), "a console")
            console.close()
    except (ValueError, KeyError) as problem:
        check(False, "demo", (problem, line))
        report = {"nodes": [], "dir": ""}
    demo.send_signal(signal.SIGINT)
    code = demo.wait(90)
    check(code == 130, "Ctrl-C", (code, demo.stderr.read().decode()))
    check(not os.path.exists(report["dir"]), "its folder is gone", report)
    for node in report["nodes"]:
        check(is_free(node["port"]), "its nodes are gone", node)


if __name__ == "__main__":
    run_tests(globals())
