/* See ledgers.h. */
#include "server/engine/ledger/ledgers_internal.h"

#include "model/ledger/backup.h"
#include "model/ledger/copy.h"
#include "model/ledger/signed_request.h"
#include "server/engine/replica_set/program_order.h"

#ifdef QUORATE_LIAR /* tests/engines/ledger/liar.c: a target of its own */
bool liar_lets(struct ledgers *l, u8 to, struct buf *frame);
void liar_fetched(struct buf *frame, size_t from);
#else
#define liar_lets(l, to, frame)   true
#define liar_fetched(frame, from) (void)0
#endif

#define REQUEST_BYTES      (256 * KIB)
#define REQUEST_COUNT      1024
#define ENTRY_BYTES_MAX    (MIB + 4 * KIB) /* with some others it has to fit into LEDGER_REQUEST_MAX */
#define DEFERRED_BYTES_MAX (32 * MIB)      /* further frames are lost, and sent again */
#define UNKNOWN_YET        UINT64_MAX
#define GATHER_MAX         (50 * NANOS_MS)
#define AHEAD_MAX                                                                                  \
    4000 /* numbers behind the oldest one without an answer: the replica takes 4,096 */

static struct engine *ledgers_new(struct gateway *front)
{
    struct ledgers *l = mem_zalloc(sizeof *l);

    replica_set_init(&l->set, &ledgers_engine, front, l->replicas, NULL);
    l->life = 1;
    list_init(&l->units);
    list_init(&l->waiting_texts);
    list_init(&l->queue);
    list_init(&l->sent);
    list_init(&l->errands);
    l->number = l->acked = env_wall_us(front->env); /* above those of earlier starts */
    return &l->set.engine;
}

/* ---- Frames ---- */

void ledgers_send_node(struct ledgers *l, node_id to, str frame)
{
    struct frame f = {.type = FRAME_ENGINE, .part = l->set.front->partition->id};
    struct buf *out = peers_begin(l->set.front->peers, to, &f, true);

    if (!out) return; /* what is lost is sent again */
    buf_append_str(out, frame);
    liar_fetched(out, out->len - frame.len);
    peers_end(l->set.front->peers);
}

void ledgers_send(struct ledgers *l, u8 place, str frame)
{
    struct buf copy = {0};

    if (!l->frames) return;
    for (u8 i = 0; i < l->frames->config.count; i++) {
        if (i == l->frames->self || (place != PBFT_ALL && place != i)) continue;
        buf_clear(&copy);
        buf_append_str(&copy, frame);
        if (!liar_lets(l, i, &copy)) continue;
        proven_address(l->frames, buf_bytes(&copy), copy.len, i);
        ledgers_send_node(l, l->frames->config.members[i].node, buf_str(&copy));
    }
    buf_done(&copy);
}

/* place:u8 | number of the config:u32 */
static bool is_of_older_members(const struct ledgers *l, str frame)
{
    struct reader r = reader_of(frame);

    (void)reader_u8(&r);
    u32 number = reader_u32(&r);
    return !r.bad && number < l->frames->config.number;
}

static void take_frame(struct ledgers *l, node_id from, str body)
{
    struct pbft_message m;
    struct reader r = reader_of(body);
    u8 kind = reader_u8(&r);
    str rest = reader_str(&r, reader_left(&r));

    if (r.bad) return;
    disk_look_for_replica(l);
    if (kind == LEDGER_FRAME_MEMBERS)
        follow_on_members(l, from, rest);
    else if (kind == LEDGER_FRAME_REPLY)
        agent_on_reply(l, from, rest);
    else if (kind == LEDGER_FRAME_CALL && l->core)
        agent_on_call(l, from, rest);
    else if (kind >= LEDGER_FRAME_APPROVE)
        found_on_frame(l, from, kind, rest);
    else if (kind == LEDGER_FRAME_FETCH || kind == LEDGER_FRAME_FETCHED)
        fetch_on_frame(l, from, kind, rest);
    else if (!l->core)
        return;
    else if (kind == LEDGER_FRAME_REQUEST)
        ledgers_on_request(l, rest, false);
    else if (is_of_older_members(l, rest))
        follow_show(l, from);
    else if (proven_open(l->frames, body, &m) == OK && m.from != l->frames->self)
        ledgers_step(l, (struct pbft_event){.kind = PBFT_RECEIVED, .message = &m});
}

