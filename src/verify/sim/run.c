/* The phases of a run: faults; healing; a healthy time in which every operation must finish; the end of all
 * clients' work; the audit that reads everything back; rest, in which the replicas must become equal; the
 * verdict of the checkers. */
#include "verify/sim/run.h"

#include "base/mem.h"
#include "verify/check/checkers.h"
#include "verify/sim/client.h"
#include "verify/sim/churn.h"
#include "verify/sim/cluster.h"
#include "verify/sim/drill/drill.h"
#include "verify/sim/etcd/etcd.h"
#include "verify/sim/faults.h"
#include "verify/sim/groups.h"
#include "verify/sim/kafka/kafka.h"
#include "verify/sim/s3/s3.h"
#include "verify/sim/lock_ages.h"
#include "verify/sim/net.h"
#include "verify/sim/observe.h"
#include "verify/sim/origin_service.h"
#include "verify/sim/sides.h"
#include "verify/sim/standstill.h"
#include "verify/sim/steps.h"
#include "verify/sim/swarm/http_client.h"
#include "verify/sim/swarm/proxy.h"
#include "verify/sim/swarm/swarm.h"
#include "verify/sim/walls.h"
#include "verify/sim/windows.h"
#include "verify/sim/workload/table.h"

#include "replica/part/status.h"

#include <stdio.h>

#define RECOVERY (8 * NANOS_SEC)      /* after healing, until operations must finish in ... */
#define FINISH_MAX (2 * NANOS_SEC)    /* ... this time */
#define DRAIN_MAX (15 * NANOS_SEC)
#define AUDIT_MAX (20 * NANOS_SEC)
#define HAND_OVER_MAX (5 * NANOS_SEC)
#define TOGETHER_MAX (5 * NANOS_SEC) /* both sides of a cut, behind the last write */
#define CONVERGE_MAX (30 * NANOS_SEC)
#define CONVERGE_CLUSTER_MAX (120 * NANOS_SEC)
#define ELECTED_BY (2 * NANOS_SEC)    /* after healing: until then who stays away may campaign, too */
#define BALLOTS 2                     /* for one leader */
#define STEP (100 * NANOS_MS)
#define REFUSED_ONE_IN 10 /* at most, of the operations so far */
#define FIVE_NODES_ONE_IN 6

static nanos faults_end(const struct sim_options *o)
{
    switch (o->mode) {
    case SIM_SAFETY: return o->until;
    case SIM_LIVENESS: return o->until / 2;
    case SIM_BOTH: break;
    }
    nanos healthy = u64_max(o->until / 5, RECOVERY + 4 * NANOS_SEC);
    return o->until - u64_min(healthy, o->until / 2);
}

static bool clients_are_idle(const struct world *w)
{
    for (u32 i = 0; i < w->client_count; i++)
        if (!client_is_idle(w->clients[i])) return false;
    return true;
}

/* Run until the claim holds; false: not within the time. */
static bool run_until(struct world *w, nanos most, bool (*claim)(const struct world *w))
{
    nanos end = w->now + most;
    while (!w->stopped && !claim(w) && w->now < end) world_run(w, w->now + STEP);
    return w->stopped || claim(w);
}

static void audit(struct world *w)
{
    struct client *c = w->clients[0];
    const struct history *h = w->history;

    w->text_count = history_text_count(h); /* answers make new texts; none of them is a key */
    w->keys_seen = mem_zalloc(w->text_count);
    for (u32 i = 0; i < h->count; i++) w->keys_seen[h->items[i].key] = 1;
    client_audit(c, workload_at);
    if (!run_until(w, AUDIT_MAX, clients_are_idle))
        world_violation(w, "after healing, reading all keys does not finish within %llu s",
                        (unsigned long long)(AUDIT_MAX / NANOS_SEC));
}

