/* See proposers.h. Requests from their submission on, and what time does to them. */
#include "server/engine/registers/proposers_internal.h"

#include "server/engine/registers/forgetting.h"
#include "server/engine/registers/moving.h"
#include "model/kv/redis/growth.h"
#include "model/registers/backup.h"

#define NODE_SHIFT 44 /* an actor is a node, and 44 bits of chance */

static struct engine *proposers_new(struct gateway *front)
{
    struct proposers *p = mem_zalloc(sizeof *p);

    replica_set_init(&p->set, &proposers_engine, front, p->acceptors, NULL);
    p->forgetting = forgetting_new(p);
    p->moving = moving_new(p);
    p->runner = runner_new();
    p->state = mem_zalloc(sizeof *p->state);
    p->actor = (u64)proposers_self(p)->config.self << NODE_SHIFT |
               env_random(front->env) >> (64 - NODE_SHIFT);
    list_init(&p->busy);
    list_init(&p->idle);
    list_init(&p->told);
    list_init(&p->sent);
    list_init(&p->to_start);
    list_init(&p->reads_sent);
    p->next = NANOS_NEVER;
    return &p->set.engine;
}

/* ---- members ---- */

/* A sixteenth of the node's memory for all partitions of registers. */
static size_t idle_room(const struct proposers *p)
{
    const struct core *map = map_newest(p->set.front->map);
    u32 count = 0, of_registers = 0;
    const struct core_part *const *parts = map ? core_parts(map, &count) : NULL;

    for (u32 i = 0; i < count; i++) {
        const struct core_keyspace *k = core_keyspace(map, parts[i]->keyspace);
        of_registers += k && core_engine_traits(k)->agrees_per_key;
    }
    return proposers_self(p)->config.memory_bytes / 16 / (of_registers ? of_registers : 1);
}

static struct proposer_members members_of(const struct replica_set *c)
{
    struct proposer_members m = {.epoch = c->epoch};

    for (u32 i = 0; i < c->count; i++) {
        m.nodes[i] = replica_set_at(c, i)->node;
        m.old |= replica_set_at(c, i)->in_old ? BIT(i) : 0;
        m.new |= replica_set_at(c, i)->in_new ? BIT(i) : 0;
    }
    m.old |= c->mute_old ? BIT(c->count) : 0;
    m.new |= c->mute_new ? BIT(c->count) : 0;
    return m;
}

static bool are_equal(const struct proposer_members *a, const struct proposer_members *b)
{
    return a->epoch == b->epoch && a->old == b->old &&
           a->new == b->new &&memcmp(a->nodes, b->nodes, sizeof a->nodes) == 0;
}

/* While it is looked at, registers may come and go. */
static void each_busy(struct proposers *p, void (*fn)(struct keyed *k))
{
    struct list all;

    list_init(&all);
    list_splice(&all, &p->busy);
    for (struct list *l; (l = list_first(&all));) {
        list_remove(l);
        list_push(&p->busy, l);
        fn(CONTAINER_OF(l, struct keyed, link));
    }
}

static void begin_anew(struct keyed *k)
{
    struct proposers *p = k->all;

    proposer_set_members(&k->proposer, p->members.epoch, p->members.old, p->members.new);
    if (k->proposer.phase != PHASE_IDLE)
        keyed_go_on(k, proposer_again(&k->proposer, proposers_now(p)));
}

/* What was promised by others is void. */
static void look_at_members(struct proposers *p)
{
    (void)replica_set_look_at_map(&p->set);
    struct proposer_members now = members_of(&p->set);
    if (are_equal(&now, &p->members)) return;
    reads_send(p);
    p->members = now;
    p->idle_bytes_max = idle_room(p);
    LIST_EACH(l, &p->idle)
    proposer_set_members(&CONTAINER_OF(l, struct keyed, link)->proposer, p->members.epoch,
                         p->members.old, p->members.new);
    each_busy(p, begin_anew);
}

/* ---- requests ---- */

