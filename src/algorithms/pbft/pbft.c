#include "algorithms/pbft/pbft_internal.h"

#define BEHIND_PATIENCES 5 /* while requests wait, a view change helps a member sooner than this */

/* ---- What leaves ---- */

static struct pbft_message *put(struct pbft *p, struct pbft_outbox *box, u8 kind, u8 to)
{
    assert(box->count < PBFT_OUTBOX_MAX);
    struct pbft_message *m = &box->items[box->count++];
    *m = (struct pbft_message){
        .kind = kind, .from = p->options.self, .to = to, .view = p->hard.view};
    return m;
}

struct pbft_message *send_now(struct pbft *p, u8 kind, u8 to)
{
    return put(p, &p->out->send, kind, to);
}

struct pbft_message *send_saved(struct pbft *p, u8 kind, u8 to)
{
    return put(p, &p->out->send_after_save, kind, to);
}

void record(struct pbft *p, u8 kind, const struct pbft_slot *s)
{
    assert(p->out->record_count < ARRAY_LEN(p->out->records));
    p->out->records[p->out->record_count++] = (struct pbft_record){kind,     s->flags, p->hard.view,
                                                                   s->index, s->hash,  s->batch};
}

void fetch(struct pbft *p, const struct digest *hash)
{
    if (p->out->fetch_count < PBFT_FETCH_MAX) p->out->fetch[p->out->fetch_count++] = *hash;
}

/* ---- Who is how far ---- */

static void tell_state(struct pbft *p)
{
    struct pbft_message *m = send_now(p, PBFT_STATE, PBFT_ALL);

    m->executed = p->executed;
    m->stable = p->marks.stable.index;
    m->entered = p->entered;
    p->told_at = p->now;
    if (p->hard.changing) tell_change(p);
    tell_suspicion(p);
}

/* Does it go no further? Who is busy alone has not read yet what we would send again. */
static bool stands(struct pbft *p, const struct pbft_message *m)
{
    nanos *since = &p->told_since[m->from];
    bool is_same = p->told[m->from] == m->executed + 1;

    if (is_same && p->now - *since < p->options.tell_every / 2 + 2 * round_trip_of(p, m->from))
        return false;
    if (!is_same) p->behind_since[m->from] = 0;
    p->told[m->from] = m->executed + 1;
    *since = p->now;
    return is_same;
}

/* Frames get lost. Who stands gets again what we have for it, but not whenever it asks: that is much more than a STATE. */
bool may_help(struct pbft *p, nanos *last)
{
    if (*last && p->now - *last < p->options.tell_every / 2) return false;
    *last = p->now;
    return true;
}

/* True once per period in which the sender has executed nothing although some member is ahead of it. */
static bool stays_behind(struct pbft *p, const struct pbft_message *m)
{
    nanos *since = &p->behind_since[m->from];
    bool is_behind = p->executed > m->executed;

    for (u32 i = 0; i < p->members; i++) is_behind = is_behind || p->told[i] > m->executed + 1;
    if (!is_behind || !*since) *since = is_behind ? p->now : 0;
    if (!is_behind || p->now - *since < BEHIND_PATIENCES * p->options.patience) return false;
    *since = p->now;
    return true;
}

static void on_state(struct pbft *p, const struct pbft_message *m)
{
    if (!may_help(p, &p->helped_at[m->from])) return;
    bool needs_help = stands(p, m);
    if (m->view < p->hard.view || (m->view == p->hard.view && !m->entered)) tell_view(p, m->from);
    if (m->stable < p->marks.stable.index || (needs_help && marks_wait(p))) marks_tell(p, m->from);
    if (needs_help) send_again(p, m->from, m->executed);
    if (stays_behind(p, m)) send_logged_commits(p, m->from, m->executed);
}

/* ---- The door ---- */

static void on_message(struct pbft *p, const struct pbft_message *m)
{
    assert(m->from < p->members);
    p->is_kept = p->is_kept || m->from == p->options.self;
    switch (m->kind) {
    case PBFT_PROPOSE: on_propose(p, m); break;
    case PBFT_PREPARE:
    case PBFT_COMMIT: on_vote(p, m); break;
    case PBFT_CHECKPOINT: on_checkpoint(p, m->from, &(struct pbft_mark){m->index, m->hash}); break;
    case PBFT_VIEW_CHANGE: on_view_change(p, m); break;
    case PBFT_NEW_VIEW: on_new_view(p, m); break;
    case PBFT_STATE: on_state(p, m); break;
    case PBFT_ECHO: on_echo(p, m); break;
    default: break; /* of a newer program */
    }
}

static void clear_actions(struct pbft_actions *out)
{
    out->send.count = out->send_after_save.count = out->record_count = 0;
    out->fetch_count = out->pass_on_count = out->events = 0;
    out->fetch_from_primary = false;
    out->execute.from = out->execute.to = 0;
    out->save = NULL;
    out->restore = NULL;
    out->reason = PBFT_NO_REASON;
}

