/* The keys that a user may use in one keyspace: sorted, disjoint intervals for reading and for
 * writing, so that a check is one binary search. See range.h. */
#include "security/auth/range.h"

#include "base/glob.h"
#include "base/search.h"

#include <stdlib.h>

struct interval {
    str from, to; /* owned. `to` is exclusive; empty: there is no upper bound */
};

struct key_set {
    struct interval *intervals;
    u32 count, cap;
    str *patterns; /* owned; the globs that are not intervals */
    u32 pattern_count, pattern_cap;
};

struct auth_keys {
    struct key_set read, write;
};

/* ---- building ---- */

static void add_interval(struct key_set *s, struct auth_range r)
{
    struct buf to = {0};

    if (!r.end.len) {
        buf_append_str(&to, r.key);
        buf_append_u8(&to, 0);
    } else if (!str_equal(r.end, STR("\0"))) {
        buf_append_str(&to, r.end);
    }
    /* No key is empty, so an interval from the lowest key also covers a range that starts at "". */
    str from = str_equal(r.key, STR("\0")) ? (str){0} : r.key;
    s->intervals = mem_grow(s->intervals, s->count, &s->cap, sizeof *s->intervals);
    s->intervals[s->count++] = (struct interval){str_copy(from), str_copy(buf_str(&to))};
    buf_done(&to);
}

static void add_range(struct auth_keys *k, u8 access, struct auth_range r)
{
    if (access & AUTH_READ) add_interval(&k->read, r);
    if (access & AUTH_WRITE) add_interval(&k->write, r);
}

static void add_prefix(struct auth_keys *k, u8 access, str prefix)
{
    struct buf end = {0};

    auth_prefix_end(prefix, &end);
    add_range(k, access, (struct auth_range){prefix, buf_str(&end)});
    buf_done(&end);
}

static void add_glob(struct key_set *s, str pattern)
{
    s->patterns = mem_grow(s->patterns, s->pattern_count, &s->pattern_cap, sizeof *s->patterns);
    s->patterns[s->pattern_count++] = str_copy(pattern);
}

static void add_pattern(struct auth_keys *k, u8 access, str pattern)
{
    size_t literal = 0;

    if (!pattern.len) return;
    while (literal < pattern.len && !strchr("*?[\\", pattern.at[literal])) literal++;
    if (literal == pattern.len) {
        add_range(k, access, (struct auth_range){.key = pattern});
    } else if (literal == pattern.len - 1 && pattern.at[literal] == '*') {
        add_prefix(k, access, str_from(pattern.at, literal));
    } else {
        if (access & AUTH_READ) add_glob(&k->read, pattern);
        if (access & AUTH_WRITE) add_glob(&k->write, pattern);
    }
}

struct builder {
    struct auth_keys *keys;
    str keyspace;
    enum auth_key_sources sources;
    struct buf bytes;
};

static void add_set(void *context, const struct auth_set *s, u8 access)
{
    struct builder *b = context;

    if (b->sources == AUTH_RANGE_RULES) access = 0;
    if (s->all_keys) add_prefix(b->keys, access, (str){0});
    for (u32 i = 0; i < s->count; i++) {
        const struct auth_word *w = &s->words[i];
        struct auth_range_rule rule;

        if (w->kind == AUTH_KEY) add_pattern(b->keys, access & w->access, w->text);
        if (w->kind == AUTH_RANGE && auth_range_parse(w->text, &b->bytes, &rule) &&
            str_equal(rule.keyspace, b->keyspace))
            add_range(b->keys, w->access, rule.range);
    }
}

static int by_start(const void *a, const void *b)
{
    const struct interval *x = a, *y = b;

    return str_compare(x->from, y->from);
}

/* Joins the intervals that overlap or touch. */
static void merge(struct key_set *s)
{
    if (!s->count) return;
    qsort(s->intervals, s->count, sizeof *s->intervals, by_start);
    struct interval *last = s->intervals;

    for (u32 i = 1; i < s->count; i++) {
        struct interval next = s->intervals[i];

        if (last->to.len && str_compare(next.from, last->to) > 0) {
            *++last = next;
            continue;
        }
        str_free(&next.from);
        if (last->to.len && (!next.to.len || str_compare(next.to, last->to) > 0)) {
            str_free(&last->to);
            last->to = next.to;
        } else {
            str_free(&next.to);
        }
    }
    s->count = (u32)(last - s->intervals) + 1;
}

struct auth_keys *auth_keys_new(const struct auth_user *u, str keyspace,
                                const struct auth_place *place, enum auth_key_sources sources)
{
    struct builder b = {
        .keys = mem_zalloc(sizeof *b.keys), .keyspace = keyspace, .sources = sources};

    auth_visit_sets(u, keyspace, place, add_set, &b);
    buf_done(&b.bytes);
    merge(&b.keys->read);
    merge(&b.keys->write);
    return b.keys;
}

static void key_set_done(struct key_set *s)
{
    for (u32 i = 0; i < s->count; i++) {
        str_free(&s->intervals[i].from);
        str_free(&s->intervals[i].to);
    }
    for (u32 i = 0; i < s->pattern_count; i++) str_free(&s->patterns[i]);
    mem_free(s->intervals);
    mem_free(s->patterns);
}

void auth_keys_free(struct auth_keys *k)
{
    if (!k) return;
    key_set_done(&k->read);
    key_set_done(&k->write);
    mem_free(k);
}

/* ---- checking ---- */

static bool is_single_key(struct auth_range r)
{
    return !r.end.len || auth_range_is_empty(r) ||
           (r.key.len && r.end.len == r.key.len + 1 && str_begins(r.end, r.key) &&
            r.end.at[r.key.len] == 0);
}

static bool interval_covers(const struct interval *i, struct auth_range r)
{
    if (!i->to.len) return true;
    if (is_single_key(r)) return str_compare(r.key, i->to) < 0;
    return !str_equal(r.end, STR("\0")) && str_compare(r.end, i->to) <= 0;
}

static bool covers(const struct key_set *s, struct auth_range r)
{
    u32 after;

    LOWER_BOUND(after, s->count, str_compare(s->intervals[after].from, r.key) <= 0);
    if (after && interval_covers(&s->intervals[after - 1], r)) return true;
    if (!is_single_key(r)) return false;
    for (u32 i = 0; i < s->pattern_count; i++)
        if (glob_match(s->patterns[i], r.key)) return true;
    return false;
}

bool auth_keys_cover(const struct auth_keys *k, u8 access, struct auth_range r)
{
    assert(access & (AUTH_READ | AUTH_WRITE));
    return (!(access & AUTH_READ) || covers(&k->read, r)) &&
           (!(access & AUTH_WRITE) || covers(&k->write, r));
}

bool auth_keys_has_any(const struct auth_keys *k, u8 access)
{
    return (access & AUTH_READ && (k->read.count || k->read.pattern_count)) ||
           (access & AUTH_WRITE && (k->write.count || k->write.pattern_count));
}
