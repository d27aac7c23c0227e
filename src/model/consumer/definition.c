/* See definition.h. */
#include "model/consumer/definition.h"

#include "base/assert.h"
#include "base/options.h"
#include "model/consumer/template.h"
#include "model/core/consumer_flows.h"
#include "model/kv/redis/subscription_commands.h"

#define IDLE_MS_DEFAULT 60000
/* As for the steps of a saga. */
#define RETRIES_DEFAULT    3
#define TIMEOUT_MS_DEFAULT 30000

enum { FMT = 1, FMT_NEW_RULES = 2 };

static const char *const type_names[CONSUMER_TYPES] = {
    [CONSUMER_TRIGGER] = "trigger", [CONSUMER_VIEW] = "view", [CONSUMER_PROCESSOR] = "processor"};

const char *consumer_type_name(enum consumer_type type) { return type_names[type]; }

enum consumer_type consumer_type_named(str name)
{
    for (u32 type = 1; type < CONSUMER_TYPES; type++)
        if (str_is_word(name, type_names[type])) return (enum consumer_type)type;
    return 0;
}

bool consumer_name_is_valid(str name)
{
    for (size_t i = 0; i < name.len; i++)
        if (!template_is_name_byte(name.at[i]) && name.at[i] != '-' && name.at[i] != '.')
            return false;
    return name.len && name.len <= CONSUMER_NAME_BYTES_MAX;
}

/* ---- Encoding ---- */

void consumer_requests_encode(const struct consumer_requests *requests, struct buf *out)
{
    buf_append_u32(out, requests->rebuilds);
    buf_append_u32(out, requests->verifications);
    buf_append_u32(out, requests->skips);
    buf_append_u32(out, requests->adoptions);
}

struct consumer_requests consumer_requests_decode(struct reader *r)
{
    struct consumer_requests requests;

    requests.rebuilds = reader_u32(r);
    requests.verifications = reader_u32(r);
    requests.skips = reader_u32(r);
    requests.adoptions = reader_u32(r);
    return requests;
}

static void put_head(u8 fmt, enum consumer_type type, const struct consumer_controls *c,
                     struct buf *out)
{
    buf_append_u8(out, fmt);
    buf_append_u8(out, (u8)type);
    buf_append_u8(out, c->is_paused);
    buf_append_u64(out, c->token);
    consumer_requests_encode(&c->requests, out);
}

void consumer_encode(enum consumer_type type, u64 token, const str *options, u32 count,
                     struct buf *out)
{
    put_head(FMT, type, &(struct consumer_controls){.token = token}, out);
    options_put(&consumer_options, options, count, out);
}

void consumer_encode_changed(const struct consumer_definition *d, struct buf *out)
{
    put_head(d->has_new_rules ? FMT_NEW_RULES : FMT, d->type, &d->controls, out);
    buf_append_str(out, d->options);
}

u64 consumer_token_of(str text)
{
    struct reader r = reader_of(text);

    reader_str(&r, 3);
    return reader_u64(&r);
}

/* ---- Values ---- */

static bool read_list(str text, str *items, u32 *count, u32 max)
{
    for (; text.at; ++*count) {
        if (*count == max) return false;
        items[*count] = str_cut(&text, ',');
        if (!items[*count].len) return false;
    }
    return true;
}

/* ---- Options ---- */

static bool read_from(void *target, str value, struct problem *problem)
{
    struct consumer_definition *d = target;
    struct consumer_place from = consumer_place_parse(value);

    (void)problem;
    d->is_from_topic = from.is_topic;
    d->source = from.name;
    d->prefix = from.keys;
    return d->source.len;
}

static bool read_keys(void *target, str value, struct problem *problem)
{
    struct consumer_definition *d = target;

    (void)problem;
    if (d->key_count == CONSUMER_KEYS_MAX || !template_is_valid(value)) return false;
    d->keys[d->key_count++] = value;
    return true;
}

static bool read_fields(void *target, str value, struct problem *problem)
{
    struct consumer_definition *d = target;

    (void)problem;
    return read_list(value, d->fields, &d->field_count, CONSUMER_FIELDS_MAX);
}

static bool read_yes(void *target, str value, struct problem *problem)
{
    (void)target, (void)problem;
    return str_is_word(value, "yes");
}

