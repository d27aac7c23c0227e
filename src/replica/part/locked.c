/* Requests that need keys of transactions over several partitions (docs/design/transactions.md) wait here, at the leader, in the order
 * in which they came, and take their places at the front of the queue again whenever some transaction has ended. What comes behind one
 * of its own connection's requests that waits, waits as well.
 *
 * What waits needs all of its keys at one moment, and would never find them free if others went on taking some of them. So a PREPARE that
 * comes later and is younger stands back for it: it waits behind, or is refused if it holds something elsewhere.
 *
 * Keys of a PREPARE are taken from when it is proposed: a write behind it in the log would find them locked. These are counted by
 * hash, so that one is held without need now and then, until that PREPARE is applied. */
#include "replica/part/key_locks.h"

#include "base/hash.h"
#include "base/hash_table.h"

#define HASHES     1024
#define LOOK_EVERY (5 * NANOS_MS)
#define BY_LUCK_US 10000 /* most find their keys free within this, and nobody is refused for them */

/* As `since`: a read of the whole partition waits for no transaction that is prepared from now on. */
#define BEFORE_ANY_PREPARE 1

struct parked_write { /* others of its connection may come behind it */
    struct hash_link in_table;
    struct session_id session;
    u64 seq;
};

struct locked {
    struct fifo parked;       /* struct queued, as they came */
    struct fifo preparing;    /* struct raft_entry: proposed and not applied */
    u16 prepared[HASHES];     /* their keys, by hash */
    u16 read[HASHES];         /* the connections of parked reads, or else their keys, */
    u32 reads;                /* of which there are so many, */
    u16 wanted[HASHES];       /* and the keys of all that is parked */
    struct hash_table writes; /* those that are parked: struct parked_write */
    bool look_again;
    nanos look_at; /* for those whose time is up */
};

void locked_own_entries(struct part *p)
{
    for (size_t i = 0; p->locked && i < p->locked->parked.count; i++) {
        struct queued *q = fifo_at(&p->locked->parked, i);
        q->req.entry = rcbuf_own(q->req.entry);
    }
    for (size_t i = 0; p->locked && i < p->locked->preparing.count; i++) {
        struct raft_entry *e = fifo_at(&p->locked->preparing, i);
        e->data = rcbuf_own(e->data);
    }
}

static struct locked *locked_of(struct part *p)
{
    if (p->locked) return p->locked;
    p->locked = mem_zalloc(sizeof *p->locked);
    fifo_init(&p->locked->parked, sizeof(struct queued));
    fifo_init(&p->locked->preparing, sizeof(struct raft_entry));
    return p->locked;
}

bool locked_is_in_use(const struct part *p)
{
    return p->locked && (p->locked->preparing.count || p->locked->parked.count);
}

bool locked_has_connection(struct part *p, const struct queued *q)
{
    return p->locked && queue_has_connection(&p->locked->parked, q);
}

/* ---- PREPAREs under way ---- */

struct count {
    u16 *keys;
    int by;
    bool found;
};

static void count_key(void *context, str key)
{
    struct count *c = context;
    u16 *n = &c->keys[hash64(key.at, key.len) % HASHES];

    c->found |= *n != 0;
    *n = (u16)(*n + c->by);
}

static bool count_keys(struct part *p, struct rcbuf *data, u16 keys[HASHES], int by)
{
    struct count c = {.keys = keys, .by = by};
    struct entry e;

    if (!entry_decode(rcbuf_str(data), &e) && p->machine->ops->requests.keys)
        p->machine->ops->requests.keys(p->machine, &e, false, count_key, &c);
    return c.found;
}

/* The same of a request. Who asks for versions names nothing but keys. */
static bool count_wanted(struct part *p, const struct queued *q, u16 keys[HASHES], int by)
{
    struct count c = {.keys = keys, .by = by};
    struct entry_command words;
    struct entry e;

    if (q->req.kind != PART_VERSIONS) return count_keys(p, q->req.entry, keys, by);
    if (entry_decode(rcbuf_str(q->req.entry), &e)) return false;
    struct reader r = reader_of(e.body);
    if (entry_decode_command(&r, &words)) return false;
    for (u32 i = 0; i < words.argc; i++) count_key(&c, words.argv[i]);
    entry_command_done(&words);
    return c.found;
}

