/* See moving.h. */
#include "server/engine/registers/moving.h"

#include "replica/machine/salvage.h"
#include "server/engine/registers/proposers_internal.h"

#define LOOK_EVERY (20 * NANOS_MS)
#define ASK_TIME   (2 * NANOS_SEC)
#define AT_ONCE    16 /* keys of one member: clients' rounds find all disks busy with these */

/* The keys of a salvaged member are chosen again too, so that a lagging member gets them. That list
 * is incomplete, so the walk then waits until the member's loss is accepted, and starts again. */
enum walk_step { WALK_TELL, WALK_LIST, WALK_WAIT, WALK_OVER };

struct walk { /* over the keys of one old member */
    struct moving *all;
    node_id node;
    enum walk_step step;
    struct gateway_request req;
    bool is_asked, has_failed, is_incomplete;
    struct buf from, next;
    struct buf page; /* its keys, of which the first `begun` bytes are done or under way */
    size_t begun;
    u32 left; /* that are being agreed on */
};

struct moving {
    struct proposers *proposers;
    nanos at;
    u64 epoch, wanted; /* of the members that it is at work for; that somebody asked about last */
    bool is_over;
    u64 floor;       /* the greatest of the old members */
    struct walk own; /* this node's replica is told of its epoch, and of the floor */
    struct walk walks[CORE_MEMBERS_MAX];
    u32 count;
};

struct moving *moving_new(struct proposers *proposers)
{
    struct moving *m = mem_zalloc(sizeof *m);

    m->proposers = proposers;
    m->own.all = m;
    return m;
}

void moving_free(struct moving *m)
{
    if (!m) return;
    for (u32 i = 0; i < ARRAY_LEN(m->walks); i++) {
        buf_done(&m->walks[i].from);
        buf_done(&m->walks[i].next);
        buf_done(&m->walks[i].page);
    }
    mem_free(m);
}

/* ---- one member ---- */

static void ask(struct walk *w, str key, const struct paxos_ask *what,
                void (*done)(struct gateway_request *, const struct gateway_reply *))
{
    const struct replica_set *c = &w->all->proposers->set;
    struct gateway *to = replica_set_route(c, w->node);

    if (!to) return;
    w->is_asked = true;
    w->req = (struct gateway_request){.kind = what->kind == PAXOS_LIST ? GATEWAY_READ
                                                                       : GATEWAY_WRITE,
                                      .entry = register_entry(key, what),
                                      .deadline = proposers_self(w->all->proposers)->now + ASK_TIME,
                                      .done = done};
    gateway_submit(to, &w->req);
}

static void on_chosen(void *context, bool is_so);

static void go_through_page(struct walk *w)
{
    if (w->all->epoch != w->all->proposers->set.epoch) w->begun = w->page.len; /* for nothing */
    while (w->left < AT_ONCE && w->begun < w->page.len) {
        struct reader r = reader_of(
            str_from(buf_bytes(&w->page) + w->begun, w->page.len - w->begun));
        str key = reader_str(&r, reader_u32(&r));
        w->begun = r.bad ? w->page.len : w->page.len - reader_left(&r);
        if (r.bad) break;
        w->left++;
        proposers_choose_again(w->all->proposers, key, on_chosen, w);
    }
    if (w->left) return;
    if (!w->has_failed && !w->next.len) w->step = w->is_incomplete ? WALK_WAIT : WALK_OVER;
    if (!w->has_failed) {
        buf_clear(&w->from);
        buf_append_str(&w->from, buf_str(&w->next));
    }
}

static void on_chosen(void *context, bool is_so)
{
    struct walk *w = context;

    w->left--;
    w->has_failed |= !is_so && !w->is_incomplete;
    go_through_page(w);
}

static bool is_answer(const struct gateway_reply *reply, struct paxos_said *said)
{
    return !reply->failed && !reply->outcome.kind && !register_said_decode(reply->bytes, said) &&
           said->agrees;
}

static void on_told(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct walk *w = CONTAINER_OF(req, struct walk, req);
    struct paxos_said said;

    w->is_asked = false;
    if ((w->step != WALK_TELL && w->step != WALK_WAIT) || !is_answer(reply, &said)) return;
    w->step = WALK_LIST;
    w->is_incomplete = false;
}

