/* `quorate explain`: what clients of a keyspace can see, and what not, in plain words. */
#include "cli/common/commands.h"
#include "cli/admin/explain_advice.h"
#include "cli/admin/level_words.h"
#include "cli/common/verbs.h"

#include <stdio.h>

static const char *word_of(u8 kind)
{
    static const char *const words[LEVEL_KINDS] = {"lease", "quorum", "follower", "stale:MS", "sequential", "session", "local"};
    return words[kind];
}

/* Voters of the group that has fewest: what is there, whatever the keyspace should have. */
static u64 fewest_voters(const struct json *j)
{
    u32 groups = json_get(j, 0, "groups");
    u64 fewest = UINT64_MAX;

    for (u32 g = json_each(j, groups, 0); g; g = json_each(j, groups, g)) {
        u32 members = json_get(j, g, "members");
        u64 voters = 0;
        for (u32 m = json_each(j, members, 0); m; m = json_each(j, members, m))
            voters += str_equal(json_get_str(j, m, "role"), STR("voter"));
        fewest = u64_min(fewest, voters);
    }
    return fewest;
}

static void print_durability(bool on_disk, u64 replicas)
{
    u64 copies = replicas / 2 + 1;

    if (replicas == 1 && on_disk)
        printf("  A write is acknowledged when it is on the disk of the only replica. The write survives crashes and power failures.\n"
               "  There is no other replica: if that disk fails, all data is lost.\n\n");
    else if (replicas == 1)
        printf("  A write is acknowledged when it is in the memory of the only replica, and reaches the disk soon afterwards.\n"
               "  A crash or power failure loses the latest writes. If the disk fails, all data is lost.\n\n");
    else if (on_disk)
        printf("  A write is acknowledged when it is on the disks of %lu of %lu replicas. The write survives the loss of any %lu of "
               "them,\n"
               "  and a power failure on all replicas at once.\n\n",
               copies, replicas, copies - 1);
    else
        printf("  A write is acknowledged when it is in the memory of %lu of %lu replicas, and reaches their disks soon afterwards. The "
               "write\n"
               "  survives the loss of any %lu of them. If a majority loses power at once, the latest writes are lost.\n\n",
               copies, replicas, copies - 1);
}

static void print_settings(const struct json *j, u32 k, u64 voters)
{
    bool on_disk = str_equal(json_get_str(j, k, "durability"), STR("disk"));
    u64 wanted = json_get_u64(j, k, "replicas"), groups = json_get_u64(j, k, "groups");
    u64 replicas = u64_min(voters, wanted);

    printf("keyspace %.*s\n\n", STR_ARG(json_get_str(j, k, "name")));
    printf("consistency %.*s\n"
           "  The keyspace behaves like a single copy. Each write takes effect atomically between its request and its reply.\n"
           "  The read level does not affect writes. Protocol: Raft, %lu %s of %lu %s.\n",
           STR_ARG(json_get_str(j, k, "consistency")), groups, groups == 1 ? "group" : "groups each", replicas,
           replicas == 1 ? "replica" : "replicas");
    if (replicas < wanted) printf("  The target is %lu replicas. The cluster adds the rest automatically when enough nodes exist.\n", wanted);
    printf("\n");
    printf("level %.*s\n"
           "  The default consistency level of reads (quorate ks set NAME level=LEVEL). Override it for a connection with CLIENT LEVEL,\n"
           "  or for one read with AT LEVEL command. EXEC always runs on the leader. READONLY selects the level follower.\n\n",
           STR_ARG(json_get_str(j, k, "level")));
    printf("durability %.*s\n", STR_ARG(json_get_str(j, k, "durability")));
    print_durability(on_disk, replicas);
}

