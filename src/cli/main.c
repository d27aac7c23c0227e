/* `quorate COMMAND ...`: one row per subcommand. */
#include "cli/client/dial.h"
#include "cli/client/profile.h"
#include "cli/common/commands.h"
#include "cli/common/output.h"
#include "cli/recover/recover_cmd.h"
#include "cli/setup/setup.h"
#include "cli/spec/spec_cmd.h"
#include "feature/features.h"

#include <stdio.h>
#include <string.h>

const char program_commit[] = QUORATE_COMMIT; /* from tools/commit.cmake, for this file alone: each commit builds little */

static const char set_up[] = "Set up a cluster",
                  watch[] = "Watch and diagnose",
                  define[] = "Define keyspaces, topics and buckets",
                  operate[] = "Change the cluster",
                  protect[] = "Back up, restore and migrate",
                  secure[] = "Control access",
                  derive[] = "Query and process data",
                  route[] = "Route traffic",
                  privacy[] = "Protect personal data",
                  ledgers[] = "Use Byzantine fault tolerant ledgers",
                  test[] = "Test and measure",
                  other[] = "Get help";

const struct command commands_table[] = {
    {"demo", "run a local cluster of several nodes", demo_main, NULL, set_up},
    {"init", "write the bundles and the client profile of a secured cluster", NULL, &init_noun, set_up},
    {"install", "install a bundle on this host, and start its node", NULL, &install_noun, set_up},
    {"clients", "print settings for redis-cli, etcdctl, Kafka clients and the AWS CLI", NULL, &clients_noun, set_up},
    {"start", "run one node (by default, a durable one-node cluster)", start_main, NULL, set_up},
    {"config", "check a configuration file, or show a node's settings", NULL, &config_noun, set_up},
    {"status", "show nodes, groups, replication lag, disks and warnings", NULL, &status_noun, watch},
    {"top", "show live cluster activity, refreshed every second", NULL, &top_noun, watch},
    {"events", "list recent cluster events in causal order", NULL, &events_noun, watch},
    {"logs", "print or follow the recent log lines of all nodes", NULL, &logs_noun, watch},
    {"metrics", "show the metric history of a node", NULL, &metrics_noun, watch},
    {"forecast", "estimate when disk, memory and connections will reach their limits", NULL, &forecast_noun, watch},
    {"limits", "show a node's limits and their current use", NULL, &limits_noun, watch},
    {"why-unavailable", "diagnose an unavailable keyspace and suggest a fix", NULL, &why_unavailable_noun, watch},
    {"why-divergent", "compare the replicas of a key in an eventual keyspace", NULL, &why_divergent_noun, watch},
    {"bundle", "write a support bundle without secrets or user data", NULL, &bundle_noun, watch},
    {"ks", "create, list, change and drop keyspaces", NULL, &ks_noun, define},
    {"topic", "create, list, describe, change and delete Kafka topics", NULL, &topic_noun, define},
    {"bucket", "check the fragments of S3 buckets", NULL, &bucket_noun, define},
    {"explain", "describe the guarantees and anomalies of a keyspace", NULL, &explain_noun, define},
    {"price", "show the latency of each consistency level in a keyspace", NULL, &price_noun, define},
    {"spec", "print the cluster's configuration as a YAML file", NULL, &spec_noun, define},
    {"diff", "show how the cluster differs from a spec file", NULL, &diff_noun, define},
    {"apply", "change the cluster to match a spec file", NULL, &apply_noun, define},
    {"node", "list, drain and remove nodes", NULL, &node_noun, operate},
    {"group", "list, move, split and merge groups (partitions)", NULL, &group_noun, operate},
    {"rebalance", "show, pause and resume rebalancing", NULL, &rebalance_noun, operate},
    {"settings", "show or change cluster-wide settings", NULL, &settings_noun, operate},
    {"version", "print the version, or raise the cluster's format level", version_main, &version_noun, operate},
    {"backup", "write a consistent backup of all keyspaces to a directory or to S3", NULL, &backup_noun, protect},
    {"schedule", "take, rehearse and expire backups at intervals", NULL, &schedule_noun, protect},
    {"restore", "restore a backup into a cluster", NULL, &restore_noun, protect},
    {"recover", "continue from the surviving nodes after the loss of a majority", NULL, &recover_noun, protect},
    {"import", "import keys from a running Redis, Valkey or etcd, or from Redis files", import_main, NULL, protect},
    {"export", "export a keyspace as a Redis dump file (RDB)", NULL, &export_noun, protect},
    {"link", "mirror, cache or merge with a keyspace of another cluster", NULL, &link_noun, protect},
    {"user", "manage users and test their permissions", NULL, &user_noun, secure},
    {"role", "manage roles: sets of rules that users share", NULL, &role_noun, secure},
    {"cert", "create, renew, reload and show TLS certificates", NULL, &cert_noun, secure},
    {"secret", "manage the cluster secret and create join tokens", NULL, &secret_noun, secure},
    {"encryption", "show and rotate the disk encryption keys", NULL, &encryption_noun, secure},
    {"audit", "verify that an audit log is unmodified", NULL, &audit_noun, secure},
    {"sql", "run a read-only SQL statement on a snapshot of a keyspace", NULL, &sql_noun, derive},
    {"feed", "print the change feed of a keyspace", NULL, &feed_noun, derive},
    {"trigger", "run a function once for each change or record", NULL, &trigger_noun, derive},
    {"view", "create, rebuild and verify materialised views", NULL, &view_noun, derive},
    {"processor", "aggregate records in windows of event time", NULL, &processor_noun, derive},
    {"consumer", "inspect and control triggers, views and processors", NULL, &consumer_noun, derive},
    {"saga", "define, start and inspect sagas", NULL, &saga_noun, derive},
    {"origin", "make a keyspace a cache over HTTP or PostgreSQL", NULL, &origin_noun, derive},
    {"service", "register and list the instances of services", NULL, &service_noun, route},
    {"proxy", "balance HTTP, Redis and TCP clients over a service, and answer DNS queries", proxy_main, NULL, route},
    {"residency", "check that a keyspace is inside its datacentres", NULL, &residency_noun, privacy},
    {"subject", "export, erase and purge the data of one person", NULL, &subject_noun, privacy},
    {"dp", "define data sets, and run differentially private queries", NULL, &dp_noun, privacy},
    {"sum", "add up secret-shared vectors across separate clusters", NULL, &sum_noun, privacy},
    {"ledger", "show and change the members and policy of a ledger", NULL, &ledger_noun, ledgers},
    {"agent", "run a Redis proxy that verifies the replies of a ledger", agent_main, NULL, ledgers},
    {"verify", "verify a ledger proof offline", NULL, &verify_noun, ledgers},
    {"chaos", "inject faults into a running cluster, and check what its clients see", NULL, &chaos_noun, test},
    {"check", "check a history or live traffic for consistency violations", check_command_main, NULL, test},
    {"bench", "benchmark a running server or single components", bench_command_main, NULL, test},
    {"sim", "run whole clusters in the deterministic simulator", sim_main, NULL, test},
    {"wal", "verify or inspect a node's write-ahead log", wal_main, NULL, test},
    {"help", "show the help of a command", help_main, NULL, other},
    {0},
};

