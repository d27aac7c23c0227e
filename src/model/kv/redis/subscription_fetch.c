/* Q.FEED FETCH in one partition. The reply has the form of Q.FEED READ, so that the frontend merges
 * both in the same way: the position up to which it is complete, and the records. */
#include "model/kv/redis/call.h"
#include "model/kv/redis/changes_rows.h"
#include "model/kv/redis/subscription_commands.h"
#include "model/kv/redis/types.h"
#include "model/kv/state.h"
#include "model/kv/zset.h"
#include "security/auth/auth.h"

#include <inttypes.h>
#include <stdio.h>

#define COUNT_DEFAULT   1000
#define COUNT_MAX       10000
#define REPLY_BYTES     (256 * KIB) /* then the reply ends with the current transaction */
#define REPLY_BYTES_MAX (4 * MIB)   /* then it ends inside one */

/* Clients of the releases keep their position after their own ACK or RESTART, and expect the fetch
 * to begin at the acknowledged one. So for those clients, a gap is an error only with ONGAP FAIL. */
bool kv_read_fetch(const str *argv, u32 argc, struct fetch_request *out, struct resp_writer *w)
{
    *out = (struct fetch_request){.count = COUNT_DEFAULT,
                                  .reports_gaps = subscription_is_builtin(argv[2])};
    if (!kv_read_position(argv[3], &out->after, w)) return false;
    for (u32 at = 4; at < argc; at += 2) {
        i64 number = -1;
        bool has_value = at + 1 < argc, is_number = has_value && str_to_i64(argv[at + 1], &number);
        if (is_number && number > 0 && str_is_word(argv[at], "count")) {
            out->count = u64_min((u64)number, COUNT_MAX);
        } else if (is_number && number >= 0 && str_is_word(argv[at], "block")) {
            out->blocks = true;
            out->block_ms = (u64)number;
        } else if (is_number && str_is_word(argv[at], "scan") &&
                   str_begins(argv[2], STR(LINK_SUBSCRIPTION_PREFIX))) {
            out->expected = (struct gap_tally){.backfill = number, .has_backfill = true};
        } else if (has_value && str_is_word(argv[at], "ongap") &&
                   str_is_word(argv[at + 1], "fail")) {
            out->reports_gaps = true;
        } else if (!has_value || !str_is_word(argv[at], "until")) {
            resp_error(w, "ERR syntax error");
            return false;
        } else if (!kv_read_position(argv[at + 1], &out->until, w)) {
            return false;
        }
    }
    return true;
}

/* ---- Records ---- */

static size_t count_texts(str texts)
{
    struct reader r = reader_of(texts);
    size_t count = 0;

    for (str text; image_next_text(&r, &text);) count++;
    return count;
}

static void reply_entry_id(struct resp_writer *w, str bytes)
{
    struct stream_id id = bytes.len == STREAM_ID_BYTES ? stream_get_id(bytes.at)
                                                       : (struct stream_id){0};
    char text[48];

    snprintf(text, sizeof text, "%" PRIu64 "-%" PRIu64, id.ms, id.seq);
    resp_bulk_text(w, text);
}

static void reply_entry_fields(struct resp_writer *w, str fields)
{
    size_t count = 0;
    str text;

    for (struct reader r = reader_of(fields); value_next_text(&r, &text);) count++;
    resp_array(w, count);
    for (struct reader r = reader_of(fields); count--;) {
        (void)value_next_text(&r, &text);
        resp_bulk(w, text);
    }
}

static void reply_elements(struct resp_writer *w, const struct image *image)
{
    struct reader r = reader_of(image->texts);
    double score;
    str text;

    resp_array(w, count_texts(image->texts));
    for (bool is_second = false; image_next_text(&r, &text); is_second = !is_second) {
        if (image->type == HEAD_TYPE_STREAM)
            (is_second ? reply_entry_fields : reply_entry_id)(w, text);
        else if (image->type == HEAD_TYPE_ZSET && is_second && zset_read_score(text, &score))
            resp_double(&(struct resp_writer){w->out, 2}, score);
        else
            resp_bulk(w, text);
    }
}

/* Null, or: type, expiry time, and the value, its elements or the size of what is omitted. */
static void reply_image(struct resp_writer *w, struct image image)
{
    struct reader texts = reader_of(image.texts);
    str value = STR("");

    if (!image.type || image.type > HEAD_TYPE_JSON) {
        resp_null(w);
        return;
    }
    resp_array(w, 3);
    resp_bulk_text(w, image.type == HEAD_TYPE_JSON ? "json" : type_of(image.type)->name);
    resp_integer(w, image.expire_us ? expire_to_ms(image.expire_us) : 0);
    if (image.omitted) {
        resp_integer(w, (i64)image.omitted);
    } else if (image.type == HEAD_TYPE_STRING || image.type == HEAD_TYPE_JSON) {
        (void)image_next_text(&texts, &value);
        resp_bulk(w, value);
    } else {
        reply_elements(w, &image);
    }
}

