/* Lists: each element is a row of its own, whose place among the others src/algorithms/crdt/sequence.h tells. What LPUSH puts in front is a sequence that is
 * read backwards, and stands before what RPUSH puts behind.
 *
 *     row   := ... | RING_LIST | is_right:u8 | run:dot | counter:u64          big-endian
 *     value := is_anchor:u8 | rank:u64 | parent:dot | behind:u64 | element
 *
 * What is removed stays as an *anchor*: somebody who has not heard of that may put others behind it, which would have no place without it. When all
 * have heard, and nothing is behind it, it goes too (`ring_sweep_list`).
 *
 * A push has to know the last element, and says how many there are. That is found by looking at all, and remembered (tails.h). */
#include "model/ring/mirrors.h"
#include "model/ring/tails.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "base/search.h"

#define NAME_BYTES LIST_NAME_BYTES
#define HEAD_BYTES 33

/* ---- rows ---- */

static void put_dot(u8 *out, struct dot dot)
{
    put_u64be(out, dot.actor);
    put_u64be(out + 8, dot.counter);
}

static void make_name(bool is_right, const struct sequence_place *p, u8 out[NAME_BYTES])
{
    out[0] = is_right;
    put_dot(out + 1, p->run);
    put_u64be(out + 17, p->counter);
}

static void make_value(const struct sequence_place *p, bool is_anchor, str text, struct buf *out)
{
    buf_append_u8(out, is_anchor);
    buf_append_u64(out, p->rank);
    buf_append_u64(out, p->parent.actor);
    buf_append_u64(out, p->parent.counter);
    buf_append_u64(out, p->behind);
    buf_append_str(out, text);
}

bool list_read_row(str name, str value, struct sequence_place *out)
{
    if (name.len != NAME_BYTES || name.at[0] > 1 || value.len < HEAD_BYTES) return false;
    *out = (struct sequence_place){
        .run = {get_u64be(name.at + 1), get_u64be(name.at + 9)},
        .counter = get_u64be(name.at + 17),
        .rank = get_u64(value.at + 1),
        .parent = {get_u64(value.at + 9), get_u64(value.at + 17)},
        .behind = get_u64(value.at + 25),
    };
    return true;
}

static bool is_anchor(const struct leaf_register *r) { return r->value.len && r->value.at[0]; }

enum ring_shown ring_list_shows(const struct leaf *l)
{
    for (u32 i = 0; i < l->register_count; i++)
        if (!is_anchor(&l->registers[i])) return RING_SHOWN;
    return l->register_count ? RING_ANCHOR : RING_NOTHING;
}

/* ---- all of it ---- */

struct piece {
    struct sequence_place place;
    size_t at, len; /* its text */
    u64 hlc;
    bool is_anchor, goes;
    bool is_stable; /* all have this row as it is here */
};

struct side {
    struct piece *pieces;
    struct sequence_place *places;
    u32 *order;
    u32 count, cap;
};

struct list_view {
    struct ring_call *call;
    size_t prefix;
    struct side sides[2];
    struct buf texts;
    struct leaf leaf;
};

/* An element's, if there is one beside anchors. NULL: the leaf has none. */
static const struct leaf_register *shown_register(const struct leaf *l)
{
    const struct leaf_register *w = l->register_count ? &l->registers[0] : NULL;

    for (u32 i = 1; i < l->register_count && is_anchor(w); i++) w = &l->registers[i];
    return w;
}

static void add_piece(struct list_view *v, str name, const struct leaf *l,
                      const struct dots *stable)
{
    struct piece p = {.at = v->texts.len, .is_stable = true};
    const struct leaf_register *w = shown_register(l);

    for (u32 i = 0; i < l->register_count; i++)
        p.is_stable &= dots_has(stable, l->registers[i].dot);
    if (!w || !list_read_row(name, w->value, &p.place)) return; /* of who knows another form */
    p.is_anchor = is_anchor(w);
    p.hlc = w->hlc;
    p.len = w->value.len - HEAD_BYTES;
    buf_append(&v->texts, w->value.at + HEAD_BYTES, p.len);
    struct side *s = &v->sides[name.at[0]];
    s->pieces = mem_grow(s->pieces, s->count, &s->cap, sizeof *s->pieces);
    s->pieces[s->count++] = p;
}

static bool collect(void *context, str row, str value)
{
    struct list_view *v = context;
    struct reader r = reader_of(value);
    str name = str_from(row.at + v->prefix + 1, row.len - v->prefix - 1);

    if (leaf_decode(&r, &v->leaf)) v->call->failed = ERR_CORRUPT;
    if (!v->call->failed) add_piece(v, name, &v->leaf, &v->call->ring->stable);
    return !v->call->failed;
}

