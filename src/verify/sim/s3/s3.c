#include "verify/sim/s3/s3_internal.h"

#include "base/mem.h"
#include "model/core/buckets.h"
#include "verify/check/checkers.h"
#include "verify/sim/churn_internal.h"
#include "verify/sim/faults.h"
#include "verify/sim/standstill.h"

#include <stdio.h>

#define PHASE_MAX (150 * NANOS_SEC)
#define STEP      (200 * NANOS_MS)

void sim_s3_configure(struct host *h)
{
    struct node_config *c = &h->config;
    struct prng *p = world_chance(h->world, CHANCE_S3);

    /* Older programs have no such listener. */
    c->s3_port = node_level_max(c) < SIM_S3_LEVEL ? 0 : s3_protocol.port(h->world, h->id);
    (void)snprintf(c->s3_host, sizeof c->s3_host, "%s", c->host);
    c->objects.inline_bytes = (u32)prng_between(p, 16, 256);
    c->objects.cell_bytes = (u32)prng_between(p, 40, 200);
    c->objects.chunk_bytes = (u32)prng_between(p, 2000, 6000);
    c->objects.part_bytes = 1;
    if (sim_s3_has_chunk_disks(h->world)) sim_s3_attach_chunk_disks(h);
}

void sim_s3_make_clients(struct world *w)
{
    static const struct {
        const struct s3_workload *workload;
        u32 count, think_ms;
    } rows[] = {{&s3_objects_workload, 3, 60},
                {&s3_buckets_workload, 2, 150},
                {&s3_auditor_workload, 1, 1}};
    struct prng *p = world_chance(w, CHANCE_S3);
    struct sim_s3 *s = w->s3 = mem_zalloc(sizeof *s);
    bool has_scratch = chance_one_in(p, 2);

    history_init(&s->history);
    s->garbage_delay_s = (u32)prng_between(p, 1, 4);
    s->scrub_interval_s = (u32)prng_between(p, 4, 20);
    if (w->options->drill) s->scrub_interval_s = 3600; /* no repair may depend on the scrubber */
    s->code = w->founders >= 5 && chance_one_in(p, 2) ? "3+2" : w->founders >= 3 ? "2+1" : "1+1";
    if (w->options->drill && s->code[2] == '1') s->code = "2+2"; /* a write must spare one member */
    for (u32 row = 0; row < ARRAY_LEN(rows); row++) {
        for (u32 i = 0; i < rows[row].count; i++) {
            if (rows[row].workload == &s3_buckets_workload && !has_scratch) continue;
            struct client *c = client_new(w, w->client_count + 1, &rows[row].workload->base,
                                          rows[row].think_ms * NANOS_MS);
            c->needs.level = SIM_S3_LEVEL;
            w->clients[w->client_count++] = c;
        }
    }
    sim_fragments_start(w);
}

void sim_s3_free(struct world *w)
{
    if (!w->s3) return;
    for (u32 i = 0; i < w->client_count; i++) {
        if (w->clients[i]->protocol != &s3_protocol) continue;
        s3_connection_done(w->clients[i]);
        s3_workload_done(w->clients[i]);
    }
    sim_fragments_done(w->s3);
    history_done(&w->s3->history);
    mem_free(w->s3->keys);
    mem_free(w->s3);
}

/* ---- The operator ---- */

static void ask_settings(struct churn *c)
{
    const struct sim_s3 *s = c->world->s3;
    bool sets_replace_after = sim_s3_has_chunk_disks(c->world) && !c->world->options->drill;
    char delay[16], interval[16];

    (void)snprintf(delay, sizeof delay, "%u", s->garbage_delay_s);
    (void)snprintf(interval, sizeof interval, "%u", s->scrub_interval_s);
    churn_ask(c,
              &(struct core_command){.op = CORE_SETTINGS,
                                     .row_count = sets_replace_after ? 4 : 3,
                                     .rows = {{STR("garbage-delay"), str_of(delay)},
                                              {STR("scrub-interval"), str_of(interval)},
                                              {STR("chunk-groups"), STR("4")},
                                              {STR("replace-after"), STR("10")}}},
              "garbage-delay", s->garbage_delay_s);
}

static bool make_if_missing(struct churn *c, const struct core *map, const char *name,
                            const char *code)
{
    if (core_bucket_named(map, str_of(name))) return false;
    churn_ask(c,
              &(struct core_command){
                  .op = CORE_KS_CREATE,
                  .flags = CORE_ACCEPT_RISK,
                  .name = str_of(name),
                  .row_count = 2,
                  .rows = {{STR("model"), STR("bucket")}, {STR("code"), str_of(code)}}},
              "make a bucket", 0);
    return true;
}

static void reshape(struct churn *c, const struct core *map, const struct core_keyspace *k)
{
    struct prng *p = world_chance(c->world, CHANCE_S3);
    char key[16];

    (void)snprintf(key, sizeof key, "%u.%u", (u32)prng_below(p, SIM_S3_NAMES),
                   (u32)prng_below(p, 9));
    const struct core_part *part = core_lookup_key(map, k->id, str_of(key));
    if (k->part_count > 1 && chance_one_in(p, 2))
        churn_merge_from(c, map, part);
    else if (!str_equal(part->from, str_of(key)))
        churn_split_at(c, part, 0, str_of(key));
}

