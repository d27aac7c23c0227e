/* The FT commands that change the catalogue. Each is answered when every living node has the change.
 * Clients match some of the errors by their whole text, so these have RediSearch's words and no code. */
#include "frontend/redis/commands/indexes.h"

#include "frontend/redis/commands/keyspace_settings.h"
#include "frontend/redis/commands/search.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/object_rights.h"
#include "frontend/redis/rights.h"
#include "model/kv/redis/call.h"

static const char index_exists[] = "Index already exists", alias_exists[] = "Alias already exists";
static const char no_index[] = "Unknown Index name", no_alias[] = "Alias does not exist";

static void refuse(const struct core_reply *reply, const char *exists, const char *absent,
                   struct resp_writer *w)
{
    if (reply->status == CORE_EXISTS || reply->status == CORE_NO_SUCH)
        resp_error(w, reply->status == CORE_EXISTS ? exists : absent);
    else
        resp_errorf(w, "ERR %.*s", STR_ARG(reply->reason));
}

static void refuse_index(const struct core_reply *reply, struct resp_writer *w)
{
    refuse(reply, index_exists, no_index, w);
}

static void refuse_alias(const struct core_reply *reply, struct resp_writer *w)
{
    refuse(reply, alias_exists, no_alias, w);
}

static void propose(struct slot *s, struct core_command cmd)
{
    str owner = principal_name(redis_principal(s->client));

    cmd.op = CORE_DEFINE;
    cmd.keyspace = s->client->keyspace->id;
    cmd.owner = str_from(owner.at, size_min(owner.len, CORE_TEXT_BYTES_MAX));
    redis_change_map(s, &cmd, cmd.kind == CORE_INDEX ? refuse_index : refuse_alias);
}

/* Replies with the error if there is one. */
static void change(struct call *call, const struct problem *error, struct core_command cmd)
{
    if (error->text[0]) {
        resp_error(&call->w, error->text);
        return;
    }
    call->later = true;
    propose(redis_slot_push(call->client, call->request_bytes), cmd);
}

static bool is_new_name(const struct call *call, struct problem *error)
{
    return redis_may_have_indexes(call->client, error) &&
           ((call->argv[1].len && call->argv[1].len <= CORE_TEXT_BYTES_MAX) ||
            problem_set(error, "ERR a name has 1 to %d bytes", CORE_TEXT_BYTES_MAX));
}

static const struct core_definition *named(const struct call *call, u8 kind, str name)
{
    return core_definition_named(routes_map(call->door->routes), call->client->keyspace->id, kind,
                                 name);
}

static void check_definition(str text, struct problem *error)
{
    if (text.len > CORE_DEFINITION_BYTES_MAX) {
        (void)problem_set(error, "ERR a definition has at most %zu bytes",
                          CORE_DEFINITION_BYTES_MAX);
        return;
    }
    search_schema_unref(search_schema_new(text, error));
}

/* ---- The keys behind an index ---- */

static bool all_prefixes(const struct call *call, str definition, index_prefix_fn holds)
{
    struct problem ignored = {0};
    struct search_schema *s = definition.len <= CORE_DEFINITION_BYTES_MAX
                                  ? search_schema_new(definition, &ignored)
                                  : NULL;
    bool all = true;

    for (u32 i = 0; s && all && (!i || i < s->prefix_count); i++)
        all = holds(call, s->prefix_count ? s->prefixes[i] : STR(""));
    search_schema_unref(s);
    return all;
}

bool redis_all_index_prefixes(const struct call *call, str name, index_prefix_fn holds)
{
    struct problem ignored = {0};
    const struct core_definition *index = redis_find_index(call->client, name, no_index, &ignored);

    return !index || all_prefixes(call, index->text, holds);
}

static bool may_read(const struct call *call, str prefix)
{
    return redis_user_has(call, (struct data_need){AUTH_READ, .prefix = prefix});
}

bool redis_may_create_index(const struct call *call)
{
    struct buf text = {0};

    words_encode(call->argv + 2, call->argc - 2, &text);
    bool may = all_prefixes(call, buf_str(&text), may_read);
    buf_done(&text);
    return may;
}

bool redis_may_change_index(const struct call *call)
{
    return redis_all_index_prefixes(call, call->argv[1], may_read);
}

bool redis_may_point_alias(const struct call *call)
{
    return redis_may_change_index(call) && redis_all_index_prefixes(call, call->argv[2], may_read);
}

/* ---- Indexes ---- */

void door_ft_create(struct call *call)
{
    struct problem error = {0};
    struct buf text = {0};

    words_encode(call->argv + 2, call->argc - 2, &text);
    if (call->client->settings.db) (void)problem_set(&error, "ERR Cannot create index on db != 0");
    if (is_new_name(call, &error) && named(call, CORE_INDEX_ALIAS, call->argv[1]))
        (void)problem_set(&error, "ERR an alias has this name");
    check_definition(buf_str(&text), &error);
    change(call, &error,
           (struct core_command){.kind = CORE_INDEX, .name = call->argv[1], .key = buf_str(&text)});
    buf_done(&text);
}

