/* What one replica has and another lacks: each node with a replica brings its dots to the others, so all come to the same whoever
 * was away. One question tells what is missing; at rest there is one now and then. Whoever lacks what nobody remembers as a change
 * any more (a lost disk, an old copy of one) gets all rows.
 *
 * When all have said that they have a change, it is forgotten as one: tidy. */
#include "server/engine/ring/copies_internal.h"

#include "base/bytes.h"
#include "replica/part/scans.h"
#include "replica/part/status.h"
#include "model/ring/ring.h"
#include "model/ring/salvage.h"

#define EVERY_MIN  (200 * NANOS_MS)
#define EVERY_MAX  (20 * NANOS_SEC)
#define EVERY_LINK (500 * NANOS_MS) /* a link brings its changes to one replica only */
#define DOTS_MAX   10000            /* brought at once */
#define TIDY_EVERY NANOS_SEC
#define LOOK_EVERY (100 * NANOS_MS)
#define LOOK_ROWS  1000
#define CLOCKS_OFF                                                                                 \
    (10 * NANOS_SEC) /* of two nodes, at most; and how long an answer is on its way */

enum phase { REST, ASKED_THEM, ASKED_ME, PULLED, TOLD, READ_ROWS, FILLED };

struct exchange {
    struct copies *copies;
    node_id with;
    enum phase phase;
    struct gateway_request req;
    nanos next_at, every;
    struct dots mine;
    u64 sum;                     /* of its rows */
    struct ring_filling filling; /* with all rows */
    u32 round;                   /* of those */
    bool mends;                  /* those, as both have the same dots and other rows */
};

static struct copy *other_of(const struct exchange *x)
{
    struct copy *other = copy_from(replica_set_find(&x->copies->set, x->with));

    assert(other);
    return other;
}

static void on_answer(struct gateway_request *req, const struct gateway_reply *reply);

static void rest(struct exchange *x, bool found)
{
    nanos now = x->copies->set.front->self->now;
    nanos most = x->copies->is_linked ? EVERY_LINK : EVERY_MAX;

    x->phase = REST;
    x->every = found || other_of(x)->member.lacks ? EVERY_MIN : u64_min(2 * x->every, most);
    x->next_at = now + x->every;
}

/* The other phases ask this node's own replica. */
static void count_bytes(const struct exchange *x, size_t bytes)
{
    u64 *counts = x->copies->set.front->stats.anti_entropy_bytes;

    if (x->phase == ASKED_THEM) counts[ANTI_ENTROPY_CLOCKS] += bytes;
    if (x->phase == TOLD) counts[ANTI_ENTROPY_CHANGES] += bytes;
    if (x->phase == FILLED) counts[ANTI_ENTROPY_MERKLE] += bytes;
}

static void ask_words(struct exchange *x, enum phase phase, node_id whom, enum gateway_kind kind,
                      const str *argv, u32 argc)
{
    struct gateway *to = replica_set_route(&x->copies->set, whom);

    if (!to) { /* this node's replica has gone meanwhile */
        rest(x, false);
        return;
    }
    x->phase = phase;
    x->req = (struct gateway_request){
        .kind = kind, .entry = replica_set_entry(argv, argc), .done = on_answer};
    count_bytes(x, x->req.entry->len);
    gateway_submit(to, &x->req);
}

static void ask(struct exchange *x, enum phase phase, node_id whom, enum gateway_kind kind,
                const char *word, str argument)
{
    /* A causal keyspace shows nothing of what has come in pieces before all of it has. */
    const str argv[] = {str_of(word), argument, STR("open")};
    u32 argc = !argument.at ? 1 : kind == GATEWAY_WRITE && x->copies->is_causal ? 3 : 2;

    ask_words(x, phase, whom, kind, argv, argc);
}

static void ask_them(struct exchange *x)
{
    ask(x, ASKED_THEM, x->with, GATEWAY_READ, "ring.clock", (str){0});
}

