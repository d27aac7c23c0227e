"""Each subcommand of etcdctl runs against Quorate and against etcd. Output, error message and exit
status must be equal, after ids and sizes are masked."""
import re
import shlex
import signal
import tempfile

from lib.etcd import RealEtcd, cluster_under_test, read_line
from lib.report import WATCHDOG, expect

# Quorate refuses these by design; docs/reference/etcd.md says what to use instead.
NOT_APPLICABLE = {"member add", "member update", "member promote", "downgrade cancel",
                  "downgrade enable", "downgrade validate"}
# These measure the machine, remove a node, or do not talk to a server.
NOT_COMPARED = {"check perf", "check datascale", "member remove", "completion", "help", "options"}

# `COMMAND <<< INPUT`; `COMMAND ### N` runs until it has printed N lines.
SCRIPT = r"""
version
get a
put a 1
put a 2 --prev-kv
put b/1 x
put b/2 y
put c <<< from input
put a --ignore-value
put missing --ignore-value
put '' v
get a -w json
get a -w fields
get a --rev 2
get a --rev 99
get a c --hex
get b/ --prefix --keys-only
get b/ --prefix --print-value-only --order DESCEND
get '' --prefix --limit 2 -w json
get '' --prefix --count-only -w fields
get '' --prefix --stream
get b --from-key --sort-by MODIFY --consistency s
get '' --prefix --min-mod-rev 4 --max-create-rev 4
txn <<< value("a") = "2"\n\nput t 1\nget t\n\nput t 2\n\n
txn -w json <<< mod("a") < "1"\n\nput t 1\n\ndel t\nget a\n\n
txn <<< \nput t 1\nput t 2\n\n\n
del missing
del b/ --prefix --prev-kv
watch a --rev 1 ### 9
watch b/ --prefix --rev 5 --prev-kv ### 13
watch a --rev 7 -w json ### 1
compaction 3
compaction 3
compaction 99
compaction 4 --physical
get a --rev 3
watch a --rev 2
lease grant 600
put leased 1 --lease {lease}
put leased 2 --ignore-lease
put leased 1 --lease 1234
lease timetolive {lease} --keys
lease keep-alive --once {lease}
lease keep-alive {lease} ### 1
lease list
lease revoke {lease}
lease revoke {lease}
lease timetolive {lease}
lease keep-alive --once {lease}
lease grant 9000000001
get leased
lock name echo held
lock name false
lock name ### 1
elect election candidate ### 2
make-mirror --prefix a --dest-prefix mirror/ {endpoint} ### 0
get mirror/ --prefix
endpoint health
endpoint health --cluster
endpoint hashkv
endpoint hashkv --rev 2
endpoint status -w fields
member list
move-leader {leader}
alarm list
alarm disarm
defrag
snapshot save {directory}/snapshot
auth status
auth enable
user add root:secret
auth enable
user add root:secret
user grant-role root root
user add ann:first
user add nobody --no-password
user passwd ann --interactive=false <<< second\n
user get missing
user grant-role ann missing
role add app
role add app
role grant-permission app readwrite app/ --prefix
role grant-permission app read a c
role grant-permission app write z --from-key
role grant-permission missing read a
role get app
role revoke-permission app a c
role revoke-permission app a c
role get missing
user grant-role ann app
user get ann
user get ann --detail
user list
role list
auth enable
get a
--user ann:first get a
--user ann:second get a
--user ann:second put app/a 1
--user ann:second get app/ --prefix
--user ann:second get app --prefix
--user ann:second watch a
--user ann:second user list
--user ann:second user get ann
--user root:secret auth status
--user root:secret user delete root
--user root:secret user revoke-role ann app
--user root:secret user revoke-role ann app
--user ann:second get app/a
--user root:secret role delete app
--user root:secret user delete ann
--user root:secret user delete ann
--user root:secret auth disable
get a
""".strip().splitlines()

