#include "cli/backup/restore_users.h"

#include "base/percent.h"
#include "security/auth/acl.h"
#include "base/hex.h"
#include "base/mem.h"
#include "cli/client/who.h"

enum { ASK_MS = 5000, POST_WORDS_MAX = 32, POST_BYTES_MAX = 4096 }; /* older nodes: 40, 8 KiB */

struct account { /* a user or a role of the backup */
    bool is_role, is_done;
    str name, rules; /* owned */
};

struct accounts {
    struct restore_users *result;
    struct account *all;
    u32 count, cap;
    struct json present; /* the cluster's answer to /v1/users */
};

/* ---- requests ---- */

static bool post(struct verb_call *call, bool is_role, str name, const char *verb, str body)
{
    struct buf path = {0};

    buf_append_text(&path, is_role ? "/v1/roles/" : "/v1/users/");
    percent_append(&path, name, "");
    buf_append_text(&path, verb);
    buf_append_u8(&path, 0);
    bool ok = call_post_plain(call, (const char *)buf_bytes(&path), body);
    buf_done(&path);
    return ok;
}

/* Long rules take several requests. A user is off until the last one. */
static bool set_rules(struct verb_call *call, const struct account *a, bool stays_off)
{
    struct buf body = {0};
    str rules = a->rules;
    bool is_on = str_equal(auth_rules_next_word(&rules), STR("on"));
    bool ok = true;
    u32 words = 0;

    buf_append_text(&body, a->is_role ? "restore=1" : "restore=1&word=reset");
    for (str word; ok && (word = auth_rules_next_word(&rules)).len; words++) {
        if (words == POST_WORDS_MAX || (words && body.len + 3 * word.len > POST_BYTES_MAX)) {
            ok = post(call, a->is_role, a->name, "", buf_str(&body));
            buf_clear(&body);
            buf_append_text(&body, "restore=1");
            words = 0;
        }
        buf_append_text(&body, "&word=");
        percent_append(&body, word, "");
    }
    if (is_on && !stays_off) buf_append_text(&body, "&word=on");
    ok = ok && post(call, a->is_role, a->name, "", buf_str(&body));
    buf_done(&body);
    return ok;
}

static bool read_present(struct accounts *s)
{
    struct verb_call *call = s->result->call;

    if (!call_get(call, "/v1/users")) return false;
    json_done(&s->present);
    s->present = call->answer;
    call->answer = (struct json){0};
    return true;
}

/* A user who may restore keys need not be allowed to see users. */
bool restore_users_look(struct restore_users *u)
{
    struct http_request q = {
        .place = u->call->place, .method = "GET", .path = "/v1/users", .timeout_ms = ASK_MS};
    struct http_answer a;

    http_ask(&q, &a);
    bool is_forbidden = a.status == 403;
    http_answer_done(&a);
    if (is_forbidden) return true;
    if (!call_get(u->call, "/v1/users")) return false;
    u->is_open = json_get_true(&u->call->answer, 0, "open");
    return true;
}

/* ---- what the backup and the cluster have ---- */

static struct account *find(const struct accounts *s, bool is_role, str name)
{
    for (u32 i = 0; i < s->count; i++)
        if (s->all[i].is_role == is_role && str_equal(s->all[i].name, name)) return &s->all[i];
    return NULL;
}

/* Empty: the cluster has none of that name. */
static str present_rules(const struct accounts *s, bool is_role, str name)
{
    const struct json *j = &s->present;
    u32 all = json_get(j, 0, is_role ? "roles" : "users");

    for (u32 i = json_each(j, all, 0); i; i = json_each(j, all, i))
        if (str_equal(json_get_str(j, i, "name"), name)) return json_get_str(j, i, "rules");
    return (str){0};
}

static str backup_role_rules(void *context, str name)
{
    const struct account *role = find(context, true, name);
    return role ? role->rules : (str){0};
}

static bool next_role(str *rules, str *role)
{
    const str prefix = STR("role=");

    for (str word; (word = auth_rules_next_word(rules)).len;) {
        if (word.len <= prefix.len || !mem_equal(word.at, prefix.at, prefix.len)) continue;
        *role = str_from(word.at + prefix.len, word.len - prefix.len);
        return true;
    }
    return false;
}

/* A user keeps the name of a role that was dropped. The role `*` applies to every user. */
static bool is_named_by_present_user(const struct accounts *s, str name)
{
    const struct json *j = &s->present;
    u32 all = json_get(j, 0, "users");

    if (str_equal(name, STR(AUTH_EVERYONE)) && !json_get_true(j, 0, "open")) return true;
    for (u32 i = json_each(j, all, 0); i; i = json_each(j, all, i))
        for (str rules = json_get_str(j, i, "rules"), role; next_role(&rules, &role);)
            if (str_equal(role, name)) return true;
    return false;
}

static bool has_other_role(struct accounts *s, str rules)
{
    str everyone = backup_role_rules(s, STR(AUTH_EVERYONE));

    if (everyone.len && !str_equal(everyone, present_rules(s, true, STR(AUTH_EVERYONE))))
        return true;
    for (str role; next_role(&rules, &role);)
        if (!auth_role_named(role) &&
            !str_equal(backup_role_rules(s, role), present_rules(s, true, role)))
            return true;
    return false;
}

static bool needs_no_password(str rules)
{
    struct auth_rules *parsed = auth_rules_parse(rules);
    bool needs_none = parsed && parsed->on && parsed->nopass;

    auth_rules_free(parsed);
    return needs_none;
}

