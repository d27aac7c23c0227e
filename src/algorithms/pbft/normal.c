/* A batch on its way: proposed, accepted, prepared, committed, executed (§2.3.2 of the thesis). */
#include "algorithms/merkle/certificate.h"
#include "algorithms/pbft/pbft_internal.h"

#define CLOCKS_APART_US 10000000u
#define AGAIN_MAX       32 /* batches, at a time */

struct pbft_slot *slot_at(struct pbft *p, u64 index)
{
    u64 stable = p->marks.stable.index;

    if (index <= stable || (index > stable + p->options.window && !MUTANT(pbft_outside_window)))
        return NULL;
    struct pbft_slot *s = &p->slots[index % p->options.window];
    if (s->index != index) {
        slot_clear(s);
        s->index = index;
    }
    return s;
}

void slot_clear(struct pbft_slot *s)
{
    rcbuf_unref(s->batch);
    rcbuf_unref(s->final);
    memset(s, 0, sizeof *s);
}

/* What an earlier view said of it is over; votes and claims name their own. */
void slot_unbind(struct pbft_slot *s)
{
    rcbuf_unref(s->batch);
    s->batch = NULL;
    s->is_bound = s->is_free = s->accepted = false;
}

void slot_bind(struct pbft_slot *s, const struct digest *hash, u8 flags, struct rcbuf *batch)
{
    assert(!s->is_bound && !s->batch);
    s->is_bound = true;
    s->hash = *hash;
    s->flags = flags;
    s->batch = batch ? rcbuf_ref(batch) : NULL;
    s->asked_at = 0;
}

/* ---- Votes ---- */

static struct pbft_vote vote_of(const struct pbft_message *m)
{
    return (struct pbft_vote){true, m->kind == PBFT_PREPARE ? m->flags : 0, m->view, m->hash};
}

static bool is_same(const struct pbft_vote *a, const struct pbft_vote *b)
{
    return a->flags == b->flags && digest_equal(&a->hash, &b->hash);
}

static bool is_for(const struct pbft_vote *v, u64 view, const struct digest *hash)
{
    return v->is_there && (v->view == view || MUTANT(pbft_vote_of_any_view)) &&
           digest_equal(&v->hash, hash);
}

static u32 count_prepares(const struct pbft *p, const struct pbft_slot *s)
{
    u32 count = 0;

    for (u32 i = 0; i < p->members; i++) /* the primary's is its PROPOSE */
        count += i != primary_of(p, p->hard.view) &&
                 is_for(&s->prepares[i], p->hard.view, &s->hash) &&
                 (s->prepares[i].flags == s->flags || MUTANT(pbft_flags_not_compared));
    return count;
}

static u32 count_commits(const struct pbft *p, const struct pbft_slot *s, u64 view,
                         const struct digest *hash)
{
    u32 count = 0;

    for (u32 i = 0; i < p->members; i++) count += is_for(&s->commits[i], view, hash);
    return count;
}

static bool is_prepared_here(const struct pbft *p, const struct pbft_slot *s)
{
    return s->has_claim && s->claim.view == p->hard.view && digest_equal(&s->claim.hash, &s->hash);
}

static void look_at_votes(struct pbft *p, struct pbft_slot *s)
{
    if (!s->is_bound || !p->entered) return;
    if (s->accepted && !is_prepared_here(p, s) && count_prepares(p, s) >= quorum(p) - 1) {
        s->has_claim = true;
        s->claim = (struct pbft_claim){s->index, p->hard.view, s->hash, s->flags};
        record(p, PBFT_PREPARED, s);
        struct pbft_message *m = send_saved(p, PBFT_COMMIT, PBFT_ALL);
        m->index = s->index;
        m->hash = s->hash;
        p->commit_sent = u64_max(p->commit_sent, s->index);
    }
}

/* Now and then, as long as something is missing: first the primary. */
static bool may_ask(const struct pbft *p, struct pbft_slot *s)
{
    if (s->asked_at && p->now - s->asked_at < p->options.tell_every / 4) return false;
    if (!s->asked_at && p->entered && !is_primary(p)) p->out->fetch_from_primary = true;
    s->asked_at = p->now;
    return true;
}

