/* What a change means for copies at clients, and the answers that wait until these are void: a write's, and those that would
 * tell a key's new value (track.c, docs/design/redis.md). */
#include "replica/part/track.h"
#include "wire/peer/track.h"

/* ---- reads and changes ---- */

struct key_visit {
    struct part *p;
    struct tracker *t;
    u64 event;
};

static void add_copy(void *context, str key)
{
    struct key_visit *v = context;
    copies_add(&v->t->copies, key, &v->p->track->events);
}

static void note_reads(struct part *p, const struct part_waiter *who, u64 session,
                       const struct entry *e)
{
    struct key_visit v = {.p = p, .t = session ? track_find(p, who->node) : NULL};

    if (v.t && v.t->session == session)
        p->machine->ops->requests.keys(p->machine, e, true, add_copy, &v);
}

static void look_for_pending(void *context, str key)
{
    struct key_visit *v = context;

    v->event = u64_max(v->event, copies_pending(&v->p->track->unseen, key));
    LIST_EACH(at, &v->p->track->trackers)
    {
        const struct tracker *t = CONTAINER_OF(at, struct tracker, link);
        v->event = u64_max(v->event, copies_pending(&t->copies, key));
    }
}

static bool has_unconfirmed(const struct track *x)
{
    bool any = x->unseen.count != 0;

    LIST_EACH(at, &x->trackers)
    any |= copies_oldest(&CONTAINER_OF(at, struct tracker, link)->copies) != 0;
    return any;
}

/* Whoever is told of a key that has changed must not be ahead of the copies. */
static u64 pending_event(struct part *p, const struct entry *e)
{
    struct key_visit v = {.p = p};

    if (has_unconfirmed(p->track))
        p->machine->ops->requests.keys(p->machine, e, false, look_for_pending, &v);
    return v.event;
}

/* Nobody knows which copies those nodes have that have not begun anew. */
static void note_unseen(struct part *p, str key)
{
    struct track *x = p->track;
    bool any = false;

    LIST_EACH(at, &x->trackers) any |= p->now < CONTAINER_OF(at, struct tracker, link)->earlier;
    if (!any) return;
    ++x->events;
    if (key.len)
        copies_note(&x->unseen, key, x->events);
    else
        x->unseen.all = x->events;
}

static void tell_change(struct part *p, u8 kind, str key, const struct part_waiter *by)
{
    struct track *x = p->track;

    note_unseen(p, key);
    LIST_EACH(at, &x->trackers)
    {
        struct tracker *t = CONTAINER_OF(at, struct tracker, link);
        u64 own = by && by->node == t->node && by->boot == t->boot ? by->number : 0,
            before = x->events;
        if (!t->session || MUTANT(copies_not_told)) continue;
        if (key.len)
            copies_change(&t->copies, &(struct track_event){kind, own, key}, x->since, &x->events);
        else
            copies_change_all(&t->copies, own, &x->events);
        if (x->events > before) t->answer_at = 0;
    }
}

/* Behind the machine, before the answer. */
void track_on_applied(struct part *p, u64 index, bool repeated)
{
    const struct raft_entry *re = raft_entry_at(p->raft, index);
    struct pending *n = fifo_first(&p->submit.pending);
    struct reader r = reader_of(buf_str(&p->feed.bytes));
    struct track *x = p->track;
    struct feed_event changed;
    struct entry e;

    if (n && n->index != index) n = NULL;
    const struct part_waiter *by = n ? &n->waiter : index == x->tick ? &x->tick_by : NULL;
    x->since = x->events;
    x->may_wait = re->kind == RAFT_COMMAND && !entry_decode(rcbuf_str(re->data), &e) &&
                  (e.op == ENTRY_COMMAND || e.op == ENTRY_EXEC || e.op == ENTRY_PREPARE);
    bool reads = x->may_wait && n && n->tracks;
    if (reads) note_reads(p, &n->waiter, n->tracks, &e);
    while (p->feed.count && feed_next(&r, &changed))
        if (changed.kind == FEED_CHANGED)
            tell_change(p, index == x->tick ? TRACK_EXPIRED : TRACK_KEY, changed.subject, by);
    if (reads)
        note_reads(p, &n->waiter, n->tracks,
                   &e); /* what it has read behind its own change stays good */
    x->waits = x->events > x->since || repeated ? x->events : 0;
    if (!x->waits && x->may_wait && n) x->waits = pending_event(p, &e);
}

