/* Writes the keys file: backup_keys_write of backup_keys.h. docs/formats/backup.md has the format. */
#include "base/hex.h"
#include "base/mutant.h"
#include "cli/backup/backup_cut.h"
#include "cli/backup/backup_keys.h"
#include "cli/backup/flags.h"
#include "cli/backup/keys_storage.h"
#include "cli/backup/keyspace_calls.h"
#include "cli/backup/s3_client.h"
#include "cli/backup/subject_keys.h"
#include "cli/backup/target.h"
#include "cli/client/backoff.h"
#include "cli/common/read_file.h"
#include "cli/common/verbs.h"
#include "model/core/core.h"
#include "runtime/env/env.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

enum { WRITE_RETRIES = 20, NAME_DIGITS = 2 * MASTER_NAME_BYTES };

/* A file of another cluster, such as the source of a restore, has the only keys to those backups. */
static bool is_of_cluster(struct verb_call *call, const char *file, str cluster, struct json *old,
                          struct buf *etag)
{
    struct buf text = {0};
    struct problem problem = {0};
    bool is_read = keys_storage_read(file, &text, etag, &problem);

    if (!is_read && strcmp(problem.code, "NOTFOUND") != 0) {
        call_fail(call, "FAILED", "cannot read %s, which may have the keys of another cluster: %s",
                  file, problem.text);
        buf_done(&text);
        return false;
    }
    str rest = without_blanks(buf_str(&text));
    u8 master[CIPHER_KEY_BYTES];
    if (hex_read(without_blanks(str_cut(&rest, '\n')), master, sizeof master)) {
        cipher_forget(master, sizeof master);
        buf_done(&text);
        return !call_fail(call, "EXISTS", "%s holds a master key: name another file", file);
    }
    bool is_there = is_read && json_parse(old, buf_str(&text)) == OK;
    if (text.len && !is_there) fprintf(stderr, "%s is damaged, and is written anew\n", file);
    str has = is_there ? json_get_str(old, 0, "cluster") : (str){0};
    bool ok = !has.len || str_equal(has, cluster);

    if (!ok)
        call_fail(call, "EXISTS",
                  "%s has the keys of another cluster, %.*s, whose backups depend on them: name "
                  "another file",
                  file, STR_ARG(has));
    buf_done(&text);
    return ok;
}

/* When the file got the keys of the keyspace's subjects; an empty name is any keyspace. 0: never. */
static u64 listed_at(const struct json *file, str keyspace)
{
    u32 all = file->count ? json_get(file, 0, "backup-keys") : 0;
    u64 latest = 0;

    for (u32 at = all ? json_each(file, all, 0) : 0; at; at = json_each(file, all, at))
        if (!keyspace.len || str_equal(json_get_str(file, at, "keyspace"), keyspace))
            latest = u64_max(latest, json_get_u64(file, at, "subjects-us"));
    return latest;
}

/* The file's item for this backup key. 0: none. */
static u32 find_listed(const struct json *file, str key)
{
    u32 all = file->count ? json_get(file, 0, "backup-keys") : 0;

    for (u32 at = 0; all && (at = json_each(file, all, at));)
        if (str_begins(json_get_str(file, at, "key"), str_from(key.at, NAME_DIGITS))) return at;
    return 0;
}

struct file_writer {
    const struct backup_keys *keys;
    struct verb_call *call; /* its answer lists the keyspaces */
    const struct backup_cut *cut;
    struct json old; /* the file that is replaced */
    struct buf old_etag;
    bool must_repeat; /* another writer has replaced the file since the read */
    struct backoff *retry;
    bool lists_erasures;
    u64 listed_us;
};

/* Earlier backups may need keys that only the old file still has. Below level 4 a key's absence is the
 * only sign of an erasure, so there the old file counts only if some partition does not answer. */
