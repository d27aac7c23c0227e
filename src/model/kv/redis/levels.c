#include "model/kv/redis/levels.h"

#include <string.h>

/* Writes of level 1. An older program does nothing for another one in its log, and differs from then on. */
static const char *const first_writes[] = {
    "append",  "copy",   "decr",    "decrby",   "del",       "expire", "expireat",    "flushall",
    "flushdb", "getdel", "getex",   "getset",   "incr",      "incrby", "incrbyfloat", "move",
    "mset",    "msetnx", "persist", "pexpire",  "pexpireat", "psetex", "rename",      "renamenx",
    "set",     "setex",  "setnx",   "setrange", "swapdb",    "unlink",
};

static u32 level_of(const struct redis_command *cmd)
{
    if (cmd->level) return cmd->level;
    if (!strcmp(cmd->name, "client|tracking")) return 2; /* leaders of level 1 tell nobody what changed */
    if (!strcmp(cmd->name, "fence")) return 2; /* it decides whether writes of its EXEC are done */
    if (!(cmd->flags & CMD_WRITE) || !strncmp(cmd->name, "q.session|", 10)) return 1;
    for (u32 i = 0; i < ARRAY_LEN(first_writes); i++)
        if (!strcmp(cmd->name, first_writes[i])) return 1;
    return 2;
}

/* ---- Options of level 3 ---- */

/* An option of level 3 in a call. A key or value that reads like one must not count: such calls
 * work at every level. */
struct extension {
    const char *command;
    const char *options; /* lower case, parted by spaces */
    u32 first;           /* the argument at which the command's options begin */
    const char *older;   /* its other options, each with one `=` for each value behind it */
    /* In place of the three above, for another grammar. Returns the option's index, or 0. */
    u32 (*find)(const str *argv, u32 argc);
};

/* Whether the list has this word, and how many values follow it. */
static bool find_word(const char *list, str word, u32 *values)
{
    while (list && *list) {
        size_t len = strcspn(list, "= "), marks = strspn(list + len, "=");
        if (str_equal_word(word, str_from(list, len))) {
            *values = (u32)marks;
            return true;
        }
        list += len + marks;
        list += *list == ' ';
    }
    return false;
}

/* The options end at the first word that is none. */
static u32 find_option(const struct extension *x, const str *argv, u32 argc)
{
    for (u32 at = x->first, values; at < argc; at += 1 + values) {
        if (find_word(x->options, argv[at], &values)) return at;
        if (!find_word(x->older, argv[at], &values)) break;
    }
    return 0;
}

static u32 find_bit_operation(const str *argv, u32 argc)
{
    u32 values;

    (void)argc;
    return find_word("diff diff1 andor one", argv[1], &values);
}

/* Behind the keys of ZUNION and its kin, only AGGREGATE can have this word. */
static u32 find_aggregate_count(const str *argv, u32 argc)
{
    struct key_walk keys = command_keys(command_find(&kv_commands, argv[0]), argv, argc);
    u32 last = 0;

    for (u32 at; command_next_key(&keys, &at);) last = at;
    for (u32 at = last + 1; !keys.bad && at < argc; at++)
        if (str_is_word(argv[at], "count")) return at;
    return 0;
}

#define GEO_OPTIONS                                                                                \
    "frommember= fromlonlat== byradius== bybox=== count= any asc desc withcoord withdist "         \
    "withhash storedist"

/* XADD and XTRIM, whose threshold may have a mark before it. */
static u32 find_trim_option(const str *argv, u32 argc)
{
    for (u32 at = 2, values; at < argc; at += 1 + values) {
        if (find_word("keepref delref acked idmp idmpauto q.replay", argv[at], &values)) return at;
        if (!find_word("nomkstream maxlen= minid= limit=", argv[at], &values)) break;
        at += values && at + 1 < argc && (str_equal(argv[at + 1], STR("~")) || str_equal(argv[at + 1], STR("=")));
    }
    return 0;
}

/* The id "+" of XREAD. */
static u32 find_last_entry_id(const str *argv, u32 argc)
{
    u32 at = 1;

    while (at < argc && !str_is_word(argv[at], "streams")) at += 2;
    for (at += 1 + (at < argc ? (argc - at) / 2 : 0); at < argc; at++)
        if (str_equal(argv[at], STR("+"))) return at;
    return 0;
}

static const struct extension extensions[] = {
    {"bitop", .find = find_bit_operation},
    {"geosearch", "bypolygon", .first = 2, GEO_OPTIONS},
    {"geosearchstore", "bypolygon", .first = 3, GEO_OPTIONS},
    {"hscan", "novalues", .first = 3, "match= count="},
    {"set", "ifeq ifne ifdeq ifdne", .first = 3, "nx xx get keepttl ex= px= exat= pxat="},
    {"xadd", .find = find_trim_option},
    {"xread", .find = find_last_entry_id},
    {"xreadgroup", "claim", .first = 1, .older = "group== count= block= noack"},
    {"xtrim", .find = find_trim_option},
    {"zinter", .find = find_aggregate_count},
    {"zinterstore", .find = find_aggregate_count},
    {"zscan", "noscores", .first = 3, "match= count="},
    {"zunion", .find = find_aggregate_count},
    {"zunionstore", .find = find_aggregate_count},
    {"zrank", "withscore", .first = 3},
    {"zrevrank", "withscore", .first = 3},
};

struct command_need command_need_of(const struct redis_command *cmd, const str *argv, u32 argc)
{
    if (argc > 4 && !strcmp(cmd->name, "q.feed|ack")) return (struct command_need){4, argv[4]};
    for (const struct extension *x = extensions; x < extensions + ARRAY_LEN(extensions); x++) {
        if (x->command[0] != cmd->name[0] || strcmp(x->command, cmd->name)) continue;
        u32 at = x->find ? x->find(argv, argc) : find_option(x, argv, argc);
        if (at) return (struct command_need){3, argv[at]};
    }
    return (struct command_need){level_of(cmd), STR("")};
}
