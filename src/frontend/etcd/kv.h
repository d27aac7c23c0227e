/* The KV service's files: kv_request.c checks and encodes requests, kv_reply.c builds responses,
 * kv_send.c sends them, range.c reads in pieces, txn.c has Txn, and kv.c the other methods. */
#pragma once

#include "frontend/etcd/calls.h"
#include "replica/machine/work_memory.h"

#define ETCD_TXN_OPS_MAX        128
#define ETCD_RANGE_RESTARTS_MAX 8

struct etcd_range_options { /* what the frontend applies to the rows of a range */
    u8 sort_target;         /* as in RangeRequest */
    bool is_sorted;         /* otherwise than by ascending key */
    bool descends, keys_only, count_only;
    u64 limit; /* 0: none */
};

/* An operation of a transaction. They are kept in the order of encoding, because a response needs
 * the options of its request. */
struct etcd_op {
    u8 kind;                     /* MVCC_IF, MVCC_RANGE, MVCC_PUT or MVCC_DELETE */
    u32 parent, else_at, end_at; /* indexes; the last two of an IF */
    struct etcd_range_options range;
    bool has_run, succeeded; /* txn.c */
};

struct etcd_txn {
    struct buf ops; /* of struct etcd_op; the first is the outermost IF */
    bool is_write, is_serializable, has_spans;
};

/* ---- kv_request.c. Outputs borrow from the request ---- */

enum etcd_error etcd_parse_range(const Etcdserverpb__RangeRequest *r, struct mvcc_range *out,
                                 struct etcd_range_options *options);
enum etcd_error etcd_encode_put(const Etcdserverpb__PutRequest *r, struct buf *body);
enum etcd_error etcd_encode_delete(const Etcdserverpb__DeleteRangeRequest *r, struct buf *body);
/* `out` is zeroed. The caller releases out->ops, also after an error. */
enum etcd_error etcd_encode_txn(const Etcdserverpb__TxnRequest *r, struct buf *body,
                                struct etcd_txn *out);

/* ---- kv_reply.c. Responses lie in the arena, borrow from the reply, and have no header ---- */

/* The rows in the order of `options`, cut at its limit. */
Etcdserverpb__RangeResponse *etcd_range_response(struct mem_arena *arena,
                                                 const struct etcd_range_options *options,
                                                 const struct mvcc_result *result);
Etcdserverpb__PutResponse *etcd_put_response(struct mem_arena *arena,
                                             const struct mvcc_result *result);
Etcdserverpb__DeleteRangeResponse *etcd_delete_response(struct mem_arena *arena,
                                                        const struct mvcc_result *result);
/* NULL: the results do not fit the operations. */
Etcdserverpb__TxnResponse *etcd_txn_response(struct mem_arena *arena, const struct etcd_op *ops,
                                             struct reader results);
/* `count` encoded rows, sorted. *count becomes at most the limit. */
struct mvcc_row *etcd_sort_rows(struct mem_arena *arena, const struct etcd_range_options *options,
                                struct reader rows, size_t *count);

/* ---- kv_send.c ---- */

struct etcd_response;
/* Runs on any thread. NULL: the result is malformed. */
typedef const ProtobufCMessage *etcd_build_fn(struct mem_arena *arena, struct etcd_response *r);

struct etcd_response {
    etcd_build_fn *build;
    void (*then)(struct etcd_call *call); /* after the send; NULL: the call ends */
    void (*on_pruned)(struct etcd_call *call, str rows);
    Etcdserverpb__ResponseHeader header;
    struct mvcc_result result; /* of a transaction, `rows` has all results */
    struct etcd_range_options options;
    str ops; /* of a transaction */
};

/* Responses may hold half of the node's memory budget. Beyond that, an endpoint gets its equal part. */
size_t etcd_gathered_bytes_max(const struct etcd_endpoint *e);
bool etcd_may_gather(const struct etcd_endpoint *e, size_t bytes);

/* A worker thread converts a message that is larger than this. */
size_t etcd_inline_bytes_max(const struct node_config *config);

/* Sends an encoded response as JSON, and frees `encoded`. call->encoding is set until `then`, which
 * runs only if the call is still open. */
void etcd_send_as_json(struct etcd_call *call, struct buf encoded,
                       void (*then)(struct etcd_call *call));

/* Frees `rows`, which is empty, or is the buffer that r->result.rows reads. */
void etcd_send_response(struct etcd_call *call, struct etcd_response *r, struct buf rows);

/* Gives r->on_pruned the best r->options.limit rows, and frees `rows`. */
void etcd_prune_rows(struct etcd_call *call, const struct etcd_response *r, struct buf rows);

/* ---- range.c ---- */

struct etcd_range_call {
    struct etcd_call call;
    struct mvcc_range range; /* of the next piece; the span is in `key` and `end` */
    struct etcd_range_options options;
    struct level level;
    struct buf first_key, key, end;
    struct mvcc_range first; /* `range` as the client asked */
    u64 revision;            /* for the header; 0: no piece has arrived */
    u64 count, matched;
    struct buf rows; /* gathered, and counted in the endpoint's gathered_bytes */
    struct work_memory memory;
    u32 row_count, restarts;
    bool has_sent, is_paused, holds_revision;
    void (*on_gathered)(struct etcd_call *call); /* NULL: the rows are sent */
};

void etcd_range_on_message(struct etcd_call *call, const ProtobufCMessage *message);
void etcd_range_on_writable(struct etcd_call *call);
void etcd_range_on_close(struct etcd_call *call);

/* Appends the range's rows to r->rows, sets the three counts, and calls r->on_gathered. */
void etcd_range_read(struct etcd_range_call *r, struct mvcc_range range);
bool etcd_range_gather(struct etcd_range_call *r, str rows); /* false: the call has failed */
struct buf etcd_range_take_rows(struct etcd_range_call *r);
/* After a compaction has overtaken the range: later pieces hold their revision at the leader. */
void etcd_range_note_overtaken(struct etcd_range_call *r);

/* The level of a read that the client has not chosen by quorate-level. */
struct level etcd_read_level(bool is_serializable, bool has_spans);

/* ---- txn.c and kv.c ---- */

struct etcd_txn_call {
    struct etcd_range_call pieces;
    struct etcd_txn txn;
    /* Of a read with spans: */
    struct buf request, first_reply;
    struct reader items, results; /* the rest of these two */
    u32 next_op;
    size_t result_at; /* of the current span, in pieces.rows */
};

void etcd_txn_on_message(struct etcd_call *call, const ProtobufCMessage *message);
void etcd_txn_on_close(struct etcd_call *call);
void etcd_write_or_fail(struct etcd_call *call, enum etcd_error error, const struct buf *body,
                        etcd_reply_fn on_reply);
