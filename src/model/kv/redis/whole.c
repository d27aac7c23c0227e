/* Q.SNAPSHOT: values of any type, each whole, as the command that reads all of its type replies. */
#include "model/kv/redis/call.h"

#include "base/assert.h"

#define WORDS_MAX 5

/* What reads all of it; the key comes second. */
static const char *const readers[][WORDS_MAX] = {
    [HEAD_TYPE_STRING] = {"get", ""},
    [HEAD_TYPE_HASH] = {"hgetall", ""},
    [HEAD_TYPE_LIST] = {"lrange", "", "0", "-1"},
    [HEAD_TYPE_SET] = {"smembers", ""},
    [HEAD_TYPE_ZSET] = {"zrange", "", "0", "-1", "withscores"},
    [HEAD_TYPE_STREAM] = {"xrange", "", "-", "+"},
    [HEAD_TYPE_JSON] = {"json.get", ""},
};

/* False: an error is replied, or one will be. */
static bool reply_whole(struct kv_call *c, str key)
{
    str words[WORDS_MAX];
    struct kv_row row;
    size_t before = c->w.out->len;

    if (!view_find(c->view, c->db, key, &row)) {
        if (!c->view->failed) resp_null(&c->w);
        return !c->view->failed;
    }
    assert(row.head.type < ARRAY_LEN(readers));
    const char *const *reader = readers[row.head.type];
    c->argv = words;
    for (c->argc = 0; c->argc < WORDS_MAX && reader[c->argc]; c->argc++)
        words[c->argc] = str_of(reader[c->argc]);
    words[1] = key;
    kv_run(c);
    return c->w.out->len > before && buf_bytes(c->w.out)[before] != '-';
}

void cmd_q_snapshot(struct kv_call *c)
{
    const struct redis_command *command = c->command;
    const str *argv = c->argv;
    u32 argc = c->argc;
    size_t before = c->w.out->len;
    bool well = true, ends_early = !c->view->applying || c->view->has_rules_3;

    resp_array(&c->w, argc - 1);
    for (u32 i = 1; i < argc && well; i++) {
        size_t at = c->w.out->len;
        well = reply_whole(c, argv[i]);
        if (well) {
            well = !ends_early || kv_reply_fits(c, before);
            continue;
        }
        /* The error alone is the reply. */
        size_t bytes = c->w.out->len - at;
        memmove(buf_bytes(c->w.out) + before, buf_bytes(c->w.out) + at, bytes);
        buf_truncate(c->w.out, before + bytes);
    }
    c->command = command;
    c->argv = argv;
    c->argc = argc;
    if (well) (void)kv_reply_fits(c, before);
}
