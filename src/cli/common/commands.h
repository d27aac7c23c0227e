/* The subcommands of `quorate` that live here, one file each. argv[0] is the subcommand's name; the
 * result is the exit status: 0, 1 a failure, 2 a wrong command line. */
#pragma once

#include "base/types.h"

#define QUORATE_VERSION "0.1.0" /* CMake reads it here, for packages */
/* Of the help, the manual page and the package. tests/operations/cli compares the copies in share/ with it. */
#define QUORATE_SUMMARY "distributed database that speaks the Redis, etcd, Kafka and S3 protocols"

extern const char program_commit[]; /* main.c: what it was built from; "" where nobody knows */

int sim_main(int argc, char **argv);
int start_main(int argc, char **argv);
int demo_main(int argc, char **argv);
int wal_main(int argc, char **argv);
int version_main(int argc, char **argv);
int help_main(int argc, char **argv);
int ks_main(int argc, char **argv);
int bucket_main(int argc, char **argv);
int topic_main(int argc, char **argv);
int node_main(int argc, char **argv);
int group_main(int argc, char **argv);
int user_main(int argc, char **argv);
int role_main(int argc, char **argv);
int status_main(int argc, char **argv);
int events_main(int argc, char **argv);
int metrics_main(int argc, char **argv);
int forecast_main(int argc, char **argv);
int logs_main(int argc, char **argv);
int bundle_main(int argc, char **argv);
int top_main(int argc, char **argv);
int price_main(int argc, char **argv);
int why_unavailable_main(int argc, char **argv);
int why_divergent_main(int argc, char **argv);
int explain_main(int argc, char **argv);
int cert_main(int argc, char **argv);
int backup_main(int argc, char **argv);
int restore_main(int argc, char **argv);
int import_main(int argc, char **argv);
int sql_main(int argc, char **argv);
int chaos_main(int argc, char **argv);
int origin_main(int argc, char **argv);
int link_main(int argc, char **argv);
int dp_main(int argc, char **argv);
int sum_main(int argc, char **argv);
int proxy_main(int argc, char **argv);
int service_main(int argc, char **argv);
int export_main(int argc, char **argv);
int feed_main(int argc, char **argv);
int saga_main(int argc, char **argv);
int trigger_main(int argc, char **argv);
int view_main(int argc, char **argv);
int processor_main(int argc, char **argv);
int consumer_main(int argc, char **argv);
void import_print_names(void); /* of its flags, for completion */
int settings_main(int argc, char **argv);
int config_main(int argc, char **argv);
int audit_main(int argc, char **argv);
int verify_main(int argc, char **argv);
int agent_main(int argc, char **argv);
int ledger_main(int argc, char **argv);
int secret_main(int argc, char **argv);
int encryption_main(int argc, char **argv);
int residency_main(int argc, char **argv);
int subject_main(int argc, char **argv);
int limits_main(int argc, char **argv);
int rebalance_main(int argc, char **argv);
int check_command_main(int argc, char **argv);
int bench_command_main(int argc, char **argv);
int protocols_main(int argc, char **argv); /* quorate bench --protocols */

struct noun;
struct command {
    const char *name, *summary;
    int (*run)(int argc, char **argv);
    const struct noun *noun; /* for completion; NULL: it has no verbs */
};
extern const struct noun audit_noun, cert_noun, secret_noun, config_noun, price_noun, why_unavailable_noun, explain_noun;
extern const struct noun events_noun, export_noun, backup_noun, restore_noun, status_noun, top_noun, ks_noun, topic_noun, bucket_noun, node_noun, group_noun, settings_noun, limits_noun, rebalance_noun, version_noun;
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
