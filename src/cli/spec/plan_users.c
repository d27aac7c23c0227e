/* Users and roles. The admin API changes rules word by word, so a step first resets each kind of rule
 * that the user has. Passwords, SCRAM credentials and access keys stay unless the file replaces them. */
#include "cli/spec/plan_internal.h"

#include "frontend/admin/admin_internal.h"
#include "frontend/redis/commands/acl_words.h"
#include "security/auth/scram.h"

enum {
    PASSWORDS_MAX = 8,
    REQUEST_WORDS_MAX = ADMIN_RELEASED_PARAMS_MAX - 2, /* beside leader=1 and if-epoch */
    REQUEST_BYTES_MAX = ADMIN_RELEASED_BODY_BYTES_MAX - sizeof "&if-epoch=18446744073709551615",
};

static bool is_role(const struct spec_object *o) { return o->id.kind == SPEC_ROLE; }

/* ---- The file's rules ---- */

static str rules_on_one_line(struct planner *p, const struct spec_object *o)
{
    struct buf text = {0};

    buf_append_str(&text, spec_value(o, "rules"));
    for (size_t i = 0; i < text.len; i++)
        if (buf_bytes(&text)[i] == '\n' || buf_bytes(&text)[i] == '\t') buf_bytes(&text)[i] = ' ';
    return plan_take(p, &text);
}

/* It looks inside selectors too, because the refusal of a selector would quote it. */
static bool has_secret(str rules)
{
    while (rules.len) {
        str word = str_next_word(&rules);
        (void)str_take_prefix(&word, STR("("));
        if (word.len && word.at[0] && strchr("><#$!", word.at[0])) return true;
    }
    return false;
}

/* Returns the rules in their shortest spelling; `at` is NULL after a problem. */
static str read_rules(struct planner *p, const struct spec_object *o)
{
    const struct spec_field *field = spec_field(o, "rules");

    if (!field) {
        (void)plan_fail(p, o, 0, "rules are missing");
        return (str){0};
    }
    str text = rules_on_one_line(p, o), rest = text;
    struct auth_rules *rules = auth_rules_new();
    struct buf shortest = {0};
    bool ok = !has_secret(text) ||
              plan_fail(p, o, field->line, "rules may not contain a secret; use password-file");

    for (str word; ok && (word = auth_rules_next_word(&rest)).len;) {
        const char *problem = acl_word_problem(word);
        if (!problem) problem = auth_rules_take(rules, word);
        if (!problem && is_role(o) && str_is_word(word, "off")) problem = "a role cannot be off";
        if (problem) ok = plan_fail(p, o, field->line, "%.*s: %s", STR_ARG(word), problem);
    }
    if (ok && rules->nopass && spec_field(o, "password-file"))
        ok = plan_fail(p, o, field->line, "nopass and password-file exclude each other");
    auth_rules_free(rules);
    return ok && spec_shorten_rules(o->id.kind, text, &shortest) ? plan_take(p, &shortest)
                                                                 : (str){0};
}

bool user_refers_to(const struct spec_object *u, struct spec_id id)
{
    str rest = spec_value(u, "rules");

    for (str word; (word = auth_rules_next_word(&rest)).len;) {
        bool is_name = id.kind == SPEC_ROLE ? str_take_prefix(&word, STR("role="))
                                            : spec_is_keyspace(id.kind) &&
                                                  (str_take_prefix(&word, STR("home=")) ||
                                                   str_take_prefix(&word, STR("keyspace=")));
        if (is_name && str_equal(word, id.name)) return true;
    }
    return false;
}

/* ---- Words ---- */

struct words {
    str *all;
    u32 count, cap;
};

static void add(struct words *w, str word)
{
    w->all = mem_grow(w->all, w->count, &w->cap, sizeof *w->all);
    w->all[w->count++] = word;
}

static void add_resets(struct words *w, str old_rules)
{
    static const char *const resets[AUTH_KINDS] = {
        [AUTH_ROLE] = "resetroles",   [AUTH_KEYSPACE] = "resetkeyspaces",
        [AUTH_FROM] = "resetfrom",    [AUTH_HOURS] = "resethours",
        [AUTH_CERT] = "resetcert",    [AUTH_RANGE] = "resetranges",
        [AUTH_ALLOW] = "resetacls",   [AUTH_DENY] = "resetacls",
        [AUTH_QUOTA] = "resetquotas", [AUTH_UNIT] = "resetou"};
    struct auth_rules *old = auth_rules_parse(old_rules);
    u32 kinds = 0;

    for (u32 i = 0; i < old->sets[0]->count; i++) kinds |= BIT(old->sets[0]->words[i].kind);
    for (u32 kind = 0; kind < AUTH_KINDS; kind++)
        if (kinds & BIT(kind) && resets[kind]) add(w, str_of(resets[kind]));
    if (old->nopass) add(w, STR("resetpass"));
    if (old->home.len) add(w, STR("home="));
    if (old->set_count > 1) add(w, STR("clearselectors"));
    add(w, STR("resetkeys"));
    add(w, STR("resetchannels"));
    add(w, STR("-@all"));
    auth_rules_free(old);
}

