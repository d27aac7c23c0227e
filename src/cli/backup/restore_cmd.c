/* `quorate restore`: the keyspaces of a backup into a cluster that does not have them yet, through
 * its log like any write. */
#include "base/hex.h"
#include "base/mem.h"
#include "cli/backup/backup_cut.h"
#include "cli/backup/backup_file.h"
#include "cli/backup/blobs.h"
#include "cli/backup/flags.h"
#include "cli/backup/rehearsal.h"
#include "cli/backup/keyspace_calls.h"
#include "cli/backup/restore_item.h"
#include "cli/backup/restore_lineage.h"
#include "cli/backup/subject_keys.h"
#include "cli/common/commands.h"
#include "cli/common/progress.h"
#include "cli/backup/restore_client.h"
#include "cli/backup/restore_settings.h"
#include "cli/backup/restore_snapshot.h"
#include "cli/backup/restore_topics.h"
#include "cli/backup/restore_users.h"
#include "cli/common/table.h"
#include "cli/common/values.h"
#include "cli/common/verbs.h"
#include "model/core/topics.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

struct restore {
    bool is_unfenced; /* of any target: the restore goes on, and exits with 1 */
    struct verb_call *call;
    const char *dir;
    char snapshot_dir[BACKUP_DIR_MAX];
    struct json manifest;
    u32 root;
    struct progress progress;
    struct backup_keys secrets;
    struct restore_users users;
    bool is_whole; /* all of the backup, into a cluster that has no other keyspace */
    struct restore_counts counts;
    struct buf topic_ids; /* of the topics that are restored */
    char new_name[300];   /* by --as; longer than any valid name */
    u32 settings;         /* of the cluster, that were changed */
    u32 erased;           /* keyspaces whose key is nowhere */
};

static bool refuse(const struct restore *r, const char *format, ...) PRINTF_LIKE(2, 3);
static bool refuse(const struct restore *r, const char *format, ...)
{
    char reason[1024];
    va_list args;

    va_start(args, format);
    vsnprintf(reason, sizeof reason, format, args);
    va_end(args);
    return !call_fail(r->call, "FAILED", "%s", reason);
}

struct target {
    struct restore_target into;
    struct restore_source source;
    u64 rank;           /* for sorting */
    bool is_new;        /* this restore has created the keyspace */
    bool gets_settings; /* of the backup */
};

static u32 named(const struct json *keyspaces, str name)
{
    return keyspace_item(keyspaces, 0, name);
}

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

    snprintf(plain, sizeof plain, "%.*s", STR_ARG(json_get_str(j, k, "name")));
    if (!url_put(name, sizeof name, plain))
        return refuse(r, "the manifest names an invalid keyspace");
    buf_printf(&more, "name=%s", name);
    for (size_t i = 0; i < count; i++) {
        snprintf(plain, sizeof plain, "%.*s", STR_ARG(json_get_str(j, k, names[i])));
        if (plain[0] && url_put(value, sizeof value, plain))
            buf_printf(&more, "&%s=%s", names[i], value);
    }
    /* A cluster below level 3 refuses the setting, and has only the default model. */
    snprintf(plain, sizeof plain, "%.*s", STR_ARG(json_get_str(j, k, "model")));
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
    u32 there = named(here, json_get_str(&r->manifest, k, "name"));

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
        fprintf(stderr,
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
    if (replicas <=
        u64_max(json_get_u64(&r->call->answer, named(&r->call->answer, name), "replicas"), 3))
        return true;
    snprintf(body, sizeof body, "replicas=%lu&accept-risk=1", replicas);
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
              refuse(r,
                     "keyspace %.*s exists without the backup's %.*s: drop it, or restore without "
                     "that protection by --accept-risk",
                     STR_ARG(json_get_str(&r->manifest, k, "name")), STR_ARG(buf_str(&other)));
    buf_done(&other);
    return ok;
}

