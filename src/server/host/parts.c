/* See parts.h. The table itself, the start of replicas, and a turn of all that have work. */
#include "replica/part/control.h"
#include "replica/part/status.h"
#include "server/host/parts_internal.h"

#include "base/search.h"
#include "runtime/env/run_queue.h"
#include "storage/segments/pool.h"

#define CONTROL_TIME (2 * NANOS_MS)

struct parts *parts_new(struct env *env, struct kvs *kvs, size_t memory_bytes_max,
                        const struct part_host *host, const struct parts_ways *ways)
{
    struct parts *ps = mem_zalloc(sizeof *ps);

    ps->env = env;
    ps->kvs = kvs;
    ps->host = *host;
    ps->ways = *ways;
    ps->host.scratch = &ps->scratch;
    ps->host.spare_preemption = &ps->spare_preemption;
    ps->budget.bytes_max = memory_bytes_max;
    ps->work.bytes_max = UINT64_MAX;
    tail_budget_init(&ps->tails, UINT64_MAX);
    schedule_init(&ps->schedule);
    ps->background = owner_hold(env, OWNER_BACKGROUND);
    list_init(&ps->worked);
    return ps;
}

static void partition_free(struct parts *ps, struct partition *h)
{
    for (struct list *l; (l = list_first(&h->watches));) {
        struct partition_watch *watch = CONTAINER_OF(l, struct partition_watch, link);
        list_remove(l);
        watch->on_turn(watch, NULL);
    }
    if (h->erase) store_install_abort(h->erase); /* the next start finds it */
    ps->ways.free(h->gateway);
    part_free(h->part); /* both accept NULL */
    store_free(h->store);
    fair_item_remove(&h->ready);
    owner_release(h->owner);
    mem_free(h);
}

void parts_cancel_turns(struct parts *ps)
{
    for (u32 i = 0; ps && i < ps->count; i++)
        if (!ps->items[i]->lodging.at && ps->items[i]->part) part_cancel_turn(ps->items[i]->part);
}

void parts_free(struct parts *ps)
{
    if (!ps) return;
    segment_pool_stop(ps->host.segment_pool);
    for (u32 i = 0; i < ps->count; i++) partition_free(ps, parts_at(ps, i));
    parts_drop_rows(ps);
    segment_pool_free(ps->host.segment_pool);
    annexes_free(ps);
    mem_free(ps->left);
    mem_free(ps->items);
    schedule_done(&ps->schedule);
    owner_release(ps->background);
    mem_free(ps->scratch);
    preemption_free(ps->spare_preemption);
    mem_free(ps);
}

/* ---- which there are ---- */

static u32 place_of(const struct parts *ps, u64 id)
{
    u32 low;

    LOWER_BOUND(low, ps->count, ps->items[low]->id < id);
    return low;
}

struct partition *parts_way(struct parts *ps, u64 id)
{
    if (ps->count && ps->items[0]->id == id) return ps->items[0]; /* the metadata service, mostly */
    u32 at = place_of(ps, id);
    return at < ps->count && ps->items[at]->id == id ? ps->items[at] : NULL;
}

struct partition *parts_find(struct parts *ps, u64 id)
{
    struct partition *h = parts_way(ps, id);

    parts_hold(ps, h);
    return h;
}

u32 parts_count(const struct parts *ps) { return ps->count; }

u64 parts_changes(const struct parts *ps) { return ps->changes; }

u64 parts_turns(const struct parts *ps) { return ps->turns; }

struct partition *parts_at(struct parts *ps, u32 i)
{
    assert(i < ps->count);
    parts_hold(ps, ps->items[i]);
    return ps->items[i];
}

static void insert(struct parts *ps, struct partition *h)
{
    u32 at = place_of(ps, h->id);

    assert(at == ps->count || ps->items[at]->id != h->id);
    ps->items = mem_insert(ps->items, at, &ps->count, &ps->cap, sizeof *ps->items);
    ps->items[at] = h;
    ps->changes++;
    schedule_add(&ps->schedule, &h->turn);
}

/* ---- replicas come and go ---- */

static struct partition *partition_new(struct parts *ps, u64 id)
{
    struct partition *h = mem_zalloc(sizeof *h);

    h->id = id;
    h->owner = owner_hold(ps->env, id == PART_DEFAULT ? OWNER_DEFAULT : OWNER_SYSTEM);
    list_init(&h->worked);
    list_init(&h->watches);
    insert(ps, h);
    return h;
}

struct partition *parts_add_remote(struct parts *ps, u64 id) { return partition_new(ps, id); }

