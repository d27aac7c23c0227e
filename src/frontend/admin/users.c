/* Users and roles as people read and write them: rules in the words of auth/rules.h. Hashes of passwords leave for a backup
 * alone; others are told that there is one. */
#include "base/percent.h"
#include "security/auth/access_key.h"
#include "security/auth/scram.h"
#include "server/access/access.h"
#include "frontend/admin/commands.h"

#include <stdlib.h>

str admin_decode_name(str name)
{
    percent_read(name, PERCENT_LENIENT, (u8 *)(uintptr_t)name.at, &name);
    return name;
}

static str name_of(const struct admin_request *r) { return admin_decode_name(r->name); }

/* ---- shown ---- */

static void put_access_keys(struct buf *out, const struct auth_set *own)
{
    struct access_key key;
    u32 count = 0;

    for (u32 i = 0; i < own->count; i++) {
        bool first = true;
        if (own->words[i].kind != AUTH_ACCESS_KEY || !access_key_parse(own->words[i].text, &key))
            continue;
        buf_append_text(out, count++ ? ",{" : ",\"access-keys\":[{");
        json_put_text(out, &first, "id", key.id);
        json_put_number(out, &first, "expires", key.expires_s);
        buf_append_u8(out, '}');
    }
    if (count) buf_append_u8(out, ']');
}

static void put_rules(struct buf *out, str name, bool is_role, str text)
{
    struct auth_rules *r = auth_rules_parse(text);
    struct buf rules = {0};
    bool first = true;
    u32 passwords = 0;

    buf_append_u8(out, '{');
    json_put_text(out, &first, "name", name);
    if (r && !is_role) {
        struct auth_set *own = r->sets[0];
        for (u32 i = own->count; i-- > 0;) passwords += own->words[i].kind == AUTH_PASSWORD;
        json_put_bool(out, &first, "on", r->on);
        json_put_bool(out, &first, "without-password", r->nopass);
        json_put_number(out, &first, "passwords", passwords);
        if (scram_find(own, SCRAM_SHA_256) || scram_find(own, SCRAM_SHA_512))
            json_put_bool(out, &first, "scram", true);
        put_access_keys(out, own);
    }
    if (r) auth_rules_print_public(r, &rules);
    if (!r) json_put_bool(out, &first, "understood", false); /* of a newer program */
    json_put_text(out, &first, "rules", buf_str(&rules));
    buf_append_u8(out, '}');
    buf_done(&rules);
    auth_rules_free(r);
}

static int by_name(const void *a, const void *b)
{
    const struct core_user *const *x = a, *const *y = b;
    return str_compare(core_str(&(*x)->name), core_str(&(*y)->name));
}

static void put_all(struct buf *out, const struct core *map, bool is_role)
{
    u32 count;
    const struct core_user *const *all = core_users(map, &count);
    const struct core_user **users = mem_zalloc_array(count + 1, sizeof *users);
    const char *blank = "";

    mem_copy((void *)users, (const void *)all, count * sizeof *users);
    qsort((void *)users, count, sizeof *users, by_name);
    for (u32 i = 0; i < count; i++) {
        if (users[i]->is_role != is_role) continue;
        buf_append_text(out, blank);
        put_rules(out, core_str(&users[i]->name), is_role, users[i]->rules);
        blank = ",";
    }
    for (const struct auth_role *r = auth_roles; is_role && r->name; r++, blank = ",") {
        buf_append_text(out, blank);
        put_rules(out, str_of(r->name), true, str_of(r->rules));
    }
    mem_free((void *)users);
}

void admin_get_users(struct admin_request *r)
{
    const struct core *map = admin_map(r);
    struct buf *out = &r->reply->body;
    bool first = true;

    if (!map) return;
    r->reply->type = "application/json";
    buf_append_u8(out, '{');
    json_put_number(out, &first, "epoch", core_cluster(map)->epoch);
    json_put_bool(out, &first, "open", !core_has_users(map));
    json_put_name(out, &first, "users");
    buf_append_u8(out, '[');
    put_all(out, map, false);
    buf_append_u8(out, ']');
    json_put_name(out, &first, "roles");
    buf_append_u8(out, '[');
    put_all(out, map, true);
    buf_append_text(out, "]}\n");
}

void admin_get_backup_users(struct admin_request *r)
{
    const struct core *map = admin_map(r);
    struct buf *out = &r->reply->body;
    u32 count;

    if (!map) return;
    const struct core_user *const *all = core_users(map, &count);
    r->reply->type = "application/json";
    buf_append_text(out, "{\"users\":[");
    for (u32 i = 0; i < count; i++) {
        bool first = true;
        buf_append_text(out, i ? ",{" : "{");
        json_put_text(out, &first, "name", core_str(&all[i]->name));
        json_put_bool(out, &first, "role", all[i]->is_role);
        json_put_text(out, &first, "rules", all[i]->rules);
        buf_append_u8(out, '}');
    }
    buf_append_text(out, "]}\n");
}

static void get_one(struct admin_request *r, bool is_role)
{
    const struct core *map = admin_map(r);
    struct buf *out = &r->reply->body;
    bool first = true;

    if (!map) return;
    str name = name_of(r), rules = access_rules(map, is_role, name);
    const struct auth_role *known = is_role ? auth_role_named(name) : NULL;
    if (known) rules = str_of(known->rules);
    if (!rules.len) {
        admin_refuse(r->reply, 404, "NOSUCH", "there is no %s %.*s; quorate %s list shows them",
                     is_role ? "role" : "user", STR_ARG(name), is_role ? "role" : "user");
        return;
    }
    r->reply->type = "application/json";
    buf_append_u8(out, '{');
    json_put_name(out, &first, is_role ? "role" : "user");
    put_rules(out, name, is_role, rules);
    buf_append_text(out, "}\n");
}

void admin_get_user(struct admin_request *r) { get_one(r, false); }
void admin_get_role(struct admin_request *r) { get_one(r, true); }

/* ---- changed ---- */

static bool make(struct admin_request *r, const struct core *map, struct core_command *cmd,
                 bool is_role, bool drops)
{
    str words[ADMIN_PARAMS_MAX];
    struct access_wish wish = {
        .is_role = is_role, .drops = drops, .name = name_of(r), .words = words};

    wish.is_closed = r->door->self->is_closed;
    wish.is_restored = !drops && str_equal(admin_param(r->params, "restore"), STR("1"));
    for (u32 i = 0; i < r->params->count && !drops; i++) {
        struct admin_param *p = &r->params->rows[i];
        if (!str_equal(p->name, STR("word"))) continue;
        p->used = true;
        words[wish.count++] = p->value;
    }
    const char *problem = access_change(map, &wish, &r->made, cmd);
    if (problem && wish.bad < wish.count)
        admin_refuse(r->reply, 400, "INVALID", "%.*s: %s", (int)size_min(words[wish.bad].len, 128),
                     (const char *)words[wish.bad].at, problem);
    else if (problem)
        admin_refuse(r->reply, 400, "INVALID", "%s", problem);
    return !problem;
}

bool admin_make_user_set(struct admin_request *r, const struct core *map, struct core_command *cmd)
{
    return make(r, map, cmd, false, false);
}

bool admin_make_user_drop(struct admin_request *r, const struct core *map, struct core_command *cmd)
{
    return make(r, map, cmd, false, true);
}

bool admin_make_role_set(struct admin_request *r, const struct core *map, struct core_command *cmd)
{
    return make(r, map, cmd, true, false);
}

bool admin_make_role_drop(struct admin_request *r, const struct core *map, struct core_command *cmd)
{
    return make(r, map, cmd, true, true);
}
