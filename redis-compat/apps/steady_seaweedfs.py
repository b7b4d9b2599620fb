"""SeaweedFS's filer: write, move, list and delete files.

It needs `weed` in PATH, and three free ports in PORTS. SeaweedFS also uses the
ports 10000 higher. Its files go into the working directory.
"""

import http.client
import json
import os
import random
import subprocess
import time
from pathlib import Path
from urllib.parse import urlsplit

from common import url
from steady import repeat

MASTER, VOLUME, FILER = os.environ["PORTS"].split()
files: dict[str, bytes] = {}


def request(method: str, path: str, body: bytes | None = None) -> bytes:
    link = http.client.HTTPConnection("127.0.0.1", int(FILER))
    link.request(method, path, body, {"Accept": "application/json"})
    reply = link.getresponse()
    assert reply.status < 300, (method, path, reply.status, reply.read())
    return reply.read()


def change_files(number: int) -> object:
    dice = random.Random(number)
    folder = f"/home{dice.randrange(4)}/"
    path = f"{folder}file{dice.randrange(10)}"
    if files.pop(path, None):
        request("DELETE", path)
    else:
        files[path] = dice.randbytes(500)
        request("PUT", "/uploads/new", files[path])
        request("POST", f"{path}?mv.from=/uploads/new")
        assert request("GET", path) == files[path]
    listed = [entry["FullPath"] for entry in
              json.loads(request("GET", folder))["Entries"] or []]
    assert listed == sorted(f for f in files if f.startswith(folder)), listed
    return listed


def is_serving() -> bool:
    try:
        return bool(request("GET", "/"))
    except ConnectionError:
        return False


def main() -> None:
    store = urlsplit(url(1))
    Path("filer.toml").write_text(
        f'[redis2]\nenabled = true\naddress = "{store.netloc}"\n'
        f"database = {store.path[1:]}\n")
    weed = subprocess.Popen([
        "weed", "-logtostderr", "server", "-dir=.", "-ip=127.0.0.1",
        "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none",
        f"-master.port={MASTER}", f"-volume.port={VOLUME}", "-filer",
        f"-filer.port={FILER}", "-filer.localSocket=filer.sock",
        "-filer.saveToFilerLimit=1024", "-master.volumeSizeLimitMB=16"])
    try:
        while not is_serving():
            assert weed.poll() is None, "SeaweedFS has exited"
            time.sleep(0.2)
        repeat("seaweedfs", change_files)
    finally:
        weed.kill()


if __name__ == "__main__":
    main()
