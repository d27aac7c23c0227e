/* Connections to the nodes of other clusters: the allow-list, the credentials and the handshake.
 * docs/formats/links.md has the protocol. */
#include "feature/links/links.h"

#include "base/hash.h"
#include "base/hex.h"
#include "frontend/redis/door_state.h"

#include <stdio.h>

#define CONNECTIONS_MAX      512 /* of a node, for its clients */
#define REPLY_BYTES_MIN      (64 * MIB)
#define CREDENTIAL_BYTES_MAX (4 * KIB)
#define CONNECT_TIMEOUT      (2 * NANOS_SEC) /* and half of a longer timeout= */
#define IDLE_LIFE            (30 * NANOS_SEC)
#define REFUSAL              LINK_ERROR "the other cluster answers: "

struct link_connection {
    struct outbound_conn pooled; /* the key has the link's token, and whether replies are RESP3 */
    struct job *job;             /* NULL: it is idle */
    struct link_greeting greeting;
};

/* ---- Credentials. The file is read for each connection, so a new password needs no restart ---- */

struct credential_read {
    struct env_job work;
    struct list link;
    struct env *env;
    struct job *job; /* NULL: nobody waits any more */
    bool is_done;
    char path[sizeof((struct node_config *)0)->link_credentials + LINK_NAME_BYTES_MAX + 1];
    struct buf text;
};

static void read_file(struct env_job *work)
{
    struct credential_read *r = CONTAINER_OF(work, struct credential_read, work);

    work->result = env_file_read(r->env, r->path, CREDENTIAL_BYTES_MAX, &r->text);
}

static void free_read(struct credential_read *r)
{
    if (!r) return;
    if (r->text.len) explicit_bzero(buf_bytes(&r->text), r->text.len);
    list_remove(&r->link);
    buf_done(&r->text);
    mem_free(r);
}

static void on_read(struct env_job *work)
{
    struct credential_read *r = CONTAINER_OF(work, struct credential_read, work);

    r->is_done = true;
    if (r->job)
        job_wake(r->job);
    else
        free_read(r);
}

static str next_line(str *text)
{
    if (!text->len || !text->at) return STR("");
    const u8 *end = memchr(text->at, '\n', text->len);
    str line = str_from(text->at, end ? (size_t)(end - text->at) : text->len);

    *text = end ? str_from(end + 1, text->len - line.len - 1) : STR("");
    line.len -= line.len && line.at[line.len - 1] == '\r';
    return line;
}

struct login {
    struct credential_read *file; /* for free_read; NULL: there is none */
    str user, password;
};

static bool read_login(struct job *job, str name, struct login *out)
{
    struct links *links = links_of(job->door);
    const char *dir = job->door->config->link_credentials;

    *out = (struct login){0};
    if (!name.len) return true;
    if (!dir[0]) return job_fail(job, LINK_ERROR "credentials= needs --link-credentials DIR");
    if (job->is_cancelled) return job_sleep(job, 0);
    struct credential_read *r = mem_zalloc(sizeof *r);
    r->work = (struct env_job){.run = read_file, .done = on_read, .stream = hash64("links", 5)};
    r->env = job->door->env;
    r->job = job;
    (void)snprintf(r->path, sizeof r->path, "%s/%.*s", dir, STR_ARG(name));
    list_push(&links->credential_reads, &r->link);
    env_job_submit(r->env, &r->work);
    while (!r->is_done && job_sleep(job, NANOS_NEVER)) {
    }
    r->job = NULL;
    if (!r->is_done) return false;
    str text = buf_str(&r->text);
    out->file = r;
    out->user = next_line(&text);
    out->password = next_line(&text);
    if (r->work.result)
        return job_fail(job, LINK_ERROR "a node cannot read the credentials '%.*s': %s",
                        STR_ARG(name), err_text(r->work.result));
    return (out->user.len && out->password.len) ||
           job_fail(job, LINK_ERROR "the credentials '%.*s' need two lines: a user and a password",
                    STR_ARG(name));
}

/* ---- Exchanges ---- */

static void on_reply(struct resp_client *client, str reply)
{
    struct link_connection *c = CONTAINER_OF(client, struct link_connection, pooled.resp);

    if (!c->job) return;
    buf_append_str(&c->pooled.input, reply);
    if (!client->awaited) job_wake(c->job);
}

