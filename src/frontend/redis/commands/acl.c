/* ACL: what there is of users, and what they may. acl_change.c changes them, acl_log.c has who was refused. */
#include "security/auth/access_key.h"
#include "frontend/redis/commands/acl_words.h"
#include "frontend/redis/commands/introspect.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/rights.h"
#include "frontend/redis/unsupported.h"

#include <stdlib.h>

static const struct core *map_of(struct call *call)
{
    const struct core *map = routes_map(call->door->routes);

    if (!map || !core_cluster(map))
        resp_error(&call->w,
                   "NOQUORUM this node has no cluster map yet; nothing was done, try again");
    return map && core_cluster(map) ? map : NULL;
}

/* ---- words ---- */

/* Is there such a command? Redis takes no other. Rules from a Redis installation may name those
 * that this program refuses. */
static const char *command_problem(str word)
{
    static const char unknown[] = "Unknown command or category name in ACL";

    if (word.len < 2 || (word.at[0] != '+' && word.at[0] != '-') || word.at[1] == '@') return NULL;
    str name = str_from(word.at + 1, word.len - 1);
    if (str_equal(name, STR("admin.read")) || str_equal(name, STR("admin.write")) ||
        str_equal(name, STR("admin.users")) || str_equal(name, STR("admin.backup")) ||
        str_equal(name, STR("admin.logs")) || str_equal(name, STR("admin.metrics")) ||
        str_equal(name, STR("etcd.read")) || str_equal(name, STR("etcd.write")) ||
        str_equal(name, STR("kafka.read")) || str_equal(name, STR("kafka.write")) ||
        str_equal(name, STR("s3.get")) || str_equal(name, STR("s3.put")) ||
        str_equal(name, STR("s3.delete")) || str_equal(name, STR("s3.list")) ||
        str_equal(name, STR("s3.bucket")) || str_equal(name, STR("admin.chaos")))
        return NULL;
    const u8 *bar = memchr(name.at, '|', name.len);
    size_t len = bar ? (size_t)(bar - name.at) : name.len;
    const struct redis_command *cmd = redis_command_find(str_from(name.at, len));
    if (!cmd && !redis_is_unsupported(NULL, str_from(name.at, len))) return unknown;
    if (!bar) return NULL;
    str rest = str_from(bar + 1, name.len - len - 1);
    if (!rest.len) return "Syntax error";
    if (cmd && cmd->flags & CMD_CONTAINER) {
        if (memchr(rest.at, '|', rest.len))
            return "Allowing first-arg of a subcommand is not supported";
        return redis_sub(cmd, rest) || redis_is_unsupported(cmd->name, rest) ? NULL : unknown;
    }
    return word.at[0] == '-' || memchr(rest.at, '|', rest.len) ? unknown : NULL;
}

const char *acl_word_problem(str word)
{
    const char *problem = NULL;

    if (word.len < 2 || word.at[0] != '(') return command_problem(word);
    str left = str_from(word.at + 1, word.len - 2);
    while (left.len && !problem) problem = command_problem(str_next_word(&left));
    return problem;
}

/* ---- CAT, WHOAMI, GENPASS ---- */

struct category {
    u32 bit, count;
    struct resp_writer *w; /* NULL: only count */
};

static void list_one(struct category *c, const struct redis_command *cmd)
{
    if (!(command_categories(cmd) & c->bit)) return;
    c->count++;
    if (c->w) resp_bulk_text(c->w, cmd->name);
}

static void list_with_subs(void *context, const struct redis_command *cmd)
{
    if (!(cmd->flags & CMD_CONTAINER)) list_one(context, cmd);
    while ((cmd = redis_next_sub(cmd))) list_one(context, cmd);
}

void door_acl_cat(struct call *call)
{
    struct category c = {0};
    u32 names = 0;

    if (call->argc > 3) {
        redis_reply_bad_subcommand(call, "ACL");
        return;
    }
    if (call->argc == 2) {
        while (acl_category_names[names].name) names++;
        resp_array(&call->w, names);
        for (u32 i = 0; i < names; i++) resp_bulk_text(&call->w, acl_category_names[i].name + 1);
        return;
    }
    c.bit = acl_category_of(call->argv[2]);
    if (!c.bit) {
        resp_errorf(&call->w, "ERR Unknown category '%.*s'", (int)size_min(call->argv[2].len, 128),
                    (const char *)call->argv[2].at);
        return;
    }
    introspect_each_command(list_with_subs, &c);
    resp_array(&call->w, c.count);
    c.w = &call->w;
    introspect_each_command(list_with_subs, &c);
}

void door_acl_whoami(struct call *call)
{
    resp_bulk(&call->w, principal_name(&call->client->principal));
}

void door_acl_genpass(struct call *call)
{
    static const char digits[] = "0123456789abcdef";
    char text[1024];
    i64 bits = 256;

    if (call->argc > 3 ||
        (call->argc == 3 && (!str_to_i64(call->argv[2], &bits) || bits <= 0 || bits > 4096))) {
        resp_error(&call->w, "ERR ACL GENPASS argument must be the number of bits for the output "
                             "password, a positive "
                             "number up to 4096");
        return;
    }
    size_t len = (size_t)(bits + 3) / 4;
    u64 chance = 0;
    for (size_t i = 0; i < len; i++, chance >>= 4) {
        if (i % 16 == 0) chance = env_random(call->door->env);
        text[i] = digits[chance & 15];
    }
    resp_bulk(&call->w, str_from(text, len));
}

/* Redis's sentence for who has no file, and why there is none. */
static void say_no_file(struct call *call)
{
    resp_error(&call->w, "ERR This Redis instance is not configured to use an ACL file: its users "
                         "live in the cluster, "
                         "on every node, and are saved when they change");
}

