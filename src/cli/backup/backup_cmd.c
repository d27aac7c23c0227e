/* `quorate backup`: all keyspaces as of one stamp, while the cluster works. */
#include "cli/backup/backup_cmd.h"

#include "cli/backup/backup_base.h"
#include "cli/backup/backup_copy.h"
#include "cli/backup/backup_file.h"
#include "cli/backup/backup_manifest.h"
#include "cli/backup/backup_verify.h"
#include "cli/backup/blobs.h"
#include "cli/backup/flags.h"
#include "cli/backup/s3_client.h"
#include "cli/backup/schedule_agent.h"
#include "cli/backup/target.h"
#include "cli/common/commands.h"
#include "cli/common/progress.h"
#include "cli/common/table.h"
#include "cli/common/verbs.h"
#include "model/core/core.h"

#include <string.h>

enum { CUTS_MAX = 10 }; /* that one backup reads from, each until a node fails */

struct backup {
    const char *dir;
    struct backup_cut cut;
    struct backup_blobs blobs;
    u32 format; /* of the manifest: 1 where all values are strings */
    u64 bytes;  /* of its files */
    u64 base_bytes, missing;
    u64 keys_epoch;     /* of the keys file that this backup has written; 0: it is not encrypted */
    bool wants_new_cut; /* the problem is a node's, and may pass */
    char problem[BACKUP_PROBLEM_MAX];
};

static bool fail(struct backup *b, const char *problem)
{
    snprintf(b->problem, sizeof b->problem, "%s", problem);
    return false;
}

static bool fail_for_now(struct backup *b, const char *problem)
{
    b->wants_new_cut = true;
    return fail(b, problem);
}

/* ---- rows and manifest ---- */

/* Scripts or users. An empty file is not kept. */
static bool list_extra(struct backup *b, bool is_taken, const struct backup_group *g,
                       const struct backup_writer *w, const char *what, struct buf *manifest)
{
    if (w->is_unknown) {
        fprintf(stderr, "%s are not in the backup: a node runs an older program\n", what);
        return true;
    }
    if (!is_taken) return w->broke_off ? fail_for_now(b, w->problem) : fail(b, w->problem);
    if (!w->rows) {
        target_remove(w->path);
        return true;
    }
    struct backup_entry entry = backup_entry_of(w);
    backup_manifest_put_entry(manifest, g, &entry);
    b->bytes += w->bytes;
    return true;
}

static bool take_users(struct backup *b, struct buf *manifest)
{
    const struct backup_group core = {.id = CORE_GROUP, .keyspace = CORE_KEYSPACE_DEFAULT};
    struct backup_writer w;

    bool is_taken = backup_take_users(&b->cut, b->dir, &w);
    return list_extra(b, is_taken, &core, &w, "users and roles", manifest);
}

/* Every partition has all that was loaded into its keyspace, so only the first one's file is kept,
 * and those with subscriptions or cursors, which any partition may have alone. Eventual
 * keyspaces have their libraries among their rows, and registers have none. */
static bool take_scripts(struct backup *b, struct progress *progress, struct buf *manifest)
{
    const struct json *j = &b->cut.keyspaces;
    const struct backup_group *end = b->cut.groups + b->cut.group_count;
    u32 all = json_get(j, 0, "keyspaces");
    struct backup_writer w;
    char what[300];

    for (u32 k = json_each(j, all, 0); k; k = json_each(j, all, k)) {
        if (backup_is_of_kafka(j, k) || backup_is_bucket(j, k)) continue;
        const struct backup_group *g = b->cut.groups;
        while (g < end && g->keyspace != json_get_u64(j, k, "id")) g++;
        if (g == end || g->is_eventual || g->is_ledger || g->majority) continue;
        snprintf(what, sizeof what, "the functions of %.*s", STR_ARG(json_get_str(j, k, "name")));
        u64 keyspace = g->keyspace;
        for (const struct backup_group *first = g; g < end; g++) {
            if (g->keyspace != keyspace) continue;
            bool is_taken = backup_take_scripts(&b->cut, g, b->dir, progress, &w);
            if (w.broke_off && !w.is_unknown) backup_cut_note_failed_read(&b->cut, g);
            if (is_taken && g != first && !w.has_feed_state)
                target_remove(w.path);
            else if (!list_extra(b, is_taken, g, &w, what, manifest))
                return false;
            if (w.is_unknown) break;
        }
    }
    return true;
}

