#include "model/bucket/request.h"

#include "base/codec.h"

static void request_fields(struct codec c, struct bucket_request *r)
{
    u8 format = BUCKET_FORMAT;

    CODEC_FIXED(c, format);
    codec_require(c, format == BUCKET_FORMAT);
    codec_below(c, &r->op, BUCKET_OPS);
    CODEC_FIXED(c, r->flags);
    codec_below(c, &r->condition, BUCKET_CONDITIONS);
    codec_str(c, &r->name);
    CODEC_FIXED(c, r->epoch);
    CODEC_FIXED(c, r->id);
    CODEC_FIXED(c, r->upload);
    CODEC_FIXED(c, r->number);
    CODEC_FIXED(c, r->delay_us);
    CODEC_FIXED(c, r->limit);
    codec_str(c, &r->expected);
    codec_str(c, &r->record);
    codec_str(c, &r->blob);
    codec_str(c, &r->list);
    codec_str(c, &r->prefix);
    codec_str(c, &r->delimiter);
}

void bucket_request_append(const struct bucket_request *request, struct buf *out)
{
    struct bucket_request copy = *request;

    request_fields((struct codec){.out = out}, &copy);
}

bool bucket_request_decode(str bytes, struct bucket_request *out)
{
    struct reader r = reader_of(bytes);

    *out = (struct bucket_request){0};
    request_fields((struct codec){.in = &r}, out);
    return !reader_end(&r);
}

static void reply_fields(struct codec c, struct bucket_reply *r)
{
    CODEC_FIXED(c, r->status);
    CODEC_FIXED(c, r->number);
    codec_str(c, &r->record);
    codec_str(c, &r->blob);
    codec_str(c, &r->list);
    codec_bool(c, &r->has_more);
    codec_str(c, &r->next);
}

void bucket_reply_append(const struct bucket_reply *reply, struct buf *out)
{
    struct bucket_reply copy = *reply;

    reply_fields((struct codec){.out = out}, &copy);
}

bool bucket_reply_decode(str bytes, struct bucket_reply *out)
{
    struct reader r = reader_of(bytes);

    *out = (struct bucket_reply){0};
    reply_fields((struct codec){.in = &r}, out);
    return !reader_end(&r);
}

static void entry_fields(struct codec c, struct bucket_entry *e)
{
    codec_bool(c, &e->is_prefix);
    CODEC_FIXED(c, e->state);
    codec_str(c, &e->name);
    CODEC_FIXED(c, e->id);
    codec_str(c, &e->record);
}

void bucket_entry_append(const struct bucket_entry *entry, struct buf *out)
{
    struct bucket_entry copy = *entry;

    entry_fields((struct codec){.out = out}, &copy);
}

bool bucket_entry_next(struct reader *r, struct bucket_entry *out)
{
    if (!reader_left(r)) return false;
    *out = (struct bucket_entry){0};
    entry_fields((struct codec){.in = r}, out);
    return !r->bad;
}

/* ---- Keys ---- */

bool bucket_is_object_name(str name)
{
    return name.len && name.len <= OBJECT_NAME_BYTES_MAX && !memchr(name.at, 0, name.len);
}

void bucket_key_append(str name, const struct object_id *id, struct buf *out)
{
    buf_append_str(out, name);
    buf_append_u8(out, 0);
    buf_append_str(out, object_id_str(id));
}

str bucket_key_name(str key, struct object_id *id)
{
    const u8 *end = key.len ? memchr(key.at, 0, key.len) : NULL;
    str name = end ? str_from(key.at, (size_t)(end - key.at)) : key;

    *id = (struct object_id){0};
    if (key.len > name.len + sizeof *id) mem_copy(id, key.at + name.len + 1, sizeof *id);
    return name;
}

bool bucket_key_after_prefix(str prefix, struct buf *out)
{
    while (prefix.len && prefix.at[prefix.len - 1] == UINT8_MAX) prefix.len--;
    if (!prefix.len) return false;
    buf_append_str(out, prefix);
    buf_bytes(out)[out->len - 1]++;
    return true;
}

str bucket_common_prefix(str name, str prefix, str delimiter)
{
    if (!delimiter.len || !str_begins(name, prefix)) return (str){0};
    const u8 *at = memmem(name.at + prefix.len, name.len - prefix.len, delimiter.at, delimiter.len);
    return at ? str_from(name.at, (size_t)(at - name.at) + delimiter.len) : (str){0};
}
