"""The settings that `quorate clients` prints, with a password that needs quoting."""
import os

from lib.cluster import binary, run_limited
from lib.kafka import java
from lib.patience import administer
from lib.report import WATCHDOG, expect

PASSWORD = 'it\'s "a" $back\\slash'


def settings_work(cluster):
    administer(cluster, "user", "set", "quoted", "on", f">{PASSWORD}", "role=admin")
    administer(cluster, "topic", "create", "printed")
    login = os.environ | {"QUORATE_USER": "quoted", "QUORATE_PASSWORD": PASSWORD}
    files = {name: os.path.join(cluster.dir, name) for name in ("kafka", "kafka-java", "redis")}
    for name, path in files.items():
        done = run_limited([binary(), "clients", name, *cluster.command_flags, "--node",
                            f"127.0.0.1:{cluster.node(1).admin_port}"], env=login)
        with open(path, "w", encoding="utf-8") as f:
            f.write(done.stdout)
    for words, wanted in (
            (["kcat", "-m", str(WATCHDOG), "-F", files["kafka"], "-L"], "printed"),
            (java("TopicCommand", "--list", "--bootstrap-server", cluster.bootstrap(),
                  "--command-config", files["kafka-java"]), "printed"),
            (["bash", "-c", f". {files['redis']} && redis-cli ACL WHOAMI"], "quoted")):
        done = run_limited(words, 5 * WATCHDOG)
        expect(wanted in done.stdout, f"{words[0]}: {done.stdout} {done.stderr[-600:]}")


CASES = [("the printed settings of kcat, Java and redis-cli work", settings_work)]
