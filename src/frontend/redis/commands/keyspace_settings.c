/* See keyspace_settings.h. */
#include "frontend/redis/commands/keyspace_settings.h"

#include "model/kv/redis/outcome.h"
#include "replica/machine/cache.h"
#include "replica/machine/notices.h"
#include "frontend/redis/dispatch.h"

#define SINCE_LEVEL 2

struct keyspace_change {
    struct wish wish;
    struct list link; /* in the door's */
    struct redis_door *door;
    u64 client; /* whose queue waits for it */
    redis_refusal_fn refuse;
};

/* ---- what there is ---- */

str redis_keyspace_setting(const struct call *call, enum core_keyspace_setting s, u8 *out,
                           size_t size)
{
    const struct core *map = routes_map(call->door->routes);
    const struct core_keyspace *k = map && core_cluster(map)
                                        ? core_keyspace(map, call->client->keyspace->id)
                                        : NULL;
    u64 normal[CORE_KEYSPACE_SETTINGS];
    struct buf text = {0};

    core_keyspace_settings_default(normal);
    core_keyspace_setting_print(s, k ? k->settings[s] : normal[s], &text);
    size_t len = size_min(text.len, size);
    mem_copy(out, buf_bytes(&text), len);
    buf_done(&text);
    return str_from(out, len);
}

static bool fits(enum core_keyspace_setting s, str value, const char **wanted)
{
    i64 number;
    u64 flags;

    if (s == CORE_NOTIFY) {
        *wanted = "Invalid event class character. Use '" NOTICE_LETTERS "'.";
        return notice_flags_parse(value, &flags);
    }
    if (s == CORE_STREAM_NODE_ENTRIES) {
        *wanted = "argument must be between 0 and 9223372036854775807 inclusive";
        return str_to_i64(value, &number) && number >= 0;
    }
    if (s == CORE_MAXMEMORY || s == CORE_STREAM_NODE_BYTES) {
        *wanted = "argument must be a memory value";
        return str_to_bytes(value, &number);
    }
    if (s == CORE_SAMPLES) {
        *wanted = "argument must be between 1 and 64 inclusive";
        return str_to_i64(value, &number) && number >= 1 && number <= 64;
    }
    *wanted = "argument(s) must be one of the following: volatile-lru, volatile-lfu, "
              "volatile-random, volatile-ttl, allkeys-lru, allkeys-lfu, allkeys-random, noeviction";
    for (u32 i = 0; cache_policy_words[i]; i++)
        if (str_is_word(value, cache_policy_words[i])) return true;
    return false;
}

bool redis_keyspace_setting_check(struct call *call, const char *name, enum core_keyspace_setting s,
                                  str value)
{
    const struct core *map = routes_map(call->door->routes);
    const char *problem;

    if (fits(s, value, &problem)) {
        if (routes_map_is_awaited(call->door->routes))
            problem = "this node has no cluster map yet; nothing was done, try again";
        else if (!map || !core_cluster(map))
            problem = "this cluster has fixed members and no keyspace settings";
        else if (core_cluster(map)->version < SINCE_LEVEL)
            problem = "the cluster is at format level 1; upgrade all nodes, then run `quorate "
                      "version raise`";
        else if (call->in_exec)
            problem = "not allowed inside a transaction";
        else
            return true;
    }
    resp_errorf(&call->w, "ERR CONFIG SET failed (possibly related to argument '%s') - %s", name,
                problem);
    return false;
}

str redis_keyspace_setting_value(enum core_keyspace_setting s, str value)
{
    for (u32 i = 0; s == CORE_POLICY && cache_policy_words[i]; i++)
        if (str_is_word(value, cache_policy_words[i])) return str_of(cache_policy_words[i]);
    return value;
}

/* ---- a change ---- */

static void on_done(struct wish *w, const struct wish_answer *a)
{
    struct keyspace_change *k = CONTAINER_OF(w, struct keyspace_change, wish);
    struct buf text = {0};

    if (a->reply && a->reply->status == CORE_OK)
        buf_append_text(&text, "+OK\r\n");
    else if (a->reply)
        k->refuse(a->reply, &(struct resp_writer){&text, 2});
    else
        redis_put_outcome(a->failed, &text);
    redis_client_answer(k->door, k->client, buf_str(&text));
    list_remove(&k->link);
    mem_free(k);
    buf_done(&text);
}

void redis_change_map(struct slot *s, const struct core_command *cmd, redis_refusal_fn refuse)
{
    struct redis_door *d = s->client->door;
    struct keyspace_change *k = mem_zalloc(sizeof *k);

    k->door = d;
    k->client = s->client->id;
    k->refuse = refuse;
    k->wish.done = on_done;
    list_push(&d->keyspace_changes, &k->link);
    redis_slot_decide(s);
    wish_begin(&d->wishes, &k->wish, node_cluster(d->node), cmd);
}

static void refuse_settings(const struct core_reply *reply, struct resp_writer *w)
{
    resp_errorf(w, "ERR CONFIG SET failed - %.*s", STR_ARG(reply->reason));
}

void redis_keyspace_settings_change(struct call *call, const struct core_setting_row *rows,
                                    u32 count)
{
    struct core_command cmd = {
        .op = CORE_KS_SET, .keyspace = call->client->keyspace->id, .row_count = count};

    assert(count <= KEYSPACE_SETTINGS_MAX);
    for (u32 i = 0; i < count; i++) cmd.rows[i] = rows[i];
    call->later = true;
    redis_change_map(redis_slot_push(call->client, call->request_bytes), &cmd, refuse_settings);
}

void redis_keyspace_changes_drop(struct redis_door *d)
{
    struct list *at;

    while ((at = list_first(&d->keyspace_changes))) {
        struct keyspace_change *k = CONTAINER_OF(at, struct keyspace_change, link);
        wish_drop(&k->wish);
        list_remove(at);
        mem_free(k);
    }
}