void asked_begin(struct asked *a)
{
    struct proposers *p = a->all;

    if (!a->key) {
        list_push(&p->told, &a->link);
        return;
    }
    keyed_wake(a->key);
    list_push(&a->key->queue, &a->link);
    p->next = u64_min(p->next, a->deadline);
    if (a->key->proposer.phase == PHASE_IDLE && list_is_empty(&a->key->start_link))
        list_push(&p->to_start, &a->key->start_link); /* with what else this turn brings */
}

/* WATCH: the EXEC that follows is refused. */
static void put_no_versions(const struct entry *e, struct buf *out)
{
    struct reader in = reader_of(e->body);
    struct entry_command words;

    err bad = entry_decode_command(&in, &words);
    assert(!bad); /* a door made it */
    for (u32 i = 0; i < words.argc; i++) {
        buf_append_u8(out, 0);
        buf_append_u64(out, 0);
    }
    entry_command_done(&words);
}

/* It needs no register, or is refused; by the next turn, never inside this call. */
static bool answers_itself(struct proposers *p, struct asked *a, const struct entry *e,
                           struct buf *name)
{
    const struct gateway_request *r = a->client;

    if (r->kind == GATEWAY_WAIT) {
        a->outcome = OUTCOME_COUNT;
        a->number = p->set.majority - 1;
    } else if (r->kind == GATEWAY_WRITE &&
               (e->op == ENTRY_SESSION_OPEN || e->op == ENTRY_SESSION_CLOSE)) {
        buf_append_text(&a->reply, "+OK\r\n");
    } else if (r->kind == GATEWAY_WRITE && replica_set_lacks_space(&p->set, p->set.majority) &&
               kv_entry_growth(e) != GROWTH_FREES) {
        a->outcome = OUTCOME_DISK_FULL;
    } else if (r->kind == GATEWAY_READ || r->kind == GATEWAY_WRITE) {
        return !register_of(e, name, &a->reply);
    } else if (r->kind == GATEWAY_VERSIONS) {
        put_no_versions(e, &a->reply);
    } else {
        struct entry none = {.op = ENTRY_EXEC};
        (void)register_of(&none, name, &a->reply);
    }
    return true;
}

void proposers_choose_again(struct proposers *p, str key, void (*chosen)(void *, bool),
                            void *context)
{
    struct asked *a = mem_zalloc(sizeof *a);

    *a = (struct asked){.all = p, .chosen = chosen, .context = context, .turn.changes = true};
    a->key = keyed_find(p, key);
    asked_begin(a);
}

static void proposers_submit(struct engine *engine, struct gateway_request *r)
{
    struct proposers *p = proposers_from(engine);
    struct asked *a = mem_alloc(sizeof *a);
    struct entry e = {0};

    look_at_members(p);
    if (r->entry) {
        err bad = entry_decode(rcbuf_str(r->entry), &e);
        assert(!bad); /* a door made it */
    }
    *a = (struct asked){.all = p, .client = r, .entry = r->entry};
    a->deadline = r->deadline ? r->deadline
                              : proposers_self(p)->now + proposers_self(p)->config.request_timeout;
    a->turn = (struct turn){.order = r->order, .looks = r->kind != GATEWAY_WRITE};
    a->turn.changes = !a->turn.looks;
    buf_clear(&p->name);
    if (!answers_itself(p, a, &e, &p->name)) a->key = keyed_find(p, buf_str(&p->name));
    if (p->name.cap > SCRATCH_BYTES_MAX) buf_done(&p->name);
    r->asked = a;
    r->state = REQUEST_SENT;
    parts_touch(p->set.front->parts, p->set.front->partition);
    if (turn_begin(&a->turn))
        asked_begin(a);
    else if (a->key)
        a->key->held++;
}

/* What is on its way goes on, and is nobody's. */
static void proposers_cancel(struct engine *e, struct gateway_request *r)
{
    struct asked *a = r->asked;

    (void)e;
    if (!a) return;
    bool is_held = a->turn.is_held;
    a->client = NULL;
    r->asked = NULL;
    r->state = 0;
    r->entry = NULL;
    asked_leave_order(a);
    if (is_held && a->key) a->key->held--;
    if (is_held) asked_free(a);
}

