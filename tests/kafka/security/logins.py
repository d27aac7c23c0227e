"""SASL exchanges and the end of logins, by the raw client. The cluster has TLS and two or more
nodes. A node slows an address down after 30 failed logins, so these cases cause fewer."""
import base64
import contextlib
import functools
import itertools
from concurrent.futures import ThreadPoolExecutor

from lib.kafka_wire import Closed, Error
from lib.patience import administer
from lib.report import Failed, expect, wait_until
from sasl import HASHES, MECHANISMS, PASSWORD, Refused, begin, is_served, log_in, scram, token

LONG_NAME = "n" * 255


def expect_refusal(cluster, what, attempt, text="SASL_AUTHENTICATION_FAILED", c=None):
    """attempt(connection) gets an error with the text, and the connection is closed."""
    with c or cluster.open() as connection:
        try:
            attempt(connection)
        except Refused as refusal:
            expect(text in str(refusal), f"{what}: {refusal}")
            with contextlib.suppress(Closed):
                raise Failed(f"{what}: then came {connection.receive_frame()}") from None
            return str(refusal)
    raise Failed(f"{what} is accepted")


def sending(mechanism, message):
    return lambda c: begin(c, mechanism)(message)


def visible_topics(c):
    return [topic.name for topic in c.call("Metadata", 9, topics=None).topics]


def before_users(cluster):
    """Leaves the cluster secured."""
    with cluster.open() as anonymous, cluster.open_as("anybody", "PLAIN", "anything") as named:
        expect(is_served(anonymous) and is_served(named), "a cluster without users refuses")
        expect_refusal(cluster, "SCRAM", lambda c: log_in(c, "SCRAM-SHA-256", "ann"), "no users")
        reply = anonymous.call("DescribeAcls", 3, resource_type_filter=1, pattern_type_filter=1,
                               operation=1, permission_type=1)
        expect(reply.error_code == Error.SECURITY_DISABLED, f"DescribeAcls: {reply}")
        cluster.create_topic("early")
        cluster.secure()
        expect(not is_served(anonymous) and not is_served(named), "a connection stays open")
    expect("early" not in cluster.quorate("user", "list"), "a topic has become a user")
    with cluster.open() as c:
        expect(c.call("ApiVersions", 3, client_software_name="test",
                      client_software_version="1").api_keys, "no ApiVersions before a login")
        expect(not is_served(c), "a client without a login is served while `default` is on")
    wait_until(lambda: "it sent Metadata without a login" in cluster.node(1).log(),
               "the log has no reason")
    expect_refusal(cluster, "a user without a password", lambda c: log_in(c, "PLAIN", "default"))


def each_mechanism(cluster):
    for user in "a=b,c", LONG_NAME:
        cluster.add_user(user, "allow=describe:topic:early")
        for mechanism in MECHANISMS:
            for version in 0, 1:
                with cluster.open(cluster.node(2)) as c:
                    log_in(c, mechanism, user, version=version)
                    expect(visible_topics(c) == ["early"], f"{mechanism}, handshake {version}")
    cluster.set_password("a=b,c", "pässwörd with blanks")
    for mechanism in "PLAIN", *HASHES:
        cluster.open_as("a=b,c", mechanism, "pässwörd with blanks").close()
    for mechanism in MECHANISMS:
        count = cluster.node(2).metric(f'kafka_logins_total{{mechanism="{mechanism}"}}')
        expect(count >= 4, f"the metric counts {count} logins by {mechanism}")


def optional_parts(cluster):
    cluster.add_user("opal")
    for attempt in (sending("PLAIN", f"opal\0opal\0{PASSWORD}"),
                    sending("OAUTHBEARER", f"n,a=opal,\1host=h\1auth=bearer {token('opal')}\1\1"),
                    lambda c: scram(begin(c, "SCRAM-SHA-256"), "sha256", "opal", PASSWORD,
                                    "y,a=opal,")):
        with cluster.open() as c:
            attempt(c)
            expect(is_served(c), "the login has no effect")


