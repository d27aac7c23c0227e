#include "cli/backup/blobs.h"

#include "base/escape.h"
#include "base/hex.h"
#include "cli/backup/target.h"
#include "cli/client/backoff.h"
#include "model/bucket/backup.h"
#include "runtime/env/env_real.h"
#include "server/node/backup_restore.h"

#include <sodium.h>
#include <stdarg.h>

enum { ANSWER_MS = 60000, HOLD_MS = 10000, PAUSE_MS = 200, TAG_BYTES = crypto_onetimeauth_BYTES };
#define RETRY_TIME (30 * NANOS_SEC)
/* Each becomes a chunk. The rest of a request must fit, too. */
#define PIECE_BYTES (RESTORE_BATCH_BYTES - 64 * KIB)

struct blob {
    str bucket, name;
    struct object_id id;
    struct blob_record record;
    char path[BACKUP_PATH_MAX];
    bool is_lost, stays_pending;
    bool is_shorter; /* in the cluster than in the record */
    u8 verified[TAG_BYTES];
    crypto_onetimeauth_state tag;
};

static bool fail(struct backup_blobs *b, const char *format, ...) PRINTF_LIKE(2, 3);
static bool fail(struct backup_blobs *b, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(b->problem, sizeof b->problem, format, args);
    va_end(args);
    return false;
}

bool backup_is_bucket(const struct json *keyspaces, u32 k)
{
    return str_equal(json_get_str(keyspaces, k, "model"), STR("bucket"));
}

/* ---- Requests ---- */

/* A backup tries all nodes in turn. The caller frees `a` in any case. */
static bool ask(struct backup_blobs *b, str bucket, const char *action, str body,
                struct http_answer *a)
{
    struct backoff retry = {.pause_ms = PAUSE_MS, .deadline = env_real_mono() + RETRY_TIME};
    struct json j = {0};
    char path[128];

    (void)snprintf(path, sizeof path, "/v1/buckets/%.*s/%s", STR_ARG(bucket), action);
    b->is_unreadable = false;
    for (u32 tries = 0;; tries++) {
        struct http_request q = {.place = b->place,
                                 .method = "POST",
                                 .path = path,
                                 .body = body,
                                 .timeout_ms = strcmp(action, "hold") ? ANSWER_MS : HOLD_MS};
        http_ask(&q, a);
        if (a->whole && a->status == 200) return true;
        b->is_unreadable |= a->whole && (a->status == 409 || a->status == 504);
        bool is_transient = a->whole ? a->status == 503 || a->status == 504 : !a->refused;
        if (!is_transient || progress_is_stopped()) break;
        if (b->cut && b->has_waited ? tries >= b->cut->node_count : !backoff_wait(&retry)) {
            b->has_waited = b->cut && b->cut->skips_damaged;
            break;
        }
        if (b->cut && b->cut->node_count)
            b->place = b->cut->nodes[tries % b->cut->node_count].place;
        http_answer_done(a);
    }
    b->wants_new_cut = a->status == 404;
    bool has_reason = a->whole && json_parse(&j, buf_str(&a->body)) == OK;
    fail(b, "bucket %.*s: %.*s", STR_ARG(bucket),
         STR_ARG(has_reason ? json_get_str(&j, 0, "reason") : str_of(a->problem)));
    json_done(&j);
    return false;
}

static bool ask_about(struct backup_blobs *b, const struct blob *blob, const char *action,
                      struct bucket_request request, struct http_answer *a)
{
    struct buf body = {0};

    request.name = blob->name;
    request.id = blob->id;
    bucket_request_append(&request, &body);
    bool ok = b->read ? b->read(b->context, buf_str(&body), a) ||
                            fail(b, "bucket %.*s: %s", STR_ARG(blob->bucket), a->problem)
                      : ask(b, blob->bucket, action, buf_str(&body), a);
    buf_done(&body);
    return ok;
}

/* ---- Holds ---- */

