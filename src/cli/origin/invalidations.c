/* Notifications of PostgreSQL become Q.INVALIDATE. While the cluster does not answer, the adapter
 * reads no further notification, so they wait in the server's queue. */
#include "cli/origin/adapter.h"

#include <poll.h>
#include <stdio.h>

enum { WAIT_MS = 200, PATIENCE_SLICES = 25 };

static void open_loader(struct loader *l, const struct adapter_options *options)
{
    loader_open_node(l, options->nodes, str_of(options->keyspace));
    memcpy(l->places, options->nodes, sizeof l->places);
    l->place_count = options->node_count;
}

/* The prefix alone is no key of the origin. The keyspace may have no origin yet. */
bool invalidations_check(const struct adapter_options *options, char *problem, size_t size)
{
    struct buf command = {0}, reply = {0};
    struct loader loader;

    open_loader(&loader, options);
    loader_words(&command, (str[]){STR("Q.INVALIDATE"), str_of(options->prefix)}, 2);
    bool is_answered = loader_ask(&loader, &command, &reply);
    if (!is_answered) (void)snprintf(problem, size, "%s", loader.problem);
    bool is_refused = is_answered && str_begins(buf_str(&reply), STR("-NOPERM"));
    if (is_refused) (void)snprintf(problem, size, "this user may not run Q.INVALIDATE on the keys");
    loader_close(&loader);
    buf_done(&command);
    buf_done(&reply);
    return is_answered && !is_refused;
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
    warn("an invalidation was refused", str_from(reply.at + 1, reply.len - 1));
    return LOADER_DONE;
}

static void open_for_batches(struct loader *l, const struct adapter_options *options)
{
    open_loader(l, options);
    l->take = take_reply;
    l->patience_max = PATIENCE_SLICES;
}

static bool send_batch(struct loader *l, const struct batch *b)
{
    struct buf command = {0};
    bool ok = true;

    for (struct reader r = reader_of(buf_str(&b->keys)); ok && reader_left(&r);) {
        buf_clear(&command);
        loader_words(&command, (str[]){STR("Q.INVALIDATE"), reader_str(&r, reader_u32(&r))}, 2);
        ok = loader_put(l, &command);
    }
    buf_done(&command);
    return ok && loader_drain(l);
}

static void listen_again(struct invalidations *i)
{
    warn("notifications are interrupted, and keys may be stale until their ttl",
         str_of(postgres_error(i->pg)));
    while (!atomic_load(&i->is_stopping)) {
        if (postgres_listen(i->pg, i->table)) {
            (void)fputs("notifications have resumed\n", stderr);
            return;
        }
        (void)poll(NULL, 0, WAIT_MS);
    }
}

void invalidations_run(struct invalidations *i)
{
    struct batch b = {.prefix = i->options->prefix};
    struct loader loader;

    open_for_batches(&loader, i->options);
    while (!atomic_load(&i->is_stopping)) {
        if (!b.keys.len && !postgres_take_changes(i->pg, i->table, WAIT_MS, add_key, &b))
            listen_again(i);
        if (!b.keys.len || send_batch(&loader, &b)) {
            buf_clear(&b.keys);
            continue;
        }
        warn("invalidations wait for the cluster", str_of(loader.problem));
        loader_close(&loader);
        (void)poll(NULL, 0, WAIT_MS);
        open_for_batches(&loader, i->options);
    }
    loader_close(&loader);
    buf_done(&b.keys);
}
