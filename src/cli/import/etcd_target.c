#include "cli/import/etcd_target.h"

#include "cli/client/admin.h"

#include <stdio.h>

enum { LOAD_BYTES = 512 * KIB, ANSWER_MS = 60000 };

static bool fail(struct etcd_target *t, const char *problem)
{
    (void)snprintf(t->client.sink.problem, sizeof t->client.sink.problem, "%s", problem);
    return false;
}

static bool create_keyspace(const struct http_place *node, const char *keyspace,
                            struct http_answer *answer)
{
    char name[3 * 256], form[sizeof name + 32];
    struct json document = {0};

    if (!url_put(name, sizeof name, keyspace)) return true; /* opening it fails, and says why */
    (void)snprintf(form, sizeof form, "name=%s&model=etcd", name);
    struct http_request request = {.place = *node,
                                   .method = "POST",
                                   .path = "/v1/keyspaces",
                                   .body = str_of(form),
                                   .timeout_ms = ANSWER_MS};
    bool ok = cli_admin_ask(&request, &document, answer);
    json_done(&document);
    return ok;
}

/* False: the node does not answer. */
static bool find_keyspace(const struct http_place *node, const char *keyspace,
                          struct http_answer *answer, bool *exists)
{
    struct http_request request = {
        .place = *node, .method = "GET", .path = "/v1/keyspaces", .timeout_ms = ANSWER_MS};
    struct json document = {0};

    bool ok = cli_admin_ask(&request, &document, answer);
    u32 list = json_get(&document, 0, "keyspaces");
    *exists = false;
    for (u32 k = list ? json_each(&document, list, 0) : 0; k; k = json_each(&document, list, k))
        *exists |= str_equal(json_get_str(&document, k, "name"), str_of(keyspace));
    json_done(&document);
    return ok;
}

bool etcd_target_open(struct etcd_target *t, const struct http_place *node, const char *keyspace,
                      bool creates)
{
    struct http_answer answer;
    bool exists;

    *t = (struct etcd_target){0};
    if (!find_keyspace(node, keyspace, &answer, &exists) ||
        (!exists && creates && !create_keyspace(node, keyspace, &answer))) {
        (void)snprintf(t->client.sink.problem, sizeof t->client.sink.problem, "%s%s",
                       answer.problem, dial_remedy(answer.problem));
        return false;
    }
    if (!restore_client_open(&t->client, node, str_of(keyspace))) return false;
    return strcmp(t->client.model->name, "etcd") == 0 ||
           fail(t, "the keyspace does not have model=etcd; name another with --keyspace");
}

void etcd_target_close(struct etcd_target *t)
{
    restore_client_close(&t->client);
    buf_done(&t->leases);
    buf_done(&t->keys);
    buf_done(&t->request);
    buf_done(&t->reply);
}

/* ---- loads ---- */

/* One request at a time: those of one batch may run in any order. */
static bool send_request(struct etcd_target *t, struct buf *request, struct buf *reply)
{
    struct restore_sink *sink = &t->client.sink;
    bool ok = !request->len || (sink->send(sink, 0, buf_str(request)) && sink->flush(sink, reply));

    buf_clear(request);
    return ok;
}

bool etcd_target_flush(struct etcd_target *t)
{
    return send_request(t, &t->leases, NULL) && send_request(t, &t->keys, NULL);
}

bool etcd_target_load(struct etcd_target *t, enum mvcc_load_kind kind, const struct mvcc_row *row)
{
    struct buf *load = kind == MVCC_LOAD_LEASE ? &t->leases : &t->keys;

    if (!load->len) mvcc_encode_load(load);
    mvcc_encode_load_record(kind, row, load);
    return load->len < LOAD_BYTES || etcd_target_flush(t);
}

/* ---- reads ---- */

static const char malformed[] = "the node's answer is malformed";

static bool read_reply(struct etcd_target *t, struct mvcc_reply *out)
{
    buf_clear(&t->reply);
    if (!etcd_target_flush(t) || !send_request(t, &t->request, &t->reply)) return false;
    struct reader r = reader_of(buf_str(&t->reply));
    return mvcc_reply_decode(reader_str(&r, reader_u32(&r)), out) == OK || fail(t, malformed);
}

bool etcd_target_status(struct etcd_target *t, u64 *revision, struct mvcc_summary *out)
{
    struct mvcc_reply reply;

    mvcc_encode_status(&t->request);
    if (!read_reply(t, &reply)) return false;
    *revision = reply.revision;
    return mvcc_summary_decode(reply.body, out) == OK || fail(t, malformed);
}

bool etcd_target_range(struct etcd_target *t, struct mvcc_span span, struct mvcc_result *out)
{
    struct mvcc_reply reply;

    mvcc_encode_range_piece(&(struct mvcc_range){.span = span}, (struct mvcc_budget){0},
                            &t->request);
    return read_reply(t, &reply) && (mvcc_result_next(&reply.body, out) || fail(t, malformed));
}

bool etcd_target_leases(struct etcd_target *t, struct reader *ids)
{
    struct mvcc_reply reply;

    mvcc_encode_leases(&t->request);
    if (!read_reply(t, &reply)) return false;
    *ids = reply.body;
    return true;
}
