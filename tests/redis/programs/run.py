#!/usr/bin/env python3
"""Programs that people use with Redis, unchanged, from their registries: redis-py's locks and django-redis (PyPI),
rate-limiter-flexible, node-redis's client-side cache, Bull and socket.io (npm), redis_exporter (Go), redis-cli (Debian);
BullMQ (npm), Celery (PyPI) and Sidekiq (Debian) with leaders killed midway. What cannot be installed here is skipped by
name. Ends with `N passed, N failed, N skipped`."""
import os
import shutil
import subprocess
import sys
import time
import urllib.request
from typing import Any

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))))
from lib.cluster import DIE_WITH_PARENT, LONG_REQUEST_TIMEOUT, Cluster, Node
from lib.install import install
from lib.report import WATCHDOG, Failed, Skip, Suite, expect, wait_until

HERE = os.path.dirname(os.path.abspath(__file__))
JOBS = 10_000


def run(words: list[str], **env: str) -> str:
    done = subprocess.run(DIE_WITH_PARENT + words, capture_output=True, text=True, timeout=3 * WATCHDOG, check=False,
                          env={**os.environ, **env})
    expect(done.returncode == 0, f"{words[0]} ended with {done.returncode}: {(done.stdout + done.stderr)[-1500:]}")
    return done.stdout


def python_programs(place: str, node: Node) -> None:
    install([sys.executable, "-m", "venv", f"{place}/python"])
    install([f"{place}/python/bin/pip", "install", "-q", "--no-compile", "redis==8.2.1", "django==6.1.4", "django-redis==7.0.0"])
    expect("ok" in run([f"{place}/python/bin/python", f"{HERE}/caches.py", str(node.redis_port)]), "it said ok")


def node_programs(place: str, node: Node) -> None:
    os.makedirs(f"{place}/js")
    install(["npm", "install", "--silent", "--no-audit", "--no-fund", "--prefix", f"{place}/js", "ioredis@6",
             "rate-limiter-flexible@11"])
    shutil.copy(f"{HERE}/limits.js", f"{place}/js")
    expect("ok" in run(["node", f"{place}/js/limits.js", str(node.redis_port)]), "it said ok")


def redis_cli(node: Node) -> None:
    if not shutil.which("redis-cli"):
        raise Skip("there is no redis-cli")
    expect("ok" in run([sys.executable, f"{HERE}/views.py", str(node.redis_port)]), "it said ok")


# What the usual dashboard of redis_exporter draws.
PANELS = """uptime_in_seconds connected_clients memory_used_bytes commands_processed_total keyspace_hits_total keyspace_misses_total
net_input_bytes_total net_output_bytes_total db_keys db_keys_expiring commands_total commands_duration_seconds_total
slowlog_length latency_percentiles_usec config_maxclients""".split()


def exporter(place: str, node: Node, port: int) -> None:
    """Prometheus's exporter for Redis, a Go module."""
    install(["go", "install", "github.com/oliver006/redis_exporter@v1.99.0"], env={**os.environ, "GOBIN": f"{place}/bin"})
    node.client().call("SET", "exported", "1")
    process = subprocess.Popen(DIE_WITH_PARENT + [f"{place}/bin/redis_exporter", f"-redis.addr=redis://127.0.0.1:{node.redis_port}",
                                                  f"-web.listen-address=127.0.0.1:{port}", f"-connection-timeout={WATCHDOG}s"],
                               stderr=subprocess.DEVNULL)

    def metrics() -> str:
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=WATCHDOG) as reply:
                return str(reply.read().decode())
        except OSError:
            return ""

    try:
        told = wait_until(metrics, "it answers")
        expect("redis_up 1" in told, "it reached the node")
        missing = [name for name in PANELS if f"\nredis_{name}" not in told]
        expect(not missing, f"it tells {' '.join(missing)}")
    finally:
        process.kill()
        process.wait()


def listening_node_programs(place: str, cluster: Any) -> None:
    os.makedirs(f"{place}/listening")
    install(["npm", "install", "--silent", "--no-audit", "--no-fund", "--prefix", f"{place}/listening", "bull@4", "ioredis@6",
             "socket.io@4", "socket.io-client@4", "@socket.io/redis-adapter@8"])
    shutil.copy(f"{HERE}/messages.js", f"{place}/listening")
    ports = [str(n.redis_port) for n in cluster.nodes[:2]]
    expect("ok" in run(["node", f"{place}/listening/messages.js", *ports]), "it said ok")


