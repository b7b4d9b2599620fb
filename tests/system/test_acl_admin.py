"""How limits on keys and databases apply to administrative commands."""

from pathlib import Path

import pytest
import redis


def test_rules_of_other_databases(start_node):
    node = start_node()
    node.call("ACL", "SETUSER", "one", "on", ">pw", "~*", "+@all", "db=1")
    call = node.client(username="one", password="pw", db=1).execute_command
    policy = "MAXMEMORY-POLICY", "allkeys-lru"
    for command in (("KULA.DATABASE", "SET", 2, *policy),
                    ("KULA.DATABASE", "DEL", 2),
                    ("CONFIG", "SET", "timeout", 0, *policy),
                    ("KULA.CONFIG", "SET", "pinned-databases", 2),
                    ("KULA.CONFIG", "UNSET", "timeout", policy[0]),
                    ("KULA.PREFIX", "SET", "job:", *policy),
                    ("KULA.PREFIX", "DEL", "job:")):
        with pytest.raises(redis.exceptions.NoPermissionError):
            call(*command)
    assert call("KULA.PREFIX", "LIST") == call("KULA.DATABASE", "LIST") == []
    assert call("KULA.DATABASE", "SET", 1, *policy) == "OK"


def test_backup_needs_only_to_read(start_node, tmp_path):
    node = start_node()
    node.call("SET", "key", 1)
    for index, (code, *rules) in enumerate((
            (0, "%R~*"), (0, "(%R~* +kula.backup)"), (4, "%W~*"), (4, "%R~k*"),
            (4, "%R~*", "db=0"), (4, "(%R~* +strlen)"))):
        node.call("ACL", "SETUSER", "saver", "reset", "on", ">pw", "+@all",
                  "-@write", *rules)
        result = node.ctl("--user", "saver", "-a", "pw", "backup",
                          tmp_path / str(index), "--wait=90")
        assert result.returncode == code, (rules, result.stderr)


def cpu_of_new_users(node, prefix):
    def cpu():
        return sum(int(path.read_text().split()[0]) for path in
                   Path(f"/proc/{node.process.pid}/task").glob("*/schedstat"))

    client, costs = node.client(), []
    for number in range(40):
        before = cpu()
        client.execute_command("ACL", "SETUSER", f"{prefix}{number}", "on")
        costs.append(cpu() - before)
    return sorted(costs)[len(costs) // 2]


@pytest.mark.full
@pytest.mark.alone
def test_a_new_user_costs_little_more_among_thousands(start_node, tmp_path):
    path = tmp_path / "users.acl"
    path.write_text("")
    node = start_node("--aclfile", path)
    few = cpu_of_new_users(node, "a")
    path.write_text("".join(f"user t{n} on ~t{n}:*\n" for n in range(4000)))
    node.call("ACL", "LOAD")
    assert cpu_of_new_users(node, "b") < 3 * few
