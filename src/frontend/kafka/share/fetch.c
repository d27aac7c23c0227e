/* The work of a ShareFetch or ShareAcknowledge, in rounds:
 *
 *     1. one entry for each partition that has acknowledgements, or offsets to acquire
 *     2. reads of the acquired offsets
 *     3. selection.c: which of them hold records to deliver
 *     4. an entry with the verdicts on the others
 *
 * A round that delivers nothing is followed by another, when a partition has something or at the
 * request's deadline. */
#include "frontend/kafka/share/share_internal.h"
#include "model/core/retain_for.h"

#include "model/topic/machine.h"
#include "replica/part/status.h"
#include "server/access/access.h"
#include "wire/kafka/batch.h"

#define ACQUIRING_MAX 8 /* partitions in one round; each may add a batch beyond the byte limit */
#define RETRY_PAUSE   (2 * NANOS_MS)

static struct room *room_of(const struct kafka_frontend *f)
{
    return &f->admission.admission->bulkhead.room;
}

static void count_memory(struct share_call *s, size_t bytes)
{
    room_change(room_of(s->call->frontend), ROOM_REPLIES, s->counted_bytes, bytes);
    s->counted_bytes = bytes;
}

static const struct machine *leader_in(const struct partition *h)
{
    return h && h->part && raft_is_leader(part_raft(h->part)) ? part_machine(h->part) : NULL;
}

const struct machine *share_local_leader(const struct kafka_frontend *f, u64 part)
{
    return leader_in(parts_way(node_parts(f->node), part));
}

static void write_entry(struct share_part *p, struct share_delivery delivery, kafka_reply_fn done)
{
    const struct share_call *s = p->owner;
    struct topic_request request = {TOPIC_SHARE, .share = {s->group, .delivery = delivery}};

    kafka_write(s->call, p->id, kafka_topic_body(s->call, &request), done, p);
}

/* Share consumers know few errors of a partition, and treat the others as fatal. */
static void fail_fetch(struct share_part *p, enum kafka_error error)
{
    bool passes = error == KAFKA_REQUEST_TIMED_OUT || error == KAFKA_NOT_ENOUGH_REPLICAS ||
                  error == KAFKA_LEADER_NOT_AVAILABLE;

    if (p->is_fetched) p->error = passes ? KAFKA_NOT_LEADER_OR_FOLLOWER : error;
    p->is_fetched = false;
}

/* ---- The end of a round ---- */

static void end_round(struct kafka_call *call)
{
    struct share_call *s = call->state;
    bool has_news = !s->records_max || call->frontend->self->now >= s->wait_until ||
                    kafka_is_abandoned(call);

    for (u32 i = 0; i < s->count; i++) {
        struct share_part *p = &s->parts[i];
        has_news |= p->delivered.len || p->error;
        buf_done(&p->acquired);
        buf_done(&p->fetches);
        buf_done(&p->verdicts);
    }
    if (has_news)
        s->respond(call);
    else
        share_begin_round(call);
}

/* If this entry fails, the locks expire. */
static void write_verdicts(struct kafka_call *call, void *context)
{
    struct share_call *s = context;

    for (u32 i = 0; i < s->count; i++) {
        struct share_part *p = &s->parts[i];
        if (p->delivered.len) p->error = KAFKA_NONE; /* the next request meets it again */
        if (p->verdicts.len)
            write_entry(p,
                        (struct share_delivery){s->member, s->settings.policy,
                                                .acks = buf_str(&p->verdicts)},
                        NULL);
    }
    (void)call;
}

static void select_all(void *context)
{
    struct share_call *s = context;

    for (u32 i = 0; i < s->count; i++)
        if (s->parts[i].acquired.len) share_select(&s->parts[i], s->now_us);
}

static bool has_last_delivery(const struct share_part *p)
{
    struct reader ranges = reader_of(buf_str(&p->acquired));
    struct share_acquired range;

    return share_acquired_next(&ranges, &range) &&
           share_is_last_delivery(&p->owner->settings.policy, range.deliveries);
}

/* The selection returns to the queue whatever has not been read. */
static void forget_reads(struct share_part *p)
{
    buf_clear(&p->fetches);
    p->read_end = 0;
}