static void describe_nodes(const struct world *w, char *out, size_t size)
{
    size_t used = 0;

    for (u32 i = 0; i < w->nodes && used < size; i++) {
        const struct host *h = w->hosts[i];
        if (h->parked) continue;
        if (!h->node) {
            used += (size_t)snprintf(out + used, size - used, " n%u down (%s)", i + 1, h->failure);
            continue;
        }
        if (node_is_joining(h->node) || !node_part(h->node)) {
            used += (size_t)snprintf(out + used, size - used, " n%u without a replica", i + 1);
            continue;
        }
        struct part *p = node_part(h->node);
        used += (size_t)snprintf(out + used, size - used, " n%u %s term %llu commit %llu applied %llu%s", i + 1,
                                 raft_is_leader(part_raft(p)) ? "leads" : "follows",
                                 (unsigned long long)raft_term(part_raft(p)),
                                 (unsigned long long)raft_commit(part_raft(p)),
                                 (unsigned long long)part_applied(p), part_is_damaged(p) ? " damaged" : "");
    }
}

static void describe_cluster(struct world *w)
{
    char why[256] = "";

    (void)groups_converged(w, why, sizeof why);
    world_violation(w, "after healing, the cluster does not come to rest within %llu s: %s",
                    (unsigned long long)(CONVERGE_CLUSTER_MAX / NANOS_SEC), why);
}

/* In a cluster leaders go on moving, and away from a slow clock everywhere: a read in the middle of a pipeline that would
 * have to be asked again is refused at once instead, as later writes have gone out (docs/design/consistency.md). */
static bool is_refused_by_a_move(const struct world *w, const struct history_entry *e)
{
    return (w->cluster || faults_skew_clocks(w)) && e->outcome == HISTORY_FAILED && e->returned - e->invoked <= FINISH_MAX &&
           !churn_has_no_leader(w, history_text(w->history, e->key));
}

/* A write whose leader was lost is asked for again until its outcome is known; but a merge may take its partition away
 * meanwhile (docs/design/cluster.md, "Limits"). */
static bool is_left_open_by_a_merge(const struct world *w, const struct history_entry *e)
{
    bool merged = false;

    for (u32 i = 0; i < ARRAY_LEN(w->merged_at); i++)
        merged |= w->merged_at[i] >= e->invoked && w->merged_at[i] <= e->invoked + FINISH_MAX;
    return merged && e->outcome == HISTORY_UNKNOWN;
}

/* It may refuse at any time, and where leadership has ended meanwhile nobody can tell whether the write was done before. */
static bool lacks_memory(const struct world *w, str key)
{
    u32 db = client_db_of_key(key);

    for (struct reader r = reader_of(buf_str(&w->no_memory)); reader_left(&r);)
        if (reader_u32(&r) == db) return true;
    return false;
}

/* Few are refused: of all of them, as leaders may move just when the first are begun. */
static bool moves_explain_refusals(const struct world *w, nanos begun_at)
{
    const struct history *h = w->history;
    u32 begun = 0, refused = 0;

    for (u32 i = 0; i < h->count; i++) {
        if (lacks_memory(w, history_text(h, h->items[i].key))) continue;
        begun += h->items[i].invoked >= begun_at;
        refused += h->items[i].invoked >= begun_at && is_refused_by_a_move(w, &h->items[i]);
    }
    return refused * REFUSED_ONE_IN <= begun;
}

/* Every operation begun a while after healing ends well and soon. */
static void check_liveness(struct world *w, nanos healed_at)
{
    const struct history *h = w->history;
    bool may_be_refused = moves_explain_refusals(w, healed_at + RECOVERY);
    u32 late = 0, first = 0;

    for (u32 i = 0; i < h->count; i++) {
        const struct history_entry *e = &h->items[i];
        if (e->invoked < healed_at + RECOVERY) continue;
        if (e->outcome == HISTORY_OK && e->returned - e->invoked <= FINISH_MAX) continue;
        if (e->outcome == HISTORY_FAILED && (e->op == HISTORY_CAS || e->transaction)) continue; /* lost a race: an answer */
        if (may_be_refused && is_refused_by_a_move(w, e)) continue;
        if (is_left_open_by_a_merge(w, e) || lacks_memory(w, history_text(h, e->key))) continue;
        if (late++ == 0) first = i;
    }
    if (late == 0) return;
    struct buf line = {0};
    char nodes[512];
    history_write_entry(h, &h->items[first], &line);
    describe_nodes(w, nodes, sizeof nodes);
    world_violation(w, "liveness: %u operations begun %llu s or more after all faults ended did not finish in %llu s;%s; "
                    "the first: %.*s", late, (unsigned long long)(RECOVERY / NANOS_SEC),
                    (unsigned long long)(FINISH_MAX / NANOS_SEC), nodes, STR_ARG(buf_str(&line)));
    buf_done(&line);
}