/* Can the keyspace of that name take the backup's data? The call's answer lists the keyspaces. */
static bool settings_fit(struct restore *r, const struct target *t)
{
    str name = t->into.name;
    u32 k = t->source.k;

    if (json_get_true(&r->call->answer, named(&r->call->answer, name), "origin"))
        return refuse(r, "keyspace %.*s has an origin: run quorate %s drop first", STR_ARG(name),
                      json_get_true(&r->call->answer, named(&r->call->answer, name), "linked")
                          ? "link"
                          : "origin");
    if (json_get_true(&r->manifest, k, "origin") &&
        evicts(&r->call->answer, named(&r->call->answer, name)))
        return refuse(r,
                      "keyspace %.*s evicts keys, so it could lose the backup's pending writes to "
                      "its origin: drop it, or set policy=noeviction until the restore has ended",
                      STR_ARG(name));
    str confined_to = json_get_str(&r->manifest, k, "datacentres");
    if (!t->gets_settings && confined_to.len && !r->call->accept_risk &&
        !str_equal(confined_to,
                   json_get_str(&r->call->answer, named(&r->call->answer, name), "datacentres")))
        return refuse(r,
                      "keyspace %.*s exists without the backup's datacentres=%.*s: set that and "
                      "wait for the moves, or restore it elsewhere with --accept-risk",
                      STR_ARG(name), STR_ARG(confined_to));
    str model = json_get_str(&r->manifest, k, "model");
    if (t->into.replaces &&
        !str_equal(model.len ? model : STR("redis"),
                   json_get_str(&r->call->answer, named(&r->call->answer, name), "model")))
        return refuse(r, "keyspace %.*s has another model than in the backup: use --as NAME",
                      STR_ARG(name));
    return (t->gets_settings || keeps_protection(r, k, "residency")) &&
           keeps_protection(r, k, "subjects");
}

static bool is_default(const struct target *t) { return str_equal(t->into.name, STR("default")); }

static bool is_empty(struct restore *r, struct target *t, u32 there)
{
    bool has_keys;

    if (backup_uses(&r->call->answer, there, STORED_BACKUP_FROM_MAJORITY))
        return r->call->accept_risk || refuse(r,
                                              "keyspace %.*s already exists, and its keys cannot "
                                              "be counted: use --replace, or "
                                              "overwrite its contents with --accept-risk",
                                              STR_ARG(t->into.name));
    if (!restore_target_check(&t->into, &has_keys)) return false;
    bool can_replace = false;
    if (has_keys && !restore_read_level(r->call, &can_replace)) return false;
    if (has_keys && r->snapshot_dir[0])
        return refuse(r, "keyspace %.*s has been written to: %s, or name a new keyspace",
                      STR_ARG(t->into.name), can_replace ? "use --replace" : "drop it");
    return !has_keys ||
           refuse(r, "keyspace %.*s holds keys already: %s, or use --as NAME",
                  STR_ARG(t->into.name),
                  is_default(t) ? "empty it with FLUSHALL, because it cannot be replaced"
                  : can_replace ? "empty it (FLUSHALL), use --replace"
                                : "empty it (FLUSHALL), drop it");
}

/* Afterwards the keyspace exists, and is empty or will be replaced. */
static bool prepare(struct restore *r, struct target *t)
{
    const struct json *here = &r->call->answer;

    if (!keyspace_get(r->call, t->into.name)) return false;
    u32 there = named(here, t->into.name);
    if (!there) {
        t->is_new = t->gets_settings = true;
        return restore_skip_ids(r->call, &t->source) && create(r, t->source.k) &&
               restore_inherit(&t->into, &t->source, true);
    }
    bool is_implicit = (is_default(t) && r->is_whole) ||
                       str_equal(json_get_str(here, there, "model"), STR("etcd"));
    t->gets_settings = is_implicit && restore_keyspace_is_untouched(here, there);
    t->into.replaces = backup_flags(r->call)->replace && !is_default(t);
    if (!settings_fit(r, t)) return false;
    if (!t->gets_settings) tell_settings(r, t->source.k);
    return t->into.replaces || is_empty(r, t, there);
}

static bool add_progress(void *context, u64 bytes) { return progress_add(context, bytes); }

