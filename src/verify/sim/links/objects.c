/* mode=cache for a bucket. Each name has one writer, who numbers its versions in Content-Language, so a
 * read tells which write it has seen. It must have those that the source acknowledged more than stale=
 * before the read began, and all that were acknowledged through the cache. */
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
    nanos required_from[2]; /* on each side, once it is acknowledged */
};

struct state {
    bool is_linked, serves_offline;
    nanos stale;
    u32 writer_count;
    struct object_history {
        struct object_version versions[VERSIONS_MAX]; /* the first stands for the empty bucket */
        u32 count;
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

/* Some names are hot, and others are written once or never. */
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

/* A large object takes long to fill, and a small one replaces it quickly. */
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
        if (!v->is_delete && actor_below(a, 8)) /* the others are empty */
            v->bytes = actor_below(a, actor_below(a, 3) ? 100 : LARGE_BYTES);
        u32 status = send_version(a, side, name, n->count++);
        if (status / 100 == 4 || status == 503) v->outcome = REFUSED;
        if (status / 100 != 2) continue;
        v->outcome = ACKNOWLEDGED;
        v->required_from[0] = actor_now(a);
        v->required_from[1] = side                ? actor_now(a)
                              : s->serves_offline ? NANOS_NEVER
                                                  : actor_now(a) + s->stale;
    }
}

/* The source keeps only so many bytes of changed names. */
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
    return false;
}

static bool has_bytes_of(const struct actor *a, u32 name, u32 number, u32 first)
{
    const struct object_version *v = &state_of(a)->names[name].versions[number];
    bool has = !v->is_delete && first + a->reply.len == v->bytes;

    for (u32 at = 0; has && at < a->reply.len; at++)
        has = a->reply.at[at] == byte_of(name, number, first + at);
    return has;
}

/* Reads from the byte `first` on, and checks the response. *number 0: the name has no object. */
static bool read_object(struct actor *a, u32 side, u32 name, u32 first, i64 *number)
{
    const struct object_history *n = &state_of(a)->names[name];
    struct short_text key = name_text(name), range;
    struct actor_s3_request get = {.method = "GET", .name = key.at};
    nanos began = actor_now(a);

    (void)snprintf(range.at, sizeof range.at, "bytes=%u-", first);
    if (first) get.field = (struct http_field){STR("range"), str_of(range.at)};
    u32 status = actor_ask_s3(a, side, &get);
    a->pair->covered[LINKS_COVERED_STALE_REFUSALS] += side && status == 503;
    if (status != 404 && status / 100 != 2) return false;
    *number = 0;
    if (status != 404 &&
        !(str_to_i64(actor_s3_field(a, "content-language"), number) && *number > 0 &&
          *number < n->count && has_bytes_of(a, name, (u32)*number, first)))
        world_violation(a->pair->world, "objects: side %u gives %s wrong bytes", side, key.at);
    else if (*number ? !may_be_read(n, (u32)*number, side, began) : !may_be_absent(n, side, began))
        world_violation(a->pair->world,
                        "objects: side %u gives version %lld of %s, which was refused or replaced",
                        side, (long long)*number, key.at);
    a->pair->covered[LINKS_COVERED_OBJECT_HITS] += str_equal(actor_s3_field(a, "x-quorate-cache"),
                                                             STR("hit"));
    return true;
}

static void read_objects(struct actor *a)
{
    i64 number;

    while (actor_pause(a, 15 * NANOS_MS)) {
        u32 name = choose_name(a), first = actor_below(a, 4) ? 0 : actor_below(a, 80);
        if (state_of(a)->is_linked) (void)read_object(a, 1, name, first, &number);
    }
}

/* ---- The scenario ---- */

static void operate(struct actor *a)
{
    struct state *s = state_of(a);
    const char *size = actor_below(a, 2) ? "64kb" : "1mb";

    while (!a->is_cancelled &&
           !actor_ask(a, 1,
                      "Q.LINK CREATE link into=" PAIR_KEYSPACE " from=%s mode=cache timeout=1s "
                      "stale=%llums offline=%s size=%s object-max=%d",
                      a->pair->sides[0].url, (unsigned long long)(s->stale / NANOS_MS),
                      s->serves_offline ? "serve" : "refuse", size, OBJECT_BYTES_MAX))
        (void)actor_pause(a, 50 * NANOS_MS);
    s->is_linked = true;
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
