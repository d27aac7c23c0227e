/* See definition.h. */
#include "model/consumer/definition.h"

#include "model/consumer/options.h"
#include "model/consumer/template.h"
#include "model/kv/redis/subscription_commands.h"

#include <stdarg.h>
#include <stdio.h>

#define IDLE_MS_DEFAULT 60000

enum { FMT = 1 };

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

static void put_head(enum consumer_type type, const struct consumer_controls *c, struct buf *out)
{
    buf_append_u8(out, FMT);
    buf_append_u8(out, (u8)type);
    buf_append_u8(out, c->is_paused);
    buf_append_u64(out, c->token);
    consumer_requests_encode(&c->requests, out);
}

void consumer_encode(enum consumer_type type, u64 token, const str *options, u32 count,
                     struct buf *out)
{
    put_head(type, &(struct consumer_controls){.token = token}, out);
    options_encode(options, count, out);
}

void consumer_encode_changed(const struct consumer_definition *d, struct buf *out)
{
    put_head(d->type, &d->controls, out);
    buf_append_str(out, d->options);
}

u64 consumer_token_of(str text)
{
    struct reader r = reader_of(text);

    reader_str(&r, 3);
    return reader_u64(&r);
}

/* ---- Values ---- */

/* Leaves what follows the separator in *text. False: there is none, and *head is all of it. */
static bool cut(str *text, u8 separator, str *head)
{
    const u8 *at = text->len ? memchr(text->at, separator, text->len) : NULL;

    *head = str_from(text->at, at ? (size_t)(at - text->at) : text->len);
    *text = at ? str_from(at + 1, text->len - head->len - 1) : STR("");
    return at;
}

static bool read_list(str text, str *items, u32 *count, u32 max)
{
    for (bool has_more = true; has_more; ++*count) {
        if (*count == max) return false;
        has_more = cut(&text, ',', &items[*count]);
        if (!items[*count].len) return false;
    }
    return true;
}

/* ---- Options ---- */

static bool read_from(struct consumer_definition *d, str value)
{
    d->is_from_topic = option_take_prefix(&value, STR("topic:"));
    d->source = value;
    d->prefix = STR("");
    if (!d->is_from_topic && cut(&value, '/', &d->source)) d->prefix = value;
    return d->source.len;
}

static bool read_keys(struct consumer_definition *d, str value)
{
    if (d->key_count == CONSUMER_KEYS_MAX || !template_is_valid(value)) return false;
    d->keys[d->key_count++] = value;
    return true;
}

static bool read_fields(struct consumer_definition *d, str value)
{
    return read_list(value, d->fields, &d->field_count, CONSUMER_FIELDS_MAX);
}

static bool read_backlog(struct consumer_definition *d, str value)
{
    i64 bytes = 0;
    bool is_size = str_to_bytes(value, &bytes);

    d->backlog_bytes = (u64)bytes;
    return is_size && d->backlog_bytes >= BACKLOG_BYTES_MIN &&
           d->backlog_bytes <= BACKLOG_BYTES_MAX;
}

static bool read_on_error(struct consumer_definition *d, str value)
{
    d->skips_errors = str_is_word(value, "skip");
    return d->skips_errors || str_is_word(value, "stop");
}

static bool read_function(struct consumer_definition *d, str value)
{
    return (d->function = value).len;
}

static bool read_yes(struct consumer_definition *d, str value)
{
    (void)d;
    return str_is_word(value, "yes");
}

static bool read_sum(struct consumer_definition *d, str value)
{
    if (!read_list(value, d->sums, &d->sum_count, CONSUMER_SUMS_MAX)) return false;
    for (u32 i = 0; i < d->sum_count; i++) {
        if (str_equal(d->sums[i], STR("count"))) return false;
        for (u32 j = 0; j < i; j++)
            if (str_equal(d->sums[i], d->sums[j])) return false;
    }
    return true;
}

static bool read_top(struct consumer_definition *d, str value) { return (d->top = value).len; }

static bool read_publish(struct consumer_definition *d, str value)
{
    return (d->topic = value).len;
}