/* A job that holds the connection may be asleep for another reason. */
static void on_closed(struct resp_client *client)
{
    struct link_connection *c = CONTAINER_OF(client, struct link_connection, pooled.resp);

    if (c->job && client->awaited) job_wake(c->job);
}

static bool fail_connection(struct link_connection *c)
{
    const struct resp_client *client = &c->pooled.resp;

    c->pooled.is_reusable = false;
    breaker_note(&c->pooled.address->breaker, client->fault == RESP_FAULT_LOGIN, job_now(c->job));
    return job_fail(c->job, LINK_ERROR "%s:%u: %s%s%s", c->pooled.address->host,
                    c->pooled.address->port, resp_fault_text(client->fault),
                    client->login_error[0] ? ": " : "", client->login_error);
}

bool link_exchange(struct link_connection *c, struct commands *commands, nanos timeout,
                   str *replies)
{
    bool is_open = resp_client_is_open(&c->pooled.resp);

    buf_done(&c->pooled.input);
    if (is_open)
        resp_client_send(&c->pooled.resp, buf_str(&commands->bytes), commands->count, timeout,
                         job_now(c->job));
    commands_done(commands);
    while (c->pooled.resp.awaited && !resp_client_is_closed(&c->pooled.resp)) {
        if (job_sleep(c->job, NANOS_NEVER)) continue;
        c->pooled.is_reusable = false;
        return false;
    }
    *replies = buf_str(&c->pooled.input);
    return (is_open && !c->pooled.resp.awaited) || fail_connection(c);
}

/* Another node may do better, so the connection is not used again. */
bool link_send(struct link_connection *c, struct commands *commands, nanos timeout, str *replies)
{
    if (!link_exchange(c, commands, timeout, replies)) return false;
    for (str rest = *replies; rest.len;) {
        size_t len = resp_value_length(rest);
        if (rest.at[0] == '-') {
            c->pooled.is_reusable = false;
            return job_fail(c->job, REFUSAL "%.*s", (int)size_min(len - 3, JOB_ERROR_BYTES),
                            (const char *)rest.at + 1);
        }
        rest = str_from(rest.at + len, rest.len - len);
    }
    return true;
}

bool link_refusal_is(const struct job *job, const char *beginning)
{
    return job_error_is(job, REFUSAL) &&
           !strncmp(job->error + strlen(REFUSAL), beginning, strlen(beginning));
}

/* ---- The handshake ---- */

static bool read_greeting(str rest, struct link_greeting *out)
{
    i64 count, version, follows = 0;
    str whole, cluster, keyspace;
    bool is_whole = resp_take_number(rest, '*', &count, &rest) &&
                    resp_take_number(rest, ':', &version, &rest) &&
                    version == LINK_PROTOCOL_VERSION && resp_take_bulk(&rest, &whole, &cluster) &&
                    resp_take_bulk(&rest, &whole, &keyspace) &&
                    link_read_side(cluster, keyspace, &out->side) &&
                    resp_take_number(rest, ':', &out->level, &rest) &&
                    resp_take_number(rest, ':', &follows, &rest) &&
                    resp_take_number(rest, ':', &out->other_keys, &rest) &&
                    resp_take_number(rest, ':', &out->value_bytes_max, &rest);

    out->follows_caller = follows;
    return is_whole;
}

/* A mirror stores the source's bytes, so it must know all formats that the source may use. */
static bool check_greeting(struct link_connection *c, const struct link *l)
{
    const struct link_side *peer = &l->definition.peer;
    u32 level = core_cluster(job_map(c->job))->version;

    if (peer->keyspace && !link_sides_equal(peer, &c->greeting.side))
        return job_fail(c->job,
                        LINK_ERROR "%s:%u has another keyspace '%.*s' than the link was made for: "
                                   "it was created again or restored, or this is another cluster",
                        c->pooled.address->host, c->pooled.address->port,
                        STR_ARG(l->definition.from.keyspace));
    return c->greeting.level <= level ||
           job_fail(c->job,
                    LINK_ERROR "the other cluster is at format level %lld; raise this one first",
                    (long long)c->greeting.level);
}

struct resp_writer link_begin_hello(struct job *job, const struct link *l, size_t more,
                                    struct commands *out)
{
    struct link_side own = link_local_side(job_map(job), l->keyspace);
    struct resp_writer w = commands_begin(out, 6 + more);
    char cluster[2 * sizeof own.cluster.bytes];