void door_ft_alter(struct call *call)
{
    struct problem error = {0};
    struct search_words w = {call->argv + 2, call->argv + call->argc, &error};
    const struct core_definition *index = redis_find_index(call->client, call->argv[1],
                                                           "Unknown index name", &error);
    struct core_command cmd = {.kind = CORE_INDEX};
    struct buf text = {0};

    (void)words_take(&w, "skipinitialscan");
    if (!words_take(&w, "schema") || !words_take(&w, "add"))
        (void)problem_set(&error, "ERR syntax error: FT.ALTER index SCHEMA ADD field type ...");
    if (index) {
        buf_append_str(&text, index->text);
        words_encode(w.at, (size_t)(w.end - w.at), &text);
        cmd.name = core_str(&index->name);
        cmd.key = buf_str(&text);
        cmd.epoch = index->changed;
        check_definition(cmd.key, &error);
    }
    change(call, &error, cmd);
    buf_done(&text);
}

void redis_drop_index(struct slot *s, str name, u64 epoch)
{
    propose(s, (struct core_command){
                   .kind = CORE_INDEX, .flags = CORE_UNDEFINE, .name = name, .epoch = epoch});
}

void door_ft_dropindex(struct call *call)
{
    struct problem error = {0};
    const struct core_definition *index = redis_find_index(call->client, call->argv[1], no_index,
                                                           &error);
    bool drops_documents = call->argc == 3 && str_is_word(call->argv[2], "dd");

    /* redis-py sends an empty word in place of DD. */
    if (call->argc > 3 || (call->argc == 3 && !drops_documents && call->argv[2].len))
        (void)problem_set(&error, "ERR syntax error: FT.DROPINDEX index [DD]");
    if (!index || error.text[0]) {
        resp_error(&call->w, error.text);
        return;
    }
    call->later = true;
    struct slot *s = redis_slot_push(call->client, call->request_bytes);
    if (drops_documents)
        redis_drop_documents(s, index);
    else
        redis_drop_index(s, core_str(&index->name), index->changed);
}

static void drop_all(struct slot *s)
{
    struct core_command cmd = {.op = CORE_DEFINE,
                               .flags = CORE_UNDEFINE,
                               .keyspace = s->client->keyspace->id,
                               .kind = CORE_INDEX};

    redis_change_map(s, &cmd, refuse_index);
}

void redis_drop_indexes_after_flush(const struct call *call)
{
    struct client *c = call->client;
    const struct core *map = routes_map(call->door->routes);
    bool flushes = call->command->run == cmd_flushall ||
                   (call->command->run == cmd_flushdb && !c->settings.db);

    if (c->job) return; /* a cache that empties itself keeps its indexes */
    if (!flushes || !map || !c->queue.count ||
        !core_has_definition(map, c->keyspace->id, CORE_INDEX))
        return;
    struct slot *s = CONTAINER_OF(c->queue.slots.prev, struct slot, link);
    if (s->ready || s->call.command != call->command) return; /* it was refused */
    s->after_ok = drop_all;
    redis_slot_hold(s);
}

void door_ft_list(struct call *call)
{
    const struct core *map = routes_map(call->door->routes);
    u32 count = 0, indexes = 0;
    const struct core_definition *const *all =
        map ? core_definitions(map, call->client->keyspace->id, &count) : NULL;

    for (u32 i = 0; i < count; i++) indexes += all[i]->kind == CORE_INDEX;
    resp_set(&call->w, indexes);
    for (u32 i = 0; i < count; i++)
        if (all[i]->kind == CORE_INDEX) resp_bulk(&call->w, core_str(&all[i]->name));
}

/* ---- Aliases ---- */

static void set_alias(struct call *call, bool replaces)
{
    struct problem error = {0};
    struct core_command cmd = {
        .kind = CORE_INDEX_ALIAS, .name = call->argv[1], .key = call->argv[2]};

    if (is_new_name(call, &error)) {
        const struct core_definition *old = named(call, CORE_INDEX_ALIAS, cmd.name);
        if (!named(call, CORE_INDEX, cmd.key))
            (void)problem_set(&error, "Unknown index name (or name is an alias itself)");
        if (named(call, CORE_INDEX, cmd.name))
            (void)problem_set(&error, "ERR an index has this name");
        cmd.epoch = old && replaces ? old->changed : 0;
    }
    change(call, &error, cmd);
}

void door_ft_aliasadd(struct call *call) { set_alias(call, false); }

void door_ft_aliasupdate(struct call *call) { set_alias(call, true); }

static bool is_alias_of(const struct core_definition *d, const struct core_definition *index)
{
    return d->kind == CORE_INDEX_ALIAS && str_equal(d->text, core_str(&index->name));
}

void door_ft_aliaslist(struct call *call)
{
    struct problem error = {0};
    const struct core_definition *index = redis_find_index(call->client, call->argv[1], no_index,
                                                           &error);
    u32 count, aliases = 0;

    if (!index) {
        resp_error(&call->w, error.text);
        return;
    }
    const struct core_definition *const *all = core_definitions(routes_map(call->door->routes),
                                                                call->client->keyspace->id, &count);
    for (u32 i = 0; i < count; i++) aliases += is_alias_of(all[i], index);
    resp_set(&call->w, aliases);
    for (u32 i = 0; i < count; i++)
        if (is_alias_of(all[i], index)) resp_bulk(&call->w, core_str(&all[i]->name));
}

void door_ft_aliasdel(struct call *call)
{
    struct problem error = {0};
    const struct core_definition *alias = redis_may_have_indexes(call->client, &error)
                                              ? named(call, CORE_INDEX_ALIAS, call->argv[1])
                                              : NULL;

    if (!alias) (void)problem_set(&error, "%s", no_alias);
    change(call, &error,
           (struct core_command){.kind = CORE_INDEX_ALIAS,
                                 .flags = CORE_UNDEFINE,
                                 .name = call->argv[1],
                                 .epoch = alias ? alias->changed : 0});
}
