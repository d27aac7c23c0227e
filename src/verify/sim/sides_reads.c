/* Reads while faults strike: what a client is told of the counter that only counts, and of the set in which numbers only come. */
#include "verify/sim/sides_internal.h"

#include "base/mem.h"
#include "model/core/core.h"
#include "model/core/reads.h"
#include "server/node/node_state.h"
#include "verify/sim/host.h"

void sides_adds(struct world *w, u32 number, u32 keyspace)
{
    w->sides->asked[number].adds_in = keyspace;
}

u32 sides_added_to(const struct world *w, u32 number) { return w->sides->asked[number].adds_in; }

/* All that was acknowledged by now; or all that may be there. */
static i64 sum_of(const struct sides *s, u32 keyspace, bool all)
{
    i64 sum = 0;

    for (u32 i = 1; i < s->asked_count; i++) {
        const struct asked *a = &s->asked[i];
        if (a->adds_in != keyspace || a->outcome == HISTORY_FAILED) continue;
        if (all || a->outcome == HISTORY_OK) sum += i;
    }
    return sum;
}

u32 sides_look_at(struct world *w, u32 keyspace, i64 seen, bool is_bounded)
{
    struct sides *s = w->sides;

    s->reads = mem_grow(s->reads, s->read_count, &s->read_cap, sizeof *s->reads);
    s->reads[s->read_count] = (struct seen){.at = w->now,
                                            .keyspace = keyspace,
                                            .least = sum_of(s, keyspace, false),
                                            .seen = seen,
                                            .is_bounded = is_bounded};
    return s->read_count++;
}

i64 sides_causes_of(const struct world *w, u32 number, u32 keyspace)
{
    const struct sides *s = w->sides;
    const struct effect *write = NULL;
    i64 sum = 0;

    for (u32 i = 0; i < s->effect_count && !write; i++)
        if (s->effects[i].number == number) write = &s->effects[i];
    for (u32 i = 0; i < s->effect_count && write; i++) {
        const struct effect *e = &s->effects[i];
        bool is_told = i > 0 && s->effects[i - 1].heard == e->heard; /* of the same command */
        bool is_cause = e->part == write->part && s->asked[e->number].adds_in == keyspace &&
                        !is_told && dots_have(&s->heards[write->heard].surely, e->dots);
        if (is_cause) sum += e->number;
    }
    return sum;
}

static const struct core_keyspace *keyspace_of(const struct world *w, u32 id)
{
    id &= ~SIDES_SET;
    for (u32 i = 0; i < w->nodes; i++) {
        const struct host *h = w->hosts[i];
        const struct core *map = h->up && h->node ? map_newest(node_map(h->node)) : NULL;
        const struct core_keyspace *k = map && core_cluster(map) ? core_keyspace(map, id) : NULL;
        if (k) return k;
    }
    return NULL;
}

/* Some replica of each read has each write. */
static bool is_promised(const struct world *w, const struct seen *r)
{
    const struct core_keyspace *k = keyspace_of(w, r->keyspace);

    if (!k || k->settings[CORE_SLOPPY]) return false;
    u64 replicas = k->settings[CORE_REPLICAS], writes = k->settings[CORE_WRITE];
    return r->is_bounded || core_reads(k) + (writes ? writes : replicas / 2 + 1) > replicas;
}

static bool is_causal(const struct world *w, u32 keyspace)
{
    const struct core_keyspace *k = keyspace_of(w, keyspace);
    return k && k->settings[CORE_CONSISTENCY] == CORE_CAUSAL;
}

void sides_saw(struct world *w, u32 read, i64 sum)
{
    struct sides *s = w->sides;
    const struct seen *r = &s->reads[read];
    i64 most = sum_of(s, r->keyspace, true);

    if (sum > most)
        world_violation(w, "a read of %llu ms sees %lld, and no more than %lld was ever added",
                        (unsigned long long)(r->at / NANOS_MS), (long long)sum, (long long)most);
    if (sum < r->seen && is_causal(w, r->keyspace))
        world_violation(
            w, "a read of %llu ms sees %lld: its connection saw %lld, or an effect of that much",
            (unsigned long long)(r->at / NANOS_MS), (long long)sum, (long long)r->seen);
    if (sum < r->least && is_promised(w, r))
        world_violation(w,
                        "a %sread of %llu ms sees %lld, and %lld was acknowledged before it began",
                        r->is_bounded ? "bounded " : "", (unsigned long long)(r->at / NANOS_MS),
                        (long long)sum, (long long)r->least);
}
