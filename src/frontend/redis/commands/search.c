/* See search.h. The slot's `bytes` have the request's words, and the gather's items are the replies
 * of the partitions, each a bulk string. */
#include "frontend/redis/commands/search.h"

#include "frontend/redis/dispatch.h"
#include "frontend/redis/gather.h"
#include "frontend/redis/place.h"
#include "frontend/redis/rights.h"
#include "frontend/redis/together.h"
#include "model/kv/redis/call.h"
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

size_t redis_search_bytes_max(const struct client *c)
{
    return 2 * (c->door->config->value_bytes_max + MIB);
}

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

/* command:u8 | words */
static void keep_request(struct gather_result *g)
{
    if (g->request.len) return;
    const struct search_slot *query = g->slot->state;
    buf_append_u8(&g->request, (u8)query->command);
    buf_append(&g->request, buf_bytes(&g->slot->bytes) + query->words_at,
               g->slot->bytes.len - query->words_at);
}

static bool merge_items(struct search_merge *m, struct gather_result *g, struct problem *error)
{
    keep_request(g);
    struct reader request = reader_of(buf_str(&g->request));
    enum search_command command = reader_u8(&request);
    str words = reader_str(&request, reader_left(&request));
    str items = buf_str(&g->items), whole, share;

    if (!search_merge_begin(m, command, words, g->bytes_max, error)) return false;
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
    keep_request(g);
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

/* ---- A page, which one partition answers ---- */

static void put_page(struct slot *s, str reply, struct resp_writer *w)
{
    struct gather_result g = {.slot = s, .bytes_max = redis_search_bytes_max(s->client)};
    struct buf result = {0};
    str whole, page, share, cursor;

    if (!resp_take_bulk(&reply, &whole, &page) || !search_page_split(page, &share, &cursor))
        share = cursor = STR(""); /* the merge reports the malformed share */
    resp_bulk(&(struct resp_writer){&g.items, 2}, share);
    give_result(&g, &(struct resp_writer){&result, w->proto});
    if (!str_begins(buf_str(&result), STR("-"))) {
        resp_array(w, 2);
        resp_bulk(w, cursor);
    }
    buf_append_str(w->out, buf_str(&result));
    buf_done(&result);
    buf_done(&g.items);
    buf_done(&g.request);
}

static void finish_page(struct slot *s, const struct gateway_reply *reply)
{
    struct buf out = {0};
    struct resp_writer w = {&out, s->client->settings.proto};

    if (reply->moved)
        resp_error(&w, "TRYAGAIN the partition of this cursor was split or merged");
    else if (reply->failed || str_begins(reply->bytes, STR("-")))
        buf_append_str(&out, reply->bytes);
    else
        put_page(s, reply->bytes, &w);
    redis_slot_answer(s, buf_str(&out));
    buf_done(&out);
}

/* NULL sets the error. */
static struct partition *partition_at(struct client *c, const struct search_cursor *at,
                                      struct problem *error)
{
    struct routes *r = c->door->routes;
    struct partition *h = NULL;
    u64 part;

    if (!routes_count(r, c->keyspace))
        h = NULL;
    else if (at->kind == CURSOR_FIRST)
        h = routes_at(r, c->keyspace, 0, &part);
    else if (at->kind == CURSOR_KEY || c->keyspace->is_range)
        h = routes_find(r, c->keyspace, at->key, &part);
    else
        h = routes_at(r, c->keyspace,
                      routes_place_of_slot(r, c->keyspace, (u16)(at->position >> 48)), &part);
    if (!h) (void)problem_set(error, "%s", redis_absent_text);
    return h;
}

/* *out stays NULL if the request is for all partitions. False sets the error. */
static bool find_page(const struct call *call, struct partition **out, struct problem *error)
{
    struct search_words w = {call->argv + u64_min(call->argc, 3), call->argv + call->argc, error};
    struct search_cursor cursor;

    if (!search_cursor_take(&w, &cursor)) return false;
    if (cursor.kind && !redis_has_level(call->client, 4))
        return problem_set(
            error, "ERR the option SCAN needs level 4, and the cluster is at a lower format level");
    if (!search_cursor_is_page(&cursor)) return true;
    *out = partition_at(call->client, &cursor, error);
    return *out != NULL;
}

/* ---- Asking ---- */

static const struct gather_rule rule = {"the query", GATEWAY_READ, take_share, give_result, NULL};

static const struct core_definition *index_of(const struct call *call, struct problem *error)
{
    bool is_info = kv_search_command_of(call->command) == FT_INFO;

    return redis_find_index(call->client, call->argv[1], is_info ? "Unknown index name" : NULL,
                            error);
}

/* Returns the entry for the partitions. */
static struct rcbuf *prepare_slot(struct slot *s, const struct call *call,
                                  const struct entry *header, const struct core_definition *index)
{
    str *argv = mem_copy_of(call->argv, call->argc * sizeof *argv);
    struct buf words = {0};

    argv[1] = index->text;
    struct rcbuf *entry = redis_command_entry(call->door, false, header, 0, argv, call->argc);
    *(struct search_slot *)s->state = (struct search_slot){kv_search_command_of(call->command),
                                                           s->bytes.len};
    argv[0] = core_str(&index->name);
    words_encode(argv, call->argc, &words);
    buf_append_str(&s->bytes, buf_str(&words));
    buf_done(&words);
    mem_free(argv);
    return redis_rights_carry(call->client, call->command, entry);
}

/* The user's rules may have changed while the slot waited. */
static bool is_still_allowed(struct call *call, struct problem *error)
{
    struct buf refusal = {0};
    bool is_allowed = redis_rights_allow(call, call->command, call->argv, call->argc,
                                         &(struct resp_writer){&refusal, 2});

    buf_done(&refusal);
    return is_allowed || problem_set(error, "NOPERM the rules of this user have changed");
}

bool redis_search_continue(struct slot *s, const str *argv, u32 argc, struct problem *error)
{
    struct client *c = s->client;
    struct call call = {.door = c->door,
                        .client = c,
                        .command = command_of(&kv_commands, argv, argc),
                        .argv = argv,
                        .argc = argc};
    const struct entry header = {.op = ENTRY_COMMAND, .flags = redis_client_entry_flags(c)};
    const struct core_definition *index = index_of(&call, error);
    struct partition *only = NULL;

    if (!index || !is_still_allowed(&call, error) || !find_page(&call, &only, error)) return false;
    if (only) return problem_set(error, "ERR a cursor is not allowed inside a transaction");
    redis_gather_step(s, &rule, prepare_slot(s, &call, &header, index));
    return true;
}

void redis_search_submit(const struct call *call, const struct entry *header)
{
    struct client *c = call->client;
    struct problem error = {0};
    const struct core_definition *index = index_of(call, &error);
    struct partition *only = NULL;

    if (!index || !find_page(call, &only, &error)) {
        struct resp_writer w = redis_reply_begin(c);
        resp_error(&w, error.text);
        redis_reply_end(c, &w, call->request_bytes);
        redis_calls_reject(c->door, call->command);
        return;
    }
    struct slot *s = redis_slot_push(c, call->request_bytes);
    redis_slot_state(s, sizeof(struct search_slot));
    struct rcbuf *entry = prepare_slot(s, call, header, index);
    if (!only) {
        redis_gather(s, &rule, entry);
        return;
    }
    s->finish = finish_page;
    redis_slot_hold(s);
    redis_slot_ask(s, only, GATEWAY_READ, redis_entry_for(c->door, rcbuf_str(entry), only->id));
    rcbuf_unref(entry);
}
