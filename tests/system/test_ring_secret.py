"""The same secret, saved by different editors, forms one ring."""


def test_bom_blanks_and_line_endings_are_ignored(make_ring):
    ring = make_ring(3, "--ring-secret-file", "secret")
    forms = [b"first half\nsecond half", b"first half \rsecond half\t\r\r",
             b"\xef\xbb\xbffirst half\r\nsecond half\r\n"]
    for node, form in zip(ring, forms):
        (node.dir / "secret").write_bytes(form)
    ring.start()
    ring[1].call("SET", "key", "value")
    assert ring[2].call("GET", "key") == "value"
