#include "wire/kafka/compression.h"

#include "wire/kafka/numbers.h"

#define ZLIB_CONST
#include <lz4frame.h>
#include <snappy-c.h>
#include <zlib.h>
#include <zstd.h>

#define GZIP_WINDOW_BITS  (15 + 16) /* zlib's largest window, with gzip's header and trailer */
#define GZIP_MEMORY_LEVEL 8         /* zlib's default */

/* The Java client's framing of Snappy: this magic, two versions, then blocks after their size. */
#define XERIAL_MAGIC       STR("\x82SNAPPY\0")
#define XERIAL_BLOCK_BYTES (32 * KIB)

/* The Java client reads an LZ4 frame only if it has independent blocks and no dictionary. */
#define LZ4_FLAGS_AT           4
#define LZ4_INDEPENDENT_BLOCKS 0x20
#define LZ4_DICTIONARY         0x01

#define LZ4_FAST_LEVEL 9 /* Kafka's default level stands for the fast compressor */

/* ---- decompression by streams: gzip, LZ4 and zstd ---- */

/* One call of a library. It lowers `input` and `room` by what it has used. */
struct step {
    str input;
    u8 *output;
    size_t room;
    bool at_frame_end;
};

static bool step_gzip(void *state, struct step *s)
{
    z_stream *z = state;

    z->next_in = s->input.at;
    z->avail_in = (uInt)s->input.len;
    z->next_out = s->output;
    z->avail_out = (uInt)s->room;
    int result = inflate(z, Z_NO_FLUSH);
    s->input = str_from(z->next_in, z->avail_in);
    s->room = z->avail_out;
    s->at_frame_end = result == Z_STREAM_END;
    return result == Z_OK || result == Z_STREAM_END;
}

static bool step_lz4(void *state, struct step *s)
{
    size_t written = s->room, read = s->input.len;
    size_t result = LZ4F_decompress(state, s->output, &written, s->input.at, &read, NULL);

    if (LZ4F_isError(result)) return false;
    s->input = str_from(s->input.at + read, s->input.len - read);
    s->room -= written;
    s->at_frame_end = result == 0;
    return true;
}

static bool step_zstd(void *state, struct step *s)
{
    ZSTD_inBuffer in = {s->input.at, s->input.len, 0};
    ZSTD_outBuffer out = {s->output, s->room, 0};
    size_t result = ZSTD_decompressStream(state, &out, &in);

    if (ZSTD_isError(result)) return false;
    s->input = str_from(s->input.at + in.pos, s->input.len - in.pos);
    s->room -= out.pos;
    s->at_frame_end = result == 0;
    return true;
}

/* Accepts exactly one frame: some consumers would not read a second. */
static err run_stream(bool (*step)(void *, struct step *), void *state, str input, size_t bytes_max,
                      struct buf *out)
{
    struct step s = {.input = input};

    while (!s.at_frame_end) {
        size_t room = size_max(4 * input.len, size_max(out->len, 4 * KIB));
        size_t unread = s.input.len;

        s.room = room = size_min(room, bytes_max + 1 - out->len);
        s.output = buf_reserve(out, room);
        if (!step(state, &s)) return ERR_MALFORMED;
        buf_extend(out, room - s.room);
        if (out->len > bytes_max) return ERR_TOO_BIG;
        if (!s.at_frame_end && s.room == room && s.input.len == unread) return ERR_MALFORMED;
    }
    return s.input.len ? ERR_MALFORMED : OK;
}

static err decompress_gzip(str input, size_t bytes_max, struct buf *out)
{
    z_stream z = {0};
    int result = inflateInit2(&z, GZIP_WINDOW_BITS);

    assert(result == Z_OK);
    err e = run_stream(step_gzip, &z, input, bytes_max, out);
    inflateEnd(&z);
    return e;
}

static err decompress_lz4(str input, size_t bytes_max, struct buf *out)
{
    LZ4F_dctx *context;

    if (input.len <= LZ4_FLAGS_AT || !(input.at[LZ4_FLAGS_AT] & LZ4_INDEPENDENT_BLOCKS) ||
        input.at[LZ4_FLAGS_AT] & LZ4_DICTIONARY)
        return ERR_MALFORMED;
    size_t result = LZ4F_createDecompressionContext(&context, LZ4F_VERSION);
    assert(!LZ4F_isError(result));
    err e = run_stream(step_lz4, context, input, bytes_max, out);
    LZ4F_freeDecompressionContext(context);
    return e;
}

/* The library refuses a window above 128 MiB, and touches only as much of it as it fills. */
static err decompress_zstd(str input, size_t bytes_max, struct buf *out)
{
    ZSTD_DCtx *context = ZSTD_createDCtx();

    assert(context);
    err e = run_stream(step_zstd, context, input, bytes_max, out);
    ZSTD_freeDCtx(context);
    return e;
}

/* ---- decompression by blocks: Snappy ---- */

