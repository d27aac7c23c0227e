/* See deltas.h. */
#include "replica/part/deltas.h"

#include "replica/machine/logged_deltas.h"
#include "replica/machine/spread.h"
#include "replica/part/part_internal.h"

#define BATCH_BYTES (256 * KIB) /* a larger delta has its own TICK */

static str delta_of(const struct part_answer *a, str reply)
{
    str news = {0};

    if (a->status == PART_DONE) (void)spread_open(reply, &news);
    return news;
}

u64 deltas_note_answer(struct part *p, const struct part_answer *a)
{
    if (!p->machine->ops->loss.awaits_replay || stamp_apply_ver(p) < ENTRY_APPLY_VER_3)
        return a->index;
    if (!p->deltas.first) p->deltas.first = a->index;
    if (delta_of(a, a->reply).len) p->deltas.tick = DELTAS_PENDING;
    return u64_max(a->index, p->deltas.tick); /* the answers stay in order */
}

static bool has_room(const struct part *p, size_t bytes)
{
    if (p->options.entry_bytes_max && bytes > p->options.entry_bytes_max) return false;
    return bytes + WAL_FRAME_OVERHEAD <= wal_room(p->wal);
}

/* The TICK repeats the last timestamp, which a backup may have fixed (cut.c). The TICK may exceed the
 * limit of the log's tail. */
static void propose_tick(struct part *p, str body)
{
    if (!body.len || !has_room(p, ENTRY_HEADER_BYTES + body.len)) return;
    struct entry e = {
        .apply_ver = stamp_apply_ver(p), .op = ENTRY_TICK, .hlc = stamp_last_hlc(p), .body = body};
    struct raft_proposal tick = {.kind = RAFT_COMMAND, .data = entry_make(&e)};
    struct raft_event ev = {
        .kind = RAFT_PROPOSE, .proposals = &tick, .count = 1, .makes_room = true};

    if (!log_step(p, &ev)) p->stats.proposed++;
    rcbuf_unref(tick.data);
}

void deltas_propose(struct part *p, bool *more)
{
    struct fifo *held = &p->ahead.answers;
    struct buf body = {0};

    for (size_t i = 0; i < held->count; i++) {
        const struct late *l = fifo_at(held, i);
        if (l->upto != DELTAS_PENDING) continue;
        struct logged_delta d = {p->deltas.first, l->answer.index,
                                 delta_of(&l->answer, buf_str(&l->reply))};
        if (body.len + d.news.len > BATCH_BYTES) {
            propose_tick(p, buf_str(&body));
            buf_clear(&body);
        }
        logged_delta_append(&body, &d);
        p->deltas.first = d.index + 1;
    }
    propose_tick(p, buf_str(&body));
    buf_done(&body);
    p->deltas.tick = raft_last(p->raft).index;
    for (size_t i = 0; i < held->count; i++) {
        struct late *l = fifo_at(held, i);
        if (l->upto == DELTAS_PENDING) l->upto = p->deltas.tick;
    }
    ahead_release(p); /* if no TICK had room */
    if (p->apply.applied < p->apply.target) *more = true;
}
