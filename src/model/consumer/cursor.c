/* See cursor.h. */
#include "model/consumer/cursor.h"

enum { FMT = 1, FMT_WITH_SKIPS = 2, LANE_BYTES = 16 };

void cursor_init(struct cursor *c)
{
    *c = (struct cursor){.watermark_ms = TIME_NONE, .differences = NEVER_VERIFIED};
}

void cursor_done(struct cursor *c)
{
    mem_free(c->lanes);
    cursor_init(c);
}

void cursor_copy(struct cursor *to, const struct cursor *from)
{
    mem_free(to->lanes);
    *to = *from;
    to->lanes = from->lane_count ? mem_copy_of(from->lanes, from->lane_count * sizeof *to->lanes)
                                 : NULL;
}

void cursor_add_lanes(struct cursor *c, u32 count)
{
    if (count <= c->lane_count) return;
    c->lanes = mem_resize_array(c->lanes, count, sizeof *c->lanes);
    while (c->lane_count < count)
        c->lanes[c->lane_count++] = (struct lane){OFFSET_AT_START, TIME_NONE};
}

void cursor_begin_build(struct cursor *c, enum view_build build)
{
    c->build = build;
    c->backfill++;
    skipped_clear(&c->skipped, true);
    if (build != BUILD_FIRST) return;
    skipped_clear(&c->skipped, false);
    c->next_part = 0;
}

static void put_text(struct buf *out, const char *text)
{
    buf_append_u16(out, (u16)strlen(text));
    buf_append_text(out, text);
}

static void read_text(struct reader *r, char *out, size_t size)
{
    str text = reader_str(r, reader_u16(r));

    r->bad |= text.len >= size;
    if (!r->bad) mem_copy(out, text.at, text.len);
}

static bool has_skips(const struct cursor *c)
{
    return c->next_part || c->skipped.counts[0] || c->skipped.counts[1] || c->skipped.has_garbage;
}

static void put_skips(const struct cursor *c, struct buf *out)
{
    buf_append_u32(out, c->next_part);
    buf_append_u64(out, c->skipped.counts[0]);
    buf_append_u64(out, c->skipped.counts[1]);
    buf_append_u8(out, c->skipped.live);
    buf_append_u8(out, c->skipped.has_garbage);
}

static void read_skips(struct reader *r, struct cursor *c)
{
    c->next_part = reader_u32(r);
    c->skipped.counts[0] = reader_u64(r);
    c->skipped.counts[1] = reader_u64(r);
    c->skipped.live = reader_u8(r);
    u8 has_garbage = reader_u8(r);
    c->skipped.has_garbage = has_garbage;
    r->bad |= c->skipped.live > 1 || has_garbage > 1 || !has_skips(c);
}

void cursor_encode(const struct cursor *c, struct buf *out)
{
    buf_append_u8(out, has_skips(c) ? FMT_WITH_SKIPS : FMT);
    buf_append_u32(out, c->source);
    change_place_encode(&c->place, out);
    buf_append_u64(out, (u64)c->watermark_ms);
    buf_append_u64(out, c->processed);
    buf_append_u64(out, c->dead_letters);
    buf_append_u64(out, c->late_records);
    consumer_requests_encode(&c->served, out);
    buf_append_u8(out, (u8)c->build);
    buf_append_u32(out, c->backfill);
    buf_append_u64(out, (u64)c->differences);
    buf_append_u64(out, c->stopped_epoch);
    put_text(out, c->error);
    put_text(out, c->failed_at);
    put_text(out, c->different_key);
    if (has_skips(c)) put_skips(c, out);
    for (u32 i = 0; i < c->lane_count; i++) {
        buf_append_u64(out, (u64)c->lanes[i].offset);
        buf_append_u64(out, (u64)c->lanes[i].time_max_ms);
    }
}

bool cursor_decode(str state, struct cursor *c)
{
    struct reader r = reader_of(state);
    u8 fmt = reader_u8(&r);

    cursor_done(c);
    if (fmt != FMT && fmt != FMT_WITH_SKIPS) return false;
    c->source = reader_u32(&r);
    c->place = change_place_decode(&r);
    c->watermark_ms = (i64)reader_u64(&r);
    c->processed = reader_u64(&r);
    c->dead_letters = reader_u64(&r);
    c->late_records = reader_u64(&r);
    c->served = consumer_requests_decode(&r);
    c->build = reader_u8(&r);
    c->backfill = reader_u32(&r);
    c->differences = (i64)reader_u64(&r);
    c->stopped_epoch = reader_u64(&r);
    read_text(&r, c->error, sizeof c->error);
    read_text(&r, c->failed_at, sizeof c->failed_at);
    read_text(&r, c->different_key, sizeof c->different_key);
    if (fmt == FMT_WITH_SKIPS) read_skips(&r, c);
    cursor_add_lanes(c, (u32)(reader_left(&r) / LANE_BYTES));
    for (u32 i = 0; i < c->lane_count; i++) {
        c->lanes[i].offset = (i64)reader_u64(&r);
        c->lanes[i].time_max_ms = (i64)reader_u64(&r);
    }
    return !reader_end(&r) && c->build < BUILD_KINDS;
}
