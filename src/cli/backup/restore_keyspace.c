/* Creates or checks the keyspace that a restore loads, and applies the settings around the load. */
#include "cli/backup/backup_cut.h"
#include "cli/backup/flags.h"
#include "cli/backup/keyspace_calls.h"
#include "cli/backup/restore_internal.h"
#include "cli/backup/restore_settings.h"
#include "model/core/core.h"

#include <string.h>

static bool create(struct restore *r, u32 k)
{
    static const char *const settings[] = {"partitions", "consistency", "replicas",
                                           "durability", "level",       "leader",
                                           "code",       "residency",   "subjects"};
    static const char *const eventual[] = {"partitions", "consistency", "replicas", "read",
                                           "write",      "conflict",    "residency"};
    const struct json *j = &r->manifest;
    bool is_eventual = backup_uses(j, k, STORED_BACKUP_MERGED);
    const char *const *names = is_eventual ? eventual : settings;
    size_t count = is_eventual ? ARRAY_LEN(eventual) : ARRAY_LEN(settings);
    char name[256], plain[256], value[300];
    struct buf more = {0};

    (void)snprintf(plain, sizeof plain, "%.*s", STR_ARG(json_get_str(j, k, "name")));
    if (!url_put(name, sizeof name, plain))
        return restore_fail(r, "the manifest names an invalid keyspace");
    buf_printf(&more, "name=%s", name);
    for (size_t i = 0; i < count; i++) {
        (void)snprintf(plain, sizeof plain, "%.*s", STR_ARG(json_get_str(j, k, names[i])));
        if (plain[0] && url_put(value, sizeof value, plain))
            buf_printf(&more, "&%s=%s", names[i], value);
    }
    /* A cluster below level 3 refuses the setting, and has only the default model. */
    (void)snprintf(plain, sizeof plain, "%.*s", STR_ARG(json_get_str(j, k, "model")));
    if (plain[0] && strcmp(plain, core_model_at(0)->name) != 0 &&
        url_put(value, sizeof value, plain))
        buf_printf(&more, "&model=%s", value);
    restore_append_regions(&more, j, k);
    if (json_get_true(j, k, "accepted-risk") && !r->call->accept_risk)
        buf_append_text(&more, "&accept-risk=1");
    buf_append_u8(&more, 0);
    bool made = call_post(r->call, "/v1/keyspaces", (const char *)buf_bytes(&more));
    buf_done(&more);
    return made;
}

/* A setting as `quorate ks set` takes it, if the keyspace has another value than the backup. */
static void put_if_other(const struct restore *r, u32 k, const char *name, const char *blank,
                         struct buf *out)
{
    const struct json *here = &r->call->answer;
    str wanted = json_get_str(&r->manifest, k, name);
    u32 there = keyspace_item(here, 0, json_get_str(&r->manifest, k, "name"));

    if (wanted.len && !str_equal(wanted, json_get_str(here, there, name)))
        buf_printf(out, "%s%s=%.*s", out->len ? blank : "", name, STR_ARG(wanted));
}

/* Settings that a keyspace gets before its keys, and that can be changed. */
static const char *const early_settings[] = {"durability", "level", "residency", NULL};
/* After its keys, which may be older than the limit. */
static const char *const limit_settings[] = {"value-bytes-max", NULL};

static const char *const region_settings[] = {"datacentres", "leaders", "observers", NULL};

/* Whoever made it has chosen them. */
static void tell_settings(const struct restore *r, u32 k)
{
    str name = json_get_str(&r->manifest, k, "name");
    struct buf others = {0};

    for (const char *const *s = early_settings; *s; s++) put_if_other(r, k, *s, " ", &others);
    for (const char *const *s = limit_settings; *s; s++) put_if_other(r, k, *s, " ", &others);
    for (const char *const *s = backup_late_settings; *s; s++) put_if_other(r, k, *s, " ", &others);
    for (const char *const *s = region_settings; *s; s++) put_if_other(r, k, *s, " ", &others);
    if (others.len)
        (void)fprintf(stderr,
                      "keyspace %.*s already exists and keeps its settings; to apply those of the "
                      "backup: quorate ks set %.*s %.*s\n",
                      STR_ARG(name), STR_ARG(name), STR_ARG(buf_str(&others)));
    buf_done(&others);
}

