/* Collects the records of a Fetch request. A leader under its lease reads what is in memory inside
 * the pass. Every other read goes through the gateway, and reserves its share of the response. A
 * later pass continues behind the records that a partition already has. */
#include "base/mutant.h"
#include "frontend/kafka/records/fetch.h"
#include "model/topic/machine.h"
#include "replica/part/status.h"
#include "server/gateway/gateway.h"
#include "wire/kafka/batch.h"

/* A follower that lags by more entries than this is not offered to consumers. */
#define FOLLOWER_LAG_MAX 1000
#define REPLICATING      1 /* raft_peer_status.state */

bool fetch_local_offsets(const struct partition *h, struct topic_offsets *out)
{
    return h && h->part && topic_machine_offsets(part_machine(h->part), out);
}

u64 fetch_visible_end(const struct fetch_partition *p, const struct topic_offsets *offsets)
{
    const struct kafka_fetch_request *request = p->session->call->request;

    return request->isolation_level == KAFKA_READ_COMMITTED ? offsets->stable : offsets->end;
}

/* Records that were read before the error are still valid. The next request meets the error. */
void fetch_fail(struct fetch_partition *p, enum kafka_error error)
{
    bool may_keep = p->progress.records.len && error != KAFKA_TOPIC_AUTHORIZATION_FAILED;

    if (!may_keep) p->progress.error = error;
    p->progress.is_full = true;
    fetch_of(p)->must_answer = true;
}

/* ---- who serves a partition ---- */

static struct kafka_topic find_topic(struct kafka_call *call, struct fetch_partition *p)
{
    struct fetch_topic *t = p->topic;
    struct kafka_uuid id;

    if (t->pass == call->frontend->fetches->passes) return t->found;
    t->pass = call->frontend->fetches->passes;
    if (!p->session->uses_topic_ids)
        return t->found = kafka_topic_named(call, KAFKA_OP_READ, t->key);
    mem_copy(id.bytes, t->key.at, sizeof id.bytes);
    return t->found = kafka_topic_with_id(call, KAFKA_OP_READ, id);
}

static bool is_in_client_rack(struct kafka_call *call, node_id node)
{
    const struct kafka_fetch_request *request = call->request;

    if (!request->rack_id.len) return false;
    const struct core_node *n = core_node(kafka_map(call->frontend), node);
    return n && str_equal(core_str(&n->rack), request->rack_id);
}

static enum kafka_error choose_source(struct kafka_call *call, const struct core_part *part,
                                      const struct partition *h, enum fetch_source *out)
{
    node_id self = call->frontend->self->config.self;
    struct part *replica = h ? h->part : NULL;

    if (replica && raft_is_leader(part_raft(replica)))
        *out = FETCH_LEADER;
    else if (replica && part_leader(replica) && is_in_client_rack(call, self))
        *out = FETCH_FOLLOWER;
    else if (kafka_broker_of(call->frontend, part) == self)
        *out = FETCH_REMOTE;
    else
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    return KAFKA_NONE;
}

static bool is_up_to_date(const struct raft *raft, const struct core_member *m)
{
    struct raft_peer_status peer;

    return m->role == CORE_VOTER && raft_peer_status(raft, m->replica, &peer) && !peer.impaired &&
           peer.state == REPLICATING && peer.match + FOLLOWER_LAG_MAX >= raft_commit(raft);
}

/* KIP-392. 0: the leader serves this client. */
static node_id preferred_replica(struct kafka_call *call, const struct core_part *part,
                                 const struct raft *raft)
{
    struct kafka_broker broker;

    if (is_in_client_rack(call, call->frontend->self->config.self)) return 0;
    for (u32 i = 0; i < part->member_count; i++) {
        const struct core_member *m = &part->members[i];
        if (is_in_client_rack(call, m->node) && is_up_to_date(raft, m) &&
            kafka_node_is_alive(call->frontend, m->node) &&
            kafka_find_broker(call, m->node, &broker))
            return m->node;
    }
    return 0;
}

/* ---- reads ---- */

struct topic_request fetch_request_for(const struct fetch_partition *p, size_t bytes_max, u8 flags)
{
    const struct kafka_fetch_request *request = p->session->call->request;

    if (request->isolation_level == KAFKA_READ_COMMITTED) flags |= TOPIC_READ_COMMITTED;
    return (struct topic_request){
        TOPIC_FETCH, .fetch = {p->progress.next_offset, (u32)bytes_max, .flags = flags}};
}

