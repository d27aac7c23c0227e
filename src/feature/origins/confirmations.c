/* Write-through: a job holds the reply of a write until the origin has answered for each key. The
 * leaders of the keys deliver the writes, as they do for write-behind. */
#include "feature/origins/origins.h"

#include "frontend/redis/door_state.h"
#include "replica/machine/parcel.h"

#define SHOWN_KEY_BYTES 100

struct confirmation {
    struct job job;
    struct slot *slot;
    struct buf writes; /* parcel messages of those without a verdict */
    nanos deadline;
    bool is_accepted;

    struct gateway_reply reply; /* points to the next two */
    struct buf bytes;
    struct cost cost;
};

static u32 keyspace_of(const struct parcel_message *write) { return get_u32(write->text.at); }

static bool fail_unknown(struct job *job, const char *cause)
{
    return job_fail(
        job,
        "UNKNOWN the cache has the write, but the origin has not confirmed it (%.200s); "
        "its delivery continues",
        cause);
}

/* Keeps the write in `left` if it has no verdict yet. False: the reply is the job's error. */
static bool take_verdict(struct job *job, const struct parcel_message *write, str *replies,
                         struct buf *left)
{
    enum origin_state state;
    str error;

    if (!origin_take_state(replies, &state, &error)) return job_reply_is_malformed(job);
    if (state == ORIGIN_FORGOTTEN)
        return job_fail(job, "UNKNOWN the origin's answer to the write is no longer known");
    if (state == ORIGIN_FAILED)
        return job_fail(job,
                        KV_ORIGIN_ERROR "the origin refused the write of '%.*s' (%.*s); the key "
                                        "was dropped from the cache",
                        (int)size_min(write->channel.len, SHOWN_KEY_BYTES),
                        (const char *)write->channel.at, STR_ARG(error));
    if (state != ORIGIN_UNCONFIRMED) return true;
    parcel_put(left, write);
    (void)job_fail(job, "%.*s", STR_ARG(error.len ? error : STR("no answer yet")));
    return true;
}

/* Asks about the writes in one keyspace. A failed request leaves its error, and changes nothing. */
static bool poll_verdicts(struct confirmation *c, u32 keyspace)
{
    struct commands list = {0};
    struct parcel_message write;
    struct buf left = {0};
    bool ok = true;

    for (struct reader r = reader_of(buf_str(&c->writes)); parcel_next(&r, &write);)
        if (keyspace_of(&write) == keyspace)
            COMMANDS_ADD(&list, STR("Q.ORIGIN"), STR("VERDICT"), write.channel, write.text);
    if (!job_send(&c->job, keyspace, &list)) return true;
    for (struct reader r = reader_of(buf_str(&c->writes)); ok && parcel_next(&r, &write);) {
        if (keyspace_of(&write) == keyspace)
            ok = take_verdict(&c->job, &write, &c->job.replies, &left);
        else
            parcel_put(&left, &write);
    }
    buf_done(&c->writes);
    c->writes = left;
    return ok;
}

static nanos timeout_of(struct job *job, u32 keyspace)
{
    struct origin_copy origin;
    nanos timeout = origin_copy_init(&origin, job_map(job), keyspace) ? origin.definition.timeout
                                                                      : NANOS_SEC;

    origin_copy_done(&origin);
    return timeout;
}

static bool first_keyspace(const struct confirmation *c, u32 *keyspace)
{
    struct reader r = reader_of(buf_str(&c->writes));
    struct parcel_message write;

    if (!parcel_next(&r, &write)) return false;
    *keyspace = keyspace_of(&write);
    return true;
}

static bool await_verdicts(struct confirmation *c)
{
    struct job *job = &c->job;
    nanos began = job_now(job), pause = ORIGIN_POLL_MIN;

    for (u32 keyspace; first_keyspace(c, &keyspace); pause = origin_next_poll(pause)) {
        bool is_late = job_now(job) >= u64_min(c->deadline, began + timeout_of(job, keyspace));
        if ((is_late && job->error[0]) || !job_sleep(job, pause))
            return fail_unknown(job, job->error);
        if (!poll_verdicts(c, keyspace)) return false;
    }
    return true;
}

static void run_confirmation(struct job *job)
{
    struct confirmation *c = CONTAINER_OF(job, struct confirmation, job);

    c->is_accepted = await_verdicts(c);
}

static void end_confirmation(struct job *job)
{
    struct confirmation *c = CONTAINER_OF(job, struct confirmation, job);
    struct slot *s = c->slot;

    routes_look(job->door->routes);
    if (!c->is_accepted)
        origin_fail_slot(s, job->error);
    else if (s->finish)
        s->finish(s, &c->reply);
    else
        redis_slot_answer(s, c->reply.bytes);
    buf_done(&c->writes);
    buf_done(&c->bytes);
    mem_free(c);
}

static void take_writes(struct slot *s, struct buf *writes)
{
    struct parcel_message m;
    struct buf others = {0};

    for (struct reader r = reader_of(s->messages); parcel_next(&r, &m);)
        parcel_put(m.kind == PARCEL_ORIGIN_WRITE ? writes : &others, &m);
    if (writes->len) {
        str_free(&s->messages);
        s->messages = str_copy(buf_str(&others));
    }
    buf_done(&others);
}

bool origin_holds_reply(struct slot *s, const struct gateway_reply *reply)
{
    struct redis_door *d = s->client->door;
    struct buf writes = {0};

    take_writes(s, &writes);
    if (!writes.len) return false;
    struct confirmation *c = mem_zalloc(sizeof *c);
    c->job = (struct job){
        .run = run_confirmation, .ended = end_confirmation, .name = "origin-write-through"};
    c->slot = s;
    c->writes = writes;
    c->deadline = d->self->now + redis_client_patience(s->client);
    buf_append_str(&c->bytes, reply->bytes);
    if (reply->cost) c->cost = *reply->cost;
    c->reply = (struct gateway_reply){.bytes = buf_str(&c->bytes),
                                      .index = reply->index,
                                      .hlc = reply->hlc,
                                      .cost = reply->cost ? &c->cost : NULL};
    s->must_end = true;
    job_start(d, &c->job);
    return true;
}
