/* The agent's processes, and the faults of their repository. Each thread is a program. The threads
 * of a process share one tool_env, which passes each call on to the running thread's own. */
#include "cli/sim/archive.h"

#include "verify/sim/faults.h"
#include "verify/sim/groups_instant.h"

#define RESTART_MEAN (500 * NANOS_MS)
#define ABSENCE_MEAN (4 * NANOS_SEC)
#define OUTAGE_MEAN  (2 * NANOS_SEC)
#define STALL_MEAN   (20 * NANOS_MS)

enum { DIAL_MS_MAX = 150, OUTAGE_ONE_IN = 20, LONG_ABSENCE_ONE_IN = 3, KILL_ONE_IN = 4 };

/* ---- Threads ---- */

static bool is_dead(const struct agent_process *a)
{
    const struct world *w = a->archive->world;

    return sim_archive_has_ended(a->archive) || a->agent->is_fenced || w->now >= a->dies_at;
}

/* Before anything blocks. The other threads may then publish the latest point. */
static struct tool *leave(struct agent_process *a)
{
    struct sim_archive *s = a->archive;
    struct tool *t = s->running;

    if (a->noted_hold && a->agent->point_hold == a->noted_hold)
        s->instants[a->instant].point_us = a->agent->point_us;
    s->running = NULL;
    return t;
}

static void pause_thread(struct agent_process *a, nanos duration)
{
    struct tool *t = leave(a);

    if (!is_dead(a)) (void)program_sleep(&t->program, duration);
    a->archive->running = t;
}

static bool strikes(const struct sim_archive *s, u32 times, u32 in)
{
    return !faults_are_over(s->world) && program_below(&s->running->program, in) < times;
}

static nanos draw_time(const struct sim_archive *s, nanos mean)
{
    return 1 + prng_below(&s->running->program.chance, 2 * mean);
}

/* ---- The environment ---- */

static struct agent_process *process_of(struct tool_env *e)
{
    return CONTAINER_OF(e, struct agent_process, env);
}

static void note_instant(struct agent_process *a)
{
    struct sim_archive *s = a->archive;

    s->instants = mem_grow(s->instants, s->instant_count, &s->instant_cap, sizeof *s->instants);
    a->noted_hold = a->agent->holds_begun;
    a->instant = s->instant_count++;
    s->instants[a->instant] = (struct hold_instant){.links = s->links,
                                                    .purged_bytes = s->purged.len};
    groups_note_instant(s->world, &s->instants[a->instant].groups);
}

const struct hold_instant *agents_instant(const struct sim_archive *s, u64 point_us)
{
    for (u32 i = 0; i < s->instant_count; i++)
        if (s->instants[i].point_us == point_us) return &s->instants[i];
    return NULL;
}

/* A stall between two requests makes holds lapse, or begin far apart. */
static void send_http(struct tool_env *e, const struct http_request *q)
{
    struct agent_process *a = process_of(e);
    struct sim_archive *s = a->archive;

    if (strikes(s, s->stall_percent, 100)) pause_thread(a, draw_time(s, STALL_MEAN));
    if (strstr(q->path, "/release") && a->noted_hold != a->agent->holds_begun) note_instant(a);
    s->running->env.send_http(&s->running->env, q);
}

static void receive_http(struct tool_env *e, const struct http_request *q, struct http_answer *out)
{
    struct tool *t = leave(process_of(e));

    t->env.receive_http(&t->env, q, out);
    process_of(e)->archive->running = t;
}

/* A real agent dials on other threads, so a silent node must not delay the points here either. */
static void ask_http(struct tool_env *e, struct http_request *q, struct http_answer *out,
                     char *location, size_t size)
{
    struct agent_process *a = process_of(e);
    struct tool *t = leave(a);

    if (t == a->threads[ARCHIVE_POINTS] && strstr(q->path, "?id=0")) q->timeout_ms = DIAL_MS_MAX;
    out->refused = is_dead(a); /* ends all retries */
    if (!out->refused) t->env.ask_http(&t->env, q, out, location, size);
    a->archive->running = t;
}

static struct tool_env *own_env(struct tool_env *e)
{
    return &process_of(e)->archive->running->env;
}
static nanos now(struct tool_env *e) { return tool_now(own_env(e)); }
static u64 draw(struct tool_env *e) { return tool_random(own_env(e)); }
static u64 wall_us(struct tool_env *e) { return tool_wall_us(own_env(e)); }
static void sleep_ms(struct tool_env *e, u32 ms) { pause_thread(process_of(e), ms * NANOS_MS); }

/* ---- The repository ---- */

/* The operator's requests succeed at once. A request may take effect after its sender's death. */
static enum request_fate decide(struct memory_store *store, bool writes)
{
    struct sim_archive *s = CONTAINER_OF(store, struct sim_archive, repository);

    if (!s->running) return REQUEST_SUCCEEDS;
    struct agent_process *a = s->running->shared;
    if (is_dead(a)) return REQUEST_IS_VOID;
    pause_thread(a, draw_time(s, faults_are_over(s->world) ? NANOS_MS : s->delay_mean));
    if (s->running->program.is_cancelled) return REQUEST_IS_VOID;
    if (s->world->now < s->outage_until) return REQUEST_FAILS;
    if (!strikes(s, s->failure_percent * (writes ? 4 : 1), 100)) return REQUEST_SUCCEEDS;
    if (strikes(s, 1, OUTAGE_ONE_IN)) s->outage_until = s->world->now + draw_time(s, OUTAGE_MEAN);
    if (!writes || strikes(s, 1, 2)) return REQUEST_FAILS;
    world_say(s->world, s->running->program.host, "archive: the repository loses a reply");
    if (strikes(s, 1, KILL_ONE_IN)) a->dies_at = 0;
    return REQUEST_LOSES_REPLY;
}