static u32 count_topics(const struct backup_cut *c)
{
    const struct json *j = &c->keyspaces;
    u32 all = json_get(j, 0, "keyspaces"), count = 0;

    for (u32 k = json_each(j, all, 0); k; k = json_each(j, all, k))
        count += backup_is_topic(j, k) && !backup_is_left_out(c, j, k);
    return count;
}

static bool take_groups(struct backup *b, struct progress *progress, struct buf *manifest)
{
    struct backup_copy copy = {.blobs = &b->blobs, .manifest = manifest, .format = b->format};

    b->blobs.progress = progress;
    if (!backup_copy_groups(&copy))
        return copy.wants_new_cut ? fail_for_now(b, copy.problem) : fail(b, copy.problem);
    b->format = copy.format;
    b->bytes += copy.bytes + b->blobs.bytes;
    b->base_bytes = copy.base_bytes + b->blobs.shared_bytes;
    b->missing = copy.missing;
    return true;
}

static bool has_subjects(const struct backup_cut *c)
{
    const struct json *j = &c->keyspaces;
    u32 all = json_get(j, 0, "keyspaces");

    for (u32 k = json_each(j, all, 0); k; k = json_each(j, all, k))
        if (json_get(j, k, "subjects") && !backup_is_left_out(c, j, k)) return true;
    return false;
}

/* Before the manifest, so that no backup exists whose keys the file lacks. The backup creates keys
 * after its timestamp, so the manifest says which listing has them all. */
static bool write_subject_keys(struct backup *b, struct verb_call *call, struct buf *manifest)
{
    u64 listed_us;

    call->is_unanswered = false;
    if (!backup_keys_write(b->cut.keys, call, backup_flags(call)->keys_file, &b->cut, &listed_us))
        return call->is_unanswered &&
               fail_for_now(b, "the cluster did not list the keys of subjects");
    buf_printf(manifest, ",\"subjects-us\":%lu", listed_us);
    return true;
}

static bool write_all(struct backup *b, struct verb_call *call)
{
    struct backup_cut *c = &b->cut;
    struct progress progress;
    struct buf manifest = {0};
    u64 all = 0;

    for (u32 i = 0; i < c->group_count; i++) all += c->groups[i].bytes;
    buf_append_u8(&manifest, '{');
    b->format = backup_manifest_put_head(&manifest, c);
    progress_begin(&progress, "backup", all);
    buf_append_text(&manifest, ",\"users\":[");
    bool ok = take_users(b, &manifest);
    buf_append_text(&manifest, "],\"scripts\":[");
    ok = ok && take_scripts(b, &progress, &manifest);
    buf_append_text(&manifest, "],\"groups\":[");
    ok = ok && take_groups(b, &progress, &manifest);
    buf_append_u8(&manifest, ']');
    if (b->blobs.bytes) buf_printf(&manifest, ",\"blob-bytes\":%lu", b->blobs.bytes);
    if (b->keys_epoch) buf_printf(&manifest, ",\"keys-epoch\":%lu", b->keys_epoch);
    progress_end(&progress);
    if (ok && c->keys && has_subjects(c)) ok = write_subject_keys(b, call, &manifest);
    buf_printf(&manifest, ",\"format\":%u}", b->format);
    if (ok) ok = backup_manifest_write(b->dir, buf_str(&manifest), b->problem, sizeof b->problem);
    buf_done(&manifest);
    return ok;
}

/* A node that was asked in place of the leader may not have heard of a new key yet. */
static bool has_all_keys(const struct json *written, const struct backup_keys *keys)
{
    u32 all = json_get(written, 0, "keyspaces"), found = 0;

    for (u32 k = json_each(written, all, 0); k; k = json_each(written, all, k))
        found += json_get_str(written, k, "backup-key").len &&
                 backup_keys_of(keys, json_get_u64(written, k, "id"));
    return found == keys->count;
}