static bool has_requests(struct pbft *p, struct pbft_slot *s, const struct pbft_batch *b)
{
    const struct pbft_store *store = &p->options.store;
    bool asks = false, all = true;

    for (u32 i = 0; i < b->count; i++) {
        if (pool_find(&p->pool, &b->requests[i]) ||
            store->has_request(store->context, &b->requests[i]))
            continue;
        if (all) asks = may_ask(p, s);
        if (asks) fetch(p, &b->requests[i]);
        all = false;
    }
    return all;
}

/* Also in a view that we have left, or not entered: who left alone goes on learning what the others do. */
static void look_at_commits(struct pbft *p, struct pbft_slot *s, const struct pbft_vote *v)
{
    if (s->committed || count_commits(p, s, v->view, &v->hash) < quorum(p)) return;
    s->committed = true;
    s->final_hash = v->hash;
}

static bool has_final(struct pbft *p, struct pbft_slot *s)
{
    if (s->final) return true;
    if (s->batch && digest_equal(&s->hash, &s->final_hash))
        s->final = rcbuf_ref(s->batch);
    else
        s->final = p->options.store.batch(p->options.store.context, &s->final_hash);
    if (!s->final && may_ask(p, s)) fetch(p, &s->final_hash);
    return s->final != NULL;
}

static void run_committed(struct pbft *p)
{
    for (;;) {
        u64 next = p->executed + 1;
        struct pbft_slot *s = slot_at(p, next);
        struct pbft_batch b;
        if (!s || !s->committed || !has_final(p, s) || pbft_batch_decode(rcbuf_str(s->final), &b))
            return;
        if (!has_requests(p, s, &b)) return;
        pool_note_executed(p, &b);
        if (b.flags & PBFT_CONFIG) p->ended = p->over = next;
        if (!p->out->execute.from) p->out->execute.from = next;
        p->out->execute.to = p->executed = next;
        if (p->executed - p->entered_with >= p->options.mark_batches) p->slowness = 0;
    }
}

void on_vote(struct pbft *p, const struct pbft_message *m)
{
    struct pbft_slot *s = slot_at(p, m->index);

    if (!s) return;
    struct pbft_vote *v = m->kind == PBFT_PREPARE ? &s->prepares[m->from] : &s->commits[m->from],
                     said = vote_of(m);
    if (v->is_there && v->view > m->view) return;
    if (v->is_there && v->view == m->view) { /* the first one counts */
        if (!is_same(v, &said)) note_liar(p, m->from);
        return;
    }
    *v = said;
    if (m->kind == PBFT_COMMIT) look_at_commits(p, s, v);
    look_at_votes(p, s);
}

/* ---- Proposals ---- */

void note_liar(struct pbft *p, u8 who)
{
    p->out->events |= PBFT_LIAR;
    p->out->liar = who;
}

void on_propose(struct pbft *p, const struct pbft_message *m)
{
    struct pbft_slot *s = slot_at(p, m->index);
    struct pbft_batch b;
    struct digest hash;

    if (!s || !p->entered || m->view != p->hard.view) return;
    if (m->from != pbft_primary(p) && !MUTANT(pbft_anybody_proposes)) return;
    if (s->is_bound && !digest_equal(&s->hash, &m->hash)) {
        note_liar(p, m->from);
        leave_view(p, p->hard.view + 1, PBFT_LIED);
        return;
    }
    if (s->batch) return;
    digest_of(rcbuf_str(m->batch), &hash);
    if (!digest_equal(&hash, &m->hash) || pbft_batch_decode(rcbuf_str(m->batch), &b)) return;
    if (s->is_bound)
        s->batch = rcbuf_ref(m->batch);
    else
        slot_bind(s, &hash, b.flags, m->batch);
}

void on_found(struct pbft *p, struct rcbuf *batch)
{
    struct digest hash;

    digest_of(rcbuf_str(batch), &hash);
    for (u64 i = p->marks.stable.index + 1; i <= p->marks.stable.index + p->options.window; i++) {
        struct pbft_slot *s = slot_at(p, i);
        if (s->is_bound && !s->batch && digest_equal(&s->hash, &hash)) s->batch = rcbuf_ref(batch);
        if (s->committed && !s->final && digest_equal(&s->final_hash, &hash))
            s->final = rcbuf_ref(batch);
    }
}

