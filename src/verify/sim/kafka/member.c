#include "verify/sim/kafka/member.h"

#include <stdio.h>

enum {
    COMMIT_WITH_MEMBER_EPOCH = 9,
    OFFSET_FETCH_WITH_GROUPS = 8,
    FIND_WITH_KEYS = 4,
    PAUSE_ONE_IN = 80,
    LEAVE_ONE_IN = 25,
    ZOMBIE_ONE_IN = 5,
};

static struct group_member *member_of(const struct client *c) { return c->state; }

str member_group_id(const struct client *c)
{
    return member_of(c)->group == SIM_GROUP_CLASSIC ? STR("classic") : STR("incremental");
}

struct kafka_str_array member_topics(struct client *c)
{
    struct kafka_str_array names = kafka_new_str_array(broker_arena(c), SIM_TOPICS);

    for (u32 i = 0; i < SIM_TOPICS; i++) names.at[i] = sim_kafka_of(c)->topics[i].name;
    return names;
}

void member_set_id(struct client *c, str id)
{
    struct membership *now = &member_of(c)->now;

    assert(id.len < sizeof now->id);
    mem_copy(now->id, id.at, id.len);
    now->id[id.len] = 0;
}

/* ---- ownership ---- */

static struct kafka_ownership *latest_ownership(struct client *c)
{
    u32 number = member_of(c)->ownership;

    return number ? &sim_kafka_of(c)->history.ownerships.at[number - 1] : NULL;
}

void member_release(struct client *c)
{
    struct group_member *m = member_of(c);
    struct kafka_ownership *o = latest_ownership(c);

    if (!o || o->released != NANOS_NEVER) return;
    o->released = client_now(c);
    if (m->now.logs) {
        m->former = m->now;
        m->former.epoch = o->epoch;
    }
    m->now.logs = 0;
    sim_kafka_of(c)->progress.owned[m->group][m->number - 1] = 0;
}

void member_own(struct client *c, kafka_log_set logs, nanos sent_at)
{
    struct group_member *m = member_of(c);
    struct sim_kafka *k = sim_kafka_of(c);
    struct kafka_ownership *o = latest_ownership(c);

    if (o && o->released == NANOS_NEVER && o->logs == logs && o->epoch == m->now.epoch) {
        o->confirmed = u64_max(o->confirmed, sent_at);
    } else {
        member_release(c);
        world_say(c->host->world, c->host, "kafka: %s owns the logs %#x in epoch %d", m->now.id,
                  logs, m->now.epoch);
        m->ownership = 1 + KAFKA_HISTORY_ADD(
                               k->history.ownerships,
                               (struct kafka_ownership){.group = m->group,
                                                        .client = c->number,
                                                        .logs = logs,
                                                        .is_classic = m->group == SIM_GROUP_CLASSIC,
                                                        .epoch = m->now.epoch,
                                                        .from = client_now(c),
                                                        .confirmed = sent_at,
                                                        .released = NANOS_NEVER,
                                                        .evicted = NANOS_NEVER});
        m->now.logs = logs;
    }
    if (k->phase != SIM_KAFKA_RUNNING) k->progress.owned[m->group][m->number - 1] = logs;
}

void member_on_evicted(struct client *c)
{
    member_release(c);
    if (latest_ownership(c)) latest_ownership(c)->evicted = client_now(c);
    member_of(c)->ownership = 0;
}

bool member_wants_to_leave(struct client *c)
{
    if (sim_kafka_of(c)->phase != SIM_KAFKA_RUNNING || !chance_one_in(&c->chance, LEAVE_ONE_IN))
        return false;
    member_release(c);
    member_of(c)->ownership = 0;
    return true;
}

/* ---- the coordinator ---- */

bool member_retries(struct client *c, i16 error)
{
    if (error != KAFKA_NOT_COORDINATOR && error != KAFKA_COORDINATOR_NOT_AVAILABLE &&
        error != KAFKA_COORDINATOR_LOAD_IN_PROGRESS && error != KAFKA_REQUEST_TIMED_OUT)
        return false;
    member_of(c)->coordinator = 0;
    return true;
}

