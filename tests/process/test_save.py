#!/usr/bin/env python3
"""SAVE, BGSAVE, BGREWRITEAOF, SHUTDOWN SAVE of real servers, and the recipe for
backups (kula-server(1)): what a snapshot holds is one moment, and all of it."""

import os
import re
import shutil
import signal
import sys
import threading

sys.dont_write_bytecode = True

import cases  # noqa: E402
import test_ctl as ctl  # noqa: E402
from script import (Server, check, new_folder, run_tests,  # noqa: E402
                    wait_until)
from servers import CTL  # noqa: E402

WRITERS = 4
BUSY = "-ERR Another child process is active (AOF?): can't BGSAVE right now."


def start(*options, dir=None):
    server = Server("--bind", "127.0.0.1", "--io-threads", 2, "--save", "",
                    *options, dir=dir)
    if not wait_until(lambda: server.client()("GET", "none") is None, 60):
        raise RuntimeError("it does not serve: " + server.log())
    return server


def info(client, field):
    text = client("INFO", "persistence").decode()
    return re.search(rf"^{field}:(.*)\r$", text, re.M).group(1)


def fill(client, count, size):
    """key:0 to key:count - 1."""
    client.many([("SET", f"key:{i}", b"%d:" % i + b"x" * size)
                 for i in range(count)], 500)


# ---- backups ----------------------------------------------------------------

class Writer(threading.Thread):
    """Two keys, in different slots, that are always equal."""

    def __init__(self, server, number):
        super().__init__(daemon=True)
        self.client, self.number = server.client(), number
        self.asked = self.done = 0
        self.is_over = False
        self.start()

    def run(self):
        while not self.is_over:
            self.asked += 1
            for args in (["MULTI"], ["SET", f"left:{self.number}", self.asked],
                         ["SET", f"right:{self.number}", self.asked], ["EXEC"]):
                self.client.send(*args)
            replies = [self.client.reply() for _ in range(4)]
            if replies[3] != ["+OK", "+OK"]:
                check(False, "a transaction", replies)
                break
            self.done = self.asked


def back_up(server, client, writers):
    """A copy of the snapshot, in a directory of its own; for each writer what
    it must have at least, and at most."""
    least = [writer.done for writer in writers]
    check(client("BGSAVE") == "+Background saving started", "BGSAVE")
    most = [writer.asked for writer in writers]
    check(wait_until(lambda: info(client, "rdb_bgsave_in_progress") == "0"),
          "it comes to its end")
    check(info(client, "rdb_last_bgsave_status") == "ok", "it is there")
    dir = new_folder()
    shutil.copytree(os.path.join(server.dir, "snapshot"),
                    os.path.join(dir, "appendonlydir"))
    return dir, least, most


def look_at_backup(dir, least, most):
    if os.path.exists(CTL):
        code, out, _ = ctl.ctl("log", "check", dir + "/appendonlydir")
        check(code == 0, "kula-ctl finds it whole", out)
    server = start("--appendonly", "yes", dir=dir)
    client = server.client()
    for i in range(WRITERS):
        left, right = client("GET", f"left:{i}"), client("GET", f"right:{i}")
        check(left == right, "both keys of a transaction are of one moment",
              (left, right))
        check(least[i] <= int(left) <= most[i], "of that when BGSAVE came",
              (least[i], left, most[i]))
    check(client("DBSIZE") == f":{2000 + 2 * WRITERS}", "all is there",
          client("DBSIZE"))
    check("damaged" not in server.log(), "nothing is damaged", server.log())
    server.kill()


def test_backup():
    server = start("--appendonly", "yes")
    client = server.client()
    fill(client, 2000, 100)
    writers = [Writer(server, i) for i in range(WRITERS)]
    wait_until(lambda: all(writer.done > 0 for writer in writers))
    backups = []
    for _ in range(5 if cases.FULL else 2):
        before = sum(writer.done for writer in writers)
        wait_until(lambda: sum(w.done for w in writers) > before + 200)
        backups.append(back_up(server, client, writers))
    for writer in writers:
        writer.is_over = True
        writer.join()
    check(server.end() == 0, "exit code")
    for backup in backups:
        look_at_backup(*backup)


# ---- a log that does not have everything yet ----------------------------------

