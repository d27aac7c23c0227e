/* What writes changed, on its way to another copy: all of a turn in one entry. So it takes one frame, one place in that copy's log and one answer,
 * however many clients write. */
#include "server/engine/ring/copies_calls.h"

#include "model/ring/ring.h"

#define BATCH_BYTES (256 * KIB) /* or one write that is larger */
#define BATCH_COUNT 256         /* they are joined without a rest */
#define TIMES_APART (50 * NANOS_MS)

struct batch {
    struct copies *copies;
    struct copy *at;
    struct gateway_request req;
    struct list others; /* who is told; in `calls` */
    struct buf news;
    u32 count;
    bool only_removes; /* for a replica with a full disk, which may refuse a batch with a value */
    struct list link;
};

static nanos time_of(const struct copies *c, nanos deadline)
{
    return deadline ? deadline
                    : c->set.front->self->now + c->set.front->self->config.request_timeout;
}

/* They end together, so clients who wait for very different times are told apart. */
static bool has_room(const struct batch *b, str news, nanos deadline)
{
    nanos its = time_of(b->copies, b->req.deadline), now = time_of(b->copies, deadline);
    nanos apart = its > now ? its - now : now - its;

    return b->news.len + news.len <= BATCH_BYTES && b->count < BATCH_COUNT && apart < TIMES_APART;
}

static void on_merged(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct batch *b = CONTAINER_OF(req, struct batch, req);
    bool has = !reply->failed && !reply->outcome.kind &&
               copy_said(b->at, reply->bytes, b->copies->set.front->self->now);

    list_remove(&b->link);
    for (struct list *l; (l = list_first(&b->others));) {
        list_remove(l);
        call_merged(CONTAINER_OF(l, struct other, link), has);
    }
    mem_free(b);
}

static void send(struct batch *b)
{
    b->at->batch = NULL;
    b->req.entry = call_entry_of_news(b->copies, buf_str(&b->news));
    buf_done(&b->news);
    list_push(&b->copies->batches, &b->link);
    gateway_submit(b->at->member.gateway, &b->req);
}

void batch_add(struct other *o, str news)
{
    struct copies *c = o->call->copies;
    struct batch *b = o->at->batch;
    nanos deadline = o->call->client ? o->call->client->deadline : 0;
    bool only_removes = UNLIKELY(self_knows_full(c->set.front->self, o->at->member.node)) &&
                        ring_news_only_remove(news);

    if (b && (b->only_removes != only_removes || !has_room(b, news, deadline))) {
        send(b);
        b = NULL;
    }
    if (!b) {
        b = o->at->batch = mem_zalloc(sizeof *b);
        *b = (struct batch){
            .copies = c,
            .at = o->at,
            .only_removes = only_removes,
            .req = {.kind = GATEWAY_WRITE, .deadline = deadline, .done = on_merged}};
        list_init(&b->others);
        parts_touch(c->set.front->parts, c->set.front->partition);
    }
    if (o->call->client && !trace_is_set(&b->req.trace)) b->req.trace = o->call->client->trace;
    buf_append_str(&b->news, news);
    b->count++;
    list_push(&b->others, &o->link);
}

void batches_send(struct copies *c)
{
    for (u32 i = 0; i < c->set.count; i++)
        if (c->all[i].batch) send(c->all[i].batch);
}

/* Nobody is told any more; their gateways have let go of the entries. */
void batches_free(struct copies *c)
{
    for (u32 i = 0; i < c->set.count; i++) {
        if (!c->all[i].batch) continue;
        buf_done(&c->all[i].batch->news);
        mem_free(c->all[i].batch);
    }
    LIST_EACH_SAFE(l, &c->batches) mem_free(CONTAINER_OF(l, struct batch, link));
}
