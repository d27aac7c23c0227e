/* From rules to a verdict. See auth.h. */
#include "security/auth/auth.h"

#include "base/assert.h"
#include "base/glob.h"
#include "security/auth/acl.h"
#include "security/auth/prefix.h"
#include "security/auth/range.h"

#include <stdio.h>

struct grant { /* the user's own rules, or those of a role */
    str role;  /* owned; empty: its own */
    struct auth_rules *rules;
};

struct auth_user {
    str name; /* owned */
    struct grant *grants;
    u32 count, cap;
    bool is_free; /* its own rules allow everything */
    bool needs_keys;
};

/* ---- one user ---- */

static void add_grant(struct auth_user *u, str role, struct auth_rules *rules)
{
    u->grants = mem_grow(u->grants, u->count, &u->cap, sizeof *u->grants);
    u->grants[u->count++] = (struct grant){.role = str_copy(role), .rules = rules};
}

static const struct auth_word *find_kind(const struct auth_set *s, enum auth_kind kind)
{
    for (u32 i = 0; i < s->count; i++)
        if (s->words[i].kind == kind) return &s->words[i];
    return NULL;
}

/* Is a list of these there that says "*"? */
static bool has_star(const struct auth_set *s, enum auth_kind kind)
{
    for (u32 i = 0; i < s->count; i++)
        if (s->words[i].kind == kind && str_equal(s->words[i].text, STR("*"))) return true;
    return false;
}

/* As in Redis, who names no keyspace may go to all of them. */
static bool goes_everywhere(const struct auth_rules *r)
{
    return (!r->home.len && !find_kind(r->sets[0], AUTH_KEYSPACE)) ||
           has_star(r->sets[0], AUTH_KEYSPACE);
}

static bool needs_certificate(const struct auth_set *s)
{
    return find_kind(s, AUTH_CERT) || find_kind(s, AUTH_UNIT);
}

static bool is_free(const struct auth_rules *r)
{
    const struct auth_set *s = r->sets[0];

    return s->all_commands && s->all_keys && s->all_channels && goes_everywhere(r) &&
           !find_kind(s, AUTH_COMMAND) && !find_kind(s, AUTH_FROM) && !find_kind(s, AUTH_HOURS) &&
           !needs_certificate(s);
}

/* Every set has to allow all keys, as another one may be the one that allows the command. */
static bool needs_keys(const struct auth_user *u)
{
    for (u32 i = 0; i < u->count; i++)
        for (u32 j = 0; j < u->grants[i].rules->set_count; j++)
            if (!u->grants[i].rules->sets[j]->all_keys) return true;
    return false;
}

struct auth_user *auth_user_new(str name, str rules, auth_role_fn role, void *context)
{
    struct auth_rules *own = auth_rules_parse(rules);

    if (!own) return NULL;
    struct auth_user *u = mem_zalloc(sizeof *u);
    u->name = str_copy(name);
    add_grant(u, (str){0}, own);
    for (u32 i = 0; i < own->sets[0]->count; i++) {
        const struct auth_word *w = &own->sets[0]->words[i];
        if (w->kind != AUTH_ROLE) continue;
        const struct auth_role *known = auth_role_named(w->text);
        str text = known ? str_of(known->rules) : role ? role(context, w->text) : (str){0};
        struct auth_rules *more = text.len ? auth_rules_parse(text) : NULL;
        if (more)
            add_grant(u, w->text,
                      more); /* a role that is not there, or is not understood, gives nothing */
    }
    u->is_free = is_free(own);
    u->needs_keys = needs_keys(u);
    return u;
}

void auth_user_free(struct auth_user *u)
{
    if (!u) return;
    for (u32 i = 0; i < u->count; i++) {
        auth_rules_free(u->grants[i].rules);
        str_free(&u->grants[i].role);
    }
    mem_free(u->grants);
    str_free(&u->name);
    mem_free(u);
}

str auth_user_name(const struct auth_user *u) { return u->name; }
const struct auth_rules *auth_user_rules(const struct auth_user *u) { return u->grants[0].rules; }

static bool is_pattern(str s)
{
    for (size_t i = 0; i < s.len; i++)
        if (memchr("*?[\\", s.at[i], 4)) return true;
    return false;
}

