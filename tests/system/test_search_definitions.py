"""Where search exists, who may use it, and what keeps its definitions."""

import contextlib
import socket
import socketserver
import threading

import pytest
import redis

from admin_port import AdminPort
from harness import pairs, wait_for
from production_ring import production_ring
from test_follow import follow  # noqa: F401

BOOKS = ("ON JSON PREFIX 2 book: b: STOPWORDS 1 le NOFREQS SCORE 0.5 SCHEMA"
         " $.title AS title TEXT WEIGHT 2 NOSTEM SORTABLE UNF"
         " $.tag AS NOSTEM TAG SEPARATOR ; CASESENSITIVE $.year NUMERIC"
         " $.v AS v VECTOR HNSW 8 TYPE FLOAT16 DIM 3 DISTANCE_METRIC IP M 5"
         ).split()
TAGS = "PREFIX 1 d: SCHEMA t TAG".split()


def names(node):
    return node.call("FT._LIST")


def definition(node, name):
    info = pairs(node.call("FT.INFO", name))
    return [info.get(part) for part in (
        "index_options", "index_definition", "attributes", "stopwords_list")]


def refuses(call, text, *command):
    with pytest.raises(redis.ResponseError, match=text):
        call(*command)


def has_search(node):
    """Check that all signs of search agree."""
    signs = {
        "search" in str(node.call("MODULE", "LIST")),
        "search" in str(node.call("HELLO")),
        "search" in str(node.info("modules")),
        "search_rows" in node.info(),
        bool(node.call("COMMAND LIST", "FILTERBY", "PATTERN", "ft.*")),
        bool(node.call("ACL", "CAT", "search")),
        bool(node.call("COMMAND DOCS", "ft.create")),
    }
    try:
        names(node)
        signs.add(True)
    except redis.ResponseError as error:
        assert str(error).startswith("unknown command 'FT._LIST', with args")
        assert "kula-ctl config set search yes" in str(error)
        signs.add(False)
    assert len(signs) == 1
    return signs.pop()


def set_search(node, value):
    assert node.ctl("config", "set", "search", value).returncode == 0


def without_bus(make_node, tmp_path):
    path = str(tmp_path / "s")
    node = make_node("--port", 0, "--unixsocket", path)
    node.client_options = {"unix_socket_path": path}
    return node


def test_a_new_node_has_search_and_keeps_its_indexes(make_node):
    node = make_node("--appendonly", "yes", "--loadmodule", "/redisearch.so")
    admin = AdminPort(node)
    assert has_search(node.start())
    node.call("FT.CREATE", "books", *BOOKS)
    node.call("FT.CREATE", "tags", *TAGS)
    node.call("HSET", "d:1", "t", "a")
    before = definition(node, "books")
    node.kill()
    assert definition(node.start(), "books") == before
    wait_for(lambda: admin.metrics()["kula_search_rows"] == 1)
    assert admin.metrics()["kula_search_indexes"] == 2

    node.call("CONFIG", "SET", "search", "no")
    assert not has_search(node)
    assert "kula_search_rows" not in admin.metrics()
    node.call("HSET", "d:2", "t", "a")
    node.call("CONFIG", "SET", "search", "auto")
    assert node.call("FT.SEARCH", "tags", "@t:{a}", "NOCONTENT") == [
        2, "d:1", "d:2"]


def test_a_new_node_without_a_bus_has_search(make_node, tmp_path):
    node = without_bus(make_node, tmp_path)
    assert has_search(node.start()) and has_search(node.restart())


@pytest.mark.ci
def test_the_guides_user_can_use_indexes(tmp_path):
    with production_ring(tmp_path) as ring:
        call = ring.start()[1].app().execute_command
        call("FT.CREATE", "tags", *TAGS)
        call("HSET", "d:1", "t", "a")
        assert call("FT._LIST") == ["tags"]
        assert pairs(call("FT.INFO", "tags"))["num_docs"] == 1
        assert call("FT.SEARCH", "tags", "*", "NOCONTENT") == [1, "d:1"]
        assert call("FT.DROPINDEX", "tags", "DD") and not call("DBSIZE")


