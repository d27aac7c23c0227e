/* See search.h. The slot's `bytes` have the request's words, and the gather's items are the replies
 * of the partitions, each a bulk string. */
#include "frontend/redis/commands/search.h"

#include "frontend/redis/dispatch.h"
#include "frontend/redis/gather.h"
#include "frontend/redis/place.h"
#include "frontend/redis/rights.h"
#include "model/kv/redis/search.h"

bool redis_may_have_indexes(const struct client *c, struct problem *error)
{
    const struct core *map = routes_map(c->door->routes);
    const struct keyspace_routes *k = c->keyspace;

    if (!map || !core_cluster(map))
        return problem_set(error, "%s",
                           routes_map_is_awaited(c->door->routes)
                               ? redis_absent_text
                               : "ERR this cluster has fixed members and no indexes");
    return !(k->merges_writes || k->single_key || k->is_mvcc) ||
           problem_set(error, "ERR an index needs a linearizable Redis keyspace with leader=yes");
}

const struct core_definition *redis_find_index(const struct client *c, str name, const char *absent,
                                               struct problem *error)
{
    if (!redis_may_have_indexes(c, error)) return NULL;
    const struct core_definition *d = core_index_named(routes_map(c->door->routes), c->keyspace->id,
                                                       name);
    if (!d && absent) (void)problem_set(error, "%s", absent);
    if (!d && !absent) (void)problem_set(error, "ERR %.*s: no such index", SHOWN(name));
    return d;
}

/* ---- Merging ---- */

bool search_merge_begin(struct search_merge *m, enum search_command command, str words,
                        size_t bytes_max, struct problem *error)
{
    u32 count;
    bool is_whole = words_decode(words, &m->words, &count);

    assert(is_whole && count >= 2);
    struct search_schema *schema = search_schema_new(m->words[1], error);
    bool is_good = schema && search_request_parse(&m->request, command, schema, m->words + 2,
                                                  count - 2, error);
    if (is_good) search_results_init(&m->results, &m->request, bytes_max);
    if (!is_good && schema) search_request_done(&m->request);
    if (!is_good) mem_free(m->words);
    search_schema_unref(schema);
    return is_good;
}

void search_merge_done(struct search_merge *m)
{
    search_results_done(&m->results);
    search_request_done(&m->request);
    mem_free(m->words);
}

static bool merge_items(struct search_merge *m, const struct gather_result *g,
                        struct problem *error)
{
    const enum search_command *command = g->slot->state;
    str items = buf_str(&g->items), whole, share;

    if (!search_merge_begin(m, *command, buf_str(&g->slot->bytes), g->bytes_max, error))
        return false;
    m->results.is_too_big = g->too_big;
    while (items.len) {
        if (resp_take_bulk(&items, &whole, &share) && search_results_merge(&m->results, share))
            continue;
        search_merge_done(m);
        (void)problem_set(error,
                          "ERR a partition has answered in a form that this node cannot read");
        return false;
    }
    return true;
}

static void leave_as_it_is(void *context) { (void)context; }

/* Shares merge into a share, so the number of partitions does not decide how much is held. */
static bool take_share(struct gather_result *g, u64 part, str reply)
{
    struct problem error = {0};
    struct search_merge m;
    struct buf share = {0};

    (void)part;
    buf_append_str(&g->items, reply);
    if (g->items.len <= 2 * g->bytes_max) return true;
    if (!merge_items(&m, g, &error)) return false; /* the reply will say why */
    search_results_encode(&m.results, leave_as_it_is, NULL, &share);
    g->too_big = m.results.is_too_big;
    search_merge_done(&m);
    buf_clear(&g->items);
    if (!g->too_big) resp_bulk(&(struct resp_writer){&g->items, 2}, buf_str(&share));
    buf_done(&share);
    return !g->too_big;
}

static void give_result(struct gather_result *g, struct resp_writer *w)
{
    struct problem error = {0};
    struct search_merge m;

    if (!merge_items(&m, g, &error)) {
        resp_error(w, error.text);
        return;
    }
    search_results_finish(&m.results);
    search_reply(&m.results, m.words[0], w);
    search_merge_done(&m);
}

/* ---- Asking ---- */

void redis_search_submit(const struct call *call, const struct entry *header)
{
    static const struct gather_rule rule = {"the query", GATEWAY_READ, take_share, give_result,
                                            NULL};
    struct client *c = call->client;
    enum search_command command = kv_search_command_of(call->command);
    struct problem error = {0};
    const struct core_definition *index = redis_find_index(
        c, call->argv[1], command == FT_INFO ? "Unknown index name" : NULL, &error);

    if (!index) {
        struct resp_writer w = redis_reply_begin(c);
        resp_error(&w, error.text);
        redis_reply_end(c, &w, call->request_bytes);
        redis_calls_reject(c->door, call->command);
        return;
    }
    str *argv = mem_copy_of(call->argv, call->argc * sizeof *argv), name = core_str(&index->name);
    argv[1] = index->text;
    struct rcbuf *entry = redis_command_entry(call->door, false, header, 0, argv, call->argc);
    struct slot *s = redis_slot_push(c, call->request_bytes);
    *(enum search_command *)redis_slot_state(s, sizeof command) = command;
    words_encode(&name, 1, &s->bytes);
    words_encode(argv + 1, call->argc - 1, &s->bytes);
    mem_free(argv);
    redis_gather(s, &rule, redis_rights_carry(c, call->command, entry));
}
