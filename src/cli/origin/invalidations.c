/* Notifications of PostgreSQL become Q.INVALIDATE. The adapter reads them even while the cluster does
 * not answer, because the application shares the server's queue. If the adapter may have missed a change,
 * the adapter invalidates every cached key. */
#include "cli/origin/adapter.h"

#include "cli/client/redis.h"
#include "wire/resp/resp.h"

#include <stdio.h>

#define BACKLOG_BYTES_MAX (64 * MIB)

enum { WAIT_MS = 200, PATIENCE_SLICES = 25, BATCH_KEYS = 4096 };

static struct loader_target target_of(const struct adapter_options *o)
{
    return (struct loader_target){
        .places = o->nodes.at, .place_count = o->nodes.count, .keyspace = str_of(o->keyspace)};
}

/* The prefix alone is no key of the origin. The keyspace may have no origin yet. */
bool invalidations_check(const struct adapter_options *options, char *problem, size_t size)
{
    const struct loader_target target = target_of(options);
    struct cli_redis c = {0};

    cli_redis_open(&c, &target);
    bool ok = cli_redis_ask(&c, MAY_REPEAT, WORDS(STR("Q.INVALIDATE"), str_of(options->prefix))) ||
              (c.reply.len && c.code != RESP_ERROR_NOPERM);
    if (!ok)
        (void)snprintf(problem, size, "%s",
                       c.reply.len ? "this user may not run Q.INVALIDATE on the keys" : c.problem);
    cli_redis_close(&c);
    return ok;
}

static void warn(const char *what, str why)
{
    (void)fprintf(stderr, "%s: %.*s\n", what, STR_ARG(why));
}

struct backlog {
    const char *prefix;
    struct buf keys; /* len:u32 | key */
    bool is_stalled; /* the cluster has not taken the latest batch */
    char cursor[24]; /* of the SCAN that invalidates all keys, or empty */
    bool needs_scan; /* after the current SCAN, which frequent restarts would keep from its end */
    nanos check_at;  /* of the table's fingerprint */
};

static void add_key(void *context, str key)
{
    struct backlog *b = context;

    buf_append_u32(&b->keys, (u32)(strlen(b->prefix) + key.len));
    buf_append_text(&b->keys, b->prefix);
    buf_append_str(&b->keys, key);
}

static enum loader_verdict take_reply(void *context, const struct loader_request *r, str reply)
{
    (void)context, (void)r;
    if (reply.at[0] != '-') return LOADER_DONE;
    if (resp_is_transient(reply, LOADER_RETRIES)) return LOADER_AGAIN;
    warn("an invalidation was refused", resp_line_text(reply));
    return LOADER_DONE;
}

static bool send_batch(struct loader *l, struct backlog *b)
{
    struct reader r = reader_of(buf_str(&b->keys));

    for (u32 count = 0; count < BATCH_KEYS && reader_left(&r); count++) {
        str key = reader_str(&r, reader_u32(&r));
        if (!loader_put_words(l, WORDS(STR("Q.INVALIDATE"), key), 0)) return false;
    }
    if (!loader_drain(l)) return false;
    buf_consume(&b->keys, b->keys.len - reader_left(&r));
    return true;
}

static void add_scanned_keys(struct backlog *b, str reply)
{
    str whole, cursor, key, prefix = str_of(b->prefix);
    i64 count;

    if (!resp_take_number(reply, '*', &count, &reply) || !resp_take_bulk(&reply, &whole, &cursor) ||
        !resp_take_number(reply, '*', &count, &reply))
        return;
    (void)snprintf(b->cursor, sizeof b->cursor, "%.*s", STR_ARG(cursor));
    if (str_equal(cursor, STR("0"))) b->cursor[0] = 0;
    while (resp_take_bulk(&reply, &whole, &key))
        if (str_begins(key, prefix))
            add_key(b, str_from(key.at + prefix.len, key.len - prefix.len));
}

static void scan_next_page(const struct loader_target *target, struct backlog *b)
{
    struct cli_redis c = {0};

    if (!b->cursor[0]) {
        (void)snprintf(b->cursor, sizeof b->cursor, "0");
        b->needs_scan = false;
    }
    cli_redis_open(&c, target);
    if (cli_redis_ask(&c, MAY_REPEAT,
                      WORDS(STR("SCAN"), str_of(b->cursor), STR("COUNT"), STR("4096")))) {
        add_scanned_keys(b, buf_str(&c.reply));
    } else if (c.reply.len && c.code == RESP_ERROR_NOPERM) {
        warn("keys may be stale until their ttl", STR("this user may not run SCAN"));
        b->cursor[0] = 0;
    }
    cli_redis_close(&c);
}

