"""The routes behind the views of content: relayed requests, shared links and sessions."""
import base64
import contextlib
import hashlib
import http.client
import json
import os
import socket
import struct
import urllib.parse

import pytest
from content import HTML, PASSWORD, SVG, ContentCluster, secured_content
from lib.etcd import b64
from lib.identity import ROLE_CLAIM, sasl, token
from lib.patience import administer
from lib.protocols import exchange
from lib.report import WATCHDOG, wait_until


def basic(user, password=PASSWORD):
    return "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()


def connect(cluster):
    return http.client.HTTPSConnection("127.0.0.1", cluster.node(1).admin_port,
                                       timeout=WATCHDOG, context=cluster.tls)


def post(cluster, login, path, body=b"", **headers):
    headers = {name.replace("_", "-"): value for name, value in headers.items()}
    with contextlib.closing(connect(cluster)) as connection:
        return exchange(connection, "POST", path, body,
                        headers | ({"Authorization": login} if login else {}))


def http_request(line, body=""):
    return (f"{line} HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n"
            f"Content-Length: {len(body)}\r\n\r\n{body}").encode()


def offset_commit():
    """Version 2, of offset 7 in partition 0."""
    def string(text):
        return struct.pack(">h", len(text)) + text
    request = (struct.pack(">hhi", 8, 2, 1) + string(b"") + string(b"billing")
               + struct.pack(">ihqi", -1, 0, -1, 1) + string(b"orders")
               + struct.pack(">iiqh", 1, 0, 7, 0))
    return struct.pack(">i", len(request)) + request


RELAYS = {  # by protocol: the route, a request, and whether the reply is a success
    "redis": ("/v1/redis", "same-user=1&requests=Q.TOPIC+READ+orders+0+0%0D%0A",
              lambda reply: SVG.encode() in reply),
    "s3": ("/v1/s3", http_request("GET /photos/private"),
           lambda reply: b"not for everybody" in reply),
    "etcd": ("/v1/etcd?keyspace=etcd",
             http_request("POST /v3/kv/range", json.dumps({"key": b64("/app/page")})),
             lambda reply: b64(SVG).encode() in reply),
    "kafka": ("/v1/kafka", offset_commit(), lambda reply: reply.endswith(b"\0\0")),
}


def served(cluster, login):
    return {protocol for protocol, (path, body, is_success) in RELAYS.items()
            if is_success(post(cluster, login, path, body).body)}


def session(cluster, login):
    return "Session " + json.loads(post(cluster, login, "/v1/session").body)["key"]


def shared(cluster, login, name, seconds=60):
    form = {"object": name, "host": f"127.0.0.1:{cluster.s3_port()}", "seconds": seconds}
    reply = post(cluster, login, "/v1/buckets/photos/share", urllib.parse.urlencode(form))
    assert reply.status == 200, reply.body
    return json.loads(reply.body)["target"]


def fetch(cluster, target, method="GET"):
    with contextlib.closing(cluster.s3_connection()) as connection:
        return exchange(connection, method, target, None, {})


def begin(cluster, login, path, length, persistence="keep-alive"):
    """A connection on which the node has judged the head of a POST, and that verdict's status."""
    plain = socket.socket()
    plain.settimeout(WATCHDOG)
    # With loopback's large segments, the kernel's buffers can grow to hold a whole unread reply.
    plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1200)
    plain.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 32 << 10)
    plain.connect(("127.0.0.1", cluster.node(1).admin_port))
    connection = cluster.tls.wrap_socket(plain, server_hostname="127.0.0.1")
    connection.sendall(f"POST {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: {login}\r\n"
                       f"Connection: {persistence}\r\n"
                       f"Content-Length: {length}\r\nExpect: 100-continue\r\n\r\n".encode())
    return connection, int(connection.recv(len("HTTP/1.1 100 Continue\r\n\r\n")).split()[1])


def finish(connection, body):
    """The reply, with its body unread."""
    connection.sendall(body)
    reply = http.client.HTTPResponse(connection)
    reply.begin()
    return reply


