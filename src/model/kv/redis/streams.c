/* Streams: what changes entries, and how ids are written. */
#include "model/kv/redis/streams.h"

#include "base/mem.h"

#include <errno.h>
#include <stdlib.h>

/* ---- ids ---- */

/* As Redis reads one: also with blanks or a sign before it. */
static bool get_u64_text(const char *text, u64 *out)
{
    i64 number;
    char *end;

    if (str_to_i64(str_of(text), &number)) {
        *out = (u64)number;
        return number >= 0;
    }
    errno = 0;
    *out = strtoull(text, &end, 10);
    return !errno && *text && !*end;
}

/* *any: the second half is "*". NULL: it may not be. */
static bool read_id(str arg, u64 seq, bool strict, struct stream_id *out, bool *any)
{
    char text[128], *dash;

    if (any) *any = false;
    if (arg.len >= sizeof text) return false;
    mem_copy(text, arg.at, arg.len);
    text[arg.len] = 0;
    bool first = !strcmp(text, "-"), last = !strcmp(text, "+");
    if (first || last) {
        *out = first ? (struct stream_id){0} : STREAM_ID_MAX;
        return !strict;
    }
    out->seq = seq;
    dash = strchr(text, '-');
    if (dash) *dash = 0;
    if (!get_u64_text(text, &out->ms)) return false;
    if (!dash) return true;
    if (any && !strcmp(dash + 1, "*")) {
        *any = true;
        out->seq = 0;
        return true;
    }
    return get_u64_text(dash + 1, &out->seq);
}

static void reply_bad_id(struct kv_call *c)
{
    resp_error(&c->w, "ERR Invalid stream ID specified as stream command argument");
}

bool streams_get_id(struct kv_call *c, str arg, u64 seq, bool strict, struct stream_id *out)
{
    if (read_id(arg, seq, strict, out, NULL)) return true;
    reply_bad_id(c);
    return false;
}

bool streams_read_id(str arg, struct stream_id *out) { return read_id(arg, 0, true, out, NULL); }

/* Writes the digits backwards from `end`, and returns where they begin. */
static u8 *prepend_number(u8 *end, u64 number)
{
    do *--end = (u8)('0' + number % 10);
    while (number /= 10);
    return end;
}

void streams_reply_id(struct kv_call *c, struct stream_id id)
{
    u8 text[48], *end = text + sizeof text, *at = prepend_number(end, id.seq);

    *--at = '-';
    at = prepend_number(at, id.ms);
    resp_bulk(&c->w, str_from(at, (size_t)(end - at)));
}

bool streams_save(struct kv_call *c, struct value *x, err e)
{
    return kv_ok(c, e ? e : value_save(x));
}

/* ---- XADD and XTRIM ---- */

struct options {
    struct streams_trim trim;
    bool only_if_there;
    /* XADD */
    u32 id_at;         /* 0: there was no id */
    bool any, any_seq; /* "*", "5-*" */
    struct stream_id id;
    struct streams_message message;
};

bool streams_get_not_negative(struct kv_call *c, str arg, const char *problem, i64 *out)
{
    if (!kv_get_i64(c, arg, out)) return false;
    if (*out >= 0) return true;
    resp_error(&c->w, problem);
    return false;
}

/* "MAXLEN" or "MINID" at *at, up to its value. */
static bool get_trim(struct kv_call *c, u32 *at, bool by_ids, struct streams_trim *t)
{
    str next = c->argv[*at + 1];
    bool has_mark = *at + 2 < c->argc && (str_equal(next, STR("~")) || str_equal(next, STR("=")));

    if (t->by) {
        resp_error(&c->w, "ERR syntax error, MAXLEN and MINID options at the same time are not "
                          "compatible");
        return false;
    }
    t->by = by_ids ? TRIM_IDS : TRIM_LENGTH;
    t->roughly = has_mark && next.at[0] == '~';
    *at += 1 + has_mark;
    if (by_ids) return streams_get_id(c, c->argv[*at], 0, true, &t->lowest);
    return streams_get_not_negative(c, c->argv[*at], "ERR The MAXLEN argument must be >= 0.",
                                    &t->length);
}

