"""Backups to stores with the rules and errors of public providers. An interceptor adds these to a
second cluster, which checks every signature."""
import contextlib
import json
import os
import re
from collections import Counter
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

from lib.cluster import run_limited
from lib.interceptor import Handler, Interceptor, KeepAliveHandler
from lib.patience import administer
from lib.report import WATCHDOG, expect
from lib.s3 import MIB, S3Cluster, fill, names, same, verify

TRANSIENT = [(500, "InternalError"), (503, "SlowDown"), (503, "ServiceUnavailable"),
             (502, "BadGateway"), (504, "GatewayTimeout"), (429, "TooManyRequests"),
             (400, "RequestTimeout"), (408, "RequestTimeout"), (400, "IncompleteBody"),
             (400, "BadDigest"), (400, "XAmzContentSHA256Mismatch"), (409, "OperationAborted"),
             (409, "ConditionalRequestConflict"), (400, "ExpiredToken"),
             (400, "TokenRefreshRequired"), (200, "InternalError"), (307, "TemporaryRedirect"),
             (0, "the answer is lost"), (400, "ClientDisconnect"), (499, "ClientDisconnected")]
PERMANENT = [(403, "AccessDenied"), (403, "InvalidAccessKeyId"), (403, "SignatureDoesNotMatch"),
             (403, "RequestTimeTooSkewed"), (404, "NoSuchBucket"), (404, "NoSuchUpload"),
             (400, "InvalidPart"), (400, "EntityTooLarge"), (301, "PermanentRedirect")]


def error(status, code, more="", **fields):
    body = f"<Error><Code>{code}</Code><Message>injected</Message>{more}</Error>"
    return status, body.encode(), fields.items()


def operation(request):
    query = dict(parse_qsl(urlsplit(request.path).query, True))
    return (request.command, *query, *(name for name in ("x-amz-copy-source", "If-None-Match")
                                       if name in request.headers))


class Setup(contextlib.ExitStack):
    """A cluster with one object, and a store whose keys are in a credentials file."""

    def __init__(self, directory, size=100, handler=Handler):
        super().__init__()
        with contextlib.ExitStack() as stack:
            self.cluster = stack.enter_context(S3Cluster(directory, 1))
            self.store = stack.enter_context(
                S3Cluster(f"{directory}/store", 1, flags=["--s3-domain", "localhost"]))
            self.cluster.start()
            self.store.start()
            self.bodies = fill(self.cluster.s3(), self.cluster.bucket("box", "replicas=1"), [size])
            self.store.bucket("backups", "replicas=1")
            self.store.key = self.store.add_user("operator", "role=admin")
            self.front = stack.enter_context(
                Interceptor(self.store.s3_port(), lambda _: None, handler))
            self.push(stack.pop_all())
        self.file = Path(directory, "credentials")
        self.write_key(self.store.key[0])
        self.env = self.store.client_env() | {
            "AWS_ACCESS_KEY_ID": "", "AWS_SHARED_CREDENTIALS_FILE": str(self.file),
            "AWS_ENDPOINT_URL": f"http://{self.front.address}"}

    def write_key(self, key_id):
        self.file.write_text(f"[default]\naws_access_key_id = {key_id}\n"
                             f"aws_secret_access_key = {self.store.key[1]}\n")

    def run(self, *words, fails=None, **env):
        done = run_limited([self.cluster.binary, *words, "--node",
                            f"127.0.0.1:{self.cluster.node(1).admin_port}"],
                           5 * WATCHDOG, env=self.env | env)
        expect(done.returncode and fails in done.stderr if fails else not done.returncode,
               f"{words}: {done.stdout}{done.stderr}")

    def restore(self, path, **env):
        administer(self.cluster, "ks", "drop", "box")
        self.run("restore", path, "box", **env)
        verify(self.cluster.s3(), "box", self.bodies)

    def round_trip(self, name, **env):
        self.run("backup", f"s3://backups/{name}", **env)
        self.restore(f"s3://backups/{name}", **env)


