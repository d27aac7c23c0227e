/* Copies of values that clients keep (docs/design/redis.md): a write of such a key is answered when its clients were told that
 * their copies are void, or their node has stopped to believe in them.
 *
 * A node whose clients keep copies has a session with the partition's leader. It asks again and again, which says how far its
 * clients were told, and the leader answers when there is news or after a while; each answer lets copies be believed for LASTS, counted
 * from when the question was sent. Leaders change, so the log knows which nodes have such sessions (a *mark*): a new leader
 * answers no write before each of them has begun anew with it, or what an earlier leader said is over. The leader's own node
 * needs no mark: its clients believe only while the leader's lease holds.
 *
 * Not logged but for the marks, and bounded: a session that is lost costs its clients their copies. */
#include "base/bytes.h"
#include "replica/part/track.h"
#include "wire/peer/track.h"

#define LASTS       (500 * NANOS_MS) /* the same on all nodes of a cluster, of whatever program */
#define LASTS_LEAST (30 * NANOS_MS)
#define LOOK_EVERY  (5 * NANOS_MS)
#define SILENT_MAX  (60 * NANOS_SEC) /* then the mark of a node goes */
#define MARK_AGAIN  (1800 * NANOS_SEC)

/* ---- marks: sessions of their own in the log's table, so that splits, merges and snapshots take them along ---- */

static struct session_id mark_of(node_id node)
{
    struct session_id id = {.bytes = "....\0\0\0\0copies"}; /* boot 0: of no gateway */

    put_u32(id.bytes, node);
    return id;
}

static node_id node_of_mark(const struct session_id *id)
{
    struct session_id mark = mark_of(get_u32(id->bytes));
    return mem_equal(mark.bytes, id->bytes, sizeof mark.bytes) ? get_u32(id->bytes) : 0;
}

static bool is_marked(const struct part *p, node_id node)
{
    struct session_id mark = mark_of(node);
    return session_exists(p->sessions, &mark);
}

static void set_mark(struct part *p, struct tracker *t, bool on)
{
    struct session_id mark = mark_of(t->node);

    if (t->marking > p->apply.applied) return;
    t->marking = ticks_session(p, on ? ENTRY_SESSION_OPEN : ENTRY_SESSION_CLOSE, &mark);
    if (t->marking) t->marked_at = p->now;
}

/* ---- trackers ---- */

static void begin(struct part *p)
{
    p->track = mem_zalloc(sizeof *p->track);
    list_init(&p->track->trackers);
    fifo_init(&p->track->held, sizeof(struct waiting));
    apply_listen(p, FEED_CHANGED, true);
}

struct tracker *track_find(const struct part *p, node_id node)
{
    LIST_EACH(at, &p->track->trackers)
    {
        struct tracker *t = CONTAINER_OF(at, struct tracker, link);
        if (t->node == node) return t;
    }
    return NULL;
}

static struct tracker *tracker_of(struct part *p, node_id node)
{
    if (!p->track) begin(p);
    struct tracker *t = track_find(p, node);
    if (t) return t;
    t = mem_zalloc(sizeof *t);
    t->node = node;
    t->heard_at = t->marked_at = p->now;
    list_push(&p->track->trackers, &t->link);
    return t;
}

static void tracker_free(struct tracker *t)
{
    list_remove(&t->link);
    copies_done(&t->copies);
    mem_free(t);
}

static bool is_own(const struct part *p, const struct tracker *t)
{
    return t->node == p->options.self;
}

/* What a node believes for LASTS by its clock is over by ours. */
static nanos lasts_at_most(const struct part *p)
{
    u64 drift = p->options.raft.drift_ppm;
    return LASTS / (1000000 - drift) * (1000000 + drift) + NANOS_MS;
}

static void answer(struct part *p, struct tracker *t, enum part_status status, u64 session,
                   str news)
{
    struct part_waiter to = t->asks;

    t->asks.number = 0;
    part_answer(p, &to, status, session, news);
}

/* Its clients have to forget their copies, and are not told of anything until the node begins anew. */
static void end_session(struct part *p, struct tracker *t)
{
    if (t->session && !MUTANT(copies_outlive_their_session))
        t->earlier = u64_max(t->earlier, t->until);
    t->session = 0;
    copies_done(&t->copies);
    if (t->asks.number) answer(p, t, PART_TRACKED, 0, str_from("", 0));
}