static void after_reads(struct kafka_call *call)
{
    struct share_call *s = call->state;
    const struct share_part *alone = NULL;

    for (u32 i = 0; i < s->count && !alone; i++)
        if (has_last_delivery(&s->parts[i])) alone = &s->parts[i];
    for (u32 i = 0; i < s->count; i++)
        if (kafka_is_abandoned(call) || (alone && alone != &s->parts[i]))
            forget_reads(&s->parts[i]);
    s->now_us = node_time_us(call->frontend->node);
    if (s->has_compressed) {
        kafka_run_job(call, select_all, write_verdicts, s);
    } else {
        select_all(s);
        write_verdicts(call, s);
    }
    kafka_then(call, end_round);
}

/* ---- Reads ---- */

static void read_on(struct share_part *p);

static void on_read(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct share_part *p = context;
    struct topic_reply said;
    struct kafka_batch batch;
    enum kafka_error error = kafka_decode_topic_reply(reply, &said);

    (void)call;
    if (said.status == TOPIC_BEFORE_START) { /* retention has deleted them */
        p->read_end = said.offsets.start;
        read_on(p);
    } else if (error) {
        fail_fetch(p, error);
    } else if (said.fetched.next_offset > p->read_end) {
        for (str rest = said.fetched.batches; rest.len && !kafka_batch_next(&rest, &batch);)
            p->owner->has_compressed |= kafka_batch_compression(&batch) != KAFKA_COMPRESSION_NONE;
        coordinator_list_append(reply->bytes, &p->fetches);
        p->room -= size_min(p->room, said.fetched.batches.len);
        p->read_end = said.fetched.next_offset;
        read_on(p);
    }
}

static void read_on(struct share_part *p)
{
    struct share_call *s = p->owner;
    struct reader ranges = reader_of(buf_str(&p->acquired));
    struct share_acquired range;

    while (share_acquired_next(&ranges, &range)) {
        if (range.end <= p->read_end) continue;
        p->read_end = u64_max(p->read_end, range.first);
        struct topic_request fetch = {TOPIC_FETCH,
                                      .fetch = {p->read_end, (u32)p->room, .end = range.end}};
        if (p->has_deferred && !reader_left(&ranges)) fetch.fetch.end += SHARE_LOOK_AHEAD;
        if (s->settings.policy.flags & SHARE_READ_COMMITTED)
            fetch.fetch.flags |= TOPIC_READ_COMMITTED;
        if (!p->fetches.len) fetch.fetch.flags |= TOPIC_AT_LEAST_ONE;
        kafka_read(s->call, p->id, KAFKA_LEASE_READ, kafka_topic_body(s->call, &fetch), on_read, p);
        return;
    }
}

/* ---- Acknowledgements and acquisitions ---- */

static struct share_outlook outlook_of(const struct share_part *p, const struct machine *leader)
{
    const struct share_call *s = p->owner;

    return topic_machine_outlook(leader, s->group, &s->settings.policy,
                                 node_time_us(s->call->frontend->node));
}

bool share_has_queue(const struct share_part *p)
{
    const struct machine *leader = share_local_leader(p->owner->call->frontend, p->id);

    return leader && outlook_of(p, leader).exists;
}

static void on_written(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct share_part *p = context;
    const struct machine *leader = share_local_leader(call->frontend, p->id);
    struct topic_reply said;
    enum kafka_error error = kafka_decode_topic_reply(reply, &said);
    bool is_accepted = reader_u8(&said.share);

    list_remove(&p->acquiring);
    if (p->acks.len)
        p->ack_error = error ? error : is_accepted ? KAFKA_NONE : KAFKA_INVALID_RECORD_STATE;
    p->acks = (str){0};
    if (error) {
        fail_fetch(p, error);
        return;
    }
    if (!leader || outlook_of(p, leader).has_dead)
        share_write_dead_letters(call->frontend, p->id, p->owner->group);
    buf_append_str(&p->acquired, reader_str(&said.share, reader_left(&said.share)));
    p->read_end = 0;
    read_on(p);
}

static void deliver(struct share_part *p, u64 initial)
{
    const struct share_call *s = p->owner;
    struct share_delivery delivery = {s->member, s->settings.policy, p->quota, p->acks};

    delivery.policy.initial = initial;
    if (p->releases) delivery.policy.flags |= SHARE_CLOSES;
    write_entry(p, delivery, on_written);
}

