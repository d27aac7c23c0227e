/* See backup_keys.h. */
#include "cli/backup/backup_keys.h"

#include "base/bytes.h"
#include "base/hex.h"
#include "base/mem.h"
#include "cli/backup/backup_cut.h"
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

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

enum { SALT_BYTES = 16, WRITE_RETRIES = 20 };

enum { NAME_DIGITS = 2 * MASTER_NAME_BYTES };

static bool reach_object(struct verb_call *call, const char *file)
{
    str key = str_of(file + strlen(S3_CLIENT_SCHEME));

    if (!str_cut(&key, '/').len || !key.len)
        return !call_fail(call, "USAGE", "%s must be s3://BUCKET/KEY", file);
    return s3_client_configure(backup_flags(call)->endpoint) ||
           !call_fail(call, "USAGE", "%s", s3_client_problem());
}

bool backup_keys_open(struct backup_keys *k, struct verb_call *call)
{
    const char *file = backup_flags(call)->keys_file;

    *k = (struct backup_keys){0};
    return (!file || !target_is_remote(file) || reach_object(call, file)) &&
           backup_keys_read_master(k, call);
}

bool backup_keys_read_master(struct backup_keys *k, struct verb_call *call)
{
    struct master_key m = {.file = backup_flags(call)->master_key_file,
                           .command = backup_flags(call)->master_key_command};
    char problem[512];

    if (!m.file && !m.command) return true;
    if (!master_key_read(&m, &k->masters, problem, sizeof problem))
        return !call_fail(call, "USAGE", "%s", problem);
    k->cipher = cipher_new();
    return true;
}

void backup_keys_done(struct backup_keys *k)
{
    cipher_free(k->cipher);
    for (u32 i = 0; i < k->count; i++) buf_done(&k->at[i].erasures);
    if (k->at) cipher_forget(k->at, k->count * sizeof *k->at);
    mem_free(k->at);
    if (k->subjects) cipher_forget(k->subjects, k->subject_count * sizeof *k->subjects);
    mem_free(k->subjects);
    cipher_forget(k, sizeof *k);
}

const struct backup_key *backup_keys_of(const struct backup_keys *k, u64 keyspace)
{
    for (u32 i = 0; k && i < k->count; i++)
        if (k->at[i].keyspace == keyspace) return &k->at[i];
    return NULL;
}

const struct backup_key *backup_keys_named(const struct backup_keys *k,
                                           const u8 name[MASTER_NAME_BYTES])
{
    for (u32 i = 0; k && i < k->count; i++)
        if (mem_equal(k->at[i].name, name, MASTER_NAME_BYTES)) return &k->at[i];
    return NULL;
}

static struct archive_key archive_key_of(const u8 secret[CIPHER_KEY_BYTES])
{
    struct archive_key key;

    mem_copy(key.secret, secret, sizeof key.secret);
    master_name(secret, key.name.bytes);
    return key;
}

const struct backup_key *backup_keys_of_archive_key(const struct backup_keys *k,
                                                    struct key_name name)
{
    for (u32 i = 0; k && i < k->count; i++)
        if (mem_equal(&k->at[i].archive.name, &name, sizeof name)) return &k->at[i];
    return backup_keys_named(k, name.bytes); /* from before the keyspace had subjects */
}

bool backup_keys_find_archive_key(const struct backup_keys *k, struct key_name name,
                                  struct archive_key *out)
{
    const struct backup_key *key = backup_keys_of_archive_key(k, name);

    if (key)
        *out = mem_equal(key->name, &name, sizeof name) ? archive_key_of(key->secret)
                                                        : key->archive;
    return key;
}

static void add(struct backup_keys *k, u64 keyspace, const u8 secret[CIPHER_KEY_BYTES])
{
    k->at = mem_grow(k->at, k->count, &k->cap, sizeof *k->at);
    struct backup_key *key = &k->at[k->count++];
    *key = (struct backup_key){.keyspace = keyspace, .archive = archive_key_of(secret)};
    master_name(secret, key->name);
    mem_copy(key->secret, secret, CIPHER_KEY_BYTES);
}

