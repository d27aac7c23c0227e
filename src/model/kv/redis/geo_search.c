/* Places that are near: GEOSEARCH, GEOSEARCHSTORE, and the older GEORADIUS and its kin. */
#include "model/kv/redis/geo.h"

#include "base/mem.h"

#include <stdlib.h>

#define STEPS_PER_PLACE 5 /* a distance */
#define EDGES_PER_STEP  32

enum geo_command {
    GEO_STORES = BIT(0),    /* knows STORE and STOREDIST */
    GEO_SEARCHES = BIT(1),  /* has words for the center and the shape */
    GEO_KEEPS = BIT(2),     /* GEOSEARCHSTORE: the first key is where to */
    GEO_BY_MEMBER = BIT(3), /* the center is a member, without a word */
    GEO_ALL = BIT(4),
};

enum geo_flags {
    WITH_DIST = BIT(0),
    WITH_HASH = BIT(1),
    WITH_COORD = BIT(2),
    ANY = BIT(3),
    ASC = BIT(4),
    DESC = BIT(5),
    FROM_MEMBER = BIT(6),
    FROM_POINT = BIT(7),
    BY_RADIUS = BIT(8),
    BY_BOX = BIT(9),
    KEEP_DIST = BIT(10),
    BY_POLYGON = BIT(11),
};

struct geo_query {
    struct kv_call *call;
    struct value *x;
    u32 command, flags;
    const str *to;
    struct geo_shape shape;
    struct geo_point *vertices; /* owned */
    double unit;
    i64 count; /* 0: all */
};

/* ---- arguments: those that take some reply themselves when they are wrong ---- */

static bool read_member(struct geo_query *q, u32 at)
{
    struct kv_call *c = q->call;
    struct zset_place p;

    if (!q->x->found) return true; /* the reply will be empty */
    if (!kv_ok(c, zset_find(q->x, c->argv[at], &p))) return false;
    if (p.found)
        q->shape.center = geo_of_score(p.score);
    else
        resp_error(&c->w, "ERR could not decode requested zset member");
    return p.found;
}

static bool read_radius(struct geo_query *q, u32 at)
{
    struct kv_call *c = q->call;

    if (!zsets_get_score(c, c->argv[at], "need numeric radius", &q->shape.radius)) return false;
    if (q->shape.radius < 0) {
        resp_error(&c->w, "ERR radius cannot be negative");
        return false;
    }
    if (!geo_get_unit(c, c->argv[at + 1], &q->unit)) return false;
    q->shape.radius *= q->unit;
    return true;
}

static bool read_box(struct geo_query *q, u32 at)
{
    struct kv_call *c = q->call;

    if (!zsets_get_score(c, c->argv[at], "need numeric width", &q->shape.width) ||
        !zsets_get_score(c, c->argv[at + 1], "need numeric height", &q->shape.height))
        return false;
    if (q->shape.width < 0 || q->shape.height < 0) {
        resp_error(&c->w, "ERR height or width cannot be negative");
        return false;
    }
    if (!geo_get_unit(c, c->argv[at + 2], &q->unit)) return false;
    q->shape.is_box = true;
    q->shape.width *= q->unit;
    q->shape.height *= q->unit;
    return true;
}

static bool read_point(struct geo_query *q, u32 at)
{
    return geo_get_point(q->call, at, &q->shape.center);
}

/* The number of vertices, then their coordinates. */
static bool read_polygon(struct geo_query *q, u32 at)
{
    struct kv_call *c = q->call;
    i32 count;

    if (!kv_get_int(c, c->argv[at], "invalid number of vertices", &count)) return false;
    if (count < 3 || (u32)count > (c->argc - at - 1) / 2) {
        resp_error(&c->w, "ERR GEOSEARCH BYPOLYGON must have at least 3 vertices");
        return false;
    }
    mem_free(q->vertices);
    q->vertices = mem_zalloc_array((u32)count, sizeof *q->vertices);
    for (u32 i = 0; i < (u32)count; i++)
        if (!geo_get_point(c, at + 1 + 2 * i, &q->vertices[i])) return false;
    if (!kv_charge(c, (u64)count * STEPS_PER_PLACE)) return false;
    q->shape.vertices = q->vertices;
    q->shape.vertex_count = (u32)count;
    q->shape.center = geo_centroid(q->vertices, (u32)count);
    return true;
}

static bool read_count(struct geo_query *q, u32 at)
{
    if (!kv_get_i64(q->call, q->call->argv[at], &q->count)) return false;
    if (q->count <= 0) resp_error(&q->call->w, "ERR COUNT must be > 0");
    return q->count > 0;
}

static bool read_key(struct geo_query *q, u32 at)
{
    q->to = &q->call->argv[at];
    return true;
}

/* A word, how many arguments follow it, which commands know it, and which flags it clears or does not
 * stand beside. */