FLUSHES = [
    [("FLUSHDB",)],
    [("FLUSHALL", "ASYNC")],
    [("MULTI",), ("SET", "a", 1), ("FLUSHDB",), ("EXEC",)],
    [("EVAL", "redis.call('SET', KEYS[1], 1) redis.call('FLUSHALL')", 1, "a")],
    [("SELECT", 1), ("FLUSHALL",)],
]


def check_flushes(nodes):
    for turn, commands in enumerate(FLUSHES):
        nodes[turn % len(nodes)].call("FT.CREATE", "tags", *TAGS)
        client = nodes[(turn + 1) % len(nodes)].client()
        for command in ("SELECT", 1), ("FLUSHDB",), ("SELECT", 0):
            client.execute_command(*command)
        assert all(names(node) == ["tags"] for node in nodes)
        for command in commands:
            client.execute_command(*command)
        assert all(names(node) == [] for node in nodes), commands


def test_a_flush_drops_the_indexes_of_a_ring(common_ring):
    check_flushes(common_ring)


def test_only_a_change_is_written(start_node):
    node = start_node()
    file = node.dir / "kula.catalog"
    node.call("FLUSHALL")
    assert not file.exists()
    check_flushes([node])
    before = file.read_bytes()
    node.call("FLUSHALL")
    refuses(node.call, "Unknown index name", "FT.DROPINDEX", "tags")
    assert file.read_bytes() == before
    node.call("FT.CREATE", "tags", *TAGS)
    before = file.read_bytes()
    refuses(node.call, "^Index already exists$", "FT.CREATE", "tags", *BOOKS)
    refuses(node.call, "1 to 1024 bytes", "FT.CREATE", "", *TAGS)
    refuses(node.call, "1 to 1024 bytes", "FT.CREATE", "n" * 1025, *TAGS)
    other = node.client(db=1).execute_command
    refuses(other, "db != 0", "FT.CREATE", "more", *TAGS)
    assert other("FT._LIST") == [] and file.read_bytes() == before


def create_all(node, rows):
    pipeline = node.client().pipeline(transaction=False)
    for row in rows:
        pipeline.execute_command("FT.CREATE", *row)
    pipeline.execute()


@pytest.mark.ci
def test_limits_spare_the_last_name_of_a_definition(start_node):
    node = start_node()
    temporary = "TEMPORARY", 9
    create_all(node, [("only", *temporary, *TAGS)] + [
        (f"s{i}", "SCHEMA", f"f{i}", "TAG") for i in range(255)])
    node.call("FT.CREATE", "the 257th", *BOOKS)
    same = "SCHEMA", "f0", "TAG"
    create_all(node, [(name, *temporary, *same) for name in ("older", "newer")]
               + [(f"n{i}", *same) for i in range(1024 - 259)])
    for dropped in "older", "newer":
        before = set(names(node))
        node.call("FT.CREATE", f"after {dropped}", *same)
        assert before - set(names(node)) == {dropped}
    refuses(node.call, "1024 indexes", "FT.CREATE", "more", *same)
    node.call("FT.CREATE", "heir", *TAGS)
    assert "only" not in names(node) and len(names(node)) == 1024


@pytest.mark.full
def test_dropped_names_leave_a_bounded_catalog(start_node):
    node = start_node()
    node.call("ACL", "SETUSER", "ann", "on")
    node.call("FT.CREATE", "books", *BOOKS)
    sizes = []
    for start, end in (0, 5200), (5200, 6000):
        create_all(node, [(f"{i:04}", "TEMPORARY", 9, *TAGS)
                          for i in range(start, end)])
        sizes.append((node.dir / "kula.catalog").stat().st_size)
    assert sizes[0] == sizes[1]
    assert "books" in names(node.restart())
    assert "ann" in node.call("ACL", "USERS")