static bool set_settings(struct restore *r, u32 k, const char *const *names)
{
    struct buf others = {0};

    if (!keyspace_get(r->call, json_get_str(&r->manifest, k, "name"))) return false;
    for (const char *const *s = names; *s; s++) put_if_other(r, k, *s, "&", &others);
    bool ok = !others.len ||
              keyspace_post(r->call, json_get_str(&r->manifest, k, "name"), "", buf_str(&others));
    buf_done(&others);
    return ok;
}

/* The keyspace `default`, and one that an etcd client has created, start with a count that nobody
 * has chosen. Missing replicas follow when nodes join. */
static bool raise_replicas(struct restore *r, u32 k)
{
    str name = json_get_str(&r->manifest, k, "name");
    u64 replicas = json_get_u64(&r->manifest, k, "replicas");
    char body[64];

    if (!call_get(r->call, "/v1/keyspaces")) return false;
    if (replicas <= u64_max(json_get_u64(&r->call->answer, keyspace_item(&r->call->answer, 0, name),
                                         "replicas"),
                            3))
        return true;
    (void)snprintf(body, sizeof body, "replicas=%lu&accept-risk=1", replicas);
    return keyspace_post(r->call, name, "", str_of(body));
}

static bool evicts(const struct json *keyspaces, u32 k)
{
    str limit = json_get_str(keyspaces, k, "maxmemory");

    return limit.len && !str_equal(limit, STR("0")) &&
           !str_equal(json_get_str(keyspaces, k, "policy"), STR("noeviction"));
}

/* The keyspace that exists has this setting as in the backup, or the operator has said otherwise. */
static bool keeps_protection(struct restore *r, u32 k, const char *setting)
{
    struct buf other = {0};

    if (!r->call->accept_risk) put_if_other(r, k, setting, "", &other);
    bool ok = !other.len ||
              restore_fail(
                  r,
                  "keyspace %.*s exists without the backup's %.*s: drop it, or restore without "
                  "that protection by --accept-risk",
                  STR_ARG(json_get_str(&r->manifest, k, "name")), STR_ARG(buf_str(&other)));
    buf_done(&other);
    return ok;
}

bool restore_settings_fit(struct restore *r, const struct restore_task *t)
{
    str name = t->into.name;
    u32 k = t->source.k;

    if (json_get_true(&r->call->answer, keyspace_item(&r->call->answer, 0, name), "origin"))
        return restore_fail(
            r, "keyspace %.*s has an origin: run quorate %s drop first", STR_ARG(name),
            json_get_true(&r->call->answer, keyspace_item(&r->call->answer, 0, name), "linked")
                ? "link"
                : "origin");
    if (json_get_true(&r->manifest, k, "origin") &&
        evicts(&r->call->answer, keyspace_item(&r->call->answer, 0, name)))
        return restore_fail(
            r,
            "keyspace %.*s evicts keys, so it could lose the backup's pending writes to "
            "its origin: drop it, or set policy=noeviction until the restore has ended",
            STR_ARG(name));
    str confined_to = json_get_str(&r->manifest, k, "datacentres");
    if (!t->gets_settings && confined_to.len && !r->call->accept_risk &&
        !str_equal(confined_to,
                   json_get_str(&r->call->answer, keyspace_item(&r->call->answer, 0, name),
                                "datacentres")))
        return restore_fail(
            r,
            "keyspace %.*s exists without the backup's datacentres=%.*s: set that and "
            "wait for the moves, or restore it elsewhere with --accept-risk",
            STR_ARG(name), STR_ARG(confined_to));
    str model = json_get_str(&r->manifest, k, "model");
    if (t->into.replaces &&
        !str_equal(
            model.len ? model : STR("redis"),
            json_get_str(&r->call->answer, keyspace_item(&r->call->answer, 0, name), "model")))
        return restore_fail(r, "keyspace %.*s has another model than in the backup: use --as NAME",
                            STR_ARG(name));
    return (t->gets_settings || keeps_protection(r, k, "residency")) &&
           keeps_protection(r, k, "subjects");
}

