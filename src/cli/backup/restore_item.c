#include "cli/backup/restore_item.h"

#include "cli/backup/flags.h"
#include "cli/backup/keyspace_calls.h"
#include "cli/backup/keyspace_row.h"
#include "model/bucket/backup.h"
#include "model/kv/redis/restore_rows.h"
#include "model/mvcc/backup.h"
#include "model/ring/restore.h"
#include "runtime/env/env_real.h"

struct item {
    str name;
    bool overwrites, has_expired, is_touched;
    bool may_be_refused;
    bool has_pending_delete;
    u64 now_us;
    struct restore_client client;
    struct backup_blobs *blobs;
    const struct backup_format *format; /* of the rows */
    struct buf rows;                    /* encoded, in the order of the backup */
    u64 keys;                           /* a Redis key may be in several databases */
};

static bool fail(struct item *it, const char *reason)
{
    (void)snprintf(it->client.sink.problem, sizeof it->client.sink.problem, "%.500s", reason);
    return false;
}

static bool next_row(struct reader *rows, struct backup_row *out)
{
    return reader_left(rows) && backup_row_decode(rows, out);
}

/* Sends what is queued, and returns the reply to its one read. */
static bool read_reply(struct item *it, struct buf *replies, str *out)
{
    bool ok = it->client.sink.flush(&it->client.sink, replies);
    struct reader r = reader_of(buf_str(replies));

    *out = reader_str(&r, reader_u32(&r));
    return ok;
}

static bool has_expired(const struct backup_row *row, u64 now_us)
{
    struct backup_elements fields;
    str texts[BACKUP_TEXTS_MAX];
    u32 count;

    if (row->expire_us && row->expire_us <= now_us) return true;
    if (row->type != BACKUP_HASH || !backup_elements_open(&fields, row)) return false;
    while (backup_elements_next(&fields, texts, &count))
        if (count < 3 || texts[2].len != 8 || get_u64(texts[2].at) > now_us) return false;
    return true;
}

static bool collect_rows(struct item *it, str file)
{
    struct backup_reader r;
    struct backup_row row;
    struct object_id id;
    int db = -1; /* the first piece of a hash may have expired */
    bool ok = backup_reader_open(&r, it->blobs->dir, file, it->blobs->keys);

    while (ok && backup_reader_next(&r, &row)) {
        str name = row.type == BUCKET_RECORD_ROW ? bucket_key_name(row.key, &id) : row.key;
        bool is_wanted = r.format == &ring_backup_format ? ring_row_is_of_key(row.key, it->name)
                                                         : str_equal(name, it->name);
        if (!is_wanted || !r.format || r.format->model != it->client.model) continue;
        if (r.format == &mvcc_backup_format && row.type != MVCC_RECORD_KEY) continue;
        if (has_expired(&row, it->now_us)) { /* the write would only delete the live key */
            it->has_expired = true;
            continue;
        }
        it->format = r.format;
        backup_row_encode(&row, &it->rows);
        it->keys += row.type == BACKUP_HASH ? row.db != db : r.item == BACKUP_ITEM_KEY;
        db = row.db;
    }
    ok = r.problem[0] ? fail(it, r.problem)
                      : progress_add(it->blobs->progress, r.bytes) || fail(it, "stopped");
    backup_reader_close(&r);
    return ok;
}

/* ---- A Redis key ---- */

/* SET replaces any value in one step. The other types would merge with the present value. */
static bool make_room(struct item *it, const struct backup_row *row)
{
    const str words[] = {it->overwrites ? STR("DEL") : STR("EXISTS"), it->name};
    struct buf replies = {0};
    str reply;

    if (it->overwrites && row->type == BACKUP_STRING) return true;
    if (it->overwrites && it->may_be_refused)
        return fail(
            it,
            "the keyspace has maxmemory, disk-quota, or another consistency or leader setting than "
            "in the backup, and may refuse the value after the key is deleted: pass --accept-risk");
    it->client.has_unknown = false;
    bool ok = restore_send_words(&it->client.sink, row->db, words, 2) &&
              read_reply(it, &replies, &reply) &&
              (it->overwrites || str_equal(reply, STR(":0\r\n")) ||
               fail(it, "the key exists: --replace overwrites it"));
    it->has_pending_delete |= it->overwrites && it->client.has_unknown;
    it->is_touched |= it->has_pending_delete || (ok && row->type != BACKUP_STRING);
    buf_done(&replies);
    return ok;
}

