/* See sides.h. */
#include "verify/sim/sides_internal.h"

#include "base/mem.h"
#include "model/kv/redis/covers.h"
#include "replica/machine/entry.h"
#include "replica/machine/spread.h"
#include "replica/part/status.h"
#include "model/ring/ring.h"
#include "server/node/node_state.h"
#include "verify/sim/churn.h"
#include "verify/sim/groups.h"
#include "verify/sim/host.h"
#include "verify/sim/links/links.h"

struct sides *sides_new(struct world *w)
{
    struct sides *s = mem_zalloc(sizeof *s);
    s->world = w;
    s->asked = mem_grow(s->asked, 0, &s->asked_cap, sizeof *s->asked);
    s->asked[s->asked_count++] = (struct asked){0}; /* numbers begin at 1 */
    return s;
}

static void side_free(struct side *r)
{
    dots_done(&r->clock);
    dots_done(&r->heard);
    dots_done(&r->lost);
    mem_free(r);
}

void sides_free(struct sides *s)
{
    if (!s) return;
    for (u32 i = 0; i < s->count; i++) side_free(s->items[i]);
    for (u32 i = 0; i < s->heard_count; i++) {
        dots_done(&s->heards[i].surely);
        dots_done(&s->heards[i].perhaps);
    }
    sides_ttl_free(s);
    mem_free(s->items);
    mem_free(s->effects);
    mem_free(s->heards);
    mem_free(s->asked);
    mem_free(s->reads);
    mem_free(s);
}

/* ---- what clients ask ---- */

#define MAP_DELAY (100 * NANOS_MS) /* until every node acts on a new map, without faults */

/* The replicas of removed nodes stay in the map until their replacements have caught up. Until a
 * move ends, a write needs a quorum of the old replicas too, so the new one does not count. */
static bool lacks_replicas(const struct world *w, u32 keyspace)
{
    const struct core *map = churn_map(w);
    const struct core_keyspace *k = map ? core_keyspace(map, keyspace) : NULL;

    for (u32 i = 0; k && i < k->part_count; i++) {
        const struct core_part *p = k->parts[i];
        u32 left = 0;
        for (u32 m = 0; m < p->member_count; m++) {
            bool is_new = p->op.kind == CORE_OP_MOVE && p->op.in == p->members[m].replica;
            left += !is_new && p->members[m].role == CORE_VOTER &&
                    groups_host(w, p->members[m].node);
        }
        if (left < k->settings[CORE_WRITE]) return true;
    }
    return false;
}

/* The node that takes a write learns of a replacement later than the metadata service. */
static bool lacked_replicas_lately(const struct world *w, u32 keyspace)
{
    for (u32 i = 0; i < w->sides->count; i++) {
        const struct side *r = w->sides->items[i];
        if (r->keyspace == keyspace && w->now < r->lacks_replicas_until) return true;
    }
    return lacks_replicas(w, keyspace);
}

u32 sides_ask(struct world *w, u32 keyspace)
{
    struct sides *s = w->sides;

    s->asked = mem_grow(s->asked, s->asked_count, &s->asked_cap, sizeof *s->asked);
    s->asked[s->asked_count] = (struct asked){
        .keyspace = keyspace,
        .at = w->now,
        .answered = NANOS_NEVER,
        .outcome = HISTORY_UNKNOWN,
        .lacked_replicas = lacked_replicas_lately(w, keyspace)};
    return s->asked_count++;
}

static bool is_moving(const struct world *w, u32 keyspace)
{
    const struct core *map = churn_map(w);
    const struct core_keyspace *k = map ? core_keyspace(map, keyspace) : NULL;

    for (u32 i = 0; k && i < k->part_count; i++)
        if (k->parts[i]->op.kind) return true;
    return false;
}

void sides_answered(struct world *w, u32 number, enum history_outcome outcome)
{
    struct asked *a = &w->sides->asked[number];

    a->answered = w->now;
    a->outcome = (u8)outcome;
    a->met_move = outcome == HISTORY_FAILED && is_moving(w, a->keyspace);
}

u32 sides_acknowledged(const struct world *w)
{
    const struct sides *s = w->sides;
    u32 count = 0;

    for (u32 i = 1; i < s->asked_count; i++) count += s->asked[i].outcome == HISTORY_OK;
    return count;
}

/* ---- what replicas do ---- */

