/* The plans of FT.SEARCH, FT.TAGVALS and FT.INFO, and what FT.AGGREGATE shares with them. */
#include "model/search/request.h"

#include <stdlib.h>

#define DEFAULT_LIMIT  10
#define PARAMETERS_MAX 20000 /* names and values */
#define NARROWINGS_MAX 32
#define NO_RANKING     "results are not ranked"

static const struct search_unsupported unsupported[] = {
    {"WITHSCORES", NO_RANKING},
    {"ADDSCORES", NO_RANKING},
    {"EXPLAINSCORE", NO_RANKING},
    {"WITHPAYLOADS", "RETURN gives any field of a document"},
    {"PAYLOAD", NO_RANKING},
    {"SUMMARIZE", "RETURN gives whole fields"},
    {"HIGHLIGHT", "RETURN gives fields as they are"},
    {"SLOP", "a phrase in quotes matches adjacent words"},
    {"INORDER", "a phrase in quotes matches words in order"},
    {"EXPANDER", "words are expanded to their stems, unless VERBATIM is given"},
    {"WITHCURSOR", "use LIMIT, or FT.SEARCH with AFTER"},
    {0},
};

bool request_add_column(struct search_request *r, struct search_column c, u32 *out,
                        struct problem *error)
{
    r->columns = mem_grow(r->columns, r->column_count, &r->column_cap, sizeof *r->columns);
    *out = r->column_count;
    r->columns[r->column_count++] = c;
    return r->column_count <= SEARCH_COLUMNS_MAX ||
           problem_set(error, "ERR a request has at most %d fields", SEARCH_COLUMNS_MAX);
}

bool request_describe_column(const struct search_request *r, str identifier, bool is_typed,
                             struct search_column *out, struct problem *error)
{
    const struct search_field *f = search_field_named(r->schema, identifier);

    *out = (struct search_column){identifier, COLUMN_DOCUMENT, f, .is_typed = is_typed,
                                  .is_shown = true};
    if (f)
        out->place = f->place;
    else if (str_equal(identifier, STR("__key")))
        out->source = COLUMN_KEY;
    else
        return search_place_parse(r->schema, identifier, &out->place, error);
    return true;
}

struct search_column request_sort_column(const struct search_field *f)
{
    bool is_in_terms = f->type == FIELD_NUMERIC || field_is(f, FIELD_SORTABLE);

    return (struct search_column){f->name, is_in_terms ? COLUMN_TERMS : COLUMN_DOCUMENT, f,
                                  .place = f->place};
}

struct search_step *request_add_step(struct search_request *r, enum step_kind kind,
                                     struct problem *error)
{
    if (r->step_count == SEARCH_STEPS_MAX) {
        (void)problem_set(error, "ERR a request has at most %d steps", SEARCH_STEPS_MAX - 1);
        return NULL;
    }
    r->steps = mem_grow(r->steps, r->step_count, &r->step_cap, sizeof *r->steps);
    r->steps[r->step_count] = (struct search_step){kind, .keeps_order = true,
                                                   .limit = SEARCH_NO_LIMIT};
    return &r->steps[r->step_count++];
}

bool request_take_limit(struct search_step *sort, struct search_words *w)
{
    if (!words_number(w, "LIMIT", &sort->offset) || !words_number(w, "LIMIT", &sort->limit))
        return false;
    sort->offset = u64_min(sort->offset, SEARCH_NO_LIMIT);
    sort->limit = u64_min(sort->limit, SEARCH_NO_LIMIT);
    return true;
}

/* Steps use parameters, and PARAMS usually comes after them. */
static bool find_parameters(struct search_request *r, struct search_words w)
{
    struct search_words pairs;
    i64 count;

    for (; w.end - w.at >= 2; w.at++) {
        if (!str_is_word(w.at[0], "params") || !str_to_i64(w.at[1], &count)) continue;
        w.at++;
        if (count % 2 || count > PARAMETERS_MAX)
            return problem_set(w.error, "ERR PARAMS needs pairs of a name and a value, at most %d",
                               PARAMETERS_MAX / 2);
        if (!words_list(&w, "PARAMS", &pairs)) return false;
        search_set_parameters(&r->options, pairs);
        return true;
    }
    return true;
}

static bool take_language(struct search_request *r, struct search_words *w)
{
    str name;

    if (!words_next(w, "LANGUAGE", &name)) return false;
    struct search_stemmer *stemmer = search_stemmer_new(name);
    if (!stemmer) return problem_set(w->error, "ERR Invalid language '%.*s'", SHOWN(name));
    if (r->options.stemmer != r->schema->stemmer) search_stemmer_free(r->options.stemmer);
    r->options.stemmer = stemmer;
    return true;
}

