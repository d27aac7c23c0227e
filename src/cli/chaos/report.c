/* The verdict of a run, and its report as text and as JSON. */
#include "cli/chaos/run.h"

#include "base/units.h"
#include "cli/common/table.h"
#include "verify/check/checkers.h"

#include <errno.h>
#include <sys/stat.h>

#define HISTORY_NAME "history.jsonl"
#define REPORT_NAME  "report.json"
#define PIECE_BYTES  MIB

static const char *const verdict_names[] = {"PASS", "FAIL", "INCONCLUSIVE"};

struct path {
    char at[BACKUP_DIR_MAX + 32];
};

static struct path path_of(const struct chaos_run *run, const char *name)
{
    struct path p;

    (void)snprintf(p.at, sizeof p.at, "%s/%s", run->directory, name);
    return p;
}

static u64 ms_into_run(const struct chaos_run *run, nanos at)
{
    return (at - run->began) / NANOS_MS;
}

/* ---- During the run ---- */

bool chaos_report_open(struct chaos_run *run)
{
    struct chaos_control *c = &run->control;

    (void)snprintf(run->directory, sizeof run->directory, "%s",
                   run->options.directory ? run->options.directory : c->keyspace);
    if (mkdir(run->directory, 0750) == 0 || errno == EEXIST)
        run->history_file = fopen(path_of(run, HISTORY_NAME).at, "wxe");
    if (!run->history_file) {
        (void)snprintf(c->problem, sizeof c->problem, "cannot create %s: %s; choose another --out",
                       path_of(run, HISTORY_NAME).at, strerror(errno));
        return false;
    }
    if (run->is_quiet) return true;
    printf("chaos run %s, seed %lu, scratch keyspace %s\n", c->run, run->options.seed, c->keyspace);
    for (const struct chaos_node *n = c->nodes; n < c->nodes + c->node_count; n++)
        if (!n->allows_chaos) printf("node %lu is spared: it has no --allow-chaos\n", n->id);
    (void)fflush(stdout);
    return true;
}

void chaos_report_fault(const struct chaos_run *run, const struct chaos_episode *e)
{
    struct buf nodes = {0};

    if (run->is_quiet) return;
    chaos_print_targets(&run->control, e->targets, &nodes);
    printf("injected %s on node %.*s for %s\n", chaos_kind_name(e->step.kind),
           STR_ARG(buf_str(&nodes)), units_ms(e->step.duration_ms).at);
    (void)fflush(stdout);
    buf_done(&nodes);
}

/* ---- The verdict ---- */

static void measure_outages(struct chaos_run *run)
{
    for (u32 i = 0; i < run->episode_count; i++) {
        struct chaos_episode *e = &run->episodes[i];
        nanos end = i + 1 < run->episode_count ? e[1].began : run->ended;
        e->outage = chaos_longest_outage(&run->log.history, e->began, end);
    }
}

/* Writes and empties `text`. */
static bool write_text(FILE *file, struct buf *text)
{
    bool ok = fwrite(buf_bytes(text), 1, text->len, file) == text->len;

    buf_clear(text);
    return ok;
}

static void write_history(struct chaos_run *run)
{
    const struct history *h = &run->log.history;
    struct buf text = {0};
    bool ok = true;

    for (u32 i = 0; i < h->count && ok; i++) {
        history_write_entry(h, &h->items[i], &text);
        if (text.len >= PIECE_BYTES || i + 1 == h->count) ok = write_text(run->history_file, &text);
    }
    if (fclose(run->history_file) != 0 || !ok)
        problem_set(&run->doubt, "cannot write %s: %s", path_of(run, HISTORY_NAME).at,
                    strerror(errno));
    buf_done(&text);
}

static enum chaos_verdict judge(struct chaos_run *run, const char **reason)
{
    const struct findings *f = &run->log.findings;

    if (f->violations) {
        *reason = run->options.is_self_test
                      ? "the checker found the stale reads of --self-test, as it must"
                      : "the history is not linearizable";
        return CHAOS_FAIL;
    }
    if (chaos_invariants_violated(&run->invariants)) {
        *reason = "an invariant was violated";
        return CHAOS_FAIL;
    }
    if (run->invariants.error[0]) problem_set(&run->doubt, "%s", run->invariants.error);
    if (f->undecided) problem_set(&run->doubt, "the checker gave up on %u keys", f->undecided);
    if (run->options.is_self_test)
        problem_set(&run->doubt,
                    "--self-test found no stale read; it needs a partition of a replica");
    *reason = problem_is_set(&run->doubt) ? run->doubt.text
                                          : "every fault had an effect, and no violation was found";
    return problem_is_set(&run->doubt) ? CHAOS_INCONCLUSIVE : CHAOS_PASS;
}

/* ---- JSON ---- */

static void put_faults(const struct chaos_run *run, struct buf *out)
{
    buf_append_text(out, ",\"faults\":[");
    for (u32 i = 0; i < run->episode_count; i++) {
        const struct chaos_episode *e = &run->episodes[i];
        buf_printf(out, "%s{\"kind\":\"%s\",\"nodes\":[", i ? "," : "",
                   chaos_kind_name(e->step.kind));
        chaos_print_targets(&run->control, e->targets, out);
        buf_printf(out,
                   "],\"at-ms\":%lu,\"at-history\":%lu,\"for-ms\":%u,\"amount-ms\":%ld,"
                   "\"outage-ms\":%lu}",
                   ms_into_run(run, e->began), e->began, e->step.duration_ms, e->step.amount_ms,
                   e->outage / NANOS_MS);
    }
    buf_append_u8(out, ']');
}

