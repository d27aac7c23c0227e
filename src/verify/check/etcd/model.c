#include "verify/check/etcd/model.h"

#include "base/mem.h"
#include "base/search.h"

struct run {
    const struct etcd_model *model;
    const struct etcd_state *before;
    i64 revision; /* of `before` */
    struct etcd_trial *trial;
};

bool etcd_span_contains(struct etcd_span span, str key)
{
    if (!span.end.len) return str_equal(key, span.key);
    bool is_open = span.end.len == 1 && span.end.at[0] == 0;
    return str_compare(key, span.key) >= 0 && (is_open || str_compare(key, span.end) < 0);
}

static bool kv_equal(const struct etcd_kv *a, const struct etcd_kv *b)
{
    return str_equal(a->key, b->key) && str_equal(a->value, b->value) &&
           a->create_revision == b->create_revision && a->mod_revision == b->mod_revision &&
           a->version == b->version && a->lease == b->lease;
}

bool etcd_change_equal(const struct etcd_change *a, const struct etcd_change *b, bool previous)
{
    return a->is_delete == b->is_delete && kv_equal(&a->kv, &b->kv) &&
           (!previous || kv_equal(&a->previous, &b->previous));
}

/* ---- states ---- */

static u32 place_of(const struct etcd_state *s, str key)
{
    u32 at;
    LOWER_BOUND(at, s->kv_count, str_compare(s->kvs[at]->key, key) < 0);
    return at;
}

const struct etcd_kv *etcd_state_find(const struct etcd_state *s, str key)
{
    u32 at = place_of(s, key);
    return at < s->kv_count && str_equal(s->kvs[at]->key, key) ? s->kvs[at] : NULL;
}

const struct etcd_kv *etcd_state_lock_owner(const struct etcd_state *s, str name)
{
    const struct etcd_kv *oldest = NULL;

    for (u32 i = 0; i < s->kv_count; i++) {
        const struct etcd_kv *kv = s->kvs[i];
        if (kv->key.len <= name.len || !str_begins(kv->key, name) || kv->key.at[name.len] != '/')
            continue;
        if (!oldest || kv->create_revision < oldest->create_revision) oldest = kv;
    }
    return oldest;
}

static void state_done(struct etcd_state *s)
{
    for (u32 i = 0; i < s->change_count; i++) mem_free(s->changes[i]);
    mem_free(s->changes);
    mem_free(s->kvs);
    *s = (struct etcd_state){0};
}

static void change(struct etcd_state *s, const struct etcd_kv *kv, bool is_delete)
{
    const struct etcd_kv *old = etcd_state_find(s, kv->key);
    struct etcd_change *c = mem_zalloc(sizeof *c);
    u32 at = place_of(s, kv->key);

    *c = (struct etcd_change){.is_delete = is_delete, .kv = *kv};
    s->changes = mem_grow(s->changes, s->change_count, &s->change_cap, sizeof *s->changes);
    s->changes[s->change_count++] = c;
    if (old) {
        c->previous = *old;
        mem_remove(s->kvs, at, &s->kv_count, sizeof *s->kvs);
    }
    if (is_delete) return;
    s->kvs = mem_insert(s->kvs, at, &s->kv_count, &s->kv_cap, sizeof *s->kvs);
    s->kvs[at] = &c->kv;
}

static void delete_key(const struct run *run, str key)
{
    change(&run->trial->next, &(struct etcd_kv){.key = key, .mod_revision = run->revision + 1},
           true);
}

/* ---- compares ---- */

static i64 number_of(const struct etcd_kv *kv, enum etcd_field field)
{
    if (field == ETCD_FIELD_VERSION) return kv->version;
    if (field == ETCD_FIELD_CREATE) return kv->create_revision;
    return field == ETCD_FIELD_MOD ? kv->mod_revision : kv->lease;
}

static int order_by(const struct etcd_kv *a, const struct etcd_kv *b, enum etcd_field field)
{
    if (field == ETCD_FIELD_KEY) return str_compare(a->key, b->key);
    if (field == ETCD_FIELD_VALUE) return str_compare(a->value, b->value);
    return (number_of(a, field) > number_of(b, field)) -
           (number_of(a, field) < number_of(b, field));
}

