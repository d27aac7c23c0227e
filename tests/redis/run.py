#!/usr/bin/python3
"""The golden transcripts of Redis 7.0.15 replayed over TCP against a three-node cluster: once through its
leader, once through a follower. Prints every difference, counts each transcript as one test, and ends with `N passed, N failed, N skipped`."""
import glob
import os
import sys
import tempfile

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.dirname(HERE))
sys.path.insert(0, HERE)
import exchange
import transcript
from lib.cluster import LONG_REQUEST_TIMEOUT, Cluster


def main():
    passed = failed = 0
    files = sorted(glob.glob(os.path.join(HERE, "golden", "*.txt")))
    with tempfile.TemporaryDirectory(prefix="quorate-golden-") as directory:
        # Among so many requests one may meet an election: its reply comes later then, and is the same.
        with Cluster(directory, flags=["--debug-commands", *LONG_REQUEST_TIMEOUT]) as cluster:
            cluster.start()
            leader = cluster.leader()
            for role, node in (("leader", leader), ("follower", cluster.followers()[0])):
                for path in files:
                    good, failures = transcript.replay(path, "127.0.0.1", node.redis_port)
                    for f in failures:
                        print(f"through the {role}: {f.text}")
                    passed += not failures
                    failed += bool(failures)
                    print(f"{'FAILED' if failures else 'ok'}: {os.path.basename(path)} through the {role}: "
                          f"{good} replies are equal, {len(failures)} differ", flush=True)
            good, failures = exchange.with_redis("127.0.0.1", leader.redis_port)
            print("\n".join(failures + [f"{good} values went to redis-server, or came from there, and back"]))
            passed += not failures
            failed += bool(failures)
    print(f"{passed} passed, {failed} failed, 0 skipped")
    sys.exit(1 if failed else 0)


if __name__ == "__main__":
    main()