static void print_eventual(const struct json *j, u32 k)
{
    u64 replicas = json_get_u64(j, k, "replicas"), majority = replicas / 2 + 1;
    u64 reads = json_get_u64(j, k, "read"), writes = json_get_u64(j, k, "write");

    reads = reads ? reads : majority;
    writes = writes ? writes : majority;
    str consistency = json_get_str(j, k, "consistency");
    bool is_sloppy = str_equal(json_get_str(j, k, "sloppy"), STR("on"));
    printf("keyspace %.*s\n\n"
           "consistency %.*s\n"
           "  Every replica accepts writes, even during a network partition. Replicas merge their writes when they reconnect:\n"
           "  all increments count, all added members and fields stay, a removal affects only the data that it saw, and the later\n"
           "  of two strings is shown. Commands that cannot be merged are refused (-NOMERGE, -NOCAS).\n"
           "  docs/reference/consistency.md lists the rules.\n\n",
           STR_ARG(json_get_str(j, k, "name")), STR_ARG(consistency));
    if (str_equal(consistency, STR("causal")))
        printf("  A write becomes visible only together with the writes that its writer had seen. On any node, a connection sees\n"
               "  everything that it has read or written. Q.TOKEN passes this guarantee to another connection. If no reachable replica\n"
               "  is recent enough, the read fails with -STALE.\n\n");
    printf("write=%lu  A write is acknowledged when it is on the disks of %lu of %lu replicas. The rest get it in the background.\n"
           "read=%lu   A read asks %lu of them%s. AT local asks the nearest replica.\n",
           writes, writes, replicas, reads, reads,
           reads + writes > replicas && !is_sloppy ? ", so it sees every write that was acknowledged before" : ", so it may miss the latest writes");
    if (is_sloppy)
        printf("sloppy=on Other nodes hold writes for unreachable replicas (hinted handoff) and count towards the write quorum.\n"
               "          Reads may miss such writes until the replicas return.\n");
    if (reads == 1 && writes == replicas && replicas > 1 && !is_sloppy)
        printf("         A replica without contact to any other for a second may have been replaced, so it serves only AT r=1 and AT "
               "local.\n");
}

static void print_registers(const struct json *j, u32 k)
{
    u64 replicas = json_get_u64(j, k, "replicas");

    printf("keyspace %.*s\n\n"
           "consistency linearizable, leader none\n"
           "  Any %lu of %lu replicas agree on each key separately, so a node failure causes no election and no pause. A read sees\n"
           "  every acknowledged write of its key. Values are strings. Commands on several keys are refused (-ONEKEY).\n\n"
           "durability disk\n"
           "  A write is acknowledged when %lu of %lu replicas have it on disk.\n",
           STR_ARG(json_get_str(j, k, "name")), replicas / 2 + 1, replicas, replicas / 2 + 1, replicas);
}

static void print_anomaly(u32 a)
{
    const struct anomaly *example = &anomalies[a];
    bool any = false;

    printf("%s\n    %s\n    %s\n  can be seen: ", example->name, example->first, example->second);
    for (u8 kind = 0; kind < LEVEL_KINDS; kind++) {
        if (!(level_anomalies(kind) & BIT(a))) continue;
        printf("%s%s", any ? ", " : "", word_of(kind));
        any = true;
    }
    printf("%s\n  never:       ", any ? "" : "at no level");
    any = false;
    for (u8 kind = 0; kind < LEVEL_KINDS; kind++) {
        if (level_anomalies(kind) & BIT(a)) continue;
        printf("%s%s", any ? ", " : "", word_of(kind));
        any = true;
    }
    printf("\n\n");
}

static void print_ledger(const struct json *j, u32 k)
{
    u64 replicas = json_get_u64(j, k, "replicas"), f = json_get_u64(j, k, "f");

    printf("keyspace %.*s\n\n", STR_ARG(json_get_str(j, k, "name")));
    printf("consistency byzantine\n"
           "  A ledger behaves like a single copy, even if %lu of its %lu members lie. A write or read takes effect when %lu members\n"
           "  agree on its order and have it on disk. Protocol: PBFT.\n\n", f, replicas, 2 * f + 1);
    printf("trust\n"
           "  A client that connects to a node trusts that node. quorate agent runs on the client's machine and accepts only replies\n"
           "  that %lu members signed. Q.PROOF returns a proof that quorate verify checks offline.\n\n", f + 1);
    printf("commands\n"
           "  Only single-key commands on strings are supported. Other commands are refused (-ONEKEY).\n");
}

static void print_etcd(const struct json *j, u32 k, u64 voters)
{
    u64 replicas = u64_min(voters, json_get_u64(j, k, "replicas"));
    str durability = json_get_str(j, k, "durability"), lock = json_get_str(j, k, "require-fence");

    printf("keyspace %.*s\n\n"
           "model etcd\n"
           "  The keyspace is one Raft group of %lu %s, and never splits. Each write that changes a key gets the next revision.\n"
           "  Older revisions can be read and watched until they are compacted.\n\n"
           "reads\n"
           "  A Range is linearizable: it sees every acknowledged write. A serializable Range is answered by the nearest replica,\n"
           "  also without a quorum, and may miss the latest writes.\n\n"
           "watches\n"
           "  A watcher gets each event once, in revision order. A watcher that falls behind a compaction is cancelled.\n\n",
           STR_ARG(json_get_str(j, k, "name")), replicas, replicas == 1 ? "replica" : "replicas");
    if (lock.len)
        printf("require-fence %.*s\n"
               "  A write is refused unless it carries the token of this lock's current holder (metadata quorate-fence).\n\n",
               STR_ARG(lock));
    printf("durability %.*s\n", STR_ARG(durability));
    print_durability(str_equal(durability, STR("disk")), replicas);
    printf("docs/reference/etcd.md describes each RPC.\n");
}

