/* An operator schedules an archive of all keyspaces, and restores random times of it: either all
 * keyspaces, or those of the chain. */
#include "cli/sim/archive.h"

#include "cli/sim/programs.h"
#include "model/core/buckets.h"
#include "verify/sim/churn.h"
#include "verify/sim/faults.h"
#include "verify/sim/groups_instant.h"
#include "verify/sim/swarm/swarm.h"
#include "verify/sim/workload/table.h"

#include <stdio.h>

#define RESTORE_MEAN NANOS_SEC

enum {
    PLAIN_ONE_IN = 5,
    FIRST_TIME_ONE_IN = 4, /* an image is closest to the first time that it serves */
};

static bool post(struct sim_archive *s, const char *path)
{
    for (bool is_done = false; !is_done;) {
        struct http_request q = {tool_any_admin_port(s->admin), "POST", path, .timeout_ms = 2000,
                                 .env = &s->admin->env};
        struct http_answer a;
        if (!tool_back_off(s->admin)) return false;
        http_ask(&q, &a);
        is_done = a.status == 200;
        http_answer_done(&a);
    }
    return true;
}

static bool set_schedule(struct sim_archive *s)
{
    char path[128];

    (void)snprintf(path, sizeof path,
                   "/v1/schedules/" SIM_SCHEDULE "?to=" SIM_REPOSITORY "&exclude=" SIM_EXCLUDED
                   "&every=1h&keep=%lums&archive=on",
                   s->keep_ms);
    return s->is_scheduled = post(s, "/v1/settings?drop=keep&drop-grace=8") && post(s, path);
}

/* ---- Restores ---- */

static bool choose(struct sim_archive *s, struct archive_choice *c, u64 time_us, const char *kind)
{
    const struct archive_range *r;

    if (archive_choose(c, time_us)) return true;
    for (u32 i = 0; (r = archive_index_range(&c->index, i)); i++) {
        const struct archive_base *base = archive_index_base(&c->index, r->keyspace, r->chain,
                                                             r->to_us);
        world_say(s->world, NULL,
                  "archive: keyspace %u since %lu until %lu has points from %lu to %lu, and a base "
                  "from %lu",
                  r->keyspace, r->since_us, r->until_us, r->from_us, r->to_us,
                  base ? base->from_us : 0);
    }
    world_violation(s->world, "archive: the %s time %lu cannot be restored: %s", kind, time_us,
                    c->problem.text);
    return false;
}

/* A purge changes the key, and the S3 clients' garbage-delay is only seconds. */
static bool may_break(const struct world *w, const struct archive_range *r)
{
    const struct core_keyspace *row = churn_map(w) ? core_keyspace(churn_map(w), r->keyspace)
                                                   : NULL;

    return !row || row->settings[CORE_SUBJECTS] ||
           (core_is_bucket(row) && !reserved_keyspaces_include(row));
}

/* Without a reason, the nodes must keep their logs for an agent that is slow or away. */
static void check_chains(struct sim_archive *s, const struct archive_index *x)
{
    const struct archive_range *r;

    if (s->world->fault_count || s->keep_ms * NANOS_MS < s->world->now) return;
    for (u32 i = 0; (r = archive_index_range(x, i)); i++) {
        const struct archive_keyspace *k = archive_index_keyspace(x, r->keyspace);
        if (k && r->chain && r->chain != k->range.chain && !may_break(s->world, r))
            world_violation(s->world, "archive: the chain of %.*s breaks without a fault",
                            STR_ARG(core_str(&r->label)));
    }
}

/* The points before an accepted loss may have entries that the later points must lack. */
static void check_losses(struct sim_archive *s, const struct archive_index *x)
{
    const struct archive_range *first, *last;

    for (u32 i = 0; s->world->power_cut_count && (first = archive_index_range(x, i)); i++) {
        for (u32 k = i; first->from_us && (last = archive_index_range(x, k)); k++) {
            if (last->keyspace != first->keyspace || !last->from_us) continue;
            const struct hold_instant *from = agents_instant(s, first->from_us);
            const struct hold_instant *to = agents_instant(s, last->to_us);
            u64 part = groups_loss_between(s->world, last->keyspace, buf_str(&from->groups),
                                           buf_str(&to->groups));
            if (part && last->chain == first->chain)
                world_violation(s->world, "archive: the loss in partition %lu leaves no gap", part);
        }
    }
}

/* An agent that takes over may not know the latest images of its rival. */
static void check_retention(struct sim_archive *s, struct archive_choice *c)
{
    for (struct reader r = reader_of(buf_str(&s->listed)); reader_left(&r) && !s->has_rival;) {
        u64 time_us = reader_u64(&r);
        if (time_us >= c->index.first_us && !choose(s, c, time_us, "unexpired")) return;
    }
}

/* Chooses both ends of each interval. Returns the latest time if `is_latest`, or any time, or 0. */
static u64 pick_time(struct sim_archive *s, struct archive_choice *c, bool is_latest)
{
    struct program *p = &s->admin->program;
    struct buf intervals = {0};
    u64 picked_us = 0, count = 0;

    archive_index_intervals(&c->index, c->labels, c->label_count, &intervals);
    for (struct reader r = reader_of(buf_str(&intervals)); reader_left(&r) && !s->world->stopped;) {
        u64 from_us = reader_u64(&r), to_us = reader_u64(&r);
        if (!choose(s, c, from_us, "listed") || !choose(s, c, to_us, "listed")) break;
        if (c->label_count && !reader_left(&r)) buf_append_u64(&s->listed, to_us);
        if (is_latest)
            picked_us = to_us;
        else if (!program_below(p, ++count))
            picked_us = program_below(p, FIRST_TIME_ONE_IN)
                            ? prng_between(&p->chance, from_us, to_us)
                            : from_us;
    }
    buf_done(&intervals);
    return s->world->stopped ? 0 : picked_us;
}

