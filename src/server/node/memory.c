/* See memory.h. */
#include "server/node/memory.h"

#include "base/mutant.h"
#include "model/kv/redis/machine.h"
#include "model/kv/redis/search.h"
#include "replica/part/space.h"
#include "replica/part/status.h"
#include "runtime/env/owners.h"
#include "server/node/node_state.h"
#include "storage/segments/segments.h"
#include "storage/store/derived.h"

#define CENSUS_EVERY         (100 * NANOS_MS)
#define CENSUS_PER_PARTITION (NANOS_MS / 5) /* of further pause, which bounds the cost */
#define CENSUS_HELD_EVERY    NANOS_SEC      /* if the census has to stop other event loops */
#define PARTITIONS_PER_TURN  256

/* ---- Limits by kind ---- */

struct work_budget *node_work_budget(const struct node *n)
{
    return parts_work_budget(n->host.parts);
}

static bool stores_indexes(struct node *n) { return node_on_level(n) >= STORE_DERIVED_LEVEL; }

static void divide(struct node *n)
{
    const struct node_config *c = &n->self.config;
    struct memory_budget *b = &n->memory.budget;
    struct room *room = &n->admission.bulkhead.room;

    b->used[MEMORY_CONNECTIONS] = room->bytes;
    b->used[MEMORY_INDEXES] = n->indexes.bytes;
    parts_memory_used(n->host.parts, b->used);
    objects_memory_used(n->objects, b->used);
    /* The limit of rows falls in steps, or owners within their share would evict as well. */
    u64 rows_min = u64_min(b->limit[MEMORY_ROWS], b->used[MEMORY_ROWS] / 16 * 15);
    memory_budget_divide(b, c);
    b->limit[MEMORY_ROWS] = u64_max(b->limit[MEMORY_ROWS], rows_min);
    if (!c->is_memory_strict) {
        b->limit[MEMORY_WORK] = UINT64_MAX;
        if (!stores_indexes(n)) b->limit[MEMORY_INDEXES] = memory_ceiling(c, MEMORY_INDEXES);
    }
    room->bytes_max = b->limit[MEMORY_CONNECTIONS];
    n->indexes.bytes_max = b->limit[MEMORY_INDEXES];
    parts_limit_memory(n->host.parts, b->limit);
    objects_limit_memory(n->objects, b->limit);
}

u64 node_set_resident(struct node *n, u64 bytes)
{
    n->memory.budget.resident = bytes;
    if (n->memory.census_at) divide(n);
    return memory_unexplained(&n->memory.budget);
}

/* ---- Shares by owner ---- */

static bool exceeds(const struct owner *o, u64 bytes, u64 level)
{
    return level != UINT64_MAX && bytes > level * o->weight;
}

static u64 rows_of(const struct owner *o) { return o->replicas.memory[MEMORY_ROWS]; }
static u64 dirty_of(const struct owner *o) { return o->replicas.dirty_bytes; }
static u64 indexes_of(const struct owner *o) { return o->replicas.memory[MEMORY_INDEXES]; }
static u64 pinned_of(const struct owner *o) { return o->replicas.memory[MEMORY_PINNED]; }

static u64 level_of(const struct env *env, u64 (*bytes_of)(const struct owner *), u64 capacity)
{
    struct memory_claim *claims = NULL;
    u32 count = 0, cap = 0;
    u64 sum = 0;

    for (const struct owner *o = NULL; (o = owner_next(env, o));) {
        if (!bytes_of(o)) continue;
        claims = mem_grow(claims, count, &cap, sizeof *claims);
        claims[count++] = (struct memory_claim){bytes_of(o), o->weight};
        sum += bytes_of(o);
    }
    u64 level = sum > capacity ? memory_fair_level(claims, count, capacity) : UINT64_MAX;
    mem_free(claims);
    return level;
}

bool node_is_overdrawn_by(const struct node *n, const struct owner *o)
{
    return n->memory.census_at && exceeds(o, pinned_of(o), n->memory.pinned_level);
}