/* NULL: the keyspace's part of the backup is plain, or its key is missing. */
static const struct backup_key *key_of(const struct restore *r, u32 k)
{
    u8 name[MASTER_NAME_BYTES];

    if (!hex_read(json_get_str(&r->manifest, k, "key"), name, sizeof name)) return NULL;
    return backup_keys_named(&r->secrets, name);
}

/* A subject whose key is missing counts as erased, so the keys must be at least as new as the backup. */
static bool has_subject_keys(struct restore *r, u32 k)
{
    const struct backup_key *key = key_of(r, k);

    if (!key || !json_get(&r->manifest, k, "subjects")) return true;
    if (key->subjects_us >= json_get_u64(&r->manifest, r->root, "subjects-us")) return true;
    return (key->subjects_us && r->call->accept_risk) ||
           refuse(r,
                  "the subjects of keyspace %.*s need --keys FILE, and the file must not be older "
                  "than the backup: quorate backup keys FILE writes the current one",
                  STR_ARG(json_get_str(&r->manifest, k, "name")));
}

/* A keyspace that --accept-risk has let pass without subjects takes no keys. */
static bool load_subject_keys(struct restore *r, const struct target *t)
{
    str name = t->into.name;
    u32 k = t->source.k;
    struct restore_client client;

    if (!key_of(r, k) || !json_get(&r->manifest, k, "subjects")) return true;
    if (!call_get(r->call, "/v1/keyspaces")) return false;
    if (!json_get(&r->call->answer, named(&r->call->answer, name), "subjects")) return true;
    bool ok = restore_target_open(&t->into, &client) &&
              subject_keys_restore(&r->secrets, key_of(r, k),
                                   json_get_u64(&r->manifest, r->root, "stamp"), &client);
    if (!ok)
        refuse(r, "cannot restore the keys of the subjects of %.*s: %s", STR_ARG(name),
               client.sink.problem);
    restore_client_close(&client);
    return ok;
}

/* The keyspace's files among those that the manifest lists under this name. */
static bool load_files(struct restore *r, const struct target *t, const char *list)
{
    const struct json *j = &r->manifest;
    u32 files = json_get(j, r->root, list), k = t->source.k;
    str name = json_get_str(j, k, "name");
    struct restore_client client;
    bool ok = restore_target_open(&t->into, &client);

    struct backup_blobs blobs = {
        .dir = r->dir, .keys = &r->secrets, .progress = &r->progress, .place = client.place};
    client.progress = add_progress;
    client.context = &r->progress;
    client.sink.topic_ids = buf_str(&r->topic_ids);
    u64 id = json_get_u64(j, k, "id");
    for (u32 f = files ? json_each(j, files, 0) : 0; f && ok; f = json_each(j, files, f)) {
        if (json_get_u64(j, f, "keyspace") != id) continue;
        client.sink.partition = (u32)json_get_u64(j, f, "slot-first");
        str file = json_get_str(j, f, "file");
        ok = !backup_uses(j, k, STORED_BACKUP_BLOBS) ||
             backup_blobs_restore(&blobs, str_of(t->into.loaded), file);
        ok = ok && restore_client_load(&client, r->dir, file, &r->secrets, &r->counts);
    }
    ok = ok && restore_client_finish(&client);
    const char *problem = blobs.problem[0] ? blobs.problem : client.sink.problem;
    const char *kind = backup_is_bucket(j, k)     ? "bucket "
                       : backup_is_of_kafka(j, k) ? ""
                                                  : "keyspace ";
    if (!ok && t->into.replaces)
        refuse(r, "%s; %s%.*s is unchanged", problem, kind, STR_ARG(name));
    else if (!ok)
        refuse(r, "%s; %s%.*s is incomplete: %s", problem, kind, STR_ARG(name),
               is_default(t) ? "empty it with FLUSHALL, and restore again"
                             : "restore again with --replace");
    restore_client_close(&client);
    return ok;
}

/* The command line names this keyspace, or none. */
static bool is_named(const struct restore *r, u32 k)
{
    for (u32 i = 1; i < r->call->word_count; i++)
        if (str_equal(json_get_str(&r->manifest, k, "name"), str_of(r->call->words[i])))
            return true;
    return r->call->word_count == 1;
}