/* home=, or else the first keyspace= that is a name and no pattern. */
str auth_user_home(const struct auth_user *u)
{
    const struct auth_set *own = u->grants[0].rules->sets[0];

    if (u->grants[0].rules->home.len) return u->grants[0].rules->home;
    for (u32 i = 0; i < own->count; i++)
        if (own->words[i].kind == AUTH_KEYSPACE && !is_pattern(own->words[i].text))
            return own->words[i].text;
    return STR("default");
}

bool auth_is_anonymous(const struct auth_rules *r)
{
    return r->on && r->nopass && !needs_certificate(r->sets[0]);
}

bool auth_may_all(const struct auth_user *u) { return u->is_free; }
bool auth_needs_keys(const struct auth_user *u) { return u->needs_keys; }

/* ---- where and when ---- */

bool auth_is_in_network(const struct auth_word *w, const struct auth_place *p)
{
    return p->has_address ? ip_network_contains(&w->network, p->address) : p->is_supposed;
}

/* 1970-01-01 was a Thursday. Hours over midnight belong to the day on which they begin. */
static bool is_in_hours(const struct auth_word *w, const struct auth_place *p)
{
    u64 minutes = p->now_us / 60000000, day = (minutes / 1440 + 3) % 7;
    u32 now = (u32)(minutes % 1440);

    if (w->hours.from < w->hours.to)
        return w->hours.days >> day & 1 && now >= w->hours.from && now < w->hours.to;
    if (now >= w->hours.from) return w->hours.days >> day & 1;
    return w->hours.days >> (day + 6) % 7 & 1 && now < w->hours.to;
}

static bool is_with_cert(const struct auth_word *w, const struct auth_place *p)
{
    return p->certificate.len ? glob_match(w->text, p->certificate) : p->is_supposed;
}

static bool is_in_unit(const struct auth_word *w, const struct auth_place *p)
{
    for (size_t from = 0, to = 0; from < p->units.len; from = ++to) {
        while (to < p->units.len && p->units.at[to] != '\n') to++;
        if (glob_match(w->text, str_from(p->units.at + from, to - from))) return true;
    }
    return !p->units.len && p->is_supposed;
}

static const struct {
    enum auth_kind kind;
    enum auth_reason reason;
    bool (*holds)(const struct auth_word *w, const struct auth_place *p);
} conditions[] = {
    {AUTH_FROM, AUTH_FROM_ELSEWHERE, auth_is_in_network},
    {AUTH_HOURS, AUTH_OTHER_HOURS, is_in_hours},
    {AUTH_CERT, AUTH_OTHER_CERT, is_with_cert},
    {AUTH_UNIT, AUTH_OTHER_CERT, is_in_unit},
};

/* Of each kind there is, one word must hold. */
static bool conditions_hold(const struct auth_set *s, const struct auth_place *p,
                            struct auth_verdict *out)
{
    for (size_t c = 0; p && c < ARRAY_LEN(conditions); c++) {
        const struct auth_word *failed = NULL;
        bool holds = false;
        for (u32 i = 0; i < s->count && !holds; i++) {
            if (s->words[i].kind != conditions[c].kind) continue;
            holds = conditions[c].holds(&s->words[i], p);
            failed = &s->words[i];
        }
        if (holds || !failed) continue;
        out->reason = conditions[c].reason;
        out->by = failed;
        return false;
    }
    return true;
}

/* ---- one set ---- */

static bool command_fits(const struct auth_word *w, const struct auth_request *r)
{
    if (w->category && w->allows && r->categories & AUTH_ADMIN_ONLY)
        return w->category & (ACL_ADMIN | ACL_DANGEROUS);
    if (w->category) return w->category & r->categories;
    if (r->command.len >= w->text.len)
        return mem_equal(r->command.at, w->text.at, w->text.len) &&
               (r->command.len == w->text.len || r->command.at[w->text.len] == '|');
    /* +select|0: a command without subcommands, with that first argument */
    size_t len = r->command.len;
    return r->argc > 1 && w->text.at[len] == '|' && mem_equal(r->command.at, w->text.at, len) &&
           str_equal_word(r->argv[1], str_from(w->text.at + len + 1, w->text.len - len - 1));
}