/* By any of the master keys; *place says by which. */
static err unwrap(const struct backup_keys *k, str hex, u8 secret[CIPHER_KEY_BYTES], u32 *place)
{
    u8 wrapped[WRAPPED_KEY_BYTES];
    err e = ERR_WRONG_KEY;

    if (!hex_read(hex, wrapped, sizeof wrapped)) return ERR_CORRUPT;
    for (*place = 0; *place < k->masters.count; ++*place) {
        e = key_unwrap(k->cipher, k->masters.at[*place], wrapped, secret);
        if (e != ERR_WRONG_KEY) break;
    }
    return e;
}

/* ---- of a cluster ---- */

void backup_keys_append_wrapped(const struct backup_keys *k, const u8 secret[CIPHER_KEY_BYTES],
                                struct buf *out)
{
    u8 wrapped[WRAPPED_KEY_BYTES];

    key_wrap(k->cipher, k->masters.at[0], secret, wrapped);
    hex_append(out, wrapped, sizeof wrapped);
}

static bool tell(struct verb_call *call, const struct backup_keys *k, const struct json *j, u32 at,
                 const u8 secret[CIPHER_KEY_BYTES])
{
    struct buf body = {0};

    buf_append_text(&body, json_get(j, at, "id") ? "key=" : "kept=1&key=");
    backup_keys_append_wrapped(k, secret, &body);
    bool ok = keyspace_post(call, json_get_str(j, at, "name"), "/key", buf_str(&body));
    buf_done(&body);
    return ok;
}

/* The keys of dropped keyspaces follow a new master key too. */
static bool rewrap_hidden(const struct backup_keys *k, struct verb_call *call, const struct json *j)
{
    u32 all = json_get(j, 0, "hidden"), place;
    u8 secret[CIPHER_KEY_BYTES];
    bool ok = true;

    for (u32 at = 0; ok && all && (at = json_each(j, all, at));)
        if (!unwrap(k, json_get_str(j, at, "backup-key"), secret, &place) && place)
            ok = tell(call, k, j, at, secret);
    cipher_forget(secret, sizeof secret);
    return ok;
}

/* A backup and an archive may give a new keyspace a key at the same time. */
static bool adopt_key(const struct backup_keys *k, struct verb_call *call, str name,
                      u8 secret[CIPHER_KEY_BYTES])
{
    const struct json *j = &call->answer;

    if (!keyspace_get(call, name)) return false;
    u32 at = keyspace_item(j, 0, name);
    call->is_unanswered = !at || unwrap(k, json_get_str(j, at, "backup-key"), secret, &(u32){0});
    return !call->is_unanswered;
}

static bool take_one(struct backup_keys *k, struct verb_call *call, const struct json *j, u32 at)
{
    str name = json_get_str(j, at, "name"), hex = json_get_str(j, at, "backup-key");
    u8 secret[CIPHER_KEY_BYTES];
    u32 place = 0;
    err e = OK;

    if (hex.len)
        e = unwrap(k, hex, secret, &place);
    else
        cipher_random(secret, sizeof secret);
    if (e)
        call_fail(call, "WRONGKEY",
                  "cannot use the key of keyspace %.*s: %s; give the master key of the last "
                  "backup, or delete the key with quorate ks erase",
                  STR_ARG(name), err_text(e));
    call->handled_error = hex.len ? NULL : "EXISTS";
    bool ok = !e && ((hex.len && place == 0) || tell(call, k, j, at, secret));
    call->handled_error = NULL;
    if (!ok && !hex.len && call_was_refused_with(call, "EXISTS"))
        ok = adopt_key(k, call, name, secret);
    if (ok) add(k, json_get_u64(j, at, "id"), secret);
    cipher_forget(secret, sizeof secret);
    return ok;
}