@pytest.mark.quick
def test_a_relayed_request_has_the_rights_and_audit_lines_of_its_user(tmp_path):
    with secured_content(tmp_path) as cluster:
        for user, wanted in (("admin", set(RELAYS)), ("partial", {"redis", "etcd"}),
                             ("viewer", set())):
            assert served(cluster, basic(user)) == wanted
            assert served(cluster, session(cluster, basic(user))) == wanted
        assert not served(cluster, None)
        administer(cluster, "user", "set", "open", "on", "nopass", "role=operator", "+@read", "~*")
        form = "same-user=1&requests=GET+a%0D%0ASET+a+b%0D%0A"
        assert post(cluster, basic("open"), "/v1/redis", form).body.startswith(b"$-1\r\n-NOPERM")
        for data in {"key": "private"}, {"key": "/app/page"}, {"topic": "orders"}:
            assert cluster.audited(event="data", user="admin", **data)
        assert not cluster.audited(event="data", user="viewer")
        assert len(cluster.audited(event="refused", user="viewer")) == 2 * len(RELAYS)

        reply = post(cluster, basic("admin"), "/v1/s3", http_request("GET /photos/web/page.html"))
        assert reply.body.endswith(HTML.encode())
        assert reply.headers["Content-Type"] == "application/octet-stream"
        assert reply.headers["Content-Disposition"] == "attachment"
        assert reply.headers["X-Content-Type-Options"] == "nosniff"
        assert "sandbox" in reply.headers["Content-Security-Policy"]


def test_a_relay_has_byte_limits_and_needs_a_listener(tmp_path):
    with ContentCluster(tmp_path, 1) as cluster:
        cluster.fill()
        cluster.must_s3("PUT", "/photos/large", bytes(5 << 20))
        assert served(cluster, None) == set(RELAYS)
        assert fetch(cluster, shared(cluster, None, "private")).status == 200
        assert post(cluster, None, "/v1/s3", http_request("GET /photos/large")).status == 413
        assert post(cluster, None, "/v1/s3", Content_Length=str((6 << 20) + 1)).status == 413
        assert post(cluster, None, "/v1/etcd?keyspace=other", b"x").status == 404
        assert post(cluster, None, "/v1/kafka").status == 400
        assert post(cluster, None, "/v1/kafka", b"\0\0\0\x09cut").status == 504


def test_a_client_without_a_login_does_not_become_a_listeners_anonymous_user(tmp_path):
    flags = [word for p in RELAYS for word in (f"--{p}-anonymous-user", "guest")]
    with ContentCluster(tmp_path, 1) as cluster:
        cluster.fill()
        cluster.secure()
        administer(cluster, "user", "set", "guest", "on", "nopass", "role=writer")
        administer(cluster, "user", "set", "default", "reset", "on", "nopass", "role=operator")
        cluster.flags += flags
        cluster.node(1).kill9()
        cluster.start()
        wait_until(lambda: fetch(cluster, "/photos/private").status == 200, "a guest is served")
        for login in None, basic("default", "any"), basic("viewer"):
            assert not served(cluster, login)

        administer(cluster, "user", "set", "open", "on", "nopass", "role=operator", "+@read", "~*")
        administer(cluster, "user", "set", "homed", "on", f">{PASSWORD}", "role=operator",
                   "home=photos")
        form = "same-user=1&requests=GET+a%0D%0ASET+a+b%0D%0A"
        assert post(cluster, basic("open"), "/v1/redis", form).status == 403
        assert b"+OK" not in post(cluster, basic("homed"), "/v1/redis", form).body
        for protocol in "etcd", "kafka", "s3":
            path, body, is_success = RELAYS[protocol]
            administer(cluster, "user", "set", "viewer", "on")
            connection, _ = begin(cluster, basic("viewer"), path, len(body))
            administer(cluster, "user", "set", "viewer", "off")
            with connection:
                assert not is_success(finish(connection, body).read())