void door_acl_save(struct call *call) { say_no_file(call); }
void door_acl_load(struct call *call) { say_no_file(call); }

/* ---- LIST, USERS, GETUSER ---- */

static int by_name(const void *a, const void *b)
{
    const struct core_user *const *x = a, *const *y = b;
    return str_compare(core_str(&(*x)->name), core_str(&(*y)->name));
}

/* The users in the order of their names, and `default` where there is none yet. */
static void list_users(struct call *call, void (*put)(struct resp_writer *w, str name, str rules))
{
    const struct core *map = map_of(call);
    u32 all, count = 0;

    if (!map) return;
    if (!core_has_users(map)) {
        resp_array(&call->w, 1);
        put(&call->w, STR("default"), access_rules(map, false, STR("default")));
        return;
    }
    const struct core_user *const *users = core_users(map, &all);
    const struct core_user **sorted = mem_zalloc_array(all, sizeof *sorted);
    for (u32 i = 0; i < all; i++)
        if (!users[i]->is_role) sorted[count++] = users[i];
    qsort((void *)sorted, count, sizeof *sorted, by_name);
    resp_array(&call->w, count);
    for (u32 i = 0; i < count; i++) put(&call->w, core_str(&sorted[i]->name), sorted[i]->rules);
    mem_free((void *)sorted);
}

static void put_name(struct resp_writer *w, str name, str rules)
{
    (void)rules;
    resp_bulk(w, name);
}

static void put_line(struct resp_writer *w, str name, str rules)
{
    struct buf line = {0};

    buf_printf(&line, "user %.*s", STR_ARG(name));
    for (str word; (word = auth_rules_next_word(&rules)).len;) {
        if (str_begins(word, STR(ACCESS_KEY_PREFIX))) continue;
        buf_append_u8(&line, ' ');
        buf_append_str(&line, word);
    }
    resp_bulk(w, buf_str(&line));
    buf_done(&line);
}

void door_acl_users(struct call *call) { list_users(call, put_name); }
void door_acl_list(struct call *call) { list_users(call, put_line); }

static void put_words(struct resp_writer *w, const char *name, const struct auth_set *s,
                      enum auth_kind kind, bool all)
{
    struct buf text = {0};

    if (all) buf_append_text(&text, kind == AUTH_KEY ? "~*" : "&*");
    for (u32 i = 0; i < s->count; i++) {
        if (s->words[i].kind != kind) continue;
        if (text.len) buf_append_u8(&text, ' ');
        auth_word_print(&s->words[i], &text);
    }
    resp_bulk_text(w, name);
    resp_bulk(w, buf_str(&text));
    buf_done(&text);
}

static void put_set(struct resp_writer *w, const struct auth_set *s)
{
    struct buf commands = {0};

    auth_set_print_commands(s, &commands);
    resp_bulk_text(w, "commands");
    resp_bulk(w, buf_str(&commands));
    put_words(w, "keys", s, AUTH_KEY, s->all_keys);
    put_words(w, "channels", s, AUTH_CHANNEL, s->all_channels);
    buf_done(&commands);
}

/* Redis shows SHA-256 without its '#'. */
static void put_passwords(struct resp_writer *w, const struct auth_set *s)
{
    u32 count = 0;

    for (u32 i = 0; i < s->count; i++) count += s->words[i].kind == AUTH_PASSWORD;
    resp_bulk_text(w, "passwords");
    resp_array(w, count);
    for (u32 i = 0; i < s->count; i++) {
        str text = s->words[i].text;
        if (s->words[i].kind != AUTH_PASSWORD) continue;
        resp_bulk(w, text.at[0] == '#' ? str_from(text.at + 1, text.len - 1) : text);
    }
}

void door_acl_getuser(struct call *call)
{
    const struct core *map = map_of(call);
    struct resp_writer *w = &call->w;

    if (!map) return;
    str text = access_rules(map, false, call->argv[2]);
    struct auth_rules *r = text.len ? auth_rules_parse(text) : NULL;
    if (!r) {
        resp_null(w);
        return;
    }
    resp_map(w, 6);
    resp_bulk_text(w, "flags");
    resp_set(w, 1u + r->nopass);
    resp_bulk_text(w, r->on ? "on" : "off");
    if (r->nopass) resp_bulk_text(w, "nopass");
    put_passwords(w, r->sets[0]);
    put_set(w, r->sets[0]);
    resp_bulk_text(w, "selectors");
    resp_array(w, r->set_count - 1);
    for (u32 i = 1; i < r->set_count; i++) {
        resp_map(w, 3);
        put_set(w, r->sets[i]);
    }
    auth_rules_free(r);
}

/* ---- DRYRUN ---- */

void door_acl_dryrun(struct call *call)
{
    const struct core *map = map_of(call);
    const struct redis_command *cmd = redis_command_find(call->argv[3]);

    if (!map) return;
    str rules = access_rules(map, false, call->argv[2]);
    if (cmd && cmd->flags & CMD_CONTAINER && call->argc > 4) cmd = redis_sub(cmd, call->argv[4]);
    if (!rules.len)
        resp_errorf(&call->w, "ERR User '%.*s' not found", (int)size_min(call->argv[2].len, 128),
                    (const char *)call->argv[2].at);
    else if (!cmd)
        resp_errorf(&call->w, "ERR Command '%.*s' not found", (int)size_min(call->argv[3].len, 128),
                    (const char *)call->argv[3].at);
    else if (!command_takes(cmd, call->argc - 3))
        resp_errorf(&call->w, "ERR wrong number of arguments for '%s' command", cmd->name);
    else {
        struct auth_user *u = access_read_rules(map, call->argv[2], rules);
        redis_rights_try(call, u, cmd, call->argv + 3, call->argc - 3);
        auth_user_free(u);
    }
}
