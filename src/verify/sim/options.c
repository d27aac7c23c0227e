#include "base/units.h"
#include "verify/sim/options.h"
#include "verify/sim/links/links.h"

#include "base/assert.h"
#include "feature/features.h"
#include "verify/sim/drill/drill.h"
#include "verify/sim/faults.h"
#include "verify/sim/swarm/swarm.h"
#include "verify/sim/world.h"
#include "verify/sim/workload/table.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void sim_options_defaults(struct sim_options *o)
{
    *o = (struct sim_options){.seed_first = 1, .seed_last = 50, .until = 60 * NANOS_SEC, .jobs = 2, .doors = features_register()};
}

void sim_print_help(void)
{
    fputs("usage: quorate sim [options]\n\n"
          "Run whole clusters of the real node code with simulated time, network and disks, inject faults, and check\n"
          "the clients' histories. Runs are deterministic: the same seed gives the same run, bit for bit.\n\n"
          "  --seeds A-B       the seeds to run (1-50)\n"
          "  --until TIME      simulated time per seed, like 60s, 500ms or 5m (60s)\n"
          "  --jobs N          parallel processes; 0 runs all seeds in this process, for a debugger (2)\n"
          "  --nodes N         number of nodes: 1 to 7, or up to 15 with --cluster (chosen by the seed: 3, sometimes 5)\n"
          "  --reactors N      event loops per node, 1 to 8; connections and replicas move between them (1)\n"
          "  --founders N      number of founding nodes; afterwards nodes join, leave and are replaced (all)\n"
          "  --cluster         simulate cluster operations: 3 nodes found the cluster; nodes join and are drained,\n"
          "                    removed and replaced; keyspaces with many partitions are created and dropped\n"
          "  --memory          like --cluster, with durability=memory; a minority of nodes crashes at a time, or\n"
          "                    all nodes lose power\n"
          "  --eventual        like --cluster, with keyspaces that accept writes on both sides of long network partitions\n"
          "  --upgrade         like --cluster, with a rolling upgrade: nodes start on an older version and are upgraded\n"
          "                    and rolled back one by one, until all are new and the format level is raised\n"
          "  --transactions    like --cluster, with transactions across partitions\n"
          "  --past            like --transactions, with snapshot reads in keyspaces with history. Clock skew is below\n"
          "                    clock-bound, except in every fourth seed, where writes are refused or clock-bound is 0\n"
          "  --etcd            like --cluster, with clients of the etcd API: transactions, watches, leases and locks.\n"
          "                    Seeds last 30s by default\n"
          "  --kafka           like --cluster, with Kafka clients: producers, groups, transactions and queues,\n"
          "                    on topics with retention and compaction. Seeds last 30s by default\n"
          "  --s3              like --cluster, with S3 clients: objects as copies and erasure-coded, uploads and buckets.\n"
          "                    Seeds last 30s by default\n"
          "  --links           two clusters with a link between them; the link is cut, nodes are killed, and mirrors\n"
          "                    are switched. --workloads names one mode; --mode and --faults do not apply. Seeds last 20s\n"
          "  --swarm           like --cluster, with a random subset of all engines, workloads and operations per seed;\n"
          "                    the summary lists feature pairs that no seed reached. Seeds last 30s by default\n"
          "  --with LIST       with --swarm, skip seeds that lack any of these features\n"
          "  --features LIST   with --swarm, every seed has only these features and what they need; at most 12 may\n"
          "                    be workloads or kinds of keyspaces\n"
          "  --drill           like --swarm, on six nodes in three racks. An operator fills, breaks and wipes disks, nodes\n"
          "                    and racks as soon as a signal of the cluster allows that, and follows the printed advice\n"
          "  --steps LIST      with --drill, take only these steps\n"
          "  --signals LIST    with --drill, trust only these signals\n"
          "  --plain           no faults, and default settings on every node\n"
          "  --mode MODE       both: faults for 80% of the time, then every operation must finish (the default);\n"
          "                    safety: faults to the end; liveness: faults for half the time\n"
          "  --faults LIST     inject only these kinds of faults; none: no faults\n"
          "  --workloads LIST  run only these workloads\n"
          "  --config FILE     read nodes, racks, keyspaces, settings and faults from a file; later options override\n"
          "                    the file. docs/how-to/simulate.conf is an example\n"
          "  --mutant NAME     enable one known bug (needs a build with -DQUORATE_MUTANTS=ON)\n"
          "  --history FILE    write the clients' history, for `quorate check FILE` (one seed)\n"
          "  --commit 2pc|3pc  instead of a cluster, simulate two- or three-phase commit during a network partition\n"
          "                    2pc:crash and 3pc:crash crash the coordinator instead\n"
          "  --fail-fast       start no more seeds after a violation\n"
          "  --verbose         print every event\n\n"
          "faults:",
          stdout);
    for (u32 i = 0; faults_name(i); i++) printf(" %s", faults_name(i));
    fputs("\nworkloads:", stdout);
    for (u32 i = 0; workload_at(i); i++) printf(" %s", workload_at(i)->name);
    fputs("\nfeatures: the workloads, and", stdout);
    for (u32 i = 0; i < FEATURE_WORKLOADS; i++) printf(" %s", feature_name(i));
    fputs("\nsteps:", stdout);
    for (u32 i = 0; drill_step_name(i); i++) printf(" %s", drill_step_name(i));
    fputs("\nsignals:", stdout);
    for (u32 i = 0; drill_signal_name(i); i++) printf(" %s", drill_signal_name(i));
    fputs("\n\n"
          "exit: 0 no violation, 1 violation, 2 invalid options\n\n"
          "examples:\n"
          "  quorate sim --seeds 1-500 --until 60s --jobs 2\n"
          "  quorate sim --seeds 17-17 --until 60s --jobs 0 --verbose\n"
          "  quorate sim --seeds 1-20 --faults partition,crash --workloads registers\n",
          stdout);
}

