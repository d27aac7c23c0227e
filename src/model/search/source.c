/* See source.h. */
#include "model/search/source.h"

#include "model/kv/hash.h"

#define LOOKUP_COST 64 /* in bytes scanned */

static bool is_good(struct search_source *s, err e)
{
    if (e && !s->view->failed) s->view->failed = e;
    return !s->view->failed;
}

bool search_source_fits(const struct search_schema *s, const struct kv_row *row)
{
    return row->head.type == (s->on_json ? HEAD_TYPE_JSON : HEAD_TYPE_HASH);
}

void search_source_open(struct search_source *s, str key, const struct kv_row *row)
{
    search_source_close(s);
    s->key = key;
    s->row = *row;
    s->is_json = row->head.type == HEAD_TYPE_JSON;
    s->is_open = s->is_json ||
                 is_good(s, value_open(&s->hash, s->view, 0, key, row, HEAD_TYPE_HASH));
}

void search_source_close(struct search_source *s)
{
    if (s->is_open && !s->is_json) value_close(&s->hash);
    s->is_open = false;
}

void search_source_done(struct search_source *s)
{
    search_source_close(s);
    doc_matches_done(&s->matches);
}

bool search_source_field(struct search_source *s, str name, str *out)
{
    bool found = false;

    return s->is_open && doc_spend(s->meter, LOOKUP_COST) &&
           is_good(s, hash_get(&s->hash, name, out, &found)) && found;
}

void search_source_select(struct search_source *s, const struct doc_path *path)
{
    if (!s->is_open || doc_select(path, s->row.value, s->meter, &s->matches)) s->matches.count = 0;
}

struct search_value search_source_value(struct search_source *s, const struct search_place *place,
                                        bool typed, struct search_scratch *scratch)
{
    const struct search_value null = {0};
    str value;

    if (!place->path)
        return search_source_field(s, place->identifier, &value) ? search_string(value) : null;
    search_source_select(s, place->path);
    if (!s->matches.count) return null;
    value = doc_match_value(s->row.value, s->matches.at);
    enum doc_type type = doc_type_of(value);
    if (type == DOC_NULL) return null;
    if (typed && type == DOC_BOOLEAN) return search_number(value.at[0] == 't');
    if (typed && doc_is_number(value)) return search_number(doc_to_double(value));
    if (type != DOC_STRING) return search_string(value);
    doc_unescape(doc_inside(value), &scratch->text);
    value = search_scratch_copy(scratch, buf_str(&scratch->text));
    buf_clear(&scratch->text);
    return search_string(value);
}

static void put_fields(struct search_source *s, struct buf *out)
{
    struct hash_walk walk;
    struct hash_field f;
    bool there = is_good(s, hash_walk_at(&s->hash, 0, &walk));

    while (there && out->len <= SEARCH_SCRATCH_MAX && is_good(s, hash_next(&walk, &f, &there)) &&
           there) {
        search_value_encode(search_string(f.field), out);
        search_value_encode(search_string(f.value), out);
    }
}

struct search_value search_source_all(struct search_source *s, struct search_scratch *scratch)
{
    if (s->is_open && s->is_json) {
        search_value_encode(search_string(STR("$")), &scratch->text);
        search_value_encode(search_string(s->row.value), &scratch->text);
    } else if (s->is_open) {
        put_fields(s, &scratch->text);
    }
    str encoded = search_scratch_copy(scratch, buf_str(&scratch->text));
    buf_clear(&scratch->text);
    return search_list(encoded);
}
