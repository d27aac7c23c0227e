/* mode=cache for a bucket. Each name has one writer, which numbers the versions in Content-Language, so
 * a response identifies its write. A read must reflect the writes that the source acknowledged more than
 * stale= before the read began, and all writes that were acknowledged through the cache.
 *
 * In some seeds the operator keeps dropping the link and creating a new one. Between two links, the
 * edge's bucket may hold only the writes that raced with the drop. */
#include "verify/sim/links/pair.h"

#include <stdio.h>

enum {
    NAMES = 12,
    WRITERS = 2,
    VERSIONS_MAX = 1024,
    LARGE_BYTES = 20000,
    OBJECT_BYTES_MAX = 18000,
    NOISE_NAME_BYTES = 1000
};

struct object_version {
    enum {
        UNKNOWN,
        ACKNOWLEDGED,
        REFUSED
    } outcome; /* an unknown write may take effect at any time */
    bool is_delete;
    u32 bytes;
    nanos required_from[2]; /* for reads on each side, if the write is acknowledged */
};

struct state {
    bool is_linked, serves_offline, relinks;
    nanos stale;
    u32 writer_count;
    u32 drops; /* that the operator has begun; the number in the link's name */
    struct object_history {
        struct object_version versions[VERSIONS_MAX]; /* version 0 stands for the empty bucket */
        u32 count;
        bool may_vanish; /* a late link may pass the operator's delete on to the source */
    } names[NAMES];
};

static struct state *state_of(const struct actor *a) { return a->pair->state; }

struct short_text {
    char at[24];
};

/* The letters spread the names over the partitions. */
static struct short_text name_text(u32 name)
{
    struct short_text text;

    (void)snprintf(text.at, sizeof text.at, "%c-object", 'a' + 2 * (int)name);
    return text;
}

static u8 byte_of(u32 name, u32 version, u32 at) { return (u8)(name + version * 31 + at % 251); }

/* Some names are hot, and other names are written once or never. */
static u32 choose_name(struct actor *a) { return actor_below(a, 1 + actor_below(a, NAMES)); }

/* ---- Writers ---- */

static u32 send_version(struct actor *a, u32 side, u32 name, u32 number)
{
    const struct object_version *v = &state_of(a)->names[name].versions[number];
    struct short_text key = name_text(name), label;
    struct buf body = {0};

    (void)snprintf(label.at, sizeof label.at, "%u", number);
    for (u32 at = 0; at < v->bytes; at++) buf_append_u8(&body, byte_of(name, number, at));
    u32 status = actor_ask_s3(
        a, side,
        &(struct actor_s3_request){v->is_delete ? "DELETE" : "PUT",
                                   key.at,
                                   {STR("content-language"), str_of(label.at)},
                                   buf_str(&body)});
    buf_done(&body);
    return status;
}

/* A large object takes long to fill, and a small object can replace the large one meanwhile. */
static void write_objects(struct actor *a)
{
    struct state *s = state_of(a);
    u32 own = s->writer_count++;

    while (actor_pause(a, 60 * NANOS_MS)) {
        u32 name = choose_name(a) / WRITERS * WRITERS + own;
        u32 side = s->is_linked && !actor_below(a, 2);
        struct object_history *n = &s->names[name];
        if (n->count == VERSIONS_MAX) continue;
        struct object_version *v = &n->versions[n->count];
        v->is_delete = !actor_below(a, 8);
        if (!v->is_delete && actor_below(a, 8)) /* the remaining objects are empty */
            v->bytes = actor_below(a, actor_below(a, 3) ? 100 : LARGE_BYTES);
        u32 drops = s->drops, status = send_version(a, side, name, n->count++);
        if (status / 100 == 4 || status == 503) v->outcome = REFUSED;
        if (status / 100 != 2 || (side && drops != s->drops)) continue; /* on either side */
        v->outcome = ACKNOWLEDGED;
        v->required_from[0] = actor_now(a);
        v->required_from[1] = side                ? actor_now(a)
                              : s->serves_offline ? NANOS_NEVER
                                                  : actor_now(a) + s->stale;
    }
}