MASKS = [
    (r'(?m)^\{"level":.*\n', ""),  # the client's log
    (r"127\.0\.0\.1:\d+", "ADDRESS"),
    (r"\S*/snapshot\b", "FILE"),
    (r"(took =?|remaining\() ?[\d.]+[mµ]?s", r"\1TIME"),
    (r'("(cluster_id|member_id|raft_term)":|AuthRevision: )\d+', r"\1N"),
    (r'("(ClusterID|MemberID|Leader|Raft\w+|DBSize\w*)" : )\d+', r"\1N"),
    (r'("(Version|StorageVersion)" : "3\.7)\.\d+', r"\1"),
    (r"(?<=ADDRESS, )\d+", "HASH"),
    (r"(?m)^[0-9a-f]+, started, [^,]+, [^,]+,", "ID, started, NAME, PEER,"),
    (r"(lease |name/|election/|^|from +|to +)[0-9a-f]{16}\b|(?<=/)[0-9a-f]{1,15}$", r"\1ID"),
    (r"(?<=transferred from ).*", "ID to ID"),
]


def masked(text):
    for pattern, replacement in MASKS:
        text = re.sub(pattern, replacement, text, flags=re.MULTILINE)
    return text


def interrupted(cluster, node, words, lines):
    with cluster.running(cluster.etcdctl_command(*words), at=node) as child:
        output = [read_line(child) for _ in range(lines)]
        if words[0] == "make-mirror":
            watch = cluster.etcdctl_command("watch", "--prefix", "mirror/", "--rev", 4)
            with cluster.running(watch, at=node) as watcher:
                output.append(read_line(watcher))
        if words[0] in ("lock", "elect"):  # they release what they hold
            child.send_signal(signal.SIGINT)
            output.append(f"status {child.wait(WATCHDOG)}")
        return "\n".join(output)


def transcript(cluster):
    cluster.start()
    node = cluster.etcd_leader()
    status = cluster.etcdctl_json("endpoint", "status", at=node)[0]["Status"]
    names = {"directory": cluster.dir, "endpoint": cluster.endpoint(node),
             "leader": f"{status['leader']:x}"}
    for line in SCRIPT:
        command, _, lines = line.format(**names).partition(" ### ")
        command, _, text = command.partition(" <<< ")
        words = shlex.split(command)
        if lines:
            yield masked(interrupted(cluster, node, words, int(lines)))
            continue
        done = cluster.try_etcdctl(*words, at=node, text=text.replace(r"\n", "\n"))
        if line == "lease grant 600":
            names["lease"] = done.stdout.split()[1]
        yield masked(f"{done.stdout}{done.stderr}status {done.returncode}")


def subcommands(cluster, *parent):
    listing = re.split(r"(?i)commands:?\n(?= )", cluster.etcdctl(*parent, "--help"))[1:]
    for part in listing:
        for name in re.findall(r"(?m)^ +([a-z-]+) ", part.split("\n\n")[0]):
            inner = [] if parent or name in NOT_COMPARED else list(subcommands(cluster, name))
            yield from inner or [" ".join([*parent, name])]


def same_output(directory):
    with (cluster_under_test(tempfile.mkdtemp(dir=directory)) as ours,
          RealEtcd(tempfile.mkdtemp(dir=directory)) as etcd):
        known = [re.sub(r"^--user \S+ ", "", line) for line in SCRIPT]
        known += NOT_APPLICABLE | NOT_COMPARED
        listed = list(subcommands(ours))
        missing = [name for name in listed if not any(line.startswith(name) for line in known)]
        expect(listed and not missing, f"subcommands without a line in SCRIPT: {missing}")
        different = 0
        for line, wanted, got in zip(SCRIPT, transcript(etcd), transcript(ours), strict=True):
            if got != wanted:
                different += 1
                print(f"    etcdctl {line}\n      ours: {got!r}\n      etcd: {wanted!r}",
                      flush=True)
    expect(not different, f"{different} of {len(SCRIPT)} commands differ")
    print(f"    {len(SCRIPT)} commands")