static void read_rows(struct exchange *x, node_id self)
{
    struct buf from = {0}, receiver = {0};

    ring_filling_ask(&x->filling, &from);
    ring_filling_describe(x->round, &other_of(x)->said, &receiver);
    const str argv[] = {STR("ring.rows"), buf_str(&from), buf_str(&receiver)};
    ask_words(x, READ_ROWS, self, GATEWAY_READ, argv, ARRAY_LEN(argv));
    buf_done(&receiver);
    buf_done(&from);
}

static void fill_it(struct exchange *x, bool mends)
{
    ring_filling_done(&x->filling);
    x->mends = mends;
    x->round++;
    read_rows(x, x->copies->set.front->self->config.self);
}

/* Nothing is under way at either, and yet they have other rows. */
static bool differs(const struct exchange *x)
{
    const struct copy *other = other_of(x);
    if (x->sum == RING_SUM_AWAITS_ROWS || other->sum == RING_SUM_AWAITS_ROWS) return false;
    return x->sum && other->sum && x->sum != other->sum && dots_equal(&x->mine, &other->said);
}

static void pull_missing(struct exchange *x, node_id self)
{
    struct dots missing = {0};
    struct buf bytes = {0};

    dots_copy(&missing, &x->mine);
    dots_remove(&missing, &other_of(x)->said);
    dots_cut(&missing, DOTS_MAX);
    dots_encode(x->copies->is_causal ? &other_of(x)->said : &missing, &bytes);
    if (missing.count && x->copies->is_causal)
        ask(x, PULLED, self, GATEWAY_READ, "ring.since", buf_str(&bytes));
    else if (missing.count)
        ask(x, PULLED, self, GATEWAY_READ, "ring.pull", buf_str(&bytes));
    else if (differs(x))
        fill_it(x, true);
    else
        rest(x, false);
    dots_done(&missing);
    buf_done(&bytes);
}

static bool take_clock(struct exchange *x, str bytes)
{
    struct ring_clock said = {0};

    if (ring_clock_decode(bytes, &said)) return false;
    dots_done(&x->mine);
    x->mine = said.dots;
    x->sum = said.sum;
    return true;
}

static bool take_page(struct exchange *x, str bytes)
{
    struct ring_page page;

    if (ring_page_decode(bytes, &page)) return false;
    if (page.is_whole) {
        ask(x, TOLD, x->with, GATEWAY_WRITE, "ring.merge", page.news);
    } else { /* too long ago: all there is */
        fill_it(x, false);
    }
    return true;
}

static bool take_told(struct exchange *x, str clock)
{
    if (!copy_said(other_of(x), clock, x->copies->set.front->self->now)) return false;
    pull_missing(x, x->copies->set.front->self->config.self);
    return true;
}

static bool take_filled(struct exchange *x, str bytes)
{
    bool is_over;
    str clock;

    if (ring_filling_told(&x->filling, bytes, &is_over, &clock)) return false;
    if (is_over && x->mends) rest(x, false);
    if (is_over) return x->mends || take_told(x, clock);
    read_rows(x, x->copies->set.front->self->config.self);
    return true;
}

/* False: the answer is none. */
static bool go_on(struct exchange *x, str bytes)
{
    node_id self = x->copies->set.front->self->config.self;
    struct copy *other = other_of(x);

    switch (x->phase) {
    case ASKED_THEM:
        if (!copy_said(other, bytes, x->copies->set.front->self->now)) return false;
        if (!other->member.is_member) {
            rest(x, false);
            return true;
        }
        ask(x, ASKED_ME, self, GATEWAY_READ, "ring.clock", (str){0});
        return true;
    case ASKED_ME:
        if (!take_clock(x, bytes)) return false;
        pull_missing(x, self);
        return true;
    case PULLED: return take_page(x, bytes);
    case TOLD: return take_told(x, bytes);
    case READ_ROWS:
        if (ring_filling_read(&x->filling, bytes)) return false;
        ask(x, FILLED, x->with, GATEWAY_WRITE, x->mends ? "ring.mend" : "ring.fill", bytes);
        return true;
    case FILLED: return take_filled(x, bytes);
    case REST: break;
    }
    return false;
}

