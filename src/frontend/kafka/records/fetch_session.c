/* Fetch sessions (KIP-227). A request with epoch 0 asks for a new session, and one with epoch -1
 * for none; both close the session that they name. Any other carries only changes. A client whose
 * session is gone starts again with a full request, so dropping a session is always safe. */
#include "base/mutant.h"
#include "base/hash.h"
#include "frontend/kafka/records/fetch.h"

#define EPOCH_NEW     0
#define EPOCH_NONE    (-1)
#define EXPIRES_AFTER (120 * NANOS_SEC)
#define EVICTS_AFTER  (10 * NANOS_SEC) /* without a request, if another session needs the memory */

#define PARTITION_BYTES (sizeof(struct fetch_partition) + 2 * sizeof(void *)) /* with its bucket */

/* ---- the partitions of a session ---- */

static size_t topic_bytes(str key)
{
    return sizeof(struct fetch_topic) + 2 * sizeof(void *) + key.len;
}

static str key_of(const struct fetch_session *s, str name, const struct kafka_uuid *id)
{
    return s->uses_topic_ids ? str_from(id->bytes, sizeof id->bytes) : name;
}

static struct fetch_topic *find_topic(const struct fetch_session *s, str key)
{
    struct hash_link *l = hash_table_find(&s->topics, hash64(key.at, key.len));

    for (; l; l = hash_table_next(l)) {
        struct fetch_topic *t = CONTAINER_OF(l, struct fetch_topic, link);
        if (str_equal(t->key, key)) return t;
    }
    return NULL;
}

static struct fetch_topic *add_topic(struct fetch_session *s, str key)
{
    struct fetch_topic *t = mem_zalloc(sizeof *t + key.len);

    mem_copy(t + 1, key.at, key.len);
    t->key = str_from(t + 1, key.len);
    hash_table_add(&s->topics, &t->link, hash64(key.at, key.len));
    s->bytes += topic_bytes(key);
    return t;
}

static u64 partition_hash(const struct fetch_topic *t, i32 index)
{
    return hash_mix(t->link.hash, (u32)index);
}

static struct fetch_partition *find_partition(const struct fetch_session *s,
                                              const struct fetch_topic *t, i32 index)
{
    struct hash_link *l = hash_table_find(&s->partitions, partition_hash(t, index));

    for (; l; l = hash_table_next(l)) {
        struct fetch_partition *p = CONTAINER_OF(l, struct fetch_partition, link);
        if (p->topic == t && p->index == index) return p;
    }
    return NULL;
}

static struct fetch_partition *add_partition(struct fetch_session *s, struct fetch_topic *t,
                                             i32 index)
{
    struct fetch_partition *p = mem_alloc(sizeof *p);

    *p = (struct fetch_partition){.session = s, .topic = t, .index = index};
    list_init(&p->watch.link);
    list_push(&s->order, &p->order);
    hash_table_add(&s->partitions, &p->link, partition_hash(t, index));
    t->partition_count++;
    s->bytes += PARTITION_BYTES;
    return p;
}

static void remove_partition(struct fetch_session *s, struct fetch_partition *p)
{
    struct fetch_topic *t = p->topic;

    list_remove(&p->order);
    hash_table_remove(&s->partitions, &p->link);
    mem_free(p);
    s->bytes -= PARTITION_BYTES;
    if (--t->partition_count) return;
    s->bytes -= topic_bytes(t->key);
    hash_table_remove(&s->topics, &t->link);
    mem_free(t);
}

/* False: it would have more partitions than a cluster can have. */
static bool update_topic(struct fetch_session *s, const struct kafka_fetch_topic *asked)
{
    str key = key_of(s, asked->topic, &asked->topic_id);
    struct fetch_topic *t = find_topic(s, key);

    for (u32 i = 0; i < asked->partitions.count; i++) {
        const struct kafka_fetch_partition *one = &asked->partitions.at[i];
        struct fetch_partition *p = t ? find_partition(s, t, one->partition) : NULL;
        if (!p && s->partitions.count == CORE_PARTS_MAX) return false;
        if (!t) t = add_topic(s, key);
        if (!p) p = add_partition(s, t, one->partition);
        p->offset = one->fetch_offset;
        p->leader_epoch = one->current_leader_epoch;
        p->bytes_max = one->partition_max_bytes;
    }
    return true;
}

static void forget_topic(struct fetch_session *s, const struct kafka_forgotten_topic *asked)
{
    struct fetch_topic *t = find_topic(s, key_of(s, asked->topic, &asked->topic_id));

    for (u32 i = 0; t && i < asked->partitions.count; i++) {
        struct fetch_partition *p = find_partition(s, t, asked->partitions.at[i]);
        if (!p) continue;
        if (t->partition_count == 1) t = NULL;
        remove_partition(s, p);
    }
}

void fetch_session_update(struct kafka_call *call)
{
    const struct kafka_fetch_request *request = call->request;
    struct kafka_fetch *fetch = call->state;
    struct fetch_session *s = fetch->session;

    for (u32 i = 0; i < request->topics.count; i++) {
        fetch->has_too_many = !update_topic(s, &request->topics.at[i]);
        if (fetch->has_too_many) return;
    }
    for (u32 i = 0; request->session_epoch > 0 && i < request->forgotten_topics_data.count; i++)
        forget_topic(s, &request->forgotten_topics_data.at[i]);
}