/* False also for a request without a connection. */
static bool count_connection(const struct queued *q, u16 connections[HASHES], int by)
{
    struct count c = {.keys = connections, .by = by};
    const u32 name[] = {q->req.from.node, q->req.connection};

    if (q->req.connection) count_key(&c, str_from(name, sizeof name));
    return c.found;
}

static bool is_read(const struct queued *q)
{
    return q->req.kind == PART_READ || q->req.kind == PART_VERSIONS;
}

void locked_on_proposed(struct part *p, struct rcbuf *data, u64 index)
{
    if (entry_op(rcbuf_str(data)) != ENTRY_PREPARE) return;
    struct raft_entry *e = fifo_push(&locked_of(p)->preparing);
    *e = (struct raft_entry){.pos.index = index, .data = rcbuf_ref(data)};
    count_keys(p, data, p->locked->prepared, 1);
}

static void forget_first(struct part *p)
{
    struct raft_entry *e = fifo_first(&p->locked->preparing);

    count_keys(p, e->data, p->locked->prepared, -1);
    rcbuf_unref(e->data);
    fifo_pop(&p->locked->preparing);
}

void locked_on_applied(struct part *p, const struct raft_entry *re)
{
    const struct raft_entry *first;

    if (!re->data || !entry_is_of_txn(entry_op(rcbuf_str(re->data)))) return;
    while ((first = fifo_first(&p->locked->preparing)) && first->pos.index <= re->pos.index)
        forget_first(p);
    p->locked->look_again = true;
    waits_on_transaction(p);
}

/* ---- older ones that wait ---- */

static bool is_prepare(const struct queued *q)
{
    return q->req.kind == PART_WRITE && entry_op(rcbuf_str(q->req.entry)) == ENTRY_PREPARE;
}

/* Sent before, and the answer was lost: it may be prepared by now, and then no leader may say that it is not. The log knows. */
static bool may_have_run(const struct queued *q)
{
    u64 first = entry_first(q->req.entry->data);
    if (MUTANT(repeated_prepare_refused)) return false;
    return !entry_tells_age(first) || entry_age_us(first) != 0;
}

static bool txn_of(const struct part *p, const struct queued *q, struct machine_txn *out)
{
    const struct machine_ops *ops = p->machine->ops;
    struct entry e;

    return ops->txn && !entry_decode(rcbuf_str(q->req.entry), &e) &&
           ops->txn->priority_of(p->machine, &e, out);
}

/* What is no transaction over partitions is as old as its waiting. */
static bool is_older(const struct part *p, const struct queued *parked, u64 started)
{
    struct machine_txn txn;

    if (is_prepare(parked)) return txn_of(p, parked, &txn) && txn.started < started;
    return parked->parked_us + BY_LUCK_US < started;
}

/* Does it need a key that an older one is waiting for? By hash, as all here. */
static bool stands_back(struct part *p, const struct queued *q, struct machine_txn *txn)
{
    struct locked *l = p->locked;
    u16 mine[HASHES] = {0};
    bool found = false;

    if (LIKELY(!l || !l->parked.count) || !is_prepare(q) || may_have_run(q) ||
        key_locks_are_owned_by(p, q) || MUTANT(nobody_stands_back))
        return false;
    if (!count_keys(p, q->req.entry, p->locked->wanted, 0) || !txn_of(p, q, txn)) return false;
    count_keys(p, q->req.entry, mine, 1);
    for (size_t i = 0; i < l->parked.count && !found; i++) {
        const struct queued *w = fifo_at(&l->parked, i);
        found = is_older(p, w, txn->started) && count_wanted(p, w, mine, 0);
    }
    return found;
}

/* Refused, not held: it may own what the others wait for. */
const char *locked_refuses(struct part *p, const struct queued *q)
{
    struct machine_txn txn;
    bool drains = p->now < p->cut.drain_until;

    if (LIKELY(!p->locked && !p->key_locks && !drains) || !is_prepare(q) || may_have_run(q))
        return NULL;
    if (drains) return ENTRY_PREPARE_LATER;
    if (key_locks_block(p, q) && !(txn_of(p, q, &txn) && txn.may_wait)) return ENTRY_PREPARE_LOCKED;
    return stands_back(p, q, &txn) && !txn.may_wait ? ENTRY_PREPARE_LOCKED : NULL;
}

/* ---- waiting ---- */

static u64 hash_of_write(const struct session_id *session, u64 seq)
{
    return hash_mix(hash64(session->bytes, sizeof session->bytes), seq);
}