/* A bucket that was dropped needs none. */
static bool hold_all(struct backup_blobs *b)
{
    u32 all = json_get(&b->held, 0, "keyspaces");
    nanos began = env_real_mono();
    struct http_answer a;
    char body[32];
    bool ok = true;

    (void)snprintf(body, sizeof body, "id=%lu", b->hold);
    b->renew_at = NANOS_NEVER;
    for (u32 k = json_each(&b->held, all, 0); k; k = json_each(&b->held, all, k)) {
        struct json j = {0};
        if (!backup_uses(&b->held, k, STORED_BACKUP_BLOBS) ||
            backup_is_left_out(b->cut, &b->held, k))
            continue;
        bool is_held = ask(b, json_get_str(&b->held, k, "name"), "hold", str_of(body), &a) &&
                       json_parse(&j, buf_str(&a.body)) == OK;
        u64 lasts_ms = is_held ? json_get_u64(&j, 0, "lasts-ms") : HOLD_MS;
        b->renew_at = u64_min(b->renew_at, began + lasts_ms * NANOS_MS / 3);
        /* The readable partitions of a bucket may still be copied, as after a lapsed hold. */
        if (!is_held && a.status != 404 && !(b->is_unreadable && b->cut->skips_damaged)) ok = false;
        if (!is_held && b->is_unreadable)
            (void)snprintf(b->cut->advice, sizeof b->cut->advice,
                           "; to back up the rest, pass --skip-damaged, or --exclude %.*s",
                           STR_ARG(json_get_str(&b->held, k, "name")));
        json_done(&j);
        http_answer_done(&a);
    }
    b->wants_new_cut = false;
    return ok;
}

/* Without an answer nothing is held. The cut then fails too, or is not covered. */
bool backup_blobs_hold(struct backup_blobs *b)
{
    b->hold = b->hold ? b->hold : (env_real_random() >> 2) + 1;
    b->renew_at = NANOS_NEVER;
    b->count = b->bytes = b->shared_bytes = 0;
    if (!backup_cut_ask(b->cut, "/v1/keyspaces", &b->held)) return true;
    b->place = b->cut->place;
    return hold_all(b);
}

static bool is_held(const struct json *held, u64 id)
{
    u32 all = held->count ? json_get(held, 0, "keyspaces") : 0;

    for (u32 k = all ? json_each(held, all, 0) : 0; k; k = json_each(held, all, k))
        if (json_get_u64(held, k, "id") == id) return true;
    return false;
}

bool backup_blobs_hold_covers_cut(struct backup_blobs *b)
{
    const struct json *j = &b->cut->keyspaces;
    u32 all = json_get(j, 0, "keyspaces");

    for (u32 k = json_each(j, all, 0); k; k = json_each(j, all, k))
        if (backup_uses(j, k, STORED_BACKUP_BLOBS) && !is_held(&b->held, json_get_u64(j, k, "id")))
            return fail(b, "bucket %.*s is new", STR_ARG(json_get_str(j, k, "name")));
    return true;
}

/* If a hold lapses, a blob may be missing later, and that fails the backup. */
void backup_blobs_renew(void *blobs)
{
    struct backup_blobs *b = blobs;

    if (env_real_mono() >= b->renew_at) (void)hold_all(b);
}

/* ---- Files ---- */

static void name_file(const char *dir, const struct object_id *id, char out[BACKUP_PATH_MAX])
{
    char hex[2 * sizeof *id + 1] = "";

    hex_write(id, sizeof *id, hex);
    (void)snprintf(out, BACKUP_PATH_MAX, "%s/blob-%s", dir, hex);
}

/* A blob never changes, so this key authenticates only one message, as Poly1305 requires. */
static void begin_tag(struct blob *blob)
{
    u8 key[CIPHER_KEY_BYTES];

    cipher_derive(blob->record.key, "backup of a blob", &blob->id, sizeof blob->id, key);
    crypto_onetimeauth_init(&blob->tag, key);
}

/* False: the row is no chunked blob. */
static bool begin_blob(const struct backup_blobs *b, const struct backup_row *row,
                       struct blob *blob)
{
    if (!bucket_backup_chunked_blob(row, &blob->record)) return false;
    blob->name = bucket_key_name(row->key, &blob->id);
    blob->is_lost = false;
    name_file(b->dir, &blob->id, blob->path);
    begin_tag(blob);
    return true;
}

