/* Search indexes and their aliases. See import.h.
 *
 * FT.INFO does not list aliases, and Redis has FT.ALIASLIST only from 8.10 on. For older servers,
 * each string in the snapshot's search data and each name in a replicated alias command is a
 * candidate. A candidate is an alias if FT.INFO accepts it and reports another name. */
#include "cli/import/import.h"

#include "base/escape.h"
#include "cli/import/index_definition.h"
#include "model/kv/redis/rdb_foreign.h"
#include "wire/resp/resp.h"

#include <errno.h>

#define CREATED_FILE    "indexes"
#define DICTIONARY_TYPE "scdtype00" /* RediSearch's module type for spelling dictionaries */
#define NAME_BYTES_MAX  1024

enum kind { INDEX, ALIAS }; /* the database number of a name in a struct import_keys */

struct sync {
    struct import *import;
    struct loader *source;
    u64 source_db;
    struct import_keys at_source;
    struct buf reply; /* the latest one */
    bool lacks_alias_list;
};

static str name_of(const struct import_key *k) { return str_from(k->bytes, k->len); }

static bool is_error(const struct buf *reply) { return buf_bytes(reply)[0] == '-'; }

static str error_text(const struct buf *reply) { return resp_line_text(buf_str(reply)); }

static str elements_of(const struct buf *reply)
{
    i64 count;
    str rest;

    return resp_take_number(buf_str(reply), '*', &count, &rest) ? rest : STR("");
}

static bool next_name(str *rest, str *name) { return rest->len && import_take_value(rest, name); }

static bool ask(struct sync *s, struct loader *l, const str *words, u32 count)
{
    l->db = l == s->source ? s->source_db : 0;
    buf_clear(&s->reply);
    return loader_ask_words(l, words, count, &s->reply) || import_fail(s->import, "%s", l->problem);
}

/* ---- The report ---- */

static void report(struct import *m, const char *what, str name, enum import_mark mark, str reason)
{
    struct buf text = {0};

    if (str_begins(reason, STR("ERR "))) (void)str_next_word(&reason);
    buf_printf(&text, "%s ", what);
    escape_word(&text, name);
    buf_append_text(&text, ": ");
    escape_append(&text, reason);
    import_set_aside(m, IMPORT_DB_INDEX, buf_str(&text), mark);
    buf_done(&text);
}

static const char *noun_of(enum kind kind) { return kind == INDEX ? "index" : "index alias"; }

static void report_refusal(struct sync *s, enum kind kind, str name)
{
    str error = error_text(&s->reply);
    bool has_remedy = str_begins(error, STR("NOPERM")) || str_begins(error, STR("ELSEWHERE"));

    report(s->import, noun_of(kind), name, has_remedy ? KEY_REFUSED : KEY_UNSUPPORTED, error);
}

/* The comparison that follows replaces all earlier verdicts, including that on the snapshot. */
static void forget_verdicts(struct import *m)
{
    u64 at = 0;

    for (struct import_key *k; (k = import_keys_next(&m->aside, &at));)
        if (k->db == IMPORT_DB_INDEX ||
            (k->db == IMPORT_DB_MODULE && str_equal(name_of(k), STR(IMPORT_INDEX_MODULE))))
            k->mark = KEY_BY_VALUE;
}

static void warn_once(struct import *m, const char *what, str reason)
{
    if (m->has_warned_of_indexes) return;
    m->has_warned_of_indexes = true;
    fprintf(stderr,
            "import: warning: the source does not list its %s (%.*s), so none is imported\n", what,
            (int)size_min(reason.len, 120), (const char *)reason.at);
}

/* ---- Changes of the target ---- */

static bool is_created(const struct import *m, enum kind kind, str name)
{
    return import_keys_find(&m->created_indexes, (u8)kind, name);
}

/* The name is saved first, so that a resumed import knows its own definitions. */
static bool create(struct sync *s, enum kind kind, const str *words, u32 count)
{
    struct import *m = s->import;
    bool is_new = !is_created(m, kind, words[1]);
    struct import_key *k = import_keys_add(&m->created_indexes, (u8)kind, words[1]);

    m->wrote = true;
    if (is_new && !keys_append(m->o.dir, CREATED_FILE, k))
        return import_fail(m, "cannot write into %s: %s", m->o.dir, strerror(errno));
    if (!ask(s, &m->to, words, count)) return false;
    if (is_error(&s->reply)) report_refusal(s, kind, words[1]);
    return true;
}

