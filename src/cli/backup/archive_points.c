/* Takes the recovery points: archive_agent.h. This thread never waits for the repository, and only
 * briefly for a node. A node that is late for a hold is left out until it has been dialled again. */
#include "cli/backup/archive_agent.h"

#include "base/hash.h"
#include "base/mutant.h"
#include "base/percent.h"
#include "cli/backup/archive_chains.h"
#include "cli/common/verbs.h"

#define QUEUE_BYTES_MAX (256 * MIB)
#define DECIDE_WITHIN   (3 * NANOS_SEC)
#define REDIAL_AFTER    (200 * NANOS_MS)

enum {
    INTERVAL_MS = 900, /* one missed point leaves no gap */
    HOLD_MS = 25,      /* at least so long the agent waits for a node's answer to a hold */
    HOLD_MS_MAX = 500,
    HOLDS_PER_INTERVAL = INTERVAL_MS /
                         HOLD_MS, /* a cluster with longer round trips gets fewer points */
    RETRY_MS = 150,
    RETRIES_MAX = 8,
    ANSWER_MS = 1000,
    DIAL_MS = 5000,
};

struct point_taker {
    struct archive_nodes nodes;
    struct archive_report *reports; /* borrow from the nodes' answers */
    u32 report_count, report_cap;
    u64 epoch;                  /* of which the agent's map has all that a restore needs */
    u32 retries, usual_missing; /* keyspaces that no quick retry has completed */
    u64 queued_digest;          /* of the latest point's map */
    bool is_map_stale;
    struct problem problem;
};

void archive_points_free(struct point_taker *t)
{
    if (!t) return;
    archive_nodes_done(&t->nodes);
    mem_free(t->reports);
    mem_free(t);
}

/* ---- The map ---- */

/* The agent's own reports raise the epoch, and the page leaves the schedules out. */
static u64 digest_of(str page)
{
    struct core_map map;
    struct core_object first;
    struct core_cluster cluster;
    struct buf row = {0};

    if (core_map_decode(page, &map) || !core_map_next(&map, &first) ||
        core_cluster_decode(first.row, &cluster))
        return 0;
    cluster.epoch = 0;
    core_cluster_encode(&cluster, &row);
    str rest = reader_str(&map.objects, reader_left(&map.objects));
    u64 digest = hash_mix(hash64(buf_bytes(&row), row.len), hash64(rest.at, rest.len));
    buf_done(&row);
    return digest;
}

static bool take_map(struct archive_agent *a, struct buf *page)
{
    struct shared_map *m = mem_zalloc(sizeof *m);

    *m = (struct shared_map){1, core_new(NULL), *page, digest_of(buf_str(page))};
    *page = (struct buf){0};
    bool ok = !core_copy_take(m->core, buf_str(&m->page)) && !core_copy_done(m->core) &&
              core_cluster(m->core);
    if (ok) a->points->epoch = core_cluster(m->core)->epoch;
    if (ok && (!a->map || a->map->digest != m->digest)) {
        archive_lock(a);
        struct shared_map *old = a->map;
        a->map = m;
        m = old;
        archive_unlock(a);
    }
    shared_map_release(m);
    return ok || problem_set(&a->points->problem, "the cluster map needs a newer program");
}

static bool read_map(struct archive_agent *a, struct archive_node *n)
{
    struct http_request q = archive_node_request(n, a->env, "/v1/archive/map", STR(""), DIAL_MS);
    struct http_answer answer;

    q.method = "GET";
    http_ask(&q, &answer);
    bool ok = archive_answer_is_good(n, &answer)
                  ? take_map(a, &answer.body)
                  : problem_set(&a->points->problem, "%s", answer.problem);
    http_answer_done(&answer);
    return ok;
}

/* All addresses may have changed, so the agent also asks the node of its command line. */
static bool read_first_map(struct archive_agent *a, struct http_place place)
{
    struct archive_node seed = {.place = place};
    bool ok = read_map(a, &seed);

    line_close(&seed.session.line);
    return ok;
}