static bool is_administrator(struct accounts *s, const struct account *a)
{
    struct auth_user *user = auth_user_new(a->name, a->rules, backup_role_rules, s);
    struct auth_request request = auth_verb_request(AUTH_ADMIN_USERS, (str){0});
    struct auth_verdict verdict;
    bool is = user && auth_user_rules(user)->on && auth_may(user, &request, NULL, &verdict);

    auth_user_free(user);
    return is;
}

/* ---- restoring ---- */

static void tell(const struct account *a, const char *what)
{
    (void)fprintf(stderr, "%s %.*s %s\n", a->is_role ? "role" : "user", STR_ARG(a->name), what);
}

static bool add_role(struct accounts *s, const struct account *a)
{
    str present = present_rules(s, true, a->name);

    if (present.len) {
        if (!str_equal(present, a->rules)) tell(a, "already exists and keeps its different rules");
        return true;
    }
    if (is_named_by_present_user(s, a->name)) {
        tell(a, "is not restored: existing users refer to it and would gain its rights");
        return true;
    }
    s->result->roles++;
    return set_rules(s->result->call, a, false);
}

static bool add_user(struct accounts *s, struct account *a)
{
    bool is_live = !s->result->temporary[0];
    const char *off = NULL;

    if (a->is_role || a->is_done) return true;
    a->is_done = true;
    if (is_live && present_rules(s, false, a->name).len) {
        tell(a, "already exists and keeps its rules and passwords");
        return true;
    }
    if (is_live && needs_no_password(a->rules)) off = "is restored as off: it needs no password";
    if (has_other_role(s, a->rules))
        off = "is restored as off: one of its roles differs in this cluster";
    if (off) tell(a, off);
    s->result->users++;
    return set_rules(s->result->call, a, off != NULL);
}

static bool become_administrator(struct restore_users *u)
{
    u8 random[RESTORE_SECRET_BYTES + AUTH_SALT_BYTES + 4];
    const u8 *salt = random + RESTORE_SECRET_BYTES;
    struct buf hash = {0}, body = {0};
    char name[sizeof u->temporary];

    cipher_random(random, sizeof random);
    hex_write(random, RESTORE_SECRET_BYTES, u->password);
    (void)snprintf(name, sizeof name, "restore-%08x", get_u32(salt + AUTH_SALT_BYTES));
    auth_hash_password(str_of(u->password), salt, &hash);
    buf_append_text(&body, "word=on&word=role%3Dadmin&word=");
    percent_append(&body, buf_str(&hash), "");
    bool ok = post(u->call, false, str_of(name), "", buf_str(&body));
    buf_done(&hash);
    buf_done(&body);
    if (!ok) return false;
    mem_copy(u->temporary, name, sizeof name);
    u->is_open = false;
    who_become(name, u->password);
    return true;
}

/* The first user brings open users with it, which are closed as early as possible. One
 * administrator comes before that, so that a restore that is killed locks nobody out. */
static bool replace_open_users(struct accounts *s, bool (*is_in_backup)(void *, str), void *context)
{
    const struct json *j = &s->present;
    u32 first = 0;

    while (first < s->count && (s->all[first].is_role || !is_administrator(s, &s->all[first])))
        first++;
    if (!become_administrator(s->result) || !read_present(s)) return false;
    bool ok = first == s->count || add_user(s, &s->all[first]);
    u32 all = json_get(j, 0, "users");
    for (u32 i = json_each(j, all, 0); i && ok; i = json_each(j, all, i)) {
        str name = json_get_str(j, i, "name");
        struct account *a = find(s, false, name);
        if (a)
            ok = add_user(s, a);
        else if (is_in_backup(context, name))
            ok = post(s->result->call, false, name, "/drop", STR(""));
    }
    return ok;
}

static bool add_all(struct accounts *s, bool (*is_in_backup)(void *, str), void *context)
{
    bool ok = read_present(s);
    bool has_users = false;

    for (u32 i = 0; i < s->count && ok; i++) {
        has_users |= !s->all[i].is_role;
        if (s->all[i].is_role) ok = add_role(s, &s->all[i]);
    }
    ok = ok && read_present(s);
    if (ok && has_users && json_get_true(&s->present, 0, "open"))
        ok = replace_open_users(s, is_in_backup, context);
    for (u32 i = 0; i < s->count && ok; i++) ok = add_user(s, &s->all[i]);
    return ok;
}

bool restore_users(struct restore_users *u, struct backup_reader *reader,
                   bool (*is_in_backup)(void *context, str keyspace), void *context)
{
    struct accounts s = {.result = u};
    struct backup_row row;

    while (backup_reader_next(reader, &row)) {
        if (row.type != BACKUP_USER && row.type != BACKUP_ROLE) continue;
        s.all = mem_grow(s.all, s.count, &s.cap, sizeof *s.all);
        s.all[s.count++] = (struct account){.is_role = row.type == BACKUP_ROLE,
                                            .name = str_copy(row.key),
                                            .rules = str_copy(row.value)};
    }
    bool ok = !reader->problem[0] && add_all(&s, is_in_backup, context);
    for (u32 i = 0; i < s.count; i++) {
        str_free(&s.all[i].name);
        str_free(&s.all[i].rules);
    }
    mem_free(s.all);
    json_done(&s.present);
    return ok;
}

bool restore_users_end(struct restore_users *u)
{
    if (!u->temporary[0]) return true;
    bool ok = post(u->call, false, str_of(u->temporary), "/drop", STR(""));
    if (ok)
        (void)fprintf(stderr, "the users of the backup are now active: log in as one of them\n");
    else /* it may be the only administrator */
        (void)fprintf(
            stderr,
            "the temporary administrator %s still exists, with the password %s: delete it\n",
            u->temporary, u->password);
    return ok;
}