/* position, event, key, before, after, backfill */
static void reply_record(struct resp_writer *w, const struct change_place *place,
                         const struct change *x)
{
    struct reader r = reader_of(x->rest);
    char text[CHANGE_PLACE_TEXT];
    u8 kind = reader_u8(&r);
    u32 backfill = reader_u32(&r);

    resp_array(w, 6);
    resp_bulk(w, change_place_print(place, text));
    resp_bulk(w, x->event);
    if (kind == IMAGE_DATABASE)
        resp_null(w);
    else
        resp_bulk(w, x->key);
    if (kind == IMAGE_EFFECT) {
        resp_null(w);
        resp_bulk(w, reader_str(&r, reader_left(&r)));
    } else {
        reply_image(w, image_read(&r));
        reply_image(w, image_read(&r));
    }
    resp_integer(w, backfill);
}

/* ---- The log ---- */

struct fetching {
    struct kv_call *call;
    struct resp_writer w;
    struct change_place after, upto;
    u64 count_max, seen, count;
    bool is_forbidden;
};

static bool is_enough(const struct fetching *f)
{
    return f->seen >= f->count_max || f->w.out->len >= REPLY_BYTES;
}

/* False: the reply ends. */
static bool fetch_entry(void *context, const struct changes_entry *e)
{
    struct fetching *f = context;
    struct reader r = reader_of(e->changes);
    struct change_place at = e->first;
    struct change x;

    if (is_enough(f) && (at.hlc != f->upto.hlc || at.origin != f->upto.origin)) {
        f->upto.nth = CHANGE_PLACE_LAST; /* other partitions may have more of that transaction */
        return false;
    }
    for (; changes_next(&r, &x); at.nth++) {
        if (change_place_compare(&at, &f->after) <= 0) continue;
        if (f->w.out->len >= REPLY_BYTES_MAX) return false;
        f->upto = at;
        f->seen++;
        bool has_key = !x.rest.len || x.rest.at[0] != IMAGE_DATABASE;
        if (has_key && !kv_has_key(f->call->machine->kv, x.key)) continue; /* since a split */
        f->is_forbidden = has_key && !kv_may_see(f->call, x.key, AUTH_READ);
        if (f->is_forbidden) return false;
        reply_record(&f->w, &at, &x);
        f->count++;
    }
    return true;
}

static bool needs_tick(const struct kv_call *c, const struct change_place *end,
                       const struct change_place *until)
{
    return change_place_compare(end, until) < 0 && !c->view->applying &&
           kv_time_us(c->machine->kv) < c->view->now_us;
}

void cmd_q_feed_fetch(struct kv_call *c)
{
    struct feed_subscription *s = kv_get_subscription(c);
    struct fetch_request request;
    struct buf records = {0};
    char text[CHANGE_PLACE_TEXT];

    if (!s || !kv_read_fetch(c->argv, c->argc, &request, &c->w)) return;
    struct change_place end = changes_end_place(&s->log, c->machine->kv);
    struct fetching f = {c, {&records, c->w.proto}, request.after, .count_max = request.count};
    if (change_place_compare(&f.after, &s->acknowledged) < 0) f.after = s->acknowledged;
    c->view->need_tick = needs_tick(c, &end, &request.until);
    if (c->view->need_tick) return;
    if (changes_are_gone_after(&s->log, &f.after)) {
        resp_error(&c->w, "TOOLATE the subscription has dropped changes after this position; "
                          "begin again with Q.FEED BACKFILL ... RESTART");
        return;
    }
    if (changes_visit(&s->log, c->machine->kv, &f.after, fetch_entry, &f)) f.upto = end;
    if (change_place_compare(&f.upto, &f.after) < 0) f.upto = f.after;
    if (f.is_forbidden) {
        resp_error(&c->w, "NOPERM this user may not read all keys of the subscription");
    } else {
        resp_array(&c->w, 2);
        resp_bulk(&c->w, change_place_print(&f.upto, text));
        resp_array(&c->w, f.count);
        buf_append_str(c->w.out, buf_str(&records));
        gaps_put_trailer(s, c->machine->kv, request.after, c->w.out);
    }
    buf_done(&records);
}
