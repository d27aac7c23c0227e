/* From words to a command of the core. The rules are made here, of those there are; if these have changed when the core
 * gets the command, it says so, and who asked makes them anew. */
#include "server/access/access.h"

#include "security/auth/acl.h"
#include "security/auth/bcrypt.h"
#include "security/auth/range.h"
#include "server/access/keys.h"
#include "server/access/required.h"

#define SINCE_LEVEL 2

static const char everything[] = "on nopass ~* &* +@all";

str access_rules(const struct core *map, bool is_role, str name)
{
    const struct core_user *row = core_user_named(map, is_role, name);

    if (row) return row->rules;
    return !is_role && !core_has_users(map) && str_equal(name, STR("default")) ? str_of(everything)
                                                                               : (str){0};
}

static bool has_secret(str word) { return word.len && (word.at[0] == '>' || word.at[0] == '<'); }

/* A role has no passwords, no home and no roles. */
static bool is_for_users(str word)
{
    static const char *const prefixes[] = {"#", "$", "!", "home=", "role="};

    if (str_is_word(word, "nopass") || str_is_word(word, "off")) return true;
    for (size_t i = 0; i < ARRAY_LEN(prefixes); i++) {
        size_t len = strlen(prefixes[i]);
        if (word.len >= len && memcmp(word.at, prefixes[i], len) == 0) return true;
    }
    return false;
}

static bool takes_prefix(str *word, const char *prefix)
{
    size_t len = strlen(prefix);

    if (word->len < len || memcmp(word->at, prefix, len) != 0) return false;
    *word = str_from(word->at + len, word->len - len);
    return true;
}

/* A name that nothing has would allow nothing, and whoever made it later would change what this user may. */
static const char *find_unknown(const struct core *map, str word)
{
    if (takes_prefix(&word, "role="))
        return auth_role_named(word) || core_user_named(map, true, word)
                   ? NULL
                   : "there is no such role: quorate role list shows them";
    if (!takes_prefix(&word, "keyspace=") && !takes_prefix(&word, "home=")) return NULL;
    for (size_t i = 0; i < word.len; i++)
        if (memchr("*?[\\", word.at[i], 4)) return NULL; /* a pattern is also for those to come */
    return !word.len || core_keyspace_named(map, word)
               ? NULL
               : "there is no such keyspace: quorate ks list shows them";
}

/* A node of level 2 cannot parse these words, and would treat the whole user as disabled. */
static bool needs_level_3(const struct auth_rules *r)
{
    for (u32 i = 0; i < r->set_count; i++) {
        for (u32 j = 0; j < r->sets[i]->count; j++) {
            const struct auth_word *w = &r->sets[i]->words[j];
            if (w->kind == AUTH_RANGE || w->kind == AUTH_UNIT ||
                (w->kind == AUTH_PASSWORD && auth_is_bcrypt(w->text)))
                return true;
        }
    }
    return false;
}

/* Of Kafka's rules. Each is refused where it would have no effect or an ambiguous one. */
static const char *check_kafka_rules(const struct core *map, const struct auth_rules *r,
                                     const struct access_wish *w)
{
    bool is_star = str_equal(w->name, STR(AUTH_EVERYONE));

    for (u32 i = 0; i < r->sets[0]->count; i++) {
        const struct auth_word *word = &r->sets[0]->words[i];
        if (word->kind < AUTH_ALLOW || word->kind > AUTH_SCRAM) continue;
        if (core_cluster(map)->version < 3)
            return "ACL bindings, quotas and SCRAM credentials need format level 3; upgrade all "
                   "nodes, then run `quorate version raise`";
        if (is_star && !w->is_role) return "Kafka's rules for all users belong to the role `*`";
        if (word->kind == AUTH_SCRAM && r->nopass)
            return "this user needs no password: give it one before a SCRAM credential";
        if (word->kind != AUTH_QUOTA || is_star) continue;
        if (word->quota.ignores_user) return "clientquota= applies only to the role `*`";
        if (w->is_role) return "quota= applies only to users and to the role `*`";
    }
    return NULL;
}

