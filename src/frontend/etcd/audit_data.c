/* See audit_data.h. */
#include "frontend/etcd/audit_data.h"

#include "frontend/etcd/client.h"
#include "server/node/audit_data.h"

bool etcd_audits_data(const struct etcd_call *call)
{
    return audit_follows_data(node_audit(call->endpoint->frontend->node));
}

/* `step` tells the reads of a transaction from its writes. */
static void record(struct etcd_call *call, struct mvcc_span span, const char *step)
{
    struct buf operation = {0};

    buf_append_text(&operation, call->grpc.method ? call->grpc.method->path + 1 : "GET");
    if (step && str_equal(buf_str(&operation), STR("etcdserverpb.KV/Txn")))
        buf_printf(&operation, " %s", step);
    struct audit_client client = {&etcd_client_of(call)->principal, buf_str(&operation),
                                  .stream = call->grpc.conn ? grpc_conn_stream(call->grpc.conn)
                                                            : NULL};
    audit_data_access(node_audit(call->endpoint->frontend->node), &client,
                      (struct audit_data){span.end.len ? AUDIT_RANGE : AUDIT_KEY, span.key,
                                          str_equal(span.end, STR("\0")) ? STR("") : span.end,
                                          call->endpoint->name});
    buf_done(&operation);
}

void etcd_audit_span(struct etcd_call *call, struct mvcc_span span)
{
    if (etcd_audits_data(call)) record(call, span, NULL);
}

static u64 line_count(const struct etcd_call *call)
{
    return audit_line_count(node_audit(call->endpoint->frontend->node));
}

/* At the limit, records an access to all keys and returns false. */
static bool has_lines_left(struct etcd_call *call, u64 first_line)
{
    if (line_count(call) - first_line < AUDIT_KEY_LINES_MAX) return true;
    record(call, (struct mvcc_span){STR(""), STR("\0")}, NULL);
    return false;
}

static void record_item(struct etcd_call *call, const struct mvcc_item *item)
{
    switch (item->kind) {
    case MVCC_COMPARE: record(call, item->compare.span, "compare"); break;
    case MVCC_RANGE: record(call, item->range.span, "range"); break;
    case MVCC_PUT: record(call, (struct mvcc_span){.key = item->put.key}, "put"); break;
    case MVCC_DELETE: record(call, item->del.span, "delete"); break;
    default: break;
    }
}

void etcd_audit_request(struct etcd_call *call, str body)
{
    struct mvcc_request r;
    struct mvcc_item item;

    if (LIKELY(!etcd_audits_data(call)) || mvcc_request_decode(body, &r)) return;
    if (r.kind == MVCC_RANGE_PIECE) record(call, r.piece.range.span, NULL);
    if (r.kind != MVCC_TXN) return;
    u64 first_line = line_count(call);
    struct reader items = reader_of(r.txn.items);
    while (mvcc_item_next(&items, &item) && has_lines_left(call, first_line))
        record_item(call, &item);
}

void etcd_audit_lease(struct etcd_call *call, const struct mvcc_reply *reply)
{
    struct mvcc_lease_info info;

    if (!etcd_audits_data(call) || mvcc_lease_info_decode(reply->body, &info)) return;
    u64 first_line = line_count(call);
    for (str key; mvcc_key_next(&info.keys, &key) && has_lines_left(call, first_line);)
        record(call, (struct mvcc_span){.key = key}, NULL);
}
