/* See feed_sizes.h. */
#include "frontend/redis/commands/feed_sizes.h"

#include "base/options.h"
#include "model/kv/redis/subscription_commands.h"

static u32 position_of_size(const struct call *call) /* 0: there is none */
{
    if (!strcmp(call->command->name, "q.feed|begin")) return call->argc == 3 ? 2 : 0;
    for (u32 at = 4; !strcmp(call->command->name, "q.feed|subscribe") && at + 1 < call->argc;
         at += 2)
        if (str_is_word(call->argv[at], "backlog")) return at + 1;
    return 0;
}

struct rcbuf *redis_keyless_entry(const struct call *call, const struct entry *header)
{
    static const struct option_row size = {.type = OPTION_IS_BYTES, .min = BACKLOG_BYTES_MIN};
    u32 at = position_of_size(call);
    str *argv = at ? mem_copy_of(call->argv, call->argc * sizeof *argv) : NULL;
    struct units_text room;

    if (argv) argv[at] = option_respell_value(&size, argv[at], &room);
    struct rcbuf *entry = redis_command_entry(call->door, call->command->flags & CMD_WRITE, header,
                                              call->client->settings.db, argv ? argv : call->argv,
                                              call->argc);
    mem_free(argv);
    return entry;
}
