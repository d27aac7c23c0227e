/* A hash or a JSON document in the store, as indexes and queries read it. A failure of the store
 * is left in the view, and too much work in the meter. */
#pragma once

#include "model/kv/value.h"
#include "model/search/schema.h"

struct search_source { /* zero, with the first two members set, is closed */
    struct view *view;
    struct doc_meter *meter;
    bool is_open, is_json;
    str key;
    struct kv_row row;
    struct value hash;
    struct doc_matches matches;
};

bool search_source_fits(const struct search_schema *s, const struct kv_row *row); /* by its type */
/* Closes what was open. The key and the row's value are borrowed until the next open or close. */
void search_source_open(struct search_source *s, str key, const struct kv_row *row);
void search_source_close(struct search_source *s);
void search_source_done(struct search_source *s);

bool search_source_field(struct search_source *s, str name, str *out); /* of a hash */
void search_source_select(struct search_source *s,
                          const struct doc_path *path); /* into `matches` */

/* The first value at a place, as text: a JSON string without its quotes and escapes, any other
 * JSON value as it is. With `typed`, a JSON number or boolean is a number. */
struct search_value search_source_value(struct search_source *s, const struct search_place *place,
                                        bool typed, struct search_scratch *scratch);
/* A list of names and values: all fields of a hash, or `$` and the JSON text. */
struct search_value search_source_all(struct search_source *s, struct search_scratch *scratch);
