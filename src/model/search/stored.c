/* See stored.h. */
#include "model/search/stored.h"

#include "base/mutant.h"

enum { DOCUMENT_ROW = 'd', POSTING_ROW = 'p', ROW_PREFIX_BYTES = 5 };
enum { ESCAPED_ZERO = 0xff, TERM_END = 1 }; /* each follows a zero */
enum { IS_INVALID = BIT(0), HAS_TIMES = BIT(1) };
enum { BATCH_BYTES = 64 * KIB }; /* of stored_next_documents */

static void put_row_prefix(u8 out[ROW_PREFIX_BYTES], u32 id, u8 kind)
{
    put_u32be(out, id);
    out[4] = kind;
}

static void set_document_key(struct buf *out, u32 id, str key)
{
    buf_clear(out);
    put_row_prefix(buf_reserve(out, ROW_PREFIX_BYTES), id, DOCUMENT_ROW);
    buf_extend(out, ROW_PREFIX_BYTES);
    buf_append_str(out, key);
}

struct posting_prefix posting_prefix_of(u32 id, const struct search_term *t, bool is_whole)
{
    struct posting_prefix p = {.len = ROW_PREFIX_BYTES};

    put_row_prefix(p.bytes, id, POSTING_ROW);
    p.bytes[p.len++] = t->field;
    p.bytes[p.len++] = t->kind;
    for (size_t i = 0; i < size_min(t->bytes.len, POSTING_TERM_MAX); i++) {
        p.bytes[p.len++] = t->bytes.at[i];
        if (!t->bytes.at[i]) p.bytes[p.len++] = ESCAPED_ZERO;
    }
    if (!is_whole) return p;
    p.bytes[p.len++] = 0;
    p.bytes[p.len++] = TERM_END;
    return p;
}

/* ---- Writing ---- */

struct writer {
    struct derived_batch *batch;
    u32 id;
    str key;
    struct buf *row;
};

static bool has_times(const struct search_document *d) { return d->expire_us || d->stale_us; }

static bool is_plain(const struct search_document *d) { return !has_times(d) && !d->is_invalid; }

static str posting_key(const struct writer *w, const struct search_term *t)
{
    struct posting_prefix prefix = posting_prefix_of(w->id, t, true);

    buf_clear(w->row);
    buf_append_str(w->row, posting_prefix_str(&prefix));
    buf_append_str(w->row, w->key);
    return buf_str(w->row);
}

static str stale_key(const struct writer *w, u64 stale_us)
{
    u8 time[8];

    put_u64be(time, stale_us);
    return posting_key(w, &(struct search_term){FIELD_STALE_AT, TERM_VALUE, {time, sizeof time}});
}

static void replace_field(const struct writer *w, str old, str new, bool are_plain)
{
    struct search_term t;
    u32 count = 0;

    while (search_next_term(&old, &t) && !MUTANT(index_keeps_old_postings))
        if (t.kind < TERM_GAP) derived_delete(w->batch, posting_key(w, &t));
    for (str rest = new; count < 2 && search_next_term(&rest, &t);) count += t.kind < TERM_GAP;
    while (search_next_term(&new, &t)) {
        u8 flags = count == 1 ? POSTING_IS_ALONE : 0;
        if (are_plain && t.bytes.len < POSTING_TERM_MAX) flags |= POSTING_IS_PLAIN;
        if (t.kind < TERM_GAP) derived_put(w->batch, posting_key(w, &t), str_from(&flags, 1));
    }
}

static void write_document(const struct writer *w, const struct search_document *d)
{
    set_document_key(w->row, w->id, w->key);
    if (d->is_deleted) {
        derived_delete(w->batch, buf_str(w->row));
        return;
    }
    size_t key_len = w->row->len;
    buf_append_u8(w->row, (u8)((d->is_invalid ? IS_INVALID : 0) | (has_times(d) ? HAS_TIMES : 0)));
    if (has_times(d)) {
        buf_append_u64(w->row, d->expire_us);
        buf_append_u64(w->row, d->stale_us);
    }
    buf_append_str(w->row, search_document_terms(d));
    derived_put(w->batch, str_from(buf_bytes(w->row), key_len),
                str_from(buf_bytes(w->row) + key_len, w->row->len - key_len));
}