/* The last word that fits; NULL: none does. */
static const struct auth_word *who_decides(const struct auth_set *s, const struct auth_request *r)
{
    for (u32 i = s->count; i-- > 0;)
        if (s->words[i].kind == AUTH_COMMAND && command_fits(&s->words[i], r)) return &s->words[i];
    return NULL;
}

static bool allows_command(const struct auth_set *s, const struct auth_request *r,
                           struct auth_verdict *out)
{
    out->by = who_decides(s, r);
    return out->by ? out->by->allows : s->all_commands;
}

static bool lists_keyspace(const struct auth_set *s, str keyspace, struct auth_verdict *out)
{
    for (u32 i = 0; i < s->count; i++) {
        const struct auth_word *w = &s->words[i];
        if (w->kind != AUTH_KEYSPACE) continue;
        if (keyspace.len ? !glob_match(w->text, keyspace) : !str_equal(w->text, STR("*"))) continue;
        out->by = w;
        return true;
    }
    return false;
}

/* A set that names no keyspaces is for those of the user: its home, and what its own rules name. */
static bool allows_keyspace(const struct auth_user *u, const struct auth_set *s, str keyspace,
                            struct auth_verdict *out)
{
    const struct auth_rules *own = u->grants[0].rules;

    if (s != own->sets[0] && find_kind(s, AUTH_KEYSPACE)) return lists_keyspace(s, keyspace, out);
    return goes_everywhere(own) || (keyspace.len && str_equal(keyspace, own->home)) ||
           lists_keyspace(own->sets[0], keyspace, out);
}

static bool pattern_covers_prefix(str pattern, str prefix)
{
    size_t at = 0;

    for (size_t matched = 0; at < pattern.len && pattern.at[at] != '*'; at++, matched++) {
        if (pattern.at[at] == '?' || pattern.at[at] == '[') return false;
        at += pattern.at[at] == '\\' && at + 1 < pattern.len;
        if (matched == prefix.len || pattern.at[at] != prefix.at[matched]) return false;
    }
    size_t literal_end = at;
    while (at < pattern.len && pattern.at[at] == '*') at++;
    return at > literal_end && at == pattern.len;
}

static bool pattern_overlaps_prefix(str pattern, str prefix)
{
    for (size_t at = 0, matched = 0; matched < prefix.len; at++, matched++) {
        if (at == pattern.len) return false;
        if (pattern.at[at] == '*' || pattern.at[at] == '?' || pattern.at[at] == '[') break;
        at += pattern.at[at] == '\\' && at + 1 < pattern.len;
        if (pattern.at[at] != prefix.at[matched]) return false;
    }
    return true;
}

static bool pattern_allows(str pattern, const struct auth_key *key)
{
    if (key->access & AUTH_PART_OF_PREFIX) return pattern_overlaps_prefix(pattern, key->name);
    if (key->access & AUTH_PREFIX) return pattern_covers_prefix(pattern, key->name);
    return key->access & AUTH_ANY_KEY ? str_equal(pattern, STR("*"))
                                      : glob_match(pattern, key->name);
}

/* The keys of a request mostly match one pattern, so the search begins at *at, the latest match. */
static bool allows_key(const struct auth_set *s, const struct auth_key *key, u32 *at)
{
    u8 left = key->access & (AUTH_READ | AUTH_WRITE);

    if (s->all_keys) return true;
    for (u32 i = 0; i < s->count; i++, *at = (*at + 1) % s->count) {
        const struct auth_word *w = &s->words[*at];
        if (w->kind == AUTH_KEY && !(left & ~w->access) && pattern_allows(w->text, key))
            return true;
    }
    return false;
}

/* A pattern may match channels that no rule allows, so it must be one of the rules itself. */
static bool allows_channel(const struct auth_set *s, str channel, bool is_pattern)
{
    if (s->all_channels) return true;
    for (u32 i = 0; i < s->count; i++) {
        const struct auth_word *w = &s->words[i];
        if (w->kind != AUTH_CHANNEL) continue;
        if (is_pattern ? str_equal(w->text, channel) : glob_match(w->text, channel)) return true;
    }
    return false;
}

