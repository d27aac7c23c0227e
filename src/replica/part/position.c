/* See position.h. */
#include "replica/part/position.h"

#include "replica/part/transfers.h"

void part_hold(struct part *p, u64 id, nanos until)
{
    p->hold.id = id;
    p->hold.last = raft_last(p->raft);
    p->hold.leads = raft_is_leader(p->raft) && p->hold.last.term == raft_term(p->raft);
    p->hold.until = p->hold.leads && !MUTANT(point_without_hold) ? until : 0;
}

static struct log_pos safe_position(const struct part *p)
{
    u64 index = u64_min(raft_commit(p->raft), raft_durable(p->raft));

    if (index <= raft_first(p->raft).index) return raft_first(p->raft);
    return (struct log_pos){raft_term_at(p->raft, index), index};
}

static void list_voters(const struct raft_config *c, struct part_position *out)
{
    if (raft_config_is_joint(c) || raft_config_count(c, RAFT_VOTER) > POSITION_VOTERS_MAX) return;
    for (u32 i = 0; i < c->count; i++)
        if (c->members[i].roles & RAFT_VOTER) out->voters[out->voter_count++] = c->members[i].id;
}

bool part_end_hold(struct part *p, u64 id, struct part_position *out)
{
    const struct raft_config *members = raft_config(p->raft);
    bool is_held = id && id == p->hold.id;
    bool has_lapsed = p->apply.applied > p->hold.last.index && !MUTANT(point_after_lapsed_hold) &&
                      !MUTANT(point_without_hold);
    bool is_sole_survivor = p->options.accepts_loss && members->count == 1;

    *out = (struct part_position){.last = raft_last(p->raft),
                                  .safe = safe_position(p),
                                  .loss_term = is_sole_survivor ? raft_term(p->raft)
                                                                : transfers_recovery(p),
                                  .merged = p->merge.merged,
                                  .replica = p->options.replica};
    list_voters(members, out);
    if (!raft_hard_state(p->raft)->impaired && !raft_is_abandoned(p->raft))
        out->flags |= POSITION_MAY_VOTE;
    if (!is_held) return false;
    out->held = p->hold.last;
    out->flags |= POSITION_IS_HELD;
    if (p->hold.leads && !has_lapsed) out->flags |= POSITION_IS_FENCED;
    if (part_span(p) && (log_has_ahead(p, ENTRY_SPLIT) || log_has_ahead(p, ENTRY_MERGE)))
        out->flags |= POSITION_IS_RESHAPING;
    p->hold.id = p->hold.until = 0;
    return p->hold.leads && p->apply.applied < p->apply.target;
}
