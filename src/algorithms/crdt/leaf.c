#include "algorithms/crdt/leaf.h"

#include "base/mem.h"
#include "base/mutant.h"
#include "base/search.h"
#include "algorithms/crdt/times.h"

#include <math.h>

#define FMT            1
#define FMT_TIMED      2
#define HAS_LATER      1
#define REGISTER_BYTES 28 /* at least */
#define AMOUNT_BYTES   56

void leaf_done(struct leaf *l)
{
    mem_free(l->registers);
    mem_free(l->amounts);
    dots_done(&l->later);
    *l = (struct leaf){0};
}

void leaf_clear(struct leaf *l)
{
    l->register_count = l->amount_count = 0;
    dots_clear(&l->later);
}

static void push_register(struct leaf *l, struct leaf_register r)
{
    l->registers = mem_grow(l->registers, l->register_count, &l->register_cap,
                            sizeof *l->registers);
    l->registers[l->register_count++] = r;
}

static void push_amount(struct leaf *l, struct leaf_amount a)
{
    l->amounts = mem_grow(l->amounts, l->amount_count, &l->amount_cap, sizeof *l->amounts);
    l->amounts[l->amount_count++] = a;
}

void leaf_copy(struct leaf *to, const struct leaf *from)
{
    leaf_clear(to);
    for (u32 i = 0; i < from->register_count; i++) push_register(to, from->registers[i]);
    for (u32 i = 0; i < from->amount_count; i++) push_amount(to, from->amounts[i]);
    dots_copy(&to->later, &from->later);
}

/* ---- the join ---- */

struct side {
    const struct leaf *leaf;
    const struct dots *clock, *gone;
};

static bool has_seen_go(const struct side *s, struct dot dot)
{
    return dots_has(s->clock, dot) || dots_has(&s->leaf->later, dot);
}

static int compare_dots(struct dot a, struct dot b)
{
    if (a.actor != b.actor) return a.actor < b.actor ? -1 : 1;
    return a.counter == b.counter ? 0 : a.counter < b.counter ? -1 : 1;
}

static void join_registers(struct leaf *out, const struct side *a, const struct side *b)
{
    const struct leaf_register *x = a->leaf->registers,
                               *x_end = x ? x + a->leaf->register_count : NULL;
    const struct leaf_register *y = b->leaf->registers,
                               *y_end = y ? y + b->leaf->register_count : NULL;

    while (x < x_end || y < y_end) {
        int order = x == x_end ? 1 : y == y_end ? -1 : compare_dots(x->dot, y->dot);
        const struct leaf_register *r = order <= 0 ? x : y;
        const struct side *other = order < 0 ? b : a;
        bool is_gone = other->gone && dots_has(other->gone, r->dot);
        if (order == 0 ||
            (!is_gone && (!has_seen_go(other, r->dot) || MUTANT(ring_removed_comes_back))))
            push_register(out, *r);
        if (order <= 0) x++;
        if (order >= 0) y++;
    }
}

/* Each side knows how far an actor came, and how much of that is taken away. */
static struct leaf_amount join_two(const struct leaf_amount *x, const struct leaf_amount *y)
{
    struct leaf_amount both = x->dot.counter >= y->dot.counter ? *x : *y;
    bool is_y = y->floor_at > x->floor_at ||
                (y->floor_at == x->floor_at && compare_dots(y->floor_by, x->floor_by) > 0);
    const struct leaf_amount *floor = is_y ? y : x;

    both.floor_at = floor->floor_at;
    both.floor_by = floor->floor_by;
    both.floor = floor->floor;
    return both;
}

