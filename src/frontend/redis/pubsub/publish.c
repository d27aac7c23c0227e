/* See publish.h. */
#include "frontend/redis/pubsub/publish.h"

#include "base/mem.h"
#include "frontend/redis/door_state.h"
#include "frontend/redis/pubsub/deliver.h"

struct number { /* of receivers, in a reply */
    struct question question;
    struct list link;
    struct counted *reply;
    size_t at; /* in its text */
    u64 count;
};

static void number_free(struct number *n)
{
    question_cancel(&n->question);
    list_remove(&n->link);
    mem_free(n);
}

static void counted_free(struct awaited *a)
{
    struct counted *r = CONTAINER_OF(a, struct counted, awaited);
    struct list *l;

    while ((l = list_first(&r->numbers))) number_free(CONTAINER_OF(l, struct number, link));
    hearing_cancel(&r->hearing);
    buf_done(&r->text);
    mem_free(r);
}

static void answer(struct awaited *a)
{
    struct counted *r = CONTAINER_OF(a, struct counted, awaited);
    str text = buf_str(&r->text);
    struct buf out = {0};
    struct resp_writer w = {&out, 2};
    size_t from = 0;

    LIST_EACH(l, &r->numbers)
    {
        const struct number *n = CONTAINER_OF(l, struct number, link);
        buf_append(&out, text.at + from, n->at - from);
        resp_integer(&w, (i64)n->count);
        from = n->at;
    }
    buf_append(&out, text.at + from, text.len - from);
    redis_slot_answer(a->slot, buf_str(&out));
    buf_done(&out);
}

struct counted *counted_new(struct slot *s)
{
    struct counted *r = mem_zalloc(sizeof *r);

    list_init(&r->numbers);
    r->awaited.answer = answer;
    r->awaited.free = counted_free;
    awaited_begin(&r->awaited, s);
    return r;
}

static void on_answered(struct question *q, str reply)
{
    struct reader r = reader_of(reply);
    CONTAINER_OF(q, struct number, question)->count += reader_u32(&r);
}

static void on_all_answered(struct question *q)
{
    awaited_close(&CONTAINER_OF(q, struct number, question)->reply->awaited);
}

void counted_publish(struct counted *r, const struct message *m, struct buf *text)
{
    struct redis_door *d = r->awaited.slot->client->door;
    struct number *n = mem_zalloc(sizeof *n);

    n->reply = r;
    n->at = text->len;
    n->question.answered = on_answered;
    n->question.done = on_all_answered;
    list_push(&r->numbers, &n->link);
    others_publish(d, m, &n->question);
    d->publisher = r->awaited.slot;
    n->count += messages_deliver(d, m);
    d->publisher = NULL;
    if (question_is_open(&n->question)) r->awaited.open++;
}

static void on_heard(struct hearing *h)
{
    awaited_close(&CONTAINER_OF(h, struct counted, hearing)->awaited);
}

void counted_seal(struct counted *r, str text)
{
    buf_append_str(&r->text, text);
    r->hearing.done = on_heard;
    if (r->has_subscribed && others_must_hear(r->awaited.slot->client->door, &r->hearing))
        r->awaited.open++;
    awaited_seal(&r->awaited);
}

void messages_publish(struct redis_door *d, const struct message *m)
{
    others_publish(d, m, NULL);
    messages_deliver(d, m);
}