static bool has_map(struct archive_agent *a, u64 epoch)
{
    struct point_taker *t = a->points;

    for (u32 i = 0; i < t->report_count && t->epoch != epoch; i++)
        if (t->reports[i].epoch == epoch)
            (void)read_map(a, archive_nodes_get(&t->nodes, a->map->core, t->reports[i].node));
    return t->epoch == epoch;
}

/* ---- Connections ---- */

/* A new node may have the address of a lost one. The agent must not ask that node under both ids,
 * because only the first release gets the positions of a hold. */
static bool read_report(const struct archive_node *n, struct archive_report *out)
{
    return archive_report_decode(buf_str(&n->answer.body), out) && out->node == n->id;
}

/* The first request also logs in, so the second measures the round trip. */
static void dial(struct archive_node *n, struct tool_env *env)
{
    static const char *const paths[] = {"/v1/archive/release?id=0",
                                        "/v1/archive/hold?id=0&for-ms=0"};

    n->is_ready = true;
    for (u32 i = 0; i < ARRAY_LEN(paths) && n->is_ready; i++) {
        struct http_request q = archive_node_request(n, env, paths[i], STR(""), DIAL_MS);
        nanos began = tool_now(env);
        http_answer_done(&n->answer);
        http_ask(&q, &n->answer);
        n->round_trip = tool_now(env) - began;
        n->is_ready = archive_answer_is_good(n, &n->answer) &&
                      (i || read_report(n, &(struct archive_report){0}) ||
                       MUTANT(archive_asks_reused_address));
    }
    n->retry_at = n->is_ready ? 0 : tool_now(env) + REDIAL_AFTER;
    n->is_dialling = false;
}

static void *dial_in_thread(void *node)
{
    dial(node, NULL);
    return NULL;
}

static bool is_ready(const struct archive_node *n) { return !n->is_dialling && n->is_ready; }

/* Returns how long the hold may wait for the slowest node. */
static u32 dial_nodes(struct archive_agent *a)
{
    struct point_taker *t = a->points;
    u32 count;
    const struct core_node *const *rows = core_nodes(a->map->core, &count);
    nanos slowest = 0;

    for (u32 i = 0; i < count; i++) {
        if (rows[i]->state == CORE_REMOVED) continue;
        struct archive_node *n = archive_nodes_get(&t->nodes, a->map->core, rows[i]->id);
        if (is_ready(n)) slowest = u64_max(slowest, n->round_trip);
        if (n->is_dialling || n->is_ready || !n->place.port || tool_now(a->env) < n->retry_at)
            continue;
        if (n->answer.refused || n->answer.status == 404)
            (void)problem_set(&t->problem, "%s", n->answer.problem);
        if (n->has_thread) pthread_join(n->thread, NULL);
        n->is_dialling = true;
        n->has_thread = !a->env && !pthread_create(&n->thread, NULL, dial_in_thread, n);
        if (!n->has_thread) dial(n, a->env);
    }
    return (u32)u64_min(u64_max(HOLD_MS, 2 * slowest / NANOS_MS), HOLD_MS_MAX);
}

typedef void (*body_fn)(struct archive_agent *a, const struct archive_node *n, struct buf *out);

/* All requests leave before the first answer is read. `asked` has the nodes, and keeps those that answer. */
static void ask_all(struct archive_agent *a, struct archive_nodes *asked, const char *path,
                    body_fn make_body, u32 wait_ms)
{
    nanos began = tool_now(a->env), deadline = began + wait_ms * NANOS_MS;
    struct buf body = {0};
    u32 kept = 0;

    for (u32 i = 0; i < asked->count; i++) {
        struct archive_node *n = asked->at[i];
        buf_clear(&body);
        if (make_body) make_body(a, n, &body);
        struct http_request q = archive_node_request(n, a->env, path, buf_str(&body), wait_ms);
        http_answer_done(&n->answer);
        http_send(&q, &n->answer);
    }
    for (u32 i = 0; i < asked->count; i++) {
        struct archive_node *n = asked->at[i];
        u64 left = deadline - u64_min(deadline, tool_now(a->env));
        struct http_request q = archive_node_request(n, a->env, path, STR(""),
                                                     (u32)(left / NANOS_MS));
        http_receive(&q, &n->answer);
        n->is_ready = n->answer.whole;
        if (!archive_answer_is_good(n, &n->answer)) continue;
        n->round_trip = u64_min(n->round_trip, tool_now(a->env) - began);
        asked->at[kept++] = n;
    }
    asked->count = kept;
    buf_done(&body);
}

