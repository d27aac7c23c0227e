/* The audit log's line for a POST that passed the access check. Every route gets one: none opts in
 * or out. A refusal has its own line (login.c). */
#include "frontend/admin/admin_internal.h"

#include "base/escape.h"
#include "server/node/audit.h"

#define PEER_NAME_BYTES 128

static bool is_secret(str name)
{
    static const char *const names[] = {"password", "secret",   "token", "rules",
                                        "key",      "requests", "object"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (str_equal(name, str_of(names[i]))) return true;
    return false;
}

static void put_param(struct buf *out, const struct admin_param *p)
{
    buf_append_u8(out, ' ');
    escape_word(out, p->name);
    buf_append_u8(out, '=');
    if (is_secret(p->name))
        buf_append_text(out, AUDIT_HIDDEN);
    else if (str_equal(p->name, STR("word")))
        audit_put_rule(out, p->value);
    else
        escape_word(out, p->value);
}

/* Returns whether the path names a user or a role. */
static bool put_path(struct buf *out, str path)
{
    const str users = STR("/v1/users/"), roles = STR("/v1/roles/");

    if (!str_begins(path, users) && !str_begins(path, roles)) {
        escape_word(out, path);
        return false;
    }
    size_t prefix = str_begins(path, users) ? users.len : roles.len;
    str name = str_copy(str_from(path.at + prefix, path.len - prefix));
    buf_append(out, path.at, prefix);
    audit_put_name(out, admin_decode_name(name));
    str_free(&name);
    return true;
}

void admin_audit_begin(struct admin_request *r)
{
    struct admin_client *c = r->client;
    char from[PEER_NAME_BYTES];

    if (!r->is_post || !r->door->self->config.has_audit) return;
    assert(!c->audit.what.len);
    buf_append_text(&c->audit.what, "POST ");
    bool has_rules = put_path(&c->audit.what, r->path);
    for (u32 i = 0; i < r->params->count; i++)
        has_rules |= str_equal(r->params->rows[i].name, STR("word"));
    if (has_rules && r->params->count)
        buf_printf(&c->audit.if_refused, "%.*s (%u more)", STR_ARG(buf_str(&c->audit.what)),
                   r->params->count);
    for (u32 i = 0; i < r->params->count; i++) put_param(&c->audit.what, &r->params->rows[i]);
    env_peer_name(r->door->env, &c->http.stream, from, sizeof from);
    c->audit.from = str_copy(str_of(from));
    if (!access_is_open(node_access(r->door->node)))
        c->audit.user = str_copy(principal_name(&c->principal));
}

void admin_audit_end(struct admin_client *c, u32 status)
{
    if (!c->audit.what.len) return;
    bool may_be_done = !status || status == 200 || status == 504;
    const struct buf *what = c->audit.if_refused.len && !may_be_done ? &c->audit.if_refused
                                                                     : &c->audit.what;
    audit_tell(node_audit(c->door->node),
               &(struct audit_event){.event = "admin",
                                     .user = c->audit.user,
                                     .from = c->audit.from,
                                     .what = buf_str(what),
                                     .status = status,
                                     .result = status ? NULL : AUDIT_UNKNOWN});
    buf_done(&c->audit.what);
    buf_done(&c->audit.if_refused);
    str_free(&c->audit.user);
    str_free(&c->audit.from);
}
