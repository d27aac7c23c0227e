/* Notifications of PostgreSQL become Q.INVALIDATE. While the cluster does not answer, the adapter
 * reads no further notification, so they wait in the server's queue. */
#include "cli/origin/adapter.h"

#include "cli/client/redis.h"

#include <stdio.h>

enum { WAIT_MS = 200, PATIENCE_SLICES = 25 };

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

struct batch {
    const char *prefix;
    struct buf keys; /* len:u32 | key */
};

static void add_key(void *context, str key)
{
    struct batch *b = context;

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

static bool send_batch(struct loader *l, const struct batch *b)
{
    for (struct reader r = reader_of(buf_str(&b->keys)); reader_left(&r);) {
        str key = reader_str(&r, reader_u32(&r));
        if (!loader_put_words(l, WORDS(STR("Q.INVALIDATE"), key), 0)) return false;
    }
    return loader_drain(l);
}

static void listen_again(struct invalidations *i)
{
    warn("notifications are interrupted, and keys may be stale until their ttl",
         str_of(postgres_error(i->pg)));
    while (!atomic_load(i->is_stopping)) {
        if (postgres_listen(i->pg, i->table)) {
            (void)fputs("notifications have resumed\n", stderr);
            return;
        }
        tool_sleep_ms(NULL, WAIT_MS);
    }
}

void invalidations_run(struct invalidations *i)
{
    struct batch b = {.prefix = i->options->prefix};
    const struct loader_target target = target_of(i->options);
    struct loader loader;

    loader_open(&loader, &target);
    loader.take = take_reply;
    loader.patience_max = PATIENCE_SLICES;
    while (!atomic_load(i->is_stopping)) {
        if (!b.keys.len && !postgres_take_changes(i->pg, i->table, WAIT_MS, add_key, &b))
            listen_again(i);
        if (!b.keys.len || send_batch(&loader, &b)) {
            buf_clear(&b.keys);
            continue;
        }
        warn("invalidations wait for the cluster", str_of(loader.problem));
        loader_reset(&loader);
        tool_sleep_ms(NULL, WAIT_MS);
    }
    loader_close(&loader);
    buf_done(&b.keys);
}
