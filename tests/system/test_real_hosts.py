"""What init and join make of host names, IPv6, numbered zones, other ports and
proxies."""

import json
import re
import socket

import pytest

from harness import CTL, SERVER, run
from test_ring_setup import HOSTS, ctl, join, value

# The host 10.0.0.4, in namespaces of its own. $0 is its name.
AS_NEW_HOST = """
ip link set lo up
ip address add 10.0.0.4/32 dev lo
ip route add 10.0.0.0/24 dev lo src 10.0.0.4
mount --bind hosts /etc/hosts
hostname "$0"
exec "$@"
"""
NAMESPACES = "unshare", "--net", "--mount", "--uts"


@pytest.fixture(autouse=True)
def in_scratch(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def ring(tmp_path):
    ctl(f"init shop {' '.join(HOSTS)}")
    return tmp_path / "shop/ring"


@pytest.mark.parametrize("seed, hostname, records, announced", [
    ("a.shop.test", "d.shop.test", "10.0.0.4 d.shop.test", "d.shop.test"),
    ("a.shop.test", "d", "10.0.0.4 d.shop.test", "d.shop.test"),
    ("a.internal", "d", "10.0.0.4 d.internal", "d.internal"),
    ("a.shop.test", "vm-17", "10.0.0.4 d.shop.test", "d.shop.test"),
    # Debian writes this line even if no other host knows the name.
    ("a.shop.test", "d", "127.0.1.1 d.shop.test d", "10.0.0.4"),
    ("a.shop.test", "d", "10.0.0.9 d.shop.test", "10.0.0.4"),
    ("a.shop.test", "d.other.test", "10.0.0.4 d.other.test", "10.0.0.4"),
    ("10.0.0.1", "d.shop.test", "10.0.0.4 d.shop.test", "10.0.0.4")])
def test_a_later_host_announces_its_name(tmp_path, seed, hostname, records,
                                         announced):
    if run(*NAMESPACES, "ip", "link").returncode != 0:
        pytest.skip("needs root and network namespaces")
    (tmp_path / "hosts").write_text(f"10.0.0.1 {seed}\n{records}\n")
    ctl(f"init shop {seed}")
    done = run(*NAMESPACES, "sh", "-ec", AS_NEW_HOST, hostname, CTL, "join",
               "a", "--into", "etc", "--json",
               input=(tmp_path / "shop/ring").read_text())
    assert done.returncode == 0, done.stdout + done.stderr
    told = json.loads(done.stdout)
    assert told["address"] == announced
    lacks_name = seed != "10.0.0.1" and announced == "10.0.0.4"
    assert bool(told["warnings"]) == lacks_name
    # The guide's command starts the node before anyone reads the warning.
    assert ("restart the node" in str(told["warnings"])) == lacks_name


# Two hosts of a ring with names. The second announces its address.
TWO_HOSTS = """
ip link set lo up
mount --bind hosts /etc/hosts
hostname d
export KULA_RING=shop/ring
"$0" init shop a.shop.test
"$0" join a --into a <shop/ring
echo "bind 127.0.0.2\nbus-bind 127.0.0.2\nadmin-bind 127.0.0.2" >>a/kula.conf
"$0" join b --into d --address 127.0.0.4 <shop/ring
for host in a d; do
    "$1" $host/kula.conf --dir $host --io-threads 1 >$host.log 2>&1 &
done
"$0" -h d.shop.test ready --wait=30
"$0" -h e.shop.test nodes 2>mismatch || true
for name in d.shop.test d.shop.test:6379 d.shop.test:1 all.shop.test; do
    "$0" safe-to-stop $name >$name 2>&1 || true
done
"""


@pytest.mark.ci
def test_a_host_that_announces_its_address_answers_to_its_name(tmp_path):
    if run(*NAMESPACES, "ip", "link").returncode != 0:
        pytest.skip("needs root and network namespaces")
    (tmp_path / "hosts").write_text(
        "127.0.0.2 a.shop.test\n127.0.0.4 d.shop.test e.shop.test\n"
        "127.0.0.2 all.shop.test\n127.0.0.4 all.shop.test\n")
    done = run(*NAMESPACES, "--pid", "--kill-child", "--mount-proc", "sh",
               "-ec", TWO_HOSTS, CTL, SERVER)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "ring file's tls-names" in (tmp_path / "mismatch").read_text()
    for name in "d.shop.test", "d.shop.test:6379":
        assert "127.0.0.4:6379" in (tmp_path / name).read_text()
    for name in "d.shop.test:1", "all.shop.test":
        assert "matches no member" in (tmp_path / name).read_text()


def test_a_forced_join_repairs_a_host_that_has_missed_a_rekey(ring):
    join(ring.read_text())
    ctl("rekey shop")
    ctl("rekey shop --finish --force")
    said = join(ring.read_text(), "--force")
    assert "Restart the node" in said and "another ring" not in said


def test_the_bus_and_the_console_listen_on_both_families(ring, make_node):
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("needs IPv6")
    assert value(ring, "admin-bind") == value(ring, "bus-bind")
    node = make_node("--bus-bind", *value(ring, "bus-bind").split(),
                     "--ring-secret", value(ring, "ring-secret")).start()
    for host in "127.0.0.1", "::1":
        socket.create_connection((host, node.bus_port)).close()


def test_a_number_is_a_name_and_no_address(tmp_path):
    ctl(f"init 2027 {HOSTS[0]}")
    text = (tmp_path / "2027/ring").read_text()
    assert "not an address" in join(text, "::1", 2)
    join(text, "1")
    assert value(tmp_path / "etc/kula.conf", "rack") == "1"


@pytest.mark.parametrize("old, new", [("\nport 0", "\nport 6380"),
                                      ("tls-port 6379", "tls-port 6380")])
def test_another_client_port_does_not_move_the_bus(ring, tmp_path, old, new):
    edited = ring.read_text().replace(old, new)
    unpinned = edited.replace("\nbus-port 16379", "")  # as 0.9 wrote it
    advice = "port 16380, but ring-seeds names port 16379. Set 'bus-port 16379'"
    assert advice in join(unpinned, code=8)
    assert not list((tmp_path / "etc").iterdir())
    later_host = "join a --into other --address 127.0.3.4"
    assert advice in ctl(later_host, 8, input=unpinned)
    assert advice in ctl(f"{later_host} --force", input=unpinned)

    assert "bus" not in join(edited)
    assert advice in join(unpinned)
    with (tmp_path / "etc/kula.conf").open("a") as own:
        own.write("bus-port 16379\n")
    assert "bus" not in join(unpinned)


def test_clients_of_a_proxy_are_not_moved(ring, tmp_path):
    ctl(f"init proxied {HOSTS[0]} --name cache.shop.test")
    assert value(tmp_path / "proxied/ring", "planned-moves") == "no"
    assert "planned-moves" not in ring.read_text()


def test_the_comments_of_a_ring_file_work(ring):
    text = ring.read_text()
    rule, = re.findall(r"(?m)^# .*: (\(db=1 .*)", text)
    text = re.sub(r"(?m)^user app .*", rf"\g<0> {rule}", text)
    ring.write_text(text.replace("\n# notify-", "\nnotify-"))
    assert "E" in value(ring, "notify-keyspace-events")
    assert SERVER.exists()  # or else join would not check the rules
    join(ring.read_text())


@pytest.mark.ci
def test_a_member_is_named_by_its_host_alone(make_ring):
    ring = make_ring(3)
    ring[2].options += ["--announce-address", "127.0.0.7",
                        "--bind", "127.0.0.1", "127.0.0.7",
                        "--bus-bind", "127.0.0.1", "127.0.0.7"]
    ring.start()
    done = ring[1].ctl("safe-to-stop", "127.0.0.7", "--wait")
    assert done.returncode == 0 and "127.0.0.7" in done.stdout, done
    done = ring[1].ctl("leave", "127.0.0.1", "--dry-run")
    assert done.returncode == 2 and "several members" in done.stderr
    assert "no member" in ring[1].ctl("leave", "127.0.0.9", "--dry-run").stderr
