/* What must be there in the end, by definition, beside what every replica has. */
#include "verify/sim/sides_internal.h"

#include "base/mem.h"
#include "model/core/core.h"
#include "replica/machine/entry.h"
#include "replica/part/preempt.h"
#include "replica/part/status.h"
#include "model/ring/ring.h"
#include "server/node/node_state.h"
#include "verify/sim/churn.h"
#include "verify/sim/host.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define SOON (2 * NANOS_SEC)

/* ---- at rest ---- */

static bool no(char *why, size_t size, const char *format, ...) PRINTF_LIKE(3, 4);
static bool no(char *why, size_t size, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(why, size, format, args);
    va_end(args);
    return false;
}

static const struct side *side_on(const struct world *w, u64 part, node_id node)
{
    const struct sides *s = w->sides;

    for (u32 i = 0; i < s->count; i++) {
        const struct side *r = s->items[i];
        const struct host *h = w->hosts[r->host - 1];
        if (r->id == part && r->part && h->up && h->node && node_self(h->node)->config.self == node)
            return r;
    }
    return NULL;
}

static bool part_rests(const struct world *w, const struct core_part *p, char *why, size_t size)
{
    const struct side *first = NULL;
    unsigned long long part = p->id;

    if (p->op.kind != CORE_OP_NONE)
        return no(why, size, "partition %llu: an operation is under way", part);
    for (u32 i = 0; i < p->member_count; i++) {
        const struct side *r = side_on(w, p->id, p->members[i].node);
        struct ring_stats stats;
        if (!r)
            return no(why, size, "partition %llu has no replica on node %u", part,
                      p->members[i].node);
        if (!first) first = r;
        if (!dots_equal(&r->clock, &first->clock))
            return no(why, size, "partition %llu: n%u and n%u do not have the same", part,
                      first->host, r->host);
        (void)ring_machine_stats(part_machine(r->part), &stats);
        if (stats.indexed || stats.expecting)
            return no(why, size,
                      "partition %llu: n%u remembers %llu changes, and %llu rows wait for some",
                      part, r->host, (unsigned long long)stats.indexed,
                      (unsigned long long)stats.expecting);
    }
    return true;
}

bool sides_rest(const struct world *w, const struct core *map, char *why, size_t size)
{
    u32 count;
    const struct core_part *const *parts = core_parts(map, &count);

    for (u32 i = 0; i < count; i++)
        if (core_part_traits(map, parts[i])->merges_writes && !part_rests(w, parts[i], why, size))
            return false;
    return true;
}

bool sides_are_equal(const struct world *w)
{
    const struct sides *s = w->sides;

    for (u32 i = 0; i < s->count; i++)
        for (u32 k = 0; k < i; k++) {
            const struct side *a = s->items[i], *b = s->items[k];
            if (a->id == b->id && a->part && b->part && !dots_equal(&a->clock, &b->clock))
                return false;
        }
    return true;
}

/* ---- what clients were told ---- */

/* A write that has chosen its replicas just before a move changes them is refused at once. */
enum { REFUSED_BY_MOVES_MAX = 2 };

void sides_check_answers(struct world *w, nanos since)
{
    const struct sides *s = w->sides;
    u32 late = 0, first = 0, refused = 0;

    for (u32 i = 1; i < s->asked_count; i++) {
        const struct asked *a = &s->asked[i];
        if (churn_drops(w, a->keyspace) || a->lacked_replicas) continue;
        if (a->at < since || (a->outcome == HISTORY_OK && a->answered - a->at <= SOON)) continue;
        if (a->met_move && a->answered - a->at <= SOON && ++refused <= REFUSED_BY_MOVES_MAX)
            continue;
        if (!late++) first = i;
    }
    if (late)
        world_violation(w,
                        "liveness: %u writes to both sides did not finish soon after healing; the "
                        "first: number %u, asked at %llu ms, outcome %u",
                        late, first, (unsigned long long)(s->asked[first].at / NANOS_MS),
                        s->asked[first].outcome);
}

/* ---- by definition ---- */

enum life { GONE, PERHAPS, ALIVE };

struct verdict {
    struct world *world;
    struct sides *sides;
    const struct side *at;    /* any of the replicas, as all are equal */
    const struct effect **of; /* this partition's that came to stay, by key and element */
    u32 count;
};

static bool dots_touch(const struct dots *d, struct dot_run run)
{
    struct dots both = {0};

    dots_add_run(&both, run);
    dots_meet(&both, d);
    bool any = both.count != 0;
    dots_done(&both);
    return any;
}

static int compare_effects(const void *a, const void *b)
{
    const struct effect *x = *(const struct effect *const *)a,
                        *y = *(const struct effect *const *)b;

    if (x->key != y->key) return x->key < y->key ? -1 : 1;
    if (x->element != y->element) return x->element < y->element ? -1 : 1;
    if (x->dots.actor != y->dots.actor) return x->dots.actor < y->dots.actor ? -1 : 1;
    return x->dots.first < y->dots.first ? -1 : x->dots.first > y->dots.first;
}