static bool read_snapshot(void *target, str value, struct problem *problem)
{
    struct consumer_definition *d = target;

    return d->publishes_snapshot = read_yes(target, value, problem);
}

static bool read_tombstones(void *target, str value, struct problem *problem)
{
    struct consumer_definition *d = target;

    return d->publishes_tombstones = read_yes(target, value, problem);
}

static bool read_sum(void *target, str value, struct problem *problem)
{
    struct consumer_definition *d = target;

    (void)problem;
    if (!read_list(value, d->sums, &d->sum_count, CONSUMER_SUMS_MAX)) return false;
    for (u32 i = 0; i < d->sum_count; i++) {
        if (str_equal(d->sums[i], STR("count"))) return false;
        for (u32 j = 0; j < i; j++)
            if (str_equal(d->sums[i], d->sums[j])) return false;
    }
    return true;
}

static bool read_emit(void *target, str value, struct problem *problem)
{
    struct consumer_definition *d = target;
    struct consumer_place to = consumer_place_parse(value);

    (void)problem;
    if (to.is_topic) return (d->emit_topic = to.name).len;
    return str_take_prefix(&value, STR("stream:")) && (d->emit_stream = value).len;
}

static bool read_join(void *target, str value, struct problem *problem)
{
    struct consumer_definition *d = target;

    (void)problem;
    d->join_keyspace = str_cut(&value, '/');
    d->join_key = value;
    return d->join_keyspace.len && template_is_valid(value);
}

static bool read_call(void *target, str value, struct problem *problem)
{
    struct consumer_definition *d = target;

    (void)problem;
    d->url = value;
    return str_begins(value, STR("http://")) || str_begins(value, STR("https://"));
}

/* The tags of a row. */
enum {
    OF_TRIGGER = BIT(CONSUMER_TRIGGER),
    OF_VIEW = BIT(CONSUMER_VIEW),
    OF_PROCESSOR = BIT(CONSUMER_PROCESSOR),
    OF_ALL = OF_TRIGGER | OF_VIEW | OF_PROCESSOR,
    NEEDS_WINDOW = BIT(CONSUMER_TYPES),
    NEEDS_KEYSPACE = BIT(CONSUMER_TYPES + 1),
    NEEDS_CALL = BIT(CONSUMER_TYPES + 2),
    OF_WINDOW = OF_PROCESSOR | NEEDS_WINDOW,
    ACTION_SHIFT = 8,
};
#define DOES(action) ((action) << ACTION_SHIFT)

#define D                 struct consumer_definition
#define NAME(member)      OPTION_TEXT(D, member, 1, SIZE_MAX)
#define TIME(member, low) OPTION_DURATION(D, member, NANOS_MS, low, OPTION_DURATION_MAX)
static const struct option_row rows[] = {
    {"from", "KEYSPACE/PREFIX or topic:NAME", .read = read_from, .tags = OF_ALL},
    {"keys", "a template such as total:$customer, at most 8 times", .read = read_keys,
     .tags = OF_ALL, .may_repeat = true},
    {"fields", "1 to 64 names with commas between them", .read = read_fields,
     .tags = OF_ALL | NEEDS_KEYSPACE},
    {"backlog", "1mb to 1gb", OPTION_BYTES(D, backlog_bytes, BACKLOG_BYTES_MIN, BACKLOG_BYTES_MAX),
     .tags = OF_ALL | NEEDS_KEYSPACE},
    {"on-error", "stop or skip", OPTION_CHOICE(D, skips_errors, "stop|skip"), .tags = OF_ALL},
    {"function", "the name of a function", NAME(function), .tags = OF_ALL | DOES(ACTION_FUNCTION)},
    {"count", "yes", .read = read_yes, .tags = OF_VIEW | OF_PROCESSOR | DOES(ACTION_TOTALS)},
    {"sum", "1 to 16 different fields with commas between them, and not `count`", .read = read_sum,
     .tags = OF_VIEW | OF_PROCESSOR | DOES(ACTION_TOTALS)},
    {"top", "a field", NAME(top), .tags = OF_VIEW | DOES(ACTION_TOP)},
    {"copy", "yes", .read = read_yes, .tags = OF_TRIGGER | OF_VIEW | DOES(ACTION_COPY)},
    {"publish", "the name of a topic", NAME(topic),
     .tags = OF_TRIGGER | NEEDS_KEYSPACE | DOES(ACTION_PUBLISH)},
    {"snapshot", "yes", .read = read_snapshot, .tags = OF_TRIGGER},
    {"tombstones", "yes", .read = read_tombstones, .tags = OF_TRIGGER},
    {"window", "a duration such as 500ms, 10s, 1m, 1h or 1d", TIME(window_ms, NANOS_MS),
     .tags = OF_PROCESSOR},
    {"hop", "a duration such as 10s", TIME(hop_ms, NANOS_MS), .tags = OF_WINDOW},
    {"grace", "a duration such as 10s", TIME(grace_ms, 0), .tags = OF_WINDOW},
    {"idle", "a duration such as 1m", TIME(idle_ms, 0), .tags = OF_WINDOW},
    {"time", "a field", NAME(time_field), .tags = OF_WINDOW},
    {"emit", "topic:NAME or stream:KEY", .read = read_emit, .tags = OF_WINDOW},
    {"join", "KEYSPACE/TEMPLATE", .read = read_join, .tags = OF_PROCESSOR},
    {"call", "an http:// or https:// URL", .read = read_call,
     .tags = OF_TRIGGER | DOES(ACTION_CALL)},
    {"retries", "0 to 1000000", OPTION_NUMBER(D, retries, 0, 1000000),
     .tags = OF_TRIGGER | NEEDS_CALL},
    {"timeout", "10ms to 1h",
     OPTION_DURATION(D, timeout_ms, NANOS_MS, 10 * NANOS_MS, 3600 * NANOS_SEC),
     .tags = OF_TRIGGER | NEEDS_CALL},
};
const struct option_table consumer_options = {rows, ARRAY_LEN(rows), .is_lenient = true,
                                              .verb = "takes"};

