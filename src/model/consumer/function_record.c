/* The argument of a consumer's function: a MessagePack map. Stored functions read it, so its members
 * never change their meaning. docs/reference/consumers.md lists them. */
#include "model/consumer/batch_internal.h"

enum { FIXED_STRING = 0xa0, FIXED_STRING_MAX = 31, INT_64 = 0xd3, STRING_32 = 0xdb, MAP_32 = 0xdf };

struct map {
    struct buf *out;
    size_t count_at;
    u32 count;
};

static void put_string(struct buf *out, str text)
{
    if (text.len <= FIXED_STRING_MAX) {
        buf_append_u8(out, (u8)(FIXED_STRING | text.len));
    } else {
        buf_append_u8(out, STRING_32);
        buf_append_u32(out, __builtin_bswap32((u32)text.len));
    }
    buf_append_str(out, text);
}

static struct map map_begin(struct buf *out)
{
    buf_append_u8(out, MAP_32);
    buf_append_u32(out, 0);
    return (struct map){out, out->len - sizeof(u32), 0};
}

static void map_end(const struct map *m)
{
    put_u32(buf_bytes(m->out) + m->count_at, __builtin_bswap32(m->count));
}

static void map_put_name(struct map *m, str name)
{
    put_string(m->out, name);
    m->count++;
}

static void map_put_text(struct map *m, str name, str value)
{
    if (!value.at) return;
    map_put_name(m, name);
    put_string(m->out, value);
}

static void map_put_number(struct map *m, str name, i64 value)
{
    map_put_name(m, name);
    buf_append_u8(m->out, INT_64);
    buf_append_u64(m->out, __builtin_bswap64((u64)value));
}

static void map_put_row(struct map *m, str name, const struct row *row)
{
    str field, value;

    if (!row || !row->type) return;
    if (row->type != HEAD_TYPE_HASH && !row->entry.at && !row->score.at) {
        map_put_text(m, name, row->value);
        return;
    }
    map_put_name(m, name);
    struct map fields = map_begin(m->out);
    map_put_text(&fields, STR("member"), row->value);
    map_put_text(&fields, STR("score"), row->score);
    for (str pairs = row->pairs; take_bulk_pair(&pairs, &field, &value);)
        map_put_text(&fields, field, value);
    map_end(&fields);
}

static u8 type_of_call(const struct record *r, const struct row *before, const struct row *after)
{
    if (after->type || before->type) return after->type ? after->type : before->type;
    return r->after.type ? r->after.type : r->before.type;
}

void function_put_record(const struct scope *before, const struct scope *after, struct buf *out)
{
    const struct record *r = after->record;
    u8 type = type_of_call(r, before->row, after->row);
    struct map m = map_begin(out);
    struct buf position = {0};

    record_put_position(r, &position);
    map_put_text(&m, STR("place"), buf_str(&position));
    buf_done(&position);
    map_put_number(&m, STR("ms"), r->time_ms);
    map_put_text(&m, STR("event"), r->event);
    map_put_text(&m, STR("key"), r->key);
    if (type) map_put_text(&m, STR("type"), str_of(image_type_name(type)));
    if (before->row->type && before->row->type != type)
        map_put_text(&m, STR("before_type"), str_of(image_type_name(before->row->type)));
    map_put_text(&m, STR("entry"), after->row->entry);
    map_put_row(&m, STR("before"), before->row);
    map_put_row(&m, STR("after"), after->row);
    map_put_row(&m, STR("joined"), after->joined);
    map_end(&m);
}