bool member_begin_turn(struct client *c, enum sim_group group)
{
    struct group_member *m = member_of(c);

    m->group = group;
    if (!m->number) m->number = ++sim_kafka_of(c)->member_count[group];
    if (!broker_of(c)->known) return false; /* then the broker may lack the settings, too */
    if (m->coordinator == c->node) return true;
    str id = member_group_id(c);
    const struct kafka_find_coordinator_request request = {.key = id, .coordinator_keys = {&id, 1}};
    broker_send(c, KAFKA_API_FIND_COORDINATOR, broker_version(c, KAFKA_API_FIND_COORDINATOR, 0), 0,
                &request);
    return false;
}

static void on_coordinator(struct client *c, const struct broker_response *r)
{
    const struct kafka_find_coordinator_response *response = r->body;
    struct kafka_coordinator found = {.port = response->port, .error_code = response->error_code};

    if (r->version >= FIND_WITH_KEYS) found = response->coordinators.at[0];
    if (found.error_code && !member_retries(c, found.error_code))
        broker_fail(c, r, found.error_code);
    member_of(c)->coordinator = found.error_code ? 0 : broker_host_of_port(found.port);
    if (member_of(c)->coordinator != c->node) broker_move_to(c, member_of(c)->coordinator);
}

/* ---- offsets: the metadata of a commit is its index in the history ---- */

static void commit(struct client *c, const struct membership *as)
{
    const struct group_member *m = member_of(c);
    struct sim_kafka *k = sim_kafka_of(c);
    u32 log = broker_any_log(c, as->logs);
    u32 index = KAFKA_HISTORY_ADD(k->history.commits,
                                  (struct kafka_sent_commit){m->group, c->number, log, as->epoch,
                                                             k->end[log], KAFKA_COMMIT_UNKNOWN,
                                                             client_now(c), NANOS_NEVER});
    struct kafka_offset_commit_request_partition p = {sim_partition_of(log), k->end[log], -1,
                                                      kafka_printf(broker_arena(c), "%u", index)};
    struct kafka_offset_commit_request_topic t = {
        sim_topic_of(c, log)->name, sim_topic_of(c, log)->id, {&p, 1}};
    const struct kafka_offset_commit_request request = {.group_id = member_group_id(c),
                                                        .generation_id_or_member_epoch = as->epoch,
                                                        .member_id = str_of(as->id),
                                                        .retention_time_ms = -1,
                                                        .topics = {&t, 1}};
    i16 least = m->group == SIM_GROUP_CLASSIC ? 0 : COMMIT_WITH_MEMBER_EPOCH;

    broker_send(c, KAFKA_API_OFFSET_COMMIT, broker_version(c, KAFKA_API_OFFSET_COMMIT, least),
                index, &request);
}

/* Clients send a commit again after an error of the coordinator, so such an error promises nothing. */
static void on_committed(struct client *c, const struct broker_response *r)
{
    struct sim_kafka *k = sim_kafka_of(c);
    struct kafka_sent_commit *sent = &k->history.commits.at[r->tag];
    i16 error = ((const struct kafka_offset_commit_response *)r->body)
                    ->topics.at->partitions.at->error_code;

    world_say(c->host->world, c->host, "kafka: commit %u for %s in epoch %d at n%u: %s", r->tag,
              k->history.logs[sent->log].name, sent->epoch, c->node, kafka_error_name(error));
    if (member_retries(c, error)) return;
    sent->returned = client_now(c);
    sent->result = error ? KAFKA_COMMIT_REFUSED : KAFKA_COMMIT_STORED;
    switch (error) {
    case KAFKA_NONE:
        if (k->phase != SIM_KAFKA_RUNNING) k->progress.committed[sent->group] |= BIT(sent->log);
        break;
    case KAFKA_UNKNOWN_TOPIC_OR_PARTITION:
    case KAFKA_UNKNOWN_TOPIC_ID:
    case KAFKA_UNKNOWN_MEMBER_ID:
    case KAFKA_ILLEGAL_GENERATION:
    case KAFKA_STALE_MEMBER_EPOCH:
    case KAFKA_REBALANCE_IN_PROGRESS: break;
    default: broker_fail(c, r, error);
    }
}

