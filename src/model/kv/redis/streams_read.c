/* XREAD: what came behind ids of several streams; and how XREADGROUP is read. */
#include "model/kv/redis/blocking.h"
#include "model/kv/redis/context.h"
#include "model/kv/redis/streams.h"

/* ---- arguments ---- */

static bool get_streams(struct kv_call *c, u32 at, struct streams_request *r)
{
    u32 left = c->argc - at;

    r->first = at;
    r->streams = left / 2;
    if (left % 2 == 0) return true;
    if (kv_answers_as(c, REDIS_7_2))
        resp_errorf(
            &c->w,
            "ERR Unbalanced '%s' list of streams: for each stream key an ID%s must be specified.",
            c->command->name,
            c->command->run == cmd_xreadgroup ? " or '>'"
            : kv_answers_as(c, REDIS_8_8)     ? ", '+', or '$'"
                                              : " or '$'");
    else
        resp_error(&c->w,
                   "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must "
                   "be specified.");
    return false;
}

static bool check_group(struct kv_call *c, const struct streams_request *r, bool is_group)
{
    if (!is_group || r->group) return true;
    resp_error(&c->w, "ERR Missing GROUP option for XREADGROUP");
    return false;
}

static bool refuse_in_xread(struct kv_call *c, const char *word)
{
    resp_errorf(&c->w,
                "ERR The %s option is only supported by XREADGROUP. You called XREAD instead.",
                word);
    return false;
}

/* Nobody waits here: kv/redis/blocking.h. */
static bool check_timeout(struct kv_call *c, str arg)
{
    const char *problem;
    u64 ms;

    if (c->by_script && c->view->old_rules) {
        resp_errorf(&c->w, "ERR %.*s command is not allowed with BLOCK option from scripts",
                    STR_ARG(c->argv[0]));
        return false;
    }
    if (kv_blocking_whole_ms(arg, &ms, &problem)) return true;
    resp_errorf(&c->w, "ERR %s", problem);
    return false;
}

static bool get_idle(struct kv_call *c, str arg, struct streams_request *r)
{
    bool is_number = str_to_i64(arg, &r->idle_ms);

    r->claims = is_number && r->idle_ms >= 0;
    if (!r->claims)
        resp_error(&c->w, is_number ? "ERR min-idle-time must be a positive integer"
                                    : "ERR min-idle-time is not an integer or out of range");
    return r->claims;
}

bool streams_get_request(struct kv_call *c, struct streams_request *r)
{
    bool is_group = c->command->flags & CMD_WRITE;

    *r = (struct streams_request){0};
    for (u32 at = 1; at < c->argc; at++) {
        str word = c->argv[at];
        u32 more = c->argc - 1 - at;
        if (more && str_is_word(word, "streams"))
            return get_streams(c, at + 1, r) && check_group(c, r, is_group);
        if (more && str_is_word(word, "count")) {
            if (!kv_get_i64(c, c->argv[++at], &r->count)) return false;
            if (r->count < 0) r->count = 0;
        } else if (more && str_is_word(word, "block")) {
            if (!check_timeout(c, c->argv[++at])) return false;
        } else if (more >= 2 && str_is_word(word, "group")) {
            if (!is_group) return refuse_in_xread(c, "GROUP");
            r->group = &c->argv[at + 1];
            at += 2;
        } else if (more && kv_is_level_3_word(c, word, "claim")) {
            if (!is_group) return refuse_in_xread(c, "CLAIM");
            if (!get_idle(c, c->argv[++at], r)) return false;
        } else if (str_is_word(word, "noack")) {
            if (!is_group) return refuse_in_xread(c, "NOACK");
            r->no_ack = true;
        } else {
            break;
        }
    }
    kv_reply_syntax_error(c);
    return false;
}

/* ---- replies ---- */

void streams_reply_key(struct kv_call *c, str key)
{
    if (c->w.proto < 3) resp_array(&c->w, 2);
    resp_bulk(&c->w, key);
}

void streams_reply_told(struct kv_call *c, u32 told, size_t start)
{
    if (!told) {
        resp_null_array(&c->w);
        return;
    }
    kv_reply_set_aside(c, start);
    if (c->w.proto < 3)
        resp_array(&c->w, told);
    else
        resp_map(&c->w, told);
    buf_append_str(c->w.out, buf_str(&c->machine->scratch));
}

/* ---- XREAD ---- */

/* The id behind which it reads; "$": nothing that is there. Of "+" the last entry alone is read. */
static bool get_after(struct kv_call *c, str arg, struct stream_id *after)
{
    *after = STREAM_ID_MAX;
    if (str_equal(arg, STR("$"))) return true;
    *after = (struct stream_id){0};
    if (kv_is_level_3_word(c, arg, "+")) return true;
    if (!str_equal(arg, STR(">"))) return streams_get_id(c, arg, 0, true, after);
    resp_error(&c->w, "ERR The > ID can be specified only when calling XREADGROUP using the GROUP "
                      "<group> <consumer> option.");
    return false;
}

/* Keys and ids, before anything is replied. */
static bool check_streams(struct kv_call *c, const struct streams_request *r)
{
    struct value x;
    struct stream_id after;

    for (u32 i = 0; i < r->streams; i++) {
        const str *key = &c->argv[r->first + i];
        if (!kv_open(c, *key, HEAD_TYPE_STREAM, &x)) return false;
        value_close(&x);
        if (!get_after(c, key[r->streams], &after)) return false;
    }
    return true;
}

static bool read_stream(struct kv_call *c, struct value *x, str id, i64 most, size_t start,
                        u32 *told)
{
    struct stream_id after;
    bool found;
    u32 place;

    if (!get_after(c, id, &after)) return false;
    if (!stream_id_next(&after)) return true;
    if (!kv_ok(c, stream_find(x, after, &place, &found))) return false;
    u32 count = stream_count(x) - place;
    if (!count) return true;
    if (str_equal(id, STR("+"))) {
        place += count - 1;
        count = 1;
    }
    if (most && count > most) count = (u32)most;
    streams_reply_key(c, x->key);
    (*told)++;
    return streams_reply_entries(c, x, place, false, count, start);
}

void cmd_xread(struct kv_call *c)
{
    struct streams_request r;
    struct value x;
    size_t start = c->w.out->len;
    u32 told = 0;
    bool good = streams_get_request(c, &r) && check_streams(c, &r);

    for (u32 i = 0; good && i < r.streams; i++) {
        u32 at = r.first + i;
        if (!kv_open(c, c->argv[at], HEAD_TYPE_STREAM, &x)) return;
        good = read_stream(c, &x, c->argv[at + r.streams], r.count, start, &told);
        value_close(&x);
    }
    if (good) streams_reply_told(c, told, start);
}