static void on_answer(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct exchange *x = CONTAINER_OF(req, struct exchange, req);
    bool is_answer = !reply->failed && !reply->outcome.kind;

    count_bytes(x, reply->bytes.len);
    if (!is_answer || !go_on(x, reply->bytes)) rest(x, true);
}

struct exchange *exchange_new(struct copies *c, node_id with)
{
    struct exchange *x = mem_zalloc(sizeof *x);

    x->copies = c;
    x->with = with;
    x->every = EVERY_MIN;
    return x;
}

void exchange_free(struct exchange *x)
{
    if (!x) return;
    dots_done(&x->mine);
    ring_filling_done(&x->filling);
    mem_free(x);
}

bool exchange_is_idle(const struct exchange *x) { return x->phase == REST; }

void exchange_soon(struct exchange *x)
{
    nanos now = x->copies->set.front->self->now;

    x->every = EVERY_MIN;
    x->next_at = u64_min(x->next_at, now + EVERY_MIN);
    parts_touch(x->copies->set.front->parts, x->copies->set.front->partition);
}

/* Only a node with a replica has anything to bring; others ask who lacks something whether he does still, and who may have what connections here saw. So is
 * asked who stands in and was full. */
static bool may_begin(const struct exchange *x)
{
    const struct copy *other = other_of(x);
    bool brings = other->member.is_member && x->copies->set.front->partition->part;

    bool is_asked = (other->member.lacks && (other->member.is_member || other->member.stands_in)) ||
                    (x->copies->wanted.count && other->member.is_member);

    return x->phase == REST && (brings || is_asked);
}

void exchange_turn(struct exchange *x, nanos now)
{
    if (!may_begin(x) || now < x->next_at) return;
    if (replica_set_is_in_reach(&x->copies->set, &other_of(x)->member))
        ask_them(x);
    else
        x->next_at = now + EVERY_MIN;
}

nanos exchange_deadline(const struct exchange *x)
{
    return may_begin(x) ? x->next_at : NANOS_NEVER;
}

/* ---- tidy ---- */

static void on_tidied(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct copies *c = CONTAINER_OF(req, struct copies, tidy.req);

    (void)reply;
    c->tidy.is_under_way = false;
}

/* All members have said that they have these, and this one has all that they had by then. */
static bool find_stable(struct copies *c, const struct dots *mine, struct dots *out)
{
    node_id self = c->set.front->self->config.self;

    dots_copy(out, mine);
    for (u32 i = 0; i < c->set.count; i++) {
        const struct copy *at = &c->all[i];
        if (at->member.node == self || !at->member.is_member || MUTANT(ring_index_forgotten_early))
            continue;
        if (!at->said_at || !dots_covers(mine, &at->said)) return false;
        /* Its clock may lack older stable dots, and rows with those dots would never be settled. */
        if (at->member.lacks) return false;
        dots_meet(out, &at->said);
    }
    return links_bound(c, out, &(u64){0}) && out->count;
}

void tidy_turn(struct copies *c, nanos now)
{
    struct ring_stats stats;
    struct dots stable = {0}, mine = {0};
    struct buf bytes = {0};
    struct part *part = c->set.front->partition->part;
    struct gateway *own = replica_set_route(&c->set, c->set.front->self->config.self);

    if (c->tidy.is_under_way || now < c->tidy.at || !part) return;
    c->tidy.at = now + TIDY_EVERY;
    if (!own || !ring_machine_stats(part_machine(part), &stats) || !stats.is_unsettled) return;
    ring_machine_clock(part_machine(part), &mine);
    if (find_stable(c, &mine, &stable)) {
        dots_encode(&stable, &bytes);
        const str argv[] = {STR("ring.forget"), buf_str(&bytes)};
        c->tidy.req = (struct gateway_request){
            .kind = GATEWAY_WRITE, .entry = replica_set_entry(argv, 2), .done = on_tidied};
        c->tidy.is_under_way = true;
        gateway_submit(own, &c->tidy.req);
    }
    dots_done(&stable);
    dots_done(&mine);
    buf_done(&bytes);
}

