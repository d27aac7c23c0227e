#include "cli/backup/restore_client.h"

#include "cli/client/admin.h"
#include "cli/client/backoff.h"
#include "server/node/backup_formats.h"
#include "server/node/backup_restore.h"

#include <stdarg.h>

enum {
    ANSWER_MS = 60000,
    RETRY_MS = 30,
    RETRY_MS_MAX = 500,
    REQUEST_HEAD_BYTES = 5,
};
#define RETRY_TIME (30 * NANOS_SEC) /* from the first failure of a request on */

static bool fail(struct restore_client *c, const char *format, ...) PRINTF_LIKE(2, 3);
static bool fail(struct restore_client *c, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(c->sink.problem, sizeof c->sink.problem, format, args);
    va_end(args);
    c->sink.is_refused = false;
    return false;
}

/* ---- HTTP ---- */

static bool is_transient(const struct http_answer *a)
{
    if (!a->whole) return !a->refused;
    return a->status == 429 || a->status == 503 || a->status == 504;
}

static bool is_unknown(const struct http_answer *a)
{
    const str undone = STR("nothing was done");

    if (!a->whole) return a->reached;
    return a->status == 504 &&
           !(a->body.len && memmem(buf_bytes(&a->body), a->body.len, undone.at, undone.len));
}

static bool explain(struct restore_client *c, const struct http_answer *a)
{
    struct json j = {0};

    if (!a->whole)
        fail(c, "%s", a->problem);
    else if (json_parse(&j, buf_str(&a->body)) == OK)
        fail(c, "%.*s", STR_ARG(json_get_str(&j, 0, "reason")));
    else if (a->status == 404)
        fail(c,
             "%s:%u runs an older program: name an upgraded node with --node, or restore with that "
             "program",
             c->place.host, c->place.port);
    else if (a->status == 413)
        fail(c, "TOOBIG a value is over the limit of %lu (--value-max)", c->sink.value_bytes_max);
    else if (a->status == 503)
        fail(c, "%s:%u is busy with other uploads; try again later", c->place.host, c->place.port);
    else
        fail(c, "%s:%u answers %u", c->place.host, c->place.port, a->status);
    json_done(&j);
    c->is_missing = a->whole && a->status == 404;
    c->sink.is_refused = a->whole && a->status == 409;
    return false;
}

/* Asks until the answer is 200 or final. The caller frees `a` in any case. */
static bool ask(struct restore_client *c, const char *method, str body, struct http_answer *a)
{
    struct backoff retry = {
        .env = c->env, .pause_ms = RETRY_MS, .pause_ms_max = RETRY_MS_MAX, .timeout = RETRY_TIME};

    for (;;) {
        struct http_request q = {.place = c->place,
                                 .method = method,
                                 .path = c->path,
                                 .body = body,
                                 .timeout_ms = ANSWER_MS,
                                 .env = c->env};
        http_ask(&q, a);
        if (a->whole && a->status == 200) return true;
        if (!is_transient(a)) return explain(c, a);
        c->has_unknown |= is_unknown(a);
        if (c->progress && !c->progress(c->context, 0)) return fail(c, "stopped");
        if (!backoff_wait(&retry)) return explain(c, a);
        http_answer_done(a);
    }
}

/* ---- batches ---- */

/* Drops the acknowledged requests from the batch, and keeps their replies. */
static bool take_answer(struct restore_client *c, str answer)
{
    struct reader in = reader_of(answer), left = reader_of(buf_str(&c->batch));
    u32 acknowledged = reader_u32(&in);

    for (u32 i = 0; i < acknowledged && !left.bad; i++) {
        (void)reader_u8(&left);
        (void)reader_str(&left, reader_u32(&left));
    }
    while (!in.bad && reader_left(&in)) {
        u32 request = reader_u32(&in);
        str reply = reader_str(&in, reader_u32(&in));
        if (request >= acknowledged) continue; /* it is sent again */
        buf_append_u32(&c->replies, (u32)reply.len);
        buf_append_str(&c->replies, reply);
    }
    if (in.bad || left.bad || !acknowledged)
        return fail(c, "the answer of %s:%u is malformed", c->place.host, c->place.port);
    buf_consume(&c->batch, c->batch.len - reader_left(&left));
    return true;
}