bool request_take_option(struct search_request *r, struct search_words *w)
{
    struct search_words list;
    u64 number;
    str word;

    if (words_take(w, "verbatim")) return r->options.is_verbatim = true;
    if (words_take(w, "nostopwords")) return r->options.keeps_stop_words = true;
    if (words_take(w, "language")) return take_language(r, w);
    if (words_take(w, "params")) return words_list(w, "PARAMS", &list);
    /* Clients send these by default. The count is always exact, and the deadline the connection's. */
    if (words_take(w, "withcount") || words_take(w, "withoutcount")) return true;
    if (words_take(w, "timeout")) return words_number(w, "TIMEOUT", &number);
    if (words_take(w, "scorer")) return words_next(w, "SCORER", &word);
    if (!words_take(w, "dialect")) return words_refuse(w, unsupported);
    if (!words_number(w, "DIALECT", &r->options.dialect)) return false;
    return r->options.dialect == 1 || r->options.dialect == 2 ||
           problem_set(w->error, "ERR DIALECT %llu is not supported: use 1 or 2",
                       (unsigned long long)r->options.dialect);
}

/* ---- FT.SEARCH ---- */

struct search_options {
    struct search_words returned; /* .at NULL: the whole document */
    struct search_words narrowings[NARROWINGS_MAX];
    u32 narrowing_count;
};

static int compare_keys(const void *a, const void *b)
{
    return str_compare(*(const str *)a, *(const str *)b);
}

static bool take_in_keys(struct search_request *r, struct search_words *w)
{
    struct search_words list;

    if (!words_list(w, "INKEYS", &list)) return false;
    r->in_key_count = (u32)(list.end - list.at);
    r->in_keys = mem_resize_array(r->in_keys, r->in_key_count + 1, sizeof *r->in_keys);
    mem_copy(r->in_keys, list.at, r->in_key_count * sizeof *r->in_keys);
    qsort(r->in_keys, r->in_key_count, sizeof *r->in_keys, compare_keys);
    return true;
}

static bool take_in_fields(struct search_request *r, struct search_words *w)
{
    struct search_words list;

    if (!words_list(w, "INFIELDS", &list)) return false;
    for (r->options.text_bits = 0; words_left(&list); list.at++) {
        const struct search_field *f = search_field_named(r->schema, *list.at);
        if (!f) return problem_set(w->error, "ERR Unknown field '%.*s'", SHOWN(*list.at));
        r->options.text_bits |= f->text_bit;
    }
    return true;
}

static bool take_sort_by(struct search_request *r, struct search_words *w)
{
    struct search_step *sort = r->steps;
    str name;

    if (!words_next(w, "SORTBY", &name)) return false;
    if (sort->key_count)
        return problem_set(w->error, "ERR FT.SEARCH sorts by one field; use FT.AGGREGATE for more");
    if (str_begins(name, STR("@"))) name = str_from(name.at + 1, name.len - 1);
    const struct search_field *f = search_field_named(r->schema, name);
    if (!f)
        return problem_set(w->error, "ERR Property `%.*s` not loaded nor in schema", SHOWN(name));
    sort->keys[0].descends = !words_take(w, "asc") && words_take(w, "desc");
    sort->key_count = 1;
    return request_add_column(r, request_sort_column(f), &sort->keys[0].column, w->error);
}

static bool take_narrowing(struct search_options *o, struct search_words *w, u32 count)
{
    if (w->end - w->at < count)
        return problem_set(w->error, "ERR %.*s needs %u arguments", SHOWN(w->at[-1]), count);
    if (o->narrowing_count == NARROWINGS_MAX)
        return problem_set(w->error, "ERR a search has at most %d filters", NARROWINGS_MAX);
    o->narrowings[o->narrowing_count++] = (struct search_words){w->at, w->at + count, w->error};
    w->at += count;
    return true;
}

static bool take_search_option(struct search_request *r, struct search_options *o,
                               struct search_words *w)
{
    if (words_take(w, "nocontent")) {
        r->has_content = false;
        return true;
    }
    if (words_take(w, "withsortkeys")) return r->with_sort_keys = true;
    if (words_take(w, "return")) return words_list(w, "RETURN", &o->returned);
    if (words_take(w, "limit")) return request_take_limit(r->steps, w);
    if (words_take(w, "sortby")) return take_sort_by(r, w);
    if (words_take(w, "after")) return words_next(w, "AFTER", &r->after);
    if (words_take(w, "inkeys")) return take_in_keys(r, w);
    if (words_take(w, "infields")) return take_in_fields(r, w);
    if (words_take(w, "filter")) return take_narrowing(o, w, 3);
    if (words_take(w, "geofilter")) return take_narrowing(o, w, 5);
    return request_take_option(r, w);
}