static u64 term_now(const struct world *w)
{
    u32 leader = observe_leader(w);
    return leader ? raft_term(part_raft(node_part(w->hosts[leader - 1]->node))) : 0;
}

/* From healing to the end: recovery; then service, at first perhaps without one node, and no more elections,
 * not even when that node comes back; unless it went away in a newer term. */
static void run_healthy(struct world *w, nanos healed_at, nanos end)
{
    nanos recovered_at = healed_at + RECOVERY;

    if (recovered_at >= end) {
        world_run(w, end);
        if (!w->stopped) faults_heal(w, false);
        return;
    }
    world_run(w, healed_at + ELECTED_BY);
    u64 newest = w->cluster ? 0 : observe_term_max(w);
    world_run(w, recovered_at);
    u64 term = w->cluster ? 0 : term_now(w); /* leaders are spread, so they move */
    u32 leader = w->cluster ? 0 : observe_leader(w);
    /* A machine that stood still takes its clock for slow, as a skewed one does. */
    bool may_be_slow = faults_skew_clocks(w) || (leader && w->hosts[leader - 1]->stop_count);
    world_run(w, recovered_at + (end - recovered_at) / 2);
    if (!w->stopped) faults_heal(w, false);
    world_run(w, end);
    bool by_its_return = newest > term && term_now(w) <= newest + BALLOTS; /* of who stayed away in that term */
    bool for_its_clock = may_be_slow && term_now(w) <= term + BALLOTS; /* who returned leads in place of a slow one */
    if (!w->stopped && !w->cluster && (term == 0 || (term_now(w) != term && !by_its_return && !for_its_clock)))
        world_violation(w, "liveness: after recovery the leader does not stay: term %llu at %llu s, %llu at %llu s",
                        (unsigned long long)term, (unsigned long long)(recovered_at / NANOS_SEC),
                        (unsigned long long)term_now(w), (unsigned long long)(end / NANOS_SEC));
}

/* Where clocks broke their bound a read by lease may have returned an old value, until a while after all has healed:
 * what such reads returned is no evidence. Writes, and what they answered, are; so is the audit. */
static void forget_reads(struct world *w, nanos healed_at)
{
    struct history *h = w->history;

    for (u32 i = 0; i < h->count; i++)
        if (history_only_reads(h, &h->items[i]) && h->items[i].outcome == HISTORY_OK &&
            h->items[i].invoked < healed_at + RECOVERY && !churn_has_no_leader(w, history_text(h, h->items[i].key)))
            h->items[i].outcome = HISTORY_FAILED;
}