static bool put_list(const struct file_writer *w, u32 at, const u8 secret[CIPHER_KEY_BYTES],
                     struct buf *out)
{
    const struct json *j = &w->call->answer;
    struct subject_collector c = {.env = w->call->env,
                                  .node = &w->call->place,
                                  .keyspaces = j,
                                  .newest = at,
                                  .lists_erasures = w->lists_erasures,
                                  .cut = w->cut};
    u32 entry = find_listed(&w->old, json_get_str(j, at, "backup-key"));
    u64 old_us = entry ? json_get_u64(&w->old, entry, "subjects-us") : 0;
    struct subject_list list = {0}, old;

    bool ok = subject_collect(&c, &list) || !call_fail(w->call, "FAILED", "%s", c.problem);
    if (ok && old_us && (w->lists_erasures || c.is_partial)) {
        ok = subject_list_open(&w->old, entry, w->keys->cipher, secret, &old) || !c.is_partial ||
             !call_fail(w->call, "FAILED", "the keys file is damaged");
        subject_list_merge(&list, &old);
    }
    subject_list_seal(&list, w->keys->cipher, secret, out);
    subject_list_done(&list);
    buf_printf(out, ",\"subjects-us\":%lu", c.is_stale ? old_us : w->listed_us);
    if (ok && c.is_partial)
        fprintf(
            stderr,
            "a partition of keyspace %.*s does not answer: the keys file keeps the keys that it "
            "had for those subjects, and may lack their latest erasures\n",
            STR_ARG(keyspace_public_name(j, at)));
    return ok;
}

/* Lists the subjects of the keyspace `at` in the call's answer. The list has a hash of each subject,
 * so a residency applies to the list. A list that the old file has is kept, because backups need
 * the list. False: the failure is reported. */
static bool put_subjects(const struct file_writer *w, u32 at, struct buf *out)
{
    const struct backup_keys *k = w->keys;
    struct verb_call *call = w->call;
    const struct json *j = &call->answer;
    str name = json_get_str(j, at, "name");
    u8 secret[CIPHER_KEY_BYTES];
    u32 place;

    if (json_get(j, at, "residency") && !listed_at(&w->old, keyspace_public_name(j, at))) {
        if (!backup_flags(call)->datacentre)
            return !call_fail(call, "USAGE",
                              "keyspace %.*s has a residency in %.*s: say with --datacentre NAME "
                              "where the keys of its subjects are stored",
                              STR_ARG(name), STR_ARG(json_get_str(j, at, "datacentres")));
        if (backup_is_confined(&(struct backup_cut){.datacentre = backup_flags(call)->datacentre},
                               j, at))
            return true;
    }
    if (!k->cipher || backup_keys_unwrap(k, json_get_str(j, at, "backup-key"), secret, &place))
        return !call_fail(
            call, "WRONGKEY",
            "the keys of the subjects of %.*s need the master key of the last backup: "
            "give --master-key-file",
            STR_ARG(name));
    bool ok = put_list(w, at, secret, out);
    cipher_forget(secret, sizeof secret);
    if (ok && out->len > KEYS_FILE_BYTES_MAX - CORE_KEYSPACES_MAX * KIB)
        return !call_fail(call, "TOOBIG", "a keys file holds at most 10 million subjects");
    return ok;
}

