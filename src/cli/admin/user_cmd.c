/* `quorate user` and `quorate role`: who may do what. Passwords are hashed here, so that no other machine sees them. */
#include "security/auth/acl.h"
#include "security/auth/scram.h"
#include "cli/admin/user_keys.h"
#include "cli/client/who.h"
#include "cli/common/commands.h"
#include "cli/common/table.h"
#include "cli/common/verbs.h"
#include "model/core/core.h"
#include "runtime/env/env_real.h"
#include "frontend/redis/commands/acl_words.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/rights.h"

#include <sys/random.h>
#include <time.h>
#include <unistd.h>

static bool is_role(const struct verb_call *call) { return call->noun == &role_noun; }

/* ---- shown ---- */

static void add_user(struct table *t, const struct json *j, u32 u)
{
    bool nopass = json_get_true(j, u, "without-password");

    table_str(t, json_get_str(j, u, "name"));
    table_cell(t, "%s", json_get_true(j, u, "on") ? "on" : "off");
    if (nopass)
        table_cell(t, "none needed");
    else
        table_cell(t, "%lu%s", json_get_u64(j, u, "passwords"),
                   json_get_true(j, u, "scram") ? " + SCRAM" : "");
    table_str(t, json_get_str(j, u, "rules"));
}

static void add_role(struct table *t, const struct json *j, u32 r)
{
    table_str(t, json_get_str(j, r, "name"));
    table_str(t, json_get_str(j, r, "rules"));
}

static int list(struct verb_call *call)
{
    static const char *const of_users[] = {"NAME", "STATE", "PASSWORDS", "RULES"},
                             *const of_roles[] = {"NAME", "RULES"};
    const struct json *j = &call->answer;
    struct table t;

    if (!call_get(call, "/v1/users")) return call_status(call);
    if (!is_role(call) && json_get_true(j, 0, "open")) {
        printf("there are no users, so local clients have full access. Create an administrator "
               "first:\n"
               "  quorate user set admin on role=admin && quorate user password admin\n");
        return 0;
    }
    if (is_role(call))
        table_init(&t, of_roles, ARRAY_LEN(of_roles));
    else
        table_init(&t, of_users, ARRAY_LEN(of_users));
    u32 all = json_get(j, 0, is_role(call) ? "roles" : "users");
    for (u32 i = json_each(j, all, 0); i; i = json_each(j, all, i))
        if (is_role(call))
            add_role(&t, j, i);
        else
            add_user(&t, j, i);
    table_print(&t, "", stdout);
    return 0;
}

static bool path_of(const struct verb_call *call, char *out, size_t size, const char *tail)
{
    char name[800];

    return url_put(name, sizeof name, call->words[0]) &&
           snprintf(out, size, "/v1/%ss/%s%s", call->noun->name, name, tail) < (int)size;
}

static int get(struct verb_call *call)
{
    char path[900];

    if (!path_of(call, path, sizeof path, ""))
        return call_fail(call, "INVALID", "the name is too long");
    if (!call_get(call, path)) return call_status(call);
    u32 u = json_get(&call->answer, 0, call->noun->name);
    printf("%.*s\n", STR_ARG(json_get_str(&call->answer, u, "rules")));
    return 0;
}

/* ---- changed ---- */

static bool put_word(struct buf *out, str word)
{
    char text[3 * 1024], plain[1025];

    if (word.len >= sizeof plain) return false;
    mem_copy(plain, word.at, word.len);
    plain[word.len] = 0;
    if (!url_put(text, sizeof text, plain)) return false;
    buf_printf(out, "%sword=%s", out->len ? "&" : "", text);
    return true;
}

static bool put_password(struct buf *out, str password)
{
    u8 salt[AUTH_SALT_BYTES];
    struct buf hash = {0};

    if (password.len > AUTH_PASSWORD_BYTES_MAX || getrandom(salt, sizeof salt, 0) != sizeof salt)
        return false;
    auth_hash_password(password, salt, &hash);
    bool put = put_word(out, buf_str(&hash));
    buf_done(&hash);
    return put;
}

static bool put_scram(struct buf *out, str password)
{
    struct buf word = {0};
    bool put = true;

    for (enum scram_mechanism m = SCRAM_SHA_256; put && m < SCRAM_MECHANISMS_END; m++) {
        struct scram_credential c = {m, SCRAM_ITERATIONS, .salt_bytes = AUTH_SALT_BYTES};
        if (getrandom(c.salt, c.salt_bytes, 0) != AUTH_SALT_BYTES) return false;
        scram_set_password(&c, password);
        scram_credential_print(&c, &word);
        put = put_word(out, buf_str(&word));
        buf_done(&word);
    }
    return put;
}

