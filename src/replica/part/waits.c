/* Clients that wait for something that is not there yet, at the leader: BLPOP and its kin. Nothing of it is logged or survives
 * the leader. A client's gateway sends its command as an ordinary write first. If that finds nothing, a BLOCK follows with the
 * write's hybrid time as the ticket, so tickets are in the order of the log, whoever leads and whatever is split or merged. (Where
 * one can see that it would find nothing, the write gets its time and does not enter the log.)
 *
 * A subject is what the machine says a command waits for: a key. When an entry gives it elements, as many waits are answered as
 * there are elements, in the order of their tickets. Each of these clients has its element to itself until its write, which
 * names the BLOCK, has run. One that finds nothing all the same blocks again with its old ticket.
 *
 * While clients wait for one of its subjects, a new command does not enter the log, where it could take their elements. The leader
 * tells it that nothing is there, or reserves an element for it as for a woken client.
 *
 * Time alone may give a subject an element, as when a pending entry of a stream has been idle for long enough. The machine says
 * when, and the leader looks again then.
 *
 * Nobody is trusted to come back: a place ends after LIFE and is asked for again, and who does not take its element within
 * PATIENCE loses it to the next. */
#include "base/bytes.h"
#include "base/hash.h"
#include "base/hash_table.h"
#include "replica/part/part_internal.h"

#define LIFE     (5 * NANOS_SEC)
#define PATIENCE NANOS_SEC

struct subject {
    struct hash_link in_table; /* first */
    struct list places;        /* struct place, by ticket */
    struct list *latest;       /* behind this one the next is probably put */
    u32 taken;                 /* elements that woken ones have not taken yet */
    bool is_in_use;            /* look_at has it: it is not freed */
    nanos look_at;             /* time gives it an element then; 0: it does not */
    u32 name, len;             /* events call it by the first `name` bytes */
    u8 bytes[];
};

struct wait;
struct place { /* of a wait among those for one subject */
    struct list link;
    struct wait *wait;
    struct subject *subject; /* NULL: it was woken, or is gone */
};

struct wait {
    struct hash_link in_table; /* first */
    struct part_waiter who;
    u64 ticket;
    nanos until;
    struct list
        by_time; /* among those that wait, or that were woken; in neither: its write is under way */
    struct subject *woken_by; /* NULL: it waits */
    u32 count;
    struct place places[];
};

struct waits {
    struct hash_table subjects, waits;
    struct list waiting, woken; /* struct wait.by_time, the first to end first */
    struct fifo gone;           /* struct part_waiter: to be removed in the next turn */
    size_t bytes;
    nanos look_at; /* no later than that of any subject; 0: none has one */
    bool all_are_due;
};

/* ---- subjects ---- */

struct subject_bytes {
    u32 name;
    str all;
};

static struct subject_bytes next_subject(struct reader *r)
{
    struct subject_bytes s = {.name = reader_u32(r)};

    s.all = reader_str(r, reader_u32(r));
    if (s.name > s.all.len) r->bad = true;
    return s;
}

static bool has_name(const struct subject *s, str name)
{
    return str_equal(str_from(s->bytes, s->name), name);
}

static struct subject *subject_find(const struct waits *w, struct subject_bytes bytes)
{
    for (struct hash_link *c = hash_table_find(&w->subjects, hash64(bytes.all.at, bytes.name)); c;
         c = hash_table_next(c)) {
        struct subject *s = CONTAINER_OF(c, struct subject, in_table);
        if (s->name == bytes.name && str_equal(str_from(s->bytes, s->len), bytes.all)) return s;
    }
    return NULL;
}

static struct subject *subject_of(struct waits *w, struct subject_bytes bytes)
{
    struct subject *s = subject_find(w, bytes);

