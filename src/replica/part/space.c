/* See space.h. */
#include "replica/part/part_internal.h"

/* Elections need the log's reserve too. This part of the log's limit is a quarter of that reserve. */
#define ELECTIONS_PART 512
#define COUNTED_ROWS   1000 /* in one turn */
#define NO_SPACE_LEVEL 4
/* A refused script has used the log all the same, and a long script probably carries a value. */
#define SHORT_SCRIPT_BYTES (64 * KIB)

bool part_set_space(struct part *p, struct part_space space)
{
    bool is_new = !mem_equal(&p->space, &space, sizeof space);

    p->space = space;
    if (!is_new) return false;
    p->now = env_mono(p->env);
    if (!p->work.entry) sweep_look(p);
    return true;
}

void part_set_memory_pressure(struct part *p, bool delays, bool refuses)
{
    p->pressure.delays = delays;
    p->pressure.refuses = refuses && !MUTANT(pinned_state_grows_without_limit);
}

static enum machine_growth growth_of(const struct part *p, const struct rcbuf *entry)
{
    struct entry e;

    if (MUTANT(full_disk_refuses_deletes) || entry_decode(rcbuf_str(entry), &e)) return GROWTH_ADDS;
    if (e.op == ENTRY_COMMAND || e.op == ENTRY_EXEC || e.op == ENTRY_PREPARE)
        return p->machine->ops->growth(p->machine, &e);
    return entry_is_of_txn(e.op) ? GROWTH_FREES : GROWTH_BOUNDED; /* a delete may wait for a lock */
}

bool space_is_short(const struct part *p)
{
    return p->space.lacks_quorum || p->space.is_over_quota || p->pressure.refuses;
}

bool part_refuses_for_space(const struct part *p)
{
    return p->disk_full || p->space.lacks_quorum || raft_is_read_only(p->raft);
}

struct outcome space_refusal(const struct part *p)
{
    if (p->pressure.refuses)
        return (struct outcome){.kind = OUTCOME_OVERLOADED, .name = STR("memory.node")};
    return (struct outcome){.kind = OUTCOME_DISK_FULL, .bound = p->space.is_over_quota};
}

u64 part_usage(const struct part *p)
{
    u64 bytes;

    if (!p->machine->ops->usage) return part_bytes(p);
    return p->work.entry || p->machine->ops->usage(p->machine, 0, &bytes) ? UINT64_MAX : bytes;
}

err space_count_usage(struct part *p, bool *more)
{
    u64 bytes = 0;

    if (!p->machine->ops->usage || p->shipping.in.committing) return OK;
    preempt_begin(p);
    err e = preempt_end(p, p->machine->ops->usage(p->machine, COUNTED_ROWS, &bytes));
    *more |= bytes == UINT64_MAX;
    return e;
}

/* For an entry of unknown growth. True: the entry is a script, and now cannot add data. */
static bool restrict_script(const struct part *p, struct rcbuf *entry)
{
    if (!p->machine->ops->eviction) return false;
    bool has_level = !p->host.level || p->host.level(p->host.context) >= NO_SPACE_LEVEL;
    entry_set_flag(entry->data, has_level ? ENTRY_NO_SPACE : ENTRY_NO_MEMORY, true);
    return has_level;
}

bool space_admits(const struct part *p, struct rcbuf *entry)
{
    enum machine_growth growth = growth_of(p, entry);

    if (growth != GROWTH_UNKNOWN) return growth != GROWTH_ADDS;
    bool is_restricted = restrict_script(p, entry);
    return !p->space.is_exhausted || (is_restricted && entry->len <= SHORT_SCRIPT_BYTES);
}

bool space_has_stopped(const struct part *p, str reply)
{
    return p->machine->ops->eviction && p->machine->ops->eviction->was_stopped(reply);
}

/* Scripts leave a part of the reserve to the writes that certainly free space. */
bool space_admits_to_reserve(const struct part *p, struct rcbuf *entry)
{
    enum machine_growth growth = growth_of(p, entry);
    u64 kept = p->options.wal_bytes_max / ELECTIONS_PART;

    if (growth == GROWTH_FREES) return wal_space(p->wal) >= entry->len + kept;
    return growth == GROWTH_UNKNOWN && entry->len <= SHORT_SCRIPT_BYTES &&
           wal_space(p->wal) >= entry->len + kept + kept / 2 && restrict_script(p, entry);
}
