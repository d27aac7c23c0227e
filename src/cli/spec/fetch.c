/* The objects that the admin API describes. See fetch.h. */
#include "cli/spec/fetch.h"

#include "model/core/core.h"
#include "model/kv/kv.h"
#include "security/auth/auth.h"
#include "server/self/rack.h"

#include <stdio.h>

#define EACH_ITEM(item, j, parent) for (u32 item = 0; ((item) = json_each((j), (parent), (item)));)

struct spec_object *spec_fetched(struct spec *out, enum spec_kind kind, str keyspace, str name)
{
    const struct spec_id id = {kind, keyspace, name};
    struct spec_object *o = spec_add(out, id, 0);

    return o ? o : spec_find(out, id);
}

static struct spec_object *add_named(struct spec *out, enum spec_kind kind, str name)
{
    return spec_fetched(out, kind, STR(""), name);
}

/* ---- Settings and nodes ---- */

static void take_settings(const struct json *j, struct spec *out)
{
    struct spec_object *o = add_named(out, SPEC_SETTINGS, STR(""));
    u64 defaults[CORE_CLUSTER_SETTINGS];
    struct buf text = {0};

    out->level = (u32)json_get_u64(j, 0, "version");
    core_settings_default(defaults);
    for (enum core_cluster_setting s = 0; s < CORE_CLUSTER_SETTINGS; s++) {
        const char *name = core_setting_name(s);
        str value = json_get_str(j, json_get(j, 0, "settings"), name);
        buf_clear(&text);
        core_setting_print(s, defaults[s], &text);
        if (value.len && !str_equal(value, buf_str(&text)))
            spec_add_field(out, o, str_of(name), value)->is_hidden = s == CORE_ANONYMOUS_LOCAL;
    }
    buf_done(&text);
}

static void take_nodes(const struct json *j, struct spec *out)
{
    struct buf rack = {0};

    EACH_ITEM (n, j, json_get(j, 0, "nodes")) {
        struct spec_object *o = add_named(out, SPEC_NODE, json_get_str(j, n, "id"));
        str state = json_get_str(j, n, "state");
        bool is_draining = str_equal(state, STR("draining"));
        bool is_drained = is_draining || str_equal(state, STR("drained"));
        (void)spec_add_field(out, o, STR("state"), is_drained ? STR("drained") : state);
        buf_clear(&rack);
        (void)rack_encode(json_get_str(j, n, "rack"), &rack);
        o->facts = (struct spec_facts){.is_implicit = !is_drained,
                                       .pending = is_draining ? STR("draining") : STR(""),
                                       .rack = spec_keep(&out->arena, buf_str(&rack))};
    }
    buf_done(&rack);
}

/* ---- Keyspaces and topics ---- */

/* An eventual keyspace reports how many replicas a read asks, and not its level. */
static str level_of_ring(const struct json *j, u32 k, str reported)
{
    u64 reads = json_get_u64(j, k, "read");

    if (!reads) reads = json_get_u64(j, k, "replicas") / 2 + 1;
    return reads > 1 && str_equal(reported, STR("r=1")) ? STR("local") : STR("");
}

static void take_keyspace(const struct json *j, u32 k, struct spec *out)
{
    bool is_bucket = str_equal(json_get_str(j, k, "model"), STR("bucket"));
    struct spec_object *o = add_named(out, is_bucket ? SPEC_BUCKET : SPEC_KEYSPACE,
                                      json_get_str(j, k, "name"));
    u64 defaults[CORE_KEYSPACE_SETTINGS];
    struct buf text = {0};

    o->facts.serial = json_get_u64(j, k, "id");
    core_keyspace_settings_default(defaults);
    for (enum core_keyspace_setting s = 0; s < CORE_KEYSPACE_SETTINGS; s++) {
        str value = json_get_str(j, k, core_keyspace_setting_name(s));
        if (is_bucket && (s == CORE_MODEL || s == CORE_PARTITIONS)) continue;
        if (s == CORE_LEVEL && str_begins(value, STR("r="))) value = level_of_ring(j, k, value);
        buf_clear(&text);
        core_keyspace_setting_print(s, defaults[s], &text);
        if (value.len && !str_equal(value, buf_str(&text)))
            (void)spec_add_field(out, o, str_of(core_keyspace_setting_name(s)), value);
    }
    for (enum core_text_setting s = 0; s < CORE_TEXT_SETTINGS; s++) {
        str value = json_get_str(j, k, core_text_setting_name(s));
        if (value.len) (void)spec_add_field(out, o, str_of(core_text_setting_name(s)), value);
    }
    if (json_get_true(j, k, "accepted-risk"))
        (void)spec_add_field(out, o, STR("accept-risk"), STR("yes"));
    buf_done(&text);
}