nanos tidy_deadline(const struct copies *c)
{
    struct part *part = c->set.front->partition->part;
    struct ring_stats stats;

    if (c->tidy.is_under_way || !part) return NANOS_NEVER;
    bool has_more = ring_machine_stats(part_machine(part), &stats) && stats.is_unsettled;
    return has_more ? c->tidy.at : NANOS_NEVER;
}

/* ---- keys that have ended ---- */

static void on_swept(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct copies *c = CONTAINER_OF(req, struct copies, sweep.req);

    (void)reply;
    c->sweep.is_under_way = false;
    for (u32 i = 0; i < c->set.count; i++)
        if (c->all[i].exchange) exchange_soon(c->all[i].exchange); /* nobody else hears its news */
}

static bool may_sweep(const struct copies *c)
{
    struct part *part = c->set.front->partition->part;
    struct ring_stats stats;

    for (u32 i = 0; i < c->set.count; i++)
        if (c->all[i].member.is_member && c->all[i].member.node < c->set.front->self->config.self)
            return false; /* that one does */
    if (c->set.front->self->pauses_sweep) return false;
    if (c->is_edge) return false; /* the hub does; two would redo each other's sweeps for ever */
    return part && !c->sweep.is_under_way && ring_machine_stats(part_machine(part), &stats) &&
           stats.abouts;
}

/* By this time all had said what they have, and it is here. 0: there is none. It is the cluster's: this node's wall clock may be wrong. */
static u64 known_to_us(const struct copies *c, nanos now)
{
    struct part *part = c->set.front->partition->part;
    struct dots mine = {0};
    nanos heard_at = now;
    bool has_all = true;

    ring_machine_clock(part_machine(part), &mine);
    for (u32 i = 0; i < c->set.count; i++) {
        if (c->all[i].member.node == c->set.front->self->config.self || !c->all[i].member.is_member)
            continue;
        has_all &= c->all[i].said_at && dots_covers(&mine, &c->all[i].said);
        heard_at = u64_min(heard_at, c->all[i].said_at);
    }
    dots_done(&mine);
    u64 latest = machine_clock_hlc(part_machine(part));
    u64 age_us = (now - heard_at + CLOCKS_OFF) / 1000,
        now_us = machine_time_us(part_machine(part)) + part_age_us(part, latest);
    now_us = u64_min(now_us, parts_time_us(c->set.front->parts)); /* its log may be in the future */
    u64 reported_us = UINT64_MAX;
    if (!has_all || !links_bound(c, &(struct dots){0}, &reported_us)) return 0;
    if (reported_us < now_us) age_us = u64_max(age_us, now_us - reported_us + CLOCKS_OFF / 1000);
    return now_us > age_us ? now_us - age_us : 0;
}

static err find_ended(struct machine *m, u64 before_us, struct buf *keys)
{
    return ring_machine_find_ended(m, before_us, LOOK_ROWS, keys);
}

void ended_turn(struct copies *c, nanos now)
{
    struct buf keys = {0};
    struct gateway *own = replica_set_route(&c->set, c->set.front->self->config.self);
    u8 limit[8];

    if (now < c->sweep.at || !may_sweep(c)) return;
    c->sweep.at = now + LOOK_EVERY;
    u64 before_us = own ? known_to_us(c, now) : 0;
    if (!before_us) return;
    err e = part_scan(c->set.front->partition->part, find_ended, before_us, &keys);
    if (e == ERR_WOULD_BLOCK) c->sweep.at = now + PART_SCAN_POLL;
    put_u64(limit, before_us);
    const str argv[] = {STR("ring.end"), str_from(limit, sizeof limit), buf_str(&keys)};
    if (!e && keys.len) { /* a store that cannot be read tells its partition by itself */
        c->sweep.req = (struct gateway_request){
            .kind = GATEWAY_WRITE, .entry = replica_set_entry(argv, 3), .done = on_swept};
        c->sweep.is_under_way = true;
        gateway_submit(own, &c->sweep.req);
    }
    buf_done(&keys);
}

nanos ended_deadline(const struct copies *c) { return may_sweep(c) ? c->sweep.at : NANOS_NEVER; }
