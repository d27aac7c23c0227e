/* Elements by their value: LPOS, LREM, LINSERT. Each element looked at is a step. */
#include "model/kv/redis/lists.h"

#include "base/arena.h"
#include "base/mutant.h"
#include "model/kv/state.h"

/* A walk that compares. */
struct search {
    struct kv_list_walk walk;
    str wanted;
    u32 left;              /* elements not looked at */
    struct mem_arena path; /* the walk's pages, once the cache is full; the caller frees it */
};

/* Nothing is evicted during a command, so the pages of a list beyond memory must bypass the cache. */
static bool compare_next(struct kv_call *c, struct search *s, bool *found)
{
    struct store *store = c->view->kv->store;
    struct mem_arena pages = {0};
    str element;

    if (!MUTANT(list_search_fills_cache)) (void)store_overflow_to(store, &pages);
    err e = kv_list_walk_next(&s->walk, &element);
    (void)store_overflow_to(store, NULL);
    *found = !e && str_equal(element, s->wanted);
    if (UNLIKELY(pages.blocks != NULL)) {
        if (!e) tree_cursor_copy_pages(&s->walk.cursor, &pages);
        mem_arena_done(&s->path);
        s->path = pages;
    }
    return kv_ok(c, e);
}

/* *found: at the next one of that value, which the walk has just left. False: as kv_ok. */
static bool find_next(struct kv_call *c, struct search *s, bool *found)
{
    for (*found = false; s->left && !*found; s->left--)
        if (!kv_charge(c, 1) || !compare_next(c, s, found)) return false;
    return true;
}

static bool begin_search(struct kv_call *c, struct search *s, struct value *x, str wanted,
                         bool backwards)
{
    s->path = (struct mem_arena){0};
    s->wanted = wanted;
    s->left = kv_list_count(x);
    return kv_ok(c, kv_list_walk_begin(&s->walk, x, backwards ? s->left : 0, backwards));
}

/* ---- LPOS ---- */

struct lpos_options {
    i64 rank;
    u64 count, most; /* 0: any number; of places, and of elements looked at */
    bool counted;
};

static bool get_not_negative(struct kv_call *c, str arg, const char *problem, u64 *out)
{
    i64 number;

    if (str_to_i64(arg, &number) && number >= 0) {
        *out = (u64)number;
        return true;
    }
    resp_error(&c->w, problem);
    return false;
}

static bool get_rank(struct kv_call *c, str arg, i64 *out)
{
    if (!kv_get_i64(c, arg, out)) return false;
    if (*out == INT64_MIN) *out = -1; /* Redis cannot turn it around either */
    if (*out) return true;
    resp_error(&c->w, "ERR RANK can't be zero: use 1 to start from the first match, 2 from the "
                      "second ... or use negative to start from the end of the list");
    return false;
}

static bool get_lpos_options(struct kv_call *c, struct lpos_options *o)
{
    *o = (struct lpos_options){.rank = 1, .count = 1};
    for (u32 at = 3; at < c->argc; at += 2) {
        bool known = true, good = at + 1 < c->argc;
        str value = good ? c->argv[at + 1] : STR("");
        if (good && str_is_word(c->argv[at], "rank")) {
            good = get_rank(c, value, &o->rank);
        } else if (good && str_is_word(c->argv[at], "count")) {
            o->counted = true;
            good = get_not_negative(c, value, "ERR COUNT can't be negative", &o->count);
        } else if (good && str_is_word(c->argv[at], "maxlen")) {
            good = get_not_negative(c, value, "ERR MAXLEN can't be negative", &o->most);
        } else {
            known = false;
        }
        if (!known) kv_reply_syntax_error(c);
        if (!known || !good) return false;
    }
    return true;
}