bool backup_keys_take(struct backup_keys *k, struct verb_call *call, const struct json *keyspaces)
{
    u32 all = json_get(keyspaces, 0, "keyspaces");

    if (!k->cipher) return true;
    if (k->at) cipher_forget(k->at, k->count * sizeof *k->at);
    k->count = 0;
    for (u32 at = json_each(keyspaces, all, 0); at; at = json_each(keyspaces, all, at))
        if (!str_equal(json_get_str(keyspaces, at, "name"), STR("core")) &&
            !take_one(k, call, keyspaces, at))
            return false;
    return rewrap_hidden(k, call, keyspaces);
}

/* ---- the file ---- */

/* The keys of another cluster, one that this was restored from, say, are all that opens its backups. */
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

/* When the file got the keys of that keyspace's subjects, or with an empty name of any. 0: never. */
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
    bool must_repeat; /* another writer has replaced the file since it was read */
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
    struct subject_collector c = {.node = &w->call->place,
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

/* Of the keyspace `at` in the call's answer. The list has a hash of each subject, so a residency
 * applies to it. A file that has the list never loses it, because backups need it. False: said. */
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
    if (!k->cipher || unwrap(k, json_get_str(j, at, "backup-key"), secret, &place))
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
                      str_equal(k->renewed, str_from(name, sizeof name));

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
    struct backoff retry = {.pause_ms = 100, .timeout = 5 * NANOS_SEC};

    while (call_get(w->call, BACKUP_KEYSPACES_PATH))
        if (!is_behind(w) || !backoff_wait(&retry)) return true;
    return false;
}

/* Of a key that the map lacks. Below level 4 a deletion leaves no record. */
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
    if (target_is_remote(file) && s3_client_is_cluster(file, str_of(cluster)))
        return !call_fail(call, "REFUSED",
                          "the S3 server is this very cluster, and %s would be lost with it", file);
    if (!read_map(w)) return false;
    w->listed_us = u64_max(env_real_wall_us(), listed_at(&w->old, STR("")) + 1);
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
 * reads the file and the cluster again, because two lists cannot be merged: a key that only one of
 * them has may be new or erased. */