static void put_in_order(struct list_view *v)
{
    for (u32 i = 0; i < 2; i++) {
        struct side *s = &v->sides[i];
        s->places = mem_zalloc_array(s->count + 1, sizeof *s->places);
        s->order = mem_zalloc_array(s->count + 1, sizeof *s->order);
        for (u32 k = 0; k < s->count; k++) s->places[k] = s->pieces[k].place;
        sequence_order(s->places, s->count, s->order);
    }
}

static void view_open(struct ring_call *c, str prefix, struct list_view *v)
{
    struct buf from = {0}, to = {0};

    *v = (struct list_view){.call = c, .prefix = prefix.len};
    buf_append_str(&from, prefix);
    buf_append_u8(&from, RING_LIST);
    buf_append_str(&to, prefix);
    buf_append_u8(&to, RING_LIST + 1);
    ring_each_row(c, buf_str(&from), buf_str(&to), collect, v);
    put_in_order(v);
    buf_done(&from);
    buf_done(&to);
}

static void view_done(struct list_view *v)
{
    for (u32 i = 0; i < 2; i++) {
        mem_free(v->sides[i].pieces);
        mem_free(v->sides[i].places);
        mem_free(v->sides[i].order);
    }
    buf_done(&v->texts);
    leaf_done(&v->leaf);
}

static u32 view_count(const struct list_view *v) { return v->sides[0].count + v->sides[1].count; }

/* By place in the list, anchors among them. */
static struct piece *piece_at(const struct list_view *v, u32 i)
{
    const struct side *left = &v->sides[0], *right = &v->sides[1];

    if (i < left->count) return &left->pieces[left->order[left->count - 1 - i]];
    return &right->pieces[right->order[i - left->count]];
}

static bool is_live(const struct list_view *v, const struct piece *p)
{
    return !p->is_anchor && p->hlc >= v->call->horizon;
}

static str text_of(const struct list_view *v, const struct piece *p)
{
    return str_from(buf_bytes(&v->texts) + p->at, p->len);
}

void ring_list_each(struct ring_call *c, str prefix, ring_text_fn fn, void *context)
{
    struct list_view v;

    view_open(c, prefix, &v);
    for (u32 i = 0; i < view_count(&v) && !c->failed; i++) {
        const struct piece *p = piece_at(&v, i);
        if (is_live(&v, p)) fn(context, text_of(&v, p));
    }
    view_done(&v);
}

/* ---- by position (mirrors.h) ---- */

void list_index_build(struct ring_call *c, str prefix, struct sequence_index sides[2])
{
    struct list_view v;

    view_open(c, prefix, &v);
    for (u32 i = 0; i < 2; i++) {
        for (u32 k = 0; k < v.sides[i].count; k++) {
            const struct piece *p = &v.sides[i].pieces[v.sides[i].order[k]];
            sequence_index_append(&sides[i], &p->place, is_live(&v, p));
        }
    }
    view_done(&v);
}

bool list_index_add(struct sequence_index sides[2], str name, const struct leaf *l, u64 horizon)
{
    const struct leaf_register *w = shown_register(l);
    struct sequence_place p;

    return w && list_read_row(name, w->value, &p) &&
           sequence_index_insert(&sides[name.at[0]], &p, !is_anchor(w) && w->hlc >= horizon);
}

void list_index_reply(struct ring_call *c, str prefix, const struct sequence_index sides[2], u32 at)
{
    const u32 left = sides[0].count;
    const bool is_right = at >= left;
    const struct sequence_place p = sequence_index_at(&sides[is_right],
                                                      is_right ? at - left : left - 1 - at);
    struct ring_element e;
    u8 name[NAME_BYTES];

    make_name(is_right, &p, name);
    ring_load(c, prefix, RING_LIST, str_from(name, sizeof name), &e);
    const struct leaf_register *w = shown_register(&e.leaf);
    if (w && w->value.len >= HEAD_BYTES)
        resp_bulk(&c->w, str_from(w->value.at + HEAD_BYTES, w->value.len - HEAD_BYTES));
    else
        resp_null(&c->w); /* the store has lost the row, and repair has yet to bring it back */
    ring_element_done(&e);
}

/* ---- out of a backup ---- */

struct list_rows {
    struct list_view view;
};

struct list_rows *list_rows_new(void) { return mem_zalloc(sizeof(struct list_rows)); }

void list_rows_free(struct list_rows *l)
{
    if (l) view_done(&l->view);
    mem_free(l);
}

err list_rows_add(struct list_rows *l, str name, const struct leaf *leaf)
{
    static const struct dots none;

    if (name.len != NAME_BYTES || name.at[0] > 1) return ERR_MALFORMED;
    add_piece(&l->view, name, leaf, &none);
    return OK;
}