static bool set_allows(const struct auth_user *u, const struct auth_set *s,
                       const struct auth_request *r, struct auth_verdict *out)
{
    out->by = NULL;
    out->at = 0;
    out->reason = AUTH_COMMAND_DENIED;
    if (!allows_command(s, r, out)) return false;
    const struct auth_word *allowed = out->by;
    out->reason = AUTH_KEYSPACE_DENIED;
    out->by = NULL;
    if (!allows_keyspace(u, s, r->keyspace, out)) return false;
    out->by = NULL;
    out->reason = AUTH_KEY_DENIED;
    u32 matched = 0;
    for (out->at = 0; out->at < r->key_count; out->at++)
        if (!allows_key(s, &r->keys[out->at], &matched)) return false;
    out->reason = AUTH_CHANNEL_DENIED;
    for (out->at = 0; out->at < r->channel_count; out->at++)
        if (!allows_channel(s, r->channels[out->at], r->has_patterns)) return false;
    *out = (struct auth_verdict){.by = allowed, .role = out->role, .set = out->set};
    return true;
}

/* ---- all of them ---- */

bool auth_may_come(const struct auth_user *u, const struct auth_place *p, struct auth_verdict *out)
{
    *out = (struct auth_verdict){0};
    return conditions_hold(u->grants[0].rules->sets[0], p, out);
}

bool auth_may(const struct auth_user *u, const struct auth_request *r, const struct auth_place *p,
              struct auth_verdict *out)
{
    struct auth_verdict best = {0}, v;

    if (!auth_may_come(u, p, out)) return false;
    for (u32 g = 0; g < u->count; g++) {
        const struct auth_rules *rules = u->grants[g].rules;
        for (u32 i = 0; i < rules->set_count; i++) {
            v = (struct auth_verdict){.role = u->grants[g].role, .set = i};
            if (set_allows(u, rules->sets[i], r, &v) && conditions_hold(rules->sets[0], p, &v) &&
                conditions_hold(rules->sets[i], p, &v)) {
                *out = v;
                return true;
            }
            if (v.reason > best.reason || (v.reason == best.reason && v.at > best.at))
                best = v; /* what got furthest tells most */
        }
    }
    *out = best;
    return false;
}

static void print_supposed(const struct auth_set *s, const struct auth_place *p, struct buf *out)
{
    for (u32 i = 0; i < s->count; i++) {
        const struct auth_word *w = &s->words[i];
        if (!(w->kind == AUTH_FROM && !p->has_address) &&
            !(w->kind == AUTH_CERT && !p->certificate.len) &&
            !(w->kind == AUTH_UNIT && !p->units.len))
            continue;
        if (out->len) buf_append_u8(out, ' ');
        auth_word_print(w, out);
    }
}

void auth_print_supposed(const struct auth_user *u, const struct auth_verdict *v,
                         const struct auth_place *p, struct buf *out)
{
    for (u32 g = 0; g < u->count && p->is_supposed; g++) {
        const struct auth_rules *r = u->grants[g].rules;
        bool decides = str_equal(u->grants[g].role, v->role);
        if (g == 0 || decides) print_supposed(r->sets[0], p, out);
        if (decides && v->set) print_supposed(r->sets[v->set], p, out);
    }
}

bool auth_may_enter(const struct auth_user *u, str keyspace, const struct auth_place *p,
                    struct auth_verdict *out)
{
    *out = (struct auth_verdict){0};
    if (!auth_may_come(u, p, out)) return false;
    for (u32 g = 0; g < u->count; g++) {
        const struct auth_rules *rules = u->grants[g].rules;
        for (u32 i = 0; i < rules->set_count; i++) {
            *out = (struct auth_verdict){.role = u->grants[g].role, .set = i};
            if (!conditions_hold(rules->sets[0], p, out) ||
                !conditions_hold(rules->sets[i], p, out))
                continue;
            if (allows_keyspace(u, rules->sets[i], keyspace, out)) return true;
            if (auth_set_has_range_in(rules->sets[i], keyspace)) return true;
        }
    }
    *out = (struct auth_verdict){.reason = AUTH_KEYSPACE_DENIED};
    return false;
}

