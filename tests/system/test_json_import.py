"""The JSON documents of Redis 8.8, which are stored as CBOR."""

import json
import struct

import pytest

from test_migration import report

JSON_VERSION_4 = bytes.fromhex("45e25238df912c04")
VALID = {
    "a26161016162820203": {"a": 1, "b": [2, 3]},
    "85f4f5f680a0": [False, True, None, [], {}],
    "65225c0ac3bc": '"\\\n\u00fc',
    "831bffffffffffffffff3b7fffffffffffffff3903e7":
        [2 ** 64 - 1, -2 ** 63, -1000],
    "85f90001f9c400fa3e99999afb3ff199999999999af97e00":
        [2.0 ** -24, -4.0, 0.30000001192092896, 1.1, None],
    "82d84041ffd84841ff": [[255], [-1]],
    "82d84542feffd84d42feff": [[65534], [-2]],
    "82d8464400000080d84e4400000080": [[2 ** 31], [-2 ** 31]],
    "82d84748" + "ff" * 8 + "d84f48" + "ff" * 8: [[2 ** 64 - 1], [-1]],
    "83d85442003ed855449a99993eda000100004220c0": [[1.5], [0.3], [-2.5]],
    "82d856489a9999999999f13fd85640": [[1.1], []],
}
INVALID = ["", "0000", "1c", "6261", "61ff", "4100", "a10101", "f7", "d85500",
           "d85543000000", "d85750" + "00" * 16, "3b" + "ff" * 8,
           "9b" + "ff" * 8, "7b" + "ff" * 8, "81" * 200 + "00"]


def rdb_of(documents):
    """Each key is named by its CBOR, in hexadecimal."""
    def string(data):
        return struct.pack(">H", 0x4000 | len(data)) + data

    return b"REDIS0014" + b"".join(
        b"\x07" + string(text.encode()) + b"\x81" + JSON_VERSION_4 + b"\x05" +
        string(bytes.fromhex(text)) + b"\0"
        for text in documents) + b"\xff" + bytes(8)


@pytest.mark.sanitize
def test_documents_in_cbor(start_node, tmp_path):
    node, file = start_node(), tmp_path / "dump.rdb"
    file.write_bytes(rdb_of([*INVALID, *VALID]))
    skipped = report(node, "import", file, code=1)["skipped_keys"]
    assert {row["key"] for row in skipped} == set(INVALID)
    for key, document in VALID.items():
        assert repr(json.loads(node.call("JSON.GET", key))) == repr(document)
