"""auth-fallback-user: logins with a password and no name."""

from harness import pairs
from production_ring import production_ring
from sentinels import Wire


def user_of(node, *login):
    """Return who that login makes the client, or the error's prefix."""
    wire = Wire(node.port)
    reply = wire.call(*login)
    if isinstance(reply, str) and reply.startswith("-"):
        return reply.split()[0]
    return wire.call("ACL", "WHOAMI")


def test_a_password_that_default_refuses_is_tried_as_the_users(start_node):
    node = start_node("--auth-fallback-user", "app")
    admin = Wire(node.port)
    admin.call("ACL", "SETUSER", "other", "on", ">third", "+@all")
    assert user_of(node, "AUTH", "mine") == "-ERR"
    admin.call("CONFIG", "SET", "requirepass", "both")
    node.client_options = {"password": "both"}
    assert user_of(node, "AUTH", "mine") == "-WRONGPASS"

    admin.call("ACL", "SETUSER", "app", "on", ">mine", ">both", "+acl|whoami")
    admin.call("ACL", "LOG", "RESET")
    assert user_of(node, "AUTH", "both") == "default"
    for login in "AUTH", "AUTH default", "HELLO 2 AUTH default":
        assert user_of(node, *login.split(), "mine") == "app"
    assert admin.call("ACL", "LOG") == []
    assert user_of(node, "AUTH", "third") == "-WRONGPASS"
    failure, = map(pairs, admin.call("ACL", "LOG"))
    assert (failure["count"], failure["username"]) == (1, "default")
    assert user_of(node, "AUTH", "other", "mine") == "-WRONGPASS"

    for rules in "off", "on nopass":
        admin.call("ACL", "SETUSER", "app", *rules.split())
        assert user_of(node, "AUTH", "mine") == "-WRONGPASS"
    admin.call("ACL", "SETUSER", "app", ">mine")
    admin.call("ACL", "SETUSER", "default", "off", "nopass")
    assert user_of(node, "AUTH", "mine") == "app"
    admin.call("ACL", "SETUSER", "default", "on")
    node.client_options = {}


def test_the_ring_of_init_takes_such_a_client_for_app(tmp_path):
    with production_ring(tmp_path, 1, {"io-threads": 1}) as ring:
        node, = ring.start()
        passwords = ring.files.passwords
        with node.client(password=passwords["app"]) as app:
            assert app.execute_command("ACL WHOAMI") == "app"
            app.execute_command("MODULE", "LIST")
        # redis_exporter sends these at each scrape.
        with node.client(username="metrics",
                         password=passwords["metrics"]) as metrics:
            metrics.execute_command("CLIENT", "SETNAME", "exporter")
            metrics.execute_command("LATENCY", "LATEST")