static u8 etcd_access(const struct auth_user *u, const struct auth_set *s, str keyspace)
{
    struct auth_request read = {.command = STR(AUTH_ETCD_READ), .categories = ACL_READ};
    struct auth_request write = {.command = STR(AUTH_ETCD_WRITE), .categories = ACL_WRITE};
    struct auth_verdict v;

    if (!allows_keyspace(u, s, keyspace, &v)) return 0;
    return (u8)((allows_command(s, &read, &v) ? AUTH_READ : 0) |
                (allows_command(s, &write, &v) ? AUTH_WRITE : 0));
}

void auth_visit_sets(const struct auth_user *u, str keyspace, const struct auth_place *place,
                     auth_set_fn visit, void *context)
{
    struct auth_verdict v;

    if (!auth_may_come(u, place, &v)) return;
    for (u32 g = 0; g < u->count; g++) {
        const struct auth_rules *rules = u->grants[g].rules;
        for (u32 i = 0; i < rules->set_count; i++) {
            const struct auth_set *s = rules->sets[i];
            if (conditions_hold(rules->sets[0], place, &v) && conditions_hold(s, place, &v))
                visit(context, s, etcd_access(u, s, keyspace));
        }
    }
}

bool auth_conditions_hold(const struct auth_set *s, const struct auth_place *place)
{
    struct auth_verdict v;

    return conditions_hold(s, place, &v);
}

const struct auth_set *auth_user_set(const struct auth_user *u, u32 index, str *role)
{
    if (index >= u->count) return NULL;
    *role = u->grants[index].role;
    return u->grants[index].rules->sets[0];
}

bool auth_depends_on_time(const struct auth_user *u)
{
    for (u32 g = 0; g < u->count; g++)
        for (u32 i = 0; i < u->grants[g].rules->set_count; i++)
            if (find_kind(u->grants[g].rules->sets[i], AUTH_HOURS)) return true;
    return false;
}

bool auth_has_data_rule(const struct auth_user *u)
{
    for (u32 g = 0; g < u->count; g++)
        for (u32 i = 0; i < u->grants[g].rules->set_count; i++) {
            const struct auth_set *s = u->grants[g].rules->sets[i];
            if (s->all_keys || find_kind(s, AUTH_KEY) || find_kind(s, AUTH_RANGE) ||
                find_kind(s, AUTH_ALLOW))
                return true;
        }
    return false;
}

bool auth_may_see(const struct auth_user *u, str keyspace, const struct auth_key *key)
{
    return auth_may_see_by(u, &(struct auth_request){.keyspace = keyspace}, key);
}

bool auth_may_see_by(const struct auth_user *u, const struct auth_request *r,
                     const struct auth_key *key)
{
    struct auth_verdict v;

    for (u32 g = 0; g < u->count; g++) {
        const struct auth_rules *rules = u->grants[g].rules;
        for (u32 i = 0; i < rules->set_count; i++)
            if (allows_key(rules->sets[i], key, &(u32){0}) &&
                allows_keyspace(u, rules->sets[i], r->keyspace, &v) &&
                (!r->command.len || allows_command(rules->sets[i], r, &v)))
                return true;
    }
    return false;
}

void auth_print_here(const struct auth_user *u, str keyspace, const struct auth_place *p,
                     struct buf *out)
{
    struct auth_verdict v;

    for (u32 g = 0; g < u->count; g++) {
        const struct auth_rules *rules = u->grants[g].rules;
        for (u32 i = 0; i < rules->set_count; i++) {
            const struct auth_set *s = rules->sets[i];
            if (!conditions_hold(rules->sets[0], p, &v) || !conditions_hold(s, p, &v) ||
                !allows_keyspace(u, s, keyspace, &v))
                continue;
            auth_set_print_what(s, out);
            buf_append_u8(out, '\n');
        }
    }
    if (!out->len) buf_append_text(out, "off\n");
}

struct auth_user *auth_user_of_lines(str lines)
{
    struct auth_user *u = mem_zalloc(sizeof *u);

    add_grant(u, (str){0}, auth_rules_new());
    while (lines.len) {
        const u8 *end = memchr(lines.at, '\n', lines.len);
        size_t len = end ? (size_t)(end - lines.at) : lines.len;
        struct auth_rules *rules = auth_rules_parse(str_from(lines.at, len));
        if (rules) add_grant(u, (str){0}, rules);
        len += end != NULL;
        lines = str_from(lines.at + len, lines.len - len);
    }
    u->needs_keys = true;
    return u;
}
