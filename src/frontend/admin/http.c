/* The admin frontend as a handler of server/http: GET and HEAD without a body, and POST with a
 * short body of parameters or, for the routes that take data, with an upload. */
#include "frontend/admin/page.h"

#include "base/mem.h"
#include "frontend/admin/page_relay.h"
#include "server/node/backup_restore.h"

static struct admin_client *client_of(struct http_conn *http)
{
    return CONTAINER_OF(http, struct admin_client, http);
}

static bool has_method(const struct admin_client *c, const char *method)
{
    return str_equal(http_conn_head(&c->http)->method, str_of(method));
}

str admin_header(const struct admin_client *c, const char *name)
{
    return http_fields_get(http_conn_head(&c->http)->fields, name);
}

static str path_of(const struct admin_client *c)
{
    str target = http_conn_head(&c->http)->target;
    const u8 *mark = memchr(target.at, '?', target.len);

    return str_from(target.at, mark ? (size_t)(mark - target.at) : target.len);
}

static void release_upload(struct admin_client *c)
{
    if (c->upload_kind == ADMIN_UPLOAD_BATCH) c->door->upload_bytes -= c->upload_bytes;
    c->upload_bytes = 0;
    buf_done(&c->upload);
}

/* ---- replies ---- */

static void write_reply(struct admin_client *c, const struct admin_reply *r)
{
    const struct http_field no_store = {STR("Cache-Control"), STR("no-store")};
    struct http_field fields[4];
    u32 count = 0;
    /* A challenge would open the browser's own login dialog above the page's form. */
    bool challenges = r->wants_login && !admin_header(c, "x-quorate").len;

    admin_audit_end(c, r->status);
    admin_trace_end(c, r->status);
    release_upload(c);
    if (r->location[0]) fields[count++] = (struct http_field){STR("Location"), str_of(r->location)};
    if (r->allow) fields[count++] = (struct http_field){STR("Allow"), str_of(r->allow)};
    if (challenges)
        fields[count++] = (struct http_field){STR("WWW-Authenticate"),
                                              STR("Basic realm=\"quorate\", charset=\"UTF-8\"")};
    if (challenges && c->door->self->config.jwt)
        fields[count++] = (struct http_field){STR("WWW-Authenticate"), STR("Bearer")};

    struct http_response response = {.status = r->status,
                                     .content_type = r->type,
                                     .fields = {fields, count},
                                     .policy = {&no_store, 1},
                                     .body = buf_str(&r->body),
                                     .is_streamed = c->rows != NULL,
                                     .length = HTTP_LENGTH_UNKNOWN};
    if (r->policy_count) response.policy = (struct http_field_list){r->policy, r->policy_count};
    /* Location repeats the request's target, which can hold a control character. */
    if (http_conn_respond(&c->http, &response)) http_conn_reject(&c->http, 400);
    if (!http_conn_is_streaming(&c->http)) admin_rows_free(c);
}

void admin_http_answered(struct admin_client *c, const struct admin_reply *r)
{
    assert(!c->wait);
    if (http_conn_is_open(&c->http)) write_reply(c, r);
}

static void on_writable(struct http_conn *http)
{
    struct admin_client *c = client_of(http);

    if (!admin_rows_next(c))
        http_conn_abort(http);
    else if (admin_rows_ended(c))
        http_conn_end(http);
    else
        http_conn_write(http, STR("")); /* continues even if this block had no rows */
    if (!http_conn_is_streaming(http)) admin_rows_free(c);
}

/* ---- requests ---- */

/* Gives the connection to the request's user. The limit leaves room for other users, probes and
 * metrics. A closing connection counts, because an unread reply keeps it. */
static bool refuses_connection(struct admin_client *c)
{
    str user = c->principal.name;
    u32 count = 0;

    if (!user.len || str_equal(user, c->user)) return false;
    LIST_EACH(at, &c->door->http.conns)
    {
        count += str_equal(CONTAINER_OF(at, struct admin_client, http.link)->user, user);
    }
    if (count < ADMIN_USER_CONNECTIONS_MAX) {
        str_free(&c->user);
        c->user = str_copy(user);
        return false;
    }
    c->door->http.stats.rejected++;
    http_conn_reject(&c->http, 503);
    return true;
}