static struct parked_write *find_parked(const struct locked *l, const struct session_id *session,
                                        u64 seq)
{
    struct hash_link *at = hash_table_find(&l->writes, hash_of_write(session, seq));

    for (; at; at = hash_table_next(at)) {
        struct parked_write *w = CONTAINER_OF(at, struct parked_write, in_table);
        if (w->seq == seq && mem_equal(w->session.bytes, session->bytes, sizeof session->bytes))
            return w;
    }
    return NULL;
}

/* Its connection's write before it is parked. */
static bool follows_parked(struct part *p, const struct queued *q, const struct entry *e)
{
    u64 after = q->req.kind == PART_WRITE ? e->after : q->req.after;

    return after && p->locked && find_parked(p->locked, &e->session, after);
}

/* Not a transaction's entry: it may hold what the read waits for. A gateway below level 4 names no
 * connection, so its writes wait by their keys. */
static bool follows_parked_read(struct part *p, const struct queued *q, const struct entry *e)
{
    struct locked *l = p->locked;

    if (!l->reads || entry_is_of_txn(e->op) || MUTANT(write_passes_parked_read)) return false;
    if (q->req.connection) return count_connection(q, l->read, 0) && locked_has_connection(p, q);
    return q->req.kind == PART_WRITE && count_keys(p, q->req.entry, l->read, 0);
}

/* A read may run behind the PREPARE too. It has to wait now, before its connection's later writes
 * are proposed. A PREPARE that locks the whole partition has the empty key. */
static bool follows_prepare(struct part *p, const struct queued *q, const struct entry *e)
{
    struct locked *l = p->locked;
    struct count whole = {.keys = l->prepared};

    if (!l->preparing.count) return false;
    if (q->req.kind == PART_WRITE) return count_wanted(p, q, l->prepared, 0);
    if (!is_read(q) || !q->req.connection || e->flags & ENTRY_PAST) return false;
    count_key(&whole, STR(""));
    return whole.found || count_wanted(p, q, l->prepared, 0);
}

static bool has_to_wait(struct part *p, struct queued *q)
{
    struct machine_txn txn;
    struct entry e;

    if (!q->req.entry || entry_decode(rcbuf_str(q->req.entry), &e)) return false;
    if (follows_parked(p, q, &e) || stands_back(p, q, &txn)) return true;
    if (p->locked && (follows_prepare(p, q, &e) || follows_parked_read(p, q, &e))) return true;
    /* A write that may have run passes, so every write that waits can be refused for certain. */
    if (key_locks_block(p, q) && !may_have_run(q)) return true;
    bool waits = machine_waits(p->machine, &e,
                               q->req.kind == PART_VERSIONS ? MACHINE_VERSIONS : MACHINE_ADMITS,
                               &q->since);
    /* A new leader may have yet to apply the PREPARE of an acknowledged transaction. */
    if (!part_has_applied_own_term(p))
        q->since = 0;
    else if (!waits && !q->since && is_read(q))
        q->since = BEFORE_ANY_PREPARE;
    return waits;
}

static void note_write(struct locked *l, struct rcbuf *entry, int by)
{
    struct entry e;

    if (entry_decode(rcbuf_str(entry), &e) || !e.seq) return;
    if (by > 0) {
        struct parked_write *w = mem_zalloc(sizeof *w);
        *w = (struct parked_write){.session = e.session, .seq = e.seq};
        hash_table_add(&l->writes, &w->in_table, hash_of_write(&w->session, w->seq));
        return;
    }
    struct parked_write *w = find_parked(l, &e.session, e.seq);
    assert(w); /* as it was when it came */
    hash_table_remove(&l->writes, &w->in_table);
    mem_free(w);
}

static void note_parked(struct part *p, const struct queued *q, int by)
{
    struct locked *l = p->locked;

    if (q->req.kind == PART_WRITE) note_write(l, q->req.entry, by);
    if (is_read(q)) {
        l->reads += (u32)by;
        count_connection(q, l->read, by);
        if (!q->req.connection && q->req.kind == PART_READ)
            count_keys(p, q->req.entry, l->read, by);
    }
    count_wanted(p, q, l->wanted, by);
}