/* The tag is the set of logs that the broker knew before. */
static void fetch_commits(struct client *c)
{
    struct kafka_offset_fetch_request_group all_topics = {.group_id = member_group_id(c),
                                                          .member_epoch = -1};
    const struct kafka_offset_fetch_request request = {.groups = {&all_topics, 1}};

    broker_send(c, KAFKA_API_OFFSET_FETCH,
                broker_version(c, KAFKA_API_OFFSET_FETCH, OFFSET_FETCH_WITH_GROUPS),
                broker_of(c)->known, &request);
}

static void note_commit_read(struct client *c, const struct broker_response *r, u32 log, i64 offset,
                             str metadata)
{
    i64 index = KAFKA_NO_INDEX;

    if (metadata.len && !str_to_i64(metadata, &index)) broker_fail(c, r, KAFKA_NONE);
    KAFKA_HISTORY_ADD(sim_kafka_of(c)->history.commit_reads,
                      (struct kafka_commit_read){member_of(c)->group, log, (u32)index, offset, true,
                                                 r->sent_at, client_now(c)});
}

static void on_commits(struct client *c, const struct broker_response *r)
{
    const struct kafka_offset_fetch_response_group *g =
        ((const struct kafka_offset_fetch_response *)r->body)->groups.at;
    struct sim_kafka *k = sim_kafka_of(c);
    kafka_log_set absent = r->tag;

    if (g->error_code) {
        if (!member_retries(c, g->error_code)) broker_fail(c, r, g->error_code);
        return;
    }
    for (u32 i = 0; i < g->topics.count; i++) {
        const struct kafka_offset_fetch_response_topics *t = &g->topics.at[i];
        for (u32 n = 0; n < t->partitions.count; n++) {
            const struct kafka_offset_fetch_response_partitions *p = &t->partitions.at[n];
            u32 log = broker_log_named(c, t->name, t->topic_id, p->partition_index);
            note_commit_read(c, r, log, p->committed_offset, p->metadata);
            absent &= ~BIT(log);
        }
    }
    SIM_EACH_LOG(log, absent) note_commit_read(c, r, log, -1, STR(""));
    if (k->phase == SIM_KAFKA_READING) k->progress.has_read_commits[member_of(c)->group] = true;
}

void member_work(struct client *c)
{
    const struct group_member *m = member_of(c);
    enum sim_kafka_phase phase = sim_kafka_of(c)->phase;

    if (phase == SIM_KAFKA_READING || chance_one_in(&c->chance, 4)) fetch_commits(c);
    if (phase == SIM_KAFKA_READING) return;
    if (m->former.logs && chance_one_in(&c->chance, ZOMBIE_ONE_IN)) commit(c, &m->former);
    if (m->now.logs && (phase == SIM_KAFKA_SETTLING || chance_one_in(&c->chance, 2)))
        commit(c, &m->now);
    if (phase == SIM_KAFKA_RUNNING && chance_one_in(&c->chance, PAUSE_ONE_IN))
        broker_of(c)->paused_until = client_now(c) +
                                     prng_below(&c->chance, 2 * SIM_MEMBER_TIMEOUT_MS) * NANOS_MS;
}

void member_on_response(struct client *c, const struct broker_response *r)
{
    if (r->key == KAFKA_API_FIND_COORDINATOR)
        on_coordinator(c, r);
    else if (r->key == KAFKA_API_OFFSET_COMMIT)
        on_committed(c, r);
    else
        on_commits(c, r);
}