/* What `by` removed of `x`, as its replica had heard of it. Who has heard of an actor's increment has heard of those before. */
static enum life after(const struct verdict *v, const struct effect *x, const struct effect *by,
                       u32 from, u32 to)
{
    const struct heard *h = &v->sides->heards[by->heard];

    if (x->kind != EFFECT_ADDS)
        return dots_have(&h->surely, x->dots)     ? GONE
               : dots_touch(&h->perhaps, x->dots) ? PERHAPS
                                                  : ALIVE;
    enum life life = ALIVE;
    for (u32 i = from; i < to; i++) {
        const struct effect *later = v->of[i];
        if (later->kind != EFFECT_ADDS || later->dots.actor != x->dots.actor ||
            later->dots.first < x->dots.first)
            continue;
        if (dots_have(&h->surely, later->dots)) return GONE;
        if (dots_touch(&h->perhaps, later->dots)) life = PERHAPS;
    }
    return life;
}

/* Removals of the whole key stand before its elements. */
static enum life life_of(const struct verdict *v, u32 at, u32 key_from, u32 from, u32 to)
{
    const struct effect *x = v->of[at];
    enum life life = ALIVE;

    for (u32 i = key_from; i < to && life != GONE; i++) {
        const struct effect *by = v->of[i];
        bool removes = by->kind == EFFECT_REMOVES_KEY || (i >= from && by->kind != EFFECT_ADDS);
        if (i == at || !removes) continue;
        enum life now = after(v, x, by, from, to);
        life = now < life ? now : life;
    }
    return life;
}

struct expected {    /* of an element */
    bool must, may;  /* be there */
    i64 least, most; /* added up */
    u64 newest_hlc;  /* of those values that are there for certain */
    bool has_value;  /* one certainly is */
};

static void expect(const struct effect *x, enum life life, struct expected *out)
{
    i64 number = x->number;

    out->must |= life == ALIVE;
    out->may |= life != GONE;
    if (x->kind == EFFECT_ADDS) {
        if (life != GONE) out->most += number;
        if (life == ALIVE) out->least += number;
    } else if (life == ALIVE) {
        out->has_value = true;
        out->newest_hlc = u64_max(out->newest_hlc, x->hlc);
    }
}

/* Is this what one of its possible values and its increments come to? */
static bool fits(const struct verdict *v, const enum life *lives, u32 from, u32 to,
                 const struct expected *e, i64 value)
{
    if (!e->has_value && value >= e->least && value <= e->most) return true;
    for (u32 i = from; i < to; i++) {
        const struct effect *x = v->of[i];
        if (x->kind != EFFECT_WRITES || lives[i - from] == GONE || x->hlc < e->newest_hlc) continue;
        if (value - (i64)x->number >= e->least && value - (i64)x->number <= e->most) return true;
    }
    return false;
}

static void ask(const struct verdict *v, const str *argv, u32 argc, struct buf *out)
{
    struct machine *m = part_machine(v->at->part);
    struct buf body = {0};
    bool need_tick;

    entry_encode_command(0, argv, argc, &body);
    struct entry e = {.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND, .body = buf_str(&body)};
    buf_clear(out);
    part_finish_turn(v->at->part);
    if (m->ops->read(m, &e, 1, 1, out, &need_tick))
        world_violation(v->world, "n%u cannot read its own state", v->at->host);
    buf_done(&body);
}

/* The text of a reply that is one. False: null. */
static bool bulk_of(str reply, str *out)
{
    const u8 *end = reply.len > 1 && reply.at[0] == '$' && reply.at[1] != '-'
                        ? memchr(reply.at, '\n', reply.len)
                        : NULL;

    if (!end) return false;
    size_t head = (size_t)(end - reply.at) + 1;
    *out = str_from(reply.at + head, reply.len - head - 2);
    return true;
}

