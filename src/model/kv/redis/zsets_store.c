/* Sorted sets made of a command's result. */
#include "model/kv/redis/zsets.h"

#include "base/mem.h"

static int compare_members(const void *a, const void *b)
{
    const struct zset_member *x = a, *y = b;

    if (x->score != y->score) return x->score < y->score ? -1 : 1;
    return str_compare(x->member, y->member);
}

struct zset_member *zsets_sort(struct view *v, const struct members *m)
{
    struct zset_member *all = mem_zalloc_array((size_t)m->count + 1, sizeof *all);

    for (u32 i = 0; i < m->count; i++)
        all[i] = (struct zset_member){members_text(m, &m->all[i]), m->all[i].score};
    meter_sort(view_meter(v), all, m->count, sizeof *all, compare_members);
    return all;
}

static err fill(struct value *x, const struct zset_member *all, u32 count)
{
    struct zset_place p;
    err e = OK;

    for (u32 i = 0; i < count && !e; i++) {
        e = zset_find(x, all[i].member, &p);
        if (!e) e = zset_put(&p, all[i].score);
    }
    return e;
}

void zsets_store(struct kv_call *c, str key, const struct zset_member *all, u32 count)
{
    struct value x;

    if (!kv_clear_key(c, key)) return;
    if (count) {
        if (!kv_ok(c, value_open(&x, c->view, c->db, key, NULL, HEAD_TYPE_ZSET))) return;
        bool good = zsets_save(c, &x, fill(&x, all, count), count, count);
        value_close(&x);
        if (!good) return;
    }
    resp_integer(&c->w, count);
}