static const struct geo_option {
    const char *word;
    u32 values, commands, flag, clears, excludes;
    bool (*read)(struct geo_query *q, u32 at);
} options[] = {
    {"withdist", 0, GEO_ALL, WITH_DIST, 0, 0, NULL},
    {"withhash", 0, GEO_ALL, WITH_HASH, 0, 0, NULL},
    {"withcoord", 0, GEO_ALL, WITH_COORD, 0, 0, NULL},
    {"any", 0, GEO_ALL, ANY, 0, 0, NULL},
    {"asc", 0, GEO_ALL, ASC, DESC, 0, NULL},
    {"desc", 0, GEO_ALL, DESC, ASC, 0, NULL},
    {"count", 1, GEO_ALL, 0, 0, 0, read_count},
    {"store", 1, GEO_STORES, 0, KEEP_DIST, 0, read_key},
    {"storedist", 1, GEO_STORES, KEEP_DIST, 0, 0, read_key},
    {"storedist", 0, GEO_KEEPS, KEEP_DIST, 0, 0, NULL},
    {"frommember", 1, GEO_SEARCHES, FROM_MEMBER, 0, FROM_POINT | BY_POLYGON, read_member},
    {"fromlonlat", 2, GEO_SEARCHES, FROM_POINT, 0, FROM_MEMBER | BY_POLYGON, read_point},
    {"byradius", 2, GEO_SEARCHES, BY_RADIUS, 0, BY_BOX | BY_POLYGON, read_radius},
    {"bybox", 3, GEO_SEARCHES, BY_BOX, 0, BY_RADIUS | BY_POLYGON, read_box},
    {"bypolygon", 2, GEO_SEARCHES, BY_POLYGON, 0, FROM_MEMBER | FROM_POINT | BY_RADIUS | BY_BOX,
     read_polygon},
};

static const struct geo_option *find_option(const struct geo_query *q, u32 at)
{
    const struct kv_call *c = q->call;

    for (u32 i = 0; i < ARRAY_LEN(options); i++) {
        const struct geo_option *o = &options[i];
        if (o->flag == BY_POLYGON && c->view->old_rules) continue;
        if (str_is_word(c->argv[at], o->word) && o->commands & q->command &&
            at + o->values < c->argc && !(q->flags & o->excludes))
            return o;
    }
    return NULL;
}

static bool read_options(struct geo_query *q, u32 at)
{
    while (at < q->call->argc) {
        const struct geo_option *o = find_option(q, at);
        if (!o) {
            kv_reply_syntax_error(q->call);
            return false;
        }
        if (o->read && !o->read(q, at + 1)) return false;
        q->flags = (q->flags & ~o->clears) | o->flag;
        at += o->flag == BY_POLYGON ? 2 + 2 * q->shape.vertex_count : 1 + o->values;
    }
    return true;
}

/* What does not go together. */
static bool check_options(struct geo_query *q)
{
    struct kv_call *c = q->call;
    str name = c->argv[0];

    if (q->to && q->flags & (WITH_DIST | WITH_HASH | WITH_COORD))
        resp_errorf(&c->w, "ERR %s is not compatible with WITHDIST, WITHHASH and WITHCOORD options",
                    q->command & GEO_KEEPS ? "GEOSEARCHSTORE" : "STORE option in GEORADIUS");
    else if (q->command & GEO_SEARCHES && !(q->flags & (FROM_MEMBER | FROM_POINT | BY_POLYGON)))
        resp_errorf(&c->w, "ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for %.*s",
                    STR_ARG(name));
    else if (q->command & GEO_SEARCHES && !(q->flags & (BY_RADIUS | BY_BOX | BY_POLYGON)))
        resp_errorf(&c->w, "ERR exactly one of BYRADIUS and BYBOX can be specified for %.*s",
                    STR_ARG(name));
    else if (q->flags & ANY && !q->count)
        resp_error(&c->w, "ERR the ANY argument requires COUNT argument");
    else
        return true;
    return false;
}

/* ---- the search ---- */

struct place {
    str member; /* borrowed */
    struct geo_point at;
    double score, distance;
    u32 number;
};

struct places {
    struct place *all;
    u32 count, cap;
};

static bool is_enough(const struct geo_query *q, const struct places *found)
{
    return q->flags & ANY && found->count >= (u64)q->count;
}

static bool search_cell(struct geo_query *q, struct geo_range cell, struct places *found)
{
    struct kv_call *c = q->call;
    struct zset_walk w;
    struct zset_member m;
    u64 from, to, steps = STEPS_PER_PLACE + q->shape.vertex_count / EDGES_PER_STEP;
    double distance;

    if (!kv_ok(c, zset_count_below(q->x, (double)cell.from, false, &from)) ||
        !kv_ok(c, zset_count_below(q->x, (double)cell.to, false, &to)))
        return false;
    if (from == to) return true;
    if (!kv_ok(c, zset_walk_at(q->x, from, &w))) return false;
    while (w.at < to && !is_enough(q, found)) {
        if (!kv_charge(c, steps) || !kv_ok(c, zset_next(&w, &m))) return false;
        struct geo_point p = geo_of_score(m.score);
        if (!geo_has(&q->shape, p, &distance)) continue;
        found->all = mem_grow(found->all, found->count, &found->cap, sizeof *found->all);
        found->all[found->count] = (struct place){m.member, p, m.score, distance, found->count};
        found->count++;
    }
    return true;
}

