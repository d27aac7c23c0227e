/* See origins.h. This file has the commands that deliver pending writes. */
#include "model/kv/redis/origin_commands.h"

#include "base/mutant.h"
#include "model/kv/redis/origin_base.h"

#include <inttypes.h>
#include <stdio.h>

#define DUE_KEYS         32 /* that one DUE looks for */
#define DUE_SCANS        32 /* of so many rows each */
#define RETRY_FAILED_US  ((u64)1000000)
#define RETRY_REFUSED_US ((u64)10000000)
#define REFUSALS_MAX     8 /* of one key */
#define REFUSALS_KEPT_US ((u64)120 * 1000000)

static void reply_u64(struct resp_writer *w, u64 number)
{
    char text[24];

    (void)snprintf(text, sizeof text, "%" PRIu64, number);
    resp_bulk_text(w, text);
}

/* ---- DUE cursor, COUNTS ---- */

struct pending_scan {
    u64 now_us;
    u32 due_count;
    struct buf due;   /* bulk strings */
    struct buf error; /* the first one, with its key */
};

static bool visit_pending(void *context, str key, str value)
{
    struct pending_scan *scan = context;
    struct origin_pending p;
    struct kv_row row;

    if (!head_decode(value, &row) || !origin_pending_decode(row.value, &p)) return true;
    if (p.error[0] && !scan->error.len)
        buf_printf(&scan->error, "%s (key '%.*s')", p.error, (int)size_min(key.len, 100),
                   (const char *)key.at);
    if (p.retry_us > scan->now_us) return true;
    resp_bulk(&(struct resp_writer){&scan->due, 2}, key);
    scan->due_count++;
    return true;
}

static void scan_pending(struct view *v, u64 *cursor, struct pending_scan *scan)
{
    *scan = (struct pending_scan){.now_us = v->now_us};
    if (!v->kv->dbs[ORIGIN_DB_PENDING].keys) {
        *cursor = 0;
        return;
    }
    for (u32 i = 0; i < DUE_SCANS && scan->due_count < DUE_KEYS && !v->failed; i++) {
        v->failed = kv_scan_db(v->kv, ORIGIN_DB_PENDING, *cursor, DUE_KEYS, visit_pending, scan,
                               cursor);
        if (!*cursor) return;
    }
}

static void reply_hints(struct kv_origin *o, struct resp_writer *w)
{
    size_t count = 0;

    for (struct reader r = reader_of(buf_str(&o->hints)); reader_left(&r); count++)
        reader_str(&r, reader_u32(&r));
    resp_array(w, count);
    for (struct reader r = reader_of(buf_str(&o->hints)); reader_left(&r);)
        resp_bulk(w, reader_str(&r, reader_u32(&r)));
    buf_done(&o->hints);
}

/* Replies with the next cursor, the keys to refresh, and the keys to deliver. */
void cmd_q_origin_due(struct kv_call *c)
{
    struct pending_scan scan;
    u64 cursor;

    if (!origin_is_attached(c)) return;
    if (!origin_parse_u64(c->argv[2], &cursor)) cursor = 0;
    scan_pending(c->view, &cursor, &scan);
    resp_array(&c->w, 3);
    reply_u64(&c->w, cursor);
    reply_hints(c->machine->kv->origin, &c->w);
    resp_array(&c->w, scan.due_count);
    buf_append_str(c->w.out, buf_str(&scan.due));
    buf_done(&scan.due);
    buf_done(&scan.error);
}

void cmd_q_origin_counts(struct kv_call *c)
{
    const struct kv_db *dbs = c->machine->kv->dbs;
    u64 cursor = 0, pending = dbs[ORIGIN_DB_PENDING].keys;
    struct pending_scan scan;

    scan_pending(c->view, &cursor, &scan);
    resp_array(&c->w, 3);
    resp_integer(&c->w, (i64)pending);
    resp_integer(&c->w,
                 (i64)(pending + dbs[ORIGIN_DB_ENTRIES].keys + dbs[ORIGIN_DB_REFUSALS].keys));
    resp_bulk(&c->w, buf_str(&scan.error));
    buf_done(&scan.due);
    buf_done(&scan.error);
}