    if (s) return s;
    s = mem_zalloc(sizeof *s + bytes.all.len);
    list_init(&s->places);
    s->latest = &s->places;
    s->name = bytes.name;
    s->len = (u32)bytes.all.len;
    mem_copy(s->bytes, bytes.all.at, bytes.all.len);
    w->bytes += sizeof *s + s->len;
    hash_table_add(&w->subjects, &s->in_table, hash64(bytes.all.at, bytes.name));
    return s;
}

static void subject_let_go(struct waits *w, struct subject *s)
{
    if (s->taken || s->is_in_use || !list_is_empty(&s->places)) return;
    hash_table_remove(&w->subjects, &s->in_table);
    w->bytes -= sizeof *s + s->len;
    mem_free(s);
}

static u64 ticket_at(const struct list *l)
{
    return CONTAINER_OF(l, struct place, link)->wait->ticket;
}

/* Behind all with the same ticket or an earlier one. After a change of leader many come, each near the one before. */
static void take_place(struct subject *s, struct place *p)
{
    struct list *at = s->latest;

    while (at != &s->places && ticket_at(at) > p->wait->ticket) at = at->prev;
    while (at->next != &s->places && ticket_at(at->next) <= p->wait->ticket) at = at->next;
    if (MUTANT(wait_goes_to_the_end)) at = s->places.prev;
    list_insert_before(at->next, &p->link);
    s->latest = &p->link;
    p->subject = s;
}

static void leave_place(struct waits *w, struct place *p)
{
    struct subject *s = p->subject;

    if (!s) return;
    if (s->latest == &p->link) s->latest = p->link.prev;
    list_remove(&p->link);
    p->subject = NULL;
    subject_let_go(w, s);
}

/* ---- waits ---- */

static u64 hash_of(const struct part_waiter *who)
{
    return hash_mix(hash_mix(who->node, who->boot), who->number);
}

static struct wait *wait_find(const struct waits *w, const struct part_waiter *who)
{
    for (struct hash_link *c = hash_table_find(&w->waits, hash_of(who)); c;
         c = hash_table_next(c)) {
        struct wait *wait = CONTAINER_OF(c, struct wait, in_table);
        if (wait->who.node == who->node && wait->who.boot == who->boot &&
            wait->who.number == who->number)
            return wait;
    }
    return NULL;
}

static size_t bytes_of(u32 count) { return sizeof(struct wait) + count * sizeof(struct place); }

static void wait_free(struct waits *w, struct wait *wait)
{
    for (u32 i = 0; i < wait->count; i++) leave_place(w, &wait->places[i]);
    list_remove(&wait->by_time);
    hash_table_remove(&w->waits, &wait->in_table);
    w->bytes -= bytes_of(wait->count);
    mem_free(wait);
}

static struct wait *wait_new(struct part *p, const struct part_request *req, str subjects)
{
    struct reader r = reader_of(subjects);
    u32 count = 0;

    for (; reader_left(&r) && !r.bad; count++) next_subject(&r);
    struct wait *wait = mem_zalloc(bytes_of(count));
    wait->who = req->from;
    wait->ticket = req->index;
    wait->until = p->now + LIFE;
    wait->count = count;
    list_init(&wait->by_time);
    list_push(&p->waits->waiting, &wait->by_time);
    hash_table_add(&p->waits->waits, &wait->in_table, hash_of(&wait->who));
    p->waits->bytes += bytes_of(count);
    r = reader_of(subjects);
    for (u32 i = 0; i < count; i++) {
        wait->places[i].wait = wait;
        list_init(&wait->places[i].link);
        take_place(subject_of(p->waits, next_subject(&r)), &wait->places[i]);
    }
    return wait;
}

/* ---- waking ---- */

static void reserve(struct part *p, struct wait *wait, struct subject *s)
{
    s->taken++;
    wait->woken_by = s;
    wait->until = p->now + PATIENCE;
    list_remove(&wait->by_time);
    list_push(&p->waits->woken, &wait->by_time);
}

