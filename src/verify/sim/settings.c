#include "verify/sim/settings.h"

#include "verify/sim/host.h"

#define CHANGED_ONE_IN 3 /* starts */

/* Segments, tails and checkpoints so small that a minute sees many of each. */
static void draw_own(struct prng *p, struct node_config *c)
{
    c->snapshot_chunk_bytes = (size_t)prng_between(p, 1, 2) << (11 + prng_below(p, 7)); /* 2 KB to 256 KB */
    c->memory_bytes = (size_t)prng_between(p, 6, 12) << (16 + prng_below(p, 5)); /* 400 KB to 12 MB */
    c->reserve_bytes = 128 * KIB;
    c->wal_segment_bytes = (u64)prng_between(p, 3, 6) * 512 * KIB; /* the smallest that holds the largest entry */
    c->wal_units_in_flight = (u32)prng_between(p, 1, 2);
    c->log_bytes_max = (u64)prng_between(p, 1, 8) * 64 * KIB;
    c->checkpoint_dirty_bytes = (u64)prng_between(p, 16, 256) * KIB;
    c->checkpoint_every = chance_between(p, 500 * NANOS_MS, 20 * NANOS_SEC);
    c->election_timeout_min = (nanos)prng_between(p, 2, 6) * 100 * NANOS_MS;
    c->election_timeout_max = c->election_timeout_min * (chance_one_in(p, 2) ? 105 : 200) / 100;
    c->heartbeat_every = c->election_timeout_min / prng_between(p, 4, 8);
    c->history_interval = c->election_timeout_min; /* many writes of its file meet faults */
    /* A lease that often lapses between heartbeats: reads must ask. */
    c->lease = chance_one_in(p, 3) ? chance_between(p, c->heartbeat_every * 3 / 2, c->heartbeat_every * 5 / 2)
                                   : c->election_timeout_min;
}

void settings_draw(struct world *w, struct node_config *out)
{
    struct prng *p = world_chance(w, CHANCE_SWARM);

    node_config_defaults(out);
    out->entry_steps = SIM_ENTRY_STEPS;
    out->turn_steps = SIM_TURN_STEPS;
    out->debug_commands = true; /* for workload/sums.c */
    if (w->options->plain) return;
    out->value_bytes_max = chance_one_in(p, 2) ? 64 * KIB : 32 * KIB;
    draw_own(p, out);
    out->window_bytes_min = (u64)4 << (w->seed % 4 * 4); /* windows of at most 1 KB to 4 MB */
    if (chance_one_in(world_chance(w, CHANCE_CATCH_UP), 3)) out->catch_up_bytes_min = 1;
    out->clients_max = w->options->transactions ? 256 : 64; /* with those whose end it has not seen yet */
    w->settings_differ = chance_one_in(world_chance(w, CHANCE_SETTINGS), 2);
}

/* Nothing listens at the collector's port. Traced and other requests share batches. */
static void trace_half(struct node_config *c)
{
    c->traces = (struct trace_collector){
        .host = "10.0.1.2", .port = 4318, .path = "/v1/traces", .millionths = 500000};
}

/* A drill mostly waits, so heartbeats would be most of its cost. */
static void use_slow_timing(struct node_config *c)
{
    c->lease = c->election_timeout_min = 800 * NANOS_MS;
    c->election_timeout_max = 1200 * NANOS_MS;
    c->heartbeat_every = 200 * NANOS_MS;
}

void settings_at_start(struct host *h)
{
    struct world *w = h->world;
    struct prng *p = world_chance(w, CHANCE_SETTINGS);

    /* The writes of the metric history change a whole run, and with it the seeds that catch mutants. */
    h->config.has_no_history = !w->options->plain && w->seed % 16 != 9;
    if (w->options->swarm && !w->options->plain && w->seed % 16 == 7) trace_half(&h->config);
    h->config.is_memory_strict = w->options->swarm && w->seed % 4 == 2;
    if (w->options->drill) {
        use_slow_timing(&h->config);
        return;
    }
    if (!w->settings_differ || (h->boot && !chance_one_in(p, CHANGED_ONE_IN))) return;
    draw_own(p, &h->config);
    world_say(w, h, "election timeout %llu ms, lease %llu ms, heartbeat %llu ms", (unsigned long long)(h->config.election_timeout_min / NANOS_MS),
              (unsigned long long)(h->config.lease / NANOS_MS), (unsigned long long)(h->config.heartbeat_every / NANOS_MS));
}
