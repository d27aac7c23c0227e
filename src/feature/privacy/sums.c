/* Q.SUM ADD. Only the node knows who sends a share, so the node rewrites the command for the log. The
 * other subcommands run in the partition as they are: model/kv/redis/rounds.c. */
#include "feature/privacy/privacy.h"

#include "feature/catalogue/request.h"
#include "feature/privacy/feature.h"
#include "frontend/redis/commands/fence.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/rights.h"
#include "frontend/redis/together.h"
#include "model/consumer/commands.h"
#include "server/cluster/backup_schedule.h"

#define MEMORY_PART       8
#define PRIVATE_BYTES_MAX ((u64)1024 * MIB) /* a release adds up that much in one entry */

u64 redis_private_bytes_max(const struct redis_door *d)
{
    return u64_min(d->config->memory_bytes / MEMORY_PART, PRIVATE_BYTES_MAX);
}

static bool take_options(const str *args, u32 count, str *tag, str *id)
{
    for (u32 at = 0; at < count; at += 2) {
        str *to = str_is_word(args[at], "tag") ? tag : str_is_word(args[at], "id") ? id : NULL;
        if (!to || to->len || at + 1 == count || !args[at + 1].len) return false;
        *to = args[at + 1];
    }
    return true;
}

static bool is_archived(const struct call *call)
{
    const struct map *known = call->door->routes->map;
    const struct core *map = known ? map_newest(known) : NULL;
    const struct core_keyspace *k = map ? core_keyspace(map, call->client->keyspace->id) : NULL;

    return k && schedule_any_archives(map, k);
}

/* `args` are the round, the share and the options. */
static void add_share(struct call *call, str contributor, const str *args, u32 count)
{
    struct client *c = call->client;
    str tag = STR(""), id = STR("");

    if (!catalogue_check_keyspace(call, "a round needs")) return;
    if (is_archived(call)) {
        resp_error(&call->w,
                   "ERR an archive would keep the share: use a keyspace other than default, "
                   "and exclude it from each schedule with archive=on");
        return;
    }
    if (!take_options(args + 2, count - 2, &tag, &id)) {
        resp_error(&call->w, "ERR syntax error");
        return;
    }
    const str argv[] = {
        STR("Q.SUM"), STR("STORE"), args[0], contributor,
        args[1],      tag,          id,      NUMBER_STR(redis_private_bytes_max(call->door))};
    const struct redis_command *store = command_of(&kv_commands, argv, ARRAY_LEN(argv));
    const struct entry header = {.op = ENTRY_COMMAND, .flags = redis_client_entry_flags(c)};
    struct call inner = *call;
    if (!redis_fence_lets(call, store, argv, STR(""), &call->w)) return;
    inner.argv = argv;
    inner.argc = ARRAY_LEN(argv);
    call->later = true;
    redis_submit_inner(&inner, store, 0, &header);
}

void door_q_sum_add(struct call *call)
{
    str user = principal_name(redis_principal(call->client));

    add_share(call, user.len ? user : STR("default"), call->argv + 2, call->argc - 2);
}

/* DEBUG SUM-ADD contributor round share ...: Q.SUM ADD for a contributor who is no user. */
void privacy_debug_sum_add(struct call *call)
{
    if (call->in_exec)
        resp_error(&call->w, "ERR this command is not allowed inside a transaction");
    else if (!redis_has_level(call->client, 3))
        resp_error(&call->w, "ERR a round needs level 3");
    else
        add_share(call, call->argv[2], call->argv + 3, call->argc - 3);
}