static void answer_request(struct admin_client *c)
{
    struct admin_reply reply = {.status = 200, .type = "text/plain; charset=utf-8"};
    struct admin_params params = {.count = 0};
    str target = http_conn_head(&c->http)->target;
    struct admin_request r = {
        .door = c->door,
        .client = c,
        .is_post = has_method(c, "POST"),
        .path = path_of(c),
        .params = &params,
        .reply = &reply,
    };
    size_t query_at = size_min(r.path.len + 1, target.len);
    str query = str_from(target.at + query_at, target.len - query_at);
    bool is_answered = true;

    if (!r.is_post && !has_method(c, "GET") && !has_method(c, "HEAD")) {
        reply.status = 405;
        reply.allow = "GET, HEAD, POST";
        buf_append_text(&reply.body, "only GET, HEAD and POST are supported\n");
    } else if (!admin_params_add(&params, query) ||
               !admin_params_add(&params, str_from(c->body, c->body_bytes))) {
        admin_refuse(&reply, 400, "INVALID",
                     "parameters must have the form name=value&name=value, at most %d, with %%XX "
                     "for other bytes",
                     ADMIN_PARAMS_MAX);
    } else {
        is_answered = admin_answer(&r);
    }
    if (is_answered) write_reply(c, &reply);
    buf_done(&reply.body);
}

static size_t upload_bytes_max(const struct admin_client *c)
{
    if (c->upload_kind == ADMIN_UPLOAD_RELAYED) return PAGE_RELAY_REQUEST_BYTES_MAX;
    return restore_batch_bytes_max(c->door->self->config.value_bytes_max);
}

static bool refuses_upload(struct admin_client *c)
{
    struct admin_reply reply = {.status = 200, .type = "text/plain; charset=utf-8"};
    struct admin_params params = {.count = 0};
    struct admin_request r = {.door = c->door,
                              .client = c,
                              .is_post = true,
                              .path = path_of(c),
                              .params = &params,
                              .reply = &reply};
    bool is_refused = !admin_is_allowed(&r);

    if (is_refused) write_reply(c, &reply);
    buf_done(&reply.body);
    return is_refused;
}

/* The node reads an upload only from a user with the route's right, so no other reserves memory.
 * All clients together have the room of two batches of the largest size. */
static void begin_upload(struct admin_client *c)
{
    u64 length = http_conn_head(&c->http)->length;
    size_t bytes = length ? length : upload_bytes_max(c); /* a chunked body announces no length */
    bool is_batch = c->upload_kind == ADMIN_UPLOAD_BATCH;

    if (refuses_upload(c)) return;
    if (!is_batch) bytes = size_max(bytes, PAGE_RELAY_SMALL_BYTES);
    if (is_batch ? c->door->upload_bytes + bytes > 2 * upload_bytes_max(c)
                 : !page_relay_has_room(c, bytes)) {
        http_conn_reject(&c->http, 503);
    } else {
        c->upload_bytes = bytes;
        if (is_batch) c->door->upload_bytes += bytes;
        http_conn_set_timeout(&c->http, ADMIN_IDLE_TIME);
        http_conn_resume(&c->http);
    }
}

void admin_http_known(struct admin_client *c)
{
    if (!http_conn_is_open(&c->http) || refuses_connection(c)) return;
    if (c->upload_kind)
        begin_upload(c);
    else
        answer_request(c);
}

/* Concatenates the values if there are several Authorization headers. False: they are too long. */
static bool copy_credentials(struct admin_client *c, struct http_fields fields)
{
    struct http_field field;

    c->credentials_bytes = 0;
    while (http_fields_next(&fields, &field)) {
        if (!str_is_word(field.name, "authorization")) continue;
        if (field.value.len > sizeof c->credentials - c->credentials_bytes) return false;
        mem_copy(c->credentials + c->credentials_bytes, field.value.at, field.value.len);
        c->credentials_bytes += (u32)field.value.len;
    }
    return true;
}

