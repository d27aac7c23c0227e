/* JSON commands on values of one type: arrays, objects, strings, numbers and booleans. With
 * JSONPath they reply with an array, which has a null for each match of another type. */
#include "model/kv/redis/json.h"

#include <stdio.h>

struct operation;

struct typed_call {
    struct json_call j;
    const struct operation *operation;
    i64 numbers[2]; /* from the arguments */
};

struct operation {
    enum doc_type type; /* DOC_FLOAT: any number */
    const char *type_name;
    /* Replies for one match, and adds its edits. */
    bool (*run)(struct typed_call *t, const struct doc_match *m, str value);
    /* With a legacy path, what gives a null in place of an error: */
    bool null_without_key, null_without_match;
};

static struct resp_writer *writer_of(const struct typed_call *t) { return &t->j.call->w; }

static bool fits(const struct operation *o, str value)
{
    return o->type == DOC_FLOAT ? doc_is_number(value) : doc_type_of(value) == o->type;
}

static bool run_one(struct typed_call *t, const struct doc_match *m)
{
    struct json_call *j = &t->j;

    return json_ok(j, doc_spend(&j->meter, 64 + m->len) ? OK : ERR_TOO_BIG) &&
           t->operation->run(t, m, json_value_at(j, m)) && kv_reply_fits(j->call, j->reply_at);
}

static bool run_all(struct typed_call *t)
{
    struct json_call *j = &t->j;

    resp_array(writer_of(t), j->matches.count);
    for (u32 i = 0; i < j->matches.count; i++) {
        if (!fits(t->operation, json_value_at(j, &j->matches.at[i])))
            resp_null(writer_of(t));
        else if (!run_one(t, &j->matches.at[i]))
            return false;
    }
    return true;
}

/* A read replies for the first match. A write changes all that fit, and replies for the last. */
static bool run_legacy(struct typed_call *t)
{
    struct json_call *j = &t->j;
    bool writes = j->call->command->flags & CMD_WRITE, has_run = false;
    char problem[64];

    if (!j->matches.count && t->operation->null_without_match) {
        resp_null(writer_of(t));
        return true;
    }
    for (u32 i = 0; i < j->matches.count && (writes || i == 0); i++) {
        if (!fits(t->operation, json_value_at(j, &j->matches.at[i]))) continue;
        buf_truncate(writer_of(t)->out, j->reply_at);
        if (!run_one(t, &j->matches.at[i])) return false;
        has_run = true;
    }
    if (has_run) return true;
    snprintf(problem, sizeof problem, "does not exist or not %s", t->operation->type_name);
    return json_refuse_path(j, problem);
}

/* The path is argument 2, if `has_path`. */
static bool run(struct typed_call *t, bool has_path)
{
    struct json_call *j = &t->j;
    const struct kv_call *c = j->call;

    if (!json_find(j, c->argv[1]) || !json_take_path(j, has_path ? c->argv[2] : STR(".")))
        return false;
    if (!j->found && j->is_legacy && t->operation->null_without_key) {
        resp_null(writer_of(t));
        return true;
    }
    if (!j->found) return json_refuse_absent(j);
    return json_select(j) && (j->is_legacy ? run_legacy(t) : run_all(t));
}

static void begin(struct typed_call *t, struct kv_call *c, const struct operation *o)
{
    json_begin(&t->j, c);
    t->operation = o;
    t->numbers[0] = t->numbers[1] = 0;
}

static void finish(struct typed_call *t, bool has_arguments, bool has_path)
{
    if (has_arguments && run(t, has_path)) (void)json_save(&t->j, NULL);
    json_end(&t->j);
}

static bool has_at_most(struct kv_call *c, u32 argc)
{
    if (c->argc > argc) command_reply_arity(&c->w, c->command);
    return c->argc <= argc;
}

/* A command with a key, perhaps a path, and nothing else. */
static void run_plain(struct kv_call *c, const struct operation *o)
{
    struct typed_call t;

    begin(&t, c, o);
    finish(&t, has_at_most(c, 3), c->argc > 2);
}

