/* From ACL bindings and command rules to a verdict on a Kafka operation. See acl.h. */
#include "security/auth/acl.h"

#include "base/mutant.h"

struct decision {
    const struct auth_user *user;
    const struct auth_rules *everyone;
    const struct auth_acl_question *question;
    const struct auth_place *place;
};

/* ---- bindings ---- */

/* The sets that may hold bindings: everyone's, the user's own, and those of its roles. */
static const struct auth_set *set_at(const struct decision *d, u32 index, str *role)
{
    if (!d->everyone) return auth_user_set(d->user, index, role);
    if (index) return auth_user_set(d->user, index - 1, role);
    *role = STR(AUTH_EVERYONE);
    return d->everyone->sets[0];
}

/* The operations of a binding that decide on `op`. Only an allow= implies others. */
static u32 deciding_operations(enum kafka_operation op, enum auth_kind kind)
{
    u32 operations = BIT(KAFKA_OP_ALL) | BIT(op);

    if (kind == AUTH_DENY && !MUTANT(kafka_deny_implies_describe)) return operations;
    if (op == KAFKA_OP_DESCRIBE)
        operations |= BIT(KAFKA_OP_READ) | BIT(KAFKA_OP_WRITE) | BIT(KAFKA_OP_DELETE) |
                      BIT(KAFKA_OP_ALTER);
    if (op == KAFKA_OP_DESCRIBE_CONFIGS) operations |= BIT(KAFKA_OP_ALTER_CONFIGS);
    return operations;
}

/* Everything but the name fits. An address that is only supposed is a good one. */
static bool applies(const struct decision *d, const struct auth_word *w, enum auth_kind kind)
{
    if (w->kind != kind || w->acl.resource != d->question->resource ||
        !(w->acl.operations & deciding_operations(d->question->operation, kind)))
        return false;
    if (!auth_acl_of(w).host.len) return true;
    if (!d->place->has_address) return (kind == AUTH_ALLOW) == d->place->is_supposed;
    return auth_is_in_network(w, d->place);
}

/* Does one deny= match every name that `target` matches? The conditions of a role do not limit its
 * deny= rules. */
static bool is_denied(const struct decision *d, const struct auth_acl *target,
                      struct auth_verdict *out)
{
    const struct auth_set *s;
    str role;

    for (u32 index = 0; (s = set_at(d, index, &role)); index++) {
        for (u32 i = 0; i < s->count; i++) {
            if (!applies(d, &s->words[i], AUTH_DENY)) continue;
            struct auth_acl deny = auth_acl_of(&s->words[i]);
            bool is_one_name = !deny.is_prefix && !str_equal(deny.name, STR("*"));
            if (!auth_acl_matches_name(&deny, target->name) || (target->is_prefix && is_one_name))
                continue;
            *out = (struct auth_verdict){AUTH_COMMAND_DENIED, .role = role, .by = &s->words[i]};
            return true;
        }
    }
    return false;
}

static bool names_the_resource(const struct decision *d, const struct auth_word *w)
{
    struct auth_acl acl = auth_acl_of(w);
    struct auth_verdict v;

    if (!d->question->is_any_name) return auth_acl_matches_name(&acl, d->question->name);
    return (!acl.is_prefix && str_equal(acl.name, STR("*"))) || !is_denied(d, &acl, &v);
}

static bool binding_allows(const struct decision *d, struct auth_verdict *out)
{
    const struct auth_set *s;
    str role;

    for (u32 index = 0; (s = set_at(d, index, &role)); index++) {
        for (u32 i = 0; i < s->count; i++) {
            const struct auth_word *w = &s->words[i];
            if (!applies(d, w, AUTH_ALLOW) || !names_the_resource(d, w)) continue;
            if (!auth_conditions_hold(s, d->place)) break;
            *out = (struct auth_verdict){.role = role, .by = w};
            return true;
        }
    }
    return false;
}

/* ---- command rules ---- */

/* A topic is no key and lies in no keyspace that a rule could name. So only a set with all keys in
 * all keyspaces gives access to records. */
static bool may_use_data(const struct decision *d, u8 access, struct auth_verdict *out)
{
    bool reads = access == AUTH_READ;
    struct auth_request r = {.command = reads ? STR(AUTH_KAFKA_READ) : STR(AUTH_KAFKA_WRITE),
                             .categories = reads ? ACL_READ : ACL_WRITE,
                             .keys = &(struct auth_key){.access = access | AUTH_ANY_KEY},
                             .key_count = 1};

    return auth_may(d->user, &r, d->place, out);
}

bool auth_may_use_all_topics(const struct auth_user *u, const struct auth_place *place)
{
    struct decision d = {.user = u, .place = place};
    struct auth_verdict v;

    return may_use_data(&d, AUTH_READ, &v) && may_use_data(&d, AUTH_WRITE, &v);
}

static bool may_administer(const struct decision *d, enum auth_verb verb, struct auth_verdict *out)
{
    struct auth_request r = auth_verb_request(verb, (str){0});

    return auth_may(d->user, &r, d->place, out);
}

static bool commands_allow(const struct decision *d, struct auth_verdict *out)
{
    if (d->question->is_about_users) return may_administer(d, AUTH_ADMIN_USERS, out);
    switch (d->question->operation) {
    case KAFKA_OP_READ: return may_use_data(d, AUTH_READ, out);
    case KAFKA_OP_WRITE:
    case KAFKA_OP_IDEMPOTENT_WRITE: return may_use_data(d, AUTH_WRITE, out);
    case KAFKA_OP_DESCRIBE:
    case KAFKA_OP_DESCRIBE_CONFIGS:
        if (d->question->resource != KAFKA_ON_CLUSTER &&
            (may_use_data(d, AUTH_READ, out) || may_use_data(d, AUTH_WRITE, out)))
            return true;
        return may_administer(d, AUTH_ADMIN_READ, out) || may_administer(d, AUTH_ADMIN_WRITE, out);
    default: return may_administer(d, AUTH_ADMIN_WRITE, out);
    }
}

bool auth_acl_allows(const struct auth_user *u, const struct auth_rules *everyone,
                     const struct auth_acl_question *q, const struct auth_place *place,
                     struct auth_verdict *out)
{
    struct decision d = {u, everyone, q, place};
    struct auth_acl target = {.is_prefix = q->is_any_name,
                              .name = q->is_any_name ? STR("") : q->name};

    if (!auth_may_come(u, place, out)) return false;
    if (!MUTANT(kafka_deny_ignored) && is_denied(&d, &target, out)) return false;
    if (binding_allows(&d, out) || commands_allow(&d, out)) return true;
    *out = (struct auth_verdict){.reason = AUTH_COMMAND_DENIED};
    return false;
}