/* `word` is a valid rule. A range in another kind of keyspace would silently allow nothing. */
static const char *check_range_keyspace(const struct core *map, str word)
{
    struct buf bytes = {0};
    struct auth_range_rule rule;
    const struct core_keyspace *k = NULL;

    if (!takes_prefix(&word, "range=")) return NULL;
    size_t bounds_at = word.at[1] == ':' ? 2 : 3;
    if (auth_range_parse(str_from(word.at + bounds_at, word.len - bounds_at), &bytes, &rule))
        k = core_keyspace_named(map, rule.keyspace);
    buf_done(&bytes);
    if (!k) return "there is no such keyspace: quorate ks list shows them";
    return k->settings[CORE_MODEL] == CORE_MODEL_ETCD
               ? NULL
               : "range= applies only to keyspaces with model=etcd: use ~PATTERN";
}

static const char *check_access_key(const struct core *map, str user, str word)
{
    struct access_key key;

    if (!access_key_parse(word, &key)) return NULL;
    if (core_cluster(map)->version < 3)
        return "access keys need format level 3; upgrade all nodes, then run `quorate version "
               "raise`";
    str owner = access_key_owner(map, key.id);
    return !owner.len || str_equal(owner, user) ? NULL
                                                : "another user has an access key with this id";
}

static const char *take_words(const struct core *map, struct auth_rules *r, struct access_wish *w)
{
    for (w->bad = 0; w->bad < w->count; w->bad++) {
        str word = w->words[w->bad];
        if (has_secret(word))
            return "a password must be sent as a hash; `quorate user` computes it";
        if (w->is_role && is_for_users(word))
            return "this rule applies only to users, not to roles";
        const char *problem = auth_rules_take(r, word);
        if (!problem && core_cluster(map)->version < 3 && needs_level_3(r))
            problem = "range=, ou= and bcrypt hashes need format level 3; upgrade all nodes, then "
                      "run `quorate version raise`";
        if (!problem) problem = check_kafka_rules(map, r, w);
        if (!problem) problem = check_access_key(map, w->name, word);
        if (!problem && !w->is_restored) problem = find_unknown(map, word);
        if (!problem && !w->is_restored) problem = check_range_keyspace(map, word);
        if (problem) return problem;
    }
    return NULL;
}

static str role_rules(void *context, str name) { return access_rules(context, true, name); }

struct auth_user *access_read_rules(const struct core *map, str name, str rules)
{
    return auth_user_new(name, rules, role_rules, (void *)(uintptr_t)map);
}

/* The users and roles of a map, with or without a change. */
struct outlook {
    const struct core *map;
    const struct access_wish *change; /* NULL: none */
    str rules;                        /* of its user or role; empty: dropped */
};

static str outlook_rules(const struct outlook *o, bool is_role, str name)
{
    bool is_changed = o->change && o->change->is_role == is_role &&
                      str_equal(o->change->name, name);

    return is_changed ? o->rules : access_rules(o->map, is_role, name);
}

static str outlook_role(void *outlook, str name) { return outlook_rules(outlook, true, name); }

static bool manages_users(struct outlook *o, str name, bool needs_credentials)
{
    str rules = outlook_rules(o, false, name);
    struct auth_user *u = rules.len ? auth_user_new(name, rules, outlook_role, o) : NULL;
    bool does = access_manages_users(u, needs_credentials);

    auth_user_free(u);
    return does;
}

/* Anonymous users do not count while a keyspace has auth=required: required.h. */
static bool has_manager(struct outlook o)
{
    u32 count;
    const struct core_user *const *users = core_users(o.map, &count);
    bool needs_credentials = access_any_keyspace_requires_auth(o.map);

    if (!count) return manages_users(&o, STR("default"), needs_credentials);
    for (u32 i = 0; i < count; i++)
        if (!users[i]->is_role && manages_users(&o, core_str(&users[i]->name), needs_credentials))
            return true;
    return false;
}