static void wake(struct part *p, struct place *place)
{
    struct wait *wait = place->wait;
    u32 at = (u32)(place - wait->places);
    u8 bytes[4];

    reserve(p, wait, place->subject);
    for (u32 i = 0; i < wait->count; i++) leave_place(p->waits, &wait->places[i]);
    put_u32(bytes, at);
    part_answer(p, &wait->who, PART_WOKEN, 0, str_from(bytes, sizeof bytes));
}

/* The machine counts by the time of its last entry, so an element that has become due since is added
 * here. *look_at: when the next one will be; 0: never. */
static err count_elements(struct part *p, str subject, u64 *count, nanos *look_at)
{
    u64 due_us = 0;
    err e = p->machine->ops->feed->available(p->machine, subject, count, &due_us);

    *look_at = 0;
    if (e || !due_us) return e;
    u64 now_us = stamp_time_us(p);
    if (due_us <= now_us)
        ++*count;
    else if (due_us - now_us <= LIFE / 1000) /* else each wait is renewed before that */
        *look_at = env_mono(p->env) + (due_us - now_us) * 1000;
    return OK;
}

static void look_by(struct waits *w, nanos at)
{
    if (at && (!w->look_at || at < w->look_at)) w->look_at = at;
}

static u64 elements_of(struct part *p, struct subject *s)
{
    u64 count;

    err e = count_elements(p, str_from(s->bytes, s->len), &count, &s->look_at);
    if (e) p->failed = e;
    look_by(p->waits, s->look_at);
    return e || count == MACHINE_NOT_THIS ? 0 : count;
}

/* Are there more unreserved elements than clients in front of this place? */
static bool is_served(struct part *p, const struct place *place)
{
    struct subject *s = place->subject;
    u64 available = elements_of(p, s), needed = (u64)s->taken + 1;

    for (const struct list *l = s->places.next; l != &place->link && needed <= available;
         l = l->next)
        needed++;
    return needed <= available;
}

/* One entry may fill several keys of a client, which gets the first one that it has named. */
static struct place *preferred(struct part *p, struct place *served)
{
    struct place *place = served->wait->places;

    while (place != served && !is_served(p, place)) place++;
    return place;
}

/* As many as there are elements that nobody else was woken for. It may free `s`. */
static void look_at(struct part *p, struct subject *s)
{
    bool looks = !list_is_empty(&s->places) && !work_is_under_way(p);
    u64 available = looks ? elements_of(p, s) : 0;

    if (MUTANT(wake_one_too_many) && available) available++;
    s->is_in_use = true;
    while (available > s->taken && !list_is_empty(&s->places))
        wake(p, preferred(p, CONTAINER_OF(list_first(&s->places), struct place, link)));
    s->is_in_use = false;
    subject_let_go(p->waits, s);
}

/* What it was woken for is taken, or left to the next. */
static void end_claim(struct part *p, struct wait *wait)
{
    struct subject *s = wait->woken_by;

    wait->woken_by = NULL;
    wait_free(p->waits, wait);
    if (!s) return;
    s->taken--;
    look_at(p, s);
}

static void begin(struct part *p)
{
    p->waits = mem_zalloc(sizeof *p->waits);
    list_init(&p->waits->waiting);
    list_init(&p->waits->woken);
    fifo_init(&p->waits->gone, sizeof(struct part_waiter));
    apply_listen(p, FEED_ELEMENTS, true);
}

static void refuse(struct part *p, const struct part_waiter *who, enum part_status status,
                   const char *why)
{
    part_answer(p, who, status, 0, str_of(why));
}

static void admit(struct part *p, const struct part_request *req, const struct entry *e)
{
    struct buf subjects = {0};

    if (!p->waits) begin(p);
    struct wait *again = wait_find(p->waits, &req->from); /* the answer was lost */
    if (again) end_claim(p, again);
    if (p->waits->bytes > PART_WAITS_BYTES_MAX) {
        p->stats.waits_refused++;
        refuse(p, &req->from, PART_OVERLOADED, "partition.waits");
        return;
    }
    err bad = p->machine->ops->feed->subjects(p->machine, e, &subjects);
    struct wait *wait = bad ? NULL : wait_new(p, req, buf_str(&subjects));
    buf_done(&subjects);
    if (!wait || !wait->count) { /* a newer program's command */
        if (wait) wait_free(p->waits, wait);
        refuse(p, &req->from, PART_REFUSED, "");
        return;
    }
    if (MUTANT(wait_without_a_look)) return;
    /* What came since its write looked for it. `wake` takes all places, and may end the wait. */
    for (u32 i = 0; i < wait->count && wait->places[i].subject; i++)
        look_at(p, wait->places[i].subject);
}