static bool is_empty(struct restore *r, struct restore_task *t, u32 there)
{
    bool has_keys;

    if (backup_uses(&r->call->answer, there, STORED_BACKUP_FROM_MAJORITY))
        return r->call->accept_risk ||
               restore_fail(r,
                            "keyspace %.*s already exists, and its keys cannot "
                            "be counted: use --replace, or "
                            "overwrite its contents with --accept-risk",
                            STR_ARG(t->into.name));
    if (!restore_target_check(&t->into, &has_keys)) return false;
    bool can_replace = false;
    if (has_keys && !restore_read_level(r->call, &can_replace)) return false;
    if (has_keys && r->snapshot_dir[0])
        return restore_fail(r, "keyspace %.*s has been written to: %s, or name a new keyspace",
                            STR_ARG(t->into.name), can_replace ? "use --replace" : "drop it");
    return !has_keys || restore_fail(r, "keyspace %.*s holds keys already: %s, or use --as NAME",
                                     STR_ARG(t->into.name),
                                     restore_is_default(t)
                                         ? "empty it with FLUSHALL, because it cannot be replaced"
                                     : can_replace ? "empty it (FLUSHALL), use --replace"
                                                   : "empty it (FLUSHALL), drop it");
}

bool restore_prepare(struct restore *r, struct restore_task *t)
{
    const struct json *here = &r->call->answer;

    if (!keyspace_get(r->call, t->into.name)) return false;
    u32 there = keyspace_item(here, 0, t->into.name);
    if (!there) {
        t->is_new = t->gets_settings = true;
        return restore_skip_ids(r->call, &t->source) && create(r, t->source.k) &&
               restore_inherit(&t->into, &t->source, true);
    }
    bool is_implicit = (restore_is_default(t) && r->is_whole) ||
                       str_equal(json_get_str(here, there, "model"), STR("etcd"));
    t->gets_settings = is_implicit && restore_keyspace_is_untouched(here, there);
    t->into.replaces = backup_flags(r->call)->replace && !restore_is_default(t);
    if (!restore_settings_fit(r, t)) return false;
    if (!t->gets_settings) tell_settings(r, t->source.k);
    return t->into.replaces || is_empty(r, t, there);
}

/* Whatever the keyspace's other settings, the restored keys never lose auth=required. An anonymous
 * caller would lock itself out, and so sets that after the load. */
bool restore_keyspace(struct restore *r, struct restore_task *t)
{
    static const char *const auth[] = {"auth", NULL};
    const struct json *j = &r->manifest;
    u32 k = t->source.k;

    if (t->gets_settings && !restore_text_settings(r->call, j, k)) return false;
    if (!restore_await_placement(r->call, j, k)) return false;
    if (t->gets_settings && !t->is_new &&
        !(set_settings(r, k, early_settings) && raise_replicas(r, k)))
        return false;
    bool needs_auth = str_equal(json_get_str(j, k, "auth"), STR("required"));
    if (needs_auth && !call_get(r->call, "/v1/keyspaces/default/restore")) return false;
    if (needs_auth && json_get_true(&r->call->answer, 0, "authenticated") &&
        !set_settings(r, k, auth))
        return false;
    if (!restore_load(r, t)) return false;
    if (t->gets_settings)
        return set_settings(r, k, limit_settings) && set_settings(r, k, backup_late_settings);
    return !needs_auth || set_settings(r, k, auth);
}
