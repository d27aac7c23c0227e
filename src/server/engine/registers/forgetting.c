/* See forgetting.h. */
#include "server/engine/registers/forgetting.h"

#include "base/hash.h"
#include "replica/part/scans.h"
#include "server/engine/registers/proposers_internal.h"

#define LOOK_EVERY NANOS_SEC
#define LOOK_SOON  (10 * NANOS_MS) /* there was more than is done at once */
#define LOOK_ROWS  2000
#define AT_ONCE    32
#define ASK_TIME   (2 * NANOS_SEC)

struct bygone { /* a register that this node sees to */
    struct forgetting *all;
    struct buf key;
    enum register_past is;
    struct ballot ballot;
    u64 floor, epoch;
    u32 count, under_way, have;
    bool
        is_asked; /* whether its members have accepted that it is gone; else they are to forget it */
    struct bygone_at {
        struct bygone *of;
        node_id node;
        struct gateway_request req;
    } members[CORE_MEMBERS_MAX];
};

struct forgetting {
    struct proposers *proposers;
    nanos at;
    struct bygone *all[AT_ONCE];
    u32 count;
    struct buf found;   /* by the latest scan: [struct register_found, its key]* */
    struct reader rest; /* of `found` */
};

struct forgetting *forgetting_new(struct proposers *proposers)
{
    struct forgetting *f = mem_zalloc(sizeof *f);

    f->proposers = proposers;
    return f;
}

static void free_bygone(struct bygone *g)
{
    buf_done(&g->key);
    mem_free(g);
}

void forgetting_free(struct forgetting *f)
{
    if (!f) return;
    for (u32 i = 0; i < f->count; i++) free_bygone(f->all[i]);
    buf_done(&f->found);
    mem_free(f);
}

static void end(struct bygone *g)
{
    struct forgetting *f = g->all;

    for (u32 i = 0; i < f->count; i++)
        if (f->all[i] == g) f->all[i--] = f->all[--f->count];
    free_bygone(g);
}

/* ---- one of them ---- */

static void on_chosen(void *context, bool is_so)
{
    (void)is_so; /* the next look finds what is left to do */
    end(context);
}

static void choose_again(struct bygone *g)
{
    proposers_choose_again(g->all->proposers, buf_str(&g->key), on_chosen, g);
}

/* It has accepted that the register is gone, or has forgotten it already: then nothing from before can come back there. */
static bool is_past(const struct bygone *g, const struct paxos_said *said)
{
    bool has_floor = !said->accepted.time && said->promised.actor == UINT64_MAX &&
                     said->promised.time >= g->ballot.time;
    return said->agrees && (has_floor || ballot_equal(said->accepted, g->ballot));
}

static void ask(struct bygone *g, enum paxos_kind kind);

static void on_answer(struct gateway_request *req, const struct gateway_reply *reply)
{
    struct bygone *g = CONTAINER_OF(req, struct bygone_at, req)->of;
    struct paxos_said said;

    g->under_way--;
    bool is_heard = !reply->failed && !reply->outcome.kind &&
                    !register_said_decode(reply->bytes, &said);
    g->have += g->is_asked && is_heard && is_past(g, &said);
    if (g->under_way) return;
    if (!g->is_asked || g->epoch != g->all->proposers->set.epoch)
        end(g);
    else if (g->have == g->count)
        ask(g, PAXOS_FORGET);
    else
        choose_again(g); /* by all, and the next look finds that all have it */
}

/* A member may have left since: then its gateway is gone. */
static void ask(struct bygone *g, enum paxos_kind kind)
{
    const struct paxos_ask what = {
        .kind = kind,
        .epoch = g->epoch,
        .ballot = g->ballot,
        .have = kind == PAXOS_READ ? g->ballot : (struct ballot){0},
        .next = {.time = kind == PAXOS_READ ? 0 : g->floor},
    };
    struct replica_set *c = &g->all->proposers->set;

    g->is_asked = kind == PAXOS_READ;
    g->under_way = 1; /* none ends it before all are asked */
    for (u32 i = 0; i < g->count; i++) {
        struct bygone_at *m = &g->members[i];
        struct gateway *to = replica_set_route(c, m->node);
        if (!to) continue;
        m->req = (struct gateway_request){.kind = g->is_asked ? GATEWAY_READ : GATEWAY_WRITE,
                                          .entry = register_entry(buf_str(&g->key), &what),
                                          .deadline = c->front->self->now + ASK_TIME,
                                          .done = on_answer};
        g->under_way++;
        gateway_submit(to, &m->req);
    }
    if (!--g->under_way) end(g);
}