static bool may_reserve(const struct part *p, const struct part_request *req)
{
    bool is_understood = !p->host.level || p->host.level(p->host.context) >= 3;

    return is_understood && p->waits->bytes <= PART_WAITS_BYTES_MAX &&
           !wait_find(p->waits, &req->from);
}

/* False: the command is to run. Else *reserved is 0, or 1 + the place of the subject of which an element is now reserved for it,
 * or 1 + the number of subjects if all their elements are reserved for others. */
static bool judge_try(struct part *p, const struct part_request *req, str subjects, u32 *reserved)
{
    struct subject_bytes first = {0};
    bool others_wait = false, has_elements = false;
    u32 at = 0;

    *reserved = 0;
    for (struct reader r = reader_of(subjects); reader_left(&r);) {
        struct subject_bytes b = next_subject(&r);
        const struct subject *s = p->waits ? subject_find(p->waits, b) : NULL;
        u64 count;
        nanos due;
        at++;
        others_wait |= s != NULL;
        if (*reserved) continue;
        if (count_elements(p, b.all, &count, &due) || count == MACHINE_NOT_THIS) return false;
        has_elements |= count != 0;
        if (s ? count <= s->taken || !list_is_empty(&s->places) : !count) continue;
        first = b;
        *reserved = at;
    }
    if (!*reserved) {
        *reserved = has_elements ? at + 1 : 0;
        return true;
    }
    if (!others_wait || !may_reserve(p, req)) return false;
    p->now = env_mono(p->env);
    reserve(p, wait_new(p, req, (str){0}), subject_of(p->waits, first));
    return true;
}

/* A read of the applied state, as read.c has them: under the lease, behind its connection's own write. */
bool waits_answer_try(struct part *p, const struct part_request *req, struct outcome *out)
{
    struct buf subjects = {0};
    struct entry e;
    u64 since = 0;

    if (!raft_is_leader(p->raft) || !raft_lease_holds(p->raft, env_mono(p->env))) return false;
    if (work_is_under_way(p)) return false;
    if (!p->machine->ops->feed || merge_is_frozen(p) || !ticks_may_stamp(p)) return false;
    if (entry_decode(rcbuf_str(req->entry), &e) || !machine_covers(p->machine, &e)) return false;
    if (e.after && !session_has_run(p->sessions, &e.session, e.after)) return false;
    if (machine_waits(p->machine, &e, MACHINE_ADMITS, &since)) return false;
    *out = (struct outcome){.kind = OUTCOME_OK};
    bool answers = !p->machine->ops->feed->subjects(p->machine, &e, &subjects) &&
                   judge_try(p, req, buf_str(&subjects), &out->bound);
    buf_done(&subjects);
    /* The ticket, as if it were the next entry. */
    if (answers) out->number = stamp_next(p, stamp_time_us(p));
    return answers;
}

void waits_admit(struct part *p, struct part_request *req)
{
    struct entry e;

    p->now = env_mono(p->env);
    err bad = entry_decode(rcbuf_str(req->entry), &e);
    if (!raft_is_leader(p->raft))
        refuse(p, &req->from, PART_NOT_LEADER, "");
    else if (bad || !p->machine->ops->feed)
        refuse(p, &req->from, PART_REFUSED, "");
    else if (!machine_covers(p->machine, &e))
        refuse(p, &req->from, PART_WRONG_PLACE, "");
    else if (work_is_under_way(p))
        refuse(p, &req->from, PART_EXPIRED, ""); /* it is asked for again */
    else
        admit(p, req, &e);
    rcbuf_unref(req->entry);
}