/* ---- PENDING key ---- */

static void reply_series(struct kv_call *c, const struct origin_base *base)
{
    reply_u64(&c->w, base->series);
    if (base->kind == ORIGIN_BASE_VALUE)
        reply_u64(&c->w, base->body.len);
    else
        resp_bulk_text(&c->w, base->kind == ORIGIN_BASE_ABSENT ? "absent" : "none");
    resp_bulk(&c->w, base->fields.len ? base->fields : STR(""));
}

void cmd_q_origin_pending(struct kv_call *c)
{
    enum origin_delivery delivery = ORIGIN_DELIVER_NOTHING;
    str key = c->argv[2];
    struct origin_pending p;
    struct origin_base base;
    struct buf body = {0};
    struct kv_row row;
    err e = OK;

    if (!origin_is_attached(c)) return;
    bool is_conditional = c->machine->kv->origin->settings.is_conditional;
    c->view->notes_uses = false;
    if (origin_find_pending(c->view, key, &p))
        delivery = p.is_delete ? ORIGIN_DELIVER_DELETE : ORIGIN_DELIVER_LOST;
    if (!origin_find_base(c->view, key, &base))
        base = (struct origin_base){.series = p.version, .kind = ORIGIN_BASE_UNKNOWN};
    base.fields = str_copy(base.fields);
    if (is_conditional) buf_append_str(&body, base.body);
    if (delivery == ORIGIN_DELIVER_LOST && view_find(c->view, 0, key, &row)) {
        delivery = is_conditional ? ORIGIN_DELIVER_PATCH : ORIGIN_DELIVER_PUT;
        e = origin_put_body(c->view, key, &row, &body);
    }
    if (kv_ok(c, e)) {
        resp_array(&c->w, 6);
        resp_integer(&c->w, delivery);
        reply_u64(&c->w, p.version);
        reply_series(c, &base);
        resp_bulk(&c->w, buf_str(&body));
    }
    str_free(&base.fields);
    buf_done(&body);
}

/* ---- Refusals: a row has the latest ones of its key, oldest first ---- */

struct refusal {
    struct origin_write_id id;
    str error;
};

static u32 find_refusals(struct view *v, str key, struct refusal out[REFUSALS_MAX])
{
    struct kv_row row;
    u32 count = 0;

    if (!origin_find_row(v, ORIGIN_DB_REFUSALS, key, &row)) return 0;
    for (struct reader r = reader_of(row.value); count < REFUSALS_MAX && reader_left(&r); count++) {
        out[count].id.time_us = reader_u64(&r);
        out[count].id.seed = reader_u64(&r);
        out[count].error = reader_str(&r, reader_u8(&r));
        if (r.bad) break;
    }
    return count;
}

static void put_refusal(const struct refusal *r, struct buf *out)
{
    buf_append_u64(out, r->id.time_us);
    buf_append_u64(out, r->id.seed);
    buf_append_u8(out, (u8)r->error.len);
    buf_append_str(out, r->error);
}

static void add_refusal(struct view *v, str key, const struct refusal *latest)
{
    struct refusal earlier[REFUSALS_MAX];
    u32 count = find_refusals(v, key, earlier);
    struct buf value = {0};

    for (u32 i = count == REFUSALS_MAX; i < count; i++) put_refusal(&earlier[i], &value);
    put_refusal(latest, &value);
    origin_put_row(v, ORIGIN_DB_REFUSALS, key, buf_str(&value), v->now_us + REFUSALS_KEPT_US);
    buf_done(&value);
}

/* ---- SETTLE key version DONE|REFUSED|FAILED|NEWER value ---- */

static void end_pending(struct kv_call *c, str key, const struct origin_pending *p, bool drops_key)
{
    origin_remove_row(c->view, ORIGIN_DB_PENDING, key);
    origin_remove_row(c->view, ORIGIN_DB_ENTRIES, key);
    if (drops_key || (p->expire_us && p->expire_us <= c->view->now_us))
        (void)kv_clear_key(c, key);
    else
        origin_set_expiry(c->view, key, origin_bound_expiry(c->view, p->expire_us));
}