/* The salts of other schedules stay as they are. */
static void put_salts(const struct file_writer *w, str key, struct buf *out)
{
    const struct backup_keys *k = w->keys;
    u32 entry = find_listed(&w->old, key), all = entry ? json_get(&w->old, entry, "archives") : 0;
    bool needs_salt = k->archive.len, first;
    u8 name[MASTER_NAME_BYTES], salt[CIPHER_KEY_BYTES];
    bool is_renewed = hex_read(str_from(key.at, NAME_DIGITS), name, sizeof name) &&
                      str_equal(k->renewed, str_from(name, sizeof name)) &&
                      !MUTANT(purge_keeps_archive_salt);

    if (!all && !needs_salt) return;
    buf_append_text(out, ",\"archives\":[");
    for (u32 at = 0; all && (at = json_each(&w->old, all, at));) {
        str schedule = json_get_str(&w->old, at, "schedule");
        if (str_equal(schedule, k->archive) && is_renewed) continue;
        needs_salt &= !str_equal(schedule, k->archive);
        first = true;
        json_begin_element(out);
        json_put_text(out, &first, "schedule", schedule);
        json_put_text(out, &first, "salt", json_get_str(&w->old, at, "salt"));
        buf_append_u8(out, '}');
    }
    if (needs_salt) {
        cipher_random(salt, sizeof salt);
        json_begin_element(out);
        json_put_text(out, &(bool){true}, "schedule", k->archive);
        buf_append_text(out, ",\"salt\":\"");
        hex_append(out, salt, sizeof salt);
        buf_append_text(out, "\"}");
    }
    buf_append_u8(out, ']');
}

/* `names` has the name of each key, which begins the key's text. */
static bool is_listed(str names, str key)
{
    for (size_t at = 0; key.len >= NAME_DIGITS && at < names.len; at += NAME_DIGITS)
        if (mem_equal(names.at + at, key.at, NAME_DIGITS)) return true;
    return false;
}

/* Of keyspaces that share a key, the first is the newest. */
static bool put_keys(const struct file_writer *w, const char *list, struct buf *names,
                     struct buf *out)
{
    const struct json *j = &w->call->answer;
    u32 all = json_get(j, 0, list);

    for (u32 at = 0; all && (at = json_each(j, all, at));) {
        str key = json_get_str(j, at, "backup-key");
        bool first = true;
        if (key.len < NAME_DIGITS || (json_get(j, at, "state") && is_listed(buf_str(names), key)))
            continue;
        buf_append_text(out, names->len ? ",\n{" : "\n{");
        buf_append(names, key.at, NAME_DIGITS);
        json_put_text(out, &first, "keyspace", keyspace_public_name(j, at));
        json_put_text(out, &first, "key", key);
        if (json_get(j, at, "subjects") && !put_subjects(w, at, out)) return false;
        if (json_get(j, at, "subjects")) put_salts(w, key, out);
        buf_append_u8(out, '}');
    }
    return true;
}

static bool is_behind(const struct file_writer *w)
{
    const struct json *old = &w->old, *map = &w->call->answer;

    return old->count && json_get_u64(map, 0, "timeline") == json_get_u64(old, 0, "timeline") &&
           json_get_u64(map, 0, "epoch") < json_get_u64(old, 0, "epoch");
}

/* A node that only lags gets time to catch up with the old file. */
static bool read_map(const struct file_writer *w)
{
    struct backoff retry = {.env = w->call->env, .pause_ms = 100, .timeout = 5 * NANOS_SEC};

    while (call_get(w->call, BACKUP_KEYSPACES_PATH))
        if (!is_behind(w) || !backoff_wait(&retry)) return true;
    return false;
}

/* The map lacks this key. Below level 4 a deletion leaves no record. */
static bool was_deleted(const struct file_writer *w, str key)
{
    const struct json *old = &w->old, *map = &w->call->answer;

    if (is_behind(w)) return false;
    if (json_get_u64(old, 0, "level") >= 4)
        return is_listed(json_get_str(map, 0, "deleted-keys"), key);
    return json_get_u64(map, 0, "timeline") == json_get_u64(old, 0, "timeline");
}

static bool check_removals(const struct file_writer *w, const char *file, str names)
{
    const struct json *old = &w->old;
    u32 all = old->count ? json_get(old, 0, "backup-keys") : 0;

    for (u32 at = 0; all && (at = json_each(old, all, at));) {
        str keyspace = json_get_str(old, at, "keyspace");
        if (is_listed(names, json_get_str(old, at, "key"))) continue;
        if (!was_deleted(w, json_get_str(old, at, "key")))
            return !call_fail(w->call, "STALE",
                              "%s has a backup key of %.*s that the node may never have known, "
                              "because the node is behind or was recovered: keep that file for its "
                              "backups, and name another file",
                              file, STR_ARG(keyspace));
        if (!w->call->env)
            fprintf(stderr, "removing the erased backup key of %.*s from %s\n", STR_ARG(keyspace),
                    file);
    }
    return true;
}