static bool read_window(struct consumer_definition *d, str value)
{
    return option_read_duration(value, &d->window_ms) && d->window_ms;
}

static bool read_hop(struct consumer_definition *d, str value)
{
    return option_read_duration(value, &d->hop_ms) && d->hop_ms;
}

static bool read_grace(struct consumer_definition *d, str value)
{
    return option_read_duration(value, &d->grace_ms);
}

static bool read_idle(struct consumer_definition *d, str value)
{
    return option_read_duration(value, &d->idle_ms);
}

static bool read_time(struct consumer_definition *d, str value)
{
    return (d->time_field = value).len;
}

static bool read_emit(struct consumer_definition *d, str value)
{
    if (option_take_prefix(&value, STR("topic:"))) return (d->emit_topic = value).len;
    return option_take_prefix(&value, STR("stream:")) && (d->emit_stream = value).len;
}

static bool read_join(struct consumer_definition *d, str value)
{
    bool has_key = cut(&value, '/', &d->join_keyspace);

    d->join_key = value;
    return has_key && d->join_keyspace.len && template_is_valid(value);
}

enum {
    OF_TRIGGER = BIT(CONSUMER_TRIGGER),
    OF_VIEW = BIT(CONSUMER_VIEW),
    OF_PROCESSOR = BIT(CONSUMER_PROCESSOR),
    OF_ALL = OF_TRIGGER | OF_VIEW | OF_PROCESSOR,
};
enum { NEEDS_WINDOW = 1, NEEDS_KEYSPACE = 2, MAY_REPEAT = 4 };

static const struct option {
    const char *name;
    bool (*read)(struct consumer_definition *d, str value);
    const char *form;
    u8 types, flags, action;
} options[] = {
    {"from", read_from, "KEYSPACE/PREFIX or topic:NAME", OF_ALL, 0, 0},
    {"keys", read_keys, "a template such as total:$customer, at most 8 times", OF_ALL, MAY_REPEAT,
     0},
    {"fields", read_fields, "1 to 64 names with commas between them", OF_ALL, NEEDS_KEYSPACE, 0},
    {"backlog", read_backlog, "1mb to 1gb", OF_ALL, NEEDS_KEYSPACE, 0},
    {"on-error", read_on_error, "stop or skip", OF_ALL, 0, 0},
    {"function", read_function, "the name of a function", OF_ALL, 0, ACTION_FUNCTION},
    {"count", read_yes, "yes", OF_VIEW | OF_PROCESSOR, 0, ACTION_TOTALS},
    {"sum", read_sum, "1 to 16 different fields with commas between them, and not `count`",
     OF_VIEW | OF_PROCESSOR, 0, ACTION_TOTALS},
    {"top", read_top, "a field", OF_VIEW, 0, ACTION_TOP},
    {"copy", read_yes, "yes", OF_TRIGGER | OF_VIEW, 0, ACTION_COPY},
    {"publish", read_publish, "the name of a topic", OF_TRIGGER, NEEDS_KEYSPACE, ACTION_PUBLISH},
    {"window", read_window, "a duration such as 500ms, 10s, 1m, 1h or 1d", OF_PROCESSOR, 0, 0},
    {"hop", read_hop, "a duration such as 10s", OF_PROCESSOR, NEEDS_WINDOW, 0},
    {"grace", read_grace, "a duration such as 10s", OF_PROCESSOR, NEEDS_WINDOW, 0},
    {"idle", read_idle, "a duration such as 1m", OF_PROCESSOR, NEEDS_WINDOW, 0},
    {"time", read_time, "a field", OF_PROCESSOR, NEEDS_WINDOW, 0},
    {"emit", read_emit, "topic:NAME or stream:KEY", OF_PROCESSOR, NEEDS_WINDOW, 0},
    {"join", read_join, "KEYSPACE/TEMPLATE", OF_PROCESSOR, 0, 0},
};

static bool fail(struct consumer_problem *problem, const char *format, ...) PRINTF_LIKE(2, 3);
static bool fail(struct consumer_problem *problem, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(problem->text, sizeof problem->text, format, args);
    va_end(args);
    return false;
}

