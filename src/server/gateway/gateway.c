/* See gateway.h. A request from its submission to its end; sending.c, answers.c and patience.c have what happens between. */
#include "server/gateway/gateway_internal.h"

#include "base/bytes.h"

size_t gateway_request_bytes(const struct gateway_request *r)
{
    return sizeof *r + (r->entry ? r->entry->len : 0);
}

/* NULL: the partition has a leader, or the map does not name it. */
static const struct engine_ops *engine_of(const struct self *self, const struct map *map, u64 part)
{
    const struct core *newest = map ? map_newest(map) : NULL;
    const struct core_part *p = newest ? core_part(newest, part) : NULL;

    if (!p || core_part_traits(newest, p)->has_leader) return NULL;
    return self->engines[core_part_traits(newest, p)->engine];
}

struct gateway *gateway_new(struct self *self, struct peers *peers, struct parts *parts, const struct map *map, struct partition *partition)
{
    struct gateway *g = mem_zalloc(sizeof *g);

    g->self = self;
    g->peers = peers;
    g->parts = parts;
    g->map = map;
    g->partition = partition;
    g->env = self->env;
    g->boot = self->identity.boot;
    put_u32(g->session.bytes, self->config.self);
    put_u32(g->session.bytes + 4, g->boot);
    /* A node that lost its disk counts its boots from 1 again and must not meet its old session. */
    mem_copy(g->session.bytes + 8, self->identity.incarnation, 8);
    /* A session to each partition: a split gives the child the sessions of its parent, and numbers of two gateways in one
     * session would be taken for each other. */
    put_u64(g->session.bytes + 8, get_u64(g->session.bytes + 8) ^ partition->id);
    g->session.bytes[15] &= 0x7f; /* a client's session has this bit */
    /* Numbers begin at a random place: an answer meant for a node's earlier life on a lost disk, which
     * counted its boots from 1 as well, finds nobody here. */
    g->base = g->next = 1 + (env_random(g->env) >> 8);
    g->first_generation = (u32)env_random(g->env) >> 1;
    g->bytes_max = size_max(self->config.memory_bytes / 10,
                            2 * self->config.value_bytes_max);
    list_init(&g->waiting);
    list_init(&g->sent);
    list_init(&g->near);
    list_init(&g->blocked);
    list_init(&g->outside.refused);
    g->earliest = NANOS_NEVER;
    const struct engine_ops *engine = engine_of(self, map, partition->id);
    if (engine) g->engine = engine->make(g);
    return g;
}

void gateway_free(struct gateway *g)
{
    if (!g) return;
    if (g->engine) g->engine->ops->free(g->engine);
    kept_free(g);
    LIST_EACH(l, &g->waiting) rcbuf_unref(CONTAINER_OF(l, struct gateway_request, link)->entry);
    LIST_EACH(l, &g->sent) rcbuf_unref(CONTAINER_OF(l, struct gateway_request, link)->entry);
    LIST_EACH(l, &g->near) rcbuf_unref(CONTAINER_OF(l, struct gateway_request, link)->entry);
    LIST_EACH(l, &g->blocked) rcbuf_unref(CONTAINER_OF(l, struct gateway_request, link)->entry);
    LIST_EACH(l, &g->outside.refused) rcbuf_unref(CONTAINER_OF(l, struct gateway_request, link)->entry);
    mem_free(g->near_nodes);
    mem_free(g->writes);
    mem_free(g->others);
    mem_free(g->free_others);
    mem_free(g);
}

bool gateway_is_idle(const struct gateway *g)
{
    if (UNLIKELY(!list_is_empty(&g->outside.refused))) return false;
    if (UNLIKELY(g->engine)) return g->engine->ops->is_idle(g->engine);
    return list_is_empty((const struct list *)&g->waiting) &&
           list_is_empty((const struct list *)&g->sent) && list_is_empty((const struct list *)&g->near);
}

bool gateway_has_leader(const struct gateway *g) { return !g->engine; }