static bool take_values(struct typed_call *t, u32 from)
{
    const struct kv_call *c = t->j.call;

    for (u32 i = from; i < c->argc; i++)
        if (!json_take_value(&t->j, c->argv[i])) return false;
    return true;
}

/* Up to two, as far as the command has them. */
static bool take_numbers(struct typed_call *t, u32 from)
{
    struct kv_call *c = t->j.call;

    for (u32 i = 0; i < 2 && from + i < c->argc; i++)
        if (!kv_get_i64(c, c->argv[from + i], &t->numbers[i])) return false;
    return true;
}

/* ---- Arrays ---- */

static size_t offset_of(const struct typed_call *t, const u8 *at)
{
    return (size_t)(at - t->j.row.value.at);
}

static str element_at(struct typed_call *t, str array, i64 index)
{
    struct doc_items items = doc_items_metered(array, t->j.meter.work);
    struct doc_item item = {0};

    for (i64 i = 0; i <= index && doc_next_item(&items, &item); i++) {
    }
    return item.value;
}

/* A negative index counts from the end. The result lies in 0 to `most`. */
static i64 clamp_index(i64 index, i64 count, i64 most)
{
    if (index < 0) index += count;
    return index < 0 ? 0 : index > most ? most : index;
}

static bool reply_item_count(struct typed_call *t, const struct doc_match *m, str value)
{
    (void)m;
    resp_integer(writer_of(t), (i64)doc_count_items(value, t->j.meter.work));
    return true;
}

void cmd_json_arrlen(struct kv_call *c)
{
    static const struct operation o = {DOC_ARRAY, "an array", reply_item_count, true, false};

    run_plain(c, &o);
}

/* numbers: the index, and how many values there are. */
static bool insert_at(struct typed_call *t, const struct doc_match *m, str array, i64 index,
                      i64 count)
{
    struct json_call *j = &t->j;

    if (index == count) {
        doc_edit_append(&j->edits, j->row.value, m, buf_str(&j->values));
    } else {
        buf_clear(&j->scratch);
        buf_append_str(&j->scratch, buf_str(&j->values));
        buf_append_u8(&j->scratch, ',');
        doc_edit_splice(&j->edits, offset_of(t, element_at(t, array, index).at), 0,
                        buf_str(&j->scratch));
    }
    resp_integer(writer_of(t), count + t->numbers[1]);
    return json_values_fit(j, m->depth + 1);
}

static bool append(struct typed_call *t, const struct doc_match *m, str array)
{
    i64 count = (i64)doc_count_items(array, t->j.meter.work);

    return insert_at(t, m, array, count, count);
}

void cmd_json_arrappend(struct kv_call *c)
{
    static const struct operation o = {DOC_ARRAY, "an array", append, false, false};
    struct typed_call t;

    begin(&t, c, &o);
    t.numbers[1] = c->argc - 3;
    finish(&t, take_values(&t, 3), true);
}

static bool insert(struct typed_call *t, const struct doc_match *m, str array)
{
    i64 count = (i64)doc_count_items(array, t->j.meter.work), index = t->numbers[0];

    if (index < -count || index > count) return json_refuse(&t->j, "ERR index out of bounds");
    return insert_at(t, m, array, index < 0 ? index + count : index, count);
}

void cmd_json_arrinsert(struct kv_call *c)
{
    static const struct operation o = {DOC_ARRAY, "an array", insert, false, false};
    struct typed_call t;

    begin(&t, c, &o);
    t.numbers[1] = c->argc - 4;
    finish(&t, kv_get_i64(c, c->argv[3], &t.numbers[0]) && take_values(&t, 4), true);
}

/* numbers: where to start, and where to stop; 0 is the end. An integer never equals a float. */
static bool find(struct typed_call *t, const struct doc_match *m, str array)
{
    struct doc_items items = doc_items_metered(array, t->j.meter.work);
    struct doc_item item;
    str wanted = buf_str(&t->j.values);
    i64 count = (i64)doc_count_items(array, t->j.meter.work), found = -1;
    i64 start = clamp_index(t->numbers[0], count, count - 1);
    i64 stop = t->numbers[1] ? clamp_index(t->numbers[1], count, count) : count;

    (void)m;
    for (i64 i = 0; i < stop && found < 0 && doc_next_item(&items, &item); i++)
        if (i >= start && doc_type_of(item.value) == doc_type_of(wanted) &&
            doc_equal(item.value, wanted, &t->j.meter))
            found = i;
    resp_integer(writer_of(t), found);
    return true;
}