static void judge_element(const struct verdict *v, u32 key_from, u32 from, u32 to)
{
    const struct effect *x = v->of[from];
    const struct history *texts = v->world->history;
    str key = history_text(texts, x->key), element = history_text(texts, x->element), text = {0};
    enum life *lives = mem_zalloc_array(to - from, sizeof *lives);
    struct expected e = {0};
    struct buf reply = {0};
    i64 value = 0;
    bool is_set = key.at[key.len - 3] == 's', is_there,
         is_good = true; /* workload/carts.c names them */

    for (u32 i = from; i < to; i++) {
        if (v->of[i]->kind == EFFECT_REMOVES || v->of[i]->kind == EFFECT_REMOVES_KEY) continue;
        lives[i - from] = life_of(v, i, key_from, from, to);
        expect(v->of[i], lives[i - from], &e);
    }
    const str words[] = {x->element == HISTORY_NULL ? STR("GET")
                         : is_set                   ? STR("SISMEMBER")
                                                    : STR("HGET"),
                         key, element};
    ask(v, words, x->element == HISTORY_NULL ? 2 : 3, &reply);
    if (is_set) {
        is_there = str_equal(buf_str(&reply), STR(":1\r\n"));
    } else {
        is_there = bulk_of(buf_str(&reply), &text);
        is_good = !is_there || (str_to_i64(text, &value) && fits(v, lives, from, to, &e, value));
    }
    if (e.must && !is_there)
        world_violation(
            v->world,
            "partition %llu: %.*s %.*s is not there, and nobody who had heard of it removed it",
            (unsigned long long)x->part, STR_ARG(key), STR_ARG(element));
    else if (is_there && !e.may)
        world_violation(v->world,
                        "partition %llu: %.*s %.*s is there, though all of it was removed",
                        (unsigned long long)x->part, STR_ARG(key), STR_ARG(element));
    else if (!is_good)
        world_violation(
            v->world, "partition %llu: %.*s %.*s is %.*s: what was added comes to %lld to %lld%s",
            (unsigned long long)x->part, STR_ARG(key), STR_ARG(element), STR_ARG(text),
            (long long)e.least, (long long)e.most, e.has_value ? " beside a value" : "");
    buf_done(&reply);
    mem_free(lives);
}

static void judge_part(const struct verdict *v)
{
    u32 key_from = 0, from = 0;

    for (u32 i = 1; i <= v->count && !v->world->stopped; i++) {
        bool same_key = i < v->count && v->of[i]->key == v->of[from]->key;
        if (same_key && v->of[i]->element == v->of[from]->element) continue;
        judge_element(v, key_from, from, i);
        from = i;
        if (!same_key) key_from = i;
    }
}

/* ---- what was acknowledged ---- */

static void judge_answers(struct world *w, const u8 *times_stayed)
{
    const struct sides *s = w->sides;
    u32 outcomes[3] = {0};

    for (u32 i = 1; i < s->asked_count; i++) outcomes[s->asked[i].outcome]++;
    world_say(w, NULL, "of %u writes to both sides %u were acknowledged, %u refused, %u open",
              s->asked_count - 1, outcomes[HISTORY_OK], outcomes[HISTORY_FAILED],
              outcomes[HISTORY_UNKNOWN]);

    for (u32 i = 1; i < s->asked_count && !w->stopped; i++) {
        const struct asked *a = &s->asked[i];
        if (churn_drops(w, a->keyspace)) continue;
        if (a->outcome == HISTORY_OK && !times_stayed[i] && !a->was_idle)
            world_violation(w, "write %u was acknowledged at %llu ms, and is lost", i,
                            (unsigned long long)(a->answered / NANOS_MS));
        if (a->outcome == HISTORY_FAILED && times_stayed[i])
            world_violation(w, "write %u was refused at %llu ms, and is there", i,
                            (unsigned long long)(a->answered / NANOS_MS));
        if (times_stayed[i] > 1)
            world_violation(w, "write %u of %llu ms was done %u times", i,
                            (unsigned long long)(a->at / NANOS_MS), times_stayed[i]);
    }
}

static void final_part(struct world *w, const struct side *at, u8 *times_stayed)
{
    struct sides *s = w->sides;
    struct verdict v = {.world = w, .sides = s, .at = at};
    u32 last_heard = UINT32_MAX;

    v.of = mem_zalloc_array(s->effect_count + 1, sizeof(struct effect *));
    for (u32 i = 0; i < s->effect_count; i++) {
        const struct effect *x = &s->effects[i];
        if (x->part != at->id || !dots_have(&at->clock, x->dots)) continue;
        if (x->heard != last_heard)
            times_stayed[x->number]++; /* a command on several elements is one */
        last_heard = x->heard;
        v.of[v.count++] = x;
    }
    qsort(v.of, v.count, sizeof(struct effect *), compare_effects);
    if (v.count) judge_part(&v);
    mem_free(v.of);
}

void sides_final(struct world *w)
{
    struct sides *s = w->sides;
    u8 *times_stayed = mem_zalloc(s->asked_count + 1);

    for (u32 i = 0; i < s->count && !w->stopped; i++) {
        const struct side *r = s->items[i];
        u64 mine = 0, others;
        bool is_first = true;
        if (!r->part) continue;
        if (part_digest(r->part, &mine))
            world_violation(w, "n%u cannot read its own state", r->host);
        for (u32 k = 0; k < i; k++) {
            const struct side *before = s->items[k];
            if (before->id != r->id || !before->part) continue;
            is_first = false;
            if (part_digest(before->part, &others) || others != mine)
                world_violation(w, "partition %llu: n%u and n%u have the same dots, and other rows",
                                (unsigned long long)r->id, before->host, r->host);
        }
        world_trace(w, mine);
        if (is_first) final_part(w, r, times_stayed);
        if (is_first) sides_ttl_final(r);
    }
    judge_answers(w, times_stayed);
    mem_free(times_stayed);
}
