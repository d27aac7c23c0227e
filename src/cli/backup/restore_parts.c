/* The order of a restore: checks, the cluster's settings, users, keyspaces, topics and offsets. */
#include "base/mem.h"
#include "cli/backup/backup_cut.h"
#include "cli/backup/flags.h"
#include "cli/backup/keyspace_calls.h"
#include "cli/backup/restore_internal.h"
#include "cli/backup/restore_item.h"
#include "cli/backup/restore_topics.h"
#include "model/core/topics.h"

#include <stdlib.h>
#include <string.h>

/* Some backup keys may have been erased. If every key is missing, the keys file is probably wrong. */
static bool count_erased(struct restore *r)
{
    const struct json *j = &r->manifest;
    u32 all = json_get(j, r->root, "keyspaces"), wanted = 0;

    for (u32 k = json_each(j, all, 0); k; k = json_each(j, all, k)) {
        wanted += restore_is_named(r, k);
        if (!restore_is_named(r, k) || restore_has_key(r, k)) continue;
        r->erased++;
        (void)fprintf(
            stderr,
            "keyspace %.*s cannot be restored: its key is missing; the keyspace was dropped or "
            "erased, or --keys names the wrong file\n",
            STR_ARG(json_get_str(j, k, "name")));
    }
    if (!r->erased || r->erased < wanted) return true;
    return restore_fail(
        r,
        "%s is encrypted, and none of its keys is available: give the --master-key-file "
        "FILE and --keys FILE that the backup used",
        r->shown);
}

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
            return restore_fail(r, "%s has no keyspace %s", r->shown, call->words[i]);
    if (!call_get(call, BACKUP_KEYSPACES_PATH)) return false;
    r->is_whole = call->word_count == 1 && !backup_flags(call)->only;
    u32 all = json_get(j, 0, "keyspaces");
    for (u32 k = json_each(j, all, 0); k; k = json_each(j, all, k)) {
        str name = json_get_str(j, k, "name");
        r->is_whole &= str_equal(name, STR("core")) || is_in_backup(r, name);
    }
    return restore_users_look(&r->users);
}

static bool topics_are_empty(struct restore *r)
{
    u32 all = json_get(&r->manifest, r->root, "keyspaces");

    for (u32 k = 0; !backup_flags(r->call)->replace && (k = json_each(&r->manifest, all, k));)
        if (backup_is_topic(&r->manifest, k) && restore_is_wanted(r, k) &&
            !restore_topic_is_empty(restore_task_of(r, k).into))
            return false;
    return true;
}

static bool load_settings(struct restore *r)
{
    enum restore_settings_mode mode = r->is_whole ? RESTORE_IF_UNTOUCHED : RESTORE_NEVER;

    if (restore_wants_only(r, "settings")) mode = RESTORE_ALWAYS;
    return restore_settings(r->call, &r->manifest, r->root, mode, &r->settings) &&
           restore_kafka_settings(r->call, &r->manifest, r->root, mode, &r->settings);
}

static bool load_users(struct restore *r)
{
    const struct json *j = &r->manifest;
    u32 files = json_get(j, r->root, "users"), file = files ? json_each(j, files, 0) : 0;
    struct backup_reader reader;

    if (!file)
        return !restore_wants_only(r, "users") ||
               restore_fail(r, "%s has no users or roles", r->shown);
    if (!restore_wants_only(r, "users") && !(r->is_whole && r->users.is_open)) {
        (void)fprintf(
            stderr,
            "the users and roles of the backup are not restored, so this cluster's rules apply "
            "to the restored keys; to add the missing users: quorate restore %s --only users%s\n",
            r->shown, r->secrets.cipher ? ", with the same keys" : "");
        return true;
    }
    bool ok = backup_reader_open(&reader, r->dir, json_get_str(j, file, "file"), &r->secrets);
    if (ok && reader.is_locked)
        ok = restore_fail(r,
                          "the users of the backup are encrypted with the key of keyspace default, "
                          "which is missing; to restore without them: --only keyspaces");
    ok = ok && restore_users(&r->users, &reader, is_in_backup, r);
    if (reader.problem[0]) restore_fail(r, "%s", reader.problem);
    backup_reader_close(&reader);
    return ok;
}

