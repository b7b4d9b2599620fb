"""Help, spellings and error messages of kula-ctl and kula-server."""

import gzip
import os
import re
import shlex

import pytest

from harness import CTL, SERVER, TOP, run
from ports import free_port
from redis_peer import FIXTURES

pytestmark = pytest.mark.sanitize
VERBS = re.findall(r'X\("([\w-]+)", \w+, ', (TOP / "src/ctl/ctl.h").read_text())


def refusal(*command, code=2, **options):
    result = run(*command, **options)
    assert result.returncode == code, result.stdout + result.stderr
    return result.stderr


def test_overview_has_all_verbs_in_groups():
    result = run(CTL, "-h")
    assert result.returncode == 0 and result.stdout in refusal(CTL)
    groups = re.findall(r"^[A-Z].*:\n((?:  [a-z].*\n)+)", result.stdout, re.M)
    lines = "".join(groups).splitlines()
    assert sorted(line.split()[0] for line in lines) == sorted(VERBS)
    assert max(group.count("\n") for group in groups) <= 10
    assert all(line.endswith(".") and len(line) <= 80 for line in lines)
    for topic, word in ("options", "--cacert"), ("environment", "KULA_URL"):
        text = run(CTL, "help", topic).stdout
        assert word in text and "\\" not in text


@pytest.mark.ci
def test_each_verb_explains_its_options_and_has_valid_examples(tmp_path):
    nobody = f"127.0.0.1:{free_port()}"
    for verb in VERBS:
        text = run(CTL, "help", verb).stdout
        assert "\\" not in text
        for form in re.split("^kula-ctl ", text, flags=re.M)[1:]:
            syntax = form.split("\n\n")[0]
            for option in re.findall(r"--[\w-]+", syntax):
                assert re.search(rf"^    {option}\b.*\n        \w", form, re.M)
            assert re.search(rf"^    \$ kula-ctl .*{verb}", form, re.M), verb
        for example in re.findall(r"^    \$ kula-ctl ([^|&\n]*)", text, re.M):
            if verb in ("init", "join", "adduser", "rekey"):
                continue  # test_ring_setup.py runs these in their order
            example = re.sub(r"10\.0\.0\.\d+(:\d+)?", nobody, example)
            words = shlex.split(example.replace(" /", " "))
            if verb != "demo":
                result = run(CTL, "-h", nobody, *words, "--wait=0",
                             cwd=tmp_path)
                assert result.returncode in (0, 3, 6), example + result.stderr


def test_dry_run_is_taken_where_the_manual_has_it(tmp_path):
    nobody = f"127.0.0.1:{free_port()}"
    for verb in VERBS:
        forms = re.findall(r"^kula-ctl .*(?:\n        .*)*",
                           run(CTL, "help", verb).stdout, re.M)
        result = run(CTL, "-h", nobody, verb, "--dry-run", cwd=tmp_path)
        assert ("has no --dry-run" in result.stderr) != (
            "--dry-run" in "".join(forms)), verb


def test_mistakes_get_advice():
    for words, advice in {
            "stauts": "did you mean 'status'?",
            "help improt": "did you mean 'import'?",
            "add-node": "start kula-server with ring-seeds",
            "localhost:6379 status": "must follow -h",
            "leave 1 --dryrun": "did you mean '--dry-run'?",
            "status -json": "did you mean '--json'?",
            "status --pasword=hush": "did you mean '--password'?",
            "status -ahush": "a space between -a and the password",
            "status -h app:hush@localhost": "-h takes HOST",
            "status --wait=soon": "--wait takes seconds",
            "config": "\n   or: kula-ctl config set NAME",
            "import a.rdb b.rdb": "'kula-ctl help import'"}.items():
        message = refusal(CTL, *words.split())
        assert advice in message and "hush" not in message
    # This is also what a script runs if its host variable is empty.
    result = run(CTL, "ready", "-h")
    assert result.returncode == 2 and "$ kula-ctl ready" in result.stdout


def test_another_port_of_the_node_is_named(start_node):
    ports = {"sentinel-port": free_port(), "admin-port": free_port()}
    start_node(*(f"--{name}={port}" for name, port in ports.items()))
    for name, port in ports.items():
        assert f"not its {name}" in refusal(CTL, "-p", port, "status", code=3)


def test_usual_spellings(start_node, start_redis, tmp_path):
    node, source = start_node("--requirepass=a=b c"), start_redis()
    address = f"127.0.0.1:{node.port}"
    for words in (["-h", address], ["-h", f"redis://{address}"],
                  ["-u", address], [f"-p{node.port}"], [f"-p={node.port}"],
                  [f"--host={address}", "--username", "default"]):
        result = run(CTL, *words, "--password", "a=b c", "--", "version")
        assert result.returncode == 0, result.stdout + result.stderr
    assert run(CTL, "-v").stdout == run(CTL, "--version").stdout
    source.call("SET", "key", "value")
    node.ctl_options = ["-a", "a=b c"]
    other = f"127.0.0.1:{source.port}"
    assert "Imported 1 key" in node.ctl("import", other, "-y").stdout
    assert "EQUAL" in node.ctl("compare", other).stdout
    (tmp_path / other).write_bytes((FIXTURES / "redis-7.0.15.rdb").read_bytes())
    result = run(CTL, "import", other, "--dry-run", "--json", cwd=tmp_path)
    assert '"method":"file"' in result.stdout