static bool check_options(struct kv_call *c, const struct options *o, bool is_add)
{
    const struct streams_trim *t = &o->trim;
    const char *problem = NULL;

    if (o->message.producer.len && o->id_at && !o->any && !o->message.is_replay)
        problem = "IDMP/IDMPAUTO can be used only with auto-generated IDs";
    else if (t->limit && !t->by)
        problem = "LIMIT cannot be used without specifying a trimming strategy";
    else if (!is_add && !t->by)
        problem = "XTRIM must be called with a trimming strategy";
    else if (t->has_limit && !t->roughly)
        problem = "LIMIT cannot be used without the special ~ option";
    if (problem) resp_errorf(&c->w, "ERR syntax error, %s", problem);
    return !problem;
}

/* An option that XTRIM does not have, or the id. */
static bool get_add_option(struct kv_call *c, u32 *at, struct options *o)
{
    str word = c->argv[*at];
    u32 more = c->argc - 1 - *at;

    if ((more >= 1 && kv_is_level_3_word(c, word, "idmpauto")) ||
        (more >= 2 && kv_is_level_3_word(c, word, "idmp")))
        return streams_get_message(c, at, &o->message);
    if (str_is_word(word, "nomkstream")) {
        o->only_if_there = true;
    } else if (kv_is_level_3_word(c, word, "q.replay")) {
        o->message.is_replay = true;
    } else {
        o->id_at = *at;
        if (read_id(word, 0, true, &o->id, &o->any_seq)) return true;
        reply_bad_id(c);
        return false;
    }
    return true;
}

static bool get_options(struct kv_call *c, bool is_add, struct options *o)
{
    *o = (struct options){0};
    for (u32 at = 2; at < c->argc && !o->id_at; at++) {
        str word = c->argv[at];
        bool more = at + 1 < c->argc, good = true;
        if (is_add && str_equal(word, STR("*"))) {
            o->id_at = at;
            o->any = true;
        } else if (more && str_is_word(word, "maxlen")) {
            good = get_trim(c, &at, false, &o->trim);
        } else if (more && str_is_word(word, "minid")) {
            good = get_trim(c, &at, true, &o->trim);
        } else if (more && str_is_word(word, "limit")) {
            good = streams_get_not_negative(c, c->argv[++at],
                                            "ERR The LIMIT argument must be >= 0.", &o->trim.limit);
            o->trim.has_limit = true;
        } else if (streams_take_refs(c, word, &o->trim.refs)) {
            continue;
        } else if (is_add) {
            good = get_add_option(c, &at, o);
        } else {
            kv_reply_syntax_error(c);
            good = false;
        }
        if (!good) return false;
    }
    return check_options(c, o, is_add);
}

/* Refused if there is none left, or it is not above the last one. */
static bool choose_id(const struct kv_call *c, const struct options *o, struct stream_id last,
                      struct stream_id *id)
{
    *id = o->id;
    if (o->any) {
        id->ms = c->view->now_us / 1000;
        id->seq = 0;
        if (id->ms > last.ms) return true;
        *id = last;
        return stream_id_next(id);
    }
    if (o->any_seq && id->ms == last.ms) {
        if (last.seq == UINT64_MAX) return false;
        id->seq = last.seq + 1;
    }
    return stream_compare(*id, last) > 0;
}

static void put_fields(struct kv_call *c, u32 from, struct buf *out)
{
    buf_clear(out);
    for (u32 i = from; i < c->argc; i++) value_put_text(out, c->argv[i]);
}

static void add(struct kv_call *c, struct value *x, const struct options *o)
{
    struct buf *fields = &c->machine->scratch;
    struct stream_own own;
    struct stream_id id;
    u32 removed;

    if (!kv_ok(c, stream_own(x, &own))) return;
    if (o->any && o->message.producer.len && streams_answer_duplicate(c, x, &own, &o->message))
        return;
    if (!stream_compare(own.last, STREAM_ID_MAX)) {
        resp_error(&c->w, "ERR The stream has exhausted the last possible ID, unable to add more "
                          "items");
        return;
    }
    if (!choose_id(c, o, own.last, &id)) {
        bool is_full = o->any_seq && o->id.ms == own.last.ms; /* Redis's words for it */
        resp_error(&c->w, is_full ? "ERR Elements are too large to be stored"
                                  : "ERR The ID specified in XADD is equal or smaller than the "
                                    "target stream top item");
        return;
    }
    own.last = id;
    own.added++;
    put_fields(c, o->id_at + 1, fields);
    err e = stream_set_own(x, &own);
    if (!e) e = stream_add(x, id, buf_str(fields));
    if (!e) e = streams_record_message(c, x, &own, &o->message);
    if (!e) e = streams_trim(x, &o->trim, &own, &removed);
    if (!streams_save(c, x, e)) return;
    streams_reply_id(c, id);
    view_event(c->view, c->db, c->argv[1], 1);
}

