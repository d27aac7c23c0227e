/* See probe.h. A read is probed by running it. A write must not run before its commit, so its probe
 * looks up the elements that it names, or both ends of the value. A probe ignores errors: a wrong
 * guess costs time only. */
#include "model/kv/redis/probe.h"

#include "model/kv/element.h"
#include "model/kv/redis/zsets.h"
#include "model/kv/segments.h"
#include "model/kv/state.h"
#include "model/kv/zset_order.h"
#include "security/auth/category.h"

enum {
    SMALL_VALUE_PAGES = 32, /* lie side by side on disk, and are fetched together */
    ELEMENTS_MAX = 64,
    STEPS_MAX = 256,
};

#define COLLECTIONS (ACL_HASH | ACL_LIST | ACL_SET | ACL_SORTEDSET | ACL_STREAM | ACL_GEO)

static void run_read(struct machine *base, struct view *v, const struct entry_command *c)
{
    struct buf reply = {0};
    struct kv_call call = {.machine = kv_machine_of(base),
                           .view = v,
                           .w = {&reply, 2},
                           .argv = c->argv,
                           .argc = c->argc,
                           .db = c->db};

    view_cancel_at_pause(v, STEPS_MAX);
    view_cancel_at_charge(v);
    kv_run(&call);
    buf_done(&reply);
}

static void probe_all_pages(struct value *x)
{
    str page;

    for (u64 number = 1; number < x->next_page; number++)
        (void)!view_page(x->view, x->db, &x->life, number, &page);
}

static void probe_ends(struct value *x, u8 id)
{
    struct tree_cursor cursor;
    struct tree *t;

    if (value_tree(x, id, &t)) return;
    (void)!tree_at(t, 0, &cursor);
    (void)!tree_at(t, t->count, &cursor);
}

static void probe_element(struct value *x, str element)
{
    struct tree_cursor cursor;
    struct tree *t;

    element_key(element, &x->tree_key);
    if (!value_tree(x, 0, &t)) (void)!tree_find(t, buf_str(&x->tree_key), &cursor);
}

/* The member, and its places in the order by its old score and by `new_score`, which may be NULL. */
static void probe_member(struct value *x, str member, const str *new_score)
{
    struct zset_place place;
    double score;
    u64 rank;

    if (!zset_find(x, member, &place) && place.found) (void)!zset_rank(&place, &rank);
    if (new_score && zsets_read_number(*new_score, &score))
        (void)!zset_count_below(x, score, false, &rank);
}

/* `args` follow the key. A command that adds elements takes pairs, except in a set. */
static void probe_write(struct value *x, bool adds, const str *args, u32 count)
{
    u8 type = x->head.type;
    u32 step = adds && type != HEAD_TYPE_SET ? 2 : 1;

    if (type == HEAD_TYPE_LIST || type == HEAD_TYPE_STREAM) {
        probe_ends(x, 0);
    } else if (type == HEAD_TYPE_ZSET) {
        if (!adds) probe_ends(x, ORDER);
        for (u32 i = count, n = 0; i >= step && n < ELEMENTS_MAX; i -= step, n++)
            probe_member(x, args[i - 1], adds ? &args[i - 2] : NULL);
    } else {
        for (u32 i = 0; i < count && i < step * ELEMENTS_MAX; i += step) probe_element(x, args[i]);
    }
}

static void probe(struct machine *m, struct view *v, const struct redis_command *cmd,
                  const struct entry_command *c, u32 at)
{
    struct kv_row row;
    struct value x;

    if (!view_find_any(v, c->db, c->argv[at], &row) || !(row.head.flags & HEAD_PAGES)) return;
    if (value_open(&x, v, c->db, c->argv[at], &row, row.head.type)) return;
    if (cmd->flags & CMD_WRITE)
        probe_write(&x, cmd->flags & CMD_DENYOOM, c->argv + at + 1, c->argc - at - 1);
    else if (x.next_page <= SMALL_VALUE_PAGES && !(cmd->flags & CMD_FAST))
        probe_all_pages(&x);
    else
        run_read(m, v, c);
    value_close(&x);
}

u64 kv_probe_pages(struct machine *m, const struct entry *e, const struct redis_command *cmd,
                   const struct entry_command *c, u32 at)
{
    struct kv *kv = kv_machine_kv(m);
    struct view v;

    if (!(cmd->categories & COLLECTIONS) || c->db >= KV_DATABASES) return 0;
    /* A request that rests between two iterations has borrowed the machine's scratch memory. */
    if (kv_machine_of(m)->long_entry || kv_read_goes_on(m)) return 0;
    if (!kv_has_key(kv, c->argv[at]) || !machine_covers(m, e)) return 0;
    if (!store_probe_begin(kv->store, kv_keyspace_of(&kv->dbs[c->db], c->argv[at]))) return 0;
    view_begin_read(&v, kv, 0, 0);
    probe(m, &v, cmd, c, at);
    view_end(&v);
    return store_probe_end(kv->store);
}
