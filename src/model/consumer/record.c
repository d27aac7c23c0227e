/* See record.h. */
#include "model/consumer/record.h"

#include "replica/machine/entry.h"
#include "wire/json/bytes.h"
#include "wire/resp/resp.h"

#include <inttypes.h>

static const char *const type_names[] = {
    [HEAD_TYPE_STRING] = "string", [HEAD_TYPE_HASH] = "hash", [HEAD_TYPE_LIST] = "list",
    [HEAD_TYPE_SET] = "set",       [HEAD_TYPE_ZSET] = "zset", [HEAD_TYPE_STREAM] = "stream",
    [HEAD_TYPE_JSON] = "json"};

const char *image_type_name(u8 type) { return type_names[type]; }

/* ---- Replies ---- */

static bool take_null(str *rest)
{
    static const str null = {(const u8 *)"$-1\r\n", 5};

    if (!str_begins(*rest, null)) return false;
    *rest = str_from(rest->at + null.len, rest->len - null.len);
    return true;
}

static bool take_bulk(str *rest, str *out)
{
    str whole;
    return resp_take_bulk(rest, &whole, out);
}

static bool take_nullable(str *rest, str *out)
{
    *out = (str){0};
    return take_null(rest) || take_bulk(rest, out);
}

static bool take_integer(str *rest, i64 *out) { return resp_take_number(*rest, ':', out, rest); }

static bool take_array_of(str *rest, i64 wanted)
{
    i64 count;
    return resp_take_number(*rest, '*', &count, rest) && count == wanted;
}

static bool take_elements(str *rest, str *out)
{
    str array = str_from(rest->at, resp_value_length(*rest));
    i64 count;

    if (!array.len || !resp_take_number(array, '*', &count, out)) return false;
    *rest = str_from(rest->at + array.len, rest->len - array.len);
    return true;
}

bool take_bulk_pair(str *rest, str *name, str *value)
{
    return rest->len && take_bulk(rest, name) && take_bulk(rest, value);
}

static bool take_image(str *rest, struct record_image *out)
{
    str name;

    if (take_null(rest)) return true;
    if (!take_array_of(rest, 3) || !take_bulk(rest, &name) || !take_integer(rest, &out->expires_ms))
        return false;
    for (size_t type = 1; type < ARRAY_LEN(type_names); type++)
        if (str_is_word(name, type_names[type])) out->type = (u8)type;
    if (!out->type) return false;
    if (rest->len && rest->at[0] == ':')
        return take_integer(rest, &out->omitted) && out->omitted > 0;
    bool is_text = out->type == HEAD_TYPE_STRING || out->type == HEAD_TYPE_JSON;
    return is_text ? take_bulk(rest, &out->data) : take_elements(rest, &out->data);
}

bool record_take_change(str *rest, struct record *out)
{
    i64 backfill;
    str place;

    *out = (struct record){0};
    if (!take_array_of(rest, 6) || !take_bulk(rest, &place) ||
        !change_place_parse(place, &out->place) || !take_bulk(rest, &out->event) ||
        !take_nullable(rest, &out->key) || !take_image(rest, &out->before) ||
        !take_image(rest, &out->after) || !take_integer(rest, &backfill))
        return false;
    out->backfill = (u32)backfill;
    out->time_ms = (i64)(hlc_us(out->place.hlc) / 1000);
    return true;
}

bool record_take_message(str *rest, u32 partition, struct record *out)
{
    *out = (struct record){.event = STR("record"), .is_of_topic = true, .partition = partition};
    if (!take_array_of(rest, 5) || !take_integer(rest, &out->offset) ||
        !take_integer(rest, &out->time_ms) || !take_nullable(rest, &out->key) ||
        !take_nullable(rest, &out->after.data) || !take_elements(rest, &out->headers))
        return false;
    out->after.type = out->after.data.at ? HEAD_TYPE_STRING : 0;
    return true;
}

/* ---- Properties ---- */

bool record_is_backfill(const struct record *r) { return str_begins(r->event, STR("backfill")); }

bool records_share_transaction(const struct record *a, const struct record *b)
{
    return !a->is_of_topic && a->place.hlc == b->place.hlc && a->place.origin == b->place.origin;
}

void record_put_position(const struct record *r, struct buf *out)
{
    char text[CHANGE_PLACE_TEXT];

    if (r->is_of_topic)
        buf_printf(out, "%u@%" PRId64, r->partition, r->offset);
    else
        buf_append_str(out, change_place_print(&r->place, text));
}

/* ---- Rows ---- */

struct rows rows_of(const struct record_image *image)
{
    return (struct rows){image->omitted ? 0 : image->type, image->data};
}

bool rows_next(struct rows *rows, struct row *out)
{
    bool has_row = rows->type && (image_is_one_row(rows->type) || rows->rest.len);

    *out = (struct row){.type = rows->type};
    if (has_row && rows->type == HEAD_TYPE_SET)
        has_row = take_bulk(&rows->rest, &out->value);
    else if (has_row && rows->type == HEAD_TYPE_ZSET)
        has_row = take_bulk_pair(&rows->rest, &out->value, &out->score);
    else if (has_row && rows->type == HEAD_TYPE_STREAM)
        has_row = take_bulk(&rows->rest, &out->entry) && take_elements(&rows->rest, &out->pairs);
    else if (has_row && image_is_one_row(rows->type))
        *(rows->type == HEAD_TYPE_HASH ? &out->pairs : &out->value) = rows->rest;
    else
        has_row = false;
    if (!has_row || image_is_one_row(rows->type)) rows->type = 0;
    if (!has_row) *out = (struct row){0};
    return has_row;
}