/* Overflows the source's list of changed names while the link is down. */
static void fill_backlog(struct actor *a)
{
    char name[NOISE_NAME_BYTES + 1] = {0};

    memset(name, 'z', NOISE_NAME_BYTES);
    while (actor_pause(a, 4 * NANOS_MS))
        (void)actor_ask_s3(a, 0, &(struct actor_s3_request){.method = "PUT", .name = name});
}

/* ---- Readers ---- */

static bool may_be_read(const struct object_history *n, u32 number, u32 side, nanos began)
{
    if (n->versions[number].outcome != ACKNOWLEDGED) return n->versions[number].outcome == UNKNOWN;
    for (const struct object_version *v = n->versions + number + 1; v < n->versions + n->count; v++)
        if (v->outcome == ACKNOWLEDGED && v->required_from[side] <= began) return false;
    return true;
}

static bool may_be_absent(const struct object_history *n, u32 side, nanos began)
{
    for (u32 number = n->count; number--;)
        if (n->versions[number].is_delete && may_be_read(n, number, side, began)) return true;
    return n->may_vanish;
}

static bool has_bytes_of(const struct actor *a, u32 name, u32 number, u32 first)
{
    const struct object_version *v = &state_of(a)->names[name].versions[number];
    bool has = !v->is_delete && first + a->program.reply.len == v->bytes;

    for (u32 at = 0; has && at < a->program.reply.len; at++)
        has = a->program.reply.at[at] == byte_of(name, number, first + at);
    return has;
}

static bool is_from_cache(const struct actor *a)
{
    return program_http_field(&a->program, "x-quorate-cache").at;
}

/* Reads from the byte `first` on, and checks the response. *number 0: the name has no object. */
static bool read_object(struct actor *a, u32 side, u32 name, u32 first, i64 *number)
{
    const struct state *s = state_of(a);
    const struct object_history *n = &s->names[name];
    struct short_text key = name_text(name), range;
    struct actor_s3_request get = {.method = "GET", .name = key.at};
    nanos began = actor_now(a);
    bool was_linked = s->is_linked;
    u32 drops = s->drops;

    (void)snprintf(range.at, sizeof range.at, "bytes=%u-", first);
    if (first) get.field = (struct http_field){STR("range"), str_of(range.at)};
    u32 status = actor_ask_s3(a, side, &get);
    a->pair->covered[LINKS_COVERED_STALE_REFUSALS] += side && status == 503;
    if (status != 404 && status / 100 != 2) return false;
    bool is_local = side && !is_from_cache(a);
    bool may_be_old = program_may_read_old(&a->program, began);
    nanos as_of = may_be_old ? 0 : began; /* at time 0, no write is required */
    *number = 0;
    if (is_local && was_linked && drops == s->drops && !may_be_old)
        world_violation(a->pair->world, "objects: the edge reads %s without its link", key.at);
    else if (status != 404 &&
             !(str_to_i64(program_http_field(&a->program, "content-language"), number) &&
               *number > 0 && *number < n->count && has_bytes_of(a, name, (u32)*number, first)))
        world_violation(a->pair->world, "objects: side %u gives %s wrong bytes", side, key.at);
    else if (is_local && *number && n->versions[*number].outcome != UNKNOWN && !may_be_old)
        world_violation(a->pair->world, "objects: a copy of %s has outlived its link", key.at);
    else if (!is_local &&
             !(*number ? may_be_read(n, (u32)*number, side, as_of) : may_be_absent(n, side, as_of)))
        world_violation(a->pair->world,
                        "objects: side %u gives version %lld of %s, which was refused or replaced",
                        side, (long long)*number, key.at);
    a->pair->covered[LINKS_COVERED_OBJECT_HITS] += str_equal(
        program_http_field(&a->program, "x-quorate-cache"), STR("hit"));
    return true;
}