static void invalidate_all(struct backlog *b, const char *why)
{
    if (!b->needs_scan) warn(why, STR("all cached keys will be invalidated"));
    b->needs_scan = true;
}

static void drop_key(void *context, str key)
{
    (void)key;
    invalidate_all(context, "OVERLOADED 64 MiB of invalidations wait");
}

static void check_fingerprint(struct invalidations *i, struct postgres *pg, struct backlog *b)
{
    struct buf now = {0};

    if (tool_now(NULL) < b->check_at) return;
    b->check_at = tool_now(NULL) + NANOS_SEC;
    if (!postgres_fingerprint(pg, i->table, &now)) return;
    if (!str_equal(buf_str(&now), buf_str(&i->fingerprint)))
        invalidate_all(b, "the table was truncated or altered");
    buf_done(&i->fingerprint);
    i->fingerprint = now;
}

/* While the cluster makes progress, a full backlog only delays the reading. False: the connection is lost. */
static bool receive(struct invalidations *i, struct backlog *b)
{
    nanos deadline = tool_now(NULL) + NANOS_SEC;

    if (!b->keys.len) (void)postgres_has_input(i->pg, WAIT_MS);
    do {
        bool is_full = b->keys.len >= BACKLOG_BYTES_MAX;
        if (is_full && !b->is_stalled) break;
        if (!postgres_take_changes(i->pg, i->table, is_full ? drop_key : add_key, b)) {
            warn("notifications are interrupted, and keys may be stale until their ttl",
                 str_of(postgres_error(i->pg)));
            return false;
        }
    } while (tool_now(NULL) < deadline && postgres_has_input(i->pg, b->is_stalled ? WAIT_MS : 0));
    return true;
}

static bool listen_again(struct invalidations *i, struct backlog *b)
{
    if (postgres_listen(i->pg, i->table)) {
        (void)fputs("notifications have resumed\n", stderr);
        if (!i->table->is_pooled) invalidate_all(b, "changes may have been missed");
        return true;
    }
    if (!b->keys.len) tool_sleep_ms(NULL, WAIT_MS);
    return false;
}

struct periodic_task {
    bool (*run)(struct postgres *pg, const struct postgres_table *t);
    nanos interval, due;
    char error[POSTGRES_ERROR_BYTES]; /* of the latest run, so that each error is printed once */
};

static void run_if_due(struct periodic_task *task, struct postgres *pg,
                       const struct postgres_table *t)
{
    if (tool_now(NULL) < task->due) return;
    const char *error = task->run(pg, t) ? "" : postgres_error(pg);
    if (error[0] && strcmp(error, task->error) != 0) warn("keys may be stale", str_of(error));
    (void)snprintf(task->error, sizeof task->error, "%s", error);
    task->due = tool_now(NULL) + task->interval;
}

void invalidations_run(struct invalidations *i)
{
    struct backlog b = {.prefix = i->options->prefix};
    const struct loader_target target = target_of(i->options);
    struct periodic_task tasks[] = {{.run = postgres_complete_triggers, .interval = 5 * NANOS_SEC},
                                    {.run = postgres_relay, .interval = NANOS_SEC / 10}};
    struct postgres *tasks_pg = postgres_new();
    struct loader loader;

    if (i->table->is_pooled)
        warn("other writers' changes leave keys stale until their ttl",
             STR("transaction pooling loses notifications; connect directly, or use session "
                 "pooling"));
    if (i->options->invalidates_at_start) invalidate_all(&b, "changes may have been missed");
    loader_open(&loader, &target);
    loader.take = take_reply;
    loader.patience_max = PATIENCE_SLICES;
    for (bool is_listening = true; !atomic_load(i->is_stopping);) {
        is_listening = is_listening ? receive(i, &b) : listen_again(i, &b);
        for (u32 at = 0; is_listening && at < ARRAY_LEN(tasks); at++)
            run_if_due(&tasks[at], tasks_pg, i->table);
        if (is_listening) check_fingerprint(i, tasks_pg, &b);
        if ((b.needs_scan || b.cursor[0]) && b.keys.len < MIB) scan_next_page(&target, &b);
        b.is_stalled = b.keys.len && !send_batch(&loader, &b);
        if (!b.is_stalled) continue;
        warn("invalidations wait for the cluster", str_of(loader.problem));
        loader_reset(&loader);
        tool_sleep_ms(NULL, WAIT_MS);
    }
    loader_close(&loader);
    postgres_free(tasks_pg);
    buf_done(&b.keys);
}