static bool has_key(const struct restore *r, u32 k)
{
    return !json_get_str(&r->manifest, k, "key").len || key_of(r, k);
}

/* Some may have been erased since. All of them: more likely the keys are elsewhere. */
static bool count_erased(struct restore *r)
{
    const struct json *j = &r->manifest;
    u32 all = json_get(j, r->root, "keyspaces"), wanted = 0;

    for (u32 k = json_each(j, all, 0); k; k = json_each(j, all, k)) {
        wanted += is_named(r, k);
        if (!is_named(r, k) || has_key(r, k)) continue;
        r->erased++;
        fprintf(stderr,
                "keyspace %.*s cannot be restored: its key is missing; the keyspace was dropped or "
                "erased, or --keys names the wrong file\n",
                STR_ARG(json_get_str(j, k, "name")));
    }
    if (!r->erased || r->erased < wanted) return true;
    return refuse(r,
                  "%s is encrypted, and none of its keys is available: give the --master-key-file "
                  "FILE and --keys FILE that the backup used",
                  r->dir);
}

static bool is_wanted(const struct restore *r, u32 k) { return is_named(r, k) && has_key(r, k); }

static bool is_in_backup(void *context, str keyspace)
{
    const struct restore *r = context;
    const struct json *j = &r->manifest;
    u32 all = json_get(j, r->root, "keyspaces");

    for (u32 k = json_each(j, all, 0); k; k = json_each(j, all, k))
        if (str_equal(json_get_str(j, k, "name"), keyspace)) return true;
    return false;
}

/* A cluster with other keyspaces has clients that the backup knows nothing of. */
static bool look_at_target(struct restore *r)
{
    struct verb_call *call = r->call;
    const struct json *j = &call->answer;

    for (u32 i = 1; i < call->word_count; i++)
        if (!is_in_backup(r, str_of(call->words[i])))
            return refuse(r, "%s has no keyspace %s", r->dir, call->words[i]);
    if (!call_get(call, BACKUP_KEYSPACES_PATH)) return false;
    r->is_whole = call->word_count == 1 && !backup_flags(call)->only;
    u32 all = json_get(j, 0, "keyspaces");
    for (u32 k = json_each(j, all, 0); k; k = json_each(j, all, k)) {
        str name = json_get_str(j, k, "name");
        r->is_whole &= str_equal(name, STR("core")) || is_in_backup(r, name);
    }
    const struct json *m = &r->manifest;
    all = json_get(m, r->root, "keyspaces");
    for (u32 k = json_each(m, all, 0);
         k && (!backup_flags(call)->only || strcmp(backup_flags(call)->only, "keyspaces") == 0);
         k = json_each(m, all, k))
        if (backup_is_topic(m, k) && is_wanted(r, k) && !backup_flags(call)->replace &&
            !restore_topic_is_absent(call, j, m, k))
            return false;
    return restore_users_look(&r->users);
}

static bool wants_only(const struct restore *r, const char *part)
{
    return backup_flags(r->call)->only && strcmp(backup_flags(r->call)->only, part) == 0;
}

static bool load_settings(struct restore *r)
{
    enum restore_settings_mode mode = r->is_whole ? RESTORE_IF_UNTOUCHED : RESTORE_NEVER;

    if (wants_only(r, "settings")) mode = RESTORE_ALWAYS;
    return restore_settings(r->call, &r->manifest, r->root, mode, &r->settings) &&
           restore_kafka_settings(r->call, &r->manifest, r->root, mode, &r->settings);
}

static bool load_users(struct restore *r)
{
    const struct json *j = &r->manifest;
    u32 files = json_get(j, r->root, "users"), file = files ? json_each(j, files, 0) : 0;
    struct backup_reader reader;

    if (!file) return !wants_only(r, "users") || refuse(r, "%s has no users or roles", r->dir);
    if (!wants_only(r, "users") && !(r->is_whole && r->users.is_open)) {
        fprintf(stderr,
                "the users and roles of the backup are not restored, so this cluster's rules apply "
                "to the restored keys; to add the missing users: quorate restore %s --only users\n",
                r->dir);
        return true;
    }
    bool ok = backup_reader_open(&reader, r->dir, json_get_str(j, file, "file"), &r->secrets);
    if (ok && reader.is_locked)
        ok = refuse(r, "the users of the backup are encrypted with the key of keyspace default, "
                       "which is missing; to restore without them: --only keyspaces");
    ok = ok && restore_users(&r->users, &reader, is_in_backup, r);
    if (reader.problem[0]) refuse(r, "%s", reader.problem);
    backup_reader_close(&reader);
    return ok;
}

