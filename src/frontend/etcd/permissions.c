/* See permissions.h. */
#include "frontend/etcd/permissions.h"

#include "base/escape.h"
#include "frontend/etcd/audit_data.h"
#include "frontend/etcd/client.h"
#include "server/node/audit.h"

#define ADDRESS_BYTES 128

/* An administrative call, until its result is known. */
struct etcd_audit {
    struct buf what;
    str user; /* owned; empty while the cluster has no users */
    char from[ADDRESS_BYTES];
};

/* A write that waits for the keys of its leases. */
struct etcd_lease_check {
    struct buf body;
    struct reader items; /* in `body`: those that are still to be checked */
    i64 checked;         /* the latest lease */
    etcd_reply_fn on_reply;
};

static const struct mvcc_span all_keys = {{(const u8 *)"", 1}, {(const u8 *)"", 1}};

/* ---- refusals ---- */

/* "etcdserverpb.KV/Put" */
static str method_name(const struct etcd_call *call)
{
    return call->grpc.method ? str_of(call->grpc.method->path + 1) : STR("GET");
}

static void record_refusal(struct etcd_call *call, enum auth_reason reason)
{
    struct auth_request r = {.command = method_name(call), .keyspace = call->endpoint->name};

    if (reason == AUTH_OK) return;
    access_refused(call->client->access, &call->client->principal, &r,
                   &(struct auth_verdict){.reason = reason});
}

static bool deny(struct etcd_call *call, enum auth_reason reason)
{
    record_refusal(call, reason);
    etcd_call_fail(call, ETCD_PERMISSION_DENIED);
    return false;
}

/* NULL: the call has failed. */
static struct etcd_client *logged_in(struct etcd_call *call)
{
    struct etcd_client *c = etcd_client_of(call);

    if (LIKELY(!c->refusal)) return c;
    record_refusal(call, c->reason);
    etcd_call_fail(call, c->refusal);
    return NULL;
}

bool etcd_is_logged_in(struct etcd_call *call) { return logged_in(call) != NULL; }

bool etcd_identify(struct etcd_call *call) { return call->method->is_public || logged_in(call); }

/* ---- administration ---- */

static bool may_use_verb(struct etcd_call *call, enum auth_verb verb, bool is_of_keyspace)
{
    struct etcd_client *c = logged_in(call);
    struct auth_request r = auth_verb_request(verb,
                                              is_of_keyspace ? call->endpoint->name : STR(""));
    struct auth_verdict v;

    if (!c) return false;
    return c->is_auth_off || access_may(c->access, &c->principal, &r, &v) || deny(call, AUTH_OK);
}

bool etcd_may_inspect(struct etcd_call *call, enum auth_verb verb)
{
    return may_use_verb(call, verb, false);
}

bool etcd_may_administer(struct etcd_call *call, enum auth_verb verb, bool is_of_keyspace)
{
    struct self *self = call->endpoint->frontend->self;

    if (!may_use_verb(call, verb, is_of_keyspace)) return false;
    if (verb == AUTH_ADMIN_BACKUP) etcd_audit_span(call, all_keys);
    if (verb == AUTH_ADMIN_READ || call->audit || !self->config.has_audit) return true;

    struct etcd_audit *a = call->audit = mem_zalloc(sizeof *a);
    buf_append_str(&a->what, method_name(call));
    if (!access_is_open(call->client->access))
        a->user = str_copy(principal_name(&call->client->principal));
    env_peer_name(self->env, grpc_conn_stream(call->grpc.conn), a->from, sizeof a->from);
    return true;
}

void etcd_audit_argument(struct etcd_call *call, str word)
{
    if (!call->audit) return;
    buf_append_u8(&call->audit->what, ' ');
    escape_word(&call->audit->what, word);
}

static void finish_audit(struct etcd_call *call)
{
    struct etcd_audit *a = call->audit;
    enum grpc_code code = call->grpc.code;
    bool is_unknown = code == GRPC_CANCELLED || code == GRPC_DEADLINE_EXCEEDED ||
                      code == GRPC_UNAVAILABLE;

    audit_tell(node_audit(call->endpoint->frontend->node),
               &(struct audit_event){.event = "admin",
                                     .user = a->user,
                                     .from = str_of(a->from),
                                     .what = buf_str(&a->what),
                                     .keyspace = call->endpoint->name,
                                     .result = is_unknown ? AUDIT_UNKNOWN : grpc_code_name(code)});
    buf_done(&a->what);
    str_free(&a->user);
    mem_free(a);
}

/* ---- keys ---- */

static bool covers(const struct etcd_client *c, u8 access, struct mvcc_span span)
{
    return !c->keys || auth_keys_cover(c->keys, access, (struct auth_range){span.key, span.end});
}

static bool can_use(struct etcd_call *call, u8 access, struct mvcc_span span)
{
    struct etcd_client *c = etcd_client_of(call);

    if (!c->refusal && covers(c, access, span)) return true;
    record_refusal(call, c->refusal ? c->reason : AUTH_KEY_DENIED);
    return false;
}

bool etcd_can_read(struct etcd_call *call, struct mvcc_span span)
{
    return can_use(call, AUTH_READ, span);
}

bool etcd_can_write(struct etcd_call *call, struct mvcc_span span)
{
    return can_use(call, AUTH_WRITE, span);
}

bool etcd_can_write_all(struct etcd_call *call)
{
    struct etcd_client *c = etcd_client_of(call);

    return !c->refusal && covers(c, AUTH_WRITE, all_keys);
}

