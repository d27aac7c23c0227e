/* See unsupported.h. A command that has a row in commands.def is supported, whatever stands here. */
#include "frontend/redis/unsupported.h"

#include "wire/resp/resp.h"

const struct unsupported redis_unsupported[] = {
    {"generic", "migrate", "the cluster moves data automatically"},
    {"server", "lolwut", NULL},
    {"server", "bgsave save",
     "acknowledged writes are already stored; use `quorate backup` for a copy"},
    {"sentinel",
     "sentinel|config sentinel|failover sentinel|flushconfig sentinel|monitor sentinel|remove "
     "sentinel|reset sentinel|set",
     "nodes monitor each other, and failover is automatic"},
    {"server", "failover", "failover is automatic"},
    {"server", "module|load module|loadex module|unload", "there are no modules"},
    {"server", "replconf replicaof slaveof", "replication is automatic"},
    {"server", "psync sync", "`quorate export FILE` writes a dump file; replication is automatic"},
    {"server", "restore-asking", "the cluster moves data automatically"},
    {"server", "shutdown", "stop the process with SIGTERM"},
    {"array",
     "arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget "
     "armset arnext arop arring arscan arseek arset",
     "there is no array type"},
    {"vector set",
     "vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim",
     "there are no vector sets"},
    {"cluster",
     "cluster|cancelslotmigrations cluster|flushslot cluster|getslotmigrations "
     "cluster|migrateslots cluster|migration cluster|syncslots trimslots",
     "the cluster moves data automatically"},
    {"cluster", "cluster|count-failure-reports cluster|links",
     "`quorate status` shows which nodes reach each other"},
    {"cluster", "cluster|myshardid cluster|replicas cluster|slaves",
     "a node has replicas of many partitions; CLUSTER SHARDS lists them"},
    {"cluster", "cluster|slot-stats", "load is counted by partition: `quorate group list`"},
    {"cluster", "clusterscan", "SCAN at any node walks the whole keyspace"},
    {"server", "commandlog", "SLOWLOG has the slow commands; large ones are not logged"},
    {"server", "hotkeys", "`redis-cli --hotkeys` works with an LFU policy"},
    {"connection", "client|import-source", "`quorate import` copies another server's data"},
    {"json", "json.debug", "MEMORY USAGE gives the size of a document"},
    {"json", "json.resp", "JSON.GET gives a document as text"},
    {"search", "ft.cursor", "use LIMIT, or FT.SEARCH with AFTER"},
    {"search", "ft.config ft.explain ft.explaincli ft.profile",
     "there is no such tuning of queries"},
    {"search",
     "ft.dictadd ft.dictdel ft.dictdump ft.spellcheck ft.sugadd ft.sugdel ft.sugget ft.suglen "
     "ft.syndump ft.synupdate",
     "there are no suggestions, synonyms or spelling corrections"},
    {"search", "ft.hybrid", "there is no vector search"},
    {0},
};

/* Does the word at `at` say `name`, behind a container's name if that is given? */
static bool is_named(const char *at, size_t len, const char *container, str name)
{
    size_t prefix = container ? strlen(container) + 1 : 0;

    if (len != prefix + name.len) return false;
    if (prefix && (strncmp(at, container, prefix - 1) || at[prefix - 1] != '|')) return false;
    return str_equal_word(str_from(at + prefix, name.len), name);
}

static const struct unsupported *find(const char *container, str name)
{
    for (const struct unsupported *u = redis_unsupported; u->names; u++) {
        for (const char *at = u->names; *at;) {
            size_t len = strcspn(at, " ");
            if (is_named(at, len, container, name)) return u;
            at += len + (at[len] == ' ');
        }
    }
    return NULL;
}

bool redis_is_unsupported(const char *container, str name) { return find(container, name) != NULL; }

static bool reply(struct resp_writer *w, const struct unsupported *u, const char *what, str name)
{
    if (!u) return false;
    resp_errorf(w, "ERR unknown %s '%.*s': %s, see docs/reference/redis.md", what, STR_ARG(name),
                u->why ? u->why : "not supported yet");
    return true;
}

bool redis_reply_unsupported(struct resp_writer *w, str name)
{
    return memchr(name.at, '|', name.len) ? false : reply(w, find(NULL, name), "command", name);
}

bool redis_reply_unsupported_sub(struct resp_writer *w, const struct redis_command *container,
                                 str word)
{
    return reply(w, find(container->name, word), "subcommand", word);
}

bool redis_is_barred_in_multi(str name)
{
    static const char *const names[] = {"psync", "save", "shutdown", "sync"};

    for (u32 i = 0; i < ARRAY_LEN(names); i++)
        if (str_is_word(name, names[i])) return true;
    return false;
}