static bool holds_for(const struct etcd_condition *c, const struct etcd_kv *kv)
{
    struct etcd_kv operand = {.value = c->value,
                              .create_revision = c->number,
                              .mod_revision = c->number,
                              .version = c->number,
                              .lease = c->number};
    int order = order_by(kv, &operand, c->field);

    if (c->relation == ETCD_IS_GREATER) return order > 0;
    if (c->relation == ETCD_IS_LESS) return order < 0;
    return (order == 0) == (c->relation == ETCD_IS_EQUAL);
}

/* Without a key, numbers count as zero and a compare of the value fails. */
static bool holds(const struct etcd_state *s, const struct etcd_condition *c)
{
    bool found = false;

    for (u32 i = 0; i < s->kv_count; i++) {
        if (!etcd_span_contains(c->span, s->kvs[i]->key)) continue;
        if (!holds_for(c, s->kvs[i])) return false;
        found = true;
    }
    return found || (c->field != ETCD_FIELD_VALUE && holds_for(c, &(struct etcd_kv){0}));
}

/* ---- operations ---- */

static bool passes_filters(const struct etcd_step *s, const struct etcd_kv *kv)
{
    return kv->mod_revision >= s->mod_min && (!s->mod_max || kv->mod_revision <= s->mod_max) &&
           kv->create_revision >= s->create_min &&
           (!s->create_max || kv->create_revision <= s->create_max);
}

static void run_range(const struct run *run, const struct etcd_step *s)
{
    struct etcd_trial *t = run->trial;

    if (s->revision && (!t->oldest_read || s->revision < t->oldest_read))
        t->oldest_read = s->revision;
    if (s->revision > t->newest_read) t->newest_read = s->revision;
    if (s->revision > run->revision) {
        t->result = ETCD_RESULT_FUTURE;
        return;
    }
    const struct etcd_state *state = s->revision ? &run->model->states[s->revision] : &t->next;
    const struct etcd_kv **rows = mem_zalloc_array(state->kv_count + 1, sizeof *rows);
    int direction = s->descending ? -1 : 1;
    i64 count = 0, kept = 0;

    for (u32 i = 0; i < state->kv_count; i++) {
        const struct etcd_kv *kv = state->kvs[i];
        if (!etcd_span_contains(s->span, kv->key)) continue;
        count++;
        if (s->count_only || !passes_filters(s, kv)) continue;
        i64 at = kept++;
        for (; at > 0 && direction * order_by(rows[at - 1], kv, s->sort_by) > 0; at--)
            rows[at] = rows[at - 1];
        rows[at] = kv;
    }
    bool more = s->limit > 0 && kept > s->limit;
    if (more) kept = s->limit;
    etcd_reply_open(&t->reply, ETCD_STEP_RANGE, count, more);
    for (i64 i = 0; i < kept; i++) {
        struct etcd_kv kv = *rows[i];
        if (s->keys_only) kv.value = STR("");
        etcd_reply_add(&t->reply, &kv);
    }
    etcd_reply_close(&t->reply);
    mem_free(rows);
}

static void run_put(const struct run *run, const struct etcd_step *s)
{
    struct etcd_trial *t = run->trial;
    const struct etcd_kv *old = etcd_state_find(&t->next, s->span.key);
    struct etcd_kv kv = {s->span.key, s->value, run->revision + 1, run->revision + 1, 1, s->lease};

    if (s->lease) buf_append_u64(&t->leases, (u64)s->lease);
    if (!old && (s->ignore_value || s->ignore_lease)) t->result = ETCD_RESULT_NO_KEY;
    etcd_reply_open(&t->reply, ETCD_STEP_PUT, 0, false);
    if (old) {
        kv.create_revision = old->create_revision;
        kv.version = old->version + 1;
        if (s->ignore_value) kv.value = old->value;
        if (s->ignore_lease) kv.lease = old->lease;
        if (s->prev_kv) etcd_reply_add(&t->reply, old);
    }
    etcd_reply_close(&t->reply);
    change(&t->next, &kv, false);
}

