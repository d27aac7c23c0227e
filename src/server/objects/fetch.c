#include "server/objects/fetch.h"

#include "server/objects/objects_internal.h"

#define HEDGE_AFTER (500 * NANOS_MS)

struct round {
    struct coroutine *co;
    struct chunk_fetch *fetch;
    struct chunk_calls *calls, *ahead;
    erasure_set arrived; /* and not verified yet */
    u32 count;
};

/* Data cells need no decoding. Among copies the local one is best, and the others share the load. */
static u32 best_of(const struct round *r, erasure_set positions)
{
    const struct chunk_fetch *f = r->fetch;

    if (positions & ~f->slow) positions &= ~f->slow;
    if (f->group.code.data > 1) return (u32)__builtin_ctz(positions);
    EACH_POSITION(p, positions)
    {
        if (f->group.at[p].node == objects_of(r->co)->self->config.self) return p;
    }
    u32 skip = f->stripes.id.blob[0] % count_of(positions);
    while (skip--) positions &= positions - 1;
    return (u32)__builtin_ctz(positions);
}

static struct chunk_request read_request(const struct stripes *s, u32 offset, u32 length)
{
    return (struct chunk_request){.op = CHUNK_READ,
                                  .id = s->id,
                                  .offset = fragment_bytes(s->format, offset),
                                  .length = fragment_bytes(s->format, length)};
}

/* The members that have answered read the next stripes while these are verified and sent. */
static void read_ahead(struct round *r)
{
    const struct chunk_fetch *f = r->fetch;
    const struct stripes *s = &f->stripes;
    struct chunk_request request = read_request(s, s->offset + s->length, f->next_length);

    if (!f->next_length || r->ahead->started) return;
    EACH_POSITION(p, r->arrived) chunk_call(r->co, r->ahead, &f->group, p, &request);
}

/* Starts calls until enough are under way. Those in `late` do not count. False: there is no hope. */
static bool ask_more(struct round *r, erasure_set candidates, erasure_set late)
{
    struct chunk_fetch *f = r->fetch;
    const struct stripes *s = &f->stripes;
    struct chunk_request request = read_request(s, s->offset, s->length);

    for (;;) {
        erasure_set usable = candidates & ~(f->lacking | f->failed);
        erasure_set unasked = usable & ~r->calls->started;
        if (!unasked || count_of(usable & r->calls->started & ~late) >= r->count)
            return count_of(usable) >= r->count;
        chunk_call(r->co, r->calls, &f->group, best_of(r, unasked), &request);
    }
}

static void take_replies(struct round *r)
{
    struct chunk_fetch *f = r->fetch;

    EACH_POSITION(p, r->calls->started & ~(f->intact | r->arrived | f->lacking | f->failed))
    {
        struct chunk_call *call = &r->calls->at[p];
        if (call->status == CHUNK_OK) {
            buf_done(&f->stripes.fragments[p]);
            f->stripes.fragments[p] = call->data;
            call->data = (struct buf){0};
            r->arrived |= BIT(p);
        } else if (call->status == CHUNK_MISSING || call->status == CHUNK_DAMAGED) {
            f->lacking |= BIT(p);
        } else if (call->status != CHUNK_PENDING) {
            f->failed |= BIT(p);
        }
    }
}

static err verify_job(void *context)
{
    struct round *r = context;
    struct chunk_fetch *f = r->fetch;

    EACH_POSITION(p, r->arrived)
    {
        if (stripes_verify(&f->stripes, p) || MUTANT(cell_not_verified)) f->intact |= BIT(p);
    }
    if (f->use && count_of(f->intact) >= r->count) f->use(f);
    return OK;
}

static bool verify_arrived(struct round *r)
{
    struct chunk_fetch *f = r->fetch;

    if (coroutine_run_job(r->co, LANE_SHORT, verify_job, r)) return false;
    erasure_set damaged = r->arrived & ~f->intact;
    chunk_tell(r->co, &f->group, damaged,
               &(struct chunk_request){.op = CHUNK_REPAIR, .id = f->stripes.id});
    f->lacking |= damaged;
    r->arrived = 0;
    return true;
}

static bool gather(struct round *r, erasure_set candidates)
{
    struct chunk_fetch *f = r->fetch;
    nanos until = coroutine_now(r->co) + CHUNK_CALL_TIME;
    nanos hedge_at = coroutine_now(r->co) + HEDGE_AFTER;
    erasure_set late = 0;

    while (count_of(f->intact) < r->count) {
        take_replies(r);
        erasure_set pending = chunk_calls_with(r->calls, CHUNK_PENDING);
        if (count_of(f->intact | r->arrived) >= r->count) {
            read_ahead(r);
            if (!verify_arrived(r)) return false;
            continue;
        }
        if (coroutine_now(r->co) >= hedge_at) {
            late |= pending;
            f->slow |= pending;
            hedge_at = coroutine_now(r->co) + HEDGE_AFTER;
        }
        erasure_set before = r->calls->started;
        if (!ask_more(r, candidates, late & pending)) return false;
        if (r->calls->started != before) continue;
        if (!coroutine_wait(r->co, u64_min(hedge_at, until))) return false;
    }
    return true;
}

enum bucket_status chunk_fetch(struct coroutine *co, struct chunk_fetch *f, erasure_set candidates,
                               u32 count)
{
    struct round r = {co, f, &f->calls[f->current], &f->calls[!f->current], .count = count};

    f->intact = 0;
    bool has_enough = gather(&r, candidates & chunk_group_reachable(co, &f->group));
    chunk_calls_done(r.calls);
    f->current = !f->current;
    if (has_enough) return BUCKET_OK;
    chunk_calls_done(r.ahead);
    erasure_set may_have = candidates & f->group.voters & ~(f->lacking | f->group.given_up);
    return count_of(may_have) < count ? BUCKET_UNREADABLE : BUCKET_TOO_FEW_MEMBERS;
}

void chunk_fetch_done(struct chunk_fetch *f)
{
    chunk_calls_done(&f->calls[f->current]);
    stripes_done(&f->stripes);
}