static bool restore_topic(struct restore *r, u32 k)
{
    struct restore_task t = restore_task_of(r, k);
    u8 id[16];

    if (!core_topic_id_parse(json_get_str(&r->manifest, k, "topic-id"), id))
        return !call_fail(r->call, "CORRUPT", "the manifest describes an invalid topic");
    buf_append(&r->topic_ids, id, sizeof id);
    if (!keyspace_get(r->call, t.into.name)) return false;
    t.into.replaces = keyspace_item(&r->call->answer, 0, t.into.name);
    if (!(t.into.replaces ? restore_topic_alter : restore_topic_create)(&t.into, &r->manifest, k))
        return false;
    restore_topic_warn_if_expired(&t.into, &r->manifest, r->root, k);
    return restore_load(r, &t);
}

/* The committed offsets come last, and only those of the restored topics. */
static bool restore_topics(struct restore *r)
{
    const struct json *j = &r->manifest;
    u32 all = json_get(j, r->root, "keyspaces"), coordinator = 0;

    for (u32 k = json_each(j, all, 0); k; k = json_each(j, all, k)) {
        if (backup_is_coordinator(j, k)) coordinator = k;
        if (backup_is_topic(j, k) && restore_is_wanted(r, k) && !restore_topic(r, k)) return false;
    }
    if (!coordinator || !r->topic_ids.len || backup_flags(r->call)->as) return true;
    struct restore_task t = restore_task_of(r, coordinator);
    if (restore_has_key(r, coordinator))
        return restore_coordinator_create(r->call) && restore_load(r, &t);
    (void)fprintf(
        stderr,
        "the committed offsets are not restored: the key of kafka:coordinator is missing\n");
    return true;
}

static int by_rank(const void *a, const void *b)
{
    u64 x = ((const struct restore_task *)a)->rank, y = ((const struct restore_task *)b)->rank;

    return (x > y) - (x < y);
}

/* Only the members may end a ledger, so no restore replaces a ledger. */
static bool skip_live_ledgers(struct restore *r, struct restore_task *to, u32 *count)
{
    const struct json *here = &r->call->answer;

    if (!call_get(r->call, "/v1/keyspaces")) return false;
    for (u32 i = *count; i--;) {
        str name = to[i].into.name;
        u32 there = backup_is_ledger_copy(&r->manifest, to[i].source.k)
                        ? keyspace_item(here, 0, name)
                        : 0;
        if (!there || !backup_uses(here, there, STORED_BACKUP_SIGNED)) continue;
        if (r->call->word_count > 1)
            return restore_fail(
                r, "keyspace %.*s is a ledger: restore a read-only copy with --as NAME",
                STR_ARG(name));
        (void)fprintf(stderr, "skipped %.*s: the cluster has a ledger of that name\n",
                      STR_ARG(name));
        mem_remove(to, i, count, sizeof *to);
    }
    return true;
}

/* `to` has a place for each keyspace of the manifest. */
static bool restore_keyspaces(struct restore *r, struct restore_task *to)
{
    const struct json *j = &r->manifest;
    u32 all = json_get(j, r->root, "keyspaces"), count = 0;

    for (u32 k = json_each(j, all, 0); k; k = json_each(j, all, k)) {
        if (!restore_is_wanted(r, k) || backup_is_of_kafka(j, k)) continue;
        to[count] = restore_task_of(r, k);
        if (!restore_is_default(&to[count])) /* whose refusal precedes all creations */
            to[count].rank = r->cluster.has_hidden
                                 ? 1 + restore_creation_rank(&to[count].source, r->cluster.next_id)
                                 : k;
        count++;
    }
    qsort(to, count, sizeof *to, by_rank);
    if (!skip_live_ledgers(r, to, &count)) return false;
    /* All keyspaces are prepared first, so that a refusal precedes every write. */
    for (u32 i = 0; i < count; i++)
        if (!restore_has_subject_keys(r, to[i].source.k) || !restore_prepare(r, &to[i]))
            return false;
    for (u32 i = 0; i < count; i++) to[i].rank = to[i].source.k; /* loads follow the manifest */
    qsort(to, count, sizeof *to, by_rank);
    /* Users before keys, so that no key is ever open to everybody. */
    if (!backup_flags(r->call)->only && !(load_settings(r) && load_users(r))) return false;
    progress_begin(&r->progress, "restore", r->totals.bytes);
    for (u32 i = 0; i < count; i++)
        if (!restore_keyspace(r, &to[i])) return false;
    if (!restore_topics(r) || !call_get(r->call, "/v1/keyspaces")) return false;
    progress_end(&r->progress);
    for (u32 i = 0; i < count; i++)
        if (!backup_is_bucket(j, to[i].source.k))
            restore_report_number(&to[i].into, &to[i].source, &r->call->answer);
    return true;
}

