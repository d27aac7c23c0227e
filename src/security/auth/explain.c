/* Verdicts in words; verbs and roles that every cluster has. */
#include "security/auth/auth.h"

#include "base/assert.h"

/* ---- what is there from the beginning ---- */

const struct auth_role auth_roles[] = {
    {"admin", "on ~* &* +@all keyspace=*", "everything, in every keyspace"},
    {"operator", "on -@all +admin.read +info +ping +@connection keyspace=*",
     "views the cluster's state, but no data"},
    {"writer", "on ~* &* +@all -@admin -@dangerous +info", "reads and writes"},
    {"reader", "on ~* &* +@read +@connection +@pubsub -publish -spublish -@admin -@dangerous +time",
     "reads and subscribes"},
    {0},
};

const struct auth_role *auth_role_named(str name)
{
    for (const struct auth_role *r = auth_roles; r->name; r++)
        if (str_equal(name, str_of(r->name))) return r;
    return NULL;
}

struct auth_request auth_verb_request(enum auth_verb v, str keyspace)
{
    static const char *const names[AUTH_VERBS] = {"admin.read",   "admin.write", "admin.users",
                                                  "admin.backup", "admin.chaos", "admin.logs"};

    assert(v < AUTH_VERBS);
    return (struct auth_request){
        .command = str_of(names[v]), .categories = ACL_ADMIN | ACL_DANGEROUS, .keyspace = keyspace};
}

/* ---- addresses ---- */

bool auth_address_parse(str text, u8 out[16]) { return ip_parse(text, out); }

/* ---- sentences ---- */

const char *auth_reason_name(enum auth_reason r)
{
    static const char *const names[AUTH_REASONS] = {
        [AUTH_OK] = "ok",
        [AUTH_NO_MAP] = "no_map",
        [AUTH_NO_USER] = "no_user",
        [AUTH_PASSWORD_WRONG] = "password",
        [AUTH_TOO_MANY] = "too_many",
        [AUTH_NOT_LOCAL] = "not_local",
        [AUTH_FROM_ELSEWHERE] = "from",
        [AUTH_OTHER_HOURS] = "hours",
        [AUTH_OTHER_CERT] = "cert",
        [AUTH_COMMAND_DENIED] = "command",
        [AUTH_KEYSPACE_DENIED] = "keyspace",
        [AUTH_KEY_DENIED] = "key",
        [AUTH_CHANNEL_DENIED] = "channel",
    };
    assert(r < AUTH_REASONS);
    return names[r];
}

static void put_whose(const struct auth_user *u, const struct auth_verdict *v, struct buf *out)
{
    if (v->role.len)
        buf_printf(out, " of role %.*s", STR_ARG(v->role));
    else
        buf_printf(out, " of user %.*s", STR_ARG(auth_user_name(u)));
    if (v->set) buf_printf(out, ", selector %u", v->set);
}

static void put_word(const struct auth_verdict *v, struct buf *out)
{
    buf_append_text(out, "the rule ");
    auth_word_print(v->by, out);
}

static void put_quoted(const char *what, str name, struct buf *out)
{
    buf_printf(out, "%s '%.*s'", what, (int)size_min(name.len, 256), (const char *)name.at);
}

void auth_explain(const struct auth_user *u, const struct auth_request *r,
                  const struct auth_verdict *v, struct buf *out)
{
    buf_append_text(out, v->reason ? "no: " : "yes: ");
    switch (v->reason) {
    case AUTH_NO_MAP: buf_append_text(out, "this node does not know the users yet"); return;
    case AUTH_NO_USER: buf_append_text(out, "the client has not authenticated"); return;
    case AUTH_PASSWORD_WRONG:
        buf_append_text(out, "there is no such user, it is off, or the password is wrong");
        return;
    case AUTH_TOO_MANY:
        buf_append_text(out, "too many failed logins came from this address");
        return;
    case AUTH_NOT_LOCAL: buf_append_text(out, AUTH_NOT_LOCAL_TEXT); return;
    case AUTH_KEY_DENIED:
        put_quoted("no rule allows the key", r->keys[v->at].name, out);
        put_whose(u, v, out);
        return;
    case AUTH_CHANNEL_DENIED:
        put_quoted("no rule allows the channel", r->channels[v->at], out);
        put_whose(u, v, out);
        return;
    case AUTH_KEYSPACE_DENIED:
        if (r->keyspace.len)
            put_quoted("no keyspace= allows", r->keyspace, out);
        else
            buf_append_text(
                out, "the request covers all keyspaces, and home= or keyspace= restricts the user");
        put_whose(u, v, out);
        return;
    default: break;
    }
    if (v->by)
        put_word(v, out);
    else
        buf_append_text(out, v->reason ? "no rule allows the command: -@all" : "the rule +@all");
    put_whose(u, v, out);
}