void waits_remove(struct part *p, const struct part_waiter *who)
{
    if (p->waits) *(struct part_waiter *)fifo_push(&p->waits->gone) = *who;
}

/* ---- the writes of those that were woken ---- */

static struct wait *woken(const struct part *p, const struct part_waiter *who, u64 woken_by)
{
    struct part_waiter blocked = {who->node, who->boot, woken_by};

    return p->waits && woken_by ? wait_find(p->waits, &blocked) : NULL;
}

void waits_on_pop(struct part *p, const struct part_waiter *who, u64 woken_by)
{
    struct wait *wait = woken(p, who, woken_by);

    if (wait) list_remove(&wait->by_time); /* its answer ends it */
}

void waits_on_pop_done(struct part *p, const struct part_waiter *who, u64 woken_by)
{
    struct wait *wait = woken(p, who, woken_by);

    if (wait) end_claim(p, wait);
}

/* ---- events ---- */

static void put_subject(struct buf *out, const struct subject *s)
{
    buf_append_u32(out, s->name);
    buf_append_u32(out, s->len);
    buf_append(out, s->bytes, s->len);
}

/* By their bytes: who is woken for one may be the last that waited for others, which are gone then. */
static void look_at_these(struct part *p, str subjects)
{
    for (struct reader r = reader_of(subjects); reader_left(&r);) {
        struct subject *s = subject_find(p->waits, next_subject(&r));
        if (s) look_at(p, s);
    }
}

static void look_at_all(struct part *p)
{
    struct waits *w = p->waits;
    struct buf subjects = {0};

    for (u32 i = 0; i < w->subjects.cap; i++)
        for (struct hash_link *c = w->subjects.buckets[i]; c; c = c->next)
            put_subject(&subjects, CONTAINER_OF(c, struct subject, in_table));
    look_at_these(p, buf_str(&subjects));
    buf_done(&subjects);
}

static void look_at_named(struct part *p, str name)
{
    struct buf subjects = {0};

    for (struct hash_link *c = hash_table_find(&p->waits->subjects, hash64(name.at, name.len)); c;
         c = hash_table_next(c)) {
        const struct subject *s = CONTAINER_OF(c, struct subject, in_table);
        if (has_name(s, name)) put_subject(&subjects, s);
    }
    look_at_these(p, buf_str(&subjects));
    buf_done(&subjects);
}

void waits_on_applied(struct part *p)
{
    struct reader r = reader_of(buf_str(&p->feed.bytes));
    struct feed_event e;

    while (p->feed.count && feed_next(&r, &e)) {
        if (e.kind != FEED_ELEMENTS || MUTANT(wake_forgotten)) continue;
        if (e.subject.len)
            look_at_named(p, e.subject);
        else
            look_at_all(p);
    }
}

void waits_on_transaction(struct part *p)
{
    if (p->waits) p->waits->all_are_due = true; /* a lock may have hidden an element */
}

void waits_look_again(struct part *p)
{
    if (p->waits) look_at_all(p);
}

static void remove_those_of(struct part *p, struct list *of, node_id node)
{
    LIST_EACH_SAFE(at, of)
    {
        struct wait *wait = CONTAINER_OF(at, struct wait, by_time);
        if (wait->who.node == node) end_claim(p, wait);
    }
}

void waits_on_peer_lost(struct part *p, node_id node)
{
    if (!p->waits) return;
    remove_those_of(p, &p->waits->waiting,
                    node); /* first: else they are woken for what the others leave */
    remove_those_of(p, &p->waits->woken, node);
}

/* ---- time ---- */

static struct wait *first_due(struct part *p, struct list *of)
{
    struct list *l = list_first(of);
    struct wait *wait = l ? CONTAINER_OF(l, struct wait, by_time) : NULL;

