/* Finds the cause of every revision, and runs the cause on the model. */
#include "verify/check/etcd/check_internal.h"

#include "base/mem.h"

#include <stdio.h>

struct evidence {                     /* about one revision */
    const struct etcd_record *writer; /* the request with a reply for the revision */
    const struct etcd_change *events; /* from a watch of all keys */
    u32 event_count;
};

struct replay {
    struct etcd_checker *checker;
    struct evidence *evidence; /* by revision */
    i64 last;
    const struct etcd_record **suspects; /* possible writes without a reply to prove a write */
    u32 suspect_count;
};

static bool sees_everything(const struct etcd_watch_record *w)
{
    return str_equal(w->span.key, STR("\0")) && str_equal(w->span.end, STR("\0")) && !w->no_put &&
           !w->no_delete;
}

static void collect_events(struct replay *p, const struct etcd_notice *n)
{
    for (u32 first = 0, end = 0; first < n->event_count; first = end) {
        i64 revision = n->events[first].kv.mod_revision;
        while (end < n->event_count && n->events[end].kv.mod_revision == revision) end++;
        if (revision < 2 || revision > p->last || p->evidence[revision].events) continue;
        p->evidence[revision].events = &n->events[first];
        p->evidence[revision].event_count = end - first;
    }
}

static bool is_suspect(const struct etcd_record *r)
{
    if (r->method == ETCD_METHOD_LOCK) return true;
    if (r->method == ETCD_METHOD_UNLOCK && r->result == ETCD_RESULT_OK) return true;
    return (r->method == ETCD_METHOD_KV || r->method == ETCD_METHOD_UNLOCK) &&
           r->result == ETCD_RESULT_UNKNOWN && r->step.kind != ETCD_STEP_RANGE;
}

static bool collect(struct replay *p)
{
    const struct etcd_history *h = p->checker->history;

    for (u32 i = 0; i < h->watch_count; i++)
        for (u32 k = 0; sees_everything(h->watches[i]) && k < h->watches[i]->notice_count; k++)
            collect_events(p, &h->watches[i]->notices[k]);
    for (u32 i = 0; i < h->record_count; i++) {
        const struct etcd_record *r = h->records[i];
        if (is_suspect(r)) p->suspects[p->suspect_count++] = r;
        if (!r->wrote) continue;
        if (r->revision < 2 || p->evidence[r->revision].writer) {
            etcd_check_fail(p->checker, r, "a write got revision %lld, which was taken",
                            (long long)r->revision);
            return false;
        }
        p->evidence[r->revision].writer = r;
    }
    return true;
}

/* ---- revisions without a reply ---- */

static bool explains(const struct etcd_trial *t, const struct evidence *e)
{
    if (t->result != ETCD_RESULT_OK || t->is_fenced || t->next.change_count != e->event_count)
        return false;
    for (u32 i = 0; i < e->event_count; i++)
        if (!etcd_change_equal(t->next.changes[i], &e->events[i], false)) return false;
    return true;
}

/* Lock creates the caller's key if the key is missing. A failed Lock may delete the key. */
static bool lock_step(const struct etcd_model *m, const struct etcd_record *r,
                      const struct etcd_change *seen, struct etcd_step *out)
{
    char key[256];

    snprintf(key, sizeof key, "%.*s/%llx", STR_ARG(r->lock), (unsigned long long)r->lease);
    if (!str_equal(seen->kv.key, str_of(key))) return false;
    *out = (struct etcd_step){.kind = seen->is_delete ? ETCD_STEP_DELETE : ETCD_STEP_PUT,
                              .span.key = seen->kv.key,
                              .lease = r->lease};
    return seen->is_delete ? r->result != ETCD_RESULT_OK
                           : !etcd_state_find(&m->states[m->revision], seen->kv.key);
}

/* Only a new value identifies a request. Any of several requests may have made a delete, so all
 * such requests stay suspects. */
static bool identifies_its_request(const struct etcd_trial *t)
{
    for (u32 i = 0; i < t->next.change_count; i++) {
        const struct etcd_change *c = t->next.changes[i];
        if (c->kv.value.len && !str_equal(c->kv.value, c->previous.value)) return true;
    }
    return false;
}