static void join_amounts(struct leaf *out, const struct side *a, const struct side *b)
{
    const struct leaf_amount *x = a->leaf->amounts, *x_end = x ? x + a->leaf->amount_count : NULL;
    const struct leaf_amount *y = b->leaf->amounts, *y_end = y ? y + b->leaf->amount_count : NULL;

    while (x < x_end || y < y_end) {
        if (x < x_end && y < y_end && x->dot.actor == y->dot.actor) {
            push_amount(out, join_two(x++, y++));
            continue;
        }
        bool is_x = y == y_end || (x < x_end && x->dot.actor < y->dot.actor);
        const struct leaf_amount *m = is_x ? x++ : y++;
        if (!has_seen_go(is_x ? b : a, m->dot)) push_amount(out, *m);
    }
}

void leaf_join(struct leaf *mine, const struct dots *my_clock, const struct dots *my_gone,
               const struct leaf *theirs, const struct dots *their_clock)
{
    struct leaf out = {0};
    struct side a = {mine, my_clock, my_gone}, b = {theirs, their_clock, NULL};

    join_registers(&out, &a, &b);
    join_amounts(&out, &a, &b);
    dots_copy(&out.later, &mine->later);
    dots_join(&out.later, &theirs->later);
    if (!dots_covers(my_clock, their_clock)) dots_join(&out.later, their_clock);
    leaf_forget_later(&out, my_clock);
    leaf_done(mine);
    *mine = out;
}

void leaf_forget_later(struct leaf *l, const struct dots *clock)
{
    if (l->later.count) dots_remove(&l->later, clock);
}

/* ---- changes ---- */

void leaf_raise_floor(struct leaf_amount *a, struct dot by, u64 counter, union leaf_number sum)
{
    if (2 * counter <= a->floor_at || MUTANT(ring_removal_leaves_counts)) return;
    a->floor_at = 2 * counter;
    a->floor_by = by;
    a->floor = sum;
}

void leaf_remove(struct leaf *l, struct dot by)
{
    l->register_count = 0;
    for (u32 i = 0; i < l->amount_count; i++)
        leaf_raise_floor(&l->amounts[i], by, l->amounts[i].dot.counter, l->amounts[i].sum);
}

static struct leaf_amount *find_amount(struct leaf *l, u64 actor, u32 *at)
{
    LOWER_BOUND(*at, l->amount_count, l->amounts[*at].dot.actor < actor);
    return *at < l->amount_count && l->amounts[*at].dot.actor == actor ? &l->amounts[*at] : NULL;
}

static struct leaf_amount *insert_amount(struct leaf *l, u32 at, struct leaf_amount a)
{
    l->amounts = mem_insert(l->amounts, at, &l->amount_count, &l->amount_cap, sizeof *l->amounts);
    l->amounts[at] = a;
    return &l->amounts[at];
}

static void remove_amount_read(struct leaf *l, struct dot by, const struct dots *my_clock,
                               const struct leaf_amount *read)
{
    u32 at = 0;
    struct leaf_amount *a = find_amount(l, read->dot.actor, &at);

    if (!a) {
        if (dots_has(my_clock, read->dot) || dots_has(&l->later, read->dot))
            return; /* it came and went */
        a = insert_amount(l, at, *read);
    } else if (a->dot.counter < read->dot.counter) {
        struct leaf_amount newer = *read;
        newer.floor_at = a->floor_at;
        newer.floor_by = a->floor_by;
        newer.floor = a->floor;
        *a = newer;
    }
    leaf_raise_floor(a, by, read->dot.counter, read->sum);
}

void leaf_context(const struct leaf *l, const struct dots *my_clock, struct dots *out)
{
    dots_copy(out, my_clock);
    dots_join(out, &l->later);
}

void leaf_remove_seen(struct leaf *l, const struct dots *seen)
{
    u32 left = 0;

    for (u32 i = 0; i < l->register_count; i++)
        if (!dots_has(seen, l->registers[i].dot)) l->registers[left++] = l->registers[i];
    l->register_count = left;
}

void leaf_remove_read(struct leaf *l, struct dot by, const struct dots *my_clock,
                      const struct dots *had, const struct leaf *read)
{
    leaf_remove_seen(l, had);
    for (u32 i = 0; i < read->amount_count; i++)
        remove_amount_read(l, by, my_clock, &read->amounts[i]);
    dots_join(&l->later, had);
    leaf_forget_later(l, my_clock);
}

