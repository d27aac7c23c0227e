#include "replica/part/key_locks.h"

#include "replica/part/lock_table.h"

#define LIMIT_NAME "partition.key-locks"

/* A gateway stops at 16,384 writes after its oldest unanswered one (gateway/numbers.c). */
enum { OVERTAKEN_MAX = 8192, GATEWAYS = 64 };

struct key_locks {
    struct lock_table table;
    bool has_released;
    struct part_waiter newest[GATEWAYS]; /* each gateway's latest write, by node */
};

static struct lock_owner_id owner_of(const struct part_request *req)
{
    return (struct lock_owner_id){req->from.node, req->from.boot, req->connection};
}

static bool decode(const struct part_request *req, struct lock_request *out)
{
    struct entry e;

    return UNLIKELY(req->kind == PART_VERSIONS) && req->connection & LOCK_OWNER_BIT &&
           !entry_decode(rcbuf_str(req->entry), &e) && !lock_request_decode(e.body, out);
}

static struct key_locks *key_locks_of(struct part *p)
{
    if (!p->key_locks) p->key_locks = mem_zalloc(sizeof *p->key_locks);
    return p->key_locks;
}

bool key_locks_exist(const struct part *p)
{
    return UNLIKELY(p->key_locks != NULL) && !lock_table_is_empty(&p->key_locks->table);
}

/* ---- the requests of locking transactions ---- */

static str limit_outcome(struct part *p)
{
    p->stats.key_locks_refused++;
    return part_tell(p, &(struct outcome){.kind = OUTCOME_OVERLOADED, .name = STR(LIMIT_NAME)});
}

static void answer_at_leader(struct part *p, const struct part_request *req,
                             const struct lock_request *r)
{
    struct key_locks *k = key_locks_of(p);
    struct buf reply = {0};

    if (r->op == LOCK_PROBE) lock_table_probe(&k->table, owner_of(req), r->chain, p->now, &reply);
    if (r->op == LOCK_RELEASE) lock_table_release(&k->table, owner_of(req));
    if (r->op == LOCK_CANCEL) lock_table_cancel(&k->table, owner_of(req), req->deadline);
    k->has_released |= r->op != LOCK_PROBE;
    part_answer(p, &req->from, PART_DONE, 0, buf_str(&reply));
    buf_done(&reply);
}

bool key_locks_answer(struct part *p, struct part_request *req)
{
    struct lock_request r;

    if (!decode(req, &r)) return false;
    if (!raft_is_leader(p->raft))
        part_answer(p, &req->from, PART_NOT_LEADER, 0, STR(""));
    else if (r.op != LOCK_ACQUIRE)
        answer_at_leader(p, req, &r);
    else if (key_locks_of(p)->table.bytes + r.keys.len > PART_KEY_LOCKS_BYTES_MAX)
        part_answer(p, &req->from, PART_BUSY, 0, limit_outcome(p));
    else
        return false;
    rcbuf_unref(req->entry);
    return true;
}

bool key_locks_is_acquire(const struct queued *q)
{
    return decode(&q->req, &(struct lock_request){0});
}

bool key_locks_acquire(struct part *p, const struct queued *q)
{
    struct lock_request r;

    return !decode(&q->req, &r) ||
           lock_table_acquire(&key_locks_of(p)->table, owner_of(&q->req), &r, q->req.deadline);
}

/* ---- other requests ---- */

struct conflict {
    const struct lock_table *table;
    struct lock_owner_id asker;
    bool is_found;
};

static void check_key(void *context, str key)
{
    struct conflict *c = context;

    c->is_found = c->is_found || lock_table_is_held_by_other(c->table, c->asker, key);
}

bool key_locks_block(struct part *p, const struct queued *q)
{
    const struct machine_request_hooks *hooks = &p->machine->ops->requests;
    struct entry e;

    if (!key_locks_exist(p) || q->req.kind != PART_WRITE || MUTANT(write_passes_key_lock))
        return false;
    struct part_waiter *newest = &p->key_locks->newest[q->req.from.node % GATEWAYS];
    if (!q->parked_us) *newest = q->req.from;
    struct conflict c = {&p->key_locks->table, owner_of(&q->req), false};
    if (hooks->keys && !entry_decode(rcbuf_str(q->req.entry), &e))
        hooks->keys(p->machine, &e, false, check_key, &c);
    return c.is_found;
}

bool key_locks_are_owned_by(const struct part *p, const struct queued *q)
{
    return key_locks_exist(p) && lock_table_has_owner(&p->key_locks->table, owner_of(&q->req));
}

/* The gateway would take a long wait for a slow partition, and admit no other client's requests. */
void key_locks_on_parked(struct part *p, struct queued *q)
{
    if (!key_locks_exist(p) || q->awaits_key_lock) return;
    q->awaits_key_lock = true;
    part_answer(p, &q->req.from, PART_AT_WORK, 0, STR(LIMIT_NAME));
}

static bool is_overtaken(const struct part *p, const struct queued *q)
{
    const struct part_waiter *from = &q->req.from;
    const struct part_waiter *newest = &p->key_locks->newest[from->node % GATEWAYS];

    return q->req.kind == PART_WRITE && newest->node == from->node && newest->boot == from->boot &&
           newest->number > from->number + OVERTAKEN_MAX && !MUTANT(lock_waiter_fills_window);
}

enum part_status key_locks_refusal(struct part *p, const struct queued *q, str *reason)
{
    bool is_late = p->now >= q->req.deadline;

    *reason = STR("");
    if (!q->awaits_key_lock || !key_locks_exist(p)) return is_late ? PART_EXPIRED : PART_DONE;
    /* The rest of the queue is for the holder's commit, and for other keys. */
    if (is_late || p->submit.queue_bytes > p->options.queue_bytes_max / 2) {
        p->stats.key_locks_refused++;
        *reason = STR(LIMIT_NAME);
        return PART_EXPIRED;
    }
    if (!is_overtaken(p, q)) return PART_DONE;
    *reason = limit_outcome(p);
    return PART_BUSY;
}

/* ---- time ---- */

bool key_locks_turn(struct part *p)
{
    struct key_locks *k = p->key_locks;
    bool has_released = lock_table_expire(&k->table, p->now) || k->has_released;

    k->has_released = false;
    p->stats.key_lock_bytes = k->table.bytes;
    return has_released;
}

nanos key_locks_deadline(const struct part *p)
{
    if (LIKELY(!p->key_locks)) return NANOS_NEVER;
    if (p->key_locks->has_released) return p->now;
    return key_locks_exist(p) ? p->key_locks->table.expires_at : NANOS_NEVER;
}

void key_locks_free(struct part *p)
{
    if (!p->key_locks) return;
    lock_table_done(&p->key_locks->table);
    mem_free(p->key_locks);
    p->key_locks = NULL;
    p->stats.key_lock_bytes = 0;
}
