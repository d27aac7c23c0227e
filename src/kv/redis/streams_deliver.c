/* XREADGROUP: entries that nobody in the group had yet, or those that are pending of one consumer. */
#include "kv/redis/streams.h"

/* Whatever is asked for, a consumer gets what is well within the limits of one command, and the rest when it
 * asks again: a long backlog must not stop it for ever. */
#define ENTRIES_MAX 10000

/* Of one stream, while it is read. */
struct delivery {
    struct kv_call *c;
    struct value *x;
    const struct streams_request *r;
    struct stream_own own;
    struct stream_group group;
    struct stream_consumer consumer;
    size_t start;
    u32 left; /* of ENTRIES_MAX, over all streams */
};

/* There is one at least, however long it is. */
static bool is_enough(const struct delivery *d)
{
    return !d->left || d->c->w.out->len - d->start > kv_reply_bytes_max(d->c->machine->kv) / 2;
}

/* `count` elements, replied since `before`. */
static void put_count(struct kv_call *c, u32 count, size_t before)
{
    kv_reply_set_aside(c, before);
    resp_array(&c->w, count);
    buf_append_str(c->w.out, buf_str(&c->machine->scratch));
}

/* ---- new entries ---- */

static err count_as_read(struct delivery *d, struct stream_id id)
{
    struct stream_group *g = &d->group;
    err e = OK;

    if (g->read != STREAM_READ_UNKNOWN && !streams_has_gap(d->x, &d->own, id))
        g->read++;
    else if (d->own.added)
        e = streams_count_up_to(d->x, &d->own, id, &g->read);
    g->last = id;
    return e;
}

/* It may be another one's, if the group went back. */
static err make_pending(struct delivery *d, struct stream_id id)
{
    struct stream_pending before,
        p = {
            .id = id, .consumer = d->consumer.number, .given_ms = (u64)kv_now_ms(d->c), .times = 1};
    bool found;
    err e = stream_pending_find(d->x, &d->group, id, &before, &found);

    return e ? e : stream_pending_put(d->x, &d->group, &p, found ? &before : NULL);
}

/* A pending entry is delivered once more, now to this consumer. */
static err redeliver(struct delivery *d, const struct stream_pending *before)
{
    struct stream_pending p = {.id = before->id,
                               .consumer = d->consumer.number,
                               .given_ms = (u64)kv_now_ms(d->c),
                               .times = streams_count_delivery(d->c, before->times)};

    return stream_pending_put(d->x, &d->group, &p, before);
}

static bool deliver_new(struct delivery *d, u32 place, u32 count)
{
    struct kv_call *c = d->c;
    struct stream_walk w;
    struct stream_id id;
    size_t before = c->w.out->len;
    str fields;
    u32 given = 0;
    err e = stream_walk_begin(&w, d->x, place, false);

    for (; given < count && !e && !(given && is_enough(d)); given++) {
        d->left -= d->left > 0;
        e = stream_walk_next(&w, &id, &fields);
        if (e) break;
        streams_reply_entry(c, id, fields);
        if (!kv_reply_fits(c, d->start)) return false;
        e = count_as_read(d, id);
        if (!e && !d->r->no_ack) e = make_pending(d, id);
    }
    put_count(c, given, before);
    if (!e) e = stream_group_put(d->x, d->r->group[0], &d->group);
    return kv_ok(c, e);
}

/* ---- what is pending ---- */

bool streams_reply_by_id(struct kv_call *c, struct value *x, struct stream_id id, bool *found)
{
    struct stream_walk w;
    str fields;
    u32 place;
    err e = stream_find(x, id, &place, found);

    if (e || !*found) return kv_ok(c, e);
    e = stream_walk_begin(&w, x, place, false);
    if (!e) e = stream_walk_next(&w, &id, &fields);
    if (!kv_ok(c, e)) return false;
    streams_reply_entry(c, id, fields);
    return true;
}

static bool deliver_again(struct delivery *d, struct stream_id id)
{
    struct kv_call *c = d->c;
    struct stream_pending p;
    bool found, is_pending;

    if (!streams_reply_by_id(c, d->x, id, &found)) return false;
    if (!found) { /* it was removed from the stream */
        resp_array(&c->w, 2);
        streams_reply_id(c, id);
        resp_null_array(&c->w);
        return true;
    }
    err e = stream_pending_find(d->x, &d->group, id, &p, &is_pending);
    if (!e && !is_pending) e = ERR_CORRUPT;
    return kv_ok(c, e ? e : redeliver(d, &p));
}

