/* The replies of the FT commands that read, in the shapes of RediSearch 2.10. */
#include "model/search/results.h"

static void reply_too_big(size_t bytes_max, struct resp_writer *w)
{
    resp_errorf(w,
                "TOOBIG limit=command.reply-bytes the rows or groups of this query have more than "
                "%zu bytes; "
                "narrow it, or use LIMIT",
                bytes_max);
}

bool search_reply_failure(const struct search_results *r, struct resp_writer *w)
{
    if (r->is_too_big)
        reply_too_big(r->bytes_max, w);
    else if (r->meter->is_stopped)
        resp_error(w, "TOOBIG limit=command.steps the query takes too many steps on one document, "
                      "or after its first GROUPBY, SORTBY or LIMIT");
    return r->is_too_big || r->meter->is_stopped;
}

/* ---- Rows ---- */

struct pairs { /* written apart, because their count comes first */
    struct buf bytes;
    struct resp_writer w;
    size_t count;
};

static void put_pair(struct pairs *p, str name, struct search_value v)
{
    resp_bulk(&p->w, name);
    search_value_reply(v, &p->w);
    p->count++;
}

static bool is_shown(const struct search_request *q, str name)
{
    for (u32 i = 1; i < q->column_count; i++)
        if (q->columns[i].is_shown && q->columns[i].source != COLUMN_ALL &&
            str_equal(q->columns[i].name, name))
            return true;
    return false;
}

static void put_all(const struct search_request *q, struct search_value all, struct pairs *p)
{
    struct reader r = reader_of(all.type == SEARCH_LIST ? all.bytes : STR(""));
    struct search_value name, value;

    while (search_value_decode(&r, &name) && name.type == SEARCH_STRING &&
           search_value_decode(&r, &value))
        if (!is_shown(q, name.bytes)) put_pair(p, name.bytes, value);
}

/* A value that the document lacks is left out, and a computed null is shown. */
static void put_fields(const struct search_request *q, const struct search_row *row,
                       struct pairs *p, struct resp_writer *w)
{
    buf_clear(&p->bytes);
    p->count = 0;
    for (u32 i = 1; i < q->column_count; i++) {
        const struct search_column *c = &q->columns[i];
        if (c->is_shown && c->source == COLUMN_ALL)
            put_all(q, row->values[i], p);
        else if (c->is_shown &&
                 (row->values[i].type != SEARCH_NULL || c->source == COLUMN_COMPUTED))
            put_pair(p, c->name, row->values[i]);
    }
    resp_map(w, p->count);
    buf_append_str(w->out, buf_str(&p->bytes));
}

static void put_sort_key(const struct search_request *q, const struct search_row *row,
                         struct resp_writer *w)
{
    struct search_value v = q->steps->key_count ? row->values[q->steps->keys[0].column]
                                                : (struct search_value){0};
    struct buf text = {0};

    if (v.type == SEARCH_NUMBER) buf_printf(&text, "#%.17g", v.number);
    if (v.type == SEARCH_STRING) {
        buf_append_u8(&text, '$');
        buf_append_str(&text, v.bytes);
    }
    search_value_reply(v.type == SEARCH_NULL ? v : search_string(buf_str(&text)), w);
    buf_done(&text);
}

static void put_row(const struct search_request *q, const struct search_row *row, struct pairs *p,
                    struct resp_writer *w)
{
    bool has_id = q->command == FT_SEARCH, has_fields = !has_id || q->has_content,
         is_map = w->proto >= 3;

    if (is_map) resp_map(w, 1u + has_id + q->with_sort_keys + has_fields);
    if (is_map && has_id) resp_simple(w, "id");
    if (has_id) search_value_reply(row->values[0], w);
    if (is_map && q->with_sort_keys) resp_simple(w, "sortkey");
    if (q->with_sort_keys) put_sort_key(q, row, w);
    if (is_map && has_fields) resp_simple(w, "extra_attributes");
    if (has_fields) put_fields(q, row, p, w);
    if (is_map) resp_simple(w, "values");
    if (is_map) resp_array(w, 0);
}

static void reply_rows(const struct search_results *r, struct resp_writer *w)
{
    const struct search_request *q = r->request;
    struct pairs pairs = {.w = {&pairs.bytes, w->proto}};
    size_t each = q->command == FT_SEARCH ? 1u + q->with_sort_keys + q->has_content : 1;
    size_t before = w->out->len;

    if (w->proto >= 3) {
        resp_map(w, 5);
        resp_simple(w, "attributes");
        resp_array(w, 0);
        resp_simple(w, "format");
        resp_simple(w, "STRING");
        resp_simple(w, "warning");
        resp_array(w, 0);
        resp_simple(w, "total_results");
        resp_integer(w, (i64)r->total);
        resp_simple(w, "results");
        resp_array(w, r->count);
    } else {
        resp_array(w, 1 + each * r->count);
        resp_integer(w, (i64)r->total);
    }
    for (u32 i = 0; i < r->count && w->out->len - before <= r->bytes_max; i++)
        put_row(q, r->rows[i], &pairs, w);
    buf_done(&pairs.bytes);
    if (w->out->len - before <= r->bytes_max) return;
    buf_truncate(w->out, before);
    reply_too_big(r->bytes_max, w);
}

