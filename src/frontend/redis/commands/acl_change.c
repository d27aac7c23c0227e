/* See acl_change.h. */
#include "frontend/redis/commands/acl_change.h"

#include "model/kv/redis/outcome.h"
#include "frontend/redis/commands/acl_words.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/rights.h"

#include <stdarg.h>
#include <stdio.h>

struct word {
    str said,
        taken; /* as it came; with a hash in place of a password. Owned; the same for all others */
};

struct acl_change {
    struct wish wish;
    struct env_job job;
    struct list link; /* in the door's */
    struct redis_door *door;
    u64 client; /* whose queue waits for it */
    bool drops;
    bool keeps_login; /* its client is `default`, and need not say the password that it sets */
    bool is_hashing,
        is_orphan;      /* a job is at work on the passwords; and the door is gone meanwhile */
    str name;           /* owned */
    struct word *words; /* DELUSER: the names, of which `at` is next */
    u32 count, cap, at, dropped;
    struct buf hashes; /* the passwords there are */
    u8 salt[AUTH_SALT_BYTES];
};

/* ---- the object ---- */

static void forget(str s)
{
    if (s.at) auth_wipe((void *)(uintptr_t)s.at, s.len);
    str_free(&s);
}

static void change_free(struct acl_change *k)
{
    for (u32 i = 0; i < k->count; i++) {
        if (k->words[i].taken.at != k->words[i].said.at) forget(k->words[i].taken);
        forget(k->words[i].said);
    }
    mem_free(k->words);
    forget(k->name);
    buf_done(&k->hashes);
    mem_free(k);
}

static void add_word(struct acl_change *k, str word)
{
    str own = str_copy(word);

    k->words = mem_grow(k->words, k->count, &k->cap, sizeof *k->words);
    k->words[k->count++] = (struct word){own, own};
}

static void end_change(struct acl_change *k, str reply)
{
    list_remove(&k->link);
    redis_client_answer(k->door, k->client, reply);
    change_free(k);
}

static void end_with(struct acl_change *k, const char *format, ...) PRINTF_LIKE(2, 3);
static void end_with(struct acl_change *k, const char *format, ...)
{
    char text[512];
    va_list args;

    va_start(args, format);
    int len = vsnprintf(text, sizeof text, format, args);
    va_end(args);
    for (int i = 0; i < len && text[i]; i++) /* what the client said stands in it */
        if (text[i] == '\r' || text[i] == '\n') text[i] = ' ';
    struct buf reply = {0};
    buf_printf(&reply, "%s\r\n", text);
    end_change(k, buf_str(&reply));
    buf_done(&reply);
}

/* ---- the core is asked ---- */

static void on_done(struct wish *w, const struct wish_answer *a);

static void ask(struct acl_change *k)
{
    const struct core *map = routes_map(k->door->routes);
    struct access_wish wish = {.drops = k->drops,
                               .is_closed = k->door->self->is_closed,
                               .name = k->drops ? k->words[k->at].said : k->name};
    str *words = k->drops ? NULL : mem_zalloc_array(k->count + 1, sizeof *words);
    struct core_command cmd;
    struct buf rules = {0};

    for (u32 i = 0; words && i < k->count; i++) words[i] = k->words[i].taken;
    wish.words = words;
    wish.count = words ? k->count : 0;
    const char *problem = access_change(map, &wish, &rules, &cmd);
    k->wish.done = on_done;
    if (!problem)
        wish_begin(&k->door->wishes, &k->wish, node_cluster(k->door->node), &cmd);
    else if (wish.bad < wish.count)
        end_with(k, "-ERR Error in ACL SETUSER modifier '%.*s': %s",
                 (int)size_min(k->words[wish.bad].said.len, 128),
                 (const char *)k->words[wish.bad].said.at, problem);
    else
        end_with(k, "-ERR %s", problem);
    mem_free(words);
    buf_done(&rules);
}

/* One user is gone, or was not there. */
static void drop_next(struct acl_change *k, const struct core_reply *reply)
{
    char count[32];

    k->dropped += reply->status == CORE_OK;
    if (++k->at < k->count) {
        ask(k);
        return;
    }
    snprintf(count, sizeof count, ":%u\r\n", k->dropped);
    end_change(k, str_of(count));
}

