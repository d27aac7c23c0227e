/* JSON commands on values of any type: SET, MSET, MERGE, GET, MGET, DEL, CLEAR and TYPE. */
#include "model/kv/redis/json.h"

#include "base/mutant.h"
#include "model/kv/state.h"

/* ---- SET, MSET, MERGE ---- */

enum set_mode { SET_ALWAYS, SET_IF_ABSENT, SET_IF_PRESENT, SET_MERGE };

/* The value to put in place of `old`, which is empty if there is none. */
static bool new_value(struct json_call *j, enum set_mode mode, str old, str *out)
{
    *out = buf_str(&j->values);
    if (mode != SET_MERGE) return true;
    buf_clear(&j->scratch);
    if (!json_ok(j, doc_merge(old, *out, &j->meter, &j->scratch))) return false;
    *out = buf_str(&j->scratch);
    return true;
}

static bool replace_matches(struct json_call *j, enum set_mode mode)
{
    str value;

    for (u32 i = 0; i < j->matches.count; i++) {
        const struct doc_match *m = &j->matches.at[i];
        if (!new_value(j, mode, json_value_at(j, m), &value)) return false;
        doc_edit_replace(&j->edits, m, value);
        if (!json_values_fit(j, m->depth)) return false;
    }
    return true;
}

static bool merge_matches(struct json_call *j)
{
    size_t bytes_max = kv_options(j->call->machine->kv)->value_bytes_max;

    for (u32 i = 0; i < j->matches.count; i++)
        if (!json_values_fit(j, j->matches.at[i].depth)) return false;
    buf_clear(&j->scratch);
    return json_ok(j, doc_spend(&j->meter, 64 * (u64)j->matches.count) ? OK : ERR_TOO_BIG) &&
           json_ok(j, doc_merge_matches(j->row.value, &j->matches, buf_str(&j->values), bytes_max,
                                        &j->meter, &j->scratch)) &&
           json_store(j, buf_str(&j->scratch));
}

/* The path has no match. It can add a member to an object, but no parents of it. */
static bool add_member(struct json_call *j, enum set_mode mode)
{
    struct buf member = {0};
    str name, value;

    if (!doc_path_is_static(j->path))
        return json_refuse(
            j, "ERR wrong static path: a new value needs a path of plain names and indexes");
    if (!doc_path_last_name(j->path, &name)) return json_refuse(j, "ERR array index out of range");
    if (!json_ok(j, doc_select_parents(j->path, j->row.value, &j->meter, &j->matches)))
        return false;
    const struct doc_match *parent = j->matches.at;
    if (!j->matches.count || doc_type_of(json_value_at(j, parent)) != DOC_OBJECT) return true;
    if (!json_values_fit(j, parent->depth + 1) || !new_value(j, mode, (str){0}, &value))
        return false;
    buf_printf(&member, "\"%.*s\":", STR_ARG(name));
    buf_append_str(&member, value);
    doc_edit_append(&j->edits, j->row.value, parent, buf_str(&member));
    buf_done(&member);
    return true;
}

/* `args`: key, path and value. */
static bool set(struct json_call *j, const str *args, enum set_mode mode, bool *is_set)
{
    str value;

    *is_set = false;
    buf_clear(&j->values);
    j->values_depth = 0;
    if (!json_find(j, args[0]) || !json_take_path(j, args[1]) || !json_take_value(j, args[2]))
        return false;
    if (mode == SET_IF_PRESENT && !j->found) return true;
    if (doc_path_is_root(j->path)) {
        *is_set = !(mode == SET_IF_ABSENT && j->found);
        return !*is_set || (new_value(j, mode, j->found ? j->row.value : (str){0}, &value) &&
                            json_store(j, value));
    }
    if (!j->found) return json_refuse(j, "ERR new objects must be created at the root");
    if (!json_select(j)) return false;
    if (mode == (j->matches.count ? SET_IF_ABSENT : SET_IF_PRESENT)) return true;
    if (mode == SET_MERGE && j->matches.count && j->call->view->has_rules_3)
        return *is_set = merge_matches(j);
    if (!(j->matches.count ? replace_matches(j, mode) : add_member(j, mode))) return false;
    *is_set = j->edits.count > 0;
    return json_save(j, NULL);
}

static void set_and_reply(struct kv_call *c, enum set_mode mode)
{
    struct json_call j;
    bool is_set;

    json_begin(&j, c);
    if (set(&j, c->argv + 1, mode, &is_set)) {
        if (is_set)
            kv_reply_ok(c);
        else
            resp_null(&c->w);
    }
    json_end(&j);
}

