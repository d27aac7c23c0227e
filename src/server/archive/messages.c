/* See messages.h. */
#include "server/archive/messages.h"

#include "base/bytes.h"
#include "base/hash.h"
#include "base/search.h"
#include "wire/json/json.h"

static_assert(sizeof(struct archive_replica) == 144, "the size is part of the protocol");

static void code_report(struct codec c, struct archive_report *r)
{
    CODEC_FIXED(c, r->node);
    CODEC_FIXED(c, r->timeline);
    CODEC_FIXED(c, r->value_bytes_max);
    CODEC_FIXED(c, r->held_us);
    CODEC_FIXED(c, r->held_epoch);
    CODEC_FIXED(c, r->epoch);
    CODEC_FIXED(c, r->held);
    CODEC_FIXED(c, r->cursor);
}

void archive_report_append(struct archive_report report, struct buf *out)
{
    code_report((struct codec){.out = out}, &report);
    buf_append_str(out, report.replicas);
}

bool archive_report_decode(str bytes, struct archive_report *out)
{
    struct reader in = reader_of(bytes);

    *out = (struct archive_report){0};
    code_report((struct codec){.in = &in}, out);
    out->replicas = reader_str(&in, reader_left(&in));
    return !in.bad && out->replicas.len % sizeof(struct archive_replica) == 0;
}

bool archive_report_find(const struct archive_report *r, u64 part, struct archive_replica *out)
{
    u32 count = (u32)(r->replicas.len / sizeof *out), at;

    LOWER_BOUND(at, count, get_u64(r->replicas.at + at * sizeof *out) < part);
    if (at == count) return false;
    mem_copy(out, r->replicas.at + at * sizeof *out, sizeof *out);
    return out->part == part && out->position.voter_count <= POSITION_VOTERS_MAX;
}

u64 archive_span_hash(const struct span *s)
{
    if (!s->by_key) return hash_mix(s->slot_first, s->slot_last) | 1;
    return hash_mix(hash64(s->from.at, s->from.len), hash64(s->to.at, s->to.len)) | 1;
}

void archive_mark_code(struct codec c, struct archive_mark *mark)
{
    CODEC_FIXED(c, mark->before_us);
    codec_below(c, &mark->kind, ARCHIVE_MARK_KINDS);
    codec_str(c, &mark->label);
}

const char *archive_mark_name(u8 kind)
{
    static const char *const names[ARCHIVE_MARK_KINDS] = {"drop", "flush", "purge"};

    return names[kind];
}

static void code_status(struct codec c, struct archive_status *s)
{
    CODEC_FIXED(c, s->archived);
    CODEC_FIXED(c, s->images);
    CODEC_FIXED(c, s->complete_us);
    CODEC_FIXED(c, s->gaps);
    CODEC_FIXED(c, s->failing_images);
    codec_str(c, &s->problem);
    codec_str(c, &s->intervals);
    codec_str(c, &s->marks);
}

void archive_status_append(struct archive_status status, struct buf *out)
{
    code_status((struct codec){.out = out}, &status);
}

bool archive_status_decode(str bytes, struct archive_status *out)
{
    struct reader in = reader_of(bytes);

    *out = (struct archive_status){0};
    code_status((struct codec){.in = &in}, out);
    struct reader marks = reader_of(out->marks);
    while (!marks.bad && reader_left(&marks))
        archive_mark_code((struct codec){.in = &marks}, &(struct archive_mark){0});
    return bytes.len <= ARCHIVE_STATUS_BYTES_MAX && !reader_end(&in) && !marks.bad &&
           out->intervals.len % sizeof(struct archive_interval) == 0;
}

void archive_put_intervals_json(str intervals, struct buf *out)
{
    buf_append_u8(out, '[');
    for (struct reader r = reader_of(intervals); reader_left(&r);) {
        bool first = true;
        json_begin_element(out);
        json_put_number(out, &first, "from-ms", (reader_u64(&r) + 999) / 1000);
        json_put_number(out, &first, "to-ms", (reader_u64(&r) + 999) / 1000);
        buf_append_u8(out, '}');
    }
    buf_append_u8(out, ']');
}

void archive_put_marks_json(str marks, struct buf *out)
{
    buf_append_u8(out, '[');
    for (struct reader r = reader_of(marks); reader_left(&r);) {
        struct archive_mark mark = {0};
        bool first = true;
        archive_mark_code((struct codec){.in = &r}, &mark);
        json_begin_element(out);
        json_put_number(out, &first, "before-ms", (mark.before_us + 999) / 1000);
        json_put_text(out, &first, "event", str_of(archive_mark_name(mark.kind)));
        json_put_text(out, &first, "keyspace", mark.label);
        buf_append_u8(out, '}');
    }
    buf_append_u8(out, ']');
}