static void proposers_hasten(struct engine *e, struct gateway_request *r, nanos deadline)
{
    struct proposers *p = proposers_from(e);

    if (!r->asked) return;
    r->deadline = r->asked->deadline = u64_min(r->asked->deadline, deadline);
    p->next = u64_min(p->next, deadline);
}

/* ---- turns ---- */

static void tell(struct proposers *p)
{
    for (struct list *l; (l = list_first(&p->told));) {
        struct asked *a = CONTAINER_OF(l, struct asked, link);
        list_remove(l);
        asked_answer(a, &(struct gateway_reply){
                            .outcome = replica_set_outcome(&p->set, a->outcome, a->number),
                            .bytes = buf_str(&a->reply)});
        asked_free(a);
    }
}

/* Whoever waits longer than he may is answered. What has run once may be done yet, and keeps its place. */
static void expire(struct keyed *k, struct list *from, nanos now)
{
    bool has_run = from == &k->batch && k->proposer.ran_count;

    LIST_EACH_SAFE(l, from)
    {
        struct asked *a = CONTAINER_OF(l, struct asked, link);
        if (a->client && now < a->deadline) {
            k->all->next = u64_min(k->all->next, a->deadline);
        } else if (a->client) {
            bool may_be_done = has_run && a->client->kind == GATEWAY_WRITE;
            if (!has_run) list_remove(l);
            asked_refuse(a, may_be_done ? OUTCOME_UNKNOWN : OUTCOME_NO_QUORUM);
            if (has_run) continue;
            if (from == &k->batch) k->batch_count--;
            asked_free(a);
        }
    }
}

/* Whoever sends a write and hangs up has sent it: it has its time as others have. */
static bool is_wanted(struct keyed *k, nanos now)
{
    LIST_EACH(l, &k->batch)
    {
        const struct asked *a = CONTAINER_OF(l, struct asked, link);
        if (a->client || a->chosen || now < a->deadline) return true;
    }
    return false;
}

static void look_at_time(struct keyed *k)
{
    struct proposers *p = k->all;
    nanos now = proposers_self(p)->now;

    expire(k, &k->queue, now);
    expire(k, &k->batch, now);
    if (k->proposer.phase != PHASE_IDLE && !is_wanted(k, now)) {
        keyed_refuse_batch(k, OUTCOME_UNKNOWN); /* nobody hears it */
        proposer_give_up(&k->proposer);
    }
    keyed_go_on(k, k->proposer.phase == PHASE_IDLE
                       ? keyed_begin_batch(k)
                       : proposer_on_time(&k->proposer, proposers_now(p)));
}

static void start_batches(struct proposers *p)
{
    for (struct list *l; (l = list_first(&p->to_start));) {
        list_remove(l);
        look_at_time(CONTAINER_OF(l, struct keyed, start_link));
    }
}

static void proposers_on_peer_lost(struct engine *e, node_id peer)
{
    struct proposers *p = proposers_from(e);
    struct list all;

    list_init(&all);
    list_splice(&all, &p->busy);
    for (struct list *l; (l = list_first(&all));) {
        struct keyed *k = CONTAINER_OF(l, struct keyed, link);
        list_remove(l);
        list_push(&p->busy, l);
        for (u32 i = 0; i < ARRAY_LEN(p->members.nodes); i++)
            if (p->members.nodes[i] == peer) keyed_go_on(k, keyed_miss(k, i));
    }
    replica_set_on_peer_lost(e, peer);
}

static void proposers_turn(struct engine *e, nanos now)
{
    struct proposers *p = proposers_from(e);

    look_at_members(p);
    tell(p);
    forgetting_turn(p->forgetting, now);
    moving_turn(p->moving, now);
    if (now >= p->next) {
        p->next = NANOS_NEVER;
        each_busy(p, look_at_time);
    }
    start_batches(p);
    reads_send(p);
    replica_set_turn(&p->set, now);
}

