/* `quorate restore`: the command line and the result. */
#include "cli/backup/flags.h"
#include "cli/backup/keyspace_calls.h"
#include "cli/backup/repository.h"
#include "cli/backup/restore_at.h"
#include "cli/backup/restore_snapshot.h"
#include "cli/common/commands.h"

#include <unistd.h>

void restore_print_result(const struct restore *r)
{
    u64 stamp = backup_data_stamp(&r->manifest, r->root);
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
    printf("restored %lu keys from %s, as of timestamp %lu\n", r->counts.keys, r->shown, stamp);
    for (size_t i = 0; i < ARRAY_LEN(parts); i++)
        if (parts[i].count) printf("%s%s: %u", shown++ ? ", " : "", parts[i].name, parts[i].count);
    if (shown) printf("\n");
    if (r->counts.shredded) printf("skipped %lu rows of erased subjects\n", r->counts.shredded);
}

/* An erasure removes a key only from a newer file, so an older file has never had the key. */
static bool has_outdated_keys(const struct restore *r)
{
    const struct backup_keys *k = &r->secrets;
    u64 timeline = json_get_u64(&r->manifest, r->root, "timeline");

    if (!k->file_epoch || k->file_timeline > timeline) return false;
    return k->file_timeline < timeline ||
           k->file_epoch < json_get_u64(&r->manifest, r->root, "keys-epoch");
}

static int restore_snapshot(struct restore *r)
{
    struct verb_call *call = r->call;
    const char *as = backup_flags(call)->as;
    const char *keyspace = as ? as : call->word_count > 1 ? call->words[1] : "etcd";

    if (call->word_count > 2 || backup_flags(call)->only) {
        call_fail(call, "USAGE", "a snapshot has one keyspace: quorate restore FILE [KEYSPACE]");
        return 2;
    }
    progress_hold_signals();
    if (!restore_snapshot_open(call, keyspace, r->snapshot_dir, &r->manifest, &r->totals.bytes))
        return 1;
    r->dir = r->shown = r->snapshot_dir;
    struct restore_task t = restore_task_of(r, keyspace_item(&r->manifest, 0, str_of(keyspace)));
    progress_begin(&r->progress, "restore", r->totals.bytes);
    bool is_renamed = !json_get(&r->manifest, t.source.k, "number");
    bool may_ignore_placement = backup_flags(call)->one_node ||
                                (call->accept_risk && restore_item_name(call));
    bool leaves_residency = may_ignore_placement && json_get(&r->manifest, t.source.k, "residency");
    bool needs_record = as || (is_renamed && leaves_residency);
    bool ok = restore_cluster_read(call, &r->cluster) &&
              (!needs_record || restore_can_track_copy(r)) &&
              (restore_item_name(call) ? restore_one_item(r, str_of(keyspace))
                                       : restore_prepare(r, &t) && restore_keyspace(r, &t));
    ok = ok && !r->is_unfenced;
    progress_end(&r->progress);
    json_done(&r->manifest);
    if (ok && call->json) printf("{\"keys\":%lu}\n", r->counts.keys);
    if (ok && !call->json)
        printf("restored %lu keys from %s into keyspace %s\n", r->counts.keys, call->words[0],
               keyspace);
    return ok ? 0 : 1;
}

bool restore_verify(struct restore *r)
{
    if (backup_verify(r->dir, &r->secrets, &r->manifest, &r->root, &r->totals)) return true;
    return !r->root && repository_print_backups(r->dir)
               ? restore_fail(r, "%s contains the backups above: restore one of them", r->dir)
               : restore_fail(r, "%s is damaged: nothing was written", r->shown);
}

void restore_done(struct restore *r)
{
    json_done(&r->manifest);
    backup_keys_done(&r->secrets);
    buf_done(&r->topic_ids);
}

static int restore_run(struct verb_call *call)
{
    if (!backup_reach_target(call)) return 2;
    struct restore r = {
        .call = call, .dir = call->words[0], .shown = call->words[0], .users.call = call};

    if (backup_flags(call)->lists) return restore_list_points(call);
    if (backup_flags(call)->key && backup_flags(call)->object) {
        call_fail(call, "USAGE", "give --key or --object, not both");
        return 2;
    }
    if (backup_flags(call)->one_node && !call->accept_risk)
        return call_fail(call, "USAGE",
                         "--one-node gives up replication and residency: add --accept-risk");
    if (backup_flags(call)->no_staging && !backup_flags(call)->replace) {
        call_fail(call, "USAGE", "--no-staging needs --replace");
        return 2;
    }
    if (!backup_flags(call)->at && restore_is_snapshot(r.dir)) return restore_snapshot(&r);
    bool is_of_cluster = restore_wants_only(&r, "users") || restore_wants_only(&r, "settings");
    if (is_of_cluster ? call->word_count > 1
                      : backup_flags(call)->only && !restore_wants_only(&r, "keyspaces")) {
        call_fail(
            call, "USAGE",
            "--only must be keyspaces, users or settings; users and settings take no KEYSPACE");
        return 2;
    }
    if ((backup_flags(call)->as || restore_item_name(call)) && call->word_count != 2) {
        call_fail(call, "USAGE", "--as, --key and --object need exactly one KEYSPACE");
        return 2;
    }
    progress_hold_signals();
    if (backup_flags(call)->at) return restore_at(call);
    if (!backup_keys_open(&r.secrets, call)) return 2;
    bool ok = backup_keys_find(&r.secrets, call, backup_flags(call)->keys_file) &&
              restore_verify(&r) && restore_parts(&r);
    ok = restore_users_end(&r.users) && ok && !r.is_unfenced;
    if (ok && r.erased && has_outdated_keys(&r))
        ok = restore_fail(&r,
                          "%s is older than the backup, and lacks the keys of %u keyspaces; the "
                          "others are restored. Name the missing ones, and give a newer keys file",
                          backup_flags(call)->keys_file, r.erased);
    if (ok) restore_print_result(&r);
    restore_done(&r);
    return ok ? 0 : 1;
}

/* A backup with the name `resume` is restored, as in earlier releases. */
static int resume_run(struct verb_call *call)
{
    if (access("resume/manifest.json", F_OK) != 0 && !restore_is_snapshot("resume"))
        return restore_resume(call);
    for (u32 i = call->word_count++; i > 0; i--) call->words[i] = call->words[i - 1];
    call->words[0] = "resume";
    return restore_run(call);
}

static const struct verb verbs[] = {
    {"resume", "[KEYSPACE...]",
     "start the retention and background jobs that --replace or --as has paused", 0,
     VERB_WORDS_MAX - 1, VERB_TELLS, resume_run, &restore_flags},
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
    "  quorate restore /var/backups --list\n"
    "  quorate restore /var/backups orders --at 14:02 --replace\n"
    "  quorate restore snapshot.db\n"};