void leaf_settle(struct leaf *l, const struct dots *stable)
{
    u32 left = 0;

    for (u32 i = 0; i < l->amount_count; i++)
        if (!leaf_amount_is_gone(&l->amounts[i]) || !dots_has(stable, l->amounts[i].floor_by))
            l->amounts[left++] = l->amounts[i];
    l->amount_count = left;
}

void leaf_write(struct leaf *l, struct dot dot, u64 hlc, str value)
{
    u32 at = 0;

    LOWER_BOUND(at, l->register_count, compare_dots(l->registers[at].dot, dot) < 0);
    assert(at == l->register_count || compare_dots(l->registers[at].dot, dot) != 0);
    l->registers = mem_insert(l->registers, at, &l->register_count, &l->register_cap,
                              sizeof *l->registers);
    l->registers[at] = (struct leaf_register){dot, hlc, value};
}

static struct leaf_amount *amount_of(struct leaf *l, struct dot dot)
{
    u32 at = 0;
    struct leaf_amount *a = find_amount(l, dot.actor, &at);

    if (a) {
        assert(a->dot.counter < dot.counter);
        a->dot = dot;
        return a;
    }
    return insert_amount(l, at, (struct leaf_amount){.dot = dot, .floor_at = 2 * dot.counter - 1});
}

void leaf_add_whole(struct leaf *l, struct dot dot, i64 by)
{
    struct leaf_amount *a = amount_of(l, dot);
    a->sum.whole = (i64)((u64)a->sum.whole + (u64)by);
}

/* What is gone whole begins anew: on top of an old sum, `by` would be rounded to that one's size. */
bool leaf_add_real(struct leaf *l, struct dot dot, double by)
{
    u32 at = 0;
    struct leaf_amount *a = find_amount(l, dot.actor, &at);
    bool is_gone = a && leaf_amount_is_gone(a);
    double sum = a && !is_gone ? a->sum.real + by : by;

    if (!isfinite(sum)) return false;
    a = amount_of(l, dot);
    a->sum.real = sum;
    if (is_gone) {
        a->floor_at = 2 * dot.counter - 1;
        a->floor.real = 0;
    }
    return true;
}

/* ---- bytes ---- */

static void encode_times(const struct leaf_amount *a, struct buf *out)
{
    buf_append_u64(out, a->hlc);
    buf_append_u8(out, (u8)a->mark_count);
    for (u32 i = 0; i < a->mark_count; i++) {
        buf_append_u64(out, a->marks[i].hlc);
        buf_append_u64(out, a->marks[i].counter);
        buf_append(out, &a->marks[i].sum, 8);
        buf_append(out, &a->marks[i].since, 8);
    }
}

void leaf_encode(const struct leaf *l, struct buf *out)
{
    bool is_timed = leaf_has_times(l);

    assert(l->register_count <= UINT16_MAX);
    assert(l->amount_count <= UINT16_MAX);
    buf_append_u8(out, is_timed ? FMT_TIMED : FMT);
    buf_append_u8(out, l->later.count ? HAS_LATER : 0);
    buf_append_u16(out, (u16)l->register_count);
    buf_append_u16(out, (u16)l->amount_count);
    for (u32 i = 0; i < l->register_count; i++) {
        const struct leaf_register *r = &l->registers[i];
        buf_append_u64(out, r->dot.actor);
        buf_append_u64(out, r->dot.counter);
        buf_append_u64(out, r->hlc);
        buf_append_u32(out, (u32)r->value.len);
        buf_append_str(out, r->value);
    }
    for (u32 i = 0; i < l->amount_count; i++) {
        const struct leaf_amount *a = &l->amounts[i];
        buf_append_u64(out, a->dot.actor);
        buf_append_u64(out, a->dot.counter);
        buf_append_u64(out, a->floor_at);
        buf_append_u64(out, a->floor_by.actor);
        buf_append_u64(out, a->floor_by.counter);
        buf_append(out, &a->sum, 8);
        buf_append(out, &a->floor, 8);
        if (is_timed) encode_times(a, out);
    }
    if (l->later.count) dots_encode(&l->later, out);
}