    hex_write(own.cluster.bytes, sizeof own.cluster.bytes, cluster);
    resp_bulk_text(&w, "Q.LINK");
    resp_bulk_text(&w, "HELLO");
    resp_bulk_integer(&w, LINK_PROTOCOL_VERSION);
    resp_bulk_text(&w, l->definition.mode->name);
    resp_bulk(&w, str_from(cluster, sizeof cluster));
    resp_bulk_integer(&w, own.keyspace);
    return w;
}

bool link_hello_has_no_options(const struct job *job)
{
    return link_refusal_is(job, "ERR wrong number of arguments");
}

bool link_select(struct link_connection *c, const struct link *l)
{
    struct commands list = {0};

    COMMANDS_ADD(&list, STR("SELECT"), l->definition.from.keyspace);
    return link_send(c, &list, l->definition.timeout, &(str){0});
}

bool link_greet(struct link_connection *c, const struct link *l)
{
    const struct link_definition *d = &l->definition;
    struct commands list = {0};
    str replies;

    COMMANDS_ADD(&list, STR("SELECT"), d->from.keyspace);
    (void)link_begin_hello(c->job, l, 0, &list);
    if (c->pooled.key.variant) COMMANDS_ADD(&list, STR("HELLO"), STR("3"));
    c->pooled.is_reusable = false;
    if (!link_send(c, &list, d->timeout, &replies)) return false;
    size_t selected = resp_value_length(replies);
    if (!read_greeting(str_from(replies.at + selected, replies.len - selected), &c->greeting))
        return job_fail(c->job, LINK_ERROR "the other cluster's handshake is malformed");
    c->pooled.is_reusable = check_greeting(c, l);
    return c->pooled.is_reusable;
}

const struct link_greeting *link_greeting_of(const struct link_connection *c)
{
    return &c->greeting;
}

/* ---- The pool ---- */

void link_remote_init(struct links *links, u32 stream_kind)
{
    outbound_init(&links->remote,
                  &(struct outbound_config){.self = links->redis->self,
                                            .protocol = OUTBOUND_RESP,
                                            .stream_kind = stream_kind,
                                            .allowed = links->redis->config->link_to,
                                            .idle_life = IDLE_LIFE,
                                            .conn_bytes = sizeof(struct link_connection)});
    list_init(&links->credential_reads);
}

void link_remote_done(struct links *links)
{
    outbound_done(&links->remote);
    LIST_EACH_SAFE(at, &links->credential_reads)
    {
        free_read(CONTAINER_OF(at, struct credential_read, link));
    }
}

static struct link_connection *give_to(struct job *job, struct outbound_conn *pooled)
{
    struct link_connection *c = CONTAINER_OF(pooled, struct link_connection, pooled);

    c->job = job;
    return c;
}

void link_release(struct link_connection *c)
{
    if (!c) return;
    c->job = NULL;
    outbound_release(&c->pooled);
}

static struct link_connection *open_connection(struct job *job, const struct link *l, bool by_tls,
                                               struct allowed_address *address,
                                               const struct login *login)
{
    static const struct resp_client_handler handler = {on_reply, on_closed};
    const struct link_definition *d = &l->definition;
    const struct resp_client_config config = {
        .by_tls = by_tls,
        .by_link_ca = true,
        .connect_timeout = u64_max(u64_min(CONNECT_TIMEOUT, d->timeout), d->timeout / 2),
        .reply_bytes_max = size_max(REPLY_BYTES_MIN, 4 * job->door->config->value_bytes_max),
        .handler = &handler};
    struct link_connection *c = give_to(
        job, outbound_add_resp(&links_of(job->door)->remote, address,
                               (struct outbound_key){.id = d->token}, config));

    c->pooled.is_reusable = false; /* until the handshake */
    resp_client_dial(&c->pooled.resp, login->user, login->password, job_now(job));
    return c;
}

static struct link_connection *dial(struct job *job, const struct link *l, enum link_use use,
                                    struct allowed_address *address, const struct login *login)
{
    struct link_connection *c = open_connection(job, l, l->definition.from.by_tls, address, login);