/* ---- answers that wait ---- */

static bool waits_for(const struct part *p, u64 event)
{
    LIST_EACH(at, &p->track->trackers)
    {
        const struct tracker *t = CONTAINER_OF(at, struct tracker, link);
        u64 oldest = copies_oldest(&t->copies);
        if (p->now < t->earlier) return true;
        if (t->session && p->now < t->until && oldest && oldest <= event) return true;
    }
    return false;
}

static bool hold(struct part *p, const struct part_answer *a, u64 event, replica_id asks)
{
    struct track *x = p->track;

    if (MUTANT(write_answered_before_copies) || !waits_for(p, event)) return false;
    struct waiting *h = fifo_push(&x->held);
    *h = (struct waiting){.event = event, .answer = *a, .asks = asks};
    if (a->cost) h->cost = *a->cost;
    buf_append_str(&h->reply, a->reply);
    x->held_bytes += sizeof *h + a->reply.len;
    return true;
}

bool track_holds_write(struct part *p, const struct part_answer *a)
{
    bool done = a->status == PART_DONE || a->status == PART_TOLD;
    return done && p->track->may_wait && hold(p, a, p->track->waits, 0);
}

bool track_holds_read(struct part *p, const struct part_request *req, const struct part_answer *a)
{
    struct entry e;

    if (a->status != PART_DONE || entry_decode(rcbuf_str(req->entry), &e)) return false;
    note_reads(p, &req->from, req->tracks, &e);
    u64 event = pending_event(p, &e);
    return event && hold(p, a, event, 0);
}

void track_note_tick(struct part *p, u64 index, const struct part_waiter *by)
{
    p->track->tick = index;
    p->track->tick_by = *by;
}

void track_note_read(struct part *p, const struct part_request *req)
{
    struct entry e;
    if (!entry_decode(rcbuf_str(req->entry), &e)) note_reads(p, &req->from, req->tracks, &e);
}

bool track_holds_index(struct part *p, replica_id asks, u64 round)
{
    struct part_answer a = {.to.number = round};
    return has_unconfirmed(p->track) && hold(p, &a, p->track->events, asks);
}

bool track_holds_apply(struct part *p)
{
    bool full = p->track && p->track->held_bytes > PART_HELD_BYTES_MAX;

    p->stats.held_full += full;
    return full;
}

u64 track_held_bytes(const struct part *p) { return p->track ? p->track->held_bytes : 0; }

static void let_go(struct part *p, struct waiting *h)
{
    if (h->asks) {
        struct queued q = {.req = {.from = h->answer.to, .replicas = h->asks}};
        follow_answer_index(p, &q, !raft_is_leader(p->raft));
    } else {
        h->answer.reply = buf_str(&h->reply);
        if (h->answer.cost) h->answer.cost = &h->cost;
        part_give(p, &h->answer);
    }
    buf_done(&h->reply);
}

/* In their order: what is applied later mostly waits for more. */
void track_release(struct part *p)
{
    struct track *x = p->track;
    bool any = false;

    LIST_EACH(at, &x->trackers) any |= p->now < CONTAINER_OF(at, struct tracker, link)->earlier;
    if (!any) copies_done(&x->unseen);

    for (struct waiting *first; (first = fifo_first(&x->held)) && !waits_for(p, first->event);) {
        struct waiting h = *first;
        fifo_pop(&x->held);
        x->held_bytes -= sizeof h + h.reply.len;
        let_go(p, &h);
    }
}

void track_drop_held(struct part *p)
{
    struct fifo *held = &p->track->held;

    for (; held->count; fifo_pop(held)) buf_done(&((struct waiting *)fifo_first(held))->reply);
    fifo_done(held);
    copies_done(&p->track->unseen);
}