static bool restore_rows_into(const struct item *it, struct restore_sink *sink)
{
    struct backup_row row;
    bool ok = true;

    cipher_random(&sink->seed, sizeof sink->seed);
    void *restorer = it->format->restorer_new(sink);
    for (struct reader r = reader_of(buf_str(&it->rows)); ok && next_row(&r, &row);)
        ok = it->format->restore(restorer, &row);
    ok = ok && it->format->restore_end(restorer);
    it->format->restorer_free(restorer);
    return ok;
}

/* The client is unused so far, so its copy is another client. */
static bool check_writes(struct item *it)
{
    struct restore_client trial = it->client;

    restore_client_begin_dry_run(&trial, false);
    bool ok = restore_rows_into(it, &trial.sink) || fail(it, trial.sink.problem);
    restore_client_close(&trial);
    return ok;
}

static bool write_redis_key(struct item *it)
{
    struct backup_row row;
    bool ok = check_writes(it);
    int db = -1;

    for (struct reader r = reader_of(buf_str(&it->rows)); ok && next_row(&r, &row); db = row.db)
        ok = row.db == db || make_room(it, &row);
    return ok && restore_rows_into(it, &it->client.sink);
}

static bool note_value(void *has_value, str key, str rows)
{
    (void)key, (void)rows;
    *(bool *)has_value = true;
    return true;
}

/* A deleted key of an eventual keyspace keeps rows until all replicas know of the deletion. */
static bool has_eventual_value(struct item *it)
{
    bool has_value = false;
    struct ring_restore *dry_run = ring_restore_new(0, note_value, &has_value);
    struct backup_row row;
    err e = OK;

    for (struct reader r = reader_of(buf_str(&it->rows)); !e && next_row(&r, &row);)
        e = ring_restore_row(dry_run, row.key, row.value);
    if (!e) e = ring_restore_end(dry_run);
    it->has_expired = ring_restore_has_expired(dry_run, it->now_us);
    ring_restore_free(dry_run);
    return !e && has_value && !it->has_expired;
}

/* ---- An object. Its blobs get new ids, because the bucket may still have the old ones ---- */

/* `id` is NULL for the tables whose key is the name alone. */
static bool find_row(const struct item *it, enum bucket_table table, const struct object_id *id,
                     struct backup_row *out)
{
    struct object_id found;

    for (struct reader r = reader_of(buf_str(&it->rows)); next_row(&r, out);) {
        (void)bucket_key_name(out->key, &found);
        if (out->db == table && (!id || object_id_equal(id, &found))) return true;
    }
    return false;
}

static bool ask(struct item *it, struct bucket_request request)
{
    request.name = it->name;
    return bucket_restore_send(&it->client.sink, &request) &&
           it->client.sink.flush(&it->client.sink, NULL);
}

/* Stores the blob `old` under a new commit->id, and sends the PUT or PUT_PART that commits it. */
static bool put_blob(struct item *it, const struct object_id *old, struct bucket_request *commit)
{
    struct backup_row row;
    struct buf replies = {0};
    str bytes;

    if (!find_row(it, BUCKET_BLOBS, old, &row) && !find_row(it, BUCKET_BODIES, NULL, &row))
        return fail(it, "the backup lacks a part of the object");
    cipher_random(commit->id.bytes, sizeof commit->id.bytes);
    struct bucket_request get = {.op = BUCKET_GET_BLOB, .name = it->name, .id = commit->id};
    struct bucket_reply stored = {.blob = row.value};
    bool ok = true;
    if (bucket_backup_chunked_blob(&row, &(struct blob_record){0})) {
        if (!backup_blob_restore_as(it->blobs, str_of(it->client.keyspace), &row, &commit->id))
            return fail(it, it->blobs->problem);
        ok = bucket_restore_send(&it->client.sink, &get) && read_reply(it, &replies, &bytes) &&
             bucket_reply_decode(bytes, &stored);
    }
    commit->blob = stored.blob;
    ok = ok && ask(it, *commit);
    buf_done(&replies);
    return ok;
}