def test_users_need_whole_prefixes(start_node):
    node = start_node()
    node.call("FT.CREATE", "two", "PREFIX", 2, "d:x", "[e]", *TAGS[3:])

    def as_user(*rules):
        node.call("ACL", "SETUSER", "ann", "reset", "on", ">p", *rules)
        return node.client(username="ann", password="p").execute_command

    for keys in ("%R~*", r"%R~d:x* ~\[*", r"~d* %R~\[e\]*"):
        call = as_user("+@search", *keys.split())
        assert call("FT.SEARCH", "two", "*") == [0]
    for rules in ("~d:*", "~d:* ~[e]*", r"~d:x ~\[*", r"~d:xy* ~\[*", "%W~*",
                  r"~d:x\* ~\[*", r"~d?* ~\[*", r"~d* (+@search ~\[*)",
                  "(+get ~*)", "~* db=1", "~* -@search"):
        call = as_user("+@search", *rules.split())
        refuses(call, "permissions", "FT.SEARCH", "two", "*")
        refuses(call, "permissions", "FT.INFO", "two")
        refuses(call, "permissions", "FT.CREATE", "all", *TAGS[3:])
    refuses(as_user("+@all", "%R~*"), "permissions", "FT.DROPINDEX", "two")
    assert pairs(node.call("ACL", "LOG", 1)[0])["object"] == "two"
    refuses(as_user("+@all", "-@admin", "~*"), "permissions", "FT._LIST")
    assert as_user("(+@search ~*)", "-ft.aggregate")("FT.DROPINDEX", "two")


def test_a_backup_has_the_indexes(start_node, tmp_path):
    node, other = start_node(), start_node("--search", "no")
    node.call("FT.CREATE", "books", "TEMPORARY", 5, *BOOKS)
    node.call("FT.CREATE", "a b\n", *TAGS)
    node.call("HSET", "d:1", "t", "a")
    assert node.ctl("backup", tmp_path / "b").returncode == 0

    result = other.ctl("restore", tmp_path / "b")
    assert result.returncode == 1 and "search is off" in result.stderr
    assert "restored, but without 2 of its search indexes" in result.stderr
    other.call("CONFIG", "SET", "search", "yes")
    result = other.ctl("import", tmp_path / "b/backup.rdb", "--yes")
    assert result.stderr.count("left out the file's search indexes") == 1
    assert result.returncode == 1 and names(other) == []

    other.call("FLUSHALL")
    result = other.ctl("restore", tmp_path / "b")
    assert result.returncode == 0 and "index" not in result.stderr
    assert definition(other, "books") == definition(node, "books")
    assert other.call("FT.SEARCH", "a b\n", "*", "NOCONTENT") == [1, "d:1"]
    for method in "auto", "scan":
        result = node.ctl("export", tmp_path / "e.rdb", "--method", method)
        assert result.returncode == 1
        assert "search indexes are left out" in result.stderr
        assert "--skip-indexes" in result.stderr
        result = node.ctl("export", tmp_path / "e.rdb", "--method", method,
                          "--skip-indexes")
        assert (result.returncode, result.stderr) == (0, "")
    for source in tmp_path / "b/backup.rdb", f"{node.host}:{node.port}":
        other.call("FLUSHALL")
        result = other.ctl("import", source, "--skip-indexes")
        assert result.returncode == 0 and "index" not in result.stderr
        assert other.call("EXISTS", "d:1") and names(other) == []


def test_indexes_of_an_rdb_file_are_reported(start_node, make_node):
    digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
    module = 0
    for letter in "ft_index0":
        module = module << 6 | digits.index(letter)
    aux = b"\xf7\x81" + (module << 10).to_bytes(8, "big") + b"\2\1\2\1\0"
    node = make_node()
    file = node.dir / "dump.rdb"
    file.write_bytes(
        b"REDIS0011" + aux + b"\0\1k\1v" + aux + b"\xff" + bytes(8))
    result = start_node().ctl("import", file)
    assert result.returncode == 1 and "NAME:index:hash" in result.stderr
    assert node.start().call("GET", "k") == "v"
    assert node.log().count("NAME:index:hash") == 1
    file.write_bytes(b"REDIS0011" + aux[:-2] + b"\0\0\xff" + bytes(8))
    result = node.ctl("import", file, "--yes")  # it has a count of 0
    assert result.returncode == 0 and "index" not in result.stderr


@pytest.mark.ci
def test_an_import_follows_the_indexes(start_node, follow):  # noqa: F811
    source, node = start_node(), start_node()
    source.url = f"redis://127.0.0.1:{source.port}"
    for name in "dropped", "changed", "own":
        source.call("FT.CREATE", name, *TAGS)
    node.call("FT.CREATE", "own", *BOOKS)
    follower = follow(node, source, "--yes")
    assert names(node) == ["changed", "dropped", "own"]
    for name in names(source):
        source.call("FT.DROPINDEX", name)
    for name in "changed", "new":
        source.call("FT.CREATE", name, *BOOKS)
    assert follower.cut_over()["other_problems"] == 0
    assert names(node) == ["changed", "new", "own"]
    for name in names(node):
        assert definition(node, name) == definition(source, "new")