    return wait && wait->until <= p->now ? wait : NULL;
}

static void look_at_due(struct part *p)
{
    struct waits *w = p->waits;
    struct buf subjects = {0};
    nanos until = w->all_are_due ? UINT64_MAX : p->now;

    w->all_are_due = false;
    if (!w->look_at || w->look_at > until) return;
    w->look_at = 0;
    for (u32 i = 0; i < w->subjects.cap; i++)
        for (struct hash_link *c = w->subjects.buckets[i]; c; c = c->next) {
            struct subject *s = CONTAINER_OF(c, struct subject, in_table);
            if (s->look_at && s->look_at <= until) {
                s->look_at = 0;
                put_subject(&subjects, s);
            }
            look_by(w, s->look_at);
        }
    look_at_these(p, buf_str(&subjects));
    buf_done(&subjects);
}

static void end_with(struct part *p, struct wait *wait, enum part_status status)
{
    struct part_waiter who = wait->who;

    end_claim(p, wait);
    refuse(p, &who, status, "");
}

static void stop_listening(struct part *p)
{
    apply_listen(p, FEED_ELEMENTS, false);
    waits_free(p);
}

void waits_refuse_all(struct part *p, enum part_status status)
{
    struct list *l;

    if (!p->waits) return;
    while ((l = list_first(&p->waits->waiting))) {
        struct wait *wait = CONTAINER_OF(l, struct wait, by_time);
        struct part_waiter who = wait->who;
        wait_free(p->waits, wait);
        refuse(p, &who, status, "");
    }
    stop_listening(p);
}

/* Told from within an answer, perhaps while the waits are looked at. */
static void remove_gone(struct part *p)
{
    for (struct part_waiter *who; (who = fifo_first(&p->waits->gone)); fifo_pop(&p->waits->gone)) {
        struct wait *wait = wait_find(p->waits, who);
        if (wait) end_claim(p, wait);
    }
}

void waits_turn(struct part *p)
{
    struct wait *wait;

    if (LIKELY(!p->waits)) return;
    if (!raft_is_leader(p->raft)) {
        if (!MUTANT(waits_stay_with_the_old_leader)) waits_refuse_all(p, PART_NOT_LEADER);
        return;
    }
    remove_gone(p);
    look_at_due(p);
    while ((wait = first_due(p, &p->waits->woken))) end_claim(p, wait);
    while ((wait = first_due(p, &p->waits->waiting))) end_with(p, wait, PART_EXPIRED);
    if (!p->waits->waits.count) stop_listening(p);
}

nanos waits_deadline(const struct part *p)
{
    nanos at = NANOS_NEVER;

    if (LIKELY(!p->waits)) return at;
    struct list *woken = list_first(&p->waits->woken), *waiting = list_first(&p->waits->waiting);
    if (p->waits->gone.count) return p->now;
    if (woken) at = CONTAINER_OF(woken, struct wait, by_time)->until;
    if (waiting) at = u64_min(at, CONTAINER_OF(waiting, struct wait, by_time)->until);
    return p->waits->look_at ? u64_min(at, p->waits->look_at) : at;
}

u64 waits_count(const struct part *p) { return p->waits ? p->waits->waits.count : 0; }
u64 waits_bytes(const struct part *p) { return p->waits ? p->waits->bytes : 0; }

void waits_free(struct part *p)
{
    struct waits *w = p->waits;

    if (!w) return;
    for (u32 i = 0; i < w->waits.cap; i++)
        while (w->waits.buckets[i])
            wait_free(w, CONTAINER_OF(w->waits.buckets[i], struct wait, in_table));
    for (u32 i = 0; i < w->subjects.cap; i++)
        for (struct hash_link *c = w->subjects.buckets[i], *next; c; c = next) {
            next = c->next;
            mem_free(c);
        }
    hash_table_done(&w->subjects);
    hash_table_done(&w->waits);
    fifo_done(&w->gone);
    mem_free(w);
    p->waits = NULL;
}
