#include "verify/sim/etcd/etcd.h"

#include "base/mem.h"
#include "verify/sim/etcd/workloads.h"
#include "verify/sim/faults.h"
#include "verify/sim/reserved_keyspaces.h"
#include "verify/sim/standstill.h"
#include "verify/sim/workload/table.h"

#include <stdio.h>

#define FINISH_MAX (40 * NANOS_SEC)
#define ANSWER_MAX (2 * NANOS_SEC)
#define STEP       (100 * NANOS_MS)
/* A node waits 150 ms for its floor, by a clock that may run 20% fast. */
#define FLOOR_WAIT (120 * NANOS_MS)
/* Leases count in the log's time. A jump of that time by less than a second restarts no lease. */
#define LEASE_SLACK (1100 * NANOS_MS)

enum { ETCD_LEVEL = 3, ARCHIVE_PORT = 12379, FAILED_ONE_IN = 10 };

void sim_etcd_configure(struct host *h)
{
    struct node_config *c = &h->config;
    struct prng *p = world_chance(h->world, CHANCE_ETCD);

    c->etcd_count = node_level_max(c) >= ETCD_LEVEL; /* older programs have no such listener */
    c->etcd[0] = (struct node_etcd_listener){.keyspace = "etcd",
                                             .port = session_protocol.port(h->world, h->id)};
    snprintf(c->etcd[0].host, sizeof c->etcd[0].host, "%s", c->host);
    if (c->etcd_count && workload_has_clients(h->world, &workload_archive)) {
        c->etcd[c->etcd_count++] = (struct node_etcd_listener){
            .keyspace = ARCHIVE_ETCD_NAME, .port = (u16)(ARCHIVE_PORT + h->id - 1)};
        mem_copy(c->etcd[1].host, c->etcd[0].host, sizeof c->etcd[1].host);
    }
    if (h->world->options->plain) return;
    c->etcd_progress_interval = chance_between(p, 100 * NANOS_MS, NANOS_SEC);
    c->etcd_stream_bytes_max = (size_t)512 << prng_below(p, 6);
    c->etcd_ring_bytes = (size_t)1024 << prng_below(p, 9);
    c->etcd_piece_bytes = (size_t)128 << prng_below(p, 9);
}

void sim_etcd_make_clients(struct world *w)
{
    static const struct session_workload *const workloads[] = {
        &session_recorder, &session_kubernetes, &session_kubernetes,
        &session_txns,     &session_watchers,   &session_leases,
        &session_locks,    &session_locks,      &session_locks};
    struct sim_etcd *e = w->etcd = mem_zalloc(sizeof *e);
    nanos think_mean = chance_between(world_chance(w, CHANCE_ETCD), 15 * NANOS_MS, 60 * NANOS_MS);

    etcd_history_init(&e->history);
    e->recorded = e->told = 1;
    for (u32 i = 0; i < ARRAY_LEN(workloads); i++) {
        struct client *c = client_new(w, w->client_count + 1, &workloads[i]->base, think_mean);
        c->needs.level = ETCD_LEVEL;
        w->clients[w->client_count++] = c;
        if (workloads[i] == &session_recorder) e->recorder = c;
    }
}

void sim_etcd_free(struct world *w)
{
    if (!w->etcd) return;
    for (u32 i = 0; i < w->client_count; i++)
        if (w->clients[i]->protocol == &session_protocol) session_done(w->clients[i]);
    etcd_history_done(&w->etcd->history);
    mem_free(w->etcd);
}

void sim_etcd_finish(struct world *w)
{
    struct sim_etcd *e = w->etcd;
    nanos end = w->now + FINISH_MAX;

    e->is_finishing = true;
    e->recorder->stopping = false;
    host_turn_by(e->recorder->host, w->now);
    while (!w->stopped && w->now < end && !(e->has_last_read && e->recorded >= e->told))
        world_run(w, w->now + STEP);
    e->recorder->stopping = true;
    if (w->stopped) return;
    if (!e->has_last_read)
        world_violation(w, "etcd: after healing, reads fail or keys outlive their leases");
    else if (e->recorded < e->told)
        world_violation(w, "etcd: after healing, a watch stays at revision %lld of %lld",
                        (long long)e->recorded, (long long)e->told);
}

/* Leaders go on moving in a healthy cluster, so a few requests may fail. */
void sim_etcd_check_liveness(struct world *w, nanos since)
{
    const struct etcd_history *h = &w->etcd->history;
    const struct etcd_record *example = NULL;
    u32 count = 0, failed = 0, late = 0;

    for (u32 i = 0; i < h->record_count; i++) {
        const struct etcd_record *r = h->records[i];
        if (r->invoked < since || r->method == ETCD_METHOD_LOCK) continue;
        if (r->returned == NANOS_NEVER && r->invoked + ANSWER_MAX > w->now) continue;
        bool is_late = r->returned != NANOS_NEVER && r->returned - r->invoked > ANSWER_MAX;
        bool has_failed = r->result == ETCD_RESULT_UNKNOWN || r->result == ETCD_RESULT_REFUSED;
        count++;
        late += is_late;
        failed += has_failed;
        if (is_late || (has_failed && !late)) example = r;
    }
    if (!late && failed * FAILED_ONE_IN <= count) return;
    struct buf text = {0};
    etcd_record_describe(example, &text);
    world_violation(w,
                    "etcd: liveness: of %u requests after healing %u failed and %u were late: %.*s",
                    count, failed, late, STR_ARG(buf_str(&text)));
    buf_done(&text);
}

void sim_etcd_forget_reads(struct world *w, nanos until)
{
    struct etcd_history *h = &w->etcd->history;

    for (u32 i = 0; i < h->record_count; i++) {
        struct etcd_record *r = h->records[i];
        bool reads = r->method == ETCD_METHOD_KV || r->method == ETCD_METHOD_TIME_TO_LIVE ||
                     r->method == ETCD_METHOD_LOCK;
        r->may_be_stale = reads && ((faults_skew_clocks(w) && r->invoked < until) ||
                                    standstill_may_be_old(w, r->invoked, r->returned));
    }
}

void sim_etcd_check(struct world *w, struct findings *findings, u64 coverage[ETCD_COVERED_COUNT])
{
    const struct etcd_check_options options = {LEASE_SLACK, FLOOR_WAIT, faults_log_gain_ppm(w)};

    etcd_check(&w->etcd->history, &options, findings, coverage);
}

void sim_etcd_print_coverage(const u64 coverage[ETCD_COVERED_COUNT])
{
    fputs("etcd:", stdout);
    for (u32 i = 0; i < ETCD_COVERED_COUNT; i++)
        printf("%s %llu %s", i ? "," : "", (unsigned long long)coverage[i],
               etcd_coverage_name((enum etcd_coverage)i));
    putchar('\n');
}
