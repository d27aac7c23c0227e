/* See publish.h. */
#include "frontend/redis/pubsub/publish.h"

#include "base/mem.h"
#include "frontend/redis/door_state.h"
#include "frontend/redis/pubsub/backlog.h"
#include "frontend/redis/pubsub/deliver.h"

struct number { /* of receivers, in a reply */
    struct gap gap;
    u64 count;
};

static void gap_free(struct gap *g)
{
    question_cancel(&g->question);
    list_remove(&g->link);
    buf_done(&g->replies);
    mem_free(g);
}

static void counted_free(struct awaited *a)
{
    struct counted *r = CONTAINER_OF(a, struct counted, awaited);
    struct list *l;

    while ((l = list_first(&r->gaps))) gap_free(CONTAINER_OF(l, struct gap, link));
    hearing_cancel(&r->hearing);
    buf_done(&r->text);
    mem_free(r);
}

/* The gaps are filled in place, from the last to the first, because the text may be very long. */
static void answer(struct awaited *a)
{
    struct counted *r = CONTAINER_OF(a, struct counted, awaited);
    struct buf fillings = {0};
    size_t end = r->text.len;

    LIST_EACH(l, &r->gaps)
    {
        struct gap *g = CONTAINER_OF(l, struct gap, link);
        g->filling_at = fillings.len;
        g->put(g, &(struct resp_writer){&fillings, 2});
    }
    buf_append_str(&r->text, buf_str(&fillings));
    for (struct list *l = r->gaps.prev; l != &r->gaps; l = l->prev) {
        const struct gap *g = CONTAINER_OF(l, struct gap, link);
        u8 *at = buf_bytes(&r->text) + g->at;
        memmove(at + fillings.len, at, end - g->at);
        mem_copy(at + g->filling_at, buf_bytes(&fillings) + g->filling_at,
                 fillings.len - g->filling_at);
        buf_truncate(&fillings, g->filling_at);
        end = g->at;
    }
    buf_done(&fillings);
    redis_slot_answer_buffer(a->slot, &r->text);
}

struct counted *counted_new(struct slot *s)
{
    struct counted *r = mem_zalloc(sizeof *r);

    list_init(&r->gaps);
    r->awaited.answer = answer;
    r->awaited.free = counted_free;
    awaited_begin(&r->awaited, s);
    return r;
}

static void on_answered(struct question *q, str reply)
{
    struct reader r = reader_of(reply);
    CONTAINER_OF(q, struct number, gap.question)->count += reader_u32(&r);
}

static void on_all_answered(struct question *q)
{
    awaited_close(&CONTAINER_OF(q, struct gap, question)->of->awaited);
}

void counted_add_gap(struct counted *r, struct gap *g, const struct buf *text)
{
    g->of = r;
    g->at = text->len;
    list_push(&r->gaps, &g->link);
}

static void put_number(struct gap *g, struct resp_writer *w)
{
    resp_integer(w, (i64)CONTAINER_OF(g, struct number, gap)->count);
}

void counted_publish(struct counted *r, const struct message *m, struct buf *text)
{
    struct redis_door *d = r->awaited.slot->client->door;
    struct number *n = mem_zalloc(sizeof *n);
    struct question *q = &n->gap.question;
    u32 here;

    n->gap.put = put_number;
    q->answered = on_answered;
    others_publish(d, m, q);
    d->publisher = q->publisher = r->awaited.slot;
    if (!messages_deliver(d, m, NULL, &here)) backlog_add_message(d, m, others_ask_self(d, q));
    d->publisher = NULL;
    n->count += here;
    q->done = on_all_answered;
    if (question_is_open(q)) r->awaited.open++;
    counted_add_gap(r, &n->gap, text);
}

static void on_heard(struct hearing *h)
{
    awaited_close(&CONTAINER_OF(h, struct counted, hearing)->awaited);
}

void counted_seal(struct counted *r, struct buf *text)
{
    r->text = *text;
    *text = (struct buf){0};
    r->hearing.done = on_heard;
    if (r->has_subscribed && others_must_hear(r->awaited.slot->client->door, &r->hearing))
        r->awaited.open++;
    awaited_seal(&r->awaited);
}

void messages_publish(struct redis_door *d, const struct message *m)
{
    u32 here;

    others_publish(d, m, NULL);
    if (!messages_deliver(d, m, NULL, &here)) backlog_add_message(d, m, (struct asker){0});
}