static bool add_content(struct search_request *r, struct search_words *returned,
                        struct problem *error)
{
    struct search_column c = {.source = COLUMN_ALL, .is_late = true, .is_shown = true};
    u32 at;

    if (!returned->at) return request_add_column(r, c, &at, error);
    r->has_content = words_left(returned);
    while (words_left(returned)) {
        if (!request_describe_column(r, *returned->at++, false, &c, error)) return false;
        c.is_late = true;
        if (!request_add_column(r, c, &at, error)) return false;
        if (words_take(returned, "as") && !words_next(returned, "AS", &r->columns[at].name))
            return false;
    }
    return true;
}

static bool plan_search(struct search_request *r, str query, struct search_words *w)
{
    struct search_options o = {0};

    request_add_step(r, STEP_SORT, w->error)->limit = search_cursor_is_page(&r->cursor)
                                                          ? SEARCH_NO_LIMIT
                                                          : DEFAULT_LIMIT;
    r->has_content = true;
    while (words_left(w))
        if (!take_search_option(r, &o, w)) return false;
    if (r->has_content && !add_content(r, &o.returned, w->error)) return false;
    if (!search_query_parse(&r->query, query, &r->options, w->error)) return false;
    for (struct search_words *n = o.narrowings; n < o.narrowings + o.narrowing_count; n++)
        if (!search_query_narrow(&r->query, n->end - n->at == 3 ? FIELD_NUMERIC : FIELD_GEO, n,
                                 &r->options))
            return false;
    return true;
}

/* ---- FT.TAGVALS: one group, with a list of the tags of all documents ---- */

static bool plan_tag_values(struct search_request *r, str name, struct problem *error)
{
    const struct search_field *f = search_field_named(r->schema, name);
    struct search_reducer list = {.kind = REDUCE_TOLIST};

    if (!f || f->type != FIELD_TAG)
        return problem_set(error, f ? "ERR Not a tag field" : "ERR No such field");
    struct search_step *group = request_add_step(r, STEP_GROUP, error);
    (void)request_add_column(r, (struct search_column){.source = COLUMN_TAGS, .field = f},
                             &list.input, error);
    (void)request_add_column(r, (struct search_column){.is_shown = true}, &group->output, error);
    group->reducers = mem_copy_of(&list, sizeof list);
    group->reducer_count = 1;
    return request_add_step(r, STEP_SORT, error) != NULL;
}

static bool plan(struct search_request *r, struct search_words *w)
{
    str first;

    if (r->command == FT_INFO) {
        request_add_step(r, STEP_SORT, w->error)->limit = 0;
        return search_query_parse(&r->query, STR("*"), &r->options, w->error);
    }
    if (!words_next(w, "the command", &first) || !search_cursor_take(w, &r->cursor) ||
        !find_parameters(r, *w))
        return false;
    if (r->command == FT_SEARCH) return plan_search(r, first, w);
    if (r->command == FT_TAGVALS ? !plan_tag_values(r, first, w->error)
                                 : !request_take_pipeline(r, w))
        return false;
    return search_query_parse(&r->query, r->command == FT_TAGVALS ? STR("*") : first, &r->options,
                              w->error);
}

bool search_request_parse(struct search_request *r, enum search_command command,
                          struct search_schema *schema, const str *args, u32 count,
                          struct problem *error)
{
    struct search_words w = {args, args + count, error};
    u32 key_column;

    *r = (struct search_request){.command = command,
                                 .schema = search_schema_ref(schema),
                                 .options = {.schema = schema,
                                             .dialect = 1,
                                             .text_bits = schema->text_bits,
                                             .stemmer = schema->stemmer}};
    (void)request_add_column(r, (struct search_column){.source = COLUMN_KEY}, &key_column, error);
    if (!plan(r, &w)) return false;
    while (r->steps[r->barrier].kind < STEP_GROUP) r->barrier++;
    return true;
}

void search_request_done(struct search_request *r)
{
    for (u32 i = 0; i < r->column_count; i++)
        if (!r->columns[i].field) doc_path_free(r->columns[i].place.path);
    for (u32 i = 0; i < r->step_count; i++) {
        search_expression_free(r->steps[i].expression);
        mem_free(r->steps[i].reducers);
    }
    if (r->options.stemmer != r->schema->stemmer) search_stemmer_free(r->options.stemmer);
    search_query_done(&r->query);
    search_scratch_done(&r->names);
    search_schema_unref(r->schema);
    mem_free(r->columns);
    mem_free(r->steps);
    mem_free(r->in_keys);
    mem_free(r->options.parameters);
}