struct store *parts_open_store(struct parts *ps, u64 id, const struct parts_place *place)
{
    struct store_options so = {.part = id,
                               .by_key = place->by_key,
                               .keyspace_first = place->keyspace_first,
                               .keyspace_count = place->keyspace_count,
                               .budget = &ps->budget};
    return store_new(ps->kvs, &so);
}

err parts_add(struct parts *ps, const struct part_options *options, const struct parts_place *place)
{
    struct store *store = parts_open_store(ps, options->id, place);
    struct machine *machine = place->machine(place->context, store, place);
    struct part *p;

    machine_ops_check(machine->ops);
    machine->work_budget = &ps->work;
    err e = part_new(ps->env, store, machine, options, &ps->host, &p);
    if (e) {
        store_free(store);
        return e;
    }
    struct partition *h = parts_find(ps, options->id);
    if (!h) h = partition_new(ps, options->id);
    assert(!h->part && !h->store);
    if (place->owner) owner_assign(ps->env, &h->owner, place->owner);
    h->store = store;
    h->part = p;
    h->keeps_out = place->keeps_out;
    h->erased = false;
    return OK;
}

err parts_start(struct parts *ps, const struct part_options *options,
                const struct parts_place *place)
{
    err e = parts_add(ps, options, place);
    if (e) return e;
    struct partition *h = parts_find(ps, options->id);
    e = part_boot(h->part, ps->wal);
    parts_touch(ps, h);
    return e;
}

void parts_erase_rest(struct parts *ps, u64 id, const struct parts_place *place)
{
    struct partition *h = parts_find(ps, id);

    if (!h) h = partition_new(ps, id);
    h->store = parts_open_store(ps, id, place);
    retire_erase(ps, h);
}

void parts_forget(struct parts *ps, struct partition *h)
{
    u32 at = place_of(ps, h->id);

    assert(!h->part && !h->store);
    mem_remove(ps->items, at, &ps->count, sizeof *ps->items);
    ps->changes++;
    ps->ways.fail_all(h->gateway); /* whoever asks anew upon that must not find it any more */
    if (h->gateway && ps->ways.gateway_leaves) ps->ways.gateway_leaves(ps->host.context, h->gateway);
    schedule_remove(&ps->schedule, &h->turn);
    list_remove(&h->worked);
    partition_free(ps, h);
}

/* A replica that its group has not added yet, or has removed, hears no leader: the map may know one. */
node_id partition_leader(const struct partition *h)
{
    if (UNLIKELY(h->lodging.at != NULL)) return h->lodging.state.leader;
    node_id leader = h->part ? part_leader(h->part) : 0;
    bool is_stranger = !h->part || h->gone_at || raft_config(part_raft(h->part))->count == 0;

    return leader || !is_stranger ? leader : h->leader_hint;
}

u64 partition_term(const struct partition *h)
{
    if (UNLIKELY(h->lodging.at != NULL)) return h->lodging.state.term;
    return h->part ? raft_term(part_raft(h->part)) : 0;
}

bool partition_lacks_memory(const struct partition *h)
{
    if (UNLIKELY(h->lodging.at != NULL)) return h->lodging.state.lacks_memory;
    return h->part && part_lacks_memory(h->part);
}

const char *partition_busy(const struct partition *h)
{
    if (UNLIKELY(h->lodging.at != NULL)) return h->lodging.state.busy;
    return h->part ? part_is_busy(h->part) : NULL;
}

void parts_on_replay(void *parts, const struct wal_replayed *r)
{
    struct parts *ps = parts;
    struct partition *h = parts_find(ps, r->frame.part);

    if (!h || !h->part) return;
    /* Of entries that are checkpointed a replica keeps an eighth of its share. */
    part_set_tail_share(h->part, 8 * u64_min(ps->tails.bytes_max / ps->count, UINT64_MAX / 8));
    part_on_replay(h->part, r);
}

/* Nobody knows whose frames the damaged bytes held. */
void parts_on_damage(void *parts, const struct wal_damage *d)
{
    struct parts *ps = parts;
    for (u32 i = 0; i < ps->count; i++)
        if (ps->items[i]->part) part_on_damage(ps->items[i]->part, d);
}

static bool is_hosted(void *context, u64 part)
{
    const struct partition *h = parts_find(context, part);
    return h && h->part;
}

/* Rows came out of a log, and there is none: the directory is from before there were witnesses, and
 * lacks the disk of its log. */
static bool lacks_its_log(const struct parts *ps, const struct wal *wal)
{
    for (u32 i = 0; i < ps->count && wal_is_new(wal); i++)
        if (ps->items[i]->part && part_marker(ps->items[i]->part))
            return !MUTANT(missing_log_is_begun_anew);
    return false;
}