void cmd_xadd(struct kv_call *c)
{
    struct options o;
    struct value x;

    if (!get_options(c, true, &o)) return;
    u32 fields = o.id_at ? c->argc - o.id_at - 1 : 0;
    if (!fields || fields % 2) {
        command_reply_arity(&c->w, c->command);
        return;
    }
    if (!o.any && !o.any_seq && !o.id.ms && !o.id.seq) {
        resp_error(&c->w, "ERR The ID specified in XADD must be greater than 0-0");
        return;
    }
    if (!kv_open(c, c->argv[1], HEAD_TYPE_STREAM, &x)) return;
    streams_name_message(c, o.id_at + 1, &o.message);
    if (!x.found && o.only_if_there)
        resp_null(&c->w);
    else
        add(c, &x, &o);
    value_close(&x);
}

void cmd_xtrim(struct kv_call *c)
{
    struct options o;
    struct stream_own own;
    struct value x;
    u32 removed = 0;

    if (!get_options(c, false, &o)) return;
    if (!kv_open(c, c->argv[1], HEAD_TYPE_STREAM, &x)) return;
    err e = x.found ? stream_own(&x, &own) : OK;
    if (!e && x.found) e = streams_trim(&x, &o.trim, &own, &removed);
    if (removed ? streams_save(c, &x, e) : kv_ok(c, e)) resp_integer(&c->w, removed);
    value_close(&x);
}

/* ---- XLEN and XSETID ---- */

void cmd_xlen(struct kv_call *c)
{
    struct value x;

    if (!kv_open(c, c->argv[1], HEAD_TYPE_STREAM, &x)) return;
    resp_integer(&c->w, stream_count(&x));
    value_close(&x);
}

struct setid {
    struct stream_id last, deleted;
    i64 added; /* -1: as it is */
};

static bool get_setid(struct kv_call *c, struct setid *o)
{
    *o = (struct setid){.added = -1};
    if (!streams_get_id(c, c->argv[2], 0, true, &o->last)) return false;
    for (u32 at = 3; at < c->argc; at += 2) {
        bool more = at + 1 < c->argc;
        if (more && str_is_word(c->argv[at], "entriesadded")) {
            if (!streams_get_not_negative(c, c->argv[at + 1], "ERR entries_added must be positive",
                                          &o->added))
                return false;
        } else if (more && str_is_word(c->argv[at], "maxdeletedid")) {
            if (!streams_get_id(c, c->argv[at + 1], 0, true, &o->deleted)) return false;
            if (stream_compare(o->last, o->deleted) < 0) {
                resp_error(&c->w, "ERR The ID specified in XSETID is smaller than the provided "
                                  "max_deleted_entry_id");
                return false;
            }
        } else {
            kv_reply_syntax_error(c);
            return false;
        }
    }
    return true;
}

static void set_own(struct kv_call *c, struct value *x, const struct setid *o)
{
    struct stream_own own;
    struct stream_id top = {0};
    u32 count = stream_count(x);

    err e = stream_own(x, &own);
    if (!e && count) e = stream_id_at(x, count - 1, &top);
    if (!kv_ok(c, e)) return;
    if (count && stream_compare(o->last, top) < 0) {
        resp_error(&c->w,
                   "ERR The ID specified in XSETID is smaller than the target stream top item");
        return;
    }
    if (o->added >= 0 && count > o->added) {
        resp_error(&c->w, "ERR The entries_added specified in XSETID is smaller than the target "
                          "stream length");
        return;
    }
    own.last = o->last;
    if (o->added >= 0) own.added = (u64)o->added;
    if (o->deleted.ms || o->deleted.seq) own.deleted = o->deleted;
    if (streams_save(c, x, stream_set_own(x, &own))) kv_reply_ok(c);
}

void cmd_xsetid(struct kv_call *c)
{
    struct setid o;
    struct value x;

    if (!get_setid(c, &o) || !kv_open(c, c->argv[1], HEAD_TYPE_STREAM, &x)) return;
    if (x.found)
        set_own(c, &x, &o);
    else
        resp_error(&c->w, "ERR no such key");
    value_close(&x);
}
