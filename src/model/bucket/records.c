#include "model/bucket/records.h"

#include "base/codec.h"

#define DIGEST_BYTES_MAX 64

static void checksum_fields(struct codec c, struct object_checksum *checksum)
{
    CODEC_FIXED(c, checksum->algorithm);
    if (!checksum->algorithm) return;
    codec_bool(c, &checksum->is_composite);
    codec_str(c, &checksum->digest);
    codec_require(c, checksum->digest.len <= DIGEST_BYTES_MAX);
}

static void object_fields(struct codec c, struct object_record *record)
{
    CODEC_FIXED(c, record->version);
    CODEC_FIXED(c, record->size);
    CODEC_FIXED(c, record->modified_us);
    CODEC_FIXED(c, record->part_count);
    codec_str(c, &record->etag);
    checksum_fields(c, &record->checksum);
    codec_str(c, &record->headers);
    codec_str(c, &record->tags);
}

void object_record_append(const struct object_record *record, struct buf *out)
{
    struct object_record copy = *record;

    object_fields((struct codec){.out = out}, &copy);
}

bool object_record_decode(str bytes, struct object_record *out)
{
    struct reader r = reader_of(bytes);

    *out = (struct object_record){0};
    object_fields((struct codec){.in = &r}, out);
    return !reader_end(&r);
}

static void part_fields(struct codec c, struct part_record *record)
{
    CODEC_FIXED(c, record->blob);
    CODEC_FIXED(c, record->number);
    CODEC_FIXED(c, record->size);
    CODEC_FIXED(c, record->modified_us);
    CODEC_FIXED(c, record->md5);
    checksum_fields(c, &record->checksum);
}

void part_record_append(const struct part_record *record, struct buf *out)
{
    struct part_record copy = *record;

    part_fields((struct codec){.out = out}, &copy);
}

bool part_record_next(struct reader *r, struct part_record *out)
{
    if (!reader_left(r)) return false;
    *out = (struct part_record){0};
    part_fields((struct codec){.in = r}, out);
    return !r->bad;
}

static void blob_fields(struct codec c, struct blob_record *record)
{
    codec_bool(c, &record->is_inline);
    if (record->is_inline) {
        codec_str(c, &record->data);
        record->size = record->data.len;
        return;
    }
    CODEC_FIXED(c, record->key);
    CODEC_FIXED(c, record->code);
    CODEC_FIXED(c, record->cell_bytes);
    CODEC_FIXED(c, record->first_number);
    codec_str(c, &record->chunks);
    codec_require(c, erasure_code_is_valid(record->code));
    codec_require(c, record->cell_bytes && record->cell_bytes <= BLOB_CELL_BYTES_MAX);
    codec_require(c, record->chunks.len % BLOB_CHUNK_BYTES == 0);
    codec_require(c, blob_chunk_count(record) <= BLOB_CHUNKS_MAX);
    for (u32 i = 0; c.in && i < blob_chunk_count(record); i++)
        record->size += blob_chunk_at(record, i).length;
}

void blob_record_append(const struct blob_record *record, struct buf *out)
{
    struct blob_record copy = *record;

    blob_fields((struct codec){.out = out}, &copy);
}

bool blob_record_decode(str bytes, struct blob_record *out)
{
    struct reader r = reader_of(bytes);

    *out = (struct blob_record){0};
    blob_fields((struct codec){.in = &r}, out);
    return !reader_end(&r);
}

void blob_chunk_append(struct blob_chunk chunk, struct buf *out)
{
    buf_append_u64(out, chunk.group);
    buf_append_u32(out, chunk.length);
}

u32 blob_chunk_count(const struct blob_record *blob)
{
    return (u32)(blob->chunks.len / BLOB_CHUNK_BYTES);
}

struct blob_chunk blob_chunk_at(const struct blob_record *blob, u32 index)
{
    assert(index < blob_chunk_count(blob));
    const u8 *at = blob->chunks.at + (size_t)index * BLOB_CHUNK_BYTES;
    return (struct blob_chunk){get_u64(at), get_u32(at + 8)};
}
