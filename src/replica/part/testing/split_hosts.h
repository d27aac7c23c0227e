/* For the tests of splits and merges: four nodes with partitions that split, merge and move, while nodes crash, frames are lost
 * and stragglers are refilled. Each node has a log on a fake disk and an engine in memory; what runs next is drawn. */
#pragma once

#include "base/testing/test.h"
#include "replica/part/part_internal.h"
#include "replica/part/testing/text_machine.h"
#include "storage/wal/testing/wal_test_faults.h"

enum {
    NODES = 4,
    FOUNDERS = 3,
    HOSTED_MAX = 24,
    JOBS_MAX = 64,
    CLIENTS = 6,
    KEYS = 40,
    MAP_MAX = 12
};
enum { CONTROLLER = 99 };

struct replica {
    u64 id;
    struct part *part;
    struct store *store;
    bool gone;
    nanos unknown_since;
};

struct sim;
struct host {
    struct sim *sim;
    node_id id;
    struct fake_env *f;
    struct env env; /* over f: its own jobs and walls */
    struct wal *wal;
    struct kvs_image *image;
    struct kvs *kvs;
    bool up;
    u32 boot;
    struct replica parts[HOSTED_MAX];
    u32 count;
    struct env_job *jobs[JOBS_MAX];
    u32 job_count;
    u64 down_until;
    struct {
        u64 id;
        replica_id number;
    } catalog[HOSTED_MAX]; /* which there are: survives crashes */
    u32 catalog_count;
};

struct letter {
    node_id from, to;
    struct frame f;
    struct buf body;
    struct letter *next;
};

struct place {
    u64 id;
    u16 first, last;
    struct raft_config members;
};

struct client {
    u32 id;
    u64 token, acked_tokens, seq[512]; /* seq by partition */
    char key[16];
    bool busy, maybe_done; /* a request of unknown outcome keeps its number and session */
    u64 part, session_part, number;
    nanos sent_at, first_at;
    bool waiting;
    struct {
        u64 token;
        char key[16];
        bool acked;
    } written[2000];
    u32 written_count;
    u64 reads, read_token; /* the latest read must show this token, whoever answers it */
    char read_key[16];
};

enum plan_step { IDLE, SPLITTING, FREEZING, MERGING, CANCELLING, UNFREEZING, ADDING, SWAPPING };

struct sim {
    struct prng prng;
    struct host hosts[NODES];
    struct letter *first, **last;
    u64 clock;
    void (*on_answer)(struct sim *s, const struct part_answer *a);
    struct frame sending;
    node_id sending_from, sending_to;
    struct buf body;
    struct place map[MAP_MAX];
    u32 map_count;
    u64 next_part;
    struct client clients[CLIENTS];
    struct {
        enum plan_step step;
        struct part_split split;
        struct part_merge merge;
        u64 left, right, number;
        node_id in, out;
        nanos sent_at, since;
        bool waiting;
    } plan;
    u64 steps, crash_at; /* durable steps: writes and jobs */
    bool cut_at_merge;   /* power fails when the first node has a merge in its store */
    bool calm, no_plan;
    u32 founded; /* so many partitions there are from the beginning, with logs that begin at 1 */
    bool memory; /* entries count in memory */
    bool
        power_cut; /* all nodes crashed at once: an operator has to say that the groups may go on */
    u32 lost, splits, merges, cancels, erased, wrong_places, crashes, moves;
    bool verbose;
};

/* ---- the world ---- */

static inline struct host *host_of(struct env *env) { return CONTAINER_OF(env, struct host, env); }
static inline nanos host_mono(struct env *env) { return host_of(env)->sim->clock; }
static inline u64 host_wall(struct env *env)
{
    return 1800000000000000ull + host_of(env)->sim->clock / 1000;
}
static inline u64 host_random(struct env *env) { return prng_next(&host_of(env)->sim->prng); }
static inline void host_job(struct env *env, struct env_job *job)
{
    struct host *h = host_of(env);
    assert(h->job_count < JOBS_MAX);
    h->jobs[h->job_count++] = job;
}
static const struct env_ops host_ops = {
    .mono = host_mono, .wall_us = host_wall, .random = host_random, .job_submit = host_job};