static void set_session(struct gateway *g, struct gateway_request *r)
{
    static const struct session_id none;
    struct entry e;

    r->owned_session = false;
    r->told_after = 0;
    if (!gateway_is_write(r)) { /* a read names its session too, so that the leader can look up what it must
                           follow */
        if (r->entry) entry_set_session(r->entry->data, &g->session, r->after, 0, r->after, 0);
        return;
    }
    err bad = entry_decode(rcbuf_str(r->entry), &e);
    assert(!bad);
    r->owned_session = mem_equal(e.session.bytes, none.bytes, 16); /* else it is the client's own, or a SESSION_OPEN */
    if (!r->owned_session) r->told_after = e.after;
}

static void note_size(struct gateway *g, const struct gateway_request *r)
{
    g->blocked_count += gateway_is_standing(r);
    if (gateway_is_standing(r)) return;
    g->stats.inflight++;
    g->stats.inflight_bytes += gateway_request_bytes(r);
}

static void forget_size(struct gateway *g, const struct gateway_request *r)
{
    g->blocked_count -= gateway_is_standing(r);
    if (gateway_is_standing(r)) return;
    g->stats.inflight--;
    g->stats.inflight_bytes -= gateway_request_bytes(r);
}

/* Answers mostly come in the order of the list, a disk write after the requests were last used. The
 * frontend's state follows its request in memory. */
static void prefetch_request(const struct list *link)
{
    uintptr_t request = (uintptr_t)link - offsetof(struct gateway_request, link);

    for (u32 at = 0; at < 3 * sizeof(struct gateway_request); at += 64)
        __builtin_prefetch((const void *)(request + at), 1);
}

void gateway_complete(struct gateway *g, struct gateway_request *r,
                     const struct gateway_reply *reply)
{
    struct rcbuf *entry = r->entry;

    if (g->returned == r) g->returned = NULL;
    nanos now = g->self->now;
    if (!reply->failed) g->answered_at = now;
    if (gateway_is_write(r) && !reply->failed) delay_note(&g->delay, now, now - r->asked_at);
    prefetch_request(r->link.next);
    list_remove(&r->link);
    forget_size(g, r);
    bool no_matter = now < r->deadline || reply->outcome.kind == OUTCOME_BUSY;
    gateway_pace_end(g, r, gateway_request_bytes(r), !reply->failed ? PACE_ANSWERED : no_matter ? PACE_NO_MATTER : PACE_TIMED_OUT);
    if (r->number) gateway_slot_release(g, r->number);
    g->look_again |= (gateway_is_write(r) || r->counted || level_has_memory(r->level)) && !list_is_empty(&g->waiting);
    if (UNLIKELY(r->at)) near_end(g, r, reply->failed ? NEAR_FAILED : NEAR_ANSWERED);
    gateway_order_return(r);
    r->state = 0;
    r->done(r, reply); /* the request may be gone */
    rcbuf_unref(entry);
}

void gateway_refuse(struct gateway *g, struct gateway_request *r, struct outcome o)
{
    struct gateway_reply reply = {.outcome = o, .failed = true};
    gateway_complete(g, r, &reply);
}

void gateway_submit(struct gateway *g, struct gateway_request *r)
{
    nanos now = g->self->now;

    if (gateway_takes_outside(g, r)) return;
    if (UNLIKELY(g->engine)) {
        g->engine->ops->submit(g->engine, r);
        return;
    }
    r->own_deadline = r->deadline;
    if (!r->deadline) r->deadline = now + g->self->config.request_timeout + gateway_moving_time(g, r);
    g->earliest = u64_min(g->earliest, r->deadline);
    r->asked_at = now;
    r->state = REQUEST_WAITING;
    r->sent = r->in_log_maybe = r->to_leader = r->counted = false;
    r->at = r->silent_replica = 0;
    r->limit = LIMIT_NONE;
    r->stale = (struct outcome){0};
    r->have = 0;
    r->serial = ++g->serial;
    if (r->order && !r->order->connection) r->order->connection = (u32)r->serial;
    if (r->order) r->ordinal = ++r->order->submitted;
    r->spreads = r->key_hash && hot_reads_admit(g, r);
    if (r->order) r->order->has_cold_request |= !r->spreads;
    r->after = r->order ? r->order->last_write : 0;
    if (!gateway_take_number(g, r)) {
        r->number = 0; /* refused by the next turn: never inside this call */
    } else {
        set_session(g, r);
        if (gateway_is_write(r) && r->order) r->order->last_write = r->number;
    }
    g->stats.requests++;
    note_size(g, r);
    gateway_pace_begin(g, r, gateway_request_bytes(r));
    list_push(&g->waiting, &r->link);
    parts_touch(g->parts, g->partition);
}