/* ---- the cache ---- */

static struct fetch_session *find_session(const struct kafka_fetches *all, i32 id)
{
    struct hash_link *l = hash_table_find(&all->sessions, (u32)id);

    return l ? CONTAINER_OF(l, struct fetch_session, link) : NULL;
}

static void free_session(struct fetch_session *s)
{
    LIST_EACH_SAFE(at, &s->order)
    {
        struct fetch_partition *p = fetch_partition_at(at);
        if (--p->topic->partition_count == 0) mem_free(p->topic);
        mem_free(p);
    }
    hash_table_done(&s->topics);
    hash_table_done(&s->partitions);
    mem_free(s);
}

static void uncache(struct kafka_fetches *all, struct fetch_session *s)
{
    hash_table_remove(&all->sessions, &s->link);
    list_remove(&s->by_use);
    all->session_bytes -= s->bytes;
    s->id = 0;
    if (!s->call) free_session(s);
}

/* Sessions in use are not in the list. */
static struct fetch_session *oldest_idle(struct kafka_fetches *all, nanos now, nanos idle)
{
    struct list *first = list_first(&all->by_use);
    struct fetch_session *s = first ? CONTAINER_OF(first, struct fetch_session, by_use) : NULL;

    return s && s->used_at + idle <= now ? s : NULL;
}

void fetch_sessions_expire(struct kafka_fetches *all, nanos now)
{
    for (struct fetch_session *s; (s = oldest_idle(all, now, EXPIRES_AFTER));) uncache(all, s);
}

/* Leaves the session uncached if there is no room. */
static void cache(struct kafka_frontend *f, struct fetch_session *s, i32 id)
{
    struct kafka_fetches *all = f->fetches;

    while (all->session_bytes + s->bytes > all->session_bytes_max) {
        struct fetch_session *idle = oldest_idle(all, f->self->now, EVICTS_AFTER);
        if (!idle || s->bytes > all->session_bytes_max) {
            all->sessions_refused++;
            return;
        }
        uncache(all, idle);
        all->sessions_evicted++;
    }
    while (!id || find_session(all, id)) id = (i32)(env_random(f->self->env) & INT32_MAX);
    s->id = id;
    s->epoch = s->epoch == INT32_MAX ? 1 : s->epoch + 1;
    hash_table_add(&all->sessions, &s->link, (u32)id);
    all->session_bytes += s->bytes;
}

/* ---- requests ---- */

static void begin_full(struct kafka_fetch *fetch)
{
    struct kafka_call *call = fetch->call;
    struct fetch_session *s = mem_alloc(sizeof *s);

    *s = (struct fetch_session){.owner = kafka_user_key(call->conn),
                                .uses_topic_ids = call->version >= FETCH_TOPIC_IDS_SINCE,
                                .bytes = sizeof *s,
                                .call = call};
    list_init(&s->order);
    list_init(&s->by_use);
    fetch->session = s;
}

static enum kafka_error begin_incremental(struct kafka_fetch *fetch, struct fetch_session *s)
{
    struct kafka_call *call = fetch->call;
    const struct kafka_fetch_request *request = call->request;

    if (!s) return KAFKA_FETCH_SESSION_ID_NOT_FOUND;
    if (s->call || s->epoch != request->session_epoch) return KAFKA_INVALID_FETCH_SESSION_EPOCH;
    if (s->uses_topic_ids != (call->version >= FETCH_TOPIC_IDS_SINCE))
        return KAFKA_FETCH_SESSION_TOPIC_ID_ERROR;
    s->call = call;
    fetch->session = s;
    fetch->is_incremental = true;
    uncache(call->frontend->fetches, s); /* its size may change */
    return KAFKA_NONE;
}

enum kafka_error fetch_session_begin(struct kafka_fetch *fetch)
{
    const struct kafka_fetch_request *request = fetch->call->request;
    struct kafka_fetches *all = fetch->call->frontend->fetches;
    struct fetch_session *named = find_session(all, request->session_id);

    if (named && named->owner != kafka_user_key(fetch->call->conn) &&
        !MUTANT(access_kafka_session_without_owner))
        named = NULL;
    if (request->session_epoch != EPOCH_NEW && request->session_epoch != EPOCH_NONE)
        return begin_incremental(fetch, named);
    if (named) uncache(all, named);
    begin_full(fetch);
    return KAFKA_NONE;
}

enum kafka_error fetch_session_cache(struct kafka_fetch *fetch)
{
    const struct kafka_fetch_request *request = fetch->call->request;
    struct fetch_session *s = fetch->session;

    if (!s->partitions.count) return KAFKA_NONE; /* the response closes it with id 0 */
    if (request->session_epoch == EPOCH_NONE) return KAFKA_NONE;
    cache(fetch->call->frontend, s, fetch->is_incremental ? request->session_id : 0);
    return s->id || !fetch->is_incremental ? KAFKA_NONE : KAFKA_FETCH_SESSION_ID_NOT_FOUND;
}

void fetch_session_end(struct kafka_fetches *all, struct fetch_session *s)
{
    s->used_at = s->call->frontend->self->now;
    s->call = NULL;
    if (s->id)
        list_push(&all->by_use, &s->by_use);
    else
        free_session(s);
}