static void reply_tags(const struct search_results *r, struct resp_writer *w)
{
    size_t before = w->out->len;

    search_value_reply(
        r->count ? r->rows[0]->values[r->request->steps->output] : search_list(STR("")), w);
    if (w->proto >= 3 && buf_bytes(w->out)[before] == '*') buf_bytes(w->out)[before] = '~';
}

/* ---- FT.INFO ---- */

static void put_text(struct resp_writer *w, const char *name, str value)
{
    resp_simple(w, name);
    resp_bulk(w, value);
}

static void put_count(struct resp_writer *w, const char *name, u64 value)
{
    resp_simple(w, name);
    resp_integer(w, (i64)value);
}

static void put_double(struct resp_writer *w, const char *name, double value)
{
    resp_simple(w, name);
    resp_double(w, value);
}

static void put_words(struct resp_writer *w, const char *name, const str *words, u32 count)
{
    resp_simple(w, name);
    resp_array(w, count);
    for (u32 i = 0; i < count; i++) resp_bulk(w, words[i]);
}

static void put_definition(const struct search_schema *s, struct resp_writer *w)
{
    resp_simple(w, "index_definition");
    resp_map(w, 4u + (s->filter != NULL));
    put_text(w, "key_type", s->on_json ? STR("JSON") : STR("HASH"));
    put_words(w, "prefixes", s->prefix_count ? s->prefixes : &STR(""),
              s->prefix_count + !s->prefix_count);
    if (s->filter) put_text(w, "filter", s->filter_text);
    put_text(w, "default_language", s->language);
    put_text(w, "default_score", s->score);
}

static void put_attribute(const struct search_field *f, struct resp_writer *w)
{
    size_t pairs = 3u + (f->type == FIELD_TEXT || f->type == FIELD_TAG),
           flags = (size_t)__builtin_popcount(f->flags);

    if (w->proto >= 3)
        resp_map(w, pairs + 1);
    else
        resp_array(w, 2 * pairs + flags);
    put_text(w, "identifier", f->place.identifier);
    put_text(w, "attribute", f->name);
    put_text(w, "type", str_of(search_field_type_names[f->type]));
    if (f->type == FIELD_TEXT) put_text(w, "WEIGHT", f->weight);
    if (f->type == FIELD_TAG) put_text(w, "SEPARATOR", str_from(&f->separator, f->separator != 0));
    if (w->proto >= 3) resp_simple(w, "flags");
    if (w->proto >= 3) resp_array(w, flags);
    for (u32 i = 0; i < FIELD_FLAGS; i++)
        if (field_is(f, i)) resp_simple(w, search_field_flag_names[i]);
}

static void reply_info(const struct search_results *r, str name, struct resp_writer *w)
{
    const struct search_schema *s = r->request->schema;
    const struct search_stats *n = &r->stats;

    resp_map(w, 15u + (s->stop_words != NULL));
    put_text(w, "index_name", name);
    put_words(w, "index_options", NULL, 0);
    put_definition(s, w);
    resp_simple(w, "attributes");
    resp_array(w, s->field_count);
    for (u32 i = 0; i < s->field_count; i++) put_attribute(&s->fields[i], w);
    put_count(w, "num_docs", r->total);
    put_count(w, "max_doc_id", r->total);
    put_count(w, "num_records", n->postings);
    put_double(w, "total_index_memory_sz_mb", (double)n->bytes / MIB);
    put_count(w, "hash_indexing_failures", n->invalid);
    put_count(w, "indexing", n->building > 0);
    put_double(w, "percent_indexed", 1 - (double)n->building / (double)u64_max(n->partitions, 1));
    if (s->stop_words) put_words(w, "stopwords_list", s->stop_words, s->stop_word_count);
    put_count(w, "partitions", n->partitions);
    put_count(w, "partitions_over_memory_limit", n->over_limit);
    put_count(w, "query_cache_hits", n->cache_hits);
    put_words(w, "definition", s->words, s->word_count);
}

void search_reply(const struct search_results *r, str name, struct resp_writer *w)
{
    if (search_reply_failure(r, w)) return;
    if (r->request->command == FT_INFO)
        reply_info(r, name, w);
    else if (r->request->command == FT_TAGVALS)
        reply_tags(r, w);
    else
        reply_rows(r, w);
}
