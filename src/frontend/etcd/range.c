/* Range and RangeStream. The state machine returns a range in bounded pieces, and every piece after
 * the first is read at the revision of the first. So a long range holds up no write. */
#include "frontend/etcd/kv.h"

#include "base/mutant.h"
#include "frontend/etcd/permissions.h"
#include "server/gateway/routes.h"
#include "server/node/memory.h"

#define HOLD_LEVEL 4

static struct etcd_range_call *range_of(struct etcd_call *call)
{
    return CONTAINER_OF(call, struct etcd_range_call, call);
}

static bool streams(const struct etcd_range_call *r) { return r->call.method->grpc.server_streams; }

/* A single key costs one round trip either way. The rows of a span should not cross nodes. */
struct level etcd_read_level(bool is_serializable, bool has_spans)
{
    if (is_serializable || MUTANT(etcd_every_read_serializable)) return ETCD_SERIALIZABLE;
    return (struct level){has_spans ? LEVEL_FOLLOWER : LEVEL_LEASE, 0};
}

static void on_piece(struct etcd_call *call, struct mvcc_reply *reply);

static str encode_piece(struct etcd_range_call *r)
{
    struct etcd_endpoint *e = r->call.endpoint;
    struct mvcc_budget budget = {.bytes_max = (u32)e->frontend->self->config.etcd_piece_bytes};
    struct buf *body = etcd_body(e);

    if (r->holds_revision) r->range.flags |= MVCC_HOLDS_REVISION;
    mvcc_encode_range_piece(&r->range, budget, body);
    return buf_str(body);
}

static void read_piece(struct etcd_range_call *r)
{
    etcd_call_read(&r->call, encode_piece(r), r->level, on_piece);
}

struct buf etcd_range_take_rows(struct etcd_range_call *r)
{
    struct buf rows = r->rows;

    r->call.endpoint->gathered_bytes -= rows.len;
    if (r->memory.bytes)
        work_memory_count(node_work_budget(r->call.endpoint->frontend->node), &r->memory, 0);
    r->rows = (struct buf){0};
    r->row_count = 0;
    return rows;
}

static void drop_rows(struct etcd_range_call *r)
{
    struct buf rows = etcd_range_take_rows(r);

    buf_done(&rows);
}

void etcd_range_read(struct etcd_range_call *r, struct mvcc_range range)
{
    r->range = range;
    r->count = r->matched = r->row_count = 0;
    read_piece(r);
}

void etcd_range_note_overtaken(struct etcd_range_call *r)
{
    const struct core *map = routes_map(r->call.endpoint->frontend->routes);

    if (!map || core_cluster(map)->version < HOLD_LEVEL) return;
    r->holds_revision = true;
    if (!level_is_leaders(r->level)) r->level = etcd_read_level(false, false);
}

bool etcd_range_gather(struct etcd_range_call *r, str rows)
{
    struct work_budget *work = node_work_budget(r->call.endpoint->frontend->node);

    work_memory_count(work, &r->memory, 3 * (r->rows.len + rows.len)); /* with the response */
    if (!etcd_may_gather(r->call.endpoint, rows.len) || work_memory_refuses(work, &r->memory)) {
        bool is_alone = r->rows.len + rows.len > etcd_gathered_bytes_max(r->call.endpoint);
        drop_rows(r);
        etcd_call_fail(&r->call, is_alone ? ETCD_REPLY_TOO_LARGE : ETCD_TOO_MANY_REQUESTS);
        return false;
    }
    buf_append_str(&r->rows, rows);
    r->call.endpoint->gathered_bytes += rows.len;
    return true;
}

static const ProtobufCMessage *build_range(struct mem_arena *arena, struct etcd_response *r)
{
    Etcdserverpb__RangeResponse *response = etcd_range_response(arena, &r->options, &r->result);

    if (!r->then) response->header = &r->header;
    return &response->base;
}

static const ProtobufCMessage *build_streamed(struct mem_arena *arena, struct etcd_response *r)
{
    Etcdserverpb__RangeStreamResponse *message = mem_arena_alloc(arena, sizeof *message);

    etcdserverpb__range_stream_response__init(message);
    message->range_response = (Etcdserverpb__RangeResponse *)build_range(arena, r);
    return &message->base;
}

static void read_when_writable(struct etcd_call *call)
{
    struct etcd_range_call *r = range_of(call);

    r->is_paused = streams(r) && !grpc_call_is_writable(&call->grpc);
    if (r->is_paused)
        grpc_call_want_writable(&call->grpc);
    else
        read_piece(r);
}

/* In a stream, only the last message has the header, `count` and `more`. */
static void send_rows(struct etcd_range_call *r, struct mvcc_result result, bool is_last)
{
    struct etcd_response response = {.build = streams(r) ? build_streamed : build_range,
                                     .then = is_last ? NULL : read_when_writable,
                                     .header = etcd_header(r->call.endpoint, r->revision),
                                     .result = result,
                                     .options = r->options};

    response.result.count = is_last ? r->count : 0;
    response.result.matched = is_last ? r->matched : 0;
    r->has_sent = true;
    etcd_send_response(&r->call, &response, etcd_range_take_rows(r));
}

