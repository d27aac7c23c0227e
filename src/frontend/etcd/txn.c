/* Txn. A transaction that only reads must hold up no write, so the state machine first runs it with
 * each span cut short. range.c then reads the spans that were cut, at the transaction's revision. */
#include "frontend/etcd/kv.h"

#include "base/mutant.h"
#include "frontend/etcd/permissions.h"

enum { PIECE_BYTES_PER_FIRST_ROW = 16 * 1024 }; /* 64 rows */

static struct etcd_txn_call *txn_of(struct etcd_call *call)
{
    return CONTAINER_OF(call, struct etcd_txn_call, pieces.call);
}

static const ProtobufCMessage *build(struct mem_arena *arena, struct etcd_response *r)
{
    const struct etcd_op *ops = (const struct etcd_op *)r->ops.at;
    Etcdserverpb__TxnResponse *response = etcd_txn_response(arena, ops, r->result.rows);

    if (!response) return NULL;
    response->header = &r->header;
    return &response->base;
}

static void respond(struct etcd_call *call, u64 revision, struct reader results, struct buf owned)
{
    struct etcd_response r = {.build = build,
                              .header = etcd_header(call->endpoint, revision),
                              .result.rows = results,
                              .ops = buf_str(&txn_of(call)->txn.ops)};

    etcd_send_response(call, &r, owned);
}

static void on_whole(struct etcd_call *call, struct mvcc_reply *reply)
{
    respond(call, reply->revision, reply->body, (struct buf){0});
}

/* ---- Reads of spans ---- */

static struct mvcc_request request_of(const struct etcd_txn_call *t)
{
    struct mvcc_request request;
    err bad = mvcc_request_decode(buf_str(&t->request), &request);

    assert(!bad);
    return request;
}

/* The next item that has a result if its branch is chosen. */
static bool next_operation(struct reader *items, struct mvcc_item *out)
{
    while (mvcc_item_next(items, out))
        if (out->kind == MVCC_IF || out->kind == MVCC_RANGE) return true;
    return false;
}

static bool is_chosen(const struct etcd_op *ops, u32 index)
{
    const struct etcd_op *parent = &ops[ops[index].parent];

    return !index || (parent->has_run && parent->succeeded == (index < parent->else_at));
}

static bool may_be_cut(const struct mvcc_result *r) { return r->matched > r->row_count; }

static void read_span(struct etcd_txn_call *t, struct mvcc_range range, struct mvcc_result first)
{
    struct buf *header = etcd_body(t->pieces.call.endpoint);

    t->result_at = t->pieces.rows.len;
    mvcc_range_result_begin(first.revision, first.read_revision, header);
    if (!MUTANT(etcd_txn_span_at_later_revision)) range.revision = first.read_revision;
    if (etcd_range_gather(&t->pieces, buf_str(header))) etcd_range_read(&t->pieces, range);
}

/* Gathers the results up to the next span that was cut, or responds. */
static void gather_results(struct etcd_txn_call *t)
{
    struct etcd_op *ops = (struct etcd_op *)buf_bytes(&t->txn.ops);
    struct mvcc_result result;

    for (struct mvcc_item item; next_operation(&t->items, &item);) {
        struct etcd_op *op = &ops[t->next_op];
        struct reader before = t->results;
        op->has_run = is_chosen(ops, t->next_op++) && mvcc_result_next(&t->results, &result);
        if (!op->has_run) continue;
        op->succeeded = result.succeeded;
        if (item.kind == MVCC_RANGE && item.range.span.end.len && may_be_cut(&result)) {
            read_span(t, item.range, result);
            return;
        }
        str encoded = reader_str(&before, reader_left(&before) - reader_left(&t->results));
        if (!etcd_range_gather(&t->pieces, encoded)) return;
    }
    struct buf all = etcd_range_take_rows(&t->pieces);
    respond(&t->pieces.call, t->pieces.revision, reader_of(buf_str(&all)), all);
}

static void on_span_read(struct etcd_call *call)
{
    struct etcd_txn_call *t = txn_of(call);
    struct etcd_range_call *r = &t->pieces;

    mvcc_range_result_end(&r->rows, t->result_at, r->count, r->matched, r->row_count);
    if (etcd_range_gather(r, MVCC_NO_RESUME)) gather_results(t);
}