static void add_passwords(struct planner *p, const struct spec_object *o, bool with_scram,
                          struct words *w)
{
    struct buf word = {0};
    u8 salt[AUTH_SALT_BYTES];

    add(w, STR("resetpass"));
    for (u32 i = 0; i < o->field_count; i++) {
        if (!spec_field_is(&o->fields[i], "password-file")) continue;
        p->options->random(salt, sizeof salt);
        auth_hash_password(o->fields[i].content, salt, &word);
        add(w, plan_take(p, &word));
    }
    for (enum scram_mechanism m = SCRAM_SHA_256; with_scram && m < SCRAM_MECHANISMS_END; m++) {
        struct scram_credential c = {m, SCRAM_ITERATIONS, .salt_bytes = AUTH_SALT_BYTES};
        p->options->random(c.salt, c.salt_bytes);
        scram_set_password(&c, spec_field(o, "password-file")->content);
        scram_credential_print(&c, &word);
        add(w, plan_take(p, &word));
    }
}

/* Long rules take several requests. In this order, the rules between two requests allow no more
 * than the final ones, provided that the commands are in one request. */
enum word_class { LIMITS, GRANTS, COMMANDS, WORD_CLASSES };

static enum word_class class_of(str word)
{
    if (word.at[0] == '+' || word.at[0] == '-') return COMMANDS;
    bool grants = strchr("~%&(", word.at[0]) || str_begins(word, STR("role=")) ||
                  str_begins(word, STR("allow=")) || str_begins(word, STR("range="));
    return grants ? GRANTS : LIMITS;
}

static void add_rules(struct words *w, str rules, enum word_class class)
{
    for (str word; (word = auth_rules_next_word(&rules)).len;)
        if (class_of(word) == class) add(w, word);
}

/* ---- Requests ---- */

static const char *path_of(const struct spec_object *o)
{
    return is_role(o) ? "/v1/roles/" : "/v1/users/";
}

static bool try_wish(struct planner *p, const struct spec_object *o, struct access_wish *wish)
{
    const struct spec_field *field = spec_field(o, "rules");
    struct core_command cmd;
    struct buf rules = {0};

    wish->is_role = is_role(o);
    wish->name = o->id.name;
    const char *problem = access_change(p->map, wish, &rules, &cmd);
    if (!problem && rules.len > CORE_RULES_BYTES_MAX) problem = "the rules exceed 16 KiB";
    bool ok = !problem && plan_rehearse(p, o, &cmd);
    buf_done(&rules);
    if (!problem) return ok;
    str word = wish->bad < wish->count ? wish->words[wish->bad] : STR("");
    if (str_begins(word, STR("$"))) word = STR("password-file");
    return plan_fail(p, o, field ? field->line : 0, "%.*s%s%s", STR_ARG(word), word.len ? ": " : "",
                     problem);
}

/* Returns the end of the words that fit into one request, and puts them into `body`. */
static u32 fill_request(const struct words *w, u32 first, u32 end, struct buf *body)
{
    u32 at = first;

    buf_clear(body);
    for (; at < end && at - first < REQUEST_WORDS_MAX; at++) {
        size_t len = body->len;
        form_put(body, STR("word"), w->all[at]);
        if (body->len <= REQUEST_BYTES_MAX) continue;
        buf_truncate(body, len);
        break;
    }
    return at;
}

/* Between two requests, the caller would lack the rights to send the second one. */
static bool governs_caller(const struct planner *p, const struct spec_object *o)
{
    const struct spec_id id = {SPEC_USER, .name = p->options->caller};
    const struct spec_object *caller = spec_find(p->cluster, id);

    return is_role(o) ? caller && user_refers_to(caller, o->id) : str_equal(o->id.name, id.name);
}

static void post_words(struct planner *p, const struct spec_object *o, const struct words *w,
                       u32 first_command)
{
    struct buf body = {0};

    for (u32 at = 0, end; at < w->count; at = end) {
        end = fill_request(w, at, w->count, &body);
        if (end < w->count && end > first_command) end = fill_request(w, at, first_command, &body);
        bool is_caller = governs_caller(p, o);
        if (end == at || (is_caller && end < w->count)) {
            (void)plan_fail(p, o, 0,
                            "%s must fit into one request of %d words and 8 KiB; move some into "
                            "another role",
                            is_caller ? "rules that the caller has" : "the rules about commands",
                            REQUEST_WORDS_MAX);
            break;
        }
        if (!try_wish(p, o, &(struct access_wish){.words = w->all + at, .count = end - at})) break;
        step_post(p, path_of(o), o->id.name, "", &body);
    }
    buf_done(&body);
}

/* ---- Steps ---- */