static void ledgers_on_frame(struct engine *e, node_id from, str body)
{
    struct ledgers *l = ledgers_from(e);

    if (!ledgers_is_suspended(l) && !l->deferred.len) {
        take_frame(l, from, body);
    } else if (l->deferred.len < DEFERRED_BYTES_MAX) {
        buf_append_u32(&l->deferred, from);
        buf_append_u32(&l->deferred, (u32)body.len);
        buf_append_str(&l->deferred, body);
        l->sends_now = true;
    }
}

static void take_deferred(struct ledgers *l)
{
    for (struct reader r = reader_of(buf_str(&l->deferred)); reader_left(&r);) {
        node_id from = reader_u32(&r);
        take_frame(l, from, reader_str(&r, reader_u32(&r)));
    }
    buf_done(&l->deferred);
}

/* ---- The core ---- */

static void pass_on(struct ledgers *l, const struct digest *hash)
{
    const struct text *t = ledgers_text(l, hash);
    struct buf frame = {0};

    if (!t) return;
    buf_append_u8(&frame, LEDGER_FRAME_REQUEST);
    buf_append_str(&frame, rcbuf_str(t->bytes));
    ledgers_send(l, pbft_primary(l->core), buf_str(&frame));
    buf_done(&frame);
}

static const char *const reasons[PBFT_REASONS] = {"",
                                                  "requests waited for too long",
                                                  "the primary skipped a request",
                                                  "the primary sent conflicting messages",
                                                  "other members have left the current view",
                                                  "the primary role rotates",
                                                  "the new view did not start"};

/* False: the core has no room for that request. */
bool ledgers_step(struct ledgers *l, struct pbft_event event)
{
    struct pbft_actions *out = l->out;
    struct self *self = ledgers_self(l);

    if (!l->core) return false;
    event.now = u64_max(self->now, l->stepped_at);
    event.wall_us = env_wall_us(self->env);
    const struct core_cluster *cluster = core_cluster(map_newest(l->set.front->map));
    event.has_level_3 = cluster && cluster->version >= 3;
    event.has_level_4 = cluster && cluster->version >= 4;
    l->stepped_at = event.now;
    err e = pbft_step(l->core, &event, out);
    if (e) return false;
    if (out->events & PBFT_NEW_PRIMARY) proven_note_entered(l->frames);
    if (out->events & PBFT_LIAR && !(l->liars >> out->liar & 1)) {
        l->liars |= BIT(out->liar);
        self_event(self, LOG_WARN,
                   "ledger: node %u sent conflicting messages: the node is faulty or malicious, or "
                   "its directory was copied",
                   l->frames->config.members[out->liar].node);
    }
    if (out->events & PBFT_DIVERGED)
        self_event(self, LOG_ERROR,
                   "ledger: this node's replica has diverged from the other members and cannot be "
                   "trusted; it stays inactive until it is replaced");
    if (out->reason)
        env_log(self->env, LOG_INFO, "ledger: requesting a change to view %lu: %s",
                pbft_view(l->core), reasons[out->reason]);
    for (u32 i = 0; i < out->send.count; i++) {
        struct buf frame = {0};
        proven_seal(l->frames, &out->send.items[i], &frame);
        if (frame.len) ledgers_send(l, out->send.items[i].to, buf_str(&frame));
        buf_done(&frame);
    }
    fetch_missing(l, out);
    for (u32 i = 0; i < out->pass_on_count; i++) pass_on(l, &out->pass_on[i]);
    bool is_wrong = out->events & PBFT_DIVERGED;
    for (u64 i = out->execute.from; i && i <= out->execute.to; i++)
        disk_run(l, i, pbft_batch_at(l->core, i));
    disk_stage(l,
               out); /* last: what has nothing to wait for is a step of its own, within this one */
    if (is_wrong) {  /* its disk or memory is broken: it is one of those that may lie */
        l->is_wrong = true;
        disk_stop(l);
    }
    return !is_wrong;
}

