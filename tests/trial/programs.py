"""Install and run the steady programs of redis-compat/apps."""

import contextlib
import os
import shutil
import signal
import subprocess
import time
from pathlib import Path

from harness import run, wait_for
from ports import free_port
from test_applications import APPS, INTERPRETERS, STEADY, is_installed

# The command, and its source: npm, conda-forge or a Debian package.
PROGRAMS = {
    **STEADY,
    "django": ("steady_django.py", "python3-django-redis"),
    "laravel": ("laravel.php steady", "php-laravel-framework"),
    "cacheops": ("steady_cacheops.py", "python3-django-cacheops"),
    "bottleneck": ("steady-bottleneck.js", "npm"),
    "seaweedfs": ("steady_seaweedfs.py", "conda-forge"),
    "channels": ("steady_channels.py", "python3-channels-redis"),
    "messenger": ("steady-messenger.php", "php-symfony-redis-messenger"),
    "chi": ("steady-chi.pl", "libchi-driver-redis-perl")}
# Programs with several callers, each of which pauses.
CALLERS = {"bottleneck": 8}


def search_path(tools):
    return f"{os.environ['PATH']}:{tools}/conda/bin"


def install(name, tools):
    """Install a program into the folder `tools`. Return the problem, if any."""
    source = PROGRAMS[name][1]
    if source == "npm":
        command = [APPS / "npm-install", tools / "npm"]
    elif source != "conda-forge":
        return None if is_installed(source) else \
            f"needs {source}: run deps/install --group peer,full"
    elif shutil.which("weed", path=search_path(tools)):
        return None
    elif shutil.which("micromamba"):
        command = ["micromamba", "create", "-qyp", tools / "conda",
                   "--override-channels", "-c", "conda-forge", "seaweedfs=4.18"]
    else:
        return "needs weed or micromamba in PATH"
    done = run(*command, timeout=900)
    return f"cannot be installed: {done.stderr}" if done.returncode else None


class Program:
    """A running program. `call` sends a command to its server."""

    def __init__(self, name, pause_ms, port, call, folder, tools):
        file, *arguments = PROGRAMS[name][0].split()
        self.name, self.key, self.call = name, f"runs:{name}", call
        self.log = folder.with_suffix(".log")
        folder.mkdir()
        pause_ms *= CALLERS.get(name, 1)
        environment = {
            **os.environ, "PATH": search_path(tools),
            "NODE_PATH": f"{tools}/npm/node_modules",
            "PORTS": " ".join(str(free_port()) for _ in range(3)),
            "REDIS_URLS": f"redis://127.0.0.1:{port}/0"}
        interpreter = {**INTERPRETERS, ".pl": "perl"}[Path(file).suffix]
        with self.log.open("w") as log:
            self.process = subprocess.Popen(
                [interpreter, APPS / file, *arguments, str(pause_ms)],
                cwd=folder, env=environment, stdin=subprocess.DEVNULL,
                stdout=log, stderr=log, start_new_session=True)

    def _exit_message(self):
        return (f"{self.name} exited with {self.process.returncode}; "
                f"{self.log.name} ends:\n"
                + self.log.read_text(errors="replace")[-600:])

    def count(self):
        assert self.process.poll() is None, self._exit_message()
        return self.call("HLEN", self.key)

    def advance(self, operations=3):
        """Wait for more operations. Only a lack of progress times out."""
        done = self.count()
        goal = done + operations
        while done < goal:
            wait_for(lambda: time.sleep(0.3) or self.count() > done,
                     f"{self.name} to make progress")
            done = self.count()

    def results(self):
        return {int(number): int(result) for number, result in
                self.call("HGETALL", self.key).items()}

    def finish(self):
        """Let the program check itself, and return its results."""
        self.call("SET", "stop", 1)
        wait_for(lambda: self.process.poll() is not None, f"{self.name} to end")
        assert self.process.returncode == 0, self._exit_message()
        results = self.results()
        assert f"{self.key} {len(results)}\n".encode() in \
            self.log.read_bytes(), f"only {len(results)} results are stored"
        return results

    def close(self):
        if self.process:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()
            self.process = None
