"""Settings whose effect a test of another suite asserts."""
import re
from dataclasses import dataclass
from pathlib import Path

from lib.cluster import ROOT


@dataclass(frozen=True)
class Existing:
    settings: str  # separated by spaces
    file: str
    case: str  # the claim of a process test, or the name of a unit test
    spelled: str = ""  # the setting in that file, if it has another form there

    def problems(self) -> list[str]:
        path = Path(ROOT, self.file)
        if not path.exists():
            return [f"there is no {self.file}"]
        text = path.read_text()
        case = f", {self.case})" if path.suffix == ".c" else f'"{self.case}"'
        if path.name.startswith("test_") and self.case.startswith("test_"):
            case = f"def {self.case}("
        found = [] if case in text else [f"{self.file} has no case {self.case!r}"]
        return found + [f"{self.file} does not mention {name}"
                        for name in (self.spelled or self.settings).split()
                        if not re.search(rf"(?<![\w-]){re.escape(name)}(?![\w-])", text)]


EXISTING = [
    Existing("--user-changes", "tests/operations/ops/doors.py",
             "every node changes users with --user-changes any"),
    Existing("--hot-key-reads", "tests/traffic/test_hotspots.py",
             "test_the_leader_serves_a_hot_key_with_hot_key_reads_0"),
    Existing("--memory-strict", "tests/traffic/memory/budget.py",
             "only a strict node stops a large script"),
    Existing("--oidc-issuer", "tests/security/identity/bearers.py",
             "the first token of a new key logs in on every port"),
    Existing("--jwt-role-claim", "tests/security/identity/bearers.py",
             "a token with 200 groups has its roles on every port, through a kill", "roles"),
    Existing("--redis-anonymous-user --etcd-anonymous-user --kafka-anonymous-user "
             "--s3-anonymous-user", "tests/security/identity/administration.py",
             "each listener maps anonymous clients to a user"),
    Existing("--kafka-listener --kafka-listener-announce --kafka-listener-tls "
             "--kafka-listener-anonymous-user", "tests/kafka/listener/named.py",
             "named listeners have their own addresses, TLS and logins, through a kill"),
    Existing("--allow-chaos", "tests/operations/chaos-command/run.py",
             "a node without the flag is spared, and a cluster without it is refused"),
    Existing("--sentinel-master --sentinel-port", "tests/redis/sentinel/run.py",
             "master names and a second port are configured"),
    Existing("--sentinel-anonymous", "tests/redis/sentinel/run.py",
             "with --sentinel-anonymous a client needs a password only for the master"),
    Existing("--unix-socket --unix-socket-mode", "tests/redis/server/run.py",
             "a Unix socket serves without TLS, also after kill -9"),
    Existing("--trusted-proxies", "tests/traffic/proxy/nodes.py",
             "a remote client behind the proxy is remote, and an untrusted header is refused"),
    Existing("--s3 --s3-domain", "tests/s3/api/run.py", "s3-api", "--s3-domain"),
    Existing("public", "tests/s3/api/rights.py", "a public bucket lets anybody read objects"),
    Existing("disk-quota", "tests/operations/space/run.py",
             "a disk quota refuses writes of each model until data is deleted"),
    Existing("max-requests", "tests/traffic/quotas/run.py",
             "S3: quotas answer SlowDown, and boto3 gets through"),
    Existing("max-connections", "tests/traffic/quotas/run.py",
             "Redis: connections count towards their keyspace and user"),
    Existing("pipelines", "tests/engines/consistency/guarantees.py",
             "ordered pipelines keep their order over eight partitions, through a kill"),
    Existing("contracts", "tests/engines/ledger/run.py",
             "contracts bind every writer of a token, through a kill of the primary"),
    Existing("weight priority", "tests/traffic/test_weights.py",
             "test_weight_divides_a_busy_node_and_priority_buys_no_share"),
    Existing("observers", "tests/traffic/regions/run.py",
             "with all observers stopped, writes and a merge go on; observers make no quorum"),
    Existing("leaders", "tests/traffic/regions/run.py",
             "leaders follow leaders=, and others lead while that datacentre is down"),
    Existing("datacentres", "tests/traffic/regions/run.py",
             "no replica, hint or fragment leaves its datacentres, also after a restore"),
    Existing("residency", "tests/traffic/regions/residency.py",
             "residency refuses ranges, consumers, origins, links and topics that lead outside"),
    Existing("subjects", "tests/privacy/subjects/run.py",
             "export has every type, and an erasure deletes one subject and its key for good"),
    Existing("code", "tests/s3/storage/failures.py",
             "with code=4+2, any two of six nodes may be down"),
    Existing("scrub-interval", "tests/s3/storage/failures.py",
             "a flipped bit is never sent, and is repaired"),
    Existing("garbage-delay", "tests/s3/storage/failures.py",
             "deletes, aborts and broken uploads leave no fragment"),
    Existing("drop", "tests/operations/test_undo.py",
             "test_undrop_reverses_the_drop_of_each_model"),
    Existing("drop-grace", "tests/operations/test_undo.py",
             "test_the_backup_key_outlives_the_grace_period_until_it_is_erased"),
    Existing("forecast-lead", "tests/operations/observe/scaling.py",
             "scaling: the recommendation is exported, and missing data never lowers it"),
    Existing("forecast-target", "tests/operations/observe/scaling.py",
             "scaling: real load raises the number, and its history survives kill -9"),
    Existing("chunk-groups", "tests/s3/storage/limits.py",
             "a cluster that grows from one node to three makes three copies"),
    Existing("--chunk-dir", "tests/s3/storage/limits.py",
             "a --chunk-dir that is not mounted stops the start, and gets no fragment"),
    Existing("anonymous", "tests/crossing/access/anonymous.py",
             "an upgraded cluster goes on serving anonymous clients, and warns until it is closed"),
    Existing("replace-after", "tests/operations/ops/run.py",
             "a node that stays away is replaced, one that comes back is not"),
    Existing("moves-per-node moves-at-once", "src/model/core/planner_sim_test.c",
             "comes_to_rest_in_a_good_place_whatever_happened"),
    Existing("paused", "src/model/core/planner_test.c",
             "paused_it_ends_what_it_began_and_begins_nothing"),
    Existing("split-bytes merge-bytes", "tests/operations/ops/run.py",
             "a range of keys splits, moves and merges"),

    Existing("durability", "tests/chaos/loss.py", "all nodes killed at once: down by name, "
             "recovered by an operator, and what was on disk is there"),
    Existing("require-fence", "tests/chaos/locks.py",
             "with require-fence a keyspace takes writes by the lock's holder alone"),
    Existing("sloppy", "tests/engines/ring/run.py",
             "a node that keeps writes for others is not removed before it has handed them over"),
    Existing("conflict", "tests/engines/types/run.py",
             "a function of the user's own makes one value of those of both sides"),
    Existing("leader", "tests/engines/registers/run.py",
             "commands on one key run at any node, once; others are refused by name"),
    Existing("history", "tests/engines/history/run.py", "what is not kept is refused by name"),

    Existing("--dir --node --cluster-id", "tests/operations/cli/run.py",
             "a directory has one owner"),
    Existing("--peers", "tests/operations/cli/run.py",
             "nodes whose value limits differ refuse each other"),
    Existing("--join", "tests/operations/cli/run.py", "who joins founds nothing by itself"),
    Existing("--redis-port --peer-port --admin-port", "tests/operations/cli/run.py",
             "variables and a file set the same names"),
    Existing("--config", "tests/operations/cli/run.py", "variables and a file set the same names",
             spelled="QUORATE_CONFIG"),
    Existing("--log-format --log-file", "tests/operations/cli/words.py",
             "a log is JSON where that was asked for, and rotates"),
    Existing("--rack", "tests/operations/ops/run.py",
             "founders are replaced like others, and their racks count"),
    Existing("--datacentre", "tests/engines/ring/run.py",
             "a datacentre that is cut off goes on with its own replicas, for who asks for that"),
    Existing("--cluster-secret-file", "tests/operations/ops/doors.py",
             "nodes ask each other for the secret once there are users"),
    Existing("--audit-data", "tests/security/data-audit/run.py",
             "each Redis command records its audited keys, and no other"),
    Existing("--audit-file", "tests/operations/ops/doors.py",
             "the audit log tells who did what, and that it is whole"),
    Existing("--insecure", "src/server/self/guard_test.c",
             "a_new_node_serves_its_own_machine_unless_told_otherwise", spelled="is_insecure"),
    Existing("--master-key-file", "tests/operations/ops/encryption.py",
             "nothing that is stored can be found on an encrypted disk"),
    Existing("--master-key-command", "tests/operations/ops/encryption.py",
             "only the right master key opens a node"),
    Existing("--memory", "tests/chaos/backpressure.py",
             "replies that nobody reads wait before they are made"),
    Existing("--tls", "tests/security/tls/run.py",
             "a cluster goes over to TLS node by node, under load"),
    Existing("--tls-cert --tls-key --tls-ca", "tests/security/tls/run.py",
             "another authority's node and a user's certificate are no members",
             spelled="node_flags"),
    Existing("--tls-auth-clients", "tests/security/tls/run.py",
             "who shows no certificate where one is asked for is refused"),
    Existing("--saga-http --trace-sample", "tests/security/tls/outside.py",
             "outside the cluster only who proves its name is called"),
    Existing("--origin-http", "tests/derived/origins/reads.py",
             "definitions are checked against the allow-list and the user's rights"),
    Existing("--link-to --link-credentials --link-ca", "tests/traffic/links/mirrors.py",
             "links are checked against the allow-list, the login and the source's identity"),
    Existing("--log-topic", "tests/operations/observe/logs.py",
             "logs: --log-topic copies each line or counts it as dropped"),
    Existing("--trace-headers-file", "tests/operations/observe/tracing.py",
             "traces: the collector gets a login, and its rejections are counted"),
    Existing("--trace-to", "tests/operations/metrics/run.py",
             "a traced request is told to a collector with its price"),
]