    c->pooled.key.variant = use == LINK_FOR_RESP3_CLIENT;
    bool is_greeted = use == LINK_FOR_FENCE ? link_select(c, l) : link_greet(c, l);
    if (resp_client_is_open(&c->pooled.resp)) breaker_note(&address->breaker, true, job_now(job));
    if (is_greeted) return c;
    link_release(c);
    return NULL;
}

static bool order_addresses(struct job *job, const struct link_url *url,
                            struct allowed_address *out[LINK_ADDRESSES_MAX])
{
    const str *unlisted = outbound_order_addresses(&links_of(job->door)->remote, url->addresses,
                                                   url->address_count, out);

    return !unlisted ||
           job_fail(job,
                    LINK_ERROR "%.*s is not on the allow-list of node %u, which is set by "
                               "--link-to HOST:PORT,...",
                    STR_ARG(*unlisted), job->door->self->identity.node);
}

struct link_connection *link_connect(struct job *job, const struct link *l, enum link_use use)
{
    const struct link_definition *d = &l->definition;
    bool is_resp3 = use == LINK_FOR_RESP3_CLIENT;
    struct outbound_conn *idle = outbound_take_idle(&links_of(job->door)->remote,
                                                    (struct outbound_key){d->token, is_resp3});
    struct link_connection *c = NULL;
    struct allowed_address *addresses[LINK_ADDRESSES_MAX] = {0};
    struct login login = {0};

    assert(!l->is_restored);
    if (idle) return give_to(job, idle);
    if (use >= LINK_FOR_CLIENT && links_of(job->door)->remote.count >= CONNECTIONS_MAX) {
        (void)job_fail(job,
                       "OVERLOADED limit=link.connections this node has %d connections to "
                       "other clusters",
                       CONNECTIONS_MAX);
        return NULL;
    }
    if (order_addresses(job, &d->from, addresses) && read_login(job, d->credentials, &login)) {
        (void)job_fail(job, LINK_ERROR "the latest connections to the other cluster have failed");
        for (u32 i = 0; !c && i < d->from.address_count && !job->is_cancelled; i++)
            if (use < LINK_FOR_CLIENT || breaker_lets(&addresses[i]->breaker, job_now(job)))
                c = dial(job, l, use, addresses[i], &login);
    }
    free_read(login.file);
    return c;
}

/* ---- A lost source ---- */

static bool was_silent(const struct resp_client *client)
{
    return client->fault == RESP_FAULT_NO_CONNECTION ||
           (client->fault == RESP_FAULT_TIMEOUT && !client->was_ready);
}

/* A failed TLS handshake has the same fault as a closed port. This probe carries no login. */
static bool has_listener(struct job *job, const struct link *l, struct allowed_address *address)
{
    struct link_connection *c = open_connection(job, l, false, address, &(struct login){0});
    struct commands list = {0};
    str reply;

    COMMANDS_ADD(&list, STR("PING"));
    bool listens = link_exchange(c, &list, l->definition.timeout, &reply) ||
                   !was_silent(&c->pooled.resp);
    link_release(c);
    return listens;
}

static bool check_lost_at(struct job *job, const struct link *l, struct allowed_address *address,
                          const struct login *login)
{
    bool by_tls = l->definition.from.by_tls;
    struct link_connection *c = open_connection(job, l, by_tls, address, login);
    bool is_greeted = link_greet(c, l);
    const struct link_side *side = &c->greeting.side;
    bool is_lost = side->keyspace ? !link_sides_equal(side, &l->definition.peer)
                                  : was_silent(&c->pooled.resp);
    bool may_be_handshake = by_tls && c->pooled.resp.fault == RESP_FAULT_NO_CONNECTION;

    link_release(c);
    if (is_greeted) return job_fail(job, "the source answers");
    if (may_be_handshake && has_listener(job, l, address))
        return job_fail(job, "%s:%u accepts connections, but the TLS handshake fails",
                        address->host, address->port);
    return is_lost && !job->is_cancelled;
}

bool link_check_source_is_lost(struct job *job, const struct link *l)
{
    const struct link_definition *d = &l->definition;
    struct allowed_address *addresses[LINK_ADDRESSES_MAX] = {0};
    struct login login = {0};
    bool is_lost = order_addresses(job, &d->from, addresses) &&
                   read_login(job, d->credentials, &login);

    for (u32 i = 0; is_lost && i < d->from.address_count; i++)
        is_lost = check_lost_at(job, l, addresses[i], &login);
    free_read(login.file);
    return is_lost;
}