bool sim_list_has(const char *list, const char *word)
{
    size_t bytes = strlen(word);

    if (!list) return true;
    while (*list) {
        size_t item = strcspn(list, ",");
        if (item == bytes && strncmp(list, word, bytes) == 0) return true;
        list += item + (list[item] == ',');
    }
    return false;
}

static bool parse_u64(const char *text, const char **end, u64 *out)
{
    char *stop;
    if (*text < '0' || *text > '9') return false;
    *out = strtoull(text, &stop, 10);
    *end = stop;
    return true;
}

static bool parse_seeds(const char *text, struct sim_options *o)
{
    if (!parse_u64(text, &text, &o->seed_first)) return false;
    o->seed_last = o->seed_first;
    if (*text == 0) return true;
    return *text == '-' && parse_u64(text + 1, &text, &o->seed_last) && *text == 0 && o->seed_last >= o->seed_first;
}

static bool parse_time(const char *text, nanos *out)
{
    u64 number;
    if (units_parse_duration(str_of(text), out)) return *out > 0 && *out < 60000000 * NANOS_SEC;
    if (!parse_u64(text, &text, &number) || *text) return false;
    *out = number * NANOS_SEC;
    return *out > 0 && number < 1000000;
}

static bool parse_small(const char *text, u32 low, u32 high, u32 *out)
{
    u64 number;
    if (!parse_u64(text, &text, &number) || *text || number < low || number > high) return false;
    *out = (u32)number;
    return true;
}

static bool parse_mode(const char *text, enum sim_mode *out)
{
    static const char *const modes[] = {[SIM_BOTH] = "both", [SIM_SAFETY] = "safety", [SIM_LIVENESS] = "liveness"};
    for (u32 i = 0; i < ARRAY_LEN(modes); i++)
        if (strcmp(text, modes[i]) == 0) {
            *out = (enum sim_mode)i;
            return true;
        }
    return false;
}

static const char *workload_name(u32 row) { return workload_at(row) ? workload_at(row)->name : NULL; }

static const char *any_feature_name(u32 row) { return row < feature_count() ? feature_name(row) : NULL; }

/* Is every word of the list a name? "none" is, alone. */
static bool parse_list(const char *text, const char *(*name_of)(u32 row), const char **out)
{
    *out = text;
    if (strcmp(text, "none") == 0) return true;
    for (const char *at = text; *at;) {
        size_t item = strcspn(at, ",");
        bool known = false;
        for (u32 row = 0; name_of(row) && !known; row++)
            known = strlen(name_of(row)) == item && strncmp(at, name_of(row), item) == 0;
        if (!known) return false;
        at += item + (at[item] == ',');
    }
    return true;
}

bool sim_options_set(struct sim_options *o, const char *name, const char *value)
{
    if (strcmp(name, "--seeds") == 0) return parse_seeds(value, o);
    if (strcmp(name, "--until") == 0) return parse_time(value, &o->until);
    if (strcmp(name, "--jobs") == 0) return parse_small(value, 0, 256, &o->jobs);
    if (strcmp(name, "--nodes") == 0) return parse_small(value, 1, WORLD_CHECKED_NODES_MAX, &o->nodes);
    if (strcmp(name, "--reactors") == 0) return parse_small(value, 1, 8, &o->reactors);
    if (strcmp(name, "--founders") == 0) return parse_small(value, 1, 7, &o->founders);
    if (strcmp(name, "--mode") == 0) return parse_mode(value, &o->mode);
    if (strcmp(name, "--faults") == 0) return parse_list(value, faults_name, &o->faults);
    if (strcmp(name, "--workloads") == 0 && o->links) return parse_list(value, sim_links_scenario_name, &o->workloads);
    if (strcmp(name, "--workloads") == 0) return parse_list(value, workload_name, &o->workloads);
    if (strcmp(name, "--with") == 0) return parse_list(value, any_feature_name, &o->with);
    if (strcmp(name, "--features") == 0) return parse_list(value, any_feature_name, &o->features) && swarm_has_room_for(value);
    if (strcmp(name, "--steps") == 0) return parse_list(value, drill_step_name, &o->steps);
    if (strcmp(name, "--signals") == 0) return parse_list(value, drill_signal_name, &o->signals);
    if (strcmp(name, "--commit") == 0) {
        o->commit = value;
        return strcmp(value, "2pc") == 0 || strcmp(value, "3pc") == 0 ||
               strcmp(value, "2pc:crash") == 0 || strcmp(value, "3pc:crash") == 0;
    }
    if (strcmp(name, "--mutant") == 0) o->mutant = value;
    if (strcmp(name, "--history") == 0) o->history_path = value;
    if (strcmp(name, "--config") == 0) {
        o->config_path = value;
        return o->config_room && sim_config_read(value, o->config_room, o);
    }
    return true;
}