static bool upload_parts(struct item *it, str parts, struct bucket_request complete)
{
    struct buf choices = {0}, encoded = {0};
    struct part_record part;

    cipher_random(complete.upload.bytes, sizeof complete.upload.bytes);
    bool ok = ask(it, (struct bucket_request){.op = BUCKET_CREATE_UPLOAD,
                                              .upload = complete.upload,
                                              .record = complete.record});
    for (struct reader r = reader_of(parts); ok && part_record_next(&r, &part);) {
        buf_clear(&encoded);
        part_record_append(&part, &encoded);
        struct bucket_request put = {
            .op = BUCKET_PUT_PART, .upload = complete.upload, .list = buf_str(&encoded)};
        ok = put_blob(it, &part.blob, &put);
        buf_append_str(&choices, object_id_str(&put.id));
        buf_append_u16(&choices, part.number);
    }
    complete.list = buf_str(&choices);
    ok = ok && ask(it, complete);
    if (!ok) {
        struct restore_sink failed = it->client.sink; /* with the reason */
        (void)ask(it, (struct bucket_request){.op = BUCKET_ABORT, .upload = complete.upload});
        it->client.sink = failed;
    }
    buf_done(&choices);
    buf_done(&encoded);
    return ok;
}

static bool write_object(struct item *it)
{
    struct backup_row row, parts;
    struct object_record object;

    if (!find_row(it, BUCKET_OBJECTS, NULL, &row) || !object_record_decode(row.value, &object) ||
        (object.part_count && !find_row(it, BUCKET_PART_LISTS, NULL, &parts)))
        return fail(it, "the object's record is damaged");
    struct bucket_request commit = {.op = object.part_count ? BUCKET_COMPLETE : BUCKET_PUT,
                                    .condition = it->overwrites ? BUCKET_ALWAYS : BUCKET_IF_ABSENT,
                                    .record = row.value};
    return object.part_count ? upload_parts(it, parts.value, commit)
                             : put_blob(it, &object.version, &commit);
}

/* ---- Any item ---- */

static bool write_item(struct item *it)
{
    struct reader rows = reader_of(buf_str(&it->rows));
    struct backup_row first;

    if (it->format == &ring_backup_format && !has_eventual_value(it)) it->keys = 0;
    if (!it->keys || !next_row(&rows, &first))
        return fail(it, it->has_expired ? "the backup's value has expired"
                                        : "the backup does not have it");
    if (first.type == MVCC_RECORD_KEY)
        return mvcc_restore_key(&it->client.sink, &first, it->overwrites);
    return first.type == BUCKET_RECORD_ROW ? write_object(it) : write_redis_key(it);
}

/* For a reason that no dry run finds. */
static bool may_refuse_value(const struct restore_target *t, const struct restore_source *s)
{
    const struct json *here = &t->call->answer;
    struct core_keyspace now, then;

    return !keyspace_row_read(here, keyspace_item(here, 0, t->name), &now) ||
           !keyspace_row_read(s->manifest, s->k, &then) || now.settings[CORE_MAXMEMORY] ||
           now.settings[CORE_DISK_QUOTA] ||
           now.settings[CORE_LEADER] != then.settings[CORE_LEADER] ||
           now.settings[CORE_CONSISTENCY] != then.settings[CORE_CONSISTENCY];
}

bool restore_item(const struct restore_target *t, const struct restore_source *s, str name,
                  struct backup_blobs *blobs, struct restore_counts *counts)
{
    const struct json *j = s->manifest;
    struct item it = {.name = name,
                      .overwrites = backup_flags(t->call)->replace,
                      .may_be_refused = !t->call->accept_risk && may_refuse_value(t, s),
                      .now_us = env_real_wall_us(),
                      .blobs = blobs};
    u32 files = json_get(j, s->root, "groups");
    bool ok = restore_target_open(t, &it.client);

    blobs->place = it.client.place;
    for (u32 f = 0; ok && (f = json_each(j, files, f));)
        if (json_get_u64(j, f, "keyspace") == json_get_u64(j, s->k, "id"))
            ok = collect_rows(&it, json_get_str(j, f, "file"));
    ok = ok && write_item(&it);
    if (!ok)
        call_fail(t->call, "FAILED", "cannot restore '%.*s' of %.*s: %s%s", STR_ARG(name),
                  STR_ARG(t->name), it.client.sink.problem,
                  it.is_touched
                      ? "; the key is now absent or incomplete: restore again with --replace"
                      : "");
    if (ok && it.has_pending_delete)
        ok = !call_fail(t->call, "UNKNOWN",
                        "'%.*s' is restored, but an unanswered attempt to delete the old value may "
                        "still take effect: check the key when all nodes answer",
                        STR_ARG(name));
    counts->keys = it.keys;
    restore_client_close(&it.client);
    buf_done(&it.rows);
    return ok;
}
