/* See value.h. */
#include "model/search/value.h"

#include "model/search/words.h"

#include <math.h>

void search_value_encode(struct search_value v, struct buf *out)
{
    buf_append_u8(out, (u8)v.type);
    if (v.type == SEARCH_NUMBER) {
        double number = isnan(v.number) ? NAN : v.number + 0.0; /* one NaN and one zero */
        buf_append(out, &number, sizeof number);
    } else if (v.type != SEARCH_NULL) {
        buf_append_u32(out, (u32)v.bytes.len);
        buf_append_str(out, v.bytes);
    }
}

bool search_value_decode(struct reader *r, struct search_value *out)
{
    *out = (struct search_value){0};
    if (r->bad || !reader_left(r)) return false;
    u8 type = reader_u8(r);
    r->bad = type > SEARCH_LIST;
    if (type == SEARCH_NUMBER) {
        u64 bits = reader_u64(r);
        memcpy(&out->number, &bits, sizeof bits);
    } else if (type != SEARCH_NULL) {
        out->bytes = reader_str(r, reader_u32(r));
    }
    if (!r->bad) out->type = type;
    return !r->bad;
}

int search_value_compare(struct search_value a, struct search_value b)
{
    if (a.type != b.type) return a.type < b.type ? -1 : 1;
    if (a.type == SEARCH_NULL) return 0;
    if (a.type != SEARCH_NUMBER) return str_compare(a.bytes, b.bytes);
    if (isnan(a.number) || isnan(b.number)) return !isnan(b.number) - !isnan(a.number);
    return (a.number > b.number) - (a.number < b.number);
}

int search_value_sort(struct search_value a, struct search_value b, bool descends)
{
    if (a.type == SEARCH_NULL || b.type == SEARCH_NULL)
        return (a.type == SEARCH_NULL) - (b.type == SEARCH_NULL);
    return descends ? search_value_compare(b, a) : search_value_compare(a, b);
}

bool search_value_to_number(struct search_value v, double *out)
{
    if (v.type == SEARCH_NUMBER) *out = v.number;
    return v.type == SEARCH_NUMBER ||
           (v.type == SEARCH_STRING && search_parse_number(v.bytes, out));
}

/* As RediSearch prints numbers: an integer in full, any other with 12 digits. */
void search_value_print(struct search_value v, struct buf *out)
{
    if (v.type == SEARCH_STRING) buf_append_str(out, v.bytes);
    if (v.type != SEARCH_NUMBER) return;
    if (isnan(v.number))
        buf_append_text(out, "nan");
    else if (fabs(v.number) < 0x1p63 && v.number == trunc(v.number))
        buf_printf(out, "%lld", (long long)v.number);
    else
        buf_printf(out, "%.12g", v.number);
}

static void reply_scalar(struct search_value v, struct resp_writer *w)
{
    struct buf text = {0};

    if (v.type == SEARCH_STRING) {
        resp_bulk(w, v.bytes);
    } else if (v.type == SEARCH_NUMBER) {
        search_value_print(v, &text);
        resp_bulk(w, buf_str(&text));
        buf_done(&text);
    } else {
        resp_null(w);
    }
}

void search_value_reply(struct search_value v, struct resp_writer *w)
{
    struct search_value element;
    size_t count = 0;

    if (v.type != SEARCH_LIST) {
        reply_scalar(v, w);
        return;
    }
    for (struct reader r = reader_of(v.bytes); search_value_decode(&r, &element);) count++;
    resp_array(w, count);
    for (struct reader r = reader_of(v.bytes); search_value_decode(&r, &element);)
        reply_scalar(element, w);
}