void cmd_json_arrindex(struct kv_call *c)
{
    static const struct operation o = {DOC_ARRAY, "an array", find, false, false};
    struct typed_call t;

    begin(&t, c, &o);
    finish(&t, has_at_most(c, 6) && json_take_value(&t.j, c->argv[3]) && take_numbers(&t, 4), true);
}

static bool pop(struct typed_call *t, const struct doc_match *m, str array)
{
    i64 count = (i64)doc_count_items(array, t->j.meter.work);

    (void)m;
    if (!count) {
        resp_null(writer_of(t));
        return true;
    }
    str element = element_at(t, array, clamp_index(t->numbers[0], count, count - 1));
    doc_edit_remove(&t->j.edits, offset_of(t, element.at), offset_of(t, element.at) + element.len);
    resp_bulk(writer_of(t), element);
    return true;
}

void cmd_json_arrpop(struct kv_call *c)
{
    static const struct operation o = {DOC_ARRAY, "an array", pop, false, false};
    struct typed_call t;

    begin(&t, c, &o);
    t.numbers[0] = -1;
    finish(&t, has_at_most(c, 4) && take_numbers(&t, 3), c->argc > 2);
}

static void drop_bytes(struct typed_call *t, const u8 *from, const u8 *to)
{
    if (from < to) doc_edit_splice(&t->j.edits, offset_of(t, from), (size_t)(to - from), STR(""));
}

/* numbers: the first and the last element to keep. */
static bool trim(struct typed_call *t, const struct doc_match *m, str array)
{
    i64 count = (i64)doc_count_items(array, t->j.meter.work);
    i64 first = clamp_index(t->numbers[0], count, count);
    i64 last = clamp_index(t->numbers[1], count, count - 1);
    const u8 *begin = array.at + 1, *end = array.at + array.len - 1;

    (void)m;
    if (!count || first > last) {
        drop_bytes(t, begin, end);
        resp_integer(writer_of(t), 0);
        return true;
    }
    str final = element_at(t, array, last);
    drop_bytes(t, begin, element_at(t, array, first).at);
    drop_bytes(t, final.at + final.len, end);
    resp_integer(writer_of(t), last - first + 1);
    return true;
}

void cmd_json_arrtrim(struct kv_call *c)
{
    static const struct operation o = {DOC_ARRAY, "an array", trim, false, false};
    struct typed_call t;

    begin(&t, c, &o);
    finish(&t, take_numbers(&t, 3), true);
}

/* ---- Objects ---- */

void cmd_json_objlen(struct kv_call *c)
{
    static const struct operation o = {DOC_OBJECT, "an object", reply_item_count, true, true};

    run_plain(c, &o);
}

static str unescaped(struct typed_call *t, str canonical)
{
    buf_clear(&t->j.scratch);
    doc_unescape(canonical, &t->j.scratch);
    return buf_str(&t->j.scratch);
}

static bool reply_names(struct typed_call *t, const struct doc_match *m, str object)
{
    struct doc_items items = doc_items_metered(object, t->j.meter.work);
    struct doc_item item;

    (void)m;
    resp_array(writer_of(t), doc_count_items(object, t->j.meter.work));
    while (doc_next_item(&items, &item)) resp_bulk(writer_of(t), unescaped(t, item.name));
    return true;
}

void cmd_json_objkeys(struct kv_call *c)
{
    static const struct operation o = {DOC_OBJECT, "an object", reply_names, true, true};

    run_plain(c, &o);
}

/* ---- Strings ---- */

static bool reply_length(struct typed_call *t, const struct doc_match *m, str string)
{
    (void)m;
    resp_integer(writer_of(t), (i64)unescaped(t, doc_inside(string)).len);
    return true;
}

void cmd_json_strlen(struct kv_call *c)
{
    static const struct operation o = {DOC_STRING, "a string", reply_length, true, false};

    run_plain(c, &o);
}