static bool read_option(struct consumer_definition *d, str text, u64 *given,
                        struct problem *problem)
{
    str value;
    const struct option_row *o = option_find(&consumer_options, text, &value);

    if (!o || !(o->tags & BIT(d->type))) {
        str name = str_cut(&text, '=');
        return problem_set(problem, "a %s has no option '%.*s'", type_names[d->type], SHOWN(name));
    }
    if (!option_take(&consumer_options, o, value, d, given, problem)) return false;
    enum consumer_action action = o->tags >> ACTION_SHIFT;
    if (action && d->action && d->action != action)
        return problem_set(problem, "%s= is a second action; a consumer has one", o->name);
    if (action) d->action = action;
    return true;
}

static bool check_keys(const struct consumer_definition *d, struct problem *problem)
{
    if (consumer_forwards(d))
        return !d->key_count ||
               problem_set(problem, "%s= takes no keys=", d->url.len ? "call" : "publish");
    if (!d->key_count) return problem_set(problem, "keys= is missing");
    if (d->action != ACTION_FUNCTION && d->key_count > 1)
        return problem_set(problem, "only function= takes keys= more than once");
    if (d->action == ACTION_COPY && !template_names_source_key(d->keys[0]))
        return problem_set(problem,
                           "copy= needs $key or $suffix in keys=, so that each key has its own "
                           "copy");
    return true;
}

static bool check_whole(struct consumer_definition *d, u64 given, struct problem *problem)
{
    if (!d->source.len) return problem_set(problem, "from= is missing");
    if (!d->action) return problem_set(problem, "an action is missing, such as function=NAME");
    for (u32 i = 0; i < ARRAY_LEN(rows); i++) {
        if (given & BIT(i) && rows[i].tags & NEEDS_WINDOW && !d->window_ms)
            return problem_set(problem, "%s= needs window=", rows[i].name);
        if (given & BIT(i) && rows[i].tags & NEEDS_KEYSPACE && d->is_from_topic)
            return problem_set(problem, "%s= needs a keyspace in from=", rows[i].name);
        if (given & BIT(i) && rows[i].tags & NEEDS_CALL && !d->url.len)
            return problem_set(problem, "%s= needs call=", rows[i].name);
        if (!(given & BIT(i)) && d->url.len && !strcmp(rows[i].name, "on-error"))
            d->skips_errors = true; /* an outage must not need an operator */
    }
    if (d->type == CONSUMER_VIEW && d->is_from_topic)
        return problem_set(problem, "a view needs a keyspace in from=; a processor reads a topic");
    if ((d->publishes_snapshot || d->publishes_tombstones) && d->action != ACTION_PUBLISH)
        return problem_set(problem, "snapshot= and tombstones= need publish=");
    if (d->window_ms && d->action != ACTION_TOTALS)
        return problem_set(problem, "window= needs count= or sum=");
    if (!d->hop_ms) d->hop_ms = d->window_ms;
    if (d->window_ms && (d->hop_ms > d->window_ms || d->window_ms > d->hop_ms * CONSUMER_HOPS_MAX))
        return problem_set(problem, "hop= is between 1/%d of window= and all of it",
                           CONSUMER_HOPS_MAX);
    return check_keys(d, problem);
}

