#include "algorithms/events/events.h"

#include "base/mem.h"
#include "base/mutant.h"

#define ROW_BYTES      21 /* before the text */
#define LIVES_MAX      EVENTS_MAX
#define HAVE_ROW_BYTES 12

void events_done(struct events *e)
{
    mem_free(e->all);
    *e = (struct events){0};
}

static int compare(const struct cluster_event *a, const struct cluster_event *b)
{
    if (a->stamp != b->stamp) return a->stamp < b->stamp ? -1 : 1;
    if (a->node != b->node) return a->node < b->node ? -1 : 1;
    return a->boot == b->boot ? 0 : a->boot < b->boot ? -1 : 1;
}

static bool is_of_planner(const struct cluster_event *v)
{
    return str_begins(str_from(v->text, v->bytes), STR(EVENT_PLAN_PREFIX));
}

/* The index of the event that must make room for `new`. UINT32_MAX: there is room. */
static u32 find_victim(const struct events *e, const struct cluster_event *new)
{
    for (u32 at = is_of_planner(new) ? e->count : 0, seen = 0; at-- > 0;)
        if (is_of_planner(&e->all[at]) && ++seen == EVENTS_PLAN_MAX) return at;
    return e->count == EVENTS_MAX ? 0 : UINT32_MAX;
}

/* False: it is known, or older than all that are kept. */
static bool insert(struct events *e, const struct cluster_event *new)
{
    u32 at = e->count;

    while (at > 0 && compare(&e->all[at - 1], new) > 0) at--; /* most belong to the end */
    if (at > 0 && compare(&e->all[at - 1], new) == 0) return false;
    u32 victim = find_victim(e, new);
    if (victim != UINT32_MAX) {
        if (at <= victim) return false;
        mem_remove(e->all, victim, &e->count, sizeof *e->all);
        at--;
    }
    e->all = mem_insert(e->all, at, &e->count, &e->cap, sizeof *e->all);
    e->all[at] = *new;
    e->version++;
    return true;
}

void events_add(struct events *e, node_id node, u32 boot, u64 at_us, str text)
{
    struct cluster_event new = {.node = node,
                                .boot = boot,
                                .at_us = at_us,
                                .bytes = (u8)size_min(text.len, EVENT_TEXT_MAX)};

    if (e->clock < UINT32_MAX) e->clock++;
    new.stamp = e->clock;
    mem_copy(new.text, text.at, new.bytes);
    insert(e, &new);
}

/* ---- between nodes ---- */

struct life { /* what somebody has of it: all up to the newest, as far back as it keeps any */
    node_id node;
    u32 boot, newest;
};

struct have {
    struct cluster_event floor; /* it keeps nothing before; zero: it has room */
    struct life lives[LIVES_MAX];
    u32 count;
};

static struct life *life_of(struct have *h, const struct cluster_event *v)
{
    for (u32 i = 0; i < h->count; i++)
        if (h->lives[i].node == v->node && h->lives[i].boot == v->boot) return &h->lives[i];
    return NULL;
}

static void have_of(const struct events *e, struct have *h)
{
    h->count = 0;
    h->floor = e->count == EVENTS_MAX ? e->all[0] : (struct cluster_event){0};
    for (u32 i = 0; i < e->count; i++) {
        const struct cluster_event *v = &e->all[i];
        struct life *l = life_of(h, v);
        if (!l) h->lives[h->count++] = (struct life){v->node, v->boot, v->stamp};
        if (l) l->newest = v->stamp;
    }
}

void events_put_have(const struct events *e, struct buf *out)
{
    struct have *h = mem_alloc(sizeof *h);

    have_of(e, h);
    buf_append_u32(out, h->floor.stamp);
    buf_append_u32(out, h->floor.node);
    buf_append_u32(out, h->floor.boot);
    for (u32 i = 0; i < h->count; i++) {
        buf_append_u32(out, h->lives[i].node);
        buf_append_u32(out, h->lives[i].boot);
        buf_append_u32(out, h->lives[i].newest);
    }
    mem_free(h);
}

static err take_have(str body, struct have *h)
{
    struct reader r = reader_of(body);

    h->floor = (struct cluster_event){
        .stamp = reader_u32(&r), .node = reader_u32(&r), .boot = reader_u32(&r)};
    if (r.bad || reader_left(&r) % HAVE_ROW_BYTES || reader_left(&r) / HAVE_ROW_BYTES > LIVES_MAX)
        return ERR_MALFORMED;
    for (h->count = 0; reader_left(&r); h->count++)
        h->lives[h->count] = (struct life){
            .node = reader_u32(&r), .boot = reader_u32(&r), .newest = reader_u32(&r)};
    return OK;
}

static void put_event(const struct cluster_event *v, struct buf *out)
{
    buf_append_u32(out, v->stamp);
    buf_append_u32(out, v->node);
    buf_append_u32(out, v->boot);
    buf_append_u64(out, v->at_us);
    buf_append_u8(out, v->bytes);
    buf_append(out, v->text, v->bytes);
}

/* Does `theirs` name a newer event of some life than `mine`, which is still kept here? */
static bool has_more(struct have *theirs, struct have *mine)
{
    for (u32 i = 0; i < theirs->count; i++) {
        struct cluster_event newest = {.stamp = theirs->lives[i].newest,
                                       .node = theirs->lives[i].node,
                                       .boot = theirs->lives[i].boot};
        const struct life *l = life_of(mine, &newest);
        if ((!l || l->newest < newest.stamp) && compare(&newest, &mine->floor) > 0) return true;
    }
    return false;
}

err events_answer(const struct events *e, str have, size_t bytes, struct buf *out, bool *lacks)
{
    struct have *theirs = mem_alloc(sizeof *theirs), *mine = mem_alloc(sizeof *mine);
    size_t before = out->len;

    *lacks = false;
    err bad = take_have(have, theirs);
    for (u32 i = 0; i < e->count && !bad; i++) {
        const struct cluster_event *v = &e->all[i];
        const struct life *l = life_of(theirs, v);
        if ((l && l->newest >= v->stamp) || compare(v, &theirs->floor) <= 0) continue;
        if (out->len - before + ROW_BYTES + v->bytes > bytes) break;
        put_event(v, out);
    }
    if (!bad) {
        have_of(e, mine);
        *lacks = has_more(theirs, mine);
    }
    mem_free(theirs);
    mem_free(mine);
    return bad;
}

err events_take(struct events *e, str body, u32 *fresh)
{
    struct reader r = reader_of(body);

    *fresh = 0;
    while (reader_left(&r) && !r.bad) {
        struct cluster_event v = {.stamp = reader_u32(&r),
                                  .node = reader_u32(&r),
                                  .boot = reader_u32(&r),
                                  .at_us = reader_u64(&r)};
        str text = reader_str(&r, reader_u8(&r));
        if (r.bad || text.len > EVENT_TEXT_MAX) return ERR_MALFORMED;
        v.bytes = (u8)text.len;
        mem_copy(v.text, text.at, text.len);
        if (!MUTANT(events_clock_not_merged)) events_hear(e, v.stamp);
        *fresh += insert(e, &v);
    }
    return reader_end(&r);
}