/* ---- Clients ---- */

static void asked_free(struct asked *a)
{
    list_remove(&a->link);
    rcbuf_unref(a->entry);
    mem_free(a);
}

void ledgers_answer_one(struct ledgers *l, struct asked *a, const struct gateway_reply *reply)
{
    struct gateway_request *r = a->client;

    if (r) {
        if (a->number) turn_note_reply(r->order, reply, ledgers_self(l)->now);
        if (r->order && a->number && !a->kind) r->order->changes--;
        a->client = NULL;
        r->state = 0;
        r->asked = NULL;
        r->done(r, reply);
    }
    asked_free(a);
}

static void refuse(struct ledgers *l, struct asked *a, enum outcome_kind kind)
{
    ledgers_answer_one(l, a, &(struct gateway_reply){.outcome = {.kind = kind}, .failed = true});
}

/* An earlier start with a clock that was ahead has left requests with higher numbers. Once one of
 * them runs, all lower numbers count as run. */
static bool are_numbers_taken(struct ledgers *l)
{
    struct machine *m = ledgers_machine(l);

    return m && l->has_keys && ledger_has_run(m, &l->keys.sign_key, l->number + 1);
}

void ledgers_answer(struct ledgers *l, const struct digest *hash, str replies)
{
    struct reader r = reader_of(replies);
    struct text *t = ledgers_text(l, hash);
    struct cost cost = {.served_by = ledgers_self(l)->config.self, .trips = 3, .flushes = 3};
    const struct ledger_config *c = l->frames ? &l->frames->config : &l->signers;
    struct ledger_position has = {0};

    cost.copies = (u8)ledger_quorum(c);
    cost.copies_of = (u8)c->count;
    if (t && t->is_own) l->took = ledgers_self(l)->now - t->since;
    if (t && t->asker && l->core && replies.len) agent_answer(l, t->asker, hash, replies);
    if (t) texts_forget(l, t);
    if (ledgers_machine(l)) ledger_position(ledgers_machine(l), &has);
    ask_note_recent(l, hash, replies);
    LIST_EACH_SAFE(at, &l->sent)
    {
        struct asked *a = CONTAINER_OF(at, struct asked, link);
        if (!digest_equal(&a->hash, hash)) continue;
        if (a->kind == ASK_CALL) {
            ask_tell_signed(l, a, replies);
            continue;
        }
        if (a->kind == ASK_PROOF) { /* of a state that has all that was acknowledged before */
            (void)reader_str(&r, reader_u32(&r));
            a->behind = has.executed;
            list_remove(&a->link);
            list_push(&l->queue, &a->link);
            continue;
        }
        str reply = reader_str(&r, reader_u32(&r));
        if (r.bad && (a->number <= l->begins || are_numbers_taken(l)))
            refuse(l, a, OUTCOME_UNKNOWN);
        else if (r.bad)
            refuse(l, a, OUTCOME_REPLY_LOST);
        else
            ledgers_answer_one(
                l, a,
                &(struct gateway_reply){.bytes = reply,
                                        .cost = a->client && a->client->wants_cost ? &cost : NULL});
    }
    l->acked = l->number;
    LIST_EACH(at, &l->sent)
    {
        const struct asked *a = CONTAINER_OF(at, struct asked, link);
        if (a->kind != ASK_CALL) l->acked = u64_min(l->acked, a->number - 1);
    }
    l->acked = u64_max(l->acked, l->begins); /* those before were signed with another key */
}

