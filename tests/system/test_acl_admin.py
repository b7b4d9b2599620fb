"""How limits on keys and databases apply to administrative commands."""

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