void locked_park(struct part *p, const struct queued *q)
{
    struct queued *parked = fifo_push(&locked_of(p)->parked);

    *parked = *q;
    if (!parked->parked_us) parked->parked_us = stamp_time_us(p);
    key_locks_on_parked(p, parked);
    note_parked(p, q, 1);
    submit_count(p, &q->req);
    p->stats.lock_waits++;
}

bool locked_would_hold(struct part *p, struct queued *q)
{
    bool any = (p->locked && (p->locked->preparing.count || p->locked->parked.count)) ||
               p->has_txns || key_locks_exist(p);

    return UNLIKELY(any) && has_to_wait(p, q);
}

bool locked_hold(struct part *p, struct queued *q)
{
    if (LIKELY(!locked_would_hold(p, q)) &&
        (LIKELY(q->req.kind != PART_VERSIONS) || key_locks_acquire(p, q)))
        return false;
    locked_park(p, q);
    return true;
}

static void refuse(struct part *p, struct queued *q, enum part_status status, str reason)
{
    struct part_waiter from = q->req.from;

    submit_unqueue(p, &q->req);
    if (q->req.kind == PART_WRITE) waits_on_pop_done(p, &from, q->req.index);
    rcbuf_unref(q->req.entry);
    part_answer(p, &from, status, 0, reason);
}

static void refuse_late(struct part *p)
{
    struct locked *l = p->locked;

    l->look_at = p->now + LOOK_EVERY;
    for (size_t n = l->parked.count; n; n--) {
        struct queued q = *(struct queued *)fifo_first(&l->parked);
        fifo_pop(&l->parked);
        str reason;
        enum part_status refusal = key_locks_refusal(p, &q, &reason);
        if (refusal != PART_DONE) {
            note_parked(p, &q, -1);
            l->look_again = true; /* for those who stood back for it, or came behind it */
            refuse(p, &q, refusal, reason);
        } else {
            *(struct queued *)fifo_push(&l->parked) = q;
        }
    }
}

/* After a release the writes go first. They need the key for a moment only, and a series of locking
 * transactions would starve them. */
static void move_lock_requests_back(struct locked *l)
{
    struct fifo lockers;

    fifo_init(&lockers, sizeof(struct queued));
    for (size_t n = l->parked.count; n; n--) {
        struct queued q = *(struct queued *)fifo_first(&l->parked);
        fifo_pop(&l->parked);
        *(struct queued *)fifo_push(key_locks_is_acquire(&q) ? &lockers : &l->parked) = q;
    }
    for (size_t i = 0; i < lockers.count; i++)
        *(struct queued *)fifo_push(&l->parked) = *(struct queued *)fifo_at(&lockers, i);
    fifo_done(&lockers);
}

void locked_turn(struct part *p)
{
    struct locked *l = locked_of(p);
    bool has_released = p->key_locks && key_locks_turn(p);

    if (p->now >= l->look_at && l->parked.count) refuse_late(p);
    if (!l->look_again && !has_released) return;
    l->look_again = false;
    if (has_released) move_lock_requests_back(l);
    while (l->parked.count) { /* the last one first */
        const struct queued *last = fifo_at(&l->parked, l->parked.count - 1);
        note_parked(p, last, -1);
        submit_put_back(p, last);
        l->parked.count--;
    }
}

nanos locked_deadline(const struct part *p)
{
    nanos at = key_locks_deadline(p);

    if (LIKELY(!p->locked) || !p->locked->parked.count) return at;
    return p->locked->look_again ? p->now : u64_min(at, u64_max(p->locked->look_at, p->now));
}

void locked_refuse_all(struct part *p, enum part_status status)
{
    struct queued *first;

    key_locks_free(p);
    if (!p->locked) return;
    while (p->locked->preparing.count) forget_first(p);
    while ((first = fifo_first(&p->locked->parked))) {
        struct queued q = *first;
        fifo_pop(&p->locked->parked);
        note_parked(p, &q, -1);
        refuse(p, &q, status, STR(""));
    }
}

void locked_free(struct part *p)
{
    struct queued *first;

    key_locks_free(p);
    if (!p->locked) return;
    while (p->locked->preparing.count) forget_first(p);
    while ((first = fifo_first(&p->locked->parked))) {
        note_parked(p, first, -1);
        rcbuf_unref(first->req.entry);
        fifo_pop(&p->locked->parked);
    }
    hash_table_done(&p->locked->writes);
    fifo_done(&p->locked->parked);
    fifo_done(&p->locked->preparing);
    mem_free(p->locked);
}
