/* See schema.h. */
#include "model/search/schema.h"

#define STOP_WORDS_MAX 1024

const char *const search_field_type_names[FIELD_TYPES] = {"TEXT", "TAG", "NUMERIC", "GEO"};
const char *const search_field_flag_names[FIELD_FLAGS] = {
    "CASESENSITIVE", "SORTABLE",       "UNF",        "NOSTEM",
    "NOINDEX",       "WITHSUFFIXTRIE", "INDEXEMPTY", "INDEXMISSING"};

static const struct search_unsupported unsupported[] = {
    {"VECTOR", "there is no vector search"},
    {"GEOSHAPE", "GEO indexes points"},
    {"PHONETIC", "words match by their letters and stems"},
    {"LANGUAGE_FIELD", "an index has one LANGUAGE"},
    {"PAYLOAD_FIELD", "RETURN gives any field of a document"},
    {"TEMPORARY", "drop the index with FT.DROPINDEX"},
    {0},
};

bool search_place_parse(const struct search_schema *s, str identifier, struct search_place *out,
                        struct problem *error)
{
    struct doc_problem problem;

    *out = (struct search_place){.identifier = identifier};
    if (!s->on_json) return true;
    out->path = doc_path_new(identifier, &problem);
    return out->path || problem_set(error, "ERR Invalid JSONPath '%.*s': %s at byte %zu",
                                    SHOWN(identifier), problem.text, problem.at);
}

/* ---- Fields ---- */

static bool take_flag(struct search_words *w, struct search_field *f)
{
    for (u32 i = 0; i < FIELD_FLAGS; i++) {
        if (!words_take(w, search_field_flag_names[i])) continue;
        f->flags |= BIT(i);
        return true;
    }
    return false;
}

/* A word is an option unless a field's definition could begin with it. */
static bool begins_field(const struct search_words *w)
{
    if (w->end - w->at < 2) return false;
    for (u32 i = 0; i < FIELD_TYPES; i++)
        if (str_is_word(w->at[1], search_field_type_names[i])) return true;
    return str_is_word(w->at[1], "as");
}

static bool take_field_options(struct search_words *w, struct search_field *f)
{
    double weight;
    str word;

    for (;;) {
        if (take_flag(w, f)) continue;
        if (begins_field(w)) return true;
        if (f->type == FIELD_TEXT && words_take(w, "weight")) {
            if (!words_next(w, "WEIGHT", &f->weight)) return false;
            if (!search_parse_number(f->weight, &weight))
                return problem_set(w->error, "ERR WEIGHT needs a number");
        } else if (f->type == FIELD_TAG && words_take(w, "separator")) {
            if (!words_next(w, "SEPARATOR", &word)) return false;
            if (word.len != 1) return problem_set(w->error, "ERR SEPARATOR needs one character");
            f->separator = word.at[0];
        } else {
            return !words_left(w) || !str_is_word(*w->at, "phonetic") ||
                   words_refuse(w, unsupported);
        }
    }
}

static bool take_type(struct search_words *w, struct search_field *f)
{
    for (f->type = 0; f->type < FIELD_TYPES; f->type++)
        if (words_take(w, search_field_type_names[f->type])) return true;
    if (words_left(w) && (str_is_word(*w->at, "vector") || str_is_word(*w->at, "geoshape")))
        return words_refuse(w, unsupported);
    return problem_set(w->error,
                       "ERR Invalid field type for field '%.*s': use TEXT, TAG, NUMERIC or GEO",
                       SHOWN(f->name));
}

static bool take_field(struct search_schema *s, struct search_words *w)
{
    struct search_field f = {
        .name = *w->at++, .separator = s->on_json ? 0 : ',', .weight = STR("1")};
    str identifier = f.name;

    if (words_take(w, "as") && !words_next(w, "AS", &f.name)) return false;
    if (!take_type(w, &f) || !take_field_options(w, &f)) return false;
    if (search_field_named(s, f.name))
        return problem_set(w->error, "ERR Duplicate field in schema - %.*s", SHOWN(f.name));
    if (f.type == FIELD_TEXT && !field_is(&f, FIELD_NOINDEX)) {
        f.text_bit = s->text_bits + 1;
        if (!f.text_bit)
            return problem_set(w->error, "ERR an index has at most %d TEXT fields",
                               SEARCH_TEXT_FIELDS_MAX);
    }
    if (s->field_count == SEARCH_FIELDS_MAX)
        return problem_set(w->error, "ERR an index has at most %d fields", SEARCH_FIELDS_MAX);
    if (!search_place_parse(s, identifier, &f.place, w->error)) return false;
    if (field_is(&f, FIELD_SORTABLE) &&
        (s->on_json || f.type == FIELD_NUMERIC || field_is(&f, FIELD_CASESENSITIVE)))
        f.flags |= BIT(FIELD_UNF);
    s->text_bits |= f.text_bit;
    s->fields = mem_resize_array(s->fields, s->field_count + 1, sizeof f);
    s->fields[s->field_count++] = f;
    return true;
}

/* ---- Options ---- */

static bool take_list(struct search_words *w, const char *option, const str **words, u32 *count)
{
    struct search_words list;

    if (!words_list(w, option, &list)) return false;
    *words = list.at;
    *count = (u32)(list.end - list.at);
    return true;
}