void cmd_json_set(struct kv_call *c)
{
    if (c->argc == 4)
        set_and_reply(c, SET_ALWAYS);
    else if (c->argc == 5 && str_is_word(c->argv[4], "nx"))
        set_and_reply(c, SET_IF_ABSENT);
    else if (c->argc == 5 && str_is_word(c->argv[4], "xx"))
        set_and_reply(c, SET_IF_PRESENT);
    else
        kv_reply_syntax_error(c);
}

void cmd_json_merge(struct kv_call *c) { set_and_reply(c, SET_MERGE); }

void cmd_json_mset(struct kv_call *c)
{
    struct json_call j;
    size_t notes = c->view->kv->notes.len;
    bool is_good = true, is_set;

    if ((c->argc - 1) % 3) {
        command_reply_arity(&c->w, c->command);
        return;
    }
    u64 mark = view_mark(c->view);
    json_begin(&j, c);
    for (u32 at = 1; at < c->argc && is_good; at += 3)
        is_good = set(&j, c->argv + at, SET_ALWAYS, &is_set) &&
                  (is_set || json_refuse_path(&j, "does not exist"));
    json_end(&j);
    if (is_good) {
        kv_reply_ok(c);
    } else if (!MUTANT(json_mset_keeps_half)) {
        view_back(c->view, mark);
        buf_truncate(&c->view->kv->notes, notes);
    }
}

/* ---- GET, MGET ---- */

/* Appends the first match, or an array of all. */
static bool put_matches(struct json_call *j, bool as_array, struct buf *out)
{
    size_t bytes_max = kv_reply_bytes_max(j->call->machine->kv);

    if (!as_array) {
        buf_append_str(out, json_value_at(j, j->matches.at));
    } else {
        buf_append_u8(out, '[');
        for (u32 i = 0; i < j->matches.count && out->len <= bytes_max; i++) {
            if (i) buf_append_u8(out, ',');
            buf_append_str(out, json_value_at(j, &j->matches.at[i]));
        }
        buf_append_u8(out, ']');
    }
    return out->len <= bytes_max ||
           json_refuse(j,
                       "TOOBIG limit=command.reply-bytes these values have more than %zu bytes; "
                       "ask for fewer at a time",
                       bytes_max);
}

struct get_options {
    struct doc_layout layout;
    str *paths;
    u32 count;
    bool are_legacy; /* all paths */
};

static bool take_get_options(struct json_call *j, struct get_options *o)
{
    const struct kv_call *c = j->call;

    for (u32 i = 2; i < c->argc; i++) {
        str word = c->argv[i];
        str *setting = str_is_word(word, "indent")    ? &o->layout.indent
                       : str_is_word(word, "newline") ? &o->layout.newline
                       : str_is_word(word, "space")   ? &o->layout.space
                                                      : NULL;
        if (setting && i + 1 == c->argc) return json_refuse(j, "ERR syntax error");
        if (setting) {
            *setting = c->argv[++i];
        } else if (!str_is_word(word, "noescape")) {
            o->paths[o->count++] = word;
            o->are_legacy &= doc_path_is_legacy(word);
        }
    }
    if (!o->count) o->paths[o->count++] = STR(".");
    return true;
}

static bool is_repeated(struct json_call *j, const struct get_options *o, u32 at)
{
    for (u32 i = 0; i < at && doc_spend(&j->meter, 8 + o->paths[at].len); i++)
        if (str_equal(o->paths[i], o->paths[at])) return true;
    return false;
}

/* Several paths give an object with a member for each. */
static bool put_paths(struct json_call *j, const struct get_options *o, struct buf *out)
{
    for (u32 i = 0; i < o->count; i++) {
        if (is_repeated(j, o, i)) continue;
        if (!json_take_path(j, o->paths[i]) || !json_select(j)) return false;
        if (o->are_legacy && !j->matches.count) return json_refuse_path(j, "does not exist");
        if (o->count > 1) {
            buf_append_text(out, i ? ",\"" : "{\"");
            doc_escape(o->paths[i], out);
            buf_append_text(out, "\":");
        }
        if (!put_matches(j, !o->are_legacy, out)) return false;
    }
    if (o->count > 1) buf_append_u8(out, '}');
    return true;
}

static void reply_text(struct json_call *j, const struct doc_layout *layout, str text)
{
    struct kv_call *c = j->call;

    if (layout->indent.len || layout->newline.len || layout->space.len) {
        /* What is too long is refused below. */
        err too_long = doc_print(text, layout, kv_reply_bytes_max(c->machine->kv), j->meter.work,
                                 &j->scratch);
        (void)too_long;
        text = buf_str(&j->scratch);
    }
    resp_bulk(&c->w, text);
    (void)kv_reply_fits(c, j->reply_at);
}

