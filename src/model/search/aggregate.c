/* The steps of FT.AGGREGATE: LOAD, APPLY, FILTER, GROUPBY with REDUCE, SORTBY and LIMIT. Before the
 * first GROUPBY, a step can name any field of the schema without LOAD. */
#include "model/search/request.h"

struct pipeline {
    struct search_request *r;
    struct problem *error;
    bool is_grouped, loads_all;
};

static str without_at(str word)
{
    return str_begins(word, STR("@")) ? str_from(word.at + 1, word.len - 1) : word;
}

static u32 shown_column(const struct search_request *r, str name)
{
    for (u32 i = r->column_count; --i;)
        if (r->columns[i].is_shown && r->columns[i].source != COLUMN_ALL &&
            str_equal(r->columns[i].name, name))
            return i;
    return 0;
}

/* A new column hides an older one of the same name. */
static bool add_column(struct pipeline *p, struct search_column c, u32 *out)
{
    p->r->columns[shown_column(p->r, c.name)].is_shown = false;
    c.is_shown = true;
    return request_add_column(p->r, c, out, p->error);
}

static bool find_column(void *context, str name, u32 *out)
{
    struct pipeline *p = context;
    const struct search_field *f = search_field_named(p->r->schema, name);
    struct search_column c;

    *out = shown_column(p->r, name);
    if (*out) return true;
    if (p->is_grouped || !(f || p->loads_all || str_equal(name, STR("__key"))))
        return problem_set(p->error, "ERR Property `%.*s` not loaded nor in %s", SHOWN(name),
                           p->is_grouped ? "pipeline" : "schema");
    if (f) return add_column(p, request_sort_column(f), out);
    return request_describe_column(p->r, name, true, &c, p->error) && add_column(p, c, out);
}

static bool find_parameter(void *context, str name, str *out)
{
    const struct pipeline *p = context;
    const struct query_parameter *found = search_parameter(&p->r->options, name, p->error);

    if (found) *out = found->pair[1];
    return found != NULL;
}

static bool take_column(struct pipeline *p, struct search_words *w, const char *option, u32 *out)
{
    str word;

    return words_next(w, option, &word) && find_column(p, without_at(word), out);
}

/* ---- LOAD, APPLY, FILTER ---- */

static bool take_load(struct pipeline *p, struct search_words *w)
{
    struct search_words list;
    struct search_column c;
    u32 at;

    if (p->is_grouped) return problem_set(p->error, "ERR LOAD cannot follow GROUPBY");
    if (words_take(w, "*")) {
        bool is_new = !p->loads_all;
        p->loads_all = true;
        return !is_new || request_add_column(
                              p->r, (struct search_column){.source = COLUMN_ALL, .is_shown = true},
                              &at, p->error);
    }
    if (!words_list(w, "LOAD", &list)) return false;
    while (words_left(&list)) {
        str identifier = without_at(*list.at++), name = identifier;
        if (words_take(&list, "as") && !words_next(&list, "AS", &name)) return false;
        if (!request_describe_column(p->r, identifier, true, &c, p->error)) return false;
        c.name = name;
        if (!add_column(p, c, &at)) return false;
    }
    return true;
}

static bool take_expression(struct pipeline *p, struct search_words *w, enum step_kind kind)
{
    struct search_step *step = request_add_step(p->r, kind, p->error);
    struct search_column c = {0};

    if (!step || !words_next(w, kind == STEP_APPLY ? "APPLY" : "FILTER", &c.name)) return false;
    step->expression = search_expression_new(
        c.name, &(struct search_names){find_column, find_parameter, p}, p->error);
    if (!step->expression) return false;
    if (kind == STEP_FILTER) return true;
    return (!words_take(w, "as") || words_next(w, "AS", &c.name)) &&
           add_column(p, c, &step->output);
}

/* ---- SORTBY, LIMIT ---- */

/* As in RediSearch, a SORTBY and a LIMIT next to each other are one step, in either order. */
static struct search_step *sort_step(struct pipeline *p, bool is_limit)
{
    struct search_step *last = p->r->step_count ? &p->r->steps[p->r->step_count - 1] : NULL;

    if (last && last->kind == STEP_SORT && (is_limit || last->keeps_order)) return last;
    return request_add_step(p->r, STEP_SORT, p->error);
}

static bool take_limit(struct pipeline *p, struct search_words *w)
{
    struct search_step *sort = sort_step(p, true);

    return sort && request_take_limit(sort, w);
}

static bool has_room_for_key(const struct search_step *step, struct problem *error)
{
    return step->key_count < SEARCH_KEYS_MAX ||
           problem_set(error, "ERR SORTBY and GROUPBY take at most %d fields", SEARCH_KEYS_MAX);
}

static bool take_sort_by(struct pipeline *p, struct search_words *w)
{
    struct search_step *sort = sort_step(p, false);
    struct search_words list;
    u64 most;

    if (!sort || !words_list(w, "SORTBY", &list)) return false;
    sort->keeps_order = false;
    while (words_left(&list)) {
        if (!has_room_for_key(sort, p->error)) return false;
        struct search_key *key = &sort->keys[sort->key_count++];
        if (!take_column(p, &list, "SORTBY", &key->column)) return false;
        key->descends = !words_take(&list, "asc") && words_take(&list, "desc");
    }
    if (!words_take(w, "max")) return true;
    if (!words_number(w, "MAX", &most)) return false;
    if (most) sort->limit = u64_min(sort->limit, most);
    return true;
}