static bool replace_file(struct file_writer *w, const char *file, str text)
{
    struct problem problem = {0};

    if (keys_storage_write(file, buf_str(&w->old_etag), text, &problem)) return true;
    bool has_changed = !strcmp(problem.code, "CHANGED");
    w->must_repeat = has_changed && backoff_wait(w->retry);
    if (!w->must_repeat)
        call_fail(w->call, "FAILED", "cannot write %s: %s%s", file,
                  has_changed ? "it changed during each attempt: " : "", problem.text);
    return false;
}

static bool write_file(struct file_writer *w, const char *file)
{
    struct verb_call *call = w->call;
    char cluster[64];
    struct buf out = {0};
    const struct json *j = &call->answer;
    bool first = true;

    if (!call_get(call, "/v1/cluster")) return false;
    snprintf(cluster, sizeof cluster, "%.*s", STR_ARG(json_get_str(j, 0, "cluster")));
    u64 level = json_get_u64(j, 0, "version");
    w->lists_erasures = level >= 4;
    if (!is_of_cluster(call, file, str_of(cluster), &w->old, &w->old_etag)) return false;
    if (!call->env && target_is_remote(file) && s3_client_is_cluster(file, str_of(cluster)))
        return !call_fail(call, "REFUSED",
                          "the S3 server is this very cluster, and %s would be lost with it", file);
    if (!read_map(w)) return false;
    w->listed_us = u64_max(tool_wall_us(call->env), listed_at(&w->old, STR("")) + 1);
    buf_append_u8(&out, '{');
    json_put_text(&out, &first, "cluster", str_of(cluster));
    json_put_number(&out, &first, "level", level);
    json_put_number(&out, &first, "epoch", json_get_u64(j, 0, "epoch"));
    json_put_number(&out, &first, "timeline", json_get_u64(j, 0, "timeline"));
    buf_append_text(&out, ",\"backup-keys\":[");
    struct buf names = {0};
    bool ok = put_keys(w, "keyspaces", &names, &out) && put_keys(w, "hidden", &names, &out);
    ok = ok && check_removals(w, file, buf_str(&names));
    buf_done(&names);
    if (!ok) {
        buf_done(&out);
        return false;
    }
    buf_append_text(&out, "\n]}\n");
    ok = replace_file(w, file, buf_str(&out));
    buf_done(&out);
    return ok;
}

/* An older list must not replace a newer one. Local writers take turns. In S3, the loser of a race
 * reads the file and the cluster again, because two lists cannot be merged: a key that only one
 * list has may be new or erased. */
bool backup_keys_write(const struct backup_keys *k, struct verb_call *call, const char *file,
                       const struct backup_cut *cut, u64 *listed_us)
{
    struct backoff retry = {
        .env = call->env, .pause_ms = 10, .pause_ms_max = 300, .pauses_max = WRITE_RETRIES};
    struct file_writer w;
    bool ok;
    char dir[1024];
    const char *slash = strrchr(file, '/');

    snprintf(dir, sizeof dir, "%.*s.", slash ? (int)(slash - file + 1) : 0, file);
    int lock = target_is_remote(file) ? -1 : open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (lock >= 0) (void)flock(lock, LOCK_EX); /* some file systems have no locks */
    do {
        w = (struct file_writer){.keys = k, .call = call, .cut = cut, .retry = &retry};
        ok = write_file(&w, file);
        json_done(&w.old);
        buf_done(&w.old_etag);
    } while (w.must_repeat);
    if (lock >= 0) close(lock);
    *listed_us = w.listed_us;
    return ok;
}
