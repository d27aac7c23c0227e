/* See byte_window.h. */
#include "runtime/env/byte_window.h"

#include "base/mem.h"
#include "base/mutant.h"

#define NORMAL_FACTOR 16u /* without an active high owner, the least window is so much larger */
#define SMALL_DIVISOR 16u /* this part of the least window is a few bytes */
/* A full window would never see the least delay. So it drains now and then, as in BBR's ProbeRTT. */
#define PROBE_EVERY (2 * NANOS_SEC)
#define PROBE_TIME  (100 * NANOS_MS)

struct byte_lane { /* of one owner at one window */
    struct fair_lane fair;
    struct byte_lane *next; /* of the owner */
    struct byte_window *window;
    u64 held;
};

struct byte_window *byte_window_of(struct env *env, u32 id)
{
    struct byte_window **at = &env->owners->windows.first;

    while (*at && (*at)->id != id) at = &(*at)->next;
    if (*at) return *at;
    *at = mem_alloc(sizeof **at);
    **at = (struct byte_window){.env = env, .id = id, .clock = FAIR_CLOCK_START};
    list_init(&(*at)->holders);
    return *at;
}

void byte_windows_free(struct owners *all)
{
    for (struct byte_window *w; (w = all->windows.first); mem_free(w)) {
        all->windows.first = w->next;
        fair_queue_done(&w->waiting);
    }
}

void byte_lanes_free(struct owner *o)
{
    for (struct byte_lane *l; (l = o->byte_lanes); mem_free(l)) o->byte_lanes = l->next;
}

static u64 bytes_min(const struct byte_window *w) { return w->env->owners->windows.bytes_min; }

u64 byte_window_bytes(const struct byte_window *w, nanos now)
{
    bool has_high = w->has_high || now < w->env->owners->active.high_until;
    u64 least = bytes_min(w) * (has_high ? 1 : NORMAL_FACTOR);

    if (has_high && now % PROBE_EVERY < PROBE_TIME) return least;
    return u64_max(u64_min(w->estimate.bytes, bytes_min(w) * BYTE_WINDOW_GROWTH_MAX), least);
}

bool byte_window_applies(const struct byte_window *w, nanos now)
{
    return w->is_contended || owners_contend(w->env, now);
}

static bool has_room(const struct byte_window *w, nanos now)
{
    return w->held < byte_window_bytes(w, now) || !byte_window_applies(w, now);
}

static void count(struct byte_claim *c, u64 held, u64 granted, nanos now)
{
    struct byte_window *w = c->lane->window;
    u64 before = c->held + c->granted;

    w->held = w->held - before + held + granted;
    c->lane->held = c->lane->held - before + held + granted;
    w->granted = w->granted - c->granted + granted;
    c->held = held;
    c->granted = granted;
    if (before && held + granted >= before) return;
    c->changed_at = now;
    list_remove(&c->link);
    if (held || granted) list_push(&w->holders, &c->link);
}

static void charge(struct fair_lane *lane, u64 bytes)
{
    u64 weight = MUTANT(window_weight_ignored) ? OWNER_WEIGHT_DEFAULT : lane->owner->weight;

    fair_lane_advance(lane, lane->time + fair_time_of(bytes, weight));
}

/* A woken claim probably wants more, so no lane that is a window ahead goes before it has asked. */
static void grant(struct byte_window *w, const struct byte_claim *asking, nanos now)
{
    for (struct fair_item *item; (item = fair_queue_first(&w->waiting)) && has_room(w, now);) {
        struct byte_claim *c = CONTAINER_OF(item, struct byte_claim, item);
        u64 lead_max = fair_time_of(byte_window_bytes(w, now), OWNER_WEIGHT_DEFAULT);
        if (!w->granted) w->clock = u64_max(w->clock, c->lane->fair.time);
        if (c->lane->fair.time > w->clock + lead_max) return;
        fair_item_remove(item);
        charge(&c->lane->fair, c->wanted);
        count(c, c->held, c->wanted, now);
        if (c != asking) c->wake(c->context);
    }
}

void byte_windows_turn(struct env *env, nanos now)
{
    env->owners->windows.any_contended = false;
    for (struct byte_window *w = env->owners->windows.first; w; w = w->next) {
        env->owners->windows.any_contended |= w->is_contended;
        for (struct list *at; (at = list_first(&w->holders)) && !MUTANT(window_held_for_ever);) {
            struct byte_claim *c = CONTAINER_OF(at, struct byte_claim, link);
            if (now < c->changed_at + BYTE_WINDOW_HOLD_MAX) break;
            count(c, 0, 0, now);
        }
        grant(w, NULL, now);
    }
}

/* ---- claims ---- */

void byte_claim_init(struct byte_claim *c, struct byte_window *w, struct owner *o,
                     void (*wake)(void *context), void *context)
{
    struct byte_lane **at = &o->byte_lanes;

    while (*at && (*at)->window != w) at = &(*at)->next;
    if (!*at) {
        *at = mem_zalloc(sizeof **at);
        (*at)->window = w;
        fair_lane_init(&(*at)->fair, &w->waiting, o);
    }
    *c = (struct byte_claim){.lane = *at, .wake = wake, .context = context};
    list_init(&c->link);
    o->holders++;
}

void byte_claim_done(struct byte_claim *c)
{
    fair_item_remove(&c->item);
    count(c, 0, 0, 0);
    owner_release(c->lane->fair.owner);
}

static bool is_small(const struct byte_lane *l, u64 bytes)
{
    u64 most = bytes_min(l->window) / (l->fair.owner->is_high ? 2 : SMALL_DIVISOR);

    return l->held + bytes <= most && list_is_empty(&l->fair.items);
}

/* A lane is charged only while the window is full: what no owner wanted is a gift. */
bool byte_claim_take(struct byte_claim *c, u64 bytes, nanos now)
{
    struct fair_lane *lane = &c->lane->fair;
    struct byte_window *w = c->lane->window;

    if (!c->granted && (w->waiting.count || !has_room(w, now)) && !is_small(c->lane, bytes)) {
        c->wanted = u64_max(bytes, 1);
        if (c->item.lane) return false;
        if (list_is_empty(&lane->items))
            fair_lane_advance(lane, fair_time_min(lane->owner, w->clock, bytes_min(w)));
        fair_lane_push(lane, &c->item);
        grant(w, c, now);
        w->waits += !c->granted;
        if (!c->granted) return false;
    }
    if (c->granted && bytes > c->granted) charge(lane, bytes - c->granted);
    if (!c->held && !c->is_untimed) {
        c->timed_from = now;
        c->found_empty = w->held == w->granted && bytes <= bytes_min(w) / 2;
    }
    count(c, c->held + bytes, 0, now);
    return true;
}

void byte_claim_lower(struct byte_claim *c, u64 bytes, nanos now)
{
    struct byte_window *w = c->lane->window;

    if (bytes >= c->held) return;
    /* A queue or a large batch must not raise the least delay, and with it the window. */
    if (c->timed_from && (c->found_empty || now - c->timed_from < delay_least(&w->delay)))
        delay_note(&w->delay, now, now - c->timed_from);
    c->timed_from = 0;
    if (w->delay.since) window_note(&w->estimate, now, c->held - bytes, delay_least(&w->delay));
    count(c, bytes, c->granted, now);
    grant(w, NULL, now);
}

void byte_claim_return(struct byte_claim *c, u64 bytes, nanos now)
{
    count(c, u64_min(c->held, bytes), 0, now);
    grant(c->lane->window, NULL, now);
}