/* False without a problem: it was told. */
static bool keep_keys(struct backup *b, struct verb_call *call, struct backup_keys *keys)
{
    call->place = b->cut.place;
    call->retries = true;
    call->is_unanswered = false;
    bool ok = backup_keys_take(keys, call, &b->cut.keyspaces) &&
              backup_keys_write(keys, call, backup_flags(call)->keys_file, &b->cut, &(u64){0});
    b->keys_epoch = ok ? json_get_u64(&call->answer, 0, "epoch") : 0;
    if (ok ? has_all_keys(&call->answer, keys) : !call->is_unanswered) return ok;
    return fail_for_now(b, "the cluster did not confirm the keys of the backup");
}

static bool is_elsewhere(struct backup *b)
{
    if (!target_is_remote(b->dir) ||
        !s3_client_is_cluster(b->dir, json_get_str(&b->cut.cluster, 0, "cluster")))
        return true;
    b->cut.is_refused = true;
    return fail(b, "the S3 server is this very cluster, and the backup would be lost with it");
}

/* A backup that silently lacked a keyspace, or silently held it anywhere, would be worse than none. */
static bool may_copy(struct backup *b, const struct verb_call *call)
{
    const struct json *j = &b->cut.keyspaces;
    u32 all = json_get(j, 0, "keyspaces");

    for (u32 k = json_each(j, all, 0); k && !b->problem[0]; k = json_each(j, all, k))
        if (json_get(j, k, "residency") && !b->cut.datacentre &&
            backup_is_selected(b->cut.selection, j, k))
            snprintf(b->problem, sizeof b->problem,
                     "keyspace %.*s has a residency in %.*s: say with --datacentre NAME where this "
                     "backup is made and stored",
                     STR_ARG(json_get_str(j, k, "name")),
                     STR_ARG(json_get_str(j, k, "datacentres")));
        else if (json_get(j, k, "subjects") && !b->cut.keys && !call->accept_risk &&
                 !backup_is_left_out(&b->cut, j, k))
            snprintf(b->problem, sizeof b->problem,
                     "keyspace %.*s has subjects, which cannot be erased from a plain backup: give "
                     "a master key and --keys FILE, or pass --accept-risk",
                     STR_ARG(json_get_str(j, k, "name")));
    for (const struct backup_group *g = b->cut.groups; g < b->cut.groups + b->cut.group_count; g++)
        if (!g->is_missing && json_get_true(&b->cut.map, g->item, "guarded"))
            (void)snprintf(b->problem, sizeof b->problem,
                           "the restore of %.*s is incomplete: pass --skip-damaged or --exclude",
                           STR_ARG(json_get_str(&b->cut.map, g->item, "keyspace")));
    b->cut.is_refused |= b->problem[0] != 0;
    return !b->problem[0];
}

/* Rows of two cuts do not fit together, so a node that fails takes all files with it. */
static bool take_all(struct backup *b, struct verb_call *call, struct backup_keys *keys)
{
    for (u32 cuts = 1;; cuts++) {
        b->bytes = 0;
        b->wants_new_cut = false;
        b->problem[0] = 0;
        if (!backup_blobs_hold(&b->blobs)) return fail(b, b->blobs.problem);
        if (!backup_cut_make(&b->cut)) return fail(b, b->cut.problem);
        if (may_copy(b, call) && is_elsewhere(b) &&
            (backup_blobs_hold_covers_cut(&b->blobs) || fail_for_now(b, b->blobs.problem)) &&
            (!keys->cipher || keep_keys(b, call, keys)) && write_all(b, call))
            return true;
        target_empty_dir(b->dir);
        if (!b->wants_new_cut || cuts == CUTS_MAX) return false;
        if (!backup_cut_abandon(&b->cut)) return fail(b, b->cut.problem);
        fprintf(stderr, "%s; restarting with a new snapshot\n", b->problem);
        if (b->cut.skips_damaged) tool_sleep_ms(NULL, 1000); /* for a repair or an election */
    }
}

/* Nobody shall have an encrypted backup and no key to it, the day the cluster is gone. */
static bool keys_are_kept(struct verb_call *call)
{
    bool encrypts = backup_flags(call)->master_key_file || backup_flags(call)->master_key_command;

    if (encrypts == (backup_flags(call)->keys_file != NULL)) return true;
    return !call_fail(
        call, "USAGE",
        "an encrypted backup needs a master key and --keys FILE; FILE receives the keyspaces' "
        "keys, and without it the backup is unreadable if the cluster is lost");
}