static void take_keyspaces(const struct json *j, struct spec *out)
{
    u32 one = json_get(j, 0, "keyspace"), all = json_get(j, 0, "keyspaces");

    if (one) take_keyspace(j, one, out);
    if (all)
        EACH_ITEM (k, j, all) take_keyspace(j, k, out);
}

static void take_topic_settings(const struct json *j, u32 parent, struct spec *out,
                                struct spec_object *o)
{
    EACH_ITEM (s, j, json_get(j, parent, "settings"))
        (void)spec_add_field(out, o, json_name(j, s), json_str(j, s));
}

static void take_kafka(const struct json *j, struct spec *out)
{
    take_topic_settings(j, 0, out, add_named(out, SPEC_KAFKA, STR("")));
}

static void take_topics(const struct json *j, struct spec *out)
{
    EACH_ITEM (t, j, json_get(j, 0, "topics")) {
        struct spec_object *o = add_named(out, SPEC_TOPIC, json_get_str(j, t, "name"));
        o->facts.serial = json_get_u64(j, t, "id");
        (void)spec_add_field(out, o, STR("partitions"), json_get_str(j, t, "partitions"));
        (void)spec_add_field(out, o, STR("replicas"), json_get_str(j, t, "replicas"));
        if (json_get(j, t, "datacentres"))
            (void)spec_add_field(out, o, STR("datacentres"), json_get_str(j, t, "datacentres"));
        if (json_get(j, t, "residency"))
            (void)spec_add_field(out, o, STR("residency"), json_get_str(j, t, "residency"));
        if (json_get(j, t, "retain-for"))
            (void)spec_add_field(out, o, STR("retain-for"), json_get_str(j, t, "retain-for"));
        take_topic_settings(j, t, out, o);
    }
}

/* ---- Users and roles ---- */

static void take_user(const struct json *j, u32 u, enum spec_kind kind, struct spec *out)
{
    str name = json_get_str(j, u, "name"), rules = json_get_str(j, u, "rules");
    struct buf text = {0};

    if (kind == SPEC_ROLE && auth_role_named(name)) return;
    struct spec_object *o = add_named(out, kind, name);
    if (!spec_shorten_rules(kind, rules, &text)) out->has_newer_rules = true;
    (void)spec_add_field(out, o, STR("rules"), buf_str(&text));
    o->facts.password_count = (u32)json_get_u64(j, u, "passwords");
    o->facts.has_scram = json_get_true(j, u, "scram");
    buf_done(&text);
}

static void take_users(const struct json *j, struct spec *out)
{
    EACH_ITEM (u, j, json_get(j, 0, "users")) take_user(j, u, SPEC_USER, out);
    EACH_ITEM (r, j, json_get(j, 0, "roles")) take_user(j, r, SPEC_ROLE, out);
}

/* ---- The cluster ---- */

static const struct source {
    const char *path;
    void (*take)(const struct json *j, struct spec *out);
    u32 kinds, level;
} sources[] = {
    {"/v1/cluster", take_settings, BIT(SPEC_SETTINGS), 0},
    {"/v1/nodes", take_nodes, BIT(SPEC_NODE), 0},
    {"/v1/keyspaces", take_keyspaces, BIT(SPEC_KEYSPACE) | BIT(SPEC_BUCKET), 0},
    {"/v1/kafka/settings", take_kafka, BIT(SPEC_KAFKA), 3},
    {"/v1/topics", take_topics, BIT(SPEC_TOPIC), 3},
    {"/v1/users", take_users, BIT(SPEC_ROLE) | BIT(SPEC_USER), 2},
};