static void on_list(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct walk *w = CONTAINER_OF(req, struct walk, req);
    struct paxos_said said = {0};

    w->is_asked = false;
    if (!is_answer(reply, &said) && !said.state.len) return; /* the same page again */
    w->is_incomplete |= !said.agrees;
    struct reader r = reader_of(said.state);
    str next = reader_str(&r, reader_u32(&r));
    buf_clear(&w->next);
    buf_append_str(&w->next, next);
    w->all->floor = u64_max(w->all->floor, said.promised.time);
    buf_clear(&w->page);
    buf_append_str(&w->page, reader_str(&r, reader_left(&r)));
    w->begun = 0;
    w->has_failed = false;
    go_through_page(w);
}

static void go_on(struct walk *w)
{
    struct moving *m = w->all;

    if (w->is_asked || w->left) return;
    if (w->step == WALK_TELL)
        ask(w, STR(""), &(struct paxos_ask){.kind = PAXOS_TELL, .epoch = m->epoch}, on_told);
    else if (w->step == WALK_LIST)
        ask(w, buf_str(&w->from), &(struct paxos_ask){.kind = PAXOS_LIST, .epoch = m->epoch},
            on_list);
    else if (w->step == WALK_WAIT) /* an empty page, behind all keys */
        ask(w, STR("\xff"), &(struct paxos_ask){.kind = PAXOS_LIST, .epoch = m->epoch}, on_told);
}

/* ---- all of them ---- */

static bool is_at_work(const struct moving *m)
{
    for (u32 i = 0; i < m->count; i++)
        if (m->walks[i].is_asked || m->walks[i].left) return true;
    return false;
}

static void begin(struct moving *m)
{
    const struct replica_set *c = &m->proposers->set;

    m->epoch = c->epoch;
    m->is_over = false;
    m->count = 0;
    for (u32 i = 0; i < c->count; i++) {
        if (!replica_set_at(c, i)->in_old) continue;
        struct walk *w = &m->walks[m->count++];
        w->all = m;
        w->node = replica_set_at(c, i)->node;
        w->step = WALK_TELL;
        buf_clear(&w->from);
    }
}

bool moving_is_over(struct moving *m)
{
    m->wanted = m->proposers->set.epoch;
    return m->is_over && m->epoch == m->wanted;
}

/* Of keys without a row this replica has to promise what the old members did. */
static bool knows_floor(const struct moving *m, const struct register_stats *own)
{
    return own->floor >= m->floor;
}

/* One that has lost its promises is told nothing, and made anew later. */
static bool is_told(const struct moving *m, const struct register_stats *own)
{
    bool knows_epoch = own->epoch >= m->proposers->set.epoch;
    return (own->lacks && !salvage_has_range(own->lacks)) || (knows_epoch && knows_floor(m, own));
}

/* This node's replica follows its map, and takes part in nothing before it is told. */
static void tell_own(struct moving *m, const struct register_stats *own)
{
    const struct replica_set *c = &m->proposers->set;

    if (m->own.is_asked || is_told(m, own)) return;
    m->own.node = c->front->self->config.self;
    ask(&m->own, STR(""),
        &(struct paxos_ask){
            .kind = PAXOS_TELL, .epoch = u64_max(c->epoch, own->epoch), .next.time = m->floor},
        on_told);
}

void moving_turn(struct moving *m, nanos now)
{
    struct replica_set *c = &m->proposers->set;
    struct part *part = c->front->partition->part;
    struct register_stats own;
    u32 over = 0;

    if (now < m->at || !part || !registers_machine_stats(part_machine(part), &own)) return;
    m->at = now + LOOK_EVERY;
    tell_own(m, &own);
    if (m->wanted != c->epoch || (m->is_over && m->epoch == c->epoch)) return;
    if (m->epoch != c->epoch && is_at_work(m)) return; /* it ends, for nothing */
    if (m->epoch != c->epoch) begin(m);
    for (u32 i = 0; i < m->count; i++) {
        go_on(&m->walks[i]);
        over += m->walks[i].step == WALK_OVER;
    }
    m->is_over = 2 * over > m->count + c->mute_old && is_told(m, &own);
}

nanos moving_deadline(const struct moving *m)
{
    struct part *part = m->proposers->set.front->partition->part;
    struct register_stats own;

    if (!part || !registers_machine_stats(part_machine(part), &own)) return NANOS_NEVER;
    bool rests = is_told(m, &own) &&
                 (m->wanted != m->proposers->set.epoch || (m->is_over && m->epoch == m->wanted));
    return rests ? NANOS_NEVER : m->at;
}
