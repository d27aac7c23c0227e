#include "model/ring/contents.h"

#include "model/ring/ring_internal.h"

static bool put_element(void *context, str text, u64 hlc)
{
    struct ring_contents *c = context;

    (void)hlc;
    c->put(c->context, buf_str(&c->list_row), c->position++, text);
    return true;
}

void ring_contents_end(struct ring_contents *c)
{
    if (c->list) list_rows_each(c->list, put_element, c);
    list_rows_free(c->list);
    buf_done(&c->list_row);
    c->list = NULL;
    c->position = 0;
}

static void put_leaf(struct ring_contents *c, str row, u8 shape, const struct leaf *l)
{
    if (shape == RING_FUNCTION) {
        if (leaf_winner(l)) c->put(c->context, row, 0, leaf_winner(l)->value);
        return;
    }
    for (u32 i = 0; i < l->register_count; i++)
        c->put(c->context, row, l->registers[i].hlc, l->registers[i].value);
    /* A restore adds the increments of scores in another order, which changes the last bits. */
    float real = shape == RING_ZSET ? (float)leaf_sum_real(l) + 0.0F : 0;
    c->put(c->context, row, shape == RING_ZSET ? 0 : (u64)leaf_sum_whole(l),
           str_from(&real, sizeof real));
}

bool ring_contents_add(struct ring_contents *c, str row, str value)
{
    size_t prefix = ring_prefix_of(row);
    struct reader in = reader_of(value);
    struct leaf leaf = {0};

    if (!prefix || prefix == row.len) return false;
    if (ring_is_gone_row(row)) return true;
    if (c->list && !str_begins(row, buf_str(&c->list_row))) ring_contents_end(c);
    bool ok = !leaf_decode(&in, &leaf);
    if (ok && row.at[prefix] == RING_LIST) {
        if (!c->list) buf_append(&c->list_row, row.at, prefix + 1);
        if (!c->list) c->list = list_rows_new();
        ok = !list_rows_add(c->list, str_from(row.at + prefix + 1, row.len - prefix - 1), &leaf);
    } else if (ok && leaf_exists(&leaf)) {
        put_leaf(c, row, row.at[prefix], &leaf);
    }
    leaf_done(&leaf);
    return ok;
}