def test_save_of_a_young_log():
    server = start("--appendonly", "no", "--io-threads", 1)
    client = server.client()
    fill(client, 30_000, 500)
    many = (["CONFIG", "SET", "appendonly", "yes"], ["BGSAVE"],
            ["BGSAVE", "SCHEDULE"], ["BGSAVE", "SCHEDULE"])
    # One packet, so that the rewrite cannot finish between the commands.
    client.sock.sendall("".join(" ".join(args) + "\r\n"
                                for args in many).encode())
    replies = [client.reply() for _ in many]
    check(replies[0] == "+OK" and replies[1].startswith(BUSY) and
          replies[2] == "+Background saving scheduled" and
          replies[3] == "-ERR Background save already in progress",
          "a snapshot waits until the log has everything", replies)
    check(wait_until(lambda: info(client, "rdb_saves") == "1"), "it comes")
    server.kill()
    again = start("--appendonly", "yes", "--appenddirname", "snapshot",
                  dir=server.dir)
    check(again.client()("DBSIZE") == ":30000", "and has everything",
          again.client()("DBSIZE"))
    again.kill()


def test_log_closed_and_opened():
    """While the old one is being cleaned."""
    server = start("--appendonly", "yes")
    client, other = server.client(), server.client()  # of different workers
    fill(client, 3000, 10_000)

    def is_cleaning():
        client("BGREWRITEAOF")
        return info(client, "aof_rewrite_in_progress") == "1"

    for _ in range(6 if cases.FULL else 2):
        check(client("SAVE") == "+OK", "SAVE")
        check(wait_until(is_cleaning), "it is being cleaned")
        check(other("CONFIG", "SET", "appendonly", "no") == "+OK", "no")
        rewrites = int(info(client, "aof_rewrites"))
        check(client("CONFIG", "SET", "appendonly", "yes") == "+OK", "yes")
        client, other = other, client
        if not wait_until(
                lambda: int(info(client, "aof_rewrites")) > rewrites):
            check(False, "the new one gets everything",
                  client("INFO", "persistence"))
            break
    check(client("SAVE") == "+OK", "SAVE of the new one")
    server.kill()
    again = start("--appendonly", "yes", dir=server.dir)
    check(again.client()("DBSIZE") == ":3000", "after a restart",
          again.client()("DBSIZE"))
    again.kill()


# ---- replies ----------------------------------------------------------------

def test_replies_without_a_log():
    server = start()
    client = server.client()
    reply = client("BGREWRITEAOF")
    check(reply.startswith("-ERR nothing to save"), "BGREWRITEAOF", reply)
    check(client("SAVE") == "+OK", "SAVE")
    check(client("BGSAVE") == "+Background saving started", "BGSAVE")
    check(client("BGSAVE", "NOW") == "-ERR syntax error", "BGSAVE NOW")
    client.send("SHUTDOWN", "SAVE", "FORCE")
    check(server.wait() == 0, "SHUTDOWN SAVE FORCE")


def test_requests_that_meet():
    server = start("--appendonly", "yes", "--io-threads", 1)
    client = server.client()
    client.sock.sendall(b"BGSAVE\r\nBGSAVE SCHEDULE\r\nBGREWRITEAOF\r\n"
                        b"BGREWRITEAOF\r\nSAVE\r\n")
    check([client.reply() for _ in range(5)] == [
        "+Background saving started",
        "-ERR Background save already in progress",
        "+Background append only file rewriting scheduled",
        "+Background append only file rewriting scheduled",
        "-ERR Background save already in progress"], "as Redis answers")
    check(wait_until(lambda: info(client, "rdb_bgsave_in_progress") == "0" and
                     info(client, "aof_rewrite_scheduled") == "0" and
                     info(client, "aof_rewrite_in_progress") == "0"), "an end")
    client.sock.sendall(b"BGREWRITEAOF\r\nBGREWRITEAOF\r\n")
    check([client.reply() for _ in range(2)] == [
        "+Background append only file rewriting started",
        "-ERR Background append only file rewriting already in progress"],
          "twice")
    check(server.end() == 0, "exit code")


def test_shutdown_save():
    server = start("--appendonly", "yes", "--appendfsync", "no")
    client = server.client()
    client("SET", "a", "b")
    client("MULTI")
    client("BGSAVE")
    client("BGREWRITEAOF")
    replies = client("EXEC")
    check(replies == ["+Background saving scheduled",
                      "+Background append only file rewriting scheduled"],
          "in a transaction", replies)
    client.send("SHUTDOWN", "SAVE")
    check(server.wait() == 0, "SHUTDOWN SAVE with a log")
    again = start("--appendonly", "yes", dir=server.dir)
    check(again.client()("GET", "a") == b"b", "it was saved")
    check(again.end(signal.SIGTERM) == 0, "exit code")


if __name__ == "__main__":
    run_tests(globals())