static void print_bucket(const struct json *j, u32 k)
{
    printf("keyspace %.*s\n\n"
           "model bucket\n"
           "  Each object name is a linearizable register: a read sees the latest acknowledged write. An object appears whole or\n"
           "  not at all. A listing is linearizable within each partition, and is no snapshot.\n\n"
           "code %.*s\n"
           "  A large object is stored as data and parity fragments on different nodes. Names and small objects are stored on %lu\n"
           "  replicas. A write is acknowledged when it is on disk.\n\n"
           "docs/reference/s3.md describes each operation, and the failures that each code survives.\n",
           STR_ARG(json_get_str(j, k, "name")), STR_ARG(json_get_str(j, k, "code")), json_get_u64(j, k, "replicas"));
}

static int explain_run(struct verb_call *call)
{
    char name[256], path[300];

    if (!url_put(name, sizeof name, call->words[0])) return 2;
    if (call->row_count) return explain_advise(call, name);
    snprintf(path, sizeof path, "/v1/groups?keyspace=%s", name);
    if (!call->json && !call_get(call, path)) return call_status(call);
    u64 voters = call->json ? 0 : fewest_voters(&call->answer);
    snprintf(path, sizeof path, "/v1/keyspaces/%s", name);
    if (!call_get(call, path)) return call_status(call);
    u32 keyspace = json_get(&call->answer, 0, "keyspace");
    if (str_equal(json_get_str(&call->answer, keyspace, "model"), STR("etcd"))) {
        print_etcd(&call->answer, keyspace, voters);
        return 0;
    }
    if (str_equal(json_get_str(&call->answer, keyspace, "model"), STR("bucket"))) {
        print_bucket(&call->answer, keyspace);
        return 0;
    }
    if (str_equal(json_get_str(&call->answer, keyspace, "model"), STR("ledger-copy"))) {
        printf("keyspace %s\n\nmodel ledger-copy\n"
               "  A restored ledger. The copy refuses writes, and serves reads and Q.PROOF as of one signed checkpoint.\n",
               name);
        return 0;
    }
    if (str_equal(json_get_str(&call->answer, keyspace, "consistency"), STR("byzantine"))) {
        print_ledger(&call->answer, keyspace);
        return 0;
    }
    if (!str_equal(json_get_str(&call->answer, keyspace, "consistency"), STR("linearizable"))) {
        print_eventual(&call->answer, keyspace);
        return 0;
    }
    if (str_equal(json_get_str(&call->answer, keyspace, "leader"), STR("none"))) {
        print_registers(&call->answer, keyspace);
        return 0;
    }
    print_settings(&call->answer, keyspace, voters);
    for (u8 kind = 0; kind < LEVEL_KINDS; kind++) printf("  %-10s  a read sees %s\n", word_of(kind), level_words[kind].promise);
    printf("\n"
           "Anomalies by read level (x starts as 1; A and B are clients):\n\n");
    for (u32 a = 0; a < ANOMALY_KINDS; a++) print_anomaly(a);
    if (!str_equal(json_get_str(&call->answer, json_get(&call->answer, 0, "keyspace"), "durability"), STR("disk")))
        printf("durability=memory adds one anomaly at every level: if a majority crashes and an operator accepts the loss, the latest\n"
               "acknowledged writes disappear, even if clients have read them.\n\n");
    printf("quorate price %s shows the current cost of each level; docs/reference/consistency.md has examples.\n", call->words[0]);
    return 0;
}

static const struct verb verbs[] = {{NULL, "KEYSPACE [tolerate=ANOMALIES]", "", 1, 1, VERB_ROWS | VERB_ONCE, explain_run, NULL}};

const struct noun explain_noun = {"explain",
                                  "Describe the guarantees of a keyspace: consistency, default read level and durability. Each possible "
                                  "anomaly comes\n"
                                  "with a two-line example. With tolerate=, advise the cheapest read level that allows only the anomalies in a list with commas:\n"
                                  "stale-read or stale-read:MS, unbounded-staleness, non-monotonic-read, missing-own-write,\n"
                                  "missing-own-write-after-reconnecting, reordering, or none.",
                                  verbs, ARRAY_LEN(verbs),
                                  "  quorate explain default\n"
                                  "  quorate explain orders --node 10.0.0.2:8379\n"
                                  "  quorate explain default tolerate=stale-read,unbounded-staleness,reordering\n"
                                  "  redis-cli Q.EXPLAIN GET x     show the guarantees of one request\n"};
