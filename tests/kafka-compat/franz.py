"""franz-go: builds the client of go/, and runs the library's own tests that need a broker."""
import hashlib
import os
import re
import shutil
from pathlib import Path

from lib.cluster import run_limited
from lib.etcd import go
from lib.kafka import installed
from lib.report import Skip, expect

SOURCES = Path(__file__).resolve().parent / "go"
MODULE = "github.com/twmb/franz-go"
USES_A_BROKER = re.compile(r"\b(newTestClient|tmpTopic\w*|testClientOpts|adm)\(")
TRANSACTIONS = {"TestTxnEtl"}
VERDICT = re.compile(r"^ *--- (PASS|FAIL|SKIP): (\S+)", re.MULTILINE)


def built():
    """The directory of `client`, of the program `tests`, and of `names`, those to run."""
    def fill(place):
        def tool(*words):
            return go(place, *words, needs=MODULE)

        shutil.copytree(SOURCES, place, dirs_exist_ok=True)
        tool("build", "-mod=mod", "-ldflags=-s -w", "-o", "client", ".")
        tool("test", "-mod=mod", "-vet=off", "-c", "-o", "tests", f"{MODULE}/pkg/kgo")
        package = Path(tool("list", "-f", "{{.Dir}}", f"{MODULE}/pkg/kgo").strip())
        text = "".join(path.read_text() for path in sorted(package.glob("*_test.go")))
        tests = re.findall(r"^func (Test\w+)\((.*?)^}", text, re.MULTILINE | re.DOTALL)
        (place / "names").write_text(" ".join(n for n, body in tests if USES_A_BROKER.search(body)))

    digest = hashlib.sha256(b"".join(path.read_bytes() for path in sorted(SOURCES.iterdir())))
    return installed(f"franz-go-{digest.hexdigest()[:12]}", fill)


def broker_tests(suite, cluster):
    """Each test is a case of the suite. ONLY=PATTERN selects among them."""
    place = built()
    names = [name for name in (place / "names").read_text().split()
             if re.search(os.environ.get("ONLY", ""), name)]
    env = os.environ | {"KGO_SEEDS": cluster.bootstrap(), "KGO_TEST_RF": str(len(cluster.nodes)),
                        "KGO_TEST_RECORDS": "10000"}
    for name in names:
        with suite.case(f"franz-go's {name}"):
            if name in TRANSACTIONS:
                raise Skip("transactions are not supported")
            done = run_limited([str(place / "tests"), "-test.v", "-test.timeout=10m",
                                f"-test.run=^{name}$"], 660, env=env, errors="replace")
            verdicts = {test: verdict for verdict, test in VERDICT.findall(done.stdout)}
            expect(not done.returncode and name in verdicts,
                   f"{done.stdout[-3000:]}{done.stderr[:2000]}")
            if verdicts[name] == "SKIP":
                raise Skip(re.findall(r"\.go:\d+: (.*)", done.stdout)[-1])
            if skipped := [test for test, verdict in verdicts.items() if verdict == "SKIP"]:
                suite.say(f"it skips {' '.join(skipped)}")