/* Options without a value. */
static bool take_word(struct sim_options *o, const char *name)
{
    if (strcmp(name, "--verbose") == 0 || strcmp(name, "-v") == 0) return o->verbose = true;
    if (strcmp(name, "--cluster") == 0) return o->cluster = true;
    if (strcmp(name, "--swarm") == 0) return o->cluster = o->swarm = true;
    if (strcmp(name, "--drill") == 0) return o->cluster = o->swarm = o->drill = true;
    if (strcmp(name, "--etcd") == 0) return o->cluster = o->etcd = true;
    if (strcmp(name, "--kafka") == 0) return o->cluster = o->kafka = true;
    if (strcmp(name, "--s3") == 0) return o->cluster = o->s3 = true;
    if (strcmp(name, "--links") == 0) return o->links = true;
    if (strcmp(name, "--memory") == 0) return o->cluster = o->memory = true;
    if (strcmp(name, "--eventual") == 0) return o->cluster = o->eventual = true;
    if (strcmp(name, "--upgrade") == 0) return o->cluster = o->upgrade = true;
    if (strcmp(name, "--transactions") == 0) {
        o->workloads = "appends,bank,flushes,persist,spread,tokens";
        return o->cluster = o->transactions = true;
    }
    if (strcmp(name, "--past") == 0) {
        o->workloads = "past,bank";
        return o->cluster = o->transactions = o->past = true;
    }
    if (strcmp(name, "--fail-fast") == 0) return o->stop_at_first = true;
    if (strcmp(name, "--plain") != 0) return false;
    o->faults = "none";
    return o->plain = true;
}

enum sim_parse sim_options_parse(struct sim_options *o, int argc, char **argv)
{
    static const char *const with_value[] = {"--seeds", "--until", "--jobs", "--nodes", "--reactors", "--founders", "--mode", "--faults",
                                             "--workloads", "--with", "--features", "--mutant", "--history", "--config", "--commit",
                                             "--steps", "--signals"};

    for (int i = 1; i < argc; i++)
        if (strcmp(argv[i], "--swarm") == 0 || strcmp(argv[i], "--etcd") == 0 || strcmp(argv[i], "--kafka") == 0 ||
            strcmp(argv[i], "--s3") == 0 || strcmp(argv[i], "--drill") == 0)
            o->until = 30 * NANOS_SEC;
        else if (strcmp(argv[i], "--links") == 0)
            o->until = 20 * NANOS_SEC;
    for (int i = 1; i < argc; i++) {
        const char *name = argv[i];
        bool known = false;
        if (strcmp(name, "--help") == 0 || strcmp(name, "-h") == 0) return SIM_HELP;
        if (take_word(o, name)) continue;
        for (size_t k = 0; k < ARRAY_LEN(with_value) && !known; k++) known = strcmp(name, with_value[k]) == 0;
        if (!known) {
            fprintf(stderr, "quorate sim: no option %s; --help lists them\n", name);
            return SIM_USAGE;
        }
        if (i + 1 == argc || !sim_options_set(o, name, argv[i + 1])) {
            fprintf(stderr, "quorate sim: invalid value for %s: '%s'; --help has examples\n", name,
                    i + 1 == argc ? "" : argv[i + 1]);
            return SIM_USAGE;
        }
        i++;
    }
    if (o->nodes > WORLD_VOTERS_MAX && !o->cluster) {
        fprintf(stderr, "quorate sim: one group has at most %d members; more nodes need --cluster\n", WORLD_VOTERS_MAX);
        return SIM_USAGE;
    }
    if ((o->steps || o->signals) && !o->drill) {
        fprintf(stderr, "quorate sim: %s needs --drill\n", o->steps ? "--steps" : "--signals");
        return SIM_USAGE;
    }
    if (o->drill && (o->nodes || o->founders || o->faults || o->config)) {
        fputs("quorate sim: --drill chooses its own nodes and faults\n", stderr);
        return SIM_USAGE;
    }
    if (o->with && o->features) {
        fputs("quorate sim: --with and --features exclude each other\n", stderr);
        return SIM_USAGE;
    }
    if ((o->with || o->features) && !o->swarm) {
        fprintf(stderr, "quorate sim: %s needs --swarm\n", o->with ? "--with" : "--features");
        return SIM_USAGE;
    }
    return SIM_RUN;
}