def wrong_credentials(cluster):
    cluster.add_user("wanda")
    for mechanism in "PLAIN", *HASHES:
        answers = {expect_refusal(cluster, f"{mechanism} as {user}", functools.partial(
            log_in, mechanism=mechanism, user=user, secret="wrong")) for user in ("wanda", "none")}
        expect(len(answers) == 1, f"the answer shows whether the user exists: {answers}")
    for text, secret in (("expired", token("wanda", -10)), ("does not exist", token("none")),
                         ("another key", token("wanda", secret="x" * 32))):
        expect_refusal(cluster, f"a token: {text}", functools.partial(
            log_in, mechanism="OAUTHBEARER", user="wanda", secret=secret), text)
    with cluster.open() as c, contextlib.suppress(Closed):
        raise Failed(f"a wrong bare frame gets {log_in(c, 'PLAIN', 'wanda', 'wrong', version=0)}")


def challenges(cluster):
    """Each tool gives its credentials another iteration count and another kind of salt."""
    def challenge(user):
        with cluster.open() as c:
            reply = begin(c, "SCRAM-SHA-256")(f"n,,n={user},r=abc").auth_bytes.decode()
        fields = dict(field.split("=", 1) for field in reply.split(","))
        return int(fields["i"]), base64.b64decode(fields["s"])

    def shape(user):
        iterations, salt = challenge(user)
        return iterations, len(salt), salt.isalnum()

    cluster.add_user("by-quorate")
    reply = cluster.call("AlterUserScramCredentials", 0, upsertions=[
        {"name": name, "mechanism": 1, "iterations": iterations, "salt": salt,
         "salted_password": bytes(32)}
        for name, iterations, salt in (("by-java", 4096, b"1f3kz0q8w7e5r2t9y6u4i1o0pa"),
                                       ("by-librdkafka", 10000, bytes(range(64))))])
    expect(not any(r.error_code for r in reply.results), f"{reply}")
    unmatched = {shape(user) for user in ("by-quorate", "by-java", "by-librdkafka")}
    expect(len(unmatched) == 3, f"the real challenges are {unmatched}")
    for number in range(1000):
        unmatched.discard(shape(f"missing{number}"))
        if not unmatched:
            break
    expect(not unmatched, f"only a user that exists gets a challenge like {unmatched}")
    expect(challenge("missing") == challenge("missing") != challenge("absent"),
           "the salt of a missing user changes, or does not depend on the name")


def malformed_exchanges(cluster):
    cluster.add_user("mal")
    for mechanism, message in (
            ("PLAIN", ""), ("PLAIN", "\0mal\0"), ("PLAIN", f"admin\0mal\0{PASSWORD}"),
            ("SCRAM-SHA-256", "p=tls-unique,,n=mal,r=abc"), ("SCRAM-SHA-256", "n,,m=x,n=mal,r=a"),
            ("SCRAM-SHA-512", "n,a=admin,n=mal,r=abc"), ("OAUTHBEARER", "n,,\1\1"),
            ("OAUTHBEARER", f"n,a=admin,\1auth=Bearer {token('mal')}\1\1")):
        expect_refusal(cluster, f"{mechanism} {message!r}", sending(mechanism, message))
    expect_refusal(cluster, "GSSAPI", lambda c: begin(c, "GSSAPI"), "UNSUPPORTED_SASL_MECHANISM")
    expect_refusal(cluster, "two handshakes", lambda c: [begin(c, "PLAIN"), begin(c, "PLAIN")],
                   "ILLEGAL_SASL_STATE")
    with cluster.open() as c:
        reply = c.call("SaslAuthenticate", 1, auth_bytes=f"\0mal\0{PASSWORD}")
        expect(reply.error_code == Error.ILLEGAL_SASL_STATE and not is_served(c), f"{reply}")
    with cluster.open() as c:
        begin(c, "SCRAM-SHA-256")("n,,n=admin,r=abc")
        expect(not is_served(c), "half of a SCRAM exchange is a login")
    with cluster.open() as c, contextlib.suppress(OSError):
        raise Failed(f"a large request gets {sending('PLAIN', 'x' * 40000)(c)}")