static int compare_places(const void *a, const void *b)
{
    const struct place *x = a, *y = b;

    if (x->distance != y->distance) return x->distance < y->distance ? -1 : 1;
    return x->number < y->number ? -1 : 1;
}

static int compare_backwards(const void *a, const void *b)
{
    const struct place *x = a, *y = b;

    if (x->distance != y->distance) return x->distance > y->distance ? -1 : 1;
    return x->number < y->number ? -1 : 1;
}

static bool search(struct geo_query *q, struct places *found)
{
    struct geo_range cells[GEO_CELLS];
    u32 count = geo_cover(&q->shape, cells);
    bool sorts = q->flags & (ASC | DESC) || (q->count && !(q->flags & ANY));

    for (u32 i = 0; i < count && !is_enough(q, found); i++)
        if (!search_cell(q, cells[i], found)) return false;
    if (!kv_charge(q->call, found->count)) return false;
    if (sorts && found->count)
        meter_sort(view_meter(q->call->view), found->all, found->count, sizeof *found->all,
                   q->flags & DESC ? compare_backwards : compare_places);
    if (q->count && found->count > (u64)q->count) found->count = (u32)q->count;
    return true;
}

/* ---- the end ---- */

static void store(struct geo_query *q, const struct places *found)
{
    struct members all = {0};
    bool is_new;

    for (u32 i = 0; i < found->count; i++) {
        const struct place *p = &found->all[i];
        members_put(&all, p->member, &is_new)->score = q->flags & KEEP_DIST ? p->distance / q->unit
                                                                            : p->score;
    }
    struct zset_member *sorted = zsets_sort(q->call->view, &all);
    zsets_store(q->call, *q->to, sorted, all.count);
    mem_free(sorted);
    members_done(&all);
}

static void reply(struct geo_query *q, const struct places *found)
{
    struct kv_call *c = q->call;
    size_t start = c->w.out->len;
    u32 more = (u32)__builtin_popcount(q->flags & (WITH_DIST | WITH_HASH | WITH_COORD));

    resp_array(&c->w, found->count);
    for (u32 i = 0; i < found->count && kv_reply_fits(c, start); i++) {
        const struct place *p = &found->all[i];
        view_work(c->view, METER_ROW);
        if (more) resp_array(&c->w, 1 + more);
        resp_bulk(&c->w, p->member);
        if (q->flags & WITH_DIST) geo_reply_distance(c, p->distance / q->unit);
        if (q->flags & WITH_HASH) resp_integer(&c->w, (i64)p->score);
        if (q->flags & WITH_COORD) geo_reply_point(c, p->at);
    }
}

/* Center and radius where they have no words; *at: what is behind them. */
static bool read_fixed(struct geo_query *q, u32 *at)
{
    bool by_member = q->command & GEO_BY_MEMBER;

    if (q->command & GEO_SEARCHES) return true;
    if (by_member ? !read_member(q, *at) : !read_point(q, *at)) return false;
    *at += by_member ? 3 : 4;
    return (by_member && !q->x->found) || read_radius(q, *at - 2);
}

static void run(struct kv_call *c, u32 command)
{
    u32 key = command & GEO_KEEPS ? 2 : 1, at = key + 1;
    struct value x;
    struct places found = {0};
    struct geo_query q = {.call = c,
                          .x = &x,
                          .command = command | GEO_ALL,
                          .to = command & GEO_KEEPS ? &c->argv[1] : NULL,
                          .unit = 1};

    if (!kv_open(c, c->argv[key], HEAD_TYPE_ZSET, &x)) return;
    bool good = read_fixed(&q, &at) && read_options(&q, at) && check_options(&q);
    if (good && x.found) good = search(&q, &found);
    if (good && q.to)
        store(&q, &found);
    else if (good)
        reply(&q, &found);
    mem_free(found.all);
    mem_free(q.vertices);
    value_close(&x);
}

void cmd_georadius(struct kv_call *c) { run(c, GEO_STORES); }
void cmd_georadius_ro(struct kv_call *c) { run(c, 0); }
void cmd_georadiusbymember(struct kv_call *c) { run(c, GEO_STORES | GEO_BY_MEMBER); }
void cmd_georadiusbymember_ro(struct kv_call *c) { run(c, GEO_BY_MEMBER); }
void cmd_geosearch(struct kv_call *c) { run(c, GEO_SEARCHES); }
void cmd_geosearchstore(struct kv_call *c) { run(c, GEO_SEARCHES | GEO_KEEPS); }