static int post(struct verb_call *call, const struct buf *words, const char *done)
{
    struct buf text = {0};
    char path[900];
    int status = 1;

    if (!path_of(call, path, sizeof path, ""))
        return call_fail(call, "INVALID", "the name is too long");
    buf_append_str(&text, buf_str(words));
    buf_append_u8(&text, 0);
    status = call_command(call, path, (const char *)buf_bytes(&text), "%s %s %s\n",
                          call->noun->name, call->words[0], done);
    buf_done(&text);
    return status;
}

static int set(struct verb_call *call)
{
    struct buf words = {0};
    bool good = true;

    for (u32 i = 1; i < call->word_count; i++) {
        const char *problem = acl_word_problem(str_of(call->words[i]));
        if (problem) return call_fail(call, "INVALID", "%s: %s", call->words[i], problem);
    }
    for (u32 i = 1; i < call->word_count && good; i++) {
        str word = str_of(call->words[i]);
        good = word.len && word.at[0] == '>'
                   ? put_password(&words, str_from(word.at + 1, word.len - 1))
                   : put_word(&words, word);
    }
    int status = good ? post(call, &words, "is set")
                      : call_fail(call, "INVALID", "a rule or a password has at most 1024 bytes");
    buf_done(&words);
    return status;
}

static int del(struct verb_call *call)
{
    char path[900], question[400];

    if (!path_of(call, path, sizeof path, "/drop"))
        return call_fail(call, "INVALID", "the name is too long");
    snprintf(question, sizeof question, "Drop %s %.200s%s?", call->noun->name, call->words[0],
             is_role(call) ? "" : " and end its connections");
    if (!call->dry_run && !call_confirm(call, question)) return 1;
    return call_command(call, path, "", "%s %s is deleted\n", call->noun->name, call->words[0]);
}

static int password(struct verb_call *call)
{
    char first[AUTH_PASSWORD_BYTES_MAX + 2], again[AUTH_PASSWORD_BYTES_MAX + 2];
    struct buf words = {0};
    bool with_scram = call->word_count > 1;
    int status;

    if (with_scram && strcmp(call->words[1], "scram") != 0)
        return call_fail(call, "INVALID", "only `scram` may follow the name; nothing was done");
    if (!who_read_secret("New password: ", first, sizeof first))
        return call_fail(call, "INVALID",
                         "expected the password as one line of input; nothing was done");
    if (isatty(STDIN_FILENO) && (!who_read_secret("Repeat the password: ", again, sizeof again) ||
                                 strcmp(first, again) != 0))
        return call_fail(call, "INVALID", "the passwords do not match; nothing was done");
    if (put_word(&words, STR("resetpass")) && put_password(&words, str_of(first)) &&
        (!with_scram || put_scram(&words, str_of(first))))
        status = post(call, &words, "now has only this password");
    else
        status = call_fail(call, "INVALID", "a password has at most %d bytes",
                           AUTH_PASSWORD_BYTES_MAX);
    auth_wipe(first, sizeof first);
    auth_wipe(again, sizeof again);
    buf_done(&words);
    return status;
}

/* ---- explained ---- */

struct scene { /* where, when and what */
    struct auth_place place;
    str keyspace;
    const str *argv;
    u32 argc;
};

static str find_rules(const struct json *j, const char *array, str name)
{
    u32 all = json_get(j, 0, array);

    for (u32 i = json_each(j, all, 0); i; i = json_each(j, all, i))
        if (str_equal(json_get_str(j, i, "name"), name)) return json_get_str(j, i, "rules");
    return (str){0};
}

static str role_rules(void *context, str name) { return find_rules(context, "roles", name); }

static bool read_time(const char *text, u64 *out)
{
    struct tm t = {0};
    const char *end = strptime(text, "%Y-%m-%dT%H:%M", &t);

    if (!end || *end) return false;
    *out = (u64)timegm(&t) * 1000000;
    return true;
}

/* keyspace= from= cert= ou= at= stand before the command. Gives what is wrong, or NULL. */
static const char *read_scene(const struct verb_call *call, str *argv, struct scene *s)
{
    u32 i = 1;

    s->place = (struct auth_place){.now_us = env_real_wall_us(), .is_supposed = true};
    for (; i < call->word_count; i++) {
        const char *word = call->words[i];
        if (strncmp(word, "keyspace=", 9) == 0) {
            s->keyspace = str_of(word + 9);
        } else if (strncmp(word, "from=", 5) == 0) {
            if (!auth_address_parse(str_of(word + 5), s->place.address))
                return "from= must be an address, such as 10.0.0.7";
            s->place.has_address = true;
        } else if (strncmp(word, "cert=", 5) == 0) {
            s->place.certificate = str_of(word + 5);
        } else if (strncmp(word, "ou=", 3) == 0) {
            s->place.units = str_of(word + 3);
        } else if (strncmp(word, "at=", 3) == 0) {
            if (!read_time(word + 3, &s->place.now_us))
                return "at= must be a time in UTC, such as 2030-01-31T18:30";
        } else {
            break;
        }
    }
    for (; i < call->word_count; i++) argv[s->argc++] = str_of(call->words[i]);
    s->argv = argv;
    return s->argc ? NULL : "COMMAND is missing";
}