/* It ends the members' time, so nothing but the change that all of them wait for may have that flag. */
static bool ends_rightly(struct pbft *p, const struct pbft_batch *b)
{
    const struct pbft_waiting *w = b->count == 1 ? pool_find(&p->pool, &b->requests[0]) : NULL;
    return b->flags & PBFT_MARKED && w && w->is_config;
}

/* This member's clock as a batch tells it: in the next era, if the ledger's time is ahead of it by more than `lead_us`. */
static u64 own_time(const struct pbft *p, u64 lead_us)
{
    u64 era = ledger_era_start(p->time_us);
    bool sets_back = p->has_level_3 && ledger_wall_us(p->time_us) > p->wall_us + lead_us &&
                     era <= UINT64_MAX - LEDGER_ERA;

    return era + (sets_back ? LEDGER_ERA : 0) + u64_min(p->wall_us, LEDGER_ERA - 1);
}

/* Above the batch before it, and near our own clock. While that is behind, time goes on by its smallest step, or is set back in a new era.
 * No lying primary gets the ledger ahead by more than CLOCKS_APART_US, so none can have it set back while the clocks are right. */
static bool is_timely(const struct pbft *p, u64 time_us)
{
    u64 own = own_time(p, CLOCKS_APART_US), apart = time_us > own ? time_us - own : own - time_us;
    bool is_smallest_step = time_us == p->time_us + 1 && ledger_wall_us(time_us) > p->wall_us;

    return time_us > p->time_us && (apart <= CLOCKS_APART_US || is_smallest_step);
}

/* A primary that breaks these rules waits in vain, until the requests behind it have waited for too long. Where others have voted in
 * numbers they have judged, and the batch may be old. */
static bool is_in_order(struct pbft *p, const struct pbft_slot *s, const struct pbft_batch *b)
{
    if (p->ended && s->index > p->ended && !MUTANT(pbft_behind_config)) return false;
    if (s->is_free || s->committed || count_prepares(p, s) >= quorum(p) - 1) return true;
    if (!is_timely(p, b->time_us)) return false;
    if (b->flags & PBFT_RULES_2 && !p->has_level_3) return false;
    if (b->flags & PBFT_RULES_3 && !p->has_level_4) return false;
    if (b->flags & PBFT_CONFIG && !ends_rightly(p, b)) return false;
    return b->flags & PBFT_MARKED || s->index - p->marked < p->options.mark_batches;
}

static bool has_batch(struct pbft *p, struct pbft_slot *s)
{
    if (!s->batch && may_ask(p, s)) fetch(p, &s->hash);
    return s->batch != NULL;
}

/* A PROPOSE need not wait for the disk: a primary that restarts says nothing more in its view. */
static void tell_proposal(struct pbft *p, const struct pbft_slot *s, u8 to)
{
    u8 kind = is_primary(p) ? PBFT_PROPOSE : PBFT_PREPARE;
    bool may_leave = is_primary(p) && (p->is_kept || MUTANT(pbft_first_proposal_forgotten));
    struct pbft_message *m = may_leave ? send_now(p, kind, to) : send_saved(p, kind, to);

    m->index = s->index;
    m->hash = s->hash;
    m->flags = s->flags;
    m->batch = is_primary(p) ? s->batch : NULL;
}

/* One vote for a place and view, also over a restart: what was forgotten may have been counted. */
static void vote(struct pbft *p, struct pbft_slot *s)
{
    bool has_voted = s->voted.is_there && s->voted.view == p->hard.view;

    if (has_voted && !digest_equal(&s->voted.hash, &s->hash) && !MUTANT(pbft_votes_twice)) return;
    s->voted = (struct pbft_vote){true, s->flags, p->hard.view, s->hash};
    record(p, PBFT_PROPOSED, s);
    tell_proposal(p, s, PBFT_ALL);
}