static void on_done(struct wish *w, const struct wish_answer *a)
{
    struct acl_change *k = CONTAINER_OF(w, struct acl_change, wish);
    struct buf text = {0};
    u8 status = a->reply ? a->reply->status : CORE_STATUSES;

    if (k->drops && (status == CORE_OK || status == CORE_NO_SUCH)) {
        drop_next(k, a->reply);
    } else if (status == CORE_OK) {
        struct client *c = k->keeps_login ? redis_client_find(k->door, k->client) : NULL;
        if (c) access_assume(k->door->access, &c->principal, STR("default"));
        end_change(k, STR("+OK\r\n"));
    } else if (status == CORE_STALE) { /* the user has changed meanwhile */
        ask(k);
    } else if (a->reply) {
        end_with(k, "-ERR %.*s", STR_ARG(a->reply->reason));
    } else {
        redis_put_outcome(a->failed, &text);
        end_change(k, buf_str(&text));
        buf_done(&text);
    }
}

/* ---- passwords ---- */

static bool is_secret(str word) { return word.len && (word.at[0] == '>' || word.at[0] == '<'); }

/* A hash that nobody can have: there is no such password to take away. */
static const char no_hash[] = "!0000000000000000000000000000000000000000000000000000000000000000";

static void find_hash(const struct acl_change *k, str password, struct buf *out)
{
    str hash = auth_find_hash(buf_str(&k->hashes), password);

    buf_append_text(out, hash.len ? "!" : no_hash);
    buf_append_str(out, hash);
}

static void run(struct env_job *job)
{
    struct acl_change *k = job->owner;

    for (u32 i = 0; i < k->count; i++) {
        str word = k->words[i].said, password = str_from(word.at + 1, word.len - 1);
        struct buf out = {0};
        if (!is_secret(word)) continue;
        k->salt[i % AUTH_SALT_BYTES]++;
        if (word.at[0] == '>')
            auth_hash_password(password, k->salt, &out);
        else
            find_hash(k, password, &out);
        k->words[i].taken = str_copy(buf_str(&out));
        buf_done(&out);
    }
}

static void on_hashed(struct env_job *job)
{
    struct acl_change *k = job->owner;

    k->is_hashing = false;
    if (k->is_orphan)
        change_free(k);
    else
        ask(k);
}

static void keep_hashes(struct acl_change *k)
{
    const struct core *map = routes_map(k->door->routes);
    str rules = map ? access_rules(map, false, k->name) : (str){0};
    struct auth_rules *r = rules.len ? auth_rules_parse(rules) : NULL;

    if (r) auth_rules_hashes(r, &k->hashes);
    auth_rules_free(r);
}

static void begin_hashing(struct acl_change *k)
{
    for (u32 i = 0; i < AUTH_SALT_BYTES; i += 8) put_u64(k->salt + i, env_random(k->door->env));
    keep_hashes(k);
    k->is_hashing = true;
    k->job = (struct env_job){.run = run, .done = on_hashed, .owner = k};
    access_job_submit(k->door->access, &k->job);
}

/* ---- the commands ---- */

/* "(+get" "~a)" are one word. False: the error is replied. */
static bool take_words(struct call *call, struct acl_change *k)
{
    for (u32 i = 3; i < call->argc; i++) {
        struct buf whole = {0};
        u32 first = i;
        buf_append_str(&whole, call->argv[i]);
        bool opens = whole.len && buf_bytes(&whole)[0] == '(';
        while (opens && buf_bytes(&whole)[whole.len - 1] != ')' && ++i < call->argc) {
            buf_append_u8(&whole, ' ');
            buf_append_str(&whole, call->argv[i]);
        }
        if (opens && i == call->argc)
            resp_errorf(&call->w, "ERR Unmatched parenthesis in acl selector starting at '%.*s'.",
                        (int)size_min(call->argv[first].len, 128),
                        (const char *)call->argv[first].at);
        else
            add_word(k, buf_str(&whole));
        buf_done(&whole);
        if (opens && i == call->argc) return false;
    }
    return true;
}

