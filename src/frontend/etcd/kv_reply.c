/* KV responses, from the results of the state machine. */
#include "frontend/etcd/kv.h"

#include <stdlib.h>

static void *new_message(struct mem_arena *arena, const ProtobufCMessageDescriptor *type)
{
    void *message = mem_arena_alloc(arena, type->sizeof_message);

    protobuf_c_message_init(type, message);
    return message;
}

static void *new_pointers(struct mem_arena *arena, size_t count)
{
    return mem_arena_alloc(arena, (count + 1) * sizeof(void *));
}

Mvccpb__KeyValue etcd_key_value(const struct mvcc_row *row)
{
    Mvccpb__KeyValue kv = MVCCPB__KEY_VALUE__INIT;

    kv.key = protobuf_bytes(row->key);
    kv.value = protobuf_bytes(row->value);
    kv.create_revision = (i64)row->create_revision;
    kv.mod_revision = (i64)row->mod_revision;
    kv.version = (i64)row->version;
    kv.lease = row->lease;
    return kv;
}

/* ---- rows ---- */

struct sorted_row {
    struct mvcc_row row;
    const struct etcd_range_options *options; /* qsort passes no context */
};

static int compare_numbers(u64 a, u64 b) { return (a > b) - (a < b); }

static int compare_targets(const struct mvcc_row *a, const struct mvcc_row *b, u8 target)
{
    switch (target) {
    case ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VERSION:
        return compare_numbers(a->version, b->version);
    case ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__CREATE:
        return compare_numbers(a->create_revision, b->create_revision);
    case ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__MOD:
        return compare_numbers(a->mod_revision, b->mod_revision);
    case ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE: return str_compare(a->value, b->value);
    default: return str_compare(a->key, b->key);
    }
}

/* Rows that tie stay in key order. */
static int compare_rows(const void *left, const void *right)
{
    const struct sorted_row *a = left, *b = right;
    u8 target = a->options->sort_target;
    int order = a->options->descends ? compare_targets(&b->row, &a->row, target)
                                     : compare_targets(&a->row, &b->row, target);

    return order ? order : str_compare(a->row.key, b->row.key);
}

struct mvcc_row *etcd_sort_rows(struct mem_arena *arena, const struct etcd_range_options *options,
                                struct reader rows, size_t *count)
{
    size_t room = size_min(*count, reader_left(&rows) / MVCC_ROW_FIXED_BYTES), found = 0;
    struct mvcc_row *out = mem_arena_alloc(arena, (room + 1) * sizeof *out);

    while (found < room && mvcc_row_next(&rows, &out[found])) found++;
    if (options->is_sorted && found > 1) {
        struct sorted_row *sorted = mem_arena_alloc(arena, found * sizeof *sorted);
        for (size_t i = 0; i < found; i++) sorted[i] = (struct sorted_row){out[i], options};
        qsort(sorted, found, sizeof *sorted, compare_rows);
        for (size_t i = 0; i < found; i++) out[i] = sorted[i].row;
    }
    *count = options->limit ? size_min(found, options->limit) : found;
    return out;
}

static Mvccpb__KeyValue **key_values(struct mem_arena *arena,
                                     const struct etcd_range_options *options,
                                     const struct mvcc_result *result, size_t *count)
{
    *count = result->row_count;
    if (!*count) return NULL;
    const struct mvcc_row *rows = etcd_sort_rows(arena, options, result->rows, count);
    Mvccpb__KeyValue **pointers = new_pointers(arena, *count);
    for (size_t i = 0; i < *count; i++) {
        pointers[i] = mem_arena_alloc(arena, sizeof **pointers);
        *pointers[i] = etcd_key_value(&rows[i]);
        if (options->keys_only) pointers[i]->value.len = 0;
    }
    return pointers;
}

/* ---- single operations ---- */

Etcdserverpb__RangeResponse *etcd_range_response(struct mem_arena *arena,
                                                 const struct etcd_range_options *options,
                                                 const struct mvcc_result *result)
{
    Etcdserverpb__RangeResponse *r = new_message(arena, &etcdserverpb__range_response__descriptor);

    r->kvs = key_values(arena, options, result, &r->n_kvs);
    r->count = (i64)result->count;
    r->more = options->limit && !options->count_only && result->matched > options->limit;
    return r;
}

