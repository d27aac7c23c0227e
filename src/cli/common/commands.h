/* The subcommands of `quorate` that live here, one file each. argv[0] is the subcommand's name; the
 * result is the exit status: 0, 1 a failure, 2 a wrong command line. */
#pragma once

#include "base/types.h"

#define QUORATE_VERSION "0.4.0" /* CMake reads it here, for packages */
/* Of the help, the manual page and the package. tests/operations/cli compares the copies in share/ with it. */
#define QUORATE_SUMMARY "distributed database that speaks the Redis, etcd, Kafka and S3 protocols"

extern const char program_commit[]; /* main.c: what it was built from; "" where nobody knows */

int sim_main(int argc, char **argv);
int start_main(int argc, char **argv);
int demo_main(int argc, char **argv);
int wal_main(int argc, char **argv);
int version_main(int argc, char **argv);
int help_main(int argc, char **argv);
int import_main(int argc, char **argv);
int proxy_main(int argc, char **argv);
void import_print_names(void); /* of its flags, for completion */
int agent_main(int argc, char **argv);
int check_command_main(int argc, char **argv);
int bench_command_main(int argc, char **argv);
int protocols_main(int argc, char **argv); /* quorate bench --protocols */

struct noun;
struct command {
    const char *name, *summary;
    int (*run)(int argc, char **argv); /* NULL: noun_main runs the noun */
    const struct noun *noun;           /* NULL: it has no verbs */
    const char *task;                  /* the heading in the help; rows of one task are adjacent */
};
int command_run(const struct command *c, int argc, char **argv);
extern const struct noun audit_noun, cert_noun, secret_noun, config_noun, price_noun, why_unavailable_noun, explain_noun;
extern const struct noun events_noun, export_noun, backup_noun, schedule_noun, restore_noun, status_noun, top_noun, ks_noun, topic_noun, bucket_noun, node_noun, group_noun, settings_noun, limits_noun, rebalance_noun, version_noun;
extern const struct noun encryption_noun, feed_noun, saga_noun;
extern const struct noun residency_noun, subject_noun;
extern const struct noun origin_noun, link_noun, service_noun;
extern const struct noun dp_noun, sum_noun;
extern const struct noun trigger_noun, view_noun, processor_noun, consumer_noun;
extern const struct noun why_divergent_noun;
extern const struct noun metrics_noun, forecast_noun, logs_noun, bundle_noun;
extern const struct noun verify_noun, ledger_noun;
extern const struct noun user_noun, role_noun;
extern const struct noun sql_noun;
extern const struct noun chaos_noun;
struct json;
void nodes_print(const struct json *j, u32 nodes, const char *indent);
void groups_print(const struct json *j, u32 groups, const char *indent);
struct table;
void group_put_leader(struct table *t, const struct json *j, u32 group, const char *unknown);
extern const struct command commands_table[]; /* main.c; ends with a NULL name */