static enum spec_outcome fetch_source(struct spec_client *c, const struct source *source,
                                      const char *path, struct spec *out)
{
    enum spec_outcome outcome = spec_get(c, path);

    if (outcome) return outcome;
    source->take(&c->answer, out);
    out->sections |= source->kinds;
    if (!out->has_newer_rules) return SPEC_OK;
    (void)spec_client_fail(c, "UNSUPPORTED", "the rules of a user need a newer program");
    return SPEC_FAILED;
}

static bool can_have(const struct spec_object *k, enum spec_kind kind, u32 level)
{
    if (k->id.kind == SPEC_BUCKET || spec_field(k, "model") || spec_field(k, "leader") ||
        str_equal(k->id.name, STR("core")))
        return false;
    return kind == SPEC_FUNCTION ? level >= 2 : level >= 3 && !spec_field(k, "consistency");
}

static void note_unread(struct spec_object *k, u32 kinds, str refusal)
{
    k->facts.unread |= kinds;
    k->facts.refusal = refusal;
}

/* A view that has stopped refuses FT.INFO, for example. */
static bool is_refusal(const struct spec_client *c, enum spec_outcome outcome)
{
    return outcome == SPEC_FORBIDDEN || (outcome && c->error && !strcmp(c->error, "REFUSED"));
}

static bool fetch_definitions(struct spec_client *c, struct spec_object *k, struct spec *out)
{
    static const struct {
        enum spec_kind kind;
        u32 brings;
    } listings[] = {{SPEC_FUNCTION, BIT(SPEC_FUNCTION)},
                    {SPEC_INDEX, BIT(SPEC_INDEX) | BIT(SPEC_ALIAS)},
                    {SPEC_VIEW, BIT(SPEC_TRIGGER) | BIT(SPEC_VIEW) | BIT(SPEC_PROCESSOR)},
                    {SPEC_ORIGIN, BIT(SPEC_ORIGIN)}};

    for (u32 i = 0; i < ARRAY_LEN(listings); i++) {
        if (!can_have(k, listings[i].kind, out->level)) continue;
        enum spec_outcome outcome = spec_fetch_nested(c, listings[i].kind, k->id.name, out);
        if (is_refusal(c, outcome))
            note_unread(k, listings[i].brings, spec_keep(&out->arena, str_of(c->problem)));
        else if (outcome)
            return c->error &&
                   spec_client_fail(c, c->error, "cannot list the %s of keyspace %.*s: %s",
                                    spec_kinds[listings[i].kind].section, STR_ARG(k->id.name),
                                    c->problem);
    }
    if (!can_have(k, SPEC_INDEX, out->level)) return true;
    enum spec_outcome outcome = spec_fetch_nested(c, SPEC_DATASET, k->id.name, out);
    if (outcome) k->facts.dataset_refusal = spec_keep(&out->arena, str_of(c->problem));
    return !outcome || is_refusal(c, outcome);
}

static bool fetch_catalogue(struct spec_client *c, struct spec *out)
{
    enum spec_outcome links = out->level < 3 ? SPEC_OK
                                             : spec_fetch_nested(c, SPEC_LINK, STR("0"), out);

    if (links && links != SPEC_FORBIDDEN) return false;
    str refusal = spec_keep(&out->arena, str_of(c->problem));
    for (enum spec_kind kind = SPEC_KEYSPACE; spec_is_keyspace(kind); kind++) {
        SPEC_EACH (k, out, kind) {
            if (links && !str_equal(k->id.name, STR("core")))
                note_unread(k, BIT(SPEC_LINK), refusal);
            if (!fetch_definitions(c, k, out)) return false;
        }
    }
    return true;
}

bool spec_fetch(struct spec_client *c, const struct spec *file, struct spec *out)
{
    for (const struct source *s = sources; s < sources + ARRAY_LEN(sources); s++) {
        bool is_optional = s->kinds & BIT(SPEC_USER);
        if (out->level < s->level || (is_optional && file && !(file->sections & s->kinds)))
            continue;
        enum spec_outcome outcome = fetch_source(c, s, s->path, out);
        if (outcome && !(outcome == SPEC_FORBIDDEN && is_optional && !file)) return false;
    }
    bool has_keyspaces = !file || file->sections & (BIT(SPEC_KEYSPACE) | BIT(SPEC_BUCKET));
    return !has_keyspaces || fetch_catalogue(c, out);
}