static struct target target_of(struct restore *r, u32 k)
{
    struct target t = {.source = {&r->manifest, r->root, k, &r->secrets, key_of(r, k)}};

    restore_target_init(&t.into, r->call, json_get_str(&r->manifest, k, "name"));
    return t;
}

/* Scripts come last, because nodes begin to drive sagas as soon as their functions are there. */
static bool load(struct restore *r, struct target *t)
{
    u32 erased, erased_later;

    str topic_id = backup_flags(r->call)->as ? STR("")
                                             : json_get_str(&r->manifest, t->source.k, "topic-id");
    bool ok = restore_target_begin(&t->into, topic_id) &&
              (t->is_new ||
               restore_inherit(&t->into, &t->source, t->gets_settings && r->is_whole)) &&
              restore_find_erasures(&t->into, &t->source, &erased) && load_subject_keys(r, t) &&
              load_files(r, t, "groups") && load_files(r, t, "scripts");
    if (ok && t->into.replaces)
        ok = restore_find_erasures(&t->into, &t->source, &erased_later) &&
             (erased_later == erased ||
              refuse(r, "a subject of %.*s was erased during the restore: run it again",
                     STR_ARG(t->into.name)));
    ok = restore_target_end(&t->into, ok);
    r->is_unfenced |= t->into.is_unfenced;
    return ok;
}

static bool restore_topic(struct restore *r, u32 k)
{
    struct target t = target_of(r, k);
    u8 id[16];

    if (!core_topic_id_parse(json_get_str(&r->manifest, k, "topic-id"), id))
        return !call_fail(r->call, "CORRUPT", "the manifest describes an invalid topic");
    buf_append(&r->topic_ids, id, sizeof id);
    if (backup_flags(r->call)->replace) {
        if (!call_get(r->call, BACKUP_KEYSPACES_PATH)) return false;
        t.into.replaces = named(&r->call->answer, t.into.name);
    }
    if (!(t.into.replaces ? restore_topic_alter : restore_topic_create)(r->call, &r->manifest, k))
        return false;
    restore_topic_warn_if_expired(r->call, &r->manifest, r->root, k);
    return load(r, &t);
}

/* The committed offsets come last, and only those of the restored topics. */
static bool restore_topics(struct restore *r)
{
    const struct json *j = &r->manifest;
    u32 all = json_get(j, r->root, "keyspaces"), coordinator = 0;

    for (u32 k = json_each(j, all, 0); k; k = json_each(j, all, k)) {
        if (backup_is_coordinator(j, k)) coordinator = k;
        if (backup_is_topic(j, k) && is_wanted(r, k) && !restore_topic(r, k)) return false;
    }
    if (!coordinator || !r->topic_ids.len || backup_flags(r->call)->as) return true;
    struct target t = target_of(r, coordinator);
    if (has_key(r, coordinator)) return restore_coordinator_create(r->call) && load(r, &t);
    fprintf(stderr,
            "the committed offsets are not restored: the key of kafka:coordinator is missing\n");
    return true;
}

/* Whatever the keyspace's other settings, the restored keys never lose auth=required. An anonymous
 * caller would lock itself out, and so sets that after the load. */
static bool restore_keyspace(struct restore *r, struct target *t)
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
    if (!load(r, t)) return false;
    if (t->gets_settings)
        return set_settings(r, k, limit_settings) && set_settings(r, k, backup_late_settings);
    return !needs_auth || set_settings(r, k, auth);
}

static int by_rank(const void *a, const void *b)
{
    u64 x = ((const struct target *)a)->rank, y = ((const struct target *)b)->rank;

    return (x > y) - (x < y);
}