static bool replay_suspect(struct replay *p, const struct evidence *e, nanos seen_at)
{
    struct etcd_checker *c = p->checker;
    struct etcd_model *m = &c->model;

    for (u32 i = 0; i < p->suspect_count && p->suspects[i]->invoked <= seen_at; i++) {
        const struct etcd_record *r = p->suspects[i];
        struct etcd_record lock = {0};
        struct etcd_trial t;
        if (r->result == ETCD_RESULT_OK && r->revision <= m->revision) continue;
        if (r->method == ETCD_METHOD_LOCK && !lock_step(m, r, e->events, &lock.step)) continue;
        etcd_model_try(m, m->revision, r->method == ETCD_METHOD_LOCK ? &lock : r, &t);
        bool found = explains(&t, e);
        if (found && identifies_its_request(&t)) {
            mem_remove(p->suspects, i, &p->suspect_count, sizeof *p->suspects);
            c->coverage[ETCD_COVERED_UNKNOWN_WRITES]++;
        }
        if (found) etcd_model_commit(m, &t);
        etcd_trial_done(&t);
        if (found) return true;
    }
    return false;
}

static bool replay_lease_end(struct etcd_checker *c, const struct evidence *e)
{
    struct etcd_model *m = &c->model;
    const struct etcd_kv *kv = etcd_state_find(&m->states[m->revision], e->events[0].kv.key);
    struct etcd_trial t;

    if (!kv || !kv->lease) return false;
    etcd_model_try_revoke(m, m->revision, kv->lease, &t);
    bool found = explains(&t, e);
    if (found) {
        etcd_model_commit(m, &t);
        etcd_check_lease_expired(c, kv->lease, m->revision);
    }
    etcd_trial_done(&t);
    return found;
}

static bool replay_unclaimed(struct replay *p, i64 revision, nanos seen_at)
{
    const struct evidence *e = &p->evidence[revision];
    struct buf text = {0};

    if (!e->events) {
        etcd_check_fail(p->checker, NULL, "no reply and no watch of all keys shows revision %lld",
                        (long long)revision);
        return false;
    }
    if (replay_suspect(p, e, seen_at) || replay_lease_end(p->checker, e)) return true;
    for (u32 i = 0; i < e->event_count; i++) {
        buf_append_text(&text, i ? ", " : "");
        etcd_change_describe(&e->events[i], &text);
    }
    etcd_check_fail(p->checker, NULL, "no request and no lease explains revision %lld: %.*s",
                    (long long)revision, STR_ARG(buf_str(&text)));
    buf_done(&text);
    return false;
}

/* ---- acknowledged writes ---- */

static bool replay_writer(struct etcd_checker *c, const struct etcd_record *r, nanos seen_at)
{
    struct etcd_trial t;

    if (r->invoked > seen_at) {
        etcd_check_fail(c, r, "a write got a revision that a client had seen before, at %llu us",
                        (unsigned long long)(seen_at / 1000));
        return false;
    }
    etcd_model_try(&c->model, c->model.revision, r, &t);
    bool is_right = etcd_check_reply(c, r, &t);
    if (is_right) etcd_model_commit(&c->model, &t);
    etcd_trial_done(&t);
    return is_right;
}

bool etcd_check_replay(struct etcd_checker *c)
{
    struct replay p = {.checker = c,
                       .last = timeline_highest(&c->told, ALL_ENDPOINTS, NANOS_NEVER)};

    /* A request makes two revisions at most: a Lock a put and a delete, a grant an expiry. */
    if (p.last > 1 + 2 * (i64)c->history->record_count) {
        etcd_check_fail(c, NULL, "%u requests cannot make revision %lld", c->history->record_count,
                        (long long)p.last);
        return false;
    }
    p.evidence = mem_zalloc_array((size_t)p.last + 1, sizeof *p.evidence);
    p.suspects = mem_zalloc_array(c->history->record_count + 1, sizeof *p.suspects);
    bool is_right = collect(&p);
    for (i64 revision = 2; is_right && revision <= p.last; revision++) {
        const struct etcd_record *writer = p.evidence[revision].writer;
        nanos seen_at = timeline_reached(&c->told, ALL_ENDPOINTS, revision);
        is_right = writer ? replay_writer(c, writer, seen_at)
                          : replay_unclaimed(&p, revision, seen_at);
    }
    mem_free(p.suspects);
    mem_free(p.evidence);
    return is_right;
}
