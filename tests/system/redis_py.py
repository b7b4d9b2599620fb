"""Hide the differences between redis-py 4.3 (Debian 12) and 6.1 (13)."""

import redis

# Options for a client that sends only what the test says, once. Later versions
# name themselves on connecting, and retry, which would hide a lost connection.
PLAIN = {"retry": None}
if redis.VERSION >= (5,):
    PLAIN.update(lib_name=None, lib_version=None)
CODES = "OOM ASK TRYAGAIN MOVED CLUSTERDOWN CROSSSLOT MASTERDOWN".split()


def keep_error_codes():
    """Later versions cut CODES from an error's text, where tests seek them."""
    if redis.VERSION < (5,):
        return
    parser = redis._parsers.BaseParser
    parse = parser.parse_error.__func__

    def parse_error(cls, reply):
        error = parse(cls, reply)
        if reply.split(" ")[0] in CODES:
            error.args = (reply,)
        return error

    parser.parse_error = classmethod(parse_error)


def error_counts(server):
    """Return INFO errorstats with numbers. 4.3 leaves `count=N` unparsed."""
    return {name: value["count"] if isinstance(value, dict)
            else int(value.removeprefix("count="))
            for name, value in server.info("errorstats").items()}