err pbft_step(struct pbft *p, const struct pbft_event *event, struct pbft_actions *out)
{
    err e = OK;

    assert(event->now >= p->now);
    pace_note_time(p, event->now);
    p->now = event->now;
    p->wall_us = event->wall_us;
    p->has_level_3 = event->has_level_3;
    p->has_level_4 = event->has_level_4;
    p->out = out;
    clear_actions(out);
    switch (event->kind) {
    case PBFT_TICK: break;
    case PBFT_RECEIVED: on_message(p, event->message); break;
    case PBFT_REQUEST: e = pool_add(p, event); break;
    case PBFT_WITHDRAWN:
        pool_note_executed(p, &(struct pbft_batch){.count = 1, .requests = &event->hash});
        break;
    case PBFT_MARK: marks_tell_own(p, &event->mark, event->time_us); break;
    case PBFT_FOUND: on_found(p, event->batch); break;
    case PBFT_RESTORED: marks_restored(p, &event->mark, event->time_us, event->is_config); break;
    }
    accept_ready(p);
    if (event->kind != PBFT_REQUEST) propose_waiting(p); /* others come with it */
    marks_settle(p);
    pool_look(p);
    views_look(p);
    if (p->now >= p->told_at + p->options.tell_every) {
        tell_state(p);
        marks_look(p);
    }
    pace_ask(p);
    if (p->hard.view != p->saved.view || p->hard.changing != p->saved.changing) {
        p->saved = p->hard;
        out->save = &p->saved;
    }
    return e;
}

nanos pbft_deadline(const struct pbft *p)
{
    nanos at = u64_min(p->told_at + p->options.tell_every, pool_deadline(p));
    if (!p->entered && p->agreed_at && p->suspects[p->options.self] != p->hard.view + 1)
        at = u64_min(at, p->agreed_at + slowed(p, p->options.patience, PATIENCE_TRIPS));
    return u64_max(at, p->now);
}

/* ---- A life ---- */

size_t pbft_bytes(void) { return sizeof(struct pbft); }

static void take_record(struct pbft *p, const struct pbft_record *r)
{
    struct pbft_slot *s = slot_at(p, r->index);
    const struct pbft_vote vote = {true, r->flags, r->view, r->hash};

    if (!s) return;
    if (r->kind == PBFT_PROPOSED) {
        s->voted = vote;
        if (primary_of(p, r->view) != p->options.self) s->prepares[p->options.self] = vote;
    } else if (r->kind == PBFT_PREPARED) {
        s->has_claim = true;
        s->claim = (struct pbft_claim){r->index, r->view, r->hash, r->flags};
        s->commits[p->options.self] = (struct pbft_vote){true, 0, r->view, r->hash};
        p->commit_sent = u64_max(p->commit_sent, r->index);
    }
}

void pbft_init(struct pbft *p, const struct pbft_options *options, const struct pbft_boot *boot,
               nanos now)
{
    memset(p, 0, sizeof *p);
    assert(options->f >= 1 && 3u * options->f + 1 <= PBFT_MEMBERS_MAX &&
           options->self <= 3 * options->f);
    assert(options->window <= PBFT_WINDOW_MAX && options->window >= 2 * options->mark_batches);
    p->options = *options;
    p->members = 3u * options->f + 1;
    p->now = now;
    p->hard = p->saved = boot->hard;
    p->marks.stable = boot->stable;
    p->accepted = p->marked = boot->stable.index;
    p->executed = p->entered_with = u64_max(boot->executed, boot->stable.index);
    p->turn_ends = boot->begun + options->view_batches;
    p->time_us = p->marks.stable_time_us = boot->time_us;
    p->marked_at = p->entered_at = now;
    p->ended = p->over = boot->over;
    pool_init(&p->pool);
    for (u32 i = 0; i < boot->record_count; i++) take_record(p, &boot->records[i]);
    /* With what a later view began is not in the log: others know it, or the next one begins. A primary does not know what it
     * proposed to whom, and leaves it to the next one. */
    bool is_new = boot->stable.index == boot->begun && boot->record_count == 0;
    p->is_kept = !is_new || boot->hard.view || boot->hard.changing;
    p->entered = !boot->hard.view && !boot->hard.changing && (is_new || !is_primary(p));
    p->agreed_at = p->entered ? 0 : now;
}

void pbft_done(struct pbft *p)
{
    for (u32 i = 0; i < PBFT_WINDOW_MAX; i++) slot_clear(&p->slots[i]);
}

void pbft_check(const struct pbft *p)
{
    assert(p->marks.stable.index <= p->executed);
    assert(p->executed <= p->marks.stable.index + p->options.window);
    assert(p->accepted >= p->marks.stable.index);
    assert(p->accepted <= p->marks.stable.index + p->options.window);
    assert(!(p->entered && p->hard.changing));
    assert(p->pool.unproposed <= p->pool.count);
    for (u32 i = 0; i < p->options.window; i++) {
        const struct pbft_slot *s = &p->slots[i];
        assert(!s->index || s->index % p->options.window == i);
        assert(!s->accepted || (s->is_bound && s->batch));
        assert(!s->has_claim || s->claim.index == s->index);
    }
}

u64 pbft_view(const struct pbft *p) { return p->hard.view; }
u8 pbft_primary(const struct pbft *p) { return primary_of(p, p->hard.view); }
bool pbft_is_entered(const struct pbft *p) { return p->entered; }
u64 pbft_executed(const struct pbft *p) { return p->executed; }
struct pbft_mark pbft_stable(const struct pbft *p) { return p->marks.stable; }
u32 pbft_waiting(const struct pbft *p) { return p->pool.count; }

bool pbft_may_read(const struct pbft *p)
{
    return p->commit_sent <= p->executed || MUTANT(pbft_read_too_early);
}

struct rcbuf *pbft_batch_at(const struct pbft *p, u64 index)
{
    const struct pbft_slot *s = &p->slots[index % p->options.window];
    if (s->index != index) return NULL;
    return s->final ? s->final : s->batch;
}