bool ledgers_waits_for(const struct ledgers *l, const struct digest *hash)
{
    LIST_EACH(at, &l->sent)
    {
        const struct asked *a = CONTAINER_OF(at, struct asked, link);
        if (a->client && digest_equal(&a->hash, hash)) return true;
    }
    return false;
}

/* Each request costs every member a signature. So commands that come while one is under way go together in the next one: when that has run,
 * or half the time is over that the last one took. */
static bool holds(struct ledgers *l)
{
    nanos now = ledgers_self(l)->now, until = l->sent_at + u64_min(l->took / 2, GATHER_MAX);
    bool is_full = l->number - l->acked >= AHEAD_MAX || l->text_bytes > LEDGERS_TEXT_BYTES_MAX / 2;

    l->holds_until = 0;
    if (list_is_empty(&l->queue)) return true;
    if (!is_full && (l->number == l->acked || now >= until)) return false;
    l->holds_until = u64_max(until, now + NANOS_MS);
    return true;
}

/* A connection's commands go together, or behind the answer to those before. */
static bool may_go(const struct asked *a, u64 number)
{
    const struct gateway_order *o = a->client->order;
    return !o || !o->changes || o->waits_in == number;
}

/* Its members may have named this node as a writer, so it signs with its own key, also while others serve its clients. */
static const struct ledger_keys *writer_keys(struct ledgers *l)
{
    if (!l->has_keys || !ledgers_machine(l)) return agent_keys(l);
    if (!l->begins || (!list_is_empty(&l->queue) && are_numbers_taken(l))) {
        l->begins = u64_max(l->number, ledger_free_number(ledgers_machine(l), &l->keys.sign_key));
        l->number = l->acked = l->begins;
    }
    return &l->keys;
}

/* A node has other keys in each ledger, so it names the ledger only where the members insist. */
static const struct digest *ledger_to_name(const struct ledgers *l)
{
    if (l->frames) return l->frames->config.contracts_only ? &l->frames->ledger : NULL;
    return l->signers.contracts_only ? &l->id : NULL;
}

static void send_waiting(struct ledgers *l)
{
    const struct ledger_keys *keys = writer_keys(l);
    struct buf text = {0}, frame = {0};
    u64 number = l->number + 1;
    u32 count = 0;
    struct list taken;

    if (holds(l)) return;
    list_init(&taken);
    buf_append_str(&text, digest_str(&keys->sign_key));
    buf_append_u64(&text, number);
    buf_append_u64(&text, l->acked);
    LIST_EACH_SAFE(at, &l->queue)
    {
        struct asked *a = CONTAINER_OF(at, struct asked, link);
        if (a->is_told || a->number || (a->kind ? a->kind != ASK_PROOF : !may_go(a, number)))
            continue;
        if (count == REQUEST_COUNT || (count && text.len + a->entry->len > REQUEST_BYTES)) break;
        if (a->client->order && !a->kind) {
            a->client->order->changes++;
            a->client->order->waits_in = number;
        }
        buf_append_u32(&text, a->entry->len);
        buf_append_str(&text, rcbuf_str(a->entry));
        a->number = number;
        list_remove(&a->link);
        list_push(&taken, &a->link);
        count++;
    }
    if (count) {
        struct digest hash;
        l->number = number;
        l->sent_at = ledgers_self(l)->now;
        ledger_request_sign(keys, ledger_to_name(l), &text);
        if (l->frames) l->frames->signatures++;
        digest_of(buf_str(&text), &hash);
        LIST_EACH_SAFE(at, &taken)
        {
            CONTAINER_OF(at, struct asked, link)->hash = hash;
            list_remove(at);
            list_push(&l->sent, at);
        }
        if (l->core) {
            buf_append_u8(&frame, LEDGER_FRAME_REQUEST);
            buf_append_str(&frame, buf_str(&text));
            ledgers_send(l, PBFT_ALL, buf_str(&frame));
            ledgers_on_request(l, buf_str(&text), true);
        } else {
            agent_send(l, &hash, buf_str(&text));
        }
    }
    buf_done(&frame);
    buf_done(&text);
}