/* Such a group begins at the oldest record. A later start would release jobs that nobody has done. */
static bool is_retained_for_group(const struct share_part *p)
{
    const struct core *map = kafka_map(p->owner->call->frontend);
    const struct core_keyspace *topic = map ? core_topic_with_id(map, p->key.topic) : NULL;

    return topic && core_retains_for(topic, p->owner->group);
}

static void on_initial_offset(struct kafka_call *call, void *context,
                              const struct kafka_reply *reply)
{
    struct share_part *p = context;
    struct topic_reply said;
    enum kafka_error error = kafka_decode_topic_reply(reply, &said);

    (void)call;
    if (error) {
        fail_fetch(p, error);
        p->quota = 0;
    }
    deliver(p, said.position.offset < 0 ? said.offsets.end : (u64)said.position.offset);
}

static void begin_entry(struct share_part *p, bool may_be_new)
{
    struct share_call *s = p->owner;
    struct kafka_frontend *f = s->call->frontend;
    u64 now_ms = node_time_us(f->node) / 1000;
    struct topic_request search = {
        TOPIC_LIST_OFFSET,
        .list_offset.timestamp = (i64)(now_ms - u64_min(now_ms, s->settings.initial_age_ms))};

    if (p->quota) list_push(&f->shares->acquiring, &p->acquiring);
    if (may_be_new && is_retained_for_group(p))
        deliver(p, 0);
    else if (may_be_new && s->settings.initial_age_ms)
        kafka_read(s->call, p->id, KAFKA_LEASE_READ, kafka_topic_body(s->call, &search),
                   on_initial_offset, p);
    else
        deliver(p, p->is_added ? 0 : s->settings.policy.initial);
}

/* What other requests are about to acquire there. Without this, each waiting member would log an entry
 * for every new record. */
static u64 reserved_in(const struct share_part *p)
{
    u64 count = 0;

    LIST_EACH(link, &p->owner->call->frontend->shares->acquiring)
    {
        const struct share_part *other = CONTAINER_OF(link, struct share_part, acquiring);
        if (other->id == p->id && str_equal(other->owner->group, p->owner->group))
            count += other->quota;
    }
    return count;
}

struct plan { /* of a round */
    u32 records_left, acquiring;
    nanos wake_at;
};

/* Sets the partition's quota. Returns whether its queue may be missing. */
static bool plan_part(struct share_part *p, struct plan *plan)
{
    struct share_call *s = p->owner;
    struct kafka_frontend *f = s->call->frontend;
    const struct machine *leader = share_local_leader(f, p->id);
    u64 now_us = node_time_us(f->node);
    struct share_outlook o = leader ? outlook_of(p, leader)
                                    : (struct share_outlook){s->has_asked_blindly ? 0 : UINT64_MAX,
                                                             .due_us = UINT64_MAX};
    if (leader && !o.exists && !s->may_create) { /* it was deleted, perhaps with its group */
        s->wait_until = plan->wake_at = f->self->now;
        return false;
    }
    bool is_unknown = o.ready == UINT64_MAX;
    u64 ready = is_unknown || !p->acks.len ? o.ready : o.ready + o.held_back;
    u64 reserved = ready ? reserved_in(p) : 0;

    if (is_unknown)
        ready = reserved ? 0 : plan->records_left / u64_min(s->count, ACQUIRING_MAX) + 1;
    else
        ready -= u64_min(ready, reserved);
    p->quota = plan->acquiring < ACQUIRING_MAX ? (u32)u64_min(ready, plan->records_left) : 0;
    plan->records_left -= p->quota;
    plan->acquiring += p->quota > 0;
    if (o.ready) plan->wake_at = u64_min(plan->wake_at, f->self->now + RETRY_PAUSE);
    if (o.due_us > now_us && o.due_us - now_us < 3600 * (u64)1000000)
        plan->wake_at = u64_min(plan->wake_at, f->self->now + (o.due_us - now_us) * 1000);
    return is_unknown && p->quota;
}

/* ---- Waiting ---- */