bool backup_keys_write(const struct backup_keys *k, struct verb_call *call, const char *file,
                       const struct backup_cut *cut, u64 *listed_us)
{
    struct backoff retry = {.pause_ms = 10, .pause_ms_max = 300, .pauses_max = WRITE_RETRIES};
    struct file_writer w;
    bool ok;
    char dir[1024];
    const char *slash = strrchr(file, '/');

    snprintf(dir, sizeof dir, "%.*s.", slash ? (int)(slash - file + 1) : 0, file);
    int lock = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (lock >= 0) (void)flock(lock, LOCK_EX); /* S3 and some file systems have no locks */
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

static bool parse_file(struct verb_call *call, const char *file, struct json *out)
{
    struct buf text = {0}, etag = {0};
    struct problem problem = {0};
    bool is_read = keys_storage_read(file, &text, &etag, &problem);
    bool ok = is_read && json_parse(out, buf_str(&text)) == OK && json_get(out, 0, "backup-keys");

    if (!is_read)
        call_fail(call, "FAILED", "cannot read %s: %s", file, problem.text);
    else if (!ok)
        call_fail(call, "CORRUPT", "%s is not a key file, or is damaged", file);
    buf_done(&text);
    buf_done(&etag);
    return ok;
}

static void read_salt(struct backup_key *key, const struct json *j, u32 entry, str schedule)
{
    u8 salt[CIPHER_KEY_BYTES], secret[CIPHER_KEY_BYTES];

    for (u32 all = json_get(j, entry, "archives"), at = 0; all && (at = json_each(j, all, at));) {
        if (!str_equal(json_get_str(j, at, "schedule"), schedule) ||
            !hex_read(json_get_str(j, at, "salt"), salt, sizeof salt))
            continue;
        cipher_derive(key->secret, "archive key", salt, sizeof salt, secret);
        key->archive = archive_key_of(secret);
        key->has_salt = true;
    }
    cipher_forget(secret, sizeof secret);
}

/* What cannot be opened is not there: whoever needs it says so. */
static bool open_all(struct backup_keys *k, const struct json *j, const char *list,
                     const char *member)
{
    u32 all = json_get(j, 0, list), place;
    u8 secret[CIPHER_KEY_BYTES];
    bool is_whole = true;

    for (u32 at = 0; all && (at = json_each(j, all, at));) {
        if (unwrap(k, json_get_str(j, at, member), secret, &place)) continue;
        add(k, json_get_u64(j, at, "id"), secret);
        read_salt(&k->at[k->count - 1], j, at, k->archive);
        k->at[k->count - 1].subjects_us = json_get_u64(j, at, "subjects-us");
        if (k->at[k->count - 1].subjects_us) is_whole &= subject_keys_add(k, j, at);
    }
    subject_keys_sort(k);
    cipher_forget(secret, sizeof secret);
    return is_whole;
}

bool backup_keys_find(struct backup_keys *k, struct verb_call *call, const char *file)
{
    struct json j = {0};

    if (!k->cipher) return true;
    if (!file) {
        if (!call_get(call, BACKUP_KEYSPACES_PATH)) return false;
        return open_all(k, &call->answer, "keyspaces", "backup-key") &&
               open_all(k, &call->answer, "hidden", "backup-key");
    }
    bool ok = parse_file(call, file, &j);
    if (ok && !open_all(k, &j, "backup-keys", "key"))
        ok = !call_fail(call, "CORRUPT", "the keys of subjects in %s are damaged", file);
    k->file_epoch = ok ? json_get_u64(&j, 0, "epoch") : 0;
    k->file_timeline = ok ? json_get_u64(&j, 0, "timeline") : 0;
    json_done(&j);
    return ok;
}

/* ---- a file of rows ---- */

/* Its header is in the key: another one would open nothing. */
static void derive(struct backup_seal *s, const struct backup_keys *k, const struct backup_key *key,
                   str header, const u8 salt[SALT_BYTES])
{
    u8 said[40];

    mem_copy(said, header.at + 8, 24); /* format, keyspace, group, stamp */
    mem_copy(said + 24, salt, SALT_BYTES);
    *s = (struct backup_seal){.cipher = k->cipher, .keyspace = (u32)(key - k->at)};
    cipher_derive(key->secret, "backup", said, sizeof said, s->key);
}

void backup_seal_new(struct backup_seal *s, const struct backup_keys *k,
                     const struct backup_key *key, str header, u8 out[BACKUP_SEAL_BYTES])
{
    mem_copy(out, key->name, MASTER_NAME_BYTES);
    cipher_random(out + MASTER_NAME_BYTES, SALT_BYTES);
    derive(s, k, key, header, out + MASTER_NAME_BYTES);
}

bool backup_seal_open(struct backup_seal *s, const struct backup_keys *k, str header,
                      const u8 from[BACKUP_SEAL_BYTES])
{
    const struct backup_key *key = backup_keys_named(k, from);

    if (key) derive(s, k, key, header, from + MASTER_NAME_BYTES);
    return key != NULL;
}

static void next_nonce(struct backup_seal *s, u8 out[CIPHER_NONCE_BYTES])
{
    put_u64(out, s->blocks++);
    put_u32(out + 8, 0);
}

void backup_seal_block(struct backup_seal *s, u8 *at, size_t count)
{
    u8 nonce[CIPHER_NONCE_BYTES];

    next_nonce(s, nonce);
    cipher_seal(s->cipher, s->key, nonce, at, count - CIPHER_TAG_BYTES,
                at + count - CIPHER_TAG_BYTES);
}

bool backup_unseal_block(struct backup_seal *s, u8 *at, size_t count)
{
    u8 nonce[CIPHER_NONCE_BYTES];

    next_nonce(s, nonce);
    return cipher_unseal(s->cipher, s->key, nonce, at, count - CIPHER_TAG_BYTES,
                         at + count - CIPHER_TAG_BYTES);
}
