/* See archive_file.h. */
#include "cli/backup/archive_file.h"

#include "base/bytes.h"
#include "base/codec.h"
#include "base/crc.h"
#include "cli/backup/target.h"

#include <zstd.h>

#define MAGIC         "QUORARC1"
#define RAW_BYTES_MAX (512 * MIB)

enum {
    MAGIC_BYTES = sizeof MAGIC - 1,
    NAMED_BYTES = 25, /* of a block's head: what its key depends on */
    HEAD_BYTES = NAMED_BYTES + 3 * sizeof(u32),
    ZSTD_LEVEL = 1,
};

struct block_head {
    struct archive_block block;
    u32 raw_bytes, stored_bytes, payload_crc;
};

static void code_head(struct codec c, struct block_head *h)
{
    CODEC_FIXED(c, h->block.kind);
    CODEC_FIXED(c, h->block.keyspace);
    CODEC_FIXED(c, h->block.label);
    CODEC_FIXED(c, h->block.key);
    CODEC_FIXED(c, h->raw_bytes);
    CODEC_FIXED(c, h->stored_bytes);
    CODEC_FIXED(c, h->payload_crc);
}

/* A block is valid only in its own place of its own file. */
static u32 head_crc(const u8 salt[ARCHIVE_SALT_BYTES], u64 number, const u8 *head)
{
    u32 crc = crc32c_more(crc32c(salt, ARCHIVE_SALT_BYTES), &number, sizeof number);

    return crc32c_more(crc, head, HEAD_BYTES - sizeof(u32));
}

struct block_seal {
    u8 key[CIPHER_KEY_BYTES], nonce[CIPHER_NONCE_BYTES];
};

static struct block_seal seal_of(const struct archive_key *key, const u8 salt[ARCHIVE_SALT_BYTES],
                                 u64 number, struct block_head head)
{
    struct block_seal seal = {0};
    struct buf named = {0};

    buf_append(&named, salt, ARCHIVE_SALT_BYTES);
    code_head((struct codec){.out = &named}, &head);
    cipher_derive(key->secret, "archive", buf_bytes(&named), ARCHIVE_SALT_BYTES + NAMED_BYTES,
                  seal.key);
    put_u64(seal.nonce, number);
    buf_done(&named);
    return seal;
}

/* ---- Writing ---- */

void archive_writer_begin(struct archive_writer *w)
{
    if (!w->zstd) w->zstd = ZSTD_createCCtx();
    if (!w->cipher) w->cipher = cipher_new();
    cipher_random(w->salt, sizeof w->salt);
    w->blocks = 0;
    buf_clear(&w->bytes);
    buf_append_text(&w->bytes, MAGIC);
    buf_append(&w->bytes, w->salt, sizeof w->salt);
}

void archive_writer_put(struct archive_writer *w, struct archive_block block,
                        const struct archive_key *key, str payload)
{
    struct block_head head = {block, .raw_bytes = (u32)payload.len};
    u8 *at = buf_reserve(&w->bytes, HEAD_BYTES + payload.len + CIPHER_TAG_BYTES);
    u8 *stored = at + HEAD_BYTES;
    struct buf encoded = {0};

    assert(payload.len <= RAW_BYTES_MAX);
    size_t bytes = ZSTD_compressCCtx(w->zstd, stored, payload.len, payload.at, payload.len,
                                     ZSTD_LEVEL);
    if (ZSTD_isError(bytes) || bytes == payload.len) {
        bytes = payload.len;
        mem_copy(stored, payload.at, bytes);
    }
    if (key && key_name_is_set(key->name)) {
        head.block.key = key->name;
        struct block_seal seal = seal_of(key, w->salt, w->blocks, head);
        cipher_seal(w->cipher, seal.key, seal.nonce, stored, bytes, stored + bytes);
        bytes += CIPHER_TAG_BYTES;
    }
    head.stored_bytes = (u32)bytes;
    head.payload_crc = crc32c(stored, bytes);
    code_head((struct codec){.out = &encoded}, &head);
    buf_append_u32(&encoded, head_crc(w->salt, w->blocks++, buf_bytes(&encoded)));
    mem_copy(at, buf_bytes(&encoded), HEAD_BYTES);
    buf_extend(&w->bytes, HEAD_BYTES + bytes);
    buf_done(&encoded);
}

void archive_writer_end(struct archive_writer *w)
{
    archive_writer_put(w, (struct archive_block){.kind = BLOCK_END}, NULL, STR(""));
}

void archive_writer_done(struct archive_writer *w)
{
    ZSTD_freeCCtx(w->zstd);
    cipher_free(w->cipher);
    buf_done(&w->bytes);
}

/* ---- Reading ---- */

