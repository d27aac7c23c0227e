/* Users and roles: a name and a text of rules, which only doors understand (auth/rules.h). They are part of the map, so
 * that a node knows them which is cut off from all others.
 *
 * Their order is that of their ids, and an id is a hash of the name: who has the name finds the row, and no number is
 * given out. Until the first user is made there is none, and whoever comes may do everything. What worked until then
 * must not stop working when it is made, so those who came without a password become users without one. */
#include "model/core/core_internal.h"

#include "base/hash.h"
#include "base/search.h"

u64 core_user_id(bool is_role, str name)
{
    u8 text[1 + CORE_TEXT_BYTES_MAX];

    assert(name.len <= CORE_TEXT_BYTES_MAX);
    text[0] = is_role;
    mem_copy(text + 1, name.at, name.len);
    return hash64(text, 1 + name.len);
}

u32 core_user_place(const struct core *c, u64 id)
{
    u32 low;

    LOWER_BOUND(low, c->user_count, c->users[low]->id < id);
    return low;
}

struct core_user *core_find_user(const struct core *c, u64 id)
{
    u32 at = core_user_place(c, id);
    return at < c->user_count && c->users[at]->id == id ? c->users[at] : NULL;
}

const struct core_user *core_user_named(const struct core *c, bool is_role, str name)
{
    const struct core_user *u = name.len <= CORE_TEXT_BYTES_MAX
                                    ? core_find_user(c, core_user_id(is_role, name))
                                    : NULL;
    return u && u->is_role == is_role && str_equal(core_str(&u->name), name) ? u : NULL;
}

const struct core_user *const *core_users(const struct core *c, u32 *count)
{
    *count = c->user_count;
    return (const struct core_user *const *)c->users;
}

u64 core_users_epoch(const struct core *c) { return c->users_epoch; }

bool core_has_users(const struct core *c)
{
    for (u32 i = 0; i < c->user_count; i++)
        if (!c->users[i]->is_role) return true;
    return false;
}

void core_user_free(struct core_user *u)
{
    mem_free((void *)(uintptr_t)u->rules.at);
    mem_free(u);
}

/* ---- commands ---- */

#define USERS_MAX_LEVEL_2 4096

/* Words of Redis's ACL files: no blanks, nothing that a line could not hold. */
static bool name_is_good(str name)
{
    if (name.len == 0 || name.len > CORE_TEXT_BYTES_MAX) return false;
    for (size_t i = 0; i < name.len; i++)
        if (name.at[i] <= ' ' || name.at[i] == 127) return false;
    return true;
}

static struct core_user *add_user(struct core_call *call, bool is_role, str name)
{
    struct core *c = call->core;
    struct core_user *u = mem_zalloc(sizeof *u);

    u->id = core_user_id(is_role, name);
    u->is_role = is_role;
    u->name.len = (u8)name.len;
    mem_copy(u->name.bytes, name.at, name.len);
    u->made = c->cluster.epoch + !call->stamped; /* that of this command */
    u32 at = core_user_place(c, u->id);
    c->users = mem_insert((void *)c->users, at, &c->user_count, &c->user_cap, sizeof *c->users);
    c->users[at] = u;
    return u;
}

static void set_rules(struct core_call *call, struct core_user *u, str rules)
{
    mem_free((void *)(uintptr_t)u->rules.at);
    u->rules = str_copy(rules);
    core_save_user(call, u);
}

static void print_open_rules(const char *state, str name, bool has_home, struct buf *out)
{
    buf_printf(out, "%s nopass ", state);
    if (has_home) buf_printf(out, "home=%.*s ", STR_ARG(name));
    buf_append_text(out, "~* &* +@all");
}

static void make_open(struct core_call *call, str name, bool has_home)
{
    struct buf rules = {0};

    if (core_find_user(call->core, core_user_id(false, name))) return;
    print_open_rules("on", name, has_home, &rules);
    set_rules(call, add_user(call, false, name), buf_str(&rules));
    buf_done(&rules);
}

/* A keyspace user whose rules nobody has changed is only another way to log in as `default`. */
static void turn_off_keyspace_users(struct core_call *call)
{
    struct buf rules = {0};

    for (u32 i = 0; i < call->core->user_count; i++) {
        struct core_user *u = call->core->users[i];
        buf_clear(&rules);
        print_open_rules("on", core_str(&u->name), true, &rules);
        if (u->is_role || !str_equal(u->rules, buf_str(&rules))) continue;
        buf_clear(&rules);
        print_open_rules("off", core_str(&u->name), true, &rules);
        set_rules(call, u, buf_str(&rules));
    }
    buf_done(&rules);
}

