/* `quorate COMMAND ...`: one row per subcommand. */
#include "cli/client/dial.h"
#include "cli/common/commands.h"
#include "cli/common/output.h"
#include "cli/recover/recover_cmd.h"
#include "cli/spec/spec_cmd.h"
#include "feature/features.h"

#include <stdio.h>
#include <string.h>

const char program_commit[] = QUORATE_COMMIT; /* from tools/commit.cmake, for this file alone: each commit builds little */

const struct command commands_table[] = {
    {"start", "run one node (by default, a durable one-node cluster)", start_main, NULL},
    {"demo", "run a local cluster of several nodes", demo_main, NULL},
    {"status", "show nodes, groups, replication lag, disks and warnings", NULL, &status_noun},
    {"events", "list recent cluster events in causal order", NULL, &events_noun},
    {"metrics", "show the metric history of a node", NULL, &metrics_noun},
    {"forecast", "estimate when disk, memory and connections will reach their limits", NULL, &forecast_noun},
    {"logs", "print or follow the recent log lines of all nodes", NULL, &logs_noun},
    {"bundle", "write a support bundle without secrets or user data", NULL, &bundle_noun},
    {"top", "show live cluster activity, refreshed every second", NULL, &top_noun},
    {"price", "show the latency of each consistency level in a keyspace", NULL, &price_noun},
    {"why-unavailable", "diagnose an unavailable keyspace and suggest a fix", NULL, &why_unavailable_noun},
    {"why-divergent", "compare the replicas of a key in an eventual keyspace", NULL, &why_divergent_noun},
    {"explain", "describe the guarantees and anomalies of a keyspace", NULL, &explain_noun},
    {"ks", "create, list, change and drop keyspaces", NULL, &ks_noun},
    {"topic", "create, list, describe, change and delete Kafka topics", NULL, &topic_noun},
    {"bucket", "check the fragments of S3 buckets", NULL, &bucket_noun},
    {"node", "list, drain and remove nodes", NULL, &node_noun},
    {"group", "list, move, split and merge groups (partitions)", NULL, &group_noun},
    {"user", "manage users and test their permissions", NULL, &user_noun},
    {"role", "manage roles: sets of rules that users share", NULL, &role_noun},
    {"rebalance", "show, pause and resume rebalancing", NULL, &rebalance_noun},
    {"spec", "print the cluster's configuration as a YAML file", NULL, &spec_noun},
    {"diff", "show how the cluster differs from a spec file", NULL, &diff_noun},
    {"apply", "change the cluster to match a spec file", NULL, &apply_noun},
    {"backup", "write a consistent backup of all keyspaces to a directory or to S3", NULL, &backup_noun},
    {"schedule", "take, rehearse and expire backups at intervals", NULL, &schedule_noun},
    {"restore", "restore a backup into a cluster", NULL, &restore_noun},
    {"recover", "continue from the surviving nodes after the loss of a majority", NULL, &recover_noun},
    {"import", "import keys from a running Redis, Valkey or etcd, or from Redis files", import_main, NULL},
    {"feed", "print the change feed of a keyspace", NULL, &feed_noun},
    {"trigger", "run a function once for each change or record", NULL, &trigger_noun},
    {"view", "create, rebuild and verify materialised views", NULL, &view_noun},
    {"processor", "aggregate records in windows of event time", NULL, &processor_noun},
    {"consumer", "inspect and control triggers, views and processors", NULL, &consumer_noun},
    {"origin", "make a keyspace a cache over HTTP or PostgreSQL", NULL, &origin_noun},
    {"link", "mirror, cache or merge with a keyspace of another cluster", NULL, &link_noun},
    {"service", "register and list the instances of services", NULL, &service_noun},
    {"proxy", "balance HTTP, Redis and TCP clients over a service, and answer DNS queries", proxy_main, NULL},
    {"saga", "define, start and inspect sagas", NULL, &saga_noun},
    {"export", "export a keyspace as a Redis dump file (RDB)", NULL, &export_noun},
    {"sql", "run a read-only SQL statement on a snapshot of a keyspace", NULL, &sql_noun},
    {"dp", "define data sets, and run differentially private queries", NULL, &dp_noun},
    {"sum", "add up secret-shared vectors across separate clusters", NULL, &sum_noun},
    {"config", "check a configuration file, or show a node's settings", NULL, &config_noun},
    {"cert", "create, renew, reload and show TLS certificates", NULL, &cert_noun},
    {"settings", "show or change cluster-wide settings", NULL, &settings_noun},
    {"audit", "verify that an audit log is unmodified", NULL, &audit_noun},
    {"ledger", "show and change the members and policy of a ledger", NULL, &ledger_noun},
    {"agent", "run a Redis proxy that verifies the replies of a ledger", agent_main, NULL},
    {"verify", "verify a ledger proof offline", NULL, &verify_noun},
    {"secret", "manage the cluster secret and create join tokens", NULL, &secret_noun},
    {"encryption", "show and rotate the disk encryption keys", NULL, &encryption_noun},
    {"residency", "check that a keyspace is inside its datacentres", NULL, &residency_noun},
    {"subject", "export, erase and purge the data of one person", NULL, &subject_noun},
    {"limits", "show a node's limits and their current use", NULL, &limits_noun},
    {"sim", "run whole clusters in the deterministic simulator", sim_main, NULL},
    {"check", "check a history or live traffic for consistency violations", check_command_main, NULL},
    {"chaos", "inject faults into a running cluster, and check what its clients see", NULL, &chaos_noun},
    {"bench", "benchmark a running server or single components", bench_command_main, NULL},
    {"wal", "verify or inspect a node's write-ahead log", wal_main, NULL},
    {"version", "print the version, or raise the cluster's format level", version_main, &version_noun},
    {"help", "show the help of a command", help_main, NULL},
    {0},
};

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
        if (strcmp(name, c->name) == 0)
            return argc > 1 ? command_run(c, argc - 1, argv + 1) : command_run(c, argc, argv);
    fprintf(stderr, "quorate: no such command: %s; see quorate help\n", name);
    return 2;
}
