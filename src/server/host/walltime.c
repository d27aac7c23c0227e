#include "server/host/walltime.h"

#include "server/host/host.h"
#include "server/peers/traffic.h"

#include <inttypes.h>

#define ASK_EVERY  NANOS_SEC       /* another node's clock; and of who was just met ... */
#define ASK_SOON   (20 * NANOS_MS) /* ... until both connections stand */
#define MEETING    (500 * NANOS_MS)
#define SLOW       (4 * NANOS_MS)  /* an answer that took longer leaves much open, and a busy machine gives a better one soon: */
#define ASK_AGAIN  (50 * NANOS_MS) /* so it is asked for again, ... */
#define TRIES      5               /* ... and no more often, as nodes may be far apart */
#define PATIENCE   (3 * NANOS_SEC) /* after a start: with nodes that do not answer */
#define LOOK_EVERY NANOS_SEC
#define STEP_US    500 /* the own clock moved against the monotonic one: look at once */

struct walltime {
    struct self *self;
    struct replica_host *host;
    struct peers *peers;
    struct env *env;
    struct clock_judge judge;
    nanos started_at, ask_at, look_at, met_at;
    u32 tries;     /* left to ask for a better answer, until the next second's question */
    bool is_again; /* the next question is one of them */
    bool heard;    /* something new since the latest look */
    struct {
        node_id node;
        bool is_wrong;
    } said[CLOCK_NODES_MAX]; /* in the log */
    u32 said_count;
    bool said_disputed;
};

struct walltime *walltime_new(struct self *self, struct replica_host *host, struct peers *peers)
{
    const struct node_config *c = &self->config;
    struct walltime *w = mem_zalloc(sizeof *w);

    w->self = self;
    w->host = host;
    w->peers = peers;
    w->env = self->env;
    w->judge.offset_us_max = c->clock_offset_max / 1000;
    w->judge.drift_ppm = c->drift_ppm;
    w->started_at = env_mono(w->env);
    return w;
}

void walltime_free(struct walltime *w)
{
    mem_free(w);
}

void walltime_on_met(struct walltime *w)
{
    w->ask_at = 0;
    w->met_at = env_mono(w->env);
}

/* ---- questions and answers ---- */

static void send(struct walltime *w, node_id to, u16 type, const struct clock_frame *body)
{
    struct frame f = {.type = type, .may_overtake = true};
    struct buf *out = peers_begin(w->peers, to, &f, true);

    if (!out) return; /* asked again soon */
    clock_frame_encode(body, out);
    peers_end(w->peers);
}

/* Nodes of level 1 have no answer. */
static bool may_be_asked(const struct walltime *w, node_id node)
{
    return peers_is_connected(w->peers, node) && peers_level(w->peers, node) >= 2;
}

/* A node that has answered promptly since the latest meeting needs no question each ASK_SOON. */
static bool is_known_since_meeting(const struct walltime *w, node_id node)
{
    for (const struct clock_told *t = w->judge.told; t < w->judge.told + w->judge.count; t++)
        if (t->node == node) return t->heard_at >= w->met_at && 2 * t->error_us <= SLOW / 1000;
    return false;
}

static void ask_all(struct walltime *w, bool is_meeting)
{
    const struct node_config *c = &w->self->config;

    for (u32 i = 0; i < c->member_count; i++) {
        if (is_meeting && is_known_since_meeting(w, c->members[i].id)) continue;
        struct clock_frame question = {.asked_at = env_mono(w->env)};
        if (c->members[i].id != c->self && may_be_asked(w, c->members[i].id))
            send(w, c->members[i].id, FRAME_CLOCK, &question);
    }
}

static void ask_again(struct walltime *w, nanos now)
{
    if (!w->tries || w->ask_at <= now + ASK_AGAIN) return;
    w->tries--;
    w->is_again = true;
    w->ask_at = now + ASK_AGAIN;
}

err walltime_on_frame(struct walltime *w, node_id from, const struct frame *f, str body)
{
    struct clock_frame told;
    nanos now = env_mono(w->env);

    err e = clock_frame_decode(body, &told);
    if (e) return e;
    if (f->type == FRAME_CLOCK) {
        told.wall_us = env_wall_us(w->env);
        send(w, from, FRAME_CLOCK_REPLY, &told);
    } else if (told.asked_at >= w->started_at && told.asked_at <= now) {
        struct peer_traffic *traffic = peers_traffic(w->peers, from);
        if (traffic) timings_add(&traffic->round_trips, (now - told.asked_at) / 1000);
        clock_judge_hear(&w->judge, from, told.asked_at, now, told.wall_us);
        w->heard = true;
        if (now > told.asked_at + SLOW) ask_again(w, now);
    }
    return OK;
}

/* ---- the verdict ---- */

static bool is_member(const struct node_config *c, node_id node)
{
    for (u32 i = 0; i < c->member_count; i++)
        if (c->members[i].id == node) return true;
    return false;
}

