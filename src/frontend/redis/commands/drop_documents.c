/* FT.DROPINDEX DD. Which keys an index has depends on libraries, so no log entry can ask for them.
 * This node searches for them instead, and deletes them by name, until none is left. The index goes
 * last, so the command can be repeated after any failure. */
#include "frontend/redis/commands/indexes.h"

#include "frontend/redis/audit_data.h"
#include "frontend/redis/commands/fence.h"
#include "frontend/redis/commands/search.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/gather.h"
#include "frontend/redis/rights.h"
#include "server/node/node_calls.h"

#define KEYS_AT_ONCE "5000" /* of each partition */

/* The slot's `bytes` have the words of the search, and after them the partitions' replies. */
struct dropping {
    struct core_text name;
    u64 epoch;
    size_t words_len, next_at;
    bool has_found; /* keys, in this round */
};

static void search(struct slot *s);
static void delete_next(struct slot *s);

static void answer_error(struct slot *s, struct buf *error)
{
    redis_slot_answer(s, buf_str(error));
    buf_done(error);
}

static struct rcbuf *entry_of(struct client *c, const str *argv, u32 argc, bool is_write)
{
    struct entry header = {.op = ENTRY_COMMAND, .flags = redis_client_entry_flags(c)};

    return redis_command_entry(c->door, is_write, &header, 0, argv, argc);
}

static void on_deleted(struct slot *s, const struct gateway_reply *reply)
{
    if (s->client->gone || (!reply->moved && (reply->failed || reply->bytes.at[0] == '-'))) {
        redis_slot_answer(s, reply->bytes);
        return;
    }
    s->is_partly_done |= !reply->moved;
    delete_next(s); /* after a split, the next round finds the keys */
}

static void delete_keys(struct slot *s, u64 part, const struct search_results *found)
{
    struct client *c = s->client;
    struct partition *h = parts_way(node_parts(c->door->node), part);
    str *argv = mem_zalloc_array(found->count + 1, sizeof *argv);
    struct buf error = {0};
    struct resp_writer w = {&error, 2};

    argv[0] = STR("UNLINK");
    for (u32 i = 0; i < found->count; i++) argv[1 + i] = found->rows[i]->values[0].bytes;
    struct call call = {.door = c->door,
                        .client = c,
                        .command = redis_command_find(argv[0]),
                        .argv = argv,
                        .argc = found->count + 1};
    if (!h || !h->gateway)
        resp_error(&w, "TRYAGAIN the partitions of the keyspace have changed; repeat the command");
    if (!error.len && redis_policies_check(&call, CALL_GENERATED, &w) == POLICY_RUN &&
        redis_rights_allow(&call, call.command, argv, call.argc, &w) &&
        redis_fence_lets(&call, call.command, argv, STR(""), &w)) {
        redis_audit_data(c, call.command, argv, call.argc);
        s->finish = on_deleted;
        s->req.deadline = 0; /* each step has its own */
        redis_slot_ask(s, h, GATEWAY_WRITE, entry_of(c, argv, call.argc, true));
    } else {
        answer_error(s, &error);
    }
    mem_free(argv);
}

/* False: the share has no keys, and the slot is still open. */
static bool delete_share(struct slot *s, u64 part, str share)
{
    struct dropping *d = s->state;
    struct problem problem = {0};
    struct search_merge m;
    struct buf error = {0};
    str words = str_copy(str_from(buf_bytes(&s->bytes), d->words_len));

    if (search_merge_begin(&m, FT_SEARCH, words, SIZE_MAX / 4, &problem)) {
        if (!search_results_merge(&m.results, share))
            (void)problem_set(&problem, "ERR a partition's reply is malformed");
        bool has_keys = m.results.count > 0;
        d->has_found |= has_keys;
        if (has_keys && !problem.text[0]) delete_keys(s, part, &m.results);
        search_merge_done(&m);
        if (!problem.text[0]) {
            str_free(&words);
            return has_keys;
        }
    }
    str_free(&words);
    resp_error(&(struct resp_writer){&error, 2}, problem.text);
    answer_error(s, &error);
    return true;
}

static void delete_next(struct slot *s)
{
    struct dropping *d = s->state;

    while (d->next_at < s->bytes.len) {
        struct reader r = reader_of(
            str_from(buf_bytes(&s->bytes) + d->next_at, s->bytes.len - d->next_at));
        u64 part = reader_u64(&r);
        str share = reader_str(&r, reader_u32(&r));
        d->next_at = s->bytes.len - reader_left(&r);
        if (delete_share(s, part, share)) return;
    }
    if (d->has_found)
        search(s);
    else
        redis_drop_index(s, core_str(&d->name), d->epoch);
}

/* With many partitions, a round ends early, and the next one goes on. */
static bool take_share(struct gather_result *g, u64 part, str reply)
{
    str whole, share = STR("");

    (void)resp_take_bulk(&reply, &whole, &share);
    buf_append_u64(&g->items, part);
    buf_append_u32(&g->items, (u32)share.len);
    buf_append_str(&g->items, share);
    return g->items.len < g->bytes_max;
}

static void on_found(struct slot *s, const struct gateway_reply *reply)
{
    buf_append_str(&s->bytes, reply->bytes);
    delete_next(s);
}

static void search(struct slot *s)
{
    static const struct gather_rule rule = {"FT.DROPINDEX", GATEWAY_READ, take_share, NULL, NULL};
    struct dropping *d = s->state;
    str *argv;
    u32 argc;

    buf_truncate(&s->bytes, d->words_len);
    d->next_at = d->words_len;
    d->has_found = false;
    bool is_whole = words_decode(buf_str(&s->bytes), &argv, &argc);
    assert(is_whole);
    struct rcbuf *entry = entry_of(s->client, argv, argc,
                                   false); /* the user may read all its keys */
    mem_free(argv);
    s->finish = on_found;
    s->req.deadline = 0;
    s->req.level = (struct level){.kind = LEVEL_LEASE}; /* whatever the connection's is */
    redis_gather(s, &rule, entry);
}

void redis_drop_documents(struct slot *s, const struct core_definition *index)
{
    const str words[] = {STR("FT.SEARCH"), index->text, STR("*"),         STR("NOCONTENT"),
                         STR("LIMIT"),     STR("0"),    STR(KEYS_AT_ONCE)};
    struct dropping *d = redis_slot_state(s, sizeof *d);

    words_encode(words, ARRAY_LEN(words), &s->bytes);
    *d = (struct dropping){.name = index->name, .epoch = index->changed, .words_len = s->bytes.len};
    search(s);
}