static void begin(struct bygone *g)
{
    const struct replica_set *c = &g->all->proposers->set;
    node_id self = c->front->self->config.self;

    for (u32 i = 0; i < c->count; i++)
        if (replica_set_at(c, i)->is_member &&
            (g->is != REGISTER_BLANK || replica_set_at(c, i)->node == self))
            g->members[g->count++] = (struct bygone_at){.of = g,
                                                        .node = replica_set_at(c, i)->node};
    if (g->is == REGISTER_ENDED)
        choose_again(g);
    else
        ask(g, g->is == REGISTER_GONE ? PAXOS_READ : PAXOS_FORGET);
}

/* ---- looking for them ---- */

/* Each takes a part of them, and another one a minute later: whose turn it is may never have heard of the register. */
static bool is_ours(const struct replica_set *c, str key, u64 now_us)
{
    node_id self = c->front->self->config.self;
    u32 before = 0, members = replica_set_voters(c);

    for (u32 i = 0; i < c->count; i++)
        before += replica_set_at(c, i)->in_old && replica_set_at(c, i)->node < self;
    return members && (hash64(key.at, key.len) + now_us / REGISTER_LIFE_US) % members == before;
}

static bool all_are_there(const struct replica_set *c)
{
    for (u32 i = 0; i < c->count; i++)
        if (replica_set_at(c, i)->is_member && !replica_set_is_in_reach(c, replica_set_at(c, i)))
            return false;
    return c->count != 0;
}

static void take(struct forgetting *f, const struct register_found *found)
{
    const struct replica_set *c = &f->proposers->set;
    bool is_ours_now = found->is == REGISTER_BLANK ||
                       is_ours(c, found->key, proposers_time_us(f->proposers));

    if (!is_ours_now || (found->is == REGISTER_GONE && !all_are_there(c))) return;
    struct bygone *g = mem_zalloc(sizeof *g);
    *g = (struct bygone){.all = f,
                         .is = found->is,
                         .ballot = found->ballot,
                         .floor = found->floor,
                         .epoch = c->epoch};
    buf_append_str(&g->key, found->key);
    f->all[f->count++] = g;
}

static void append_found(void *out, const struct register_found *found)
{
    buf_append(out, found, sizeof *found);
    buf_append_str(out, found->key);
}

static err find_past(struct machine *m, u64 now_us, struct buf *out)
{
    struct register_look look = {
        .now_us = now_us, .rows = LOOK_ROWS, .fn = append_found, .context = out};

    return registers_machine_find_past(m, &look);
}

/* False: the scan has not ended. A register may have changed since, so its replicas check again. */
static bool take_found(struct forgetting *f)
{
    struct gateway *front = f->proposers->set.front;

    if (!reader_left(&f->rest)) {
        err e = part_scan(front->partition->part, find_past, proposers_time_us(f->proposers),
                          &f->found);
        if (e == ERR_WOULD_BLOCK) return false;
        if (e) self_fail(front->self, "expired registers cannot be read", e);
        f->rest = reader_of(buf_str(&f->found));
    }
    for (struct register_found found; f->count < AT_ONCE && reader_left(&f->rest);) {
        mem_copy(&found, reader_take(&f->rest, sizeof found), sizeof found);
        found.key = reader_str(&f->rest, found.key.len);
        take(f, &found);
    }
    return true;
}

static bool has_any(const struct forgetting *f)
{
    struct part *part = f->proposers->set.front->partition->part;
    struct register_stats stats;

    return part && registers_machine_stats(part_machine(part), &stats) && stats.passing &&
           !stats.lacks;
}

void forgetting_turn(struct forgetting *f, nanos now)
{
    struct bygone *found[AT_ONCE];

    if (now < f->at || f->count || !has_any(f)) return;
    bool was_busy = reader_left(&f->rest);
    f->at = now + PART_SCAN_POLL;
    if (!take_found(f)) return;
    u32 count = f->count;
    f->at = now + (count == AT_ONCE || was_busy ? LOOK_SOON : LOOK_EVERY);
    mem_copy(found, f->all, sizeof found);
    for (u32 i = 0; i < count; i++) begin(found[i]); /* one may end at once */
}

nanos forgetting_deadline(const struct forgetting *f)
{
    return !f->count && has_any(f) ? f->at : NANOS_NEVER;
}