void cmd_json_get(struct kv_call *c)
{
    struct get_options o = {.paths = mem_alloc(c->argc * sizeof(str)), .are_legacy = true};
    struct json_call j;

    json_begin(&j, c);
    if (take_get_options(&j, &o) && json_find(&j, c->argv[1])) {
        if (!j.found)
            resp_null(&c->w);
        else if (put_paths(&j, &o, &j.values))
            reply_text(&j, &o.layout, buf_str(&j.values));
    }
    json_end(&j);
    mem_free(o.paths);
}

/* A key of another type counts as absent. */
static bool reply_of_key(struct json_call *j, str key)
{
    struct kv_call *c = j->call;

    j->found = view_find(c->view, c->db, key, &j->row) && j->row.head.type == HEAD_TYPE_JSON;
    if (c->view->failed || (j->found && !json_select(j))) return false;
    if (!j->found || (j->is_legacy && !j->matches.count)) {
        resp_null(&c->w);
        return true;
    }
    buf_clear(&j->values);
    if (!put_matches(j, !j->is_legacy, &j->values)) return false;
    resp_bulk(&c->w, buf_str(&j->values));
    return kv_reply_fits(c, j->reply_at);
}

void cmd_json_mget(struct kv_call *c)
{
    struct json_call j;

    json_begin(&j, c);
    bool is_good = json_take_path(&j, c->argv[c->argc - 1]);
    if (is_good) resp_array(&c->w, c->argc - 2);
    for (u32 at = 1; at + 1 < c->argc && is_good; at++) is_good = reply_of_key(&j, c->argv[at]);
    json_end(&j);
}

/* ---- DEL, CLEAR, TYPE ---- */

/* For a command with a key and perhaps a path. Without a key there are no matches. */
static bool select_optional_path(struct json_call *j)
{
    const struct kv_call *c = j->call;

    if (c->argc > 3) {
        command_reply_arity(&j->call->w, c->command);
        return false;
    }
    return json_find(j, c->argv[1]) && json_take_path(j, c->argc > 2 ? c->argv[2] : STR(".")) &&
           (!j->found || json_select(j));
}

static void delete_matches(struct json_call *j)
{
    struct kv_call *c = j->call;
    u32 deleted;

    if (j->found && doc_path_is_root(j->path)) {
        view_remove(c->view, c->db, j->key, &j->row);
        resp_integer(&c->w, 1);
        return;
    }
    for (u32 i = 0; i < j->matches.count; i++) {
        const struct doc_match *m = &j->matches.at[i];
        doc_edit_remove(&j->edits, m->item_at, m->at + m->len);
    }
    if (json_save(j, &deleted)) resp_integer(&c->w, deleted);
}

void cmd_json_del(struct kv_call *c)
{
    struct json_call j;

    json_begin(&j, c);
    if (select_optional_path(&j)) delete_matches(&j);
    json_end(&j);
}

void cmd_json_forget(struct kv_call *c) { cmd_json_del(c); }

static void clear_matches(struct json_call *j)
{
    u32 cleared;

    for (u32 i = 0; i < j->matches.count; i++) {
        const struct doc_match *m = &j->matches.at[i];
        str value = json_value_at(j, m);
        if (doc_is_container(value) && value.len > 2)
            doc_edit_replace(&j->edits, m, value.at[0] == '[' ? STR("[]") : STR("{}"));
        else if (doc_is_number(value) && doc_compare_numbers(value, STR("0")))
            doc_edit_replace(&j->edits, m, STR("0"));
    }
    if (json_save(j, &cleared)) resp_integer(&j->call->w, cleared);
}

void cmd_json_clear(struct kv_call *c)
{
    struct json_call j;

    json_begin(&j, c);
    if (select_optional_path(&j) && (j.found || json_refuse_absent(&j))) clear_matches(&j);
    json_end(&j);
}

static void reply_types(struct json_call *j)
{
    static const char *const names[] = {
        [DOC_NULL] = "null",    [DOC_BOOLEAN] = "boolean", [DOC_INTEGER] = "integer",
        [DOC_FLOAT] = "number", [DOC_STRING] = "string",   [DOC_ARRAY] = "array",
        [DOC_OBJECT] = "object"};
    struct resp_writer *w = &j->call->w;
    u32 count = j->is_legacy && j->matches.count ? 1 : j->matches.count;

    if (w->proto >= 3) resp_array(w, 1);
    if (!j->found || (j->is_legacy && !count))
        resp_null(w);
    else if (!j->is_legacy)
        resp_array(w, count);
    for (u32 i = 0; i < count; i++)
        resp_bulk_text(w, names[doc_type_of(json_value_at(j, &j->matches.at[i]))]);
}

void cmd_json_type(struct kv_call *c)
{
    struct json_call j;

    json_begin(&j, c);
    if (select_optional_path(&j)) reply_types(&j);
    json_end(&j);
}