enum spec_outcome spec_fetch_one(struct spec_client *c, struct spec_id id, struct spec *out)
{
    const struct source *source = sources;
    char path[SPEC_NAME_BYTES_MAX + 32];

    if (spec_is_nested(id.kind))
        return spec_fetch_nested(c, id.kind, id.kind == SPEC_LINK ? STR("0") : id.keyspace, out);
    while (!(source->kinds & BIT(id.kind))) source++;
    if (!spec_is_keyspace(id.kind)) return fetch_source(c, source, source->path, out);
    (void)snprintf(path, sizeof path, "%s/%.*s", source->path, STR_ARG(id.name));
    enum spec_outcome outcome = fetch_source(c, source, path, out);
    return outcome == SPEC_MISSING ? SPEC_OK : outcome;
}

/* ---- Keys ---- */

/* False is also the answer after a failure, because the node checks again with the step. */
static bool has_keys(struct spec_client *c, const struct spec_object *k)
{
    bool is_counted = can_have(k, SPEC_INDEX, UINT32_MAX) &&
                      !spec_command(c, k->id.name, WORDS(STR("DBSIZE")));
    u64 keys = 0;

    for (u64 db = 0; is_counted && !keys && db < KV_DATABASES; db++)
        is_counted = loader_count_keys(&c->call->redis.loader, db, &keys);
    cli_redis_close(&c->call->redis);
    return keys;
}

static void find_keys(struct spec_client *c, const struct spec *file, struct spec *cluster)
{
    for (u32 i = 0; i < file->count; i++) {
        struct spec_id id = file->objects[i]->id;
        const struct spec_object *now = spec_find(cluster, id);
        struct spec_object *k = spec_find_keyspace(cluster, id.keyspace);
        if (k && (id.kind == SPEC_VIEW || id.kind == SPEC_LINK) &&
            (!now || now->facts.is_incomplete))
            k->facts.has_keys = has_keys(c, k);
    }
}

/* ---- Passwords ---- */

static bool is_among_hashes(const struct json *stored, str user, str password)
{
    struct buf hashes = {0};

    EACH_ITEM (u, stored, json_get(stored, 0, "users")) {
        if (json_get_true(stored, u, "role") || !str_equal(json_get_str(stored, u, "name"), user))
            continue;
        struct auth_rules *rules = auth_rules_parse(json_get_str(stored, u, "rules"));
        if (rules) auth_rules_hashes(rules, &hashes);
        auth_rules_free(rules);
    }
    bool is_among = auth_find_hash(buf_str(&hashes), password).len;
    buf_done(&hashes);
    return is_among;
}

/* Against the stored hashes if the caller may read them, else by a login. */
static bool verify(struct spec_client *c, const struct json *stored, const struct spec_object *o,
                   struct spec_object *now)
{
    bool may_log_in = str_begins(spec_value(now, "rules"), STR("on")) &&
                      !memchr(o->id.name.at, ':', o->id.name.len);

    if (!stored && !may_log_in) return true;
    now->facts.password = SPEC_PASSWORD_SAME;
    for (u32 i = 0; i < o->field_count && now->facts.password == SPEC_PASSWORD_SAME; i++) {
        const struct spec_field *f = &o->fields[i];
        if (!spec_field_is(f, "password-file")) continue;
        enum spec_outcome login = stored ? SPEC_OK : spec_try_login(c, o->id.name, f->content);
        if (login == SPEC_FAILED) return false;
        if (login || (stored && !is_among_hashes(stored, o->id.name, f->content)))
            now->facts.password = SPEC_PASSWORD_OTHER;
    }
    return true;
}

bool spec_fetch_facts(struct spec_client *c, const struct spec *file, struct spec *cluster)
{
    bool has_asked = false, has_hashes = false;

    find_keys(c, file, cluster);
    SPEC_EACH (o, file, SPEC_USER) {
        struct spec_object *now = spec_find(cluster, o->id);
        if (!now || !now->facts.password_count || !spec_field(o, "password-file")) continue;
        if (!has_asked) has_hashes = spec_get(c, "/v1/backup/users") == SPEC_OK;
        has_asked = true;
        if (!verify(c, has_hashes ? &c->answer : NULL, o, now)) return false;
    }
    return true;
}