static void run_delete(const struct run *run, const struct etcd_step *s)
{
    struct etcd_trial *t = run->trial;
    u32 first = t->next.change_count;

    for (u32 i = 0; i < t->next.kv_count;)
        if (etcd_span_contains(s->span, t->next.kvs[i]->key))
            delete_key(run, t->next.kvs[i]->key);
        else
            i++;
    etcd_reply_open(&t->reply, ETCD_STEP_DELETE, t->next.change_count - first, false);
    for (u32 i = first; s->prev_kv && i < t->next.change_count; i++)
        etcd_reply_add(&t->reply, &t->next.changes[i]->previous);
    etcd_reply_close(&t->reply);
}

/* Compares see the state before the whole request. Operations see the earlier ones. */
static void run_step(const struct run *run, const struct etcd_step *s)
{
    if (s->kind == ETCD_STEP_RANGE) run_range(run, s);
    if (s->kind == ETCD_STEP_PUT) run_put(run, s);
    if (s->kind == ETCD_STEP_DELETE) run_delete(run, s);
    if (s->kind != ETCD_STEP_TXN) return;

    bool succeeded = true;
    for (u32 i = 0; i < s->condition_count; i++) succeeded &= holds(run->before, &s->conditions[i]);
    struct etcd_steps branch = succeeded ? s->success : s->failure;
    etcd_reply_open(&run->trial->reply, ETCD_STEP_TXN, succeeded, false);
    for (u32 i = 0; i < branch.count; i++) run_step(run, &branch.items[i]);
    etcd_reply_close(&run->trial->reply);
}

/* ---- trials ---- */

static struct run begin(const struct etcd_model *m, i64 revision, struct etcd_trial *out)
{
    assert(revision >= 1 && revision <= m->revision);
    const struct etcd_state *before = &m->states[revision];

    *out = (struct etcd_trial){.result = ETCD_RESULT_OK};
    out->next.kv_count = before->kv_count;
    out->next.kv_cap = before->kv_count + 1;
    out->next.kvs = mem_zalloc_array(out->next.kv_cap, sizeof *before->kvs);
    mem_copy(out->next.kvs, before->kvs, before->kv_count * sizeof *before->kvs);
    return (struct run){m, before, revision, out};
}

void etcd_model_try(const struct etcd_model *m, i64 revision, const struct etcd_record *r,
                    struct etcd_trial *out)
{
    struct run run = begin(m, revision, out);

    if (r->lock.len) {
        const struct etcd_kv *owner = etcd_state_lock_owner(run.before, r->lock);
        out->is_fenced = !owner || owner->create_revision != r->token;
    }
    run_step(&run, &r->step);
}

void etcd_model_try_revoke(const struct etcd_model *m, i64 revision, i64 lease,
                           struct etcd_trial *out)
{
    struct run run = begin(m, revision, out);

    for (u32 i = 0; i < run.before->kv_count; i++)
        if (run.before->kvs[i]->lease == lease) delete_key(&run, run.before->kvs[i]->key);
}

void etcd_trial_done(struct etcd_trial *t)
{
    state_done(&t->next);
    buf_done(&t->reply);
    buf_done(&t->leases);
}

void etcd_model_commit(struct etcd_model *m, struct etcd_trial *t)
{
    assert(t->next.change_count > 0);
    m->revision++;
    m->states = mem_reach(m->states, (u64)m->revision, &m->state_cap, sizeof *m->states);
    m->states[m->revision] = t->next;
    t->next = (struct etcd_state){0};
}

void etcd_model_init(struct etcd_model *m)
{
    *m = (struct etcd_model){.revision = 1};
    m->states = mem_reach(NULL, 1, &m->state_cap, sizeof *m->states);
}

void etcd_model_done(struct etcd_model *m)
{
    for (i64 r = 1; r <= m->revision; r++) state_done(&m->states[r]);
    mem_free(m->states);
}