bool leaf_is_plain(str bytes)
{
    return bytes.len > 5 && !bytes.at[1] && !bytes.at[4] && !bytes.at[5];
}

static bool read_register(struct reader *r, struct leaf *out)
{
    struct leaf_register new = {0};

    new.dot.actor = reader_u64(r);
    new.dot.counter = reader_u64(r);
    new.hlc = reader_u64(r);
    new.value = reader_str(r, reader_u32(r));
    if (r->bad || !new.dot.counter) return false;
    if (out->register_count &&
        compare_dots(out->registers[out->register_count - 1].dot, new.dot) >= 0)
        return false;
    push_register(out, new);
    return true;
}

static bool read_times(struct reader *r, struct leaf_amount *a)
{
    a->hlc = reader_u64(r);
    a->mark_count = reader_u8(r);
    if (a->mark_count > LEAF_MARKS_MAX || (a->mark_count && !a->hlc)) return false;
    for (u32 i = 0; i < a->mark_count; i++) {
        a->marks[i].hlc = reader_u64(r);
        a->marks[i].counter = reader_u64(r);
        a->marks[i].sum.whole = (i64)reader_u64(r);
        a->marks[i].since = (union leaf_number){.whole = (i64)reader_u64(r)}.real;
    }
    for (u32 i = 0; i < a->mark_count; i++) {
        struct leaf_mark next = leaf_mark_at(a, i + 1);
        if (a->marks[i].hlc > next.hlc || a->marks[i].counter >= next.counter) return false;
    }
    return true;
}

static bool read_amount(struct reader *r, bool is_timed, struct leaf *out)
{
    struct leaf_amount new = {0};

    new.dot.actor = reader_u64(r);
    new.dot.counter = reader_u64(r);
    new.floor_at = reader_u64(r);
    new.floor_by.actor = reader_u64(r);
    new.floor_by.counter = reader_u64(r);
    new.sum.whole = (i64)reader_u64(r);
    new.floor.whole = (i64)reader_u64(r);
    if (is_timed && !read_times(r, &new)) return false;
    if (r->bad || !new.dot.counter) return false;
    if (out->amount_count && out->amounts[out->amount_count - 1].dot.actor >= new.dot.actor)
        return false;
    push_amount(out, new);
    return true;
}

static err read_all(struct reader *r, struct leaf *out)
{
    u8 fmt = reader_u8(r), flags = reader_u8(r);
    u32 registers = reader_u16(r), amounts = reader_u16(r);

    if (r->bad || (fmt != FMT && fmt != FMT_TIMED) || (flags & ~HAS_LATER)) return ERR_MALFORMED;
    if ((size_t)registers * REGISTER_BYTES + (size_t)amounts * AMOUNT_BYTES > reader_left(r))
        return ERR_MALFORMED;
    for (u32 i = 0; i < registers; i++)
        if (!read_register(r, out)) return ERR_MALFORMED;
    for (u32 i = 0; i < amounts; i++)
        if (!read_amount(r, fmt == FMT_TIMED, out)) return ERR_MALFORMED;
    if (fmt == FMT_TIMED && !leaf_has_times(out)) return ERR_MALFORMED;
    if (!(flags & HAS_LATER)) return OK;
    err e = dots_decode(r, &out->later);
    return e ? e : out->later.count ? OK : ERR_MALFORMED; /* one way to write each leaf */
}

err leaf_decode(struct reader *r, struct leaf *out)
{
    leaf_clear(out);
    err e = read_all(r, out);
    if (e) leaf_clear(out);
    return e;
}
