/* See wish.h. */
#include "server/cluster/wish.h"

#include "base/mutant.h"
#include "server/cluster/fence.h"

#define SETTLE_TIME                                                                                \
    (5 * NANOS_SEC) /* a node that lives and does not follow the map is not waited for any longer */
#define LOOK_EVERY NANOS_MS

void wishes_init(struct wishes *s, const struct self *self)
{
    s->self = self;
    list_init(&s->all);
}

static void end(struct wish *w, const struct wish_answer *a)
{
    struct buf texts =
        w->texts; /* the answer borrows from them, and the wish may be gone after it */

    w->texts = (struct buf){0};
    list_remove(&w->link);
    w->done(w, a);
    buf_done(&texts);
}

/* Its texts are gone when the core has answered. */
static void keep(struct wish *w, const struct core_reply *reply)
{
    struct reader made = reader_of(reply->result);

    buf_append_str(&w->texts, reply->result);
    buf_append_str(&w->texts, reply->reason);
    const u8 *at = buf_bytes(&w->texts);
    w->reply = *reply;
    w->reply.result = str_from(at, reply->result.len);
    w->reply.reason = str_from(at + reply->result.len, reply->reason.len);
    w->keyspace = w->makes_keyspace && reply->status == CORE_OK ? reader_u32(&made) : 0;
}

static void on_done(struct cluster_request *request, const struct core_reply *reply,
                    const struct outcome *failed)
{
    struct wish *w = CONTAINER_OF(request, struct wish, request);
    bool is_news = reply && (reply->status == CORE_OK || reply->status == CORE_STALE);

    if (is_news && !MUTANT(answered_before_all_know)) {
        keep(w, reply);
        w->until = w->of->self->now + SETTLE_TIME;
        return;
    }
    end(w, &(struct wish_answer){.reply = reply, .failed = failed, .all_know = true});
}

static bool lacks_fence(const struct wish *w)
{
    return w->needs_fence && w->reply.status == CORE_OK &&
           !fence_is_confirmed(w->cluster, w->reply.epoch);
}

static struct wish *next_due(struct wishes *s, bool *all_know)
{
    LIST_EACH(at, &s->all)
    {
        struct wish *w = CONTAINER_OF(at, struct wish, link);
        if (!w->reply.epoch) continue;
        *all_know = cluster_has_settled(w->cluster, w->reply.epoch, w->keyspace);
        if ((*all_know && !lacks_fence(w)) || s->self->now >= w->until) return w;
    }
    return NULL;
}

void wishes_look(struct wishes *s)
{
    struct wish *w;
    bool all_know;

    while ((w = next_due(s, &all_know))) {
        struct core_reply reply = w->reply;
        struct outcome unfenced = {.kind = OUTCOME_UNKNOWN, .name = STR(FENCE_UNCONFIRMED)};
        struct wish_answer answer = {.reply = &reply, .all_know = all_know};
        if (lacks_fence(w)) answer = (struct wish_answer){.failed = &unfenced};
        w->reply.epoch = 0;
        end(w, &answer);
    }
}

nanos wishes_deadline(const struct wishes *s)
{
    LIST_EACH(at, (struct list *)(uintptr_t)&s->all)
    if (CONTAINER_OF(at, struct wish, link)->reply.epoch) return s->self->now + LOOK_EVERY;
    return NANOS_NEVER;
}

void wish_begin(struct wishes *s, struct wish *w, struct cluster *c, const struct core_command *cmd)
{
    w->of = s;
    w->cluster = c;
    w->request.done = on_done;
    w->needs_fence = fence_is_needed(c, cmd);
    w->makes_keyspace = cmd->op == CORE_KS_CREATE || cmd->op == CORE_TOPIC ||
                        cmd->op == CORE_BUCKET || cmd->op == CORE_HIDDEN;
    w->reply = (struct core_reply){0};
    list_push(&s->all, &w->link);
    cluster_ask(c, &w->request, cmd, 0);
}

void wish_drop(struct wish *w)
{
    if (!w->reply.epoch) cluster_cancel(w->cluster, &w->request);
    list_remove(&w->link);
    buf_done(&w->texts);
}