/* A profile that is missing or wrong stops only the commands that could use it. An agent takes none,
 * because its clients act as its user without a login. */
static int run(const struct command *c, int argc, char **argv)
{
    bool is_client = c->run != start_main && c->run != demo_main && c->run != agent_main && c->noun != &init_noun && c->noun != &install_noun;

    if (is_client && !profile_load() && c->run != help_main) return 2;
    int status = command_run(c, argc, argv);
    profile_unload();
    return status;
}

int main(int argc, char **argv)
{
    const char *name = argc > 1 ? argv[1] : "help";

    (void)features_register(); /* the rules of users name their commands */
    output_escape_controls();
    if (argc > 1 && strcmp(name, "start") != 0 && strcmp(name, "demo") != 0 && strcmp(name, "help") != 0) {
        argc = dial_take_flags(argc, argv);
        if (argc < 0) return 2;
    }
    if (strcmp(name, "--help") == 0 || strcmp(name, "-h") == 0) name = "help";
    if (strcmp(name, "--version") == 0) name = "version";
    for (const struct command *c = commands_table; c->name; c++)
        if (strcmp(name, c->name) == 0) return argc > 1 ? run(c, argc - 1, argv + 1) : run(c, argc, argv);
    fprintf(stderr, "quorate: no such command: %s; see quorate help\n", name);
    return 2;
}