static struct archive_nodes ready_nodes(const struct point_taker *t)
{
    struct archive_nodes ready = {.at = mem_zalloc_array(t->nodes.count + 1, sizeof(void *))};

    for (u32 i = 0; i < t->nodes.count; i++)
        if (is_ready(t->nodes.at[i])) ready.at[ready.count++] = t->nodes.at[i];
    return ready;
}

/* ---- Points ---- */

static void collect_reports(struct archive_agent *a, struct archive_nodes *asked, u64 hold)
{
    struct point_taker *t = a->points;
    char path[64];

    (void)snprintf(path, sizeof path, "/v1/archive/release?id=%lu", hold);
    ask_all(a, asked, path, NULL, ANSWER_MS);
    t->report_count = 0;
    for (u32 i = 0; i < asked->count; i++) {
        t->reports = mem_grow(t->reports, t->report_count, &t->report_cap, sizeof *t->reports);
        asked->at[i]->is_ready = read_report(asked->at[i], &t->reports[t->report_count]);
        t->report_count += asked->at[i]->is_ready;
        asked->at[i]->is_ready |= MUTANT(archive_asks_reused_address);
    }
}

/* False: a point still waits for a commit. */
static bool confirm_points(struct archive_agent *a)
{
    bool are_decided = true;

    archive_lock(a);
    LIST_EACH(at, &a->queue)
    {
        struct queued_point *q = CONTAINER_OF(at, struct queued_point, link);
        if (q->is_decided) continue;
        q->is_decided = point_confirm(&q->point, a->points->reports, a->points->report_count);
        if (!q->is_decided && tool_now(a->env) > q->taken_at + DECIDE_WITHIN) {
            point_give_up(&q->point);
            q->is_decided = true;
        }
        are_decided &= q->is_decided;
    }
    archive_unlock(a);
    return are_decided;
}

/* Returns the number of archived keyspaces that the point lacks; UINT32_MAX: there is no point. */
static u32 queue_point(struct archive_agent *a, u64 hold_number, u32 interval_ms)
{
    struct point_taker *t = a->points;
    u64 epoch = point_epoch(t->reports, t->report_count);
    u32 missing = 0;

    if (!epoch || !has_map(a, epoch) ||
        point_map_is_outdated(a->map->core, t->reports, t->report_count))
        return UINT32_MAX;
    struct queued_point *q = mem_zalloc(sizeof *q);
    struct archive_point *p = &q->point;
    point_make(a->map->core, t->reports, t->report_count, p);
    p->epoch = epoch;
    for (u32 i = 0; i < p->keyspace_count; i++)
        missing += !p->keyspaces[i].is_complete &&
                   schedule_archives(&a->schedule, a->map->core,
                                     core_keyspace(a->map->core, p->keyspaces[i].id));
    q->tolerance_us = ARCHIVE_GAP_US * interval_ms / INTERVAL_MS;
    q->taken_at = tool_now(a->env);
    q->bytes = sizeof *q + p->position_count * sizeof *p->positions +
               p->keyspace_count * sizeof *p->keyspaces;
    list_init(&q->link);

    archive_lock(a);
    if (t->queued_digest != a->map->digest) q->bytes += 8 * a->map->page.len; /* also decoded */
    t->queued_digest = a->map->digest;
    bool is_queued = a->queue_bytes < QUEUE_BYTES_MAX;
    if (is_queued) {
        q->map = shared_map_hold(a->map);
        list_push(&a->queue, &q->link);
        a->queue_bytes += q->bytes;
    }
    a->point_hold = hold_number;
    a->point_us = p->time_us;
    a->point_from_us = u64_max(p->time_us, a->point_from_us + 1);
    archive_unlock(a);
    if (is_queued) return missing;
    queued_point_free(q);
    (void)problem_set(&t->problem, "too many recovery points wait for the repository");
    return 0;
}

