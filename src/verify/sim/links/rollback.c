/* Either side of a mirror or a cache returns to a copy of all its disks, which was taken while the nodes
 * were stopped or running. Whenever the link reports that it has caught up, the sides must be equal.
 * All keys are counters, so a mirror that has copied a loss shows a lower value. */
#include "verify/sim/links/pair.h"

#include "verify/sim/disk.h"
#include "verify/sim/engine.h"
#include "wire/resp/resp.h"

#define POLL         (50 * NANOS_MS)
#define CLOCK_MARGIN (300 * NANOS_MS) /* the lag is the difference of two nodes' clocks */
#define LAG_FIELD    "lag-ms\r\n"

enum { KEYS = 6, SOURCE = 0, FOLLOWER = 1 };
enum disk_action { COPY_RUNNING, COPY_STOPPED, GO_BACK };

struct values {
    i64 of[KEYS];
};

struct state {
    bool is_mirror;
    u32 side; /* of this round's copy */
};

static struct state *state_of(const struct actor *a) { return a->pair->state; }
static int letter_of(u32 key) { return 'a' + 4 * (int)key; }

/* A round goes on after pair.is_over. */
static bool pause_briefly(struct actor *a) { return program_sleep(&a->program, POLL); }

/* ---- Disks ---- */

static void fire_disk_action(struct world *w, void *context, u64 action)
{
    struct pair *p = context;
    const struct pair_side *s = &p->sides[((struct state *)p->state)->side];

    for (u32 i = 0; i < s->node_count; i++) {
        struct host *h = s->nodes[i];
        world_say(w, h, "%s", action == GO_BACK ? "returns to its copy" : "is copied");
        if (action != COPY_RUNNING) pair_kill_node(p, h);
        (action == GO_BACK ? disk_go_back : disk_copy)(h->disk);
        (action == GO_BACK ? engine_go_back : engine_copy)(h->engine, COPY_OF_ALL);
    }
    p->covered[LINKS_COVERED_ROLLBACKS] += action == GO_BACK;
}

static void act_on_disks(struct actor *a, enum disk_action action)
{
    if (a->program.is_cancelled) return;
    world_at(a->pair->world, actor_now(a), EVENT_CRASH, 0, fire_disk_action, a->pair, action);
    (void)pause_briefly(a);
}

/* ---- Requests, each repeated until it succeeds ---- */

static void write_keys(struct actor *a, u32 count)
{
    while (count && pause_briefly(a))
        count -= actor_ask(a, SOURCE, "INCR %c-key", letter_of(actor_below(a, KEYS)));
}

static struct values read_keys(struct actor *a, u32 side)
{
    struct values values = {0};

    for (u32 key = 0; key < KEYS; key++)
        while (!(actor_ask(a, side, "GET %c-key", letter_of(key)) &&
                 program_take_number(&a->program.reply, &values.of[key])) &&
               pause_briefly(a)) {
        }
    return values;
}

static void create_link(struct actor *a)
{
    (void)actor_create_link(a, state_of(a)->is_mirror ? "mode=mirror replace=yes" : "mode=cache");
}

static void drop_link(struct actor *a)
{
    while (!actor_ask(a, FOLLOWER, "Q.LINK DROP link") &&
           !program_reply_has(&a->program, "no such link") && pause_briefly(a)) {
    }
}

/* ---- Checks ---- */

static bool lag_is_below(const struct actor *a, nanos bound)
{
    str reply = a->program.reply;
    const u8 *field = memmem(reply.at, reply.len, LAG_FIELD, strlen(LAG_FIELD));
    i64 lag_ms;

    if (!field) return false;
    field += strlen(LAG_FIELD);
    return resp_take_number(str_from(field, (size_t)(reply.at + reply.len - field)), ':', &lag_ms,
                            &reply) &&
           (nanos)(lag_ms + lag_ms / 8) * NANOS_MS + CLOCK_MARGIN < bound;
}

/* False: the link reports a rollback of its source instead. */
static bool await_caught_up(struct actor *a)
{
    for (nanos since = actor_now(a); pause_briefly(a);) {
        nanos waited = actor_now(a) - since;
        if (!actor_ask(a, FOLLOWER, "Q.LINK STATUS")) continue;
        if (program_reply_has(&a->program, "may lack data")) return false;
        if (program_reply_has(&a->program, "\r\nfollowing\r\n") && lag_is_below(a, waited)) break;
    }
    return true;
}

static void report(struct actor *a, const char *problem)
{
    if (!a->program.is_cancelled) world_violation(a->pair->world, "rollback: %s", problem);
}

/* A write with an unknown outcome may still arrive, so the source is read twice. False: as
 * await_caught_up. */
static bool compare_sides(struct actor *a)
{
    struct values before = read_keys(a, SOURCE);

    if (!await_caught_up(a)) return false;
    struct values copy = read_keys(a, FOLLOWER), after = read_keys(a, SOURCE);
    for (u32 key = 0; key < KEYS; key++)
        if (copy.of[key] < before.of[key] || copy.of[key] > after.of[key])
            report(a, "the link has caught up, but the sides differ");
    return true;
}

static void require_equal_sides(struct actor *a)
{
    if (!compare_sides(a)) report(a, "the link reports a rollback that has not happened");
}

static void check_mirror_after_source_rollback(struct actor *a, const struct values *had)
{
    bool goes_on = compare_sides(a);
    struct values has = read_keys(a, FOLLOWER);

    for (u32 key = 0; key < KEYS; key++)
        if (has.of[key] < had->of[key]) report(a, "the mirror has copied its source's loss");
    for (; !goes_on; goes_on = compare_sides(a)) { /* a node with an old map drops nothing */
        drop_link(a);
        create_link(a);
    }
}

/* ---- Rounds ---- */

static void run_round(struct actor *a)
{
    struct state *s = state_of(a);

    write_keys(a, actor_below(a, 4));
    act_on_disks(a, actor_below(a, 2) ? COPY_RUNNING : COPY_STOPPED);
    write_keys(a, actor_below(a, 10));
    /* A cache also loads writes that its link has not fetched yet. */
    if (s->is_mirror || actor_below(a, 2)) require_equal_sides(a);
    struct values had = read_keys(a, FOLLOWER);
    act_on_disks(a, GO_BACK);
    write_keys(a, actor_below(a, 4));
    if (s->is_mirror && s->side == SOURCE)
        check_mirror_after_source_rollback(a, &had);
    else
        require_equal_sides(a);
}

static void operate(struct actor *a)
{
    struct state *s = state_of(a);

    s->is_mirror = actor_below(a, 3);
    create_link(a);
    require_equal_sides(a);
    for (s->side = actor_below(a, 2); actor_pause(a, POLL); s->side = !s->side) run_round(a);
}

static void start(struct pair *p) { actor_start(p, operate); }

static const char *audit(struct actor *a)
{
    return compare_sides(a) ? NULL : "the link reports a rollback";
}

const struct link_scenario link_scenario_rollback = {
    .name = "rollback", .state_bytes = sizeof(struct state), .start = start, .audit = audit};