/* An earlier read of this request has listed the transactions that began before this one. */
static void note_aborted(struct fetch_progress *at, str aborted, bool is_first_read)
{
    for (size_t i = 0; i < aborted.len; i += TOPIC_ABORTED_BYTES)
        if (is_first_read || get_u64(aborted.at + i + sizeof(u64)) >= at->next_offset)
            buf_append(&at->aborted, aborted.at + i, TOPIC_ABORTED_BYTES);
}

/* The caller has appended the reply's batches to the partition's records. */
static void note_reply(struct fetch_partition *p, const struct topic_reply *reply)
{
    struct fetch_progress *at = &p->progress;
    struct kafka_fetch *fetch = fetch_of(p);
    size_t bytes = reply->fetched.batches.len;

    at->is_full = at->has_offsets && reply->fetched.next_offset == at->next_offset &&
                  at->next_offset < fetch_visible_end(p, &reply->offsets);
    at->offsets = reply->offsets;
    at->has_offsets = true;
    at->next_offset = reply->fetched.next_offset;
    fetch->bytes += bytes;
    fetch_count_memory(fetch);
}

static void on_read(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct fetch_partition *p = context;
    struct kafka_fetch *fetch = call->state;
    struct topic_reply read;
    enum kafka_error error = kafka_decode_topic_reply(reply, &read);
    size_t reserved_bytes = p->progress.reserved_bytes;

    fetch->reserved_bytes -= reserved_bytes;
    p->progress.reserved_bytes = 0;
    fetch_count_memory(fetch);
    if (read.status == TOPIC_BEYOND_END && p->progress.source == FETCH_FOLLOWER)
        error = KAFKA_OFFSET_NOT_AVAILABLE;
    if (error == KAFKA_NOT_ENOUGH_REPLICAS || error == KAFKA_REQUEST_TIMED_OUT ||
        error == KAFKA_LEADER_NOT_AVAILABLE)
        error = KAFKA_NOT_LEADER_OR_FOLLOWER; /* consumers do not expect the others from Fetch */
    if (error) {
        fetch_fail(p, error);
        return;
    }
    if (!fetch_may_keep(fetch, read.fetched.batches.len, reserved_bytes)) return;
    note_aborted(&p->progress, read.fetched.aborted, !p->progress.records.len);
    buf_append_str(&p->progress.records, read.fetched.batches);
    note_reply(p, &read);
}

static bool read_direct(struct fetch_partition *p, struct partition *h, str body, size_t room)
{
    struct entry e = {.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND, .body = body};
    struct buf *records = &p->progress.records;
    struct gateway_order order = {0};
    struct topic_reply read;
    size_t had = records->len;

    if (!h->gateway || !gateway_read_direct(h->gateway, &e, &order, fetch_of(p)->pass_at, records))
        return false;
    str reply = str_from(buf_bytes(records) + had, records->len - had);
    if (topic_reply_decode(reply, &read) || read.status) {
        buf_truncate(records, had);
        return false;
    }
    if (!fetch_may_keep(fetch_of(p), read.fetched.batches.len, room)) {
        buf_done(records);
        buf_done(&p->progress.aborted);
        return true;
    }
    size_t header_bytes = (size_t)(read.fetched.batches.at - reply.at);
    note_aborted(&p->progress, read.fetched.aborted, !had);
    buf_truncate(records, records->len - read.fetched.aborted.len);
    if (had)
        buf_splice(records, (struct splice){.at = had, .drop = header_bytes});
    else
        buf_consume(records, header_bytes);
    note_reply(p, &read);
    return true;
}

static size_t minus(size_t a, size_t b) { return a - size_min(a, b); }

static void read_later(struct kafka_call *call, struct fetch_partition *p, str body)
{
    bool is_local = p->progress.source == FETCH_FOLLOWER;

    kafka_read(call, p->progress.part, is_local ? KAFKA_LOCAL_READ : KAFKA_LEASE_READ, body,
               on_read, p);
}

/* Only the first batch of a response may exceed the limits (KIP-74), so other reads wait for it.
 * Returns whether a read is under way. */