struct verb {
    const char *name;
    u8 kind;
    u32 elements; /* so many of its words behind the key name one; 0: the key is its own */
};

static const struct verb verbs[] = {
    {"set", EFFECT_WRITES, 0},   {"incrby", EFFECT_ADDS, 0},     {"sadd", EFFECT_WRITES, 2},
    {"srem", EFFECT_REMOVES, 2}, {"hset", EFFECT_WRITES, 1},     {"hincrby", EFFECT_ADDS, 1},
    {"hdel", EFFECT_REMOVES, 2}, {"del", EFFECT_REMOVES_KEY, 0},
};

static u32 number_of(str word)
{
    u32 number = 0;
    size_t from = word.len;

    while (from && word.at[from - 1] >= '0' && word.at[from - 1] <= '9') from--;
    for (; from < word.len; from++) number = 10 * number + (u32)(word.at[from] - '0');
    return number;
}

static u32 remember_heard(struct side *r)
{
    struct sides *s = r->sides;

    s->heards = mem_grow(s->heards, s->heard_count, &s->heard_cap, sizeof *s->heards);
    struct heard *h = &s->heards[s->heard_count];
    *h = (struct heard){0};
    dots_copy(&h->surely, &r->clock);
    dots_copy(&h->perhaps, &r->heard);
    return s->heard_count++;
}

static void remember(struct side *r, const struct entry *e, const struct verb *v, const str *argv,
                     u32 argc, struct dot_run dots)
{
    struct sides *s = r->sides;
    struct history *texts = s->world->history;
    u32 count = v->elements ? v->elements : 1, heard = remember_heard(r);

    for (u32 i = 0; i < count; i++) {
        s->effects = mem_grow(s->effects, s->effect_count, &s->effect_cap, sizeof *s->effects);
        s->effects[s->effect_count++] = (struct effect){
            .part = r->id,
            .kind = v->kind,
            .key = history_intern(texts, argv[1]),
            .element = v->elements ? history_intern(texts, argv[2 + i]) : HISTORY_NULL,
            .number = number_of(argv[argc - 1]),
            .dots = dots,
            .hlc = e->hlc,
            .heard = heard,
            .host = r->host};
    }
}

/* A log that is read again after a crash does the same again. */
static bool was_remembered(const struct sides *s, struct dot_run dots)
{
    for (u32 i = s->effect_count; i > 0; i--) {
        const struct dot_run *d = &s->effects[i - 1].dots; /* an actor's numbers rise */
        if (d->actor == dots.actor) return d->first >= dots.first;
    }
    return false;
}

static void on_command(struct side *r, const struct entry *e, const str *argv, u32 argc,
                       const struct dots *now)
{
    struct sides *s = r->sides;
    struct dots new = {0};
    u32 at = 0, number = number_of(argv[argc - 1]);

    if (str_is_word(argv[0], "ring.merge") && argc == 2) {
        if (ring_news_clock(argv[1], &r->heard))
            world_violation(s->world, "n%u joined news that cannot be read", r->host);
        return;
    }
    while (at < ARRAY_LEN(verbs) && !str_is_word(argv[0], verbs[at].name)) at++;
    bool has_ttl = argc > 1 && sides_ttl_is_key(argv[1]);
    if (!has_ttl && (at == ARRAY_LEN(verbs) || !number || number >= s->asked_count)) return;
    dots_copy(&new, now);
    dots_remove(&new, &r->clock);
    if (has_ttl) {
        if (new.count) sides_ttl_note(r, e, argv, argc, new.runs[0]);
        dots_done(&new);
        return;
    }
    s->asked[number].was_done |= new.count != 0;
    s->asked[number].was_idle |= new.count == 0;
    if (new.count > 1)
        world_violation(s->world, "n%u changes something under dots of several", r->host);
    if (new.count && !was_remembered(s, new.runs[0]))
        remember(r, e, &verbs[at], argv, argc, new.runs[0]);
    dots_done(&new);
}

/* It lacked what the client had seen. */
static bool did_nothing(str reply)
{
    struct ring_sight sight;
    str news;

    bool is_behind = ring_sight_decode(spread_open(reply, &news), &sight) || sight.is_behind;
    dots_done(&sight.clock);
    return is_behind;
}

/* The scenario of sim/links checks the commands of a linked keyspace. */
static bool is_linked(const struct side *r)
{
    return swarm_links_keyspace_is(r->sides->world, r->keyspace);
}

