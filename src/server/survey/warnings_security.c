/* Warnings about authentication, certificates, residency and erasure. */
#include "server/survey/warnings_internal.h"

#include "base/units.h"
#include "wire/remedy/remedy.h"

#include <stdio.h>

static void warn_of_anonymous(const struct json *l, u64 id, struct warnings *w)
{
    str remedy = json_get_str(l, 0, "anonymous-remedy"); /* releases send only "unguarded" */
    bool has_no_users = json_get_true(l, 0, "unguarded");
    str unproven = json_get_str(l, 0, "unproven-remedy");

    if (unproven.len)
        warnings_add(w, WARNING_NOTE,
                     "node %lu lets any host connect as a member, without authentication: %.*s", id,
                     STR_ARG(unproven));
    if (!remedy.len && !has_no_users) return;
    warnings_add(w, WARNING_NOTE,
                 "node %lu serves other machines without a password, and %s; to fix this, %.*s", id,
                 has_no_users ? "the cluster has no users, so every client has full access"
                              : "`quorate user list` shows the users that have no password",
                 STR_ARG(remedy.len ? remedy : STR("upgrade the node")));
}

static void warn_of_certificates(const struct json *l, u64 id, struct warnings *w)
{
    u32 tls = json_get(l, 0, "tls");
    str problem = tls ? json_get_str(l, tls, "problem") : STR("");

    if (tls && json_get_true(l, tls, "ends-soon"))
        warnings_add(w, WARNING_TROUBLE, REMEDY_CERTIFICATE_EXPIRES, id);
    if (problem.len)
        warnings_add(
            w, WARNING_TROUBLE,
            "node %lu could not load its new certificates and still uses the previous ones: %.*s",
            id, STR_ARG(problem));
}

/* A node's own certificate has the warning above. All nodes report the same access key. */
static void warn_of_expiries(const struct json *l, u64 id, bool *is_key_reported,
                             struct warnings *w)
{
    u32 all = json_get(l, 0, "expiring");

    for (u32 e = all ? json_each(l, all, 0) : 0; e; e = json_each(l, all, e)) {
        str type = json_get_str(l, e, "type"), name = json_get_str(l, e, "name");
        u64 left = json_get_u64(l, e, "seconds-left");
        char when[64] = "has expired";
        if (left) (void)snprintf(when, sizeof when, "expires in %s", units_ms(left * 1000).at);
        if (str_equal(type, STR("authority")) || str_equal(type, STR("intermediate"))) {
            warnings_add(w, WARNING_TROUBLE, REMEDY_AUTHORITY_EXPIRES, id, STR_ARG(name), when);
        } else if (str_equal(type, STR("server"))) {
            warnings_add(w, WARNING_TROUBLE, REMEDY_SERVER_CERTIFICATE_EXPIRES, id, STR_ARG(name),
                         when);
        } else if (str_equal(type, STR("access-key")) && !*is_key_reported) {
            warnings_add(w, WARNING_NOTE, REMEDY_ACCESS_KEY_EXPIRES, when);
            *is_key_reported = true;
        }
    }
}

/* A node of an earlier release does not say. */
static bool stores_clear_text(const struct survey_node *n)
{
    return n->answers && json_get(&n->local, 0, "encrypted") &&
           !json_get_true(&n->local, 0, "encrypted");
}

static void warn_of_clear_text(const struct survey *s, struct warnings *w)
{
    bool any_encrypts = false;

    for (const struct survey_node *n = s->each; n < s->each + s->count; n++)
        any_encrypts |= n->answers && json_get_true(&n->local, 0, "encrypted");
    for (const struct survey_node *n = s->each; any_encrypts && n < s->each + s->count; n++)
        if (stores_clear_text(n))
            warnings_add(w, WARNING_TROUBLE, REMEDY_NODE_NOT_ENCRYPTED, n->id);
}

/* One warning for the adjacent groups of a keyspace. */
static void warn_of_residency(const struct survey *s, struct warnings *w)
{
    u32 groups = json_get(&s->groups, 0, "groups");
    str warned = {0};

    for (u32 g = json_each(&s->groups, groups, 0); g; g = json_each(&s->groups, groups, g)) {
        str name = json_get_str(&s->groups, g, "keyspace");
        if (!json_get_true(&s->groups, g, "breaks-residency") || str_equal(name, warned)) continue;
        warned = name;
        warnings_add(w, WARNING_TROUBLE, REMEDY_RESIDENCY_BROKEN, STR_ARG(name), STR_ARG(name));
    }
}

static void warn_of_unpurged(const struct survey *s, struct warnings *w)
{
    for (const struct survey_node *n = s->each; n < s->each + s->count; n++) {
        u32 all = n->answers ? json_get(&n->local, 0, "unpurged") : 0;
        if (!all) continue;
        str name = json_str(&n->local, json_each(&n->local, all, 0));
        warnings_add(w, WARNING_NOTE,
                     stores_clear_text(n) ? REMEDY_PURGE_NEEDS_ENCRYPTION
                                          : REMEDY_SUBJECTS_NOT_PURGED,
                     STR_ARG(name), STR_ARG(name));
        return;
    }
}

static void warn_of_provider(const struct json *l, u64 id, struct warnings *w)
{
    str problem = json_get_str(l, 0, "oidc-problem");

    if (problem.len)
        warnings_add(w, WARNING_TROUBLE,
                     "node %lu could not fetch the keys of --oidc-issuer, so tokens of a new key "
                     "fail: %.*s",
                     id, STR_ARG(problem));
}

void warnings_of_security(const struct survey *s, struct warnings *w)
{
    bool is_key_reported = false;

    for (const struct survey_node *n = s->each; n < s->each + s->count; n++) {
        if (!n->answers) continue;
        warn_of_certificates(&n->local, n->id, w);
        warn_of_expiries(&n->local, n->id, &is_key_reported, w);
        warn_of_provider(&n->local, n->id, w);
        warn_of_anonymous(&n->local, n->id, w);
    }
    warn_of_clear_text(s, w);
    warn_of_residency(s, w);
    warn_of_unpurged(s, w);
}