def requests_behind_a_login(cluster):
    """The client does not wait for the result of its login."""
    cluster.add_user("hasty")
    for password in "wrong", PASSWORD:
        with cluster.open() as c:
            c.send("SaslHandshake", 1, mechanism="PLAIN")
            c.send("SaslAuthenticate", 1, auth_bytes=f"\0hasty\0{password}")
            c.send("Metadata", 9, topics=[])
            errors = [c.receive().error_code, c.receive().error_code]
            try:
                is_answered = bool(c.receive().brokers)
            except Closed:
                is_answered = False
            expect(is_answered == (password == PASSWORD) == (errors == [0, 0]),
                   f"with {password}: errors {errors}, answered: {is_answered}")


def certificates(cluster):
    cluster.set_user("carl", "on", "allow=describe:topic:early")
    cluster.set_user("alias", "on", "cert=device", "allow=describe:topic:early")
    cluster.set_user("blind", "on")
    for name in "carl", "device":
        with cluster.open(certificate=name) as c:
            expect(visible_topics(c) == ["early"], f"the certificate {name} has no rights")
    with cluster.open_as("blind", certificate="carl") as c:
        expect(visible_topics(c) == [], "the certificate takes precedence over SASL")
    with cluster.open(certificate="stranger") as c:
        expect(not is_served(c), "the certificate of no user is served")
    expect_refusal(cluster, "a token without the user's certificate",
                   lambda c: log_in(c, "OAUTHBEARER", "alias"), "cert=")


def reauthentication(cluster):
    cluster.add_user("rene")

    def short_login():
        c = cluster.open(cluster.node(2))
        try:
            lifetime = log_in(c, "OAUTHBEARER", "rene", token("rene", 2)).session_lifetime_ms
        except Refused as refusal:  # a slow machine
            c.close()
            expect("expired" in str(refusal), str(refusal))
            return None
        expect(0 < lifetime <= 2000, f"a token of two seconds lasts {lifetime} ms")
        return c

    with wait_until(short_login, "a login") as renewed, wait_until(short_login, "a login") as left:
        log_in(renewed, "OAUTHBEARER", "rene")
        wait_until(lambda: not is_served(left), "an expired token ends its login", 0.1)
        wait_until(lambda: "after its token expired" in cluster.node(2).log(),
                   "the log has no reason")
        expect(is_served(renewed), "the new token has not replaced the old one")
    for mechanism in MECHANISMS[:-1]:
        with cluster.open_as("rene", mechanism) as c:
            expect(log_in(c, mechanism, "rene").session_lifetime_ms == 0 and is_served(c),
                   f"a second login by {mechanism}")
    expect_refusal(cluster, "a change of user", lambda c: log_in(c, "OAUTHBEARER", "admin"),
                   "cannot change its user", cluster.open_as("rene"))
    expect_refusal(cluster, "a wrong second login", lambda c: log_in(c, "PLAIN", "rene", "wrong"),
                   c=cluster.open_as("rene"))


def revocation(cluster):
    """The connections are at another node than the one that takes the command."""
    everything = {*MECHANISMS, "certificate"}
    changes = [(["set", "{}", "off"], everything), (["del", "{}"], everything),
               (["set", "{}", "from=192.0.2.0/24"], everything),
               (["set", "{}", "cert=another"], everything),
               (["set", "{}", "resetpass", ">new-password"], {"PLAIN", *HASHES}),
               (["set", "{}", "noscram=sha-512"], {"SCRAM-SHA-512"}),
               (["set", "{}", ">second-password", "allow=read:topic:x"], set())]
    for number, (words, ended) in enumerate(changes):
        user, at = f"leaver{number}", cluster.node(2)
        cluster.add_user(user)
        with contextlib.ExitStack() as stack:
            connections = {m: stack.enter_context(cluster.open_as(user, m, at=at))
                           for m in MECHANISMS}
            connections["certificate"] = stack.enter_context(cluster.open(at, user))
            expect(all(map(is_served, connections.values())), f"{user} is not served")
            administer(cluster, "user", *(word.format(user) for word in words))
            for name in ended:  # without a request of its own
                with contextlib.suppress(Closed):
                    raise Failed(f"{name} receives {connections[name].receive_frame()}")
            lost = {name for name in everything - ended if not is_served(connections[name])}
            expect(not lost, f"`user {' '.join(words)}` also ends the logins by {lost}")


