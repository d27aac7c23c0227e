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
#include "cli/common/verbs.h"

#include <stdio.h>
#include <string.h>

enum { SALT_BYTES = 16 };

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

    if (backup_flags(call)->simulated_masters)
        k->masters = *backup_flags(call)->simulated_masters;
    else if (!m.file && !m.command)
        return true;
    else if (!master_key_read(&m, &k->masters, problem, sizeof problem))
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

err backup_keys_unwrap(const struct backup_keys *k, str hex, u8 secret[CIPHER_KEY_BYTES],
                       u32 *place)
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

/* These bytes enter the cluster map, so a simulated run must repeat them. */
static void draw_bytes(struct tool_env *env, u8 *out, size_t count)
{
    if (!env) cipher_random(out, count);
    for (size_t i = 0; env && i < count; i++) out[i] = (u8)tool_random(env);
}

static bool tell(struct verb_call *call, const struct backup_keys *k, const struct json *j, u32 at,
                 const u8 secret[CIPHER_KEY_BYTES])
{
    u8 nonce[CIPHER_NONCE_BYTES], wrapped[WRAPPED_KEY_BYTES];
    struct buf body = {0};

    draw_bytes(call->env, nonce, sizeof nonce);
    key_wrap_with_nonce(k->cipher, k->masters.at[0], secret, nonce, wrapped);
    buf_append_text(&body, json_get(j, at, "id") ? "key=" : "kept=1&key=");
    hex_append(&body, wrapped, sizeof wrapped);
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
        if (!backup_keys_unwrap(k, json_get_str(j, at, "backup-key"), secret, &place) && place)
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
    call->is_unanswered = !at || backup_keys_unwrap(k, json_get_str(j, at, "backup-key"), secret,
                                                    &(u32){0});
    return !call->is_unanswered;
}

static bool take_one(struct backup_keys *k, struct verb_call *call, const struct json *j, u32 at)
{
    str name = json_get_str(j, at, "name"), hex = json_get_str(j, at, "backup-key");
    u8 secret[CIPHER_KEY_BYTES];
    u32 place = 0;
    err e = OK;

    if (hex.len)
        e = backup_keys_unwrap(k, hex, secret, &place);
    else
        draw_bytes(call->env, secret, sizeof secret);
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

/* ---- the file; keys_file.c writes it ---- */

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
        if (backup_keys_unwrap(k, json_get_str(j, at, member), secret, &place)) continue;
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