void stored_write(struct derived_batch *b, u32 id, const struct search_document *old,
                  const struct search_document *new, struct buf *scratch)
{
    struct writer w = {b, id, search_document_key(new), scratch};
    struct field_pairs f = {.old_rest = old ? search_document_terms(old) : STR(""),
                            .new_rest = search_document_terms(new)};
    bool keeps_flags = old && is_plain(old) == is_plain(new);

    if (!old && new->is_deleted) return;
    while (search_next_field(&f))
        if (!keeps_flags || !str_equal(f.old, f.new))
            replace_field(&w, f.old, f.new, is_plain(new));
    if (old && old->stale_us) derived_delete(b, stale_key(&w, old->stale_us));
    if (new->stale_us) derived_put(b, stale_key(&w, new->stale_us), STR("\0"));
    write_document(&w, new);
}

void stored_drop(struct derived_batch *b, u32 id)
{
    u8 prefix[4];

    put_u32be(prefix, id);
    derived_drop(b, str_from(prefix, sizeof prefix));
}

/* ---- Reading ---- */

bool stored_decode_posting(const struct search_schema *s, str key, str value,
                           struct stored_posting *out)
{
    struct reader r = reader_of(key);
    u8 len = 0;

    (void)reader_take(&r, ROW_PREFIX_BYTES);
    out->term[0] = reader_u8(&r);
    out->term[1] = reader_u8(&r);
    for (;;) {
        u8 byte = reader_u8(&r);
        if (!byte && reader_u8(&r) == TERM_END) break;
        if (r.bad || len == POSTING_TERM_MAX) return false;
        out->term[3 + len++] = byte;
    }
    out->term[2] = len;
    out->prefix = str_from(key.at, key.len - reader_left(&r));
    out->key = reader_str(&r, reader_left(&r));
    out->flags = value.len ? value.at[0] : 0;
    return !(out->flags & POSTING_IS_PLAIN) ||
           search_terms_are_valid(s, str_from(out->term, 3 + (size_t)len));
}

struct search_document *stored_decode_document(const struct search_schema *s, str key, str value)
{
    struct reader r = reader_of(value);
    u8 flags = reader_u8(&r);
    struct search_document as = {.is_invalid = flags & IS_INVALID};

    if (flags & HAS_TIMES) {
        as.expire_us = reader_u64(&r);
        as.stale_us = reader_u64(&r);
    }
    str terms = reader_str(&r, reader_left(&r));
    return !r.bad && search_terms_are_valid(s, terms) ? search_document_new(key, terms, &as) : NULL;
}

err stored_get(const struct stored_index *x, const struct search_schema *s, str key,
               struct search_document **out)
{
    struct buf row_key = {0}, value = {0};
    bool found = false;

    set_document_key(&row_key, x->id, key);
    err e = derived_get(&x->source, buf_str(&row_key), &value, &found);
    *out = !e && found ? stored_decode_document(s, key, buf_str(&value)) : NULL;
    buf_done(&row_key);
    buf_done(&value);
    return !e && found && !*out ? ERR_CORRUPT : e;
}

struct document_scan {
    const struct search_schema *schema;
    struct search_documents *out;
    size_t bytes;
    bool is_malformed;
};

static bool add_document(void *context, str key, str value)
{
    struct document_scan *s = context;
    struct search_document *d = stored_decode_document(
        s->schema, str_from(key.at + ROW_PREFIX_BYTES, key.len - ROW_PREFIX_BYTES), value);

    s->is_malformed = !d;
    if (!d) return false;
    s->bytes += search_document_bytes(d);
    search_documents_add(s->out, d);
    search_document_unref(d);
    return s->bytes < BATCH_BYTES;
}

err stored_next_documents(const struct stored_index *x, const struct search_schema *s,
                          struct buf *cursor, struct search_documents *out)
{
    struct document_scan scan = {.schema = s, .out = out};
    u8 end[ROW_PREFIX_BYTES];

    put_row_prefix(end, x->id, DOCUMENT_ROW + 1);
    if (!cursor->len) set_document_key(cursor, x->id, STR(""));
    err e = derived_scan(&x->source, cursor, str_from(end, sizeof end), add_document, &scan);
    return scan.is_malformed ? ERR_CORRUPT : e;
}