static bool read_records(struct kafka_fetch *fetch, struct fetch_partition *p, struct partition *h)
{
    struct kafka_call *call = fetch->call;
    const struct kafka_fetch_request *asked = call->request;
    struct fetch_progress *at = &p->progress;

    while (!at->is_full && at->next_offset < fetch_visible_end(p, &at->offsets) &&
           !fetch->memory.needed_bytes) {
        size_t wanted = minus(p->bytes_max > 0 ? (size_t)p->bytes_max : 0, at->records.len);
        size_t room = size_min(minus(fetch->bytes_max, fetch->bytes), wanted);
        room = size_min(room, TOPIC_FETCH_BYTES_MAX);
        if (fetch->reserved_bytes &&
            (!fetch->bytes || fetch->bytes + fetch->reserved_bytes + room > fetch->bytes_max)) {
            fetch->needs_pass = true;
            return false;
        }
        size_t left = fetch_memory_left(fetch, room);
        fetch->must_answer |= left < room; /* it does not hold scarce memory for min_bytes */
        room = left;
        at->is_full = fetch->bytes && room < KAFKA_BATCH_HEADER_BYTES;
        if (at->is_full) return false;

        struct topic_request request = fetch_request_for(p, room,
                                                         fetch->bytes ? 0 : TOPIC_AT_LEAST_ONE);
        str body = kafka_topic_body(call, &request);
        if (at->source == FETCH_LEADER && read_direct(p, h, body, room)) continue;
        /* The disk reads on while the client takes what there is. */
        if (at->records.len && (i64)fetch->bytes >= asked->min_bytes) return false;
        at->reserved_bytes = (u32)size_max(room, 1);
        fetch->reserved_bytes += at->reserved_bytes;
        fetch_count_memory(fetch);
        read_later(call, p, body);
        return true;
    }
    return false;
}

/* Takes the offsets from this node's replica, where that needs no read. Only a leader under its
 * lease may call an offset out of range, because that resets the consumer. */
static enum kafka_error take_local_offsets(struct fetch_partition *p, const struct partition *h)
{
    struct fetch_progress *at = &p->progress;
    struct topic_offsets local;

    if (at->source == FETCH_REMOTE || !fetch_local_offsets(h, &local)) return KAFKA_NONE;
    bool has_lease = raft_lease_holds(part_raft(h->part), fetch_of(p)->pass_at);
    if (MUTANT(kafka_out_of_range_without_lease)) has_lease = true;
    if (has_lease && (at->next_offset < local.start || at->next_offset > local.end))
        return KAFKA_OFFSET_OUT_OF_RANGE;
    if (at->has_offsets ? local.end < at->offsets.end : !has_lease && at->source == FETCH_LEADER)
        return KAFKA_NONE;
    at->offsets = local;
    at->has_offsets = true;
    return KAFKA_NONE;
}

/* The topic of listed.h is empty. An error would stop every consumer whose pattern matches it. */
static void visit_internal(struct fetch_partition *p)
{
    const struct core *map = kafka_map(fetch_of(p)->call->frontend);

    p->progress.is_full = true;
    if (!core_topic_partition(core_coordinator(map), p->index))
        fetch_fail(p, KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    else if (p->offset)
        fetch_fail(p, KAFKA_OFFSET_OUT_OF_RANGE);
}

static bool visit(struct kafka_fetch *fetch, struct fetch_partition *p)
{
    struct kafka_call *call = fetch->call;
    struct fetch_progress *at = &p->progress;
    struct kafka_topic topic = find_topic(call, p);

    if (topic.is_internal) {
        visit_internal(p);
        return false;
    }
    const struct core_part *part;
    enum kafka_error error = kafka_find_partition(call, topic, p->index, p->leader_epoch, &part);
    struct partition *h = part ? parts_way(node_parts(call->frontend->node), part->id) : NULL;

    if (part && at->part && at->part != part->id)
        error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION; /* another topic has taken the name */
    if (part && !at->part) {
        at->part = part->id;
        at->next_offset = (u64)p->offset;
    }
    if (!error) error = choose_source(call, part, h, &at->source);
    if (!error && p->offset < 0) error = KAFKA_OFFSET_OUT_OF_RANGE;
    if (!error) error = take_local_offsets(p, h);
    if (error) {
        fetch_fail(p, error);
        return false;
    }
    if (at->source == FETCH_LEADER && at->has_offsets && !at->records.len)
        at->preferred_replica = preferred_replica(call, part, part_raft(h->part));
    if (at->preferred_replica) {
        fetch->must_answer = true;
        return false;
    }
    if (at->has_offsets) return read_records(fetch, p, h);

    struct topic_request only_offsets = fetch_request_for(p, 0, 0);
    read_later(call, p, kafka_topic_body(call, &only_offsets));
    fetch->needs_pass = true;
    return true;
}

bool fetch_read_partitions(struct kafka_fetch *fetch)
{
    struct kafka_call *call = fetch->call;
    bool has_started = false;

    call->frontend->fetches->passes++;
    call->deadline = call->frontend->self->now + KAFKA_REQUEST_TIME;
    fetch->pass_at = env_mono(call->frontend->self->env);
    fetch->needs_pass = false;
    LIST_EACH(at, &fetch->session->order)
    {
        struct fetch_partition *p = fetch_partition_at(at);
        if (!p->progress.error) has_started |= visit(fetch, p);
    }
    return has_started;
}