/* Who came so far: the default user, to all keyspaces, and one by the name of each keyspace, to that. */
static void keep_doors_open(struct core_call *call)
{
    const struct core *c = call->core;

    make_open(call, STR("default"), false);
    for (u32 i = 0; i < c->keyspace_count; i++)
        if (c->keyspaces[i]->id >= CORE_KEYSPACE_FIRST && !c->keyspaces[i]->hidden &&
            core_keyspace_model(c->keyspaces[i])->serves_redis)
            make_open(call, core_str(&c->keyspaces[i]->name), true);
}

static bool is_fresh(struct core_call *call, const struct core_user *u)
{
    u64 changed = u ? u->changed : 0;

    if (call->cmd->epoch == changed) return true;
    core_refuse(
        call, CORE_STALE,
        CORE_WORDING(call, "this user or role has changed meanwhile: decide again on how it is now",
                     "this user or role was changed concurrently: read it again and retry"));
    if (u) core_user_encode(u, &call->result);
    return false;
}

void core_do_user_set(struct core_call *call)
{
    struct core *c = call->core;
    const struct core_command *cmd = call->cmd;
    bool is_role = cmd->flags & CORE_IS_ROLE;

    if (!name_is_good(cmd->name)) {
        core_refuse(call, CORE_INVALID, "a name has 1 to %d bytes, and no blanks",
                    CORE_TEXT_BYTES_MAX);
        return;
    }
    if (cmd->key.len == 0 || cmd->key.len > CORE_RULES_BYTES_MAX) {
        core_refuse(
            call, CORE_LIMIT,
            CORE_WORDING(
                call, "the rules of one user are at most %d bytes: put what many share into a role",
                "the rules of one user are at most %d bytes: move shared rules into a role"),
            CORE_RULES_BYTES_MAX);
        return;
    }
    struct core_user *u = core_find_user(c, core_user_id(is_role, cmd->name));
    if (u && !str_equal(core_str(&u->name), cmd->name)) {
        core_refuse(call, CORE_EXISTS,
                    CORE_WORDING(call,
                                 "another name has the same hash by chance: choose one more letter",
                                 "the hash of this name collides with that of another name: choose "
                                 "a different name"));
        return;
    }
    if (!is_fresh(call, u)) return;
    u32 users_max = c->cluster.version >= 3 ? CORE_USERS_MAX : USERS_MAX_LEVEL_2;
    if (!u && c->user_count >= users_max) {
        core_refuse(call, CORE_LIMIT,
                    CORE_WORDING(call, "there are %u users and roles, and no more can be",
                                 "the cluster has reached its limit of %u users and roles"),
                    users_max);
        return;
    }
    bool is_first = !is_role && !core_has_users(c);
    if (!u) u = add_user(call, is_role, cmd->name);
    set_rules(call, u, cmd->key);
    if (is_first) keep_doors_open(call);
    if (c->cluster.version < 3) return;
    if (cmd->flags & CORE_KEYSPACE_USERS_OFF) turn_off_keyspace_users(call);
    if (cmd->flags & CORE_SET_ANONYMOUS_LOCAL && !c->cluster.settings[CORE_ANONYMOUS_LOCAL]) {
        c->cluster.settings[CORE_ANONYMOUS_LOCAL] = 1;
        core_save_cluster(call);
    }
}

void core_do_user_drop(struct core_call *call)
{
    struct core *c = call->core;
    bool is_role = call->cmd->flags & CORE_IS_ROLE;
    struct core_user *u = (struct core_user *)(uintptr_t)core_user_named(c, is_role,
                                                                         call->cmd->name);

    if (!u) {
        core_refuse(call, CORE_NO_SUCH, "there is no such %s", is_role ? "role" : "user");
        return;
    }
    if (!is_role && str_equal(call->cmd->name, STR("default"))) {
        core_refuse(call, CORE_INVALID,
                    CORE_WORDING(call,
                                 "the default user is everybody who has not said a name: it can be "
                                 "off, and not gone",
                                 "the default user serves unauthenticated clients: it can be "
                                 "turned off, but not deleted"));
        return;
    }
    core_note_gone(call, CORE_USER, u->id);
    core_drop_user(c, u);
    c->users_epoch = c->cluster.epoch;
}