/* The replicas of an owner divide its share in proportion to what they hold. */
static u64 index_share(const struct node *n, const struct owner *o, u64 bytes)
{
    const struct node_memory *m = &n->memory;
    bool is_shared = m->index_owners > 1 && !MUTANT(growing_index_gives_way);

    if (!exceeds(o, indexes_of(o), m->index_level)) return is_shared ? UINT64_MAX : 0;
    if (!is_shared && !n->self.config.is_memory_strict) return 0;
    return 1 + bytes / KIB * (m->index_level * o->weight * KIB / indexes_of(o));
}

static void apply_shares(struct node *n, struct partition *h, u64 index_bytes)
{
    const struct node_memory *m = &n->memory;
    const struct owner *o = h->owner;
    bool is_strict = n->self.config.is_memory_strict && o->is_tenant;
    bool delays = is_strict && exceeds(o, dirty_of(o), m->dirty_level);
    u64 share = index_share(n, o, index_bytes);

    store_spare(h->store, !exceeds(o, rows_of(o), m->rows_level) && !MUTANT(rows_evicted_from_all));
    part_set_memory_pressure(h->part, delays, is_strict && node_is_overdrawn_by(n, o));
    if (index_bytes) kv_machine_set_index_share(part_machine(h->part), share);
    if (share && share < index_bytes) parts_touch(n->host.parts, h);
}

/* ---- The census ---- */

static void visit(struct node *n, struct partition *h)
{
    struct owner_usage *sum = &h->owner->counting;
    const struct machine *machine = part_machine(h->part);
    u64 index_bytes = kv_machine_index_bytes(machine);

    sum->memory[MEMORY_ROWS] += store_memory_bytes(h->store);
    sum->memory[MEMORY_LOG] += raft_tail_bytes(part_raft(h->part));
    sum->memory[MEMORY_INDEXES] += index_bytes;
    sum->memory[MEMORY_WORK] += machine->work_bytes;
    sum->memory[MEMORY_PINNED] += machine->ops->pinned_bytes ? machine->ops->pinned_bytes(machine)
                                                             : 0;
    if (part_segments(h->part))
        sum->memory[MEMORY_PINNED] += segments_index_bytes(part_segments(h->part));
    sum->dirty_bytes += store_dirty_bytes(h->store);
    sum->disk_bytes += part_disk_bytes(h->part);
    n->memory.has_held_reactor |= h->lodging.at != NULL;
    if (n->memory.census_at) apply_shares(n, h, index_bytes);
}

static void end_census(struct node *n)
{
    const struct env *env = n->self.env;
    struct node_memory *m = &n->memory;
    u64 *used = m->budget.used, *limit = m->budget.limit, rows = 0;

    used[MEMORY_PINNED] = used[MEMORY_LOG] = m->index_owners = 0;
    for (struct owner *o = NULL; (o = owner_next(env, o));) {
        o->replicas = o->counting;
        o->counting = (struct owner_usage){0};
        used[MEMORY_PINNED] += pinned_of(o);
        used[MEMORY_LOG] += o->replicas.memory[MEMORY_LOG];
        m->index_owners += indexes_of(o) > 0;
        rows += rows_of(o);
    }
    divide(n);
    /* Slightly less than all rows, so that the largest owner is known before the limit is reached. */
    m->rows_level = level_of(env, rows_of, u64_min(rows, limit[MEMORY_ROWS]) / 16 * 15);
    m->dirty_level = level_of(env, dirty_of, limit[MEMORY_ROWS]);
    m->index_level = level_of(env, indexes_of,
                              limit[MEMORY_INDEXES] / 4 * (stores_indexes(n) ? 3 : 4));
    m->pinned_level = level_of(env, pinned_of, limit[MEMORY_PINNED]);
    m->census_at = n->self.now + (m->has_held_reactor ? CENSUS_HELD_EVERY : CENSUS_EVERY) +
                   m->census_next * CENSUS_PER_PARTITION;
    m->census_next = 0;
    m->has_held_reactor = false;
}

bool node_memory_turn(struct node *n)
{
    struct node_memory *m = &n->memory;

    if (LIKELY(n->self.now < m->census_at)) return false;
    for (u32 i = 0; m->census_next < parts_count(n->host.parts); i++) {
        if (i == PARTITIONS_PER_TURN) return true;
        struct partition *h = parts_at(n->host.parts, m->census_next++);
        if (h->part) visit(n, h);
    }
    end_census(n);
    return false;
}
