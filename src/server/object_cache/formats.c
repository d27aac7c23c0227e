#include "server/object_cache/formats.h"

#include "base/codec.h"
#include "base/hex.h"

/* The tags of a user's object are a query string, which never has this byte. */
enum { FORMAT = 1 };

void cache_source_append_text(const struct cache_source *source, struct buf *out)
{
    hex_append(out, source->cluster.bytes, sizeof source->cluster.bytes);
    buf_printf(out, "-%u", source->bucket);
}

static void format_field(struct codec c)
{
    u8 format = FORMAT;

    CODEC_FIXED(c, format);
    codec_require(c, format == FORMAT);
}

/* ---- Entries ---- */

void cache_tags_encode(enum cache_kind kind, u64 generation, u8 out[CACHE_TAGS_BYTES])
{
    out[0] = FORMAT;
    out[1] = (u8)kind;
    put_u64(out + 2, generation);
}

bool cache_entry_decode(str record, struct cache_entry *out)
{
    *out = (struct cache_entry){0};
    if (!object_record_decode(record, &out->local)) return false;
    struct reader r = reader_of(out->local.tags);
    struct codec c = {.in = &r};
    format_field(c);
    codec_below(c, &out->kind, CACHE_KINDS);
    CODEC_FIXED(c, out->generation);
    return !reader_end(&r);
}

/* ---- The feed ---- */

static void position_fields(struct codec c, struct cache_position *p)
{
    codec_str(c, &p->from);
    CODEC_FIXED(c, p->position);
}

void cache_position_append(struct cache_position position, struct buf *out)
{
    position_fields((struct codec){.out = out}, &position);
}

bool cache_position_next(struct reader *r, struct cache_position *out)
{
    if (!reader_left(r)) return false;
    *out = (struct cache_position){0};
    position_fields((struct codec){.in = r}, out);
    return !r->bad;
}

bool cache_name_next(struct reader *r, str *out)
{
    if (!reader_left(r)) return false;
    *out = reader_str(r, reader_u16(r));
    r->bad |= !bucket_is_object_name(*out);
    return !r->bad;
}

static void changes_fields(struct codec c, struct cache_changes *changes)
{
    format_field(c);
    CODEC_FIXED(c, changes->source.cluster.bytes);
    CODEC_FIXED(c, changes->source.bucket);
    codec_bool(c, &changes->is_lost);
    codec_str(c, &changes->cursor);
    codec_str(c, &changes->names);
    codec_require(c, changes->source.bucket && changes->cursor.len <= CACHE_CURSOR_BYTES_MAX);
}

u64 cache_position_at(struct reader *cursor, str name)
{
    struct cache_position p;
    u64 position = UINT64_MAX; /* which no partition has */

    for (struct reader before = *cursor, r = before;
         cache_position_next(&r, &p) && str_compare(p.from, name) <= 0; before = r) {
        position = p.position;
        *cursor = before;
    }
    return position;
}

void cache_changes_append(const struct cache_changes *changes, struct buf *out)
{
    struct cache_changes copy = *changes;

    changes_fields((struct codec){.out = out}, &copy);
}

bool cache_changes_decode(str bytes, struct cache_changes *out)
{
    struct reader r = reader_of(bytes);

    *out = (struct cache_changes){0};
    changes_fields((struct codec){.in = &r}, out);
    struct reader names = reader_of(out->names);
    for (str name; cache_name_next(&names, &name);) continue;
    return !reader_end(&r) && !reader_end(&names);
}

static void progress_fields(struct codec c, struct cache_progress *p)
{
    format_field(c);
    CODEC_FIXED(c, p->token);
    CODEC_FIXED(c, p->generation);
    CODEC_FIXED(c, p->changes);
    CODEC_FIXED(c, p->resets);
    codec_str(c, &p->cursor);
}

void cache_progress_append(const struct cache_progress *progress, struct buf *out)
{
    struct cache_progress copy = *progress;

    progress_fields((struct codec){.out = out}, &copy);
}

bool cache_progress_decode(str bytes, struct cache_progress *out)
{
    struct reader r = reader_of(bytes);

    *out = (struct cache_progress){0};
    progress_fields((struct codec){.in = &r}, out);
    return !reader_end(&r);
}