bool archive_reader_damaged(struct archive_reader *r, const char *what)
{
    return problem_set_code(&r->problem, "CORRUPT", "%s is damaged: %s", r->path, what);
}

static bool unreadable(struct archive_reader *r)
{
    return problem_set_code(&r->problem, "FAILED", "cannot read %s: %s", r->path, target_problem());
}

static bool read_exactly(struct archive_reader *r, void *to, size_t bytes)
{
    if (target_read(r->file, to, bytes) == bytes) return true;
    return target_has_failed(r->file) ? unreadable(r)
                                      : archive_reader_damaged(r, "it is cut short");
}

bool archive_reader_open(struct archive_reader *r, const char *path, struct target_file *file)
{
    char magic[MAGIC_BYTES];

    *r = (struct archive_reader){.file = file};
    (void)snprintf(r->path, sizeof r->path, "%s", path);
    if (!file) return unreadable(r);
    if (!read_exactly(r, magic, sizeof magic) || !read_exactly(r, r->salt, sizeof r->salt))
        return false;
    return mem_equal(magic, MAGIC, sizeof magic) ||
           archive_reader_damaged(r, "it has an unknown format");
}

bool archive_reader_next(struct archive_reader *r, struct archive_block *out)
{
    struct block_head head = {0};
    u8 bytes[HEAD_BYTES];

    if (problem_is_set(&r->problem) || !read_exactly(r, bytes, sizeof bytes)) return false;
    struct reader in = reader_of(str_from(bytes, sizeof bytes));
    code_head((struct codec){.in = &in}, &head);
    if (reader_u32(&in) != head_crc(r->salt, r->blocks++, bytes) ||
        head.raw_bytes > RAW_BYTES_MAX || head.stored_bytes > head.raw_bytes + CIPHER_TAG_BYTES)
        return archive_reader_damaged(r, "a block's head has a wrong checksum");
    buf_clear(&r->stored);
    u8 *stored = buf_reserve(&r->stored, head.stored_bytes + 1);
    if (!read_exactly(r, stored, head.stored_bytes)) return false;
    if (crc32c(stored, head.stored_bytes) != head.payload_crc)
        return archive_reader_damaged(r, "a block has a wrong checksum");
    buf_extend(&r->stored, head.stored_bytes);
    r->raw_bytes = head.raw_bytes;
    *out = head.block;
    return head.block.kind != BLOCK_END;
}

static bool unseal(struct archive_reader *r, const struct archive_block *block,
                   const struct backup_keys *keys)
{
    struct archive_key key;

    if (!backup_keys_find_archive_key(keys, block->key, &key))
        return problem_set_code(&r->problem, "WRONGKEY",
                                "a key of %s is missing: give the --master-key-file FILE and the "
                                "current --keys FILE of the agent",
                                r->path);
    if (r->stored.len < CIPHER_TAG_BYTES) return archive_reader_damaged(r, "a block has no tag");
    if (!r->cipher) r->cipher = cipher_new();
    struct block_seal seal = seal_of(&key, r->salt, r->blocks - 1,
                                     (struct block_head){*block, .raw_bytes = r->raw_bytes});
    size_t bytes = r->stored.len - CIPHER_TAG_BYTES;
    u8 *at = buf_bytes(&r->stored);
    if (!cipher_unseal(r->cipher, seal.key, seal.nonce, at, bytes, at + bytes))
        return archive_reader_damaged(r, "a block fails its authentication");
    buf_truncate(&r->stored, bytes);
    return true;
}

bool archive_reader_payload(struct archive_reader *r, const struct archive_block *block,
                            const struct backup_keys *keys, str *out)
{
    if (key_name_is_set(block->key) && !unseal(r, block, keys)) return false;
    *out = buf_str(&r->stored);
    if (r->stored.len == r->raw_bytes) return true;
    if (!r->zstd) r->zstd = ZSTD_createDCtx();
    buf_clear(&r->raw);
    u8 *raw = buf_reserve(&r->raw, r->raw_bytes + 1);
    if (ZSTD_decompressDCtx(r->zstd, raw, r->raw_bytes, out->at, out->len) != r->raw_bytes)
        return archive_reader_damaged(r, "a block cannot be decompressed");
    *out = str_from(raw, r->raw_bytes);
    return true;
}

bool archive_reader_close(struct archive_reader *r, struct problem *problem)
{
    target_close(r->file);
    ZSTD_freeDCtx(r->zstd);
    cipher_free(r->cipher);
    buf_done(&r->stored);
    buf_done(&r->raw);
    if (!problem_is_set(&r->problem)) return true;
    return problem_set_code(problem, r->problem.code, "%s", r->problem.text);
}
