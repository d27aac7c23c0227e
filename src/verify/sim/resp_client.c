#include "verify/sim/resp_client.h"

#include "model/core/core.h"
#include "verify/sim/churn.h"
#include "verify/sim/faults.h"
#include "verify/sim/standstill.h"
#include "verify/sim/swarm/proxy.h"
#include "verify/sim/swarm/swarm.h"

#include <stdarg.h>
#include <stdio.h>

#define FIRST_REDIS_PORT 6379
#define FIRST_KEYSPACE   16
#define TAG_SELECT       UINT32_MAX
#define TAG_AUDIT        (UINT32_MAX - 1)
#define TAG_ENTER        (UINT32_MAX - 2)
#define TAG_AUDIT_SELECT (UINT32_MAX - 3)
#define TAG_INFO         (UINT32_MAX - 4)
#define KEYSPACE_PAUSE   (100 * NANOS_MS)

struct resp_state {
    struct reply_reader reader;
    struct reply reply; /* the latest that was decoded */
    void (*after_enter)(struct client *c);
};

/* ---- commands ---- */

void client_send(struct client *c, u32 tag, u32 place, u32 argc, const str *argv)
{
    struct buf *out = &c->stream.out;

    buf_printf(out, "*%u\r\n", argc);
    for (u32 i = 0; i < argc; i++) {
        buf_printf(out, "$%zu\r\n", argv[i].len);
        buf_append_str(out, argv[i]);
        buf_append_text(out, "\r\n");
    }
    client_expect(c, 0, tag, place);
}

static void select_db(struct client *c, u32 tag, u32 db)
{
    char number[12];

    /* A number below 16 is a database of the keyspace that the connection is in. */
    if (c->db >= FIRST_KEYSPACE && db < FIRST_KEYSPACE)
        CLIENT_SEND(c, tag, NO_PLACE, STR("SELECT"), STR("default"));
    snprintf(number, sizeof number, "%u", db);
    CLIENT_SEND(c, tag, NO_PLACE, STR("SELECT"), str_of(number));
    c->db = db;
}

void client_send_in(struct client *c, u32 keyspace, void (*send)(struct client *c))
{
    if (!keyspace) {
        c->next_at = client_now(c) + KEYSPACE_PAUSE;
    } else if (c->db == keyspace) {
        send(c);
    } else {
        ((struct resp_state *)c->protocol_state)->after_enter = send;
        select_db(c, TAG_ENTER, keyspace);
    }
}

void client_send_info(struct client *c)
{
    CLIENT_SEND(c, TAG_INFO, NO_PLACE, STR("CLIENT"), STR("INFO"));
}

str client_print(char out[CLIENT_TEXT_BYTES], const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(out, CLIENT_TEXT_BYTES, format, args);
    va_end(args);
    return str_of(out);
}

bool client_may_read_old(const struct client *c, nanos since)
{
    return faults_skew_clocks(c->host->world) ||
           standstill_may_be_old(c->host->world, since, client_now(c));
}

/* ---- replies in the history ---- */

enum history_outcome client_outcome(struct client *c, const struct reply *r)
{
    static const char *const refusals[] = {"NOQUORUM",  "OVERLOADED", "DISKFULL",    "NOTREADY",
                                           "EXECABORT", "TRYAGAIN",   "STALE",       "BUSY",
                                           "OOM",       "ABORTED",    "CLOCKUNSAFE", "NOHISTORY"};

    if (r->kind != REPLY_ERROR) return HISTORY_OK;
    world_say(c->host->world, c->host, "n%u answers -%.*s", c->node, STR_ARG(r->text));
    if (reply_is_error(r, "UNKNOWN")) return HISTORY_UNKNOWN;
    for (size_t i = 0; i < ARRAY_LEN(refusals); i++)
        if (reply_is_error(r, refusals[i])) return HISTORY_FAILED;
    if (str_equal(r->text, STR("ERR max number of clients reached")))
        return HISTORY_FAILED; /* of connections that a cut has kept open */
    /* A node that is cut off, or has just restarted, may not know that the level was raised. */
    if (c->host->world->options->upgrade && memmem(r->text.at, r->text.len, "needs level", 11))
        return HISTORY_FAILED;
    world_violation(c->host->world, "client %u (%s) got an error that nothing explains: -%.*s",
                    c->number, c->workload->name, STR_ARG(r->text));
    return HISTORY_UNKNOWN;
}

/* "[a b c]" */
static u32 array_result(struct client *c, const struct reply *r)
{
    struct buf text = {0};

    buf_append_text(&text, "[");
    for (u32 i = 0; i < r->count; i++) {
        if (i) buf_append_text(&text, " ");
        buf_append_str(&text, client_text(c, client_result(c, &r->items[i])));
    }
    buf_append_text(&text, "]");
    u32 id = history_intern(client_history(c), buf_str(&text));
    buf_done(&text);
    return id;
}