static inline void host_log(void *context, enum log_level level, const char *line)
{
    struct host *h = context;
    (void)level;
    if (h->sim->verbose)
        fprintf(stderr, "%llu node %u: %s\n", (unsigned long long)(h->sim->clock / NANOS_MS), h->id,
                line);
}

static inline struct buf *host_begin(void *context, node_id to, const struct frame *f)
{
    struct host *h = context;
    h->sim->sending = *f;
    h->sim->sending_from = h->id;
    h->sim->sending_to = to;
    buf_clear(&h->sim->body);
    return &h->sim->body;
}

static inline void host_end(void *context)
{
    struct sim *s = ((struct host *)context)->sim;
    struct letter *l = mem_zalloc(sizeof *l);
    l->from = s->sending_from;
    l->to = s->sending_to;
    l->f = s->sending;
    buf_append_str(&l->body, buf_str(&s->body));
    *s->last = l;
    s->last = &l->next;
}

static inline struct replica *replica_of(struct host *h, u64 id)
{
    for (u32 i = 0; i < h->count; i++)
        if (h->parts[i].id == id && !h->parts[i].gone) return &h->parts[i];
    return NULL;
}

static inline struct part *host_replica(void *context, u64 id)
{
    struct replica *r = replica_of(context, id);
    return r ? r->part : NULL;
}

static inline void host_answer(void *context, const struct part_answer *a)
{
    struct sim *s = ((struct host *)context)->sim;
    s->on_answer(s, a);
}

static inline bool is_listed(const struct host *h, u64 id)
{
    for (u32 i = 0; i < h->catalog_count; i++)
        if (h->catalog[i].id == id) return true;
    return false;
}

/* The catalog hears of it when the replica is freed: a crash before finds it there. */
static inline void host_gone(void *context, u64 id)
{
    struct replica *r = replica_of(context, id);
    if (r) r->gone = true;
}

static inline void strike_off(struct host *h, u64 id)
{
    for (u32 i = 0; i < h->catalog_count; i++)
        if (h->catalog[i].id == id) h->catalog[i] = h->catalog[--h->catalog_count];
}

static inline void add_replica(struct host *h, u64 id, replica_id number, struct part *parent,
                               bool founding);
static inline void host_born(void *context, struct part *parent, u64 child)
{
    /* The child may vote from now on, so a restart must find it in the store. */
    CHECK(part_marker(parent) >= parent->split.at);
    add_replica(context, child, parent->options.replica, parent, false);
}

static inline void slots_of_founded(const struct sim *s, u64 id, u16 *first, u16 *last)
{
    *first = (u16)((id - 1) * SLOTS / s->founded);
    *last = (u16)(id * SLOTS / s->founded - 1);
}

