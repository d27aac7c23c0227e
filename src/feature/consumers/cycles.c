/* See cycles.h: a breadth-first search over the consumers of all keyspaces. */
#include "feature/consumers/cycles.h"

#include "feature/consumers/consumer.h"

struct vertex {
    str keyspace, name;
    struct consumer_definition definition;
};

struct graph {
    struct vertex *at;
    u32 count, cap;
};

static struct vertex *add_vertex(struct graph *g, const struct core_keyspace *k, str name)
{
    g->at = mem_grow(g->at, g->count, &g->cap, sizeof *g->at);
    g->at[g->count] = (struct vertex){.keyspace = core_str(&k->name), .name = name};
    return &g->at[g->count++];
}

static void add_consumers(struct graph *g, const struct core *map, const struct core_keyspace *k)
{
    struct problem problem;
    u32 count;
    const struct core_definition *const *all = core_definitions(map, k->id, &count);

    for (u32 i = 0; i < count; i++)
        if (is_consumer_kind(all[i]->kind) &&
            !consumer_parse(all[i]->text, &add_vertex(g, k, core_str(&all[i]->name))->definition,
                            &problem))
            g->count--;
}

static bool feeds(const struct vertex *writer, const struct vertex *reader)
{
    const struct consumer_definition *w = &writer->definition, *r = &reader->definition;

    if (r->is_from_topic)
        return str_equal(w->topic, r->source) || str_equal(w->emit_topic, r->source);
    return str_equal(writer->keyspace, r->source) && consumer_may_write(w, writer->name, r->prefix);
}

bool consumer_closes_cycle(const struct core *map, u32 keyspace, str name,
                           const struct consumer_definition *d)
{
    struct graph g = {0};
    u32 count, reached = 1; /* the vertices that the first one reaches are moved to the front */
    const struct core_keyspace *const *keyspaces = core_keyspaces(map, &count);
    bool has_cycle = false;

    add_vertex(&g, core_keyspace(map, keyspace), name)->definition = *d;
    for (u32 i = 0; i < count; i++) add_consumers(&g, map, keyspaces[i]);
    for (u32 from = 0; from < reached && !has_cycle; from++) {
        has_cycle = feeds(&g.at[from], &g.at[0]);
        for (u32 to = reached; to < g.count; to++) {
            if (!feeds(&g.at[from], &g.at[to])) continue;
            struct vertex next = g.at[to];
            g.at[to] = g.at[reached];
            g.at[reached++] = next;
        }
    }
    mem_free(g.at);
    return has_cycle;
}
