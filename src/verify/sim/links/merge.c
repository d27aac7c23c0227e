/* mode=merge. Clients write on both sides. After healing, both sides must be equal, a counter must have
 * every acknowledged increment once, and nothing that was deleted may be back. */
#include "verify/sim/links/pair.h"

#include <stdio.h>

enum { HUB, EDGE, TRIALS_MAX = 256, LARGE_BYTES = 20000 };

struct state {
    i64 acknowledged, attempted; /* increments of the key `sum` */
    bool is_reset[TRIALS_MAX];   /* counter n has to be 1 */
    bool is_kept[TRIALS_MAX];    /* session n has to exist */
    char problem[80];
};

static struct state *state_of(const struct actor *a) { return a->pair->state; }

static void add_to_sum(struct actor *a)
{
    while (actor_pause(a, 20 * NANOS_MS)) {
        state_of(a)->attempted++;
        state_of(a)->acknowledged += actor_ask(a, actor_below(a, 2), "INCR sum");
    }
}

static void change_values(struct actor *a)
{
    static const char *const commands[] = {"RPUSH list", "RPUSH list", "LPUSH list", "LREM list 0",
                                           "SADD set",   "SREM set",   "SET string"};

    while (actor_pause(a, 20 * NANOS_MS))
        (void)actor_ask(a, actor_below(a, 2), "%s %0*u",
                        commands[actor_below(a, ARRAY_LEN(commands))],
                        actor_below(a, 40) ? 1 : LARGE_BYTES, actor_below(a, 8));
}

static bool await_reply(struct actor *a, u32 side, const char *read, u32 n, const char *reply)
{
    while (!actor_ask(a, side, "%s%u", read, n) || !actor_reply_is(a, reply))
        if (!actor_pause(a, 30 * NANOS_MS)) return false;
    return true;
}

/* A side that forgot the DEL too early would take the other side's whole total again. */
static void reset_counters(struct actor *a)
{
    for (u32 n = 0; n < TRIALS_MAX && actor_pause(a, 10 * NANOS_MS); n++) {
        u32 counting = actor_below(a, 2);
        state_of(a)->is_reset[n] = actor_ask(a, counting, "INCRBY counter%u 100", n) &&
                                   await_reply(a, !counting, "GET counter", n, "$3") &&
                                   actor_ask(a, !counting, "DEL counter%u", n) &&
                                   actor_reply_is(a, ":1") && actor_pause(a, 700 * NANOS_MS) &&
                                   actor_ask(a, counting, "INCR counter%u", n);
    }
}

/* The hub's deadline may pass while the edge's PERSIST waits in a cut link. */
static void renew_sessions(struct actor *a)
{
    for (u32 n = 0; n < TRIALS_MAX && actor_pause(a, 50 * NANOS_MS); n++)
        state_of(a)->is_kept[n] = actor_ask(a, HUB, "HSET session%u user 1", n) &&
                                  actor_ask(a, HUB, "PEXPIRE session%u 2000", n) &&
                                  await_reply(a, EDGE, "EXISTS session", n, ":") &&
                                  actor_pause(a, 400 * NANOS_MS) &&
                                  actor_ask(a, EDGE, "PERSIST session%u", n) &&
                                  actor_reply_is(a, ":1");
}

/* The hub has keys that no index names any more, so the edge gets all rows. */
static void operate(struct actor *a)
{
    (void)actor_pause(a, NANOS_SEC);
    (void)actor_create_link(a, "mode=merge keep=yes");
}

static void start(struct pair *p)
{
    static void (*const programs[])(struct actor * a) = {operate, add_to_sum, change_values,
                                                         reset_counters, renew_sessions};

    for (u32 i = 0; i < ARRAY_LEN(programs); i++) actor_start(p, programs[i]);
}

static const char *check_trials(struct actor *a, u32 side)
{
    struct state *s = state_of(a);

    for (u32 n = 0; n < TRIALS_MAX; n++) {
        (void)snprintf(s->problem, sizeof s->problem, "counter%u or session%u is wrong on side %u",
                       n, n, side);
        if (s->is_reset[n] &&
            !(actor_ask(a, side, "GET counter%u", n) && actor_reply_is(a, "$1\r\n1\r\n")))
            return s->problem;
        if (s->is_kept[n] &&
            !(actor_ask(a, side, "EXISTS session%u", n) && actor_reply_is(a, ":1")))
            return s->problem;
        a->pair->covered[LINKS_COVERED_MERGED_TRIALS] += (u64)s->is_reset[n] + s->is_kept[n];
    }
    return NULL;
}

static const char *audit(struct actor *a)
{
    static const char reads[] = "LRANGE list 0 -1\nSMEMBERS set\nGET string\nGET sum";
    const struct state *s = state_of(a);
    i64 sum;

    if (!actor_ask(a, HUB, reads)) return "the hub does not answer";
    str at_hub = str_copy(a->program.replies);
    bool is_equal = actor_ask(a, EDGE, reads) && str_equal(at_hub, a->program.replies);
    str_free(&at_hub);
    if (!is_equal) return "the sides differ";
    if (!program_take_number(&a->program.reply, &sum) || sum < s->acknowledged ||
        sum > s->attempted)
        return "the sum lacks increments, or has some twice";
    const char *problem = check_trials(a, HUB);
    return problem ? problem : check_trials(a, EDGE);
}

const struct link_scenario link_scenario_merge = {
    .name = "merge",
    .state_bytes = sizeof(struct state),
    .options = (const char *const[]){"consistency", "eventual", NULL},
    .start = start,
    .audit = audit};