static u8 write_access(u8 flags)
{
    return flags & MVCC_PREVIOUS ? AUTH_READ | AUTH_WRITE : AUTH_WRITE;
}

static bool covers_item(const struct etcd_client *c, const struct mvcc_item *item)
{
    switch (item->kind) {
    case MVCC_COMPARE: return covers(c, AUTH_READ, item->compare.span);
    case MVCC_RANGE: return covers(c, AUTH_READ, item->range.span);
    case MVCC_PUT:
        return covers(c, write_access(item->put.flags), (struct mvcc_span){.key = item->put.key});
    case MVCC_DELETE: return covers(c, write_access(item->del.flags), item->del.span);
    default: return true;
    }
}

static bool covers_txn(const struct etcd_client *c, str items)
{
    struct reader r = reader_of(items);
    struct mvcc_item item;

    while (mvcc_item_next(&r, &item))
        if (!covers_item(c, &item)) return false;
    return true;
}

static bool covers_request(const struct etcd_client *c, const struct mvcc_request *r)
{
    switch (r->kind) {
    case MVCC_TXN: return covers_txn(c, r->txn.items);
    case MVCC_RANGE_PIECE: return covers(c, AUTH_READ, r->piece.range.span);
    case MVCC_CHANGES:
        return covers(c, AUTH_READ, r->changes.span.key.len ? r->changes.span : all_keys);
    case MVCC_LEASE_GRANT:
    case MVCC_LEASE_REVOKE:
    case MVCC_LEASE_RENEW: return auth_keys_has_any(c->keys, AUTH_WRITE);
    case MVCC_LEASES:
    case MVCC_HASH: return covers(c, AUTH_READ, all_keys);
    case MVCC_LEASE_TTL:
    case MVCC_STATUS: return true;
    default: return false;
    }
}

static bool is_administrative(u8 kind)
{
    return kind == MVCC_COMPACT || kind == MVCC_ALARM || kind == MVCC_LOAD ||
           kind == MVCC_DEFRAGMENT;
}

static bool may_request(struct etcd_call *call, str body)
{
    struct etcd_client *c = logged_in(call);
    struct mvcc_request r;

    if (!c) return false;
    if (LIKELY(!c->keys)) return true;
    if (mvcc_request_decode(body, &r)) return deny(call, AUTH_COMMAND_DENIED);
    if (is_administrative(r.kind)) return may_use_verb(call, AUTH_ADMIN_WRITE, true);
    return covers_request(c, &r) || deny(call, AUTH_KEY_DENIED);
}

bool etcd_may_request(struct etcd_call *call, str body)
{
    if (!may_request(call, body)) return false;
    etcd_audit_request(call, body);
    return true;
}

/* ---- the leases of puts ---- */

static i64 next_lease(struct reader *items, i64 except)
{
    struct mvcc_item item;

    while (mvcc_item_next(items, &item))
        if (item.kind == MVCC_PUT && item.put.lease && item.put.lease != except)
            return item.put.lease;
    return 0;
}

static void lease_check_free(struct etcd_call *call)
{
    if (!call->lease_check) return;
    buf_done(&call->lease_check->body);
    mem_free(call->lease_check);
    call->lease_check = NULL;
}

static void on_lease_keys(struct etcd_call *call, struct mvcc_reply *reply);

static void check_next_lease(struct etcd_call *call)
{
    struct etcd_lease_check *check = call->lease_check;

    check->checked = next_lease(&check->items, check->checked);
    if (!check->checked) {
        etcd_call_write(call, buf_str(&check->body), check->on_reply);
        lease_check_free(call);
        return;
    }
    struct buf *body = etcd_body(call->endpoint);
    mvcc_encode_lease_ttl(check->checked, true, body);
    etcd_call_read(call, buf_str(body), ETCD_LINEARIZABLE, on_lease_keys);
}

static void on_lease_keys(struct etcd_call *call, struct mvcc_reply *reply)
{
    struct mvcc_lease_info info;
    str key;

    if (mvcc_lease_info_decode(reply->body, &info)) {
        etcd_call_fail(call, ETCD_INTERNAL);
        return;
    }
    while (mvcc_key_next(&info.keys, &key)) {
        if (etcd_can_write(call, (struct mvcc_span){.key = key})) continue;
        etcd_call_fail(call, ETCD_PERMISSION_DENIED);
        return;
    }
    check_next_lease(call);
}

bool etcd_defer_for_leases(struct etcd_call *call, str body, etcd_reply_fn on_reply)
{
    struct mvcc_request r;

    if (LIKELY(!call->client || !call->client->keys) || etcd_can_write_all(call)) return false;
    if (call->lease_check && body.at == buf_bytes(&call->lease_check->body)) return false;
    if (mvcc_request_decode(body, &r) || r.kind != MVCC_TXN) return false;
    struct reader items = reader_of(r.txn.items);
    if (!next_lease(&items, 0)) return false;

    lease_check_free(call);
    struct etcd_lease_check *check = call->lease_check = mem_zalloc(sizeof *check);
    buf_append_str(&check->body, body);
    check->items = reader_of(
        str_from(buf_bytes(&check->body) + (r.txn.items.at - body.at), r.txn.items.len));
    check->on_reply = on_reply;
    check_next_lease(call);
    return true;
}

/* ---- the end ---- */

void etcd_permissions_close(struct etcd_call *call)
{
    if (call->audit) finish_audit(call);
    lease_check_free(call);
    etcd_client_release(call->client);
}

void etcd_free_client(struct grpc_conn *conn, void *data)
{
    (void)conn;
    etcd_client_release(data);
}