static void defer(struct view *v, str key, struct origin_pending *p, str error, u64 delay_us)
{
    mem_copy(p->error, error.at, error.len);
    p->error[error.len] = 0;
    p->retry_us = v->now_us + delay_us;
    origin_put_pending(v, key, p);
}

/* Replies 0 if a later write has replaced that version, which then stays pending. */
void cmd_q_origin_settle(struct kv_call *c)
{
    struct view *v = c->view;
    str key = c->argv[2], outcome = c->argv[4], value = c->argv[5];
    struct origin_pending p;
    u64 version;

    if (!origin_is_attached(c)) return;
    if (!origin_parse_u64(c->argv[3], &version) || !origin_find_pending(v, key, &p) ||
        (p.version != version && !MUTANT(settle_ignores_version))) {
        resp_integer(&c->w, 0);
        return;
    }
    const struct origin_settings *s = &v->kv->origin->settings;
    bool is_refused = str_is_word(outcome, "refused"), is_restored = p.generation != s->generation;
    bool is_newer = str_is_word(outcome, "newer") && origin_parse_u64(value, &version);
    value.len = size_min(value.len, ORIGIN_ERROR_BYTES_MAX);
    if (str_is_word(outcome, "done")) {
        end_pending(c, key, &p, p.is_invalidated || is_restored);
    } else if (is_newer && version > p.version && is_restored &&
               !MUTANT(restored_write_overrides_newer)) {
        end_pending(c, key, &p, true); /* it is from a backup, and the origin has moved on */
    } else if (is_refused &&
               (s->drops_refused || (p.id.time_us && s->write_mode == ORIGIN_WRITE_THROUGH))) {
        if (p.id.time_us) add_refusal(v, key, &(struct refusal){p.id, value});
        bool keeps_key = MUTANT(refused_write_stays_cached);
        keeps_key |= s->drops_refused && MUTANT(dropped_write_stays_cached);
        end_pending(c, key, &p, !keeps_key);
    } else if (is_newer && version >= p.version && version < INT64_MAX) {
        p.version = version + 1;
        p.retry_us = 0;
        origin_put_pending(v, key, &p);
    } else {
        defer(v, key, &p, value, is_refused ? RETRY_REFUSED_US : RETRY_FAILED_US);
    }
    resp_integer(&c->w, 1);
}

/* ---- VERDICT key token ---- */

static bool ids_equal(struct origin_write_id a, struct origin_write_id b)
{
    return a.time_us == b.time_us && a.seed == b.seed;
}

/* A write that is neither pending nor refused was accepted, unless its refusal may be forgotten. */
void cmd_q_origin_verdict(struct kv_call *c)
{
    struct refusal refusals[REFUSALS_MAX];
    struct origin_pending p;
    str key = c->argv[2], token = c->argv[3];

    if (!origin_is_attached(c)) return;
    if (token.len != ORIGIN_WRITE_TOKEN_BYTES) {
        kv_reply_syntax_error(c);
        return;
    }
    struct origin_write_id id = {get_u64(token.at + 4), get_u64(token.at + 12)};
    if (origin_find_pending(c->view, key, &p) && ids_equal(p.id, id)) {
        origin_reply_state(c, ORIGIN_UNCONFIRMED, str_of(p.error));
        return;
    }
    u32 count = find_refusals(c->view, key, refusals);
    for (u32 i = 0; i < count; i++) {
        if (!ids_equal(refusals[i].id, id)) continue;
        origin_reply_state(c, ORIGIN_FAILED, refusals[i].error);
        return;
    }
    bool may_be_forgotten = c->view->now_us >= id.time_us + REFUSALS_KEPT_US ||
                            (count == REFUSALS_MAX && refusals[0].id.time_us >= id.time_us);
    origin_reply_state(c, may_be_forgotten ? ORIGIN_FORGOTTEN : ORIGIN_READY, STR(""));
}
