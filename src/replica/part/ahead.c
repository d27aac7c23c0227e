/* A replica whose siblings have logs of their own applies an entry when it is staged: they can have what came of it while it is written here
 * (docs/design/ring.md). A crash may take it back here, and then they bring it. Nobody is told of it before: who asked hears of it when the entry is
 * on this disk, and a reader when all that he saw is. */
#include "replica/machine/spread.h"
#include "replica/part/deltas.h"
#include "replica/part/part_internal.h"

void part_set_ahead(struct part *p, bool ahead)
{
    struct raft_event ev = {.kind = RAFT_AHEAD, .full = ahead};

    if (p->ahead.is_on == ahead || !p->options.has_siblings) return;
    p->now = env_mono(p->env);
    p->ahead.is_on = ahead;
    log_step_or_fail(p, &ev);
}

bool ahead_holds(struct part *p, const struct part_answer *a, u64 upto)
{
    if (upto <= raft_durable(p->raft) || MUTANT(ring_answered_before_disk)) return false;
    struct late *l = fifo_push(&p->ahead.answers);
    *l = (struct late){.upto = upto, .answer = *a};
    if (a->cost) l->cost = *a->cost;
    if (a->cost) l->since = env_mono(p->env);
    buf_append_str(&l->reply, a->reply);
    p->ahead.bytes += sizeof *l + a->reply.len;
    return true;
}

/* Its asker is here, and can tell the others. */
static bool can_spread(const struct part *p, const struct part_answer *a)
{
    bool is_news = a->status == PART_DONE && a->reply.len && a->reply.at[0] == SPREAD_MARK;
    return is_news && a->to.node == p->options.self && a->to.number;
}

bool ahead_holds_write(struct part *p, const struct part_answer *a)
{
    struct part_answer early = *a;

    if (!ahead_holds(p, a, deltas_note_answer(p, a))) return false;
    early.status = PART_SPREAD;
    early.cost = NULL;
    if (can_spread(p, a)) p->host.answer(p->host.context, &early);
    return true;
}

bool ahead_holds_apply(struct part *p)
{
    bool is_full = p->ahead.bytes > PART_HELD_BYTES_MAX;

    p->stats.held_full += is_full;
    return is_full;
}

static void note_wait(struct part *p, struct late *l)
{
    u32 us = part_us(l->since, env_mono(p->env));

    l->answer.cost = &l->cost;
    *(l->answer.index ? &l->cost.replicated_us : &l->cost.waited_us) += us;
}

void ahead_release(struct part *p)
{
    for (struct late *l; (l = fifo_first(&p->ahead.answers)) && l->upto <= raft_durable(p->raft);) {
        struct late first = *l;
        fifo_pop(&p->ahead.answers);
        p->ahead.bytes -= sizeof first + first.reply.len;
        first.answer.reply = buf_str(&first.reply);
        if (first.answer.cost) note_wait(p, &first);
        part_give(p, &first.answer);
        buf_done(&first.reply);
    }
}

void ahead_free(struct part *p)
{
    for (struct late *l; (l = fifo_first(&p->ahead.answers)); fifo_pop(&p->ahead.answers))
        buf_done(&l->reply);
    fifo_done(&p->ahead.answers);
}