static void run_phases(struct world *w)
{
    const struct sim_options *o = w->options;
    char nodes[512];

    cluster_start(w);
    if (o->drill)
        drill_run(w);
    else
        world_run(w, faults_end(o));
    nanos healed_at = w->now;
    if (!w->stopped) faults_heal(w, o->mode != SIM_SAFETY);
    run_healthy(w, healed_at, o->drill ? healed_at : u64_max(o->until, healed_at + 2 * NANOS_SEC));
    for (u32 i = 0; i < w->client_count; i++) w->clients[i]->stopping = true;
    if (!run_until(w, DRAIN_MAX, clients_are_idle)) world_violation(w, "after healing, operations under way do not end");
    nanos calm_at = u64_max(healed_at, w->stop_ended_at);
    if (!w->stopped && o->mode != SIM_SAFETY && !o->past) check_liveness(w, calm_at); /* a slow network makes clocks unsafe, too */
    if (!w->stopped && w->sides && o->mode != SIM_SAFETY) sides_check_answers(w, calm_at + RECOVERY);
    if (w->sides && o->mode != SIM_SAFETY && !run_until(w, TOGETHER_MAX, sides_are_equal))
        world_violation(w, "after healing, both sides do not come together within %llu s",
                        (unsigned long long)(TOGETHER_MAX / NANOS_SEC));
    if (!w->stopped && w->etcd && o->mode != SIM_SAFETY && !o->past) sim_etcd_check_liveness(w, calm_at + RECOVERY);
    if (!w->stopped && w->etcd) sim_etcd_finish(w);
    if (!w->stopped && w->kafka) sim_kafka_finish(w);
    if (!w->stopped && w->s3) sim_s3_finish(w);
    workload_programs_finish(w);
    if (!w->stopped && w->origin) sim_origin_finish(w);
    if (!w->stopped && w->pair) swarm_links_finish(w);
    if (!w->stopped) swarm_proxy_finish(w);
    if (!w->stopped) audit(w);
    if (!run_until(w, w->cluster ? CONVERGE_CLUSTER_MAX : CONVERGE_MAX, observe_converged)) {
        describe_nodes(w, nodes, sizeof nodes);
        if (w->cluster)
            describe_cluster(w);
        else
            world_violation(w, "after healing, the replicas do not become equal within %llu s:%s",
                            (unsigned long long)(CONVERGE_MAX / NANOS_SEC), nodes);
    }
    if (!run_until(w, HAND_OVER_MAX, walls_lead_nothing)) walls_tell(w);
    if (!w->stopped) observe_final(w);
    if (!w->stopped && w->sides) sides_final(w);
    if (faults_skew_clocks(w)) forget_reads(w, healed_at);
    standstill_forget_reads(w);
    if (w->etcd) sim_etcd_forget_reads(w, healed_at + RECOVERY);
    if (w->kafka) sim_kafka_forget_reads(w, healed_at + RECOVERY);
    if (w->s3) sim_s3_forget_reads(w, healed_at + RECOVERY);
}

static void write_history(const struct world *w)
{
    struct buf text = {0};
    FILE *out = fopen(w->options->history_path, "wb");

    if (!out) {
        perror(w->options->history_path);
        return;
    }
    history_write(w->history, &text);
    fwrite(buf_bytes(&text), 1, text.len, out);
    fclose(out);
    buf_done(&text);
}

static void tell(const struct world *w, const struct findings *f, struct run_result *out)
{
    size_t used = 0;

    out->text[0] = 0;
    for (u32 i = 0; i < w->violation_count && i < WORLD_VIOLATIONS_MAX && used < sizeof out->text; i++)
        used += (size_t)snprintf(out->text + used, sizeof out->text - used, "violation: %s\n", w->violations[i]);
    if (used < sizeof out->text && f->text.len > 0)
        snprintf(out->text + used, sizeof out->text - used, "%.*s", STR_ARG(buf_str(&f->text)));
}

void run_end(struct world *w)
{
    for (u32 i = 0; i < w->host_count; i++)
        if (w->hosts[i]->node) {
            w->hosts[i]->restart_planned = true;
            host_crash(w->hosts[i], false, "the end of the world");
        }
    swarm_proxy_free(w);
    net_free(w->net);
    workload_programs_free(w);
    drill_free(w);
    sim_etcd_free(w);
    sim_kafka_free(w);
    sim_s3_free(w);
    sim_origin_free(w);
    swarm_links_free(w);
    for (u32 i = 0; i < w->host_count; i++) host_free(w->hosts[i]);
    for (u32 i = 0; i < w->client_count; i++) client_free(w->clients[i]);
    http_client_free(w->http_client);
    faults_free(w->faults);
    observer_free(w->observer);
    groups_free(w->groups);
    churn_free(w->churn);
    sides_free(w->sides);
    steps_free(w->steps);
    lock_ages_free(w->lock_ages);
    history_done(w->history);
    mem_free(w->history);
    world_free(w);
}

