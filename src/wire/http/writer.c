#include "wire/http/writer.h"

static bool is_target(str text)
{
    for (size_t i = 0; i < text.len; i++)
        if (text.at[i] <= ' ' || text.at[i] == 127) return false;
    return text.len > 0;
}

void http_write_request_line(struct http_writer *w, struct buf *out, str method, str target)
{
    *w = (struct http_writer){.out = out,
                              .head_start = out->len,
                              .is_invalid = !http_is_token(method) || !is_target(target)};
    if (!w->is_invalid) buf_printf(out, "%.*s %.*s HTTP/1.1\r\n", STR_ARG(method), STR_ARG(target));
}

void http_write_status_line(struct http_writer *w, struct buf *out, u32 status)
{
    *w = (struct http_writer){
        .out = out, .head_start = out->len, .is_invalid = status < 100 || status > 599};
    buf_printf(out, "HTTP/1.1 %u %s\r\n", status, http_reason(status));
}

void http_write_field(struct http_writer *w, str name, str value)
{
    w->is_invalid |= !http_is_token(name) || !http_is_field_value(value) ||
                     str_is_word(name, "content-length") || str_is_word(name, "transfer-encoding");
    buf_append_str(w->out, name);
    buf_append_text(w->out, ": ");
    buf_append_str(w->out, value);
    buf_append_text(w->out, "\r\n");
}

void http_write_fields(struct http_writer *w, struct http_field_list fields)
{
    for (u32 i = 0; i < fields.count; i++)
        http_write_field(w, fields.at[i].name, fields.at[i].value);
}

void http_write_host(struct http_writer *w, const char *host, u16 port)
{
    w->is_invalid |= !is_target(str_of(host));
    bool needs_brackets = host[0] != '[' && strchr(host, ':');
    buf_printf(w->out, needs_brackets ? "Host: [%s]:%u\r\n" : "Host: %s:%u\r\n", host, port);
}

void http_write_framing(struct http_writer *w, u64 length)
{
    assert(w->framing == HTTP_FRAMING_NONE);
    if (length == HTTP_LENGTH_UNKNOWN) {
        w->framing = HTTP_FRAMING_CHUNKED;
        buf_append_text(w->out, "Transfer-Encoding: chunked\r\n");
    } else {
        w->framing = HTTP_FRAMING_LENGTH;
        w->bytes_left = length;
        buf_printf(w->out, "Content-Length: %llu\r\n", (unsigned long long)length);
    }
}

err http_write_head_end(struct http_writer *w)
{
    if (w->is_invalid) {
        buf_truncate(w->out, w->head_start);
        return ERR_INVALID;
    }
    buf_append_text(w->out, "\r\n");
    return OK;
}

void http_write_body(struct http_writer *w, str piece)
{
    assert(!w->is_invalid);
    if (!piece.len) return; /* an empty chunk would end the body */
    if (w->framing == HTTP_FRAMING_CHUNKED) {
        buf_printf(w->out, "%zx\r\n", piece.len);
        buf_append_str(w->out, piece);
        buf_append_text(w->out, "\r\n");
    } else {
        assert(piece.len <= w->bytes_left);
        w->bytes_left -= piece.len;
        buf_append_str(w->out, piece);
    }
}

void http_write_body_end(struct http_writer *w)
{
    assert(!w->is_invalid);
    assert(w->bytes_left == 0);
    if (w->framing == HTTP_FRAMING_CHUNKED) buf_append_text(w->out, "0\r\n\r\n");
    w->framing = HTTP_FRAMING_NONE;
}