void list_rows_each(struct list_rows *l, list_element_fn fn, void *context)
{
    struct list_view *v = &l->view;
    bool goes_on = true;

    put_in_order(v);
    for (u32 i = 0; i < view_count(v) && goes_on; i++) {
        const struct piece *p = piece_at(v, i);
        goes_on = p->is_anchor || fn(context, text_of(v, p), p->hlc);
    }
}

void list_put_row(struct dot run, struct dot dot, str text, struct buf *name, struct buf *value)
{
    const struct sequence_place p = {.run = run, .counter = dot.counter, .rank = 1};
    u8 bytes[NAME_BYTES];

    make_name(true, &p, bytes);
    buf_append(name, bytes, sizeof bytes);
    make_value(&p, false, text, value);
}

/* ---- places ---- */

/* The first row of the run, or NULL. */
static struct piece *find_run(const struct side *s, struct dot run)
{
    const struct sequence_place wanted = {.run = run};
    u32 at = 0;

    LOWER_BOUND(at, s->count, sequence_compare(&s->places[at], &wanted) < 0);
    return at < s->count && list_same_run(s->places[at].run, run) ? &s->pieces[at] : NULL;
}

static void look_at_side(const struct side *s, struct tail *out)
{
    list_tail_done(out);
    for (u32 i = 0; i < s->count; i++) {
        const struct sequence_place *p = &s->places[i];
        out->rank_max = u64_max(out->rank_max, p->rank);
        bool is_new = i == 0 || !list_same_run(p->run, s->places[i - 1].run);
        if (is_new && p->parent.counter) out->has_orphans |= !find_run(s, p->parent);
    }
    for (u32 i = s->count; i > 0 && !out->any; i--) {
        out->any = !s->pieces[s->order[i - 1]].is_anchor;
        out->has_anchors_behind |= !out->any;
        if (out->any) out->last = s->places[s->order[i - 1]];
    }
    const struct piece *above = out->any ? find_run(s, out->last.parent) : NULL;
    for (; above && !out->is_cut; above = find_run(s, above->place.parent))
        list_tail_note_above(out, &above->place);
}

static struct one_tail *know_tail(struct ring_call *c, str prefix)
{
    struct one_tail *t = list_tail_of(c->ring, prefix);
    struct list_view v;

    if (t->is_known && t->horizon == c->horizon) return t;
    view_open(c, prefix, &v);
    t->is_known = !c->failed;
    t->horizon = c->horizon;
    t->length = 0;
    for (u32 i = 0; i < view_count(&v); i++) t->length += is_live(&v, piece_at(&v, i));
    for (u32 i = 0; i < 2; i++) look_at_side(&v.sides[i], &t->sides[i]);
    view_done(&v);
    return t;
}

/* ---- RPUSH, LPUSH ---- */

static void put(struct ring_call *c, str prefix, bool is_right, const struct sequence_place *p,
                bool anchor, str text, struct dot dot)
{
    u8 name[NAME_BYTES];
    struct ring_element e;
    struct buf value = {0};

    make_name(is_right, p, name);
    make_value(p, anchor, text, &value);
    ring_load(c, prefix, RING_LIST, str_from(name, sizeof name), &e);
    leaf_remove(&e.leaf, dot);
    leaf_write(&e.leaf, dot, ring_stamp(c), buf_str(&value));
    ring_change(c, &e, dot);
    ring_element_done(&e);
    buf_done(&value);
}

/* Where something has come before what it was put behind, places are not as they will be. Only the greatest rank is behind all in any case. */
static bool is_last(const struct tail *t)
{
    bool is_sure = !t->last.parent.counter && t->last.rank == t->rank_max;
    return t->any && (!t->has_orphans || is_sure);
}

void ring_push(struct ring_call *c)
{
    bool is_right = (c->argv[0].at[0] | 0x20) == 'r';
    struct ring_key k;

    if (!ring_open_for_write(c, c->argv[1], RING_LIST, &k)) return;
    str prefix = buf_str(&k.prefix);
    for (u32 i = 2; i < c->argc && !c->failed; i++) {
        const struct tail *t = &know_tail(c, prefix)->sides[is_right];
        struct dot dot = ring_next_dot(c->ring);
        bool is_known = dots_has(&c->ring->stable,
                                 (struct dot){t->last.run.actor, t->last.counter});
        struct sequence_place p = sequence_push(is_last(t) ? &t->last : NULL, is_known, t->rank_max,
                                                dot);
        put(c, prefix, is_right, &p, false, c->argv[i], dot);
    }
    if (!c->failed) resp_integer(&c->w, know_tail(c, prefix)->length);
    ring_key_close(c, &k);
}

/* ---- LREM ---- */

static i64 choose(struct list_view *v, i64 wanted, str text)
{
    u32 count = view_count(v);
    i64 found = 0, most = wanted ? (wanted < 0 ? -wanted : wanted) : INT64_MAX;

    for (u32 i = 0; i < count && found < most; i++) {
        struct piece *p = piece_at(v, wanted < 0 ? count - 1 - i : i);
        p->goes = is_live(v, p) && str_equal(text_of(v, p), text);
        found += p->goes;
    }
    return found;
}