static void read_objects(struct actor *a)
{
    i64 number;

    while (actor_pause(a, 15 * NANOS_MS)) {
        u32 name = choose_name(a), first = actor_below(a, 4) ? 0 : actor_below(a, 80);
        (void)read_object(a, 1, name, first, &number);
    }
}

/* ---- The scenario ---- */

static bool create_link(struct actor *a, const char *size)
{
    const struct state *s = state_of(a);
    bool has_credentials = a->pair->sides[1].nodes[0]->config.link_credentials[0];

    return actor_ask(a, 1,
                     "Q.LINK CREATE link%u into=" PAIR_KEYSPACE " from=%s mode=cache timeout=1s "
                     "stale=%llums offline=%s size=%s object-max=%d%s",
                     s->drops, a->pair->sides[0].url, (unsigned long long)(s->stale / NANOS_MS),
                     s->serves_offline ? "serve" : "refuse", size, OBJECT_BYTES_MAX,
                     has_credentials ? " credentials=swarm" : "");
}

/* A new link needs an empty bucket. */
static void delete_local_objects(struct actor *a)
{
    i64 number;

    for (u32 name = 0; name < NAMES; name++) {
        if (!read_object(a, 1, name, 0, &number) || !number || is_from_cache(a)) continue;
        struct short_text key = name_text(name);
        state_of(a)->names[name].may_vanish = true;
        (void)actor_ask_s3(a, 1, &(struct actor_s3_request){.method = "DELETE", .name = key.at});
    }
}

/* Each link has a name of its own, so a DROP that has timed out cannot remove the next link. */
static void establish_link(struct actor *a)
{
    struct state *s = state_of(a);
    const char *size = actor_below(a, 2) ? "64kb" : "1mb";

    do {
        if (s->drops) (void)actor_ask(a, 1, "Q.LINK DROP link%u", s->drops - 1);
        if (s->drops && actor_below(a, 2)) delete_local_objects(a);
        s->is_linked = create_link(a, size);
        if (!s->is_linked) (void)actor_pause(a, 50 * NANOS_MS);
    } while (!s->is_linked && !a->program.is_cancelled);
}

static void operate(struct actor *a)
{
    struct state *s = state_of(a);

    establish_link(a);
    while (s->relinks && actor_pause(a, 1500 * NANOS_MS)) {
        s->is_linked = false;
        s->drops++;
        establish_link(a);
        a->pair->covered[LINKS_COVERED_RELINKS]++;
    }
}

static void start(struct pair *p)
{
    static void (*const programs[])(struct actor * a) = {operate,      write_objects, write_objects,
                                                         read_objects, read_objects,  read_objects};
    struct prng *chance = world_chance(p->world, CHANCE_WORKLOAD);
    struct state *s = p->state;

    s->stale = prng_between(chance, 5, 20) * 100 * NANOS_MS;
    s->serves_offline = chance_one_in(chance, 5);
    for (struct object_history *n = s->names; n < s->names + NAMES; n++)
        n->versions[n->count++] = (struct object_version){ACKNOWLEDGED, .is_delete = true};
    for (u32 i = 0; i < ARRAY_LEN(programs); i++) actor_start(p, programs[i]);
    if (chance_one_in(chance, 2)) actor_start(p, fill_backlog);
    s->relinks = chance_one_in(chance, 2);
}

static const char *audit(struct actor *a)
{
    i64 original, cached;

    for (u32 name = 0; name < NAMES; name++) {
        if (!read_object(a, 0, name, 0, &original) || !read_object(a, 1, name, 0, &cached))
            return "a side does not answer";
        if (original != cached) return "the cache keeps an old object";
    }
    return NULL;
}

const struct link_scenario link_scenario_objects = {.name = "objects",
                                                    .is_of_buckets = true,
                                                    .state_bytes = sizeof(struct state),
                                                    .start = start,
                                                    .audit = audit};