struct record_parts record_parts_of(const struct record *whole)
{
    struct record_parts parts = {whole, rows_of(&whole->before), rows_of(&whole->after),
                                 .count = whole->after.omitted > 0};
    struct rows old = parts.old, new = parts.new;

    for (struct row row; rows_next(&old, &row) || rows_next(&new, &row);) parts.count++;
    return parts;
}

static bool take_row_data(struct rows *rows, str *out)
{
    struct row row;

    *out = rows->rest;
    if (!rows_next(rows, &row)) return false;
    if (!image_is_one_row(row.type)) out->len -= rows->rest.len;
    return true;
}

bool record_parts_next(struct record_parts *parts, struct record *out)
{
    if (parts->taken == parts->count) return false;
    *out = *parts->whole;
    out->whole = parts->whole;
    parts->taken++;
    out->next_part = parts->taken < parts->count ? parts->taken + 1 : 0;
    if (take_row_data(&parts->old, &out->before.data)) {
        out->after = (struct record_image){0};
    } else {
        out->before = (struct record_image){0};
        (void)take_row_data(&parts->new, &out->after.data);
    }
    return true;
}

/* ---- JSON ---- */

static void put_json_pairs(struct json_bytes *w, str pairs, bool has_scores)
{
    str name, value;

    buf_append_u8(w->out, '{');
    for (bool is_first = true; take_bulk_pair(&pairs, &name, &value); is_first = false) {
        if (!is_first) buf_append_u8(w->out, ',');
        json_bytes_put(w, name);
        buf_append_u8(w->out, ':');
        if (has_scores)
            json_put(w->out, value);
        else
            json_bytes_put(w, value);
    }
    buf_append_u8(w->out, '}');
}

static void put_json_elements(struct json_bytes *w, const struct record_image *image)
{
    struct rows rows = rows_of(image);
    struct buf *out = w->out;
    struct row row;

    buf_append_u8(out, '[');
    for (bool is_first = true; rows_next(&rows, &row); is_first = false) {
        if (!is_first) buf_append_u8(out, ',');
        if (row.type == HEAD_TYPE_SET) {
            json_bytes_put(w, row.value);
            continue;
        }
        buf_append_text(out, "{\"id\":");
        json_put(out, row.entry);
        buf_append_text(out, ",\"fields\":");
        put_json_pairs(w, row.pairs, false);
        buf_append_u8(out, '}');
    }
    buf_append_u8(out, ']');
}

static void put_json_data(struct json_bytes *w, const void *context)
{
    const struct record_image *image = context;

    if (image->type == HEAD_TYPE_STRING)
        json_bytes_put(w, image->data);
    else if (image->type == HEAD_TYPE_JSON)
        buf_append_str(w->out, image->data);
    else if (image->type == HEAD_TYPE_HASH || image->type == HEAD_TYPE_ZSET)
        put_json_pairs(w, image->data, image->type == HEAD_TYPE_ZSET);
    else
        put_json_elements(w, image);
}

static void put_json_image(const struct record_image *image, struct buf *out)
{
    if (!image->type) {
        buf_append_text(out, "null");
        return;
    }
    buf_printf(out, "{\"type\":\"%s\"", type_names[image->type]);
    if (image->expires_ms) buf_printf(out, ",\"expires\":%" PRId64, image->expires_ms);
    if (image->omitted) {
        buf_printf(out, ",\"bytes\":%" PRId64, image->omitted);
    } else if (image->type != HEAD_TYPE_LIST) {
        json_put_nested_bytes(out, &(bool){false},
                              image_is_one_row(image->type) ? "value" : "elements", image,
                              put_json_data);
    }
    buf_append_u8(out, '}');
}

void record_put_json(const struct record *r, struct buf *out)
{
    buf_append_text(out, "{\"place\":\"");
    record_put_position(r, out);
    if (!r->is_of_topic)
        buf_printf(out, "\",\"transaction\":\"%" PRIu64 "-%u", r->place.hlc, r->place.origin);
    buf_printf(out, "\",\"ms\":%" PRId64 ",\"event\":", r->time_ms);
    json_put(out, r->event);
    if (r->key.at) json_put_bytes(out, &(bool){false}, "key", r->key);
    if (r->key_bytes) buf_printf(out, ",\"key-bytes\":%zu", r->key_bytes);
    if (r->backfill) buf_printf(out, ",\"backfill\":%u", r->backfill);
    buf_append_text(out, ",\"before\":");
    put_json_image(&r->before, out);
    buf_append_text(out, ",\"after\":");
    put_json_image(&r->after, out);
    buf_append_u8(out, '}');
}

bool record_put_json_within(struct record r, size_t bytes_max, struct buf *out)
{
    struct record_image *const images[] = {&r.before, &r.after};

    for (u32 i = 0;; i++) {
        bool is_last = i == ARRAY_LEN(images);
        if (is_last || r.after.type != HEAD_TYPE_STRING || r.after.data.len <= bytes_max) {
            buf_clear(out);
            record_put_json(&r, out);
            if (is_last || out->len <= bytes_max) return out->len <= bytes_max;
        }
        if (!images[i]->omitted) images[i]->omitted = (i64)images[i]->data.len;
    }
}
