/* Share sessions. They are soft state: the locks of a member are in the partitions, and expire by
 * themselves. Ending a session only releases them sooner. */
#include "base/hash.h"
#include "frontend/kafka/brokers.h"
#include "frontend/kafka/share/share_internal.h"

#define EPOCH_CLOSES (-1)
#define IDLE_MAX     (3600 * NANOS_SEC)

/* With the user in it, nobody can acknowledge for another user's member. */
u64 share_member_key(struct kafka_call *call, str group, str member)
{
    return hash_mix(hash_mix(hash64(group.at, group.len), hash64(member.at, member.len)),
                    kafka_user_key(call->conn)) |
           1;
}

struct share_session *share_session_find(struct kafka_frontend *f, str group, u64 member)
{
    for (struct hash_link *l = hash_table_find(&f->shares->sessions, member); l;
         l = hash_table_next(l)) {
        struct share_session *s = CONTAINER_OF(l, struct share_session, link);
        if (str_equal(s->group, group)) return s;
    }
    return NULL;
}

static size_t bytes_max(const struct kafka_frontend *f)
{
    return f->self->config.memory_bytes / 64;
}

void kafka_share_limits(const void *frontend, struct limits_now *out)
{
    const struct kafka_frontend *f = frontend;

    limit_see(&out->at[LIMIT_KAFKA_SHARE_SESSIONS], bytes_max(f),
              f->shares ? f->shares->session_bytes : 0);
}

/* False: the sessions would exceed their part of the node's memory. */
static bool resize(struct kafka_frontend *f, struct share_session *s, size_t bytes)
{
    size_t total = f->shares->session_bytes - s->bytes + bytes;

    if (bytes > s->bytes && total > bytes_max(f)) return false;
    f->shares->session_bytes = total;
    s->bytes = bytes;
    return true;
}

void share_session_free(struct kafka_frontend *f, struct share_session *s)
{
    resize(f, s, 0);
    hash_table_remove(&f->shares->sessions, &s->link);
    list_remove(&s->by_use);
    buf_done(&s->partitions);
    str_free(&s->group);
    mem_free(s);
}

static struct share_session *open_session(struct kafka_call *call, str group, u64 member)
{
    struct share_session *s = mem_zalloc(sizeof *s);

    *s = (struct share_session){.group = str_copy(group), .member = member, .conn = call->conn};
    list_init(&s->by_use);
    hash_table_add(&call->frontend->shares->sessions, &s->link, member);
    return s;
}

enum kafka_error share_session_enter(struct kafka_call *call, str group, u64 member, i32 epoch,
                                     struct share_session **out)
{
    struct kafka_frontend *f = call->frontend;
    struct share_session *s = share_session_find(f, group, member);

    if (!epoch && s) share_session_free(f, s);
    if (!epoch) s = open_session(call, group, member);
    if (!s) return KAFKA_SHARE_SESSION_NOT_FOUND;
    if (epoch != s->epoch && epoch != EPOCH_CLOSES) return KAFKA_INVALID_SHARE_SESSION_EPOCH;
    s->epoch = s->epoch == INT32_MAX ? 1 : s->epoch + 1;
    s->used_at = f->self->now;
    list_remove(&s->by_use);
    list_push(&f->shares->by_use, &s->by_use);
    *out = s;
    return KAFKA_NONE;
}

enum kafka_error share_session_update(struct kafka_frontend *f, struct share_session *s, str added,
                                      str forgotten)
{
    struct buf all = {0};

    coordinator_set_subtract(coordinator_set_union(buf_str(&s->partitions), added, &all), forgotten,
                             &s->partitions);
    buf_done(&all);
    if (resize(f, s, sizeof *s + s->group.len + s->partitions.cap)) return KAFKA_NONE;
    share_session_free(f, s);
    return KAFKA_SHARE_SESSION_LIMIT_REACHED;
}

static void abandon(struct kafka_frontend *f, struct share_session *s)
{
    struct kafka_call *call = kafka_background_call(f, NULL);
    struct topic_request close = {
        TOPIC_SHARE, .share = {s->group, .delivery = {s->member, .policy = s->settings.policy}}};
    str set = buf_str(&s->partitions);

    close.share.delivery.policy.flags |= SHARE_CLOSES;
    for (u32 i = 0; s->settings.policy.lock_ms && i < coordinator_set_count(set); i++) {
        const struct core_part *p = share_find_part(kafka_map(f), coordinator_set_at(set, i));
        if (p && kafka_broker_of(f, p) == f->self->config.self)
            kafka_write(call, p->id, kafka_topic_body(call, &close), NULL, NULL);
    }
    kafka_then(call, kafka_finish);
    share_session_free(f, s);
}

void share_sessions_disconnect(struct kafka_conn *c)
{
    LIST_EACH_SAFE(link, &c->frontend->shares->by_use)
    {
        struct share_session *s = CONTAINER_OF(link, struct share_session, by_use);
        if (s->conn == c) abandon(c->frontend, s);
    }
}

void share_sessions_expire(struct kafka_frontend *f)
{
    for (struct list *oldest; (oldest = list_first(&f->shares->by_use));) {
        struct share_session *s = CONTAINER_OF(oldest, struct share_session, by_use);
        if (f->self->now < s->used_at + IDLE_MAX) return;
        abandon(f, s);
    }
}