def install_celery(place: str) -> None:
    if not os.path.exists(f"{place}/celery/bin/celery"):
        install([sys.executable, "-m", "venv", f"{place}/celery"])
        install([f"{place}/celery/bin/pip", "install", "-q", "--no-compile", "celery[redis]==5.7.0"])


def celery(place: str, cluster: Any) -> None:
    """Its usual settings: results, gossip, mingle and control need publish and subscribe. The leader dies between two rounds."""
    install_celery(place)
    leader = cluster.leader()
    home, other = [n for n in cluster.nodes if n is not leader][:2]
    env = {"BROKER": f"redis://127.0.0.1:{home.redis_port}/4", "RESULTS": f"redis://127.0.0.1:{other.redis_port}/5"}
    asks = [f"{place}/celery/bin/python", f"{HERE}/tasks.py", "300"]
    with open(f"{place}/celery.log", "wb") as log:
        worker = subprocess.Popen(DIE_WITH_PARENT + [f"{place}/celery/bin/celery", "-A", "tasks", "worker", "-c", "2"],
                                  cwd=HERE, stdout=log, stderr=log, env={**os.environ, **env, "PYTHONDONTWRITEBYTECODE": "1"})
    try:
        expect("ok" in run(asks, **env), "it said ok")
        leader.kill9()
        expect("ok" in run(asks, **env), "it said ok, without the leader")
    except Failed as error:
        with open(f"{place}/celery.log", encoding="utf-8", errors="replace") as log:
            raise Failed(f"{error}; {log.read()[-800:]}") from error
    finally:
        worker.terminate()
        worker.wait(WATCHDOG)
        cluster.make_whole()


def numbers_of(path: str) -> list[int]:
    """The jobs that were begun, one a line."""
    if not os.path.exists(path):
        return []
    with open(path, encoding="ascii") as lines:
        return [int(line) for line in lines]