static inline void add_replica(struct host *h, u64 id, replica_id number, struct part *parent,
                               bool founding)
{
    struct store_options so = {.part = id,
                               .memory_bytes_max = 64 * KIB,
                               .keyspace_first = (u32)id * TEXTS_BLOCK,
                               .keyspace_count = TEXTS_BLOCK};
    struct part_options po = {.id = id,
                              .self = h->id,
                              .replica = number,
                              .incarnation = {(u8)h->id},
                              .boot = h->boot,
                              .fresh = !is_listed(h, id),
                              .raft = {.seed = prng_next(&h->sim->prng),
                                       .election_timeout_min = 300 * NANOS_MS,
                                       .election_timeout_max = 600 * NANOS_MS,
                                       .heartbeat_every = 60 * NANOS_MS,
                                       .lease = 300 * NANOS_MS,
                                       .drift_ppm = 10000,
                                       .inflight_messages_max = 16,
                                       .inflight_bytes_max = MIB,
                                       .append_bytes_max = 16 * KIB,
                                       .tail_bytes_max = MIB,
                                       .uncommitted_bytes_max = MIB / 2},
                              .log_bytes_keep = 2 * KIB,
                              .snapshot_chunk_bytes = 4 * KIB,
                              .checkpoint_dirty_bytes = 16 * KIB,
                              .checkpoint_every = 300 * NANOS_MS,
                              .dirty_bytes_max = MIB,
                              .wal_bytes_max = MIB,
                              .queue_bytes_max = MIB};
    struct part_host ph = {.context = h,
                           .answer = host_answer,
                           .peer_begin = host_begin,
                           .peer_end = host_end,
                           .log = host_log,
                           .replica = host_replica,
                           .born = host_born,
                           .gone = host_gone};
    struct raft_config founders = {0};
    for (node_id n = 1; founding && n <= FOUNDERS; n++) raft_config_found(&founders, n);
    po.members = &founders;
    if (founding) slots_of_founded(h->sim, id, &po.slot_first, &po.slot_last);
    assert(h->count < HOSTED_MAX);
    if (!is_listed(h, id)) {
        h->catalog[h->catalog_count].id = id;
        h->catalog[h->catalog_count++].number = number;
    }
    if (h->sim->verbose)
        fprintf(stderr, "%llu node %u: replica %llu parent %llu founding %d\n",
                (unsigned long long)(h->sim->clock / NANOS_MS), h->id, (unsigned long long)id,
                (unsigned long long)(parent ? parent->options.id : 0), founding);
    struct replica *r = &h->parts[h->count++];
    *r = (struct replica){.id = id, .unknown_since = h->sim->clock};
    r->store = store_new(h->kvs, &so);
    if (parent && prng_below(&h->sim->prng, 2)) store_hand_over(part_store(parent), r->store);
    CHECK_OK(part_new(&h->env, r->store, texts_new(&texts_ops, r->store, h->sim->founded), &po, &ph,
                      &r->part));
    if (h->wal) CHECK_OK(part_boot(r->part, h->wal));
    if (h->wal && h->sim->memory) part_set_memory(r->part, true);
}

static inline void on_replay(void *context, const struct wal_replayed *w)
{
    struct replica *r = replica_of(context, w->frame.part);
    if (r) part_on_replay(r->part, w);
}

static inline void on_damage(void *context, const struct wal_damage *d)
{
    (void)context, (void)d;
    CHECK(false); /* no log is damaged here */
}

/* A start makes the replicas of the catalog. A child that was durable and not yet listed waits for the map to say that it is to be
 * here, and is found then. */
static inline void add_listed(struct host *h)
{
    for (u32 k = 0; k < h->catalog_count; k++)
        add_replica(h, h->catalog[k].id, h->catalog[k].number, NULL,
                    h->catalog[k].id <= h->sim->founded && h->catalog[k].number == h->id);
    for (u64 id = 1; id <= h->sim->founded && h->boot == 1 && h->id <= FOUNDERS; id++)
        add_replica(h, id, h->id, NULL, true);
}

static inline void host_up(struct host *h)
{
    struct wal_config c = {.dir = "wal/r0",
                           .boot_epoch = ++h->boot,
                           .segment_bytes = (h->sim->founded == 2 ? 400 : 64) *
                                            4096, /* large: logs begin at 1 for long */
                           .units_in_flight_max = 2,
                           .unit_bytes_max = 8 * 4096,
                           .frame_bytes_max = 16 * 4096,
                           .backlog_bytes_max = 64 * 4096,
                           .salt = prng_next(&h->sim->prng)};
    h->kvs = kvs_memory_open(h->image);
    h->f->clock = h->sim->clock;
    add_listed(h);
    struct wal *w;
    CHECK_OK(wal_open(&h->f->env, &c, on_replay, on_damage, h, &w));
    for (u32 i = 0; i < h->count; i++) CHECK_OK(part_boot(h->parts[i].part, w));
    h->wal = w;
    h->up = true;
    for (u32 i = 0; i < h->count && h->sim->memory; i++) part_set_memory(h->parts[i].part, true);
}

static inline void drop_letters(struct sim *s, node_id node)
{
    for (struct letter **at = &s->first; *at;) {
        struct letter *l = *at;
        if (l->from != node && l->to != node) {
            at = &l->next;
            continue;
        }
        *at = l->next;
        buf_done(&l->body);
        mem_free(l);
    }
    s->last = &s->first;
    while (*s->last) s->last = &(*s->last)->next;
}