/* `to` has a place for each keyspace of the manifest. */
static bool restore_keyspaces(struct restore *r, u64 bytes, struct target *to)
{
    const struct json *j = &r->manifest;
    u32 all = json_get(j, r->root, "keyspaces"), count = 0;
    bool has_numbers;

    if (!restore_read_level(r->call, &has_numbers)) return false;
    for (u32 k = json_each(j, all, 0); k; k = json_each(j, all, k)) {
        if (!is_wanted(r, k) || backup_is_of_kafka(j, k)) continue;
        to[count] = target_of(r, k);
        to[count].rank = has_numbers
                             ? restore_creation_rank(&to[count].source,
                                                     json_get_u64(&r->call->answer, 0, "next-id"))
                             : k;
        count++;
    }
    qsort(to, count, sizeof *to, by_rank);
    /* All of them first, so that nothing is written if one is refused. */
    for (u32 i = 0; i < count; i++)
        if (!has_subject_keys(r, to[i].source.k) || !prepare(r, &to[i])) return false;
    for (u32 i = 0; i < count; i++) to[i].rank = to[i].source.k; /* loads follow the manifest */
    qsort(to, count, sizeof *to, by_rank);
    /* Users before keys, so that no key is ever open to everybody. */
    if (!backup_flags(r->call)->only && !(load_settings(r) && load_users(r))) return false;
    progress_begin(&r->progress, "restore", bytes);
    for (u32 i = 0; i < count; i++)
        if (!restore_keyspace(r, &to[i])) return false;
    if (!restore_topics(r) || !call_get(r->call, "/v1/keyspaces")) return false;
    progress_end(&r->progress);
    for (u32 i = 0; i < count; i++)
        if (!backup_is_bucket(j, to[i].source.k))
            restore_report_number(&to[i].into, &to[i].source, &r->call->answer);
    return true;
}

static bool restore(struct restore *r, u64 bytes)
{
    u32 count = json_count(&r->manifest, json_get(&r->manifest, r->root, "keyspaces"));
    struct restore_client client;

    if (!restore_client_probe(&client, &r->call->place))
        return refuse(r, "%s", client.sink.problem);
    struct target *to = mem_zalloc_array(count + 1, sizeof *to);
    bool ok = restore_keyspaces(r, bytes, to);
    mem_free(to);
    return ok;
}

/* Of --key or --object; NULL: whole keyspaces are restored. */
static const char *item_name(const struct verb_call *call)
{
    return backup_flags(call)->key ? backup_flags(call)->key : backup_flags(call)->object;
}

static bool restore_one_item(struct restore *r, str keyspace, u64 bytes)
{
    u32 k = keyspace_item(&r->manifest, r->root, keyspace), erased;
    struct target t = target_of(r, k);
    struct backup_blobs blobs = {.dir = r->dir, .keys = &r->secrets, .progress = &r->progress};
    bool has_level;

    if (backup_is_of_kafka(&r->manifest, k) || backup_uses(&r->manifest, k, STORED_BACKUP_MERGED))
        return refuse(r, "topics and eventual keyspaces are restored only whole: use --as NAME");
    if (!restore_read_level(r->call, &has_level) || !call_get(r->call, "/v1/keyspaces"))
        return false;
    if (!has_level)
        return refuse(r, "--key and --object need format level 4: run quorate version raise");
    if (!named(&r->call->answer, keyspace))
        return refuse(r, "there is no keyspace %.*s to restore into", STR_ARG(keyspace));
    progress_begin(&r->progress, "restore", bytes);
    bool ok = settings_fit(r, &t) && has_subject_keys(r, k) &&
              restore_find_erasures(&t.into, &t.source, &erased) &&
              restore_item(&t.into, &t.source, str_of(item_name(r->call)), &blobs, &r->counts);
    progress_end(&r->progress);
    return ok;
}