static bool is_member(const struct ledgers *l)
{
    const struct core *map = map_newest(l->set.front->map);
    const struct core_part *p = map ? core_part(map, l->set.front->partition->id) : NULL;

    for (u32 i = 0; p && i < p->member_count; i++)
        if (p->members[i].node == ledgers_self(l)->config.self) return true;
    return p == NULL;
}

/* What no ledger does, and this node cannot. Commands on keys are brought to the members: ledgers_agent.c. */
static const char *refusal_of(const struct ledgers *l, const struct gateway_request *r)
{
    static const struct session_id none;
    struct entry e;

    if (ask_kind_of(r->entry) != ASK_RUN && !is_member(l))
        return "-ERR this node has no replica of the ledger: connect to a node that has one\r\n";
    if (r->entry && r->entry->len > ENTRY_BYTES_MAX)
        return "-ERR a ledger takes commands of at most 1 MiB, because every member stores them "
               "permanently\r\n";
    if (!r->entry || entry_decode(rcbuf_str(r->entry), &e)) return NULL;
    if (!ask_is_sound(r->entry)) return LEDGER_PROOF_SYNTAX;
    bool has_session = e.op == ENTRY_SESSION_OPEN || e.op == ENTRY_SESSION_CLOSE ||
                       !mem_equal(e.session.bytes, none.bytes, sizeof none.bytes);
    return has_session ? "-ERR a ledger has no sessions: use quorate agent, which retries each "
                         "request and runs it exactly once\r\n"
                       : NULL;
}

static u32 quorum_of(const struct ledgers *l) { return replica_set_voters(&l->set) * 2 / 3 + 1; }

bool ledgers_lack_space(const struct ledgers *l)
{
    return replica_set_lacks_space(&l->set, quorum_of(l));
}

bool ledgers_spare_own_disk(const struct ledgers *l)
{
    return replica_set_spares_own_disk(&l->set, quorum_of(l));
}

static void ledgers_submit(struct engine *e, struct gateway_request *r)
{
    struct ledgers *l = ledgers_from(e);
    struct asked *a = mem_zalloc(sizeof *a);

    *a = (struct asked){.client = r, .entry = r->entry};
    a->deadline = r->deadline ? r->deadline
                              : ledgers_self(l)->now + ledgers_self(l)->config.request_timeout;
    a->is_told = true;
    a->refusal = refusal_of(l, r);
    if (r->kind == GATEWAY_WAIT) {
        a->outcome = OUTCOME_COUNT;
        a->count = l->frames ? 2u * l->frames->config.f : 0;
    } else if (r->kind == GATEWAY_WRITE && ledgers_lack_space(l) && ask_adds_data(r->entry)) {
        a->outcome = OUTCOME_DISK_FULL;
    } else if (!a->refusal) {
        a->is_told = false;
        a->kind = ask_kind_of(r->entry);
        if (a->kind == ASK_PROOF) a->behind = UNKNOWN_YET;
    }
    r->asked = (void *)a;
    r->state = REQUEST_SENT;
    list_push(&l->queue, &a->link);
    l->sends_now = true;
    parts_touch(l->set.front->parts, l->set.front->partition);
}

static void ledgers_cancel(struct engine *e, struct gateway_request *r)
{
    struct asked *a = (void *)r->asked;

    (void)e;
    if (!a) return;
    if (r->order && a->number && !a->kind) r->order->changes--;
    a->client = NULL;
    r->asked = NULL;
    r->state = 0;
    r->entry = NULL;
    if (!a->number) asked_free(a);
}

/* ---- Turns ---- */