static void print_left_out(const struct backup_cut *c)
{
    const struct json *j = &c->keyspaces;
    u32 all = json_get(j, 0, "keyspaces");

    for (u32 k = json_each(j, all, 0); k; k = json_each(j, all, k))
        if (!backup_is_selected(c->selection, j, k))
            continue;
        else if (backup_is_confined(c, j, k))
            printf("skipped %.*s: its residency allows copies only in %.*s; back it up there\n",
                   STR_ARG(json_get_str(j, k, "name")), STR_ARG(json_get_str(j, k, "datacentres")));
        else if (backup_is_left_out(c, j, k))
            printf("skipped %.*s: ledgers are not backed up below format level 4; keep their "
                   "members in several locations\n",
                   STR_ARG(json_get_str(j, k, "name")));
}

static void print_json(const struct backup *b)
{
    const struct json *j = &b->cut.keyspaces;
    u32 all = json_get(j, 0, "keyspaces"), count = 0;
    struct buf out = {0};
    bool first = true;

    buf_append_u8(&out, '{');
    json_put_number(&out, &first, "stamp", b->cut.stamp);
    json_put_number(&out, &first, "groups", b->cut.group_count);
    json_put_number(&out, &first, "topics", count_topics(&b->cut));
    json_put_number(&out, &first, "bytes", b->bytes);
    if (b->blobs.base) json_put_number(&out, &first, "bytes-from-base", b->base_bytes);
    if (b->missing) json_put_number(&out, &first, "missing", b->missing);
    for (u32 k = json_each(j, all, 0); k; k = json_each(j, all, k)) {
        if (!backup_is_left_out(&b->cut, j, k) || json_get_u64(j, k, "id") == CORE_KEYSPACE)
            continue;
        if (!count++) json_put_name(&out, &first, "left-out");
        buf_append_u8(&out, count == 1 ? '[' : ',');
        buf_printf(&out, "\"%.*s\"",
                   STR_ARG(json_get_str(j, k, "name"))); /* letters, digits and dots */
    }
    buf_append_text(&out, count ? "]}" : "}");
    printf("%.*s\n", STR_ARG(buf_str(&out)));
    buf_done(&out);
}

static void print_text(const struct backup *b)
{
    const struct backup_selection *s = b->cut.selection;

    printf("%s holds %s%s keyspaces as of timestamp %lu: %u groups, %s\n", b->dir,
           b->missing ? "the readable data of " : "",
           s->include.count || s->exclude.count ? "the selected" : "all", b->cut.stamp,
           b->cut.group_count, units_bytes(b->bytes).at);
    if (count_topics(&b->cut)) printf("topics: %u\n", count_topics(&b->cut));
    if (b->blobs.base) printf("from %s: %s\n", b->blobs.base, units_bytes(b->base_bytes).at);
    print_left_out(&b->cut);
}

static int take_with_base(struct verb_call *call, const struct backup_base *base,
                          const struct backup_replayed *replayed)
{
    struct backup b = {.dir = call->words[0],
                       .cut = {.place = call->place,
                               .takes_eventual = true,
                               .takes_topics = true,
                               .selection = &backup_flags(call)->selection,
                               .skips_damaged = backup_flags(call)->skip_damaged,
                               .base = base,
                               .replayed = replayed,
                               .datacentre = backup_flags(call)->datacentre}};
    struct backup_keys keys;

    if (!keys_are_kept(call) || !backup_keys_open(&keys, call)) return 2;
    if (keys.cipher) b.cut.keys = &keys;
    b.blobs = (struct backup_blobs){
        .dir = b.dir, .keys = b.cut.keys, .base = backup_flags(call)->base, .cut = &b.cut};
    if (replayed) b.blobs.sources = replayed->blob_dirs;
    b.cut.keep_more = backup_blobs_renew;
    b.cut.context = &b.blobs;
    if (!target_make_dir(b.dir)) {
        if (target_problem() == s3_client_problem())
            call_fail(call, "FAILED", "cannot use %s: %s", b.dir, target_problem());
        else
            call_fail(call, "EXISTS",
                      "cannot create %s: %s; name a directory that does not exist yet, because a "
                      "backup is never overwritten",
                      b.dir, target_problem());
        backup_keys_done(&keys);
        return 1;
    }
    progress_hold_signals();
    bool ok = take_all(&b, call, &keys);
    backup_cut_end(&b.cut);
    if (!ok) {
        if (!target_remove_dir(b.dir) && b.problem[0])
            call_fail(call, b.cut.is_refused ? "REFUSED" : "FAILED",
                      "%s; files may be left in %s, remove them before you try again", b.problem,
                      b.dir);
        else if (b.problem[0] && b.cut.is_refused)
            call_fail(call, "REFUSED", "%s; nothing is left in %s", b.problem, b.dir);
        else if (b.problem[0])
            call_fail(call, "FAILED", "%s%s; nothing is left in %s, try again", b.problem,
                      b.cut.advice, b.dir);
    } else if (!replayed) {
        (call->json ? print_json : print_text)(&b);
    }
    if (ok && b.missing && !replayed) backup_print_missing(b.dir, b.cut.keys);
    backup_cut_done(&b.cut);
    json_done(&b.blobs.held);
    backup_keys_done(&keys);
    return !ok ? 1 : b.missing ? BACKUP_EXIT_PARTIAL : 0;
}