def test_import_says_what_a_file_is(tmp_path):
    rdb = (FIXTURES / "redis-7.0.15.rdb").read_bytes()
    command = b"*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n"
    for name, data, advice in (
            ("dump.rdb.gz", gzip.compress(rdb), "zcat"),
            ("incr", command, "an append-only file"),
            ("mixed.aof", rdb + command, "an append-only file"),
            ("manifest", b"file a.rdb seq 1 type b\n", "manifest")):
        (tmp_path / name).write_bytes(data)
        assert advice in refusal(CTL, "import", tmp_path / name, "--dry-run",
                                 code=7)
    assert "Name the RDB file" in refusal(CTL, "import", tmp_path, "--dry-run",
                                          code=6)


@pytest.mark.full
def test_a_word_that_fits_two_nodes_is_refused(make_ring):
    ring = make_ring(3)
    for index, node in enumerate(ring):
        node.options += ["--node-name", index]
    ring.start()
    for index, node in enumerate(ring):
        result = ring[0].ctl("safe-to-stop", index)
        assert f":{node.port}" in result.stdout or (
            result.returncode == 2 and f":{node.port}, id" in result.stderr)
    assert f":{ring[0].port})" in ring[1].ctl("safe-to-stop", 0).stdout


@pytest.mark.ci
def test_server_arguments(tmp_path):
    def check(words, code=2):
        return refusal(SERVER, *words.split(), "--check-config", code=code,
                       cwd=tmp_path)

    check("--port=7000 --save= --ring-seeds=127.0.0.1:1,127.0.0.1:2", code=0)
    for words, advice in {
            "--prot=7000": "did you mean 'port'?",
            "--port=70000": "between 0 and 65535",
            "-p 7000": "as in --port 7000",
            "-port 7000": "write --port",
            "requirepass hush": "write --requirepass",
            "--requirepas hush": "did you mean 'requirepass'?",
            "--requirepas=hush": "did you mean 'requirepass'?",
            "--config kula.conf": "name a file without an option"}.items():
        message = check(words)
        assert advice in message and "hush" not in message


def test_an_unwritable_directory_is_named_with_the_user(tmp_path):
    user = os.geteuid() or 10001
    folder = tmp_path / "data"
    folder.mkdir(0o555)
    # That user may be unable to reach the program by its path.
    with SERVER.open() as program:
        message = refusal(
            f"/proc/self/fd/{program.fileno()}", "--appendonly", "yes",
            "--check-config", cwd=folder, user=user,
            pass_fds=[program.fileno()])
    assert f"user {user} cannot write {folder}/appendonlydir" in message


def test_entry_point_of_the_image(tmp_path):
    def start(*words):
        return run(TOP / "utils/container/kula-entrypoint", *words,
                   cwd=tmp_path,
                   env={"PATH": f"{SERVER.parent}:{os.environ['PATH']}"})

    (tmp_path / "settings").write_text("hz 20\n")
    expected = run(SERVER, "--check-config", cwd=tmp_path).stdout
    for first in [], ["kula-server"], ["redis-server"], ["settings"]:
        result = start(*first, "--appendonly", "yes", "--check-config")
        assert (result.returncode, result.stdout) == (0, expected)
    assert "can't be read" in start("missing.conf").stderr
    assert start("kula-ctl", "--version").stdout.startswith("kula-ctl ")


def test_program_names_of_the_image(tmp_path):
    recipe = (TOP / "utils/container/Dockerfile").read_text()
    links = re.search(r"^RUN (ln (.*\\\n)*.*)", recipe, re.M)[1]
    run("sh", "-c", links.replace("/usr/local/bin", str(tmp_path))
        .replace("/usr/bin/kula-server", str(SERVER)), check=True)
    for name, program in (("redis-server", "Kula"), ("valkey-server", "Kula"),
                          ("valkey-cli", "redis-cli")):
        assert run(TOP / "utils/container/kula-entrypoint", "/bin/sh", "-c",
                   f"{name} --version", env={"PATH": str(tmp_path)}
                   ).stdout.startswith(program)


def test_completion():
    def offers(*words):
        return run("bash", "-c", """
            . "$1"; COMP_WORDS=("${@:2}"); COMP_CWORD=$(($# - 2))
            _kula_ctl "$2"; echo "${COMPREPLY[@]}"
        """, "-", TOP / "utils/kula-ctl.bash-completion", CTL, *words
                   ).stdout.split()

    assert sorted(offers("")) == sorted(VERBS)
    assert offers("import", "--f") == ["--follow", "--force"]
    assert offers("status", "--no") == ["--no-host-check", "--nodes"]
    assert offers("-p", "1", "jobs", "") == ["throttle", "cancel"]