static void tell(struct ledgers *l)
{
    LIST_EACH_SAFE(at, &l->queue)
    {
        struct asked *a = CONTAINER_OF(at, struct asked, link);
        if (a->is_told) {
            struct gateway_reply reply = {
                .outcome = replica_set_outcome(&l->set, a->outcome, a->count)};
            if (a->refusal) reply = (struct gateway_reply){.bytes = str_of(a->refusal)};
            ledgers_answer_one(l, a, &reply);
        } else if (!l->core && ledgers_machine(l) && self_is_full(ledgers_self(l)) &&
                   !agent_is_ready(l)) {
            refuse(l, a, OUTCOME_DISK_FULL);
        } else if (a->kind == ASK_CALL && l->core) {
            if (ask_begin_call(l, a)) {
                list_remove(&a->link);
                list_push(&l->sent, &a->link);
            }
        } else if (ask_is_about_members(a->kind) ? ledgers_machine(l) && l->has_keys
                                                 : a->kind == ASK_PROOF && l->core) {
            (void)ask_try(l, a);
        }
    }
}

static void expire(struct ledgers *l, nanos now)
{
    LIST_EACH_SAFE(at, &l->queue)
    {
        struct asked *a = CONTAINER_OF(at, struct asked, link);
        if (a->client && !a->client->deadline)
            a->deadline = turn_deadline(a->client->order, a->deadline,
                                        ledgers_self(l)->config.request_timeout);
        if (now >= a->deadline) refuse(l, a, OUTCOME_NO_QUORUM);
    }
    LIST_EACH_SAFE(at, &l->sent) /* only here and by an answer somebody leaves it */
    {
        struct asked *a = CONTAINER_OF(at, struct asked, link);
        struct gateway_request *r = a->client;
        if (r && now < a->deadline) continue;
        a->client =
            NULL; /* its place stays: the answers of those behind it are told by their order */
        if (r && r->order && !a->kind) r->order->changes--;
        if (r) {
            r->state = 0;
            r->asked = NULL;
            r->done(r,
                    &(struct gateway_reply){.outcome = {.kind = OUTCOME_UNKNOWN}, .failed = true});
        }
        if (a->kind == ASK_CALL) asked_free(a); /* it is alone, and may never run */
    }
}

static void ledgers_turn(struct engine *e, nanos now)
{
    struct ledgers *l = ledgers_from(e);

    if (ledgers_is_suspended(l)) return;
    take_deferred(l);
    (void)replica_set_look_at_map(&l->set);
    disk_look_for_replica(l);
    if (l->core && ledgers_spare_own_disk(l)) disk_stop(l); /* its clients go to the others */
    l->sends_now = false;
    tell(l);
    if (!l->core) found_turn(l, now);
    if (l->core || agent_is_ready(l)) send_waiting(l);
    agent_turn(l, now);
    ask_expire_recent(l, now);
    texts_drop_superseded(l, now);
    if (l->core && pbft_deadline(l->core) <= now)
        ledgers_step(l, (struct pbft_event){.kind = PBFT_TICK});
    if (l->core) follow_change(l);
    fetch_turn(l, now);
    texts_send_again(l, now);
    expire(l, now);
    if (l->frames) {
        l->set.front->stats.signatures += l->frames->signatures;
        l->set.front->stats.macs += l->frames->macs;
        l->frames->signatures = l->frames->macs = 0;
    }
    replica_set_turn(&l->set, now);
}

static nanos ledgers_deadline(const struct engine *e)
{
    const struct ledgers *l = ledgers_from(e);
    nanos now = ledgers_self(l)->now, at = u64_min(now + 50 * NANOS_MS, fetch_deadline(l));

    if (ledgers_is_suspended(l)) return NANOS_NEVER; /* the replica brings the next turn */
    if (l->sends_now) return u64_min(now, replica_set_deadline(&l->set));
    if (l->holds_until) at = u64_min(at, l->holds_until);
    if (l->core) at = u64_min(at, u64_max(pbft_deadline(l->core), now + NANOS_MS / 10));
    return u64_min(at, replica_set_deadline(&l->set));
}

static bool ledgers_is_idle(const struct engine *e)
{
    const struct ledgers *l = ledgers_from(e);

    return list_is_empty(&l->queue) && list_is_empty(&l->sent) && replica_set_is_idle(&l->set);
}