int backup_take_replayed(struct verb_call *call, const struct backup_replayed *replayed)
{
    return take_with_base(call, NULL, replayed);
}

static int backup_take(struct verb_call *call)
{
    char problem[BACKUP_PROBLEM_MAX];
    struct backup_base base;

    if (!backup_reach_target(call)) return 2;
    if (!backup_flags(call)->base) return take_with_base(call, NULL, NULL);
    if (!backup_base_open(&base, backup_flags(call)->base, problem)) {
        call_fail(call, "USAGE", "--base: %s", problem);
        return 2;
    }
    int status = take_with_base(call, &base, NULL);
    backup_base_done(&base);
    return status;
}

static int backup_keep_keys(struct verb_call *call)
{
    struct backup_keys keys;

    backup_flags(call)->keys_file = call->words[0];
    if (!backup_keys_open(&keys, call)) return 2;
    bool is_written = backup_keys_write(&keys, call, call->words[0], NULL, &(u64){0});
    backup_keys_done(&keys);
    if (!is_written) return 1;
    if (!call->json) printf("%s has the current keys of all keyspaces\n", call->words[0]);
    return 0;
}

/* Without a schedule, the word `agent` is a directory, as in earlier releases. */
static int backup_agent(struct verb_call *call)
{
    if (call->word_count) return keys_are_kept(call) ? schedule_agent_run(call, backup_take) : 2;
    (void)fprintf(stderr, "no SCHEDULE is named, so this is one backup into the directory agent\n");
    call->words[call->word_count++] = "agent";
    return backup_take(call);
}

static const struct verb verbs[] = {
    {"verify", "DIR", "read a whole backup or etcdctl snapshot, and verify every checksum", 1, 1,
     VERB_TELLS, backup_check, &backup_check_flags},
    {"keys", "FILE",
     "rewrite the key file of encrypted backups, without the keys of dropped or erased keyspaces "
     "and subjects",
     1, 1, VERB_TELLS, backup_keep_keys, &backup_keys_flags},
    {"agent", "[SCHEDULE]",
     "take, rehearse and expire the backups of SCHEDULE until stopped; without SCHEDULE, the word "
     "agent is a DIR",
     0, 1, VERB_TELLS, backup_agent, &backup_take_flags},
    {NULL, "DIR", "", 1, 1, VERB_TELLS, backup_take, &backup_take_flags},
};

const struct noun backup_noun = {
    "backup",
    "Back up all keyspaces and topics as of one timestamp into a new directory, while the cluster "
    "keeps "
    "serving.\n"
    "Writes pause for a few milliseconds while the nodes agree on the timestamp.",
    verbs, ARRAY_LEN(verbs),
    "  quorate backup /var/backups/monday\n"
    "  quorate backup s3://backups/tuesday --base s3://backups/monday --endpoint "
    "https://s3.example.com\n"
    "  quorate backup verify /var/backups/monday\n"
    "  quorate backup /var/backups/tuesday --master-key-file "
    "/etc/quorate/master.key --keys /safe/backup.keys\n"
    "  quorate restore /var/backups/monday --node 10.1.0.1:8379\n"};
