#include "verify/check/etcd/check_internal.h"

#include "base/mem.h"

#include <stdarg.h>
#include <stdio.h>

enum { VIOLATIONS_MAX = 4 }; /* later ones mostly follow from the first */

const char *etcd_coverage_name(enum etcd_coverage what)
{
    static const char *const names[ETCD_COVERED_COUNT] = {
        [ETCD_COVERED_REVISIONS] = "revisions",
        [ETCD_COVERED_UNKNOWN_WRITES] = "unacknowledged writes",
        [ETCD_COVERED_NESTED_TXNS] = "nested Txns",
        [ETCD_COVERED_OLD_READS] = "reads of old revisions",
        [ETCD_COVERED_SERIALIZABLE_READS] = "serializable reads",
        [ETCD_COVERED_COMPACTIONS] = "compactions",
        [ETCD_COVERED_COMPACTED_READS] = "compacted reads",
        [ETCD_COVERED_EVENTS] = "events",
        [ETCD_COVERED_PROGRESS] = "progress notifications",
        [ETCD_COVERED_COMPACTED_WATCHES] = "compacted watches",
        [ETCD_COVERED_RENEWALS] = "renewals",
        [ETCD_COVERED_EXPIRIES] = "expiries",
        [ETCD_COVERED_LOCKS] = "locks",
        [ETCD_COVERED_FENCED_WRITES] = "fenced writes",
    };
    return names[what];
}

void etcd_check_fail(struct etcd_checker *c, const struct etcd_record *r, const char *format, ...)
{
    struct buf *out = &c->findings->text;
    char line[1024];
    va_list args;

    if (c->findings->violations >= VIOLATIONS_MAX) return;
    c->findings->violations++;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    buf_printf(out, "violation: etcd: %s\n", line);
    if (!r) return;
    buf_append_text(out, "  ");
    etcd_record_describe(r, out);
    buf_append_u8(out, '\n');
}

static void note_told(struct etcd_checker *c, u32 endpoint, nanos at, i64 revision)
{
    assert(endpoint >= ETCD_BOOTS_PER_NODE);
    timeline_add(&c->told, ALL_ENDPOINTS, at, revision);
    timeline_add(&c->told, endpoint / ETCD_BOOTS_PER_NODE, at, revision);
    timeline_add(&c->told, endpoint, at, revision);
}

static void build_timelines(struct etcd_checker *c)
{
    const struct etcd_history *h = c->history;

    for (u32 i = 0; i < h->record_count; i++) {
        const struct etcd_record *r = h->records[i];
        if (r->revision) note_told(c, r->endpoint, r->returned, r->revision);
        if (r->method != ETCD_METHOD_COMPACT) continue;
        if (r->result == ETCD_RESULT_OK || r->result == ETCD_RESULT_UNKNOWN)
            timeline_add(&c->compactions, COMPACT_POSSIBLE, r->invoked, r->compact_revision);
        if (r->result == ETCD_RESULT_OK)
            timeline_add(&c->compactions, COMPACT_CERTAIN, r->returned, r->compact_revision);
    }
    for (u32 i = 0; i < h->watch_count; i++) {
        const struct etcd_watch_record *w = h->watches[i];
        for (u32 k = 0; k < w->notice_count; k++) {
            const struct etcd_notice *n = &w->notices[k];
            if (n->kind != ETCD_NOTICE_COMPACTED)
                note_told(c, w->endpoint, n->received, n->revision);
        }
    }
    timeline_seal(&c->told);
    timeline_seal(&c->compactions);
}

void etcd_check(const struct etcd_history *h, const struct etcd_check_options *options,
                struct findings *findings, u64 coverage[ETCD_COVERED_COUNT])
{
    struct etcd_checker c = {.history = h, .options = options, .findings = findings};

    c.coverage = coverage;
    etcd_model_init(&c.model);
    build_timelines(&c);
    etcd_check_collect_leases(&c);
    if (etcd_check_replay(&c)) {
        for (u32 i = 0; i < h->record_count; i++) etcd_check_call(&c, h->records[i]);
        for (u32 i = 0; i < h->watch_count; i++) etcd_check_watch(&c, h->watches[i]);
        etcd_check_leases(&c);
    }
    findings->operations[LEVEL_LEASE] += h->record_count;
    coverage[ETCD_COVERED_REVISIONS] += (u64)c.model.revision - 1;
    etcd_model_done(&c.model);
    timeline_done(&c.told);
    timeline_done(&c.compactions);
    mem_free(c.leases);
}
