/* See consumer_watch.h. */
#include "verify/sim/workload/consumer_watch.h"

#include "verify/sim/faults.h"

#define RECOVERY  (10 * NANOS_SEC) /* after the faults, until STALL_MAX holds */
#define STALL_MAX (5 * NANOS_SEC)

void consumer_watch_stall(struct client *c, struct consumer_watch *watch)
{
    struct world *w = c->host->world;
    nanos now = client_now(c);

    if (!faults_are_over(w) || w->options->mode == SIM_SAFETY) return;
    if (!watch->stalled_at) watch->stalled_at = now;
    if (now > watch->stalled_at + STALL_MAX &&
        now > u64_max(w->healed_at, w->stop_ended_at) + RECOVERY)
        world_violation(w, "liveness: client %u sees that the %s does not catch up", c->number,
                        watch->name);
}

void consumer_watch_progress(struct client *c, struct consumer_watch *watch, u64 seen, u64 written)
{
    if (seen < watch->due) {
        consumer_watch_stall(c, watch);
        return;
    }
    watch->due = written;
    watch->stalled_at = 0;
}

static const struct reply *member_of(const struct reply *map, const char *name)
{
    static const struct reply none = {.kind = REPLY_NULL};

    for (u32 i = 0; i + 1 < map->count; i += 2)
        if (str_equal(map->items[i].text, str_of(name))) return &map->items[i + 1];
    return &none;
}

/* A view needs no state `running`, because its reads wait for it. */
bool consumer_watch_list(struct client *c, struct consumer_watch *watch, const struct reply *r)
{
    struct world *w = c->host->world;

    if (!r->count) {
        consumer_watch_stall(c, watch);
        return false;
    }
    const struct reply *row = &r->items[0], *differences = member_of(row, "differences");
    str state = member_of(row, "state")->text, error = member_of(row, "error")->text;
    world_say(w, c->host, "the %s is %.*s, has processed %lld, and %s verified %.*s", watch->name,
              STR_ARG(state), (long long)member_of(row, "processed")->integer,
              differences->kind == REPLY_INTEGER ? "is" : "is not", STR_ARG(error));
    watch->is_running |= str_equal(member_of(row, "type")->text, STR("view")) ||
                         str_equal(state, STR("running"));
    if (!watch->is_running) consumer_watch_stall(c, watch);
    if (str_equal(state, STR("stopped")))
        world_violation(w, "the %s has stopped: %.*s", watch->name, STR_ARG(error));
    else if (differences->kind == REPLY_INTEGER && differences->integer &&
             !client_may_read_old(c, 0))
        world_violation(w, "the view differs from its recomputation in '%.*s'",
                        STR_ARG(member_of(row, "different-key")->text));
    return true;
}
