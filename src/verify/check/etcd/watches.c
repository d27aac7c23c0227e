/* A watch must be an exact slice of the model's changes. */
#include "verify/check/etcd/check_internal.h"

#include <stdarg.h>
#include <stdio.h>

struct cursor {
    struct etcd_checker *checker;
    const struct etcd_watch_record *watch;
    const struct etcd_notice *notice;
    i64 revision;  /* of the next change to look at */
    u32 index;     /* within that revision */
    i64 delivered; /* the revision of the latest event */
};

static bool fail(const struct cursor *at, const char *format, ...) PRINTF_LIKE(2, 3);
static bool fail(const struct cursor *at, const char *format, ...)
{
    const struct etcd_watch_record *w = at->watch;
    char line[512];
    va_list args;

    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    etcd_check_fail(at->checker, NULL,
                    "a watch %s\n  client %u, endpoint %u: %.*s..%.*s from revision %lld; "
                    "response at %llu us, revision %lld",
                    line, w->client, w->endpoint, STR_ARG(w->span.key), STR_ARG(w->span.end),
                    (long long)w->start_revision, (unsigned long long)(at->notice->received / 1000),
                    (long long)at->notice->revision);
    return false;
}

/* Takes the next change that the watch selects, up to revision `last`. NULL: there is none. */
static const struct etcd_change *next_change(struct cursor *at, i64 last)
{
    const struct etcd_model *m = &at->checker->model;
    const struct etcd_watch_record *w = at->watch;

    for (; at->revision <= last && at->revision <= m->revision; at->revision++, at->index = 0) {
        const struct etcd_state *s = &m->states[at->revision];
        while (at->index < s->change_count) {
            const struct etcd_change *c = s->changes[at->index++];
            bool is_filtered = c->is_delete ? w->no_delete : w->no_put;
            if (!is_filtered && etcd_span_contains(w->span, c->kv.key)) return c;
        }
    }
    return NULL;
}

static bool fail_with_events(const struct cursor *at, const struct etcd_change *got,
                             const struct etcd_change *expected)
{
    struct buf text = {0};

    buf_append_text(&text, got ? "got " : "missed ");
    if (got) etcd_change_describe(got, &text);
    if (got) buf_append_text(&text, expected ? " instead of " : ", which was not due");
    if (expected) etcd_change_describe(expected, &text);
    (void)fail(at, "%.*s", STR_ARG(buf_str(&text)));
    buf_done(&text);
    return false;
}

static bool check_nothing_missed(struct cursor *at, i64 last)
{
    const struct etcd_change *missed = next_change(at, last);
    return !missed || fail_with_events(at, NULL, missed);
}

/* A response holds whole revisions, and a client may resume after the revision of its header. */
static bool check_events(struct cursor *at)
{
    const struct etcd_notice *n = at->notice;

    for (u32 i = 0; i < n->event_count; i++) {
        const struct etcd_change *got = &n->events[i];
        const struct etcd_change *due = next_change(at, got->kv.mod_revision);
        if (got->kv.mod_revision > n->revision) return fail(at, "got an event above its header");
        if (!due) return fail_with_events(at, got, NULL);
        struct etcd_change expected = *due;
        i64 compacted = timeline_highest(&at->checker->compactions, COMPACT_POSSIBLE, n->received);
        bool has_lost_previous = !got->previous.version && got->kv.mod_revision <= compacted;
        if (!at->watch->prev_kv || has_lost_previous) expected.previous = (struct etcd_kv){0};
        if (!etcd_change_equal(got, &expected, true)) return fail_with_events(at, got, &expected);
        at->delivered = got->kv.mod_revision;
    }
    at->checker->coverage[ETCD_COVERED_EVENTS] += n->event_count;
    return check_nothing_missed(at, n->revision);
}

static bool check_floor(const struct cursor *at)
{
    const struct etcd_notice *n = at->notice;
    i64 told = n->asked ? timeline_highest(&at->checker->told, at->watch->endpoint, n->asked) : 0;

    return n->revision >= told ||
           fail(at, "is behind revision %lld, which its endpoint had told before", (long long)told);
}

static bool check_progress(struct cursor *at)
{
    at->checker->coverage[ETCD_COVERED_PROGRESS]++;
    if (at->notice->revision < at->delivered) return fail(at, "got progress behind its events");
    return check_nothing_missed(at, at->notice->revision) && check_floor(at);
}

static bool check_compacted(struct cursor *at)
{
    struct etcd_checker *c = at->checker;
    const struct etcd_notice *n = at->notice;

    c->coverage[ETCD_COVERED_COMPACTED_WATCHES]++;
    if (n->revision > timeline_highest(&c->compactions, COMPACT_POSSIBLE, n->received))
        return fail(at, "was cancelled for a compaction that nobody asked for");
    if (at->revision >= n->revision)
        return fail(at, "was cancelled although its next revision, %lld, is not compacted",
                    (long long)at->revision);
    return true;
}

static bool check_notice(struct cursor *at)
{
    const struct etcd_notice *n = at->notice;
    bool is_first = n == at->watch->notices;

    if (is_first != (n->kind == ETCD_NOTICE_CREATED))
        return fail(at, "must be created once, before all other responses");
    if (!is_first && n[-1].kind == ETCD_NOTICE_COMPACTED)
        return fail(at, "went on after its cancellation");
    if (n->kind == ETCD_NOTICE_EVENTS) return check_events(at);
    if (n->kind == ETCD_NOTICE_PROGRESS) return check_progress(at);
    if (n->kind == ETCD_NOTICE_COMPACTED) return check_compacted(at);
    at->revision = at->watch->start_revision ? at->watch->start_revision : n->revision + 1;
    return at->watch->start_revision || check_floor(at);
}

void etcd_check_watch(struct etcd_checker *c, const struct etcd_watch_record *w)
{
    struct cursor at = {.checker = c, .watch = w};

    for (u32 i = 0; i < w->notice_count; i++) {
        at.notice = &w->notices[i];
        if (!check_notice(&at)) return;
    }
}