err parts_boot(struct parts *ps, struct wal *wal)
{
    err e = OK;

    ps->wal = wal;
    if (!wal_is_doubtful(wal) && lacks_its_log(ps, wal)) {
        parts_on_damage(ps, &(struct wal_damage){0});
        e = wal_distrust(wal, 0);
        if (e == ERR_UNSUPPORTED) e = OK; /* no space for a witness; hard states say it soon */
    }
    for (u32 i = 0; i < ps->count && !e; i++)
        if (ps->items[i]->part) e = part_boot(ps->items[i]->part, wal);
    wal_accept_damage(wal); /* behind what it means to each of them */
    wal_forget_others(wal, is_hosted, ps);
    ps->schedule.durable = wal_durable(wal);
    parts_touch_all(ps);
    return e;
}

/* ---- the turn ---- */

u64 parts_time_us(const struct parts *ps)
{
    bool exact;
    return ps->host.time_us ? ps->host.time_us(ps->host.context, 0, &exact) : env_wall_us(ps->env);
}

void parts_touch(struct parts *ps, struct partition *h)
{
    schedule_touch(&ps->schedule, &h->turn);
    if (UNLIKELY(h->lodging.at != NULL)) annexes_touch(h);
}

void parts_touch_all(struct parts *ps)
{
    for (u32 i = 0; i < ps->count; i++) parts_touch(ps, parts_at(ps, i));
}

void parts_note_worked(struct parts *ps, struct partition *h)
{
    if (list_is_empty(&h->worked)) list_push(&ps->worked, &h->worked);
}

struct list *parts_worked(struct parts *ps) { return &ps->worked; }

/* more: it asks for another turn at once. */
static err take_turn(struct parts *ps, struct partition *h, nanos now, bool *more)
{
    nanos at = NANOS_NEVER;

    ps->turns++;
    if (h->gateway) {
        ps->ways.turn(h->gateway, now);
        at = ps->ways.deadline(h->gateway);
    }
    if (UNLIKELY(h->lodging.at != NULL)) { /* the rest is done there */
        if (h->retiring) h->lodging.is_called = ps->annexes.any_called = true;
        schedule_wake_at(&ps->schedule, &h->turn, at);
        return OK;
    }
    if (h->retiring || h->was_merged) retire_turn(ps, h);
    if (!h->part) {
        if (h->waits_to_erase) at = u64_min(at, retire_try_again(ps, h, now));
        schedule_wake_at(&ps->schedule, &h->turn, at);
        return OK;
    }
    part_set_tail_share(h->part, ps->tails.share);
    part_set_owner(h->part, h->owner);
    err e = part_turn(h->part, more);
    if (e) return e;
    tail_budget_count(&ps->tails, &h->tail_demand, part_tail_demand(h->part));
    parts_note_worked(ps, h);
    if (h->gateway) at = ps->ways.deadline(h->gateway); /* answers have changed it */
    if (part_waits_for_log(h->part)) schedule_wait_for_log(&ps->schedule, &h->turn);
    if (h->retiring || h->was_merged) at = u64_min(at, now + 20 * NANOS_MS);
    schedule_wake_at(&ps->schedule, &h->turn, u64_min(part_deadline(h->part), at));
    return OK;
}

void parts_checkpoint(struct parts *ps)
{
    for (u32 i = 0; i < ps->count; i++) {
        struct partition *h = parts_at(ps, i);
        if (!h->part || part_applied(h->part) <= part_marker(h->part)) continue;
        h->checkpoint_to = part_applied(h->part);
        part_checkpoint(h->part);
        parts_touch(ps, h);
    }
}

bool parts_checkpoint_is_under_way(struct parts *ps)
{
    for (u32 i = 0; i < ps->count; i++) {
        const struct partition *h = parts_at(ps, i);
        if (h->part && part_marker(h->part) < h->checkpoint_to) return true;
    }
    return false;
}

static void tell_watches(struct partition *h)
{
    LIST_EACH_SAFE(l, &h->watches)
    {
        struct partition_watch *watch = CONTAINER_OF(l, struct partition_watch, link);
        watch->on_turn(watch, h);
    }
}

static bool runs_here(const struct partition *h) { return h->part && !h->lodging.at; }

static void control(struct parts *ps, struct partition *h)
{
    if (!runs_here(h) || h->retiring || MUTANT(control_waits_for_owner)) return;
    schedule_wake_at(&ps->schedule, &h->turn, part_control(h->part));
    if (part_waits_for_log(h->part)) schedule_wait_for_log(&ps->schedule, &h->turn);
}