static err decompress_snappy_block(str block, size_t bytes_max, struct buf *out)
{
    const char *from = (const char *)block.at;
    size_t bytes;

    if (snappy_uncompressed_length(from, block.len, &bytes) != SNAPPY_OK) return ERR_MALFORMED;
    if (bytes / 64 > block.len) return ERR_MALFORMED; /* no element gives more than 64 bytes */
    if (bytes > bytes_max - out->len) return ERR_TOO_BIG;
    if (snappy_uncompress(from, block.len, (char *)buf_reserve(out, bytes), &bytes) != SNAPPY_OK)
        return ERR_MALFORMED;
    buf_extend(out, bytes);
    return OK;
}

static err decompress_snappy(str input, size_t bytes_max, struct buf *out)
{
    struct reader in = reader_of(input);

    if (!str_begins(input, XERIAL_MAGIC)) return decompress_snappy_block(input, bytes_max, out);
    reader_take(&in, XERIAL_MAGIC.len + 2 * sizeof(i32));
    while (!in.bad && reader_left(&in)) {
        err e = decompress_snappy_block(reader_str(&in, (u32)kafka_read_i32(&in)), bytes_max, out);
        if (e) return e;
    }
    return reader_end(&in);
}

err kafka_decompress(enum kafka_compression format, str input, size_t bytes_max, struct buf *out)
{
    assert(out->len == 0);
    assert(bytes_max <= INT32_MAX);
    if (!input.len) return ERR_MALFORMED;
    switch (format) {
    case KAFKA_COMPRESSION_GZIP: return decompress_gzip(input, bytes_max, out);
    case KAFKA_COMPRESSION_SNAPPY: return decompress_snappy(input, bytes_max, out);
    case KAFKA_COMPRESSION_LZ4: return decompress_lz4(input, bytes_max, out);
    case KAFKA_COMPRESSION_ZSTD: return decompress_zstd(input, bytes_max, out);
    default: return ERR_MALFORMED;
    }
}

/* ---- compression: with room for the worst case, only a lack of memory makes it fail ---- */

static void compress_gzip(int level, str input, struct buf *out)
{
    z_stream z = {.next_in = input.at, .avail_in = (uInt)input.len};
    int result = deflateInit2(&z, level ? level : Z_DEFAULT_COMPRESSION, Z_DEFLATED,
                              GZIP_WINDOW_BITS, GZIP_MEMORY_LEVEL, Z_DEFAULT_STRATEGY);

    assert(result == Z_OK);
    z.avail_out = (uInt)deflateBound(&z, input.len);
    z.next_out = buf_reserve(out, z.avail_out);
    result = deflate(&z, Z_FINISH);
    assert(result == Z_STREAM_END);
    buf_extend(out, z.total_out);
    deflateEnd(&z);
}

static void compress_snappy(str input, struct buf *out)
{
    buf_append_str(out, XERIAL_MAGIC);
    kafka_write_i32(out, 1); /* the version, and the oldest that can read it */
    kafka_write_i32(out, 1);
    for (size_t at = 0; at < input.len; at += XERIAL_BLOCK_BYTES) {
        size_t block = size_min(input.len - at, XERIAL_BLOCK_BYTES);
        size_t bytes = snappy_max_compressed_length(block);
        u8 *to = buf_reserve(out, sizeof(i32) + bytes);
        snappy_status result = snappy_compress((const char *)input.at + at, block,
                                               (char *)to + sizeof(i32), &bytes);

        assert(result == SNAPPY_OK);
        put_u32be(to, (u32)bytes);
        buf_extend(out, sizeof(i32) + bytes);
    }
}

static void compress_lz4(int level, str input, struct buf *out)
{
    const LZ4F_preferences_t preferences = {.frameInfo.blockMode = LZ4F_blockIndependent,
                                            .compressionLevel = level == LZ4_FAST_LEVEL ? 0
                                                                                        : level};
    size_t room = LZ4F_compressFrameBound(input.len, &preferences);
    size_t bytes = LZ4F_compressFrame(buf_reserve(out, room), room, input.at, input.len,
                                      &preferences);

    assert(!LZ4F_isError(bytes));
    buf_extend(out, bytes);
}

static void compress_zstd(int level, str input, struct buf *out)
{
    size_t room = ZSTD_compressBound(input.len);
    size_t bytes = ZSTD_compress(buf_reserve(out, room), room, input.at, input.len, level);

    assert(!ZSTD_isError(bytes));
    buf_extend(out, bytes);
}

void kafka_compress(enum kafka_compression format, int level, str input, struct buf *out)
{
    assert(format < KAFKA_COMPRESSIONS);
    switch (format) {
    case KAFKA_COMPRESSION_GZIP: compress_gzip(level, input, out); break;
    case KAFKA_COMPRESSION_SNAPPY: compress_snappy(input, out); break;
    case KAFKA_COMPRESSION_LZ4: compress_lz4(level, input, out); break;
    case KAFKA_COMPRESSION_ZSTD: compress_zstd(level, input, out); break;
    default: buf_append_str(out, input);
    }
}
