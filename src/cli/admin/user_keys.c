#include "cli/admin/user_keys.h"

#include "cli/client/who.h"
#include "cli/common/table.h"
#include "cli/common/values.h"
#include "runtime/env/env_real.h"
#include "security/auth/access_key.h"

#include <sodium.h>
#include <time.h>

enum { RANDOM_ID_BYTES = 20, RANDOM_SECRET_BYTES = 40, TEXT_BYTES_MAX = 256, DAYS_MAX = 36500 };

static void make_random(char *out, size_t count, u32 symbols)
{
    static const char all[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789abcdefghijklmnopqrstuvwxyz";

    for (size_t i = 0; i < count; i++) out[i] = all[randombytes_uniform(symbols)];
    out[count] = 0;
}

/* Posting a word would create a user who is missing. */
static bool post_word(struct verb_call *call, const char *word)
{
    char name[800], path[900], escaped[1000], body[1100];

    if (!url_put(name, sizeof name, call->words[1]) || !url_put(escaped, sizeof escaped, word))
        return !call_fail(call, "INVALID", "the name or the key is too long");
    (void)snprintf(path, sizeof path, "/v1/users/%s", name);
    (void)snprintf(body, sizeof body, "word=%s", escaped);
    return call_get(call, path) && call_post_plain(call, path, str_of(body));
}

static int add(struct verb_call *call, const char *id, const char *secret, u64 days)
{
    char word[2 * TEXT_BYTES_MAX + 32];
    struct access_key key;

    (void)snprintf(word, sizeof word, ACCESS_KEY_PREFIX "%.*s$%lu$%s", TEXT_BYTES_MAX, id,
                   days ? env_real_wall_us() / 1000000 + days * 86400 : 0, secret);
    if (!access_key_parse(str_of(word), &key) || !str_equal(key.id, str_of(id)))
        return call_fail(call, "INVALID", "%s", ACCESS_KEY_FORM);
    return post_word(call, word) ? 0 : 1;
}

static int create(struct verb_call *call, u64 days)
{
    char id[RANDOM_ID_BYTES + 1], secret[RANDOM_SECRET_BYTES + 1];

    make_random(id, RANDOM_ID_BYTES, 36);
    make_random(secret, RANDOM_SECRET_BYTES, 62);
    if (add(call, id, secret, days)) return 1;
    if (call->json)
        printf("{\"id\":\"%s\",\"secret\":\"%s\"}\n", id, secret);
    else
        printf("AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\n", id, secret);
    return 0;
}

static int import(struct verb_call *call, u64 days)
{
    char secret[TEXT_BYTES_MAX];

    if (!who_read_secret("Secret key: ", secret, sizeof secret))
        return call_fail(call, "INVALID", "expected the secret key as one line of input");
    if (add(call, call->words[2], secret, days)) return 1;
    printf(call->json ? "{\"id\":\"%s\"}\n" : "access key %s is imported\n", call->words[2]);
    return 0;
}

static int drop(struct verb_call *call, u64 days)
{
    char word[TEXT_BYTES_MAX];

    (void)days;
    (void)snprintf(word, sizeof word, "nokey=%s", call->words[2]);
    if (!post_word(call, word)) return 1;
    printf("%s\n", call->json ? "{}" : "the access key is deleted");
    return 0;
}

static void add_key(const struct json *j, u32 user, u32 key, struct table *t, struct buf *json)
{
    time_t expires = (time_t)json_get_u64(j, key, "expires");
    char when[32] = "never";
    struct tm fields;
    bool first = true;

    if (expires && gmtime_r(&expires, &fields))
        (void)strftime(when, sizeof when, "%Y-%m-%dT%H:%MZ", &fields);
    if (t) {
        table_str(t, json_get_str(j, user, "name"));
        table_str(t, json_get_str(j, key, "id"));
        table_cell(t, "%s", when);
        return;
    }
    buf_append_text(json, json->len ? ",{" : "{");
    json_put_text(json, &first, "user", json_get_str(j, user, "name"));
    json_put_text(json, &first, "id", json_get_str(j, key, "id"));
    json_put_number(json, &first, "expires", (u64)expires);
    buf_append_u8(json, '}');
}

static int list(struct verb_call *call, u64 days)
{
    static const char *const headers[] = {"USER", "KEY", "EXPIRES"};
    const struct json *j = &call->answer;
    struct buf json = {0};
    struct table t;

    (void)days;
    if (!call_get(call, "/v1/users")) return 1;
    table_init(&t, headers, ARRAY_LEN(headers));
    u32 users = json_get(j, 0, "users");
    for (u32 u = json_each(j, users, 0); u; u = json_each(j, users, u)) {
        u32 keys = json_get(j, u, "access-keys");
        for (u32 k = keys ? json_each(j, keys, 0) : 0; k; k = json_each(j, keys, k))
            add_key(j, u, k, call->json ? NULL : &t, &json);
    }
    if (call->json)
        printf("{\"keys\":[%.*s]}\n", STR_ARG(buf_str(&json)));
    else
        table_print(&t, "", stdout);
    buf_done(&json);
    return 0;
}

int user_key_run(struct verb_call *call)
{
    static const struct {
        const char *name;
        u32 words;
        bool takes_days;
        int (*run)(struct verb_call *call, u64 days);
    } actions[] = {{"create", 2, true, create},
                   {"import", 3, true, import},
                   {"drop", 3, false, drop},
                   {"list", 1, false, list}};
    const char *row = call->row_count ? strchr(call->rows[call->row_count - 1], '=') + 1 : NULL;
    u64 days = 0;

    for (size_t i = 0; i < ARRAY_LEN(actions); i++)
        if (!strcmp(call->words[0], actions[i].name) && call->word_count == actions[i].words &&
            (!row || (actions[i].takes_days && value_number(row, 1, DAYS_MAX, &days))))
            return actions[i].run(call, days);
    call_fail(call, "USAGE",
              "expected create NAME [days=N], import NAME ID [days=N], drop NAME ID, or list; N is "
              "1 to %d",
              DAYS_MAX);
    return 2;
}
