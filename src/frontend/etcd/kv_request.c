/* KV requests: the checks that need no state, and their encoding for the state machine. */
#include "frontend/etcd/kv.h"

#include <stdlib.h>

/* Bounds the work of finding two writes to one key. */
#define OVERLAP_STEPS_MAX 2000000u

static struct mvcc_span span_of(ProtobufCBinaryData key, ProtobufCBinaryData end)
{
    return (struct mvcc_span){protobuf_str(key), protobuf_str(end)};
}

static u64 positive(i64 number) { return number > 0 ? (u64)number : 0; }

enum etcd_error etcd_parse_range(const Etcdserverpb__RangeRequest *r, struct mvcc_range *out,
                                 struct etcd_range_options *options)
{
    u32 order = (u32)r->sort_order, target = (u32)r->sort_target;

    if (!r->key.len) return ETCD_EMPTY_KEY;
    if (order > ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND ||
        target > ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE)
        return ETCD_INVALID_SORT;
    bool descends = order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
    bool by_value = target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE;
    *options = (struct etcd_range_options){
        .sort_target = (u8)target,
        .is_sorted = descends || target != ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY,
        .descends = descends,
        .keys_only = r->keys_only,
        .count_only = r->count_only,
        .limit = positive(r->limit)};
    *out = (struct mvcc_range){.span = span_of(r->key, r->range_end),
                               .revision = positive(r->revision),
                               .limit = options->is_sorted ? 0 : options->limit,
                               .mod_min = r->min_mod_revision,
                               .mod_max = r->max_mod_revision,
                               .create_min = r->min_create_revision,
                               .create_max = r->max_create_revision};
    if (r->keys_only && !by_value) out->flags |= MVCC_KEYS_ONLY;
    if (r->count_only) out->flags |= MVCC_COUNT_ONLY;
    return ETCD_OK;
}

enum etcd_error etcd_encode_put(const Etcdserverpb__PutRequest *r, struct buf *body)
{
    struct mvcc_put put = {protobuf_str(r->key), protobuf_str(r->value), r->lease, 0};

    if (!r->key.len) return ETCD_EMPTY_KEY;
    if (r->ignore_value && r->value.len) return ETCD_VALUE_PROVIDED;
    if (r->ignore_lease && r->lease) return ETCD_LEASE_PROVIDED;
    if (r->prev_kv) put.flags |= MVCC_PREVIOUS;
    if (r->ignore_value) put.flags |= MVCC_KEEP_VALUE;
    if (r->ignore_lease) put.flags |= MVCC_KEEP_LEASE;
    mvcc_encode_put(&put, body);
    return ETCD_OK;
}

enum etcd_error etcd_encode_delete(const Etcdserverpb__DeleteRangeRequest *r, struct buf *body)
{
    if (!r->key.len) return ETCD_EMPTY_KEY;
    mvcc_encode_delete(
        &(struct mvcc_delete){span_of(r->key, r->range_end), r->prev_kv ? MVCC_PREVIOUS : 0}, body);
    return ETCD_OK;
}

/* ---- two writes to one key ---- */

struct write {
    struct mvcc_span span;
    u32 op;
};

static int compare_writes(const void *left, const void *right)
{
    const struct write *a = left, *b = right;
    int order = str_compare(a->span.key, b->span.key);

    return order ? order : (a->op > b->op) - (a->op < b->op);
}

/* Are the operations in different branches of one IF, so that at most one of them runs? */
static bool are_exclusive(const struct etcd_op *ops, u32 a, u32 b, u32 *steps)
{
    u32 first = a < b ? a : b, last = a < b ? b : a, at = ops[first].parent;

    for (++*steps; ops[at].end_at <= last; ++*steps) at = ops[at].parent;
    return first < ops[at].else_at && last >= ops[at].else_at;
}

static size_t first_put_from(const struct write *puts, size_t count, str key)
{
    size_t low = 0;

    while (low < count) {
        size_t middle = low + (count - low) / 2;
        if (str_compare(puts[middle].span.key, key) < 0)
            low = middle + 1;
        else
            count = middle;
    }
    return low;
}

/* A put may share its key with no other put or delete that can run with it. Among the puts of one
 * key it is enough to compare neighbours: if two can run together, so can two that are adjacent. */
static enum etcd_error find_overlap(const struct etcd_op *ops, struct buf *put_list,
                                    const struct buf *delete_list)
{
    struct write *puts = (struct write *)buf_bytes(put_list);
    const struct write *deletes = (const struct write *)buf_bytes(delete_list);
    size_t count = put_list->len / sizeof *puts;
    u32 steps = 0;

    if (count > 1) qsort(puts, count, sizeof *puts, compare_writes);
    for (size_t i = 1; i < count; i++)
        if (str_equal(puts[i - 1].span.key, puts[i].span.key) &&
            !are_exclusive(ops, puts[i - 1].op, puts[i].op, &steps))
            return ETCD_DUPLICATE_KEY;
    for (size_t d = 0; d < delete_list->len / sizeof *deletes; d++)
        for (size_t i = first_put_from(puts, count, deletes[d].span.key);
             i < count && mvcc_span_contains(deletes[d].span, puts[i].span.key); i++) {
            if (!are_exclusive(ops, deletes[d].op, puts[i].op, &steps)) return ETCD_DUPLICATE_KEY;
            if (steps > OVERLAP_STEPS_MAX) return ETCD_TOO_MANY_OPS;
        }
    return ETCD_OK;
}

/* ---- transactions ---- */

struct open_txn {
    const Etcdserverpb__TxnRequest *request;
    u32 op;
    size_t next;     /* among the operations of both branches */
    size_t ops_left; /* the limit of a nested transaction */
};

