/* What another node says may be damaged, or of a program that makes other rows. It is in this replica's log then: what it did to the node it would do again
 * at each start. So whatever others rely on without looking is looked at before anything is kept. */
#include "model/ring/news_internal.h"
#include "replica/machine/salvage.h"

#define COUNTER_MAX ((u64)1 << 62) /* floors are twice as far, and others may follow */

/* A salvaged replica may have skipped its own commands. */
static bool knows_own_dots(const struct ring *r) { return !salvage_awaits_resync(r->lacks); }

bool ring_are_dots(const struct ring *r, const struct dots *dots)
{
    bool are = !knows_own_dots(r) || dots_last(dots, r->actor) <=
                                         dots_last(&r->clock, r->actor); /* it has made no more */

    for (u32 i = 0; i < dots->count; i++) are &= dots->runs[i].last <= COUNTER_MAX;
    return are;
}

static bool is_dot(const struct ring *r, struct dot dot)
{
    return dot.counter <= COUNTER_MAX &&
           (dot.actor != r->actor || !knows_own_dots(r) || dots_has(&r->clock, dot));
}

bool ring_is_of_shape(str row, const struct leaf *l)
{
    size_t prefix = ring_prefix_of(row);
    str name = str_from(row.at + prefix + 1, row.len - prefix - 1);
    bool is_list = name.len == 25 && name.at[0] <= 1 && !l->amount_count;

    for (u32 i = 0; i < l->register_count; i++) is_list &= l->registers[i].value.len >= 33;
    switch (row.at[prefix]) {
    case RING_ABOUT: return !name.len || str_equal(name, RING_GONE);
    case RING_STRING:
    case RING_SKETCH: return !name.len;
    case RING_LIST: return is_list;
    case RING_EDGE: return name.len >= 2 && ((size_t)name.at[0] << 8 | name.at[1]) <= name.len - 2;
    default: return row.at[prefix] != 6 && row.at[prefix] < RING_SHAPES;
    }
}

bool ring_is_element(const struct ring *r, const struct ring_item *i, const struct leaf *l)
{
    bool is = ring_is_of_shape(i->row, l) && ring_are_dots(r, &l->later);

    for (u32 k = 0; k < l->register_count && is; k++) is = is_dot(r, l->registers[k].dot);
    for (u32 k = 0; k < l->amount_count && is; k++) is = is_dot(r, l->amounts[k].dot);
    return is;
}