def transient_errors(directory):
    attempts = Counter()

    def inject(request):
        key = request.command, request.path, request.headers["Range"]
        turn = attempts[key] % (len(errors) + 1)
        attempts[key] += 1
        if turn == len(errors):
            return None
        status, code = errors[turn]
        if not status:
            request.forward(request.body)
            raise ConnectionError
        return error(500 if status == 200 and key[2] else status, code, Location=request.path)

    with Setup(directory, 17 * MIB) as setup:
        setup.front.intercept = inject
        for i in range(0, len(TRANSIENT), 3):
            errors = TRANSIENT[i:i + 3]
            attempts.clear()
            setup.run("backup", f"s3://backups/{i}")
            setup.run("backup", f"s3://backups/{i}-next", "--base", f"s3://backups/{i}")
            setup.restore(f"s3://backups/{i}-next")


def documented_errors(client):
    """The other codes of AWS's API description, which the SDK ships."""
    text = client.meta.service_model.shape_for("Error").members["Code"].documentation
    found = re.findall(r"(?<!Status )Code:\s+([A-Z]\w+).*?Code:\s+(\d{3}|N/A)",
                       re.sub("<[^>]+>", " ", text))
    expect(len(found) > 70, "the SDK lists the error codes")
    errors = {(int(status.replace("N/A", "400")), code) for code, status in found}
    return sorted(errors - {*TRANSIENT, *PERMANENT})


def permanent_errors(directory, list_errors=lambda _: PERMANENT, is_sample=False):
    """A sample tries each error at one kind of request, in rotation."""
    kinds = set()
    with Setup(directory, 17 * MIB) as setup:
        setup.front.intercept = lambda request: kinds.add(operation(request))
        setup.run("backup", "s3://backups/good")
        files = names(setup.store.s3(), "backups")
        setup.front.intercept = lambda request: refused.get(operation(request))
        needed = sorted(kinds - {("GET", "location"), ("DELETE",)})  # both are optional
        for number, (status, code) in enumerate(list_errors(setup.store.s3())):
            of_read = "damaged" if status == 416 else code  # the file seems to be empty
            for kind in [needed[number % len(needed)]] if is_sample else needed:
                if "If-None-Match" in kind and status == 501:  # a conditional write is optional
                    continue
                refused = {kind: error(status, code)}
                is_taken = "If-None-Match" in kind and status == 412
                setup.run("backup", "s3://backups/bad",
                          fails="exist" if is_taken else of_read if kind == ("GET",) else code)
                same(names(setup.store.s3(), "backups"), files)
                same(setup.store.s3().list_multipart_uploads(Bucket="backups").get("Uploads"), None)
            refused = {("GET",): error(status, code)}
            setup.run("restore", "s3://backups/good", "box", fails=of_read)
        refused = dict.fromkeys([("PUT",), ("DELETE",)], error(403, "AccessDenied"))
        setup.run("backup", "s3://backups/bad", fails="files may be left")
        setup.restore("s3://backups/good")


def large_files(directory):
    parts, connections = [], []

    def observe(request):
        connections.append(request.client_address)
        if "partNumber" in request.path:
            parts.append(len(request.body))
        if request.command == "PUT" and "Content-MD5" not in request.headers:
            return error(400, "InvalidRequest")
        return None

    with Setup(directory, 49 * MIB, KeepAliveHandler) as setup:
        setup.front.intercept = observe
        setup.run("backup", "s3://backups/large", QUORATE_S3_PARTS_MAX="2")
        setup.restore("s3://backups/large")
        same(parts[:-1], [16 * MIB] * 3)
        same(sum(name.endswith(".1") for name in names(setup.store.s3(), "backups")), 1)
        expect(len(set(connections)) < len(connections) / 2, "connections are not reused")


