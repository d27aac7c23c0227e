/* Who has something new says to all what it has. Who has less asks by saying what it has itself, and who has more answers. Besides, each
 * node says it to one other now and then, for what was lost on the way. */
#include "server/peers/event_spread.h"

#include "base/crc.h"
#include "server/peers/peers_internal.h"

#define FILE_NAME    "events"
#define FILE_MAX     (512 * KIB)
#define FRAME_BYTES  (32 * KIB)
#define TELL_AFTER   (50 * NANOS_MS) /* several at once are one message */
#define REPEAT_EVERY (10 * NANOS_SEC)
#define SAVE_EVERY   (5 * NANOS_SEC)

struct event_spread {
    struct self *self;
    struct peers *peers;
    u64 told, saved; /* versions */
    nanos tell_at, repeat_at, save_at;
    u32 turn; /* to whom it is repeated next */
    struct saving {
        struct env_job job;
        struct env *env;
        struct buf bytes;
        bool is_under_way;
    } saving;
};

/* ---- the file ---- */

static void put_all(const struct events *e, struct buf *out)
{
    static const u8 nothing[12];
    bool lacks;

    buf_append_text(out, "QRTEVNT1");
    buf_append_u32(out, e->clock);
    err bad = events_answer(e, str_from(nothing, sizeof nothing), FILE_MAX / 2, out, &lacks);
    assert(!bad);
    buf_append_u32(out, crc32c(buf_bytes(out), out->len));
}

/* Nobody depends on it: what cannot be read is with the others. */
void event_spread_read_file(struct env *env, struct events *into)
{
    struct buf b = {0};
    u32 fresh;

    err e = env_file_read(env, FILE_NAME, FILE_MAX, &b);
    const u8 *at = buf_bytes(&b);
    if (!e && b.len >= 16 && mem_equal(at, "QRTEVNT1", 8) &&
        get_u32(at + b.len - 4) == crc32c(at, b.len - 4)) {
        events_hear(into, get_u32(at + 8));
        e = events_take(into, str_from(at + 12, b.len - 16), &fresh);
    }
    buf_done(&b);
}

static void run_saving(struct env_job *job)
{
    const struct saving *s = CONTAINER_OF(job, struct saving, job);
    job->result = env_file_replace(s->env, FILE_NAME, buf_str(&s->bytes));
}

static void on_saved(struct env_job *job)
{
    struct event_spread *s = job->owner;
    s->saving.is_under_way = false;
}

static void save(struct event_spread *s)
{
    struct saving *w = &s->saving;

    s->save_at = s->self->now + SAVE_EVERY;
    if (w->is_under_way || self_is_full(s->self)) return;
    s->saved = s->self->events.version;
    buf_clear(&w->bytes);
    put_all(&s->self->events, &w->bytes);
    w->job = (struct env_job){.run = run_saving, .done = on_saved, .owner = s};
    w->env = s->self->env;
    w->is_under_way = true;
    env_job_submit(w->env, &w->job);
}

/* ---- between nodes ---- */

static void say_have(struct event_spread *s, node_id to)
{
    struct frame f = {.type = FRAME_EVENTS_HAVE};
    struct buf *out = peers_begin(s->peers, to, &f, true);

    if (!out) return;
    events_put_have(&s->self->events, out);
    peers_end(s->peers);
}

static err on_have(struct event_spread *s, node_id from, str body)
{
    struct frame f = {.type = FRAME_EVENTS};
    struct buf news = {0};
    bool lacks;

    err e = events_answer(&s->self->events, body, FRAME_BYTES, &news, &lacks);
    struct buf *out = !e && news.len ? peers_begin(s->peers, from, &f, true) : NULL;
    if (out) {
        buf_append_str(out, buf_str(&news));
        peers_end(s->peers);
    }
    buf_done(&news);
    if (!e && lacks) say_have(s, from);
    return e;
}

err event_spread_on_frame(struct event_spread *s, node_id from, const struct frame *f, str body)
{
    u32 fresh;

    if (f->type == FRAME_EVENTS_HAVE) return on_have(s, from, body);
    u64 before = s->self->events.version;
    err e = events_take(&s->self->events, body, &fresh);
    if (s->told == before) s->told = s->self->events.version; /* whose they are tells the others */
    if (fresh && body.len > FRAME_BYTES / 2) say_have(s, from); /* there may be more */
    return e;
}

static void tell_all(struct event_spread *s)
{
    node_id others[NODE_MEMBERS_MAX];
    u32 count = peers_connected(s->peers, 2, others);

    s->told = s->self->events.version;
    for (u32 i = 0; i < count; i++) say_have(s, others[i]);
}

static void repeat(struct event_spread *s)
{
    node_id others[NODE_MEMBERS_MAX];
    u32 count = peers_connected(s->peers, 2, others);

    s->repeat_at = s->self->now + REPEAT_EVERY;
    if (count) say_have(s, others[s->turn++ % count]);
}

/* ---- its life ---- */

struct event_spread *event_spread_new(struct self *self, struct peers *peers)
{
    struct event_spread *s = mem_zalloc(sizeof *s);

    s->self = self;
    s->peers = peers;
    event_spread_read_file(self->env, &self->events);
    s->told = s->saved = self->events.version;
    s->repeat_at = self->now + NANOS_SEC;
    s->tell_at = NANOS_NEVER;
    return s;
}

void event_spread_free(struct event_spread *s)
{
    if (!s) return;
    buf_done(&s->saving.bytes);
    events_done(&s->self->events);
    mem_free(s);
}

void event_spread_turn(struct event_spread *s)
{
    nanos now = s->self->now;
    u64 version = s->self->events.version;

    if (s->told != version && s->tell_at == NANOS_NEVER) s->tell_at = now + TELL_AFTER;
    if (now >= s->tell_at) {
        s->tell_at = NANOS_NEVER;
        tell_all(s);
    }
    if (now >= s->repeat_at) repeat(s);
    if (s->saved != version && now >= s->save_at) save(s);
}

nanos event_spread_deadline(const struct event_spread *s)
{
    nanos at = u64_min(s->tell_at, s->repeat_at);
    return s->saved != s->self->events.version
               ? u64_min(at, u64_max(s->save_at, s->self->now + NANOS_MS))
               : at;
}
