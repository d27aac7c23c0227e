/* The definition of an index: which keys are its documents, and which of their fields it has. The
 * catalogue stores the arguments of FT.CREATE after the index's name (words.h). */
#pragma once

#include "model/document/path.h"
#include "model/search/expression.h"
#include "model/search/text.h"

#define SEARCH_FIELDS_MAX      250
#define SEARCH_TEXT_FIELDS_MAX 64

enum search_field_type { FIELD_TEXT, FIELD_TAG, FIELD_NUMERIC, FIELD_GEO, FIELD_TYPES };
extern const char *const search_field_type_names[FIELD_TYPES];

enum search_field_flag { /* bit numbers, and indexes of search_field_flag_names */
                         FIELD_CASESENSITIVE,
                         FIELD_SORTABLE,
                         FIELD_UNF, /* it sorts by its text as it is, not in lower case */
                         FIELD_NOSTEM,
                         FIELD_NOINDEX,
                         FIELD_WITHSUFFIXTRIE, /* no effect */
                         FIELD_INDEXEMPTY,
                         FIELD_INDEXMISSING,
                         FIELD_FLAGS,
};
extern const char *const search_field_flag_names[FIELD_FLAGS];

struct search_place {      /* of a value in a document */
    str identifier;        /* a field of a hash, or a path */
    struct doc_path *path; /* owned; NULL in a hash */
};

struct search_field {
    str name;
    struct search_place place;
    enum search_field_type type;
    u32 flags;
    u8 separator; /* of tags; 0: none */
    u64 text_bit; /* of a TEXT field that is indexed: its bit in a set of them */
    str weight;   /* no effect */
};

static inline bool field_is(const struct search_field *f, enum search_field_flag flag)
{
    return f->flags >> flag & 1;
}

struct search_schema { /* used by one thread at a time; all strings lie in `definition` */
    u32 refs;
    str definition;
    str *words;
    u32 word_count;

    bool on_json;
    const str *prefixes, *stop_words; /* stop_words NULL: the default list */
    u32 prefix_count, stop_word_count;
    str language, score, filter_text;
    struct search_stemmer *stemmer;

    struct search_field *fields;
    u32 field_count;
    u64 text_bits; /* of all TEXT fields */

    /* Column 0 of the filter's row is the key, and these follow. */
    struct search_expression *filter; /* NULL: there is none */
    struct search_place *filter_places;
    u32 filter_place_count;
    u32 filter_numbers; /* a bit for each place that is a NUMERIC field */
};
#define SEARCH_FILTER_PLACES_MAX 32

struct search_schema *search_schema_new(str definition, struct problem *error); /* or NULL */
static inline struct search_schema *search_schema_ref(struct search_schema *s)
{
    s->refs++;
    return s;
}
void search_schema_unref(struct search_schema *s); /* NULL is accepted */

const struct search_field *search_field_named(const struct search_schema *s,
                                              str name); /* or NULL */
bool search_has_prefix_of(const struct search_schema *s, str key);
bool search_is_stop_word(const struct search_schema *s, str folded);

/* The caller frees out->path. False sets the error. */
bool search_place_parse(const struct search_schema *s, str identifier, struct search_place *out,
                        struct problem *error);