static u32 list_own_labels(const struct world *w, str out[ARCHIVE_KEYSPACES + LINK_KINDS])
{
    u32 count = 0;

    out[count++] = STR(ARCHIVE_FIRST_NAME);
    out[count++] = STR(ARCHIVE_SECOND_NAME);
    if (link_kind_is_used(w, LINK_OBJECT)) out[count++] = STR(ARCHIVE_BUCKET_NAME);
    if (link_kind_is_used(w, LINK_RECORD)) out[count++] = STR("topic:" ARCHIVE_TOPIC_NAME);
    if (link_kind_is_used(w, LINK_ETCD_KEY)) out[count++] = STR(ARCHIVE_ETCD_NAME);
    return count;
}

/* With `since`, only the latest point is restored, if its hold is at least that one. */
static bool restore(struct sim_archive *s, bool is_whole, const u32 *since)
{
    str labels[ARCHIVE_KEYSPACES + LINK_KINDS];
    struct backup_keys keys;
    struct archive_choice c = {&keys, labels,
                               .label_count = is_whole ? 0 : list_own_labels(s->world, labels)};

    purge_read_keys(s, &keys);
    bool ok = archive_choice_open(&c, SIM_REPOSITORY);
    if (ok) scratch_check_entries(s, &c);
    if (ok) purge_check(s, &c);
    if (ok) check_losses(s, &c.index);
    if (ok) check_chains(s, &c.index);
    if (ok && !is_whole) check_retention(s, &c);
    u64 time_us = ok ? pick_time(s, &c, since) : 0;
    ok = time_us && choose(s, &c, time_us, "listed") &&
         (!since || agents_instant(s, c.time_us) >= s->instants + *since);
    if (ok) {
        world_say(
            s->world, s->admin->program.host,
            "archive: restoring %u keyspaces to %lu, from logs %lu to %lu with %u ended ranges",
            c.keyspace_count, c.time_us, c.index.generations[0].first_log, c.last_log,
            c.index.range_count);
        scratch_restore(s, &c);
        swarm_reach(s->world, FEATURE_WORKLOADS + workload_row(&workload_archive));
    }
    archive_choice_done(&c);
    backup_keys_done(&keys);
    return ok;
}

static void run_operator(struct program *p)
{
    struct sim_archive *s = tool_of(p)->shared;

    s->awaited = "new keyspaces";
    while (!reserved_keyspace_id(p->world, ARCHIVE_FIRST))
        if (!tool_back_off(s->admin)) return;
    for (u32 i = 0; i < ARCHIVE_KEYSPACES; i++)
        s->ids[i] = reserved_keyspace_id(p->world, (enum reserved_keyspace)(ARCHIVE_FIRST + i));
    /* Only such a keyspace can lose acknowledged entries, and a swarm has no such power cuts. */
    while (p->world->options->memory && !p->world->swarm && !churn_keyspace(p->world, &p->chance)) {
        (void)churn_make_keyspace(p->world, 2);
        if (!tool_back_off(s->admin)) return;
    }
    s->awaited = "a schedule";
    if (!set_schedule(s)) return;
    s->awaited = "a restore";
    while (!s->is_ending && program_pause(p, RESTORE_MEAN)) {
        (void)restore(s, program_below(p, 2), NULL);
        /* The writes here would make the final phases of other workloads costly. */
        s->is_ending |= !p->is_cancelled && faults_are_over(p->world) &&
                        program_now(p) >= p->world->options->until;
    }
    s->awaited = "a round of the chain";
    while (s->links < ARCHIVE_PLACES + LINK_KINDS)
        if (!tool_back_off(s->admin)) return;
    s->awaited = "a new point";
    u32 since = s->instant_count;
    while (program_pause(p, RESTORE_MEAN / 4) && !restore(s, true, &since)) continue;
    while (!p->is_cancelled && !restore(s, false, &since)) (void)program_pause(p, RESTORE_MEAN / 4);
}

/* ---- The workload ---- */

static void *start(struct world *w)
{
    struct sim_archive *s = mem_zalloc(sizeof *s);

    s->world = w;
    s->admin = tool_start(w, s, run_operator);
    s->chain_writer = tool_start(w, s, archive_run_chain_writer);
    s->teller = tool_start(w, s, archive_run_teller);
    s->eraser = tool_start(w, s, purge_run_eraser);
    if (program_below(&s->admin->program, PLAIN_ONE_IN)) purge_give_keys(s);
    agents_start(s);
    scratch_prepare(s);
    return s;
}

static const char *finish(void *state)
{
    struct sim_archive *s = state;

    s->is_ending = true;
    if (!s->ids[0] && !reserved_keyspaces_are_possible(s->world, &workload_archive)) return NULL;
    return sim_archive_has_ended(s) ? NULL : s->awaited;
}

static void destroy(void *state)
{
    struct sim_archive *s = state;

    s->admin->program.is_cancelled = true; /* the agents are dead */
    agents_free(s);
    tool_free(s->eraser);
    tool_free(s->teller);
    tool_free(s->chain_writer);
    tool_free(s->admin);
    buf_done(&s->listed);
    buf_done(&s->purged);
    mem_free(s);
}

const struct workload_programs archive_programs = {&workload_archive, start, finish, destroy};