static void read_cut(struct etcd_txn_call *t);

/* A compaction has overtaken the revision, or a replica is behind it. */
static void on_span_error(struct etcd_call *call, enum etcd_error error)
{
    struct etcd_txn_call *t = txn_of(call);
    struct buf rows = etcd_range_take_rows(&t->pieces);

    buf_done(&rows);
    call->on_error = NULL;
    if (error == ETCD_COMPACTED) etcd_range_note_overtaken(&t->pieces);
    if (error != ETCD_COMPACTED && error != ETCD_FUTURE_REVISION)
        etcd_call_fail(call, error);
    else if (t->pieces.restarts++ < ETCD_RANGE_RESTARTS_MAX)
        read_cut(t);
    else
        etcd_call_read(call, buf_str(&t->request), t->pieces.level, on_whole);
}

static void on_cut(struct etcd_call *call, struct mvcc_reply *reply)
{
    struct etcd_txn_call *t = txn_of(call);
    struct mvcc_result result;
    bool is_whole = true;

    for (struct reader r = reply->body; mvcc_result_next(&r, &result);)
        is_whole &= !may_be_cut(&result);
    if (is_whole) {
        on_whole(call, reply);
        return;
    }
    buf_clear(&t->first_reply);
    buf_append_str(&t->first_reply, reader_str(&reply->body, reader_left(&reply->body)));
    t->results = reader_of(buf_str(&t->first_reply));
    t->items = reader_of(request_of(t).txn.items);
    t->next_op = 0;
    t->pieces.revision = reply->revision;
    t->pieces.on_gathered = on_span_read;
    call->on_error = on_span_error;
    gather_results(t);
}

static void encode_cut_range(struct mvcc_range range, u64 rows_max, struct buf *body)
{
    if (range.span.end.len) range.flags |= MVCC_NO_COUNT;
    if (!range.limit || range.limit > rows_max) range.limit = rows_max;
    mvcc_encode_range(&range, body);
}

static void read_cut(struct etcd_txn_call *t)
{
    struct etcd_call *call = &t->pieces.call;
    u64 piece_bytes = call->endpoint->frontend->self->config.etcd_piece_bytes;
    struct mvcc_request request = request_of(t);
    struct buf *body = etcd_body(call->endpoint);
    struct mvcc_item item;

    mvcc_encode_txn(&request.txn.guard, body);
    for (struct reader items = reader_of(request.txn.items); mvcc_item_next(&items, &item);) {
        if (item.kind == MVCC_RANGE)
            encode_cut_range(item.range, u64_max(piece_bytes / PIECE_BYTES_PER_FIRST_ROW, 1), body);
        else if (item.kind == MVCC_COMPARE)
            mvcc_encode_compare(&item.compare, body);
        else
            mvcc_encode_mark((enum mvcc_item_kind)item.kind, body);
    }
    etcd_call_read(call, buf_str(body), t->pieces.level, on_cut);
}

/* ---- The call ---- */

void etcd_txn_on_message(struct etcd_call *call, const ProtobufCMessage *message)
{
    struct etcd_txn_call *t = txn_of(call);
    struct buf *body = etcd_body(call->endpoint);

    if (!etcd_call_begin_txn(call, body)) return;
    enum etcd_error error = etcd_encode_txn((const void *)message, body, &t->txn);
    if (error || t->txn.is_write) {
        etcd_write_or_fail(call, error, body, on_whole);
        return;
    }
    t->pieces.level = etcd_read_level(t->txn.is_serializable, t->txn.has_spans);
    if (!etcd_call_level(call, &t->pieces.level) || !etcd_may_request(call, buf_str(body))) return;
    if (t->txn.has_spans) {
        buf_append_str(&t->request, buf_str(body));
        read_cut(t);
    } else {
        etcd_call_read(call, buf_str(body), t->pieces.level, on_whole);
    }
}

void etcd_txn_on_close(struct etcd_call *call)
{
    struct etcd_txn_call *t = txn_of(call);

    buf_done(&t->txn.ops);
    if (!t->request.len) return;
    etcd_range_on_close(call);
    buf_done(&t->request);
    buf_done(&t->first_reply);
}
