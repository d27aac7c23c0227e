/* Loads the subjects' keys, the rows and the scripts of one keyspace. */
#include "cli/backup/backup_cut.h"
#include "cli/backup/blobs.h"
#include "cli/backup/flags.h"
#include "cli/backup/keyspace_calls.h"
#include "cli/backup/restore_internal.h"
#include "cli/backup/subject_keys.h"

static bool add_progress(void *context, u64 bytes) { return progress_add(context, bytes); }

/* A subject whose key is missing counts as erased, so the keys must be at least as new as the backup. */
bool restore_has_subject_keys(struct restore *r, u32 k)
{
    const struct backup_key *key = restore_key_of(r, k);

    if (!key || !json_get(&r->manifest, k, "subjects")) return true;
    if (key->subjects_us >= json_get_u64(&r->manifest, r->root, "subjects-us")) return true;
    return (key->subjects_us && r->call->accept_risk) ||
           restore_fail(
               r,
               "the subjects of keyspace %.*s need --keys FILE, and the file must not be older "
               "than the backup: quorate backup keys FILE writes the current one",
               STR_ARG(json_get_str(&r->manifest, k, "name")));
}

/* A keyspace that --accept-risk has let pass without subjects takes no keys. */
static bool load_subject_keys(struct restore *r, const struct restore_task *t)
{
    str name = t->into.name;
    u32 k = t->source.k;
    struct restore_client client;

    if (!restore_key_of(r, k) || !json_get(&r->manifest, k, "subjects")) return true;
    if (!call_get(r->call, "/v1/keyspaces")) return false;
    if (!json_get(&r->call->answer, keyspace_item(&r->call->answer, 0, name), "subjects"))
        return true;
    bool ok = restore_target_open(&t->into, &client) &&
              subject_keys_restore(&r->secrets, restore_key_of(r, k),
                                   json_get_u64(&r->manifest, r->root, "stamp"), &client);
    if (!ok)
        restore_fail(r, "cannot restore the keys of the subjects of %.*s: %s", STR_ARG(name),
                     client.sink.problem);
    restore_client_close(&client);
    return ok;
}

/* The keyspace's files among those that the manifest lists under this name. */
static bool load_files(struct restore *r, const struct restore_task *t, const char *list)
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
        restore_fail(r, "%s; %s%.*s is unchanged", problem, kind, STR_ARG(name));
    else if (!ok)
        restore_fail(r, "%s; %s%.*s is incomplete: %s", problem, kind, STR_ARG(name),
                     restore_is_default(t) ? "empty it with FLUSHALL, and restore again"
                                           : "restore again with --replace");
    restore_client_close(&client);
    return ok;
}

/* Scripts come last, because nodes begin to drive sagas as soon as their functions are there. */
bool restore_load(struct restore *r, struct restore_task *t)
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
              restore_fail(r, "a subject of %.*s was erased during the restore: run it again",
                           STR_ARG(t->into.name)));
    ok = restore_target_end(&t->into, ok);
    r->is_unfenced |= t->into.is_unfenced;
    return ok;
}