static bool send_batch(struct restore_client *c)
{
    bool ok = true;

    while (ok && c->batch.len) {
        struct http_answer a;
        ok = ask(c, "POST", buf_str(&c->batch), &a) && take_answer(c, buf_str(&a.body));
        http_answer_done(&a);
    }
    buf_clear(&c->batch);
    return ok;
}

static bool sink_send(struct restore_sink *s, u8 db, str request)
{
    struct restore_client *c = CONTAINER_OF(s, struct restore_client, sink);
    size_t bytes = REQUEST_HEAD_BYTES + request.len;

    if (bytes > restore_batch_bytes_max(s->value_bytes_max))
        return fail(c, "TOOBIG a value is over the limit of %lu (--value-max)", s->value_bytes_max);
    if (c->batch.len + bytes > RESTORE_BATCH_BYTES && !send_batch(c)) return false;
    buf_append_u8(&c->batch, db);
    buf_append_u32(&c->batch, (u32)request.len);
    buf_append_str(&c->batch, request);
    return true;
}

static bool sink_flush(struct restore_sink *s, struct buf *replies)
{
    struct restore_client *c = CONTAINER_OF(s, struct restore_client, sink);
    bool ok = send_batch(c);

    if (ok && replies) buf_append_str(replies, buf_str(&c->replies));
    buf_clear(&c->replies);
    return ok;
}

bool restore_client_probe(struct restore_client *c, const struct http_place *node)
{
    struct http_answer a;

    *c = (struct restore_client){.place = *node, .path = "/v1/keyspaces/default/restore"};
    bool is_known = ask(c, "GET", STR(""), &a) || a.status != 404;
    http_answer_done(&a);
    return is_known;
}

bool restore_client_open(struct restore_client *c, const struct http_place *node, str keyspace)
{
    return restore_client_open_in(c, NULL, node, keyspace);
}

static bool open_route(struct restore_client *c, struct tool_env *env,
                       const struct http_place *node, str keyspace, const char *route)
{
    char escaped[3 * sizeof c->keyspace];
    struct http_answer a;
    struct json j = {0};

    *c = (struct restore_client){
        .sink = {.send = sink_send, .flush = sink_flush}, .env = env, .place = *node};
    (void)snprintf(c->keyspace, sizeof c->keyspace, "%.*s", STR_ARG(keyspace));
    if (keyspace.len >= sizeof c->keyspace || !url_put(escaped, sizeof escaped, c->keyspace))
        return fail(c, "the name of keyspace %s is too long", c->keyspace);
    (void)snprintf(c->path, sizeof c->path, "/v1/keyspaces/%s/%s", escaped, route);
    bool ok = ask(c, "GET", STR(""), &a);
    if (ok && json_parse(&j, buf_str(&a.body)) == OK) {
        c->model = restore_model_named(json_get_str(&j, 0, "model"));
        c->sink.value_bytes_max = json_get_u64(&j, 0, "value-bytes-max");
        c->id = json_get_u64(&j, 0, "id");
        c->lacks_keys = json_get_true(&j, 0, "lacks-keys");
        c->is_guarded = json_get_true(&j, 0, "guarded");
        struct http_place inside; /* of residency=strict, if the asked node is outside */
        if (json_get(&j, 0, "admin") && cli_admin_place(&j, 0, "admin", &inside)) c->place = inside;
        if (c->id)
            (void)snprintf(c->path, sizeof c->path, "/v1/keyspaces/%s/%s?id=%lu", escaped, route,
                           c->id);
    }
    json_done(&j);
    http_answer_done(&a);
    if (!ok || (c->model && c->sink.value_bytes_max)) return ok;
    return fail(c, "this program does not know the model of keyspace %s", c->keyspace);
}

bool restore_client_open_in(struct restore_client *c, struct tool_env *env,
                            const struct http_place *node, str keyspace)
{
    return open_route(c, env, node, keyspace, "restore");
}

bool restore_client_open_subject_keys(struct restore_client *c, struct tool_env *env,
                                      const struct http_place *node, str keyspace)
{
    return open_route(c, env, node, keyspace, "subject-keys");
}

void restore_client_begin_dry_run(struct restore_client *c, bool as_guarded)
{
    size_t len = strlen(c->path);

    (void)snprintf(c->path + len, sizeof c->path - len, "%ccheck=%s", c->id ? '&' : '?',
                   as_guarded ? "guarded" : "1");
    c->is_dry_run = true;
}

