#include "verify/sim/kafka/kafka.h"

#include "model/core/topics.h"
#include "verify/sim/churn_internal.h"
#include "verify/sim/faults.h"
#include "verify/sim/kafka/queues.h"
#include "verify/sim/standstill.h"

#include <stdio.h>

#define PHASE_MAX     (40 * NANOS_SEC)
#define STEP          (100 * NANOS_MS)
#define READING_THINK (10 * NANOS_MS)
#define DRIFT_SLACK   (200 * NANOS_MS) /* of wall clocks during a run */

enum { KAFKA_LEVEL = 3, OUTBOX_CLIENTS = 2, OUTBOX_THINK_MS = 100 };
enum { RETAIN_FOR_LEVEL = 4, RETAINED_MS = 100 };

void sim_kafka_configure(struct host *h)
{
    struct node_config *c = &h->config;
    struct prng *p = world_chance(h->world, CHANCE_KAFKA);

    /* Older programs have no such listener. */
    c->kafka_port = node_level_max(c) < KAFKA_LEVEL ? 0 : broker_protocol.port(h->world, h->id);
    (void)snprintf(c->kafka_host, sizeof c->kafka_host, "%s", c->host);
    /* A follower serves only the clients of its rack. */
    if (!c->rack[0]) (void)snprintf(c->rack, sizeof c->rack, "n%u", h->id);
    if (h->world->options->plain) return;
    /* Else the leader's log would cover nearly every absence, and few snapshots would be sent. */
    if (chance_one_in(p, 2)) c->log_bytes_max = 64 * KIB;
    c->topic_compaction_keys = 8u << prng_below(p, 6);
    c->topic_upkeep_gap_ms = (u32)prng_between(p, 50, 500);
    c->kafka_page_rows = 1 + (u32)(h->world->seed % 3); /* the same on all nodes */
    c->coordinator_cache_bytes = 1u << prng_below(p, 12);
}

/* ---- topics and clients ---- */

static void add_topic(struct sim_kafka *k, enum sim_topic topic, const char *name, u32 partitions,
                      struct kafka_log_rules rules)
{
    k->topics[topic] = (struct sim_topic_info){.name = str_of(name), .partitions = partitions};
    for (u32 i = 0; i < partitions; i++) {
        (void)snprintf(rules.name, sizeof rules.name, "%s-%u", name, i);
        k->history.logs[topic * SIM_TOPIC_PARTITIONS + i] = rules;
    }
}

/* In every second seed of a swarm, only the two groups keep the records of `recent`. */
static bool retains_for_groups(const struct world *w)
{
    return w->swarm && !w->options->drill && w->seed % 2;
}

bool sim_kafka_operate(struct churn *c, const struct core *map)
{
    const struct sim_kafka *k = c->world->kafka;
    const struct core_keyspace *topic = core_topic_named(map, k->topics[SIM_TOPIC_RECENT].name);
    struct core_command cmd;
    struct buf body = {0};

    if (!retains_for_groups(c->world) || !topic || topic->texts[CORE_RETAIN_FOR].len ||
        core_cluster(map)->version < RETAIN_FOR_LEVEL)
        return false;
    const struct core_topic_change change = {
        .action = CORE_TOPIC_ALTER,
        .id = topic->topic_id,
        .set = {(u64)1 << CORE_TOPIC_RETENTION_MS | (u64)1 << CORE_TOPIC_DISK_QUOTA,
                {[CORE_TOPIC_RETENTION_MS] = RETAINED_MS, [CORE_TOPIC_DISK_QUOTA] = 1024 * MIB}},
        .retain_for = STR("classic,incremental")};
    core_topic_command(&change, &body, &cmd);
    churn_ask(c, &cmd, "set retain-for of keyspace", topic->id);
    buf_done(&body);
    return true;
}

static void draw_topics(struct world *w, struct sim_kafka *k)
{
    struct prng *p = world_chance(w, CHANCE_KAFKA);
    u64 limits = prng_between(p, 1, 3);
    struct kafka_log_rules recent = {0}, table = {.compacts = true};

    if (limits & 1) recent.retention = prng_between(p, 1, 8) * NANOS_SEC;
    if (limits & 2) recent.retention_bytes = prng_between(p, 4, 64) * KIB;
    if (retains_for_groups(w))
        recent = (struct kafka_log_rules){.retention = RETAINED_MS * NANOS_MS,
                                          .retains_for = SIM_GROUPS};
    table.delete_retention = chance_one_in(p, 4) ? 8 * NANOS_SEC
                                                 : prng_between(p, 100, 1000) * NANOS_MS;
    add_topic(k, SIM_TOPIC_EVENTS, "events", 2, (struct kafka_log_rules){0});
    add_topic(k, SIM_TOPIC_RECENT, "recent", 1, recent);
    add_topic(k, SIM_TOPIC_TABLE, "table", 2, table);
    if (k->has_queue) {
        add_topic(k, SIM_TOPIC_JOBS, "jobs", 1, (struct kafka_log_rules){0});
        add_topic(k, SIM_TOPIC_FAILED, "failed", 1, (struct kafka_log_rules){0});
    }
    if (!k->has_transactions) return;
    add_topic(k, SIM_TOPIC_ORDERS, "orders", SIM_TRANSACTIONAL_IDS, (struct kafka_log_rules){0});
    add_topic(k, SIM_TOPIC_BALANCES, "balances", 1, table);
}