static void ledgers_fail_all(struct engine *e)
{
    struct ledgers *l = ledgers_from(e);

    if (ledgers_is_suspended(l)) part_finish_turn(l->set.front->partition->part);
    disk_stop(l);
    for (struct list *at; (at = list_first(&l->queue));)
        refuse(l, CONTAINER_OF(at, struct asked, link), OUTCOME_NO_QUORUM);
    for (struct list *at; (at = list_first(&l->sent));)
        refuse(l, CONTAINER_OF(at, struct asked, link), OUTCOME_UNKNOWN);
    while (!replica_set_fail_requests(&l->set)) continue;
}

static void ledgers_free(struct engine *e)
{
    struct ledgers *l = ledgers_from(e);

    replica_set_done(&l->set);
    disk_stop(l);
    for (struct list *at; (at = list_first(&l->units));) disk_forget_unit(at);
    for (struct list *at; (at = list_first(&l->queue));)
        asked_free(CONTAINER_OF(at, struct asked, link));
    for (struct list *at; (at = list_first(&l->sent));)
        asked_free(CONTAINER_OF(at, struct asked, link));
    for (struct list *at; (at = list_first(&l->waiting_texts));)
        texts_forget(l, CONTAINER_OF(at, struct text, link));
    hash_table_done(&l->texts);
    for (u32 i = 0; i < RECENT_MAX; i++) buf_done(&l->recent[i].replies);
    buf_done(&l->deferred);
    buf_done(&l->first);
    buf_done(&l->config_row);
    buf_done(&l->headers);
    buf_done(&l->chain);
    buf_done(&l->take.from);
    buf_done(&l->take.chain);
    agent_free_all(l);
    mem_free(l);
}

/* The replica has lost some of what it had, went wrong, or has a key that no member has. */
static bool ledgers_is_excluded(struct engine *e)
{
    struct ledgers *l = ledgers_from(e);
    const struct machine *m = ledgers_machine(l);

    return m && (ledger_lacks(m) || l->is_wrong || l->follows);
}

static struct machine *make_machine(void *self, struct store *store,
                                    const struct parts_place *place)
{
    (void)self;
    return ledger_machine_new(store,
                              &(struct ledger_options){.keyspace_first = place->keyspace_first});
}

static struct machine *make_copy(void *self, struct store *store, const struct parts_place *place)
{
    (void)self;
    return ledger_copy_new(store,
                           &(struct ledger_options){.keyspace_first = place->keyspace_first});
}

static bool machine_status(const struct machine *m, struct engine_status *out)
{
    struct ledger_position position;
    u64 behind;
    bool is_empty;

    if (!ledger_is_machine(m)) return false;
    ledger_position(m, &position);
    *out = (struct engine_status){.takes_state = ledger_is_taking(m, &behind, &is_empty),
                                  .counts_batches = true,
                                  .executed = position.executed};
    return true;
}

const struct engine_ops ledgers_engine = {
    .machine = REPLICA_LEDGER,
    .make_machine = make_machine,
    .backup = &ledger_backup_format,
    .make_copy = make_copy,
    .backup_batch = ledger_backup_batch,
    .status = machine_status,
    .make = ledgers_new,
    .free = ledgers_free,
    .submit = ledgers_submit,
    .cancel = ledgers_cancel,
    .turn = ledgers_turn,
    .deadline = ledgers_deadline,
    .is_idle = ledgers_is_idle,
    .fail_all = ledgers_fail_all,
    .on_peer_lost = replica_set_on_peer_lost,
    .route_to = replica_set_route_to,
    .nearest = replica_set_nearest_route,
    .has_caught_up = ledgers_has_caught_up,
    .on_frame = ledgers_on_frame,
    .may_leave = ledgers_may_leave,
    .may_back_up = ledgers_may_back_up,
    .note_backup = ledgers_note_backup,
    .needs_node = ledgers_needs_node,
    .is_excluded = ledgers_is_excluded,
};