/* A replica of a Raft partition runs on this event loop. */
static bool runs_here(const struct gateway *g)
{
    const struct partition *h = g->partition;

    return !g->engine && !h->lodging.at && h->part && !h->retiring;
}

bool gateway_read_direct(struct gateway *g, const struct entry *e, struct gateway_order *order,
                         nanos now, struct buf *out)
{
    struct partition *h = g->partition;

    if (!runs_here(g) || !part_read_direct(h->part, e, now, out)) return false;
    order->seen_hlc = u64_max(order->seen_hlc, machine_clock_hlc(part_machine(h->part)));
    order->lost = false;
    g->stats.requests++;
    g->answered_at = g->self->now;
    parts_touch(g->parts, h); /* its iteration reports the load */
    return true;
}

void gateway_prefetch(struct gateway *g, const struct entry *e)
{
    struct machine *m = runs_here(g) ? part_machine(g->partition->part) : NULL;

    if (m && m->ops->requests.prefetch) m->ops->requests.prefetch(m, e);
}

void gateway_cancel(struct gateway *g, struct gateway_request *r)
{
    if (!r->state) return;
    if (UNLIKELY(r->state == REQUEST_OUTSIDE)) {
        list_remove(&r->link);
        rcbuf_unref(r->entry);
        r->entry = NULL;
        r->state = 0;
        return;
    }
    if (UNLIKELY(g->engine)) {
        g->engine->ops->cancel(g->engine, r);
        return;
    }
    struct gateway_slot *s = r->number ? gateway_slot_of(g, r->number) : NULL;

    if (g->returned == r) g->returned = NULL;
    list_remove(&r->link);
    forget_size(g, r);
    gateway_pace_end(g, r, gateway_request_bytes(r), PACE_NO_MATTER);
    if (r->kind == GATEWAY_BLOCK && r->state == REQUEST_SENT) gateway_unblock(g, g->target, r->number);
    if (s && gateway_is_write(r) && (r->state == REQUEST_SENT || r->in_log_maybe)) {
        s->req =
            NULL; /* an orphan: its number counts as unanswered until its answer or its deadline */
        s->deadline = u64_min(s->deadline,
                              env_mono(g->env) + 2 * g->self->config.request_timeout);
    } else if (s) {
        gateway_slot_release(g, r->number);
    }
    rcbuf_unref(r->entry);
    r->entry = NULL;
    if (r->at) near_end(g, r, NEAR_CANCELLED);
    gateway_order_return(r);
    r->state = 0;
}

bool gateway_may_be_done(const struct gateway *g, const struct gateway_request *r)
{
    if (UNLIKELY(r->state == REQUEST_OUTSIDE)) return false;
    return g->engine || r->state == REQUEST_SENT || r->in_log_maybe;
}

void gateway_turn(struct gateway *g, nanos now)
{
    g->now = now;
    if (UNLIKELY(!list_is_empty(&g->outside.refused)) && now >= g->outside.refuse_at) gateway_refuse_outside(g);
    if (UNLIKELY(g->engine)) {
        g->engine->ops->turn(g->engine, now);
        return;
    }
    g->look_again = false;
    gateway_choose_target(g);
    gateway_expire(g);
    kept_turn(g);
    if (!list_is_empty(&g->waiting)) gateway_offer_waiting(g);
}

nanos gateway_deadline(const struct gateway *g)
{
    if (UNLIKELY(!list_is_empty(&g->outside.refused))) return g->outside.refuse_at;
    if (UNLIKELY(g->engine)) return g->engine->ops->deadline(g->engine);
    nanos at = kept_deadline(g);
    if (gateway_is_idle(g)) return u64_min(at, gateway_blocked_deadline(g));
    if (g->look_again) return g->now;
    return u64_min(at, u64_max(g->next_sweep, g->now + 5 * NANOS_MS));
}

nanos gateway_answered_at(const struct gateway *g)
{
    return g->answered_at;
}

nanos gateway_least_delay(const struct gateway *g)
{
    return delay_least(&g->delay);
}

const struct gateway_stats *gateway_stats(const struct gateway *g)
{
    return &g->stats;
}
