"""franz-go: builds the client of go/, and runs the library's own tests that need a broker."""
import hashlib
import os
import re
import shutil
from pathlib import Path

from lib.cluster import run_limited
from lib.etcd import go
from lib.kafka import installed
from lib.report import WATCHDOG, Skip, expect

SOURCES = Path(__file__).resolve().parent / "go"
MODULE = "github.com/twmb/franz-go"
USES_A_BROKER = re.compile(r"\b(newTestClient|tmpTopic\w*|testClientOpts|adm)\(")
BROKER_TESTS = 37
# These skip themselves. Any other skip is a failure.
SKIPS = {
    "TestIssueProduceBrokerTooOldFailsRecords": "Produce version 2 is advertised, as by Kafka"}
# The tests learn the broker's features when one of them first creates a topic. TestGroupSimple
# looks for KIP-848 before that, so on its own it skips that half even on Kafka.
RUNS_AFTER = {"TestGroupSimple": "TestClient_ProduceLargeMessages"}
# TestShareGroupETL expects no dead record, but its consumers can release one record five times,
# which is the default limit. The library's CI raises the limit in Kafka's broker settings. Here the
# limit is a setting of each group, and the test's groups have random names.
SHARE_SETTING = '"share.record.lock.duration.ms",'
DELIVERY_LIMIT = '"share.delivery.count.limit", "20",'
TIME_LIMIT = 10 * WATCHDOG
VERDICT = re.compile(r"^ *--- (PASS|FAIL|SKIP): (\S+)", re.MULTILINE)


def raise_delivery_limit(test_file):
    text = test_file.read_text()
    expect(text.count(SHARE_SETTING) == 1, f"{test_file} sets up its groups in another way")
    test_file.write_text(text.replace(SHARE_SETTING, DELIVERY_LIMIT + SHARE_SETTING))


def built():
    """The directory of `client`, of the program `tests`, and of `names`, those to run."""
    def fill(place):
        def tool(*words):
            return go(place, *words, needs=MODULE)

        shutil.copytree(SOURCES, place, dirs_exist_ok=True)
        tool("build", "-mod=mod", "-ldflags=-s -w", "-o", "client", ".")
        module = Path(tool("list", "-m", "-f", "{{.Dir}}", MODULE).strip())
        for source in filter(Path.is_file, module.rglob("*")):  # Go's own copy is read-only
            copy = place / "library" / source.relative_to(module)
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(source, copy)
        package = place / "library/pkg/kgo"
        raise_delivery_limit(package / "share_test.go")
        tool("mod", "edit", f"-replace={MODULE}=./library")
        tool("test", "-mod=mod", "-vet=off", "-c", "-o", "tests", f"{MODULE}/pkg/kgo")
        text = "".join(path.read_text() for path in sorted(package.glob("*_test.go")))
        tests = re.findall(r"^func (Test\w+)\((.*?)^}", text, re.MULTILINE | re.DOTALL)
        (place / "names").write_text(" ".join(n for n, body in tests if USES_A_BROKER.search(body)))

    digest = hashlib.sha256(b"".join(path.read_bytes() for path in sorted(SOURCES.iterdir())))
    digest.update(DELIVERY_LIMIT.encode())
    return installed(f"franz-go-{digest.hexdigest()[:12]}", fill)


def run_test(cluster, name):
    env = os.environ | {"KGO_SEEDS": cluster.bootstrap(), "KGO_TEST_RF": str(len(cluster.nodes)),
                        "KGO_TEST_RECORDS": "10000"}
    done = run_limited([str(built() / "tests"), "-test.v", f"-test.timeout={TIME_LIMIT}s",
                        f"-test.run=^({RUNS_AFTER.get(name, name)}|{name})$"],
                       TIME_LIMIT + WATCHDOG, env=env, errors="replace")
    verdicts = {test: verdict for verdict, test in VERDICT.findall(done.stdout)}
    expect(not done.returncode and name in verdicts, f"{done.stdout[-3000:]}{done.stderr[-2000:]}")
    if name in SKIPS and verdicts[name] == "SKIP":
        raise Skip(SKIPS[name])
    expect(set(verdicts.values()) == {"PASS"}, f"an unexpected skip: {done.stdout[-3000:]}")
    # TestGroupETL passes without its checks if a commit is refused as stale (KIP-1251).
    expect("skipping validation" not in done.stdout, done.stdout[-3000:])


def broker_tests(suite, cluster):
    """Each test is a case of the suite. ONLY=PATTERN selects among them."""
    names = (built() / "names").read_text().split()
    expect(len(names) == BROKER_TESTS and set(SKIPS) <= set(names),
           f"franz-go has other broker tests than expected: {names}")
    for name in names:
        if re.search(os.environ.get("ONLY", ""), name):
            with suite.case(f"franz-go's broker-tests: {name}"):
                run_test(cluster, name)