/* With thousands of elections at once, the rest waits for the next iteration. */
void parts_control(struct parts *ps, nanos now)
{
    struct list batch;
    nanos until = 0;
    u32 count = 0;

    schedule_gather(&ps->schedule, now, wal_durable(ps->wal));
    if (list_is_empty(&ps->schedule.ready)) return;
    list_init(&batch);
    list_splice(&batch, &ps->schedule.ready);
    for (struct list *l; (l = list_first(&batch));) {
        struct partition *h = CONTAINER_OF(l, struct partition, turn.ready);
        list_remove(l);
        bool is_next = !run_queue_has(ps->env, RUN_REPLICAS) && !owners_contend(ps->env, now);
        if (is_next)
            ps->uncontrolled = h;
        else
            control(ps, h);
        run_queue_push(h->owner, RUN_REPLICAS, &h->ready);
        if (++count % 16) continue;
        if (!until) until = env_mono(ps->env) + CONTROL_TIME;
        if (env_mono(ps->env) > until) break;
    }
    list_splice(&batch, &ps->schedule.ready);
    list_splice(&ps->schedule.ready, &batch);
}

static struct owner *owner_of_rest(const struct parts *ps, const struct partition *h)
{
    return runs_here(h) && part_has_only_background(h->part) ? ps->background : h->owner;
}

/* A partition takes one turn in an iteration. */
static err run_partitions(struct parts *ps, nanos now)
{
    struct run_round round = {.env = ps->env, .stage = RUN_REPLICAS};
    struct partition *unfinished = NULL, **last = &unfinished;

    for (struct fair_item *item; (item = run_queue_next(&round));) {
        struct partition *h = CONTAINER_OF(item, struct partition, ready);
        bool again = false;
        list_remove(&h->turn.ready);
        err e = take_turn(ps, h, now, &again);
        if (e) {
            env_log(ps->env, LOG_ERROR, "partition %llu cannot continue",
                    (unsigned long long)h->id);
            run_queue_end(&round);
            return e;
        }
        tell_watches(h);
        if (!again) continue;
        run_queue_defer(&round, owner_of_rest(ps, h));
        *last = h;
        last = &h->next_unfinished;
    }
    /* The first partition of a lone owner normally runs at once, which includes its control. */
    if (ps->uncontrolled && ps->uncontrolled->ready.lane) control(ps, ps->uncontrolled);
    *last = NULL;
    for (struct partition *h = unfinished; h; h = h->next_unfinished)
        run_queue_push(owner_of_rest(ps, h), RUN_REPLICAS, &h->ready);
    return OK;
}

err parts_turn(struct parts *ps, nanos now, bool *more)
{
    if (ps->annexes.failed) return ps->annexes.failed;
    ps->uncontrolled = NULL;
    parts_control(ps, now);
    err e = run_partitions(ps, now);
    if (e) return e;
    parts_memory_turn(ps, now);
    retire_drop_rows(ps, now);
    if (ps->host.segment_pool) segment_pool_turn(ps->host.segment_pool, now);
    *more |= !list_is_empty(&ps->schedule.ready) || run_queue_has(ps->env, RUN_REPLICAS);
    return OK;
}

nanos parts_deadline(const struct parts *ps)
{
    /* A frontend may submit a request in its flush, which follows parts_turn. */
    if (!list_is_empty(&ps->schedule.ready) || run_queue_has(ps->env, RUN_REPLICAS)) return 0;
    nanos at = u64_min(schedule_deadline(&ps->schedule), annexes_deadline(ps));

    if (ps->host.segment_pool) at = u64_min(at, segment_pool_deadline(ps->host.segment_pool));
    return u64_min(at, tail_budget_deadline(&ps->tails));
}

err parts_on_job(struct parts *ps, struct env_job *job)
{
    if (ps->host.segment_pool && job->owner == ps->host.segment_pool) {
        segment_pool_on_job(ps->host.segment_pool, job);
        return OK;
    }
    for (u32 i = job->is_read ? place_of(ps, job->stream) : 0; i < ps->count; i++) {
        struct partition *h = ps->items[i];
        if (job->owner == h) {
            return retire_on_erased(ps, h);
        }
        if (!h->part || job->owner != partition_replica(h)) continue;
        if (annexes_take_job(h, job)) return OK;
        parts_touch(ps, h);
        return part_on_job(h->part, job);
    }
    panic("a job without an owner: stream %llu", (unsigned long long)job->stream);
}

struct snapshot_slots *parts_snapshot_slots(struct parts *ps) { return &ps->snapshots; }