static void on_head(struct http_conn *http, const struct http_head *head)
{
    struct admin_client *c = client_of(http);
    bool is_post = has_method(c, "POST");
    enum page_post post = is_post ? page_may_post(c) : PAGE_POST_ALLOWED;

    c->upload_kind = is_post ? admin_upload_of(path_of(c)) : ADMIN_NO_UPLOAD;
    c->login.is_required = post == PAGE_POST_NEEDS_LOGIN;
    c->body_bytes = 0;
    size_t body_bytes_max = c->upload_kind ? upload_bytes_max(c) : is_post ? sizeof c->body : 0;
    http_conn_limit_body(http, body_bytes_max);
    if (!copy_credentials(c, head->fields))
        http_conn_reject(http, 431);
    else if (head->length > body_bytes_max)
        http_conn_reject(http, 413);
    else if (post == PAGE_POST_REFUSED)
        http_conn_reject(http, 403);
    else if (c->upload_kind) {
        http_conn_pause(http);
        if (admin_login(c)) admin_http_known(c);
    }
}

static void on_body(struct http_conn *http, str piece)
{
    struct admin_client *c = client_of(http);

    if (c->upload_kind) {
        buf_append_str(&c->upload, piece);
        return;
    }
    assert(piece.len <= sizeof c->body - c->body_bytes);
    mem_copy(c->body + c->body_bytes, piece.at, piece.len);
    c->body_bytes += (u32)piece.len;
}

static void on_end(struct http_conn *http)
{
    struct admin_client *c = client_of(http);

    if (c->upload_kind)
        answer_request(c);
    else if (admin_login(c))
        admin_http_known(c);
}

/* ---- connections ---- */

static struct http_conn *new_conn(struct http_server *server)
{
    struct admin_client *c = mem_zalloc(sizeof *c);

    c->door = CONTAINER_OF(server, struct admin_door, http);
    return &c->http;
}

static void on_close(struct http_conn *http)
{
    struct admin_client *c = client_of(http);

    admin_wait_drop(c); /* it may add a line to the audit log for this request */
    admin_audit_end(c, 0);
    admin_trace_end(c, 0);
    release_upload(c);
    admin_login_drop(c);
    admin_rows_free(c);
}

static void free_conn(struct http_conn *http)
{
    struct admin_client *c = client_of(http);

    str_free(&c->user);
    mem_free(c);
}

/* An anonymous client keeps its connection while the node works on a request that it has allowed. */
static bool may_evict(const struct admin_client *c)
{
    return !c->user.len && !c->wait && !c->rows && !c->upload_bytes;
}

/* If the port is full, closes the oldest connection on which no user has logged in. */
static bool make_room(struct admin_door *d)
{
    struct admin_client *oldest = NULL;
    u32 count = 0;

    LIST_EACH(at, &d->http.conns)
    {
        struct admin_client *c = CONTAINER_OF(at, struct admin_client, http.link);
        if (c->is_evicted) continue;
        count++;
        if (!oldest && may_evict(c)) oldest = c;
    }
    if (count < ADMIN_CONNECTIONS_MAX) return true;
    d->http.stats.rejected++;
    if (!oldest) return false;
    oldest->is_evicted = true;
    http_conn_drop(&oldest->http);
    return true;
}

void admin_http_accept(struct admin_door *d, const struct env_event *ev)
{
    if (make_room(d))
        http_server_on_event(&d->http, ev);
    else
        d->env->ops->refuse(d->env, ev->pending, http_server_busy);
}

void admin_http_init(struct admin_door *d, u32 kind)
{
    static const struct http_handler handler = {
        .new_conn = new_conn,
        .on_close = on_close,
        .free_conn = free_conn,
        .on_head = on_head,
        .on_body = on_body,
        .on_end = on_end,
        .on_writable = on_writable,
    };
    const struct http_server_config config = {
        .env = d->env,
        .now = &d->self->now,
        .kind = kind,
        .handler = &handler,
        .connections_max = 2 * ADMIN_CONNECTIONS_MAX, /* with evicted ones that are not yet freed */
        .limits = {.target_bytes = ADMIN_URL_BYTES_MAX, .head_bytes = ADMIN_HEAD_BYTES_MAX},
        .input_bytes = ADMIN_HEAD_BYTES_MAX,
        .output_bytes = ADMIN_OUTPUT_PAUSE,
        .request_timeout = ADMIN_REQUEST_TIME,
        .idle_timeout = ADMIN_IDLE_TIME,
    };

    http_server_init(&d->http, &config);
}