static inline void lose_connections(struct sim *s, struct host *h)
{
    for (u32 n = 0; n < NODES; n++) {
        struct host *o = &s->hosts[n];
        if (o == h || !o->up) continue;
        for (u32 i = 0; i < o->count; i++)
            if (!o->parts[i].gone) part_on_peer_lost(o->parts[i].part, h->id, true);
    }
}

static inline void host_down(struct host *h)
{
    if (!h->up) return;
    h->up = false;
    h->sim->crashes++;
    for (u32 i = 0; i < h->count; i++) {
        part_free(h->parts[i].part);
        store_free(h->parts[i].store);
    }
    h->count = 0;
    h->job_count = 0;
    kvs_image_crash(h->image);
    fake_crash(h->f, (enum fake_crash_mode)prng_below(&h->sim->prng, FAKE_CRASH_MODES));
    wal_free(h->wal);
    h->wal = NULL;
    fake_close_all(h->f);
    drop_letters(h->sim, h->id);
    lose_connections(h->sim, h);
}

static inline void cut_power(struct sim *s)
{
    for (u32 n = 0; n < NODES; n++) host_down(&s->hosts[n]);
    s->power_cut = true;
}

static inline void all_down_at_step(struct sim *s)
{
    if (s->crash_at && s->steps == s->crash_at) cut_power(s);
}

/* Is every node up, and no replica in doubt of its entries? */
static inline bool all_are_whole(const struct sim *s)
{
    for (u32 n = 0; n < NODES; n++) {
        const struct host *h = &s->hosts[n];
        if (!h->up) return false;
        for (u32 i = 0; i < h->count; i++)
            if (!h->parts[i].gone && part_is_damaged(h->parts[i].part)) return false;
    }
    return true;
}

static inline void operate(struct sim *s)
{
    struct host *h = &s->hosts[prng_below(&s->prng, NODES)];

    if (!h->up || !h->count) return;
    struct part *p = h->parts[prng_below(&s->prng, h->count)].part;
    if (!part_durability(p).recovering) return;
    err e = part_recover(p);
    CHECK(e == OK || e == ERR_STALE || e == ERR_INVALID);
}

/* ---- the turn of a node ---- */

static inline void free_gone(struct host *h)
{
    for (u32 i = 0; i < h->count;) {
        struct replica *r = &h->parts[i];
        bool busy = !r->gone || !part_may_be_freed(r->part);
        for (u32 j = 0; j < h->job_count; j++) busy |= h->jobs[j]->owner == r->part;
        if (busy) {
            i++;
            continue;
        }
        strike_off(h, r->id);
        wal_forget(h->wal, r->id);
        part_free(r->part);
        store_free(r->store);
        *r = h->parts[--h->count];
    }
}

static inline void host_turn(struct host *h)
{
    bool more = false;
    if (!h->up) return;
    for (u32 i = 0; i < h->count; i++) CHECK_OK(part_turn(h->parts[i].part, &more));
    wal_flush(h->wal, h->sim->clock);
    free_gone(h);
}

static inline void run_job(struct host *h)
{
    if (h->f->job && prng_below(&h->sim->prng, 2)) {
        struct env_job *job = h->f->job;
        h->f->job = NULL;
        job->run(job);
        CHECK_OK(wal_on_job_done(h->wal, job, h->sim->clock));
        return;
    }
    if (!h->job_count) return;
    struct env_job *job = h->jobs[0];
    h->job_count--;
    memmove(h->jobs, h->jobs + 1, h->job_count * sizeof h->jobs[0]);
    h->sim->steps++;
    all_down_at_step(h->sim); /* before it ran */
    if (!h->up) return;
    job->run(job);
    h->sim->steps++;
    all_down_at_step(h->sim); /* it ran, and nobody was told */
    if (h->up && h->sim->cut_at_merge && ((struct part *)job->owner)->merge.right)
        cut_power(h->sim);
    if (h->up) CHECK_OK(part_on_job(job->owner, job));
}