def test_stalled_uploads_and_unread_replies_cost_only_their_user(tmp_path):
    with ContentCluster(tmp_path, 1) as cluster, contextlib.ExitStack() as held:
        cluster.fill()
        cluster.must_s3("PUT", "/photos/web/large", os.urandom(4_000_000))
        cluster.secure()

        def hold(user, length):
            connection, status = begin(cluster, basic(user), "/v1/s3", length)
            return held.enter_context(connection), status

        assert [hold("viewer", 6 << 20)[1] for _ in range(7)] == [100] * 6 + [503]
        assert served(cluster, basic("admin")) == set(RELAYS)
        body = http_request("GET /photos/web/large")
        replies = []
        while (reader := hold("partial", len(body)))[1] == 100 and len(replies) < 16:
            replies.append(finish(reader[0], body))
        assert 0 < sum(reply.status == 200 for reply in replies) < 16
        assert served(cluster, basic("admin")) == set(RELAYS)
        for reply in replies:
            reply.read()
        wait_until(lambda: post(cluster, basic("partial"), "/v1/s3", body).status == 200, "room")


def test_the_unread_replies_of_closing_connections_count_for_their_user(tmp_path):
    with ContentCluster(tmp_path, 1) as cluster, contextlib.ExitStack() as held:
        cluster.fill()
        cluster.must_s3("PUT", "/photos/web/large", os.urandom(4_000_000))
        cluster.secure()
        body = http_request("GET /photos/web/large")
        replies = []
        while len(replies) < 16:
            connection, status = begin(cluster, basic("partial"), "/v1/s3", len(body), "close")
            held.enter_context(connection)
            if status != 100:
                break
            replies.append(finish(connection, body))
        assert 0 < sum(reply.status == 200 for reply in replies) < 16
        assert served(cluster, basic("admin")) == set(RELAYS)


@pytest.mark.parametrize("user", ["viewer", "open"])
def test_one_user_cannot_take_all_connections(tmp_path, user):
    with secured_content(tmp_path) as cluster, contextlib.ExitStack() as held:
        administer(cluster, "user", "set", "open", "on", "nopass", "role=operator")

        def hold():
            connection = held.enter_context(contextlib.closing(connect(cluster)))
            login = {"Authorization": basic(user)}
            return exchange(connection, "GET", "/v1/addresses", None, login).status

        assert [hold() for _ in range(66)] == [200] * 64 + [503] * 2
        assert served(cluster, basic("admin")) == set(RELAYS)
        held.close()
        wait_until(lambda: is_alive(cluster, basic(user)), "room")


def test_connections_without_a_login_give_way(tmp_path):
    with ContentCluster(tmp_path, 1) as cluster, contextlib.ExitStack() as held:
        cluster.start()
        cluster.add_admin()
        login = {"Authorization": basic("admin")}
        oldest = held.enter_context(contextlib.closing(connect(cluster)))
        assert exchange(oldest, "GET", "/v1/nodes", None, login).status == 200
        for _ in range(300):
            held.enter_context(socket.create_connection(("127.0.0.1", cluster.node(1).admin_port)))
        with contextlib.closing(connect(cluster)) as probe:
            assert exchange(probe, "GET", "/healthz", None, {}).status == 200
        assert is_alive(cluster, basic("admin"))
        assert exchange(oldest, "GET", "/v1/nodes", None, login).status == 200


def test_a_token_with_roles_is_relayed_and_shares_no_longer_than_it_lasts(tmp_path):
    (tmp_path / "key").write_text(sasl.TOKEN_SECRET, encoding="ascii")
    flags = ["--jwt-key-file", f"{tmp_path}/key", *ROLE_CLAIM]
    with secured_content(tmp_path, flags=flags) as cluster:
        administer(cluster, "role", "set", "watch", "+admin.read")
        administer(cluster, "role", "set", "data", "+@read", "+select", "+q.topic", "~*",
                   "keyspace=*")
        for roles, wanted in (["watch"], set()), (["watch", "data"], set(RELAYS)):
            login = f"Bearer {token('ann', 600, access={'roles': roles})}"
            assert served(cluster, login) == served(cluster, session(cluster, login)) == wanted
            target = shared(cluster, login, "private", 86400)
            assert int(urllib.parse.parse_qs(target)["X-Amz-Expires"][0]) <= 600
            assert fetch(cluster, target).status == (200 if wanted else 403)


def test_a_link_serves_one_object_while_its_user_may_read_it(tmp_path):
    with secured_content(tmp_path) as cluster:
        target = shared(cluster, basic("partial"), "web/page.html")
        assert fetch(cluster, target).body == HTML.encode()
        assert cluster.audited(event="data", user="partial", key="web/page.html")
        assert "page.html" not in str(cluster.audited(event="admin"))
        for forged in (target.replace("page.html", "a.svg"), target.replace("attachment", "inline"),
                       shared(cluster, basic("partial"), "private")):
            assert fetch(cluster, forged).status == 403
        administer(cluster, "user", "set", "partial", "off")
        assert fetch(cluster, target).status == 403


