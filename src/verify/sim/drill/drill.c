/* The course of a drill: load, random steps until --until, rest, and the read-back. */
#include "verify/sim/drill/drill.h"

#include "base/mem.h"
#include "verify/sim/client.h"
#include "verify/sim/disk.h"
#include "verify/sim/drill/judge.h"
#include "verify/sim/drill/requests.h"
#include "verify/sim/drill/signals.h"
#include "verify/sim/drill/steps.h"
#include "verify/sim/net.h"
#include "verify/sim/swarm/swarm.h"

#define FOUNDING_MAX   (30 * NANOS_SEC)
#define STATUS_AGE_MAX (8 * NANOS_SEC) /* for new connections, and the next repair pass */

enum { RANDOM_STREAM = 911 };
enum { THINK_FACTOR = 10 }; /* a drill mostly waits, and busy clients would make that expensive */

const char *drill_step_name(u32 row) { return drill_steps[row].name; }
const char *drill_signal_name(u32 row) { return drill_signals[row].name; }

/* NULL: --steps leaves none for this seed. */
static const struct drill_step *draw_step(struct drill *d)
{
    feature_set drawn = d->world->swarm->drawn;
    const struct drill_step *chosen = NULL;
    u32 count = 0;

    for (const struct drill_step *s = drill_steps; s->name; s++)
        if (sim_list_has(d->world->options->steps, s->name) && !(s->needs & ~drawn) &&
            !(s->excludes & drawn) && !program_below(&d->program, ++count))
            chosen = s;
    return chosen;
}

static const struct drill_signal *draw_signal(struct drill *d)
{
    const struct drill_signal *chosen = NULL;
    u32 count = 0;

    for (const struct drill_signal *s = drill_signals; s->name; s++)
        if (sim_list_has(d->world->options->signals, s->name) &&
            !program_below(&d->program, ++count))
            chosen = s;
    return chosen;
}

static bool set_up(struct drill *d)
{
    struct operator_wait wait = operator_wait_for(d, "the founding", FOUNDING_MAX);
    const char *settings = swarm_has(d->world, FEATURE_LEDGER) ? "/v1/settings?replace-after=300"
                                                               : "/v1/settings?replace-after=10";

    while (operator_ask(d, operator_any_node(d), "POST", settings) != 200)
        if (!operator_retry(d, &wait)) return false;
    return requests_begin(d) && step_await_rest(d);
}

static void operate(struct program *p)
{
    struct drill *d = CONTAINER_OF(p, struct drill, program);
    struct world *w = d->world;

    if (!set_up(d)) return;
    for (nanos end = w->now + w->options->until; w->now < end;) {
        const struct drill_step *step = draw_step(d);
        d->signal = draw_signal(d);
        if (!step || !d->signal) break;
        world_say(w, NULL, "drill: step %s, by %s", step->name, d->signal->name);
        if (!step->run(d)) return;
    }
    if (step_await_rest(d) && requests_expect_service(d) && requests_read_back(d))
        judge_coverage(w);
}

static bool all_machines_work(const struct drill *d)
{
    EACH_MACHINE (i, operator_machines(d))
        if (!d->world->hosts[i]->node || disk_is_full(d->world->hosts[i]->disk)) return false;
    return !d->broken;
}

void drill_run(struct world *w)
{
    struct drill *d = w->drill = mem_zalloc(sizeof *d);

    d->world = w;
    net_character(w->net)->slow_ppm = 0; /* a stall would be a failure that no signal has allowed */
    net_character(w->net)->split_ppm = 0;
    EACH_MACHINE (i, operator_machines(d)) {
        d->nodes[i] = i + 1;
        disk_mend(w->hosts[i]->disk);
    }
    for (u32 i = 0; i < w->client_count; i++) w->clients[i]->think_mean *= THINK_FACTOR;
    program_start(&d->program, w, RANDOM_STREAM, operate);
    for (nanos whole_since = 0; !w->stopped && !program_has_ended(&d->program);) {
        world_run(w, w->now + 100 * NANOS_MS);
        if (!all_machines_work(d)) whole_since = w->now;
        if (w->now > u64_max(whole_since, d->changed_at) + STATUS_AGE_MAX) judge_object_status(w);
    }
    for (u32 i = 0; i < w->client_count; i++) w->clients[i]->think_mean /= THINK_FACTOR;
}

void drill_free(struct world *w)
{
    if (!w->drill) return;
    program_done(&w->drill->program);
    json_done(&w->drill->answer);
    json_done(&w->drill->promise);
    mem_free(w->drill);
}