/* ---- GROUPBY ---- */

static bool take_reducer_kind(struct search_words *w, enum reducer_kind *out)
{
    static const char *const names[] = {
        [REDUCE_COUNT] = "count",       [REDUCE_SUM] = "sum",
        [REDUCE_MIN] = "min",           [REDUCE_MAX] = "max",
        [REDUCE_AVG] = "avg",           [REDUCE_STDDEV] = "stddev",
        [REDUCE_QUANTILE] = "quantile", [REDUCE_COUNT_DISTINCT] = "count_distinct",
        [REDUCE_TOLIST] = "tolist",     [REDUCE_FIRST_VALUE] = "first_value"};
    str name;

    for (*out = 0; *out < ARRAY_LEN(names); ++*out)
        if (words_take(w, names[*out])) return true;
    *out = REDUCE_COUNT_DISTINCT;
    if (words_take(w, "count_distinctish")) return true;
    return words_next(w, "REDUCE", &name) &&
           problem_set(w->error, "ERR the reducer '%.*s' is not supported", SHOWN(name));
}

static bool take_reducer_arguments(struct pipeline *p, struct search_words args,
                                   struct search_reducer *x)
{
    str word;

    if (x->kind != REDUCE_COUNT && !take_column(p, &args, "REDUCE", &x->input)) return false;
    if (x->kind == REDUCE_QUANTILE) {
        if (!words_next(&args, "QUANTILE", &word)) return false;
        if (!search_parse_number(word, &x->quantile) || x->quantile < 0 || x->quantile > 1)
            return problem_set(p->error, "ERR QUANTILE needs a number from 0 to 1");
    }
    if (x->kind == REDUCE_FIRST_VALUE && words_take(&args, "by")) {
        if (!take_column(p, &args, "BY", &x->by.column)) return false;
        x->by.descends = !words_take(&args, "asc") && words_take(&args, "desc");
    }
    return !words_left(&args) || problem_set(p->error, "ERR REDUCE has too many arguments");
}

/* The name that RediSearch gives a reducer without AS. */
static str generated_name(struct search_request *r, str reducer, struct search_words args)
{
    struct buf *name = &r->names.text;

    buf_clear(name);
    buf_append_text(name, "__generated_alias");
    search_fold(reducer, name);
    for (const str *at = args.at; at < args.end; at++) {
        if (at > args.at) buf_append_u8(name, ',');
        search_fold(without_at(*at), name);
    }
    return search_scratch_copy(&r->names, buf_str(name));
}

static bool take_reducer(struct pipeline *p, struct search_words *w, struct search_step *group,
                         str *name)
{
    struct search_reducer x = {0};
    struct search_words args;
    const str *kind = w->at;

    if (!take_reducer_kind(w, &x.kind) || !words_list(w, "REDUCE", &args) ||
        !take_reducer_arguments(p, args, &x))
        return false;
    group->reducers = mem_resize_array(group->reducers, group->reducer_count + 1, sizeof x);
    group->reducers[group->reducer_count++] = x;
    if (words_take(w, "as")) return words_next(w, "AS", name);
    *name = generated_name(p->r, *kind, args);
    return true;
}

static bool take_group_by(struct pipeline *p, struct search_words *w)
{
    struct search_request *r = p->r;
    struct search_step *group = request_add_step(r, STEP_GROUP, p->error);
    struct search_words list;
    str names[SEARCH_COLUMNS_MAX];
    u32 count = 0, at;

    if (!group || !words_list(w, "GROUPBY", &list)) return false;
    while (words_left(&list)) {
        if (!has_room_for_key(group, p->error) || !take_column(p, &list, "GROUPBY", &at))
            return false;
        group->keys[group->key_count++].column = at;
        names[count++] = r->columns[at].name;
    }
    while (count < ARRAY_LEN(names) && words_take(w, "reduce"))
        if (!take_reducer(p, w, group, &names[count++])) return false;
    for (u32 i = 0; i < r->column_count; i++) r->columns[i].is_shown = false;
    p->is_grouped = true;
    group->output = r->column_count;
    for (u32 i = 0; i < count; i++)
        if (!add_column(p, (struct search_column){.name = names[i]}, &at)) return false;
    return true;
}

static bool take_step(struct pipeline *p, struct search_words *w)
{
    if (words_take(w, "load")) return take_load(p, w);
    if (words_take(w, "apply")) return take_expression(p, w, STEP_APPLY);
    if (words_take(w, "filter")) return take_expression(p, w, STEP_FILTER);
    if (words_take(w, "groupby")) return take_group_by(p, w);
    if (words_take(w, "sortby")) return take_sort_by(p, w);
    if (words_take(w, "limit")) return take_limit(p, w);
    return request_take_option(p->r, w);
}

bool request_take_pipeline(struct search_request *r, struct search_words *w)
{
    struct pipeline p = {.r = r, .error = w->error};

    while (words_left(w))
        if (!take_step(&p, w)) return false;
    /* LOAD * has these fields as the hash stores them. */
    for (u32 i = 1; i < r->column_count && p.loads_all && !r->schema->on_json; i++)
        if (r->columns[i].field && str_equal(r->columns[i].name, r->columns[i].place.identifier))
            r->columns[i].is_shown = false;
    return sort_step(&p, true) != NULL;
}
