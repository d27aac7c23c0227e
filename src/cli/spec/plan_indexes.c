/* Search indexes and their aliases. Two definitions are equal if their schemas are. */
#include "cli/spec/plan_internal.h"

#include "model/search/schema.h"

#include <ctype.h>

/* One value is words with blanks between them. Each item of a list is one word. */
void index_encode(const struct spec_object *o, struct buf *out)
{
    if (o->field_count != 1) {
        for (u32 i = 0; i < o->field_count; i++) words_encode(&o->fields[i].value, 1, out);
        return;
    }
    str text = o->fields->value;
    for (size_t at = 0, end; at < text.len; at = end + 1) {
        for (end = at; end < text.len && !isspace(text.at[end]);) end++;
        if (end > at) words_encode(&(str){text.at + at, end - at}, 1, out);
    }
}

static struct search_schema *schema_of(const struct spec_object *o, struct problem *error)
{
    struct buf text = {0};

    index_encode(o, &text);
    struct search_schema *schema = search_schema_new(buf_str(&text), error);
    buf_done(&text);
    return schema;
}

/* ---- Comparison ---- */

static bool lists_are_equal(const str *a, u32 a_count, const str *b, u32 b_count)
{
    for (u32 i = 0; a && b && i < a_count && a_count == b_count; i++)
        if (!str_equal(a[i], b[i])) return false;
    return a_count == b_count;
}

/* `wanted` is `old`, perhaps with further fields. */
static bool extends(const struct search_schema *wanted, const struct search_schema *old)
{
    if (wanted->field_count < old->field_count || wanted->on_json != old->on_json ||
        !wanted->stop_words != !old->stop_words ||
        !lists_are_equal(wanted->prefixes, wanted->prefix_count, old->prefixes,
                         old->prefix_count) ||
        !lists_are_equal(wanted->stop_words, wanted->stop_word_count, old->stop_words,
                         old->stop_word_count) ||
        !str_equal_word(wanted->language, old->language) ||
        !str_equal(wanted->filter_text, old->filter_text))
        return false;
    for (u32 i = 0; i < old->field_count; i++) {
        const struct search_field *a = &wanted->fields[i], *b = &old->fields[i];
        if (!str_equal(a->name, b->name) || !str_equal(a->place.identifier, b->place.identifier) ||
            a->type != b->type || a->flags != b->flags || a->separator != b->separator)
            return false;
    }
    return true;
}

/* ---- Steps ---- */

static void add_command(struct planner *p, const str *head, u32 head_count,
                        const struct search_schema *s, u32 first_word)
{
    u32 count = head_count + s->word_count - first_word;
    str *words = mem_zalloc_array(count, sizeof *words);
    struct buf shown = {0};

    mem_copy(words, head, head_count * sizeof *words);
    for (u32 i = first_word; i < s->word_count; i++) {
        words[head_count + i - first_word] = s->words[i];
        buf_printf(&shown, "%s%.*s", shown.len ? " " : "", STR_ARG(s->words[i]));
    }
    step_note(p, first_word ? STR("new fields") : STR("definition"), STR(""), buf_str(&shown));
    step_command(p, words, count);
    buf_done(&shown);
    mem_free(words);
}

static void change_index(struct planner *p, const struct spec_object *o,
                         const struct search_schema *wanted, const struct spec_object *now)
{
    struct problem error = {0};
    struct search_schema *old = schema_of(now, &error);

    if (!old || !extends(wanted, old)) {
        (void)plan_fail(p, o, 0,
                        "the definition differs from the cluster's, and an index can only gain "
                        "fields at its end. Correct the file, or choose a new name and move an "
                        "alias to it");
    } else if (wanted->field_count > old->field_count) {
        u32 first = 0; /* a schema's texts lie in its definition */
        while (wanted->words[first].at != wanted->fields[old->field_count].place.identifier.at)
            first++;
        (void)step_begin(p, o, SPEC_CHANGE);
        add_command(p, (str[]){STR("FT.ALTER"), o->id.name, STR("SCHEMA"), STR("ADD")}, 4, wanted,
                    first);
    }
    search_schema_unref(old);
}

void plan_index(struct planner *p, const struct spec_object *o)
{
    const struct spec_object *now = spec_find(p->cluster, o->id);
    struct problem error = {0};

    if (!plan_has_only(p, o, "definition")) return;
    struct search_schema *wanted = schema_of(o, &error);
    if (!wanted) {
        buf_append_text(&p->reason, error.text);
        (void)plan_fail_reason(p, o);
    } else if (now) {
        change_index(p, o, wanted, now);
    } else if (sketch_definition(p, o) || plan_fail_reason(p, o)) {
        (void)step_begin(p, o, SPEC_CREATE);
        add_command(p, (str[]){STR("FT.CREATE"), o->id.name}, 2, wanted, 0);
    }
    search_schema_unref(wanted);
}

void plan_alias(struct planner *p, const struct spec_object *o)
{
    const struct spec_object *now = spec_find(p->cluster, o->id);
    str index = spec_value(o, "index"), old = now ? spec_value(now, "index") : STR("");

    if (!plan_has_only(p, o, "index")) return;
    if (p->options->prune &&
        !spec_find(p->file, (struct spec_id){SPEC_INDEX, o->id.keyspace, index})) {
        (void)plan_fail(p, o, 0, "with --prune, the file must list the index %.*s", STR_ARG(index));
        return;
    }
    if ((now && str_equal(old, index)) || !(sketch_definition(p, o) || plan_fail_reason(p, o)))
        return;
    (void)step_begin(p, o, now ? SPEC_CHANGE : SPEC_CREATE);
    step_note(p, STR("index"), old, index);
    step_command(p, (str[]){str_of(now ? "FT.ALIASUPDATE" : "FT.ALIASADD"), o->id.name, index}, 3);
}