static bool append_text(struct typed_call *t, const struct doc_match *m, str string)
{
    str more = buf_str(&t->j.values);

    if (doc_type_of(more) != DOC_STRING)
        return json_refuse(&t->j, "ERR the value to append is not a JSON string");
    size_t len = unescaped(t, doc_inside(string)).len;
    doc_edit_splice(&t->j.edits, m->at + m->len - 1, 0, doc_inside(more));
    resp_integer(writer_of(t), (i64)(len + unescaped(t, doc_inside(more)).len));
    return json_values_fit(&t->j, 0);
}

void cmd_json_strappend(struct kv_call *c)
{
    static const struct operation o = {DOC_STRING, "a string", append_text, false, false};
    struct typed_call t;

    begin(&t, c, &o);
    finish(&t, has_at_most(c, 4) && take_values(&t, c->argc - 1), c->argc > 3);
}

/* ---- Booleans ---- */

static bool toggle(struct typed_call *t, const struct doc_match *m, str value)
{
    bool now = value.at[0] == 'f';
    str text = now ? STR("true") : STR("false");

    doc_edit_replace(&t->j.edits, m, text);
    if (t->j.is_legacy)
        resp_bulk(writer_of(t), text);
    else
        resp_integer(writer_of(t), now);
    return true;
}

void cmd_json_toggle(struct kv_call *c)
{
    static const struct operation o = {DOC_BOOLEAN, "a bool", toggle, false, false};

    run_plain(c, &o);
}

/* ---- Numbers ---- */

/* The reply is the number's text as a RESP3 integer or double. numbers: the enum doc_operation. */
static bool calculate(struct typed_call *t, const struct doc_match *m, str number)
{
    struct json_call *j = &t->j;

    buf_clear(&j->scratch);
    if (!doc_is_number(buf_str(&j->values)))
        return json_refuse(j, "ERR the operand is not a number");
    if (!doc_calculate(number, (enum doc_operation)t->numbers[0], buf_str(&j->values), &j->scratch))
        return json_refuse(j, "ERR numeric overflow");
    str result = buf_str(&j->scratch);
    doc_edit_replace(&j->edits, m, result);
    buf_printf(writer_of(t)->out, "%c%.*s\r\n", doc_type_of(result) == DOC_INTEGER ? ':' : ',',
               STR_ARG(result));
    return true;
}

/* RESP2 clients get the same numbers as one JSON text. */
static void reply_as_text(struct json_call *j)
{
    struct resp_writer *w = &j->call->w;
    const u8 *at = buf_bytes(w->out) + j->reply_at, *end = buf_bytes(w->out) + w->out->len;
    struct buf text = {0};

    for (const u8 *line_end; (line_end = memchr(at, '\r', (size_t)(end - at))); at = line_end + 2) {
        if (*at != '*' && text.len > !j->is_legacy) buf_append_u8(&text, ',');
        if (*at == ':' || *at == ',')
            buf_append(&text, at + 1, (size_t)(line_end - at - 1));
        else
            buf_append_text(&text, *at == '*' ? "[" : "null");
    }
    if (!j->is_legacy) buf_append_u8(&text, ']');
    buf_truncate(w->out, j->reply_at);
    resp_bulk(w, buf_str(&text));
    buf_done(&text);
}

static void run_arithmetic(struct kv_call *c, enum doc_operation operation)
{
    static const struct operation o = {DOC_FLOAT, "a number", calculate, false, false};
    struct typed_call t;

    begin(&t, c, &o);
    t.numbers[0] = operation;
    if (take_values(&t, 3) && run(&t, true) && json_save(&t.j, NULL)) {
        if (c->w.proto < 3)
            reply_as_text(&t.j);
        else if (t.j.is_legacy)
            buf_splice(c->w.out, (struct splice){t.j.reply_at, 0, STR("*1\r\n")});
    }
    json_end(&t.j);
}

void cmd_json_numincrby(struct kv_call *c) { run_arithmetic(c, DOC_ADD); }

void cmd_json_nummultby(struct kv_call *c) { run_arithmetic(c, DOC_MULTIPLY); }