bool sim_s3_operate(struct churn *c, const struct core *map, bool may_reshape)
{
    const struct sim_s3 *s = c->world->s3;
    struct prng *p = world_chance(c->world, CHANCE_S3);

    if (core_cluster(map)->version < SIM_S3_LEVEL) return false;
    if (core_cluster(map)->settings[CORE_GARBAGE_DELAY_S] != s->garbage_delay_s) {
        ask_settings(c);
        return true;
    }
    /* A bucket may need nodes that only other steps bring. */
    if (chance_one_in(p, 4)) return false;
    if (make_if_missing(c, map, SIM_S3_COPIES, "1+2") ||
        make_if_missing(c, map, SIM_S3_CODED, s->code))
        return true;
    if (!may_reshape || !chance_one_in(p, 4)) return false;
    reshape(c, map,
            core_bucket_named(map, chance_one_in(p, 2) ? STR(SIM_S3_COPIES) : STR(SIM_S3_CODED)));
    return true;
}

/* ---- After healing: each function returns what is still missing, or NULL ---- */

static const char *missing_writes(const struct world *w)
{
    return w->s3->buckets_done == 3 ? NULL : "a bucket takes no object";
}

static const char *missing_reads(const struct world *w)
{
    return w->s3->keys_done < w->s3->key_count ? "an object cannot be read"
                                               : sim_fragments_missing_repairs(w);
}

static const char *missing_deletions(const struct world *w)
{
    if (w->s3->keys_done < w->s3->key_count) return "an object cannot be deleted";
    return w->s3->buckets_done == 3 ? sim_fragments_missing_deletions(w)
                                    : "an upload cannot be aborted";
}

/* True: nothing is missing any more. */
static bool run_while_missing(struct world *w, nanos longest,
                              const char *(*missing)(const struct world *w))
{
    for (nanos end = w->now + longest; !w->stopped && w->now < end && missing(w);)
        world_run(w, w->now + STEP);
    return !missing(w);
}

static void run_phase(struct world *w, enum sim_s3_phase phase,
                      const char *(*missing)(const struct world *w))
{
    w->s3->phase = phase;
    w->s3->keys_done = w->s3->buckets_done = 0;
    if (run_while_missing(w, PHASE_MAX / 2, missing)) return;
    /* The cluster may have shrunk below the nodes of the code before the bucket was made. */
    w->s3->code = "1+1";
    /* A write whose client gave up may have taken effect after the deletion of its object. */
    if (phase == SIM_S3_DELETING) w->s3->keys_done = w->s3->buckets_done = 0;
    if (!run_while_missing(w, PHASE_MAX / 2, missing) && !w->stopped)
        world_violation(w, "s3: %llu s after healing, %s",
                        (unsigned long long)(PHASE_MAX / NANOS_SEC), missing(w));
}

void sim_s3_finish(struct world *w)
{
    struct client *auditor = NULL;

    for (u32 i = 0; i < w->client_count; i++) {
        struct client *c = w->clients[i];
        if (c->protocol != &s3_protocol) continue;
        if (c->workload == &s3_auditor_workload.base) auditor = c;
        client_hang_up(c); /* it may be in the middle of a body */
        host_turn_by(c->host, w->now);
    }
    assert(auditor);
    auditor->stopping = false;
    run_phase(w, SIM_S3_SETTLING, missing_writes);
    run_phase(w, SIM_S3_READING, missing_reads);
    run_phase(w, SIM_S3_DELETING, missing_deletions);
    auditor->stopping = true;
}

/* ---- The verdict ---- */

void sim_s3_forget_reads(struct world *w, nanos until)
{
    struct history *h = &w->s3->history;

    for (u32 i = 0; i < h->count; i++) {
        struct history_entry *e = &h->items[i];
        if (e->op == HISTORY_GET && ((faults_skew_clocks(w) && e->invoked < until) ||
                                     standstill_may_be_old(w, e->invoked, e->returned)))
            e->outcome = HISTORY_FAILED;
    }
}

void sim_s3_check(struct world *w, struct findings *findings, u64 coverage[S3_COVERED_COUNT])
{
    const struct history *h = &w->s3->history;

    check_history(h, findings);
    mem_copy(coverage, w->s3->coverage, sizeof w->s3->coverage);
    for (u32 i = 0; i < h->count; i++)
        coverage[S3_COVERED_OPERATIONS] += h->items[i].outcome == HISTORY_OK;
}

void sim_s3_print_coverage(const u64 coverage[S3_COVERED_COUNT])
{
    static const char *const names[S3_COVERED_COUNT] = {
        "operations",   "chunks",        "short chunks",   "moved chunks",
        "flipped bits", "expired blobs", "deleted buckets"};

    (void)fputs("s3:", stdout);
    for (u32 i = 0; i < S3_COVERED_COUNT; i++)
        printf("%s %llu %s", i ? "," : "", (unsigned long long)coverage[i], names[i]);
    putchar('\n');
}