Etcdserverpb__PutResponse *etcd_put_response(struct mem_arena *arena,
                                             const struct mvcc_result *result)
{
    Etcdserverpb__PutResponse *r = new_message(arena, &etcdserverpb__put_response__descriptor);
    size_t count;

    Mvccpb__KeyValue **previous = key_values(arena, &(struct etcd_range_options){0}, result,
                                             &count);
    if (count) r->prev_kv = previous[0];
    return r;
}

Etcdserverpb__DeleteRangeResponse *etcd_delete_response(struct mem_arena *arena,
                                                        const struct mvcc_result *result)
{
    Etcdserverpb__DeleteRangeResponse *r = new_message(
        arena, &etcdserverpb__delete_range_response__descriptor);

    r->prev_kvs = key_values(arena, &(struct etcd_range_options){0}, result, &r->n_prev_kvs);
    r->deleted = (i64)result->count;
    return r;
}

/* ---- transactions ---- */

struct open_response {
    Etcdserverpb__TxnResponse *response;
    size_t count;   /* of its operations */
    u32 next, stop; /* the chosen branch, as indexes of operations */
};

static struct open_response open_response(struct mem_arena *arena, const struct etcd_op *ops,
                                          u32 index, const struct mvcc_result *result)
{
    Etcdserverpb__TxnResponse *r = new_message(arena, &etcdserverpb__txn_response__descriptor);
    const struct etcd_op *op = &ops[index];
    size_t count = size_min(result->count, ETCD_TXN_OPS_MAX);

    r->succeeded = result->succeeded;
    r->responses = new_pointers(arena, count);
    return result->succeeded ? (struct open_response){r, count, index + 1, op->else_at}
                             : (struct open_response){r, count, op->else_at, op->end_at};
}

/* The header of an inner response has only the revision. */
static void fill_response(struct mem_arena *arena, const struct etcd_op *op,
                          const struct mvcc_result *result, Etcdserverpb__TxnResponse *nested,
                          Etcdserverpb__ResponseOp *out)
{
    Etcdserverpb__ResponseHeader *header = new_message(arena,
                                                       &etcdserverpb__response_header__descriptor);

    if (op->kind != MVCC_IF) header->revision = (i64)result->revision;
    if (op->kind == MVCC_RANGE) {
        out->response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE;
        out->response_range = etcd_range_response(arena, &op->range, result);
        out->response_range->header = header;
    } else if (op->kind == MVCC_PUT) {
        out->response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_PUT;
        out->response_put = etcd_put_response(arena, result);
        out->response_put->header = header;
    } else if (op->kind == MVCC_DELETE) {
        out->response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_DELETE_RANGE;
        out->response_delete_range = etcd_delete_response(arena, result);
        out->response_delete_range->header = header;
    } else {
        out->response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_TXN;
        out->response_txn = nested;
        nested->header = header;
    }
}

Etcdserverpb__TxnResponse *etcd_txn_response(struct mem_arena *arena, const struct etcd_op *ops,
                                             struct reader results)
{
    struct open_response open[ETCD_TXN_OPS_MAX + 1];
    struct mvcc_result result;
    u32 depth = 1;

    if (!mvcc_result_next(&results, &result) || result.kind != MVCC_IF) return NULL;
    open[0] = open_response(arena, ops, 0, &result);
    while (depth) {
        struct open_response *top = &open[depth - 1];
        if (top->next == top->stop) {
            depth--;
            continue;
        }
        u32 index = top->next;
        const struct etcd_op *op = &ops[index];
        if (top->response->n_responses == top->count || !mvcc_result_next(&results, &result) ||
            result.kind != op->kind)
            return NULL;
        top->next = op->kind == MVCC_IF ? op->end_at : index + 1;
        if (op->kind == MVCC_IF) open[depth++] = open_response(arena, ops, index, &result);
        Etcdserverpb__ResponseOp *out = new_message(arena, &etcdserverpb__response_op__descriptor);
        fill_response(arena, op, &result, open[depth - 1].response, out);
        top->response->responses[top->response->n_responses++] = out;
    }
    return open[0].response;
}