static void on_apply(void *context, u64 index, u64 term, str bytes, str reply)
{
    struct side *r = context;
    struct dots now = {0};
    struct entry e;
    struct entry_command c;

    (void)index, (void)term;
    if (!bytes.len || entry_decode(bytes, &e) || e.op != ENTRY_COMMAND) return;
    struct reader in = reader_of(e.body);
    if (entry_decode_command(&in, &c)) return;
    const str *argv = c.argv;
    u32 argc = c.argc;
    struct span span;
    (void)kv_for_take(&argv, &argc, &span);
    if (argc > 3 && str_is_word(argv[0], "ring.see")) { /* a client's command is behind it */
        argv += 3;
        argc = did_nothing(reply) ? 0 : argc - 3;
    }
    ring_machine_clock(part_machine(r->part), &now);
    if (argc && !is_linked(r)) on_command(r, &e, argv, argc, &now);
    dots_copy(&r->clock, &now);
    dots_join(&r->heard, &now);
    entry_command_done(&c);
    dots_done(&now);
}

/* ---- they come and go ---- */

static struct side *side_of(struct sides *s, u32 host, u64 id)
{
    for (u32 i = 0; i < s->count; i++)
        if (s->items[i]->host == host && s->items[i]->id == id) return s->items[i];
    s->items = mem_grow(s->items, s->count, &s->cap, sizeof(struct side *));
    struct side *r = s->items[s->count++] = mem_zalloc(sizeof *r);
    r->sides = s;
    r->host = host;
    r->id = id;
    return r;
}

void sides_look(struct world *w, struct host *h)
{
    struct ring_stats stats;
    struct sides *s = w->sides;

    if (!s || node_is_joining(h->node) || node_failure(h->node)) return;
    for (u32 i = 0; i < s->count; i++) {
        struct partition *p = parts_find(node_parts(h->node), s->items[i]->id);
        if (s->items[i]->host == h->id && (!p || p->part != s->items[i]->part))
            s->items[i]->part = NULL;
    }
    for (u32 i = 0; i < parts_count(node_parts(h->node)); i++) {
        struct partition *p = parts_at(node_parts(h->node), i);
        if (!p->part || !ring_machine_stats(part_machine(p->part), &stats)) continue;
        struct side *r = side_of(s, h->id, p->id);
        if (lacks_replicas(w, r->keyspace)) r->lacks_replicas_until = w->now + MAP_DELAY;
        if (r->part == p->part) continue;
        const struct replica_row *row = replicas_find(&h->node->host.replicas, p->id);
        if (!row || row->replica != r->replica) dots_clear(&r->lost); /* a move fills a new one */
        r->replica = row ? row->replica : 0;
        r->part = p->part;
        r->keyspace = row ? row->keyspace : 0;
        ring_machine_clock(part_machine(p->part), &r->clock);
        part_observe(p->part, on_apply, r);
    }
}

void sides_end_of_life(struct world *w, struct host *h)
{
    struct sides *s = w->sides;

    for (u32 i = 0; s && i < s->count; i++)
        if (s->items[i]->host == h->id) s->items[i]->part = NULL;
}

static bool are_elsewhere(const struct sides *s, u64 part, const struct dots *dots, u32 but)
{
    bool found = false;

    for (u32 i = 0; i < s->count && !found; i++) {
        const struct side *r = s->items[i];
        found = r->id == part && r->host != but && r->part && dots_covers(&r->clock, dots) &&
                part_durable(r->part) == part_applied(r->part);
    }
    return found;
}

static bool is_elsewhere(const struct sides *s, const struct effect *e, u32 but)
{
    struct dots dot = {0};

    dots_add_run(&dot, e->dots);
    bool found = are_elsewhere(s, e->part, &dot, but);
    dots_done(&dot);
    return found;
}

bool sides_need(const struct world *w, const struct host *h)
{
    const struct sides *s = w->sides;

    for (u32 i = 0; s && i < s->effect_count; i++) {
        const struct effect *e = &s->effects[i];
        if (s->asked[e->number].outcome == HISTORY_OK && !is_elsewhere(s, e, h->id)) return true;
    }
    for (u32 i = 0; s && i < s->count; i++) {
        const struct side *r = s->items[i];
        if (is_linked(r) && r->host == h->id && !are_elsewhere(s, r->id, &r->clock, h->id))
            return true;
    }
    return false;
}
