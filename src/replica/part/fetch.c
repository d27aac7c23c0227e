/* Brings the rows of queued reads and of appended entries into memory before they are needed
 * (store_fetch). A read waits in the submit queue until its rows have arrived, and apply waits for
 * those of the next entry. A row may name further ones, as the pages of a tree do, so each request is
 * looked at again when its rows have arrived. After the last round, a missing row costs a blocking read. */
#include "replica/part/part_internal.h"

#define LOOK_AHEAD 1024 /* requests or entries whose rows may be on their way */
#define ROUNDS_MAX 12   /* a head row, and three paths through trees of a million elements */

struct fetched_entry {
    u64 index, ticket;
    u8 fetches;
};

void fetch_init(struct part *p) { fifo_init(&p->fetch.entries, sizeof(struct fetched_entry)); }

static bool may_miss(const struct part *p)
{
    return p->machine->ops->requests.fetch && store_may_miss(p->store) &&
           !p->shipping.in.committing;
}

/* Returns a ticket of the store; 0: nothing has to be read. */
static u64 fetch_rows(struct part *p, const struct rcbuf *entry)
{
    struct entry e;

    return entry_decode(rcbuf_str(entry), &e) ? 0 : p->machine->ops->requests.fetch(p->machine, &e);
}

/* The rows of the latest round have arrived, and another round is allowed. */
static bool is_due(const struct part *p, u64 ticket, u8 fetches)
{
    return ticket && fetches < ROUNDS_MAX && !store_is_fetching(p->store, ticket);
}

err fetch_for_reads(struct part *p, struct fifo *queue)
{
    if (LIKELY(!queue->count || !may_miss(p))) return OK;
    preempt_begin(p);
    for (size_t i = 0; i < size_min(queue->count, LOOK_AHEAD); i++) {
        struct queued *q = fifo_at(queue, i);
        if (q->req.kind != PART_READ || (q->fetches && !is_due(p, q->ticket, q->fetches))) continue;
        q->fetches++;
        q->ticket = fetch_rows(p, q->req.entry);
    }
    return preempt_end(p, OK);
}

bool fetch_holds_read(const struct part *p, const struct queued *q)
{
    return UNLIKELY(q->ticket) && store_is_fetching(p->store, q->ticket);
}

static u64 fetch_entry(struct part *p, u64 index)
{
    const struct raft_entry *re = raft_entry_at(p->raft, index);

    return re->kind == RAFT_COMMAND ? fetch_rows(p, re->data) : 0;
}

static void fetch_entries_again(struct part *p)
{
    u64 first = u64_max(p->apply.applied, raft_first(p->raft).index);

    for (size_t i = 0; i < p->fetch.entries.count; i++) {
        struct fetched_entry *e = fifo_at(&p->fetch.entries, i);
        if (!is_due(p, e->ticket, e->fetches)) continue;
        bool is_in_log = e->index > first && e->index <= raft_last(p->raft).index;
        e->fetches++;
        e->ticket = is_in_log ? fetch_entry(p, e->index) : 0;
    }
}

/* An entry that replaces a truncated one may be passed over. It then reads its rows itself. */
static void fetch_new_entries(struct part *p)
{
    u64 last = u64_min(raft_last(p->raft).index, p->apply.applied + LOOK_AHEAD);
    u64 index = u64_max(p->fetch.looked_at, u64_max(p->apply.applied, raft_first(p->raft).index));

    if (index >= last) return;
    while (index++ < last) {
        struct fetched_entry e = {index, fetch_entry(p, index), 1};
        if (e.ticket) *(struct fetched_entry *)fifo_push(&p->fetch.entries) = e;
    }
    p->fetch.looked_at = last;
}

err fetch_for_entries(struct part *p)
{
    if (LIKELY(!may_miss(p))) return OK;
    preempt_begin(p);
    fetch_entries_again(p);
    fetch_new_entries(p);
    return preempt_end(p, OK);
}

bool fetch_holds_apply(struct part *p)
{
    const struct fetched_entry *first;

    while ((first = fifo_first(&p->fetch.entries)) && first->index <= p->apply.applied + 1) {
        if (store_is_fetching(p->store, first->ticket)) return true;
        fifo_pop(&p->fetch.entries);
    }
    return false;
}

void fetch_submit(struct part *p)
{
    for (struct env_job *job; (job = store_next_fetch(p->store));) {
        job->owner = p;
        job->stream = p->options.id;
        env_job_submit(p->env, job);
    }
}
