/* mode=cache. Counters and lists only grow, so a read of the cache tells which writes it has seen. It
 * must have those that the source acknowledged more than stale= before the read began, and all that
 * were acknowledged through the cache. */
#include "verify/sim/links/pair.h"

#include <stdio.h>

enum { KEYS = 24, WRITES_MAX = 4096, NOISE_KEYS = 30, NOISE_KEY_BYTES = 1030 };

struct write {
    u32 key;
    i64 value;
    nanos required_from;
};

struct state {
    bool is_linked, serves_offline;
    nanos stale;
    struct write writes[WRITES_MAX];
    u32 write_count;
};

static struct state *state_of(const struct actor *a) { return a->pair->state; }
static bool is_list(u32 key) { return key % 4 == 3; }
static int letter_of(u32 key) { return 'a' + (int)key; }

/* Some keys are hot, and others are written once or never. */
static u32 choose_key(struct actor *a) { return actor_below(a, 1 + actor_below(a, KEYS)); }

static void write_keys(struct actor *a)
{
    struct state *s = state_of(a);

    while (actor_pause(a, 50 * NANOS_MS) && s->write_count < WRITES_MAX - PAIR_ACTORS_MAX) {
        struct write w = {.key = choose_key(a)};
        u32 side = s->is_linked && !actor_below(a, 3);
        bool is_transaction = !actor_below(a, 4);
        if (!actor_ask(a, side, "%s%s %c-key%s%s", is_transaction ? "MULTI\n" : "",
                       is_list(w.key) ? "RPUSH" : "INCR", letter_of(w.key),
                       is_list(w.key) ? " element" : "", is_transaction ? "\nEXEC" : ""))
            continue;
        if (is_transaction)
            a->program.reply = str_from(a->program.reply.at + strlen("*1\r\n"),
                                        a->program.reply.len - 4);
        if (!program_take_number(&a->program.reply, &w.value)) continue;
        w.required_from = side                ? actor_now(a)
                          : s->serves_offline ? NANOS_NEVER
                                              : actor_now(a) + s->stale;
        s->writes[s->write_count++] = w;
    }
}

static bool read_key(struct actor *a, u32 side, u32 key, i64 *value)
{
    return actor_ask(a, side, "%s %c-key", is_list(key) ? "LLEN" : "GET", letter_of(key)) &&
           program_take_number(&a->program.reply, value);
}

static void check_read(struct actor *a, u32 key, i64 value, nanos began)
{
    const struct state *s = state_of(a);

    for (const struct write *w = s->writes; w < s->writes + s->write_count; w++)
        if (w->key == key && w->value > value && w->required_from <= began)
            world_violation(a->pair->world,
                            "cache: %c-key is %lld, and %lld was due %llu ms before the read began",
                            letter_of(key), (long long)value, (long long)w->value,
                            (unsigned long long)((began - w->required_from) / NANOS_MS));
    a->pair->covered[LINKS_COVERED_CACHE_READS]++;
}

static void read_keys(struct actor *a)
{
    i64 value;

    while (actor_pause(a, 10 * NANOS_MS)) {
        u32 key = choose_key(a);
        nanos began = actor_now(a);
        if (!state_of(a)->is_linked) continue;
        if (read_key(a, 1, key, &value) && !program_may_read_old(&a->program, began))
            check_read(a, key, value, began);
        a->pair->covered[LINKS_COVERED_STALE_REFUSALS] += actor_reply_is(a, "-STALE");
    }
}

/* The feed has only names, so they are long. Being too long to cache, they cause no invalidation. */
static void fill_backlog(struct actor *a)
{
    struct buf pairs = {0};

    for (u32 i = 0; i < NOISE_KEYS; i++) buf_printf(&pairs, " {z}%0*u 1", NOISE_KEY_BYTES, i);
    while (actor_pause(a, 40 * NANOS_MS))
        (void)actor_ask(a, 0, "MSET%.*s", STR_ARG(buf_str(&pairs)));
    buf_done(&pairs);
}

static void operate(struct actor *a)
{
    struct state *s = state_of(a);
    char options[80];

    (void)snprintf(options, sizeof options, "backlog=1mb mode=cache stale=%llums offline=%s",
                   (unsigned long long)(s->stale / NANOS_MS),
                   s->serves_offline ? "serve" : "refuse");
    s->is_linked = actor_create_link(a, options);
}

static void start(struct pair *p)
{
    static void (*const programs[])(struct actor * a) = {operate, write_keys, write_keys, read_keys,
                                                         read_keys};
    struct prng *chance = world_chance(p->world, CHANCE_WORKLOAD);
    struct state *s = p->state;

    s->stale = prng_between(chance, 5, 20) * 100 * NANOS_MS;
    s->serves_offline = chance_one_in(chance, 5);
    for (u32 i = 0; i < ARRAY_LEN(programs); i++) actor_start(p, programs[i]);
    if (chance_one_in(chance, 2)) actor_start(p, fill_backlog);
}

static const char *audit(struct actor *a)
{
    i64 original, cached;

    for (u32 key = 0; key < KEYS; key++) {
        if (!read_key(a, 0, key, &original) || !read_key(a, 1, key, &cached))
            return "a side does not answer";
        if (original != cached) return "the cache keeps an old value";
    }
    return NULL;
}

const struct link_scenario link_scenario_cache = {
    .name = "cache", .state_bytes = sizeof(struct state), .start = start, .audit = audit};