struct encoder {
    struct buf *body;
    struct etcd_txn *txn;
    struct buf puts, deletes; /* of struct write */
    bool has_range, needs_quorum;
    u32 depth;
    struct open_txn open[ETCD_TXN_OPS_MAX + 1];
};

static u32 op_count(const struct encoder *e)
{
    return (u32)(e->txn->ops.len / sizeof(struct etcd_op));
}

static struct etcd_op *op_at(const struct encoder *e, u32 index)
{
    return (struct etcd_op *)buf_bytes(&e->txn->ops) + index;
}

static u32 add_op(struct encoder *e, struct etcd_op op)
{
    op.parent = e->depth ? e->open[e->depth - 1].op : 0;
    buf_append(&e->txn->ops, &op, sizeof op);
    return op_count(e) - 1;
}

static void add_write(struct encoder *e, u8 kind, struct mvcc_span span)
{
    struct write write = {span, add_op(e, (struct etcd_op){.kind = kind})};

    buf_append(kind == MVCC_PUT ? &e->puts : &e->deletes, &write, sizeof write);
    e->txn->is_write = true;
}

static enum etcd_error encode_compare(const Etcdserverpb__Compare *c, struct buf *body)
{
    struct mvcc_compare out = {span_of(c->key, c->range_end), (u8)c->target, (u8)c->result, 0, {0}};

    if (!c->key.len) return ETCD_EMPTY_KEY;
    if ((u32)c->target >= MVCC_TARGETS || (u32)c->result >= MVCC_RELATIONS) return ETCD_BAD_ENUM;
    /* The operand fields are numbered like the targets. Another operand counts as zero. */
    if ((u32)c->target_union_case == ETCDSERVERPB__COMPARE__TARGET_UNION_VERSION + (u32)c->target) {
        if (out.target == MVCC_VALUE)
            out.value = protobuf_str(c->value);
        else
            out.number = c->version; /* the union's other members have the same type */
    }
    mvcc_encode_compare(&out, body);
    return ETCD_OK;
}

/* A nested transaction may have as many operations as its parents have left of the limit. */
static enum etcd_error open_txn(struct encoder *e, const Etcdserverpb__TxnRequest *r)
{
    size_t left = e->depth ? e->open[e->depth - 1].ops_left : ETCD_TXN_OPS_MAX;
    size_t longest = size_max(r->n_compare, size_max(r->n_success, r->n_failure));

    if (longest > left) return ETCD_TOO_MANY_OPS;
    assert(e->depth < ARRAY_LEN(e->open));
    u32 op = add_op(e, (struct etcd_op){.kind = MVCC_IF});
    e->open[e->depth++] = (struct open_txn){r, op, 0, left - longest};
    mvcc_encode_mark(MVCC_IF, e->body);
    for (size_t i = 0; i < r->n_compare; i++) {
        enum etcd_error error = encode_compare(r->compare[i], e->body);
        if (error) return error;
    }
    mvcc_encode_mark(MVCC_THEN, e->body);
    return ETCD_OK;
}

static enum etcd_error encode_range(struct encoder *e, const Etcdserverpb__RangeRequest *r)
{
    struct etcd_op op = {.kind = MVCC_RANGE};
    struct mvcc_range range;

    enum etcd_error error = etcd_parse_range(r, &range, &op.range);
    if (error) return error;
    mvcc_encode_range(&range, e->body);
    add_op(e, op);
    e->has_range = true;
    e->needs_quorum |= !r->serializable;
    e->txn->has_spans |= r->range_end.len > 0;
    return ETCD_OK;
}

static enum etcd_error encode_op(struct encoder *e, const Etcdserverpb__RequestOp *op)
{
    switch (op->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE: return encode_range(e, op->request_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        add_write(e, MVCC_PUT, (struct mvcc_span){.key = protobuf_str(op->request_put->key)});
        return etcd_encode_put(op->request_put, e->body);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        add_write(e, MVCC_DELETE,
                  span_of(op->request_delete_range->key, op->request_delete_range->range_end));
        return etcd_encode_delete(op->request_delete_range, e->body);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
        e->needs_quorum = true;
        return open_txn(e, op->request_txn);
    default: return ETCD_KEY_NOT_FOUND; /* etcd's answer to an empty operation */
    }
}

static enum etcd_error encode_next(struct encoder *e)
{
    struct open_txn *top = &e->open[e->depth - 1];
    const Etcdserverpb__TxnRequest *r = top->request;
    size_t i = top->next++;

    if (i == r->n_success) {
        op_at(e, top->op)->else_at = op_count(e);
        mvcc_encode_mark(MVCC_ELSE, e->body);
    }
    if (i < r->n_success + r->n_failure)
        return encode_op(e, i < r->n_success ? r->success[i] : r->failure[i - r->n_success]);
    op_at(e, top->op)->end_at = op_count(e);
    mvcc_encode_mark(MVCC_END, e->body);
    e->depth--;
    return ETCD_OK;
}

enum etcd_error etcd_encode_txn(const Etcdserverpb__TxnRequest *r, struct buf *body,
                                struct etcd_txn *out)
{
    struct encoder e = {.body = body, .txn = out};

    enum etcd_error error = open_txn(&e, r);
    while (!error && e.depth) error = encode_next(&e);
    if (!error) error = find_overlap(op_at(&e, 0), &e.puts, &e.deletes);
    out->is_serializable = e.has_range && !e.needs_quorum;
    buf_done(&e.puts);
    buf_done(&e.deletes);
    return error;
}