static void free_restorer(struct restore_client *c)
{
    if (c->format) c->format->restorer_free(c->restorer);
    c->format = NULL;
}

bool restore_client_finish(struct restore_client *c)
{
    bool ok = !c->format || c->format->restore_end(c->restorer);

    free_restorer(c);
    return ok;
}

void restore_client_close(struct restore_client *c)
{
    free_restorer(c);
    buf_done(&c->batch);
    buf_done(&c->replies);
}

/* ---- files ---- */

struct load { /* of one file, whose records all have one format */
    struct restore_client *client;
    struct backup_reader *reader;
    struct restore_counts *counts;
    bool has_scripts;
};

static bool has_format(struct load *l, const struct backup_row *row)
{
    struct restore_client *c = l->client;
    const struct backup_format *f = l->reader->format;

    if (!c->format && f && f->model == c->model) {
        c->format = f;
        c->sink.seed = tool_random(c->env);
        c->restorer = f->restorer_new(&c->sink);
    }
    return (f && f == c->format) ||
           fail(c,
                "group %lu has a value of type %u, which a keyspace of model %s does not support",
                l->reader->group, row->type, c->model->name);
}

static bool load_row(struct load *l, const struct backup_row *row)
{
    struct restore_client *c = l->client;
    enum backup_item item = l->reader->item;
    bool is_optional = item == BACKUP_ITEM_LIBRARY || item == BACKUP_ITEM_SCRIPT ||
                       item == BACKUP_ITEM_DEFINITION;

    if (!has_format(l, row)) return false;
    if (is_optional && c->has_scripts) return true;
    l->has_scripts |= is_optional;
    /* The refusal of an earlier request must not pass for that of this record. */
    if (is_optional && !sink_flush(&c->sink, NULL)) return false;
    if (c->format->restore(c->restorer, row)) {
        l->counts->keys += item == BACKUP_ITEM_KEY;
        l->counts->libraries += item == BACKUP_ITEM_LIBRARY;
        l->counts->scripts += item == BACKUP_ITEM_SCRIPT;
        l->counts->definitions += item == BACKUP_ITEM_DEFINITION;
        l->counts->offsets += item == BACKUP_ITEM_OFFSET &&
                              restore_sink_has_topic(&c->sink, row->key);
        return true;
    }
    if (!c->sink.is_refused || !is_optional || c->is_dry_run) return false;
    (void)fprintf(stderr, "%s %.*s of keyspace %s is not restored: %s\n",
                  item == BACKUP_ITEM_LIBRARY  ? "library"
                  : item == BACKUP_ITEM_SCRIPT ? "script"
                                               : "definition",
                  STR_ARG(row->key), c->keyspace, c->sink.problem);
    c->sink.is_refused = false;
    c->sink.problem[0] = 0;
    return true;
}

bool restore_client_read(struct restore_client *c, struct backup_reader *reader, bool is_of_scripts,
                         struct restore_counts *counts)
{
    struct load l = {.client = c, .reader = reader, .counts = counts};
    struct backup_row row;
    u64 reported = 0;
    bool ok = true;

    c->sink.stamp = reader->stamp;
    while (ok && backup_reader_next(reader, &row)) {
        ok = load_row(&l, &row);
        if (ok && c->progress && reader->bytes != reported)
            ok = c->progress(c->context, reader->bytes - reported) || fail(c, "stopped");
        reported = reader->bytes;
    }
    counts->shredded += reader->shredded;
    c->has_scripts |= l.has_scripts && is_of_scripts;
    if (reader->problem[0]) ok = fail(c, "%s", reader->problem);
    if (c->format && !c->format->spans_files) ok = ok && restore_client_finish(c);
    if (!ok && !c->sink.problem[0]) fail(c, "a value of the backup is damaged");
    return ok;
}

bool restore_client_load(struct restore_client *c, const char *dir, str file,
                         const struct backup_keys *keys, struct restore_counts *counts)
{
    struct backup_reader reader;
    bool ok = backup_reader_open(&reader, dir, file, keys)
                  ? restore_client_read(c, &reader, str_begins(file, STR("scripts-")), counts)
                  : fail(c, "%s", reader.problem);

    backup_reader_close(&reader);
    return ok;
}
