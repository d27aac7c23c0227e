"""The jobs of examples/word-count, through a kill of a node and a kill of the job."""
import collections
import hashlib
from pathlib import Path

from programs import compiled, count_committed, expect_once, read_committed, started

from lib.cluster import ROOT
from lib.install import install
from lib.kafka import installed, java_program

EXAMPLE = Path(ROOT, "examples/word-count")
PARTITIONS = 2
LINES = [f"all {n % 3} of-{n % 40}" for n in range(100)]


def libraries_of(profile):
    pom = EXAMPLE / "pom.xml"
    digest = hashlib.sha256(pom.read_bytes()).hexdigest()[:12]
    return installed(f"word-count-{profile}-{digest}", lambda place: install(
        [java_program("mvn"), "-q", "-B", "-f", str(pom), "-P", profile,
         "dependency:copy-dependencies", f"-DoutputDirectory={place}"]))


def check(profile, cluster):
    main, libraries = f"{profile.title()}WordCount", libraries_of(profile)
    classes = compiled(cluster, EXAMPLE / f"{main}.java", libraries)
    words = collections.Counter()

    def start():
        return started(cluster, profile, main, cluster.bootstrap(), f"{cluster.dir}/state",
                       directory=libraries, classes=classes)

    def write():
        cluster.kcat("-P", "-t", "lines", "-Xenable.idempotence=true",
                     "-Xsticky.partitioning.linger.ms=0", text="\n".join(LINES))
        words.update(" ".join(LINES).split())

    def end_offsets():
        return sum(cluster.offset_at("counts", p) for p in range(PARTITIONS))

    def write_until_output(job):
        """The job's transaction is then usually still open."""
        before = end_offsets()
        write()
        job.wait_until(lambda: end_offsets() > before, "the job writes")

    def wait_counted(job):
        job.wait_until(lambda: count_committed(cluster, "counts") >= words.total(),
                       lambda: f"{words.total()} counts: {count_committed(cluster, 'counts')}")

    for topic in "lines", "counts":
        cluster.create_topic(topic, PARTITIONS)
    with start() as job:
        write()
        wait_counted(job)
        write_until_output(job)
        cluster.partition_leader("counts").kill9()
        write()
        wait_counted(job)
        cluster.start()
        write_until_output(job)
    with start() as job:
        write()
        wait_counted(job)
    expect_once(read_committed(cluster, "counts"),
                [f"{word} {n + 1}" for word, count in words.items() for n in range(count)])