static const char *find_problem(str word)
{
    if (is_secret(word) && word.len > AUTH_PASSWORD_BYTES_MAX + 1)
        return "a password can have at most 1024 bytes";
    return acl_word_problem(word);
}

static bool words_are_good(struct call *call, const struct acl_change *k)
{
    for (u32 i = 0; i < k->count; i++) {
        const char *problem = find_problem(k->words[i].said);
        if (!problem) continue;
        resp_errorf(&call->w, "ERR Error in ACL SETUSER modifier '%.*s': %s",
                    (int)size_min(k->words[i].said.len, 128), (const char *)k->words[i].said.at,
                    problem);
        return false;
    }
    return true;
}

static struct acl_change *begin(struct call *call)
{
    struct acl_change *k = mem_zalloc(sizeof *k);

    list_init(&k->link);
    k->door = call->door;
    k->client = call->client->id;
    return k;
}

static void wait_for(struct call *call, struct acl_change *k)
{
    call->later = true;
    list_push(&call->door->acl_changes, &k->link);
    redis_slot_decide(redis_slot_push(call->client, call->request_bytes));
}

static bool refuse_in_exec(struct call *call)
{
    if (call->in_exec) resp_error(&call->w, "ERR users cannot be changed inside a transaction");
    return call->in_exec;
}

static void set_user(struct call *call, bool keeps_login)
{
    bool has_secret = false;

    if (refuse_in_exec(call)) return;
    if (memchr(call->argv[2].at, ' ', call->argv[2].len) ||
        memchr(call->argv[2].at, 0, call->argv[2].len)) {
        resp_error(&call->w, "ERR Usernames can't contain spaces or null characters");
        return;
    }
    struct acl_change *k = begin(call);
    k->name = str_copy(call->argv[2]);
    k->keeps_login = keeps_login;
    if (!take_words(call, k) || !words_are_good(call, k)) {
        change_free(k);
        return;
    }
    for (u32 i = 0; i < k->count; i++) has_secret |= is_secret(k->words[i].said);
    wait_for(call, k);
    if (has_secret)
        begin_hashing(k);
    else
        ask(k);
}

void door_acl_setuser(struct call *call) { set_user(call, false); }

void acl_set_default_password(struct call *call, str password)
{
    struct buf word = {0};
    struct call as_acl = *call;

    buf_append_text(&word, password.len ? ">" : "nopass");
    buf_append_str(&word, password);
    const str argv[] = {STR("acl"), STR("setuser"), STR("default"), STR("resetpass"),
                        buf_str(&word)};
    as_acl.command = redis_sub(redis_command_find(argv[0]), argv[1]);
    as_acl.argv = argv;
    as_acl.argc = ARRAY_LEN(argv);
    /* With the right to CONFIG SET alone, a user could make itself `default`. */
    if (access_is_open(call->door->access) ||
        redis_rights_allow(&as_acl, as_acl.command, argv, as_acl.argc, &as_acl.w))
        set_user(&as_acl, str_equal(principal_name(&call->client->principal), argv[2]));
    call->later = as_acl.later;
    auth_wipe(buf_bytes(&word), word.len);
    buf_done(&word);
}

void door_acl_deluser(struct call *call)
{
    if (refuse_in_exec(call)) return;
    for (u32 i = 2; i < call->argc; i++) {
        if (!str_equal(call->argv[i], STR("default"))) continue;
        resp_error(&call->w, "ERR The 'default' user cannot be removed");
        return;
    }
    struct acl_change *k = begin(call);
    k->drops = true;
    for (u32 i = 2; i < call->argc; i++) add_word(k, call->argv[i]);
    wait_for(call, k);
    ask(k);
}

/* ---- of the door ---- */

void acl_changes_drop(struct redis_door *d)
{
    struct list *at;

    while ((at = list_first(&d->acl_changes))) {
        struct acl_change *k = CONTAINER_OF(at, struct acl_change, link);
        list_remove(at);
        k->is_orphan = k->is_hashing;
        if (k->is_orphan) continue;
        wish_drop(&k->wish);
        change_free(k);
    }
}

bool acl_change_waits(const struct client *c)
{
    LIST_EACH(at, &c->door->acl_changes)
    if (CONTAINER_OF(at, struct acl_change, link)->client == c->id) return true;
    return false;
}
