/* See remembered.h. */
#include "frontend/redis/commands/remembered.h"

#include "base/assert.h"
#include "frontend/redis/commands/config_value.h"
#include "model/kv/redis/context.h"

#include <stdio.h>

struct row {
    const char *name;
    struct config_form form;
    i64 initial;
    const char *same_as; /* an older name of that */
};

#define YES_NO                                                                                     \
    {                                                                                              \
        CONFIG_YES_NO, 0, 1                                                                        \
    }
#define BYTES                                                                                      \
    {                                                                                              \
        CONFIG_BYTES, 0, INT64_MAX                                                                 \
    }
#define NUMBER(min, max)                                                                           \
    {                                                                                              \
        CONFIG_NUMBER, min, max                                                                    \
    }
#define COUNT NUMBER(0, INT64_MAX)

/* In the order of their names; an older name stands behind the newer one. */
static const struct row rows[] = {
    {"active-defrag-cycle-max", NUMBER(1, 99), 25, NULL},
    {"active-defrag-cycle-min", NUMBER(1, 99), 1, NULL},
    {"active-defrag-ignore-bytes", BYTES, 104857600, NULL},
    {"active-defrag-max-scan-fields", COUNT, 1000, NULL},
    {"active-defrag-threshold-lower", NUMBER(0, 1000), 10, NULL},
    {"active-defrag-threshold-upper", NUMBER(0, 1000), 100, NULL},
    {"active-expire-effort", NUMBER(1, 10), 1, NULL},
    {"activerehashing", YES_NO, 1, NULL},
    {"aof-disable-auto-gc", YES_NO, 0, NULL},
    {"aof-load-truncated", YES_NO, 1, NULL},
    {"aof-rewrite-incremental-fsync", YES_NO, 1, NULL},
    {"aof-timestamp-enabled", YES_NO, 0, NULL},
    {"aof-use-rdb-preamble", YES_NO, 1, NULL},
    {"auto-aof-rewrite-min-size", BYTES, 67108864, NULL},
    {"auto-aof-rewrite-percentage", NUMBER(0, INT32_MAX), 100, NULL},
    {"busy-reply-threshold", COUNT, 5000, NULL},
    {"crash-log-enabled", YES_NO, 1, NULL},
    {"crash-memcheck-enabled", YES_NO, 1, NULL},
    {"dynamic-hz", YES_NO, 1, NULL},
    {"hash-max-listpack-entries", COUNT, 512, NULL},
    {"hash-max-listpack-value", BYTES, 64, NULL},
    {"hash-max-ziplist-entries", COUNT, 0, "hash-max-listpack-entries"},
    {"hash-max-ziplist-value", BYTES, 0, "hash-max-listpack-value"},
    {"hll-sparse-max-bytes", BYTES, 3000, NULL},
    {"jemalloc-bg-thread", YES_NO, 1, NULL},
    {"lazyfree-lazy-eviction", YES_NO, 0, NULL},
    {"lazyfree-lazy-expire", YES_NO, 0, NULL},
    {"lazyfree-lazy-server-del", YES_NO, 0, NULL},
    {"lazyfree-lazy-user-del", YES_NO, 0, NULL},
    {"lazyfree-lazy-user-flush", YES_NO, 0, NULL},
    {"list-compress-depth", NUMBER(0, INT32_MAX), 0, NULL},
    {"list-max-listpack-size", NUMBER(INT32_MIN, INT32_MAX), -2, NULL},
    {"list-max-ziplist-size", NUMBER(INT32_MIN, INT32_MAX), 0, "list-max-listpack-size"},
    {"lua-time-limit", COUNT, 0, "busy-reply-threshold"},
    {"max-new-connections-per-cycle", NUMBER(1, 1000), 10, NULL},
    {"max-new-tls-connections-per-cycle", NUMBER(1, 1000), 1, NULL},
    {"no-appendfsync-on-rewrite", YES_NO, 0, NULL},
    {"rdb-del-sync-files", YES_NO, 0, NULL},
    {"rdb-save-incremental-fsync", YES_NO, 1, NULL},
    {"rdbchecksum", YES_NO, 1, NULL},
    {"rdbcompression", YES_NO, 1, NULL},
    {"repl-backlog-size", BYTES, 1048576, NULL},
    {"repl-backlog-ttl", COUNT, 3600, NULL},
    {"repl-disable-tcp-nodelay", YES_NO, 0, NULL},
    {"repl-diskless-sync", YES_NO, 1, NULL},
    {"repl-diskless-sync-delay", NUMBER(0, INT32_MAX), 5, NULL},
    {"repl-ping-replica-period", NUMBER(1, INT32_MAX), 10, NULL},
    {"repl-timeout", NUMBER(1, INT32_MAX), 60, NULL},
    {"replica-lazy-flush", YES_NO, 0, NULL},
    {"replica-priority", NUMBER(0, INT32_MAX), 100, NULL},
    {"set-max-intset-entries", COUNT, 512, NULL},
    {"set-max-listpack-entries", COUNT, 128, NULL},
    {"set-max-listpack-value", COUNT, 64, NULL},
    {"shutdown-timeout", NUMBER(0, INT32_MAX), 10, NULL},
    {"slave-priority", NUMBER(0, INT32_MAX), 0, "replica-priority"},
    {"stop-writes-on-bgsave-error", YES_NO, 1, NULL},
    {"zset-max-listpack-entries", COUNT, 128, NULL},
    {"zset-max-listpack-value", BYTES, 64, NULL},
    {"zset-max-ziplist-entries", COUNT, 0, "zset-max-listpack-entries"},
    {"zset-max-ziplist-value", BYTES, 0, "zset-max-listpack-value"},
};
_Static_assert(ARRAY_LEN(rows) <= REMEMBERED_MAX, "each has its value");