/* Entries that are applied now are this leader's to answer; copies are an earlier one's, or another partition's. */
static void note_mark(void *context, const struct session_id *id)
{
    struct part *p = context;
    node_id node = node_of_mark(id);

    if (!node) return;
    struct tracker *t = tracker_of(p, node);
    if (!MUTANT(new_leader_forgets_copies))
        t->earlier = u64_max(t->earlier, p->now + lasts_at_most(p));
}

void track_begin_anew(struct part *p)
{
    if (!raft_is_leader(p->raft) || !p->machine->ops->requests.keys) return;
    p->now = env_mono(p->env);
    for (struct list *at = p->track ? p->track->trackers.next : NULL;
         at && at != &p->track->trackers; at = at->next)
        end_session(p, CONTAINER_OF(at, struct tracker, link));
    session_each_id(p->sessions, note_mark, p);
}

void track_on_mark(struct part *p, const struct session_id *id, u64 term)
{
    if (raft_is_leader(p->raft) && term < raft_term(p->raft)) note_mark(p, id);
}

/* ---- questions ---- */

/* How long copies may be believed from now on; 0: this replica may not lead any more. */
static nanos lasts(const struct part *p, const struct tracker *t, nanos now)
{
    if (!is_own(p, t)) return raft_lease_holds(p->raft, now) ? LASTS : 0;
    nanos left = LASTS;
    while (left >= LASTS_LEAST && !raft_lease_holds(p->raft, now + left)) left /= 2;
    return left >= LASTS_LEAST ? left : 0;
}

static void answer_with_news(struct part *p, struct tracker *t)
{
    nanos now = env_mono(p->env), left = lasts(p, t, now);
    struct buf bytes = {0};

    if (!left) return; /* it asks again, or its time runs out */
    const struct news *n = copies_news(&t->copies);
    nanos counted = is_own(p, t) ? now + left - t->asked_at : LASTS;
    t->until = u64_max(t->until, is_own(p, t) ? now + left : t->asked_at + lasts_at_most(p));
    t->answer_at = now + left / 4; /* the next question */
    track_news_encode(&(struct track_news){counted / 1000, n->last, buf_str(&n->events)}, &bytes);
    answer(p, t, PART_TRACKED, t->session, buf_str(&bytes));
    buf_done(&bytes);
}

static void hear(struct part *p, const struct part_waiter *from, const struct track_ask *ask)
{
    struct tracker *t = tracker_of(p, from->node);
    bool is_current = t->boot == from->boot && t->session && ask->session == t->session;

    if (!is_current) {
        t->asks.number = 0;
        end_session(p, t);
    }
    t->replaced = t->boot && (t->replaced || t->boot != from->boot);
    t->boot = from->boot;
    t->asks = *from;
    t->asked_at = t->heard_at = p->now;
    t->left = ask->leaves;
    if (ask->leaves || (ask->session && !is_current)) {
        end_session(p, t);
        if (is_current && !t->replaced) t->earlier = 0;
        return;
    }
    /* All that it has is from this session: the number was never given before. Who only says that it has nothing may have
     * said so long ago, on another connection. */
    if (is_current && !t->replaced) t->earlier = 0;
    copies_confirm(&t->copies, ask->told);
    if (!str_equal(ask->prefixes, buf_str(&t->copies.prefixes))) {
        buf_clear(&t->copies.prefixes);
        buf_append_str(&t->copies.prefixes, ask->prefixes);
        t->answer_at = 0;
    }
}

void track_admit(struct part *p, struct part_request *req)
{
    struct track_ask ask;
    struct entry e;

    p->now = env_mono(p->env);
    err bad = entry_decode(rcbuf_str(req->entry), &e);
    if (!bad) bad = track_ask_decode(e.body, &ask);
    if (bad || !p->machine->ops->requests.keys)
        part_answer(p, &req->from, PART_REFUSED, 0, str_from("", 0));
    else if (!raft_is_leader(p->raft))
        part_answer(p, &req->from, PART_NOT_LEADER, 0, str_from("", 0));
    else if (merge_is_frozen(p))
        part_answer(p, &req->from, PART_WRONG_PLACE, 0, str_from("", 0));
    else
        hear(p, &req->from, &ask);
    rcbuf_unref(req->entry);
}