def credentials(directory):
    config, output, token = (Path(directory, name) for name in ("config", "output", "token"))

    def issue(key_id, year=2999):
        token.write_text(f"{key_id}+\n")
        output.write_text(json.dumps({
            "Version": 1, "AccessKeyId": key_id, "SecretAccessKey": setup.store.key[1],
            "Expiration": f"{year}-01-01T00:00:00.5+01:00"}))
        setup.write_key(key_id)

    def serve(request):
        if request.path == "/sts":
            form, keys = dict(parse_qsl(request.body.decode())), json.loads(output.read_text())
            if (request.headers.get_content_subtype(), form["RoleArn"], form["WebIdentityToken"]) \
                    != ("x-www-form-urlencoded", "arn:role", keys["AccessKeyId"] + "+"):
                return 400, b"<ErrorResponse>%s</ErrorResponse>" % error(400, "InvalidIdentity")[1]
            text = "".join(f"<{name}>{value}</{name}>" for name, value in keys.items())
            for name in "Credentials", form["Action"] + "Result", form["Action"] + "Response":
                text = f"<{name}>{text}</{name}>"
            return 200, text.encode()
        if "=old/" not in request.headers["Authorization"]:
            return None
        issue(setup.store.key[0])
        return refusal

    with Setup(directory) as setup:
        setup.front.intercept = serve
        config.write_text(f"[profile process]\ncredential_process = cat '{output}'\n"
                          f"[profile web]\nweb_identity_token_file = {token}\n"
                          "role_arn = arn:role\n")
        setup.env |= {"AWS_CONFIG_FILE": str(config),
                      "AWS_ENDPOINT_URL_STS": f"http://{setup.front.address}/sts"}
        refusal = error(400, "ExpiredToken")
        for profile in "default", "process", "web":
            issue("old")
            setup.round_trip(profile, AWS_PROFILE=profile)
        refusal = error(503, "SlowDown")  # now only the expiration causes a renewal
        for profile in "process", "web":
            issue("old", 2001)
            setup.run("backup", f"s3://backups/early-{profile}", AWS_PROFILE=profile)
        words = "backup", "s3://backups/none"
        setup.run(*words, AWS_PROFILE="web", AWS_ROLE_ARN="other", fails="InvalidIdentity")
        output.write_text("[]")
        setup.run(*words, AWS_PROFILE="process", fails="Version 1")
        output.unlink()
        setup.run(*words, AWS_PROFILE="process", fails="has failed")


def addresses(directory):
    seen = []

    def proxy(request):
        seen.append(request.path)
        request.path = "/" + request.path.split("/", 3)[3]

    with Setup(directory) as setup:
        front, store = setup.front, f"localhost:{setup.store.s3_port()}"
        for name, front.intercept in {
            "temporary": lambda r: error(307, "Redirect", Location=f"http://{store}{r.path}"),
            "permanent": lambda _: error(301, "PermanentRedirect",
                                         f"<Endpoint>backups.{store}</Endpoint>"),
            "region": lambda r: None if "/north/" in r.headers["Authorization"] else
            error(400, "AuthorizationHeaderMalformed", "<Region>north</Region>"),
        }.items():
            setup.round_trip(name)
        front.intercept = lambda r: error(307, "EndlessRedirect", Location=r.path)
        setup.run("backup", "s3://foreign_name/1", fails="EndlessRedirect")

        front.intercept = lambda r: seen.append(r.headers["Host"])
        setup.round_trip("virtual", QUORATE_S3_ADDRESSING="virtual",
                         AWS_ENDPOINT_URL=f"http://localhost:{front.server_port}")
        same(set(seen), {f"backups.localhost:{front.server_port}"})

        seen.clear()
        front.intercept = proxy
        setup.env |= {"http_proxy": f"http://{front.address}", "no_proxy": "", "NO_PROXY": ""}
        setup.round_trip("direct", AWS_ENDPOINT_URL=setup.store.url())
        same(seen, [])
        # The command does not recognise this spelling of 127.0.0.1.
        setup.round_trip("proxied", AWS_ENDPOINT_URL=f"http://0x7f000001:{setup.store.s3_port()}")
        expect(seen, "the proxy was not used")


CASES = [
    ("backups and restores survive each transient S3 error at each request", transient_errors),
    ("a backup names each permanent S3 error, and what is left", permanent_errors),
    ("a backup names every other error code that AWS documents",
     lambda directory: permanent_errors(directory, documented_errors, not os.environ.get("LONG"))),
    ("a large file has equal parts, and continues in a second object", large_files),
    ("a backup renews credentials from a file, a process and a web identity", credentials),
    ("a backup follows redirects, and uses proxies and virtual hosts", addresses),
]
