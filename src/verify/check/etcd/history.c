#include "verify/check/etcd/history.h"

#include "base/mem.h"

static const char *const step_names[] = {"range", "put", "delete", "txn"};

void etcd_history_init(struct etcd_history *h)
{
    *h = (struct etcd_history){0};
    history_init(&h->texts);
}

void etcd_history_done(struct etcd_history *h)
{
    for (u32 i = 0; i < h->watch_count; i++) mem_free(h->watches[i]->notices);
    for (u32 i = 0; i < h->block_count; i++) mem_free(h->blocks[i]);
    mem_free(h->blocks);
    mem_free(h->copies);
    mem_free(h->watches);
    mem_free(h->records);
    history_done(&h->texts);
}

void *etcd_history_alloc(struct etcd_history *h, size_t count, size_t bytes)
{
    if (!count) return NULL;
    h->blocks = mem_grow(h->blocks, h->block_count, &h->block_cap, sizeof *h->blocks);
    return h->blocks[h->block_count++] = mem_zalloc_array(count, bytes);
}

str etcd_history_text(struct etcd_history *h, str text)
{
    if (!text.len) return STR("");
    u32 id = history_intern(&h->texts, text);
    h->copies = mem_reach(h->copies, id, &h->copy_cap, sizeof *h->copies);
    if (!h->copies[id].len) {
        u8 *copy = etcd_history_alloc(h, text.len, 1);
        mem_copy(copy, text.at, text.len);
        h->copies[id] = str_from(copy, text.len);
    }
    return h->copies[id];
}

struct etcd_record *etcd_history_add(struct etcd_history *h, const struct etcd_record *record)
{
    struct etcd_record *r = etcd_history_alloc(h, 1, sizeof *r);

    *r = *record;
    r->result = ETCD_RESULT_UNKNOWN;
    r->returned = NANOS_NEVER;
    h->records = mem_grow(h->records, h->record_count, &h->record_cap, sizeof *h->records);
    return h->records[h->record_count++] = r;
}

struct etcd_watch_record *etcd_history_add_watch(struct etcd_history *h,
                                                 const struct etcd_watch_record *watch)
{
    struct etcd_watch_record *w = etcd_history_alloc(h, 1, sizeof *w);

    *w = *watch;
    w->notices = NULL;
    w->notice_count = w->notice_cap = 0;
    h->watches = mem_grow(h->watches, h->watch_count, &h->watch_cap, sizeof *h->watches);
    return h->watches[h->watch_count++] = w;
}

void etcd_history_add_notice(struct etcd_watch_record *watch, const struct etcd_notice *notice)
{
    watch->notices = mem_grow(watch->notices, watch->notice_count, &watch->notice_cap,
                              sizeof *watch->notices);
    watch->notices[watch->notice_count++] = *notice;
}

/* ---- text ---- */

void etcd_reply_open(struct buf *out, enum etcd_step_kind kind, i64 number, bool more)
{
    buf_printf(out, "%s%s(%lld%s", out->len ? " " : "", step_names[kind], (long long)number,
               more ? "+" : "");
}

void etcd_reply_add(struct buf *out, const struct etcd_kv *kv)
{
    buf_append_u8(out, ' ');
    buf_append_str(out, kv->key);
    buf_append_u8(out, '=');
    buf_append_str(out, kv->value);
    buf_printf(out, "@%lld,%lld,%lld,%lld", (long long)kv->create_revision,
               (long long)kv->mod_revision, (long long)kv->version, (long long)kv->lease);
}

void etcd_reply_close(struct buf *out) { buf_append_u8(out, ')'); }

void etcd_change_describe(const struct etcd_change *c, struct buf *out)
{
    buf_append_text(out, c->is_delete ? "delete" : "put");
    etcd_reply_add(out, &c->kv);
    if (!c->previous.version) return;
    buf_append_text(out, " after");
    etcd_reply_add(out, &c->previous);
}

static void describe_span(struct etcd_span span, struct buf *out)
{
    buf_printf(out, "%.*s%s%.*s", STR_ARG(span.key), span.end.len ? ".." : "", STR_ARG(span.end));
}

static void describe_step(const struct etcd_step *s, struct buf *out)
{
    static const char *const fields[] = {"key", "version", "create", "mod", "value", "lease"};
    static const char *const relations[] = {"=", ">", "<", "!="};

    buf_printf(out, " %s(", step_names[s->kind]);
    if (s->kind != ETCD_STEP_TXN) describe_span(s->span, out);
    if (s->value.len) buf_printf(out, "=%.*s", STR_ARG(s->value));
    if (s->lease) buf_printf(out, " lease %lld", (long long)s->lease);
    if (s->revision) buf_printf(out, " at %lld", (long long)s->revision);
    if (s->limit) buf_printf(out, " limit %lld", (long long)s->limit);
    if (s->serializable) buf_append_text(out, " serializable");
    for (u32 i = 0; i < s->condition_count; i++) {
        const struct etcd_condition *c = &s->conditions[i];
        describe_span(c->span, out);
        buf_printf(out, ".%s%s", fields[c->field], relations[c->relation]);
        if (c->field == ETCD_FIELD_VALUE)
            buf_printf(out, "%.*s ", STR_ARG(c->value));
        else
            buf_printf(out, "%lld ", (long long)c->number);
    }
    if (s->success.count) buf_append_text(out, "then");
    for (u32 i = 0; i < s->success.count; i++) describe_step(&s->success.items[i], out);
    if (s->failure.count) buf_append_text(out, " else");
    for (u32 i = 0; i < s->failure.count; i++) describe_step(&s->failure.items[i], out);
    buf_append_u8(out, ')');
}

void etcd_record_describe(const struct etcd_record *r, struct buf *out)
{
    static const char *const methods[] = {"KV",         "Compact", "Grant", "KeepAlive",
                                          "TimeToLive", "Revoke",  "Lock",  "Unlock"};
    static const char *const results[] = {"unknown",         "ok",     "refused",  "compacted",
                                          "future revision", "no key", "no lease", "fenced"};

    buf_printf(out, "client %u, endpoint %u, %llu us: %s", r->client, r->endpoint,
               (unsigned long long)(r->invoked / 1000), methods[r->method]);
    if (r->method == ETCD_METHOD_KV || r->method == ETCD_METHOD_UNLOCK)
        describe_step(&r->step, out);
    if (r->lock.len) buf_printf(out, " %.*s:%lld", STR_ARG(r->lock), (long long)r->token);
    if (r->lease) buf_printf(out, " lease %lld", (long long)r->lease);
    if (r->compact_revision) buf_printf(out, " %lld", (long long)r->compact_revision);
    buf_printf(out, " -> %s", results[r->result]);
    if (r->returned != NANOS_NEVER)
        buf_printf(out, " at %llu us", (unsigned long long)(r->returned / 1000));
    if (r->revision) buf_printf(out, ", revision %lld", (long long)r->revision);
    if (r->reply.len) buf_printf(out, ": %.*s", STR_ARG(r->reply));
}