/* ---- Processes ---- */

/* Few points are restored, so the positions of the others are checked in the agent's index. */
static void check_positions(const struct agent_process *a)
{
    const struct archive_index *x = &a->agent->index;

    for (const struct archive_keyspace *k = x->keyspaces; k < x->keyspaces + x->keyspace_count;
         k++) {
        const struct hold_instant *at = k->stream_count ? agents_instant(a->archive, k->cursor_us)
                                                        : NULL;
        for (u32 i = 0; at && i < k->stream_count; i++)
            groups_check_position(a->archive->world, buf_str(&at->groups), k->streams[i].part,
                                  k->streams[i].at.index);
    }
}

static void run_activity(struct agent_process *a, struct tool *t)
{
    static u32 (*const steps[ARCHIVE_ACTIVITIES])(struct archive_agent *) = {
        archive_points_step, archive_log_step, archive_images_step};
    u32 which = 0;

    while (a->threads[which] != t) which++;
    a->busy_threads++;
    a->archive->running = t;
    for (struct problem told = {0}; !is_dead(a);) {
        u32 pause_ms = steps[which](a->agent);
        if (which == ARCHIVE_LOG && !pause_ms && !is_dead(a)) check_positions(a);
        pause_thread(a, pause_ms * NANOS_MS);
        if (is_dead(a) || !strcmp(told.text, a->agent->problems[which].text)) continue;
        told = a->agent->problems[which];
        world_say(t->program.world, t->program.host, "archive: the problem is \"%s\"", told.text);
    }
    (void)leave(a);
    a->busy_threads--;
}

static void run_other_thread(struct program *p)
{
    struct agent_process *a = tool_of(p)->shared;

    while (program_pause(p, 20 * NANOS_MS) && !sim_archive_has_ended(a->archive))
        if (a->agent && !is_dead(a)) run_activity(a, tool_of(p));
}

static void begin_life(struct agent_process *a, struct tool *t, nanos life)
{
    a->call = (struct verb_call){.place = tool_any_admin_port(t),
                                 .env = &a->env,
                                 .flags = &a->archive->flags,
                                 .accept_risk = true};
    a->dies_at = life ? program_now(&t->program) + life : NANOS_NEVER;
    a->noted_hold = 0;
    a->agent = mem_zalloc(sizeof *a->agent);
    a->agent->env = &a->env;
    a->agent->call = &a->call;
    a->agent->cluster = STR("cluster");
    a->agent->schedule = (struct backup_schedule){
        .exclude = STR(SIM_EXCLUDED), .keep_ms = a->archive->keep_ms, .archive = 1};
    archive_agent_init(a->agent, SIM_REPOSITORY, STR(SIM_SCHEDULE));
}

static void end_life(struct agent_process *a)
{
    if (a->agent) archive_agent_done(a->agent);
    mem_free(a->agent);
    json_done(&a->call.answer);
    a->agent = NULL;
}

/* The first process always restarts. The second is an agent that has lost its lease, or takes one. */
static void run_main_thread(struct program *p)
{
    struct agent_process *a = tool_of(p)->shared;
    const struct sim_archive *s = a->archive;
    bool is_rival = a != s->processes;

    for (nanos pause = RESTART_MEAN; program_pause(p, pause) && !sim_archive_has_ended(s);) {
        nanos life_mean = faults_are_over(p->world) ? 0 : s->life_mean;
        if (!s->is_scheduled || (is_rival && !(life_mean && s->has_rival))) continue;
        begin_life(a, tool_of(p), life_mean ? 1 + prng_below(&p->chance, 2 * life_mean) : 0);
        world_say(p->world, p->host, "archive: agent %u starts", is_rival + 1);
        run_activity(a, tool_of(p));
        while (a->busy_threads)
            if (!program_sleep(p, NANOS_MS)) return;
        if (p->is_cancelled) return;
        world_say(p->world, p->host, "archive: agent %u is %s", is_rival + 1,
                  a->agent->is_fenced ? "fenced" : "killed");
        end_life(a);
        pause = is_rival || !program_below(p, LONG_ABSENCE_ONE_IN) ? ABSENCE_MEAN : RESTART_MEAN;
    }
}

void agents_start(struct sim_archive *s)
{
    struct program *p = &s->admin->program;

    s->keep_ms = program_below(p, 2) ? 3000 + program_below(p, 5000) : 3600000;
    s->failure_percent = program_below(p, 3) ? 1 + program_below(p, 8) : 0;
    s->stall_percent = 2u << program_below(p, 5);
    s->has_rival = !program_below(p, 3);
    s->delay_mean = NANOS_MS << program_below(p, 8);
    s->life_mean = program_below(p, 3) ? (3 + program_below(p, 6)) * NANOS_SEC : 0;
    memory_store_init(&s->repository, decide);
    for (struct agent_process *a = s->processes; a < s->processes + ARCHIVE_PROCESSES; a++) {
        a->env = (struct tool_env){ask_http, NULL,    now,       sleep_ms,
                                   draw,     wall_us, send_http, receive_http};
        a->archive = s;
        for (u32 i = 0; i < ARCHIVE_ACTIVITIES; i++)
            a->threads[i] = tool_start(s->world, a, i ? run_other_thread : run_main_thread);
    }
}

void agents_free(struct sim_archive *s)
{
    for (struct agent_process *a = s->processes; a < s->processes + ARCHIVE_PROCESSES; a++) {
        for (u32 i = ARCHIVE_ACTIVITIES; i-- > 0;) tool_free(a->threads[i]);
        end_life(a);
    }
    memory_store_done(&s->repository);
    for (u32 i = 0; i < s->instant_count; i++) buf_done(&s->instants[i].groups);
    mem_free(s->instants);
}