static bool each_blob(struct backup_blobs *b, str bucket, str file,
                      bool (*handle)(struct backup_blobs *b, struct blob *blob))
{
    struct blob blob = {.bucket = bucket};
    struct backup_reader r;
    struct backup_row row;
    bool ok = backup_reader_open(&r, b->dir, file, b->keys) && sodium_init() >= 0;

    while (ok && backup_reader_next(&r, &row)) {
        if (!begin_blob(b, &row, &blob)) continue;
        ok = handle(b, &blob);
        b->count++;
        if (!blob.is_lost) b->bytes += blob.record.size;
    }
    if (r.problem[0]) ok = fail(b, "%s", r.problem);
    backup_reader_close(&r);
    return ok;
}

static bool write_piece(struct backup_blobs *b, const struct blob *blob, struct target_file *f,
                        str piece)
{
    return target_write(f, piece) || fail(b, "cannot write %s: %s", blob->path, target_problem());
}

static void name_object(struct backup_blobs *b, const struct blob *blob)
{
    struct buf text = {0};

    buf_printf(&text, "%s (object ", b->problem);
    escape_word(&text, blob->name);
    fail(b, "%.*s; see quorate bucket check)%s", STR_ARG(buf_str(&text)),
         b->is_unreadable ? "; to back up the rest, pass --skip-damaged" : "");
    buf_done(&text);
}

static bool download(struct backup_blobs *b, struct blob *blob, struct target_file *f)
{
    bool ok = true;

    for (u64 offset = 0; ok && offset < blob->record.size;) {
        struct http_answer a;
        ok = ask_about(b, blob, "read", (struct bucket_request){.number = offset}, &a);
        if (!ok) name_object(b, blob);
        blob->is_lost = !ok && b->is_unreadable && b->cut->skips_damaged && !b->wants_new_cut &&
                        !progress_is_stopped();
        str piece = buf_str(&a.body);
        blob->is_shorter = ok && !piece.len;
        if (ok && (!piece.len || piece.len > blob->record.size - offset))
            ok = fail(b, "the blob for %s has another size than in its row", blob->path);
        ok = ok && write_piece(b, blob, f, piece) &&
             (!b->progress || progress_add(b->progress, piece.len) || fail(b, "stopped"));
        if (ok) crypto_onetimeauth_update(&blob->tag, piece.at, piece.len);
        offset += piece.len;
        http_answer_done(&a);
    }
    return ok;
}

static bool read_back(struct backup_blobs *b, struct blob *blob);

/* A link to a damaged file would spoil every later backup. */
static bool share(struct backup_blobs *b, const struct blob *blob)
{
    struct blob earlier = *blob;

    earlier.bucket = STR("");
    name_file(b->base, &blob->id, earlier.path);
    if (!target_share(earlier.path, blob->path, blob->record.size + TAG_BYTES)) return false;
    if (read_back(b, &earlier)) return true;
    (void)fprintf(stderr, "%s\n", b->problem);
    b->problem[0] = 0;
    target_remove(blob->path);
    return false;
}

static bool take_from_sources(struct backup_blobs *b, struct blob *blob)
{
    char path[BACKUP_PATH_MAX];
    bool exists = false;

    for (str rest = b->sources; rest.len && !exists;) {
        name_file((const char *)str_cut(&rest, 0).at, &blob->id, path);
        if (!target_exists(path, &exists) || (exists && !target_fetch(path, blob->path)))
            return fail(b, "cannot read %s: %s", path, target_problem());
    }
    blob->is_lost = !exists;
    if (blob->is_lost) buf_append(&b->lost, &blob->id, sizeof blob->id);
    if (!exists) return true;
    struct blob archived = *blob; /* so that the name of a damaged file is the archive's */
    archived.bucket = STR("");
    return read_back(b, &archived) || fail(b, "%s is damaged", path);
}

static bool take(struct backup_blobs *b, struct blob *blob)
{
    u8 tag[TAG_BYTES];

    if (b->sources.len) return take_from_sources(b, blob);
    if (b->base && share(b, blob)) {
        b->shared_bytes += blob->record.size;
        return true;
    }
    struct target_file *f = (b->read ? target_create_whole : target_create)(blob->path);
    if (!f) return fail(b, "cannot create %s: %s", blob->path, target_problem());
    bool ok = download(b, blob, f);
    crypto_onetimeauth_final(&blob->tag, tag);
    ok = ok && write_piece(b, blob, f, str_from(tag, sizeof tag)) &&
         (target_commit(f) || fail(b, "cannot write %s: %s", blob->path, target_problem()));
    target_close(f);
    if (blob->is_lost) buf_append(&b->lost, &blob->id, sizeof blob->id);
    return ok || blob->is_lost;
}