/* The target lacks the source's definition. False: it stays so, and the report says why. */
static bool may_write(struct import *m, enum kind kind, str name, bool is_taken)
{
    bool is_foreign = is_taken && !is_created(m, kind, name) &&
                      m->o.on_conflict != CONFLICT_REPLACE;

    if (m->o.verify)
        report(m, noun_of(kind), name, KEY_DIFFERENT,
               is_taken ? STR("it differs from the source's") : STR("the target lacks it"));
    else if (is_foreign && m->o.on_conflict == CONFLICT_FAIL)
        report(m, noun_of(kind), name, KEY_IN_THE_WAY,
               STR("the target has another definition with that name (--on-conflict)"));
    return !m->o.verify && !m->o.dry_run && !is_foreign;
}

static bool remove_dropped(struct sync *s, enum kind kind)
{
    struct import *m = s->import;
    str command = kind == INDEX ? STR("FT.DROPINDEX") : STR("FT.ALIASDEL");
    u64 at = 0;
    bool ok = true;

    for (struct import_key *k; ok && (k = import_keys_next(&m->created_indexes, &at));) {
        if (k->db != kind || import_keys_find(&s->at_source, k->db, name_of(k))) continue;
        ok = ask(s, &m->to, WORDS(command, name_of(k)));
        if (ok && str_begins(buf_str(&s->reply), STR("-NOPERM")))
            report_refusal(s, kind, name_of(k));
    }
    return ok;
}

/* ---- Aliases ---- */

static bool copy_alias(struct sync *s, str alias, str index)
{
    struct import *m = s->import;

    import_keys_add(&s->at_source, ALIAS, alias);
    if (!ask(s, &m->to, WORDS(STR("FT.ALIASLIST"), index))) return false;
    for (str rest = elements_of(&s->reply), name; next_name(&rest, &name);)
        if (str_equal(name, alias)) return true;
    if (!ask(s, &m->to, WORDS(STR("FT.ALIASLIST"), alias))) return false; /* it resolves aliases */
    return !may_write(m, ALIAS, alias, !is_error(&s->reply)) ||
           create(s, ALIAS, WORDS(STR("FT.ALIASUPDATE"), alias, index));
}

static bool copy_listed_aliases(struct sync *s, str index)
{
    bool ok = true;

    if (!ask(s, s->source, WORDS(STR("FT.ALIASLIST"), index))) return false;
    s->lacks_alias_list |= is_error(&s->reply);
    str aliases = str_copy(elements_of(&s->reply));
    for (str rest = aliases, alias; ok && next_name(&rest, &alias);)
        ok = copy_alias(s, alias, index);
    str_free(&aliases);
    return ok;
}

static bool probe_alias(struct sync *s, str name)
{
    if (import_keys_find(&s->at_source, INDEX, name) ||
        import_keys_find(&s->at_source, ALIAS, name))
        return true;
    if (!ask(s, s->source, WORDS(STR("FT.INFO"), name))) return false;
    str index = str_copy(index_info_text(buf_str(&s->reply), "index_name"));
    bool ok = !import_keys_find(&s->at_source, INDEX, index) || copy_alias(s, name, index);
    str_free(&index);
    return ok;
}

static bool probe_aliases(struct sync *s)
{
    struct import *m = s->import;
    u64 at = 0;
    bool ok = true;

    if (m->has_no_snapshot && !m->o.verify)
        warn_once(m, "index aliases", STR("it allows neither FT.ALIASLIST nor replication"));
    for (struct import_key *k; (k = import_keys_next(&m->created_indexes, &at));)
        if (k->db == ALIAS) import_keys_add(&m->alias_candidates, ALIAS, name_of(k));
    at = 0;
    for (struct import_key *k; ok && (k = import_keys_next(&m->alias_candidates, &at));)
        ok = probe_alias(s, name_of(k));
    return ok;
}

/* ---- Indexes ---- */

typedef bool (*definition_fn)(str info, struct buf *out, struct problem *error);

static bool agree_by(definition_fn read, str info, str other_info)
{
    struct problem error = {0};
    struct buf a = {0}, b = {0};
    bool agree = read(info, &a, &error) && read(other_info, &b, &error) &&
                 str_equal(buf_str(&a), buf_str(&b));

    buf_done(&a);
    buf_done(&b);
    return agree;
}

static bool create_index(struct sync *s, str name, str definition)
{
    struct buf request = {0};
    str *words;
    u32 count;

    words_encode(WORDS(STR("FT.CREATE"), name), &request);
    buf_append_str(&request, definition);
    bool is_whole = words_decode(buf_str(&request), &words, &count);
    assert(is_whole);
    bool ok = create(s, INDEX, words, count);
    mem_free(words);
    buf_done(&request);
    return ok;
}

static bool put_index(struct sync *s, str name, str info, str definition)
{
    struct import *m = s->import;

    if (!ask(s, &m->to, WORDS(STR("FT.INFO"), name))) return false;
    str here = buf_str(&s->reply);
    bool is_taken = str_equal(index_info_text(here, "index_name"), name);
    if (is_taken && (agree_by(index_definition_read, info, here) ||
                     agree_by(index_definition_rebuild, info, here)))
        return true;
    if (!may_write(m, INDEX, name, is_taken)) return true;
    return (!is_taken || ask(s, &m->to, WORDS(STR("FT.DROPINDEX"), name))) &&
           create_index(s, name, definition);
}