kafka_log_set sim_kafka_all_logs(const struct sim_kafka *k)
{
    kafka_log_set logs = 0;

    for (u32 i = 0; i < SIM_TOPICS; i++)
        logs |= (BIT(k->topics[i].partitions) - 1) << i * SIM_TOPIC_PARTITIONS;
    return logs;
}

bool sim_kafka_has_transactions(const struct world *w)
{
    struct prng p;

    prng_init(&p, w->seed, CHANCE_KAFKA_TRANSACTIONS);
    return chance_one_in(&p, 2);
}

static void draw_queue(const struct world *w, struct sim_kafka *k)
{
    struct prng p;

    prng_init(&p, w->seed, CHANCE_KAFKA_QUEUES);
    k->has_queue = chance_one_in(&p, 2);
    k->history.queue.log = SIM_JOBS_LOG;
    k->history.queue.deliveries_max = (u32)prng_between(&p, 2, 4);
}

static void add_client(struct world *w, const struct workload *workload, u32 think_ms)
{
    struct client *c = client_new(w, w->client_count + 1, workload, think_ms * NANOS_MS);

    c->needs.level = KAFKA_LEVEL;
    w->clients[w->client_count++] = c;
}

void sim_kafka_make_clients(struct world *w)
{
    static const struct {
        const struct broker_workload *workload;
        u32 count, think_ms;
    } rows[] = {{&broker_administrator, 1, 150},
                {&broker_idempotent_producer, 2, 100},
                {&broker_plain_producer, 1, 150},
                {&broker_consumer, 1, 50},
                {&broker_scanner, 1, 100},
                {&broker_classic_member, SIM_MEMBERS, 150},
                {&broker_incremental_member, SIM_MEMBERS, 150},
                {&broker_transactional_producer, 2 * SIM_TRANSACTIONAL_IDS, 20},
                {&broker_committed_reader, 1, 50},
                {&broker_queue_owner, 1, 100},
                {&broker_share_member, 2, 50}};
    struct sim_kafka *k = w->kafka = mem_zalloc(sizeof *k);

    k->replicas = w->founders < 3 ? 1 : 3;
    k->has_transactions = sim_kafka_has_transactions(w);
    draw_queue(w, k);
    draw_topics(w, k);
    const bool has_area[] = {true, k->has_transactions, k->has_queue};
    for (u32 row = 0; row < ARRAY_LEN(rows); row++)
        for (u32 i = 0; i < rows[row].count; i++)
            if (has_area[rows[row].workload->area])
                add_client(w, &rows[row].workload->base, rows[row].think_ms);
    for (u32 i = 0; k->has_queue && i < OUTBOX_CLIENTS; i++)
        add_client(w, &workload_outbox, OUTBOX_THINK_MS);
}

void sim_kafka_free(struct world *w)
{
    if (!w->kafka) return;
    for (u32 i = 0; i < w->client_count; i++)
        if (w->clients[i]->protocol == &broker_protocol) broker_done(w->clients[i]);
    kafka_history_done(&w->kafka->history);
    mem_free(w->kafka);
}

/* ---- progress after healing: each function returns what is still missing, or NULL ---- */

static const char *missing_writes(const struct world *w)
{
    const struct sim_kafka *k = w->kafka;
    kafka_log_set all = sim_kafka_all_logs(k);

    if (!k->is_complete) return "the administrator cannot create all partitions";
    if (k->progress.written != all) return "a partition takes no records";
    if (k->unanswered_batches) return "a batch of an idempotent producer is never acknowledged";
    for (u32 group = 0; group < SIM_GROUPS; group++) {
        kafka_log_set owned = 0;
        for (u32 i = 0; i < SIM_MEMBERS; i++) owned |= k->progress.owned[group][i];
        if (owned != all) return "a partition has no owner in a group";
        if (k->progress.committed[group] != all) return "a group cannot commit an offset";
    }
    if (k->has_transactions && k->progress.transacted != BIT(SIM_TRANSACTIONAL_IDS) - 1)
        return "a producer cannot commit a transaction";
    if (k->has_queue && k->progress.job_keys_written != SIM_ALL_JOB_KEYS)
        return "a Redis client cannot commit a key and a record";
    return NULL;
}