bool backup_blobs_take(struct backup_blobs *b, str bucket, str file)
{
    return each_blob(b, bucket, file, take);
}

/* A write that its condition has refused leaves the blob with the chunks that it had before. */
bool backup_blob_take(struct backup_blobs *b, str bucket, const struct backup_row *row)
{
    struct blob blob = {.bucket = bucket};
    bool exists;

    if (sodium_init() < 0 || !begin_blob(b, row, &blob))
        return fail(b, "a blob's record is damaged");
    if (!target_exists(blob.path, &exists))
        return fail(b, "cannot read %s: %s", blob.path, target_problem());
    b->bytes += blob.record.size;
    return exists || take(b, &blob) || blob.is_shorter;
}

static bool has_right_tag(struct blob *blob, struct target_file *f)
{
    u8 stored[TAG_BYTES + 1];

    crypto_onetimeauth_final(&blob->tag, blob->verified);
    return target_read(f, stored, sizeof stored) == TAG_BYTES &&
           mem_equal(stored, blob->verified, TAG_BYTES);
}

static bool upload(struct backup_blobs *b, const struct blob *blob, u64 offset, str piece)
{
    struct buf record = {0};
    struct http_answer a;

    blob_record_append(&blob->record, &record);
    bool ok = ask_about(b, blob, "restore",
                        (struct bucket_request){.op = blob->stays_pending ? BUCKET_EXTEND_BLOB : 0,
                                                .number = offset,
                                                .blob = buf_str(&record),
                                                .list = piece},
                        &a);
    http_answer_done(&a);
    buf_done(&record);
    return ok;
}

/* With a bucket the pieces are sent there, and the last one only if the tag is right. */
static bool read_back(struct backup_blobs *b, struct blob *blob)
{
    struct target_file *f = target_open(blob->path);
    u64 size = blob->record.size;
    u8 *piece = mem_alloc(u64_min(size, PIECE_BYTES) + 1);
    bool ok = f || fail(b, "cannot read %s: %s", blob->path, target_problem());

    for (u64 offset = 0; ok && offset < size; offset += PIECE_BYTES) {
        size_t bytes = u64_min(size - offset, PIECE_BYTES);
        ok = target_read(f, piece, bytes) == bytes;
        if (ok) crypto_onetimeauth_update(&blob->tag, piece, bytes);
        if (!ok || (offset + bytes == size && !has_right_tag(blob, f)))
            ok = target_has_failed(f) ? fail(b, "cannot read %s: %s", blob->path, target_problem())
                                      : fail(b, "%s is damaged", blob->path);
        ok = ok && (!blob->bucket.len || upload(b, blob, offset, str_from(piece, bytes))) &&
             (!b->progress || progress_add(b->progress, bytes) || fail(b, "stopped"));
    }
    mem_free(piece);
    target_close(f);
    return ok;
}

bool backup_blob_read_tag(struct backup_blobs *b, const struct backup_row *row,
                          u8 out[BACKUP_BLOB_TAG_BYTES])
{
    struct blob blob = {0};
    bool ok = begin_blob(b, row, &blob) && read_back(b, &blob);

    mem_copy(out, blob.verified, BACKUP_BLOB_TAG_BYTES);
    return ok;
}

bool backup_blobs_verify(struct backup_blobs *b, str file)
{
    return each_blob(b, STR(""), file, read_back);
}

bool backup_blobs_restore(struct backup_blobs *b, str bucket, str file)
{
    return each_blob(b, bucket, file, read_back);
}

bool backup_blob_restore_as(struct backup_blobs *b, str bucket, const struct backup_row *row,
                            const struct object_id *id)
{
    struct blob blob = {.bucket = bucket, .stays_pending = true};

    if (!bucket_backup_chunked_blob(row, &blob.record) || sodium_init() < 0)
        return fail(b, "a blob's record is damaged");
    blob.name = bucket_key_name(row->key, &blob.id);
    name_file(b->dir, &blob.id, blob.path);
    begin_tag(&blob);
    blob.id = *id;
    return read_back(b, &blob);
}
