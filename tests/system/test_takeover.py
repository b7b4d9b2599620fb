"""Start Kula on the directory and configuration of a stopped Redis."""

import os
import shutil
import signal
from pathlib import Path

import pytest

from harness import SERVER, TIMEOUT, run, wait_for
from redis_peer import FIXTURES, PEERS, REDIS, contents, fill
from small_disk import small_disks

STOCK = Path("/etc/redis/redis.conf")
RDB = b"REDIS0009\x00\x03key\x05value\xff" + bytes(8)
DEFAULT_RULES = "3600 1 300 100 60 10000"
ci = pytest.mark.ci


def configure(node, text):
    """Give the node a configuration file, and return its path."""
    path = node.dir.with_suffix(".conf")
    path.write_text(text)
    node.command_line = lambda: [
        node.server, path, "--port", node.port, "--bind", node.host, "--dir",
        node.dir, "--daemonize", "no", "--pidfile", "", "--logfile", "",
        *node.options]
    return path


@pytest.fixture(params=[REDIS, *(pytest.param(path, marks=pytest.mark.full)
                                 for path in PEERS)])
def stock(request, make_node):
    """An unstarted Redis or Valkey with a copy of Debian's redis.conf."""
    if not REDIS or not os.access(STOCK, os.R_OK):
        pytest.skip(f"{STOCK} is not installed")
    node = make_node(server=request.param)
    configure(node, STOCK.read_text())
    return node


@pytest.fixture
def node(make_node):
    """An unstarted node with a dump.rdb."""
    node = make_node()
    (node.dir / "dump.rdb").write_bytes(RDB)
    return node


def rules(node):
    return node.client().config_get("save")["save"]


def refusal(node, **options):
    def files():
        return {path: (path.stat().st_mtime_ns, path.stat().st_size)
                for path in [node.dir, *node.dir.rglob("*")]}

    before = files()
    result = run(*node.command_line(), **options)
    assert result.returncode == 1 and files() == before
    return result.stdout + result.stderr


def check_two_restarts(node, expected):
    for number in range(2):
        assert contents(node) == expected
        node.call("SET", "written", number)
        expected = contents(node)
        node.restart()
    assert contents(node) == expected


def test_the_stock_configuration_keeps_every_key(stock):
    fill(stock.start(), 20)
    expected = contents(stock)
    assert rules(stock) == DEFAULT_RULES
    stock.server = SERVER
    check_two_restarts(stock.restart(), expected)
    assert rules(stock) == DEFAULT_RULES


@ci
@pytest.mark.parametrize("advice", ["kula-ctl import", "SHUTDOWN SAVE"])
def test_an_aof_is_refused_with_advice_that_works(stock, start_node, advice):
    stock.options += ["--appendonly", "yes"]
    fill(stock.start(), 20)
    for command in "SET token valid", "SAVE", "DEL token":
        stock.call(*command.split())
    stock.stop()
    program, stock.server = stock.server, SERVER
    message = refusal(stock)
    assert advice in message
    stock.server = program
    expected = contents(stock.start())
    assert expected and (0, b"token") not in expected
    if advice == "kula-ctl import":
        kula = start_node("--appendonly", "yes")
        assert kula.ctl("import", f"{stock.host}:{stock.port}").returncode == 0
    else:
        stock.client().shutdown(save=True)
        stock.process.wait(TIMEOUT)
        aof = stock.dir / message.split("move '")[1].split("'")[0]
        aof.rename(stock.dir.with_name("away"))
        stock.server = SERVER
        kula = stock.start()
    check_two_restarts(kula, expected)


@ci
def test_a_start_beside_redis_does_not_use_up_the_load(stock):
    stock.start().call("SET", "key", "value")
    stock.server = SERVER
    assert run(*stock.command_line()).returncode == 1  # the port is taken
    assert stock.restart().call("GET", "key") == "value"


@ci
@pytest.mark.parametrize("name", ["shop.aof", "logs/shop.aof.manifest"])
def test_only_a_new_directory_is_refused(make_node, name):
    node = make_node("--appendonly", "yes", "--appendfilename", "shop.aof",
                     "--appenddirname", "logs")
    (node.dir / "logs").mkdir()
    (node.dir / name).touch()
    assert "does not read AOF" in refusal(node)
    (node.dir / name).unlink()
    node.start().call("SET", "key", "value")
    (node.dir / "kula.first-start").unlink()  # as in a directory of 0.6
    (node.dir / name).touch()
    assert node.restart().call("GET", "key") == "value"


@ci
def test_a_file_of_valkey(node):
    shutil.copy(FIXTURES / "valkey-9.1.0.rdb", node.dir / "dump.rdb")
    assert node.start().call("DBSIZE") > 0
    check_two_restarts(node, contents(node))


@ci
def test_without_rules_a_restart_returns_to_the_loaded_keys(node):
    node.options += ["--save", ""]
    node.start().call("SET", "key", "unsaved")
    assert node.restart().call("GET", "key") == "value"