static bool find_verb(str name, str keyspace, struct auth_request *out)
{
    for (u32 v = 0; v < AUTH_VERBS; v++) {
        *out = auth_verb_request((enum auth_verb)v, keyspace);
        if (str_equal(out->command, name)) return true;
    }
    *out = auth_verb_request(AUTH_ADMIN_READ, keyspace);
    out->command = STR("admin.metrics");
    return str_equal(out->command, name);
}

static int print_verdict(struct verb_call *call, const struct auth_user *u,
                         const struct auth_request *r, const struct scene *s, struct auth_verdict v)
{
    struct buf text = {0}, rule = {0}, supposed = {0}, out = {0};
    bool first = true, may = v.reason == AUTH_OK;

    auth_explain(u, r, &v, &text);
    if (may) auth_print_supposed(u, &v, &s->place, &supposed);
    if (supposed.len)
        buf_printf(&text, ", if the connection satisfies %.*s", STR_ARG(buf_str(&supposed)));
    if (v.by) auth_word_print(v.by, &rule);
    if (call->json) {
        buf_append_u8(&out, '{');
        json_put_text(&out, &first, "user", auth_user_name(u));
        json_put_bool(&out, &first, "allowed", may);
        json_put_text(&out, &first, "reason", str_of(auth_reason_name(v.reason)));
        json_put_text(&out, &first, "rule", buf_str(&rule));
        json_put_text(&out, &first, "role", v.role);
        json_put_text(&out, &first, "supposed", buf_str(&supposed));
        json_put_text(&out, &first, "sentence", buf_str(&text));
        buf_append_text(&out, "}\n");
        fwrite(buf_bytes(&out), 1, out.len, stdout);
    } else {
        printf("%.*s\n", STR_ARG(buf_str(&text)));
        if (!auth_user_rules(u)->on) printf("the user is off: new logins are refused\n");
    }
    buf_done(&text);
    buf_done(&rule);
    buf_done(&supposed);
    buf_done(&out);
    return may ? 0 : 1;
}

static int tell(struct verb_call *call, const struct auth_user *u, const struct auth_request *r,
                const struct scene *s)
{
    struct auth_verdict v;

    auth_may(u, r, &s->place, &v);
    return print_verdict(call, u, r, s, v);
}

static int tell_kafka(struct verb_call *call, const struct auth_user *u,
                      const struct auth_acl_question *q, const struct scene *s)
{
    struct auth_rules *everyone = auth_rules_parse(role_rules(&call->answer, STR(AUTH_EVERYONE)));
    struct auth_verdict v;

    auth_acl_allows(u, everyone, q, &s->place, &v);
    int status = print_verdict(call, u, &(struct auth_request){0}, s, v);
    auth_rules_free(everyone);
    return status;
}

/* Q.TOPIC needs a right on its topic, too. */
static int explain_redis(struct verb_call *call, const struct auth_user *u,
                         const struct redis_command *cmd, const struct scene *s)
{
    struct rights_question q = redis_rights_question(s->keyspace, u, cmd, s->argv, s->argc);
    bool has_topic = str_is_word(s->argv[0], "q.topic") && s->argc > 2;
    enum kafka_operation op = cmd->flags & CMD_WRITE ? KAFKA_OP_WRITE : KAFKA_OP_READ;
    struct auth_verdict v;

    auth_may(u, &q.request, &s->place, &v);
    int status = has_topic && v.reason == AUTH_OK
                     ? tell_kafka(
                           call, u,
                           &(struct auth_acl_question){op, KAFKA_ON_TOPIC, .name = s->argv[2]}, s)
                     : print_verdict(call, u, &q.request, s, v);
    rights_question_done(&q);
    return status;
}

/* kafka OPERATION RESOURCE [NAME] */
static int explain_kafka(struct verb_call *call, const struct auth_user *u, const struct scene *s)
{
    struct auth_acl_question q = {.name = s->argc > 3 ? s->argv[3] : KAFKA_CLUSTER_NAME};

    if (s->argc >= 3) {
        q.operation = auth_operation_named(s->argv[1]);
        q.resource = auth_resource_named(s->argv[2]);
    }
    if (q.operation <= KAFKA_OP_ALL || !q.resource ||
        s->argc != (q.resource == KAFKA_ON_CLUSTER ? 3 : 4))
        return call_fail(call, "INVALID",
                         "expected an operation and a resource, such as `kafka read topic orders` "
                         "or `kafka describe cluster`");
    return tell_kafka(call, u, &q, s);
}

