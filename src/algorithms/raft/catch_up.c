/* Catch-up from the host's log on disk. A peer whose next entry has left the tail needs no snapshot
 * while the host can read that entry back. The leader asks for entries (raft_peer_status.load_from),
 * keeps them in a second tail for that peer until the peer acknowledges them, and replicate.c sends
 * them as it sends any others. The second tail holds the window in flight and one read ahead. */
#include "algorithms/raft/raft_internal.h"

#include "base/mem.h"

static bool knows_term(const struct tail *t, u64 index)
{
    return t && index >= t->base.index && index <= t->last.index;
}

bool catch_up_is_possible(const struct raft *r, u64 prev)
{
    return r->stored_from && prev >= r->stored_from && prev < r->tail.base.index;
}

bool catch_up_is_needed(const struct raft *r, u32 slot)
{
    const struct progress *p = &r->leading.peers[slot];

    return catch_up_is_possible(r, p->next - 1) && p->state != PROGRESS_SNAPSHOT &&
           replicate_heard_recently(r, slot);
}

const struct tail *catch_up_log_at(const struct raft *r, const struct progress *p, u64 prev)
{
    if (prev >= r->tail.base.index) return &r->tail;
    return knows_term(p->loaded, prev) ? p->loaded : NULL;
}

u64 catch_up_load_from(const struct raft *r, u32 slot)
{
    const struct progress *p = &r->leading.peers[slot];
    const struct tail *t = p->loaded;

    if (!catch_up_is_needed(r, slot)) return 0;
    if (!knows_term(t, p->next - 1)) /* an APPEND names the term of this one */
        return p->compacted_match.index == p->next - 1 ? p->next : p->next - 1;
    u64 unsent = tail_bytes_between(t, p->next - 1, t->last.index);
    bool has_enough = t->last.index >= r->tail.base.index || unsent >= r->options.append_bytes_max;
    return has_enough ? 0 : t->last.index + 1;
}

/* The host retains nothing for a peer that is up to date, so the peer's last entry may be gone from
 * the disk when the peer falls behind. */
void catch_up_before_compaction(struct raft *r, u64 upto)
{
    if (r->election.role != RAFT_LEADER) return;
    for (u32 slot = 0; slot < r->membership.count; slot++) {
        struct progress *p = &r->leading.peers[slot];
        if (p->match < upto && knows_term(&r->tail, p->match))
            p->compacted_match = (struct log_pos){.index = p->match,
                                                  .term = tail_term_at(&r->tail, p->match)};
    }
}

void catch_up_on_loaded(struct raft *r, const struct raft_event *ev)
{
    u32 slot = membership_slot(&r->membership, ev->peer);
    u32 i = 0;

    r->stored_from = ev->stored_from;
    if (r->election.role != RAFT_LEADER || slot == NO_SLOT || !ev->count) return;
    struct progress *p = &r->leading.peers[slot];
    if (!p->loaded || p->loaded->last.index + 1 != ev->entries[0].pos.index) {
        progress_unload(p);
        p->loaded = mem_alloc(sizeof *p->loaded);
        bool follows_match = p->compacted_match.index &&
                             p->compacted_match.index + 1 == ev->entries[0].pos.index;
        tail_init(p->loaded, follows_match ? p->compacted_match : ev->entries[i++].pos);
    }
    for (; i < ev->count; i++) tail_append(p->loaded, &ev->entries[i]);

    struct log_pos base = r->tail.base;
    assert(!knows_term(p->loaded, base.index) || tail_term_at(p->loaded, base.index) == base.term);
}

void catch_up_trim(struct raft *r, u32 slot)
{
    struct progress *p = &r->leading.peers[slot];

    if (!catch_up_is_needed(r, slot))
        progress_unload(p);
    else if (tail_has(p->loaded, p->match))
        tail_compact(p->loaded, p->match);
}