def kill_leader_twice(cluster: Any, begun: str) -> None:
    """After a quarter and after a half of the jobs; each time it comes back."""
    for part in (4, 2):
        wait_until(lambda: len(numbers_of(begun)) >= JOBS // part, lambda: f"{JOBS // part} jobs, not {len(numbers_of(begun))}", every=0.1, watchdog=600)
        leader = cluster.leader()
        expect(len(set(numbers_of(begun))) < JOBS, "some are left when the leader dies")
        leader.kill9()
        leader.start()


def all_are_begun(begun: str, lost_at_most: int = 0) -> None:
    numbers = numbers_of(begun)
    lost = JOBS - len(set(numbers))
    expect(lost <= lost_at_most, f"{lost} jobs were lost")
    print(f"    {len(numbers) - len(set(numbers))} jobs were begun twice, {lost} lost", flush=True)


def install_bullmq(place: str, program: str) -> None:
    if not os.path.exists(f"{place}/bullmq/node_modules"):
        os.makedirs(f"{place}/bullmq", exist_ok=True)
        install(["npm", "install", "--silent", "--no-audit", "--no-fund", "--prefix", f"{place}/bullmq", "bullmq@6", "ioredis@6"])
    shutil.copy(f"{HERE}/{program}", f"{place}/bullmq")


def bullmq_behind(place: str, node: Node, backlog: int) -> float:
    """Bytes of log for a job. Only the waiting jobs that the worker reaches have their hashes."""
    queue, jobs = f"behind{backlog}", 100
    program = ["node", f"{place}/bullmq/backlog.js", queue]
    with node.client() as c:
        wait_until(lambda: c.call("SELECT", "eight") == "OK" and c.call("MSET", *range(100)) == "OK", "the keyspace takes writes")
        for first in range(0, backlog, 5000):
            c.must("LPUSH", f"bull:{queue}:wait", *(f"old-{n}" for n in range(first, first + 5000)))
        c.pipeline([("HSET", f"bull:{queue}:old-{n}", "name", "note", "data", f'{{"n":{n}}}', "opts", "{}") for n in range(2 * jobs)])
        c.pipeline([("XADD", f"bull:{queue}:events", "*", "event", "added", "jobId", n) for n in range(5000)])
        run([*program, "10", str(node.redis_port), "eight"])  # the partitions learn the scripts
        before = node.metric("wal_written_bytes_total"), cpu_seconds(node)
        run([*program, str(jobs), str(node.redis_port), "eight"])
        written, cpu = node.metric("wal_written_bytes_total") - before[0], cpu_seconds(node) - before[1]
        expect(c.must("ZCARD", f"bull:{queue}:completed") == jobs + 10 and c.must("LLEN", f"bull:{queue}:wait") == backlog, "the jobs are done")
    print(f"    behind {backlog} jobs: {written / jobs:.0f} bytes of log and {1000 * cpu / jobs:.1f} ms of CPU time for a job", flush=True)
    return written / jobs


def cpu_seconds(node: Node) -> float:
    return next(float(line.split()[1]) for line in node.metrics().splitlines() if line.startswith("process_cpu_seconds_total"))


def bullmq_backlog(place: str, cluster: Any) -> None:
    install_bullmq(place, "backlog.js")
    cluster.make_keyspace("eight", "partitions=hash:8")
    short, long = (bullmq_behind(place, cluster.nodes[0], backlog) for backlog in (5000, 500_000))
    expect(long <= 2 * short, "a job costs more behind a long backlog")


def bullmq(place: str, cluster: Any) -> None:
    """It promises each job at least once: what the dead node's workers had begun may be begun again."""
    install_bullmq(place, "queue.js")
    begun = f"{place}/bullmq/begun"
    ports = [str(n.redis_port) for n in cluster.nodes]
    process = subprocess.Popen(DIE_WITH_PARENT + ["node", f"{place}/bullmq/queue.js", str(JOBS), begun, *ports],
                               stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    try:
        kill_leader_twice(cluster, begun)
        told, _ = process.communicate(timeout=5 * WATCHDOG)
        expect(process.returncode == 0 and told.endswith("ok\n"), f"it ended with {process.returncode}: {told[-800:]}")
    finally:
        process.kill()
        process.wait()
        cluster.make_whole()
    all_are_begun(begun)


VISIBLE = 5  # seconds until Celery gives a task to another worker


def celery_jobs(place: str, cluster: Any) -> None:
    """Givers and workers at every node. A task that a worker had taken when its node died waits for the next worker that starts."""
    install_celery(place)
    begun, count = f"{place}/begun", len(cluster.nodes)
    client = cluster.nodes[0].client
    children: list[subprocess.Popen[bytes]] = []

    def start(number: int, *words: str) -> subprocess.Popen[bytes]:
        broker, results = (cluster.nodes[(number + i) % count].redis_port for i in (0, 1))
        env = {"BROKER": f"redis://127.0.0.1:{broker}/6", "RESULTS": f"redis://127.0.0.1:{results}/7", "VISIBLE": str(VISIBLE),
               "PYTHONDONTWRITEBYTECODE": "1"}
        with open(f"{place}/tasks.log", "ab") as log:
            children.append(subprocess.Popen(DIE_WITH_PARENT + [f"{place}/celery/bin/{words[0]}", *words[1:]], cwd=HERE,
                                             stdout=log, stderr=log, env={**os.environ, **env}))
        return children[-1]

    def start_worker(number: int) -> None:
        start(number, "celery", "-A", "tasks", "worker", "-c", "1", "-n", f"worker{number}")

    def nothing_is_taken() -> bool:
        with client() as c:
            c.must("SELECT", "6")
            return not c.must("EXISTS", "celery", "unacked")

    def only_taken_are_left() -> bool:
        with client() as c:
            c.must("SELECT", "6")
            old = c.must("ZCOUNT", "unacked_index", "0", str(time.time() - VISIBLE))
            return not c.must("EXISTS", "celery") and old == c.must("ZCARD", "unacked_index")

    try:
        for i in range(count):
            start_worker(i)
        share = JOBS // count + 1
        givers = [start(i, "python", "tasks.py", str(min(share, JOBS - i * share)), begun, str(i * share)) for i in range(count)]
        kill_leader_twice(cluster, begun)
        cluster.make_whole()
        wait_until(lambda: all(g.poll() is not None for g in givers), "all tasks are given", every=0.1, watchdog=900)
        wait_until(only_taken_are_left, lambda: f"all tasks are taken, not {len(set(numbers_of(begun)))}", every=0.2, watchdog=900)
        start_worker(count)
        wait_until(nothing_is_taken, "all tasks are done", every=0.1)
        expect(start(0, "python", "tasks.py", "results", begun).wait(3 * WATCHDOG) == 0, "each has its result")
    except Failed as error:
        with open(f"{place}/tasks.log", encoding="utf-8", errors="replace") as log:
            raise Failed(f"{error}; {log.read()[-800:]}") from error
    finally:
        for child in reversed(children):
            child.terminate()
        for child in children:
            child.wait(WATCHDOG)
        cluster.make_whole()
    # It takes a task by BRPOP and notes that afterwards: one may be in between for each worker whose node dies.
    all_are_begun(begun, lost_at_most=2)


def kept_copies(place: str, cluster: Cluster) -> None:
    os.makedirs(f"{place}/kept")
    install(["npm", "install", "--silent", "--no-audit", "--no-fund", "--prefix", f"{place}/kept", "redis@6"])
    shutil.copy(f"{HERE}/kept.js", f"{place}/kept")
    ports = [str(n.redis_port) for n in cluster.nodes]
    expect("ok" in run(["node", f"{place}/kept/kept.js", ports[0], ports[1]]), "it said ok")


def install_sidekiq() -> None:
    if subprocess.run(["dpkg", "-s", "ruby-sidekiq"], capture_output=True, check=False).returncode == 0:
        return
    if os.geteuid() != 0:
        raise Skip("ruby-sidekiq is not installed")
    install(["apt-get", "install", "-y", "-q", "--no-install-recommends", "ruby-sidekiq"])


def sidekiq(place: str, cluster: Any) -> None:
    """The workers' node stays, another one that leads dies: each job is done once."""
    install_sidekiq()
    leader = cluster.leader()
    home = next(n for n in cluster.nodes if n is not leader)
    url = f"redis://127.0.0.1:{home.redis_port}/3"
    run(["ruby", f"{HERE}/jobs.rb"], URL=url, PUSH=str(JOBS))
    with open(f"{place}/sidekiq.log", "wb") as log:
        worker = subprocess.Popen(DIE_WITH_PARENT + ["sidekiq", "-r", f"{HERE}/jobs.rb", "-c", "10", "-t", "5"],
                                  stdout=log, stderr=log, env={**os.environ, "URL": url})
    client = home.client()
    client.call("SELECT", "3")
    done = lambda: client.call("ZCARD", "done")
    try:
        wait_until(lambda: done() > JOBS / 4, lambda: f"a quarter of the jobs, not {done()}")
        expect(done() < JOBS, "some are left when the node dies")
        leader.kill9()
        wait_until(lambda: done() == JOBS + 1, lambda: f"{JOBS + 1} jobs, not {done()}", watchdog=270)
        twice = client.call("ZCOUNT", "done", "2", "+inf")
        expect(twice == 0, f"{twice} jobs were done more than once")
    except Failed as error:
        with open(f"{place}/sidekiq.log", encoding="utf-8", errors="replace") as log:
            raise Failed(f"{error}; {log.read()[-800:]}") from error
    finally:
        worker.terminate()
        worker.wait(WATCHDOG)
        cluster.make_whole()


def main() -> None:
    suite = Suite("programs")
    with Cluster(suite.dir, flags=["--memory", "256MB", *LONG_REQUEST_TIMEOUT], extra_ports=1) as cluster:
        cluster.start()
        cluster.leader()
        with suite.case("redis-py's locks and django-redis do their ordinary work"):
            python_programs(suite.dir, cluster.nodes[0])
        with suite.case("redis-cli's views and a browser's first questions"):
            redis_cli(cluster.nodes[0])
        with suite.case("redis_exporter has the metrics of its usual panels"):
            exporter(suite.dir, cluster.nodes[0], 9379 + cluster.offset)
        with suite.case("rate-limiter-flexible lets through what it should"):
            node_programs(suite.dir, cluster.nodes[1])
        with suite.case("node-redis keeps a cache at one node that writes at another one void"):
            kept_copies(suite.dir, cluster)
        with suite.case("Bull's jobs and events, and socket.io's adapter, between two nodes"):
            listening_node_programs(suite.dir, cluster)
        with suite.case("Celery with results, gossip and control, also when the leader is killed"):
            celery(suite.dir, cluster)
        with suite.case("BullMQ on eight partitions: a job costs at most twice as much behind 500,000 jobs as behind 5,000"):
            bullmq_backlog(suite.dir, cluster)
        with suite.case(f"{JOBS} jobs of BullMQ with the leader killed twice: none is lost"):
            bullmq(suite.dir, cluster)
        with suite.case(f"{JOBS} tasks of Celery with the leader killed twice: none is lost that it has noted"):
            celery_jobs(suite.dir, cluster)
        with suite.case(f"{JOBS} jobs of Sidekiq with the leader killed midway: each done once"):
            sidekiq(suite.dir, cluster)
    sys.exit(suite.finish())


if __name__ == "__main__":
    main()
