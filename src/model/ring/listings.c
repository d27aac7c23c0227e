/* See listings.h. */
#include "model/ring/listings.h"

#include "base/mem.h"
#include "base/mutant.h"
#include "replica/machine/work_memory.h"

struct ring_listing {
    struct buf pattern, header;
    struct auth_user *user; /* NULL: the user may see all keys */
    u64 now_us;
    u8 proto;
    struct listed_keys keys;
    struct work_memory memory;
    u64 moment; /* also the read's number; 0: the listing has no snapshot yet */
};

static void free_keys(struct listed_keys *keys)
{
    buf_done(&keys->next);
    buf_done(&keys->items);
}

static void free_listing(struct ring *r, struct ring_listing **slot)
{
    struct ring_listing *l = *slot;

    if (!l) return;
    if (l->moment) store_moment_end(r->store);
    machine_count_work(&r->base, &l->memory, 0);
    auth_user_free(l->user);
    buf_done(&l->pattern);
    buf_done(&l->header);
    free_keys(&l->keys);
    mem_free(l);
    *slot = NULL;
}

void listings_free(struct ring *r)
{
    free_listing(r, &r->listing);
    for (u32 i = 0; i < MACHINE_ASIDE_MAX; i++) free_listing(r, &r->listings_aside[i]);
}

static void reply_keys(struct resp_writer *w, const struct listed_keys *keys)
{
    resp_array(w, keys->count);
    buf_append_str(w->out, buf_str(&keys->items));
}

/* KEYS in an entry of the log cannot pause. */
void ring_keys(struct ring_call *c)
{
    struct listed_keys keys = {0};

    do ring_list_piece(c, c->argv[1], &keys);
    while (keys.next.len && c->may_write);
    if (!keys.next.len) {
        reply_keys(&c->w, &keys);
        free_keys(&keys);
        return;
    }
    struct ring_listing *l = c->ring->listing = mem_alloc(sizeof *l);
    *l = (struct ring_listing){.user = c->rights.len ? auth_user_of_lines(c->rights) : NULL,
                               .now_us = c->now_us,
                               .proto = c->w.proto,
                               .keys = keys};
    buf_append_str(&l->pattern, c->argv[1]);
}

void listings_take_header(struct ring *r, struct buf *out, size_t from)
{
    if (out->len > from) buf_append(&r->listing->header, buf_bytes(out) + from, out->len - from);
    buf_truncate(out, from);
}

/* Empties the slot at the listing's end. */
static err run_piece(struct ring *r, struct ring_listing **slot, struct buf *out)
{
    struct ring_listing *l = *slot;
    struct ring_call c = {.ring = r, .now_us = l->now_us, .w = {out, l->proto}, .asker = l->user};

    store_at(r->store, MUTANT(listing_sees_later_writes) ? 0 : l->moment);
    ring_list_piece(&c, buf_str(&l->pattern), &l->keys);
    store_at(r->store, 0);
    machine_count_work(&r->base, &l->memory, 2 * l->keys.items.len); /* the reply is a copy */
    if (l->keys.next.len && !work_memory_refuses(r->base.work_budget, &l->memory)) return OK;
    buf_append_str(out, buf_str(&l->header));
    if (l->keys.next.len)
        work_memory_reply_refusal(out);
    else
        reply_keys(&c.w, &l->keys);
    free_listing(r, slot);
    return c.failed;
}

err listings_continue(struct ring *r, struct buf *out) { return run_piece(r, &r->listing, out); }

/* ---- machine_long_reads_ops ---- */

static bool goes_on(const struct machine *m) { return ring_of(m)->listing; }

static void forget(struct machine *m) { free_listing(ring_of(m), &ring_of(m)->listing); }

/* Number 0 finds a free slot. */
static struct ring_listing **find_slot(struct ring *r, u64 number)
{
    for (u32 i = 0; i < MACHINE_ASIDE_MAX; i++) {
        const struct ring_listing *l = r->listings_aside[i];
        if ((l ? l->moment : 0) == number) return &r->listings_aside[i];
    }
    return NULL;
}

static u64 set_aside(struct machine *m)
{
    struct ring *r = ring_of(m);
    struct ring_listing **slot = find_slot(r, 0);
    u64 moment = slot ? store_moment(r->store) : 0;

    if (!moment) return 0;
    r->listing->moment = moment;
    *slot = r->listing;
    r->listing = NULL;
    return moment;
}

static err resume(struct machine *m, u64 aside, struct buf *out, bool *need_tick, bool *ended)
{
    struct ring_listing **slot = find_slot(ring_of(m), aside);

    *need_tick = *ended = false;
    if (!slot) return ERR_STALE;
    err failed = run_piece(ring_of(m), slot, out);
    *ended = !*slot;
    return failed;
}

static void drop(struct machine *m, u64 aside)
{
    struct ring_listing **slot = find_slot(ring_of(m), aside);

    if (slot) free_listing(ring_of(m), slot);
}

const struct machine_long_reads_ops listings_ops = {
    .goes_on = goes_on, .forget = forget, .set_aside = set_aside, .resume = resume, .drop = drop};
