#include "cli/backup/restore_settings.h"

#include "cli/client/backoff.h"
#include "model/core/core.h"

#include <stdio.h>

enum { PLACEMENT_SECONDS_MAX = 120, PLACEMENT_LOOK_MS = 100 };

bool restore_keyspace_is_untouched(const struct json *keyspaces, u32 keyspace)
{
    u64 defaults[CORE_KEYSPACE_SETTINGS];
    struct buf text = {0};
    bool is_untouched = true;

    core_keyspace_settings_default(defaults);
    for (u32 s = 0; s < CORE_KEYSPACE_SETTINGS && is_untouched; s++) {
        u32 value = json_get(keyspaces, keyspace, core_keyspace_setting_name(s));
        if (!value || s == CORE_REPLICAS || s == CORE_MODEL) continue;
        buf_clear(&text);
        core_keyspace_setting_print(s, defaults[s], &text);
        is_untouched = str_equal(json_str(keyspaces, value), buf_str(&text));
    }
    for (u32 s = 0; s < CORE_TEXT_SETTINGS && is_untouched; s++)
        is_untouched = !json_get_str(keyspaces, keyspace, core_text_setting_name(s)).len;
    buf_done(&text);
    return is_untouched;
}

static bool has_replica_outside(const struct json *j)
{
    u32 groups = json_get(j, 0, "groups");

    for (u32 g = json_each(j, groups, 0); g; g = json_each(j, groups, g)) {
        u32 members = json_get(j, g, "members");
        for (u32 m = json_each(j, members, 0); m; m = json_each(j, members, m))
            if (json_get_true(j, m, "outside")) return true;
    }
    return false;
}

bool restore_await_placement(struct verb_call *call, str keyspace)
{
    char name[CORE_NAME_BYTES_MAX + 1], word[sizeof name + 4], path[sizeof word + 32];

    (void)snprintf(name, sizeof name, "%.*s", STR_ARG(keyspace));
    if (!url_put(word, sizeof word, name)) return false;
    (void)snprintf(path, sizeof path, "/v1/groups?keyspace=%s", word);
    struct backoff wait = {.pause_ms = PLACEMENT_LOOK_MS,
                           .pauses_max = PLACEMENT_SECONDS_MAX * 1000 / PLACEMENT_LOOK_MS};
    do {
        if (!call_get(call, path)) return false;
        if (!has_replica_outside(&call->answer)) return true;
    } while (backoff_wait(&wait));
    call->status = call_fail(call, "TIMEOUT",
                             "keyspace %s still has replicas outside its datacentres, so none of "
                             "its keys was restored; see quorate rebalance status",
                             name);
    return false;
}

/* A restore neither pauses the target nor changes which hosts it serves. */
static bool is_restored(enum core_cluster_setting s)
{
    return s != CORE_PAUSED && s != CORE_ANONYMOUS_LOCAL;
}

static bool cluster_is_untouched(const struct json *answer, u32 settings)
{
    u64 defaults[CORE_CLUSTER_SETTINGS];
    struct buf text = {0};
    bool is_untouched = true;

    core_settings_default(defaults);
    for (u32 s = 0; s < CORE_CLUSTER_SETTINGS && is_untouched; s++) {
        if (!is_restored(s) || !json_get(answer, settings, core_setting_name(s))) continue;
        buf_clear(&text);
        core_setting_print(s, defaults[s], &text);
        is_untouched = str_equal(json_get_str(answer, settings, core_setting_name(s)),
                                 buf_str(&text));
    }
    buf_done(&text);
    return is_untouched;
}

bool restore_settings(struct verb_call *call, const struct json *manifest, u32 root,
                      enum restore_settings_mode mode, u32 *changed)
{
    u32 wanted = json_get(manifest, root, "settings");
    struct buf others = {0};
    u32 count = 0;

    if (!wanted)
        return mode != RESTORE_ALWAYS ||
               !call_fail(call, "FAILED", "%s has no settings of the cluster", call->words[0]);
    if (!call_get(call, "/v1/settings")) return false;
    u32 present = json_get(&call->answer, 0, "settings");
    bool sets = mode == RESTORE_ALWAYS ||
                (mode == RESTORE_IF_UNTOUCHED && cluster_is_untouched(&call->answer, present));
    const char *separator = sets ? "&" : " ";
    for (u32 s = 0; s < CORE_CLUSTER_SETTINGS; s++) {
        const char *name = core_setting_name(s);
        str value = json_get_str(manifest, wanted, name);
        if (!is_restored(s) || !value.len || !json_get(&call->answer, present, name)) continue;
        if (str_equal(value, json_get_str(&call->answer, present, name))) continue;
        buf_printf(&others, "%s%s=%.*s", count++ ? separator : "", name, STR_ARG(value));
    }
    if (count && !sets)
        (void)fprintf(
            stderr,
            "the cluster keeps its settings; to apply those of the backup: quorate settings %.*s\n",
            STR_ARG(buf_str(&others)));
    bool ok = !count || !sets || call_post_plain(call, "/v1/settings", buf_str(&others));
    if (ok && sets) *changed = count;
    buf_done(&others);
    return ok;
}