def as_lua(reply):
    if isinstance(reply, list):
        return "{" + ",".join(map(as_lua, reply)) + "}"
    return f"{{ok='{reply}'}}" if isinstance(reply, str) else str(reply)


@contextlib.contextmanager
def with_indexes(server, infos):
    """Relay to a Redis without search, with scripts for the FT commands."""

    def substitute(words):
        if not words[0].startswith(b"FT."):
            return words
        reply = infos[words[1].decode()] if words[1:] else list(infos)
        if words[0] == b"FT.SYNDUMP":
            reply = ["car", ["group"]] if words[1] == b"redis" else []
        return [b"EVAL", f"return {as_lua(reply)}".encode(), b"0"]

    class Relay(socketserver.StreamRequestHandler):
        def answer(self, upstream):
            with contextlib.suppress(OSError):
                while chunk := upstream.recv(65536):
                    self.wfile.write(chunk)

        def word(self):
            return self.rfile.read(int(self.rfile.readline()[1:]) + 2)[:-2]

        def handle(self):
            with socket.create_connection(("127.0.0.1", server.port)) as out:
                threading.Thread(target=self.answer, args=[out],
                                 daemon=True).start()
                while line := self.rfile.readline():
                    words = substitute(
                        [self.word() for _ in range(int(line[1:]))])
                    out.sendall(b"*%d\r\n" % len(words) + b"".join(
                        b"$%d\r\n%s\r\n" % (len(w), w) for w in words))
                out.shutdown(socket.SHUT_RDWR)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay) as relay:
        threading.Thread(target=relay.serve_forever, args=[0.02]).start()
        try:
            yield relay.server_address[1]
        finally:
            relay.shutdown()


def info_of(definition, *fields):
    return ["index_name", "i", "index_definition",
            ["key_type", "HASH", "prefixes", ["d:"], *definition],
            "attributes",
            [["identifier", f"f{i}", "attribute", f"f{i}", *field]
             for i, field in enumerate(fields)]]


def test_indexes_of_redis_and_valkey_are_imported(start_redis, start_node):
    """The replies are written from the references of those modules."""
    infos = {
        "redis": info_of(
            ["default_score", "1", "score_field", "__score"],
            "type TAG SEPARATOR , CASESENSITIVE".split(),
            "type TEXT WEIGHT 1 NOSTEM".split(),
            ["type", "VECTOR", "algorithm", "HNSW", "data_type", "FLOAT32",
             "dim", 4, "distance_metric", "L2", "M", 8, "ef_runtime", 10]),
        "valkey": info_of(
            ["default_score", "1", "score_field", ""],
            "type TAG SEPARATOR , CASESENSITIVE 1 size 0 SORTABLE 0".split(),
            "type TEXT WITH_SUFFIX_TRIE 0 NO_STEM 1 WEIGHT 1".split(),
            ["type", "VECTOR", "index", [
                "capacity", 9, "dimensions", 4, "distance_metric", "L2",
                "data_type", "FLOAT32",
                "algorithm", ["name", "HNSW", "m", 8]]]),
        "filtered": info_of(["filter", "@f0>1"], ["type", "NUMERIC"]),
        "german": info_of(["default_language", "german"], ["type", "TEXT"]),
    }
    node = start_node()
    node.call(*"FT.CREATE expected PREFIX 1 d: SCHEMA f0 TAG CASESENSITIVE"
              " f1 TEXT NOSTEM f2 VECTOR HNSW 8 TYPE FLOAT32 DIM 4"
              " DISTANCE_METRIC L2 M 8".split())
    with with_indexes(start_redis(), infos) as port:
        result = node.ctl("import", f"redis://127.0.0.1:{port}",
                          "--method", "scan")
    assert result.returncode == 1 and "Skipped: 3;" in result.stdout
    assert "synonyms of the search index redis" in result.stderr
    assert result.stderr.count("no aliases or PHONETIC") == 1
    assert result.stderr.count("skipped the search index") == 2
    assert names(node) == ["expected", "redis", "valkey"]
    for name in "redis", "valkey":
        assert definition(node, name) == definition(node, "expected")