static bool check_synonyms(struct sync *s, str index)
{
    if (!ask(s, s->source, WORDS(STR("FT.SYNDUMP"), index))) return false;
    if (str_begins(buf_str(&s->reply), STR("-NOPERM")))
        warn_once(s->import, "synonyms", error_text(&s->reply));
    if (elements_of(&s->reply).len)
        report(s->import, "the synonyms of index", index, KEY_UNSUPPORTED,
               STR("Quorate has no synonyms"));
    return true;
}

static bool copy_index(struct sync *s, str name)
{
    struct problem error = {0};
    struct buf definition = {0};

    if (!ask(s, s->source, WORDS(STR("FT.INFO"), name))) return false;
    /* Redis indexes only database 0. At a Quorate source the number selects a keyspace. */
    if (s->source_db && !index_info_member(buf_str(&s->reply), "definition").len) return true;
    import_keys_add(&s->at_source, INDEX, name);
    if (is_error(&s->reply)) {
        report_refusal(s, INDEX, name);
        return true;
    }
    str info = str_copy(buf_str(&s->reply));
    bool is_supported = index_definition_read(info, &definition, &error);
    if (!is_supported) report(s->import, noun_of(INDEX), name, KEY_UNSUPPORTED, str_of(error.text));
    bool ok = !is_supported ||
              (put_index(s, name, info, buf_str(&definition)) && check_synonyms(s, name));
    str_free(&info);
    buf_done(&definition);
    return ok && copy_listed_aliases(s, name);
}

/* s->reply is that of FT._LIST. */
static bool copy_listed_indexes(struct sync *s)
{
    str names = str_copy(elements_of(&s->reply));
    bool ok = true;

    for (str rest = names, name; ok && next_name(&rest, &name);)
        if (!import_keys_find(&s->at_source, INDEX, name)) ok = copy_index(s, name);
    str_free(&names);
    return ok && (!s->lacks_alias_list || probe_aliases(s));
}

bool import_compare_indexes(struct import *m)
{
    struct sync s = {.import = m};
    bool ok = true, is_listed = false;

    m->indexes_changed = false;
    if (m->goes_on && !m->created_indexes.count)
        (void)keys_read(m->o.dir, CREATED_FILE, &m->created_indexes);
    for (u32 i = 0; ok && i < m->feed_count; i++) {
        s.source = &m->feeds[i].ask;
        if (!import_source_db(&m->feeds[i], 0, &s.source_db)) continue;
        ok = ask(&s, s.source, WORDS(STR("FT._LIST")));
        if (ok && is_error(&s.reply) &&
            !str_begins(error_text(&s.reply), STR("ERR unknown command")))
            warn_once(m, "search indexes", error_text(&s.reply));
        if (!ok || is_error(&s.reply)) continue;
        if (!is_listed) forget_verdicts(m);
        is_listed = true;
        ok = copy_listed_indexes(&s);
    }
    if (ok && is_listed && !m->o.verify && !m->o.dry_run)
        ok = remove_dropped(&s, ALIAS) && remove_dropped(&s, INDEX);
    import_keys_done(&m->alias_candidates);
    import_keys_done(&s.at_source);
    buf_done(&s.reply);
    return ok;
}

/* ---- Snapshots and replicated commands ---- */

static void add_candidate(void *context, str name)
{
    if (name.len && !name.at[name.len - 1]) name.len--; /* RediSearch saves the terminator */
    if (name.len && name.len <= NAME_BYTES_MAX) import_keys_add(context, ALIAS, name);
}

void import_note_module(struct import *m, const char *module, str data)
{
    struct import_keys strings = {0};
    bool has_indexes = !strcmp(module, IMPORT_INDEX_MODULE);
    bool is_of_search = has_indexes || !strcmp(module, DICTIONARY_TYPE);

    /* RediSearch writes both records even if it has no index and no dictionary. */
    if (is_of_search) rdb_each_module_string(data, add_candidate, &strings);
    if (!is_of_search || strings.count)
        import_set_aside(m, IMPORT_DB_MODULE, str_of(module), KEY_UNSUPPORTED);
    if (has_indexes) import_keys_merge(&m->alias_candidates, &strings);
    import_keys_done(&strings);
}

void import_note_index_write(struct import *m, const str *words, u32 count)
{
    str name = words[0];

    if (name.len && name.at[0] == '_') name = str_from(name.at + 1, name.len - 1);
    if (!m->o.is_server || name.len < 3 || !str_is_word(str_from(name.at, 3), "ft.")) return;
    m->indexes_changed = true;
    if (count == 3) add_candidate(&m->alias_candidates, words[1]);
}