static bool read_option(struct consumer_definition *d, str text, u32 *given,
                        struct consumer_problem *problem)
{
    const struct option *o = options;
    str name;
    bool has_value = cut(&text, '=', &name);

    while (o < options + ARRAY_LEN(options) && !str_is_word(name, o->name)) o++;
    if (o == options + ARRAY_LEN(options) || !(o->types & BIT(d->type)))
        return fail(problem, "a %s has no option '%.*s'", type_names[d->type],
                    (int)size_min(name.len, 64), (const char *)name.at);
    if (*given & BIT(o - options) && !(o->flags & MAY_REPEAT))
        return fail(problem, "%s= is given twice", o->name);
    *given |= BIT(o - options);
    if (!has_value || !o->read(d, text)) return fail(problem, "%s= takes %s", o->name, o->form);
    if (o->action && d->action && d->action != o->action)
        return fail(problem, "%s= is a second action; a consumer has one", o->name);
    if (o->action) d->action = o->action;
    return true;
}

static bool check_keys(const struct consumer_definition *d, struct consumer_problem *problem)
{
    if (d->action == ACTION_PUBLISH)
        return !d->key_count || fail(problem, "publish= takes no keys=");
    if (!d->key_count) return fail(problem, "keys= is missing");
    if (d->action != ACTION_FUNCTION && d->key_count > 1)
        return fail(problem, "only function= takes keys= more than once");
    if (d->action == ACTION_COPY && !template_names_source_key(d->keys[0]))
        return fail(problem, "copy= needs $key or $suffix in keys=, so that each key has its own "
                             "copy");
    return true;
}

static bool check_whole(struct consumer_definition *d, u32 given, struct consumer_problem *problem)
{
    if (!d->source.len) return fail(problem, "from= is missing");
    if (!d->action) return fail(problem, "an action is missing, such as function=NAME");
    for (u32 i = 0; i < ARRAY_LEN(options); i++) {
        if (given & BIT(i) && options[i].flags & NEEDS_WINDOW && !d->window_ms)
            return fail(problem, "%s= needs window=", options[i].name);
        if (given & BIT(i) && options[i].flags & NEEDS_KEYSPACE && d->is_from_topic)
            return fail(problem, "%s= needs a keyspace in from=", options[i].name);
    }
    if (d->type == CONSUMER_VIEW && d->is_from_topic)
        return fail(problem, "a view needs a keyspace in from=; a processor reads a topic");
    if (d->window_ms && d->action != ACTION_TOTALS)
        return fail(problem, "window= needs count= or sum=");
    if (!d->hop_ms) d->hop_ms = d->window_ms;
    if (d->window_ms && (d->hop_ms > d->window_ms || d->window_ms > d->hop_ms * CONSUMER_HOPS_MAX))
        return fail(problem, "hop= is between 1/%d of window= and all of it", CONSUMER_HOPS_MAX);
    return check_keys(d, problem);
}

bool consumer_parse(str text, struct consumer_definition *d, struct consumer_problem *problem)
{
    struct reader r = reader_of(text);
    u8 fmt = reader_u8(&r), type = reader_u8(&r);
    u32 given = 0;
    str option;

    *d = (struct consumer_definition){.type = type, .idle_ms = IDLE_MS_DEFAULT};
    d->controls.is_paused = reader_u8(&r);
    d->controls.token = reader_u64(&r);
    d->controls.requests = consumer_requests_decode(&r);
    d->options = str_from(r.at, reader_left(&r));
    r.bad |= fmt != FMT || !type || type >= CONSUMER_TYPES;
    while (!r.bad && options_next(&r, &option))
        if (!read_option(d, option, &given, problem)) return false;
    return r.bad ? fail(problem, "the definition has an unknown format")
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
           (option_take_prefix(&prefix, name) && str_begins(str_of(suffix), prefix));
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
    return d->action != ACTION_PUBLISH && own_key_begins_with(name, CONSUMER_DEAD_LETTERS, prefix);
}
