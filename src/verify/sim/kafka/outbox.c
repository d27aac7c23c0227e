/* A Redis client that appends a job's number to a key and to the topic `jobs` in one MULTI. After
 * healing it commits once more to each key, which orders all earlier transactions, and reads the keys. */
#include "verify/sim/kafka/queues.h"
#include "verify/sim/resp_client.h"

#include <stdio.h>

enum { OUTBOX_DB = 12, DELAY_ONE_IN = 5, MOVE_ONE_IN = 20, JOBS_MAX = 400 };
enum { TAG_QUEUED, TAG_EXEC, TAG_GET };

struct outbox {
    u32 key, job; /* of this turn */
};

static str key_of(struct client *c, u32 key)
{
    return client_text(c, client_key(c, "outbox:%u", key));
}

static void commit(struct client *c, u32 key)
{
    u64 delay_ms = chance_one_in(&c->chance, DELAY_ONE_IN) ? prng_between(&c->chance, 500, 3000)
                                                           : 0;
    struct outbox *s = c->state;
    char item[16], delay[24];

    s->key = key;
    s->job = KAFKA_HISTORY_ADD(sim_queue_of(c)->jobs,
                               (struct kafka_job){key, .due = client_now(c) + delay_ms * NANOS_MS});
    size_t len = (size_t)snprintf(item, sizeof item, "%u,", s->job);
    (void)snprintf(delay, sizeof delay, "%llu", (unsigned long long)delay_ms);
    str name = key_of(c, key);
    CLIENT_SEND(c, TAG_QUEUED, NO_PLACE, STR("MULTI"));
    CLIENT_SEND(c, TAG_QUEUED, NO_PLACE, STR("APPEND"), name, str_from(item, len));
    CLIENT_SEND(c, TAG_QUEUED, NO_PLACE, STR("Q.TOPIC"), STR("ADD"), STR("jobs"), name,
                str_from(item, len - 1), STR("HEADER"), STR("quorate-delay-ms"), str_of(delay));
    CLIENT_SEND(c, TAG_EXEC, NO_PLACE, STR("EXEC"));
}

static void turn(struct client *c)
{
    const struct sim_kafka *k = sim_kafka_of(c);
    struct outbox *s = c->state;
    u32 unwritten = SIM_ALL_JOB_KEYS & ~k->progress.job_keys_written;
    u32 unread = SIM_ALL_JOB_KEYS & ~k->progress.job_keys_read;

    c->next_at = client_now(c) + 1 + chance_exponential(&c->chance, c->think_mean);
    if (!k->has_share_group) return;
    if (k->phase == SIM_KAFKA_RUNNING && chance_one_in(&c->chance, MOVE_ONE_IN)) {
        client_hang_up(c);
    } else if (k->phase == SIM_KAFKA_RUNNING && k->history.queue.jobs.count < JOBS_MAX) {
        commit(c, (u32)prng_below(&c->chance, KAFKA_JOB_KEYS));
    } else if (k->phase == SIM_KAFKA_SETTLING && unwritten) {
        commit(c, sim_first_log(unwritten));
    } else if (k->phase == SIM_KAFKA_READING && unread) {
        s->key = sim_first_log(unread);
        CLIENT_SEND(c, TAG_GET, NO_PLACE, STR("GET"), key_of(c, s->key));
    }
}

static void note_list(struct client *c, u32 key, str list)
{
    struct sim_kafka *k = sim_kafka_of(c);

    if (k->progress.job_keys_read & BIT(key)) return;
    k->progress.job_keys_read |= BIT(key);
    for (size_t from = 0, at = 0; at < list.len; at++) {
        if (list.at[at] != ',') continue;
        u32 job = sim_job_named(c, str_from(list.at + from, at - from));
        KAFKA_HISTORY_ADD(k->history.queue.listed, (struct kafka_job_place){job});
        from = at + 1;
    }
}

static void reply(struct client *c, u32 tag, u32 place, const struct reply *r)
{
    const struct outbox *s = c->state;
    struct sim_kafka *k = sim_kafka_of(c);
    bool has_old_map = r->kind == REPLY_ERROR && str_begins(r->text, STR("ERR there is no topic"));
    enum history_outcome outcome = has_old_map ? HISTORY_FAILED : client_outcome(c, r);

    (void)place;
    if (tag == TAG_GET && outcome == HISTORY_OK) note_list(c, s->key, r->text);
    if (tag != TAG_EXEC) return;
    struct kafka_job *job = &k->history.queue.jobs.at[s->job];
    if (outcome == HISTORY_FAILED) job->outcome = KAFKA_JOB_REFUSED;
    if (outcome != HISTORY_OK) return;
    if (r->count != 2 || r->items[0].kind != REPLY_INTEGER || r->items[1].kind != REPLY_INTEGER)
        world_violation(c->host->world, "kafka: the EXEC of job %u has a wrong reply", s->job);
    job->outcome = KAFKA_JOB_DONE;
    job->is_early = k->phase != SIM_KAFKA_READING;
    if (k->phase != SIM_KAFKA_RUNNING) k->progress.job_keys_written |= BIT(s->key);
}

const struct workload workload_outbox = {.name = "kafka-outbox",
                                         .state_bytes = sizeof(struct outbox),
                                         .db = OUTBOX_DB,
                                         .turn = turn,
                                         .reply = reply};