static bool restore(struct restore *r)
{
    u32 count = json_count(&r->manifest, json_get(&r->manifest, r->root, "keyspaces"));
    struct restore_task *to = mem_zalloc_array(count + 1, sizeof *to);
    bool ok = restore_keyspaces(r, to);
    mem_free(to);
    return ok;
}

bool restore_one_item(struct restore *r, str keyspace)
{
    u32 k = keyspace_item(&r->manifest, r->root, keyspace), erased;
    struct restore_task t = restore_task_of(r, k);
    struct backup_blobs blobs = {.dir = r->dir, .keys = &r->secrets, .progress = &r->progress};

    if (backup_is_of_kafka(&r->manifest, k))
        return restore_fail(r, "topics are restored only whole: use --as NAME");
    if (backup_is_ledger_copy(&r->manifest, k))
        return restore_fail(r, "ledgers are restored only whole: use --as NAME");
    if (!keyspace_get(r->call, t.into.name)) return false;
    if (!r->cluster.has_hidden)
        return restore_fail(r, "--key and --object need format level 4: run quorate version raise");
    u32 there = keyspace_item(&r->call->answer, 0, t.into.name);
    if (!there)
        return restore_fail(r, "there is no keyspace %.*s to restore into", STR_ARG(t.into.name));
    if (backup_uses(&r->manifest, k, STORED_BACKUP_MERGED) &&
        !backup_uses(&r->call->answer, there, STORED_BACKUP_MERGED))
        return restore_fail(
            r, "a key of an eventual keyspace is restored only into an eventual keyspace");
    progress_begin(&r->progress, "restore", r->totals.bytes);
    bool ok = restore_settings_fit(r, &t) && restore_has_subject_keys(r, k) &&
              restore_find_erasures(&t.into, &t.source, &erased) &&
              restore_item(&t.into, &t.source, str_of(restore_item_name(r->call)), &blobs,
                           &r->counts);
    progress_end(&r->progress);
    return ok;
}

static bool choose_new_name(struct restore *r)
{
    const char *as = backup_flags(r->call)->as;
    const struct json *j = &r->manifest;
    u32 k = keyspace_item(j, r->root, str_of(r->call->words[1]));

    if (!k || backup_is_coordinator(j, k))
        return restore_fail(r, "%s has no keyspace %s", r->shown, r->call->words[1]);
    bool needs_prefix = backup_is_topic(j, k) && !str_begins(str_of(as), STR("topic:"));
    (void)snprintf(r->new_name, sizeof r->new_name, "%s%s", needs_prefix ? "topic:" : "", as);
    if (!as[0]) return restore_fail(r, "--as needs a name");
    if (keyspace_item(j, r->root, str_of(r->new_name)))
        return restore_fail(r, "%s has a keyspace %s too: give --as another name", r->shown,
                            r->new_name);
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
            if (json_get_u64(j, k, "id") == json_get_u64(j, f, "keyspace") &&
                restore_is_wanted(r, k))
                return restore_fail(
                    r,
                    "the backup lacks a part of %.*s: use --as NAME, or replace with --accept-risk",
                    STR_ARG(json_get_str(j, k, "name")));
    return true;
}

static bool read_cluster(struct restore *r)
{
    struct restore_client client;

    if (!restore_client_probe(&client, &r->call->place))
        return restore_fail(r, "%s", client.sink.problem);
    return restore_cluster_read(r->call, &r->cluster);
}

/* Only the lineage leads a purge or a residency check to a copy under another name. Any keyspace
 * may hold protected data, because a consumer may have written the keyspace. */
bool restore_can_track_copy(struct restore *r)
{
    if (restore_item_name(r->call))
        return restore_fail(r, "the cluster must record the copy, so only a whole keyspace "
                               "can get another name: omit --key and --object");
    if (r->cluster.has_hidden && r->cluster.may_inherit) return true;
    return restore_fail(r,
                        "the cluster must record the copy: another name needs format level 4, and "
                        "+admin.write for all keyspaces");
}

bool restore_parts(struct restore *r)
{
    if (backup_flags(r->call)->as && !choose_new_name(r)) return false;
    if (!look_at_target(r)) return false;
    if (restore_wants_only(r, "users")) return load_users(r);
    if (restore_wants_only(r, "settings")) return load_settings(r);
    if (!count_erased(r) || !read_cluster(r)) return false;
    if (backup_flags(r->call)->as && !restore_can_track_copy(r)) return false;
    if (restore_item_name(r->call)) return restore_one_item(r, str_of(r->call->words[1]));
    return is_complete_enough(r) && topics_are_empty(r) && restore(r);
}
