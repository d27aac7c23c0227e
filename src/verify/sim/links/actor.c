/* See pair.h. */
#include "verify/sim/links/pair.h"

#include <stdarg.h>
#include <stdio.h>

#define TIMEOUT        (2 * NANOS_SEC)
#define CREATE_TIMEOUT (10 * NANOS_SEC)

static void run_actor(struct program *p)
{
    struct actor *a = CONTAINER_OF(p, struct actor, program);

    a->run(a);
}

void actor_start(struct pair *p, void (*run)(struct actor *a))
{
    struct actor *a = mem_zalloc(sizeof *a);

    assert(p->actor_count < PAIR_ACTORS_MAX);
    p->actors[p->actor_count++] = a;
    a->pair = p;
    a->run = run;
    program_start(&a->program, p->world, 1000 + p->actor_count, run_actor);
}

void actor_free(struct actor *a)
{
    program_done(&a->program);
    mem_free(a);
}

/* ---- On the fiber ---- */

bool actor_pause(struct actor *a, nanos mean)
{
    if (a->program.world->options->drill)
        mean = u64_max(mean, 60 * NANOS_MS); /* its seeds are long */
    return program_pause(&a->program, mean) && !a->pair->is_over;
}

static bool exchange(struct actor *a, u32 side, str lines)
{
    nanos timeout = str_begins(lines, STR("Q.LINK CREATE")) ? CREATE_TIMEOUT : TIMEOUT;
    u32 count = 0;

    assert(lines.at);
    for (size_t i = 0; i < lines.len; i++) count += lines.at[i] == '\n';
    return program_exchange(&a->program, side, lines, count, timeout) && !actor_reply_is(a, "-");
}

static bool connect_to(struct actor *a, u32 side)
{
    const struct pair_side *s = &a->pair->sides[side];
    bool selects = !a->pair->scenario->is_of_buckets;

    if (!program_dial(&a->program, side, &s->nodes[actor_below(a, s->node_count)]->config))
        return false;
    if (exchange(a, side, selects ? STR("SELECT " PAIR_KEYSPACE "\n") : STR("PING\n"))) return true;
    program_hang_up(&a->program, side);
    return false;
}

bool actor_ask(struct actor *a, u32 side, const char *format, ...)
{
    struct buf lines = {0};
    va_list args;

    va_start(args, format);
    size_t len = (size_t)vsnprintf(NULL, 0, format, args);
    va_end(args);
    va_start(args, format);
    (void)vsnprintf((char *)buf_reserve(&lines, len + 1), len + 1, format, args);
    va_end(args);
    buf_extend(&lines, len);
    buf_append_u8(&lines, '\n');
    bool ok = !a->program.is_cancelled &&
              (program_is_connected(&a->program, side) || connect_to(a, side));
    a->program.reply = a->program.replies = STR("");
    ok = ok && exchange(a, side, buf_str(&lines));
    /* A node's wall clock may stay wrong, and S3 refuses the signatures of that node. */
    if (actor_reply_is(a, "-ELSEWHERE") ||
        actor_reply_is(a, "-LINK the other cluster answers: 403 RequestTimeTooSkewed"))
        program_hang_up(&a->program, side);
    a->pair->operations += ok;
    world_say(a->pair->world, a->program.host, "side %u: %.*s -> %.*s", side,
              (int)size_min(strcspn((const char *)buf_bytes(&lines), "\n"), 50),
              (const char *)buf_bytes(&lines), (int)size_min(a->program.reply.len, ok ? 4 : 200),
              (const char *)a->program.reply.at);
    buf_done(&lines);
    return ok;
}

bool actor_create_link(struct actor *a, const char *options)
{
    while (!actor_ask(a, 1, "Q.LINK CREATE link from=%s timeout=1s %s", a->pair->sides[0].url,
                      options)) {
        (void)actor_pause(a, 50 * NANOS_MS);
        if (a->program.is_cancelled) return false;
    }
    return true;
}