static u32 take_point(struct archive_agent *a, u32 wait_ms, u32 interval_ms)
{
    static const u32 confirm_after_ms[] = {10, 40, 150};
    struct archive_nodes asked = ready_nodes(a->points);
    u64 hold = (tool_random(a->env) >> 2) + 1;
    char path[96];

    archive_lock(a);
    u64 hold_number = ++a->holds_begun;
    archive_unlock(a);
    (void)snprintf(path, sizeof path, "/v1/archive/hold?id=%lu&for-ms=%u", hold, wait_ms + HOLD_MS);
    ask_all(a, &asked, path, NULL, wait_ms);
    collect_reports(a, &asked, hold);
    a->points->is_map_stale = !asked.count;
    u32 missing = queue_point(a, hold_number, interval_ms);
    for (size_t i = 0; !confirm_points(a) && i < ARRAY_LEN(confirm_after_ms); i++) {
        tool_sleep_ms(a->env, confirm_after_ms[i]);
        collect_reports(a, &asked, 0);
    }
    mem_free((void *)asked.at);
    return missing;
}

/* ---- Status ---- */

static void put_status(struct archive_agent *a, const struct archive_node *n, struct buf *out)
{
    archive_lock(a);
    struct archive_status s = {.images = a->image,
                               .complete_us = a->complete_us,
                               .gaps = a->gaps,
                               .failing_images = chains_failing_images(a),
                               .intervals = buf_str(&a->intervals),
                               .marks = buf_str(&a->marks)};
    for (u32 i = 0; i < a->archived_count; i++)
        if (a->archived[i].node == n->id) s.archived = a->archived[i].at;
    for (u32 i = 0; i < ARCHIVE_ACTIVITIES && !s.problem.len; i++)
        s.problem = str_of(a->problems[i].text);
    archive_status_append(s, out);
    archive_unlock(a);
}

static void send_status(struct archive_agent *a)
{
    struct archive_nodes asked = ready_nodes(a->points);
    char path[128];

    (void)snprintf(path, sizeof path, "/v1/archive/status?schedule=%.*s",
                   SHOWN(core_str(&a->name)));
    ask_all(a, &asked, path, put_status, ANSWER_MS);
    mem_free((void *)asked.at);
}

u32 archive_points_step(struct archive_agent *a)
{
    struct point_taker *t = a->points ? a->points : (a->points = mem_zalloc(sizeof *t));
    nanos began = tool_now(a->env);

    problem_clear(&t->problem);
    if ((!a->map || t->is_map_stale) && !read_first_map(a, a->seed) && !a->map) {
        archive_note_problem(a, ARCHIVE_POINTS, &t->problem);
        return INTERVAL_MS;
    }
    u32 hold_ms = dial_nodes(a);
    u32 interval_ms = (u32)u64_max(INTERVAL_MS, (u64)HOLDS_PER_INTERVAL * hold_ms);
    /* A busy machine may need longer, so the later retries wait twice and four times as long. */
    u32 missing = take_point(a, hold_ms << u64_min(t->retries / 2, 2), interval_ms);
    send_status(a);
    archive_note_problem(a, ARCHIVE_POINTS, &t->problem);
    if (missing > t->usual_missing && t->retries++ < RETRIES_MAX) return RETRY_MS;
    t->usual_missing = missing;
    t->retries = 0;
    return interval_ms - (u32)u64_min(interval_ms, (tool_now(a->env) - began) / NANOS_MS);
}
