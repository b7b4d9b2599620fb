#!/usr/bin/env python3
"""Rings and snapshots (the recipe for backups in kula-server(1)): a ring that
goes back to its backup, and one that begins with a single node's."""

import os
import shutil
import sys

sys.dont_write_bytecode = True

import test_ctl as ctl  # noqa: E402
import test_save as save  # noqa: E402
from ports import free_port  # noqa: E402
from script import (Server, check, new_folder,  # noqa: E402
                    run_tests, wait_until)


def start_ring(ports, dirs):
    seeds = [f"127.0.0.1:{port + 10000}" for port in ports]
    nodes = [Server("--bind", "127.0.0.1", "--save", "", "--rack", f"r{i}",
                    "--appendonly", "yes", "--quorum-timeout-ms", 10000,
                    "--ring-seeds", *seeds,
                    port=port, dir=dirs[i], wait=False)
             for i, port in enumerate(ports)]
    code, out, _ = ctl.ctl("-p", ports[0], "status", "--wait=300", "--nodes", 3,
                           seconds=330)
    check(code == 0, "a ring of three", (out, nodes[0].log()))
    return nodes


def test_ring_goes_back():
    ports = [free_port() for _ in range(3)]
    nodes = start_ring(ports, [None] * 3)
    clients = [node.client() for node in nodes]
    for i in range(300):
        # said again if it was UNCERTAIN, as it may be on a busy machine
        check(wait_until(lambda: clients[i % 3]("SET", f"k{i}", "old") ==
                         "+OK"), f"SET k{i}")
    check(all(client("SAVE") == "+OK" for client in clients), "SAVE")
    for i in range(0, 300, 2):
        clients[0]("SET", f"k{i}", "new")
        clients[1]("DEL", f"k{i + 1}")
    check([node.end() for node in nodes] == [0] * 3, "exit codes")
    dirs = [new_folder() for _ in nodes]  # other machines
    for node, dir in zip(nodes, dirs):
        shutil.copytree(os.path.join(node.dir, "snapshot"),
                        os.path.join(dir, "appendonlydir"))
        for name in ("kula.node", "kula.members", "kula.ceiling"):
            shutil.copy(os.path.join(node.dir, name), dir)
    nodes = start_ring([free_port() for _ in range(3)], dirs)
    clients = [node.client() for node in nodes]
    there = {clients[i % 3]("GET", f"k{i}") for i in range(300)}
    check(there == {b"old"}, "all is as it was at the backup", there)
    check([node.end() for node in nodes] == [0] * 3, "exit codes")


def test_backup_begins_a_ring():
    """It goes before nodes that have nothing; and joins no ring, where what it
    has would be lost."""
    server = save.start("--appendonly", "yes")
    client = server.client()
    save.fill(client, 1000, 100)
    check(client("SAVE") == "+OK", "SAVE")
    server.end()
    dirs = [new_folder() for _ in range(4)]
    for dir in dirs[2:]:
        shutil.copytree(os.path.join(server.dir, "snapshot"),
                        os.path.join(dir, "appendonlydir"))
    ports = [free_port() for _ in range(4)]
    nodes = start_ring(ports[:3], dirs[:3])
    check([node.client()("DBSIZE") for node in nodes] == [":1000"] * 3,
          "all have what it has", nodes[2].log())
    late = Server("--bind", "127.0.0.1", "--appendonly", "yes",
                  "--ring-seeds", f"127.0.0.1:{ports[0] + 10000}",
                  port=ports[3], dir=dirs[3], wait=False)
    check(wait_until(lambda: "DOES NOT JOIN" in late.log()), "it says why",
          late.log())
    check(late.client()("GET", "key:1").startswith("-LOADING"), "nor serves")
    check([node.end() for node in [late, *nodes]] == [0] * 4, "exit codes")
    late = save.start("--appendonly", "yes", dir=dirs[3])
    check(late.client()("DBSIZE") == ":1000", "it has lost nothing", late.log())
    late.kill()


if __name__ == "__main__":
    run_tests(globals())