static void put_invariants(const struct chaos_run *run, struct buf *out)
{
    buf_append_text(out, ",\"invariants\":[");
    for (u32 i = 0; i < run->options.invariant_count; i++) {
        const struct chaos_invariant_result *r = &run->invariants.results[i];
        bool first = true;
        buf_append_text(out, i ? ",{" : "{");
        json_put_text(out, &first, "keyspace", str_of(run->options.invariants[i].keyspace));
        json_put_text(out, &first, "statement", str_of(run->options.invariants[i].statement));
        json_put_number(out, &first, "held", r->held);
        json_put_number(out, &first, "skipped", r->skipped);
        if (r->is_violated) json_put_text(out, &first, "violated-at", str_of(r->snapshot));
        buf_append_u8(out, '}');
    }
    buf_append_u8(out, ']');
}

static void put_report(const struct chaos_run *run, enum chaos_verdict verdict, const char *reason,
                       struct buf *out)
{
    const struct chaos_log *log = &run->log;
    bool first = true;

    buf_append_u8(out, '{');
    json_put_text(out, &first, "verdict", str_of(verdict_names[verdict]));
    json_put_text(out, &first, "reason", str_of(reason));
    json_put_text(out, &first, "run", str_of(run->control.run));
    json_put_number(out, &first, "seed", run->options.seed);
    json_put_text(out, &first, "history", str_of(path_of(run, HISTORY_NAME).at));
    buf_printf(out, ",\"operations\":{\"ok\":%lu,\"failed\":%lu,\"unknown\":%lu}",
               log->outcomes[HISTORY_OK], log->outcomes[HISTORY_FAILED],
               log->outcomes[HISTORY_UNKNOWN]);
    json_put_number(out, &first, "violations", log->findings.violations);
    json_put_text(out, &first, "proof", buf_str(&log->findings.text));
    put_faults(run, out);
    put_invariants(run, out);
    buf_append_text(out, "}\n");
}

static void write_report(const struct chaos_run *run, struct buf *json)
{
    FILE *file = fopen(path_of(run, REPORT_NAME).at, "we");
    bool ok = file && write_text(file, json);

    if ((file && fclose(file) != 0) || !ok)
        (void)fprintf(stderr, "quorate chaos: cannot write %s: %s\n", path_of(run, REPORT_NAME).at,
                      strerror(errno));
}

/* ---- Text ---- */

static void print_faults(const struct chaos_run *run)
{
    static const char *const headers[] = {">AT",  "FAULT",   "NODES",
                                          ">FOR", ">AMOUNT", ">LONGEST OUTAGE"};
    struct buf nodes = {0};
    struct table t;

    if (!run->episode_count) return;
    table_init(&t, headers, ARRAY_LEN(headers));
    for (const struct chaos_episode *e = run->episodes; e < run->episodes + run->episode_count;
         e++) {
        buf_clear(&nodes);
        chaos_print_targets(&run->control, e->targets, &nodes);
        table_cell(&t, "%.1f s", (double)ms_into_run(run, e->began) / 1000);
        table_cell(&t, "%s", chaos_kind_name(e->step.kind));
        table_str(&t, buf_str(&nodes));
        table_cell(&t, "%s", units_ms(e->step.duration_ms).at);
        if (e->step.amount_ms)
            table_cell(&t, "%ld ms", e->step.amount_ms);
        else
            table_cell(&t, "-");
        table_cell(&t, "%s", units_ms(e->outage / NANOS_MS).at);
    }
    printf("\n");
    table_print(&t, "", stdout);
    buf_done(&nodes);
}

static void print_report(const struct chaos_run *run, enum chaos_verdict verdict,
                         const char *reason)
{
    const struct chaos_log *log = &run->log;

    print_faults(run);
    printf("\noperations: %lu ok, %lu failed, %lu unknown\n", log->outcomes[HISTORY_OK],
           log->outcomes[HISTORY_FAILED], log->outcomes[HISTORY_UNKNOWN]);
    for (u32 i = 0; i < run->options.invariant_count; i++) {
        const struct chaos_invariant *x = &run->options.invariants[i];
        const struct chaos_invariant_result *r = &run->invariants.results[i];
        if (r->is_violated)
            printf("invariant violated at snapshot %s", r->snapshot);
        else
            printf("invariant held at %lu snapshots, %lu skipped", r->held, r->skipped);
        printf(": %s: %s\n", x->keyspace, x->statement);
    }
    printf("history: %s\n", path_of(run, HISTORY_NAME).at);
    if (log->findings.text.len) printf("\n%.*s", STR_ARG(buf_str(&log->findings.text)));
    printf("\n%s: %s\n", verdict_names[verdict], reason);
}

enum chaos_verdict chaos_report_finish(struct chaos_run *run)
{
    struct buf json = {0};
    const char *reason;

    measure_outages(run);
    history_sort(&run->log.history);
    write_history(run);
    check_history(&run->log.history, &run->log.findings);
    enum chaos_verdict verdict = judge(run, &reason);
    put_report(run, verdict, reason, &json);
    if (run->is_quiet)
        printf("%.*s", STR_ARG(buf_str(&json)));
    else
        print_report(run, verdict, reason);
    (void)fflush(stdout);
    write_report(run, &json);
    buf_done(&json);
    return verdict;
}