static bool deliver_pending(struct delivery *d, struct stream_id after)
{
    struct kv_call *c = d->c;
    struct buf ids = {0};
    struct stream_rows w = {0};
    struct stream_id id;
    u8 bytes[STREAM_ID_BYTES];
    size_t before = c->w.out->len;
    u32 given = 0;

    err e = stream_id_next(&after) ? stream_pendings_of(d->x, d->consumer.number, after, &w) : OK;
    if (d->r->count && w.left > (u64)d->r->count) w.left = (u64)d->r->count;
    if (w.left > ENTRIES_MAX) w.left = ENTRIES_MAX;
    while (!e && w.left) {
        e = stream_next_pending_id(&w, &id);
        stream_put_id(id, bytes);
        buf_append(&ids, bytes, sizeof bytes);
    }
    bool good = kv_ok(c, e);
    for (size_t at = 0; good && at < ids.len && !(given && is_enough(d)); at += sizeof bytes) {
        d->left -= d->left > 0;
        good = deliver_again(d, stream_get_id(buf_bytes(&ids) + at)) && kv_reply_fits(c, d->start);
        given++;
    }
    buf_done(&ids);
    if (good) put_count(c, given, before);
    return good;
}

/* ---- the command ---- */

/* ">": *is_new. So is the highest id, in Redis, too. */
static bool get_after(struct kv_call *c, str arg, struct stream_id *after, bool *is_new)
{
    struct stream_id id;

    *is_new = str_equal(arg, STR(">"));
    if (*is_new) return true;
    if (!str_equal(arg, STR("$"))) {
        if (!streams_get_id(c, arg, 0, true, &id)) return false;
        *is_new = !stream_compare(id, STREAM_ID_MAX);
        if (!*is_new) *after = id;
        return true;
    }
    resp_error(&c->w, "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read "
                      "the history of this consumer by specifying a proper ID, or use the > ID to "
                      "get new messages. The $ ID would just return an empty result set.");
    return false;
}

static bool open_stream(struct delivery *d, str key)
{
    return streams_open_group(d->c, key, d->r->group[0],
                              STREAMS_NO_GROUP " in XREADGROUP with GROUP option", d->x, &d->group);
}

static bool check_streams(struct delivery *d)
{
    struct stream_id after;
    bool is_new;

    for (u32 i = 0; i < d->r->streams; i++) {
        const str *key = &d->c->argv[d->r->first + i];
        if (!open_stream(d, *key)) return false;
        value_close(d->x);
        if (!get_after(d->c, key[d->r->streams], &after, &is_new)) return false;
    }
    return true;
}

/* The stream is open. */
static bool deliver(struct delivery *d, str arg, u32 *told)
{
    struct kv_call *c = d->c;
    struct stream_id after = d->group.last;
    bool is_new, found, is_first;
    u32 place = 0, count = 0;

    if (!get_after(c, arg, &after, &is_new)) return false;
    err e = stream_own(d->x, &d->own);
    if (!e && is_new && stream_id_next(&after)) {
        e = stream_find(d->x, after, &place, &found);
        count = stream_count(d->x) - place;
        if (d->r->count && count > d->r->count) count = (u32)d->r->count;
    }
    if (e || (is_new && !count)) return kv_ok(c, e);
    e = stream_consumer_see(d->x, &d->group, d->r->group[1], (u64)kv_now_ms(c), &d->consumer,
                            &is_first);
    if (!kv_ok(c, e)) return false;
    streams_reply_key(c, d->x->key);
    (*told)++;
    return (is_new ? deliver_new(d, place, count) : deliver_pending(d, after)) &&
           streams_save(c, d->x, OK);
}

void cmd_xreadgroup(struct kv_call *c)
{
    struct streams_request r;
    struct value x;
    struct delivery d = {.c = c, .x = &x, .r = &r, .start = c->w.out->len, .left = ENTRIES_MAX};
    u32 told = 0;
    u64 mark = view_mark(c->view);
    bool good = streams_get_request(c, &r) && check_streams(&d);

    for (u32 i = 0; good && i < r.streams; i++) {
        u32 at = r.first + i;
        good = open_stream(&d, c->argv[at]);
        if (!good) break;
        good = deliver(&d, c->argv[at + r.streams], &told);
        value_close(&x);
    }
    if (good)
        streams_reply_told(c, told, d.start);
    else
        view_back(c->view, mark); /* of a reply that is too long nothing was delivered */
}
