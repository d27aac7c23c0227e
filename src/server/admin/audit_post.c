/* The audit log's line for a POST that passed the access check. Every route gets one: none opts in
 * or out. A refusal has its own line (login.c). */
#include "server/admin/admin_internal.h"

#include "base/escape.h"
#include "server/node/audit.h"

#define PEER_NAME_BYTES 128

static bool is_secret(str name)
{
    static const char *const names[] = {"password", "secret", "token", "rules", "key", "requests"};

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

void admin_audit_begin(struct admin_request *r)
{
    struct admin_client *c = r->client;
    char from[PEER_NAME_BYTES];

    if (!r->is_post || !r->door->self->config.has_audit) return;
    assert(!c->audit.what.len);
    buf_append_text(&c->audit.what, "POST ");
    escape_word(&c->audit.what, r->path);
    for (u32 i = 0; i < r->params->count; i++) put_param(&c->audit.what, &r->params->rows[i]);
    env_peer_name(r->door->env, &c->stream, from, sizeof from);
    c->audit.from = str_copy(str_of(from));
    if (!access_is_open(node_access(r->door->node)))
        c->audit.user = str_copy(principal_name(&c->principal));
}

void admin_audit_end(struct admin_client *c, u32 status)
{
    if (!c->audit.what.len) return;
    audit_tell(node_audit(c->door->node),
               &(struct audit_event){.event = "admin",
                                     .user = c->audit.user,
                                     .from = c->audit.from,
                                     .what = buf_str(&c->audit.what),
                                     .status = status,
                                     .result = status ? NULL : AUDIT_UNKNOWN});
    buf_done(&c->audit.what);
    str_free(&c->audit.user);
    str_free(&c->audit.from);
}