def revocation_during_an_exchange(cluster):
    def attempt(c, user, rules):
        step = begin(c, "SCRAM-SHA-256")

        def revoking_step(message):
            if message.startswith("c="):
                cluster.set_user(user, *rules)
            return step(message)

        scram(revoking_step, "sha256", user, PASSWORD)

    for number, rules in enumerate((["resetpass", ">new-password"], ["noscram=sha-256"], ["off"])):
        cluster.add_user(f"late{number}")
        expect_refusal(cluster, f"a proof after {rules}",
                       functools.partial(attempt, user=f"late{number}", rules=rules))


def auth_required(cluster):
    """The Kafka port is no way around an etcd keyspace's auth=required. Leaves `quorate`
    commands without their rights."""
    cluster.make_keyspace("vault", "model=etcd", "auth=required")
    for user in "default", "vault":
        expect_refusal(cluster, f"{user} without a password",
                       functools.partial(log_in, mechanism="PLAIN", user=user))
    with cluster.open() as c:
        expect(not is_served(c), "an anonymous client is served")
    with cluster.connect() as c:
        expect("vault" not in visible_topics(c), "the keyspace is listed as a topic")
        reply = c.call("DeleteTopics", 5, topic_names=["vault"], timeout_ms=30000).responses[0]
        expect(reply.error_code == Error.UNKNOWN_TOPIC_OR_PARTITION, f"DeleteTopics: {reply}")


def guessing(cluster):
    """Leaves node 3 slow for logins."""
    cluster.add_user("target")

    def is_cut_off():
        try:
            cluster.open_as("target", "SCRAM-SHA-256", "guess", at=cluster.node(3))
        except (Refused, Closed) as failure:
            return isinstance(failure, Closed)
        raise Failed("a wrong password is accepted")

    def logs_in():
        with contextlib.suppress(Closed), cluster.open_as("target", "SCRAM-SHA-256",
                                                          at=cluster.node(3)):
            return True
        return False

    wait_until(is_cut_off, "guesses get no answer", 0)
    wait_until(logs_in, "the right password works again", 0.2)


def guessing_a_cached_password(cluster):
    """Leaves node 3 slow for logins."""
    guesses = map(str, itertools.count())

    def logs_in(user, password=PASSWORD):
        with contextlib.suppress(Refused, Closed), cluster.open_as(user, "PLAIN", password,
                                                                   at=cluster.node(3)):
            return True
        return False

    def is_cut_off():
        """The node forgives one guess a second. On a busy machine, only bursts exceed that."""
        with ThreadPoolExecutor(10) as pool:
            expect(not any(pool.map(logs_in, ["cached"] * 10, guesses)), "a guess is accepted")
        return not logs_in("cached")

    for user in "cached", "neighbour":
        cluster.add_user(user)
        wait_until(functools.partial(logs_in, user), f"{user} logs in", 0.2)
    wait_until(is_cut_off, "the right guess gets the same answer as a wrong one", 0)
    expect(logs_in("neighbour"), "another user at the same address is locked out")
    wait_until(lambda: logs_in("cached"), "the right password works again", 0.2)


CASES = [
    ("each mechanism logs in, after either version of the handshake", each_mechanism),
    ("a client may name itself as the authorization identity", optional_parts),
    ("a wrong password or token fails alike for each user, and closes", wrong_credentials),
    ("a SCRAM challenge does not show whether its user exists", challenges),
    ("a malformed or unfinished exchange is no login", malformed_exchanges),
    ("a request behind a login waits for its result", requests_behind_a_login),
    ("a certificate logs in as its user", certificates),
    ("re-authentication renews a token's login, and cannot change the user", reauthentication),
    ("a revoked user or credential loses its connections on other nodes", revocation),
    ("a credential that is revoked after its challenge is no login", revocation_during_an_exchange),
]
