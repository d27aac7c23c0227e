/* The commands of the whole program: those of keyspaces, of the Redis frontend and of all features. */
#include "feature/features.h"

#include "base/testing/test.h"
#include "frontend/redis/commands/usage.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/extension.h"

static void check_docs(const struct command_table *t)
{
    const struct redis_command *before = NULL;

    for (u32 i = 0; i < t->count; i++) {
        const struct redis_command *row = &t->rows[i];
        if (!row->group || !row->since || !row->complexity || !row->summary)
            fail_msg("no documentation of %s", row->name);
        CHECK(row->run || row->serve || row->flags & CMD_CONTAINER);
        if (strchr(row->name, '|')) continue;
        if (before) CHECK(strcmp(before->name, row->name) < 0); /* sorted, no name twice */
        /* MEMORY has subcommands in both tables. */
        bool is_twin = t == &door_commands && command_find(&kv_commands, str_of(row->name));
        CHECK(is_twin ? row->flags & CMD_CONTAINER : redis_command_find(str_of(row->name)) == row);
        before = row;
    }
}

static u32 count_arguments(const char *text)
{
    static struct usage items[USAGE_MAX];
    u32 top;

    usage_read(text, items, &top);
    return top;
}

/* The number of words that a command has at least is that of the arguments that must be there. */
static void check_arguments(const struct command_table *t)
{
    for (u32 i = 0; i < t->count; i++) {
        const struct redis_command *row = &t->rows[i];
        i32 own = strchr(row->name, '|') ? 2 : 1;
        if (row->flags & CMD_CONTAINER || strcmp(row->name, "quit") == 0 ||
            strcmp(row->name, "command") == 0)
            continue;
        if (!row->args && row->arity != own) fail_msg("%s does not say its arguments", row->name);
        if (row->args && row->arity == own) fail_msg("%s has no arguments", row->name);
        if (row->args) CHECK(count_arguments(row->args) > 0);
    }
}

TEST(features, every_command_and_subcommand_is_documented)
{
    (void)features_register();
    check_docs(&kv_commands);
    check_docs(&door_commands);
}

TEST(features, every_command_says_its_arguments)
{
    (void)features_register();
    check_arguments(&kv_commands);
    check_arguments(&door_commands);
}

static bool is_of_keyspace(const char *container, const char *word)
{
    return redis_command_has(redis_sub(redis_command_find(str_of(container)), str_of(word)),
                             COMMAND_OF_KEYSPACE);
}

TEST(features, a_trait_holds_for_its_command_or_for_all_of_its_container)
{
    (void)features_register();
    CHECK(is_of_keyspace("q.dataset", "create"));
    CHECK(is_of_keyspace("q.link", "hello"));
    CHECK(!is_of_keyspace("q.link", "create"));
    CHECK(!is_of_keyspace("q.origin", "set"));
}

TEST_MAIN(RUN(features, every_command_and_subcommand_is_documented),
          RUN(features, every_command_says_its_arguments),
          RUN(features, a_trait_holds_for_its_command_or_for_all_of_its_container))