void accept_ready(struct pbft *p)
{
    while (p->entered) {
        struct pbft_slot *s = slot_at(p, p->accepted + 1);
        struct pbft_batch b;
        if (!s || !s->is_bound || !has_batch(p, s) || pbft_batch_decode(rcbuf_str(s->batch), &b))
            break;
        if (!is_in_order(p, s, &b) || !has_requests(p, s, &b)) break;
        s->accepted = true;
        p->accepted++;
        p->time_us = u64_max(p->time_us, b.time_us);
        p->wrote = p->wrote || b.count;
        if (b.flags & PBFT_MARKED) {
            p->marked = s->index;
            p->marked_at = p->now;
            p->wrote = false;
        }
        if (b.flags & PBFT_CONFIG) p->ended = s->index;
        pool_note_proposed(p, &b);
        vote(p, s);
        look_at_votes(p, s);
    }
    run_committed(p);
}

/* ---- The primary ---- */

/* Half of the window is for those to whom an older checkpoint is the newest: what they cannot keep they lose. */
static bool has_room(const struct pbft *p)
{
    u64 next = p->accepted + 1;
    return !p->ended && next <= p->marks.stable.index + p->options.window / 2 &&
           next <= p->executed + p->options.ahead;
}

bool may_propose(const struct pbft *p)
{
    const struct pbft_slot *next = &p->slots[(p->accepted + 1) % p->options.window];
    bool is_taken = next->index == p->accepted + 1 && next->is_bound; /* it waits for something */

    return p->entered && is_primary(p) && has_room(p) && !is_taken;
}

void propose_waiting(struct pbft *p)
{
    struct digest requests[PBFT_BATCH_MAX];

    while (may_propose(p)) {
        struct pbft_slot *s = slot_at(p, p->accepted + 1);
        u64 own = own_time(p, 2 * (u64)CLOCKS_APART_US); /* then all honest backups agree */
        struct pbft_batch b = {.time_us = u64_max(own, p->time_us + 1), .requests = requests};
        bool is_config = false, is_due = false;
        bool marks = p->wrote && p->now - p->marked_at >= p->options.mark_every;
        b.count = pool_gather(p, requests, &is_config, &is_due);
        if (!is_due && !marks) return;
        if (is_config) b.flags = PBFT_CONFIG | PBFT_MARKED;
        if (marks || s->index - p->marked >= p->options.mark_batches / 2) b.flags |= PBFT_MARKED;
        if (p->has_level_3) b.flags |= PBFT_RULES_2;
        if (p->has_level_4) b.flags |= PBFT_RULES_3;
        struct rcbuf *batch = pbft_batch_encode(&b);
        struct digest hash;
        digest_of(rcbuf_str(batch), &hash);
        slot_bind(s, &hash, b.flags, batch);
        s->is_free = true; /* by our own clock */
        rcbuf_unref(batch);
        accept_ready(p);
    }
}

/* ---- Again ---- */

void send_again(struct pbft *p, u8 to, u64 from)
{
    if (!p->entered) return;
    from = u64_max(from, p->marks.stable.index);
    for (u64 i = from + 1; i <= from + AGAIN_MAX && i <= p->accepted; i++) {
        const struct pbft_slot *s = slot_at(p, i);
        if (!s || !s->accepted) return;
        if (s->voted.is_there && s->voted.view == p->hard.view &&
            digest_equal(&s->voted.hash, &s->hash))
            tell_proposal(p, s, to);
        if (!is_prepared_here(p, s)) continue;
        struct pbft_message *m = send_saved(p, PBFT_COMMIT, to);
        m->index = i;
        m->hash = s->hash;
    }
}

/* The COMMITs that send_again omits: those from before a restart or of a view that this member has left. Each repeats a vote that is in
 * the log, with the view in which it was given. */
void send_logged_commits(struct pbft *p, u8 to, u64 from)
{
    u64 stable = p->marks.stable.index;

    for (u64 i = stable + 1; i <= stable + p->options.window; i++) {
        const struct pbft_slot *s = slot_at(p, i);
        if (i <= from || !s->has_claim) continue;
        if (p->entered && s->accepted && is_prepared_here(p, s)) continue;
        struct pbft_message *m = send_saved(p, PBFT_COMMIT, to);
        m->view = s->claim.view;
        m->index = i;
        m->hash = s->claim.hash;
    }
}