/* Is it the row of another run than `before`, or of the first one? */
static bool begins_run(str name, str before)
{
    return !before.len || !mem_equal(name.at, before.at, NAME_BYTES - 8);
}

void ring_list_anchor(struct ring_call *c, struct ring_element *e)
{
    struct dot dot = ring_next_dot(c->ring);
    struct buf value = {0};

    assert(e->leaf.register_count);
    buf_append(&value, e->leaf.registers[0].value.at, HEAD_BYTES);
    buf_bytes(&value)[0] = true;
    leaf_remove(&e->leaf, dot);
    leaf_write(&e->leaf, dot, ring_stamp(c), buf_str(&value));
    ring_change(c, e, dot);
    buf_done(&value);
}

bool ring_list_begins_run(str row, str before)
{
    size_t prefix = ring_prefix_of(row) + 1;

    return begins_run(str_from(row.at + prefix, row.len - prefix),
                      before.len ? str_from(before.at + prefix, before.len - prefix) : before);
}

/* Each leaves an anchor: whatever else the run has may be removed elsewhere at the same time. */
static void remove_chosen(struct ring_call *c, str prefix, bool is_right, const struct side *s)
{
    u8 name[NAME_BYTES];

    for (u32 i = 0; i < s->count && !c->failed; i++) {
        struct ring_element e;
        if (!s->pieces[i].goes) continue;
        make_name(is_right, &s->places[i], name);
        ring_load(c, prefix, RING_LIST, str_from(name, sizeof name), &e);
        if (!c->failed) ring_list_anchor(c, &e);
        ring_element_done(&e);
    }
}

void ring_lrem(struct ring_call *c)
{
    struct ring_key k;
    struct list_view v;
    i64 count;

    if (!ring_get_i64(c, c->argv[2], &count)) return;
    if (!ring_open_for_write(c, c->argv[1], RING_LIST, &k)) return;
    view_open(c, buf_str(&k.prefix), &v);
    i64 found = choose(&v, count, c->argv[3]);
    for (u32 i = 0; i < 2 && found; i++) remove_chosen(c, buf_str(&k.prefix), i, &v.sides[i]);
    resp_integer(&c->w, found);
    view_done(&v);
    ring_key_close(c, &k);
}

/* ---- anchors go ---- */

/* By the first row of each run: others are behind it, or may yet be. */
static void find_needed(const struct side *s, bool *needed)
{
    for (u32 i = 0; i < s->count; i++) {
        if (s->pieces[i].is_anchor && s->pieces[i].is_stable) continue;
        struct piece *p = find_run(s, s->places[i].run);
        while (p && !needed[p - s->pieces]) {
            needed[p - s->pieces] = true;
            p = p->place.parent.counter ? find_run(s, p->place.parent) : NULL;
        }
    }
}

/* Each replica does it when it hears that all know of them; so it is no change, and has no dot. */
static void drop_anchor(struct ring_call *c, str prefix, bool is_right, const struct piece *p)
{
    u8 name[NAME_BYTES];
    struct ring_element e;

    make_name(is_right, &p->place, name);
    ring_load(c, prefix, RING_LIST, str_from(name, sizeof name), &e);
    e.leaf.register_count = 0;
    if (!c->failed) ring_store(c, &e);
    ring_element_done(&e);
}

static u32 run_end(const struct side *s, u32 from)
{
    u32 end = from + 1;

    while (end < s->count && list_same_run(s->places[end].run, s->places[from].run)) end++;
    return end;
}

/* A needed run keeps its first row. Before level 3 it kept its anchors only if it had no element, so
 * replicas that swept at different times were left with different anchors. */
static void sweep_side(struct ring_call *c, str prefix, bool is_right, const struct side *s)
{
    bool *needed = mem_zalloc_array(s->count + 1, sizeof *needed);

    find_needed(s, needed);
    for (u32 at = 0, end; at < s->count; at = end) {
        bool has_elements = false;
        end = run_end(s, at);
        for (u32 i = at; i < end; i++) has_elements |= !s->pieces[i].is_anchor;
        for (u32 i = at; i < end && !c->failed; i++) {
            bool stays = needed[at] && (c->ring->has_generations ? i == at : !has_elements);
            if (s->pieces[i].is_anchor && s->pieces[i].is_stable && !stays)
                drop_anchor(c, prefix, is_right, &s->pieces[i]);
        }
    }
    mem_free(needed);
}

void ring_sweep_list(struct ring_call *c, str prefix)
{
    struct list_view v;

    view_open(c, prefix, &v);
    for (u32 i = 0; i < 2; i++) sweep_side(c, prefix, i, &v.sides[i]);
    view_done(&v);
}