static nanos proposers_deadline(const struct engine *e)
{
    const struct proposers *p = proposers_from(e);
    nanos upkeep = u64_min(forgetting_deadline(p->forgetting), moving_deadline(p->moving));

    if (!list_is_empty(&p->told) || !list_is_empty(&p->to_start) || p->reads) return 0;
    return u64_min(u64_min(p->next, upkeep), replica_set_deadline(&p->set));
}

static bool has_no_requests(const struct proposers *p)
{
    return list_is_empty(&p->told) && list_is_empty(&p->busy);
}

static bool proposers_is_idle(const struct engine *e)
{
    const struct proposers *p = proposers_from(e);

    return has_no_requests(p) && !p->reads && replica_set_is_idle(&p->set);
}

static void refuse_all(struct keyed *k)
{
    keyed_refuse_batch(k, OUTCOME_UNKNOWN);
    proposer_give_up(&k->proposer);
    while (!list_is_empty(&k->queue)) {
        struct asked *a = CONTAINER_OF(list_first(&k->queue), struct asked, link);
        list_remove(&a->link);
        asked_refuse(a, OUTCOME_NO_QUORUM);
        asked_free(a);
    }
    keyed_go_on(k, PROPOSER_RESTS);
}

static void proposers_fail_all(struct engine *e)
{
    struct proposers *p = proposers_from(e);

    while (!has_no_requests(p)) { /* who was held behind a request begins when that has failed */
        tell(p);
        each_busy(p, refuse_all);
    }
    reads_send(p);
    while (!replica_set_fail_requests(&p->set)) continue;
}

static void free_list(struct list *all)
{
    for (struct list *l; (l = list_first(all));) asked_free(CONTAINER_OF(l, struct asked, link));
}

static void proposers_free(struct engine *e)
{
    struct proposers *p = proposers_from(e);

    replica_set_done(&p->set);
    free_list(&p->told);
    list_splice(&p->idle, &p->busy);
    for (struct list *l; (l = list_first(&p->idle));) {
        struct keyed *k = CONTAINER_OF(l, struct keyed, link);
        free_list(&k->queue);
        free_list(&k->batch);
        keyed_forget(k);
    }
    for (struct list *l; (l = list_first(&p->sent));) {
        list_remove(l);
        mem_free(CONTAINER_OF(l, struct sent, link));
    }
    reads_free(p);
    buf_done(&p->name);
    buf_done(&p->reply);
    buf_done(&p->replies);
    hash_table_done(&p->table);
    forgetting_free(p->forgetting);
    moving_free(p->moving);
    runner_free(p->runner);
    mem_free(p->state);
    mem_free(p);
}

static struct machine *make_machine(void *self, struct store *store,
                                    const struct parts_place *place)
{
    (void)self;
    return registers_machine_new(
        store, &(struct register_options){.keyspace_first = place->keyspace_first});
}

static bool machine_status(const struct machine *m, struct engine_status *out)
{
    struct register_stats stats;

    if (!registers_machine_stats(m, &stats)) return false;
    *out = (struct engine_status){.lacks_data = stats.lacks};
    return true;
}

const struct engine_ops proposers_engine = {
    .machine = REPLICA_REGISTERS,
    .make_machine = make_machine,
    .backup = &registers_backup_format,
    .status = machine_status,
    .make = proposers_new,
    .free = proposers_free,
    .submit = proposers_submit,
    .cancel = proposers_cancel,
    .turn = proposers_turn,
    .deadline = proposers_deadline,
    .is_idle = proposers_is_idle,
    .fail_all = proposers_fail_all,
    .on_peer_lost = proposers_on_peer_lost,
    .route_to = replica_set_route_to,
    .nearest = replica_set_nearest_route,
    .has_caught_up = proposers_has_caught_up,
    .hasten = proposers_hasten,
    .may_back_up = proposers_may_back_up,
    .needs_rebuild = proposers_needs_rebuild,
};