static const char *missing_reads(const struct world *w)
{
    const struct sim_kafka *k = w->kafka;
    kafka_log_set all = sim_kafka_all_logs(k);

    if (k->progress.listed != all) return "a partition does not tell its end offset";
    if (k->progress.consumed != all) return "a consumer does not reach the end offset";
    for (u32 group = 0; group < SIM_GROUPS; group++)
        if (!k->progress.has_read_commits[group]) return "a group cannot fetch its offsets";
    for (u32 i = 0; i < w->nodes; i++)
        if (!w->hosts[i]->parked && !(k->progress.hosts_visited & BIT(i)))
            return "a broker does not deliver the whole log of its replicas";
    SIM_EACH_LOG(log, all)
    if ((u32)__builtin_popcount(k->progress.scanned[log]) <= k->replicas / 2)
        return "only a minority of a partition's replicas serves fetches";
    if (k->has_queue && !k->progress.has_read_jobs) return "a committed key lacks its record";
    if (k->has_queue && !k->progress.is_queue_empty)
        return "a share group does not finish its jobs";
    if (k->has_queue && !k->history.queue.is_complete) return "the dead letters cannot be read";
    if (!k->has_transactions) return NULL;
    if (k->progress.read_committed != SIM_TRANSACTION_LOGS)
        return "a transaction hangs: a read_committed consumer does not reach the end offset";
    if (k->progress.has_stable_offset != BIT(SIM_TRANSACTIONAL_IDS) - 1)
        return "a transaction hangs: the offsets of a group stay unstable";
    return NULL;
}

static void run_phase(struct world *w, enum sim_kafka_phase phase,
                      const char *(*missing)(const struct world *w))
{
    nanos end = w->now + PHASE_MAX;

    w->kafka->phase = phase;
    while (!w->stopped && w->now < end && missing(w)) world_run(w, w->now + STEP);
    if (!w->stopped && missing(w))
        world_violation(w, "kafka: liveness: %llu s after healing, %s",
                        (unsigned long long)(PHASE_MAX / NANOS_SEC), missing(w));
}

static void set_stopping(struct world *w, bool stopping)
{
    for (u32 i = 0; i < w->client_count; i++) {
        struct client *c = w->clients[i];
        if (c->protocol != &broker_protocol && c->workload != &workload_outbox) continue;
        c->stopping = stopping;
        if (c->workload == &broker_scanner.base) c->think_mean = READING_THINK;
        if (c->protocol == &broker_protocol) broker_of(c)->paused_until = 0;
        host_turn_by(c->host, w->now);
    }
}

void sim_kafka_finish(struct world *w)
{
    set_stopping(w, false);
    run_phase(w, SIM_KAFKA_SETTLING, missing_writes);
    run_phase(w, SIM_KAFKA_READING, missing_reads);
    set_stopping(w, true);
}

/* ---- the verdict ---- */

static bool may_be_stale(const struct world *w, nanos until, nanos invoked, nanos returned)
{
    return (faults_skew_clocks(w) && invoked < until) ||
           standstill_may_be_old(w, invoked, returned);
}

void sim_kafka_forget_reads(struct world *w, nanos until)
{
    struct kafka_history *h = &w->kafka->history;

    for (u32 i = 0; i < h->bounds.count; i++) {
        struct kafka_bounds *b = &h->bounds.at[i];
        b->is_current &= !may_be_stale(w, until, b->invoked, b->returned);
    }
    for (u32 i = 0; i < h->searches.count; i++) {
        struct kafka_time_search *s = &h->searches.at[i];
        s->is_current &= !may_be_stale(w, until, s->invoked, s->returned);
    }
    for (u32 i = 0; i < h->commit_reads.count; i++) {
        struct kafka_commit_read *r = &h->commit_reads.at[i];
        r->is_current &= !may_be_stale(w, until, r->invoked, r->returned);
    }
    for (u32 i = 0; i < h->stable_offsets.count; i++) {
        struct kafka_commit_read *r = &h->stable_offsets.at[i];
        r->is_current &= !may_be_stale(w, until, r->invoked, r->returned);
    }
}

/* A time span may begin on a clock that is behind and end on one that is ahead. */
void sim_kafka_check(struct world *w, struct findings *findings, u64 coverage[KAFKA_COVERED_COUNT])
{
    bool trusts_leases = !may_be_stale(w, NANOS_NEVER, 0, w->now);
    const struct kafka_check_options options = {
        .clock_slack = 2 * faults_wall_error_us(w) * 1000 + DRIFT_SLACK,
        .log_gain_ppm = faults_log_gain_ppm(w),
        .member_timeout = trusts_leases ? SIM_MEMBER_TIMEOUT_MS * NANOS_MS : 0};

    kafka_check(&w->kafka->history, &options, findings, coverage);
    coverage[KAFKA_COVERED_SNAPSHOTS] += w->kafka->snapshots;
    coverage[KAFKA_COVERED_REPAIRS] += w->kafka->repairs;
}

void sim_kafka_print_coverage(const u64 coverage[KAFKA_COVERED_COUNT])
{
    fputs("kafka:", stdout);
    for (u32 i = 0; i < KAFKA_COVERED_COUNT; i++)
        printf("%s %llu %s", i ? "," : "", (unsigned long long)coverage[i],
               kafka_coverage_name((enum kafka_coverage)i));
    putchar('\n');
}