static int explain(struct verb_call *call)
{
    struct scene s = {0};
    str argv[VERB_WORDS_MAX], name = str_of(call->words[0]);
    struct auth_request verb;

    const char *problem = read_scene(call, argv, &s);
    if (problem) return call_fail(call, "INVALID", "%s", problem);
    if (!call_get(call, "/v1/users")) return call_status(call);
    str rules = find_rules(&call->answer, "users", name);
    if (!rules.len)
        return call_fail(call, "NOSUCH", "there is no user %s; quorate user list shows them",
                         call->words[0]);
    struct auth_user *u = auth_user_new(name, rules, role_rules, &call->answer);
    if (!u) return call_fail(call, "UNSUPPORTED", "the user's rules need a newer program");
    if (!s.keyspace.len) s.keyspace = auth_user_home(u);
    int status;
    const struct redis_command *cmd = redis_command_find(s.argv[0]);
    if (cmd && cmd->flags & CMD_CONTAINER && s.argc > 1) cmd = redis_sub(cmd, s.argv[1]);
    if (find_verb(s.argv[0], s.keyspace, &verb)) {
        status = tell(call, u, &verb, &s);
    } else if (str_is_word(s.argv[0], "kafka")) {
        status = explain_kafka(call, u, &s);
    } else if (!cmd || !command_takes(cmd, s.argc)) {
        status = call_fail(call, "INVALID",
                           cmd ? "invalid arguments for %.*s" : "there is no command %.*s",
                           STR_ARG(s.argv[0]));
    } else {
        status = explain_redis(call, u, cmd, &s);
    }
    auth_user_free(u);
    return status;
}

/* ---- the nouns ---- */

static const struct verb verbs[] = {
    {"list", "", "list all users and their rules", 0, 0, 0, list, NULL},
    {"get", "NAME", "print the rules in the format that `set` accepts", 1, 1, 0, get, NULL},
    {"set", "NAME RULE...",
     "create a user or change its rules: on, off, role=NAME, +get, -@admin, '~orders:*', "
     "home=KEYSPACE, from=10.0.0.0/8, ... (docs/reference/security.md)",
     2, VERB_WORDS_MAX, VERB_POSTS | VERB_MINUS, set, NULL},
    {"password", "NAME [scram]",
     "set a user's password, from a prompt or one line of standard input; with scram, also for "
     "Kafka's SCRAM",
     1, 2, VERB_POSTS, password, NULL},
    {"key", "ACTION [NAME] [KEY-ID] [days=N]",
     "access keys for S3: create NAME prints a new one; import NAME KEY-ID reads its secret from "
     "standard input; drop NAME KEY-ID; list",
     1, 3, VERB_ROWS | VERB_ONCE | VERB_TELLS, user_key_run, NULL},
    {"del", "NAME", "delete a user and close its connections", 1, 1, VERB_POSTS, del, &flags_yes},
    {"explain",
     "NAME [keyspace=NAME] [from=ADDRESS] [at=TIME] [cert=NAME] [ou=NAME] COMMAND [KEY...]",
     "show whether a user may run a command, and the deciding rule; exit status 1 if denied", 2,
     VERB_WORDS_MAX, VERB_MINUS | VERB_TELLS, explain, NULL},
};

const struct noun user_noun = {
    "user",
    "Manage users and their permissions. Until you create the first user, local clients have full "
    "access.",
    verbs, ARRAY_LEN(verbs),
    "  quorate user set admin on role=admin\n"
    "  quorate user password admin\n"
    "  quorate user set shop on +@read +@write '~cart:*' home=orders from=10.0.0.0/8\n"
    "  quorate user explain shop get cart:7\n"
    "  quorate user set billing on allow=read:topic:orders allow=read:group:billing\n"
    "  quorate user explain billing kafka read topic orders\n"
    "  quorate user key create shop days=90\n"
    "  quorate user set default off\n"};

static const struct verb role_verbs[] = {
    {"list", "", "list all roles and their rules", 0, 0, 0, list, NULL},
    {"get", "NAME", "print the rules in the format that `set` accepts", 1, 1, 0, get, NULL},
    {"set", "NAME RULE...", "create a role or change its rules (docs/reference/security.md)", 2,
     VERB_WORDS_MAX, VERB_POSTS | VERB_MINUS, set, NULL},
    {"del", "NAME", "delete a role; its users lose the permissions that it granted", 1, 1,
     VERB_POSTS, del, &flags_yes},
};

const struct noun role_noun = {
    "role",
    "Manage roles. A role is a set of rules that users get with role=NAME.\n"
    "The roles admin, operator, writer and reader are built in.",
    role_verbs, ARRAY_LEN(role_verbs),
    "  quorate role set clerk +@read '~orders:*' hours=mon-fri/08:00-18:00\n"
    "  quorate user set alice on role=clerk\n"};