bool consumer_parse(str text, struct consumer_definition *d, struct problem *problem)
{
    struct reader r = reader_of(text);
    u8 fmt = reader_u8(&r), type = reader_u8(&r);
    u64 given = 0;
    str option;

    problem_clear(problem);
    *d = (struct consumer_definition){.type = type,
                                      .idle_ms = IDLE_MS_DEFAULT,
                                      .timeout_ms = TIMEOUT_MS_DEFAULT,
                                      .retries = RETRIES_DEFAULT};
    d->controls.is_paused = reader_u8(&r);
    d->controls.token = reader_u64(&r);
    d->controls.requests = consumer_requests_decode(&r);
    d->options = consumer_options_of(text);
    assert(r.bad || d->options.len == reader_left(&r));
    d->has_new_rules = fmt == FMT_NEW_RULES;
    r.bad |= (fmt != FMT && !d->has_new_rules) || !type || type >= CONSUMER_TYPES;
    while (!r.bad && options_next(&r, &option))
        if (!read_option(d, option, &given, problem)) return false;
    return r.bad ? problem_set(problem, "the definition has an unknown format")
                 : check_whole(d, given, problem);
}

/* ---- What follows from a definition ---- */

bool consumer_each_field(const struct consumer_definition *d, void (*fn)(void *context, str field),
                         void *context)
{
    if (!d->field_count && d->action != ACTION_TOTALS && d->action != ACTION_TOP) return false;
    for (u32 i = 0; i < d->field_count; i++) fn(context, d->fields[i]);
    for (u32 i = 0; i < d->sum_count; i++) fn(context, field_name_of(d->sums[i]));
    for (u32 i = 0; i < d->key_count; i++) template_each_field(d->keys[i], fn, context);
    template_each_field(d->join_key, fn, context);
    if (d->top.len) fn(context, field_name_of(d->top));
    if (d->time_field.len) fn(context, field_name_of(d->time_field));
    return true;
}

static bool own_key_begins_with(str name, const char *suffix, str prefix)
{
    return str_begins(name, prefix) ||
           (str_take_prefix(&prefix, name) && str_begins(str_of(suffix), prefix));
}

/* The key of a window ends with the window's start. */
static bool result_may_begin_with(const struct consumer_definition *d, str template, str prefix)
{
    struct buf whole = {0};

    buf_append_str(&whole, template);
    if (d->window_ms) buf_append_text(&whole, ":$start");
    bool may_begin = template_may_begin_with(buf_str(&whole), prefix);
    buf_done(&whole);
    return may_begin;
}

bool consumer_may_write(const struct consumer_definition *d, str name, str prefix)
{
    for (u32 i = 0; i < d->key_count; i++)
        if (result_may_begin_with(d, d->keys[i], prefix)) return true;
    if (d->emit_stream.len && str_begins(d->emit_stream, prefix)) return true;
    if (d->window_ms && (own_key_begins_with(name, CONSUMER_LATE_RECORDS, prefix) ||
                         own_key_begins_with(name, CONSUMER_OPEN_WINDOWS, prefix)))
        return true;
    return !consumer_forwards(d) && own_key_begins_with(name, CONSUMER_DEAD_LETTERS, prefix);
}

static bool has_brace(str text) { return text.len && memchr(text.at, '{', text.len); }

bool consumer_keeps_hash_tags(const struct consumer_definition *d)
{
    for (u32 i = 0; i < d->key_count; i++) {
        str field = d->keys[i], literal = str_cut(&field, '$');
        bool has_tag = str_equal(field, STR("key")) ||
                       (str_equal(field, STR("suffix")) && !has_brace(d->prefix));
        if (!has_tag || has_brace(literal)) return false;
    }
    return d->key_count > 0;
}