static void on_partition_turn(struct partition_watch *watch, struct partition *h)
{
    struct share_part *p = CONTAINER_OF(watch, struct share_part, watch);
    const struct machine *leader = leader_in(h);
    struct share_outlook o = leader ? outlook_of(p, leader) : (struct share_outlook){0};

    if (leader && !o.ready && o.due_us >= p->due_us) return;
    if (!leader) fail_fetch(p, KAFKA_NOT_LEADER_OR_FOLLOWER);
    list_remove(&watch->link);
    kafka_raise(p->owner->call->frontend, &p->owner->signal);
}

static void stop_watching(struct kafka_call *call, void *context)
{
    struct share_call *s = context;

    (void)call;
    for (u32 i = 0; i < s->count; i++) list_remove(&s->parts[i].watch.link);
}

static void start_waiting(struct share_call *s, nanos until)
{
    struct kafka_frontend *f = s->call->frontend;

    for (u32 i = 0; i < s->count; i++) {
        struct share_part *p = &s->parts[i];
        struct partition *h = p->is_fetched ? parts_way(node_parts(f->node), p->id) : NULL;
        if (!leader_in(h)) continue;
        struct share_outlook o = outlook_of(p, leader_in(h));
        p->due_us = o.due_us;
        if (!o.ready) partition_watch(h, &p->watch, on_partition_turn);
    }
    s->may_create = false;
    kafka_await(s->call, &s->signal, until, stop_watching, s);
    kafka_then(s->call, end_round);
}

/* A waiting request asks again for the right to read, which may have been withdrawn. */
static void check_rights(struct share_call *s)
{
    struct kafka_uuid id;

    if (!kafka_is_allowed(s->call, KAFKA_OP_READ, KAFKA_ON_GROUP, s->group))
        s->records_max = 0; /* the next request gets the error */
    for (u32 i = 0; i < s->count; i++) {
        mem_copy(id.bytes, s->parts[i].key.topic, sizeof id.bytes);
        enum kafka_error error = s->parts[i].is_fetched
                                     ? kafka_topic_with_id(s->call, KAFKA_OP_READ, id).error
                                     : KAFKA_NONE;
        if (error) fail_fetch(&s->parts[i], error);
    }
}

void share_begin_round(struct kafka_call *call)
{
    struct share_call *s = call->state;
    struct kafka_frontend *f = call->frontend;

    if (s->access_version != access_version(node_access(f->node)) && kafka_map(f)) check_rights(s);
    s->access_version = access_version(node_access(f->node));
    struct plan plan = {.records_left = s->records_max, .wake_at = s->wait_until};
    bool has_work = !s->records_max;
    count_memory(s, 0);
    if (!room_has(room_of(f), ROOM_REPLIES, s->bytes_max)) plan.records_left = 0;
    call->deadline = f->self->now + KAFKA_REQUEST_TIME;
    s->has_compressed = false;
    s->turn++;
    for (u32 n = 0; n < s->count; n++) {
        struct share_part *p = &s->parts[(s->turn + n) % s->count];
        p->quota = 0;
        bool may_be_new = p->is_fetched && plan_part(p, &plan);
        bool writes = p->id && (p->quota || p->acks.len || p->releases);
        if (writes) begin_entry(p, may_be_new);
        has_work |= writes || p->error;
    }
    s->has_asked_blindly = true;
    for (u32 i = 0; i < s->count && plan.acquiring; i++)
        s->parts[i].room = s->bytes_max / plan.acquiring;
    count_memory(s, plan.acquiring ? s->bytes_max : 0);
    call->must_finish = has_work; /* or acquired offsets would get no verdict */
    if (has_work)
        kafka_then(call, after_reads);
    else
        start_waiting(s, plan.wake_at);
}

void kafka_release_share_call(struct kafka_call *call)
{
    struct share_call *s = call->state;

    stop_watching(call, s);
    if (s->call) count_memory(s, 0);
    for (u32 i = 0; i < s->count; i++) {
        struct share_part *p = &s->parts[i];
        list_remove(&p->acquiring);
        buf_done(&p->acquired);
        buf_done(&p->fetches);
        buf_done(&p->verdicts);
        buf_done(&p->records);
        buf_done(&p->delivered);
    }
}