/* From here on the manifest and the command line have the name of --as. */
static bool rename_keyspace(struct restore *r)
{
    const char *as = backup_flags(r->call)->as;
    struct json *j = &r->manifest;
    u32 k = keyspace_item(j, r->root, str_of(r->call->words[1]));

    if (!k || backup_is_coordinator(j, k))
        return refuse(r, "%s has no keyspace %s", r->dir, r->call->words[1]);
    bool needs_prefix = backup_is_topic(j, k) && !str_begins(str_of(as), STR("topic:"));
    snprintf(r->new_name, sizeof r->new_name, "%s%s", needs_prefix ? "topic:" : "", as);
    if (keyspace_item(j, r->root, str_of(r->new_name)))
        return refuse(r, "%s has a keyspace %s too: give --as another name", r->dir, r->new_name);
    struct json_item *name = &j->items[json_get(j, k, "name")];
    name->at = j->text.len;
    name->len = strlen(r->new_name);
    buf_append_text(&j->text, r->new_name);
    r->call->words[1] = r->new_name;
    return true;
}

/* The live keyspace may have what --skip-damaged has left out. */
static bool is_complete_enough(const struct restore *r)
{
    const struct json *j = &r->manifest;
    u32 all = json_get(j, r->root, "keyspaces"), files = json_get(j, r->root, "groups");

    if (!backup_flags(r->call)->replace || r->call->accept_risk) return true;
    for (u32 f = 0; (f = json_each(j, files, f));)
        for (u32 k = 0; json_get(j, f, "missing") && (k = json_each(j, all, k));)
            if (json_get_u64(j, k, "id") == json_get_u64(j, f, "keyspace") && is_wanted(r, k))
                return refuse(
                    r,
                    "the backup lacks a part of %.*s: use --as NAME, or replace with --accept-risk",
                    STR_ARG(json_get_str(j, k, "name")));
    return true;
}

static bool restore_parts(struct restore *r, u64 bytes)
{
    if (backup_flags(r->call)->as && !rename_keyspace(r)) return false;
    if (!look_at_target(r)) return false;
    if (wants_only(r, "users")) return load_users(r);
    if (wants_only(r, "settings")) return load_settings(r);
    if (item_name(r->call))
        return count_erased(r) && restore_one_item(r, str_of(r->call->words[1]), bytes);
    return count_erased(r) && is_complete_enough(r) && restore(r, bytes);
}

static void print_result(const struct restore *r, u64 stamp)
{
    const struct {
        const char *name;
        u32 count;
    } parts[] = {{"topics", (u32)(r->topic_ids.len / 16)},
                 {"offsets", r->counts.offsets},
                 {"libraries", r->counts.libraries},
                 {"scripts", r->counts.scripts},
                 {"definitions", r->counts.definitions},
                 {"users", r->users.users},
                 {"roles", r->users.roles},
                 {"settings", r->settings}};
    u32 shown = 0;

    if (r->call->json) {
        printf("{\"keys\":%lu,\"stamp\":%lu,\"erased\":%u", r->counts.keys, stamp, r->erased);
        for (size_t i = 0; i < ARRAY_LEN(parts); i++)
            printf(",\"%s\":%u", parts[i].name, parts[i].count);
        if (r->counts.shredded) printf(",\"rows-of-erased-subjects\":%lu", r->counts.shredded);
        printf("}\n");
        return;
    }
    printf("restored %lu keys from %s, as of timestamp %lu\n", r->counts.keys, r->dir, stamp);
    for (size_t i = 0; i < ARRAY_LEN(parts); i++)
        if (parts[i].count) printf("%s%s: %u", shown++ ? ", " : "", parts[i].name, parts[i].count);
    if (shown) printf("\n");
    if (r->counts.shredded) printf("skipped %lu rows of erased subjects\n", r->counts.shredded);
}

