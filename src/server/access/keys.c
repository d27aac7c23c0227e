#include "server/access/keys.h"

#include "base/search.h"
#include "server/access/access_internal.h"

static bool next_key(str *rules, struct access_key *out)
{
    for (str word; (word = auth_rules_next_word(rules)).len;)
        if (access_key_parse(word, out)) return true;
    return false;
}

str access_key_owner(const struct core *map, str id)
{
    u32 count;
    const struct core_user *const *users = core_users(map, &count);
    struct access_key key;

    for (u32 i = 0; i < count; i++)
        for (str rules = users[i]->rules; next_key(&rules, &key);)
            if (str_equal(key.id, id)) return core_str(&users[i]->name);
    return (str){0};
}

u64 access_keys_next_lockout_s(const struct core *map, u64 now_s)
{
    u32 count;
    const struct core_user *const *users = core_users(map, &count);
    struct access_key key;
    u64 next = UINT64_MAX;

    for (u32 i = 0; i < count; i++) {
        u64 last = 0;
        for (str rules = users[i]->rules; next_key(&rules, &key);)
            last = u64_max(last, key.expires_s ? key.expires_s : UINT64_MAX);
        if (last > now_s) next = u64_min(next, last);
    }
    return next == UINT64_MAX ? 0 : next;
}

void access_keys_done(struct access_keys *keys)
{
    if (keys->texts.len) auth_wipe(buf_bytes(&keys->texts), keys->texts.len);
    buf_done(&keys->texts);
    mem_free(keys->entries);
    *keys = (struct access_keys){0};
}

static u32 place_of(const struct access_keys *keys, str id)
{
    u32 at;

    LOWER_BOUND(at, keys->count, str_compare(keys->entries[at].key.id, id) < 0);
    return at;
}

/* `texts` has room, so it does not move. */
static str keep(struct access_keys *keys, str text)
{
    buf_append_str(&keys->texts, text);
    return str_from(buf_bytes(&keys->texts) + keys->texts.len - text.len, text.len);
}

static void add_user(struct access_keys *keys, const struct core_user *user)
{
    struct access_key key;
    str name = {0};

    for (str rules = user->rules; next_key(&rules, &key);) {
        u32 at = place_of(keys, key.id);
        if (!name.len) name = keep(keys, core_str(&user->name));
        key.id = keep(keys, key.id);
        key.secret = keep(keys, key.secret);
        keys->entries = mem_insert(keys->entries, at, &keys->count, &keys->cap,
                                   sizeof *keys->entries);
        keys->entries[at] = (struct access_key_entry){key, name};
    }
}

static void load(struct access_keys *keys, const struct core *map)
{
    u32 count;
    const struct core_user *const *users = core_users(map, &count);
    size_t bytes = 0;

    access_keys_done(keys);
    for (u32 i = 0; i < count; i++) bytes += users[i]->name.len + users[i]->rules.len;
    buf_reserve(&keys->texts, bytes);
    for (u32 i = 0; i < count; i++) add_user(keys, users[i]);
}

const struct access_key_entry *access_keys_find(struct access_keys *keys, struct access *a, str id)
{
    const struct core *map = map_newest(a->map);
    u64 version = access_version(a) + 1;

    if (map && keys->version != version) {
        load(keys, map);
        keys->version = version;
    }
    u32 at = place_of(keys, id);
    if (at == keys->count || !str_equal(keys->entries[at].key.id, id)) return NULL;
    u64 expires_s = keys->entries[at].key.expires_s;
    return expires_s && env_wall_us(a->self->env) / 1000000 >= expires_s ? NULL
                                                                         : &keys->entries[at];
}