/* Earlier steps may have changed the user, so the sketch says what the step will find. */
static struct spec_step *begin_user_step(struct planner *p, const struct spec_object *o,
                                         enum spec_action action, str old_rules)
{
    struct spec_field rules = {.name = STR("rules"), .value = old_rules};
    struct spec_step *step = step_begin(p, o, action);
    struct buf before = {0};

    if (action != SPEC_CREATE)
        spec_fingerprint(&(struct spec_object){.fields = &rules, .field_count = 1}, &before);
    step->before = plan_take(p, &before);
    return step;
}

static str rules_in_sketch(struct planner *p, const struct spec_object *o)
{
    const struct core_user *u = core_user_named(p->map, is_role(o), o->id.name);
    struct buf text = {0};

    return u && spec_shorten_rules(o->id.kind, u->rules, &text) ? plan_take(p, &text) : (str){0};
}

static u32 count_passwords(const struct spec_object *o)
{
    u32 count = 0;

    for (u32 i = 0; i < o->field_count; i++) count += spec_field_is(&o->fields[i], "password-file");
    return count;
}

/* A login cannot verify the password of a user who is off. It is set when the user is turned on. */
static bool needs_passwords(const struct spec_object *o, const struct spec_facts *facts, str rules,
                            bool wants_scram)
{
    if (!count_passwords(o)) return false;
    if (facts->password_count != count_passwords(o) || (wants_scram && !facts->has_scram))
        return true;
    return facts->password == SPEC_PASSWORD_OTHER ||
           (facts->password == SPEC_PASSWORD_UNKNOWN && str_begins(rules, STR("on")));
}

static bool check_fields(struct planner *p, const struct spec_object *o, bool *wants_scram)
{
    if (!plan_has_only(p, o, is_role(o) ? "rules" : "rules password-file scram") ||
        !plan_read_switch(p, o, "scram", wants_scram))
        return false;
    if (*wants_scram && !count_passwords(o)) return plan_fail(p, o, 0, "scram needs password-file");
    return count_passwords(o) <= PASSWORDS_MAX ||
           plan_fail(p, o, 0, "there can be at most %d password files", PASSWORDS_MAX);
}

void plan_user(struct planner *p, const struct spec_object *o)
{
    const struct spec_object *now = spec_find(p->cluster, o->id);
    const struct spec_facts facts = now ? now->facts : (struct spec_facts){0};
    struct words w = {0};
    bool wants_scram;

    if (!check_fields(p, o, &wants_scram)) return;
    str rules = read_rules(p, o), old = rules_in_sketch(p, o);
    if (!rules.at) return;
    bool sets_rules = !old.at || !str_equal(old, rules);
    bool sets_passwords = needs_passwords(o, &facts, rules, wants_scram);
    if (!sets_rules && !sets_passwords) return;
    struct spec_step *step = begin_user_step(p, o, old.at ? SPEC_CHANGE : SPEC_CREATE, old);
    if (sets_rules) step_note(p, STR("rules"), old.at ? old : STR(""), rules);
    if (sets_passwords) step_note(p, STR("password"), STR(""), STR("(from its file)"));
    if (sets_passwords && str_equal(o->id.name, p->options->caller))
        step->password = spec_field(o, "password-file")->content;

    if (!old.at) add(&w, STR("reset"));
    if (old.at && sets_rules) add_resets(&w, old);
    if (is_role(o)) add(&w, STR("on"));
    if (sets_passwords) add_passwords(p, o, wants_scram || facts.has_scram, &w);
    u32 first_command = w.count;
    for (enum word_class class = LIMITS; sets_rules && class < WORD_CLASSES; class ++) {
        first_command = w.count;
        add_rules(&w, rules, class);
    }
    post_words(p, o, &w, first_command);
    mem_free(w.all);
}

void drop_user(struct planner *p, const struct spec_object *u)
{
    if (!is_role(u) && str_equal(u->id.name, p->options->caller)) {
        (void)plan_fail(p, u, 0, "--prune would drop the user who runs it; add it to the file");
        return;
    }
    (void)begin_user_step(p, u, SPEC_DROP, rules_in_sketch(p, u));
    if (try_wish(p, u, &(struct access_wish){.drops = true}))
        step_post(p, path_of(u), u->id.name, "/drop", NULL);
}

bool sketch_user(struct planner *p, const struct spec_object *u)
{
    const struct core_user *old = core_user_named(p->map, is_role(u), u->id.name);
    struct buf rules = {0};

    buf_printf(&rules, "%s%.*s", is_role(u) ? "on " : "", STR_ARG(spec_value(u, "rules")));
    return plan_rehearse(p, u,
                         &(struct core_command){.op = CORE_USER_SET,
                                                .flags = is_role(u) ? CORE_IS_ROLE : 0,
                                                .epoch = old ? old->changed : 0,
                                                .name = u->id.name,
                                                .key = plan_take(p, &rules)});
}