@ci
def test_the_default_rules_can_be_turned_off(node):
    path = configure(node, "")
    node.start().call("CONFIG", "REWRITE")
    assert "save" not in path.read_text().split()
    node.call("CONFIG", "SET", "save", "")
    node.call("CONFIG", "REWRITE")
    assert rules(node.restart()) == ""
    path.write_text("")
    assert rules(node.restart()) == DEFAULT_RULES
    path.write_text('save ""\n')
    node.process.send_signal(signal.SIGHUP)
    wait_for(lambda: rules(node) == "")


@ci
def test_adding_appendonly_does_not_hide_the_loaded_keys(node):
    node.start().options += ["--appendonly", "yes"]
    assert node.restart().call("GET", "key") == "value"


@ci
def test_reloading_without_the_save_line_keeps_saving(node):
    path = configure(node, "save 600 1")
    node.start().call("DEL", "key")
    path.write_text("")
    node.process.send_signal(signal.SIGHUP)
    wait_for(lambda: "configuration reloaded" in node.log())
    assert node.restart().call("GET", "key") is None


@ci
def test_a_stop_is_refused_until_the_new_log_fits(node):
    with small_disks([node], 64):
        (node.dir / "dump.rdb").write_bytes(RDB)
        node.start()
        wait_for(lambda: not (node.dir / "snapshot.tmp").exists())
        run("mount", "-o", "remount,size=1m", node.dir, check=True)
        node.call("CONFIG", "SET", "appendonly", "yes")
        node.process.terminate()
        wait_for(lambda: "Not stopping" in node.log() or not node.is_running())
        assert node.is_running()
        run("mount", "-o", "remount,size=1g", node.dir, check=True)
        wait_for(lambda: node.info()["aof_rewrites"] > 0)
        node.options += ["--appendonly", "yes"]
        assert node.restart().call("GET", "key") == "value"


@ci
def test_a_read_only_mount_is_loaded_at_each_start(node):
    with small_disks([node], 1):
        (node.dir / "dump.rdb").write_bytes(RDB)
        run("mount", "-o", "remount,ro", node.dir, check=True)
        for _ in range(2):
            assert node.restart().call("GETSET", "key", "new") == "value"
        assert "loses all later writes" in node.log()


@ci
def test_a_failed_snapshot_leaves_dump_rdb(node):
    (node.dir / "snapshot.tmp").touch()
    assert node.start(wait=False).process.wait(TIMEOUT) == 1
    assert "its keys cannot be saved" in node.log()
    (node.dir / "snapshot.tmp").unlink()
    assert node.start().call("GET", "key") == "value"


@ci
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
@pytest.mark.parametrize("mode", [0o600, 0o644])
def test_a_volume_of_another_user(node, mode):
    """Redis's image runs as user 999, and Kula's as 10001."""
    node.dir.chmod(0o755)
    (node.dir / "dump.rdb").chmod(mode)
    run("chown", "-R", 999, node.dir, check=True)
    # That user may be unable to reach the program and the directory by path.
    with SERVER.open() as program:
        node.server = f"/proc/self/fd/{program.fileno()}"
        node.options += ["--dir", "."]
        image = {"cwd": node.dir, "user": 10001, "pass_fds": [program.fileno()]}
        assert "chown -R 10001" in refusal(node, **image)
        run("chown", "-R", 10001, node.dir, check=True)
        node.dir.chmod(0o555)
        assert node.start(**image).call("GETDEL", "key") == "value"
        node.stop()
        node.dir.chmod(0o755)
        node.start(**image).call("APPEND", "key", "s")
        node.stop()
        assert node.start(**image).call("GET", "key") == "values"
        node.stop()
        run("chown", 0, node.dir / "kula.node", check=True)
        assert "chown" in refusal(node, **image)


@ci
def test_a_node_with_seeds_refuses_dump_rdb(node, tmp_path):
    node.options += ["--ring-seeds", f"{node.host}:{node.bus_port}"]
    assert "kula-ctl import FILE" in refusal(node)
    moved = (node.dir / "dump.rdb").rename(tmp_path / "dump.rdb")
    assert node.start().ctl("import", moved).returncode == 0
    assert node.call("GET", "key") == "value"


@ci
@pytest.mark.parametrize("appendonly", ["no", "yes"])
def test_going_back_and_taking_over_again(stock, make_node, appendonly):
    stock.start().call("SET", "token", 1)
    program, stock.server = stock.server, SERVER
    options = stock.options = ["--appendonly", appendonly]
    stock.restart().stop()

    shutil.copy(stock.dir / "dump.rdb.old", stock.dir / "dump.rdb")
    stock.server, stock.options = program, ["--appendonly", "no"]
    stock.start().call("CONFIG", "SET", "appendonly", appendonly)
    wait_for(lambda: not stock.info()["aof_rewrite_in_progress"])
    stock.options = options
    assert stock.restart().call("RENAME", "token", "new")
    stock.stop()

    stock.server = SERVER
    assert "holds only dump.rdb" in refusal(stock)
    fresh = make_node(*options)
    shutil.move(stock.dir / "dump.rdb", fresh.dir)
    assert fresh.start().call("KEYS", "*") == ["new"]
    if appendonly == "yes":
        for path in stock.dir.glob(refusal(stock).split("'")[-2]):
            path.unlink()
    assert stock.start().ctl("export", stock.dir / "dump.rdb").returncode == 0
    assert stock.restart().call("KEYS", "*") == ["token"]