const char *remembered_name(u32 i) { return i < ARRAY_LEN(rows) ? rows[i].name : NULL; }

u16 remembered_since(u32 i)
{
    str name = str_of(rows[i].name);

    if (str_begins(name, STR("set-max-listpack-"))) return REDIS_7_2;
    return str_begins(name, STR("max-new-")) ? REDIS_7_4 : 0;
}

/* Where the value of row i is kept. */
static u32 place_of(u32 i)
{
    const char *name = rows[i].same_as;

    for (u32 j = 0; name; j++)
        if (strcmp(rows[j].name, name) == 0) return j;
    return i;
}

void remembered_init(struct remembered *r)
{
    for (u32 i = 0; i < ARRAY_LEN(rows); i++) r->values[i] = rows[i].initial;
}

bool remembered_check(struct resp_writer *w, u32 i, str value)
{
    i64 number;

    return config_value_read(w, rows[i].name, rows[i].form, value, &number);
}

i64 remembered_busy_after(const struct remembered *r)
{
    u32 i = 0;

    while (strcmp(rows[i].name, "busy-reply-threshold") != 0) i++;
    return r->values[i];
}

void remembered_set(struct remembered *r, u32 i, str value)
{
    struct resp_writer nobody = {&(struct buf){0}, 2};
    bool good = config_value_read(&nobody, rows[i].name, rows[i].form, value,
                                  &r->values[place_of(i)]);

    assert(good); /* remembered_check has said so */
}

u32 remembered_format(const struct remembered *r, u32 i, u8 out[RESP_I64_TEXT])
{
    return config_value_format(rows[i].form, r->values[place_of(i)], out);
}

bool remembered_read_save_points(str text, char out[SAVE_POINTS_BYTES])
{
    size_t at = 0, used = 0;
    u32 words = 0;

    for (out[0] = 0;; words++) {
        while (at < text.len && text.at[at] == ' ') at++;
        if (at == text.len) return words % 2 == 0;
        size_t from = at;
        i64 number;
        while (at < text.len && text.at[at] != ' ') at++;
        if (!str_to_i64(str_from(text.at + from, at - from), &number) ||
            number < (words % 2 ? 0 : 1))
            return false;
        int more = snprintf(out + used, SAVE_POINTS_BYTES - used, "%s%lld", words ? " " : "",
                            (long long)number);
        used += (size_t)more;
        if (used >= SAVE_POINTS_BYTES) return false;
    }
}