/* Would the change of a user or a role leave nobody who may manage users? */
static bool locks_out(const struct core *map, const struct access_wish *w, str rules)
{
    return !has_manager((struct outlook){map, w, rules}) &&
           has_manager((struct outlook){.map = map});
}

static const char locked_out[] = "no user would be left who may manage users: create an "
                                 "administrator first (quorate user set NAME on role=admin)";

/* Until there are users, a keyspace's name is one: who makes that one finds it as it was. */
static struct auth_rules *rules_so_far(const struct core *map, const struct access_wish *w)
{
    struct auth_rules *r = auth_rules_parse(access_rules(map, w->is_role, w->name));
    struct buf home = {0};

    if (!r || w->is_role || core_has_users(map) || !core_keyspace_named(map, w->name) ||
        str_equal(w->name, STR("default")))
        return r;
    auth_rules_free(r);
    r = auth_rules_parse(str_of(everything));
    buf_printf(&home, "home=%.*s", STR_ARG(w->name));
    auth_rules_take(r, buf_str(&home));
    buf_done(&home);
    return r;
}

static bool is_anonymous(str rules)
{
    struct auth_rules *r = auth_rules_parse(rules);
    bool is = r && auth_is_anonymous(r);

    auth_rules_free(r);
    return is;
}

/* Turning `default` off, or giving it its first password, must also end the logins by a keyspace's name. */
static bool closes_default(const struct core *map, const struct access_wish *w, str rules)
{
    if (w->is_role || w->is_restored || !str_equal(w->name, STR("default")) || is_anonymous(rules))
        return false;
    for (u32 i = 0; i < w->count; i++)
        if (str_is_word(w->words[i], "off")) return true;
    return is_anonymous(access_rules(map, false, w->name));
}

const char *access_change(const struct core *map, struct access_wish *w, struct buf *rules,
                          struct core_command *cmd)
{
    w->bad = w->count;
    if (!map || !core_cluster(map))
        return "this node has no cluster map yet; nothing was done, try again";
    if (core_cluster(map)->version < SINCE_LEVEL)
        return "users need format level 2, and the cluster is at level 1; upgrade all nodes, then "
               "run `quorate version raise`";
    *cmd = (struct core_command){.op = w->drops ? CORE_USER_DROP : CORE_USER_SET,
                                 .flags = w->is_role ? CORE_IS_ROLE : 0,
                                 .name = w->name};
    if (w->name.len > CORE_TEXT_BYTES_MAX) return "a name has 1 to 255 bytes, and no blanks";
    if (w->is_role && auth_role_named(w->name))
        return w->drops ? "this role is built in and cannot be dropped"
                        : "this role is built in and cannot be changed: choose another name";
    if (w->drops) return locks_out(map, w, (str){0}) ? locked_out : NULL;
    const struct core_user *row = core_user_named(map, w->is_role, w->name);
    struct auth_rules *r = rules_so_far(map, w);
    if (!r)
        return "the existing rules were written by a newer version: change them on a node that "
               "runs that version";
    if (w->is_role) r->on = true;
    const char *problem = take_words(map, r, w);
    if (!problem) auth_rules_print(r, rules);
    /* A command cannot encode longer rules. Up to this length, the core itself checks the limit. */
    if (!problem && rules->len > UINT16_MAX)
        problem = "the rules of one user are at most 16384 bytes: move shared rules into a role";
    if (!problem && locks_out(map, w, buf_str(rules))) problem = locked_out;
    auth_rules_free(r);
    if (!problem && core_cluster(map)->version >= 3) {
        if (closes_default(map, w, buf_str(rules))) cmd->flags |= CORE_KEYSPACE_USERS_OFF;
        /* Nodes that join later would take a cluster with users for one that a release had opened. */
        if (w->is_closed && !core_has_users(map)) cmd->flags |= CORE_SET_ANONYMOUS_LOCAL;
    }
    cmd->epoch = row ? row->changed : 0;
    cmd->key = buf_str(rules);
    return problem;
}