/* ---- the turn ---- */

/* The leader's own clients stop to believe when its lease is void, as when it hands over. */
static bool is_over(const struct part *p, const struct tracker *t)
{
    if (!t->session) return false;
    return p->now >= t->until || (is_own(p, t) && !raft_lease_holds(p->raft, env_mono(p->env)));
}

static void look_after_mark(struct part *p, struct tracker *t, bool marked)
{
    if (is_own(p, t) || t->left || p->now >= t->heard_at + SILENT_MAX) {
        if (marked && !t->session && p->now >= t->earlier) set_mark(p, t, false);
        if (marked && is_own(p, t) && t->session) set_mark(p, t, false);
    } else if (!marked ? t->asks.number != 0 : p->now >= t->marked_at + MARK_AGAIN) {
        set_mark(p, t, true);
    }
}

static void look_at(struct part *p, struct tracker *t)
{
    bool marked = is_marked(p, t->node);

    if (is_over(p, t)) end_session(p, t);
    look_after_mark(p, t, marked);
    bool may_begin = is_own(p, t) || (marked && t->marking <= p->apply.applied);
    if (t->asks.number && !t->session && (may_begin || MUTANT(copies_without_a_mark)) &&
        lasts(p, t, env_mono(p->env))) {
        t->session = raft_term(p->raft) << 24 | (++p->track_sessions & 0xffffff);
        t->until = t->answer_at = 0;
    }
    bool has_news = copies_oldest(&t->copies) != 0;
    if (t->asks.number && t->session && (has_news || p->now >= t->answer_at))
        answer_with_news(p, t);
    bool is_known = t->session || t->asks.number || marked || t->marking > p->apply.applied;
    if (!is_known && p->now >= t->earlier) tracker_free(t);
}

void track_turn(struct part *p)
{
    bool leads = raft_is_leader(p->raft) && !merge_is_frozen(p) && !p->merge.absorbed;

    if (LIKELY(!p->track)) return;
    LIST_EACH_SAFE(at, &p->track->trackers)
    {
        struct tracker *t = CONTAINER_OF(at, struct tracker, link);
        if (leads) {
            look_at(p, t);
            continue;
        }
        end_session(p, t);
        if (p->now >= t->earlier) tracker_free(t);
    }
    track_release(p);
    if (list_is_empty(&p->track->trackers) && !p->track->held.count) track_free(p);
}

void track_on_peer_lost(struct part *p, node_id node, bool restarted)
{
    struct tracker *t = p->track && restarted ? track_find(p, node) : NULL;

    if (!t) return;
    t->asks.number = 0;
    end_session(p, t);
    t->earlier = t->boot = 0; /* its clients are gone with it */
    t->replaced = false;
}

static nanos deadline_of(const struct part *p, const struct tracker *t)
{
    nanos at = NANOS_NEVER;

    if (t->asks.number) at = t->session ? t->answer_at : p->now;
    if (t->session) at = u64_min(at, t->until);
    if (p->now < t->earlier) at = u64_min(at, t->earlier);
    return u64_min(at, u64_max(t->heard_at + SILENT_MAX, p->now + NANOS_SEC));
}

nanos track_deadline(const struct part *p)
{
    nanos at = NANOS_NEVER;

    if (LIKELY(!p->track)) return at;
    LIST_EACH(l, &p->track->trackers)
    at = u64_min(at, deadline_of(p, CONTAINER_OF(l, struct tracker, link)));
    return u64_max(at, p->now + LOOK_EVERY);
}

bool part_has_session(const struct part *p, u64 session)
{
    const struct tracker *t = p->track ? track_find(p, p->options.self) : NULL;
    return t && t->session == session && raft_lease_holds(p->raft, env_mono(p->env));
}

void track_free(struct part *p)
{
    struct track *x = p->track;

    if (!x) return;
    LIST_EACH_SAFE(at, &x->trackers) tracker_free(CONTAINER_OF(at, struct tracker, link));
    track_drop_held(p);
    mem_free(x);
    p->track = NULL;
    apply_listen(p, FEED_CHANGED, false);
}