def test_a_session_ends_by_logout_by_a_new_password_and_by_newer_sessions(tmp_path):
    with secured_content(tmp_path) as cluster:
        def works(login):
            return post(cluster, login, "/v1/session/end").status == 200

        first, second, others = (session(cluster, basic(u)) for u in ("viewer", "viewer", "admin"))
        assert post(cluster, first, "/v1/session").status == 400
        post(cluster, first, "/v1/session/end", f"key={first.split()[1]}")
        assert not works(first) and works(second)
        assert first.split()[1] not in str(cluster.audited())
        last = [session(cluster, basic("viewer")) for _ in range(32)][-1]
        assert not works(second) and works(last) and works(others)
        administer(cluster, "user", "set", "viewer", "resetpass", ">another-password")
        assert not works(last)
        stopped = session(cluster, basic("partial"))
        for state in "off", "on":
            administer(cluster, "user", "set", "partial", state)
            assert not works(stopped)


def is_alive(cluster, login):
    return post(cluster, login, "/v1/session/end").status == 200


def test_an_unused_session_ends_with_a_change_that_is_undone_and_with_its_key(tmp_path):
    key = tmp_path / "key"
    key.write_text(sasl.TOKEN_SECRET, encoding="ascii")
    with ContentCluster(tmp_path, 1, ["--jwt-key-file", str(key)]) as cluster:
        cluster.start()
        cluster.add_admin()
        create = ["set", "ann", "on", "#" + hashlib.sha256(PASSWORD.encode()).hexdigest()]
        administer(cluster, "user", *create)
        bystander = session(cluster, basic("admin"))
        for change in (["set", "ann", "off"], ["set", "ann", "resetpass", ">another-password"],
                       ["del", "ann"]):
            unused = [session(cluster, login) for login in (basic("ann"), f"Bearer {token('ann')}")]
            administer(cluster, "user", *change)
            administer(cluster, "user", *create[:2], "reset", *create[2:])
            assert not any(is_alive(cluster, login) for login in unused), change

        bearer = f"Bearer {token('ann')}"
        by_token = session(cluster, bearer)
        assert is_alive(cluster, by_token)
        key.write_text("another secret, which has enough bytes", encoding="ascii")
        wait_until(lambda: not is_alive(cluster, bearer), "the node has the new key", 0.2)
        assert not is_alive(cluster, by_token) and is_alive(cluster, bystander)


def test_the_session_of_a_certificate_needs_the_certificate(tmp_path):
    with ContentCluster(tmp_path, 1) as cluster:
        cluster.start()
        cluster.add_admin()
        administer(cluster, "user", "set", "ann", "on", f">{PASSWORD}")
        without, cluster.tls = cluster.tls, cluster.authority.context("ann")
        login = session(cluster, None)
        assert is_alive(cluster, login)
        cluster.tls = without
        assert not is_alive(cluster, login)


def test_under_a_foreign_name_a_page_needs_a_password(tmp_path):
    def status(login, **headers):
        usual = {"Host": "db.example", "Origin": "https://db.example", "X_Quorate": "page"}
        return post(cluster, login, "/v1/redis", "requests=PING%0D%0A", **usual | headers).status

    with ContentCluster(tmp_path, 1) as cluster:
        cluster.start()
        assert status(None) == status(basic("default")) == 403
        cluster.add_admin()
        assert status(None) == status(basic("default")) == 403
        admin = basic("admin")
        assert status(admin) == 200
        assert status(admin, Host="10.0.0.1:8379", X_Forwarded_Host="db.example") == 200
        assert status(admin, Host="10.0.0.1:8379", Sec_Fetch_Site="same-origin") == 200
        assert status(admin, Host="10.0.0.1:8379") == 403
        assert status(admin, Sec_Fetch_Site="same-site") == 403
        assert status(admin, Origin="https://other.example") == 403
        assert status(admin, X_Quorate="") == 403