static void advance(struct etcd_range_call *r, const struct mvcc_result *piece)
{
    buf_clear(&r->key);
    buf_append_str(&r->key, piece->resume);
    r->range.span.key = buf_str(&r->key);
    r->range.revision = piece->read_revision;
    if (!r->range.limit) return;
    r->range.limit -= u64_min(piece->row_count, r->range.limit);
    if (!r->range.limit) r->range.flags |= MVCC_COUNT_ONLY;
}

static void on_pruned(struct etcd_call *call, str rows)
{
    struct etcd_range_call *r = range_of(call);

    r->row_count = (u32)r->options.limit;
    if (etcd_range_gather(r, rows)) read_when_writable(call);
}

static void continue_gathered(struct etcd_range_call *r, bool is_last)
{
    struct mvcc_result all = {.row_count = r->row_count, .rows = reader_of(buf_str(&r->rows))};

    if (is_last && r->on_gathered) {
        r->on_gathered(&r->call);
    } else if (is_last) {
        send_rows(r, all, true);
    } else if (r->options.is_sorted && r->options.limit && r->row_count / 2 > r->options.limit) {
        struct etcd_response best = {.on_pruned = on_pruned, .result = all, .options = r->options};
        etcd_prune_rows(&r->call, &best, etcd_range_take_rows(r));
    } else {
        read_when_writable(&r->call);
    }
}

static void on_piece(struct etcd_call *call, struct mvcc_reply *reply)
{
    struct etcd_range_call *r = range_of(call);
    struct mvcc_result piece;

    if (!mvcc_result_next(&reply->body, &piece)) {
        etcd_call_fail(call, ETCD_INTERNAL);
        return;
    }
    if (!r->revision) r->revision = reply->revision;
    r->count += piece.count;
    r->matched += piece.matched;
    bool is_last = !piece.resume.len;
    if (!is_last) advance(r, &piece);
    bool can_send = is_last ? !r->row_count
                            : streams(r) && !r->options.is_sorted && piece.row_count;
    if (can_send && !r->on_gathered) {
        send_rows(r, piece, is_last);
    } else if (etcd_range_gather(r, reader_str(&piece.rows, reader_left(&piece.rows)))) {
        r->row_count += piece.row_count;
        continue_gathered(r, is_last);
    }
}

/* The client of a range at the current revision has not asked for one that can be compacted. Nor is
 * it the client's error if a later piece reaches a replica that is behind the first. */
static void on_error(struct etcd_call *call, enum etcd_error error)
{
    struct etcd_range_call *r = range_of(call);
    bool is_overtaken = error == ETCD_COMPACTED && !r->first.revision && !r->has_sent;
    bool is_replica_behind = error == ETCD_FUTURE_REVISION && r->revision;

    if (!(is_overtaken || is_replica_behind) || r->restarts++ == ETCD_RANGE_RESTARTS_MAX) {
        etcd_call_fail(call, error);
        return;
    }
    if (is_replica_behind) {
        r->level = etcd_read_level(false, true);
    } else {
        drop_rows(r);
        etcd_range_note_overtaken(r);
        r->range = r->first;
        r->revision = r->count = r->matched = 0;
    }
    read_piece(r);
}

void etcd_range_on_message(struct etcd_call *call, const ProtobufCMessage *message)
{
    const Etcdserverpb__RangeRequest *request = (const Etcdserverpb__RangeRequest *)message;
    struct etcd_range_call *r = range_of(call);

    if (!request->range_end.len) etcd_sample_key(call, request->key);
    enum etcd_error error = etcd_parse_range(request, &r->range, &r->options);
    if (error) {
        etcd_call_fail(call, error);
        return;
    }
    if (r->range.span.end.len) { /* a single key needs no second piece */
        buf_append_str(&r->first_key, r->range.span.key);
        buf_append_str(&r->end, r->range.span.end);
        r->range.span = (struct mvcc_span){buf_str(&r->first_key), buf_str(&r->end)};
        r->first = r->range;
        call->on_error = on_error;
    } else {
        call->request.key_hash = gateway_key_hash(r->range.span.key);
    }
    r->level = etcd_read_level(request->serializable, r->end.len && !request->count_only);
    str body = encode_piece(r);
    if (etcd_call_level(call, &r->level) && etcd_may_request(call, body))
        etcd_call_read(call, body, r->level, on_piece);
}

void etcd_range_on_writable(struct etcd_call *call)
{
    struct etcd_range_call *r = range_of(call);

    if (!r->is_paused) return;
    r->is_paused = false;
    read_piece(r);
}

void etcd_range_on_close(struct etcd_call *call)
{
    struct etcd_range_call *r = range_of(call);

    drop_rows(r);
    buf_done(&r->first_key);
    buf_done(&r->key);
    buf_done(&r->end);
}