u32 client_result(struct client *c, const struct reply *r)
{
    char number[24];

    switch (r->kind) {
    case REPLY_SIMPLE:
    case REPLY_BULK: return history_intern(client_history(c), client_unpad(c, r->text));
    case REPLY_INTEGER:
        snprintf(number, sizeof number, "%lld", (long long)r->integer);
        return history_intern(client_history(c), str_of(number));
    case REPLY_ARRAY: return array_result(c, r);
    case REPLY_NULL:
    case REPLY_ERROR: break;
    }
    return HISTORY_NULL;
}

void client_close_op(struct client *c, u32 place, const struct reply *r)
{
    enum history_outcome outcome = client_outcome(c, r);
    if (reply_is_error(r, "OOM")) buf_append_u32(&c->host->world->no_memory, c->db);
    client_end_op(c, place, outcome, outcome == HISTORY_OK ? client_result(c, r) : HISTORY_NULL);
}

/* ---- the protocol ---- */

static u16 port(const struct world *w, u32 node)
{
    (void)w;
    return (u16)(FIRST_REDIS_PORT + node - 1);
}

static void on_connected(struct client *c)
{
    const struct workload *k = c->workload;

    c->db = 0;
    const struct core *map = c->host->world->swarm ? churn_map(c->host->world) : NULL;
    if (c->auditing || !c->keeps_user)
        c->has_user = map && !c->auditing && core_user_named(map, false, STR(CLIENT_USER));
    if (c->has_user)
        CLIENT_SEND(c, TAG_SELECT, NO_PLACE, STR("AUTH"), STR(CLIENT_USER), STR(CLIENT_PASSWORD));
    u32 db = c->auditing ? 0 : k->choose_db ? k->choose_db(c) : k->db;
    if (db) select_db(c, TAG_SELECT, db);
}

static struct client_message decode(struct client *c, str input)
{
    struct resp_state *s = c->protocol_state;
    struct client_message m = {.body = &s->reply};
    enum reply_status status = reply_read(&s->reader, input, &s->reply, &m.bytes);

    if (status != REPLY_READY) {
        m.kind = status == REPLY_BAD ? MESSAGE_MALFORMED : MESSAGE_INCOMPLETE;
        return m;
    }
    /* SUBSCRIBE is no pending request, because it has a reply only if it is refused. */
    bool is_refusal = c->pending_count == 0 && reply_is_error(&s->reply, "NOQUORUM");
    bool is_unsolicited = c->workload->push && (s->reply.is_push || is_refusal);
    m.kind = is_unsolicited ? MESSAGE_UNSOLICITED : MESSAGE_REPLY_NEXT;
    return m;
}

static void on_reply(struct client *c, const struct client_request *request, const void *body)
{
    const struct reply *r = body;

    if (request->tag < TAG_INFO && r->kind != REPLY_ERROR) swarm_on_success(c);
    if (request->tag == TAG_AUDIT)
        client_close_op(c, request->place, r);
    else if ((request->tag == TAG_SELECT || request->tag == TAG_ENTER) && r->kind == REPLY_ERROR)
        client_hang_up(c); /* this node does not know that keyspace or user */
    else if (request->tag == TAG_INFO)
        swarm_proxy_check_info(c, r);
    else if (request->tag == TAG_ENTER)
        ((struct resp_state *)c->protocol_state)->after_enter(c);
    else if (request->tag != TAG_SELECT && request->tag != TAG_AUDIT_SELECT)
        c->workload->reply(c, request->tag, request->place, r);
}

static void on_unsolicited(struct client *c, const void *body)
{
    const struct reply *r = body;

    if (r->is_push)
        c->workload->push(c, r);
    else
        client_hang_up(c);
}

static bool audit_key(struct client *c, u32 key)
{
    u32 db = client_db_of_key(client_text(c, key));
    const struct workload *k;

    if (db && churn_has_deleted(c->host->world, db)) return false;
    if (db != c->db) select_db(c, TAG_AUDIT_SELECT, db);
    for (u32 row = 0; (k = c->audit_workloads(row)); row++) {
        if (!k->has_key || !k->has_key(client_text(c, key))) continue;
        k->audit(c, TAG_AUDIT, key);
        return true;
    }
    u32 place = client_op(c, HISTORY_GET, key, HISTORY_NULL, HISTORY_NULL);
    CLIENT_SEND(c, TAG_AUDIT, place, STR("GET"), client_text(c, key));
    return true;
}

const struct client_protocol resp_protocol = {.name = "RESP",
                                              .state_bytes = sizeof(struct resp_state),
                                              .port = port,
                                              .on_connected = on_connected,
                                              .decode = decode,
                                              .on_reply = on_reply,
                                              .on_unsolicited = on_unsolicited,
                                              .audit_key = audit_key};