/* Three machines found it in half of the seeds, else any number; the others wait to join. */
static void make_cluster(struct world *w)
{
    const struct sim_options *o = w->options;
    struct prng *p = world_chance(w, CHANCE_SWARM);

    w->cluster = true;
    if (w->swarm) { /* a ledger needs four nodes */
        w->nodes = o->nodes ? o->nodes : (u32)prng_between(p, 4, 6);
        u32 least = swarm_has(w, FEATURE_LEDGER) ? 4 : 3, most = (u32)u64_min(w->nodes, WORLD_VOTERS_MAX);
        w->founders = (u32)u64_min(most, o->founders ? o->founders : prng_between(p, least, 5));
        return;
    }
    if (o->s3) { /* spare machines bring moves */
        w->nodes = o->nodes ? o->nodes : (u32)prng_between(p, 4, 6);
        w->founders = (u32)u64_min(w->nodes, o->founders ? o->founders : prng_between(p, 3, 5));
        return;
    }
    if (o->etcd || o->kafka) { /* some nodes have no replica of the keyspace */
        w->nodes = o->nodes ? o->nodes : (u32)prng_between(p, 3, 5);
        w->founders = (u32)u64_min(u64_min(w->nodes, WORLD_VOTERS_MAX), o->founders ? o->founders : prng_between(p, 3, 4));
        return;
    }
    if (o->eventual) {
        w->nodes = o->nodes ? o->nodes : chance_one_in(p, 3) ? 3 : 5;
        w->founders = o->founders ? o->founders : chance_one_in(p, 2) ? 3 : w->nodes; /* else others join, and partitions move */
        return;
    }
    w->nodes = o->nodes ? o->nodes : (u32)prng_between(p, 5, WORLD_VOTERS_MAX);
    u32 founders = chance_one_in(p, 2) ? 3 : (u32)prng_between(p, 1, w->nodes);
    w->founders = (u32)u64_min(u64_min(w->nodes, WORLD_VOTERS_MAX), o->founders ? o->founders : founders);
}

struct world *run_begin(const struct sim_options *options, u64 seed)
{
    struct world *w = world_new(options, seed);

    if (options->swarm) swarm_draw(w);
    options = w->options;
    bool five = chance_one_in(world_chance(w, CHANCE_SWARM), FIVE_NODES_ONE_IN);
    w->nodes = options->nodes ? options->nodes : five ? 5 : 3;
    w->founders = w->nodes;
    if (options->cluster) make_cluster(w);
    w->history = mem_zalloc(sizeof *w->history);
    history_init(w->history);
    w->net = net_new(w);
    w->observer = observer_new(w);
    w->groups = groups_new(w);
    if (options->eventual) w->sides = sides_new(w);
    if (options->transactions) w->steps = steps_new(w), w->lock_ages = lock_ages_new(w);
    cluster_make_nodes(w);
    w->churn = churn_new(w);
    w->faults = faults_new(w);
    cluster_make_clients(w);
    return w;
}

void run_seed(const struct sim_options *options, u64 seed, struct run_result *out)
{
    struct world *w = run_begin(options, seed);
    struct findings f;

    faults_say(w->faults);
    run_phases(w);
    windows_cut(w);
    if (options->history_path) write_history(w);
    findings_init(&f);
    check_history(w->history, &f);
    u64 etcd[ETCD_COVERED_COUNT] = {0}, kafka[KAFKA_COVERED_COUNT] = {0}, s3[S3_COVERED_COUNT] = {0};
    if (w->etcd && !w->stopped) sim_etcd_check(w, &f, etcd);
    if (w->kafka) sim_kafka_check(w, &f, kafka); /* its rules hold for any prefix of a run */
    if (w->s3) sim_s3_check(w, &f, s3);
    *out = (struct run_result){.seed = seed,
                               .trace_hash = w->trace_hash,
                               .events = w->events,
                               .operations = findings_operations(&f),
                               .faults = w->fault_count,
                               .splits = w->split_count,
                               .merges = w->merge_count,
                               .moves = w->move_count,
                               .violations = w->violation_count + f.violations,
                               .undecided = f.undecided,
                               .simulated = w->now};
    mem_copy(out->etcd, etcd, sizeof etcd);
    mem_copy(out->kafka, kafka, sizeof kafka);
    mem_copy(out->s3, s3, sizeof s3);
    if (w->pair) swarm_links_report(w, out);
    if (w->swarm) out->reached = w->swarm->reached;
    if (w->steps) mem_copy(out->deaths, steps_deaths(w->steps), sizeof out->deaths);
    tell(w, &f, out);
    findings_done(&f);
    run_end(w);
}