/* Options about scores and about what RediSearch stores change nothing here. */
static bool take_idle_option(struct search_words *w)
{
    static const char *const flags[] = {"maxtextfields", "nooffsets", "nohl",
                                        "nofields",      "nofreqs",   "skipinitialscan"};

    for (u32 i = 0; i < ARRAY_LEN(flags); i++)
        if (words_take(w, flags[i])) return true;
    return false;
}

static bool take_option(struct search_schema *s, struct search_words *w)
{
    str ignored;

    if (words_take(w, "on")) {
        s->on_json = words_take(w, "json");
        return s->on_json || words_take(w, "hash") ||
               problem_set(w->error, "ERR ON needs HASH or JSON");
    }
    if (words_take(w, "prefix")) return take_list(w, "PREFIX", &s->prefixes, &s->prefix_count);
    if (words_take(w, "stopwords"))
        return take_list(w, "STOPWORDS", &s->stop_words, &s->stop_word_count);
    if (words_take(w, "language")) return words_next(w, "LANGUAGE", &s->language);
    if (words_take(w, "filter")) return words_next(w, "FILTER", &s->filter_text);
    if (words_take(w, "score")) return words_next(w, "SCORE", &s->score);
    if (words_take(w, "score_field")) return words_next(w, "SCORE_FIELD", &ignored);
    return take_idle_option(w) || words_refuse(w, unsupported);
}

struct filter_names {
    struct search_schema *schema;
    struct problem *error;
};

/* The name is borrowed from the expression, which the schema owns. */
static bool filter_column(void *context, str name, u32 *out)
{
    const struct filter_names *n = context;
    struct search_schema *s = n->schema;
    const struct search_field *f = search_field_named(s, name);
    struct search_place place;

    *out = 0;
    if (str_equal(name, STR("__key"))) return true;
    if (s->filter_place_count == SEARCH_FILTER_PLACES_MAX)
        return problem_set(n->error, "ERR FILTER names more than %d fields",
                           SEARCH_FILTER_PLACES_MAX);
    if (!search_place_parse(s, f ? f->place.identifier : name, &place, n->error)) return false;
    s->filter_places = mem_resize_array(s->filter_places, s->filter_place_count + 1, sizeof place);
    if (f && f->type == FIELD_NUMERIC) s->filter_numbers |= 1u << s->filter_place_count;
    s->filter_places[s->filter_place_count++] = place;
    *out = s->filter_place_count;
    return true;
}

static bool parse(struct search_schema *s, struct problem *error)
{
    if (!words_decode(s->definition, &s->words, &s->word_count))
        return problem_set(error, "ERR the definition of the index is malformed");
    struct search_words w = {s->words, s->words + s->word_count, error};
    while (!words_take(&w, "schema")) {
        if (!words_left(&w))
            return problem_set(error, "ERR No schema found: SCHEMA and fields are missing");
        if (!take_option(s, &w)) return false;
    }
    if (s->stop_word_count > STOP_WORDS_MAX)
        return problem_set(error, "ERR an index has at most %d stop words", STOP_WORDS_MAX);
    s->stemmer = search_stemmer_new(s->language);
    if (!s->stemmer) return problem_set(error, "ERR Invalid language '%.*s'", SHOWN(s->language));
    if (!words_left(&w)) return problem_set(error, "ERR Fields arguments are missing");
    while (words_left(&w))
        if (!take_field(s, &w)) return false;
    if (!s->filter_text.at) return true;
    struct search_names names = {filter_column, NULL, &(struct filter_names){s, error}};
    s->filter = search_expression_new(s->filter_text, &names, error);
    return s->filter != NULL;
}

struct search_schema *search_schema_new(str definition, struct problem *error)
{
    struct search_schema *s = mem_zalloc(sizeof *s);

    s->refs = 1;
    s->definition = str_copy(definition);
    s->language = STR("english");
    s->score = STR("1");
    if (parse(s, error)) return s;
    search_schema_unref(s);
    return NULL;
}

void search_schema_unref(struct search_schema *s)
{
    if (!s || --s->refs) return;
    for (u32 i = 0; i < s->field_count; i++) doc_path_free(s->fields[i].place.path);
    for (u32 i = 0; i < s->filter_place_count; i++) doc_path_free(s->filter_places[i].path);
    search_expression_free(s->filter);
    search_stemmer_free(s->stemmer);
    mem_free(s->filter_places);
    mem_free(s->fields);
    mem_free(s->words);
    str_free(&s->definition);
    mem_free(s);
}

const struct search_field *search_field_named(const struct search_schema *s, str name)
{
    for (u32 i = 0; i < s->field_count; i++)
        if (str_equal(s->fields[i].name, name)) return &s->fields[i];
    return NULL;
}

bool search_has_prefix_of(const struct search_schema *s, str key)
{
    for (u32 i = 0; i < s->prefix_count; i++)
        if (str_begins(key, s->prefixes[i])) return true;
    return s->prefix_count == 0;
}

bool search_is_stop_word(const struct search_schema *s, str folded)
{
    if (!s->stop_words) return search_is_default_stop_word(folded);
    for (u32 i = 0; i < s->stop_word_count; i++)
        if (str_equal_word(s->stop_words[i], folded)) return true;
    return false;
}