static inline void complete_write(struct host *h)
{
    if (!h->f->op_count) return;
    h->sim->steps++;
    all_down_at_step(h->sim);
    if (!h->up) return;
    struct disk_op *op = fake_complete(h->f, 0);
    CHECK_OK(wal_on_disk_done(h->wal, op, h->sim->clock));
}

static inline void deliver(struct sim *s, bool drop)
{
    struct letter *l = s->first;
    if (!l) return;
    s->first = l->next;
    if (!s->first) s->last = &s->first;
    struct host *h = &s->hosts[l->to - 1];
    struct replica *r = h->up ? replica_of(h, l->f.part) : NULL;
    if (r && !drop) CHECK_OK(part_on_frame(r->part, l->from, &l->f, buf_str(&l->body)));
    buf_done(&l->body);
    mem_free(l);
}

/* ---- the map ---- */

static inline struct place *place_of_slot(struct sim *s, u16 slot)
{
    for (u32 i = 0; i < s->map_count; i++)
        if (s->map[i].first <= slot && slot <= s->map[i].last) return &s->map[i];
    CHECK(false);
    return NULL;
}

static inline struct place *place_by_id(struct sim *s, u64 id)
{
    for (u32 i = 0; i < s->map_count; i++)
        if (s->map[i].id == id) return &s->map[i];
    return NULL;
}

static inline const struct raft_member *member_on(struct sim *s, u64 id, node_id node)
{
    struct place *p = place_by_id(s, id);
    for (u32 i = 0; p && i < p->members.count; i++)
        if (p->members.members[i].node == node) return &p->members.members[i];
    return NULL;
}

/* The map does not know it. Either nothing is left of it: it was merged, and the node died before it was told. Or the left here was
 * refilled past the merge. */
static inline void drop_unknown(struct sim *s, struct host *h, struct replica *r)
{
    bool waits = false;

    const struct place *here = place_by_id(s, r->id);
    replica_id number = r->part->options.replica;
    bool removed = part_is_removed(r->part) || (here && number < here->members.next &&
                                                !raft_config_find(&here->members, number));
    if (r->gone ||
        (!removed && (here || (s->plan.step == SPLITTING && s->plan.split.child == r->id)))) {
        r->unknown_since = s->clock;
        return;
    }
    if (removed && merge_is_frozen(r->part) == false) r->unknown_since = 0;
    if (part_is_empty(r->part) && (removed || !here)) {
        host_gone(h, r->id);
        return;
    }
    for (u32 i = 0; i < h->count; i++) waits |= part_waits_for_right(h->parts[i].part);
    if (waits) r->unknown_since = s->clock;
    if (s->clock < r->unknown_since + 3 * NANOS_SEC || !part_may_be_freed(r->part)) return;
    for (u32 i = 0; i < h->job_count; i++)
        if (h->jobs[i]->owner == r->part) return;
    s->erased++;
    strike_off(h, r->id);
    wal_forget(h->wal, r->id);
    part_free(r->part);
    struct store_install *in;
    CHECK_OK(store_install_new(r->store, &in));
    store_install_prepare(in);
    in->job.run(&in->job);
    CHECK_OK(store_install_done(in));
    store_free(r->store);
    *r = h->parts[--h->count];
}

/* A node that was refilled past a split has no replica of the child: it joins, unless the parent is to make it. */
static inline void follow_map(struct sim *s, struct host *h)
{
    if (!h->up) return;
    for (u32 i = 0; i < s->map_count; i++) {
        struct span span = {.slot_first = s->map[i].first, .slot_last = s->map[i].last};
        const struct raft_member *m = member_on(s, s->map[i].id, h->id);
        bool covered = false;
        if (!m || replica_of(h, s->map[i].id) || is_listed(h, s->map[i].id)) continue;
        for (u32 k = 0; k < h->count; k++) covered |= part_covers(h->parts[k].part, &span);
        if (!covered) add_replica(h, s->map[i].id, m->id, NULL, false);
    }
    for (u32 i = 0; i < h->count; i++) drop_unknown(s, h, &h->parts[i]);
}