/* Members that can tell their time, as far as is known. */
static u32 count_able(const struct walltime *w)
{
    const struct node_config *c = &w->self->config;
    u32 count = 1;

    for (u32 i = 0; i < c->member_count; i++)
        if (c->members[i].id != c->self) count += peers_level(w->peers, c->members[i].id) != 1;
    return count;
}

static bool *said_of(struct walltime *w, node_id node)
{
    u32 i = 0;

    while (i < w->said_count && w->said[i].node != node) i++;
    if (i == CLOCK_NODES_MAX) return NULL;
    if (i == w->said_count) {
        w->said_count++;
        w->said[i].node = node;
        w->said[i].is_wrong = false;
    }
    return &w->said[i].is_wrong;
}

static void say(struct walltime *w, node_id node)
{
    node_id self = w->self->config.self;
    bool is_wrong = clock_judge_is_wrong(&w->judge, node), *said = said_of(w, node ? node : self);

    if (!said || *said == is_wrong) return;
    *said = is_wrong;
    if (is_wrong)
        self_event(w->self, LOG_WARN,
                   "clock wrong node=%u ahead_ms=%" PRId64
                   ": the node leads no partition until its wall clock is corrected",
                   node ? node : self, clock_judge_offset_us(&w->judge, node) / 1000);
    else
        self_event(w->self, LOG_INFO, "clock right again node=%u", node ? node : self);
}

static void say_all(struct walltime *w)
{
    say(w, 0);
    for (u32 i = 0; i < w->judge.count; i++) say(w, w->judge.told[i].node);
    if (w->said_disputed == w->judge.is_disputed) return;
    w->said_disputed = w->judge.is_disputed;
    env_log(
        w->env, w->said_disputed ? LOG_WARN : LOG_INFO,
        w->said_disputed
            ? "clocks differ, and no majority of the reachable nodes agrees: synchronize the clocks"
            : "clocks of a majority agree again");
}

static void look(struct walltime *w, struct clock_reading r)
{
    const struct node_config *c = &w->self->config;
    bool was_wrong = w->judge.is_wrong, had_time = w->judge.has_time;

    for (u32 i = 0; i < w->judge.count;)
        if (is_member(c, w->judge.told[i].node))
            i++;
        else
            clock_judge_forget(&w->judge, w->judge.told[i].node);
    clock_judge_look(&w->judge, r, count_able(w), r.mono < w->started_at + PATIENCE);
    w->look_at = r.mono + LOOK_EVERY;
    w->heard = false;
    say_all(w);
    if (was_wrong != w->judge.is_wrong || had_time != w->judge.has_time) parts_touch_all(w->host->parts);
}

void walltime_turn(struct walltime *w, nanos now)
{
    struct clock_reading r = {.mono = env_mono(w->env), .wall_us = env_wall_us(w->env)};
    i64 moved = (i64)(r.wall_us - r.mono / 1000) - w->judge.own_base_us;

    if (now >= w->ask_at) {
        bool is_meeting = now < w->met_at + MEETING;
        w->ask_at = now + (is_meeting ? ASK_SOON : ASK_EVERY);
        if (!w->is_again) w->tries = TRIES;
        w->is_again = false;
        ask_all(w, is_meeting);
    }
    if (w->heard || !w->judge.has_time || now >= w->look_at || moved > STEP_US || moved < -STEP_US) look(w, r);
}

u64 walltime_us(const struct walltime *w, u64 past_us, bool *exact)
{
    return clock_judge_time_us(&w->judge, env_mono(w->env), past_us, exact);
}

static void gauge(struct buf *out, const char *name, const char *help, double value)
{
    buf_printf(out, "# HELP quorate_%s %s\n# TYPE quorate_%s gauge\nquorate_%s %.6g\n", name, help, name, name, value);
}

void walltime_metrics(const struct walltime *w, struct buf *out)
{
    gauge(out, "clock_offset_seconds",
          "Offset of this node's wall clock from the cluster's time; positive means ahead.",
          (double)clock_judge_offset_us(&w->judge, 0) / 1e6);
    u64 error_us = clock_judge_error_us(&w->judge, env_mono(w->env));
    if (error_us != UINT64_MAX)
        gauge(out, "clock_error_seconds",
              "Upper bound on the clock difference between this node and the others. clock-bound "
              "must be at least twice this value.",
              (double)error_us / 1e6);
    gauge(out, "clock_wrong",
          "1 while this node's clock offset exceeds --max-offset, so that the node leads no "
          "partition.",
          w->judge.is_wrong);
    gauge(out, "clocks_disputed", "1 while no majority of the nodes' wall clocks agrees.", w->judge.is_disputed);
}

const struct clock_judge *walltime_judge(const struct walltime *w)
{
    return &w->judge;
}
