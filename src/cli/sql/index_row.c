/* The columns of a document. A NUMERIC column is always a number that the index has for the
 * document, or NULL. SQL orders text after all numbers, so the text of an array would satisfy
 * `n > 5` although the index does not return its document. For the same reason, a TAG column is
 * NULL for a number or an object. */
#include "cli/sql/index_table.h"

struct sql_value sql_index_hash_value(const struct search_field *field, str text)
{
    return field->type == FIELD_NUMERIC ? sql_number(text) : sql_string(text);
}

/* As in the terms of a document, no number counts after a value of the wrong type. */
static struct sql_value first_number(str document, const struct doc_matches *matches)
{
    struct doc_item item;

    for (u32 i = 0; i < matches->count; i++) {
        str value = doc_match_value(document, &matches->at[i]);
        if (doc_type_of(value) == DOC_NULL) continue;
        if (doc_type_of(value) != DOC_ARRAY) return sql_number(value);
        for (struct doc_items items = doc_items_of(value); doc_next_item(&items, &item);)
            if (doc_type_of(item.value) != DOC_NULL) return sql_number(item.value);
    }
    return (struct sql_value){0};
}

static void put_array(str document, const struct doc_matches *matches, struct buf *out)
{
    for (u32 i = 0; i < matches->count; i++) {
        buf_append_u8(out, i ? ',' : '[');
        buf_append_str(out, doc_match_value(document, &matches->at[i]));
    }
    buf_append_u8(out, ']');
}

static struct sql_value text_of(const struct search_field *f, str document,
                                const struct doc_matches *matches, struct mem_arena *strings)
{
    struct buf text = {0};

    if (!matches->count) return (struct sql_value){0};
    str value = doc_match_value(document, matches->at);
    if (!doc_path_is_static(f->place.path))
        put_array(document, matches, &text);
    else if (doc_type_of(value) == DOC_STRING)
        doc_unescape(doc_inside(value), &text);
    else if (f->type == FIELD_TAG && (doc_is_number(value) || doc_type_of(value) == DOC_OBJECT))
        return (struct sql_value){0};
    else
        return doc_type_of(value) == DOC_NULL ? (struct sql_value){0} : sql_string(value);
    value = sql_copy(strings, buf_str(&text));
    buf_done(&text);
    return sql_string(value);
}

void sql_index_fill_json_row(const struct sql_index *x, const struct sql_filter *filter,
                             str document, struct sql_rows *rows)
{
    struct sql_value *row = rows->values + (size_t)(rows->count - 1) * rows->width;
    struct doc_meter meter = {.limit = UINT64_MAX};
    struct doc_matches matches = {0};

    for (u32 i = 0; i < x->schema->field_count; i++) {
        const struct search_field *f = &x->schema->fields[i];
        u32 column = SQL_FIRST_FIELD_COLUMN + i;
        if (!sql_filter_uses(filter, column)) continue;
        /* The index, too, has no value for a path with more than DOC_MATCHES_MAX matches. */
        if (doc_select(f->place.path, document, &meter, &matches) != OK) continue;
        row[column] = f->type == FIELD_NUMERIC ? first_number(document, &matches)
                                               : text_of(f, document, &matches, &rows->strings);
    }
    if (sql_filter_uses(filter, sql_document_column(x)))
        row[sql_document_column(x)] = sql_string(document);
    doc_matches_done(&matches);
}

bool sql_index_parse_document(str text, struct sql_rows *rows, str *out)
{
    struct doc_meter meter = {.limit = UINT64_MAX};
    struct doc_problem problem;
    struct buf canonical = {0};
    u32 depth;
    bool ok = doc_parse_exact(text, &meter, &canonical, &depth, &problem) == OK;

    if (ok) *out = sql_copy(&rows->strings, buf_str(&canonical));
    buf_done(&canonical);
    return ok;
}