/* Places are appended to the reply, integers as they are. *first: of them; -1: there is none. */
static bool find_places(struct kv_call *c, struct search *s, struct value *x,
                        const struct lpos_options *o, i64 *first, u32 *places)
{
    bool backwards = o->rank < 0, found;
    u32 all = kv_list_count(x);
    u64 skip = (u64)(backwards ? -o->rank : o->rank) - 1;
    size_t before = c->w.out->len;

    *first = -1;
    *places = 0;
    if (!begin_search(c, s, x, c->argv[2], backwards)) return false;
    u32 unseen = o->most && o->most < all ? all - (u32)o->most : 0;
    s->left -= unseen;
    while (!o->count || *places < o->count) {
        if (!find_next(c, s, &found)) return false;
        if (!found) break;
        if (skip) {
            skip--;
            continue;
        }
        u32 left = s->left + unseen;
        i64 place = backwards ? left : all - 1 - left;
        if (!*places) *first = place;
        (*places)++;
        if (o->counted) resp_integer(&c->w, place);
        if (!kv_reply_fits(c, before)) return false;
    }
    return true;
}

void cmd_lpos(struct kv_call *c)
{
    struct lpos_options o;
    struct search s;
    struct value x;
    i64 first;
    u32 places;
    size_t before = c->w.out->len;

    if (!get_lpos_options(c, &o)) return;
    if (!kv_open(c, c->argv[1], HEAD_TYPE_LIST, &x)) return;
    bool good = find_places(c, &s, &x, &o, &first, &places);
    mem_arena_done(&s.path);
    value_close(&x);
    if (good && o.counted) {
        kv_reply_set_aside(c, before);
        resp_array(&c->w, places);
        buf_append_str(c->w.out, buf_str(&c->machine->scratch));
    } else if (good && places) {
        resp_integer(&c->w, first);
    } else if (good) {
        resp_null(&c->w);
    }
}

/* ---- LREM ---- */

/* Remove the elements at `count` places, the last one first, as those before it stay where they
 * are. Neighbours go together. */
static err remove_places(struct value *x, const u8 *places, u32 count, bool rising)
{
    err e = OK;

    for (u32 i = 0, run; i < count && !e; i += run) {
        u32 first = 0;
        for (run = 0; i + run < count; run++) {
            u32 place = get_u32(places + 4 * (size_t)(rising ? count - 1 - i - run : i + run));
            if (run && place + 1 != first) break;
            first = place;
        }
        e = kv_list_remove(x, first, run);
    }
    return e;
}

void cmd_lrem(struct kv_call *c)
{
    struct value x;
    struct search s;
    struct buf *places = &c->machine->scratch;
    i64 count;
    bool found = true;

    if (!kv_get_i64(c, c->argv[2], &count)) return;
    if (!kv_open(c, c->argv[1], HEAD_TYPE_LIST, &x)) return;
    bool backwards = count < 0;
    u64 wanted = count ? (backwards ? 0 - (u64)count : (u64)count) : UINT64_MAX;
    buf_clear(places);
    bool good = begin_search(c, &s, &x, c->argv[3], backwards);
    while (good && found && places->len / 4 < wanted) {
        good = find_next(c, &s, &found);
        u32 place = backwards ? s.left : kv_list_count(&x) - 1 - s.left;
        if (good && found) buf_append_u32(places, place);
    }
    mem_arena_done(&s.path);
    u32 removed = (u32)(places->len / 4);
    if (good && removed)
        good = lists_save(c, &x, remove_places(&x, buf_bytes(places), removed, !backwards));
    if (good) resp_integer(&c->w, removed);
    value_close(&x);
}

/* ---- LINSERT ---- */

void cmd_linsert(struct kv_call *c)
{
    struct value x;
    struct search s = {0};
    bool found, before = str_is_word(c->argv[2], "before");

    if (!before && !str_is_word(c->argv[2], "after")) {
        kv_reply_syntax_error(c);
        return;
    }
    if (!kv_open(c, c->argv[1], HEAD_TYPE_LIST, &x)) return;
    if (!x.found) {
        resp_integer(&c->w, 0);
    } else if (begin_search(c, &s, &x, c->argv[3], false) && find_next(c, &s, &found)) {
        u32 place = kv_list_count(&x) - s.left - before;
        if (!found)
            resp_integer(&c->w, -1);
        else if (lists_save(c, &x, kv_list_insert(&x, place, c->argv[4])))
            resp_integer(&c->w, kv_list_count(&x));
    }
    mem_arena_done(&s.path);
    value_close(&x);
}