static int restore_snapshot(struct restore *r)
{
    struct verb_call *call = r->call;
    const char *as = backup_flags(call)->as;
    const char *keyspace = as ? as : call->word_count > 1 ? call->words[1] : "etcd";
    u64 bytes;

    if (call->word_count > 2 || backup_flags(call)->only) {
        call_fail(call, "USAGE", "a snapshot has one keyspace: quorate restore FILE [KEYSPACE]");
        return 2;
    }
    progress_hold_signals();
    if (!restore_snapshot_open(call, keyspace, r->snapshot_dir, &r->manifest, &bytes)) return 1;
    r->dir = r->snapshot_dir;
    struct target t = target_of(r, named(&r->manifest, str_of(keyspace)));
    progress_begin(&r->progress, "restore", bytes);
    bool ok = item_name(call) ? restore_one_item(r, str_of(keyspace), bytes)
                              : prepare(r, &t) && restore_keyspace(r, &t);
    ok = ok && !r->is_unfenced;
    progress_end(&r->progress);
    json_done(&r->manifest);
    if (ok && call->json) printf("{\"keys\":%lu}\n", r->counts.keys);
    if (ok && !call->json)
        printf("restored %lu keys from %s into keyspace %s\n", r->counts.keys, call->words[0],
               keyspace);
    return ok ? 0 : 1;
}

static int restore_run(struct verb_call *call)
{
    if (!backup_reach_target(call)) return 2;
    struct restore r = {.call = call, .dir = call->words[0], .users.call = call};
    char problem[BACKUP_PROBLEM_MAX];
    struct backup_totals totals = {0};

    if (backup_flags(call)->key && backup_flags(call)->object) {
        call_fail(call, "USAGE", "give --key or --object, not both");
        return 2;
    }
    if (restore_is_snapshot(r.dir)) return restore_snapshot(&r);
    bool is_of_cluster = wants_only(&r, "users") || wants_only(&r, "settings");
    if (is_of_cluster ? call->word_count > 1
                      : backup_flags(call)->only && !wants_only(&r, "keyspaces")) {
        call_fail(
            call, "USAGE",
            "--only must be keyspaces, users or settings; users and settings take no KEYSPACE");
        return 2;
    }
    if ((backup_flags(call)->as || item_name(call)) && call->word_count != 2) {
        call_fail(call, "USAGE", "--as, --key and --object need exactly one KEYSPACE");
        return 2;
    }
    progress_hold_signals();
    if (!backup_keys_open(&r.secrets, call)) return 2;
    bool ok = backup_keys_find(&r.secrets, call, backup_flags(call)->keys_file);
    if (ok && !backup_verify(r.dir, &r.secrets, &totals))
        ok = refuse(&r, "%s is damaged: nothing was written", r.dir);
    if (ok && !backup_manifest_read(r.dir, &r.manifest, &r.root, problem, sizeof problem))
        ok = refuse(&r, "%s", problem);
    ok = ok && backup_manifest_fit_one_node(call, &r.manifest, r.root);
    u64 stamp = ok ? json_get_u64(&r.manifest, r.root, "stamp") : 0;
    ok = ok && restore_parts(&r, totals.bytes);
    ok = restore_users_end(&r.users) && ok && !r.is_unfenced;
    json_done(&r.manifest);
    backup_keys_done(&r.secrets);
    if (ok) print_result(&r, stamp);
    buf_done(&r.topic_ids);
    return ok ? 0 : 1;
}

static const struct verb verbs[] = {
    {NULL, "DIR [KEYSPACE...]", "", 1, VERB_WORDS_MAX, VERB_TELLS, restore_run, &restore_flags}};

const struct noun restore_noun = {
    "restore",
    "Restore the keyspaces of a backup. In the target cluster, these keyspaces must be missing or "
    "empty, unless you give --replace.\n"
    "Its partitions and nodes may differ from the original's. A new cluster also gets the users, "
    "roles and settings.\n"
    "In place of DIR, a file from `etcdctl snapshot save` is restored into KEYSPACE (default: "
    "etcd).",
    verbs, ARRAY_LEN(verbs),
    "  quorate restore /var/backups/monday\n"
    "  quorate restore /var/backups/monday --node 10.1.0.1:8379\n"
    "  quorate restore /var/backups/monday orders --replace\n"
    "  quorate restore /var/backups/monday orders --as orders-monday\n"
    "  quorate restore /var/backups/monday topic:events\n"
    "  quorate restore /var/backups/monday --only users\n"
    "  quorate restore s3://backups/monday --endpoint https://s3.example.com\n"
    "  quorate restore snapshot.db\n"};
